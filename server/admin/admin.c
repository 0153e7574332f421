/* See admin.h. */
#include "server/admin/admin_priv.h"
#include "server/admin/authorize.h"
#include "server/admin/command_log.h"
#include "server/admin/dashboard/hour.h"
#include "server/admin/login.h"
#include "server/admin/metrics/mbean_server.h"
#include "server/admin/node_states.h"
#include "server/admin/relay.h"
#include "server/admin/route_tools.h"
#include "server/admin/table_names.h"
#include "server/admin/view_names.h"
#include "server/backup/commands/job.h"
#include "server/backup/commands/step.h"
#include "server/shard/admin_settings.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

void admin_init(struct admin *a, const struct admin_options *o, struct now now)
{
    *a = (struct admin){.options = *o,
                        .control = o->control,
                        .node = control_options(o->control)->node,
                        .now = now,
                        .started = now.mono};
    list_init(&a->requests);
    list_init(&a->backup_jobs);
    a->settings = settings_of_node(a->node);
    admin_begin_guardrails(a);
    a->query_log = o->query_log;
    arena_init(&a->query_log_in, 0);
    a->load_due.us = now.mono.us + LOAD_FIRST_US;
    a->hour = hour_new();
    a->hour_due = now.mono;
}

static void resume(struct admin_request *r);

/* --- Requests --------------------------------------------------------------------------------- */

static void request_end(struct admin_request *r)
{
    command_log_fail(r, ERR_CANCELLED, bytes_str("it was interrupted"));
    if (r->clean_up)
        r->clean_up(r);
    if (r->holds_directories)
        control_hold_directories(r->admin->control, false);
    relay_free(r->relay);
    admin_gather_free(&r->asked);
    list_remove(&r->item);
    r->admin->requests_bytes -= r->charged_bytes;
    json_decref(r->args);
    json_decref(r->kept);
    buf_free(&r->body);
    buf_free(&r->note);
    arena_free(&r->arena);
    free(r);
}

void admin_free(struct admin *a)
{
    a->is_stopping = true;
    list_for_each_safe(it, tmp, &a->requests)
        request_end(container_of(it, struct admin_request, item));
    json_decref(a->settings);
    arena_free(&a->guardrails_in);
    arena_free(&a->query_log_in);
    buf_free(&a->attempt.failure);
    json_decref(a->lost_quorums);
    if (a->quorums_view)
        view_unref(a->quorums_view);
    hour_free(a->hour);
    mbean_server_free(a->mbeans);
}

static void sample_done(void *ctx, struct admin_request *r)
{
    struct admin *a = ctx;
    a->hour_busy = false;
    admin_request_free(r);
}

static void sample_taken(struct admin_request *r)
{
    struct admin *a = r->admin;
    const struct snapshot *s = r->state;
    /* Rows, as the sample itself has looked for hints. */
    uint64_t served = s->shards.requests + s->shards.store.rows_read + s->shards.store.writes;
    a->at_rest = !a->sampled || served == a->served;
    a->sampled = true;
    a->served = served;
    hour_add(a, s);
    admin_answer(r, json_object());
}

/* A sample for the page. */
static void take_sample(struct admin *a)
{
    a->hour_due.us = a->now.mono.us + HOUR_PERIOD_US;
    if (a->hour_busy)
        return;
    a->hour_busy = true;
    struct admin_request *r = admin_request_new(a);
    r->args = json_object();
    r->done = sample_done;
    r->ctx = a;
    snapshot_take(r, SNAPSHOT_HINTS, sample_taken);
}

struct mono_us admin_deadline(const struct admin *a)
{
    struct mono_us d = a->hour_due.us < a->load_due.us ? a->hour_due : a->load_due;
    list_for_each(it, &a->requests)
    {
        struct mono_us until = container_of(it, struct admin_request, item)->sleeps_until;
        if (until.us && until.us < d.us)
            d = until;
    }
    if (admin_auto_snapshots_due(a).us < d.us)
        d = admin_auto_snapshots_due(a);
    return d.us < a->snapshot_due.us ? d : a->snapshot_due;
}

void admin_tick(struct admin *a, struct now now)
{
    a->now = now;
    if (now.mono.us >= a->load_due.us)
        admin_tell_load(a);
    if (now.mono.us >= a->snapshot_due.us)
        admin_expire_snapshots(a);
    if (now.mono.us >= admin_auto_snapshots_due(a).us)
        admin_take_auto_snapshots(a);
    if (now.mono.us >= a->hour_due.us)
        take_sample(a);
    list_for_each_safe(it, tmp, &a->requests)
    {
        struct admin_request *r = container_of(it, struct admin_request, item);
        if (r->sleeps_until.us && r->sleeps_until.us <= now.mono.us) {
            r->sleeps_until.us = 0;
            resume(r);
        }
    }
}

void admin_sleep(struct admin_request *r, struct mono_us until, admin_route *then)
{
    r->sleeps_until = r->done ? until : r->admin->now.mono;
    r->then = then;
    r->asked.missing = 1; /* the time: it keeps the request alive as an answer would */
}

void admin_wake(struct admin_request *r)
{
    if (r->sleeps_until.us)
        r->sleeps_until = r->admin->now.mono;
}

void admin_wake_all(struct admin *a)
{
    list_for_each(it, &a->requests) admin_wake(container_of(it, struct admin_request, item));
}

void admin_stop(struct admin *a)
{
    a->is_stopping = true;
    admin_wake_all(a);
}

struct admin_request *admin_request_new(struct admin *a)
{
    struct admin_request *r = xcalloc(1, sizeof *r);
    r->admin = a;
    arena_init(&r->arena, 0);
    list_push_back(&a->requests, &r->item);
    return r;
}

static void never_answered(void *ctx, struct admin_request *r)
{
    (void)ctx;
    ensure(!r->answered);
}

struct admin_request *admin_request_of_own(struct admin *a, json_t *args, admin_route *clean_up)
{
    struct admin_request *r = admin_request_new(a);
    r->args = args;
    r->done = never_answered;
    r->clean_up = clean_up;
    return r;
}

void admin_request_free(struct admin_request *r)
{
    r->done = NULL;
    admin_wake(r);
    if (r->asked.missing == 0 && r->delivering == 0)
        request_end(r);
}

static void answered(struct admin_request *r, uint32_t status, const char *content_type)
{
    ensure(!r->answered);
    r->answered = true;
    r->status = status;
    r->content_type = content_type;
    if (r->done)
        r->done(r->ctx, r);
}

void admin_answer_text(struct admin_request *r, uint32_t status, const char *content_type)
{
    answered(r, status, content_type);
}

void admin_answer_status(struct admin_request *r, uint32_t status, json_t *object)
{
    object = table_names_show(r, object);
    command_log_answer(r, status, object);
    r->body.n = 0;
    if (!json_put(&r->body, object, JSON_COMPACT)) {
        r->body.n = 0;
        status = 500;
        buf_put_str(&r->body, "{\"error\":\"no memory for the answer\"}");
    }
    buf_u8(&r->body, '\n');
    json_decref(object);
    answered(r, status, "application/json");
}

void admin_answer(struct admin_request *r, json_t *object)
{
    if (r->note.n)
        json_object_set_new(object, "_note", json_of(buf_bytes(&r->note)));
    admin_answer_status(r, 200, object);
}

static void refuse(struct admin_request *r, uint32_t status, struct bytes text)
{
    if (r->note.n)
        text =
            arena_printf(&r->arena, "%.*s (%.*s)", BYTES_FMT(text), BYTES_FMT(buf_bytes(&r->note)));
    json_t *s = json_stringn((const char *)text.p, text.n);
    /* What is not UTF-8 came from the asker. */
    admin_answer_status(
        r, status,
        json_pack("{s:o}", "error", s ? s : json_string("the request is not valid UTF-8")));
}

void admin_refuse(struct admin_request *r, uint32_t status, const char *fmt, ...)
{
    char text[1024];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    refuse(r, status, bytes_str(text));
}

static uint32_t status_of(err_t err)
{
    switch (err) {
    case ERR_SYNTAX:
    case ERR_INVALID:
    case ERR_CONFIG: return 400;
    case ERR_UNAUTHORIZED: return 403;
    case ERR_NOT_FOUND: return 404;
    case ERR_ALREADY_EXISTS: return 409;
    case ERR_UNAVAILABLE:
    case ERR_OVERLOADED: return 503;
    case ERR_TIMED_OUT: return 504;
    default: return 500;
    }
}

void admin_refuse_err(struct admin_request *r, err_t err, struct bytes message)
{
    refuse(r, status_of(err), message.n ? message : bytes_str(err_text(err)));
}

static void run_command(struct admin_request *r)
{
    struct fail fail = {.arena = &r->arena};
    command_log_begin(r);
    table_names_resolve(r);
    if (admin_authorize(r, &fail) != OK)
        admin_refuse_err(r, ERR_UNAUTHORIZED, fail.message);
    else if (json_object_get(r->args, RELAY_ARGUMENT))
        relay_begin(r);
    else if (node_states_allow(r) && view_names_resolve(r))
        r->command->function(r);
}

void admin_begin(struct admin_request *r, struct now now, struct bytes command)
{
    const struct admin_command *known = admin_command_named(command);
    if (known && known->is_internal && !r->caller.is_node)
        known = NULL;
    r->admin->now = now;
    r->command = known && known->method == r->method ? known : NULL;
    r->delivering++;
    if (r->command)
        run_command(r);
    else if (known)
        admin_refuse(r, 405, "%s needs %s", known->name,
                     known->method == ADMIN_METHOD_POST ? "POST" : "GET");
    else
        admin_refuse(r, 404, "unknown command \"%.*s\"", (int)(command.n < 64 ? command.n : 64),
                     (const char *)command.p);
    r->delivering--;
    ensure(r->answered || r->asked.missing);
    if (r->done == NULL && r->asked.missing == 0 && r->delivering == 0)
        request_end(r);
}

/* --- Arguments -------------------------------------------------------------------------------- */

const char *admin_text(struct admin_request *r, const char *name)
{
    const json_t *v = json_object_get(r->args, name);
    if (json_is_array(v) && json_array_size(v) == 1)
        v = json_array_get(v, 0);
    switch (v ? json_typeof(v) : JSON_NULL) {
    case JSON_STRING: return json_string_value(v);
    case JSON_TRUE: return "true";
    case JSON_FALSE: return "false";
    case JSON_INTEGER:
        return (const char *)arena_printf(&r->arena, "%lld", (long long)json_integer_value(v)).p;
    case JSON_REAL: return (const char *)arena_printf(&r->arena, "%.17g", json_real_value(v)).p;
    default: return NULL;
    }
}

bool admin_flag(struct admin_request *r, const char *name)
{
    const char *s = admin_text(r, name);
    return s && (*s == 0 || !strcmp(s, "true") || !strcmp(s, "1") || !strcmp(s, "yes"));
}

bool admin_number(struct admin_request *r, const char *name, int64_t fallback, int64_t least,
                  int64_t most, int64_t *out)
{
    const char *s = admin_text(r, name);
    char *end;
    *out = fallback;
    if (s == NULL)
        return true;
    errno = 0;
    long long v = strtoll(s, &end, 10);
    if (end == s || *end || errno || v < least || v > most) {
        admin_refuse(r, 400, "%s: a number from %lld to %lld is expected, not \"%.40s\"", name,
                     (long long)least, (long long)most, s);
        return false;
    }
    *out = v;
    return true;
}

size_t admin_list(struct admin_request *r, const char *name, const char *const **out)
{
    const json_t *v = json_object_get(r->args, name);
    size_t n = json_is_array(v) ? json_array_size(v) : 1, count = 0;
    const char **list = arena_array(&r->arena, const char *, n + 1);
    *out = list;
    if (!json_is_array(v)) {
        const char *one = admin_text(r, name);
        if (one)
            list[count++] = one;
        return count;
    }
    for (size_t i = 0; i < n; i++) {
        const char *s = json_string_value(json_array_get(v, i));
        if (s)
            list[count++] = s;
    }
    return count;
}

/* --- Questions -------------------------------------------------------------------------------- */

static void ask(struct admin_request *r, const uint16_t *endpoints, uint32_t count,
                enum admin_call_kind call, json_t *args, admin_route *then,
                struct message_queue *out)
{
    struct message_admin question = {
        .head = {.sender = r->admin->options.sender, .from = ENDPOINT_CONTROL},
        .call = call,
        .owner = r,
        .args = args};
    ensure(count > 0);
    admin_gather(&r->asked, question, endpoints, count, out);
    r->answers = r->asked.messages;
    r->answers_count = count;
    r->then = then;
}

/* The driver sends each message back when its work is done. */
void admin_do_aside_each(struct admin_request *r, void (*work)(void *arg), void *first,
                         size_t bytes, uint32_t count, admin_route *then)
{
    const struct admin_options *o = &r->admin->options;
    struct message_queue asked = {0};
    ask(r, NULL, count, 0, NULL, then, &asked);
    for (uint32_t i = 0; i < count; i++) {
        struct message *m = message_pop(&asked);
        m->to = ENDPOINT_CONTROL;
        o->driver->aside(o->ctx, work, (char *)first + i * bytes, m);
    }
}

void admin_do_aside(struct admin_request *r, void (*work)(void *arg), void *arg, admin_route *then)
{
    admin_do_aside_each(r, work, arg, 0, 1, then);
}

void admin_ask(struct admin_request *r, const uint16_t *endpoints, uint32_t count,
               enum admin_call_kind call, json_t *args, admin_route *then)
{
    ask(r, endpoints, count, call, args, then, &r->admin->out);
}

void admin_ask_shard(struct admin_request *r, uint16_t shard, enum admin_call_kind call,
                     json_t *args, admin_route *then)
{
    ensure(shard < r->admin->node->topology.shards);
    admin_ask(r, &shard, 1, call, args, then);
}

void admin_ask_shards(struct admin_request *r, enum admin_call_kind call, json_t *args,
                      admin_route *then)
{
    admin_ask(r, NULL, r->admin->node->topology.shards, call, args, then);
}

void admin_lend(struct admin_request *r, struct bytes data)
{
    for (uint32_t i = 0; i < r->answers_count; i++)
        r->answers[i].data = data;
}

/* Once the sample that found the node at rest, or just started, has been freed itself. */
static void rest(struct admin *a)
{
    const struct admin_driver *driver = a->options.driver;
    if (a->at_rest && driver && driver->rest)
        driver->rest(a->options.ctx);
    a->at_rest = false;
}

/* One of the things that the request waits for has come. After the last one its route goes on. */
static void resume(struct admin_request *r)
{
    struct admin *a = r->admin;
    if (!gather_reply(&r->asked))
        return;
    r->delivering++;
    if (r->done || r->goes_on)
        r->then(r);
    r->delivering--;
    if (r->done == NULL && r->asked.missing == 0)
        request_end(r);
    rest(a);
}

void admin_message(struct admin *a, struct now now, struct message *m)
{
    a->now = now;
    if (m->verb == VERB_PASSWORD)
        resume(admin_login_request(m));
    else if (m->verb == VERB_BACKUP && m->is_reply)
        job_step_returned(container_of(m, struct message_bytes, head));
    else if (m->verb == VERB_BACKUP)
        backup_step_begin(a, container_of(m, struct message_bytes, head));
    else if (m->verb == VERB_RELAY && m->is_reply)
        resume(relay_take_reply(container_of(m, struct message_bytes, head)));
    else if (m->verb == VERB_RELAY)
        relay_serve(a, container_of(m, struct message_bytes, head));
    else
        resume(container_of(m, struct message_admin, head)->owner);
}

bool admin_refuse_failed(struct admin_request *r)
{
    for (uint32_t i = 0; i < r->answers_count; i++) {
        const struct message_admin *m = &r->answers[i];
        if (m->head.err == OK)
            continue;
        admin_refuse_err(r, m->head.err, m->fail.message);
        return true;
    }
    return false;
}

void admin_answer_done(struct admin_request *r)
{
    if (!admin_refuse_failed(r))
        admin_answer(r, json_object());
}

json_int_t admin_sum(const struct admin_request *r, const char *name)
{
    json_int_t sum = 0;
    for (uint32_t i = 0; i < r->answers_count; i++)
        sum += json_integer_value(json_object_get(r->answers[i].result, name));
    return sum;
}
