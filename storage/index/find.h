/* What the files of the search in a store's indexes share. */
#ifndef STORAGE_INDEX_FIND_H
#define STORAGE_INDEX_FIND_H

#include "cql/data/terms.h"
#include "storage/store_priv.h"

/* Returns the table's index of that slot; NULL if there is none, or rows may lack their entries. */
const struct index *find_index(const struct store *s, const struct table *t, uint32_t slot);

/* --- find_terms.c --- */

/* A search for find's ranges of terms. from, to: what may stand behind the term of an entry. */
struct terms_search {
    struct store *store;
    const struct read_command *cmd;
    const struct read_position *position; /* where the command's chunk begins */
    const struct index *index;
    const struct find *find;
    struct bytes from, to;
    bool leaves_cold;
    bool is_probe; /* it gives up sooner, and reads no row to find stale entries */
};
/* Gives the first `wanted` entries in the order of rows, without their terms and each once, as an
 * answer of one partition. *more: there are others behind them. ERR_UNINDEXED if so many match that
 * a scan costs less. */
err_t find_terms(const struct terms_search *x, size_t wanted, struct buf *out, bool *more) MUST_USE;

/* Reads entries of an index, without their bodies, and counts them as read. */
err_t find_read_entries(struct store *s, const struct index *x, int64_t now_s,
                        const struct slice *slices, size_t slices_count, struct read_position *pos,
                        const struct read_budget *budget, struct arena *a, struct buf *out,
                        bool *more, struct read_sources *met) MUST_USE;

/* --- find_hits.c: the entries of one condition, in the order of rows --- */

struct hit {
    struct token token;
    struct bytes pk, ck; /* ck empty: the whole partition */
};

/* The entries of one term, or of many. */
struct entries_list {
    struct bytes term;
    bool of_many; /* terms: then it has none, and its entries are without theirs */
    /* Where to go on: the rest of an entry, behind the term. */
    struct buf from;
    bool at_end;
    uint32_t wanted, uses; /* the entries of the next page; the skips that this one has served */
    struct buf page;
    struct cur ops;
    struct bytes rest; /* of the entry in hand */
    bool has_hit;
    struct hit hit;
    struct arena arena; /* of the hits of a page */
};

/* Those of the condition, merged with those of TERM_ANY. */
struct hits {
    struct terms_search of;
    struct entries_list lists[2];
    uint64_t count; /* that it has passed */
};
enum { HITS_FIRST = 16, HITS_MAX = 256 };

/* rows_max: how many entries are likely to be wanted. hits_seek() comes next. */
void hits_init(struct hits *h, const struct terms_search *of, uint32_t rows_max);
void hits_free(struct hits *h);
/* Moves to the first entry at or behind a clustering key of a partition, or, where to->pk is null,
 * of a token. */
err_t hits_seek(struct hits *h, const struct hit *to) MUST_USE;
/* Returns the entry in hand, which is valid until h moves; NULL at the end. */
const struct hit *hits_first(const struct hits *h);
/* True if that entry is one of the condition's own term. */
static inline bool hits_first_is_of_term(const struct hits *h)
{
    return hits_first(h) == &h->lists[0].hit && !h->lists[0].of_many;
}
err_t hits_next(struct hits *h) MUST_USE;
/* Moves forward to the first entry that may stand for that row or a later one. That is the entry
 * of its whole partition, if h has not passed it. */
err_t hits_skip(struct hits *h, const struct hit *row) MUST_USE;
/* Moves behind the entries of that row's partition. */
err_t hits_leave(struct hits *h, const struct hit *row) MUST_USE;
/* Moves behind all entries. */
static inline void hits_end(struct hits *h)
{
    h->lists[0].has_hit = h->lists[1].has_hit = false;
}
/* True if the entry in hand stands for that row. */
bool hits_have(const struct hits *h, const struct hit *row);
/* Gives the last entry that has been read of the condition's one term. Returns false if no others
 * follow it, or the condition has many terms. */
bool hits_last_read(const struct hits *h, struct hit *out);

/* --- find_true.c --- */

/* Notes as dead which entries of a term, of rows in one partition, are not true any more. answer:
 * what a read gave for them. */
err_t find_bury(struct store *s, const struct table *t, const struct index *x, struct bytes term,
                const struct bytes *cks, size_t count, struct bytes pk, struct bytes answer,
                bool leaves_cold, struct arena *a) MUST_USE;
/* Does the same for one entry of a search for many terms, whose row it reads. */
void find_bury_entry(const struct terms_search *x, struct bytes term, struct bytes rest,
                     struct arena *a);

#endif
