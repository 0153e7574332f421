/* See login.h. */
#include "server/admin/login.h"

#include "cql/base/base64.h"
#include "cql/base/hash.h"
#include "server/admin/command_log.h"

struct admin_login {
    struct message_password m; /* first: a reply is found by it */
    struct admin_request *request;
};

static bool decode(struct bytes in, struct arena *a, struct bytes *role, struct bytes *password)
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

bool admin_login_begin(struct admin_request *r, struct bytes encoded, admin_route *then)
{
    struct bytes role, password;
    if (!decode(encoded, &r->arena, &role, &password))
        return false;
    const struct execute_access *access = &r->admin->node->access;
    struct admin_login *asked = arena_new(&r->arena, struct admin_login);
    uint16_t which = (uint16_t)(crc32c(0, role.p, role.n) % access->passwords_count);
    asked->request = r;
    asked->m = (struct message_password){
        .head = {.sender = r->admin->options.sender,
                 .from = ENDPOINT_CONTROL,
                 .to = (uint16_t)(ENDPOINT_PASSWORDS + which),
                 .verb = VERB_PASSWORD,
                 .needs_reply = true},
        .role = role,
        .password = password,
        .client = client_of(r->caller.address, &r->arena),
    };
    asked->m.hash =
        login_hash(control_view(r->admin->control)->access, &asked->m,
                   access->refuses_default || !address_is_localhost(r->caller.address), &r->arena);
    r->asked.missing = 1;
    r->login = asked;
    r->then = then;
    message_push(&r->admin->out, &asked->m.head);
    return true;
}

/* --- The outcome ------------------------------------------------------------------------------ */

struct admin_request *admin_login_request(const struct message *m)
{
    return container_of(m, struct admin_login, m.head)->request;
}

static err_t refuse_login(struct admin_request *r, struct bytes role, struct bytes why,
                          struct fail *fail)
{
    command_log_login_error(r, role, why);
    return fail_set(fail, ERR_UNAUTHORIZED, "%.*s", BYTES_FMT(why));
}

/* The role may have changed while its password was checked: the newest state counts. */
err_t admin_login_end(struct admin_request *r, struct fail *fail)
{
    const struct message_password *m = &r->login->m;
    const struct execute_access *rules = &r->admin->node->access;
    const struct access *a = control_view(r->admin->control)->access;
    const struct access_role *role = access_role_named(a, m->role);
    r->login = NULL;
    explicit_bzero((void *)m->password.p, m->password.n);
    if (m->head.err != OK)
        return fail_set(fail, ERR_OVERLOADED, "too many concurrent logins; %.*s has to retry later",
                        BYTES_FMT(m->role));
    TRY(login_check_roles(control_view(r->admin->control), fail));
    if (!m->accepted || role == NULL || !bytes_equal(role->hash, m->hash))
        return refuse_login(r, m->role, login_refusal(m, &r->arena), fail);
    if (!role->login)
        return refuse_login(
            r, m->role,
            arena_printf(&r->arena, "%.*s is not permitted to log in", BYTES_FMT(m->role)), fail);
    r->caller.role = role->id;
    r->caller.name = m->role;
    r->is_restricted = rules->authorizes && !access_is_superuser(a, role->id);
    return OK;
}
