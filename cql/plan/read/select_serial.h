/* A SERIAL read is linearizable within one partition. A SELECT that names several therefore reads
 * them one after another, and select_command() names only the current one. */
#ifndef CQL_PLAN_READ_SELECT_SERIAL_H
#define CQL_PLAN_READ_SELECT_SERIAL_H

#include "cql/plan/read/select.h"

/* Narrows the command, which has several keys, to its first one. Returns ERR_INVALID where
 * Cassandra does: if the statement neither aggregates nor can need a second page. */
err_t select_serial_begin(struct select_run *r) MUST_USE;
/* Moves the command to the next partition, after the current one has been consumed. Returns false
 * if the page or the result is complete. */
bool select_serial_next(struct select_run *r);

#endif
