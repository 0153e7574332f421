/* See floor_store.h. */
#include "server/paxos/floor_store.h"

#include <stdlib.h>

struct kept_floors {
    /* Its key in the store's state. */
    struct {
        char prefix[sizeof "floors"];
        struct uuid rounds_id;
    } key;
    struct floors floors;
};

static struct bytes state_key(const struct kept_floors *k)
{
    return bytes_of(&k->key, sizeof k->key);
}

static void free_kept(struct kept_floors *k)
{
    token_times_free(&k->floors.times);
    free(k);
}

void floor_store_free(struct floor_store *f)
{
    size_t i = 0;
    for (struct map_slot *slot; (slot = map_next(&f->keyspaces, &i));)
        free_kept(slot->value);
    map_free(&f->keyspaces);
}

static err_t load(struct floor_store *f, const struct table *rounds)
{
    struct kept_floors *k = xmalloc(sizeof *k);
    struct bytes value;
    struct arena a;
    *k = (struct kept_floors){.key = {"floors", rounds->id}};
    arena_init(&a, 0);
    err_t err = store_state_get(f->store, state_key(k), &a, &value);
    if (err == OK)
        err = floors_merge(&k->floors, value, NULL);
    arena_free(&a);
    if (err != OK && err != ERR_NOT_FOUND) {
        free_kept(k);
        return err;
    }
    map_put(&f->keyspaces, bytes_of(&k->key.rounds_id, sizeof rounds->id), k);
    f->last = k;
    return OK;
}

err_t floor_store_get(struct floor_store *f, const struct table *rounds, const struct floors **out)
{
    if (f->last == NULL || !uuid_equal(&f->last->key.rounds_id, &rounds->id))
        f->last = map_get(&f->keyspaces, bytes_of(&rounds->id, sizeof rounds->id));
    if (f->last == NULL)
        TRY(load(f, rounds));
    *out = &f->last->floors;
    return OK;
}

err_t floor_store_limits(struct floor_store *f, const struct table *rounds, struct token token,
                         struct round_limits *out)
{
    const struct floors *x;
    TRY(floor_store_get(f, rounds, &x));
    struct token before = {token.value - (token.value != INT64_MIN)};
    int64_t floor_s = token_times_least(&x->times, before, token);
    *out = (struct round_limits){x->fence_s * 1000000, floor_s > 0 ? floor_s * 1000000 : 0};
    return OK;
}

err_t floor_store_merge(struct floor_store *f, const struct table *rounds, struct bytes floors)
{
    const struct floors *old;
    struct buf value = {0};
    bool has_changed = false;
    TRY(floor_store_get(f, rounds, &old));
    struct floors merged = {.fence_s = old->fence_s};
    token_times_append_range(&merged.times, &old->times, TOKEN_MIN, TOKEN_MAX);
    err_t err = floors_merge(&merged, floors, &has_changed);
    if (err == OK && has_changed) {
        floors_put(&value, &merged);
        err = store_state_put(f->store, state_key(f->last), buf_bytes(&value));
        buf_free(&value);
    }
    token_times_free(err == OK ? &f->last->floors.times : &merged.times);
    if (err == OK)
        f->last->floors = merged;
    return err;
}

void floor_store_forget(struct floor_store *f, const struct schema *schema)
{
    size_t i = 0;
    f->last = NULL;
    for (struct map_slot *slot; (slot = map_next(&f->keyspaces, &i));) {
        struct kept_floors *k = slot->value;
        if (schema_table_by_id(schema, &k->key.rounds_id))
            continue;
        /* If that fails, the value only takes space. */
        err_t err = k->floors.fence_s ? store_state_put(f->store, state_key(k), bytes_str("")) : OK;
        (void)err;
        map_del(&f->keyspaces, slot->key);
        free_kept(k);
    }
}
