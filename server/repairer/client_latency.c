/* See client_latency.h. */
#include "server/repairer/client_latency.h"

#include "server/shard/admin_call.h"
#include "server/shard/shard.h"

#include <stdlib.h>

void client_latency_ask(struct client_latency *l, struct shard *s, struct sender *sender)
{
    if (l->pending)
        return;
    l->sum = (struct histogram){0};
    l->failed = false;
    for (uint16_t i = 0; i < s->node->topology.shards; i++) {
        struct message_admin *m = calloc(1, sizeof *m);
        ensure(m != NULL);
        m->head = (struct message){
            .sender = sender, .from = s->id, .to = i, .verb = VERB_ADMIN, .needs_reply = true};
        m->call = ADMIN_LATENCY;
        arena_init(&m->arena, 0);
        m->fail.arena = &m->arena;
        message_push(&s->out, &m->head);
        l->pending++;
    }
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

bool client_latency_reply(struct client_latency *l, struct message *m, struct histogram *lately)
{
    struct message_admin *a = container_of(m, struct message_admin, head);
    if (m->err == OK)
        histogram_add(&l->sum, (const struct histogram *)(const void *)a->data.p);
    else
        l->failed = true;
    arena_free(&a->arena);
    free(a);
    if (--l->pending || l->failed)
        return false;
    *lately = since(&l->sum, &l->seen);
    l->seen = l->sum;
    return true;
}
