/* Places that are Medusa's: see found_priv.h. The backup of one node has three meta files, and
 * SSTables in <keyspace>/<table>-<id>/ below its data directory:
 *
 *                 meta files              data directory
 *   full          <node>/<name>/meta/     <node>/<name>/data/
 *   differential  <node>/<name>/meta/     <node>/data/, shared by all backups of the node
 *   download      in the directory        the directory itself
 *
 * manifest.json lists the backup's files, schema.cql is the cluster's schema as the Python driver
 * prints it, and tokenmap.json has the nodes of the datacenter. */
#include "tools/migrate/found_priv.h"

#include "tools/migrate/create.h"
#include "tools/migrate/tokenmap.h"

#include <fcntl.h>
#include <unistd.h>

/* The nodes of one datacenter in the backups of one tag. */
struct datacenter {
    struct bytes key; /* "<tag>/<datacenter>" */
    struct tokenmap map;
    const char **backups; /* for each node of the map the path of its backup, or NULL */
    uint32_t strangers;   /* backups of nodes that are not in the map */
};

/* What is known of a keyspace from all backups. */
struct keyspace {
    struct bytes name;
    bool has_replicas; /* on some node that has a backup, as far as that is known */
};

struct medusa {
    struct search *search;
    struct buf datacenters; /* struct datacenter */
    struct buf keyspaces;   /* struct keyspace * */
    struct map keyspace_by_name;
    bool has_schema;
};

/* The backup of one node. */
struct backup {
    struct medusa *all;
    struct search *search;
    const struct place *place;
    const char *meta, *data; /* directories */
    struct arena arena;      /* for what is needed only while this backup is read */
    json_t *manifest;
    struct tokenmap map;
    uint32_t node;
    bool is_in_map;
    struct map tables; /* "keyspace.table" of the tables and views in its schema */
    struct map ranges; /* a keyspace's name: the node's struct sstable_ranges, if they are known */
};

bool medusa_is_backup(struct search *s, const char *path)
{
    return path_exists(search_join(s, path, "meta/schema.cql")) ||
           path_exists(search_join(s, path, "meta/manifest.json"));
}

/* A snapshot has a manifest.json and a schema.cql too, but its manifest is an object. */
bool medusa_is_download(struct search *s, const char *path)
{
    char first = 0;
    int fd = open(search_join(s, path, "manifest.json"), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    bool is_array = fd >= 0 && read(fd, &first, 1) == 1 && first == '[';
    if (fd >= 0)
        close(fd);
    return is_array || (path_exists(search_join(s, path, "tokenmap.json")) &&
                        path_exists(search_join(s, path, "schema.cql")));
}

/* --- Nodes ------------------------------------------------------------------------------------ */

/* A download does not have the node's name in its path, but the paths in its manifest are
 * [<prefix>/]<node>/[<name>/]data/<keyspace>/<table>/[<index>/]<file>. */
static uint32_t node_of_download(const struct backup *b)
{
    const json_t *first = NULL;
    for (size_t i = 0; i < json_array_size(b->manifest) && first == NULL; i++)
        first = json_array_get(json_object_get(json_array_get(b->manifest, i), "objects"), 0);
    const char *text = json_string_value(json_object_get(first, "path"));
    struct bytes path = bytes_str(text ? text : "");
    path_take_last(&path);
    if (bytes_starts_with(path_take_last(&path), bytes_str(".")))
        path_take_last(&path);
    path_take_last(&path);
    path_take_last(&path);
    uint32_t node = tokenmap_find(&b->map, path_take_last(&path));
    return node < b->map.nodes_count ? node : tokenmap_find(&b->map, path_take_last(&path));
}

static uint32_t node_of(const struct backup *b)
{
    struct bytes path = bytes_str(b->place->path);
    if (b->place->kind == PLACE_DOWNLOAD)
        return node_of_download(b);
    path_take_last(&path);
    return tokenmap_find(&b->map, path_take_last(&path));
}

static struct datacenter *datacenter_of(struct backup *b, json_t *tokenmap)
{
    struct arena *a = b->search->arena;
    struct buf *list = &b->all->datacenters;
    struct datacenter dc = {
        .key = arena_printf(a, "%.*s/%s", BYTES_FMT(b->place->tag), b->map.datacenter)};
    for (size_t at = 0; at < list->n; at += sizeof dc)
        if (bytes_equal(((struct datacenter *)(void *)(list->p + at))->key, dc.key))
            return (void *)(list->p + at);
    tokenmap_read(tokenmap, a, &dc.map);
    dc.backups = arena_array(a, const char *, dc.map.nodes_count);
    buf_put(list, &dc, sizeof dc);
    return (void *)(list->p + list->n - sizeof dc);
}

static void count_node(struct backup *b, struct datacenter *dc)
{
    const char *path = b->place->path;
    if (!b->is_in_map) {
        dc->strangers++;
        search_risk(b->search,
                    "%s: tokenmap.json does not list its node, so rows of ranges that the node no "
                    "longer owned would be imported too",
                    path);
        return;
    }
    const char *name = b->map.names[b->node];
    uint32_t node = tokenmap_find(&dc->map, bytes_str(name));
    if (node == dc->map.nodes_count || b->map.nodes_count != dc->map.nodes_count)
        search_problem(b->search, path,
                       "its tokenmap.json lists different nodes than that of another backup of its "
                       "datacenter: they are not backups of the same ring");
    else if (dc->backups[node])
        search_risk(b->search,
                    "%s and %s are both backups of the node %s, so the older may have deleted rows",
                    dc->backups[node], path, name);
    if (node < dc->map.nodes_count)
        dc->backups[node] = path;
}

static void read_tokenmap(struct backup *b)
{
    struct search *s = b->search;
    const char *path = search_join(s, b->meta, "tokenmap.json");
    json_t *json = search_read_json(s, path);
    if (!path_exists(path)) {
        search_problem(s, path,
                       "it is missing, so neither missing nodes nor ranges that this node no "
                       "longer owned are detected");
    } else if (json && !tokenmap_read(json, &b->arena, &b->map)) {
        search_problem(s, path, "it does not list the nodes of one datacenter with their tokens");
    } else if (json) {
        b->node = node_of(b);
        b->is_in_map = b->node < b->map.nodes_count;
        count_node(b, datacenter_of(b, json));
    }
    json_decref(json);
}

/* A backup whose node is not in the map stands for some node that is. */
static void check_nodes(struct search *s, const struct datacenter *dc)
{
    struct buf names = buf_in(s->arena);
    uint32_t absent = 0;
    for (uint32_t i = 0; i < dc->map.nodes_count; i++)
        if (dc->backups[i] == NULL)
            buf_printf(&names, "%s%s", absent++ ? ", " : "", dc->map.names[i]);
    if (absent <= dc->strangers)
        return;
    struct bytes what = arena_printf(s->arena,
                                     "the backup is incomplete: it lacks %u of the %u nodes of "
                                     "datacenter %s (not found: %.*s)",
                                     absent - dc->strangers, dc->map.nodes_count,
                                     dc->map.datacenter, BYTES_FMT(buf_bytes(&names)));
    search_problem(s, s->directory, (const char *)what.p);
}

/* --- The schema ------------------------------------------------------------------------------- */

static struct keyspace *keyspace_of(struct medusa *all, struct bytes name)
{
    struct keyspace *k = map_get(&all->keyspace_by_name, name);
    if (k == NULL) {
        k = arena_new(all->search->arena, struct keyspace);
        k->name = arena_dup(all->search->arena, name);
        map_put(&all->keyspace_by_name, k->name, k);
        buf_put(&all->keyspaces, &k, sizeof k);
    }
    return k;
}

static void place_keyspace(struct backup *b, const struct made *m)
{
    struct arena *a = b->search->arena;
    const char *replication = create_replication(m->statement, &b->arena);
    struct placement p;
    bool is_known =
        b->is_in_map && replication && placement_read(replication, b->map.datacenter, &p);
    keyspace_of(b->all, m->keyspace)->has_replicas |= !is_known || p.replicas > 0;
    if (!is_known)
        return;
    struct sstable_ranges *ranges = arena_new(a, struct sstable_ranges);
    *ranges = tokenmap_ranges(&b->map, b->node, p, a);
    map_put(&b->ranges, m->keyspace, ranges);
}

static struct bytes key_of_table(struct backup *b, struct bytes keyspace, struct bytes table)
{
    return arena_printf(&b->arena, "%.*s.%.*s", BYTES_FMT(keyspace), BYTES_FMT(table));
}

/* The schema that is made at TO is that of the first backup. */
static void read_schema(struct backup *b)
{
    struct search *s = b->search;
    const char *path = search_join(s, b->meta, "schema.cql");
    struct bytes text;
    struct made *all;
    if (!path_exists(path))
        search_problem(s, path,
                       "it is missing, so ranges that this node no longer owned are not detected");
    if (!search_read_file(s, path, SCHEMA_BYTES_MAX, &b->arena, &text))
        return;
    size_t count = schema_file_read(text, b->all->has_schema ? &b->arena : s->arena, &all);
    if (!b->all->has_schema) {
        search_add_statements(s, all, count);
        s->out->lacks_masks = true;
    }
    b->all->has_schema = true;
    for (size_t i = 0; i < count; i++) {
        if (all[i].kind == MADE_KEYSPACE && search_wants(s, all[i].keyspace))
            place_keyspace(b, &all[i]);
        if (all[i].kind == MADE_TABLE || all[i].kind == MADE_VIEW)
            map_put(&b->tables, key_of_table(b, all[i].keyspace, all[i].name), b);
    }
}

/* --- The manifest ----------------------------------------------------------------------------- */

/* The paths of the objects are those in the bucket, so only their last names count. */
static void read_objects(struct backup *b, struct found_table *t, const char *directory,
                         const json_t *objects)
{
    struct search *s = b->search;
    json_t *object;
    size_t i;
    if (json_array_size(objects) && !path_exists(directory)) {
        search_problem(s, directory, "it is missing");
        return;
    }
    json_array_foreach(objects, i, object)
    {
        const char *text = json_string_value(json_object_get(object, "path"));
        struct bytes rest = bytes_str(text ? text : ""), name = path_take_last(&rest);
        if (bytes_starts_with(path_take_last(&rest), bytes_str("."))) /* of an index */
            continue;
        const char *path = search_join(s, directory, (const char *)name.p);
        if (name.n == 0)
            search_problem(s, directory, "an object in the backup's manifest has no path");
        else if (sstable_is_named(name))
            search_add_file(s, t, path, map_get(&b->ranges, t->keyspace));
        else if (!path_exists(path))
            search_problem(s, path, "it is missing");
    }
}

/* An entry is {"keyspace", "columnfamily": "<table>-<id>", "objects": [{"path"}, …]}. */
static err_t read_entry(struct backup *b, const json_t *entry, struct fail *fail)
{
    struct search *s = b->search;
    const char *keyspace = json_string_value(json_object_get(entry, "keyspace")),
               *name = json_string_value(json_object_get(entry, "columnfamily"));
    const json_t *objects = json_object_get(entry, "objects");
    if (keyspace == NULL || name == NULL || !is_cql_name(bytes_str(keyspace)) ||
        !is_cql_name(without_id(bytes_str(name))) || strchr(name, '/') || !json_is_array(objects)) {
        search_problem(s, b->meta, "an entry of the backup's manifest is malformed");
        return OK;
    }
    if (!search_wants(s, bytes_str(keyspace)) || strchr(name, '.')) /* of an index */
        return OK;
    struct found_table *t = search_table(s, bytes_str(keyspace), without_id(bytes_str(name)));
    const char *directory = search_join(s, search_join(s, b->data, keyspace), name);
    t->may_lack_columns = true;
    if (b->tables.count && !map_get(&b->tables, key_of_table(b, t->keyspace, t->name)))
        search_risk(b->search,
                    "%s: the backup's schema does not have this table; it may have been dropped",
                    directory);
    TRY(search_note_directory(s, t, bytes_str(directory), fail));
    read_objects(b, t, directory, objects);
    return OK;
}

/* --- Backups ---------------------------------------------------------------------------------- */

static const char *data_directory_of(struct search *s, const struct place *p)
{
    struct bytes node = bytes_str(p->path);
    if (p->kind == PLACE_DOWNLOAD)
        return p->path;
    path_take_last(&node);
    bool is_differential = path_exists(search_join(s, p->path, "meta/differential")) ||
                           path_exists(search_join(s, p->path, "meta/incremental"));
    return search_join(s, is_differential ? arena_cstr(s->arena, node) : p->path, "data");
}

static err_t read_backup(struct medusa *all, const struct place *p, struct fail *fail)
{
    struct search *s = all->search;
    struct backup b = {all, s, p,
                       p->kind == PLACE_DOWNLOAD ? p->path : search_join(s, p->path, "meta"),
                       .data = data_directory_of(s, p)};
    const char *path = search_join(s, b.meta, "manifest.json");
    err_t err = OK;
    arena_init(&b.arena, 0);
    b.manifest = search_read_json(s, path);
    if (!path_exists(path)) /* Medusa writes it last */
        search_problem(s, p->path, "the backup is not complete: it has no manifest.json");
    else if (b.manifest && !json_is_array(b.manifest))
        search_problem(s, path, "it is not a list of tables");
    read_tokenmap(&b);
    read_schema(&b);
    for (size_t i = 0; i < json_array_size(b.manifest) && err == OK; i++)
        err = read_entry(&b, json_array_get(b.manifest, i), fail);
    json_decref(b.manifest);
    map_free(&b.tables);
    map_free(&b.ranges);
    arena_free(&b.arena);
    return err;
}

static void check_complete(const struct medusa *all)
{
    struct search *s = all->search;
    const struct datacenter *datacenters = (void *)all->datacenters.p;
    struct keyspace *const *keyspaces = (void *)all->keyspaces.p;
    for (size_t i = 0; i < all->datacenters.n / sizeof *datacenters; i++)
        check_nodes(s, &datacenters[i]);
    for (size_t i = 0; i < all->keyspaces.n / sizeof *keyspaces; i++) {
        if (keyspaces[i]->has_replicas)
            continue;
        struct bytes what = arena_printf(s->arena,
                                         "the backup is incomplete: keyspace %.*s has its replicas "
                                         "in other datacenters",
                                         BYTES_FMT(keyspaces[i]->name));
        search_problem(s, s->directory, (const char *)what.p);
    }
}

err_t search_read_medusa(struct search *s, struct fail *fail)
{
    const struct place *places = (void *)s->places.p;
    struct medusa all = {s, .datacenters = buf_in(s->arena), .keyspaces = buf_in(s->arena)};
    err_t err = OK;
    for (size_t i = 0; i < s->places.n / sizeof *places && err == OK; i++)
        if (place_is_medusas(&places[i]))
            err = read_backup(&all, &places[i], fail);
    if (err == OK)
        check_complete(&all);
    map_free(&all.keyspace_by_name);
    return err;
}
