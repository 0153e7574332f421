/* See internode_keys.h. What was read from the file is never changed, only replaced; what it
 * replaces is kept until the end, as any thread may just be using it: it is small, and keys are
 * rarely replaced. */
#include "server/run/internode_keys.h"

#include "cql/tls/node_key.h"
#include "server/os/log.h"
#include "server/os/whole_file.h"
#include "server/run/pem.h"

#include <errno.h>
#include <ev.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FILE_BYTES_MAX = 1 << 20 };
static const double period_s = 60;

struct material {
    struct material *before;
    SSL_CTX *context;
    STACK_OF(X509) * trusted;
};

struct internode_keys {
    char *path;
    /* Until internode_keys_open(): what the thread is told, and what it says. */
    const struct internode_keys_options *options;
    pthread_t thread;
    bool begun, exists;
    err_t err;
    struct arena arena;
    struct fail fail;
    _Atomic(struct material *) material; /* NULL: there is no key */
    _Atomic int trust;
    struct timespec changed; /* of the file, when it was read last */
    ino_t inode;
    struct ev_loop *ev;
    ev_timer timer;
};

/* --- What the file says ----------------------------------------------------------------------- */

static bool is_among(const STACK_OF(X509) * trusted, const X509 *peer)
{
    for (int i = 0; peer && i < sk_X509_num(trusted); i++)
        if (X509_cmp(sk_X509_value(trusted, i), peer) == 0)
            return true;
    return false;
}

/* Replaces the whole of X.509: TLS itself proves that the peer has the certificate's key. */
static int verify(X509_STORE_CTX *store, void *material)
{
    const struct material *m = material;
    if (is_among(m->trusted, X509_STORE_CTX_get0_cert(store)))
        return 1;
    X509_STORE_CTX_set_error(store, X509_V_ERR_CERT_UNTRUSTED);
    return 0;
}

static X509 *certificate_of(const struct material *m, EVP_PKEY *key)
{
    for (int i = 0; i < sk_X509_num(m->trusted); i++)
        if (X509_check_private_key(sk_X509_value(m->trusted, i), key) == 1)
            return sk_X509_value(m->trusted, i);
    return NULL;
}

/* The signature of a self-signed certificate serves as its checksum. Only the kind that nodes draw
 * is checked: the host's policy may not allow verifying others. */
static bool is_damaged(X509 *own, EVP_PKEY *key)
{
    return EVP_PKEY_is_a(key, "ED25519") &&
           X509_NAME_cmp(X509_get_subject_name(own), X509_get_issuer_name(own)) == 0 &&
           X509_verify(own, key) != 1;
}

static bool set_up(struct material *m, EVP_PKEY *key)
{
    SSL_CTX *c = m->context = SSL_CTX_new(TLS_method());
    X509 *own = certificate_of(m, key);
    if (c == NULL || own == NULL || is_damaged(own, key) || SSL_CTX_use_certificate(c, own) != 1 ||
        SSL_CTX_use_PrivateKey(c, key) != 1)
        return false;
    SSL_CTX_set_min_proto_version(c, TLS1_3_VERSION);
    SSL_CTX_set_options(c, SSL_OP_NO_TICKET);
    SSL_CTX_set_num_tickets(c, 0);
    SSL_CTX_set_session_cache_mode(c, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_mode(c, SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER | SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_verify(c, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    SSL_CTX_set_cert_verify_callback(c, verify, m);
    return SSL_CTX_set_ciphersuites(c, "TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256") == 1;
}

static void material_free(struct material *m)
{
    SSL_CTX_free(m->context);
    sk_X509_pop_free(m->trusted, X509_free);
    free(m);
}

/* OpenSSL would ask on the terminal. */
static int no_password(char *out, int size, int writes, void *ctx)
{
    (void)out;
    (void)size;
    (void)writes;
    (void)ctx;
    return -1;
}

static struct material *material_of(struct bytes text)
{
    struct material *m = xcalloc(1, sizeof *m);
    m->trusted = sk_X509_new_null();
    BIO *keys = BIO_new_mem_buf(text.p, (int)text.n);
    ensure(m->trusted && keys);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(keys, NULL, no_password, NULL);
    bool ok = pem_certificates(text, m->trusted) && key && set_up(m, key);
    EVP_PKEY_free(key);
    BIO_free(keys);
    ERR_clear_error();
    if (ok)
        return m;
    material_free(m);
    return NULL;
}

static err_t read_file(struct internode_keys *k, struct buf *out, struct fail *fail)
{
    struct stat s; /* taken first: a file that is replaced meanwhile is read once more */
    if (stat(k->path, &s) != 0 || whole_file_read(k->path, FILE_BYTES_MAX, out) != OK)
        return fail_set(fail, ERR_CONFIG, "cannot read %s: %s", k->path, strerror(errno));
    if (s.st_mode & S_IROTH)
        log_warn("internode",
                 "%s is readable by every user of this machine, and anyone who has it can act as a "
                 "node of the cluster: run chmod 600 on it",
                 k->path);
    k->changed = s.st_mtim;
    k->inode = s.st_ino;
    return OK;
}

err_t internode_keys_reload(struct internode_keys *k, struct fail *fail)
{
    struct buf text = {0};
    err_t err = read_file(k, &text, fail);
    struct material *m = err == OK ? material_of(buf_bytes(&text)) : NULL;
    buf_free(&text);
    if (err == OK && m == NULL)
        err = fail_set(fail, ERR_CONFIG,
                       "%s is not a valid internode key: it must contain an unencrypted private "
                       "key and its certificate in PEM format, and no damaged certificate",
                       k->path);
    if (err != OK)
        return err;
    m->before = atomic_load(&k->material);
    atomic_store(&k->material, m);
    return OK;
}

/* --- A new one -------------------------------------------------------------------------------- */

/* Of several nodes that share the file and start at once, one draws the key: link(2) replaces
 * nothing. */
static err_t draw(const char *path, struct fail *fail)
{
    struct buf text = {0};
    char *fresh = arena_cstr(fail->arena, arena_printf(fail->arena, "%s.%d", path, (int)getpid()));
    if (node_key_draw(&text) != OK)
        return ERR_SERVER;
    (void)unlink(fresh);
    int fd = open(fresh, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    bool ok = fd >= 0 && write(fd, text.p, text.n) == (ssize_t)text.n && fsync(fd) == 0;
    int error = errno;
    if (fd >= 0)
        close(fd);
    if (ok && link(fresh, path) != 0 && errno != EEXIST) {
        ok = false;
        error = errno;
    }
    (void)unlink(fresh);
    OPENSSL_cleanse(text.p, text.n);
    buf_free(&text);
    return ok ? OK : fail_set(fail, ERR_CONFIG, "cannot write %s: %s", path, strerror(error));
}

static err_t no_key(const struct internode_keys_options *o, struct fail *fail)
{
    return fail_set(fail, ERR_CONFIG,
                    "%s is missing; nodes use it to authenticate each other. Copy it from a node "
                    "of the cluster (mode 600). To run without internode TLS, set "
                    "server_encryption_options.optional to true on all nodes",
                    o->path);
}

/* --- Contract --------------------------------------------------------------------------------- */

static err_t draw_or_read(struct internode_keys *k)
{
    k->exists = access(k->path, F_OK) == 0 || errno != ENOENT;
    if (!k->exists && k->options->founds) {
        err_t err = draw(k->path, &k->fail);
        if (err != OK && err != ERR_SERVER)
            return err;
        k->exists = err == OK;
        if (!k->exists) /* as on a host whose policy leaves OpenSSL nothing that it could use */
            log_error("internode", "OpenSSL cannot generate the internode key: this node runs "
                                   "alone and accepts no other nodes");
    }
    return k->exists ? internode_keys_reload(k, &k->fail) : OK;
}

static void *run(void *keys)
{
    struct internode_keys *k = keys;
    k->err = draw_or_read(k);
    return NULL;
}

struct internode_keys *internode_keys_begin(const struct internode_keys_options *o)
{
    struct internode_keys *k = xcalloc(1, sizeof *k);
    k->path = xstrdup(o->path);
    k->options = o;
    arena_init(&k->arena, 0);
    k->fail.arena = &k->arena;
    sigset_t all, before;
    sigfillset(&all); /* signals are the main thread's */
    pthread_sigmask(SIG_SETMASK, &all, &before);
    k->begun = pthread_create(&k->thread, NULL, run, k) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (!k->begun)
        run(k);
    return k;
}

static void await(struct internode_keys *k)
{
    if (k->begun)
        pthread_join(k->thread, NULL);
    k->begun = false;
}

err_t internode_keys_open(struct internode_keys *k, bool is_old, struct fail *fail)
{
    const struct internode_keys_options *o = k->options;
    bool open = o->optional || is_old;
    await(k);
    if (k->err != OK)
        return fail_set(fail, k->err, "%.*s", BYTES_FMT(k->fail.message));
    if (!k->exists && !o->founds && !open)
        return no_key(o, fail);
    k->trust = k->exists   ? (open ? INTERNODE_EITHER : INTERNODE_CLOSED)
               : o->founds ? INTERNODE_CLOSED
                           : INTERNODE_OPEN;
    if (k->trust == INTERNODE_OPEN)
        log_warn("internode",
                 "without %s, anyone who can reach this node's storage_port and knows the "
                 "cluster's name can read and change all data: copy the file from another node "
                 "(the first seed has one)",
                 o->path);
    return OK;
}

void internode_keys_free(struct internode_keys *k)
{
    if (k == NULL)
        return;
    await(k);
    arena_free(&k->arena);
    if (k->ev)
        ev_timer_stop(k->ev, &k->timer);
    for (struct material *m = atomic_load(&k->material), *before; m; m = before) {
        before = m->before;
        material_free(m);
    }
    free(k->path);
    free(k);
}

static void on_minute(struct ev_loop *ev, ev_timer *w, int events)
{
    (void)ev;
    (void)events;
    struct internode_keys *k = w->data;
    struct stat s;
    if (stat(k->path, &s) != 0 ||
        (s.st_ino == k->inode && memcmp(&s.st_mtim, &k->changed, sizeof s.st_mtim) == 0))
        return;
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    bool had = internode_keys_context(k) != NULL;
    if (internode_keys_reload(k, &fail) != OK)
        log_error("internode",
                  "the internode key was changed, but the old one stays in effect: %.*s",
                  BYTES_FMT(fail.message));
    else if (had)
        log_info("internode", "internode connections now use the changed key");
    else
        log_warn("internode", "an internode key has been added: it takes effect at the next start");
    arena_free(&a);
}

void internode_keys_watch(struct internode_keys *k, struct ev_loop *ev)
{
    k->ev = ev;
    ev_timer_init(&k->timer, on_minute, period_s, period_s);
    k->timer.data = k;
    ev_timer_start(ev, &k->timer);
}

enum internode_trust internode_keys_trust(const struct internode_keys *k)
{
    return (enum internode_trust)atomic_load_explicit(&k->trust, memory_order_relaxed);
}

void internode_keys_set_trust(struct internode_keys *k, enum internode_trust trust)
{
    atomic_store(&k->trust, trust);
}

SSL_CTX *internode_keys_context(const struct internode_keys *k)
{
    const struct material *m = atomic_load(&((struct internode_keys *)k)->material);
    return m ? m->context : NULL;
}

bool internode_keys_were_drawn(const struct internode_keys *k)
{
    SSL_CTX *context = internode_keys_context(k);
    return context && node_key_was_drawn(SSL_CTX_get0_certificate(context));
}

uint32_t internode_keys_mark(const struct internode_keys *k)
{
    SSL_CTX *context = internode_keys_context(k);
    uint8_t digest[EVP_MAX_MD_SIZE];
    return context && X509_digest(SSL_CTX_get0_certificate(context), EVP_sha256(), digest, NULL)
               ? load_be32(digest)
               : 0;
}

bool internode_keys_know(const struct internode_keys *k, const X509 *peer)
{
    const struct material *m = atomic_load(&((struct internode_keys *)k)->material);
    return m && is_among(m->trusted, peer);
}
