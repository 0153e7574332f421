/* A SELECT from a materialized view: one read after another, as plan says (select_view_next()).
 * What of them is still out when the next one begins is awaited behind its back. */
#include "server/execute/execute_priv.h"

void execute_view(struct request *r, const struct read_command *c,
                  const struct read_position *position)
{
    r->kind = REQUEST_VIEW;
    execute_select_read(r, c, position);
    r->reads_out = 1;
}

/* The read in hand is decided. True: the next one has begun. */
static bool go_on(struct request *r, enum coord_progress progress, err_t *err)
{
    const struct read_command *c;
    const struct read_position *position;
    *err = select_view_next(r->run, coord_read_err(r->read, &r->fail), r->reads_out == 0, &c,
                            &position);
    if (*err != OK || c == NULL)
        return false;
    if (progress == COORD_ENDED)
        coord_read_end(r->read);
    else
        request_keep_read(r, r->read);
    r->chunks_charged = 0;
    execute_select_read(r, c, position);
    r->reads_out++;
    return true;
}

static void answer(struct request *r, err_t err)
{
    if (err != OK)
        execute_read_failure(r, err);
    else
        execute_select_respond(r);
    r->answered = true;
    if (r->refs)
        request_leave_caller(r);
}

void execute_view_read(struct request *r, struct coord_read *read, enum coord_progress progress)
{
    err_t err;
    do {
        if (progress == COORD_ENDED)
            r->reads_out--;
        r->refs = r->reads_out;
        if (read != r->read || r->answered) {
            execute_finish(r);
            return;
        }
        if (progress == COORD_WAIT) {
            execute_read_due(r, read);
            if (r->is_watched)
                request_sent(r);
            return;
        }
        if (!go_on(r, progress, &err)) {
            answer(r, err);
            execute_finish(r);
            return;
        }
        read = r->read;
        progress = coord_read_progress(read);
    } while (true);
}

void execute_view_reply(struct request *r, struct message *m)
{
    struct coord_read *read = coord_read_of(m);
    enum coord_progress progress = coord_read_reply(read, m, r->host->out);
    if (read == r->read)
        execute_charge_chunks(r);
    execute_view_read(r, read, progress);
}
