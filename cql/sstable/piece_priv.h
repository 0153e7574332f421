/* What the files that convert a piece share: piece.c, piece_columns.c, piece_row.c. */
#ifndef CQL_SSTABLE_PIECE_PRIV_H
#define CQL_SSTABLE_PIECE_PRIV_H

#include "cql/sstable/layout.h"
#include "cql/sstable/piece.h"

enum { MUTATIONS_BYTES_MAX = 2 * LAYOUT_ROW_BYTES_MAX };

/* Where the cells of one of the file's columns go. */
struct match {
    const struct column *column; /* NULL: nowhere */
    int64_t dropped_us;          /* cells up to this timestamp are gone */
};

struct conversion {
    const struct piece_target *to;
    struct arena *arena;
    struct fail *fail;
    struct layout layout;
    /* One for each column of the layout. */
    struct match *statics, *regulars;
    /* The file is of a COMPACT STORAGE table without clustering columns: what is static there is
     * the table's one row. */
    bool statics_are_row;
    /* The file may omit that a user type is frozen. For a column that the table does not have,
     * nothing tells whether it is: guesses_frozen is assumed, and has_guessed is set. */
    bool guesses_frozen, has_guessed;
    /* Deletions count as made at this second at the earliest. */
    int64_t least_deletion_s;
    struct buf warning;
    /* If set, it is called with each cell as the file has it. */
    void (*on_cell)(struct conversion *x, const struct layout_column *c, const struct cell *cell);
    /* Of the row at hand: the forms of its key, and what it becomes. */
    struct bytes form;
    struct buf body;
    bool is_refused; /* it is sound, but the table does not take it */
    /* Room for piece_row.c. */
    struct buf cells, spans, path, cell_form, counter;
};

/* Sets statics, regulars and statics_are_row. Returns ERR_INVALID if the file does not fit the
 * table. In piece_columns.c. */
err_t conversion_match(struct conversion *x, const struct piece_head *head) MUST_USE;

/* Makes x->body of a row; it is empty if nothing is left of the row. Returns ERR_INVALID with a
 * message, or ERR_CORRUPT without. In piece_row.c, as are the next two. */
err_t conversion_row(struct conversion *x, const struct layout_item *row) MUST_USE;
/* Returns a deletion of the file as it is to be written. */
struct deletion conversion_deletion(const struct conversion *x, struct deletion d);
/* Does the same with one that c stands before, in a row or a marker. */
struct deletion conversion_read_deletion(const struct conversion *x, struct cur *c);

/* Returns ERR_INVALID with a message if v is no value of that type, which is the column's or one
 * within it. In piece.c, as is the next one. */
err_t conversion_check(struct conversion *x, const struct column *c, const struct type *type,
                       struct bytes v) MUST_USE;
/* Returns ERR_INVALID with a message if so many bytes of mutations are too many. */
err_t conversion_check_size(struct conversion *x, size_t bytes) MUST_USE;

#endif
