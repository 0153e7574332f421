/* See login.h. */
#include "server/execute/login.h"

#include "cql/base/hash.h"
#include "server/execute/audit.h"
#include "server/execute/cidr_filter.h"
#include "server/execute/execute_priv.h"
#include "server/execute/rates.h"

/* A hash may wait for others, and a wrong password is answered late. */
enum { LOGIN_US_MAX = 60 * 1000 * 1000 };

struct bytes login_client(const struct caller *c)
{
    size_t n = 0;
    for (int colons = 0; c->address[n]; n++)
        if (c->address[n] == ':' && ++colons == 4)
            break;
    return bytes_of(c->address, n);
}

void login_ask(struct request *r)
{
    struct execute_host *h = r->host;
    struct message_password *m = r->password;
    uint16_t which = (uint16_t)(crc32c(0, m->role.p, m->role.n) % h->access->passwords_count);
    m->client = arena_dup(&r->arena, login_client(r->caller));
    m->head = (struct message){.sender = &r->sender,
                               .from = h->shard,
                               .to = (uint16_t)(ENDPOINT_PASSWORDS + which),
                               .verb = VERB_PASSWORD,
                               .needs_reply = true};
    r->refs = 1;
    message_push(h->out, &m->head);
}

struct bytes login_hash(const struct access *roles, const struct message_password *m,
                        bool refuses_default, struct arena *a)
{
    const struct access_role *role = access_role_named(roles, m->role);
    bool is_refused =
        role == NULL ||
        (refuses_default && bytes_equal_str(m->password, "cassandra") &&
         (bytes_equal_str(m->role, "cassandra") || access_is_superuser(roles, role->id)));
    return is_refused ? BYTES_NULL : arena_dup(a, role->hash);
}

err_t login_check_roles(const struct view *v, struct fail *fail)
{
    return v->changes.roles_are_unsure
               ? fail_set(fail, ERR_OVERLOADED,
                          "This node accepts no login until it has compared its roles with another "
                          "node, because they may have changed while it was down. Start another "
                          "node, or run nodetool acceptroles on this one")
               : OK;
}

void execute_login(struct request *r, struct bytes role, struct bytes password)
{
    struct execute_host *h = r->host;
    struct message_password *m = r->password = arena_new(&r->arena, struct message_password);
    r->kind = REQUEST_LOGIN;
    r->deadline.us = r->started.us + LOGIN_US_MAX;
    m->role = role;
    m->password = password;
    m->hash = login_hash(h->coord.view->access, m, h->access->refuses_default, &r->arena);
    login_ask(r);
}

struct bytes login_refusal(const struct message_password *m, struct arena *a)
{
    struct buf text = buf_in(a);
    buf_printf(&text, "Provided username %.*s and/or password are incorrect", BYTES_FMT(m->role));
    if (m->pause_s)
        buf_printf(&text,
                   " too often from this address: this attempt was not checked, retry in %u s",
                   m->pause_s);
    return buf_bytes(&text);
}

static err_t admit(struct caller *c, const struct access_role *role, struct fail *fail)
{
    if (!role->login)
        return fail_set(fail, ERR_BAD_CREDENTIALS, "%.*s is not permitted to log in",
                        BYTES_FMT(role->name));
    if (!cidr_filter_admits(c, role, true))
        return fail_set(fail, ERR_BAD_CREDENTIALS, "You do not have access from this IP %s",
                        c->address);
    if (!rates_join(c, role->id, role->connections_max))
        return fail_set(fail, ERR_OVERLOADED,
                        "Role %.*s has reached its limit of %u connections to this node",
                        BYTES_FMT(role->name), role->connections_max);
    caller_set_role(c, role->id, role->name);
    return OK;
}

/* The role may have changed while its password was checked: the newest state counts. */
static err_t take_role(struct request *r, const struct message_password *m)
{
    const struct access_role *role = access_role_named(r->host->coord.view->access, m->role);
    if (!m->accepted || role == NULL || !bytes_equal(role->hash, m->hash))
        return fail_set(&r->fail, ERR_BAD_CREDENTIALS, "%s",
                        arena_cstr(&r->arena, login_refusal(m, &r->arena)));
    return admit(r->caller, role, &r->fail);
}

err_t login_as(struct caller *c, const struct access_role *role, struct fail *fail)
{
    if (c->role == role->id)
        return OK;
    caller_leave_role(c);
    err_t err = login_check_roles(c->host->coord.view, fail);
    if (err == OK)
        err = admit(c, role, fail);
    c->host->counters.logins_refused += err == ERR_BAD_CREDENTIALS;
    if (c->host->audit)
        audit_login(c, err == OK ? BYTES_NULL : fail->message);
    return err;
}

void login_note_failure(struct caller *c, struct bytes why)
{
    c->host->counters.logins_refused++;
    if (c->host->audit)
        audit_login(c, why);
}

err_t login_check_datacenter(const struct caller *c, struct fail *fail)
{
    const struct execute_access *a = c->host->access;
    if (a->authenticates &&
        !access_has_datacenter(c->host->coord.view->access, c->role, a->datacenter))
        return fail_set(fail, ERR_UNAUTHORIZED, "You do not have access to this datacenter (%.*s)",
                        BYTES_FMT(a->datacenter));
    return OK;
}

void login_reply(struct request *r, struct message *m)
{
    struct message_password *p = r->password;
    r->refs = 0;
    explicit_bzero((void *)p->password.p, p->password.n);
    if (r->caller) {
        err_t err = m->err == OK ? take_role(r, p) : m->err;
        if (m->err == ERR_OVERLOADED)
            err = fail_set(&r->fail, err, "Too many clients are logging in at once; retry later");
        r->caller->calls->checked(r->caller, err == OK);
        if (err == OK)
            request_answer(r, &(struct request_result){.kind = ANSWER_LOGGED_IN});
        else
            request_fail(r, err);
    }
    execute_finish(r);
}

void login_view_changed(struct execute_host *h)
{
    cidr_filter_prune(h);
    list_for_each(it, &h->callers)
    {
        struct caller *c = container_of(it, struct caller, link);
        if (c->role == ROLE_NOBODY || c->role == ROLE_OWNER)
            continue;
        const struct access_role *r = access_role(h->coord.view->access, c->role);
        rates_follow(c);
        if (r == NULL || !r->login || !cidr_filter_admits(c, r, false))
            c->calls->end(c);
    }
}
