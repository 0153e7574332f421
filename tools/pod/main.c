/* helenus-pod: the first process of a pod of the Helm chart. It starts helenusd with its own
 * arguments and those of pod_prepare(), and decides when SIGTERM is passed on. See README.md. */
#include "server/os/exit_code.h"
#include "tools/pod/pod.h"

#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum {
    TEND_S = 10,
    RETRY_S = 10,
    /* After SIGTERM, the node stops if the API server has not said within this time why. */
    SILENCE_S = 30,
};

struct child {
    pid_t pid; /* 0: it does not run */
    int status;
    time_t ended;
};

static sigset_t signals;
static bool is_terminating;
static struct child server, nodetool, cqlsh;

static time_t now_s(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec;
}

/* `arguments` is a list of strings. */
static void start(struct child *c, const char *program, const json_t *arguments, struct arena *a)
{
    char **words = arena_array(a, char *, json_array_size(arguments) + 2);
    posix_spawnattr_t attributes;
    sigset_t none;
    words[0] = (char *)program;
    for (size_t i = 0; i < json_array_size(arguments); i++)
        words[i + 1] = (char *)json_words(json_array_get(arguments, i));
    sigemptyset(&none);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
    int error = posix_spawnp(&c->pid, program, NULL, &attributes, words, environ);
    posix_spawnattr_destroy(&attributes);
    if (error) {
        pod_say("cannot run %s: %s", program, strerror(error));
        *c = (struct child){.status = 127, .ended = now_s()};
    }
}

static bool may_start(const struct child *c)
{
    return c->pid == 0 && (c->status == 0 || now_s() - c->ended >= RETRY_S);
}

/* Waits for a signal, or that long. As the first process, this one also reaps orphans. */
static void pause_for(time_t seconds)
{
    int number = sigtimedwait(&signals, NULL, &(struct timespec){.tv_sec = seconds}), status;
    is_terminating |= number == SIGTERM || number == SIGINT;
    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;) {
        struct child *c = pid == server.pid     ? &server
                          : pid == nodetool.pid ? &nodetool
                          : pid == cqlsh.pid    ? &cqlsh
                                                : NULL;
        if (c)
            *c = (struct child){.status = WIFEXITED(status) ? WEXITSTATUS(status)
                                                            : 128 + WTERMSIG(status),
                                .ended = now_s()};
    }
}

/* Logs an error, frees what the step has allocated, and returns true if there was no error. */
static bool went_well(err_t err, struct fail *fail)
{
    if (err != OK && err != ERR_BUSY) /* another pod has written first, which is usual */
        pod_say("%.*s", BYTES_FMT(fail->message));
    arena_reset(fail->arena);
    return err == OK;
}

/* A node that has left, and ended before the pod recorded that, refuses to start again. */
static void note_refusal(struct pod *p, struct fail *fail)
{
    if (server.pid == 0 && server.status == EXIT_DECOMMISSIONED)
        went_well(pod_note_left(p, fail), fail);
}

/* Returns true if a script was due. */
static bool start_script(struct pod *p, struct fail *fail)
{
    json_t *arguments;
    if (!went_well(pod_next_script(p, &arguments, fail), fail) || arguments == NULL)
        return false;
    start(&cqlsh, "cqlsh", arguments, fail->arena);
    json_decref(arguments);
    return true;
}

static void tend(struct pod *p, struct fail *fail)
{
    bool has_record, is_backing_up = false, runs_script = false;
    while (server.pid && !is_terminating) {
        json_t *backup;
        if (is_backing_up && nodetool.pid == 0)
            is_backing_up = nodetool.status == 0 && !went_well(pod_note_backup(p, fail), fail);
        went_well(pod_tend(p, &has_record, &backup, fail), fail);
        if (backup && !is_backing_up && may_start(&nodetool)) {
            start(&nodetool, "nodetool", backup, fail->arena);
            is_backing_up = true;
        }
        json_decref(backup);
        if (has_record && may_start(&cqlsh))
            runs_script = start_script(p, fail);
        pause_for(has_record ? TEND_S : 1);
        if (runs_script && cqlsh.pid == 0) {
            runs_script = false;
            scripts_note_exit(&p->scripts, cqlsh.status);
            went_well(pod_note_scripts(p, fail), fail);
        }
    }
    if (cqlsh.pid)
        kill(cqlsh.pid, SIGTERM);
    if (nodetool.pid)
        kill(nodetool.pid, SIGTERM);
}

/* Returns when the node may stop. Kubernetes does not restart the containers of a pod that it
 * deletes, so a node that fails meanwhile is restarted here. */
static void prepare_to_stop(struct pod *p, const json_t *arguments, struct fail *fail)
{
    json_t *decommission = json_pack("[s]", "decommission");
    enum plan_stop next = PLAN_STOP;
    for (time_t began = now_s();; pause_for(1)) {
        note_refusal(p, fail);
        struct buf why = buf_in(fail->arena);
        err_t err = pod_plan_stop(p, &next, &why, fail);
        if (why.n)
            pod_say("%.*s", BYTES_FMT(buf_bytes(&why)));
        if ((went_well(err, fail) || now_s() - began >= SILENCE_S) && next == PLAN_STOP)
            break;
        if (next != PLAN_STOP && may_start(&server))
            start(&server, "helenusd", arguments, fail->arena);
        if (next == PLAN_DECOMMISSION && err == OK && may_start(&nodetool))
            start(&nodetool, "nodetool", decommission, fail->arena);
    }
    json_decref(decommission);
}

int main(int args_count, char **args)
{
    static struct pod p;
    static struct arena a;
    static json_t *arguments;
    struct fail fail = {.arena = &a};
    arena_init(&a, 0);
    if (!went_well(pod_init(&p, &fail), &fail))
        return 2;
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGCHLD);
    sigaddset(&signals, SIGPIPE);
    sigprocmask(SIG_BLOCK, &signals, NULL);

    arguments = json_array();
    for (int i = 1; i < args_count; i++)
        json_array_append_new(arguments, json_string(args[i]));
    while (!went_well(pod_prepare(&p, arguments, &fail), &fail)) {
        pause_for(1);
        if (is_terminating)
            return 0;
    }
    start(&server, "helenusd", arguments, &a);
    tend(&p, &fail);
    note_refusal(&p, &fail);
    if (is_terminating)
        prepare_to_stop(&p, arguments, &fail);
    if (server.pid)
        kill(server.pid, SIGTERM);
    while (server.pid)
        pause_for(1);
    return server.status;
}
