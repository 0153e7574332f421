/* Transactions over several partitions: which of those that wait go together, how they are judged,
 * and what each is told. Together they are one transaction to the voters, with one intent a
 * partition.
 *
 * Who is refused hands its transactions to the first live replica of the partition that has refused
 * (proposer.c). They stay there, and try again until their claims are the oldest. */
#include "cql/plan/write/transaction.h"
#include "cql/schema/rounds.h"
#include "server/paxos/combined.h"
#include "server/paxos/lead_priv.h"
#include "server/paxos/proposal_pointers.h"

#include <stdlib.h>

_Static_assert((int)TRANSACTION_PARTITIONS_MAX == (int)INTENT_PARTS_MAX, "intents name them all");

enum {
    /* Others go with the first one as long as all of them touch so many partitions. */
    TOGETHER_PARTS_MAX = 32,
    /* So many of those that wait are looked at for that. */
    LOOKED_AT_MAX = 512,
    WRITTEN_BYTES_MAX = 64 * 1024 * 1024,
    /* A partition whose rows are more than its share gets so many times as much. */
    SHARE_TIMES = 4,
    AGAIN_US_MIN = 500,
    AGAIN_US_MAX = 400 * 1000,
    QUICK_ATTEMPTS = 64, /* after these the pause grows with each attempt */
};

static struct operation *operation_of(struct list *turn)
{
    return container_of(turn, struct operation, turn);
}

err_t lead_check(const struct proposer *p, struct message_cas *c)
{
    const struct schema *schema = p->shard->host.schema;
    const struct transaction_partition *all;
    size_t bytes = 0;
    for (size_t i = transaction_partitions(c->run, &all); i--;) {
        if (schema_table_by_id(schema, &all[i].table->id) == NULL)
            return ERR_NOT_FOUND;
        if (rounds_of(schema, all[i].table->keyspace) == NULL)
            return ERR_STALE_EPOCH;
        bytes += all[i].key.n;
    }
    if (bytes > INTENT_KEYS_BYTES_MAX)
        return fail_set(&c->fail, ERR_INVALID,
                        "The partition keys of a transaction may have at most %d bytes together",
                        INTENT_KEYS_BYTES_MAX);
    return OK;
}

/* --- Judging ---------------------------------------------------------------------------------- */

void lead_find_commands(struct lead *l)
{
    const struct read_command *commands[TOGETHER_MAX];
    for (uint32_t part = 0; part < l->joint.count; part++) {
        size_t count = 0;
        list_for_each(it, &l->operations)
        {
            const struct transaction_partition *all;
            for (size_t i = transaction_partitions(operation_of(it)->cas->run, &all); i--;)
                if (operation_of(it)->parts[i] == part)
                    commands[count++] = &all[i].command;
        }
        l->parts[part].command = combined_command(commands, count, NULL, &l->asker.told);
    }
}

static err_t reads_too_much(struct message_cas *c)
{
    return fail_set(&c->fail, ERR_INVALID, "A transaction may read at most %d bytes",
                    ASK_ROWS_BYTES_MAX);
}

static err_t check_written(const struct lead *l, struct message_cas *c,
                           const struct built_mutation *m, size_t count)
{
    size_t bytes = 0;
    for (size_t i = 0; i < count; i++) {
        if (m[i].bytes.n > UPDATE_BYTES_MAX)
            return fail_set(&c->fail, ERR_INVALID,
                            "A transaction may write at most %d bytes in a partition",
                            UPDATE_BYTES_MAX);
        TRY(proposal_pointers_check(&l->asker, &m[i], &c->fail));
        bytes += m[i].bytes.n;
    }
    if (bytes > WRITTEN_BYTES_MAX)
        return fail_set(&c->fail, ERR_INVALID, "A transaction may write at most %d bytes",
                        WRITTEN_BYTES_MAX);
    return OK;
}

static err_t judge_transaction(struct lead *l, struct operation *o, const struct combined *changes,
                               struct built_mutation *mutations, size_t count)
{
    struct message_cas *c = o->cas;
    struct execute_host *h = &l->proposer->shard->host;
    struct cas_moment m = cas_moment_of(h, l->joint.time_s, &c->answer);
    struct bytes rows[TRANSACTION_PARTITIONS_MAX];
    size_t bytes = 0;
    /* Its client may have given it up, and have read since that it is not there. */
    if (o->deadline.us <= h->now.mono.us)
        return ERR_TIMED_OUT;
    for (size_t i = 0; i < count; i++) {
        rows[i] = changes[o->parts[i]].rows;
        bytes += rows[i].n;
        int64_t earliest_us = l->parts[o->parts[i]].electorate.pinning.earliest_us;
        m.earliest_us = earliest_us > m.earliest_us ? earliest_us : m.earliest_us;
    }
    if (bytes > ASK_ROWS_BYTES_MAX && l->operations.next == l->operations.prev)
        return reads_too_much(c);
    arena_reset(&c->answer);
    TRY(transaction_judge(c->run, &m, rows, mutations, &c->verdict));
    return check_written(l, c, mutations, count);
}

/* Adds to *bytes what it writes. One that is refused does not disturb the others. */
static err_t judge_and_add(struct lead *l, struct operation *o, struct combined *changes,
                           size_t *bytes)
{
    const struct transaction_partition *all;
    size_t count = transaction_partitions(o->cas->run, &all);
    struct built_mutation *mutations = arena_array(&l->asker.told, struct built_mutation, count);
    o->err = judge_transaction(l, o, changes, mutations, count);
    o->is_judged = true;
    for (size_t i = 0; o->err == OK && i < count; i++) {
        if (mutations[i].bytes.n == 0)
            continue;
        o->is_proposed = true;
        *bytes += mutations[i].bytes.n;
        TRY(combined_add(&changes[o->parts[i]], mutations[i].table, mutations[i].bytes,
                         o->turn.next != &l->operations));
    }
    return OK;
}

static void find_time(struct lead *l)
{
    struct joint *j = &l->joint;
    int64_t latest_s = 0;
    for (uint32_t i = 0; i < j->count; i++) {
        int64_t time_s = proposals_time(&j->parts[i].base, &j->parts[i].open);
        latest_s = time_s > latest_s ? time_s : latest_s;
    }
    j->time_s = cas_time(&l->proposer->shard->host, latest_s);
}

err_t lead_judge(struct lead *l)
{
    struct joint *j = &l->joint;
    struct combined *changes = arena_array(&l->asker.told, struct combined, j->count);
    size_t bytes = 0;
    find_time(l);
    for (uint32_t i = 0; i < j->count; i++) {
        struct lead_part *part = &l->parts[i];
        const struct electorate *e = &part->electorate;
        TRY(combined_merge(e->rows, j->parts[i].yes, e->key, &l->asker.told, &part->rows));
        changes[i] = (struct combined){.arena = &l->asker.told, .key = e->key, .rows = part->rows};
        j->parts[i].must_record =
            cas_must_record(part->rows, j->time_s, decision_recorded_s(&j->parts[i].base));
    }
    list_for_each(it, &l->operations)
    {
        struct operation *o = operation_of(it);
        o->is_judged = o->is_proposed = false;
        if (bytes == 0 ||
            (bytes <= TOGETHER_BYTES_MAX && arena_bytes(&l->asker.told) <= TOLD_BYTES_MAX))
            TRY(judge_and_add(l, o, changes, &bytes));
    }
    arena_reset(&l->proposed);
    struct wall_us now = l->proposer->shard->host.now.wall;
    for (uint32_t i = 0; i < j->count; i++)
        now = combined_time_after(now, &j->parts[i].base);
    for (uint32_t i = 0; i < j->count; i++)
        TRY(combined_mutation(&changes[i], now, &l->proposed, &j->parts[i].mutation));
    return OK;
}

/* --- Ends ------------------------------------------------------------------------------------- */

static void answer_led(struct lead *l, struct operation *o, err_t err, enum cas_stage stage)
{
    uint32_t contentions = l->joint.contentions;
    o->cas->contentions = contentions < UINT16_MAX ? (uint16_t)contentions : UINT16_MAX;
    list_remove(&o->turn);
    proposer_answer(l->proposer, o, err, stage);
}

/* Tells one what is known of it by now. */
static void answer_as_known(struct lead *l, struct operation *o)
{
    const struct joint *j = &l->joint;
    bool is_proposed = o->is_proposed && !ballot_is_none(j->id);
    if (j->outcome == ROUND_JUDGED || j->outcome == ROUND_APPLIED ||
        (j->is_decided && !is_proposed))
        answer_led(l, o, o->err, CAS_NOTHING_DONE);
    else if (is_proposed)
        answer_led(l, o, ERR_TIMED_OUT, j->is_decided ? CAS_COMMIT_LATE : CAS_UNKNOWN);
    else
        answer_led(l, o, j->err ? j->err : ERR_TIMED_OUT, CAS_NOTHING_DONE);
}

/* Those that were not judged, or all, wait again; the queue goes on. */
static void leave_queue(struct lead *l, bool with_all)
{
    struct partition *partition = l->partition;
    if (partition == NULL)
        return;
    for (struct list *it = l->operations.prev, *before; it != &l->operations; it = before) {
        before = it->prev;
        if (!with_all && operation_of(it)->is_judged)
            continue;
        list_remove(it);
        proposer_put_back(partition, operation_of(it));
    }
    l->partition = NULL;
    if (partition->together < TOGETHER_MAX && !with_all)
        partition->together++;
    proposer_go_on(l->proposer, partition);
}

/* Nothing was done: all that are left begin anew. Their next lead must not repeat the shortcuts
 * that have failed this one, or they might never get past them. */
static void regroup(struct lead *l)
{
    list_for_each(it, &l->operations)
    {
        operation_of(it)->contentions = l->joint.contentions;
        operation_of(it)->insists = l->joint.insists;
    }
    lead_end(l);
    leave_queue(l, true);
}

static void disband(struct lead *l)
{
    lead_release_claims(l);
    regroup(l);
}

void lead_end_late(struct lead *l)
{
    if (l->partition)
        proposer_end_late(l->proposer, l->partition);
    list_for_each_safe(it, tmp, &l->operations)
    {
        if (proposer_is_late(l->proposer, operation_of(it)))
            answer_as_known(l, operation_of(it));
    }
    if (list_empty(&l->operations))
        disband(l);
}

/* --- Other attempts --------------------------------------------------------------------------- */

/* Returns false if some partition has too few live replicas. */
static bool can_be_decided(const struct proposer *p, const struct message_cas *c)
{
    const struct transaction_partition *all;
    for (size_t i = transaction_partitions(c->run, &all); i--;) {
        struct replicas r;
        replicas_with_spares(&p->shard->host.coord, all[i].table->ks, all[i].token, &r);
        if (r.count == 0 || !level_reached(CL_SERIAL, &r, replicas_up(&r), false))
            return false;
    }
    return true;
}

/* One that cannot get on is not to hold up the others. */
static err_t may_be_led(const struct proposer *p, const struct operation *o)
{
    TRY(proposer_may_begin(p, o));
    return !p->shard->host.coord.view->has_down || can_be_decided(p, o->cas) ? OK : ERR_TIMED_OUT;
}

/* Gives partitions whose rows were too many a larger share. False if all are too large for sure. */
static bool share_anew(struct lead *l)
{
    size_t at_least = 0;
    for (uint32_t i = 0; i < l->joint.count; i++) {
        struct lead_part *part = &l->parts[i];
        bool was_raised = part->bytes_max > ASK_ROWS_BYTES_MAX / l->joint.count;
        at_least += part->is_too_large ? part->bytes_max
                    : was_raised       ? part->bytes_max / SHARE_TIMES
                                       : 0;
        if (part->is_too_large)
            part->bytes_max = part->bytes_max < ASK_ROWS_BYTES_MAX / SHARE_TIMES
                                  ? SHARE_TIMES * part->bytes_max
                                  : ASK_ROWS_BYTES_MAX;
    }
    return at_least < ASK_ROWS_BYTES_MAX;
}

bool lead_may_go_on(struct lead *l)
{
    bool is_hindered = false;
    if (!ballot_is_none(l->joint.id))
        return true;
    list_for_each(it, &l->operations) is_hindered |=
        may_be_led(l->proposer, operation_of(it)) != OK;
    for (uint32_t i = 0; i < l->joint.count; i++) /* of one whose time was up, too */
        is_hindered |= l->parts[i].command.n == 0 && l->told_attempt;
    if (l->joint.is_claimed && !list_empty(&l->partition->waiting)) {
        /* It is not its turn yet: those that have come meanwhile need not wait for the next one.
         * The queue keeps its claims, or a younger one could get in before it asks again. */
        asker_ballot(&l->asker, l->joint.highest, l->joint.contentions);
        if (is_hindered)
            lead_release_claims(l);
        regroup(l);
        return false;
    }
    if (!is_hindered && share_anew(l))
        return true;
    struct operation *first = operation_of(l->operations.next);
    if (!is_hindered && l->operations.next == l->operations.prev)
        answer_led(l, first, reads_too_much(first->cas), CAS_NOTHING_DONE);
    else if (!is_hindered)
        l->partition->together = 1;
    disband(l);
    return false;
}

static bool has_part(const struct operation *o, uint32_t part)
{
    const struct transaction_partition *all;
    return memchr(o->parts, (int)part, transaction_partitions(o->cas->run, &all)) != NULL;
}

/* Has those that have not moved yet go to where the partition is led that has refused. Returns
 * false if there are none. */
static bool join_others(struct lead *l)
{
    struct proposer *p = l->proposer;
    const struct electorate *obstacle = &l->parts[l->joint.obstacle].electorate;
    struct message_queue moving = {0};
    proposer_make_hot(p, &obstacle->table_id, obstacle->token, l->asker.trip_us);
    list_for_each_safe(it, tmp, &l->operations)
    {
        struct operation *o = operation_of(it);
        if (o->cas->stays || !has_part(o, l->joint.obstacle))
            continue;
        list_remove(it);
        message_push(&moving, &o->cas->head);
        free(o);
    }
    if (moving.head == NULL)
        return false;
    /* They come in as new ones, when nobody looks at this lead any more. */
    for (struct message *m; (m = message_pop(&moving));)
        message_push(&p->shard->out, m);
    disband(l);
    return true;
}

/* Who was refused for its ballot alone has the claims now, and others wait for it. */
static struct mono_us when_next(struct lead *l)
{
    struct proposer *p = l->proposer;
    struct execute_host *h = &p->shard->host;
    const struct joint *j = &l->joint;
    if (j->meets_intent)
        return finisher_meet(p, &l->meeting, &j->parts[j->obstacle].open, l->asker.trip_us);
    if (!j->is_opposed && h->coord.view->epoch == l->asker.view->epoch)
        return proposer_when_unopposed(p, j->contentions);
    int64_t us = AGAIN_US_MIN + (l->asker.trip_us < AGAIN_US_MAX ? l->asker.trip_us : AGAIN_US_MAX);
    /* A voter nearby may refuse at once, while the questions to a slow one pile up. */
    if (j->contentions > QUICK_ATTEMPTS && us < (int64_t)j->contentions * AGAIN_US_MIN)
        us = (int64_t)j->contentions * AGAIN_US_MIN;
    us = j->is_claimed ? us / 2 + (int64_t)prng_below(&h->random, (uint64_t)us / 2)
                       : (int64_t)prng_below(&h->random, (uint64_t)us / 4);
    return (struct mono_us){h->now.mono.us + us};
}

/* Returns true if full disks are why the attempt has come to nothing. The operations on their
 * partition are told so, as are all that were proposed, and the others begin anew. */
static bool tell_of_full_disks(struct lead *l)
{
    uint32_t part = l->joint.obstacle;
    const struct electorate *e = &l->parts[part].electorate;
    if (l->joint.is_decided || !electorate_lacks_room(e, l->joint.parts[part].voters))
        return false;
    list_for_each_safe(it, tmp, &l->operations)
    {
        struct operation *o = operation_of(it);
        if (o->is_proposed && !ballot_is_none(l->joint.id))
            answer_led(l, o, electorate_tell_full(e, o->cas), CAS_UNKNOWN);
        else if (has_part(o, part) && (l->joint.only_reads || transaction_may_write(o->cas->run)))
            answer_led(l, o, electorate_tell_full(e, o->cas), CAS_NOTHING_DONE);
    }
    l->partition->together = 1; /* or a writer would hold up readers again */
    disband(l);
    return true;
}

static void take_leading(struct lead *l)
{
    const struct joint *j = &l->joint;
    /* The next PREPARE follows the COMMIT without waiting. */
    if (j->is_decided || j->outcome == ROUND_JUDGED)
        leave_queue(l, false);
    if (j->outcome != ROUND_GOES_ON) {
        while (!list_empty(&l->operations))
            answer_as_known(l, operation_of(l->operations.next));
        disband(l);
    } else if (j->step == JOINT_AGAIN && l->again_at.us == INT64_MAX && !tell_of_full_disks(l)) {
        if (!ballot_is_none(j->id) || !j->is_opposed || !join_others(l))
            lead_again_at(l, when_next(l));
    }
}

/* --- Who goes together ------------------------------------------------------------------------ */

struct gathering {
    const struct transaction_partition *parts[INTENT_PARTS_MAX];
    uint32_t count, operations_count;
    size_t keys_bytes;
    struct list operations;
    const struct message_cas *writer; /* the first one, whose level counts; or NULL */
};

static uint32_t find_part(const struct gathering *g, const struct transaction_partition *x)
{
    uint32_t i = 0;
    while (i < g->count && (g->parts[i]->token.value != x->token.value ||
                            !uuid_equal(&g->parts[i]->table->id, &x->table->id) ||
                            !bytes_equal(g->parts[i]->key, x->key)))
        i++;
    return i;
}

static bool is_same_level(const struct message_cas *a, const struct message_cas *b)
{
    return a->commit == b->commit && (!level_is_local(a->commit) || bytes_equal(a->dc, b->dc));
}

/* While a table is altered some may still know it as it was: they do not go with the others. */
static bool fits(const struct gathering *g, const struct message_cas *c)
{
    const struct transaction_partition *all;
    size_t parts = g->count, bytes = g->keys_bytes;
    if (!cas_is_joint(c) ||
        (g->writer && transaction_may_write(c->run) && !is_same_level(c, g->writer)))
        return false;
    for (size_t i = transaction_partitions(c->run, &all); i--;) {
        uint32_t at = find_part(g, &all[i]);
        if (at < g->count && g->parts[at]->table != all[i].table)
            return false;
        parts += at == g->count;
        bytes += at == g->count ? all[i].key.n : 0;
    }
    return parts == g->count || (parts <= TOGETHER_PARTS_MAX && bytes <= INTENT_KEYS_BYTES_MAX);
}

static void add_parts(struct gathering *g, const struct message_cas *c)
{
    const struct transaction_partition *all;
    size_t count = transaction_partitions(c->run, &all);
    if (g->writer == NULL && transaction_may_write(c->run))
        g->writer = c;
    for (size_t i = 0; i < count; i++) {
        if (find_part(g, &all[i]) < g->count)
            continue;
        g->parts[g->count++] = &all[i];
        g->keys_bytes += all[i].key.n;
    }
}

static void gather_joint(struct proposer *p, struct partition *partition, struct gathering *g)
{
    uint32_t looked_at = 0;
    list_for_each_safe(it, tmp, &partition->waiting)
    {
        struct operation *o = operation_of(it);
        if (g->operations_count == partition->together || ++looked_at > LOOKED_AT_MAX ||
            (g->count == 0 && !cas_is_joint(o->cas)))
            return;
        if (g->count && !fits(g, o->cas))
            continue;
        list_remove(it);
        partition->waiting_count--;
        err_t err = may_be_led(p, o);
        if (err == OK)
            err = lead_check(p, o->cas);
        if (err != OK) {
            proposer_answer(p, o, err, CAS_NOTHING_DONE);
            continue;
        }
        add_parts(g, o->cas);
        list_push_back(&g->operations, it);
        g->operations_count++;
    }
}

static struct lead *lead_of(struct proposer *p, const struct gathering *g)
{
    const struct execute_host *h = &p->shard->host;
    struct buf names = {0};
    intent_begin_parts(&names, h->coord.view->epoch, g->count);
    for (uint32_t i = 0; i < g->count; i++) {
        const struct table *t = g->parts[i]->table;
        struct intent_part name = {rounds_of(h->schema, t->keyspace)->id, t->id, g->parts[i]->key};
        intent_put_part(&names, &name);
    }
    struct lead *l = lead_new(p, buf_bytes(&names), take_leading);
    buf_free(&names);
    return l;
}

static void take_along(struct lead *l, const struct gathering *g, struct operation *o)
{
    const struct transaction_partition *all;
    size_t count = transaction_partitions(o->cas->run, &all);
    o->parts = arena_alloc(&l->arena, count);
    for (size_t i = 0; i < count; i++)
        o->parts[i] = (uint8_t)find_part(g, &all[i]);
    if (o->since_us < l->asker.since_us)
        l->asker.since_us = o->since_us;
    if (o->contentions > l->joint.contentions)
        l->joint.contentions = o->contentions;
    l->joint.insists |= o->insists;
    list_remove(&o->turn);
    list_push_back(&l->operations, &o->turn);
}

void lead_begin(struct proposer *p, struct partition *partition)
{
    struct gathering g = {0};
    list_init(&g.operations);
    gather_joint(p, partition, &g);
    if (g.count == 0)
        return;
    struct lead *l = lead_of(p, &g);
    l->joint.leads = true;
    l->joint.only_reads = g.writer == NULL;
    l->asker.may_write = g.writer != NULL;
    l->asker.commit = g.writer ? g.writer->commit : CL_ANY;
    if (g.writer && !bytes_is_null(g.writer->dc))
        l->asker.local_dc = arena_dup(&l->arena, g.writer->dc);
    l->asker.who = proposer_who(p, partition);
    l->asker.since_us = INT64_MAX;
    l->partition = partition;
    partition->is_led = true;
    while (!list_empty(&g.operations))
        take_along(l, &g, operation_of(g.operations.next));
    lead_attempt(l);
}
