/* The reads that a write needs before its mutations can be built: the lists that it changes by
 * index or value, and the rows for the images of a change log. Each read is of one partition, and
 * is kept whole. Up to PRIOR_READS_AT_ONCE run concurrently, so that a batch does not pay a round
 * trip for each of its partitions.
 *
 * These functions keep the request's `reads_out` up to date. They never answer or end it. */
#ifndef SERVER_EXECUTE_PRIOR_READS_H
#define SERVER_EXECUTE_PRIOR_READS_H

#include "server/execute/request.h"

enum { PRIOR_READS_AT_ONCE = 16 };

/* True if the request has begun its reads, and all of them have been answered. */
bool prior_reads_are_answered(const struct request *r);
/* Begins as many reads as may run. Is called again whenever one has made progress. */
err_t prior_reads_send(struct request *r) MUST_USE;
/* Takes the reply to one of the reads. Returns the read's error, if it has now failed. */
err_t prior_reads_reply(struct request *r, struct message *m) MUST_USE;
/* Lets slow reads ask further replicas. Returns the error of a read that has now failed. */
err_t prior_reads_tick(struct request *r) MUST_USE;
/* Gives up the reads that are running. Their replies are still awaited. */
void prior_reads_cancel(struct request *r);

#endif
