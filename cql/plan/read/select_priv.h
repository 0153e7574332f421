/* A compiled SELECT and an execution of it: what the files of select share. */
#ifndef CQL_PLAN_READ_SELECT_PRIV_H
#define CQL_PLAN_READ_SELECT_PRIV_H

#include "cql/data/streams.h"
#include "cql/func/func.h"
#include "cql/plan/read/select.h"
#include "cql/plan/restrict.h"
#include "cql/schema/index.h"

/* --- Compiled --------------------------------------------------------------------------------- */

enum selector_kind {
    SELECTOR_COLUMN,
    SELECTOR_TERM,       /* a literal or bind variable: slot */
    SELECTOR_CALL,       /* scalar func(args) */
    SELECTOR_AGGREGATE,  /* aggregate func(args): aggregate is its index */
    SELECTOR_COUNT_ROWS, /* COUNT(*), COUNT(1): an aggregate of its own, as it needs no row */
    SELECTOR_FIELD,      /* args[0].field */
    SELECTOR_ELEMENT,    /* args[0][slot] */
    SELECTOR_SLICE,      /* args[0][slot..slot2]; either SLOT_NONE */
    SELECTOR_WRITETIME,  /* of args[0] */
    SELECTOR_MAXWRITETIME,
    SELECTOR_TTL,
    SELECTOR_LIST, /* args: elements */
    SELECTOR_SET,
    SELECTOR_MAP, /* args: key, value, … */
    SELECTOR_TUPLE,
    SELECTOR_UDT, /* args by field; NULL: not given */
    SELECTOR_VECTOR,
    SELECTOR_JSON,     /* args as a JSON object */
    SELECTOR_SAME,     /* args[0] under another name or type: parentheses, (type) x */
    SELECTOR_SIBLINGS, /* of the column args[0]: see context.h */
    SELECTOR_CONTEXT,  /* of the columns args */
};

#define SLOT_NONE UINT16_MAX

struct selector {
    enum selector_kind kind;
    const struct type *type;
    struct bytes name;           /* of the result column */
    const struct column *column; /* COLUMN; WRITETIME and its kin: what args[0] starts from */
    const struct func *func;
    struct selector **args;
    size_t args_count;
    uint16_t slot, slot2; /* values of terms, evaluated once an execution */
    uint16_t field;
    uint16_t aggregate;
    bool has_aggregate;         /* itself or below */
    const struct bytes *labels; /* JSON: what stands before each of args */
};

/* A term in the select clause, evaluated once an execution. */
struct select_term {
    struct term *term;
    enum { SELECT_TERM_VALUE, SELECT_TERM_ARGUMENT, SELECT_TERM_ELEMENT, SELECT_TERM_SLICE } use;
    struct bytes on; /* the function, the collection: for messages */
};

struct select_order {
    const struct column *column;
    bool descending; /* as written: of the values, whatever the column's own order */
};

struct select {
    const struct table *table;
    struct restrictions *where;
    bool distinct, wildcard;
    struct selector **selectors;
    size_t selectors_count;
    const struct mask *masks;          /* by column index; NULL: no column is masked */
    const uint16_t *plain;             /* every selector is a column: their indexes; else NULL */
    const struct projected *projected; /* NULL: shards give rows as stored */
    const struct column **columns;     /* requested by the selectors, each once */
    size_t columns_count;
    struct selector **aggregates; /* all, in order of their indexes */
    uint16_t aggregates_count;
    bool is_aggregate; /* without GROUP BY: one result row */
    bool count_only;   /* nothing but COUNT(*) and nothing to filter: rows are not looked into */
    bool groups;       /* GROUP BY */
    uint16_t group_ck; /* … this many clustering columns, the last one through: */
    struct selector *group_selector; /* … or NULL */
    bool reversed;
    bool post_order; /* ORDER BY with IN on the partition key: sorted here */
    struct select_order *order;
    size_t order_count;
    /* ORDER BY ann ANN OF ann_of, or NULL */
    const struct column *ann;
    struct term *ann_of;
    enum similarity ann_similarity;
    struct term *limit, *per_partition_limit;
    struct select_term *terms; /* of the slots */
    uint16_t terms_count;
    bool *needed;       /* by column index: selected, filtered or sorted by */
    uint16_t needed_ck; /* clustering components to decode */
    bool needs_pk, needs_static, needs_regular;
    bool needs_times; /* of cells: WRITETIME, TTL */
    /* The cells that are looked at, but for those that `parts` name. Without spans: all. */
    struct row_pick pick;
    const struct selector *const *parts; /* elements and slices of columns */
    size_t parts_count;
    bool leaves_much;             /* a collection or blob is not picked, or not all of it */
    bool static_rows;             /* a partition with only static content gives a row */
    const struct column **hiding; /* columns that are selected without their siblings */
    size_t hiding_count;
};

err_t select_compile(struct compile *c, const struct ast_statement *ast,
                     struct statement *s) MUST_USE;

/* Selectors being compiled. */
struct selection {
    struct compile *c;
    const struct table *table;
    struct select *select;
    size_t columns_cap, aggregates_cap, terms_cap;
};
/* Checks that columns and functions are known, which Cassandra does before it looks at the
 * WHERE. */
err_t selector_check(struct compile *c, const struct table *t, const struct ast_term *ast) MUST_USE;
/* Compiles a selector. expected is the type wanted where ast has none by itself; it may be NULL. */
err_t selector_compile(struct selection *s, const struct ast_term *ast, const struct type *expected,
                       struct selector **out) MUST_USE;
/* Makes the compiled select clause one text column, "[json]". */
void select_as_json(struct compile *c, struct select *q, struct statement *s);
/* Compiles the SELECT of the base table of s, which is of a materialized view. */
err_t select_view_compile(struct compile *c, struct statement *s) MUST_USE;
/* True for COUNT(*) and COUNT of a literal. */
bool selector_counts_rows(const struct ast_term *t);
/* True if ast selects a column for which pred holds. */
bool selector_selects(const struct ast_term *ast, const struct table *t,
                      bool (*pred)(const struct column *));

/* --- Executed --------------------------------------------------------------------------------- */

/* A column of the row at hand. */
struct cell_ref {
    uint32_t seen;      /* equal to the view's: the column is there */
    uint32_t count;     /* multi-cell: cells */
    struct bytes value; /* else the value */
    int64_t timestamp;
    int64_t local_deletion_s;
    int32_t ttl;
    struct cell_iter cells; /* multi-cell: starting at its first cell */
};

struct row_view {
    const struct select *select;
    int64_t now_s;
    uint32_t static_seen,
        row_seen; /* raised for every partition, row: older cell_refs do not count */
    bool has_row; /* false: static content only, or nothing */
    struct bytes pk, ck;
    struct bytes *pk_values, *ck_values; /* decoded components */
    struct cell_ref *cells;              /* by column index */
    uint8_t stream_id[STREAM_ID_BYTES];  /* the key's value in a log */
};

void row_view_init(struct row_view *v, const struct select *s, int64_t now_s, struct arena *a);
/* These show a partition, then its static body (n == 0: none). They return ERR_CORRUPT. */
err_t row_view_partition(struct row_view *v, struct bytes pk) MUST_USE;
err_t row_view_static(struct row_view *v, struct bytes body) MUST_USE;
/* Shows a row. The results of decoding live in scratch. */
err_t row_view_row(struct row_view *v, struct bytes ck, struct bytes body,
                   struct arena *scratch) MUST_USE;
/* Shows no row: clustering and regular columns are null. */
void row_view_no_row(struct row_view *v);
/* Returns the cell of a static or regular column, NULL when it is null. */
const struct cell_ref *row_view_cell(const struct row_view *v, const struct column *c);
/* Evaluates a column: *out is null, or in scratch or in the row. Returns ERR_CORRUPT. */
err_t row_view_value(const struct row_view *v, const struct column *c, struct arena *scratch,
                     struct bytes *out) MUST_USE;
/* Appends a column's value as the protocol has it: [int len][bytes], copied once. */
err_t row_view_put(const struct row_view *v, const struct column *c, struct arena *scratch,
                   struct buf *out) MUST_USE;

/* Decodes the next column of a clustering key. It is null where the key ends before it, as keys of
 * COMPACT STORAGE tables may. */
static inline err_t clustering_next(const struct column *c, struct cur *key, struct arena *a,
                                    struct bytes *out)
{
    const uint8_t *from = key->p;
    if (__builtin_expect(type_key_decode(c->type, c->desc, key, a, out) == OK, 1))
        return OK;
    if (from != key->end)
        return ERR_CORRUPT;
    *key = (struct cur){from, from, false};
    *out = BYTES_NULL;
    return OK;
}

/* These find out, as a select is compiled, what shards can do for it, and which cells it needs. */
void select_project_compile(struct compile *c, struct select *q);
void select_pick_compile(struct compile *c, struct select *q);
/* These set the functions and the pick of the command's projection, as far as the run allows. */
void select_project(struct select_run *r);
void select_pick(struct select_run *r);
/* Feeds the aggregates with rows that the projection has put. */
err_t select_aggregate_projected(struct select_run *r, struct bytes rows, uint32_t count) MUST_USE;

enum filter_op {
    FILTER_EQ,
    FILTER_LT,
    FILTER_LTE,
    FILTER_GT,
    FILTER_GTE,
    FILTER_IN,
    FILTER_CONTAINS,
    FILTER_CONTAINS_KEY,
    FILTER_ENTRY,
    FILTER_NOT_IN,
    FILTER_NOT_CONTAINS,
    FILTER_NOT_CONTAINS_KEY,
    FILTER_OTHER_ENTRY, /* the key is there, with another value */
    FILTER_LIKE_PREFIX,
    FILTER_LIKE_SUFFIX,
    FILTER_LIKE_CONTAINS,
    FILTER_LIKE_MATCHES
};
struct filter {
    const struct column *column;
    enum filter_op op;
    uint8_t folds; /* FOLD_…: what texts are put through first; key and value were already */
    uint8_t slot;  /* not 0: shards may judge it, by this slot (select_project.c) */
    int32_t split; /* of LIKE: SPLIT_…; each word of value must match some word of the text */
    struct bytes key, value;
    struct bytes *values; /* IN, NOT_IN */
    size_t values_count;
};
struct filters {
    struct filter *items;
    size_t count;
};
/* Evaluates the restrictions that filter. Returns ERR_INVALID for null and unset values. */
err_t filters_make(const struct restrictions *r, struct exec_env *env,
                   struct filters *out) MUST_USE;
/* Gives as filters what the slices of the read see to. */
err_t filters_of_slices(const struct restrictions *r, struct exec_env *env,
                        struct filters *out) MUST_USE;
/* True if one of the filters is an IN without values. */
bool filters_reject_all(const struct filters *f);
/* True if a value, which is not null, passes a filter. scratch is only used for its folds. */
bool filter_matches(const struct filter *f, struct bytes v, struct arena *scratch);
err_t filters_match(const struct filters *f, const struct row_view *v, struct arena *scratch,
                    bool *out) MUST_USE;
/* True if an index may find the rows: of a range, or, where there is something to look for beyond
 * the keys, of some partitions. */
bool select_may_search(const struct select_run *r);
/* Sets which rows an index is to find, where one can. */
err_t select_find(struct select_run *r) MUST_USE;

/* True for DISTINCT, and for a GROUP BY of the partition key without aggregates. */
bool select_shows_first_rows(const struct select *q);
/* Returns how many more result rows the page has room for. */
uint64_t select_results_left(const struct select_run *r);
/* Sets the limit for the rows of each partition that replicas get. */
void select_limit(struct select_run *r);
/* Ends the read in hand if the replicas may have cut the partition at hand short. */
void select_check_cut(struct select_run *r);
/* Ends it if it delivers too many rows that are not wanted. */
void select_check_idle(struct select_run *r);

struct page_state {
    struct read_position position;
    bool limited;            /* remaining counts */
    uint64_t remaining;      /* result rows of LIMIT */
    uint64_t partition_done; /* result rows of position.pk already given: PER PARTITION LIMIT */
    struct bytes next_form;  /* see struct select_run */
};
/* Returns the form of the key of a row that select_view.c has made. Null: it has none. */
struct bytes select_view_form(struct bytes body);
struct bytes page_state_encode(const struct page_state *p, struct arena *a);
/* Decodes a paging state. Everything is copied or points into b. Returns ERR_PROTOCOL "Invalid
 * value for the paging state". */
err_t page_state_decode(struct bytes b, const struct table *t, struct page_state *out,
                        struct fail *fail) MUST_USE;

/* A sorted result row in the making. */
struct sort_row {
    size_t start, len; /* in rows */
    struct bytes *keys;
};

/* Of a run that may use several reads: see select_limit.c. */
struct skipping {
    bool is_allowed;
    bool wants_read;     /* the read in hand is to end, and another to follow */
    uint32_t limit;      /* the partition_limit of that read; 0: none */
    uint32_t reads;      /* so far */
    uint64_t taken;      /* rows of the partition at hand that the read in hand has delivered */
    uint64_t used, idle; /* of all its rows: those before and behind the PER PARTITION LIMIT */
};

struct view_read; /* select_view.c */
struct mask;      /* mask.h */

struct select_run { /* the scratch block is right behind it */
    _Alignas(16) const struct statement *statement;
    struct view_read *view_read; /* of a view, while its base table is read */
    struct select_run *view_of;  /* of a base table: the run that wants its rows */
    const struct select *select;
    struct exec_env *env;
    struct buf *rows;
    size_t rows_start;
    const struct select_guard *guard;
    bool nothing; /* no command: nothing can match */
    struct read_command command;
    struct read_position position; /* of the last row taken */
    struct buf position_pk, position_ck;
    /* Rows of a view that share a place, as of the keys 1.5 and 1.50, are ordered by the forms of
     * their keys. Unless this is empty, those at `position` from this form on are yet to come. */
    struct bytes next_form;
    struct filters filters;
    /* The conditions that indexes can answer, the most promising first. */
    struct candidate_condition *candidates;
    size_t candidates_count;
    size_t key_at;          /* of a search in keys: the one that the rows have come to */
    uint64_t rows_rejected; /* by the filters */
    struct skipping skipping;
    struct bytes *slots;
    /* limits; UINT64_MAX: none */
    uint64_t limit_left, page_left, per_partition;
    bool fits_one_page; /* it is not paged, or its LIMIT is at most the page size */
    /* At SERIAL: the keys before the command's in this page, and all keys after it */
    uint32_t keys_done, keys_after;
    size_t page_end; /* a page with so many bytes in rows is full; SIZE_MAX: only rows count */
    uint32_t emitted;
    bool paged, plainly; /* plainly: see take_row_plainly() */
    /* The select's, where they are in force; else NULL. */
    const struct mask *masks;
    bool page_full, finished; /* finished: LIMIT reached */
    bool got_on;              /* the last chunk had rows */
    /* the partition at hand */
    bool in_partition, has_static, partition_rows, partition_skip;
    uint64_t partition_emitted;
    struct bytes pk, static_body; /* in the chunk, between chunks in the buffers */
    struct buf pk_copy, static_copy;
    struct row_view view;
    /* what lives for one row only; a fixed block first, so that small rows never reach malloc */
    struct arena scratch;
    uint8_t *scratch_block;
    struct func_env func_env, aggregate_env;
    int64_t ticks;
    /* groups and aggregates */
    void **states;
    uint64_t rows_counted;
    struct bytes *aggregate_values;
    bool group_open, group_has_row, group_has_static;
    struct buf group_key, group_pk, group_ck, group_body, group_static;
    /* see context.h */
    uint64_t *hidden;  /* rows whose siblings do not show, for each of select->hiding; or NULL */
    bool siblings_cut; /* there were more than are given */
    /* sorting */
    struct sort_row *sorted;
    size_t sorted_count, sorted_cap;
    struct rank *rank; /* ORDER BY … ANN OF */
};

/* Appends the result row that the view (and the aggregates' results) give. */
err_t select_put_columns(struct select_run *r) MUST_USE;

struct rank {
    /* The vector that is asked for. `least` is the similarity of the last row of a full result. */
    struct near near;
    /* How many rows with a vector have met the conditions. */
    uint64_t matches;
    uint32_t count, limit;
    struct ranked *heap;
    size_t live_bytes;
    /* NULL: the run's command is read, and nothing else. */
    struct nearest_read *nearest;
};
/* Checks limits and the vector that is asked for; the answer has one page. */
err_t rank_begin(struct select_run *r, int32_t page_size) MUST_USE;
/* Offers the row at hand to the result. */
err_t rank_take(struct select_run *r) MUST_USE;
/* Leaves the best rows in the answer, in their order. */
void rank_finish(struct select_run *r);
/* select_nearest.c: as select_consume() and select_rows_wanted(). */
err_t nearest_consume(struct select_run *r, struct bytes result, bool more,
                      bool *want_more) MUST_USE;
uint32_t nearest_rows_wanted(const struct select_run *r);
/* True if the read in hand must deliver its rows in the order of their tokens. */
bool nearest_needs_order(const struct select_run *r);
/* Does what select_consume() does for a run that reads its own command. */
err_t select_consume_rows(struct select_run *r, struct bytes result, bool more,
                          bool *want_more) MUST_USE;

/* Takes a row of the base table for r, a run of a view. a lives for one row. */
err_t select_view_take(struct select_run *r, const struct row_view *row, struct bytes body,
                       struct arena *a) MUST_USE;
err_t select_view_consume(struct select_run *r, struct bytes result, bool more,
                          bool *want_more) MUST_USE;
uint32_t select_view_rows_wanted(const struct select_run *r);
bool select_view_any_order(const struct select_run *r);
/* Gives r the rows of the view, as the base table has been read. */
err_t select_view_finish(struct select_run *r) MUST_USE;

#define SELECT_SCRATCH_BYTES 2048
/* Frees what the last row needed. */
void select_scratch_reset(struct select_run *r);

/* Evaluates a selector on the run's row; aggregates give what they came to. The value is in
 * run->scratch, in env's arena or in the row. */
err_t selector_eval(struct select_run *r, const struct selector *s, struct bytes *out) MUST_USE;
err_t selector_eval_json(struct select_run *r, const struct selector *s,
                         struct bytes *out) MUST_USE;
/* Feeds the row at hand to every aggregate. */
err_t aggregates_add(struct select_run *r) MUST_USE;
/* Puts the aggregates' results into aggregate_values; aggregates_reset() begins their states
 * anew. */
err_t aggregates_finish(struct select_run *r) MUST_USE;
void aggregates_reset(struct select_run *r);

#endif
