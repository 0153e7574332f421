/* See login.h. */
#include "server/session/login.h"

#include "cql/base/hash.h"
#include "server/session/rates.h"
#include "server/session/session_priv.h"
#include "server/session/trace.h"

enum {
    TRIES_MAX = 3,
    STRANGERS_MAX = 1000, /* of a node; each shard has its share, but at least so many: */
    STRANGERS_MIN = 16,
    STRANGER_US_MAX = 10 * 1000 * 1000,
    /* A hash may wait for others, and a wrong password is answered late. */
    LOGIN_US_MAX = 60 * 1000 * 1000,
};

bool login_begin(struct session *s, const struct envelope *e)
{
    const struct session_access *a = s->host->access;
    size_t at;
    if (s->role == ROLE_OWNER || a == NULL || !a->authenticates)
        return false;
    struct buf *out = session_envelopes(s);
    at = envelope_begin(out, e->version, 0, e->stream, OPCODE_AUTHENTICATE, true);
    wire_put_cstring(out, "org.apache.cassandra.auth.PasswordAuthenticator");
    envelope_end(out, at);
    session_touch_output(s);
    s->authenticating = true;
    return true;
}

/* --- Strangers -------------------------------------------------------------------------------- */

/* The address, of IPv6 its first half: a single machine is given 2^64 of these. */
static struct bytes client_of(const struct session *s)
{
    size_t n = 0;
    for (int colons = 0; s->address[n]; n++)
        if (s->address[n] == ':' && ++colons == 4)
            break;
    return bytes_of(s->address, n);
}

void login_known(struct session *s)
{
    if (list_empty(&s->link_stranger))
        return;
    list_remove(&s->link_stranger);
    s->host->strangers_count--;
}

/* The oldest of the address with the most; of addresses that share a place, both count. */
static struct session *one_too_many(struct session_host *h)
{
    uint32_t counts[256] = {0}, most = 0;
    list_for_each(it, &h->strangers)
    {
        struct bytes c = client_of(container_of(it, struct session, link_stranger));
        uint32_t *count = &counts[crc32c(0, c.p, c.n) & 0xff];
        most = ++*count > most ? *count : most;
    }
    list_for_each(it, &h->strangers)
    {
        struct session *s = container_of(it, struct session, link_stranger);
        struct bytes c = client_of(s);
        if (counts[crc32c(0, c.p, c.n) & 0xff] == most && !s->closing)
            return s;
    }
    return NULL;
}

void login_opened(struct session *s)
{
    struct session_host *h = s->host;
    uint32_t share = STRANGERS_MAX / h->topology->shards;
    s->stranger_since = h->now.mono;
    list_push_back(&h->strangers, &s->link_stranger);
    if (++h->strangers_count <= (share < STRANGERS_MIN ? STRANGERS_MIN : share))
        return;
    struct session *other = one_too_many(h);
    if (other == NULL)
        return;
    login_known(other);
    session_end(other);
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

void login_ask(struct request *r)
{
    struct session_host *h = r->host;
    struct message_password *m = r->password;
    uint16_t which = (uint16_t)(crc32c(0, m->role.p, m->role.n) % h->access->passwords_count);
    m->client = arena_dup(&r->arena, client_of(r->session));
    m->head = (struct message){.sender = &r->sender,
                               .from = h->shard,
                               .to = (uint16_t)(ENDPOINT_PASSWORDS + which),
                               .verb = VERB_PASSWORD,
                               .needs_reply = true};
    r->refs = 1;
    message_push(h->out, &m->head);
}

static err_t ask_password_check(struct request *r, struct bytes token)
{
    struct session_host *h = r->host;
    struct bytes role, password;
    TRY(read_credentials(r, token, &role, &password));
    const struct access_role *known = access_role_named(h->coord.view->access, role);
    struct message_password *m = r->password = arena_new(&r->arena, struct message_password);
    bool refused = h->access->refuses_default && bytes_equal_str(role, "cassandra") &&
                   bytes_equal_str(password, "cassandra");
    m->role = role;
    m->password = password;
    m->hash = known && !refused ? arena_dup(&r->arena, known->hash) : BYTES_NULL;
    return OK;
}

static void wrong(struct request *r, err_t err)
{
    struct session *s = r->session;
    request_fail(r, err);
    if (s && ++s->tries >= TRIES_MAX)
        s->closing = true;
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
    struct request *r = request_new(s, e);
    struct cur c = cur_of(arena_dup(&r->arena, body.p ? body : bytes_str("")));
    r->kind = REQUEST_LOGIN;
    r->deadline.us = r->started.us + LOGIN_US_MAX;
    struct bytes token = wire_bytes(&c);
    err_t err = !cur_ok(&c) ? fail_set(&r->fail, ERR_PROTOCOL, "Malformed AUTH_RESPONSE")
                            : ask_password_check(r, bytes_is_null(token) ? bytes_str("") : token);
    if (err != OK) {
        wrong(r, err);
        request_done(r);
        return;
    }
    s->logging_in = true;
    s->window = 0; /* so that what comes next is looked at closely: see session_admit() */
    login_ask(r);
}

/* --- The outcome ------------------------------------------------------------------------------ */

struct bytes login_refusal(const struct message_password *m, struct arena *a)
{
    struct buf text = buf_in(a);
    buf_printf(&text, "Provided username %.*s and/or password are incorrect", BYTES_FMT(m->role));
    if (m->pause_s)
        buf_printf(&text, " too often from this address: this one was not checked, retry in %u s",
                   m->pause_s);
    return buf_bytes(&text);
}

/* The role may have changed while its password was checked: the newest state counts. */
static err_t take_role(struct request *r, const struct message_password *m)
{
    const struct access *a = r->host->coord.view->access;
    const struct access_role *role = access_role_named(a, m->role);
    struct session *s = r->session;
    if (!m->accepted || role == NULL || !bytes_equal(role->hash, m->hash))
        return bad(r, arena_cstr(&r->arena, login_refusal(m, &r->arena)));
    if (!role->login)
        return fail_set(&r->fail, ERR_BAD_CREDENTIALS, "%.*s is not permitted to log in",
                        BYTES_FMT(m->role));
    s->role = role->id;
    if (!rates_join(s, role->connections_max)) {
        s->role = ROLE_NOBODY;
        return fail_set(&r->fail, ERR_OVERLOADED,
                        "Role %.*s has %u connections to this node, the most that it may have",
                        BYTES_FMT(m->role), role->connections_max);
    }
    rates_follow(s);
    s->role_name = arena_dup(&s->arena, role->name);
    s->guarded = true;
    login_known(s);
    s->authenticating = false;
    session_begin(s);
    return OK;
}

void login_reply(struct request *r, struct message *m)
{
    struct message_password *p = r->password;
    struct session *s = r->session;
    r->refs = 0;
    explicit_bzero((void *)p->password.p, p->password.n);
    if (s) {
        s->logging_in = false;
        s->window = 2;
        s->last_input = s->stranger_since = r->host->now.mono;
    }
    err_t err = m->err;
    if (err == ERR_OVERLOADED)
        err = fail_set(&r->fail, err, "Too many clients log in at once; retry later");
    if (s && err == OK)
        err = take_role(r, p);
    if (s && err != OK) {
        wrong(r, err);
    } else if (s) {
        size_t at;
        struct buf *out = request_begin_response(r, OPCODE_AUTH_SUCCESS, &at);
        if (out) {
            buf_be32(out, UINT32_MAX); /* no token */
            request_end_response(r, out, at);
        }
    }
    if (s)
        session_touch_output(s);
    execute_finish(r);
}

/* --- Later ------------------------------------------------------------------------------------ */

void login_view_changed(struct session_host *h)
{
    list_for_each(it, &h->sessions)
    {
        struct session *s = container_of(it, struct session, link);
        if (s->role == ROLE_NOBODY || s->role == ROLE_OWNER)
            continue;
        const struct access_role *r = access_role(h->coord.view->access, s->role);
        rates_follow(s);
        if (r && r->login)
            continue;
        session_end(s);
    }
}

void login_tick(struct session_host *h)
{
    list_for_each_safe(it, tmp, &h->strangers)
    {
        struct session *s = container_of(it, struct session, link_stranger);
        /* However busily he talks: a byte now and then would hold the place for ever. */
        if (!s->logging_in && s->stranger_since.us + STRANGER_US_MAX <= h->now.mono.us)
            session_end(s);
    }
}
