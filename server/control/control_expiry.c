/* Brings the TTL limits of tables into force, in the steps of cql/schema/expiry.h, and drops
 * the kept logs whose time is over (cql/schema/kept_logs.h).
 *
 * Each node asks its shards about the tables that await a bound, and announces the bounds that it
 * has found. They count only for the epoch at which it has looked, so a change of the ring or of
 * the schema has all members look again. The first voter proposes the steps.
 *
 *   GOSSIP_EXPIRY = epoch(8), { slot of a table(4), expiry_s(8) } */
#include "server/control/control_priv.h"

#include "cql/schema/kept_logs.h"
#include "server/shard/admin_call.h"

#include <stdlib.h>

/* A node looks again after a sixteenth of the grace period, within these limits. */
enum { LOOK_S_MIN = 1, LOOK_S_MAX = 600 };
enum { REVIEW_US = 1000 * 1000, BOUND_BYTES = 12, BOUNDS_MAX = 256 };

static struct expiry_look *looks(const struct control *c, size_t *count_out)
{
    *count_out = c->expiry.looks.n / sizeof(struct expiry_look);
    return (void *)c->expiry.looks.p;
}

/* --- Looking at this node's data -------------------------------------------------------------- */

static void announce(struct control *c)
{
    struct buf value = {0};
    size_t count, bounds = 0;
    for (const struct expiry_look *x = looks(c, &count); count--; x++) {
        if (x->wait != EXPIRY_BOUNDED || bounds == BOUNDS_MAX)
            continue;
        if (bounds++ == 0)
            buf_be64(&value, c->expiry.epoch);
        buf_be32(&value, x->slot);
        buf_be64(&value, (uint64_t)x->expiry_s);
    }
    if (!bytes_equal(buf_bytes(&value), gossip_value(c->gossip, &c->node->host_id, GOSSIP_EXPIRY)))
        gossip_announce(c->gossip, GOSSIP_EXPIRY, buf_bytes(&value));
    buf_free(&value);
}

static void list_tables(struct control *c, const struct metadata_state *s)
{
    const struct table *t;
    c->expiry.epoch = s->epoch;
    c->expiry.looks.n = 0;
    c->expiry.look_due.us = 0;
    for (size_t i = 0;
         s->schema->marks & SCHEMA_HAS_TTL_STEPS && (t = schema_next_table(s->schema, NULL, &i));)
        if (table_ttl_stage(t) == TTL_AWAITS_BOUND)
            buf_put(&c->expiry.looks,
                    &(struct expiry_look){t->id, t->slot, EXPIRY_AWAITS_TREE, 0, ""},
                    sizeof(struct expiry_look));
    announce(c);
}

/* Asks about the next leaves of the first table from `at` on that has no bound yet. */
static void ask(struct control *c)
{
    struct control_expiry *e = &c->expiry;
    const struct metadata_state *s = metadata_current(c->metadata);
    size_t count;
    const struct expiry_look *all = looks(c, &count);
    while (e->at < count && all[e->at].wait == EXPIRY_BOUNDED)
        e->at++;
    if (e->at == count || s->epoch != e->epoch) {
        e->look_due.us = c->now.mono.us + e->pause_s * INT64_C(1000000);
        announce(c);
        return;
    }
    const struct table *t = schema_table_by_id(s->schema, &all[e->at].table_id);
    int32_t pause_s = LOOK_S_MIN + t->options.gc_grace_seconds / 16;
    e->pause_s = pause_s < e->pause_s ? pause_s : e->pause_s;
    json_t *name = json_sprintf("%.*s.%.*s", BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
    struct message_admin question = {.head.from = ENDPOINT_CONTROL,
                                     .call = ADMIN_EXPIRY,
                                     .args =
                                         json_pack("{s:o,s:i}", "table", name, "leaf", e->leaf)};
    admin_gather(&e->asked, question, NULL, c->node->topology.shards, &c->out);
}

/* Takes the row that the first shard has named. Returns false if the shards are still searching. */
static bool take_row(const struct control *c, struct expiry_look *x)
{
    const struct gather *g = &c->expiry.asked;
    bool is_searching = false;
    for (const struct message_admin *m = g->messages, *end = m + g->count; m < end; m++) {
        const char *row = text_at(m->result, "row");
        is_searching |= json_is_true(json_object_get(m->result, "is_searching"));
        if (row == NULL)
            continue;
        snprintf(x->row, sizeof x->row, "%s", row);
        return true;
    }
    x->row[0] = 0;
    return !is_searching;
}

void expiry_take_answer(struct control *c)
{
    struct control_expiry *e = &c->expiry;
    size_t count;
    if (!gather_reply(&e->asked))
        return;
    struct expiry_look *x = looks(c, &count) + e->at;
    if (e->leaf == 0) {
        e->wait = EXPIRY_BOUNDED;
        x->expiry_s = 0;
    }
    for (const struct message_admin *m = e->asked.messages, *end = m + e->asked.count; m < end;
         m++) {
        enum expiry_wait its =
            m->result ? (enum expiry_wait)number_at(m->result, "wait") : EXPIRY_AWAITS_TREE;
        int64_t expiry_s = number_at(m->result, "expiry_s");
        e->wait = its > e->wait ? its : e->wait;
        x->expiry_s = expiry_s > x->expiry_s ? expiry_s : x->expiry_s;
    }
    if (e->wait == EXPIRY_AWAITS_DELETION && !take_row(c, x)) {
        ask(c);
        return;
    }
    e->leaf += EXPIRY_LEAVES;
    if (e->wait == EXPIRY_AWAITS_DELETION || e->leaf == TREE_LEAVES) {
        x->wait = e->wait;
        e->at++;
        e->leaf = 0;
    }
    ask(c);
}

enum expiry_wait control_expiry_wait(const struct control *c, const struct table *t,
                                     const char **row_out)
{
    size_t count;
    *row_out = "";
    for (const struct expiry_look *x = looks(c, &count); count--; x++)
        if (x->slot == t->slot) {
            *row_out = x->row;
            return x->wait;
        }
    return EXPIRY_AWAITS_TREE;
}

/* --- Taking the steps ------------------------------------------------------------------------- */

/* Raises *bound to what a member has announced. Returns false if it has announced none. */
static bool take_bound(const struct control *c, const struct metadata_member *m, uint64_t epoch,
                       struct ttl_bound *bound)
{
    struct cur in = cur_of(gossip_value(c->gossip, &m->host_id, GOSSIP_EXPIRY));
    if (cur_be64(&in) != epoch)
        return false;
    while (cur_left(&in) >= BOUND_BYTES) {
        uint32_t slot = cur_be32(&in);
        int64_t expiry_s = purge_record_second(cur_take(&in, 8).p);
        if (slot != bound->slot)
            continue;
        bound->expiry_s = expiry_s > bound->expiry_s ? expiry_s : bound->expiry_s;
        return true;
    }
    return false;
}

struct schema *expiry_advance(struct control *c)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    struct ttl_bound bounds[BOUNDS_MAX];
    struct ttl_facts facts = {.members_have_schema = c->served_epoch >= s->epoch &&
                                                     changes_missing(c, s->epoch, true, 1) == 0,
                              .bounds = bounds};
    size_t count;
    for (const struct expiry_look *x = looks(c, &count); count-- && facts.bounds_count < BOUNDS_MAX;
         x++) {
        struct ttl_bound *bound = &bounds[facts.bounds_count];
        uint32_t i = 0;
        *bound = (struct ttl_bound){.slot = x->slot};
        while (i < s->members_count && take_bound(c, &s->members[i], s->epoch, bound))
            i++;
        facts.bounds_count += i == s->members_count;
    }
    if (control_time_is_unsure(c))
        return NULL;
    struct schema *next = schema_advance_ttl_limits(s->schema, &facts, c->now.wall);
    return next ? next : schema_drop_kept_logs(s->schema, c->now.wall);
}

void expiry_propose(struct control *c)
{
    struct schema *next = c->expiry.proposal ? NULL : expiry_advance(c);
    if (next == NULL)
        return;
    schema_unref(next);
    c->expiry.proposal = change_new_own();
    c->expiry.proposal->advances_ttl_limits = true;
    change_begin_own(c, c->expiry.proposal, BYTES_NULL, false);
}

void expiry_tick(struct control *c)
{
    struct control_expiry *e = &c->expiry;
    const struct metadata_state *s = metadata_current(c->metadata);
    if (s == NULL || c->now.mono.us < e->review_due.us || !control_is_ready(c) || c->view == NULL ||
        view_self(c->view) == NULL)
        return;
    e->review_due.us = c->now.mono.us + REVIEW_US;
    if (e->asked.missing == 0 && e->epoch != s->epoch)
        list_tables(c, s);
    if (!(s->schema->marks & (SCHEMA_HAS_TTL_STEPS | SCHEMA_HAS_KEPT_LOGS)))
        return;
    if (e->asked.missing == 0 && c->now.mono.us >= e->look_due.us && c->served_epoch == s->epoch &&
        c->view->changes.since_epoch == 0) {
        e->at = e->leaf = 0;
        e->pause_s = LOOK_S_MAX;
        ask(c);
    }
    if (metadata_is_first_voter(c->metadata))
        expiry_propose(c);
}

void expiry_free(struct control *c)
{
    change_free_own(c, &c->expiry.proposal);
    admin_gather_free(&c->expiry.asked);
    buf_free(&c->expiry.looks);
}
