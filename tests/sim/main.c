/* helenus-sim: runs seeds, each a whole history of a cluster, and says which fail and how to repeat
 * them. usage() has the options.
 *
 * Each seed is a process of its own, so that a crash costs one seed, and no static variable carries
 * anything from one seed to the next. Every 16th seed runs twice and must leave the same trace. */
#include "tests/sim/deletions.h"
#include "tests/sim/sim.h"

#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { JOBS_MAX = 64, SEED_SECONDS_MAX = 120, TWICE_EVERY = 16, FAILURES_MAX = 100 };
enum { PROGRESS_S = 60 };

struct options {
    uint64_t seed, seeds;
    uint64_t jobs, seconds; /* no seed is begun after so many; 0: no limit */
    bool trace, harmless, reports, needs_all_pairs;
    const char *plant, *coverage_path, *source, *cause, *until;
    struct mix_wish wish;
    struct coverage_counts *coverage;
    double began_s;
};
/* Of each job, in memory that its processes share with their parent. */
struct progress {
    uint64_t at; /* the one under way, by its turn */
    struct mix_wish wish;
    uint64_t seeds, operations, ok, refused, unknown, kills, faults, auto_repairs, moves, gone,
        cancels, wrecks, placed, rows, reads, pages, events;
    uint64_t course; /* the sum of the hashes: one change of the course shows */
};

static double seconds(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static void choose_wish(const struct options *o, uint64_t seed, struct progress *p)
{
    p->wish = o->wish;
    if (o->coverage_path)
        coverage_aim(o->coverage, seed, &p->wish);
}

static void run_seed(const struct options *o, uint64_t seed, struct progress *p)
{
    static struct sim s;
    /* Of its own time: how busy the machine is says nothing. */
    setitimer(ITIMER_PROF,
              &(struct itimerval){.it_value.tv_sec = SEED_SECONDS_MAX * (1 + sim_large / 32)},
              NULL);
    uint64_t hash = sim_run(seed, &p->wish, o->trace, &s);
    if (seed % TWICE_EVERY == 0 && sim_run(seed, &p->wish, o->trace, &s) != hash)
        sim_fail(&s, "it took another course the second time");
    coverage_add(o->coverage);
    p->seeds++;
    p->operations += s.counts.operations;
    p->ok += s.counts.ok;
    p->refused += s.counts.refused;
    p->unknown += s.counts.unknown;
    p->kills += s.counts.kills;
    p->faults += s.counts.faults;
    p->auto_repairs += s.counts.auto_repairs;
    p->moves += s.counts.moves;
    p->gone += s.counts.gone;
    p->cancels += s.counts.cancels;
    p->wrecks += s.counts.wrecks;
    p->placed += s.counts.placed;
    p->rows += s.counts.rows_checked;
    p->reads += s.counts.reads_checked;
    p->pages += s.counts.pages;
    p->events += s.events_count;
    p->course += hash;
}

static void print_sum(const struct progress *all, int jobs, uint64_t failures, double took_s)
{
    struct progress t = {0};
    for (int i = 0; i < jobs; i++) {
        t.seeds += all[i].seeds;
        t.operations += all[i].operations;
        t.ok += all[i].ok;
        t.refused += all[i].refused;
        t.unknown += all[i].unknown;
        t.kills += all[i].kills;
        t.faults += all[i].faults;
        t.auto_repairs += all[i].auto_repairs;
        t.moves += all[i].moves;
        t.gone += all[i].gone;
        t.cancels += all[i].cancels;
        t.wrecks += all[i].wrecks;
        t.placed += all[i].placed;
        t.rows += all[i].rows;
        t.reads += all[i].reads;
        t.pages += all[i].pages;
        t.events += all[i].events;
        t.course += all[i].course;
    }
    printf(
        "%llu operations (%llu answers ok, %llu refused, %llu unknown), %llu pages, %llu reads "
        "and %llu rows checked, %llu faults, %llu kills, %llu automatic repairs, %llu moves of "
        "replicas, %llu nodes gone, %llu changes given up, %llu new replications, %llu files "
        "lost, %llu events; course %016llx\n",
        (unsigned long long)t.operations, (unsigned long long)t.ok, (unsigned long long)t.refused,
        (unsigned long long)t.unknown, (unsigned long long)t.pages, (unsigned long long)t.reads,
        (unsigned long long)t.rows, (unsigned long long)t.faults, (unsigned long long)t.kills,
        (unsigned long long)t.auto_repairs, (unsigned long long)t.moves, (unsigned long long)t.gone,
        (unsigned long long)t.cancels, (unsigned long long)t.placed, (unsigned long long)t.wrecks,
        (unsigned long long)t.events, (unsigned long long)t.course);
    printf("%llu seeds passed, %llu failed, %.1f seeds a second\n", (unsigned long long)t.seeds,
           (unsigned long long)failures, (double)t.seeds / took_s);
}

/* Returns true, and says so, if no seed has reached the situation of --until. */
static bool lacks_situation(const struct options *o)
{
    bool lacks = o->until && !coverage_has_sought(o->coverage);
    if (lacks)
        printf("no seed has passed and reached the situation %s\n", o->until);
    return lacks;
}

/* --- All jobs --------------------------------------------------------------------------------- */

struct pool {
    const struct options *o;
    struct progress *jobs;
    uint64_t begun;       /* seeds */
    pid_t pids[JOBS_MAX]; /* 0: it has ended */
    sigset_t signals;
    double reported_s; /* when the progress was last printed */
};

/* Gives the job the next seed, unless none is to be begun. */
static void start_job(struct pool *x, int job)
{
    const struct options *o = x->o;
    if (x->begun == o->seeds || coverage_has_sought(o->coverage) ||
        (o->seconds && seconds() - o->began_s >= (double)o->seconds))
        return;
    struct progress *p = &x->jobs[job];
    p->at = x->begun++;
    choose_wish(o, o->seed + p->at, p);
    fflush(stdout);
    x->pids[job] = fork();
    ensure(x->pids[job] >= 0);
    if (x->pids[job] == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        run_seed(o, o->seed + p->at, p);
        exit(0);
    }
}

static void print_progress(struct pool *x)
{
    x->reported_s = seconds();
    fprintf(stderr, "%llu of %llu seeds started after %.0f s\n", (unsigned long long)x->begun,
            (unsigned long long)x->o->seeds, seconds() - x->o->began_s);
}

/* Returns a job that ended, or -1 when no more is to be done: none is left, or *told says by which
 * signal this program is to end. */
static int wait_for_job(struct pool *x, int *status, int *told)
{
    for (;;) {
        pid_t pid = waitpid(-1, status, WNOHANG);
        if (pid < 0)
            return -1;
        for (int i = 0; pid > 0 && i < (int)x->o->jobs; i++)
            if (x->pids[i] == pid)
                return i;
        if (pid > 0)
            continue;
        if (seconds() - x->reported_s >= PROGRESS_S)
            print_progress(x);
        int signal = sigtimedwait(&x->signals, NULL, &(struct timespec){.tv_sec = 1});
        if (signal == SIGINT || signal == SIGTERM) {
            *told = signal;
            return -1;
        }
    }
}

static void end_jobs(struct pool *x)
{
    for (int i = 0; i < (int)x->o->jobs; i++) {
        if (x->pids[i] == 0)
            continue;
        kill(x->pids[i], SIGKILL);
        waitpid(x->pids[i], NULL, 0);
        sim_files_remove(x->pids[i]);
        x->pids[i] = 0;
    }
}

static void say_failure(const struct options *o, const struct progress *p, int status)
{
    unsigned long long seed = o->seed + p->at;
    struct buf flags = {0};
    if (WIFSIGNALED(status))
        printf("seed %llu failed: signal %d%s\n", seed, WTERMSIG(status),
               WTERMSIG(status) == SIGPROF ? " (it took too long)" : "");
    if (o->plant)
        buf_printf(&flags, " --plant %s%s", o->plant, o->harmless ? " --harmless" : "");
    else
        mix_wish_print(&p->wish, &flags);
    if (o->source)
        buf_printf(&flags, " --source %s", o->source);
    if (o->cause)
        buf_printf(&flags, " --cause %s", o->cause);
    if (o->until)
        buf_printf(&flags, " --until %s", o->until);
    if (sim_large)
        buf_printf(&flags, " --large %u", sim_large);
    printf("    repeat with: helenus-sim --seed %llu%.*s --trace\n", seed,
           BYTES_FMT(buf_bytes(&flags)));
    buf_free(&flags);
}

/* Returns the program's exit code. One that is told to end says what has passed so far. */
static int run_all(const struct options *o)
{
    struct pool x = {.o = o, .reported_s = o->began_s};
    x.jobs = mmap(NULL, JOBS_MAX * sizeof *x.jobs, PROT_READ | PROT_WRITE,
                  MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    ensure(x.jobs != MAP_FAILED);
    sigemptyset(&x.signals);
    sigaddset(&x.signals, SIGCHLD);
    sigaddset(&x.signals, SIGINT);
    sigaddset(&x.signals, SIGTERM);
    sigprocmask(SIG_BLOCK, &x.signals, NULL); /* for jobs too: who waits for them ends them */
    for (int i = 0; i < (int)o->jobs; i++)
        start_job(&x, i);
    uint64_t failures = 0;
    int status, told = 0;
    for (int job; (job = wait_for_job(&x, &status, &told)) >= 0;) {
        pid_t pid = x.pids[job];
        x.pids[job] = 0;
        if (!WIFEXITED(status) || WEXITSTATUS(status) != 0) {
            sim_files_remove(pid);
            failures++;
            say_failure(o, &x.jobs[job], status);
        }
        if (o->plant && failures)
            break;
        if (failures < FAILURES_MAX)
            start_job(&x, job);
    }
    end_jobs(&x);
    bool lacks_pairs = (o->wish.forced & MIX(DELETIONS)) && coverage_print_deletions(o->coverage);
    coverage_print(o->coverage, false);
    print_sum(x.jobs, (int)o->jobs, failures, seconds() - o->began_s);
    return lacks_situation(o) || failures || (lacks_pairs && o->needs_all_pairs) ? 1
           : told                                                                ? 128 + told
                                                                                 : 0;
}

/* --- The command line ------------------------------------------------------------------------- */

static int usage(void)
{
    fputs("usage: helenus-sim [--seed N] [--seeds COUNT] [--seconds N] [--jobs N] [--trace "
          "[--messages]]\n"
          "                   [--FEATURE | --no-FEATURE]... [--only] [--no-faults] [--changes]\n"
          "                   [--large NODES] [--coverage FILE] [--plant BUG [--harmless]]\n"
          "                   [--until SITUATION]\n"
          "                   [--deletions [--source NAME] [--cause NAME] [--all-pairs]]\n"
          "       helenus-sim --coverage FILE --report\n"
          "features:",
          stderr);
    for (int f = 0; f < MIX_COUNT; f++)
        fprintf(stderr, " %s", mix_name(f));
    fputs("\nbugs that can be planted:", stderr);
    for (uint32_t i = 0; plant_name(i); i++)
        fprintf(stderr, " %s", plant_name(i));
    fputs("\n", stderr);
    return 2;
}

static bool read_number(const char *text, uint64_t *out)
{
    char *end;
    *out = strtoull(text, &end, 10);
    return end != text && *end == 0;
}

/* The value stands behind an equals sign, or is the next argument. */
static bool read_option(struct options *o, char ***at, uint64_t *large)
{
    const struct {
        const char *name;
        bool *flag;
        uint64_t *number;
        const char **text;
    } known[] = {
        {"seed", .number = &o->seed},
        {"seeds", .number = &o->seeds},
        {"seconds", .number = &o->seconds},
        {"jobs", .number = &o->jobs},
        {"large", .number = large},
        {"trace", .flag = &o->trace},
        {"messages", .flag = &sim_traces_messages},
        {"harmless", .flag = &o->harmless},
        {"report", .flag = &o->reports},
        {"plant", .text = &o->plant},
        {"source", .text = &o->source},
        {"cause", .text = &o->cause},
        {"until", .text = &o->until},
        {"all-pairs", .flag = &o->needs_all_pairs},
        {"coverage", .text = &o->coverage_path},
    };
    if (strncmp(**at, "--", 2) != 0)
        return false;
    const char *name = **at + 2, *equals = strchr(name, '=');
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        if (!bytes_equal_str(bytes_of(name, strcspn(name, "=")), known[i].name))
            continue;
        if (known[i].flag)
            return *known[i].flag = equals == NULL;
        const char *value = equals ? equals + 1 : *++*at;
        if (known[i].text)
            *known[i].text = value;
        return value && (known[i].text || read_number(value, known[i].number));
    }
    return mix_wish_add(&o->wish, bytes_str(name));
}

static bool read_options(struct options *o, char **argv)
{
    uint64_t large = 0;
    for (char **at = argv + 1; *at; at++)
        if (!read_option(o, &at, &large))
            return false;
    sim_large = (uint32_t)large;
    return o->jobs >= 1 && o->jobs <= JOBS_MAX && o->seeds >= 1 &&
           (large == 0 || (large >= 4 * SIM_DCS_MAX && large <= SIM_NODES_MAX)) &&
           (!o->until || (coverage_seek(o->until) && !o->coverage_path)) &&
           (!o->reports || o->coverage_path) &&
           (!o->source || deletion_pairs_choose(bytes_str(o->source))) &&
           (!o->cause || deletion_pairs_choose(bytes_str(o->cause))) &&
           (!o->needs_all_pairs || (o->seeds > 1 && (o->wish.forced & MIX(DELETIONS)))) &&
           (o->plant == NULL || plant_set(o->plant, o->harmless, &o->wish));
}

int main(int argc, char **argv)
{
    /* LMDB clears 2 MB for each environment, of which it uses a little: fresh pages are clear. */
    mallopt(M_MMAP_THRESHOLD, 1 << 20);
    struct options o = {.seed = 1, .seeds = 1, .jobs = 1, .began_s = seconds()};
    if (argc < 1 || !read_options(&o, argv))
        return usage();
    if (!mix_is_possible(&o.wish) || (sim_large && (o.wish.forced || o.wish.forbidden))) {
        fputs(sim_large ? "helenus-sim: --large has a mix of its own, and takes no features\n"
                        : "helenus-sim: no run can have these features: see tests/sim/mix.c\n",
              stderr);
        return 2;
    }
    o.coverage = coverage_open(o.coverage_path);
    if (o.coverage == NULL)
        return 2;
    if (o.reports)
        return coverage_print(o.coverage, true) > 0;
    if (o.seeds > 1)
        return run_all(&o);
    static struct progress p; /* in this very process, for a debugger */
    choose_wish(&o, o.seed, &p);
    run_seed(&o, o.seed, &p);
    print_sum(&p, 1, 0, seconds() - o.began_s);
    return lacks_situation(&o);
}
