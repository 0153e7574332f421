/* A shard whose damaged file was set aside at the start (storage/store.h) gets back what it held,
 * without anyone's doing, whatever automatic repair is set to.
 *
 *   shard 0: what this node replicates ──VERB_REBUILD──▶ shards: which units of it were not
 *                                                        repaired with all replicas since then?
 *            a repair of each, in turn             ◀──── some
 *            that shard is as good as any other    ◀──── none: store_rebuilt()
 *
 * A repair leaves its record durably in every shard (repair/record.h), whoever began it: so what is
 * still missing is known after a restart, and `nodetool repair` and the scheduler help. Comparing
 * stored sums is enough, as those of an empty file are right. A unit with a replica that is down
 * waits; the others go on. Meanwhile the shard's reads and digests fail. It takes part in repairs
 * with what it has, which can only add to what others have. Its horizons come from its own records,
 * which were lost with the file, so it purges nothing that was not repaired anew.
 *
 * Holes that damaged pieces have left in a table (store_has_holes()) are closed in the same way,
 * once all units of that table are repaired; meanwhile only reads in them fail. That deletes the
 * table's hidden rows (storage/runs/run_losses.h). A repair leaves no record if one replica hides
 * rows where another one lacks rows (repair/session.c).
 *
 * What nobody else has a replica of stays lost: the node's log says so, and that shard fails reads
 * of such tables until somebody decides. */
#ifndef SERVER_REPAIRER_REBUILD_H
#define SERVER_REPAIRER_REBUILD_H

#include "server/shard/file_job.h"

struct shard;
struct repairer;
struct auto_repair_unit;
struct keyspace;
struct view;
struct table;

/* VERB_REBUILD, shard 0 → a shard. Without needs_reply, a shard → shard 0: it has new holes. */
struct message_rebuild {
    struct message head;
    /* What follows is of this schema. NULL: the question is only whether the shard is
     * rebuilding. */
    const struct schema *schema;
    const struct auto_repair_unit *units;
    size_t units_count;
    /* Tables of which no other node has a replica, at least of some range. */
    const struct table *const *alone;
    size_t alone_count;
    /* Reply: 1 for each unit that is missing, in the sender's memory, which is zeroed. */
    uint8_t *missing;
    size_t missing_count;
    /* Reply: true if the shard is still rebuilding. */
    bool rebuilding;
    /* For the shard that is asked, which needs its data file to end a rebuild. */
    struct file_job job;
};
/* Answers it, now or later, for the shard that is asked. */
void rebuild_answer(struct shard *s, struct message_rebuild *m);

/* Tells control (VERB_LACKS) what the shard lacks of what it had, unless that is *told, and notes
 * it there; and tells the log and shard 0 of new holes. */
void rebuild_tell(struct shard *s, uint8_t *told);

/* Appends the shard's part of the reply to REPAIR_DAMAGE (repair/wire.h). ERR_NOT_FOUND if t is
 * NULL. */
err_t rebuild_tell_damage(struct shard *s, const struct table *t, bool has_failed,
                          struct buf *out) MUST_USE;

/* Makes what asks, and adds it to the parts of a node's shard 0, behind r. */
void rebuilder_new(struct shard *s, struct repairer *r);

#endif
