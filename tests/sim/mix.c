/* See mix.h. What cannot be in one run is said here and nowhere else. */
#include "tests/sim/tables.h"

static const struct {
    const char *name;
    enum mix_kind kind;
    uint32_t percent;
} features[MIX_COUNT] = {
#define X(name, text, kind, percent) {text, KIND_##kind, percent},
#include "tests/sim/mix.def"
#undef X
};

const char *mix_name(enum mix_feature f)
{
    return features[f].name;
}

mix_set mix_of_kind(enum mix_kind kind)
{
    mix_set set = 0;
    for (int f = 0; f < MIX_COUNT; f++)
        set |= features[f].kind == kind ? MIX_BIT(f) : 0;
    return set;
}

void mix_print(mix_set set, const char *prefix, struct buf *out)
{
    for (int f = 0; f < MIX_COUNT; f++)
        if (set & MIX_BIT(f))
            buf_printf(out, "%s%s", prefix, features[f].name);
}

static mix_set all_faults(void)
{
    return mix_of_kind(KIND_FAULT) | mix_of_kind(KIND_MISHAP) | mix_of_kind(KIND_SCENE);
}

/* --- Rules ------------------------------------------------------------------------------------ */

#define DEPARTURES   (MIX(LEAVES) | MIX(REMOVALS) | MIX(REPLACEMENTS))
#define LOSSES       (MIX(DAMAGE) | MIX(LOST_FILES))
#define PLAIN_SHAPES (MIX(SMALL) | MIX(COLD_PAGES) | MIX(RUNS) | MIX(SLICES))
#define REPAIRING    (MIX(REPAIRS) | MIX(AUTO_REPAIR) | MIX(SHORT_GRACE))

static mix_set needs_all(enum mix_feature f)
{
    switch (f) {
    case MIX_INDEXES: return MIX(INDEXED) | MIX(VIEWED);
    case MIX_LOOKUPS: return MIX(DIRECTORIES);
    case MIX_DIRECTORIES: return MIX(VIEWED);
    case MIX_TRANSACTIONS: return MIX(TRANSACTIONAL);
    case MIX_EDGES: return MIX(TRANSACTIONAL) | MIX(LOGGED);
    case MIX_LOGS:
    case MIX_IMAGES: return MIX(LOGGED);
    case MIX_SHORT_GRACE: return MIX(REPAIRS);
    case MIX_REPAIR_CONSOLE: return MIX(AUTO_REPAIR);
    case MIX_CIDRS: return MIX(ACCESS);
    case MIX_FORCED_PURGES: return MIX(SHORT_GRACE) | MIX(ROWS);
    case MIX_LOST_FILES: return MIX(KILLS);
    case MIX_AGES: return MIX(TRANSACTIONS);
    case MIX_LOST_WRITES: return MIX(COUNTERS) | MIX(KILLS);
    case MIX_ORPHANS: return MIX(REMOVALS) | MIX(ROWS);
    case MIX_REPLICATION: return MIX(DDL);
    case MIX_MOVES: return MIX(ORACLE);
    default: return 0;
    }
}

static mix_set needs_one(enum mix_feature f)
{
    if (features[f].kind == KIND_TABLE)
        return sim_workloads_with(MIX_BIT(f));
    switch (f) {
    case MIX_ALTERS: return TABLE_ALTERABLE;
    case MIX_MINORITY: return MIX(KILLS) | MIX(PAUSES) | MIX(PARTITIONS) | MIX(FULL_DISKS);
    case MIX_CATCH_UP: return MIX(PARTITIONS) | MIX(PAUSES) | MIX(RESETS);
    case MIX_FLOORS: return MIX(CAS) | MIX(TRANSACTIONAL);
    case MIX_LEFT_OUT: return DEPARTURES;
    case MIX_CANCELS: return MIX(JOINS) | MIX(LEAVES) | MIX(REPLACEMENTS);
    default: return 0;
    }
}

/* Each pair stands once. */
static mix_set excludes(enum mix_feature f)
{
    mix_set members = mix_of_kind(KIND_MEMBERS), scenes = mix_of_kind(KIND_SCENE);
    mix_set quiet = (all_faults() & ~MIX(DOWNTIME)) | members; /* that follows the verification */
    switch (f) {
    case MIX_ONE_NODE: /* these take several nodes */
        return MIX(DATACENTERS) | MIX(ORACLE) | MIX(SLOPPY) | REPAIRING | MIX(PARTITIONS) |
               MIX(CLOGS) | MIX(LATE_MESSAGES) | MIX(OUTAGES) | MIX(MINORITY) | LOSSES |
               MIX(CLONES) | scenes | members;
    case MIX_ORACLE: /* these take gossip or the metadata log */
        return MIX(DDL) | MIX(ALTERS) | MIX(FUNCTIONS) | MIX(BACKUPS) | MIX(SNAPSHOTS) |
               MIX(ACCESS) | MIX(SLOPPY) | MIX(LOGGED) | MIX(AUTO_REPAIR) | LOSSES | MIX(CLONES) |
               MIX(UPGRADE) | MIX(NODETOOL) | (scenes & ~(MIX(ABSENCES) | MIX(AGES))) |
               (members & ~MIX(MOVES));
    case MIX_TOKEN_MOVES:
    case MIX_FUNCTIONS: /* no release has moves or rate limits */ return MIX(UPGRADE);
    case MIX_FORCED_PURGES:
    case MIX_CIDRS:
    case MIX_DIRECTORIES: /* no release has them, and their steps need the metadata log */
        return MIX(UPGRADE) | MIX(ORACLE) | MIX(SPACE);
    case MIX_SNAPSHOTS: /* each node restores its own, so it must keep its ranges */ return members;
    case MIX_SPACE: /* it leads one node through stages, and gives it a disk of its own size */
        return MIX(DATACENTERS) | MIX(ORACLE) | MIX(SLOPPY) | MIX(NODETOOL) | MIX(SNAPSHOTS) |
               MIX(REPAIR_CONSOLE) | MIX(DOWNTIME) | quiet;
    case MIX_DROPS:
    case MIX_REHEARSAL: /* the steps of these three must not be disturbed */ return ~PLAIN_SHAPES;
    case MIX_DELETIONS: return ~(PLAIN_SHAPES | MIX(DATACENTERS));
    case MIX_PRESSURE:
    case MIX_SHARES: /* these are measurements */ return ~(mix_set)0;
    case MIX_OUTAGES:
    case MIX_LATE_MESSAGES:
    case MIX_OVERLOAD: /* these reach several replicas */ return MIX(MINORITY);
    case MIX_ABSENCES: /* nothing but hints is to bring the node what it has missed */
        return quiet | MIX(AUTO_REPAIR) | MIX(SHORT_GRACE);
    case MIX_WRONG_CLOCK: /* that node would lead these, and stamp them with its time */
        return quiet | MIX(CAS) | MIX(LOOKUPS) | MIX(TRANSACTIONAL) | MIX(COUNTERS) |
               MIX(SHORT_GRACE);
    case MIX_CLOCK_LEAPS:
    case MIX_STUCK: /* their checks say what each node thinks of the others */ return quiet;
    case MIX_AGES: /* nothing but requests is to mend replicas; these models count real seconds */
        return scenes | members | LOSSES | REPAIRING | MIX(ROWS) | MIX(QUEUE) | MIX(ONCE) |
               MIX(LOGGED) | MIX(SLOPPY) | MIX(VIEWED) /* its table needs a grace period */;
    case MIX_LOST_WRITES: /* only the counters' model allows for it; the others must sync in time */
        return (mix_of_kind(KIND_WORKLOAD) & ~(MIX(COUNTERS) | MIX(ALTERS))) | MIX(AUTO_REPAIR) |
               MIX(SHORT_GRACE) |
               (quiet & ~(MIX(KILLS) | MIX(RESETS) | MIX(PARTITIONS) | MIX(CLOGS)));
    case MIX_CATCH_UP: /* it needs gossip; the others need hints, or replicas that stay behind */
        return MIX(ONE_NODE) | MIX(ORACLE) | MIX(SLOPPY) | MIX(LOST_WRITES) | scenes;
    case MIX_DYNAMODB: /* its tables need the metadata log, and its models count real seconds */
        return MIX(ORACLE) | MIX(SPACE) | MIX(AGES);
    case MIX_QUEUE: /* each move copies its thousands of rows */ return MIX(MOVES);
    case MIX_DOWNTIME: /* it waits for gossip */ return MIX(ORACLE);
    case MIX_JOINS: /* both take the nodes with the highest numbers */ return DEPARTURES;
    case MIX_MOVES: /* a repair would compare nodes that are no replicas any more when it ends */
        return MIX(REPAIRS) | MIX(FLOORS);
    default: return 0;
    }
}

static bool is_consistent(mix_set set)
{
    for (int f = 0; f < MIX_COUNT; f++)
        if ((set & MIX_BIT(f)) && (excludes(f) & set & ~MIX_BIT(f)))
            return false;
    return true;
}

static mix_set complete(mix_set set, mix_set forbidden, struct prng *r);

/* It chooses only among the shuffled features, so that a later one changes no other history. */
static mix_set complete_with_one(mix_set set, mix_set of, mix_set forbidden, struct prng *r)
{
    of &= MIX_BIT(MIX_SHUFFLED) - 1;
    while (of) {
        mix_set one = MIX_BIT(prng_below(r, MIX_SHUFFLED)) & of;
        mix_set whole = one ? complete(set | one, forbidden, r) : 0;
        if (whole)
            return whole;
        of &= ~one;
    }
    return 0;
}

/* Returns the set with all that its features need, or 0 if that cannot be had. */
static mix_set complete(mix_set set, mix_set forbidden, struct prng *r)
{
    if ((set & forbidden) || !is_consistent(set))
        return 0;
    for (int f = 0; f < MIX_COUNT; f++)
        if ((set & MIX_BIT(f)) && (needs_all(f) & ~set))
            return complete(set | needs_all(f), forbidden, r);
    for (int f = 0; f < MIX_COUNT; f++)
        if ((set & MIX_BIT(f)) && needs_one(f) && !(needs_one(f) & set))
            return complete_with_one(set, needs_one(f), forbidden, r);
    return set;
}

/* Each run has a workload. Those that take a run for themselves are not chosen for that. */
static mix_set with_workload(mix_set set, mix_set forbidden, struct prng *r)
{
    mix_set workloads = mix_of_kind(KIND_WORKLOAD);
    if (set & (workloads | mix_of_kind(KIND_PROFILE)))
        return complete(set, forbidden, r);
    return complete_with_one(
        set, workloads & ~(MIX(PRESSURE) | MIX(SHARES) | MIX(SPACE) | MIX(ALTERS)), forbidden, r);
}

bool mix_is_possible(const struct mix_wish *w)
{
    struct prng r;
    prng_init(&r, 0);
    return with_workload(w->forced, w->forbidden, &r) != 0;
}

bool mix_can_meet(enum mix_feature a, enum mix_feature b)
{
    mix_set both = MIX_BIT(a) | MIX_BIT(b), of_tables = both & mix_of_kind(KIND_TABLE);
    mix_set workload = both & mix_of_kind(KIND_WORKLOAD);
    if (workload == MIX(ALTERS) && of_tables)
        return (of_tables & TABLE_ALTERABLE) != 0;
    if (workload && of_tables && !(sim_workloads_with(of_tables) & workload))
        return false;
    if (of_tables == both && (both == TABLE_COMPRESSIONS || !sim_workloads_with(both)))
        return false;
    return mix_is_possible(&(struct mix_wish){.forced = both});
}

/* --- Drawing ---------------------------------------------------------------------------------- */

static mix_set draw_one(mix_set set, enum mix_feature f, mix_set forbidden, struct prng *r)
{
    mix_set more =
        sim_chance(r, features[f].percent) ? complete(set | MIX_BIT(f), forbidden, r) : 0;
    return more ? more : set;
}

/* In a random order, as each feature keeps out those that it excludes. */
static mix_set draw_among(mix_set set, mix_set left, mix_set forbidden, struct prng *r)
{
    while (left) {
        uint64_t f = prng_below(r, MIX_SHUFFLED);
        if (!(left & MIX_BIT(f)))
            continue;
        left &= ~MIX_BIT(f);
        set = draw_one(set, (enum mix_feature)f, forbidden, r);
    }
    return set;
}

/* A profile excludes every workload, so it displaces the features that were not forced. */
static mix_set draw_profile(mix_set set, enum mix_feature f, const struct mix_wish *w,
                            struct prng *r)
{
    mix_set rest = draw_one((set & ~excludes(f)) | w->forced, f, w->forbidden, r);
    return rest & MIX_BIT(f) ? rest : set;
}

static mix_set draw_last(mix_set set, const struct mix_wish *w, struct prng r)
{
    prng_init(&r, prng_u64(&r));
    for (int f = MIX_SHUFFLED; f < MIX_COUNT; f++)
        set = features[f].kind == KIND_PROFILE ? draw_profile(set, f, w, &r)
                                               : draw_one(set, f, w->forbidden, &r);
    return set;
}

mix_set mix_draw(const struct mix_wish *w, struct prng *r)
{
    mix_set set = complete(w->forced, w->forbidden, r), forbidden = w->forbidden;
    mix_set left = ~(mix_set)0 >> (128 - MIX_SHUFFLED);
    if (w->only)
        left = (mix_of_kind(KIND_SHAPE) & ~MIX(ORACLE)) | mix_of_kind(KIND_FAULT);
    if (sim_chance(r, 12)) /* without any fault no request may fail */
        left &= ~all_faults();
    /* These exclude much, and would hardly ever be drawn after the others. */
    mix_set first = left & (mix_of_kind(KIND_SCENE) | MIX(SPACE) | MIX(ONE_NODE) | MIX(MOVES));
    set = draw_among(set, first, forbidden, r);
    set = draw_among(set, left & ~first, forbidden, r);
    mix_set whole = with_workload(set, forbidden, r);
    if (whole == 0)
        whole = with_workload(w->forced, forbidden, r);
    return w->only ? whole : draw_last(whole, w, *r);
}

/* --- Flags ------------------------------------------------------------------------------------ */

bool mix_wish_add(struct mix_wish *w, struct bytes flag)
{
    bool forbids = flag.n > 3 && memcmp(flag.p, "no-", 3) == 0;
    struct bytes name = bytes_skip(flag, forbids ? 3 : 0);
    mix_set set = bytes_equal_str(flag, "changes")     ? MIX(LEAVES) | MIX(REPLICATION)
                  : bytes_equal_str(flag, "no-faults") ? all_faults() | mix_of_kind(KIND_PROFILE)
                                                       : 0;
    for (int f = 0; f < MIX_COUNT; f++)
        set |= bytes_equal_str(name, features[f].name) ? MIX_BIT(f) : 0;
    if (forbids) {
        w->forbidden |= set & ~w->forced;
    } else {
        w->forced |= set;
        w->forbidden &= ~set;
    }
    w->only |= bytes_equal_str(flag, "only");
    return set || bytes_equal_str(flag, "only");
}

void mix_wish_print(const struct mix_wish *w, struct buf *out)
{
    buf_printf(out, "%s", w->only ? " --only" : "");
    mix_print(w->forced, " --", out);
    mix_print(w->forbidden, " --no-", out);
}
