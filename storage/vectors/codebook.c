/* See codebook.h. The distance for cosine and euclidean is the squared euclidean one. For the dot
 * product, the vector's own squared length is subtracted from that, which leaves |q|² − 2 q·x. */
#include "storage/vectors/codebook.h"

#include "cql/base/heap.h"
#include "storage/vectors/lanes.h"

/* A write looks into so many groups, and computes the distances of so many centroids in them. */
enum { WRITE_GROUPS = 6, WRITE_CENTROIDS = 12 };
/* A query computes the distances of twice as many centroids as it wants, and of so many more. */
enum { QUERY_CENTROIDS = 16 };
/* How far the similarity that is computed from a row may be from the true one, relatively. */
#define SIMILARITY_ERROR 1e-5

struct points points_new(uint32_t count, uint32_t width)
{
    return (struct points){count, xcalloc(count + 1, width),
                           xcalloc(count + 1, sizeof(struct rounded))};
}

void points_free(struct points *p)
{
    free(p->numbers);
    free(p->sizes);
    *p = (struct points){0};
}

static void restore(const struct points *p, uint32_t i, uint32_t width, float *point)
{
    point_restore(points_at(p, i, width), p->sizes[i].scale, width, point);
}

/* --- Making and storing ----------------------------------------------------------------------- */

static void code_group(struct codebook *b, uint32_t group, float *scratch)
{
    uint32_t width = b->space.width;
    float *center = scratch, *centroid = scratch + width;
    uint8_t *bits = (uint8_t *)(centroid + width);
    restore(&b->groups, group, width, center);
    for (uint32_t i = 0; i < b->firsts[group + 1] - b->firsts[group]; i++) {
        size_t block = b->first_blocks[group] + i / CODE_LANES;
        restore(&b->centroids, b->firsts[group] + i, width, centroid);
        struct code_factors f = code_make(centroid, center, width, bits);
        code_block_put(b->blocks + block * code_block_bytes(width), width, i % CODE_LANES, bits, f);
    }
}

static void find_biases(struct codebook *b, float *origin)
{
    uint32_t width = b->space.width;
    space_point(&b->space, b->space.center, 0, origin);
    b->biases = xmalloc(b->centroids.count * sizeof *b->biases);
    for (uint32_t i = 0; i < b->centroids.count; i++)
        b->biases[i] = -point_distance(origin, points_at(&b->centroids, i, width),
                                       b->centroids.sizes[i].scale, width);
}

void codebook_finish(struct codebook *b)
{
    uint32_t groups = b->groups.count;
    float *scratch = xmalloc(sizeof(float) * 3 * b->space.width);
    b->first_blocks = xcalloc(groups + 1, sizeof *b->first_blocks);
    for (uint32_t g = 0; g < groups; g++)
        b->first_blocks[g + 1] =
            b->first_blocks[g] + (b->firsts[g + 1] - b->firsts[g] + CODE_LANES - 1) / CODE_LANES;
    b->blocks = xcalloc(b->first_blocks[groups] + 1, code_block_bytes(b->space.width));
    for (uint32_t g = 0; g < groups; g++)
        code_group(b, g, scratch);
    if (b->space.similarity == SIMILARITY_DOT_PRODUCT)
        find_biases(b, scratch);
    free(scratch);
}

void codebook_free(struct codebook *b)
{
    space_free(&b->space);
    points_free(&b->groups);
    points_free(&b->centroids);
    free(b->firsts);
    free(b->blocks);
    free(b->first_blocks);
    free(b->biases);
    *b = (struct codebook){0};
}

size_t codebook_bytes(const struct codebook *b)
{
    size_t points = (size_t)b->groups.count + b->centroids.count;
    return points * (b->space.width + sizeof(struct rounded)) +
           b->first_blocks[b->groups.count] * code_block_bytes(b->space.width);
}

static void put_points(struct buf *out, const struct points *p, uint32_t width)
{
    buf_be32(out, p->count);
    buf_put(out, p->sizes, p->count * sizeof *p->sizes);
    buf_put(out, p->numbers, (size_t)p->count * width);
}

void codebook_encode(const struct codebook *b, struct buf *out)
{
    buf_u8(out, (uint8_t)b->copies);
    buf_put(out, &b->length, sizeof b->length);
    buf_put(out, b->space.center, b->space.dimension * sizeof(float));
    put_points(out, &b->groups, b->space.width);
    put_points(out, &b->centroids, b->space.width);
    buf_put(out, b->firsts, (b->groups.count + 1) * sizeof *b->firsts);
}

static err_t take(struct cur *c, void *out, size_t bytes)
{
    struct bytes from = cur_take(c, bytes);
    if (!cur_ok(c))
        return ERR_CORRUPT;
    memcpy(out, from.p, bytes);
    return OK;
}

static err_t take_points(struct cur *c, uint32_t width, struct points *out)
{
    uint32_t count = cur_be32(c);
    if (count == 0 || count > cur_left(c) / width)
        return ERR_CORRUPT;
    *out = points_new(count, width);
    TRY(take(c, out->sizes, count * sizeof *out->sizes));
    return take(c, out->numbers, (size_t)count * width);
}

err_t codebook_decode(struct cur *c, struct codebook *b)
{
    b->copies = cur_u8(c);
    TRY(take(c, &b->length, sizeof b->length));
    TRY(take(c, b->space.center, b->space.dimension * sizeof(float)));
    TRY(take_points(c, b->space.width, &b->groups));
    TRY(take_points(c, b->space.width, &b->centroids));
    uint32_t groups = b->groups.count;
    b->firsts = xmalloc((groups + 1) * sizeof *b->firsts);
    TRY(take(c, b->firsts, (groups + 1) * sizeof *b->firsts));
    bool is_valid = b->copies >= 1 && b->copies <= CODEBOOK_COPIES_MAX && b->firsts[0] == 0 &&
                    b->firsts[groups] == b->centroids.count;
    for (uint32_t g = 0; g < groups; g++)
        is_valid &= b->firsts[g] < b->firsts[g + 1];
    if (!is_valid)
        return ERR_CORRUPT;
    codebook_finish(b);
    return OK;
}

/* --- Distances -------------------------------------------------------------------------------- */

void points_dots(const struct points *p, struct fine_point x, const struct valued *which,
                 uint32_t count, float *out)
{
    for (uint32_t i = 0; i < count; i += POINT_DOTS) {
        const int8_t *numbers[POINT_DOTS];
        uint32_t ids[POINT_DOTS];
        int32_t dots[POINT_DOTS];
        for (uint32_t k = 0; k < POINT_DOTS; k++) {
            uint32_t at = i + k < count ? i + k : i;
            ids[k] = which ? which[at].id : at;
            numbers[k] = points_at(p, ids[k], x.width);
        }
        point_dots(x.numbers, numbers, x.width, dots);
        for (uint32_t k = 0; k < POINT_DOTS && i + k < count; k++)
            out[i + k] = (float)dots[k] * x.scale * p->sizes[ids[k]].scale;
    }
}

static struct fine_point fine_point_of(const float *point, uint32_t width, struct arena *a)
{
    int16_t *numbers = arena_alloc(a, width * sizeof *numbers);
    float scale = point_round_finely(point, width, numbers);
    return (struct fine_point){numbers, width, scale, floats_dot(point, point, width)};
}

static float distance_by_dot(struct fine_point x, struct rounded other, float dot)
{
    float distance = x.squares + other.squares - 2 * dot;
    return distance > 0 ? distance : 0;
}

/* The result can be read up to a multiple of CODE_LANES. */
static float *distances_to_groups(const struct codebook *b, struct fine_point x, struct arena *a)
{
    float *distances = arena_array(a, float, b->groups.count + CODE_LANES);
    points_dots(&b->groups, x, NULL, b->groups.count, distances);
    for (uint32_t g = 0; g < b->groups.count; g++)
        distances[g] = distance_by_dot(x, b->groups.sizes[g], distances[g]);
    return distances;
}

/* Replaces the estimated distances of centroids by computed ones. */
static void compute_distances(const struct codebook *b, struct fine_point x, struct least *found,
                              struct arena *a)
{
    float *dots = arena_alloc(a, found->count * sizeof *dots);
    for (uint32_t i = 0; i < found->count; i++)
        for (uint32_t at = 0; at < x.width; at += 64)
            __builtin_prefetch(points_at(&b->centroids, found->items[i].id, x.width) + at);
    points_dots(&b->centroids, x, found->items, found->count, dots);
    for (uint32_t i = 0; i < found->count; i++)
        found->items[i].value = distance_by_dot(x, b->centroids.sizes[found->items[i].id], dots[i]);
}

static const uint8_t *block_of(const struct codebook *b, uint32_t group, uint32_t centroid)
{
    size_t block = b->first_blocks[group] + (centroid - b->firsts[group]) / CODE_LANES;
    return b->blocks + block * code_block_bytes(b->space.width);
}

/* --- Writes ----------------------------------------------------------------------------------- */

/* Returns a few centroids near a point with their distances, and at least one. */
static struct least centroids_near(const struct codebook *b, const float *point, struct arena *a)
{
    struct fine_point x = fine_point_of(point, b->space.width, a);
    struct code_table table = code_table_of(point, x.width, a);
    float *distances = distances_to_groups(b, x, a), estimates[CODE_LANES];
    struct lane_minima minima = {0};
    for (uint32_t g = 0; g < b->groups.count; g += CODE_LANES)
        lane_minima_add(&minima, distances + g, g, b->groups.count);
    struct least groups = lane_minima_take(&minima, WRITE_GROUPS, a);
    for (const struct valued *g = groups.items; g < groups.items + groups.count; g++) {
        struct code_scan scan = code_scan_of(&table, distances[g->id], 0);
        for (uint32_t at = b->firsts[g->id]; at < b->firsts[g->id + 1]; at += CODE_LANES) {
            (void)code_scan_block(&scan, block_of(b, g->id, at), 0, estimates);
            lane_minima_add(&minima, estimates, at, b->firsts[g->id + 1]);
        }
    }
    struct least found = lane_minima_take(&minima, WRITE_CENTROIDS, a);
    compute_distances(b, x, &found, a);
    return found;
}

/* Removes the item with the least value, and returns its id. */
static uint32_t take_least(struct least *l)
{
    struct valued *least = l->items;
    for (struct valued *v = l->items; v < l->items + l->count; v++)
        least = v->value < least->value ? v : least;
    uint32_t id = least->id;
    *least = l->items[--l->count];
    return id;
}

/* A query misses a vector's first list if it lies in the direction of the residual. The second list
 * is therefore one whose residual points elsewhere (SOAR: Sun and others, NeurIPS 2023). */
static void avoid_residual(const struct codebook *b, const float *point, float *centroid,
                           struct least *others, struct arena *a)
{
    uint32_t width = b->space.width;
    float *residual = centroid, dots[WRITE_CENTROIDS];
    for (uint32_t i = 0; i < width; i += 8)
        FLOATS8(residual + i) = FLOATS8(point + i) - FLOATS8(centroid + i);
    struct fine_point r = fine_point_of(residual, width, a);
    float own = floats_dot(point, residual, width);
    points_dots(&b->centroids, r, others->items, others->count, dots);
    for (uint32_t i = 0; r.squares > 0 && i < others->count; i++)
        others->items[i].value += (own - dots[i]) * ((own - dots[i]) / r.squares);
}

struct coded codebook_code(const struct codebook *b, struct bytes value, struct arena *a)
{
    const struct vector_space *s = &b->space;
    uint32_t width = s->width;
    float *point = arena_alloc(a, sizeof(float) * 2 * width), *centroid = point + width;
    struct coded out = {.bits = arena_array(a, uint8_t, (size_t)b->copies * width / 8)};
    vector_floats(value, point);
    float squares = value.n ? floats_dot(point, point, s->dimension) : NAN;
    float factor = space_factor(s, squares);
    if (factor == 0) {
        out.lists[out.count++] = codebook_uncoded_list(b);
        return out;
    }
    space_point(s, point, factor, point);
    struct least near = {&(struct valued){0}, .count = 1};
    if (b->centroids.count > 1)
        near = centroids_near(b, point, a);
    for (; out.count < b->copies && near.count; out.count++) {
        struct code_factors *f = &out.factors[out.count];
        if (out.count)
            avoid_residual(b, point, centroid, &near, a);
        out.lists[out.count] = take_least(&near);
        restore(&b->centroids, out.lists[out.count], width, centroid);
        *f = code_make(point, centroid, width, out.bits + (size_t)out.count * width / 8);
        if (s->similarity == SIMILARITY_DOT_PRODUCT)
            f->add -= squares * (float)(1 + SIMILARITY_ERROR);
    }
    return out;
}

/* --- Queries ---------------------------------------------------------------------------------- */

bool codebook_query(const struct codebook *b, const struct probe *p, struct arena *a,
                    struct codebook_query *out)
{
    float factor = space_factor(&b->space, p->squares);
    if (factor == 0)
        return false;
    /* The length of a query does not change the order of dot products, but codes are most precise
     * for one that lies among the vectors. */
    if (b->biases && b->length > 1e-10f && p->squares > 1e-20f)
        factor = b->length / sqrtf(p->squares);
    *out = (struct codebook_query){.book = b,
                                   .point = arena_alloc(a, b->space.width * sizeof(float)),
                                   .factor = factor,
                                   .squares = p->squares * factor * factor};
    space_point(&b->space, p->floats, factor, out->point);
    out->table = code_table_of(out->point, b->space.width, a);
    return true;
}

static float bias_of(const struct codebook *b, uint32_t centroid)
{
    return b->biases ? b->biases[centroid] : 0;
}

static void rank_group(const struct codebook_query *q, struct valued group, struct least *found)
{
    const struct codebook *b = q->book;
    struct code_scan scan = code_scan_of(&q->table, group.value, 0);
    float estimates[CODE_LANES];
    for (uint32_t at = b->firsts[group.id], end = b->firsts[group.id + 1]; at < end;
         at += CODE_LANES) {
        uint32_t lanes = code_scan_block(&scan, block_of(b, group.id, at),
                                         b->biases ? INFINITY : found->limit, estimates);
        for (uint32_t k; lanes && at + (k = (uint32_t)__builtin_ctz(lanes)) < end;
             lanes &= lanes - 1)
            least_add(found, estimates[k] + bias_of(b, at + k), at + k);
    }
}

/* The nearest groups come first, so that few centroids of the others are within the limit. */
struct least codebook_rank(const struct codebook_query *q, uint32_t count, struct arena *a)
{
    const struct codebook *b = q->book;
    struct fine_point x = fine_point_of(q->point, b->space.width, a);
    struct least groups = least_in(a, b->groups.count),
                 found = least_in(a, 2 * count + QUERY_CENTROIDS);
    const float *distances = distances_to_groups(b, x, a);
    for (uint32_t g = 0; g < b->groups.count; g++)
        least_add(&groups, distances[g], g);
    least_sort(&groups);
    for (uint32_t i = 0; i < groups.count; i++)
        rank_group(q, groups.items[i], &found);
    least_trim(&found);
    compute_distances(b, x, &found, a);
    for (uint32_t i = 0; i < found.count; i++)
        found.items[i].value += bias_of(b, found.items[i].id);
    found.wanted = count;
    least_sort(&found);
    return found;
}

float codebook_distance(const struct codebook_query *q, uint32_t list)
{
    const struct points *p = &q->book->centroids;
    uint32_t width = q->table.width;
    return point_distance(q->point, points_at(p, list, width), p->sizes[list].scale, width);
}

float codebook_similarity(const struct codebook_query *q, float distance)
{
    double d = distance, squares = (double)q->squares * (1 + SIMILARITY_ERROR), similarity = 0;
    switch (q->book->space.similarity) {
    case SIMILARITY_EUCLIDEAN: return 1 / (1 + (d > 0 ? (float)(d * (1 - SIMILARITY_ERROR)) : 0));
    case SIMILARITY_DOT_PRODUCT:
        similarity = (1 + (squares - d) / 2 / (double)q->factor) / 2;
        break;
    case SIMILARITY_COSINE: similarity = 1 - d / 4 + SIMILARITY_ERROR / 4; break;
    }
    return nextafterf((float)similarity, INFINITY);
}
