/* One COPY FROM under way: what its files share. copy_from.c reads, converts and decides;
 * copy_columns.c knows which cell is whose, copy_custom.c how a file writes numbers and dates;
 * copy_flight.c sends, waits and counts. */
#ifndef CLIENT_SHELL_COPY_FROM_PRIV_H
#define CLIENT_SHELL_COPY_FROM_PRIV_H

#include "client/copy/convert.h"
#include "client/copy/custom.h"
#include "client/copy/pending.h"
#include "client/shell/copy_priv.h"
#include "cql/data/token.h"

enum {
    SLOTS_MAX = 16384,
    CHUNK_BYTES_MAX = 8 * 1024 * 1024,
    FLIGHT_BYTES_MAX = 64 * 1024 * 1024,
    BATCH_BYTES_MAX = 5 * 1024, /* Cassandra warns of larger batches (batch_size_warn_threshold) */
    TALLIES = 32,
    UNPREPARED_MAX = 10,
    DRAIN_S = 10, /* how long ctrl-C waits for what is under way */
};

/* In place of the length of a row's first value: a statement follows. */
#define ROW_IS_TEXT UINT32_C(0x80000000)
/* In place of a key: the row need not be sent. */
#define REPLACED UINT64_C(2)

enum slot_state { SLOT_FREE, SLOT_SENT, SLOT_WAITING };
struct slot {
    enum slot_state state;
    struct buf values, raw; /* of all rows */
    uint32_t *value_ends, *raw_ends;
    uint64_t *keys; /* as in the chunk */
    uint32_t rows;
    bool single;  /* the batch was refused: its rows go one by one */
    uint32_t row; /* the first that is not done */
    unsigned attempts, unprepared;
    struct copy_link *link;
    struct mono_us due; /* SENT: timed out; WAITING: to be sent again */
    uint32_t next_free;
};
/* Rows that were read and not sent yet. */
struct chunk {
    struct buf values, raw;
    struct row_end {
        size_t values, raw;
    } *rows;
    struct token *tokens;
    uint64_t *keys;     /* hash of each row's primary key, odd; 0: its order does not matter */
    bool keys_repeated; /* some are there again: see find_replaced() */
    struct pending all;
    uint32_t *order, *ends;
    uint32_t count, batches;
    uint32_t batch, next; /* to be sent: a batch, and where in order its first row is */
};
/* Messages of failures and how many rows each stands for: many rows, one line. */
struct tally {
    struct bytes text;  /* malloc'ed */
    struct bytes place; /* of the first row in its file; shares text's allocation; may be empty */
    uint64_t rows;
};

/* Which cells of a record are taken. */
struct cells {
    uint32_t *of;   /* of each column */
    bool *skip;     /* of each cell */
    uint32_t count; /* that a record has */
    bool reordered; /* the columns are not just the cells */
};

struct import {
    struct copy_job *j;
    struct copy_source source;
    struct convert convert;
    struct convert_column *columns; /* those that are imported */
    uint32_t columns_count;
    struct cells first_cells, cells_at; /* of the first file; of the one at hand */
    bool rewrite;         /* records of the file at hand are not in the form of the first one's */
    struct bytes *header; /* the first file's, for ERRFILE */
    uint32_t header_count;
    bool header_names;    /* all of its cells are columns */
    uint32_t hints_tried; /* records with too few or too many cells of which the cause was sought */
    struct bytes not_utf8; /* what is said of text that is no UTF-8; null: there was none */
    struct custom custom;  /* of the file whose number is custom_file */
    uint32_t custom_file;
    uint32_t spaces_file; /* the number of the last file that columns_check_spaces() has judged */
    bool looked_ahead;
    struct bytes *two_ways; /* what is said of each column with such cells; NULL: there was none */
    uint32_t *key;          /* partition key columns, in order, among columns */
    uint32_t key_count;
    bool simple_key; /* the primary key is one column */
    bool prepared;
    struct bytes id, metadata_id, query; /* query: its text, up to the values when not prepared */
    struct arena scratch;
    struct bytes *cells, *values;
    bool *quoted; /* of each of cells */
    struct buf rewritten;
    struct chunk chunk;
    struct token *ring;
    uint32_t ring_count;
    uint32_t batch_min, batch_max;

    struct pending pending; /* keys of the rows in slots */
    struct slot *slots;
    uint32_t slots_count, free; /* head of the free list; slots_count: none */
    uint32_t busy, waiting;
    size_t flight_bytes;
    uint64_t flight_rows, flight_rows_max;
    struct mono_us limited_until; /* by INGESTRATE: see rate.h */
    struct mono_us next_scan, stop_at;

    int64_t read;  /* records, skipped ones too */
    int64_t taken; /* of those, sent or failed */
    int64_t skipped;
    /* Records between a file's first one and its header, that one too. They count for SKIPROWS, as
     * who says it may mean them. */
    int64_t titles;
    uint64_t parse_errors, insert_errors, rows_failed;
    bool exhausted, stop, reprepare;
    struct tally tallies[TALLIES];
    uint32_t tallies_count;
    int error_file;
    const char *error_path;
    int64_t timeout_us;
};

/* With HEADER=true, before columns_choose(): the record that was read last, raw, is the first
 * file's header. False: the COPY cannot go on, it was said why. */
bool columns_of_header(struct import *im, struct bytes raw);
/* The same of the files after the first: false if the record is no header but a row, *raw. A file
 * that does not fit is left out. */
bool columns_next_header(struct import *im, struct bytes *raw);
/* The columns to import; of counters the keys come last, as in their UPDATE. names: what is said of
 * them. False: it was said why not. */
bool columns_choose(struct import *im, struct buf *names);
/* These judge the record that was read last, and return false, with a message, if the rest of its
 * file must be skipped. The first refuses a first record that names columns. The second refuses a
 * file whose records all have a space after every delimiter, if such a space would become part of a
 * text; *raw is the record anew afterwards. */
bool columns_check_first(struct import *im);
bool columns_check_spaces(struct import *im, struct bytes *raw);
/* Returns ERR_INVALID, with the column as fail's name, if the record that was read last has an enum
 * csv_flaw that the options do not accept. */
err_t columns_check_flaw(const struct import *im, struct fail *fail) MUST_USE;
/* A record that has not as many cells as it should: says what may be the cause, once. */
void columns_hint(struct import *im, struct bytes raw);

/* Learns from the record that was read last, which *raw is anew afterwards. True: its cells need
 * customs_read(), which gives them their plain form, in im->scratch, or fails with ERR_INVALID. */
bool customs_note(struct import *im, struct bytes *raw);
err_t customs_read(struct import *im, const struct bytes **cells, struct fail *fail) MUST_USE;

/* Counts rows that failed with the same message; flight_say() prints all of them. */
void flight_tally(struct import *im, struct bytes text, uint64_t rows);
void flight_say(struct import *im);
/* A record that is no row: counted, said, and written to ERRFILE. is_flawed is true if
 * columns_check_flaw() has rejected it. */
void flight_parse_error(struct import *im, const struct fail *why, struct bytes raw,
                        bool is_flawed);
/* The values of a converted row, which are behind their lengths, into values[0 … columns_count). */
void flight_row_values(const struct import *im, struct bytes row, struct bytes *values);

/* A free slot; there must be one. Then rows are added to it, and it is sent. Their keys are in
 * im->pending until they are done. */
struct slot *flight_take(struct import *im);
void flight_add(struct import *im, struct slot *s, struct bytes values, struct bytes raw,
                uint64_t key);
/* False: no connection can take it now. */
bool flight_send(struct import *im, struct slot *s);
/* It is sent (again) in so many microseconds. */
void flight_wait(struct import *im, struct slot *s, int64_t us);
/* The answers' owner. */
void flight_answer(void *link, struct connection *c, const struct connection_answer *a);
/* Times out what was sent too long ago, and sends what has waited enough. */
void flight_scan(struct import *im);
/* Everything under way failed; or only what waits to be sent again. */
void flight_give_up_all(struct import *im, const char *why);
void flight_give_up_waiting(struct import *im);

#endif
