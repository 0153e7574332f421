#include "tests/unit/coord/read_world.h"

#include "storage/store.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

/* --- The cluster ------------------------------------------------------------------------------ */

static int by_token(const void *a, const void *b)
{
    const struct bytes *x = a, *y = b;
    return partition_compare(token_of_key(*x), *x, token_of_key(*y), *y);
}

static struct placement *make_placement(struct world *w, const struct view *v)
{
    if (!w->moves)
        return placement_new(v->ring, &w->ks.replication);
    struct placement *before = placement_new(v->ring_before, &w->ks.replication),
                     *after = placement_new(v->ring_after, &w->ks.replication),
                     *both = placement_join(v->ring, before, after);
    placement_unref(before);
    placement_unref(after);
    return both;
}

static struct view *make_view(struct world *w, uint64_t epoch)
{
    static struct token tokens[2 * NODES_MAX][4];
    const struct token *lists[2 * NODES_MAX];
    uint32_t counts[2 * NODES_MAX];
    struct prng placed;
    prng_init(&placed, w->seed);
    for (uint32_t i = 0; i < 2 * w->nodes_count; i++) {
        counts[i] = 4;
        lists[i] = tokens[i];
        for (int k = 0; k < 4; k++)
            tokens[i][k].value = (int64_t)prng_u64(&placed);
    }
    struct view_input in = {.epoch = epoch,
                            .schema = w->schema,
                            .self = w->members[0].host_id,
                            .members = w->members,
                            .tokens = lists,
                            .tokens_count = counts,
                            .members_count = w->nodes_count};
    if (w->moves) {
        in.next_tokens = lists + w->nodes_count;
        in.next_tokens_count = counts;
    }
    struct view *v;
    assert_int_equal(view_new(&in, &v, NULL), OK);
    struct view_keyspace *k = arena_new(&v->arena, struct view_keyspace);
    *k = (struct view_keyspace){.name = w->ks.name,
                                .replication = &w->ks.replication,
                                .next_replication = &w->ks.replication,
                                .placement = make_placement(w, v)};
    map_put(&v->keyspaces, k->name, k);
    return v;
}

void world_set_view(struct world *w, uint64_t epoch)
{
    if (w->env.view)
        view_unref(w->env.view);
    w->env.view = make_view(w, epoch);
}

void world_init(struct world *w, uint64_t seed)
{
    static const char *const names[PKS] = {"a", "bb", "c", "dd", "e", "ff", "gg"};
    memset(w, 0, sizeof *w);
    w->seed = seed;
    prng_init(&w->random, seed);
    arena_init(&w->arena, 0);
    w->topology =
        (struct topology){.shards = SHARDS, .ignore_msb = 12, .local_dc = bytes_str("here")};
    w->schema = schema_initial();
    bool two_dcs = below(w, 2);
    w->nodes_count = 2 + below(w, NODES_MAX - 1);
    w->ks.name = bytes_str("ks");
    w->ks.durable_writes = true;
    if (two_dcs && w->nodes_count >= 4) {
        w->dcs[0] =
            (struct replication_dc){.dc = bytes_str("here"), .factor = 1 + (int32_t)below(w, 2)};
        w->dcs[1] =
            (struct replication_dc){.dc = bytes_str("there"), .factor = 1 + (int32_t)below(w, 2)};
        w->ks.replication = (struct replication){
            .class = REPLICATION_NETWORK_TOPOLOGY, .dcs = w->dcs, .dcs_count = 2};
    } else {
        two_dcs = false;
        uint32_t most = w->nodes_count < 3 ? w->nodes_count : 3;
        w->ks.replication = (struct replication){.class = REPLICATION_SIMPLE,
                                                 .factor = 2 + (int32_t)below(w, most - 1)};
    }
    for (uint32_t i = 0; i < w->nodes_count; i++) {
        struct member *m = &w->members[i];
        *m = (struct member){
            .number = (member_number)(i + 1),
            .dc = bytes_str(two_dcs && i % 2 ? "there" : "here"),
            .rack = bytes_str(i % 3 ? "r1" : "r2"),
            .up = true,
            .internode = {.ip = {127, 0, 0, (uint8_t)(i + 1)}, .ip_bytes = 4, .port = 7000}};
        m->host_id.b[0] = (uint8_t)(i + 1);
    }
    w->table = (struct table){.keyspace = w->ks.name,
                              .name = bytes_str("t"),
                              .slot = SCHEMA_SLOT_USER_FIRST,
                              .ck_count = 1,
                              .static_count = 1,
                              .ks = &w->ks};
    w->table.id.b[0] = 7;
    w->table.options.gc_grace_seconds = 864000;
    w->table.options.read_repair = bytes_str("BLOCKING");
    table_index_put(&w->schema->by_id, &w->table);
    w->env = (struct coord_env){.self = SELF_SHARD,
                                .topology = &w->topology,
                                .random = &w->random,
                                .latency = latency_new(seed),
                                .now = {.mono = {1000000}, .wall = {NOW_S * 1000000ll}}};
    world_set_view(w, 5);
    for (uint32_t i = 0; i < w->nodes_count; i++) {
        struct node *n = &w->nodes[i];
        for (int s = 0; s < SHARDS; s++)
            n->memtables[s] = memtable_new();
        n->env = w->env;
        n->limits.ahead_bytes_max = (uint32_t)(seed + i) % 3 * 30;
        n->env.limits = &n->limits;
        n->scans = (struct scans){.env = &n->env, .spares = &n->spares};
    }
    w->everything = memtable_new();
    for (int i = 0; i < PKS; i++)
        w->pks[i] = bytes_str(names[i]);
    qsort(w->pks, PKS, sizeof *w->pks, by_token);
}

void world_free(struct world *w)
{
    assert_int_equal(w->flying_count, 0);
    assert_null(w->out.head);
    for (uint32_t i = 0; i < w->nodes_count; i++) {
        for (int s = 0; s < SHARDS; s++)
            memtable_free(w->nodes[i].memtables[s]);
        scans_free(&w->nodes[i].scans);
        coord_spares_free(&w->nodes[i].spares);
    }
    memtable_free(w->everything);
    coord_spares_free(&w->spares);
    latency_free(w->env.latency);
    tables_metrics_free(&w->env.tables);
    view_unref(w->env.view);
    table_index_remove(&w->schema->by_id, &w->table.id);
    schema_unref(w->schema);
    buf_free(&w->text);
    arena_free(&w->arena);
}

static struct memtable *memtable_of(struct world *w, uint32_t node, struct token t)
{
    return w->nodes[node].memtables[topology_shard(&w->topology, t)];
}

static void apply(struct world *w, struct memtable *m, struct bytes mutation)
{
    struct mutation x;
    assert_int_equal(mutation_validate(mutation), OK);
    assert_int_equal(mutation_decode(mutation, &x), OK);
    assert_int_equal(memtable_apply(m, &w->table, &x, 1), OK);
}

/* --- Histories -------------------------------------------------------------------------------- */

static struct bytes bound_of(uint32_t i)
{
    static const char bounds[] = "abcdefghijklmno";
    return i == 0 ? bytes_str("") : i > 14 ? bytes_str("\xff") : bytes_of(bounds + i, 1);
}

static int64_t timestamp(struct world *w)
{
    return 1 + below(w, 10);
}

static struct deletion deletion(struct world *w)
{
    return (struct deletion){timestamp(w), NOW_S - 5 + below(w, 2)};
}

static void body(struct world *w, struct buf *out, bool only_writes)
{
    struct row_builder b;
    struct liveness marker = LIVENESS_NONE;
    uint32_t kind = only_writes ? 5 : below(w, 8);
    if (kind == 0) {
        row_begin(&b, out, timestamp(w), LIVENESS_NONE, deletion(w));
        return;
    }
    if (kind < 4)
        marker.timestamp = timestamp(w);
    if (kind == 1) {
        marker.ttl = 10;
        marker.local_deletion_s = NOW_S - 1 + below(w, 3);
    }
    row_begin(&b, out, timestamp(w), marker, DELETION_NONE);
    for (uint32_t column = 1; column <= 3; column++) {
        static const char *const values[] = {"x", "yy", "", "z"};
        struct cell c = {.column_id = column,
                         .timestamp = timestamp(w),
                         .local_deletion_s = LOCAL_DELETION_NEVER,
                         .value = bytes_str(values[below(w, 4)])};
        if (column > 1 && below(w, 2))
            continue;
        if (!only_writes && below(w, 5) == 0) {
            c.flags = CELL_TOMBSTONE;
            c.value = BYTES_NULL;
            c.local_deletion_s = NOW_S - 3;
        }
        row_put_cell(&b, &c);
    }
}

static void random_mutation(struct world *w, struct buf *out, struct token *token, bool only_writes)
{
    struct bytes pk = w->pks[below(w, PKS)];
    struct buf b = {0};
    uint32_t kind = only_writes ? 9 : below(w, 16);
    *token = token_of_key(pk);
    mutation_begin(out, &w->table, (struct wall_us){1}, pk);
    if (kind == 0)
        op_put_partition_deletion(out, deletion(w));
    if (kind == 1 || kind == 2) {
        body(w, &b, false);
        op_put_static_row(out, buf_bytes(&b));
    }
    if (kind == 3 || kind == 4) {
        uint32_t lower = below(w, 15);
        op_put_range_tombstone(out, bound_of(lower), bound_of(lower + 1 + below(w, 15 - lower)),
                               deletion(w));
    }
    if (kind > 4) {
        body(w, &b, only_writes);
        op_put_row(out, ck_of(below(w, CKS)), buf_bytes(&b));
    }
    buf_free(&b);
}

void world_write(struct world *w, uint16_t cl, uint32_t count, bool only_writes)
{
    for (uint32_t i = 0; i < count; i++) {
        struct buf m = {0};
        struct token t;
        struct replicas all;
        random_mutation(w, &m, &t, only_writes);
        replicas_of(&w->env, &w->ks, t, &all);
        uint32_t acked = 0;
        do
            acked |= UINT32_C(1) << below(w, all.count);
        while (!level_reached(cl, &all, acked, false) || below(w, 3) == 0);
        for (uint16_t k = 0; k < all.count; k++)
            if (acked >> k & 1)
                apply(w, memtable_of(w, all.nodes[k], t), buf_bytes(&m));
        apply(w, w->everything, buf_bytes(&m));
        buf_free(&m);
    }
}

void world_write_cell(struct world *w, uint32_t node, uint32_t key, uint32_t ck, int64_t timestamp,
                      struct bytes value)
{
    struct buf m = {0}, b = {0};
    struct row_builder row;
    struct cell c = {.column_id = 1,
                     .timestamp = timestamp,
                     .local_deletion_s = LOCAL_DELETION_NEVER,
                     .value = value};
    row_begin(&row, &b, timestamp, LIVENESS_NONE, DELETION_NONE);
    row_put_cell(&row, &c);
    mutation_begin(&m, &w->table, (struct wall_us){1}, w->pks[key]);
    op_put_row(&m, ck_of(ck), buf_bytes(&b));
    apply(w, memtable_of(w, node, token_of_key(w->pks[key])), buf_bytes(&m));
    buf_free(&m);
    buf_free(&b);
}

/* --- The replicas ----------------------------------------------------------------------------- */

static err_t serve_read(struct memtable *memtable, struct message_read *m)
{
    uint64_t seq;
    TRY(read_memtable(memtable, m->command, &m->position, &m->budget, &m->arena, &m->result,
                      &m->more, &seq));
    if (read_is_far_ahead(m))
        TRY(coord_read_limit_ahead(m));
    return m->digest_wanted ? coord_read_digest(m) : OK;
}

static err_t serve_scan(struct world *w, struct node *n, struct message_read *m)
{
    struct message_queue inner = {0};
    n->env.now = w->env.now;
    n->scans.out = &inner;
    scan_start(&n->scans, m);
    for (struct message *x; (x = message_pop(&inner)) != NULL;) {
        if (x == &m->head)
            break;
        assert_int_equal(x->verb, VERB_READ);
        assert_false(x->is_reply);
        struct message_read *part = container_of(x, struct message_read, head);
        if (!w->uncut && below(w, 4) == 0) /* parts end where they like, too */
            part->budget.rows_max = 1 + below(w, 3);
        if (w->crawls) {
            part->budget.scanned_max = 1 + below(w, 3);
            n->env.now.mono.us += below(w, 200000);
        }
        err_t err = serve_read(n->memtables[x->to], part);
        struct message_queue reply = {0};
        message_reply(&reply, x, err);
        message_returned(message_pop(&reply));
    }
    assert_null(inner.head);
    assert_true(m->head.is_reply);
    assert_int_equal(n->scans.count, 0);
    return m->head.err;
}

uint32_t world_node_of(const struct message *m)
{
    return m->node ? m->node - 1u : 0;
}

bool world_holds_back(const struct world *w, const struct message *m)
{
    return ((m->verb == VERB_WRITE ? w->silent : w->mute) >> world_node_of(m)) & 1;
}

err_t world_serve(struct world *w, struct message *m)
{
    struct node *n = &w->nodes[world_node_of(m)];
    if (m->verb == VERB_AWAIT)
        return m->epoch <= w->env.view->epoch ? OK : ERR_TIMED_OUT;
    assert_true(w->members[world_node_of(m)].up);
    if (m->node) {
        assert_int_equal(m->to, ENDPOINT_TOKEN);
        assert_true(m->deadline.us > 0);
    }
    bool fails = below(w, 100) < w->lost;
    static const err_t errs[] = {ERR_LOST, ERR_TIMED_OUT, ERR_CORRUPT, ERR_OVERLOADED};
    err_t failure = errs[below(w, 4)];
    w->failures += fails;
    if (m->verb == VERB_WRITE) {
        struct message_write *x = container_of(m, struct message_write, head);
        assert_int_equal(x->kind, WRITE_REPAIR);
        w->repairs++;
        if (w->full >> world_node_of(m) & 1)
            return w->seed % 3 ? ERR_DISK_FULL : ERR_LOST;
        if (world_holds_back(w, m))
            return ERR_TIMED_OUT;
        if (!fails || below(w, 2))
            apply(w, memtable_of(w, world_node_of(m), x->token), x->mutation);
        return fails ? failure : OK;
    }
    struct message_read *x = container_of(m, struct message_read, head);
    w->reads++;
    w->digests += x->digest_wanted;
    w->scans += m->verb == VERB_SCAN;
    if (fails)
        return failure;
    if (w->cut)
        x->budget.rows_max = x->budget.rows_max < w->cut ? x->budget.rows_max : w->cut;
    if (w->crawls && m->verb == VERB_READ)
        x->budget.scanned_max = 1 + below(w, 3);
    if (m->verb == VERB_SCAN) {
        TRY(serve_scan(w, n, x));
        m->is_reply = false; /* it is replied to by the caller */
    } else {
        uint16_t shard = topology_shard(&w->topology, x->token);
        if (m->node == 0)
            assert_int_equal(m->to, shard);
        TRY(serve_read(n->memtables[shard], x));
    }
    if (x->result.n && below(w, 100) < w->corrupt) {
        x->result.n -= 1 + below(w, x->result.n < 3 ? (uint32_t)x->result.n : 3);
        w->failures++;
    }
    return OK;
}
