/* The upkeep of a node's vector indexes. It makes and replaces generations (generation.h), packs
 * their tails into segments, merges these, measures the recall, and removes files.
 *
 * It does all work in *tasks*, which its driver runs:
 *
 *   vector_task_begin() ──▶ vector_task_next() ──▶ TASK_HAS_ENDED
 *                              ▲        ├──▶ TASK_WORKS: vector_task_step() until it is done
 *                              └────────┴──▶ TASK_READS: vector_task_take_rows() of its command
 *
 * One thread calls everything but vector_task_step(). */
#ifndef STORAGE_VECTORS_UPKEEP_H
#define STORAGE_VECTORS_UPKEEP_H

#include "storage/store.h"
#include "storage/vectors/generation.h"

/* Tests use smaller numbers than vector_policy_default() does. */
struct vector_policy {
    /* A tail of so many entries is packed, and one of an eighth as many after a second. */
    uint64_t pack_entries;
    /* The first codebook is trained when there are so many entries. */
    uint64_t train_entries;
    /* An index of fewer vectors is searched exactly. */
    uint64_t exact_vectors;
    /* So many measured searches tune an index. At most TUNING_SAMPLES. */
    uint32_t samples;
    /* A refresh that found the index no larger delays one for further writes by so long. */
    int64_t refresh_pause_us;
    /* For the sample of a training, and as much again for the tails of an index. */
    size_t memory_bytes;
};
struct vector_policy vector_policy_default(size_t memory_bytes);

struct vector_options {
    struct vector_policy policy;
    struct disk *disk;
    /* It is made when the first file is written. The name is copied. */
    const char *directory;
    struct room *room; /* or NULL */
    uint64_t seed;     /* random */
};

struct vector_upkeep;
/* Opens the indexes that are complete on disk, removes all other files, and connects the stores.
 * These have the schema, and have not replayed the commit log yet. */
struct vector_upkeep *vector_upkeep_open(const struct vector_options *o, struct schema *schema,
                                         struct store *const *stores, uint32_t count);
/* Call this after the replay. It discards an index that covers records which the log has lost. */
void vector_upkeep_replayed(struct vector_upkeep *u, struct store *const *stores);
/* No task may be under way, and the stores must be closed. u may be NULL. */
void vector_upkeep_free(struct vector_upkeep *u);

/* Takes note of the schema and of what the shards have published. Call it a few times a second, and
 * before beginning tasks. Returns true if it should be called again within milliseconds. */
bool vector_upkeep_look(struct vector_upkeep *u, struct schema *schema, struct mono_us now);
/* Returns the memory of all codebooks and tails. */
size_t vector_upkeep_bytes(const struct vector_upkeep *u);
/* Returns a line for the server log, or an empty buffer. The caller frees it. */
struct buf vector_upkeep_take_news(struct vector_upkeep *u);

/* Each lane has one task at a time, so that a long task does not hold up a short one. */
enum vector_lane { LANE_PACK, LANE_MERGE, LANE_STUDY, VECTOR_LANES };
enum task_need { TASK_WORKS, TASK_READS, TASK_HAS_ENDED };

struct vector_task;
/* Returns NULL if nothing is due. */
struct vector_task *vector_task_begin(struct vector_upkeep *u, enum vector_lane lane);
/* err: the result of the task's last step or read; OK at first. ERR_CANCELLED ends it. The task is
 * freed when it has ended. */
enum task_need vector_task_next(struct vector_task *t, err_t err);
/* Works for about so long, on any thread. */
err_t vector_task_step(struct vector_task *t, int64_t budget_us, bool *done) MUST_USE;
/* Returns a read of keys, which this node's shards are to answer. */
const struct read_command *vector_task_command(struct vector_task *t, int64_t now_s);
err_t vector_task_take_rows(struct vector_task *t, struct bytes result) MUST_USE;

#endif
