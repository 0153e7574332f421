/* Comments, security labels and constraints: what is noted of a keyspace, a table or a type, and of
 * their columns and fields. Each of the three keeps its notes in one map, by kind and part. A part
 * is a column's id, a field's place + 1, or NOTE_ITSELF: so renames leave them alone. A table's own
 * comment is its option `comment`. Pure. */
#ifndef CQL_SCHEMA_NOTES_H
#define CQL_SCHEMA_NOTES_H

#include "cql/schema/change.h"

/* These numbers are stored. */
enum note_kind {
    NOTE_COMMENT = 1,
    NOTE_LABEL = 2,
    NOTE_CONSTRAINTS = 3,
    NOTE_AUTOMATIC_REPLICATION = 4, /* see automatic_replication.h */
};
#define NOTE_ITSELF 0

struct note {
    enum note_kind kind;
    uint32_t part;
    struct bytes text; /* null: there is none */
};

/* Returns null if there is none. */
struct bytes note_get(const struct option_map *notes, enum note_kind kind, uint32_t part);
void note_set(struct arena *a, struct option_map *notes, struct note n);

/* Changes as in change.h. */
void schema_note_keyspace(const struct schema *s, const struct keyspace *ks, struct note n,
                          struct schema_change *change);
void schema_note_table(const struct schema *s, const struct table *t, const struct note *notes,
                       size_t count, struct schema_change *change);
void schema_note_type(const struct schema *s, const struct user_type *ut, struct note n,
                      struct schema_change *change);

/* These append the COMMENT and SECURITY LABEL statements, each behind a line break. */
void describe_keyspace_notes(const struct keyspace *ks, struct buf *out);
void describe_table_notes(const struct table *t, struct buf *out);
void describe_type_notes(const struct user_type *ut, struct buf *out);

/* --- Constraints: a column's note holds them one after another. These numbers are stored. */

enum constraint_kind {
    CONSTRAINT_NOT_NULL,
    CONSTRAINT_VALUE,
    CONSTRAINT_LENGTH,
    CONSTRAINT_OCTET_LENGTH,
    CONSTRAINT_REGEXP,
    CONSTRAINT_JSON,
    CONSTRAINT_KINDS,
};
/* An operator is the set of outcomes of a comparison that it lets pass; 0: there is none. */
enum { CONSTRAINT_LESS = 1, CONSTRAINT_EQUAL = 2, CONSTRAINT_GREATER = 4 };

struct constraint {
    enum constraint_kind kind;
    uint8_t op;
    /* What is compared with, as CQL writes it, and as a value: of the column's type, an int for
     * lengths, a text for a pattern. */
    struct bytes literal, value;
};

void constraint_put(const struct constraint *c, struct buf *out);
/* Reads the next one. False at the end, and where the bytes are none: from->bad is set then. */
bool constraint_next(struct cur *from, struct constraint *out);
/* Returns "LENGTH" and the like; "" for CONSTRAINT_VALUE. */
const char *constraint_name(enum constraint_kind kind);
const char *constraint_op_text(uint8_t op);
/* Appends "age >= 0", "LENGTH() = 3". */
void constraint_print(const struct constraint *c, struct bytes column, struct buf *out);
/* Appends " CHECK a AND b", if the column has any. */
void describe_constraints(const struct table *t, const struct column *c, struct buf *out);

#endif
