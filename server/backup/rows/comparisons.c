/* See comparisons.h. The ranges are cut into spans that have the same replicas. Each replica gets
 * one request for all of its spans, unless they are too many. */
#include "server/backup/rows/comparisons.h"

#include "cql/base/list.h"
#include "repair/wire.h"
#include "server/cluster/metadata/change.h"
#include "server/shard/shard.h"

#include <stdlib.h>

enum { WAIT_US = 20 * 1000 * 1000 };

struct span {
    bool has_sum;
    struct tree_sum sum;
};

struct request {
    struct message_bytes message;
    struct request *next;
    uint16_t member;
    struct buf ranges; /* of struct repair_range */
    struct buf spans;  /* of struct span *, one for each range */
};

struct comparison {
    struct sender sender;
    struct list item;
    struct shard *shard;
    struct message_admin *ask; /* NULL once it is answered */
    struct arena arena;
    struct request *requests;
    uint32_t out_count;
    struct tree_sum missing; /* the earlier sum, less those of the spans that have one */
};

struct comparisons {
    struct part part;
    struct shard *shard;
    struct list all;
};

static struct backup_comparison *question_of(const struct comparison *c)
{
    return (void *)(uintptr_t)c->ask->data.p;
}

static void answer(struct comparison *c, bool is_unchanged)
{
    if (c->ask == NULL)
        return;
    question_of(c)->is_unchanged = is_unchanged;
    c->ask->result = json_object();
    message_reply(&c->shard->out, &c->ask->head, OK);
    c->ask = NULL;
}

static void free_comparison(struct comparison *c)
{
    for (struct request *q = c->requests; q; q = q->next) {
        buf_free(&q->message.request);
        buf_free(&q->message.reply);
    }
    list_remove(&c->item);
    arena_free(&c->arena);
    free(c);
}

static size_t spans_count(const struct request *q)
{
    return q->ranges.n / sizeof(struct repair_range);
}

/* --- Replies ---------------------------------------------------------------------------------- */

/* Returns false if the replica has failed, or differs from another. */
static bool take_sums(struct comparison *c, const struct request *q)
{
    struct span *const *spans = (const void *)q->spans.p;
    struct tree_sum *sums = arena_array(&c->arena, struct tree_sum, spans_count(q));
    if (q->message.head.err != OK ||
        repair_sums_decode(buf_bytes(&q->message.reply), sums, spans_count(q)) != OK)
        return false;
    for (size_t i = 0; i < spans_count(q); i++) {
        if (!spans[i]->has_sum)
            tree_sum_subtract(&c->missing, sums[i]);
        else if (!tree_sum_equal(spans[i]->sum, sums[i]))
            return false;
        *spans[i] = (struct span){true, sums[i]};
    }
    return true;
}

static void reply(struct sender *sender, struct message *m)
{
    struct comparison *c = container_of(sender, struct comparison, sender);
    if (!take_sums(c, container_of(m, struct request, message.head)))
        answer(c, false);
    if (--c->out_count)
        return;
    answer(c, tree_sum_is_zero(c->missing));
    free_comparison(c);
}

/* --- Requests --------------------------------------------------------------------------------- */

static struct request *request_to(struct comparison *c, uint16_t member)
{
    for (struct request *q = c->requests; q; q = q->next)
        if (q->member == member && spans_count(q) < REPAIR_SUMS_MAX)
            return q;
    struct request *q = arena_new(&c->arena, struct request);
    *q = (struct request){.next = c->requests,
                          .member = member,
                          .ranges = buf_in(&c->arena),
                          .spans = buf_in(&c->arena)};
    return c->requests = q;
}

/* Returns false if its replicas are changing, or too few are up. */
static bool add_span(struct comparison *c, const struct table *t, struct repair_range range)
{
    const struct coord_env *e = &c->shard->host.coord;
    struct span *span = arena_new(&c->arena, struct span);
    struct replicas all;
    struct contacts contacts;
    replicas_of(e, schema_keyspace(e->view->schema, t->keyspace), range.to, &all);
    if (all.before != all.after ||
        read_contacts(backup_level_of(t, question_of(c)->cl), e, &all, NULL, 0, &contacts,
                      &(struct fail){.arena = &c->arena}) != OK)
        return false;
    for (uint8_t i = 0; i < contacts.count; i++) {
        struct request *q = request_to(c, all.nodes[contacts.replicas[i]]);
        buf_put(&q->ranges, &range, sizeof range);
        buf_put(&q->spans, &span, sizeof span);
    }
    return contacts.count > 0;
}

static bool add_range(struct comparison *c, const struct table *t, const struct ring *ring,
                      struct backup_range range)
{
    while (range.after.value < range.to.value) {
        struct token next =
            ring->tokens[ring_find(ring, (struct token){range.after.value + 1})].token;
        if (next.value <= range.after.value || next.value > range.to.value)
            next = range.to;
        if (!add_span(c, t, (struct repair_range){range.after, next}))
            return false;
        range.after = next;
    }
    return true;
}

/* Returns false if the rows must be read, whatever the replicas would say. */
static bool plan(struct comparison *c, const struct table *t)
{
    const struct backup_comparison *x = question_of(c);
    const struct view *v = c->shard->host.coord.view;
    const struct view_keyspace *ks = t ? view_keyspace(v, t->keyspace) : NULL;
    int64_t now_s = wall_s(c->shard->host.now.wall);
    if (c->shard->is_drained || v->changes.step != CHANGE_WAITING || now_s < x->sum.from_s ||
        now_s >= x->sum.until_s || ks == NULL || ks->placement == NULL ||
        ks->placement->ring->tokens_count == 0)
        return false;
    for (size_t i = 0; i < x->ranges_count; i++)
        if (!add_range(c, t, ks->placement->ring, x->ranges[i]))
            return false;
    return c->requests != NULL;
}

/* Each backup, table and epoch has its own parent, and so its own flush. */
static void send_request(struct comparison *c, const struct table *t, struct request *q)
{
    const struct backup_comparison *x = question_of(c);
    struct coord_env *e = &c->shard->host.coord;
    member_number node = e->view->members[q->member].number;
    struct repair_message m = {.kind = REPAIR_CURRENT_SUMS,
                               .table_id = t->id,
                               .incarnation = t->incarnation,
                               .cutoff_s = x->sum.cutoff_s,
                               .ranges = (const void *)q->ranges.p,
                               .ranges_count = spans_count(q)};
    coord_timeuuid(e, m.session.b);
    store_be64(m.parent.b, x->run);
    store_be64(m.parent.b + 8, e->view->epoch << 32 | t->slot);
    q->message =
        (struct message_bytes){.head = {.sender = &c->sender,
                                        .from = c->shard->id,
                                        .to = c->shard->id,
                                        .verb = VERB_REPAIR,
                                        .needs_reply = true,
                                        .deadline = {e->now.mono.us + WAIT_US},
                                        .epoch = e->view->epoch,
                                        .node = q->member == e->view->self ? MEMBER_NONE : node},
                               .from_member = node};
    repair_message_put(&q->message.request, &m);
    message_push(&c->shard->out, &q->message.head);
    c->out_count++;
}

/* --- A part of the shard ---------------------------------------------------------------------- */

static struct comparisons *of_part(const struct part *p)
{
    return container_of(p, struct comparisons, part);
}

static bool admin(struct part *p, struct message_admin *m)
{
    if (m->call != ADMIN_BACKUP_COMPARE)
        return false;
    struct comparison *c = xcalloc(1, sizeof *c);
    *c = (struct comparison){.sender.reply = reply, .shard = of_part(p)->shard, .ask = m};
    arena_init(&c->arena, 0);
    list_push_back(&of_part(p)->all, &c->item);
    c->missing = question_of(c)->sum.atoms;
    const struct table *t =
        schema_table_by_id(c->shard->host.coord.view->schema, &question_of(c)->table);
    if (!plan(c, t)) {
        answer(c, false);
        free_comparison(c);
        return true;
    }
    for (struct request *q = c->requests; q; q = q->next)
        send_request(c, t, q);
    return true;
}

static void drain(struct part *p)
{
    list_for_each(it, &of_part(p)->all) answer(container_of(it, struct comparison, item), false);
}

static bool is_idle(const struct part *p)
{
    return list_empty(&of_part(p)->all);
}

static void free_part(struct part *p)
{
    ensure(is_idle(p));
    free(of_part(p));
}

void backup_comparisons_new(struct shard *s)
{
    static const struct part_calls calls = {
        .admin = admin, .drain = drain, .is_idle = is_idle, .free = free_part};
    struct comparisons *x = xcalloc(1, sizeof *x);
    x->part.calls = &calls;
    x->shard = s;
    list_init(&x->all);
    shard_add_part(s, &x->part);
}
