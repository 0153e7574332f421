/* The main thread of a run: see run.h. It starts the workers together, wakes for intervals, signals
 * and news of workers, and reads the processes' clocks when counting starts and ends. */
#include "tools/stress/run.h"

#include "tools/stress/report.h"
#include "tools/stress/setup.h"
#include "tools/stress/worker.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <unistd.h>

enum { INTERVALS_MAX = 1000000 };

struct monitor {
    const struct stress_options *o;
    struct run run;
    struct ring ring;
    struct worker *workers[64];
    uint32_t workers_count;
    int signal_fd;
    FILE *say; /* where the text goes */

    struct tallies *taken; /* of the interval under way */
    struct tally *total;
    struct report_interval *intervals;
    size_t intervals_count, intervals_capacity;
    int64_t interval_ns; /* the present one began */
    bool headed;

    struct report_process processes[STRESS_PIDS_MAX];
    bool measuring;
    double client_cpu_s;
    bool interrupted;
};

static double client_cpu_s(void)
{
    struct rusage u;
    getrusage(RUSAGE_SELF, &u);
    return (double)(u.ru_utime.tv_sec + u.ru_stime.tv_sec) +
           (double)(u.ru_utime.tv_usec + u.ru_stime.tv_usec) / 1e6;
}

/* --- Processes -------------------------------------------------------------------------------- */

enum moment { AT_START, BETWEEN, AT_END };

static void sample(struct monitor *m, enum moment when)
{
    for (uint32_t i = 0; i < m->o->server_pid.count; i++) {
        struct report_process *p = &m->processes[i];
        struct process_sample s;
        bool there = process_sample(m->o->server_pid.pids[i], &s);
        if (when == AT_START)
            *p = (struct report_process){.pid = m->o->server_pid.pids[i], .seen = there};
        if (!there) {
            p->seen = false;
            continue;
        }
        if (when == AT_START)
            p->start = s;
        p->end = s;
        if (s.resident_bytes > p->resident_most_bytes)
            p->resident_most_bytes = s.resident_bytes;
    }
}

/* --- Waiting ---------------------------------------------------------------------------------- */

/* Sleeps until news of a worker, a signal or until_ns. */
static void wait_until(struct monitor *m, int64_t until_ns)
{
    struct pollfd fds[2] = {{m->run.wake_fd, POLLIN, 0}, {m->signal_fd, POLLIN, 0}};
    int64_t left_ns = until_ns - clock_ns();
    int timeout_ms = left_ns <= 0 ? 0 : left_ns > 1000000000 ? 1000 : (int)(left_ns / 1000000) + 1;
    if (poll(fds, 2, timeout_ms) <= 0)
        return;
    uint64_t news;
    if ((fds[0].revents & POLLIN) && read(m->run.wake_fd, &news, sizeof news) < 0)
        return;
    struct signalfd_siginfo info;
    if ((fds[1].revents & POLLIN) && read(m->signal_fd, &info, sizeof info) == sizeof info) {
        /* Asked twice */
        if (m->interrupted)
            _exit(1);
        m->interrupted = true;
        schedule_stop(&m->run.schedule);
    }
}

static uint32_t read_counter(struct monitor *m, const uint32_t *counter)
{
    pthread_mutex_lock(&m->run.lock);
    uint32_t n = *counter;
    pthread_mutex_unlock(&m->run.lock);
    return n;
}

/* --- Intervals -------------------------------------------------------------------------------- */

static void close_interval(struct monitor *m, int64_t now_ns)
{
    const struct schedule *s = &m->run.schedule;
    for (uint32_t i = 0; i < m->workers_count; i++)
        worker_take(m->workers[i], m->taken);
    tally_add(m->total, &m->taken->of[1]);
    if (m->o->interval && m->intervals_count < INTERVALS_MAX) {
        if (m->intervals_count == m->intervals_capacity) {
            m->intervals_capacity = m->intervals_capacity ? 2 * m->intervals_capacity : 64;
            m->intervals = xrealloc(m->intervals, m->intervals_capacity * sizeof *m->intervals);
        }
        tally_add(&m->taken->of[0], &m->taken->of[1]);
        struct report_interval *v = &m->intervals[m->intervals_count++];
        *v = report_interval_of(&m->taken->of[0], (double)(now_ns - s->start_ns) / 1e9,
                                (double)(now_ns - m->interval_ns) / 1e9, now_ns > s->measure_ns);
        struct buf b = {0};
        report_put_interval(v, !m->headed, &b);
        fwrite(b.p, 1, b.n, m->say);
        fflush(m->say);
        buf_free(&b);
        m->headed = true;
    }
    m->interval_ns = now_ns;
    memset(m->taken, 0, sizeof *m->taken);
    sample(m, BETWEEN);
}

/* Has the workers publish and takes what they did. */
static void end_interval(struct monitor *m)
{
    uint32_t before = read_counter(m, &m->run.published);
    for (uint32_t i = 0; i < m->workers_count; i++)
        worker_ask(m->workers[i]);
    int64_t limit_ns = clock_ns() + 500000000;
    while (read_counter(m, &m->run.published) < before + m->workers_count &&
           read_counter(m, &m->run.done) == 0 && clock_ns() < limit_ns)
        wait_until(m, limit_ns);
    close_interval(m, clock_ns());
}

/* --- The run ---------------------------------------------------------------------------------- */

static void begin_measuring(struct monitor *m)
{
    m->measuring = true;
    sample(m, AT_START);
    m->client_cpu_s = client_cpu_s();
}

static void monitor_load(struct monitor *m)
{
    struct schedule *s = &m->run.schedule;
    int64_t step_ns = m->o->interval ? m->o->interval : INT64_MAX / 4;
    m->interval_ns = s->start_ns;
    int64_t next_ns = s->start_ns + step_ns;
    while (read_counter(m, &m->run.done) < m->workers_count) {
        int64_t now_ns = clock_ns();
        if (!m->measuring && now_ns >= s->measure_ns) {
            if (m->o->warmup && m->o->interval) { /* the warm-up has lines of its own */
                end_interval(m);
                next_ns = clock_ns() + step_ns;
            }
            begin_measuring(m);
        }
        if (now_ns >= next_ns) {
            end_interval(m);
            while (next_ns <= now_ns)
                next_ns += step_ns;
        }
        wait_until(m, !m->measuring && s->measure_ns < next_ns ? s->measure_ns : next_ns);
    }
}

static void start(struct monitor *m)
{
    const struct stress_options *o = m->o;
    while (read_counter(m, &m->run.ready) < o->threads && !schedule_stopped(&m->run.schedule))
        wait_until(m, INT64_MAX / 2);
    if (schedule_stopped(&m->run.schedule))
        return;
    pthread_mutex_lock(&m->run.lock);
    schedule_start(&m->run.schedule, (double)o->rate, o->operations * workload_units(o), clock_ns(),
                   o->warmup, o->duration);
    pthread_mutex_unlock(&m->run.lock);
    if (!o->warmup)
        begin_measuring(m);
    for (uint32_t i = 0; i < m->workers_count; i++)
        worker_go(m->workers[i]);
    monitor_load(m);
}

static int put_json(const struct report *r)
{
    if (!r->options->json)
        return 0;
    struct buf b = {0};
    report_put_json(r, &b);
    bool standard = strcmp(r->options->json, "-") == 0;
    FILE *f = standard ? stdout : fopen(r->options->json, "we");
    bool fine = f && fwrite(b.p, 1, b.n, f) == b.n && fflush(f) == 0;
    if (f && !standard)
        fine = fclose(f) == 0 && fine;
    buf_free(&b);
    if (!fine)
        fprintf(stderr, "helenus-stress: %s cannot be written\n", r->options->json);
    return fine ? 0 : 1;
}

FILE *stress_text_stream(const struct stress_options *o)
{
    return o->json && strcmp(o->json, "-") == 0 ? stderr : stdout;
}

int stress_print_report(const struct report *r)
{
    FILE *say = stress_text_stream(r->options);
    struct buf b = {0};
    report_put_text(r, &b);
    fwrite(b.p, 1, b.n, say);
    fflush(say);
    buf_free(&b);
    int json = put_json(r);
    return report_status(r) || json ? 1 : 0;
}

static int finish(struct monitor *m)
{
    struct run *run = &m->run;
    double cpu_s = client_cpu_s() - m->client_cpu_s;
    struct report r = {.options = m->o,
                       .tally = m->total,
                       .client_cpu_s = cpu_s,
                       .interrupted = m->interrupted,
                       .failure = run->failure[0] ? run->failure : NULL,
                       .processes = m->processes,
                       .processes_count = m->o->server_pid.count};
    int64_t last_ns = 0;
    sample(m, AT_END);
    for (uint32_t i = 0; i < m->workers_count; i++) {
        worker_join(m->workers[i]);
        r.late += worker_late(m->workers[i]);
        if (worker_last_ns(m->workers[i]) > last_ns)
            last_ns = worker_last_ns(m->workers[i]);
    }
    if (run->schedule.start_ns == 0) { /* never began */
        fprintf(stderr, "helenus-stress: %s\n", r.failure ? r.failure : "interrupted");
        return STATUS_SETUP;
    }
    close_interval(m, clock_ns());
    r.intervals = m->intervals;
    r.intervals_count = m->intervals_count;
    r.elapsed_s = last_ns ? (double)(last_ns - run->schedule.measure_ns) / 1e9
                          : (double)(clock_ns() - run->schedule.measure_ns) / 1e9;
    if (!r.failure && m->o->max_errors && tally_errors(m->total) >= m->o->max_errors)
        r.failure = "--max-errors was reached";
    for (uint32_t i = 0; i < TALLY_ERRORS; i++)
        r.messages[i] = run->messages[i][0] ? run->messages[i] : NULL;
    return stress_print_report(&r);
}

/* Schema and ring; true: the load may start. *status is set when not. */
static bool prepare(struct monitor *m, int *status)
{
    const struct stress_options *o = m->o;
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    err_t err = OK;
    bool only = o->command == STRESS_SETUP || o->command == STRESS_DROP;
    if (o->command == STRESS_WRITE || o->command == STRESS_COUNTER_WRITE ||
        o->command == STRESS_SETUP)
        err = setup_create(o, &fail);
    else if (o->command == STRESS_DROP)
        err = setup_drop(o, &fail);
    if (err == OK && !only && o->hosts_count > 1 && o->routing == STRESS_ROUTING_TOKEN)
        err = setup_ring(o, &m->ring, &fail);
    if (err != OK)
        fprintf(stderr, "helenus-stress: %.*s\n", BYTES_FMT(fail.message));
    *status = err == OK ? 0 : STATUS_SETUP;
    arena_free(&a);
    return err == OK && !only;
}

int stress_run(const struct stress_options *o)
{
    struct monitor *m = xcalloc(1, sizeof *m);
    m->o = o;
    m->say = stress_text_stream(o);
    m->taken = xcalloc(1, sizeof *m->taken);
    m->total = xcalloc(1, sizeof *m->total);
    int status;
    if (prepare(m, &status)) {
        /* Threads inherit the mask: signals come to the main thread's descriptor only. */
        sigset_t set;
        sigemptyset(&set);
        sigaddset(&set, SIGINT);
        sigaddset(&set, SIGTERM);
        pthread_sigmask(SIG_BLOCK, &set, NULL);
        m->signal_fd = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
        m->run = (struct run){.options = o, .ring = &m->ring};
        m->run.wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
        if (m->signal_fd < 0 || m->run.wake_fd < 0)
            stress_refused("no file descriptor", errno);
        pthread_mutex_init(&m->run.lock, NULL);
        for (; m->workers_count < o->threads; m->workers_count++)
            m->workers[m->workers_count] = worker_new(&m->run, m->workers_count);
        start(m);
        status = finish(m);
        for (uint32_t i = 0; i < m->workers_count; i++)
            worker_free(m->workers[i]);
        close(m->signal_fd);
        close(m->run.wake_fd);
        pthread_mutex_destroy(&m->run.lock);
    }
    ring_free(&m->ring);
    free(m->intervals);
    free(m->taken);
    free(m->total);
    free(m);
    return status;
}
