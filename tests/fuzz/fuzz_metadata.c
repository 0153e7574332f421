// Bytes from peers and from a disk as the metadata log takes them: a node of three with a change of
// its own under way hears requests and answers, time passes, and the node starts again from what it
// wrote. It must stay sound: what it writes down it can read, its state's bytes decode to the same
// state. The input is a run of steps: kind (u8), length (varint), bytes.
#include "cql/base/buf.h"
#include "cql/schema/change.h"
#include "server/cluster/metadata/metadata.h"

#include <stdlib.h>

enum { KEYS_MAX = 64, BEGUN_EPOCH = 4 };

struct item {
    char key[32];
    struct buf value;
};

struct disk {
    struct item items[KEYS_MAX];
    size_t count;
};

struct node {
    struct metadata *m;
    struct disk disk;
    struct now now;
    uint64_t ids[64]; // of requests sent
    size_t ids_count;
    int open;     // proposals without an outcome
    bool touched; // is perhaps not as it began
};

static struct disk begun; // of a cluster of three
static struct uuid cluster_id;
// Nearly all that an input costs is making the built-in tables of the schema that is decoded: a
// node that heard nothing but nonsense serves the next input too.
static struct node kept;

static void require(bool x)
{
    if (!x)
        abort();
}

static err_t persist(void *ctx, struct bytes key, struct bytes value)
{
    struct node *n = ctx;
    size_t i = 0;
    n->touched = true;
    while (i < n->disk.count && !bytes_equal_str(key, n->disk.items[i].key))
        i++;
    if (i == n->disk.count) {
        require(i < KEYS_MAX && key.n < sizeof n->disk.items[i].key);
        n->disk.items[i] = (struct item){0};
        memcpy(n->disk.items[i].key, key.p, key.n);
        n->disk.count++;
    }
    n->disk.items[i].value.n = 0;
    buf_put_bytes(&n->disk.items[i].value, value);
    return OK;
}

static err_t load(void *ctx, struct bytes key, struct arena *a, struct bytes *value)
{
    struct node *n = ctx;
    *value = BYTES_NULL;
    for (size_t i = 0; i < n->disk.count; i++)
        if (bytes_equal_str(key, n->disk.items[i].key))
            *value = arena_dup(a, buf_bytes(&n->disk.items[i].value));
    return OK;
}

static struct uuid host(uint8_t i)
{
    return (struct uuid){{0xAB, i}};
}

static struct address address(uint8_t i)
{
    return (struct address){.ip = {127, 0, 0, i}, .ip_bytes = 4, .port = 7000};
}

static void start(struct node *n)
{
    struct metadata_options o = {.host_id = host(1),
                                 .cluster_name = bytes_str("test"),
                                 .seed = 1,
                                 .attempt_us = 1000000,
                                 .proposal_us = 10000000,
                                 .voter_down_us = 600000000,
                                 .persist = persist,
                                 .persist_ctx = n,
                                 .features = FEATURES_KNOWN};
    require(metadata_open(&o, load, n, NULL, &n->m, NULL) == OK);
    n->ids_count = 0;
    n->open = 0;
    for (uint8_t i = 2; i <= 3; i++) {
        struct uuid id = host(i);
        metadata_set_address(n->m, &id, address(i), true);
    }
    struct metadata_send s; // they know of no earlier life of it
    while (metadata_next_send(n->m, &s))
        metadata_reply(n->m, n->now, s.id, OK, bytes_of("\x01\x0a\x00", 3));
}

static void check_state(struct bytes b)
{
    struct metadata_state *s;
    if (metadata_state_decode(b, &s, NULL) != OK)
        return;
    struct buf once = {0}, twice = {0};
    metadata_state_encode(s, &once);
    metadata_state_unref(s);
    require(metadata_state_decode(buf_bytes(&once), &s, NULL) == OK);
    metadata_state_encode(s, &twice);
    require(bytes_equal(buf_bytes(&once), buf_bytes(&twice)));
    metadata_state_unref(s);
    buf_free(&once);
    buf_free(&twice);
}

static void pump(struct node *n)
{
    struct metadata_send s;
    struct metadata_event e;
    while (metadata_next_send(n->m, &s))
        if (n->ids_count < sizeof n->ids / sizeof *n->ids)
            n->ids[n->ids_count++] = s.id;
    while (metadata_next_event(n->m, &e))
        n->open -= e.kind == METADATA_OUTCOME;
    require(n->open >= 0);
}

static err_t change(void *tag, struct schema *base, struct now now, struct schema **out)
{
    (void)tag;
    (void)now;
    struct option_pair pairs[] = {{bytes_str("class"), bytes_str("SimpleStrategy")},
                                  {bytes_str("replication_factor"), bytes_str("1")}};
    struct schema_property p = {
        .name = bytes_str("replication"), .is_map = true, .map = {pairs, 2}};
    struct schema_properties with = {&p, 1};
    struct bytes dc = bytes_str("dc1");
    struct schema_env env = {.datacenters = &dc, .datacenters_count = 1, .nodes_count = 9};
    struct schema_change c = {0};
    TRY(schema_create_keyspace(base, bytes_str("ks"), true, &with, &env, &c, NULL));
    *out = c.schema;
    return OK;
}

static void join(struct node *n, uint8_t i)
{
    struct buf b = {0}, reply = {0};
    struct uuid id = host(i);
    uint64_t later;
    buf_u8(&b, 1);
    buf_u8(&b, 5); // JOIN
    buf_put(&b, (uint8_t[16]){0}, 16);
    buf_be16(&b, FEATURES_KNOWN);
    buf_lstr(&b, bytes_str("test"));
    buf_put(&b, id.b, sizeof id.b);
    buf_be16(&b, 7000);
    buf_lstr(&b, bytes_of(address(i).ip, 4));
    buf_lstr(&b, bytes_str("dc1"));
    buf_lstr(&b, bytes_str("r1"));
    buf_varint(&b, 1);
    buf_varint(&b, 4);
    buf_u8(&b, 0);
    require(metadata_request(n->m, n->now, buf_bytes(&b), &reply, &later) == OK && later == 1);
    pump(n);
    buf_free(&b);
    buf_free(&reply);
}

static void make_cluster(void)
{
    struct node n = {0};
    struct token tokens[] = {{-5000}, {0}, {5000}, {7000}};
    start(&n);
    require(metadata_found(n.m, n.now, bytes_str("dc1"), bytes_str("r1"), tokens, 4, NULL) == OK);
    join(&n, 2);
    metadata_free(n.m);
    start(&n); // its numbers of answers begin anew
    join(&n, 3);
    require(metadata_current(n.m)->epoch == BEGUN_EPOCH &&
            metadata_current(n.m)->voters_count == 3);
    cluster_id = metadata_current(n.m)->cluster_id;
    metadata_free(n.m);
    begun = n.disk;
}

static void request(struct node *n, struct bytes b)
{
    struct buf reply = {0};
    uint64_t later;
    err_t err = metadata_request(n->m, n->now, b, &reply, &later);
    n->touched |= err != ERR_CORRUPT;
    require(err == OK || (err == ERR_CORRUPT && reply.n == 0));
    require(err != OK || reply.n || later);
    buf_free(&reply);
}

// kind and body of a request, with the header that a fuzzer would have to guess.
static void request_of_member(struct node *n, struct bytes b)
{
    struct buf whole = {0};
    buf_u8(&whole, 1);
    buf_u8(&whole, b.n ? b.p[0] : 0);
    buf_put(&whole, cluster_id.b, sizeof cluster_id.b);
    buf_be16(&whole, 2);
    buf_put_bytes(&whole, b.n ? bytes_skip(b, 1) : b);
    request(n, buf_bytes(&whole));
    buf_free(&whole);
}

static void restart(struct node *n)
{
    uint64_t epoch = metadata_current(n->m)->epoch;
    metadata_free(n->m);
    start(n);
    require(metadata_current(n->m)->epoch == epoch);
}

static void step(struct node *n, uint8_t kind, struct bytes b)
{
    n->touched |= kind % 8 == 2 || kind % 8 > 3;
    switch (kind % 8) {
    case 0: request(n, b); break;
    case 1: request_of_member(n, b); break;
    case 2:
        if (n->ids_count)
            metadata_reply(n->m, n->now, n->ids[--n->ids_count], OK, b);
        break;
    case 3: check_state(b); break;
    case 4:
        n->now.mono.us += b.n * 100000;
        metadata_tick(n->m, n->now);
        break;
    case 5:
        n->open++;
        metadata_propose(n->m, n->now, (struct metadata_proposal){.change = change});
        break;
    case 6: restart(n); break;
    default:
        if (b.n)
            metadata_recover(n->m, n->now, b.p[0] % 2);
        else
            metadata_catch_up(n->m, n->now, address(2), 1000);
    }
    pump(n);
}

static void begin(struct node *n)
{
    *n = (struct node){.disk.count = begun.count};
    for (size_t i = 0; i < begun.count; i++) {
        n->disk.items[i] = begun.items[i];
        n->disk.items[i].value = (struct buf){0};
        buf_put_bytes(&n->disk.items[i].value, buf_bytes(&begun.items[i].value));
    }
    start(n);
    n->touched = false;
}

static void end(struct node *n)
{
    if (metadata_current(n->m)->epoch != BEGUN_EPOCH) {
        struct buf state = {0};
        metadata_state_encode(metadata_current(n->m), &state);
        check_state(buf_bytes(&state));
        buf_free(&state);
    }
    metadata_free(n->m);
    n->m = NULL;
    for (size_t i = 0; i < n->disk.count; i++)
        buf_free(&n->disk.items[i].value);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (begun.count == 0)
        make_cluster();
    if (kept.m == NULL)
        begin(&kept);
    struct cur c = cur_of(bytes_of(data, size));
    while (!cur_at_end(&c)) {
        uint8_t kind = cur_u8(&c);
        struct bytes b = cur_lstr(&c);
        if (!cur_ok(&c))
            break;
        step(&kept, kind, b);
    }
    if (kept.touched)
        end(&kept);
    return 0;
}
