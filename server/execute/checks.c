/* The checks that a coordinator makes itself: see checks.h. */
#include "server/execute/checks.h"

#include "cql/types/value.h"
#include "server/execute/denylist.h"
#include "server/execute/execute_priv.h"
#include "server/execute/rates.h"

/* --- What a statement names ------------------------------------------------------------------- */

static struct bytes level_name(uint16_t level)
{
    return bytes_str(consistency_name((enum consistency)level));
}

/* Returns the first SELECT of the transaction r that reads anything. It must have one. */
static const struct statement *first_read(const struct request *r)
{
    uint16_t i = 0;
    while (transaction_read(r->cas->run, i) == NULL)
        i++;
    return r->statement->selects[i];
}

static err_t check_shape(struct request *r, const struct statement *s, const struct read_command *c,
                         int32_t page_size)
{
    struct select_shape shape = select_shape(s);
    /* A transaction reads at SERIAL whatever was asked for, and is warned of that once. */
    uint16_t level = s == r->statement ? r->consistency : CL_SERIAL;
    struct bytes name = level_name(level);
    if (s == r->statement || s == first_read(r))
        TRY(guardrails_values(r, GUARD_READ_LEVELS, &name, 1));
    if (page_size > 0)
        TRY(guardrails_bound(r, GUARD_PAGE_SIZE, s->table->name, page_size));
    if (shape.keys_in)
        TRY(guardrails_bound(r, GUARD_PARTITION_KEYS_IN_SELECT, s->table->name,
                             (int64_t)c->keys_count));
    if (shape.keys_in)
        TRY(guardrails_bound(r, GUARD_IN_SELECT_CARTESIAN_PRODUCT, bytes_str("partition key"),
                             (int64_t)c->keys_count));
    if (shape.clusterings_in)
        TRY(guardrails_bound(r, GUARD_IN_SELECT_CARTESIAN_PRODUCT, bytes_str("clustering key"),
                             (int64_t)c->slices_count));
    bool is_one = level == CL_ONE || level == CL_LOCAL_ONE;
    if (shape.values_filtered > 1 && !is_one)
        TRY(guardrails_flag(r, GUARD_INTERSECT_FILTERING, BYTES_NULL));
    return shape.uses_index && c->is_range
               ? guardrails_flag(r, GUARD_UNRESTRICTED_INDEX, BYTES_NULL)
               : OK;
}

err_t checks_read(struct request *r, const struct statement *s, const struct read_command *c,
                  int32_t page_size)
{
    if (guardrails_any(r) && guardrails_hold(r) && !s->table->is_system)
        TRY(check_shape(r, s, c, page_size));
    if (r->host->denylist)
        TRY(denylist_read(r, c));
    return c->is_range ? OK : hot_partitions_check(r, c->table, c->keys, c->keys_count, false);
}

/* Of all its replicas, live or not. A client that writes much is warned every half hour. */
static err_t check_disks(struct request *r, const struct table *t, struct token token)
{
    const struct view *v = r->host->coord.view;
    struct rate_uses *uses = r->host->access->uses;
    struct replicas all;
    enum disk_usage worst = DISK_UNKNOWN;
    replicas_of(&r->host->coord, t->ks, token, &all);
    for (uint16_t i = 0; i < all.count; i++)
        if (v->members[all.nodes[i]].disk > worst)
            worst = v->members[all.nodes[i]].disk;
    if (worst == DISK_FULL)
        return fail_set(&r->fail, ERR_INVALID,
                        "Guardrail replica_disk_usage violated: Write request failed because disk "
                        "usage exceeds failure threshold");
    if (worst == DISK_STUFFED && (uses == NULL || rate_uses_warn(uses, r->host->now.mono)))
        value_put(&r->warnings,
                  bytes_str("Guardrail replica_disk_usage violated: Replica disk usage exceeds "
                            "warning threshold"));
    return OK;
}

/* Rows with such timestamps must remain deletable, and be copied as they are. */
static err_t check_future(struct request *r, const struct modify_target *x)
{
    int64_t latest = checks_latest_timestamp(r->host);
    if (x->timestamp <= latest || x->deletes ||
        bytes_equal_str(r->caller->driver_name, MIGRATE_DRIVER_NAME))
        return OK;
    struct guardrail_blanks b = {
        .what = x->table->name, .value = x->timestamp, .threshold = latest};
    struct bytes text = guardrails_text(GUARD_MAXIMUM_TIMESTAMP, &b, &r->arena);
    int64_t times = x->timestamp / latest;
    return fail_set(&r->fail, ERR_INVALID,
                    "%.*s. Timestamps are microseconds since 1970, and this one seems to %s",
                    BYTES_FMT(text),
                    times >= 500 && times < 2000 ? "be in nanoseconds"
                    : times >= 5                 ? "have another unit"
                                                 : "come from a clock that is ahead");
}

static err_t check_target(struct request *r, const struct modify_target *x)
{
    if (x->reads_list)
        TRY(guardrails_flag(r, GUARD_READ_BEFORE_WRITE, BYTES_NULL));
    if (x->is_timed) {
        /* Only the warning is left: check_future() has the failure. */
        if (x->timestamp <= checks_latest_timestamp(r->host))
            TRY(guardrails_bound(r, GUARD_MAXIMUM_TIMESTAMP, x->table->name, x->timestamp));
        TRY(guardrails_bound(r, GUARD_MINIMUM_TIMESTAMP, x->table->name, x->timestamp));
    }
    bool has_disks = r->host->coord.view->has_full_disks && !table_is_local(x->table);
    for (size_t i = 0; has_disks && i < x->keys_count; i++)
        TRY(check_disks(r, x->table, token_of_key(x->keys[i])));
    return OK;
}

err_t checks_write(struct request *r, const struct modify_run *run, uint16_t serial_consistency)
{
    const struct execute_host *h = r->host;
    bool holds = (guardrails_any(r) || h->coord.view->has_full_disks) && guardrails_hold(r);
    struct modify_target x;
    if (holds) {
        struct bytes levels[] = {
            level_name(r->consistency),
            level_name(serial_consistency == CL_UNSET ? CL_SERIAL : serial_consistency)};
        TRY(guardrails_values(r, GUARD_WRITE_LEVELS, levels, 2));
    }
    bool has_checks = holds || h->denylist || h->schema->marks & SCHEMA_HAS_RATE_LIMITS ||
                      modify_is_later(run, checks_latest_timestamp(h));
    for (size_t i = 0; has_checks && modify_target(run, i, &x); i++) {
        TRY(check_future(r, &x));
        if (holds)
            TRY(check_target(r, &x));
        if (h->denylist)
            TRY(denylist_write(r, &x));
        TRY(hot_partitions_check(r, x.table, x.keys, x.keys_count, true));
    }
    return OK;
}

err_t checks_refuse_table(struct request *r, const struct table *t)
{
    if (t->ks->is_access)
        return fail_set(&r->fail, ERR_UNAUTHORIZED,
                        "%.*s.%.*s shows the cluster's roles and cannot be written: use CREATE "
                        "ROLE, ALTER ROLE, DROP ROLE, GRANT and REVOKE. " LOST_PASSWORD,
                        BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
    return fail_set(&r->fail, ERR_UNAUTHORIZED, "%.*s keyspace is not user-modifiable.",
                    BYTES_FMT(t->keyspace));
}

/* --- The thresholds for what is read and built ------------------------------------------------ */

/* Those of reads and batches hold for superusers too. */
static struct checks checks_of(const struct request *r)
{
    const struct execute_host *h = r->host;
    const struct guardrails *g = h->access ? h->access->guardrails : NULL;
    const struct coord_limits *l = h->coord.limits;
    struct checks c = checks_none();
    struct guardrail_thresholds *t = c.thresholds;
    c.batches = h->limits->batches;
    if (r->caller && guardrails_hold(r)) {
        t[CHECKED_VALUE_BYTES] = g->bounds[GUARD_COLUMN_VALUE_SIZE];
        t[CHECKED_COLLECTION_ITEMS] = g->bounds[GUARD_ITEMS_PER_COLLECTION];
        t[CHECKED_COLLECTION_BYTES] = g->bounds[GUARD_COLLECTION_SIZE];
        t[CHECKED_STRING_TERM_BYTES] = g->bounds[GUARD_SAI_STRING_TERM_SIZE];
        t[CHECKED_FROZEN_TERM_BYTES] = g->bounds[GUARD_SAI_FROZEN_TERM_SIZE];
        t[CHECKED_VECTOR_TERM_BYTES] = g->bounds[GUARD_SAI_VECTOR_TERM_SIZE];
    }
    if (g)
        t[CHECKED_ANSWER_BYTES] = (struct guardrail_thresholds){g->rows_warn, g->rows_fail};
    if (l) {
        t[CHECKED_READ_BYTES] =
            (struct guardrail_thresholds){l->read_bytes_warn, l->read_bytes_max};
        t[CHECKED_TOMBSTONES] =
            (struct guardrail_thresholds){l->tombstones_warn, l->tombstones_max};
    }
    return c;
}

/* A read of a single row cannot meet many tombstones. */
static bool may_read_too_much(const struct request *r, const struct statement *select)
{
    const struct coord_limits *l = r->host->coord.limits;
    const struct guardrails *g = guardrails_any(r) ? r->host->access->guardrails : NULL;
    return !select_shape(select).is_one_row || (g && (g->rows_warn || g->rows_fail)) ||
           (l && (l->read_bytes_warn > 0 || l->read_bytes_max > 0));
}

static bool may_write_too_much(const struct request *r, const struct table *t)
{
    return ((guardrails_any(r) && r->host->access->guardrails->looks_into_writes) ||
            checks_has_terms(t)) &&
           guardrails_hold(r);
}

static bool any_applies(const struct request *r, const struct modify_part *parts, size_t count)
{
    for (const struct modify_part *p = parts; p < parts + count; p++) {
        const struct statement *s = p->statement;
        /* Another node may judge it, which must go by this one's limits of batches. */
        if (s->needs_rounds && (count > 1 || s->kind == STATEMENT_BATCH))
            return true;
        for (uint16_t i = 0; i < s->modifies_count; i++)
            if (may_write_too_much(r, statement_table(s, i)))
                return true;
        for (uint16_t i = 0; i < s->selects_count; i++)
            if (may_read_too_much(r, s->selects[i]))
                return true;
    }
    return false;
}

void checks_attach(struct request *r, const struct modify_part *parts, size_t count)
{
    if (!any_applies(r, parts, count))
        return;
    struct checks *c = arena_alloc(&r->arena, sizeof *c);
    *c = checks_of(r);
    r->env.guard = &c->guard;
}

err_t checks_selected(struct request *r, uint32_t rows)
{
    struct checks c = checks_of(r);
    struct read_extent x = {
        .run = r->run, .statement = r->statement, .rows = rows, .answer_bytes = r->rows.n};
    struct read_met met = request_met(r);
    x.read_bytes = met.bytes;
    x.tombstones = met.tombstones;
    x.token = met.token;
    /* The coordinator of reads has stopped any that went beyond these. */
    c.thresholds[CHECKED_READ_BYTES].fail = c.thresholds[CHECKED_TOMBSTONES].fail = 0;
    return checks_tell(r, c.guard.read(&c.guard, &r->env, &x));
}

/* --- Failures of reads ------------------------------------------------------------------------ */

/* Drivers expect the replicas that failed: this node names itself. */
err_t checks_tell(struct request *r, err_t err)
{
    if (err != ERR_READ_SIZE && err != ERR_TOMBSTONES)
        return err;
    struct fail_replica *self = arena_new(&r->arena, struct fail_replica);
    struct bytes address = r->host->address;
    self->address_bytes = (uint8_t)(address.n <= sizeof self->address ? address.n : 0);
    if (self->address_bytes)
        memcpy(self->address, address.p, self->address_bytes);
    self->reason = err == ERR_READ_SIZE ? FAILURE_READ_SIZE : FAILURE_TOO_MANY_TOMBSTONES;
    value_put(&r->warnings, r->fail.message);
    r->fail.consistency = r->consistency;
    r->fail.required = r->fail.failures_count = 1;
    r->fail.failures = self;
    r->fail.data_present = true;
    return r->fail.err = ERR_READ_FAILURE;
}

void checks_tell_of_bytes(struct request *r)
{
    size_t nodes = 0;
    for (int32_t i = 0; i < r->fail.failures_count; i++)
        nodes += r->fail.failures[i].reason == FAILURE_READ_SIZE;
    if (nodes == 0 || r->read == NULL || r->statement == NULL || r->statement->table == NULL)
        return;
    r->fail.message = checks_bytes_text(r->statement->table, r->run ? select_command(r->run) : NULL,
                                        nodes, coord_read_rows_bytes(r->read), true, &r->arena);
    value_put(&r->warnings, r->fail.message);
}
