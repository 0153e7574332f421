/* See command_log.h. */
#include "server/admin/command_log.h"

#include "server/admin/relay.h"
#include "server/admin/route_tools.h"
#include "server/execute/audit.h"

static const char *audit_type_of(struct admin_request *r)
{
    if (r->command->audit_type)
        return r->command->audit_type;
    char *type = arena_cstr(&r->arena, bytes_str(r->command->name));
    for (char *p = type; *p; p++)
        *p = *p >= 'a' && *p <= 'z' ? (char)(*p - 'a' + 'A') : *p;
    return type;
}

/* The line has a request of its own, because the command's may end before the shard replies. The
 * shards of a stopping node may take no more messages. */
static void send_to_shard(struct admin *a, struct audit_command line)
{
    if (!a->node->access.audit || a->is_stopping)
        return;
    struct admin_request *r = admin_request_of_own(a, NULL, NULL);
    struct audit_command *lent = arena_new(&r->arena, struct audit_command);
    *lent = line;
    lent->user = arena_dup(&r->arena, line.user);
    lent->address = arena_cstr(&r->arena, bytes_str(line.address));
    lent->type = arena_cstr(&r->arena, bytes_str(line.type));
    lent->operation = arena_dup(&r->arena, line.operation);
    admin_ask_shard(r, 0, ADMIN_AUDIT, NULL, admin_request_free);
    r->answers[0].data = bytes_of(lent, sizeof *lent);
}

static void put_line(struct admin_request *r, const char *type, const char *category,
                     const char *event, struct bytes detail)
{
    struct admin *a = r->admin;
    const struct admin_caller *c = &r->caller;
    struct bytes user = c->name.n ? c->name : bytes_str(c->is_client ? "owner" : "system");
    struct buf text = {0};
    json_t *ip = json_of_ip(c->address);
    const char *address = json_is_string(ip) ? json_string_value(ip) : "127.0.0.1";
    buf_printf(&text, "%.*s at %s: ", BYTES_FMT(user), address);
    size_t head_bytes = text.n;
    buf_printf(&text, "%s %s: %.*s", r->command->name, event, BYTES_FMT(detail));
    send_to_shard(a, (struct audit_command){.user = user,
                                            .address = address,
                                            .port = c->address.port,
                                            .type = type,
                                            .category = category,
                                            .operation = bytes_skip(buf_bytes(&text), head_bytes)});
    buf_u8(&text, 0);
    const struct admin_driver *d = a->options.driver;
    if (d && d->say && strcmp(category, "ERROR") == 0)
        d->say(a->options.ctx, false, (const char *)text.p);
    else if (d && d->inform)
        d->inform(a->options.ctx, (const char *)text.p);
    buf_free(&text);
    json_decref(ip);
}

/* A location with a key in it, such as s3://key:secret@bucket, is refused only later. One that
 * names a bucket properly is always shown, so that nobody can hide where a backup has gone. */
static bool may_have_secret(const char *location)
{
    if (strncmp(location, "s3://", 5) != 0)
        return *location != '/';
    return strcspn(location + 5, "/:@?") < strcspn(location + 5, "/");
}

static struct bytes describe_arguments(struct admin_request *r)
{
    struct buf text = buf_in(&r->arena);
    json_t *shown = json_copy(r->args);
    const char *location = admin_text(r, "directory");
    if (location && may_have_secret(location))
        json_object_set_new(shown, "directory", json_string("(not shown)"));
    json_put(&text, shown, JSON_COMPACT);
    json_decref(shown);
    return buf_bytes(&text);
}

void command_log_begin(struct admin_request *r)
{
    if (r->method != ADMIN_METHOD_POST || r->command->not_logged)
        return;
    r->logged_text = describe_arguments(r);
    put_line(r, audit_type_of(r), "OTHER", "started", r->logged_text);
}

void command_log_login_error(struct admin_request *r, struct bytes user, struct bytes why)
{
    json_t *ip = json_of_ip(r->caller.address);
    send_to_shard(r->admin,
                  (struct audit_command){
                      .user = user,
                      .address = json_is_string(ip) ? json_string_value(ip) : "127.0.0.1",
                      .port = r->caller.address.port,
                      .type = "LOGIN_ERROR",
                      .category = "AUTH",
                      .operation = arena_printf(&r->arena, "LOGIN FAILURE; admin interface: %.*s",
                                                BYTES_FMT(why))});
    json_decref(ip);
}

void command_log_hand_over(struct admin_request *from, struct admin_request *to)
{
    to->caller = from->caller;
    to->caller.name = arena_dup(&to->arena, from->caller.name);
    to->command = from->command;
    to->logged_text = arena_dup(&to->arena, from->logged_text);
    from->logged_text = BYTES_NULL;
}

void command_log_access(struct admin_request *r, const char *text)
{
    if (r->logged_text.n)
        put_line(r, audit_type_of(r), "DCL", "restored", bytes_str(text));
}

void command_log_fail(struct admin_request *r, err_t err, struct bytes why)
{
    if (r->logged_text.n == 0)
        return;
    struct bytes detail =
        arena_printf(&r->arena, "%.*s; %.*s", BYTES_FMT(r->logged_text), BYTES_FMT(why));
    if (err == ERR_UNAUTHORIZED)
        put_line(r, "UNAUTHORIZED_ATTEMPT", "AUTH", "refused", detail);
    else
        put_line(r, "REQUEST_FAILURE", "ERROR", "failed", detail);
    r->logged_text = BYTES_NULL;
}

/* Reading the timeline needs no login, so the event has neither the user nor all arguments. The
 * node that relays a command leaves the event to the nodes that run it. */
static void log_deletion(struct admin_request *r)
{
    static const char *const shown[] = {"keyspace", "keyspaces", "table",
                                        "tables",   "tag",       "endpoints"};
    struct buf names = buf_in(&r->arena);
    if (r->command->deletes == NULL || admin_text(r, RELAY_ARGUMENT))
        return;
    for (size_t i = 0; i < sizeof shown / sizeof *shown; i++) {
        const char *const *values;
        size_t count = admin_list(r, shown[i], &values);
        for (size_t k = 0; k < count && names.n < EVENT_TEXT_BYTES; k++)
            buf_printf(&names, "%s%s %s", k ? "" : "; ", k ? "," : shown[i], values[k]);
    }
    control_log(r->admin->control, EVENT_DELETION, EVENT_INFO,
                "the command %s, which discards %s, has finished%.*s", r->command->name,
                r->command->deletes, BYTES_FMT(buf_bytes(&names)));
}

/* The problem of an import is left out, because it may quote the file's data. */
void command_log_answer(struct admin_request *r, uint32_t status, const json_t *answer)
{
    if (r->logged_text.n == 0)
        return;
    const char *error = text_at(answer, "error"), *problem = text_at(answer, "problem");
    if (error)
        command_log_fail(r, status == 403 ? ERR_UNAUTHORIZED : ERR_SERVER, bytes_str(error));
    else if ((problem && *problem) || number_at(answer, "omitted") ||
             number_at(answer, "shortfalls"))
        command_log_fail(r, ERR_SERVER, bytes_str("the result is incomplete"));
    else
        put_line(r, audit_type_of(r), "OTHER", r->command->goes_on ? "accepted" : "finished",
                 r->logged_text);
    if (error == NULL)
        log_deletion(r);
    r->logged_text = BYTES_NULL;
}
