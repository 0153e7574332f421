/* The schema: read at both sides, and made at TO. Waits for its answers. */
#ifndef TOOLS_MIGRATE_SCHEMA_H
#define TOOLS_MIGRATE_SCHEMA_H

#include "tools/migrate/server.h"
#include "tools/migrate/table.h"

struct schema_table {
    struct table table; /* as FROM has it */
    uint8_t id[16];     /* TO's: another one after it was dropped and made again */
};

struct found;

/* Both sides, each with a connection; of SSTables only TO. */
struct schema {
    const struct migrate_options *options;
    const struct server *servers[SIDES];
    struct net *net;
    struct net_connection *connections[SIDES];
    struct arena *arena;       /* of all that is returned */
    struct bytes hosts[SIDES]; /* as in struct state */
    struct bytes *keyspaces;
    uint32_t keyspaces_count;
    /* Of SSTables: the map of each keyspace as the files have it, or NULL. Else FROM is asked. */
    const char **replications;
    struct schema_table *tables;
    uint32_t tables_count;
    uint32_t refused;        /* what TO cannot take; each was named on standard error */
    bool lacks_rows;         /* a whole table is among that */
    unsigned legacy_changes; /* those of legacy.h that the user has been told about */
};

/* True of a keyspace that servers make themselves. */
bool schema_is_of_the_server(struct bytes keyspace);
/* Connects to the first host of TO that is up and announces `option` in SUPPORTED. `what` is what
 * it would import. */
err_t schema_connect_for_import(struct schema *s, const char *option, const char *what,
                                struct fail *fail) MUST_USE;
/* Refuses clusters that cannot be copied between: of another partitioner, or one and the same.
 * Sets `hosts`. */
err_t schema_check_servers(struct schema *s, struct fail *fail) MUST_USE;
/* Finds the keyspaces to copy: those that were named, which must be there, or all of the users'. */
err_t schema_find_keyspaces(struct schema *s, struct fail *fail) MUST_USE;
/* Makes at TO what is not there, and names what TO refuses. */
err_t schema_copy(struct schema *s, struct fail *fail) MUST_USE;
/* The tables that both sides have; names those that cannot be copied. */
err_t schema_find_tables(struct schema *s, struct fail *fail) MUST_USE;
/* In place of these, for SSTables: makes at TO what is not there, names what TO refuses or lacks,
 * and notes in the tables what TO has. */
err_t schema_make_found(struct schema *s, const struct found *f, struct fail *fail) MUST_USE;
/* Returns an error if something was refused, and rows are not to be copied all the same. */
err_t schema_check_refused(const struct schema *s, struct fail *fail) MUST_USE;

#endif
