/* Properties of CREATE and ALTER statements: read, and checked as Cassandra does. */
#ifndef CQL_SCHEMA_OPTIONS_OPTIONS_PRIV_H
#define CQL_SCHEMA_OPTIONS_OPTIONS_PRIV_H

#include "cql/schema/change.h"
#include "cql/schema/own_options_priv.h"
#include "cql/schema/schema_priv.h"

#define TTL_MAX_S 630720000

/* Returns NULL if the property is not given. */
const struct schema_property *properties_find(const struct schema_properties *p, const char *name);
/* Gives the property's text, which is null if it is absent. ERR_SYNTAX: it is a map. */
err_t properties_text(const struct schema_properties *p, const char *name, struct bytes *text,
                      struct fail *fail);
/* Gives the property's map, which is NULL if it is absent. ERR_SYNTAX: it is no map. */
err_t properties_map(const struct schema_properties *p, const char *name,
                     const struct option_map **map, struct fail *fail);
err_t properties_bool(const struct schema_properties *p, const char *name, bool *value,
                      struct fail *fail);

/* Puts the options that p gives over those in o. Their strings live in a. Numbers and sub-options
 * are read here; ranges are checked by table_options_check(). */
err_t table_options_apply(struct arena *a, const struct schema_properties *p, bool is_new,
                          struct table_options *o, struct fail *fail);
/* Returns ERR_SYNTAX for a name that is no option, and ERR_CONFIG for a value out of its range. */
err_t table_options_check(const struct schema_properties *p, const struct table_options *o,
                          struct fail *fail);

/* Takes the option `siblings` over into t, which has its columns. ERR_CONFIG for a column that is
 * not there or cannot keep any, and where one would have to end that keeps some. */
err_t siblings_apply(struct arena *a, const struct schema_properties *p, struct table *t,
                     struct fail *fail);
/* Appends the names of the columns that keep siblings as one CQL string, if there are any. */
void siblings_print(const struct table *t, struct buf *out);

/* Takes the option cdc over into o: Cassandra's boolean, or ScyllaDB's map. */
err_t cdc_option_apply(struct arena *a, const struct schema_properties *p, bool is_new,
                       struct table_options *o, struct fail *fail);
/* Sets o->changes from the stored map, or zeroes it if that is absent or unreadable. */
void cdc_option_decode(struct bytes stored, struct table_options *o);
void cdc_option_print(const struct table *t, struct buf *out);

/* Make of what is given what is kept: with the full name of the class, and thresholds filled in. */
err_t compaction_read(struct arena *a, const struct option_map *given, struct option_map *out,
                      struct fail *fail);
err_t compaction_check(const struct option_map *m, struct fail *fail);
bool compaction_is_leveled(const struct option_map *m);
err_t compression_read(struct arena *a, const struct option_map *given, struct option_map *out,
                       struct fail *fail);

/* Read what Java's Integer.parseInt and Long.parseLong read; false for anything else. */
bool option_int(struct bytes text, int32_t *out);
bool option_long(struct bytes text, int64_t *out);
/* Appends "[a, b]": the keys in the order in which Java's HashMap<String, …> gives them that was
 * made as a copy of a map of map_count entries, of which these are what is left. */
void option_keys_print(struct arena *a, const struct bytes *keys, size_t count, size_t map_count,
                       struct buf *out);

#endif
