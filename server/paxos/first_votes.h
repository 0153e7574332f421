/* Follows up a shard's first vote in a reserved table of rounds (cql/schema/rounds.h). No request
 * waits for this. The shard holds back its purges in the keyspace at once, and asks the metadata
 * log to record that the table is in use, until that succeeds. See "The first votes" in
 * README.md. */
#ifndef SERVER_PAXOS_FIRST_VOTES_H
#define SERVER_PAXOS_FIRST_VOTES_H

struct shard;
struct table;

/* Makes the part and adds it to the shard, which owns it. It notes the votes that are stored. */
struct first_votes *first_votes_new(struct shard *s);
/* Is called before a vote or its rows are written. Does nothing unless `rounds` is reserved. */
void first_votes_note(struct first_votes *f, const struct table *rounds);

#endif
