// Whom a node takes for one of its cluster: nodes with the same key, with another, with none; a key
// that is replaced; what somebody who knows the cluster's name can do.
#include "tests/unit/run/internode_ends.h"

#include "cql/base/hash.h"
#include "cql/tls/node_key.h"
#include "server/run/internode_keys.h"
#include "server/run/socket_address.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

static char directory[64];

static const char *path_of(const char *name)
{
    static char path[4][128];
    static int next;
    char *out = path[next++ % 4];
    snprintf(out, sizeof path[0], "%s/%s", directory, name);
    return out;
}

static void write_text(const char *name, const struct buf *text)
{
    FILE *f = fopen(path_of(name), "w");
    assert_non_null(f);
    assert_int_equal(fwrite(text->p, 1, text->n, f), text->n);
    fclose(f);
}

static err_t open_keys(const char *name, bool founds, bool optional, struct internode_keys **out,
                       struct fail *fail)
{
    struct internode_keys_options o = {
        .path = path_of(name), .founds = founds, .optional = optional};
    *out = internode_keys_begin(&o);
    err_t err = internode_keys_open(*out, false, fail);
    if (err != OK)
        internode_keys_free(*out);
    return err;
}

static struct internode_keys *keys(const char *name, bool optional)
{
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    struct internode_keys *k = NULL;
    if (open_keys(name, !optional, optional, &k, &fail) != OK)
        fail_msg("%.*s", BYTES_FMT(fail.message));
    arena_free(&a);
    return k;
}

// What the first node hears from the second.
static err_t outcome(void)
{
    struct message_bytes m;
    ask(&m, ends[1].self.address, "hello");
    assert_ptr_equal(wait_for_reply(), &m.head);
    err_t err = m.head.err;
    if (err == OK)
        assert_true(bytes_equal_str(buf_bytes(&m.reply), "you said hello"));
    ask_free(&m);
    return err;
}

static void expect(struct internode_keys *a, struct internode_keys *b, err_t wanted)
{
    setup_ends(a, b);
    assert_int_equal(outcome(), wanted);
    teardown(NULL);
}

static void test_who_is_taken(void **state)
{
    (void)state;
    expect(keys("key", false), keys("key", false), OK);
    expect(keys("key", false), keys("other", false), ERR_LOST);
    // On the way from clear to TLS, in each order.
    expect(keys("key", true), keys("none", true), OK);
    expect(keys("none", true), keys("key", true), OK);
    expect(keys("key", true), keys("key", false), OK);
    expect(keys("key", false), keys("key", true), OK);
    expect(NULL, keys("key", true), OK);
    // Whoever wants TLS takes and dials nobody without it.
    expect(keys("none", true), keys("key", false), ERR_LOST);
    expect(keys("key", false), keys("none", true), ERR_LOST);
    expect(NULL, keys("key", false), ERR_LOST);
}

static void test_the_file(void **state)
{
    (void)state;
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    struct internode_keys *k = NULL;
    struct stat s;
    assert_int_equal(open_keys("missing", false, false, &k, &fail), ERR_CONFIG);
    assert_non_null(memmem(fail.message.p, fail.message.n, "Copy it from a node", 19));
    internode_keys_free(keys("drawn", false));
    assert_int_equal(stat(path_of("drawn"), &s), 0);
    assert_int_equal(s.st_mode & 0777, 0600);
    struct buf text = {0};
    buf_put_str(&text, "-----BEGIN NONSENSE-----\n");
    write_text("broken", &text);
    assert_int_equal(open_keys("broken", false, false, &k, &fail), ERR_CONFIG);
    buf_free(&text);
    arena_free(&a);
}

// All bytes long, and many at once.
static void test_long_messages(void **state)
{
    (void)state;
    enum { BYTES = 6 << 20 };
    setup_ends(keys("key", false), keys("key", false));
    for (int i = 0; i < 3; i++) {
        struct message_bytes m = {.head = {.from = ENDPOINT_TEST,
                                           .to = ENDPOINT_CONTROL,
                                           .verb = VERB_METADATA,
                                           .needs_reply = true,
                                           .node = NODE_BY_ADDRESS,
                                           .deadline = {now.mono.us + 20 * SECOND}},
                                  .to_address = ends[1].self.address};
        memset(buf_extend(&m.request, BYTES), i, BYTES);
        send_message(&m.head);
        assert_ptr_equal(wait_for_reply(), &m.head);
        assert_int_equal(m.head.err, OK);
        assert_int_equal(m.reply.n, 9 + BYTES);
        assert_int_equal(m.reply.p[9 + BYTES - 1], i);
        ask_free(&m);
    }
    teardown(NULL);
}

// Both keys are good for a while; whoever has only the old one is sent away when that is dropped.
static void test_a_key_that_is_replaced(void **state)
{
    (void)state;
    struct buf old = {0}, new = {0}, both = {0};
    struct fail fail = {0};
    assert_int_equal(node_key_draw(&old), OK);
    assert_int_equal(node_key_draw(&new), OK);
    buf_put_bytes(&both, buf_bytes(&old));
    buf_put_bytes(&both, buf_bytes(&new));
    write_text("first", &old);
    write_text("second", &both);
    setup_ends(keys("first", false), keys("second", false));
    assert_int_equal(outcome(), OK);
    int adopted = ends[1].adopted;
    write_text("second", &new);
    assert_int_equal(internode_keys_reload(ends[1].keys, &fail), OK);
    assert_int_equal(outcome(), ERR_LOST); // the link that there was is gone, and no other is made
    write_text("first", &both);
    assert_int_equal(internode_keys_reload(ends[0].keys, &fail), OK);
    // It still shows the old one, which the second does not take.
    assert_int_equal(outcome(), ERR_LOST);
    write_text("first", &new);
    assert_int_equal(internode_keys_reload(ends[0].keys, &fail), OK);
    err_t err = ERR_LOST;
    for (struct mono_us until = {now.mono.us + 20 * SECOND}; err != OK && now.mono.us < until.us;)
        err = outcome(); // it waits a little between two attempts
    assert_int_equal(err, OK);
    assert_true(ends[1].adopted > adopted);
    teardown(NULL);
    buf_free(&old);
    buf_free(&new);
    buf_free(&both);
}

// Who came in clear while that was allowed does not stay.
static void test_a_door_that_is_closed(void **state)
{
    (void)state;
    setup_ends(NULL, keys("key", true));
    assert_int_equal(outcome(), OK);
    internode_keys_set_trust(ends[1].keys, INTERNODE_CLOSED);
    turn();
    assert_int_equal(outcome(), ERR_LOST);
    teardown(NULL);
}

// Hole F1: the hello of a stranger who knows the name, a cluster id of zeros, and nothing else.
static void test_a_stranger_who_knows_the_name(void **state)
{
    (void)state;
    setup_ends(keys("key", false), keys("key", false));
    struct sockaddr_storage a;
    socklen_t size = socket_address(ends[1].self.address, &a);
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&a, size), 0);
    struct buf hello = {0};
    buf_be32(&hello, 0x48454C4E);
    buf_u8(&hello, LINK_VERSION);
    buf_u8(&hello, 0);
    buf_be16(&hello, LINK_LANE_CONTROL);
    buf_be16(&hello, 0);
    buf_lstr(&hello, bytes_str("c"));
    memset(buf_extend(&hello, 32), 0, 32);
    hello.p[hello.n - 1] = 9;
    buf_be32(&hello, 1);
    buf_be16(&hello, 0);
    buf_u8(&hello, 4);
    buf_be32(&hello, 0x7f000001);
    buf_be16(&hello, 7000);
    store_be16(hello.p + 8, (uint16_t)(hello.n - LINK_HELLO_HEAD));
    buf_be32(&hello, crc32c(0, hello.p, hello.n));
    assert_int_equal(send(fd, hello.p, hello.n, MSG_NOSIGNAL), hello.n);
    uint8_t answer[1024];
    ssize_t n = -1;
    for (int i = 0; i < 10000 && n < 0; i++) {
        turn();
        n = recv(fd, answer, sizeof answer, MSG_DONTWAIT);
    }
    assert_true(n > 8);
    assert_int_equal(answer[5], LINK_REFUSED_CLEAR);
    close(fd);
    buf_free(&hello);
    teardown(NULL);
}

static int make_directory(void **state)
{
    (void)state;
    snprintf(directory, sizeof directory, "/tmp/helenus-keys-XXXXXX");
    return mkdtemp(directory) ? 0 : -1;
}

static int remove_directory(void **state)
{
    (void)state;
    static const char *const names[] = {"key", "other", "drawn", "broken", "first", "second"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        unlink(path_of(names[i]));
    return rmdir(directory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_who_is_taken),
        cmocka_unit_test(test_the_file),
        cmocka_unit_test(test_long_messages),
        cmocka_unit_test(test_a_key_that_is_replaced),
        cmocka_unit_test(test_a_door_that_is_closed),
        cmocka_unit_test(test_a_stranger_who_knows_the_name),
    };
    return cmocka_run_group_tests(tests, make_directory, remove_directory);
}
