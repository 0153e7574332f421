/* The metadata log: where it stands, and a new generation when its voters are lost. */
#include "server/admin/route_tools.h"
#include "server/cluster/features.h"

static bool is_voter(const struct metadata_state *s, member_number n)
{
    for (uint8_t i = 0; i < s->voters_count; i++)
        if (s->voters[i] == n)
            return true;
    return false;
}

static json_t *member_json(const struct control *c, const struct metadata_state *s,
                           const struct member *m)
{
    bool is_self = m->number == metadata_self(control_metadata(c));
    uint64_t epoch = is_self ? control_served_epoch(c) : control_peer_epoch(c, &m->host_id);
    return json_pack("{s:o,s:o,s:o,s:b,s:b,s:I,s:I,s:b}", "address", json_of_address(m->internode),
                     "dc", json_of(m->dc), "host_id", json_of_uuid(&m->host_id), "up",
                     (int)(control_is_confined(c) ? control_is_up(c, &m->host_id) : m->up), "voter",
                     (int)is_voter(s, m->number), "generation", (json_int_t)epoch_generation(epoch),
                     "entry", (json_int_t)epoch_entry(epoch), "behind", (int)(epoch < s->epoch));
}

/* {"generation", "entry": together the epoch, "begun_by": "ip:port" of who began the generation,
 * null for the first, "members": [{"address", "dc", "host_id",
 *  "up", "voter": bool, "generation", "entry": as it last said (0, 0: it has said none), "behind":
 *  bool}],
 *  "recovering": bool, "recoveries": how many are over since the start, "recovered": whether the
 *  last one began a generation, "outcome": its words, or null} */
void route_metadata(struct admin_request *r)
{
    const struct control *c = r->admin->control;
    const struct metadata_state *s = metadata_current(control_metadata(c));
    if (s == NULL) {
        admin_refuse(r, 503, "this node has not joined the cluster yet");
        return;
    }
    json_t *members = json_array();
    for (uint32_t i = 0; i < control_view(c)->members_count; i++)
        json_array_append_new(members, member_json(c, s, &control_view(c)->members[i]));
    const struct member *by = view_member(control_view(c), epoch_begun_by(s->epoch));
    admin_answer(r, json_pack("{s:I,s:I,s:o,s:o,s:b,s:I,s:b,s:o}", "generation",
                              (json_int_t)epoch_generation(s->epoch), "entry",
                              (json_int_t)epoch_entry(s->epoch), "begun_by",
                              by ? json_of_address(by->internode) : json_null(), "members", members,
                              "recovering", (int)metadata_is_recovering(control_metadata(c)),
                              "recoveries", (json_int_t)control_recovered(c)->count, "recovered",
                              (int)(control_recovered(c)->err == OK), "outcome",
                              control_recovered(c)->count
                                  ? json_of(buf_bytes(&control_recovered(c)->text))
                                  : json_null()));
}

/* force=: also while a majority of the voters answers. {"recoveries": as GET metadata tells before
 * this one is over} */
void route_metadata_recover(struct admin_request *r)
{
    struct control *c = r->admin->control;
    if (metadata_is_recovering(control_metadata(c))) {
        admin_refuse(r, 409, "a recovery of the metadata log is in progress on this node");
        return;
    }
    uint32_t before = control_recovered(c)->count;
    control_recover(c, r->admin->now, admin_flag(r, "force"));
    admin_answer(r, json_pack("{s:I}", "recoveries", (json_int_t)before));
}

/* --- releaseformats --------------------------------------------------------------------------- */

static void await_release(struct admin_request *r)
{
    const struct control *c = r->admin->control;
    const uint32_t *asked = r->state;
    if (metadata_current(control_metadata(c))->features >= FEATURES_KNOWN)
        admin_answer_done(r);
    else if (control_asked(c)->count != *asked && control_asked(c)->err != OK)
        admin_refuse_err(r, control_asked(c)->err, buf_bytes(&control_asked(c)->text));
    else if (r->admin->is_stopping)
        admin_refuse(r, 503, "the node is stopping");
    else
        admin_sleep(r, (struct mono_us){r->admin->now.mono.us + 20 * 1000}, await_release);
}

/* POST → {} once all features of this program are in force, whatever hold_new_formats says. */
void route_releaseformats(struct admin_request *r)
{
    struct control *c = r->admin->control;
    uint32_t *asked = r->state = arena_new(&r->arena, uint32_t);
    if (metadata_current(control_metadata(c)) == NULL) {
        admin_refuse(r, 503, "this node has not joined a cluster yet");
        return;
    }
    *asked = control_asked(c)->count;
    control_ask(c, r->admin->now, METADATA_FEATURES, &(struct change){.id = FEATURES_KNOWN});
    await_release(r);
}

/* --- acceptroles ------------------------------------------------------------------------------ */

static void await_roles(struct admin_request *r)
{
    const struct control *c = r->admin->control;
    if (r->admin->is_stopping)
        admin_refuse(r, 503, "the node is stopping");
    else if (control_view(c)->changes.roles_are_unsure || !control_is_idle(c))
        admin_sleep(r, (struct mono_us){r->admin->now.mono.us + 20 * 1000}, await_roles);
    else
        admin_answer_done(r);
}

/* POST → {} once clients can log in by the roles that this node has. */
void route_acceptroles(struct admin_request *r)
{
    struct control *c = r->admin->control;
    if (!control_roles_are_unsure(c))
        return admin_answer_done(r);
    control_log(c, EVENT_CLUSTER, EVENT_WARN,
                "logins are accepted by this node's roles, which no other node has confirmed");
    control_accept_roles(c, r->admin->now);
    await_roles(r);
}
