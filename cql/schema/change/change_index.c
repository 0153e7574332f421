/* CREATE and DROP INDEX. Rules, their order and texts are those of Apache Cassandra 5.0. */
#include "cql/schema/change/change_priv.h"
#include "cql/schema/compact.h"
#include "cql/schema/describe/describe.h"
#include "cql/schema/index.h"
#include "cql/schema/options/options_priv.h"
#include "cql/types/words.h"

#define COLUMN_NAME_MAX 48
#define NODE_LINKS_TEXT "enabling SAI_VECTOR_ALLOW_CUSTOM_PARAMETERS"

static const char sasi_class[] = "org.apache.cassandra.index.sasi.SASIIndex";

static const char *target_text(enum index_target target)
{
    static const char *const texts[] = {
        [INDEX_VALUE] = "",          [INDEX_VALUES] = "values", [INDEX_KEYS] = "keys",
        [INDEX_ENTRIES] = "entries", [INDEX_FULL] = "full",
    };
    return texts[target];
}

/* --- The statement's own faults --------------------------------------------------------------- */

static err_t check_properties(const struct schema_index_def *def, bool is_custom,
                              const struct option_map **options, struct fail *fail)
{
    static const char *const reserved[] = {"class_name", "target"};
    for (size_t i = 0; i < def->with.count; i++)
        if (!bytes_equal_str(def->with.items[i].name, "options"))
            return fail_set(fail, ERR_SYNTAX, "Unknown property '%.*s'",
                            BYTES_FMT(def->with.items[i].name));
    if (!is_custom && def->with.count)
        return fail_set(fail, ERR_INVALID, "Cannot specify options for a non-CUSTOM index");
    TRY(properties_map(&def->with, "options", options, fail));
    for (size_t i = 0; *options && i < 2; i++)
        if (option_map_get_str(*options, reserved[i]).p)
            return fail_set(fail, ERR_INVALID, "Cannot specify %s as a CUSTOM option", reserved[i]);
    return OK;
}

/* --- What can be indexed ---------------------------------------------------------------------- */

static err_t check_durations(const struct column *c, struct fail *fail)
{
    if (!type_contains(c->type, TYPE_DURATION))
        return OK;
    return fail_set(fail, ERR_INVALID, "Secondary indexes are not supported on %s",
                    type_is_collection(c->type) ? "collections containing durations"
                    : c->type->id == TYPE_TUPLE ? "tuples containing durations"
                    : c->type->id == TYPE_UDT   ? "UDTs containing durations"
                                                : "duration columns");
}

static err_t check_compact(const struct table *t, const struct column *c, struct fail *fail)
{
    if (!t->is_compact)
        return OK;
    if (c->kind == COLUMN_PARTITION_KEY || c->kind == COLUMN_CLUSTERING)
        return fail_set(
            fail, ERR_INVALID,
            "Secondary indexes are not supported on PRIMARY KEY columns in COMPACT STORAGE tables");
    if (table_is_dense(t))
        return fail_set(fail, ERR_INVALID,
                        "Secondary indexes are not supported on compact value column of COMPACT "
                        "STORAGE tables");
    return OK;
}

static err_t check_target(const struct table *t, const struct column *c, enum index_target target,
                          bool is_custom, struct fail *fail)
{
    bool is_collection = type_is_collection(c->type);
    const char *what = target_text(target);
    if (is_custom && !change_is_word(c->name))
        return fail_set(fail, ERR_INVALID,
                        "Column '%.*s' contains non-alphanumeric-underscore characters",
                        BYTES_FMT(c->name));
    if (is_custom && c->name.n > COLUMN_NAME_MAX)
        return fail_set(fail, ERR_INVALID,
                        "Column '%.*s' is longer than the permissible name length of %d characters",
                        BYTES_FMT(c->name), COLUMN_NAME_MAX);
    TRY(check_durations(c, fail));
    TRY(check_compact(t, c, fail));
    if (c->kind == COLUMN_PARTITION_KEY && t->pk_count == 1)
        return fail_set(fail, ERR_INVALID,
                        "Cannot create secondary index on the only partition key column %.*s",
                        BYTES_FMT(c->name));
    if (is_collection && c->type->frozen && target != INDEX_FULL) {
        struct buf name = {0};
        identifier_print(c->name, &name);
        err_t err = fail_set(
            fail, ERR_INVALID,
            "Cannot create %s() index on frozen column %.*s. Frozen collections are immutable and "
            "must be fully indexed by using the 'full(%.*s)' modifier",
            what, BYTES_FMT(c->name), BYTES_FMT(buf_bytes(&name)));
        buf_free(&name);
        return err;
    }
    if (!(is_collection && c->type->frozen) && target == INDEX_FULL)
        return fail_set(fail, ERR_INVALID,
                        "full() indexes can only be created on frozen collections");
    if (!is_collection && target != INDEX_VALUE)
        return fail_set(
            fail, ERR_INVALID,
            "Cannot create %s() index on %.*s. Non-collection columns only support simple indexes",
            what, BYTES_FMT(c->name));
    if (c->type->id != TYPE_MAP && (target == INDEX_KEYS || target == INDEX_ENTRIES))
        return fail_set(fail, ERR_INVALID,
                        "Cannot create index on %s of column %.*s with non-map type", what,
                        BYTES_FMT(c->name));
    if (c->type->id == TYPE_UDT && !c->type->frozen)
        return fail_set(fail, ERR_INVALID, "Cannot create index on non-frozen UDT column %.*s",
                        BYTES_FMT(c->name));
    return OK;
}

/* --- Options of SAI --------------------------------------------------------------------------- */

static bool is_fold(struct bytes option)
{
    return bytes_equal_str(option, "case_sensitive") || bytes_equal_str(option, "normalize") ||
           bytes_equal_str(option, "ascii");
}

static bool is_of_vectors(struct bytes option)
{
    return bytes_equal_str(option, "similarity_function") || bytes_equal_str(option, "recall") ||
           bytes_equal_str(option, "optimize_for") ||
           bytes_equal_str(option, "maximum_node_connections") ||
           bytes_equal_str(option, "construction_beam_width");
}

static bool is_kept(struct bytes option)
{
    return bytes_equal_str(option, "target") || bytes_equal_str(option, "class_name");
}

/* Cassandra names them in the order of a HashMap that was made for two. */
static err_t check_known(struct arena *a, const struct option_map *m, struct fail *fail)
{
    struct bytes *unknown = arena_array(a, struct bytes, m->count);
    size_t count = 0, copied = 1;
    for (size_t i = 0; i < m->count; i++)
        if (!is_fold(m->items[i].key) && !is_of_vectors(m->items[i].key) &&
            !is_kept(m->items[i].key))
            unknown[count++] = m->items[i].key;
    if (count == 0)
        return OK;
    while (count > copied * 3 / 2)
        copied *= 2;
    struct buf keys = buf_in(a);
    option_keys_print(a, unknown, count, copied, &keys);
    return fail_set(fail, ERR_CONFIG,
                    "Properties specified %.*s are not understood by StorageAttachedIndex",
                    BYTES_FMT(buf_bytes(&keys)));
}

static err_t check_folds(struct arena *a, const struct index *x, const struct column *c,
                         const struct type *type, struct fail *fail)
{
    struct option_map folds = {arena_array(a, struct option_pair, x->options.count), 0};
    for (size_t i = 0; i < x->options.count; i++)
        if (is_fold(x->options.items[i].key))
            folds.items[folds.count++] = x->options.items[i];
    if (folds.count == 0)
        return OK;
    if (c->kind == COLUMN_PARTITION_KEY || c->kind == COLUMN_CLUSTERING) {
        struct buf text = buf_in(a);
        describe_map(&folds, &text);
        return fail_set(fail, ERR_INVALID,
                        "Analysis options are not supported on primary key columns, but found %.*s",
                        BYTES_FMT(buf_bytes(&text)));
    }
    if (type->id != TYPE_TEXT && type->id != TYPE_ASCII)
        return fail_set(fail, ERR_INVALID, "CQL type %s cannot be analyzed.", type_text(type, a));
    for (size_t i = 0; i < folds.count; i++) {
        struct bytes key = folds.items[i].key, value = folds.items[i].value;
        if (value.n == 0)
            return fail_set(fail, ERR_INVALID, "Empty value for boolean option '%.*s'",
                            BYTES_FMT(key));
        if (!bytes_equal_nocase(value, bytes_str("true")) &&
            !bytes_equal_nocase(value, bytes_str("false")))
            return fail_set(fail, ERR_INVALID, "Illegal value for boolean option '%.*s': %.*s",
                            BYTES_FMT(key), BYTES_FMT(value));
    }
    return OK;
}

static struct bytes upper_case(struct arena *a, struct bytes text)
{
    uint8_t *upper = arena_alloc(a, text.n);
    for (size_t i = 0; i < text.n; i++)
        upper[i] = text.p[i] >= 'a' && text.p[i] <= 'z' ? text.p[i] - 32 : text.p[i];
    return bytes_of(upper, text.n);
}

static err_t check_vector_options(struct arena *a, const struct index *x, const struct type *type,
                                  struct fail *fail)
{
    const struct option_map *m = &x->options;
    bool any = false;
    for (size_t i = 0; i < m->count; i++)
        any |= is_of_vectors(m->items[i].key);
    if (any && type->id != TYPE_VECTOR)
        return fail_set(fail, ERR_INVALID, "CQL type %s cannot have vector options",
                        type_text(type, a));
    if (option_map_get_str(m, "maximum_node_connections").p)
        return fail_set(fail, ERR_INVALID,
                        "Maximum node connections cannot be set without " NODE_LINKS_TEXT);
    if (option_map_get_str(m, "construction_beam_width").p)
        return fail_set(fail, ERR_INVALID,
                        "Construction beam width cannot be set without " NODE_LINKS_TEXT);
    struct bytes similarity = option_map_get_str(m, "similarity_function"),
                 optimize = option_map_get_str(m, "optimize_for");
    struct bytes recall = option_map_get_str(m, "recall");
    if (recall.p && !index_recall_read(recall, &(float){0}))
        return fail_set(
            fail, ERR_INVALID,
            "recall '%.*s' is not valid. It must be a decimal from 0.5 to 1, such as '0.99'",
            BYTES_FMT(recall));
    if (similarity.p) {
        similarity = upper_case(a, similarity);
        if (!bytes_equal_str(similarity, "EUCLIDEAN") &&
            !bytes_equal_str(similarity, "DOT_PRODUCT") && !bytes_equal_str(similarity, "COSINE"))
            return fail_set(fail, ERR_INVALID,
                            "Similarity function %.*s was not recognized for index null. Valid "
                            "values are: EUCLIDEAN, DOT_PRODUCT, COSINE",
                            BYTES_FMT(similarity));
    }
    if (optimize.p) {
        optimize = upper_case(a, optimize);
        if (!bytes_equal_str(optimize, "LATENCY") && !bytes_equal_str(optimize, "RECALL"))
            return fail_set(fail, ERR_INVALID,
                            "optimize_for '%.*s' was not recognized for index null. Valid values "
                            "are: LATENCY, RECALL",
                            BYTES_FMT(optimize));
    }
    return OK;
}

static err_t check_sai_type(struct arena *a, const struct type *type, struct fail *fail)
{
    if (type->params_count ||
        (type->id != TYPE_BLOB && type->id != TYPE_DURATION && type->id != TYPE_COUNTER &&
         type->id != TYPE_EMPTY && type->id != TYPE_CUSTOM))
        return OK;
    return fail_set(fail, ERR_INVALID, "Unsupported type: %s", type_text(type, a));
}

static err_t check_sai(struct arena *a, const struct table *t, const struct index *x,
                       struct fail *fail)
{
    enum index_target target;
    struct bytes text = option_map_get_str(&x->options, "target");
    TRY(check_known(a, &x->options, fail));
    if (memchr(text.p, ',', text.n))
        return fail_set(fail, ERR_INVALID,
                        "A storage-attached index cannot be created over multiple columns: %.*s",
                        BYTES_FMT(text));
    const struct column *c = index_target_read(t, text, &target);
    if (c == NULL)
        return fail_set(fail, ERR_INVALID, "Failed to retrieve target column for: %.*s",
                        BYTES_FMT(text));
    for (size_t i = 0; i < t->indexes_count; i++)
        if (t->indexes[i].engine == INDEX_SAI && t->indexes[i].column_id == c->id &&
            t->indexes[i].target == x->target)
            return fail_set(fail, ERR_INVALID,
                            "Cannot create more than one storage-attached index on the same "
                            "column: %.*s",
                            BYTES_FMT(c->name));
    /* x was read, but for a table that is being made: its columns are found by name. */
    const struct type *type = c->type;
    if (target == INDEX_KEYS || (target == INDEX_VALUES && type->id != TYPE_MAP))
        type = type->params[0];
    else if (target == INDEX_VALUES)
        type = type->params[1];
    TRY(check_folds(a, x, c, type, fail));
    TRY(check_vector_options(a, x, type, fail));
    if (target == INDEX_ENTRIES) {
        TRY(check_sai_type(a, type->params[0], fail));
        return check_sai_type(a, type->params[1], fail);
    }
    TRY(check_sai_type(a, type, fail));
    if (type->id != TYPE_VECTOR)
        return OK;
    if (type->params[0]->id != TYPE_FLOAT)
        return fail_set(fail, ERR_INVALID,
                        "SAI ANN indexes are only allowed on vector columns with float elements");
    if (type->dimension == 1 && x->similarity == SIMILARITY_COSINE)
        return fail_set(fail, ERR_INVALID,
                        "Cosine similarity is not supported for single-dimension vectors");
    return OK;
}

/* --- Options of SASI -------------------------------------------------------------------------- */

static err_t check_words(const struct index *x, struct fail *fail)
{
    static const char *const not_built[] = {"tokenization_enable_stemming",
                                            "tokenization_skip_stop_words"};
    for (size_t i = 0; i < sizeof not_built / sizeof *not_built; i++)
        if (bytes_equal_nocase(option_map_get_str(&x->options, not_built[i]), bytes_str("true")))
            return fail_set(fail, ERR_INVALID, "SASI's option %s is not implemented yet",
                            not_built[i]);
    return OK;
}

static err_t check_analyzer(const struct index *x, const struct column *c, struct fail *fail)
{
    static const char package[] = "org.apache.cassandra.index.sasi.analyzer.";
    const struct option_map *m = &x->options;
    struct bytes class = option_map_get_str(m, "analyzer_class"), name = class;
    bool is_text = c->type->id == TYPE_TEXT || c->type->id == TYPE_ASCII;
    if (x->split == SPLIT_WORDS)
        return check_words(x, fail);
    if (class.p == NULL)
        return OK;
    if (bytes_starts_with(class, bytes_str(package)))
        name = bytes_skip(class, strlen(package));
    bool takes_apart =
        bytes_equal_str(name, "StandardAnalyzer") || bytes_equal_str(name, "DelimiterAnalyzer");
    if (name.p == class.p || (!takes_apart && !bytes_equal_str(name, "NonTokenizingAnalyzer") &&
                              !bytes_equal_str(name, "NoOpAnalyzer")))
        return fail_set(fail, ERR_CONFIG, "Unable to find analyzer class '%.*s'", BYTES_FMT(class));
    if (!is_text && !bytes_equal_str(name, "NoOpAnalyzer"))
        return fail_set(fail, ERR_CONFIG, "%.*s does not support type %s", BYTES_FMT(name),
                        fail ? type_text(c->type, fail->arena) : "");
    struct bytes delimiter = option_map_get_str(m, "delimiter");
    if (takes_apart && delimiter.p && words_split_at(delimiter) == SPLIT_NONE)
        return fail_set(fail, ERR_CONFIG, "Only single character delimiters supported, was %.*s",
                        BYTES_FMT(delimiter));
    if (option_map_get_str(m, "case_sensitive").p &&
        (option_map_get_str(m, "normalize_lowercase").p ||
         option_map_get_str(m, "normalize_uppercase").p))
        return fail_set(fail, ERR_CONFIG,
                        "case_sensitive option cannot be specified together with either "
                        "normalize_lowercase or normalize_uppercase");
    return OK;
}

static err_t check_sasi(const struct table *t, const struct index *x, struct fail *fail)
{
    enum index_target target;
    struct bytes text = option_map_get_str(&x->options, "target"),
                 mode = option_map_get_str(&x->options, "mode");
    const struct column *c = index_target_read(t, text, &target);
    if (c == NULL)
        return fail_set(fail, ERR_CONFIG, "failed to retrieve target column for: %.*s",
                        BYTES_FMT(text));
    if (type_is_multicell(c->type))
        return fail_set(fail, ERR_CONFIG, "complex columns are not yet supported by SASI");
    if (c->kind == COLUMN_PARTITION_KEY)
        return fail_set(fail, ERR_CONFIG, "partition key columns are not yet supported by SASI");
    TRY(check_analyzer(x, c, fail));
    if (mode.p && !bytes_equal_nocase(mode, bytes_str("prefix")) &&
        !bytes_equal_nocase(mode, bytes_str("contains")) &&
        !bytes_equal_nocase(mode, bytes_str("sparse")))
        return fail_set(fail, ERR_CONFIG, "Incorrect index mode: %.*s", BYTES_FMT(mode));
    if (x->is_sparse && x->is_literal)
        return fail_set(fail, ERR_CONFIG, "SPARSE mode is only supported on non-literal columns.");
    if (x->is_sparse && option_map_get_str(&x->options, "analyzer_class").p)
        return fail_set(fail, ERR_CONFIG, "SPARSE mode doesn't support analyzers.");
    return OK;
}

/* --- CREATE INDEX ----------------------------------------------------------------------------- */

/* "t_v_idx": without what is no word, and with a number if there is such an index. */
static struct bytes make_name(struct arena *a, const struct schema *s,
                              const struct schema_index_def *def)
{
    struct buf name = buf_in(a);
    struct bytes parts[2] = {def->table,
                             def->targets_count == 1 ? def->targets[0].column : BYTES_NULL};
    const struct table *t;
    for (size_t i = 0; i < 2; i++) {
        for (size_t k = 0; k < parts[i].n; k++)
            if (change_is_word(bytes_of(parts[i].p + k, 1)))
                buf_u8(&name, parts[i].p[k]);
        if (parts[i].p)
            buf_u8(&name, '_');
    }
    buf_put_str(&name, "idx");
    struct bytes base = buf_bytes(&name), found = base;
    for (unsigned i = 1; schema_index(s, def->keyspace, found, &t); i++)
        found = arena_printf(a, "%.*s_%u", BYTES_FMT(base), i);
    return found;
}

static err_t read_targets(const struct schema_index_def *def, const struct table *t, bool is_custom,
                          struct buf *text, struct fail *fail)
{
    const struct schema_index_target *targets = def->targets;
    for (size_t i = 0; i < def->targets_count; i++)
        if (table_column(t, targets[i].column) == NULL) {
            struct buf name = {0};
            identifier_print(targets[i].column, &name);
            err_t err = table_fail_undefined(t, buf_bytes(&name), fail);
            buf_free(&name);
            return err;
        }
    if (def->targets_count == 0 && !is_custom)
        return fail_set(fail, ERR_INVALID,
                        "Only CUSTOM indexes can be created without specifying a target column");
    if (def->targets_count > 1 && !is_custom)
        return fail_set(fail, ERR_INVALID, "Only CUSTOM indexes support multiple columns");
    for (size_t i = 0; i < def->targets_count; i++)
        for (size_t k = 0; k < i; k++)
            if (bytes_equal(targets[i].column, targets[k].column))
                return fail_set(fail, ERR_INVALID, "Duplicate column '%.*s' in index target list",
                                BYTES_FMT(targets[i].column));
    for (size_t i = 0; i < def->targets_count; i++) {
        const struct column *c = table_column(t, targets[i].column);
        enum index_target target = targets[i].target;
        if (target == INDEX_VALUE && type_is_collection(c->type))
            target = INDEX_VALUES;
        TRY(check_target(t, c, target, is_custom, fail));
        buf_printf(text, "%s%s%s", i ? ", " : "", target_text(target),
                   target == INDEX_VALUE ? "" : "(");
        identifier_print(c->name, text);
        buf_put_str(text, target == INDEX_VALUE ? "" : ")");
    }
    return OK;
}

static bool same_options(const struct option_map *a, const struct option_map *b)
{
    bool same = a->count == b->count;
    for (size_t i = 0; i < a->count && same; i++)
        same = bytes_equal(a->items[i].key, b->items[i].key) &&
               bytes_equal(a->items[i].value, b->items[i].value);
    return same;
}

static const struct index *find_equal(struct arena *a, const struct table *t, const struct index *x)
{
    for (size_t i = 0; i < t->indexes_count; i++) {
        struct option_map options = index_shown_options(&t->indexes[i], a);
        if (t->indexes[i].is_custom == x->is_custom && same_options(&options, &x->options))
            return &t->indexes[i];
    }
    return NULL;
}

static err_t check_index(struct arena *a, const struct table *t, struct index *x, struct fail *fail)
{
    enum index_engine engine;
    if (!change_is_word(x->name))
        return fail_set(fail, ERR_CONFIG, "Illegal index name %.*s", BYTES_FMT(x->name));
    if (!x->is_custom)
        return OK;
    struct bytes class = option_map_get_str(&x->options, "class_name");
    if (!index_class(class, &engine))
        return fail_set(fail, ERR_CONFIG, "Unable to find custom indexer class '%.*s'",
                        BYTES_FMT(class));
    return engine == INDEX_SAI ? check_sai(a, t, x, fail) : check_sasi(t, x, fail);
}

/* Puts the index among the table's, which are in the order of their names. */
static void add_index(struct schema *next, struct table *t, const struct index *x)
{
    struct index *grown = arena_array(&next->arena, struct index, t->lists_count + 1);
    size_t at = 0;
    while (at < t->indexes_count && bytes_compare(t->indexes[at].name, x->name) < 0)
        at++;
    if (at)
        memcpy(grown, t->indexes, at * sizeof *grown);
    grown[at] = *x;
    if (t->lists_count > at)
        memcpy(grown + at + 1, t->indexes + at, (t->lists_count - at) * sizeof *grown);
    t->indexes = grown;
    t->indexes_count++;
    t->lists_count++;
}

/* What is to be done with a name that is taken, or an index that is there. */
static err_t create_index(const struct schema *s, struct schema *next, const struct table *t,
                          const struct schema_index_def *def, bool is_custom, struct bytes class,
                          const struct option_map *options, bool *exists, struct fail *fail)
{
    struct arena *a = &next->arena;
    struct buf target = buf_in(a);
    TRY(read_targets(def, t, is_custom, &target, fail));
    struct index x = {.name = def->name.p ? def->name : make_name(a, s, def),
                      .is_custom = is_custom};
    if (options)
        x.options = option_map_copy(a, options);
    if (is_custom)
        option_map_put(a, &x.options, bytes_str("class_name"), class);
    option_map_put(a, &x.options, bytes_str("target"),
                   target.n ? buf_bytes(&target) : bytes_str(""));
    const struct index *equal = find_equal(a, t, &x);
    *exists = equal && def->if_not_exists;
    if (*exists)
        return OK;
    if (equal)
        return fail_set(fail, ERR_INVALID, "Index %.*s is a duplicate of existing index %.*s",
                        BYTES_FMT(x.name), BYTES_FMT(equal->name));
    bool readable = index_read(t, &x);
    TRY(check_index(a, t, &x, fail));
    ensure(readable);
    if (index_is_of_vectors(t, &x))
        option_map_put(a, &x.options, bytes_str(INDEX_DEFAULT_RECALL), bytes_str("0.95"));
    TRY(schema_check_room(s, fail));
    if (next->next_slot >= SCHEMA_SLOTS_MAX)
        return fail_set(fail, ERR_INVALID,
                        "No more tables and indexes can be created: there have been %u",
                        SCHEMA_SLOTS_MAX);
    x.slot = next->next_slot++;
    add_index(next, schema_edit_table(next, t), &x);
    return OK;
}

err_t schema_create_index(const struct schema *s, const struct schema_index_def *def,
                          const struct schema_env *env, struct schema_change *change,
                          struct fail *fail)
{
    const struct option_map *options;
    const struct table *t, *of_name;
    struct bytes class = def->class_name,
                 resource = fail ? arena_printf(fail->arena, "<table %.*s.%.*s>",
                                                BYTES_FMT(def->keyspace), BYTES_FMT(def->table))
                                 : BYTES_NULL;
    *change = (struct schema_change){0};
    if (class.p == NULL && env->index_class_required)
        return fail_set(fail, ERR_INVALID, "Must specify index implementation via USING");
    if (class.p == NULL)
        class = env->index_class.n ? env->index_class : bytes_str("legacy_local_table");
    bool is_custom = def->is_custom || !bytes_equal_nocase(class, bytes_str("legacy_local_table"));
    TRY(change_check_modifiable(def->keyspace, "ALTER", resource, fail));
    TRY(check_properties(def, is_custom, &options, fail));
    if (is_custom && bytes_equal_str(class, sasi_class) && !env->sasi_enabled)
        return fail_set(fail, ERR_INVALID,
                        "SASI indexes are disabled. Enable in cassandra.yaml to use.");
    if (schema_keyspace(s, def->keyspace) == NULL)
        return fail_set(fail, ERR_INVALID, "Keyspace '%.*s' doesn't exist",
                        BYTES_FMT(def->keyspace));
    if (schema_view(s, def->keyspace, def->table))
        return fail_set(fail, ERR_INVALID,
                        "Secondary indexes on materialized views aren't supported");
    t = schema_table(s, def->keyspace, def->table);
    if (t == NULL)
        return fail_set(fail, ERR_INVALID, "Table '%.*s' doesn't exist", BYTES_FMT(def->table));
    if (t->is_hidden)
        return fail_set(fail, ERR_INVALID,
                        "Table '%.*s.%.*s' is kept by Helenus itself and cannot be changed",
                        BYTES_FMT(def->keyspace), BYTES_FMT(def->table));
    if (def->name.p && schema_index(s, def->keyspace, def->name, &of_name))
        return def->if_not_exists ? OK
                                  : fail_set(fail, ERR_INVALID, "Index '%.*s' already exists",
                                             BYTES_FMT(def->name));
    if (t->is_counter)
        return fail_set(fail, ERR_INVALID, "Secondary indexes on counter tables aren't supported");
    struct schema *next = schema_clone(s);
    bool exists = false;
    err_t err = create_index(s, next, t, def, is_custom, class, options, &exists, fail);
    if (err != OK || exists) {
        schema_unref(next);
        return err;
    }
    if (is_custom && bytes_equal_str(class, sasi_class) && env->warnings)
        value_put(env->warnings, bytes_str("SASI indexes are experimental and are not recommended "
                                           "for production use."));
    change_done(s, next, SCHEMA_UPDATED, SCHEMA_TARGET_TABLE, def->keyspace, def->table, change);
    return OK;
}

/* --- DROP INDEX, and what indexes forbid ------------------------------------------------------ */

err_t schema_drop_index(const struct schema *s, struct bytes keyspace, struct bytes name,
                        bool if_exists, struct schema_change *change, struct fail *fail)
{
    const struct table *t;
    *change = (struct schema_change){0};
    const struct index *x = schema_index(s, keyspace, name, &t);
    if (x == NULL)
        return if_exists ? OK
                         : fail_set(fail, ERR_INVALID, "Index '%.*s.%.*s' doesn't exist'",
                                    BYTES_FMT(keyspace), BYTES_FMT(name));
    struct schema *next = schema_clone(s);
    struct table *copy = schema_edit_table(next, t);
    size_t at = (size_t)(x - t->indexes);
    memmove(copy->indexes + at, copy->indexes + at + 1,
            (copy->lists_count - at - 1) * sizeof *copy->indexes);
    copy->indexes_count--;
    copy->lists_count--;
    change_done(s, next, SCHEMA_UPDATED, SCHEMA_TARGET_TABLE, t->keyspace, t->name, change);
    return OK;
}

err_t change_check_indexes(const struct table *t, const struct column *c, const char *what,
                           struct fail *fail)
{
    struct buf names = {0};
    err_t err = OK;
    if (table_index_names(t, c, &names))
        err = fail_set(fail, ERR_INVALID,
                       "%s column %.*s because it has dependent secondary indexes (%.*s)", what,
                       BYTES_FMT(c->name), BYTES_FMT(buf_bytes(&names)));
    buf_free(&names);
    return err;
}
