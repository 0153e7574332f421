// The endpoint that hashes: whose turn it is, what one hash answers, what is remembered, and how
// late a wrong password is told.
#include "server/node/passwords.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SECOND = 1000000 };

static struct passwords *p;
static struct now now;
static char hash[64]; // of "right", cheap

static int setup(void **state)
{
    (void)state;
    struct crypt_data data = {0};
    p = calloc(1, sizeof *p);
    now.mono.us = SECOND;
    passwords_init(p, 1, 2 * SECOND);
    snprintf(hash, sizeof hash, "%s",
             crypt_rn("right", "$2a$04$abcdefghijklmnopqrstuu", &data, sizeof data));
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    passwords_free(p);
    free(p);
    return 0;
}

static void ask(struct message_password *m, const char *client, const char *password)
{
    *m = (struct message_password){.head = {.verb = VERB_PASSWORD},
                                   .role = bytes_str("bob"),
                                   .password = bytes_str(password),
                                   .hash = bytes_str(hash),
                                   .client = bytes_str(client)};
    passwords_message(p, now, &m->head);
}

static struct message_password *answered(void)
{
    struct message *m = message_pop(&p->out);
    return m ? container_of(m, struct message_password, head) : NULL;
}

static void test_equal_ones_share_a_hash(void **state)
{
    (void)state;
    struct message_password m[50];
    for (int i = 0; i < 50; i++)
        ask(&m[i], "a", "right");
    assert_true(passwords_step(p, now));
    for (int i = 0; i < 50; i++)
        assert_true(answered()->accepted);
    assert_false(passwords_step(p, now));
    // It is remembered, for a while.
    now.mono.us += SECOND;
    ask(&m[0], "b", "right");
    assert_ptr_equal(answered(), &m[0]);
    assert_true(m[0].accepted);
    now.mono.us += 2 * SECOND;
    ask(&m[0], "b", "right");
    assert_null(answered());
    assert_true(passwords_step(p, now));
    assert_true(answered()->accepted);
    // … and not for another hash.
    hash[10] = 'z';
    ask(&m[0], "b", "right");
    assert_null(answered());
}

// History 14: who tries many passwords holds up nobody but himself.
static void test_addresses_take_turns(void **state)
{
    (void)state;
    struct message_password flood[20], other;
    char words[20][16];
    for (int i = 0; i < 20; i++) {
        snprintf(words[i], sizeof words[i], "w%d", i);
        ask(&flood[i], "a", words[i]);
    }
    ask(&other, "b", "right");
    passwords_step(p, now);
    passwords_step(p, now);
    assert_ptr_equal(answered(), &other);
    assert_true(other.accepted);
    while (passwords_step(p, now))
        ;
    assert_null(answered());
    assert_true(passwords_deadline(p).us >= now.mono.us + SECOND);
    now.mono.us += SECOND;
    passwords_step(p, now);
    assert_ptr_equal(answered(), &flood[0]);
    assert_false(flood[0].accepted);
    assert_null(answered()); // the others later
    now.mono.us += 60 * SECOND;
    passwords_step(p, now);
    int late = 0;
    for (struct message_password *m; (m = answered()); late++)
        assert_false(m->accepted);
    assert_int_equal(late, 19);
}

// Behind one address (a NAT, a load balancer) the one who tries many passwords does not hold up
// other roles, nor those of his role whose password was right before.
static void test_clients_behind_one_address(void **state)
{
    (void)state;
    enum { FLOOD = 20 };
    struct message_password known, flood[FLOOD];
    struct message_password other = {
        .role = bytes_str("alice"), .password = bytes_str("hers"), .client = bytes_str("a")};
    struct crypt_data data = {0};
    char words[FLOOD][16];
    ask(&known, "a", "right");
    passwords_step(p, now);
    assert_ptr_equal(answered(), &known);
    now.mono.us += 10 * SECOND; // it has to be checked again
    for (int i = 0; i < FLOOD; i++) {
        snprintf(words[i], sizeof words[i], "w%d", i);
        ask(&flood[i], "a", words[i]);
    }
    passwords_step(p, now);
    other.hash = bytes_str(crypt_rn("hers", "$2a$04$bbcdefghijklmnopqrstuu", &data, sizeof data));
    passwords_message(p, now, &other.head);
    passwords_step(p, now);
    passwords_step(p, now);
    assert_ptr_equal(answered(), &other);
    assert_true(other.accepted);
    ask(&known, "a", "right");
    passwords_step(p, now);
    assert_ptr_equal(answered(), &known);
    assert_true(known.accepted);
    while (passwords_step(p, now))
        ;
    ask(&known, "a", "right"); // nor while the address may not guess
    assert_ptr_equal(answered(), &known);
    assert_true(known.accepted);
    now.mono.us += 60 * SECOND;
    passwords_step(p, now);
    int late = 0;
    while (answered())
        late++;
    assert_int_equal(late, FLOOD);
}

// Those who come one by one do not pass for ever who has asked twice.
static void test_nobody_starves(void **state)
{
    (void)state;
    struct message_password two[2], others[10];
    char words[10][2][16];
    ask(&two[0], "a", "one");
    ask(&two[1], "a", "two");
    for (int i = 0; i < 10; i++) {
        snprintf(words[i][0], sizeof words[i][0], "c%d", i);
        snprintf(words[i][1], sizeof words[i][1], "w%d", i);
        ask(&others[i], words[i][0], words[i][1]);
        passwords_step(p, now);
    }
    now.mono.us += 60 * SECOND;
    passwords_step(p, now); // tells what was found wrong until then
    int found = 0;
    for (const struct message_password *m; (m = answered());)
        found += m == &two[0] || m == &two[1];
    assert_int_equal(found, 2);
    now.mono.us += 60 * SECOND;
    while (passwords_step(p, now))
        ;
}

// Two roles behind one address log in again and again, and each has to be checked: another one has
// its turn nevertheless.
static void test_known_ones_leave_turns(void **state)
{
    (void)state;
    struct message_password known[2], other;
    static const char *const roles[] = {"alice", "bob"};
    bool is_out[2] = {false, false};
    int steps = 0;
    char hashes[2][64];
    struct crypt_data data = {0};
    for (int i = 0; i < 2; i++)
        snprintf(hashes[i], sizeof hashes[i], "%s",
                 crypt_rn("right",
                          i ? "$2a$04$abcdefghijklmnopqrstuu" : "$2a$04$bbcdefghijklmnopqrstuu",
                          &data, sizeof data));
    p->validity_us = 0;
    for (; p->late_count == 0; steps++) {
        assert_true(steps < 30);
        for (int i = 0; i < 2; i++) {
            if (is_out[i])
                continue;
            known[i] = (struct message_password){.head = {.verb = VERB_PASSWORD},
                                                 .role = bytes_str(roles[i]),
                                                 .password = bytes_str("right"),
                                                 .hash = bytes_str(hashes[i]),
                                                 .client = bytes_str("a")};
            passwords_message(p, now, &known[i].head);
            is_out[i] = true;
        }
        if (steps == 4) {
            other = (struct message_password){.head = {.verb = VERB_PASSWORD},
                                              .role = bytes_str("carol"),
                                              .password = bytes_str("wrong"),
                                              .hash = bytes_str(hashes[0]),
                                              .client = bytes_str("a")};
            passwords_message(p, now, &other.head);
        }
        assert_true(passwords_step(p, now));
        for (const struct message_password *m; (m = answered());)
            is_out[m - known] = false;
    }
    assert_true(steps > 8);
    now.mono.us += 60 * SECOND;
    while (passwords_step(p, now))
        ;
    while (answered())
        ;
}

// Whoever goes before he is answered, and comes again, takes no more memory each time.
static void test_few_are_late(void **state)
{
    (void)state;
    enum { COUNT = PASSWORDS_LATE_MAX + 5 };
    struct message_password *m = calloc(COUNT, sizeof *m);
    for (int i = 0; i < COUNT; i++)
        ask(&m[i], "a", "wrong");
    assert_true(passwords_step(p, now));
    for (int i = 0; i < 5; i++)
        assert_false(answered()->accepted);
    assert_null(answered());
    now.mono.us += 60 * SECOND;
    passwords_step(p, now);
    for (int i = 5; i < COUNT; i++)
        assert_non_null(answered());
    assert_int_equal(p->late_count, 0);
    free(m);
}

// Returns how long the answer took.
static int64_t try_one(struct message_password *m, const char *client, const char *password)
{
    int64_t began = now.mono.us;
    ask(m, client, password);
    passwords_step(p, now);
    while (answered() == NULL) {
        now.mono = passwords_deadline(p);
        passwords_step(p, now);
    }
    return now.mono.us - began;
}

// An application with an old password is told so before its driver gives up, however often it
// tries, and keeps nobody out.
static void test_the_same_wrong_one(void **state)
{
    (void)state;
    struct message_password m;
    for (int i = 0; i < 3 * PASSWORDS_GUESSES_FREE; i++) {
        assert_in_range(try_one(&m, "a", "old"), SECOND, 2 * SECOND);
        assert_false(m.accepted);
        assert_int_equal(m.pause_s, 0);
    }
    assert_int_equal(try_one(&m, "a", "right"), 0);
    assert_true(m.accepted);
}

static void test_guessing_is_slow(void **state)
{
    (void)state;
    struct message_password m;
    char word[16];
    int looked_at = 0;
    try_one(&m, "b", "right");
    int64_t end = now.mono.us + 310 * SECOND;
    for (int i = 0; now.mono.us < end; i++) {
        snprintf(word, sizeof word, "w%d", i);
        assert_in_range(try_one(&m, "a", word), SECOND, 2 * SECOND);
        looked_at += m.pause_s == 0;
    }
    assert_in_range(looked_at, PASSWORDS_GUESSES_FREE + 9, PASSWORDS_GUESSES_FREE + 10);
    // That others know the right one does not show it to him, and they are let in.
    assert_int_equal(try_one(&m, "b", "right"), 0);
    assert_true(m.accepted);
    try_one(&m, "a", "right");
    assert_false(m.accepted);
    now.mono.us += m.pause_s * SECOND;
    try_one(&m, "a", "right");
    assert_true(m.accepted);
}

static void test_new_ones(void **state)
{
    (void)state;
    struct message_password m = {.head = {.verb = VERB_PASSWORD},
                                 .makes = true,
                                 .role = bytes_str("bob"),
                                 .password = bytes_str("new"),
                                 .client = bytes_str("a")};
    passwords_message(p, now, &m.head);
    assert_true(passwords_step(p, now));
    assert_ptr_equal(answered(), &m);
    assert_true(access_hash_is_sound(bytes_str(m.made)));
    snprintf(hash, sizeof hash, "%s", m.made);
    struct message_password again;
    ask(&again, "a", "new");
    passwords_step(p, now);
    assert_true(answered()->accepted);
    // An unknown role is hashed too, and nobody is let in (history 12).
    ask(&again, "a", "new");
    (void)answered();
    again = (struct message_password){.head = {.verb = VERB_PASSWORD},
                                      .role = bytes_str("nobody"),
                                      .password = bytes_str("x"),
                                      .client = bytes_str("c")};
    passwords_message(p, now, &again.head);
    assert_true(passwords_step(p, now));
    now.mono.us += SECOND;
    passwords_step(p, now);
    assert_ptr_equal(answered(), &again);
    assert_false(again.accepted);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_equal_ones_share_a_hash, setup, teardown),
        cmocka_unit_test_setup_teardown(test_addresses_take_turns, setup, teardown),
        cmocka_unit_test_setup_teardown(test_clients_behind_one_address, setup, teardown),
        cmocka_unit_test_setup_teardown(test_known_ones_leave_turns, setup, teardown),
        cmocka_unit_test_setup_teardown(test_nobody_starves, setup, teardown),
        cmocka_unit_test_setup_teardown(test_few_are_late, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_same_wrong_one, setup, teardown),
        cmocka_unit_test_setup_teardown(test_guessing_is_slow, setup, teardown),
        cmocka_unit_test_setup_teardown(test_new_ones, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
