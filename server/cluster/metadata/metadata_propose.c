/* The proposer's side of Paxos: one round at a time, for the first change that waits; the states
 * are drawn in metadata_priv.h.
 *
 * A value that was offered to the voters stays the proposal's for its epoch, whatever becomes of
 * the round: others may yet put it through. Only when the epoch is decided it is known whose it
 * was; a proposal that must answer before says that its outcome is unknown. */
#include "cql/base/backoff.h"
#include "cql/schema/patch.h"
#include "server/cluster/metadata/metadata_priv.h"

#include <stdlib.h>

static const struct backoff pauses = {.first_us = 10 * 1000, .max_us = 320 * 1000};

static struct proposal *first(const struct metadata *m)
{
    return list_empty(&m->queue) ? NULL : container_of(m->queue.next, struct proposal, link);
}

static bool is_voter(const struct metadata *m, member_number member)
{
    for (uint8_t i = 0; i < m->state->voters_count; i++)
        if (m->state->voters[i] == member)
            return true;
    return false;
}

bool metadata_is_voter(const struct metadata *m)
{
    return is_voter(m, metadata_self(m));
}

static int majority(const struct metadata *m)
{
    return m->state->voters_count / 2 + 1;
}

static const struct metadata_member *voter_at(const struct metadata *m, uint8_t i)
{
    return metadata_state_member(m->state, m->state->voters[i]);
}

/* --- Proposals ------------------------------------------------------------------------------- */

struct proposal *metadata_proposal_new(struct metadata *m, enum metadata_kind kind)
{
    struct proposal *p = xcalloc(1, sizeof *p);
    p->kind = kind;
    p->begun = m->now.mono;
    p->deadline = metadata_after_us(m, m->o.proposal_us);
    arena_init(&p->arena, 256);
    return p;
}

void metadata_proposal_add(struct metadata *m, struct proposal *p)
{
    list_push_back(&m->queue, &p->link);
    m->queue_count++;
}

void metadata_proposal_free(struct proposal *p)
{
    buf_free(&p->value);
    arena_free(&p->arena);
    free(p);
}

static void forget_value(struct proposal *p)
{
    p->value.n = 0;
    p->made_on = 0;
    p->offered = p->opens_gate = false;
}

static int32_t answered_count(const struct metadata *m)
{
    int32_t n = 0;
    for (size_t i = 0; i < METADATA_VOTERS_MAX; i++)
        n += m->attempt.has_answered[i];
    return n;
}

static bool is_reached(struct metadata *m, uint8_t i)
{
    struct mono_us voted = metadata_host_get(m, &voter_at(m, i)->host_id)->voted;
    return voted.us && m->now.mono.us - voted.us <= m->o.attempt_us;
}

/* Voters that can be reached: of the last round alone nothing might be known yet. */
static int32_t reached_count(struct metadata *m)
{
    int32_t n = 0;
    for (uint8_t i = 0; i < m->state->voters_count; i++)
        n += is_reached(m, i);
    return n;
}

/* The end of a proposal. text: may be empty. */
static void end(struct metadata *m, struct proposal *p, err_t err, bool changed, struct bytes text)
{
    list_remove(&p->link);
    m->queue_count--;
    if (p->kind == METADATA_JOIN)
        metadata_join_outcome(m, p, err, text);
    if (p->is_asked) {
        struct event *e = metadata_event_add(m, METADATA_OUTCOME);
        e->e.tag = p->schema.tag;
        e->e.err = err;
        e->e.changed = changed;
        e->e.required = m->state ? majority(m) : 1;
        e->e.answered = m->state ? reached_count(m) : 0;
        if (text.n)
            metadata_event_text(e, "%.*s", BYTES_FMT(text));
    }
    metadata_proposal_free(p);
}

/* By its address, or by its number where that was never heard. */
static void put_voter(struct metadata *m, uint8_t i, const char *before, struct buf *out)
{
    const struct metadata_member *v = voter_at(m, i);
    const struct host *h = metadata_host_get(m, &v->host_id);
    char address[ADDRESS_TEXT_MAX];
    address_format(h->last_address, address);
    if (address_is_none(h->last_address))
        buf_printf(out, "%s%u", before, v->number);
    else
        buf_printf(out, "%s%s", before, address);
    if (v->number == metadata_self(m))
        buf_put_str(out, " (this node)");
}

/* Writes "voter A", or "voters A, B and C". The list has indexes among the voters. */
static void put_voters(struct metadata *m, const uint8_t *list, int count, struct buf *out)
{
    buf_put_str(out, count == 1 ? "voter" : "voters");
    for (int i = 0; i < count; i++)
        put_voter(m, list[i], i == 0 ? " " : i + 1 < count ? ", " : " and ", out);
}

/* Names the voters that are down. Those that are up but have not answered are named only if a
 * majority is up, because they are otherwise not the cause. */
static void put_missing_voters(struct metadata *m, struct buf *out)
{
    uint8_t down[METADATA_VOTERS_MAX], silent[METADATA_VOTERS_MAX];
    int down_count = 0, silent_count = 0, all = m->state->voters_count;
    for (uint8_t i = 0; i < all; i++) {
        const struct metadata_member *v = voter_at(m, i);
        if (is_reached(m, i))
            continue;
        if (v->number == metadata_self(m) || metadata_host_get(m, &v->host_id)->up)
            silent[silent_count++] = i;
        else
            down[down_count++] = i;
    }
    buf_printf(out, ": it needs %d of %d metadata voter%s, but ", (int)majority(m), all,
               all == 1 ? "" : "s");
    if (down_count) {
        put_voters(m, down, down_count, out);
        buf_put_str(out, down_count == 1 ? " is down" : " are down");
    }
    if (all - down_count >= majority(m)) {
        buf_put_str(out, down_count ? ", and " : "");
        put_voters(m, silent, silent_count, out);
        buf_put_str(out, " did not answer");
    }
}

/* No majority, or no time. */
static void end_unmade(struct metadata *m, struct proposal *p)
{
    struct buf b = {0};
    if (reached_count(m) >= majority(m)) {
        buf_put_str(&b, "metadata change not made in time: ");
        if (p->overtaken)
            buf_printf(&b, "%u changes of other nodes came first", p->overtaken);
        else
            buf_put_str(&b, "the voters answer too slowly, or other changes are queued before it");
    } else {
        buf_put_str(&b, p->offered ? "metadata change not known to be made"
                                   : "metadata change not possible");
        put_missing_voters(m, &b);
    }
    if (p->offered)
        buf_put_str(&b, "; its outcome is unknown: it may have been made, or may still be made");
    end(m, p, p->offered ? ERR_WRITE_TIMEOUT : ERR_UNAVAILABLE, false, buf_bytes(&b));
    buf_free(&b);
}

static err_t make_schema(struct metadata *m, struct proposal *p, bool *done, struct fail *fail)
{
    struct schema *next = NULL, *base = m->state->schema;
    if (p->schema.change_access)
        return metadata_access_make(m, p, done, fail);
    err_t err = p->schema.change(p->schema.tag, base, m->now, &next);
    *done = err == OK && next == NULL;
    if (err == OK && next) {
        metadata_entry_begin(&p->value, METADATA_SCHEMA, metadata_self(m), prng_u64(&m->random));
        schema_patch_encode(base, next, &p->value);
        err = metadata_features_check(m, next, fail);
        metadata_streams_first(m, p, next);
    }
    if (next)
        schema_unref(next);
    return err;
}

static void make_voters(struct metadata *m, struct proposal *p, bool *done)
{
    const struct metadata_state *s = m->state;
    member_number voters[METADATA_VOTERS_MAX];
    size_t full;
    const struct metadata_member *members = metadata_full_members(s, &p->arena, &full);
    uint8_t count = voters_choose(members, full, p->avoided, p->avoided_count, voters);
    *done = count == s->voters_count && memcmp(voters, s->voters, count * sizeof *voters) == 0;
    metadata_entry_begin(&p->value, METADATA_VOTERS, metadata_self(m), prng_u64(&m->random));
    metadata_entry_voters(&p->value, p->avoided, p->avoided_count);
}

bool metadata_proposal_try(struct metadata *m, struct proposal *p)
{
    bool done = false;
    err_t err = make_schema(m, p, &done, NULL);
    if (err == OK && !done && !p->opens_gate && p->value.n <= METADATA_ENTRY_MAX) {
        p->made_on = m->state->epoch + 1;
        return true;
    }
    forget_value(p);
    return false;
}

static err_t make_entry(struct metadata *m, struct proposal *p, bool *done, struct fail *fail)
{
    if (p->kind != METADATA_FEATURES && m->state->features < FEATURES_FLOOR)
        return fail_set(fail, ERR_UNAVAILABLE,
                        "metadata change not possible: this node has not finished its upgrade");
    switch (p->kind) {
    case METADATA_SCHEMA: return make_schema(m, p, done, fail);
    case METADATA_JOIN: return metadata_join_make(m, p, done, fail);
    case METADATA_VOTERS: make_voters(m, p, done); return OK;
    case METADATA_STREAMS: metadata_streams_make(m, p, done); return OK;
    case METADATA_BACKUP: return metadata_backup_make(m, p, done, fail);
    case METADATA_FEATURES: return metadata_features_make(m, p, done, fail);
    default: return metadata_change_make(m, p, done, fail);
    }
}

/* The first proposal's entry on the newest state. False: it has ended without one. */
static bool make(struct metadata *m, struct proposal *p)
{
    if (p->made_on == m->state->epoch + 1)
        return true;
    if (p->is_borrowed) { /* its own node makes it anew */
        end(m, p, ERR_STALE, false, BYTES_NULL);
        return false;
    }
    forget_value(p);
    bool done = false;
    struct arena arena;
    arena_init(&arena, 256);
    struct fail fail = {.arena = &arena};
    err_t err = make_entry(m, p, &done, &fail);
    if (err == OK && p->value.n > METADATA_ENTRY_MAX)
        err = fail_set(&fail, ERR_SERVER, "metadata change not made: it is larger than %d bytes",
                       METADATA_ENTRY_MAX);
    if (err != OK || done)
        end(m, p, err, false, fail.message);
    else
        p->made_on = m->state->epoch + 1;
    arena_free(&arena);
    return err == OK && !done;
}

void metadata_proposals_applied(struct metadata *m, uint64_t epoch, struct bytes value)
{
    struct proposal *p = first(m);
    m->attempt.pause_us = 0;
    if (p == NULL)
        return;
    bool is_its_epoch = p->made_on == epoch;
    if (is_its_epoch && bytes_equal(buf_bytes(&p->value), value) && !p->opens_gate) {
        end(m, p, OK, true, BYTES_NULL);
        return;
    }
    /* Another's entry, or the one that had to come first: it is made anew on top of that one */
    p->overtaken += !p->opens_gate;
    if (is_its_epoch)
        forget_value(p);
}

void metadata_proposals_overtaken(struct metadata *m)
{
    struct proposal *p = first(m);
    if (p == NULL || p->made_on == 0)
        return;
    /* Whether the entry is among those that were skipped cannot be seen. A JOIN looks for its
     * member. */
    if (p->offered && p->kind == METADATA_SCHEMA)
        end_unmade(m, p);
    else
        forget_value(p);
}

void metadata_proposals_expire(struct metadata *m)
{
    list_for_each_safe(it, tmp, &m->queue)
    {
        struct proposal *p = container_of(it, struct proposal, link);
        if (metadata_is_due(m, p->deadline))
            end_unmade(m, p);
    }
}

/* The voters that this node's failure detector takes to be alive are too few, and no majority has
 * answered: waiting on will not help. */
static void fail_early(struct metadata *m)
{
    int up = 0;
    for (uint8_t i = 0; i < m->state->voters_count; i++) {
        const struct metadata_member *v = voter_at(m, i);
        up += v->number == metadata_self(m) || metadata_host_get(m, &v->host_id)->up;
    }
    if (up >= majority(m) || answered_count(m) >= majority(m))
        return;
    list_for_each_safe(it, tmp, &m->queue)
    {
        struct proposal *p = container_of(it, struct proposal, link);
        if (m->now.mono.us - p->begun.us >= m->o.attempt_us)
            end_unmade(m, p);
    }
}

void metadata_proposals_free(struct metadata *m)
{
    list_for_each_safe(it, tmp, &m->queue)
        metadata_proposal_free(container_of(it, struct proposal, link));
    list_init(&m->queue);
    buf_free(&m->attempt.value);
}

/* --- Telling others -------------------------------------------------------------------------- */

static struct pending *send_news(struct metadata *m, const struct uuid *host_id,
                                 const struct news *n, uint64_t base)
{
    struct address to = metadata_member_address(m, host_id);
    if (address_is_none(to))
        return NULL;
    struct metadata_request r = {.kind = REQ_LEARN,
                                 .cluster_id = m->state->cluster_id,
                                 .from = metadata_self(m),
                                 .news = *n};
    struct buf b = {0};
    metadata_wire_put_request(&r, &b);
    struct pending *p = metadata_send_request(m, FOR_TELLING, to, &b, m->o.attempt_us * 4);
    if (p) {
        p->host_id = *host_id;
        p->base = base;
    }
    return p;
}

struct pending *metadata_tell(struct metadata *m, const struct uuid *host_id, uint64_t base)
{
    struct buf scratch = {0};
    struct news n = metadata_log_news(m, base, &scratch);
    struct pending *p = send_news(m, host_id, &n, base);
    buf_free(&scratch);
    return p;
}

/* The entry just applied, to all members: they apply it within a round trip. Who is down hears of
 * the epoch by gossip when it is back. So do most members of a large cluster, which get the entry
 * from their neighbours: only the voters are told there, and whose entry it is. */
static void tell_all(struct metadata *m, member_number proposer)
{
    struct buf scratch = {0};
    uint64_t base = m->state->epoch - 1;
    struct news n = metadata_log_news(m, base, &scratch);
    for (uint32_t i = 0; i < m->state->members_count; i++) {
        const struct metadata_member *member = &m->state->members[i];
        bool is_told = m->state->members_count <= MEMBERS_FEW || member->number == proposer ||
                       is_voter(m, member->number);
        if (is_told && member->number != metadata_self(m) &&
            metadata_host_get(m, &member->host_id)->up)
            send_news(m, &member->host_id, &n, base);
    }
    buf_free(&scratch);
}

/* --- The round ------------------------------------------------------------------------------- */

static void set_pause(struct metadata *m)
{
    struct attempt *t = &m->attempt;
    int64_t us = t->pause_us = backoff_next_us(pauses, t->pause_us);
    t->phase = PHASE_PAUSE;
    t->until = metadata_after_us(m, us / 2 + (int64_t)prng_below(&m->random, (uint64_t)us));
}

/* A round that no ballot of this node had, also not before a crash. */
static err_t next_round(struct metadata *m)
{
    if (m->round >= m->round_reserved) {
        uint8_t b[8];
        uint64_t reserved = m->round + ROUNDS_RESERVED;
        store_be64(b, reserved);
        TRY(metadata_persist(m, "metadata/round", bytes_of(b, sizeof b)));
        m->round_reserved = reserved;
    }
    m->round++;
    return OK;
}

static void ask_voter(struct metadata *m, uint8_t voter)
{
    struct attempt *t = &m->attempt;
    bool is_prepare = t->phase == PHASE_PREPARE;
    struct metadata_request r = {.kind = is_prepare ? REQ_PREPARE : REQ_ACCEPT,
                                 .cluster_id = m->state->cluster_id,
                                 .from = metadata_self(m),
                                 .epoch = t->epoch,
                                 .ballot = t->ballot};
    if (!is_prepare)
        r.value = buf_bytes(&t->value);
    const struct metadata_member *v = voter_at(m, voter);
    struct buf b = {0};
    if (v->number == r.from) {
        struct metadata_answer w;
        metadata_acceptor_answer(m, &r, &b, &w);
        metadata_attempt_answer(m, voter, t->phase, &w);
        buf_free(&b);
        return;
    }
    struct address to = metadata_member_address(m, &v->host_id);
    struct pending *p = NULL;
    if (!address_is_none(to)) {
        metadata_wire_put_request(&r, &b);
        p = metadata_send_request(m, FOR_VOTE, to, &b, m->o.attempt_us);
    }
    if (p == NULL) {
        t->said[voter] = SAID_NO;
        return;
    }
    p->host_id = v->host_id;
    p->attempt = t->number;
    p->voter = voter;
    p->for_what = t->phase;
}

static void ask_all(struct metadata *m, enum phase phase)
{
    struct attempt *t = &m->attempt;
    t->phase = phase;
    t->until = metadata_after_us(m, m->o.attempt_us);
    memset(t->said, 0, sizeof t->said);
    memset(t->told, 0, sizeof t->told);
    memset(t->has_answered, 0, sizeof t->has_answered);
    for (uint8_t i = 0; i < m->state->voters_count; i++)
        ask_voter(m, i);
}

void metadata_attempt_ask_again(struct metadata *m, uint8_t voter)
{
    struct attempt *t = &m->attempt;
    if ((t->phase == PHASE_PREPARE || t->phase == PHASE_ACCEPT) &&
        t->epoch == m->state->epoch + 1 && voter < m->state->voters_count &&
        t->said[voter] == SAID_NOTHING)
        ask_voter(m, voter);
}

static void take_promise(struct attempt *t, const struct metadata_answer *w)
{
    if (!w->has_value || ballot_compare(w->ballot, t->best) <= 0)
        return;
    t->best = w->ballot;
    t->value.n = 0;
    buf_put_bytes(&t->value, w->value);
}

void metadata_attempt_answer(struct metadata *m, uint8_t voter, enum phase for_what,
                             const struct metadata_answer *w)
{
    struct attempt *t = &m->attempt;
    if (t->phase != for_what || t->epoch != m->state->epoch + 1 ||
        voter >= m->state->voters_count || t->said[voter] != SAID_NOTHING)
        return;
    t->has_answered[voter] = true;
    metadata_host_get(m, &voter_at(m, voter)->host_id)->voted = m->now.mono;
    t->said[voter] = SAID_NO;
    switch (w->status) {
    case ANS_PROMISED:
        if (for_what == PHASE_PREPARE) {
            t->said[voter] = SAID_YES;
            take_promise(t, w);
        }
        break;
    case ANS_ACCEPTED:
        if (for_what == PHASE_ACCEPT)
            t->said[voter] = SAID_YES;
        break;
    case ANS_REJECTED:
        if (w->ballot.round > m->round)
            m->round = w->ballot.round;
        break;
    case ANS_BEHIND:
        if (!t->told[voter] && w->epoch < m->state->epoch) {
            struct pending *p = metadata_tell(m, &voter_at(m, voter)->host_id, w->epoch);
            if (p) {
                p->has_voter = true;
                p->voter = voter;
                p->attempt = t->number;
                t->said[voter] = SAID_NOTHING;
            }
            t->told[voter] = true;
        }
        break;
    case ANS_NEWS: {
        /* This node was behind. A failure shows in that it stays so. */
        err_t err = metadata_log_learn(m, &w->news);
        (void)err;
        break;
    }
    default: break;
    }
}

static int said_count(const struct metadata *m, enum voter_said what)
{
    int n = 0;
    for (uint8_t i = 0; i < m->state->voters_count; i++)
        n += m->attempt.said[i] == what;
    return n;
}

/* The acceptor's outcome, when it is of the value. */
static struct metadata_state *known_outcome(const struct metadata *m, struct bytes value)
{
    const struct acceptor *a = &m->acceptor;
    bool known = a->epoch == m->state->epoch + 1 && a->accepted.round && a->outcome &&
                 bytes_equal(buf_bytes(&a->value), value);
    return known ? a->outcome : NULL;
}

/* Makes what is decided durable here, and tells everybody. */
static void decided(struct metadata *m, struct bytes value)
{
    struct arena arena;
    arena_init(&arena, 256);
    struct fail fail = {.arena = &arena};
    uint64_t epoch = m->state->epoch + 1;
    err_t err = metadata_log_commit(m, value, known_outcome(m, value), &fail);
    if (err == OK) {
        tell_all(m, load_be16(value.p + METADATA_ENTRY_PROPOSER_AT));
    } else {
        struct proposal *p = first(m);
        if (p && p->made_on == epoch && bytes_equal(buf_bytes(&p->value), value)) {
            struct bytes text = arena_printf(&arena, "metadata change not known to be made: %.*s",
                                             BYTES_FMT(fail.message));
            end(m, p, ERR_SERVER, false, text);
        }
        set_pause(m);
    }
    arena_free(&arena);
}

/* The only voter: what it writes down is decided. A value that it accepted from another proposer is
 * decided already. */
static void decide_alone(struct metadata *m)
{
    struct acceptor *a = &m->acceptor;
    struct proposal *p = first(m);
    struct buf value = {0};
    if (a->epoch == m->state->epoch + 1 && a->accepted.round) {
        buf_put_bytes(&value, buf_bytes(&a->value));
    } else if (p == NULL || !make(m, p)) {
        return;
    } else {
        p->offered = !p->opens_gate;
        buf_put_bytes(&value, buf_bytes(&p->value));
    }
    decided(m, buf_bytes(&value));
    buf_free(&value);
}

static struct mono_us finish_time(const struct metadata *m)
{
    const struct acceptor *a = &m->acceptor;
    if (m->state == NULL || a->accepted.round == 0 || a->epoch != m->state->epoch + 1)
        return MONO_NEVER;
    /* Not all voters at once. */
    int64_t us = m->o.attempt_us * 2 + metadata_self(m) % 8 * (m->o.attempt_us / 4);
    return a->since.us > INT64_MAX - us ? MONO_NEVER : (struct mono_us){a->since.us + us};
}

/* A value accepted here and never heard of again may have been decided: its proposer died. */
static bool must_finish(const struct metadata *m)
{
    return metadata_is_due(m, finish_time(m));
}

static bool begin(struct metadata *m)
{
    struct attempt *t = &m->attempt;
    if (first(m) == NULL && !must_finish(m))
        return false;
    if (!metadata_marks_are_checked(m)) { /* a ballot could be one that it has forgotten */
        set_pause(m);
        return true;
    }
    if (m->state->voters_count == 1 && metadata_is_voter(m)) {
        if (metadata_turn_is_of(m, metadata_self(m)))
            decide_alone(m);
        else
            set_pause(m);
        return true;
    }
    if (first(m) && !must_finish(m) && metadata_lend(m, first(m)))
        return true;
    m->acceptor.since = m->acceptor.accepted.round ? m->now.mono : MONO_NEVER;
    t->number++;
    t->epoch = m->state->epoch + 1;
    t->best = (struct ballot){0};
    t->value.n = 0;
    if (next_round(m) != OK) {
        set_pause(m);
        return true;
    }
    t->ballot = (struct ballot){m->round, metadata_self(m)};
    ask_all(m, PHASE_PREPARE);
    return true;
}

/* A majority has promised: what one of them accepted goes first. */
static void offer(struct metadata *m)
{
    struct attempt *t = &m->attempt;
    if (t->best.round == 0) {
        struct proposal *p = first(m);
        if (p == NULL) {
            t->phase = PHASE_IDLE;
            return;
        }
        /* the next one, on the same promises */
        if (!make(m, p))
            return;
        p->offered = !p->opens_gate;
        t->value.n = 0;
        buf_put_bytes(&t->value, buf_bytes(&p->value));
    }
    ask_all(m, PHASE_ACCEPT);
}

static void give_up_round(struct metadata *m)
{
    set_pause(m);
    fail_early(m);
}

static bool step_round(struct metadata *m)
{
    struct attempt *t = &m->attempt;
    if (said_count(m, SAID_YES) >= majority(m)) {
        if (t->phase == PHASE_PREPARE) {
            offer(m);
            return true;
        }
        struct buf value = t->value; /* applying may begin another round */
        t->value = (struct buf){0};
        t->phase = PHASE_IDLE;
        decided(m, buf_bytes(&value));
        buf_free(&value);
        return true;
    }
    bool is_possible = said_count(m, SAID_NO) <= m->state->voters_count - majority(m);
    if (is_possible && !metadata_is_due(m, t->until))
        return false;
    give_up_round(m);
    return true;
}

static bool step(struct metadata *m)
{
    struct attempt *t = &m->attempt;
    switch (t->phase) {
    case PHASE_IDLE: return begin(m);
    case PHASE_PAUSE:
        if (!metadata_is_due(m, t->until))
            return false;
        t->phase = PHASE_IDLE;
        return true;
    case PHASE_LENT:
        if (t->epoch == m->state->epoch + 1 && !metadata_is_due(m, t->until))
            return false;
        t->phase = PHASE_IDLE;
        return true;
    default:
        if (t->epoch == m->state->epoch + 1)
            return step_round(m);
        t->phase = PHASE_IDLE; /* decided by others */
        return true;
    }
}

void metadata_drive(struct metadata *m)
{
    if (m->is_driving)
        return;
    m->is_driving = true;
    while (m->state && step(m))
        ;
    m->is_driving = false;
}

struct mono_us metadata_proposals_deadline(const struct metadata *m)
{
    struct mono_us least = m->attempt.phase == PHASE_IDLE ? finish_time(m) : m->attempt.until;
    list_for_each(it, &m->queue)
    {
        const struct proposal *p = container_of(it, struct proposal, link);
        if (p->deadline.us < least.us)
            least = p->deadline;
    }
    return least;
}
