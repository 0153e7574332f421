/* See statements.h. An object gets another name by describing a copy of it that has this name. */
#include "server/backup/commands/statements.h"

#include "cql/schema/cdc.h"
#include "cql/schema/describe/describe.h"
#include "cql/schema/expiry.h"
#include "cql/schema/index.h"
#include "cql/schema/notes.h"
#include "server/backup/commands/permissions.h"
#include "server/backup/commands/restore_items.h"

void statements_append(struct statements *s, struct restore_statement statement)
{
    s->list.arena = s->arena;
    buf_put(&s->list, &statement, sizeof statement);
}

const struct restore_statement *statements_at(const struct statements *s, size_t i)
{
    const struct restore_statement *all = (const void *)s->list.p;
    return i < s->list.n / sizeof *all ? &all[i] : NULL;
}

bool statements_creates(struct statements *s, struct bytes resource, struct bytes text, bool exists)
{
    const char *key = arena_cstr(s->arena, resource);
    if (!exists)
        json_object_set_new(s->created, key, json_of_text(text));
    return json_object_get(s->created, key) != NULL;
}

/* The words go behind CREATE TABLE, CREATE CUSTOM INDEX and so on. */
static void add_create(struct statements *s, const struct buf *text, const char *purpose,
                       struct bytes adds_to)
{
    const char *all = arena_cstr(s->arena, buf_bytes(text));
    size_t words = strcspn(all, " ");
    for (bool more = true; more && all[words];) {
        const char *word = all + words + 1;
        more = strncmp(word, "MATERIALIZED ", 13) == 0 || strncmp(word, "CUSTOM ", 7) == 0;
        words += 1 + strcspn(word, " ");
    }
    struct buf out = buf_in(s->arena);
    buf_put(&out, all, words);
    buf_put_str(&out, s->is ? " IF NOT EXISTS" : "");
    buf_put_bytes(&out, bytes_skip(buf_bytes(text), words));
    statements_append(s,
                      (struct restore_statement){{.statement = buf_bytes(&out)}, purpose, adds_to});
}

/* The text has several statements, each behind a line break. */
static void add_notes(struct statements *s, struct bytes text, struct bytes name)
{
    const char *purpose =
        (const char *)arena_printf(s->arena, "a comment or label of %.*s", BYTES_FMT(name)).p;
    uint8_t quote = 0;
    for (size_t i = 0, start = 1; i < text.n; i++) {
        uint8_t c = text.p[i];
        if (quote ? c == quote : c == '\'' || c == '"')
            quote = quote ? 0 : c;
        if (quote || c != ';')
            continue;
        statements_append(
            s, (struct restore_statement){{.statement = bytes_of(text.p + start, i + 1 - start)},
                                          .purpose = purpose});
        start = i + 2;
    }
}

static bool creates(struct statements *s, struct bytes resource, struct bytes keyspace,
                    struct bytes table, bool exists)
{
    return statements_creates(s, resource, statements_resource(s, resource, keyspace, table),
                              exists);
}

static void add_keyspace_itself(struct statements *s, const struct keyspace *ks, struct bytes name)
{
    struct arena *a = s->arena;
    struct keyspace copy = *ks;
    struct buf text = buf_in(a), notes = buf_in(a);
    bool exists = s->is && schema_keyspace(s->is, name);
    copy.name = name;
    if (s->replication) {
        buf_put_str(&text, "CREATE KEYSPACE ");
        identifier_print(name, &text);
        buf_printf(&text, " WITH replication = %s AND durable_writes = %s;", s->replication,
                   ks->durable_writes ? "true" : "false");
    } else {
        describe_keyspace(&copy, &text);
    }
    /* Its replication may name datacenters that this cluster does not have. */
    if (!exists)
        add_create(s, &text, NULL, resource_data(a, BYTES_NULL, BYTES_NULL));
    creates(s, resource_data(a, ks->name, bytes_str("*")), name, BYTES_NULL, exists);
    creates(s, resource_functions(a, ks->name), name, BYTES_NULL, exists);
    if (creates(s, resource_data(a, ks->name, BYTES_NULL), name, BYTES_NULL, exists))
        describe_keyspace_notes(&copy, &notes);
    add_notes(s, buf_bytes(&notes), name);
}

static void add_type(struct statements *s, const struct user_type *type, struct bytes keyspace)
{
    struct user_type copy = *type;
    struct buf text = buf_in(s->arena), notes = buf_in(s->arena);
    copy.keyspace = keyspace;
    describe_type(&copy, &text);
    bool exists = s->is && schema_type(s->is, keyspace, type->name);
    add_create(s, &text, NULL,
               exists ? BYTES_NULL : resource_data(s->arena, keyspace, bytes_str("*")));
    /* Types have no permissions, so this is no resource that a grant names. */
    struct bytes key =
        arena_printf(s->arena, "types/%.*s/%.*s", BYTES_FMT(type->keyspace), BYTES_FMT(type->name));
    if (statements_creates(s, key, key, exists))
        describe_type_notes(&copy, &notes);
    add_notes(s, buf_bytes(&notes), type->name);
}

static void add_function(struct statements *s, const struct user_function *f, struct bytes keyspace)
{
    struct user_function copy = *f;
    struct buf text = buf_in(s->arena);
    copy.keyspace = keyspace;
    describe_function(&copy, &text);
    bool exists = s->is && schema_function_signed(s->is, keyspace, f->signature);
    add_create(s, &text, NULL, exists ? BYTES_NULL : resource_functions(s->arena, keyspace));
    statements_creates(s, resource_function(s->arena, f->keyspace, f->signature),
                       statements_function(s, f, keyspace), exists);
}

/* Adds the types of a schema that the arguments of one of its functions use. */
static void add_argument_types(struct statements *s, const struct schema *last,
                               const struct user_function *f, struct bytes keyspace)
{
    const struct schema *from =
        schema_function_signed(s->was, f->keyspace, f->signature) == f ? s->was : last;
    size_t count;
    const struct user_type **types =
        describe_types_order(from, schema_keyspace(from, f->keyspace), s->arena, &count);
    for (size_t i = 0; i < count; i++)
        for (uint16_t k = 0; k < f->args_count; k++)
            if (type_references_udt(f->args[k], f->keyspace, types[i]->name))
                add_type(s, types[i], keyspace);
}

/* A mask must be a function of its table's keyspace. Another function with the same signature might
 * reveal the values. */
static void add_mask_function(struct statements *s, const struct schema *last,
                              const struct user_function *f, struct bytes keyspace)
{
    const struct user_function *there = schema_function_signed(s->is, keyspace, f->signature);
    if (there && !bytes_equal(keyspace, f->keyspace) && !bytes_equal(there->body, f->body))
        s->conflict = (const char *)arena_printf(
                          s->arena,
                          "the function %.*s.%.*s masks a column, but %.*s has a different "
                          "function with that signature: drop it, or restore into another keyspace",
                          BYTES_FMT(f->keyspace), BYTES_FMT(f->signature), BYTES_FMT(keyspace))
                          .p;
    add_argument_types(s, last, f, keyspace);
    add_function(s, f, keyspace);
}

/* Gives a new table its masks, and adds their functions. */
static void add_masks(struct statements *s, const struct table *t, struct table *copy)
{
    const struct schema *at_drop = restore_drops_schema(s->drops, s->was, t->keyspace, t->name);
    copy->columns = arena_array(s->arena, struct column, t->columns_count);
    for (uint16_t i = 0; i < t->columns_count; i++) {
        struct column *c = &copy->columns[i];
        *c = t->columns[i];
        const struct schema *last = permissions_mask_of_copy(at_drop, t, c) ? at_drop : s->is;
        c->mask = permissions_mask_of_copy(last, t, c);
        const struct user_function *f =
            column_mask_function(c->mask == t->columns[i].mask ? s->was : last, t->keyspace, c);
        if (f)
            add_mask_function(s, last, permissions_function_of_copy(last, f), copy->keyspace);
    }
}

static void add_view(struct statements *s, const struct mview *v, struct bytes keyspace)
{
    struct buf text = buf_in(s->arena);
    if (schema_table(s->was, v->keyspace, v->base)->items) /* its table creates it */
        return;
    describe_view(s->was, v, keyspace, &text);
    bool exists = s->is && schema_view(s->is, keyspace, v->name);
    const char *purpose =
        (const char *)arena_printf(s->arena, "the view %.*s", BYTES_FMT(v->name)).p;
    add_create(s, &text, s->are_views_optional ? purpose : NULL,
               exists ? BYTES_NULL : resource_data(s->arena, keyspace, v->base));
    creates(s, resource_data(s->arena, v->keyspace, v->name), keyspace, v->name, exists);
}

/* The option cdc of the table creates its log. */
static void add_log(struct statements *s, const struct table *log, const struct table *base,
                    bool exists)
{
    struct table copy = *log;
    struct buf text = buf_in(s->arena);
    copy.keyspace = base->keyspace;
    copy.name = arena_printf(s->arena, "%.*s" CDC_LOG_SUFFIX, BYTES_FMT(base->name));
    if (!creates(s, resource_data(s->arena, log->keyspace, log->name), copy.keyspace, copy.name,
                 exists))
        return;
    /* Its default comment names its table. */
    if (bytes_starts_with(log->options.comment, bytes_str("CDC log for ")))
        copy.options.comment = arena_printf(s->arena, "CDC log for %.*s.%.*s",
                                            BYTES_FMT(base->keyspace), BYTES_FMT(base->name));
    describe_log_options(&copy, &text);
    statements_append(s, (struct restore_statement){
                             {.statement = buf_bytes(&text)},
                             .purpose = (const char *)arena_printf(s->arena, "the options of %.*s",
                                                                   BYTES_FMT(copy.name))
                                            .p});
}

/* The name of an index is unique in its keyspace, so that of a renamed table gets a prefix. */
static void add_index(struct statements *s, const struct table *t, struct index index,
                      bool is_renamed)
{
    struct buf text = buf_in(s->arena);
    if (is_renamed)
        index.name = arena_printf(s->arena, "%.*s_%.*s", BYTES_FMT(t->name), BYTES_FMT(index.name));
    describe_index(t, &index, &text);
    const struct table *indexed;
    bool exists = s->is && schema_index(s->is, t->keyspace, index.name, &indexed);
    add_create(s, &text,
               is_renamed
                   ? (const char *)arena_printf(s->arena, "the index %.*s", BYTES_FMT(index.name)).p
                   : NULL,
               exists ? BYTES_NULL : resource_data(s->arena, t->keyspace, t->name));
}

/* While a TTL limit is not in force, the table may have data that a new table would refuse. */
static void use_proven_limit(struct statements *s, struct table *t)
{
    if (t->purged.ttl.proven_s == ttl_limit_of(&t->options))
        return;
    t->options.tombstone_gc.max_ttl_s = t->purged.ttl.proven_s;
    if (t->purged.ttl.proven_s == 0)
        t->options.tombstone_gc.mode = TOMBSTONE_GC_REPAIR;
    json_array_append_new(
        s->warnings, json_sprintf("%.*s.%.*s is created with its earlier tombstone_gc, because "
                                  "its TTL limit was not in force yet. Set the option again "
                                  "with ALTER TABLE",
                                  BYTES_FMT(t->keyspace), BYTES_FMT(t->name)));
}

static void add_table_itself(struct statements *s, const struct table *t, struct bytes keyspace,
                             struct bytes name)
{
    struct table copy = *t;
    struct buf text = buf_in(s->arena), notes = buf_in(s->arena);
    bool exists = s->is && schema_table(s->is, keyspace, name);
    copy.keyspace = keyspace;
    copy.name = name;
    if (s->is && !exists) {
        copy.options.cdc = false; /* earlier releases took it, and ignored it */
        use_proven_limit(s, &copy);
        add_masks(s, t, &copy);
        struct restore_items_warnings lacks =
            restore_items_prepare_copy(t, &copy, s->own_name, s->arena);
        for (size_t i = 0; i < lacks.count; i++)
            json_array_append_new(s->warnings, json_of_text(lacks.texts[i]));
    }
    if (t->is_compact)
        describe_compact_table(&copy, &text);
    else
        describe_table(&copy, false, &text);
    add_create(s, &text, NULL,
               exists ? BYTES_NULL : resource_data(s->arena, keyspace, bytes_str("*")));
    if (creates(s, resource_data(s->arena, t->keyspace, t->name), keyspace, name, exists))
        describe_table_notes(&copy, &notes);
    add_notes(s, buf_bytes(&notes), name);
    const struct table *log = copy.options.changes.enabled ? cdc_log_of(s->was, t) : NULL;
    if (log)
        add_log(s, log, &copy, exists);
    for (size_t i = 0; i < t->indexes_count; i++)
        add_index(s, &copy, t->indexes[i], !bytes_equal(name, t->name));
}

/* Each object comes after what it is made of. */
void statements_add_keyspace(struct statements *s, const struct keyspace *ks, struct bytes name)
{
    size_t types_count;
    const struct user_type **types = describe_types_order(s->was, ks, s->arena, &types_count);
    const struct user_function *f;
    const struct table *t;
    const struct mview *v;
    const struct schema *last =
        s->is ? restore_drops_schema(s->drops, s->was, ks->name, BYTES_NULL) : NULL;
    add_keyspace_itself(s, ks, name);
    for (size_t i = 0; i < types_count; i++)
        add_type(s, types[i], name);
    for (int aggregates = 0; aggregates < 2; aggregates++)
        for (size_t i = 0; (f = schema_next_function(s->was, ks, &i));)
            if (f->is_aggregate == aggregates)
                add_function(s, last ? permissions_function_of_copy(last, f) : f, name);
    for (size_t i = 0; (t = schema_next_table(s->was, ks, &i));)
        if (table_traits(t)->is_in_backups)
            add_table_itself(s, t, name, t->name);
    for (size_t i = 0; (v = schema_next_view(s->was, ks, &i));)
        add_view(s, v, name);
}

static bool uses_type(const struct table *t, const struct user_type *type)
{
    for (uint16_t i = 0; i < t->columns_count; i++)
        if (type_references_udt(t->columns[i].type, t->keyspace, type->name))
            return true;
    return false;
}

void statements_add_table(struct statements *s, const struct table *t, struct bytes keyspace,
                          struct bytes name)
{
    size_t count;
    const struct user_type **types = describe_types_order(s->was, t->ks, s->arena, &count);
    add_keyspace_itself(s, t->ks, keyspace);
    for (size_t i = 0; i < count; i++)
        if (uses_type(t, types[i]))
            add_type(s, types[i], keyspace);
    add_table_itself(s, t, keyspace, name);
}

void statements_add_views(struct statements *s, const struct table *t, struct bytes keyspace)
{
    const struct mview *v;
    for (size_t i = 0; (v = schema_next_view(s->was, t->ks, &i));)
        if (bytes_equal(v->base, t->name))
            add_view(s, v, keyspace);
}
