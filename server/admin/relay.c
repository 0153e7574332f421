/* See relay.h. */
#include "server/admin/relay.h"

#include "server/admin/route_tools.h"

enum { NODES_AT_ONCE = 16, FAILURES_SHOWN = 3 };

void relay_add_counts(json_t *sum, json_t *answer)
{
    const char *name;
    json_t *count;
    json_object_foreach(answer, name, count) add_number(sum, name, json_integer_value(count));
}

static json_t *parse(const struct buf *text)
{
    return json_loadb((const char *)text->p, text->n, 0, NULL);
}

/* --- Asking ----------------------------------------------------------------------------------- */

struct target {
    struct message_bytes message;
    struct admin_request *request;
    struct address address;
    member_number node; /* 0 for this one */
};

/* In the request's arena. */
struct relay {
    const struct admin_command *command;
    struct buf text;
    struct target *targets;
    uint32_t targets_count, sent_count, done_count;
    size_t unasked_count; /* members that are no targets because of an obstacle */
    json_t *sum, *missing;
};

void relay_free(struct relay *x)
{
    if (x == NULL)
        return;
    for (uint32_t i = 0; i < x->sent_count; i++) {
        buf_free(&x->targets[i].message.request);
        buf_free(&x->targets[i].message.reply);
    }
    json_decref(x->sum);
    json_decref(x->missing);
}

static void note_missing(struct relay *x, struct address address, const char *error)
{
    json_array_append_new(x->missing,
                          json_pack("{s:o,s:s}", "address", json_of_ip(address), "error", error));
}

/* With the epoch, the other node first learns of all tables that this one knows. */
static void ask_next(struct admin_request *r)
{
    struct admin *a = r->admin;
    struct relay *x = r->relay;
    for (; a->is_stopping && x->sent_count < x->targets_count; x->sent_count++)
        note_missing(x, x->targets[x->sent_count].address,
                     "it was not asked, because this node is stopping");
    if (x->sent_count == x->targets_count)
        return;
    struct target *t = &x->targets[x->sent_count++];
    buf_put_bytes(&t->message.request, buf_bytes(&x->text));
    t->message.from_address = a->node->internode;
    t->message.head =
        (struct message){.sender = a->options.sender,
                         .from = ENDPOINT_CONTROL,
                         .to = ENDPOINT_CONTROL,
                         .node = t->node,
                         .verb = VERB_RELAY,
                         .needs_reply = true,
                         .epoch = control_view(a->control)->epoch,
                         .deadline = {a->now.mono.us + x->command->relay.timeout_s * 1000000LL}};
    r->asked.missing++;
    message_push(&a->out, &t->message.head);
}

struct admin_request *relay_take_reply(struct message_bytes *m)
{
    const struct target *t = container_of(m, struct target, message);
    struct relay *x = t->request->relay;
    json_t *answer = parse(&m->reply);
    const char *error = m->head.err == ERR_TIMED_OUT ? "it has not answered in time"
                        : m->head.err == ERR_INVALID ? RELAY_UNKNOWN_COMMAND
                        : m->head.err != OK          ? err_text(m->head.err)
                        : !json_is_object(answer)    ? "its answer is malformed"
                                                     : text_at(answer, "error");
    if (error) {
        note_missing(x, t->address, error);
    } else {
        if (text_at(answer, "_note") && t->request->note.n == 0)
            buf_put_str(&t->request->note, text_at(answer, "_note"));
        json_object_del(answer, "_note");
        x->command->relay.merge(x->sum, answer);
        x->done_count++;
    }
    json_decref(answer);
    buf_free(&m->request);
    buf_free(&m->reply);
    ask_next(t->request);
    return t->request;
}

/* The nodes that were not asked are the first of the missing ones. */
const char *relay_failures(struct admin_request *r, bool only_asked)
{
    const struct relay *x = r->relay;
    size_t first = only_asked ? x->unasked_count : 0, count = json_array_size(x->missing) - first;
    struct buf text = buf_in(&r->arena);
    for (size_t i = 0; i < count && i < FAILURES_SHOWN; i++) {
        const json_t *node = json_array_get(x->missing, first + i);
        const char *address = text_at(node, "address");
        buf_printf(&text, "%s%s: %s", i ? "; " : "", address ? address : "?",
                   text_at(node, "error"));
    }
    if (count > FAILURES_SHOWN)
        buf_printf(&text, "; and %zu more", count - FAILURES_SHOWN);
    return count ? arena_cstr(&r->arena, buf_bytes(&text)) : NULL;
}

static void refuse_incomplete(struct admin_request *r, const struct relay *x)
{
    admin_refuse_err(r, ERR_UNAVAILABLE,
                     arena_printf(&r->arena, "the command has succeeded on %u of %zu nodes; %s",
                                  x->done_count, x->done_count + json_array_size(x->missing),
                                  relay_failures(r, false)));
}

static void finish(struct admin_request *r)
{
    struct relay *x = r->relay;
    if (x->targets_count + json_array_size(x->missing) == 0)
        return admin_refuse(r, 400, RELAY_ARGUMENT ": \"all\" or a member's host ID is expected");
    if (r->method == ADMIN_METHOD_POST && json_array_size(x->missing))
        return refuse_incomplete(r, x);
    json_object_set_new(x->sum, "nodes_count", json_integer(x->done_count));
    json_object_set(x->sum, "missing", x->missing);
    admin_answer(r, json_incref(x->sum));
}

static bool is_meant(const char *run_on, const struct member *m)
{
    json_t *id = json_of_uuid(&m->host_id);
    bool is_it = strcmp(run_on, "all") == 0 || strcmp(run_on, json_string_value(id)) == 0;
    json_decref(id);
    return is_it;
}

/* Returns why a member cannot be asked, or NULL. */
static const char *obstacle_of(const struct admin_request *r, const struct view *v,
                               const struct member *m)
{
    if (r->caller.role != ROLE_NOBODY && !access_has_datacenter(v->access, r->caller.role, m->dc))
        return "the role has no access to its datacenter";
    if (member_has(m, TROUBLE_STUCK))
        return "one of its threads is stuck";
    return m == view_self(v) || m->up ? NULL : "it is down";
}

static void add_targets(struct admin_request *r, const char *run_on)
{
    const struct view *v = control_view(r->admin->control);
    struct relay *x = r->relay;
    x->targets = arena_array(&r->arena, struct target, v->members_count);
    for (const struct member *m = v->members; m < v->members + v->members_count; m++) {
        if (!is_meant(run_on, m))
            continue;
        const char *obstacle = obstacle_of(r, v, m);
        if (obstacle)
            note_missing(x, m->internode, obstacle);
        else
            x->targets[x->targets_count++] = (struct target){
                .request = r, .address = m->internode, .node = m == view_self(v) ? 0 : m->number};
    }
}

/* Takes over the reference to args. */
static void ask(struct admin_request *r, const struct admin_command *command, json_t *args,
                const char *run_on, admin_route *then)
{
    relay_free(r->relay);
    struct relay *x = r->relay = arena_new(&r->arena, struct relay);
    *x = (struct relay){.command = command,
                        .text = buf_in(&r->arena),
                        .sum = json_object(),
                        .missing = json_array()};
    json_t *request = json_pack("{s:s,s:o,s:o,s:I}", "command", command->name, "args", args, "user",
                                json_of_text(r->caller.name), "role", (json_int_t)r->caller.role);
    json_put(&x->text, request, JSON_COMPACT);
    json_decref(request);
    add_targets(r, run_on);
    x->unasked_count = json_array_size(x->missing);
    r->then = then;
    for (int i = 0; i < NODES_AT_ONCE; i++)
        ask_next(r);
    if (x->sent_count == 0 || r->admin->is_stopping)
        then(r);
}

void relay_begin(struct admin_request *r)
{
    const char *run_on = admin_text(r, RELAY_ARGUMENT);
    if (r->command->relay.merge == NULL)
        return admin_refuse(r, 400, "%s cannot be run on other nodes", r->command->name);
    if (view_self(control_view(r->admin->control)) == NULL)
        return admin_refuse(r, 409, "this node is not a member of a cluster");
    json_t *args = json_copy(r->args);
    json_object_del(args, RELAY_ARGUMENT);
    ask(r, r->command, args, run_on ? run_on : "", finish);
}

void relay_ask(struct admin_request *r, const char *command, enum relay_scope scope, json_t *args,
               admin_route *then)
{
    ask(r, admin_command_named(bytes_str(command)), args,
        scope == RELAY_TO_ALL ? "all" : uuid_text(r->admin->node->host_id.b, &r->arena), then);
}

const json_t *relay_sum(const struct admin_request *r)
{
    return r->relay->sum;
}

bool relay_is_complete(const struct admin_request *r)
{
    return r->relay->done_count && r->relay->done_count == r->relay->targets_count &&
           json_array_size(r->relay->missing) == 0;
}

/* --- Serving ---------------------------------------------------------------------------------- */

static void served(void *ctx, struct admin_request *r)
{
    struct message_bytes *m = ctx;
    buf_put_bytes(&m->reply, buf_bytes(&r->body));
    message_reply(&r->admin->out, &m->head, OK);
    admin_request_free(r);
}

void relay_serve(struct admin *a, struct message_bytes *m)
{
    json_t *request = parse(&m->request), *args = json_object_get(request, "args");
    const char *name = text_at(request, "command"), *user = text_at(request, "user");
    const struct admin_command *command = name ? admin_command_named(bytes_str(name)) : NULL;
    if (a->is_stopping) {
        message_reply(&a->out, &m->head, ERR_CANCELLED);
    } else if (!command || !command->relay.merge || !user || !json_is_object(args) ||
               json_object_get(args, RELAY_ARGUMENT)) {
        message_reply(&a->out, &m->head, ERR_INVALID);
    } else {
        struct admin_request *r = admin_request_new(a);
        r->method = command->method;
        r->args = json_incref(args);
        r->caller = (struct admin_caller){.is_client = true,
                                          .is_node = true,
                                          .address = m->from_address,
                                          .name = arena_dup(&r->arena, bytes_str(user))};
        if (command->is_internal)
            r->caller.role = (uint32_t)number_at(request, "role");
        r->done = served;
        r->ctx = m;
        admin_begin(r, a->now, bytes_str(name));
    }
    json_decref(request);
}
