/* See restore_plan.h. */
#include "server/backup/commands/restore_plan.h"

#include "cql/base/ascii.h"
#include "cql/schema/describe/describe.h"
#include "cql/schema/table_label.h"
#include "server/admin/route_tools.h"
#include "server/admin/table_names.h"
#include "server/admin/view_names.h"
#include "server/backup/commands/permissions.h"
#include "server/backup/commands/restore_check.h"
#include "server/coord/replicas.h"

#include <stdlib.h>

/* A keyspace, or a table if `table` is not null. */
struct name {
    struct bytes keyspace, table;
};

static struct name name_of(const char *text)
{
    const char *dot = strchr(text, '.');
    return dot ? (struct name){bytes_of(text, (size_t)(dot - text)), bytes_str(dot + 1)}
               : (struct name){bytes_str(text), BYTES_NULL};
}

static const struct keyspace *find_keyspace(const struct restore_plan *p, struct bytes name)
{
    const struct keyspace *ks = schema_keyspace(p->was, name);
    return ks && !ks->is_system && !ks->is_virtual && names_have(&p->manifest->head.keyspaces, name)
               ? ks
               : NULL;
}

static const struct table *find_table(const struct schema *s, const char *name)
{
    const struct table *t = admin_find_table(s, name);
    return t && table_traits(t)->is_in_backups ? t : NULL;
}

err_t restore_plan_open(struct restore_plan *p, const struct manifest *m, struct backup_io *io)
{
    struct fail *fail = &io->fail;
    p->manifest = m;
    err_t err = schema_decode(m->schema, &p->was, fail);
    if (err == OK && m->roles.n)
        err = access_decode(m->roles, &p->roles, fail);
    if (err != OK)
        return fail_set(fail, ERR_CORRUPT, "the schema of %s/%s cannot be read: %.*s",
                        io->place.location, io->tag, BYTES_FMT(fail->message));
    for (size_t i = 0; i < m->tables_count; i++) {
        const char *name = m->tables[i].table.name;
        const struct table *t = find_table(p->was, name);
        if (t == NULL || find_keyspace(p, t->keyspace) == NULL)
            return fail_set(fail, ERR_CORRUPT, "the backup's schema does not contain the table %s",
                            name);
    }
    return OK;
}

void restore_plan_free(struct restore_plan *p)
{
    if (p->was)
        schema_unref(p->was);
    if (p->roles)
        access_unref(p->roles);
    json_decref(p->statements.created);
    restore_drops_free(&p->drops);
    for (size_t i = 0; i < p->count; i++)
        restore_map_free(&p->targets[i].map);
    *p = (struct restore_plan){0};
}

/* --- Replication ------------------------------------------------------------------------------ */

static bool put_factor(struct bytes item, bool is_alone, struct buf *out)
{
    const uint8_t *colon = memrchr(item.p, ':', item.n);
    struct bytes dc = colon ? ascii_trim(bytes_of(item.p, (size_t)(colon - item.p)), " ")
                            : bytes_str("replication_factor"),
                 factor =
                     ascii_trim(colon ? bytes_skip(item, (size_t)(colon - item.p) + 1) : item, " ");
    buf_put_str(out, ", ");
    describe_string(dc, out);
    buf_put_str(out, ": ");
    describe_string(factor, out);
    return (colon || is_alone) && factor.n && factor.n <= 3 &&
           ascii_trim(factor, "0123456789").n == 0 && !bytes_equal_str(dc, "class");
}

/* Turns "3" or "dc1:3,dc2:2" into a CQL map. */
static const char *parse_replication(struct job *j, const char *text)
{
    struct buf map = buf_in(j->arena);
    buf_put_str(&map, "{'class': 'NetworkTopologyStrategy'");
    for (const char *at = text; at; at = strchr(at, ',') ? strchr(at, ',') + 1 : NULL)
        if (!put_factor(bytes_of(at, strcspn(at, ",")), strchr(text, ',') == NULL, &map))
            job_fail(j, ERR_INVALID,
                     "--replication takes a number for every datacenter, such as 3, or a list such "
                     "as dc1:3,dc2:2");
    buf_u8(&map, '}');
    return arena_cstr(j->arena, buf_bytes(&map));
}

/* True if the cluster has all datacenters of the replication, and enough nodes for the level. */
static bool fits_cluster(const struct job *j, const struct replication *r)
{
    const struct ring *ring = control_view(j->admin->control)->ring;
    struct bytes local = j->admin->node->data_center;
    int32_t nodes = (int32_t)ring->nodes_count, votes = r->factor < nodes ? r->factor : nodes;
    if (r->class == REPLICATION_NETWORK_TOPOLOGY)
        votes = 0;
    for (size_t i = 0; i < r->dcs_count; i++) {
        const struct replication_dc *d = &r->dcs[i];
        const struct ring_dc *dc = ring_dc(ring, d->dc);
        if (dc == NULL)
            return false;
        int32_t replicas =
            d->factor < (int32_t)dc->nodes_count ? d->factor : (int32_t)dc->nodes_count;
        if (!level_is_local(j->cl) || bytes_equal(d->dc, local))
            votes += replicas * (j->cl == CL_QUORUM ? 1 + d->extra_votes : 1);
    }
    return votes >= level_block_for(j->cl, r, local);
}

static void fail_replication(struct job *j, const struct keyspace *ks)
{
    const struct ring *ring = control_view(j->admin->control)->ring;
    struct buf was = buf_in(j->arena), example = buf_in(j->arena);
    describe_map(&keyspace_shown_replication(ks)->options, &was);
    for (uint32_t i = 0; i < ring->dcs_count; i++)
        buf_printf(&example, "%s%.*s:%u", i ? "," : "", BYTES_FMT(ring->dcs[i].name),
                   ring->dcs[i].nodes_count < 3 ? ring->dcs[i].nodes_count : 3);
    job_fail(j, ERR_INVALID,
             "this cluster lacks the datacenters or the nodes to write %.*s at %s with its "
             "replication %.*s: give a new one, such as --replication %.*s",
             BYTES_FMT(ks->name), consistency_name(j->cl), BYTES_FMT(buf_bytes(&was)),
             BYTES_FMT(buf_bytes(&example)));
}

static void check_target(struct restore_plan *p, struct job *j, const struct keyspace *ks,
                         struct bytes name)
{
    const struct keyspace *is = schema_keyspace(p->statements.is, name);
    if (is && (is->is_system || is->is_virtual))
        job_fail(j, ERR_INVALID, "%.*s is a system keyspace", BYTES_FMT(name));
    else if (is && p->statements.replication)
        job_warn(j, "the keyspace %.*s exists, so it keeps its replication", BYTES_FMT(name));
    else if (!is && !p->statements.replication && !fits_cluster(j, keyspace_shown_replication(ks)))
        fail_replication(j, ks);
}

/* --- Choosing --------------------------------------------------------------------------------- */

const char *restore_target_name(struct job *j, const char *table)
{
    const char *into = admin_text(j->request, "into");
    struct name own = name_of(table);
    bool is_named = names_have(&j->asked, bytes_str(table));
    if (j->asked.count && !is_named && !names_have(&j->asked, own.keyspace))
        return NULL;
    if (into == NULL || is_named)
        return into ? into : table;
    return (const char *)arena_printf(j->arena, "%s.%.*s", into, BYTES_FMT(own.table)).p;
}

static void choose_tables(struct restore_plan *p, struct job *j)
{
    const struct manifest *m = p->manifest;
    p->tables = arena_array(j->arena, struct manifest_table, m->tables_count);
    p->targets = arena_array(j->arena, struct restore_target, m->tables_count);
    for (size_t i = 0; i < m->tables_count; i++) {
        const char *name = m->tables[i].table.name, *target = restore_target_name(j, name);
        if (target == NULL)
            continue;
        p->tables[p->count] = m->tables[i];
        p->targets[p->count++] =
            (struct restore_target){.was = find_table(p->was, name), .table.name = target};
    }
}

static void choose(struct restore_plan *p, struct job *j, const char *text, const char *into)
{
    struct name from = name_of(text), to = into ? name_of(into) : from;
    const struct keyspace *ks = find_keyspace(p, from.keyspace);
    const struct table *t = from.table.p ? find_table(p->was, text) : NULL;
    const struct mview *v = ks && from.table.p ? schema_view(p->was, ks->name, from.table) : NULL;
    if (v) {
        job_fail(j, ERR_INVALID, "%s", view_names_refusal(v, j->arena));
        return;
    }
    struct bytes given = t ? table_names_given(j->request, t->name) : BYTES_NULL;
    if (given.n && !bytes_equal(table_shown_name(p->was, t->keyspace, t->name), given))
        t = NULL; /* another table had the CQL name for that one */
    if (ks == NULL || (from.table.p && t == NULL)) {
        job_fail(j, ERR_NOT_FOUND, "there is no %s %s in %s/%s",
                 from.table.p ? "table" : "keyspace", text, j->io.place.location, j->io.tag);
        return;
    }
    if (!from.table.p != !to.table.p) {
        job_fail(j, ERR_INVALID, "--into must name a %s, because %s is one",
                 t ? "table as keyspace.table" : "keyspace", text);
        return;
    }
    p->statements.own_name = t && into ? table_names_given(j->request, to.table) : BYTES_NULL;
    if (p->statements.own_name.n && t->items == NULL) {
        job_fail(j, ERR_INVALID, "only a DynamoDB table can have the name %s, and %s is none", into,
                 text);
        return;
    }
    check_target(p, j, ks, to.keyspace);
    if (t)
        statements_add_table(&p->statements, t, to.keyspace, to.table);
    else
        statements_add_keyspace(&p->statements, ks, to.keyspace);
    if (t && bytes_equal(from.table, to.table))
        statements_add_views(&p->statements, t, to.keyspace);
}

static void add_access(struct restore_plan *p, struct job *j)
{
    bool with_roles = admin_flag(j->request, "roles");
    if (with_roles)
        p->statements.replaced_role = permissions_replaceable_role(j->admin, p->roles);
    size_t absent_count = statements_add_access(
        &p->statements, p->roles, control_view(j->admin->control)->access, with_roles);
    if (with_roles && p->roles == NULL)
        job_fail(j, ERR_NOT_FOUND, "%s/%s contains no roles", j->io.place.location, j->io.tag);
    if (absent_count)
        job_warn(j,
                 "%zu roles of the backup have permissions on what was restored, but do not exist "
                 "here: restorebackup --roles creates them",
                 absent_count);
}

static err_t check_plan(struct restore_plan *p, struct job *j, struct fail *fail)
{
    for (size_t i = 0; i < p->count; i++)
        TRY(restore_check_table(j->request, &p->statements, p->targets[i].was,
                                p->targets[i].table.name, fail));
    TRY(permissions_check_statements(j->request, &p->statements, fail));
    return p->statements.conflict ? fail_set(fail, ERR_ALREADY_EXISTS, "%s", p->statements.conflict)
                                  : OK;
}

static bool is_of_this_cluster(const struct restore_plan *p, struct job *j)
{
    const char *cluster_id = p->manifest->head.cluster.id;
    return cluster_id && strcmp(cluster_id, job_cluster_id(j)) == 0;
}

/* True if the last DROP of that name directly follows the state that is restored. Nothing can have
 * been revoked or masked in between. */
static bool is_dropped_next(const struct survey *v, const char *table, int64_t at_ms)
{
    for (size_t i = v->changes_count; i-- > 0;) {
        const struct table_change *c = &v->changes[i];
        if (c->kind != TABLE_TRUNCATED && strcmp(c->table, table) == 0)
            return c->ms == at_ms && c->epoch == v->state_epoch + 1;
    }
    return false;
}

/* True if each wanted table that is gone was dropped at the moment that is restored. */
static bool ends_at_drop(const struct restore_plan *p, const struct survey *v, int64_t at_ms)
{
    size_t gone_count = 0, dropped_count = 0;
    for (size_t i = 0; i < p->count; i++) {
        if (permissions_original_of(p->statements.is, p->targets[i].was))
            continue;
        gone_count++;
        dropped_count += is_dropped_next(v, p->tables[i].table.name, at_ms);
    }
    return gone_count && gone_count == dropped_count;
}

static void choose_old_grants(struct restore_plan *p, struct job *j)
{
    const char *text = admin_text(j->request, "grants");
    if (text && strcmp(text, "backup") == 0)
        p->statements.old_grants = OLD_GRANTS_GIVEN;
    else if (text && strcmp(text, "none") == 0)
        p->statements.old_grants = OLD_GRANTS_LEFT_OUT;
    else if (text)
        job_fail(j, ERR_INVALID, "--grants takes \"backup\" or \"none\"");
}

void restore_plan_make(struct restore_plan *p, struct job *j, json_t *created,
                       const struct survey *survey, int64_t at_ms)
{
    const struct names *wanted = j->asked.count ? &j->asked : &p->manifest->head.keyspaces;
    const char *into = admin_text(j->request, "into"),
               *replication = admin_text(j->request, "replication");
    p->statements =
        (struct statements){.arena = j->arena,
                            .was = p->was,
                            .is = control_view(j->admin->control)->schema,
                            .replication = replication ? parse_replication(j, replication) : NULL,
                            .drops = &p->drops,
                            .has_own_roles = is_of_this_cluster(p, j),
                            .warnings = j->warnings,
                            .created = created};
    p->drops.request = j->request;
    names_for_each (name, wanted)
        choose(p, j, name, into);
    choose_tables(p, j);
    p->drops.is_copy_outdated = is_of_this_cluster(p, j) && !ends_at_drop(p, survey, at_ms);
    choose_old_grants(p, j);
    add_access(p, j);
    struct fail fail = {.arena = j->arena};
    if (j->err == OK && check_plan(p, j, &fail) != OK)
        job_fail(j, fail.err, "%.*s", BYTES_FMT(fail.message));
    p->statements.is = NULL; /* the view may be gone in the next turn */
}

/* A backup has the ids of access keys, but not their secrets. True if some are missing. */
static bool report_keys(struct job *j, const struct access *now, const struct access_role *saved)
{
    struct buf ids = buf_in(j->arena);
    for (uint32_t i = 0; i < saved->keys_count; i++) {
        struct bytes id = access_key_id(&saved->keys[i]);
        if (access_find_key(now, id) == NULL)
            buf_printf(&ids, "%s%.*s", ids.n ? ", " : "", BYTES_FMT(id));
    }
    if (ids.n)
        job_warn(j,
                 "access keys of the role %.*s were not restored, because a backup does not "
                 "contain their secrets: %.*s. Create each again with CREATE ACCESS KEY '<id>' "
                 "FOR <role> WITH PASSWORD = '<secret>', or create new ones",
                 BYTES_FMT(saved->name), BYTES_FMT(buf_bytes(&ids)));
    return ids.n > 0;
}

/* In the backup's own cluster a difference is a later change, which stays as later writes do. In
 * another cluster it means that the role has not been restored. */
static void report_roles(struct restore_plan *p, struct job *j)
{
    const struct view *v = control_view(j->admin->control);
    bool is_own = is_of_this_cluster(p, j);
    struct statements s = p->statements;
    s.is = v->schema;
    for (uint32_t i = 0; i < p->roles->roles_count; i++) {
        const struct access_role *saved = &p->roles->roles[i],
                                 *now = access_role_named(v->access, saved->name);
        struct bytes differences = statements_compare_role(&s, p->roles, v->access, saved);
        if (now && bytes_equal(saved->name, s.replaced_role) && bytes_equal(saved->hash, now->hash))
            job_warn(j,
                     "the role %.*s now has the password and the attributes from the backup, so "
                     "this cluster's initial password may no longer work",
                     BYTES_FMT(saved->name));
        if (differences.n)
            job_warn(j, "the existing role %.*s differs from the backup in: %.*s",
                     BYTES_FMT(saved->name), BYTES_FMT(differences));
        j->shortfalls += differences.n && !is_own;
        j->shortfalls += report_keys(j, v->access, saved) && !is_own;
    }
    for (uint32_t i = 0; i < p->roles->cidr_groups_count; i++) {
        const struct cidr_group *saved = &p->roles->cidr_groups[i],
                                *now = access_cidr_group(v->access, saved->name);
        if (cidr_group_equal(saved, now))
            continue;
        job_warn(j, "the CIDR group %.*s %s", BYTES_FMT(saved->name),
                 now ? "exists and differs from the backup" : "was not created again");
        j->shortfalls += !is_own;
    }
    if (access_has_cidrs(p->roles) && j->admin->node->access.cidr_mode != CIDR_ENFORCE)
        job_fall_short(
            j, "the backup has CIDR groups, but this node's cidr_authorizer does not enforce them");
}

void restore_plan_map(struct restore_plan *p, struct job *j)
{
    if (admin_flag(j->request, "roles"))
        report_roles(p, j);
    for (size_t i = 0; i < p->count; i++) {
        struct restore_target *target = &p->targets[i];
        const struct table *t =
            find_table(control_view(j->admin->control)->schema, target->table.name);
        struct fail fail = {.arena = j->arena};
        if (t == NULL)
            job_fail(j, ERR_INVALID, "%s is not a table that can be restored", target->table.name);
        else if (restore_map_init(&target->map, target->was, t, &fail) != OK)
            job_fail(j, fail.err, "%.*s", BYTES_FMT(fail.message));
        else
            target->table.id = t->id;
    }
}
