/* What other folders may see of control, and set: see control.h. */
#include "server/control/control_priv.h"

struct view *control_view(const struct control *c)
{
    return c->view;
}

uint64_t control_served_epoch(const struct control *c)
{
    return c->served_epoch;
}

const struct control_options *control_options(const struct control *c)
{
    return &c->options;
}

struct gossip *control_gossip(const struct control *c)
{
    return c->gossip;
}

struct metadata *control_metadata(const struct control *c)
{
    return c->metadata;
}

const struct pulses *control_pulses(const struct control *c)
{
    return &c->pulses;
}

const struct common_time *control_time(const struct control *c)
{
    return &c->time;
}

enum internode_trust control_trust(const struct control *c)
{
    return c->trust;
}

struct bytes control_failure(const struct control *c)
{
    return buf_bytes(&c->failed);
}

uint64_t control_rolled_back_mark(const struct control *c)
{
    return c->rolled_back_mark;
}

const struct control_outcome *control_asked(const struct control *c)
{
    return &c->asked;
}

const struct control_outcome *control_recovered(const struct control *c)
{
    return &c->recovered;
}

struct message_queue *control_out(struct control *c)
{
    return &c->out;
}

struct prng *control_random(struct control *c)
{
    return &c->random;
}

bool control_is_idle(const struct control *c)
{
    return c->pending == 0 && list_empty(&c->changes);
}

bool control_passes_members_over(const struct control *c)
{
    return c->moves_passed.count > 0;
}

void control_set_listener(struct control *c, struct control_listener listener)
{
    c->listener = listener;
}

void control_set_truncate_timeout(struct control *c, int64_t us)
{
    c->truncate_timeout_us = us;
}
