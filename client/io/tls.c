/* TLS: see tls.h. One context a connection: certificates are read when a connection is made, so a
 * renewed file counts at once. */
#include "client/io/tls.h"

#include <arpa/inet.h>
#include <errno.h>
#include <limits.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdlib.h>

struct tls {
    SSL_CTX *context;
    SSL *ssl;
};

/* OpenSSL's reason for what failed last, or the reason why the certificate was not believed. */
static err_t set_reason(const struct tls *t, const char *what, struct fail *fail)
{
    unsigned long code = ERR_peek_last_error();
    const char *reason = code ? ERR_reason_error_string(code) : NULL;
    long verify = t->ssl ? SSL_get_verify_result(t->ssl) : X509_V_OK;
    if (verify != X509_V_OK)
        return fail_set(fail, ERR_IO, "%s: %s", what, X509_verify_cert_error_string(verify));
    return fail_set(fail, ERR_IO, "%s: %s", what, reason ? reason : "connection closed");
}

static err_t load_files(struct tls *t, const struct net_options *o, struct fail *fail)
{
    if (o->tls_ca_file ? SSL_CTX_load_verify_file(t->context, o->tls_ca_file) != 1
                       : SSL_CTX_set_default_verify_paths(t->context) != 1)
        return set_reason(t, o->tls_ca_file ? o->tls_ca_file : "certificates of the system", fail);
    if (o->tls_cert_file && SSL_CTX_use_certificate_chain_file(t->context, o->tls_cert_file) != 1)
        return set_reason(t, o->tls_cert_file, fail);
    const char *key = o->tls_key_file ? o->tls_key_file : o->tls_cert_file;
    if (key && SSL_CTX_use_PrivateKey_file(t->context, key, SSL_FILETYPE_PEM) != 1)
        return set_reason(t, key, fail);
    return OK;
}

static bool is_address(const char *host)
{
    uint8_t scratch[16];
    return inet_pton(AF_INET, host, scratch) == 1 || inet_pton(AF_INET6, host, scratch) == 1;
}

static err_t set_up(struct tls *t, const struct net_options *o, int fd, struct fail *fail)
{
    t->context = SSL_CTX_new(TLS_client_method());
    if (t->context == NULL)
        return set_reason(t, "TLS", fail);
    SSL_CTX_set_min_proto_version(t->context, TLS1_2_VERSION);
    SSL_CTX_set_mode(t->context, SSL_MODE_ENABLE_PARTIAL_WRITE |
                                     SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                                     SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_verify(t->context, o->tls_verify ? SSL_VERIFY_PEER : SSL_VERIFY_NONE, NULL);
    TRY(load_files(t, o, fail));
    t->ssl = SSL_new(t->context);
    if (t->ssl == NULL || SSL_set_fd(t->ssl, fd) != 1)
        return set_reason(t, "TLS", fail);
    if (!is_address(o->host))
        SSL_set_tlsext_host_name(t->ssl, o->host);
    if (o->tls_verify && o->tls_hostname) {
        X509_VERIFY_PARAM *param = SSL_get0_param(t->ssl);
        int ok = is_address(o->tls_hostname)
                     ? X509_VERIFY_PARAM_set1_ip_asc(param, o->tls_hostname)
                     : X509_VERIFY_PARAM_set1_host(param, o->tls_hostname, 0);
        if (ok != 1)
            return set_reason(t, o->tls_hostname, fail);
    }
    return OK;
}

struct tls *tls_new(const struct net_options *options, int fd, struct fail *fail)
{
    struct tls *t = xcalloc(1, sizeof *t);
    ERR_clear_error();
    if (set_up(t, options, fd, fail) != OK) {
        tls_free(t);
        return NULL;
    }
    return t;
}

void tls_free(struct tls *t)
{
    if (t == NULL)
        return;
    SSL_free(t->ssl);
    SSL_CTX_free(t->context);
    free(t);
}

static enum tls_want want_of(struct tls *t, int result, const char *what, struct fail *fail)
{
    switch (SSL_get_error(t->ssl, result)) {
    case SSL_ERROR_WANT_READ: return TLS_WANT_READ;
    case SSL_ERROR_WANT_WRITE: return TLS_WANT_WRITE;
    case SSL_ERROR_ZERO_RETURN: return TLS_CLOSED;
    case SSL_ERROR_SYSCALL:
        if (ERR_peek_error() == 0)
            return TLS_CLOSED;
        break;
    default:
        if (ERR_GET_REASON(ERR_peek_last_error()) == SSL_R_UNEXPECTED_EOF_WHILE_READING)
            return TLS_CLOSED;
    }
    err_t ignored = set_reason(t, what, fail);
    (void)ignored;
    return TLS_FAILED;
}

enum tls_want tls_handshake(struct tls *t, struct fail *fail)
{
    ERR_clear_error();
    int result = SSL_connect(t->ssl);
    return result == 1 ? TLS_DONE : want_of(t, result, "TLS handshake", fail);
}

enum tls_want tls_read(struct tls *t, uint8_t *p, size_t n, size_t *got, struct fail *fail)
{
    *got = 0;
    while (*got < n) {
        size_t one = 0;
        ERR_clear_error();
        int result = SSL_read_ex(t->ssl, p + *got, n - *got, &one);
        if (result != 1)
            return want_of(t, result, "TLS", fail);
        *got += one;
    }
    return TLS_DONE;
}

enum tls_want tls_write(struct tls *t, struct bytes b, size_t *put, struct fail *fail)
{
    *put = 0;
    while (*put < b.n) {
        size_t one = 0;
        ERR_clear_error();
        int result = SSL_write_ex(t->ssl, b.p + *put, b.n - *put, &one);
        if (result != 1)
            return want_of(t, result, "TLS", fail);
        *put += one;
    }
    return TLS_DONE;
}
