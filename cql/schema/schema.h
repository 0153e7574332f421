/* The schema: an immutable snapshot of every keyspace, type and table. A change makes a new
 * snapshot (change.h), which shares with the old one all that is the same; readers hold a
 * reference. Reference counts are the only thing that changes, and atomically: any thread may read.
 * What a snapshot gives out (keyspaces, tables, names) lives as long as the snapshot, and a table
 * that is the same object in two snapshots is the same in all that is said of it here.
 *
 * Within a table a column's id is never given to a column of another name, so old log records,
 * hints and stored rows decode without the schema they were written under. A column that was
 * dropped and is added again gets its id back, and with it the cells that are newer than the drop,
 * as in Cassandra. */
#ifndef CQL_SCHEMA_SCHEMA_H
#define CQL_SCHEMA_SCHEMA_H

#include "cql/base/map.h"
#include "cql/base/time.h"
#include "cql/schema/gc_mode.h"
#include "cql/schema/shared_list.h"
#include "cql/schema/table_index.h"
#include "cql/schema/table_kind.h"
#include "cql/types/type.h"

struct uuid {
    uint8_t b[16];
};
static inline bool uuid_equal(const struct uuid *a, const struct uuid *b)
{
    return memcmp(a->b, b->b, sizeof a->b) == 0;
}

/* What a column shows to those who may not see its values: what a function gives for the
 * value and these arguments. An argument may be null. */
#define MASK_ARGS_MAX 8
struct column_mask {
    struct bytes function;
    bool is_users; /* the function is in the table's keyspace, and otherwise in system */
    uint16_t args_count;
    struct mask_arg {
        const struct type *type;
        struct bytes value;
    } *args;
};

enum column_kind { COLUMN_PARTITION_KEY, COLUMN_CLUSTERING, COLUMN_STATIC, COLUMN_REGULAR };

struct column {
    struct bytes name;
    const struct type *type;
    enum column_kind kind;
    /* The column's place within the partition key or the clustering key; 0 for the others. */
    uint16_t position;
    /* True if its clustering order is DESC. */
    bool desc;
    /* True if it keeps values that were written without knowledge of each other
     * (cql/plan/context.h). */
    bool keeps_siblings;
    /* True of a view's partition key column that is a clustering column of the base table, where
     * 1.5 and 1.50 are one: here too, so both stand for what their key decodes to. */
    bool is_by_value;
    /* From 1 on. */
    uint32_t id;
    /* The column's place in table->columns. */
    uint16_t index;
    /* Cells with a timestamp up to this are gone, as the column was dropped before. INT64_MIN: it
     * never was. */
    int64_t dropped_us;
    /* NULL: all who may read the column see its values. */
    const struct column_mask *mask;
};

struct dropped_column {
    struct bytes name;
    /* User types are expanded to tuples, as Cassandra keeps them. */
    const struct type *type;
    enum column_kind kind;
    /* Cells with a timestamp up to this are gone. */
    int64_t dropped_us;
    uint32_t id;
};

/* An option that is a map, such as compaction. It is sorted by key, as Cassandra prints it. */
struct option_map {
    struct option_pair {
        struct bytes key, value;
    } *items;
    size_t count;
};

/* Says when a tombstone may be purged. It is our own table option, and is kept in extensions as
 * "tombstone_gc" only where it differs from the default (mode repair, 3600 s). */
struct tombstone_gc {
    enum tombstone_gc_mode mode;
    int32_t propagation_delay_s;
    /* Of the mode ttl; 0: the table's default_time_to_live. */
    int32_t max_ttl_s;
};

/* Says how the table is repaired by itself. It is an option of Cassandra 5.1's, and is kept in
 * extensions as "auto_repair" only where it differs from the default (enabled, priority 0). Of what
 * is due, the highest priority comes first. */
struct auto_repair_option {
    bool enabled;
    int32_t priority;
};

/* Says what becomes of writes that lose to newer ones: they are counted, their clients are warned
 * too, or they are noted besides (system_views.lost_writes). It is our own option, and is kept in
 * extensions as "lost_writes" only where it is not `warn`. */
enum lost_writes { LOST_WRITES_WARN, LOST_WRITES_COUNT, LOST_WRITES_LOG };

/* Says whether a table takes part in transactions. In both modes all its writes go through rounds;
 * in `full` reads of partitions are SERIAL, too. It is kept in extensions as "transactional_mode"
 * only where it is not `off`. */
enum transactional_mode { TRANSACTIONAL_OFF, TRANSACTIONAL_MIXED_READS, TRANSACTIONAL_FULL };

/* cdc = {…}: whether a table's changes are logged, and how (cdc.h). It is ScyllaDB's option, and is
 * kept in extensions as "cdc" once it is given. */
struct cdc_option {
    bool is_given, enabled, postimage;
    /* 'delta': 'keys' */
    bool keys_only;
    enum { CDC_PREIMAGE_NONE, CDC_PREIMAGE_CHANGED, CDC_PREIMAGE_FULL } preimage;
    /* Of the rows of the log; 0: they stay. */
    int32_t ttl_s;
};

/* speculative_retry, as read from its text. MIN and MAX are of a percentile and a fixed delay. */
enum retry_kind { RETRY_NEVER, RETRY_ALWAYS, RETRY_FIXED, RETRY_PERCENTILE, RETRY_MIN, RETRY_MAX };
struct retry_policy {
    enum retry_kind kind;
    /* Between 0 and 100. */
    double percentile;
    int32_t fixed_ms;
};
/* Returns how long a read waits before one more replica is asked; INT64_MAX: for ever.
 * percentile_us is how long the policy's percentile of reads took lately. If it is negative it is
 * not known yet, and every policy that needs it gives unknown_us. */
int64_t retry_policy_delay_us(const struct retry_policy *p, int64_t percentile_us,
                              int64_t unknown_us);

/* What `compression` asks of storage. */
struct table_compression {
    /* Snappy is taken for LZ4, and Deflate for Zstd. */
    enum { COMPRESSED_NOT, COMPRESSED_LZ4, COMPRESSED_ZSTD } kind;
    /* As the compressor counts it; of LZ4 0 is the fast one. */
    int32_t level;
};

/* per_partition_rate_limit: the requests that a partition may get in a second; 0: any number. */
struct rate_limit {
    uint32_t reads, writes;
};
enum { RATE_LIMIT_MAX = 10 * 1000 * 1000 };

/* Every table option of Cassandra 5.0. Those marked * act here; the others are validated and
 * echoed. */
struct table_options {
    struct bytes additional_write_policy;
    bool allow_auto_snapshot, incremental_backups, cdc;
    double bloom_filter_fp_chance, crc_check_chance;
    struct option_map caching, compaction, compression, extensions /* values: raw bytes */;
    struct bytes comment, memtable, read_repair /* * */, speculative_retry /* * */;
    int32_t default_time_to_live;        /* * seconds */
    int32_t gc_grace_seconds;            /* * */
    int32_t memtable_flush_period_in_ms; /* * */
    int32_t min_index_interval, max_index_interval;
    struct tombstone_gc tombstone_gc;           /* * read from extensions */
    struct auto_repair_option auto_repair;      /* * read from extensions */
    struct retry_policy speculative;            /* * read from speculative_retry */
    struct table_compression compressed;        /* * read from compression */
    enum lost_writes lost_writes;               /* * read from extensions */
    enum transactional_mode transactional_mode; /* * read from extensions */
    struct rate_limit rate_limit;               /* * read from extensions */
    struct cdc_option changes;                  /* * read from extensions */
    /* * Other nodes may keep a write for replicas that are down, and that counts for a quorum
     * (server/coord/sloppy.c). Our own, too, and in extensions only where it is true. */
    bool sloppy_quorum;
};

/* How far the TTL limit of the tombstone_gc mode ttl is in force (expiry.h). A TTL of 0 means that
 * there is no limit, and a time of 0 that it is not known yet. */
struct ttl_record {
    /* The longest TTL that new data may have, and the longest that any live data has. */
    int32_t accepted_s, proven_s;
    /* When all members had the limit, and when all data with a longer TTL will have expired. */
    int64_t confirmed_s, until_s;
};

/* What a table records about its purges (purge_records.h). A time of 0 means none. */
struct purge_records {
    /* Tombstones up to this second may have been purged while the grace period was shorter. It
     * includes a margin for clocks. */
    int64_t until_s;
    /* When the grace period was last shortened. Until then, replicas have accepted older writes
     * than it allows. */
    int64_t shortened_s;
    /* Tombstones up to this second may have been purged by a TTL limit that was raised since. */
    int64_t outlived_s;
    /* Of a table of rounds: since when the purges of its keyspace wait for the Paxos floors. */
    int64_t floored_s;
    /* The encoded forced purges, and the latest of their fences. */
    struct bytes forced;
    int64_t last_fence_us;
    /* See expiry.h. */
    int32_t credit_s;
    /* 0, or how long the mode keeps tombstones if that is less than gc_grace_seconds. */
    int32_t kept_s;
    struct ttl_record ttl;
};

struct index;
struct item_table;

struct table {
    struct bytes keyspace, name;
    struct uuid id;
    /* TRUNCATE raises it: mutations of an earlier one are dropped. */
    uint64_t incarnation;
    /* The number by which storage knows the table; no other table ever has the same. Built-in
     * tables have fixed ones below SCHEMA_SLOT_USER_FIRST, virtual tables have 0. */
    uint32_t slot;
    /* The partition key in its order, the clustering key in its order, then static columns and then
     * regular ones, each by name. */
    struct column *columns;
    /* What is left is regular. */
    uint16_t columns_count, pk_count, ck_count, static_count;
    uint32_t next_column_id;
    /* By column id, next_column_id entries: the column's index + 1, or 0 if there is none. */
    uint16_t *index_by_id;
    struct dropped_column *dropped;
    size_t dropped_count;
    /* By name: see index.h. Behind the indexes, up to lists_count, stand the entries of views. */
    struct index *indexes;
    size_t indexes_count, lists_count;
    enum table_kind kind;
    /* is_compact: see compact.h. */
    bool is_counter, is_compact, is_system;
    /* True if the row with the empty clustering key is the static row, as it is where COMPACT
     * STORAGE was dropped (compact.h). */
    bool statics_in_rows;
    /* True if some column has several cells. */
    bool has_collections;
    /* True if clustering keys do not tell how some of their columns were written
     * (cql/types/key_form.h). */
    bool has_forms;
    /* True if some column keeps siblings. */
    bool has_siblings;
    /* True if some column has a mask, and if some column of the primary key has one. */
    bool has_masks, has_masked_keys, has_user_masks;
    /* While has_masks: what paging states are sealed with (cql/plan/mask.h). */
    uint8_t seal_key[16];
    /* True if the table is neither in system_schema nor described. That holds for the kinds that
     * are not visible, and for the built-in tables that Cassandra does not have. */
    bool is_hidden;
    /* True of a change log (cdc.h) that has values which are masked in its base table. */
    bool logs_masked;
    /* True if any of the table's views has a directory (directory.h). */
    bool has_directories;
    struct table_options options;
    struct purge_records purged;
    struct keyspace *ks;
    /* Comments, labels and constraints: see notes.h. */
    struct option_map notes;
    /* Of a table of entries (index.h): the one that is indexed. Else NULL. */
    const struct table *base;
    /* The definition of a table of items (items.h). Else NULL. */
    const struct item_table *items;
    /* Of a kept log (kept_logs.h): the key and the streams of its dropped table. Else NULL. */
    const struct item_table *dropped_items;
    /* A table of items that takes no more writes, and is about to be dropped (items.h). */
    bool is_deleting;
    /* Encoded optional fields of a newer version, which are kept as they are. */
    struct bytes extra;
};

static inline const struct table_traits *table_traits(const struct table *t)
{
    return &table_kinds[t->kind];
}

static inline bool table_is_transactional(const struct table *t)
{
    return t->options.transactional_mode != TRANSACTIONAL_OFF;
}

struct user_type {
    struct bytes keyspace, name;
    /* A TYPE_UDT that is not frozen. */
    const struct type *type;
    /* As in struct table. */
    struct option_map notes;
};

/* A materialized view. Its rows are made of the base table's when they are read; what says in which
 * order they come is stored with these, as an index is. Columns are named by their ids. */
struct mview {
    struct bytes keyspace, name;
    struct uuid id, base_id;
    /* The name of the base table. */
    struct bytes base;
    /* True of SELECT *: columns that the base table gets are in the view too. */
    bool all_columns;
    /* The partition key, the clustering key and, unless all_columns, what else is selected. */
    struct mview_column {
        uint32_t id;
        bool desc;
    } *columns;
    uint16_t pk_count, ck_count, columns_count;
    /* The WHERE: columns, in parentheses if is_tuple, and then the rest, such as " > 5". */
    struct mview_relation {
        uint32_t *columns;
        uint16_t columns_count;
        bool is_tuple, is_not_null;
        struct bytes rest;
    } *relations;
    size_t relations_count;
    struct table_options options;
    /* Only while it is being created: its computed columns, which its entries then store. */
    struct bytes computed;
};

/* A function or an aggregate of a user's. It is kept as language and text. */
struct user_function {
    struct bytes keyspace, name;
    /* The name and the types of the arguments, "f(int, text)": no other has the same. */
    struct bytes signature;
    bool is_aggregate;
    const struct type **args;
    uint16_t args_count;
    /* The names of the types. */
    struct bytes *arg_texts;
    const struct type *returns;
    /* Of a function. */
    struct bytes *arg_names;
    bool called_on_null_input;
    struct bytes language, body;
    /* Of an aggregate: functions by name, finalfunc null if there is none, initcond a value. */
    const struct type *state;
    struct bytes sfunc, finalfunc, initcond;
};

enum replication_class { REPLICATION_LOCAL, REPLICATION_SIMPLE, REPLICATION_NETWORK_TOPOLOGY };

struct replication {
    enum replication_class class;
    /* Of SIMPLE. */
    int32_t factor;
    /* Of NETWORK_TOPOLOGY, by name. */
    struct replication_dc {
        struct bytes dc;
        int32_t factor;
        int32_t extra_votes; /* that each replica there has at QUORUM, besides its one */
    } *dcs;
    size_t dcs_count;
    /* The option `quorum`: how many votes a replica of each datacenter has. Empty: one. */
    struct option_map votes;
    /* As they were given and are echoed, but with the full name of the class. */
    struct option_map options;
};

/* Its types and tables are in the schema's list: a new table leaves the keyspace as it is. */
struct keyspace {
    struct bytes name;
    /* What is in force: levels, repair and purge go by it. */
    struct replication replication;
    /* What ALTER KEYSPACE has asked for, and is shown, until the data is where it says. Without
     * options: there is nothing. */
    struct replication asked;
    /* The epoch of the metadata log since which it has had spares (replication_needs_spares())
     * without a break, or 0. */
    uint64_t spares_epoch;
    bool durable_writes, is_virtual, is_system;
    bool is_access; /* system_auth, whose tables show the roles of the metadata log */
    /* As in struct table. */
    struct option_map notes;
    struct bytes extra;
};

#define SCHEMA_SLOT_USER_FIRST 128
/* Slots are below: so many tables may ever be made in a cluster. */
#define SCHEMA_SLOTS_MAX (1u << 20)

/* What some record of a schema has, as bits: schema.marks. */
#define SCHEMA_HAS_ASKED     (1u << 0) /* a keyspace that waits for the replication it asked for */
#define SCHEMA_HAS_FUNCTIONS (1u << 1) /* functions of users */
#define SCHEMA_HAS_VIEWS     (1u << 2) /* materialized views */
#define SCHEMA_HAS_ROUNDS    (1u << 3) /* a keyspace's table of rounds: rounds.h */
#define SCHEMA_HAS_INDEXES   (1u << 4) /* a table with indexes, or entries of views */
#define SCHEMA_HAS_KEPT_LOGS (1u << 5) /* the log of a dropped table of items */
#define SCHEMA_HAS_DIRECTORIES   (1u << 6)  /* a view with a directory */
#define SCHEMA_HAS_VIEW_ENTRIES  (1u << 7)  /* a table with entries of views */
#define SCHEMA_HAS_DELETING      (1u << 8)  /* a table of items that is being dropped */
#define SCHEMA_HAS_ITEMS         (1u << 9)  /* a table of items: items.h */
#define SCHEMA_LACKS_CREDIT      (1u << 10) /* see table_lacks_credit() */
#define SCHEMA_HAS_TTL_STEPS     (1u << 11) /* a table whose TTL limit is not TTL_SETTLED */
#define SCHEMA_HAS_UNFLOORED     (1u << 12) /* see rounds_await_floors() */
#define SCHEMA_HAS_FORCED_PURGES (1u << 13) /* a table with forced purges: purge_records.h */
#define SCHEMA_HAS_MASKS         (1u << 14) /* a table with masked columns */
#define SCHEMA_HAS_CHANGES       (1u << 15) /* the option cdc = {…}, or a log: cdc.h */
#define SCHEMA_HAS_RATE_LIMITS   (1u << 16) /* a table with per_partition_rate_limit */
#define SCHEMA_HAS_SPARES        (1u << 17) /* a keyspace with a spares_epoch */

struct schema {
    /* Atomic. */
    int refs;
    struct shared_list items;
    struct table_index by_id;
    uint32_t next_slot;
    /* Equal content, as users see it, has equal versions. */
    struct uuid version;
    /* Every change raises it. */
    uint64_t epoch;
    /* SCHEMA_HAS_… */
    uint32_t marks;
    /* Of a schema that is being made: see schema_priv.h. */
    struct arena arena;
    struct schema_edit *edits, **edits_end;
};

/* Returns a reference to the schema of Cassandra's system and virtual keyspaces alone: system,
 * system_schema, system_auth, system_distributed, system_traces, system_virtual_schema and
 * system_views. */
struct schema *schema_initial(void);
struct schema *schema_ref(struct schema *s);
void schema_unref(struct schema *s);

/* These return NULL when there is none. Names are exact (already case-folded). */
struct keyspace *schema_keyspace(const struct schema *s, struct bytes ks);
struct table *schema_table(const struct schema *s, struct bytes ks, struct bytes table);
struct user_type *schema_type(const struct schema *s, struct bytes ks, struct bytes type);
static inline struct table *schema_table_by_id(const struct schema *s, const struct uuid *id)
{
    return table_index_get(&s->by_id, id);
}
/* Returns NULL if that incarnation of the table has been dropped or truncated. */
static inline struct table *schema_live_table(const struct schema *s, const struct uuid *id,
                                              uint64_t incarnation)
{
    struct table *t = schema_table_by_id(s, id);
    return t && t->incarnation == incarnation ? t : NULL;
}
/* The same for the table that owns the rows in a storage slot. Also returns NULL if the table now
 * has another slot, or if its entries are derived from a base table. */
static inline struct table *schema_live_base_table(const struct schema *s, const struct uuid *id,
                                                   uint64_t incarnation, uint32_t slot)
{
    struct table *t = schema_live_table(s, id, incarnation);
    return t && t->slot == slot && t->base == NULL ? t : NULL;
}
/* These return one after another, in the order of names, and NULL at the end:
 *     for (size_t i = 0; (t = schema_next_table(s, ks, &i));)
 * ks limits them to one keyspace; with NULL they come keyspace by keyspace. */
struct keyspace *schema_next_keyspace(const struct schema *s, size_t *i);
struct table *schema_next_table(const struct schema *s, const struct keyspace *ks, size_t *i);
/* Returns the user-defined function that masks a column of that keyspace, or NULL. */
const struct user_function *column_mask_function(const struct schema *s, struct bytes keyspace,
                                                 const struct column *c);
struct user_type *schema_next_type(const struct schema *s, const struct keyspace *ks, size_t *i);
struct user_function *schema_next_function(const struct schema *s, const struct keyspace *ks,
                                           size_t *i);
struct mview *schema_next_view(const struct schema *s, const struct keyspace *ks, size_t *i);
/* These return NULL when there is none: the view of that name, and some view of a table. */
struct mview *schema_view(const struct schema *s, struct bytes ks, struct bytes name);
const struct mview *schema_view_of(const struct schema *s, const struct table *base);
/* Returns a view as a table, in a, with the ids of the base table's columns. What it points to
 * lives as long as the schema. */
struct table *mview_table(const struct schema *s, const struct mview *v, struct arena *a);
/* Appends what stands behind WHERE: all of it, or only the conditions that are no IS NOT NULL. */
void mview_put_where(const struct mview *v, const struct table *base, bool conditions,
                     struct buf *out);
/* Returns the function or aggregate of that name and those argument types, frozen or not; NULL if
 * there is none. */
const struct user_function *schema_function(const struct schema *s, struct bytes keyspace,
                                            struct bytes name, const struct type *const *args,
                                            size_t count);
/* Returns the function or aggregate of that signature, or NULL. */
const struct user_function *schema_function_signed(const struct schema *s, struct bytes keyspace,
                                                   struct bytes signature);
/* Returns how many tables the keyspace has, by counting them. */
size_t schema_tables_count(const struct schema *s, const struct keyspace *ks);

/* A walk over the tables that are not the same in two snapshots, which passes over what they share:
 *     struct schema_changes c = schema_changes(before, after);
 *     while (schema_next_change(&c, &was, &is)) …
 * *was is NULL if there was no table of that name, *is if there is none any more. Both are there
 * also where a table was dropped and another made: then their ids differ. */
struct schema_changes {
    struct shared_range before, after;
    const struct schema *from, *to;
    /* A kept log (kept_logs.h) is paired with itself under its earlier name. This is NULL, or the
     * table that has taken that name, which comes next. */
    const struct table *namesake;
};
struct schema_changes schema_changes(const struct schema *before, const struct schema *after);
bool schema_next_change(struct schema_changes *c, const struct table **was,
                        const struct table **is);
/* True if the rows of `was` are not those of `is`, which may be NULL: the table was dropped or
 * truncated. */
static inline bool table_is_lost(const struct table *was, const struct table *is)
{
    return is == NULL || is->incarnation != was->incarnation || !uuid_equal(&is->id, &was->id);
}
/* True if a keyspace has the same user types and functions in both snapshots. */
bool schema_same_types(const struct schema *a, const struct schema *b, struct bytes ks);

/* Returns NULL when there is none, and of a dense table's hidden column (compact.h). */
const struct column *table_column(const struct table *t, struct bytes name);
/* Returns ERR_INVALID with "Undefined column name x in table ks.t"; name is as it is to be
 * printed. */
err_t table_fail_undefined(const struct table *t, struct bytes name, struct fail *fail);
/* Returns NULL if the column was dropped, or never was. */
static inline const struct column *table_column_by_id(const struct table *t, uint32_t id)
{
    return id < t->next_column_id && t->index_by_id[id] ? &t->columns[t->index_by_id[id] - 1]
                                                        : NULL;
}
/* True of a node's own table, which no user writes to: a virtual one, one of a keyspace with
 * LocalStrategy (system, system_schema), or one of system_auth. */
static inline bool table_is_local(const struct table *t)
{
    return t->kind == TABLE_KIND_VIRTUAL || t->ks->replication.class == REPLICATION_LOCAL ||
           t->ks->is_access;
}
/* True if a node makes the table's rows out of what it knows instead of storing them, as it does of
 * its own tables but those with hints and batches. Nobody writes to such a table, and every shard
 * answers for it itself. */
static inline bool table_is_made(const struct table *t)
{
    return table_is_local(t) && t->kind != TABLE_KIND_LOCAL;
}
static inline const struct gc_traits *gc_traits(const struct table_options *o)
{
    return &gc_modes[o->tombstone_gc.mode];
}
static inline bool table_gc_goes_by_repair(const struct table *t)
{
    return gc_traits(&t->options)->follows == GC_FOLLOWS_REPAIR;
}
static inline bool table_never_purges(const struct table *t)
{
    return gc_traits(&t->options)->follows == GC_FOLLOWS_NOTHING;
}
/* Returns for how long a tombstone of the table is kept at least, by its mode of tombstone_gc;
 * INT64_MAX: for ever. A write that is older could bring back what was deleted and purged. In a
 * log nothing is deleted, however soon what has expired goes. */
static inline int64_t table_grace_us(const struct table *t)
{
    bool is_log = t->kind == TABLE_KIND_CHANGE_LOG;
    if (!is_log && table_never_purges(t))
        return INT64_MAX;
    return is_log || gc_traits(&t->options)->has_grace
               ? (int64_t)t->options.gc_grace_seconds * 1000000
               : 0;
}
/* Returns the deletion time before which the grace period of a tombstone is over at now_s. */
static inline int64_t table_grace_over_s(const struct table *t, int64_t now_s)
{
    return now_s > 0 ? now_s - table_grace_us(t) / 1000000 : 0;
}
static inline PURE const struct column *table_pk(const struct table *t, uint16_t i)
{
    return &t->columns[i];
}
static inline PURE const struct column *table_ck(const struct table *t, uint16_t i)
{
    return &t->columns[t->pk_count + i];
}

/* Returns how many replicas each key has in all datacenters together; 1 for LocalStrategy. */
int replication_factor_total(const struct replication *r);
/* Returns the most replicas of a key that a datacenter can have, or 0. SimpleStrategy can place all
 * of them in any datacenter. */
int32_t replication_factor_of_dc(const struct replication *r, struct bytes dc);
/* True if the two place replicas alike. */
bool replication_is_same(const struct replication *a, const struct replication *b);
/* True if one replica has enough votes for QUORUM. */
bool replication_has_lone_quorum(const struct replication *r);
/* True if some consistency level needs one copy by the replication `was`, and several by `is`.
 * Until that is in force, its replicas are *spares*: they take the second copy of such writes, and
 * answer no reads. */
bool replication_needs_spares(const struct replication *was, const struct replication *is);
/* Returns the replication of a keyspace as users see it: what was asked for last. */
static inline const struct replication *keyspace_shown_replication(const struct keyspace *ks)
{
    return ks->asked.options.count ? &ks->asked : &ks->replication;
}

/* Appends versioned flat bytes of everything but the built-in keyspaces: what a node keeps on
 * disk. */
void schema_encode(const struct schema *s, struct buf *out);
/* Gives the schema of these bytes, which may come from anywhere, with one reference. ERR_CORRUPT
 * with a message. */
err_t schema_decode(struct bytes b, struct schema **out, struct fail *fail);

#endif
