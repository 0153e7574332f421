/* See restore_plan.h. */
#include "server/backup/commands/restore_plan.h"

#include "cql/base/ascii.h"
#include "cql/schema/describe/describe.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/step.h"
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

static const struct keyspace *find_keyspace(const struct restore_plan *p, const json_t *manifest,
                                            struct bytes name)
{
    const json_t *all = json_object_get(manifest, "keyspaces");
    const struct keyspace *ks = schema_keyspace(p->was, name);
    for (size_t i = 0; ks && !ks->is_system && !ks->is_virtual && i < json_array_size(all); i++)
        if (bytes_equal_str(name, json_string_value(json_array_get(all, i))))
            return ks;
    return NULL;
}

static const struct table *find_table(const struct schema *s, const char *name)
{
    const struct table *t = admin_find_table(s, name);
    return t && backup_takes_table(t) ? t : NULL;
}

err_t restore_plan_open(struct restore_plan *p, const struct backup_io *opened, struct fail *fail)
{
    const json_t *tables = json_object_get(opened->result, "tables");
    err_t err = schema_decode(buf_bytes(&opened->schema), &p->was, fail);
    if (err == OK && opened->roles.n)
        err = access_decode(buf_bytes(&opened->roles), &p->roles, fail);
    if (err != OK)
        return fail_set(fail, ERR_CORRUPT, "the schema of %s/%s cannot be read: %.*s",
                        opened->place.location, opened->tag, BYTES_FMT(fail->message));
    for (size_t i = 0; i < json_array_size(tables); i++) {
        const char *name = text_at(json_array_get(tables, i), "table");
        const struct table *t = find_table(p->was, name);
        if (t == NULL || find_keyspace(p, opened->result, t->keyspace) == NULL)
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
    json_decref(p->tables);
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
    const struct ring *ring = j->admin->control->view->ring;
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
    const struct ring *ring = j->admin->control->view->ring;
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

static void choose_tables(struct restore_plan *p, const json_t *manifest, struct name from,
                          struct name to)
{
    json_t *entry;
    size_t i;
    json_array_foreach(json_object_get(manifest, "tables"), i, entry)
    {
        struct name own = name_of(text_at(entry, "table"));
        if (!bytes_equal(own.keyspace, from.keyspace) || json_object_get(entry, "into") ||
            (from.table.p && !bytes_equal(own.table, from.table)))
            continue;
        json_object_set_new(entry, "into",
                            json_sprintf("%.*s.%.*s", BYTES_FMT(to.keyspace),
                                         BYTES_FMT(to.table.p ? to.table : own.table)));
        json_array_append(p->tables, entry);
    }
}

static void choose(struct restore_plan *p, struct job *j, const json_t *manifest, const char *text,
                   const char *into)
{
    struct name from = name_of(text), to = into ? name_of(into) : from;
    const struct keyspace *ks = find_keyspace(p, manifest, from.keyspace);
    const struct table *t = from.table.p ? find_table(p->was, text) : NULL;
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
    check_target(p, j, ks, to.keyspace);
    if (t)
        statements_add_table(&p->statements, t, to.keyspace, to.table);
    else
        statements_add_keyspace(&p->statements, ks, to.keyspace);
    if (t && bytes_equal(from.table, to.table))
        statements_add_views(&p->statements, t, to.keyspace);
    choose_tables(p, manifest, from, to);
}

static void add_access(struct restore_plan *p, struct job *j)
{
    bool with_roles = admin_flag(j->request, "roles");
    size_t absent_count = statements_add_access(&p->statements, p->roles,
                                                j->admin->control->view->access, with_roles);
    if (with_roles && p->roles == NULL)
        job_fail(j, ERR_NOT_FOUND, "%s/%s contains no roles", j->io.place.location, j->io.tag);
    if (absent_count)
        job_warn(j,
                 "%zu roles of the backup have permissions on what was restored, but do not exist "
                 "here: restorebackup --roles creates them",
                 absent_count);
}

void restore_plan_make(struct restore_plan *p, struct job *j, const json_t *manifest,
                       json_t *created)
{
    const json_t *all = json_object_get(manifest, "keyspaces");
    const char *const *names, *into = admin_text(j->request, "into"),
                              *replication = admin_text(j->request, "replication");
    size_t count = admin_list(j->request, "keyspaces", &names);
    p->tables = json_array();
    p->statements =
        (struct statements){.arena = j->arena,
                            .was = p->was,
                            .is = j->admin->control->view->schema,
                            .replication = replication ? parse_replication(j, replication) : NULL,
                            .created = created};
    for (size_t i = 0; i < count; i++)
        choose(p, j, manifest, names[i], into);
    for (size_t i = 0; count == 0 && i < json_array_size(all); i++)
        choose(p, j, manifest, json_string_value(json_array_get(all, i)), NULL);
    add_access(p, j);
    p->statements.is = NULL; /* the view may be gone in the next turn */
}

void restore_plan_map(struct restore_plan *p, struct job *j)
{
    json_t *entry;
    size_t i;
    json_array_foreach(p->tables, i, entry)
    {
        const char *into = text_at(entry, "into");
        const struct table *t = find_table(j->admin->control->view->schema, into);
        struct fail fail = {.arena = j->arena};
        struct restore_map map = {0};
        err_t err =
            t ? restore_map_init(&map, find_table(p->was, text_at(entry, "table")), t, &fail)
              : fail_set(&fail, ERR_INVALID, "%s is not a table that can be restored", into);
        if (err == OK)
            json_object_set_new(entry, "step",
                                json_pack("{s:s,s:o,s:o}", "table", into, "id",
                                          json_of_uuid(&t->id), "map", backup_step_map(&map)));
        else
            job_fail(j, err, "%.*s", BYTES_FMT(fail.message));
        restore_map_free(&map);
    }
}
