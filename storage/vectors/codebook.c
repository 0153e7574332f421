/* See codebook.h. The distance for cosine and euclidean is the squared euclidean one. For the dot
 * product, the vector's own squared length is subtracted from that, which leaves |q|² − 2 q·x. */
#include "storage/vectors/codebook.h"

#include "cql/base/heap.h"
#include "storage/vectors/lanes.h"

/* A write computes the distances of so many groups, looks into the nearest of these, and computes
 * the distances of so many centroids in them. */
enum { WRITE_CENTERS = 8, WRITE_GROUPS = 6, WRITE_CENTROIDS = 12 };
/* The distance of any other group is computed if it is within so many standard deviations of being
 * the least. */
#define WRITE_SIGMAS 2.0f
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

static uint32_t blocks_for(uint32_t codes)
{
    return (codes + CODE_LANES - 1) / CODE_LANES;
}

static uint8_t *block_at(const struct codebook *b, size_t block)
{
    return b->blocks + block * code_block_bytes(b->space.width);
}

/* Codes the points from `first` up to `end` into the blocks from `block` on. `center` is followed
 * by room for two more points. */
static void code_points(struct codebook *b, const struct points *p, uint32_t first, uint32_t end,
                        size_t block, float *center)
{
    uint32_t width = b->space.width;
    float *point = center + width;
    uint8_t *bits = (uint8_t *)(point + width);
    for (uint32_t i = 0; i < end - first; i++) {
        restore(p, first + i, width, point);
        struct code_factors f = code_make(point, center, width, bits);
        code_block_put(block_at(b, block + i / CODE_LANES), width, i % CODE_LANES, bits, f);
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
    float *scratch = xcalloc(3, sizeof(float) * b->space.width);
    b->first_blocks = xcalloc(groups + 1, sizeof *b->first_blocks);
    b->first_blocks[0] = blocks_for(groups);
    for (uint32_t g = 0; g < groups; g++)
        b->first_blocks[g + 1] = b->first_blocks[g] + blocks_for(b->firsts[g + 1] - b->firsts[g]);
    b->blocks = xcalloc(b->first_blocks[groups] + 1, code_block_bytes(b->space.width));
    code_points(b, &b->groups, 0, groups, 0, scratch);
    for (uint32_t g = 0; g < groups; g++) {
        restore(&b->groups, g, b->space.width, scratch);
        code_points(b, &b->centroids, b->firsts[g], b->firsts[g + 1], b->first_blocks[g], scratch);
    }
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
    int16_t *numbers = lanes_alloc(a, width * sizeof *numbers);
    float scale = point_round_finely(point, width, numbers);
    return (struct fine_point){numbers, width, scale, point_squares(point, width)};
}

static float distance_by_dot(struct fine_point x, struct rounded other, float dot)
{
    float distance = x.squares + other.squares - 2 * dot;
    return distance > 0 ? distance : 0;
}

/* Sets the values of the items to the distances of the points that they name. */
static void compute_distances(const struct points *p, struct fine_point x, struct valued *items,
                              uint32_t count, struct arena *a)
{
    float *dots = arena_alloc(a, count * sizeof *dots);
    for (uint32_t i = 0; i < count; i++)
        for (uint32_t at = 0; at < x.width; at += 64)
            __builtin_prefetch(points_at(p, items[i].id, x.width) + at);
    points_dots(p, x, items, count, dots);
    for (uint32_t i = 0; i < count; i++)
        items[i].value = distance_by_dot(x, p->sizes[items[i].id], dots[i]);
}

static const uint8_t *block_of(const struct codebook *b, uint32_t group, uint32_t centroid)
{
    return block_at(b, b->first_blocks[group] + (centroid - b->firsts[group]) / CODE_LANES);
}

/* --- Writes ----------------------------------------------------------------------------------- */

/* Returns the place of the item with the least value. */
static uint32_t find_least(const struct least *l)
{
    uint32_t at = 0;
    float least = INFINITY;
    for (uint32_t i = 0; i < l->count; i++) {
        at = l->items[i].value < least ? i : at;
        least = l->items[i].value < least ? l->items[i].value : least;
    }
    return at;
}

static struct valued take_least(struct least *l)
{
    uint32_t at = find_least(l);
    struct valued least = l->items[at];
    l->items[at] = l->items[--l->count];
    return least;
}

/* Returns some groups with their distances, and almost always the nearest one among them. Their
 * codes are relative to the origin, so these cannot tell groups apart that are close together and
 * far from it. The distances of all such groups are computed. */
static struct least groups_near(const struct codebook *b, struct fine_point x,
                                const struct code_table *table, struct arena *a)
{
    uint32_t count = b->groups.count;
    float *bounds = lanes_alloc(a, (count + CODE_LANES) * sizeof *bounds);
    struct code_scan scan = code_scan_of(table, x.squares, WRITE_SIGMAS);
    struct lane_minima minima = {0};
    for (uint32_t g = 0; g < count; g += CODE_LANES) {
        (void)code_scan_block(&scan, block_at(b, g / CODE_LANES), 0, bounds + g);
        lane_minima_add(&minima, bounds + g, g, count);
    }
    struct least first = lane_minima_take(&minima, WRITE_CENTERS, a), all = least_in(a, count);
    compute_distances(&b->groups, x, first.items, first.count, a);
    float limit = first.items[find_least(&first)].value;
    for (; all.count < first.count; all.count++) {
        all.items[all.count] = first.items[all.count];
        bounds[first.items[all.count].id] = INFINITY;
    }
    for (uint32_t g = 0; g < count; g++) {
        all.items[all.count].id = g;
        all.count += bounds[g] < limit;
    }
    compute_distances(&b->groups, x, all.items + first.count, all.count - first.count, a);
    return all;
}

/* Returns a few centroids near a point with their distances, and at least one. */
static struct least centroids_near(const struct codebook *b, const float *point, struct arena *a)
{
    struct fine_point x = fine_point_of(point, b->space.width, a);
    struct code_table table = code_table_of(point, x.width, a);
    struct least groups = groups_near(b, x, &table, a);
    struct lane_minima minima = {0};
    float estimates[CODE_LANES];
    for (int i = 0; i < WRITE_GROUPS && groups.count; i++) {
        struct valued g = take_least(&groups);
        struct code_scan scan = code_scan_of(&table, g.value, 0);
        for (uint32_t at = b->firsts[g.id]; at < b->firsts[g.id + 1]; at += CODE_LANES) {
            (void)code_scan_block(&scan, block_of(b, g.id, at), 0, estimates);
            lane_minima_add(&minima, estimates, at, b->firsts[g.id + 1]);
        }
    }
    struct least found = lane_minima_take(&minima, WRITE_CENTROIDS, a);
    compute_distances(&b->centroids, x, found.items, found.count, a);
    return found;
}

/* A query misses a vector's first list if it lies in the direction of the residual. The second list
 * is therefore one whose residual points elsewhere (SOAR: Sun and others, NeurIPS 2023). The dot
 * product of two residuals follows from their lengths and the distance between their centroids. */
static void avoid_residual(const struct codebook *b, struct valued first, struct least *others,
                           struct arena *a)
{
    const struct points *p = &b->centroids;
    uint32_t width = b->space.width;
    int16_t *numbers = lanes_alloc(a, width * sizeof *numbers);
    float dots[WRITE_CENTROIDS];
    point_widen(points_at(p, first.id, width), width, numbers);
    struct fine_point c = {numbers, width, p->sizes[first.id].scale, p->sizes[first.id].squares};
    points_dots(p, c, others->items, others->count, dots);
    for (uint32_t i = 0; first.value > 0 && i < others->count; i++) {
        struct valued *v = &others->items[i];
        float dot = (first.value + v->value - distance_by_dot(c, p->sizes[v->id], dots[i])) / 2;
        float along = dot * (dot / first.value);
        v->value += along < v->value ? along : v->value; /* only rounding makes it greater */
    }
}

struct coded codebook_code(const struct codebook *b, struct bytes value, struct arena *a)
{
    const struct vector_space *s = &b->space;
    uint32_t width = s->width;
    float *point = lanes_alloc(a, sizeof(float) * 2 * width), *centroid = point + width;
    struct coded out = {.bits = arena_array(a, uint8_t, (size_t)b->copies *width / 8)};
    vector_floats(value, point);
    memset(point + s->dimension, 0, (width - s->dimension) * sizeof *point);
    float squares = value.n ? point_squares(point, width) : NAN;
    float factor = space_factor(s, squares);
    if (factor == 0) {
        out.lists[out.count++] = codebook_uncoded_list(b);
        return out;
    }
    space_point(s, point, factor, point);
    struct valued list = {0};
    struct least near = {&(struct valued){0}, .count = 1};
    if (b->centroids.count > 1)
        near = centroids_near(b, point, a);
    for (; out.count < b->copies && near.count; out.count++) {
        struct code_factors *f = &out.factors[out.count];
        if (out.count)
            avoid_residual(b, list, &near, a);
        list = take_least(&near);
        out.lists[out.count] = list.id;
        restore(&b->centroids, list.id, width, centroid);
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
    float *dots = arena_alloc(a, b->groups.count * sizeof *dots);
    points_dots(&b->groups, x, NULL, b->groups.count, dots);
    for (uint32_t g = 0; g < b->groups.count; g++)
        least_add(&groups, distance_by_dot(x, b->groups.sizes[g], dots[g]), g);
    least_sort(&groups);
    for (uint32_t i = 0; i < groups.count; i++)
        rank_group(q, groups.items[i], &found);
    least_trim(&found);
    compute_distances(&b->centroids, x, found.items, found.count, a);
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
