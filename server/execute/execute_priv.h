/* The files of this folder and its unit tests share these. */
#ifndef SERVER_EXECUTE_EXECUTE_PRIV_H
#define SERVER_EXECUTE_EXECUTE_PRIV_H

#include "server/execute/cas.h"
#include "server/execute/columns.h"
#include "server/execute/guardrails.h"
#include "server/execute/request.h"
#include "server/message/gather.h"

struct prepared {
    struct list lru;
    uint8_t id[16];
    uint8_t metadata_id[16];     /* of the shape that clients were told last */
    struct statement *statement; /* NULL: stale, to be prepared again */
    struct schema *schema;       /* the last that it was seen to fit; a reference, or NULL */
    uint64_t shape; /* numbers the shapes of all statements of the shard, for heard.c */
    /* These are sets of callers, made with prepared_user(): who used it as it is, and who did when
     * it had another shape. */
    uint64_t users, suspects;
    uint64_t suspects_last;       /* none of those is newer; 0: it never had another shape */
    uint64_t binds_hash;          /* of the bind variables of that shape */
    uint64_t binds_suspects_last; /* like suspects_last, for the last change of those */
    size_t bytes;                 /* its part of the host's prepared_bytes */
    struct bytes text, keyspace;  /* malloc'ed; keyspace is null when the statement is qualified */
};

struct preparation {
    struct prepared_form form;
    struct bytes keyspace; /* in which the text is read */
    uint32_t drained;      /* for heard_prepared() */
    struct gather shared;  /* the statement, with the other shards */
};

/* caller.c */
void caller_set_keyspace(struct caller *c, struct bytes keyspace);
void caller_set_role(struct caller *c, uint32_t role, struct bytes name);
/* Takes its role from a caller whose requests have all been answered. */
void caller_leave_role(struct caller *c);

/* request.c */
/* Returns a request of nobody's, charged with so many bytes. */
struct request *request_take(struct execute_host *h, size_t bytes);
/* Keeps a read that is decided until the request is done, which ends it. */
void request_keep_read(struct request *r, struct coord_read *read);
/* Ends or keeps r->read, which is decided, before the next read of a SELECT begins. */
void request_set_read_aside(struct request *r, enum coord_progress progress);
/* The most that one replica has met in a read, and whether a read was sloppy. */
struct read_met {
    uint64_t bytes, tombstones;
    struct token token; /* of the key with these tombstones */
    bool is_sloppy;
};
/* Returns that for the read in hand and those that it has followed. */
struct read_met request_met(const struct request *r);
/* Counts memory that r holds until its end. Returns false if that overdraws the shard's budget, in
 * which case later requests wait. */
bool request_charge(struct request *r, size_t bytes);
/* Like statement_compile(), and charges the statement to r. */
err_t request_compile(struct request *r, struct bytes text, struct bytes keyspace,
                      struct statement **out) MUST_USE;
/* Takes over a reference to a statement until the request is done. */
void request_keep_statement(struct request *r, struct statement *s);
/* Answers with an error if somebody still waits for it. request_done() then ends the request. */
void request_fail(struct request *r, err_t err);
void request_done(struct request *r);
/* Frees a request that is not in flight. */
void request_free(struct request *r);
/* Answers r. Returns false if it has been answered already, or nobody waits for it. */
bool request_answer(struct request *r, const struct request_result *result);
/* Notes that r has been answered while messages are out: it is no longer one of its caller's. */
void request_leave_caller(struct request *r);
/* Shows the messages that r has just sent to its trace and its report, of which it has one. */
void request_sent(struct request *r);
/* Passes a replica's reply to one of r's reads, and notes a digest mismatch in r's trace. */
enum coord_progress request_read_reply(struct request *r, struct coord_read *read,
                                       struct message *m);

/* loss.c */
/* Takes, and frees, what a replica had that is newer than r's write. */
void loss_take(struct request *r, struct write_loss *loss);
void loss_log_free(struct execute_host *h);

/* slow.c */
/* Notes that r, which is being answered, has taken long. */
void slow_note(struct request *r);
void slow_log_free(struct execute_host *h);

/* prepared.c */
/* Returns the bit that stands for a caller in sets of them. Two may share a bit: then one is
 * suspected for the other's sake. */
static inline uint64_t prepared_user(const struct caller *c)
{
    return 1ull << (c->id & 63);
}
struct prepared *prepared_find(struct execute_host *h, struct bytes id);
/* Takes over what a PREPARE made, unless what is there is of a newer schema. Text and keyspace are
 * copied. */
void prepared_put(struct execute_host *h, const struct prepared_form *f);
/* The memory that the cache holds for a statement, which may be NULL. */
size_t prepared_bytes(struct bytes text, struct bytes keyspace, const struct statement *s);
void prepared_free(struct execute_host *h, struct prepared *p);
/* Compiles p again if the schema has moved on. Returns false when p is stale: whoever executes it
 * must prepare it again. */
bool prepared_refresh(struct execute_host *h, struct prepared *p);
/* Computes a statement's id as Cassandra's QueryProcessor.computeId: the MD5 of keyspace and text,
 * the same on every shard and node. keyspace is null for a statement that is qualified. */
void prepared_id(struct bytes keyspace, struct bytes text, uint8_t *out);
/* Computes a digest of the statement's shape: of all that PREPARE tells about its result and its
 * bind variables. */
void prepared_metadata_id(const struct statement *s, uint8_t *out);

/* --- heard.c. In its functions `what` is the number of a shape, or refused_id(). */
void heard_free(struct caller *c);
/* Notes that an EXECUTE is being answered with UNPREPARED. */
void heard_refused(struct caller *c, uint64_t what);
/* Notes that the answer to a PREPARE has just been put into the output. drained is what
 * caller->drained was when the PREPARE came. */
void heard_prepared(struct caller *c, uint64_t what, uint32_t drained);
bool heard_was_refused(const struct caller *c, uint64_t what);
/* True if a request that comes now was made by a client who knows. */
bool heard_knows(const struct caller *c, uint64_t what);

/* execute_prepare.c */
/* Answers a PREPARE, when all shards have the statement. */
void prepare_respond(struct request *r);
/* Looks closer at a statement that is not there (p is NULL), is of an older schema, or had another
 * shape when r's caller used it. Returns OK if r can be executed nevertheless, else
 * ERR_UNPREPARED. metadata_id is what the client sent with the id, empty when nothing. */
err_t execute_look_closer(struct request *r, struct prepared *p, struct bytes id,
                          struct bytes metadata_id) MUST_USE;
/* Finds the prepared statement with that id, current and as r's client knows it. Returns
 * ERR_UNPREPARED when there is none. */
static inline MUST_USE err_t execute_find_prepared(struct request *r, struct bytes id,
                                                   struct bytes metadata_id, struct prepared **out)
{
    struct prepared *p = *out = prepared_find(r->host, id);
    uint64_t user = prepared_user(r->caller);
    if (__builtin_expect(p == NULL || p->statement == NULL || p->schema != r->host->schema ||
                             (p->suspects & user),
                         0))
        TRY(execute_look_closer(r, p, id, metadata_id));
    p->users |= user;
    return OK;
}

/* execute.c */
/* Takes a message of a request that is back. */
void execute_reply(struct sender *request, struct message *m);
/* Does that for a request that is free to take it: see slices_reply(). */
void execute_take_reply(struct request *r, struct message *m);

/* Ends r unless messages are out. */
void execute_finish(struct request *r);
void execute_respond_void(struct request *r);
/* Answers with so many rows of d, from `first` on. */
void execute_respond_rows(struct request *r, const struct describe_result *d, uint32_t first,
                          uint32_t count, struct bytes paging_state);
/* Has execute_tick() look at the requests no later than that. */
static inline void execute_wake_at(struct execute_host *h, struct mono_us due)
{
    if (due.us < h->spares_due.us)
        h->spares_due = due;
}
void execute_set_env(struct request *r, const struct query_params *p);
/* Sets the deadline, counted from the request's start: by the statement's own USING TIMEOUT, else
 * default_us. */
err_t execute_set_deadline(struct request *r, int64_t default_us) MUST_USE;

/* execute_change.c */
/* Has control change the schema or the roles, or truncate a table. */
void execute_change(struct request *r, struct bytes text, struct bytes keyspace);
void execute_change_reply(struct request *r, struct message *m);

/* execute_write.c */
void execute_modify(struct request *r, const struct query_params *p);
void execute_write_reply(struct request *r, struct message *m);
/* Answers a write that is out of time. */
void execute_write_timeout(struct request *r);
/* Lets an unanswered write, or its reads, ask further nodes if it is time. It may end r. */
void execute_write_tick(struct request *r);

/* execute_import.c */
void execute_import_reply(struct request *r, struct message *m);
/* Charges the host with the memory that r's arena has taken. */
void execute_import_charge(struct request *r);
/* Answers r with so many rows of blobs. */
void execute_import_respond(struct request *r, const char *const *names, uint16_t names_count,
                            struct bytes rows, uint32_t count);

/* execute_import_item.c: answers r, which has a verdict on items, if it imports one. */
bool execute_import_item_respond(struct request *r);

/* execute_select.c */
void execute_select(struct request *r, const struct query_params *p);
void execute_select_reply(struct request *r, struct message *m);
/* Goes on when its read has moved on. */
void execute_select_progress(struct request *r, enum coord_progress progress);
/* Counts the reads of a SELECT that have messages out, given the progress of the current one. */
static inline uint32_t execute_select_refs(const struct request *r, enum coord_progress progress)
{
    return (progress != COORD_ENDED || r->is_looking) + r->reads_out;
}
/* Notes when a read of r wants to be looked at, which may be sooner than the next tick. */
void execute_read_due(struct request *r, const struct coord_read *read);
/* Answers with what a read that failed tells its client. */
void execute_read_failure(struct request *r, err_t err);
/* SELECTs from tables and views share these. */
void execute_select_read(struct request *r, const struct read_command *c,
                         const struct read_position *position);
void execute_select_respond(struct request *r);
/* Charges r for what its read holds of the answers. */
void execute_charge_chunks(struct request *r);

/* execute_view.c */
/* Gives the first command of a SELECT from a view; NULL if there is nothing to read. */
err_t execute_view_plan(struct request *r, const struct read_command **c,
                        const struct read_position **position) MUST_USE;
/* Begins the reads of a SELECT for which select_is_nearest() holds. They go on like those of a
 * view. */
void execute_nearest(struct request *r);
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
/* Is execute_items(), but the write is not begun after the limit. */
void execute_items_until(struct request *r, struct item_step *steps, size_t count,
                         struct request_loan *loan, struct mono_us limit);
/* Is called at its deadline. Returns true if it has got a later one. */
bool execute_cas_waits(struct request *r);
/* Answers one that is out of time. */
void execute_cas_timeout(struct request *r);
/* Frees what it holds. */
void execute_cas_end(struct request *r);

/* execute_seal.c */
void execute_seal_reply(struct request *r, struct message *m);
void execute_seal_timeout(struct request *r);
void execute_seal_end(struct request *r);

/* execute_counter.c */
/* Notes that r, whose consistency is known, changes counters by s or, of a batch, by s too. Returns
 * ERR_INVALID for levels at which that cannot be. */
err_t execute_counter_begin(struct request *r, const struct statement *s) MUST_USE;
/* Counts the partitions of a batch. */
void execute_counter_measure(struct request *r, size_t partitions);

/* login.c */
void login_reply(struct request *r, struct message *m);
/* Ends the callers of roles that are gone, or may not log in any more. */
void login_view_changed(struct execute_host *h);
/* Sends r's message_password to the endpoint that knows the role. */
void login_ask(struct request *r);

/* True if guardrails are set for which each statement of r's caller is looked at. */
static inline bool guardrails_any(const struct request *r)
{
    return __builtin_expect(r->caller->guarded, 0) && r->host->access->guardrails &&
           r->host->access->guardrails->any;
}
/* Returns the timestamp above which a write is refused, whoever sends it. */
static inline int64_t checks_latest_timestamp(const struct execute_host *h)
{
    const struct guardrails *g = h->access ? h->access->guardrails : NULL;
    int64_t ahead_us = g ? g->bounds[GUARD_MAXIMUM_TIMESTAMP].fail : 0, us;
    return ahead_us <= 0 || __builtin_add_overflow(h->now.wall.us, ahead_us, &us) ? INT64_MAX : us;
}
/* False if checks_write() and checks_attach() have nothing to look at in a plain write. */
static inline bool checks_watch_writes(const struct request *r)
{
    const struct execute_host *h = r->host;
    return guardrails_any(r) || h->coord.view->has_full_disks || h->denylist ||
           h->schema->marks & (SCHEMA_HAS_INDEXES | SCHEMA_HAS_RATE_LIMITS) ||
           modify_is_later(r->modify, checks_latest_timestamp(h));
}

/* authorize.c */
/* What refusals tell those who try Cassandra's ways back in. */
#define LOST_PASSWORD                                                                           \
    "If a password is lost, the owner of a node's data directory can reset it without logging " \
    "in: cqlsh DIRECTORY/cql.sock -e \"ALTER ROLE NAME WITH PASSWORD = '...'\""
/* Returns OK if r's client may have s executed. keyspace is for names without one. */
err_t authorize_slow(struct request *r, const struct statement *s, struct bytes keyspace) MUST_USE;
static inline MUST_USE err_t authorize(struct request *r, const struct statement *s,
                                       struct bytes keyspace)
{
    const struct caller *x = r->caller;
    if (__builtin_expect(!x->guarded, 1) || (x->allowed_epoch == r->host->coord.view->epoch &&
                                             x->allowed[s->serial % CALLER_ALLOWED] == s->serial))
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
/* Returns what tells which rows of s's table, which is made, r's client may see; NULL: all. */
const struct select_guard *authorize_rows(struct request *r, const struct statement *s);
/* Statements about roles: those that change something go to control, by way of access_change(),
 * once a password is hashed. */
void access_execute(struct request *r, struct bytes text, struct bytes keyspace);
void access_hashed(struct request *r, struct message *m);
/* Answers a change of roles that was made: with what was generated for it, if anything. */
void access_respond_changed(struct request *r);
void access_list(struct request *r, struct bytes keyspace);

/* describe.c */
void describe_execute(struct request *r, const struct query_params *p, struct bytes keyspace);

#endif
