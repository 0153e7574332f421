/* What an index knows of a row. A *term* is an indexed value as bytes that sort as its type does
 * (type_key_encode()), after the index's folds; of a long one the first bytes count. An *entry*
 * says that a row has a term, and sorts by term, then as rows do: by token, partition key,
 * clustering key. Pure functions: equal bytes of a row have equal terms, whatever the time is. A
 * cell that has expired has its term until a purge drops it.
 *
 * An entry of a view is the whole key that the row has in the view, and sorts as the view's rows
 * do: 02, token, partition key, clustering key. It names the row, as all columns of the table's key
 * are in that of the view. */
#ifndef CQL_DATA_TERMS_H
#define CQL_DATA_TERMS_H

#include "cql/data/read.h"
#include "cql/data/row.h"
#include "cql/data/token.h"
#include "cql/schema/index.h"

enum {
    TERM_BYTES_MAX = 256,
    /* A row whose entries would take more has one under TERM_ANY instead, which every search looks
     * at. */
    TERMS_BYTES_MAX = 1 << 20
};
/* Comes before every other term, and begins none. */
#define TERM_ANY bytes_str("\x01")

struct terms {
    struct bytes *items; /* ascending, each once */
    size_t count, cap;
};

/* Gives the terms of a body in a, which must not be reset before they were used. ck: of a static
 * row the empty key, with is_static set. BYTES_NULL as body has none. Returns ERR_CORRUPT when
 * something is malformed. */
err_t terms_of_row(const struct table *t, const struct index *x, struct bytes pk, bool is_static,
                   struct bytes ck, struct bytes body, struct arena *a, struct terms *out) MUST_USE;
bool terms_have(const struct terms *t, struct bytes term);

/* Gives the term that rows have for which a condition on the indexed column holds: =, CONTAINS,
 * CONTAINS KEY (key only) or m[key] = value, whatever the index answers. */
struct bytes term_of_condition(const struct table *t, const struct index *x, struct bytes key,
                               struct bytes value, struct arena *a);

/* Gives the terms that values between two have, as a range of entries: all of them where the bounds
 * are null. The index is one of whole values. A range may take in a few more terms, as long ones
 * are cut. */
struct slice terms_between(const struct table *t, const struct index *x, struct bytes from,
                           bool from_inclusive, struct bytes to, bool to_inclusive,
                           struct arena *a);
/* Gives one term as a range. */
struct slice terms_alike(struct bytes term, struct arena *a);
/* Gives those of the texts that begin like this one. */
struct slice terms_of_prefix(const struct table *t, const struct index *x, struct bytes prefix,
                             struct arena *a);
/* Returns how much of an entry is its term; for a view, how much is up to the end of its token.
 * Returns 0 if the bytes end before that. The result does not depend on the bytes that follow. */
size_t term_bytes(const struct table *t, const struct index *x, struct bytes entry);

/* The place of a row in a view. */
struct view_entry {
    /* Null if the row is not in the view, because a column of the view's key is null. */
    struct bytes whole;
    struct bytes pk, ck; /* in the view */
    /* False if view_entry_row() would give another partition key, such as 1.5 for 1.50. */
    bool names_row;
};
err_t view_entry_of_row(const struct table *t, const struct index *x, struct bytes pk,
                        struct bytes ck, struct bytes body, struct arena *a,
                        struct view_entry *out) MUST_USE;
/* Returns the key of the table's only partition that can have rows of this partition of the view.
 * It is empty unless the view is colocated. */
struct bytes view_base_key(const struct table *t, const struct index *x, struct bytes view_pk,
                           struct arena *a);
/* Appends what the entries of a view's partition begin with. */
void view_entry_begin(struct buf *out, struct bytes pk);
/* Returns the length of that. */
static inline size_t view_entry_prefix_bytes(struct bytes pk)
{
    return 1 + 8 + 2 + pk.n;
}
/* Returns that part of an entry, or all of a malformed one. */
static inline struct bytes view_entry_prefix(struct bytes entry)
{
    size_t n = view_entry_prefix_bytes(BYTES_NULL);
    if (entry.n >= n)
        n += load_be16(entry.p + n - 2);
    return n < entry.n ? bytes_of(entry.p, n) : entry;
}
/* Counts the consecutive entries of one partition. A zeroed one has seen none. */
struct view_entry_counter {
    struct bytes prefix;
    uint64_t count;
};
/* Returns the entry's number in its partition, from 1. The last entry must still be valid. */
static inline uint64_t view_entry_count(struct view_entry_counter *c, struct bytes entry)
{
    struct bytes prefix = view_entry_prefix(entry);
    c->count = bytes_equal(prefix, c->prefix) ? c->count + 1 : 1;
    c->prefix = prefix;
    return c->count;
}
/* Appends where a view's entries of a token begin, or those behind it. */
void view_entries_from(struct buf *out, struct token token, bool behind);
/* Gives the key of the table's row that an entry of a view names. ERR_CORRUPT when it is
 * malformed. */
err_t view_entry_row(const struct table *t, const struct index *x, struct bytes entry,
                     struct arena *a, struct bytes *pk, struct bytes *ck) MUST_USE;

/* Appends the entry that an index has for a term of a row. A clustering key that would make it too
 * long is left out: the entry is then of the whole partition, like that of a static row. */
void entry_put(struct buf *out, const struct index *x, struct bytes term, struct token token,
               struct bytes pk, struct bytes ck);
/* Appends what follows the term, the clustering key included. */
void entry_put_rest(struct buf *out, struct token token, struct bytes pk, struct bytes ck);
/* Takes apart what follows the term in an entry. Returns ERR_CORRUPT when it is malformed. */
err_t entry_read(struct bytes rest, struct token *token, struct bytes *pk,
                 struct bytes *ck) MUST_USE;

#endif
