/* Whom a node takes for a node of its cluster: who proves, by TLS, to have a key of its file
 * (internode_key_file). All nodes have the same file.
 *
 * To replace the key, add the new one to the file of every node, then put it first everywhere, then
 * drop the old one: the first key is the one that a node shows, and any certificate of the file is
 * good for a peer. A file that changes is read within a minute, or by nodetool reloadssl; links
 * are made anew then, and those whose peer showed a certificate that is gone take no more requests.
 * Old links close when their last answer has gone, so that no request is cut.
 *
 * A cluster that was founded before nodes had keys goes on without TLS until all its members have
 * one. */
#ifndef SERVER_RUN_INTERNODE_KEYS_H
#define SERVER_RUN_INTERNODE_KEYS_H

#include "cql/base/err.h"
#include "server/control/control.h"

struct ev_loop;
struct ssl_ctx_st;
struct x509_st;

struct internode_keys_options {
    const char *path;
    /* This node is the first of the seeds: it draws the key if there is none. */
    bool founds;
    /* server_encryption_options.optional: nodes without TLS are taken too. */
    bool optional;
};

struct internode_keys;

/* Begins to read or draw the key, beside the caller: for OpenSSL that is as much work as all else
 * that a start is. *o must live until the next call. */
struct internode_keys *internode_keys_begin(const struct internode_keys_options *o);
/* Waits for that; nothing else may be done with k before. is_old: the directory was made before
 * nodes had keys, and not all members have one yet. ERR_CONFIG comes with a line that says what to
 * do. */
err_t internode_keys_open(struct internode_keys *k, bool is_old, struct fail *fail) MUST_USE;
/* Frees k in any state. */
void internode_keys_free(struct internode_keys *k);
/* Looks each minute, on that loop, whether the file has changed. It is called before the loop runs,
 * or on its thread, and so is internode_keys_reload(). */
void internode_keys_watch(struct internode_keys *k, struct ev_loop *ev);
/* Reads the file again. ERR_CONFIG with a message when it cannot be used; what was read before
 * stays in force then. */
err_t internode_keys_reload(struct internode_keys *k, struct fail *fail) MUST_USE;

/* The rest any thread may call. */
enum internode_trust internode_keys_trust(const struct internode_keys *k);
void internode_keys_set_trust(struct internode_keys *k, enum internode_trust trust);
/* Returns what connections of both directions begin with; NULL while there is no key. It lives as
 * long as k. */
struct ssl_ctx_st *internode_keys_context(const struct internode_keys *k);
/* Returns a digest of the certificate that this node shows; 0 while there is no key. */
uint32_t internode_keys_mark(const struct internode_keys *k);
/* True if a node has generated the key that this one shows. */
bool internode_keys_were_drawn(const struct internode_keys *k);
/* True if the certificate is one of the file. */
bool internode_keys_know(const struct internode_keys *k, const struct x509_st *peer);

#endif
