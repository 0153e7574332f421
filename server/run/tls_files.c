/* See tls_files.h. Control's thread reads; what it has made lies in `fresh` until the accepting
 * thread takes it, so that neither waits for the other. */
#include "server/run/tls_files.h"

#include "cql/base/buf.h"
#include "server/os/log.h"
#include "server/os/whole_file.h"
#include "server/run/pem.h"

#include <errno.h>
#include <ev.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/provider.h>
#include <openssl/ssl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/stat.h>

enum { FILE_BYTES_MAX = 4 << 20 };
static const double period_s = 60;

/* By which a file is known to be the same still. */
struct mark {
    struct timespec changed;
    ino_t inode;
    off_t size;
};

struct tls_files {
    const struct tls_options *options;
    struct mark marks[2]; /* keystore, truststore: as they were when they were read last */
    bool failed;          /* that was to no avail, so they are tried again */
    _Atomic(SSL_CTX *) fresh;
    _Atomic int64_t end_s;
    SSL_CTX *context; /* the accepting thread's */
    struct ev_loop *ev;
    ev_timer timer;
};

/* What a file holds; certificates may be of both stores. */
struct material {
    EVP_PKEY *key;
    STACK_OF(X509) * certificates;
};

static void material_free(struct material *m)
{
    EVP_PKEY_free(m->key);
    sk_X509_pop_free(m->certificates, X509_free);
}

/* OpenSSL's own words, for what is wrong in a file. */
static const char *reason(void)
{
    const char *text = ERR_reason_error_string(ERR_peek_last_error());
    return text ? text : "unrecognized format";
}

/* --- Reading ---------------------------------------------------------------------------------- */

/* OpenSSL would ask on the terminal. */
static int give_password(char *out, int size, int writes, void *password)
{
    (void)writes;
    size_t n = password ? strlen(password) : 0;
    if (n == 0 || n > (size_t)size)
        return -1;
    memcpy(out, password, n);
    return (int)n;
}

static err_t locked(const char *name, const char *more, struct fail *fail)
{
    return fail_set(fail, ERR_CONFIG, "cannot use %s: %s (is the password correct?)%s", name,
                    reason(), more);
}

static err_t take_pem(const char *name, struct bytes text, const char *password, struct material *m,
                      struct fail *fail)
{
    BIO *keys = BIO_new_mem_buf(text.p, (int)text.n);
    ensure(keys != NULL);
    m->key = PEM_read_bio_PrivateKey(keys, NULL, give_password, (void *)password);
    BIO_free(keys);
    bool is_locked = m->key == NULL && memmem(text.p, text.n, "PRIVATE KEY-----", 16) != NULL;
    err_t err = is_locked ? locked(name, "", fail) : OK;
    if (!pem_certificates(text, m->certificates))
        return fail_set(fail, ERR_CONFIG, "cannot use %s: a certificate in it is damaged", name);
    return err;
}

static err_t take_pkcs12(const char *name, struct bytes b, const char *password, struct material *m,
                         struct fail *fail)
{
    const uint8_t *p = b.p;
    const char *more = "";
    X509 *own = NULL;
    STACK_OF(X509) *others = NULL;
    PKCS12 *x = d2i_PKCS12(NULL, &p, (long)b.n);
    bool ok = x && PKCS12_parse(x, password, &m->key, &own, &others) == 1;
    if (x && !ok) { /* Java has long written ciphers that OpenSSL has set aside */
        OSSL_PROVIDER *now = OSSL_PROVIDER_load(NULL, "default"),
                      *then = OSSL_PROVIDER_load(NULL, "legacy");
        ok = PKCS12_parse(x, password, &m->key, &own, &others) == 1;
        if (then)
            OSSL_PROVIDER_unload(then);
        else
            more = "; OpenSSL's legacy provider (legacy.so), which reads the keystores of older "
                   "Java versions, is missing";
        if (now)
            OSSL_PROVIDER_unload(now);
    }
    PKCS12_free(x);
    if (own)
        sk_X509_push(m->certificates, own);
    while (sk_X509_num(others) > 0)
        sk_X509_push(m->certificates, sk_X509_shift(others));
    sk_X509_free(others);
    return ok ? OK : locked(name, more, fail);
}

/* text: in place of the file; NULL: none. */
static err_t read_material(const char *path, const char *text, const char *password,
                           struct material *m, struct fail *fail)
{
    struct buf file = {0};
    err_t err = text || whole_file_read(path, FILE_BYTES_MAX, &file) == OK
                    ? OK
                    : fail_set(fail, ERR_CONFIG, "cannot read %s: %s", path, strerror(errno));
    struct bytes b = text ? bytes_str(text) : buf_bytes(&file);
    uint32_t magic = b.n >= 4 ? load_be32(b.p) : 0;
    bool is_java = magic == 0xfeedfeed || magic == 0xcececece; /* JKS, JCEKS */
    m->certificates = sk_X509_new_null();
    ensure(m->certificates != NULL);
    ERR_clear_error();
    if (err != OK)
        ;
    else if (is_java)
        err = fail_set(fail, ERR_CONFIG,
                       "%s is a keystore in Java's own format; only PKCS#12 and PEM are supported. "
                       "Convert it with: keytool -importkeystore -srckeystore %s -destkeystore "
                       "%s.p12 -deststoretype PKCS12",
                       path, path, path);
    else if (text || memmem(b.p, b.n, "-----BEGIN", 10))
        err = take_pem(text ? "the key given in the parameters" : path, b, password, m, fail);
    else
        err = take_pkcs12(path, b, password, m, fail);
    ERR_clear_error();
    buf_free(&file);
    return err;
}

/* --- Making a context ------------------------------------------------------------------------- */

static err_t use_key(SSL_CTX *c, const struct tls_options *o, struct material *m, struct fail *fail)
{
    const char *name = o->private_key ? "private_key" : o->keystore;
    X509 *own = NULL;
    if (m->key == NULL)
        return fail_set(fail, ERR_CONFIG, "%s holds no private key", name);
    for (int i = 0; own == NULL && i < sk_X509_num(m->certificates); i++)
        if (X509_check_private_key(sk_X509_value(m->certificates, i), m->key) == 1)
            own = sk_X509_delete(m->certificates, i);
    ERR_clear_error();
    if (own == NULL)
        return fail_set(fail, ERR_CONFIG, "%s holds no certificate for its private key", name);
    /* What is left is the chain. */
    bool ok = SSL_CTX_use_cert_and_key(c, own, m->key, m->certificates, 1) == 1;
    X509_free(own);
    return ok ? OK : fail_set(fail, ERR_CONFIG, "cannot use %s: %s", name, reason());
}

/* Whoever has a certificate that one of these has signed, or is one of these. */
static err_t use_trust(SSL_CTX *c, const struct tls_options *o, const struct material *m,
                       struct fail *fail)
{
    X509_STORE *store = SSL_CTX_get_cert_store(c);
    if (sk_X509_num(m->certificates) == 0)
        return fail_set(fail, ERR_CONFIG, "%s holds no certificate",
                        o->trusted_certificates ? "trusted_certificates" : o->truststore);
    for (int i = 0; i < sk_X509_num(m->certificates); i++) {
        X509 *x = sk_X509_value(m->certificates, i);
        if (X509_STORE_add_cert(store, x) != 1 || SSL_CTX_add_client_CA(c, x) != 1)
            return fail_set(fail, ERR_CONFIG, "cannot trust a certificate: %s", reason());
    }
    X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
    SSL_CTX_set_verify(c, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    /* A ticket would be good for longer than the certificate that was shown for it. */
    SSL_CTX_set_options(c, SSL_OP_NO_TICKET);
    SSL_CTX_set_num_tickets(c, 0);
    return OK;
}

/* Those of TLS 1.3 stand in a list of their own. A version without any is not spoken. */
static err_t use_ciphers(SSL_CTX *c, const struct tls_options *o, struct fail *fail)
{
    struct buf lists[2] = {0};
    for (size_t i = 0; i < o->cipher_suites_count; i++) {
        char name[128];
        snprintf(name, sizeof name, "%.*s", BYTES_FMT(o->cipher_suites[i]));
        const char *known = OPENSSL_cipher_name(name);
        bool is_new = strncmp(name, "TLS_", 4) == 0 && strstr(name, "_WITH_") == NULL;
        struct buf *list = &lists[is_new];
        buf_printf(list, "%s%s", list->n ? ":" : "", strcmp(known, "(NONE)") ? known : name);
    }
    buf_put_str(&lists[0], lists[0].n ? ":!kRSA:!aNULL" : "");
    buf_u8(&lists[0], 0);
    buf_u8(&lists[1], 0);
    const char *old = (const char *)lists[0].p, *new = (const char *)lists[1].p;
    bool any = o->cipher_suites_count == 0, ok = true;
    if (any)
        ok = SSL_CTX_set_cipher_list(c, "ECDHE+AESGCM:ECDHE+CHACHA20:ECDHE+AES:!aNULL") == 1;
    bool has_old = any || (*old && SSL_CTX_set_cipher_list(c, old) == 1);
    bool has_new = any || (*new && SSL_CTX_set_ciphersuites(c, new) == 1);
    if (!has_old)
        ok = has_new && o->version_most >= TLS1_3_VERSION &&
             SSL_CTX_set_min_proto_version(c, TLS1_3_VERSION) == 1;
    else if (!has_new)
        ok = o->version_least <= TLS1_2_VERSION &&
             SSL_CTX_set_max_proto_version(c, TLS1_2_VERSION) == 1;
    buf_free(&lists[0]);
    buf_free(&lists[1]);
    return ok ? OK
              : fail_set(fail, ERR_CONFIG,
                         "cipher_suites: none of these is a supported cipher suite with forward "
                         "secrecy");
}

static int64_t end_of(const X509 *x)
{
    struct tm t = {0};
    return x && ASN1_TIME_to_tm(X509_get0_notAfter(x), &t) == 1 ? timegm(&t) : INT64_MAX;
}

static int64_t first_end(SSL_CTX *c)
{
    STACK_OF(X509) *chain = NULL;
    int64_t end = end_of(SSL_CTX_get0_certificate(c));
    SSL_CTX_get0_chain_certs(c, &chain);
    for (int i = 0; i < sk_X509_num(chain); i++) {
        int64_t other = end_of(sk_X509_value(chain, i));
        end = other < end ? other : end;
    }
    return end;
}

static err_t make_context(const struct tls_options *o, SSL_CTX **out, struct fail *fail)
{
    struct material own = {0}, trusted = {0};
    SSL_CTX *c = SSL_CTX_new(TLS_server_method());
    if (c == NULL)
        return fail_set(fail, ERR_CONFIG, "OpenSSL cannot be used: %s", reason());
    SSL_CTX_set_min_proto_version(c, o->version_least);
    SSL_CTX_set_max_proto_version(c, o->version_most);
    SSL_CTX_set_options(c, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                               SSL_OP_CIPHER_SERVER_PREFERENCE);
    SSL_CTX_set_mode(c, SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER | SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_session_cache_mode(c, SSL_SESS_CACHE_OFF);
    err_t err = use_ciphers(c, o, fail);
    if (err == OK)
        err = read_material(o->keystore, o->private_key, o->keystore_password, &own, fail);
    if (err == OK)
        err = use_key(c, o, &own, fail);
    if (err == OK && o->require_client_auth)
        err = read_material(o->truststore, o->trusted_certificates, o->truststore_password,
                            &trusted, fail);
    if (err == OK && o->require_client_auth)
        err = use_trust(c, o, &trusted, fail);
    material_free(&own);
    material_free(&trusted);
    ERR_clear_error();
    if (err == OK)
        *out = c;
    else
        SSL_CTX_free(c);
    return err;
}

/* --- Files that change ------------------------------------------------------------------------ */

static struct mark mark_of(const char *path)
{
    struct stat s;
    if (path == NULL || stat(path, &s) != 0)
        return (struct mark){0};
    return (struct mark){.changed = s.st_mtim, .inode = s.st_ino, .size = s.st_size};
}

static void read_marks(const struct tls_options *o, struct mark out[2])
{
    memset(out, 0, 2 * sizeof *out);
    out[0] = mark_of(o->private_key ? NULL : o->keystore);
    if (o->require_client_auth)
        out[1] = mark_of(o->trusted_certificates ? NULL : o->truststore);
}

err_t tls_files_reload(struct tls_files *t, struct fail *fail)
{
    SSL_CTX *c = NULL;
    /* Before they are read: what changes meanwhile is read once more. */
    read_marks(t->options, t->marks);
    err_t err = make_context(t->options, &c, fail);
    t->failed = err != OK;
    TRY(err);
    atomic_store(&t->end_s, first_end(c));
    SSL_CTX_free(atomic_exchange(&t->fresh, c));
    return OK;
}

void tls_files_look(struct tls_files *t)
{
    struct mark now[2];
    read_marks(t->options, now);
    bool is_same = memcmp(now, t->marks, sizeof now) == 0;
    if (is_same && !t->failed)
        return;
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    if (tls_files_reload(t, &fail) == OK)
        log_info("tls", "new connections use the changed key and certificates");
    else if (!is_same) /* else it has been said */
        log_error("tls", "the TLS files were changed, but the old ones stay in effect: %.*s",
                  BYTES_FMT(fail.message));
    arena_free(&a);
}

static void on_minute(struct ev_loop *ev, ev_timer *w, int events)
{
    (void)ev;
    (void)events;
    tls_files_look(w->data);
}

err_t tls_files_open(const struct tls_options *o, struct tls_files **out, struct fail *fail)
{
    struct tls_files *t = xcalloc(1, sizeof *t);
    t->options = o;
    err_t err = tls_files_reload(t, fail);
    if (err != OK) {
        free(t);
        return err;
    }
    *out = t;
    return OK;
}

void tls_files_free(struct tls_files *t)
{
    if (t == NULL)
        return;
    if (t->ev)
        ev_timer_stop(t->ev, &t->timer);
    SSL_CTX_free(atomic_load(&t->fresh));
    SSL_CTX_free(t->context);
    free(t);
}

void tls_files_watch(struct tls_files *t, struct ev_loop *ev)
{
    t->ev = ev;
    ev_timer_init(&t->timer, on_minute, period_s, period_s);
    t->timer.data = t;
    ev_timer_start(ev, &t->timer);
}

int64_t tls_files_end_s(const struct tls_files *t)
{
    return atomic_load(&t->end_s);
}

SSL_CTX *tls_files_context(struct tls_files *t)
{
    SSL_CTX *fresh = atomic_exchange(&t->fresh, NULL);
    if (fresh) {
        SSL_CTX_free(t->context);
        t->context = fresh;
    }
    return t->context;
}

const struct tls_options *tls_files_options(const struct tls_files *t)
{
    return t->options;
}
