/* See client_latency.h. */
#include "server/repairer/client_latency.h"

#include "server/shard/admin_call.h"
#include "server/shard/shard.h"

void client_latency_ask(struct client_latency *l, struct shard *s, struct sender *sender)
{
    struct message_admin question = {.head = {.sender = sender, .from = s->id},
                                     .call = ADMIN_LATENCY};
    if (l->asked.missing == 0)
        admin_gather(&l->asked, question, NULL, s->node->topology.shards, &s->out);
}

/* What came since `seen`, which is a part of `all`. */
static struct histogram since(const struct histogram *all, const struct histogram *seen)
{
    struct histogram h = *all;
    h.count -= seen->count;
    h.sum_us -= seen->sum_us;
    for (int i = 0; i < HISTOGRAM_BUCKETS; i++)
        h.buckets[i] -= seen->buckets[i];
    return h;
}

bool client_latency_reply(struct client_latency *l, struct histogram *lately)
{
    if (!gather_reply(&l->asked))
        return false;
    const struct message_admin *answers = l->asked.messages;
    struct histogram sum = {0};
    bool is_whole = true;
    for (uint32_t i = 0; i < l->asked.count && (is_whole = answers[i].head.err == OK); i++)
        histogram_add(&sum, (const struct histogram *)(const void *)answers[i].data.p);
    admin_gather_free(&l->asked);
    if (is_whole) {
        *lately = since(&sum, &l->seen);
        l->seen = sum;
    }
    return is_whole;
}
