/* Cassandra's rows on their way to the replicas. A client's IMPORT and nodetool import both give a
 * shard pieces of SSTables (cql/sstable/piece.h), which it writes as it does those of a backup. */
#ifndef SERVER_COORD_IMPORT_H
#define SERVER_COORD_IMPORT_H

#include "cql/sstable/piece.h"
#include "server/coord/coord.h"

/* Sets the mutations and the count of o to those of a piece for the table, in o->arena. *rows has
 * what the user is to be told. Returns ERR_INVALID with a message that follows the name of the
 * piece's file. */
err_t import_convert(const struct table *t, struct bytes piece, struct coord_write_options *o,
                     struct piece_rows *rows, struct fail *fail) MUST_USE;

#endif
