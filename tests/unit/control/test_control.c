/* Several nodes' controls in one thread, without shards: each view is taken over at once, and
 * messages between nodes arrive after a millisecond of virtual time, or not at all. Founding,
 * joining, schema changes from several nodes at once, deaths and returns; and two datacenters that
 * are far apart. */
#include "server/control/control_priv.h"
#include "tests/aborts.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { NODES_MAX = 6, SHARDS = 2, KEYS_MAX = 600, LATENCY_US = 1000 };

struct kept {
    struct bytes key, value;
};

struct member_node {
    uint64_t unreached; /* a bit for each node that has refused it since it was last reached */
    struct node node;
    struct control *control;
    bool running, silent; /* silent: hangs; nothing reaches or leaves it */
    bool full;            /* its disk is */
    bool takes_snapshots;
    struct kept kept[KEYS_MAX];
    size_t kept_count;
    struct token tokens[4];
    uint64_t views;
    char told[400]; /* events of nodes, as its clients get them */
    enum internode_trust trust;
    uint32_t key_mark;
    const char *superuser; /* a hash: it wants one */
    uint8_t disks;         /* that it has lost: each time it is another node */
    uint8_t copy_of;       /* 1 + the node whose disk it has a copy of; 0: its own */
};

/* On its way to another node, or back. */
struct flight {
    struct flight *next;
    struct mono_us at;
    size_t to;
    struct message_bytes *original; /* of a request and of its answer */
    struct message_bytes copy;      /* what the receiver is given */
    size_t from;
};

struct cluster {
    struct arena arena;
    struct member_node nodes[NODES_MAX];
    size_t count;
    struct now now;
    struct flight *flights; /* in the order of their arrival */
    int64_t far_us; /* one way to the other datacenter, which every second node is of; 0: one */
    uint64_t generation;
    size_t seeds_count; /* 0: one */
    bool own_first;     /* each seed has itself as the first one */
};

/* --- Disks ------------------------------------------------------------------------------------ */

static struct bytes bytes_copy(struct bytes b)
{
    uint8_t *p = malloc(b.n + 1);
    if (b.n)
        memcpy(p, b.p, b.n);
    return bytes_of(p, b.n);
}

static err_t persist(void *ctx, struct bytes key, struct bytes value)
{
    struct member_node *n = ctx;
    size_t i = 0;
    if (n->full)
        return ERR_DISK_FULL;
    while (i < n->kept_count && !bytes_equal(n->kept[i].key, key))
        i++;
    if (i == n->kept_count) {
        assert_true(i < KEYS_MAX);
        n->kept[n->kept_count++].key = bytes_copy(key);
    } else {
        free((void *)n->kept[i].value.p);
    }
    n->kept[i].value = bytes_copy(value);
    return OK;
}

static err_t load(void *ctx, struct bytes key, struct arena *a, struct bytes *value)
{
    struct member_node *n = ctx;
    for (size_t i = 0; i < n->kept_count; i++)
        if (bytes_equal(n->kept[i].key, key)) {
            *value = arena_dup(a, n->kept[i].value);
            return OK;
        }
    *value = BYTES_NULL;
    return OK;
}

/* --- Network ---------------------------------------------------------------------------------- */

static size_t node_at(const struct cluster *c, struct address a)
{
    for (size_t i = 0; i < c->count; i++)
        if (address_equal(c->nodes[i].node.internode, a))
            return i;
    fail_msg("nobody lives there");
    return 0;
}

static void launch(struct cluster *c, struct flight *f)
{
    bool is_far = f->from % 2 != f->to % 2;
    f->at.us = c->now.mono.us + LATENCY_US + (is_far ? c->far_us : 0);
    struct flight **p = &c->flights;
    while (*p && (*p)->at.us <= f->at.us)
        p = &(*p)->next;
    f->next = *p;
    *p = f;
}

/* What a client of this node that registered for events of nodes is told. */
static void hear(struct member_node *n, const struct message_view *v)
{
    static const char *const names[] = {[VIEW_UP] = "UP",
                                        [VIEW_DOWN] = "DOWN",
                                        [VIEW_NEW_NODE] = "NEW_NODE",
                                        [VIEW_REMOVED_NODE] = "REMOVED_NODE"};
    size_t used = strlen(n->told);
    for (uint32_t i = 0; i < v->events_count; i++) {
        const struct view_event *e = &v->events[i];
        if (e->kind != VIEW_SCHEMA)
            used += (size_t)snprintf(n->told + used, sizeof n->told - used, "%s %d; ",
                                     names[e->kind], e->native.ip[3]);
        assert_true(used < sizeof n->told);
    }
}

static void carry(struct cluster *c, size_t from)
{
    struct member_node *n = &c->nodes[from];
    for (struct message *m; (m = message_pop(&n->control->out));) {
        if (m->verb == VERB_VIEW) {
            n->views++;
            if (m->to == 0)
                hear(n, container_of(m, struct message_view, head));
            struct message_queue back = {0};
            message_reply(&back, m, OK);
            control_message(n->control, c->now, m);
            continue;
        }
        if (m->verb == VERB_MOVED || m->verb == VERB_PULSE)
            continue;
        /* Answered: the test looks at it, or control has asked itself */
        if (m->verb == VERB_CHANGE) {
            if (m->to == ENDPOINT_CONTROL)
                control_message(n->control, c->now, m);
            continue;
        }
        struct message_bytes *b = container_of(m, struct message_bytes, head);
        if (m->is_reply) {
            struct flight *f = container_of(b, struct flight, copy);
            size_t to = f->from;
            f->from = from;
            f->to = to;
            launch(c, f);
            continue;
        }
        struct flight *f = calloc(1, sizeof *f);
        f->from = from;
        f->to = node_at(c, b->to_address);
        f->original = m->needs_reply ? b : NULL;
        f->copy.head = *m;
        f->copy.head.node = MEMBER_NONE;
        f->copy.from_address = n->node.internode;
        buf_put_bytes(&f->copy.request, buf_bytes(&b->request));
        if (!m->needs_reply)
            message_bytes_free(b);
        launch(c, f);
    }
}

static void give_up(struct cluster *c, struct flight *f, size_t asker, err_t err)
{
    struct message_bytes *b = f->original;
    struct member_node *n = &c->nodes[asker];
    buf_free(&f->copy.request);
    buf_free(&f->copy.reply);
    free(f);
    if (b) {
        struct message_queue back = {0};
        message_reply(&back, &b->head, err);
        control_message(n->control, c->now, &b->head);
    }
    carry(c, asker);
}

static void arrive(struct cluster *c, struct flight *f)
{
    struct member_node *to = &c->nodes[f->to];
    bool is_reply = f->copy.head.is_reply;
    size_t asker = is_reply ? f->to : f->from;
    if (!to->running) { /* asked, and nobody is there */
        control_unreached(c->nodes[asker].control, c->now, to->node.internode, true);
        c->nodes[asker].unreached |= 1ull << f->to;
        give_up(c, f, asker, ERR_LOST);
        return;
    }
    if (to->silent || c->nodes[f->from].silent) {
        give_up(c, f, asker, ERR_TIMED_OUT);
        return;
    }
    if (is_reply) {
        buf_put_bytes(&f->original->reply, buf_bytes(&f->copy.reply));
        give_up(c, f, asker, f->copy.head.err);
        return;
    }
    struct member_node *from = &c->nodes[asker];
    if (from->running && from->unreached >> f->to & 1) {
        from->unreached &= ~(1ull << f->to);
        control_reached(from->control, c->now, to->node.internode, &to->node.host_id);
        carry(c, asker);
    }
    if (f->copy.head.verb == VERB_GOSSIP) {
        struct message_bytes *b = calloc(1, sizeof *b); /* the receiver frees it */
        *b = f->copy;
        free(f);
        control_message(to->control, c->now, &b->head);
    } else {
        control_message(to->control, c->now, &f->copy.head);
    }
    carry(c, (size_t)(to - c->nodes));
}

static void step(struct cluster *c, int64_t us)
{
    struct mono_us until = {c->now.mono.us + us};
    while (c->now.mono.us < until.us) {
        c->now.mono.us += 500;
        c->now.wall.us += 500;
        while (c->flights && c->flights->at.us <= c->now.mono.us) {
            struct flight *f = c->flights;
            c->flights = f->next;
            arrive(c, f);
        }
        for (size_t i = 0; i < c->count; i++) {
            struct member_node *n = &c->nodes[i];
            if (!n->running || n->silent || control_deadline(n->control).us > c->now.mono.us)
                continue;
            control_tick(n->control, c->now);
            carry(c, i);
        }
    }
}

/* --- Nodes ------------------------------------------------------------------------------------ */

static struct address address_of(size_t i)
{
    return (struct address){.ip = {127, 0, 0, (uint8_t)(i + 1)}, .ip_bytes = 4, .port = 7000};
}

static const struct address *seeds(void)
{
    static struct address a[2];
    a[0] = address_of(0);
    a[1] = address_of(1);
    return a;
}

static void start(struct cluster *c, size_t i)
{
    struct member_node *n = &c->nodes[i];
    struct bytes dc = bytes_str(c->far_us && i % 2 ? "dc2" : "dc1");
    n->node = (struct node){
        .job_threads = {.flush = 1, .merge = 1},
        .topology = {.shards = SHARDS, .ignore_msb = 8, .local_dc = dc},
        .limits = {.truncate_timeout_us = 5000000},
        .cluster_name = bytes_str("test"),
        .data_center = dc,
        .rack = bytes_str("rack1"),
        .release_version = bytes_str("5.0.0"),
        .internode = address_of(i),
        .native = address_of(i),
        .own_tokens = n->tokens,
        .own_tokens_count = 4,
    };
    n->node.native.port = 9042;
    n->node.host_id.b[0] = n->copy_of ? n->copy_of : (uint8_t)(i + 1);
    n->node.host_id.b[1] = n->disks;
    for (int k = 0; k < 4; k++)
        n->tokens[k].value = (k - 2) * (INT64_C(1) << 61) + 12345;
    static const struct address turned[] = {{{127, 0, 0, 2}, 4, 0, 7000},
                                            {{127, 0, 0, 1}, 4, 0, 7000}};
    struct control_options o = {
        .node = &n->node,
        .seeds = c->own_first && i == 1 ? turned : seeds(),
        .seeds_count = c->seeds_count ? c->seeds_count : 1,
        .generation = (uint32_t)++c->generation,
        .num_tokens = 4,
        .gossip_interval_us = 500000,
        .phi_threshold = 8,
        .lanes = 1,
        .trust = n->trust,
        .key_mark = n->key_mark,
        .trust_settles = true,
        .takes_snapshots = n->takes_snapshots,
        .superuser.name = n->superuser ? bytes_str("root") : BYTES_NULL,
        .superuser.hash = n->superuser ? bytes_str(n->superuser) : BYTES_NULL,
        .seed = 77 * c->generation + i,
        .persist = persist,
        .load = load,
        .ctx = n,
    };
    struct fail fail = {.arena = &c->arena};
    n->silent = false;
    n->control = control_new();
    assert_int_equal(control_init(n->control, &o, NULL, c->now, &fail), OK);
    if (n->superuser && control_is_ready(n->control)) /* its shards would begin with this view */
        assert_non_null(n->control->view->access);
    n->running = true;
    if (i >= c->count)
        c->count = i + 1;
    carry(c, i);
}

static struct flight *flight_of(struct cluster *c, size_t i)
{
    for (struct flight **p = &c->flights; *p; p = &(*p)->next) {
        struct flight *f = *p;
        bool asked = f->copy.head.is_reply ? f->to == i : f->from == i;
        bool serving = !f->copy.head.is_reply && f->to == i;
        if (!asked && !serving)
            continue;
        *p = f->next;
        return f;
    }
    return NULL;
}

/* The process is gone: what it was asked and had not answered is lost, and what it asked comes back
 * to nobody. */
static void kill_node(struct cluster *c, size_t i)
{
    struct member_node *n = &c->nodes[i];
    struct flight *f;
    carry(c, i);
    while ((f = flight_of(c, i)))
        give_up(c, f, f->copy.head.is_reply ? f->to : f->from, ERR_LOST);
    n->running = false;
    control_free(n->control);
}

static void lose_disk(struct member_node *n)
{
    for (; n->kept_count; n->kept_count--) {
        free((void *)n->kept[n->kept_count - 1].key.p);
        free((void *)n->kept[n->kept_count - 1].value.p);
    }
    n->disks++;
}

static bool all_ready(const struct cluster *c)
{
    for (size_t i = 0; i < c->count; i++)
        if (c->nodes[i].running && !control_is_ready(c->nodes[i].control))
            return false;
    return true;
}

static bool all_up(const struct cluster *c)
{
    for (size_t i = 0; i < c->count; i++) {
        const struct view *v = c->nodes[i].control->view;
        for (uint32_t k = 0; k < v->members_count; k++)
            if (!v->members[k].up)
                return false;
    }
    return true;
}

static bool all_agree(const struct cluster *c)
{
    const struct view *first = NULL;
    for (size_t i = 0; i < c->count; i++) {
        const struct member_node *n = &c->nodes[i];
        if (!n->running || n->silent)
            continue;
        if (first == NULL)
            first = n->control->view;
        if (n->control->view->epoch != first->epoch ||
            memcmp(&n->control->view->schema->version, &first->schema->version, 16) != 0)
            return false;
    }
    return true;
}

#define UNTIL(c, condition, limit_s)                               \
    do {                                                           \
        int64_t until_ = (c)->now.mono.us + (limit_s) * 1000000ll; \
        while (!(condition) && (c)->now.mono.us < until_)          \
            step(c, 1000);                                         \
        assert_true(condition);                                    \
    } while (0)

static void begin_apart(struct cluster *c, size_t count, int64_t far_us)
{
    *c = (struct cluster){
        .now = {{1000000}, {1700000000000000}}, .generation = 1000, .far_us = far_us};
    arena_init(&c->arena, 0);
    for (size_t i = 0; i < count; i++)
        start(c, i);
    UNTIL(c, all_ready(c) && all_agree(c) && all_up(c), far_us ? 20 : 2);
    for (size_t i = 0; i < count; i++)
        assert_int_equal(c->nodes[i].control->view->members_count, count);
}

static void begin(struct cluster *c, size_t count)
{
    begin_apart(c, count, 0);
}

/* Two nodes that are not there yet, both of them seeds. */
static void begin_with_two_seeds(struct cluster *c)
{
    *c = (struct cluster){
        .now = {{1000000}, {1700000000000000}}, .generation = 1000, .seeds_count = 2, .count = 2};
    arena_init(&c->arena, 0);
    for (size_t i = 0; i < 2; i++)
        c->nodes[i].node.internode = address_of(i);
}

struct asked_change {
    struct message_change m;
    struct arena arena;
    bool sent;
};

static void change_send(struct cluster *c, size_t node, struct asked_change *x, const char *text)
{
    *x = (struct asked_change){.sent = true};
    arena_init(&x->arena, 0);
    x->m = (struct message_change){
        .head = {.from = 0, .to = ENDPOINT_CONTROL, .verb = VERB_CHANGE, .needs_reply = true},
        .text = bytes_str(text),
        .truncate = strncmp(text, "TRUNCATE", 8) == 0,
        .arena = &x->arena,
        .fail = {.arena = &x->arena},
    };
    x->m.warnings = buf_in(&x->arena);
    control_message(c->nodes[node].control, c->now, &x->m.head);
    carry(c, node);
}

static err_t change_wait(struct cluster *c, struct asked_change *x, int limit_s)
{
    UNTIL(c, x->m.head.is_reply, limit_s);
    arena_free(&x->arena);
    return x->m.head.err;
}

static err_t change(struct cluster *c, size_t node, const char *text)
{
    struct asked_change x;
    change_send(c, node, &x, text);
    return change_wait(c, &x, 20);
}

static void end(struct cluster *c)
{
    /* What is on its way comes back, so that nothing is lent out. */
    for (size_t i = 0; i < c->count; i++)
        c->nodes[i].silent = false;
    for (size_t i = 0; i < c->count; i++)
        if (c->nodes[i].running)
            kill_node(c, i);
    for (size_t i = 0; i < c->count; i++) {
        for (size_t k = 0; k < c->nodes[i].kept_count; k++) {
            free((void *)c->nodes[i].kept[k].key.p);
            free((void *)c->nodes[i].kept[k].value.p);
        }
    }
    arena_free(&c->arena);
}

#define KEYSPACE \
    "CREATE KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', 'dc1': 3}"

/* What one node's view says of another. */
static const struct member *seen(const struct cluster *c, size_t by, size_t node)
{
    return view_member_by_id(c->nodes[by].control->view, &c->nodes[node].node.host_id);
}

static bool has_table(const struct cluster *c, size_t node, const char *name)
{
    return schema_table(c->nodes[node].control->view->schema, bytes_str("k"), bytes_str(name));
}

static struct cluster cluster;

static void test_six_nodes_at_once(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin(c, 6);
    const struct view *v = c->nodes[3].control->view;
    for (size_t i = 0; i < 6; i++) {
        assert_true(v->members[i].up);
        assert_int_equal(v->members[i].native.port, 9042);
        assert_int_equal(v->ring->nodes[i].tokens_count, 4);
    }
    end(c);
}

static void test_a_change_is_everywhere_when_it_is_answered(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin(c, 3);
    assert_int_equal(change(c, 1, KEYSPACE), OK);
    assert_int_equal(change(c, 2, "CREATE TABLE k.t (a int PRIMARY KEY)"), OK);
    for (size_t i = 0; i < 3; i++)
        assert_true(has_table(c, i, "t"));
    assert_int_equal(change(c, 0, "CREATE TABLE k.t (a int PRIMARY KEY)"), ERR_ALREADY_EXISTS);
    end(c);
}

static void test_hints_expire_before_their_shard_lists_them(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin(c, 3);
    assert_int_equal(change(c, 0, KEYSPACE), OK);
    assert_int_equal(change(c, 0, "CREATE TABLE k.t (a int PRIMARY KEY) WITH gc_grace_seconds = 1"),
                     OK);
    struct control *keeper = c->nodes[0].control;
    struct hint_tally stored = {.member = seen(c, 0, 2)->number, .counts[FATE_STORED] = 1};
    for (uint16_t shard = 0; shard < SHARDS; shard++) {
        struct message_keeps m = {.head = {.from = shard, .verb = VERB_KEEPS},
                                  .has_scanned = true,
                                  .news.tallies = {&stored, shard == 0}};
        keeps_take(keeper, &m);
        missed_take(keeper, &m);
    }
    assert_true(control_missed_since_s(keeper, seen(c, 0, 2)) > 0);
    assert_int_equal(control_missed_since_s(keeper, seen(c, 0, 1)), 0);
    end(c);
}

static void test_changes_of_two_nodes_do_not_fork(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin(c, 3);
    assert_int_equal(change(c, 0, KEYSPACE), OK);
    struct asked_change x[2];
    int made = 0;
    for (size_t i = 0; i < 2; i++)
        change_send(c, i, &x[i], "CREATE TABLE k.t (a int PRIMARY KEY)");
    for (size_t i = 0; i < 2; i++) {
        err_t err = change_wait(c, &x[i], 20);
        assert_true(err == OK || err == ERR_ALREADY_EXISTS);
        made += err == OK;
    }
    assert_int_equal(made, 1);
    change_send(c, 1, &x[0], "CREATE TABLE k.one (a int PRIMARY KEY)");
    change_send(c, 2, &x[1], "CREATE TABLE k.two (a int PRIMARY KEY)");
    assert_int_equal(change_wait(c, &x[0], 20), OK);
    assert_int_equal(change_wait(c, &x[1], 20), OK);
    UNTIL(c, all_agree(c), 5);
    assert_true(has_table(c, 0, "one") && has_table(c, 0, "two"));
    end(c);
}

static void test_a_minority_changes_nothing(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin(c, 3);
    assert_int_equal(change(c, 0, KEYSPACE), OK);
    kill_node(c, 0);
    kill_node(c, 1);
    err_t err = change(c, 2, "CREATE TABLE k.t (a int PRIMARY KEY)");
    assert_true(err == ERR_UNAVAILABLE || err == ERR_WRITE_TIMEOUT);
    assert_false(has_table(c, 2, "t"));
    end(c);
}

static void test_who_was_away_catches_up_before_it_serves(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin(c, 3);
    assert_int_equal(change(c, 0, KEYSPACE), OK);
    kill_node(c, 2);
    /* Each gossips with one of the others a second. */
    UNTIL(c, !seen(c, 0, 2)->up, 5);
    assert_int_equal(change(c, 1, "CREATE TABLE k.t (a int PRIMARY KEY)"), OK);
    assert_int_equal(change(c, 0, "TRUNCATE k.t"), ERR_UNAVAILABLE);
    start(c, 2);
    assert_false(control_is_ready(c->nodes[2].control));
    UNTIL(c, control_is_ready(c->nodes[2].control), 5);
    assert_true(has_table(c, 2, "t"));
    UNTIL(c, all_agree(c), 5);
    assert_int_equal(change(c, 0, "TRUNCATE k.t"), OK);
    end(c);
}

static void restart_with_snapshots(struct cluster *c, size_t i)
{
    kill_node(c, i);
    c->nodes[i].takes_snapshots = true;
    start(c, i);
}

static size_t losses_count(const struct member_node *n)
{
    size_t count = 0;
    while (metadata_loss_at(n->control->metadata, count))
        count++;
    return count;
}

static struct member_node *begin_with_snapshots(struct cluster *c)
{
    begin(c, 3);
    assert_int_equal(change(c, 0, KEYSPACE), OK);
    assert_int_equal(change(c, 0, "CREATE TABLE k.t (a int PRIMARY KEY)"), OK);
    restart_with_snapshots(c, 2);
    UNTIL(c, all_ready(c) && all_up(c), 5);
    return &c->nodes[2];
}

static void test_a_snapshot_stays_pending_until_it_is_forgotten(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    struct member_node *n = begin_with_snapshots(c);
    struct asked_change x;
    uint64_t before = n->control->view->epoch;

    /* The shards get the new schema at once, but the statement waits for the first attempt. */
    change_send(c, 0, &x, "TRUNCATE k.t");
    UNTIL(c, control_has_new_loss(n->control), 1);
    assert_true(n->control->view->epoch > before);
    assert_int_equal(control_served_epoch(n->control), before);
    control_losses_tried(n->control, c->now, before);
    assert_int_equal(change_wait(c, &x, 2), OK);

    /* An attempt that never ends holds up neither that statement nor later ones. */
    assert_int_equal(change(c, 0, "DROP TABLE k.t"), OK);
    change_send(c, 0, &x, "CREATE TABLE k.t (a int PRIMARY KEY)");
    assert_int_equal(change_wait(c, &x, 2), OK);

    restart_with_snapshots(c, 2);
    assert_int_equal(losses_count(n), 2);
    assert_true(control_due_loss(n->control, 0)->is_truncation);
    n->full = true;
    assert_int_equal(control_forget_loss(n->control, c->now, before, NULL, NULL), ERR_DISK_FULL);
    assert_int_equal(losses_count(n), 2);
    n->full = false;
    assert_int_equal(control_forget_loss(n->control, c->now, before, NULL, NULL), OK);
    restart_with_snapshots(c, 2);
    assert_int_equal(losses_count(n), 1);
    assert_false(control_due_loss(n->control, 0)->is_truncation);
    assert_false(control_due_loss(n->control, 0)->has_gap);
    end(c);
}

/* Its snapshot must not vouch for grants and masks. */
static void test_a_loss_among_skipped_entries_says_so(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    struct member_node *n = begin_with_snapshots(c);
    kill_node(c, 2);
    UNTIL(c, !seen(c, 0, 2)->up, 20);
    assert_int_equal(change(c, 0, "DROP TABLE k.t"), OK);
    for (int i = 0; i < 300; i++) /* more entries than a node keeps */
        assert_int_equal(change(c, 0, i % 2 ? "DROP TYPE k.u" : "CREATE TYPE k.u (a int)"), OK);
    start(c, 2);
    UNTIL(c, all_ready(c) && losses_count(n) == 1, 10);
    restart_with_snapshots(c, 2);
    assert_true(metadata_loss_at(n->control->metadata, 0)->has_gap);
    end(c);
}

/* Release 0.2.4 has stored the DROP, and the state before it. */
static void test_a_snapshot_is_taken_over_from_the_previous_release(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    struct member_node *n = &c->nodes[2];
    struct buf before = {0};
    begin(c, 3);
    assert_int_equal(change(c, 0, KEYSPACE), OK);
    assert_int_equal(change(c, 0, "CREATE TABLE k.t (a int PRIMARY KEY)"), OK);
    metadata_state_encode(metadata_current(n->control->metadata), &before);
    assert_int_equal(change(c, 0, "DROP TABLE k.t"), OK);
    assert_int_equal(persist(n, bytes_str(METADATA_BEFORE_LOSS_KEY), buf_bytes(&before)), OK);
    buf_free(&before);
    for (int life = 0; life < 2; life++) {
        restart_with_snapshots(c, 2);
        UNTIL(c, all_ready(c), 10);
        assert_int_equal(losses_count(n), 1);
    }
    end(c);
}

static void test_a_stopping_node_leaves_a_drop_to_its_next_start(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    struct member_node *n = begin_with_snapshots(c);
    n->control->is_shut_down = true;
    assert_int_equal(change(c, 0, "DROP TABLE k.t"), OK);
    assert_true(has_table(c, 2, "t"));
    restart_with_snapshots(c, 2);
    assert_false(has_table(c, 2, "t"));
    assert_true(control_has_new_loss(n->control));
    end(c);
}

/* Nothing else changes afterwards of which it would hear. */
static void test_a_full_disk_catches_up_when_there_is_room(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin(c, 3);
    assert_int_equal(change(c, 0, KEYSPACE), OK);
    c->nodes[2].full = true;
    assert_int_equal(change(c, 0, "CREATE TABLE k.t (a int PRIMARY KEY)"), OK);
    step(c, 5000000);
    assert_false(has_table(c, 2, "t"));
    c->nodes[2].full = false;
    UNTIL(c, has_table(c, 2, "t"), 3);
    end(c);
}

static void test_a_silent_node_is_down_in_ten_seconds(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin(c, 3);
    step(c, 20000000);
    c->nodes[1].silent = true;
    UNTIL(c, !seen(c, 0, 1)->up, 10);
    c->nodes[1].silent = false;
    UNTIL(c, seen(c, 0, 1)->up, 10);
    end(c);
}

/* It is a member when it has its part of the data, which nobody copies here. */
/* --- Older releases --------------------------------------------------------------------------- */

static void announce_features(struct cluster *c, size_t node, uint8_t features)
{
    gossip_announce(c->nodes[node].control->gossip, GOSSIP_FEATURES,
                    bytes_of((const uint8_t[]){0, features}, 2));
}

static bool has_failed_with(const struct cluster *c, size_t node, const char *text)
{
    const struct buf *failed = &c->nodes[node].control->failed;
    return failed->n && memmem(failed->p, failed->n, text, strlen(text));
}

static void test_a_member_that_is_too_old_counts_as_down(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin(c, 3);
    announce_features(c, 2, FEATURES_KNOWN - 1);
    UNTIL(c, !seen(c, 0, 2)->up && seen(c, 0, 2)->is_too_old, 2);
    assert_int_equal(change(c, 0, KEYSPACE), OK);
    assert_int_equal(c->nodes[0].control->failed.n, 0);
    announce_features(c, 2, FEATURES_KNOWN);
    UNTIL(c, seen(c, 0, 2)->up && !seen(c, 0, 2)->is_too_old, 2);
    end(c);
}

static void test_a_node_below_the_floor_stops_if_an_older_one_runs(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin(c, 3);
    announce_features(c, 2, 58);
    UNTIL(c, seen(c, 0, 2)->is_too_old, 2);
    struct metadata_state *s = (void *)metadata_current(c->nodes[0].control->metadata);
    s->features = FEATURES_FLOOR - 1;
    UNTIL(c, has_failed_with(c, 0, "127.0.0.3:7000 runs Helenus 0.2.2,"), 2);
    assert_true(has_failed_with(c, 0, features_release(FEATURES_FLOOR)));
    assert_true(has_failed_with(c, 0, "stop all nodes"));
    assert_ptr_equal(metadata_current(c->nodes[0].control->metadata), s);
    end(c);
}

/* The third member is hung, and may run a release that is too old. */
static void test_a_rolling_upgrade_waits_for_an_unknown_member(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin(c, 3);
    announce_features(c, 2, FEATURES_FLOOR - 1);
    UNTIL(c, seen(c, 0, 2)->is_too_old, 2);
    c->nodes[2].silent = true;
    gossip_announce(c->nodes[1].control->gossip, GOSSIP_VERSION, bytes_str("the previous one"));
    UNTIL(c, !seen(c, 0, 2)->is_too_old && !seen(c, 1, 2)->is_too_old, 30);
    struct control *first = c->nodes[0].control;
    ((struct metadata_state *)metadata_current(first->metadata))->features = FEATURES_FLOOR - 1;
    UNTIL(c, first->floor.tell_due.us > 0, 10);
    assert_int_equal(first->floor.asked_count, 0);
    gossip_announce(c->nodes[1].control->gossip, GOSSIP_VERSION, first->node->product_version);
    UNTIL(c, first->floor.asked_count > 0, 10);
    end(c);
}

static void test_a_new_node_does_not_join_an_older_cluster(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin(c, 1);
    announce_features(c, 0, FEATURES_FLOOR - 1);
    start(c, 1);
    UNTIL(c, has_failed_with(c, 1, "stop all nodes"), 2);
    step(c, 5000000);
    assert_int_equal(metadata_current(c->nodes[0].control->metadata)->members_count, 1);
    end(c);
}

/* --- Changes of membership -------------------------------------------------------------------- */

static void test_a_node_joins_where_there_is_data(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin(c, 2);
    assert_int_equal(change(c, 0, KEYSPACE), OK);
    assert_int_equal(change(c, 0, "CREATE TABLE k.t (a int PRIMARY KEY)"), OK);
    start(c, 2);
    UNTIL(c, c->nodes[0].control->view->changes.step == CHANGE_COPY, 10);
    step(c, 5000000);
    const struct view *v = c->nodes[0].control->view;
    assert_int_equal(v->changes.step, CHANGE_COPY);
    assert_int_equal(v->members_count, 2);
    assert_non_null(view_member(v, 3));
    assert_false(control_is_ready(c->nodes[2].control));
    assert_int_equal(c->nodes[2].control->failed.n, 0);
    end(c);
}

static void say_moved(struct cluster *c, size_t node, uint64_t step_epoch, bool is_handed_over)
{
    struct message_moved m = {
        .head = {.to = ENDPOINT_CONTROL, .verb = VERB_MOVED, .needs_reply = true},
        .step_epoch = step_epoch,
        .is_handed_over = is_handed_over};
    control_message(c->nodes[node].control, c->now, &m.head);
    carry(c, node);
}

/* What shards do in a step of a change: here there is nothing to be moved. Who leaves hands over
 * what it has when its clients are gone. */
static void do_parts(struct cluster *c)
{
    for (size_t i = 0; i < c->count; i++) {
        const struct control *x = c->nodes[i].control;
        uint64_t step = x->view->changes.step_epoch;
        if (step == 0 || control_has_left(x))
            continue;
        if (x->moved.step_epoch != step)
            say_moved(c, i, step, false);
        bool hands_over = control_refuses(x, REFUSAL_LEAVING) && x->handed_epoch != step;
        for (int k = 0; hands_over && k < SHARDS; k++)
            say_moved(c, i, step, true);
    }
}

static void test_two_leave_at_once(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin(c, 5);
    assert_int_equal(change(c, 0, KEYSPACE), OK);
    assert_int_equal(change(c, 0, "CREATE TABLE k.t (a int PRIMARY KEY)"), OK);
    for (size_t i = 3; i < 5; i++)
        control_ask(c->nodes[0].control, c->now, METADATA_CHANGE,
                    &(struct change){.kind = CHANGE_LEAVE, .member = seen(c, 0, i)->number});
    carry(c, 0);
    for (int ms = 0; ms < 20000 && !(control_has_left(c->nodes[3].control) &&
                                     control_has_left(c->nodes[4].control));
         ms++) {
        do_parts(c);
        step(c, 1000);
    }
    assert_true(control_has_left(c->nodes[3].control) && control_has_left(c->nodes[4].control));
    assert_int_equal(c->nodes[0].control->view->members_count, 3);
    end(c);
}

/* Else it is a replica that is down for them, and requests fail. */
static void test_who_leaves_stays_up_until_all_know(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin(c, 5);
    assert_int_equal(change(c, 0, KEYSPACE), OK);
    assert_int_equal(change(c, 0, "CREATE TABLE k.t (a int PRIMARY KEY)"), OK);
    c->far_us = 100 * 1000;
    control_ask(c->nodes[0].control, c->now, METADATA_CHANGE,
                &(struct change){.kind = CHANGE_LEAVE, .member = seen(c, 0, 4)->number});
    carry(c, 0);
    for (int ms = 0; ms < 20000 && !control_has_left(c->nodes[4].control); ms++) {
        do_parts(c);
        step(c, 1000);
    }
    assert_true(control_has_left(c->nodes[4].control));
    assert_true(c->now.mono.us < c->nodes[4].control->farewell_by.us); /* they have told it */
    for (size_t i = 0; i < 4; i++)
        assert_int_equal(c->nodes[i].control->view->members_count, 4);
    end(c);
}

/* A node is down that has ranges which move as another leaves: new replication of a keyspace in the
 * other datacenter does not wait for it. */
static void test_changes_go_on_apart(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    struct member absent;
    begin_apart(c, 6, 20000);
    assert_int_equal(change(c, 0,
                            "CREATE KEYSPACE k WITH replication = {'class': "
                            "'NetworkTopologyStrategy', 'dc1': 1}"),
                     OK);
    assert_int_equal(change(c, 0, "CREATE TABLE k.t (a int PRIMARY KEY)"), OK);
    assert_int_equal(change(c, 0,
                            "CREATE KEYSPACE far WITH replication = {'class': "
                            "'NetworkTopologyStrategy', 'dc2': 2}"),
                     OK);
    assert_int_equal(change(c, 0, "CREATE TABLE far.t (a int PRIMARY KEY)"), OK);
    c->nodes[5].silent = true;
    UNTIL(c, !seen(c, 0, 5)->up, 20);
    control_ask(c->nodes[0].control, c->now, METADATA_CHANGE,
                &(struct change){.kind = CHANGE_LEAVE, .member = seen(c, 0, 3)->number});
    carry(c, 0);
    const struct metadata *m = c->nodes[0].control->metadata;
    UNTIL(c, metadata_current(m)->changes.count, 10);
    assert_true(
        control_waits_for(c->nodes[0].control, &metadata_current(m)->changes.items[0], &absent));
    assert_int_equal(absent.number, seen(c, 0, 5)->number);
    assert_int_equal(change(c, 0,
                            "ALTER KEYSPACE k WITH replication = {'class': "
                            "'NetworkTopologyStrategy', 'dc1': 2}"),
                     OK);
    assert_int_equal(metadata_current(m)->changes.count, 2);
    for (int ms = 0; ms < 60000 && metadata_current(m)->changes.count == 2; ms++) {
        do_parts(c);
        step(c, 1000);
    }
    assert_int_equal(metadata_current(m)->changes.count, 1);
    assert_int_equal(metadata_current(m)->changes.items[0].kind, CHANGE_LEAVE);
    end(c);
}

/* A member is down that would gain ranges: the others go on without it when it has been down for
 * long, if enough replicas are left; and it gets them when it is back. */
static void test_a_member_is_passed_over(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    struct member absent;
    for (int factor = 2; factor < 4; factor++) {
        char text[200];
        begin(c, 5);
        snprintf(text, sizeof text,
                 "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                 "'replication_factor': %d}",
                 factor);
        assert_int_equal(change(c, 0, text), OK);
        assert_int_equal(change(c, 0, "CREATE TABLE k.t (a int PRIMARY KEY)"), OK);
        const struct metadata *m = c->nodes[0].control->metadata;
        c->nodes[4].silent = true;
        UNTIL(c, !seen(c, 0, 4)->up, 20);
        control_ask(c->nodes[0].control, c->now, METADATA_CHANGE,
                    &(struct change){.kind = CHANGE_LEAVE, .member = seen(c, 0, 2)->number});
        carry(c, 0);
        for (int ms = 0; ms < 20000; ms++) {
            do_parts(c);
            step(c, 1000);
        }
        assert_int_equal(metadata_current(m)->members_count, 5);
        assert_true(control_waits_for(c->nodes[0].control, &metadata_current(m)->changes.items[0],
                                      &absent));
        assert_int_equal(absent.number, seen(c, 0, 4)->number);
        for (int ms = 0; ms < 40000 && metadata_current(m)->members_count == 5; ms++) {
            do_parts(c);
            step(c, 1000);
        }
        assert_int_equal(metadata_current(m)->members_count, factor == 2 ? 5 : 4);
        if (factor == 3)
            assert_non_null(change_of_missed(&metadata_current(m)->changes));
        c->nodes[4].silent = false;
        for (int ms = 0; ms < 40000 && metadata_current(m)->changes.count; ms++) {
            do_parts(c);
            step(c, 1000);
        }
        assert_true(metadata_current(m)->members_count == 4 &&
                    metadata_current(m)->missed.count == 0);
        end(c);
    }
}

static void finish_changes(struct cluster *c)
{
    const struct metadata *m = c->nodes[0].control->metadata;
    for (int ms = 0; metadata_current(m)->changes.count; ms += 5) {
        assert_true(ms < 60000);
        do_parts(c);
        step(c, 5000);
    }
}

/* One that would give up ranges is waited for, by a change that has not begun and so stops no
 * purge. */
static void test_who_gives_up_ranges_is_waited_for(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    for (int turn = 0; turn < 4; turn++) {
        int factor = turn % 2 ? 3 : 1;
        bool joins = turn >= 2;
        char text[200];
        begin_apart(c, 4, 20000);
        snprintf(text, sizeof text, "CREATE KEYSPACE k WITH replication = {'class': %s}",
                 factor == 1 ? "'NetworkTopologyStrategy', 'dc1': 1, 'dc2': 1"
                             : "'SimpleStrategy', 'replication_factor': 3");
        assert_int_equal(change(c, 0, text), OK);
        assert_int_equal(change(c, 0, "CREATE TABLE k.t (a int PRIMARY KEY)"), OK);
        const struct metadata *m = c->nodes[0].control->metadata;
        for (size_t i = 0; i < 4; i++)
            c->nodes[i].control->options.pass_over_us = 2000000;
        c->nodes[3].silent = true;
        UNTIL(c, !seen(c, 0, 3)->up, 20);
        if (joins) {
            start(c, 4);
            UNTIL(c, metadata_current(m)->changes.count && c->nodes[4].control->view, 20);
        } else {
            assert_int_equal(change(c, 0,
                                    factor == 1 ? "ALTER KEYSPACE k WITH replication = {'class': "
                                                  "'NetworkTopologyStrategy', 'dc1': 1}"
                                                : "ALTER KEYSPACE k WITH replication = {'class': "
                                                  "'SimpleStrategy', 'replication_factor': 2}"),
                             OK);
        }
        for (int ms = 0; ms < 40000; ms += 5) {
            do_parts(c);
            step(c, 5000);
            assert_int_equal(metadata_current(m)->changes.count, 1);
            assert_int_equal(metadata_current(m)->changes.since_epoch, 0);
        }
        c->nodes[3].silent = false;
        finish_changes(c);
        end(c);
    }
}

static void leave(struct cluster *c, size_t node)
{
    control_ask(c->nodes[0].control, c->now, METADATA_CHANGE,
                &(struct change){.kind = CHANGE_LEAVE, .member = seen(c, 0, node)->number});
    carry(c, 0);
}

static uint8_t step_of(const struct cluster *c)
{
    return metadata_current(c->nodes[0].control->metadata)->changes.step;
}

/* A member that gives up ranges goes down during a join, and is then removed. */
static void test_a_plan_goes_back_to_waiting(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin(c, 4);
    assert_int_equal(change(c, 0, KEYSPACE), OK);
    assert_int_equal(change(c, 0, "CREATE TABLE k.t (a int PRIMARY KEY)"), OK);
    const struct metadata *m = c->nodes[0].control->metadata;
    c->nodes[0].control->options.pass_over_us = 2000000;
    start(c, 4);
    UNTIL(c, step_of(c) == CHANGE_COPY, 20);
    c->nodes[3].silent = true;
    UNTIL(c, step_of(c) == CHANGE_WAITING, 60);
    assert_int_equal(metadata_current(m)->changes.count, 1);
    assert_int_equal(c->nodes[0].control->view->changes.since_epoch, 0);
    control_ask(c->nodes[0].control, c->now, METADATA_CHANGE,
                &(struct change){.kind = CHANGE_REMOVE, .member = seen(c, 0, 3)->number});
    carry(c, 0);
    UNTIL(c, metadata_current(m)->changes.count == 2, 10);
    finish_changes(c);
    assert_int_equal(metadata_current(m)->members_count, 4);
    end(c);
}

static uint64_t spares_epoch(const struct metadata *m)
{
    return schema_keyspace(metadata_current(m)->schema, bytes_str("k"))->spares_epoch;
}

/* A join gives way to the new replication. That waits for a node without a plan, so other keyspaces
 * are purged, and gives way to the node's removal. */
static void test_a_raise_from_one_replica_has_no_break(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin(c, 4);
    assert_int_equal(change(c, 0,
                            "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                            "'replication_factor': 1}"),
                     OK);
    assert_int_equal(change(c, 0, "CREATE TABLE k.t (a int PRIMARY KEY)"), OK);
    const struct metadata *m = c->nodes[0].control->metadata;
    start(c, 4);
    UNTIL(c, step_of(c) == CHANGE_COPY, 20);
    c->nodes[3].silent = true;
    UNTIL(c, !seen(c, 0, 3)->up, 20);
    assert_int_equal(change(c, 0,
                            "ALTER KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                            "'replication_factor': 3}"),
                     OK);
    uint64_t since = spares_epoch(m);
    assert_int_equal(since, metadata_current(m)->epoch);
    for (int ms = 0; ms < 5000; ms++) {
        assert_int_equal(metadata_current(m)->changes.since_epoch, 0);
        step(c, 1000);
    }
    control_ask(c->nodes[0].control, c->now, METADATA_CHANGE,
                &(struct change){
                    .kind = CHANGE_REMOVE, .member = seen(c, 0, 3)->number, .loss_accepted = true});
    carry(c, 0);
    for (int ms = 0; spares_epoch(m); ms++) {
        const struct changes *q = &metadata_current(m)->changes;
        assert_true(ms < 60000 && spares_epoch(m) == since);
        assert_true(q->items[0].kind == CHANGE_JOIN && !q->items[0].is_planned);
        do_parts(c);
        step(c, 1000);
    }
    finish_changes(c);
    assert_int_equal(metadata_current(m)->members_count, 4);
    end(c);
}

/* Without a break in the plan, spares would keep copies that lack purged deletions. */
static void test_a_cancelled_raise_from_one_replica_breaks_the_plan(void **state)
{
    (void)state;
#define FACTOR(n) " WITH replication = {'class': 'SimpleStrategy', 'replication_factor': " #n "}"
    static const char *const texts[] = {
        "CREATE KEYSPACE k" FACTOR(1), "CREATE TABLE k.t (a int PRIMARY KEY)",
        "CREATE KEYSPACE o" FACTOR(2), "CREATE TABLE o.t (a int PRIMARY KEY)",
        "ALTER KEYSPACE k" FACTOR(3),  "ALTER KEYSPACE o" FACTOR(3)};
    struct cluster *c = &cluster;
    begin(c, 3);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        assert_int_equal(change(c, 0, texts[i]), OK);
    const struct metadata *m = c->nodes[0].control->metadata;
    UNTIL(c, step_of(c) == CHANGE_COPY, 20);
    uint64_t since = metadata_current(m)->changes.since_epoch;
    assert_int_equal(change(c, 0, "ALTER KEYSPACE k" FACTOR(1)), OK);
    UNTIL(c, metadata_current(m)->changes.since_epoch > since, 20);
    finish_changes(c);
    end(c);
}

/* Those who were asked for first can do without one that is down, those who are asked for now
 * cannot: it would be the only one. */
static void test_who_is_passed_over_is_needed_after_all(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin_apart(c, 6, 20000);
    assert_int_equal(change(c, 0, KEYSPACE), OK);
    assert_int_equal(change(c, 0, "CREATE TABLE k.t (a int PRIMARY KEY)"), OK);
    const struct metadata *m = c->nodes[0].control->metadata;
    c->nodes[5].silent = true;
    UNTIL(c, !seen(c, 0, 5)->up, 20);
    assert_int_equal(change(c, 0,
                            "ALTER KEYSPACE k WITH replication = {'class': "
                            "'NetworkTopologyStrategy', 'dc1': 3, 'dc2': 3}"),
                     OK);
    UNTIL(c, metadata_current(m)->changes.passed.count, 60);
    assert_int_equal(change(c, 0,
                            "ALTER KEYSPACE k WITH replication = {'class': "
                            "'NetworkTopologyStrategy', 'dc2': 1}"),
                     OK);
    for (int back = 0; back < 2; back++) {
        for (int ms = 0; ms < 30000 && metadata_current(m)->changes.count; ms++) {
            do_parts(c);
            step(c, 1000);
        }
        const struct schema *s = metadata_current(m)->schema;
        assert_int_equal(replication_factor_total(&schema_keyspace(s, bytes_str("k"))->replication),
                         back ? 1 : 3);
        struct member absent;
        if (!back) {
            assert_true(control_waits_for(c->nodes[0].control,
                                          &metadata_current(m)->changes.items[0], &absent));
            assert_int_equal(absent.number, seen(c, 0, 5)->number);
        }
        c->nodes[5].silent = false;
    }
    assert_int_equal(metadata_current(m)->missed.count, 0);
    end(c);
}

/* Who must take part dies when both sets of replicas count already: requests do not go on needing
 * him. */
static void test_one_set_counts_again(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin(c, 4);
    assert_int_equal(change(c, 0, KEYSPACE), OK);
    assert_int_equal(change(c, 0, "CREATE TABLE k.t (a int PRIMARY KEY)"), OK);
    leave(c, 3);
    for (int ms = 0; ms < 20000 && step_of(c) != CHANGE_BOTH; ms++) {
        if (step_of(c) == CHANGE_COPY)
            do_parts(c);
        step(c, 1000);
    }
    assert_int_equal(step_of(c), CHANGE_BOTH);
    c->nodes[3].silent = true;
    UNTIL(c, !seen(c, 0, 3)->up, 20);
    UNTIL(c, step_of(c) == CHANGE_COPY, 6);
    step(c, 10000000);
    assert_int_equal(step_of(c), CHANGE_COPY);
    c->nodes[3].silent = false;
    for (int ms = 0; ms < 20000 && !control_has_left(c->nodes[3].control); ms++) {
        do_parts(c);
        step(c, 1000);
    }
    assert_true(control_has_left(c->nodes[3].control));
    end(c);
}

/* A machine that was to join is given up, and nobody says so: no deletion could be forgotten. */
static void test_who_stays_away_joins_no_more(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin(c, 2);
    assert_int_equal(change(c, 0, KEYSPACE), OK);
    assert_int_equal(change(c, 0, "CREATE TABLE k.t (a int PRIMARY KEY)"), OK);
    start(c, 2);
    UNTIL(c, step_of(c) == CHANGE_COPY, 10);
    kill_node(c, 2);
    step(c, 500000000);
    const struct metadata *m = c->nodes[0].control->metadata;
    assert_int_equal(metadata_current(m)->changes.count, 1);
    step(c, 150000000);
    assert_true(metadata_current(m)->changes.count == 0 && metadata_current(m)->members_count == 2);
    end(c);
}

/* By the replication in force levels are judged and deletions forgotten: it is the old one until
 * the new replicas are made equal. */
static void test_fewer_replicas_in_force(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin(c, 3);
    assert_int_equal(change(c, 0, KEYSPACE), OK);
    assert_int_equal(change(c, 0, "CREATE TABLE k.t (a int PRIMARY KEY)"), OK);
    assert_int_equal(change(c, 0,
                            "ALTER KEYSPACE k WITH replication = {'class': "
                            "'NetworkTopologyStrategy', 'dc1': 1}"),
                     OK);
    for (int ms = 0; ms < 20000 && step_of(c) != CHANGE_BOTH; ms++) {
        if (step_of(c) == CHANGE_COPY)
            do_parts(c);
        step(c, 1000);
    }
    for (int done = 0; done < 2; done++) {
        const struct keyspace *ks =
            schema_keyspace(c->nodes[1].control->view->schema, bytes_str("k"));
        assert_int_equal(replication_factor_total(&ks->replication), done ? 1 : 3);
        assert_int_equal(replication_factor_total(keyspace_shown_replication(ks)), 1);
        for (int ms = 0; ms < 20000 && step_of(c) != CHANGE_WAITING; ms++) {
            do_parts(c);
            step(c, 1000);
        }
        UNTIL(c, all_agree(c), 5);
    }
    end(c);
}

/* Its cluster has gone on without it. */
static void test_the_first_seed_has_lost_its_disk(void **state)
{
    (void)state;
    static struct cluster c;
    begin_with_two_seeds(&c);
    start(&c, 0);
    UNTIL(&c, control_is_ready(c.nodes[0].control), 3); /* it need not wait for who does not run */
    for (size_t i = 1; i < 4; i++)
        start(&c, i);
    UNTIL(&c, all_ready(&c) && all_agree(&c) && all_up(&c), 3);
    kill_node(&c, 0);
    lose_disk(&c.nodes[0]);
    start(&c, 0);
    UNTIL(&c, all_ready(&c) && all_agree(&c), 20);
    assert_memory_equal(&c.nodes[0].control->view->cluster_id,
                        &c.nodes[1].control->view->cluster_id, 16);
    assert_int_equal(c.nodes[0].control->view->members_count, 5); /* its former self is one */
    end(&c);
}

/* Others hear of the cluster at once, not only when the founder's shards have its view: a new node
 * that hears of none founds another. */
static void test_a_founder_says_so_at_once(void **state)
{
    (void)state;
    static struct cluster c;
    begin_with_two_seeds(&c);
    start(&c, 0);
    struct control *x = c.nodes[0].control;
    assert_null(metadata_current(x->metadata));
    control_unreached(x, c.now, address_of(1), true);
    assert_non_null(metadata_current(x->metadata));
    assert_true(x->pending > 0);
    assert_int_equal(gossip_value(x->gossip, &c.nodes[0].node.host_id, GOSSIP_CLUSTER_ID).n, 16);
    end(&c);
}

static void put_event(void *out, const struct event *e)
{
    buf_printf(out, "%s\n", e->text);
}

/* Appends the new events, and returns the size of all. */
static size_t take_events(struct control *c, struct buf *out)
{
    node_events_drain(control_node_events(c), put_event, out);
    return out->n;
}

/* Its seed has left, or never was: it says so, and joins when there is one. */
static void test_no_seed_answers(void **state)
{
    (void)state;
    static struct cluster c;
    begin_with_two_seeds(&c);
    c.seeds_count = 1;
    start(&c, 1);
    struct buf notes = {0};
    UNTIL(&c, take_events(c.nodes[1].control, &notes) > 0, 7);
    buf_u8(&notes, 0);
    assert_non_null(strstr((const char *)notes.p, "none of its seeds answers (127.0.0.1:"));
    notes.n = 0;
    start(&c, 0);
    UNTIL(&c, all_ready(&c) && all_agree(&c), 20);
    take_events(c.nodes[1].control, &notes);
    assert_null(memmem(notes.p, notes.n, "seeds", 5));
    buf_free(&notes);
    end(&c);
}

/* Nodes that know no cluster yet are no reason to wait for one. */
static void test_seeds_start_together(void **state)
{
    (void)state;
    static struct cluster c;
    begin_with_two_seeds(&c);
    for (size_t i = 4; i-- > 0;) {
        start(&c, i);
        step(&c, 20000);
    }
    UNTIL(&c, all_ready(&c) && all_agree(&c) && all_up(&c), 3);
    assert_int_equal(c.nodes[3].control->view->members_count, 4);
    end(&c);
}

/* Whoever is started first, and however long the other one takes. */
static void test_two_are_their_own_first_seeds(void **state)
{
    (void)state;
    static struct cluster c;
    static const int64_t apart_us[] = {0, 100, 1000, 1500, 3000, 50000, 999000, 1500000};
    for (size_t i = 0; i < 2 * sizeof apart_us / sizeof *apart_us; i++) {
        begin_with_two_seeds(&c);
        c.own_first = true;
        start(&c, i % 2);
        step(&c, apart_us[i / 2]);
        start(&c, 1 - i % 2);
        start(&c, 2);
        UNTIL(&c, all_ready(&c) && all_agree(&c) && all_up(&c), 5);
        assert_int_equal(c.nodes[2].control->view->members_count, 3);
        assert_int_equal(c.nodes[0].control->failed.n + c.nodes[1].control->failed.n, 0);
        end(&c);
    }
}

/* The second was refused by the first before that listened, and decides on this at any moment
 * after it has called again. */
static void test_a_founder_goes_by_an_old_refusal(void **state)
{
    (void)state;
    static struct cluster c;
    for (int64_t us = 0; us < 10 * LATENCY_US; us += 500) {
        begin_with_two_seeds(&c);
        c.own_first = true;
        start(&c, 0);
        c.nodes[1].running = c.nodes[1].silent = true; /* the first one's own call is lost */
        step(&c, 2 * LATENCY_US);
        start(&c, 1);
        step(&c, us);
        control_unreached(c.nodes[1].control, c.now, address_of(0), true);
        c.nodes[1].unreached |= 1;
        carry(&c, 1);
        UNTIL(&c, all_ready(&c) && all_agree(&c) && all_up(&c), 5);
        assert_int_equal(c.nodes[0].control->view->members_count, 2);
        assert_int_equal(c.nodes[0].control->failed.n + c.nodes[1].control->failed.n, 0);
        end(&c);
    }
}

/* Of two that could not hear each other, and then can, one stays. */
static void test_one_of_two_founders_gives_way(void **state)
{
    (void)state;
    static struct cluster c;
    begin_with_two_seeds(&c);
    c.own_first = true;
    start(&c, 0);
    start(&c, 1);
    c.nodes[0].silent = c.nodes[1].silent = true;
    for (size_t i = 0; i < 2; i++) { /* each hears nobody until its time is over */
        c.now.mono.us += 10100000;
        control_tick(c.nodes[i].control, c.now);
        carry(&c, i);
        assert_int_equal(c.nodes[i].control->view->members_count, 1);
    }
    control_elsewhere(c.nodes[0].control, c.now, &(struct elsewhere){.address = address_of(1)});
    control_elsewhere(c.nodes[1].control, c.now, &(struct elsewhere){.address = address_of(0)});
    assert_int_equal(c.nodes[0].control->failed.n, 0);
    assert_true(c.nodes[1].control->failed.n > 0);
    end(&c);
}

static void test_a_founder_gives_way(void **state)
{
    (void)state;
    static struct cluster c;
    begin_with_two_seeds(&c);
    start(&c, 1);
    c.nodes[1].silent = true;
    start(&c, 0);
    step(&c, 9900000);
    assert_null(metadata_current(c.nodes[0].control->metadata));
    step(&c, 200000);
    assert_int_equal(c.nodes[0].control->view->members_count, 1);
    control_elsewhere(c.nodes[0].control, c.now,
                      &(struct elsewhere){.address = address_of(2)}); /* no seed */
    assert_int_equal(c.nodes[0].control->failed.n, 0);
    control_elsewhere(c.nodes[0].control, c.now,
                      &(struct elsewhere){.address = address_of(1)}); /* as new, perhaps */
    assert_int_equal(c.nodes[0].control->failed.n, 0);
    step(&c, 10000000);
    control_elsewhere(c.nodes[0].control, c.now, &(struct elsewhere){.address = address_of(1)});
    assert_non_null(memmem(c.nodes[0].control->failed.p, c.nodes[0].control->failed.n,
                           "127.0.0.2:7000 belongs to another cluster", 36));
    end(&c);
}

/* Who is superseded when a node of another cluster of the same name dials. */
static void test_a_founder_is_superseded(void **state)
{
    (void)state;
    static const struct {
        size_t members;
        bool has_tables, misses_member;
        member_number number;
        bool is_superseded;
    } cases[] = {
        {1, false, true, 1, true},  {1, true, true, 2, true},   {3, false, true, 2, true},
        {3, true, true, 2, false},  {1, false, false, 2, true}, {1, false, false, 1, false},
        {1, true, false, 1, false}, {1, true, false, 2, false}, {3, false, false, 2, false},
        {3, true, false, 2, false},
    };
    struct cluster *c = &cluster;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        begin(c, cases[i].members);
        if (cases[i].has_tables) {
            assert_int_equal(change(c, 0, KEYSPACE), OK);
            assert_int_equal(change(c, 0, "CREATE TABLE k.t (k int PRIMARY KEY)"), OK);
        }
        struct control *x = c->nodes[0].control;
        control_elsewhere(x, c->now,
                          &(struct elsewhere){.address = address_of(5),
                                              .has_dialled = true,
                                              .misses_member = cases[i].misses_member,
                                              .number = cases[i].number});
        assert_int_equal(control_is_superseded(x), cases[i].is_superseded);
        assert_int_equal(x->failed.n, 0);
        struct buf strangers = {0};
        control_put_strangers(x, &strangers);
        assert_true(bytes_equal_str(buf_bytes(&strangers), "127.0.0.6:7000"));
        strangers.n = 0;
        control_unreached(x, c->now, address_of(5), true);
        control_put_strangers(x, &strangers);
        assert_int_equal(strangers.n, 0);
        buf_free(&strangers);
        end(c);
    }
}

static void start_copy(struct cluster *c, size_t i, size_t of)
{
    const struct member_node *original = &c->nodes[of];
    for (size_t k = 0; k < original->kept_count; k++)
        assert_int_equal(persist(&c->nodes[i], original->kept[k].key, original->kept[k].value), OK);
    c->nodes[i].copy_of = (uint8_t)(of + 1);
    start(c, i);
}

static struct address known_address(const struct cluster *c, size_t by, size_t of)
{
    return view_member_by_id(c->nodes[by].control->view, &c->nodes[of].node.host_id)->internode;
}

static void test_a_node_moves(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin(c, 3);
    kill_node(c, 2);
    start_copy(c, 3, 2);
    UNTIL(c, all_ready(c) && address_equal(known_address(c, 0, 2), address_of(3)), 4);
    assert_int_equal(c->nodes[3].control->failed.n, 0);
    end(c);
}

/* The copy cannot connect to the original, so that only the peers can tell it. */
static void test_a_copy_stops_before_it_serves(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin(c, 3);
    start_copy(c, 3, 2);
    struct control *copy = c->nodes[3].control;
    step(c, 5000000);
    assert_int_equal(gossip_nodes_count(copy->gossip),
                     1); /* it waits for the outcome of its dial */
    assert_false(control_is_ready(copy));
    control_unreached(copy, c->now, address_of(2), false);
    UNTIL(c, copy->failed.n > 0, 5);
    assert_false(control_is_ready(copy));
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(c->nodes[i].control->failed.n, 0);
        assert_true(address_equal(known_address(c, i, 2), address_of(2)));
    }
    end(c);
}

static void test_a_member_stays_where_it_joined(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin(c, 2);
    kill_node(c, 1);
    struct member_node *n = &c->nodes[1];
    struct control_options o = {.node = &n->node,
                                .seeds = seeds(),
                                .seeds_count = 1,
                                .generation = (uint32_t)++c->generation,
                                .num_tokens = 4,
                                .gossip_interval_us = 500000,
                                .phi_threshold = 8,
                                .lanes = 1,
                                .persist = persist,
                                .load = load,
                                .ctx = n};
    struct fail fail = {.arena = &c->arena};
    n->node.rack = bytes_str("rack2");
    n->control = control_new();
    assert_int_equal(control_init(n->control, &o, NULL, c->now, &fail), ERR_CONFIG);
    assert_non_null(memmem(fail.message.p, fail.message.n, "\"rack1\"", 7));
    control_free(n->control);
    end(c);
}

/* Takes what the clients of a node were told since the last time. */
static const char *told(struct cluster *c, size_t node)
{
    static char text[sizeof c->nodes[0].told];
    memcpy(text, c->nodes[node].told, sizeof text);
    c->nodes[node].told[0] = 0;
    return text;
}

static void serve(struct cluster *c, size_t node, bool open)
{
    control_serve(c->nodes[node].control, c->now, open);
    carry(c, node);
}

static void test_clients_are_told_who_takes_them(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin(c, 3);
    step(c, 3000000);
    /* Members, up, and no port is open yet */
    assert_string_equal(told(c, 0), "");
    serve(c, 2, true);
    step(c, 2000000);
    assert_string_equal(told(c, 0), "NEW_NODE 3; UP 3; ");
    assert_string_equal(told(c, 1), "NEW_NODE 3; UP 3; ");
    /* nodetool disablebinary: it goes on as a replica */
    serve(c, 2, false);
    step(c, 2000000);
    assert_string_equal(told(c, 0), "DOWN 3; ");
    assert_string_equal(told(c, 2), "DOWN 3; ");
    assert_true(seen(c, 0, 2)->up);
    serve(c, 2, true);
    step(c, 2000000);
    assert_string_equal(told(c, 0), "UP 3; ");
    /* Once it has gone, only an open port counts again, not the process. */
    kill_node(c, 2);
    UNTIL(c, !seen(c, 0, 2)->up, 15);
    assert_string_equal(told(c, 0), "DOWN 3; ");
    start(c, 2);
    UNTIL(c, all_ready(c) && all_up(c), 15);
    step(c, 2000000);
    assert_string_equal(told(c, 0), "");
    serve(c, 2, true);
    step(c, 2000000);
    assert_string_equal(told(c, 0), "UP 3; ");
    assert_string_equal(told(c, 2), "");
    end(c);
}

enum { FAR_US = 150 * 1000 };

/* A change costs one round trip between the datacenters, from whichever it comes: three of the five
 * voters are in the first. */
static void test_a_change_costs_one_round_trip(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin_apart(c, 6, FAR_US);
    step(c, 5000000);
    assert_int_equal(metadata_current(c->nodes[0].control->metadata)->voters_count, 5);
    assert_int_equal(change(c, 0, KEYSPACE), OK);
    for (size_t i = 0; i < 6; i++) {
        char text[64];
        snprintf(text, sizeof text, "CREATE TABLE k.t%zu (a int PRIMARY KEY)", i);
        int64_t begun = c->now.mono.us;
        assert_int_equal(change(c, i, text), OK);
        int64_t took = c->now.mono.us - begun;
        print_message("a change from dc%zu: %lld ms\n", i % 2 + 1, (long long)took / 1000);
        assert_in_range(took, FAR_US, 2 * FAR_US + 50000);
        /* What is refused is refused by the newest schema. */
        assert_int_equal(change(c, 5 - i, text), ERR_ALREADY_EXISTS);
    }
    end(c);
}

/* Who is far from the voters has his turn, however busy those are that are near. */
static void test_changes_take_turns(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin_apart(c, 6, FAR_US);
    assert_int_equal(change(c, 0, KEYSPACE), OK);
    struct asked_change busy[2], far;
    char texts[2][64];
    int made[2] = {0};
    for (int round = 0; round < 5; round++) {
        int64_t begun = c->now.mono.us;
        char text[64];
        snprintf(text, sizeof text, "CREATE TABLE k.far%d (a int PRIMARY KEY)", round);
        change_send(c, 3, &far, text);
        while (!far.m.head.is_reply) {
            for (size_t i = 0; i < 2; i++) {
                if (made[i] && !busy[i].m.head.is_reply)
                    continue;
                if (made[i])
                    arena_free(&busy[i].arena);
                snprintf(texts[i], sizeof texts[i], "CREATE TABLE k.near%zu_%d (a int PRIMARY KEY)",
                         i, made[i]++);
                change_send(c, 2 * i, &busy[i], texts[i]);
            }
            step(c, 1000);
            assert_true(c->now.mono.us < begun + 5000000);
        }
        assert_int_equal(far.m.head.err, OK);
        arena_free(&far.arena);
    }
    assert_true(made[0] > 2 && made[1] > 2);
    for (size_t i = 0; i < 2; i++)
        assert_int_equal(change_wait(c, &busy[i], 20), OK);
    end(c);
}

static void restart(struct cluster *c, size_t i, uint32_t key_mark)
{
    kill_node(c, i);
    c->nodes[i].trust = INTERNODE_EITHER;
    c->nodes[i].key_mark = key_mark;
    start(c, i);
    UNTIL(c, all_ready(c) && all_up(c) && all_agree(c), 10);
}

/* Each node of an older cluster has drawn a key, as it was started as the first of its own seeds:
 * if both wanted TLS now, neither would take the other. */
static void test_two_keys_shut_nobody_out(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin(c, 2);
    restart(c, 0, 1);
    restart(c, 1, 2);
    step(c, 20000000);
    assert_int_equal(c->nodes[0].control->trust, INTERNODE_EITHER);
    assert_int_equal(c->nodes[1].control->trust, INTERNODE_EITHER);
    restart(c, 1, 1);
    UNTIL(c, c->nodes[0].control->trust == INTERNODE_CLOSED, 10);
    UNTIL(c, c->nodes[1].control->trust == INTERNODE_CLOSED, 10);
    end(c);
}

/* History 18. The last node to get the key wants clients to log in: a role can be made as soon as
 * all have heard of that key, and not before. */
static void test_a_superuser_waits_for_the_keys(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    begin(c, 2);
    c->nodes[1].superuser = "$2a$10$N9qo8uLOickgx2ZMRZoMyeIjZAgcfl7p92ldGxad68LJZdL17lhWy";
    restart(c, 0, 1);
    restart(c, 1, 1);
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(c->nodes[i].control->trust, INTERNODE_CLOSED);
        assert_non_null(access_role_named(c->nodes[i].control->view->access, bytes_str("root")));
    }
    end(c);
}

/* A node that is alone makes the role in one step, and takes clients once its shards know it. */
static void test_the_first_client_finds_the_superuser(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    *c = (struct cluster){.now = {{1000000}, {1700000000000000}}, .generation = 1000};
    arena_init(&c->arena, 0);
    c->nodes[0].trust = INTERNODE_CLOSED;
    c->nodes[0].superuser = "$2a$10$N9qo8uLOickgx2ZMRZoMyeIjZAgcfl7p92ldGxad68LJZdL17lhWy";
    start(c, 0);
    UNTIL(c, control_is_ready(c->nodes[0].control), 1);
    assert_non_null(access_role_named(c->nodes[0].control->view->access, bytes_str("root")));
    end(c);
}

/* Nodes that start together are never taken for down, however far apart they are. */
static void test_no_false_alarm_at_the_first_start(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    *c = (struct cluster){
        .now = {{1000000}, {1700000000000000}}, .generation = 1000, .far_us = FAR_US};
    arena_init(&c->arena, 0);
    for (size_t i = 0; i < 6; i++) {
        start(c, i);
        step(c, 30000);
    }
    bool was_up[6][6] = {{false}};
    for (int64_t begun = c->now.mono.us; c->now.mono.us < begun + 40000000; step(c, 10000))
        for (size_t i = 0; i < 6; i++) {
            const struct view *v = c->nodes[i].control->view;
            for (size_t k = 0; k < 6; k++) {
                const struct member *m = seen(c, i, k);
                if (m == NULL)
                    continue;
                if (was_up[i][k] || control_is_ready(c->nodes[i].control))
                    assert_true(m->up);
                was_up[i][k] |= m->up;
            }
            assert_true(c->now.mono.us < begun + 10000000 || v->members_count == 6);
        }
    end(c);
}

/* Otherwise the admin interface would wait for the thread that is stuck. */
static void test_own_troubles_are_known_without_gossip(void **state)
{
    (void)state;
    struct cluster *c = &cluster;
    struct troubles own;
    begin(c, 2);
    struct control *x = c->nodes[0].control;
    gossip_enable(x->gossip, c->now, false);
    step(c, 20000000);
    pulses_init(&x->pulses, 1, (struct job_threads){.flush = 1, .merge = 1}, c->now.mono);
    step(c, 3000000);
    control_troubles_of(x, &x->node->host_id, &own);
    assert_true(troubles_have(&own, TROUBLE_STUCK));
    end(c);
}

static void test_broken_invariants_are_found(void **state)
{
    (void)state;
    begin(&cluster, 1);
    struct control *x = cluster.nodes[0].control;
    control_set_refusal(x, REFUSAL_CLOSED, false);
    assert_check_finds(control_check_invariants(x), x->stage = STAGE_STARTING);
    assert_check_finds(control_check_invariants(x), control_enter(x, STAGE_DEPARTING));
    assert_check_finds(control_check_invariants(x), x->served_epoch = x->view->epoch + 1);
    assert_check_finds(control_check_invariants(x), x->pending = SHARDS + 2);
    control_set_refusal(x, REFUSAL_CLOSED, true);
    assert_check_finds(control_check_invariants(x), x->stage = STAGE_LEFT_EARLIER);
    end(&cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_clients_are_told_who_takes_them),
        cmocka_unit_test(test_six_nodes_at_once),
        cmocka_unit_test(test_a_change_is_everywhere_when_it_is_answered),
        cmocka_unit_test(test_hints_expire_before_their_shard_lists_them),
        cmocka_unit_test(test_changes_of_two_nodes_do_not_fork),
        cmocka_unit_test(test_a_minority_changes_nothing),
        cmocka_unit_test(test_who_was_away_catches_up_before_it_serves),
        cmocka_unit_test(test_a_snapshot_stays_pending_until_it_is_forgotten),
        cmocka_unit_test(test_a_loss_among_skipped_entries_says_so),
        cmocka_unit_test(test_a_snapshot_is_taken_over_from_the_previous_release),
        cmocka_unit_test(test_a_stopping_node_leaves_a_drop_to_its_next_start),
        cmocka_unit_test(test_a_full_disk_catches_up_when_there_is_room),
        cmocka_unit_test(test_a_silent_node_is_down_in_ten_seconds),
        cmocka_unit_test(test_a_member_that_is_too_old_counts_as_down),
        cmocka_unit_test(test_a_node_below_the_floor_stops_if_an_older_one_runs),
        cmocka_unit_test(test_a_rolling_upgrade_waits_for_an_unknown_member),
        cmocka_unit_test(test_a_new_node_does_not_join_an_older_cluster),
        cmocka_unit_test(test_a_node_joins_where_there_is_data),
        cmocka_unit_test(test_two_leave_at_once),
        cmocka_unit_test(test_who_leaves_stays_up_until_all_know),
        cmocka_unit_test(test_changes_go_on_apart),
        cmocka_unit_test(test_a_member_is_passed_over),
        cmocka_unit_test(test_who_gives_up_ranges_is_waited_for),
        cmocka_unit_test(test_a_plan_goes_back_to_waiting),
        cmocka_unit_test(test_a_raise_from_one_replica_has_no_break),
        cmocka_unit_test(test_a_cancelled_raise_from_one_replica_breaks_the_plan),
        cmocka_unit_test(test_who_is_passed_over_is_needed_after_all),
        cmocka_unit_test(test_one_set_counts_again),
        cmocka_unit_test(test_who_stays_away_joins_no_more),
        cmocka_unit_test(test_fewer_replicas_in_force),
        cmocka_unit_test(test_the_first_seed_has_lost_its_disk),
        cmocka_unit_test(test_no_seed_answers),
        cmocka_unit_test(test_seeds_start_together),
        cmocka_unit_test(test_two_are_their_own_first_seeds),
        cmocka_unit_test(test_a_founder_says_so_at_once),
        cmocka_unit_test(test_a_founder_goes_by_an_old_refusal),
        cmocka_unit_test(test_one_of_two_founders_gives_way),
        cmocka_unit_test(test_a_founder_gives_way),
        cmocka_unit_test(test_a_founder_is_superseded),
        cmocka_unit_test(test_a_node_moves),
        cmocka_unit_test(test_a_copy_stops_before_it_serves),
        cmocka_unit_test(test_a_member_stays_where_it_joined),
        cmocka_unit_test(test_a_change_costs_one_round_trip),
        cmocka_unit_test(test_changes_take_turns),
        cmocka_unit_test(test_two_keys_shut_nobody_out),
        cmocka_unit_test(test_a_superuser_waits_for_the_keys),
        cmocka_unit_test(test_the_first_client_finds_the_superuser),
        cmocka_unit_test(test_no_false_alarm_at_the_first_start),
        cmocka_unit_test(test_own_troubles_are_known_without_gossip),
        cmocka_unit_test(test_broken_invariants_are_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
