/* What the files of the part `upkeep` share. upkeep.c lists the arguments and results of its
 * asks. */
#ifndef SERVER_PARTS_UPKEEP_PRIV_H
#define SERVER_PARTS_UPKEEP_PRIV_H

#include "repair/replica.h"
#include "server/backup/rows/backup.h"
#include "server/parts/upkeep.h"
#include "server/shard/shard.h"
#include "storage/jobs/copy_job.h"
#include "storage/jobs/restore.h"

/* Sends the rows of a snapshot's table to their replicas, one chunk at a time. */
struct snapshot_sending {
    uint64_t epoch; /* of the view that has decided is_needed */
    bool is_needed, is_out;
    struct backup_write write;
    struct message_admin message;
    uint64_t rows;
};

struct upkeep {
    struct part part;
    struct sender sender;
    struct shard *shard;
    struct message_queue asks; /* the first one is under way */
    size_t next;               /* of the ask's tables: the one under way, or to begin with */
    /* These copy, free the file that a copy has left, and drop damaged entries. */
    struct file_job copier, shedder, dropper;
    struct copy_job *copy; /* NULL: none is under way */
    struct fail *copy_fail;
    bool copy_is_given_up; /* atomic */
    /* When the copy is sent again, or while it is out, when its share is updated. */
    struct mono_us copy_due;
    /* How it has ended, while the file that it leaves is shed. */
    err_t copy_err;
    struct copy_result copy_result;
    /* The copy is a compaction that nobody asked for; the last such compaction has failed. */
    bool is_unasked, unasked_has_failed;
    struct arena arena;
    struct fail fail;
    /* Since when a quarter of the file is free; 0: it is not. */
    struct mono_us sparse_since;
    struct mono_us release_due;
    struct message_repair check; /* … */
    struct repair_ask check_ask;
    struct repair_range check_range;
    bool check_out;
    bool dropping; /* the damaged entries of the table that was checked: from drop_at on */
    struct tree_position drop_at;
    uint64_t dropped;
    /* Of a snapshot: NULL before its dumps. While they are made, each table has an item. */
    struct dump_item *dumps;
    size_t dumps_count;
    struct restore *restore;       /* … */
    struct schema *restore_schema; /* of the snapshot */
    uint64_t restore_seq;
    bool restore_full; /* the memtables were full */
    struct snapshot_sending sending;
};

static inline bool is_copying(const struct upkeep *u)
{
    return u->copy || file_job_is_out(&u->shedder);
}

static inline struct message_admin *ask_of(const struct upkeep *u)
{
    return container_of(u->asks.head, struct message_admin, head);
}

/* upkeep.c */
void upkeep_answer(struct upkeep *u, err_t err, uint64_t seq);
const struct table *upkeep_find_table(const struct schema *s, const char *name, struct fail *fail);

/* upkeep_copy.c */
void upkeep_copy_init(struct upkeep *u);
void upkeep_begin_copy(struct upkeep *u, struct copy_job *job, struct fail *fail);
void upkeep_begin_compact(struct upkeep *u);
/* Begins a compaction if a quarter of the file has been free for long, or the disk needs its
 * space. */
void upkeep_compact_unasked(struct upkeep *u);
/* Sends the copy's next step if that is due. */
void upkeep_follow_copy(struct upkeep *u);

/* upkeep_check.c */
void upkeep_begin_check(struct upkeep *u);
void upkeep_check_ended(struct upkeep *u, err_t err);
extern const struct file_job_calls upkeep_dropper_calls;

/* server/backup/rows/snapshot_rows.c */
/* Returns the table that the current ask copies or restores, or NULL if it does neither. */
const char *upkeep_snapshot_table(const struct upkeep *u);
/* The copier must be the writer of the data file. */
void upkeep_begin_table_copy(struct upkeep *u);
/* Notes the dumps, or the copy of a table, that have ended well. */
void upkeep_note_copy(struct upkeep *u, struct copy_result result);
void upkeep_restore_some(struct upkeep *u);
void upkeep_chunk_sent(struct upkeep *u, err_t err);
void upkeep_admin_keep(struct shard *s, struct message_admin *m);
void upkeep_admin_holds(struct shard *s, struct message_admin *m);

#endif
