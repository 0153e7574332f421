/* Reports: what an answer is worth. A request whose custom payload has the key `report` gets JSON
 * under that key, with an error too; so does one that was answered by a sloppy quorum, unasked:
 *
 *   asked         the consistency level
 *   rule          "strict": so many replicas as the level says have answered; "sloppy": fewer
 *                 (server/coord/sloppy.c)
 *   answers       who answered: node, what it gave (rows, digest, ack, or an error), after how many
 *                 microseconds; count: how often, if more than once
 *   pending       who was asked and has not answered yet
 *   down          replicas of the key that this node believes down
 *   kept          the nodes for which the write is kept as a hint, stored or about to be
 *   stand_ins     of a sloppy write: which other node has stored it, for which replica
 *   repaired      how many replicas a read has mended
 *   lost          true: a replica had something newer than the write
 *   contains      of a read: the weakest level whose acknowledged writes are all in the answer;
 *                 null: of none, or the read was sloppy
 *   levelled_to   of a read of one key: nothing older is missing, as a repair with all replicas
 *                 froze then; null: there was none
 *   likely_to     of a read: nothing older should be missing; null: a replica was behind
 *
 * What is sent is found in the queue of the turn, and what comes back is noted on its way to the
 * coordinator: requests without a report pay nothing. */
#ifndef SERVER_EXECUTE_REPORT_H
#define SERVER_EXECUTE_REPORT_H

#include "server/execute/execute_priv.h"

/* Notes what r has sent in this turn. */
void report_sent(struct request *r);
/* Notes a message of r that is back. */
void report_take(struct request *r, const struct message *m);
/* Says which partition r is about; a request that is about several has none. */
void report_key(struct request *r, const struct table *t, struct token token);
/* Makes the report's text: r->told_report. */
void report_answer(struct request *r);

/* Where r's read is to note whose data its answer is made of; NULL: there is no report. */
struct coord_sources *report_sources(struct request *r);

/* Of a table with sloppy_quorum, before something is sent: begins a report where r may be answered
 * sloppily. */
void report_expect_sloppy(struct request *r);
/* Warns r's client of a sloppy answer, before it is given: who keeps the write, or who is down that
 * may have what the answer lacks. */
void report_sloppy(struct request *r);

#endif
