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
        .call = {&r->plan, r->o.env->now.mono, CALL_REPAIR, number_of(u, replica), false},
        .message = {.head = {.sender = r->o.sender, .part = r->read}, .mutation = x->mutation}};
    struct mend mend = {.env = r->o.env,
                        .view = u->view,
                        .all = &u->all,
                        .table = u->command.table,
                        .token = x->token,
                        .target = replica,
                        .sources = u->asked & ~bit(replica),
                        .deadline = r->o.deadline,
                        .call = &w->call};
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

/* The merged chunk may not be returned without its repair, as a later read could then see less. */
static void read_from_others(struct unit *u, struct message_queue *out)
{
    u->position = u->start;
    replicated_plan_anew(u->r, u, out);
}

void unit_repair_reply(struct unit *u, struct repair_write *w, struct message_queue *out)
{
    uint16_t replica = w->replica;
    struct plan_call call = w->call; /* w is freed with its batch */
    bool current = w->round == u->round && !u->r->stopped;
    err_t err = w->message.head.err;
    enum plan_event event = current ? PLAN_ANSWERED : PLAN_ANSWERED_LATE;
    replica_plan_record(&call, err == OK || err == ERR_STALE_EPOCH ? event : PLAN_FAILED,
                        u->r->o.env->now.mono);
    u->out--;
    w->is_back = true;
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
    if (err != OK && unit_should_abandon(u, &call)) {
        read_from_others(u, out);
        return;
    }
    if (err != OK) {
        u->failed |= bit(replica);
        u->errs[replica] = err;
    } else if (--u->repairs_left[replica] == 0 && !(u->failed & bit(replica))) {
        u->acked |= bit(replica);
    }
    judge_repair(u, out);
}

void unit_speculate_on_repair(struct unit *u, struct message_queue *out)
{
    const struct plan_call *overdue = NULL;
    for (struct repair_write *w = u->batch->writes; w; w = w->next) {
        if (w->is_back)
            continue;
        replica_plan_record(&w->call, PLAN_OVERDUE, u->r->o.env->now.mono);
        overdue = &w->call; /* all were sent at the same time */
    }
    if (unit_should_abandon(u, overdue)) {
        read_count_speculation(&u->r->o);
        read_from_others(u, out);
    } else {
        unit_plan_long_wait(u); /* other replicas may become usable */
    }
}
