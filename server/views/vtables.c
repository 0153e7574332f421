/* Made tables: see vtables.h. A table is made as a whole from what the node knows (system tables
 * are small) and kept until the view (schema, members) changes; what changes by itself (clients) is
 * made for each first page. */
#include "server/views/vtables_make.h"

#include "cql/base/order.h"
#include "cql/base/utf8.h"
#include "cql/schema/cdc.h"
#include "cql/schema/describe/vtables.h"
#include "server/execute/caller.h"
#include "server/shard/admin_call.h"
#include "server/shard/shard.h"

#include <stdio.h>
#include <stdlib.h>

struct made {
    struct made *next;
    struct uuid table_id;
    struct memtable *rows;
};

/* Rows that were asked for, or are: of one table, all or those that one kind of read wants. Later
 * pages are read from them. */
struct asked {
    struct asked *next;
    const struct asked_table *table;
    struct buf keyspace, name; /* struct asked_answers has them; cap 0: null */
    struct message_queue waiting;
    struct buf lent;
    struct gather answers;
    struct memtable *rows;
};

/* So many are kept for their next pages. */
enum { ASKED_MAX = 16 };

struct asked_kind {
    struct asked_kind *next;
    const struct asked_table *table;
};

struct vtables {
    struct part part;
    struct sender asked_sender;
    struct shard *shard;
    const struct node *node;
    const struct setting *settings;
    struct asked_kind *kinds;
    struct asked *asked; /* the newest first */
    struct made *made;
};

static void asked_reply(struct sender *sender, struct message *m);
static const struct asked_table asked_tables[3];
static const struct part_calls calls;

static struct vtables *of_part(const struct part *p)
{
    return container_of(p, struct vtables, part);
}

void vtables_new(struct shard *s)
{
    struct vtables *v = xcalloc(1, sizeof *v);
    v->part.calls = &calls;
    v->asked_sender.reply = asked_reply;
    v->shard = s;
    v->node = s->node;
    v->settings = s->node->settings;
    shard_add_part(s, &v->part);
    vtables_add(s, asked_tables, sizeof asked_tables / sizeof *asked_tables);
    vtables_add_tables(s);
    vtables_add_node(s);
}

void vtables_add(struct shard *s, const struct asked_table *tables, size_t count)
{
    struct vtables *v = of_part(shard_part(s, &calls));
    for (size_t i = 0; i < count; i++) {
        struct asked_kind *x = xcalloc(1, sizeof *x);
        *x = (struct asked_kind){.next = v->kinds, .table = &tables[i]};
        v->kinds = x;
    }
}

static void forget_made(struct part *p)
{
    struct vtables *v = of_part(p);
    for (struct made *m = v->made, *next; m; m = next) {
        next = m->next;
        memtable_free(m->rows);
        free(m);
    }
    v->made = NULL;
}

static void settings_changed(struct part *p, const struct setting *shown)
{
    of_part(p)->settings = shown;
    forget_made(p);
}

static void asked_free(struct asked *x)
{
    admin_gather_free(&x->answers);
    if (x->rows)
        memtable_free(x->rows);
    buf_free(&x->keyspace);
    buf_free(&x->name);
    buf_free(&x->lent);
    free(x);
}

static void free_part(struct part *p)
{
    struct vtables *v = of_part(p);
    for (struct asked *x; (x = v->asked);) {
        v->asked = x->next;
        asked_free(x);
    }
    for (struct asked_kind *k; (k = v->kinds); free(k))
        v->kinds = k->next;
    forget_made(p);
    free(v);
}

/* --- Rows → memtable -------------------------------------------------------------------------- */

static void put_multicell(struct row_builder *b, const struct column *c, struct bytes value,
                          int64_t timestamp, struct arena *a)
{
    struct collection_iter it = collection_iter(c->type, value);
    struct bytes elem;
    for (uint32_t i = 0; collection_next(&it, &elem); i++) {
        struct cell cell = {.column_id = c->id,
                            .flags = CELL_HAS_PATH,
                            .timestamp = timestamp,
                            .value = bytes_str("")};
        struct buf path = buf_in(a);
        if (c->type->id == TYPE_LIST) {
            uint8_t uuid[16];
            uuid_of_ticks(i, 0x8000010000000000, uuid);
            type_key_encode(type_native(TYPE_TIMEUUID), bytes_of(uuid, 16), false, &path);
            cell.value = elem;
        } else {
            type_key_encode(c->type->params[0], elem, false, &path);
            if (c->type->id == TYPE_MAP && !collection_next(&it, &cell.value))
                return;
        }
        cell.path = buf_bytes(&path);
        row_put_cell(b, &cell);
    }
}

static int by_column_id(const void *a, const void *b)
{
    const struct column *x = *(const struct column *const *)a,
                        *y = *(const struct column *const *)b;
    return order_unsigned(x->id, y->id);
}

void vtables_put_row(void *ctx, const struct table *t, const struct bytes *values)
{
    struct maker *mk = ctx;
    struct arena *a = &mk->arena;
    struct buf pk = buf_in(a), ck = buf_in(a), body = buf_in(a), mutation = buf_in(a);
    pk_encode(&pk, values, t->pk_count);
    for (uint16_t i = 0; i < t->ck_count; i++)
        type_key_encode(table_ck(t, i)->type, values[t->pk_count + i], table_ck(t, i)->desc, &ck);
    struct row_builder b;
    row_begin(&b, &body, mk->timestamp_us,
              (struct liveness){mk->timestamp_us, 0, LOCAL_DELETION_NEVER, NULL}, DELETION_NONE);
    uint16_t first = t->pk_count + t->ck_count, count = t->columns_count - first;
    const struct column **columns = arena_alloc(a, sizeof *columns * count);
    for (uint16_t i = 0; i < count; i++)
        columns[i] = &t->columns[first + i];
    qsort(columns, count, sizeof *columns, by_column_id);
    for (uint16_t i = 0; i < count; i++) {
        struct bytes v = values[columns[i]->index];
        if (bytes_is_null(v) || columns[i]->kind == COLUMN_STATIC)
            continue;
        if (type_is_multicell(columns[i]->type))
            put_multicell(&b, columns[i], v, mk->timestamp_us, a);
        else
            row_put_cell(&b, &(struct cell){.column_id = columns[i]->id,
                                            .timestamp = mk->timestamp_us,
                                            .value = v});
    }
    mutation_begin(&mutation, t, (struct wall_us){mk->timestamp_us}, buf_bytes(&pk));
    op_put_row(&mutation, buf_bytes(&ck), buf_bytes(&body));
    struct mutation m;
    err_t err = mutation_decode(buf_bytes(&mutation), &m);
    ensure(err == OK);
    err = memtable_apply(mk->rows, t, &m, 1);
    ensure(err == OK);
    arena_reset(a);
}

/* --- What the node knows ---------------------------------------------------------------------- */

/* set<text>, sorted as text. */
static void set_tokens(struct made_row *r, const struct token *tokens, uint32_t count)
{
    struct bytes *texts = arena_array(r->a, struct bytes, count);
    for (uint32_t i = 0; i < count; i++)
        texts[i] = arena_printf(r->a, "%lld", (long long)tokens[i].value);
    if (count)
        qsort(texts, count, sizeof *texts, order_bytes);
    struct buf b = buf_in(r->a);
    collection_begin(&b, count);
    for (uint32_t i = 0; i < count; i++)
        value_put(&b, texts[i]);
    set(r, "tokens", buf_bytes(&b));
}

static struct bytes inet_of(struct address a, struct arena *arena)
{
    return arena_dup(arena, bytes_of(a.ip, a.ip_bytes));
}

/* As the cluster has this node; what it would be before it has joined. */
static void set_own_place(struct made_row *r, const struct node *n, const struct view *v)
{
    const struct member *self = view_self(v);
    set_str(r, "bootstrapped", self ? "COMPLETED" : "NEEDS_BOOTSTRAP");
    set(r, "data_center", self ? self->dc : n->data_center);
    set(r, "rack", self ? self->rack : n->rack);
    if (self)
        set_tokens(r, v->ring->nodes[v->self].tokens, v->ring->nodes[v->self].tokens_count);
    else
        set_tokens(r, n->own_tokens, n->own_tokens_count);
}

static void make_local(const struct node *n, const struct view *v, const struct table *t,
                       struct maker *mk)
{
    struct made_row r = row_new(t, &mk->arena);
    set_str(&r, "key", "local");
    set_own_place(&r, n, v);
    set(&r, "broadcast_address", n->broadcast_address);
    set_int(&r, "broadcast_port", n->storage_port);
    set(&r, "cluster_name", n->cluster_name);
    set_str(&r, "cql_version", "3.4.7");
    set_int(&r, "gossip_generation", n->gossip_generation);
    set(&r, "host_id", bytes_of(n->host_id.b, 16));
    set(&r, "listen_address", n->listen_address);
    set_int(&r, "listen_port", n->storage_port);
    set_str(&r, "native_protocol_version", "5");
    set_str(&r, "partitioner", "org.apache.cassandra.dht.Murmur3Partitioner");
    set(&r, "release_version", n->release_version);
    set(&r, "rpc_address", n->rpc_address);
    set_int(&r, "rpc_port", n->native_port);
    set(&r, "schema_version", bytes_of(view_schema_version(v)->b, 16));
    vtables_put_row(mk, t, r.values);
}

/* Drivers take a row with a null in it for a broken node, or break themselves: a member is told of
 * once all of it is known. */
static bool is_known(const struct member *m)
{
    static const struct uuid none;
    return !m->is_joining && !address_is_none(m->internode) && !address_is_none(m->native) &&
           !uuid_equal(&m->schema_version, &none);
}

/* system.peers and peers_v2, which has ports too: a column that a table lacks is passed over. */
static void make_peers(const struct node *n, const struct view *v, const struct table *t,
                       struct maker *mk)
{
    for (uint32_t i = 0; i < v->members_count; i++) {
        const struct member *m = &v->members[i];
        if (i == v->self || !is_known(m))
            continue;
        struct made_row r = row_new(t, &mk->arena);
        struct bytes native = inet_of(m->native, r.a);
        set(&r, "peer", inet_of(m->internode, r.a));
        set_int(&r, "peer_port", m->internode.port);
        if (!address_is_none(m->preferred)) {
            set(&r, "preferred_ip", inet_of(m->preferred, r.a));
            set_int(&r, "preferred_port", m->preferred.port);
        }
        set(&r, "data_center", m->dc);
        set(&r, "host_id", bytes_of(m->host_id.b, 16));
        set(&r, "rpc_address", native);
        set(&r, "native_address", native);
        set_int(&r, "native_port", m->native.port);
        set(&r, "rack", m->rack);
        set(&r, "release_version", m->release_version.n ? m->release_version : n->release_version);
        set(&r, "schema_version", bytes_of(m->schema_version.b, 16));
        set_tokens(&r, v->ring->nodes[i].tokens, v->ring->nodes[i].tokens_count);
        vtables_put_row(mk, t, r.values);
    }
}

static void make_versions(const struct view *v, const struct table *t, struct maker *mk)
{
    for (uint32_t i = 0; i < v->members_count; i++) {
        const struct member *m = &v->members[i];
        struct made_row r = row_new(t, &mk->arena);
        set(&r, "host_id", bytes_of(m->host_id.b, 16));
        set(&r, "up", value_of_bool(r.a, m->up));
        if (m->version.n)
            set(&r, "version", m->version);
        if (!address_is_none(m->internode)) {
            set(&r, "address", inet_of(m->internode, r.a));
            set_int(&r, "port", m->internode.port);
        }
        vtables_put_row(mk, t, r.values);
    }
}

static void make_settings(const struct vtables *v, const struct table *t, struct maker *mk)
{
    for (size_t i = 0; i < v->node->settings_count; i++) {
        struct made_row r = row_new(t, &mk->arena);
        set(&r, "name", v->settings[i].name);
        set(&r, "value", v->settings[i].value);
        vtables_put_row(mk, t, r.values);
    }
}

/* Where this node has nothing of the kind, a table has no rows. */
static void make(const struct vtables *all, const struct view *v, const struct table *t,
                 struct maker *mk)
{
    const struct node *n = all->node;
    if (vtable_is_schema(t))
        vtable_rows(v->schema, t, BYTES_NULL, BYTES_NULL, vtables_put_row, mk);
    else if (bytes_equal_str(t->keyspace, "system_views") && bytes_equal_str(t->name, "settings"))
        make_settings(all, t, mk);
    else if (bytes_equal_str(t->keyspace, "system_views") &&
             bytes_equal_str(t->name, "node_versions"))
        make_versions(v, t, mk);
    else if (bytes_equal_str(t->keyspace, "system") && bytes_equal_str(t->name, "local"))
        make_local(n, v, t, mk);
    else if (bytes_equal_str(t->keyspace, "system") &&
             (bytes_equal_str(t->name, "peers") || bytes_equal_str(t->name, "peers_v2")))
        make_peers(n, v, t, mk);
    else if (t->ks->is_access)
        vtables_make_access(mk, t, v->access);
    else if (table_tells_streams(t))
        vtables_make_streams(mk, t, v->streams, BYTES_NULL);
}

static struct maker maker_new(const struct vtables *v)
{
    struct maker mk = {.rows = memtable_new(),
                       .timestamp_us = (int64_t)v->node->gossip_generation * 1000000};
    arena_init(&mk.arena, 4096);
    return mk;
}

static struct memtable *find_made(const struct vtables *v, const struct table *t)
{
    for (const struct made *m = v->made; m; m = m->next)
        if (uuid_equal(&m->table_id, &t->id))
            return m->rows;
    return NULL;
}

static struct memtable *made_rows(struct vtables *v, const struct view *view, const struct table *t)
{
    struct memtable *rows = find_made(v, t);
    if (rows)
        return rows;
    struct maker mk = maker_new(v);
    make(v, view, t, &mk);
    arena_free(&mk.arena);
    struct made *m = xcalloc(1, sizeof *m);
    m->table_id = t->id;
    m->rows = mk.rows;
    m->next = v->made;
    v->made = m;
    return m->rows;
}

/* Whether there are more pages. */
static bool answer(struct shard *s, struct message_read *r, const struct memtable *rows)
{
    uint64_t seq = 0;
    err_t err = read_memtable(rows, r->command, &r->position, &r->budget, &r->arena, &r->result,
                              &r->more, &seq);
    bool more = err == OK && r->more;
    message_reply(&s->out, &r->head, err);
    return more;
}

/* Finds the text that the first clustering column must be by the slices of a read. */
static bool wants_one(const struct read_command *c, struct arena *a, struct bytes *name)
{
    const struct table *t = c->table;
    if (c->is_range || c->keys_count != 1 || c->slices_count == 0 || t->ck_count == 0 ||
        table_ck(t, 0)->type->id != TYPE_TEXT)
        return false;
    struct bytes first = c->slices[0].lower;
    struct cur cur = cur_of(first);
    if (type_key_decode(table_ck(t, 0)->type, table_ck(t, 0)->desc, &cur, a, name) != OK)
        return false;
    first.n -= cur_left(&cur);
    for (size_t i = 0; i < c->slices_count; i++)
        if (!bytes_starts_with(c->slices[i].lower, first) ||
            !bytes_starts_with(c->slices[i].upper, first))
            return false;
    return true;
}

/* What describes one table, as drivers ask after each change, is made for this read alone: to make
 * the rows of all tables each time takes long where there are many. */
static bool answer_narrow(struct vtables *v, struct shard *s, struct message_read *r)
{
    const struct table *t = r->command->table;
    struct bytes keyspace, name;
    struct arena a;
    arena_init(&a, 0);
    bool narrow = vtable_is_schema(t) && t->pk_count == 1 && find_made(v, t) == NULL &&
                  wants_one(r->command, &a, &name) && pk_decode(r->command->keys[0], 1, &keyspace);
    if (narrow) {
        struct maker mk = maker_new(v);
        vtable_rows(s->host.schema, t, keyspace, name, vtables_put_row, &mk);
        arena_free(&mk.arena);
        answer(s, r, mk.rows);
        memtable_free(mk.rows);
    }
    arena_free(&a);
    return narrow;
}

/* The streams of one generation are made for the read alone, too: all together may be millions. */
static bool answer_streams(struct vtables *v, struct shard *s, struct message_read *r)
{
    const struct read_command *c = r->command;
    if (!table_tells_streams(c->table) || c->is_range || c->keys_count != 1)
        return false;
    struct maker mk = maker_new(v);
    vtables_make_streams(&mk, c->table, s->host.coord.view->streams, c->keys[0]);
    arena_free(&mk.arena);
    answer(s, r, mk.rows);
    memtable_free(mk.rows);
    return true;
}

/* --- system_views.clients --------------------------------------------------------------------- */

/* Sets a text that a client chose. Drivers cannot decode a row whose text is not UTF-8. */
static void set_repaired(struct made_row *r, const char *column, struct bytes text)
{
    struct buf repaired = buf_in(r->a);
    utf8_put_repaired(&repaired, text);
    set(r, column, bytes_is_null(text) ? text : buf_bytes(&repaired));
}

static void client_row(void *ctx, const struct client_info *i)
{
    struct made_row *r = ctx;
    memset(r->values, 0, sizeof *r->values * r->t->columns_count);
    struct bytes inet;
    if (type_from_text(type_native(TYPE_INET), bytes_str(i->address), r->a, &inet, NULL) != OK)
        return;
    set(r, "address", inet);
    set_int(r, "port", i->port);
    set_str(r, "hostname", i->address);
    set_repaired(r, "username", bytes_is_null(i->role) ? bytes_str("anonymous") : i->role);
    set_str(r, "connection_stage", i->ready ? "ready" : "established");
    if (!i->is_dynamodb)
        set_int(r, "protocol_version", i->protocol_version);
    set_repaired(r, "driver_name", i->driver_name);
    set_repaired(r, "driver_version", i->driver_version);
    set(r, "keyspace_name", i->keyspace);
    set(r, "request_count", value_of_i64(r->a, (int64_t)i->requests));
    set(r, "ssl_enabled", value_of_bool(r->a, i->tls_protocol != NULL));
    if (i->tls_protocol) {
        set_str(r, "ssl_protocol", i->tls_protocol);
        set_str(r, "ssl_cipher_suite", i->tls_cipher);
    }
    set_str(r, "authentication_mode", bytes_is_null(i->role) ? "Unknown" : "Password");
}

struct client_rows {
    struct made_row row;
    struct buf *out;
};

static void client_encode(void *ctx, const struct client_info *i)
{
    struct client_rows *c = ctx;
    client_row(&c->row, i);
    for (uint16_t k = 0; k < c->row.t->columns_count; k++)
        value_put(c->out, c->row.values[k]);
}

/* ADMIN_CLIENT_ROWS → data: a row for each connection, its values by column, value_put() each. */
static void admin_client_rows(struct shard *s, struct message_admin *m)
{
    const struct table *t =
        schema_table(s->host.schema, bytes_str("system_views"), bytes_str("clients"));
    struct buf rows = buf_in(&m->arena);
    struct client_rows c = {.row = row_new(t, &m->arena), .out = &rows};
    caller_list_clients(&s->host, client_encode, &c);
    m->data = buf_bytes(&rows);
    message_reply(&s->out, &m->head, OK);
}

static void make_clients(struct maker *mk, const struct table *t, const struct view *v,
                         const struct asked_table *x, const struct asked_answers *answers)
{
    struct buf values = {0};
    (void)v, (void)x;
    for (size_t i = 0; i < answers->data_count; i++)
        for (struct cur c = cur_of(buf_bytes(&answers->data[i])); !cur_at_end(&c); values.n = 0) {
            for (uint16_t k = 0; k < t->columns_count; k++) {
                struct bytes value = value_take(&c);
                buf_put(&values, &value, sizeof value);
            }
            vtables_put_row(mk, t, (const struct bytes *)(void *)values.p);
        }
    buf_free(&values);
}

/* --- Tables that are asked for ---------------------------------------------------------------- */

static void set_time(struct made_row *r, const char *column, int64_t us)
{
    set(r, column, value_of_i64(r->a, us / 1000));
}

static void put_hints_of(struct maker *mk, const struct table *t, const struct view *v,
                         const struct uuid *id, const json_t *target)
{
    struct made_row r = row_new(t, &mk->arena);
    const struct member *m = view_member_by_id(v, id);
    set(&r, "host_id", bytes_of(id->b, 16));
    set_str(&r, "status", m == NULL ? "UNKNOWN" : m->up ? "UP" : "DOWN");
    if (m) {
        set(&r, "address", inet_of(m->internode, r.a));
        set_int(&r, "port", m->internode.port);
        set(&r, "dc", m->dc);
        set(&r, "rack", m->rack);
    }
    /* There are no files of hints: each hint counts as one. */
    json_int_t hints = json_integer_value(json_object_get(target, "hints"));
    set_int(&r, "files", hints < INT32_MAX ? (int32_t)hints : INT32_MAX);
    set_time(&r, "newest", json_integer_value(json_object_get(target, "newest_us")));
    set_time(&r, "oldest", json_integer_value(json_object_get(target, "oldest_us")));
    vtables_put_row(mk, t, r.values);
}

/* Adds a shard's count of a target to those before. */
static void add_hints(json_t *sums, const char *id, json_t *target)
{
    json_t *sum = json_object_get(sums, id);
    if (sum == NULL) {
        json_object_set_new(sums, id, json_deep_copy(target));
        return;
    }
    static const char *const keys[] = {"hints", "oldest_us", "newest_us"};
    for (int k = 0; k < 3; k++) {
        json_int_t a = json_integer_value(json_object_get(sum, keys[k])),
                   b = json_integer_value(json_object_get(target, keys[k]));
        json_int_t both = k == 0 ? a + b : (k == 1) == (a < b) ? a : b;
        json_object_set_new(sum, keys[k], json_integer(both));
    }
}

static void make_hints(struct maker *mk, const struct table *t, const struct view *v,
                       const json_t *answers)
{
    json_t *sums = json_object(), *answer, *target;
    const char *text;
    size_t i;
    json_array_foreach((json_t *)answers, i, answer)
        json_object_foreach(json_object_get(answer, "targets"), text, target)
            add_hints(sums, text, target);
    json_object_foreach(sums, text, target)
    {
        struct bytes id;
        if (type_from_text(type_native(TYPE_UUID), bytes_str(text), &mk->arena, &id, NULL) != OK)
            continue;
        struct uuid u;
        memcpy(u.b, id.p, 16);
        put_hints_of(mk, t, v, &u, target);
    }
    json_decref(sums);
}

/* "STATUS" is the columns status and status_version; what the table has no column for is left
 * out. */
static void put_gossip_value(struct made_row *r, const json_t *v)
{
    char column[80];
    const char *name = json_string_value(json_object_get(v, "name"));
    size_t n = 0;
    for (; name[n] && n < 60; n++)
        column[n] = name[n] >= 'A' && name[n] <= 'Z' ? (char)(name[n] + 32) : name[n];
    column[n] = 0;
    const char *value = json_string_value(json_object_get(v, "value"));
    set(r, column, value ? arena_dup(r->a, bytes_str(value)) : BYTES_NULL);
    snprintf(column + n, sizeof column - n, "_version");
    set_int(r, column, (int32_t)json_integer_value(json_object_get(v, "version")));
}

static void make_gossip(struct maker *mk, const struct table *t, const struct view *v,
                        const json_t *answers)
{
    json_t *node, *value;
    size_t i, k;
    json_array_foreach(json_object_get(json_array_get(answers, 0), "nodes"), i, node)
    {
        struct made_row r = row_new(t, &mk->arena);
        struct bytes id;
        const char *host = json_string_value(json_object_get(node, "host_id"));
        struct uuid u;
        if (type_from_text(type_native(TYPE_UUID), bytes_str(host), r.a, &id, NULL) != OK)
            continue;
        memcpy(u.b, id.p, 16);
        const struct member *m = view_member_by_id(v, &u);
        /* No member: it has no address that is known for sure */
        if (m == NULL || address_is_none(m->internode))
            continue;
        set(&r, "address", inet_of(m->internode, r.a));
        set_int(&r, "port", m->internode.port);
        set_int(&r, "generation", (int32_t)json_integer_value(json_object_get(node, "generation")));
        set_int(&r, "heartbeat", (int32_t)json_integer_value(json_object_get(node, "heartbeat")));
        json_array_foreach(json_object_get(node, "values"), k, value) put_gossip_value(&r, value);
        vtables_put_row(mk, t, r.values);
    }
}

/* Control has but one answer, whatever the call. */
static const struct asked_table asked_tables[3] = {
    {"clients", ADMIN_CLIENT_ROWS, .all = true, .make_of = make_clients},
    {"pending_hints", ADMIN_HINTS, .all = true, .make = make_hints},
    {"gossip_info", ADMIN_HINTS, ENDPOINT_CONTROL, .make = make_gossip},
};

static json_t *text_or_null(const struct buf *b)
{
    return b->cap ? json_stringn((const char *)b->p, b->n) : json_null();
}

static struct bytes bytes_or_null(const struct buf *b)
{
    return b->cap ? buf_bytes(b) : BYTES_NULL;
}

static void asked_begin(struct vtables *v, struct asked *x, struct message_read *r)
{
    message_push(&x->waiting, &r->head);
    /* The answers under way serve this read too */
    if (x->answers.missing)
        return;
    x->lent.n = 0;
    if (x->table->lend)
        x->table->lend(v->shard->host.schema, bytes_or_null(&x->keyspace), bytes_or_null(&x->name),
                       &x->lent);
    struct message_admin question = {.head = {.sender = &v->asked_sender, .from = v->shard->id},
                                     .call = x->table->call,
                                     .owner = x,
                                     .number = x->table->number,
                                     .data = bytes_or_null(&x->lent),
                                     .args = json_pack("{s:b,s:o,s:o}", "whole", 1, "keyspace",
                                                       text_or_null(&x->keyspace), "table",
                                                       text_or_null(&x->name))};
    admin_gather(&x->answers, question, x->table->all ? NULL : &x->table->to,
                 x->table->all ? v->node->topology.shards : 1, &v->shard->out);
}

static void make_asked(struct vtables *v, struct asked *x)
{
    const struct asked_table *table = x->table;
    const struct view *view = v->shard->host.coord.view;
    const struct table *t =
        schema_table(view->schema, bytes_str(table->keyspace ? table->keyspace : "system_views"),
                     bytes_str(table->name));
    struct maker mk = maker_new(v);
    const struct message_admin *all = x->answers.messages;
    struct buf *data = xcalloc(x->answers.count, sizeof *data);
    json_t *results = json_array();
    struct asked_answers answers = {.keyspace = bytes_or_null(&x->keyspace),
                                    .name = bytes_or_null(&x->name),
                                    .results = results,
                                    .data = data,
                                    .replies = &x->answers,
                                    .lent = buf_bytes(&x->lent)};
    for (const struct message_admin *m = all; m < all + x->answers.count; m++) {
        if (m->result)
            json_array_append(results, m->result);
        if (m->head.err == OK && m->data.n)
            data[answers.data_count++] = (struct buf){.p = (uint8_t *)m->data.p, .n = m->data.n};
    }
    if (table->make_of)
        table->make_of(&mk, t, view, table, &answers);
    else
        table->make(&mk, t, view, results);
    json_decref(results);
    free(data);
    arena_free(&mk.arena);
    if (x->rows)
        memtable_free(x->rows);
    x->rows = mk.rows;
    admin_gather_free(&x->answers);
}

/* After the last page; who reads others yet has them made again. */
static void forget_rows(struct asked *x)
{
    memtable_free(x->rows);
    x->rows = NULL;
}

static void asked_reply(struct sender *sender, struct message *m)
{
    struct vtables *v = container_of(sender, struct vtables, asked_sender);
    struct asked *x = container_of(m, struct message_admin, head)->owner;
    if (!gather_reply(&x->answers))
        return;
    make_asked(v, x);
    bool more = false;
    for (struct message *w; (w = message_pop(&x->waiting));)
        more |= answer(v->shard, container_of(w, struct message_read, head), x->rows);
    if (!more)
        forget_rows(x);
}

/* NULL: the table is not asked for. */
static const struct asked_table *kind_of(const struct vtables *v, const struct table *t)
{
    for (const struct asked_kind *k = v->kinds; k; k = k->next)
        if (bytes_equal_str(t->name, k->table->name) &&
            bytes_equal_str(t->keyspace, k->table->keyspace ? k->table->keyspace : "system_views"))
            return k->table;
    return NULL;
}

/* What a read wants of a table whose rows are about tables; null: all. */
static void wanted_of(const struct read_command *c, struct arena *a, struct bytes *keyspace,
                      struct bytes *name)
{
    struct bytes key[2] = {0};
    uint16_t count = c->table->pk_count;
    *keyspace = *name = BYTES_NULL;
    if (c->is_range || c->keys_count != 1 || count > 2 || !pk_decode(c->keys[0], count, key))
        return;
    *keyspace = key[0];
    *name = key[1];
    if (count == 1 && !wants_one(c, a, name))
        *name = BYTES_NULL;
}

static void forget_oldest(struct vtables *v)
{
    struct asked **at = &v->asked, **oldest = NULL;
    size_t count = 0;
    for (; *at; at = &(*at)->next, count++)
        if ((*at)->answers.missing == 0)
            oldest = at;
    if (count < ASKED_MAX || oldest == NULL)
        return;
    struct asked *x = *oldest;
    *oldest = x->next;
    asked_free(x);
}

static bool is_same(const struct buf *kept, struct bytes wanted)
{
    return (kept->cap == 0) == bytes_is_null(wanted) && bytes_equal(buf_bytes(kept), wanted);
}

static void keep_bytes(struct buf *b, struct bytes v)
{
    if (bytes_is_null(v))
        return;
    buf_reserve(b, v.n + 1);
    buf_put_bytes(b, v);
}

static struct asked *asked_of(struct vtables *v, const struct asked_table *table,
                              const struct read_command *c)
{
    struct bytes keyspace = BYTES_NULL, name = BYTES_NULL;
    struct arena a;
    arena_init(&a, 0);
    if (table->of_tables)
        wanted_of(c, &a, &keyspace, &name);
    struct asked *x = v->asked;
    while (x && (x->table != table || !is_same(&x->keyspace, keyspace) || !is_same(&x->name, name)))
        x = x->next;
    if (x == NULL) {
        forget_oldest(v);
        x = xcalloc(1, sizeof *x);
        *x = (struct asked){.next = v->asked, .table = table};
        keep_bytes(&x->keyspace, keyspace);
        keep_bytes(&x->name, name);
        v->asked = x;
    }
    arena_free(&a);
    return x;
}

static void read_made(struct part *p, struct message_read *r)
{
    struct vtables *v = of_part(p);
    struct shard *s = v->shard;
    const struct table *t = r->command->table;
    const struct asked_table *kind = kind_of(v, t);
    if (kind) {
        struct asked *x = asked_of(v, kind, r->command);
        if (!r->position.set || x->rows == NULL || x->answers.missing)
            asked_begin(v, x, r);
        else if (!answer(s, r, x->rows))
            forget_rows(x);
        return;
    }
    if (answer_narrow(v, s, r) || answer_streams(v, s, r))
        return;
    answer(s, r, made_rows(v, s->host.coord.view, t));
}

static bool admin(struct part *p, struct message_admin *m)
{
    struct shard *s = of_part(p)->shard;
    switch (m->call) {
    case ADMIN_ESTIMATES: admin_estimates(s, m); return true;
    case ADMIN_BUILT_INDEXES: admin_built_indexes(s, m); return true;
    case ADMIN_CLIENT_ROWS: admin_client_rows(s, m); return true;
    case ADMIN_QUERIES: admin_queries(s, m); return true;
    case ADMIN_LOST_WRITES: admin_lost_writes(s, m); return true;
    default: return false;
    }
}

static const struct part_calls calls = {.admin = admin,
                                        .read_made = read_made,
                                        .view_changed = forget_made,
                                        .settings_changed = settings_changed,
                                        .free = free_part};
