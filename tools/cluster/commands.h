/* The commands of helenus-cluster: print, and return the exit status of the program. One thread. */
#ifndef TOOLS_CLUSTER_COMMANDS_H
#define TOOLS_CLUSTER_COMMANDS_H

#include "tools/cluster/home.h"
#include "tools/cluster/options.h"

struct commands {
    const struct cluster_options *o;
    struct arena *a;
    struct fail *fail;
    /* a node did not start, and all that it said was printed: its files add nothing */
    bool told_all;
    const _Atomic bool *cancelled; /* by ctrl-C */
    /* Of this program's file, where helenusd and cqlsh are looked for first */
    const char *own_directory;
};

/* OK, or an error whose message is in c->fail. */
err_t commands_run(struct commands *c) MUST_USE;

/* --- what commands.c and others share --------------------------------------------------------- */

/* The program beside this one, or on PATH; NULL: none. */
const char *commands_program(struct commands *c, const char *name);
/* Whether nodes can listen on p's addresses; ERR_ALREADY_EXISTS says who does. only: NULL, or which
 * nodes to look at. */
err_t commands_check_ports(struct commands *c, const struct plan *p, const bool *only) MUST_USE;
/* The program that p's nodes are to run: ERR_NOT_FOUND. */
err_t commands_find_server(struct commands *c, const struct plan *p, const char **out) MUST_USE;
/* Starts the chosen nodes that do not run, waits for them, reports. */
err_t commands_start(struct commands *c, struct home *h, const bool *chosen) MUST_USE;

/* Ends the chosen nodes with that signal, and waits until they are gone. */
err_t commands_end(struct commands *c, const struct home *h, const bool *chosen, int sig) MUST_USE;

err_t command_add(struct commands *c, struct home *h) MUST_USE;
err_t command_decommission(struct commands *c, struct home *h) MUST_USE;
err_t command_replace(struct commands *c, struct home *h) MUST_USE;
err_t command_status(struct commands *c, struct home *h) MUST_USE;
err_t command_list(struct commands *c) MUST_USE;
err_t command_log(struct commands *c, struct home *h) MUST_USE;
err_t command_cqlsh(struct commands *c, struct home *h) MUST_USE;
err_t command_nodetool(struct commands *c, struct home *h) MUST_USE;

#endif
