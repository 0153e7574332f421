/* Joining: the node that wants in asks one member after another; whoever is asked proposes it, and
 * answers with the state that holds the new member. Asking again, also of another member, gives the
 * same number and tokens: a host id joins once. */
#include "server/cluster/metadata/metadata_priv.h"

#include "cql/base/backoff.h"
#include "cql/types/value.h"

#include <stdlib.h>

enum {
    ADDED_SEEDS_MAX = 8,
    SHOWN_MAX = 1024,                /* bytes of what others say */
    TELL_US = 5 * 1000 * 1000,       /* after which a node that waits says why, … */
    TELL_AGAIN_US = 60 * 1000 * 1000 /* … and again */
};
static const struct backoff pauses = {.first_us = 50 * 1000, .max_us = 1600 * 1000};

/* --- The member that is asked ---------------------------------------------------------------- */

static void answer(struct buf *reply, enum reply_status status, struct bytes text)
{
    struct metadata_answer w = {.status = status, .text = text};
    metadata_wire_put_answer(&w, reply);
}

static void answer_state(struct metadata *m, struct buf *reply)
{
    struct buf scratch = {0};
    struct metadata_answer w = {.status = ANS_NEWS, .news = metadata_log_news(m, 0, &scratch)};
    metadata_wire_put_answer(&w, reply);
    buf_free(&scratch);
}

/* What can be said without asking the voters: a member stays one. */
static err_t check_known(const struct metadata_member *known, const struct metadata_request *r,
                         struct fail *fail)
{
    if (bytes_equal(known->dc, r->dc) && bytes_equal(known->rack, r->rack))
        return OK;
    return fail_set(fail, ERR_INVALID,
                    "this node is already a member in datacenter %.*s, rack %.*s, and cannot "
                    "rejoin in datacenter %.*s, rack %.*s; restore its datacenter and rack "
                    "settings, or start it with an empty directory",
                    BYTES_FMT(known->dc), BYTES_FMT(known->rack), BYTES_FMT(r->dc),
                    BYTES_FMT(r->rack));
}

static err_t check_request(const struct metadata *m, const struct metadata_request *r,
                           struct fail *fail)
{
    if (!bytes_equal(r->cluster_name, m->state->cluster_name))
        return fail_set(fail, ERR_INVALID, "this cluster is named \"%.*s\", not \"%.*s\"",
                        BYTES_FMT(m->state->cluster_name), BYTES_FMT(r->cluster_name));
    if (r->features < m->state->features || r->features < FEATURES_FLOOR)
        return fail_set(fail, ERR_INVALID,
                        "this cluster uses features that only newer versions of Helenus support: "
                        "upgrade this node");
    if (!metadata_name_is_sound(r->dc) || !metadata_name_is_sound(r->rack))
        return fail_set(fail, ERR_INVALID, "datacenter and rack names must be 1 to %d bytes long",
                        METADATA_NAME_MAX);
    if (r->has_initial && !metadata_tokens_are_sound(r->initial, r->num_tokens))
        return fail_set(fail, ERR_INVALID, "initial_token is empty or contains a token twice");
    const struct metadata_member *known = metadata_state_member_by_id(m->state, &r->host_id);
    return known ? check_known(known, r, fail) : OK;
}

/* The member that was last at that address, and whose place nobody is taking; or NULL. */
static const struct metadata_member *member_at(struct metadata *m, struct address a)
{
    for (uint32_t i = 0; i < m->state->members_count; i++) {
        const struct metadata_member *member = &m->state->members[i];
        const struct change *c = change_of_member(&m->state->changes, member->number);
        if (address_equal(metadata_host_get(m, &member->host_id)->last_address, a) &&
            (c == NULL || change_is_voluntary(c)))
            return member;
    }
    return NULL;
}

/* Who comes with an empty directory at a member's address has lost its disk. As a further member
 * it would leave the ranges of the dead one a replica short. */
static err_t check_address(struct metadata *m, const struct metadata_request *r, struct fail *fail)
{
    bool may_be = !replaced_is_any(&r->replaces) && !address_is_none(r->address) &&
                  metadata_state_holds_data(m->state);
    const struct metadata_member *before = may_be ? member_at(m, r->address) : NULL;
    char address[ADDRESS_TEXT_MAX];
    if (before == NULL)
        return OK;
    address_format(r->address, address);
    return fail_set(fail, ERR_BUSY,
                    "a member with the address %s exists already, and had data that this node does "
                    "not have. To replace it, start this node with replace_address_first_boot: %s. "
                    "To join as a new node, first run nodetool removenode %s",
                    address, address, uuid_text(before->host_id.b, fail->arena));
}

static void copy_request(struct proposal *p, const struct metadata_request *r)
{
    p->join = *r;
    p->join.cluster_name = arena_dup(&p->arena, r->cluster_name);
    p->join.dc = arena_dup(&p->arena, r->dc);
    p->join.rack = arena_dup(&p->arena, r->rack);
    if (r->has_initial) {
        struct bytes tokens = bytes_of(r->initial, r->num_tokens * sizeof *r->initial);
        p->join.initial = (const struct token *)arena_dup(&p->arena, tokens).p;
    }
}

static void answer_event(struct metadata *m, uint64_t later, struct buf *bytes)
{
    struct event *e = metadata_event_add(m, METADATA_ANSWER);
    e->e.later = later;
    e->text = *bytes;
    e->e.answer = buf_bytes(&e->text);
}

/* Who asks again does not hear the first answer any more. */
static void drop_earlier(struct metadata *m, const struct uuid *host_id)
{
    list_for_each(it, &m->queue)
    {
        struct proposal *p = container_of(it, struct proposal, link);
        if (p->kind != METADATA_JOIN || p->later == 0 || !uuid_equal(&p->join.host_id, host_id))
            continue;
        struct buf b = {0};
        answer(&b, ANS_LATER, bytes_str("asked again"));
        answer_event(m, p->later, &b);
        p->later = 0;
    }
}

void metadata_join_request(struct metadata *m, const struct metadata_request *r, struct buf *reply,
                           uint64_t *later)
{
    if (m->state == NULL) {
        answer(reply, ANS_LATER, bytes_str("the contacted node has not joined a cluster yet"));
        return;
    }
    struct arena arena;
    arena_init(&arena, 256);
    struct fail fail = {.arena = &arena};
    err_t room;
    if (check_request(m, r, &fail) != OK) {
        answer(reply, ANS_REFUSED, fail.message);
    } else if (metadata_state_member_by_id(m->state, &r->host_id)) {
        answer_state(m, reply);
    } else if (check_address(m, r, &fail) != OK) {
        answer(reply, ANS_LATER, fail.message);
    } else if ((room = metadata_check_room(m, r, &fail)) != OK) {
        answer(reply, room == ERR_BUSY ? ANS_LATER : ANS_REFUSED, fail.message);
    } else if (m->queue_count >= METADATA_PROPOSALS_MAX) {
        answer(reply, ANS_LATER, bytes_str("too many metadata changes are queued"));
    } else {
        drop_earlier(m, &r->host_id);
        struct proposal *p = metadata_proposal_new(m, METADATA_JOIN);
        copy_request(p, r);
        *later = p->later = ++m->next_later;
        metadata_proposal_add(m, p);
    }
    arena_free(&arena);
}

/* A move may yet be aborted, so a new node can take neither of the two tokens. */
static struct metadata_member with_target(struct metadata_member m, struct token target,
                                          struct arena *a)
{
    struct token *both = arena_array(a, struct token, 2);
    bool is_later = target.value > m.tokens[0].value;
    both[is_later] = target;
    both[!is_later] = m.tokens[0];
    m.tokens = both;
    m.tokens_count = 2;
    return m;
}

/* Who replaces a member has the tokens of that one, which must not be counted twice. */
static const struct metadata_member *owners(const struct metadata_state *s, struct arena *a,
                                            size_t *count)
{
    struct metadata_member *out = arena_array(a, struct metadata_member, s->members_count);
    *count = 0;
    for (uint32_t i = 0; i < s->members_count; i++) {
        const struct change *c = change_of_member(&s->changes, s->members[i].number);
        if (c && c->kind == CHANGE_MOVE)
            out[(*count)++] = with_target(s->members[i], c->token, a);
        else if (c == NULL || c->kind != CHANGE_REPLACE || c->member != s->members[i].number)
            out[(*count)++] = s->members[i];
    }
    return out;
}

static err_t choose_tokens(struct metadata *m, const struct metadata_request *r, struct arena *a,
                           struct token *tokens, struct fail *fail)
{
    const struct metadata_state *s = m->state;
    if (!r->has_initial) {
        size_t count;
        const struct metadata_member *members = owners(s, a, &count);
        tokens_allocate(members, count, r->dc, r->rack, r->num_tokens, r->local_factor, &m->random,
                        tokens);
        return OK;
    }
    for (uint32_t i = 0; i < r->num_tokens; i++) {
        if (metadata_state_has_token(s, r->initial[i]))
            return fail_set(fail, ERR_INVALID, "token %lld of initial_token is already in use",
                            (long long)r->initial[i].value);
        tokens[i] = r->initial[i];
    }
    return OK;
}

/* The member that is named, if it is dead and may be replaced. */
static err_t find_replaced(struct metadata *m, const struct metadata_request *r,
                           const struct metadata_member **out, struct fail *fail)
{
    char address[ADDRESS_TEXT_MAX];
    bool is_by_id = address_is_none(r->replaces.address);
    address_format(r->replaces.address, address);
    const char *text = is_by_id ? uuid_text(r->replaces.host_id.b, fail->arena) : address;
    *out = NULL;
    for (uint32_t i = 0; i < m->state->members_count; i++) {
        const struct metadata_member *member = &m->state->members[i];
        const struct host *h = metadata_host_get(m, &member->host_id);
        const struct change *c = change_of_member(&m->state->changes, member->number);
        if (!host_is_replaced(h, &member->host_id, &r->replaces) || (c && !change_is_voluntary(c)))
            continue;
        /* Who has its address shows that it is dead, which gossip is about to find, too. */
        if (h->up && address_equal(r->address, h->last_address))
            return fail_set(fail, ERR_BUSY, "the member %s%s is not marked as down yet",
                            is_by_id ? "" : "that was at ", text);
        if (h->up || member->number == metadata_self(m))
            return fail_set(fail, ERR_INVALID, "Cannot replace a live node: %s is up", text);
        *out = member;
    }
    if (*out == NULL && is_by_id)
        return fail_set(fail, ERR_INVALID, "Cannot replace %s: no member has this host id", text);
    return *out ? OK
                : fail_set(fail, ERR_INVALID,
                           "Cannot replace_address %s because it doesn't exist in gossip", text);
}

static err_t make_replace(struct metadata *m, struct proposal *p, struct fail *fail)
{
    const struct metadata_request *r = &p->join;
    const struct metadata_member *dead;
    TRY(find_replaced(m, r, &dead, fail));
    struct metadata_member member = {.host_id = r->host_id,
                                     .dc = r->dc,
                                     .rack = r->rack,
                                     .tokens = dead->tokens,
                                     .tokens_count = dead->tokens_count};
    metadata_entry_begin(&p->value, METADATA_CHANGE, metadata_self(m), prng_u64(&m->random));
    metadata_entry_change(&p->value,
                          &(struct change){.kind = CHANGE_REPLACE, .other = dead->number}, &member);
    return OK;
}

err_t metadata_join_make(struct metadata *m, struct proposal *p, bool *done, struct fail *fail)
{
    const struct metadata_request *r = &p->join;
    TRY(check_request(m, r, fail));
    *done = metadata_state_member_by_id(m->state, &r->host_id) != NULL;
    if (*done)
        return OK;
    if (m->state->changes.count == CHANGES_MAX)
        return fail_set(fail, ERR_OVERLOADED, "%d nodes are already joining", CHANGES_MAX);
    if (m->state->members_count >= MEMBERS_MAX || m->state->next_number == UINT16_MAX)
        return fail_set(fail, ERR_INVALID, "a cluster has at most %d members", MEMBERS_MAX);
    if (replaced_is_any(&r->replaces))
        return make_replace(m, p, fail);
    bool holds_data = metadata_state_holds_data(m->state);
    struct token *tokens = arena_array(&p->arena, struct token, r->num_tokens);
    TRY(choose_tokens(m, r, &p->arena, tokens, fail));
    struct metadata_member member = {.host_id = r->host_id,
                                     .dc = r->dc,
                                     .rack = r->rack,
                                     .tokens = tokens,
                                     .tokens_count = r->num_tokens};
    metadata_entry_begin(&p->value, holds_data ? METADATA_CHANGE : METADATA_JOIN, metadata_self(m),
                         prng_u64(&m->random));
    if (holds_data)
        metadata_entry_change(&p->value, &(struct change){.kind = CHANGE_JOIN}, &member);
    else
        metadata_entry_join(&p->value, &member);
    return OK;
}

void metadata_join_outcome(struct metadata *m, struct proposal *p, err_t err, struct bytes text)
{
    if (err == OK) { /* the address may be needed before gossip tells it: the new member may vote */
        struct host *h = metadata_host_get(m, &p->join.host_id);
        if (address_is_none(h->address) && !address_is_none(p->join.address)) {
            h->address = p->join.address;
            h->up = true;
            h->up_since = m->now.mono;
            h->features = p->join.features;
        }
    }
    if (p->later == 0)
        return;
    struct buf b = {0};
    if (err == OK)
        answer_state(m, &b);
    else
        answer(&b, err == ERR_INVALID ? ANS_REFUSED : ANS_LATER, text);
    answer_event(m, p->later, &b);
}

/* --- The node that asks ---------------------------------------------------------------------- */

static int by_value(const void *a, const void *b)
{
    const struct token *x = a, *y = b;
    return (x->value > y->value) - (x->value < y->value);
}

static void refused(struct metadata *m, struct bytes text)
{
    if (text.n > SHOWN_MAX)
        text.n = SHOWN_MAX;
    m->joining.is_active = false;
    struct event *e = metadata_event_add(m, METADATA_FAILED);
    e->e.err = ERR_INVALID;
    metadata_event_text(e, "%.*s", BYTES_FMT(text));
}

void metadata_join(struct metadata *m, struct now now, const struct metadata_join *j)
{
    struct joining *g = &m->joining;
    m->now = now;
    arena_free(&g->arena);
    arena_init(&g->arena, 256);
    g->is_active = true;
    g->seeds_max = 0;
    g->pause_us = 0;
    g->again = now.mono;
    g->tell = metadata_after_us(m, TELL_US);
    metadata_join_set_seeds(m, j->seeds, j->seeds_count);
    g->request = (struct metadata_request){.kind = REQ_JOIN,
                                           .features = (uint16_t)m->o.features,
                                           .cluster_name = m->o.cluster_name,
                                           .host_id = m->o.host_id,
                                           .address = j->address,
                                           .replaces = j->replaces,
                                           .dc = arena_dup(&g->arena, j->dc),
                                           .rack = arena_dup(&g->arena, j->rack),
                                           .num_tokens = j->num_tokens,
                                           .local_factor = j->local_factor,
                                           .has_initial = j->initial_tokens != NULL};
    if (j->num_tokens == 0 || j->num_tokens > METADATA_TOKENS_MAX) {
        refused(m, bytes_str("a node must have 1 to 1536 tokens"));
        return;
    }
    if (j->initial_tokens) {
        struct token *t = arena_array(&g->arena, struct token, j->num_tokens);
        memcpy(t, j->initial_tokens, j->num_tokens * sizeof *t);
        qsort(t, j->num_tokens, sizeof *t, by_value);
        g->request.initial = t;
    }
    if (m->state == NULL && m->found_schema && metadata_schema_holds_data(m->found_schema)) {
        refused(m, bytes_str("this directory holds user data, which would be lost by joining "
                             "another cluster; start the node with an empty directory"));
        return;
    }
    metadata_join_tick(m);
}

void metadata_join_set_seeds(struct metadata *m, const struct address *seeds, size_t count)
{
    struct joining *g = &m->joining;
    if (!g->is_active)
        return;
    if (g->seeds_max < count + ADDED_SEEDS_MAX) {
        g->seeds_max = count + ADDED_SEEDS_MAX;
        g->seeds = arena_array(&g->arena, struct address, g->seeds_max);
    }
    g->next = 0;
    g->seeds_count = count;
    for (size_t i = 0; i < count; i++)
        g->seeds[i] = seeds[i];
}

void metadata_join_add_seed(struct metadata *m, struct address a)
{
    struct joining *g = &m->joining;
    if (!g->is_active || g->seeds_count == g->seeds_max || address_is_none(a))
        return;
    for (size_t i = 0; i < g->seeds_count; i++)
        if (address_equal(g->seeds[i], a))
            return;
    g->seeds[g->seeds_count++] = a;
}

void metadata_join_tick(struct metadata *m)
{
    struct joining *g = &m->joining;
    if (!g->is_active || g->is_asked || !metadata_is_due(m, g->again) || g->seeds_count == 0)
        return;
    struct buf b = {0};
    metadata_wire_put_request(&g->request, &b);
    struct pending *p = metadata_send_request(m, FOR_JOIN, g->seeds[g->next], &b,
                                              m->o.proposal_us + m->o.attempt_us);
    g->is_asked = p != NULL;
    g->again = metadata_after_us(m, m->o.attempt_us);
}

/* It asks again for as long as it takes: whoever looks why is told. */
static void tell_why(struct metadata *m, struct bytes why)
{
    struct joining *g = &m->joining;
    char address[ADDRESS_TEXT_MAX];
    if (!metadata_is_due(m, g->tell))
        return;
    if (why.n > SHOWN_MAX)
        why.n = SHOWN_MAX;
    g->tell = metadata_after_us(m, TELL_AGAIN_US);
    address_format(g->seeds[g->next], address);
    metadata_event_text(metadata_event_add(m, METADATA_TOLD),
                        "this node waits to join the cluster: %s says: %.*s", address,
                        BYTES_FMT(why));
}

static void ask_next(struct metadata *m)
{
    struct joining *g = &m->joining;
    g->again = m->now.mono;
    if (++g->next < g->seeds_count)
        return;
    g->next = 0;
    int64_t us = g->pause_us = backoff_next_us(pauses, g->pause_us);
    g->again = metadata_after_us(m, us / 2 + (int64_t)prng_below(&m->random, (uint64_t)us));
}

void metadata_join_reply(struct metadata *m, const struct metadata_answer *w)
{
    struct joining *g = &m->joining;
    g->is_asked = false;
    /* it has become a member in another way meanwhile */
    if (!g->is_active)
        return;
    bool was_member = m->state != NULL;
    if (w && w->status == ANS_REFUSED) {
        refused(m, w->text);
    } else if (w && w->status == ANS_NEWS && metadata_log_learn(m, &w->news) == OK && m->state) {
        g->is_active = false;
        if (was_member)
            metadata_event_add(m, METADATA_JOINED);
    } else {
        if (w && w->status == ANS_LATER)
            tell_why(m, w->text);
        ask_next(m);
        metadata_join_tick(m);
    }
}

void metadata_join_free(struct metadata *m)
{
    arena_free(&m->joining.arena);
}
