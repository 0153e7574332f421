/* What diff.c, diff_cells.c and diff_row.c share. */
#ifndef TOOLS_MIGRATE_DIFF_PRIV_H
#define TOOLS_MIGRATE_DIFF_PRIV_H

#include "tools/migrate/diff.h"

/* One cell: of a plain column, an element, a field. */
struct cell {
    struct bytes key;   /* a set's element, a map's key */
    struct bytes value; /* of a set: empty */
    int64_t time_us;
    int32_t ttl_s;  /* 0: none */
    uint16_t index; /* of the column, or of the field */
    bool remove;
    bool timeless; /* time_us is not the server's: equal values need no write */
};
struct cells {
    struct cell *p;
    uint32_t count;
};

/* The row and what is found in it. */
struct pair {
    const struct table *t;
    const struct diff_rules *rules;
    const struct bytes *from, *to;
    struct diff *out;
    struct cells *plain; /* the cells of plain columns that are to be written together */
};

/* The column's value on one side, followed by its write time and TTL if that side reports them.
 * NULL: there is no such row, or the value is null. */
const struct bytes *diff_value(const struct pair *p, enum side side, const struct column *c);
/* The write time of a cell for which that side reports none. At TO it is taken to be from an
 * earlier run. */
static inline int64_t diff_assumed_us(const struct pair *p, enum side side)
{
    return p->rules->timeless_us - (side == TO);
}
/* By how much the TTLs that the side has reported have run down. */
static inline int32_t diff_age_s(const struct pair *p, enum side side)
{
    return side == FROM ? p->rules->age_s : 0;
}

/* Another bit beside FOUND_*: a cell of TO would hide FROM's. */
enum { FOUND_BLOCKED = 32 };

enum verdict { LEAVE, WRITE, REMOVE };
/* One of from and to may be NULL. Notes in found what differs. If TO's cell is left, `from` gets
 * its write time. */
enum verdict diff_judge(struct cell *from, const struct cell *to, unsigned *found);
/* By time, then by TTL: what one statement can write stands together. */
void diff_sort(struct cells *c);
/* The end of the cells from first on that have its time and TTL, and are removed like it. */
uint32_t diff_group(const struct cells *c, uint32_t first);

/* Appends a change with room for so many values, which the caller sets. */
struct bytes *diff_add(struct diff *d, enum statement s, uint16_t column, uint32_t values);

/* Returns the live cells of a column, in their order. A user type's are its fields. */
struct cells diff_read(const struct pair *p, enum side side, const struct column *c);
struct cells diff_read_multicell(const struct pair *p, enum side side, const struct column *c);
/* Compares keys and values, but not write times. */
bool diff_cells_equal(const struct cells *a, const struct cells *b);
/* Returns the latest write time, or INT64_MIN if there are no cells. */
int64_t diff_newest_us(const struct cells *c);

/* Adds the changes that give TO FROM's value of column i, and returns what differs. Afterwards the
 * cells of `from` have the write times that they will have at TO. */
unsigned diff_column(const struct pair *p, uint16_t i, struct cells from, struct cells to);
unsigned diff_multicell(const struct pair *p, uint16_t i, struct cells from, struct cells to);
/* Adds the changes for p->plain, and creates the row if TO lacks it. oldest: FROM's oldest cell, or
 * NULL if it has none. */
void diff_write(const struct pair *p, enum column_kind kind, const struct cell *oldest);
/* Adds the deletion of TO's row, whose newest cell has that time. */
void diff_delete(const struct pair *p, int64_t newest_us);

#endif
