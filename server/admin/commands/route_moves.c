/* Members that leave, move, are removed, or do not get in: nodetool's decommission, move,
 * removenode and assassinate, and the commands that abort a change. Each is proposed to the
 * metadata log, and GET moves tells what becomes of it. node_states.c has checked the node's own
 * state. The other checks follow Cassandra's StorageService. */
#include "cql/schema/automatic_replication.h"
#include "server/admin/route_tools.h"

#include "server/admin/members.h"
#include "server/cluster/metadata/change.h"

/* --- What there is ---------------------------------------------------------------------------- */

static const char *kind_name(enum change_kind kind)
{
    static const char *const names[] = {[CHANGE_JOIN] = "JOIN",     [CHANGE_LEAVE] = "LEAVE",
                                        [CHANGE_REMOVE] = "REMOVE", [CHANGE_REPLACE] = "REPLACE",
                                        [CHANGE_PLACE] = "PLACE",   [CHANGE_CATCH_UP] = "CATCH_UP",
                                        [CHANGE_MOVE] = "MOVE"};
    return names[kind];
}

static const char *step_name(enum change_step step)
{
    return step == CHANGE_COPY ? "COPY" : step == CHANGE_BOTH ? "BOTH" : "WAITING";
}

static json_t *address_of(const struct control *c, member_number number)
{
    const struct member *m = view_member(control_view(c), number);
    return m ? json_of_address(m->internode) : json_null();
}

static json_t *change_json(const struct control *c, const struct change *x)
{
    const struct metadata_member *m =
        metadata_state_member(metadata_current(control_metadata(c)), x->member);
    const struct metadata_member *goes =
        metadata_state_member(metadata_current(control_metadata(c)), change_goes(x));
    return json_pack("{s:o,s:s,s:o,s:o,s:o,s:o,s:b,s:b}", "id",
                     json_sprintf("%llu", (unsigned long long)x->id), "kind", kind_name(x->kind),
                     "host_id", m ? json_of_uuid(&m->host_id) : json_null(), "address",
                     address_of(c, x->member), "replaces", address_of(c, x->other), "token",
                     goes ? json_sprintf("%lld", (long long)goes->tokens[0].value) : json_null(),
                     "planned", (int)x->is_planned, "loss_accepted", (int)x->loss_accepted);
}

/* The nodes that have not done their part of the step yet. */
static json_t *waits_for(const struct control *c, const struct metadata_state *s)
{
    json_t *list = json_array();
    for (uint32_t i = 0; s->changes.step != CHANGE_WAITING && i < s->members_count; i++) {
        const struct metadata_member *m = &s->members[i];
        struct bytes said = gossip_value(control_gossip(c), &m->host_id, GOSSIP_MOVES);
        const struct change *x = change_of_member(&s->changes, m->number);
        if ((x && change_dead(x) == m->number) ||
            change_passes_over(&s->changes.passed, m->number) ||
            (said.n == 16 && load_be64(said.p) == s->changes.step_epoch))
            continue;
        json_array_append_new(list, address_of(c, m->number));
    }
    return list;
}

/* The keyspaces whose replication is not yet what ALTER KEYSPACE has asked for. */
static json_t *being_placed(const struct schema *s)
{
    json_t *list = json_array();
    const struct keyspace *ks;
    for (size_t i = 0; (ks = schema_next_keyspace(s, &i));)
        if (ks->asked.options.count)
            json_array_append_new(list, json_of(ks->name));
    return list;
}

/* Returns why the new replication cannot take effect for now, or null. */
static json_t *placing_obstacle(struct admin_request *r)
{
    struct control *c = r->admin->control;
    struct buf text = buf_in(&r->arena);
    const char *action = NULL;
    if (control_view(c)->has_down || !gossip_is_enabled(control_gossip(c)))
        places_progress(c, &text, &action);
    return action ? json_sprintf("%.*s. %s", BYTES_FMT(buf_bytes(&text)), action) : json_null();
}

/* True while this node has ranges to get: it joins, has missed some, or rebuilds a shard. */
static bool lacks_ranges(const struct control *c)
{
    const struct member *self = view_self(control_view(c));
    return self == NULL || self->is_joining || self->lacks == LACKS_ROWS ||
           owed_has(&control_view(c)->missed, &self->host_id);
}

/* {"step": "WAITING", "COPY" or "BOTH", "changes": [{"id": text, "kind", "host_id", "address",
 * "replaces", "token": the first of who goes, "planned", "loss_accepted"}], "waits_for":
 * ["ip:port"], "leaves", "left": whether this node is about to leave, or has, "asked": how many
 * requests to change the members are over since the start, "done": whether the last one was,
 * "outcome": its words, "placing": [keyspaces], "lacks_ranges", "has_down": whether a member is,
 * "placing_obstacle": text or null, "moves_to": the token to which this node is moving, or null} */
void route_moves(struct admin_request *r)
{
    const struct control *c = r->admin->control;
    const struct metadata_state *s = metadata_current(control_metadata(c));
    if (s == NULL) {
        admin_refuse(r, 503, "this node has not joined the cluster yet");
        return;
    }
    json_t *changes = json_array();
    for (uint8_t i = 0; i < s->changes.count; i++)
        json_array_append_new(changes, change_json(c, &s->changes.items[i]));
    const struct change *own = change_of_member(&s->changes, metadata_self(control_metadata(c)));
    json_t *target = own && own->kind == CHANGE_MOVE
                         ? json_sprintf("%lld", (long long)own->token.value)
                         : json_null();
    admin_answer(r, json_pack("{s:s,s:o,s:o,s:b,s:b,s:I,s:b,s:o,s:o,s:b,s:b,s:o,s:o}", "step",
                              step_name(s->changes.step), "changes", changes, "waits_for",
                              waits_for(c, s), "leaves", (int)(own && own->kind == CHANGE_LEAVE),
                              "left", (int)control_has_left(c), "asked",
                              (json_int_t)control_asked(c)->count, "done",
                              (int)(control_asked(c)->err == OK), "outcome",
                              json_of(buf_bytes(&control_asked(c)->text)), "placing",
                              being_placed(control_view(c)->schema), "lacks_ranges",
                              (int)lacks_ranges(c), "has_down", (int)control_view(c)->has_down,
                              "placing_obstacle", placing_obstacle(r), "moves_to", target));
}

/* --- What is asked for ------------------------------------------------------------------------ */

static const struct metadata_state *state_of(const struct admin_request *r)
{
    return metadata_current(control_metadata(r->admin->control));
}

static const struct metadata_member *self_of(const struct admin_request *r)
{
    return metadata_state_member(state_of(r), metadata_self(control_metadata(r->admin->control)));
}

/* Returns {"asked": as GET moves tells before the next request is over, "host_id": of whom it is
 * about}. It is called before that request, after which the state may be another. */
static json_t *asked_json(const struct control *c, const struct metadata_member *m)
{
    return json_pack("{s:I,s:o}", "asked", (json_int_t)control_asked(c)->count, "host_id",
                     json_of_uuid(&m->host_id));
}

static void ask_for_change(struct admin_request *r, enum metadata_kind kind, const struct change *x,
                           const struct metadata_member *m)
{
    json_t *answer = asked_json(r->admin->control, m);
    /* A node whose own bootstrap is cancelled exits, and cannot report the outcome. */
    if (kind == METADATA_CANCEL && change_has_new(x) && m == self_of(r))
        json_object_set_new(answer, "stops", json_true());
    control_ask(r->admin->control, r->admin->now, kind, x);
    admin_answer(r, answer);
}

static int count_staying(const struct metadata_state *s)
{
    int n = 0;
    for (uint32_t i = 0; i < s->members_count; i++)
        n += change_keeps_member(&s->changes, s->members[i].number);
    return n;
}

/* False after a refusal: without this node, a keyspace would have fewer replicas than the last
 * ALTER KEYSPACE has asked for. Keyspaces that follow the members do not count. */
static bool check_factors(struct admin_request *r, const struct metadata_state *s)
{
    const struct keyspace *ks;
    for (size_t i = 0; (ks = schema_next_keyspace(s->schema, &i));) {
        const struct replication *x = keyspace_shown_replication(ks);
        if (ks->is_virtual || ks->is_system)
            continue;
        struct metadata_supply left = metadata_supply_without(s, x, self_of(r));
        if (left.nodes >= left.factor || automatic_replication_of(ks))
            continue;
        admin_refuse(r, 409,
                     "Not enough live nodes to maintain replication factor in keyspace %.*s (RF = "
                     "%d, N = %d). Perform a forceful decommission to ignore.",
                     BYTES_FMT(ks->name), left.factor, left.nodes + 1);
        return false;
    }
    return true;
}

/* False after a refusal: what others would get does not fit on the disk of one of them. */
static bool check_room(struct admin_request *r, const struct metadata_member *gone,
                       const char *advice)
{
    struct arena a;
    arena_init(&a, 256);
    struct fail fail = {.arena = &a};
    bool fits = metadata_check_room_without(control_metadata(r->admin->control), gone, &fail) == OK;
    if (!fits)
        admin_refuse(r, 409, "%.*s%s", BYTES_FMT(fail.message), advice);
    arena_free(&a);
    return fits;
}

/* force=: also when keyspaces then have fewer replicas than they ask for, or disks are too small */
void route_decommission(struct admin_request *r)
{
    const struct metadata_state *s = state_of(r);
    const struct metadata_member *self = self_of(r);
    const struct change *x = change_of_member(&s->changes, self->number);
    if (x == NULL && count_staying(s) < 2) {
        admin_refuse(r, 409, "no other normal nodes in the ring; decommission would be pointless");
        return;
    }
    if (x == NULL && !admin_flag(r, "force") &&
        (!check_factors(r, s) ||
         !check_room(r, self, " Perform a forceful decommission to ignore.")))
        return;
    ask_for_change(r, METADATA_CHANGE,
                   &(struct change){.kind = CHANGE_LEAVE, .member = self->number}, self);
}

/* token=: this node's new token. The metadata log checks that it is free. */
void route_move(struct admin_request *r)
{
    const struct metadata_member *self = self_of(r);
    const struct change *own = change_of_member(&state_of(r)->changes, self->number);
    struct change move = {.kind = CHANGE_MOVE, .member = self->number};
    if (!admin_number(r, "token", 0, INT64_MIN, INT64_MAX, &move.token.value))
        return;
    if (admin_text(r, "token") == NULL)
        admin_refuse(r, 400, "token (the node's new token) is required");
    else if (own && own->kind == CHANGE_MOVE && own->token.value != move.token.value)
        admin_refuse(r, 409,
                     "this node is moving to token %lld: wait for that, or run nodetool abortmove",
                     (long long)own->token.value);
    else if (self->tokens_count == 1 && self->tokens[0].value == move.token.value)
        admin_refuse(r, 409, "target token %lld is already owned by this node",
                     (long long)move.token.value);
    else
        ask_for_change(r, METADATA_CHANGE, &move, self);
}

static bool is_alive(const struct control *c, const struct metadata_member *m)
{
    return gossip_is_up(control_gossip(c), &m->host_id);
}

static void remove_member(struct admin_request *r, const struct metadata_member *m,
                          bool accept_loss)
{
    json_t *answer = asked_json(r->admin->control, m);
    member_ask_removal(r->admin->control, r->admin->now, m, accept_loss);
    admin_answer(r, answer);
}

/* host_id=: the member, which must be dead */
void route_removenode(struct admin_request *r)
{
    const struct metadata_state *s = state_of(r);
    const char *text = admin_text(r, "host_id");
    struct uuid id;
    if (text == NULL || !uuid_parse(bytes_str(text), id.b)) {
        admin_refuse(r, 400, "Invalid UUID string: %s", text ? text : "");
        return;
    }
    const struct control *c = r->admin->control;
    const struct metadata_member *m = metadata_state_member_by_id(s, &id);
    if (m == NULL) {
        admin_refuse(r, 404, "Host ID not found.");
    } else if (m->number == metadata_self(control_metadata(c))) {
        admin_refuse(r, 409, "Cannot remove self");
    } else if (is_alive(c, m)) {
        char address[ADDRESS_TEXT_MAX];
        address_format(gossip_address(control_gossip(c), &m->host_id), address);
        admin_refuse(r, 409,
                     "Node /%s is alive and owns this ID. Use decommission command to remove it "
                     "from the ring",
                     address);
    } else if (change_of_member(&s->changes, m->number) || check_room(r, m, "")) {
        remove_member(r, m, false);
    }
}

/* What only the nodes had that are being removed is given up: one by one. {"asked": null} if there
 * is none. */
void route_removenode_force(struct admin_request *r)
{
    const struct metadata_state *s = state_of(r);
    for (uint8_t i = 0; i < s->changes.count; i++) {
        const struct change *x = &s->changes.items[i];
        if (change_dead(x) == MEMBER_NONE || x->loss_accepted)
            continue;
        ask_for_change(r, METADATA_ACCEPT_LOSS, x, metadata_state_member(s, change_dead(x)));
        return;
    }
    admin_answer(r, json_pack("{s:n}", "asked"));
}

static bool has_address(const struct control *c, const struct metadata_member *m, const char *text)
{
    const struct member *known = view_member(control_view(c), m->number);
    json_t *ip =
        json_of_ip(known ? known->internode : gossip_address(control_gossip(c), &m->host_id));
    const char *own = json_string_value(ip);
    bool same = own && strcmp(own, text) == 0;
    json_decref(ip);
    return same;
}

/* Returns the member of that address or host id; the newest, as a node may have come anew. */
static const struct metadata_member *find(const struct control *c, const struct metadata_state *s,
                                          const char *text)
{
    struct uuid id;
    if (uuid_parse(bytes_str(text), id.b))
        return metadata_state_member_by_id(s, &id);
    for (uint32_t i = s->members_count; i-- > 0;)
        if (has_address(c, &s->members[i], text))
            return &s->members[i];
    return NULL;
}

/* address=: its part goes to others at once, and what only it had is lost */
void route_assassinate(struct admin_request *r)
{
    const struct metadata_state *s = state_of(r);
    const char *text = admin_text(r, "address");
    const struct control *c = r->admin->control;
    const struct metadata_member *m = text ? find(c, s, text) : NULL;
    if (m == NULL)
        admin_refuse(r, 404, "%s is not a member of this cluster", text ? text : "");
    else if (m->number == metadata_self(control_metadata(c)))
        admin_refuse(r, 409, "Cannot remove self");
    else if (is_alive(c, m))
        admin_refuse(r, 409, "Endpoint still alive: /%s", text);
    else
        remove_member(r, m, true);
}

/* node=: address or host id; none: this node. CHANGE_JOIN stands for replacements too. */
static void cancel(struct admin_request *r, enum change_kind kind, const char *doing)
{
    const struct metadata_state *s = state_of(r);
    const char *text = admin_text(r, "node");
    const struct control *c = r->admin->control;
    const struct metadata_member *m = text ? find(c, s, text) : self_of(r);
    const struct change *x = m ? change_of_member(&s->changes, m->number) : NULL;
    if (x && x->member == m->number && (change_has_new(x) ? CHANGE_JOIN : x->kind) == kind)
        ask_for_change(r, METADATA_CANCEL, x, m);
    else
        admin_refuse(r, 409, "%s is not %s", text ? text : "This node", doing);
}

void route_abortbootstrap(struct admin_request *r)
{
    cancel(r, CHANGE_JOIN, "joining the cluster");
}

void route_abortdecommission(struct admin_request *r)
{
    cancel(r, CHANGE_LEAVE, "leaving the cluster");
}

void route_abortmove(struct admin_request *r)
{
    cancel(r, CHANGE_MOVE, "moving to another token");
}
