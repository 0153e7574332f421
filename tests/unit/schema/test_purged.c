// Every source of data against every cause of a purge.
#include "cql/schema/purged.h"

#include "cql/schema/rounds.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define SECOND INT64_C(1000000)
enum { NOW_S = 1800000000, GRACE_S = 80000, RECORD_S = 5000, TOKEN = 7, OLDEST_S = 10 * GRACE_S };

static const char *const source_names[] = {
#define X(name, ...) [SOURCE_##name] = #name,
#include "cql/schema/data_sources.def"
#undef X
};

// The greatest age in seconds at which data is safe. 0 means that an entry is missing.
enum { ANY = -1, NONE = -2, G = GRACE_S, R = RECORD_S, A = ROUNDS_AGAIN_S, C = ROUNDS_CLOCKS_S };
// clang-format off
static const int64_t safe_ages[SOURCES_END][PURGE_CAUSES_END] = {
    //                         disabled repair timeout    immediate ttl  lowered forced older release
    [SOURCE_NEW] =            {ANY,     ANY,   ANY,       ANY,      ANY, ANY,    R,     ANY},
    [SOURCE_REPLICA] =        {ANY,     ANY,   ANY,       ANY,      ANY, ANY,    ANY,   ANY},
    [SOURCE_HINT] =           {ANY,     G,     G,         NONE,     G,   R + C,  R,     ANY},
    [SOURCE_BATCH] =          {ANY,     G,     G,         NONE,     G,   R + C,  R,     ANY},
    [SOURCE_COMMIT_LOG] =     {ANY,     G,     G,         NONE,     G,   R + C,  R,     ANY},
    [SOURCE_PROPOSAL] =       {ANY,     G,     G,         A,        G,   R,      R,     R + A},
    [SOURCE_INTENT] =         {ANY,     G,     G,         A,        G,   R,      R,     R + A},
    [SOURCE_DECISION] =       {ANY,     G,     G,         A,        G,   R,      R,     R + A},
    [SOURCE_ARCHIVED_LOG] =   {ANY,     G,     G,         NONE,     G,   R + C,  R,     ANY},
    [SOURCE_SNAPSHOT] =       {ANY,     G,     G,         NONE,     G,   R + C,  R,     ANY},
    [SOURCE_BACKUP] =         {ANY,     G,     G,         NONE,     G,   R + C,  R,     ANY},
    [SOURCE_IMPORT] =         {ANY,     G,     G,         NONE,     G,   R + C,  R,     ANY},
    [SOURCE_RETURNING_NODE] = {ANY,     ANY,   G / 8 * 7, ANY,      ANY, ANY,    ANY,   ANY},
    [SOURCE_RANGE_GIVEN_UP] = {ANY,     G,     G,         NONE,     G,   R + C,  R,     ANY},
};
// clang-format on

static struct keyspace ks;
static struct table table, rounds;
static struct old_data data;

static void add_cause(enum purge_cause cause)
{
    static uint8_t forced[24];
    switch (cause) {
    case PURGE_REPAIR: table.options.tombstone_gc.mode = TOMBSTONE_GC_REPAIR; break;
    case PURGE_TIMEOUT: table.options.tombstone_gc.mode = TOMBSTONE_GC_TIMEOUT; break;
    case PURGE_IMMEDIATE: table.options.tombstone_gc.mode = TOMBSTONE_GC_IMMEDIATE; break;
    case PURGE_TTL: table.options.tombstone_gc.mode = TOMBSTONE_GC_TTL; break;
    case PURGE_LOWERED: table.purged.until_s = NOW_S - RECORD_S; break;
    case PURGE_FORCED:
        store_be64(forced, TOKEN);
        store_be64(forced + 16, NOW_S - RECORD_S);
        table.purged.forced = bytes_of(forced, sizeof forced);
        table.purged.last_fence_us = (NOW_S - RECORD_S) * SECOND;
        break;
    case PURGE_OLDER_RELEASE:
        rounds.options.comment = bytes_str("");
        data.repaired_s = NOW_S - RECORD_S;
        break;
    case PURGE_NONE:
    case PURGE_CAUSES_END: break;
    }
}

// Makes a table that nothing but this cause has purged.
static void set_up(enum data_source source, enum purge_cause cause)
{
    ks.replication = (struct replication){.class = REPLICATION_SIMPLE, .factor = 3};
    table = (struct table){
        .ks = &ks,
        .options = {.gc_grace_seconds = GRACE_S, .tombstone_gc.mode = TOMBSTONE_GC_DISABLED}};
    rounds = (struct table){.options.comment = bytes_str(ROUNDS_COMMENT)};
    data = (struct old_data){source, TOKEN, .rounds = &rounds};
    add_cause(cause);
}

static enum purge_cause cause_at(int64_t age_us)
{
    data.created.us = NOW_S * SECOND - age_us;
    enum purge_cause cause = purge_may_uncover(&table, &data, (struct wall_us){NOW_S * SECOND});
    assert_false(cause && purge_spares_new(&table, data.source, data.created));
    return cause;
}

static int64_t us_of(int64_t age)
{
    return (age == ANY ? OLDEST_S : age == NONE ? 0 : age) * SECOND;
}

static void expect(int64_t age, enum purge_cause cause)
{
    if (age == 0 || cause_at(us_of(age)) ||
        cause_at(us_of(age) + 1) != (age == ANY ? PURGE_NONE : cause))
        fail_msg("%s and cause %d: the limit is not %lld", source_names[data.source], cause,
                 (long long)age);
}

#define each_pair(s, c)                                                 \
    for (enum data_source s = SOURCE_UNNAMED + 1; s < SOURCES_END; s++) \
        for (enum purge_cause c = PURGE_NONE; c < PURGE_CAUSES_END; c++)

static void every_pair_has_its_limit(void **state)
{
    (void)state;
    each_pair(s, c)
    {
        set_up(s, c);
        expect(safe_ages[s][c], c);
        data.token = ANY_TOKEN;
        expect(safe_ages[s][c], c);
        data.token = TOKEN + 1;
        expect(c == PURGE_FORCED ? ANY : safe_ages[s][c], c);
    }
}

static void records_count_in_every_mode(void **state)
{
    (void)state;
    each_pair(s, c)
    {
        for (enum purge_cause mode = PURGE_REPAIR; c >= PURGE_LOWERED && mode < PURGE_LOWERED;
             mode++) {
            enum purge_cause first = us_of(safe_ages[s][c]) < us_of(safe_ages[s][mode]) ? c : mode;
            set_up(s, c);
            add_cause(mode);
            expect(safe_ages[s][first], first);
        }
    }
}

static void paxos_is_safe_from_purges_that_wait_for_floors(void **state)
{
    (void)state;
    each_pair(s, c)
    {
        set_up(s, c);
        rounds.purged.floored_s = 1;
        expect(source_guard_of(s) == GUARD_FLOOR ? ANY : safe_ages[s][c], c);
    }
    set_up(SOURCE_PROPOSAL, PURGE_TIMEOUT);
    rounds.purged.floored_s = NOW_S - R;
    expect(R + G, PURGE_TIMEOUT);
}

static void a_reserved_table_spares_only_proposals_that_are_not_late(void **state)
{
    (void)state;
    set_up(SOURCE_PROPOSAL, PURGE_IMMEDIATE);
    rounds.options.comment = bytes_str(ROUNDS_COMMENT_RESERVED);
    expect(ROUNDS_LATE_S, PURGE_IMMEDIATE);
    rounds.purged.floored_s = NOW_S - R;
    expect(R + ROUNDS_LATE_S, PURGE_IMMEDIATE);
}

static void a_raised_ttl_limit_counts_for_copies(void **state)
{
    (void)state;
    for (enum data_source s = SOURCE_UNNAMED + 1; s < SOURCES_END; s++) {
        set_up(s, PURGE_NONE);
        table.purged.outlived_s = NOW_S - R;
        expect(s == SOURCE_SNAPSHOT || s == SOURCE_BACKUP || s == SOURCE_IMPORT ? R : ANY,
               PURGE_LOWERED);
    }
}

static void the_only_replica_keeps_its_own_data(void **state)
{
    (void)state;
    each_pair(s, c)
    {
        set_up(s, c);
        ks.replication.factor = 1;
        expect(s == SOURCE_COMMIT_LOG || s == SOURCE_RETURNING_NODE ? ANY : safe_ages[s][c], c);
    }
}

static void a_table_that_only_expires_takes_late_writes(void **state)
{
    (void)state;
    for (enum data_source s = SOURCE_HINT; s <= SOURCE_COMMIT_LOG; s++) {
        set_up(s, PURGE_IMMEDIATE);
        table.options.default_time_to_live = 1;
        expect(G, PURGE_IMMEDIATE);
    }
    data.source = SOURCE_SNAPSHOT;
    expect(NONE, PURGE_IMMEDIATE);
    set_up(SOURCE_HINT, PURGE_IMMEDIATE);
    table.kind = TABLE_KIND_CHANGE_LOG;
    expect(G, PURGE_IMMEDIATE);
}

static void an_open_proposal_is_not_dropped_needlessly(void **state)
{
    (void)state;
    set_up(SOURCE_PROPOSAL, PURGE_REPAIR);
    data.repaired_s = NOW_S - R;
    expect(R + G, PURGE_REPAIR);
    set_up(SOURCE_PROPOSAL, PURGE_OLDER_RELEASE);
    data.floor_s = 1;
    expect(ANY, PURGE_NONE);
    set_up(SOURCE_INTENT, PURGE_IMMEDIATE);
    table.options.transactional_mode = TRANSACTIONAL_FULL;
    expect(ANY, PURGE_NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_pair_has_its_limit),
        cmocka_unit_test(records_count_in_every_mode),
        cmocka_unit_test(paxos_is_safe_from_purges_that_wait_for_floors),
        cmocka_unit_test(a_reserved_table_spares_only_proposals_that_are_not_late),
        cmocka_unit_test(a_raised_ttl_limit_counts_for_copies),
        cmocka_unit_test(the_only_replica_keeps_its_own_data),
        cmocka_unit_test(a_table_that_only_expires_takes_late_writes),
        cmocka_unit_test(an_open_proposal_is_not_dropped_needlessly),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
