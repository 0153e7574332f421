/* The time zones of this machine, for cql/types/zone.h: its own one, from TZ or else
 * /etc/localtime, is read at start; others when a statement first names them, and kept. They are
 * the compiled files of the tz database in $TZDIR or /usr/share/zoneinfo. An alias that has no
 * file of its own is looked up in tzdata.zi there. */
#ifndef SERVER_RUN_ZONE_FILES_H
#define SERVER_RUN_ZONE_FILES_H

#include "cql/types/zone.h"

/* What the environment says; NULL where it says nothing. */
struct zone_places {
    const char *tz;        /* $TZ: "Europe/Paris", ":Europe/Paris", a path, or a POSIX rule */
    const char *directory; /* $TZDIR */
    const char *localtime; /* "/etc/localtime" */
};

/* Sets *out to the zones of these places, for as long as the process lives. ERR_CONFIG: they name a
 * local zone that cannot be read. With UTC in its place, this node would store other times than the
 * nodes that know it. */
err_t zone_files_open(const struct zone_places *places, const struct zones **out,
                      struct fail *fail) MUST_USE;
/* The same for the places of the environment. */
err_t zone_files_of_machine(const struct zones **out, struct fail *fail) MUST_USE;

#endif
