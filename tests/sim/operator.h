/* An operator who does one thing after another. Each function runs the simulation until its step
 * has ended, so it must be called between events, and never from one. */
#ifndef TESTS_SIM_OPERATOR_H
#define TESTS_SIM_OPERATOR_H

#include "repair/options.h"
#include "tests/sim/sim.h"

#include <jansson.h>

#define SECOND_US INT64_C(1000000)

void operator_wait(struct sim *s, int64_t us);
/* Waits until all running nodes are ready, have the same metadata, and know which nodes are up. */
void operator_await_agreement(struct sim *s);
/* Also waits for changes of replicas, and for shards that are being rebuilt. */
void operator_await_changes(struct sim *s);
/* Advances both clocks of all nodes without running the time in between, as if all machines had
 * been suspended. */
void operator_skip_time(struct sim *s, int64_t seconds);
/* Does the same without waiting for agreement, which nodes that are cut off cannot reach. */
void operator_jump_time(struct sim *s, int64_t seconds);

/* These do nothing if the node is already down, or up. A start keeps the node's release. */
void operator_stop(struct sim_node *n);
void operator_start(struct sim_node *n);

/* Where nodes ask for passwords, the next statements use this role, whose password is its name.
 * NULL is the superuser, as at first. */
void operator_use_role(const char *name);
/* True if the statement succeeds. A SELECT must return one int below 64 in each row, and these are
 * the bits of *values_out, which may be NULL. */
bool operator_execute(struct sim_node *n, uint16_t level, const char *text, uint64_t *values_out);

/* Runs an admin command, and takes over args. True if it succeeds. */
bool operator_command(struct sim_node *n, const char *name, json_t *args);
/* Runs a command, and interrupts it after that time. False if it had to. */
bool operator_try_command(struct sim_node *n, const char *name, json_t *args, int64_t us);
/* Returns the JSON of the last command's answer. */
const char *operator_answer(void);

/* Repairs one of the node's tokens, or sometimes all of its ranges. True if that completes. */
enum repair_scope { REPAIR_OF_TABLES, REPAIR_OF_PAXOS, REPAIR_OF_BOTH };
bool operator_repair(struct sim_node *n, struct token token, enum repair_scope scope);

/* workload_repair.c: runs a repair with these options to its end. True if it completes. */
bool sim_repair_run(struct sim_node *n, const struct repair_options *o);

#endif
