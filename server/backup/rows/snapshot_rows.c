/* A shard's side of snapshots: tables are copied out of its file, kept in it, or taken back. These
 * are asks of server/parts/upkeep.c, which does one at a time. */
#include "server/parts/upkeep_priv.h"

#include "cql/base/ascii.h"

#include <stdlib.h>

/* Returns directory/keyspace/table. */
static const char *directory_of(struct arena *a, const char *directory, const char *name)
{
    const char *dot = strchr(name, '.');
    return arena_cstr(a,
                      arena_printf(a, "%s/%.*s/%s", directory, (int)(dot - name), name, dot + 1));
}

static const char *directory_of_shard(struct upkeep *u, const char *directory, const char *name)
{
    struct arena *a = &ask_of(u)->arena;
    return arena_cstr(
        a, arena_printf(a, "%s/%03u", directory_of(a, directory, name), (unsigned)u->shard->id));
}

/* --- Taking ----------------------------------------------------------------------------------- */

static const char *name_at(const struct upkeep *u, size_t i)
{
    return json_string_value(json_array_get(json_object_get(ask_of(u)->args, "tables"), i));
}

static void note_table(struct upkeep *u, size_t i, size_t bytes, bool is_dump)
{
    json_object_set_new(ask_of(u)->result, name_at(u, i),
                        json_pack("{s:I,s:b}", "bytes", (json_int_t)bytes, "is_dump", is_dump));
}

void upkeep_note_copy(struct upkeep *u, size_t bytes)
{
    if (u->dumps_count == 0)
        note_table(u, u->next++, bytes, false);
    for (size_t i = 0; i < u->dumps_count; i++)
        if (u->dumps[i].bytes)
            note_table(u, i, u->dumps[i].bytes, true);
    u->dumps_count = 0;
}

/* A table that has been dropped is left to begin_next_copy(), which reports it. */
static struct copy_job *begin_dumps(struct upkeep *u)
{
    struct message_admin *m = ask_of(u);
    u->dumps_count = json_array_size(json_object_get(m->args, "tables"));
    u->dumps = arena_array(&m->arena, struct dump_item, u->dumps_count);
    for (size_t i = 0; i < u->dumps_count; i++) {
        const struct table *t = admin_find_table(u->shard->host.schema, name_at(u, i));
        u->dumps[i] = (struct dump_item){0};
        if (t && store_can_copy(u->shard->store, t))
            u->dumps[i] = (struct dump_item){
                .slot = t->slot,
                .directory = directory_of(&m->arena, text_at(m->args, "directory"), name_at(u, i))};
    }
    return store_dump_begin(u->shard->store, u->dumps, u->dumps_count, &m->fail);
}

/* Returns NULL behind the last table, or with an error in the ask's fail. */
static struct copy_job *begin_next_copy(struct upkeep *u)
{
    struct message_admin *m = ask_of(u);
    for (const char *name; (name = name_at(u, u->next)) != NULL; u->next++) {
        if (json_object_get(m->result, name))
            continue;
        const struct table *t = upkeep_find_table(u->shard->host.schema, name, &m->fail);
        if (t == NULL)
            return NULL;
        if (store_can_copy(u->shard->store, t))
            return store_table_copy_begin(
                u->shard->store, t, directory_of_shard(u, text_at(m->args, "directory"), name),
                &m->fail);
    }
    return NULL;
}

/* One job dumps all small tables. Each of the others then has a job of its own. */
void upkeep_begin_table_copy(struct upkeep *u)
{
    struct message_admin *m = ask_of(u);
    if (store_is_rebuilding(u->shard->store)) {
        upkeep_answer(
            u,
            fail_set(
                &m->fail, ERR_UNAVAILABLE,
                "shard %u is being rebuilt: it is missing rows until a full repair has finished",
                (unsigned)u->shard->id),
            0);
        return;
    }
    if (!upkeep_claim_file(u))
        return;
    bool dumps = json_is_true(json_object_get(m->args, "dumps")) && !u->dumps && name_at(u, 0);
    struct copy_job *j = dumps ? begin_dumps(u) : begin_next_copy(u);
    if (j)
        upkeep_begin_copy(u, j, &m->fail);
    else
        upkeep_answer(u, m->fail.err, 0);
}

/* --- Restoring -------------------------------------------------------------------------------- */

static bool has_shard(const json_t *entry, const char *list, uint16_t shard)
{
    size_t i;
    json_t *v;
    json_array_foreach(json_object_get(entry, list), i, v)
    {
        if (json_integer_value(v) == shard)
            return true;
    }
    return false;
}

static err_t decode_schema(struct message_admin *m, struct schema **out)
{
    const char *hex = text_at(m->args, "schema");
    size_t n = strlen(hex) / 2;
    uint8_t *b = arena_alloc(&m->arena, n + 1);
    for (size_t i = 0; i < n; i++)
        b[i] = (uint8_t)(16 * hex_digit((uint8_t)hex[2 * i]) + hex_digit((uint8_t)hex[2 * i + 1]));
    return schema_decode(bytes_of(b, n), out, &m->fail);
}

static err_t open_copy(struct upkeep *u, const json_t *entry)
{
    struct message_admin *m = ask_of(u);
    const char *name = text_at(entry, "table"), *directory = text_at(entry, "directory");
    if (u->restore_schema == NULL)
        TRY(decode_schema(m, &u->restore_schema));
    const struct table *t = upkeep_find_table(u->shard->host.schema, name, &m->fail),
                       *from = upkeep_find_table(u->restore_schema, name, &m->fail);
    if (t == NULL || from == NULL)
        return ERR_NOT_FOUND;
    struct restore_source source = {.is_dump = has_shard(entry, "dumped", u->shard->id)};
    if (directory)
        source.directory = source.is_dump ? directory_of(&m->arena, directory, name)
                                          : directory_of_shard(u, directory, name);
    return store_restore_begin(u->shard->store, source, u->restore_schema, from, t, &u->restore,
                               &m->fail);
}

static void table_restored(struct upkeep *u)
{
    struct message_admin *m = ask_of(u);
    json_int_t rows = json_integer_value(json_object_get(m->result, "rows"));
    json_object_set_new(m->result, "rows",
                        json_integer(rows + (json_int_t)store_restore_rows(u->restore)));
    store_restore_end(u->restore);
    u->restore = NULL;
    u->next++;
}

/* A chunk of the table under way, or the next one's beginning. */
void upkeep_restore_some(struct upkeep *u)
{
    struct message_admin *m = ask_of(u);
    const json_t *tables = json_object_get(m->args, "tables");
    bool done = false;
    u->restore_full = false;
    while (!u->restore && u->next < json_array_size(tables)) {
        const json_t *entry = json_array_get(tables, u->next);
        err_t err = has_shard(entry, "shards", u->shard->id) ? open_copy(u, entry) : OK;
        if (err != OK) {
            upkeep_answer(u, err, 0);
            return;
        }
        u->next += u->restore == NULL;
    }
    if (!u->restore) {
        upkeep_answer(u, OK, u->restore_seq);
        return;
    }
    err_t err = store_restore_step(u->restore, u->shard->host.now, &u->restore_seq, &done);
    if (err == ERR_OVERLOADED)
        u->restore_full = true;
    else if (err != OK)
        upkeep_answer(u, err, 0);
    else if (done)
        table_restored(u);
}

/* --- Keeping ---------------------------------------------------------------------------------- */

/* "e5ba8f8e-fb2a-11f1-af36-9f2cfed17841" */
static struct uuid uuid_of(const char *s)
{
    struct uuid id = {{0}};
    for (size_t digits = 0; s && *s && digits < 32; s++)
        if (*s != '-') {
            id.b[digits / 2] = (uint8_t)(id.b[digits / 2] << 4 | (hex_digit((uint8_t)*s) & 15));
            digits++;
        }
    return id;
}

void upkeep_keep(struct store *store, const json_t *manifests)
{
    struct kept_table *tables = NULL;
    size_t count = 0, i, k;
    json_t *m, *t;
    json_array_foreach((json_t *)manifests, i, m)
    {
        if (!json_is_true(json_object_get(m, "kept")))
            continue;
        json_array_foreach(json_object_get(m, "tables"), k, t)
        {
            tables = xrealloc(tables, (count + 1) * sizeof *tables);
            tables[count++] = (struct kept_table){
                .id = uuid_of(text_at(t, "id")),
                .incarnation = (uint64_t)json_integer_value(json_object_get(t, "incarnation"))};
        }
    }
    store_keep(store, tables, count);
    free(tables);
}

/* {"manifests"}: see upkeep_keep(); they take the place of those before. No result. */
void upkeep_admin_keep(struct shard *s, struct message_admin *m)
{
    upkeep_keep(s->store, json_object_get(m->args, "manifests"));
    message_reply(&s->out, &m->head, OK);
}

/* {"tables": ["keyspace.table"]} → {"memory", "level": is something of any of them there} */
void upkeep_admin_holds(struct shard *s, struct message_admin *m)
{
    bool memory = false, level = false;
    size_t i;
    json_t *v;
    json_array_foreach(json_object_get(m->args, "tables"), i, v)
    {
        bool in_memory = false, in_level = false;
        struct fail ignored = {.arena = &m->arena};
        const struct table *t = upkeep_find_table(s->host.schema, json_string_value(v), &ignored);
        if (t)
            store_holds(s->store, t, &in_memory, &in_level);
        memory |= in_memory;
        level |= in_level;
    }
    m->result = json_pack("{s:b,s:b}", "memory", (int)memory, "level", (int)level);
    message_reply(&s->out, &m->head, OK);
}
