/* How a partition key appears outside CQL: in the server log, and in answers of the admin
 * interface.
 *
 * A key is data. It is shown only to a reader who may select from the table, and never if it is
 * masked, because logs and reports are passed on. The keys of hidden tables are made of other
 * tables' values, so they are not shown either. In those cases the token names the partition. */
#ifndef SERVER_SHARD_SHOWN_KEY_H
#define SERVER_SHARD_SHOWN_KEY_H

#include "server/shard/admin_call.h"
#include "server/shard/shard.h"

/* Returns the key as nodetool takes it, with colons between its parts and without control
 * characters. Returns no bytes if it may not be shown, or is not UTF-8. The reader is the id of a
 * role, ROLE_OWNER for the server log and the admin token, or ROLE_NOBODY without a login. */
struct bytes shown_key(const struct shard *s, uint32_t reader, const struct table *t,
                       struct bytes pk, struct arena *a);
/* Does the same, and appends the values of a clustering key, which may be empty. */
struct bytes shown_row(const struct shard *s, uint32_t reader, const struct table *t,
                       struct bytes pk, struct bytes ck, struct arena *a);
/* Returns shown_key() or "token(N)", for the reader in the question's argument "reader". */
json_t *shown_key_json(const struct shard *s, struct message_admin *question, const struct table *t,
                       struct bytes pk, struct token token);

#endif
