// Every kind of damage against every history of a table, a deletion and the row that it covers. A
// model says whether another replica can have purged the deletion while the row remains.
#include "cql/schema/losses.h"

#include "cql/schema/purged.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define SECOND INT64_C(1000000)
enum { NOW_S = 1800000000, GRACE_S = 80000 };

static const enum data_source late_sources[] = {SOURCE_HINT, SOURCE_BATCH, SOURCE_ARCHIVED_LOG};
static const int32_t later_graces_s[] = {GRACE_S, GRACE_S / 4, 4 * GRACE_S};
// 0: a tombstone. Otherwise the row is overwritten with this TTL.
static const int32_t ttls_s[] = {0, GRACE_S / 8, 2 * GRACE_S};

struct history {
    struct table was, is;
    bool is_forced;
    int32_t ttl_s;
    enum lost_part lost;
    enum remaining_rows rows;
};

static struct keyspace ks;
static struct arena arena;

static struct table table_of(enum tombstone_gc_mode mode, int32_t grace_s)
{
    ks = (struct keyspace){.replication = {.class = REPLICATION_SIMPLE, .factor = 3}};
    return (struct table){.ks = &ks,
                          .options = {.gc_grace_seconds = grace_s, .tombstone_gc.mode = mode}};
}

// The deletion is as young as a repair at NOW_S lets the table purge. The row is from just before.
static bool row_can_arrive_after_repair(const struct history *h, const struct table *purger)
{
    int64_t grace_s = purger->options.gc_grace_seconds;
    int64_t age_s = h->ttl_s > grace_s ? h->ttl_s : grace_s;
    for (size_t i = 0; i < sizeof late_sources / sizeof *late_sources; i++) {
        struct old_data row = {late_sources[i], .created = {(NOW_S - age_s - 1) * SECOND}};
        struct wall_us now = {NOW_S * SECOND};
        if (!purge_may_uncover(&h->was, &row, now) || !purge_may_uncover(&h->is, &row, now))
            return true;
    }
    return false;
}

static bool purge_uncovers(const struct history *h, const struct table *purger)
{
    if (gc_traits(&purger->options)->follows != GC_FOLLOWS_REPAIR)
        return !table_never_purges(purger);
    // The repair has had the deletion flushed, whether a client, a hint or that repair brought it.
    return h->lost != LOST_OF_LOG &&
           (h->rows != ROWS_IN_UNREPAIRED_RUN || row_can_arrive_after_repair(h, purger));
}

static bool row_can_return(const struct history *h)
{
    if (h->lost == LOST_OF_LEVEL && h->rows == ROWS_IN_LEVEL)
        return false;
    return h->is_forced || purge_uncovers(h, &h->was) || purge_uncovers(h, &h->is);
}

static size_t take(size_t *number, size_t count)
{
    size_t digit = *number % count;
    *number /= count;
    return digit;
}

// False after the last one. A table that was never altered has the same options twice.
static bool history_of(size_t n, struct history *h, bool *is_altered)
{
    h->was = table_of((enum tombstone_gc_mode)take(&n, TOMBSTONE_GC_MODES_END), GRACE_S);
    enum tombstone_gc_mode mode = (enum tombstone_gc_mode)take(&n, TOMBSTONE_GC_MODES_END);
    h->is = table_of(mode, later_graces_s[take(&n, 3)]);
    *is_altered =
        mode != h->was.options.tombstone_gc.mode || h->is.options.gc_grace_seconds != GRACE_S;
    purged_note_alter(&arena, &h->was, &h->is, (struct wall_us){NOW_S * SECOND});
    purge_records_read(&h->is);
    h->is_forced = take(&n, 2);
    h->is.purged.last_fence_us = h->is_forced * NOW_S * SECOND;
    h->ttl_s = ttls_s[take(&n, 3)];
    h->lost = (enum lost_part)take(&n, LOST_PARTS);
    h->rows = (enum remaining_rows)take(&n, ROWS_PLACES);
    return n == 0;
}

// Only a table that was altered, or that never purges, hides more than it must.
static void every_history(void **state)
{
    (void)state;
    struct history h;
    bool is_altered;
    arena_init(&arena, 0);
    for (size_t n = 0; history_of(n, &h, &is_altered); n++) {
        bool hides = loss_may_uncover(&h.is, h.lost, h.rows, false);
        if (hides != row_can_return(&h) && !(hides && (is_altered || table_never_purges(&h.is))))
            fail_msg("history %zu: the rows are %s", n, hides ? "hidden in vain" : "not hidden");
        assert_false(loss_may_uncover(&h.is, h.lost, h.rows, true));
    }
    arena_free(&arena);
}

// The node may have been down while the table had another mode. The log is judged again later.
static void an_outdated_mode_proves_nothing(void **state)
{
    (void)state;
    struct table t = table_of(TOMBSTONE_GC_DISABLED, GRACE_S);
    assert_true(loss_may_uncover(&t, LOST_OF_RUN, ROWS_IN_LEVEL, false));
    assert_true(loss_may_uncover(&t, LOST_OF_LEVEL, ROWS_IN_RUN, false));
}

static void tables_that_hide_nothing(void **state)
{
    (void)state;
    struct table base = table_of(TOMBSTONE_GC_TIMEOUT, GRACE_S), index = base, log = base;
    index.base = &base;
    log.kind = TABLE_KIND_CHANGE_LOG;
    assert_true(loss_may_uncover(&base, LOST_OF_RUN, ROWS_IN_LEVEL, false));
    assert_false(loss_may_uncover(&index, LOST_OF_RUN, ROWS_IN_LEVEL, false));
    assert_false(loss_may_uncover(&log, LOST_OF_RUN, ROWS_IN_LEVEL, false));
    ks.is_system = true;
    assert_false(loss_may_uncover(&base, LOST_OF_RUN, ROWS_IN_LEVEL, false));
    base.name = bytes_str("partition_denylist");
    assert_true(loss_may_uncover(&base, LOST_OF_RUN, ROWS_IN_LEVEL, false));
    ks = (struct keyspace){.replication = {.class = REPLICATION_SIMPLE, .factor = 1}};
    assert_false(loss_may_uncover(&base, LOST_OF_RUN, ROWS_IN_LEVEL, false));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_history),
                                       cmocka_unit_test(an_outdated_mode_proves_nothing),
                                       cmocka_unit_test(tables_that_hide_nothing)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
