/* See write_back.h. */
#include "server/paxos/write_back.h"

#include "cql/data/result_diff.h"
#include "cql/schema/rounds.h"
#include "server/coord/mend.h"
#include "server/paxos/combined.h"
#include "server/paxos/voter.h"

#include <stdlib.h>

/* A message to a voter that lacks something. It may outlive its step. */
struct written_back {
    struct message_write message;
    struct arena arena;
    struct view *view;
    struct write_back *owner;
    uint32_t attempt, voter;
    /* What the voter has then, in the step's arena. Null if an old decision's rows are copied. */
    struct bytes rows;
    struct read_command command;
};

/* What the voters that have answered show together. */
struct shown {
    const struct table *table;
    struct read_command command;
    struct proposal base; /* the newest decision */
    uint32_t have_base;
    bool is_base_old;
    struct bytes rows; /* merged; null where all are the same */
};

static bool is_majority(const struct write_back *w, uint32_t voters)
{
    return voters_are_quorum(w->serial, w->all, voters);
}

/* --- What is shown ---------------------------------------------------------------------------- */

static void find_base(const struct write_back *w, struct shown *s)
{
    for (uint32_t left = w->told; left; left &= left - 1) {
        const struct proposal *committed = &w->replies[lowest_bit(left)]->committed;
        int order = ballot_compare(committed->ballot, s->base.ballot);
        if (order > 0) {
            s->base = *committed;
            s->have_base = 0;
        }
        s->have_base |= order >= 0 ? bit(lowest_bit(left)) : 0;
    }
    /* The clock of a voter may be ahead. */
    int64_t us = w->shard->host.now.wall.us + (int64_t)NODES_APART_S * 1000000;
    struct old_data data = {SOURCE_DECISION,
                            .rounds = rounds_of(w->view->schema, s->table->keyspace)};
    s->is_base_old = data.rounds && proposal_may_be_purged(s->table, &s->base, data, us);
}

/* The newest decision is often still on its way to some voter. The rounds bring it there. */
static err_t add_base(const struct write_back *w, const struct shown *s, struct bytes *rows)
{
    struct combined c = {.arena = w->arena, .key = w->key, .rows = *rows};
    struct mutation m;
    if (s->is_base_old || s->base.mutation.n == 0)
        return OK;
    TRY(mutation_decode(s->base.mutation, &m));
    if (m.incarnation == s->table->incarnation)
        TRY(combined_add(&c, NULL, s->base.mutation, true));
    *rows = c.rows;
    return OK;
}

/* Finds the mutation that a voter lacks of the rows; it is empty if there is none. */
static err_t find_lack(const struct write_back *w, const struct shown *s, uint32_t voter,
                       struct bytes *mutation)
{
    const struct coord_env *e = &w->shard->host.coord;
    struct bytes own = w->rows[voter], all = s->rows;
    struct buf out = buf_in(w->arena);
    *mutation = BYTES_NULL;
    if (bytes_is_null(all) || bytes_equal(own, all))
        return OK;
    TRY(add_base(w, s, &own));
    TRY(add_base(w, s, &all));
    int64_t horizon_s =
        e->horizon_at(e->horizon_ctx, s->table, token_of_key(w->key), wall_s(e->now.wall));
    TRY(result_diff_behind(&s->command, e->now.wall, all, own, horizon_s, &out));
    *mutation = buf_bytes(&out);
    return OK;
}

static bool lacks_old_base(const struct write_back *w, const struct shown *s, uint32_t voter)
{
    return s->is_base_old && !((s->have_base | w->copied) & bit(voter));
}

/* --- Mending ---------------------------------------------------------------------------------- */

static void free_written(struct written_back *x)
{
    arena_free(&x->arena);
    view_unref(x->view);
    free(x);
}

/* Sends a voter the mutation; or, if that is empty, the rows of the old decision. */
static err_t mend_voter(struct write_back *w, const struct shown *s, uint32_t voter,
                        struct bytes mutation)
{
    struct execute_host *h = &w->shard->host;
    struct written_back *x = xmalloc(sizeof *x);
    *x = (struct written_back){.message.head.sender = w->sender,
                               .view = view_ref(w->view),
                               .attempt = w->attempt,
                               .owner = w,
                               .voter = voter};
    arena_init(&x->arena, 0);
    struct mend m = {.env = &h->coord,
                     .view = w->view,
                     .all = w->all,
                     .table = s->table,
                     .token = token_of_key(w->key),
                     .target = (uint16_t)voter,
                     .sources = mutation.n ? w->told & ~bit(voter) : s->have_base,
                     .deadline = {h->now.mono.us + h->limits->write_timeout_us}};
    err_t err = mutation.n
                    ? mutation_validate(mutation)
                    : combined_command_of(s->table, s->base.mutation, &x->arena, &x->command);
    if (err != OK) {
        free_written(x);
        return err;
    }
    w->mending |= bit(voter);
    h->coord.metrics.read_repairs++;
    if (mutation.n) {
        x->rows = s->rows;
        x->message.mutation = arena_dup(&x->arena, mutation);
        mend_send(&m, &x->message, &w->shard->out);
    } else {
        x->command.now_s = wall_s(h->now.wall);
        mend_copy(&m, &x->command, &x->message, &w->shard->out);
    }
    return OK;
}

static err_t judge_told(struct write_back *w)
{
    struct shown s = {.table = schema_table_by_id(w->view->schema, &w->table_id)};
    struct bytes lacks[ROUND_VOTERS_MAX];
    uint32_t whole = 0;
    if (s.table == NULL) { /* it was dropped, and a transaction is being finished */
        w->is_stable = true;
        return OK;
    }
    s.command = (struct read_command){.table = s.table, .keys = &w->key, .keys_count = 1};
    find_base(w, &s);
    if (s.is_base_old)
        w->old = ballot_max(w->old, s.base.ballot);
    if (!combined_are_equal(w->rows, w->told))
        TRY(combined_merge(w->rows, w->told, w->key, w->arena, &s.rows));
    for (uint32_t left = w->told; left; left &= left - 1) {
        uint32_t voter = lowest_bit(left);
        TRY(find_lack(w, &s, voter, &lacks[voter]));
        whole |= lacks[voter].n || lacks_old_base(w, &s, voter) ? 0 : bit(voter);
    }
    w->is_stable = is_majority(w, whole);
    for (uint32_t left = w->told & ~(whole | w->mending | w->failed); left && !w->is_stable;
         left &= left - 1)
        TRY(mend_voter(w, &s, lowest_bit(left), lacks[lowest_bit(left)]));
    return OK;
}

/* After something has become known. Returns how many messages were sent. */
static uint32_t go_on(struct write_back *w)
{
    uint32_t before = w->mending;
    if (w->is_stable || w->held == 0 || !is_majority(w, w->told))
        return 0;
    /* Voters that cannot be mended may have gone on to the rounds before. */
    if (judge_told(w) != OK || (!w->is_stable && w->mending == 0))
        w->failed |= w->held;
    return (uint32_t)__builtin_popcount(w->mending & ~before);
}

/* --- The owner's calls ------------------------------------------------------------------------ */

uint32_t write_back_take(struct write_back *w, uint32_t voter, const struct round_reply *reply)
{
    w->replies[voter] = memcpy(arena_alloc(w->arena, sizeof *reply), reply, sizeof *reply);
    w->told |= bit(voter);
    w->held |= bit(voter);
    w->is_stable = false;
    return go_on(w);
}

struct write_back *write_back_whose(struct message *m, uint32_t *attempt)
{
    const struct written_back *x = container_of(m, struct written_back, message.head);
    *attempt = x->attempt;
    return x->owner;
}

uint32_t write_back_reply(struct write_back *w, struct message *m)
{
    struct written_back *x = container_of(m, struct written_back, message.head);
    uint32_t voter = x->voter;
    struct bytes rows = x->rows;
    err_t err = m->err;
    free_written(x);
    if (w == NULL)
        return 0;
    w->mending &= ~bit(voter);
    w->full |= err == ERR_DISK_FULL ? bit(voter) : 0;
    if (err != OK) {
        w->failed |= bit(voter);
        w->told &= ~(w->held & bit(voter));
    } else if (bytes_is_null(rows)) {
        w->copied |= bit(voter);
    } else if (w->held) { /* else the operation may have been judged, and its rows must stay */
        w->rows[voter] = rows;
        w->has_merged = true;
    }
    return go_on(w);
}

bool write_back_next(struct write_back *w, uint32_t *voter, const struct round_reply **reply)
{
    bool may_pass = w->is_stable || (w->told & ~w->near) == 0;
    uint32_t failed = w->held & w->failed, ready = failed ? failed : may_pass ? w->held : 0;
    if (ready == 0)
        return false;
    *voter = lowest_bit(ready);
    *reply = failed ? NULL : w->replies[*voter];
    w->held &= ~bit(*voter);
    w->told &= ~(failed & bit(*voter));
    return true;
}

bool write_back_is_recent(const struct write_back *w, const struct ask *a)
{
    return ballot_compare(ask_decision(a), w->old) > 0;
}
