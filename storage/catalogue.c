#include "storage/catalogue.h"

#include <stdlib.h>

struct level_table *catalogue_find(const struct catalogue *c, uint32_t slot)
{
    return slot < c->cap ? c->by_slot[slot] : NULL;
}

void catalogue_set(struct catalogue *c, const struct level_table *t)
{
    ensure(t->slot < TABLE_SLOTS_MAX);
    if (t->slot >= c->cap) {
        uint32_t cap = c->cap ? c->cap : 64;
        while (cap <= t->slot)
            cap *= 2;
        c->by_slot = xrealloc(c->by_slot, cap * sizeof(struct level_table *));
        memset(c->by_slot + c->cap, 0, (cap - c->cap) * sizeof(struct level_table *));
        c->cap = cap;
    }
    if (!c->by_slot[t->slot])
        c->by_slot[t->slot] = xmalloc(sizeof *t);
    *c->by_slot[t->slot] = *t;
    catalogue_take(c, t->kv_slot);
}

uint32_t catalogue_count(const struct catalogue *c)
{
    uint32_t count = 0;
    for (size_t i = 0; i < sizeof c->kv_used / sizeof *c->kv_used; i++)
        count += (uint32_t)__builtin_popcountll(c->kv_used[i]);
    return count;
}

bool catalogue_find_room(const struct catalogue *c, uint32_t *kv_slot)
{
    uint32_t i = LEVEL_META_SLOT + 1;
    while (i == LEVEL_TREE_SLOT || (i < LEVEL_SLOTS_MAX && catalogue_is_taken(c, i)))
        i++;
    *kv_slot = i;
    return i < LEVEL_SLOTS_MAX;
}

void catalogue_remove(struct catalogue *c, uint32_t slot)
{
    struct level_table *t = catalogue_find(c, slot);
    if (!t)
        return;
    c->kv_used[t->kv_slot / 64] &= ~((uint64_t)1 << t->kv_slot % 64);
    free(t);
    c->by_slot[slot] = NULL;
}

void catalogue_free(struct catalogue *c)
{
    for (uint32_t i = 0; i < c->cap; i++)
        free(c->by_slot[i]);
    free(c->by_slot);
    free(c->kept);
    run_lists_free(&c->runs);
    *c = (struct catalogue){0};
}

void catalogue_keep(struct catalogue *c, const struct level_table *t)
{
    c->kept = xrealloc(c->kept, (c->kept_count + 1) * sizeof *c->kept);
    c->kept[c->kept_count++] = *t;
    catalogue_take(c, t->kv_slot);
}

struct level_table *catalogue_find_kept(const struct catalogue *c, const struct table *t)
{
    for (uint32_t i = 0; i < c->kept_count; i++)
        if (record_is_of(&c->kept[i], &t->id, t->incarnation))
            return &c->kept[i];
    return NULL;
}

void catalogue_count_slots(struct catalogue *c)
{
    memset(c->kv_used, 0, sizeof c->kv_used);
    for (uint32_t i = 0; i < c->cap; i++)
        if (c->by_slot[i])
            catalogue_take(c, c->by_slot[i]->kv_slot);
    for (uint32_t i = 0; i < c->kept_count; i++)
        catalogue_take(c, c->kept[i].kv_slot);
}

int kept_table_compare(const void *a, const void *b)
{
    const struct kept_table *x = a, *y = b;
    int order = memcmp(x->id.b, y->id.b, sizeof x->id.b);
    return order ? order : (x->incarnation > y->incarnation) - (x->incarnation < y->incarnation);
}

bool kept_list_has(const struct kept_list *l, const struct level_table *t)
{
    if (!t || !l->count)
        return t && l->has_all;
    struct kept_table key = {t->id, t->incarnation};
    return bsearch(&key, l->tables, l->count, sizeof *l->tables, kept_table_compare);
}

struct kept_list kept_list_copy(const struct kept_list *l)
{
    struct kept_list copy = {.tables = xcalloc(l->count + 1, sizeof *copy.tables),
                             .count = l->count,
                             .has_all = l->has_all};
    if (l->count)
        memcpy(copy.tables, l->tables, l->count * sizeof *copy.tables);
    qsort(copy.tables, copy.count, sizeof *copy.tables, kept_table_compare);
    return copy;
}

void catalogue_copy(struct catalogue *to, const struct catalogue *from)
{
    catalogue_free(to);
    for (uint32_t i = 0; i < from->cap; i++)
        if (from->by_slot[i])
            catalogue_set(to, from->by_slot[i]);
    for (uint32_t i = 0; i < from->kept_count; i++)
        catalogue_keep(to, &from->kept[i]);
    to->runs = run_lists_copy(&from->runs);
    memcpy(to->kv_used, from->kv_used, sizeof to->kv_used);
}

/* Reads the records whose keys begin with kind, which is 't', 'k' or one of RUN_LIST_KINDS. */
static err_t load_kind(struct catalogue *c, struct kv_cursor *cursor, char kind)
{
    struct bytes key, value;
    struct level_table t;
    err_t err = kv_seek(cursor, bytes_of(&kind, 1), &key, &value);
    for (; err == OK && key.p[0] == kind; err = kv_next(cursor, &key, &value)) {
        value = kv_cursor_checked(cursor, key, value);
        if (strchr(RUN_LIST_KINDS, kind)) {
            TRY(run_lists_decode(&c->runs, key, value));
            continue;
        }
        TRY(level_table_decode(key, value, &t));
        if (kind == 'k')
            catalogue_keep(c, &t);
        else if (t.slot >= TABLE_SLOTS_MAX || catalogue_is_taken(c, t.kv_slot))
            return ERR_CORRUPT;
        else
            catalogue_set(c, &t);
    }
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t catalogue_load(struct catalogue *c, struct kv_txn *reader)
{
    struct kv_cursor *cursor;
    catalogue_free(c);
    err_t err = kv_cursor_new(reader, LEVEL_META_SLOT, &cursor);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    for (const char *kind = "kt" RUN_LIST_KINDS; err == OK && *kind; kind++)
        err = load_kind(c, cursor, *kind);
    kv_cursor_free(cursor);
    return err;
}
