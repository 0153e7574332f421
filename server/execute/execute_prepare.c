/* PREPARE, and the EXECUTE of a statement that is unknown or has changed. See prepared.c. */
#include "server/execute/trace.h"

/* --- Statements that the client must prepare again -------------------------------------------- */

/* The key of an unknown id for heard.c, apart from the numbers of shapes. */
static uint64_t refused_id(const uint8_t *id)
{
    return load_be64(id) | 1ull << 63;
}

static err_t unprepared(struct request *r, struct bytes id, const struct prepared *p)
{
    if (p)
        heard_refused(r->caller, p->shape);
    if (id.n == sizeof p->id)
        heard_refused(r->caller, refused_id(id.p));
    struct buf hex = buf_in(&r->arena);
    for (size_t i = 0; i < id.n; i++)
        buf_printf(&hex, "%02x", id.p[i]);
    r->fail.id = id;
    return fail_set(&r->fail, ERR_UNPREPARED,
                    "Prepared query with ID %.*s not found (either the query was not prepared on "
                    "this host (maybe the host has "
                    "been restarted?) or you have prepared too many queries and it has been "
                    "evicted from the internal cache)",
                    (int)hex.n, hex.p ? (const char *)hex.p : "");
}

/* gocql up to 1.7 ignores the metadata of rows if it has asked to omit it. Its older versions send
 * no DRIVER_NAME. Other drivers read the metadata whenever the response has it. */
static bool may_ignore_metadata(const struct caller *c)
{
    static const struct bytes gocql = {(const uint8_t *)"gocql", 5};
    for (struct bytes rest = c->driver_name; rest.n >= gocql.n; rest = bytes_skip(rest, 1))
        if (bytes_equal_nocase(bytes_of(rest.p, gocql.n), gocql))
            return true;
    return c->driver_name.n == 0;
}

/* Whether r was made with the shape that p has now, as far as r relies on it. It seems that r's
 * caller used p when it had another one. */
static bool knows_shape(const struct request *r, const struct prepared *p, struct bytes metadata_id)
{
    bool relies_on_columns = r->knows_columns && may_ignore_metadata(r->caller);
    return r->caller->id > (relies_on_columns ? p->suspects_last : p->binds_suspects_last) ||
           bytes_equal(metadata_id, bytes_of(p->metadata_id, sizeof p->metadata_id)) ||
           heard_knows(r->caller, p->shape);
}

err_t execute_look_closer(struct request *r, struct prepared *p, struct bytes id,
                          struct bytes metadata_id)
{
    if (p == NULL || !prepared_refresh(r->host, p) ||
        ((p->suspects & prepared_user(r->caller)) && !knows_shape(r, p, metadata_id)))
        return unprepared(r, id, p);
    return OK;
}

/* --- PREPARE: on every shard of the node before the client hears of it ------------------------ */

/* A qualified statement means the same in every keyspace, and so has one id. Older versions gave it
 * another one in each: whoever was just refused that gets it again, since drivers want the id that
 * they have. */
static void choose_id(const struct caller *c, struct bytes keyspace, struct prepared_form *f)
{
    prepared_id(f->keyspace, f->text, f->id);
    if (!f->statement->is_qualified || bytes_is_null(keyspace) ||
        heard_was_refused(c, refused_id(f->id)))
        return;
    uint8_t older[sizeof f->id];
    prepared_id(keyspace, f->text, older);
    if (heard_was_refused(c, refused_id(older)))
        memcpy(f->id, older, sizeof older);
}

/* Once for a connection, at a statement that the node does not know yet. */
static void warn_of_use(struct request *r, const struct prepared_form *f)
{
    struct caller *c = r->caller;
    const struct table *t = f->statement->table;
    if (c->warned_of_use || bytes_is_null(f->keyspace) || !bytes_equal(f->keyspace, c->keyspace) ||
        prepared_find(r->host, bytes_of(f->id, sizeof f->id)))
        return;
    c->warned_of_use = true;
    struct buf text = buf_in(&r->arena);
    buf_printf(&text,
               "`USE <keyspace>` with prepared statements is considered to be an anti-pattern due "
               "to ambiguity in non-qualified table names. Please consider removing instances of "
               "`Session#setKeyspace(<keyspace>)`, `Session#execute(\"USE <keyspace>\")` and "
               "`cluster.newSession(<keyspace>)` from your code, and always use fully qualified "
               "table names (e.g. <keyspace>.<table>). Keyspace used: %.*s, statement keyspace: "
               "%.*s, statement id: ",
               BYTES_FMT(c->keyspace), BYTES_FMT(t ? t->keyspace : f->keyspace));
    for (size_t i = 0; i < sizeof f->id; i++)
        buf_printf(&text, "%02x", f->id[i]);
    value_put(&r->warnings, buf_bytes(&text));
}

static err_t check_size(struct request *r)
{
    size_t most = r->host->limits->prepared_bytes_max;
    size_t bytes = prepared_bytes(r->prepare->form.text, r->prepare->keyspace, r->statement);
    return bytes <= most ? OK
                         : fail_set(&r->fail, ERR_INVALID,
                                    "Prepared statement of size %zu bytes is larger than allowed "
                                    "maximum of %zu MB (prepared_statements_cache_size)",
                                    bytes, most >> 20);
}

/* Compiles r's statement and hands it to all shards; their answers lead to prepare_respond(). */
static void prepare(struct request *r)
{
    struct execute_host *h = r->host;
    struct preparation *p = r->prepare;
    struct prepared_form *f = &p->form;
    err_t err = request_compile(r, f->text, p->keyspace, &r->statement);
    if (err == OK)
        err = check_size(r);
    if (r->trace && f->statement == NULL) /* This is the first attempt. */
        trace_prepare(r, f->text, err);
    if (err != OK) {
        execute_fail(r, err);
        return;
    }
    f->statement = r->statement;
    if (r->statement->is_qualified) /* other nodes, too, find it by its text alone */
        r->statement->keyspace = BYTES_NULL;
    f->keyspace = r->statement->is_qualified ? BYTES_NULL : p->keyspace;
    choose_id(r->caller, p->keyspace, f);
    prepared_metadata_id(r->statement, f->metadata_id);
    warn_of_use(r, f);
    prepared_put(h, f);
    struct message_prepared m = {{.sender = &r->sender, .from = h->shard, .verb = VERB_PREPARED},
                                 *f};
    uint16_t *others = arena_array(&r->arena, uint16_t, h->topology->shards);
    for (uint16_t i = 0; i < h->topology->shards; i++)
        if (i != h->shard)
            others[r->refs++] = i;
    gather_ask(&p->shared, &m.head, sizeof m, others, r->refs, h->out);
    if (r->trace)
        trace_step(r, STEP_SHARE_PREPARED, r->refs, 0);
    if (r->refs == 0)
        prepare_respond(r);
}

void execute_prepare(struct request *r, const struct request_prepare *p)
{
    r->kind = REQUEST_PREPARE;
    r->prepare = arena_new(&r->arena, struct preparation);
    r->prepare->form.text = p->text;
    r->prepare->drained = r->caller->drained;
    r->prepare->keyspace =
        arena_dup(&r->arena, bytes_is_null(p->keyspace) ? r->caller->keyspace : p->keyspace);
    prepare(r);
}

/* c is being told that shape. */
static void note_told(struct caller *c, const struct preparation *made)
{
    const struct prepared_form *f = &made->form;
    struct prepared *p = prepared_find(c->host, bytes_of(f->id, sizeof f->id));
    if (p == NULL || p->statement == NULL ||
        memcmp(p->metadata_id, f->metadata_id, sizeof p->metadata_id) != 0)
        return;
    p->users |= prepared_user(c);
    if (p->suspects & prepared_user(c))
        heard_prepared(c, p->shape, made->drained);
}

void prepare_respond(struct request *r)
{
    struct execute_host *h = r->host;
    const struct prepared_form *f = &r->prepare->form;
    gather_free(&r->prepare->shared);
    if (r->caller && !r->answered && r->statement->schema != h->schema) {
        /* The schema changed meanwhile: the client is not told what was. */
        statement_unref(r->statement);
        r->statement = NULL;
        prepare(r);
        return;
    }
    if (request_answer(r, &(struct request_result){.kind = ANSWER_PREPARED, .prepared = f}))
        note_told(r->caller, r->prepare);
    execute_finish(r);
}
