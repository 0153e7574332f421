/* A WHERE is compiled into restrictions of the primary key (and, for SELECT, of anything by
 * filtering); with bound values they give partition keys and clustering ranges. SELECT, UPDATE and
 * DELETE use this, and INSERT, whose key values are equalities.
 * The rules and the texts are those of Cassandra 5.0's StatementRestrictions: which columns may be
 * restricted how, in which order errors are found, what needs ALLOW FILTERING. Compiled
 * restrictions are immutable and live in the statement's arena. */
#ifndef CQL_PLAN_RESTRICT_H
#define CQL_PLAN_RESTRICT_H

#include "cql/plan/term.h"

enum restrict_statement { RESTRICT_SELECT, RESTRICT_INSERT, RESTRICT_UPDATE, RESTRICT_DELETE };

struct restrict_input {
    const struct table *table;
    enum restrict_statement statement;
    const struct ast_relation *where;
    size_t where_count;
    /* The statement selects or modifies static columns only: clustering columns may stay open */
    bool only_static;
    bool allow_filtering; /* SELECT … ALLOW FILTERING */
    /* ORDER BY ann ANN OF …, or NULL */
    const struct column *ann;
    /* WITH included_indexes and excluded_indexes; NULL: none */
    const struct ast_index_names *included, *excluded;
};

enum restriction_kind {
    RESTRICTION_EQ,       /* parts[0] = a value a column */
    RESTRICTION_IN,       /* a list of them, or one marker */
    RESTRICTION_SLICE,    /* bounds, if any, and what != and NOT IN leave out */
    RESTRICTION_CONTAINS, /* contains: [NOT] CONTAINS [KEY], m[k] = v, m[k] != v */
    RESTRICTION_LIKE,     /* values[0]: a pattern */
    RESTRICTION_ANN,      /* restricts nothing: the rows are ranked by the column */
};

/* The values of one or several columns: as many terms as columns, or one marker of a tuple. */
struct restrict_tuple {
    struct term **terms; /* NULL with a marker */
    uint16_t terms_count;
    struct term *marker;
    const struct type *type; /* the marker's tuple type */
};

struct restrict_bound {
    bool set, inclusive;
    bool tuple; /* of a multi-column relation */
    bool refuses_null;
    /* May cover fewer columns than the restriction: (c, d) > (1, 2) AND c < 5 */
    struct restrict_tuple value;
};

struct restrict_contains {
    enum ast_operator op; /* [NOT_]CONTAINS[_KEY]; EQ, NEQ: map entry */
    struct term *key, *value;
};

struct restriction {
    enum restriction_kind kind;
    bool tuple;                    /* of a multi-column relation */
    const struct column **columns; /* neighbours in primary key order when several */
    uint16_t columns_count;
    struct restrict_tuple *values; /* EQ: one; IN: values_count */
    size_t values_count;
    struct term *in_marker;     /* IN ?: a list of values, or of tuples when tuple is set */
    const struct type *in_type; /* its type */
    struct restrict_bound start, end;
    /* SLICE: an EQ or IN of values that are left out, whose own `excluded` is the next such */
    struct restriction *excluded;
    struct restrict_contains *contains;
    size_t contains_count;
};

struct restrictions {
    const struct table *table; /* without the indexes that the statement excludes */
    /* By the place in table->indexes: only these are searched. NULL: any may be. */
    bool *included;
    bool allow_filtering;
    enum restrict_statement statement;
    struct restriction **pk; /* by position in the partition key; NULL: open */
    /* By position in the clustering key; a multi-column one stands at each of its columns */
    struct restriction **ck;
    struct restriction **others; /* of static and regular columns, by name */
    uint16_t pk_count, ck_count; /* columns restricted */
    size_t others_count;
    struct restriction *token; /* TOKEN(pk): EQ or SLICE; NULL when none */
    bool pk_has_in, ck_has_in, pk_has_slice, ck_has_slice;
    bool is_key_range;      /* SELECT over a token range rather than of given partitions */
    bool filters_pk;        /* restrictions of the partition key are checked row by row */
    bool filters;           /* anything is checked row by row */
    bool restricts_regular; /* any regular column is restricted */
    bool uses_index;        /* SELECT: some index answers some restriction */
    /* The restrictions of the partition key, of the clustering key, are among those that indexes
     * must answer if there is no ALLOW FILTERING */
    bool asks_pk, asks_ck;
};

/* Compiles a WHERE. Returns ERR_INVALID with Cassandra's texts. */
err_t restrict_compile(struct compile *c, const struct restrict_input *in,
                       struct restrictions **out) MUST_USE;

/* Makes SELECT's last check: a scan of a token range that has clustering restrictions or filters
 * needs ALLOW FILTERING. */
err_t restrict_check_filtering(const struct restrictions *r, bool allow_filtering,
                               struct fail *fail) MUST_USE;

/* True if the column is restricted to exactly one value (=, not IN). */
bool restrict_column_by_eq(const struct restrictions *r, const struct column *column);
/* True if all clustering columns are restricted by = or IN: restrict_eval_clusterings() then names
 * the rows; else there are only ranges. */
bool restrict_names_rows(const struct restrictions *r);

/* Evaluates the partition keys: serialised, in the order of their components' types, without
 * duplicates, possibly none (empty IN). It is not for is_key_range. Returns ERR_INVALID for null
 * and unset values, "Key may not be empty", and keys of more than MUTATION_PK_MAX bytes. */
err_t restrict_eval_keys(const struct restrictions *r, struct exec_env *env, struct bytes **keys,
                         size_t *count) MUST_USE;
/* The two steps of restrict_eval_keys(), for a SELECT: it refuses an empty key only if it has rows
 * to read. */
err_t restrict_eval_any_keys(const struct restrictions *r, struct exec_env *env,
                             struct bytes **keys, size_t *count) MUST_USE;
err_t restrict_refuse_empty_keys(const struct bytes *keys, size_t count,
                                 struct exec_env *env) MUST_USE;
/* Evaluates the clustering keys of the rows: encoded, ascending, without duplicates, each of at
 * most MUTATION_PK_MAX bytes. For a table without clustering columns, or when none is restricted,
 * that is the empty key. restrict_names_rows() must hold. *forms is left alone, or, if it is not
 * NULL, set to the forms of each (cql/types/key_form.h), null where there are none. */
err_t restrict_eval_clusterings(const struct restrictions *r, struct exec_env *env,
                                struct bytes **cks, struct bytes **forms, size_t *count) MUST_USE;
/* Evaluates the clustering ranges: ascending and disjoint, possibly none. Restrictions that only
 * filter do not narrow them. */
err_t restrict_eval_slices(const struct restrictions *r, struct exec_env *env,
                           struct slice **slices, size_t *count) MUST_USE;
/* A range of tokens; its ends are as struct read_command's. */
struct token_range {
    struct token start, end; /* as struct read_command's */
    bool start_inclusive, end_exclusive;
};
err_t restrict_eval_tokens(const struct restrictions *r, struct exec_env *env,
                           struct token_range *out, bool *any) MUST_USE;

/* The lists of INs may multiply to so many values at most, which take so many bytes together at
 * most. */
#define RESTRICT_PRODUCT_MAX       1000000
#define RESTRICT_PRODUCT_BYTES_MAX (256u << 20)

#endif
