/* Rows on their way to the server: slots, requests, answers, failures and what becomes of them. See
 * copy_from.c for the whole. */
#include "client/shell/copy_from_priv.h"
#include "client/shell/files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

/* --- failures --------------------------------------------------------------------------------- */

/* In one line, and without the middle of a long text. */
static void put_line(struct bytes text, struct buf *out)
{
    enum { SHOWN = 400 };
    for (size_t i = 0; i < text.n; i++) {
        if (i == SHOWN && text.n > 2 * SHOWN) {
            buf_put_str(out, " [...] ");
            i = text.n - SHOWN;
        }
        uint8_t c = text.p[i];
        if (c == '\n' || c == '\t')
            buf_put_str(out, c == '\n' ? "\\n" : "\\t");
        else
            buf_u8(out, c);
    }
}

void flight_say(struct import *im)
{
    for (uint32_t i = 0; i < im->tallies_count; i++) {
        struct buf text = {0};
        put_line(im->tallies[i].text, &text);
        if (im->tallies[i].place.n) {
            buf_put_str(&text, im->tallies[i].rows > 1 ? " (first in " : " (");
            put_line(im->tallies[i].place, &text);
            buf_u8(&text, ')');
        }
        copy_fail(im->j, "Failed to import %llu rows: %.*s\n",
                  (unsigned long long)im->tallies[i].rows, BYTES_FMT(buf_bytes(&text)));
        buf_free(&text);
        free((void *)im->tallies[i].text.p);
    }
    im->tallies_count = 0;
}

static void tally_at(struct import *im, struct bytes text, struct bytes place, uint64_t rows)
{
    for (uint32_t i = 0; i < im->tallies_count; i++)
        if (bytes_equal(im->tallies[i].text, text)) {
            im->tallies[i].rows += rows;
            return;
        }
    if (im->tallies_count == TALLIES)
        flight_say(im);
    uint8_t *copy = xmalloc(text.n + place.n + 1);
    memcpy(copy, text.p, text.n);
    memcpy(copy + text.n, place.p, place.n);
    im->tallies[im->tallies_count++] =
        (struct tally){bytes_of(copy, text.n), bytes_of(copy + text.n, place.n), rows};
}

void flight_tally(struct import *im, struct bytes text, uint64_t rows)
{
    tally_at(im, text, bytes_str(""), rows);
}

static bool open_error_file(struct import *im)
{
    if (im->error_file >= 0)
        return true;
    im->error_file = open(im->error_path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0666);
    if (im->error_file < 0)
        copy_fail(im->j, "Can't open ERRFILE %s: %s\n", im->error_path, strerror(errno));
    return im->error_file >= 0;
}

/* Records as they were read, behind the header if there was one, so that the same COPY can read
 * them again. A flawed record is copied: if it were written anew, its misreading would be valid. */
static void write_failed(struct import *im, struct bytes raw, bool is_flawed)
{
    struct csv_reader r;
    struct buf out = {0};
    size_t used;
    csv_reader_init(&r, &im->j->options.dialect);
    if (im->error_file < 0 && im->header_count)
        csv_write(&im->j->options.dialect, im->header, NULL, im->header_count, &out);
    if (is_flawed) {
        buf_put_bytes(&out, raw);
        if (raw.p[raw.n - 1] != '\n' && raw.p[raw.n - 1] != '\r')
            buf_put_str(&out, "\r\n");
    }
    while (!is_flawed && raw.n && csv_read(&r, raw, true, &used)) {
        csv_write(&im->j->options.dialect, r.fields, r.quoted, r.fields_count, &out);
        raw = bytes_skip(raw, used);
    }
    csv_reader_free(&r);
    if (open_error_file(im)) {
        size_t done = 0;
        while (done < out.n) {
            ssize_t n = write(im->error_file, out.p + done, out.n - done);
            if (n < 0 && errno != EINTR) {
                copy_fail(im->j, "Can't write to ERRFILE %s: %s\n", im->error_path,
                          strerror(errno));
                im->stop = true;
                break;
            }
            done += n > 0 ? (size_t)n : 0;
        }
    } else {
        im->stop = true;
    }
    buf_free(&out);
}

static bool exceeded(struct import *im, const char *what, uint64_t count, int64_t max)
{
    if (max < 0 || count <= (uint64_t)max)
        return false;
    if (!im->stop) {
        flight_say(im);
        copy_fail(im->j, "Exceeded maximum number of %s errors %lld\n", what, (long long)max);
    }
    im->stop = true;
    return true;
}

static void check_exceeded(struct import *im)
{
    const struct copy_options *o = &im->j->options;
    if (!exceeded(im, "insert", im->insert_errors, o->number[COPY_MAXINSERTERRORS]))
        exceeded(im, "parse", im->parse_errors, o->number[COPY_MAXPARSEERRORS]);
}

void flight_parse_error(struct import *im, const struct fail *why, struct bytes raw, bool is_flawed)
{
    struct bytes text = arena_printf(&im->scratch, "ParseError - %.*s,  given up without retries",
                                     BYTES_FMT(why->message));
    const char *path = im->source.path;
    struct buf place = buf_in(&im->scratch);
    buf_printf(&place, "line %llu of ", (unsigned long long)im->source.line);
    buf_put_bytes(&place,
                  path ? quote_as_python(bytes_str(path), &im->scratch) : bytes_str("STDIN"));
    if (why->name.n)
        buf_printf(&place, ", column '%.*s'", BYTES_FMT(why->name));
    tally_at(im, text, buf_bytes(&place), 1);
    write_failed(im, raw, is_flawed);
    im->parse_errors++;
    im->rows_failed++;
    copy_meter_add(&im->j->meter, 1);
    check_exceeded(im);
}

/* --- slots ------------------------------------------------------------------------------------ */

static void slot_free(struct import *im, struct slot *s)
{
    im->flight_bytes -= s->values.n + s->raw.n;
    im->flight_rows -= s->rows;
    for (uint32_t i = 0; i < s->rows; i++)
        pending_remove(&im->pending, s->keys[i]);
    s->state = SLOT_FREE;
    s->values.n = s->raw.n = s->rows = s->row = 0;
    s->single = false;
    if (s->values.cap > 256 * 1024)
        buf_free(&s->values);
    if (s->raw.cap > 256 * 1024)
        buf_free(&s->raw);
    s->next_free = im->free;
    im->free = (uint32_t)(s - im->slots);
    im->busy--;
}

struct slot *flight_take(struct import *im)
{
    struct slot *s = &im->slots[im->free];
    im->free = s->next_free;
    im->busy++;
    s->attempts = s->unprepared = 0;
    if (s->value_ends == NULL) {
        s->value_ends = xcalloc(im->batch_max, 2 * sizeof *s->value_ends);
        s->keys = xcalloc(im->batch_max, sizeof *s->keys);
        s->raw_ends = s->value_ends + im->batch_max;
    }
    return s;
}

void flight_add(struct import *im, struct slot *s, struct bytes values, struct bytes raw,
                uint64_t key)
{
    s->keys[s->rows] = key;
    buf_put_bytes(&s->values, values);
    buf_put_bytes(&s->raw, raw);
    s->value_ends[s->rows] = (uint32_t)s->values.n;
    s->raw_ends[s->rows] = (uint32_t)s->raw.n;
    s->rows++;
    im->flight_bytes += values.n + raw.n;
    im->flight_rows++;
}

static struct bytes slot_values(const struct slot *s, uint32_t row)
{
    uint32_t from = row ? s->value_ends[row - 1] : 0;
    return bytes_of(s->values.p + from, s->value_ends[row] - from);
}

void flight_row_values(const struct import *im, struct bytes row, struct bytes *values)
{
    struct cur c = cur_of(row);
    bool whole = row_next(&c, im->columns_count, values);
    ensure(whole);
}

/* A row that is sent as a statement of its own; null: its values are bound to the prepared one. */
static struct bytes row_statement(const struct import *im, struct bytes row)
{
    if (!im->prepared)
        return row;
    return row.n >= 4 && load_be32(row.p) == ROW_IS_TEXT ? bytes_skip(row, 4) : BYTES_NULL;
}

static void put_request(struct import *im, struct slot *s, struct buf *out, uint8_t version)
{
    struct query_params p = query_params_of(im->j->c->consistency);
    if (im->j->c->serial_consistency)
        p.serial_consistency = im->j->c->serial_consistency;
    bool single = s->rows == 1 || s->single;
    if (single) {
        struct bytes row = slot_values(s, s->row), text = row_statement(im, row);
        if (text.p) {
            request_put_query(out, text, &p, version);
            return;
        }
        flight_row_values(im, row, im->values);
        p.values = im->values;
        p.values_count = (uint16_t)im->columns_count;
        request_put_execute(out, im->id, im->metadata_id, &p, version);
        return;
    }
    arena_reset(&im->scratch);
    struct request_batch b = {.type = im->j->counter ? 2 : 1,
                              .count = (uint16_t)s->rows,
                              .items = arena_array(&im->scratch, struct batch_item, s->rows),
                              .params = p};
    for (uint32_t i = 0; i < s->rows; i++) {
        struct bytes text = row_statement(im, slot_values(s, i));
        b.items[i].prepared = text.p == NULL;
        b.items[i].text_or_id = text.p ? text : im->id;
        if (text.p)
            continue;
        struct bytes *values = arena_array(&im->scratch, struct bytes, im->columns_count);
        flight_row_values(im, slot_values(s, i), values);
        b.items[i].values = values;
        b.items[i].values_count = (uint16_t)im->columns_count;
    }
    request_put_batch(out, &b, version);
}

bool flight_send(struct import *im, struct slot *s)
{
    struct copy_link *l =
        copy_pick(im->j, (uint32_t)im->j->options.number[COPY_MAXINFLIGHTMESSAGES]);
    if (l == NULL)
        return false;
    struct connection *c = net_machine(l->connection);
    bool batch = s->rows > 1 && !s->single;
    bool text = !batch && row_statement(im, slot_values(s, s->row)).p != NULL;
    uint8_t opcode = batch ? OPCODE_BATCH : text ? OPCODE_QUERY : OPCODE_EXECUTE;
    struct buf *out = connection_begin(c, opcode, 0, (uint64_t)(s - im->slots) + 1);
    if (out == NULL)
        return false;
    put_request(im, s, out, connection_version(c));
    connection_end(c);
    net_flush(l->connection);
    if (s->state == SLOT_WAITING)
        im->waiting--;
    s->state = SLOT_SENT;
    s->link = l;
    s->attempts++;
    s->due.us = copy_now().us + im->timeout_us;
    l->in_flight++;
    return true;
}

void flight_wait(struct import *im, struct slot *s, int64_t us)
{
    s->state = SLOT_WAITING;
    s->due.us = copy_now().us + us;
    im->waiting++;
}

/* Rows up to end are done, well or not: goes on with the next one of a batch that was taken
 * apart. */
static void slot_advance(struct import *im, struct slot *s, uint32_t end)
{
    copy_meter_add(&im->j->meter, end - s->row);
    s->row = end;
    if (s->row == s->rows) {
        slot_free(im, s);
        return;
    }
    s->attempts = s->unprepared = 0;
    flight_wait(im, s, 0);
}

/* How far what was sent goes. */
static uint32_t slot_end(const struct slot *s)
{
    return s->single ? s->row + 1 : s->rows;
}

/* The rows up to end failed for good. */
static void slot_give_up(struct import *im, struct slot *s, uint32_t end, struct bytes why)
{
    struct buf text = {0};
    uint32_t from = s->row ? s->raw_ends[s->row - 1] : 0, rows = end - s->row;
    buf_printf(&text, "%.*s,  given up after %u attempts", BYTES_FMT(why), s->attempts);
    flight_tally(im, buf_bytes(&text), rows);
    buf_free(&text);
    write_failed(im, bytes_of(s->raw.p + from, s->raw_ends[end - 1] - from), false);
    im->insert_errors += rows;
    im->rows_failed += rows;
    slot_advance(im, s, end);
    check_exceeded(im);
}

/* Will the same request be refused again? */
static bool is_final(uint16_t code)
{
    return (code >= 0x2000 && code <= 0x2400) || code == 0x000A;
}

static void slot_fail(struct import *im, struct slot *s, struct bytes why, bool final, bool unknown)
{
    unsigned max = (unsigned)im->j->options.number[COPY_MAXATTEMPTS];
    if (final && s->rows > 1 && !s->single) {
        s->single = true;
        flight_wait(im, s, 0);
        return;
    }
    if (final || s->attempts >= max || (unknown && im->j->counter) || im->stop) {
        slot_give_up(im, s, slot_end(s), why);
        return;
    }
    struct buf text = {0};
    buf_printf(&text, "%.*s,  will retry later, attempt %u of %u", BYTES_FMT(why), s->attempts,
               max);
    flight_tally(im, buf_bytes(&text), slot_end(s) - s->row);
    buf_free(&text);
    flight_wait(im, s, copy_backoff_us(&im->j->random, s->attempts));
}

static void on_error(struct import *im, struct slot *s, const struct connection_answer *a)
{
    struct arena arena;
    struct response r;
    struct buf text = {0};
    arena_init(&arena, 0);
    struct fail fail = {.arena = &arena};
    if (response_decode(&a->envelope, a->body, &arena, &r, &fail) != OK) {
        buf_printf(&text, "ProtocolException - %.*s", BYTES_FMT(fail.message));
        slot_fail(im, s, buf_bytes(&text), true, true);
    } else if (r.opcode == OPCODE_ERROR && r.error_code == 0x2500 &&
               s->unprepared++ < UNPREPARED_MAX) {
        im->reprepare = true;
        s->attempts--;
        flight_wait(im, s, 0);
    } else {
        /* Only of a timeout is it unknown what became of it. */
        copy_put_error(&r, &text);
        slot_fail(im, s, buf_bytes(&text), is_final(r.error_code),
                  r.error_code == 0x1100 || r.error_code == 0x1500 || r.error_code == 0x0000);
    }
    buf_free(&text);
    arena_free(&arena);
}

void flight_answer(void *context, struct connection *c, const struct connection_answer *a)
{
    struct copy_link *l = context;
    struct import *im = l->job->import;
    (void)c;
    if (a->tag == 0 || a->tag > im->slots_count)
        return;
    struct slot *s = &im->slots[a->tag - 1];
    if (s->state != SLOT_SENT || s->link != l)
        return;
    l->in_flight--;
    if (a->lost) {
        slot_fail(im, s, bytes_str("ConnectionShutdown - the connection was lost"), false, true);
        return;
    }
    im->j->reconnects = 0;
    if (a->envelope.opcode != OPCODE_RESULT) {
        on_error(im, s, a);
        return;
    }
    slot_advance(im, s, slot_end(s));
}

/* --- what waits ------------------------------------------------------------------------------- */

void flight_scan(struct import *im)
{
    struct mono_us now = copy_now();
    if (im->waiting == 0 && now.us < im->next_scan.us)
        return;
    bool timeouts = now.us >= im->next_scan.us;
    if (timeouts)
        im->next_scan.us = now.us + 1000000;
    for (uint32_t i = 0; i < im->slots_count; i++) {
        struct slot *s = &im->slots[i];
        if (s->state == SLOT_WAITING && now.us >= s->due.us) {
            if (!im->stop)
                flight_send(im, s);
        } else if (s->state == SLOT_SENT && timeouts && now.us >= s->due.us) {
            connection_abandon(net_machine(s->link->connection), i + 1);
            s->link->in_flight--;
            slot_fail(im, s,
                      bytes_str("OperationTimedOut - Client request timeout. See "
                                "Session.execute[_async](timeout)"),
                      false, true);
        }
    }
}

void flight_give_up_all(struct import *im, const char *why)
{
    for (uint32_t i = 0; i < im->slots_count; i++) {
        struct slot *s = &im->slots[i];
        if (s->state == SLOT_FREE)
            continue;
        if (s->state == SLOT_SENT)
            s->link->in_flight--;
        else
            im->waiting--;
        slot_give_up(im, s, s->rows, bytes_str(why));
    }
}

void flight_give_up_waiting(struct import *im)
{
    for (uint32_t i = 0; i < im->slots_count; i++)
        if (im->slots[i].state == SLOT_WAITING) {
            im->waiting--;
            slot_give_up(im, &im->slots[i], im->slots[i].rows,
                         bytes_str("Cancelled - the COPY was stopped"));
        }
}
