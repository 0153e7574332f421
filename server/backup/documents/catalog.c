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

/* An interrupted base is kept, so that its files are reused, until a later one is complete. A
 * complete one is kept until a later one serves all its keyspaces for all times that are kept. */
static bool replaces(const struct catalog_entry *later, const struct catalog_entry *e,
                     int64_t kept_ms)
{
    return e->state == BACKUP_INTERRUPTED ||
           (e->state == BACKUP_COMPLETE && later->head.finished_ms <= kept_ms - BASE_MARGIN_MS &&
            names_have_all(&e->head.left_out, &later->head.left_out));
}

const struct catalog_entry *catalog_expired_base(const struct catalog *c, const char *cluster_id,
                                                 int64_t kept_ms)
{
    catalog_for_each (e, c) {
        if (!e->head.is_base || strcmp(e->head.cluster.id, cluster_id) != 0)
            continue;
        /* A removal goes by the tag, and a crash may leave a record beside its manifest. */
        bool is_replaced = false, shares_tag = false;
        catalog_for_each (other, c) {
            is_replaced |=
                other > e && replaces(other, e, kept_ms) && catalog_is_base_of(other, cluster_id);
            shares_tag |= e->state != BACKUP_COMPLETE && other->state == BACKUP_COMPLETE &&
                          strcmp(other->tag, e->tag) == 0;
        }
        if (is_replaced && !shares_tag)
            return e;
    }
    return NULL;
}
