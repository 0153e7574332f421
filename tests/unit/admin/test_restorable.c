/* Which moments can be restored and which bases expire, compared with the rules in plain form on
 * seeded random locations. Times are whole seconds, so that bounds often coincide. */
#include "cql/base/prng.h"
#include "server/backup/documents/restorable.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { SECOND = 1000, END_S = 100, ENTRIES = 8, GAPS = 3, SEEDS = 2000 };
static const char *const keyspaces[] = {"a", "b", ""};
static const struct backup_cluster ours = {"name", "11111111-1"}, other = {"name", "22222222-2"};

struct place {
    struct arena arena;
    struct catalog_entry entries[ENTRIES];
    struct archive_gap gaps[GAPS];
    struct catalog catalog;
    struct survey survey;
};

static int64_t seconds_below(struct prng *random, uint64_t limit)
{
    return (int64_t)prng_below(random, limit) * SECOND;
}

static void draw(struct place *p, struct prng *random)
{
    *p = (struct place){
        .catalog = {.entries = p->entries, .count = ENTRIES},
        .survey = {.asked.span.to_ms = END_S * SECOND, .gaps = p->gaps, .gaps_count = GAPS}};
    int64_t ms = SECOND;
    for (struct catalog_entry *e = p->entries; e < p->entries + ENTRIES; e++) {
        e->tag = (const char *)arena_printf(&p->arena, "%td", e - p->entries).p;
        e->state = prng_below(random, 6) ? BACKUP_COMPLETE : BACKUP_INTERRUPTED;
        e->head.cluster = prng_below(random, 6) ? ours : other;
        e->head.is_base = prng_below(random, 6) > 0;
        e->head.created_ms = ms += seconds_below(random, 20);
        e->head.finished_ms = ms + seconds_below(random, 15);
        e->head.left_out = names_in(&p->arena);
        if (prng_below(random, 3) == 0)
            names_add(&e->head.left_out, bytes_str(keyspaces[prng_below(random, 2)]));
    }
    for (struct archive_gap *gap = p->gaps; gap < p->gaps + GAPS; gap++) {
        gap->keyspace = keyspaces[prng_below(random, 3)];
        gap->span.from_ms = seconds_below(random, END_S);
        gap->span.to_ms = gap->span.from_ms + SECOND + seconds_below(random, 10);
    }
}

/* The empty keyspace stands for all. */
static bool serves(const struct place *p, const struct catalog_entry *e, const char *keyspace,
                   int64_t ms)
{
    for (const struct archive_gap *gap = p->gaps; gap < p->gaps + GAPS; gap++)
        if ((!*keyspace || !*gap->keyspace || gap->keyspace == keyspace) &&
            gap->span.to_ms > e->head.created_ms && gap->span.from_ms < ms + SETTLE_MS)
            return false;
    bool lacks =
        *keyspace ? names_have(&e->head.left_out, bytes_str(keyspace)) : e->head.left_out.count > 0;
    return e->state == BACKUP_COMPLETE && e->head.is_base && e->head.cluster.id == ours.id &&
           !lacks && e->head.finished_ms + BASE_MARGIN_MS <= ms && ms + SETTLE_MS <= END_S * SECOND;
}

static bool is_restorable(const struct place *p, const char *keyspace, int64_t ms)
{
    catalog_for_each (e, &p->catalog)
        if (serves(p, e, keyspace, ms))
            return true;
    return false;
}

static void check_moments(struct place *p, const char *keyspace)
{
    struct restore_scope s = {.catalog = &p->catalog, .cluster = ours};
    s = *keyspace ? restorable_narrow(&s, keyspace, &p->arena) : s;
    struct time_span *spans;
    size_t count = restorable_spans(&s, &p->survey, &p->arena, &spans);
    for (int64_t ms = 0, newest_ms = 0; ms <= END_S * SECOND; ms += SECOND) {
        size_t listed = 0;
        for (size_t i = 0; i < count; i++)
            listed += spans[i].from_ms <= ms && ms <= spans[i].to_ms;
        assert_int_equal(listed, is_restorable(p, keyspace, ms));
        assert_true(!listed || serves(p, restorable_base_for(&s, ms), keyspace, ms));
        newest_ms = listed ? ms : newest_ms;
        assert_int_equal(restorable_newest_ms(&s, &p->survey, ms), newest_ms);
    }
}

static void the_listed_moments_are_the_restorable_ones(void **state)
{
    struct prng random;
    prng_init(&random, 1);
    (void)state;
    for (int seed = 0; seed < SEEDS; seed++) {
        struct place p;
        draw(&p, &random);
        for (size_t k = 0; k < 3; k++)
            check_moments(&p, keyspaces[k]);
        arena_free(&p.arena);
    }
}

static size_t count_moments(const struct place *p, int64_t from_ms)
{
    size_t count = 0;
    for (int64_t ms = from_ms; ms <= END_S * SECOND; ms += SECOND)
        for (size_t k = 0; k < 3; k++)
            count += is_restorable(p, keyspaces[k], ms);
    return count;
}

static void expiry_loses_no_moment_that_is_kept(void **state)
{
    struct prng random;
    prng_init(&random, 2);
    size_t expired_count = 0;
    (void)state;
    for (int seed = 0; seed < SEEDS; seed++) {
        struct place p;
        draw(&p, &random);
        if (p.entries[1].state == BACKUP_INTERRUPTED && p.entries[0].head.cluster.id == ours.id &&
            p.entries[0].head.is_base)
            p.entries[1].tag = p.entries[0].tag; /* a record that a crash has left */
        int64_t kept_ms = seconds_below(&random, END_S);
        size_t before = count_moments(&p, kept_ms);
        for (const struct catalog_entry *e;
             (e = catalog_expired_base(&p.catalog, ours.id, kept_ms)); expired_count++) {
            assert_true(e->head.is_base && e->head.cluster.id == ours.id);
            for (size_t i = 0; i < ENTRIES; i++)
                if (p.entries[i].tag == e->tag)
                    p.entries[i].state = BACKUP_UNREADABLE;
        }
        assert_int_equal(count_moments(&p, kept_ms), before);
        arena_free(&p.arena);
    }
    assert_true(expired_count > SEEDS);
}

static void backups_without_an_id_go_by_their_name(void **state)
{
    struct catalog_entry entries[] = {{.head.cluster.name = "name"}, {.state = BACKUP_UNREADABLE},
                                      {.head.cluster = ours},        {.head.cluster.name = "name"},
                                      {.head.cluster = other},       {.head.cluster.name = "else"}};
    static const size_t expected[] = {0, 1, 1, 1, 1, 2, 3};
    struct catalog c = {.entries = entries};
    struct backup_cluster *found;
    (void)state;
    for (; c.count < sizeof expected / sizeof *expected; c.count++)
        assert_int_equal(restorable_clusters(&c, &c.arena, &found), expected[c.count]);
    assert_true(restorable_names_cluster("11111111", &found[0]));
    assert_false(restorable_names_cluster("1111111", &found[0]));
    assert_false(restorable_names_cluster("11111111", &found[2]));
    assert_true(restorable_names_cluster("else", &found[2]));
    arena_free(&c.arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_listed_moments_are_the_restorable_ones),
        cmocka_unit_test(expiry_loses_no_moment_that_is_kept),
        cmocka_unit_test(backups_without_an_id_go_by_their_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
