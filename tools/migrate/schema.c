/* Keyspaces and tables as both servers' system_schema has them; making them is in schema_copy.c:
 * see schema.h. */
#include "tools/migrate/schema_priv.h"

#include "cql/base/order.h"
#include "cql/types/value.h"
#include "tools/migrate/say.h"
#include "tools/migrate/state.h"

#include <stdarg.h>

err_t schema_ask(struct schema *s, enum side side, struct response *out, struct fail *fail,
                 const char *format, ...)
{
    va_list args;
    char text[1024];
    va_start(args, format);
    int n = vsnprintf(text, sizeof text, format, args);
    va_end(args);
    ensure(n >= 0 && (size_t)n < sizeof text);
    return server_query(s->servers[side], s->connections[side], bytes_str(text), s->arena, out,
                        fail);
}

void schema_refuse(struct schema *s, const char *what, struct bytes keyspace, struct bytes name,
                   struct bytes why)
{
    s->refused++;
    say("%s %.*s%s%.*s: %.*s", what, BYTES_FMT(keyspace), name.n ? "." : "", BYTES_FMT(name),
        BYTES_FMT(why));
}

void schema_refuse_rows(struct schema *s, struct bytes keyspace, struct bytes name,
                        struct bytes why)
{
    s->lacks_rows = true;
    schema_refuse(s, "table", keyspace, name, why);
}

err_t schema_check_refused(const struct schema *s, struct fail *fail)
{
    if (s->refused && !s->options->leave_out && !s->options->verify)
        return fail_set(fail, ERR_INVALID,
                        "no row is copied because of this; --leave-out copies the rest");
    return OK;
}

/* --- servers and keyspaces -------------------------------------------------------------------- */

/* Lists the host IDs in ascending order, so that every node gives the same text. */
static err_t read_hosts(struct schema *s, enum side side, struct bytes local, struct fail *fail)
{
    struct response r;
    struct buf text = buf_in(s->arena);
    TRY(schema_ask(s, side, &r, fail, "SELECT host_id FROM system.peers"));
    struct bytes *ids = arena_array(s->arena, struct bytes, r.rows_count + 2);
    size_t count = 1;
    for (ids[0] = local; server_row(&r, &ids[count]);)
        count++;
    qsort(ids, count, sizeof *ids, order_bytes);
    for (size_t i = 0; i < count; i++)
        if (ids[i].n == 16) {
            buf_put_str(&text, text.n ? " " : "");
            uuid_print(ids[i].p, &text);
        }
    s->hosts[side] = buf_bytes(&text);
    return text.n ? OK : fail_set(fail, ERR_PROTOCOL, "%s has no host ID", s->servers[side]->label);
}

static err_t connect_for_import(struct schema *s, uint32_t turn, const char *option,
                                const char *what, struct fail *fail)
{
    net_close(s->connections[TO]);
    s->connections[TO] = NULL;
    TRY(server_connect(s->servers[TO], s->net, turn, (struct connection_owner){0},
                       &s->connections[TO], fail));
    if (bytes_is_null(connection_supported(net_machine(s->connections[TO]), option)))
        return fail_set(fail, ERR_CONFIG,
                        "TO does not accept %s: it is not Helenus, or it is an older version",
                        what);
    return OK;
}

err_t schema_connect_for_import(struct schema *s, const char *option, const char *what,
                                struct fail *fail)
{
    /* The error is that of the first host. */
    struct fail later = {.arena = fail->arena};
    err_t err = connect_for_import(s, 0, option, what, fail);
    for (uint32_t turn = 1; err != OK && turn < s->servers[TO]->hosts_count; turn++)
        if (connect_for_import(s, turn, option, what, &later) == OK)
            err = OK;
    return err;
}

err_t schema_check_servers(struct schema *s, struct fail *fail)
{
    struct response r;
    struct bytes row[2];
    for (int side = FROM; side < SIDES; side++) {
        TRY(schema_ask(s, (enum side)side, &r, fail,
                       "SELECT partitioner, host_id FROM system.local"));
        if (!server_row(&r, row))
            return fail_set(fail, ERR_PROTOCOL, "%s: system.local is empty",
                            s->servers[side]->label);
        const uint8_t *dot = memrchr(row[0].p, '.', row[0].n);
        struct bytes name = dot ? bytes_skip(row[0], (size_t)(dot + 1 - row[0].p)) : row[0];
        if (!bytes_equal_str(name, "Murmur3Partitioner"))
            return fail_set(fail, ERR_CONFIG, "%s has %.*s: only Murmur3Partitioner is supported",
                            s->servers[side]->label, BYTES_FMT(name));
        TRY(read_hosts(s, (enum side)side, row[1], fail));
    }
    bool same = state_hosts_overlap(s->hosts[FROM], s->hosts[TO]);
    return same ? fail_set(fail, ERR_CONFIG, "FROM and TO are the same cluster") : OK;
}

bool schema_is_of_the_server(struct bytes keyspace)
{
    /* Users may have keyspaces whose names begin with "system_" too. */
    static const char *const names[] = {"system",
                                        "system_accord",
                                        "system_auth",
                                        "system_auth_v2",
                                        "system_backups",
                                        "system_cluster_metadata",
                                        "system_distributed",
                                        "system_distributed_everywhere",
                                        "system_metrics",
                                        "system_multiregion_info",
                                        "system_replicated_keys",
                                        "system_schema",
                                        "system_schema_mcs",
                                        "system_traces",
                                        "system_views",
                                        "system_virtual_schema"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (bytes_equal_str(keyspace, names[i]))
            return true;
    return false;
}

err_t schema_find_keyspaces(struct schema *s, struct fail *fail)
{
    const struct migrate_options *o = s->options;
    struct response r;
    struct bytes row[1];
    TRY(schema_ask(s, FROM, &r, fail, "SELECT keyspace_name FROM system_schema.keyspaces"));
    s->keyspaces = arena_array(s->arena, struct bytes, r.rows_count + 1);
    bool *seen = arena_array(s->arena, bool, o->keyspaces_count + 1);
    while (server_row(&r, row)) {
        bool wanted = o->keyspaces_count == 0 && !schema_is_of_the_server(row[0]);
        for (uint32_t i = 0; i < o->keyspaces_count; i++)
            if (bytes_equal_str(row[0], o->keyspaces[i]))
                wanted = seen[i] = true;
        if (wanted)
            s->keyspaces[s->keyspaces_count++] = row[0];
    }
    for (uint32_t i = 0; i < o->keyspaces_count; i++) {
        if (!seen[i])
            return fail_set(fail, ERR_NOT_FOUND, "FROM has no keyspace %s", o->keyspaces[i]);
        if (schema_is_of_the_server(bytes_str(o->keyspaces[i])))
            return fail_set(fail, ERR_CONFIG, "%s is a system keyspace", o->keyspaces[i]);
    }
    return s->keyspaces_count
               ? OK
               : fail_set(
                     fail, ERR_NOT_FOUND,
                     "FROM has only system keyspaces; the source must be named before the target");
}

err_t schema_has_table(struct schema *s, struct bytes keyspace, struct bytes name, bool *out,
                       struct fail *fail)
{
    struct response r;
    TRY(schema_ask(s, TO, &r, fail,
                   "SELECT id FROM system_schema.tables WHERE keyspace_name = '%.*s' AND "
                   "table_name = '%.*s'",
                   BYTES_FMT(keyspace), BYTES_FMT(name)));
    *out = r.rows_count > 0;
    return OK;
}

/* --- tables ----------------------------------------------------------------------------------- */

static enum column_kind kind_of(struct bytes text)
{
    return bytes_equal_str(text, "partition_key") ? COLUMN_PARTITION
           : bytes_equal_str(text, "clustering")  ? COLUMN_CLUSTERING
           : bytes_equal_str(text, "static")      ? COLUMN_STATIC
                                                  : COLUMN_REGULAR;
}

static bool has_flag(struct bytes flags, const char *name)
{
    struct type set = {.id = TYPE_SET};
    struct collection_iter it = collection_iter(&set, flags);
    for (struct bytes one; collection_next(&it, &one);)
        if (bytes_equal_str(one, name))
            return true;
    return false;
}

/* system_schema shows a COMPACT STORAGE table as it is stored. A dense one may have a hidden column
 * of type empty. Any other has a hidden clustering column and a hidden value, and its regular
 * columns are listed as static. */
static void hide_compact_columns(struct table *t, bool is_dense)
{
    uint16_t kept = 0;
    for (uint16_t i = 0; i < t->count; i++) {
        struct column c = t->columns[i];
        if (is_dense ? bytes_equal_str(c.type_text, "empty")
                     : c.kind == COLUMN_CLUSTERING || c.kind == COLUMN_REGULAR)
            continue;
        c.kind = c.kind == COLUMN_STATIC ? COLUMN_REGULAR : c.kind;
        t->columns[kept++] = c;
    }
    t->count = kept;
}

err_t schema_read_columns(struct schema *s, enum side side, struct table *t, struct fail *fail)
{
    struct response r;
    struct bytes row[5], flags;
    TRY(schema_ask(s, side, &r, fail,
                   "SELECT flags FROM system_schema.tables WHERE keyspace_name = '%.*s' AND "
                   "table_name = '%.*s'",
                   BYTES_FMT(t->keyspace), BYTES_FMT(t->name)));
    bool is_table = server_row(&r, &flags), is_dense = is_table && has_flag(flags, "dense");
    t->is_compact = is_dense || (is_table && !has_flag(flags, "compound"));
    TRY(schema_ask(s, side, &r, fail,
                   "SELECT column_name, kind, position, type, clustering_order FROM "
                   "system_schema.columns WHERE keyspace_name = '%.*s' AND table_name = '%.*s'",
                   BYTES_FMT(t->keyspace), BYTES_FMT(t->name)));
    t->columns = arena_array(s->arena, struct column, r.rows_count + 1);
    while (server_row(&r, row))
        t->columns[t->count++] =
            (struct column){.name = row[0],
                            .kind = kind_of(row[1]),
                            .position = row[2].n == 4 ? value_i32(row[2]) : 0,
                            .type_text = row[3],
                            .descending = bytes_equal_nocase(row[4], bytes_str("desc"))};
    bool has_clustering = false;
    for (uint16_t i = 0; i < t->count; i++)
        has_clustering |= t->columns[i].kind == COLUMN_CLUSTERING;
    if (t->is_compact && has_clustering)
        hide_compact_columns(t, is_dense);
    table_arrange(t);
    return OK;
}

/* Sets *found to a masked column of the table, or to null. If `wanted` is not null, only that
 * column counts. */
static err_t find_mask(struct schema *s, enum side side, const struct table *t, struct bytes wanted,
                       struct bytes *found, struct fail *fail)
{
    struct response r;
    struct fail why = {.arena = s->arena};
    err_t err = schema_ask(s, side, &r, &why,
                           "SELECT column_name FROM system_schema.column_masks WHERE "
                           "keyspace_name = '%.*s' AND table_name = '%.*s'",
                           BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
    while (err == OK && server_row(&r, found))
        if (bytes_is_null(wanted) || bytes_equal(*found, wanted))
            return OK;
    *found = BYTES_NULL;
    /* A server without masks has no such table. */
    return err == OK || err == ERR_INVALID ? OK
                                           : fail_set(fail, err, "%.*s", BYTES_FMT(why.message));
}

err_t schema_check_masked(struct schema *s, const struct table *to, struct bytes column, bool *fine,
                          struct fail *fail)
{
    struct bytes found;
    if (s->options->allow_unmasked_values || s->options->verify || s->options->schema_only ||
        table_find_column(to, column) == NULL)
        return OK;
    TRY(find_mask(s, TO, to, column, &found, fail));
    if (found.p)
        return OK;
    *fine = false;
    schema_refuse_rows(
        s, to->keyspace, to->name,
        arena_printf(s->arena,
                     "its column %.*s has a mask in the source, but none at TO. Mask "
                     "it, use a new table, or give --allow-unmasked-values",
                     BYTES_FMT(column)));
    return OK;
}

static err_t match_masks(struct schema *s, const struct table *from, const struct table *to,
                         bool *same, struct fail *fail)
{
    struct bytes any, masked;
    TRY(find_mask(s, FROM, from, BYTES_NULL, &any, fail));
    for (uint16_t i = 0; any.p && *same && i < from->count; i++) {
        TRY(find_mask(s, FROM, from, from->columns[i].name, &masked, fail));
        if (masked.p)
            TRY(schema_check_masked(s, to, masked, same, fail));
    }
    return OK;
}

/* Whether the rows of one fit into the other; adds columns that TO lacks. */
static err_t match_columns(struct schema *s, const struct table *from, const struct table *to,
                           bool *same, struct fail *fail)
{
    *same = true;
    for (uint16_t i = 0; i < from->count; i++) {
        const struct column *c = &from->columns[i], *other = table_find_column(to, c->name);
        struct fail why = {.arena = s->arena};
        err_t err = OK;
        struct bytes masked = BYTES_NULL;
        if (!other)
            TRY(find_mask(s, FROM, from, c->name, &masked, fail));
        if (other && (other->kind != c->kind || !bytes_equal(other->type_text, c->type_text) ||
                      other->position != c->position || other->descending != c->descending))
            err = fail_set(
                &why, ERR_INVALID,
                "%.*s is %.*s at FROM and %.*s at TO, or its kind, position or order differs",
                BYTES_FMT(c->name), BYTES_FMT(c->type_text), BYTES_FMT(other->type_text));
        else if (!other && (s->options->verify || c->kind < COLUMN_STATIC))
            err = fail_set(&why, ERR_INVALID, "TO has no column %.*s", BYTES_FMT(c->name));
        else if (masked.p)
            err = fail_set(&why, ERR_INVALID,
                           "TO has no column %.*s, which is masked at FROM: add it with its mask",
                           BYTES_FMT(c->name));
        else if (!other) {
            struct buf text = buf_in(s->arena);
            struct response r;
            buf_put_str(&text, "ALTER TABLE ");
            identifier_print(from->keyspace, &text);
            buf_u8(&text, '.');
            identifier_print(from->name, &text);
            buf_put_str(&text, " ADD ");
            identifier_print(c->name, &text);
            buf_printf(&text, " %.*s%s", BYTES_FMT(c->type_text),
                       c->kind == COLUMN_STATIC ? " static" : "");
            err = server_query(s->servers[TO], s->connections[TO], buf_bytes(&text), s->arena, &r,
                               &why);
            if (err == ERR_LOST || err == ERR_CLIENT_TIMEOUT)
                return fail_set(fail, err, "%.*s", BYTES_FMT(why.message));
        }
        if (err != OK) {
            schema_refuse_rows(s, from->keyspace, from->name, why.message);
            *same = false;
            return OK;
        }
    }
    return OK;
}

static err_t prepare(struct schema *s, enum side side, const struct buf *text, struct response *out,
                     struct fail *fail)
{
    const struct server *server = s->servers[side];
    TRY(net_prepare(s->connections[side], buf_bytes(text), server->timeout_s, s->arena, out, fail));
    if (out->opcode == OPCODE_ERROR)
        return fail_set(fail, out->error.err, "%s: %.*s", server->label,
                        BYTES_FMT(out->error.message));
    return OK;
}

static err_t prepare_select(struct schema *s, enum side side, const struct table *t,
                            struct response *out, struct fail *fail)
{
    struct buf text = buf_in(s->arena);
    table_put_select(t, side, &text);
    TRY(prepare(s, side, &text, out, fail));
    if (out->result_metadata.columns_count != t->selected[side] || !out->result_metadata.columns)
        return fail_set(fail, ERR_PROTOCOL, "%s: unexpected number of columns",
                        s->servers[side]->label);
    return OK;
}

static bool is_frozen_collection(struct bytes type)
{
    return bytes_starts_with(type, bytes_str("frozen<list<")) ||
           bytes_starts_with(type, bytes_str("frozen<set<")) ||
           bytes_starts_with(type, bytes_str("frozen<map<"));
}

/* Prepares the SELECT with as many write times as the server reports. Before Cassandra 5.0 it has
 * none for elements, and most releases of 3.x have none for frozen collections either. TO must
 * report at least those that FROM does. */
static err_t learn_times(struct schema *s, enum side side, struct table *t, struct response *out,
                         struct fail *fail)
{
    err_t err = prepare_select(s, side, t, out, fail);
    for (size_t step = 0; step < 2 && err == ERR_INVALID; step++) {
        for (struct column *c = t->columns + t->keys_count; c < t->columns + t->count; c++)
            c->timeless[side] = (side == FROM || c->timeless[FROM]) &&
                                (c->multicell || (step == 1 && is_frozen_collection(c->type_text)));
        table_arrange(t);
        err = prepare_select(s, side, t, out, fail);
    }
    return err;
}

/* Values hold the fields of a user type by position, so TO's type must begin with FROM's fields. */
static bool has_fields_of(const struct type *to, const struct type *from)
{
    bool has = to->id == from->id && to->params_count >= from->params_count;
    for (uint16_t i = 0; has && i < from->params_count; i++)
        has = has_fields_of(to->params[i], from->params[i]) &&
              (from->id != TYPE_UDT || bytes_equal(to->field_names[i], from->field_names[i]));
    return has;
}

/* Learns the columns' types, and whether both sides can tell what the copy asks for. */
static err_t learn_types(struct schema *s, struct table *t, struct fail *fail)
{
    struct response r;
    for (uint16_t i = 0; i < t->count; i++) {
        struct bytes text = t->columns[i].type_text;
        bool frozen = bytes_starts_with(text, bytes_str("frozen<"));
        t->columns[i].multicell =
            t->columns[i].kind >= COLUMN_STATIC && !frozen && !type_native_by_name(text) &&
            !bytes_starts_with(text, bytes_str("vector<")) &&
            !bytes_starts_with(text, bytes_str("tuple<")) && text.n > 0 && text.p[0] != '\'';
    }
    TRY(learn_times(s, FROM, t, &r, fail));
    for (uint16_t i = 0; i < t->count; i++)
        t->columns[i].type = r.result_metadata.columns[t->columns[i].at[FROM]].type;
    TRY(learn_times(s, TO, t, &r, fail));
    for (const struct column *c = t->columns; c < t->columns + t->count; c++)
        if (type_contains(c->type, TYPE_UDT) &&
            !has_fields_of(r.result_metadata.columns[c->at[TO]].type, c->type))
            return fail_set(fail, ERR_INVALID,
                            "a user type in its column %.*s has different fields at TO",
                            BYTES_FMT(c->name));
    /* Whether TO takes writes of that kind. */
    struct buf write = buf_in(s->arena);
    table_put_statement(t, t->counters ? STATEMENT_COUNT : STATEMENT_INSERT, t->keys_count, &write);
    return prepare(s, TO, &write, &r, fail);
}

/* Whether the role that asks sees masked values as they are: a superuser's does, or one with
 * UNMASK; and all do where nobody logs in, or needs permissions. */
static err_t sees_values(struct schema *s, enum side side, const struct table *t, bool *out,
                         struct fail *fail)
{
    struct bytes role = s->servers[side]->hosts[0].connection.username;
    *out = bytes_is_null(role);
    for (int i = 0; i < 2 && !*out; i++) {
        struct buf text = buf_in(s->arena);
        struct response r;
        struct fail why = {.arena = s->arena};
        buf_put_str(&text, i ? "LIST UNMASK ON " : "LIST ROLES");
        if (i) {
            identifier_print(t->keyspace, &text);
            buf_u8(&text, '.');
            identifier_print(t->name, &text);
        }
        buf_put_str(&text, " OF ");
        identifier_print(role, &text);
        err_t err = server_query(s->servers[side], s->connections[side], buf_bytes(&text), s->arena,
                                 &r, &why);
        struct bytes m = why.message;
        if (err != OK && !memmem(m.p, m.n, "not anonymous", 13) &&
            !memmem(m.p, m.n, "AllowAllAuthorizer", 18))
            return fail_set(fail, err, "%.*s", BYTES_FMT(m));
        *out = err != OK;
        struct bytes *row = arena_array(s->arena, struct bytes, r.metadata.columns_count + 2u);
        while (err == OK && !*out && server_row(&r, row)) /* role, super, …; or a permission */
            *out = i || (row[1].n == 1 && row[1].p[0]);
    }
    return OK;
}

/* Who does not see the values of a table would copy their masks, with the values' write times. */
static err_t check_masks(struct schema *s, const struct table *t, bool *fine, struct fail *fail)
{
    for (int side = FROM; side < SIDES && *fine; side++) {
        struct bytes column;
        TRY(find_mask(s, (enum side)side, t, BYTES_NULL, &column, fail));
        if (bytes_is_null(column))
            continue;
        TRY(sees_values(s, (enum side)side, t, fine, fail));
        if (!*fine)
            schema_refuse_rows(s, t->keyspace, t->name,
                               arena_printf(s->arena,
                                            "%s masks its column %.*s: the role that logs in there "
                                            "needs UNMASK on the table",
                                            s->servers[side]->label, BYTES_FMT(column)));
    }
    return OK;
}

/* Sets *out if FROM's table belongs to DynamoDB's API. Such a table takes no writes from CQL, so
 * its rows could only be copied into a table of another kind. */
static err_t holds_items(struct schema *s, const struct table *t, bool *out, struct fail *fail)
{
    struct response r;
    struct bytes extensions, one;
    *out = false;
    if (table_find_column(t, bytes_str("item")) == NULL)
        return OK;
    TRY(schema_ask(s, FROM, &r, fail,
                   "SELECT extensions FROM system_schema.tables WHERE keyspace_name = '%.*s' AND "
                   "table_name = '%.*s'",
                   BYTES_FMT(t->keyspace), BYTES_FMT(t->name)));
    if (!server_row(&r, &extensions) || extensions.n == 0)
        return OK;
    struct collection_iter it = collection_iter(&(struct type){.id = TYPE_MAP}, extensions);
    for (bool is_key = true; collection_next(&it, &one); is_key = !is_key)
        *out |= is_key && bytes_equal_str(one, "dynamodb");
    return OK;
}

/* Refuses a table whose schema shows that FROM cannot tell when its data expires. Such rows of
 * other tables are found when they are read. */
static err_t check_expiry(const struct schema *s, const struct table *t, struct fail *fail)
{
    const struct migrate_options *o = s->options;
    const char *what = NULL;
    if (!o->verify && t->count == t->keys_count)
        what = "its rows, which have only a key";
    else if (!o->verify && t->default_ttl_s && !t->is_compact)
        what = "the keys of its rows, which may outlive their values";
    for (const struct column *c = t->columns; c < t->columns + t->count; c++)
        if (c->timeless[FROM])
            what = "its collections";
    if (what == NULL || o->allow_changed_expiry || o->schema_only)
        return OK;
    return fail_set(fail, ERR_INVALID,
                    "FROM does not report the TTL of %s, so the copy may expire at another time. "
                    "Import SSTables, or accept that with --allow-changed-expiry",
                    what);
}

static err_t find_table(struct schema *s, struct table *from, struct fail *fail)
{
    struct response r;
    struct bytes row[1];
    TRY(schema_ask(s, FROM, &r, fail,
                   "SELECT kind FROM system_schema.columns WHERE keyspace_name = '%.*s' AND "
                   "table_name = '%.*s' AND column_name = 'cdc$stream_id'",
                   BYTES_FMT(from->keyspace), BYTES_FMT(from->name)));
    /* A log of changes is of FROM's ring, and is not copied. */
    if (server_row(&r, row) && bytes_equal_str(row[0], "partition_key"))
        return OK;
    TRY(schema_ask(s, TO, &r, fail,
                   "SELECT id FROM system_schema.tables WHERE keyspace_name = '%.*s' AND "
                   "table_name = '%.*s'",
                   BYTES_FMT(from->keyspace), BYTES_FMT(from->name)));
    if (!server_row(&r, row) || row[0].n != 16) {
        schema_refuse_rows(s, from->keyspace, from->name, bytes_str("TO does not have it"));
        return OK;
    }
    struct schema_table *out = &s->tables[s->tables_count];
    memcpy(out->id, row[0].p, 16);
    TRY(schema_read_columns(s, FROM, from, fail));
    bool is_of_items;
    TRY(holds_items(s, from, &is_of_items, fail));
    if (is_of_items && !s->options->schema_only) {
        schema_refuse_rows(s, from->keyspace, from->name,
                           bytes_str("it is a table of DynamoDB's API: copy it with nodetool "
                                     "backup and restorebackup"));
        return OK;
    }
    struct table to = {.keyspace = from->keyspace, .name = from->name};
    TRY(schema_read_columns(s, TO, &to, fail));
    bool same;
    TRY(match_columns(s, from, &to, &same, fail));
    if (same && !s->options->schema_only)
        TRY(check_masks(s, from, &same, fail));
    if (same)
        TRY(match_masks(s, from, &to, &same, fail));
    if (!same)
        return OK;
    struct fail why = {.arena = s->arena};
    err_t err = learn_types(s, from, &why);
    if (err == OK)
        err = check_expiry(s, from, &why);
    if (err == ERR_LOST || err == ERR_CLIENT_TIMEOUT)
        return fail_set(fail, err, "%.*s", BYTES_FMT(why.message));
    if (err != OK) {
        schema_refuse_rows(s, from->keyspace, from->name, why.message);
        return OK;
    }
    out->table = *from;
    s->tables_count++;
    return OK;
}

err_t schema_find_tables(struct schema *s, struct fail *fail)
{
    struct response r;
    struct bytes row[2];
    uint32_t room = 0;
    s->tables_count = 0;
    for (uint32_t i = 0; i < s->keyspaces_count; i++) {
        TRY(schema_ask(s, FROM, &r, fail,
                       "SELECT table_name, default_time_to_live FROM system_schema.tables WHERE "
                       "keyspace_name = '%.*s'",
                       BYTES_FMT(s->keyspaces[i])));
        struct schema_table *more = arena_array(s->arena, struct schema_table, room + r.rows_count);
        if (s->tables_count)
            memcpy(more, s->tables, s->tables_count * sizeof *more);
        s->tables = more;
        room += r.rows_count;
        while (server_row(&r, row)) {
            struct table t = {.keyspace = s->keyspaces[i], .name = row[0]};
            t.default_ttl_s = row[1].n == 4 ? value_i32(row[1]) : 0;
            TRY(find_table(s, &t, fail));
        }
    }
    return OK;
}
