/* /jolokia: the requests of Jolokia's protocol 7.2 that only read: version, search, list and read.
 *
 * Unlike Jolokia's agent, search and list keep Cassandra's order of keys by default, because the
 * rules of the JMX exporter rely on it.
 *
 * A failed request has the HTTP status 200. Its own status and a Java exception are in the answer,
 * where clients look for them. Answers are written as text, because a tree of JSON values for all
 * MBeans would take ten times their memory. */
#include "server/admin/metrics/mbean_query.h"
#include "server/admin/metrics/mbean_server.h"
#include "server/admin/route_tools.h"

#include <stdlib.h>

enum {
    BULK_MAX = 1000,
    ANSWER_MIB_MAX = 64,
    STEPS_MAX = 100 * 1000 * 1000, /* of all queries of one HTTP request */
    DEPTH_ANY = 100,
};

struct failure {
    int status;
    const char *exception;
};
static const struct failure bad_request = {400, "java.lang.IllegalArgumentException"};
static const struct failure bad_name = {400, "javax.management.MalformedObjectNameException"};
static const struct failure forbidden = {403, "java.lang.SecurityException"};
static const struct failure no_mbean = {404, "javax.management.InstanceNotFoundException"};
static const struct failure no_attribute = {404, "javax.management.AttributeNotFoundException"};

struct exchange {
    const json_t *requests; /* an object, or an array of them */
    const json_t *options;  /* of the query string */
    const struct node *node;
    int64_t now_s, steps_left;
    struct arena *arena;
    const struct mbeans *all;
    struct buf *out;
    /* The request that is being answered, and why it has failed. */
    const json_t *request;
    const struct failure *failure;
    const char *reason;
};

static void fail_with(struct exchange *x, const struct failure *failure, const char *reason)
{
    x->failure = failure;
    x->reason = reason;
}

/* --- Requests --------------------------------------------------------------------------------- */

static const char *field(const struct exchange *x, const char *name)
{
    const char *text = json_string_value(json_object_get(x->request, name));
    return text ? text : "";
}

static bool has_type(const struct exchange *x, const char *type)
{
    return bytes_equal_nocase(bytes_str(field(x, "type")), bytes_str(type));
}

/* Returns a processing parameter as a number, in which true is 1. */
static long long option(const struct exchange *x, const char *name, long long fallback)
{
    const json_t *v = json_object_get(json_object_get(x->request, "config"), name);
    v = v ? v : json_object_get(x->options, name);
    const char *text = json_string_value(v);
    if (text)
        return bytes_equal_nocase(bytes_str(text), bytes_str("true")) ? 1 : strtoll(text, NULL, 10);
    return v ? json_is_true(v) + json_integer_value(v) : fallback;
}

/* Takes the first element off a path. "!" escapes the next character. */
static char *next_element(const char **path, struct arena *a)
{
    struct buf element = buf_in(a);
    const char *at = *path + strspn(*path, "/");
    for (; *at && *at != '/'; at++) {
        at += *at == '!' && at[1];
        buf_u8(&element, (uint8_t)*at);
    }
    buf_u8(&element, 0);
    *path = at + strspn(at, "/");
    return (char *)element.p;
}

static json_t *attributes_of_text(const char *text)
{
    if (strchr(text, ',') == NULL)
        return json_string(text);
    json_t *list = json_array();
    do {
        size_t n = strcspn(text, ",");
        json_array_append_new(list, json_stringn(text, n));
        text += n;
    } while (*text++);
    return list;
}

/* Turns the path of a GET into what a POST would have sent. */
static json_t *request_of_path(const char *path, struct arena *a)
{
    const char *type = next_element(&path, a);
    json_t *request = json_pack("{s:s}", "type", *type ? type : "version");
    if (*path && !bytes_equal_nocase(bytes_str(type), bytes_str("list"))) {
        json_object_set_new(request, "mbean", json_string(next_element(&path, a)));
        const char *names = next_element(&path, a);
        if (*names && strcmp(names, "*") != 0) /* A star in a path stands for all attributes. */
            json_object_set_new(request, "attribute", attributes_of_text(names));
    }
    if (*path)
        json_object_set_new(request, "path", json_string(path));
    return request;
}

static bool begin_query(struct exchange *x, struct mbean_query *q, const char *name)
{
    if (mbean_query_begin(q, x->all, name, &x->steps_left))
        return true;
    fail_with(x, &bad_name, "an MBean name of the form domain:key=value,... is expected");
    return false;
}

static bool has_room(const struct exchange *x)
{
    return x->out->n <= (size_t)ANSWER_MIB_MAX << 20;
}

/* --- Writing JSON ----------------------------------------------------------------------------- */

/* Begins another element of the array or object that is open. */
static void separate(struct buf *out)
{
    if (out->p[out->n - 1] != '{' && out->p[out->n - 1] != '[')
        buf_u8(out, ',');
}

static void put_key(struct buf *out, const char *key)
{
    separate(out);
    buf_u8(out, '"');
    buf_put_str(out, key);
    buf_put_str(out, "\":");
}

static void put_name(struct buf *out, const struct mbean_query *q, bool is_canonical)
{
    separate(out);
    buf_printf(out, "\"%s:", mbean_domain(q->row));
    mbean_query_put_keys(q, is_canonical, out);
    buf_u8(out, '"');
}

/* --- version and search ----------------------------------------------------------------------- */

static void put_version(struct exchange *x)
{
    json_t *v =
        json_pack("{s:s,s:s,s:{s:o},s:{s:s,s:o}}", "agent", "1.7.2", "protocol", "7.2", "config",
                  "agentId", json_of_hex(bytes_of(x->node->host_id.b, 16)), "info", "product",
                  "helenus", "version", json_of(x->node->product_version));
    json_put(x->out, v, JSON_COMPACT);
    json_decref(v);
}

static void put_search(struct exchange *x)
{
    struct mbean_query q;
    bool is_canonical = option(x, "canonicalNaming", false);
    if (!begin_query(x, &q, field(x, "mbean")))
        return;
    buf_u8(x->out, '[');
    while (has_room(x) && mbean_query_next(&q))
        put_name(x->out, &q, is_canonical);
    buf_u8(x->out, ']');
}

/* --- read ------------------------------------------------------------------------------------- */

/* The attributes that a request names. */
struct selection {
    bool has[MBEAN_ATTRIBUTES];
    unsigned kinds_with_any, kinds_with_all;
    bool is_single; /* One name was given outside of a list, so the answer is its bare value. */
};

/* Selects the attributes with that name, or all of them if it is null. */
static void select_named(struct selection *s, struct bytes name)
{
    unsigned kinds = 0;
    for (size_t i = 0; i < MBEAN_ATTRIBUTES; i++)
        if (bytes_is_null(name) || bytes_equal_str(name, mbean_attributes[i].name)) {
            s->has[i] = true;
            kinds |= mbean_attributes[i].kinds;
        }
    s->kinds_with_any |= kinds;
    s->kinds_with_all &= kinds;
}

/* A value that is neither null nor a string is the name of no attribute. */
static struct bytes name_in(const json_t *v)
{
    if (v == NULL || json_is_null(v))
        return BYTES_NULL;
    return bytes_str(json_is_string(v) ? json_string_value(v) : "");
}

/* The names are a list, or a string in which commas separate them. */
static struct selection selection_of(const json_t *names)
{
    struct selection s = {.kinds_with_all = ~0u};
    const char *text = json_string_value(names);
    if (text) {
        s.is_single = strchr(text, ',') == NULL;
        do {
            struct bytes name = bytes_of(text, (size_t)(strchrnul(text, ',') - text));
            select_named(&s, name);
            text += name.n;
        } while (*text++);
    } else if (json_array_size(names) == 0) {
        select_named(&s, json_is_array(names) ? BYTES_NULL : name_in(names));
    }
    for (size_t i = 0; i < json_array_size(names); i++)
        select_named(&s, name_in(json_array_get(names, i)));
    return s;
}

/* A double always has a decimal point, by which clients choose its type. */
static void put_value(struct buf *out, const struct mbean_query *q, const struct mbean_attribute *a)
{
    double value = q->values[a->value];
    bool is_double = q->row->kind == MBEAN_REAL_GAUGE || !strcmp(a->java_type, "double");
    if (a->text)
        buf_printf(out, "\"%s\"", a->text);
    else if (value < 1e18 && value == (double)(long long)value)
        buf_printf(out, "%lld%s", (long long)value, is_double ? ".0" : "");
    else
        buf_printf(out, "%.6f", value);
}

static void put_attributes(struct buf *out, const struct mbean_query *q, const struct selection *s,
                           bool is_bare)
{
    buf_put_str(out, is_bare ? "" : "{");
    for (size_t i = 0; i < MBEAN_ATTRIBUTES; i++) {
        if (!s->has[i] || !(mbean_attributes[i].kinds & q->row->kind))
            continue;
        if (!is_bare)
            put_key(out, mbean_attributes[i].name);
        put_value(out, q, &mbean_attributes[i]);
    }
    buf_put_str(out, is_bare ? "" : "}");
}

static void put_read(struct exchange *x)
{
    const json_t *names = json_object_get(x->request, "attribute");
    struct selection s = selection_of(names);
    bool is_canonical = option(x, "canonicalNaming", true), has_any = false;
    struct mbean_query q;
    if (!begin_query(x, &q, field(x, "mbean")))
        return;
    if (!mbean_query_next(&q))
        return fail_with(x, &no_mbean, field(x, "mbean"));
    if (*field(x, "path"))
        return fail_with(x, &bad_request, "a read with an inner path is not supported");
    if (!q.is_pattern) {
        has_any =
            q.row->kind & (option(x, "ignoreErrors", false) ? s.kinds_with_any : s.kinds_with_all);
        put_attributes(x->out, &q, &s, s.is_single);
    } else {
        buf_u8(x->out, '{');
        do {
            if (!(q.row->kind & s.kinds_with_any))
                continue;
            has_any = true;
            put_name(x->out, &q, is_canonical);
            buf_u8(x->out, ':');
            put_attributes(x->out, &q, &s, false);
        } while (has_room(x) && mbean_query_next(&q));
        buf_u8(x->out, '}');
    }
    if (!has_any)
        fail_with(x, &no_attribute, "the MBean has no such attribute");
}

/* --- list ------------------------------------------------------------------------------------- */

static const char *class_of(enum mbean_kind kind)
{
#define METRIC(name) "org.apache.cassandra.metrics.CassandraMetricsRegistry$Jmx" name
    switch (kind) {
    case MBEAN_COUNTER: return METRIC("Counter");
    case MBEAN_METER: return METRIC("Meter");
    case MBEAN_HISTOGRAM: return METRIC("Histogram");
    case MBEAN_TIMER: return METRIC("Timer");
    case MBEAN_ENDPOINTS: return "org.apache.cassandra.gms.FailureDetector";
    default: return METRIC("Gauge");
    }
}

/* Jolokia's JMX adapter 2.6 takes an attribute without "r" for one that cannot be read. */
static json_t *description_of(enum mbean_kind kind)
{
    json_t *attributes = json_object();
    for (const struct mbean_attribute *a = mbean_attributes;
         a < mbean_attributes + MBEAN_ATTRIBUTES; a++)
        if (a->kinds & kind)
            json_object_set_new(attributes, a->name,
                                json_pack("{s:s,s:s,s:b,s:b,s:b,s:b}", "type", a->java_type, "desc",
                                          a->name, "rw", 0, "r", 1, "w", 0, "is", 0));
    return json_pack("{s:s,s:s,s:o}", "class", class_of(kind), "desc", "A metric", "attr",
                     attributes);
}

/* As everywhere in a list, an object below maxDepth is replaced with 1. */
static void put_tree(struct buf *out, json_t *v, long long depth)
{
    const char *key;
    json_t *member;
    if (!json_is_object(v)) {
        json_put(out, v, JSON_ENCODE_ANY);
        return;
    }
    if (depth == 0)
        return buf_u8(out, '1');
    buf_u8(out, '{');
    json_object_foreach(v, key, member)
    {
        put_key(out, key);
        put_tree(out, member, depth - 1);
    }
    buf_u8(out, '}');
}

static void put_description(struct exchange *x, enum mbean_kind kind, const char *path,
                            long long depth, struct buf *out)
{
    json_t *whole = description_of(kind), *part = whole;
    while (part && *path)
        part = json_object_get(part, next_element(&path, x->arena));
    if (part)
        put_tree(out, part, depth);
    else
        fail_with(x, &bad_request, "the MBean's description has no such path");
    json_decref(whole);
}

/* Lists the matches in the domain of the current one. Returns true if another domain follows. */
static bool put_domain(struct exchange *x, struct mbean_query *q, long long depth)
{
    const char *domain = mbean_domain(q->row);
    bool is_canonical = option(x, "canonicalNaming", false), has_more = true;
    struct buf description = {0};
    buf_u8(x->out, depth ? '{' : '1');
    for (unsigned described = 0; has_more && !strcmp(mbean_domain(q->row), domain);
         has_more = has_room(x) && mbean_query_next(q)) {
        if (depth == 0)
            continue;
        if (described != q->row->kind) {
            described = q->row->kind;
            description.n = 0;
            put_description(x, q->row->kind, "", depth - 1, &description);
        }
        separate(x->out);
        buf_u8(x->out, '"');
        mbean_query_put_keys(q, is_canonical, x->out);
        buf_put_str(x->out, "\":");
        buf_put_bytes(x->out, buf_bytes(&description));
    }
    buf_put_str(x->out, depth ? "}" : "");
    buf_free(&description);
    return has_more;
}

static void put_list(struct exchange *x)
{
    const char *path = field(x, "path");
    const char *domain = next_element(&path, x->arena), *keys = next_element(&path, x->arena);
    const char *name =
        (const char *)arena_printf(x->arena, "%s:%s", *domain ? domain : "*", *keys ? keys : "*").p;
    long long depth = option(x, "maxDepth", 0);
    struct mbean_query q;
    depth = depth > 0 ? depth : DEPTH_ANY;
    if (domain[strcspn(domain, "*?")] || keys[strcspn(keys, "*?")])
        return fail_with(x, &bad_request, "the path of a list cannot be a pattern");
    if (!begin_query(x, &q, name))
        return;
    if (!mbean_query_next(&q))
        return fail_with(x, &no_mbean, name);
    if (*keys) {
        put_description(x, q.row->kind, path, depth, x->out);
    } else if (*domain) {
        put_domain(x, &q, depth);
    } else {
        buf_u8(x->out, '{');
        do
            put_key(x->out, mbean_domain(q.row));
        while (put_domain(x, &q, depth - 1));
        buf_u8(x->out, '}');
    }
}

/* --- Answers ---------------------------------------------------------------------------------- */

static void put_result(struct exchange *x)
{
    if (json_is_object(json_object_get(x->request, "target")))
        fail_with(x, &forbidden, "this node is not a JMX proxy");
    else if (json_object_get(x->options, "callback"))
        fail_with(x, &bad_request, "the parameter callback (JSONP) is not supported");
    else if (has_type(x, "version"))
        put_version(x);
    else if (has_type(x, "search"))
        put_search(x);
    else if (has_type(x, "read"))
        put_read(x);
    else if (has_type(x, "list"))
        put_list(x);
    else if (has_type(x, "write") || has_type(x, "exec"))
        fail_with(x, &forbidden, "this endpoint is read-only; use nodetool to make changes");
    else
        fail_with(x, &bad_request, "the type must be version, search, list or read");
}

static void put_answer(struct exchange *x, const json_t *request)
{
    size_t start = x->out->n;
    x->request = request;
    x->failure = NULL;
    buf_put_str(x->out, "{\"request\":");
    json_put(x->out, request, JSON_COMPACT | JSON_ENCODE_ANY);
    buf_printf(x->out, ",\"status\":200,\"timestamp\":%lld,\"value\":", (long long)x->now_s);
    put_result(x);
    buf_u8(x->out, '}');
    if (x->failure == NULL)
        return;
    json_t *error = json_pack("{s:O,s:i,s:s,s:s++}", "request", request, "status",
                              x->failure->status, "error_type", x->failure->exception, "error",
                              x->failure->exception, " : ", x->reason);
    x->out->n = start;
    json_put(x->out, error, JSON_COMPACT);
    json_decref(error);
}

static uint32_t write_answers(void *ctx, const struct mbeans *all, struct buf *out)
{
    struct exchange *x = ctx;
    x->all = all;
    x->out = out;
    if (json_is_array(x->requests)) {
        buf_u8(out, '[');
        for (size_t i = 0; i < json_array_size(x->requests) && has_room(x); i++) {
            separate(out);
            put_answer(x, json_array_get(x->requests, i));
        }
        buf_u8(out, ']');
    } else {
        put_answer(x, x->requests);
    }
    if (has_room(x) && x->steps_left >= 0)
        return 200;
    out->n = 0;
    if (x->steps_left < 0)
        buf_printf(out, "{\"error\":\"the names need more than %d comparisons", STEPS_MAX);
    else
        buf_printf(out, "{\"error\":\"the answer would exceed %d MiB", ANSWER_MIB_MAX);
    buf_put_str(out, "; ask for fewer MBeans at once\"}\n");
    return 413;
}

/* The argument "body" is the JSON of a POST. Otherwise "p" is the path after /jolokia. The other
 * arguments are Jolokia's processing parameters. */
void route_jolokia(struct admin_request *r)
{
    const char *path = admin_text(r, "p");
    json_t *body = json_object_get(r->args, "body");
    if (json_array_size(body) > BULK_MAX)
        return admin_refuse(r, 413, "a bulk request may hold at most %d requests", BULK_MAX);
    keep(r, body ? json_incref(body) : request_of_path(path ? path : "", &r->arena));
    struct exchange *x = arena_new(&r->arena, struct exchange);
    *x = (struct exchange){.requests = kept(r),
                           .request = kept(r),
                           .options = r->args,
                           .node = r->admin->node,
                           .now_s = wall_s(r->admin->now.wall),
                           .steps_left = STEPS_MAX,
                           .arena = &r->arena};
    if (has_type(x, "version"))
        return admin_answer_text(r, write_answers(x, NULL, &r->body), "application/json");
    mbean_server_answer(r, (struct mbean_reader){.write = write_answers,
                                                 .ctx = x,
                                                 .content_type = "application/json",
                                                 .accepts_recent = true});
}
