/* The admin interface's sockets, on control's thread: see server/admin/http.h. */
#ifndef SERVER_RUN_ADMIN_HTTP_H
#define SERVER_RUN_ADMIN_HTTP_H

#include "server/admin/admin.h"
#include "server/config/config.h"

struct ev_loop;
struct admin_http;

/* Writes the token file and listens; nothing is watched yet. *out is NULL when the interface and
 * the probes are off. *now is the thread's clock, and read at each event; flush(ctx) is called when
 * the admin machine may have messages. ERR_CONFIG and ERR_IO with a message. */
err_t admin_http_open(const struct config *c, struct admin *a, const struct now *now,
                      void (*flush)(void *ctx), void *ctx, struct arena *arena,
                      struct admin_http **out, struct fail *fail) MUST_USE;
/* Serves on that loop. It is called before the loop runs, or on its thread. */
void admin_http_start(struct admin_http *h, struct ev_loop *ev);
/* Does what tls_files_reload() does, on the loop's thread; h may be NULL. */
err_t admin_http_reload_tls(struct admin_http *h, struct fail *fail) MUST_USE;
/* Ends all connections and stops listening. It is called on the loop's thread, or when that does
 * not run. */
void admin_http_stop(struct admin_http *h);
void admin_http_free(struct admin_http *h);

/* Sets *out to what the system says of this process, and of the disk of that directory. */
void admin_http_process(const char *directory, struct admin_process *out);

#endif
