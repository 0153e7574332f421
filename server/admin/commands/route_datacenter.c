/* nodetool removedatacenter: takes a datacenter whose nodes are all dead out of the cluster. Each
 * request finds the next step from the metadata log and begins it, so the command can be
 * interrupted and run again, on any node:
 *
 *   1. recover the metadata log, if a majority of its voters was there
 *   2. alter each keyspace that has replicas there and elsewhere
 *   3. remove each node, giving up the writes that only the datacenter had
 *   4. wait until these changes are done, and the keyspaces that follow the members
 *      (server/control/control_replicas.c) are in another datacenter */
#include "cql/schema/automatic_replication.h"
#include "server/admin/members.h"
#include "server/admin/route_tools.h"
#include "server/coord/replicas.h"

/* One place in the queue of changes is that of the keyspaces. */
enum { NODES_MAX = CHANGES_MAX - 1 };

struct removal {
    struct admin_request *r;
    struct control *c;
    const struct metadata_state *s;
    struct bytes dc;
};

static void answer_step(struct removal *x, const char *step, json_t *text, uint32_t asked)
{
    admin_answer(x->r, json_pack("{s:s,s:o,s:I}", "step", step, "text", text ? text : json_null(),
                                 "asked", (json_int_t)asked));
}

static bool has_replicas_in(const struct replication *r, struct bytes dc)
{
    return r->class == REPLICATION_NETWORK_TOPOLOGY && replication_factor_of_dc(r, dc) > 0;
}

/* True if it has replicas in the datacenter and in another one. One that has them only there is
 * left to the operator, who may want to drop it. */
static bool is_to_be_altered(const struct replication *r, struct bytes dc)
{
    return has_replicas_in(r, dc) && replication_factor_of_dc(r, dc) < replication_factor_total(r);
}

/* --- Checks ----------------------------------------------------------------------------------- */

/* False after a refusal. */
static bool check_nodes(struct removal *x)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < x->s->members_count; i++) {
        const struct metadata_member *m = &x->s->members[i];
        char address[ADDRESS_TEXT_MAX];
        if (!bytes_equal(m->dc, x->dc))
            continue;
        count++;
        if (m->number != metadata_self(control_metadata(x->c)) && !control_is_up(x->c, &m->host_id))
            continue;
        address_format(gossip_address(control_gossip(x->c), &m->host_id), address);
        admin_refuse(x->r, 409,
                     "%s of datacenter %.*s is up. To remove a running datacenter, remove it from "
                     "the replication of each keyspace and decommission its nodes",
                     address, BYTES_FMT(x->dc));
        return false;
    }
    if (count > NODES_MAX)
        admin_refuse(x->r, 409,
                     "datacenter %.*s has %u nodes, and at most %d can be removed at once",
                     BYTES_FMT(x->dc), (unsigned)count, NODES_MAX);
    return count <= NODES_MAX;
}

/* True if some range of the keyspace has all its replicas in the datacenter, or is about to. */
static bool is_only_there(const struct removal *x, const struct keyspace *ks)
{
    const struct replication *asked = keyspace_shown_replication(ks);
    if (has_replicas_in(asked, x->dc) && !is_to_be_altered(asked, x->dc))
        return true;
    struct view *v = control_view(x->c);
    const struct coord_env env = {.view = v, .topology = &control_options(x->c)->node->topology};
    for (uint32_t i = 0; i < v->ring->tokens_count; i++) {
        struct replicas all;
        uint32_t there = 0;
        replicas_of(&env, ks, v->ring->tokens[i].token, &all);
        for (uint16_t k = 0; k < all.count; k++)
            there |= (uint32_t)bytes_equal(all.view->members[all.nodes[k]].dc, x->dc) << k;
        if (all.before && (all.before & ~there) == 0)
            return true;
    }
    return false;
}

static bool has_visible_table(const struct schema *s, const struct keyspace *ks)
{
    const struct table *t;
    for (size_t i = 0; (t = schema_next_table(s, ks, &i));)
        if (table_traits(t)->is_visible)
            return true;
    return false;
}

/* False after a refusal. */
static bool check_rows(struct removal *x)
{
    const struct schema *schema = control_view(x->c)->schema;
    const struct keyspace *ks;
    for (size_t i = 0; (ks = schema_next_keyspace(schema, &i));) {
        if (ks->is_system || !has_visible_table(schema, ks) || !is_only_there(x, ks))
            continue;
        admin_refuse(x->r, 409,
                     "keyspace %.*s has rows with no replica outside datacenter %.*s: use --force "
                     "to accept their loss",
                     BYTES_FMT(ks->name), BYTES_FMT(x->dc));
        return false;
    }
    return true;
}

/* A recovery loses the changes that only absent members know. False after a refusal. */
static bool check_others_are_up(struct removal *x)
{
    const struct view *v = control_view(x->c);
    for (uint32_t i = 0; i < v->members_count; i++) {
        const struct member *m = &v->members[i];
        char address[ADDRESS_TEXT_MAX];
        if (m->up || m->is_dead || bytes_equal(m->dc, x->dc))
            continue;
        address_format(m->internode, address);
        admin_refuse(x->r, 409,
                     "the metadata log has to be recovered, and %s of datacenter %.*s is down too: "
                     "start it, or use --force",
                     address, BYTES_FMT(m->dc));
        return false;
    }
    return true;
}

/* --- Steps ------------------------------------------------------------------------------------ */

/* shown: go by the replication that was asked for, not by the one in force. */
static const struct keyspace *next_keyspace(const struct removal *x, bool shown)
{
    const struct keyspace *ks;
    for (size_t i = 0; (ks = schema_next_keyspace(x->s->schema, &i));)
        if (is_to_be_altered(shown ? keyspace_shown_replication(ks) : &ks->replication, x->dc))
            return ks;
    return NULL;
}

/* removed: also one whose removal needs nothing more from this command. */
static const struct metadata_member *next_member(const struct removal *x, bool removed)
{
    for (uint32_t i = 0; i < x->s->members_count; i++) {
        const struct metadata_member *m = &x->s->members[i];
        const struct change *change = change_of_member(&x->s->changes, m->number);
        bool is_removed = change && change_dead(change) == m->number && change->loss_accepted;
        if (bytes_equal(m->dc, x->dc) && (removed || !is_removed))
            return m;
    }
    return NULL;
}

static bool is_followed(const struct removal *x)
{
    const struct keyspace *ks;
    for (size_t i = 0; (ks = schema_next_keyspace(x->s->schema, &i));)
        if (keyspace_follows_members(ks) && has_replicas_in(&ks->replication, x->dc))
            return false;
    return true;
}

static bool is_other(const void *removal, struct bytes dc)
{
    return !bytes_equal(dc, ((const struct removal *)removal)->dc);
}

static void alter(struct removal *x, const struct keyspace *ks)
{
    struct buf text = buf_in(&x->r->arena);
    buf_printf(&text, "ALTER KEYSPACE \"%.*s\"", BYTES_FMT(ks->name));
    replication_put_kept(keyspace_shown_replication(ks), is_other, x, &text);
    uint32_t asked = control_asked(x->c)->count;
    if (control_ask_statement(x->c, x->r->admin->now, buf_bytes(&text)))
        answer_step(x, "ask", json_of(buf_bytes(&text)), asked);
    else
        answer_step(x, "wait", NULL, asked);
}

static void remove_node(struct removal *x, const struct metadata_member *m)
{
    const struct member *known = view_member(control_view(x->c), m->number);
    struct buf text = buf_in(&x->r->arena);
    char address[ADDRESS_TEXT_MAX];
    buf_put_str(&text, "Removing node ");
    uuid_print(m->host_id.b, &text);
    if (known && !address_is_none(known->internode)) {
        address_format(known->internode, address);
        buf_printf(&text, " (%s)", address);
    }
    uint32_t asked = control_asked(x->c)->count;
    member_ask_removal(x->c, x->r->admin->now, m, true);
    answer_step(x, "ask", json_of(buf_bytes(&text)), asked);
}

/* dc=; force=: also if rows have no replica elsewhere, or other nodes are down during a recovery.
 * Answers {"step", "text": what the step does, or null, "asked": as GET moves tells before the step
 * is over}. The steps: "recover": the caller is to POST metadata_recover; "ask": a change was
 * proposed; "wait": changes are under way; "done": nothing is left of the datacenter. */
void route_removedatacenter(struct admin_request *r)
{
    struct control *c = r->admin->control;
    const char *dc = admin_text(r, "dc");
    if (dc == NULL) {
        admin_refuse(r, 400, "dc (the name of the datacenter) is required");
        return;
    }
    struct removal x = {r, c, metadata_current(control_metadata(c)), bytes_str(dc)};
    const struct keyspace *ks = next_keyspace(&x, true);
    const struct metadata_member *m = next_member(&x, false);
    bool force = admin_flag(r, "force");
    if (ks == NULL && m == NULL) {
        bool waits = next_keyspace(&x, false) || next_member(&x, true) || !is_followed(&x);
        answer_step(&x, waits ? "wait" : "done", NULL, control_asked(c)->count);
        return;
    }
    if (!check_nodes(&x) || (!force && !check_rows(&x)))
        return;
    if (members_voters_up(c) <= x.s->voters_count / 2) {
        if (force || check_others_are_up(&x))
            answer_step(&x, "recover", NULL, control_asked(c)->count);
    } else if (ks) {
        alter(&x, ks);
    } else {
        remove_node(&x, m);
    }
}
