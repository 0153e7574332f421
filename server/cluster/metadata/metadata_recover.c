/* A new generation of the log, when a majority of its voters is lost for good. The member that the
 * operator asks
 *
 *   asks all other members where they stand ──somebody is ahead──▶ fetches what it lacks, and asks again
 *     │                                  └──a majority of the voters answers──▶ refuses: nothing is lost
 *     ▼
 *   takes the newest state, and the change that may have been decided on top of it ▶ gives it a higher generation and voters that live ▶ tells it to all
 *
 * It needs nobody's consent, so it can be done on both sides of a network that is cut; then the
 * higher epoch wins, see metadata.h. Who does not answer follows when it is back: to a node of an
 * older generation the new one is a later epoch like any other, and what it asks of the voters is
 * answered with the new state. */
#include "cql/schema/change.h"
#include "server/cluster/metadata/metadata_priv.h"

#include <stdio.h>

enum { ROUNDS_MAX = 8 };

static void finish(struct metadata *m, err_t err, const char *text)
{
    m->recovery.is_active = false;
    struct event *e = metadata_event_add(m, METADATA_RECOVERED);
    e->e.err = err;
    metadata_event_text(e, "%s", text);
}

bool metadata_is_recovering(const struct metadata *m)
{
    return m->recovery.is_active;
}

/* --- Asking ---------------------------------------------------------------------------------- */

static struct pending *ask_member(struct metadata *m, enum request_kind kind,
                                  enum send_purpose purpose, struct address to)
{
    struct metadata_request r = {.kind = kind,
                                 .cluster_id = m->state->cluster_id,
                                 .from = metadata_self(m),
                                 .epoch = m->state->epoch};
    struct buf b = {0};
    if (address_is_none(to))
        return NULL;
    metadata_wire_put_request(&r, &b);
    struct pending *p = metadata_send_request(m, purpose, to, &b, m->o.attempt_us * 2);
    if (p)
        p->attempt = m->recovery.number;
    return p;
}

static void live(struct recovery *r, member_number n)
{
    ensure(r->living_count < MEMBERS_MAX);
    r->living[r->living_count++] = n;
}

static bool lives(const struct recovery *r, member_number n)
{
    for (uint32_t i = 0; i < r->living_count; i++)
        if (r->living[i] == n)
            return true;
    return false;
}

static void decide(struct metadata *m);

/* Also those that are taken to be down: it is asked rarely, and for much. */
static void survey(struct metadata *m)
{
    struct recovery *r = &m->recovery;
    const struct metadata_state *s = m->state;
    if (r->rounds++ == ROUNDS_MAX) {
        finish(m, ERR_UNAVAILABLE,
               "the metadata log is still changing, or members with newer entries did not send "
               "them: no new generation was started; try again");
        return;
    }
    r->number++;
    r->epoch = r->best_epoch = s->epoch;
    r->living_count = r->waiting = 0;
    r->accepted = (struct ballot){0};
    r->value.n = 0;
    live(r, metadata_self(m));
    const struct acceptor *a = &m->acceptor;
    if (a->accepted.round && a->epoch == s->epoch + 1) {
        r->accepted = a->accepted;
        buf_put_bytes(&r->value, buf_bytes(&a->value));
    }
    for (uint32_t i = 0; i < s->members_count; i++) {
        const struct metadata_member *member = &s->members[i];
        if (member->number == metadata_self(m))
            continue;
        struct pending *p =
            ask_member(m, REQ_SURVEY, FOR_SURVEY, metadata_member_address(m, &member->host_id));
        if (p)
            p->host_id = member->host_id;
        r->waiting += p != NULL;
    }
    if (r->waiting == 0)
        decide(m);
}

void metadata_recover_answer(const struct metadata *m, struct metadata_answer *out)
{
    const struct acceptor *a = &m->acceptor;
    uint64_t epoch = m->state ? m->state->epoch : 0;
    *out = (struct metadata_answer){.status = ANS_STANDS, .epoch = epoch};
    if (a->accepted.round == 0 || a->epoch != epoch + 1)
        return;
    out->has_value = true;
    out->ballot = a->accepted;
    out->value = buf_bytes(&a->value);
}

static void hear(struct metadata *m, const struct pending *p, const struct metadata_answer *w)
{
    struct recovery *r = &m->recovery;
    const struct metadata_member *member = metadata_state_member_by_id(m->state, &p->host_id);
    if (w == NULL || w->status != ANS_STANDS || member == NULL)
        return;
    live(r, member->number);
    if (w->epoch > r->best_epoch) {
        r->best_epoch = w->epoch;
        r->best_from = p->to;
    }
    if (w->epoch == r->epoch && w->has_value && ballot_compare(w->ballot, r->accepted) > 0) {
        r->accepted = w->ballot;
        r->value.n = 0;
        buf_put_bytes(&r->value, w->value);
    }
}

void metadata_recover_reply(struct metadata *m, const struct pending *p,
                            const struct metadata_answer *w)
{
    struct recovery *r = &m->recovery;
    if (!r->is_active || p->attempt != r->number)
        return;
    if (p->purpose == FOR_SURVEY) {
        hear(m, p, w);
        if (--r->waiting == 0)
            decide(m);
        return;
    }
    if (w && w->status == ANS_NEWS) {
        /* A failure shows in that this node stays behind. */
        err_t err = metadata_log_learn(m, &w->news);
        (void)err;
    }
    survey(m);
}

/* --- Deciding -------------------------------------------------------------------------------- */

/* The newest state that is known; what one of the living accepted may have been decided with the
 * votes of the dead: it is taken over. */
static struct metadata_state *newest(struct metadata *m)
{
    const struct recovery *r = &m->recovery;
    struct metadata_state *s;
    if (r->accepted.round && metadata_state_apply(m->state, buf_bytes(&r->value), &s, NULL) == OK)
        return s;
    return metadata_state_ref(m->state);
}

static void choose_voters(const struct recovery *r, struct metadata_state *s)
{
    struct metadata_member *living =
        arena_array(&s->arena, struct metadata_member, r->living_count);
    uint32_t count = 0;
    s->avoided = arena_array(&s->arena, member_number, s->members_count);
    s->avoided_count = 0;
    for (uint32_t i = 0; i < s->members_count; i++)
        if (!change_counts_before(&s->changes, s->members[i].number))
            continue;
        else if (lives(r, s->members[i].number))
            living[count++] = s->members[i];
        else
            s->avoided[s->avoided_count++] = s->members[i].number;
    s->voters_count = voters_choose(living, count, NULL, 0, s->voters);
}

static void add_generation(struct metadata_state *s, struct metadata_generation g)
{
    if (s->generations_count == METADATA_GENERATIONS_KEPT)
        memmove(s->generations, s->generations + 1,
                --s->generations_count * sizeof *s->generations);
    s->generations[s->generations_count++] = g;
}

/* Whoever follows other changes now, and this generation one day, may hold cells of columns that it
 * has added: no column of this one may have their ids. Nor, as good as always, one of another
 * generation that is begun at the same time. */
static struct schema *skip_column_ids(const struct metadata *m, const struct schema *s)
{
    enum { COLUMNS = 32, BEGINNERS = 32 };
    return schema_skip_column_ids(s, COLUMNS * (1u + metadata_self(m) % BEGINNERS));
}

/* A DONE that is lost may have been of any changes: all are taken to be in BOTH, for whose replicas
 * there must be room. Those that were not under way are the first to wait, the newest before
 * others. */
static void recover_changes(struct metadata_state *s, const struct changes *was, int64_t wall_s)
{
    changes_recover(&s->changes, s->epoch, wall_s);
    for (int under_way = 0; under_way < 2; under_way++)
        for (uint8_t i = s->changes.count; i-- > 0 && !metadata_plan_fits(s, &s->changes);)
            if (was->items[i].is_planned == (under_way == 1))
                changes_postpone(&s->changes, s->changes.items[i].id);
}

static void begin_generation(struct metadata *m)
{
    struct metadata_state *from = newest(m), *s = metadata_state_new(from);
    uint64_t generation = epoch_generation(from->epoch) + 1;
    s->schema = skip_column_ids(m, from->schema);
    s->epoch = generation << 48 | (uint64_t)metadata_self(m) << 32 | (epoch_entry(from->epoch) + 1);
    choose_voters(&m->recovery, s);
    recover_changes(s, &from->changes, m->now.wall.us / 1000000);
    add_generation(s, (struct metadata_generation){s->epoch, m->state->epoch});
    metadata_state_unref(from);
    uint32_t living = m->recovery.living_count, lost = s->avoided_count;
    if (metadata_log_install(m, s) != OK) {
        finish(m, ERR_SERVER,
               "the new generation of the metadata log could not be written to disk");
        return;
    }
    for (uint32_t i = 0; i < m->state->members_count; i++) {
        const struct metadata_member *member = &m->state->members[i];
        if (member->number != metadata_self(m) && lives(&m->recovery, member->number))
            metadata_tell(m, &member->host_id, 0);
    }
    char text[200];
    snprintf(text, sizeof text,
             "generation %u of the metadata log begins with %u of %u members, %u of them voters",
             (unsigned)generation, (unsigned)living, (unsigned)(living + lost),
             (unsigned)m->state->voters_count);
    finish(m, OK, text);
}

static void refuse_needless(struct metadata *m, unsigned voters)
{
    char text[200];
    snprintf(text, sizeof text,
             "%u of the %u voters of the metadata log answer, which is a majority: there is "
             "nothing to recover",
             voters, (unsigned)m->state->voters_count);
    finish(m, ERR_INVALID, text);
}

/* All have answered, or will not. */
static void decide(struct metadata *m)
{
    struct recovery *r = &m->recovery;
    if (r->best_epoch > m->state->epoch) {
        if (ask_member(m, REQ_FETCH, FOR_SURVEY_NEWS, r->best_from) == NULL)
            finish(m, ERR_OVERLOADED, "too many metadata log requests are in progress");
        return;
    }
    if (r->epoch != m->state->epoch) { /* it moved on meanwhile: by whose votes? */
        survey(m);
        return;
    }
    unsigned voters = 0;
    for (uint8_t i = 0; i < m->state->voters_count; i++)
        voters += lives(r, m->state->voters[i]);
    if (voters > m->state->voters_count / 2u && !r->force)
        refuse_needless(m, voters);
    else if (epoch_generation(m->state->epoch) >= METADATA_GENERATION_MAX)
        finish(m, ERR_INVALID, "the metadata log has reached the maximum number of generations");
    else
        begin_generation(m);
}

void metadata_recover(struct metadata *m, struct now now, bool force)
{
    m->now = now;
    if (m->recovery.is_active)
        return;
    if (m->state == NULL || metadata_self(m) == MEMBER_NONE) {
        finish(m, ERR_BOOTSTRAPPING, "this node has not joined the cluster yet");
        return;
    }
    m->recovery.is_active = true;
    m->recovery.force = force;
    m->recovery.rounds = 0;
    survey(m);
    metadata_drive(m);
}

/* --- Following ------------------------------------------------------------------------------- */

void metadata_recover_note(struct metadata *m, const struct metadata_state *next)
{
    uint64_t epoch = m->state->epoch;
    if (epoch >> 32 == next->epoch >> 32)
        return;
    unsigned generation = epoch_generation(next->epoch), by = epoch_begun_by(next->epoch);
    if (metadata_state_member_by_id(next, &m->o.host_id) == NULL) {
        struct event *e = metadata_event_add(m, METADATA_FAILED);
        e->e.err = ERR_INVALID;
        metadata_event_text(e,
                            "the cluster's metadata log was recovered without the change that "
                            "added this node (generation %u, begun by member %u): start the node "
                            "with an empty directory to join again",
                            generation, by);
        return;
    }
    struct event *e = metadata_event_add(m, METADATA_TOLD);
    if (metadata_state_follows(next, epoch))
        metadata_event_text(e, "following generation %u of the metadata log, begun by member %u",
                            generation, by);
    else
        metadata_event_text(e,
                            "following generation %u of the metadata log, begun by member %u "
                            "without this node's newest changes (up to entry %u of generation %u): "
                            "those schema and membership changes are lost",
                            generation, by, (unsigned)epoch_entry(epoch),
                            (unsigned)epoch_generation(epoch));
}
