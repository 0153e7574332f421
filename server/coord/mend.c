/* See mend.h.
 *
 *   [read a chunk of rows] ──▶ [read rows of the log, from all sources] ──▶ write ──▶ next chunk
 *
 * The sources are read concurrently. A client's read gives up a repair after three round trips
 * (read_long_wait()), so one trip for each source would be too slow. */
#include "server/coord/mend.h"

#include "cql/base/list.h"
#include "cql/base/order.h"
#include "cql/data/attached.h"
#include "cql/data/result_diff.h"
#include "cql/data/streams.h"
#include "cql/schema/cdc.h"
#include "cql/schema/rounds.h"
#include "cql/types/value.h"

#include <stdlib.h>

enum {
    CHUNK_BYTES = 512 * 1024,
    /* One read asks for the rows of so many timestamps. */
    TIMES_AT_ONCE = 256,
    /* No further rows of the log are read for a write that has so many bytes of them. */
    ATTACHED_BYTES_MAX = 8 * 1024 * 1024,
};

/* No change is logged with a timestamp that is so far ahead. */
#define AHEAD_US_MAX (INT64_C(86400) * 1000000)

struct mending {
    struct sender sender;
    struct mend m;
    struct replicas all;
    struct message_queue *out;
    struct message_write *asked; /* the caller's */
    /* What is copied, and the read of its next chunk. NULL: the caller has given the mutation. */
    const struct read_command *copied;
    struct message_read copy;
    /* The mutation at hand and its timestamps, ascending. */
    struct buf mutation, times;
    /* The rows of the log for times [first, end) are being read from the sources in `left`. */
    const struct table *log;
    size_t first, end;
    uint32_t left;
    uint8_t stream[STREAM_ID_BYTES];
    struct bytes key;
    struct read_command command;
    struct arena arena; /* of that command */
    /* The first failure of those reads, and its source. It is reported when all are back. */
    err_t err;
    uint16_t failed;
    struct buf attached, whole;
    struct message_write write;
    struct message_read reads[]; /* one for each replica */
};

/* --- Messages --------------------------------------------------------------------------------- */

static void note_awaited(const struct mend *m, uint16_t replica)
{
    if (m->call)
        replica_plan_redirect(m->call, m->view->members[m->all->nodes[replica]].number);
}

static uint16_t first_of(uint32_t replicas)
{
    return (uint16_t)__builtin_ctz(replicas);
}

static void address(const struct mend *m, uint16_t replica, enum verb verb, struct token token,
                    struct message *head)
{
    uint16_t node = m->all->nodes[replica];
    note_awaited(m, replica);
    *head = (struct message){.sender = head->sender,
                             .part = head->part,
                             .from = m->env->self,
                             .verb = (uint8_t)verb,
                             .needs_reply = true,
                             .epoch = m->view->epoch};
    if (node == m->view->self) {
        head->to = topology_shard(m->env->topology, token);
    } else {
        head->to = ENDPOINT_TOKEN;
        head->node = m->view->members[node].number;
        head->deadline = m->deadline;
    }
}

static void send_write(const struct mend *m, struct message_write *w, struct message_queue *out)
{
    *w = (struct message_write){.head = w->head,
                                .mutation = w->mutation,
                                .token = m->token,
                                .log = copy_is_logged(m->view->schema, m->table),
                                .kind = WRITE_REPAIR};
    address(m, m->target, VERB_WRITE, m->token, &w->head);
    message_push(out, &w->head);
}

/* Asks a source for the chunk at r->position. */
static void send_read(struct mending *x, struct message_read *r, uint16_t source,
                      const struct read_command *c)
{
    r->head.sender = &x->sender;
    r->command = c;
    r->token = token_of_key(c->keys[0]);
    r->budget = (struct read_budget){
        .rows_max = UINT32_MAX, .bytes_max = CHUNK_BYTES, .scanned_max = UINT32_MAX};
    r->horizon_s = INT64_MIN;
    r->result.n = 0;
    r->more = false;
    address(&x->m, source, VERB_READ, r->token, &r->head);
    message_push(x->out, &r->head);
}

static void free_read(struct message_read *r)
{
    arena_free(&r->arena);
    buf_free(&r->result);
}

static void finish(struct mending *x, err_t err)
{
    struct message *head = &x->asked->head;
    head->from = head->to = x->m.env->self;
    head->verb = VERB_WRITE;
    message_reply(x->out, head, err);
    free_read(&x->copy);
    for (uint16_t i = 0; i < x->all.count; i++)
        free_read(&x->reads[i]);
    buf_free(&x->mutation);
    buf_free(&x->times);
    buf_free(&x->attached);
    buf_free(&x->whole);
    arena_free(&x->arena);
    view_unref(x->m.view);
    free(x);
}

/* --- The times at which a mutation is logged -------------------------------------------------- */

static int64_t *times_of(const struct mending *x)
{
    return (int64_t *)(void *)x->times.p;
}

static size_t times_count(const struct mending *x)
{
    return x->times.n / sizeof(int64_t);
}

static void add_time(struct mending *x, int64_t us)
{
    bool is_known = x->times.n && times_of(x)[times_count(x) - 1] == us;
    if (!is_known && us < x->m.env->now.wall.us + AHEAD_US_MAX &&
        streams_at(x->m.view->streams, us))
        buf_put(&x->times, &us, sizeof us);
}

static err_t add_times_of_row(struct mending *x, struct bytes body)
{
    struct row row;
    struct cell c;
    TRY(row_decode(body, &row));
    add_time(x, row.marker.timestamp);
    add_time(x, row.deletion.timestamp);
    struct cell_iter it = row_cells(&row);
    while (cell_next(&it, &c))
        add_time(x, attached_time_of(&c));
    return it.cur.bad ? ERR_CORRUPT : OK;
}

static err_t find_times(struct mending *x)
{
    struct mutation m;
    struct op op;
    TRY(mutation_decode(buf_bytes(&x->mutation), &m));
    for (struct cur c = cur_of(m.ops); !cur_at_end(&c);) {
        TRY(op_next(&c, &op));
        if (op.kind == OP_ROW || op.kind == OP_STATIC_ROW)
            TRY(add_times_of_row(x, op.body));
        else
            add_time(x, op.deletion.timestamp);
    }
    int64_t *times = times_of(x);
    size_t count = times_count(x), kept = 0;
    if (count)
        qsort(times, count, sizeof *times, order_i64);
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || times[kept - 1] != times[i])
            times[kept++] = times[i];
    x->times.n = kept * sizeof *times;
    return OK;
}

/* --- Rows of the log -------------------------------------------------------------------------- */

/* Returns a bound between the time UUIDs of changes, which are ten ticks apart. */
static struct bytes bound_beside(int64_t us, int64_t ticks, struct arena *a)
{
    uint8_t uuid[16];
    struct buf bound = buf_in(a);
    uuid_of_ticks(uuid_ticks_of_us(us) + ticks, 0, uuid);
    type_key_encode(type_native(TYPE_TIMEUUID), bytes_of(uuid, sizeof uuid), false, &bound);
    return buf_bytes(&bound);
}

/* Returns the sources that store the stream. Others owe its rows to the replicas that do, and
 * deliver them by themselves (server/shard/attached.h). */
static uint32_t sources_of_stream(const struct mending *x)
{
    struct replicas stream;
    uint32_t sources = 0;
    replicas_in(x->m.view, x->log->ks, token_of_key(x->key), &stream);
    for (uint16_t i = 0; i < x->all.count; i++)
        sources |= (uint32_t)replicas_have(&stream, x->all.nodes[i]) << i;
    return sources & x->m.sources;
}

/* Makes the command for the next times that have one stream. */
static void take_next_times(struct mending *x)
{
    const int64_t *times = times_of(x);
    const struct streams *streams = x->m.view->streams;
    const struct stream_generation *g = streams_at(streams, times[x->end]);
    arena_reset(&x->arena);
    struct slice *slices = arena_array(&x->arena, struct slice, TIMES_AT_ONCE);
    for (x->first = x->end; x->end < times_count(x) && x->end - x->first < TIMES_AT_ONCE &&
                            streams_at(streams, times[x->end]) == g;
         x->end++)
        slices[x->end - x->first] = (struct slice){bound_beside(times[x->end], -1, &x->arena),
                                                   bound_beside(times[x->end], 1, &x->arena)};
    stream_key_for(g, x->m.token, x->stream);
    x->key = bytes_of(x->stream, sizeof x->stream);
    x->command = (struct read_command){.table = x->log,
                                       .now_s = wall_s(x->m.env->now.wall),
                                       .keys = &x->key,
                                       .keys_count = 1,
                                       .slices = slices,
                                       .slices_count = x->end - x->first};
    x->left = sources_of_stream(x);
}

/* True if a row of the log is about the partition whose key has these components. */
static bool tells_of(const struct table *t, const struct bytes *key, struct bytes body)
{
    struct row row;
    struct cell c;
    uint16_t equal = 0;
    if (row_decode(body, &row) != OK)
        return false;
    for (struct cell_iter it = row_cells(&row); cell_next(&it, &c);)
        for (uint16_t i = 0; i < t->pk_count; i++)
            equal += c.column_id == cdc_column_id(table_pk(t, i)->id, CDC_VALUE) &&
                     bytes_equal(c.value, key[i]);
    return equal == t->pk_count;
}

/* Sources mostly have the same rows, and send them in the same chunks. */
static bool is_attached(const struct mending *x, struct bytes rows)
{
    for (struct cur c = cur_of(buf_bytes(&x->attached)); !cur_at_end(&c);)
        if (bytes_equal(cur_lstr(&c), rows))
            return true;
    return false;
}

/* Attaches those rows of a chunk of the log that are about the mutation's partition. */
static err_t attach_chunk(struct mending *x, struct bytes chunk)
{
    const struct table *t = x->m.table;
    struct result_iter it = result_iter(chunk);
    struct bytes stream, *key = arena_array(&x->arena, struct bytes, t->pk_count);
    struct mutation change;
    struct cur ops;
    if (!result_next(&it, &stream, &ops))
        return it.cur.bad ? ERR_CORRUPT : OK;
    TRY(mutation_decode(buf_bytes(&x->mutation), &change));
    if (!pk_decode(change.pk, t->pk_count, key))
        return ERR_CORRUPT;
    struct buf *rows = &x->whole;
    rows->n = 0;
    mutation_begin(rows, x->log, change.created, x->key);
    size_t empty = rows->n;
    for (struct op op = {.kind = OP_ROW}; op.kind != OP_END;) {
        TRY(op_next(&ops, &op));
        if (op.kind == OP_ROW && tells_of(t, key, op.body))
            op_put_row(rows, op.ck, op.body);
    }
    if (rows->n == empty || is_attached(x, buf_bytes(rows)))
        return OK;
    TRY(mutation_validate(buf_bytes(rows)));
    buf_lstr(&x->attached, buf_bytes(rows));
    return OK;
}

static bool has_room(const struct mending *x)
{
    return x->attached.n < ATTACHED_BYTES_MAX;
}

/* Reads the next rows of the log, or writes the mutation if all are there. */
static void read_or_write(struct mending *x)
{
    while (x->left == 0 && x->end < times_count(x) && has_room(x))
        take_next_times(x);
    for (uint32_t left = x->left; left; left &= left - 1) {
        struct message_read *r = &x->reads[first_of(left)];
        r->position = (struct read_position){0};
        send_read(x, r, first_of(left), &x->command);
    }
    if (x->left)
        return;
    x->whole.n = 0;
    attached_put(&x->whole, buf_bytes(&x->mutation), buf_bytes(&x->attached));
    x->write.head.sender = &x->sender;
    x->write.mutation = buf_bytes(&x->whole);
    send_write(&x->m, &x->write, x->out);
}

/* Returns an error only when no read is out any more. */
static err_t take_log_chunk(struct mending *x, struct message_read *r, err_t err)
{
    uint16_t source = (uint16_t)(r - x->reads);
    bool is_gone = err == ERR_NOT_FOUND || err == ERR_STALE; /* the log was dropped or truncated */
    if (x->err == OK && !is_gone) {
        x->err = err == OK ? attach_chunk(x, buf_bytes(&r->result)) : err;
        x->failed = source;
    }
    if (x->err == OK && !is_gone && r->more && has_room(x)) {
        send_read(x, r, source, &x->command);
        return OK;
    }
    x->left &= ~bit(source);
    if (x->left) {
        note_awaited(&x->m, first_of(x->left));
        return OK;
    }
    if (x->err == OK)
        read_or_write(x);
    else
        note_awaited(&x->m, x->failed);
    return x->err;
}

/* --- Mutations -------------------------------------------------------------------------------- */

static err_t begin_mutation(struct mending *x)
{
    x->times.n = x->attached.n = x->first = x->end = x->left = 0;
    if (x->log)
        TRY(find_times(x));
    read_or_write(x);
    return OK;
}

static void end_mutation(struct mending *x)
{
    if (x->copy.more)
        send_read(x, &x->copy, first_of(x->m.sources), x->copied);
    else
        finish(x, OK);
}

static err_t take_copied_chunk(struct mending *x)
{
    x->mutation.n = 0;
    TRY(result_diff(x->copied, x->m.env->now.wall, buf_bytes(&x->copy.result), BYTES_NULL,
                    &x->mutation));
    if (x->mutation.n == 0) {
        end_mutation(x);
        return OK;
    }
    TRY(mutation_validate(buf_bytes(&x->mutation)));
    return begin_mutation(x);
}

static void take_reply(struct sender *sender, struct message *m)
{
    struct mending *x = container_of(sender, struct mending, sender);
    err_t err = m->err;
    /* A peer that never gets on is not asked for ever. */
    if (err == OK && m->verb == VERB_READ && x->m.deadline.us &&
        x->m.deadline.us <= x->m.env->now.mono.us)
        err = ERR_TIMED_OUT;
    if (m != &x->copy.head && m != &x->write.head)
        err = take_log_chunk(x, container_of(m, struct message_read, head), err);
    else if (err == OK && m == &x->copy.head)
        err = take_copied_chunk(x);
    else if (err == OK)
        end_mutation(x);
    if (err != OK)
        finish(x, err);
}

/* Takes the table of the view, which it keeps. Returns NULL, and w, if the view has none. */
static struct mending *mending_new(const struct mend *m, struct message_write *w,
                                   struct message_queue *out)
{
    struct mending *x = xcalloc(1, sizeof *x + m->all->count * sizeof *x->reads);
    x->sender.reply = take_reply;
    x->m = *m;
    x->all = *m->all;
    x->m.all = &x->all;
    x->m.view = view_ref(m->view);
    x->m.table = schema_table_by_id(m->view->schema, &m->table->id);
    x->out = out;
    x->asked = w;
    arena_init(&x->arena, 0);
    arena_init(&x->copy.arena, 0);
    for (uint16_t i = 0; i < x->all.count; i++)
        arena_init(&x->reads[i].arena, 0);
    if (x->m.table == NULL) {
        finish(x, ERR_NOT_FOUND);
        return NULL;
    }
    if (x->m.table->options.changes.enabled)
        x->log = cdc_log_of(m->view->schema, x->m.table);
    return x;
}

void mend_send(const struct mend *m, struct message_write *w, struct message_queue *out)
{
    if (!m->table->options.changes.enabled) {
        send_write(m, w, out);
        return;
    }
    struct mending *x = mending_new(m, w, out);
    if (x == NULL)
        return;
    buf_put_bytes(&x->mutation, w->mutation);
    err_t err = begin_mutation(x);
    if (err != OK)
        finish(x, err);
}

void mend_copy(const struct mend *m, const struct read_command *rows, struct message_write *w,
               struct message_queue *out)
{
    struct mending *x = mending_new(m, w, out);
    if (x == NULL)
        return;
    x->copied = rows;
    send_read(x, &x->copy, first_of(m->sources), rows);
}
