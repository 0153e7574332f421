#include "tests/unit/cluster/metadata_world.h"

#include "cql/base/hash.h"
#include "cql/schema/change.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

void cluster_violate(struct cluster *w, const char *fmt, ...)
{
    if (w->violations++)
        return;
    va_list args;
    va_start(args, fmt);
    vsnprintf(w->violation, sizeof w->violation, fmt, args);
    va_end(args);
}

static bool roll(struct cluster *w, int thousandths)
{
    return (int)prng_below(&w->random, 1000) < thousandths;
}

/* --- Disk ------------------------------------------------------------------------------------ */

static struct buf *disk_find(struct disk *d, struct bytes key)
{
    for (size_t i = 0; i < d->count; i++)
        if (bytes_equal_str(key, d->items[i].key))
            return &d->items[i].value;
    return NULL;
}

static void disk_write(struct disk *d, struct bytes key, struct bytes value)
{
    struct buf *b = disk_find(d, key);
    if (b == NULL) {
        ensure(d->count < KEYS_MAX && key.n < sizeof d->items[0].key);
        memcpy(d->items[d->count].key, key.p, key.n);
        b = &d->items[d->count++].value;
    }
    b->n = 0;
    buf_put_bytes(b, value);
}

static void disk_forget(struct disk *d, const char *key)
{
    for (size_t i = 0; i < d->count; i++)
        if (strcmp(d->items[i].key, key) == 0) {
            buf_free(&d->items[i].value);
            d->items[i] = d->items[--d->count];
            memset(&d->items[d->count], 0, sizeof d->items[0]);
            return;
        }
}

static err_t persist(void *ctx, struct bytes key, struct bytes value)
{
    struct machine *x = ctx;
    if (x->is_killed)
        return ERR_IO;
    if (x->disk_is_full)
        return ERR_DISK_FULL;
    x->writes++;
    if (x->w->plant == PLANT_ACCEPT_UNWRITTEN && bytes_equal_str(key, "metadata/paxos"))
        return OK;
    bool kill = x->writes_until_kill && --x->writes_until_kill == 0;
    if (!kill || roll(x->w, 500))
        disk_write(&x->disk, key, value);
    if (!kill)
        return OK;
    x->is_killed = true;
    return ERR_IO;
}

#define NEXT_MARK (1u << 31)

static uint32_t barred_marks(uint32_t in_force)
{
    return in_force < FEATURES_NEXT ? NEXT_MARK : 0;
}

static err_t keep_features(void *ctx, uint32_t features)
{
    struct machine *x = ctx;
    if (x->is_killed)
        return ERR_IO;
    x->features_kept = features;
    return OK;
}

static err_t load(void *ctx, struct bytes key, struct arena *a, struct bytes *value)
{
    struct machine *x = ctx;
    struct buf *b = disk_find(&x->disk, key);
    *value = b ? arena_dup(a, buf_bytes(b)) : BYTES_NULL;
    return OK;
}

/* --- Network --------------------------------------------------------------------------------- */

static int machine_at(struct cluster *w, struct address a)
{
    for (int i = 0; i < w->count; i++)
        if (address_equal(w->machines[i].address, a))
            return i;
    return -1;
}

static void put_packet(struct cluster *w, struct packet p)
{
    if (w->packets_count == w->packets_cap) {
        w->packets_cap = w->packets_cap ? w->packets_cap * 2 : 64;
        w->packets = realloc(w->packets, w->packets_cap * sizeof *w->packets);
        ensure(w->packets != NULL);
    }
    w->packets[w->packets_count++] = p;
}

static int64_t draw_delay(struct cluster *w)
{
    int64_t us = 1 + (int64_t)prng_below(&w->random, (uint64_t)w->delay_us);
    return roll(w, 50) ? us * 20 : us;
}

/* Bugs that can be planted from outside: the machine acts on the changed bytes as one with the bug
 * would. */
static void plant_in_reply(struct cluster *w, struct buf *b)
{
    struct metadata_answer a;
    if (w->plant != PLANT_IGNORE_ACCEPTED || metadata_wire_read_answer(buf_bytes(b), &a) != OK ||
        a.status != ANS_PROMISED)
        return;
    b->n = 0;
    metadata_wire_put_answer(&(struct metadata_answer){.status = ANS_PROMISED}, b);
}

static void plant_in_request(struct cluster *w, struct buf *b)
{
    struct metadata_request r;
    if (w->plant != PLANT_OUT_OF_ORDER ||
        metadata_wire_read_request(buf_bytes(b), &w->arena, &r) != OK || r.kind != REQ_LEARN ||
        r.news.is_snapshot || r.news.first < 3 || !roll(w, 300))
        return;
    r.news.first--;
    struct buf changed = {0};
    metadata_wire_put_request(&r, &changed);
    buf_free(b);
    *b = changed;
}

static void put_copy(struct cluster *w, struct packet p, struct bytes bytes)
{
    p.bytes = (struct buf){0};
    buf_put_bytes(&p.bytes, bytes);
    p.due = w->now.mono.us + draw_delay(w);
    if (p.is_reply)
        plant_in_reply(w, &p.bytes);
    else
        plant_in_request(w, &p.bytes);
    put_packet(w, p);
}

static void send(struct machine *x, const struct metadata_send *s)
{
    struct cluster *w = x->w;
    int to = machine_at(w, s->to);
    w->messages++;
    struct packet p = {.from = x->index, .to = to, .from_incarnation = x->incarnation, .id = s->id};
    if (to < 0 || (w->machines[to].m == NULL && !w->cut[x->index][to])) {
        p.is_reply = true;
        p.to = x->index;
        p.to_incarnation = x->incarnation;
        p.err = ERR_LOST;
        p.due = w->now.mono.us + 100;
        put_packet(w, p);
        return;
    }
    p.to_incarnation = w->machines[to].incarnation;
    int copies = roll(w, w->loss) ? 0 : roll(w, w->duplicate) ? 2 : 1;
    if (w->cut[x->index][to])
        copies = 0;
    for (int i = 0; i < copies; i++)
        put_copy(w, p, s->request);
    if (copies == 0 && roll(w, 500)) { /* the other times the machine must see for itself */
        p.is_reply = true;
        p.to = x->index;
        p.to_incarnation = x->incarnation;
        p.err = ERR_TIMED_OUT;
        p.due = s->deadline.us;
        put_packet(w, p);
    }
}

static void send_reply(struct machine *x, int to, int incarnation, uint64_t id, struct bytes bytes)
{
    struct cluster *w = x->w;
    if (w->cut[x->index][to] || roll(w, w->loss))
        return;
    struct packet p = {.from = x->index,
                       .to = to,
                       .from_incarnation = x->incarnation,
                       .to_incarnation = incarnation,
                       .is_reply = true,
                       .id = id};
    put_copy(w, p, bytes);
}

/* --- Checks ---------------------------------------------------------------------------------- */

static void check_hash(struct cluster *w, uint64_t epoch, struct bytes b, bool is_state)
{
    size_t i = (epoch ^ epoch >> 32 ^ epoch >> 44) % EPOCHS_MAX;
    for (int tries = 0; w->epochs[i].epoch && w->epochs[i].epoch != epoch; tries++) {
        i = (i + 1) % EPOCHS_MAX;
        if (tries == EPOCHS_MAX) {
            cluster_violate(w, "too many epochs");
            return;
        }
    }
    w->epochs[i].epoch = epoch;
    uint64_t h = hash_bytes(b, 1) | 1;
    uint64_t *known = is_state ? &w->epochs[i].state : &w->epochs[i].entry;
    if (*known == 0)
        *known = h;
    else if (*known != h)
        cluster_violate(w, "two %s of epoch %u of generation %u, begun by %u",
                        is_state ? "states" : "entries", (unsigned)epoch_entry(epoch),
                        (unsigned)epoch_generation(epoch), (unsigned)epoch_begun_by(epoch));
}

static void check(struct machine *x)
{
    struct cluster *w = x->w;
    const struct metadata_state *s = metadata_current(x->m);
    if (s == NULL || s->epoch == x->epoch_seen)
        return;
    if (s->epoch < x->epoch_seen)
        cluster_violate(w, "machine %d went back", x->index);
    x->epoch_seen = s->epoch;
    if (s->epoch > w->epoch_max)
        w->epoch_max = s->epoch;
    struct buf b = {0};
    metadata_state_encode(s, &b);
    check_hash(w, s->epoch, buf_bytes(&b), true);
    if (s->features > x->features || s->features > x->features_kept)
        cluster_violate(w, "machine %d follows what it does not know", x->index);
    buf_free(&b);
    for (uint32_t i = 0; i < x->m->kept_count; i++) {
        const struct kept_entry *k = &x->m->kept[(x->m->kept_first + i) % KEPT_MAX];
        check_hash(w, k->epoch, buf_bytes(&k->value), false);
    }
    if (metadata_self(x->m) == MEMBER_NONE)
        cluster_violate(w, "machine %d holds a state without itself", x->index);
}

/* --- Machines -------------------------------------------------------------------------------- */

static void copy_text(char *to, size_t size, struct bytes from)
{
    snprintf(to, size, "%.*s", BYTES_FMT(from));
}

static void take_outcome(struct machine *x, const struct metadata_event *e)
{
    if (e->tag == NULL) /* a test looks at what became of it */
        return;
    struct wish *wish = e->tag;
    if (wish->outcome != WISH_OPEN)
        cluster_violate(x->w, "a second outcome of %s", wish->name);
    copy_text(wish->text, sizeof wish->text, e->message);
    wish->ended = x->w->now.mono.us;
    wish->err = e->err;
    wish->answered = e->answered;
    wish->required = e->required;
    switch (e->err) {
    case OK: wish->outcome = e->changed ? WISH_OK : WISH_NOTHING; break;
    case ERR_ALREADY_EXISTS: wish->outcome = WISH_EXISTS; break;
    case ERR_WRITE_TIMEOUT: wish->outcome = WISH_UNKNOWN; break;
    case ERR_UNAVAILABLE:
    case ERR_BOOTSTRAPPING:
    case ERR_INVALID:
    case ERR_OVERLOADED: wish->outcome = WISH_NOT_MADE; break;
    case ERR_SERVER:
        wish->outcome = WISH_BROKEN;
        if (x->disk_is_full)
            break;
        __attribute__((fallthrough));
    default: cluster_violate(x->w, "an odd outcome: %s", err_name(e->err));
    }
    if (e->err == ERR_UNAVAILABLE || e->err == ERR_WRITE_TIMEOUT)
        if (e->message.n == 0 || e->required < 1)
            cluster_violate(x->w, "an outcome without words");
}

static void take_answer(struct machine *x, const struct metadata_event *e)
{
    for (size_t i = 0; i < x->laters_count; i++)
        if (x->laters[i].later == e->later) {
            send_reply(x, x->laters[i].asker, x->laters[i].incarnation, x->laters[i].id, e->answer);
            x->laters[i] = x->laters[--x->laters_count];
            return;
        }
    cluster_violate(x->w, "an answer that nobody waits for");
}

static void take_event(struct machine *x, const struct metadata_event *e)
{
    switch (e->kind) {
    case METADATA_APPLIED: break;
    case METADATA_JOINED: x->joined = true; break;
    case METADATA_OUTCOME: take_outcome(x, e); break;
    case METADATA_ANSWER: take_answer(x, e); break;
    case METADATA_LEFT:
    case METADATA_FAILED:
        x->was_refused = true;
        copy_text(x->refused_text, sizeof x->refused_text, e->message);
        break;
    case METADATA_ROLLED_BACK:
        x->rolled_back = e->mark;
        if (!x->is_put_back)
            cluster_violate(x->w, "machine %d is taken to be rolled back", x->index);
        break;
    case METADATA_RECOVERED:
        x->recoveries++;
        x->recovery_err = e->err;
        copy_text(x->recovery_text, sizeof x->recovery_text, e->message);
        break;
    case METADATA_TOLD: copy_text(x->told_text, sizeof x->told_text, e->message); break;
    }
}

/* After every call: what came out of it, unless the machine was killed within. */
static void pump(struct machine *x)
{
    struct metadata_event e;
    struct metadata_send s;
    if (x->is_killed) {
        machine_kill(x);
        return;
    }
    check(x);
    while (metadata_next_event(x->m, &e))
        take_event(x, &e);
    while (metadata_next_send(x->m, &s))
        send(x, &s);
}

void machine_kill(struct machine *x)
{
    struct cluster *w = x->w;
    for (size_t i = 0; i < w->wishes_count; i++) {
        struct wish *wish = &w->wishes[i];
        if (wish->outcome == WISH_OPEN && wish->machine == x->index)
            wish->outcome = WISH_UNKNOWN;
    }
    metadata_free(x->m);
    x->m = NULL;
    x->is_killed = false;
    x->writes_until_kill = 0;
    x->laters_count = 0;
    x->incarnation++;
    w->kills++;
    if (w->plant == PLANT_FORGET_PROMISE)
        disk_forget(&x->disk, "metadata/paxos");
}

void machine_start(struct machine *x)
{
    struct cluster *w = x->w;
    struct metadata_options o = {.host_id = x->id,
                                 .cluster_name =
                                     bytes_str(x->cluster_name ? x->cluster_name : "test"),
                                 .seed = prng_u64(&w->random),
                                 .attempt_us = SECOND,
                                 .proposal_us = 10 * SECOND,
                                 .voter_down_us = 600ll * SECOND,
                                 .persist = persist,
                                 .persist_ctx = x,
                                 .features = x->features,
                                 .barred_marks = barred_marks,
                                 .holds_features = x->holds,
                                 .keep_features = keep_features};
    struct fail fail = {.arena = &w->arena};
    if (metadata_open(&o, load, x, x->schema, &x->m, &fail) != OK) {
        cluster_violate(w, "machine %d does not start: %.*s", x->index, BYTES_FMT(fail.message));
        x->m = NULL;
        x->back_at = INT64_MAX;
        return;
    }
    if (x->wants_join && metadata_current(x->m) == NULL)
        machine_join(x);
    else
        check(x);
}

void machine_found(struct machine *x)
{
    struct token tokens[256];
    struct prng random = x->w->random;
    tokens_allocate(NULL, 0, x->dc, x->rack, x->num_tokens, 3, &random, tokens);
    struct fail fail = {.arena = &x->w->arena};
    err_t err = metadata_found(x->m, x->w->now, x->dc, x->rack, tokens, x->num_tokens, &fail);
    ensure(err == OK || x->is_killed);
    pump(x);
}

void machine_join(struct machine *x)
{
    struct address seeds[3];
    size_t n = 0;
    for (int i = 0; i < x->w->count && n < 3; i++)
        seeds[n++] = x->w->machines[i].address;
    struct metadata_join j = {.dc = x->dc,
                              .rack = x->rack,
                              .num_tokens = x->num_tokens,
                              .initial_tokens = x->initial_tokens,
                              .local_factor = 3,
                              .address = x->address,
                              .replaces.address = x->replaces,
                              .seeds = seeds,
                              .seeds_count = n};
    x->wants_join = true;
    metadata_join(x->m, x->w->now, &j);
    pump(x);
}

static void disk_free(struct disk *d)
{
    for (size_t i = 0; i < d->count; i++)
        buf_free(&d->items[i].value);
    memset(d, 0, sizeof *d);
}

struct disk machine_copy_disk(const struct machine *x)
{
    struct disk copy = x->disk;
    for (size_t i = 0; i < copy.count; i++) {
        copy.items[i].value = (struct buf){0};
        buf_put_bytes(&copy.items[i].value, buf_bytes(&x->disk.items[i].value));
    }
    return copy;
}

void machine_put_back(struct machine *x, struct disk *copy)
{
    ensure(x->m == NULL);
    disk_free(&x->disk);
    x->disk = *copy;
    *copy = (struct disk){0};
    x->epoch_seen = 0;
    x->is_put_back = true;
}

void machine_recover(struct machine *x, bool force)
{
    x->w->recovers = true;
    metadata_recover(x->m, x->w->now, force);
    pump(x);
}

/* --- Wishes ---------------------------------------------------------------------------------- */

static err_t add_table(struct cluster *w, struct schema **s, struct bytes ks, bool needs_feature)
{
    struct bytes dc = bytes_str("dc1"), pk = bytes_str("k");
    struct schema_env env = {.datacenters = &dc, .datacenters_count = 1, .nodes_count = 1};
    env.new_table_id.b[0] = 1;
    struct schema_column_def columns[] = {{pk, type_native(TYPE_INT), false},
                                          {bytes_str("v"), type_native(TYPE_INT), false}};
    struct schema_table_def def = {.keyspace = ks,
                                   .name = bytes_str("t"),
                                   .columns = columns,
                                   .columns_count = 2,
                                   .pk = &pk,
                                   .pk_count = 1};
    struct schema_change change = {0};
    struct fail fail = {.arena = &w->arena};
    TRY(schema_create_table(*s, &def, &env, &change, &fail));
    schema_unref(*s);
    *s = change.schema;
    (*s)->marks |= needs_feature ? NEXT_MARK : 0;
    return OK;
}

static err_t change(void *tag, struct schema *base, struct now now, struct schema **out)
{
    struct wish *wish = tag;
    (void)now;
    struct arena *a = &wish->w->arena;
    struct option_pair pairs[] = {{bytes_str("class"), bytes_str("SimpleStrategy")},
                                  {bytes_str("replication_factor"), bytes_str("3")}};
    struct schema_property p = {
        .name = bytes_str("replication"), .is_map = true, .map = {pairs, 2}};
    struct schema_properties with = {&p, 1};
    struct bytes dc = bytes_str("dc1");
    struct schema_env env = {.datacenters = &dc, .datacenters_count = 1, .nodes_count = 9};
    struct schema_change c = {0};
    struct fail fail = {.arena = a};
    struct bytes name = bytes_str(wish->name);
    TRY(schema_create_keyspace(base, name, false, &with, &env, &c, &fail));
    if (wish->with_table)
        TRY(add_table(wish->w, &c.schema, name, wish->needs_feature));
    *out = c.schema;
    return OK;
}

struct wish *machine_wish(struct machine *x, const char *name)
{
    struct cluster *w = x->w;
    ensure(w->wishes_count < WISHES_MAX && x->m);
    struct wish *wish = &w->wishes[w->wishes_count++];
    *wish = (struct wish){.machine = x->index, .begun = w->now.mono.us, .w = w};
    snprintf(wish->name, sizeof wish->name, "%s", name);
    wish->with_table = strncmp(name, "data", 4) == 0;
    wish->needs_feature = strncmp(name, "data_new", 8) == 0;
    metadata_propose(x->m, w->now, (struct metadata_proposal){.tag = wish, .change = change});
    pump(x);
    return wish;
}

bool cluster_has_no_open_wish(struct cluster *w)
{
    for (size_t i = 0; i < w->wishes_count; i++)
        if (w->wishes[i].outcome == WISH_OPEN)
            return false;
    return true;
}

void cluster_check_wishes(struct cluster *w)
{
    const struct machine *best = NULL;
    for (int i = 0; i < w->count; i++)
        if (w->machines[i].m && metadata_current(w->machines[i].m) &&
            (best == NULL || w->machines[i].epoch_seen > best->epoch_seen))
            best = &w->machines[i];
    if (best == NULL || best->epoch_seen < w->epoch_max) {
        cluster_violate(w, "what was served is gone");
        return;
    }
    const struct schema *s = metadata_current(best->m)->schema;
    for (size_t i = 0; i < w->wishes_count; i++) {
        const struct wish *a = &w->wishes[i];
        int made = 0, perhaps = 0;
        for (size_t k = 0; k < w->wishes_count; k++)
            if (strcmp(w->wishes[k].name, a->name) == 0) {
                made += w->wishes[k].outcome == WISH_OK;
                perhaps += w->wishes[k].outcome == WISH_UNKNOWN;
            }
        bool there = schema_keyspace(s, bytes_str(a->name)) != NULL;
        if (made > 1 && !w->recovers)
            cluster_violate(w, "%s was made twice", a->name);
        if (made && !there && !w->recovers)
            cluster_violate(w, "%s was made and is lost", a->name);
        if (!made && !perhaps && there)
            cluster_violate(w, "%s is there though nobody made it", a->name);
        if (a->outcome == WISH_EXISTS && !there && !w->recovers)
            cluster_violate(w, "%s was said to exist", a->name);
    }
}

/* --- Time ------------------------------------------------------------------------------------ */

static void deliver(struct cluster *w, struct packet *p)
{
    struct machine *x = &w->machines[p->to];
    bool is_there =
        x->m && x->incarnation == p->to_incarnation &&
        (p->is_reply ? p->from == p->to || !w->cut[p->from][p->to] : !w->cut[p->from][p->to]);
    if (!is_there) {
        buf_free(&p->bytes);
        return;
    }
    if (p->is_reply) {
        metadata_reply(x->m, w->now, p->id, p->err, buf_bytes(&p->bytes));
    } else {
        struct buf reply = {0};
        uint64_t later;
        err_t err = metadata_request(x->m, w->now, buf_bytes(&p->bytes), &reply, &later);
        if (err != OK)
            cluster_violate(w, "a request was taken for malformed");
        if (!x->is_killed && later && x->laters_count < 64) {
            x->laters[x->laters_count].later = later;
            x->laters[x->laters_count].id = p->id;
            x->laters[x->laters_count].asker = p->from;
            x->laters[x->laters_count++].incarnation = p->from_incarnation;
        } else if (!x->is_killed && !later) {
            send_reply(x, p->from, p->from_incarnation, p->id, buf_bytes(&reply));
        }
        buf_free(&reply);
    }
    pump(x);
    buf_free(&p->bytes);
}

/* What gossip would metadata_tell: who is there, and how far. */
static void gossip(struct cluster *w)
{
    for (int i = 0; i < w->count; i++)
        for (int k = 0; k < w->count; k++) {
            struct machine *x = &w->machines[i], *y = &w->machines[k];
            if (x->m)
                metadata_set_room(x->m, &y->id, y->stored_bytes, y->free_bytes);
            if (x->m == NULL || i == k)
                continue;
            bool seen = y->m && !w->cut[i][k] && !w->cut[k][i];
            metadata_set_address(x->m, &y->id, y->address, seen);
            metadata_set_features(x->m, &y->id, y->features, y->holds);
            if (!seen || !metadata_current(y->m))
                continue;
            metadata_catch_up(x->m, w->now, y->address, metadata_current(y->m)->epoch);
            pump(x);
        }
}

static int64_t next_time(struct cluster *w)
{
    int64_t t = w->with_gossip ? w->next_gossip : INT64_MAX;
    for (size_t i = 0; i < w->packets_count; i++)
        if (w->packets[i].due < t)
            t = w->packets[i].due;
    for (int i = 0; i < w->count; i++) {
        struct machine *x = &w->machines[i];
        int64_t due = x->m ? metadata_deadline(x->m).us : x->back_at;
        if (due < t)
            t = due;
    }
    return t > w->now.mono.us ? t : w->now.mono.us;
}

static void run_due(struct cluster *w)
{
    int64_t now = w->now.mono.us;
    for (size_t i = 0; i < w->packets_count;) {
        if (w->packets[i].due > now) {
            i++;
            continue;
        }
        struct packet p = w->packets[i];
        w->packets[i] = w->packets[--w->packets_count];
        deliver(w, &p);
    }
    for (int i = 0; i < w->count; i++) {
        struct machine *x = &w->machines[i];
        if (x->m == NULL && x->back_at <= now)
            machine_start(x);
        if (x->m && metadata_deadline(x->m).us <= now) {
            metadata_tick(x->m, w->now);
            pump(x);
            if (x->m && metadata_deadline(x->m).us <= now)
                cluster_violate(w, "a deadline stays due after a tick");
        }
    }
    if (w->with_gossip && w->next_gossip <= now) {
        w->next_gossip = now + SECOND / 2;
        gossip(w);
    }
}

bool cluster_run(struct cluster *w, int64_t us, bool (*done)(struct cluster *w))
{
    int64_t until = w->now.mono.us + us;
    for (int steps = 0;; steps++) {
        if (done && done(w))
            return true;
        int64_t t = next_time(w);
        if (t > until || w->violations || steps > 2000 * 1000) {
            w->now.wall.us += until - w->now.mono.us;
            w->now.mono.us = until;
            return false;
        }
        w->now.wall.us += t - w->now.mono.us;
        w->now.mono.us = t;
        run_due(w);
    }
}

void cluster_cut(struct cluster *w, const bool *side)
{
    for (int i = 0; i < w->count; i++)
        for (int k = 0; k < w->count; k++)
            w->cut[i][k] = side[i] != side[k];
}

void cluster_heal(struct cluster *w)
{
    memset(w->cut, 0, sizeof w->cut);
}

bool cluster_is_settled(struct cluster *w)
{
    for (int i = 0; i < w->count; i++) {
        struct machine *x = &w->machines[i];
        const struct metadata_state *s = x->m ? metadata_current(x->m) : NULL;
        if (s == NULL || s->members_count != (uint32_t)w->count || s->epoch != w->epoch_max ||
            metadata_is_recovering(x->m))
            return false;
    }
    return true;
}

void cluster_init(struct cluster *w, uint64_t seed, int count)
{
    memset(w, 0, sizeof *w);
    prng_init(&w->random, seed);
    arena_init(&w->arena, 0);
    w->now = (struct now){{SECOND}, {1700000000ll * SECOND}};
    w->count = count;
    w->delay_us = 1000;
    w->with_gossip = true;
    static const char *const racks[] = {"r1", "r2", "r3"};
    for (int i = 0; i < count; i++) {
        struct machine *x = &w->machines[i];
        *x = (struct machine){
            .w = w, .index = i, .num_tokens = 4, .features = FEATURES_NEXT, .back_at = INT64_MAX};
        x->id.b[0] = 0xAB;
        x->id.b[15] = (uint8_t)(i + 1);
        x->address =
            (struct address){.ip = {127, 0, 0, (uint8_t)(i + 1)}, .ip_bytes = 4, .port = 7000};
        x->dc = bytes_str(i % 2 ? "dc2" : "dc1");
        x->rack = bytes_str(racks[i % 3]);
    }
}

void cluster_free(struct cluster *w)
{
    for (int i = 0; i < w->count; i++) {
        struct machine *x = &w->machines[i];
        if (x->m)
            metadata_free(x->m);
        disk_free(&x->disk);
    }
    for (size_t i = 0; i < w->packets_count; i++)
        buf_free(&w->packets[i].bytes);
    free(w->packets);
    arena_free(&w->arena);
}
