/* Reads one key, or one section of the ring, in a cluster: asks the replicas that read_choice.c
 * chooses, compares their digests, and hands the differences to read_repair.c.
 *
 * All replicas get the same command, position and budget for a chunk. If their data is equal, their
 * digests therefore agree, including the end of the chunk. Otherwise the full responses are merged
 * up to the earliest of their end positions (cql/data/resolve.h). A replica that fails is replaced
 * as long as another is available. If a replica is slow (by the table's speculative_retry), another
 * is asked as well. Sources: Cassandra's AbstractReadExecutor, DigestResolver, DataResolver. */
#include "server/coord/read_unit_priv.h"

#include "cql/data/bucket.h"
#include "cql/data/consistency.h"
#include "cql/data/read_wire.h"
#include "server/coord/outcome.h"

#include <stdlib.h>

/* Speculation that has to wait looks again at the next multiple of this, with all others. */
enum { SPECULATE_AGAIN_US = 50 * 1000 };

/* --- Contacts --------------------------------------------------------------------------------- */

static struct contact *contact_take(struct replicated *r)
{
    struct contact *c = r->free_contacts;
    if (c) {
        r->free_contacts = c->next;
        arena_reset(&c->message.arena);
        return c;
    }
    c = arena_new(r->o.arena, struct contact);
    read_borrow(r->o.spares, &c->message);
    return c;
}

static void contact_free(struct replicated *r, struct contact *c)
{
    c->message.result.n = 0;
    c->next = r->free_contacts;
    r->free_contacts = c;
}

void unit_drop_contacts(struct unit *u)
{
    for (struct contact *c = u->contacts, *next; c; c = next) {
        next = c->next;
        if (!c->out)
            contact_free(u->r, c);
    }
    u->contacts = NULL;
}

static struct read_position position_in(struct arena *a, const struct read_position *p)
{
    struct read_position copy = *p;
    if (p->set) {
        copy.pk = arena_dup(a, p->pk);
        copy.ck = arena_dup(a, p->ck);
    }
    return copy;
}

static struct plan_call call_to(const struct unit *u, uint16_t replica)
{
    return (struct plan_call){&u->r->plan, u->r->o.env->now.mono, CALL_READ, number_of(u, replica),
                              false};
}

/* A probe is of no round: its answer says how fast the replica is, and nothing else. */
static struct contact *send_read(struct unit *u, uint16_t replica, bool digest, bool is_probe,
                                 struct message_queue *out)
{
    struct replicated *r = u->r;
    struct contact *c = contact_take(r);
    uint16_t node = u->all.nodes[replica];
    struct message_read *m = &c->message;
    c->unit = u;
    c->round = u->round - is_probe;
    c->replica = (uint8_t)replica;
    c->digest = digest;
    c->out = true;
    c->call = call_to(u, replica);
    if (r->o.env->latency)
        latency_asked(r->o.env->latency, &c->question, u->view->members[node].number, is_probe,
                      r->o.env->now.mono);
    m->head = (struct message){.sender = r->o.sender,
                               .part = r->read,
                               .from = r->o.env->self,
                               .verb = u->keyed ? VERB_READ : VERB_SCAN,
                               .needs_reply = true,
                               .epoch = u->view->epoch};
    if (node == u->view->self) {
        m->head.to = u->keyed ? topology_shard(r->o.env->topology, u->token) : r->o.env->self;
    } else {
        m->head.to = ENDPOINT_TOKEN;
        m->head.node = u->view->members[node].number;
    }
    m->head.deadline = r->o.deadline;
    c->command = u->command;
    if (__builtin_expect(c->command.find == &u->find, 0)) {
        c->find = u->find;
        c->command.find = &c->find;
    }
    m->command = &c->command;
    m->token = u->token;
    m->digest_wanted = digest;
    m->position = position_in(&m->arena, &u->position);
    m->budget = u->budget;
    if (__builtin_expect(u->budget.stretch.level > STRETCH_FIRST, 0))
        m->budget.stretch.bound = arena_dup(&m->arena, u->budget.stretch.bound);
    m->result.n = m->marks.n = m->stretches.n = 0;
    m->more = false;
    m->horizon_s = u->horizon_s;
    m->tombstones = 0;
    m->may_be_refused = r->o.may_be_refused;
    m->role = r->o.role;
    if (__builtin_expect(r->has_several_keys, 0)) {
        m->head.is_batchable = u->keyed;
        m->ahead_bytes_max = u->keyed ? read_ahead_limit(u) : 0;
    }
    if (windows_any(r->o.env))
        window_asked(r->o.env, window_of(u, replica), m);
    r->o.env->metrics.probes += is_probe;
    u->out++;
    r->out++;
    message_push(out, &m->head);
    return c;
}

static void ask_replica(struct unit *u, uint16_t replica, bool digest, struct message_queue *out)
{
    struct contact *c = send_read(u, replica, digest, false, out), **end = &u->contacts;
    while (*end)
        end = &(*end)->next;
    c->next = NULL;
    *end = c;
    u->asked |= bit(replica);
}

/* Replicas that were passed over as slow or silent get a copy now and then. Not of a search, whose
 * command changes as it goes on, nor of a read whose client is told who was asked. */
static void probe(struct unit *u, struct message_queue *out)
{
    const struct coord_read_options *o = &u->r->o;
    if (!coord_goes_by_latency(o->env) || o->command->find || o->sources)
        return;
    for (uint32_t left = replicas_all(&u->all) & ~u->asked; left; left &= left - 1) {
        uint16_t replica = (uint16_t)__builtin_ctz(left);
        const struct member *m = &u->view->members[u->all.nodes[replica]];
        bool may_be_asked = m->is_local_dc || (!level_is_local(o->cl) && !u->lone);
        if (m->up && may_be_asked &&
            latency_wants_probe(o->env->latency, m->number, o->env->now.mono))
            send_read(u, replica, u->keyed && !u->lone, true, out);
    }
}

static bool data_is_coming(const struct unit *u)
{
    for (const struct contact *c = u->contacts; c; c = c->next)
        if (!c->digest && !(u->failed & bit(c->replica)))
            return true;
    return false;
}

static bool data_has_come(const struct unit *u)
{
    for (const struct contact *c = u->contacts; c; c = c->next)
        if (!c->digest && (u->acked & bit(c->replica)))
            return true;
    return false;
}

/* A digest serves only while nothing differs, and beside an answer in full: such an answer must not
 * be missing when another one is slow. */
static void ask_another(struct unit *u, uint16_t replica, bool is_slow, struct message_queue *out)
{
    bool data = is_slow ? data_has_come(u) : data_is_coming(u);
    ask_replica(u, replica, u->phase == UNIT_READ && !u->lone && data, out);
}

/* --- Sources ---------------------------------------------------------------------------------- */

/* Returns the member's bit in the sets of u; 0 if it is no replica. */
static uint32_t bit_of_member(const struct unit *u, member_number member)
{
    for (uint16_t i = 0; i < u->all.count; i++)
        if (number_of(u, i) == member)
            return bit(i);
    return 0;
}

/* A chunk is made of what these replicas have. Who is missing in one is no source of the answer. */
static void note_sources(struct unit *u, uint32_t set)
{
    struct coord_sources *s = u->r->o.sources;
    if (__builtin_expect(s == NULL, 1))
        return;
    uint16_t kept = 0;
    for (uint16_t i = 0; s->any && i < s->count; i++)
        if (set & bit_of_member(u, s->members[i]))
            s->members[kept++] = s->members[i];
    for (uint16_t i = 0; !s->any && i < u->all.count; i++)
        if (set & bit(i))
            s->members[kept++] = u->view->members[u->all.nodes[i]].number;
    s->count = kept;
    s->any = true;
}

static void note_merged(struct unit *u, const uint16_t *replicas, size_t count)
{
    uint32_t set = 0;
    for (size_t i = 0; i < count && u->r->o.sources; i++)
        set |= bit(replicas[i]);
    note_sources(u, set);
}

/* --- A chunk ---------------------------------------------------------------------------------- */

/* Of several units together no more than RANGES_WINDOW of the usual ones bring. All others wait for
 * the first, so one that has more than a chunk does not go on in small ones. */
static uint32_t chunk_bytes(const struct unit *u)
{
    const struct replicated *r = u->r;
    if (r->concurrency == 1 || (r->concurrency > RANGES_WINDOW && u == r->units && u->more))
        return CHUNK_BYTES_MAX;
    if (r->concurrency <= RANGES_WINDOW)
        return SHARED_CHUNK_BYTES_MAX;
    uint32_t bytes = RANGES_WINDOW * SHARED_CHUNK_BYTES_MAX / r->concurrency;
    return bytes > FAR_CHUNK_BYTES_MIN ? bytes : FAR_CHUNK_BYTES_MIN;
}

/* A replica that has missed deletions gives rows that count for nothing. Asked for just what is
 * wanted it would cost a trip for each. */
static void set_limits(struct unit *u, uint32_t surplus)
{
    const struct read_command *c = u->r->o.command;
    uint32_t limit = c->static_only ? 1 : c->partition_limit;
    if (limit == 0)
        return;
    u->command.partition_limit = surplus ? limit + surplus : c->partition_limit;
    u->command.static_only = c->static_only && surplus == 0;
    u->command.want_static = c->want_static || (c->static_only && surplus > 0);
}

static void set_budget(struct unit *u)
{
    const struct replicated *r = u->r;
    if (__builtin_expect(r->o.whole.rows_max != 0, 0)) {
        u->budget = read_whole_budget(&r->o.whole, r->whole_again);
        return;
    }
    uint64_t rows = (uint64_t)r->o.sink.rows_wanted(r->o.sink.ctx) + (u->lone ? 0 : u->surplus);
    set_limits(u, u->command.with_tombstones ? u->surplus : 0);
    u->budget =
        (struct read_budget){.rows_max = rows == 0               ? 1
                                         : rows < CHUNK_ROWS_MAX ? (uint32_t)rows
                                                                 : CHUNK_ROWS_MAX,
                             .bytes_max = chunk_bytes(u),
                             .scanned_max = r->o.any_tombstones ? UINT32_MAX : CHUNK_SCANNED_MAX};
    if (u->phase == UNIT_FIND)
        unit_limit_list(u);
    else if (u->keyed && r->o.command->find && !u->is_refused)
        u->budget.rows_max =
            (uint32_t)min_u64(u->budget.rows_max, rows_before_search(r->o.command));
}

void unit_begin_round(struct unit *u, enum unit_phase phase)
{
    u->round++;
    u->r->ready_count -= u->phase == UNIT_READY;
    u->phase = phase;
    u->asked = u->acked = 0;
    u->speculate_at = MONO_NEVER;
}

void read_count_speculation(const struct coord_read_options *o)
{
    const struct table *t = o->command->table->base ? o->command->table->base : o->command->table;
    o->env->metrics.speculative_retries++;
    table_metrics_of(&o->env->tables, t->slot)->speculative_retries++;
}

enum {
    LONG_WAIT_US_MIN = 100 * 1000,
    /* A percentile may be of a replica that has hung. The other one, and the steps that follow,
     * need time, too: so no more than this part of what is left is spent waiting. */
    WAITING_PART = 4,
};

static int64_t bounded_wait_us(const struct coord_read_options *o, int64_t us)
{
    int64_t most_us = (o->deadline.us - o->env->now.mono.us) / WAITING_PART;
    return o->deadline.us && us > most_us ? most_us : us;
}

struct mono_us read_long_wait(const struct coord_read_options *o, int64_t trip_us)
{
    int64_t us = o->env->latency ? 4 * latency_percentile_us(o->env->latency, 99) : 0;
    us = bounded_wait_us(o, us > 3 * trip_us ? us : 3 * trip_us);
    return (struct mono_us){o->env->now.mono.us + (us > LONG_WAIT_US_MIN ? us : LONG_WAIT_US_MIN)};
}

static void speculate_at(struct unit *u, int64_t us)
{
    u->speculate_at.us = us;
    if (us < u->r->earliest.us)
        u->r->earliest.us = us;
}

void unit_plan_long_wait(struct unit *u)
{
    speculate_at(u, read_long_wait(&u->r->o, u->trip_us).us);
}

bool read_may_speculate(const struct coord_read_options *o)
{
    return o->command->table->options.speculative.kind != RETRY_NEVER;
}

static void plan_policy_delay(struct unit *u, const struct retry_policy *p)
{
    const struct replicated *r = u->r;
    int64_t timeout_us = r->o.deadline.us - r->o.env->now.mono.us;
    int64_t percentile_us = -1;
    if (r->o.env->latency && p->kind != RETRY_FIXED)
        percentile_us =
            bounded_wait_us(&r->o, latency_percentile_us(r->o.env->latency, p->percentile));
    int64_t delay_us = retry_policy_delay_us(p, percentile_us, timeout_us / WAITING_PART);
    if (delay_us < timeout_us)
        speculate_at(u, r->o.env->now.mono.us + delay_us);
}

/* Decides when to ask another replica. If the table's policy gives no delay for this read, or only
 * replicas are left that were passed over, the long wait applies, so that a replica that hangs is
 * still replaced. Source: AbstractReadExecutor.getReadExecutor(). */
static void plan_speculation(struct unit *u, uint32_t passed_over, struct message_queue *out)
{
    struct replicated *r = u->r;
    const struct retry_policy *p = &r->o.command->table->options.speculative;
    if (!read_may_speculate(&r->o))
        return;
    bool is_slow_by_nature = r->o.command->is_range || r->o.cl == CL_EACH_QUORUM;
    if (!is_slow_by_nature && (unasked(u) & ~passed_over)) {
        if (p->kind != RETRY_ALWAYS) {
            plan_policy_delay(u, p);
            return;
        }
        bool is_after_digests = u->keyed && u->phase == UNIT_FULL;
        uint16_t spare = is_after_digests ? UINT16_MAX : unit_another(u, passed_over);
        if (spare != UINT16_MAX && !unit_is_overloaded_at(u, spare)) {
            read_count_speculation(&r->o);
            ask_replica(u, spare, false, out);
        }
    }
    if (unasked(u))
        unit_plan_long_wait(u);
}

static void read_without(struct unit *u, uint32_t without, struct message_queue *out)
{
    struct replicated *r = u->r;
    struct contacts contacts;
    unit_drop_contacts(u);
    u->is_merged = u->is_timely = false;
    if (__builtin_expect(r->o.whole.agreed_s != 0, 0)) {
        u->command.now_s = r->o.whole.agreed_s;
        u->command.projection.put = NULL; /* they go by the reader's second */
        u->command.projection.rejects = NULL;
    }
    unit_begin_round(u, u->keyed ? UNIT_READ : UNIT_FULL);
    u->failed = 0;
    memset(u->errs, 0, sizeof u->errs);
    if (!unit_choose_replicas(u, &without, &contacts))
        return;
    u->lone = contacts.count == 1;
    if (u->command.find)
        unit_fit_find(u);
    if (u->command.find && !u->lone)
        u->phase = UNIT_FIND;
    u->command.with_tombstones = u->lone ? r->o.keeps_tombstones : u->phase != UNIT_FIND;
    u->command.bodies_unneeded = u->phase == UNIT_FIND && unit_trusts_entries(u);
    u->command.shares_pick = read_pick_is_worth_sharing(&u->command) && (u->keyed || u->lone);
    u->horizon_s = INT64_MIN;
    if (!u->lone && u->keyed && r->o.env->horizon_at)
        u->horizon_s = r->o.env->horizon_at(r->o.env->horizon_ctx, u->command.table, u->token,
                                            u->command.now_s);
    set_budget(u);
    if (read_asks_stretches(&r->o) && u->keyed && !u->shuns_stretches)
        u->budget.stretch.level = STRETCH_FIRST;
    for (uint8_t i = 0; i < contacts.count; i++)
        ask_replica(u, contacts.replicas[i], u->keyed && i > 0, out);
    plan_speculation(u, without, out);
    probe(u, out);
}

void unit_read(struct unit *u, struct message_queue *out)
{
    read_without(u, 0, out);
}

void unit_read_again(struct unit *u, struct message_queue *out)
{
    memset(u->tombstones, 0, sizeof u->tombstones);
    memset(u->bytes, 0, sizeof u->bytes);
    u->shuns_stretches = false;
    unit_read(u, out);
}

static struct bytes keep(struct buf *b, struct bytes s)
{
    if (s.p == b->p)
        return s;
    b->n = 0;
    buf_put_bytes(b, s);
    return buf_bytes(b);
}

/* Notes where the chunk begins that is being mended, should it have to be read again. */
static void keep_start(struct unit *u)
{
    u->start = u->position;
    u->start.pk = keep(&u->start_pk, u->position.pk);
    u->start.ck = keep(&u->start_ck, u->position.ck);
}

/* The next chunk may come from other replicas. They take over the lowest count of those that have
 * read this one, so that a limit holds for the whole read. */
static void pass_on_counts(const struct unit *u, uint64_t counts[REPLICAS_MAX])
{
    uint64_t least = UINT64_MAX;
    for (uint32_t left = u->acked; left; left &= left - 1)
        if (counts[__builtin_ctz(left)] < least)
            least = counts[__builtin_ctz(left)];
    for (size_t i = 0; u->acked && i < REPLICAS_MAX; i++)
        counts[i] = counts[i] < least ? least : counts[i];
}

/* The chunk is in u->chunk; `end` is where the next one begins. */
static void chunk_done(struct unit *u, bool more, const struct read_position *end)
{
    if (!more && unit_reads_found(u))
        more = unit_found_end(u, &end);
    u->more = more;
    if (more) {
        pass_on_counts(u, u->tombstones);
        pass_on_counts(u, u->bytes);
        u->position = *end;
        u->position.pk = keep(&u->pk, end->pk);
        u->position.ck = keep(&u->ck, end->ck);
        if (__builtin_expect(u->keyed && u->r->o.command->find && !u->is_refused, 0))
            unit_search_key(u);
    }
}

static void end_round(struct unit *u, enum unit_phase next)
{
    u->phase = next;
    u->speculate_at = MONO_NEVER;
    unit_drop_contacts(u);
    u->round++;
}

void unit_ready(struct unit *u)
{
    u->r->ready_count++;
    end_round(u, UNIT_READY);
}

/* The only answer that is needed is as the sink wants it. */
static void take_lone(struct unit *u)
{
    struct contact *c = u->contacts;
    while (c->out || !(u->acked & bit(c->replica)) || !is_of_use(u, c->replica))
        c = c->next;
    struct buf chunk = u->chunk;
    chunk.n = 0;
    u->chunk = c->message.result;
    c->message.result = chunk;
    note_sources(u, bit(c->replica));
    chunk_done(u, c->message.more, &c->message.position);
    unit_ready(u);
}

/* --- A view that is too old ------------------------------------------------------------------- */

/* The sets of replicas stay as they are, for the error in case no view comes. */
static void await_view(struct unit *u, struct message_queue *out)
{
    struct replicated *r = u->r;
    end_round(u, UNIT_AWAIT_VIEW);
    struct contact *c = contact_take(r);
    c->unit = u;
    c->round = u->round;
    c->digest = c->out = true;
    c->next = NULL;
    u->contacts = c;
    message_await(out, &c->message.head, r->o.sender, r->read, r->o.env->self, u->view->epoch + 1,
                  r->o.deadline);
    u->out++;
    r->out++;
}

void unit_view_refused(struct unit *u, struct message_queue *out)
{
    u->acked = u->failed = 0;
    if (u->r->o.env->view->epoch > u->view->epoch)
        replicated_plan_anew(u->r, u, out);
    else
        await_view(u, out);
}

/* Too few replicas are left. Silent ones may have gone with a change of the range: then a newer
 * view says whether the others will do. What has come so far is only counted, should none come. */
void unit_fall_short(struct unit *u, struct message_queue *out)
{
    if (u->r->o.deadline.us == 0 || !level_awaits_view(u->r->o.cl, &u->all, u->failed, u->errs)) {
        unit_fail(u);
        return;
    }
    if (u->phase == UNIT_REPAIR)
        u->position = u->start;
    await_view(u, out);
}

static void view_has_come(struct unit *u, err_t err, struct message_queue *out)
{
    if (err == OK)
        replicated_plan_anew(u->r, u, out);
    else
        unit_fail(u);
}

/* --- What answers mean together --------------------------------------------------------------- */

static void lose(struct unit *u, uint16_t replica, err_t err, struct message_queue *out);
static void judge(struct unit *u, struct message_queue *out);

static bool has_answered_in_full(const struct unit *u, const struct contact *c)
{
    return !c->out && !c->digest && (u->acked & bit(c->replica));
}

/* Answers in full of this round, and whose they are. */
static size_t gather(const struct unit *u, struct replica_answer *answers, uint16_t *replicas)
{
    size_t n = 0;
    for (const struct contact *c = u->contacts; c; c = c->next) {
        if (!has_answered_in_full(u, c))
            continue;
        answers[n] = (struct replica_answer){buf_bytes(&c->message.result), c->message.more,
                                             c->message.position};
        replicas[n++] = c->replica;
    }
    return n;
}

static err_t digest_of(const struct unit *u, const struct contact *c, uint8_t *out)
{
    return read_message_digest(&u->command, &c->message, u->horizon_s, out);
}

/* Which answer cannot be taken apart is found by looking at each; the others may do. */
static void blame(struct unit *u, const struct replica_answer *answers, const uint16_t *replicas,
                  size_t count, struct message_queue *out)
{
    bool any = false;
    for (size_t i = 0; i < count; i++) {
        uint8_t digest[DIGEST_BYTES];
        struct resolution alone = {0};
        err_t err =
            result_digest(answers[i].result, NULL, INT64_MIN, (struct bucket_rule){0}, digest);
        if (err == OK)
            err = result_resolve(&u->command, &u->position, &answers[i], 1, &alone);
        buf_free(&alone.live);
        if (err == OK)
            continue;
        any = true;
        uint32_t round = u->round;
        lose(u, replicas[i], ERR_CORRUPT, out);
        if (u->r->stopped || u->round != round)
            return;
    }
    if (!any) {
        u->errs[replicas[0]] = ERR_CORRUPT;
        u->failed |= bit(replicas[0]);
        unit_fail(u);
    }
}

/* What a replica has met is not counted of a chunk that it will read again. */
static void uncount(struct unit *u, const struct contact *c)
{
    u->tombstones[c->replica] -= c->message.tombstones;
    u->bytes[c->replica] -= c->message.result.n;
}

/* The merge has ended where the first answer did: others have read further in vain. */
static void note_short(struct unit *u, const struct resolution *found)
{
    u->surplus = found->rows_lost < CHUNK_ROWS_MAX / SURPLUS_TIMES
                     ? (uint32_t)found->rows_lost * SURPLUS_TIMES
                     : CHUNK_ROWS_MAX;
    for (const struct contact *c = u->contacts; c && found->more; c = c->next) {
        const struct message_read *m = &c->message;
        if (!c->out && !c->digest && (u->acked & bit(c->replica)) &&
            (!m->more || read_position_compare(&u->command, &m->position, &found->end) > 0))
            uncount(u, c);
    }
}

/* Merges the answers; mends. count 1: there is nothing to merge with. */
static void resolve(struct unit *u, const struct replica_answer *answers, const uint16_t *replicas,
                    size_t count, struct message_queue *out)
{
    struct replicated *r = u->r;
    bool mends = count > 1 && (r->o.always_repairs || table_has_read_repair(u->command.table));
    struct repair_batch *batch = NULL;
    struct resolution found = {.live = u->chunk,
                               .reader = r->o.command,
                               .keeps_tombstones = r->o.keeps_tombstones,
                               .created = r->o.env->now.wall,
                               .horizon_s = u->horizon_s};
    found.live.n = 0;
    if (mends) {
        batch = xcalloc(1, sizeof *batch);
        arena_init(&batch->arena, 0);
        found.repairs_arena = &batch->arena;
    }
    err_t err = result_resolve(&u->command, &u->position, answers, count, &found);
    u->chunk = found.live;
    bool repairs = err == OK && found.repairs_count > 0;
    if (repairs)
        keep_start(u);
    if (err == OK) {
        u->shuns_stretches = found.differing && (u->budget.stretch.level == 0 ||
                                                 u->budget.stretch.level == STRETCH_LAST);
        note_short(u, &found);
        chunk_done(u, found.more, &found.end);
    } else {
        u->chunk.n = 0;
    }
    if (repairs) {
        unit_begin_repair(u, replicas, count, &found, batch, out);
        return;
    }
    if (batch) {
        arena_free(&batch->arena);
        free(batch);
    }
    if (err != OK)
        blame(u, answers, replicas, count, out);
    else
        unit_ready(u);
}

/* They differ: what came as a digest, with picked cells, or with stretches that are no longer
 * wanted, is asked for in full; what came in full is kept. */
static void begin_full(struct unit *u, struct message_queue *out)
{
    struct contact *all = u->contacts;
    uint32_t acked = u->acked;
    uint16_t ask_again[REPLICAS_MAX], count = 0;
    u->command.shares_pick = false;
    unit_begin_round(u, UNIT_FULL);
    u->contacts = NULL;
    struct contact **end = &u->contacts;
    for (struct contact *c = all, *next; c; c = next) {
        next = c->next;
        bool ok = acked & bit(c->replica);
        /* Comes back unwanted */
        if (c->out)
            continue;
        bool is_full = !c->digest && !c->command.shares_pick &&
                       (c->message.stretches.n == 0 ||
                        c->message.budget.stretch.level == u->budget.stretch.level);
        if (ok && is_full && !(u->acked & bit(c->replica))) {
            c->round = u->round;
            c->next = NULL;
            *end = c;
            end = &c->next;
            u->asked |= bit(c->replica);
            u->acked |= bit(c->replica);
            continue;
        }
        if (ok) {
            uncount(u, c);
            ask_again[count++] = c->replica;
        }
        contact_free(u->r, c);
    }
    for (uint16_t i = 0; i < count; i++)
        if (!(u->asked & bit(ask_again[i])))
            ask_replica(u, ask_again[i], false, out);
    plan_speculation(u, 0, out);
    judge(u, out);
}

static void compare_digests(struct unit *u, struct message_queue *out)
{
    uint8_t first[DIGEST_BYTES], other[DIGEST_BYTES];
    bool any = false, same = true;
    struct contact *data = NULL;
    for (struct contact *c = u->contacts; c; c = c->next) {
        if (c->out || !(u->acked & bit(c->replica)))
            continue;
        if (!c->digest && digest_of(u, c, other) != OK) {
            lose(u, c->replica, ERR_CORRUPT, out);
            return;
        }
        if (!c->digest && data == NULL)
            data = c;
        const uint8_t *digest = c->digest ? c->message.digest : other;
        if (any)
            same &= memcmp(first, digest, DIGEST_BYTES) == 0;
        else
            memcpy(first, digest, DIGEST_BYTES);
        any = true;
    }
    if (!same) {
        u->r->o.env->metrics.digest_mismatches++;
        u->r->mismatches++;
        if (u->r->o.whole.rows_max && u->r->disagreed++ < WHOLE_TRIES)
            unit_read_again(u, out);
        else
            begin_full(u, out);
        return;
    }
    note_sources(u, u->acked);
    struct replica_answer answer = {buf_bytes(&data->message.result), data->message.more,
                                    data->message.position};
    resolve(u, &answer, &(uint16_t){data->replica}, 1, out);
}

/* What cannot be taken apart is not searched in. */
static void take_found(struct unit *u, const struct replica_answer *answers, size_t count,
                       struct message_queue *out)
{
    if (unit_found(u, answers, count) != OK)
        u->command.find = NULL;
    if (u->command.is_range || u->command.keys_count) {
        unit_read(u, out);
        return;
    }
    u->chunk.n = 0;
    chunk_done(u, false, NULL);
    unit_ready(u);
}

static void merge(struct unit *u, const struct replica_answer *answers, const uint16_t *replicas,
                  size_t count, struct message_queue *out)
{
    note_merged(u, replicas, count);
    u->is_merged = u->r->o.whole.can_ask && count > 1;
    resolve(u, answers, replicas, count, out);
}

/* Merges answers in full, unless their dead stretches differ. */
static void take_full(struct unit *u, struct replica_answer *answers, const uint16_t *replicas,
                      size_t count, struct message_queue *out)
{
    struct bytes lists[REPLICAS_MAX];
    size_t n = 0, bytes = 0;
    for (const struct contact *c = u->contacts; c; c = c->next)
        if (has_answered_in_full(u, c))
            bytes += (lists[n++] = c->message.stretches).n;
    if (bytes == 0) {
        merge(u, answers, replicas, count, out);
        return;
    }
    struct buf rests[REPLICAS_MAX] = {0};
    if (unit_stretches_agree(u, answers, lists, count, rests))
        merge(u, answers, replicas, count, out);
    else
        begin_full(u, out);
    for (size_t i = 0; i < count; i++)
        buf_free(&rests[i]);
}

/* After an answer, or a failure. */
static void judge(struct unit *u, struct message_queue *out)
{
    struct replica_answer answers[REPLICAS_MAX];
    uint16_t replicas[REPLICAS_MAX];
    size_t in_full = gather(u, answers, replicas);
    if (!level_has(u, u->acked)) {
        if (!level_has(u, u->acked | outstanding(u)))
            unit_fall_short(u, out);
    } else if (in_full == 0) {
        if (!data_is_coming(u)) /* the one that was to give the data has failed */
            begin_full(u, out);
    } else if (u->phase == UNIT_FIND) {
        note_merged(u, replicas, in_full);
        take_found(u, answers, in_full, out);
    } else if (u->lone) {
        take_lone(u);
    } else if (u->phase == UNIT_READ) {
        compare_digests(u, out);
    } else {
        take_full(u, answers, replicas, in_full, out);
    }
}

/* True if one answer was to be enough, and several replicas are needed in place of these, which are
 * of both sets while the range changes its replicas: then the chunk is read anew. */
static bool reads_several_without(struct unit *u, uint32_t replicas, struct message_queue *out)
{
    struct contacts c;
    if (!u->lone || u->all.before == u->all.after ||
        read_contacts(u->r->o.cl, u->r->o.env, &u->all, &u->r->plan, replicas, &c, NULL) != OK ||
        c.count == 1)
        return false;
    read_without(u, replicas, out);
    return true;
}

/* A replica is of no use for this round: others are asked in its place, while there are some. */
static void lose(struct unit *u, uint16_t replica, err_t err, struct message_queue *out)
{
    struct plan_call call = call_to(u, replica);
    replica_plan_record(&call, PLAN_FAILED, call.sent);
    u->failed |= bit(replica);
    u->acked &= ~bit(replica);
    u->errs[replica] = err;
    if (reads_several_without(u, u->failed, out))
        return;
    while (!level_has(u, u->acked | outstanding(u)) || !data_is_coming(u)) {
        uint16_t next = unit_another(u, 0);
        if (next == UINT16_MAX || (err == ERR_BUSY && !unit_may_ask_more(u, next)))
            break;
        u->r->o.env->metrics.replacements++;
        ask_another(u, next, false, out);
    }
    judge(u, out);
}

/* --- Replies and time ------------------------------------------------------------------------- */

/* True: the replica has met more than a read may. */
static bool count_tombstones(struct unit *u, const struct contact *c)
{
    uint64_t *sum = &u->tombstones[c->replica];
    *sum += c->message.tombstones;
    if (*sum > u->r->tombstones) {
        u->r->tombstones = *sum;
        u->r->tombstones_token = u->token;
    }
    return too_many_tombstones(&u->r->o, *sum);
}

static bool count_bytes(struct unit *u, const struct contact *c)
{
    if (!counts_bytes(&u->r->o))
        return false;
    uint64_t *sum = &u->bytes[c->replica];
    *sum += c->message.result.n;
    if (*sum > u->r->rows_bytes)
        u->r->rows_bytes = *sum;
    return too_many_bytes(&u->r->o, *sum);
}

/* What one replica knows to be purgeable everywhere is so, whoever else knows it. No peer is
 * believed that tells of times to come. */
static void learn_horizon(struct unit *u, const struct contact *c)
{
    int64_t horizon_s = c->message.horizon_s;
    if (horizon_s > u->horizon_s && horizon_s <= u->command.now_s)
        u->horizon_s = horizon_s;
}

/* Its unit may have no view any more. */
static void take_load(struct replicated *r, struct contact *c)
{
    struct message_read *m = &c->message;
    struct window_key to = {m->head.node, m->head.verb == VERB_SCAN, m->token, m->role};
    window_answered(r->o.env, to, m);
}

/* The chunk is too large to be read ahead. It is read again when the sliding window reaches it. */
static void postpone(struct unit *u, struct message_queue *out)
{
    end_round(u, UNIT_REST);
    u->is_ahead = false;
    read_ahead_pause(u->r);
    replicated_plan(u->r, out);
}

void unit_reply(struct unit *u, struct contact *c, struct message_queue *out)
{
    struct replicated *r = u->r;
    err_t err = c->message.head.err;
    bool is_view = u->phase == UNIT_AWAIT_VIEW && c->round == u->round;
    c->out = false;
    u->out--;
    c->question.stood_in_line = c->message.load.is_told;
    if (r->o.env->latency && !is_view)
        latency_answered(r->o.env->latency, &c->question, err, r->o.env->now.mono);
    if (window_is_concerned(&c->message))
        take_load(r, c);
    if (!is_view)
        replica_plan_record(&c->call, c->round == u->round ? PLAN_ANSWERED : PLAN_ANSWERED_LATE,
                            r->o.env->now.mono);
    if (c->round != u->round) {
        contact_free(r, c);
        return;
    }
    if (r->stopped)
        return;
    if (is_view) {
        view_has_come(u, err, out);
    } else if (err == ERR_STALE_EPOCH) {
        unit_view_refused(u, out);
    } else if (err == ERR_NOT_FOUND || err == ERR_STALE) {
        replicated_stop(r, outcome_table_is_gone(false, &r->fail));
    } else if (err == ERR_UNINDEXED) {
        unit_find_refused(u);
        unit_read(u, out);
    } else if (err == ERR_READ_SIZE && c->message.ahead_bytes_max) {
        postpone(u, out);
    } else if (err != OK) {
        lose(u, c->replica, err, out);
    } else if (count_tombstones(u, c)) {
        lose(u, c->replica, ERR_TOMBSTONES, out);
    } else if (count_bytes(u, c)) {
        lose(u, c->replica, ERR_READ_SIZE, out);
    } else {
        learn_horizon(u, c);
        u->trip_us = r->o.env->now.mono.us - c->call.sent.us;
        r->o.may_be_refused = false;
        u->acked |= bit(c->replica);
        judge(u, out);
    }
}

static void speculate(struct unit *u, struct message_queue *out)
{
    struct mono_us now = u->r->o.env->now.mono;
    uint16_t next = unit_another(u, 0);
    if (next != UINT16_MAX && !unit_may_ask_more(u, next)) {
        speculate_at(u, (now.us / SPECULATE_AGAIN_US + 1) * SPECULATE_AGAIN_US);
        return;
    }
    for (struct contact *c = u->contacts; c; c = c->next)
        if (c->out)
            replica_plan_record(&c->call, PLAN_OVERDUE, now);
    if (next != UINT16_MAX) {
        read_count_speculation(&u->r->o);
        ask_another(u, next, true, out);
    } else if (reads_several_without(u, u->failed | outstanding(u), out)) {
        return;
    }
    if (unasked(u)) /* the new replica may be silent too, and others may become usable */
        unit_plan_long_wait(u);
}

void unit_tick(struct unit *u, struct message_queue *out)
{
    if (u->speculate_at.us > u->r->o.env->now.mono.us)
        return;
    u->speculate_at = MONO_NEVER;
    if (u->phase == UNIT_REPAIR)
        unit_speculate_on_repair(u, out);
    else
        speculate(u, out);
}
