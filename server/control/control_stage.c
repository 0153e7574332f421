/* The node's life cycle, and its reasons for refusing clients. */
#include "server/control/control_priv.h"

#define STAGE(name) (1u << STAGE_##name)

/*   STARTING ──▶ READY ──▶ RUNNING ──▶ DEPARTING ──▶ LEFT
 *       │          └──────────────────────▲
 *       └──▶ LEFT_EARLIER                                       */
static const uint8_t successors[CONTROL_STAGES] = {
    [STAGE_STARTING] = STAGE(READY) | STAGE(LEFT_EARLIER),
    [STAGE_READY] = STAGE(RUNNING) | STAGE(DEPARTING),
    [STAGE_RUNNING] = STAGE(DEPARTING),
    [STAGE_DEPARTING] = STAGE(LEFT),
};

void control_enter(struct control *c, enum control_stage next)
{
    ensure(successors[c->stage] >> next & 1);
    c->stage = next;
}

enum control_stage control_stage(const struct control *c)
{
    return c->stage;
}

bool control_is_ready(const struct control *c)
{
    return c->stage >= STAGE_READY;
}

bool control_has_left(const struct control *c)
{
    return c->stage == STAGE_LEFT || c->stage == STAGE_LEFT_EARLIER;
}

bool control_begin_running(struct control *c)
{
    if (c->stage != STAGE_READY)
        return false;
    control_enter(c, STAGE_RUNNING);
    return true;
}

void control_set_refusal(struct control *c, enum client_refusal reason, bool holds)
{
    c->refusals = holds ? c->refusals | reason : c->refusals & ~(uint32_t)reason;
}

bool control_refuses(const struct control *c, uint32_t reasons)
{
    return (c->refusals & reasons) != 0;
}

bool control_takes_clients(const struct control *c)
{
    return control_is_ready(c) && !control_refuses(c, REFUSAL_CLOSED | REFUSAL_STUCK);
}

bool control_is_serving(const struct control *c)
{
    if (!control_takes_clients(c))
        return false;
    return !c->view->has_down || control_count_peers(c).up > 0;
}

void control_check_invariants(const struct control *c)
{
    ensure(c->served_epoch <= c->view->epoch);
    ensure(c->pending <= (uint32_t)c->node->topology.shards + c->options.lanes);
    ensure(control_is_ready(c) ? metadata_current(c->metadata) != NULL
                               : control_refuses(c, REFUSAL_CLOSED));
    ensure(c->stage < STAGE_DEPARTING || control_refuses(c, REFUSAL_LEAVING));
    ensure(c->stage != STAGE_LEFT_EARLIER || c->failed.n > 0);
    metadata_acceptor_check_invariants(c->metadata);
}
