/* Noting what a traced request does: see trace.h. */
#include "server/execute/trace.h"

#include "cql/func/func.h"
#include "cql/lang/redact.h"
#include "server/execute/logged_text.h"

enum { TRACE_BYTES = TRACE_MARKS_MAX * 64 + TRACE_PARTS_MAX * 512 + 2 * TRACE_TEXT_MAX };

void execute_host_trace(struct execute_host *h, double probability)
{
    if (probability >= 1)
        h->trace_share = UINT64_MAX;
    else
        h->trace_share = probability > 0 ? (uint64_t)(probability * 0x1p64) : 0;
}

static bool is_drawn(struct execute_host *h)
{
    return h->trace_share == UINT64_MAX ||
           (h->trace_share && prng_u64(&h->random) < h->trace_share);
}

void trace_begin(struct request *r, bool asked)
{
    struct execute_host *h = r->host;
    if ((!asked && !is_drawn(h)) || !execute_has_room(h, TRACE_BYTES))
        return;
    r->bytes_charged += TRACE_BYTES;
    h->requests_bytes += TRACE_BYTES;
    struct trace *t = arena_new(&r->arena, struct trace);
    t->told = asked;
    t->started = execute_read_clock(h);
    uuid_of_ticks(func_next_ticks(t->started.wall, &h->timeuuid.last_ticks),
                  h->timeuuid.clock_seq_node, t->id);
    if (type_from_text(type_native(TYPE_INET), bytes_str(r->caller->address), &r->arena, &t->client,
                       NULL) != OK)
        t->client = BYTES_NULL;
    t->marks = arena_alloc(&r->arena, sizeof *t->marks * TRACE_MARKS_MAX);
    r->trace = t;
    r->is_watched = true;
}

/* --- What is executed ------------------------------------------------------------------------- */

static size_t put_consistency(struct trace_parameter *p, const struct query_params *q)
{
    const char *name = consistency_name((enum consistency)q->consistency);
    const char *serial = consistency_name(
        q->serial_consistency == 0xFFFF ? CL_SERIAL : (enum consistency)q->serial_consistency);
    size_t n = 0;
    p[n++] = (struct trace_parameter){"consistency_level", BYTES_NULL, bytes_str(name ? name : "")};
    p[n++] = (struct trace_parameter){"serial_consistency_level", BYTES_NULL,
                                      bytes_str(serial ? serial : "")};
    return n;
}

static size_t put_page_size(struct request *r, struct trace_parameter *p,
                            const struct query_params *q)
{
    if (q->page_size <= 0)
        return 0;
    *p = (struct trace_parameter){"page_size", BYTES_NULL,
                                  arena_printf(&r->arena, "%d", q->page_size)};
    return 1;
}

static void note(struct request *r, struct mono_us at, enum trace_step step, struct bytes text,
                 uint64_t a, uint64_t b)
{
    struct trace *t = r->trace;
    if (t->count == TRACE_MARKS_MAX - 1) { /* the last place says how many there were */
        t->lost++;
        return;
    }
    t->marks[t->count++] = (struct trace_mark){
        .at = at, .step = (uint8_t)step, .text = text, .a = a, .b = b, .endpoint = r->host->shard};
}

/* Every role may read the traces, on any node. So they have no values once there are roles. */
static bool hides_values(const struct request *r)
{
    return r->host->coord.view->access != NULL;
}

/* s is NULL if the text did not compile. Any word of it may then be a value with wrong quotes. */
static struct bytes traced_text(struct request *r, const struct statement *s, struct bytes text)
{
    if (s == NULL && hides_values(r))
        return bytes_str("<invalid statement>");
    text = logged_text(s, text, &r->arena).text;
    return hides_values(r) ? cql_without_values(text, TRACE_TEXT_MAX, &r->arena) : text;
}

void trace_query(struct request *r, const struct request_query *q, err_t err)
{
    struct trace_parameter p[4];
    struct bytes text = traced_text(r, err == OK ? r->statement : NULL, q->text);
    size_t n = put_consistency(p, &q->params);
    n += put_page_size(r, p + n, &q->params);
    p[n++] = (struct trace_parameter){"query", BYTES_NULL, text};
    trace_write_begin(r, "Execute CQL3 query", p, n);
    note(r, r->trace->started.mono, STEP_PARSE, text, 0, 0);
    if (err != ERR_SYNTAX)
        trace_step(r, STEP_PREPARE, 0, 0);
}

void trace_prepare(struct request *r, struct bytes text, err_t err)
{
    struct trace_parameter p = {"query", BYTES_NULL,
                                traced_text(r, err == OK ? r->statement : NULL, text)};
    trace_write_begin(r, "Preparing CQL3 query", &p, 1);
}

/* A value as a CQL literal; of a long one only as much is printed as is shown. */
static struct bytes literal(struct arena *a, const struct type *type, struct bytes v)
{
    if (bytes_is_unset(v))
        return bytes_str("<unset>");
    struct buf b = buf_in(a);
    if (bytes_is_null(v)) {
        buf_put_str(&b, "null");
    } else if (v.n > 4 * TRACE_VALUE_MAX &&
               (type->id == TYPE_TEXT || type->id == TYPE_ASCII || type->id == TYPE_BLOB)) {
        v.n = TRACE_VALUE_MAX * 2;
        type_to_literal(type, v, &b);
    } else if (v.n > TRACE_TEXT_MAX || type_validate(type, v, NULL) != OK) {
        /* Too long to be printed in vain, or not of its type: then no more is known than its
         * bytes. */
        v.n = v.n < TRACE_VALUE_MAX ? v.n : TRACE_VALUE_MAX;
        type_to_literal(type_native(TYPE_BLOB), v, &b);
    } else {
        type_to_literal(type, v, &b);
    }
    size_t chars = 0, i = 0;
    for (; i < b.n; i++) {
        if ((b.p[i] & 0xC0) != 0x80 && chars++ == TRACE_VALUE_MAX)
            break;
    }
    if (i < b.n) {
        b.n = i;
        buf_put_str(&b, "...'"); /* so does Cassandra */
    }
    return buf_bytes(&b);
}

void trace_execute(struct request *r, const struct request_execute *x)
{
    const struct prepared *found = prepared_find(r->host, x->id);
    /* The request fails before it says what it is; so does Cassandra's */
    if (found == NULL || found->statement == NULL)
        return;
    const struct statement *s = found->statement;
    struct trace_parameter *p =
        arena_array(&r->arena, struct trace_parameter, 4 + (size_t)x->params.values_count);
    size_t n = put_consistency(p, &x->params);
    n += put_page_size(r, p + n, &x->params);
    p[n++] = (struct trace_parameter){"query", BYTES_NULL,
                                      traced_text(r, s, arena_dup(&r->arena, found->text))};
    size_t bytes = 0;
    uint16_t count = hides_values(r) ? 0 : x->params.values_count;
    for (uint16_t i = 0; i < count && i < s->binds_count; i++) {
        struct bytes v = literal(&r->arena, s->binds[i].type, x->params.values[i]);
        bytes += v.n + s->binds[i].name.n;
        if (bytes > TRACE_PARAMETERS_MAX)
            break;
        struct bytes key =
            arena_printf(&r->arena, "bound_var_%u_%.*s", i, BYTES_FMT(s->binds[i].name));
        p[n++] = (struct trace_parameter){NULL, key, v};
    }
    trace_write_begin(r, "Execute CQL3 prepared query", p, n);
}

void trace_batch(struct request *r, const struct request_batch *b)
{
    struct trace_parameter p[2];
    size_t n = put_consistency(p, &b->params);
    trace_write_begin(r, "Execute batch of CQL3 queries", p, n);
}

/* --- Steps ------------------------------------------------------------------------------------ */

void trace_step(struct request *r, enum trace_step step, uint64_t a, uint64_t b)
{
    note(r, execute_read_clock(r->host).mono, step, BYTES_NULL, a, b);
}

void trace_read(struct request *r)
{
    const struct read_command *c = select_command(r->run);
    struct buf path = buf_in(&r->arena);
    if (table_is_made(c->table))
        return;
    if (r->statement->base == NULL) {
        select_put_path(r->run, &path);
        note(r, execute_read_clock(r->host).mono, STEP_PATH, buf_bytes(&path), 0, 0);
    }
    if (!c->is_range)
        return;
    trace_step(r, STEP_RANGES, 0, 0);
    trace_step(r, STEP_SUBMIT, r->host->topology->shards, r->host->topology->shards);
}

void trace_write(struct request *r, size_t mutations)
{
    bool atomic = mutations > 1 && r->write_type && strcmp(r->write_type, "BATCH") == 0;
    trace_step(r, atomic ? STEP_BATCH_REPLICAS : STEP_WRITE_REPLICAS, 0, 0);
}

static struct message_trace *part_new(struct request *r)
{
    struct trace *t = r->trace;
    struct message_trace *part = t->parts_free;
    if (part) {
        t->parts_free = part->next;
        *part = (struct message_trace){0};
        return part;
    }
    if (t->parts_count == TRACE_PARTS_MAX)
        return NULL;
    t->parts_count++;
    return arena_new(&r->arena, struct message_trace);
}

/* The table that a message is about. Its name lives as long as the schema, which r holds. */
static struct bytes table_of(struct request *r, struct message *m)
{
    if (m->verb == VERB_READ || m->verb == VERB_SCAN)
        return container_of(m, struct message_read, head)->command->table->name;
    struct mutation mutation;
    struct bytes written = BYTES_NULL;
    if (m->verb == VERB_WRITE)
        written = container_of(m, struct message_write, head)->mutation;
    else if (m->verb == VERB_COUNTER) /* behind the level */
        written = bytes_skip(buf_bytes(&container_of(m, struct message_bytes, head)->request), 1);
    if (written.n == 0 || mutation_decode(written, &mutation) != OK)
        return BYTES_NULL;
    const struct table *t = schema_table_by_id(r->host->schema, &mutation.table_id);
    return t ? arena_dup(&r->arena, t->name) : BYTES_NULL;
}

/* False: there is no room for more. */
static bool hang_part(struct request *r, struct message *m)
{
    m->trace = part_new(r);
    if (m->trace == NULL)
        return false;
    m->trace->text = table_of(r, m);
    return true;
}

void trace_sent(struct request *r)
{
    for (struct message *m = r->host->out->head; m; m = m->next) {
        bool traced = m->verb == VERB_READ || m->verb == VERB_SCAN || m->verb == VERB_WRITE ||
                      m->verb == VERB_COUNTER || m->verb == VERB_CHANGE;
        if (!traced || m->is_reply || !m->needs_reply || m->trace || m->sender != &r->sender)
            continue;
        if (!hang_part(r, m))
            return;
        if (m->node == 0)
            continue;
        trace_step(r, STEP_SENDING, m->verb, m->node);
        const struct message_write *w =
            m->verb == VERB_WRITE ? container_of(m, struct message_write, head) : NULL;
        for (uint16_t i = 0; w && i < w->forward_count; i++)
            if (!hang_part(r, &w->forward[i]->head))
                return;
    }
}

void trace_take(struct request *r, struct message *m)
{
    struct trace *t = r->trace;
    struct message_trace *part = m->trace;
    m->trace = NULL;
    for (uint32_t i = 0; i < part->count; i++) {
        const struct trace_mark *k = &part->marks[i];
        uint32_t before = t->count;
        note(r, k->at, (enum trace_step)k->step, part->text, k->a, k->b);
        if (t->count == before)
            continue;
        t->marks[before].endpoint = k->node ? k->endpoint : m->from;
        t->marks[before].node = k->node;
        t->marks[before].elapsed_us = k->elapsed_us;
    }
    if (m->node && part->count)
        trace_step(r, STEP_PROCESSING, m->verb, m->node);
    part->next = t->parts_free;
    t->parts_free = part;
}

/* --- The end ---------------------------------------------------------------------------------- */

void trace_answer(struct request *r)
{
    struct trace *t = r->trace;
    t->ended = execute_read_clock(r->host).mono;
    t->answered = true;
    if (t->told)
        r->told_trace = bytes_of(t->id, sizeof t->id);
}

void trace_end(struct request *r)
{
    struct trace *t = r->trace;
    if (!t->answered)
        t->ended = execute_read_clock(r->host).mono;
    if (t->lost)
        t->marks[t->count++] = (struct trace_mark){
            .at = t->ended, .step = STEP_LOST, .a = t->lost, .endpoint = r->host->shard};
    trace_write_end(r);
    r->trace = NULL;
}

void trace_reply(struct request *r, struct message *m)
{
    enum coord_progress progress = coord_write_reply(&r->write, m, r->host->out);
    r->refs = r->write.pending;
    if (progress == COORD_ENDED)
        request_done(r);
}
