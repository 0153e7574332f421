/* See floor_store.h. */
#include "server/paxos/floor_store.h"

#include "cql/schema/rounds.h"

#include <stdlib.h>

/* One value of the store's state. */
struct stored_floors {
    struct {
        char prefix[sizeof "floors"];
        struct uuid rounds_id;
    } key;
    struct floors floors;
};

struct kept_floors {
    struct stored_floors own, common;
};

static struct bytes state_key(const struct stored_floors *s)
{
    return bytes_of(&s->key, sizeof s->key);
}

static void free_kept(struct kept_floors *k)
{
    token_times_free(&k->own.floors.times);
    token_times_free(&k->common.floors.times);
    free(k);
}

void floor_store_free(struct floor_store *f)
{
    size_t i = 0;
    for (struct map_slot *slot; (slot = map_next(&f->keyspaces, &i));)
        free_kept(slot->value);
    map_free(&f->keyspaces);
}

static err_t load_value(struct floor_store *f, struct stored_floors *s)
{
    struct bytes value;
    struct arena a;
    arena_init(&a, 0);
    err_t err = store_state_get(f->store, state_key(s), &a, &value);
    if (err == OK)
        err = floors_merge(&s->floors, value, NULL);
    arena_free(&a);
    return err == ERR_NOT_FOUND ? OK : err;
}

static err_t load(struct floor_store *f, const struct table *rounds)
{
    struct kept_floors *k = xmalloc(sizeof *k);
    *k = (struct kept_floors){.own.key = {"floors", rounds->id},
                              .common.key = {"common", rounds->id}};
    err_t err = load_value(f, &k->own);
    if (err == OK)
        err = load_value(f, &k->common);
    if (err != OK) {
        free_kept(k);
        return err;
    }
    map_put(&f->keyspaces, bytes_of(&k->own.key.rounds_id, sizeof rounds->id), k);
    horizons_raise_floors(f->horizons, rounds, &k->common.floors.times);
    f->last = k;
    return OK;
}

void floor_store_init(struct floor_store *f, struct store *store, struct horizons *horizons,
                      const struct schema *schema)
{
    const struct keyspace *ks;
    *f = (struct floor_store){.store = store, .horizons = horizons};
    for (size_t i = 0; (ks = schema_next_keyspace(schema, &i));)
        if (rounds_of(schema, ks->name))
            load(f, rounds_of(schema, ks->name));
}

err_t floor_store_get(struct floor_store *f, const struct table *rounds, const struct floors **out)
{
    if (f->last == NULL || !uuid_equal(&f->last->own.key.rounds_id, &rounds->id))
        f->last = map_get(&f->keyspaces, bytes_of(&rounds->id, sizeof rounds->id));
    if (f->last == NULL)
        TRY(load(f, rounds));
    *out = &f->last->own.floors;
    return OK;
}

err_t floor_store_limits(struct floor_store *f, const struct table *rounds, struct token token,
                         struct round_limits *out)
{
    const struct floors *x;
    TRY(floor_store_get(f, rounds, &x));
    int64_t floor_s = token_times_least(&x->times, token_before(token), token);
    *out = (struct round_limits){x->fence_s * 1000000, floor_s > 0 ? floor_s * 1000000 : 0,
                                 floor_limits_purges(floor_s, rounds->purged.floored_s)};
    return OK;
}

static err_t merge_value(struct floor_store *f, struct stored_floors *s, struct bytes floors)
{
    struct buf value = {0};
    bool has_changed = false;
    struct floors merged = {.fence_s = s->floors.fence_s};
    token_times_append_range(&merged.times, &s->floors.times, TOKEN_MIN, TOKEN_MAX);
    err_t err = floors_merge(&merged, floors, &has_changed);
    if (err == OK && has_changed) {
        floors_put(&value, &merged);
        err = store_state_put(f->store, state_key(s), buf_bytes(&value));
        buf_free(&value);
    }
    token_times_free(err == OK ? &s->floors.times : &merged.times);
    if (err == OK)
        s->floors = merged;
    return err;
}

err_t floor_store_merge(struct floor_store *f, const struct table *rounds, struct bytes floors)
{
    const struct floors *old;
    TRY(floor_store_get(f, rounds, &old));
    return merge_value(f, &f->last->own, floors);
}

err_t floor_store_put(struct floor_store *f, const struct table *rounds,
                      const struct repair_range *ranges, size_t count, struct buf *out)
{
    const struct floors *all;
    TRY(floor_store_get(f, rounds, &all));
    struct floors some = {.fence_s = all->fence_s};
    for (size_t i = 0; i < count; i++)
        token_times_append_range(&some.times, &all->times, ranges[i].after, ranges[i].to);
    floors_put(out, &some);
    token_times_free(&some.times);
    return OK;
}

err_t floor_store_share(struct floor_store *f, const struct table *rounds,
                        const struct repair_range *ranges, size_t count)
{
    struct buf floors = {0};
    TRY(floor_store_put(f, rounds, ranges, count, &floors));
    err_t err = merge_value(f, &f->last->common, buf_bytes(&floors));
    buf_free(&floors);
    horizons_raise_floors(f->horizons, rounds, &f->last->common.floors.times);
    return err;
}

/* If that fails, the value only takes space. */
static void clear_value(struct floor_store *f, const struct stored_floors *s)
{
    err_t err = s->floors.fence_s ? store_state_put(f->store, state_key(s), bytes_str("")) : OK;
    (void)err;
}

void floor_store_forget(struct floor_store *f, const struct schema *schema)
{
    size_t i = 0;
    f->last = NULL;
    for (struct map_slot *slot; (slot = map_next(&f->keyspaces, &i));) {
        struct kept_floors *k = slot->value;
        if (schema_table_by_id(schema, &k->own.key.rounds_id))
            continue;
        clear_value(f, &k->own);
        clear_value(f, &k->common);
        map_del(&f->keyspaces, slot->key);
        free_kept(k);
    }
}
