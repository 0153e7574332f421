/* COPY TO: the token space is cut into ranges; for each of them pages are asked for, several ranges
 * at a time, the next page of a range before the one that came is written. Rows come out in the
 * order in which pages arrive, as in cqlsh. A page that fails is asked for again by its paging
 * state, so no row is written twice. Memory: the pages under way. */
#include "client/copy/cell.h"
#include "client/copy/custom.h"
#include "client/shell/copy_priv.h"
#include "client/shell/files.h"
#include "cql/base/utf8.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum {
    WRITE_BYTES = 256 * 1024,
    PAGE_ROWS_FIRST = 500,
    PAGE_BYTES = 4 * 1024 * 1024, /* what a page should have, as not all servers see to that */
    RANGES_MAX = 1024,
    UNPREPARED_MAX = 10,
};

enum range_state { RANGE_READY, RANGE_ASKED, RANGE_WAITING, RANGE_DONE, RANGE_FAILED };
struct range {
    enum range_state state;
    int64_t begin, end; /* (begin, end] */
    struct buf paging;  /* of the next page; empty: the first */
    uint64_t rows;
    unsigned attempts, unprepared; /* of the page at hand */
    struct copy_link *link;
    struct mono_us due;
};
struct export
{
    struct copy_job *j;
    struct format_options format;
    const struct type **types;
    struct bytes query, id, metadata_id;
    bool by_token; /* the partitioner is Murmur3 */
    int64_t page_rows;
    struct range *ranges;
    uint32_t ranges_count, done, failed, asked, ready_from;
    struct bytes *values;
    struct arena arena; /* of one page */
    struct buf out, cell;
    uint64_t out_rows; /* rows in the file at hand, for MAXOUTPUTSIZE */
    int fd;            /* -1: the shell's output */
    const char *path;
    uint32_t files;
    bool stop, reprepare;
    int64_t timeout_us;
    struct mono_us next_scan;
};

/* --- output ----------------------------------------------------------------------------------- */

static bool open_file(struct export *ex)
{
    struct copy_job *j = ex->j;
    const char *path = ex->path;
    if (ex->files)
        path = arena_cstr(&j->arena, arena_printf(&j->arena, "%s.%u", ex->path, ex->files));
    ex->fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666);
    if (ex->fd < 0) {
        struct bytes quoted = quote_as_python(bytes_str(path), &j->arena);
        copy_fail(j, "Can't open %.*s for writing: [Errno %d] %s: %.*s\n", BYTES_FMT(quoted), errno,
                  strerror(errno), BYTES_FMT(quoted));
        ex->stop = true;
        return false;
    }
    ex->files++;
    ex->out_rows = 0;
    return true;
}

/* A terminal gets the rows' control characters as escapes; a pipe gets them as they are. */
static void print_out(struct export *ex)
{
    const struct copy_context *c = ex->j->c;
    struct buf shown = {0};
    if (c->tty)
        utf8_put_lines(&shown, buf_bytes(&ex->out));
    c->print(c->context, 1, buf_bytes(c->tty ? &shown : &ex->out));
    buf_free(&shown);
}

static void flush_out(struct export *ex)
{
    size_t done = 0;
    if (ex->path == NULL && ex->out.n)
        print_out(ex);
    while (ex->path != NULL && ex->fd >= 0 && done < ex->out.n) {
        ssize_t n = write(ex->fd, ex->out.p + done, ex->out.n - done);
        if (n < 0 && errno != EINTR) {
            copy_fail(ex->j, "Can't write to %s: %s\n", ex->path, strerror(errno));
            ex->stop = true;
            break;
        }
        done += n > 0 ? (size_t)n : 0;
    }
    ex->out.n = 0;
}

static void close_file(struct export *ex)
{
    flush_out(ex);
    if (ex->fd >= 0 && close(ex->fd) != 0) {
        copy_fail(ex->j, "Can't write to %s: %s\n", ex->path, strerror(errno));
        ex->stop = true;
    }
    ex->fd = -1;
}

static void write_header(struct export *ex)
{
    struct copy_job *j = ex->j;
    if (!j->options.number[COPY_HEADER])
        return;
    struct bytes *names = arena_array(&j->arena, struct bytes, j->names_count);
    for (uint32_t i = 0; i < j->names_count; i++)
        names[i] = j->options.dialect.escapes_formulas && csv_is_formula(j->names[i])
                       ? arena_printf(&j->arena, "'%.*s", BYTES_FMT(j->names[i]))
                       : j->names[i];
    csv_write(&j->options.dialect, names, NULL, j->names_count, &ex->out);
}

static void write_row(struct export *ex)
{
    const struct csv_dialect *d = &ex->j->options.dialect;
    int64_t max = ex->j->options.number[COPY_MAXOUTPUTSIZE];
    if (max > 0 && ex->path != NULL && ex->out_rows == (uint64_t)max) {
        close_file(ex);
        if (ex->stop || !open_file(ex))
            return;
    }
    size_t start = ex->out.n;
    for (uint32_t i = 0; i < ex->j->names_count; i++) {
        if (i)
            buf_put(&ex->out, d->delimiter.p, d->delimiter.n);
        cell_write(&ex->format, d, ex->types[i], ex->values[i], i == 0 && ex->out_rows == 0,
                   &ex->cell, &ex->out);
    }
    if (ex->j->names_count == 1 && ex->out.n == start) {
        buf_put(&ex->out, d->quote.p, d->quote.n);
        buf_put(&ex->out, d->quote.p, d->quote.n);
    }
    buf_put_str(&ex->out, "\r\n");
    ex->out_rows++;
    if (ex->out.n >= WRITE_BYTES)
        flush_out(ex);
}

/* --- ranges ----------------------------------------------------------------------------------- */

static bool range_ask(struct export *ex, struct range *r)
{
    struct copy_link *l = copy_pick(ex->j, (uint32_t)ex->j->options.number[COPY_MAXREQUESTS]);
    if (l == NULL)
        return false;
    struct connection *c = net_machine(l->connection);
    struct buf *out = connection_begin(c, OPCODE_EXECUTE, 0, (uint64_t)(r - ex->ranges) + 1);
    if (out == NULL)
        return false;
    uint8_t bounds[16];
    store_be64(bounds, (uint64_t)r->begin);
    store_be64(bounds + 8, (uint64_t)r->end);
    struct bytes values[2] = {bytes_of(bounds, 8), bytes_of(bounds + 8, 8)};
    struct query_params p = query_params_of(ex->j->c->consistency);
    p.page_size = (int32_t)ex->page_rows;
    p.flags = QUERY_SKIP_METADATA;
    if (ex->by_token) {
        p.values = values;
        p.values_count = 2;
    }
    if (r->paging.n)
        p.paging_state = buf_bytes(&r->paging);
    request_put_execute(out, ex->id, ex->metadata_id, &p, connection_version(c));
    connection_end(c);
    net_flush(l->connection);
    r->state = RANGE_ASKED;
    r->link = l;
    r->attempts++;
    r->due.us = copy_now().us + ex->timeout_us;
    l->in_flight++;
    ex->asked++;
    return true;
}

static void range_fail(struct export *ex, struct range *r, struct bytes why, bool final)
{
    unsigned max = (unsigned)ex->j->options.number[COPY_MAXATTEMPTS];
    bool again = !final && !ex->stop && r->attempts < max;
    struct buf range = {0};
    if (ex->by_token)
        buf_printf(&range, "(%lld, %lld)", (long long)r->begin, (long long)r->end);
    else
        buf_put_str(&range, "(None, None)");
    if (again)
        copy_fail(ex->j, "Error for %.*s: %.*s (will try again later attempt %u of %u)\n",
                  BYTES_FMT(buf_bytes(&range)), BYTES_FMT(why), r->attempts, max);
    else
        copy_fail(
            ex->j, "Error for %.*s: %.*s (permanently given up after %llu rows and %u attempts)\n",
            BYTES_FMT(buf_bytes(&range)), BYTES_FMT(why), (unsigned long long)r->rows, r->attempts);
    buf_free(&range);
    r->state = again ? RANGE_WAITING : RANGE_FAILED;
    ex->failed += !again;
    r->due.us = copy_now().us + copy_backoff_us(&ex->j->random, r->attempts);
}

/* Pages of large rows have fewer. */
static void fit_pages(struct export *ex, const struct response *page)
{
    int64_t most = ex->j->options.number[COPY_PAGESIZE];
    if (page && page->rows_count)
        ex->page_rows =
            (int64_t)PAGE_BYTES * page->rows_count / (int64_t)(cur_left(&page->rows) + 1);
    ex->page_rows = ex->page_rows < 1 ? 1 : ex->page_rows > most ? most : ex->page_rows;
}

static void on_page(struct export *ex, struct range *r, struct response *page)
{
    if (page->metadata.columns_count != ex->j->names_count ||
        (page->metadata.flags & METADATA_CHANGED)) {
        range_fail(ex, r, bytes_str("the table has changed"), true);
        return;
    }
    fit_pages(ex, page);
    r->attempts = 0;
    r->paging.n = 0;
    buf_put_bytes(&r->paging, page->metadata.paging_state);
    /* The server works on the next page while this one is written. */
    if (r->paging.n == 0) {
        r->state = RANGE_DONE;
        ex->done++;
    } else if (ex->stop || !range_ask(ex, r)) {
        r->state = RANGE_WAITING;
        r->due.us = 0;
    }
    uint32_t rows = 0;
    while (rows < page->rows_count && !ex->stop &&
           row_next(&page->rows, ex->j->names_count, ex->values)) {
        write_row(ex);
        rows++;
    }
    r->rows += rows;
    copy_meter_add(&ex->j->meter, rows);
}

static void on_answer(void *context, struct connection *c, const struct connection_answer *a)
{
    struct copy_link *l = context;
    struct export *ex = l->job->export;
    (void)c;
    if (a->tag == 0 || a->tag > ex->ranges_count)
        return;
    struct range *r = &ex->ranges[a->tag - 1];
    if (r->state != RANGE_ASKED || r->link != l)
        return;
    l->in_flight--;
    ex->asked--;
    if (a->lost) {
        range_fail(ex, r, bytes_str("ConnectionShutdown - the connection was lost"), false);
        return;
    }
    ex->j->reconnects = 0;
    struct response page;
    struct fail fail = {.arena = &ex->arena};
    arena_reset(&ex->arena);
    if (response_decode(&a->envelope, a->body, &ex->arena, &page, &fail) != OK) {
        range_fail(ex, r, fail.message, true);
    } else if (page.opcode == OPCODE_RESULT && page.kind == RESULT_ROWS) {
        on_page(ex, r, &page);
    } else if (page.opcode == OPCODE_ERROR && page.error_code == 0x2500 &&
               r->unprepared++ < UNPREPARED_MAX) {
        ex->reprepare = true;
        r->attempts--;
        r->state = RANGE_WAITING;
        r->due.us = 0;
    } else {
        struct buf text = buf_in(&ex->arena);
        if (page.opcode == OPCODE_ERROR)
            copy_put_error(&page, &text);
        else
            buf_put_str(&text, "an unexpected response");
        range_fail(ex, r, buf_bytes(&text), page.error_code >= 0x2000 && page.error_code < 0x2500);
    }
}

/* --- the loop --------------------------------------------------------------------------------- */

static void scan_ranges(struct export *ex)
{
    struct mono_us now = copy_now();
    bool timeouts = now.us >= ex->next_scan.us;
    if (timeouts)
        ex->next_scan.us = now.us + 500000;
    for (uint32_t i = 0; i < ex->ranges_count; i++) {
        struct range *r = &ex->ranges[i];
        if (r->state == RANGE_READY || (r->state == RANGE_WAITING && now.us >= r->due.us)) {
            if (!ex->stop && !range_ask(ex, r) && r->state == RANGE_READY)
                return;
        } else if (r->state == RANGE_ASKED && timeouts && now.us >= r->due.us) {
            connection_abandon(net_machine(r->link->connection), i + 1);
            r->link->in_flight--;
            ex->asked--;
            range_fail(ex, r, bytes_str("OperationTimedOut - no page within PAGETIMEOUT"), false);
        }
    }
}

static bool prepare(struct export *ex)
{
    struct response r;
    if (!copy_prepare(ex->j, ex->query, &r))
        return false;
    if (r.result_metadata.columns_count != ex->j->names_count) {
        copy_fail(ex->j, "The table has changed\n");
        return false;
    }
    ex->id = r.prepared_id;
    ex->metadata_id = r.result_metadata_id;
    for (uint32_t i = 0; i < ex->j->names_count; i++)
        ex->types[i] = r.result_metadata.columns[i].type;
    return true;
}

static void loop(struct export *ex)
{
    struct copy_job *j = ex->j;
    while (ex->done + ex->failed < ex->ranges_count && !ex->stop) {
        if (copy_cancelled(j)) {
            copy_fail(j, "Interrupted\n");
            break;
        }
        if (!copy_reconnect(j, on_answer)) {
            copy_fail(j, "The server cannot be reached any more, aborting\n");
            break;
        }
        if (ex->reprepare && copy_pick(j, UINT32_MAX)) {
            ex->reprepare = false;
            if (!prepare(ex))
                break;
        }
        scan_ranges(ex);
        copy_progress(j, false);
        if (ex->done + ex->failed < ex->ranges_count)
            copy_turn(j);
    }
    ex->stop = true; /* what still comes is dropped */
}

/* --- before and after ------------------------------------------------------------------------- */

static bool is_murmur(struct copy_job *j)
{
    struct response r;
    struct fail fail = {.arena = &j->arena};
    struct query_params p = query_params_of(0x0001);
    struct bytes v;
    /* Virtual tables know no tokens. */
    if (bytes_starts_with(j->keyspace, bytes_str("system_v")))
        return false;
    return net_query(j->c->connection, bytes_str("SELECT partitioner FROM system.local"), &p, false,
                     j->c->request_timeout_s, j->c->cancelled, &j->arena, &r, &fail) == OK &&
           r.opcode == OPCODE_RESULT && r.kind == RESULT_ROWS && r.rows_count == 1 &&
           row_next(&r.rows, 1, &v) && v.n >= 18 &&
           bytes_equal_str(bytes_skip(v, v.n - 18), "Murmur3Partitioner");
}

static void write_query(struct export *ex)
{
    struct copy_job *j = ex->j;
    struct buf q = buf_in(&j->arena), key = buf_in(&j->arena);
    buf_put_str(&q, "SELECT ");
    for (uint32_t i = 0; i < j->names_count; i++) {
        buf_put_str(&q, i ? ", " : "");
        copy_put_name(j->names[i], &q);
    }
    buf_put_str(&q, " FROM ");
    copy_put_table(j, &q);
    for (uint32_t i = 0; i < j->columns_count; i++)
        if (bytes_equal_str(j->columns[i].kind, "partition_key")) {
            buf_put_str(&key, key.n ? ", " : "");
            copy_put_name(j->columns[i].name, &key);
        }
    if (ex->by_token)
        buf_printf(&q, " WHERE token(%.*s) > ? AND token(%.*s) <= ?", BYTES_FMT(buf_bytes(&key)),
                   BYTES_FMT(buf_bytes(&key)));
    ex->query = buf_bytes(&q);
}

/* Equal parts of (begin, end]: four for each request that may be under way. */
static bool cut_ranges(struct export *ex)
{
    const struct copy_options *o = &ex->j->options;
    int64_t begin = o->has_begin_token ? o->begin_token : INT64_MIN;
    int64_t end = o->has_end_token ? o->end_token : INT64_MAX;
    if (!ex->by_token && (o->has_begin_token || o->has_end_token)) {
        copy_fail(ex->j, "BEGINTOKEN and ENDTOKEN need a table with Murmur3 tokens\n");
        return false;
    }
    uint64_t width = (uint64_t)end - (uint64_t)begin;
    uint64_t count =
        ex->by_token ? 4 * ex->j->links_count * (uint64_t)o->number[COPY_MAXREQUESTS] : 1;
    if (count > RANGES_MAX)
        count = RANGES_MAX;
    if (width < count)
        count = width ? width : 1;
    ex->ranges = xcalloc(count, sizeof *ex->ranges);
    ex->ranges_count = (uint32_t)count;
    for (uint64_t i = 0; i < count; i++) {
        ex->ranges[i].begin = (int64_t)((uint64_t)begin + width / count * i);
        ex->ranges[i].end =
            i + 1 == count ? end : (int64_t)((uint64_t)begin + width / count * (i + 1));
    }
    return true;
}

static bool has_directive(struct bytes format, const char *letters)
{
    for (size_t i = 0; i + 1 < format.n; i++)
        if (format.p[i] == '%' && strchr(letters, format.p[++i]) != NULL)
            return true;
    return false;
}

static bool has_zone(struct bytes format)
{
    return has_directive(format, "zZ") || format_time_unit_ms(format);
}

/* Timestamps are written in UTC, and COPY FROM takes those without a zone for local times. */
static bool check_times(struct export *ex)
{
    struct copy_job *j = ex->j;
    struct bytes format = j->options.text[COPY_DATETIMEFORMAT];
    bool any = false;
    for (uint32_t i = 0; i < j->names_count; i++)
        any |= type_contains(ex->types[i], TYPE_TIMESTAMP);
    if (!any || has_zone(format) || (timezone == 0 && !daylight))
        return true;
    copy_fail(j,
              "DATETIMEFORMAT '%.*s' has no time zone, so its times in UTC would be taken for "
              "local times: add %%z to the format, or run cqlsh with TZ=UTC\n",
              BYTES_FMT(format));
    return false;
}

static bool check_name(struct export *ex)
{
    const char *other = ex->path ? encoding_other_format_of_name(bytes_str(ex->path)) : NULL;
    if (other)
        copy_fail(ex->j,
                  "%s would be taken for a file that is %s, but COPY writes only CSV: use a name "
                  "that ends in .csv\n",
                  ex->path, other);
    return other == NULL;
}

static bool set_up(struct export *ex)
{
    struct copy_job *j = ex->j;
    const struct copy_options *o = &j->options;
    struct bytes *times = &j->options.text[COPY_DATETIMEFORMAT];
    if (!o->given[COPY_DATETIMEFORMAT] && !(has_zone(*times) && has_directive(*times, "fQ")))
        *times = bytes_str(COPY_TIME_FORMAT); /* the screen's format would lose a part */
    ex->format = format_options_default();
    ex->format.csv = ex->format.exact = true;
    ex->format.exact_floats = !o->given[COPY_FLOATPRECISION];
    ex->format.exact_doubles = !o->given[COPY_DOUBLEPRECISION];
    ex->format.text_escapes = o->number[COPY_TEXTESCAPES] != 0;
    if (!bytes_equal_str(o->text[COPY_DATETIMEFORMAT],
                         COPY_TIME_FORMAT)) /* else its own way is faster */
        ex->format.timestamp_format = o->text[COPY_DATETIMEFORMAT];
    ex->format.null_text = o->text[COPY_NULL];
    ex->format.decimal_sep = o->text[COPY_DECIMALSEP];
    ex->format.thousands_sep = o->text[COPY_THOUSANDSSEP];
    ex->format.bool_true = o->bool_true;
    ex->format.bool_false = o->bool_false;
    ex->format.float_precision = (int)o->number[COPY_FLOATPRECISION];
    ex->format.double_precision = (int)o->number[COPY_DOUBLEPRECISION];
    int64_t seconds = o->number[COPY_PAGESIZE] / 100;
    ex->timeout_us = (o->number[COPY_PAGETIMEOUT] > 0 ? o->number[COPY_PAGETIMEOUT]
                      : seconds > 10                  ? seconds
                                                      : 10) *
                     INT64_C(1000000);
    ex->types = arena_array(&j->arena, const struct type *, j->names_count);
    ex->values = arena_array(&j->arena, struct bytes, j->names_count);
    ex->by_token = is_murmur(j);
    ex->page_rows = PAGE_ROWS_FIRST;
    fit_pages(ex, NULL);
    write_query(ex);
    if (!check_name(ex) || !copy_connect(j, on_answer) || !prepare(ex) || !cut_ranges(ex) ||
        !check_times(ex))
        return false;
    if (ex->path != NULL)
        return open_file(ex);
    if (o->number[COPY_MAXOUTPUTSIZE] > 0)
        copy_fail(j, "WARNING: maxoutputsize %lld ignored when writing to STDOUT\n",
                  (long long)o->number[COPY_MAXOUTPUTSIZE]);
    return true;
}

static void say_end(struct export *ex)
{
    struct copy_job *j = ex->j;
    struct buf interval = buf_in(&j->arena);
    if (ex->done < ex->ranges_count)
        copy_fail(j, "Exported %u ranges out of %u total ranges, some records might be missing\n",
                  ex->done, ex->ranges_count);
    copy_progress(j, true);
    copy_interval_print(copy_now().us - j->started.us, &interval);
    copy_say(j, "%llu rows exported to %u files in %.*s.\n", (unsigned long long)j->meter.total,
             ex->files, BYTES_FMT(buf_bytes(&interval)));
}

void copy_to(struct copy_job *j)
{
    struct export *ex = xcalloc(1, sizeof *ex);
    ex->j = j;
    ex->fd = -1;
    j->export = ex;
    arena_init(&ex->arena, 64 * 1024);
    if (j->statement.file.p)
        ex->path = path_expand(j->statement.file, &j->arena);
    if (set_up(ex)) {
        struct buf names = buf_in(&j->arena);
        for (uint32_t i = 0; i < j->names_count; i++)
            buf_printf(&names, "%s%.*s", i ? ", " : "", BYTES_FMT(j->names[i]));
        copy_say(j, "\nStarting copy of %.*s.%.*s with columns [%.*s].\n", BYTES_FMT(j->keyspace),
                 BYTES_FMT(j->table), BYTES_FMT(buf_bytes(&names)));
        write_header(ex);
        loop(ex);
        close_file(ex);
        say_end(ex);
    }
    for (uint32_t i = 0; i < ex->ranges_count; i++)
        buf_free(&ex->ranges[i].paging);
    free(ex->ranges);
    buf_free(&ex->out);
    buf_free(&ex->cell);
    arena_free(&ex->arena);
    free(ex);
}
