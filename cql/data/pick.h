/* Some cells of a large row, found without a walk over all of it.
 *
 * A *pick* says which cells are wanted. An *outline* cuts a body into *sections* between cells, and
 * has a key for each, by which they are searched. The first section is the body's header alone, so
 * it and any others in their order are a body again. Memtable and level keep outlines beside their
 * large rows; the level packs each section by itself.
 *
 *   outline = count be32, { end in the body be32, column id be32, rank u8, end of the path be32 }*,
 *             the paths one after another
 *
 * A section's key is above all cells before it, and not above its own. */
#ifndef CQL_DATA_PICK_H
#define CQL_DATA_PICK_H

#include "cql/data/row.h"

/* What orders the cells of one column, before their paths do. No cell has RANK_END. */
enum cell_rank { RANK_DELETION, RANK_VALUE, RANK_ELEMENT, RANK_END };

/* The place of a cell in its row. */
struct cell_key {
    uint32_t column_id;
    uint8_t rank;
    struct bytes path;
};
int cell_key_compare(const struct cell_key *a, const struct cell_key *b);

/* The cells from one key to another, both included. */
struct cell_span {
    struct cell_key from, to;
};

struct row_pick {
    /* Ordered by `from`; they may overlap. */
    const struct cell_span *spans;
    size_t count;
    /* Not 0: only so many first cells of these. */
    size_t cells_max;
};

static inline struct cell_span span_of_column(uint32_t id)
{
    return (struct cell_span){{id, RANK_DELETION, BYTES_NULL}, {id, RANK_END, BYTES_NULL}};
}
/* Who wants some cells of a column must have what deletes them, too. */
static inline struct cell_span span_of_deletion(uint32_t id)
{
    return (struct cell_span){{id, RANK_DELETION, BYTES_NULL}, {id, RANK_DELETION, BYTES_NULL}};
}
/* Returns the span of the elements between two paths; a null one leaves that side open. */
static inline struct cell_span span_of_elements(uint32_t id, struct bytes from, struct bytes to)
{
    return (struct cell_span){{id, RANK_ELEMENT, from},
                              {id, bytes_is_null(to) ? RANK_END : RANK_ELEMENT, to}};
}

/* Makes a pick of these spans, which it sorts and points into. */
struct row_pick row_pick_of(struct cell_span *spans, size_t count);
/* Makes a pick of what the cells of a body meet in another one. It points into the body and into
 * spans, which is emptied first. Returns ERR_CORRUPT when the body is malformed. */
err_t row_pick_like(struct bytes body, struct buf *spans, struct row_pick *out) MUST_USE;

/* Appends the outline of a body, with sections of up to section_bytes; a cell that is longer is one
 * by itself. False, with nothing appended, if the bytes are not a body whose cells are in order. */
bool row_outline(struct bytes body, size_t section_bytes, struct buf *out);

/* A body in sections, wherever these are. */
struct sections {
    struct bytes outline;
    /* Returns a section, which is valid until the next call; it has the bytes of the body from
     * begin to end. */
    err_t (*get)(void *ctx, size_t index, size_t begin, size_t end, struct bytes *out);
    void *ctx;
};
/* Returns how many sections an outline has, if it is one of a body of n bytes; else 0. O(1). */
size_t outline_count(struct bytes outline, size_t n);
/* Returns where a section of such an outline ends. That is believed only if it is not below the
 * one before, and not beyond the body. */
size_t outline_end(struct bytes outline, size_t index);
/* Returns about how many bytes of the body must be looked at for a pick. */
size_t outline_bytes_of(struct bytes outline, const struct row_pick *p);

/* These append a body's header and those of its cells that are picked. They return ERR_CORRUPT when
 * what they look at is malformed, and what s->get returns. */
err_t row_pick(struct bytes body, const struct row_pick *p, struct buf *out) MUST_USE;
/* outline_count() has taken the outline. It costs a search and a section for each span, and what is
 * in the spans. */
err_t row_pick_sections(const struct sections *s, const struct row_pick *p,
                        struct buf *out) MUST_USE;

#endif
