/* A client's change to the schema: see control.h.
 *
 *   VERB_CHANGE ─▶ proposed ──decided──▶ applied by this node's shards ─▶ by every live member, or out of time ─▶ answered
 *                     └──refused, no majority──▶ answered
 *
 * The statement is compiled against the state that it is decided on, again if another entry came
 * first. TRUNCATE must reach every replica: it is refused while a member is down, and fails when
 * one did not take it over in time.
 *
 * Without a majority, a client's statement that changes nothing in this node's state succeeds with
 * a warning, so that applications can run CREATE ... IF NOT EXISTS during a failover. */
#include "cql/base/sha256.h"
#include "cql/plan/access/access_change.h"
#include "cql/plan/ddl/ddl.h"
#include "cql/schema/change.h"
#include "cql/schema/directory.h"
#include "cql/schema/items.h"
#include "cql/schema/outdated.h"
#include "cql/schema/purge_records.h"
#include "server/cluster/schema_env.h"
#include "server/control/control_priv.h"
#include "server/execute/cidr_filter.h"

#include <stdlib.h>

enum { AGREEMENT_US = 10 * 1000 * 1000 };
/* A voter that seems down for less time may be one that this node has not heard from yet. */
enum { VOTER_ABSENT_US = 3 * 1000 * 1000 };
/* The level has so many slots on every shard; some are kept for built-in tables and for tables that
 * are being emptied. The tables of automatic snapshots have slots too. Up to KEPT_SPARE of them
 * take none from the schema. TRUNCATEs may add one for each snapshot that a node can have. */
enum { TABLES_MAX = 15000, KEPT_SPARE = 256 };

struct control_change {
    struct list link;
    struct control *control;
    struct message_change *m;
    bool decided;
    uint64_t epoch; /* to be served by everybody */
    struct mono_us until;
    /* It drops or outdates a table, and so many members that have not heard of that may still
     * acknowledge writes to the old one at a quorum. 0: it does not. */
    uint32_t stale_quorum;
    /* It raises the TTL limit of this table, and is answered when writes may use the new one. */
    bool raises_limit;
    /* It marks this table as deleting, and is answered when that is gone. */
    bool begins_drop;
    struct uuid table_id;
};

static void trace(struct control *c, struct message_change *m, enum trace_step step, uint64_t a)
{
    if (m->head.trace == NULL)
        return;
    struct now now = c->node->clock ? c->node->clock() : c->now;
    message_trace_mark(m->head.trace, now.mono, step, a, 0);
}

/* --- Compiling -------------------------------------------------------------------------------- */

struct uuid change_new_table_id(struct control *c)
{
    int64_t ticks = uuid_ticks_of_us(c->now.wall.us);
    if (ticks <= c->timeuuid.last_ticks)
        ticks = c->timeuuid.last_ticks + 1;
    c->timeuuid.last_ticks = ticks;
    struct uuid id;
    uuid_of_ticks(ticks, c->timeuuid.clock_seq_node, id.b);
    return id;
}

/* TRUNCATE is a change of the table's incarnation: taken over by every shard like any other, but no
 * event to clients. */
static err_t truncate_table(struct message_change *m, const struct statement *s,
                            struct schema *base, struct schema **out)
{
    const struct table *t;
    TRY(plan_truncate_table(s->ast, base, m->keyspace, &t, &m->fail));
    return schema_truncate_table(base, &t->id, out, &m->fail);
}

void control_set_kept_tables(struct control *c, size_t count)
{
    c->kept_tables_count = count;
}

err_t change_check_tables_count(const struct control *c, const struct schema *s, struct fail *fail)
{
    if (s->by_id.count > TABLES_MAX)
        return fail_set(fail, ERR_INVALID, "A node holds at most %d tables", TABLES_MAX);
    size_t kept_count = c->kept_tables_count + losses_tables_count(c);
    if (s->by_id.count + kept_count > TABLES_MAX + KEPT_SPARE)
        return fail_set(fail, ERR_INVALID,
                        "A node holds at most %d tables, and its automatic snapshots keep %zu: "
                        "delete some with nodetool clearsnapshot on every node",
                        TABLES_MAX, kept_count);
    return OK;
}

/* While nodes join, a range has the replicas before and after it, for which there must be room. */
static err_t check_replicas(const struct control *c, const struct schema *s, struct fail *fail)
{
    enum { MOST = REPLICAS_MAX / 2 };
    if (metadata_current(c->metadata)->changes.count == 0)
        return OK;
    const struct keyspace *ks;
    for (size_t i = 0; (ks = schema_next_keyspace(s, &i));)
        if (replication_factor_total(&ks->replication) > MOST)
            return fail_set(fail, ERR_INVALID,
                            "Keyspace %.*s cannot have more than %d replicas while nodes join",
                            BYTES_FMT(ks->name), MOST);
    return OK;
}

/* A keyspace that holds tables gets another replication when its data is where that says; the log
 * sees to it (server/cluster/metadata/change.h). Not if this node has everything. */
static err_t place_later(struct control *c, struct message_change *m, struct schema *base,
                         struct schema_change *change)
{
    struct fail *fail = &m->fail;
    struct bytes name = change->event.keyspace;
    const struct metadata_state *s = metadata_current(c->metadata);
    const struct keyspace *was = schema_keyspace(base, name),
                          *is = schema_keyspace(change->schema, name);
    size_t i = 0;
    if (was == NULL || is == NULL || was->is_access ||
        replication_is_same(&was->replication, &is->replication) ||
        schema_next_table(base, was, &i) == NULL)
        return OK;
    if (!metadata_has_replica(s, &s->changes, &is->replication))
        return fail_set(fail, ERR_CONFIG,
                        "Keyspace %.*s has tables and would be left without a replica, which would "
                        "delete all its rows. Nodes that are joining or leaving do not count",
                        BYTES_FMT(name));
    if (s->members_count == 1)
        return OK;
    int before = replication_factor_total(&was->replication),
        after = replication_factor_total(&is->replication);
    if (before + after > REPLICAS_MAX && s->members_count > REPLICAS_MAX)
        return fail_set(fail, ERR_INVALID,
                        "Keyspace %.*s cannot go from %d replicas to %d: old and new replicas both "
                        "count during the change, and a range can have at most %d",
                        BYTES_FMT(name), before, after, REPLICAS_MAX);
    TRY(metadata_check_room_placed(c->metadata, was, &is->replication, m->places_bytes, fail));
    /* Until all nodes know spares, a client's statement that needs them is refused. An automatic
     * replication promises nothing to anybody, and is better raised without them than not. */
    bool goes_without = s->features < FEATURE_SPARES && change_is_own(c->replicas.proposal, m);
    struct schema *next =
        schema_ask_replication(base, change->schema, name, goes_without ? 0 : s->epoch + 1);
    schema_unref(change->schema);
    change->schema = next;
    return OK;
}

static err_t change_schema(struct control *c, struct message_change *m, const struct statement *s,
                           struct schema *base, struct schema **out)
{
    struct schema_env env = {
        .now = c->now.wall,
        .new_table_id = change_new_table_id(c),
        .index_class = c->options.index_class ? bytes_str(c->options.index_class) : BYTES_NULL,
        .index_class_required = c->options.index_class != NULL && !c->options.index_class_optional,
        .streams_to_new_replicas = metadata_current(c->metadata)->members_count > 1,
        .sasi_enabled = c->options.sasi_enabled,
        .warnings = &m->warnings,
        .functions_enabled = c->options.functions_enabled,
        .default_rf = m->default_rf,
        .takes_any_java = m->is_restore,
        .takes_any_pattern = m->is_restore,
        .views_enabled = c->options.views_enabled,
        .defers_drops = !m->finishes_drop,
        .masks_enabled = c->options.masks_enabled || m->is_restore};
    schema_env_from_view(c->view, m->arena, &env);
    uint8_t secret[SHA256_BYTES];
    hmac_sha256(bytes_of(c->options.secret, sizeof c->options.secret),
                bytes_of(env.new_table_id.b, sizeof env.new_table_id.b), secret);
    memcpy(env.new_seal_key, secret, sizeof env.new_seal_key);
    struct schema_change change = {0};
    TRY(items_check_basis(base, m->basis, &m->fail));
    TRY(plan_ddl(s->ast, base, m->keyspace, &env, m->arena, &change, &m->fail));
    if (change.schema == NULL)
        return OK;
    err_t err = rounds_follow_tables(c, change.event.keyspace, &change.schema, &m->fail);
    if (err == OK && change.schema->by_id.count > base->by_id.count)
        err = change_check_tables_count(c, change.schema, &m->fail);
    if (err == OK)
        err = check_replicas(c, change.schema, &m->fail);
    if (err == OK)
        err = place_later(c, m, base, &change);
    if (err != OK) {
        schema_unref(change.schema);
        return err;
    }
    *out = change.schema;
    m->event = change.event;
    m->event.keyspace = arena_dup(m->arena, change.event.keyspace);
    m->event.name = arena_dup(m->arena, change.event.name);
    struct bytes *args = arena_array(m->arena, struct bytes, change.event.args_count);
    for (uint16_t i = 0; i < change.event.args_count; i++)
        args[i] = arena_dup(m->arena, change.event.args[i]);
    m->event.args = args;
    return OK;
}

/* Returns the fewest replicas that are a quorum, be it that of one datacenter. */
static uint32_t least_quorum(const struct replication *r)
{
    int32_t least = replication_factor_total(r);
    for (size_t i = 0; i < r->dcs_count; i++)
        if (r->dcs[i].factor && r->dcs[i].factor < least)
            least = r->dcs[i].factor;
    return (uint32_t)least / 2 + 1;
}

/* True if a member holds rows that others may read: not if it joins, as it takes over no row that
 * is gone, nor if it is declared dead. */
static bool is_holder(const struct metadata_state *s, const struct metadata_member *m)
{
    const struct change *x = change_of_member(&s->changes, m->number);
    return x == NULL || change_is_voluntary(x);
}

/* Returns ERR_UNAVAILABLE with that text if such a member is down. */
static err_t check_all_up(struct control *c, const char *text, struct fail *fail)
{
    const struct metadata_state *state = metadata_current(c->metadata);
    int32_t alive = 0, all = 0;
    for (uint32_t i = 0; i < state->members_count; i++) {
        const struct metadata_member *x = &state->members[i];
        if (!is_holder(state, x))
            continue;
        all++;
        alive += control_is_up(c, &x->host_id);
    }
    if (alive == all)
        return OK;
    fail_set(fail, ERR_UNAVAILABLE, "%s", text);
    fail->consistency = CL_ALL;
    fail->required = all;
    fail->alive = alive;
    return ERR_UNAVAILABLE;
}

/* Notes what the answer to a change must wait for or warn of. *after may be NULL, and is freed if
 * the change is refused. */
static err_t note_effects(struct control_change *x, const struct schema *before,
                          struct schema **after)
{
    const struct table *was, *is;
    x->stale_quorum = 0;
    x->raises_limit = x->begins_drop = false;
    if (*after == NULL)
        return OK;
    for (struct schema_changes c = schema_changes(before, *after);
         x->stale_quorum == 0 && schema_next_change(&c, &was, &is);) {
        if (was == NULL || was->kind == TABLE_KIND_DIRECTORY)
            continue;
        if (is == NULL || table_is_outdated(was, is))
            x->stale_quorum = least_quorum(&was->ks->replication);
        if (is && !bytes_equal(items_deleting_mark(was), items_deleting_mark(is))) {
            x->begins_drop = true;
            x->table_id = is->id;
        }
        if (is && ttl_is_longer(ttl_limit_of(&is->options), ttl_limit_of(&was->options))) {
            x->raises_limit = true;
            x->table_id = is->id;
        }
    }
    if (!x->raises_limit ||
        check_all_up(x->control,
                     "All nodes must be up to raise the TTL limit of a table, or to leave the "
                     "tombstone_gc mode 'ttl'",
                     &x->m->fail) == OK)
        return OK;
    schema_unref(*after);
    *after = NULL;
    return ERR_UNAVAILABLE;
}

static err_t confirm(const struct control *c, const struct confirmation *x,
                     const struct schema *base)
{
    /* The asker may have read the clock after this turn began. */
    enum { TURN_US = 100 * 1000 };
    bool has_come = !control_time_is_unsure(c) && x->time.us <= c->now.wall.us + TURN_US;
    return has_come && uuid_equal(&x->schema_version, &base->version) ? OK : ERR_STALE;
}

/* metadata_proposal.change */
static err_t make_change(void *tag, struct schema *base, struct now now, struct schema **out)
{
    struct control_change *x = tag;
    struct control *c = x->control;
    struct message_change *m = x->m;
    c->now = now;
    m->warnings.n = 0;
    m->fail = (struct fail){.arena = m->fail.arena};
    *out = NULL;
    if (m->confirms)
        return confirm(c, m->confirms, base);
    if (m->forced)
        return schema_force_purges(base, m->forced, now.wall, out, &m->fail);
    if (m->advances_ttl_limits) {
        *out = expiry_advance(c);
        return OK;
    }
    if (m->used_rounds) {
        *out = schema_use_rounds(base, m->used_rounds, now.wall);
        return OK;
    }
    if (change_is_own(c->migrations.proposal, m))
        return migrations_make(c, base, out, &m->fail);
    if (m->step) {
        struct schema_env env = {.now = now.wall, .new_table_id = change_new_table_id(c)};
        if (m->step->action == DIRECTORY_BEGIN || m->step->action == DIRECTORY_RESTART)
            TRY(change_check_tables_count(c, base, &m->fail));
        return schema_step_directory(base, m->step, &env, out, &m->fail);
    }
    if (change_is_own(c->replicas.proposal, m) && !replicas_make_statement(c, base))
        return OK;
    struct statement *s;
    TRY(statement_compile(m->text, base, m->keyspace, NULL, &s, &m->fail));
    err_t err = m->truncate ? truncate_table(m, s, base, out) : change_schema(c, m, s, base, out);
    if (err == OK)
        err = note_effects(x, base, out);
    if (err != OK) { /* names that the failure tells may be the statement's */
        m->fail.keyspace = arena_dup(m->arena, m->fail.keyspace);
        m->fail.name = arena_dup(m->arena, m->fail.name);
    }
    statement_unref(s);
    return err;
}

static void warn_of_exemption(const struct control *c, struct message_change *m,
                              const struct ast_statement *s, const struct access *next)
{
    if (s->kind != AST_CREATE_ROLE && s->kind != AST_ALTER_ROLE)
        return;
    const struct access_role *r = access_role_named(next, s->role.name.text);
    const char *why =
        r->cidr_groups_count ? cidr_filter_exemption(&c->node->access, next, r) : NULL;
    if (why)
        value_put(&m->warnings,
                  arena_printf(m->arena, "This node does not enforce ACCESS FROM CIDRS: %s", why));
}

/* metadata_proposal.change_access: as make_change(), where it counts who asks. Roles and
 * permissions are judged by the state that the change meets, not by the one that the session knew.
 * */
static err_t make_by_role(void *tag, const struct metadata_state *base, struct now now,
                          struct schema **schema, struct access **access)
{
    struct control_change *x = tag;
    struct control *c = x->control;
    struct message_change *m = x->m;
    struct requester who = {.access = base->access,
                            .role = m->author,
                            .checks_permissions = m->checks_permissions,
                            .is_restore = m->is_restore,
                            .keyspace = m->keyspace};
    c->now = now;
    m->warnings.n = 0;
    m->fail = (struct fail){.arena = m->fail.arena};
    *schema = NULL;
    *access = NULL;
    if (m->author != ROLE_OWNER && access_role(base->access, m->author) == NULL)
        return fail_set(&m->fail, ERR_UNAUTHORIZED,
                        "The role that you logged in with no longer exists");
    if (m->cidr_group)
        return access_change_cidr_group(base->access, m->cidr_group, access, &m->fail);
    struct statement *s;
    TRY(statement_compile(m->text, base->schema, m->keyspace, NULL, &s, &m->fail));
    err_t err = needs_check(s, &who, &m->fail);
    if (err == OK && m->about_roles) {
        struct schema_env env = {.now = c->now.wall, .warnings = &m->warnings};
        schema_env_from_view(c->view, m->arena, &env);
        err = plan_access_change(s->ast, base->schema, &who, &env, m->new_key, access, &m->fail);
        if (*access)
            warn_of_exemption(c, m, s->ast, *access);
    } else if (err == OK) {
        err = m->truncate ? truncate_table(m, s, base->schema, schema)
                          : change_schema(c, m, s, base->schema, schema);
    }
    if (err == OK)
        err = note_effects(x, base->schema, schema);
    if (err != OK) {
        m->fail.keyspace = arena_dup(m->arena, m->fail.keyspace);
        m->fail.name = arena_dup(m->arena, m->fail.name);
    }
    statement_unref(s);
    return err;
}

/* Whoever takes nodes without TLS takes those that would make themselves superusers. */
static err_t check_trust(struct control *c, struct message_change *m)
{
    const struct metadata_member *open =
        m->about_roles ? control_least_trusted(c, true, INTERNODE_CLOSED) : NULL;
    if (open == NULL)
        return OK;
    char address[ADDRESS_TEXT_MAX] = "a node";
    const struct member *known = view_member(c->view, open->number);
    if (known)
        address_format(known->internode, address);
    return fail_set(&m->fail, ERR_INVALID,
                    "Roles require all nodes to accept only TLS for internode connections, and %s "
                    "does not: see nodetool health",
                    address);
}

/* --- Agreement -------------------------------------------------------------------------------- */

uint32_t changes_missing(const struct control *c, uint64_t epoch, bool all, uint32_t most)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    uint32_t n = 0;
    for (uint32_t i = 0; i < s->members_count && n < most; i++) {
        const struct metadata_member *m = &s->members[i];
        bool must = all && is_holder(s, m);
        if (control_is_self(c, &m->host_id) || (!must && !control_is_up(c, &m->host_id)))
            continue;
        n += control_peer_epoch(c, &m->host_id) < epoch;
    }
    return n;
}

static void answer(struct control *c, struct control_change *x, err_t err)
{
    trace(c, x->m, STEP_PUBLISHED, c->node->topology.shards);
    list_remove(&x->link);
    message_reply(&c->out, &x->m->head, err);
    free(x);
}

/* Who was cut off goes by the roles that it last knew until it is back. */
static void warn_of_absent(struct control *c, struct message_change *m)
{
    const struct view *v = c->view;
    struct buf names = buf_in(m->arena);
    for (uint32_t i = 0; i < v->members_count; i++) {
        char address[ADDRESS_TEXT_MAX];
        if (v->members[i].up || i == v->self)
            continue;
        address_format(v->members[i].internode, address);
        buf_printf(&names, "%s%s", names.n ? ", " : "", address);
    }
    if (names.n)
        value_put(&m->warnings,
                  arena_printf(m->arena,
                               "%.*s cannot be reached: if it is running, it uses the previous "
                               "roles and permissions until it reconnects",
                               BYTES_FMT(buf_bytes(&names))));
}

/* Replicas that know of the change refuse writes to the old table. Those that are cut off together
 * with a coordinator cannot know. */
static void warn_of_stale_quorum(struct control *c, const struct control_change *x)
{
    uint32_t missing = changes_missing(c, x->epoch, true, MEMBERS_MAX);
    if (missing >= x->stale_quorum)
        value_put(&x->m->warnings,
                  arena_printf(x->m->arena,
                               "%u of the nodes did not confirm this change. If they are running "
                               "but cut off, they may acknowledge writes to the table as it was "
                               "before, even at a quorum, until they are back",
                               missing));
}

/* Returns true while a raised TTL limit is still to be confirmed. */
static bool awaits_limit(struct control *c, struct control_change *x)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    const struct table *t = schema_table_by_id(s->schema, &x->table_id);
    if (t == NULL || table_takes_ttl(t, ttl_limit_of(&t->options))) {
        x->epoch = s->epoch;
    } else if (c->now.mono.us < x->until.us) {
        expiry_propose(c);
        return true;
    } else {
        value_put(
            &x->m->warnings,
            arena_printf(x->m->arena,
                         "Not all nodes have confirmed this change. Until they do, no write "
                         "to %.*s.%.*s gets a TTL of more than %d seconds: see nodetool health",
                         BYTES_FMT(t->keyspace), BYTES_FMT(t->name), t->purged.ttl.accepted_s));
    }
    x->raises_limit = false;
    return false;
}

/* Returns true while a table that is deleting still exists. */
static bool awaits_drop(struct control *c, struct control_change *x)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    const struct table *t = schema_table_by_id(s->schema, &x->table_id);
    if (t == NULL) {
        x->epoch = s->epoch;
        x->begins_drop = false;
    } else if (c->now.mono.us >= x->until.us && c->served_epoch >= x->epoch) {
        answer(c, x,
               fail_set(&x->m->fail, ERR_OVERLOADED,
                        "%.*s.%.*s takes no more writes, but is not dropped yet. That happens as "
                        "soon as a majority of its replicas confirms that its stream is complete",
                        BYTES_FMT(t->keyspace), BYTES_FMT(t->name)));
    }
    return t != NULL;
}

static bool settle(struct control *c, struct control_change *x)
{
    if (x->decided && x->begins_drop && awaits_drop(c, x))
        return false;
    if (!x->decided || (x->raises_limit && awaits_limit(c, x)) || c->served_epoch < x->epoch)
        return false;
    struct message_change *m = x->m;
    uint32_t n =
        changes_missing(c, x->epoch, m->truncate, c->now.mono.us < x->until.us ? 1 : MEMBERS_MAX);
    if (m->about_roles && (n == 0 || c->now.mono.us >= x->until.us))
        warn_of_absent(c, m);
    if (x->stale_quorum && (n == 0 || c->now.mono.us >= x->until.us))
        warn_of_stale_quorum(c, x);
    if (n == 0) {
        answer(c, x, OK);
        return true;
    }
    if (c->now.mono.us < x->until.us)
        return false;
    if (!m->truncate) { /* decided all the same: who comes later follows the log */
        answer(c, x, OK);
        return true;
    }
    uint32_t members = metadata_current(c->metadata)->members_count;
    answer(c, x,
           fail_set(&m->fail, ERR_TRUNCATE, "Truncate timed out - received only %u responses",
                    members - n));
    return true;
}

void changes_settle(struct control *c)
{
    list_for_each_safe(it, tmp, &c->changes)
    {
        settle(c, container_of(it, struct control_change, link));
    }
}

struct mono_us changes_deadline(const struct control *c)
{
    struct mono_us d = MONO_NEVER;
    list_for_each(it, &c->changes)
    {
        const struct control_change *x = container_of(it, struct control_change, link);
        if (x->decided && c->served_epoch >= x->epoch && x->until.us < d.us)
            d = x->until;
    }
    return d;
}

/* --- Without a majority ----------------------------------------------------------------------- */

static bool depends_on_roles(const struct message_change *m)
{
    return m->about_roles || (m->author != ROLE_NOBODY && m->author != ROLE_OWNER);
}

static bool is_majority_absent(const struct control *c)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    uint8_t present = 0;
    for (uint8_t i = 0; i < s->voters_count; i++) {
        const struct member *m = view_member(c->view, s->voters[i]);
        present += m == NULL || m->up || c->now.mono.us - m->down_since.us < VOTER_ABSENT_US;
    }
    return present <= s->voters_count / 2;
}

/* Applies the change to this node's state without proposing it, and leaves no message in it. The
 * caller releases *schema and *access, which may be NULL. */
static err_t try_out(struct control_change *x, struct schema **schema, struct access **access)
{
    struct control *c = x->control;
    struct message_change *m = x->m;
    const struct metadata_state *s = metadata_current(c->metadata);
    *access = NULL;
    err_t err = depends_on_roles(m) ? make_by_role(x, s, c->now, schema, access)
                                    : make_change(x, s->schema, c->now, schema);
    if (err != OK || *schema || *access)
        m->warnings.n = 0;
    m->fail = (struct fail){.arena = m->fail.arena};
    return err;
}

/* Answers x and returns true if its statement is permitted and changes nothing in this node's
 * state. An error is not reported, because that state may be out of date. */
static bool answer_unconfirmed(struct control *c, struct control_change *x)
{
    struct message_change *m = x->m;
    struct schema *schema;
    struct access *access;
    if (!m->may_be_unconfirmed)
        return false;
    if (try_out(x, &schema, &access) != OK || schema || access) {
        if (schema)
            schema_unref(schema);
        access_unref(access);
        return false;
    }
    value_put(&m->warnings,
              bytes_str("No majority of the metadata voters is reachable. The statement changes "
                        "nothing in this node's schema and roles, so nothing was done. Nodes that "
                        "cannot be reached may have newer changes"));
    answer(c, x, OK);
    return true;
}

/* --- Beginning and end ------------------------------------------------------------------------ */

/* Before readers use a directory, every node must write it. Before a directory is dropped, no node
 * may read it. Before the first one exists, every node must know the feature. */
static bool is_too_early(const struct control *c, const struct message_change *m)
{
    switch (m->step->action) {
    case DIRECTORY_BEGIN:
    case DIRECTORY_READY:
    case DIRECTORY_DROP:
        return c->served_epoch < m->head.epoch || changes_missing(c, m->head.epoch, true, 1);
    case DIRECTORY_RELEASE: return c->directory_holds > 0;
    default: return false;
    }
}

void control_hold_directories(struct control *c, bool begins)
{
    c->directory_holds += begins ? 1 : -1;
}

/* True if the change waits for control_loss_checked(). A statement that fails here is proposed all
 * the same, and gets its error there. */
static bool awaits_loss_check(struct control *c, struct message_change *m)
{
    struct schema *is;
    struct access *none;
    if (!m->needs_loss_check || c->listener.check_loss == NULL)
        return false;
    m->needs_loss_check = false;
    /* A drop in two steps cannot be refused after the first, so this looks at the second. */
    m->finishes_drop = true;
    err_t err = try_out(&(struct control_change){.control = c, .m = m}, &is, &none);
    m->finishes_drop = false;
    if (err != OK || is == NULL)
        return false;
    bool waits = c->listener.check_loss(c->listener.ctx, c->now,
                                        metadata_current(c->metadata)->schema, is, m);
    schema_unref(is);
    return waits;
}

void control_loss_checked(struct control *c, struct now now, struct message_change *m,
                          const char *obstacle)
{
    c->now = now;
    if (obstacle)
        message_reply(&c->out, &m->head, fail_set(&m->fail, ERR_INVALID, "%s", obstacle));
    else
        change_begin(c, m);
    control_settle(c);
}

void change_begin(struct control *c, struct message_change *m)
{
    trace(c, m, STEP_CHANGE, 0);
    if (metadata_current(c->metadata) == NULL) {
        message_reply(&c->out, &m->head,
                      fail_set(&m->fail, ERR_SERVER, "This node is not a member of a cluster yet"));
        return;
    }
    err_t err = m->step && is_too_early(c, m) ? ERR_BUSY : check_trust(c, m);
    if (err == OK && m->truncate) /* a member that is down would keep what was to go */
        err = check_all_up(c, "Cannot achieve consistency level ALL", &m->fail);
    if (err != OK) {
        message_reply(&c->out, &m->head, err);
        return;
    }
    if (room_ask(c, m) || awaits_loss_check(c, m))
        return;
    struct control_change *x = xcalloc(1, sizeof *x);
    x->control = c;
    x->m = m;
    list_push_back(&c->changes, &x->link);
    /* A proposal takes a second to fail, and an application may have many such statements. */
    if (is_majority_absent(c) && answer_unconfirmed(c, x))
        return;
    struct metadata_proposal p = {.tag = x, .change = make_change, .author = m->author};
    if (depends_on_roles(m))
        p.change_access = make_by_role;
    metadata_propose(c->metadata, c->now, p);
}

struct own_change *change_new_own(void)
{
    struct own_change *own = xcalloc(1, sizeof *own);
    arena_init(&own->arena, 0);
    return own;
}

void change_begin_own(struct control *c, struct own_change *own, struct bytes text,
                      bool about_roles)
{
    struct message_change *m = &own->change;
    struct arena *a = &own->arena;
    *m = (struct message_change){.head = {.from = ENDPOINT_CONTROL,
                                          .to = ENDPOINT_CONTROL,
                                          .verb = VERB_CHANGE,
                                          .needs_reply = true},
                                 .text = text,
                                 .arena = a,
                                 .about_roles = about_roles,
                                 .advances_ttl_limits = own->advances_ttl_limits,
                                 .places = own->places,
                                 .author = ROLE_OWNER,
                                 .fail = {.arena = a},
                                 .warnings = buf_in(a)};
    change_begin(c, m);
}

bool change_is_own(const struct own_change *own, const struct message_change *m)
{
    return own && m == &own->change;
}

void change_free_own(struct control *c, struct own_change **own)
{
    if (*own == NULL)
        return;
    list_for_each_safe(it, tmp, &c->changes)
    {
        struct control_change *x = container_of(it, struct control_change, link);
        if (x->m != &(*own)->change)
            continue;
        list_remove(&x->link);
        free(x);
    }
    arena_free(&(*own)->arena);
    free(*own);
    *own = NULL;
}

void change_outcome(struct control *c, const struct metadata_event *e)
{
    struct control_change *x = e->tag;
    struct message_change *m = x->m;
    m->changed = e->err == OK && e->changed;
    bool lacks_majority = e->err == ERR_UNAVAILABLE && e->answered < e->required;
    if (lacks_majority && m->fail.err == OK && answer_unconfirmed(c, x))
        return;
    if (!m->changed) {
        if (e->err != OK && m->fail.err == OK) {
            fail_set(&m->fail, e->err, "%.*s", BYTES_FMT(e->message));
            m->fail.consistency = CL_QUORUM; /* of the voters, in the terms that drivers know */
            m->fail.received = m->fail.alive = e->answered;
            m->fail.required = e->required;
            m->fail.write_type = "SIMPLE";
        }
        answer(c, x, e->err);
        return;
    }
    trace(c, m, STEP_PERSISTED, c->node->topology.shards);
    x->decided = true;
    x->epoch = metadata_current(c->metadata)->epoch;
    x->until.us = c->now.mono.us + (m->truncate ? c->truncate_timeout_us : AGREEMENT_US);
    /* The next step waits for the others. */
    if (m->advances_ttl_limits || m->finishes_drop || m->used_rounds ||
        change_is_own(c->replicas.proposal, m) || change_is_own(c->migrations.proposal, m) ||
        (m->step && m->step->action != DIRECTORY_HOLD))
        x->until = c->now.mono;
}
