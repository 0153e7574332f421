/* The pairs of a source of old data and a cause of a purge: see deletions.h. */
#include "cql/schema/purged.h"
#include "tests/sim/deletions.h"

#include <stdio.h>

#define X(name, ...) #name,
static const char *const source_names[] = {
#include "tests/sim/deletion_sources.def"
};
static const char *const cause_names[] = {
#include "tests/sim/deletion_causes.def"
};
#undef X

/* Every source and cause of the product needs a row here. New writes and the present rows of other
 * replicas are not old data, and occur in every history. */
enum {
    COVERED_SOURCES = 1 << SOURCE_UNNAMED | 1 << SOURCE_NEW | 1 << SOURCE_REPLICA
#define X(name, row) | 1 << SOURCE_##row
#include "tests/sim/deletion_sources.def"
#undef X
};
/* No simulated node purges as the older releases did: see tests/e2e/test_old_purges.py. */
enum {
    COVERED_CAUSES = 1 << PURGE_NONE | 1 << PURGE_OLDER_RELEASE
#define X(name, row, ...) | 1 << PURGE_##row
#include "tests/sim/deletion_causes.def"
#undef X
};
_Static_assert(COVERED_SOURCES == (1 << SOURCES_END) - 1, "deletion_sources.def lacks a row");
_Static_assert(COVERED_CAUSES == (1 << PURGE_CAUSES_END) - 1, "deletion_causes.def lacks a row");

/* The reason why no history can reach a pair. At present every pair is possible. */
static const char *const impossible[DELETION_SOURCES][DELETION_CAUSES] = {{NULL}};

/* The chosen sources and causes, as bits. 0 stands for all. */
static uint32_t chosen_sources, chosen_causes;

const char *deletion_source_name(enum deletion_source source)
{
    return source_names[source];
}

const char *deletion_cause_name(enum deletion_cause cause)
{
    return cause_names[cause];
}

static uint32_t bit_of(struct bytes name, const char *const *names, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        if (bytes_equal_str(name, names[i]))
            return 1u << i;
    return 0;
}

bool deletion_pairs_choose(struct bytes name)
{
    uint32_t source = bit_of(name, source_names, DELETION_SOURCES);
    uint32_t cause = bit_of(name, cause_names, DELETION_CAUSES);
    chosen_sources |= source;
    chosen_causes |= cause;
    return source || cause;
}

static bool is_chosen(struct deletion_pair p)
{
    return (!chosen_sources || (chosen_sources >> p.source & 1)) &&
           (!chosen_causes || (chosen_causes >> p.cause & 1));
}

struct deletion_pair deletion_pair_of(uint64_t seed, uint64_t *pass_out)
{
    struct deletion_pair all[DELETION_SOURCES * DELETION_CAUSES];
    size_t count = 0;
    for (struct deletion_pair p = {0}; p.cause < DELETION_CAUSES; p.cause++)
        for (p.source = 0; p.source < DELETION_SOURCES; p.source++)
            if (is_chosen(p))
                all[count++] = p;
    *pass_out = seed / count;
    return all[seed % count];
}

/* True if the pair is missing. */
static bool print_count(const struct deletion_counts *c, struct deletion_pair p)
{
    unsigned long long purged = c->purged[p.source][p.cause], held = c->held[p.source][p.cause];
    bool is_wanted = is_chosen(p) && !impossible[p.source][p.cause];
    char text[48];
    snprintf(text, sizeof text, "%llu + %llu", purged, held);
    printf("%14s", purged + held ? text : is_wanted ? "NEVER" : "-");
    return is_wanted && purged + held == 0;
}

uint32_t deletion_counts_print(const struct deletion_counts *c)
{
    uint32_t missing = 0;
    printf(
        "seeds that purged while the old data existed + seeds in which it held the purge back\n");
    printf("%14s", "");
    for (int i = 0; i < DELETION_CAUSES; i++)
        printf("%14s", cause_names[i]);
    for (struct deletion_pair p = {0}; p.source < DELETION_SOURCES; p.source++) {
        printf("\n%-14s", source_names[p.source]);
        for (p.cause = 0; p.cause < DELETION_CAUSES; p.cause++)
            missing += print_count(c, p);
    }
    printf("\n%u pairs of a source and a cause were never reached\n", missing);
    return missing;
}
