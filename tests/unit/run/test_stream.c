// A connection under TLS whose other end does not behave as a driver does.
#include "server/run/stream.h"

#include "cql/tls/node_key.h"
#include "server/cluster/view.h"
#include "server/os/log.h"

#include <errno.h>
#include <openssl/ssl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

/* The client asks for new keys again and again, and reads none of the answers. */
static void test_who_asks_for_keys_and_reads_nothing(void **state)
{
    (void)state;
    static uint8_t block[STREAM_READ_BYTES_MIN];
    struct address from = {.ip = {127, 0, 0, 1}, .ip_bytes = 4};
    struct buf key = {0};
    struct tls_files *files;
    int ends[2];
    log_set_level(LOG_LEVEL_ERROR);
    assert_int_equal(node_key_draw(&key), OK);
    buf_u8(&key, 0);
    struct tls_options o = {.enabled = true,
                            .version_least = 0x0303,
                            .version_most = 0x0304,
                            .private_key = (const char *)key.p};
    assert_int_equal(tls_files_open(&o, &files, NULL), OK);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    struct stream *s = stream_open(files, ends[0], from);
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    SSL *client = SSL_new(context);
    SSL_set_fd(client, ends[1]);
    for (int i = 0; i < 10 && !(SSL_connect(client) == 1 && stream_is_agreed(s)); i++)
        assert_true(stream_receive(s, block, sizeof block) < 0 && errno == EAGAIN);
    assert_true(stream_is_agreed(s));
    ssize_t got = -1;
    int asked = 0;
    errno = EAGAIN;
    for (; asked < 200000 && got < 0 && errno == EAGAIN; asked++) {
        assert_int_equal(SSL_key_update(client, SSL_KEY_UPDATE_REQUESTED), 1);
        assert_int_equal(SSL_do_handshake(client), 1);
        got = stream_receive(s, block, sizeof block);
    }
    assert_int_equal(got, -1);
    assert_int_equal(errno, EPROTO);
    assert_true(asked > 1000);
    assert_string_equal(stream_why(s), "the peer is not reading");
    stream_free(s);
    SSL_free(client);
    SSL_CTX_free(context);
    tls_files_free(files);
    buf_free(&key);
    close(ends[0]);
    close(ends[1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_who_asks_for_keys_and_reads_nothing)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
