/* A *segment* is an immutable file with codes and the keys of their rows, sorted by list. It covers
 * a range of entry numbers (tail.h) of each shard. Any thread may read it. */
#ifndef STORAGE_VECTORS_SEGMENT_H
#define STORAGE_VECTORS_SEGMENT_H

#include "cql/data/token.h"
#include "storage/vectors/cache_file.h"
#include "storage/vectors/tail.h"

/* The entries of one shard: from <= number < to. seq is the highest tail_entry.seq of these and all
 * earlier ones. */
struct coverage {
    uint64_t from, to, seq;
};

/* The number of a list's first code, and the offset of the block that has it. */
struct list_start {
    uint64_t code, offset;
};

/* A Bloom filter of the tokens of a list's rows. Each word is complete by itself, and is 0 while
 * the filter is unknown. */
enum { TOKEN_FILTER_WORDS = 8 };
struct token_filter {
    uint64_t words[TOKEN_FILTER_WORDS];
};
void token_filter_add(struct token_filter *f, struct token token);

struct segment {
    atomic_uint refs;
    struct cache_file file;
    uint32_t width, lists;
    /* One for each list, and one for the end. */
    struct list_start *starts;
    struct coverage *shards;
    /* The words of a token_filter for each list, or NULL. Searches make them, only in memory. */
    _Atomic uint64_t *_Atomic filters;
};

/* On success, the caller has the only reference. */
err_t segment_open(struct cache_directory *d, const struct cache_name *name,
                   const struct codebook *b, uint32_t shards, struct segment **out) MUST_USE;
struct segment *segment_ref(struct segment *s);
/* s may be NULL. */
void segment_unref(struct segment *s);
static inline uint64_t segment_codes(const struct segment *s)
{
    return s->starts[s->lists].code;
}

/* --- Reading --- */

struct segment_cursor {
    const struct segment *segment;
    uint64_t code, end, offset;
};
/* Returns a cursor over the lists from `first` up to `end`. */
static inline struct segment_cursor segment_cursor(const struct segment *s, uint32_t first,
                                                   uint32_t end)
{
    return (struct segment_cursor){s, s->starts[first].code, s->starts[end].code,
                                   s->starts[first].offset};
}
/* Returns the list that has the code of this number, which is below segment_codes(). */
uint32_t segment_list_of(const struct segment *s, uint64_t code);
enum token_presence { TOKEN_IS_UNKNOWN, TOKEN_IS_ABSENT, TOKEN_MAY_BE_PRESENT };
/* Tells whether a list has rows of that token. That is unknown until it has got its filter. */
enum token_presence segment_find_token(const struct segment *s, uint32_t list, struct token token);
/* The filter must have the tokens of all rows of the list. */
void segment_set_filter(struct segment *s, uint32_t list, const struct token_filter *f);
/* Starts to read the beginning of a list into memory. */
void segment_prefetch(const struct segment *s, uint32_t list);

/* A block of codes (code.h), of which the lanes from `first` up to `end` are the cursor's. */
struct segment_block {
    const uint8_t *codes, *key_ends;
    struct bytes keys;
    uint32_t first, end;
};
/* Returns ERR_NOT_FOUND at the end, and the errors of cache_file_need(). */
err_t segment_next(struct segment_cursor *c, bool may_wait, struct segment_block *out) MUST_USE;
struct bytes segment_key(const struct segment_block *b, uint32_t lane);

/* --- Writing --- */

struct segment_writer;
/* Begins to merge segments and the entries of tails. All must stay until the writer is freed. The
 * writer takes over the array of entries. */
struct segment_inputs {
    const struct codebook *book;
    struct segment *const *segments;
    size_t segments_count;
    const struct tail_entry **entries;
    size_t entries_count;
    const struct coverage *shards;
    uint32_t shards_count;
};
struct segment_writer *segment_writer_new(struct cache_directory *d, const struct cache_name *name,
                                          const struct segment_inputs *in);
/* Works for about so long. The last step makes the file durable, and sets *out. ERR_CORRUPT: an
 * input is damaged. */
err_t segment_writer_step(struct segment_writer *w, int64_t budget_us,
                          struct segment **out) MUST_USE;
/* w may be NULL. */
void segment_writer_free(struct segment_writer *w);

#endif
