/* IMPORT: a piece of one of Cassandra's SSTables is written to the replicas of its rows.
 * helenus-migrate sends it.
 *
 * The answer is void, with a warning if something was left out. It waits for all replicas
 * that are up, not only for the level: so an import goes no faster than the slowest of them, and
 * leaves no hints behind. INVALID says that something is wrong with the piece's file. As with
 * the rows of a backup, no guardrail, constraint or denylist applies: it is for superusers.
 *
 * If the piece lists refusals and there are some, the answer has them as its rows. */
#include "cql/types/value.h"
#include "server/coord/import.h"
#include "server/execute/trace.h"

/* Replicas have so long for their answers; the request itself ends a little later. */
enum { WAIT_US = 20 * 1000 * 1000, LATER_US = 2 * 1000 * 1000 };

static err_t find_table(struct request *r, struct bytes keyspace, struct bytes name,
                        const struct table **out)
{
    r->text = arena_printf(&r->arena, "IMPORT %.*s.%.*s", BYTES_FMT(keyspace), BYTES_FMT(name));
    TRY(authorize_import(r));
    *out = schema_table(r->host->schema, keyspace, name);
    return *out ? OK
                : fail_set(&r->fail, ERR_INVALID, "table %.*s.%.*s does not exist",
                           BYTES_FMT(keyspace), BYTES_FMT(name));
}

void execute_import_charge(struct request *r)
{
    size_t bytes = arena_bytes(&r->arena);
    if (bytes > r->bytes_charged) {
        r->host->requests_bytes += bytes - r->bytes_charged;
        r->bytes_charged = bytes;
    }
}

void execute_import_respond(struct request *r, const char *const *names, uint16_t names_count,
                            struct bytes rows, uint32_t count)
{
    struct column_spec *columns = arena_array(&r->arena, struct column_spec, names_count);
    for (size_t i = 0; i < names_count; i++)
        columns[i] = (struct column_spec){bytes_str(""), bytes_str(""), bytes_str(names[i]),
                                          type_native(TYPE_BLOB)};
    request_answer(r, &(struct request_result){.kind = ANSWER_ROWS,
                                               .columns = columns,
                                               .columns_count = names_count,
                                               .rows_count = count,
                                               .rows = rows});
}

static err_t begin(struct request *r, const struct table *t, struct bytes piece)
{
    struct execute_host *h = r->host;
    struct piece_rows rows;
    struct coord_write_options o = {.env = &h->coord,
                                    .cl = r->consistency,
                                    .type = r->write_type,
                                    .kind = WRITE_IMPORT,
                                    .deadline = {r->deadline.us - LATER_US},
                                    .arena = &r->arena,
                                    .sender = &r->sender};
    TRY(import_convert(t, piece, &o, &rows, &r->fail));
    if (rows.warning.n)
        value_put(&r->warnings, rows.warning);
    buf_put_bytes(&r->rows, buf_bytes(&rows.refusals));
    if (o.count == 0)
        return OK;
    TRY(coord_write_start(&r->write, &o, h->out, &r->fail));
    coord_write_keep_schema(&r->write, h->schema);
    execute_import_charge(r);
    return r->write.pending ? OK : coord_write_err(&r->write, &r->fail);
}

static void respond(struct request *r)
{
    uint32_t values_count = 0;
    for (struct cur c = cur_of(buf_bytes(&r->rows)); !cur_at_end(&c); values_count++)
        value_take(&c);
    if (values_count)
        execute_import_respond(r, (const char *[]){"row", "reason"}, 2, buf_bytes(&r->rows),
                               values_count / 2);
    else
        execute_respond_void(r);
}

static void go_on(struct request *r, err_t err)
{
    r->refs = r->write.pending;
    if (err != OK)
        request_fail(r, err);
    else if (r->refs == 0)
        respond(r);
    execute_finish(r);
}

void execute_import(struct request *r, uint16_t consistency, struct bytes keyspace,
                    struct bytes table, struct bytes piece)
{
    const struct table *t = NULL;
    if (r->trace)
        trace_write_begin(r, "Import a piece of an SSTable", NULL, 0);
    r->consistency = consistency;
    r->kind = REQUEST_IMPORT;
    r->write_type = "UNLOGGED_BATCH";
    r->deadline.us = r->started.us + WAIT_US + LATER_US;
    err_t err = find_table(r, keyspace, table, &t);
    go_on(r, err == OK ? begin(r, t, piece) : err);
}

/* The admin interface decides, as it does for nodetool import. It is asked as another node would
 * ask it (server/admin/relay.h). The names of a table that exists need no escapes. */
void execute_import_check(struct request *r, struct bytes keyspace, struct bytes table,
                          struct wall_us oldest)
{
    const struct table *t = NULL;
    r->kind = REQUEST_IMPORT;
    r->deadline.us = r->started.us + WAIT_US;
    err_t err = find_table(r, keyspace, table, &t);
    if (err != OK) {
        go_on(r, err);
        return;
    }
    struct message_bytes *m = arena_new(&r->arena, struct message_bytes);
    *m = (struct message_bytes){.head = {.sender = &r->sender,
                                         .from = r->host->shard,
                                         .to = ENDPOINT_CONTROL,
                                         .verb = VERB_RELAY,
                                         .needs_reply = true},
                                .request = buf_in(&r->arena)};
    buf_printf(&m->request,
               "{\"command\":\"canimport\",\"user\":\"\",\"args\":"
               "{\"keyspace\":\"%.*s\",\"table\":\"%.*s\",\"oldest_us\":%lld}}",
               BYTES_FMT(t->keyspace), BYTES_FMT(t->name), (long long)oldest.us);
    r->refs = 1;
    message_push(r->host->out, &m->head);
}

static void checked(struct request *r, struct message_bytes *m)
{
    err_t err = m->head.err;
    if (err != OK)
        fail_set(&r->fail, err, "The node cannot check the import now: %s", err_text(err));
    else if (m->reply.n)
        err = fail_set(&r->fail, ERR_INVALID, "%.*s", BYTES_FMT(buf_bytes(&m->reply)));
    buf_free(&m->reply);
    go_on(r, err);
}

void execute_import_reply(struct request *r, struct message *m)
{
    if (m->verb == VERB_RELAY) {
        checked(r, container_of(m, struct message_bytes, head));
        return;
    }
    bool has_ended = coord_write_reply(&r->write, m, r->host->out) == COORD_ENDED;
    go_on(r, has_ended ? coord_write_err(&r->write, &r->fail) : OK);
}
