/* Statements with an IF, from compiled statement to response: both levels are judged here, all else
 * happens in the shard of this node that owns the token (server/paxos). */
#include "cql/data/consistency.h"
#include "cql/lang/parse.h"
#include "cql/schema/rounds.h"
#include "server/coord/outcome.h"
#include "server/session/denylist.h"
#include "server/session/session_priv.h"

enum { CAS_ARENA_BYTES = 4096 };

/* --- Levels ----------------------------------------------------------------------------------- */

static err_t check_kinds(const struct message_cas *c, const struct keyspace *ks, struct fail *fail)
{
    if (!level_is_serial(c->serial))
        return fail_set(fail, ERR_INVALID,
                        "Invalid consistency for conditional update. Must be one of SERIAL or "
                        "LOCAL_SERIAL");
    if (level_is_serial(c->commit))
        return fail_set(fail, ERR_INVALID,
                        "%s is not supported as conditional update commit consistency. Use ANY if "
                        "you mean \"make sure it is accepted but I don't care how many replicas "
                        "commit it for non-SERIAL reads\"",
                        consistency_name(c->commit));
    if (c->commit == CL_EACH_QUORUM && ks->replication.class != REPLICATION_NETWORK_TOPOLOGY)
        return fail_set(fail, ERR_INVALID,
                        "consistency level EACH_QUORUM not compatible with replication strategy "
                        "(org.apache.cassandra.locator.SimpleStrategy)");
    return OK;
}

/* Those that are up must be a majority of those that vote, and satisfy the level of the write. */
static err_t check_replicas(const struct message_cas *c, const struct replicas *all,
                            struct fail *fail)
{
    uint32_t voters = 0, up = replicas_up(all);
    for (uint16_t i = 0; i < all->count; i++)
        if (c->serial == CL_SERIAL || all->view->members[all->nodes[i]].is_local_dc)
            voters |= UINT32_C(1) << i;
    int32_t needed = __builtin_popcount(voters) / 2 + 1, alive = __builtin_popcount(voters & up);
    if (alive < needed)
        return outcome_unavailable(c->serial, BYTES_NULL, needed, alive, fail);
    return level_check(c->commit, all, up, true, fail);
}

static err_t check_levels(struct request *r, const struct message_cas *c)
{
    const struct table *t = c->table;
    struct replicas all;
    if (table_is_local(t))
        return fail_set(&r->fail, ERR_UNAUTHORIZED, "%.*s keyspace is not user-modifiable.",
                        BYTES_FMT(t->keyspace));
    TRY(check_kinds(c, t->ks, &r->fail));
    replicas_of(&r->host->coord, t->ks, c->token, &all);
    return check_replicas(c, &all, &r->fail);
}

/* --- The request ------------------------------------------------------------------------------ */

static void send(struct request *r)
{
    struct session_host *h = r->host;
    struct message_cas *c = r->cas;
    c->head = (struct message){.sender = &r->sender,
                               .from = h->shard,
                               .to = topology_shard(h->topology, c->token),
                               .verb = VERB_CAS,
                               .needs_reply = true,
                               .deadline = r->deadline,
                               .epoch = h->coord.view->epoch};
    r->refs = 1;
    message_push(h->out, &c->head);
}

/* The first operation of a keyspace that needs votes makes the table for them. */
static void make_rounds_table(struct request *r)
{
    struct message_change *m = arena_new(&r->arena, struct message_change);
    struct buf text = buf_in(&r->arena);
    buf_put_str(&text, "CREATE TABLE IF NOT EXISTS ");
    cql_quote_identifier(&text, r->cas->table->keyspace);
    buf_put_str(&text, "." ROUNDS_TABLE " (" ROUNDS_COLUMNS ")");
    m->head = (struct message){.sender = &r->sender,
                               .from = r->host->shard,
                               .to = ENDPOINT_CONTROL,
                               .verb = VERB_CHANGE,
                               .needs_reply = true};
    m->text = buf_bytes(&text);
    m->keyspace = r->cas->table->keyspace;
    m->arena = &r->arena;
    m->fail.arena = &r->arena;
    m->warnings = buf_in(&r->arena);
    r->change = m;
    r->refs = 1;
    r->deadline.us = r->started.us + r->host->limits->request_timeout_us;
    message_push(r->host->out, &m->head);
}

static bool has_rounds_table(const struct request *r)
{
    return rounds_of(r->host->schema, r->cas->table->keyspace) != NULL;
}

/* Where there is one replica nobody votes. */
static bool needs_rounds_table(const struct request *r)
{
    const struct session_host *h = r->host;
    const struct message_cas *c = r->cas;
    struct replicas all;
    if (view_is_alone(h->coord.view) || has_rounds_table(r))
        return false;
    replicas_of(&h->coord, c->table->ks, c->token, &all);
    return !cas_sole_replica(&all);
}

static void send_or_prepare(struct request *r)
{
    if (needs_rounds_table(r))
        make_rounds_table(r);
    else
        send(r);
}

static void take_rounds_table(struct request *r, struct message *m)
{
    r->refs--;
    if (m->err == OK && !r->answered) {
        r->deadline.us = r->host->now.mono.us + r->host->limits->write_timeout_us;
        send(r);
        return;
    }
    if (m->err != OK) {
        r->fail = r->change->fail;
        r->fail.arena = &r->arena;
        request_fail(r, m->err);
    }
    execute_finish(r);
}

static struct message_cas *new_message(struct request *r, uint16_t serial)
{
    struct message_cas *c = r->cas = arena_new(&r->arena, struct message_cas);
    arena_init(&c->memory, CAS_ARENA_BYTES);
    arena_init(&c->answer, CAS_ARENA_BYTES);
    c->fail.arena = &c->memory;
    c->serial = serial == 0xFFFF ? CL_SERIAL : serial;
    c->commit = r->consistency;
    c->env = view_is_alone(r->host->coord.view) ? NULL : &r->env;
    return c;
}

static err_t begin(struct request *r, const struct modify_part *parts, size_t count,
                   enum modify_batch batch, uint16_t serial)
{
    struct message_cas *c = new_message(r, serial);
    struct exec_env env = r->env;
    env.arena = &c->memory;
    env.fail = &c->fail;
    env.warnings = NULL;
    err_t err = cas_begin(parts, count, batch, &env, &c->run);
    if (err != OK) {
        r->fail = c->fail;
        return err;
    }
    c->table = cas_table(c->run);
    c->key = cas_key(c->run);
    c->token = token_of_key(c->key);
    if (__builtin_expect(r->host->denylist != NULL, 0))
        TRY(denylist_cas(r, c->table, c->key));
    TRY(check_levels(r, c));
    c->parts =
        memcpy(arena_array(&c->memory, struct modify_part, count), parts, count * sizeof *parts);
    c->parts_count = count;
    c->batch = batch;
    send_or_prepare(r);
    return OK;
}

bool execute_needs_barrier(const struct request *r, const struct read_command *c)
{
    const struct session_host *h = r->host;
    return !c->is_range && rounds_of(h->schema, c->table->keyspace);
}

static void new_look(struct request *r, const struct read_command *c)
{
    struct message_cas *m = new_message(r, r->consistency);
    m->commit = CL_ANY;
    m->table = c->table;
    m->key = c->keys[0];
    m->token = token_of_key(m->key);
}

err_t execute_barrier(struct request *r, const struct read_command *c)
{
    struct replicas all;
    new_look(r, c);
    replicas_of(&r->host->coord, c->table->ks, r->cas->token, &all);
    TRY(check_replicas(r->cas, &all, &r->fail));
    send(r);
    return OK;
}

void execute_look_again(struct request *r)
{
    if (r->cas == NULL)
        new_look(r, select_command(r->run));
    r->is_looking = true;
    r->cas->stays = false;
    r->cas->decided.is_known = false;
    arena_reset(&r->cas->answer);
    send(r);
}

struct coord_whole execute_whole(struct request *r, const struct read_command *c, size_t page_bytes)
{
    r->is_whole = !c->is_range && r->statement->base == NULL;
    if (!r->is_whole)
        return (struct coord_whole){0};
    uint32_t rows = select_rows_in_all(r->run);
    bool may_be_short = select_may_be_short(r->run);
    return (struct coord_whole){
        .rows_max = rows,
        .bytes_max = may_be_short && rows != UINT32_MAX ? page_bytes : COORD_WHOLE_BYTES_MAX,
        .may_be_short = may_be_short,
        .can_ask = true,
        .is_unvoted = r->cas == NULL,
        .decided = r->cas ? r->cas->decided : COORD_NOTHING_DECIDED};
}

void execute_cas(struct request *r, const struct modify_part *parts, size_t count,
                 enum modify_batch batch, uint16_t serial)
{
    r->kind = REQUEST_CAS;
    r->measured = LATENCY_CAS_WRITE;
    err_t err = begin(r, parts, count, batch, serial);
    if (err != OK)
        execute_fail(r, err);
}

/* The columns come with every answer, as they depend on it; nobody was told them before. */
static void respond(struct request *r)
{
    const struct cas_verdict *v = &r->cas->verdict;
    size_t at;
    struct buf *out = request_begin_response(r, OPCODE_RESULT, &at);
    if (out == NULL)
        return;
    buf_be32(out, RESULT_ROWS);
    buf_be32(out, METADATA_GLOBAL_SPEC);
    buf_be32(out, v->columns_count);
    if (bytes_is_null(r->cas->specs))
        result_put_specs(out, v->columns, v->columns_count, r->version);
    else
        buf_put_bytes(out, r->cas->specs);
    buf_be32(out, v->rows_count);
    buf_put_bytes(out, buf_bytes(&v->rows));
    request_end_response(r, out, at);
}

/* What a client is told whose operation has no known end, or a late one. */
static err_t tell_late(struct request *r, enum cas_stage stage, uint16_t contentions)
{
    bool is_decided = stage == CAS_COMMIT_LATE, is_unknown = stage == CAS_UNKNOWN;
    r->host->counters.timeouts++;
    r->fail.consistency = is_decided ? r->cas->commit : r->cas->serial;
    r->fail.required = level_block_for(r->fail.consistency, &r->cas->table->ks->replication,
                                       r->host->topology->local_dc);
    r->fail.failures_count = contentions;
    r->fail.received = 0;
    r->fail.write_type = is_decided ? "SIMPLE" : "CAS";
    if (is_unknown)
        return fail_set(
            &r->fail, ERR_CAS_WRITE_UNKNOWN,
            "CAS operation result is unknown - proposal accepted by 0 but not a quorum.");
    return fail_set(&r->fail, ERR_WRITE_TIMEOUT,
                    "Operation timed out - received only 0 responses.");
}

void execute_cas_reply(struct request *r, struct message *m)
{
    struct message_cas *c = r->cas;
    if (m->verb == VERB_CHANGE) {
        take_rounds_table(r, m);
        return;
    }
    r->refs--;
    if (m->err == ERR_STALE_EPOCH && !r->answered && !has_rounds_table(r)) {
        make_rounds_table(r); /* the range gets more replicas, be it that others know it first */
        return;
    }
    if (m->err == OK) {
        respond(r);
    } else if (!r->answered) {
        bool is_told = c->fail.err == m->err && !bytes_is_null(c->fail.message);
        if (is_told)
            r->fail = c->fail;
        request_fail(r, m->err == ERR_TIMED_OUT ? tell_late(r, c->stage, c->contentions)
                                                : outcome_of_shard(&r->host->coord, r->consistency,
                                                                   "CAS", NULL, m->err, &r->fail));
    }
    execute_finish(r);
}

void execute_cas_timeout(struct request *r)
{
    request_fail(r, tell_late(r, CAS_UNKNOWN, 0));
}

void execute_cas_end(struct request *r)
{
    arena_free(&r->cas->memory);
    arena_free(&r->cas->answer);
    r->cas = NULL;
}
