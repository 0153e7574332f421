/* Blocking read repair of one chunk of a read unit. The chunk is ready once enough replicas for the
 * consistency level have the merged data. If a replica holds that up, the chunk is read again from
 * other replicas. Source: Cassandra's BlockingReadRepair. */
#include "server/coord/read_unit_priv.h"

#include "server/coord/mend.h"

#include <stdlib.h>

static void send_repair(struct unit *u, struct repair_batch *batch, uint16_t replica,
                        const struct result_repair *x, struct message_queue *out)
{
    struct replicated *r = u->r;
    struct repair_write *w = arena_new(&batch->arena, struct repair_write);
    *w = (struct repair_write){
        .unit = u,
        .batch = batch,
        .next = batch->writes,
        .round = u->round,
        .replica = (uint8_t)replica,
        .message = {.head = {.sender = r->o.sender, .part = r->read}, .mutation = x->mutation}};
    struct mend mend = {.env = r->o.env,
                        .view = u->view,
                        .all = &u->all,
                        .table = u->command.table,
                        .token = x->token,
                        .target = replica,
                        .sources = u->asked & ~bit(replica),
                        .deadline = r->o.deadline,
                        .asked = &w->asked};
    batch->writes = w;
    r->o.env->metrics.read_repairs++;
    u->repairs_left[replica]++;
    batch->out++;
    u->out++;
    r->out++;
    mend_send(&mend, &w->message, out);
}

static void judge_repair(struct unit *u, struct message_queue *out)
{
    if (level_has(u, u->acked))
        unit_ready(u);
    else if (!level_has(u, u->acked | outstanding(u)))
        unit_fall_short(u, out);
}

void unit_begin_repair(struct unit *u, const uint16_t *replicas, size_t answers,
                       const struct resolution *found, struct repair_batch *batch,
                       struct message_queue *out)
{
    unit_drop_contacts(u);
    unit_begin_round(u, UNIT_REPAIR);
    u->batch = batch;
    memset(u->repairs_left, 0, sizeof u->repairs_left);
    for (size_t i = 0; i < answers; i++)
        u->asked |= bit(replicas[i]);
    for (size_t i = 0; i < found->repairs_count; i++)
        send_repair(u, batch, replicas[found->repairs[i].answer], &found->repairs[i], out);
    for (size_t i = 0; i < answers; i++)
        if (u->repairs_left[replicas[i]] == 0)
            u->acked |= bit(replicas[i]);
    if (read_may_speculate(&u->r->o))
        unit_plan_long_wait(u);
    judge_repair(u, out);
}

/* Replicas hold up a repair: they have no room, have failed or are silent. True if the
 * level can do without them: then the chunk is read again from others, so that later reads see no
 * less than this one. */
static bool read_without(struct unit *u, uint32_t replicas, struct message_queue *out)
{
    if ((replicas & ~u->unmended) == 0 || !unit_can_do_without(u, u->unmended | replicas))
        return false;
    u->unmended |= replicas;
    u->recovered &= ~replicas;
    u->position = u->start;
    unit_begin_round(u, u->phase);
    replicated_plan_anew(u->r, u, out);
    return true;
}

/* Does the same after a repair has failed at one replica. If need be, the read returns to replicas
 * that it has left only because they were slow. */
static bool read_without_failed(struct unit *u, uint32_t replica, struct message_queue *out)
{
    if (!(u->unmendable & replica) && !unit_can_do_without(u, u->unmended | replica)) {
        u->unmended &= u->unmendable;
        u->recovered &= u->unmended;
    }
    u->unmendable |= replica;
    return read_without(u, replica, out);
}

static uint32_t awaited_by_repairs(const struct unit *u)
{
    uint32_t replicas = 0;
    for (const struct repair_write *w = u->batch ? u->batch->writes : NULL; w; w = w->next)
        replicas |= w->is_back ? 0 : bit(w->asked);
    return replicas;
}

/* Notes who holds up each repair that is out, before the read goes on without them. */
static void note_holders(struct unit *u)
{
    if (u->batch == NULL)
        return;
    memset(u->batch->held, 0, sizeof u->batch->held);
    for (struct repair_write *w = u->batch->writes; w; w = w->next) {
        if (w->is_back)
            continue;
        w->holder = w->asked;
        w->holder_member = number_of(u, w->asked);
        u->batch->held[w->holder]++;
    }
}

/* A repair that was held up has succeeded. Its unit may have been replaced by others. */
static void note_late_repair(struct replicated *r, const struct repair_write *w)
{
    if (--w->batch->held[w->holder])
        return;
    for (struct unit *u = r->units; u; u = u->next)
        if (u->unmended)
            u->recovered |= u->unmended & bit_of_member(u, w->holder_member);
}

void unit_repair_reply(struct unit *u, struct repair_write *w, struct message_queue *out)
{
    uint16_t replica = w->replica, asked = w->asked;
    bool current = w->round == u->round && u->phase == UNIT_REPAIR && !u->r->stopped;
    err_t err = w->message.head.err;
    u->out--;
    w->is_back = true;
    if (err == OK && w->holder_member != MEMBER_NONE && !u->r->stopped)
        note_late_repair(u->r, w);
    if (--w->batch->out == 0) {
        struct repair_batch *batch = w->batch;
        u->batch = u->batch == batch ? NULL : u->batch;
        arena_free(&batch->arena);
        free(batch);
    }
    if (!current)
        return;
    if (err == ERR_STALE_EPOCH) {
        u->position = u->start;
        unit_view_refused(u, out);
        return;
    }
    if (err != OK && read_without_failed(u, bit(asked), out))
        return;
    if (err != OK) {
        u->failed |= bit(replica);
        u->errs[replica] = err;
    } else if (--u->repairs_left[replica] == 0 && !(u->failed & bit(replica))) {
        u->acked |= bit(replica);
    }
    judge_repair(u, out);
}

/* Returns the replicas that the newest view has as down. The view of u may be older. */
static uint32_t down_by_now(const struct unit *u)
{
    uint32_t down = 0;
    for (uint16_t i = 0; i < u->all.count; i++) {
        const struct member *m = view_member(u->r->o.env->view, number_of(u, i));
        down |= m && m->up ? 0 : bit(i);
    }
    return down;
}

/* A slow repair is still better than a read of a silent replica. That replica may answer later, so
 * the decision is repeated. */
void unit_speculate_on_repair(struct unit *u, struct message_queue *out)
{
    uint32_t awaited = awaited_by_repairs(u), silent = u->unanswered;
    note_holders(u);
    if (unit_can_do_without(u, awaited | u->unmended | silent | down_by_now(u)) &&
        read_without(u, awaited, out))
        read_count_speculation(u->r);
    else if (silent)
        unit_plan_long_wait(u);
}
