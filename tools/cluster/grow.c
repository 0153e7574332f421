/* Nodes that come to a cluster while it serves, that leave it, or take the place of a dead one: see
 * commands.h. */
#include "tools/cluster/commands.h"

#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

/* --- add -------------------------------------------------------------------------------------- */

err_t command_add(struct commands *c, struct home *h)
{
    bool added[PLAN_NODES_MAX] = {0};
    struct plan plan = h->plan;
    const char *helenusd;
    for (uint32_t i = 0; i < c->o->words_count; i++) {
        struct plan_dc d;
        TRY(plan_parse_dc(c->o->words[i], c->a, &d, c->fail));
        TRY(plan_add(&plan, &d, c->a, added, c->fail));
    }
    TRY(commands_find_server(c, &plan, &helenusd));
    TRY(commands_check_ports(c, &plan, added));
    TRY(home_grow(h, &plan, added, c->a, c->fail));
    return commands_start(c, h, added);
}

/* --- decommission ----------------------------------------------------------------------------- */

/* Runs nodetool on a node, which prints what it has to say. */
static err_t run_nodetool(struct commands *c, const char *address, const char *command)
{
    const char *program = arena_cstr(c->a, arena_printf(c->a, "%s/nodetool", c->own_directory));
    int status = 0;
    if (access(program, X_OK) != 0) /* one on PATH would be Cassandra's */
        return fail_set(c->fail, ERR_NOT_FOUND,
                        "nodetool was not found next to this program (expected at %s)", program);
    fflush(stdout);
    pid_t pid = fork();
    if (pid == 0) {
        execl(program, program, "-h", address, command, (char *)NULL);
        _exit(127);
    }
    pid_t ended = -1;
    while (pid > 0 && ended < 0 && !*c->cancelled)
        ended = waitpid(pid, &status, 0);
    if (pid > 0 && ended < 0) /* it only waits for the node */
        kill(pid, SIGTERM);
    if (*c->cancelled)
        return fail_set(c->fail, ERR_CANCELLED,
                        "interrupted; %s continues in the background; run the same command again "
                        "to wait for it",
                        address);
    if (ended < 0 || !WIFEXITED(status) || WEXITSTATUS(status) != 0)
        return fail_set(c->fail, ERR_SERVER, "%s stays in the cluster: nodetool %s failed", address,
                        command);
    return OK;
}

/* One after another: each hands over what it has, the last ones to those that stay. Others can
 * change the cluster meanwhile, as a node may have to be started for it. */
err_t command_decommission(struct commands *c, struct home *h)
{
    for (uint32_t i = 0; i < c->o->words_count; i++) {
        uint32_t node;
        bool chosen[PLAN_NODES_MAX] = {0};
        TRY(plan_choose_one(&h->plan, c->o->words[i], &node, c->fail));
        const char *address = h->plan.nodes[node].address;
        home_close(h);
        TRY(run_nodetool(c, address, "decommission"));
        TRY(home_lock(h, c->a, c->fail));
        TRY(home_look(h, c->a, c->fail));
        TRY(plan_choose_one(&h->plan, address, &node, c->fail));
        chosen[node] = true;
        TRY(commands_end(c, h, chosen, SIGTERM));
        TRY(home_shrink(h, node, c->a, c->fail));
        printf("%s has left the cluster; its directory is deleted\n", address);
    }
    return OK;
}

/* --- replace ---------------------------------------------------------------------------------- */

/* What the dead node had is deleted when a new one has its own copy. */
err_t command_replace(struct commands *c, struct home *h)
{
    uint32_t node;
    bool chosen[PLAN_NODES_MAX] = {0};
    struct process_id id;
    struct process_sample s;
    const char *aside;
    TRY(plan_choose_one(&h->plan, c->o->words[0], &node, c->fail));
    home_process(h, node, c->a, &id);
    process_look(&id, &s);
    if (s.state != PROCESS_GONE)
        return fail_set(
            c->fail, ERR_ALREADY_EXISTS,
            "%s is running: only a dead node can be replaced; a running node can be decommissioned",
            h->plan.nodes[node].address);
    TRY(home_renew(h, node, c->a, &aside, c->fail));
    chosen[node] = true;
    err_t err = commands_start(c, h, chosen);
    if (err != OK) {
        fprintf(stderr, "helenus-cluster: the dead node's files are in %s\n", aside);
        return err;
    }
    return home_delete(aside, c->fail);
}
