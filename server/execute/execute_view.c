/* A SELECT from a materialized view, or with a vector index: one read after another, as plan says
 * (select_view_next(), select_nearest_next()). What of them is still out when the next one begins
 * is awaited behind its back. */
#include "server/execute/execute_priv.h"

static uint64_t in_cluster(const struct execute_host *h, const struct table *t, uint64_t in_shard)
{
    uint64_t in_node = in_shard * h->topology->shards;
    uint32_t nodes = h->coord.view->members_count;
    uint32_t replicas = (uint32_t)replication_factor_total(&t->ks->replication);
    return replicas && nodes > replicas ? in_node * nodes / replicas : in_node;
}

uint64_t execute_estimate_rows(const struct execute_host *h, const struct table *t)
{
    return h->count_rows ? in_cluster(h, t, h->count_rows(h->count_ctx, t)) : 0;
}

uint64_t execute_estimate_bytes(const struct execute_host *h, const struct table *t)
{
    return h->count_bytes ? in_cluster(h, t, h->count_bytes(h->count_ctx, t)) : 0;
}

err_t execute_view_plan(struct request *r, const struct read_command **c,
                        const struct read_position **position)
{
    struct select_view_options o = {
        .base_rows = execute_estimate_rows(r->host, r->statement->base->table),
        .base_bytes = execute_estimate_bytes(r->host, r->statement->base->table),
        .attributes = r->attributes,
        .may_use_directory = !level_is_serial(r->consistency),
        .stale = r->host->stale_pointers};
    return select_view_begin(r->run, &o, c, position);
}

void execute_view(struct request *r, const struct read_command *c,
                  const struct read_position *position)
{
    r->kind = REQUEST_VIEW;
    execute_select_read(r, c, position);
    r->reads_out = 1;
}

static const struct read_position start;

void execute_nearest(struct request *r)
{
    execute_view(r,
                 select_nearest_begin(r->run, execute_estimate_rows(r->host, r->statement->table)),
                 &start);
}

/* The read in hand is decided. True: the next one has begun. */
static bool go_on(struct request *r, enum coord_progress progress, err_t *err)
{
    const struct read_command *c;
    const struct read_position *position = &start;
    *err = coord_read_err(r->read, &r->fail);
    *err = r->statement->base ? select_view_next(r->run, *err, r->reads_out == 0, &c, &position)
                              : select_nearest_next(r->run, *err, &c);
    if (*err != OK || c == NULL)
        return false;
    request_set_read_aside(r, progress);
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
    enum coord_progress progress = request_read_reply(r, read, m);
    if (read == r->read)
        execute_charge_chunks(r);
    execute_view_read(r, read, progress);
}
