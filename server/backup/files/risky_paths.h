/* Recognizes directories in which a backup would not last. The paths are absolute, and need not
 * exist yet. */
#ifndef SERVER_BACKUP_FILES_RISKY_PATHS_H
#define SERVER_BACKUP_FILES_RISKY_PATHS_H

#include "cql/base/buf.h"

/* True in the temporary directories that systemd gives a service with PrivateTmp=yes. Nobody else
 * sees what is written there, and it is deleted when the service stops. */
bool path_is_in_private_tmp(const char *path);
/* True below that directory, unless another file system is mounted there. */
bool path_is_inside(const char *path, const char *directory);

#endif
