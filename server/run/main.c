/* helenusd: reads the configuration, serves until SIGTERM or SIGINT, drains, exits. */
#include "server/os/log.h"
#include "server/run/notify.h"
#include "server/run/server.h"
#include "storage/kv/kv_version.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

enum { NAMES_WAIT_S = 60, PAUSE_S_MAX = 5 };

/* Every connection is a file: take what the hard limit gives. */
static void raise_file_limit(void)
{
    struct rlimit r;
    if (getrlimit(RLIMIT_NOFILE, &r) != 0 || r.rlim_cur == r.rlim_max)
        return;
    r.rlim_cur = r.rlim_max;
    if (setrlimit(RLIMIT_NOFILE, &r) != 0)
        log_warn("start", "cannot raise the limit of open files");
}

static int wait_for_signal(const sigset_t *set)
{
    int sig;
    while (sigwait(set, &sig) != 0)
        ;
    return sig;
}

/* At boot, and in a container that is just being made, name servers answer a little later than
 * they are asked. That is no mistake of the configuration. */
static err_t load(int argc, char **argv, struct config *out, bool *exit_now, struct fail *fail)
{
    time_t began = time(NULL);
    for (unsigned pause_s = 1;; pause_s += pause_s < PAUSE_S_MAX) {
        err_t err = config_load(argc, argv, fail->arena, out, exit_now, fail);
        if (err != ERR_UNAVAILABLE || *exit_now || time(NULL) - began >= NAMES_WAIT_S)
            return err;
        log_warn("config", "%.*s; retrying", BYTES_FMT(fail->message));
        notify_status("waiting for a name server");
        arena_reset(fail->arena);
        sleep(pause_s);
    }
}

int main(int argc, char **argv)
{
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    struct config config;
    bool exit_now = false;
    err_t err = load(argc, argv, &config, &exit_now, &fail);
    if (err == OK && !exit_now)
        err = kv_version_check(&fail);
    if (err != OK) {
        fprintf(stderr, "helenusd: %.*s\n", BYTES_FMT(fail.message));
        arena_free(&a);
        return err == ERR_UNAVAILABLE ? EXIT_CANNOT_GO_ON : EXIT_CONFIGURATION;
    }
    if (exit_now) {
        arena_free(&a);
        return 0;
    }
    raise_file_limit();
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGINT);
    sigprocmask(SIG_BLOCK, &set, NULL);
    signal(SIGPIPE, SIG_IGN);
    static struct server server;
    if (server_start(&server, &config, &fail) != OK) {
        fprintf(stderr, "helenusd: %.*s\n", BYTES_FMT(fail.message));
        /* The system closes what was opened so far. */
        const struct control *c = server.machines.control;
        _exit(c && control_has_left(c) ? EXIT_DECOMMISSIONED : EXIT_CANNOT_GO_ON);
    }
    int sig = wait_for_signal(&set);
    log_info("stop", "%s: draining", sig == SIGTERM ? "SIGTERM" : "SIGINT");
    notify_stopping();
    server_stop(&server);
    log_info("stop", "drained and closed");
    arena_free(&a);
    return 0;
}
