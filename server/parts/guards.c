/* See guards.h. */
#include "server/parts/guards.h"

#include "cql/data/mutation.h"
#include "cql/types/type.h"
#include "server/execute/guardrails.h"
#include "server/parts/top_partitions.h"
#include "server/shard/admin_call.h"
#include "server/shard/admin_settings.h"
#include "server/shard/shard.h"
#include "server/shard/shown_key.h"

#include <stdlib.h>

struct guards {
    struct part part;
    struct shard *shard;
    struct top_partitions top;
};

/* --- Partitions ------------------------------------------------------------------------------- */

/* Returns the lower of two bounds. One below 1 is none. */
static int64_t lower(int64_t a, int64_t b)
{
    return a > 0 && (b <= 0 || a < b) ? a : b > 0 ? b : 0;
}

static uint64_t bound_of(const struct shard *s, enum guardrail_bound bound, enum top_kind kind)
{
    const struct guardrails *g = s->host.access->guardrails;
    const struct top_options *o = &s->node->top_partitions;
    int64_t listed = !o->is_enabled ? 0 : o->least[kind] > 0 ? o->least[kind] : 1;
    return (uint64_t)lower(listed, g ? lower(g->bounds[bound].warn, g->bounds[bound].fail) : 0);
}

/* Has the store note the partitions that exceed a guardrail, or may be listed. */
static void watch_partitions(struct shard *s)
{
    struct partition_extent bounds = {
        .bytes = bound_of(s, GUARD_PARTITION_SIZE, TOP_BY_SIZE),
        .tombstones = bound_of(s, GUARD_PARTITION_TOMBSTONES, TOP_BY_TOMBSTONES)};
    store_watch_partitions(s->store, bounds);
}

/* "keyspace.table:key in shard 3" */
static struct bytes name_of(const struct shard *s, const struct table *t, struct bytes pk,
                            struct arena *a)
{
    struct bytes key = shown_key(s, ROLE_OWNER, t, pk, a);
    struct buf out = buf_in(a);
    buf_printf(&out, "%.*s.%.*s", BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
    if (key.n)
        buf_printf(&out, ":%.*s", BYTES_FMT(key));
    else
        buf_printf(&out, " with token %lld", (long long)token_of_key(pk).value);
    buf_printf(&out, " in shard %u", s->id);
    return buf_bytes(&out);
}

static void tell(struct shard *s, enum guardrail_bound bound, struct bytes name, uint64_t value,
                 struct arena *a)
{
    bool fails;
    struct buf line = {0};
    struct bytes text = guardrails_excess(s->host.access->guardrails, bound, name, (int64_t)value,
                                          s->host.now.wall, a, &fails);
    if (bytes_is_null(text))
        return;
    buf_put_bytes(&line, text);
    shard_say(s, fails, &line);
}

/* Lists and logs the partitions that the flush or purge has noted. */
static void flushed(struct part *part)
{
    struct guards *g = container_of(part, struct guards, part);
    struct shard *s = g->shard;
    struct large_partition p;
    struct arena a;
    arena_init(&a, 1024);
    while (store_next_large(s->store, &a, &p)) {
        const struct table *t = schema_table_by_id(s->host.schema, &p.table_id);
        if (t)
            top_partitions_note(&g->top, s, t, &p);
        if (t == NULL || s->host.access->guardrails == NULL)
            continue;
        struct bytes name = name_of(s, t, p.pk, &a);
        tell(s, GUARD_PARTITION_SIZE, name, p.extent.bytes, &a);
        tell(s, GUARD_PARTITION_TOMBSTONES, name, p.extent.tombstones, &a);
    }
    top_partitions_prune(&g->top, s);
    arena_free(&a);
}

/* --- Other ones ------------------------------------------------------------------------------- */

/* ADMIN_GUARDRAILS. data: struct guardrails, lent with the question. No result. */
static bool admin(struct part *p, struct message_admin *m)
{
    struct shard *s = container_of(p, struct guards, part)->shard;
    struct guardrails *g;
    if (m->call == ADMIN_TOP_PARTITIONS) {
        m->result = top_partitions_json(&container_of(p, struct guards, part)->top, s, m);
        message_reply(&s->out, &m->head, OK);
        return true;
    }
    if (m->call != ADMIN_GUARDRAILS)
        return false;
    arena_reset(&s->guards);
    g = guardrails_copy((const struct guardrails *)(const void *)m->data.p, &s->guards);
    s->access = s->node->access;
    guardrails_settle(g);
    s->access.guardrails = g;
    s->host.access = &s->access;
    execute_guardrails_changed(&s->host);
    watch_partitions(s);
    shard_show_settings(s);
    message_reply(&s->out, &m->head, OK);
    return true;
}

static void free_part(struct part *p)
{
    top_partitions_free(&container_of(p, struct guards, part)->top);
    free(container_of(p, struct guards, part));
}

void guards_new(struct shard *s)
{
    static const struct part_calls calls = {.admin = admin, .flushed = flushed, .free = free_part};
    struct guards *g = xmalloc(sizeof *g);
    *g = (struct guards){.part = {&calls}, .shard = s};
    watch_partitions(s);
    shard_add_part(s, &g->part);
}
