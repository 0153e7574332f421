/* One question to several endpoints of the node, mostly to all shards, and their answers. Each
 * endpoint is lent a copy of the question and answers in it. */
#ifndef SERVER_MESSAGE_GATHER_H
#define SERVER_MESSAGE_GATHER_H

#include "server/message/message.h"

/* Zeroed: nothing was asked. */
struct gather {
    void *messages; /* an array of the question's type, in the order of the endpoints */
    uint32_t count, missing;
};

/* Sends a copy of the question to each of `count` endpoints; to the first `count` shards if `to` is
 * NULL. The question is a struct of so many bytes that begins with this head, of which the caller
 * sets `sender`, `from` and `verb`. Until the turn ends the copies may be changed. Answers to an
 * earlier question must all be back, and are freed. */
void gather_ask(struct gather *g, const struct message *question, size_t bytes, const uint16_t *to,
                uint32_t count, struct message_queue *out);
/* Notes that one of the messages is back. True if it was the last. */
bool gather_reply(struct gather *g);
void gather_free(struct gather *g);

#endif
