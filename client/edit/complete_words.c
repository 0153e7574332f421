/* The words that go into the places of the grammar: names from the schema, options and their
 * values, native functions. Quoting and the blank after a word are added here, so that a candidate
 * is what is to be written. */
#include "client/edit/complete_priv.h"
#include "cql/base/ascii.h"
#include "cql/lang/parse.h"

static const char *const slot_words[] = {
#define SLOT(name, takes, words) words,
#include "client/edit/complete_grammar.def"
#undef SLOT
};

/* --- Candidates as they are written ----------------------------------------------------------- */

static bool starts_nocase(struct bytes text, struct bytes start)
{
    if (text.n < start.n)
        return false;
    for (size_t i = 0; i < start.n; i++)
        if (ascii_lower(text.p[i]) != ascii_lower(start.p[i]))
            return false;
    return true;
}

/* Whether the candidate would stick to the word before it. */
static bool needs_blank(const struct request *r, uint8_t c)
{
    if (r->partial.n || r->quoted != TOKEN_WORD || r->tokens_count == 0 || strchr(",):;.>", c))
        return false;
    struct token before = r->tokens[r->tokens_count - 1];
    size_t end = before.at + before.n;
    return end == r->text.n && !strchr("([{<.-", r->text.p[end - 1]);
}

static void offer_bytes(struct request *r, struct bytes text)
{
    if (text.n == 0)
        return;
    struct buf b = buf_in(r->arena);
    if (needs_blank(r, text.p[0]))
        buf_u8(&b, ' ');
    buf_put_bytes(&b, text);
    edit_candidate(r->out, buf_bytes(&b));
}

void offer_text(struct request *r, const char *text)
{
    if (r->quoted == TOKEN_WORD && starts_nocase(bytes_str(text), r->partial))
        offer_bytes(r, bytes_str(text));
}

static void offer_name(struct request *r, struct bytes name, const char *end)
{
    if (r->quoted == TOKEN_STRING || !starts_nocase(name, r->partial))
        return;
    struct buf b = buf_in(r->arena);
    if (r->quoted == TOKEN_NAME)
        buf_put_quoted(&b, '"', name);
    else
        cql_quote_identifier(&b, name);
    buf_put_str(&b, end);
    offer_bytes(r, buf_bytes(&b));
}

static void offer_string(struct request *r, struct bytes text)
{
    bool begun = r->quoted == TOKEN_STRING;
    if (r->quoted == TOKEN_NAME || (!begun && r->partial.n) || !starts_nocase(text, r->partial))
        return;
    struct buf b = buf_in(r->arena);
    buf_put_quoted(&b, '\'', text);
    offer_bytes(r, buf_bytes(&b));
}

/* Calls one of the offers for each word of a list that is parted by blanks. */
static void offer_list(struct request *r, const char *words, bool strings)
{
    while (*words) {
        size_t n = strcspn(words, " ");
        struct bytes word = bytes_of(words, n);
        if (strings) {
            offer_string(r, word);
        } else if (r->quoted == TOKEN_WORD && starts_nocase(word, r->partial)) {
            struct bytes text = arena_printf(r->arena, "%.*s ", BYTES_FMT(word));
            offer_bytes(r, text);
        }
        words += n + (words[n] == ' ');
    }
}

/* --- What the schema and the statement say ---------------------------------------------------- */

static struct edit_candidates ask_names(struct request *r, enum complete_names what,
                                        struct bytes keyspace, struct bytes table)
{
    struct edit_candidates names = {.arena = r->arena};
    if (r->schema && r->schema->names)
        r->schema->names(r->schema->context, what, keyspace, table, &names);
    return names;
}

/* A token as the name or string that it stands for. */
static struct bytes value_of(struct request *r, struct bytes text, struct token t)
{
    struct bytes b = token_bytes(text, t);
    struct buf out = buf_in(r->arena);
    bool quoted = t.kind == TOKEN_NAME || (t.kind == TOKEN_STRING && b.p[0] == '\'');
    if (!quoted) {
        for (size_t i = 0; i < b.n; i++)
            buf_u8(&out, t.kind == TOKEN_WORD ? ascii_lower(b.p[i]) : b.p[i]);
        return buf_bytes(&out);
    }
    size_t end = t.open || b.n < 2 ? b.n : b.n - 1;
    for (size_t i = 1; i < end; i++) {
        buf_u8(&out, b.p[i]);
        i += i + 1 < end && b.p[i] == b.p[0] && b.p[i + 1] == b.p[0];
    }
    return buf_bytes(&out);
}

struct bytes token_value(struct request *r, size_t i)
{
    return value_of(r, r->text, r->tokens[i]);
}

/* The keyspace in front of token i ("ks." before it), or null. */
static struct bytes keyspace_before(struct request *r, size_t i)
{
    if (i < 2 || !token_is(r->text, r->tokens[i - 1], "."))
        return BYTES_NULL;
    return token_value(r, i - 2);
}

struct place {
    struct bytes keyspace, name;
};

/* FROM behind the cursor, up to the end of the statement. */
static bool table_behind(struct request *r, struct place *out)
{
    struct token t;
    for (size_t at = 0; (t = token_next(r->after, at)).kind != TOKEN_END; at = t.at + t.n) {
        if (token_is(r->after, t, ";"))
            return false;
        if (!token_is(r->after, t, "FROM"))
            continue;
        struct token name = token_next(r->after, t.at + t.n);
        struct token dot = token_next(r->after, name.at + name.n);
        if (name.kind != TOKEN_WORD && name.kind != TOKEN_NAME)
            return false;
        *out = (struct place){BYTES_NULL, value_of(r, r->after, name)};
        if (token_is(r->after, dot, ".")) {
            struct token table = token_next(r->after, dot.at + dot.n);
            *out = (struct place){out->name, value_of(r, r->after, table)};
        }
        return true;
    }
    return false;
}

static bool is_table_slot(enum slot s)
{
    return s == SLOT_table || s == SLOT_table_or_view || s == SLOT_view || s == SLOT_user_type;
}

/* The table (or type) that the statement is about. */
static bool find_place(struct request *r, const struct bound *b, struct place *out)
{
    for (; b && b->slot != SLOT_new_let; b = b->before)
        if (is_table_slot(b->slot)) {
            *out = (struct place){keyspace_before(r, b->token), token_value(r, b->token)};
            return true;
        }
    return table_behind(r, out);
}

/* Whether the slot was filled with the name already, for this table. */
static bool is_used(struct request *r, const struct bound *b, enum slot slot, struct bytes name)
{
    for (; b && !is_table_slot(b->slot); b = b->before)
        if (b->slot == slot && bytes_equal(token_value(r, b->token), name))
            return true;
    return false;
}

static size_t times_used(const struct bound *b, enum slot slot)
{
    size_t n = 0;
    for (; b && !is_table_slot(b->slot); b = b->before)
        n += b->slot == slot;
    return n;
}

static bool has(const struct edit_candidates *names, struct bytes name)
{
    for (size_t i = 0; i < names->count; i++)
        if (bytes_equal(names->items[i], name))
            return true;
    return false;
}

/* --- Names of the schema ---------------------------------------------------------------------- */

static bool is_in(const char *const *list, size_t count, struct bytes name)
{
    for (size_t i = 0; i < count; i++)
        if (bytes_equal_str(name, list[i]))
            return true;
    return false;
}

static void offer_keyspaces(struct request *r, enum slot slot)
{
    static const char *const fixed[] = {
        "system",      "system_schema",      "system_views", "system_virtual_schema",
        "system_auth", "system_distributed", "system_traces"};
    size_t left_out = slot == SLOT_alterable_keyspace ? 4
                      : slot == SLOT_user_keyspace || slot == SLOT_of_user_keyspace
                          ? sizeof fixed / sizeof fixed[0]
                          : 0;
    bool dot = slot == SLOT_of_keyspace || slot == SLOT_of_user_keyspace;
    struct edit_candidates names = ask_names(r, COMPLETE_KEYSPACES, BYTES_NULL, BYTES_NULL);
    for (size_t i = 0; i < names.count; i++)
        if (!is_in(fixed, left_out, names.items[i]))
            offer_name(r, names.items[i], dot ? "." : " ");
}

/* Things that live in a keyspace: in the one that stands before the cursor, or in the current
 * one. */
static void offer_things(struct request *r, enum complete_names what, const char *end)
{
    struct bytes keyspace = keyspace_before(r, r->tokens_count);
    struct edit_candidates names = ask_names(r, what, keyspace, BYTES_NULL);
    for (size_t i = 0; i < names.count; i++)
        offer_name(r, names.items[i], end);
}

/* In terms functions are offered only by their first letters: there are too many to be shown
 * unasked. */
static void offer_functions(struct request *r, bool unasked)
{
    static const char *const natives[] = {
#define X(name) #name "(",
#include "cql/func/names.def"
#undef X
        "siblings(",
        "context(",
    };
    if (unasked || r->partial.n) {
        offer_things(r, COMPLETE_FUNCTIONS, "(");
        offer_things(r, COMPLETE_AGGREGATES, "(");
    }
    for (size_t i = 0; r->partial.n && i < sizeof natives / sizeof *natives; i++)
        offer_text(r, natives[i]);
}

/* --- Columns ---------------------------------------------------------------------------------- */

struct table_names {
    struct edit_candidates all, key, clustering;
};

static struct table_names ask_table(struct request *r, struct place p)
{
    return (struct table_names){ask_names(r, COMPLETE_COLUMNS, p.keyspace, p.name),
                                ask_names(r, COMPLETE_PARTITION_KEY, p.keyspace, p.name),
                                ask_names(r, COMPLETE_CLUSTERING, p.keyspace, p.name)};
}

/* Key columns in their order: each once those before it are there; and what has an index. */
static void offer_where(struct request *r, const struct bound *b, struct place p)
{
    struct table_names t = ask_table(r, p);
    struct edit_candidates indexed = ask_names(r, COMPLETE_INDEXED_COLUMNS, p.keyspace, p.name);
    const struct edit_candidates *keys[] = {&t.key, &t.clustering};
    for (int k = 0; k < 2; k++)
        for (size_t i = 0; i < keys[k]->count; i++) {
            if (i > 0 && !is_used(r, b, SLOT_where_column, keys[k]->items[i - 1]))
                break;
            offer_name(r, keys[k]->items[i], " ");
        }
    for (size_t i = 0; i < indexed.count; i++)
        offer_name(r, indexed.items[i], " ");
}

/* The next of the keys, then what is no key. */
static void offer_insert(struct request *r, const struct bound *b, struct place p)
{
    struct table_names t = ask_table(r, p);
    const struct edit_candidates *keys[] = {&t.key, &t.clustering};
    for (int k = 0; k < 2; k++)
        for (size_t i = 0; i < keys[k]->count; i++)
            if (!is_used(r, b, SLOT_insert_column, keys[k]->items[i])) {
                offer_name(r, keys[k]->items[i], " ");
                return;
            }
    for (size_t i = 0; i < t.all.count; i++)
        if (!is_used(r, b, SLOT_insert_column, t.all.items[i]))
            offer_name(r, t.all.items[i], " ");
}

static void offer_regular(struct request *r, struct place p)
{
    struct table_names t = ask_table(r, p);
    for (size_t i = 0; i < t.all.count; i++)
        if (!has(&t.key, t.all.items[i]) && !has(&t.clustering, t.all.items[i]))
            offer_name(r, t.all.items[i], " ");
}

/* The column of the primary key (or only of the clustering) whose turn it is. */
static void offer_in_order(struct request *r, const struct bound *b, struct place p, enum slot slot)
{
    struct table_names t = ask_table(r, p);
    size_t i = times_used(b, slot);
    if (slot == SLOT_order_column) {
        if (times_used(b, SLOT_where_column) == 0)
            r->open = true; /* rows are in an order only within a partition */
        else if (i < t.clustering.count)
            offer_name(r, t.clustering.items[i], " ");
        return;
    }
    if (i < t.key.count)
        offer_name(r, t.key.items[i], " ");
    else if (i - t.key.count < t.clustering.count)
        offer_name(r, t.clustering.items[i - t.key.count], " ");
}

static void offer_columns(struct request *r, enum slot slot, const struct bound *b, struct place p)
{
    enum complete_names what = slot == SLOT_token_column || slot == SLOT_selected_key
                                   ? COMPLETE_PARTITION_KEY
                                   : COMPLETE_COLUMNS;
    struct edit_candidates names = ask_names(r, what, p.keyspace, p.name);
    struct edit_candidates indexed = {0};
    if (slot == SLOT_index_column)
        indexed = ask_names(r, COMPLETE_INDEXED_COLUMNS, p.keyspace, p.name);
    for (size_t i = 0; i < names.count; i++) {
        bool used = slot == SLOT_copy_column && is_used(r, b, slot, names.items[i]);
        if (!used && !has(&indexed, names.items[i]))
            offer_name(r, names.items[i], " ");
    }
}

static void offer_lets(struct request *r, const struct bound *b)
{
    for (; b; b = b->before)
        if (b->slot == SLOT_new_let)
            offer_name(r, token_value(r, b->token), "");
}

/* Columns that this CREATE TABLE declares. */
static void offer_declared(struct request *r, const struct bound *bound)
{
    for (const struct bound *b = bound; b; b = b->before) {
        if (b->slot != SLOT_new_column)
            continue;
        struct bytes name = token_value(r, b->token);
        bool used = false;
        for (const struct bound *k = bound; k && k != b; k = k->before)
            used |= k->slot == SLOT_key_column && bytes_equal(token_value(r, k->token), name);
        if (!used)
            offer_name(r, name, " ");
    }
}

static struct bytes column_type(struct request *r, struct place p, struct bytes column)
{
    struct edit_candidates names = ask_names(r, COMPLETE_COLUMNS, p.keyspace, p.name);
    struct edit_candidates types = ask_names(r, COMPLETE_COLUMN_TYPES, p.keyspace, p.name);
    for (size_t i = 0; i < names.count && i < types.count; i++)
        if (bytes_equal(names.items[i], column))
            return types.items[i];
    return BYTES_NULL;
}

/* How a value of the type begins. */
static void offer_value(struct request *r, struct bytes type)
{
    if (bytes_starts_with(type, bytes_str("frozen<")))
        type = bytes_skip(type, 7);
    if (bytes_starts_with(type, bytes_str("map<")) || bytes_starts_with(type, bytes_str("set<")))
        offer_text(r, "{");
    else if (bytes_starts_with(type, bytes_str("list<")) ||
             bytes_starts_with(type, bytes_str("vector<")))
        offer_text(r, "[");
    else if (bytes_equal_str(type, "boolean"))
        offer_list(r, "true false", false);
    else
        r->open = true;
}

/* Which value of VALUES (...) the cursor is in, from 0. */
static size_t value_index(struct request *r)
{
    size_t depth = 0, commas = 0;
    for (size_t i = r->tokens_count; i-- > 0;) {
        struct token t = r->tokens[i];
        if (t.kind != TOKEN_PUNCT || t.n != 1)
            continue;
        uint8_t c = r->text.p[t.at];
        if (strchr(")]}", c))
            depth++;
        else if (strchr("([{", c) && depth-- == 0)
            break;
        else if (c == ',' && depth == 0)
            commas++;
    }
    return commas;
}

static void offer_insert_value(struct request *r, const struct bound *b, struct place p)
{
    size_t index = value_index(r), count = times_used(b, SLOT_insert_column);
    for (; b && !is_table_slot(b->slot); b = b->before)
        if (b->slot == SLOT_insert_column && --count == index) {
            offer_value(r, column_type(r, p, token_value(r, b->token)));
            return;
        }
}

static void offer_set_value(struct request *r, const struct bound *b, struct place p, bool operator)
{
    while (b && b->slot != SLOT_set_column)
        b = b->before;
    if (!b)
        return;
    struct bytes column = token_value(r, b->token), type = column_type(r, p, column);
    bool counter = bytes_equal_str(type, "counter");
    if (operator) {
        if (counter) {
            offer_text(r, "+");
            offer_text(r, "-");
        }
    } else if (counter) {
        offer_name(r, column, " ");
    } else {
        offer_value(r, type);
    }
}

/* --- Options of keyspaces and tables ---------------------------------------------------------- */

static bool is_property(enum slot s)
{
    return s == SLOT_keyspace_property || s == SLOT_table_property || s == SLOT_view_property;
}

static struct bytes current_property(struct request *r, const struct bound *b)
{
    while (b && !is_property(b->slot))
        b = b->before;
    return b ? token_value(r, b->token) : BYTES_NULL;
}

/* Replication first, as it must be there. */
static void offer_keyspace_property(struct request *r, const struct bound *b)
{
    bool replicated = false;
    for (; b; b = b->before)
        replicated |= b->slot == SLOT_keyspace_property &&
                      bytes_equal_str(token_value(r, b->token), "replication");
    offer_list(r, replicated ? "automatic_replication durable_writes quorum" : "replication",
               false);
}

static void offer_own_options(struct request *r, bool is_view)
{
    enum { YES, NO, ONLY_DEFAULT };
    static const struct {
        const char *name;
        int views;
    } options[] = {
#define OPTION(name, value, words, views, ...) {#name, views},
#include "cql/schema/options/table_options.def"
    };
    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++)
        if (!is_view || options[i].views == YES)
            offer_list(r, options[i].name, false);
}

static void offer_property_value(struct request *r, const struct bound *b)
{
    static const struct {
        const char *property, *words, *strings, *start;
    } values[] = {
        {"replication", NULL, NULL, "{'class': '"},
        {"automatic_replication", "true false", NULL, NULL},
        {"durable_writes", "true false", NULL, NULL},
        {"compaction", NULL, NULL, "{'class': '"},
        {"compression", NULL, NULL, "{'class': '"},
        {"caching", NULL, NULL, "{'keys': '"},
        {"cdc", NULL, NULL, "{'enabled': "},
        {"allow_auto_snapshot", "true false", NULL, NULL},
        {"incremental_backups", "true false", NULL, NULL},
        {"read_repair", NULL, "BLOCKING NONE", NULL},
        {"speculative_retry", NULL, "99p ALWAYS NEVER", NULL},
        {"additional_write_policy", NULL, "99p ALWAYS NEVER", NULL},
        {"memtable", NULL, "default", NULL},
        {"directory", NULL, "auto off on", NULL},
        {"quorum", NULL, NULL, "{"},
#define OFFER_BOOLEAN(words)            words, NULL, NULL
#define OFFER_ENUM(words)               NULL, words, NULL
#define OFFER_MAP(words)                NULL, NULL, words
#define OFFER_TEXT(words)               NULL, NULL, NULL
#define OPTION(name, value, words, ...) {#name, OFFER_##value(words)},
#include "cql/schema/options/table_options.def"
    };
    struct bytes property = current_property(r, b);
    for (size_t i = 0; i < sizeof values / sizeof values[0]; i++) {
        if (!bytes_equal_str(property, values[i].property))
            continue;
        if (values[i].words)
            offer_list(r, values[i].words, false);
        if (values[i].strings)
            offer_list(r, values[i].strings, true);
        if (values[i].start)
            offer_text(r, values[i].start);
        r->open |= !values[i].words && !values[i].strings && !values[i].start;
        return;
    }
    r->open = true;
}

/* The value that the map under way gives to a key, or null; and whether the key is there. */
static struct bytes map_get(struct request *r, const struct bound *b, const char *key, bool *there)
{
    struct bytes value = BYTES_NULL;
    *there = false;
    for (; b && !is_property(b->slot); b = b->before) {
        if (b->slot == SLOT_map_value)
            value = token_value(r, b->token);
        if (b->slot == SLOT_map_key && bytes_equal_str(token_value(r, b->token), key)) {
            *there = true;
            return value;
        }
    }
    return BYTES_NULL;
}

static void offer_map_keys(struct request *r, const struct bound *b, const char *words)
{
    while (*words) {
        size_t n = strcspn(words, " ");
        bool there;
        char key[64];
        if (n < sizeof key) {
            memcpy(key, words, n);
            key[n] = 0;
            map_get(r, b, key, &there);
            if (!there)
                offer_string(r, bytes_of(key, n));
        }
        words += n + (words[n] == ' ');
    }
}

static void offer_compaction_key(struct request *r, const struct bound *b, struct bytes class)
{
    static const struct {
        const char *class, *keys;
    } strategies[] = {
        {"SizeTieredCompactionStrategy", "bucket_high bucket_low min_sstable_size min_threshold"},
        {"LeveledCompactionStrategy", "fanout_size sstable_size_in_mb"},
        {"TimeWindowCompactionStrategy",
         "compaction_window_size compaction_window_unit min_threshold timestamp_resolution"},
        {"UnifiedCompactionStrategy",
         "base_shard_count expired_sstable_check_frequency_seconds flush_size_override "
         "max_sstables_to_compact min_sstable_size overlap_inclusion_method scaling_parameters "
         "sstable_growth target_sstable_size unsafe_aggressive_sstable_expiration"},
    };
    const uint8_t *dot = class.n ? memrchr(class.p, '.', class.n) : NULL;
    if (dot)
        class = bytes_skip(class, (size_t)(dot - class.p) + 1);
    offer_map_keys(r, b,
                   "enabled max_threshold only_purge_repaired_tombstones "
                   "provide_overlapping_tombstones tombstone_compaction_interval "
                   "tombstone_threshold unchecked_tombstone_compaction");
    for (size_t i = 0; i < sizeof strategies / sizeof strategies[0]; i++)
        if (bytes_equal_str(class, strategies[i].class))
            offer_map_keys(r, b, strategies[i].keys);
}

static void offer_datacenters(struct request *r, const struct bound *b)
{
    struct edit_candidates dcs = ask_names(r, COMPLETE_DATACENTERS, BYTES_NULL, BYTES_NULL);
    r->open = true;
    for (size_t i = 0; i < dcs.count; i++) {
        bool there;
        map_get(r, b, arena_cstr(r->arena, dcs.items[i]), &there);
        if (!there)
            offer_string(r, dcs.items[i]);
    }
}

/* Returns false if the property is not a map of table_options.def. */
static bool offer_own_keys(struct request *r, const struct bound *b, struct bytes property)
{
    static const struct {
        const char *property, *key;
    } keys[] = {
#define KEY(option, key, words) {#option, #key},
#include "cql/schema/options/table_options.def"
    };
    bool found = false;
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++)
        if (bytes_equal_str(property, keys[i].property)) {
            offer_map_keys(r, b, keys[i].key);
            found = true;
        }
    return found;
}

static void offer_map_key(struct request *r, const struct bound *b)
{
    struct bytes property = current_property(r, b);
    bool classified;
    struct bytes class = map_get(r, b, "class", &classified);
    if (offer_own_keys(r, b, property))
        return;
    if (bytes_equal_str(property, "caching")) {
        offer_map_keys(r, b, "keys rows_per_partition");
    } else if (bytes_equal_str(property, "compression")) {
        offer_map_keys(r, b,
                       "chunk_length_in_kb class enabled max_compressed_length min_compress_ratio");
    } else if (bytes_equal_str(property, "quorum")) {
        offer_datacenters(r, b);
    } else if (!classified) {
        offer_map_keys(r, b, "class");
    } else if (bytes_equal_str(property, "compaction")) {
        offer_compaction_key(r, b, class);
    } else if (bytes_equal_str(class, "NetworkTopologyStrategy")) {
        offer_datacenters(r, b);
        offer_map_keys(r, b, "replication_factor");
    } else {
        offer_map_keys(r, b, "replication_factor");
    }
}

static void offer_map_value(struct request *r, const struct bound *b)
{
    static const struct {
        const char *property, *key, *words;
    } values[] = {
        {"replication", "class", "NetworkTopologyStrategy SimpleStrategy"},
        {"compaction", "class",
         "LeveledCompactionStrategy SizeTieredCompactionStrategy TimeWindowCompactionStrategy "
         "UnifiedCompactionStrategy"},
        {"compaction", "provide_overlapping_tombstones", "CELL NONE ROW"},
        {"compaction", "compaction_window_unit", "DAYS HOURS MINUTES"},
        {"compaction", "enabled", "false true"},
        {"compression", "class",
         "DeflateCompressor LZ4Compressor NoopCompressor SnappyCompressor ZstdCompressor"},
        {"compression", "enabled", "false true"},
        {"caching", "keys", "ALL NONE"},
        {"caching", "rows_per_partition", "ALL NONE"},
#define KEY(option, key, words) {#option, #key, words},
#include "cql/schema/options/table_options.def"
    };
    struct bytes property = current_property(r, b), key = BYTES_NULL;
    if (b && b->slot == SLOT_map_key)
        key = token_value(r, b->token);
    for (size_t i = 0; i < sizeof values / sizeof values[0]; i++)
        if (values[i].words && bytes_equal_str(property, values[i].property) &&
            bytes_equal_str(key, values[i].key)) {
            offer_list(r, values[i].words, true);
            return;
        }
    r->open = true;
}

/* --- Commands of the shell -------------------------------------------------------------------- */

static const char help_topics[] =
#define X(name, ...) #name " "
#include "client/shell/help.def"
#include "client/shell/help_cql.def"
#undef X
    ;

static void offer_files(struct request *r)
{
    if (r->quoted != TOKEN_STRING) {
        offer_text(r, "'");
        return;
    }
    struct edit_candidates names = ask_names(r, COMPLETE_FILES, BYTES_NULL, r->partial);
    for (size_t i = 0; i < names.count; i++) {
        struct buf b = buf_in(r->arena);
        buf_put_quoted(&b, '\'', names.items[i]);
        bool folder = names.items[i].n && names.items[i].p[names.items[i].n - 1] == '/';
        edit_candidate(r->out, bytes_of(b.p, folder ? b.n - 1 : b.n)); /* there is more to come */
    }
}

static void offer_copy_option(struct request *r, const struct bound *b)
{
    static const char both[] =
        "BOOLSTYLE CONFIGFILE DATETIMEFORMAT DECIMALSEP DELIMITER ENCODING ESCAPE "
        "ESCAPEFORMULAS HEADER MAXATTEMPTS NULL NUMPROCESSES QUOTE RATEFILE REPORTFREQUENCY "
        "TEXTESCAPES THOUSANDSSEP ";
    static const char from[] =
        "CHUNKSIZE ERRFILE INGESTRATE MAXBATCHSIZE MAXINSERTERRORS MAXPARSEERRORS MAXROWS "
        "MINBATCHSIZE PREPAREDSTATEMENTS SKIPCOLS SKIPROWS SKIPSPACES TTL";
    static const char to[] =
        "BEGINTOKEN DOUBLEPRECISION ENDTOKEN FLOATPRECISION MAXOUTPUTSIZE MAXREQUESTS "
        "PAGESIZE PAGETIMEOUT";
    bool is_from = false;
    for (size_t i = 0; i < r->tokens_count; i++)
        is_from |= token_is(r->text, r->tokens[i], "FROM");
    const char *lists[] = {both, is_from ? from : to};
    for (int k = 0; k < 2; k++)
        for (const char *p = lists[k]; *p;) {
            size_t n = strcspn(p, " ");
            struct buf lowered = buf_in(r->arena);
            for (size_t i = 0; i < n; i++)
                buf_u8(&lowered, ascii_lower((uint8_t)p[i]));
            if (!is_used(r, b, SLOT_copy_option, buf_bytes(&lowered)) && r->quoted == TOKEN_WORD &&
                starts_nocase(bytes_of(p, n), r->partial))
                offer_bytes(r, arena_printf(r->arena, "%.*s ", (int)n, p));
            p += n + (p[n] == ' ');
        }
}

static void offer_copy_value(struct request *r, const struct bound *b)
{
    struct bytes option = b && b->slot == SLOT_copy_option ? token_value(r, b->token) : BYTES_NULL;
    if (bytes_equal_str(option, "header") || bytes_equal_str(option, "preparedstatements") ||
        bytes_equal_str(option, "textescapes") || bytes_equal_str(option, "escapeformulas") ||
        bytes_equal_str(option, "skipspaces"))
        offer_list(r, "false true", false);
    else if (bytes_equal_str(option, "errfile") || bytes_equal_str(option, "configfile") ||
             bytes_equal_str(option, "ratefile"))
        offer_files(r);
    else
        r->open = true;
}

/* --- By slot ---------------------------------------------------------------------------------- */

static void offer_in_table(struct request *r, enum slot slot, const struct bound *b)
{
    struct place p;
    if (!find_place(r, b, &p)) {
        r->open = true;
        return;
    }
    switch (slot) {
    case SLOT_where_column: offer_where(r, b, p); break;
    case SLOT_insert_column: offer_insert(r, b, p); break;
    case SLOT_set_column:
    case SLOT_delete_column:
    case SLOT_condition_column: offer_regular(r, p); break;
    case SLOT_group_column:
    case SLOT_order_column: offer_in_order(r, b, p, slot); break;
    case SLOT_insert_hint: offer_insert_value(r, b, p); break;
    case SLOT_set_hint:
    case SLOT_counter_hint: offer_set_value(r, b, p, slot == SLOT_counter_hint); break;
    case SLOT_field: {
        struct edit_candidates fields = ask_names(r, COMPLETE_FIELDS, p.keyspace, p.name);
        for (size_t i = 0; i < fields.count; i++)
            offer_name(r, fields.items[i], " ");
        break;
    }
    default: offer_columns(r, slot, b, p);
    }
}

static void offer_schema_thing(struct request *r, enum slot slot)
{
    switch (slot) {
    case SLOT_table_or_view:
        offer_things(r, COMPLETE_VIEWS, " ");
        offer_things(r, COMPLETE_TABLES, " ");
        break;
    case SLOT_table: offer_things(r, COMPLETE_TABLES, " "); break;
    case SLOT_view: offer_things(r, COMPLETE_VIEWS, " "); break;
    case SLOT_user_type: offer_things(r, COMPLETE_TYPES, " "); break;
    case SLOT_function_or_aggregate:
        offer_things(r, COMPLETE_FUNCTIONS, " ");
        offer_things(r, COMPLETE_AGGREGATES, " ");
        break;
    case SLOT_function: offer_things(r, COMPLETE_FUNCTIONS, " "); break;
    case SLOT_aggregate: offer_things(r, COMPLETE_AGGREGATES, " "); break;
    case SLOT_index: offer_things(r, COMPLETE_INDEXES, " "); break;
    case SLOT_role: offer_things(r, COMPLETE_ROLES, " "); break;
    default: offer_keyspaces(r, slot);
    }
}

void offer_slot(struct request *r, enum slot slot, const struct bound *b)
{
    if (slot == SLOT_table_property || slot == SLOT_view_property)
        offer_own_options(r, slot == SLOT_view_property);
    if (slot_words[slot]) {
        offer_list(r, slot_words[slot], slot == SLOT_index_class);
        return;
    }
    switch (slot) {
    case SLOT_new:
    case SLOT_new_column:
    case SLOT_new_let:
    case SLOT_number:
    case SLOT_string: r->open = true; break;
    case SLOT_called:
    case SLOT_computed:
        offer_functions(r, slot == SLOT_called);
        r->open = true;
        break;
    case SLOT_keyspace_property: offer_keyspace_property(r, b); break;
    case SLOT_let: offer_lets(r, b); break;
    case SLOT_key_column: offer_declared(r, b); break;
    case SLOT_property_value: offer_property_value(r, b); break;
    case SLOT_map_key: offer_map_key(r, b); break;
    case SLOT_map_value: offer_map_value(r, b); break;
    case SLOT_help_topic: offer_list(r, help_topics, false); break;
    case SLOT_file: offer_files(r); break;
    case SLOT_copy_option: offer_copy_option(r, b); break;
    case SLOT_copy_value: offer_copy_value(r, b); break;
    default:
        if (slot >= SLOT_keyspace && slot <= SLOT_role)
            offer_schema_thing(r, slot);
        else
            offer_in_table(r, slot, b);
    }
}
