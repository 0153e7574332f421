/* See world.h. */
#include "tests/unit/node/world.h"
#include "tests/unit/storage/remove_directory.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

static void open_stores(struct world *w, struct store **stores)
{
    for (uint32_t i = 0; i < WORLD_SHARDS; i++) {
        struct store_options o = {
            .runs = w->runs,
            .shard = i,
            .directory = arena_cstr(&w->arena, arena_printf(&w->arena, "%s/%u", w->directory, i)),
            .map_bytes = 64 << 20,
            .memtable_bytes_max = 2 << 20,
            .hash_seed = 7,
        };
        struct fail fail = {.arena = &w->arena};
        assert_int_equal(store_open(&o, &stores[i], &fail), OK);
    }
}

static uint64_t draw(void *ctx)
{
    struct world *w = ctx;
    return 100 + w->drawn++;
}

static struct mono_us read_clock(const struct turn *t)
{
    return t->now.mono;
}

/* The node has no lanes: what they would have is for the test. */
static void take(struct turn *t, struct message *m)
{
    struct world *w = container_of(t->machines, struct world, machines);
    if (m->is_reply) {
        w->answered(w, m);
    } else if (m->node) {
        assert_non_null(w->remote);
        w->remote(w, m);
    } else {
        message_reply(&w->queue, m, OK); /* a view */
    }
}

static void boot(struct world *w)
{
    struct store *stores[WORLD_SHARDS];
    struct fail fail = {.arena = &w->arena};
    struct replay_result replayed;
    open_stores(w, stores);
    w->machines =
        (struct machines){.node = &w->node,
                          .state = stores[0],
                          .loops_count = 1,
                          .vectors = {.policy = vector_policy_default(0), .directory = "vectors"},
                          .random = draw,
                          .ctx = w};
    struct control_options co = {.phi_threshold = 8, .functions_enabled = true};
    assert_int_equal(boot_control(&w->machines, &co, w->now, &fail), OK);
    struct view *view = control_view(w->machines.control);
    assert_true(control_is_ready(w->machines.control));
    struct commitlog_options o = {.directory = "log",
                                  .segment_bytes = 256 << 10,
                                  .total_bytes_max = 4 << 20,
                                  .shards = WORLD_SHARDS};
    assert_int_equal(boot_log(&w->machines, stores, view->schema, disk_sim_disk(w->disk), &o, NULL,
                              &replayed, &fail),
                     OK);
    boot_shards(&w->machines, stores, view, world_add_parts);
    w->shards = w->machines.shards;
    for (uint32_t i = 0; i < WORLD_THREADS; i++)
        turn_init(&w->turns[i], &w->machines, i, w->now, read_clock, take);
    w->queue = w->log_queue = (struct message_queue){0};
}

static const struct token own_tokens[] = {{-1000}, {1000}};

void world_start(struct world *w)
{
    *w = (struct world){.now = {{1000000}, {1700000000000000}}};
    arena_init(&w->arena, 0);
    snprintf(w->directory, sizeof w->directory, "/tmp/helenus-world-XXXXXX");
    assert_non_null(mkdtemp(w->directory));
    w->disk = disk_sim_new();
    w->node = (struct node){
        .job_threads = {.flush = 1, .merge = 1},
        .topology = {.shards = WORLD_SHARDS, .ignore_msb = 8, .local_dc = bytes_str("datacenter1")},
        .limits = {.frame_bytes_max = 1 << 20,
                   .output_bytes_max = 1 << 20,
                   .requests_max = 64,
                   .memory_bytes_max = 1 << 20,
                   .prepared_bytes_max = 128 * 1024,
                   .read_timeout_us = 5000000,
                   .range_timeout_us = 10000000,
                   .write_timeout_us = 2000000,
                   .counter_timeout_us = 5000000,
                   .truncate_timeout_us = 60000000,
                   .batches = BATCH_LIMITS_DEFAULT,
                   .request_timeout_us = 10000000,
                   .trace_ttl_s = 3600},
        .cluster_name = bytes_str("world"),
        .data_center = bytes_str("datacenter1"),
        .rack = bytes_str("rack1"),
        .release_version = bytes_str("5.0.0"),
        .broadcast_address = bytes_of("\x7f\0\0\1", 4),
        .storage_port = 7000,
        .purge_period_us = 600000000,
        .internode = {.ip = {127, 0, 0, 1}, .ip_bytes = 4, .port = 7000},
        .own_tokens = own_tokens,
        .own_tokens_count = 2,
        .sync_mode = SYNC_GROUP,
    };
    boot(w);
}

static void halt(struct world *w)
{
    for (uint32_t i = 0; i < WORLD_THREADS; i++)
        turn_free(&w->turns[i]);
    machines_free(&w->machines);
}

void world_power_loss(struct world *w, uint64_t seed)
{
    struct prng r;
    prng_init(&r, seed);
    struct disk_sim *after = disk_sim_power_loss(w->disk, &r);
    w->log_stuck = false;
    while (w->log_queue.head)
        message_push(&w->queue, message_pop(&w->log_queue));
    world_pump(w); /* lets go of what is lent out; none of it reaches the image taken above */
    halt(w);
    disk_sim_free(w->disk);
    w->disk = after;
    boot(w);
}

void world_damage(struct world *w, uint16_t shard, struct bytes needle)
{
    char path[128];
    struct buf file = buf_in(&w->arena);
    unsigned found = 0;
    world_pump(w);
    assert_int_equal(boot_flush(w->shards[shard].store, w->now, &(struct fail){.arena = &w->arena}),
                     OK);
    snprintf(path, sizeof path, "%s/%u/data.mdb", w->directory, shard);
    FILE *f = fopen(path, "r+");
    assert_non_null(f);
    for (int c; (c = fgetc(f)) != EOF;)
        buf_u8(&file, (uint8_t)c);
    for (size_t at = 0; at + needle.n <= file.n; at++) {
        if (memcmp(file.p + at, needle.p, needle.n) != 0)
            continue;
        assert_int_equal(fseek(f, (long)at, SEEK_SET), 0);
        fputc(needle.p[0] ^ 1, f);
        found++;
    }
    assert_int_equal(fclose(f), 0);
    assert_true(found > 0);
    world_power_loss(w, 1);
}

void world_stop(struct world *w)
{
    world_pump(w);
    halt(w);
    disk_sim_free(w->disk);
    remove_directory(w->directory);
    arena_free(&w->arena);
}

static void move(struct message_queue *from, struct message_queue *to)
{
    for (struct message *m; (m = message_pop(from));)
        message_push(to, m);
}

/* True if there was anything to do. */
static bool take_turn(struct world *w, struct turn *t)
{
    bool worked = turn_local(t)->head != NULL;
    if (t->kind == TURN_LOG && w->log_stuck)
        move(turn_local(t), &w->log_queue);
    if ((t->kind == TURN_LOG && w->log_stuck) || (t->thread == WORLD_JOBS && w->jobs_stuck) ||
        (t->thread == WORLD_MERGES && w->merges_stuck))
        return false;
    turn_begin(t, w->now);
    for (uint32_t i = 0; t->kind == TURN_LOOP && i < WORLD_SHARDS; i++)
        turn_awake(t, &w->shards[i]);
    assert_true(turn_work(t));
    worked |= !turn_end(t);
    uint32_t i;
    for (struct message_queue *q; (q = turn_next_mail(t, &i));) {
        move(q, turn_local(&w->turns[i]));
        worked = true;
    }
    return worked;
}

void world_pump(struct world *w)
{
    for (bool worked = true; worked;) {
        worked = w->queue.head != NULL;
        turn_route(&w->turns[0], &w->queue);
        for (uint32_t i = 0; i < WORLD_THREADS; i++)
            worked |= take_turn(w, &w->turns[i]);
        worked |= w->queue.head != NULL;
    }
}

void world_advance(struct world *w, int64_t us)
{
    w->now.mono.us += us;
    w->now.wall.us += us;
    for (struct turn *t = w->turns; t < w->turns + WORLD_THREADS; t++) {
        turn_begin(t, w->now);
        turn_tick(t);
    }
    world_pump(w);
}

/* --- A neighbour ------------------------------------------------------------------------------ */

void world_show_owner(struct world *w, bool ours, uint64_t epoch)
{
    static const struct token low[] = {{0}}, high[] = {{1}};
    const struct view *now = control_view(w->machines.control);
    struct member members[] = {now->members[0],
                               {.number = 2,
                                .host_id = {{9, 9}},
                                .dc = now->members[0].dc,
                                .rack = bytes_str("rack2"),
                                .internode = {.ip = {127, 0, 0, 2}, .ip_bytes = 4, .port = 7000},
                                .up = true}};
    const struct token *tokens[] = {ours ? low : high, ours ? high : low};
    uint32_t counts[] = {1, 1};
    struct view_input in = {.epoch = epoch,
                            .schema = now->schema,
                            .self = members[0].host_id,
                            .members = members,
                            .tokens = tokens,
                            .tokens_count = counts,
                            .members_count = 2};
    struct view *v;
    assert_int_equal(view_new(&in, &v, NULL), OK);
    world_show(w, v);
}

struct view *world_neighbour(struct world *w, bool up, struct schema *schema, uint64_t epoch)
{
    static const struct token theirs[] = {{0}};
    const struct view *now = control_view(w->machines.control);
    struct member members[2] = {now->members[0],
                                {.number = 2,
                                 .host_id = {{9, 9}},
                                 .dc = now->members[0].dc,
                                 .rack = bytes_str("rack2"),
                                 .internode = {.ip = {127, 0, 0, 2}, .ip_bytes = 4, .port = 7000},
                                 .up = up}};
    const struct token *tokens[] = {w->node.own_tokens, theirs};
    uint32_t counts[] = {w->node.own_tokens_count, 1};
    struct view_input in = {.epoch = epoch,
                            .schema = schema,
                            .self = members[0].host_id,
                            .members = members,
                            .tokens = tokens,
                            .tokens_count = counts,
                            .members_count = 2,
                            .streams = now->streams,
                            .before = w->before};
    struct view *v;
    assert_int_equal(view_new(&in, &v, NULL), OK);
    return v;
}

void world_show_neighbour(struct world *w, bool up)
{
    const struct view *now = control_view(w->machines.control);
    world_show(w, world_neighbour(w, up, now->schema, now->epoch + 1));
}

void world_show_to(struct world *w, uint16_t shard, struct view *v)
{
    struct message_view m = {.head = {.verb = VERB_VIEW, .to = shard}, .view = v};
    shard_begin_turn(&w->shards[shard], w->now);
    shard_message(&w->shards[shard], &m.head);
    struct message_queue all = w->shards[shard].out;
    w->shards[shard].out = (struct message_queue){0};
    for (struct message *x; (x = message_pop(&all));)
        if (x != &m.head)
            message_push(&w->queue, x);
}

void world_show(struct world *w, struct view *v)
{
    for (uint16_t i = 0; i < WORLD_SHARDS; i++)
        world_show_to(w, i, v);
    view_unref(v);
    world_pump(w);
}

/* --- Clients ---------------------------------------------------------------------------------- */

void client_send(struct client *c, uint8_t opcode, struct bytes body)
{
    struct buf b = {0};
    size_t at = envelope_begin(&b, c->version, c->flags, ++c->stream, opcode, false);
    buf_put_bytes(&b, body);
    envelope_end(&b, at);
    /* In two pieces, so that everything is taken apart from any boundary. */
    size_t half = b.n / 2;
    session_receive(c->session, bytes_of(b.p, half));
    session_receive(c->session, bytes_of(b.p + half, b.n - half));
    buf_free(&b);
}

static void open_client(struct client *c, struct world *w, uint16_t shard, uint8_t version,
                        bool impatient)
{
    *c = (struct client){.w = w, .version = version};
    shard_begin_turn(&w->shards[shard], w->now);
    c->session = session_open(&w->shards[shard].sessions, "127.0.0.1", 1234);
    struct buf b = {0};
    buf_be16(&b, impatient ? 2 : 1);
    wire_put_cstring(&b, "CQL_VERSION");
    wire_put_cstring(&b, "3.0.0");
    if (impatient) {
        wire_put_cstring(&b, "THROW_ON_OVERLOAD");
        wire_put_cstring(&b, "1");
    }
    client_send(c, OPCODE_STARTUP, buf_bytes(&b));
    buf_free(&b);
    assert_int_equal(client_receive(c).e.opcode, OPCODE_READY);
}

void client_open(struct client *c, struct world *w, uint16_t shard, uint8_t version)
{
    open_client(c, w, shard, version, false);
}

void client_open_impatient(struct client *c, struct world *w, uint16_t shard, uint8_t version)
{
    open_client(c, w, shard, version, true);
}

void client_close(struct client *c)
{
    session_close(c->session);
    buf_free(&c->in);
}

void client_query_send(struct client *c, const char *text)
{
    struct buf b = {0};
    wire_put_long_string(&b, bytes_str(text));
    buf_be16(&b, 1); /* ONE */
    buf_u8(&b, 0);
    client_send(c, OPCODE_QUERY, buf_bytes(&b));
    buf_free(&b);
}

static void take_output(struct client *c)
{
    struct bytes out;
    do {
        out = session_output(c->session);
        buf_put_bytes(&c->in, out);
        session_sent(c->session, out.n);
    } while (session_output(c->session).n);
}

struct answer client_receive(struct client *c)
{
    world_pump(c->w);
    take_output(c);
    session_resume(c->session); /* what had to wait */
    world_pump(c->w);
    if (c->in.n == 0)
        take_output(c);
    struct answer a = {0};
    if (c->in.n < ENVELOPE_HEADER_BYTES)
        return a;
    a.e = envelope_decode(c->in.p);
    assert_true(c->in.n >= ENVELOPE_HEADER_BYTES + a.e.length);
    a.arrived = true;
    /* Turned out of the buffer: the rest moves up on the next call's append, so the body is copied
     * to the world's arena. */
    a.body = arena_dup(&c->w->arena, bytes_of(c->in.p + ENVELOPE_HEADER_BYTES, a.e.length));
    size_t n = ENVELOPE_HEADER_BYTES + a.e.length;
    memmove(c->in.p, c->in.p + n, c->in.n - n);
    c->in.n -= n;
    return a;
}

struct answer client_query(struct client *c, const char *text)
{
    client_query_send(c, text);
    struct answer a = client_receive(c);
    assert_true(a.arrived);
    if (a.e.opcode == OPCODE_ERROR)
        fail_msg("%s: %.*s", text, (int)a.body.n - 6, (const char *)a.body.p + 6);
    return a;
}

uint32_t client_query_error(struct client *c, const char *query, char *text, size_t text_bytes)
{
    client_query_send(c, query);
    struct answer a = client_receive(c);
    assert_true(a.arrived);
    if (a.e.opcode != OPCODE_ERROR)
        return 0;
    struct cur cur = cur_of(a.body);
    uint32_t code = cur_be32(&cur);
    struct bytes message = wire_string(&cur);
    if (text)
        snprintf(text, text_bytes, "%.*s", BYTES_FMT(message));
    return code;
}

uint32_t answer_rows(const struct answer *a)
{
    struct cur c = cur_of(a->body);
    assert_int_equal(cur_be32(&c), 2); /* Rows */
    uint32_t flags = cur_be32(&c), columns = cur_be32(&c);
    if (flags & 2)
        wire_bytes(&c);
    if (flags & 1) {
        wire_string(&c);
        wire_string(&c);
    }
    for (uint32_t i = 0; i < columns; i++) {
        wire_string(&c);
        cur_be16(&c); /* the tests select natives only */
    }
    return cur_be32(&c);
}

/* Tests of the layers above have their own. */
__attribute__((weak)) void world_add_parts(struct shard *s)
{
    (void)s;
}
