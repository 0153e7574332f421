/* What goes wrong. Each fault of the run's mix strikes again and again in the safety phase, at
 * drawn times, and passes by itself or is healed at the end. */
#ifndef TESTS_SIM_FAULTS_H
#define TESTS_SIM_FAULTS_H

#include "tests/sim/sim.h"

/* --- sim_fault.c: when faults strike; those of processes and disks --- */

void sim_faults_start(struct sim *s);
/* Ends all faults and starts what is down. */
void sim_faults_heal(struct sim *s);
/* Counts a fault that has struck. */
void sim_struck(struct sim *s, mix_set fault);
/* Returns the node that a fault is to strike. */
struct sim_node *sim_draw_node(struct sim *s);
/* Starts a node that is down after so long, and not before. */
void sim_boot_in(struct sim_node *n, int64_t us);
/* True if no node lacks anything that it has acknowledged, so that one may lose it. */
bool sim_may_lose(const struct sim *s);
/* Some node takes no turn for a few seconds, or only its control does. */
void sim_hang(struct sim *s);
/* All nodes are down for hours or days, and must then form their cluster again. It runs the
 * simulation, as the functions of operator.h do. */
void sim_sleep_through(struct sim *s);
/* Some node hears of no change of the schema for that long, while its shards go on serving. */
void sim_stop_control(struct sim *s, int64_t us);

/* A fault strikes, if it can now. It returns for how long the next one of its kind must wait. */
typedef int64_t sim_strike(struct sim *s);

/* --- sim_fault_net.c --- */

sim_strike strike_reset, strike_partition, strike_clogs, strike_stuck;
/* Moments at which the order of a node's messages matters most. */
enum sim_moment {
    MOMENT_NEW_RING, /* it hears of new replicas, while requests for the old ones are in flight */
    MOMENT_PAXOS,    /* it asks voters for their state, or to accept or commit a proposal */
    MOMENT_WRITE,    /* it sends a write to a replica */
};
/* With MIX_LATE_MESSAGES this may hold up what the node is sending on some of its connections, so
 * that the messages of others overtake it. n may be NULL. */
void sim_delay_messages(struct sim_node *n, enum sim_moment moment);
/* Cuts a node off from all others, or from the given ones. Any earlier cut ends. */
void sim_cut_off(struct sim_node *n, int64_t us);
void sim_cut_from(struct sim_node *n, struct sim_node *const *others, uint32_t count, int64_t us);
/* Returns any other node. */
struct sim_node *sim_draw_other(const struct sim_node *than);

/* --- sim_fault_clock.c --- */

sim_strike strike_jump, strike_leap, strike_wrong_clock, strike_ages;
/* The node is about to tell replicas of a decision. With MIX_AGES it may lose its connections just
 * then, so that it alone has written the decision when that becomes old. */
void sim_commit_is_sent(struct sim_node *n);

/* --- sim_plots.c: faults that are timed to meet a change of members --- */

/* Whoever leaves has just lost a file, and of what was in it the newest is on one other node only,
 * which is away. A step of it, until there is none: true. */
bool sim_conspire(struct sim *s, struct sim_node *leaves);
/* Cuts a node off from the other replicas of a partition of ks.rows, so that a write to that
 * partition through this node reaches no other. */
void sim_cut_from_partners(struct sim_node *n, int64_t us);
/* With options.strands. */
void sim_strands_start(struct sim *s);

/* --- sim_damage.c --- */

sim_strike strike_damage;
/* For a node that starts: what other nodes have, too, is gone from one shard, and from its log. */
void sim_lose_file(struct sim_node *n, struct store **stores);
/* Takes the data files of all shards from a node that is down. Its commit log stays. */
void sim_remove_data_files(struct sim_node *n);
/* To be called when a history has damaged a file of a node that is down. */
void sim_note_damage(struct sim_node *n);
/* True if a node has lost a file, or has a damaged one, and has not got back what was in it. */
bool sim_is_wrecked(const struct sim *s);

/* --- sim_clone.c --- */

sim_strike strike_clone;
/* After each turn of a clone's control. stops: it has found that it cannot be a member. */
void sim_clone_has_turned(struct sim_node *n, bool stops);

/* --- sim_upgrade.c --- */

sim_strike strike_upgrade;
/* True if the upgrade has yet to restart the node. */
bool sim_is_outdated(const struct sim_node *n);
/* Returns whether the node, which is starting, gets hold_new_formats. */
bool sim_decide_hold(struct sim_node *n);
/* Checks that hold_new_formats has worked. Nodes start without it from now on. */
void sim_end_hold(struct sim *s);
/* True if a node may have run the old version during the operation, as far as others know. */
bool sim_is_upgrading(const struct sim *s, const struct sim_op *op);

/* --- sim_overload.c --- */

sim_strike strike_overload;

/* --- sim_nodetool.c --- */

sim_strike strike_nodetool;
/* Has a view's entries and its directory rebuilt. */
sim_strike strike_rebuild;
/* Purges the tombstones of a partition within their grace period. */
sim_strike strike_forced_purge;
/* Changes the CIDR group "here", which has the address of the clients, or "away", which has not. */
sim_strike strike_cidr_group;
/* Reads the state of repair on all nodes, or forces or cancels repairs there. */
sim_strike strike_repair_console;
/* Returns a command that has not ended, or NULL. */
const struct sim_command *sim_nodetool_running(const struct sim *s);

/* --- sim_member.c --- */

sim_strike strike_token_move;

#endif
