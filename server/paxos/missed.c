/* See missed.h. */
#include "server/paxos/missed.h"

#include "cql/data/attached.h"
#include "cql/schema/rounds.h"

#include <stdlib.h>

struct missed_one {
    struct sender sender;
    struct missed *missed;
    struct arena arena;
    struct buf mutations; /* struct coord_mutation each */
    struct coord_write write;
    enum write_kind kind;
    /* NULL, or who waits for the write, and for that sequence number. */
    struct message_cas *cas;
    uint64_t seq;
    struct missed_waiter *waiter; /* NULL, or who waits instead */
};

static void answer(struct missed_one *x, err_t err)
{
    struct shard *s = x->missed->shard;
    if (x->waiter)
        x->waiter->written(x->waiter, err);
    x->waiter = NULL;
    if (x->cas == NULL)
        return;
    if (err == OK) {
        shard_answer_synced(s, &x->cas->head, x->seq);
    } else {
        x->cas->stage = CAS_COMMIT_LATE;
        message_reply(&s->out, &x->cas->head, ERR_TIMED_OUT);
    }
    x->cas = NULL;
}

static void go_on(struct missed_one *x)
{
    enum coord_progress progress = coord_write_progress(&x->write);
    if ((x->cas || x->waiter) && progress != COORD_WAIT)
        answer(x, coord_write_err(&x->write, &(struct fail){.arena = &x->arena}));
    if (progress != COORD_ENDED)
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
    go_on(x);
}

/* Adds a mutation to x, which is made with the first one. */
static struct missed_one *add(struct missed *m, struct missed_one *x, struct coord_mutation one)
{
    if (x == NULL) {
        x = xcalloc(1, sizeof *x);
        arena_init(&x->arena, 0);
        x->sender.reply = take_reply;
        x->missed = m;
        x->mutations = buf_in(&x->arena);
    }
    one.bytes = arena_dup(&x->arena, one.bytes);
    buf_put(&x->mutations, &one, sizeof one);
    return x;
}

static void start(struct missed_one *x, uint16_t cl, struct mono_us deadline)
{
    struct shard *s = x->missed->shard;
    struct coord_write_options o = {
        .env = &s->host.coord,
        .cl = cl,
        .local_dc = x->cas ? arena_dup(&x->arena, x->cas->dc) : BYTES_NULL,
        .type = "SIMPLE",
        .kind = x->kind,
        .mutations = (const void *)x->mutations.p,
        .count = x->mutations.n / sizeof *o.mutations,
        .deadline = deadline,
        .arena = &x->arena,
        .sender = &x->sender,
        .pointers = {.quorum = CL_QUORUM, .is_repeated = true},
    };
    x->missed->writes++;
    err_t err = coord_write_start(&x->write, &o, &s->out, &(struct fail){.arena = &x->arena});
    if (err != OK) {
        x->write.pending = 0;
        answer(x, err);
    }
    coord_write_keep_schema(&x->write, s->host.schema);
    go_on(x);
}

void missed_write(struct missed *m, const struct uuid *table_id, struct token token,
                  struct bytes mutation)
{
    const struct execute_host *h = &m->shard->host;
    const struct table *t = schema_table_by_id(h->schema, table_id);
    struct mutation decoded;
    /* Only voters can tell whether an old decision may be written. The next floor brings it. */
    if (t == NULL || mutation_decode(mutation, &decoded) != OK ||
        wall_s(decoded.created) < wall_s(h->now.wall) - ROUNDS_AGAIN_S)
        return;
    struct missed_one *x = add(m, NULL, (struct coord_mutation){t, token, mutation});
    if (decoded.created.us < h->now.wall.us - ROUNDS_LATE_S * 1000000)
        x->kind = WRITE_BATCH; /* replicas check its age */
    start(x, CL_ANY, (struct mono_us){h->now.mono.us + h->limits->write_timeout_us});
}

void missed_write_records(struct missed *m, struct bytes mutation, struct missed_waiter *w)
{
    const struct execute_host *h = &m->shard->host;
    struct missed_one *x = NULL;
    struct mutation rows;
    struct bytes bytes;
    for (struct cur c = cur_of(attached_list(mutation)); attached_next(&c, &bytes, &rows);) {
        const struct table *log = schema_live_table(h->schema, &rows.table_id, rows.incarnation);
        if (log && !table_is_local(log))
            x = add(m, x, (struct coord_mutation){log, rows.token, bytes});
    }
    if (x == NULL) {
        w->written(w, OK);
        return;
    }
    x->waiter = w;
    start(x, CL_QUORUM, (struct mono_us){h->now.mono.us + h->limits->write_timeout_us});
}

void missed_await_level(struct missed *m, struct message_cas *c)
{
    const struct built_mutation *own = &c->verdict.mutation;
    const struct table *t =
        schema_live_table(m->shard->host.schema, &own->table->id, own->table->incarnation);
    if (t == NULL) {
        message_reply(&m->shard->out, &c->head, OK);
        return;
    }
    struct missed_one *x = add(m, NULL, (struct coord_mutation){t, c->token, own->bytes});
    x->cas = c;
    start(x, c->commit, c->head.deadline);
}

bool missed_await_logs(struct missed *m, struct message_cas *c, uint64_t seq)
{
    const struct execute_host *h = &m->shard->host;
    struct missed_one *x = NULL;
    for (size_t i = 0; i < c->verdict.logged_count; i++) {
        const struct built_mutation *one = &c->verdict.logged[i];
        const struct table *t = schema_table_by_id(h->schema, &one->table->id);
        struct replicas all;
        if (t == NULL)
            continue;
        replicas_with_spares(&h->coord, t->ks, one->token, &all);
        /* If the replicas have changed meanwhile, those that wrote it may have been others. */
        if (view_refuses(all.view, c->taken_epoch, &t->id) ||
            replicas_lack_attached(&all, one->token, one->bytes))
            x = add(m, x, (struct coord_mutation){t, one->token, one->bytes});
    }
    if (x == NULL)
        return false;
    x->cas = c;
    x->seq = seq;
    start(x, c->commit, c->head.deadline);
    return true;
}
