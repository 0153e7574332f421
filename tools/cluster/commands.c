/* create, remove, and what signals nodes: see commands.h. */
#include "tools/cluster/commands.h"

#include "tools/cluster/probe.h"

#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

enum { POLL_US = 2000, KILL_WAIT_S = 10, STILL_WAIT_US = 5 * 1000 * 1000 };

/* --- Signals ---------------------------------------------------------------------------------- */

static err_t choose(struct commands *c, const struct plan *p, bool *chosen)
{
    for (uint32_t i = 0; i < c->o->words_count; i++)
        TRY(plan_choose(p, c->o->words[i], chosen, c->fail));
    for (uint32_t i = 0; !c->o->words_count && i < p->nodes_count; i++)
        chosen[i] = true;
    return OK;
}

static bool runs(struct commands *c, const struct home *h, uint32_t node, struct process_id *id)
{
    struct process_sample s;
    home_process(h, node, c->a, id);
    process_look(id, &s);
    return s.state != PROCESS_GONE;
}

/* Waits until the chosen nodes' processes are gone. */
static err_t wait_gone(struct commands *c, const struct home *h, const bool *chosen,
                       uint32_t timeout_s)
{
    int64_t until_us = probe_clock_us() + (int64_t)timeout_s * 1000000;
    for (uint32_t i = 0; i < h->plan.nodes_count; i++) {
        struct process_id id;
        for (uint64_t before = 0, progress; chosen[i] && runs(c, h, i, &id); before = progress) {
            if ((progress = process_progress(&id)) > before)
                until_us = probe_clock_us() + (int64_t)timeout_s * 1000000;
            if (*c->cancelled)
                return fail_set(c->fail, ERR_CANCELLED, "interrupted; %s is still shutting down",
                                h->plan.nodes[i].address);
            if (probe_clock_us() > until_us)
                return fail_set(c->fail, ERR_CLIENT_TIMEOUT,
                                "%s (process %d) has not exited within %u s; its log is %s, and "
                                "the kill command stops it immediately",
                                h->plan.nodes[i].address, (int)id.pid, timeout_s,
                                home_path(h, i, "helenusd.log", c->a));
            usleep(POLL_US);
        }
    }
    return OK;
}

/* Returns how many were running. */
static uint32_t signal_nodes(struct commands *c, const struct home *h, const bool *chosen, int sig)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < h->plan.nodes_count; i++) {
        struct process_id id;
        if (!chosen[i])
            continue;
        home_process(h, i, c->a, &id);
        bool sent = process_signal(&id, sig);
        if (sent && sig == SIGTERM)
            process_signal(&id, SIGCONT); /* a frozen one could not end */
        count += sent;
        if (!sent && c->o->words_count)
            printf("%s is not running\n", h->plan.nodes[i].address);
    }
    return count;
}

err_t commands_end(struct commands *c, const struct home *h, const bool *chosen, int sig)
{
    uint32_t count = signal_nodes(c, h, chosen, sig);
    TRY(wait_gone(c, h, chosen, sig == SIGKILL ? KILL_WAIT_S : c->o->timeout_s));
    printf("%u node%s %s\n", count, count == 1 ? "" : "s", sig == SIGKILL ? "killed" : "stopped");
    return OK;
}

/* After SIGSTOP, until none of them can answer any more. One that waits for a disk stops later. */
static void wait_still(struct commands *c, const struct home *h, const bool *chosen)
{
    int64_t until_us = probe_clock_us() + STILL_WAIT_US;
    for (uint32_t i = 0; i < h->plan.nodes_count; i++) {
        struct process_id id;
        if (!chosen[i])
            continue;
        home_process(h, i, c->a, &id);
        while (!process_is_still(&id) && probe_clock_us() < until_us)
            usleep(POLL_US);
    }
}

static err_t say_signalled(struct commands *c, const struct home *h, const bool *chosen, int sig,
                           const char *done)
{
    uint32_t count = signal_nodes(c, h, chosen, sig);
    if (sig == SIGSTOP)
        wait_still(c, h, chosen);
    printf("%u node%s %s\n", count, count == 1 ? "" : "s", done);
    return OK;
}

/* --- create ----------------------------------------------------------------------------------- */

/* Bases of the clusters that have a name, running or not. */
static err_t named_bases(struct commands *c, bool taken[PLAN_BASES])
{
    const char **names;
    size_t count;
    TRY(home_names(c->a, &names, &count, c->fail));
    for (size_t i = 0; i < count; i++) {
        struct home h;
        struct fail ignored = {.arena = c->a};
        if (home_open(names[i], NULL, c->a, &h, &ignored) == OK)
            taken[h.plan.base] = true;
    }
    return OK;
}

/* Keeps the base from other launchers until this one ends: their nodes do not listen yet while they
 * choose. A name that only the kernel knows, so that nothing is left behind. */
static bool reserve(uint32_t base)
{
    struct sockaddr_un at = {.sun_family = AF_UNIX};
    int n = snprintf(at.sun_path + 1, sizeof at.sun_path - 1, "helenus-cluster/127.%u", base);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    socklen_t size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)n);
    /* Open until the end */
    if (fd >= 0 && bind(fd, (const struct sockaddr *)&at, size) == 0)
        return true;
    if (fd >= 0)
        close(fd);
    return false;
}

static err_t choose_base(struct commands *c, struct plan *p)
{
    bool taken[PLAN_BASES] = {0};
    if (c->o->base_given) {
        if (!reserve(p->base))
            return fail_set(c->fail, ERR_ALREADY_EXISTS,
                            "another helenus-cluster is currently creating a cluster on 127.%u",
                            p->base);
        return commands_check_ports(c, p, NULL);
    }
    if (!c->o->directory)
        TRY(named_bases(c, taken));
    for (uint32_t base = 0; base < PLAN_BASES; base++) {
        if (taken[base])
            continue;
        plan_rebase(p, base, c->a);
        if (reserve(base) && commands_check_ports(c, p, NULL) == OK)
            return OK;
    }
    return fail_set(c->fail, ERR_ALREADY_EXISTS,
                    "every base address from 127.0 to 127.255 is in use; the last error was: %.*s",
                    BYTES_FMT(c->fail->message));
}

static const char *absolute(struct commands *c, const char *path)
{
    if (path[0] == '/')
        return path;
    char *here = getcwd(NULL, 0);
    /* the working directory was deleted: whoever opens the path says so */
    if (here == NULL)
        return path;
    const char *out = arena_cstr(c->a, arena_printf(c->a, "%s/%s", here, path));
    free(here);
    return out;
}

static err_t command_create(struct commands *c)
{
    const struct cluster_options *o = c->o;
    struct home h = {.lock_fd = -1, .named = !o->directory};
    const char *name = o->name, *helenusd;
    if (!name && o->directory) { /* the directory's own name, when it can be one */
        struct bytes d = bytes_str(o->directory);
        while (d.n > 1 && d.p[d.n - 1] == '/')
            d.n--;
        const char *path = arena_cstr(c->a, d), *slash = strrchr(path, '/');
        struct fail ignored = {.arena = c->a};
        if (plan_check_name("cluster", slash ? slash + 1 : path, &ignored) == OK)
            name = slash ? slash + 1 : path;
    }
    struct plan_wish w = {.name = name ? name : "default",
                          .base = o->base,
                          .dcs = o->dcs,
                          .dcs_count = o->dcs_count,
                          .racks = o->racks,
                          .settings = o->settings,
                          .settings_count = o->settings_count,
                          .helenusd = o->helenusd ? absolute(c, o->helenusd) : NULL};
    if (o->directory)
        h.directory = absolute(c, o->directory);
    else
        TRY(home_of_name(w.name, c->a, &h.directory, c->fail));
    TRY(plan_make(&w, c->a, &h.plan, c->fail));
    if (!o->no_start)
        TRY(commands_find_server(c, &h.plan, &helenusd));
    TRY(choose_base(c, &h.plan));
    err_t err = home_make(&h, &w, c->a, c->fail);
    bool all[PLAN_NODES_MAX];
    memset(all, true, sizeof all);
    if (err == OK && o->no_start) {
        printf("%s is ready to start\n", h.directory);
    } else if (err == OK) {
        err = commands_start(c, &h, all);
        if (err == OK && h.named)
            printf("connect: helenus-cluster cqlsh --name %s\n", h.plan.name);
        else if (err == OK)
            printf("connect: helenus-cluster cqlsh --directory %s\n", h.directory);
        else if (!c->told_all || home_remove(&h, c->a, c->fail) != OK)
            fprintf(stderr, "helenus-cluster: the files created so far remain in %s\n",
                    h.directory);
    }
    home_close(&h);
    return err;
}

static err_t command_remove(struct commands *c, struct home *h)
{
    bool all[PLAN_NODES_MAX];
    memset(all, true, sizeof all);
    signal_nodes(c, h, all, SIGKILL);
    TRY(wait_gone(c, h, all, KILL_WAIT_S));
    TRY(home_remove(h, c->a, c->fail));
    printf("cluster %s is removed\n", h->plan.name);
    return OK;
}

/* --- All -------------------------------------------------------------------------------------- */

static err_t change(struct commands *c, struct home *h)
{
    bool chosen[PLAN_NODES_MAX] = {0};
    TRY(home_lock(h, c->a, c->fail));
    TRY(home_look(h, c->a, c->fail));
    if (c->o->command != CLUSTER_ADD)
        TRY(choose(c, &h->plan, chosen));
    switch (c->o->command) {
    case CLUSTER_START: return commands_start(c, h, chosen);
    case CLUSTER_ADD: return command_add(c, h);
    case CLUSTER_DECOMMISSION: return command_decommission(c, h);
    case CLUSTER_REPLACE: return command_replace(c, h);
    case CLUSTER_STOP: return commands_end(c, h, chosen, SIGTERM);
    case CLUSTER_KILL: return commands_end(c, h, chosen, SIGKILL);
    case CLUSTER_RESTART:
        TRY(commands_end(c, h, chosen, SIGTERM));
        return commands_start(c, h, chosen);
    case CLUSTER_PAUSE: return say_signalled(c, h, chosen, SIGSTOP, "paused");
    case CLUSTER_RESUME: return say_signalled(c, h, chosen, SIGCONT, "resumed");
    default: ensure(c->o->command == CLUSTER_REMOVE); return command_remove(c, h);
    }
}

err_t commands_run(struct commands *c)
{
    struct home h;
    if (c->o->command == CLUSTER_CREATE)
        return command_create(c);
    if (c->o->command == CLUSTER_LIST)
        return command_list(c);
    TRY(home_open(c->o->name, c->o->directory, c->a, &h, c->fail));
    switch (c->o->command) {
    case CLUSTER_STATUS: return command_status(c, &h);
    case CLUSTER_LOG: return command_log(c, &h);
    case CLUSTER_CQLSH: return command_cqlsh(c, &h);
    case CLUSTER_NODETOOL: return command_nodetool(c, &h);
    default: break;
    }
    err_t err = change(c, &h);
    home_close(&h);
    return err;
}
