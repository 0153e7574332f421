// See internode_ends.h.
#include "tests/unit/run/internode_ends.h"

#include "cql/base/list.h"
#include "server/os/log.h"
#include "server/run/internode_keys.h"
#include "server/run/socket_address.h"
#include "server/run/thread.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

struct ev_loop *ev;
struct now now;
struct end ends[2];
struct message_queue back;
static const struct topology topology = {.shards = 1, .ignore_msb = 8};

static void deliver(void *ctx, struct message_queue *q)
{
    struct end *n = ctx;
    for (struct message *m; (m = message_pop(q));)
        message_push(&n->in, m);
}

static void adopt(void *ctx, uint16_t lane, int fd)
{
    struct end *n = ctx;
    n->lane_asked = lane;
    n->adopted++;
    internode_adopt(n->internode, fd);
}

static struct address loopback(uint16_t port)
{
    return (struct address){.ip = {127, 0, 0, 1}, .ip_bytes = 4, .port = port};
}

static void setup_node(int i, struct internode_keys *keys)
{
    struct end *n = &ends[i];
    struct fail fail = {0};
    *n = (struct end){.keys = keys};
    assert_int_equal(internode_listen(loopback(0), NEWCOMERS_MAX, adopt, n, &n->listener, &fail),
                     OK);
    n->self = (struct link_identity){.cluster_name = bytes_str("c"),
                                     .host_id = {{(uint8_t)(i + 1)}},
                                     .address = loopback(internode_listener_port(n->listener))};
    struct internode_options o = {
        .ev = ev,
        .now = &now,
        .lane = {.endpoint = (uint16_t)(ENDPOINT_LANE + i),
                 .is_control = true,
                 .topology = &topology,
                 .self = &n->self,
                 .queue_bytes_max = 1 << 20,
                 .inbound_bytes_max = 1 << 20,
                 .held_max = 10,
                 .connect_us = 2 * SECOND,
                 .seed = 1},
        .bind = loopback(0),
        .deliver = deliver,
        .ctx = n,
        .keys = keys,
        .newcomers_max = NEWCOMERS_MAX,
    };
    n->internode = internode_new(&o);
    internode_listener_start(n->listener, ev);
}

void setup_ends(struct internode_keys *a, struct internode_keys *b)
{
    log_set_level(LOG_LEVEL_ERROR);
    ev = ev_loop_new(EVFLAG_NOENV);
    now = thread_clocks();
    back = (struct message_queue){0};
    setup_node(0, a);
    setup_node(1, b);
}

int setup(void **state)
{
    (void)state;
    setup_ends(NULL, NULL);
    return 0;
}

static void deliver_all(void)
{
    for (int i = 0; i < 2; i++)
        for (struct message *m; (m = message_pop(&ends[i].in));) {
            if (m->to >= ENDPOINT_LANE && m->to < ENDPOINT_LANE + 2) {
                struct end *to = &ends[m->to - ENDPOINT_LANE];
                struct message_queue out = {0};
                lane_message(internode_lane(to->internode), now, m, &out);
                deliver(to, &out);
            } else if (m->is_reply) {
                message_push(&back, m);
            } else {
                struct message_bytes *b = container_of(m, struct message_bytes, head);
                assert_int_equal(m->to, ENDPOINT_CONTROL);
                buf_put_str(&b->reply, "you said ");
                buf_put_bytes(&b->reply, buf_bytes(&b->request));
                message_reply(&ends[i].in, m, OK);
            }
        }
}

void turn(void)
{
    deliver_all();
    internode_end_turn(ends[0].internode);
    internode_end_turn(ends[1].internode);
    deliver_all();
    ev_run(ev, EVRUN_NOWAIT);
    now = thread_clocks();
}

struct message *wait_for_reply(void)
{
    for (struct mono_us until = {now.mono.us + 20 * SECOND}; now.mono.us < until.us;) {
        turn();
        struct message *m = message_pop(&back);
        if (m)
            return m;
    }
    fail_msg("no reply");
    return NULL;
}

int teardown(void **state)
{
    (void)state;
    internode_stop(ends[0].internode);
    internode_stop(ends[1].internode);
    turn();
    for (int i = 0; i < 2; i++) {
        internode_free(ends[i].internode);
        internode_listener_free(ends[i].listener);
        internode_keys_free(ends[i].keys);
    }
    ev_loop_destroy(ev);
    return 0;
}

void send_message(struct message *m)
{
    struct message_queue back_at_once = {0};
    lane_send(internode_lane(ends[0].internode), now, m, &back_at_once);
    deliver(&ends[0], &back_at_once);
}

void ask(struct message_bytes *m, struct address to, const char *text)
{
    *m = (struct message_bytes){.head = {.from = ENDPOINT_TEST,
                                         .to = ENDPOINT_CONTROL,
                                         .verb = VERB_METADATA,
                                         .needs_reply = true,
                                         .node = NODE_BY_ADDRESS,
                                         .deadline = {now.mono.us + 10 * SECOND}},
                                .to_address = to};
    buf_put_str(&m->request, text);
    send_message(&m->head);
}

void ask_free(struct message_bytes *m)
{
    buf_free(&m->request);
    buf_free(&m->reply);
}
