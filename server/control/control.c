/* See control.h. */
#include "server/control/control_priv.h"
#include "server/shard/admin_call.h"

#include <stdlib.h>

enum {
    METADATA_REQUEST_US = 2 * 1000 * 1000,
    TIME_US = 200 * 1000, /* between two judgements of the clocks */
    /* a member that not all peers answer serves after so long with what it knows */
    ALONE_US = 2 * 1000 * 1000,
    BEHIND_US = 1000 * 1000, /* between two looks at who is ahead */
    VALUES_US = 100 * 1000,  /* new values of a large cluster's members come into one view */
};

/* A request about the log, on its way. */
struct question {
    uint64_t id;
    struct message_bytes message;
};

/* One that a peer asked, answered later. */
struct later {
    struct list link;
    uint64_t id;
    struct message_bytes *m;
};

bool control_is_self(const struct control *c, const struct uuid *host_id)
{
    return uuid_equal(host_id, &c->node->host_id);
}

uint64_t control_peer_epoch(const struct control *c, const struct uuid *host_id)
{
    struct bytes v = gossip_value(c->gossip, host_id, GOSSIP_EPOCH);
    return v.n == 8 ? load_be64(v.p) : 0;
}

bool control_is_large(const struct control *c)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    return s && s->members_count > MEMBERS_FEW;
}

static bool is_alone(const struct control *c)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    return s && s->members_count == 1;
}

/* --- Start ------------------------------------------------------------------------------------ */

static void announce_address(struct control *c, enum gossip_key key, struct address a)
{
    struct buf b = {0};
    gossip_put_address(&b, a);
    gossip_announce(c->gossip, key, buf_bytes(&b));
    buf_free(&b);
}

void control_announce_status(struct control *c)
{
    gossip_announce(c->gossip, GOSSIP_STATUS,
                    bytes_str(control_is_ready(c) ? "NORMAL" : "JOINING"));
    gossip_announce(c->gossip, GOSSIP_RPC_READY,
                    bytes_str(control_refuses(c, REFUSAL_CLOSED | REFUSAL_STUCK) ? "0" : "1"));
}

static void announce_features(struct control *c)
{
    uint8_t value[2];
    store_be16(value, FEATURES_KNOWN);
    gossip_announce(c->gossip, GOSSIP_FEATURES, bytes_of(value, sizeof value));
}

static void announce_shards(struct control *c)
{
    uint8_t value[3] = {[2] = c->node->topology.ignore_msb};
    store_be16(value, c->node->topology.shards);
    gossip_announce(c->gossip, GOSSIP_SHARDS, bytes_of(value, sizeof value));
}

static void announce_bytes(struct control *c, enum gossip_key key, uint64_t bytes)
{
    uint8_t value[8];
    store_be64(value, bytes);
    gossip_announce(c->gossip, key, bytes_of(value, sizeof value));
}

static void start_gossip(struct control *c, struct now now)
{
    const struct node *n = c->node;
    struct address *last = xcalloc(c->peers_count + 1, sizeof *last);
    for (uint32_t i = 0; i < c->peers_count; i++)
        last[i] = c->peers[i].internode;
    struct gossip_options o = {
        .host_id = n->host_id,
        .generation = c->options.generation,
        .address = n->internode,
        .seeds = c->options.seeds,
        .seeds_count = c->options.seeds_count,
        .last = last,
        .last_count = c->peers_count,
        .interval_us = c->options.gossip_interval_us,
        .phi_threshold = c->options.phi_threshold,
        .silent_us_max = 10 * 1000 * 1000,
        .seed = prng_u64(&c->random),
    };
    c->gossip = gossip_new(&o, now);
    free(last);
    announce_address(c, GOSSIP_NATIVE_ADDRESS, n->native);
    gossip_announce(c->gossip, GOSSIP_DC, n->data_center);
    gossip_announce(c->gossip, GOSSIP_RACK, n->rack);
    gossip_announce(c->gossip, GOSSIP_RELEASE_VERSION, n->release_version);
    if (n->product_version.n)
        gossip_announce(c->gossip, GOSSIP_VERSION, n->product_version);
    if (!address_is_none(c->options.private_address))
        announce_address(c, GOSSIP_PRIVATE_ADDRESS, c->options.private_address);
    if (c->options.holds_features)
        gossip_announce(c->gossip, GOSSIP_HOLDS_FORMATS, bytes_str("1"));
    gossip_announce(c->gossip, GOSSIP_CLUSTER_NAME, n->cluster_name);
    announce_bytes(c, GOSSIP_ROOM, c->options.free_bytes);
    announce_features(c);
    announce_shards(c);
    trust_announce(c);
    control_announce_status(c);
}

static err_t start_metadata(struct control *c, struct schema *schema, struct fail *fail)
{
    struct metadata_options o = {
        .host_id = c->node->host_id,
        .cluster_name = c->node->cluster_name,
        .may_rename = c->options.clones,
        .seed = prng_u64(&c->random),
        .attempt_us = 1000 * 1000,
        .proposal_us = 10 * 1000 * 1000,
        .voter_down_us = 600ll * 1000 * 1000,
        .persist = c->options.persist,
        .persist_ctx = c->options.ctx,
        .features = FEATURES_KNOWN,
        .barred_marks = metadata_barred_marks,
        .keep_features = c->options.keep_features,
        .holds_features = c->options.holds_features,
        .takes_snapshots = c->options.takes_snapshots,
        .now = c->now,
    };
    return metadata_open(&o, c->options.load, c->options.ctx, schema, &c->metadata, fail);
}

/* Replicas were placed by what it said when it joined. */
static err_t check_place(const struct control *c, struct fail *fail)
{
    const struct node *n = c->node;
    const struct metadata_member *m =
        metadata_state_member_by_id(metadata_current(c->metadata), &n->host_id);
    if (!bytes_equal(m->dc, n->data_center))
        return fail_set(fail, ERR_CONFIG,
                        "the datacenter of this node, \"%.*s\", is not the one that it joined "
                        "with, \"%.*s\": set data_center to the original value",
                        BYTES_FMT(n->data_center), BYTES_FMT(m->dc));
    if (!bytes_equal(m->rack, n->rack))
        return fail_set(fail, ERR_CONFIG,
                        "the rack of this node, \"%.*s\", is not the one that it joined with, "
                        "\"%.*s\": set rack to the original value",
                        BYTES_FMT(n->rack), BYTES_FMT(m->rack));
    return OK;
}

static err_t enter_cluster(struct control *c, bool has_schema, struct fail *fail)
{
    c->is_back = metadata_current(c->metadata) != NULL && metadata_self(c->metadata) != MEMBER_NONE;
    return c->is_back ? check_place(c, fail) : found_or_join(c, has_schema, fail);
}

static void handle_machines(struct control *c);
static void compare_roles(struct control *c);

struct control *control_new(void)
{
    return xcalloc(1, sizeof(struct control));
}

err_t control_init(struct control *c, const struct control_options *o, struct schema *schema,
                   struct now now, struct fail *fail)
{
    *c = (struct control){.node = o->node, .options = *o, .started = now.mono, .now = now};
    c->truncate_timeout_us = o->node->limits.truncate_timeout_us;
    c->trust = o->trust;
    c->refusals = REFUSAL_CLOSED;
    common_time_init(&c->time, now);
    list_init(&c->changes);
    list_init(&c->answers);
    list_init(&c->hint_reports);
    list_init(&c->room_questions);
    prng_init(&c->random, o->seed);
    c->timeuuid.clock_seq_node = (prng_u64(&c->random) & 0x3fffffffffffffff) | 0x8000010000000000;
    TRY(moves_check_left(c, fail));
    TRY(start_metadata(c, schema, fail));
    c->has_restarted = metadata_current(c->metadata) != NULL;
    TRY(identity_load(c, fail));
    peers_load(c);
    missed_load(c);
    start_gossip(c, now);
    c->messages = xcalloc((size_t)o->node->topology.shards + o->lanes, sizeof *c->messages);
    if (o->sends_pulses)
        pulses_init(&c->pulses, o->lanes - 1u, o->node->job_threads, now.mono);
    TRY(enter_cluster(c, schema != NULL, fail));
    handle_machines(c);
    if (o->check_access)
        TRY(o->check_access(o->access_ctx, metadata_current(c->metadata), &c->options.superuser,
                            fail));
    compare_roles(c);
    control_make_view(c, metadata_current(c->metadata));
    c->served_epoch = c->shown_epoch = c->view->epoch; /* shards and lanes begin with it */
    c->floor.has_no_shards = control_awaits_floor(c);
    control_settle(c);
    return OK;
}

void control_go_online(struct control *c, struct now now)
{
    c->now = now;
    c->started = now.mono;
    c->floor.has_no_shards = false;
    c->losses.wait_ends.us = 0;
}

void control_free(struct control *c)
{
    if (c == NULL)
        return;
    change_free_own(c, &c->superuser); /* no client waits for these changes */
    change_free_own(c, &c->replicas.proposal);
    change_free_own(c, &c->migrations.proposal);
    change_free_own(c, &c->statement);
    expiry_free(c);
    room_free(c);
    ensure(control_is_idle(c));
    list_for_each_safe(it, tmp, &c->answers) free(container_of(it, struct later, link));
    losses_free(c);
    metadata_free(c->metadata);
    gossip_free(c->gossip);
    if (c->told)
        view_unref(c->told);
    if (c->view)
        view_unref(c->view);
    buf_free(&c->failed);
    node_events_free(&c->log);
    hint_log_free(c);
    pulses_free(&c->pulses);
    buf_free(&c->recovered.text);
    buf_free(&c->asked.text);
    free(c->events);
    free(c->keeps);
    missed_free(c);
    free(c->lacks);
    common_time_free(&c->time);
    free(c->peers);
    free(c->new_seeds);
    free(c->messages);
    free(c);
}

/* --- Publishing ------------------------------------------------------------------------------- */

static void send_view(struct control *c, uint32_t i, uint16_t to)
{
    c->messages[i] = (struct message_view){
        .head = {.from = ENDPOINT_CONTROL, .to = to, .verb = VERB_VIEW, .needs_reply = true},
        .view = c->view,
        .events = c->events,
        .events_count = c->events_count,
    };
    losses_put(c, &c->messages[i]);
    message_push(&c->out, &c->messages[i].head);
}

static bool prepare_view(struct control *c)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    err_t err = losses_prepare_view(c, s ? s->epoch : 0);
    if (err != OK && !c->losses.has_failed)
        control_log(c, EVENT_CLUSTER, EVENT_WARN,
                    "the node's state cannot be written (%s): until it can, this node keeps its "
                    "present view of the cluster",
                    err_name(err));
    c->losses.has_failed = err != OK;
    return err == OK;
}

/* A schema that loses tables makes the shards flush, which must not begin after their drain. */
static bool is_left_to_next_start(const struct control *c)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    if (!c->is_shut_down || control_delays_drain(c) || s == NULL)
        return false;
    struct schema_changes changes = schema_changes(c->view->schema, s->schema);
    for (const struct table *was, *is; schema_next_change(&changes, &was, &is);)
        if (was && table_is_lost(was, is))
            return true;
    return false;
}

static void maybe_publish(struct control *c)
{
    if (!c->view_is_old || c->pending || is_left_to_next_start(c) || losses_hold_view(c) ||
        !prepare_view(c))
        return;
    control_make_view(c, metadata_current(c->metadata));
    uint32_t shards = c->node->topology.shards, n = 0;
    for (uint32_t i = 0; i < c->options.lanes; i++) /* lanes first: they check epochs */
        send_view(c, n++, (uint16_t)(ENDPOINT_LANE + i));
    for (uint32_t i = 0; i < shards; i++)
        send_view(c, n++, (uint16_t)i);
    c->pending = n;
}

static void announce_served(struct control *c)
{
    uint8_t epoch[8];
    store_be64(epoch, c->served_epoch);
    gossip_announce(c->gossip, GOSSIP_EPOCH, bytes_of(epoch, 8));
    c->announced_schema = *view_schema_version(c->view);
    gossip_announce(c->gossip, GOSSIP_SCHEMA, bytes_of(c->announced_schema.b, 16));
}

static void handle_view_reply(struct control *c)
{
    ensure(c->pending > 0);
    if (--c->pending)
        return;
    const struct metadata_loss *awaited = losses_awaited(c);
    uint64_t epoch = c->shown_epoch = c->view->epoch;
    if (awaited && awaited->before->epoch < epoch)
        epoch = awaited->before->epoch;
    bool fresh =
        c->served_epoch < epoch || !uuid_equal(&c->announced_schema, view_schema_version(c->view));
    if (c->served_epoch < epoch)
        c->served_epoch = epoch;
    if (fresh)
        announce_served(c);
}

/* --- Readiness -------------------------------------------------------------------------------- */

/* Every living member's epoch is served here too. *wait: there is none besides this one, or one of
 * them will be heard from in a moment. */
static bool has_caught_up(const struct control *c, bool *wait)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    bool anyone = false, awaited = false;
    for (uint32_t i = 0; i < s->members_count; i++) {
        const struct uuid *id = &s->members[i].host_id;
        if (control_is_self(c, id) || !control_is_up(c, id))
            continue;
        anyone = true;
        awaited |= gossip_is_awaited(c->gossip, id);
        if (control_peer_epoch(c, id) > c->served_epoch)
            return false;
    }
    *wait = !anyone || awaited;
    return true;
}

bool control_roles_are_unsure(const struct control *c)
{
    return c->node->access.authenticates && c->is_back && !c->trusts_roles;
}

void control_accept_roles(struct control *c, struct now now)
{
    c->now = now;
    c->view_is_old |= control_roles_are_unsure(c);
    c->trusts_roles = true;
    control_settle(c);
}

/* The only member of a datacenter does not wait, because its clients have no other node. */
static void compare_roles(struct control *c)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    bool has_neighbour = false, has_heard = false;
    if (!control_roles_are_unsure(c))
        return;
    for (const struct metadata_member *m = s->members; m < s->members + s->members_count; m++) {
        if (control_is_self(c, &m->host_id))
            continue;
        uint64_t epoch = control_is_up(c, &m->host_id) ? control_peer_epoch(c, &m->host_id) : 0;
        if (epoch > s->epoch)
            return;
        has_heard |= epoch != 0;
        has_neighbour |= bytes_equal(m->dc, c->node->data_center) &&
                         change_counts_before(&s->changes, m->number);
    }
    c->trusts_roles = has_heard || !has_neighbour;
    c->view_is_old |= c->trusts_roles;
}

static bool is_joining(const struct control *c)
{
    return !change_counts_before(&metadata_current(c->metadata)->changes,
                                 metadata_self(c->metadata));
}

/* A node without an authenticator would enforce nothing that the roles say. One that is running
 * goes on, so that roles can be prepared before authentication is turned on. */
static void refuse_open_start(struct control *c)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    if (c->stage == STAGE_STARTING && c->node->access.is_open_by_default && s && s->access &&
        c->failed.n == 0)
        buf_put_str(&c->failed,
                    "the cluster has roles, but this node would give every client full access: set "
                    "authenticator to PasswordAuthenticator, or to AllowAllAuthenticator if that "
                    "is intended");
}

static void maybe_ready(struct control *c)
{
    if (c->failed.n || c->stage != STAGE_STARTING || metadata_current(c->metadata) == NULL ||
        metadata_self(c->metadata) == MEMBER_NONE || view_self(c->view) == NULL || c->pending ||
        c->view_is_old || is_joining(c) || superuser_is_awaited(c) || rounds_are_awaited(c) ||
        !identity_is_settled(c) || losses_awaited(c))
        return;
    bool wait = false;
    if (!is_alone(c) && !has_caught_up(c, &wait))
        return;
    wait |= common_time_is_disputed(&c->time, c->now.mono); /* more members may decide it */
    wait |= control_roles_are_unsure(c);
    if (wait && c->now.mono.us < c->started.us + ALONE_US)
        return;
    if (!metadata_marks_are_checked(c->metadata))
        return;
    if (moves_is_removed(c))
        return; /* it stops as soon as the others confirm it */
    control_enter(c, STAGE_READY);
    c->view_is_old |= c->view->changes.time_is_unsure;
    identity_keep(c);
    control_announce_status(c);
    announce_served(c);
}

/* An operator has declared this node dead, and its living peers say the same. */
static void maybe_give_up(struct control *c)
{
    bool wait;
    if (c->failed.n || c->pending || !moves_is_removed(c) || !has_caught_up(c, &wait) || wait)
        return;
    buf_put_str(&c->failed, "this node is being removed from the cluster because it was considered "
                            "dead: start it with an empty directory to join again");
}

/* --- What the machines say -------------------------------------------------------------------- */

static void address_message(const struct control *c, struct message_bytes *m, struct address to)
{
    const struct uuid *id = gossip_shares_with(c->gossip, to);
    m->to_address = to;
    if (id)
        m->shares_with = *id;
}

struct message_bytes *control_gossip_message(const struct control *c, struct address to)
{
    struct message_bytes *m = xcalloc(1, sizeof *m);
    m->head = (struct message){.from = ENDPOINT_CONTROL,
                               .to = ENDPOINT_CONTROL,
                               .node = NODE_BY_ADDRESS,
                               .verb = VERB_GOSSIP,
                               .deadline = {c->now.mono.us + METADATA_REQUEST_US}};
    address_message(c, m, to);
    return m;
}

static void send_gossip(struct control *c)
{
    struct gossip_send s;
    while (gossip_next_send(c->gossip, &s)) {
        if (c->identity.is_checking)
            continue;
        struct message_bytes *m = control_gossip_message(c, s.to);
        buf_be64(&m->request, (uint64_t)(c->now.mono.us + c->time.system_us));
        buf_put_bytes(&m->request, s.message);
        message_push(&c->out, &m->head);
    }
}

static void send_questions(struct control *c)
{
    struct metadata_send s;
    if (metadata_current(c->metadata) == NULL && !found_may_ask(c))
        return;
    while (metadata_next_send(c->metadata, &s)) {
        struct question *q = xcalloc(1, sizeof *q);
        q->id = s.id;
        q->message.head = (struct message){.from = ENDPOINT_CONTROL,
                                           .to = ENDPOINT_CONTROL,
                                           .node = NODE_BY_ADDRESS,
                                           .verb = VERB_METADATA,
                                           .needs_reply = true,
                                           .deadline = s.deadline};
        address_message(c, &q->message, s.to);
        buf_put_bytes(&q->message.request, s.request);
        message_push(&c->out, &q->message.head);
    }
}

static uint64_t bytes_told(const struct control *c, const struct uuid *id, enum gossip_key key)
{
    struct bytes b = gossip_value(c->gossip, id, key);
    return b.n == 8 ? load_be64(b.p) : 0;
}

static void tell_room(struct control *c, const struct uuid *id)
{
    metadata_set_room(c->metadata, id, bytes_told(c, id, GOSSIP_LOAD),
                      bytes_told(c, id, GOSSIP_ROOM));
}

void control_tell_room(struct control *c, uint64_t stored_bytes, uint64_t free_bytes)
{
    announce_bytes(c, GOSSIP_LOAD, stored_bytes);
    announce_bytes(c, GOSSIP_ROOM, free_bytes);
    metadata_set_room(c->metadata, &c->node->host_id, stored_bytes, free_bytes);
}

void control_tell_disk(struct control *c, enum disk_usage usage)
{
    uint8_t value = (uint8_t)usage;
    if (c->disk == usage)
        return;
    c->disk = usage;
    c->view_is_old = true;
    gossip_announce(c->gossip, GOSSIP_DISK, bytes_of(&value, 1));
}

struct address control_route_to(const struct control *c, const struct uuid *id)
{
    struct bytes value = gossip_value(c->gossip, id, GOSSIP_PRIVATE_ADDRESS);
    struct address at;
    if (c->options.note_route == NULL || value.n == 0 ||
        !bytes_equal(gossip_value(c->gossip, id, GOSSIP_DC), c->node->data_center) ||
        gossip_get_address(value, &at) != OK)
        return (struct address){0};
    return at;
}

static void tell_metadata(struct control *c, const struct uuid *id)
{
    struct address a = gossip_address(c->gossip, id);
    if (address_is_none(a))
        return;
    metadata_set_address(c->metadata, id, a, control_is_up(c, id));
    metadata_set_features(c->metadata, id, control_features_of(c, id),
                          gossip_value(c->gossip, id, GOSSIP_HOLDS_FORMATS).n > 0);
    tell_room(c, id);
    if (c->options.note_route)
        c->options.note_route(c->options.route_ctx, a, control_route_to(c, id));
}

static void maybe_catch_up(struct control *c, const struct uuid *id)
{
    uint64_t epoch = control_peer_epoch(c, id);
    const struct metadata_state *s = metadata_current(c->metadata);
    if (s && epoch > s->epoch)
        metadata_catch_up(c->metadata, c->now, gossip_address(c->gossip, id), epoch);
}

/* In a large cluster a node does not dial whom it has heard of: it asks the next who speaks. */
static void hear_epoch(struct control *c, const struct uuid *id)
{
    uint64_t epoch = control_peer_epoch(c, id);
    if (c->heard_epoch < epoch)
        c->heard_epoch = epoch;
    if (!control_is_large(c) && !gossip_is_crowded(c->gossip))
        maybe_catch_up(c, id);
}

/* What others have decided is told once. It may not have come, or have found no room here. */
static void look_behind(struct control *c)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    if (s == NULL || c->now.mono.us < c->behind_due.us)
        return;
    c->behind_due.us = c->now.mono.us + BEHIND_US;
    bool was_behind = c->behind_epoch > s->epoch;
    c->behind_epoch = c->heard_epoch;
    if (control_is_large(c) && !was_behind) /* its neighbours have a second for it */
        return;
    for (uint32_t i = 0; i < s->members_count; i++)
        if (gossip_is_up(c->gossip, &s->members[i].host_id))
            maybe_catch_up(c, &s->members[i].host_id);
}

static bool handle_gossip_events(struct control *c)
{
    struct gossip_event e;
    bool any = false;
    while (gossip_next_event(c->gossip, &e)) {
        if (e.kind == GOSSIP_CHANGED && (e.key == GOSSIP_VITALS || e.key == GOSSIP_BACKUP))
            continue;
        any = true;
        if (e.kind == GOSSIP_CONFLICT) {
            identity_conflict(c, &e);
            continue;
        }
        c->missed.has_news |= e.kind != GOSSIP_CHANGED || e.key == GOSSIP_MISSED;
        if (e.kind == GOSSIP_CHANGED && e.key == GOSSIP_EPOCH)
            hear_epoch(c, &e.host_id);
        else if (e.kind == GOSSIP_CHANGED && e.key == GOSSIP_MOVES)
            moves_look_soon(c);
        else if (e.kind == GOSSIP_CHANGED && (e.key == GOSSIP_LOAD || e.key == GOSSIP_ROOM))
            tell_room(c, &e.host_id);
        else if (e.kind == GOSSIP_CHANGED && control_is_large(c))
            control_view_by(c, (struct mono_us){c->now.mono.us + VALUES_US});
        else
            c->view_is_old = true;
        if (e.kind != GOSSIP_CHANGED || (e.key != GOSSIP_LOAD && e.key != GOSSIP_ROOM))
            control_note_heard(c, &e.host_id);
        if (e.kind != GOSSIP_CHANGED || e.key == GOSSIP_ADDRESS || e.key == GOSSIP_FEATURES ||
            e.key == GOSSIP_PRIVATE_ADDRESS || e.key == GOSSIP_HOLDS_FORMATS ||
            e.key == GOSSIP_STATUS)
            tell_metadata(c, &e.host_id);
    }
    return any;
}

static void answer_later(struct control *c, const struct metadata_event *e)
{
    list_for_each_safe(it, tmp, &c->answers)
    {
        struct later *l = container_of(it, struct later, link);
        if (l->id != e->later)
            continue;
        buf_put_bytes(&l->m->reply, e->answer);
        list_remove(&l->link);
        message_reply(&c->out, &l->m->head, OK);
        free(l);
        return;
    }
}

void control_note_outcome(struct control_outcome *o, const struct metadata_event *e)
{
    o->count++;
    o->err = e->err;
    o->text.n = 0;
    buf_put_bytes(&o->text, e->message);
}

static bool handle_metadata_events(struct control *c)
{
    struct metadata_event e;
    bool any = false;
    while (metadata_next_event(c->metadata, &e)) {
        any = true;
        switch (e.kind) {
        case METADATA_APPLIED:
        case METADATA_JOINED: c->view_is_old = true; break;
        case METADATA_OUTCOME:
            if (e.tag)
                change_outcome(c, &e);
            else
                control_note_outcome(&c->asked, &e);
            break;
        case METADATA_ANSWER: answer_later(c, &e); break;
        case METADATA_LEFT: moves_left(c); break;
        case METADATA_FAILED: buf_put_bytes(&c->failed, e.message); break;
        case METADATA_ROLLED_BACK:
            c->rolled_back_mark = e.mark;
            buf_put_bytes(&c->failed, e.message);
            break;
        case METADATA_RECOVERED: control_note_outcome(&c->recovered, &e); break;
        case METADATA_TOLD:
            control_log(c, EVENT_CLUSTER, EVENT_WARN, "%.*s", BYTES_FMT(e.message));
            break;
        }
    }
    return any;
}

/* Others may remember a later life of this node than its disk does. */
static void keep_generation(struct control *c)
{
    if (gossip_generation(c->gossip) == c->options.generation)
        return;
    uint8_t value[4];
    c->options.generation = gossip_generation(c->gossip);
    store_be32(value, c->options.generation);
    err_t err = c->options.persist(c->options.ctx, bytes_str("generation"), bytes_of(value, 4));
    (void)err; /* not written: the next start learns it again from the others */
}

/* Before anything else is said: a new node that hears this one and of no cluster founds another. */
static void announce_cluster(struct control *c)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    if (s)
        gossip_announce(c->gossip, GOSSIP_CLUSTER_ID, bytes_of(s->cluster_id.b, 16));
}

static void handle_machines(struct control *c)
{
    for (bool any = true; any;) {
        any = handle_metadata_events(c);
        any |= handle_gossip_events(c);
        announce_cluster(c);
        send_questions(c);
        send_gossip(c);
    }
}

/* After anything that may have moved a machine. */
void control_settle(struct control *c)
{
    handle_machines(c);
    floor_settle(c);
    found_settle(c);
    handle_machines(c);
    floor_note_reached(c);
    keep_generation(c);
    if (control_is_confined(c))
        return;
    compare_roles(c);
    maybe_publish(c);
    superuser_tick(c);
    refuse_open_start(c);
    maybe_ready(c);
    maybe_give_up(c);
    trust_settle(c);
    changes_settle(c);
    moves_settle(c);
    send_gossip(c); /* what was announced meanwhile */
}

/* --- What comes in ---------------------------------------------------------------------------- */

static void handle_metadata_request(struct control *c, struct message *m)
{
    struct message_bytes *b = container_of(m, struct message_bytes, head);
    uint64_t later = 0;
    err_t err = ERR_BOOTSTRAPPING;
    if (!c->identity.is_checking && !control_is_superseded(c))
        err = metadata_request(c->metadata, c->now, buf_bytes(&b->request), &b->reply, &later);
    if (err != OK || later == 0) {
        message_reply(&c->out, m, err);
        return;
    }
    struct later *l = xcalloc(1, sizeof *l);
    l->id = later;
    l->m = b;
    list_push_back(&c->answers, &l->link);
}

bool control_time_is_unsure(const struct control *c)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    return (!control_is_ready(c) || c->time.is_contested || c->time.is_uncompared) &&
           (s == NULL || s->members_count > 1);
}

void control_see_clocks(struct control *c, struct now system)
{
    common_time_see(&c->time, system);
    bool starts = c->stage < STAGE_RUNNING;
    if (c->view == NULL || (!starts && system.mono.us < c->time_due.us))
        return;
    /* A founder is judged as soon as it runs, while it is still alone. */
    c->time_due.us = starts ? 0 : system.mono.us + TIME_US;
    common_time_judge(&c->time, system.mono,
                      (struct common_time_role){.members_count = c->view->members_count,
                                                .starts = starts,
                                                .is_new = starts && c->is_new});
    c->view_is_old |=
        control_is_ready(c) && c->view->changes.time_is_unsure != control_time_is_unsure(c);
}

static void hear_peer(struct control *c, struct address peer, uint64_t departure_us)
{
    const struct uuid *id = gossip_host_at(c->gossip, peer);
    if (id && control_is_large(c) && !gossip_is_crowded(c->gossip))
        maybe_catch_up(c, id);
    bool is_member = id && gossip_value(c->gossip, id, GOSSIP_CLUSTER_ID).n > 0;
    common_time_hear(&c->time, c->now.mono, peer, is_member, departure_us);
}

/* When it left (by the clock of the sender's system, be64 microseconds), then gossip's own
 * message. */
static void handle_gossip(struct control *c, struct message *m)
{
    struct message_bytes *b = container_of(m, struct message_bytes, head);
    struct cur in = cur_of(buf_bytes(&b->request));
    uint64_t departure_us = cur_be64(&in);
    /* Of a peer that speaks nonsense nothing is taken; its link has told all that can be known of
     * it. */
    if (cur_ok(&in) && !c->identity.is_checking &&
        gossip_receive(c->gossip, c->now, b->from_address, bytes_of(in.p, cur_left(&in))) == OK)
        hear_peer(c, b->from_address, departure_us);
    message_bytes_free(b);
}

static void handle_answer(struct control *c, struct message *m)
{
    struct question *q =
        container_of(container_of(m, struct message_bytes, head), struct question, message);
    metadata_reply(c->metadata, c->now, q->id, m->err, buf_bytes(&q->message.reply));
    buf_free(&q->message.request);
    buf_free(&q->message.reply);
    free(q);
}

static void handle_behind(struct control *c, struct message *m)
{
    struct message_behind *b = container_of(m, struct message_behind, head);
    metadata_catch_up(c->metadata, c->now, b->peer, b->epoch);
    message_free(m);
}

void control_message(struct control *c, struct now now, struct message *m)
{
    c->now = now;
    switch (m->verb) {
    case VERB_CHANGE:
        if (!m->is_reply)
            change_begin(c, container_of(m, struct message_change, head));
        else if (container_of(m, struct message_change, head)->advances_ttl_limits)
            change_free_own(c, &c->expiry.proposal);
        else if (change_is_own(c->replicas.proposal, container_of(m, struct message_change, head)))
            replicas_reply(c);
        else if (change_is_own(c->migrations.proposal,
                               container_of(m, struct message_change, head)))
            change_free_own(c, &c->migrations.proposal);
        else if (!moves_statement_reply(c, m))
            superuser_reply(c, m);
        break;
    case VERB_PULSE: pulses_take_answer(&c->pulses, m); return; /* the next beat looks at it */
    case VERB_PASSWORD: superuser_reply(c, m); break;
    case VERB_VIEW: handle_view_reply(c); break;
    case VERB_GOSSIP: handle_gossip(c, m); break;
    case VERB_METADATA:
        if (m->is_reply)
            handle_answer(c, m);
        else
            handle_metadata_request(c, m);
        break;
    case VERB_BEHIND: handle_behind(c, m); break;
    case VERB_BROKEN:
        gossip_doubt(c->gossip, now, container_of(m, struct message_broken, head)->peer);
        message_free(m);
        break;
    case VERB_PROGRESS:
        progress_take(c, container_of(m, struct message_progress, head));
        message_free(m);
        break;
    case VERB_MOVED:
        moves_take(c, container_of(m, struct message_moved, head));
        message_reply(&c->out, m, OK);
        break;
    case VERB_LACKS:
        lacks_take(c, container_of(m, struct message_lacks, head));
        message_free(m);
        break;
    case VERB_CAUGHT_UP:
        missed_repaired(c, &container_of(m, struct message_caught_up, head)->repaired);
        message_free(m);
        break;
    case VERB_EVENT: {
        struct message_event *e = container_of(m, struct message_event, head);
        node_events_add(&c->log, now, e->kind, e->level, e->text);
        return message_free(m);
    }
    case VERB_KEEPS:
        hint_log_take(c, &container_of(m, struct message_keeps, head)->news.tallies);
        keeps_take(c, container_of(m, struct message_keeps, head));
        missed_take(c, container_of(m, struct message_keeps, head));
        message_reply(&c->out, m, OK);
        break;
    case VERB_ADMIN:
        if (m->is_reply && container_of(m, struct message_admin, head)->call == ADMIN_EXPIRY)
            expiry_take_answer(c);
        else if (m->is_reply)
            room_reply(c, m);
        else
            control_admin(c, m);
        break;
    default: ensure(!"a verb that control does not serve");
    }
    control_settle(c);
}

void control_unreached(struct control *c, struct now now, struct address peer, bool is_refused)
{
    c->now = now;
    gossip_unreached(c->gossip, now, peer);
    identity_dialled(c, peer);
    if (is_refused) {
        found_refused(c, peer);
        elsewhere_forget(c, peer);
    }
    control_settle(c);
}

void control_reached(struct control *c, struct now now, struct address peer,
                     const struct uuid *host_id)
{
    c->now = now;
    gossip_reached(c->gossip, now, peer, host_id);
    identity_dialled(c, peer);
    elsewhere_forget(c, peer);
    control_settle(c);
}

bool control_begin_review(struct control *c, struct review *r, int64_t period_us)
{
    if (r->proposal || c->now.mono.us < r->due.us || view_self(c->view) == NULL ||
        !metadata_is_first_voter(c->metadata))
        return false;
    r->due.us = c->now.mono.us + period_us;
    return true;
}

static void tick_duties(struct control *c)
{
    if (c->view_due.us && c->view_due.us <= c->now.mono.us) {
        c->view_due.us = 0;
        c->view_is_old = true;
    }
    peers_save(c);
    missed_tick(c);
    expiry_tick(c);
    replicas_tick(c);
    migrations_tick(c);
    events_tick(c);
    moves_tick(c);
}

void control_tick(struct control *c, struct now now)
{
    c->now = now;
    c->floor.may_propose = true; /* not in control_init(), after which a start can be refused */
    if (!control_is_confined(c) && pulses_deadline(&c->pulses).us <= now.mono.us) {
        pulses_beat(&c->pulses, now.mono, &c->out);
        troubles_review(c);
        unreached_review(c);
    }
    identity_tick(c);
    gossip_tick(c->gossip, now);
    metadata_tick(c->metadata, now);
    look_behind(c);
    if (!control_is_confined(c))
        tick_duties(c);
    control_settle(c);
}

struct mono_us control_deadline(const struct control *c)
{
    struct mono_us d = gossip_deadline(c->gossip), m = metadata_deadline(c->metadata),
                   x = changes_deadline(c), y = moves_deadline(c);
    if (m.us < d.us)
        d = m;
    if (control_is_confined(c))
        return d;
    if (x.us < d.us)
        d = x;
    if (y.us < d.us)
        d = y;
    if (pulses_deadline(&c->pulses).us < d.us)
        d = pulses_deadline(&c->pulses);
    if (c->view_due.us && c->view_due.us < d.us)
        d = c->view_due;
    if (c->founds_by.us && c->founds_by.us < d.us)
        d = c->founds_by;
    if (!control_is_ready(c) && c->started.us + ALONE_US > c->now.mono.us &&
        c->started.us + ALONE_US < d.us)
        d.us = c->started.us + ALONE_US;
    return d;
}

void control_recover(struct control *c, struct now now, bool force)
{
    c->now = now;
    metadata_recover(c->metadata, now, force);
    control_settle(c);
}

void control_serve(struct control *c, struct now now, bool open)
{
    c->now = now;
    control_set_refusal(c, REFUSAL_CLOSED, !open || control_is_superseded(c));
    c->view_is_old = true;
    control_announce_status(c);
    control_settle(c);
}

void control_shut_down(struct control *c, struct now now)
{
    c->now = now;
    c->is_shut_down = true;
    c->pulses.due = MONO_NEVER; /* threads end one after another */
    gossip_shut_down(c->gossip, now);
    send_gossip(c);
}
