/* See row_copies.h. */
#include "server/paxos/row_copies.h"

#include "server/coord/mend.h"
#include "server/paxos/combined.h"

#include <stdlib.h>

enum { PENDING_MAX = 128, COPY_US_MAX = 30 * 1000 * 1000 };

struct row_copy {
    struct sender sender;
    struct row_copies *owner;
    struct message_write message;
    struct read_command command;
    struct arena arena;
};

static void free_copy(struct row_copy *x)
{
    arena_free(&x->arena);
    free(x);
}

static void copy_ended(struct sender *sender, struct message *m)
{
    struct row_copy *x = container_of(sender, struct row_copy, sender);
    x->owner->pending--;
    x->owner->has_failed |= m->err != OK;
    free_copy(x);
}

static err_t begin_copy(struct row_copies *c, const struct mend *m, struct bytes mutation)
{
    struct row_copy *x = xmalloc(sizeof *x);
    *x = (struct row_copy){.sender = {copy_ended}, .owner = c, .message.head.sender = &x->sender};
    arena_init(&x->arena, 0);
    err_t err = combined_command_of(m->table, mutation, &x->arena, &x->command);
    if (err != OK) {
        free_copy(x);
        return err;
    }
    x->command.now_s = wall_s(m->env->now.wall);
    c->pending++;
    mend_copy(m, &x->command, &x->message, &c->shard->out);
    return OK;
}

err_t row_copies_add(struct row_copies *c, const struct table *t, struct bytes mutation)
{
    struct coord_env *e = &c->shard->host.coord;
    struct mutation decoded;
    struct replicas all;
    if (c->pending >= PENDING_MAX)
        return ERR_OVERLOADED;
    TRY(mutation_decode(mutation, &decoded));
    replicas_of(e, t->ks, decoded.token, &all);
    if (!replicas_have(&all, e->view->self))
        return ERR_STALE_EPOCH;
    struct mend m = {.env = e,
                     .view = e->view,
                     .all = &all,
                     .table = t,
                     .token = decoded.token,
                     .deadline = {e->now.mono.us + COPY_US_MAX}};
    while (all.nodes[m.target] != e->view->self)
        m.target++;
    for (uint16_t i = 0; i < all.count; i++) {
        m.sources = bit(i);
        if (i != m.target)
            TRY(begin_copy(c, &m, mutation));
    }
    return OK;
}
