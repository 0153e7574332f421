/* Recognizes the temporary directories that systemd gives a service with PrivateTmp=yes. Nobody
 * else sees what is written there, and it is deleted when the service stops. */
#ifndef SERVER_BACKUP_FILES_PRIVATE_TMP_H
#define SERVER_BACKUP_FILES_PRIVATE_TMP_H

#include "cql/base/buf.h"

/* True if the absolute path, which need not exist yet, is in such a directory. */
bool private_tmp_holds(const char *path);

#endif
