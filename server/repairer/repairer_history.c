/* What was repaired, in system_distributed.parent_repair_history and repair_history, as Cassandra's
 * SystemDistributedKeyspace fills them. One request writes at a time; what is said meanwhile waits,
 * up to a bound, and goes with the next. Nobody waits for it, and what cannot be written is lost:
 * so too in Cassandra. */
#include "cql/base/order.h"
#include "cql/data/consistency.h"
#include "cql/types/value.h"
#include "server/repairer/repairer_priv.h"

#include <stdlib.h>

enum { WAITING_BYTES_MAX = 1024 * 1024, RANGES_SHOWN_MAX = 512 };

struct repair_history {
    struct sender sender;
    struct repairer *repairer;
    struct buf waiting; /* mutations, lstr each; malloc'ed */
    struct arena arena; /* of the write under way */
    struct coord_write write;
    bool writing;
};

static void reply(struct sender *sender, struct message *m);

struct repair_history *history_new(struct repairer *r)
{
    struct repair_history *h = xcalloc(1, sizeof *h);
    h->sender.reply = reply;
    h->repairer = r;
    arena_init(&h->arena, 0);
    return h;
}

void history_free(struct repair_history *h)
{
    ensure(!h->writing);
    buf_free(&h->waiting);
    arena_free(&h->arena);
    free(h);
}

bool history_is_idle(const struct repair_history *h)
{
    return !h->writing;
}

/* --- Writing ---------------------------------------------------------------------------------- */

static void write_waiting(struct repair_history *h);

static void written(struct repair_history *h)
{
    coord_write_end(&h->write);
    h->writing = false;
    if (!h->repairer->shard->is_drained)
        write_waiting(h);
}

/* One at a time: they are rows of different partitions, and those of one are written in their
 * order. */
static void write_waiting(struct repair_history *h)
{
    struct repairer *r = h->repairer;
    struct coord_env *e = repairer_env(r);
    while (h->waiting.n && !h->writing) {
        struct cur c = cur_of(buf_bytes(&h->waiting));
        arena_reset(&h->arena);
        struct bytes bytes = arena_dup(&h->arena, cur_lstr(&c));
        size_t used = h->waiting.n - cur_left(&c);
        memmove(h->waiting.p, h->waiting.p + used, h->waiting.n - used);
        h->waiting.n -= used;
        struct mutation m;
        if (mutation_decode(bytes, &m) != OK)
            continue;
        struct coord_mutation *one = arena_new(&h->arena, struct coord_mutation);
        *one = (struct coord_mutation){.table = schema_table_by_id(e->view->schema, &m.table_id),
                                       .token = m.token,
                                       .bytes = bytes};
        struct coord_write_options o = {
            .env = e,
            .cl = CL_ANY,
            .type = "SIMPLE",
            .mutations = one,
            .count = 1,
            .deadline = {e->now.mono.us + r->shard->host.limits->write_timeout_us},
            .arena = &h->arena,
            .sender = &h->sender};
        if (one->table == NULL || coord_write_start(&h->write, &o, &r->shard->out, NULL) != OK)
            continue;
        coord_write_keep_schema(&h->write, e->view->schema);
        h->writing = true;
        if (h->write.pending == 0)
            written(h);
    }
}

static void reply(struct sender *sender, struct message *m)
{
    struct repair_history *h = container_of(sender, struct repair_history, sender);
    if (coord_write_reply(&h->write, m, &h->repairer->shard->out) == COORD_ENDED)
        written(h);
}

/* --- Rows ------------------------------------------------------------------------------------- */

struct element {
    struct bytes path, value; /* path: encoded as a key */
};
struct field {
    const struct column *column;
    struct bytes value;       /* or, of a collection */
    struct element *elements; /* by path */
    size_t count;
};
struct row_make {
    struct repair_history *h;
    struct arena *a;
    const struct table *table;
    struct wall_us now;
    struct field fields[16];
    size_t fields_count;
};

static struct row_make make(struct repair_history *h, struct arena *a, const char *table)
{
    struct coord_env *e = repairer_env(h->repairer);
    struct row_make k = {.h = h, .a = a, .now = e->now.wall};
    k.table = schema_table(e->view->schema, bytes_str("system_distributed"), bytes_str(table));
    ensure(k.table != NULL); /* every schema has the built-in tables */
    return k;
}

static struct field *add(struct row_make *k, const char *column)
{
    struct field *f = &k->fields[k->fields_count++];
    *f = (struct field){.column = table_column(k->table, bytes_str(column))};
    ensure(f->column != NULL && k->fields_count < 16);
    return f;
}

static void set(struct row_make *k, const char *column, struct bytes value)
{
    add(k, column)->value = value;
}

static void set_text(struct row_make *k, const char *column, const char *text)
{
    set(k, column, arena_dup(k->a, bytes_str(text)));
}

static void set_time(struct row_make *k, const char *column, struct wall_us t)
{
    set(k, column, value_of_i64(k->a, t.us / 1000));
}

static int by_path(const void *a, const void *b)
{
    return bytes_compare(((const struct element *)a)->path, ((const struct element *)b)->path);
}

/* Elements whose values (keys) are not encoded yet; equal ones are one. */
static void set_elements(struct row_make *k, const char *column, const struct type *type,
                         struct element *all, size_t count)
{
    struct field *f = add(k, column);
    for (size_t i = 0; i < count; i++) {
        struct buf path = buf_in(k->a);
        type_key_encode(type, all[i].path, false, &path);
        all[i].path = buf_bytes(&path);
    }
    qsort(all, count, sizeof *all, by_path);
    size_t kept = 0;
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || !bytes_equal(all[kept - 1].path, all[i].path))
            all[kept++] = all[i];
    f->elements = all;
    f->count = kept;
}

static int by_id(const void *a, const void *b)
{
    uint32_t x = ((const struct field *)a)->column->id, y = ((const struct field *)b)->column->id;
    return order_unsigned(x, y);
}

static void put_cell(const struct row_make *k, struct row_builder *b, uint32_t column_id,
                     struct bytes path, struct bytes value)
{
    int32_t ttl = k->table->options.default_time_to_live;
    row_put_cell(b,
                 &(struct cell){.column_id = column_id,
                                .flags = (ttl ? CELL_EXPIRING : 0) | (path.p ? CELL_HAS_PATH : 0),
                                .ttl = ttl,
                                .timestamp = k->now.us,
                                .local_deletion_s = ttl ? wall_s(k->now) + ttl : 0,
                                .path = path,
                                .value = value});
}

/* The row as INSERT (with a marker) or UPDATE makes it; queued. */
static void put_row(struct row_make *k, struct bytes pk, struct bytes ck, bool insert)
{
    int32_t ttl = k->table->options.default_time_to_live;
    struct liveness marker = {k->now.us, ttl, ttl ? wall_s(k->now) + ttl : LOCAL_DELETION_NEVER,
                              NULL};
    struct buf body = buf_in(k->a), m = buf_in(k->a);
    struct row_builder b;
    qsort(k->fields, k->fields_count, sizeof *k->fields, by_id);
    row_begin(&b, &body, k->now.us, insert ? marker : LIVENESS_NONE, DELETION_NONE);
    for (size_t i = 0; i < k->fields_count; i++) {
        const struct field *f = &k->fields[i];
        if (f->elements == NULL)
            put_cell(k, &b, f->column->id, BYTES_NULL, f->value);
        for (size_t n = 0; n < f->count; n++)
            put_cell(k, &b, f->column->id, f->elements[n].path, f->elements[n].value);
    }
    mutation_begin(&m, k->table, k->now, pk);
    op_put_row(&m, ck, buf_bytes(&body));
    struct repair_history *h = k->h;
    if (h->waiting.n + m.n <= WAITING_BYTES_MAX)
        buf_lstr(&h->waiting, buf_bytes(&m));
    write_waiting(h);
}

static struct bytes range_text(struct arena *a, struct repair_range r)
{
    return arena_printf(a, "(%lld,%lld]", (long long)r.after.value, (long long)r.to.value);
}

/* All ranges of the plan, as far as they are of use to a reader. */
static void set_ranges(struct row_make *k, const char *column, const struct repair_plan *p)
{
    struct element *all = arena_array(k->a, struct element, RANGES_SHOWN_MAX);
    size_t n = 0;
    for (size_t i = 0; i < p->groups_count; i++)
        for (size_t j = 0; j < p->groups[i].ranges_count && n < RANGES_SHOWN_MAX; j++)
            all[n++] = (struct element){range_text(k->a, p->groups[i].ranges[j]), bytes_str("")};
    if (n)
        set_elements(k, column, type_native(TYPE_TEXT), all, n);
}

/* --- Commands --------------------------------------------------------------------------------- */

static bool is_told(const struct command *c)
{
    return command_options(c)->preview == REPAIR_PREVIEW_NONE;
}

static struct bytes joined(struct arena *a, const struct repair_names *names)
{
    struct buf b = buf_in(a);
    for (size_t i = 0; i < names->count; i++)
        buf_printf(&b, "%s%.*s", i ? "," : "", BYTES_FMT(names->items[i]));
    return buf_bytes(&b);
}

static struct bytes truth(bool x)
{
    return bytes_str(x ? "true" : "false");
}

/* As RepairOption.asMap(), without ranges and tables, which have columns of their own. */
static void set_options(struct row_make *k, const struct repair_options *o)
{
    static const char *const parallelisms[] = {"sequential", "parallel", "dc_parallel"};
    const struct element all[] = {
        {bytes_str("parallelism"), bytes_str(parallelisms[o->parallelism])},
        {bytes_str("primaryRange"), truth(o->primary_range)},
        {bytes_str("incremental"), truth(o->incremental)},
        {bytes_str("jobThreads"), arena_printf(k->a, "%d", o->job_threads)},
        {bytes_str("dataCenters"), joined(k->a, &o->dcs)},
        {bytes_str("hosts"), joined(k->a, &o->hosts)},
        {bytes_str("sub_range_repair"), truth(o->ranges_count > 0)},
        {bytes_str("trace"), truth(o->trace)},
        {bytes_str("pullRepair"), truth(o->pull)},
        {bytes_str("forceRepair"), truth(o->force)},
        {bytes_str("previewKind"), bytes_str("NONE")},
        {bytes_str("optimiseStreams"), truth(o->optimise_streams)},
        {bytes_str("repairPaxos"), truth(o->repair_paxos)},
        {bytes_str("paxosOnly"), truth(o->paxos_only)},
    };
    struct element *copy = arena_array(k->a, struct element, sizeof all / sizeof *all);
    memcpy(copy, all, sizeof all);
    set_elements(k, "options", type_native(TYPE_TEXT), copy, sizeof all / sizeof *all);
}

static struct bytes id_value(struct arena *a, struct uuid id)
{
    return arena_dup(a, bytes_of(id.b, sizeof id.b));
}

void history_command_began(struct repair_history *h, const struct command *c)
{
    if (!is_told(c))
        return;
    const struct repair_plan *p = command_plan(c);
    struct arena a;
    arena_init(&a, 0);
    struct row_make k = make(h, &a, "parent_repair_history");
    struct element *names = arena_array(&a, struct element, p->tables_count);
    for (size_t i = 0; i < p->tables_count; i++)
        names[i] = (struct element){p->tables[i]->name, bytes_str("")};
    set(&k, "keyspace_name", command_keyspace(c));
    if (p->tables_count)
        set_elements(&k, "columnfamily_names", type_native(TYPE_TEXT), names, p->tables_count);
    set_ranges(&k, "requested_ranges", p);
    set_options(&k, command_options(c));
    set_time(&k, "started_at", k.now);
    put_row(&k, id_value(&a, command_id(c)), bytes_str(""), true);
    arena_free(&a);
}

void history_command_ended(struct repair_history *h, const struct command *c, const char *error)
{
    if (!is_told(c))
        return;
    struct arena a;
    arena_init(&a, 0);
    struct row_make k = make(h, &a, "parent_repair_history");
    set_time(&k, "finished_at", k.now);
    if (error) {
        set_text(&k, "exception_message", error);
        set_text(&k, "exception_stacktrace", error);
    } else {
        set_ranges(&k, "successful_ranges", command_plan(c));
    }
    put_row(&k, id_value(&a, command_id(c)), bytes_str(""), false);
    arena_free(&a);
}

/* --- Sessions --------------------------------------------------------------------------------- */

static struct bytes session_pk(struct arena *a, const struct table *t)
{
    struct buf pk = buf_in(a);
    struct bytes parts[2] = {t->keyspace, t->name};
    pk_encode(&pk, parts, 2);
    return buf_bytes(&pk);
}

static struct bytes session_ck(struct arena *a, const struct table *history, const struct uuid *id)
{
    struct buf ck = buf_in(a);
    const struct column *c = table_ck(history, 0);
    type_key_encode(c->type, bytes_of(id->b, sizeof id->b), c->desc, &ck);
    return buf_bytes(&ck);
}

static void set_participants(struct row_make *k, const struct command *c,
                             const struct repair_group *g)
{
    struct element *inets = arena_array(k->a, struct element, g->participants_count);
    struct element *texts = arena_array(k->a, struct element, g->participants_count);
    size_t n = 0;
    for (size_t i = 0; i < g->participants_count; i++) {
        const struct member *m = view_member(command_view(c), g->participants[i]);
        char text[ADDRESS_TEXT_MAX];
        if (m == NULL)
            continue;
        address_format(m->internode, text);
        inets[n] = (struct element){
            arena_dup(k->a, bytes_of(m->internode.ip, m->internode.ip_bytes)), bytes_str("")};
        texts[n++] = (struct element){arena_dup(k->a, bytes_str(text)), bytes_str("")};
    }
    set_elements(k, "participants", type_native(TYPE_INET), inets, n);
    set_elements(k, "participants_v2", type_native(TYPE_TEXT), texts, n);
}

void history_session_began(struct repair_history *h, const struct command *c, size_t group,
                           size_t table, const struct uuid *id)
{
    if (!is_told(c))
        return;
    const struct repair_group *g = &command_plan(c)->groups[group];
    const struct member *self = view_self(command_view(c));
    struct arena a;
    arena_init(&a, 0);
    struct row_make k = make(h, &a, "repair_history");
    set(&k, "parent_id", id_value(&a, command_id(c)));
    set(&k, "range_begin", arena_printf(&a, "%lld", (long long)g->ranges[0].after.value));
    set(&k, "range_end",
        arena_printf(&a, "%lld", (long long)g->ranges[g->ranges_count - 1].to.value));
    if (self) {
        set(&k, "coordinator",
            arena_dup(&a, bytes_of(self->internode.ip, self->internode.ip_bytes)));
        set(&k, "coordinator_port", value_of_i32(&a, self->internode.port));
    }
    set_participants(&k, c, g);
    set_text(&k, "status", "STARTED");
    set_time(&k, "started_at", k.now);
    put_row(&k, session_pk(&a, command_plan(c)->tables[table]), session_ck(&a, k.table, id), true);
    arena_free(&a);
}

void history_session_ended(struct repair_history *h, const struct command *c, size_t table,
                           const struct uuid *id, const char *error)
{
    if (!is_told(c))
        return;
    struct arena a;
    arena_init(&a, 0);
    struct row_make k = make(h, &a, "repair_history");
    set_text(&k, "status", error ? "FAILED" : "SUCCESS");
    set_time(&k, "finished_at", k.now);
    if (error) {
        set_text(&k, "exception_message", error);
        set_text(&k, "exception_stacktrace", error);
    }
    put_row(&k, session_pk(&a, command_plan(c)->tables[table]), session_ck(&a, k.table, id), false);
    arena_free(&a);
}
