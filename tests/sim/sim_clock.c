/* The clocks of a node. All run at the same speed; a monotonic clock starts anywhere, a wall clock
 * is off by some and jumps, and may be wrong by years. */
#include "tests/sim/sim.h"

#include <stdlib.h>

#define WALL_BASE_US 1700000000000000

int64_t sim_true_wall_us(const struct sim *s)
{
    return WALL_BASE_US + s->now_us + s->aged_us;
}

struct now sim_system_now(const struct sim_node *n)
{
    int64_t us = n->sim->now_us + n->ghost_us;
    return (struct now){{us + n->mono_offset_us},
                        {WALL_BASE_US + us + n->sim->aged_us + n->skew_us + n->step_us}};
}

struct now sim_node_now(const struct sim_node *n)
{
    struct now now = sim_system_now(n);
    if (n->time_offset_us)
        now.wall.us = now.mono.us + n->time_offset_us;
    return now;
}

void check_time(struct sim *s, const struct sim_node *n)
{
    int64_t off_us = sim_node_now(n).wall.us - sim_true_wall_us(s);
    if (llabs(off_us) > s->options.skew_us_max + 1000000)
        sim_fail(s, "node %u goes by a time that is off by %lld s", n->index,
                 (long long)off_us / 1000000);
}
