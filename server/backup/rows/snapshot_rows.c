/* A shard's side of snapshots: tables are copied out of its file, kept in it, or taken back. These
 * are asks of server/parts/upkeep.c, which does one at a time. */
#include "server/parts/upkeep_priv.h"

#include "cql/base/ascii.h"

#include <stdlib.h>

/* The next table of which something is stored here; the ask is answered after the last. */
void upkeep_begin_table_copy(struct upkeep *u)
{
    struct message_admin *m = ask_of(u);
    const json_t *tables = json_object_get(m->args, "tables");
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
    for (; u->next < json_array_size(tables); u->next++) {
        const char *name = json_string_value(json_array_get(tables, u->next)),
                   *dot = strchr(name, '.');
        const struct table *t = upkeep_find_table(u->shard->host.schema, name, &m->fail);
        if (t == NULL) {
            upkeep_answer(u, ERR_NOT_FOUND, 0);
            return;
        }
        struct bytes path = arena_printf(&m->arena, "%s/%.*s/%s/%03u", text(m->args, "directory"),
                                         (int)(dot - name), name, dot + 1, (unsigned)u->shard->id);
        struct copy_job *j =
            store_table_copy_begin(u->shard->store, t, arena_cstr(&m->arena, path), &m->fail);
        if (j) {
            upkeep_begin_copy(u, j, &m->fail);
            return;
        }
        if (m->fail.err != ERR_NOT_FOUND) {
            upkeep_answer(u, m->fail.err, 0);
            return;
        }
        m->fail = (struct fail){.arena = &m->arena};
    }
    upkeep_answer(u, OK, 0);
}

static bool has_shard(const json_t *entry, uint16_t shard)
{
    size_t i;
    json_t *v;
    json_array_foreach(json_object_get(entry, "shards"), i, v)
    {
        if (json_integer_value(v) == shard)
            return true;
    }
    return false;
}

static err_t decode_schema(struct message_admin *m, struct schema **out)
{
    const char *hex = text(m->args, "schema");
    size_t n = strlen(hex) / 2;
    uint8_t *b = arena_alloc(&m->arena, n + 1);
    for (size_t i = 0; i < n; i++)
        b[i] = (uint8_t)(16 * hex_digit((uint8_t)hex[2 * i]) + hex_digit((uint8_t)hex[2 * i + 1]));
    return schema_decode(bytes_of(b, n), out, &m->fail);
}

static err_t open_copy(struct upkeep *u, const json_t *entry)
{
    struct message_admin *m = ask_of(u);
    struct schema *was;
    const char *name = text(entry, "table"), *dot = strchr(name, '.');
    const struct table *t = upkeep_find_table(u->shard->host.schema, name, &m->fail);
    if (t == NULL)
        return ERR_NOT_FOUND;
    TRY(decode_schema(m, &was));
    const struct table *from = upkeep_find_table(was, name, &m->fail);
    err_t err = from ? OK : ERR_NOT_FOUND;
    if (from) {
        const char *directory = text(entry, "directory"), *path = NULL;
        if (directory)
            path = arena_cstr(&m->arena, arena_printf(&m->arena, "%s/%.*s/%s/%03u", directory,
                                                      (int)(dot - name), name, dot + 1,
                                                      (unsigned)u->shard->id));
        err = store_restore_begin(u->shard->store, path, was, from, t, &u->restore, &m->fail);
    }
    schema_unref(was);
    return err;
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
        err_t err = has_shard(entry, u->shard->id) ? open_copy(u, entry) : OK;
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
                .id = uuid_of(text(t, "id")),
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
