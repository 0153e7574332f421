/* See table_names.h. */
#include "server/admin/table_names.h"

#include "cql/schema/table_label.h"
#include "server/admin/route_tools.h"

#define PREFIX DYNAMODB_KEYSPACE "."
/* The member of the arguments that maps CQL names to the own names that were given. */
#define GIVEN "_given"

static const struct schema *schema_of(const struct admin_request *r)
{
    return control_view(r->admin->control)->schema;
}

static bool is_dynamodb(const char *keyspace)
{
    return keyspace && strcmp(keyspace, DYNAMODB_KEYSPACE) == 0;
}

/* --- Arguments -------------------------------------------------------------------------------- */

/* The value is "keyspace.table", or a table if the argument "keyspace" is there. */
static void resolve(struct admin_request *r, json_t *value, bool may_be_new)
{
    const char *text = json_string_value(value), *keyspace = admin_text(r, "keyspace"),
               *prefix = keyspace ? "" : PREFIX;
    if (text == NULL || (keyspace && !is_dynamodb(keyspace)) ||
        !bytes_starts_with(bytes_str(text), bytes_str(prefix)))
        return;
    struct bytes own = bytes_str(text + strlen(prefix)),
                 name = (may_be_new ? table_new_cql_name : table_cql_name)(
                     schema_of(r), bytes_str(DYNAMODB_KEYSPACE), own, &r->arena);
    if (bytes_equal(name, own))
        return;
    json_object_set_new(json_member(r->args, GIVEN, json_object), arena_cstr(&r->arena, name),
                        json_of(own));
    json_string_set(value,
                    (const char *)arena_printf(&r->arena, "%s%.*s", prefix, BYTES_FMT(name)).p);
}

static void resolve_argument(struct admin_request *r, const char *name)
{
    json_t *value = json_object_get(r->args, name);
    bool may_be_new = strcmp(name, "into") == 0;
    resolve(r, value, may_be_new);
    for (size_t i = 0; i < json_array_size(value); i++)
        resolve(r, json_array_get(value, i), may_be_new);
}

void table_names_resolve(struct admin_request *r)
{
    /* A restore takes tables among its keyspaces. */
    static const char *const arguments[] = {"table", "tables", "keyspaces", "into"};
    bool has_own = r->command->tables != NULL;
    json_object_del(r->args, GIVEN);
    if (r->command->needs_only_control)
        return;
    for (size_t i = 0; i < sizeof arguments / sizeof *arguments; i++) {
        resolve_argument(r, arguments[i]);
        has_own = has_own && strcmp(r->command->tables, arguments[i]) != 0;
    }
    if (has_own)
        resolve_argument(r, r->command->tables);
}

struct bytes table_names_given(const struct admin_request *r, struct bytes cql_name)
{
    const char *own = json_string_value(
        json_object_getn(json_object_get(r->args, GIVEN), (const char *)cql_name.p, cql_name.n));
    return own ? bytes_str(own) : BYTES_NULL;
}

/* --- Answers ---------------------------------------------------------------------------------- */

static struct bytes shown_name(const struct admin_request *r, struct bytes cql_name)
{
    struct bytes given = table_names_given(r, cql_name);
    return given.n ? given : table_shown_name(schema_of(r), bytes_str(DYNAMODB_KEYSPACE), cql_name);
}

/* A word is "dynamodb.table", or only the table if the text is about that keyspace. */
static void put_word(const struct admin_request *r, struct bytes word, bool is_in_keyspace,
                     struct buf *out)
{
    size_t from = bytes_starts_with(word, bytes_str(PREFIX)) ? strlen(PREFIX) : 0;
    buf_put(out, word.p, from);
    word = bytes_skip(word, from);
    buf_put_bytes(out, from || is_in_keyspace ? shown_name(r, word) : word);
}

/* A path is one word, and so is no name. Behind a word such as TABLE, a name is a part of CQL. */
static struct bytes shown_text(struct admin_request *r, const char *text, bool is_in_keyspace,
                               struct buf *out)
{
    static const char gaps[] = " \n,:;()[]<>";
    out->n = 0;
    for (bool is_cql = false; *text;) {
        struct bytes word = bytes_of(text, strcspn(text, gaps));
        word.n -= word.n > 1 && text[word.n - 1] == '.'; /* the end of a sentence */
        if (is_cql)
            buf_put_bytes(out, word);
        else
            put_word(r, word, is_in_keyspace, out);
        is_cql = word.n > 1 && strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") == word.n &&
                 text[word.n] == ' ';
        text += word.n;
        size_t gap = strspn(text, gaps);
        buf_put(out, text, gap);
        text += gap;
    }
    return buf_bytes(out);
}

/* Returns a copy, as an answer may share values with what the node keeps. An object is about the
 * keyspace that it names, or else about that of the value around it. */
static json_t *shown_value(struct admin_request *r, json_t *value, bool is_in_keyspace,
                           struct buf *scratch)
{
    const char *key, *text = json_string_value(value), *keyspace = text_at(value, "keyspace");
    json_t *copy, *member;
    if (text && strlen(text) == json_string_length(value))
        return json_of_text(shown_text(r, text, is_in_keyspace, scratch));
    if (json_is_array(value)) {
        copy = json_array();
        for (size_t i = 0; i < json_array_size(value); i++)
            json_array_append_new(
                copy, shown_value(r, json_array_get(value, i), is_in_keyspace, scratch));
        return copy;
    }
    if (!json_is_object(value))
        return json_incref(value);
    if (keyspace == NULL && json_is_array(json_object_get(value, "tables")))
        keyspace = text_at(value, "name");
    is_in_keyspace = keyspace ? is_dynamodb(keyspace) : is_in_keyspace;
    copy = json_object();
    json_object_foreach(value, key, member)
    {
        /* The tag of a snapshot and the key of a row may look like a name. */
        json_t *shown = strcmp(key, "tag") == 0 || strcmp(key, "key") == 0
                            ? json_incref(member)
                            : shown_value(r, member, is_in_keyspace, scratch);
        struct bytes name = shown_text(r, key, is_in_keyspace, scratch);
        json_object_setn_new(copy, name.n ? (const char *)name.p : "", name.n, shown);
    }
    return copy;
}

json_t *table_names_show(struct admin_request *r, json_t *answer)
{
    if (!r->caller.is_client || r->command == NULL || r->command->is_internal ||
        r->command->needs_only_control ||
        !((schema_of(r)->marks & SCHEMA_HAS_ITEMS) || json_object_get(r->args, GIVEN)))
        return answer;
    struct buf scratch = buf_in(&r->arena);
    json_t *shown = shown_value(r, answer, is_dynamodb(admin_text(r, "keyspace")), &scratch);
    json_decref(answer);
    return shown;
}
