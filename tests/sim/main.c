/* helenus-sim: runs seeds, each a whole history of a cluster, and says which fail and how to repeat
 * them.
 *
 *   helenus-sim --seed N [--seeds COUNT] [--jobs N] [--trace] [--plant BUG [--harmless]]
 *
 * Each job is a process of its own, so that a crash costs one seed. Every 16th seed runs twice and
 * must leave the same trace. */
#include "tests/sim/sim.h"

#include <ftw.h>
#include <getopt.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { JOBS_MAX = 64, SEED_SECONDS_MAX = 120, TWICE_EVERY = 16, FAILURES_MAX = 10 };

struct options {
    uint64_t seed, seeds;
    uint64_t begin; /* which of them is the first to run: where a planted bug was found before */
    int jobs;
    bool trace, harmless;
    const char *plant;
};
/* Of each job. */
struct progress {
    uint64_t at; /* the one under way, by its turn */
    uint64_t seeds, operations, ok, refused, unknown, kills, faults, auto_repairs, moves, gone,
        cancels, wrecks, placed, rows, reads, pages, events;
    uint64_t course; /* the sum of the hashes: one change of the course shows */
};

/* What jobs and parent share. */
struct shared {
    _Atomic uint64_t next; /* the turn that no job has taken yet: some seeds take much longer */
    struct progress jobs[JOBS_MAX];
};

static double seconds(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static const char *memory_directory(void)
{
    const char *own = getenv("HELENUS_SIM_DIRECTORY");
    if (own)
        return own;
    return access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp";
}

static uint64_t run(uint64_t seed, bool trace, bool memo, struct sim *s)
{
    char directory[80];
    snprintf(directory, sizeof directory, "%s/helenus-sim-%d", memory_directory(), getpid());
    if (mkdir(directory, 0700) != 0)
        perror(directory);
    uint64_t hash = sim_run(seed, &(struct sim_how){directory, trace, memo}, s);
    rmdir(directory);
    return hash;
}

static void run_seed(const struct options *o, uint64_t seed, struct progress *p)
{
    static struct sim s;
    /* Of its own time: how busy the machine is says nothing. */
    setitimer(ITIMER_PROF,
              &(struct itimerval){.it_value.tv_sec = SEED_SECONDS_MAX * (1 + sim_large / 32)},
              NULL);
    uint64_t hash = run(seed, o->trace, true, &s);
    if (seed % TWICE_EVERY == 0 && run(seed, false, false, &s) != hash)
        sim_fail(&s, "it took another course the second time");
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

static uint64_t seed_at(const struct options *o, uint64_t turn)
{
    return o->seed + (o->begin + turn) % o->seeds;
}

static void run_job(const struct options *o, struct shared *all, struct progress *p)
{
    while ((p->at = all->next++) < o->seeds)
        run_seed(o, seed_at(o, p->at), p);
}

static int remove_path(const char *path, const struct stat *st, int type, struct FTW *f)
{
    (void)st;
    (void)type;
    (void)f;
    return remove(path);
}

void sim_remove(const char *directory)
{
    nftw(directory, remove_path, 16, FTW_DEPTH | FTW_PHYS);
}

static pid_t start_job(const struct options *o, struct shared *all, int job)
{
    fflush(stdout);
    pid_t pid = fork();
    if (pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        run_job(o, all, &all->jobs[job]);
        fflush(stdout);
        exit(0);
    }
    return pid;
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

/* --- All jobs --------------------------------------------------------------------------------- */

struct pool {
    const struct options *o;
    struct shared *all;
    pid_t pids[JOBS_MAX]; /* 0: it has ended */
    sigset_t signals;
};

/* Returns a job that ended, or -1 when no more is to be done: none is left, or *told says by which
 * signal this program is to end. */
static int wait_for_job(struct pool *x, int *status, int *told)
{
    for (;;) {
        pid_t pid = waitpid(-1, status, WNOHANG);
        if (pid < 0)
            return -1;
        for (int i = 0; pid > 0 && i < x->o->jobs; i++)
            if (x->pids[i] == pid)
                return i;
        if (pid > 0)
            continue;
        int signal = sigwaitinfo(&x->signals, NULL);
        if (signal == SIGINT || signal == SIGTERM) {
            *told = signal;
            return -1;
        }
    }
}

static void remove_rests(pid_t pid)
{
    char directory[80];
    snprintf(directory, sizeof directory, "%s/helenus-sim-%d", memory_directory(), pid);
    sim_remove(directory);
}

static void end_jobs(struct pool *x)
{
    for (int i = 0; i < x->o->jobs; i++) {
        if (x->pids[i] == 0)
            continue;
        kill(x->pids[i], SIGKILL);
        waitpid(x->pids[i], NULL, 0);
        remove_rests(x->pids[i]);
        x->pids[i] = 0;
    }
}

static void say_failure(const struct options *o, uint64_t seed, int status)
{
    if (WIFSIGNALED(status))
        printf("seed %llu failed: signal %d%s\n", (unsigned long long)seed, WTERMSIG(status),
               WTERMSIG(status) == SIGPROF ? " (it took too long)" : "");
    char large[24];
    snprintf(large, sizeof large, " --large %u", sim_large);
    printf("    repeat with: helenus-sim%s%s --seed %llu --trace%s%s%s\n",
           sim_transactions ? " --transactions" : "",
           o->plant       ? ""
           : sim_logs     ? (sim_changes ? " --logs --changes" : " --logs")
           : sim_changes  ? " --changes"
           : sim_large    ? large
           : sim_sloppy   ? " --sloppy"
           : sim_space    ? " --space"
           : sim_searches ? " --indexes"
           : sim_access   ? " --access"
           : sim_pressure ? " --pressure"
                          : "",
           (unsigned long long)seed, o->plant ? " --plant " : "", o->plant ? o->plant : "",
           o->harmless ? " --harmless" : "");
}

/* Returns the program's exit code. One that is told to end says what has passed so far. */
static int run_all(const struct options *o)
{
    struct pool x = {.o = o};
    x.all = mmap(NULL, sizeof *x.all, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    ensure(x.all != MAP_FAILED);
    sigemptyset(&x.signals);
    sigaddset(&x.signals, SIGCHLD);
    sigaddset(&x.signals, SIGINT);
    sigaddset(&x.signals, SIGTERM);
    sigprocmask(SIG_BLOCK, &x.signals, NULL); /* for jobs too: who waits for them ends them */
    double began = seconds();
    for (int i = 0; i < o->jobs; i++)
        x.pids[i] = start_job(o, x.all, i);
    uint64_t failures = 0;
    int status, told = 0;
    for (int job; (job = wait_for_job(&x, &status, &told)) >= 0;) {
        pid_t pid = x.pids[job];
        x.pids[job] = 0;
        if (WIFEXITED(status) && WEXITSTATUS(status) == 0)
            continue;
        remove_rests(pid);
        failures++;
        say_failure(o, seed_at(o, x.all->jobs[job].at), status);
        if (o->plant)
            break;
        if (failures < FAILURES_MAX && x.all->next < o->seeds)
            x.pids[job] = start_job(o, x.all, job);
    }
    end_jobs(&x);
    print_sum(x.all->jobs, o->jobs, failures, seconds() - began);
    return failures ? 1 : told ? 128 + told : 0;
}

static int usage(void)
{
    fprintf(stderr, "usage: helenus-sim --seed N [--seeds COUNT] [--jobs N] [--trace] [--plant BUG "
                    "[--harmless]] [--indexes | --sloppy | --changes | --access | --pressure |\n"
                    "                   --space | --large NODES] [--transactions] [--logs]\n"
                    "bugs that can be planted:");
    for (uint32_t i = 0; plant_name(i); i++)
        fprintf(stderr, " %s", plant_name(i));
    fprintf(stderr, "\n");
    return 2;
}

int main(int argc, char **argv)
{
    /* LMDB clears 2 MB for each environment, of which it uses a little: fresh pages are clear. */
    mallopt(M_MMAP_THRESHOLD, 1 << 20);
    static const struct option longs[] = {
        {"seed", required_argument, NULL, 's'},   {"seeds", required_argument, NULL, 'n'},
        {"jobs", required_argument, NULL, 'j'},   {"trace", no_argument, NULL, 't'},
        {"plant", required_argument, NULL, 'p'},  {"harmless", no_argument, NULL, 'h'},
        {"indexes", no_argument, NULL, 'i'},      {"changes", no_argument, NULL, 'c'},
        {"sloppy", no_argument, NULL, 'q'},       {"access", no_argument, NULL, 'a'},
        {"pressure", no_argument, NULL, 'r'},     {"space", no_argument, NULL, 'D'},
        {"transactions", no_argument, NULL, 'T'}, {"logs", no_argument, NULL, 'L'},
        {"large", required_argument, NULL, 'N'},  {0}};
    struct options o = {.seed = 1, .seeds = 1, .jobs = 1};
    for (int c; (c = getopt_long(argc, argv, "", longs, NULL)) != -1;) {
        switch (c) {
        case 's': o.seed = strtoull(optarg, NULL, 10); break;
        case 'n': o.seeds = strtoull(optarg, NULL, 10); break;
        case 'j': o.jobs = (int)strtol(optarg, NULL, 10); break;
        case 't': o.trace = true; break;
        case 'p': o.plant = optarg; break;
        case 'h': o.harmless = true; break;
        case 'i': sim_searches = true; break;
        case 'c': sim_changes = true; break;
        case 'L': sim_logs = true; break;
        case 'D': sim_space = true; break;
        case 'T': sim_transactions = true; break;
        case 'N': sim_large = (uint32_t)strtoul(optarg, NULL, 10); break;
        case 'q': sim_sloppy = true; break;
        case 'a': sim_access = true; break;
        case 'r': sim_pressure = true; break;
        default: return usage();
        }
    }
    if (optind != argc || o.jobs < 1 || o.jobs > JOBS_MAX || o.seeds < 1 ||
        (sim_large && (sim_large < 4 * SIM_DCS_MAX || sim_large > SIM_NODES_MAX)) ||
        (o.plant && !plant_set(o.plant, o.harmless)))
        return usage();
    uint64_t known = o.plant ? plant_seed() : 0;
    if (known >= o.seed && known - o.seed < o.seeds)
        o.begin = known - o.seed;
    if (o.seeds == 1) { /* in this very process, for a debugger */
        static struct progress p;
        double began = seconds();
        run_seed(&o, o.seed, &p);
        print_sum(&p, 1, 0, seconds() - began);
        return 0;
    }
    return run_all(&o);
}
