/* The admin interface's sockets, on control's thread: see server/admin/http.h. */
#ifndef SERVER_RUN_ADMIN_HTTP_H
#define SERVER_RUN_ADMIN_HTTP_H

#include "server/admin/admin.h"
#include "server/config/config.h"

struct ev_loop;
struct admin_http;

/* Listens on the probes' port; nothing is watched yet. Until admin_http_open(), the probes say that
 * the node is starting. *out is NULL when the interface and the probes are off. ERR_CONFIG with a
 * message if the TLS files cannot be used. */
err_t admin_http_new(const struct config *c, struct admin_http **out, struct fail *fail) MUST_USE;
/* Writes the token file and listens on the admin port. No loop may be serving h. flush(ctx) is
 * called when the admin machine may have messages. ERR_IO with a message. */
err_t admin_http_open(struct admin_http *h, const struct config *c, struct admin *a,
                      void (*flush)(void *ctx), void *ctx, struct arena *arena,
                      struct fail *fail) MUST_USE;
/* Serves on that loop. *now is the clock of its thread, and is read at each event. It is called
 * before the loop runs, or on its thread. */
void admin_http_start(struct admin_http *h, struct ev_loop *ev, const struct now *now);
/* Before admin_http_open(): takes the sockets off their loop and keeps them open, so that
 * admin_http_start() can continue on another loop. */
void admin_http_leave_loop(struct admin_http *h);
/* Returns a server that answers the probes of `from` as during the start, for a time in which the
 * loop of `from` does not run. After admin_http_leave_loop(), the second function frees it. */
struct admin_http *admin_http_borrow_probes(const struct admin_http *from);
void admin_http_return_probes(struct admin_http *h);
/* Does what tls_files_reload() does, on the loop's thread; h may be NULL. */
err_t admin_http_reload_tls(struct admin_http *h, struct fail *fail) MUST_USE;
/* Ends all connections and stops listening. It is called on the loop's thread, or when that does
 * not run. */
void admin_http_stop(struct admin_http *h);
void admin_http_free(struct admin_http *h);

/* Sets *out to what the system says of this process, and of the disk of that directory. */
void admin_http_process(const char *directory, struct admin_process *out);

#endif
