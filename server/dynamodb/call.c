/* See call.h. */
#include "server/dynamodb/call.h"

#include "cql/base/utf8.h"
#include "server/dynamodb/shapes.h"
#include "server/execute/audit.h"

#include <stdio.h>
#include <stdlib.h>

enum { CALL_ARENA_BYTES = 8192, MESSAGE_BYTES_MAX = 64 << 10 };

/* --- Errors ----------------------------------------------------------------------------------- */

static const struct {
    uint32_t status;
    const char *type, *member;
} errors[] = {
#define X(name, status, type, member) {status, type, member},
#include "server/dynamodb/errors.def"
#undef X
};

const char *api_error_name(enum api_error e)
{
    return strchr(errors[e].type, '#') + 1;
}

void api_error_put(enum api_error e, struct bytes message, struct bytes members, struct buf *out)
{
    struct buf text = {0};
    message.n = message.n < MESSAGE_BYTES_MAX ? message.n : MESSAGE_BYTES_MAX;
    utf8_put_repaired(&text, message);
    buf_printf(out, "{\"__type\":\"%s\",\"%s\":", errors[e].type, errors[e].member);
    json_put_string(out, buf_bytes(&text));
    buf_put_bytes(out, members);
    buf_u8(out, '}');
    buf_free(&text);
}

err_t call_fail(struct call *c, enum api_error e, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    int n = vsnprintf(NULL, 0, format, args);
    va_end(args);
    char *text = arena_alloc(&c->arena, (size_t)n + 1);
    va_start(args, format);
    vsnprintf(text, (size_t)n + 1, format, args);
    va_end(args);
    c->fail.message = bytes_of(text, (size_t)n);
    c->error = e;
    return c->fail.err = ERR_CANCELLED;
}

err_t call_count_error(struct call *c, err_t err)
{
    struct bytes prefix = bytes_str("1 validation error detected"), text = c->fail.message;
    return err != ERR_INVALID || bytes_starts_with(text, prefix)
               ? err
               : call_invalid(c, "%.*s: %.*s", BYTES_FMT(prefix), BYTES_FMT(text));
}

static bool has_lost_table(const struct request *r, const struct statement *s)
{
    const struct table *t = s == NULL ? NULL
                            : s->base ? s->base->table
                                      : s->table,
                       *is = t ? schema_table_by_id(r->host->schema, &t->id) : NULL;
    return t && (is == NULL || is->is_deleting);
}

enum api_error api_error_of(const struct request *r)
{
    bool is_lost = has_lost_table(r, r->statement);
    for (const struct kept_statement *k = r->kept; k; k = k->next)
        is_lost |= has_lost_table(r, k->statement);
    /* Such a write may have a stream record, and have changed other tables. */
    if (is_lost && r->fail.err != ERR_CAS_WRITE_UNKNOWN)
        return API_NOT_FOUND;
    switch (r->fail.err) {
    case ERR_INVALID:
    case ERR_CONFIG: return API_VALIDATION;
    case ERR_UNAUTHORIZED: return API_ACCESS_DENIED;
    case ERR_ALREADY_EXISTS: return API_IN_USE;
    case ERR_OVERLOADED: return API_THROTTLING;
    case ERR_UNAVAILABLE:
    case ERR_BOOTSTRAPPING:
    case ERR_READ_TIMEOUT: return API_UNAVAILABLE;
    case ERR_WRITE_TIMEOUT: /* of the type CAS, it was not even proposed */
        return r->fail.write_type && strcmp(r->fail.write_type, "CAS") == 0 ? API_UNAVAILABLE
                                                                            : API_INTERNAL;
    default: return API_INTERNAL;
    }
}

err_t call_fail_as(struct call *c, const struct request *r)
{
    enum api_error e = api_error_of(r);
    return e == API_NOT_FOUND ? call_fail(c, e, "Requested resource not found")
                              : call_fail(c, e, "%.*s", BYTES_FMT(r->fail.message));
}

static struct bytes error_message(const struct call *c)
{
    return c->fail.err == c->err ? c->fail.message : bytes_str(err_text(c->err));
}

static void respond_with_error(struct call *c)
{
    if (c->err != ERR_CANCELLED)
        c->error = c->err == ERR_INVALID  ? API_VALIDATION
                   : c->err == ERR_SYNTAX ? API_SERIALIZATION
                                          : API_INTERNAL;
    c->out.n = 0;
    api_error_put(c->error, error_message(c), c->error_members, &c->out);
    c->status = errors[c->error].status;
}

/* --- Steps ------------------------------------------------------------------------------------ */

static void free_call(struct request_loan *loan)
{
    struct call *c = container_of(loan, struct call, loan);
    schema_unref(c->schema);
    arena_free(&c->arena);
    buf_free(&c->body);
    buf_free(&c->out);
    free(c);
}

struct call *call_new(struct caller *caller, struct buf *body)
{
    struct call *c = xmalloc(sizeof *c);
    *c = (struct call){.loan = {1, free_call},
                       .caller = caller,
                       .host = caller->host,
                       .schema = schema_ref(caller->host->schema),
                       .began = caller->host->now.wall,
                       .began_mono = caller->host->now.mono,
                       .body = *body,
                       .fail.arena = &c->arena};
    *body = (struct buf){0};
    arena_init(&c->arena, CALL_ARENA_BYTES);
    return c;
}

static const struct operation {
    const char *target, *name;
    err_t (*serve)(struct call *c);
} operations[] = {
#define X(service, operation, function) \
    {#service "_20120810." #operation, #operation, serve_##function},
#include "server/dynamodb/operations.def"
#undef X
};

enum api_operation api_operation_of(struct bytes target)
{
    enum api_operation i = 0;
    while (i < API_OPERATIONS && !bytes_equal_str(target, operations[i].target))
        i++;
    return i;
}

const char *api_operation_name(enum api_operation operation)
{
    return operation < API_OPERATIONS ? operations[operation].name : "Unknown";
}

err_t call_begin(struct call *c, enum api_operation operation, struct bytes target)
{
    const struct operation *o = operations + operation;
    struct json_error error;
    if (operation == API_OPERATIONS)
        return call_fail(c, API_UNKNOWN_OPERATION, "Helenus does not support the operation %.*s",
                         BYTES_FMT(target));
    if (!json_parse_strict(buf_bytes(&c->body), ITEM_REQUEST_VALUES_MAX, &c->arena, &c->parameters,
                           &error))
        return call_fail(c, API_SERIALIZATION, "%.*s", BYTES_FMT(error.message));
    TRY(shape_check(shape_of_operation(o->name), c->parameters, &c->fail));
    return o->serve(c);
}

struct request *call_request(struct call *c, int32_t tag)
{
    struct request *r = request_new(c->caller, 0);
    r->tag = tag;
    c->pending++;
    c->has_requests = true;
    return r;
}

void call_select(struct request *r, struct statement *s, struct query_params *p)
{
    struct bytes *values = arena_array(&r->arena, struct bytes, p->values_count);
    for (uint16_t i = 0; i < p->values_count; i++)
        values[i] = arena_dup(&r->arena, p->values[i]);
    p->values = values;
    p->paging_state = arena_dup(&r->arena, p->paging_state);
    execute_own(r, s, p);
}

void call_take(struct call *c, const struct request *r, const struct request_result *result)
{
    c->pending--;
    if (c->err == OK && c->take)
        c->err = c->take(c, r, result);
    else if (c->err == OK && result->kind == ANSWER_ERROR)
        c->err = call_fail_as(c, r);
}

void call_continue(struct call *c, err_t err)
{
    for (;;) {
        c->err = c->err != OK ? c->err : err;
        if (c->pending)
            return;
        if (c->err != OK || c->then == NULL)
            break;
        err_t (*step)(struct call *) = c->then;
        c->then = NULL;
        err = step(c);
    }
    if (c->err != OK) {
        respond_with_error(c);
        return;
    }
    if (c->out.n == 0)
        buf_put_str(&c->out, "{}");
    c->status = 200;
}

/* --- Tables ----------------------------------------------------------------------------------- */

struct bytes arn_table_name(struct bytes arn)
{
    static const char mark[] = ":table/";
    const uint8_t *at =
        bytes_starts_with(arn, bytes_str("arn:")) ? memmem(arn.p, arn.n, mark, strlen(mark)) : NULL;
    return at ? bytes_skip(arn, (size_t)(at - arn.p) + strlen(mark)) : arn;
}

struct bytes call_arn(struct call *c, const struct item_table *t, const char *kind,
                      struct bytes name)
{
    struct buf arn = buf_in(&c->arena);
    buf_printf(&arn, "arn:aws:dynamodb:%.*s:000000000000:table/%.*s", BYTES_FMT(c->region),
               BYTES_FMT(t->name));
    if (kind)
        buf_printf(&arn, "/%s/%.*s", kind, BYTES_FMT(name));
    return buf_bytes(&arn);
}

const struct table *call_table_in(struct call *c, const struct schema *s, struct bytes name)
{
    name = arn_table_name(name);
    const struct table *t =
        schema_table(s, bytes_str(DYNAMODB_KEYSPACE), item_table_cql_name(name, &c->arena));
    return t && t->kind == TABLE_KIND_ITEMS && bytes_equal(t->items->name, name) ? t : NULL;
}

err_t call_find_table(struct call *c, struct bytes name, const struct table **out)
{
    *out = call_table_in(c, c->schema, name);
    return *out ? OK : call_fail(c, API_NOT_FOUND, "Requested resource not found");
}

err_t call_find_named_table(struct call *c, const struct table **out)
{
    struct bytes name = arn_table_name(json_get_text(c->parameters, "TableName"));
    *out = call_table_in(c, c->schema, name);
    return *out ? OK
                : call_fail(c, API_NOT_FOUND, "Requested resource not found: Table: %.*s not found",
                            BYTES_FMT(name));
}

void call_audit(struct call *c)
{
    if (c->has_requests)
        return;
    const struct table *t =
        c->parameters ? call_table_in(c, c->schema, json_get_text(c->parameters, "TableName"))
                      : NULL;
    audit_api_call(c->caller, t ? t->name : BYTES_NULL, c->err ? error_message(c) : BYTES_NULL,
                   c->err && c->error == API_ACCESS_DENIED);
}

/* --- Responses -------------------------------------------------------------------------------- */

void put_separator(struct buf *out)
{
    uint8_t last = out->p[out->n - 1];
    if (last != '{' && last != '[')
        buf_u8(out, ',');
}

void put_member(struct buf *out, struct bytes name)
{
    put_separator(out);
    json_put_string(out, name);
    buf_u8(out, ':');
}

err_t call_respond_with(struct call *c, const char *name, const struct json *value)
{
    buf_u8(&c->out, '{');
    put_name(&c->out, name);
    json_put_canonical(&c->out, value);
    buf_u8(&c->out, '}');
    return OK;
}
