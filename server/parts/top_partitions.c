/* See top_partitions.h. */
#include "server/parts/top_partitions.h"

#include "server/shard/shard.h"
#include "server/shard/shown_key.h"

#include <stdlib.h>

const char *const top_names[TOP_KINDS] = {"top_size_partitions", "top_tombstone_partitions"};

struct top_entry {
    struct list item;
    enum top_kind kind;
    int64_t value, measured_s;
    uint64_t incarnation; /* of the table */
    uint64_t walk;        /* the last one that had begun when it was measured */
    struct buf pk;
};

struct top_table {
    struct uuid id;
    struct list entries;
};

static void remove_entry(struct top_entry *e)
{
    list_remove(&e->item);
    buf_free(&e->pk);
    free(e);
}

static void remove_before(struct top_partitions *top, uint64_t walk)
{
    struct map_slot *slot;
    for (size_t i = 0; (slot = map_next(&top->tables, &i));) {
        struct top_table *x = slot->value;
        list_for_each_safe(it, tmp, &x->entries)
        {
            struct top_entry *e = container_of(it, struct top_entry, item);
            if (e->walk < walk)
                remove_entry(e);
        }
        if (list_empty(&x->entries)) {
            map_del(&top->tables, bytes_of(x->id.b, sizeof x->id.b));
            free(x);
        }
    }
}

void top_partitions_free(struct top_partitions *top)
{
    remove_before(top, UINT64_MAX);
    map_free(&top->tables);
}

void top_partitions_prune(struct top_partitions *top, const struct shard *s)
{
    uint64_t walk = store_walk_numbers(s->store).last_completed;
    if (walk != top->last_completed)
        remove_before(top, walk);
    top->last_completed = walk;
}

static struct top_table *table_of(struct top_partitions *top, const struct table *t)
{
    struct top_table *x = map_get(&top->tables, bytes_of(t->id.b, sizeof t->id.b));
    if (x == NULL) {
        x = xmalloc(sizeof *x);
        x->id = t->id;
        list_init(&x->entries);
        map_put(&top->tables, bytes_of(x->id.b, sizeof x->id.b), x);
    }
    return x;
}

static void note_in(struct top_table *x, const struct top_options *o, struct top_entry noted,
                    const struct large_partition *p)
{
    struct top_entry *smallest = NULL;
    int64_t count = 0;
    list_for_each_safe(it, tmp, &x->entries)
    {
        struct top_entry *e = container_of(it, struct top_entry, item);
        bool is_truncated = e->incarnation != noted.incarnation;
        bool is_same = e->kind == noted.kind && bytes_equal(buf_bytes(&e->pk), p->pk);
        if (is_same && !is_truncated && !p->is_whole && e->value > noted.value)
            return;
        if (is_same || is_truncated) {
            remove_entry(e);
        } else if (e->kind == noted.kind && e->walk == noted.walk) {
            smallest = smallest && smallest->value <= e->value ? smallest : e;
            count++;
        }
    }
    if (noted.value == 0 || noted.value < o->least[noted.kind])
        return;
    if (count >= o->count_max[noted.kind]) {
        if (smallest == NULL || smallest->value >= noted.value)
            return;
        remove_entry(smallest);
    }
    struct top_entry *e = memcpy(xmalloc(sizeof *e), &noted, sizeof *e);
    buf_put_bytes(&e->pk, p->pk);
    list_push_back(&x->entries, &e->item);
}

void top_partitions_note(struct top_partitions *top, const struct shard *s, const struct table *t,
                         const struct large_partition *p)
{
    const struct top_options *o = &s->node->top_partitions;
    struct top_entry e = {.measured_s = wall_s(s->host.now.wall),
                          .incarnation = t->incarnation,
                          .walk = store_walk_numbers(s->store).last_begun};
    for (; o->is_enabled && e.kind < TOP_KINDS; e.kind++) {
        e.value = (int64_t)(e.kind == TOP_BY_SIZE ? p->extent.bytes : p->extent.tombstones);
        note_in(table_of(top, t), o, e, p);
    }
}

json_t *top_partitions_json(const struct top_partitions *top, const struct shard *s,
                            struct message_admin *question)
{
    json_t *all = json_object();
    struct map_slot *slot;
    for (size_t i = 0; (slot = map_next(&top->tables, &i));) {
        struct top_table *x = slot->value;
        list_for_each(it, &x->entries)
        {
            const struct top_entry *e = container_of(it, const struct top_entry, item);
            const struct table *t = schema_live_table(s->host.schema, &x->id, e->incarnation);
            struct bytes pk = buf_bytes(&e->pk);
            if (t && !t->is_hidden)
                json_array_append_new(
                    json_member(json_of_table_in(all, t), top_names[e->kind], json_array),
                    json_pack("{s:o,s:I,s:I}", "key",
                              shown_key_json(s, question, t, pk, token_of_key(pk)), "value",
                              (json_int_t)e->value, "measured_s", (json_int_t)e->measured_s));
        }
    }
    return all;
}
