/* What the files of the upkeep (upkeep.h) share. */
#ifndef STORAGE_VECTORS_UPKEEP_PRIV_H
#define STORAGE_VECTORS_UPKEEP_PRIV_H

#include "cql/base/prng.h"
#include "cql/data/row_batch.h"
#include "storage/vectors/tuning.h"
#include "storage/vectors/upkeep.h"

/* A generation, with what only the upkeep knows of it. */
struct kept_generation {
    struct vector_set *set;
    /* For the name of the next segment. */
    uint64_t serial;
    struct mono_us packed;
    /* A task that is under way has the segments from `first` to `last` as its inputs. */
    struct claim {
        const struct segment *first, *last;
    } claims[VECTOR_LANES];
    struct tuning tuning;
    /* What the tuning says now, and what the one on disk says. */
    struct tuned_kinds tuned, saved;
    /* How many rows have been drawn for its first measurements. */
    uint32_t draws;
    /* When the last measurement began; 0 once the pause behind it is known. */
    struct mono_us measure_began, measure_due;
    bool is_measuring;
    /* The searches so far when one was last measured, and about how many rows they have read in
     * vain because of stale entries. */
    uint64_t searches, wasted_rows;
};

struct kept_index {
    /* Of the upkeep's schema. */
    const struct index *index;
    /* Either may be NULL, but there is no successor without a current one. */
    struct kept_generation *current, *successor;
    struct mono_us refresh_due;
};

/* A file that is to be removed, when nobody else has its segment any more. */
struct trash {
    struct cache_name name;
    struct segment *segment; /* or NULL */
    struct uuid index_id;
    uint64_t order;
};

struct vector_upkeep {
    struct vector_policy policy;
    struct cache_directory directory;
    struct room *room;
    struct prng random;
    uint32_t shards;
    struct schema *schema;
    struct mono_us now;
    struct kept_index *indexes;
    size_t count;
    struct vector_state *state;
    uint64_t last_order;
    struct trash *trash;
    size_t trash_count;
    /* True if the start could not list or remove files. No generation is kept until all are
     * gone. */
    bool has_strays;
    struct lane {
        /* The index to look at first, so that all get their turn. */
        size_t next;
        /* OK, or why its last task has failed, and when it tries again. */
        err_t failure;
        struct mono_us retry;
    } lanes[VECTOR_LANES];
    struct buf news;
};

static inline struct generation *kept_generation(const struct kept_generation *k)
{
    return k->set->generation;
}

/* --- upkeep.c --- */

/* Keeps the vector indexes of a schema from now on. */
void upkeep_take_schema(struct vector_upkeep *u, struct schema *schema);
/* Makes a state of what is kept now. */
void upkeep_publish(struct vector_upkeep *u);
/* Takes over the reference to the set. */
struct kept_generation *kept_generation_new(struct vector_set *set);
void kept_generation_free(struct kept_generation *k);
/* Derives one kind of k->tuned from its samples. */
void upkeep_tune(struct kept_generation *k, enum search_kind kind);
/* Returns what an approximate search of that kind is to use. */
struct tuned upkeep_tuned(const struct vector_upkeep *u, const struct kept_generation *k,
                          enum search_kind kind);
/* True while rows are to be drawn and measured, because the tuning has too few samples. */
bool upkeep_needs_samples(const struct vector_upkeep *u, const struct kept_generation *k);
/* True if the row is left out of the generation's training. A search for one that is in it would
 * seem too easy. */
bool upkeep_is_held_out(const struct generation *g, struct bytes pk, struct bytes ck);
/* True if the entries have grown enough since the training to justify a refresh, should the lists
 * not fit them. */
bool upkeep_has_new_vectors(const struct generation *g);
/* Both return NULL if it is not kept any more. */
struct kept_index *upkeep_find_index(struct vector_upkeep *u, const struct generation *g);
struct kept_generation *upkeep_find(struct vector_upkeep *u, const struct generation *g);
/* Takes over the reference to the segment, which may be NULL. */
void upkeep_trash(struct vector_upkeep *u, const struct generation *g, struct cache_name name,
                  struct segment *segment);
/* Stops keeping a generation, which may be NULL, and has its files removed. */
void upkeep_retire(struct vector_upkeep *u, struct kept_generation **k);
/* Returns about how many vectors the rows have, rather more. */
uint64_t upkeep_vectors(struct generation_totals t);

/* --- files.c --- */

struct cache_name codebook_name(const struct generation *g);
struct cache_name tuning_name(const struct generation *g);
struct cache_name segment_name(const struct generation *g, uint64_t serial);
err_t generation_save(struct cache_directory *d, const struct generation *g) MUST_USE;

/* --- Tasks --- */

struct task_calls {
    /* Decides what follows a step or a read, and acts on the results at the end. Before the first
     * step or read, err is OK. */
    enum task_need (*next)(struct vector_task *t, err_t err);
    err_t (*step)(struct vector_task *t, int64_t budget_us, bool *done);
    /* Optional: takes the vector of a row that was read. */
    void (*take)(struct vector_task *t, struct bytes pk, struct bytes ck, struct bytes value);
    /* Optional: frees what the task has beyond the members below. */
    void (*free)(struct vector_task *t);
};

/* The first member of each task's struct. */
struct vector_task {
    const struct task_calls *calls;
    struct vector_upkeep *upkeep;
    enum vector_lane lane;
    /* References. The index is of the schema. Only a removal has no index and no generation. */
    struct schema *schema;
    const struct index *index;
    struct generation *generation;
    bool has_begun;
    /* What it reads next. */
    struct arena arena;
    struct row_batch batch;
    struct read_command command;
};

/* Returns a zeroed struct of so many bytes, with the members above set. */
void *task_new(struct vector_upkeep *u, const struct task_calls *calls, size_t bytes,
               const struct kept_index *x, struct generation *g);
/* Adds a row key (cql/data/nearest.h) to the batch. */
void task_add_row(struct vector_task *t, struct bytes key);
/* Notes how a task has ended that writes or removes files. */
void task_report(struct vector_task *t, err_t err);

/* Each returns NULL if no such task is due. */
struct vector_task *task_pack(struct vector_upkeep *u, struct kept_index *x,
                              struct kept_generation *k);
struct vector_task *task_merge(struct vector_upkeep *u, struct kept_index *x,
                               struct kept_generation *k);
struct vector_task *task_create(struct vector_upkeep *u, struct kept_index *x);
struct vector_task *task_refresh(struct vector_upkeep *u, struct kept_index *x,
                                 struct kept_generation *k);
struct vector_task *task_measure(struct vector_upkeep *u, struct kept_index *x,
                                 struct kept_generation *k);
struct vector_task *task_draw(struct vector_upkeep *u, struct kept_index *x,
                              struct kept_generation *k);
struct vector_task *task_save_tuning(struct vector_upkeep *u, struct kept_index *x,
                                     struct kept_generation *k);
struct vector_task *task_remove(struct vector_upkeep *u);
struct vector_task *task_remove_strays(struct vector_upkeep *u);

#endif
