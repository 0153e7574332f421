/* FOLLOW: prints the changes of a table as they happen, of its log
 * (tools/manual/change-data-capture.md).
 *
 * It asks all streams at once for their rows since some time, and so need not know generations. A
 * row may arrive after newer ones: each look goes back a little, now and then as far as the
 * libraries' window, and prints what it has not seen. */
#include "client/shell/shell_priv.h"

#include "cql/base/map.h"
#include "cql/data/consistency.h"
#include "cql/schema/cdc_names.h"
#include "cql/types/value.h"

#include <poll.h>
#include <stdlib.h>
#include <time.h>

enum {
    PAUSE_MS = 200,
    BACK_MS = 1000,
    FAR_BACK_MS = 30 * 1000,
    FAR_EVERY_MS = 5 * 1000,
    /* What was seen is remembered for this long at least, and twice that at most. */
    SEEN_MS = 2 * FAR_BACK_MS,
    PAGE_ROWS = 1000,
};

struct seen {
    struct map keys;
    struct arena arena;
};

struct follow {
    struct shell *s;
    struct bytes log;
    uint64_t changes_left;
    /* By the server's clock, which is ahead of ours by offset_ms. */
    int64_t offset_ms, began_ms, looked_ms, far_ms, forgot_ms;
    struct seen newer, older;
    bool has_heading, has_named_level;
};

/* A row of the log. */
struct change {
    int64_t ticks;
    struct bytes key; /* stream, time and number */
    const struct response *page;
    const struct bytes *values;
    struct cur row;
};

static int64_t clock_ms(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* --- Printing --------------------------------------------------------------------------------- */

static struct bytes value_of(const struct change *x, const char *name)
{
    return query_value(x->page, x->values, name);
}

static bool cut_prefix(struct bytes *name, const char *prefix)
{
    bool has = bytes_starts_with(*name, bytes_str(prefix));
    *name = has ? bytes_skip(*name, strlen(prefix)) : *name;
    return has;
}

/* " c=1"; " c=null" of what is deleted or replaced; " c-={1}" of elements that are removed. */
static void put_column(const struct format_options *o, const struct result_column *c,
                       struct bytes value, struct buf *out)
{
    struct format_options plain = format_options_default();
    struct bytes name = c->name;
    bool are_elements = c->type->id == TYPE_SET && cut_prefix(&name, "cdc$deleted_elements_");
    bool is_deleted = !are_elements && cut_prefix(&name, "cdc$deleted_");
    if (bytes_is_null(value) ||
        (bytes_starts_with(name, bytes_str("cdc$")) && !bytes_equal_str(name, "cdc$ttl")))
        return;
    buf_u8(out, ' ');
    format_append(&plain, type_native(TYPE_TEXT), name, out);
    buf_put_str(out, are_elements ? "-=" : "=");
    format_append(o, c->type, is_deleted ? BYTES_NULL : value, out);
}

static void put_line(struct shell *s, const struct change *x, struct buf *out)
{
    static const char *const operations[] = {[CDC_PREIMAGE] = "before",
                                             [CDC_UPDATE] = "update",
                                             [CDC_INSERT] = "insert",
                                             [CDC_ROW_DELETE] = "delete",
                                             [CDC_PARTITION_DELETE] = "delete",
                                             [CDC_FROM_INCLUSIVE] = "delete from",
                                             [CDC_FROM_EXCLUSIVE] = "delete after",
                                             [CDC_TO_INCLUSIVE] = "delete through",
                                             [CDC_TO_EXCLUSIVE] = "delete until",
                                             [CDC_POSTIMAGE] = "after"};
    const struct result_metadata *m = &x->page->metadata;
    struct format_options o = shell_format(s);
    struct bytes operation = value_of(x, "cdc$operation");
    format_append(&o, type_native(TYPE_TIMESTAMP),
                  value_of_i64(&s->arena, uuid_time_ms(value_of(x, "cdc$time"))), out);
    buf_printf(out, " %s",
               operation.n == 1 && *operation.p <= CDC_POSTIMAGE ? operations[*operation.p] : "?");
    /* What is taken away comes before what is added. */
    for (int own = 0; own < 2; own++)
        for (uint32_t i = 0; i < m->columns_count; i++)
            if (bytes_starts_with(m->columns[i].name, bytes_str("cdc$")) != own)
                put_column(&o, &m->columns[i], x->values[i], out);
    buf_u8(out, '\n');
}

static void print(struct follow *f, const struct change *x)
{
    struct shell *s = f->s;
    struct buf out = buf_in(&s->arena);
    struct response one = *x->page;
    one.rows = x->row;
    one.rows_count = 1;
    if (s->session.output == OUTPUT_CSV)
        rows_as_csv(&one, !f->has_heading, &s->arena, &out);
    else if (s->session.output == OUTPUT_JSON)
        rows_as_json(&one, &s->arena, &out);
    else
        put_line(s, x, &out);
    f->has_heading = true;
    (s->session.output == OUTPUT_TABLE ? shell_put : shell_put_data)(s, buf_bytes(&out));
    f->changes_left -= !bytes_is_null(value_of(x, "cdc$end_of_batch"));
}

/* --- Looking ---------------------------------------------------------------------------------- */

static void forget(struct seen *x)
{
    map_free(&x->keys);
    arena_free(&x->arena);
    x->keys = (struct map){0};
}

/* Appends the rows of a page that were not printed yet. */
static void take_page(struct follow *f, const struct response *page, struct buf *changes)
{
    struct arena *a = &f->s->arena;
    struct cur rows = page->rows;
    for (uint32_t i = 0; i < page->rows_count; i++) {
        struct bytes *values = arena_array(a, struct bytes, page->metadata.columns_count + 1);
        struct change x = {.page = page, .values = values, .row = rows};
        struct buf key = buf_in(a);
        if (!row_next(&rows, page->metadata.columns_count, values) ||
            value_of(&x, "cdc$time").n != 16)
            return;
        buf_put_bytes(&key, value_of(&x, "cdc$stream_id"));
        buf_put_bytes(&key, value_of(&x, "cdc$time"));
        buf_put_bytes(&key, value_of(&x, "cdc$batch_seq_no"));
        x.key = buf_bytes(&key);
        x.ticks = uuid_ticks(value_of(&x, "cdc$time"));
        if (!map_get(&f->newer.keys, x.key) && !map_get(&f->older.keys, x.key))
            buf_put(changes, &x, sizeof x);
    }
}

static int by_time(const void *pa, const void *pb)
{
    const struct change *a = pa, *b = pb;
    return a->ticks != b->ticks ? (a->ticks > b->ticks) - (a->ticks < b->ticks)
                                : bytes_compare(a->key, b->key);
}

/* Prints what is new since a time. Else *refused tells whether asking again is of no use. */
static bool look(struct follow *f, int64_t since_ms, bool *refused)
{
    struct shell *s = f->s;
    struct buf changes = buf_in(&s->arena);
    struct bytes text = arena_printf(
        &s->arena, "SELECT * FROM %.*s WHERE \"cdc$time\" >= minTimeuuid(%lld) ALLOW FILTERING",
        BYTES_FMT(f->log), (long long)(since_ms > f->began_ms ? since_ms : f->began_ms));
    /* The shell's default level would miss writes at LOCAL_QUORUM of any datacenter. */
    uint16_t level = s->session.consistency;
    struct query_params p = query_params_of(level == CL_ONE ? CL_EACH_QUORUM : level);
    p.page_size = PAGE_ROWS;
    do {
        struct response *page = arena_new(&s->arena, struct response);
        if (!query_page(s, text, &p, true, s->settings->request_timeout_s, page)) {
            *refused = page->opcode == OPCODE_ERROR && page->error_code >= 0x2000;
            if (!*refused && level == CL_ONE && !f->has_named_level)
                shell_put_aside(s, bytes_str("FOLLOW waits for a quorum in each datacenter. To ask "
                                             "only one replica, set CONSISTENCY LOCAL_ONE.\n"));
            f->has_named_level = true;
            return false;
        }
        take_page(f, page, &changes);
        p.paging_state = page->metadata.paging_state;
    } while (p.paging_state.p);
    struct change *all = (void *)changes.p;
    size_t count = changes.n / sizeof *all;
    if (count)
        qsort(all, count, sizeof *all, by_time);
    for (size_t i = 0; i < count && f->changes_left; i++) {
        map_put(&f->newer.keys, arena_dup(&f->newer.arena, all[i].key), f);
        print(f, &all[i]);
    }
    fflush(NULL);
    return true;
}

/* False: FOLLOW ends. What fails for a while, as a node that starts again, does not end it. */
static bool look_again(struct follow *f)
{
    int64_t now_ms = clock_ms() + f->offset_ms;
    bool is_far = now_ms - f->far_ms >= FAR_EVERY_MS, refused = false;
    if (!look(f, is_far ? f->far_ms - FAR_BACK_MS : f->looked_ms - BACK_MS, &refused)) {
        if (!refused && !terminal_cancelled)
            poll(NULL, 0, 5 * PAUSE_MS);
        return !refused;
    }
    f->looked_ms = now_ms;
    f->far_ms = is_far ? now_ms : f->far_ms;
    if (is_far && now_ms - f->forgot_ms > SEEN_MS) {
        struct seen emptied = f->older;
        forget(&emptied);
        f->older = f->newer;
        f->newer = emptied;
        f->forgot_ms = now_ms;
    }
    return f->changes_left > 0;
}

/* --- The command ------------------------------------------------------------------------------ */

static void take_time(void *context, const struct response *r, const struct bytes *values)
{
    if (r->metadata.columns_count == 1 && values[0].n == 8)
        *(int64_t *)context = value_i64(values[0]);
}

static void take_found(void *context, const struct response *r, const struct bytes *values)
{
    (void)r;
    (void)values;
    *(bool *)context = true;
}

static bool begin(struct follow *f, struct bytes keyspace, struct bytes table)
{
    struct shell *s = f->s;
    struct arena *a = &s->arena;
    struct bytes log = arena_printf(a, "%.*s" CDC_LOG_SUFFIX, BYTES_FMT(table));
    struct bytes text = arena_printf(
        a, "SELECT id FROM system_schema.tables WHERE keyspace_name = %s AND table_name = %s",
        arena_cstr(a, query_quote(a, keyspace)), arena_cstr(a, query_quote(a, log)));
    struct buf name = buf_in(a);
    bool has_log = false;
    if (!query_rows(s, text, true, take_found, &has_log) ||
        !query_rows(s, bytes_str("SELECT toUnixTimestamp(now()) FROM system.local"), true,
                    take_time, &f->began_ms))
        return false;
    if (!has_log)
        shell_error(s,
                    "%.*s.%.*s has no change log. Enable it with ALTER TABLE ... WITH cdc = "
                    "{'enabled': true}.",
                    BYTES_FMT(keyspace), BYTES_FMT(table));
    identifier_print(keyspace, &name);
    buf_u8(&name, '.');
    identifier_print(log, &name);
    f->log = buf_bytes(&name);
    f->offset_ms = f->began_ms - clock_ms();
    f->looked_ms = f->far_ms = f->forgot_ms = f->began_ms;
    return has_log;
}

void follow_run(struct shell *s, const struct command *c)
{
    struct bytes keyspace = bytes_is_null(c->argument2) ? shell_keyspace(s) : c->argument2;
    struct follow f = {.s = s, .changes_left = UINT64_MAX};
    if (bytes_is_null(keyspace)) {
        shell_error(s, "Not in any keyspace.");
        return;
    }
    if (!bytes_is_null(c->what))
        f.changes_left = strtoull(arena_cstr(&s->arena, c->what), NULL, 10);
    terminal_cancelled = false;
    if (!connect_ensure(s) || !begin(&f, keyspace, c->argument))
        return;
    shell_put_aside(s, bytes_str("Following the changes from now on; press Ctrl-C to stop.\n"));
    fflush(NULL);
    /* Each look has memory of its own, in the place of the statement's. */
    struct arena kept = s->arena;
    arena_init(&s->arena, 0);
    arena_init(&f.newer.arena, 0);
    arena_init(&f.older.arena, 0);
    while (f.changes_left && !terminal_cancelled && look_again(&f)) {
        arena_reset(&s->arena);
        poll(NULL, 0, PAUSE_MS);
    }
    s->interrupted |= terminal_cancelled;
    forget(&f.newer);
    forget(&f.older);
    arena_free(&s->arena);
    s->arena = kept;
}
