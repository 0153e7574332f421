/* What the files of COPY share: the job, its connections, and the sources that rows come from. */
#ifndef CLIENT_SHELL_COPY_PRIV_H
#define CLIENT_SHELL_COPY_PRIV_H

#include "client/copy/progress.h"
#include "client/copy/statement.h"
#include "client/shell/copy.h"

enum { COPY_CONNECTIONS_MAX = 64 };
#define COPY_TIME_FORMAT "%Y-%m-%d %H:%M:%S.%f%z" /* DATETIMEFORMAT when nothing else is said */

struct copy_column {
    struct bytes name, kind, type; /* kind: "partition_key", "clustering", "static", "regular" */
    int32_t position;
};
struct copy_job;
struct import;
struct export;
struct copy_link {
    struct copy_job *job;
    struct net_connection *connection; /* NULL: not connected */
    uint32_t in_flight;
};
struct copy_job {
    const struct copy_context *c;
    struct arena arena; /* lives as long as the job */
    struct copy_statement statement;
    struct copy_options options;
    struct bytes keyspace, table;
    struct copy_column *columns; /* all of the table, in cqlsh's order */
    uint32_t columns_count;
    struct bytes *names; /* those to copy */
    uint32_t names_count;
    bool counter; /* the table has counters */
    bool failed;  /* something was printed as an error */
    bool quiet;   /* the rows go to the shell's own output */

    struct net *net;
    struct ev_timer *tick;
    struct copy_link links[COPY_CONNECTIONS_MAX];
    uint32_t links_count;
    uint32_t reconnects; /* since something was answered */
    struct mono_us reconnect_at;
    struct prng random;

    struct copy_meter meter;
    struct mono_us started;
    struct buf line;       /* of progress */
    struct import *import; /* of copy_from.c */
    struct export *export; /* of copy_to.c */
};

/* Monotonic time. */
struct mono_us copy_now(void);
/* A line for the user, unless quiet; and one that makes the COPY fail. */
void copy_say(struct copy_job *j, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void copy_fail(struct copy_job *j, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* "Warning: …", which leaves the COPY as good as it is. */
void copy_warn(struct copy_job *j, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Shows the progress when it is time for it (last: in any case), in RATEFILE too. */
void copy_progress(struct copy_job *j, bool last);
/* "ks.table" with quotes where needed; names of columns likewise, with commas. */
void copy_put_table(const struct copy_job *j, struct buf *out);
void copy_put_name(struct bytes name, struct buf *out);
const struct copy_column *copy_find_column(const struct copy_job *j, struct bytes name);
static inline bool copy_is_key(const struct copy_column *c)
{
    return bytes_equal_str(c->kind, "partition_key") || bytes_equal_str(c->kind, "clustering");
}
/* "InvalidRequest - Error from server: …" of an ERROR answer, appended. */
void copy_put_error(const struct response *r, struct buf *out);

/* Opens the connections. answer gets a struct copy_link as context. False: it has been said why. */
typedef void copy_answer_fn(void *link, struct connection *c, const struct connection_answer *a);
bool copy_connect(struct copy_job *j, copy_answer_fn *answer);
/* Opens lost connections again, after a pause that grows. False: there is none and none can be had
 * any more. */
bool copy_reconnect(struct copy_job *j, copy_answer_fn *answer);
/* The connection with the fewest requests in flight that may take one more; NULL: none. */
struct copy_link *copy_pick(struct copy_job *j, uint32_t in_flight_max);
/* One turn of the loop; at most 50 ms. */
void copy_turn(struct copy_job *j);
bool copy_prepare(struct copy_job *j, struct bytes text, struct response *out);
/* Has the user had enough of it? */
bool copy_cancelled(const struct copy_job *j);

void copy_from(struct copy_job *j);
void copy_to(struct copy_job *j);

/* Rows from files named by patterns, or from the shell's input. */
struct copy_source {
    struct copy_job *job;
    struct csv_reader csv;
    struct bytes patterns;  /* those still to come */
    char **matches;         /* files of the pattern at hand, NULL at the end; in the job's arena */
    const char *errors;     /* ERRFILE, once it is known */
    const char *old_errors; /* where an earlier COPY's was moved; NULL: there was none */
    int fd;
    const char *path;           /* of the open file; NULL: the shell's input */
    bool open, ended, at_start; /* at_start: no record of the file was read yet */
    bool first;                 /* the record that was read last is the file's first one */
    bool delimited;             /* the file has named its delimiter itself */
    bool started;               /* its first bytes were */
    enum encoding encoding;
    struct buf coded; /* read, but not in UTF-8 yet */
    struct buf in;
    bool peeks;        /* nothing of `in` may be dropped */
    struct buf failed; /* why a peek got no further than `in` goes; empty: none did so */
    size_t at;
    uint32_t files;
    bool end_of_file;
    bool quotes_tell;         /* a text that looks like a null is told from one by its quotes */
    uint64_t line, next_line; /* where the record that was read last begins; the next one */
};
enum copy_read { COPY_READ_RECORD, COPY_READ_HEADER, COPY_READ_END, COPY_READ_ERROR };
void copy_source_open(struct copy_source *s, struct copy_job *j);
void copy_source_close(struct copy_source *s);
/* The next record, or with HEADER=true the heading of the next file: its fields are in csv.fields,
 * raw its bytes; both valid until the next call. Blank lines are left out. ERROR: what (appended to
 * why) stops this file; go on calling. */
enum copy_read copy_source_next(struct copy_source *s, struct bytes *raw, struct buf *why);
/* To look ahead: a mark is at the record that was read last, whose bytes are raw. A peek reads the
 * next record of the same file; false at its end, or some megabytes from the mark. A return makes
 * a marked record the one that was read last again; marks end with copy_source_next(). */
struct copy_mark {
    size_t at;
    uint64_t line;
};
struct copy_mark copy_source_mark(const struct copy_source *s, struct bytes raw);
bool copy_source_peek(struct copy_source *s, struct copy_mark from, struct bytes *raw);
void copy_source_return(struct copy_source *s, struct copy_mark to, struct bytes *raw);
/* Leaves out what is left of the open file. */
void copy_source_skip_file(struct copy_source *s);
/* 'people.csv', as messages name the open file. In the job's arena. */
const char *copy_source_name(const struct copy_source *s);

#endif
