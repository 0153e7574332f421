// Logging in: who a client is taken for, that nothing is served before his password was found
// right, and that he goes when his role does.
#include "server/execute/rates.h"
#include "server/session/session_priv.h"
#include "tests/unit/cluster/six_members.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static struct topology topology = {.shards = 1, .ignore_msb = 8};
static struct request_limits limits = {.frame_bytes_max = 1 << 20,
                                       .output_bytes_max = 1 << 20,
                                       .requests_max = 64,
                                       .memory_bytes_max = 1 << 20,
                                       .prepared_bytes_max = 128 * 1024,
                                       .request_timeout_us = 1000000};
static struct execute_access rules = {
    .authenticates = true, .authorizes = true, .passwords_count = 1};
static const char hash[] = "$2a$04$N9qo8uLOickgx2ZMRZoMyeIjZAgcfl7p92ldGxad68LJZdL17lhWy";
static struct execute_host host;
static struct sessions sessions;
static struct message_queue out;
static struct six six;
static struct arena arena;
static struct access *roles;

static struct view *view_with(struct access *a)
{
    struct schema *schema = schema_initial();
    struct view *v = six_view(&six, schema, SIX);
    assert_non_null(v);
    v->access = a ? access_ref(a) : NULL;
    schema_unref(schema);
    return v;
}

static int setup(void **state)
{
    (void)state;
    arena_init(&arena, 0);
    six_init(&six);
    out = (struct message_queue){0};
    roles = access_copy(NULL);
    struct access_role *r = access_add_role(roles, bytes_str("bob"));
    r->login = true;
    r->hash = bytes_str(hash);
    assert_int_equal(access_finish(roles, NULL), OK);
    struct view *v = view_with(roles);
    memset(&host, 0, sizeof host);
    execute_host_init(&host, 0, &topology, &limits, v, 1, &out);
    sessions_init(&sessions, &host);
    host.access = &rules;
    view_unref(v);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    list_for_each_safe(it, tmp, &sessions.open)
        session_close(container_of(it, struct session, link));
    execute_host_free(&host);
    access_unref(roles);
    arena_free(&arena);
    return 0;
}

static void say(struct session *s, uint8_t opcode, struct bytes body)
{
    struct buf b = {0}, framed = {0};
    size_t at = envelope_begin(&b, 5, 0, 1, opcode, false);
    buf_put_bytes(&b, body);
    envelope_end(&b, at);
    if (s->framing)
        frame_encode_envelopes(buf_bytes(&b), false, &framed);
    session_receive(s, buf_bytes(s->framing ? &framed : &b));
    buf_free(&b);
    buf_free(&framed);
}

// The opcode of the next answer, and its error's text.
static uint8_t heard(struct session *s, const char **text)
{
    struct bytes all = session_output(s), payload = all;
    struct buf scratch = {0};
    size_t used = all.n;
    bool whole;
    if (all.n == 0)
        return 0xff;
    if (s->framing && all.p[0] != 0x85)
        assert_int_equal(frame_decode(all, false, &scratch, &used, &payload, &whole, NULL), OK);
    struct envelope e = envelope_decode(payload.p);
    if (text)
        *text = arena_cstr(&arena, bytes_of(payload.p + ENVELOPE_HEADER_BYTES + 6,
                                            e.length > 6 ? e.length - 6 : 0));
    session_sent(s, used);
    buf_free(&scratch);
    return e.opcode;
}

static struct session *connect(void)
{
    struct session *s = session_open(&sessions, "127.0.0.1", 1);
    struct buf b = buf_in(&arena);
    buf_be16(&b, 1);
    wire_put_cstring(&b, "CQL_VERSION");
    wire_put_cstring(&b, "3.0.0");
    say(s, OPCODE_STARTUP, buf_bytes(&b));
    assert_int_equal(heard(s, NULL), OPCODE_AUTHENTICATE);
    return s;
}

static void respond(struct session *s, const char *token, size_t n)
{
    struct buf b = buf_in(&arena);
    value_put(&b, bytes_of(token, n));
    say(s, OPCODE_AUTH_RESPONSE, buf_bytes(&b));
}

static void query(struct session *s, const char *text)
{
    struct buf b = buf_in(&arena);
    buf_be32(&b, (uint32_t)strlen(text));
    buf_put_str(&b, text);
    buf_be16(&b, 1);
    buf_be32(&b, 0);
    say(s, OPCODE_QUERY, buf_bytes(&b));
}

static struct message_password *asked(void)
{
    struct message *m = message_pop(&out);
    assert_non_null(m);
    assert_int_equal(m->verb, VERB_PASSWORD);
    return container_of(m, struct message_password, head);
}

static void decide(struct message_password *m, bool right)
{
    m->accepted = right;
    m->head.err = OK;
    message_returned(&m->head);
}

// History 2: what comes right behind the password waits for it; and who is named first is nobody.
static void test_nothing_is_served_before(void **state)
{
    (void)state;
    const char *text;
    struct session *s = connect();
    query(s, "SELECT key FROM system.local");
    assert_int_equal(heard(s, &text), OPCODE_ERROR);
    assert_non_null(strstr(text, "Unexpected message QUERY, expecting SASL_RESPONSE"));
    respond(s, "cassandra\0bob\0pw", 16);
    query(s, "USE system");
    struct message_password *m = asked();
    assert_true(bytes_equal_str(m->role, "bob") && bytes_equal_str(m->password, "pw"));
    assert_true(bytes_equal_str(m->hash, hash));
    session_resume(s);
    assert_int_equal(session_output(s).n, 0);
    decide(m, true);
    assert_int_equal(heard(s, NULL), OPCODE_AUTH_SUCCESS);
    assert_true(s->caller.guarded && s->caller.role == 1);
    session_resume(s);
    assert_int_equal(heard(s, NULL), OPCODE_RESULT);
}

static void test_wrong_ones(void **state)
{
    (void)state;
    const char *text;
    struct session *s = connect();
    respond(s, "\0nobody\0pw", 10);
    struct message_password *m = asked();
    assert_true(bytes_is_null(m->hash)); // it is hashed all the same (history 12)
    decide(m, false);
    assert_int_equal(heard(s, &text), OPCODE_ERROR);
    assert_non_null(strstr(text, "Provided username nobody and/or password are incorrect"));
    respond(s, "\0bob\0", 5);
    assert_int_equal(heard(s, &text), OPCODE_ERROR);
    assert_non_null(strstr(text, "Password must not be null"));
    assert_false(session_is_closing(s));
    respond(s, "a\0b\0c\0d", 7);
    assert_int_equal(heard(s, &text), OPCODE_ERROR);
    assert_true(session_is_closing(s)); // three
    assert_null(out.head);
}

// The password was right, but of a hash that the role has no more; then the role goes.
static void test_a_role_that_changes(void **state)
{
    (void)state;
    struct session *s = connect();
    respond(s, "\0bob\0pw", 7);
    struct message_password *m = asked();
    struct access *next = access_copy(roles);
    access_edit_role(next, 1)->hash =
        bytes_str("$2a$04$abcdefghijklmnopqrstuuZAgcfl7p92ldGxad68LJZdL17lhWyab");
    assert_int_equal(access_finish(next, NULL), OK);
    struct view *v = view_with(next);
    execute_view_changed(&host, v);
    view_unref(v);
    decide(m, true);
    assert_int_equal(heard(s, NULL), OPCODE_ERROR);
    respond(s, "\0bob\0new", 8);
    decide(asked(), true);
    assert_int_equal(heard(s, NULL), OPCODE_AUTH_SUCCESS);
    v = view_with(NULL);
    execute_view_changed(&host, v);
    view_unref(v);
    assert_true(session_is_closing(s));
    access_unref(next);
}

// The session's keyspace is another one by the time that the password is hashed.
static void test_a_new_password(void **state)
{
    (void)state;
    struct session *s = connect();
    host.now.wall.us = 100 * 1000000;
    respond(s, "\0bob\0pw", 7);
    decide(asked(), true);
    assert_int_equal(heard(s, NULL), OPCODE_AUTH_SUCCESS);
    query(s, "USE system");
    assert_int_equal(heard(s, NULL), OPCODE_RESULT);
    query(s, "ALTER ROLE bob WITH PASSWORD = 'new'");
    struct message_password *m = asked();
    assert_true(m->makes && bytes_equal_str(m->password, "new"));
    query(s, "USE system_schema");
    assert_int_equal(heard(s, NULL), OPCODE_RESULT);
    snprintf(m->made, sizeof m->made, "%s", hash);
    decide(m, true);
    struct message *sent = message_pop(&out);
    assert_true(sent && sent->verb == VERB_CHANGE);
    struct message_change *c = container_of(sent, struct message_change, head);
    assert_true(bytes_equal_str(c->keyspace, "system"));
    assert_null(memmem(c->text.p, c->text.n, "new", 3));
    sent->err = OK;
    message_returned(sent);
    assert_int_equal(heard(s, NULL), OPCODE_RESULT);
}

// What is small until it is unpacked.
static void test_a_packed_password(void **state)
{
    (void)state;
    struct session *s = session_open(&sessions, "127.0.0.1", 1);
    struct buf b = buf_in(&arena), body = buf_in(&arena), packed = buf_in(&arena);
    size_t at = envelope_begin(&b, 4, 0, 1, OPCODE_STARTUP, false);
    buf_be16(&b, 2);
    wire_put_cstring(&b, "CQL_VERSION");
    wire_put_cstring(&b, "3.0.0");
    wire_put_cstring(&b, "COMPRESSION");
    wire_put_cstring(&b, "lz4");
    envelope_end(&b, at);
    session_receive(s, buf_bytes(&b));
    assert_int_equal(heard(s, NULL), OPCODE_AUTHENTICATE);
    buf_be32(&body, 100000);
    memset(buf_extend(&body, 100000), 'x', 100000);
    compression_deflate(COMPRESSION_LZ4, buf_bytes(&body), &packed);
    b.n = 0;
    at = envelope_begin(&b, 4, ENVELOPE_COMPRESSED, 1, OPCODE_AUTH_RESPONSE, false);
    buf_put_bytes(&b, buf_bytes(&packed));
    envelope_end(&b, at);
    assert_true(b.n < 1000);
    session_receive(s, buf_bytes(&b));
    assert_true(session_is_closing(s));
    assert_null(out.head);
}

// History 16: of strangers without end one of the greediest address goes, and never who is alone.
static void test_too_many_strangers(void **state)
{
    (void)state;
    struct session *alone = session_open(&sessions, "192.0.2.7", 1);
    struct session *first = session_open(&sessions, "2001:db8:1:2:3::1", 1);
    char address[64];
    for (int i = 0; i < 3000; i++) {
        snprintf(address, sizeof address, "2001:db8:1:2:%x::1", i);
        session_open(&sessions, address, 1);
    }
    assert_int_equal(host.newcomers.count, 1000);
    assert_true(session_is_closing(first));
    assert_false(session_is_closing(alone));
    host.now.mono.us += 11 * 1000000;
    admission_tick(&host); // they have had their time
    assert_true(session_is_closing(alone));
}

// Who asks and reads no answer has a little memory for a while, and is not waited for.
static void test_a_stranger_who_reads_nothing(void **state)
{
    (void)state;
    struct session *s = session_open(&sessions, "192.0.2.7", 1);
    struct buf b = buf_in(&arena);
    envelope_end(&b, envelope_begin(&b, 4, 0, 1, OPCODE_OPTIONS, false));
    for (int i = 0; i < 100000 && session_wants_input(s); i++)
        session_receive(s, buf_bytes(&b));
    assert_false(session_wants_input(s));
    assert_in_range(session_output(s).n, 60000, 70000);
    host.now.mono.us += 11 * 1000000;
    admission_tick(&host);
    assert_true(session_is_over(s));
}

// Nor is who had his three tries: he stays no longer than others.
static void test_three_wrong_ones_that_nobody_reads(void **state)
{
    (void)state;
    struct session *s = connect();
    for (int i = 0; i < 3; i++)
        respond(s, "\0bob\0", 5);
    assert_true(session_is_closing(s) && !session_is_over(s));
    host.now.mono.us += 11 * 1000000;
    admission_tick(&host);
    assert_true(session_is_over(s));
}

// A byte now and then does not hold the place.
static void test_a_slow_stranger(void **state)
{
    (void)state;
    struct session *s = connect(), *late = connect();
    struct buf b = buf_in(&arena), framed = buf_in(&arena);
    size_t at = envelope_begin(&b, 5, 0, 1, OPCODE_AUTH_RESPONSE, false);
    value_put(&b, bytes_str("0123456789012345678901234567890123456789"));
    envelope_end(&b, at);
    frame_encode_envelopes(buf_bytes(&b), false, &framed);
    for (size_t i = 0; i < 12; i++) {
        assert_false(session_is_closing(s) && i < 10);
        session_receive(s, bytes_of(framed.p + i, 1));
        host.now.mono.us += 1000000;
        admission_tick(&host);
        if (i == 5) { // a wrong password gives him another ten seconds
            respond(late, "\0bob\0pw", 7);
            decide(asked(), false);
        }
    }
    assert_true(session_is_closing(s));
    assert_false(session_is_closing(late));
}

// Who is above his role's rate waits, or is refused if he asked for that.
static void test_a_rate(void **state)
{
    (void)state;
    const char *text;
    struct rate_uses uses = {0};
    struct session *s = connect(), *second = connect();
    struct access_role *bob = access_edit_role(roles, 1);
    bob->requests_per_second_max = 20;
    bob->connections_max = 1;
    rules.uses = &uses;
    host.now.mono.us = 1000000;
    respond(s, "\0bob\0pw", 7);
    decide(asked(), true);
    assert_int_equal(heard(s, NULL), OPCODE_AUTH_SUCCESS);
    respond(second, "\0bob\0pw", 7);
    decide(asked(), true);
    assert_int_equal(heard(second, &text), OPCODE_ERROR);
    assert_non_null(strstr(text, "Role bob has reached its limit of 1 connections to this node"));
    uint32_t answers = 0;
    for (int i = 0; i < 30; i++)
        query(s, "USE system");
    for (int ms = 0; ms < 1000; ms++, host.now.mono.us += 1000) {
        sessions_tick(&sessions);
        session_resume(s);
        while (heard(s, NULL) == OPCODE_RESULT)
            answers++;
    }
    assert_in_range(answers, 20, 23);
    s->caller.throws = true;
    host.now.mono.us -= 1000;
    session_resume(s);
    assert_int_equal(heard(s, &text), OPCODE_ERROR);
    assert_non_null(strstr(text, "Request breached global limit of 20 requests/second."));
    session_close(s);
    session_close(second);
    rules.uses = NULL;
    rate_uses_free(&uses);
}

// Who has to wait for his role's limit takes nothing of the node's, which is others' too; nor does
// the owner.
static void test_limits_of_others(void **state)
{
    (void)state;
    struct rate_uses uses = {0};
    uint32_t most;
    struct session *s = connect();
    access_edit_role(roles, 1)->requests_per_second_max = 1;
    rules.uses = &uses;
    rules.requests_per_second_max = 20;
    host.now.mono.us = 1000000;
    struct session *other = session_open(&sessions, "127.0.0.1", 2),
                   *owner = session_open(&sessions, "owner", 0);
    session_set_owner(owner);
    assert_true(other->caller.paced && !owner->caller.paced);
    respond(s, "\0bob\0pw", 7);
    decide(asked(), true);
    assert_int_equal(rates_wait_us(&s->caller, &most), 0);
    host.now.mono.us += 500000;
    for (int i = 0; i < 100; i++)
        assert_true(rates_wait_us(&s->caller, &most) > 0 && most == 1);
    assert_int_equal(rates_wait_us(&other->caller, &most), 0);
    // And the other way round.
    host.now.mono.us += 1000000;
    while (rates_wait_us(&other->caller, &most) == 0)
        ;
    for (int i = 0; i < 100; i++)
        assert_true(rates_wait_us(&s->caller, &most) > 0 && most == 20);
    host.now.mono.us += 100000;
    assert_int_equal(rates_wait_us(&s->caller, &most), 0);
    session_close(s);
    session_close(other);
    session_close(owner);
    rules.uses = NULL;
    rules.requests_per_second_max = 0;
    rate_uses_free(&uses);
}

static void test_the_default_password(void **state)
{
    (void)state;
    static const char *const names[] = {"cassandra", "admin", "deputy", "bob"};
    struct access *all = NULL;
    for (size_t i = 0; i < 4; i++) {
        struct access *next = access_copy(all);
        struct access_role *r = access_add_role(next, bytes_str(names[i]));
        r->hash = bytes_str(hash);
        r->superuser = i == 1;
        if (i == 2)
            access_join_role(next, r, access_role_named(all, bytes_str("admin"))->id);
        assert_int_equal(access_finish(next, NULL), OK);
        access_unref(all);
        all = next;
    }
    for (unsigned n = 0; n < 16; n++) {
        bool is_default = n & 4, refuses = n & 8;
        struct message_password m = {.role = bytes_str(names[n % 4]),
                                     .password = bytes_str(is_default ? "cassandra" : "other")};
        assert_int_equal(bytes_is_null(login_hash(all, &m, refuses, &arena)),
                         is_default && refuses && n % 4 < 3);
    }
    access_unref(all);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_nothing_is_served_before, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_default_password, setup, teardown),
        cmocka_unit_test_setup_teardown(test_wrong_ones, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_role_that_changes, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_new_password, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_packed_password, setup, teardown),
        cmocka_unit_test_setup_teardown(test_too_many_strangers, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_stranger_who_reads_nothing, setup, teardown),
        cmocka_unit_test_setup_teardown(test_three_wrong_ones_that_nobody_reads, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_slow_stranger, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_rate, setup, teardown),
        cmocka_unit_test_setup_teardown(test_limits_of_others, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
