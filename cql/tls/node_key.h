/* The key of a cluster's nodes: a private key and its self-signed certificate, as PEM. All nodes
 * have the same; who proves to have it is one of them. */
#ifndef CQL_TLS_NODE_KEY_H
#define CQL_TLS_NODE_KEY_H

#include "cql/base/buf.h"
#include "cql/base/err.h"

/* Draws a new one, and appends it to out. ERR_SERVER if OpenSSL cannot. `openssl req -x509 -newkey
 * ed25519 -nodes -subj /CN=helenus` makes such a file too. */
err_t node_key_draw(struct buf *out) MUST_USE;
/* True if node_key_draw() has made the certificate, in this release or an earlier one. */
struct x509_st;
bool node_key_was_drawn(const struct x509_st *certificate);

#endif
