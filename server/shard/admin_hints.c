/* Hints that wait in a shard: counted for an operator, or dropped. They are counted by reading the
 * table, which is no hot path: nothing need be kept in step. */
#include "repair/local.h"
#include "server/shard/admin_call.h"
#include "server/shard/shard.h"

enum {
    CHUNK_ROWS = 2000,
    CHUNK_BYTES = 256 * 1024,
    /* Of one answer: the shard does nothing else meanwhile. */
    CHUNKS_MAX = 50,
    COUNTED_MAX = 100 * 1000,
    COUNTED_MIN = 100, /* of each node */
};

static const struct slice whole[] = {{{(const uint8_t *)"", 0}, {(const uint8_t *)"\xff", 1}}};

/* A walk over the hints; positions live in two arenas in turn. */
struct walk {
    struct shard *shard;
    const struct table *table;
    struct read_position at;
    struct arena arenas[2];
    uint8_t side;
    struct buf rows;
    bool more;
};

static void walk_begin(struct walk *w, struct shard *s)
{
    *w = (struct walk){.shard = s, .table = local_hints_table(s->host.schema)};
    arena_init(&w->arenas[0], 0);
    arena_init(&w->arenas[1], 0);
    w->more = w->table != NULL;
}

static void walk_end(struct walk *w)
{
    buf_free(&w->rows);
    arena_free(&w->arenas[0]);
    arena_free(&w->arenas[1]);
}

/* The next rows into w->rows; partition_limit 1: only the first of each target. */
static err_t walk_next(struct walk *w, uint32_t partition_limit)
{
    struct read_command c = {.table = w->table,
                             .now_s = wall_s(w->shard->host.now.wall),
                             .is_range = true,
                             .start = {INT64_MIN},
                             .start_inclusive = true,
                             .end = {INT64_MAX},
                             .slices = whole,
                             .slices_count = 1,
                             .bodies_unneeded = true,
                             .partition_limit = partition_limit};
    struct read_budget budget = {
        .rows_max = CHUNK_ROWS, .bytes_max = CHUNK_BYTES, .scanned_max = 4 * CHUNK_ROWS};
    uint64_t seq;
    w->rows.n = 0;
    w->side ^= 1;
    arena_reset(&w->arenas[w->side]);
    return store_read(w->shard->store, &c, &w->at, &budget, &w->arenas[w->side], &w->rows, &w->more,
                      &seq);
}

/* --- Counting --------------------------------------------------------------------------------- */

static struct bytes uuid_text(const uint8_t *b, struct arena *a)
{
    struct buf t = buf_in(a);
    for (int i = 0; i < 16; i++)
        buf_printf(&t, "%s%02x", i == 4 || i == 6 || i == 8 || i == 10 ? "-" : "", b[i]);
    return buf_bytes(&t);
}

/* When the hint under that clustering key was written; 0: it is none. */
static int64_t time_of(const struct table *hints, struct bytes ck, struct arena *a)
{
    struct bytes id;
    struct cur c = cur_of(ck);
    const struct column *column = table_ck(hints, 0);
    bool good = type_key_decode(column->type, column->desc, &c, a, &id) == OK && id.n == 16;
    return good ? local_id_time(id.p).us : 0;
}

struct count {
    uint64_t hints;
    int64_t first_us, last_us;
    bool more;
};

static err_t count_rows(const struct table *hints, struct bytes rows, struct count *n)
{
    struct result_iter it = result_iter(rows);
    struct bytes pk;
    struct cur ops;
    struct arena a;
    err_t err = OK;
    arena_init(&a, 0);
    while (err == OK && result_next(&it, &pk, &ops)) {
        struct op op = {.kind = OP_PARTITION_DELETION};
        while ((err = op_next(&ops, &op)) == OK && op.kind != OP_END) {
            if (op.kind != OP_ROW)
                continue;
            int64_t us = time_of(hints, op.ck, &a);
            if (n->hints++ == 0)
                n->first_us = us;
            n->last_us = us;
        }
        result_leave(&it, &ops);
    }
    arena_free(&a);
    return err == OK && it.cur.bad ? ERR_CORRUPT : err;
}

/* The hints of one node from the first, or reversed from the last, up to so many. */
static err_t count_target(struct shard *s, const struct table *hints, struct bytes id,
                          uint32_t rows_max, bool reversed, struct count *n)
{
    struct read_command c = {.table = hints,
                             .now_s = wall_s(s->host.now.wall),
                             .keys = &id,
                             .keys_count = 1,
                             .slices = whole,
                             .slices_count = 1,
                             .reversed = reversed,
                             .bodies_unneeded = true};
    struct read_position at = {0};
    struct arena arenas[2];
    struct buf rows = {0};
    err_t err = OK;
    n->more = true;
    arena_init(&arenas[0], 0);
    arena_init(&arenas[1], 0);
    for (int i = 0; err == OK && n->more && n->hints < rows_max && i < CHUNKS_MAX; i++) {
        uint64_t left = rows_max - n->hints, seq;
        struct read_budget budget = {.rows_max = left < CHUNK_ROWS ? (uint32_t)left : CHUNK_ROWS,
                                     .bytes_max = CHUNK_BYTES,
                                     .scanned_max = 4 * CHUNK_ROWS};
        rows.n = 0;
        arena_reset(&arenas[i & 1]);
        err = store_read(s->store, &c, &at, &budget, &arenas[i & 1], &rows, &n->more, &seq);
        if (err == OK)
            err = count_rows(hints, buf_bytes(&rows), n);
    }
    buf_free(&rows);
    arena_free(&arenas[0]);
    arena_free(&arenas[1]);
    return err;
}

/* Adds {"hints", "oldest_us", "newest_us", "more"} of a node that has some. */
static err_t put_target(struct shard *s, const struct table *hints, struct bytes id,
                        uint32_t rows_max, json_t *all)
{
    struct count n = {0}, last = {0};
    struct arena a;
    TRY(count_target(s, hints, id, rows_max, false, &n));
    if (n.hints == 0)
        return OK;
    if (n.more)
        TRY(count_target(s, hints, id, 1, true, &last));
    arena_init(&a, 0);
    json_object_set_new(all, arena_cstr(&a, uuid_text(id.p, &a)),
                        json_pack("{s:I,s:I,s:I,s:b}", "hints", (json_int_t)n.hints, "oldest_us",
                                  (json_int_t)n.first_us, "newest_us",
                                  (json_int_t)(last.hints ? last.first_us : n.last_us), "more",
                                  (int)n.more));
    arena_free(&a);
    return OK;
}

/* Appends the 16 bytes of each node that has hints. */
static err_t find_targets(struct walk *w, struct buf *out)
{
    err_t err = OK;
    for (int i = 0; err == OK && w->more && i < CHUNKS_MAX; i++) {
        err = walk_next(w, 1);
        struct result_iter it = result_iter(buf_bytes(&w->rows));
        struct bytes pk;
        struct cur ops;
        while (err == OK && result_next(&it, &pk, &ops)) {
            if (pk.n == 16)
                buf_put_bytes(out, pk);
            err = result_skip(&it, &ops);
        }
    }
    return err;
}

/* {"targets": {host id: {"hints", "oldest_us", "newest_us": wall clock, "more": true if there are
 * more hints than were counted}}, "partial": true if there may be other nodes} */
void admin_hints(struct shard *s, struct message_admin *m)
{
    struct walk w;
    struct buf ids = {0};
    json_t *all = json_object();
    walk_begin(&w, s);
    err_t err = find_targets(&w, &ids);
    size_t count = ids.n / 16;
    uint32_t each = count ? (uint32_t)(COUNTED_MAX / count) : 0;
    for (size_t i = 0; err == OK && i < count; i++)
        err = put_target(s, w.table, bytes_of(ids.p + 16 * i, 16),
                         each > COUNTED_MIN ? each : COUNTED_MIN, all);
    m->result = json_pack("{s:o,s:b}", "targets", all, "partial", (int)w.more);
    buf_free(&ids);
    walk_end(&w);
    message_reply(&s->out, &m->head, err);
}

/* --- Dropping --------------------------------------------------------------------------------- */

static bool is_wanted(const json_t *args, struct bytes id, struct arena *a)
{
    const json_t *hosts = json_object_get(args, "hosts");
    if (hosts == NULL)
        return true;
    struct bytes name = uuid_text(id.p, a);
    for (size_t i = 0; i < json_array_size(hosts); i++)
        if (bytes_equal_str(name, json_string_value(json_array_get(hosts, i))))
            return true;
    return false;
}

static err_t drop_rows(struct walk *w, const json_t *args, json_int_t *dropped)
{
    struct result_iter it = result_iter(buf_bytes(&w->rows));
    struct now now = w->shard->host.now;
    struct bytes pk;
    struct cur ops;
    struct arena a;
    err_t err = OK;
    arena_init(&a, 0);
    while (err == OK && result_next(&it, &pk, &ops)) {
        if (pk.n == 16 && is_wanted(args, pk, &a)) {
            struct uuid id;
            struct buf b = buf_in(&a);
            uint64_t seq;
            memcpy(id.b, pk.p, 16);
            hint_put_removal_all(&b, w->table, &id, now.wall.us, now.wall);
            err = store_write(w->shard->store, buf_bytes(&b), true, &seq);
            ++*dropped;
        }
        if (err == OK)
            err = result_skip(&it, &ops);
    }
    arena_free(&a);
    return err;
}

/* args: {"hosts": [host ids]}, or without: of all nodes. Result {"targets": nodes whose hints were
 * dropped}. */
void admin_truncate_hints(struct shard *s, struct message_admin *m)
{
    struct walk w;
    err_t err = OK;
    json_int_t dropped = 0;
    walk_begin(&w, s);
    for (int i = 0; err == OK && w.more && i < CHUNKS_MAX; i++) {
        err = walk_next(&w, 1);
        if (err == OK)
            err = drop_rows(&w, m->args, &dropped);
    }
    walk_end(&w);
    m->result = json_pack("{s:I}", "targets", dropped);
    message_reply(&s->out, &m->head, err);
}
