/* The options of options/table_options.def, which options/own_options.c implements. A table's
 * extensions are their only stored form. The fields of struct table_options are decoded from it. */
#ifndef CQL_SCHEMA_OWN_OPTIONS_PRIV_H
#define CQL_SCHEMA_OWN_OPTIONS_PRIV_H

#include "cql/schema/change.h"

/* Where DESCRIBE prints an option among those of Cassandra. */
enum option_place {
    PLACE_LAST,
    PLACE_AFTER_AUTO_SNAPSHOT,
    PLACE_AFTER_CACHING,
    PLACE_AFTER_BACKUPS,
    PLACE_BEFORE_READ_REPAIR,
    PLACE_AFTER_READ_REPAIR,
};

bool own_option_exists(struct bytes name);
/* Stores the options that p gives in o->extensions, in a, and updates the fields of o. */
err_t own_options_apply(struct arena *a, const struct schema_properties *p, bool is_new,
                        struct table_options *o, struct fail *fail);
/* Returns ERR_CONFIG if p gives an option that a materialized view does not take. */
err_t own_options_check_view(const struct schema_properties *p, struct fail *fail);
/* Sets the fields of o from its extensions. An absent or unreadable option has its default. */
void own_options_decode(struct table_options *o);
/* Returns the SCHEMA_HAS_… marks of the options that are stored in o. */
uint32_t own_options_marks(const struct table_options *o);
/* Appends a line "AND name = value" for each option of that place that is stored in t. */
void own_options_describe(const struct table *t, enum option_place place, struct buf *out);

#endif
