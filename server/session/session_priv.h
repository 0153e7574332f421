/* The files of this folder and its unit tests share these. */
#ifndef SERVER_SESSION_SESSION_PRIV_H
#define SERVER_SESSION_SESSION_PRIV_H

#include "cql/wire/frame.h"
#include "cql/wire/request.h"
#include "cql/wire/response.h"
#include "server/session/cas.h"
#include "server/session/guardrails.h"
#include "server/session/output.h"
#include "server/session/session.h"

enum { EVENT_TOPOLOGY = 1, EVENT_STATUS = 2, EVENT_SCHEMA = 4 };
/* A session's buffers keep so much room when they are empty, and so much input is read behind what
 * has to wait. */
enum { SESSION_INPUT_KEEP = 64 * 1024 };
/* Statements that a session is known to be permitted. */
enum { SESSION_ALLOWED = 16 };

struct session {
    struct list link, link_output;
    struct list link_stranger;     /* of the host's strangers, or alone */
    struct mono_us stranger_since; /* the connection, or the last answer to a wrong password */
    struct session_host *host;
    void *driver;
    uint64_t id;
    char address[64];
    uint16_t port;
    uint8_t version; /* of the STARTUP; 0 before */
    bool framing;    /* v5 frames from now on */
    bool ready, closing;
    bool over; /* it closes at once: nobody waits until its client has read what is left */
    enum compression compression;
    struct buf in;        /* raw bytes not taken apart yet */
    struct buf envelopes; /* v5: payload of frames that were not self-contained */
    struct buf scratch;
    struct output output;
    uint32_t output_max;   /* unsent output above which it is not read from */
    struct arena arena;    /* driver name and so on: bounded by STARTUP */
    struct bytes keyspace; /* malloc'ed, or null */
    bool warned_of_use;    /* it has prepared a statement that depends on that keyspace */
    struct bytes driver_name, driver_version;
    uint32_t role;                     /* whose session it is: an id, or ROLE_… */
    bool guarded;                      /* what it wants is checked: see authorize.c */
    bool authenticating;               /* the next message must be an AUTH_RESPONSE */
    bool logging_in;                   /* the password is being checked: nothing more is taken */
    uint8_t tries;                     /* wrong ones */
    struct bytes role_name;            /* in arena */
    uint64_t allowed_epoch;            /* of the view that `allowed` holds for */
    uint64_t allowed[SESSION_ALLOWED]; /* serials of statements */
    struct role_use *use;              /* NULL: it is not counted. See rates.h */
    const char *tls_protocol, *tls_cipher; /* NULL: without TLS */
    uint8_t events;
    size_t bytes_counted; /* its part of the host's sessions_bytes */
    uint32_t in_flight;
    uint32_t window;     /* requests that may be in flight: see session_answered() */
    size_t answer_bytes; /* what its answers lately took, large ones weighing more */
    /* What follows is about the next message in its input: see admission.c. */
    bool held;              /* it may not begin yet */
    bool crowded;           /* … as too many requests are in flight */
    bool let_in;            /* it is its turn to have memory */
    bool throws;            /* it is refused rather than held: THROW_ON_OVERLOAD */
    bool paced;             /* its requests are counted: see rates.h */
    uint32_t rate_met;      /* it is refused for this limit on requests per second; 0: for memory */
    struct list link_paced; /* of the host's paced, or alone */
    uint32_t elsewhere;     /* the window is wider by so many: requests that wait for other nodes */
    size_t reserved;        /* of a message that comes in parts: it has so much memory */
    struct list link_starved;     /* of the host's starved, or alone */
    struct mono_us starved_since; /* 0: it does not wait for memory */
    size_t starved_bytes;
    size_t discard;      /* bytes of a refused message that are still to come */
    size_t looked_ahead; /* of the envelopes kept: up to here no OPTIONS is left */
    uint64_t requests;
    struct mono_us loss_told; /* see loss.c */
    uint32_t losses_untold;
    struct mono_us last_input;
    bool overlaps;       /* it has had several requests in flight */
    uint32_t drained;    /* how often all its output had left */
    struct heard *heard; /* see heard.c */
    uint32_t heard_cap, heard_count;
};

/* Has the session serve requests: STARTUP is done, and the login, if there is one. */
void session_begin(struct session *s);
/* Ends a session whatever its client has still to read: who reads nothing would stay for ever. */
void session_end(struct session *s);

/* admission.c */
/* Notes that an answer of so many bytes was made for s, whose window follows. */
void session_answered(struct session *s, size_t bytes);
/* Tells whether the message that is next in the input of s may begin or, when it is not whole, be
 * waited for: yes; later, when s is held and looked at again once it may; or no, as it is to be
 * refused. */
enum admission { ADMISSION_YES, ADMISSION_LATER, ADMISSION_NO };
enum admission session_admit(struct session *s, const struct envelope *e, bool whole);
/* Gives back the memory that s had for a message, which is gone. */
void session_unreserve(struct session *s);
/* Notes that s does not wait for memory any more. */
void session_sated(struct session *s);
/* Returns the first session that waits for memory, when there is some: it is to go on with its
 * input. It returns NULL when there is none. */
struct session *session_next_starved(struct session_host *h);
/* Lets sessions begin more requests when theirs wait for other nodes. It is due at look_due. */
void session_look(struct session_host *h);
/* Closes sessions whose unfinished messages take the memory that others wait for, and do not go
 * on. */
void session_end_stalled(struct session_host *h);

struct prepared {
    struct list lru;
    uint8_t id[16];
    uint8_t metadata_id[16];     /* of the shape that clients were told last */
    struct statement *statement; /* NULL: stale, to be prepared again */
    struct schema *schema;       /* the last that it was seen to fit; a reference, or NULL */
    uint64_t shape; /* numbers the shapes of all statements of the shard, for heard.c */
    /* These are sets of sessions, made with prepared_user(): who used it as it is, and who did when
     * it had another shape. */
    uint64_t users, suspects;
    uint64_t suspects_last;      /* none of those is newer; 0: it never had another shape */
    struct bytes text, keyspace; /* malloc'ed; keyspace is null when the statement is qualified */
};

struct preparation {
    struct prepared_form form;
    struct bytes keyspace; /* in which the text is read */
    uint32_t drained;      /* for heard_prepared() */
};

/* A statement of a batch. */
struct kept_statement {
    struct kept_statement *next;
    struct statement *statement;
};

enum request_kind {
    REQUEST_SELECT,
    REQUEST_VIEW, /* a SELECT from a materialized view: read after read */
    REQUEST_WRITE,
    REQUEST_CAS,
    REQUEST_PREPARE,
    REQUEST_CHANGE,
    REQUEST_LOGIN,
    REQUEST_IMPORT,
    REQUEST_TRACE /* the session's own: writes rows of a trace, answers nobody */
};

/* Why a request goes through rounds, which decides how it is answered. */
enum cas_kind { CAS_OF_IF, CAS_OF_TRANSACTION, CAS_OF_PLAIN };

/* One request in flight. Requests are pooled, and their arenas keep a chunk, so that the next one
 * allocates nothing. */
struct request {
    struct sender sender;
    struct list link; /* of the session's host: in flight, or free */
    struct session_host *host;
    struct session *session; /* NULL when the connection is gone */
    struct arena arena;
    uint32_t refs; /* messages out */
    bool answered;
    uint8_t version, opcode;
    int16_t stream;
    enum request_kind kind;
    uint8_t measured; /* enum latency_kind it is counted as; COORDINATED: none */
    struct mono_us started, deadline;
    struct fail fail;
    struct bytes text;           /* of a QUERY; gone once its statement is made */
    struct statement *statement; /* reference */
    struct kept_statement *kept; /* of a batch: references */
    struct exec_env env;
    struct buf warnings;
    struct bytes request_id; /* as the payload had it, or null */
    struct buf payload;      /* of the answer: a [bytes map], or empty */
    uint16_t consistency;
    bool skip_metadata, metadata_changed;
    const uint8_t *metadata_id; /* 16 bytes, v5 */
    /* SELECT */
    struct select_run *run;
    struct buf rows;
    struct coord_read *read;
    struct kept_read *older_reads; /* decided, but not everything of them is back */
    uint32_t reads_out;            /* reads of which something is out */
    /* writes */
    struct modify_run *modify;
    struct coord_write write;
    size_t modify_read; /* index of the read being answered */
    struct buf modify_result;
    const char *write_type;
    struct message_cas *cas; /* of what goes through rounds; NULL else */
    uint8_t cas_kind;        /* enum cas_kind */
    bool has_lost;           /* it is counted: see loss.c */
    bool is_whole;           /* what is read is to come in one piece */
    bool is_looking;         /* cas is out on behalf of the read that is under way */
    bool is_paused;          /* its read was refused, and `fail` is told at the deadline */
    bool counts;             /* the mutations are updates of counters */
    /* PREPARE, schema changes */
    struct preparation *prepare;
    struct message_change *change;
    /* Logins, and statements that set a password. */
    struct message_password *password;
    size_t bytes_charged;  /* its part of the host's requests_bytes */
    size_t chunks_charged; /* of that, for chunks of its read */
    size_t large_bytes;    /* its part of the host's, until it is answered */
    struct trace *trace;   /* NULL: not traced, as nearly always; see trace.h */
    struct report *report; /* NULL: none was asked for; see report.h */
    bool is_watched;       /* there is one of these two */
};

/* session.c */
/* Closes s, whose message cannot be taken, with OVERLOADED. */
void session_refuse_input(struct session *s);
/* admission.c */
/* True if there is room for n more bytes on this shard, and on the node. Shards take from the
 * node's memory in large pieces and keep a piece more than they need, so that they do not share a
 * counter for every request. */
bool session_host_has_room(struct session_host *h, size_t n);
/* Gives back to the node what is more than a piece too much, after memory was let go. */
enum { LEASE_BYTES = 256 * 1024 };
void session_host_return_lease(struct session_host *h);
static inline void session_host_give_back(struct session_host *h)
{
    if (h->leased_bytes > h->requests_bytes + h->sessions_bytes + 2 * LEASE_BYTES)
        session_host_return_lease(h);
}
/* session.c */
/* Returns the buffer that takes the next envelope. session_touch_output() is to be called after. */
struct buf *session_envelopes(struct session *s);
void session_set_keyspace(struct session *s, struct bytes keyspace);

/* events.c */
void session_put_schema_change(struct buf *out, const struct schema_event *e);

/* request.c */
void request_handle(struct session *s, const struct envelope *e, struct bytes body);
struct request *request_new(struct session *s, const struct envelope *e);
/* Returns a request of nobody's, charged with so many bytes. */
struct request *request_take(struct session_host *h, size_t bytes);
/* Keeps a read that is decided until the request is done, which ends it. */
void request_keep_read(struct request *r, struct coord_read *read);
/* Takes over a reference to a statement until the request is done. */
void request_keep_statement(struct request *r, struct statement *s);
/* Answers with an error if somebody still waits for it. request_done() then ends the request. */
void request_fail(struct request *r, err_t err);
void request_done(struct request *r);
/* Frees a request that is not in flight. */
void request_free(struct request *r);
/* Starts the response envelope for r, with its warnings, and returns where it goes on; NULL when
 * nobody listens. request_end_response() closes it. */
struct buf *request_begin_response(struct request *r, uint8_t opcode, size_t *at);
void request_end_response(struct request *r, struct buf *out, size_t at);
/* Closes it with r's rows as its last bytes. */
void request_end_with_rows(struct request *r, struct buf *out, size_t at);
/* Notes that r has been answered while messages are out: it no longer counts as one of its
 * session's. */
void request_leave_session(struct request *r);
/* Lets the requests of s end unheard, as its connection is gone. */
void request_orphan(struct session *s);
void session_error(struct session *s, uint8_t version, int16_t stream, const struct fail *f);

/* request.c */
/* Shows the messages that r has just sent to its trace and its report, of which it has one. */
void request_sent(struct request *r);

/* loss.c */
/* Takes, and frees, what a replica had that is newer than r's write. */
void loss_take(struct request *r, struct write_loss *loss);
void loss_log_free(struct session_host *h);

/* slow.c */
/* Notes that r, which is being answered, has taken long. */
void slow_note(struct request *r);
void slow_log_free(struct session_host *h);

/* payload.c */
/* Takes what is ours out of a request's custom payload. */
void payload_read(struct request *r, struct bytes payload);
/* Puts a value into the answer's payload, which protocol version 3 does not have. */
void payload_answer(struct request *r, const char *key, struct bytes value);

/* prepared.c */
/* Returns the bit that stands for a session in sets of them. Two may share a bit: then one is
 * suspected for the other's sake. */
static inline uint64_t prepared_user(const struct session *s)
{
    return 1ull << (s->id & 63);
}
struct prepared *prepared_find(struct session_host *h, struct bytes id);
/* Takes over what a PREPARE made, unless what is there is of a newer schema. Text and keyspace are
 * copied. */
void prepared_put(struct session_host *h, const struct prepared_form *f);
void prepared_free(struct session_host *h, struct prepared *p);
/* Compiles p again if the schema has moved on. Returns false when p is stale: whoever executes it
 * must prepare it again. */
bool prepared_refresh(struct session_host *h, struct prepared *p);
/* Computes a statement's id as Cassandra's QueryProcessor.computeId: the MD5 of keyspace and text,
 * the same on every shard and node. keyspace is null for a statement that is qualified. */
void prepared_id(struct bytes keyspace, struct bytes text, uint8_t *out);
/* Computes a digest of the statement's shape: of all that PREPARE tells about its result and its
 * bind variables. */
void prepared_metadata_id(const struct statement *s, uint8_t *out);

/* --- heard.c. In its functions `what` is the number of a shape, or refused_id(). */
void heard_free(struct session *s);
/* Notes that an EXECUTE is being answered with UNPREPARED. */
void heard_refused(struct session *s, uint64_t what);
/* Notes that the answer to a PREPARE has just been put into the output. drained is what
 * session->drained was when the PREPARE came. */
void heard_prepared(struct session *s, uint64_t what, uint32_t drained);
bool heard_was_refused(const struct session *s, uint64_t what);
/* True if a request that comes now was made by a client who knows. */
bool heard_knows(const struct session *s, uint64_t what);

/* execute.c */
void execute_query(struct request *r, const struct request_query *q);
void execute_prepared(struct request *r, const struct request_execute *x);
void execute_prepare(struct request *r, struct bytes text, struct bytes keyspace);
void prepare_respond(struct request *r);
/* Looks closer at a statement that is not there (p is NULL), is of an older schema, or had another
 * shape when r's session used it. Returns OK if r can be executed nevertheless, else
 * ERR_UNPREPARED. metadata_id is what the client sent with the id, empty when nothing. */
err_t execute_look_closer(struct request *r, struct prepared *p, struct bytes id,
                          struct bytes metadata_id) MUST_USE;
/* Finds the prepared statement with that id, current and as r's client knows it. Returns
 * ERR_UNPREPARED when there is none. */
static inline MUST_USE err_t execute_find_prepared(struct request *r, struct bytes id,
                                                   struct bytes metadata_id, struct prepared **out)
{
    struct prepared *p = *out = prepared_find(r->host, id);
    uint64_t user = prepared_user(r->session);
    if (__builtin_expect(p == NULL || p->statement == NULL || p->schema != r->host->schema ||
                             (p->suspects & user),
                         0))
        TRY(execute_look_closer(r, p, id, metadata_id));
    p->users |= user;
    return OK;
}
/* Takes a message of a request that is back. */
void execute_reply(struct sender *request, struct message *m);

/* The kinds of requests share what follows. execute_finish() ends r unless messages are out;
 * execute_fail() answers with the error first. */
void execute_finish(struct request *r);
void execute_fail(struct request *r, err_t err);
void execute_respond_void(struct request *r);
/* Returns the values with the wire's "unset" turned into plan's, in the request's arena. */
const struct bytes *execute_values(struct request *r, const struct bytes *values, uint16_t count);
void execute_set_env(struct request *r, const struct query_params *p);
/* Sets the deadline, counted from the request's start: by the statement's own USING TIMEOUT, else
 * default_us. */
err_t execute_set_deadline(struct request *r, int64_t default_us) MUST_USE;
/* Answers with what a read that failed tells its client. */
void execute_read_failure(struct request *r, err_t err);

/* execute_write.c */
void execute_batch(struct request *r, const struct request_batch *b);
void execute_modify(struct request *r, const struct query_params *p);
/* Goes on with an update when a read that it needs first has moved on. */
void execute_write_read(struct request *r, struct coord_read *read, enum coord_progress progress);
void execute_read_due(struct request *r);
void execute_write_reply(struct request *r, struct message *m);
/* Answers a write that is out of time. */
void execute_write_timeout(struct request *r);
/* Looks at a write that has a time at which it asks another node. */
void execute_write_tick(struct request *r);

/* execute_import.c */
void execute_import(struct request *r, struct bytes body);
void execute_import_reply(struct request *r, struct message *m);

/* What SELECTs from tables and views share. */
struct read_command;
struct read_position;
void execute_select_read(struct request *r, const struct read_command *c,
                         const struct read_position *position);
void execute_select_respond(struct request *r);
/* Charges r for what its read holds of the answers. */
void execute_charge_chunks(struct request *r);

/* execute_view.c */
/* Reads a view, from its first command on. */
void execute_view(struct request *r, const struct read_command *c,
                  const struct read_position *position);
/* Goes on when one of its reads has moved on. */
void execute_view_read(struct request *r, struct coord_read *read, enum coord_progress progress);
void execute_view_reply(struct request *r, struct message *m);

/* execute_cas.c */
/* Executes parts of which any has an IF. serial is as the protocol has it. */
void execute_cas(struct request *r, const struct modify_part *parts, size_t count,
                 enum modify_batch batch, uint16_t serial);
void execute_cas_reply(struct request *r, struct message *m);
/* True if a SERIAL read may have to wait for what was decided. */
bool execute_needs_barrier(const struct request *r, const struct read_command *c);
/* Sends what a SERIAL read of one partition waits for: a VERB_CAS without a run. */
err_t execute_barrier(struct request *r, const struct read_command *c) MUST_USE;
/* Sends that for the read that is under way, mostly once more: see coord_read_asks().
 * Returns false if there is nothing to look at, as the keyspace has no votes. */
bool execute_look_again(struct request *r);
/* Says in how large a piece a SERIAL read gets its partition, or its page, as it was at one moment:
 * what comes in several would show half of an update that others make meanwhile. Of a range it
 * returns zeros. */
struct coord_whole execute_whole(struct request *r, const struct read_command *c,
                                 size_t page_bytes);
/* Answers one that is out of time. */
void execute_cas_timeout(struct request *r);
/* Frees what it holds. */
void execute_cas_end(struct request *r);

/* execute_counter.c */
/* Notes that r, whose consistency is known, changes counters by s or, of a batch, by s too. Returns
 * ERR_INVALID for levels at which that cannot be. */
err_t execute_counter_begin(struct request *r, const struct statement *s) MUST_USE;
/* Counts the partitions of a batch. */
void execute_counter_measure(struct request *r, size_t partitions);

/* login.c */
/* Has a client who has sent STARTUP prove who he is, if the node wants that. False: it does not. */
bool login_begin(struct session *s, const struct envelope *e);
/* Notes a new session of a node whose clients must log in: of too many that have not, one goes. */
void login_opened(struct session *s);
/* Notes that s is none of those any more. */
void login_known(struct session *s);
/* Takes what comes from a client who has not. */
void login_handle(struct session *s, const struct envelope *e, struct bytes body);
void login_reply(struct request *r, struct message *m);
/* Ends the sessions of roles that are gone, or may not log in any more. */
void login_view_changed(struct session_host *h);
/* Ends sessions whose clients take too long to say who they are. */
void login_tick(struct session_host *h);
/* Sends r's message_password to the endpoint that knows the role. */
void login_ask(struct request *r);

/* True if guardrails are set for which each statement of r's session is looked at. */
static inline bool guardrails_any(const struct request *r)
{
    return __builtin_expect(r->session->guarded, 0) && r->host->access->guardrails &&
           r->host->access->guardrails->any;
}
/* False if checks_write() and checks_attach() have nothing to look at in a plain write. */
static inline bool checks_watch_writes(const struct request *r)
{
    const struct session_host *h = r->host;
    return guardrails_any(r) || h->coord.view->has_full_disks || h->denylist ||
           h->schema->marks & SCHEMA_HAS_INDEXES;
}

/* authorize.c */
/* What refusals tell those who try Cassandra's ways back in. */
#define LOST_PASSWORD                                                                \
    "If a password is lost, the owner of a node's data directory needs none: cqlsh " \
    "DIRECTORY/cql.sock -e \"ALTER ROLE NAME WITH PASSWORD = '...'\""
/* Returns OK if r's client may have s executed. keyspace is for names without one. */
err_t authorize_slow(struct request *r, const struct statement *s, struct bytes keyspace) MUST_USE;
static inline MUST_USE err_t authorize(struct request *r, const struct statement *s,
                                       struct bytes keyspace)
{
    const struct session *x = r->session;
    if (__builtin_expect(!x->guarded, 1) || (x->allowed_epoch == r->host->coord.view->epoch &&
                                             x->allowed[s->serial % SESSION_ALLOWED] == s->serial))
        return OK;
    return authorize_slow(r, s, keyspace);
}
/* Returns OK if r's client may send IMPORT. */
err_t authorize_import(struct request *r) MUST_USE;
/* True if r's client sees masks in the place of values by s, one of r's statements. To be asked
 * where it has_masks. */
bool authorize_masks(const struct request *r, const struct statement *s);
/* The same for the masked columns of a table. */
bool authorize_masks_table(const struct request *r, const struct table *t);
/* True if some role may see masks: they are in force, and a table has one. */
bool authorize_any_masks(const struct session_host *h);
/* Returns what tells which rows of s's table, which is made, r's client may see; NULL: all. */
const struct select_guard *authorize_rows(struct request *r, const struct statement *s);
/* Statements about roles: those that change something go to control, by way of access_change(),
 * once a password is hashed. */
void access_execute(struct request *r, struct bytes text, struct bytes keyspace);
void access_hashed(struct request *r, struct message *m);
/* Answers a change of roles that was made: with what was generated for it, if anything. */
void access_respond_changed(struct request *r);
void access_list(struct request *r, struct bytes keyspace);
void execute_change(struct request *r, struct bytes text, struct bytes keyspace);

/* describe.c */
void describe_execute(struct request *r, const struct query_params *p, struct bytes keyspace);

/* result.c */
void result_put_metadata(struct buf *out, const struct statement *s, uint8_t version,
                         uint32_t flags, struct bytes paging_state, const uint8_t *new_metadata_id);
/* Appends the metadata of the rows of r's statement, as far as its client lacks it. */
static inline void execute_put_metadata(const struct request *r, struct bytes paging_state,
                                        struct buf *out)
{
    const uint8_t *changed = r->metadata_changed ? r->metadata_id : NULL;
    result_put_metadata(out, r->statement, r->version,
                        r->skip_metadata && !changed ? METADATA_NO_METADATA : 0, paging_state,
                        changed);
}
void result_put_prepared(struct buf *out, const struct prepared_form *f, uint8_t version);
void result_put_specs(struct buf *out, const struct column_spec *specs, uint16_t count,
                      uint8_t version);

#endif
