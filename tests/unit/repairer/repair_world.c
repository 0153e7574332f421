/* See repair_world.h. */
#include "tests/unit/repairer/repair_world.h"

#include "server/paxos/ask.h"
#include "server/repairer/parts.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { STEP_US = 5000 };

void world_add_parts(struct shard *s)
{
    repairer_add_parts(s);
}

/* A message of one node as another has it. */
struct flight {
    struct repair_world *r;
    int from, to;
    struct message *original; /* NULL: of repair_world_ask() */
    bool back;
    union {
        struct message head;
        struct message_write write;
        struct message_bytes bytes;
        struct message_read read;
    } copy;
};

static int index_of(struct repair_world *r, const struct world *w)
{
    return (int)(w - r->nodes);
}

static void give_back(struct repair_world *r, int node, struct message *m, err_t err)
{
    message_reply(&r->nodes[node].queue, m, err);
}

/* As the lane of the node that is asked makes it. */
static uint16_t read_begin(struct world *at, struct flight *f, const struct message_read *m)
{
    struct message_read *copy = &f->copy.read;
    *copy = *m;
    arena_init(&copy->arena, 0);
    copy->result = copy->marks = (struct buf){0};
    if (m->budget.marks)
        copy->budget.marks = &copy->marks;
    return m->head.verb == VERB_READ ? topology_shard(&at->node.topology, m->token) : 0;
}

static void read_end(struct flight *f, err_t err)
{
    struct message_read *copy = &f->copy.read,
                        *m = container_of(f->original, struct message_read, head);
    if (err == OK) {
        buf_put_bytes(&m->result, buf_bytes(&copy->result));
        if (m->budget.marks)
            buf_put_bytes(m->budget.marks, buf_bytes(&copy->marks));
        memcpy(m->digest, copy->digest, sizeof m->digest);
        m->position = copy->position;
        m->position.pk = arena_dup(&m->arena, copy->position.pk);
        m->position.ck = arena_dup(&m->arena, copy->position.ck);
        m->more = copy->more;
        m->horizon_s = copy->horizon_s;
        m->tombstones = copy->tombstones;
    }
    buf_free(&copy->result);
    buf_free(&copy->marks);
    arena_free(&copy->arena);
}

static void remote(struct world *w, struct message *m)
{
    struct repair_world *r = w->remote_ctx;
    int from = index_of(r, w), to = (int)m->node - 1;
    assert_in_range(to, 0, REPAIR_NODES - 1);
    struct ask ask = {0};
    bool is_paxos = m->verb == VERB_PAXOS;
    if (is_paxos)
        assert_int_equal(
            ask_get(buf_bytes(&container_of(m, struct message_bytes, head)->request), &ask), OK);
    if (r->cut[from] || r->cut[to] || (is_paxos && (r->loses_asks[to] >> ask.what & 1))) {
        give_back(r, from, m, ERR_LOST);
        return;
    }
    if (m->verb == VERB_REPAIR && r->mute_repair[to]) {
        r->muted[r->muted_count++] = m;
        return;
    }
    struct flight *f = calloc(1, sizeof *f);
    *f = (struct flight){.r = r, .from = from, .to = to, .original = m};
    uint16_t endpoint = 0;
    if (m->verb == VERB_WRITE) {
        f->copy.write = *container_of(m, struct message_write, head);
        endpoint = topology_shard(&r->nodes[to].node.topology, f->copy.write.token);
        r->writes++;
        r->write_bytes += f->copy.write.mutation.n;
        r->rows_written[to] += f->copy.write.kind == WRITE_REPAIR;
    } else if (m->verb == VERB_READ || m->verb == VERB_SCAN) {
        endpoint = read_begin(&r->nodes[to], f, container_of(m, struct message_read, head));
    } else {
        assert_true(m->verb == VERB_REPAIR || m->verb == VERB_JUDGE || is_paxos);
        const struct message_bytes *b = container_of(m, const struct message_bytes, head);
        if (m->verb != VERB_REPAIR) /* these begin with their token */
            endpoint = topology_shard(&r->nodes[to].node.topology,
                                      (struct token){(int64_t)load_be64(b->request.p)});
        buf_put_bytes(&f->copy.bytes.request, buf_bytes(&b->request));
        f->copy.bytes.from_member = (member_number)(from + 1);
        r->repair_messages++;
        r->repair_bytes += b->request.n;
    }
    f->copy.head = (struct message){.from = ENDPOINT_LANE,
                                    .to = endpoint,
                                    .verb = m->verb,
                                    .needs_reply = true,
                                    .deadline = m->deadline,
                                    .epoch = m->epoch ? m->epoch : r->views[from]->epoch};
    message_push(&r->nodes[to].queue, &f->copy.head);
}

static void answered(struct world *w, struct message *m)
{
    /* Its owner looks at it */
    if (m->verb == VERB_DRAIN)
        return;
    struct flight *f = container_of((void *)m, struct flight, copy);
    struct repair_world *r = f->r;
    assert_int_equal(index_of(r, w), f->to);
    err_t err = r->cut[f->from] || r->cut[f->to] ? ERR_LOST : m->err;
    if (f->original == NULL) {
        f->back = true;
        return;
    }
    if (m->verb == VERB_REPAIR || m->verb == VERB_PAXOS || m->verb == VERB_JUDGE) {
        struct message_bytes *b = container_of(f->original, struct message_bytes, head);
        r->repair_bytes += f->copy.bytes.reply.n;
        if (err == OK)
            buf_put_bytes(&b->reply, buf_bytes(&f->copy.bytes.reply));
        buf_free(&f->copy.bytes.request);
        buf_free(&f->copy.bytes.reply);
    }
    if (m->verb == VERB_READ || m->verb == VERB_SCAN)
        read_end(f, err);
    if (m->verb == VERB_WRITE)
        free(coord_write_loss(m)); /* the lanes of this world do not carry it */
    give_back(r, f->from, f->original, err);
    free(f);
}

void repair_world_scatter(struct repair_world *r, uint8_t ignore_msb)
{
    for (int i = 0; i < REPAIR_NODES; i++)
        r->nodes[i].node.topology.ignore_msb = ignore_msb;
}

static void pump(struct repair_world *r);

err_t repair_world_ask(struct repair_world *r, int from, int to, struct bytes request,
                       struct buf *reply)
{
    struct flight f = {.r = r, .from = from, .to = to};
    f.copy.bytes = (struct message_bytes){
        .head = {.from = ENDPOINT_LANE,
                 .to = 0,
                 .verb = VERB_REPAIR,
                 .needs_reply = true,
                 .epoch = r->asks_epoch ? r->asks_epoch : r->views[from]->epoch},
        .from_member = (member_number)(from + 1)};
    buf_put_bytes(&f.copy.bytes.request, request);
    message_push(&r->nodes[to].queue, &f.copy.head);
    for (int i = 0; i < 1000 && !f.back; i++) {
        pump(r);
        if (!f.back)
            repair_world_advance(r, 1000);
    }
    assert_true(f.back);
    buf_put_bytes(reply, buf_bytes(&f.copy.bytes.reply));
    buf_free(&f.copy.bytes.request);
    buf_free(&f.copy.bytes.reply);
    return f.copy.head.err;
}

static void pump(struct repair_world *r)
{
    for (bool worked = true; worked;) {
        worked = false;
        for (int i = 0; i < REPAIR_NODES; i++) {
            worked |= r->nodes[i].queue.head != NULL;
            world_pump(&r->nodes[i]);
        }
    }
}

/* Whole steps until some node has something to do, as its threads would sleep. */
static int64_t idle_us(const struct repair_world *r, int64_t us_max)
{
    int64_t us = us_max;
    for (const struct world *w = r->nodes; w < r->nodes + REPAIR_NODES; w++)
        for (const struct turn *t = w->turns; t < w->turns + WORLD_THREADS; t++)
            if (t->due.us - w->now.mono.us < us)
                us = t->due.us - w->now.mono.us;
    return us <= STEP_US ? STEP_US : us / STEP_US * STEP_US;
}

void repair_world_advance(struct repair_world *r, int64_t us)
{
    for (int64_t step_us = STEP_US; us > 0; us -= step_us, step_us = idle_us(r, us)) {
        for (int i = 0; i < REPAIR_NODES; i++)
            world_advance(&r->nodes[i], step_us);
        pump(r);
    }
}

/* --- Views ------------------------------------------------------------------------------------ */

static const struct token tokens[REPAIR_NODES][2] = {
    {{-6000000000000000000}, {1000000000000000000}},
    {{-3000000000000000000}, {4000000000000000000}},
    {{-100}, {8000000000000000000}},
};
static const struct token moved_tokens[2] = {{-5000000000000000000}, {2000000000000000000}};

static struct uuid id_of(int node)
{
    return (struct uuid){{(uint8_t)(node + 1), 7, 7}};
}

static void give_view(struct world *w, struct view *v)
{
    for (uint16_t i = 0; i < WORLD_SHARDS; i++) {
        struct message_view m = {.head = {.verb = VERB_VIEW, .to = i}, .view = v};
        shard_begin_turn(&w->shards[i], w->now);
        shard_message(&w->shards[i], &m.head);
        struct message_queue all = w->shards[i].out;
        w->shards[i].out = (struct message_queue){0};
        for (struct message *x; (x = message_pop(&all));)
            if (x != &m.head)
                message_push(&w->queue, x);
    }
}

void repair_world_views(struct repair_world *r, bool moved)
{
    struct schema *schema = control_view(r->nodes[0].machines.control)->schema;
    r->epoch++;
    for (int n = 0; n < REPAIR_NODES; n++) {
        struct member members[REPAIR_NODES];
        const struct token *owned[REPAIR_NODES];
        uint32_t counts[REPAIR_NODES], before[REPAIR_NODES];
        for (int i = 0; i < REPAIR_NODES; i++) {
            members[i] = (struct member){
                .number = (member_number)(i + 1),
                .host_id = id_of(i),
                .dc = bytes_str("datacenter1"),
                .rack = bytes_str("rack1"),
                .internode = {.ip = {127, 0, 0, (uint8_t)(i + 1)}, .ip_bytes = 4, .port = 7000},
                .up = i == n || !r->down[i],
                .down_since = r->down[i] && r->views[n] && !r->views[n]->members[i].up
                                  ? r->views[n]->members[i].down_since
                                  : r->nodes[n].now.mono,
                .is_local_dc = true};
            owned[i] = moved && i == 0 ? moved_tokens : tokens[i];
            counts[i] = 2;
            before[i] = r->joins && i == REPAIR_NODES - 1 ? 0 : counts[i];
        }
        struct view_input in = {.epoch = r->epoch,
                                .schema = schema,
                                .self = id_of(n),
                                .members = members,
                                .tokens = owned,
                                .tokens_count = before,
                                .next_tokens = r->joins ? owned : NULL,
                                .next_tokens_count = counts,
                                .members_count = REPAIR_NODES,
                                .before = r->views[n]};
        struct view *v;
        assert_int_equal(view_new(&in, &v, NULL), OK);
        give_view(&r->nodes[n], v);
        if (r->views[n])
            view_unref(r->views[n]);
        r->views[n] = v;
    }
    pump(r);
}

/* --- Start, stop, writing --------------------------------------------------------------------- */

void repair_world_start(struct repair_world *r, int rf)
{
    *r = (struct repair_world){.rf = rf};
    char text[256];
    for (int i = 0; i < REPAIR_NODES; i++) {
        world_start(&r->nodes[i]);
        r->nodes[i].node.host_id = id_of(i);
        r->nodes[i].remote = remote;
        r->nodes[i].remote_ctx = r;
        r->nodes[i].answered = answered;
        /* Each control takes itself for member 1 of a cluster of one. If it heard that this member
         * has missed writes, its new view would replace those of repair_world_views(). */
        for (int s = 0; s < WORLD_SHARDS; s++)
            r->nodes[i].shards[s].host.coord.hint_news = NULL;
    }
    client_open(&r->clients[0], &r->nodes[0], 1, 4);
    snprintf(text, sizeof text,
             "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
             "'replication_factor': %d}",
             rf);
    client_query(&r->clients[0], text);
    client_query(&r->clients[0], "CREATE TABLE k.t (a int, b int, v text, PRIMARY KEY (a, b))");
    client_query(&r->clients[0], "CREATE TABLE k.u (a int, b int, v text, PRIMARY KEY (a, b))");
    r->epoch = control_view(r->nodes[0].machines.control)->epoch;
    repair_world_views(r, false);
    for (int i = 1; i < REPAIR_NODES; i++)
        client_open(&r->clients[i], &r->nodes[i], 1, 4);
}

void repair_world_stop(struct repair_world *r)
{
    pump(r);
    for (int i = 0; i < REPAIR_NODES; i++)
        client_close(&r->clients[i]);
    pump(r);
    for (int i = 0; i < REPAIR_NODES; i++) {
        world_stop(&r->nodes[i]);
        view_unref(r->views[i]);
    }
}

void repair_world_query(struct repair_world *r, int node, const char *fmt, ...)
{
    char *text;
    va_list args;
    va_start(args, fmt);
    assert_true(vasprintf(&text, fmt, args) >= 0);
    va_end(args);
    client_query_send(&r->clients[node], text);
    pump(r);
    struct answer a = client_receive(&r->clients[node]);
    assert_true(a.arrived);
    if (a.e.opcode == OPCODE_ERROR)
        fail_msg("%.200s: %.*s", text, (int)a.body.n - 6, (const char *)a.body.p + 6);
    free(text);
}

void repair_world_only(struct repair_world *r, unsigned nodes)
{
    for (int i = 0; i < REPAIR_NODES; i++)
        r->cut[i] = !(nodes & 1u << i);
}

void repair_world_heal(struct repair_world *r)
{
    repair_world_only(r, ~0u);
}

/* --- Looking ---------------------------------------------------------------------------------- */

struct buf repair_world_rows(struct repair_world *r, int node, const char *table)
{
    static const struct slice whole[] = {{{(const uint8_t *)"", 0}, {(const uint8_t *)"\xff", 1}}};
    struct world *w = &r->nodes[node];
    const struct table *t = schema_table(r->views[node]->schema, bytes_str("k"), bytes_str(table));
    struct buf out = {0};
    for (int i = 0; i < WORLD_SHARDS; i++) {
        struct read_command c = {.table = t,
                                 .now_s = wall_s(w->now.wall),
                                 .is_range = true,
                                 .start = {INT64_MIN},
                                 .start_inclusive = true,
                                 .end = {INT64_MAX},
                                 .slices = whole,
                                 .slices_count = 1};
        struct read_position at = {0};
        struct read_budget budget = {.rows_max = 1000, .bytes_max = 1 << 20, .scanned_max = 100000};
        struct arena a;
        arena_init(&a, 0);
        for (bool more = true; more;) {
            uint64_t seq;
            struct buf chunk = {0};
            assert_int_equal(
                store_read(w->shards[i].store, &c, &at, &budget, &a, &chunk, &more, &seq), OK);
            buf_put_bytes(&out, buf_bytes(&chunk));
            buf_free(&chunk);
        }
        arena_free(&a);
    }
    return out;
}

bool repair_world_is_level(struct repair_world *r, const char *table)
{
    struct buf rows[REPAIR_NODES];
    bool level = true;
    for (int i = 0; i < REPAIR_NODES; i++)
        rows[i] = repair_world_rows(r, i, table);
    for (int i = 1; i < REPAIR_NODES; i++)
        level &= bytes_equal(buf_bytes(&rows[0]), buf_bytes(&rows[i]));
    for (int i = 0; i < REPAIR_NODES; i++)
        buf_free(&rows[i]);
    return level;
}

struct repairer *repair_world_repairer(struct repair_world *r, int node)
{
    return repairer_of(&r->nodes[node].shards[0]);
}

void repair_world_drain(struct repair_world *r, int node)
{
    for (uint16_t i = 0; i < WORLD_SHARDS; i++) {
        struct message *m = &r->drains[node][i];
        *m = (struct message){
            .from = ENDPOINT_LANE, .to = i, .verb = VERB_DRAIN, .needs_reply = true};
        message_push(&r->nodes[node].queue, m);
    }
    pump(r);
}

bool repair_world_is_drained(const struct repair_world *r, int node)
{
    for (int i = 0; i < WORLD_SHARDS; i++)
        if (!r->drains[node][i].is_reply)
            return false;
    return true;
}

/* --- Repairing -------------------------------------------------------------------------------- */

static void set_options(struct repair_options *o, struct arena *a, const char *text)
{
    struct fail fail = {.arena = a};
    repair_options_init(o, a);
    while (*text) {
        size_t n = strcspn(text, " "), k = strcspn(text, "=");
        assert_true(k < n);
        if (repair_options_set(o, bytes_of(text, k), bytes_of(text + k + 1, n - k - 1), &fail) !=
            OK)
            fail_msg("%.*s", BYTES_FMT(fail.message));
        text += n + (text[n] == ' ');
    }
}

uint32_t repair_world_begin(struct repair_world *r, int node, const char *options, char *text,
                            size_t text_bytes, err_t *err)
{
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    struct repair_options o;
    set_options(&o, &a, options);
    struct repairer_command c = {.keyspace = bytes_str("k"), .options = &o};
    uint32_t number;
    struct uuid id;
    struct bytes skipped;
    shard_begin_turn(&r->nodes[node].shards[0], r->nodes[node].now);
    *err = repairer_start(repair_world_repairer(r, node), &c, &number, &id, &skipped, &fail);
    snprintf(text, text_bytes, "%.*s", BYTES_FMT(*err == OK ? skipped : fail.message));
    arena_free(&a);
    pump(r);
    return number;
}

bool repair_world_info(struct repair_world *r, int node, uint32_t number, struct repair_end *out)
{
    if (!repairer_info(repair_world_repairer(r, node), number, &out->info))
        return false;
    snprintf(out->text, sizeof out->text, "%.*s", BYTES_FMT(out->info.error));
    out->number = number;
    return true;
}

struct repair_end repair_world_wait(struct repair_world *r, int node, uint32_t number, int64_t us)
{
    struct repair_end e = {0};
    for (; us > 0; us -= STEP_US) {
        assert_true(repair_world_info(r, node, number, &e));
        if (e.info.state != REPAIR_COMMAND_RUNNING)
            return e;
        repair_world_advance(r, STEP_US);
    }
    fail_msg("repair %u of node %d is not over: %zu of %zu sessions", number, node,
             e.info.sessions_ended, e.info.sessions_count);
    return e;
}

struct repair_end repair_world_repair(struct repair_world *r, int node, const char *options)
{
    struct repair_end e = {0};
    uint32_t number = repair_world_begin(r, node, options, e.text, sizeof e.text, &e.err);
    if (e.err != OK || number == 0)
        return e;
    return repair_world_wait(r, node, number, 300 * 1000000ll);
}

uint32_t repair_world_begin_copy(struct repair_world *r, int node, struct wall_us equal_until)
{
    struct arena a;
    struct repair_options o;
    uint32_t number;
    struct uuid id;
    struct bytes skipped;
    arena_init(&a, 0);
    repair_options_init(&o, &a);
    o.incremental = true;
    struct repairer_command c = {.keyspace = bytes_str("k"),
                                 .options = &o,
                                 .automatic = true,
                                 .move = MOVE_COPY,
                                 .equal_until = equal_until};
    shard_begin_turn(&r->nodes[node].shards[0], r->nodes[node].now);
    assert_int_equal(
        repairer_start(repair_world_repairer(r, node), &c, &number, &id, &skipped, NULL), OK);
    arena_free(&a);
    return number;
}

void repair_world_answer_muted(struct repair_world *r, int node, err_t err)
{
    for (uint32_t i = 0; i < r->muted_count; i++)
        message_reply(&r->nodes[node].queue, r->muted[i], err);
    r->muted_count = 0;
    memset(r->mute_repair, 0, sizeof r->mute_repair);
}
