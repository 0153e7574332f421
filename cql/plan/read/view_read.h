/* What the files of a view's read share: select_view.c, view_search.c, view_limits.c and
 * select_pick.c. */
#ifndef CQL_PLAN_READ_VIEW_READ_H
#define CQL_PLAN_READ_VIEW_READ_H

#include "cql/data/pointers.h"
#include "cql/data/row_batch.h"
#include "cql/plan/read/select_priv.h"

/* A row of the view: where it is in `rows`, and what it is sorted by. */
struct held {
    struct token token; /* of a range */
    size_t key;         /* else: which of the keys */
    size_t at;
    uint32_t pk_bytes, ck_bytes, body_bytes;
};

/* One of the keys that the query names, for a search. */
struct wanted_key {
    struct bytes pk;
    size_t index;
};

enum view_reading {
    VIEW_ENTRIES, /* what finds rows */
    VIEW_ROWS,    /* those that were found */
    VIEW_ALL      /* the base table from its first row on */
};

/* Where a search takes its entries from. A search that has a directory begins with POINTERS.
 *
 *   POINTERS ──too many are stale──▶ TRIAL ──the ring answers──▶ LOCAL
 *                                      └──it does not──▶ POINTERS_ONLY
 *
 * A directory that cannot be read also leads to LOCAL, and entries that cannot to NONE. */
enum view_source {
    SOURCE_NONE,  /* the base table is scanned */
    SOURCE_LOCAL, /* the entries that each replica keeps beside its rows */
    SOURCE_TRIAL, /* the same, while it is not known whether enough nodes answer */
    SOURCE_POINTERS,
    SOURCE_POINTERS_ONLY
};

/* An entry in view_search.found. If it comes from a pointer, the rest of that pointer's clustering
 * key follows it there. */
struct found_entry {
    size_t at;
    uint32_t bytes, rest_bytes;
    int64_t stamp;
    bool is_doubted; /* its row is being read, and has not been seen in this place */
    bool is_cut;     /* the entries that follow it in its partition were left out */
};

/* The entries of the view say which rows come next. These are read, and then the next ones. */
struct view_search {
    const struct index *entries; /* NULL: there are none */
    const struct table *directory;
    enum view_source source;
    enum view_reading reading;
    size_t key; /* of a query that names partitions: the one in hand */
    /* Rows with entries behind `from`, up to `until`, are those in hand; empty: no bound. */
    struct buf from, until;
    struct bytes from_form; /* unless it is empty, so are the rows at `from` from this form on */
    /* What was found, one behind the other. Those from `first` up to `next` are being read. */
    struct buf found;
    struct found_entry *items;
    size_t count, cap, first, next;
    bool more; /* there are entries behind them */
    /* Not 0: a search of a range takes so many entries of each partition. If these do not complete
     * a partition, is_inside is set, and the rest of it is searched alone. */
    uint32_t quota;
    bool is_inside;
    uint64_t passed; /* entries of the partition that is searched alone */
    struct row_batch batch;
    /* Rows that were read one by one, and those of them that were of use. */
    uint64_t looks, taken, taken_bytes;
    uint64_t stale;    /* pointers whose rows were elsewhere */
    size_t batch_rows; /* how many the next batch may have */
    struct find find;
    struct read_command command;
    struct read_position start;
};

struct view_read {
    struct select_run *base;
    struct wanted_key *keys;
    const struct mview *view;
    struct exec_env env;
    struct buf no_rows;
    struct filters filters; /* the query's, on columns of the base table */
    struct select_view_options options;
    struct held *held;
    size_t count, cap;
    struct buf rows, other; /* pk, ck, body each */
    /* How many rows, and bytes of them, are of use at a time; what is behind held[bound - 1] was
     * left out, if bound is not 0. */
    size_t most, most_bytes, bound;
    uint64_t partition_most; /* so many rows complete a partition; UINT64_MAX: that is not known */
    struct token begun;      /* where a range's read has begun */
    struct projection projection; /* of the rows that are read by their entries */
    struct view_search search;
};

/* select_pick.c: sets view_read.projection. */
void view_pick(struct select_run *r);

/* --- view_limits.c --- */

/* Sets the limits for each partition. The filters must have been taken. */
void view_limits_init(struct select_run *r);
/* Sets how much may be held next. */
void view_limits_set(struct select_run *r);
/* True if r has been given all that it needs of the partition that it is in. */
bool view_partition_is_complete(const struct select_run *r);
/* True if scanning the base table costs less than reading the remaining rows by their entries. */
bool view_scan_is_cheaper(const struct select_run *r);

/* --- view_search.c --- */

static inline bool view_search_has_pointers(const struct view_search *s)
{
    return s->source >= SOURCE_POINTERS;
}
/* Looks whether r can be read by entries, and where it begins. */
void view_search_init(struct select_run *r);
/* Gives the token that the search has reached, and returns false if it is at its start. */
bool view_search_token(const struct view_search *s, struct token *token);
/* Makes the next search. *any is false if nothing is left. */
err_t view_search_begin(struct select_run *r, bool *any) MUST_USE;
/* Takes the entries that were found. */
err_t view_search_take(struct select_run *r, struct bytes result, bool more) MUST_USE;
/* Returns how many of the entries found can be used. If a directory has more pointers, the last
 * position cannot: its next pointer may be one that does not identify its row. */
size_t view_search_complete_count(const struct view_search *s);
/* Takes the outcome of a search. Returns err if the view cannot be read in another way. */
err_t view_search_end(struct select_run *r, err_t err) MUST_USE;
/* Returns the command that reads all rows of the base table that the query can want, or NULL. */
const struct read_command *view_search_scan(struct select_run *r);
/* Makes of the next ones the command for their rows; is_over: no read before is under way. *any is
 * false if there are none. */
err_t view_search_rows(struct select_run *r, bool is_over, bool *any) MUST_USE;
/* True if a row with that key in the view is one of those in hand. key: which of the query's. */
bool view_search_has(const struct select_run *r, size_t key, struct bytes pk, struct bytes ck,
                     struct bytes form, struct arena *a);
/* Notes that a row in hand is where its pointer says. */
void view_search_confirm(struct select_run *r, struct bytes pk, struct bytes ck, struct arena *a);
/* Goes behind a row of the view. */
void view_search_go_to(struct select_run *r, size_t key, struct bytes pk, struct bytes ck);
/* Goes behind the rows in hand. */
void view_search_pass(struct select_run *r);
/* Goes behind a partition, unless the search has left it already. */
void view_search_skip(struct select_run *r, struct bytes pk);

/* A place in the view, behind which entries of its partition were left out. */
struct view_cut {
    size_t next; /* index into view_search.items; begin with view_search.first */
    struct token token;
    struct bytes pk, ck;
};
/* Moves to the next such place among the rows in hand. Returns false if there is none. */
bool view_search_next_cut(const struct view_search *s, struct view_cut *cut);
/* Continues at that place instead of behind the rows in hand. */
void view_search_enter(struct select_run *r, const struct view_cut *cut);

#endif
