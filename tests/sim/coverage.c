/* See coverage.h. */
#include "tests/sim/coverage.h"

#include "tests/sim/deletions.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

/* Those that a soak run must reach: see situations.def. */
enum { SITUATIONS_SOAKED = SITUATION_PIECE_OVERFLOWS };

static const char *const situation_texts[SITUATION_COUNT] = {
#define X(name, text) text,
#include "tests/sim/situations.def"
#undef X
};

static const struct {
    uint64_t ceiling;
    const char *text;
} exemptions[EXEMPTION_COUNT] = {
#define X(name, function, errors, ceiling, text) {ceiling, text},
#include "tests/sim/exemptions.def"
#undef X
};

static int sought = -1;

bool coverage_seek(const char *name)
{
    static const char *const names[SITUATION_COUNT] = {
#define X(name, text) #name,
#include "tests/sim/situations.def"
#undef X
    };
    for (sought = SITUATION_COUNT - 1; sought >= 0 && strcmp(name, names[sought]) != 0;)
        sought--;
    return sought >= 0;
}

bool coverage_seeks(enum situation what)
{
    return sought == (int)what;
}

/* --- One run ---------------------------------------------------------------------------------- */

static struct {
    bool reached[SITUATION_COUNT];
    uint64_t excused[EXEMPTION_COUNT];
    mix_set happened;
    mix_set on_table[MIX_COUNT]; /* what each has met on one */
} run;

void coverage_begin(void)
{
    memset(&run, 0, sizeof run);
}

void coverage_reach(enum situation what)
{
    run.reached[what] = true;
}

void coverage_excuse(enum exemption e)
{
    run.excused[e]++;
}

void coverage_happen(mix_set features)
{
    run.happened |= features;
}

void coverage_meet_on_table(mix_set features)
{
    run.happened |= features;
    for (int f = 0; f < MIX_COUNT; f++)
        run.on_table[f] |= features & MIX_BIT(f) ? features : 0;
}

/* --- Many runs -------------------------------------------------------------------------------- */

/* Each number is of seeds, except for excused_requests. */
struct coverage_counts {
    _Atomic uint64_t seeds, situations[SITUATION_COUNT];
    _Atomic uint64_t pairs[MIX_COUNT][MIX_COUNT]; /* [a][b], a < b */
    _Atomic uint64_t excused_seeds[EXEMPTION_COUNT], excused_requests[EXEMPTION_COUNT];
    struct deletion_counts deletions;
};

static bool can_meet(int a, int b)
{
    static enum { UNKNOWN, NO, YES } known[MIX_COUNT][MIX_COUNT];
    if (known[a][b] == UNKNOWN)
        known[a][b] = mix_can_meet(a, b) ? YES : NO;
    return known[a][b] == YES;
}

struct coverage_counts *coverage_open(const char *path)
{
    struct stat st = {0};
    int fd = path ? open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0644) : -1;
    if (path && (fd < 0 || fstat(fd, &st) != 0 ||
                 (st.st_size == 0 && ftruncate(fd, sizeof(struct coverage_counts)) != 0))) {
        perror(path);
        return NULL;
    }
    if (st.st_size && st.st_size != sizeof(struct coverage_counts)) {
        fprintf(stderr, "%s does not hold the coverage of this simulator\n", path);
        return NULL;
    }
    struct coverage_counts *c = mmap(NULL, sizeof *c, PROT_READ | PROT_WRITE,
                                     path ? MAP_SHARED : MAP_SHARED | MAP_ANONYMOUS, fd, 0);
    ensure(c != MAP_FAILED);
    if (path)
        close(fd);
    return c;
}

void coverage_add(struct coverage_counts *c)
{
    mix_set of_tables = mix_of_kind(KIND_TABLE), workloads = mix_of_kind(KIND_WORKLOAD);
    c->seeds++;
    deletions_count(&c->deletions);
    for (int i = 0; i < SITUATION_COUNT; i++)
        c->situations[i] += run.reached[i];
    for (int i = 0; i < EXEMPTION_COUNT; i++) {
        c->excused_seeds[i] += run.excused[i] > 0;
        c->excused_requests[i] += run.excused[i];
    }
    for (int a = 0; a < MIX_COUNT; a++)
        for (int b = a + 1; b < MIX_COUNT; b++) {
            mix_set both = MIX_BIT(a) | MIX_BIT(b);
            bool is_of_table = (both & of_tables) && !(both & ~(of_tables | workloads));
            c->pairs[a][b] += ((is_of_table ? run.on_table[a] : run.happened) & both) == both;
        }
}

bool coverage_has_sought(const struct coverage_counts *c)
{
    return sought >= 0 && c->situations[sought] > 0;
}

void coverage_aim(const struct coverage_counts *c, uint64_t seed, struct mix_wish *w)
{
    struct prng r;
    mix_set chosen = 0;
    uint64_t missing = 0;
    prng_init(&r, seed);
    for (int a = 0; a < MIX_COUNT && seed % 2; a++)
        for (int b = a + 1; b < MIX_COUNT; b++)
            if (c->pairs[a][b] == 0 && can_meet(a, b) && prng_below(&r, ++missing) == 0)
                chosen = MIX_BIT(a) | MIX_BIT(b);
    struct mix_wish aimed = {w->forced | chosen, w->forbidden, w->only};
    if (mix_is_possible(&aimed))
        *w = aimed;
}

static void print_pairs(const struct coverage_counts *c, int a)
{
    struct buf text = {0};
    mix_set missing = 0;
    for (int b = a + 1; b < MIX_COUNT; b++)
        missing |= c->pairs[a][b] == 0 && can_meet(a, b) ? MIX_BIT(b) : 0;
    mix_print(missing, " ", &text);
    if (missing)
        printf("   never  %s has met none of:%.*s\n", mix_name(a), BYTES_FMT(buf_bytes(&text)));
    buf_free(&text);
}

/* Returns how many are above their ceilings. Fewer than 1,000 seeds get the ceilings of 1,000, so
 * that chance does not fail a short run. */
static uint32_t print_exemptions(const struct coverage_counts *c)
{
    uint32_t above = 0;
    printf("   seeds  ceiling requests  exemption from the liveness check\n");
    for (int i = 0; i < EXEMPTION_COUNT; i++) {
        uint64_t ceiling = exemptions[i].ceiling * (c->seeds > 1000 ? c->seeds : 1000) / 1000;
        bool is_above = c->excused_seeds[i] > ceiling;
        printf("%8llu %8llu %8llu  %s%s\n", (unsigned long long)c->excused_seeds[i],
               (unsigned long long)ceiling, (unsigned long long)c->excused_requests[i],
               is_above ? "ABOVE ITS CEILING: " : "", exemptions[i].text);
        above += is_above;
    }
    return above;
}

uint32_t coverage_print_deletions(const struct coverage_counts *c)
{
    return deletion_counts_print(&c->deletions);
}

uint32_t coverage_print(const struct coverage_counts *c, bool all)
{
    uint32_t reached = 0, pairs = 0, met = 0;
    for (int i = 0; i < SITUATIONS_SOAKED; i++) {
        reached += c->situations[i] > 0;
        if (all && c->situations[i])
            printf("%8llu  %s\n", (unsigned long long)c->situations[i], situation_texts[i]);
        else if (all)
            printf("   never  %s\n", situation_texts[i]);
    }
    for (int a = 0; a < MIX_COUNT; a++) {
        for (int b = a + 1; b < MIX_COUNT; b++) {
            pairs += can_meet(a, b);
            met += can_meet(a, b) && c->pairs[a][b];
        }
        if (all)
            print_pairs(c, a);
    }
    uint32_t above = all ? print_exemptions(c) : 0;
    uint32_t unreached = all ? coverage_print_deletions(c) : 0;
    printf(
        "%llu seeds have reached %u of %d rare situations; %u of %u pairs of features have met\n",
        (unsigned long long)c->seeds, reached, SITUATIONS_SOAKED, met, pairs);
    return SITUATIONS_SOAKED - reached + pairs - met + above + unreached;
}
