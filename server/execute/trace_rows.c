/* The rows of system_traces: see trace.h. They are built as mutations here, as no statement stands
 * behind them, and sent like any other write, by a request of nobody's that ends when they are
 * answered. Every cell expires after trace_ttl_s. */
#include "cql/base/order.h"
#include "cql/data/consistency.h"
#include "server/execute/trace.h"

#include <stdlib.h>

static const char *const step_texts[] = {
#define X(name, text) text,
#include "server/message/steps.def"
#undef X
};

struct rows {
    struct execute_host *host;
    struct arena *arena;
    const struct table *table;
    struct bytes *values; /* of one row, by column index; parameters stand apart */
    int64_t timestamp_us, expires_s;
    int32_t ttl;
};

static struct rows rows_begin(struct execute_host *h, struct arena *a, struct now now,
                              const char *table)
{
    struct rows r = {.host = h, .arena = a, .timestamp_us = now.wall.us};
    r.table = schema_table(h->schema, bytes_str("system_traces"), bytes_str(table));
    ensure(r.table != NULL); /* every schema has the built-in tables */
    r.values = arena_array(a, struct bytes, r.table->columns_count);
    r.ttl = h->limits->trace_ttl_s;
    r.expires_s = r.ttl ? wall_s(now.wall) + r.ttl : LOCAL_DELETION_NEVER;
    return r;
}

static void set(struct rows *r, const char *column, struct bytes value)
{
    const struct column *c = table_column(r->table, bytes_str(column));
    ensure(c != NULL);
    r->values[c->index] = value;
}

static void put_cell(struct rows *r, struct row_builder *b, const struct column *c,
                     struct bytes path, struct bytes value)
{
    row_put_cell(
        b, &(struct cell){.column_id = c->id,
                          .flags = (r->ttl ? CELL_EXPIRING : 0) | (path.p ? CELL_HAS_PATH : 0),
                          .ttl = r->ttl,
                          .timestamp = r->timestamp_us,
                          .local_deletion_s = r->ttl ? r->expires_s : 0,
                          .path = path,
                          .value = value});
}

static int by_column_id(const void *a, const void *b)
{
    const struct column *x = *(const struct column *const *)a,
                        *y = *(const struct column *const *)b;
    return order_unsigned(x->id, y->id);
}

struct entry {
    struct bytes path, value;
};

/* A row with the values that are set, and (for one) the entries of a map, in the order of their
 * paths. */
static void put_row(struct rows *r, struct buf *mutation, struct bytes ck, const struct entry *map,
                    size_t map_count)
{
    const struct table *t = r->table;
    struct buf body = buf_in(r->arena);
    struct row_builder b;
    row_begin(&b, &body, r->timestamp_us,
              (struct liveness){r->timestamp_us, r->ttl, r->expires_s, NULL}, DELETION_NONE);
    uint16_t first = t->pk_count + t->ck_count, count = t->columns_count - first;
    const struct column **columns = arena_alloc(r->arena, sizeof *columns * count);
    for (uint16_t i = 0; i < count; i++)
        columns[i] = &t->columns[first + i];
    qsort(columns, count, sizeof *columns, by_column_id);
    for (uint16_t i = 0; i < count; i++) {
        if (type_is_multicell(columns[i]->type)) {
            for (size_t k = 0; k < map_count; k++)
                put_cell(r, &b, columns[i], map[k].path, map[k].value);
        } else if (r->values[columns[i]->index].p) {
            put_cell(r, &b, columns[i], BYTES_NULL, r->values[columns[i]->index]);
        }
    }
    op_put_row(mutation, ck, buf_bytes(&body));
}

/* As it may be stored as text, and not longer than is kept. */
static struct bytes kept_text(struct arena *a, struct bytes text)
{
    if (text.n == 0)
        return bytes_str("");
    bool cut = text.n > TRACE_TEXT_MAX;
    if (cut) {
        text.n = TRACE_TEXT_MAX;
        while (text.n > 0 && (text.p[text.n] & 0xC0) == 0x80)
            text.n--;
    }
    if (type_validate(type_native(TYPE_TEXT), text, NULL) != OK)
        return bytes_str("<not UTF-8>");
    return cut ? arena_printf(a, "%.*s...", BYTES_FMT(text)) : text;
}

/* --- Sending ---------------------------------------------------------------------------------- */

/* The request of nobody's that writes; NULL when there is no room for it. */
static struct request *writer(struct execute_host *h, size_t bytes)
{
    if (!execute_has_room(h, bytes))
        return NULL;
    struct request *w = request_take(h, bytes);
    w->kind = REQUEST_TRACE;
    w->answered = true; /* there is nobody to be told that it takes long */
    return w;
}

static void send(struct request *w, struct bytes session_id, const struct buf *mutations,
                 size_t count)
{
    struct execute_host *h = w->host;
    struct coord_mutation *all = arena_alloc(&w->arena, sizeof *all * count);
    struct token token = token_of_key(session_id);
    for (size_t i = 0; i < count; i++) {
        struct mutation m;
        err_t err = mutation_decode(buf_bytes(&mutations[i]), &m);
        ensure(err == OK);
        all[i] = (struct coord_mutation){.table = schema_table_by_id(h->schema, &m.table_id),
                                         .token = token,
                                         .bytes = buf_bytes(&mutations[i])};
    }
    struct coord_write_options o = {.env = &h->coord,
                                    .cl = CL_ANY,
                                    .type = "SIMPLE",
                                    .mutations = all,
                                    .count = count,
                                    .deadline = {h->now.mono.us + h->limits->write_timeout_us},
                                    .arena = &w->arena,
                                    .sender = &w->sender};
    /* A trace that cannot be written is lost; nobody waits for it. */
    if (coord_write_start(&w->write, &o, h->out, NULL) != OK || w->write.pending == 0) {
        request_done(w);
        return;
    }
    coord_write_keep_schema(&w->write, h->schema);
    w->refs = w->write.pending;
}

/* --- The session's row ------------------------------------------------------------------------ */

static int by_path(const void *a, const void *b)
{
    return bytes_compare(((const struct entry *)a)->path, ((const struct entry *)b)->path);
}

static size_t parameter_bytes(const struct trace_parameter *p)
{
    return 64 + p->key_bytes.n + (p->value.n < TRACE_TEXT_MAX ? p->value.n : TRACE_TEXT_MAX);
}

void trace_write_begin(struct request *r, const char *name,
                       const struct trace_parameter *parameters, size_t count)
{
    struct trace *t = r->trace;
    size_t bytes = 1024;
    for (size_t i = 0; i < count; i++)
        bytes += 3 * parameter_bytes(&parameters[i]);
    struct request *w = writer(r->host, bytes);
    if (w == NULL)
        return;
    struct arena *a = &w->arena;
    struct rows rows = rows_begin(r->host, a, t->started, "sessions");
    struct entry *map = arena_array(a, struct entry, count);
    const struct type *text = type_native(TYPE_TEXT);
    for (size_t i = 0; i < count; i++) {
        const struct trace_parameter *p = &parameters[i];
        struct buf path = buf_in(a);
        type_key_encode(text, p->key ? bytes_str(p->key) : p->key_bytes, false, &path);
        map[i] = (struct entry){buf_bytes(&path), kept_text(a, p->value)};
    }
    qsort(map, count, sizeof *map, by_path);
    set(&rows, "client", t->client);
    set(&rows, "command", bytes_str("QUERY"));
    set(&rows, "coordinator", r->host->address);
    set(&rows, "coordinator_port", value_of_i32(a, r->host->port));
    set(&rows, "request", bytes_str(name));
    set(&rows, "started_at", value_of_i64(a, t->started.wall.us / 1000));
    struct bytes id = arena_dup(a, bytes_of(t->id, sizeof t->id));
    struct buf m = buf_in(a);
    mutation_begin(&m, rows.table, t->started.wall, id);
    put_row(&rows, &m, bytes_str(""), map, count);
    send(w, id, &m, 1);
}

/* --- Duration and events ---------------------------------------------------------------------- */

/* As Cassandra names them. */
static const char *verb_text(uint64_t verb)
{
    static const char *const names[VERB_COUNT] = {
#define WIRE(name, number, body, to, shown) [VERB_##name] = shown,
#include "server/message/verbs.def"
    };
    return verb < VERB_COUNT && names[verb] ? names[verb] : "A";
}

static void put_member(const struct view *v, uint64_t number, struct buf *out)
{
    char text[ADDRESS_TEXT_MAX];
    const struct member *m = number < UINT16_MAX ? view_member(v, (member_number)number) : NULL;
    if (m == NULL) {
        buf_put_str(out, "a node that is not a member");
        return;
    }
    address_format(m->internode, text);
    buf_printf(out, "/%s", text);
}

/* The step's text with its numbers and text put in. */
static struct bytes activity(struct arena *a, const struct view *v, const struct trace_mark *k)
{
    struct buf b = buf_in(a);
    for (const char *p = step_texts[k->step]; *p; p++) {
        if (*p != '$') {
            buf_u8(&b, (uint8_t)*p);
            continue;
        }
        switch (*++p) {
        case 'a': buf_printf(&b, "%llu", (unsigned long long)k->a); break;
        case 'b': buf_printf(&b, "%llu", (unsigned long long)k->b); break;
        case 'v': buf_put_str(&b, verb_text(k->a)); break;
        case 'n': put_member(v, k->b, &b); break;
        default: buf_put_bytes(&b, kept_text(a, k->text));
        }
    }
    return buf_bytes(&b);
}

static struct bytes thread_name(struct arena *a, uint16_t endpoint)
{
    if (endpoint == ENDPOINT_CONTROL)
        return bytes_str("Control");
    if (endpoint >= ENDPOINT_LANE)
        return arena_printf(a, "Internode-%u", endpoint - ENDPOINT_LANE);
    return arena_printf(a, "Shard-%u", endpoint);
}

/* What shards noted comes in the order of their answers: here it is put in the order of time.
 * Nearly sorted, and few. */
static void sort_marks(struct trace *t)
{
    for (uint32_t i = 1; i < t->count; i++) {
        struct trace_mark k = t->marks[i];
        uint32_t at = i;
        for (; at > 0 && t->marks[at - 1].at.us > k.at.us; at--)
            t->marks[at] = t->marks[at - 1];
        t->marks[at] = k;
    }
}

/* Where it was, and how long after the request had come there. */
static void set_source(struct rows *rows, struct arena *a, const struct trace_mark *k,
                       int64_t elapsed_us)
{
    const struct execute_host *h = rows->host;
    const struct member *m = k->node ? view_member(h->coord.view, k->node) : NULL;
    struct bytes address = m ? bytes_of(m->internode.ip, m->internode.ip_bytes) : h->address;
    if (k->node)
        elapsed_us = k->elapsed_us;
    set(rows, "source", address);
    set(rows, "source_elapsed",
        value_of_i32(a, elapsed_us > INT32_MAX ? INT32_MAX : (int32_t)elapsed_us));
    set(rows, "source_port", value_of_i32(a, m ? m->internode.port : h->port));
}

static void put_events(struct request *r, struct arena *a, struct buf *m, struct bytes id,
                       struct now end)
{
    struct execute_host *h = r->host;
    struct trace *t = r->trace;
    struct rows rows = rows_begin(h, a, end, "events");
    mutation_begin(m, rows.table, end.wall, id);
    sort_marks(t);
    int64_t last_ticks = 0;
    for (uint32_t i = 0; i < t->count; i++) {
        const struct trace_mark *k = &t->marks[i];
        int64_t elapsed = k->at.us - t->started.mono.us;
        if (elapsed < 0)
            elapsed = 0;
        int64_t ticks = uuid_ticks_of_us(t->started.wall.us + elapsed);
        if (ticks <= last_ticks)
            ticks = last_ticks + 1;
        last_ticks = ticks;
        uint8_t event_id[16];
        uuid_of_ticks(ticks, h->timeuuid.clock_seq_node, event_id);
        struct buf ck = buf_in(a);
        type_key_encode(table_ck(rows.table, 0)->type, bytes_of(event_id, 16), false, &ck);
        set(&rows, "activity", activity(a, h->coord.view, k));
        set_source(&rows, a, k, elapsed);
        set(&rows, "thread", thread_name(a, k->endpoint));
        put_row(&rows, m, buf_bytes(&ck), NULL, 0);
    }
}

void trace_write_end(struct request *r)
{
    struct trace *t = r->trace;
    size_t bytes = 1024 + (size_t)t->count * 1024;
    for (uint32_t i = 0; i < t->count; i++)
        bytes += 4 * (t->marks[i].text.n < TRACE_TEXT_MAX ? t->marks[i].text.n : TRACE_TEXT_MAX);
    struct request *w = writer(r->host, bytes);
    if (w == NULL)
        return;
    struct arena *a = &w->arena;
    int64_t us = t->ended.us - t->started.mono.us;
    /* 0 would look like a request that never ended to cqlsh */
    if (us < 1)
        us = 1;
    struct now end = {t->ended, {t->started.wall.us + us}};
    struct bytes id = arena_dup(a, bytes_of(t->id, sizeof t->id));
    /* Both go to one shard, in this order: who sees the duration sees the events. */
    struct buf m[2] = {buf_in(a), buf_in(a)};
    put_events(r, a, &m[0], id, end);
    struct rows rows = rows_begin(r->host, a, end, "sessions");
    set(&rows, "duration", value_of_i32(a, us > INT32_MAX ? INT32_MAX : (int32_t)us));
    mutation_begin(&m[1], rows.table, end.wall, id);
    put_row(&rows, &m[1], bytes_str(""), NULL, 0);
    bool events = t->count > 0;
    send(w, id, events ? m : m + 1, events ? 2 : 1);
}
