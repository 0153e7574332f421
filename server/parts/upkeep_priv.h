/* What the files of the part `upkeep` share. upkeep.c lists the arguments and results of its
 * asks. */
#ifndef SERVER_PARTS_UPKEEP_PRIV_H
#define SERVER_PARTS_UPKEEP_PRIV_H

#include "repair/replica.h"
#include "server/parts/upkeep.h"
#include "server/shard/shard.h"
#include "storage/jobs/copy_job.h"
#include "storage/jobs/restore.h"

struct upkeep {
    struct part part;
    struct sender sender;
    struct shard *shard;
    struct message_queue asks; /* the first one is under way */
    bool begun, drained;
    size_t next;              /* of the ask's tables: the one under way, or to begin with */
    struct message_copy copy; /* … */
    bool copy_out;
    /* The copy has had all once, and counts in file_jobs; no other job ran when its last step was
     * sent; the next is sent then. */
    bool copy_ends, copy_is_alone;
    struct mono_us copy_due;
    /* How it has ended, while the file that it leaves is shed. */
    err_t copy_err;
    struct copy_result copy_result;
    /* The copy is a compaction that nobody asked for. */
    bool is_unasked;
    struct arena arena;
    struct fail fail;
    /* Since when the file is mostly free; 0: it is not. */
    struct mono_us sparse_since;
    struct mono_us release_due;
    struct message_repair check; /* … */
    struct repair_ask check_ask;
    struct repair_range check_range;
    bool check_out;
    bool dropping; /* the damaged entries of the table that was checked: from drop_at on */
    struct tree_position drop_at;
    uint64_t dropped;
    struct restore *restore; /* … */
    uint64_t restore_seq;
    bool restore_full; /* the memtables were full */
};

static inline bool is_copying(const struct upkeep *u)
{
    return u->copy.job || u->copy_out;
}

static inline struct message_admin *ask_of(const struct upkeep *u)
{
    return container_of(u->asks.head, struct message_admin, head);
}

static inline const char *text(const json_t *o, const char *key)
{
    return json_string_value(json_object_get(o, key));
}

/* upkeep.c */
void upkeep_answer(struct upkeep *u, err_t err, uint64_t seq);
const struct table *upkeep_find_table(const struct schema *s, const char *name, struct fail *fail);

/* upkeep_copy.c */
void upkeep_begin_copy(struct upkeep *u, struct copy_job *job, struct fail *fail);
void upkeep_begin_compact(struct upkeep *u);
/* Begins a compaction if the file has been mostly free for long. */
void upkeep_compact_unasked(struct upkeep *u);
/* Sends the copy's next step if that is due. */
void upkeep_follow_copy(struct upkeep *u);
void upkeep_copy_returned(struct upkeep *u, err_t err);

/* upkeep_check.c */
void upkeep_begin_check(struct upkeep *u);
void upkeep_check_ended(struct upkeep *u, err_t err);
void upkeep_drop_some(struct upkeep *u);

/* server/backup/rows/snapshot_rows.c */
void upkeep_begin_table_copy(struct upkeep *u);
void upkeep_restore_some(struct upkeep *u);
void upkeep_admin_keep(struct shard *s, struct message_admin *m);
void upkeep_admin_holds(struct shard *s, struct message_admin *m);

#endif
