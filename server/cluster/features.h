/* Features: formats and protocols that older programs cannot read. Each node announces how many its
 * program knows (GOSSIP_FEATURES). The entry FEATURES of the metadata log brings them into force
 * once all members know them and none holds them back. Until then an upgrade can be rolled back.
 *
 * A rolling upgrade spans one release, so code assumes all features that the previous release
 * knows. A node whose cluster lacks some brings them into force before it touches its data: see
 * server/control/control_floor.c. */
#ifndef SERVER_CLUSTER_FEATURES_H
#define SERVER_CLUSTER_FEATURES_H

#include <stdint.h>

enum feature {
    FEATURE_NONE = 0, /* all that the first version knew */
#define X(name, number, ...) FEATURE_##name = number,
#include "server/cluster/features.def"
#undef X
    FEATURES_END,
    FEATURES_KNOWN = FEATURES_END - 1, /* to this program */
    FEATURES_FLOOR = 67,               /* all that the previous release knows */
};

/* The commit of that release. */
#define FEATURES_FLOOR_RELEASE "e874b9a8"

/* Returns the newest version of shard files that may be written with so many features in force. */
static inline uint32_t features_file_version(uint32_t in_force)
{
    uint32_t newest = 0;
#define X(name, number, marks, version, ...)                         \
    if ((number <= FEATURES_FLOOR || number <= in_force) && version) \
        newest = version;
#include "server/cluster/features.def"
#undef X
    return newest;
}

#endif
