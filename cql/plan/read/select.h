/* Executes a compiled SELECT: it says which partitions and slices to read, and turns what was read
 * into protocol rows. */
#ifndef CQL_PLAN_READ_SELECT_H
#define CQL_PLAN_READ_SELECT_H

#include "cql/plan/statement.h"

/* An execution gives one page. All its memory is in env->arena, but for the rows buffer, which is
 * the caller's. */
struct select_run;

/* Tells which rows the reader may see, by their keys. */
struct select_guard {
    bool (*shows)(const struct select_guard *g, struct bytes pk, struct bytes ck);
};

struct select_options {
    int32_t page_size;         /* rows; <= 0: no paging */
    struct bytes paging_state; /* from the client: hostile; BYTES_NULL for the first page */
    size_t page_bytes; /* a page ends with the row that brings it there; 0: only by its rows */
    const struct select_guard *guard; /* must outlive the run; NULL: all rows may be seen */
};

/* What a SELECT's WHERE asks for, as far as guardrails look at it. */
struct select_shape {
    bool keys_in, clusterings_in; /* an IN on the partition key, on clustering columns */
    bool is_one_row;              /* it names a whole primary key */
    bool uses_index;
    size_t values_filtered; /* columns outside the key that rows are filtered by */
};
struct select_shape select_shape(const struct statement *s);

/* Begins an execution: evaluates restrictions with the bound values. On success *run is ready;
 * select_command() is NULL when nothing can match (an empty IN, say). select_consume() then appends
 * rows ([int len][bytes] a column, no row header) to rows. Returns ERR_INVALID with Cassandra's
 * texts, and ERR_PROTOCOL "Invalid value for the paging state" for a bad one. */
err_t select_begin(const struct statement *s, struct exec_env *env, const struct select_options *o,
                   struct buf *rows, struct select_run **run) MUST_USE;

/* Returns the paging state with which a SELECT from t continues after the row whose primary key
 * has these values. */
struct bytes select_state_after(const struct table *t, const struct bytes *key, struct arena *a);
/* The reverse, for the state of an empty page. Where that has ended behind a partition, the
 * clustering values are null, and the partition has had no row in any page. Returns ERR_CORRUPT for
 * another state. */
err_t select_state_key(const struct table *t, struct bytes state, struct arena *a,
                       struct bytes *key_out) MUST_USE;

/* Returns how many rows an index has under some terms, or `most` when there are no fewer. It may
 * count in a sample, such as one shard. */
typedef uint32_t select_count(void *ctx, const struct table *t, const struct find *f,
                              uint32_t most);
/* Lets the condition lead the search that leaves the fewest rows, as far as `count` knows. */
void select_pick_find(struct select_run *r, select_count *count, void *ctx);

/* Lets the read look at all rows, whatever an index could find. */
void select_search_nothing(struct select_run *r);

/* Appends the access path in words, such as "search of index users_city_idx". */
void select_put_path(const struct select_run *r, struct buf *out);

/* Lets the run use several reads, so that it can leave out rows behind a PER PARTITION LIMIT that
 * replicas cannot count. The caller then asks select_next_read() whenever a read has succeeded. */
void select_allow_reads(struct select_run *r);
/* Gives what is to be read next, and returns false if nothing is. */
bool select_next_read(struct select_run *r, const struct read_command **command,
                      const struct read_position **position);

struct pointer;
/* Is told of each pointer in a directory whose row was not where it says. */
struct stale_pointer_sink {
    void (*take)(struct stale_pointer_sink *sink, const struct table *base,
                 const struct index *view, const struct pointer *p);
};
struct attribute_names {
    const struct bytes *names;
    size_t count;
};
struct select_view_options {
    uint64_t base_rows;  /* about how many rows the base table has; 0: nobody knows */
    uint64_t base_bytes; /* that they take on disk; 0: nobody knows */
    /* NULL, or the attributes of items that the reader looks at. Items may come without others. */
    const struct attribute_names *attributes;
    bool may_use_directory;
    struct stale_pointer_sink *stale; /* or NULL */
};
/* Begins to read a materialized view (statement->base is set): what is to be read first is
 * *command; NULL: nothing. Its answers go to select_consume() like any. */
err_t select_view_begin(struct select_run *r, const struct select_view_options *o,
                        const struct read_command **command,
                        const struct read_position **position) MUST_USE;
/* Says what is to be read next, as that read has ended with err. *command is NULL when nothing is.
 * is_over: nothing of the reads before is under way, so what they were made of may be used again.
 * Returns err, unless the view can do without that read. */
err_t select_view_next(struct select_run *r, err_t err, bool is_over,
                       const struct read_command **command,
                       const struct read_position **position) MUST_USE;
/* Returns how many bytes of rows of a view are held until its base table has been read. */
size_t select_view_bytes(const struct select_run *r);

/* True for an ORDER BY … ANN OF that can use its index, which takes several reads too. */
bool select_is_nearest(const struct select_run *r);
/* Returns the first read. All of them begin at the start of their commands. rows: about how many
 * the table has; 0: nobody knows. */
const struct read_command *select_nearest_begin(struct select_run *r, uint64_t rows);
/* Does what select_view_next() does. */
err_t select_nearest_next(struct select_run *r, err_t err,
                          const struct read_command **command) MUST_USE;

/* These say what to read next, from where, and how many rows at most are useful in the next chunk;
 * the server bounds it further. The command stays the same over the run; the position starts from
 * the paging state. */
const struct read_command *select_command(const struct select_run *r);
const struct read_position *select_position(const struct select_run *r);
uint32_t select_rows_wanted(const struct select_run *r);
/* Returns how many more partitions are useful, if they have as many rows as the last one. */
uint32_t select_keys_wanted(const struct select_run *r);
/* True if neither a page nor a LIMIT ends the read before its data does. */
bool select_reads_all(const struct select_run *r);
/* True if rows are only counted: chunks may then be given in any order. */
bool select_any_order(const struct select_run *r);

/* Returns how many rows of its only partition complete the answer, or the page: UINT32_MAX if that
 * depends on what they say. */
uint32_t select_rows_in_all(const struct select_run *r);
/* True if the page may end anywhere, so that fewer rows will do. */
bool select_may_be_short(const struct select_run *r);
/* Ends the answer or the page with the chunk that was consumed last, though more was wanted.
 * Returns false if that cannot be: then there may be more that belongs to it. */
bool select_end_here(struct select_run *r);
/* Ends the page if it can, because the read is passing many dead rows, and has come to a position.
 * A page without a row ends only with may_be_empty, because applications take the first row of the
 * first page. Returns false if the read has to go on. */
bool select_end_among_dead(struct select_run *r, const struct read_position *passed,
                           bool may_be_empty);

/* Takes a chunk of the merged, live-only answer (cql/data/read.h), in order. more tells that the
 * reader may have more. *want_more is cleared when the page, the limit or the data is at its end.
 * Returns ERR_CORRUPT, and what functions return: ERR_INVALID, ERR_FUNCTION_FAILURE. */
err_t select_consume(struct select_run *r, struct bytes result, bool more,
                     bool *want_more) MUST_USE;

/* Lets the page at hand end with its next row, as memory is scarce. Returns false when this select
 * is not paged. */
bool select_shorten_page(struct select_run *r);

/* Returns the command for messages, also of a run that is finished. */
const struct read_command *select_asked(const struct select_run *r);
/* Appends what the run reads as a statement, as Cassandra's warnings show it. If it names its
 * partitions, that is what it reads of the one with the token. */
void select_put_text(const struct select_run *r, struct token token, struct buf *out);

/* Ends the page: aggregates and ORDER BY over IN append their rows now. *count is how many rows
 * were appended in all. *paging_state is BYTES_NULL on the last page; a page that is full may be
 * followed by an empty one. */
err_t select_finish(struct select_run *r, uint32_t *count, struct bytes *paging_state) MUST_USE;

#endif
