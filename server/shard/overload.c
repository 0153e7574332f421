/* See overload.h. */
#include "server/shard/overload.h"

#include "server/shard/shard_priv.h"

enum {
    /* While coordinators hold reads back, marks can be seconds apart. */
    OVERLOADED_US = 10 * 1000 * 1000,
    MARKED_WORK_US_MAX = 10 * 1000,
};

static struct table_metrics *counts_of(struct shard *s, const struct table *t)
{
    return table_metrics_of(&s->host.coord.tables, t->slot);
}

static void forget_work(struct shard *s)
{
    struct tables_metrics *all = &s->host.coord.tables;
    for (uint32_t i = 0; i < all->cap; i++)
        if (all->by_slot[i])
            all->by_slot[i]->over_work_us = 0;
}

/* --- Queueing --------------------------------------------------------------------------------- */

static const struct access_role *role_of(const struct shard *s, uint32_t id)
{
    return id == ROLE_NOBODY ? NULL : access_role(s->host.coord.view->access, id);
}

bool overload_has_own_shares(const struct shard *s, uint32_t role)
{
    const struct access_role *r = role_of(s, role);
    return r && r->shares;
}

/* Roles that the view does not know count as one, so that no peer can make many. */
static void put(struct shard *s, struct message *m, uint32_t role_id, bool is_long,
                bool may_be_refused)
{
    const struct access_role *role = role_of(s, role_id);
    struct gate_ask ask = {.role = role ? role->id : ROLE_NOBODY,
                           .shares = role && role->shares ? role->shares : ROLE_SHARES_DEFAULT,
                           .is_long = is_long,
                           .may_be_refused = may_be_refused,
                           .limit_us = s->host.limits->read_timeout_us,
                           .memory_bytes = s->host.limits->node_memory_bytes};
    gate_put(s->gate, m, &ask, s->host.now.mono);
}

/* A large chunk that goes on from an earlier one needs no trial. Nor does a vector search without
 * its index, whose chunks are all large. */
void overload_put(struct shard *s, struct message_read *r)
{
    const struct find *find = r->command->find;
    bool is_long =
        (r->position.set && r->budget.rows_max > s->gate->short_entries) || (find && find->near);
    put(s, &r->head, r->role, is_long, r->may_be_refused);
}

/* The time that it has worked is no sign of an overload, so it arrives anew. */
void overload_put_again(struct shard *s, struct message_read *r)
{
    r->may_be_refused = false;
    r->head.came = s->host.now.mono;
    put(s, &r->head, r->role, true, false);
}

void overload_put_write(struct shard *s, struct message *m, uint32_t role)
{
    s->queued_writes++;
    put(s, m, role, false, false);
}

void overload_put_slice(struct shard *s, struct message_slice *m)
{
    put(s, &m->head, m->role, true, m->may_be_refused);
}

void overload_met_long(struct shard *s, uint64_t entries, size_t bytes)
{
    gate_met_long(s->gate, entries + bytes / GATE_ENTRY_BYTES, s->host.now.mono);
}

/* A coordinator can be the bottleneck of long reads, too. It admits a request with the first chunk
 * from another node. This node's shards have admitted the others already. Their last chunks do not
 * wait: reads of single large rows have no trial, and would pile up their results here. Nor does
 * any chunk while the memory is far overdrawn, so that its request can drop it. */
__attribute__((noinline)) void overload_take_long_reply(struct shard *s, struct message *m)
{
    struct message_read *r = container_of(m, struct message_read, head);
    bool is_remote = m->node != MEMBER_NONE;
    if (overload_holds(s, r) && m->err == OK && (is_remote || r->more) &&
        !execute_is_far_overdrawn(&s->host, r->result.n)) {
        (void)execute_charge(&s->host, r->result.n);
        put(s, &r->head, r->role, true, is_remote && r->may_be_refused && r->more);
        return;
    }
    overload_met_long(s, r->more ? r->budget.rows_max : 0, r->result.n);
    message_returned(m);
}

/* --- Serving ---------------------------------------------------------------------------------- */

/* is_first: nothing was done for its request yet. is_fresh: see struct gate_pick. */
static enum gate_verdict judge(struct shard *s, struct gate_line *l, const struct message *m,
                               bool is_first, bool is_fresh, struct mono_us now)
{
    struct shard_overload *o = &s->overload;
    enum gate_verdict verdict = gate_judge(l, m, is_first, now, s->host.limits->read_timeout_us);
    if (verdict == GATE_REFUSE && !is_fresh) /* it is part of a scan that was admitted */
        verdict = GATE_MARK;
    if (verdict != GATE_MARK && verdict != GATE_REFUSE)
        return verdict;
    if (!o->is_on) {
        forget_work(s);
        o->refused = 0;
    }
    o->is_on = true;
    o->until.us = now.us + OVERLOADED_US;
    o->refused += verdict == GATE_REFUSE;
    s->host.coord.metrics.refused_by_gate += verdict == GATE_REFUSE;
    return verdict;
}

/* A mark makes the coordinator refuse the role's short reads too. That is worth it only if the
 * refusals here cost much in proportion, or if they may waste the work of other loops on a scan. */
static bool wants_window(const struct gate_line *l, const struct message_read *r)
{
    return !l->is_of_long || l->mean_work_us < MARKED_WORK_US_MAX || r->command->is_range;
}

static bool admits(struct shard *s, struct gate_line *l, struct message_read *r, bool is_fresh,
                   struct mono_us now)
{
    struct coord_metrics *metrics = &s->host.coord.metrics;
    enum gate_verdict verdict = judge(s, l, &r->head, r->may_be_refused, is_fresh, now);
    histogram_record(&metrics->waits, now.us - r->head.came.us, 1);
    r->load = (struct read_load){.is_told = true,
                                 .is_marked = (verdict == GATE_MARK || verdict == GATE_REFUSE) &&
                                              wants_window(l, r),
                                 .shards = s->node->topology.shards,
                                 .ignore_msb = s->node->topology.ignore_msb};
    if (verdict != GATE_LATE && verdict != GATE_REFUSE)
        return true;
    metrics->late += verdict == GATE_LATE;
    message_reply(&s->out, &r->head, verdict == GATE_LATE ? ERR_TIMED_OUT : ERR_BUSY);
    return false;
}

static void count_work(struct shard *s, struct message_read *r, int64_t us)
{
    r->load.work_us = us < READ_WORK_US_MAX ? (uint32_t)us : READ_WORK_US_MAX;
    if (s->overload.is_on)
        counts_of(s, r->command->table)->over_work_us += r->load.work_us;
}

bool overload_admits_cold(struct shard *s, struct gate_line *l, struct message_read *r,
                          int64_t work_us)
{
    if (!admits(s, l, r, true, s->host.now.mono))
        return false;
    count_work(s, r, work_us);
    gate_line_worked(l, work_us, true);
    return true;
}

/* The work of a reply or a VERB_SLICE is its sender's, which must get it in any case, and may free
 * it. */
static void return_to_sender(struct shard *s, struct gate_pick *p, struct mono_us now)
{
    struct message *m = p->message;
    bool is_refused = judge(s, p->line, m, p->is_fresh, p->is_fresh, now) == GATE_REFUSE;
    p->outcome = is_refused ? GATE_DROPPED : GATE_SERVED;
    p->message = NULL;
    if (m->is_reply)
        s->host.requests_bytes -= message_as_read(m)->result.n;
    m->is_reply = true;
    m->err = is_refused ? ERR_BUSY : OK;
    message_returned(m);
}

/* Returns false if the write has to wait for room. One that belongs to no role has no quota. */
static bool apply_write(struct shard *s, const struct gate_pick *p, struct mono_us now)
{
    struct message *m = p->message;
    struct message_write *w =
        m->verb == VERB_WRITE ? container_of(m, struct message_write, head) : NULL;
    bool has_quota = w == NULL || w->role == ROLE_NOBODY || !store_is_short_of_room(s->store) ||
                     gate_takes_room(s->gate, p, w->mutation.n, now);
    bool is_done = has_quota && (w ? shard_write(s, m) : shard_lead_counter(s, m));
    if (is_done || !has_quota) /* nobody is to leave room to a write that may not use it */
        s->writes_go_first = false;
    return is_done;
}

static bool serve_write(struct shard *s, struct gate_pick *p, struct mono_us now)
{
    if (!shard_drops_late(s, p->message) && !apply_write(s, p, now)) {
        gate_hold_writes(s->gate, p);
        return false;
    }
    s->queued_writes--;
    p->outcome = GATE_SERVED;
    p->message = NULL;
    return true;
}

static void serve_read(struct shard *s, struct gate_pick *p, struct mono_us now)
{
    struct message_read *r = container_of(p->message, struct message_read, head);
    bool was_marked = p->line->is_of_long && r->load.is_marked;
    p->outcome = GATE_DROPPED;
    if (!admits(s, p->line, r, p->is_fresh, now))
        return;
    r->load.is_marked |= was_marked;
    switch (shard_read(s, r, p->trial_entries)) {
    case SHARD_READ_DONE:
        p->outcome = GATE_SERVED;
        p->chunk_bytes = r->result.n;
        break;
    case SHARD_READ_IS_LONG:
        p->outcome = GATE_WAS_LONG;
        if (r->result.n == 0 && r->result.cap > 2 * s->gate->short_bytes)
            buf_free(&r->result); /* the trial has met a large row, and many reads may wait */
        put(s, &r->head, r->role, true, r->may_be_refused);
        break;
    case SHARD_READ_PUT_OFF: break;
    }
}

bool overload_serve(struct shard *s, struct gate_pick *p, struct mono_us now)
{
    if (p->is_write)
        return serve_write(s, p, now);
    if (p->message->is_reply || p->message->verb == VERB_SLICE)
        return_to_sender(s, p, now);
    else
        serve_read(s, p, now);
    return true;
}

void overload_worked(struct shard *s, const struct gate_pick *p, int64_t us, struct mono_us now)
{
    if (p->message && p->outcome == GATE_SERVED)
        count_work(s, container_of(p->message, struct message_read, head), us);
    gate_worked(s->gate, p, us, now);
}

/* --- For operators ---------------------------------------------------------------------------- */

void overload_tick(struct shard *s)
{
    s->overload.is_on &= s->host.now.mono.us < s->overload.until.us;
    gate_tick(s->gate, s->host.now.mono);
}

void overload_tell(const struct shard *s, struct troubles *out)
{
    if (!s->overload.is_on)
        return;
    uint64_t most_us = 0, all_us = 0;
    const struct table *t, *busiest = NULL;
    for (size_t i = 0; (t = schema_next_table(s->host.schema, NULL, &i)) != NULL;) {
        const struct table_metrics *x = table_metrics_find(&s->host.coord.tables, t->slot);
        uint64_t us = x && !table_is_made(t) ? x->over_work_us : 0;
        all_us += us;
        if (us > most_us) {
            most_us = us;
            busiest = t;
        }
    }
    struct buf text = {0};
    buf_printf(&text, "shard %u cannot keep up with its reads and has refused %llu", s->id,
               (unsigned long long)s->overload.refused);
    if (busiest)
        buf_printf(&text, "; %u %% of its work is for %.*s.%.*s",
                   (unsigned)(100 * most_us / all_us), BYTES_FMT(busiest->keyspace),
                   BYTES_FMT(busiest->name));
    troubles_add(out, TROUBLE_OVER, "%.*s", BYTES_FMT(buf_bytes(&text)));
    buf_free(&text);
}
