/* See ceiling.h. */
#include "server/paxos/ceiling.h"

#include "cql/types/value.h"
#include "server/parts/damage.h"
#include "server/paxos/cells.h"
#include "storage/cursor.h"

enum {
    /* The next ceiling is written before the last one is reached, so that nobody waits for it. */
    EARLY_US = 2 * 1000 * 1000,
    CLOCKS_US = 10 * 1000 * 1000, /* that clocks may be apart */
    READ_BYTES_MAX = 4096,
};

/* Ticks of 100 ns between 1582, when time UUIDs begin, and 1970. */
#define TICKS_1970 INT64_C(122192928000000000)

static const uint8_t no_table[16];

static const struct table *table_of(const struct ceiling *c)
{
    return cells_own_table(c->shard->host.schema);
}

static void raise_floor(struct ceiling *c, int64_t us)
{
    c->floor = ballot_max(c->floor, (struct ballot){us, UINT64_MAX});
}

static err_t take_ceiling_row(struct ceiling *c, struct bytes body)
{
    struct row row;
    TRY(row_decode(body, &row));
    const struct column *column = table_column(table_of(c), bytes_str("in_progress_ballot"));
    struct cell_iter cells = row_cells(&row);
    struct cell cell;
    while (cell_next(&cells, &cell)) {
        if (cell.column_id != column->id || cell.value.n != 16)
            continue;
        c->stamp = cell.timestamp;
        raise_floor(c, (uuid_ticks(cell.value) - TICKS_1970) / 10);
    }
    return cells.cur.bad ? ERR_CORRUPT : OK;
}

static const char row_key[] = "promises", lost_key[] = "promises-lost";

static err_t keep_lost(const struct ceiling *c, int64_t us)
{
    uint8_t value[8];
    store_be64(value, (uint64_t)us);
    return store_state_put(c->shard->store, bytes_str(lost_key), bytes_of(value, sizeof value));
}

void ceiling_begin(struct ceiling *c, struct shard *s)
{
    c->shard = s;
    if (!store_is_rebuilding(s->store))
        return;
    raise_floor(c, (store_damaged_s(s->store) + 1) * 1000 * 1000 + CLOCKS_US);
    c->lost_us = c->floor.us;
    /* If that fails it is tried again before the first vote. */
    err_t err = keep_lost(c, c->lost_us);
    (void)err;
}

static err_t take_lost(struct ceiling *c, struct arena *a)
{
    struct bytes v;
    if (c->lost_us)
        return keep_lost(c, c->lost_us);
    err_t err = store_state_get(c->shard->store, bytes_str(lost_key), a, &v);
    if (err == OK && v.n == 8)
        raise_floor(c, (int64_t)load_be64(v.p));
    return err == ERR_NOT_FOUND ? OK : err;
}

/* A row that was damaged and given up was no higher than the clock then allowed. */
static err_t take_damaged(struct ceiling *c, struct arena *a)
{
    struct bytes v;
    err_t err = store_state_get(c->shard->store, bytes_str(DAMAGE_PROMISES_KEY), a, &v);
    if (err == OK && v.n == 8)
        raise_floor(c, ((int64_t)load_be64(v.p) + 1) * 1000 * 1000 + CEILING_AHEAD_US_MAX);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* A floor that is an hour ahead is of a clock that was wrong. No ballot would pass it, so when all
 * who had a promise of the last process have long given up it comes down to what that can have
 * promised until the start, by the clock of today: that of the start may have been wrong, too. */
static struct ballot floor_now(struct ceiling *c)
{
    const struct now *now = &c->shard->host.now;
    bool is_wrong = c->floor.us > now->wall.us + BALLOT_AHEAD_US_MAX;
    int64_t since_us = now->mono.us - c->read_at.us;
    if (is_wrong && c->is_read && since_us > PROMISE_WANTED_US_MAX) {
        c->floor.us = now->wall.us - since_us + CLOCKS_US;
        err_t err = keep_lost(c, c->floor.us); /* else the next start waits once more */
        (void)err;
    }
    return c->floor;
}

err_t ceiling_floor(struct ceiling *c, struct ballot *floor)
{
    *floor = floor_now(c);
    if (c->is_read)
        return OK;
    struct bytes key = bytes_str(row_key);
    struct read_budget budget = {
        .rows_max = 1, .bytes_max = READ_BYTES_MAX, .scanned_max = UINT32_MAX};
    struct cursor rows = {0};
    struct arena a;
    arena_init(&a, 0);
    cursor_aim(&rows, c->shard->store, read_command_of_partition(table_of(c), &key, 0), budget, 1);
    err_t err = cursor_next(&rows) ? take_ceiling_row(c, rows.row.op.body) : rows.err;
    if (err == OK)
        err = take_lost(c, &a);
    if (err == OK)
        err = take_damaged(c, &a);
    cursor_close(&rows);
    arena_free(&a);
    c->is_read = err == OK;
    c->read_at = c->shard->host.now.mono;
    *floor = floor_now(c);
    return err;
}

bool ceiling_covers(const struct ceiling *c, struct ballot promise)
{
    return promise.us <= c->shard->host.now.wall.us + PROMISE_AHEAD_US_MAX;
}

static err_t write_row(struct ceiling *c, int64_t us, uint64_t *seq)
{
    const struct table *t = table_of(c);
    struct buf mutation = {0}, body = {0}, ck = {0};
    struct row_builder b;
    uint8_t uuid[16];
    /* The newest counts, also where an older one was higher as the clock was wrong. */
    int64_t stamp = us > c->stamp ? us : c->stamp + 1;
    const struct column *table_id = table_ck(t, 0);
    uuid_of_ticks(us * 10 + TICKS_1970, 0, uuid);
    type_key_encode(table_id->type, bytes_of(no_table, sizeof no_table), table_id->desc, &ck);
    row_begin(&b, &body, stamp, LIVENESS_NONE, DELETION_NONE);
    struct cell cell = cells_make(t, "in_progress_ballot", stamp, bytes_of(uuid, sizeof uuid));
    row_put_cell(&b, &cell);
    mutation_begin(&mutation, t, c->shard->host.now.wall, bytes_str(row_key));
    op_put_row(&mutation, buf_bytes(&ck), buf_bytes(&body));
    /* One small row every few seconds need not wait for a flush. */
    err_t err = store_write_as(
        c->shard->store, buf_bytes(&mutation),
        (struct write_options){WRITE_CLASS_FOR_READ_CONTINUED, true, .source = SOURCE_NEW}, seq,
        NULL);
    if (err == OK)
        c->stamp = stamp;
    buf_free(&mutation);
    buf_free(&body);
    buf_free(&ck);
    return err;
}

/* The row replaces that of the last process, which a seal at the present time may be below. */
static err_t write_ceiling(struct ceiling *c, int64_t us)
{
    uint64_t written = 0;
    TRY(write_row(c, us > c->floor.us ? us : c->floor.us, &written));
    c->before = c->last;
    c->last.us = us;
    c->last.seq = written;
    return OK;
}

uint64_t ceiling_seq(const struct ceiling *c, struct ballot b)
{
    if (ballot_compare(b, c->floor) <= 0)
        return 0;
    return b.us <= c->before.us ? c->before.seq : c->last.seq;
}

err_t ceiling_raise(struct ceiling *c, struct ballot promise, uint64_t *seq)
{
    if (promise.us + EARLY_US > c->last.us)
        TRY(write_ceiling(c, promise.us + CEILING_ABOVE_US));
    uint64_t needed = ceiling_seq(c, promise);
    if (needed > *seq)
        *seq = needed;
    return OK;
}

/* --- What is refused for all partitions ------------------------------------------------------- */

err_t ceiling_refuse(struct ceiling *c, struct ballot b)
{
    if (ballot_compare(b, ceiling_refused(c)) <= 0 || !ceiling_covers(c, b))
        return OK;
    if (b.us > c->floor.us && b.us > c->last.us)
        TRY(write_ceiling(c, b.us));
    c->refused = b;
    c->refused_at = c->shard->host.now.mono;
    return OK;
}

/* If the clock was wrong by an hour or more that ends when nobody can want an older promise any
 * more. */
struct ballot ceiling_refused(struct ceiling *c)
{
    const struct now *now = &c->shard->host.now;
    if (c->refused.us > now->wall.us + BALLOT_AHEAD_US_MAX &&
        now->mono.us > c->refused_at.us + PROMISE_WANTED_US_MAX)
        c->refused = (struct ballot){0};
    return c->refused;
}
