/* Features: what only newer programs can read. Nodes of several versions are one cluster during an
 * upgrade, so each announces how many features its program knows (GOSSIP_FEATURES), and one comes
 * into force for all when a change first needs it: the entry FEATURES goes into the metadata log
 * before that change, and only if every member that is up knows the feature. Until then an upgrade
 * can be taken back. An older program cannot follow the log past the entry. */
#ifndef SERVER_CLUSTER_FEATURES_H
#define SERVER_CLUSTER_FEATURES_H

enum feature {
    FEATURE_NONE = 0, /* all that the first version knew */
#define X(name, number, text) FEATURE_##name = number,
#include "server/cluster/features.def"
#undef X
    FEATURES_END,
    FEATURES_KNOWN = FEATURES_END - 1, /* to this program */
    FEATURES_FLOOR = 67,               /* all that the previous release knows */
};

#endif
