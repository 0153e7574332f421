/* The mode of tombstone_gc, and what follows from it. Code asks gc_traits() instead of comparing
 * modes, so that a new row of gc_modes.def needs no other change. */
#ifndef CQL_SCHEMA_GC_MODE_H
#define CQL_SCHEMA_GC_MODE_H

#include <stdbool.h>

enum tombstone_gc_mode {
#define X(name, stored, ...) TOMBSTONE_GC_##name = stored,
#include "cql/schema/gc_modes.def"
#undef X
    TOMBSTONE_GC_MODES_END
};

struct gc_traits {
    const char *word;
    /* What moves the horizon. If nothing does, no tombstone is ever purged. */
    enum { GC_FOLLOWS_REPAIR, GC_FOLLOWS_CLOCK, GC_FOLLOWS_NOTHING } follows;
    /* A tombstone stays for gc_grace_seconds at least. */
    bool has_grace;
    /* Every value needs a TTL within a limit: see expiry.h. */
    bool limits_ttl;
};
extern const struct gc_traits gc_modes[TOMBSTONE_GC_MODES_END];

#endif
