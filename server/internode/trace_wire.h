/* What a node notes of a traced request of a peer, as it goes back with the answer:
 *
 *   notes = count u8, each: step u8 (its place in server/message/steps.def), endpoint be16,
 *   microseconds since the request came varint, a varint, b varint
 *
 * The last one is the answer's own: it says how long the request was there. Clocks of two nodes are
 * not compared: the asker counts back from when the answer came, as if all of the way had been on
 * the way out. */
#ifndef SERVER_INTERNODE_TRACE_WIRE_H
#define SERVER_INTERNODE_TRACE_WIRE_H

#include "cql/base/buf.h"
#include "server/message/message.h"

/* Makes the notes of a request that came then, from that member. They lie in the arena, which must
 * outlive the message. Returns NULL for verbs other than WRITE, READ and SCAN, which have none. */
struct message_trace *trace_wire_begin(struct arena *a, uint8_t verb, struct mono_us came,
                                       member_number from);
/* Appends the notes t, of which there is at least one, to the answer that leaves now. taken_by is
 * the endpoint that gave the answer, lane the one that sends it to the member `from`. Notes of a
 * third node, which this one wrote to for the asker, are passed on as they are. */
void trace_wire_put(struct buf *out, struct message_trace *t, struct mono_us now, uint16_t lane,
                    uint16_t taken_by, member_number from);
/* Takes the notes of that node off c, and adds them to t, which may be NULL. False if they are
 * malformed. */
bool trace_wire_get(struct cur *c, struct message_trace *t, struct mono_us now,
                    member_number node) MUST_USE;

#endif
