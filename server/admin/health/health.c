/* See health.h. Each check says what is wrong in one line, and in another what to do about it. */
#include "server/admin/admin_priv.h"
#include "server/admin/dashboard/hour.h"
#include "server/admin/health/health_priv.h"
#include "server/admin/members.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/continuous.h"
#include "server/execute/admission.h"
#include "server/parts/directory_steps.h"

enum {
    HINTS_WARN = 50000,
    CLOCK_WARN_US = 500 * 1000,
    CLOCK_ERROR_US = 10 * 1000 * 1000,
    DISK_WARN_PERCENT = 10,
    DISK_ERROR_PERCENT = 3,
    CERTIFICATE_WARN_S = 30 * 86400,
    LOST_MANY = 10,              /* in five minutes */
    HEARD_US = 15 * 1000 * 1000, /* a node that others have heard so lately runs */
    HEARD_AFTER_US = 1000 * 1000,
    STALLED_US = 60 * 1000 * 1000,
};

/* A node runs if it was heard of lately, and clearly after this node found it down. */
static const char *advice(const struct judge *j, const struct member *m, int64_t silence_us,
                          int64_t down_us)
{
    if (silence_us >= 0 && silence_us < HEARD_US && silence_us + HEARD_AFTER_US < down_us)
        return "The node is running, because other nodes receive its gossip. Check the network "
               "between it and this node. Hints are stored for it in the meantime";
    if (members_all_down(control_view(j->a->control), m->dc))
        return "No node of its datacenter answers: check the network between the datacenters "
               "first. Hints are stored for those nodes in the meantime. If the datacenter is "
               "permanently lost, run nodetool removedatacenter";
    return "Start the node, or check its server log and its network. Hints are stored for it in "
           "the meantime";
}

static void judge_members(struct judge *j)
{
    const struct view *v = control_view(j->a->control);
    int64_t window_us =
        json_integer_value(json_object_get(j->a->settings, "max_hint_window_ms")) * 1000;
    for (uint32_t i = 0; i < v->members_count; i++) {
        const struct member *m = &v->members[i];
        char address[ADDRESS_TEXT_MAX], since[32] = "some time";
        if (m->up)
            continue;
        int64_t down_us = m->down_since.us ? j->a->now.mono.us - m->down_since.us : -1;
        int64_t silence_us =
            gossip_silence_us(control_gossip(j->a->control), &m->host_id, j->a->now);
        bool long_ago = down_us > window_us;
        address_format(m->internode, address);
        if (m->is_too_old) {
            note(j, HEALTH_ERROR, ITEM_mixed_versions,
                 json_sprintf("%s runs %s, which is too old for this cluster, and counts as down",
                              address, features_release(m->features)),
                 "Upgrade that node. Hints are stored for it in the meantime");
            continue;
        }
        if (silence_us >= 0 || down_us >= 0)
            duration(silence_us > down_us ? silence_us : down_us, since, sizeof since);
        note(j, long_ago ? HEALTH_ERROR : HEALTH_WARN, ITEM_node_unreachable,
             json_sprintf("%s (%.*s, %.*s) has not answered for %s",
                          address_is_none(m->internode) ? "a node" : address, BYTES_FMT(m->dc),
                          BYTES_FMT(m->rack), since),
             long_ago ? "Hints are no longer stored for this node. Start it, and automatic repair "
                        "brings it up to date; or replace it"
                      : advice(j, m, silence_us, down_us));
    }
}

static void judge_other_cluster(struct judge *j)
{
    const struct control *c = j->a->control;
    char address[ADDRESS_TEXT_MAX];
    struct buf strangers = {0};
    control_put_strangers(c, &strangers);
    address_format(control_superseded_by(c), address);
    if (control_is_superseded(c))
        note(j, HEALTH_ERROR, ITEM_other_cluster,
             json_sprintf("this node has stopped serving: it is in a new cluster, while %s is a "
                          "member of an existing cluster of the same name",
                          address),
             "If this node has lost its disk: stop it, empty its data directory (keep "
             "internode.key), and start it with its own address as replace_address_first_boot. If "
             "the other cluster is the wrong one: stop its nodes, and restart this one");
    else if (strangers.n)
        note(j, HEALTH_WARN, ITEM_other_cluster,
             json_sprintf("another cluster of the same name runs at %.*s",
                          BYTES_FMT(buf_bytes(&strangers))),
             "A seed that lost its disk may have founded that cluster. Run nodetool health there, "
             "and replace the nodes of the wrong cluster (replace_address_first_boot)");
    buf_free(&strangers);
}

static void judge_unreached(struct judge *j)
{
    const struct view *v = control_view(j->a->control);
    uint32_t counts[MEMBERS_MAX] = {0};
    control_count_unreached(j->a->control, counts);
    for (uint32_t i = 0; i < v->members_count; i++) {
        char address[ADDRESS_TEXT_MAX];
        if (counts[i] == 0)
            continue;
        address_format(v->members[i].internode, address);
        note(j, HEALTH_WARN, ITEM_not_reached,
             json_sprintf("%u %s from %s and cannot connect to it", counts[i],
                          counts[i] == 1 ? "node hears" : "nodes hear", address),
             "Open that port for incoming connections, and check that the node's broadcast_address "
             "is an address on which it listens");
    }
}

static const struct {
    enum health_item item;
    enum health severity;
    int64_t after_s; /* it is not worth telling before */
    const char *action;
} trouble_items[TROUBLES_COUNT] = {
    [TROUBLE_SLOW] = {ITEM_node_slow, HEALTH_WARN, 30,
                      "Check the node's disk (iostat) and the other processes on its machine. "
                      "Other replicas are preferred for reads in the meantime"},
    [TROUBLE_STUCK] =
        {ITEM_node_stuck, HEALTH_WARN, 0,
         "Check dmesg and iostat on that machine. Restart the node if its disk is healthy; "
         "otherwise replace it. Other replicas serve its requests in the meantime"},
    [TROUBLE_OVER] = {ITEM_node_overloaded, HEALTH_WARN, 0,
                      "Spread the load of its busiest table over more partitions, reduce the "
                      "number of concurrent requests, or add nodes"},
    [TROUBLE_FULL] = {ITEM_disk_full, HEALTH_ERROR, 0,
                      "Free disk space on that node; nodetool health on that node explains how. "
                      "The node resumes writes automatically"},
    [TROUBLE_CLOCK] = {ITEM_clock_wrong, HEALTH_WARN, 0,
                       "Fix time synchronization (chrony, ntpd) on that node. In the meantime it "
                       "uses the cluster's time for its writes"},
};

static void judge_troubles_of(struct judge *j, const struct uuid *host_id, struct address at)
{
    char address[ADDRESS_TEXT_MAX], since[32];
    struct troubles t;
    control_troubles_of(j->a->control, host_id, &t);
    address_format(at, address);
    bool is_self = address_equal(at, j->a->node->internode);
    for (enum trouble i = 0; i < TROUBLES_COUNT; i++) {
        if (!troubles_have(&t, i) || (i == TROUBLE_FULL && is_self)) /* see judge_disk() */
            continue;
        int64_t for_s = wall_s(j->a->now.wall) - t.of[i].since_s;
        for_s = for_s > 0 ? for_s : 0;
        if (for_s >= trouble_items[i].after_s)
            note(j, trouble_items[i].severity, trouble_items[i].item,
                 json_sprintf("%s has been %s for %s: %s", address, trouble_name(i),
                              duration(for_s * 1000000, since, sizeof since), t.of[i].cause),
                 trouble_items[i].action);
    }
}

static void judge_troubles(struct judge *j)
{
    const struct view *v = control_view(j->a->control);
    judge_troubles_of(j, &j->a->node->host_id, j->a->node->internode);
    for (uint32_t i = 0; i < v->members_count; i++)
        if (i != v->self)
            judge_troubles_of(j, &v->members[i].host_id, v->members[i].internode);
}

static void judge_admission(struct judge *j)
{
    static const struct {
        const char *text, *action;
    } items[SHORTAGES] = {
        [SHORT_OF_MEMORY] = {"this node refuses requests, because their memory is used up",
                             "Reduce the number of concurrent large requests, or raise "
                             "native_transport_max_request_data_in_flight"},
        [SHORT_OF_DESCRIPTORS] = {"this node refuses connections, because clients have all the "
                                  "file descriptors that they may have",
                                  "Close unused connections, or raise the node's limit of open "
                                  "files"},
        [SHORT_OF_CONNECTIONS] = {"this node refuses connections, because it has as many as it may "
                                  "have",
                                  "Close unused connections, or raise "
                                  "native_transport_max_concurrent_connections"},
    };
    for (enum shortage i = 0; i < SHORTAGES; i++)
        if (admission_is_short(j->a->node->limits.admission, i, j->a->now.mono))
            note(j, HEALTH_WARN, ITEM_clients_refused, json_string(items[i].text), items[i].action);
}

/* It answers pings, and reads too, but late. */
static void judge_straggler(struct judge *j)
{
    const struct straggler *s = &j->s->shards.straggler;
    const struct member *m = s->us ? view_member(control_view(j->a->control), s->member) : NULL;
    char address[ADDRESS_TEXT_MAX];
    if (m == NULL)
        return;
    address_format(m->internode, address);
    note(j, HEALTH_WARN, ITEM_straggler,
         json_sprintf("%s recently took %.0f ms to answer a read, while other nodes took %.1f ms",
                      address, (double)s->us / 1e3, (double)s->others_us / 1e3),
         "Check the node's disk (iostat, smartctl) and the other processes on its machine. Reads "
         "are sent to other replicas where possible");
}

/* That members come and go is well, unless it waits for somebody. */
static void judge_changes(struct judge *j)
{
    struct control *c = j->a->control;
    struct arena a;
    uint32_t count;
    arena_init(&a, 0);
    struct buf placed = buf_in(&a);
    const char *place_action;
    /* Operators' scripts wait until the words "another replication" are gone. */
    if (places_progress(c, &placed, &place_action))
        note(j, place_action ? HEALTH_WARN : HEALTH_OK, ITEM_replication_changes,
             json_sprintf("keyspaces are moving to another replication: %.*s",
                          BYTES_FMT(buf_bytes(&placed))),
             place_action ? place_action : "");
    const struct shown_member *all = members_shown(c, &a, NULL, &count);
    for (uint32_t i = 0; i < count; i++) {
        const struct shown_member *m = &all[i];
        char address[ADDRESS_TEXT_MAX];
        struct buf text = buf_in(&a);
        const char *action;
        if (!member_is_changing(m))
            continue;
        address_format(m->m.internode, address);
        member_progress(c, m, &text, &action);
        note(j, action ? HEALTH_WARN : HEALTH_OK,
             m->joins    ? ITEM_node_joins
             : m->leaves ? ITEM_node_leaves
             : m->moves  ? ITEM_node_moves
                         : ITEM_node_missed,
             json_sprintf("%s %s: %.*s", address_is_none(m->m.internode) ? "a node" : address,
                          m->joins    ? "is joining"
                          : m->leaves ? "is leaving"
                          : m->moves  ? "is moving"
                                      : "has missed ranges",
                          BYTES_FMT(buf_bytes(&text))),
             action ? action : "");
    }
    arena_free(&a);
}

/* Reads and writes need no voters, so that nobody notices before the next change. */
static void judge_voters(struct judge *j)
{
    const struct metadata_state *s = metadata_current(control_metadata(j->a->control));
    uint8_t up = members_voters_up(j->a->control);
    if (s && up <= s->voters_count / 2)
        note(j, HEALTH_ERROR, ITEM_voters_lost,
             json_sprintf("%u of the %u metadata voters are down: the schema and the cluster "
                          "membership cannot be changed",
                          (unsigned)(s->voters_count - up), (unsigned)s->voters_count),
             "Start them (nodetool metadata lists them). If they are permanently lost, run "
             "nodetool metadata recover on one node");
}

/* One of two datacenters always has most of the voters, so this is a note and not a warning. */
static void judge_voters_spread(struct judge *j)
{
    const struct metadata_state *s = metadata_current(control_metadata(j->a->control));
    if (s == NULL || members_voters_up(j->a->control) <= s->voters_count / 2)
        return;
    for (uint8_t i = 0; i < s->voters_count; i++) {
        struct bytes dc = metadata_state_member(s, s->voters[i])->dc;
        unsigned voters = 0, members = 0;
        for (uint8_t k = 0; k < s->voters_count; k++)
            voters += bytes_equal(metadata_state_member(s, s->voters[k])->dc, dc);
        for (uint32_t k = 0; k < s->members_count; k++)
            members += bytes_equal(s->members[k].dc, dc);
        if (2 * voters < s->voters_count || members == s->members_count)
            continue;
        note(j, HEALTH_OK, ITEM_voters_in_one_datacenter,
             json_sprintf("datacenter %.*s has %u of the %u metadata voters: without it, the "
                          "schema, roles and membership could not be changed",
                          BYTES_FMT(dc), voters, (unsigned)s->voters_count),
             "No action is needed: reads and writes do not depend on the voters. To avoid this, "
             "have nodes in three datacenters, and at least two nodes in two of them");
        return;
    }
}

static void judge_versions(struct judge *j)
{
    const struct view *v = control_view(j->a->control);
    const struct member *first = NULL;
    struct bytes own = j->a->node->product_version;
    uint32_t count = 0;
    char address[ADDRESS_TEXT_MAX];
    for (uint32_t i = 0; i < v->members_count; i++) {
        const struct member *m = &v->members[i];
        if (m->up && m->version.n && !bytes_equal(m->version, own) && count++ == 0)
            first = m;
    }
    if (first == NULL)
        return;
    address_format(first->internode, address);
    note(j, HEALTH_WARN, ITEM_mixed_versions,
         json_sprintf("this node runs %.*s, and %u of the %u nodes another version: %s runs %.*s",
                      BYTES_FMT(own), count, v->members_count, address, BYTES_FMT(first->version)),
         "Finish the upgrade, or roll it back. nodetool describecluster shows the version of each "
         "node");
}

static void judge_schema(struct judge *j)
{
    const struct view *v = control_view(j->a->control);
    for (uint32_t i = 0; i < v->members_count; i++) {
        const struct member *m = &v->members[i];
        char address[ADDRESS_TEXT_MAX];
        if (!m->up || i == v->self || uuid_equal(&m->schema_version, view_schema_version(v)))
            continue;
        address_format(m->internode, address);
        note(j, HEALTH_WARN, ITEM_schema_disagreement,
             json_sprintf("%s has a different schema version", address),
             "If this lasts longer than a minute, check that node's server log. The node catches "
             "up automatically once it can reach the other nodes");
    }
}

/* Who takes nodes without TLS takes whoever knows the cluster's name. */
static void judge_trust(struct judge *j)
{
    const struct control *c = j->a->control;
    const struct metadata_member *lacks = control_least_trusted(c, false, INTERNODE_EITHER);
    const struct member *m = lacks ? view_member(control_view(c), lacks->number) : NULL;
    char address[ADDRESS_TEXT_MAX] = "a node";
    if (control_trust(c) == INTERNODE_CLOSED || control_view(c)->members_count < 2)
        return;
    if (m && !address_is_none(m->internode))
        address_format(m->internode, address);
    note(j, HEALTH_WARN, ITEM_nodes_without_tls,
         m ? json_sprintf("%s does not have the internode key: anyone who can reach a node's "
                          "storage_port can read and change all data",
                          address)
           : json_string("internode connections without TLS are accepted: anyone who can reach "
                         "storage_port can read and change all data"),
         m ? "Copy internode.key to that node from the data directory of another node (the first "
             "seed has one), and restart it"
           : "All nodes have the internode key: set server_encryption_options.optional to false");
}

static void judge_certificates(struct judge *j)
{
    const struct admin_driver *d = j->a->options.driver;
    int64_t end_s = d && d->tls_end_s ? d->tls_end_s(j->a->options.ctx) : INT64_MAX;
    char text[32];
    if (end_s == INT64_MAX)
        return;
    int64_t left_s = end_s - j->a->now.wall.us / 1000000;
    if (left_s < CERTIFICATE_WARN_S)
        note(j, left_s > 0 ? HEALTH_WARN : HEALTH_ERROR, ITEM_certificate_ends,
             left_s > 0 ? json_sprintf("a TLS certificate for client connections expires in %s",
                                       duration(left_s * 1000000, text, sizeof text))
                        : json_sprintf("a TLS certificate for client connections has expired"),
             "Put a new certificate into the keystore. The node reloads it within a minute, or "
             "immediately with nodetool reloadssl");
}

static void judge_logins(struct judge *j)
{
    const struct admin_driver *d = j->a->options.driver;
    const struct execute_access *access = &j->a->node->access;
    bool has_tls = d && d->tls_end_s && d->tls_end_s(j->a->options.ctx) != INT64_MAX;
    if (access->authenticates && access->refuses_default && !has_tls)
        note(j, HEALTH_WARN, ITEM_passwords_in_clear,
             json_string("clients on other machines send their passwords without TLS"),
             "Enable TLS with client_encryption_options; see tls.md in the manual");
    if (control_is_ready(j->a->control) && control_roles_are_unsure(j->a->control))
        note(j, HEALTH_ERROR, ITEM_logins_wait,
             json_string("logins are refused, because the roles may have changed while this node "
                         "was down"),
             "Start another node. To go by this node's roles instead, run nodetool acceptroles");
    if (access->is_open_by_default && control_view(j->a->control)->access)
        note(j, HEALTH_WARN, ITEM_roles_not_enforced,
             json_string("the cluster has roles, but this node gives every client full access"),
             "Set authenticator to PasswordAuthenticator, or to AllowAllAuthenticator if that is "
             "intended, and restart the node. It does not start again without that option");
}

/* A clock that its node does not go by does no harm: that is clock_wrong. */
static void judge_clocks(struct judge *j)
{
    const struct control *c = j->a->control;
    const struct view *v = control_view(c);
    for (uint32_t i = 0; i < v->members_count; i++) {
        char address[ADDRESS_TEXT_MAX];
        int64_t us;
        if (i == v->self || member_has(&v->members[i], TROUBLE_CLOCK) ||
            !common_time_behind_us(control_time(c), j->a->now.mono, v->members[i].internode, &us))
            continue;
        us += control_time(c)->offset_us - control_time(c)->system_us;
        int64_t apart = us < 0 ? -us : us;
        if (apart < CLOCK_WARN_US)
            continue;
        address_format(v->members[i].internode, address);
        note(j, apart < CLOCK_ERROR_US ? HEALTH_WARN : HEALTH_ERROR, ITEM_clock_skew,
             json_sprintf("the clock of %s is %.1f s %s this node's", address, (double)apart / 1e6,
                          us < 0 ? "ahead of" : "behind"),
             "Synchronize the clocks (chrony, ntpd). The later timestamp wins, so writes "
             "coordinated by the node with the slower clock can be lost");
    }
}

static void judge_hints(struct judge *j)
{
    for (uint32_t i = 0; i < j->s->hints_count; i++) {
        const struct snapshot_hints *h = &j->s->hints[i];
        char age[32];
        if (h->count < HINTS_WARN)
            continue;
        duration(j->a->now.wall.us - h->oldest.us, age, sizeof age);
        note(j, HEALTH_WARN, ITEM_hints_pending,
             json_sprintf("%llu hints are pending for %.*s; the oldest is %s old",
                          (unsigned long long)h->count,
                          BYTES_FMT(h->address.n ? h->address : h->host_id), age),
             "Start the node. If it is already up, raise hinted_handoff_throttle, or delete the "
             "hints (nodetool truncatehints) and repair the node");
    }
}

/* What the last write wins costs; see server/execute/loss.c. */
static void judge_lost_writes(struct judge *j)
{
    struct hour_recent recent = hour_recent(j->a);
    if (recent.lost_writes < LOST_MANY)
        return;
    note(j, HEALTH_WARN, ITEM_lost_writes,
         json_sprintf("%llu writes in the last five minutes lost a conflict with a newer write",
                      (unsigned long long)recent.lost_writes),
         "To find the clients that write the same rows, run ALTER TABLE … WITH lost_writes = 'log' "
         "and read system_views.lost_writes. The table option siblings makes columns keep both "
         "values");
    if (recent.late_writes >= LOST_MANY)
        note(j, HEALTH_WARN, ITEM_client_clock,
             json_sprintf("%llu of the lost writes arrived with timestamps more than a second old",
                          (unsigned long long)recent.late_writes),
             "Synchronize the clients' clocks (chrony, ntpd), or configure the driver to use "
             "server-side timestamps");
}

static const char *catch_up_advice(const struct judge *j, const struct member *m)
{
    const struct schedule_stats *repair = &j->s->shards.schedule;
    if (!m->up)
        return "Start the node. Automatic repair then repairs it first";
    if (m->missed_since_s == 0)
        return "The node is being told. Automatic repair then repairs it first";
    if (!repair->enabled || repair->paused)
        return "Automatic repair is off or paused: run nodetool repair on that node. Reads prefer "
               "other replicas in the meantime";
    return "Automatic repair repairs it first, when all replicas are up and a repair window is "
           "open; see nodetool autorepairstatus on that node. Reads prefer other replicas in the "
           "meantime";
}

static void judge_hints_lost(struct judge *j)
{
    const struct view *v = control_view(j->a->control);
    for (const struct member *m = v->members; m < v->members + v->members_count; m++) {
        char address[ADDRESS_TEXT_MAX], since[32];
        int64_t since_s = control_missed_since_s(j->a->control, m),
                age_s = wall_s(j->a->now.wall) - since_s;
        if (since_s == 0)
            continue;
        address_format(m->internode, address);
        note(j, HEALTH_WARN, ITEM_hints_lost,
             json_sprintf("%s may have missed writes of the last %s, for which there are no hints",
                          address,
                          duration((age_s > 0 ? age_s : 1) * 1000000, since, sizeof since)),
             catch_up_advice(j, m));
    }
}

static void judge_room(struct judge *j, const struct store_room *r)
{
    char figures[64] = "", kept[64] = "";
    if (r->free_bytes < r->needed_bytes)
        snprintf(figures, sizeof figures, "; %.1f MiB are free, %.1f MiB are needed",
                 (double)r->free_bytes / (1 << 20), (double)r->needed_bytes / (1 << 20));
    if (r->kept_bytes)
        snprintf(kept, sizeof kept, "; dropped and truncated tables hold %.1f MiB",
                 (double)r->kept_bytes / (1 << 20));
    if (r->lack == ROOM_LEVEL_FULL)
        note(j, HEALTH_ERROR, ITEM_level_full,
             json_sprintf("shard %u has reached level_map_size: writes are refused%s%s", r->shard,
                          figures, kept),
             "Raise level_map_size and restart the node, or drop or truncate a table and clear its "
             "snapshot (nodetool listsnapshots, clearsnapshot). The node resumes writes "
             "automatically");
    else
        note(j, HEALTH_ERROR, ITEM_disk_full,
             json_sprintf("the disk is full: writes are refused%s%s", figures, kept),
             "Clear snapshots (nodetool listsnapshots, clearsnapshot), drop or truncate a table, "
             "or add disk space. The node resumes writes automatically");
}

static void judge_disk(struct judge *j)
{
    const struct admin_process *p = &j->s->process;
    if (j->s->shards.store.disk_full)
        judge_room(j, &j->s->shards.store.room);
    if (p->disk_bytes == 0 || j->s->shards.store.disk_full)
        return;
    double percent = 100.0 * (double)p->disk_free_bytes / (double)p->disk_bytes;
    if (percent >= DISK_WARN_PERCENT)
        return;
    note(j, percent < DISK_ERROR_PERCENT ? HEALTH_ERROR : HEALTH_WARN, ITEM_disk_nearly_full,
         json_sprintf("%.1f %% of the data directory's disk is free (%llu MiB)", percent,
                      (unsigned long long)(p->disk_free_bytes >> 20)),
         "Free or add disk space: a flush needs about as much free space as the tables that it "
         "writes");
}

static void judge_reflinks(struct judge *j)
{
    const uint64_t large_bytes = (uint64_t)1 << 40;
    uint64_t bytes = (uint64_t)store_stats_load(&j->s->shards.store);
    if (j->a->options.lacks_reflinks && bytes >= large_bytes)
        note(j, HEALTH_WARN, ITEM_no_reflinks,
             json_sprintf("this node stores %llu GiB on a file system without reflinks, so a "
                          "snapshot may need as much space again",
                          (unsigned long long)(bytes >> 30)),
             "Replace the node with one whose data directory is on XFS or Btrfs. If you take no "
             "snapshots, or want them to be full copies, set snapshot_reflinks to false");
}

static void judge_snapshots(struct judge *j)
{
    json_t *text = admin_overdue_snapshots(j->a);
    if (text)
        note(j, HEALTH_WARN, ITEM_snapshot_overdue, text,
             "The node keeps the rows and tries again, so remove the cause. To delete the rows "
             "instead, run nodetool clearsnapshot -t with that name");
}

/* With an archive_command nothing else takes them away, as in Cassandra. */
static void judge_audit(struct judge *j)
{
    const struct admin_process *p = &j->s->process;
    if (p->audit_failed)
        note(j, HEALTH_WARN, ITEM_audit_not_taken,
             json_sprintf(
                 "audit or query log files for which archive_command has failed: %llu (%llu MiB); "
                 "not retried until the next start: %llu",
                 (unsigned long long)p->audit_failed,
                 (unsigned long long)(p->audit_failed_bytes >> 20),
                 (unsigned long long)p->audit_left),
             "Check the server log, fix the command and restart the node, or move the files away "
             "yourself. They are kept regardless of max_log_size");
}

static void judge_compaction(struct judge *j)
{
    const struct run_stats *x = &j->s->shards.store.runs;
    if (x->is_behind)
        note(j, HEALTH_WARN, ITEM_compaction_behind,
             json_sprintf("compaction is behind in %llu shards, and %llu of them slow writes down; "
                          "there are %llu sorted runs (%llu MiB)",
                          (unsigned long long)x->is_behind, (unsigned long long)x->is_throttled,
                          (unsigned long long)x->count, (unsigned long long)(x->bytes >> 20)),
             "Check nodetool statusautocompaction and getcompactionthroughput. If compaction is "
             "neither paused nor limited, reduce the writes, or add nodes or faster disks");
}

static void judge_backup(struct judge *j)
{
    struct continuous_health h;
    struct arena a;
    arena_init(&a, 0);
    if (continuous_health(j->a, &a, &h) && h.problem)
        note(j, HEALTH_WARN, ITEM_backup_behind, json_string(h.problem),
             "Check that all nodes are up and can write to the location: see nodetool "
             "backupstatus. The nodes "
             "keep trying, and take a new base backup if a part of a commit log was lost");
    arena_free(&a);
}

static void judge_damage(struct judge *j)
{
    uint64_t n = j->s->shards.store.corrupt_values;
    if (n)
        note(j, HEALTH_WARN, ITEM_damaged_values,
             json_sprintf("%llu stored values have failed their checksum", (unsigned long long)n),
             "The node repairs them automatically from other replicas; the server log lists those "
             "that have no other replica. Check the disk (smartctl, kernel log)");
    if ((n = j->s->shards.store.damaged_files))
        note(j, HEALTH_ERROR, ITEM_damaged_file,
             json_sprintf("the data files of %llu shards are damaged, and some reads fail",
                          (unsigned long long)n),
             "Export the readable data (COPY TO) or restore a backup: the next start moves the "
             "damaged files aside");
}

static void judge_rebuild(struct judge *j)
{
    const struct rebuild_stats *r = &j->s->shards.rebuild;
    if (r->shards)
        note(j, HEALTH_ERROR, ITEM_shard_rebuilding,
             json_sprintf("%u shard%s lost data in a damaged or outdated file; rebuilding from "
                          "other replicas: %zu of %zu repairs are left%s%s",
                          r->shards, r->shards == 1 ? "" : "s", r->missing, r->units,
                          r->waits_for[0] ? "; " : "", r->waits_for),
             "The rebuild proceeds automatically while all replicas are up, and other replicas "
             "serve reads until it finishes. Check the disk (smartctl, kernel log)");
    if (j->s->shards.hiding_lacks_bytes)
        note(
            j, HEALTH_ERROR, ITEM_shard_rebuilding,
            json_sprintf("the repair of a damaged table waits for %llu MiB more of free disk space",
                         (unsigned long long)(j->s->shards.hiding_lacks_bytes >> 20) + 1),
            "Free that space (nodetool clearsnapshot), enlarge the disk, or replace the node. The "
            "space is for a copy of the rows that the damaged part may have deleted");
    if (j->s->shards.tables_undecided)
        note(j, HEALTH_ERROR, ITEM_rows_lost,
             json_string("damaged rows cannot be repaired, because their other replicas are "
                         "missing or damaged too: reads of them fail (the server log lists them)"),
             "Run nodetool scrub -s to continue with what this node has left. Rows that the "
             "damaged part had deleted may reappear");
    if (j->s->shards.tables_lost)
        note(j, HEALTH_ERROR, ITEM_rows_lost,
             json_string("a damaged file held rows that have no replica on another node: reads of "
                         "those tables fail (the server log lists them)"),
             "Restore a snapshot, or run nodetool acceptloss to continue without the lost rows");
}

/* Until the next start: by then the repairs that it needs should have been. */
static void judge_start(struct judge *j)
{
    const struct node *n = j->a->node;
    if (n->rolled_back)
        note(j, HEALTH_WARN, ITEM_rolled_back,
             json_string("this node was started from an older copy of its data directory "
                         "(rolled_back_start: allow) and is missing later writes"),
             "Run nodetool repair -full on this node, and check for deleted rows that have "
             "reappeared");
    if (n->stale)
        note(j, HEALTH_WARN, ITEM_stale_start,
             json_string("this node was down too long for the gc_grace_seconds of a table whose "
                         "tombstone_gc mode is timeout (allow_stale_start)"),
             "Check for deleted rows that have reappeared: repair copies them to all replicas");
    if (n->loops_wanted > n->topology.shards)
        note(j, HEALTH_WARN, ITEM_few_shards,
             json_sprintf("this node runs %u event loops instead of %u, because its data directory "
                          "has no more shards",
                          n->topology.shards, n->loops_wanted),
             "Replace the node with one that has a new data directory; see larger-machines.md in "
             "the manual. To keep it as it is, set loops to the number of its shards");
}

enum { TTL_REPAIR_LATE_S_MIN = 3600 };

/* Automatic repair comes after half of gc_grace_seconds: who is at three quarters was forgotten, or
 * is held up, and there is time left. */
static void judge_age(struct judge *j, const json_t *t, int64_t age_s)
{
    const char *ks = json_string_value(json_object_get(t, "keyspace")),
               *table = json_string_value(json_object_get(t, "table"));
    int64_t grace_s = json_integer_value(json_object_get(t, "gc_grace_s"));
    int64_t limit_s = json_integer_value(json_object_get(t, "ttl_limit_s"));
    char age[32], left[32];
    if (age_s <= grace_s * 3 / 4)
        return;
    duration(age_s * 1000000, age, sizeof age);
    if (limit_s) { /* no purge waits for the repair, so the grace period is no deadline */
        if (age_s > limit_s * 3 / 4 && age_s > TTL_REPAIR_LATE_S_MIN)
            note(j, HEALTH_WARN, ITEM_repair_late,
                 json_sprintf("part of %s.%s has not been repaired for %s", ks, table, age),
                 "Run nodetool autorepairstatus to see what is delaying it. Replicas may lack "
                 "writes until it is repaired");
        return;
    }
    if (age_s <= grace_s) {
        duration((grace_s - age_s) * 1000000, left, sizeof left);
        note(j, HEALTH_WARN, ITEM_repair_late,
             json_sprintf("part of %s.%s has not been repaired for %s; it will be overdue in %s",
                          ks, table, age, left),
             "Run nodetool autorepairstatus to see what is delaying it, or repair the table now "
             "(nodetool repair)");
        return;
    }
    note(j, HEALTH_ERROR, ITEM_repair_overdue,
         json_sprintf("part of %s.%s has not been repaired for %s; its gc_grace_seconds is %lld",
                      ks, table, age, (long long)grace_s),
         json_is_true(json_object_get(t, "by_time"))
             ? "Repair the table now (nodetool repair). Its tombstones are purged by age, so "
               "deleted data may reappear from a replica that missed them"
             : "Repair the table (nodetool repair), and run nodetool autorepairstatus to see what "
               "is delaying it. Tombstones are kept until it is repaired");
}

static void judge_repair(struct judge *j)
{
    size_t i;
    json_t *t;
    json_array_foreach(j->s->ages, i, t)
    {
        const json_t *oldest = json_object_get(t, "oldest_s");
        if (!json_is_integer(oldest)) /* some of it never was */
            oldest = json_object_get(t, "born_s");
        if (number_at(t, "gc_grace_s") > 0)
            judge_age(j, t, wall_s(j->a->now.wall) - json_integer_value(oldest));
    }
}

static void judge_directories(struct judge *j)
{
    const struct view *v = control_view(j->a->control);
    bool is_stalled = v->has_down || j->s->shards.directory_stalled_us > STALLED_US;
    for (struct view_walk w = {0}; schema_next_view_entries(v->schema, &w);) {
        const struct view_directories *d = &w.view->directories;
        if (d->mode == DIRECTORY_UNSET && directory_would_pay(v, w.base, w.view))
            note(
                j, HEALTH_OK, ITEM_view_without_directory,
                json_sprintf("each lookup in the materialized view %.*s.%.*s asks nearly all nodes",
                             BYTES_FMT(w.base->keyspace), BYTES_FMT(w.view->name)),
                "Alter the view WITH directory = 'on' if its partitions are small, and otherwise "
                "WITH directory = 'off'");
        else if (is_stalled && (directories_find(d, DIRECTORY_BUILDING) ||
                                directory_is_missing(v, w.base, w.view)))
            note(j, HEALTH_WARN, ITEM_directory_stalled,
                 json_sprintf(
                     "the directory of the materialized view %.*s.%.*s is not being completed",
                     BYTES_FMT(w.base->keyspace), BYTES_FMT(w.view->name)),
                 v->has_down ? "Start or remove the nodes that are down: a build needs all of them"
                             : "Run nodetool viewbuildstatus on this node to see the error");
    }
}

static void judge_all(struct judge *j)
{
    const struct admin *a = j->a;
    if (!control_is_ready(a->control))
        note(j, HEALTH_ERROR, ITEM_not_ready, json_string("this node is not serving clients yet"),
             "Wait until the node has joined the cluster and caught up; its server log shows what "
             "it is waiting for");
    else if (control_refuses(a->control, REFUSAL_CLOSED) && !control_is_superseded(a->control))
        note(j, HEALTH_WARN, ITEM_no_clients,
             json_string("this node is not accepting client connections"),
             "Run nodetool enablebinary to accept them again. A drained node must be restarted");
    else if (!gossip_is_enabled(control_gossip(a->control)))
        note(j, HEALTH_WARN, ITEM_node_unreachable,
             json_string("gossip is disabled on this node, so other nodes count it as down"),
             "Run nodetool enablegossip");
    judge_admission(j);
    judge_other_cluster(j);
    judge_disk(j);
    judge_snapshots(j);
    judge_reflinks(j);
    judge_audit(j);
    judge_members(j);
    judge_unreached(j);
    judge_troubles(j);
    judge_straggler(j);
    judge_changes(j);
    judge_clocks(j);
    judge_trust(j);
    judge_certificates(j);
    judge_logins(j);
    judge_repair(j);
    judge_compaction(j);
    judge_backup(j);
    judge_damage(j);
    judge_rebuild(j);
    judge_start(j);
    judge_hints(j);
    judge_hints_lost(j);
    judge_lost_writes(j);
    health_judge_keyspaces(j);
    judge_directories(j);
    health_judge_ttl_limits(j);
    health_judge_vectors(j);
    judge_schema(j);
    judge_versions(j);
    judge_voters(j);
    judge_voters_spread(j);
}

json_t *health_judge(const struct admin *a, const struct snapshot *s, enum health *worst,
                     enum health *items)
{
    struct judge j = {.a = a,
                      .s = s,
                      .errors = json_array(),
                      .warnings = json_array(),
                      .notes = json_array(),
                      .worst = items};
    if (control_has_left(a->control)) /* it hears nothing of the cluster any more */
        note(&j, HEALTH_WARN, ITEM_no_clients,
             json_string("this node was decommissioned and has left the cluster"),
             "Stop it. What it shows of the cluster is out of date");
    else
        judge_all(&j);
    enum health h = json_array_size(j.errors)     ? HEALTH_ERROR
                    : json_array_size(j.warnings) ? HEALTH_WARN
                                                  : HEALTH_OK;
    if (worst)
        *worst = h;
    json_array_extend(j.errors, j.warnings);
    json_array_extend(j.errors, j.notes);
    json_decref(j.warnings);
    json_decref(j.notes);
    return json_pack("{s:s,s:o}", "status", status_names[h], "items", j.errors);
}

/* Load balancers go by the status. What is wrong with the cluster all nodes tell alike, and none of
 * them would be left. */
static void health_answer(struct admin_request *r)
{
    const struct control *c = r->admin->control;
    enum health worst;
    json_t *answer = health_judge(r->admin, r->state, &worst, NULL);
    bool is_bad = admin_flag(r, "strict") && worst == HEALTH_ERROR;
    admin_answer_status(r, is_bad || !control_takes_clients(c) ? 503 : 200, answer);
}

/* As health_judge(). Status 503 while this node takes no clients, and with ?strict while there is
 * any error; else 200. */
void route_health(struct admin_request *r)
{
    snapshot_take_if_able(r, SNAPSHOT_HEALTH, health_answer);
}
