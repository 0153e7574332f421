/* The two sides of a repair session, each told anything. The first byte: 0: what follows are
 * requests to a participant (length u16, bytes), which has a session under way; 1: answers to a
 * session of two participants (err u8, length u16, bytes); 2: both machines talk to each other, and
 * what follows are the answers of shards. Every request is answered, every session ends, and what
 * decodes is the same when it is written again. */
#include "repair/replica.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

enum { STEPS_MAX = 3000 };

static void require(bool x)
{
    if (!x)
        abort();
}

static struct schema *schema;
static const struct table *table;
static struct now now;
static const struct repair_range ranges[] = {{{-1000}, {1ll << 50}}, {{1ll << 60}, TOKEN_MAX}};
static const uint16_t participants[] = {1, 2};

static void prepare(void)
{
    if (schema == NULL)
        schema = schema_initial();
    table = schema_table(schema, bytes_str("system_distributed"), bytes_str("repair_history"));
    require(table != NULL);
    now = (struct now){{1000000}, {1700000000000000}};
}

static struct repair_session *session_new(uint8_t flags)
{
    return repair_session_new(
        &(struct repair_session_options){.id = {{1}},
                                         .schema = schema,
                                         .table = table,
                                         .ranges = ranges,
                                         .ranges_count = 2,
                                         .participants = participants,
                                         .participants_count = 2,
                                         .all_replicas = flags & 1,
                                         .preview = flags & 2,
                                         .full = flags & 4,
                                         .since_us = {flags & 8, flags >> 2 & 4},
                                         .receiver.shards = flags >> 6 & 1,
                                         .memory_max = 100000,
                                         .request_us = 1000000});
}

static struct bytes take(struct cur *in)
{
    uint16_t n = cur_be16(in);
    if (n > cur_left(in))
        n = (uint16_t)cur_left(in);
    return cur_take(in, n);
}

static void decode(struct bytes request)
{
    struct arena a;
    struct repair_message m, again;
    struct buf out = {0}, twice = {0};
    arena_init(&a, 0);
    if (repair_message_decode(request, &a, &m) == OK) {
        repair_message_put(&out, &m);
        require(repair_message_decode(buf_bytes(&out), &a, &again) == OK);
        repair_message_put(&twice, &again);
        require(bytes_equal(buf_bytes(&out), buf_bytes(&twice)));
    }
    buf_free(&out);
    buf_free(&twice);
    arena_free(&a);
}

/* A shard says what the input says; sums and counts are as many as were asked for, as a driver's
 * are. */
static void answer(const struct repair_ask *ask, struct cur *in, struct buf *reply)
{
    struct tree_sum sums[REPAIR_SUMS_MAX] = {0};
    struct repair_answer a = {.err = OK, .sums = sums};
    if (ask->kind != ASK_TABLES)
        for (size_t i = 0; i < repair_ask_sums(ask); i++)
            sums[i].low = cur_u8(in) & 3;
    if (ask->kind == ASK_ENTRIES) {
        a.more = cur_u8(in) & 1;
        a.position = take(in);
        a.bytes = take(in);
    }
    if (ask->kind == ASK_ROWS) {
        a.done = cur_u8(in) % ask->keys_count + 1;
        a.bytes = take(in);
    }
    repair_replica_answer(ask, &a, reply);
}

static err_t request_one(struct repair_replica *r, struct bytes request, struct cur *in,
                         struct buf *reply)
{
    struct repair_ask ask;
    err_t err;
    enum repair_step step = repair_replica_request(r, now, 1, schema, request, &ask, &err, reply);
    if (step == REPLICA_ASK)
        answer(&ask, in, reply);
    if (step == REPLICA_START)
        repair_replica_finished(r, &ask.session, ask.kind, OK);
    return err;
}

static struct repair_replica *replica_new(void)
{
    return repair_replica_new(
        &(struct repair_replica_options){.lease_us = 60000000, .sessions_max = 2});
}

static void release_all(struct repair_replica *r)
{
    struct repair_ask ask;
    now.mono.us += 100000000;
    while (repair_replica_expired(r, now, &ask))
        ;
    require(repair_replica_deadline(r).us == MONO_NEVER.us);
    repair_replica_free(r);
}

static void requests(struct cur in)
{
    struct repair_replica *r = replica_new();
    while (!cur_at_end(&in)) {
        struct bytes request = take(&in);
        struct buf reply = {0};
        decode(request);
        (void)request_one(r, request, &in, &reply);
        buf_free(&reply);
    }
    release_all(r);
}

static void answers(struct cur in)
{
    struct repair_session *s = session_new(cur_u8(&in));
    struct repair_request q;
    for (int i = 0; i < STEPS_MAX && !repair_session_is_over(s); i++) {
        if (cur_at_end(&in))
            repair_session_cancel(s);
        while (repair_session_next(s, now, &q)) {
            static const err_t errs[] = {OK, OK, OK, OK, ERR_BUSY, ERR_TIMED_OUT, ERR_LOST};
            err_t err = errs[cur_u8(&in) % 7];
            repair_session_reply(s, now, q.slot, err, take(&in));
        }
        now.mono.us += 500000;
    }
    require(repair_session_is_over(s));
    repair_session_free(s);
}

static void talk(struct cur in)
{
    struct repair_session *s = session_new(cur_u8(&in));
    struct repair_replica *r[] = {replica_new(), replica_new()};
    struct repair_request q;
    for (int i = 0; i < STEPS_MAX && !repair_session_is_over(s); i++) {
        if (cur_at_end(&in))
            repair_session_cancel(s);
        while (repair_session_next(s, now, &q)) {
            struct buf reply = {0};
            err_t err = OK;
            if (!q.is_write)
                err = request_one(r[q.participant - 1], q.body, &in, &reply);
            else
                require(mutation_validate(q.body) == OK);
            repair_session_reply(s, now, q.slot, err, buf_bytes(&reply));
            buf_free(&reply);
        }
        now.mono.us += 500000;
    }
    require(repair_session_is_over(s));
    repair_session_free(s);
    release_all(r[0]);
    release_all(r[1]);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct cur in = cur_of(bytes_of(data, n));
    prepare();
    switch (cur_u8(&in) % 3) {
    case 0: requests(in); break;
    case 1: answers(in); break;
    default: talk(in); break;
    }
    return 0;
}
