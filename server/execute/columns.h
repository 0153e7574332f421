/* Result columns and bind variables as bytes, in the native protocol's notation (section 4.2.5.2 of
 * its specification). The metadata id of a prepared statement is a digest of them, and a node that
 * has judged another node's conditional update sends them with the verdict. */
#ifndef SERVER_EXECUTE_COLUMNS_H
#define SERVER_EXECUTE_COLUMNS_H

#include "cql/plan/statement.h"
#include "cql/wire/notation.h"

/* True if there are columns, and all are of one table. columns_put() then names it only once. */
bool columns_share_table(const struct column_spec *specs, uint16_t count);
void columns_put(struct buf *out, const struct column_spec *specs, uint16_t count, uint8_t version);

#endif
