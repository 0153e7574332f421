/* A statement with conditions on static columns only that do not hold shows the first row of the
 * partition, as Cassandra does. No proposer has it: it is read when the statement was judged. */
#include "server/paxos/proposer_priv.h"

#include <stdlib.h>

struct first_row {
    struct sender sender;
    struct proposer *proposer;
    struct message_cas *cas; /* NULL: it was answered */
    struct arena arena;
    struct coord_read *read;
    bool is_found;
};

static err_t consume(void *ctx, struct bytes result, bool more, bool *want_more)
{
    (void)more;
    struct first_row *x = ctx;
    struct message_cas *c = x->cas;
    struct execute_host *h = &x->proposer->shard->host;
    struct cas_moment m = cas_moment_of(h, 0, &c->answer);
    TRY(cas_show_first(c->run, &m, result, &c->verdict, &x->is_found));
    *want_more = !x->is_found;
    return OK;
}

static uint32_t rows_wanted(void *ctx)
{
    (void)ctx;
    return 1;
}

static void take_progress(struct first_row *x, enum coord_progress progress)
{
    struct proposer *p = x->proposer;
    if (progress != COORD_WAIT && x->cas) {
        struct fail fail = {.arena = &x->arena};
        err_t err = coord_read_err(x->read, &fail);
        x->cas->stage = CAS_NOTHING_DONE;
        message_reply(&p->shard->out, &x->cas->head, err == OK ? OK : ERR_TIMED_OUT);
        x->cas = NULL;
    }
    if (progress != COORD_ENDED)
        return;
    coord_read_end(x->read);
    arena_free(&x->arena);
    p->first_rows--;
    free(x);
}

static void take_reply(struct sender *sender, struct message *m)
{
    struct first_row *x = container_of(sender, struct first_row, sender);
    take_progress(x, coord_read_reply(x->read, m, &x->proposer->shard->out));
}

void first_row_read(struct proposer *p, struct message_cas *c)
{
    static const struct read_position start;
    struct execute_host *h = &p->shard->host;
    struct first_row *x = xcalloc(1, sizeof *x);
    arena_init(&x->arena, 0);
    x->sender.reply = take_reply;
    x->proposer = p;
    x->cas = c;
    struct coord_read_options o = {
        .env = &h->coord,
        .cl = c->serial,
        .command = cas_first_command(c->run),
        .position = &start,
        .sink = {.ctx = x, .consume = consume, .rows_wanted = rows_wanted},
        .deadline = c->head.deadline,
        .arena = &x->arena,
        .sender = &x->sender,
        .spares = &h->spares};
    p->first_rows++;
    x->read = coord_read_start(&o, &p->shard->out);
    take_progress(x, coord_read_progress(x->read));
}
