/* See expiry.h. The records are extensions of the table. Each begins with the format version 1:
 *
 *   purged_credit  nothing more
 *   purged_ttl     accepted_s be32, proven_s be32, confirmed_s be64, until_s be64 */
#include "cql/schema/expiry.h"

#include "cql/schema/directory.h"
#include "cql/schema/schema_priv.h"

#define CREDIT_KEY "purged_credit"
#define TTL_KEY    "purged_ttl"

enum { VERSION = 1, TTL_RECORD_BYTES = 25 };

static int32_t not_negative(int32_t ttl_s)
{
    return ttl_s < 0 ? 0 : ttl_s;
}

/* The credit is less than the grace period, so that no atom goes before it has expired on all
 * clocks. The mode immediate has no grace period. */
static int32_t credit_of(const struct table *t)
{
    int64_t credit_s = t->options.gc_grace_seconds - purge_skew_s(t);
    return gc_traits(&t->options)->has_grace && credit_s > 0 ? (int32_t)credit_s : 0;
}

/* Tombstones of the mode immediate may wait for a walk or a Paxos floor. They would need too many
 * buckets of one second, so they count as kept for some minutes. */
static int32_t kept_of(const struct table *t)
{
    enum { IMMEDIATE_KEPT_S = 1024 };
    int32_t kept_s = !gc_traits(&t->options)->has_grace ? IMMEDIATE_KEPT_S : t->purged.ttl.proven_s;
    return kept_s < t->options.gc_grace_seconds ? kept_s : 0;
}

void expiry_read(struct table *t)
{
    struct bytes v = option_map_get_str(&t->options.extensions, TTL_KEY);
    if (v.n == TTL_RECORD_BYTES && v.p[0] == VERSION)
        t->purged.ttl = (struct ttl_record){.accepted_s = not_negative((int32_t)load_be32(v.p + 1)),
                                            .proven_s = not_negative((int32_t)load_be32(v.p + 5)),
                                            .confirmed_s = purge_record_second(v.p + 9),
                                            .until_s = purge_record_second(v.p + 17)};
    if (option_map_get_str(&t->options.extensions, CREDIT_KEY).n) {
        t->purged.credit_s = credit_of(t);
        t->purged.kept_s = kept_of(t);
    }
}

/* --- The credit ------------------------------------------------------------------------------- */

void expiry_give_credit(struct arena *a, struct table *t)
{
    option_map_put(a, &t->options.extensions, bytes_str(CREDIT_KEY),
                   bytes_of(&(uint8_t){VERSION}, 1));
}

bool table_lacks_credit(const struct table *t)
{
    return (t->kind == TABLE_KIND_USER || t->kind == TABLE_KIND_DIRECTORY) &&
           option_map_get_str(&t->options.extensions, CREDIT_KEY).n == 0;
}

struct schema *schema_give_credit(const struct schema *s)
{
    const struct table *t;
    if (!(s->marks & SCHEMA_LACKS_CREDIT))
        return NULL;
    struct schema *next = schema_clone(s);
    for (size_t i = 0; (t = schema_next_table(s, NULL, &i));)
        if (table_lacks_credit(t))
            expiry_give_credit(&next->arena, schema_edit_table(next, t));
    schema_finish(next);
    return next;
}

/* A live atom's deletion time is later than now less the credit, and later than now less its
 * TTL. */
int64_t table_cap_horizon(const struct table *t, int64_t horizon_s, int64_t now_s)
{
    int32_t lived_s = t->purged.credit_s, proven_s = t->purged.ttl.proven_s;
    if (lived_s == 0 || now_s <= 0)
        return horizon_s;
    int64_t cap_s = now_s - (ttl_is_longer(lived_s, proven_s) ? proven_s : lived_s);
    return horizon_s < cap_s ? horizon_s : cap_s;
}

/* --- The limit in the options ----------------------------------------------------------------- */

int32_t ttl_limit_of(const struct table_options *o)
{
    if (!gc_traits(o)->limits_ttl)
        return 0;
    return o->tombstone_gc.max_ttl_s ? o->tombstone_gc.max_ttl_s : o->default_time_to_live;
}

err_t ttl_limit_check_options(const struct table_options *o, struct fail *fail)
{
    int32_t limit_s = ttl_limit_of(o);
    if (!gc_traits(o)->limits_ttl)
        return OK;
    if (limit_s == 0)
        return fail_set(fail, ERR_INVALID,
                        "The tombstone_gc mode 'ttl' needs a default_time_to_live, or the "
                        "sub-option 'max_ttl_in_seconds'");
    if (o->default_time_to_live > limit_s)
        return fail_set(fail, ERR_INVALID,
                        "default_time_to_live (%d) is longer than the tombstone_gc sub-option "
                        "'max_ttl_in_seconds' (%d)",
                        o->default_time_to_live, limit_s);
    return OK;
}

err_t table_refuse_ttl(const struct table *t, int32_t ttl_s, struct fail *fail)
{
    char what[48] = "without a TTL";
    if (ttl_s)
        snprintf(what, sizeof what, "with a TTL of %d seconds", ttl_s);
    return fail_set(fail, ERR_INVALID,
                    "%.*s.%.*s refuses data %s, because its tombstone_gc allows at most %d seconds "
                    "(mode 'ttl', 'max_ttl_in_seconds'). %s",
                    BYTES_FMT(t->keyspace), BYTES_FMT(t->name), what, t->purged.ttl.accepted_s,
                    ttl_is_longer(ttl_s, ttl_limit_of(&t->options))
                        ? "Raise that limit with ALTER TABLE, or choose another mode"
                        : "The ALTER TABLE that allows more has not reached all nodes yet");
}

/* --- The record ------------------------------------------------------------------------------- */

static void put_record(struct arena *a, struct table *t, struct ttl_record r)
{
    uint8_t v[TTL_RECORD_BYTES] = {VERSION};
    store_be32(v + 1, (uint32_t)r.accepted_s);
    store_be32(v + 5, (uint32_t)r.proven_s);
    store_be64(v + 9, (uint64_t)r.confirmed_s);
    store_be64(v + 17, (uint64_t)r.until_s);
    t->purged.ttl = r;
    if (r.accepted_s)
        option_map_put(a, &t->options.extensions, bytes_str(TTL_KEY), bytes_of(v, sizeof v));
    else
        option_map_del(&t->options.extensions, bytes_str(TTL_KEY));
}

/* A pointer has the TTL of its row, and hides no pointer that expires later. */
void expiry_follow_base(struct arena *a, const struct table *base, struct table *directory)
{
    int32_t proven_s = base->purged.ttl.proven_s;
    if (!table_lacks_credit(base))
        expiry_give_credit(a, directory);
    put_record(a, directory, (struct ttl_record){.accepted_s = proven_s, .proven_s = proven_s});
}

static void set_record(struct schema *next, struct table *t, struct ttl_record r)
{
    bool concerns_directories = r.proven_s != t->purged.ttl.proven_s;
    const struct table *d;
    put_record(&next->arena, t, r);
    for (size_t i = 0; concerns_directories && (d = table_next_directory(next, t, &i));)
        expiry_follow_base(&next->arena, t, schema_edit_table(next, d));
}

void ttl_note_truncate(struct arena *a, struct table *t)
{
    put_record(a, t,
               (struct ttl_record){.accepted_s = t->purged.ttl.accepted_s,
                                   .proven_s = ttl_limit_of(&t->options)});
}

enum ttl_stage table_ttl_stage(const struct table *t)
{
    const struct ttl_record *r = &t->purged.ttl;
    if (r->accepted_s == r->proven_s)
        return TTL_SETTLED;
    if (r->confirmed_s == 0)
        return TTL_AWAITS_MEMBERS;
    return r->until_s ? TTL_AWAITS_EXPIRY : TTL_AWAITS_BOUND;
}

void ttl_note_options(struct schema *next, const struct table *was, struct table *is)
{
    int32_t limit_s = ttl_limit_of(&is->options);
    struct ttl_record r =
        was ? was->purged.ttl : (struct ttl_record){.accepted_s = limit_s, .proven_s = limit_s};
    /* The look at the stored data waits for the grace period that all members have had. */
    if (was && limit_s == ttl_limit_of(&was->options) &&
        (table_ttl_stage(was) != TTL_AWAITS_BOUND || table_grace_us(is) == table_grace_us(was)))
        return;
    set_record(next, is,
               (struct ttl_record){
                   .accepted_s = ttl_is_longer(r.accepted_s, limit_s) ? limit_s : r.accepted_s,
                   .proven_s = ttl_is_longer(limit_s, r.proven_s) ? limit_s : r.proven_s});
}

static const struct ttl_bound *bound_of(const struct ttl_facts *f, const struct table *t)
{
    for (size_t i = 0; i < f->bounds_count; i++)
        if (f->bounds[i].slot == t->slot)
            return &f->bounds[i];
    return NULL;
}

/* Returns false if the table has no step to take. */
static bool advance(const struct table *t, const struct ttl_facts *f, int64_t now_s,
                    struct ttl_record *r)
{
    int32_t limit_s = ttl_limit_of(&t->options);
    int64_t delay_s = t->options.tombstone_gc.propagation_delay_s;
    const struct ttl_bound *bound;
    *r = t->purged.ttl;
    switch (table_ttl_stage(t)) {
    case TTL_SETTLED: return false;
    case TTL_AWAITS_MEMBERS:
        r->accepted_s = limit_s;
        if (limit_s != r->proven_s) {
            r->confirmed_s = now_s;
            r->until_s = r->proven_s ? now_s + r->proven_s + delay_s : 0;
        }
        return f->members_have_schema;
    case TTL_AWAITS_BOUND:
        if ((bound = bound_of(f, t)) != NULL)
            r->until_s =
                (bound->expiry_s > r->confirmed_s ? bound->expiry_s : r->confirmed_s) + delay_s;
        return bound != NULL;
    case TTL_AWAITS_EXPIRY:
        *r = (struct ttl_record){.accepted_s = limit_s, .proven_s = limit_s};
        return now_s >= t->purged.ttl.until_s;
    }
    return false;
}

struct schema *schema_advance_ttl_limits(const struct schema *s, const struct ttl_facts *facts,
                                         struct wall_us now)
{
    struct schema *next = NULL;
    struct ttl_record r;
    const struct table *t;
    for (size_t i = 0; (t = schema_next_table(s, NULL, &i));) {
        if (!advance(t, facts, wall_s(now), &r))
            continue;
        next = next ? next : schema_clone(s);
        struct table *edited = schema_edit_table(next, t);
        /* Another propagation delay may have been in force with the old limit, so none counts. */
        if (r.accepted_s != t->purged.ttl.accepted_s)
            purged_note_outlived(&next->arena, edited, wall_s(now) - t->purged.ttl.accepted_s);
        set_record(next, edited, r);
    }
    if (next)
        schema_finish(next);
    return next;
}
