/* See snapshot_manifest.h. */
#include "server/backup/documents/snapshot_manifest.h"

#include "cql/base/hash.h"
#include "server/shard/admin_snapshots.h"
#include "storage/store.h"

/* Both parts of "keyspace.table" become names of directories. */
static bool is_table_name(const char *s)
{
    static const char word[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_";
    size_t n = strspn(s, word);
    return n && s[n] == '.' && s[n + 1] && s[n + 1 + strspn(s + n + 1, word)] == 0;
}

/* An array ends at its first bad element. A table therefore keeps its error to itself, so that the
 * tables after it are still decoded. */
static void table_members(struct codec *c, void *value)
{
    struct snapshot_table *t = value;
    codec_text(c, "table", &t->name, is_table_name);
    codec_uuid(c, "id", &t->id);
    codec_bits(c, "incarnation", &t->incarnation);
    codec_count(c, "bytes", &t->bytes);
    codec_array(c, "shards", codec_u32_element, &t->shards.ids, &t->shards.count);
    if (codec_has(c, "dumped", t->dumped.count > 0))
        codec_array(c, "dumped", codec_u32_element, &t->dumped.ids, &t->dumped.count);
    if (codec_has(c, "with_runs", t->with_runs.count > 0))
        codec_array(c, "with_runs", codec_u32_element, &t->with_runs.ids, &t->with_runs.count);
    if (codec_is_decoding(c))
        t->bad_key = c->bad_key;
    c->bad_key = NULL;
}

/* Decodes the tables even if an earlier member was bad. */
static void codec_tables(struct codec *c, const char *key, struct snapshot_tables *tables)
{
    struct codec own = {.value = c->value, .arena = c->arena};
    codec_array(&own, key, table_members, &tables->items, &tables->count);
    codec_require(c, key, own.bad_key == NULL);
    snapshot_tables_for_each (t, tables)
        codec_require(c, t->bad_key, t->bad_key == NULL);
}

static void span_members(struct codec *c, void *value)
{
    struct token_span *span = value;
    codec_int(c, "after", &span->after.value, INT64_MIN, INT64_MAX);
    codec_int(c, "to", &span->to.value, span->after.value, INT64_MAX);
}

static void ranges_members(struct codec *c, void *value)
{
    struct snapshot_ranges *ranges = value;
    struct token_set *s = &ranges->tokens;
    codec_array(c, "tokens", span_members, &s->spans, &s->count);
    for (size_t i = 1; i < s->count; i++)
        codec_require(c, "tokens", s->spans[i].after.value > s->spans[i - 1].to.value);
    codec_bits(c, "digest", &ranges->digest);
    codec_u32(c, "replicas", &ranges->replicas_count);
}

static void grant_members(struct codec *c, void *value)
{
    struct snapshot_grant *g = value;
    codec_text(c, "resource", &g->resource, NULL);
    codec_u32(c, "role", &g->role);
    codec_u32(c, "permissions", &g->permissions);
}

void snapshot_manifest_members(struct codec *c, void *value)
{
    struct snapshot_manifest *m = value;
    /* A snapshot of a later version can be listed and cleared. */
    codec_int(c, "version", &m->version, SNAPSHOT_WITHOUT_DUMPS, INT64_MAX);
    codec_text(c, "tag", &m->tag, NULL);
    codec_time(c, "created_ms", &m->created_ms);
    codec_u32(c, "shards", &m->shards_count);
    codec_u32(c, "ignore_msb", &m->ignore_msb);
    codec_text(c, "product", &m->product, NULL);
    codec_tables(c, "tables", &m->tables);
    /* The longest TTL ends later than codec_time() allows. */
    if (codec_has(c, "expires_ms", m->expires_ms != 0))
        codec_int(c, "expires_ms", &m->expires_ms, 1, INT64_MAX);
    codec_flag(c, "kept", &m->is_kept);
    codec_flag(c, "unflushed", &m->is_unflushed);
    if (codec_has(c, "ranges", m->ranges_count > 0))
        codec_map(c, "ranges", ranges_members, &m->ranges, &m->ranges_count);
    if (codec_has(c, "cluster_id", m->cluster_id != NULL))
        codec_text(c, "cluster_id", &m->cluster_id, NULL);
    codec_flag(c, "dropped_keyspace", &m->drops_keyspace);
    codec_flag(c, SNAPSHOT_SUPERSEDED_KEY, &m->is_superseded);
    if (codec_has_noted(c, "grants", &m->has_grants))
        codec_array(c, "grants", grant_members, &m->grants, &m->grants_count);
}

const struct snapshot_ranges *snapshot_manifest_ranges(const struct snapshot_manifest *m,
                                                       struct bytes keyspace)
{
    for (size_t i = m->ranges_count; i-- > 0;)
        if (bytes_equal_str(keyspace, m->ranges[i].keyspace))
            return &m->ranges[i];
    return NULL;
}

bool snapshot_manifest_decode(json_t *json, struct arena *a, struct snapshot_manifest *out)
{
    *out = (struct snapshot_manifest){0};
    out->bad_key = codec_decode(snapshot_manifest_members, json, a, out);
    /* A malformed text is decoded as an empty one. */
    snapshot_tables_for_each (t, &out->tables)
        if (*t->name == 0)
            return false;
    return text_at(json, "tag") && json_is_array(json_object_get(json, "tables"));
}

bool snapshot_is_of_drop(const struct snapshot_manifest *m)
{
    return m->is_kept && bytes_starts_with(bytes_str(m->tag), bytes_str("dropped-"));
}

/* The tag ends with the table's name if only one was dropped, and otherwise with the keyspace's. */
static bool tag_names_keyspace(const struct snapshot_manifest *m, struct bytes keyspace)
{
    if (m->tables.count == 1 && bytes_equal_str(keyspace, strchr(m->tables.items->name, '.') + 1))
        return false;
    return snapshot_is_of_drop(m) && bytes_equal_str(keyspace, strrchr(m->tag, '-') + 1);
}

bool snapshot_is_of_dropped_keyspace(const struct snapshot_manifest *m, struct bytes keyspace)
{
    if (m->cluster_id == NULL)
        return tag_names_keyspace(m, keyspace);
    snapshot_tables_for_each (t, &m->tables)
        if (m->drops_keyspace && bytes_equal(snapshot_table_keyspace(t), keyspace))
            return true;
    return false;
}

bool snapshot_has_dropped(const struct snapshot_manifest *m, struct bytes keyspace,
                          struct bytes table)
{
    snapshot_tables_for_each (t, &m->tables)
        if (bytes_equal(snapshot_table_keyspace(t), keyspace) &&
            (snapshot_is_of_dropped_keyspace(m, keyspace) ||
             bytes_equal_str(table, t->name + keyspace.n + 1)))
            return true;
    return false;
}

void snapshot_tables_remove_empty(struct snapshot_tables *tables)
{
    size_t count = 0;
    snapshot_tables_for_each (t, tables)
        if (t->shards.count)
            tables->items[count++] = *t;
    tables->count = count;
}

struct map snapshot_tables_by_name(const struct snapshot_tables *tables)
{
    struct map by_name = {0};
    snapshot_tables_for_each (t, tables)
        map_put(&by_name, bytes_str(t->name), t);
    return by_name;
}

/* --- Stored manifests ------------------------------------------------------------------------- */

static uint32_t checksum_of(json_t *manifest, struct bytes schema)
{
    json_t *rest = json_copy(manifest);
    struct buf text = {0};
    json_object_del(rest, SNAPSHOT_CHECKSUM_KEY);
    uint32_t crc =
        json_put(&text, rest, JSON_COMPACT | JSON_SORT_KEYS) ? crc32c(0, text.p, text.n) : 0;
    buf_free(&text);
    json_decref(rest);
    return schema.n ? crc32c(crc, schema.p, schema.n) : crc;
}

void snapshot_json_set_checksum(json_t *manifest, struct bytes schema)
{
    json_object_set_new(manifest, SNAPSHOT_CHECKSUM_KEY,
                        json_integer(checksum_of(manifest, schema)));
}

bool snapshot_json_is_intact(json_t *manifest, struct bytes schema)
{
    const json_t *crc = json_object_get(manifest, SNAPSHOT_CHECKSUM_KEY);
    return crc == NULL || json_integer_value(crc) == checksum_of(manifest, schema);
}

void snapshot_json_remove_tables(json_t *manifest, const struct snapshot_tables *tables)
{
    struct map removed = snapshot_tables_by_name(tables);
    json_t *all = json_object_get(manifest, "tables");
    for (size_t i = json_array_size(all); i-- > 0;) {
        const char *name = text_at(json_array_get(all, i), "table");
        if (name && map_get(&removed, bytes_str(name)))
            json_array_remove(all, i);
    }
    map_free(&removed);
}

/* --- The snapshots of a node ------------------------------------------------------------------ */

struct bytes snapshot_list_kept(const struct snapshot_list *list, struct arena *a)
{
    struct buf all = buf_in(a);
    snapshot_list_for_each (m, list) {
        if (!m->is_kept)
            continue;
        snapshot_tables_for_each (t, &m->tables) {
            struct kept_table kept = {t->id, t->incarnation};
            buf_put(&all, &kept, sizeof kept);
        }
    }
    return list->error ? BYTES_NULL : all.n ? buf_bytes(&all) : bytes_str("");
}

struct bytes snapshot_list_entries(const struct snapshot_list *list, struct arena *a)
{
    struct buf all = buf_in(a);
    snapshot_list_for_each (m, list)
        snapshot_tables_for_each (t, &m->tables) {
            struct snapshot_entry e = {m->tag,        t->name,
                                       t->bytes,      t->bytes - t->shared_bytes,
                                       m->created_ms, m->expires_ms};
            buf_put(&all, &e, sizeof e);
        }
    return buf_bytes(&all);
}
