/* See vectors.h. */
#include "storage/index/vectors.h"

#include "storage/index/vector_code.h"

#include <math.h>
#include <stdlib.h>

/* Rounding errors are added up like random ones: so many deviations are reckoned with. */
#define DEVIATIONS 4.0f
/* Of a number that is rounded to an integer. */
#define DEVIATION_OF_ROUNDING 0.2887f
/* A list that was not searched for so long makes room for others. */
enum { IDLE_S = 600 };
/* What a row takes besides its code and its key, and a generous estimate of the key. */
enum { ROW_BYTES = 2 * sizeof(float) + sizeof(uint32_t), USUAL_KEY_BYTES = 52 };

/* --- Memory ----------------------------------------------------------------------------------- */

static size_t part_bytes(const struct vector_list *l, const struct vector_part *p)
{
    return sizeof *p + p->from.cap + p->to.cap + p->last.cap + p->keys.cap +
           p->cap * (l->stride + ROW_BYTES) + 3 * l->width * sizeof(float);
}

/* An estimate, with the bounds of the part. */
static size_t empty_part_bytes(const struct vector_list *l)
{
    return 3 * l->width * sizeof(float) + 512;
}

static void part_free(struct vector_part *p)
{
    buf_free(&p->from);
    buf_free(&p->to);
    buf_free(&p->last);
    buf_free(&p->keys);
    free(p->codes);
    free(p->halves);
    free(p->slacks);
    free(p->ends);
    free(p->low);
    free(p);
}

static void *grown(void *p, size_t bytes)
{
    p = xrealloc(p, bytes);
    return p;
}

static void part_reserve(const struct vector_list *l, struct vector_part *p, uint32_t cap)
{
    if (cap <= p->cap)
        return;
    p->cap = cap;
    p->codes = grown(p->codes, (size_t)cap * l->stride);
    p->halves = grown(p->halves, cap * sizeof *p->halves);
    p->slacks = grown(p->slacks, cap * sizeof *p->slacks);
    p->ends = grown(p->ends, cap * sizeof *p->ends);
}

static void list_empty(struct vectors *v, struct vector_list *l)
{
    for (size_t i = 0; i < l->parts_count; i++) {
        v->bytes -= part_bytes(l, l->parts[i]);
        part_free(l->parts[i]);
    }
    free(l->parts);
    l->parts = NULL;
    l->parts_count = 0;
}

void vectors_forget(struct vectors *v, uint32_t slot)
{
    for (size_t i = 0; i < v->count; i++) {
        if (v->lists[i]->slot != slot)
            continue;
        list_empty(v, v->lists[i]);
        free(v->lists[i]);
        v->lists[i] = v->lists[--v->count];
        return;
    }
}

void vectors_free(struct vectors *v)
{
    while (v->count)
        vectors_forget(v, v->lists[0]->slot);
    free(v->lists);
    v->lists = NULL;
}

struct vector_list *vectors_of(struct vectors *v, const struct table *t, const struct index *x)
{
    for (size_t i = 0; i < v->count; i++) {
        struct vector_list *l = v->lists[i];
        if (l->slot != x->slot)
            continue;
        if (l->incarnation == t->incarnation)
            return l;
        vectors_forget(v, x->slot);
        break;
    }
    const struct type *type = table_column_by_id(t, x->column_id)->type;
    struct vector_list *l = xcalloc(1, sizeof *l);
    v->lists = grown(v->lists, (v->count + 1) * sizeof *v->lists);
    *l = (struct vector_list){.slot = x->slot,
                              .column_id = x->column_id,
                              .incarnation = t->incarnation,
                              .similarity = x->similarity,
                              .dimension = type->dimension,
                              .width = code_weights(type->dimension),
                              .stride = code_bytes(type->dimension)};
    v->lists[v->count++] = l;
    return l;
}

static bool has_room(struct vectors *v, const struct vector_list *for_list, size_t bytes)
{
    for (size_t i = 0; i < v->count && v->bytes + bytes > v->bytes_max; i++)
        if (v->lists[i]->used_s < for_list->used_s - IDLE_S)
            list_empty(v, v->lists[i]);
    return v->bytes + bytes <= v->bytes_max;
}

uint64_t vectors_count(const struct vectors *v, uint32_t slot)
{
    uint64_t count = 0;
    for (size_t i = 0; i < v->count; i++)
        for (size_t k = 0; v->lists[i]->slot == slot && k < v->lists[i]->parts_count; k++)
            count += v->lists[i]->parts[k]->count;
    return count;
}

uint32_t vectors_make_room(struct vectors *v, const struct vector_list *l)
{
    size_t row_bytes = l->stride + ROW_BYTES + USUAL_KEY_BYTES;
    if (has_room(v, l, empty_part_bytes(l) + VECTORS_ROWS * row_bytes))
        return VECTORS_ROWS;
    size_t taken = v->bytes + empty_part_bytes(l);
    size_t rows = taken < v->bytes_max ? (v->bytes_max - taken) / row_bytes : 0;
    return rows < VECTORS_ROWS_MIN ? 0 : (uint32_t)rows;
}

/* --- Parts ------------------------------------------------------------------------------------ */

/* How many parts begin at or before the key. */
static size_t parts_before(const struct vector_list *l, struct bytes key)
{
    size_t low = 0, high = l->parts_count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (bytes_compare(buf_bytes(&l->parts[middle]->from), key) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct vector_part *vectors_part(const struct vector_list *l, struct bytes key,
                                 const struct vector_part **next)
{
    size_t i = parts_before(l, key);
    *next = i < l->parts_count ? l->parts[i] : NULL;
    return i && bytes_compare(key, buf_bytes(&l->parts[i - 1]->to)) < 0 ? l->parts[i - 1] : NULL;
}

/* --- Codes ------------------------------------------------------------------------------------ */

/* Reads a vector as it is compared, with zeros behind it. False: it has no code. */
static bool read_vector(const struct vector_list *l, struct bytes value, float *out, float *half)
{
    memset(out + l->dimension, 0, (l->width - l->dimension) * sizeof *out);
    *half = 0;
    if (value.n != (size_t)4 * l->dimension)
        return false;
    vector_floats(value, out);
    float squares = floats_dot(out, out, l->dimension);
    if (!(squares < 1e30f) || (l->similarity == SIMILARITY_COSINE && squares < 1e-30f))
        return false;
    if (l->similarity == SIMILARITY_EUCLIDEAN)
        *half = squares / 2;
    if (l->similarity != SIMILARITY_COSINE)
        return true;
    float factor = 1 / sqrtf(squares);
    for (uint32_t i = 0; i < l->width; i++)
        out[i] *= factor;
    return true;
}

/* x: as read_vector() has it; NULL: without a code. */
static void add(const struct vector_list *l, struct vector_part *p, struct bytes key,
                const float *x, float half)
{
    uint8_t numbers[NEAR_DIMENSION_MAX] = {0};
    uint32_t i = p->count++;
    p->slacks[i] = INFINITY;
    p->halves[i] = half;
    if (x)
        p->slacks[i] = sqrtf(code_numbers(x, p->low, p->inverse, l->width, l->dimension, numbers));
    code_put(numbers, l->dimension, p->codes + (size_t)i * l->stride);
    buf_put_bytes(&p->keys, key);
    p->ends[i] = (uint32_t)p->keys.n;
}

void vectors_write(struct vectors *v, struct vector_list *l, struct bytes key, struct bytes value)
{
    size_t at = parts_before(l, key);
    struct vector_part *p = at ? l->parts[at - 1] : NULL;
    if (p == NULL || bytes_compare(key, buf_bytes(&p->to)) >= 0)
        return;
    v->bytes -= part_bytes(l, p);
    if (p->count == VECTORS_CODES_MAX || v->bytes > v->bytes_max) {
        part_free(p);
        memmove(&l->parts[at - 1], &l->parts[at], (l->parts_count - at) * sizeof *l->parts);
        l->parts_count--;
        return;
    }
    float x[NEAR_DIMENSION_MAX], half;
    if (p->count == p->cap)
        part_reserve(l, p, p->cap + p->cap / 4 + 16);
    bool has_code = read_vector(l, value, x, &half);
    add(l, p, key, has_code ? x : NULL, half);
    if (bytes_compare(key, buf_bytes(&p->last)) > 0) {
        p->last.n = 0;
        buf_put_bytes(&p->last, key);
    }
    v->bytes += part_bytes(l, p);
}

/* Finds what numbers have to stand for. A little room is left for what is written later. */
static void set_steps(const struct vector_list *l, struct vector_part *p, const float *all,
                      const bool *has_code, size_t count)
{
    float *restrict low = p->low, *restrict high = p->step;
    bool any = false;
    for (size_t k = 0; k < count; k++) {
        const float *restrict x = all + k * l->width;
        if (!has_code[k])
            continue;
        if (!any) {
            memcpy(low, x, l->width * sizeof *x);
            memcpy(high, x, l->width * sizeof *x);
            any = true;
        }
        for (uint32_t i = 0; i < l->width; i++) {
            low[i] = x[i] < low[i] ? x[i] : low[i];
            high[i] = x[i] > high[i] ? x[i] : high[i];
        }
    }
    for (uint32_t i = 0; i < l->width; i++) {
        float width = high[i] - low[i];
        low[i] -= width / 16;
        p->step[i] = width * 1.125f / (float)code_max(l->dimension);
        p->inverse[i] = p->step[i] > 1e-30f ? 1 / p->step[i] : 0;
    }
}

static struct vector_part *part_new(const struct vector_list *l, size_t rows, size_t keys_bytes)
{
    struct vector_part *p = xcalloc(1, sizeof *p);
    p->low = xcalloc(3 * l->width, sizeof *p->low);
    p->step = p->low + l->width;
    p->inverse = p->step + l->width;
    part_reserve(l, p, (uint32_t)rows + 1);
    buf_reserve(&p->keys, keys_bytes + 1);
    return p;
}

bool vectors_learn(struct vectors *v, struct vector_list *l, struct bytes from, struct bytes to,
                   struct bytes last, const struct vector_row *rows, size_t count, int64_t now_s)
{
    size_t keys_bytes = 0, at = parts_before(l, from);
    for (size_t i = 0; i < count; i++)
        keys_bytes += rows[i].key.n;
    if (!has_room(v, l, empty_part_bytes(l) + count * (l->stride + ROW_BYTES) + keys_bytes))
        return false;
    struct vector_part *p = part_new(l, count, keys_bytes);
    float *all = xmalloc((count + 1) * (l->width + 1) * sizeof *all), *halves = all;
    bool *has_code = xmalloc(count + 1);
    halves += (count + 1) * l->width;
    for (size_t i = 0; i < count; i++)
        has_code[i] = read_vector(l, rows[i].value, all + i * l->width, &halves[i]);
    set_steps(l, p, all, has_code, count);
    for (size_t i = 0; i < count; i++)
        add(l, p, rows[i].key, has_code[i] ? all + i * l->width : NULL, halves[i]);
    free(all);
    free(has_code);
    p->now_s = now_s;
    buf_put_bytes(&p->from, from);
    buf_put_bytes(&p->to, to);
    buf_put_bytes(&p->last, last);
    l->parts = grown(l->parts, (l->parts_count + 1) * sizeof *l->parts);
    memmove(&l->parts[at + 1], &l->parts[at], (l->parts_count - at) * sizeof *l->parts);
    l->parts[at] = p;
    l->parts_count++;
    v->bytes += part_bytes(l, p);
    return true;
}

/* --- Searching -------------------------------------------------------------------------------- */

/* What a product of the vectors must be at least, less half the squares of the other one. */
static float bound_of(const struct probe *probe, float least)
{
    float bound = 2 * least - 1;
    if (probe->similarity == SIMILARITY_EUCLIDEAN) {
        if (!(least > 0))
            return -INFINITY;
        bound = (probe->squares - (1 / least - 1)) / 2;
    }
    return bound - 1e-5f * (1 + fabsf(bound));
}

/* Makes the probe weights of the part's numbers: a product of vectors is *base + *scale * that of
 * code_products(). Returns what rounding may add to it. */
static float weigh(const struct vector_list *l, const struct vector_part *part,
                   const struct probe *probe, float factor, int8_t *weights, float *base,
                   float *scale)
{
    float max = 0, middle = (float)code_max(l->dimension) / 2;
    float squares = 0, sum = 0, left_squares = 0, left_sum = 0, size = 0;
    *base = 0;
    for (uint32_t i = 0; i < l->dimension; i++) {
        float q = probe->floats[i] * factor, w = fabsf(q * part->step[i]);
        max = w > max ? w : max;
        *base += q * part->low[i];
        size += fabsf(q * part->low[i]);
        squares += w * w;
        sum += w;
    }
    *scale = max > 0 ? max / 127 : 1;
    for (uint32_t i = 0; i < l->dimension; i++) {
        float w = probe->floats[i] * factor * part->step[i] / *scale;
        weights[i] = (int8_t)(w < 0 ? w - 0.5f : w + 0.5f);
        float left = (w - (float)weights[i]) * *scale;
        *base += left * middle;
        left_squares += left * left;
        left_sum += fabsf(left);
    }
    float usual = DEVIATIONS * DEVIATION_OF_ROUNDING *
                  (sqrtf(squares) + 2 * middle * sqrtf(left_squares)),
          most = sum / 2 + left_sum * middle;
    return (usual < most ? usual : most) + 1e-5f * (size + 2 * middle * sum);
}

uint32_t vectors_search(const struct vector_list *l, const struct vector_part *part,
                        const struct probe *probe, float least, uint32_t *found)
{
    uint32_t count = 0;
    bool is_cosine = l->similarity == SIMILARITY_COSINE;
    float factor = is_cosine ? 1 / sqrtf(probe->squares) : 1, base, scale;
    float length = is_cosine ? 1 : sqrtf(probe->squares);
    int32_t *products = xmalloc(part->count * sizeof *products + l->width);
    int8_t *weights = (int8_t *)(products + part->count);
    memset(weights, 0, l->width);
    float error = weigh(l, part, probe, factor, weights, &base, &scale);
    float bound = bound_of(probe, least) - base - error;
    code_products(part->codes, part->count, l->dimension, weights, products);
    for (uint32_t i = 0; i < part->count; i++)
        if (!(scale * (float)products[i] - part->halves[i] + length * part->slacks[i] < bound))
            found[count++] = i;
    free(products);
    return count;
}
