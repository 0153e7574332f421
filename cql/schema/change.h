/* Changes to the schema: each is validated against a snapshot, with Cassandra's error texts, and
 * gives a new snapshot. Built by cql/plan from the AST; nothing here knows the parser.
 *
 * Each schema_<verb>_<object>() leaves its argument as it is. On OK change->schema is the new
 * snapshot with one reference, or NULL when there is nothing to do (IF [NOT] EXISTS, an ALTER that
 * changes nothing). Errors: ERR_INVALID, ERR_CONFIG, ERR_SYNTAX, ERR_ALREADY_EXISTS,
 * ERR_UNAUTHORIZED (system keyspaces). Pure; any thread. It takes time for what changes, however
 * large the schema is. */
#ifndef CQL_SCHEMA_CHANGE_H
#define CQL_SCHEMA_CHANGE_H

#include "cql/schema/index.h"
#include "cql/schema/schema.h"
#include "cql/types/value.h"

/* What the client is told (RESULT SCHEMA_CHANGE and the event of the same name). */
struct schema_event {
    enum schema_event_kind { SCHEMA_CREATED, SCHEMA_UPDATED, SCHEMA_DROPPED } kind;
    enum schema_target {
        SCHEMA_TARGET_KEYSPACE,
        SCHEMA_TARGET_TABLE,
        SCHEMA_TARGET_TYPE,
        SCHEMA_TARGET_FUNCTION,
        SCHEMA_TARGET_AGGREGATE
    } target;
    /* name is that of the table, type or function. Both point at the caller's names. */
    struct bytes keyspace, name;
    /* The types of a function's arguments, as text. */
    const struct bytes *args;
    uint16_t args_count;
};

/* What changes need from outside, as pure code draws no id and reads no clock. */
struct schema_env {
    struct wall_us now;
    /* No majority has confirmed that time yet. */
    bool time_is_unsure;
    /* A fresh time UUID, which CREATE TABLE takes without WITH id. */
    struct uuid new_table_id;
    struct bytes local_dc;
    /* Every datacenter that is known: NetworkTopologyStrategy's replication_factor is for each. */
    const struct bytes *datacenters;
    /* The nodes of each. NULL: they are not known, and no warning names a datacenter. */
    const int *datacenters_nodes;
    size_t datacenters_count;
    /* default_keyspace_rf. 0 stands for 1. */
    int32_t default_rf;
    /* user_defined_functions_enabled: functions may be created. */
    bool functions_enabled;
    /* A function with an error in its body may be created: earlier versions stored such. */
    bool takes_any_java;
    /* The cost of patterns in constraints is not limited, as in earlier versions. */
    bool takes_any_pattern;
    /* materialized_views_enabled: views may be created. */
    bool views_enabled;
    /* A table with a stream is only marked as deleting (items.h): this is no drop's second step. */
    bool defers_drops;
    /* dynamic_data_masking_enabled: columns may be masked. */
    bool masks_enabled;
    /* A fresh secret, for a table that gets its first mask. */
    uint8_t new_seal_key[16];
    /* A replication factor above it is warned of. */
    int nodes_count;
    /* The cluster streams data to new replicas, so a higher replication factor needs no repair. */
    bool streams_to_new_replicas;
    /* What CREATE INDEX makes without USING (default_secondary_index); empty: what Cassandra does.
     * index_class_required: it must be named. */
    struct bytes index_class;
    bool index_class_required;
    bool sasi_enabled;
    /* NULL, or where each warning is appended with value_put(). */
    struct buf *warnings;
};

struct schema_change {
    /* One reference, or NULL. */
    struct schema *schema;
    struct schema_event event;
};

/* A property is name = 'text' or name = {map}, whose map is sorted by key. */
struct schema_property {
    struct bytes name, text;
    bool is_map;
    struct option_map map;
};
struct schema_properties {
    /* No name comes twice. */
    const struct schema_property *items;
    size_t count;
};

/* --- Keyspaces -------------------------------------------------------------------------------- */

err_t schema_create_keyspace(const struct schema *s, struct bytes name, bool if_not_exists,
                             const struct schema_properties *with, const struct schema_env *env,
                             struct schema_change *change, struct fail *fail) MUST_USE;
err_t schema_alter_keyspace(const struct schema *s, struct bytes name, bool if_exists,
                            const struct schema_properties *with, const struct schema_env *env,
                            struct schema_change *change, struct fail *fail) MUST_USE;
err_t schema_drop_keyspace(const struct schema *s, struct bytes name, bool if_exists,
                           struct schema_change *change, struct fail *fail) MUST_USE;

/* Returns `after`, which has altered the replication of that keyspace, but with the new one only
 * asked for: in force stays that of `before`. If it begins to need spares, it has them from that
 * epoch of the metadata log on; 0: it gets none. The next returns s with all that is asked for in
 * force. Each has one reference. */
struct schema *schema_ask_replication(const struct schema *before, const struct schema *after,
                                      struct bytes name, uint64_t epoch);
struct schema *schema_take_replication(const struct schema *s);

/* --- Tables ----------------------------------------------------------------------------------- */

struct schema_column_def {
    struct bytes name;
    const struct type *type;
    bool is_static;
};
struct schema_clustering_order {
    struct bytes name;
    bool desc;
};
struct schema_table_def {
    struct bytes keyspace, name;
    /* No name comes twice here, nor in order. */
    const struct schema_column_def *columns;
    size_t columns_count;
    /* The names of the key's columns. */
    const struct bytes *pk, *ck;
    size_t pk_count, ck_count;
    const struct schema_clustering_order *order;
    size_t order_count;
    bool compact_storage;
    struct schema_properties with;
};

/* A table is made in two steps, as Cassandra reports errors in that order and types can only be
 * resolved after the first. With *exists there is nothing to do, because of IF NOT EXISTS. */
err_t schema_table_create_begin(const struct schema *s, struct bytes keyspace, struct bytes name,
                                bool if_not_exists, const struct schema_properties *with,
                                bool *exists, struct fail *fail) MUST_USE;
err_t schema_create_table(const struct schema *s, const struct schema_table_def *def,
                          const struct schema_env *env, struct schema_change *change,
                          struct fail *fail) MUST_USE;

/* Gives the table that an ALTER or DROP is about; NULL if there is none and if_exists is set. what
 * is "ALTER" or "DROP", for the error on system keyspaces. */
err_t schema_table_to_change(const struct schema *s, struct bytes keyspace, struct bytes name,
                             bool if_exists, const char *what, const struct table **out,
                             struct fail *fail) MUST_USE;
/* A column that is there, or comes twice, is an error, or passed over with if_not_exists. */
err_t schema_add_columns(const struct schema *s, const struct table *t,
                         const struct schema_column_def *columns, size_t count, bool if_not_exists,
                         struct schema_change *change, struct fail *fail) MUST_USE;
/* Gives columns masks, or none (NULL). What they have is passed over. */
struct schema_masked {
    struct bytes column;
    const struct column_mask *mask;
};
void schema_mask_columns(const struct schema *s, const struct table *t,
                         const struct schema_masked *columns, size_t count,
                         const struct schema_env *env, struct schema_change *change);
/* Cells of the columns with a timestamp up to dropped_us are gone. */
err_t schema_drop_columns(const struct schema *s, const struct table *t, const struct bytes *names,
                          size_t count, bool if_exists, int64_t dropped_us,
                          struct schema_change *change, struct fail *fail) MUST_USE;
struct schema_rename {
    struct bytes from, to;
};
err_t schema_rename_columns(const struct schema *s, const struct table *t,
                            const struct schema_rename *renames, size_t count,
                            struct schema_change *change, struct fail *fail) MUST_USE;
err_t schema_alter_table_options(const struct schema *s, const struct table *t,
                                 const struct schema_properties *with, struct wall_us now,
                                 struct schema_change *change, struct fail *fail) MUST_USE;
err_t schema_drop_compact_storage(const struct schema *s, const struct table *t,
                                  struct schema_change *change, struct fail *fail) MUST_USE;
err_t schema_drop_table(const struct schema *s, const struct table *t, struct schema_change *change,
                        struct fail *fail) MUST_USE;
/* Gives the table a new incarnation. There is no event, as TRUNCATE is no schema change to a
 * client. */
err_t schema_truncate_table(const struct schema *s, const struct uuid *id, struct schema **out,
                            struct fail *fail) MUST_USE;

/* Returns the same schema, but for the ids that its tables give to their next columns: these lie so
 * many further on, as others may have given those in between. */
struct schema *schema_skip_column_ids(const struct schema *s, uint32_t count);

/* --- Indexes ---------------------------------------------------------------------------------- */

struct schema_index_target {
    struct bytes column;
    enum index_target target;
};
struct schema_index_def {
    /* name: null if the server is to make one. */
    struct bytes keyspace, table, name;
    /* CREATE CUSTOM INDEX … USING 'class_name', which is null without it. */
    bool is_custom, if_not_exists;
    struct bytes class_name;
    const struct schema_index_target *targets;
    size_t targets_count;
    struct schema_properties with;
};
err_t schema_create_index(const struct schema *s, const struct schema_index_def *def,
                          const struct schema_env *env, struct schema_change *change,
                          struct fail *fail) MUST_USE;
err_t schema_drop_index(const struct schema *s, struct bytes keyspace, struct bytes name,
                        bool if_exists, struct schema_change *change, struct fail *fail) MUST_USE;

/* --- Types ------------------------------------------------------------------------------------ */

/* A type with its user types expanded has at most so many parts. Types nest by name, so a few
 * statements could otherwise make one of a million parts. */
#define SCHEMA_TYPE_PARTS_MAX 8192
/* Returns ERR_INVALID if t nests deeper than TYPE_DEPTH_MAX or has too many parts. */
err_t schema_check_type_size(const struct type *t, struct fail *fail) MUST_USE;
/* Adds the number of t's parts to *parts. False if these are then too many, or t is too deep. */
bool schema_count_type_parts(const struct type *t, size_t *parts);

/* Begins what schema_create_type() ends, as schema_table_create_begin() does. */
err_t schema_type_create_begin(const struct schema *s, struct bytes keyspace, struct bytes name,
                               bool if_not_exists, bool *exists, struct fail *fail) MUST_USE;
err_t schema_create_type(const struct schema *s, struct bytes keyspace, struct bytes name,
                         const struct bytes *field_names, const struct type *const *field_types,
                         size_t count, struct schema_change *change, struct fail *fail) MUST_USE;
/* Gives the type that a statement is about, as schema_table_to_change() does. */
err_t schema_type_to_change(const struct schema *s, struct bytes keyspace, struct bytes name,
                            bool if_exists, const char *what, const struct user_type **out,
                            struct fail *fail) MUST_USE;
/* raw is the field's type as it was written, for messages. */
err_t schema_add_field(const struct schema *s, const struct user_type *ut, struct bytes name,
                       const struct type *type, struct bytes raw, struct schema_change *change,
                       struct fail *fail) MUST_USE;
err_t schema_rename_fields(const struct schema *s, const struct user_type *ut,
                           const struct schema_rename *renames, size_t count, bool if_exists,
                           struct schema_change *change, struct fail *fail) MUST_USE;
err_t schema_drop_type(const struct schema *s, const struct user_type *ut,
                       struct schema_change *change, struct fail *fail) MUST_USE;

/* --- Materialized views ----------------------------------------------------------------------- */

/* Adds a view, but for its id and options, which `with` and env give. */
err_t schema_create_view(const struct schema *s, const struct mview *def,
                         const struct schema_properties *with, const struct schema_env *env,
                         struct schema_change *change, struct fail *fail) MUST_USE;
err_t schema_alter_view(const struct schema *s, const struct mview *v,
                        const struct schema_properties *with, const struct schema_env *env,
                        struct schema_change *change, struct fail *fail) MUST_USE;
void schema_drop_view(const struct schema *s, const struct mview *v, struct schema_change *change);
/* Refuses options that the base table of a view cannot have. */
err_t schema_check_base_options(const struct schema *s, const struct table *base,
                                const struct schema_properties *with, struct fail *fail) MUST_USE;

/* --- Functions and aggregates ----------------------------------------------------------------- */

/* Adds f, whose signature and arg_texts need not be set, or puts it in the place of the one with
 * the same argument types. */
err_t schema_create_function(const struct schema *s, const struct user_function *f, bool or_replace,
                             bool if_not_exists, struct schema_change *change,
                             struct fail *fail) MUST_USE;
/* shown is the function's name as it was written, for messages. */
err_t schema_drop_function(const struct schema *s, const struct user_function *f,
                           struct bytes shown, struct schema_change *change,
                           struct fail *fail) MUST_USE;

/* Applies a step to the directories of a view (directory.h). Of env it uses the time and the new
 * id. *out has one reference, or is NULL if the step changes nothing. */
struct directory_step;
err_t schema_step_directory(const struct schema *s, const struct directory_step *step,
                            const struct schema_env *env, struct schema **out,
                            struct fail *fail) MUST_USE;

#endif
