/* The clocks of a node. All run at the same speed; a monotonic clock starts anywhere, a wall clock
 * is off by some and jumps, and may be wrong by years. */
#include "tests/sim/sim.h"

#define WALL_BASE_US 1700000000000000

struct now sim_node_now(const struct sim_node *n)
{
    int64_t us = n->sim->now_us + n->ghost_us;
    return (struct now){{us + n->mono_offset_us}, {WALL_BASE_US + us + n->skew_us + n->step_us}};
}
