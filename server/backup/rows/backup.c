/* See backup.h. Each question is a task, which owns all memory that is lent for it. It is answered
 * once, and lives until every message of it is back. */
#include "server/backup/rows/backup.h"

#include "cql/base/backoff.h"
#include "cql/base/list.h"
#include "server/coord/import.h"
#include "server/shard/shard.h"
#include "storage/jobs/restore_map.h"

#include <stdlib.h>

enum {
    PIECE_BYTES = 1024 * 1024,
    PIECE_BYTES_MAX = 8 * 1024 * 1024,
    ROWS_A_CHUNK = 2000,
    BATCH_BYTES = 256 * 1024,
    BATCH_MUTATIONS = 1000,
    TRIES_MAX = 5,
    WAIT_US = 20 * 1000 * 1000
};

static const struct backoff retry_pauses = {100 * 1000, 1000 * 1000, false};

struct task {
    struct sender sender;
    struct list item;
    struct backup *b;
    struct message_admin *ask; /* NULL once it is answered */
    const struct table *table;
    struct view *view; /* keeps the table */
    struct arena arena;
    /* READ */
    struct backup_read *piece;
    struct coord_read *read;
    struct read_command command;
    struct read_position position;
    struct buf body;
    bool is_open, is_full; /* a partition is begun; the piece is at its end */
    bool has_rows;         /* the piece is not empty */
    struct buf passed;     /* the lower bound of the partition's last range tombstone */
    /* With a sum, tombstones are read too, and a partition may have nothing for the piece. */
    struct read_sum sum;
    size_t partition_at, ops_at; /* in the piece */
    bool is_dead;                /* the partition has been taken out again */
    bool has_deletion;           /* an earlier chunk would have had the partition's */
    /* WRITE */
    struct backup_write *source;
    struct restore_map map;
    struct coord_write write;
    struct arena batch;
    size_t at, next; /* in the rows: where the batch begins, and ends */
    uint64_t rows;   /* in it */
    uint32_t tries;
    struct mono_us retry_at; /* 0: it does not wait for that */
    /* SCHEMA */
    struct message_change change;
};

struct backup {
    struct part part;
    struct shard *shard;
    struct list tasks;
};

void backup_read_free(struct backup_read *x)
{
    buf_free(&x->at.pk);
    buf_free(&x->at.ck);
    buf_free(&x->rows);
}

const struct table *backup_find_table(const struct schema *s, const struct backup_table *named)
{
    const struct table *t = admin_find_table(s, named->name);
    return t && uuid_equal(&t->id, &named->id) && table_traits(t)->is_in_backups ? t : NULL;
}

struct backup_table backup_table_of(const struct table *t, struct arena *a)
{
    struct bytes name = arena_printf(a, "%.*s.%.*s", BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
    return (struct backup_table){(const char *)name.p, t->id};
}

/* A transactional table is written at QUORUM, whichever level its clients ask for. */
uint16_t backup_level_of(const struct table *t, uint16_t cl)
{
    return t->options.transactional_mode == TRANSACTIONAL_FULL && cl != CL_ALL ? CL_QUORUM : cl;
}

static struct coord_env *env_of(const struct task *t)
{
    return &t->b->shard->host.coord;
}

static void answer(struct task *t, err_t err)
{
    struct message_admin *m = t->ask;
    t->ask = NULL;
    if (err == OK && m->result == NULL)
        m->result = json_object();
    message_reply(&t->b->shard->out, &m->head, err);
}

static void task_free(struct task *t)
{
    ensure(t->ask == NULL);
    list_remove(&t->item);
    t->map.columns = NULL; /* both are borrowed */
    t->map.dropped_us = NULL;
    restore_map_free(&t->map);
    buf_free(&t->body);
    buf_free(&t->passed);
    read_sum_free(&t->sum);
    arena_free(&t->arena);
    arena_free(&t->batch);
    if (t->view)
        view_unref(t->view);
    free(t);
}

/* --- Reading ---------------------------------------------------------------------------------- */

/* Returns the timestamp that a canonical row has as its base. */
static int64_t own_base(const struct row *row)
{
    struct cell_iter it = row_cells(row);
    struct cell c;
    if (row->marker.timestamp != TIMESTAMP_NONE)
        return row->marker.timestamp;
    return cell_next(&it, &c) ? c.timestamp : row->deletion.timestamp;
}

static bool has_only_known_cells(const struct table *t, const struct row *row)
{
    struct cell_iter it = row_cells(row);
    struct cell c;
    while (cell_next(&it, &c))
        if (table_column_by_id(t, c.column_id) == NULL)
            return false;
    return !it.cur.bad;
}

/* Gives the row its own time as the base, so that equal rows are equal bytes. Cells of columns that
 * the schema lacks are left out: a restored table may give their ids to other columns. */
static err_t make_canonical(struct task *t, struct bytes *body)
{
    struct row row;
    struct cell c;
    struct row_builder b;
    TRY(row_decode(*body, &row));
    int64_t base = own_base(&row);
    bool is_known = has_only_known_cells(t->table, &row);
    if (base == row.base_timestamp && is_known)
        return OK;
    /* The replicas may know a newer column. The sum has its cells, and the piece lacks them. */
    if (!is_known && t->piece->sum)
        t->piece->sum->until_s = 0;
    struct cell_iter it = row_cells(&row);
    t->body.n = 0;
    row_begin(&b, &t->body, base, row.marker, row.deletion);
    while (cell_next(&it, &c))
        if (table_column_by_id(t->table, c.column_id))
            row_put_cell(&b, &c);
    *body = buf_bytes(&t->body);
    return it.cur.bad ? ERR_CORRUPT : OK;
}

static void set_bytes(struct buf *b, struct bytes v)
{
    b->n = 0;
    buf_put_bytes(b, v);
}

void backup_position_copy(struct backup_position *to, const struct backup_position *from)
{
    to->begun = from->begun;
    to->partition_done = from->partition_done;
    to->rows_begun = from->rows_begun;
    set_bytes(&to->pk, buf_bytes(&from->pk));
    set_bytes(&to->ck, buf_bytes(&from->ck));
}

/* Every eighth partition may end a piece, always the same ones: behind a change the pieces are soon
 * those of before. */
static bool ends_behind(const struct task *t)
{
    const struct backup_read *x = t->piece;
    return x->rows.n >= PIECE_BYTES && !t->is_dead &&
           token_of_key(buf_bytes(&x->at.pk)).value % 8 == 0;
}

static void end_piece(struct task *t, bool partition_done, bool *want_more)
{
    t->piece->at.partition_done = partition_done;
    t->is_full = true;
    *want_more = false;
}

static void end_partition(struct task *t)
{
    struct backup_read *x = t->piece;
    t->is_open = false;
    t->is_dead = x->sum && x->rows.n == t->ops_at;
    if (t->is_dead)
        x->rows.n = t->partition_at;
    else
        op_put_end(&x->rows);
}

static void begin_partition(struct task *t, struct bytes pk)
{
    struct backup_read *x = t->piece;
    t->is_open = true;
    t->has_deletion = x->at.begun && bytes_equal(pk, buf_bytes(&x->at.pk));
    t->partition_at = x->rows.n;
    result_begin_partition(&x->rows, pk);
    t->ops_at = x->rows.n;
    if (x->sum)
        read_sum_begin_partition(&t->sum, pk);
    set_bytes(&x->at.pk, pk);
    x->at.ck.n = t->passed.n = 0;
    x->at.begun = true;
    x->at.rows_begun = false;
}

static void put_deletion(struct task *t, const struct op *op)
{
    struct buf *out = &t->piece->rows;
    if (op->kind == OP_PARTITION_DELETION) {
        op_put_partition_deletion(out, op->deletion);
    } else {
        op_put_range_tombstone(out, op->lower, op->upper, op->deletion);
        set_bytes(&t->passed, op->lower);
    }
}

/* A partition goes on in another chunk. Deletions must stand before rows, so it is begun again if
 * the chunk has some. A partition of nothing but range tombstones can end a piece only here. */
static void go_on_in_partition(struct task *t, struct cur ops, bool *want_more)
{
    struct backup_read *x = t->piece;
    struct op op;
    t->has_deletion = true;
    if (x->sum || op_next(&ops, &op) != OK || op.kind == OP_ROW || op.kind == OP_END)
        return;
    if (x->rows.n >= PIECE_BYTES_MAX &&
        bytes_compare(buf_bytes(&t->passed), buf_bytes(&x->at.ck)) > 0) {
        set_bytes(&x->at.ck, buf_bytes(&t->passed));
        x->at.rows_begun = true;
        end_piece(t, false, want_more);
        return;
    }
    op_put_end(&x->rows);
    result_begin_partition(&x->rows, buf_bytes(&x->at.pk));
}

static err_t take_row(struct task *t, const struct op *op, bool *want_more)
{
    struct backup_read *x = t->piece;
    struct bytes body = op->body;
    if (x->sum)
        TRY(read_sum_keep_live(&t->sum, &body));
    bool is_dead = x->sum && body.n == 0;
    if (!is_dead)
        TRY(make_canonical(t, &body));
    /* A partition in it is to fit into one mutation; static rows cannot come later. */
    if (op->kind == OP_ROW && !is_dead && t->has_rows && x->rows.n + body.n > PIECE_BYTES_MAX) {
        end_piece(t, false, want_more);
        return OK;
    }
    if (op->kind == OP_ROW) {
        set_bytes(&x->at.ck, op->ck);
        x->at.rows_begun = true;
    }
    if (!is_dead && op->kind == OP_ROW)
        op_put_row(&x->rows, op->ck, body);
    else if (!is_dead)
        op_put_static_row(&x->rows, body);
    t->has_rows |= !is_dead;
    x->rows_count += !is_dead && op->kind == OP_ROW;
    return x->sum ? read_sum_add(&t->sum, op) : OK;
}

static err_t take_ops(struct task *t, struct cur *ops, bool *want_more)
{
    struct backup_read *x = t->piece;
    struct op op;
    for (;;) {
        TRY(op_next(ops, &op));
        if (op.kind == OP_END)
            return OK;
        if (op.kind == OP_ROW || op.kind == OP_STATIC_ROW)
            TRY(take_row(t, &op, want_more));
        else if (x->sum == NULL)
            put_deletion(t, &op);
        else if (op.kind == OP_RANGE_TOMBSTONE || !t->has_deletion)
            TRY(read_sum_add(&t->sum, &op));
        if (t->is_full)
            return OK;
    }
}

static err_t consume(void *ctx, struct bytes result, bool more, bool *want_more)
{
    struct task *t = ctx;
    struct result_iter it = result_iter(result);
    struct bytes pk;
    struct cur ops;
    (void)more;
    while (!t->is_full && result_next(&it, &pk, &ops)) {
        bool same = t->is_open && bytes_equal(pk, buf_bytes(&t->piece->at.pk));
        if (!same && t->is_open) {
            end_partition(t);
            if (ends_behind(t)) {
                end_piece(t, true, want_more);
                return OK;
            }
        }
        if (!same)
            begin_partition(t, pk);
        else
            go_on_in_partition(t, ops, want_more);
        if (t->is_full)
            return OK;
        TRY(take_ops(t, &ops, want_more));
        result_leave(&it, &ops);
    }
    return it.cur.bad ? ERR_CORRUPT : OK;
}

static uint32_t rows_wanted(void *ctx)
{
    (void)ctx;
    return ROWS_A_CHUNK;
}

static void begin(struct backup *b, struct message_admin *m);

/* A new task reads the next range, while this one waits for replicas that were not needed. */
static void hand_on(struct task *t)
{
    struct message_admin *m = t->ask;
    t->ask = NULL;
    begin(t->b, m);
}

/* True if the piece goes on in the next range. */
static bool end_range(struct task *t)
{
    struct backup_read *x = t->piece;
    if (t->is_open)
        end_partition(t);
    if (x->sum)
        read_sum_end(&t->sum);
    if (t->is_full)
        return false;
    x->at.begun = false;
    return ++x->range < x->ranges_count && !ends_behind(t);
}

static void read_moved(struct task *t, enum coord_progress progress)
{
    if (progress == COORD_WAIT)
        return;
    if (t->ask) {
        /* The text is in the task's arena, which is freed before the asker reads it. */
        struct fail fail = {.arena = &t->arena};
        err_t err = coord_read_err(t->read, &fail);
        if (err != OK && fail.message.n)
            fail_set(&t->ask->fail, err, "%.*s", BYTES_FMT(fail.message));
        if (err == OK && end_range(t))
            hand_on(t);
        else
            answer(t, err);
    }
    if (progress != COORD_ENDED)
        return;
    coord_read_end(t->read);
    task_free(t);
}

static void begin_read(struct task *t)
{
    struct shard *s = t->b->shard;
    struct backup_read *x = t->piece;
    t->has_rows = x->rows.n > 0;
    t->command = read_command_of_table(t->table, wall_s(s->host.now.wall));
    t->command.start = x->ranges[x->range].after;
    t->command.start_inclusive = false;
    t->command.end = x->ranges[x->range].to;
    t->command.want_static = true;
    t->command.with_tombstones = x->keeps_tombstones || x->sum;
    if (x->sum)
        read_sum_begin(&t->sum, t->table, t->command.now_s, x->sum);
    t->position = (struct read_position){.set = x->at.begun,
                                         .pk = arena_dup(&t->arena, buf_bytes(&x->at.pk)),
                                         .partition_done = x->at.partition_done,
                                         .rows_begun = x->at.rows_begun,
                                         .ck = arena_dup(&t->arena, buf_bytes(&x->at.ck))};
    uint16_t cl = backup_level_of(t->table, x->cl);
    err_t err = coord_read_check(env_of(t), cl, t->table, &t->ask->fail);
    if (err != OK) {
        answer(t, err);
        task_free(t);
        return;
    }
    struct coord_read_options o = {
        .env = env_of(t),
        .cl = cl,
        .any_tombstones = true,
        .keeps_tombstones = t->command.with_tombstones,
        .command = &t->command,
        .position = &t->position,
        .sink = {.ctx = t, .consume = consume, .rows_wanted = rows_wanted},
        .deadline = {s->host.now.mono.us + WAIT_US},
        .arena = &t->arena,
        .sender = &t->sender,
        .spares = &s->host.spares};
    t->read = coord_read_start(&o, &s->out);
    read_moved(t, coord_read_progress(t->read));
}

/* --- Writing ---------------------------------------------------------------------------------- */

/* The mutations of the next partitions. */
static err_t map_partitions(struct task *t, const struct coord_mutation **out, size_t *count)
{
    struct result_iter it = result_iter(bytes_skip(t->source->rows, t->at));
    struct coord_mutation *all = arena_array(&t->batch, struct coord_mutation, BATCH_MUTATIONS);
    const uint8_t *start = it.cur.p;
    struct bytes pk;
    struct cur ops;
    *out = all;
    *count = 0;
    t->rows = 0;
    while (*count < BATCH_MUTATIONS && it.cur.p - start < BATCH_BYTES &&
           result_next(&it, &pk, &ops)) {
        struct buf m = buf_in(&t->batch);
        TRY(restore_map_put(&t->map, t->table, t->b->shard->host.now.wall, pk, &ops, &m, &t->rows,
                            &t->ask->fail));
        result_leave(&it, &ops);
        TRY(mutation_validate(buf_bytes(&m)));
        all[(*count)++] = (struct coord_mutation){t->table, token_of_key(pk), buf_bytes(&m)};
    }
    t->next = t->at + (size_t)(it.cur.p - start);
    return it.cur.bad ? ERR_CORRUPT : OK;
}

/* A piece of an SSTable is one batch. */
static err_t convert_piece(struct task *t, struct coord_write_options *o)
{
    struct piece_rows rows;
    t->next = t->source->rows.n;
    if (t->at == t->next)
        return OK;
    TRY(import_convert(t->table, t->source->rows, o, &rows, &t->ask->fail));
    if (rows.warning.n && t->ask->result == NULL)
        t->ask->result = json_pack("{s:s#}", "warning", rows.warning.p, (int)rows.warning.n);
    if (t->source->only_checks)
        o->count = 0;
    return OK;
}

static err_t make_batch(struct task *t, struct coord_write_options *o)
{
    if (t->source->map == NULL)
        return convert_piece(t, o);
    err_t err = map_partitions(t, &o->mutations, &o->count);
    return err != ERR_CORRUPT
               ? err
               : fail_set(&t->ask->fail, err, "A backup file of %.*s.%.*s is damaged",
                          BYTES_FMT(t->table->keyspace), BYTES_FMT(t->table->name));
}

static void end_write(struct task *t, err_t err)
{
    if (t->ask)
        answer(t, err);
    task_free(t);
}

static void write_moved(struct task *t, enum coord_progress progress);

static void write_batch(struct task *t)
{
    struct shard *s = t->b->shard;
    struct coord_write_options o = {.env = env_of(t),
                                    .cl = t->source->cl,
                                    .type = "UNLOGGED_BATCH",
                                    .kind = WRITE_IMPORT,
                                    .deadline = {s->host.now.mono.us + WAIT_US},
                                    .arena = &t->batch,
                                    .sender = &t->sender};
    t->retry_at.us = 0;
    arena_reset(&t->batch);
    err_t err = make_batch(t, &o);
    if (err == OK && o.count)
        err = coord_write_start(&t->write, &o, &s->out, &t->ask->fail);
    if (err != OK || o.count == 0)
        end_write(t, err);
    else
        write_moved(t, coord_write_progress(&t->write));
}

/* The next batch begins when all replicas have answered. Writing one again changes nothing. */
static void write_moved(struct task *t, enum coord_progress progress)
{
    if (progress != COORD_ENDED)
        return;
    struct fail fail = {.arena = &t->arena};
    err_t err = coord_write_err(&t->write, &fail);
    coord_write_end(&t->write);
    if (t->ask == NULL) {
        task_free(t);
    } else if (err == OK) {
        t->source->rows_count += t->rows;
        t->at = t->next;
        t->tries = 0;
        write_batch(t);
    } else if (++t->tries < TRIES_MAX) {
        t->retry_at.us =
            t->b->shard->host.now.mono.us + backoff_after_us(retry_pauses, t->tries - 1);
    } else {
        if (fail.err == err)
            fail_set(&t->ask->fail, err, "%.*s", BYTES_FMT(fail.message));
        end_write(t, err);
    }
}

static void begin_write(struct task *t)
{
    if (t->source->map)
        t->map = *t->source->map;
    t->map.body = (struct buf){0}; /* the scratch space is not borrowed */
    t->map.cells = NULL;
    t->map.cells_cap = 0;
    if (t->source->renews_deletions) {
        int64_t now_s = wall_s(t->b->shard->host.now.wall);
        int64_t least_s = table_least_deletion_s(t->table, now_s);
        t->map.least_deletion_s = least_s > now_s ? least_s : now_s;
    }
    t->source->rows_count = 0;
    write_batch(t);
}

/* --- Schema ----------------------------------------------------------------------------------- */

static void begin_change(struct task *t)
{
    const struct backup_schema *x = (const void *)t->ask->data.p;
    t->change = shard_own_change(t->b->shard, &t->sender, &t->arena);
    t->change.text = x->statement;
    t->change.about_roles = x->about_roles;
    t->change.cidr_group = x->cidr_group;
    t->change.is_restore = true;
    t->change.author = x->about_roles ? ROLE_OWNER : ROLE_NOBODY;
    message_push(&t->b->shard->out, &t->change.head);
}

static json_t *warnings_json(const struct buf *warnings)
{
    json_t *list = json_array();
    for (size_t at = 0, n; at < warnings->n; at += 4 + n) {
        n = load_be32(warnings->p + at);
        json_array_append_new(list, json_of_text(bytes_of(warnings->p + at + 4, n)));
    }
    return json_pack("{s:o}", "warnings", list);
}

static void change_reply(struct task *t, err_t err)
{
    if (err == OK)
        t->ask->result = warnings_json(&t->change.warnings);
    else
        fail_set(&t->ask->fail, err, "%.*s", BYTES_FMT(t->change.fail.message));
    end_write(t, err);
}

/* --- A part of the shard ---------------------------------------------------------------------- */

static struct backup *of_part(const struct part *p)
{
    return container_of(p, struct backup, part);
}

static void reply(struct sender *sender, struct message *m)
{
    struct task *t = container_of(sender, struct task, sender);
    struct message_queue *out = &t->b->shard->out;
    if (m == &t->change.head) {
        change_reply(t, m->err);
    } else if (t->read) {
        /* A piece may lie behind any number of tombstones: each answer gets the time, not all. */
        coord_read_extend(t->read, (struct mono_us){t->b->shard->host.now.mono.us + WAIT_US});
        read_moved(t, coord_read_reply(t->read, m, out));
    } else {
        write_moved(t, coord_write_reply(&t->write, m, out));
    }
}

static err_t find_table(struct task *t, const struct uuid *id)
{
    t->view = view_ref(env_of(t)->view);
    t->table = schema_table_by_id(t->view->schema, id);
    return t->table ? OK : fail_set(&t->ask->fail, ERR_NOT_FOUND, "the table has been dropped");
}

static void begin(struct backup *b, struct message_admin *m)
{
    struct task *t = xcalloc(1, sizeof *t);
    t->sender.reply = reply;
    t->b = b;
    t->ask = m;
    arena_init(&t->arena, 0);
    arena_init(&t->batch, 0);
    list_push_back(&b->tasks, &t->item);
    err_t err = b->shard->is_drained ? ERR_CANCELLED : OK;
    if (m->call == ADMIN_BACKUP_READ)
        t->piece = (void *)(uintptr_t)m->data.p;
    else if (m->call == ADMIN_BACKUP_WRITE)
        t->source = (void *)(uintptr_t)m->data.p;
    if (err == OK && m->call != ADMIN_BACKUP_SCHEMA)
        err = find_table(t, t->piece ? &t->piece->table : &t->source->table);
    if (err != OK)
        end_write(t, err);
    else if (t->piece)
        begin_read(t);
    else if (t->source)
        begin_write(t);
    else
        begin_change(t);
}

static bool admin(struct part *p, struct message_admin *m)
{
    if (m->call != ADMIN_BACKUP_READ && m->call != ADMIN_BACKUP_WRITE &&
        m->call != ADMIN_BACKUP_SCHEMA)
        return false;
    if (m->call == ADMIN_BACKUP_READ) {
        struct backup_read *x = (void *)(uintptr_t)m->data.p;
        x->rows.n = 0;
        buf_reserve(&x->rows, PIECE_BYTES + PIECE_BYTES / 8); /* growing would copy it */
        x->rows_count = 0;
    }
    begin(of_part(p), m);
    return true;
}

/* A few times a second is enough: nobody waits for one piece. */
static void tick(struct part *p)
{
    struct backup *b = of_part(p);
    list_for_each_safe(it, tmp, &b->tasks)
    {
        struct task *t = container_of(it, struct task, item);
        if (t->read && coord_read_deadline(t->read).us <= b->shard->host.now.mono.us)
            read_moved(t, coord_read_tick(t->read, &b->shard->out));
        else if (t->retry_at.us && t->retry_at.us <= b->shard->host.now.mono.us)
            write_batch(t);
    }
}

static void drain(struct part *p)
{
    struct backup *b = of_part(p);
    list_for_each_safe(it, tmp, &b->tasks)
    {
        struct task *t = container_of(it, struct task, item);
        /* Control still reads the statement or group of a change, which belongs to the asker. */
        if (t->ask && t->ask->call != ADMIN_BACKUP_SCHEMA)
            answer(t, ERR_CANCELLED);
        if (t->read) {
            coord_read_cancel(t->read);
            read_moved(t, coord_read_progress(t->read));
        } else if (t->retry_at.us) {
            task_free(t);
        }
    }
}

static bool is_idle(const struct part *p)
{
    return list_empty(&of_part(p)->tasks);
}

static void free_part(struct part *p)
{
    ensure(is_idle(p));
    free(of_part(p));
}

static const struct part_calls calls = {
    .admin = admin,
    .tick = tick,
    .drain = drain,
    .is_idle = is_idle,
    .may_leave_hints = true,
    .free = free_part,
};

void backup_new(struct shard *s)
{
    struct backup *b = xcalloc(1, sizeof *b);
    b->part.calls = &calls;
    b->shard = s;
    list_init(&b->tasks);
    shard_add_part(s, &b->part);
}
