/* What of messages is allocated: see message.h. */
#include "server/message/message.h"

#include <stdlib.h>

void message_free(struct message *m)
{
    free(m);
}

struct write_loss *write_loss_new(const struct row_loss *row, struct bytes won)
{
    struct write_loss *loss = xmalloc(sizeof *loss + won.n);
    *loss = (struct write_loss){.row = *row, .won_bytes = won.n};
    if (won.n)
        memcpy(loss->won, won.p, won.n);
    return loss;
}

void message_bytes_free(struct message_bytes *m)
{
    buf_free(&m->request);
    buf_free(&m->reply);
    free(m);
}
