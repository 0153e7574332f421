/* COPY FROM: records are read in chunks, converted, planned into batches (of one row by default)
 * and sent, hundreds at a time. A batch waits in a slot, as the CSV text of its rows and as what is
 * sent, until it is answered: so it can be sent again, and be written to ERRFILE.
 *
 * What fails for a reason that may pass (a timeout, a lost connection, a busy server) is sent again
 * after a pause, up to MAXATTEMPTS times; what the server refuses is not, but a refused batch is
 * taken apart, so that one bad row costs one row. Counters are never sent twice: whether they were
 * counted cannot be known. Of records with the same key the last one counts: see pending.h. Memory:
 * the slots and one chunk, bounded by bytes as well as rows. */
#include "client/copy/batch.h"
#include "client/shell/copy_from_priv.h"
#include "client/shell/files.h"
#include "cql/base/rate.h"

#include <errno.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

/* --- reading ---------------------------------------------------------------------------------- */

static void chunk_reset(struct chunk *c)
{
    c->values.n = c->raw.n = 0;
    c->count = c->batches = c->batch = c->next = 0;
}

static bool is_quoted(enum type_id id)
{
    return id == TYPE_TEXT || id == TYPE_ASCII || id == TYPE_TIMESTAMP || id == TYPE_DATE ||
           id == TYPE_TIME || id == TYPE_INET;
}

/* A cell as it stands in a statement that is not prepared: the literal of its value. What is none
 * of its type's is left to the server: it may be a call like uuid(), and if not, the server says
 * what is wrong. */
static void put_term(struct import *im, const struct convert_column *c, struct bytes cell,
                     bool quoted, struct buf *out)
{
    struct buf value = buf_in(&im->scratch);
    bool null;
    if (convert_cell(&im->convert, c->type, cell, quoted, &im->scratch, &value, &null, NULL) == OK)
        type_to_literal(c->type, null ? BYTES_NULL : buf_bytes(&value), out);
    else if (is_quoted(c->type->id))
        type_to_literal(type_native(TYPE_TEXT), cell, out);
    else
        buf_put_bytes(out, cell);
}

static void put_ttl(const struct import *im, struct buf *out)
{
    if (im->j->options.number[COPY_TTL] >= 0)
        buf_printf(out, " USING TTL %lld", (long long)im->j->options.number[COPY_TTL]);
}

static bool is_null(struct import *im, uint32_t column, const struct bytes *cells,
                    const bool *quoted)
{
    struct buf ignored = buf_in(&im->scratch);
    bool null;
    return convert_cell(&im->convert, im->columns[column].type, cells[column], quoted[column],
                        &im->scratch, &ignored, &null, NULL) == OK &&
           null;
}

/* The UPDATE of those counters of a row that are not null. Appends nothing if all are. */
static void put_counter_update(struct import *im, const struct bytes *cells, const bool *quoted,
                               struct buf *out)
{
    size_t start = out->n;
    const char *before_counter = " SET ", *before_key = " WHERE ";
    bool has_counter = false;
    if (im->prepared)
        buf_be32(out, ROW_IS_TEXT);
    buf_put_str(out, "UPDATE ");
    copy_put_table(im->j, out);
    for (uint32_t i = 0; i < im->columns_count; i++) {
        const struct convert_column *c = &im->columns[i];
        if (!c->primary_key && is_null(im, i, cells, quoted))
            continue;
        buf_put_str(out, c->primary_key ? before_key : before_counter);
        copy_put_name(c->name, out);
        buf_put_str(out, " = ");
        if (c->primary_key) {
            before_key = " AND ";
        } else {
            before_counter = ", ";
            has_counter = true;
            copy_put_name(c->name, out);
            buf_put_str(out, " + ");
        }
        put_term(im, c, cells[i], quoted[i], out);
    }
    if (!has_counter)
        out->n = start;
}

/* The whole statement of a row, for PREPAREDSTATEMENTS=false: the server reads the values. */
static err_t row_text(struct import *im, const struct bytes *cells, const bool *quoted,
                      uint32_t count, struct buf *out, struct fail *fail)
{
    if (count != im->columns_count)
        return fail_set(fail, ERR_INVALID, "Invalid row length %u should be %u", count,
                        im->columns_count);
    for (uint32_t i = 0; i < count; i++)
        if (im->columns[i].primary_key && !quoted[i] &&
            bytes_equal(cells[i], im->convert.null_text))
            return fail_set(fail, ERR_INVALID,
                            "Cannot insert null value for primary key column '%.*s'.",
                            BYTES_FMT(im->columns[i].name));
    if (im->j->counter) {
        put_counter_update(im, cells, quoted, out);
        return OK;
    }
    buf_put_bytes(out, im->query);
    for (uint32_t i = 0; i < count; i++) {
        buf_put_str(out, i ? ", " : "");
        put_term(im, &im->columns[i], cells[i], quoted[i], out);
    }
    buf_put_str(out, ")");
    put_ttl(im, out);
    return OK;
}

/* Appends the values of a row for the prepared statement. That would make a null counter 0, so a
 * row with one gets a statement of its own. */
static err_t row_values(struct import *im, const struct bytes *cells, const bool *quoted,
                        uint32_t count, struct buf *out, struct fail *fail)
{
    size_t start = out->n;
    TRY(convert_row(&im->convert, im->columns, im->columns_count, cells, quoted, count,
                    &im->scratch, out, fail));
    if (!im->j->counter)
        return OK;
    flight_row_values(im, bytes_skip(buf_bytes(out), start), im->values);
    for (uint32_t i = 0; i < count; i++)
        if (bytes_is_null(im->values[i])) {
            out->n = start;
            put_counter_update(im, cells, quoted, out);
            break;
        }
    return OK;
}

static bool has_kind(const struct import *im, uint32_t column, const char *kind)
{
    return bytes_equal_str(copy_find_column(im->j, im->columns[column].name)->kind, kind);
}

/* A partition may have static columns and no rows: COPY TO writes it with nulls for all others, the
 * clustering columns too. False: this is none, or a cell is no value. Appends its statement. */
static bool static_row(struct import *im, const struct bytes *cells, const bool *quoted,
                       uint32_t count, struct buf *out)
{
    struct buf names = buf_in(&im->scratch), values = buf_in(&im->scratch);
    bool statics = false, clustering = false;
    for (uint32_t i = 0; i < im->columns_count && count == im->columns_count; i++) {
        const struct convert_column *c = &im->columns[i];
        struct buf value = buf_in(&im->scratch);
        bool null, fixed = has_kind(im, i, "static");
        if (convert_cell(&im->convert, c->type, cells[i], quoted[i], &im->scratch, &value, &null,
                         NULL) != OK)
            return false;
        statics |= fixed && !null;
        clustering |= has_kind(im, i, "clustering");
        if (!fixed && !has_kind(im, i, "partition_key")) {
            if (!null)
                return false;
            continue;
        }
        buf_put_str(&names, names.n ? ", " : "");
        copy_put_name(c->name, &names);
        buf_put_str(&values, values.n ? ", " : "");
        type_to_literal(c->type, null ? BYTES_NULL : buf_bytes(&value), &values);
    }
    if (!statics || !clustering)
        return false;
    if (im->prepared)
        buf_be32(out, ROW_IS_TEXT);
    buf_put_str(out, "INSERT INTO ");
    copy_put_table(im->j, out);
    buf_printf(out, " (%.*s) VALUES (%.*s)", BYTES_FMT(buf_bytes(&names)),
               BYTES_FMT(buf_bytes(&values)));
    put_ttl(im, out);
    return true;
}

/* Token of the partition key of a converted row, whose values are in im->values. */
static struct token row_token(struct import *im)
{
    struct buf key = buf_in(&im->scratch);
    if (im->key_count == 1)
        return token_of_key(im->values[im->key[0]]);
    for (uint32_t i = 0; i < im->key_count; i++) {
        struct bytes v = im->values[im->key[i]];
        buf_be16(&key, (uint16_t)v.n);
        buf_put_bytes(&key, v);
        buf_u8(&key, 0);
    }
    return token_of_key(buf_bytes(&key));
}

/* Hash of its whole primary key. */
static uint64_t row_key(struct import *im, struct token partition)
{
    struct buf key = buf_in(&im->scratch);
    buf_be64(&key, (uint64_t)partition.value);
    for (uint32_t i = 0; i < im->columns_count; i++)
        if (im->columns[i].primary_key) {
            buf_be32(&key, (uint32_t)im->values[i].n);
            buf_put_bytes(&key, im->values[i]);
        }
    return (uint64_t)token_of_key(buf_bytes(&key)).value | 1;
}

/* What decides with which rows this one may travel. Rows of counters may in any order. */
static void note_key(struct import *im, struct bytes row)
{
    struct chunk *c = &im->chunk;
    c->tokens[c->count] = TOKEN_MAX;
    c->keys[c->count] = 0;
    if (!im->prepared || (im->j->counter && im->batch_max == 1) || load_be32(row.p) == ROW_IS_TEXT)
        return;
    flight_row_values(im, row, im->values);
    struct token token = row_token(im);
    c->tokens[c->count] = token;
    if (!im->j->counter)
        c->keys[c->count] = im->simple_key ? (uint64_t)token.value | 1 : row_key(im, token);
}

/* The cells of a record in the order of the columns, without those that are skipped; how many there
 * would be. What a delimiter at the end of the line adds is no cell. */
static uint32_t pick_cells(struct import *im, const struct bytes **cells, const bool **quoted)
{
    const struct csv_reader *csv = &im->source.csv;
    const struct cells *at = &im->cells_at;
    uint32_t n = csv->fields_count;
    while (n > at->count && csv->fields[n - 1].n == 0 && !csv->quoted[n - 1])
        n--;
    *cells = csv->fields;
    *quoted = csv->quoted;
    if (at->reordered) {
        for (uint32_t i = 0; i < im->columns_count && n == at->count; i++) {
            im->cells[i] = csv->fields[at->of[i]];
            im->quoted[i] = csv->quoted[at->of[i]];
        }
        for (uint32_t i = 0, all = n; i < at->count && i < all; i++)
            n -= at->skip[i];
        *cells = im->cells;
        *quoted = im->quoted;
    }
    if (!im->source.quotes_tell) {
        memset(im->quoted, 0, im->columns_count * sizeof *im->quoted);
        *quoted = im->quoted;
    }
    return n;
}

/* The record that was read last as it would stand in the first file, so that ERRFILE has one order
 * of cells and one delimiter. */
static struct bytes in_first_form(struct import *im)
{
    const struct csv_reader *csv = &im->source.csv;
    im->rewritten.n = 0;
    if (csv->fields_count != im->cells_at.count || !im->rewrite) {
        csv_write(&im->j->options.dialect, csv->fields, csv->quoted, csv->fields_count,
                  &im->rewritten);
        return buf_bytes(&im->rewritten);
    }
    struct bytes *fields = arena_array(&im->scratch, struct bytes, im->first_cells.count);
    bool *quoted = arena_array(&im->scratch, bool, im->first_cells.count);
    for (uint32_t c = 0; c < im->columns_count; c++) {
        fields[im->first_cells.of[c]] = csv->fields[im->cells_at.of[c]];
        quoted[im->first_cells.of[c]] = csv->quoted[im->cells_at.of[c]];
    }
    csv_write(&im->j->options.dialect, fields, quoted, im->first_cells.count, &im->rewritten);
    return buf_bytes(&im->rewritten);
}

/* What is wrong with a record that does not parse, when it is that: the same text for all records,
 * as there will be many. */
static void explain_bytes(struct import *im, struct bytes raw, struct fail *fail)
{
    size_t at = encoding_valid_utf8(raw), line = im->source.line, column = 1;
    if (at == raw.n)
        return;
    for (size_t i = 0; i < at; i++) {
        column = raw.p[i] == '\n' ? 1 : column + 1;
        line += raw.p[i] == '\n';
    }
    if (im->not_utf8.p == NULL)
        im->not_utf8 = arena_printf(&im->j->arena,
                                    "Invalid UTF-8, first in line %zu of %s, byte %zu (0x%02x); "
                                    "ENCODING = 'latin1' or 'cp1252' reads Latin-1 or Windows-1252",
                                    line, copy_source_name(&im->source), column, raw.p[at]);
    fail->message = im->not_utf8;
}

static void take_record(struct import *im, struct bytes raw)
{
    struct chunk *c = &im->chunk;
    struct fail fail = {.arena = &im->scratch};
    const struct bytes *cells;
    const bool *quoted;
    size_t start = c->values.n;
    arena_reset(&im->scratch);
    bool is_custom = customs_note(im, &raw);
    uint32_t n = pick_cells(im, &cells, &quoted);
    const struct csv_reader *csv = &im->source.csv;
    err_t err = columns_check_flaw(im, &fail);
    bool is_flawed = err != OK;
    /* COPY TO escapes every backslash, unless ESCAPE is another character. */
    im->convert.doubts_backslashes =
        !im->j->options.given[COPY_TEXTESCAPES] &&
        (csv->keeps_escape || csv->dialect.escape.n == 0 || csv->dialect.escape.p[0] != '\\');
    if (err == OK && is_custom && n == im->columns_count)
        err = customs_read(im, &cells, &fail);
    if (err == OK) {
        err = im->prepared ? row_values(im, cells, quoted, n, &c->values, &fail)
                           : row_text(im, cells, quoted, n, &c->values, &fail);
        if (err != OK)
            c->values.n = start;
        if (err != OK && !im->j->counter && static_row(im, cells, quoted, n, &c->values))
            err = OK;
    }
    if (err != OK) {
        explain_bytes(im, raw, &fail);
        columns_hint(im, raw);
    }
    if (!is_flawed && (im->rewrite || im->source.delimited))
        raw = in_first_form(im);
    if (err != OK) {
        flight_parse_error(im, &fail, raw, is_flawed);
        im->taken++;
        return;
    }
    if (c->values.n == start) { /* all its counters are null */
        copy_meter_add(&im->j->meter, 1);
        im->taken++;
        return;
    }
    buf_put_bytes(&c->raw, raw);
    /* A last line without its end would run into the next one. */
    if (raw.n == 0 || (raw.p[raw.n - 1] != '\n' && raw.p[raw.n - 1] != '\r'))
        buf_u8(&c->raw, '\n');
    note_key(im, bytes_of(c->values.p + start, c->values.n - start));
    c->rows[c->count++] = (struct row_end){c->values.n, c->raw.n};
}

static void plan_chunk(struct import *im)
{
    struct chunk *c = &im->chunk;
    c->keys_repeated = false;
    if (im->batch_max > 1) {
        c->batches = batch_plan(c->tokens, c->count, im->ring, im->ring_count, im->batch_min,
                                im->batch_max, c->order, c->ends);
        return;
    }
    c->batches = c->count; /* each row is one, in their order */
}

/* A file that cannot be read, or not to its end. */
static void tally_file(struct import *im, struct bytes why)
{
    struct buf text = {0};
    buf_printf(&text, "OSError - %.*s,  given up after 1 attempts", BYTES_FMT(why));
    flight_tally(im, buf_bytes(&text), 0);
    buf_free(&text);
}

static void read_chunk(struct import *im)
{
    struct copy_job *j = im->j;
    uint32_t rows_max = (uint32_t)j->options.number[COPY_CHUNKSIZE];
    int64_t read_max = j->options.number[COPY_MAXROWS], skip = j->options.number[COPY_SKIPROWS];
    struct buf why = {0};
    chunk_reset(&im->chunk);
    while (!im->stop && im->chunk.count < rows_max &&
           im->chunk.values.n + im->chunk.raw.n < CHUNK_BYTES_MAX) {
        struct bytes raw;
        if (read_max >= 0 && im->read >= read_max) {
            im->exhausted = true;
            break;
        }
        why.n = 0;
        enum copy_read r = copy_source_next(&im->source, &raw, &why);
        if (r == COPY_READ_END) {
            im->exhausted = true;
            break;
        }
        if (r == COPY_READ_ERROR) {
            tally_file(im, buf_bytes(&why));
            continue;
        }
        if (r == COPY_READ_HEADER && columns_next_header(im, &raw))
            continue;
        bool is_skipped = im->read + im->titles < skip;
        bool may_be_header = im->source.first && !j->options.given[COPY_HEADER];
        if (!is_skipped &&
            ((may_be_header && !columns_check_first(im)) || !columns_check_spaces(im, &raw))) {
            copy_source_skip_file(&im->source);
            continue;
        }
        im->read++;
        if (is_skipped) {
            im->skipped++;
            im->taken++;
        } else {
            take_record(im, raw);
        }
        /* Bad rows make no chunk larger; the loop has other things to do as well. */
        if ((im->read & 0xFFFF) == 0 && copy_cancelled(j))
            break;
    }
    buf_free(&why);
    plan_chunk(im);
    flight_say(im);
}

/* --- sending ---------------------------------------------------------------------------------- */

static uint32_t chunk_row(const struct import *im, uint32_t i)
{
    return im->batch_max > 1 ? im->chunk.order[i] : i;
}

static struct row_end row_begin(const struct import *im, uint32_t row)
{
    return row ? im->chunk.rows[row - 1] : (struct row_end){0, 0};
}

static void fill_slot(struct import *im, struct slot *s, uint32_t from, uint32_t to)
{
    struct chunk *c = &im->chunk;
    for (uint32_t i = from; i < to; i++) {
        uint32_t row = chunk_row(im, i);
        if (c->keys[row] == REPLACED)
            continue;
        struct row_end begin = row_begin(im, row), end = c->rows[row];
        flight_add(im, s, bytes_of(c->values.p + begin.values, end.values - begin.values),
                   bytes_of(c->raw.p + begin.raw, end.raw - begin.raw), c->keys[row]);
    }
}

/* A key came again: of the chunk's rows from `from` in order on only the last one with each key
 * needs to be sent, as a row replaces all of what was there. Files without such rows do not pay for
 * this. */
static void find_replaced(struct import *im, uint32_t from)
{
    struct chunk *c = &im->chunk;
    if (c->keys_repeated)
        return;
    c->keys_repeated = true;
    if (c->all.hashes == NULL)
        pending_init(&c->all, (uint32_t)im->j->options.number[COPY_CHUNKSIZE]);
    pending_clear(&c->all);
    for (uint32_t i = c->count; i-- > from;) {
        uint32_t row = chunk_row(im, i);
        if (!pending_add(&c->all, c->keys[row]))
            c->keys[row] = REPLACED;
    }
}

/* The end of what is sent next: a batch, or as much of it as is not too large and has no row to
 * wait for. Its keys are pending then. *rows: without those that are replaced. */
static uint32_t take_batch(struct import *im, uint32_t *rows)
{
    const struct chunk *c = &im->chunk;
    uint32_t end = im->batch_max > 1 ? c->ends[c->batch] : c->batch + 1, to = c->next;
    size_t bytes = 0;
    while (to < end) {
        uint32_t row = chunk_row(im, to);
        if (c->keys[row] == REPLACED) {
            to++;
            continue;
        }
        bytes += c->rows[row].values - row_begin(im, row).values;
        if (bytes > BATCH_BYTES_MAX && *rows > 0)
            break;
        if (!pending_add(&im->pending, c->keys[row])) {
            find_replaced(im, to);
            break;
        }
        ++*rows;
        to++;
    }
    return to;
}

/* Rows that take_batch() took are not sent yet. */
static void put_back(struct import *im, uint32_t from, uint32_t to)
{
    for (; from < to; from++) {
        uint64_t key = im->chunk.keys[chunk_row(im, from)];
        if (key != REPLACED)
            pending_remove(&im->pending, key);
    }
}

/* Returns true, and counts the rows, if INGESTRATE lets them go now. COPY may be ahead of its rate
 * by more than a tick of its timer, or it would fall behind while it waits for one. */
static bool take_rate(struct import *im, uint32_t rows)
{
    enum { AHEAD_US = 100000 };
    int64_t rate = im->j->options.number[COPY_INGESTRATE];
    if (rate < 1)
        return true;
    struct mono_us now = copy_now();
    if (im->limited_until.us > now.us + AHEAD_US)
        return false;
    im->limited_until = rate_take(im->limited_until, now, rows, rate);
    return true;
}

/* Sends batches of the chunk while there is room for them. */
static void send_chunk(struct import *im)
{
    struct chunk *c = &im->chunk;
    while (c->batch < c->batches && im->free < im->slots_count &&
           im->flight_bytes < FLIGHT_BYTES_MAX && im->flight_rows < im->flight_rows_max) {
        if (copy_pick(im->j, (uint32_t)im->j->options.number[COPY_MAXINFLIGHTMESSAGES]) == NULL)
            return;
        uint32_t rows = 0, from = c->next, to = take_batch(im, &rows);
        /* that was just found out */
        if (to == from && c->keys[chunk_row(im, to)] == REPLACED)
            continue;
        if (to == from) /* an earlier row with the same key is not done */
            return;
        if (rows && !take_rate(im, rows)) {
            put_back(im, from, to);
            return;
        }
        struct slot *s = rows ? flight_take(im) : NULL;
        if (s)
            fill_slot(im, s, from, to);
        copy_meter_add(&im->j->meter, to - from - rows);
        c->next = to;
        c->batch += to == (im->batch_max > 1 ? c->ends[c->batch] : c->batch + 1);
        im->taken += to - from;
        if (s && !flight_send(im, s))
            flight_wait(im, s, 0);
    }
}

static bool prepare(struct import *im)
{
    struct response r;
    if (!copy_prepare(im->j, im->query, &r))
        return false;
    if (r.metadata.columns_count != im->columns_count) {
        copy_fail(im->j, "The table has changed\n");
        return false;
    }
    im->id = r.prepared_id;
    im->metadata_id = r.result_metadata_id;
    for (uint32_t i = 0; i < im->columns_count; i++) {
        im->columns[i].type = r.metadata.columns[i].type;
    }
    return true;
}

/* Nothing more is read; what is under way may end. */
static void stop_reading(struct import *im)
{
    if (im->stop_at.us == 0)
        im->stop_at.us = copy_now().us + (int64_t)DRAIN_S * 1000000;
    im->stop = true;
    im->exhausted = true;
    chunk_reset(&im->chunk);
}

static void loop(struct import *im)
{
    struct copy_job *j = im->j;
    bool cancelled = false;
    while (im->busy || im->chunk.batch < im->chunk.batches || !im->exhausted) {
        if (copy_cancelled(j) && !cancelled) {
            cancelled = im->stop = true;
            copy_fail(j, "Interrupted\n");
        }
        if (im->stop) {
            stop_reading(im);
            flight_give_up_waiting(im);
            if (copy_now().us > im->stop_at.us)
                flight_give_up_all(im, "OperationTimedOut - no answer");
            if (im->busy == 0)
                break;
        }
        if (!copy_reconnect(j, flight_answer)) {
            flight_say(im);
            copy_fail(j, "The server cannot be reached any more, aborting\n");
            im->stop = true;
            flight_give_up_all(im, "NoHostAvailable - the server cannot be reached");
            continue;
        }
        if (im->reprepare && copy_pick(j, UINT32_MAX)) {
            im->reprepare = false;
            if (!prepare(im))
                im->stop = true;
        }
        flight_scan(im);
        if (!im->stop && !im->exhausted && im->chunk.batch == im->chunk.batches)
            read_chunk(im);
        send_chunk(im);
        flight_say(im);
        copy_progress(j, false);
        if (im->busy || im->chunk.batch < im->chunk.batches)
            copy_turn(j);
    }
}

/* --- before and after ------------------------------------------------------------------------- */

/* INSERT INTO ks.t (a, b) VALUES (?, ?), or for counters UPDATE ks.t SET c = c + ? WHERE k = ?.
 * Without variables: what is before the values. */
static void write_query(struct import *im, bool variables)
{
    struct copy_job *j = im->j;
    struct buf q = buf_in(&j->arena);
    buf_put_str(&q, j->counter ? "UPDATE " : "INSERT INTO ");
    copy_put_table(j, &q);
    if (j->counter) {
        buf_put_str(&q, " SET ");
    } else {
        buf_put_str(&q, " (");
        for (uint32_t i = 0; i < im->columns_count; i++) {
            buf_put_str(&q, i ? ", " : "");
            copy_put_name(im->columns[i].name, &q);
        }
        buf_put_str(&q, ") VALUES (");
    }
    for (int keys = 0; variables && keys < (j->counter ? 2 : 1); keys++) {
        bool first = true;
        for (uint32_t i = 0; i < im->columns_count; i++) {
            struct bytes name = im->columns[i].name;
            if (j->counter && im->columns[i].primary_key != (keys == 1))
                continue;
            buf_put_str(&q, !first ? keys ? " AND " : ", " : keys ? " WHERE " : "");
            first = false;
            if (j->counter)
                copy_put_name(name, &q);
            if (j->counter && !keys) {
                buf_put_str(&q, " = ");
                copy_put_name(name, &q);
                buf_put_str(&q, " + ?");
            } else {
                buf_put_str(&q, j->counter ? " = ?" : "?");
            }
        }
    }
    if (variables && !j->counter) {
        buf_put_str(&q, ")");
        if (j->options.number[COPY_TTL] >= 0)
            buf_printf(&q, " USING TTL %lld", (long long)j->options.number[COPY_TTL]);
    }
    im->query = buf_bytes(&q);
}

static void rename_old_errors(struct import *im)
{
    struct copy_job *j = im->j;
    struct bytes path = j->options.text[COPY_ERRFILE];
    if (path.n == 0)
        path = arena_printf(&j->arena, "import_%.*s_%.*s.err", BYTES_FMT(j->keyspace),
                            BYTES_FMT(j->table));
    im->error_path = im->source.errors = path_expand(path, &j->arena);
    if (access(im->error_path, F_OK) != 0)
        return;
    char stamp[32];
    time_t now = time(NULL);
    struct tm tm;
    localtime_r(&now, &tm);
    strftime(stamp, sizeof stamp, ".%Y%m%d_%H%M%S", &tm);
    const char *first = (const char *)arena_printf(&j->arena, "%s%s", im->error_path, stamp).p;
    const char *to = first;
    for (unsigned n = 2; access(to, F_OK) == 0; n++) /* of the same second */
        to = (const char *)arena_printf(&j->arena, "%s.%u", first, n).p;
    if (rename(im->error_path, to) == 0)
        im->source.old_errors = to;
    else
        copy_fail(j, "Can't rename %s: %s\n", im->error_path, strerror(errno));
}

static int local_offset(const void *zone, int64_t local_s)
{
    (void)zone;
    time_t t = (time_t)local_s;
    struct tm tm;
    if (gmtime_r(&t, &tm) == NULL)
        return 0;
    tm.tm_isdst = -1;
    time_t real = mktime(&tm);
    return real == (time_t)-1 ? 0 : (int)(local_s - (int64_t)real);
}

static bool set_up(struct import *im)
{
    struct copy_job *j = im->j;
    const struct copy_options *o = &j->options;
    im->convert = (struct convert){.null_text = o->text[COPY_NULL],
                                   .decimal_sep = o->text[COPY_DECIMALSEP],
                                   .thousands_sep = o->text[COPY_THOUSANDSSEP],
                                   .bool_true = o->bool_true,
                                   .bool_false = o->bool_false,
                                   .text_escapes = o->number[COPY_TEXTESCAPES] != 0,
                                   .escaped_formulas = o->dialect.escapes_formulas,
                                   .timestamp_format = o->text[COPY_DATETIMEFORMAT],
                                   .zone_offset_s = local_offset};
    char unknown = strptime_unknown(o->text[COPY_DATETIMEFORMAT]);
    if (unknown && o->given[COPY_DATETIMEFORMAT] &&
        !format_time_unit_ms(o->text[COPY_DATETIMEFORMAT])) {
        copy_fail(j, "DATETIMEFORMAT: %%%c is not supported by COPY FROM\n", unknown);
        return false;
    }
    im->prepared = o->number[COPY_PREPAREDSTATEMENTS] != 0;
    im->batch_max = (uint32_t)o->number[COPY_MAXBATCHSIZE];
    im->batch_min = o->number[COPY_MINBATCHSIZE] < 0 ? 0 : (uint32_t)o->number[COPY_MINBATCHSIZE];
    im->timeout_us = o->number[COPY_REQUESTTIMEOUT] > 0 ? o->number[COPY_REQUESTTIMEOUT] * 1000000
                                                        : INT64_C(60000000);
    if (!copy_connect(j, flight_answer))
        return false;
    write_query(im, true);
    im->values = arena_array(&j->arena, struct bytes, im->columns_count);
    if (!prepare(im)) /* for the types, if for nothing else */
        return false;
    if (!im->prepared)
        write_query(im, false);

    uint64_t slots = (uint64_t)o->number[COPY_MAXINFLIGHTMESSAGES] * j->links_count;
    im->slots_count = slots > SLOTS_MAX ? SLOTS_MAX : (uint32_t)slots;
    im->flight_rows_max = im->slots_count; /* a batch counts as its rows: a server works on rows */
    pending_init(&im->pending, im->slots_count + im->batch_max);
    im->slots = xcalloc(im->slots_count, sizeof *im->slots);
    for (uint32_t i = 0; i < im->slots_count; i++)
        im->slots[i].next_free = i + 1;
    size_t rows = (size_t)o->number[COPY_CHUNKSIZE];
    struct chunk *c = &im->chunk;
    c->rows = xcalloc(rows, sizeof *c->rows);
    c->tokens = xcalloc(rows, sizeof *c->tokens);
    c->order = xcalloc(rows, sizeof *c->order);
    c->ends = xcalloc(rows, sizeof *c->ends);
    c->keys = xcalloc(rows, sizeof *c->keys);
    return true;
}

static void tear_down(struct import *im)
{
    for (uint32_t i = 0; im->slots && i < im->slots_count; i++) {
        buf_free(&im->slots[i].values);
        buf_free(&im->slots[i].raw);
        free(im->slots[i].value_ends);
        free(im->slots[i].keys);
    }
    pending_free(&im->pending);
    free(im->slots);
    free(im->chunk.rows);
    free(im->chunk.tokens);
    free(im->chunk.order);
    free(im->chunk.ends);
    free(im->chunk.keys);
    pending_free(&im->chunk.all);
    buf_free(&im->chunk.values);
    buf_free(&im->chunk.raw);
    buf_free(&im->rewritten);
    copy_source_close(&im->source);
    arena_free(&im->scratch);
    if (im->error_file >= 0)
        close(im->error_file);
}

static void say_end(struct import *im)
{
    struct copy_job *j = im->j;
    struct buf interval = buf_in(&j->arena);
    flight_say(im);
    if (im->rows_failed)
        copy_fail(j, "Failed to process %llu rows; failed rows written to %s\n",
                  (unsigned long long)im->rows_failed, im->error_path);
    copy_progress(j, true);
    copy_interval_print(copy_now().us - j->started.us, &interval);
    copy_say(j, "%lld rows imported from %u files in %.*s (%lld skipped).\n",
             (long long)(j->meter.total - im->rows_failed), im->source.files,
             BYTES_FMT(buf_bytes(&interval)), (long long)im->skipped);
    if (im->stop && im->taken > 0)
        copy_say(j, "Stopped after %lld records; use SKIPROWS=%lld to continue after them.\n",
                 (long long)im->taken, (long long)(im->taken + im->titles));
}

/* With HEADER=true the first file's heading comes before all else: it may decide which columns
 * there are. */
static bool read_first_header(struct import *im)
{
    struct buf why = {0};
    struct bytes raw;
    enum copy_read r;
    if (!im->j->options.number[COPY_HEADER])
        return true;
    if (im->j->statement.file.p == NULL)
        copy_say(im->j, "[Use . on a line by itself to end input]\n");
    while ((r = copy_source_next(&im->source, &raw, &why)) == COPY_READ_ERROR) {
        tally_file(im, buf_bytes(&why));
        why.n = 0;
    }
    buf_free(&why);
    return r == COPY_READ_END || columns_of_header(im, raw);
}

void copy_from(struct copy_job *j)
{
    struct import *im = xcalloc(1, sizeof *im);
    im->j = j;
    im->error_file = -1;
    j->import = im;
    arena_init(&im->scratch, 64 * 1024);
    copy_source_open(&im->source, j);
    struct buf columns = buf_in(&j->arena);
    if (read_first_header(im) && columns_choose(im, &columns) && set_up(im)) {
        rename_old_errors(im);
        copy_say(j, "\nStarting copy of %.*s.%.*s with columns [%.*s].\n", BYTES_FMT(j->keyspace),
                 BYTES_FMT(j->table), BYTES_FMT(buf_bytes(&columns)));
        if (j->statement.file.p == NULL && !j->options.number[COPY_HEADER])
            copy_say(j, "[Use . on a line by itself to end input]\n");
        loop(im);
        say_end(im);
    }
    tear_down(im);
    free(im);
}
