/* How requests fail, in Cassandra's words: see outcome.h. Sources: AbstractWriteResponseHandler,
 * ReadCallback.awaitResults(), AbstractReadExecutor.awaitReadRepair(), RequestFailureException. */
#include "server/coord/outcome.h"

#include "cql/data/consistency.h"
#include "server/coord/read_priv.h"
#include "server/coord/write_priv.h"

/* How far a request had come, and which replicas answered with errors. */
struct outcome {
    uint16_t cl;
    const char *write_type; /* NULL: it was a read */
    int32_t required, received;
    bool data_present; /* of a read: one answer was more than a digest */
    struct failing {
        struct address address;
        err_t err;
    } failing[REPLICAS_MAX];
    uint16_t failing_count;
};

/* --- Replicas that failed --------------------------------------------------------------------- */

/* A failure of nothing but such is a timeout. */
bool outcome_is_silence(err_t err)
{
    return err == ERR_TIMED_OUT || err == ERR_LOST;
}

static void add_failing(struct outcome *o, struct address address, err_t err)
{
    o->failing[o->failing_count++] = (struct failing){address, err};
}

static enum failure_reason reason_of(err_t err)
{
    switch (err) {
    case ERR_TIMED_OUT:
    case ERR_BUSY:
    case ERR_LOST: return FAILURE_TIMEOUT;
    case ERR_TOMBSTONES: return FAILURE_TOO_MANY_TOMBSTONES;
    case ERR_READ_SIZE: return FAILURE_READ_SIZE;
    case ERR_NOT_FOUND: return FAILURE_SCHEMA;
    default: return FAILURE_UNKNOWN;
    }
}

static const char *reason_name(enum failure_reason reason)
{
    switch (reason) {
    case FAILURE_TIMEOUT: return "TIMEOUT";
    case FAILURE_TOO_MANY_TOMBSTONES: return "READ_TOO_MANY_TOMBSTONES";
    case FAILURE_SCHEMA: return "INCOMPATIBLE_SCHEMA";
    case FAILURE_READ_SIZE: return "READ_SIZE";
    default: return "UNKNOWN";
    }
}

/* Fills in `out` and appends "REASON from /address" to text. What Cassandra has no reason for is
 * UNKNOWN, followed by what it is in words. */
static void put_failing(const struct failing *f, struct fail_replica *out, struct buf *text)
{
    enum failure_reason reason = reason_of(f->err);
    char address[ADDRESS_TEXT_MAX];
    address_format(f->address, address);
    *out = (struct fail_replica){.address_bytes = f->address.ip_bytes, .reason = (uint8_t)reason};
    memcpy(out->address, f->address.ip, sizeof out->address);
    buf_printf(text, "%s%s from /%s", text->n ? ", " : "", reason_name(reason), address);
    if (reason == FAILURE_UNKNOWN)
        buf_printf(text, " (%s)", err_text(f->err));
}

/* --- The two ways to fail --------------------------------------------------------------------- */

static void put_numbers(const struct outcome *o, struct fail *fail)
{
    fail->consistency = o->cl;
    fail->required = o->required;
    fail->received = o->received;
    fail->data_present = o->data_present;
    fail->write_type = o->write_type;
}

/* What was short when it was decided may have come since; nobody is told of more than one short of
 * enough. But where only the answer with the data is missing, drivers try a read again if they hear
 * that enough replicas have answered. */
static err_t tell_timeout(const struct outcome *o, struct fail *fail)
{
    put_numbers(o, fail);
    bool lacks_data_only = o->write_type == NULL && !o->data_present;
    if (fail->received >= fail->required && fail->required > 0 && !lacks_data_only)
        fail->received = fail->required - 1;
    return fail_set(fail, o->write_type ? ERR_WRITE_TIMEOUT : ERR_READ_TIMEOUT,
                    "Operation timed out - received only %d responses.", (int)fail->received);
}

static err_t tell_failure(const struct outcome *o, struct fail *fail)
{
    struct fail_replica *list = arena_array(fail->arena, struct fail_replica, o->failing_count);
    struct buf text = buf_in(fail->arena);
    put_numbers(o, fail);
    for (uint16_t i = 0; i < o->failing_count; i++)
        put_failing(&o->failing[i], &list[i], &text);
    fail->failures = list;
    fail->failures_count = o->failing_count;
    return fail_set(fail, o->write_type ? ERR_WRITE_FAILURE : ERR_READ_FAILURE,
                    "Operation failed - received %d responses and %u failures: %.*s",
                    (int)fail->received, o->failing_count, BYTES_FMT(buf_bytes(&text)));
}

/* True if the request has failed for nothing but overload and silence. */
static bool is_refusal(const struct outcome *o)
{
    bool any = false;
    for (uint16_t i = 0; i < o->failing_count; i++) {
        if (o->failing[i].err != ERR_BUSY && !outcome_is_silence(o->failing[i].err))
            return false;
        any |= o->failing[i].err == ERR_BUSY;
    }
    return any;
}

/* As a timeout: drivers take what is OVERLOADED to each other node in turn, and all of these would
 * ask the same replicas. */
static err_t tell_refusal(const struct outcome *o, struct fail *fail)
{
    struct buf text = buf_in(fail->arena);
    for (uint16_t i = 0; i < o->failing_count; i++) {
        char address[ADDRESS_TEXT_MAX];
        if (o->failing[i].err != ERR_BUSY)
            continue;
        address_format(o->failing[i].address, address);
        buf_printf(&text, "%s/%s", text.n ? ", " : "", address);
    }
    err_t err = tell_timeout(o, fail);
    return fail_set(fail, err,
                    "Operation timed out - received only %d responses. Overloaded replicas: %.*s",
                    (int)fail->received, BYTES_FMT(buf_bytes(&text)));
}

static err_t tell(const struct outcome *o, struct fail *fail)
{
    if (is_refusal(o))
        return tell_refusal(o, fail);
    for (uint16_t i = 0; i < o->failing_count; i++)
        if (!outcome_is_silence(o->failing[i].err))
            return tell_failure(o, fail);
    return tell_timeout(o, fail);
}

/* --- Before anything is sent ------------------------------------------------------------------ */

err_t outcome_unavailable(uint16_t cl, const struct keyspace *ks, struct bytes dc, int32_t required,
                          int32_t alive, struct fail *fail)
{
    if (fail == NULL)
        return ERR_UNAVAILABLE;
    fail->keyspace = ks->name;
    fail->consistency = cl;
    fail->required = required;
    /* Cassandra 5.0 says that of EACH_QUORUM's datacenter none is alive, whatever is. */
    fail->alive = bytes_is_null(dc) ? alive : 0;
    if (bytes_is_null(dc))
        return fail_set(fail, ERR_UNAVAILABLE, "Cannot achieve consistency level %s",
                        consistency_name(cl));
    return fail_set(fail, ERR_UNAVAILABLE, "Cannot achieve consistency level %s in DC %.*s",
                    consistency_name(cl), BYTES_FMT(dc));
}

/* --- Requests that end in other ways ---------------------------------------------------------- */

err_t outcome_silence(uint16_t cl, const char *write_type, struct fail *fail)
{
    return tell_timeout(&(struct outcome){.cl = cl, .write_type = write_type, .required = 1}, fail);
}

err_t outcome_table_is_gone(bool is_write, struct fail *fail)
{
    return fail_set(fail, ERR_INVALID, "The table was dropped or truncated while %s",
                    is_write ? "the write was in progress" : "it was being read");
}

err_t outcome_placement_changed(struct fail *fail)
{
    return fail_set(fail, ERR_SERVER,
                    "The replicas of the keyspace changed during the read; try again");
}

err_t outcome_of_shard(const struct coord_env *e, uint16_t cl, const char *write_type,
                       const struct table *table, err_t err, struct fail *fail)
{
    struct outcome o = {.cl = cl, .write_type = write_type, .required = 1};
    const struct member *self = view_self(e->view);
    bool is_told = fail->err == err && !bytes_is_null(fail->message);
    if (is_told || err == OK || err == ERR_SERVER)
        return err;
    if (err == ERR_OVERLOADED)
        return fail_set(fail, err, "The memtable is full until a flush finishes; retry later");
    if (err == ERR_NOT_FOUND && table && table_is_made(table))
        return fail_set(fail, ERR_INVALID, "The virtual table %.*s.%.*s is not implemented yet",
                        BYTES_FMT(table->keyspace), BYTES_FMT(table->name));
    if (err == ERR_NOT_FOUND || err == ERR_STALE)
        return outcome_table_is_gone(write_type != NULL, fail);
    if (err == ERR_INVALID && write_type && !(table && table->is_counter))
        return fail_set(fail, err,
                        "The write is too large: one write to a partition is limited by "
                        "native_transport_max_frame_size, and to at most 60 MiB");
    if (err_protocol_code(err) != 0)
        return err;
    add_failing(&o, self ? self->internode : (struct address){0}, err);
    return tell(&o, fail);
}

err_t outcome_of_replicas(uint16_t cl, const char *write_type, const struct replicas *all,
                          uint32_t failed, err_t err, struct fail *fail)
{
    struct outcome o = {.cl = cl, .write_type = write_type};
    level_count(cl, all, 0, &o.required, &o.received);
    for (uint16_t i = 0; i < all->count; i++)
        if (failed >> i & 1)
            add_failing(&o, all->view->members[all->nodes[i]].internode, err);
    return tell(&o, fail);
}

/* --- Writes of a cluster: see write_spread.c -------------------------------------------------- */

static err_t batchlog_err(const struct spread *s, struct fail *fail)
{
    struct outcome o = {.cl = s->batch.count == 1 ? CL_ONE : CL_TWO,
                        .write_type = "BATCH_LOG",
                        .required = s->batch.count,
                        .received = s->batch.acked};
    for (uint8_t i = 0; i < s->batch.asked; i++)
        if (s->batch.nodes[i].err != OK)
            add_failing(&o, s->batch.nodes[i].address, s->batch.nodes[i].err);
    return tell(&o, fail);
}

static err_t part_err(const struct spread *s, const struct part *p, struct fail *fail)
{
    struct outcome o = {.cl = s->o.cl, .write_type = s->o.type};
    if (p->all.count == 0)
        return outcome_table_is_gone(true, fail);
    level_count(s->o.cl, &p->all, p->acked | p->kept, &o.required, &o.received);
    for (uint16_t i = 0; i < p->all.count; i++)
        if (p->answered >> i & 1)
            add_failing(&o, s->view->members[p->all.nodes[i]].internode, p->errs[i]);
    return s->timed_out ? tell_timeout(&o, fail) : tell(&o, fail);
}

err_t spread_err(const struct spread *s, struct fail *fail)
{
    if (s->o.replay)
        return OK;
    if (!s->has_begun)
        return pointers_err(s, fail);
    if (s->batch.count && !s->batch.stored)
        return batchlog_err(s, fail);
    const struct part *p = s->short_of;
    for (size_t i = 0; p == NULL && i < s->parts_count; i++)
        if (!s->parts[i].reached)
            p = &s->parts[i];
    return p ? part_err(s, p, fail) : OK;
}

/* --- Reads of a cluster: see read_unit.c ------------------------------------------------------ */

/* A key whose replicas are read in full, or mended, had enough answers before. If these differ
 * Cassandra says one short; else only the one with the data was of no use. */
static struct outcome outcome_of(const struct unit *u)
{
    struct outcome o = {.cl = u->r->o.cl};
    level_count(o.cl, &u->all, u->acked, &o.required, &o.received);
    for (const struct contact *c = u->contacts; c; c = c->next)
        o.data_present |= !c->digest && (u->acked >> c->replica & 1);
    o.data_present |= u->phase == UNIT_REPAIR;
    if (u->phase == UNIT_REPAIR || (u->phase == UNIT_FULL && u->keyed))
        o.received = o.required - o.data_present;
    return o;
}

void unit_fail(struct unit *u)
{
    struct outcome o = outcome_of(u);
    /* A repair that fails is not told of otherwise than as a timeout. */
    for (uint16_t i = 0; i < u->all.count && u->phase != UNIT_REPAIR; i++)
        if (u->failed >> i & 1)
            add_failing(&o, u->view->members[u->all.nodes[i]].internode, u->errs[i]);
    u->r->is_refused = is_refusal(&o);
    replicated_stop(u->r, tell(&o, &u->r->fail));
}

err_t replicated_timeout(const struct replicated *r, struct fail *fail)
{
    const struct unit *u = r->units;
    while (u && (u->phase == UNIT_READY || u->phase == UNIT_REST))
        u = u->next;
    struct outcome o = {.cl = r->o.cl, .required = 1};
    if (u)
        o = outcome_of(u);
    else
        o.required = level_block_for(r->o.cl, &r->ks->replication, r->o.env->topology->local_dc);
    return tell_timeout(&o, fail);
}
