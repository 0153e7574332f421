/* See missed.h. Writing a mutation again changes nothing where it is. */
#include "server/paxos/missed.h"

#include <stdlib.h>

struct missed_one {
    struct sender sender;
    struct missed *missed;
    struct arena arena;
    struct coord_mutation mutation;
    struct coord_write write;
};

static void end_if_over(struct missed_one *x)
{
    if (coord_write_progress(&x->write) != COORD_ENDED)
        return;
    coord_write_end(&x->write);
    x->missed->writes--;
    arena_free(&x->arena);
    free(x);
}

static void take_reply(struct sender *sender, struct message *m)
{
    struct missed_one *x = container_of(sender, struct missed_one, sender);
    coord_write_reply(&x->write, m, &x->missed->shard->out);
    end_if_over(x);
}

void missed_write(struct missed *m, const struct uuid *table_id, struct token token,
                  struct bytes mutation)
{
    struct session_host *h = &m->shard->host;
    const struct table *t = schema_table_by_id(h->schema, table_id);
    if (t == NULL)
        return;
    struct missed_one *x = calloc(1, sizeof *x);
    ensure(x != NULL);
    arena_init(&x->arena, 0);
    x->sender.reply = take_reply;
    x->missed = m;
    x->mutation = (struct coord_mutation){t, token, arena_dup(&x->arena, mutation)};
    struct coord_write_options o = {
        .env = &h->coord,
        .cl = CL_ANY,
        .type = "SIMPLE",
        .mutations = &x->mutation,
        .count = 1,
        .deadline = {h->now.mono.us + h->limits->write_timeout_us},
        .arena = &x->arena,
        .sender = &x->sender,
    };
    struct fail fail = {.arena = &x->arena};
    m->writes++;
    if (coord_write_start(&x->write, &o, &m->shard->out, &fail) != OK)
        x->write.pending = 0;
    coord_write_keep_schema(&x->write, h->schema);
    end_if_over(x);
}
