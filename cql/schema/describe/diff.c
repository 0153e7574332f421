/* See diff.h. What two snapshots share is passed over; what was decoded apart is compared by its
 * bytes, and what differs there by what DESCRIBE says. */
#include "cql/schema/describe/diff.h"

#include "cql/schema/cdc.h"
#include "cql/schema/describe/describe.h"

#include <stdlib.h>

struct diff {
    void (*sink)(void *ctx, const struct schema_event *e);
    void *ctx;
};

static void tell(const struct diff *d, enum schema_event_kind kind, const struct schema_record *r)
{
    const struct record_key *key = &r->key;
    static const enum schema_target targets[] = {[RECORD_KEYSPACE] = SCHEMA_TARGET_KEYSPACE,
                                                 [RECORD_TYPE] = SCHEMA_TARGET_TYPE,
                                                 [RECORD_FUNCTION] = SCHEMA_TARGET_FUNCTION,
                                                 [RECORD_TABLE] = SCHEMA_TARGET_TABLE,
                                                 [RECORD_VIEW] = SCHEMA_TARGET_TABLE};
    struct schema_event e = {
        .kind = kind, .target = targets[key->kind], .keyspace = key->keyspace, .name = key->name};
    if (key->kind == RECORD_TABLE && !table_traits(r->item)->is_visible)
        return;
    if (key->kind == RECORD_FUNCTION) {
        const struct user_function *f = r->item;
        e.target = f->is_aggregate ? SCHEMA_TARGET_AGGREGATE : SCHEMA_TARGET_FUNCTION;
        e.name = f->name;
        e.args = f->arg_texts;
        e.args_count = f->args_count;
    }
    d->sink(d->ctx, &e);
}

static void describe_whole(const struct table *t, struct buf *out)
{
    describe_table(t, true, out);
    for (size_t i = 0; i < t->indexes_count; i++)
        describe_index(t, &t->indexes[i], out);
}

static void describe(const struct schema_record *r, struct buf *out)
{
    switch (r->key.kind) {
    case RECORD_KEYSPACE: describe_keyspace(r->item, out); break;
    case RECORD_TYPE: describe_type(r->item, out); break;
    case RECORD_FUNCTION: describe_function(r->item, out); break;
    case RECORD_VIEW: buf_put_bytes(out, r->field); break;
    default: describe_whole(r->item, out);
    }
}

static bool is_same(const struct schema_record *a, const struct schema_record *b)
{
    struct buf x = {0}, y = {0};
    if (bytes_equal(a->field, b->field))
        return true;
    if (a->key.kind == RECORD_TABLE &&
        memcmp(&((const struct table *)a->item)->id, &((const struct table *)b->item)->id,
               sizeof(struct uuid)) != 0)
        return false;
    describe(a, &x);
    describe(b, &y);
    bool same = bytes_equal(buf_bytes(&x), buf_bytes(&y));
    buf_free(&x);
    buf_free(&y);
    return same;
}

static void describe_columns(const struct schema *s, const struct mview *v, struct buf *out)
{
    struct arena a;
    arena_init(&a, 0);
    const struct table *t = mview_table(s, v, &a);
    if (t)
        describe_table(t, false, out);
    arena_free(&a);
}

/* Views name the columns of their base by ids, so their records stay when these change. */
static void tell_views(const struct diff *d, const struct schema *before,
                       const struct schema *after, const struct table *base)
{
    const struct keyspace *ks = schema_keyspace(after, base->keyspace);
    const struct mview *v;
    for (size_t i = 0; after->marks & SCHEMA_HAS_VIEWS && (v = schema_next_view(after, ks, &i));) {
        struct record_key key = {v->keyspace, RECORD_VIEW, v->name};
        const struct schema_record *was = shared_list_get(&before->items, key),
                                   *is = shared_list_get(&after->items, key);
        struct buf x = {0}, y = {0};
        if (!bytes_equal(v->base, base->name) || was == NULL || !is_same(was, is))
            continue;
        describe_columns(before, was->item, &x);
        describe_columns(after, v, &y);
        if (!bytes_equal(buf_bytes(&x), buf_bytes(&y)))
            tell(d, SCHEMA_UPDATED, is);
        buf_free(&x);
        buf_free(&y);
    }
}

/* The tables that tell of streams are listed with the first log, and until the last is gone. */
static void tell_streams(const struct diff *d, bool are_listed)
{
    static const char *const names[] = {CDC_TIMES_TABLE, CDC_STREAMS_TABLE};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        d->sink(d->ctx, &(struct schema_event){.kind = are_listed ? SCHEMA_CREATED : SCHEMA_DROPPED,
                                               .target = SCHEMA_TARGET_TABLE,
                                               .keyspace = bytes_str("system_distributed"),
                                               .name = bytes_str(names[i])});
}

void schema_diff(const struct schema *before, const struct schema *after,
                 void (*sink)(void *ctx, const struct schema_event *e), void *ctx)
{
    const struct diff d = {sink, ctx};
    struct schema_record *was, *is;
    struct shared_range a = shared_list_all(&before->items), b = shared_list_all(&after->items);
    if ((before->marks ^ after->marks) & SCHEMA_HAS_CHANGES)
        tell_streams(&d, after->marks & SCHEMA_HAS_CHANGES);
    while (shared_next_change(&a, &b, &was, &is)) {
        if (is || was->key.kind == RECORD_REST)
            continue;
        /* What a keyspace had goes with it. */
        if (was->key.kind == RECORD_KEYSPACE || schema_keyspace(after, was->key.keyspace))
            tell(&d, SCHEMA_DROPPED, was);
    }
    a = shared_list_all(&before->items);
    b = shared_list_all(&after->items);
    while (shared_next_change(&a, &b, &was, &is)) {
        if (is == NULL || is->key.kind == RECORD_REST)
            continue;
        if (was && is_same(was, is))
            continue;
        tell(&d, was ? SCHEMA_UPDATED : SCHEMA_CREATED, is);
        if (was && is->key.kind == RECORD_TABLE)
            tell_views(&d, before, after, is->item);
    }
}
