/* The password with which a node makes the cluster's first superuser. */
#ifndef SERVER_CONFIG_SUPERUSER_FILE_H
#define SERVER_CONFIG_SUPERUSER_FILE_H

#include "server/config/config.h"

/* Reads the one that is configured. Else it is "cassandra", as in Cassandra, where only this
 * machine can connect, and elsewhere one that is drawn and kept in DIR/superuser.password (0600).
 * */
err_t superuser_file_password(const struct config *c, const char *directory, struct arena *a,
                              struct bytes *out, struct fail *fail) MUST_USE;

#endif
