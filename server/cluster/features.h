/* Features: formats and protocols that older programs cannot read. Each node announces how many its
 * program knows (GOSSIP_FEATURES). The entry FEATURES of the metadata log brings them into force
 * once all members know them and none holds them back. Until then an upgrade can be rolled back.
 *
 * A rolling upgrade spans one release, so code assumes all features that the previous release
 * knows. A node whose cluster lacks some brings them into force before it touches its data: see
 * server/control/control_floor.c. */
#ifndef SERVER_CLUSTER_FEATURES_H
#define SERVER_CLUSTER_FEATURES_H

#include <stddef.h>
#include <stdint.h>

enum feature {
    FEATURE_NONE = 0, /* all that the first version knew */
#define X(name, number, ...) FEATURE_##name = number,
#include "server/cluster/features.def"
#undef X
};

/* clang-format off */
/* Each row multiplies the number before it by 0, so these are the numbers of the last rows. */
enum {
    /* All that the previous release knows. */
    FEATURES_FLOOR = 0
#define X(number, commit, last_feature, ...) * 0 + last_feature
#include "server/cluster/releases.def"
#undef X
    ,
    FEATURES_LISTED = 0
#define X(name, number, ...) * 0 + number
#include "server/cluster/features.def"
#undef X
    ,
    /* All that this program knows. */
    FEATURES_KNOWN = FEATURES_LISTED > FEATURES_FLOOR ? FEATURES_LISTED : FEATURES_FLOOR,
};
/* clang-format on */

/* Returns the number of the last release that knows at most so many features. */
static inline const char *features_release(uint32_t known)
{
    const char *last = NULL;
#define X(number, commit, last_feature, ...) last = last_feature < known + 1 ? number : last;
#include "server/cluster/releases.def"
#undef X
    return last;
}

/* Returns the newest version of shard files that a feature in force allows, or 0. */
static inline uint32_t features_file_version(uint32_t in_force)
{
    uint32_t newest = 0;
#define X(name, number, marks, version, ...) \
    newest = version && number <= in_force ? version : newest;
#include "server/cluster/features.def"
#undef X
    return newest;
}

#endif
