/* Requests, as a protocol sees them. It makes one with request_new(), and passes it to one of the
 * functions execute_…() below, or to execute_fail(). From then on the request is the executor's,
 * which answers through caller_calls.answer, at once or in a later turn, and then frees it.
 * Whatever is passed with a request must live as long as that: in its arena. */
#ifndef SERVER_EXECUTE_REQUEST_H
#define SERVER_EXECUTE_REQUEST_H

#include "cql/wire/params.h"
#include "server/execute/caller.h"

enum request_kind {
    REQUEST_SELECT,
    REQUEST_VIEW, /* a SELECT from a materialized view or with a vector index: read after read */
    REQUEST_WRITE,
    REQUEST_CAS,
    REQUEST_PREPARE,
    REQUEST_CHANGE,
    REQUEST_LOGIN,
    REQUEST_IMPORT,
    REQUEST_SEAL,
    REQUEST_TRACE /* the executor's own: writes rows of a trace, answers nobody */
};

/* Why a request goes through rounds, which decides how it is answered. */
enum cas_kind { CAS_OF_IF, CAS_OF_TRANSACTION, CAS_OF_PLAIN, CAS_OF_ITEMS };

/* Memory of a protocol that requests use without copying it. Its last holder frees it, because a
 * request may outlive its connection. */
struct request_loan {
    uint32_t holders;
    void (*free)(struct request_loan *loan);
};
static inline void request_loan_release(struct request_loan *loan)
{
    if (--loan->holders == 0)
        loan->free(loan);
}

/* A statement of a batch. */
struct kept_statement {
    struct kept_statement *next;
    struct statement *statement;
};

/* One request in flight. Requests are pooled, and their arenas keep a chunk, so that the next one
 * allocates nothing. */
struct request {
    struct sender sender;
    struct list link; /* of its host: in flight, or free */
    struct execute_host *host;
    struct caller *caller; /* NULL when the connection is gone */
    struct arena arena;
    uint32_t refs; /* messages out */
    bool answered;
    bool is_batch; /* of execute_batch() */
    int32_t tag;   /* the protocol's own number for it */
    enum request_kind kind;
    uint8_t measured; /* enum latency_kind it is counted as; COORDINATED: none */
    struct mono_us started, deadline;
    struct fail fail;
    struct bytes text;           /* of a QUERY; gone once its statement is made */
    struct statement *statement; /* reference */
    struct kept_statement *kept; /* of a batch: references */
    struct exec_env env;
    uint16_t consistency;
    /* The protocol may set these before it has the request executed. */
    struct bytes request_id; /* see cql/plan/write/request_id.h; or null */
    uint8_t attempt;         /* its number among those with that id, from 1; 0: unknown */
    bool knows_columns;      /* its client has the statement's result columns */
    bool page_may_be_empty;  /* see select_end_among_dead() */
    uint32_t page_bytes;     /* a page ends with the row that makes it so large; 0: the default */
    const struct attribute_names *attributes; /* see struct select_view_options */
    const struct items_basis *basis;          /* of a schema change: see struct message_change */
    /* These go with the answer. Each may be empty. */
    struct buf warnings;      /* value_put() each */
    struct bytes told_id;     /* the request id that a write has had */
    struct bytes told_report; /* JSON: see report.h */
    struct bytes told_trace;  /* the id of the trace that the client asked for */
    const uint8_t *new_shape; /* the metadata id, if the client has named another; 16 bytes */
    /* SELECT */
    struct select_run *run;
    struct buf rows;
    struct coord_read *read;
    struct kept_read *older_reads; /* decided, but not everything of them is back */
    uint32_t reads_out;            /* reads of which something is out */
    struct read_met *met;          /* NULL, or the most that the earlier reads have met */
    /* NULL, or the replica plan of the read before `read`. */
    const struct replica_plan *earlier_plan;
    /* writes */
    struct modify_run *modify;
    struct coord_write write;
    struct prior_reads *prior_reads; /* NULL: it has begun none */
    const char *write_type;
    struct message_cas *cas; /* of what goes through rounds; NULL else */
    uint8_t cas_kind;        /* enum cas_kind */
    bool has_lost;           /* it is counted: see loss.c */
    bool is_whole;           /* what is read is to come in one piece */
    bool is_looking;         /* cas is out on behalf of the read that is under way */
    bool is_paused;          /* its read was refused, and `fail` is told at the deadline */
    bool counts;             /* the mutations are updates of counters */
    struct sealing *sealing; /* of REQUEST_SEAL */
    /* PREPARE, schema changes */
    struct preparation *prepare;
    struct message_change *change;
    /* Logins, and statements that set a password. */
    struct message_password *password;
    size_t bytes_charged;        /* its part of the host's requests_bytes */
    size_t chunks_charged;       /* of that, for chunks of its read */
    size_t bytes_ahead;          /* of that, given in advance and not used by rows or chunks yet */
    size_t dropped_bytes;        /* of a chunk for which there was no memory */
    size_t large_bytes;          /* its part of the host's, until it is answered */
    struct query_record *logged; /* NULL: it is not for the full query log */
    struct slices *slices;       /* NULL: it calls no function of a user; see slices.h */
    struct trace *trace;         /* NULL: not traced, as nearly always; see trace.h */
    struct report *report;       /* NULL: none was asked for; see report.h */
    bool is_watched;             /* there is one of these two */
};

/* How a request has ended. */
struct request_result {
    enum answer_kind {
        ANSWER_VOID,
        ANSWER_ROWS,
        ANSWER_KEYSPACE, /* of USE: the caller has it now */
        ANSWER_PREPARED,
        ANSWER_SCHEMA_CHANGE,
        ANSWER_LOGGED_IN,
        ANSWER_ERROR, /* the request's `fail` says which */
    } kind;
    const struct prepared_form *prepared; /* ANSWER_PREPARED */
    const struct schema_event *event;     /* ANSWER_SCHEMA_CHANGE */

    /* ANSWER_ROWS */
    const struct column_spec *columns;
    uint16_t columns_count;
    /* Not null: another node has made the answer, and these are its columns, by columns_put(). */
    struct bytes encoded_columns;
    /* They are the statement's own, so the request's knows_columns and new_shape apply. */
    bool has_own_columns;
    struct bytes paging_state; /* null: this is the last page */
    uint32_t rows_count;
    struct bytes rows; /* their values, value_put() each */
    /* NULL, or the malloc'ed buffer of those rows. The protocol may take it, and zero *buffer. */
    struct buf *buffer;
};

static inline uint32_t request_role(const struct request *r)
{
    return r->caller ? r->caller->role : ROLE_NOBODY;
}

/* Returns a request of that caller, which is charged with so many bytes besides its own. */
struct request *request_new(struct caller *c, size_t bytes);
/* Traces r if its client has asked for that, or if the host's share of requests draws it. */
void trace_begin(struct request *r, bool asked);
/* Begins the report that r's client has asked for. */
void report_begin(struct request *r);

void execute_query(struct request *r, const struct request_query *q);
void execute_prepare(struct request *r, const struct request_prepare *p);
/* x->result_metadata_id is null if the protocol cannot tell which shape its client knows. */
void execute_prepared(struct request *r, const struct request_execute *x);
void execute_batch(struct request *r, const struct request_batch *b);
/* Executes a SELECT of own_statement(). The parameters have the values of its bind variables. */
void execute_own(struct request *r, struct statement *s, const struct query_params *p);
/* Runs actions on items as one transaction, and sets the statements of the steps. Their tables are
 * those of the host's schema, and their memory is part of the loan, or of r's arena if the loan is
 * NULL. The answer has a row for each step, for item_result_read(). One step with a request_id of
 * 16 bytes is applied at most once. */
struct item_step;
void execute_items(struct request *r, struct item_step *steps, size_t count,
                   struct request_loan *loan);
/* Seals a stream (seal.h). The rows of the answer are one seal_put(). Its times are 0 if this
 * node's view was outdated. */
struct seal_request;
void execute_seal(struct request *r, const struct seal_request *request);
/* True if the caller's role has the permissions for a statement of own_statement(). */
bool execute_is_permitted(const struct caller *x, const struct statement *s, struct arena *a);
/* Writes a piece of one of Cassandra's SSTables (cql/sstable/piece.h) to a table. */
void execute_import(struct request *r, uint16_t consistency, struct bytes keyspace,
                    struct bytes table, struct bytes piece);
/* Writes nothing, and fails with ERR_INVALID if SSTables with writes from that time on could bring
 * back rows that were deleted from the table. */
void execute_import_check(struct request *r, struct bytes keyspace, struct bytes table,
                          struct wall_us oldest);
/* Writes a record of a DynamoDB export to a table of items, or describes that table.
 * execute_import_item.c defines `rest`. */
void execute_import_item(struct request *r, struct bytes keyspace, struct bytes table,
                         struct bytes rest);
/* Gives r's caller that role, if the password is right. Neither contains a NUL, and the password is
 * overwritten afterwards. */
void execute_login(struct request *r, struct bytes role, struct bytes password);
/* Answers with an error, and ends r unless messages are out. */
void execute_fail(struct request *r, err_t err);

#endif
