/* See counters.h. An update under way is a struct update, which owns all memory that is lent for
 * it; it is answered once, and lives until every message of it is back. */
#include "server/parts/counters.h"

#include "cql/data/consistency.h"
#include "cql/data/counter.h"
#include "server/coord/outcome.h"
#include "server/shard/shard.h"
#include "storage/cursor.h"
#include "storage/repair_view.h"

#include <stdlib.h>

enum {
    SPARES_MAX = 256,
    ENTRIES_WARN = 100,
    WARN_US = 60 * 1000 * 1000,
    SECRET_BYTES = 8,
    /* Of a partition or range that is deleted: so many rows are looked at for clocks that are ahead
     * of this one, a piece a turn. */
    LOOKED_AT_MAX = 100 * 1000,
    LOOKED_AT_ROWS = 1000,
    LOOK_ROWS = 16, /* that a look takes as long as, however little it finds */
    LOOKED_AT_BYTES = 256 * 1024,
    NO_ROOM_US = 2 * 1000, /* until it is looked again whether there is some */
};

/* Random bytes of ids. */
struct secret {
    bool is_known;
    uint8_t bytes[SECRET_BYTES];
};

struct update {
    struct sender sender;
    struct counters *c;
    struct update *next;       /* of the spares */
    struct message_bytes *ask; /* NULL once it is answered */
    struct mono_us since;
    struct view *view; /* keeps the table */
    struct message_write own;
    struct coord_mutation mutation;
    struct coord_write spread;
    struct arena arena;
    uint16_t cl;
};

/* An update that deletes at large, before anything is done: see look_at(). */
struct look {
    struct look *next;
    struct message_bytes *ask;
    struct mono_us since, due;
    size_t ops_at;        /* bytes of its operations that are done */
    struct cursor cursor; /* … in the one under way */
    uint32_t rows;        /* … that were looked at */
};

struct counters {
    struct part part;
    struct shard *shard;
    struct update *spares;
    uint32_t spares_count, out;
    struct cursor cursor;            /* of read_existing() */
    struct look *looks, **looks_end; /* the next one goes on first */
    size_t looked_at;                /* rows, in this turn, about */
    struct secret lasting, passing;
    /* Since when each keyspace is placed as it is, as the last process knew it: see placed_at(). */
    struct arena known;
    struct bytes placed;
    uint64_t placed_epoch, noted_epoch;
    int64_t clock_us;
    struct mono_us warned;
    struct buf existing; /* kept from one update to the next */
};

static const struct part_calls calls;

static struct counters *of_part(const struct part *p)
{
    return container_of(p, struct counters, part);
}

/* --- Ids -------------------------------------------------------------------------------------- */

static const char lasting_key[] = "counters", passing_key[] = "counters-passing";

static bool get_secret(struct counters *c, const char *key, struct secret *out)
{
    struct arena a;
    struct bytes v;
    arena_init(&a, 256);
    err_t err = store_state_get(c->shard->store, bytes_str(key), &a, &v);
    bool found = err == OK && v.n == SECRET_BYTES;
    if (found)
        memcpy(out->bytes, v.p, SECRET_BYTES);
    arena_free(&a);
    return found;
}

static bool put_secret(struct counters *c, const char *key, struct bytes value)
{
    return store_state_put(c->shard->store, bytes_str(key), value) == OK;
}

static void draw_secret(struct counters *c, struct secret *s)
{
    store_be64(s->bytes, prng_u64(&c->shard->host.random));
}

static void learn_lasting(struct counters *c, struct secret *s)
{
    if (get_secret(c, lasting_key, s))
        return;
    draw_secret(c, s);
    /* If that fails, the next start draws others. */
    (void)put_secret(c, lasting_key, bytes_of(s->bytes, SECRET_BYTES));
}

/* What the last process has left may be used by this one alone, so it is taken away first. */
static void learn_passing(struct counters *c, struct secret *s)
{
    bool taken = get_secret(c, passing_key, s) && put_secret(c, passing_key, BYTES_NULL);
    if (!taken)
        draw_secret(c, s);
}

static err_t forget(struct store *s, const char *key)
{
    struct arena a;
    struct bytes v;
    arena_init(&a, 256);
    err_t err = store_state_get(s, bytes_str(key), &a, &v);
    if (err == OK && v.n)
        err = store_state_put(s, bytes_str(key), BYTES_NULL);
    arena_free(&a);
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t counters_forget(struct store *s)
{
    TRY(forget(s, lasting_key));
    return forget(s, passing_key);
}

static err_t forget_counted(struct shard *s, const struct table *t)
{
    if (!t->is_counter)
        return OK;
    struct counters *c = of_part(shard_part(s, &calls));
    c->lasting.is_known = c->passing.is_known = false;
    return counters_forget(s->store);
}

err_t counters_heal(struct shard *s, const struct table *t, const struct tree_entry *keys,
                    size_t count)
{
    TRY(forget_counted(s, t));
    return store_heal(s->store, t, keys, count);
}

err_t counters_close_holes(struct shard *s, const struct table *t)
{
    if (store_is_busy(s->store))
        return ERR_BUSY;
    TRY(forget_counted(s, t));
    return store_close_holes(s->store, t);
}

/* --- Placements ----------------------------------------------------------------------------------
 *
 * A view says since when the replicas of a keyspace count, or, after a start, that they have since
 * that start's epoch. So the shard keeps, with the epoch of its view, since when they do: epoch
 * be64, then (name lstr, epoch varint) *. If the cluster has not gone on while the node was down
 * that is still true, and its counters go on under the same ids. */

static const char placed_key[] = "counters-placed";

static void learn_placed(struct counters *c)
{
    struct bytes v;
    arena_init(&c->known, 256);
    err_t err = store_state_get(c->shard->store, bytes_str(placed_key), &c->known, &v);
    if (err != OK || v.n < 8)
        return;
    c->placed_epoch = load_be64(v.p);
    c->placed = bytes_skip(v, 8);
}

static uint64_t placed_at(const struct counters *c, const struct view_keyspace *k)
{
    struct cur in = cur_of(c->placed);
    while (k->placed_epoch == c->placed_epoch && !cur_at_end(&in)) {
        struct bytes name = cur_lstr(&in);
        uint64_t epoch = cur_varint(&in);
        if (cur_ok(&in) && bytes_equal(name, k->name))
            return epoch;
    }
    return k->placed_epoch;
}

/* Keeps it, once for each view. If that fails the next start makes other ids. */
static void note_placed(struct counters *c)
{
    const struct view *v = c->shard->host.coord.view;
    struct map_slot *slot;
    struct buf b = {0};
    if (c->noted_epoch == v->epoch)
        return;
    c->noted_epoch = v->epoch;
    buf_be64(&b, v->epoch);
    for (size_t i = 0; (slot = map_next(&v->keyspaces, &i));) {
        const struct view_keyspace *k = slot->value;
        buf_lstr(&b, k->name);
        buf_varint(&b, placed_at(c, k));
    }
    (void)put_secret(c, placed_key, buf_bytes(&b));
    buf_free(&b);
}

static void make_id(struct counters *c, const struct table *t, uint8_t *out)
{
    bool lasts = shard_syncs(c->shard, t);
    struct secret *s = lasts ? &c->lasting : &c->passing;
    if (!s->is_known) {
        if (lasts)
            learn_lasting(c, s);
        else
            learn_passing(c, s);
        s->is_known = true;
    }
    note_placed(c);
    const struct view_keyspace *k = view_keyspace(c->shard->host.coord.view, t->ks->name);
    memcpy(out, s->bytes, SECRET_BYTES);
    store_be64(out + SECRET_BYTES, (k ? placed_at(c, k) : 0) ^
                                       t->incarnation * UINT64_C(0x9E3779B97F4A7C15) ^
                                       load_be64(t->id.b) ^ load_be64(t->id.b + 8));
}

/* --- Updates ---------------------------------------------------------------------------------- */

static void reply(struct sender *sender, struct message *m);

static struct update *update_new(struct counters *c, struct message_bytes *ask)
{
    struct update *u = c->spares;
    if (u) {
        c->spares = u->next;
        c->spares_count--;
    } else {
        u = xcalloc(1, sizeof *u);
        arena_init(&u->arena, 0);
    }
    u->sender.reply = reply;
    u->c = c;
    u->ask = ask;
    u->since = c->shard->host.now.mono;
    u->view = view_ref(c->shard->host.coord.view);
    u->spread = (struct coord_write){0};
    c->out++;
    return u;
}

static void update_free(struct update *u)
{
    struct counters *c = u->c;
    ensure(u->ask == NULL);
    view_unref(u->view);
    c->out--;
    if (c->spares_count == SPARES_MAX) {
        arena_free(&u->arena);
        free(u);
        return;
    }
    arena_reset(&u->arena);
    u->next = c->spares;
    c->spares = u;
    c->spares_count++;
}

/* err: that nothing was done. */
static void answer(struct update *u, err_t err)
{
    struct shard *s = u->c->shard;
    struct message *m = &u->ask->head;
    u->ask = NULL;
    metrics_note(&s->host.coord.metrics, LATENCY_REPLICA_COUNTER, u->since, 1, NULL,
                 s->host.now.mono);
    message_reply(&s->out, m, err);
}

/* It was applied here, but its level was not reached. */
static void answer_failure(struct update *u, err_t err, struct fail *fail)
{
    err =
        outcome_of_shard(&u->c->shard->host.coord, u->cl, "COUNTER", u->mutation.table, err, fail);
    if (fail->err != err)
        fail_set(fail, err, "%s", err_text(err));
    counter_put_outcome(&u->ask->reply, fail);
    answer(u, OK);
}

static void spread_moved(struct update *u, enum coord_progress progress)
{
    if (progress == COORD_WAIT)
        return;
    if (u->ask) {
        struct fail fail = {.arena = &u->arena};
        err_t err = coord_write_err(&u->spread, &fail);
        if (err == OK)
            answer(u, OK);
        else
            answer_failure(u, err, &fail);
    }
    if (progress != COORD_ENDED)
        return;
    coord_write_end(&u->spread);
    update_free(u);
}

/* The entries are durable here: the other replicas get them. */
static void spread(struct update *u)
{
    struct shard *s = u->c->shard;
    struct fail fail = {.arena = &u->arena};
    if (view_is_alone(s->host.coord.view)) {
        answer(u, OK);
        update_free(u);
        return;
    }
    struct coord_write_options o = {.env = &s->host.coord,
                                    .cl = u->cl,
                                    .type = "COUNTER",
                                    .mutations = &u->mutation,
                                    .count = 1,
                                    .deadline = u->ask->head.deadline,
                                    .arena = &u->arena,
                                    .sender = &u->sender,
                                    .is_applied_here = true};
    err_t err = coord_write_start(&u->spread, &o, &s->out, &fail);
    ensure(err == OK); /* what was applied is not refused */
    spread_moved(u, coord_write_progress(&u->spread));
}

static void own_reply(struct update *u, struct message *m)
{
    struct fail fail = {.arena = &u->arena};
    free(coord_write_loss(m)); /* to a deletion */
    if (m->err == OK) {
        spread(u);
        return;
    }
    /* Without a sequence number it was refused. With one it is in memory, and may reach the log. */
    if (m->seq == 0)
        answer(u, m->err);
    else
        answer_failure(u, m->err, &fail);
    update_free(u);
}

static void reply(struct sender *sender, struct message *m)
{
    struct update *u = container_of(sender, struct update, sender);
    if (m == &u->own.head)
        own_reply(u, m);
    else
        spread_moved(u, coord_write_reply(&u->spread, m, &u->c->shard->out));
}

/* --- Applying --------------------------------------------------------------------------------- */

/* Reads into c->existing what the update builds on. */
static err_t read_existing(struct update *u, const struct table *t, const struct mutation *m)
{
    /* Between the empty clustering key and all others: there is no row. */
    static const struct slice nothing = {{(const uint8_t *)"\0", 1}, {(const uint8_t *)"\1", 1}};
    struct counters *c = u->c;
    struct slice *slices;
    size_t slices_count;
    bool want_static;
    c->existing.n = 0;
    TRY(counter_reads(m->ops, &u->arena, &slices, &slices_count, &want_static));
    if (slices_count == 0 && !want_static)
        return OK;
    struct read_command command = {.table = t,
                                   .now_s = wall_s(c->shard->host.now.wall),
                                   .keys = &m->pk,
                                   .keys_count = 1,
                                   .slices = slices_count ? slices : &nothing,
                                   .slices_count = slices_count ? slices_count : 1,
                                   .want_static = want_static,
                                   .with_tombstones = true};
    struct read_budget budget = {.rows_max = UINT32_MAX,
                                 .bytes_max = SIZE_MAX / 2,
                                 .scanned_max = UINT32_MAX,
                                 /* A deletion at large would have to look at its rows again. */
                                 .leaves_cold =
                                     shard_may_park(c->shard) && !mutation_deletes_at_large(m)};
    cursor_rewind(&c->cursor);
    cursor_aim(&c->cursor, c->shard->store, command, budget, CURSOR_ALL);
    while (cursor_next_chunk(&c->cursor))
        buf_put_bytes(&c->existing, buf_bytes(&c->cursor.chunk));
    return c->cursor.err;
}

/* Its time never stands still. */
static int64_t tick_clock(struct counters *c)
{
    int64_t now = c->shard->host.now.wall.us;
    c->clock_us = now > c->clock_us ? now : c->clock_us + 1;
    return c->clock_us;
}

static err_t newest_in(struct bytes rows, int64_t *newest_us, size_t *count)
{
    struct result_ops it = result_ops(rows);
    while (result_next_op(&it)) {
        struct row row;
        struct cell cell;
        if (it.op.kind != OP_ROW && it.op.kind != OP_STATIC_ROW)
            continue;
        TRY(row_decode(it.op.body, &row));
        for (struct cell_iter cells = row_cells(&row); cell_next(&cells, &cell);)
            if (cell.timestamp > *newest_us)
                *newest_us = cell.timestamp;
        ++*count;
    }
    return it.err;
}

static void warn_of_entries(struct counters *c, const struct table *t, size_t entries)
{
    struct now now = c->shard->host.now;
    if (entries < ENTRIES_WARN || (c->warned.us && now.mono.us - c->warned.us < WARN_US))
        return;
    struct buf text = {0};
    c->warned = now.mono;
    buf_printf(&text,
               "A counter of %.*s.%.*s has %zu entries, one for each shard that has updated it; "
               "each start in periodic mode and each topology change adds new ones",
               BYTES_FMT(t->keyspace), BYTES_FMT(t->name), entries);
    shard_say(c->shard, false, &text);
}

static err_t make_entries(struct update *u, const struct table *t, struct bytes update,
                          const struct mutation *m)
{
    struct counters *c = u->c;
    struct buf out = buf_in(&u->arena);
    size_t entries;
    struct counter_leader l = {.clock_us = tick_clock(c), .now = c->shard->host.now.wall};
    TRY(read_existing(u, t, m));
    make_id(c, t, l.id);
    buf_reserve(&out, update.n + 128);
    TRY(counter_apply(&l, t, update, buf_bytes(&c->existing), &u->arena, &out, &entries));
    warn_of_entries(c, t, entries);
    u->mutation = (struct coord_mutation){.table = t, .token = m->token, .bytes = buf_bytes(&out)};
    return OK;
}

/* What speaks against leading it here: then nothing is done. */
static err_t check_update(struct counters *c, const struct message *m, const struct table *t,
                          uint16_t cl, const struct mutation *x)
{
    const struct coord_env *e = &c->shard->host.coord;
    struct replicas all;
    if (c->shard->is_drained)
        return ERR_OVERLOADED;
    /* Who has waited for too long was given up, and must not be counted any more. */
    if (m->deadline.us && m->deadline.us <= e->now.mono.us)
        return ERR_TIMED_OUT;
    if (t == NULL || !t->is_counter)
        return ERR_NOT_FOUND;
    replicas_with_spares(e, t->ks, x->token, &all);
    if (replicas_refuse(&all, m->epoch, &x->table_id))
        return ERR_STALE_EPOCH;
    if (store_is_rebuilding(c->shard->store))
        return ERR_BOOTSTRAPPING;
    return view_is_alone(e->view) ? OK : level_check(cl, &all, replicas_up(&all), true, NULL);
}

/* What a VERB_COUNTER asks for. */
struct request {
    struct message_bytes *ask;
    uint16_t cl;
    struct bytes update;
    struct mutation mutation; /* the same, decoded */
    const struct table *table;
};

/* False: something speaks against it, and it is answered. */
static bool accept(struct counters *c, struct message_bytes *ask, struct request *out)
{
    struct bytes body = buf_bytes(&ask->request);
    *out = (struct request){.ask = ask, .cl = body.n ? body.p[0] : 0};
    out->update = bytes_skip(body, body.n ? 1 : 0);
    err_t err = mutation_decode(out->update, &out->mutation);
    if (err == OK) {
        out->table = schema_live_table(c->shard->host.schema, &out->mutation.table_id,
                                       out->mutation.incarnation);
        err = check_update(c, &ask->head, out->table, out->cl, &out->mutation);
    }
    if (err != OK)
        message_reply(&c->shard->out, &ask->head, err);
    return err == OK;
}

/* False if there is no room: nothing is done. */
static bool lead(struct counters *c, const struct request *r, struct mono_us since)
{
    struct update *u = update_new(c, r->ask);
    u->cl = r->cl;
    u->since = since;
    err_t err = make_entries(u, r->table, r->update, &r->mutation);
    if (err != OK) {
        if (err == ERR_WOULD_BLOCK)
            cold_reads_park(c->shard, &u->ask->head);
        else
            answer(u, err);
        u->ask = NULL;
        update_free(u);
        return true;
    }
    u->own = (struct message_write){.head = {.sender = &u->sender,
                                             .from = c->shard->id,
                                             .to = c->shard->id,
                                             .verb = VERB_WRITE,
                                             .needs_reply = true,
                                             .trace = r->ask->head.trace},
                                    .mutation = u->mutation.bytes,
                                    .token = u->mutation.token,
                                    .log = r->table->ks->durable_writes};
    if (shard_write(c->shard, &u->own.head))
        return true;
    u->ask = NULL;
    update_free(u);
    return false;
}

/* --- Deletions at large ------------------------------------------------------------------------
 *
 * What they delete may have been counted by a clock that is ahead of this one, which then follows
 * it. Partitions may be large, so each turn looks at a piece. */

/* The next rows of a partition or range that is deleted. *more: there are others to look at. */
static err_t look_at(struct counters *c, struct look *l, const struct request *r,
                     const struct slice *what, bool *more)
{
    const struct table *t = r->table;
    struct read_command command = {.table = t,
                                   .now_s = wall_s(c->shard->host.now.wall),
                                   .keys = &r->mutation.pk,
                                   .keys_count = 1,
                                   .slices = what,
                                   .slices_count = 1,
                                   .want_static = what->lower.n == 0 && t->static_count > 0};
    struct read_budget budget = {
        .rows_max = LOOKED_AT_ROWS, .bytes_max = LOOKED_AT_BYTES, .scanned_max = LOOKED_AT_ROWS};
    cursor_aim(&l->cursor, c->shard->store, command, budget, 1);
    if (!cursor_next_chunk(&l->cursor))
        return l->cursor.err;
    *more = l->cursor.more;
    TRY(newest_in(buf_bytes(&l->cursor.chunk), &c->clock_us, &c->looked_at));
    c->looked_at += *more ? LOOKED_AT_ROWS : LOOK_ROWS; /* it may have met dead ones */
    l->rows += LOOKED_AT_ROWS;
    *more &= l->rows < LOOKED_AT_MAX;
    return OK;
}

/* Goes on to the end of a piece, or of the operations: then *done. */
static err_t look_on(struct counters *c, struct look *l, const struct request *r, bool *done)
{
    struct bytes all = r->mutation.ops;
    struct op op;
    *done = false;
    for (struct cur ops = cur_of(bytes_skip(all, l->ops_at)); !cur_at_end(&ops);) {
        bool more = false;
        TRY(op_next(&ops, &op));
        struct slice what = {op.lower, op.upper};
        if (op.kind == OP_PARTITION_DELETION)
            what = slice_all;
        if (op.kind != OP_PARTITION_DELETION && op.kind != OP_RANGE_TOMBSTONE)
            continue;
        TRY(look_at(c, l, r, &what, &more));
        if (more)
            return OK;
        l->ops_at = all.n - cur_left(&ops);
        cursor_rewind(&l->cursor);
        l->rows = 0;
        if (c->looked_at >= LOOKED_AT_ROWS)
            return OK;
    }
    l->ops_at = all.n;
    *done = true;
    return OK;
}

/* False: it is to go on in another turn. */
static bool look_some(struct counters *c, struct look *l)
{
    struct request r;
    bool done;
    if (!accept(c, l->ask, &r))
        return true;
    err_t err = look_on(c, l, &r, &done);
    if (err != OK) {
        message_reply(&c->shard->out, &l->ask->head, err);
        return true;
    }
    l->due.us = done ? c->shard->host.now.mono.us + NO_ROOM_US : 0;
    return done && lead(c, &r, l->since);
}

static void look_end(struct look *l)
{
    cursor_close(&l->cursor);
    free(l);
}

static void look_later(struct counters *c, struct look *l)
{
    l->next = NULL;
    *c->looks_end = l;
    c->looks_end = &l->next;
}

/* Each in its turn, so that no large one holds up the small. */
static void end_turn(struct part *p)
{
    struct counters *c = of_part(p);
    struct look *l;
    c->looked_at = 0;
    while ((l = c->looks) && l->due.us <= c->shard->host.now.mono.us &&
           c->looked_at < LOOKED_AT_ROWS) {
        c->looks = l->next;
        if (c->looks == NULL)
            c->looks_end = &c->looks;
        if (look_some(c, l))
            look_end(l);
        else
            look_later(c, l);
    }
}

/* The update comes back when it is decided. One that deletes a partition or a range looks at that
 * first, a piece a turn. */
static bool lead_counter(struct part *p, struct message *m)
{
    struct counters *c = of_part(p);
    struct request r;
    if (!accept(c, container_of(m, struct message_bytes, head), &r))
        return true;
    if (!mutation_deletes_at_large(&r.mutation))
        return lead(c, &r, c->shard->host.now.mono);
    struct look *l = xcalloc(1, sizeof *l);
    l->ask = r.ask;
    l->since = c->shard->host.now.mono;
    look_later(c, l);
    return true;
}

/* --- A part of the shard ---------------------------------------------------------------------- */

static void drain(struct part *p)
{
    struct counters *c = of_part(p);
    for (struct look *l; (l = c->looks); look_end(l)) {
        c->looks = l->next;
        message_reply(&c->shard->out, &l->ask->head, ERR_OVERLOADED);
    }
    c->looks_end = &c->looks;
}

static bool is_idle(const struct part *p)
{
    return of_part(p)->out == 0;
}

static struct mono_us deadline(const struct part *p)
{
    const struct counters *c = of_part(p);
    return c->looks ? c->looks->due : MONO_NEVER;
}

/* All that was counted is in the level: the next process may go on under the same ids. */
static void leave_passing(struct counters *c)
{
    struct store_stats stats;
    store_stats(c->shard->store, &stats);
    if (c->passing.is_known && c->shard->is_drained &&
        stats.memtable_bytes + stats.frozen_bytes == 0)
        (void)put_secret(c, passing_key, bytes_of(c->passing.bytes, SECRET_BYTES));
}

static void free_part(struct part *p)
{
    struct counters *c = of_part(p);
    ensure(is_idle(p));
    leave_passing(c);
    while (c->spares) {
        struct update *u = c->spares;
        c->spares = u->next;
        arena_free(&u->arena);
        free(u);
    }
    buf_free(&c->existing);
    cursor_close(&c->cursor);
    arena_free(&c->known);
    free(c);
}

static void view_changed(struct part *p)
{
    struct counters *c = of_part(p);
    if (c->noted_epoch || c->placed_epoch)
        note_placed(c);
}

static const struct part_calls calls = {
    .lead_counter = lead_counter,
    .view_changed = view_changed,
    .deadline = deadline,
    .end_turn = end_turn,
    .drain = drain,
    .is_idle = is_idle,
    .may_leave_hints = true,
    .free = free_part,
};

void counters_new(struct shard *s)
{
    struct counters *c = xcalloc(1, sizeof *c);
    c->part.calls = &calls;
    c->shard = s;
    c->looks_end = &c->looks;
    if (store_is_rebuilding(s->store))
        ensure(counters_forget(s->store) == OK);
    learn_placed(c);
    shard_add_part(s, &c->part);
}
