/* Messages between threads: any thread pushes, one takes. It is a stack, which the taker exchanges
 * as a whole and turns round: that needs no lock and knows no ABA.
 *
 * A push releases and a take acquires, so the taker sees all that the sender wrote before. No
 * wake-up is lost: ev_async_send() has a full fence between the push and its look at whether the
 * taker sleeps, and the taker has one between clearing the wake-up and its next take. */
#ifndef SERVER_RUN_MAILBOX_H
#define SERVER_RUN_MAILBOX_H

#include "server/message/message.h"

struct mailbox {
    _Alignas(64) struct message *head; /* atomic; newest first */
};

static inline bool mailbox_is_empty(const struct mailbox *b)
{
    return __atomic_load_n(&b->head, __ATOMIC_RELAXED) == NULL;
}

/* Pushes all messages of a queue, and empties it. True if the mailbox was empty: then the taker
 * must be woken. */
static inline bool mailbox_push(struct mailbox *b, struct message_queue *q)
{
    /* The stack is newest first: turn the chain round before it goes on top. */
    struct message *top = NULL, *bottom = q->head;
    for (struct message *m; (m = message_pop(q));) {
        m->next = top;
        top = m;
    }
    if (top == NULL)
        return false;
    struct message *old = __atomic_load_n(&b->head, __ATOMIC_RELAXED);
    do
        bottom->next = old;
    while (!__atomic_compare_exchange_n(&b->head, &old, top, true, __ATOMIC_RELEASE,
                                        __ATOMIC_RELAXED));
    return old == NULL;
}

/* Appends all messages to out, the oldest first, and returns their number. */
static inline uint32_t mailbox_take(struct mailbox *b, struct message_queue *out)
{
    struct message *m = __atomic_exchange_n(&b->head, NULL, __ATOMIC_ACQUIRE), *first = NULL,
                   *last = m;
    uint32_t count = 0;
    if (m == NULL)
        return 0;
    while (m) {
        count++;
        struct message *next = m->next;
        m->next = first;
        first = m;
        m = next;
    }
    if (out->tail)
        out->tail->next = first;
    else
        out->head = first;
    last->next = NULL;
    out->tail = last;
    return count;
}

#endif
