/* See purge_records.h. The records are extensions of the table. Each begins with the format version
 * 1, and goes on with big-endian bigints:
 *
 *   purged_until    until_s of struct purge_records
 *   purged_sooner   shortened_s
 *   purged_by_ttl   outlived_s
 *   purged_floored  floored_s
 *   purged_tokens   token, horizon and fence of each forced purge */
#include "cql/schema/purge_records.h"

#include "cql/base/order.h"
#include "cql/schema/expiry.h"
#include "cql/schema/rounds.h"
#include "cql/schema/schema_priv.h"

#include <stdlib.h>

enum { VERSION = 1, FORCED_BYTES = 24 };

static struct bytes numbers_of(const struct table *t, const char *extension)
{
    struct bytes v = option_map_get_str(&t->options.extensions, extension);
    return v.n && v.p[0] == VERSION ? bytes_skip(v, 1) : BYTES_NULL;
}

int64_t purge_record_second(const uint8_t *p)
{
    int64_t second = (int64_t)load_be64(p), most = INT64_MAX / 1000000;
    return second < 0 ? 0 : second > most ? most : second;
}

static int64_t get_second(const struct table *t, const char *extension)
{
    struct bytes v = numbers_of(t, extension);
    return v.n == 8 ? purge_record_second(v.p) : 0;
}

static void put_second(struct arena *a, struct table *t, const char *extension, int64_t second)
{
    uint8_t v[9] = {VERSION};
    store_be64(v + 1, (uint64_t)second);
    option_map_put(a, &t->options.extensions, bytes_str(extension), bytes_of(v, sizeof v));
}

void purge_records_read(struct table *t)
{
    t->purged = (struct purge_records){.until_s = get_second(t, "purged_until"),
                                       .shortened_s = get_second(t, "purged_sooner"),
                                       .outlived_s = get_second(t, "purged_by_ttl"),
                                       .floored_s = get_second(t, "purged_floored"),
                                       .forced = numbers_of(t, "purged_tokens")};
    expiry_read(t);
    if (table_is_rounds(t) && bytes_equal_str(t->options.comment, ROUNDS_COMMENT_FLOORED))
        t->purged.floored_s = 1;
    for (size_t i = 0; i < table_forced_count(t); i++) {
        int64_t fence_us = table_forced_at(t, i).fence_s * 1000000;
        if (fence_us > t->purged.last_fence_us)
            t->purged.last_fence_us = fence_us;
    }
}

struct schema *schema_floor_purges(const struct schema *s, struct wall_us now)
{
    const struct table *t;
    if (!(s->marks & SCHEMA_HAS_UNFLOORED))
        return NULL;
    struct schema *next = schema_clone(s);
    for (size_t i = 0; (t = schema_next_table(s, NULL, &i));)
        if (rounds_await_floors(t))
            put_second(&next->arena, schema_edit_table(next, t), "purged_floored", wall_s(now));
    schema_finish(next);
    return next;
}

struct schema *schema_use_rounds(const struct schema *s, const struct uuid *id, struct wall_us now)
{
    const struct table *t = schema_table_by_id(s, id);
    if (t == NULL || !table_is_reserved(t))
        return NULL;
    struct schema *next = schema_clone(s);
    put_second(&next->arena, schema_edit_table(next, t), "purged_floored", wall_s(now));
    schema_finish(next);
    return next;
}

void purged_note_alter(struct arena *a, const struct table *was, struct table *is,
                       struct wall_us now)
{
    int64_t until_s = table_grace_over_s(was, wall_s(now)) + ROUNDS_CLOCKS_S;
    bool leaves_clock = gc_traits(&was->options)->follows == GC_FOLLOWS_CLOCK &&
                        gc_traits(&is->options)->follows != GC_FOLLOWS_CLOCK;
    if ((table_grace_us(is) > table_grace_us(was) || leaves_clock) && until_s > was->purged.until_s)
        put_second(a, is, "purged_until", until_s);
    if (table_grace_us(is) < table_grace_us(was))
        put_second(a, is, "purged_sooner", wall_s(now));
}

void purged_note_outlived(struct arena *a, struct table *t, int64_t second)
{
    if (second > t->purged.outlived_s)
        put_second(a, t, "purged_by_ttl", second);
}

bool extension_is_purge_record(struct bytes name)
{
    return bytes_starts_with(name, bytes_str("purged_"));
}

size_t table_forced_count(const struct table *t)
{
    return t->purged.forced.n / FORCED_BYTES;
}

static struct forced_purge forced_load(const uint8_t *p)
{
    return (struct forced_purge){(int64_t)load_be64(p), (int64_t)load_be64(p + 8),
                                 purge_record_second(p + 16)};
}

struct forced_purge table_forced_at(const struct table *t, size_t i)
{
    return forced_load(t->purged.forced.p + i * FORCED_BYTES);
}

static int compare_with_stored(const void *token, const void *stored)
{
    return order_i64(token, &(int64_t){(int64_t)load_be64(stored)});
}

struct forced_purge table_forced_purge(const struct table *t, int64_t token)
{
    struct bytes v = t->purged.forced;
    const uint8_t *found =
        v.n ? bsearch(&token, v.p, v.n / FORCED_BYTES, FORCED_BYTES, compare_with_stored) : NULL;
    return found ? forced_load(found) : (struct forced_purge){token, INT64_MIN, INT64_MIN};
}

/* By token, and then the latest fence first. */
static int compare_forced(const void *a, const void *b)
{
    const struct forced_purge *x = a, *y = b;
    int order = order_i64(&x->token, &y->token);
    return order ? order : order_i64(&y->fence_s, &x->fence_s);
}

static err_t put_forced(struct buf *out, const struct table *t, const struct forced_change *change,
                        int64_t now_s, struct fail *fail)
{
    size_t count = change->count, old = table_forced_count(t);
    struct forced_purge *all = xcalloc(count + old + 1, sizeof *all);
    memcpy(all, change->purges, count * sizeof *all);
    for (size_t i = 0; i < old; i++) {
        all[count] = table_forced_at(t, i);
        count += all[count].fence_s >= table_grace_over_s(t, now_s) - ROUNDS_CLOCKS_S;
    }
    qsort(all, count, sizeof *all, compare_forced);
    buf_u8(out, VERSION);
    for (size_t i = 0; i < count; i++) {
        if (i && all[i].token == all[i - 1].token)
            continue;
        buf_be64(out, (uint64_t)all[i].token);
        buf_be64(out, (uint64_t)all[i].horizon_s);
        buf_be64(out, (uint64_t)all[i].fence_s);
    }
    free(all);
    if (out->n / FORCED_BYTES <= FORCED_PURGES_MAX)
        return OK;
    return fail_set(fail, ERR_INVALID,
                    "At most %d partitions of a table can be purged by force within its "
                    "gc_grace_seconds: lower that instead",
                    FORCED_PURGES_MAX);
}

err_t table_check_forced(const struct table *t, const struct forced_change *change,
                         struct wall_us now, struct fail *fail)
{
    struct buf value = {0};
    err_t err = put_forced(&value, t, change, wall_s(now), fail);
    buf_free(&value);
    return err;
}

err_t schema_force_purges(const struct schema *s, const struct forced_change *change,
                          struct wall_us now, struct schema **out, struct fail *fail)
{
    const struct table *t = schema_table_by_id(s, &change->table_id);
    if (t == NULL)
        return fail_set(fail, ERR_INVALID, "The table does not exist any more");
    struct schema *next = schema_clone(s);
    struct buf value = buf_in(&next->arena);
    err_t err = put_forced(&value, t, change, wall_s(now), fail);
    if (err != OK) {
        schema_unref(next);
        return err;
    }
    option_map_put(&next->arena, &schema_edit_table(next, t)->options.extensions,
                   bytes_str("purged_tokens"), buf_bytes(&value));
    schema_finish(next);
    *out = next;
    return OK;
}
