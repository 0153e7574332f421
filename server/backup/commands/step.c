/* See step.h. A step works in batches of pieces, whose files are read or written at the same time.
 * It is an admin request of its own, to which no client listens. */
#include "server/backup/commands/step.h"

#include "cql/base/ascii.h"
#include "cql/data/consistency.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/backup_io.h"
#include "server/backup/commands/pace.h"
#include "server/backup/rows/backup.h"

#include <stdlib.h>

enum {
    STEP_US = 2 * 1000 * 1000,
    /* A node refuses more steps than this at a time, which bounds its memory. */
    STEPS_MAX = 8,
    BATCH_PIECES = 8,
    BATCH_BYTES = 8 * 1024 * 1024,
    /* The sizes of pieces that are to be read are not known, and may be 8 MB each. */
    BATCH_PIECES_READ = 4,
};

enum step_kind { STEP_BACKUP, STEP_RESTORE, STEP_REPLAY, STEP_VERIFY };

/* r->args is the request, and r->kept is the reply. */
struct step {
    struct message_bytes *message;
    enum step_kind kind;
    struct mono_us until;
    struct uuid table;
    uint16_t cl;
    /* The batch. */
    struct backup_io io[BATCH_PIECES];
    uint32_t count;
    uint64_t rows;
    struct backup_read read;
    struct backup_write writes[BATCH_PIECES_READ];
    struct restore_map maps[BATCH_PIECES_READ];
    /* Of a replay: how many of the chunk's pieces are written, and their bytes. */
    size_t replayed, replayed_bytes;
};

static void free_step(struct admin_request *r)
{
    struct step *x = r->state;
    for (size_t i = 0; i < BATCH_PIECES; i++)
        backup_io_free(&x->io[i]);
    backup_read_free(&x->read);
    r->admin->backup_steps_count--;
}

/* --- The end ---------------------------------------------------------------------------------- */

static void reply(struct admin_request *r)
{
    struct step *x = r->state;
    add_at(r->kept, "epoch", (json_int_t)r->admin->control->view->epoch);
    json_put(&x->message->reply, r->kept, JSON_COMPACT);
    message_reply(&r->admin->out, &x->message->head, OK);
    admin_request_free(r);
}

static void fail_step(struct admin_request *r, err_t err, struct bytes message, bool may_pass)
{
    json_object_set_new(r->kept, "error", json_of(message.n ? message : bytes_str(err_text(err))));
    json_object_set_new(r->kept, "may_pass", json_boolean(may_pass));
    json_object_set_new(r->kept, "is_unavailable", json_boolean(err == ERR_UNAVAILABLE));
    reply(r);
}

/* These are true if they have ended the step. */
static bool has_io_failed(struct admin_request *r, const struct backup_io *io)
{
    if (io->err != OK)
        fail_step(r, io->err, io->fail.message, io->err == ERR_TIMED_OUT);
    return io->err != OK;
}

static bool has_shard_failed(struct admin_request *r)
{
    for (uint32_t i = 0; i < r->answers_count; i++) {
        err_t err = r->answers[i].head.err;
        if (err == OK)
            continue;
        fail_step(r, err, r->answers[i].fail.message, err != ERR_INVALID && err != ERR_CORRUPT);
        return true;
    }
    return false;
}

/* True if the step goes on now. Otherwise it has ended, or again() is called later. */
static bool may_go_on(struct admin_request *r, size_t bytes, admin_route *again)
{
    const struct step *x = r->state;
    const struct admin *a = r->admin;
    if (a->is_stopping)
        fail_step(r, ERR_CANCELLED, bytes_str("the node is stopping"), true);
    else if (a->now.mono.us >= x->until.us && a->backup_busy_until.us > a->now.mono.us)
        reply(r);
    else
        return backup_pace_allows(r, bytes, x->until, again);
    return false;
}

static void start_io(struct admin_request *r, enum backup_task task, admin_route *then)
{
    struct step *x = r->state;
    for (uint32_t i = 0; i < x->count; i++) {
        backup_io_reset(&x->io[i]);
        x->io[i].task = task;
    }
    admin_do_aside_each(r, r->admin->options.driver->backups, x->io, sizeof *x->io, x->count, then);
}

static size_t batch_bytes(const struct step *x)
{
    size_t bytes = 0;
    for (uint32_t i = 0; i < x->count; i++)
        bytes += x->io[i].bytes.n;
    return bytes;
}

/* Under a limit a batch has one piece, so that the rate is even. */
static bool is_limited(const struct admin_request *r)
{
    return backup_pace_limit(r->admin) > 0 || number_at(r->args, "bytes_max") > 0;
}

static uint16_t next_shard(struct admin *a)
{
    return (uint16_t)(a->backup_turn++ % a->node->topology.shards);
}

static admin_route begin_batch;

static void end_batch(struct admin_request *r, bool is_complete)
{
    struct step *x = r->state;
    json_int_t bytes_max = number_at(r->args, "bytes_max");
    add_at(r->kept, x->kind == STEP_REPLAY ? "replayed" : "rows", (json_int_t)x->rows);
    add_at(r->kept, "bytes", (json_int_t)batch_bytes(x));
    if (is_complete || r->admin->now.mono.us >= x->until.us ||
        (bytes_max > 0 && number_at(r->kept, "bytes") >= bytes_max))
        reply(r);
    else
        begin_batch(r);
}

/* --- Backing up ------------------------------------------------------------------------------- */

static void note_position(struct admin_request *r)
{
    const struct backup_read *p = &((struct step *)r->state)->read;
    json_t *all = json_object_get(r->args, "ranges"), *left = json_array();
    for (size_t i = p->range; i < p->ranges_count; i++)
        json_array_append(left, json_array_get(all, i));
    json_object_set_new(r->kept, "ranges", left);
    json_object_set_new(
        r->kept, "position",
        !p->begun ? json_null()
                  : json_pack("{s:o,s:o,s:b,s:b,s:I}", "pk", json_of_hex(buf_bytes(&p->pk)), "ck",
                              json_of_hex(buf_bytes(&p->ck)), "partition_done", p->partition_done,
                              "rows_begun", p->rows_begun, "token",
                              (json_int_t)token_of_key(buf_bytes(&p->pk)).value));
}

static void batch_stored(struct admin_request *r)
{
    struct step *x = r->state;
    for (uint32_t i = 0; i < x->count; i++)
        if (has_io_failed(r, &x->io[i]))
            return;
    for (uint32_t i = 0; i < x->count; i++) {
        json_array_append_new(json_object_get(r->kept, "pieces"), json_string(x->io[i].name));
        add_at(r->kept, "written", x->io[i].stored_bytes > 0);
        add_at(r->kept, "written_bytes", (json_int_t)x->io[i].stored_bytes);
    }
    note_position(r);
    end_batch(r, x->read.range == x->read.ranges_count);
}

static void store_batch(struct admin_request *r)
{
    struct step *x = r->state;
    if (x->count == 0)
        batch_stored(r);
    else if (may_go_on(r, batch_bytes(x), store_batch))
        start_io(r, IO_PUT, batch_stored);
}

static admin_route piece_came;

static void ask_piece(struct admin_request *r)
{
    struct step *x = r->state;
    admin_ask_shard(r, next_shard(r->admin), ADMIN_BACKUP_READ, NULL, piece_came);
    r->answers[0].data = bytes_of(&x->read, sizeof x->read);
}

static void piece_came(struct admin_request *r)
{
    struct step *x = r->state;
    if (has_shard_failed(r))
        return;
    if (x->read.rows.n) {
        struct buf spare = x->io[x->count].bytes;
        x->io[x->count++].bytes = x->read.rows;
        x->read.rows = spare;
        x->rows += x->read.rows_count;
    }
    if (x->read.range < x->read.ranges_count && x->count < BATCH_PIECES &&
        batch_bytes(x) < BATCH_BYTES && !is_limited(r))
        ask_piece(r);
    else
        store_batch(r);
}

/* --- Restoring and verifying ------------------------------------------------------------------ */

json_t *backup_step_map(const struct restore_map *map)
{
    json_t *columns = json_array(), *dropped = json_array();
    for (uint32_t i = 0; i < map->columns_count; i++) {
        json_array_append_new(columns, json_integer(map->columns[i]));
        json_array_append_new(dropped, json_integer(map->dropped_us[i]));
    }
    return json_pack("{s:o,s:o,s:b,s:b}", "columns", columns, "dropped_us", dropped, "same_columns",
                     map->same_columns, "rows_to_static", map->rows_to_static);
}

static bool take_map(const json_t *map, struct arena *a, struct restore_map *out)
{
    const json_t *columns = json_object_get(map, "columns"),
                 *dropped = json_object_get(map, "dropped_us");
    out->columns_count = (uint32_t)json_array_size(columns);
    out->columns = arena_array(a, uint32_t, out->columns_count);
    out->dropped_us = arena_array(a, int64_t, out->columns_count);
    for (uint32_t i = 0; i < out->columns_count; i++) {
        out->columns[i] = (uint32_t)json_integer_value(json_array_get(columns, i));
        out->dropped_us[i] = json_integer_value(json_array_get(dropped, i));
    }
    out->same_columns = json_is_true(json_object_get(map, "same_columns"));
    out->rows_to_static = json_is_true(json_object_get(map, "rows_to_static"));
    return out->columns_count > 0;
}

static void end_pieces(struct admin_request *r)
{
    struct step *x = r->state;
    add_at(r->kept, "done", x->count);
    end_batch(r, (size_t)number_at(r->kept, "done") ==
                     json_array_size(json_object_get(r->args, "pieces")));
}

static admin_route replay_some;

static void batch_written(struct admin_request *r)
{
    struct step *x = r->state;
    if (has_shard_failed(r))
        return;
    for (uint32_t i = 0; i < r->answers_count; i++)
        x->rows += x->writes[i].rows_count;
    if (x->kind == STEP_REPLAY)
        replay_some(r);
    else
        end_pieces(r);
}

static void ask_writes(struct admin_request *r, uint32_t count)
{
    struct step *x = r->state;
    uint16_t shards[BATCH_PIECES_READ] = {0};
    for (uint32_t i = 0; i < count; i++) {
        shards[i] = next_shard(r->admin);
        x->writes[i].renews_deletions = number_at(r->args, "at_ms") != 0;
    }
    admin_ask(r, shards, count, ADMIN_BACKUP_WRITE, NULL, batch_written);
    for (uint32_t i = 0; i < count; i++)
        r->answers[i].data = bytes_of(&x->writes[i], sizeof x->writes[i]);
}

static void write_batch(struct admin_request *r)
{
    struct step *x = r->state;
    for (uint32_t i = 0; i < x->count; i++)
        if (has_io_failed(r, &x->io[i]))
            return;
    if (!may_go_on(r, batch_bytes(x), write_batch))
        return;
    for (uint32_t i = 0; i < x->count; i++)
        x->writes[i] = (struct backup_write){
            .table = x->table, .cl = x->cl, .map = &x->maps[0], .rows = buf_bytes(&x->io[i].bytes)};
    if (x->kind == STEP_REPLAY)
        replay_some(r);
    else
        ask_writes(r, x->count);
}

/* The batch of a replay is one chunk, which has pieces of several tables. */
static void replay_some(struct admin_request *r)
{
    struct step *x = r->state;
    struct backup_io *io = &x->io[0];
    const json_t *piece;
    uint32_t count = 0;
    for (; count < BATCH_PIECES_READ && (piece = json_array_get(io->result, x->replayed));
         count++) {
        const json_t *target = json_object_get(io->json, text_at(piece, "id"));
        const struct table *t = backup_find_table(r->admin->control->view->schema, target);
        if (t == NULL || !take_map(json_object_get(target, "map"), &io->arena, &x->maps[count])) {
            fail_step(r, ERR_NOT_FOUND, bytes_str("a table has been dropped"), true);
            return;
        }
        struct bytes rows =
            bytes_of(io->bytes.p + x->replayed_bytes, (size_t)number_at(piece, "bytes"));
        x->writes[count] = (struct backup_write){
            .table = t->id, .cl = x->cl, .map = &x->maps[count], .rows = rows};
        x->replayed++;
        x->replayed_bytes += rows.n;
    }
    if (count)
        ask_writes(r, count);
    else
        end_pieces(r);
}

static void batch_verified(struct admin_request *r)
{
    struct step *x = r->state;
    for (uint32_t i = 0; i < x->count; i++) {
        const struct backup_io *io = &x->io[i];
        if (io->err == ERR_NOT_FOUND || io->err == ERR_CORRUPT)
            json_object_set_new(json_object_get(r->kept, "problems"),
                                x->kind == STEP_REPLAY ? io->archive.chunk : io->name,
                                json_of(io->fail.message));
        else if (has_io_failed(r, io))
            return;
    }
    if (may_go_on(r, batch_bytes(x), batch_verified))
        end_pieces(r);
}

static void read_chunk(struct admin_request *r)
{
    struct step *x = r->state;
    const json_t *chunks = json_object_get(r->args, "pieces");
    x->count = 1;
    x->replayed = x->replayed_bytes = 0;
    x->io[0].json = json_object_get(r->args, "targets");
    x->io[0].archive = (struct backup_archive){
        .cluster = text_at(r->args, "cluster_id"),
        .at_ms = number_at(r->args, "at_ms"),
        .chunk = json_string_value(json_array_get(chunks, (size_t)number_at(r->kept, "done")))};
    start_io(r, IO_GET_LOG, x->io[0].json ? write_batch : batch_verified);
}

static void read_batch(struct admin_request *r)
{
    struct step *x = r->state;
    size_t done = (size_t)number_at(r->kept, "done"), most = is_limited(r) ? 1 : BATCH_PIECES_READ;
    const json_t *name;
    while (x->count < most &&
           (name = json_array_get(json_object_get(r->args, "pieces"), done + x->count))) {
        x->io[x->count].bytes.n = 0;
        memcpy(x->io[x->count++].name, json_string_value(name), PIECE_NAME_BYTES + 1);
    }
    if (x->kind == STEP_RESTORE)
        start_io(r, IO_GET, write_batch);
    else
        start_io(r, IO_VERIFY, batch_verified);
}

/* --- The beginning ---------------------------------------------------------------------------- */

static void begin_batch(struct admin_request *r)
{
    struct step *x = r->state;
    x->count = 0;
    x->rows = 0;
    if (!may_go_on(r, 0, begin_batch))
        return;
    if (x->kind == STEP_BACKUP)
        ask_piece(r);
    else if (x->kind == STEP_REPLAY)
        read_chunk(r);
    else
        read_batch(r);
}

static void probed(struct admin_request *r)
{
    struct step *x = r->state;
    json_object_set_new(r->kept, "is_unseen", json_boolean(x->io[0].err == ERR_NOT_FOUND));
    x->until.us = r->admin->now.mono.us + STEP_US;
    if (!has_io_failed(r, &x->io[0]))
        begin_batch(r);
}

static bool take_hex(const json_t *digits, size_t bytes_max, struct buf *out)
{
    const uint8_t *p = (const uint8_t *)json_string_value(digits);
    size_t n = json_string_length(digits);
    if (!backup_is_digits((const char *)p, n) || n % 2 || n / 2 > bytes_max)
        return false;
    for (size_t i = 0; i < n; i += 2)
        buf_u8(out, (uint8_t)(hex_digit(p[i]) * 16 + hex_digit(p[i + 1])));
    return true;
}

static struct token token_at(const json_t *ranges, size_t range, size_t end)
{
    return (struct token){json_integer_value(json_array_get(json_array_get(ranges, range), end))};
}

bool backup_step_are_ranges(const json_t *ranges)
{
    for (size_t i = 0; i < json_array_size(ranges); i++)
        if (token_at(ranges, i, 0).value >= token_at(ranges, i, 1).value ||
            (i && token_at(ranges, i, 0).value < token_at(ranges, i - 1, 1).value))
            return false;
    return json_is_array(ranges);
}

static bool take_ranges(struct admin_request *r, struct backup_read *p)
{
    const json_t *ranges = json_object_get(r->args, "ranges"),
                 *at = json_object_get(r->args, "position");
    p->ranges_count = json_array_size(ranges);
    if (!backup_step_are_ranges(ranges) || p->ranges_count == 0)
        return false;
    struct backup_range *all = arena_array(&r->arena, struct backup_range, p->ranges_count);
    for (size_t i = 0; i < p->ranges_count; i++)
        all[i] = (struct backup_range){token_at(ranges, i, 0), token_at(ranges, i, 1)};
    p->ranges = all;
    p->keeps_tombstones = json_is_true(json_object_get(r->args, "keeps_tombstones"));
    p->begun = json_is_object(at);
    p->partition_done = json_is_true(json_object_get(at, "partition_done"));
    p->rows_begun = json_is_true(json_object_get(at, "rows_begun"));
    if (!p->begun)
        return true;
    if (!take_hex(json_object_get(at, "pk"), MUTATION_PK_MAX, &p->pk) ||
        !take_hex(json_object_get(at, "ck"), MUTATION_CK_MAX, &p->ck))
        return false;
    int64_t token = token_of_key(buf_bytes(&p->pk)).value;
    return p->pk.n && token > all->after.value && token <= all->to.value;
}

/* A node writes pieces only where it sees the record of a backup. */
static bool take_place(struct admin_request *r, struct step *x)
{
    const char *key_id = text_at(r->args, "key_id");
    struct backup_io io = {
        .place = {text_at(r->args, "location"), text_at(r->args, "key_file"), r->admin->options.s3},
        .run = x->kind == STEP_BACKUP ? text_at(r->args, "run") : NULL,
        .tag = text_at(r->args, "tag")};
    if (io.place.location == NULL || (io.place.key_file && !backup_is_digits(key_id, KEY_ID_BYTES)))
        return false;
    if (io.place.key_file)
        memcpy(io.key_id, key_id, sizeof io.key_id);
    for (size_t i = 0; i < BATCH_PIECES; i++)
        x->io[i] = io;
    return x->kind == STEP_BACKUP ? backup_is_digits(io.run, RUN_ID_BYTES) : backup_is_tag(io.tag);
}

static bool are_chunks(const json_t *names)
{
    for (size_t i = 0; i < json_array_size(names); i++)
        if (!backup_is_archive_name(json_string_value(json_array_get(names, i))))
            return false;
    return json_array_size(names) > 0;
}

static bool take_request(struct admin_request *r, struct step *x)
{
    static const char *const kinds[] = {"backup", "restore", "replay", "verify"};
    const char *kind = text_at(r->args, "kind");
    const json_t *pieces = json_object_get(r->args, "pieces");
    json_int_t cl = number_at(r->args, "consistency");
    while (kind && x->kind < STEP_VERIFY && strcmp(kind, kinds[x->kind]) != 0)
        x->kind++;
    if (kind == NULL || strcmp(kind, kinds[x->kind]) != 0 || cl < 0 || cl >= CL_COUNT ||
        !take_place(r, x))
        return false;
    x->read.cl = x->cl = (uint16_t)cl;
    if (x->kind == STEP_BACKUP)
        return take_ranges(r, &x->read);
    if (x->kind == STEP_REPLAY)
        return are_chunks(pieces) && backup_is_archive_name(text_at(r->args, "cluster_id"));
    return backup_are_names(pieces) && json_array_size(pieces) &&
           (x->kind == STEP_VERIFY ||
            take_map(json_object_get(r->args, "map"), &r->arena, &x->maps[0]));
}

static bool find_table(struct admin_request *r, struct step *x)
{
    const struct table *t = backup_find_table(r->admin->control->view->schema, r->args);
    if (t)
        x->read.table = x->table = t->id;
    return t != NULL;
}

void backup_step_begin(struct admin *a, struct message_bytes *m)
{
    const struct admin_driver *d = a->options.driver;
    if (d == NULL || d->backups == NULL || a->is_stopping || a->backup_steps_count == STEPS_MAX) {
        message_reply(&a->out, &m->head, ERR_OVERLOADED);
        return;
    }
    json_t *request = json_loadb((const char *)buf_bytes(&m->request).p, m->request.n, 0, NULL);
    struct admin_request *r = admin_request_of_own(a, request, free_step);
    struct step *x = r->state = arena_new(&r->arena, struct step);
    x->message = m;
    a->backup_steps_count++;
    r->kept = json_pack("{s:[],s:{}}", "pieces", "problems");
    if (!take_request(r, x)) {
        message_reply(&a->out, &m->head, ERR_CORRUPT);
        admin_request_free(r);
    } else if (x->kind <= STEP_RESTORE && !find_table(r, x)) {
        fail_step(r, ERR_NOT_FOUND, bytes_str("the table has been dropped"), true);
    } else {
        x->count = 1;
        start_io(r, IO_PROBE, probed);
    }
}
