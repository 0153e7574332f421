/* Logins by SASL PLAIN, as Cassandra's PasswordAuthenticator speaks it.
 *
 *   STARTUP ──▶ AUTHENTICATE ──AUTH_RESPONSE──▶ (the password is checked; nothing is read) ──▶ ready
 *                    ▲────────────wrong, three times─────────────┘ */
#include "server/execute/login.h"
#include "server/session/session_priv.h"

enum { TRIES_MAX = 3 };

static bool needs_login(const struct session *s)
{
    const struct execute_access *a = s->caller.host->access;
    return s->caller.role != ROLE_OWNER && a && a->authenticates;
}

/* The Python driver never reconnects to a node that has answered its credentials with any error. */
err_t login_check_startup(const struct session *s, struct fail *fail)
{
    return needs_login(s) ? login_check_roles(s->caller.host->coord.view, fail) : OK;
}

bool login_begin(struct session *s, const struct envelope *e)
{
    size_t at;
    if (!needs_login(s))
        return false;
    struct buf *out = session_envelopes(s);
    at = envelope_begin(out, e->version, 0, e->stream, OPCODE_AUTHENTICATE, true);
    wire_put_cstring(out, "org.apache.cassandra.auth.PasswordAuthenticator");
    envelope_end(out, at);
    session_touch_output(s);
    s->authenticating = true;
    return true;
}

/* --- SASL PLAIN (RFC 4616): authzid NUL role NUL password ------------------------------------- */

static err_t bad(struct request *r, const char *text)
{
    return fail_set(&r->fail, ERR_BAD_CREDENTIALS, "%s", text);
}

/* As Cassandra takes it: from the end. The authzid says nothing: nobody acts for another. */
static err_t read_credentials(struct request *r, struct bytes token, struct bytes *role,
                              struct bytes *password)
{
    struct bytes parts[3] = {BYTES_NULL, BYTES_NULL, BYTES_NULL};
    size_t end = token.n, count = 0;
    for (size_t i = token.n; i-- > 0;) {
        if (token.p[i] != 0)
            continue;
        if (count == 2)
            return bad(r, "Credential format error: username or password is empty or contains "
                          "NUL(\\0) character");
        parts[count++] = bytes_of(token.p + i + 1, end - i - 1);
        end = i;
    }
    if (parts[0].n == 0)
        return bad(r, "Password must not be null");
    if (parts[1].n == 0)
        return bad(r, "Authentication ID must not be null");
    *password = parts[0];
    *role = parts[1];
    return OK;
}

void login_failed(struct session *s)
{
    if (++s->tries >= TRIES_MAX)
        s->caller.closing = true;
}

void login_handle(struct session *s, const struct envelope *e, struct bytes body)
{
    if (e->opcode != OPCODE_AUTH_RESPONSE) {
        struct arena a;
        arena_init(&a, 256);
        struct fail f = {.err = ERR_PROTOCOL,
                         .message =
                             arena_printf(&a, "Unexpected message %s, expecting SASL_RESPONSE",
                                          opcode_name(e->opcode))};
        session_error(s, e->version, e->stream, &f);
        arena_free(&a);
        return;
    }
    struct request *r = session_request(s, e);
    struct cur c = cur_of(arena_dup(&r->arena, body.p ? body : bytes_str("")));
    struct bytes token = wire_bytes(&c), role = BYTES_NULL, password = BYTES_NULL;
    r->kind = REQUEST_LOGIN;
    err_t err = !cur_ok(&c) ? fail_set(&r->fail, ERR_PROTOCOL, "Malformed AUTH_RESPONSE")
                            : read_credentials(r, token, &role, &password);
    if (err != OK) {
        execute_fail(r, err);
        return;
    }
    s->logging_in = true;
    s->window = 0; /* so that what comes next is looked at closely: see session_admit() */
    execute_login(r, role, password);
}

void login_checked(struct caller *c, bool is_logged_in)
{
    struct session *s = container_of(c, struct session, caller);
    s->logging_in = false;
    s->window = 2;
    s->last_input = c->new_since = c->host->now.mono;
    if (!is_logged_in)
        return;
    s->authenticating = false;
    session_begin(s);
}
