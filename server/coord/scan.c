/* A chunk of a range from all shards of this node. See scan.h.
 *
 * The chunk ends where its budget does, to the live row: what the coordinator merges of several
 * nodes goes no further than the one that got least far. It never ends "behind" a partition of
 * which only a part may have come: a place within it does as well, as nothing is there. A partition
 * that its shard returns in several pieces appears once in the chunk. */
#include "server/coord/scan.h"

#include "cql/base/list.h"
#include "cql/base/order.h"
#include "cql/data/reconcile.h"
#include "server/coord/read_priv.h"

#include <stdlib.h>

enum { SCANS_KEPT = 8, SCAN_ARENA_BYTES = 4096 };
/* Each scan holds a chunk of every shard. */
enum { SCANS_MIN = 16, SCANS_MAX = 256, SCAN_CHUNKS_MAX = 1024 };
/* After so long a chunk may end among dead rows, so that the coordinator sees progress. */
enum { SCAN_DEAD_US = 250 * 1000 };

struct scan {
    struct sender sender;
    struct scan *next_free;
    struct scans *owner;
    struct message_read *m;
    struct coord_read *read;
    struct arena arena;
    uint32_t rows; /* live ones, and their bytes */
    size_t live_bytes;
    bool more;
    /* set once something came; its bytes are in m->arena at the end, in the chunk's before */
    struct read_position end;
    struct deletion deletion; /* of the chunk's last partition */
    bool ends_live;           /* the last piece of that ends with a live row */
    err_t err;
    uint64_t rows_read, entries_read; /* by the shards, if the scan is traced */
};

static void reply(struct sender *sender, struct message *m);

static struct scan *scan_take(struct scans *s)
{
    struct scan *x = s->free;
    if (x) {
        s->free = x->next_free;
        s->free_count--;
        return x;
    }
    x = xcalloc(1, sizeof *x);
    arena_init(&x->arena, SCAN_ARENA_BYTES);
    x->sender.reply = reply;
    x->owner = s;
    return x;
}

static void scan_free(struct scan *x)
{
    arena_free(&x->arena);
    free(x);
}

static void scan_give_back(struct scan *x)
{
    struct scans *s = x->owner;
    if (s->free_count == SCANS_KEPT) {
        scan_free(x);
        return;
    }
    arena_reset(&x->arena);
    x->next_free = s->free;
    s->free = x;
    s->free_count++;
}

void scans_free(struct scans *s)
{
    while (s->free) {
        struct scan *x = s->free;
        s->free = x->next_free;
        scan_free(x);
    }
}

/* --- What the chunk takes --------------------------------------------------------------------- */

/* True if a chunk of so many bytes takes no further row. */
static bool is_full_at(const struct scan *x, size_t bytes)
{
    const struct read_budget *b = &x->m->budget;
    return x->rows >= b->rows_max || x->live_bytes >= b->bytes_max ||
           bytes >= (x->m->command->with_tombstones ? read_budget_bytes_in_all(b) : b->bytes_max);
}

static bool is_full(const struct scan *x)
{
    return is_full_at(x, x->m->result.n);
}

/* Returns the place in pk up to which this chunk or an earlier one has read. */
static struct read_position place_in(const struct scan *x, struct bytes pk)
{
    struct read_position p = x->end.set ? x->end : x->m->position;
    if (!p.set || p.partition_done || !bytes_equal(p.pk, pk))
        p = (struct read_position){.set = true};
    p.pk = pk;
    return p;
}

/* A partition up to the row that fills the chunk. *cut: rows are left. */
static err_t measure(struct scan *x, struct bytes pk, struct cur *ops, struct read_position *end,
                     bool *cut)
{
    const struct read_command *c = x->m->command;
    struct op op;
    size_t bytes = x->m->result.n;
    bool any_row = false, any_live = false;
    *cut = false;
    *end = place_in(x, pk);
    x->deletion = DELETION_NONE;
    x->ends_live = false;
    for (const uint8_t *at = ops->p;; at = ops->p) {
        TRY(cur_at_end(ops) ? ERR_CORRUPT : op_next(ops, &op));
        if (op.kind == OP_END)
            break;
        if (op.kind == OP_PARTITION_DELETION)
            x->deletion = op.deletion;
        bool is_live = true;
        if ((op.kind == OP_ROW || op.kind == OP_STATIC_ROW) && c->with_tombstones)
            TRY(row_is_live(op.body, c->now_s, &is_live));
        if (op.kind == OP_ROW && any_row && is_full_at(x, bytes)) {
            *cut = true;
            break;
        }
        bytes += (size_t)(ops->p - at);
        if (op.kind == OP_ROW) {
            any_row = end->rows_begun = true;
            end->ck = op.ck;
            x->ends_live = is_live;
            end->partition_rows += is_live;
            x->rows += is_live && !(find_lists(c->find) && op.body.n); /* it is not denied */
            x->live_bytes += is_live ? op.ck.n + op.body.n : 0;
        }
        any_live |= is_live && (op.kind == OP_ROW || op.kind == OP_STATIC_ROW);
    }
    /* Of what is read only to know that it is there nothing more is wanted. */
    if (!*cut && c->static_only && any_live)
        end->partition_done = true;
    return OK;
}

/* Returns the place inside pk at which its shard has stopped, or NULL. */
static const struct read_position *shard_goes_on_in(const struct scan *x, struct bytes pk)
{
    const struct read_position *p = read_local_goes_on(x->read);
    return p && !p->partition_done && bytes_equal(p->pk, pk) ? p : NULL;
}

/* Returns where the rows begin in a further piece of the chunk's last partition, or NULL if the
 * piece has tombstones that the chunk lacks. Those would have to stand before the earlier rows. */
static const uint8_t *rows_to_append(const struct scan *x, struct cur ops)
{
    for (struct op op;;) {
        const uint8_t *at = ops.p;
        if (op_next(&ops, &op) != OK)
            return NULL;
        if (op.kind == OP_ROW || op.kind == OP_END)
            return at;
        if (op.kind != OP_PARTITION_DELETION || !deletion_equal(op.deletion, x->deletion))
            return NULL;
    }
}

/* Joins the piece at an offset of the result to the piece before it, by removing the OP_END of that
 * one and the head of this one. */
static void join_pieces(struct buf *result, size_t at, size_t head_bytes)
{
    memmove(result->p + at - 1, result->p + at + head_bytes, result->n - at - head_bytes);
    result->n -= 1 + head_bytes;
}

static err_t consume(void *ctx, struct bytes result, bool more, bool *want_more)
{
    struct scan *x = ctx;
    struct result_iter it = result_iter(result);
    struct bytes pk;
    struct cur ops;
    const uint8_t *from = it.cur.p;
    bool cut = false;
    while (!cut && !(x->end.set && is_full(x)) && result_next(&it, &pk, &ops)) {
        struct read_position end;
        const struct read_position *goes_on;
        const uint8_t *rows = NULL;
        if (x->end.set && bytes_equal(x->end.pk, pk) &&
            (x->end.partition_done || (rows = rows_to_append(x, ops)) == NULL)) {
            cut = true;
            break;
        }
        TRY(measure(x, pk, &ops, &end, &cut));
        if (cut)
            TRY(result_skip(&it, &ops));
        else
            result_leave(&it, &ops);
        struct bytes slice = bytes_of(from, (size_t)(it.cur.p - from));
        size_t at = x->m->result.n;
        if (cut)
            TRY(result_cut(slice, x->m->command, &end, &x->m->result));
        else
            buf_put_bytes(&x->m->result, slice);
        if (rows)
            join_pieces(&x->m->result, at, (size_t)(rows - from));
        from = it.cur.p;
        bool another = !cut && !cur_at_end(&it.cur);
        if (another) { /* it came to its end */
            end.partition_done = true;
            end.partition_rows = 0;
        } else if (!cut && !end.partition_done && (goes_on = shard_goes_on_in(x, pk)) != NULL) {
            /* A shard that does not stop at a live row has met too many tombstones. The chunk
             * ends there, so that the coordinator sees progress. */
            cut = !x->ends_live || !bytes_equal(goes_on->ck, end.ck);
            end = *goes_on;
        }
        end.pk = arena_dup(&x->arena, end.pk);
        end.ck = arena_dup(&x->arena, end.ck);
        x->end = end;
    }
    if (it.cur.bad)
        return ERR_CORRUPT;
    x->more = more || cut || !cur_at_end(&it.cur);
    if (cut || (x->end.set && is_full(x)))
        *want_more = false;
    if (x->m->head.deadline.us && x->owner->env->now.mono.us >= x->m->head.deadline.us)
        return ERR_TIMED_OUT;
    return OK;
}

/* A chunk with tombstones has these as its rows, and ends by their number. */
static bool ends_at(void *ctx, const struct read_position *passed)
{
    struct scan *x = ctx;
    if (x->m->command->with_tombstones)
        return false;
    x->end = *passed;
    x->end.pk = arena_dup(&x->arena, passed->pk);
    x->end.ck = arena_dup(&x->arena, passed->ck);
    x->more = true;
    return true;
}

static size_t bytes_wanted(void *ctx)
{
    const struct scan *x = ctx;
    return is_full(x) ? 0 : x->m->budget.bytes_max - x->live_bytes;
}

/* No more are wanted than fit, if they are as large as those so far. */
static uint32_t rows_wanted(void *ctx)
{
    const struct scan *x = ctx;
    if (is_full(x))
        return 1;
    uint32_t rows = x->m->budget.rows_max - x->rows;
    return x->rows ? (uint32_t)min_u64(rows, bytes_wanted(ctx) / (x->live_bytes / x->rows + 1) + 1)
                   : rows;
}

/* --- The machine ------------------------------------------------------------------------------ */

/* Asks the shards of a traced scan to note what they read. */
static void trace_shards(struct scan *x)
{
    for (struct message *m = x->owner->out->head; m; m = m->next)
        if (m->sender == &x->sender && m->verb == VERB_READ && !m->is_reply && m->trace == NULL)
            m->trace = arena_new(&x->arena, struct message_trace);
}

static void take_trace(struct scan *x, struct message *m)
{
    for (const struct trace_mark *k = m->trace->marks; k < m->trace->marks + m->trace->count; k++) {
        x->rows_read += k->step == STEP_READ ? k->a : 0;
        x->entries_read += k->step == STEP_SEARCH ? k->a : 0;
    }
    m->trace = NULL;
}

static void trace_end(const struct scan *x, uint64_t tombstones)
{
    const struct coord_env *e = x->owner->env;
    const struct find *find = x->m->command->find;
    if (find && find->conditions) /* so the asker knows this step */
        message_trace_mark(x->m->head.trace, e->now.mono, STEP_SEARCH, x->entries_read, 0);
    message_trace_mark(x->m->head.trace, e->now.mono, STEP_READ, x->rows_read, tombstones);
}

static void end(struct scan *x, err_t err)
{
    struct message_read *m = x->m;
    uint64_t tombstones = coord_read_tombstones(x->read);
    if (m->head.trace && err == OK)
        trace_end(x, tombstones);
    coord_read_end(x->read);
    m->more = err == OK && x->more && x->end.set;
    m->tombstones = tombstones;
    if (m->more) {
        m->position = x->end;
        m->position.pk = arena_dup(&m->arena, x->end.pk);
        m->position.ck = arena_dup(&m->arena, x->end.ck);
        m->position.static_again = false;
    }
    if (err != OK)
        m->result.n = 0;
    struct scans *s = x->owner;
    s->count--;
    scan_give_back(x);
    message_reply(s->out, &m->head, err);
}

static void begin(struct scans *s, struct message_read *m)
{
    struct scan *x = scan_take(s);
    s->count++;
    x->m = m;
    x->rows = 0;
    x->live_bytes = x->rows_read = x->entries_read = 0;
    x->more = false;
    x->end = (struct read_position){0};
    struct coord_read_options o = {.env = s->env,
                                   .command = m->command,
                                   .position = &m->position,
                                   .any_tombstones = m->budget.scanned_max == UINT32_MAX,
                                   .sink = {.ctx = x,
                                            .consume = consume,
                                            .rows_wanted = rows_wanted,
                                            .bytes_wanted = bytes_wanted,
                                            .ends_at = ends_at,
                                            .ends_after = {s->env->now.mono.us + SCAN_DEAD_US}},
                                   .arena = &x->arena,
                                   .sender = &x->sender,
                                   .spares = s->spares,
                                   .may_be_refused = m->may_be_refused,
                                   .role = m->role,
                                   .deadline = m->head.deadline,
                                   .epoch = m->head.epoch,
                                   .load = &m->load};
    x->read = read_start_local(&o, s->out);
    if (m->head.trace)
        trace_shards(x);
    if (coord_read_progress(x->read) == COORD_ENDED)
        end(x, coord_read_err(x->read, NULL));
}

static bool is_late(const struct scans *s, const struct message *m)
{
    return m->deadline.us && m->deadline.us <= s->env->now.mono.us;
}

static bool has_room(const struct scans *s)
{
    uint32_t max = SCAN_CHUNKS_MAX / s->env->topology->shards;
    return s->count < (max < SCANS_MIN ? SCANS_MIN : max > SCANS_MAX ? SCANS_MAX : max);
}

/* Lets in what waits, in its order. Nobody reads any more what has waited for too long. */
static void let_in(struct scans *s)
{
    while (s->waiting.head && has_room(s)) {
        struct message *m = message_pop(&s->waiting);
        s->waiting_count--;
        if (is_late(s, m))
            message_reply(s->out, m, ERR_TIMED_OUT);
        else
            begin(s, container_of(m, struct message_read, head));
    }
}

void scan_start(struct scans *s, struct message_read *m)
{
    message_push(&s->waiting, &m->head);
    s->waiting_count++;
    if (!has_room(s))
        s->waited++;
    let_in(s);
}

static void reply(struct sender *sender, struct message *m)
{
    struct scan *x = container_of(sender, struct scan, sender);
    struct scans *s = x->owner;
    if (m->trace)
        take_trace(x, m);
    if (coord_read_reply(x->read, m, s->out) == COORD_ENDED)
        end(x, coord_read_err(x->read, NULL));
    else if (x->m->head.trace)
        trace_shards(x);
    let_in(s);
}
