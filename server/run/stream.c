/* See stream.h. OpenSSL does no I/O of its own: it reads what one recv() brought, and writes into a
 * buffer that one send() empties. So all that came is decrypted at once, and nothing is left in it
 * of which the loop would not know. */
#include "server/run/stream.h"

#include "cql/base/buf.h"
#include "server/os/log.h"
#include "server/run/socket_address.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdlib.h>

enum {
    /* More than a record may have; of one the beginning may have come before. */
    RECORD_BYTES = 32 * 1024,
    WRITE_BYTES = 256 * 1024, /* encrypted before anything of it is sent */
    /* Unsent, which is more than WRITE_BYTES only by what TLS itself answers: new keys, say, for
     * which the other end may ask without end and without reading. */
    UNSENT_BYTES_MAX = 2 * WRITE_BYTES,
    KEEP_BYTES = 4096, /* of an empty buffer; of a node's, of which there are few: */
    KEEP_BYTES_OF_NODE = 64 * 1024,
    FIRST_BYTE = 0x16, /* a record of a handshake; no version of the protocol is that */
};

struct stream {
    SSL *ssl;
    int fd;
    bool undecided; /* without TLS is fine too: the first byte is to tell */
    bool failed;
    const char *why;
    struct bytes in; /* what recv() brought and OpenSSL has not read yet */
    struct buf out;
    size_t out_sent, out_keep;
    char from[ADDRESS_TEXT_MAX];
};

/* --- What OpenSSL takes for a socket ---------------------------------------------------------- */

static int on_read(BIO *b, char *p, int n)
{
    struct stream *s = BIO_get_data(b);
    BIO_clear_retry_flags(b);
    size_t most = s->in.n < (size_t)n ? s->in.n : (size_t)n;
    if (most == 0) {
        BIO_set_retry_read(b);
        return -1;
    }
    memcpy(p, s->in.p, most);
    s->in = bytes_skip(s->in, most);
    return (int)most;
}

static int on_write(BIO *b, const char *p, int n)
{
    struct stream *s = BIO_get_data(b);
    BIO_clear_retry_flags(b);
    buf_put(&s->out, p, (size_t)n);
    return n;
}

static long on_control(BIO *b, int command, long n, void *p)
{
    (void)b;
    (void)n;
    (void)p;
    return command == BIO_CTRL_FLUSH;
}

static BIO_METHOD *method;

static void make_method(void)
{
    method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "stream");
    ensure(method != NULL);
    BIO_meth_set_read(method, on_read);
    BIO_meth_set_write(method, on_write);
    BIO_meth_set_ctrl(method, on_control);
}

/* --- Opening, closing ------------------------------------------------------------------------- */

static struct stream *make(SSL_CTX *context, int fd, struct address from)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    struct stream *s = xcalloc(1, sizeof *s);
    pthread_once(&once, make_method);
    BIO *b = BIO_new(method);
    ensure(b != NULL);
    s->ssl = SSL_new(context);
    ensure(s->ssl != NULL);
    s->fd = fd;
    s->out_keep = KEEP_BYTES;
    address_format(from, s->from);
    BIO_set_data(b, s);
    BIO_set_init(b, 1);
    SSL_set_bio(s->ssl, b, b);
    SSL_set_accept_state(s->ssl);
    return s;
}

struct stream *stream_open(struct tls_files *t, int fd, struct address from)
{
    const struct tls_options *o = tls_files_options(t);
    struct stream *s = make(tls_files_context(t), fd, from);
    s->undecided = o->optional;
    if (o->require_client_auth && o->require_endpoint_verification)
        X509_VERIFY_PARAM_set1_ip(SSL_get0_param(s->ssl), from.ip, from.ip_bytes);
    return s;
}

struct stream *stream_with_node(SSL_CTX *context, int fd, struct address peer, bool dials,
                                struct bytes first)
{
    struct stream *s = make(context, fd, peer);
    s->out_keep = KEEP_BYTES_OF_NODE;
    if (!dials)
        return s;
    buf_put_bytes(&s->out, first);
    SSL_set_connect_state(s->ssl);
    ERR_clear_error();
    (void)SSL_do_handshake(s->ssl); /* puts its first message into s->out */
    return s;
}

const X509 *stream_peer(const struct stream *s)
{
    return SSL_get0_peer_certificate(s->ssl);
}

const char *stream_why(const struct stream *s)
{
    return s->why;
}

/* True when nothing waits any more; else errno is send()'s. */
static bool flush(struct stream *s)
{
    while (s->out_sent < s->out.n) {
        ssize_t n = send(s->fd, s->out.p + s->out_sent, s->out.n - s->out_sent,
                         MSG_NOSIGNAL | MSG_DONTWAIT);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return false;
        s->out_sent += (size_t)n;
    }
    s->out.n = s->out_sent = 0;
    if (s->out.cap > s->out_keep)
        buf_free(&s->out);
    return true;
}

void stream_free(struct stream *s)
{
    if (s == NULL)
        return;
    if (!s->failed && SSL_is_init_finished(s->ssl)) {
        SSL_shutdown(s->ssl);
        (void)flush(s);
    }
    ERR_clear_error();
    SSL_free(s->ssl);
    buf_free(&s->out);
    free(s);
}

bool stream_is_plain(struct stream *s)
{
    uint8_t first;
    if (!s->undecided || recv(s->fd, &first, 1, MSG_PEEK | MSG_DONTWAIT) != 1)
        return false;
    s->undecided = false;
    return first != FIRST_BYTE;
}

bool stream_is_agreed(const struct stream *s)
{
    return SSL_is_init_finished(s->ssl);
}

const char *stream_protocol(const struct stream *s)
{
    return SSL_get_version(s->ssl);
}

const char *stream_cipher(const struct stream *s)
{
    return SSL_CIPHER_standard_name(SSL_get_current_cipher(s->ssl));
}

bool stream_waits(const struct stream *s)
{
    return s->out_sent < s->out.n;
}

/* --- Reading, writing ------------------------------------------------------------------------- */

/* SSL_get_error() wants the thread's list of errors empty; to empty it costs as much as some
 * hundred bytes to decrypt. */
static void forget_errors(void)
{
    if (ERR_peek_error())
        ERR_clear_error();
}

static ssize_t fail_with(struct stream *s, int error)
{
    if (error == EPROTO && !s->failed) {
        const char *why = ERR_reason_error_string(ERR_peek_last_error());
        if (s->why == NULL)
            s->why = why ? why : "the peer closed the connection";
        log_debug("tls", "%s: %s", s->from, s->why);
        s->failed = true;
        ERR_clear_error();
    }
    errno = error;
    return -1;
}

ssize_t stream_receive(struct stream *s, uint8_t *p, size_t n)
{
    /* What comes lies at the end of p, and becomes plain text at its beginning, which is shorter
     * but for the record that had begun before. */
    size_t most = n / 2 - RECORD_BYTES, got = 0, one;
    ensure(n >= STREAM_READ_BYTES_MIN);
    ssize_t came = recv(s->fd, p + n - most, most, MSG_DONTWAIT);
    if (came <= 0 || s->failed)
        return came <= 0 ? came : fail_with(s, EPROTO);
    s->in = bytes_of(p + n - most, (size_t)came);
    forget_errors();
    int result;
    do {
        result = SSL_read_ex(s->ssl, p + got, n - most - got, &one);
        got += result == 1 ? one : 0;
    } while (result == 1 && (s->in.n || SSL_pending(s->ssl)));
    int error = SSL_get_error(s->ssl, result);
    s->in = BYTES_NULL;
    /* Answers of the handshake, or the alert that says why it ends here. */
    if (!flush(s) && errno != EAGAIN)
        return -1;
    if (s->out.n - s->out_sent > UNSENT_BYTES_MAX) {
        s->why = "the peer is not reading";
        return fail_with(s, EPROTO);
    }
    if (got)
        return (ssize_t)got;
    if (error == SSL_ERROR_ZERO_RETURN)
        return 0;
    return fail_with(s, error == SSL_ERROR_WANT_READ ? EAGAIN : EPROTO);
}

ssize_t stream_send(struct stream *s, struct bytes b)
{
    size_t n = b.n < WRITE_BYTES ? b.n : WRITE_BYTES, taken;
    if (!flush(s))
        return -1;
    if (n == 0)
        return 0;
    forget_errors();
    if (s->failed || SSL_write_ex(s->ssl, b.p, n, &taken) != 1)
        return fail_with(s, EPROTO);
    if (!flush(s) && errno != EAGAIN)
        return -1;
    return (ssize_t)taken;
}
