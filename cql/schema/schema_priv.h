/* What the files of cql/schema share: making a new snapshot out of an old one.
 *
 * A change begins with schema_clone(), which shares everything with the old snapshot. It then edits
 * copies, adds and removes, and ends with schema_finish(), which seals what was edited: gives it
 * its place in the lists and memory of its own. What is edited or added lives in the new snapshot's
 * arena, which is gone after schema_finish(). Until then look-ups find things as they were. */
#ifndef CQL_SCHEMA_SCHEMA_PRIV_H
#define CQL_SCHEMA_SCHEMA_PRIV_H

#include "cql/schema/schema.h"

/* Ids of a table's columns stay below this, as index_by_id has an entry for each. */
#define SCHEMA_COLUMN_ID_MAX (1u << 20)

/* So many tables, indexes and views there may be at a time: a shard's file has room for 16,381,
 * those that were dropped a moment ago included. */
#define SCHEMA_LISTS_MAX 16000
/* Returns ERR_INVALID if there can be no more. */
err_t schema_check_room(const struct schema *s, struct fail *fail) MUST_USE;

/* Returns an empty schema that is to be finished, with one reference. */
struct schema *schema_new_empty(void);
/* Returns a schema with the content of s and the next epoch, which is to be finished, with one
 * reference. */
struct schema *schema_clone(const struct schema *s);
/* Seals what was edited and computes the version. To be called once. */
void schema_finish(struct schema *s);

/* These return a copy that may be changed until schema_finish(). Each object is edited once, and
 * keeps its name. */
struct keyspace *schema_edit_keyspace(struct schema *s, struct bytes name);
struct user_type *schema_edit_type(struct schema *s, const struct user_type *ut);
struct table *schema_edit_table(struct schema *s, const struct table *t);
/* These add what lives in s->arena. Tables and types say in `keyspace` where they belong. */
void schema_add_keyspace(struct schema *s, struct keyspace *ks);
void schema_add_type(struct schema *s, struct user_type *ut);
void schema_add_table(struct schema *s, struct table *t);
void schema_add_function(struct schema *s, struct user_function *f);
void schema_add_view(struct schema *s, struct mview *v);
/* These remove at once. A keyspace's types and tables go with it. */
void schema_remove(struct schema *s, struct bytes keyspace, enum record_kind kind,
                   struct bytes name);
void schema_remove_keyspace(struct schema *s, struct bytes name);
/* These put copies into the list at once, instead of what has that name. The keyspace comes
 * first. */
void schema_seal_keyspace(struct schema *s, const struct keyspace *ks);
void schema_seal_type(struct schema *s, const struct user_type *ut);
void schema_seal_table(struct schema *s, const struct table *t);
void schema_seal_function(struct schema *s, const struct user_function *f);
void schema_seal_view(struct schema *s, const struct mview *v);
/* Fills in all of a table that follows from the rest: the order of its columns, counts, options
 * that are read. */
void schema_derive_table(struct table *t, struct arena *a);
/* Returns the kind that t was given, or else the one that table_kinds.def finds for it. */
enum table_kind table_find_kind(const struct table *t);
/* The same of a sealed table of another snapshot, which the two then share. */
void schema_put_table(struct schema *s, struct schema_record *r);
/* Returns the range of a keyspace's records whose kinds are from ≤ kind < to. */
struct shared_range schema_range(const struct schema *s, struct bytes keyspace,
                                 enum record_kind from, enum record_kind to);

/* Appends a copy of c to a table that is being edited, with a fresh id when it has none. The order
 * is made by schema_finish(). */
void table_add_column(struct schema *s, struct table *t, struct column c);

struct option_map option_map_copy(struct arena *a, const struct option_map *m);
void option_map_put(struct arena *a, struct option_map *m, struct bytes key, struct bytes value);
void option_map_put_str(struct arena *a, struct option_map *m, const char *key, const char *value);
void option_map_del(struct option_map *m, struct bytes key);
/* Return null if there is no such key. */
struct bytes option_map_get(const struct option_map *m, struct bytes key);
struct bytes option_map_get_str(const struct option_map *m, const char *key) PURE;

/* Returns Cassandra's defaults, in a. */
struct table_options table_options_default(struct arena *a);
struct table_options table_options_copy(struct arena *a, const struct table_options *o);
/* Reads a policy of speculative_retry as table_options_apply() prints it. What is none is never. */
struct retry_policy retry_policy_read(struct bytes text);

/* Write into a table's extensions that it is a log, and read that back. */
void cdc_mark_log(struct arena *a, struct table *log, bool has_masked_values);
bool cdc_is_marked_log(const struct table *t);
bool cdc_logs_masked(const struct table *t);
/* Marks the columns of t that keep siblings, as its extensions say. */
void siblings_read(struct table *t);
/* Stores the option tombstone_gc, or removes it if gc is the default. */
void tombstone_gc_write(struct arena *a, struct option_map *extensions, struct tombstone_gc gc);

void keyspace_set_local(struct arena *a, struct keyspace *ks);
void keyspace_set_simple(struct arena *a, struct keyspace *ks, int32_t factor);
/* Reads class, factor and datacenters out of r->options, which were validated before. */
err_t replication_parse(struct arena *a, struct replication *r, struct fail *fail);

/* Returns the type of the text that Cassandra prints: natives, list, set, map, tuple, frozen. NULL
 * if it is malformed. */
const struct type *schema_type_of_text(struct arena *a, struct bytes text);

/* Adds Cassandra's built-in keyspaces. */
void schema_add_builtin(struct schema *s);
bool schema_is_builtin_keyspace(struct bytes name);

/* The parts of schema_encode(): after the header each keyspace that is encoded, by name, as a lstr
 * of its record. That is the fields of the keyspace itself, of its types and of its tables, then
 * ks->extra. */
void schema_encode_header(uint64_t epoch, uint64_t next_slot, struct buf *out);
void schema_encode_keyspace(const struct keyspace *ks, struct buf *out);
void schema_encode_type(const struct user_type *ut, struct buf *out);
void schema_encode_table(const struct table *t, struct buf *out);
/* Of a built-in table. */
void schema_encode_truncated(const struct table *t, struct buf *out);
void schema_encode_function(const struct user_function *f, struct buf *out);
void schema_encode_view(const struct mview *v, struct buf *out);
/* Options of a table as bytes, which go to the end; what is absent has its default. */
void schema_put_options(struct buf *out, const struct table_options *o);
err_t schema_read_options(struct bytes b, struct arena *a, struct table_options *out,
                          struct fail *fail) MUST_USE;
/* A type among the bytes of something else. schema_read_type() returns ERR_CORRUPT with a
 * message. */
void schema_put_type(struct buf *out, const struct type *t);
err_t schema_read_type(struct cur *c, struct arena *a, const struct type **out,
                       struct fail *fail) MUST_USE;
bool schema_keyspace_is_encoded(const struct keyspace *ks);
/* Appends a table's field without what is not part of the version: slot, incarnation, and how
 * statics are stored. */
void schema_put_text_of_table(struct bytes field, struct buf *out);

/* Fields of the encoded record of a keyspace, one after another. */
struct schema_fields {
    struct bytes keyspace, fields;
    /* True if the fields of the keyspace itself are among them, which come first, or ks->extra,
     * which comes last. Where not, the keyspace is there already. */
    bool has_head, has_tail;
};
/* Puts what the fields describe into a schema that is being made. Types and tables must not be
 * there. What `before` has with the same bytes becomes the same object; it may be NULL. ERR_CORRUPT
 * with a message. */
err_t schema_read_fields(struct schema *s, const struct schema *before,
                         const struct schema_fields *f, struct fail *fail) MUST_USE;
/* Returns ERR_CORRUPT if two tables of s have one slot. before: a sound schema that s was made
 * of. */
err_t schema_check_slots(const struct schema *before, const struct schema *s,
                         struct fail *fail) MUST_USE;

/* Returns ERR_CORRUPT if a view of s has no base table, or one that it does not fit. */
err_t schema_check_views(const struct schema *before, const struct schema *s,
                         struct fail *fail) MUST_USE;

/* --- function.c */
/* Returns a copy in a, with signature and arg_texts made anew. */
struct user_function *user_function_copy(struct arena *a, const struct user_function *from);
/* The body of a function's field, and back: what is read points into it, or lies in a.
 * ERR_CORRUPT. */
void user_function_encode(const struct user_function *f, struct buf *out);
err_t user_function_decode(struct bytes body, bool is_aggregate, struct arena *a,
                           struct user_function *out, struct fail *fail) MUST_USE;

/* --- view.c: as function.c has them */
struct mview *mview_copy(struct arena *a, const struct mview *from);
void mview_encode(const struct mview *v, struct buf *out);
err_t mview_decode(struct bytes body, struct arena *a, struct mview *out,
                   struct fail *fail) MUST_USE;

/* --- mask.c */
struct column_mask *column_mask_copy(struct arena *a, const struct column_mask *from);
/* Puts udt in the place of the user type wherever the arguments of c's mask have it, by means of
 * replace(). c is being edited. */
void column_mask_replace_udt(struct column *c, struct arena *a, const struct type *udt,
                             const struct type *(*replace)(struct arena *a, const struct type *t,
                                                           const struct type *udt));
/* Appends " MASKED WITH system.f(1)". */
void column_mask_print(const struct column_mask *m, struct bytes keyspace, struct buf *out);
/* The body of the field that has the masks of t, and back; t has its columns. ERR_CORRUPT. */
void masks_encode(const struct table *t, struct buf *out);
err_t masks_decode(struct bytes body, struct arena *a, struct table *t, struct fail *fail) MUST_USE;

/* Returns what Java's UUID.nameUUIDFromBytes does. */
struct uuid uuid_of_name(struct bytes b);

#endif
