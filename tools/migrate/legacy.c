/* See legacy.h. */
#include "tools/migrate/legacy.h"

#include "cql/lang/parse.h"
#include "cql/sstable/chunks.h"

/* A tree takes up to a hundred times the bytes of its statement. */
enum { STATEMENT_BYTES_MAX = 1 << 20 };

#define TUNING(name) "the option " name " is left out, because it only tunes ScyllaDB's engine"
#define OPTION(name) {name, .note = TUNING(name)}
#define ENTRY(option, key) {option, key, .note = TUNING("'" key "' of " option)}
#define CLASS(option, old, new, more) \
    {option, "class", old, new, .note = old " is replaced by " new more}

/* A rule removes an option, or one key of its map, or it replaces a class. Options that change what
 * a table stores or protects, such as encryption, have no rule: TO refuses them. */
static const struct rule {
    const char *option, *key, *old_class, *new_class, *other_option, *note;
} rules[] = {
    {"read_repair_chance", .other_option = "dclocal_read_repair_chance",
     .note = "the options read_repair_chance and dclocal_read_repair_chance are left out, because "
             "Cassandra 4.0 removed them"},
    CLASS("compaction", "DateTieredCompactionStrategy", "TimeWindowCompactionStrategy",
          " with its default options"),
    CLASS("compaction", "IncrementalCompactionStrategy", "SizeTieredCompactionStrategy",
          " with its default options"),
    CLASS("compaction", "InMemoryCompactionStrategy", "SizeTieredCompactionStrategy",
          " with its default options"),
    CLASS("compaction", "NullCompactionStrategy", "SizeTieredCompactionStrategy",
          " with its default options"),
    CLASS("compression", "LZ4WithDictsCompressor", "LZ4Compressor", ""),
    CLASS("compression", "ZstdWithDictsCompressor", "ZstdCompressor", ""),
    ENTRY("caching", "enabled"),
    ENTRY("compaction", "cold_reads_to_omit"),
    ENTRY("compression", "crc_check_chance"),
    OPTION("in_memory"),
    OPTION("large_data_guardrails_enabled"),
    OPTION("paxos_grace_seconds"),
    OPTION("storage"),
    OPTION("storage_engine"),
    OPTION("synchronous_updates"),
    OPTION("tablets"),
};
enum { RULES = sizeof rules / sizeof *rules };
_Static_assert(RULES < 32, "each rule needs a bit");

const char *legacy_explain(unsigned change)
{
    return rules[__builtin_ctz(change)].note;
}

/* Returns true if the rule applies to the option. The caller removes a whole option itself. */
static bool apply(const struct rule *r, struct ast_property *p)
{
    if (!bytes_equal_str(p->name.text, r->option) &&
        !(r->other_option && bytes_equal_str(p->name.text, r->other_option)))
        return false;
    for (size_t i = 0; r->key && i < p->entries_count; i++) {
        struct ast_property_entry *e = &p->entries[i];
        if (!bytes_equal_str(e->key.text, r->key) ||
            (r->old_class && !bytes_equal_str(class_name(e->value.text), r->old_class)))
            continue;
        if (r->new_class == NULL) {
            *e = p->entries[--p->entries_count];
            return true;
        }
        e->value.text = bytes_str(r->new_class);
        if (strcmp(r->option, "compaction") == 0) { /* each strategy has its own options */
            p->entries = e;
            p->entries_count = 1;
        }
        return true;
    }
    return r->key == NULL;
}

/* ScyllaDB uses the names that these options had before Cassandra 3.0. Returns true if it has
 * changed the option. */
static bool adapt_compression(struct ast_property *p)
{
    bool is_changed = false;
    for (struct ast_property_entry *e = p->entries; e < p->entries + p->entries_count; e++) {
        bool is_class = bytes_equal_str(e->key.text, "sstable_compression");
        if (is_class && e->value.text.n == 0) {
            p->entries_count = 0;
            return true;
        }
        if (is_class || bytes_equal_str(e->key.text, "chunk_length_kb")) {
            e->key.text = bytes_str(is_class ? "class" : "chunk_length_in_kb");
            is_changed = true;
        }
    }
    return is_changed;
}

static bool adapt_options(struct ast_properties *with, unsigned *changes)
{
    size_t kept = 0;
    bool is_changed = false;
    for (size_t i = 0; i < with->items_count; i++) {
        struct ast_property *p = &with->items[i];
        bool stays = true;
        if (p->entries_count && bytes_equal_str(p->name.text, "compression"))
            is_changed |= adapt_compression(p);
        for (unsigned k = 0; k < RULES; k++)
            if (apply(&rules[k], p)) {
                *changes |= 1u << k;
                is_changed = true;
                stays = rules[k].key != NULL;
            }
        if (stays)
            with->items[kept++] = *p;
    }
    with->items_count = kept;
    return is_changed;
}

static struct ast_properties *options_of(struct ast_statement *s)
{
    switch (s->kind) {
    case AST_CREATE_KEYSPACE: return &s->keyspace.with;
    case AST_CREATE_TABLE: return &s->create_table.with;
    case AST_CREATE_VIEW: return &s->create_view.with;
    default: return NULL;
    }
}

struct bytes legacy_adapt(struct bytes statement, struct arena *a, unsigned *changes)
{
    struct arena tree;
    struct ast_statement *s;
    arena_init(&tree, 0);
    if (statement.n <= STATEMENT_BYTES_MAX &&
        cql_parse(statement, &tree, &s, &(struct fail){.arena = &tree}) == OK && options_of(s) &&
        adapt_options(options_of(s), changes)) {
        struct buf text = buf_in(a);
        ast_print(&text, s);
        statement = buf_bytes(&text);
    }
    arena_free(&tree);
    return statement;
}
