/* What clients are told of requests that have failed: the kind of error, its numbers, which
 * replicas failed and why, in Cassandra's words. Whatever fills in a struct fail for a failed
 * request is in outcome.c. Each function returns the error that it has filled in; fail may be NULL
 * where only that is wanted. */
#ifndef SERVER_COORD_OUTCOME_H
#define SERVER_COORD_OUTCOME_H

#include "server/coord/replicas.h"

/* True if a replica that fails so may only have been late, or gone. */
bool outcome_is_silence(err_t err);
/* Too few replicas are up for the level. dc: the one whose quorum is short, of EACH_QUORUM; else
 * null. `fail` names the keyspace, because a batch or a transaction may have several. */
err_t outcome_unavailable(uint16_t cl, const struct keyspace *ks, struct bytes dc, int32_t required,
                          int32_t alive, struct fail *fail) MUST_USE;
/* Time is up, and no replica has answered. write_type: "SIMPLE", "BATCH", … of a write; NULL of a
 * read. */
err_t outcome_silence(uint16_t cl, const char *write_type, struct fail *fail) MUST_USE;
/* One shard has ended a request with err. An error of its storage becomes what a client is told
 * when a replica fails; any other one, and one that fail has words for, is returned as it is.
 * coord_read_err() and coord_write_err() have done this. table: what was read, or NULL. */
err_t outcome_of_shard(const struct coord_env *e, uint16_t cl, const char *write_type,
                       const struct table *table, err_t err, struct fail *fail) MUST_USE;
/* These of the replicas have answered with err, and the others are too few for the level. */
err_t outcome_of_replicas(uint16_t cl, const char *write_type, const struct replicas *all,
                          uint32_t failed, err_t err, struct fail *fail) MUST_USE;
/* The table was dropped or truncated while a request for it was under way. */
err_t outcome_table_is_gone(bool is_write, struct fail *fail) MUST_USE;
/* A read cannot go on where other nodes have its rows now. */
err_t outcome_placement_changed(struct fail *fail) MUST_USE;

#endif
