/* What can be changed while a node runs: settings.def has the list, and says who changes it. */
#ifndef SERVER_SHARD_ADMIN_SETTINGS_H
#define SERVER_SHARD_ADMIN_SETTINGS_H

#include "server/shard/shard.h"

#include <jansson.h>

/* Returns what the node begins with, as ADMIN_SETTINGS takes it: an object, a new reference. */
json_t *settings_of_node(const struct node *n);
/* Tells the parts that settings were changed, and what system_views.settings is to show. */
void shard_show_settings(struct shard *s);
/* Frees what the shard was given instead of its node's settings. */
void shard_settings_free(struct shard *s);

#endif
