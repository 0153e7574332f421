/* What TLS with clients needs from files: key, certificates, and whom to trust. They are read at
 * the start, and again once they have changed: key, certificates and trust together, or nothing of
 * it. */
#ifndef SERVER_RUN_TLS_FILES_H
#define SERVER_RUN_TLS_FILES_H

#include "server/config/config_types.h"

#include <time.h>

struct ev_loop;
struct ssl_ctx_st;

struct tls_files;

/* Reads the files. o must outlive *out, which tls_files_free() frees. ERR_CONFIG with a message. */
err_t tls_files_open(const struct tls_options *o, struct tls_files **out,
                     struct fail *fail) MUST_USE;
void tls_files_free(struct tls_files *t);
/* Looks each minute, on that loop, whether the files have changed. It is called before the loop
 * runs, or on its thread, and so is tls_files_reload(). */
void tls_files_watch(struct tls_files *t, struct ev_loop *ev);
/* Does what is done each minute. */
void tls_files_look(struct tls_files *t);
/* Reads the files again. ERR_CONFIG with a message when they cannot be used; what was read before
 * stays in force then. */
err_t tls_files_reload(struct tls_files *t, struct fail *fail) MUST_USE;
/* Returns when the first of the certificates in force ends, in seconds of the wall clock. Any
 * thread. */
int64_t tls_files_end_s(const struct tls_files *t);
/* Returns what new connections begin with. Only the accepting thread may call it; the next call may
 * free it, but what was made of it keeps what it needs. */
struct ssl_ctx_st *tls_files_context(struct tls_files *t);
const struct tls_options *tls_files_options(const struct tls_files *t);

#endif
