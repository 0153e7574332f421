/* See world.h. */
#include "tests/unit/internode/world.h"

#include "cql/base/hash.h"

#include <stdio.h>

struct address world_address(int node)
{
    return (struct address){.ip = {127, 0, 1, (uint8_t)(node + 1)}, .ip_bytes = 4, .port = 7000};
}

static struct uuid host_id(int node)
{
    return (struct uuid){{[0] = 0x40, [15] = (uint8_t)(node + 1)}};
}

bool world_chance(struct world *w, uint32_t of_10000)
{
    return of_10000 && prng_below(&w->random, 10000) < of_10000;
}

void world_init(struct world *w, uint64_t seed, int nodes, const struct lane_options *o)
{
    *w = (struct world){.nodes_count = nodes, .now = {{1000000}, {1700000000000000}}};
    w->topology = (struct topology){.shards = SHARDS, .ignore_msb = 8};
    prng_init(&w->random, seed);
    list_init(&w->pipes);
    w->schema = schema_initial();
    for (int i = 0; i < nodes; i++) {
        struct world_node *n = &w->nodes[i];
        n->self = (struct link_identity){.cluster_name = bytes_str("test"),
                                         .host_id = host_id(i),
                                         .generation = 1,
                                         .address = world_address(i)};
        struct lane_options x = {.endpoint = ENDPOINT_LANE,
                                 .topology = &w->topology,
                                 .self = &n->self,
                                 .scan_shard = 2,
                                 .queue_bytes_max = 1 << 20,
                                 .inbound_bytes_max = 1 << 20,
                                 .held_max = 100,
                                 .connect_us = 2000000,
                                 .seed = seed * 4 + (uint64_t)i};
        if (o) {
            x.is_control = o->is_control;
            x.compress = o->compress;
            if (o->queue_bytes_max)
                x.queue_bytes_max = o->queue_bytes_max;
            if (o->inbound_bytes_max)
                x.inbound_bytes_max = o->inbound_bytes_max;
            if (o->held_max)
                x.held_max = o->held_max;
            x.received_bytes_max = o->received_bytes_max;
            x.input_reserve = o->input_reserve;
            x.serving_reserve = o->serving_reserve;
            x.piece_bytes_max = o->piece_bytes_max;
        }
        n->lane = lane_new(&x);
    }
}

void world_set_view(struct world *w, int node, uint64_t epoch, uint32_t members, uint32_t up)
{
    struct world_node *n = &w->nodes[node];
    struct member all[NODES_MAX];
    struct token tokens[NODES_MAX];
    const struct token *of[NODES_MAX];
    uint32_t counts[NODES_MAX];
    size_t count = 0;
    for (int i = 0; i < w->nodes_count; i++) {
        if (!(members >> i & 1))
            continue;
        all[count] = (struct member){.number = (member_number)(i + 1),
                                     .host_id = host_id(i),
                                     .dc = bytes_str(i < 2 ? "east" : "west"),
                                     .rack = bytes_str("r1"),
                                     .internode = world_address(i),
                                     .native = world_address(i),
                                     .is_too_old = w->too_old >> i & 1,
                                     .up = i == node || (up >> i & 1)};
        tokens[count].value = i * 1000;
        of[count] = &tokens[count];
        counts[count++] = 1;
    }
    struct view_input in = {.epoch = epoch,
                            .schema = w->schema,
                            .cluster_id = {{7}},
                            .self = host_id(node),
                            .members = all,
                            .tokens = of,
                            .tokens_count = counts,
                            .members_count = count,
                            .before = n->view};
    struct view *v;
    assert_int_equal(view_new(&in, &v, NULL), OK);
    lane_set_view(n->lane, w->now, v, &n->in);
    if (n->view)
        view_unref(n->view);
    n->view = v;
}

void world_set_views(struct world *w, uint64_t epoch, uint32_t members, uint32_t up)
{
    w->epoch = epoch;
    for (int i = 0; i < w->nodes_count; i++)
        world_set_view(w, i, epoch, members, up);
}

/* --- What is asked, and what shards answer ---------------------------------------------------- */

static const struct table *the_table(const struct world *w)
{
    return schema_table(w->schema, bytes_str("system_traces"), bytes_str("events"));
}

/* Its key says which ask it is, so that what comes can be compared with what was sent. */
static void put_mutation(const struct world *w, uint32_t value, size_t bytes, struct buf *out)
{
    uint8_t pk[8];
    store_be32(pk, value);
    store_be32(pk + 4, (uint32_t)bytes);
    mutation_begin(out, the_table(w), (struct wall_us){1}, bytes_of(pk, 8));
    op_put_partition_deletion(out, (struct deletion){(int64_t)value + 1, 1});
    struct buf bound = {0};
    for (size_t i = 0; i < bytes && i < 990; i++)
        buf_u8(&bound, (uint8_t)(hash_bytes(bytes_of(pk, 8), i / 8) >> i % 8 * 8));
    /* Long ones are many range tombstones; their bounds are what makes them long. */
    for (uint32_t i = 0; bytes && i < 1 + bytes / 1000; i++) {
        uint8_t lower[8] = {0x40}, upper[1004] = {0x40};
        store_be32(lower + 1, 2 * i);
        store_be32(upper + 1, 2 * i + 1);
        memcpy(upper + 5, bound.p, bound.n);
        op_put_range_tombstone(out, bytes_of(lower, 5), bytes_of(upper, 5 + bound.n),
                               (struct deletion){(int64_t)value + 2 + i, 1});
    }
    buf_free(&bound);
}

void world_result(uint32_t value, bool reversed, struct buf *out)
{
    uint8_t pk[8];
    store_be32(pk, value);
    store_be32(pk + 4, reversed);
    result_begin_partition(out, bytes_of(pk, 8));
    op_put_partition_deletion(out, (struct deletion){(int64_t)value + 1, 1});
    op_put_end(out);
}

/* True when it is whole. */
static bool take_piece(struct world_node *n, struct bytes ops, struct bytes whole)
{
    struct mutation m;
    assert_int_equal(mutation_decode(whole, &m), OK);
    buf_put_bytes(&n->pieces, ops);
    n->pieces_count++;
    if (n->pieces.n < m.ops.n)
        return false;
    assert_true(bytes_equal(buf_bytes(&n->pieces), m.ops));
    buf_free(&n->pieces);
    return true;
}

static void serve_write(struct world *w, struct world_node *n, uint16_t shard,
                        struct message_write *m)
{
    struct mutation mutation;
    assert_int_equal(mutation_decode(m->mutation, &mutation), OK);
    assert_int_equal(mutation.pk.n, 8);
    struct buf expected = {0};
    put_mutation(w, load_be32(mutation.pk.p), load_be32(mutation.pk.p + 4), &expected);
    bool is_whole = m->mutation.n < expected.n ? take_piece(n, mutation.ops, buf_bytes(&expected))
                                               : bytes_equal(buf_bytes(&expected), m->mutation);
    assert_true(is_whole || m->mutation.n < expected.n);
    buf_free(&expected);
    assert_int_equal(topology_shard(&w->topology, mutation.token), shard);
    assert_int_equal(m->token.value, mutation.token.value);
    uint32_t value = load_be32(mutation.pk.p);
    assert_int_equal(m->kind, value % 4);
    assert_int_equal(m->log, value % 2);
    n->applied += is_whole;
}

static void serve_read(struct world *w, struct world_node *n, uint16_t shard,
                       struct message_read *m)
{
    if (m->head.verb == VERB_SCAN) {
        assert_int_equal(shard, 2);
        assert_true(m->command->is_range);
        n->scans_on++;
    } else {
        assert_int_equal(m->command->keys_count, 1);
        assert_int_equal(topology_shard(&w->topology, token_of_key(m->command->keys[0])), shard);
    }
    uint32_t value = (uint32_t)m->command->now_s;
    assert_int_equal(m->budget.rows_max, value + 1);
    assert_int_equal(m->position.set, value % 2);
    /* (looked at here: cmocka's own comparison is not seen by sanitizers) */
    assert_true(memcmp(&m->command->table->id, &the_table(w)->id, sizeof(struct uuid)) == 0);
    if (value % 2)
        assert_true(bytes_equal_str(m->position.ck, "from"));
    if (m->digest_wanted)
        memset(m->digest, (int)value, sizeof m->digest);
    else
        world_result(value, m->command->reversed, &m->result);
    m->position = (struct read_position){.set = true,
                                         .pk = arena_dup(&m->arena, bytes_str("next")),
                                         .ck = arena_dup(&m->arena, BYTES_NULL)};
    m->more = value % 3 == 0;
}

static void serve(struct world *w, struct world_node *n, struct message *m)
{
    err_t err = world_chance(w, w->faults.answer_fails) ? ERR_OVERLOADED : OK;
    if (w->is_over && m->verb == VERB_READ) {
        struct message_read *r = container_of(m, struct message_read, head);
        r->load = (struct read_load){true, true, 8, SHARDS, 7000};
        err = r->may_be_refused ? ERR_BUSY : OK;
    }
    if (err == OK)
        switch (m->verb) {
        case VERB_WRITE:
            serve_write(w, n, m->to, container_of(m, struct message_write, head));
            break;
        case VERB_READ:
        case VERB_SCAN: serve_read(w, n, m->to, container_of(m, struct message_read, head)); break;
        case VERB_REPAIR:
        case VERB_METADATA: {
            struct message_bytes *b = container_of(m, struct message_bytes, head);
            bool repair = m->verb == VERB_REPAIR;
            assert_int_equal(m->to, repair ? 0 : ENDPOINT_CONTROL);
            buf_put_str(&b->reply, "answer to ");
            buf_put_bytes(&b->reply, buf_bytes(&b->request));
            if (repair) {
                assert_int_not_equal(b->from_member, MEMBER_NONE);
                buf_printf(&b->reply, " of %u at %u", b->from_member, (unsigned)m->epoch);
            }
            n->metadata++;
            break;
        }
        default: fail_msg("verb %u came to a shard", m->verb);
        }
    if (m->trace) {
        struct mono_us later = {w->now.mono.us + 40};
        message_trace_mark(m->trace, later, STEP_MEMTABLE, 7, UINT64_MAX);
    }
    message_reply(&n->in, m, err);
}

static void take_back(struct world *w, struct message *m)
{
    struct ask *a = container_of(m, struct ask, head);
    assert_int_equal(m->to, ENDPOINT_TEST);
    assert_int_equal(a->back, 0);
    a->back = 1;
    a->back_us = w->now.mono.us;
    if (m->err != OK)
        return;
    switch (m->verb) {
    case VERB_WRITE: return;
    case VERB_READ:
    case VERB_SCAN: {
        uint32_t value = (uint32_t)a->command.now_s;
        struct buf expected = {0};
        world_result(value, a->command.reversed, &expected);
        if (a->read.digest_wanted)
            assert_int_equal(a->read.digest[15], (uint8_t)value);
        else
            assert_true(bytes_equal(buf_bytes(&expected), buf_bytes(&a->read.result)));
        buf_free(&expected);
        assert_true(bytes_equal_str(a->read.position.pk, "next"));
        assert_int_equal(a->read.more, value % 3 == 0);
        if (a->read.budget.marks && !a->read.digest_wanted)
            assert_int_equal(a->read.marks.n, sizeof(struct read_mark));
        return;
    }
    default: assert_true(bytes_starts_with(buf_bytes(&a->bytes.reply), bytes_str("answer to ")));
    }
}

static void one_way(struct world_node *n, struct message *m)
{
    if (m->verb == VERB_BEHIND) {
        n->behind++;
        n->behind_epoch = container_of(m, struct message_behind, head)->epoch;
        message_free(m);
        return;
    }
    assert_int_equal(m->verb, VERB_GOSSIP);
    struct message_bytes *b = container_of(m, struct message_bytes, head);
    assert_true(bytes_starts_with(buf_bytes(&b->request), bytes_str("gossip")));
    n->gossip++;
    n->gossip_from = b->from_address;
    message_bytes_free(b);
}

static void deliver(struct world *w, struct world_node *n)
{
    for (struct message *m; (m = message_pop(&n->in));) {
        if (m->to == ENDPOINT_LANE) {
            assert_true(m->is_reply);
            lane_message(n->lane, w->now, m, &n->in);
        } else if (m->is_reply) {
            take_back(w, m);
        } else if (!m->needs_reply) {
            one_way(n, m);
        } else if (w->faults.answer) {
            message_push(&n->serving, m);
        } else {
            serve(w, n, m);
        }
    }
}

/* --- Pipes ------------------------------------------------------------------------------------ */

static void pipe_end_gone(struct world *w, struct world_pipe *p, int end, bool refused)
{
    struct world_node *n = &w->nodes[p->nodes[end]];
    if (p->ends[end])
        lane_broke(n->lane, w->now, p->ends[end], refused, &n->in);
    p->ends[end] = NULL;
}

static void pipe_free(struct world_pipe *p)
{
    list_remove(&p->item);
    buf_free(&p->bytes[0]);
    buf_free(&p->bytes[1]);
    free(p);
}

static void pipe_break(struct world *w, struct world_pipe *p, bool refused)
{
    pipe_end_gone(w, p, 0, refused);
    pipe_end_gone(w, p, 1, refused);
    pipe_free(p);
}

static int end_of(const struct world_pipe *p, const struct link *link)
{
    return p->ends[1] == link;
}

static void dial(struct world *w, int node, struct link *link)
{
    struct world_pipe *p = calloc(1, sizeof *p);
    p->ends[0] = link;
    p->nodes[0] = node;
    p->nodes[1] = link_peer(link).ip[3] - 1;
    p->connecting = true;
    lane_set_driver(link, p);
    list_push_back(&w->pipes, &p->item);
}

static void connect_pipe(struct world *w, struct world_pipe *p)
{
    struct world_node *to = &w->nodes[p->nodes[1]];
    if (world_chance(w, w->faults.silent_dial) || !p->connecting)
        return;
    p->connecting = false;
    if (p->nodes[1] >= w->nodes_count || to->dead || world_chance(w, w->faults.refuse)) {
        pipe_end_gone(w, p, 0, true);
        pipe_free(p);
        return;
    }
    p->ends[1] = lane_accept(to->lane, w->now);
    if (p->ends[1] == NULL) {
        pipe_break(w, p, false);
        return;
    }
    lane_set_driver(p->ends[1], p);
    lane_connected(w->nodes[p->nodes[0]].lane, w->now, p->ends[0]);
}

/* Bytes of that end into the pipe, as much as it takes. */
static void write_out(struct world *w, struct world_pipe *p, int end)
{
    if (p->ends[end] == NULL || p->connecting)
        return;
    struct link *l = p->ends[end];
    struct bytes out;
    p->blocked[end] = false;
    p->paused[end] = !lane_wants_input(w->nodes[p->nodes[end]].lane, l);
    while ((out = link_output(l, w->now)).n) {
        size_t room = w->faults.pipe_bytes_max ? w->faults.pipe_bytes_max : SIZE_MAX;
        p->blocked[end] = p->bytes[end].n >= room;
        if (p->blocked[end])
            return;
        size_t n = out.n < room - p->bytes[end].n ? out.n : room - p->bytes[end].n;
        buf_put(&p->bytes[end], out.p, n);
        link_sent(l, n);
    }
    p->paused[end] = !lane_wants_input(w->nodes[p->nodes[end]].lane, l);
    if (link_state(l) == LINK_CLOSED) {
        p->closing[end] = true;
        pipe_end_gone(w, p, end, false);
    }
}

static void pass_on(struct world *w, struct world_pipe *p, int from)
{
    struct buf *b = &p->bytes[from];
    int to = !from;
    struct world_node *n = &w->nodes[p->nodes[to]];
    if (w->faults.pass && !world_chance(w, w->faults.pass))
        return;
    if (p->ends[to] && b->n && !p->paused[to]) {
        size_t max = w->faults.chunk_max ? 1 + prng_below(&w->random, w->faults.chunk_max) : b->n;
        size_t take = b->n < max ? b->n : max;
        /* A copy of just these bytes, so that reading beyond them is seen. */
        uint8_t *chunk = malloc(take);
        memcpy(chunk, b->p, take);
        memmove(b->p, b->p + take, b->n - take);
        b->n -= take;
        if (world_chance(w, w->faults.flip)) {
            chunk[prng_below(&w->random, take)] ^= (uint8_t)(1u << prng_below(&w->random, 8));
            w->flips++;
        }
        w->bytes_passed += take;
        bool ok = lane_receive(n->lane, w->now, p->ends[to], bytes_of(chunk, take), &n->in);
        free(chunk);
        if (!ok) {
            w->frames_broken++;
            p->closing[to] = true;
            pipe_end_gone(w, p, to, false);
        } else {
            p->paused[to] = !lane_wants_input(n->lane, p->ends[to]);
        }
    }
    if (p->closing[from] && b->n == 0)
        pipe_end_gone(w, p, to, false);
}

static void drive_pipes(struct world *w)
{
    size_t in_pipes = 0;
    list_for_each_safe(it, tmp, &w->pipes)
    {
        struct world_pipe *p = container_of(it, struct world_pipe, item);
        if (p->connecting) {
            if (p->ends[0] && link_state(p->ends[0]) == LINK_CLOSED) { /* out of time */
                pipe_end_gone(w, p, 0, false);
                pipe_free(p);
            } else {
                connect_pipe(w, p);
            }
            continue;
        }
        if (world_chance(w, w->faults.break_pipe)) {
            pipe_break(w, p, false);
            continue;
        }
        for (int end = 0; end < 2; end++) {
            if (p->blocked[end])
                write_out(w, p, end);
            pass_on(w, p, end);
            in_pipes += p->bytes[end].n;
        }
        if (p->ends[0] == NULL && p->ends[1] == NULL)
            pipe_free(p);
    }
    if (in_pipes > w->in_pipes_max)
        w->in_pipes_max = in_pipes;
}

static void drive_node(struct world *w, int i)
{
    struct world_node *n = &w->nodes[i];
    struct message_queue serving = n->serving;
    n->serving = (struct message_queue){0};
    for (struct message *m; (m = message_pop(&serving));) {
        if (!w->faults.answer || world_chance(w, w->faults.answer))
            serve(w, n, m);
        else
            message_push(&n->serving, m);
    }
    deliver(w, n);
    if (lane_deadline(n->lane).us <= w->now.mono.us) {
        lane_tick(n->lane, w->now, &n->in);
        assert_true(lane_deadline(n->lane).us > w->now.mono.us);
    }
    deliver(w, n);
    for (struct link *l; (l = lane_next_dial(n->lane, w->now));)
        dial(w, i, l);
    for (struct link *l; (l = lane_next_output(n->lane));) {
        struct world_pipe *p = lane_driver(l);
        if (p && !p->connecting)
            write_out(w, p, end_of(p, l));
        /* Once output was told of, there is none left but what the pipe did not take. */
    }
    while (lane_next_dialled(n->lane, &n->dialled))
        n->refused_count += n->dialled.outcome == DIAL_REFUSED;
}

void world_step(struct world *w)
{
    for (int i = 0; i < w->nodes_count; i++)
        if (!w->nodes[i].dead)
            drive_node(w, i);
    drive_pipes(w);
    for (int i = 0; i < w->nodes_count; i++)
        deliver(w, &w->nodes[i]);
}

void world_run(struct world *w, int64_t us)
{
    for (int64_t until = w->now.mono.us + us; w->now.mono.us < until;) {
        world_step(w);
        w->now.mono.us += 100;
        w->now.wall.us += 100;
    }
}

void world_break_all(struct world *w)
{
    list_for_each_safe(it, tmp, &w->pipes)
        pipe_break(w, container_of(it, struct world_pipe, item), false);
}

void world_end(struct world *w)
{
    w->faults = (struct world_faults){0};
    for (int i = 0; i < w->nodes_count; i++)
        lane_shut(w->nodes[i].lane, w->now, &w->nodes[i].in);
    world_run(w, 10000);
    world_break_all(w);
    world_run(w, 1000);
    for (int i = 0; i < w->nodes_count; i++) {
        struct lane_stats s;
        lane_stats(w->nodes[i].lane, &s);
        assert_int_equal(s.pending, 0);
        assert_int_equal(s.serving, 0);
        lane_free(w->nodes[i].lane);
        if (w->nodes[i].view)
            view_unref(w->nodes[i].view);
    }
    schema_unref(w->schema);
}

/* --- Asking ----------------------------------------------------------------------------------- */

static struct message head_to(const struct world *w, uint8_t verb, int to, int64_t timeout_us)
{
    return (struct message){.from = ENDPOINT_TEST,
                            .to = ENDPOINT_TOKEN,
                            .verb = verb,
                            .needs_reply = true,
                            .node = (member_number)(to + 1),
                            .deadline = {w->now.mono.us + timeout_us}};
}

void ask_write(struct world *w, struct ask *a, int to, uint32_t value, size_t value_bytes,
               int64_t timeout_us)
{
    *a = (struct ask){0};
    put_mutation(w, value, value_bytes, &a->mutation);
    a->write = (struct message_write){.head = head_to(w, VERB_WRITE, to, timeout_us),
                                      .mutation = buf_bytes(&a->mutation),
                                      .log = value % 2,
                                      .kind = (uint8_t)(value % 4)};
}

void ask_read(struct world *w, struct ask *a, int to, uint8_t verb, uint32_t value, bool digest,
              int64_t timeout_us)
{
    *a = (struct ask){0};
    buf_be32(&a->key_bytes, value);
    a->key = buf_bytes(&a->key_bytes);
    a->slice = (struct slice){bytes_of("", 0), bytes_of("\xff", 1)};
    a->command = (struct read_command){.table = the_table(w),
                                       .now_s = value,
                                       .keys = &a->key,
                                       .keys_count = 1,
                                       .slices = &a->slice,
                                       .slices_count = 1,
                                       .reversed = value % 2};
    if (verb == VERB_SCAN) {
        a->command.is_range = true;
        a->command.keys_count = 0;
        a->command.start = TOKEN_MIN;
        a->command.end = TOKEN_MAX;
    }
    a->read = (struct message_read){
        .head = head_to(w, verb, to, timeout_us),
        .command = &a->command,
        .token = token_of_key(a->key),
        .digest_wanted = digest,
        .position = {.set = value % 2, .pk = a->key, .ck = bytes_str(value % 2 ? "from" : "")},
        .budget = {.rows_max = value + 1, .bytes_max = 1000}};
    if (verb == VERB_SCAN)
        a->read.budget.marks = &a->read.marks;
}

void ask_metadata(struct world *w, struct ask *a, int to, const char *text, int64_t timeout_us)
{
    *a = (struct ask){0};
    a->bytes =
        (struct message_bytes){.head = head_to(w, VERB_METADATA, NODE_BY_ADDRESS - 1, timeout_us),
                               .to_address = world_address(to)};
    a->head.to = ENDPOINT_CONTROL;
    buf_put_str(&a->bytes.request, text);
}

void ask_repair(struct world *w, struct ask *a, int to, const char *text, int64_t timeout_us)
{
    *a = (struct ask){0};
    a->bytes = (struct message_bytes){.head = head_to(w, VERB_REPAIR, to, timeout_us)};
    a->head.to = 0;
    buf_put_str(&a->bytes.request, text);
}

void ask_free(struct ask *a)
{
    switch (a->head.verb) {
    case VERB_WRITE: buf_free(&a->mutation); break;
    case VERB_METADATA:
    case VERB_REPAIR:
        buf_free(&a->bytes.request);
        buf_free(&a->bytes.reply);
        break;
    default:
        buf_free(&a->key_bytes);
        buf_free(&a->read.result);
        buf_free(&a->read.marks);
        arena_free(&a->read.arena);
    }
}

void world_send(struct world *w, int from, struct ask *a)
{
    lane_send(w->nodes[from].lane, w->now, &a->head, &w->nodes[from].in);
}

void world_gossip(struct world *w, int from, int to, const char *text)
{
    struct message_bytes *m = calloc(1, sizeof *m);
    m->head =
        (struct message){.to = ENDPOINT_CONTROL, .verb = VERB_GOSSIP, .node = NODE_BY_ADDRESS};
    m->to_address = world_address(to);
    buf_put_str(&m->request, text);
    lane_send(w->nodes[from].lane, w->now, &m->head, &w->nodes[from].in);
}
