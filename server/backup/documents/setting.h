/* The setting of a continuous backup, which is stored in the metadata log. */
#ifndef SERVER_BACKUP_DOCUMENTS_SETTING_H
#define SERVER_BACKUP_DOCUMENTS_SETTING_H

#include "server/backup/documents/manifest.h"

struct backup_setting {
    /* The id and its time stay the same as long as the location and the key file do. */
    const char *id;
    int64_t since_ms;
    const char *cluster_id, *location;
    const char *key_file; /* NULL: the backups are not encrypted */
    const char *key_id;
    enum consistency cl;
    int64_t keep_s, base_interval_s;
    /* True if a base is also due when the logs since the last one are half as large as that. */
    bool by_volume;
};

codec_members backup_setting_members;

#endif
