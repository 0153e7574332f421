/* A peer that says anything, to a lane: before the handshake or after it, raw or (since nothing
 * gets past their checksums otherwise) as messages in valid frames; to the side that serves, whose
 * shards answer at once or late, and to the side that asked. What is asked is answered exactly
 * once, whatever comes.
 *
 * The first byte: 1 as messages in frames, 2 to the side that asked, 4 no handshake first, 8 shards
 * answer late, 16 LZ4, 32 control's lanes, whose link is shared; the second: size of the reads. */
#include "cql/base/list.h"
#include "server/internode/lane.h"
#include "server/internode/link_queue.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

enum { ASKED = 5, ENDPOINT_TEST = 100 };
enum { FRAMED = 1, TO_ASKER = 2, NO_HANDSHAKE = 4, LATE = 8, LZ4 = 16, CONTROL = 32 };

static void require(bool x)
{
    if (!x)
        abort();
}

static struct now now = {{1000000}, {1700000000000000}};
static const struct topology topology = {.shards = 4, .ignore_msb = 8};
static struct link_identity selves[2];
static struct view *views[2];

/* Once for all inputs. */
static void prepare(void)
{
    if (views[0])
        return;
    static struct member members[2];
    static const struct token tokens[2] = {{0}, {1000}};
    static const struct token *const of[2] = {&tokens[0], &tokens[1]};
    static const uint32_t counts[2] = {1, 1};
    for (int i = 0; i < 2; i++) {
        members[i] = (struct member){
            .number = (member_number)(i + 1),
            .host_id = {{(uint8_t)(i + 1)}},
            .dc = bytes_str("dc"),
            .rack = bytes_str("r"),
            .internode = {.ip = {127, 0, 0, (uint8_t)(i + 1)}, .ip_bytes = 4, .port = 7000},
            .up = true};
        selves[i] = (struct link_identity){.cluster_name = bytes_str("c"),
                                           .host_id = members[i].host_id,
                                           .address = members[i].internode};
    }
    for (int i = 0; i < 2; i++) {
        struct view_input in = {.epoch = 5,
                                .schema = schema_initial(),
                                .cluster_id = {{1}},
                                .self = members[i].host_id,
                                .members = members,
                                .tokens = of,
                                .tokens_count = counts,
                                .members_count = 2};
        require(view_new(&in, &views[i], NULL) == OK);
        schema_unref(in.schema);
    }
}

struct asked {
    struct message_write write, forwarded;
    struct message_write *forward;
    struct message_read read, scan;
    struct message_bytes metadata;
    struct read_command command, range;
    struct bytes key;
    struct slice slice;
    struct buf mutation;
    struct message_trace traces[3];
    unsigned back;
};

struct side {
    struct lane *lane;
    struct link *link;
    struct message_queue out, late;
    bool gone;
};

struct test {
    struct side sides[2]; /* the one that asks, the one that serves */
    struct asked asked;
    bool answer_late;
};

static void answer(struct side *s, struct message *m)
{
    if (m->verb == VERB_READ || m->verb == VERB_SCAN) {
        struct message_read *r = container_of(m, struct message_read, head);
        result_begin_partition(&r->result,
                               r->command->keys_count ? r->command->keys[0] : bytes_str("k"));
        op_put_end(&r->result);
        r->position.pk = arena_dup(&r->arena, r->position.pk);
        r->position.ck = arena_dup(&r->arena, r->position.ck);
    } else if (m->verb == VERB_WRITE) {
        struct message_write *w = container_of(m, struct message_write, head);
        require(mutation_validate(w->mutation) == OK);
    } else {
        buf_put_str(&container_of(m, struct message_bytes, head)->reply, "yes");
    }
    message_reply(&s->out, m, OK);
}

static void deliver(struct test *t, struct side *s)
{
    for (struct message *m; (m = message_pop(&s->out));) {
        if (m->to == ENDPOINT_LANE) {
            lane_message(s->lane, now, m, &s->out);
        } else if (m->is_reply) {
            require(m->to == ENDPOINT_TEST);
            t->asked.back++;
        } else if (!m->needs_reply && m->verb == VERB_GOSSIP) {
            message_bytes_free(container_of(m, struct message_bytes, head));
        } else if (!m->needs_reply) {
            message_free(m);
        } else if (t->answer_late) {
            message_push(&s->late, m);
        } else {
            answer(s, m);
        }
    }
}

static void receive(struct test *t, struct side *s, struct bytes in, size_t piece)
{
    while (in.n && !s->gone) {
        size_t n = in.n < piece ? in.n : piece;
        uint8_t *copy = malloc(n); /* its end is seen */
        require(copy != NULL);
        memcpy(copy, in.p, n);
        bool ok = lane_receive(s->lane, now, s->link, bytes_of(copy, n), &s->out);
        free(copy);
        in = bytes_skip(in, n);
        deliver(t, s);
        if (!ok) {
            lane_broke(s->lane, now, s->link, false, &s->out);
            s->gone = true;
        }
        deliver(t, s);
    }
}

/* Everything that one has to say, to the other, or to nobody. */
static void pass(struct test *t, int from, bool lose)
{
    struct side *s = &t->sides[from];
    for (struct bytes out; !s->gone && (out = link_output(s->link, now)).n;) {
        struct buf copy = {0};
        buf_put_bytes(&copy, out);
        link_sent(s->link, out.n);
        if (!lose)
            receive(t, &t->sides[!from], buf_bytes(&copy), SIZE_MAX);
        buf_free(&copy);
    }
}

static void ask(struct test *t)
{
    struct asked *a = &t->asked;
    struct side *s = &t->sides[0];
    struct message head = {.from = ENDPOINT_TEST,
                           .to = ENDPOINT_TOKEN,
                           .verb = VERB_WRITE,
                           .needs_reply = true,
                           .node = 2,
                           .deadline = {now.mono.us + 1000000}};
    const struct table *table =
        schema_table(views[0]->schema, bytes_str("system_traces"), bytes_str("events"));
    a->key = bytes_str("k");
    a->slice = (struct slice){bytes_str(""), bytes_of("\xff", 1)};
    mutation_begin(&a->mutation, table, (struct wall_us){1}, a->key);
    a->command = a->range = (struct read_command){
        .table = table, .keys = &a->key, .keys_count = 1, .slices = &a->slice, .slices_count = 1};
    a->range.is_range = true;
    a->range.keys_count = 0;
    a->forwarded = (struct message_write){.head = head, .mutation = buf_bytes(&a->mutation)};
    a->write = a->forwarded;
    a->forward = &a->forwarded;
    a->write.forward = &a->forward;
    a->write.forward_count = 1;
    a->write.head.trace = &a->traces[0];
    a->forwarded.head.trace = &a->traces[1];
    lane_send(s->lane, now, &a->write.head, &s->out);
    a->read = (struct message_read){.head = head, .command = &a->command};
    a->read.head.verb = VERB_READ;
    a->read.digest_wanted = true;
    lane_send(s->lane, now, &a->read.head, &s->out);
    a->scan = (struct message_read){.head = head, .command = &a->range};
    a->scan.head.verb = VERB_SCAN;
    a->scan.budget.marks = &a->scan.marks;
    a->scan.head.trace = &a->traces[2];
    lane_send(s->lane, now, &a->scan.head, &s->out);
    a->metadata = (struct message_bytes){.head = head};
    a->metadata.head.verb = VERB_METADATA;
    lane_send(s->lane, now, &a->metadata.head, &s->out);
}

static void asked_free(struct asked *a)
{
    buf_free(&a->mutation);
    free(a->write.loss);
    free(a->forwarded.loss);
    buf_free(&a->scan.result);
    buf_free(&a->scan.marks);
    buf_free(&a->read.result);
    buf_free(&a->metadata.reply);
    arena_free(&a->scan.arena);
    arena_free(&a->read.arena);
}

/* Pieces of a length be16 each, as messages of one frame. */
static void frame(struct bytes in, struct buf *out)
{
    size_t at = out->n;
    buf_extend(out, FRAME_HEADER);
    while (in.n >= 2) {
        size_t n = load_be16(in.p);
        in = bytes_skip(in, 2);
        n = n < in.n ? n : in.n;
        buf_be32(out, (uint32_t)n);
        buf_put(out, in.p, n);
        in = bytes_skip(in, n);
    }
    frame_put_header(out->p + at, 0,
                     bytes_of(out->p + at + FRAME_HEADER, out->n - at - FRAME_HEADER));
}

static void begin(struct test *t, uint8_t how)
{
    for (int i = 0; i < 2; i++) {
        struct lane_options o = {.endpoint = ENDPOINT_LANE,
                                 .is_control = how & CONTROL,
                                 .topology = &topology,
                                 .self = &selves[i],
                                 .queue_bytes_max = 1 << 20,
                                 .inbound_bytes_max = 1 << 20,
                                 .held_max = 16,
                                 .compress = how & LZ4 ? LANE_COMPRESS_ALL : LANE_COMPRESS_DC,
                                 .connect_us = 1000000,
                                 .seed = 1};
        t->sides[i].lane = lane_new(&o);
        lane_set_view(t->sides[i].lane, now, views[i], &t->sides[i].out);
    }
    t->answer_late = how & LATE;
    ask(t);
    t->sides[0].link = lane_next_dial(t->sides[0].lane, now);
    t->sides[1].link = lane_accept(t->sides[1].lane, now);
    require(t->sides[0].link && t->sides[1].link);
    lane_connected(t->sides[0].lane, now, t->sides[0].link);
    if (!(how & NO_HANDSHAKE)) {
        pass(t, 0, false); /* the hello */
        if (link_state(t->sides[1].link) == LINK_OPEN && !(how & TO_ASKER))
            return;
        pass(t, 1, false);
        pass(t, 0, true); /* the fuzzer answers */
    }
}

static void end(struct test *t)
{
    for (int i = 0; i < 2; i++) {
        struct side *s = &t->sides[i];
        deliver(t, s);
        for (struct message *m; (m = message_pop(&s->late));)
            answer(s, m);
        deliver(t, s);
        if (!s->gone) {
            pass(t, i, true);
            lane_broke(s->lane, now, s->link, false, &s->out);
        }
        lane_shut(s->lane, now, &s->out);
        deliver(t, s);
        lane_free(s->lane);
    }
    require(t->asked.back == ASKED);
    asked_free(&t->asked);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    if (n < 2)
        return 0;
    prepare();
    uint8_t how = data[0];
    size_t piece = data[1] ? data[1] : SIZE_MAX;
    struct bytes in = bytes_of(data + 2, n - 2);
    struct test t = {0};
    struct buf framed = {0};
    begin(&t, how);
    if (how & FRAMED) {
        frame(in, &framed);
        in = buf_bytes(&framed);
    }
    receive(&t, &t.sides[!(how & TO_ASKER)], in, piece);
    buf_free(&framed);
    end(&t);
    return 0;
}
