/* See members.h. */
#include "server/admin/members.h"

#include "server/admin/dashboard/hour.h"
#include "server/admin/join_time.h"
#include "server/coord/moves.h"

#include <math.h>
#include <stdlib.h>

/* --- Who there is ----------------------------------------------------------------------------- */

/* The part of the token space that range i of the ring covers: (token before, token]. */
static double share_of_range(const struct ring *r, uint32_t i)
{
    if (r->tokens_count == 1)
        return 1;
    uint64_t before = (uint64_t)r->tokens[i ? i - 1 : r->tokens_count - 1].token.value;
    return (double)((uint64_t)r->tokens[i].token.value - before) / 18446744073709551616.0;
}

/* What each member owns, by its index in the view. While ranges change their replicas those count
 * that had them before. */
static double *ownership(struct arena *a, const struct view *v, const struct placement *p)
{
    double *owns = arena_array(a, double, v->members_count + 1);
    const struct ring *ring = p ? p->ring : v->ring_before ? v->ring_before : v->ring;
    for (uint32_t i = 0; i < ring->tokens_count; i++) {
        double share = share_of_range(ring, i);
        if (p == NULL) {
            owns[ring->tokens[i].node] += share;
            continue;
        }
        for (uint16_t k = 0; k < p->counts[i]; k++)
            if (p->sets == NULL || p->sets[i].before >> k & 1)
                owns[p->nodes[(size_t)i * p->width + k]] += share;
    }
    return owns;
}

static bool is_own(const struct control *c, const struct uuid *host_id)
{
    return uuid_equal(host_id, &control_options(c)->node->host_id);
}

static void add(const struct control *c, const struct member *m, struct shown_member *out,
                uint32_t *count)
{
    const struct metadata_state *s = metadata_current(control_metadata(c));
    const struct metadata_member *known = s ? metadata_state_member(s, m->number) : NULL;
    const struct change *x = s ? change_of_member(&s->changes, m->number) : NULL;
    struct shown_member *o = &out[(*count)++];
    *o = (struct shown_member){.m = *m};
    if (known) {
        o->tokens = known->tokens;
        o->tokens_count = known->tokens_count;
    }
    if (is_own(c, &m->host_id)) {
        o->m.up = gossip_is_enabled(control_gossip(c));
        o->has_left = control_has_left(c);
    }
    if (o->has_left) /* its metadata ends before that change does */
        return;
    o->joins = x && x->member == m->number && !change_counts_before(&s->changes, m->number);
    o->moves = x && x->kind == CHANGE_MOVE;
    o->leaves = x && x->member == m->number && !o->joins && !o->moves;
    o->missed = s && !o->joins && !o->leaves && !o->moves &&
                (owed_has(&s->missed, &m->host_id) ||
                 (!m->up && change_passes_over(&s->changes.passed, m->number)));
    o->owns = o->joins ? -1 : 0;
}

static bool has(const struct shown_member *all, uint32_t count, member_number number)
{
    for (uint32_t i = 0; i < count; i++)
        if (all[i].m.number == number)
            return true;
    return false;
}

static struct uuid schema_of(const struct control *c, const struct uuid *host_id)
{
    struct bytes v = gossip_value(control_gossip(c), host_id, GOSSIP_SCHEMA);
    struct uuid id = {0};
    if (v.n == sizeof id)
        memcpy(id.b, v.p, v.n);
    return id;
}

/* Those of whom views do not know yet, as their change waits. */
static void add_waiting(const struct control *c, struct shown_member *all, uint32_t *count)
{
    const struct metadata_state *s = metadata_current(control_metadata(c));
    for (uint8_t i = 0; s && i < s->changes.count; i++) {
        const struct metadata_member *m = metadata_state_member(s, s->changes.items[i].member);
        if (m == NULL || has(all, *count, m->number))
            continue;
        struct address native = {0};
        struct bytes v = gossip_value(control_gossip(c), &m->host_id, GOSSIP_NATIVE_ADDRESS);
        if (v.n && gossip_get_address(v, &native) != OK)
            native = (struct address){0};
        add(c,
            &(struct member){.number = m->number,
                             .host_id = m->host_id,
                             .dc = m->dc,
                             .rack = m->rack,
                             .internode = gossip_address(control_gossip(c), &m->host_id),
                             .native = native,
                             .release_version = gossip_value(control_gossip(c), &m->host_id,
                                                             GOSSIP_RELEASE_VERSION),
                             .version = control_version_of(c, &m->host_id),
                             .schema_version = schema_of(c, &m->host_id),
                             .up = control_is_up(c, &m->host_id)},
            all, count);
    }
}

static int by_dc(const void *a, const void *b)
{
    const struct member *x = &((const struct shown_member *)a)->m,
                        *y = &((const struct shown_member *)b)->m;
    int order = bytes_compare(x->dc, y->dc);
    return order ? order : (x->number > y->number) - (x->number < y->number);
}

struct shown_member *members_shown(const struct control *c, struct arena *a,
                                   const struct placement *p, uint32_t *count)
{
    const struct view *v = control_view(c), *next = v->next;
    uint32_t most = v->members_count + (next ? next->members_count : 0) + CHANGES_MAX;
    struct shown_member *all = arena_array(a, struct shown_member, most);
    double *owns = ownership(a, v, p);
    *count = 0;
    for (uint32_t i = 0; i < v->members_count; i++) {
        const struct ring_node *n = &v->ring->nodes[i];
        add(c, &v->members[i], all, count);
        if (all[i].tokens == NULL) {
            all[i].tokens = n->tokens;
            all[i].tokens_count = n->tokens_count;
        }
        if (!all[i].joins)
            all[i].owns = owns[i];
    }
    for (uint32_t i = 0; next && i < next->members_count; i++)
        if (!has(all, *count, next->members[i].number))
            add(c, &next->members[i], all, count);
    add_waiting(c, all, count);
    qsort(all, *count, sizeof *all, by_dc);
    return all;
}

const struct shown_member *member_self(const struct control *c, struct arena *a)
{
    uint32_t count;
    const struct shown_member *all = members_shown(c, a, NULL, &count);
    for (uint32_t i = 0; i < count; i++)
        if (all[i].m.number == metadata_self(control_metadata(c)))
            return &all[i];
    return NULL;
}

const char *member_state(const struct shown_member *m)
{
    return m->has_left ? "LEFT"
           : m->joins  ? "JOINING"
           : m->leaves ? "LEAVING"
           : m->moves  ? "MOVING"
                       : "NORMAL";
}

/* Returns 0 if the member has not announced its load. */
static double load_of(const struct control *c, const struct uuid *host_id)
{
    struct bytes load = gossip_value(control_gossip(c), host_id, GOSSIP_LOAD);
    return load.n == 8 ? (double)load_be64(load.p) : 0;
}

uint64_t member_expected_bytes(const struct control *c, struct arena *a, member_number from,
                               double share)
{
    const struct view *v = control_view(c);
    const struct keyspace *ks;
    double held = 0;
    uint32_t index = 0;
    while (index < v->members_count && v->members[index].number != from)
        index++;
    if (index == v->members_count)
        return 0;
    for (size_t i = 0, any; (ks = schema_next_keyspace(v->schema, &i));) {
        const struct view_keyspace *k = view_keyspace(v, ks->name);
        any = 0;
        if (!ks->is_system && k && k->placement && schema_next_table(v->schema, ks, &any))
            held += ownership(a, v, k->placement)[index];
    }
    return held > 0 ? (uint64_t)(load_of(c, &v->members[index].host_id) * share / held) : 0;
}

bool members_all_down(const struct view *v, struct bytes dc)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < v->members_count; i++) {
        if (!bytes_equal(v->members[i].dc, dc))
            continue;
        if (v->members[i].up)
            return false;
        count++;
    }
    return count > 1;
}

uint8_t members_voters_up(const struct control *c)
{
    const struct metadata_state *s = metadata_current(control_metadata(c));
    uint8_t up = 0;
    for (uint8_t i = 0; s && i < s->voters_count; i++) {
        const struct member *m = view_member(control_view(c), s->voters[i]);
        up += m && m->up;
    }
    return up;
}

void member_ask_removal(struct control *c, struct now now, const struct metadata_member *m,
                        bool accept_loss)
{
    const struct change *x =
        change_of_member(&metadata_current(control_metadata(c))->changes, m->number);
    struct change remove = {
        .kind = CHANGE_REMOVE, .member = m->number, .loss_accepted = accept_loss};
    if (x && change_has_new(x) && x->member == m->number) /* it never got in */
        control_ask(c, now, METADATA_CANCEL, x);
    else if (x && change_dead(x) == m->number && accept_loss && !x->loss_accepted)
        control_ask(c, now, METADATA_ACCEPT_LOSS, x);
    else
        control_ask(c, now, METADATA_CHANGE, &remove);
}

/* --- How far they are ------------------------------------------------------------------------- */

/* What a member that joins says, or all together of one that leaves. */
static bool progress_of(const struct control *c, const struct shown_member *m,
                        struct control_progress *sum)
{
    const struct metadata_state *s = metadata_current(control_metadata(c));
    struct control_progress one;
    bool any = false;
    *sum = (struct control_progress){0};
    for (uint32_t i = 0; i < s->members_count; i++) {
        const struct metadata_member *x = &s->members[i];
        if ((m->joins && x->number != m->m.number) || !control_progress(c, &x->host_id, &one))
            continue;
        any = true;
        sum->files += one.files;
        sum->files_done += one.files_done;
        sum->bytes += one.bytes;
    }
    return any;
}

/* Returns the size of a member's stored data without free pages, or NaN if it is not known. */
static double data_kib_of(const struct control *c, const struct uuid *host_id)
{
    json_t *vitals = hour_vitals_of(c, host_id), *kib = json_object_get(vitals, "data_kib");
    double value = kib ? json_number_value(kib) : (double)NAN;
    json_decref(vitals);
    return value;
}

/* True if the datacenter has too few nodes for the replicas of some keyspace with tables. */
static bool lacks_replicas(const struct schema *schema, struct bytes dc, int32_t nodes)
{
    const struct keyspace *ks;
    for (size_t i = 0; (ks = schema_next_keyspace(schema, &i));) {
        size_t first = 0;
        if (!ks->is_system && replication_factor_of_dc(&ks->replication, dc) > nodes &&
            schema_next_table(schema, ks, &first))
            return true;
    }
    return false;
}

/* A member that replaces another gets that one's data. One that becomes a further replica gets as
 * much as the others have. Any other gets its tokens' share of the data of its datacenter. */
static double expected_kib(const struct control *c, const struct metadata_state *s,
                           const struct shown_member *m, const struct change *x)
{
    double load = 0, tokens = 0;
    int32_t nodes = 0;
    for (uint32_t i = 0; i < s->members_count; i++) {
        const struct metadata_member *peer = &s->members[i];
        if (peer->number == change_goes(x))
            return data_kib_of(c, &peer->host_id);
        if (!bytes_equal(peer->dc, m->m.dc))
            continue;
        tokens += peer->tokens_count;
        if (!change_counts_before(&s->changes, peer->number))
            continue;
        load += data_kib_of(c, &peer->host_id);
        nodes++;
    }
    if (nodes && lacks_replicas(control_view(c)->schema, m->m.dc, nodes))
        return load / nodes;
    return tokens > 0 ? load * m->tokens_count / tokens : 0;
}

double member_expected_kib(const struct control *c, const struct shown_member *m)
{
    if (!m->joins)
        return -1;
    const struct metadata_state *s = metadata_current(control_metadata(c));
    const struct change *x = change_of_member(&s->changes, m->m.number);
    return x->is_planned && s->changes.step == CHANGE_COPY ? expected_kib(c, s, m, x) : -1;
}

/* Streamed bytes are no measure, because some rows travel uncompressed. */
double member_fraction_done(const struct control *c, const struct shown_member *m)
{
    double expected = member_expected_kib(c, m);
    double stored = expected > 0 ? data_kib_of(c, &m->m.host_id) : -1;
    return stored >= 0 ? fmin(stored / expected, 0.99) : -1;
}

bool member_time_left(const struct control *c, const struct shown_member *m, struct buf *out)
{
    double fraction = member_fraction_done(c, m);
    if (fraction < 0)
        return false;
    json_t *vitals = hour_vitals_of(c, &m->m.host_id);
    json_t *left_s = json_object_get(vitals, "join_left_s");
    join_time_print(fraction, json_is_integer(left_s) ? json_integer_value(left_s) : -1, out);
    json_decref(vitals);
    return true;
}

static void put_progress(const struct control *c, const struct shown_member *m, struct buf *out)
{
    bool copies = metadata_current(control_metadata(c))->changes.step == CHANGE_COPY;
    struct control_progress p;
    buf_put_str(out, copies ? "its ranges are being streamed"
                            : "old and new replicas are being synchronized");
    if (progress_of(c, m, &p) && p.files)
        buf_printf(out, ": %u of %u tables, %.1f MiB so far", p.files_done, p.files,
                   (double)p.bytes / (1 << 20));
}

/* Without gossip, this node neither reports its part of a change nor hears of the others'. */
static bool put_withdrawn(const struct control *c, struct buf *out, const char **action)
{
    if (gossip_is_enabled(control_gossip(c)) || control_has_left(c))
        return false;
    buf_put_str(out, "this node cannot take part, because it is drained or its gossip is disabled");
    *action = "Run nodetool enablegossip, or restart the node if it is drained";
    return true;
}

/* For whom a change waits; false: for nobody that is down. */
static bool put_waits(struct control *c, const struct change *x, struct buf *out,
                      const char **action)
{
    struct member m;
    char address[ADDRESS_TEXT_MAX];
    if (!control_waits_for(c, x, &m))
        return false;
    moves_name(&m, address);
    buf_printf(out, "waits for %s, %s", address, moves_why(&m, action));
    const struct member *known = view_member(control_view(c), m.number);
    if (known && members_all_down(control_view(c), known->dc))
        *action = "No node of its datacenter answers. Start those nodes or, if they are "
                  "permanently lost, run nodetool removedatacenter";
    return true;
}

bool places_progress(struct control *c, struct buf *out, const char **action)
{
    const struct metadata_state *s = metadata_current(control_metadata(c));
    const struct change *x = s ? change_of_keyspaces(&s->changes) : NULL;
    *action = NULL;
    if (x == NULL || put_withdrawn(c, out, action) || put_waits(c, x, out, action))
        return x != NULL;
    buf_put_str(out, !x->is_planned ? "waits for membership changes to finish"
                     : s->changes.step == CHANGE_COPY
                         ? "ranges are being streamed"
                         : "old and new replicas are being synchronized");
    return true;
}

void member_progress(struct control *c, const struct shown_member *m, struct buf *out,
                     const char **action)
{
    const struct changes *q = &metadata_current(control_metadata(c))->changes;
    const struct change *x = m->missed ? change_of_missed(q) : change_of_member(q, m->m.number);
    const char *ignored;
    if (action == NULL)
        action = &ignored;
    *action = NULL;
    if (put_withdrawn(c, out, action))
        return;
    if (m->joins && !m->m.up) {
        buf_put_str(out, "it is down");
        *action = "Start the node; it keeps the data that it has streamed. If it stays down for "
                  "ten minutes, its bootstrap is cancelled and it must start again with an empty "
                  "data directory";
    } else if (m->missed && !m->m.up) {
        buf_put_str(out, "it is down, and token ranges are being reassigned without it; it will "
                         "stream its new ranges when it is back");
        *action = "Start the node, or remove it (nodetool removenode)";
    } else if (m->moves && !m->m.up) {
        buf_put_str(out, "the moving node is down");
        *action = "Start that node, or cancel its move (nodetool abortmove --ip)";
    } else if (x && put_waits(c, x, out, action)) {
        return;
    } else if (x == NULL || !x->is_planned) {
        buf_put_str(out, "it waits for other membership changes to finish");
    } else {
        put_progress(c, m, out);
    }
}
