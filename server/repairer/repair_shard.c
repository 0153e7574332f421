/* See repair_shard.h. */
#include "server/repairer/repair_shard.h"

#include "cql/base/order.h"
#include "repair/record.h"
#include "server/cluster/metadata/change.h"
#include "server/parts/counters.h"
#include "server/repairer/rebuild.h"
#include "server/shard/shard.h"
#include "storage/horizon.h"
#include "storage/stream_take.h"

#include <stdlib.h>

enum {
    SUMS_WORK_MAX = 256,           /* entries a turn, of … */
    SUMS_RUNS_MAX = 64,            /* … so many runs of ranges */
    SMALL_ENTRIES_MAX = 16 * 1024, /* of a table in a shard that is summed among others */
    CHUNK_BYTES = 32 * 1024,       /* of entries or rows at once */
    LIST_TURNS_MAX = 8,            /* of one answer with recent entries */
    STREAM_BYTES = 128 * 1024,     /* of a stream's items, which cost less for each byte */
    TAKE_ROWS = 128,               /* written in a turn */
    PIECE_ROWS = 4,                /* of a piece, which count as one of those */
    TAKE_RETRY_US = 2 * 1000,      /* while there is no room */
    TURN_BYTES = 8 * 1024,         /* … a turn, about: small answers come together */
    ANSWER_BYTES = 256,            /* that one takes as long as */
    CHECK_ROWS_FIRST = 4096,       /* a check begins with as many leaves as have about so many */
    CHECK_US_MIN = 20 * 1000,      /* a part that took less is followed by a larger one */
    CHECK_US_MAX = 100 * 1000,     /* … more: a smaller */
    CHECK_RETRY_US = 1000 * 1000,
    RESTS_US_MAX = 1000 * 1000, /* an older request is hurried, before its asker gives up */
};

struct repair_shard {
    struct part part;
    struct shard *shard;
    struct message_queue work;  /* SUMS, TABLES, ENTRIES, ROWS, LEAVES: in turn */
    struct message_queue takes; /* TAKE: in turn, as there is room for their rows */
    struct mono_us takes_due;
    struct piece_taker taker;
    /* The mutations in the taker that the first of the takes has still to write. */
    struct bytes piece_left;
    struct message_queue checks; /* CHECK: the first one is under way */
    struct file_job job;
    struct check_job *check; /* while the job is out */
    uint8_t lacks;           /* what control was told last */
    struct mono_us check_began;
    struct token check_to; /* of the part that is out */
};

static struct message_repair *repair_of(struct message *m)
{
    return container_of(m, struct message_repair, head);
}

static const struct part_calls calls;
static const struct file_job_calls check_calls;

void repair_shard_new(struct shard *s)
{
    struct repair_shard *r = xcalloc(1, sizeof *r);
    r->part.calls = &calls;
    file_job_init(&r->job, &s->file, &check_calls);
    r->shard = s;
    shard_add_part(s, &r->part);
}

static struct repair_shard *of_part(const struct part *p)
{
    return container_of(p, struct repair_shard, part);
}

static void free_part(struct part *p)
{
    struct repair_shard *r = of_part(p);
    ensure(r->work.head == NULL && r->takes.head == NULL && r->checks.head == NULL);
    piece_taker_free(&r->taker);
    free(r);
}

static void answer(struct repair_shard *r, struct message_repair *m, err_t err)
{
    tree_position_free(&m->at);
    m->at = (struct tree_position){0};
    message_reply(&r->shard->out, &m->head, err);
}

/* --- Positions -------------------------------------------------------------------------------- */

/* Where entries go on, as bytes: token be64, kind u8 (255: behind all of the token), pk lstr, ck
 * lstr, the listed hash be64. Empty: from the start. */
void repair_shard_position(struct buf *out, const struct tree_entry *e)
{
    buf_be64(out, (uint64_t)e->token.value);
    buf_u8(out, e->kind);
    buf_lstr(out, e->pk);
    buf_lstr(out, e->ck);
    buf_be64(out, e->hash);
}

err_t repair_shard_position_entry(struct bytes position, struct tree_entry *out)
{
    struct cur c = cur_of(position);
    *out = (struct tree_entry){.token = {(int64_t)cur_be64(&c)}};
    out->kind = cur_u8(&c);
    out->pk = cur_lstr(&c);
    out->ck = cur_lstr(&c);
    out->hash = cur_be64(&c);
    return cur_ok(&c) && cur_at_end(&c) ? OK : ERR_CORRUPT;
}

/* *out must be freed (tree_position_free()) in any case. */
static err_t position_get(struct bytes b, struct tree_position *out)
{
    *out = (struct tree_position){0};
    if (b.n == 0)
        return OK;
    struct tree_entry e;
    TRY(repair_shard_position_entry(b, &e));
    if (e.pk.n > MUTATION_PK_MAX || e.ck.n > MUTATION_CK_MAX ||
        (e.kind != UINT8_MAX && token_of_key(e.pk).value != e.token.value))
        return ERR_CORRUPT;
    *out = (struct tree_position){.begun = true, .token = e.token, .kind = e.kind, .hash = e.hash};
    buf_put_bytes(&out->pk, e.pk);
    buf_put_bytes(&out->ck, e.ck);
    return OK;
}

/* --- Sums, entries, rows ---------------------------------------------------------------------- */

/* Of the schema that the shard has now. */
static const struct table *table_of(const struct repair_shard *r, const struct repair_ask *a)
{
    return schema_live_table(r->shard->host.schema, &a->table_id, a->incarnation);
}

/* What cannot be read on this node is like nothing on any other. */
/* An ALTER TABLE during the session must not have it leave out live data. */
static int64_t cutoff_of(const struct repair_shard *r, const struct table *t,
                         const struct repair_ask *a)
{
    return table_cap_horizon(t, a->horizon_s, wall_s(r->shard->host.now.wall));
}

static uint64_t salt_of(const struct repair_shard *r)
{
    const struct uuid *id = &r->shard->node->host_id;
    return load_be64(id->b) ^ load_be64(id->b + 8);
}

bool repair_shard_owns(const struct topology *t, uint16_t shard, struct token after,
                       struct token to)
{
    return token_owns_any(&(struct token_owner){shard, t->shards, t->ignore_msb}, after, to);
}

/* Mostly a few ranges in a row are this shard's: the others are not looked for. */
static err_t sums_chunk(struct repair_shard *r, const struct table *t, struct message_repair *m,
                        bool *more)
{
    const struct repair_ask *a = m->ask;
    const struct topology *topology = &r->shard->node->topology;
    size_t count = a->bounds_count - 1;
    for (int runs = 0; runs < SUMS_RUNS_MAX; runs++) {
        size_t end = m->at.range;
        while (!m->at.begun && end < count &&
               !repair_shard_owns(topology, r->shard->id, a->bounds[end], a->bounds[end + 1]))
            end++;
        m->at.range = end;
        *more = end < count;
        if (!*more)
            return OK;
        while (++end < count &&
               repair_shard_owns(topology, r->shard->id, a->bounds[end], a->bounds[end + 1]))
            ;
        TRY(store_tree_sums(r->shard->store, t, a->bounds, end, cutoff_of(r, t, a), salt_of(r),
                            SUMS_WORK_MAX, &m->at, m->sums, more));
        if (*more)
            return OK;
        m->at.range = end; /* also where nothing is stored */
    }
    *more = m->at.range < count;
    return OK;
}

static bool owns_range(const struct repair_shard *r, const struct repair_range *x)
{
    return repair_shard_owns(&r->shard->node->topology, r->shard->id, x->after, x->to);
}

/* Adds the next range to a sum, or a part of that range. */
static err_t sum_next_range(struct repair_shard *r, const struct table *t, struct message_repair *m,
                            int64_t horizon_s, struct tree_sum *sum, bool *more)
{
    const struct repair_range *x = &m->ask->ranges[m->range];
    m->at.range = 0;
    return store_tree_sums(r->shard->store, t, (struct token[]){x->after, x->to}, 1, horizon_s,
                           salt_of(r), SUMS_WORK_MAX, &m->at, sum, more);
}

/* Sums without a session stand for a read, and are refused where a read could be. */
static err_t check_sessionless(const struct repair_shard *r, const struct table *t,
                               const struct message_repair *m)
{
    const struct shard *s = r->shard;
    if (!m->ask->is_sessionless)
        return OK;
    if (t == NULL)
        return ERR_NOT_FOUND;
    if (view_refuses(s->host.coord.view, m->head.epoch, &t->id))
        return ERR_STALE_EPOCH;
    return store_lacks(s->store, t) || store_has_holes(s->store, t) ? ERR_CORRUPT : OK;
}

static err_t range_sums_chunk(struct repair_shard *r, const struct table *t,
                              struct message_repair *m, bool *more)
{
    const struct repair_ask *a = m->ask;
    TRY(check_sessionless(r, t, m));
    for (int runs = 0; m->range < a->ranges_count && runs < SUMS_RUNS_MAX; m->range++) {
        if (!owns_range(r, &a->ranges[m->range]))
            continue;
        runs++;
        TRY(sum_next_range(r, t, m, cutoff_of(r, t, a), &m->sums[m->range], more));
        if (*more)
            return OK;
    }
    *more = m->range < a->ranges_count;
    return OK;
}

/* The sum of a table with runs needs their corrections. It gets a session of its own, which
 * asks for them. So does a table with holes, whose sums agree if all replicas hide their rows. */
static bool is_small(const struct repair_shard *r, const struct table *t)
{
    struct store_table_stats x;
    store_table_stats(r->shard->store, t, &x);
    uint64_t deletions = x.level_partition_deletions + x.level_range_tombstones;
    return x.level_rows + x.level_static_rows + deletions <= SMALL_ENTRIES_MAX &&
           !store_has_runs(r->shard->store, t) && !store_has_holes(r->shard->store, t);
}

static err_t sum_range_of_table(struct repair_shard *r, const struct table *t,
                                struct message_repair *m, bool *more)
{
    const struct shard *s = r->shard;
    const struct repair_range *x = &m->ask->ranges[m->range];
    *more = false;
    if (!owns_range(r, x))
        return OK;
    int64_t horizon_s =
        horizon_of_range(s->horizons, t, x->after, x->to, wall_s(s->host.now.wall), NULL);
    return sum_next_range(r, t, m, horizon_s, &m->sums[m->done], more);
}

/* A large table would hold up the answer for all others, and then mostly be summed once more. */
static err_t tables_chunk(struct repair_shard *r, struct message_repair *m, bool *more)
{
    const struct repair_ask *a = m->ask;
    for (int runs = 0; runs < SUMS_RUNS_MAX && m->done < a->tables_count; runs++) {
        const struct repair_table *next = &a->tables[m->done];
        const struct table *t =
            schema_live_table(r->shard->host.schema, &next->id, next->incarnation);
        if (t && (m->range || m->at.begun || is_small(r, t))) {
            TRY(sum_range_of_table(r, t, m, more));
            if (*more)
                return OK;
            if (++m->range < a->ranges_count)
                continue;
        } else {
            tree_sum_add(&m->sums[m->done], (struct tree_sum){.low = salt_of(r)});
            tree_position_free(&m->at);
            m->at = (struct tree_position){0};
        }
        m->range = 0;
        m->done++;
    }
    *more = m->done < a->tables_count;
    return OK;
}

/* In storage kind 0 says that all of the token is done; in a position, that it sorts behind all of
 * them, so UINT8_MAX does. */
static err_t position_load(const struct repair_ask *a, struct tree_position *at)
{
    TRY(position_get(a->position, at));
    if (at->kind == UINT8_MAX)
        at->kind = 0;
    return OK;
}

static void position_save(struct message_repair *m)
{
    const struct tree_position *at = &m->at;
    repair_shard_position(&m->position,
                          &(struct tree_entry){.token = at->token,
                                               .pk = buf_bytes(&at->pk),
                                               .kind = at->kind ? at->kind : UINT8_MAX,
                                               .ck = buf_bytes(&at->ck),
                                               .hash = at->hash});
}

static bool is_done(const struct tree_position *at, const struct repair_range *x)
{
    return at->begun &&
           (at->token.value > x->to.value || (at->token.value == x->to.value && at->kind == 0));
}

static err_t range_chunk(struct repair_shard *r, const struct table *t, struct message_repair *m,
                         const struct repair_range *x, size_t bytes_max)
{
    const struct repair_ask *a = m->ask;
    if (a->kind == ASK_ENTRIES)
        return store_tree_entries(r->shard->store, t, x->after, x->to, cutoff_of(r, t, a),
                                  a->recent, salt_of(r), bytes_max, &m->at, &m->bytes, &m->more);
    return store_tree_stream(r->shard->store, t, x->after, x->to, cutoff_of(r, t, a),
                             r->shard->host.now.wall, a->receiver, bytes_max, &m->at, &m->bytes,
                             &m->done, &m->more);
}

/* Makes one answer; who wants more asks again. *more: it needs another turn. After a wait for the
 * disk, a list of entries continues, and a stream begins again. */
static err_t entries_chunk(struct repair_shard *r, const struct table *t, struct message_repair *m,
                           bool *more)
{
    const struct repair_ask *a = m->ask;
    size_t most = a->kind == ASK_LEAVES ? STREAM_BYTES : CHUNK_BYTES;
    size_t max = a->bytes_max < most ? a->bytes_max : most;
    if (a->kind == ASK_LEAVES || !(m->range || m->at.begun)) {
        tree_position_free(&m->at);
        m->bytes.n = m->done = m->range = 0;
        TRY(position_load(a, &m->at));
    }
    m->more = false; /* the last turn may have ended behind the last token */
    for (; m->range < a->ranges_count; m->range++) {
        const struct repair_range *x = &a->ranges[m->range];
        if (is_done(&m->at, x) || !owns_range(r, x))
            continue;
        if (m->at.token.value <= x->after.value)
            m->at.begun = false; /* it goes on behind a gap */
        TRY(range_chunk(r, t, m, x, max > m->bytes.n ? max - m->bytes.n : 1));
        if (!m->more && m->bytes.n >= max && m->range + 1 < a->ranges_count) {
            m->more = m->at.begun = true;
            m->at.token = x->to;
            m->at.kind = 0;
            m->at.pk.n = m->at.ck.n = 0;
        }
        if (m->more) {
            *more = a->recent.since_us && m->bytes.n < max && ++m->turns < LIST_TURNS_MAX;
            if (!*more)
                position_save(m);
            return OK;
        }
        m->at.begun = false;
    }
    return OK;
}

static err_t rows_chunk(struct repair_shard *r, const struct table *t, struct message_repair *m,
                        bool *more)
{
    const struct repair_ask *a = m->ask;
    size_t room = a->bytes_max > m->bytes.n ? a->bytes_max - m->bytes.n : 1, done = 0;
    TRY(store_tree_rows(r->shard->store, t, a->keys + m->done, a->keys_count - m->done,
                        cutoff_of(r, t, a), room < CHUNK_BYTES ? room : CHUNK_BYTES, &m->bytes,
                        &done));
    m->done += done;
    *more = done > 0 && m->done < a->keys_count && m->bytes.n < a->bytes_max;
    return OK;
}

static bool compares(const struct message_repair *m)
{
    return m->sums || m->ask->kind == ASK_ENTRIES;
}

/* Does one chunk of m, and then answers it, parks it or has it wait for its next turn. Returns as
 * how many bytes the work counts. */
static size_t work_on(struct repair_shard *r, struct message_repair *m)
{
    struct shard *s = r->shard;
    size_t before = m->bytes.n, range = m->range;
    struct token token = m->at.token;
    const struct table *t = table_of(r, m->ask);
    bool more = false;
    err_t err;
    store_leave_cold(s->store, shard_may_park(s));
    store_runs_read_for(s->store, &m->ask->session);
    if (t == NULL)
        err = ERR_NOT_FOUND;
    else if (m->ask->kind == ASK_SUMS)
        err = sums_chunk(r, t, m, &more);
    else if (m->ask->kind == ASK_RANGE_SUMS)
        err = range_sums_chunk(r, t, m, &more);
    else if (m->ask->kind == ASK_TABLES)
        err = tables_chunk(r, m, &more);
    else if (m->ask->kind == ASK_ENTRIES || m->ask->kind == ASK_LEAVES)
        err = entries_chunk(r, t, m, &more);
    else
        err = rows_chunk(r, t, m, &more);
    store_runs_read_for(s->store, NULL);
    store_leave_cold(s->store, false);
    size_t bytes = compares(m) ? TURN_BYTES : ANSWER_BYTES + m->bytes.n - before;
    if (err == ERR_WOULD_BLOCK) {
        m->bytes.n = m->ask->kind == ASK_ENTRIES ? m->bytes.n : before;
        /* A list that advances may be parked any number of times, and never blocks the thread. */
        bool has_advanced =
            m->bytes.n > before || m->range > range || m->at.token.value > token.value;
        if (m->ask->kind == ASK_ENTRIES && has_advanced && s->cold.tries)
            s->cold.tries = 1;
        cold_reads_park(s, &m->head);
    } else if (err == OK && more) {
        message_push(&r->work, &m->head); /* in turn, so that no long one holds up the short */
    } else {
        answer(r, m, err);
    }
    return bytes;
}

/* What clients ask comes between turns, so each has little of this. Comparisons also rest, while
 * rows have a rate instead (repairer_pace.c). */
static void work(struct repair_shard *r)
{
    struct shard *s = r->shard;
    for (size_t done = 0; r->work.head && done < TURN_BYTES &&
                          s->gate->repair_rests_until.us < s->host.now.mono.us;) {
        struct message_repair *m = repair_of(message_pop(&r->work));
        bool rests = compares(m) && s->host.now.mono.us - m->head.came.us < RESTS_US_MAX;
        uint32_t share = rests ? shard_loop_share(s) : JOB_SHARE_ALL;
        struct mono_us began = shard_clock(s);
        done += work_on(r, m);
        struct mono_us ended = shard_clock(s);
        int64_t us = ended.us - began.us;
        gate_repair_worked(s->gate, us, job_rest_us(us, share), s->host.now.mono, ended);
    }
}

/* --- Rows that are taken ---------------------------------------------------------------------- */

/* While ranges move, later passes compare what was written since the copy began. */
static int64_t recent_us(const struct shard *s)
{
    const struct view_changes *c = &s->host.coord.view->changes;
    return c->step == CHANGE_WAITING
               ? INT64_MAX
               : repair_in_flight_since_us((struct wall_us){c->since_s * 1000000});
}

static err_t take_mutation(struct shard *s, const struct table *t, struct bytes mutation)
{
    struct mutation x;
    TRY(mutation_validate(mutation));
    if (mutation_decode(mutation, &x) != OK || !uuid_equal(&x.table_id, &t->id))
        return ERR_CORRUPT;
    TRY(shard_note_copy(s, mutation));
    return store_take_mutation(s->store, t, mutation, recent_us(s));
}

/* After ERR_OVERLOADED it goes on with the rows that are left, because a piece and its index
 * entries may not fit into one memtable. *rows is raised by its work, in mutations. */
static err_t take_piece(struct repair_shard *r, const struct table *t, struct bytes item,
                        size_t *rows)
{
    struct shard *s = r->shard;
    struct token_owner owner = {s->id, s->node->topology.shards, s->node->topology.ignore_msb};
    if (r->piece_left.n == 0) {
        TRY(store_take_piece(s->store, t, item, &owner, s->host.now.wall, &r->taker));
        *rows += r->taker.reader.piece.count / PIECE_ROWS;
        r->piece_left = buf_bytes(&r->taker.mutations);
    }
    for (struct cur c = cur_of(r->piece_left); !cur_at_end(&c); ++*rows) {
        TRY(take_mutation(s, t, cur_take(&c, cur_be32(&c))));
        r->piece_left = bytes_of(c.p, cur_left(&c));
    }
    return OK;
}

/* Writes the next of them that are this shard's. *more: there are others, or no room now. */
static err_t take_chunk(struct repair_shard *r, struct message_repair *m, size_t *rows, bool *more)
{
    struct shard *s = r->shard;
    const struct repair_ask *a = m->ask;
    const struct table *t = table_of(r, a);
    struct cur c = cur_of(bytes_skip(a->mutations, m->done));
    if (t == NULL)
        return ERR_NOT_FOUND;
    if (view_refuses(s->host.coord.view, m->head.epoch, &a->table_id))
        return ERR_STALE_EPOCH;
    *more = true;
    for (; !cur_at_end(&c); m->done = (size_t)(c.p - a->mutations.p)) {
        struct token token;
        struct bytes one = cur_take(&c, cur_be32(&c));
        if (!cur_ok(&c) || item_token(one, &token) != OK)
            return ERR_CORRUPT;
        if (topology_shard(&s->node->topology, token) != s->id)
            continue;
        if (*rows >= TAKE_ROWS)
            return OK;
        ++*rows;
        err_t err = item_is_piece(one) ? take_piece(r, t, one, rows) : take_mutation(s, t, one);
        if (err == ERR_OVERLOADED) {
            *rows = TAKE_ROWS;
            r->takes_due.us = s->host.now.mono.us + TAKE_RETRY_US;
            return OK;
        }
        TRY(err);
    }
    *more = false;
    return OK;
}

/* It is answered when the store has taken all: who has it written flushes before relying on it. */
static void take_copied_rows(struct repair_shard *r)
{
    size_t rows = 0;
    while (r->takes.head && rows < TAKE_ROWS && r->takes_due.us <= r->shard->host.now.mono.us) {
        struct message_repair *m = repair_of(r->takes.head);
        bool more = false;
        err_t err = take_chunk(r, m, &rows, &more);
        if (err == OK && more)
            return;
        message_pop(&r->takes);
        r->piece_left = BYTES_NULL;
        answer(r, m, err);
        if (r->takes.head == NULL)
            piece_taker_free(&r->taker);
    }
}

static struct mono_us deadline(const struct part *p)
{
    const struct repair_shard *r = of_part(p);
    return (struct mono_us){
        min_i64(r->work.head ? r->shard->gate->repair_rests_until.us : MONO_NEVER.us,
                r->takes.head ? r->takes_due.us : MONO_NEVER.us)};
}

/* --- Checks ----------------------------------------------------------------------------------- */

/* Answers when the sums of the ask's ranges include the runs. */
static void sum_runs(struct repair_shard *r, struct message_repair *m, struct sweep_ask how)
{
    const struct repair_ask *a = m->ask;
    struct token_set tokens = {0};
    for (size_t i = 0; i < a->ranges_count; i++)
        token_set_include(&tokens, a->ranges[i].after, a->ranges[i].to);
    how.tables = &a->table_id;
    how.tables_count = 1;
    how.tokens = &tokens;
    how.only_sums = true;
    shard_sweep(r->shard, &m->head, &how);
    token_set_free(&tokens);
}

static void end_check(struct repair_shard *r, err_t err)
{
    struct message_repair *m = repair_of(message_pop(&r->checks));
    if (err == OK && !m->only_look)
        sum_runs(r, m, (struct sweep_ask){.skips_flush = true, .sums_again = true});
    else
        answer(r, m, err);
}

/* A part of the range under way, up to the end of a leaf. */
static struct token part_end(const struct message_repair *m, struct token to)
{
    uint32_t last = 1u << TREE_LEAF_BITS;
    uint32_t leaf = m->after.value == INT64_MIN
                        ? 0
                        : tree_leaf((struct token){m->after.value + (m->after.value < INT64_MAX)});
    leaf = last - 1 - leaf < m->leaves ? last - 1 : leaf + m->leaves;
    struct token end = tree_leaf_last(leaf);
    return end.value < to.value ? end : to;
}

static bool begin_check(struct file_job *j)
{
    struct repair_shard *r = container_of(j, struct repair_shard, job);
    struct shard *s = r->shard;
    while (r->checks.head) {
        struct message_repair *m = repair_of(r->checks.head);
        const struct repair_ask *a = m->ask;
        const struct table *t = table_of(r, a);
        if (t == NULL || m->range == a->ranges_count) {
            end_check(r, t ? OK : ERR_NOT_FOUND);
            continue;
        }
        r->check_to = part_end(m, a->ranges[m->range].to);
        r->check = store_check_begin(s->store, t, m->after, r->check_to, s->host.now);
        ensure(r->check != NULL);
        if (m->only_look)
            check_job_only_look(r->check);
        r->check_began = s->host.now.mono;
        file_job_send(j, JOB_SHARE_HALF);
        return true;
    }
    return false;
}

static err_t step_check(struct file_job *j, int64_t budget_us, bool *done, struct fail *fail)
{
    return check_job_step(container_of(j, struct repair_shard, job)->check, budget_us, done, fail);
}

static void check_ended(struct file_job *j, err_t job_err)
{
    struct repair_shard *r = container_of(j, struct repair_shard, job);
    struct shard *s = r->shard;
    struct message_repair *m = repair_of(r->checks.head);
    struct check_result part = {0};
    /* Each part counts all holes that the table had when it began. They are added only once. */
    const struct table *t = table_of(r, m->ask);
    uint64_t counted =
        m->result.damaged && t && store_has_holes(s->store, t) ? store_holes(s->store, t).lost : 0;
    err_t err = store_check_end(s->store, r->check, &part);
    r->check = NULL;
    if (job_err != OK || err != OK || r->shard->is_drained) {
        end_check(r, job_err != OK ? job_err : err != OK ? err : ERR_CANCELLED);
        return;
    }
    m->result.entries += part.entries - counted;
    m->result.damaged += part.damaged - counted;
    m->result.leaves += part.leaves;
    m->result.leaves_wrong += part.leaves_wrong;
    m->result.heads_wrong += part.heads_wrong;
    m->result.bytes += part.bytes;
    int64_t took_us = s->host.now.mono.us - r->check_began.us;
    if (took_us < CHECK_US_MIN && m->leaves < 1u << TREE_LEAF_BITS)
        m->leaves *= 2;
    else if (took_us > CHECK_US_MAX && m->leaves > 1)
        m->leaves /= 2;
    m->after = r->check_to;
    if (r->check_to.value == m->ask->ranges[m->range].to.value && ++m->range < m->ask->ranges_count)
        m->after = m->ask->ranges[m->range].after;
}

static const struct file_job_calls check_calls = {JOB_CLASS_MAINTENANCE, begin_check, step_check,
                                                  check_ended, NULL};

static void ask_check(struct repair_shard *r, struct message_repair *m)
{
    const struct table *t = table_of(r, m->ask);
    struct store_table_stats stats = {0};
    if (t)
        store_table_stats(r->shard->store, t, &stats);
    uint64_t leaves = ((uint64_t)CHECK_ROWS_FIRST << TREE_LEAF_BITS) / (stats.level_rows + 1);
    m->leaves = leaves == 0 ? 1 : leaves < TREE_LEAVES ? (uint32_t)leaves : TREE_LEAVES;
    m->range = 0;
    if (m->ask->ranges_count)
        m->after = m->ask->ranges[0].after;
    message_push(&r->checks, &m->head);
}

/* --- The others ------------------------------------------------------------------------------- */

/* In the place of what the session held before. */
static void hold(struct repair_shard *r, struct message_repair *m)
{
    const struct repair_ask *a = m->ask;
    const struct table *t = table_of(r, a);
    bool lacks = t && (store_lacks(r->shard->store, t) || store_has_holes(r->shard->store, t));
    horizons_release(r->shard->horizons, &a->session);
    for (size_t i = 0; i < a->ranges_count; i++) {
        horizons_hold(r->shard->horizons, &a->session, &a->table_id, a->ranges[i].after,
                      a->ranges[i].to, a->horizon_s);
        m->lacks |= lacks && owns_range(r, &a->ranges[i]);
    }
    answer(r, m, OK);
}

/* Answered when the facts are durable. */
static void repaired(struct repair_shard *r, struct message_repair *m)
{
    const struct repair_ask *a = m->ask;
    uint64_t seq = 0;
    err_t err = OK;
    for (size_t i = 0; i < a->ranges_count && err == OK; i++) {
        struct repair_fact fact = {.table_id = a->is_whole ? a->keyspace_id : a->table_id,
                                   .incarnation = a->is_whole ? 0 : a->incarnation,
                                   .after = a->ranges[i].after,
                                   .to = a->ranges[i].to,
                                   .frozen_s = a->frozen_s,
                                   .finished_s = wall_s(r->shard->host.now.wall),
                                   .session = a->session};
        uint64_t one;
        store_note_repair(r->shard->store, &a->table_id, fact.after, fact.to, a->began);
        err = shard_record_repaired(r->shard, &fact, 1, &one);
        seq = one > seq ? one : seq;
    }
    if (err == OK)
        shard_answer_synced(r->shard, &m->head, seq);
    else
        answer(r, m, err);
}

static err_t heal(struct repair_shard *r, const struct repair_ask *a)
{
    const struct table *t = table_of(r, a);
    return t ? counters_heal(r->shard, t, a->keys, a->keys_count) : ERR_NOT_FOUND;
}

/* True if all that there is of the table is flushed, and no job writes that began before now: it
 * may still purge what the session holds since. Else each session of an idle table would write
 * what the one before has recorded. */
static bool is_flushed(const struct repair_shard *r, const struct repair_ask *a)
{
    const struct shard *s = r->shard;
    const struct table *t = table_of(r, a);
    bool in_memory = true, in_level;
    if (t)
        store_holds(s->store, t, &in_memory, &in_level);
    return !a->with_others && !in_memory && s->file.writer == NULL;
}

/* Judges earlier losses by what the node knows now. */
static err_t hide_what_is_due(const struct shard *s)
{
    TRY(store_hide_after_lost_writes(s->store));
    return store_judge_holes_again(s->store, s->host.coord.view->epoch, view_is_only_replica,
                                   s->host.coord.view);
}

static void flush(struct repair_shard *r, struct message_repair *m)
{
    const struct repair_ask *a = m->ask;
    err_t err = check_sessionless(r, table_of(r, a), m);
    if (err == OK && hide_what_is_due(r->shard) != OK)
        err = ERR_CORRUPT;
    if (err != OK)
        answer(r, m, err);
    else
        sum_runs(r, m,
                 (struct sweep_ask){.skips_flush = a->skips_flush || is_flushed(r, a),
                                    .session = &a->session});
}

static void take_ask(struct repair_shard *r, struct message *m)
{
    struct message_repair *x = repair_of(m);
    const struct repair_ask *a = x->ask;
    if (r->shard->is_drained && a->kind != ASK_RELEASE) {
        answer(r, x, ERR_CANCELLED);
        return;
    }
    switch (a->kind) {
    case ASK_FLUSH: flush(r, x); return;
    case ASK_CHECK: ask_check(r, x); return;
    case ASK_TAKE: message_push(&r->takes, m); return;
    case ASK_SUMS:
    case ASK_RANGE_SUMS:
    case ASK_TABLES:
    case ASK_ENTRIES:
    case ASK_LEAVES:
    case ASK_ROWS: message_push(&r->work, m); return;
    case ASK_HOLD: hold(r, x); return;
    case ASK_RELEASE:
        store_runs_unpin(r->shard->store, &a->session);
        horizons_release(r->shard->horizons, &a->session);
        answer(r, x, OK);
        return;
    case ASK_DAMAGE:
        answer(r, x, rebuild_tell_damage(r->shard, table_of(r, a), a->has_failed, &x->bytes));
        return;
    case ASK_HEAL: answer(r, x, heal(r, a)); return;
    case ASK_REPAIRED: repaired(r, x); return;
    case ASK_FLOORS:
    case ASK_SETTLE:
    case ASK_ERASE: break;
    }
    ensure(!"an ask that shards do not know");
}

static bool message(struct part *p, struct message *m)
{
    struct repair_shard *r = of_part(p);
    if (m->verb == VERB_REPAIR_ASK && repair_ask_is_for_paxos(repair_of(m)->ask))
        return false;
    if (m->verb == VERB_REPAIR_ASK && !r->shard->is_drained && r->shard->cold.tries) {
        work_on(r, repair_of(m)); /* it was parked in the middle of its work */
        return true;
    }
    if (m->verb == VERB_REPAIR_ASK && !r->shard->is_drained && shard_keeps_early(r->shard, m))
        return true;
    if (m->verb == VERB_REPAIR_ASK)
        take_ask(r, m);
    else if (m->verb == VERB_REBUILD)
        rebuild_answer(r->shard, container_of(m, struct message_rebuild, head));
    else
        return false;
    return true;
}

static void tick(struct part *p)
{
    struct repair_shard *r = of_part(p);
    if (r->shard->is_drained)
        return;
    /* This comes before new writes are flushed, as far as possible. The next turn tries again. */
    [[maybe_unused]] err_t err = hide_what_is_due(r->shard);
    rebuild_tell(r->shard, &r->lacks);
}

static void end_turn(struct part *p)
{
    struct repair_shard *r = of_part(p);
    take_copied_rows(r);
    work(r);
    if (r->checks.head && r->check == NULL)
        file_job_ask(&r->job, false);
}

static void drain(struct part *p)
{
    struct repair_shard *r = of_part(p);
    r->piece_left = BYTES_NULL;
    for (struct message *m; (m = message_pop(&r->work)) || (m = message_pop(&r->takes));)
        answer(r, repair_of(m), ERR_CANCELLED);
    struct message *out = r->check ? message_pop(&r->checks) : NULL;
    for (struct message *m; (m = message_pop(&r->checks));)
        answer(r, repair_of(m), ERR_CANCELLED);
    if (out)
        message_push(&r->checks, out);
}

static const struct part_calls calls = {.message = message,
                                        .tick = tick,
                                        .deadline = deadline,
                                        .end_turn = end_turn,
                                        .drain = drain,
                                        .free = free_part};
