/* What the threads of a node share of its vector indexes.
 *
 * A *generation* is one complete index of a column: a codebook, segments, and a tail for each
 * shard. It never changes its codebook, and never loses an entry. To adapt to new data or to drop
 * stale entries, the node builds a successor from the rows. Writes go to both until that is ready.
 *
 * A *set* is a generation's segments at one moment, with the places at which the tails continue
 * them. It therefore has every entry, however old it is. A *state* has the sets of all generations.
 * Both are immutable. Only the upkeep (upkeep.h) makes them, and it links each state to the next,
 * so that any thread can advance to the newest without a lock. */
#ifndef STORAGE_VECTORS_GENERATION_H
#define STORAGE_VECTORS_GENERATION_H

#include "cql/data/nearest.h"
#include "cql/schema/index.h"
#include "storage/vectors/segment.h"

/* What a shard says about its part of a generation. */
enum {
    /* Every row of the shard has its entries. */
    SHARD_IS_COMPLETE = 1,
    /* That would still be so after a crash. */
    SHARD_IS_DURABLE = 2,
    /* It is complete, and the shard has lost no rows of the table. */
    SHARD_IS_SEARCHABLE = 4,
    SHARD_WANTS_SUCCESSOR = 8,
};

struct generation_shard {
    /* Stored with release, after the entries of which it tells. */
    atomic_uint flags;
    /* The end of its tail, as in struct tail_place; about how many rows it has of the table; and
     * how many searches it has served. */
    _Atomic uint64_t entries, bytes, rows, searches;
    uint8_t padding[24]; /* each has a cache line of its own */
};

/* Searches are sampled, and their recall is reported, by their kinds (search_kinds.def). */
enum search_kind {
#define X(name, text) SEARCH_##name,
#include "storage/vectors/search_kinds.def"
#undef X
    SEARCH_KINDS
};
const char *search_kind_text(enum search_kind kind);

/* A search with which the upkeep is to measure the recall. */
struct offered {
    enum search_kind kind;
    struct nearest question; /* in the arena */
    struct arena arena;
};
/* Copies the question. */
struct offered *offered_new(enum search_kind kind, const struct nearest *question);
/* Makes the search for a stored vector, whose value must fit the space. */
struct offered *offered_of_row(const struct vector_space *space, struct bytes value);
/* o may be NULL. */
void offered_free(struct offered *o);

struct generation {
    atomic_uint refs;
    /* Random. It names the files, and is the seed of the codebook. */
    uint64_t id;
    /* A successor has a higher one. */
    uint64_t order;
    /* Of the index's table of entries. */
    struct uuid index_id;
    uint64_t incarnation;
    /* About how many vectors there were when the codebook was trained. */
    uint64_t trained;
    struct codebook book;
    /* The index's option; 1 for an exact index. */
    float recall;

    /* The upkeep sets these. For each kind, the members of struct search_effort. */
    _Atomic float reaches[SEARCH_KINDS];
    atomic_uint lists_scanned[SEARCH_KINDS];
    /* The kind with the least recall, that recall, and on how many neighbors it was measured. */
    atomic_uint worst_kind, measured_neighbors;
    _Atomic float measured_recall;
    /* A shard offers one in so many of its writes; 0: none. */
    _Atomic uint64_t offer_period;
    /* A bit for each kind of which a client's search is to be offered. */
    atomic_uint wanted_kinds;
    atomic_bool is_retired;
    /* The files of all earlier generations are gone. */
    atomic_bool is_alone;

    /* Any thread sets these. A broken generation is discarded. */
    atomic_bool is_broken;
    struct offered *_Atomic offered;

    uint32_t shards_count;
    struct generation_shard shards[];
};

/* Makes one without a codebook. */
struct generation *generation_new(const struct index *x, uint64_t id, uint32_t shards);
struct generation *generation_ref(struct generation *g);
void generation_unref(struct generation *g);
static inline bool generation_is_of(const struct generation *g, const struct table *entries)
{
    return uuid_equal(&g->index_id, &entries->id) && g->incarnation == entries->incarnation;
}
/* The shards' flags combined with AND and with OR, and the sums of their numbers. */
struct generation_totals {
    uint32_t all, any;
    uint64_t entries, bytes, rows, searches;
};
struct generation_totals generation_totals(const struct generation *g);
/* Takes over the search, and drops it if another one is waiting. */
void generation_offer(struct generation *g, struct offered *o);

struct vector_set {
    atomic_uint refs;
    struct generation *generation;
    /* The oldest first. */
    struct segment **segments;
    size_t segments_count;
    struct tail_place tails[];
};
/* Takes references to all that it is given. There is a tail for each shard. */
struct vector_set *vector_set_new(struct generation *g, struct segment *const *segments,
                                  size_t count, const struct tail_place *tails);
/* Makes a set whose tails are empty. */
struct vector_set *vector_set_of_segments(struct generation *g, struct segment *const *segments,
                                          size_t count);
struct vector_set *vector_set_ref(struct vector_set *s);
/* s may be NULL. */
void vector_set_unref(struct vector_set *s);
/* Returns what the segments cover of a shard. */
struct coverage vector_set_coverage(const struct vector_set *s, uint32_t shard);

struct vector_state {
    atomic_uint refs;
    struct vector_state *_Atomic next;
    /* The most bytes that the tails of a shard may have. */
    uint64_t tail_bytes_max;
    /* OK, or why no generation can be made at present. */
    err_t failure;
    size_t count;
    /* `current` is searched. `successor` is NULL, or is being built. */
    struct vector_sets {
        struct vector_set *current, *successor;
    } indexes[];
};
struct vector_state *vector_state_ref(struct vector_state *s);
/* s may be NULL. */
void vector_state_unref(struct vector_state *s);
/* Moves a reference to the newest state. Returns false if it was there already. */
bool vector_state_advance(struct vector_state **s);
/* Returns the sets of the index with that table of entries; both are NULL if it has none. */
struct vector_sets vector_state_find(const struct vector_state *s, const struct table *entries);

#endif
