/* See catalog.h. */
#include "server/backup/documents/catalog.h"

bool catalog_is_base_of(const struct catalog_entry *e, const char *cluster_id)
{
    return e->state == BACKUP_COMPLETE && e->head.is_base && cluster_id &&
           strcmp(e->head.cluster.id, cluster_id) == 0;
}

const struct catalog_entry *catalog_oldest_base(const struct catalog *c, const char *cluster_id)
{
    catalog_for_each (e, c) {
        if (catalog_is_base_of(e, cluster_id))
            return e;
    }
    return NULL;
}
