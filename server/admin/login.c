/* See login.h. */
#include "server/admin/login.h"

#include "cql/base/base64.h"
#include "cql/base/hash.h"
#include "server/admin/command_log.h"

struct asked {
    struct message_password m; /* first: a reply is found by it */
    struct admin_request *request;
    struct bytes command;
};

bool admin_login_decode(struct bytes in, struct arena *a, struct bytes *role,
                        struct bytes *password)
{
    uint8_t *out = arena_alloc(a, in.n + 1);
    while (in.n && in.p[in.n - 1] == '=')
        in.n--;
    if (base64_decode(BASE64_STANDARD, in, out) < in.n)
        return false;
    size_t length = base64_bytes_in(in.n);
    const uint8_t *colon = memchr(out, ':', length);
    if (colon == NULL || memchr(out, 0, length))
        return false;
    *role = bytes_of(out, (size_t)(colon - out));
    *password = bytes_of(colon + 1, length - role->n - 1);
    return role->n && password->n;
}

/* --- Asking ----------------------------------------------------------------------------------- */

/* By this the client's wrong passwords are counted: of IPv6 the first half of his address. */
static struct bytes client_of(struct address from, struct arena *a)
{
    return arena_dup(a, bytes_of(from.ip, from.ip_bytes == 16 ? 8 : from.ip_bytes));
}

void admin_login_begin(struct admin_request *r, struct now now, struct bytes command,
                       struct bytes role, struct bytes password, struct address client)
{
    const struct execute_access *access = &r->admin->node->access;
    const struct access_role *known =
        access_role_named(control_view(r->admin->control)->access, role);
    struct asked *asked = arena_new(&r->arena, struct asked);
    bool refused = access->refuses_default && bytes_equal_str(role, "cassandra") &&
                   bytes_equal_str(password, "cassandra");
    uint16_t which = (uint16_t)(crc32c(0, role.p, role.n) % access->passwords_count);
    r->admin->now = now;
    asked->request = r;
    asked->command = arena_dup(&r->arena, command);
    asked->m = (struct message_password){
        .head = {.sender = r->admin->options.sender,
                 .from = ENDPOINT_CONTROL,
                 .to = (uint16_t)(ENDPOINT_PASSWORDS + which),
                 .verb = VERB_PASSWORD,
                 .needs_reply = true},
        .role = arena_dup(&r->arena, role),
        .password = arena_dup(&r->arena, password),
        .hash = known && !refused ? arena_dup(&r->arena, known->hash) : BYTES_NULL,
        .client = client_of(client, &r->arena),
    };
    r->asked.missing = 1;
    r->logs_in = true;
    message_push(&r->admin->out, &asked->m.head);
}

/* --- The outcome ------------------------------------------------------------------------------ */

struct admin_request *admin_login_request(const struct message *m)
{
    return container_of(m, struct asked, m.head)->request;
}

#define REFUSE(r, status, ...) (admin_refuse(r, status, __VA_ARGS__), false)

static bool refuse_login(struct admin_request *r, struct bytes role, struct bytes why)
{
    command_log_login_error(r, role, why);
    return REFUSE(r, 401, "%.*s", BYTES_FMT(why));
}

/* The role may have changed while its password was checked: the newest state counts. */
static bool check(struct admin_request *r, const struct message_password *m)
{
    const struct execute_access *rules = &r->admin->node->access;
    const struct access *a = control_view(r->admin->control)->access;
    const struct access_role *role = access_role_named(a, m->role);
    if (m->head.err != OK)
        return REFUSE(r, 503, "too many concurrent logins; %.*s has to retry later",
                      BYTES_FMT(m->role));
    if (!m->accepted || role == NULL || !bytes_equal(role->hash, m->hash))
        return refuse_login(r, m->role, login_refusal(m, &r->arena));
    if (!role->login)
        return refuse_login(
            r, m->role,
            arena_printf(&r->arena, "%.*s is not permitted to log in", BYTES_FMT(m->role)));
    r->caller.role = role->id;
    r->caller.name = m->role;
    r->is_restricted = rules->authorizes && !access_is_superuser(a, role->id);
    return true;
}

struct bytes admin_login_reply(struct admin_request *r, const struct message *m)
{
    struct asked *asked = container_of(m, struct asked, m.head);
    r->logs_in = false;
    explicit_bzero((void *)asked->m.password.p, asked->m.password.n);
    return check(r, &asked->m) ? asked->command : BYTES_NULL;
}
