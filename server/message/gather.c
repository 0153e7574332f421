/* See gather.h. */
#include "server/message/gather.h"

#include <stdlib.h>

void gather_ask(struct gather *g, const struct message *question, size_t bytes, const uint16_t *to,
                uint32_t count, struct message_queue *out)
{
    ensure(g->missing == 0);
    gather_free(g);
    *g = (struct gather){count ? xmalloc(count * bytes) : NULL, count, count};
    for (uint32_t i = 0; i < count; i++) {
        struct message *m = memcpy((char *)g->messages + i * bytes, question, bytes);
        m->to = to ? to[i] : (uint16_t)i;
        m->needs_reply = true;
        message_push(out, m);
    }
}

bool gather_reply(struct gather *g)
{
    ensure(g->missing > 0);
    return --g->missing == 0;
}

void gather_free(struct gather *g)
{
    free(g->messages);
    *g = (struct gather){0};
}
