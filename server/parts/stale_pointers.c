/* See stale_pointers.h. One pointer is checked at a time. */
#include "server/parts/stale_pointers.h"

#include "cql/base/hash.h"
#include "cql/data/pointers.h"
#include "cql/plan/read/select.h"
#include "server/parts/own_request.h"
#include "server/shard/admin_metrics.h"

#include <stdlib.h>

enum { QUEUE_BYTES_MAX = 128 * 1024, SEEN_MAX = 1024, SEEN_S = 60 };

struct queued {
    struct list link;
    struct uuid base_id;
    uint32_t view_slot;
    struct view_directory directory;
    struct pointer pointer;
    uint8_t keys[];
};

struct remover {
    struct part part;
    struct stale_pointer_sink sink;
    struct own_request request;
    struct list queue; /* the first one is being checked */
    size_t queue_bytes;
    /* NULL, or hashes of pointers that were queued within the minute. A pointer that cannot be
     * removed would otherwise be checked for every lookup. */
    uint32_t *seen;
    bool is_starting; /* go_on() is on the stack */
    struct read_command command;
    struct bytes key;
    struct slice row;
    struct buf result;
    uint64_t removed;
};

static struct remover *of_request(struct own_request *r)
{
    return container_of(r, struct remover, request);
}

static struct queued *first_of(const struct remover *x)
{
    return container_of(x->queue.next, struct queued, link);
}

static size_t bytes_in_queue(const struct pointer *p)
{
    return sizeof(struct queued) + p->pk.n + p->ck.n;
}

static void drop_first(struct remover *x)
{
    struct queued *q = first_of(x);
    x->queue_bytes -= bytes_in_queue(&q->pointer);
    list_remove(&q->link);
    free(q);
}

static bool was_seen(struct remover *x, const struct index *view, const struct pointer *p)
{
    uint64_t minute = (uint64_t)(x->request.shard->host.now.mono.us / 1000000 / SEEN_S);
    uint64_t hash = hash_bytes(p->ck, hash_bytes(p->pk, minute << 32 | view->slot));
    if (x->seen == NULL)
        x->seen = xcalloc(SEEN_MAX, sizeof *x->seen);
    bool was = x->seen[hash % SEEN_MAX] == hash >> 32;
    x->seen[hash % SEEN_MAX] = (uint32_t)(hash >> 32);
    return was;
}

static void take(struct stale_pointer_sink *sink, const struct table *base,
                 const struct index *view, const struct pointer *p)
{
    struct remover *x = container_of(sink, struct remover, sink);
    const struct execute_host *h = &x->request.shard->host;
    if (x->queue_bytes >= QUEUE_BYTES_MAX || h->coord.view->changes.time_is_unsure ||
        !pointer_is_settled(p, h->now.wall) || was_seen(x, view, p))
        return;
    struct queued *q = xmalloc(bytes_in_queue(p));
    *q = (struct queued){
        .base_id = base->id,
        .view_slot = view->slot,
        .directory = *directories_find(&view->directories, DIRECTORY_READ),
        .pointer = {bytes_of(q->keys, p->pk.n), bytes_of(q->keys + p->pk.n, p->ck.n), p->marker}};
    memcpy(q->keys, p->pk.p, p->pk.n);
    memcpy(q->keys + p->pk.n, p->ck.p, p->ck.n);
    x->queue_bytes += bytes_in_queue(p);
    list_push_back(&x->queue, &q->link);
}

/* --- Checking one ----------------------------------------------------------------------------- */

static void go_on(struct remover *x);

static void ended(struct own_request *r, err_t err)
{
    struct remover *x = of_request(r);
    x->removed += err == OK;
    drop_first(x);
    own_request_reset(r);
    go_on(x);
}

static void remove_if_superseded(struct own_request *r, err_t err)
{
    struct remover *x = of_request(r);
    const struct queued *q = first_of(x);
    const struct table *base = x->command.table;
    struct wall_us now = r->shard->host.now.wall;
    bool is_superseded = false;
    if (err == OK)
        err = pointer_is_superseded(base, table_index_at(base, q->view_slot), &q->pointer,
                                    x->row.lower, buf_bytes(&x->result), &r->arena, &is_superseded);
    if (err != OK || !is_superseded) {
        ended(r, ERR_CANCELLED);
        return;
    }
    struct coord_mutation *m = arena_new(&r->arena, struct coord_mutation);
    struct buf bytes = buf_in(&r->arena);
    m->table = directory_table(r->schema, &q->directory);
    m->token = mutation_begin(&bytes, m->table, now, q->pointer.pk);
    pointer_put_removal(&bytes, &q->pointer, now, &r->arena);
    m->bytes = buf_bytes(&bytes);
    own_request_write(r, (struct coord_write_options){.cl = CL_ONE, .mutations = m, .count = 1},
                      ended);
}

static err_t take_row(void *ctx, struct bytes result, bool more, bool *want_more)
{
    struct remover *x = ctx;
    buf_put_bytes(&x->result, result);
    *want_more = more;
    return OK;
}

static uint32_t rows_wanted(void *ctx)
{
    (void)ctx;
    return 2; /* the answer then shows that there is no further row */
}

/* Reads the pointer's row from all replicas, and repairs them. */
static err_t begin_check(struct remover *x, const struct queued *q)
{
    const struct execute_host *h = &x->request.shard->host;
    const struct table *base = schema_table_by_id(h->schema, &q->base_id);
    const struct index *view = base ? table_index_at(base, q->view_slot) : NULL;
    struct arena *a = &x->request.arena;
    struct buf entry = buf_in(a), behind = buf_in(a);
    struct bytes position;
    if (view == NULL || directory_table(h->schema, &q->directory) == NULL)
        return ERR_NOT_FOUND;
    TRY(pointer_position(q->pointer.ck, &position));
    view_entry_begin(&entry, q->pointer.pk);
    buf_put_bytes(&entry, position);
    TRY(view_entry_row(base, view, buf_bytes(&entry), a, &x->key, &x->row.lower));
    buf_put_bytes(&behind, x->row.lower);
    buf_u8(&behind, 0xFF);
    x->row.upper = buf_bytes(&behind);
    x->command = read_command_of_partition(base, &x->key, wall_s(h->now.wall));
    x->command.slices = &x->row;
    x->command.with_tombstones = true;
    x->result = buf_in(a);
    own_request_read(&x->request,
                     (struct coord_read_options){
                         .cl = CL_ALL,
                         .command = &x->command,
                         .keeps_tombstones = true,
                         .always_repairs = true,
                         .sink = {.ctx = x, .consume = take_row, .rows_wanted = rows_wanted}},
                     remove_if_superseded);
    return OK;
}

static void go_on(struct remover *x)
{
    if (x->is_starting || x->request.shard->is_drained)
        return;
    x->is_starting = true;
    while (own_request_is_idle(&x->request) && !list_empty(&x->queue)) {
        err_t err = begin_check(x, first_of(x));
        if (err != OK)
            ended(&x->request, err);
    }
    x->is_starting = false;
}

/* --- The part --------------------------------------------------------------------------------- */

static struct remover *of_part(const struct part *p)
{
    return container_of(p, struct remover, part);
}

static void tick(struct part *p)
{
    own_request_tick(&of_part(p)->request);
    go_on(of_part(p));
}

static void drain(struct part *p)
{
    own_request_drain(&of_part(p)->request);
}

static bool is_idle(const struct part *p)
{
    return own_request_is_idle(&of_part(p)->request);
}

static void metrics(const struct part *p, struct shard_metrics *out)
{
    out->pointers_removed = of_part(p)->removed;
}

static void free_part(struct part *p)
{
    struct remover *x = of_part(p);
    while (!list_empty(&x->queue))
        drop_first(x);
    own_request_free(&x->request);
    free(x->seen);
    free(x);
}

void stale_pointers_new(struct shard *s)
{
    static const struct part_calls calls = {
        .tick = tick, .drain = drain, .is_idle = is_idle, .metrics = metrics, .free = free_part};
    struct remover *x = xcalloc(1, sizeof *x);
    x->part.calls = &calls;
    x->sink.take = take;
    own_request_init(&x->request, s);
    list_init(&x->queue);
    s->host.stale_pointers = &x->sink;
    shard_add_part(s, &x->part);
}
