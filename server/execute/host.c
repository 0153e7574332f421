/* What the requests of a shard share, and the memory that they may take: see execute.h. */
#include "server/coord/window.h"
#include "server/execute/cidr_filter.h"
#include "server/execute/denylist.h"
#include "server/execute/execute_priv.h"
#include "server/execute/fiber.h"
#include "server/execute/own_statements.h"

#include <stdatomic.h>

void execute_host_init(struct execute_host *h, uint16_t shard, const struct topology *t,
                       const struct request_limits *limits, struct view *view, uint64_t seed,
                       struct message_queue *out)
{
    h->shard = shard;
    h->topology = t;
    h->limits = limits;
    h->schema = view->schema;
    h->logs = (struct change_logs){view->schema, view->streams};
    h->out = out;
    h->spares_due = MONO_NEVER;
    prng_init(&h->random, seed);
    h->coord.self = shard;
    h->coord.topology = t;
    h->coord.view = view_ref(view);
    h->coord.random = &h->random;
    h->coord.latency = latency_new(seed);
    h->prepared.seed = prng_u64(&h->random);
    h->timeuuid.clock_seq_node = (prng_u64(&h->random) & 0x3fffffffffffffff) | 0x8000010000000000;
    h->coord.clock_seq_node = (prng_u64(&h->random) & 0x3fffffffffffffff) | 0x8000010000000000;
    list_init(&h->callers);
    newcomers_init(&h->newcomers, 0);
    list_init(&h->requests);
    list_init(&h->free_requests);
    list_init(&h->prepared_lru);
}

void execute_host_free(struct execute_host *h)
{
    ensure(list_empty(&h->callers) && h->requests_count == 0);
    list_for_each_safe(it, tmp, &h->free_requests)
    {
        request_free(container_of(it, struct request, link));
    }
    list_for_each_safe(it, tmp, &h->prepared_lru)
        prepared_free(h, container_of(it, struct prepared, lru));
    ensure(h->prepared_bytes == 0);
    map_free(&h->prepared);
    own_statements_clear(h);
    buf_free(&h->audited);
    buf_free(&h->queries);
    coord_spares_free(&h->spares);
    while (h->spare_rows_count)
        buf_free(&h->spare_rows[--h->spare_rows_count]);
    fiber_free(h->spare_fiber);
    loss_log_free(h);
    slow_log_free(h);
    cidr_filter_free(h);
    denylist_unref(h->denylist);
    latency_free(h->coord.latency);
    windows_free(&h->coord);
    buf_free(&h->coord.hint_amounts);
    tables_metrics_free(&h->coord.tables);
    view_unref(h->coord.view);
}

void execute_view_changed(struct execute_host *h, struct view *view)
{
    if (h->coord.view->changes.time_is_unsure && !view->changes.time_is_unsure)
        timestamps_confirm(&h->timestamps, h->now);
    struct view *old = h->coord.view;
    h->coord.view = view_ref(view);
    if (h->schema != view->schema)
        own_statements_clear(h);
    h->schema = view->schema;
    h->logs = (struct change_logs){view->schema, view->streams};
    if (old->access != view->access)
        login_view_changed(h);
    view_unref(old);
}

/* --- Memory ----------------------------------------------------------------------------------- */

/* Returns by how much the lease must grow to cover so many bytes, which exceed it. */
static size_t lacking_bytes(const struct execute_host *h, size_t bytes)
{
    return (bytes - h->leased_bytes + LEASE_BYTES - 1) / LEASE_BYTES * LEASE_BYTES;
}

bool execute_has_room(struct execute_host *h, size_t n)
{
    size_t wanted = h->requests_bytes + h->callers_bytes + n;
    if (wanted > h->limits->memory_bytes_max)
        return false;
    if (h->limits->memory_left == NULL || wanted <= h->leased_bytes)
        return true;
    size_t more = lacking_bytes(h, wanted);
    if (atomic_fetch_sub_explicit(h->limits->memory_left, (int64_t)more, memory_order_relaxed) <
        (int64_t)more) {
        atomic_fetch_add_explicit(h->limits->memory_left, (int64_t)more, memory_order_relaxed);
        return false;
    }
    h->leased_bytes += more;
    return true;
}

static __attribute__((noinline)) void overdraw(struct execute_host *h)
{
    size_t used = h->requests_bytes + h->callers_bytes;
    if (h->limits->memory_left == NULL || used <= h->leased_bytes)
        return;
    size_t more = lacking_bytes(h, used);
    atomic_fetch_sub_explicit(h->limits->memory_left, (int64_t)more, memory_order_relaxed);
    h->leased_bytes += more;
}

bool execute_charge(struct execute_host *h, size_t n)
{
    bool has_room = execute_has_room(h, n);
    h->requests_bytes += n;
    if (__builtin_expect(!has_room, 0))
        overdraw(h);
    return has_room;
}

bool execute_is_far_overdrawn(const struct execute_host *h, size_t own_bytes)
{
    const struct request_limits *l = h->limits;
    return l->memory_left && atomic_load_explicit(l->memory_left, memory_order_relaxed) <
                                 -(int64_t)(2 * l->node_memory_bytes + own_bytes);
}

void execute_return_lease(struct execute_host *h)
{
    size_t used = h->requests_bytes + h->callers_bytes;
    size_t back = (h->leased_bytes - used) / LEASE_BYTES * LEASE_BYTES - LEASE_BYTES;
    h->leased_bytes -= back;
    atomic_fetch_add_explicit(h->limits->memory_left, (int64_t)back, memory_order_relaxed);
}
