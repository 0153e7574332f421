/* What a node does when it fails on a shard's data file: it has damage that cannot be patched,
 * reading the file raises a signal, or a thread crashes or loops for ever while it writes to the
 * file.
 *
 * The node leaves a note in the shard's directory (storage/kv/kv.h) and stops. The next start
 * overwrites the pages that the disk could not read, and never reads the whole file. It sets the
 * file aside if it cannot be opened or is condemned, or if the node has failed on it twice in a
 * row. The shard then starts empty, and is rebuilding.
 *
 * A rebuilding shard takes writes and fails reads until repairs have brought back what it held
 * (server/repairer/rebuild.h). What the node keeps of itself (node_state.h) no other node has: with
 * that damaged the node does not start, and its file stays where it is. */
#ifndef SERVER_RUN_SHARD_FAULT_H
#define SERVER_RUN_SHARD_FAULT_H

#include "storage/store.h"

/* The shard number of the node's own state. */
enum { SHARD_OF_STATE = UINT16_MAX };

/* Installs the handler of such faults, for the whole process. */
void shard_fault_watch(void);
/* Lets those signals reach the calling thread. Unless loop_ms is 0, one piece of work on a file
 * that takes the thread between one and two times that much processor time ends the process. Time
 * spent waiting for the disk does not count. */
void shard_fault_watch_thread(int64_t loop_ms);
enum { SHARD_FAULT_LOOP_MS = 60 * 1000 };
/* Opens a shard's store as store_open() does. Before that, it acts on the notes of the last
 * process. */
err_t shard_fault_open(const struct store_options *o, struct store **out,
                       struct fail *fail) MUST_USE;

#endif
