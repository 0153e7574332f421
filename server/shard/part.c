/* The parts of a shard: see part.h. */
#include "server/shard/shard_priv.h"

static uint32_t parts_count(struct part *const *list)
{
    uint32_t n = 0;
    while (list[n])
        n++;
    return n;
}

bool shard_parts_fence(const struct shard *s, struct message *m)
{
    shard_each_part(p, s, fence)
    {
        if (p->calls->fence(p, m))
            return true;
    }
    return false;
}

bool shard_is_fenced(const struct shard *s)
{
    return shard_parts_fence(s, NULL);
}

void shard_set_plain_epoch(struct shard *s)
{
    s->plain_epoch = shard_is_fenced(s) ? 0 : s->host.coord.view->epoch;
}

void shard_add_part(struct shard *s, struct part *p)
{
    uint32_t n = parts_count(s->parts);
    ensure(n < SHARD_PARTS_MAX);
    s->parts[n] = p;
    if (p->calls->end_turn)
        s->turn_parts[parts_count(s->turn_parts)] = p;
    if (p->calls->deadline)
        s->timed_parts[parts_count(s->timed_parts)] = p;
    shard_set_plain_epoch(s);
}

struct part *shard_part(const struct shard *s, const struct part_calls *calls)
{
    struct part *const *at = s->parts;
    while (*at && (*at)->calls != calls)
        at++;
    return *at;
}

bool shard_ask_parts(struct shard *s, struct message *m)
{
    shard_each_part(p, s, message)
    {
        if (p->calls->message(p, m))
            return true;
    }
    return false;
}

void shard_drain_parts(struct shard *s)
{
    for (uint32_t i = parts_count(s->parts); i--;)
        if (s->parts[i]->calls->drain)
            s->parts[i]->calls->drain(s->parts[i]);
}

bool shard_parts_are_idle(const struct shard *s)
{
    shard_each_part(p, s, is_idle)
    {
        if (!p->calls->is_idle(p))
            return false;
    }
    return true;
}

void shard_free_parts(struct shard *s)
{
    for (uint32_t i = parts_count(s->parts); i--;)
        s->parts[i]->calls->free(s->parts[i]);
}

struct message_change shard_own_change(const struct shard *s, struct sender *sender,
                                       struct arena *a)
{
    return (struct message_change){.head = {.sender = sender,
                                            .from = s->id,
                                            .to = ENDPOINT_CONTROL,
                                            .verb = VERB_CHANGE,
                                            .needs_reply = true,
                                            .epoch = s->host.coord.view->epoch},
                                   .author = ROLE_NOBODY,
                                   .arena = a,
                                   .fail = {.arena = a},
                                   .warnings = buf_in(a)};
}
