/* See proposal_pointers.h. */
#include "server/paxos/proposal_pointers.h"

#include "server/paxos/proposer_priv.h"

#include <stdlib.h>

/* The write of one mutation's pointers. It lives while the electorate or a message refers to it. */
struct proposal_pointers {
    struct sender sender;
    struct missed *missed; /* counts the write, so that a stopping node waits for it */
    struct arena arena;
    struct coord_mutation mutation;
    uint32_t slots; /* it writes the directories with lower slots */
    struct coord_write write;
    err_t err; /* ERR_BUSY until the write is decided */
    struct message_queue held;
    bool is_released;
};

static void pass_on(struct shard *s, struct message_queue *questions, err_t err)
{
    if (err != OK)
        messages_lose(s, questions);
    for (struct message *m; (m = message_pop(questions));) {
        question_of(m)->asked = s->host.now.mono;
        message_push(&s->out, m);
    }
}

static void free_if_unused(struct proposal_pointers *p)
{
    if (!p->is_released || p->write.pending)
        return;
    coord_write_end(&p->write);
    arena_free(&p->arena);
    free(p);
}

static void go_on(struct proposal_pointers *p)
{
    enum coord_progress progress = coord_write_progress(&p->write);
    if (progress != COORD_WAIT && p->err == ERR_BUSY) {
        p->err = coord_write_err(&p->write, &(struct fail){.arena = &p->arena});
        pass_on(p->missed->shard, &p->held, p->err);
    }
    p->missed->writes -= progress == COORD_ENDED;
}

static void take_reply(struct sender *sender, struct message *m)
{
    struct proposal_pointers *p = container_of(sender, struct proposal_pointers, sender);
    coord_write_reply(&p->write, m, &p->missed->shard->out);
    go_on(p);
    free_if_unused(p);
}

void proposal_pointers_release(struct electorate *e)
{
    if (e->pointers == NULL)
        return;
    e->pointers->is_released = true;
    free_if_unused(e->pointers);
    e->pointers = NULL;
}

static struct coord_write_options options_of(const struct asker *a, const struct coord_mutation *m)
{
    return (struct coord_write_options){
        .env = &a->proposer->shard->host.coord,
        .cl = a->commit,
        .local_dc = a->local_dc,
        .type = "CAS",
        .mutations = m,
        .count = 1,
        .pointers = {.quorum = a->serial == CL_LOCAL_SERIAL ? CL_LOCAL_QUORUM : CL_QUORUM,
                     .are_all = true}};
}

err_t proposal_pointers_check(const struct asker *a, const struct built_mutation *m,
                              struct fail *fail)
{
    if (!a->view->has_down || m->bytes.n == 0)
        return OK;
    struct coord_mutation mutation = {m->table, m->token, m->bytes};
    struct coord_write_options o = options_of(a, &mutation);
    return coord_check_pointers(&o, fail);
}

/* A COMMIT that did not follow this electorate's own ACCEPT is of another node's proposal. */
static void begin(struct electorate *e, const struct ask *ask, const struct table *t)
{
    const struct asker *a = e->asker;
    struct shard *s = a->proposer->shard;
    proposal_pointers_release(e);
    struct proposal_pointers *p = e->pointers = xcalloc(1, sizeof *p);
    arena_init(&p->arena, 0);
    p->sender.reply = take_reply;
    p->missed = &a->proposer->missed;
    p->mutation =
        (struct coord_mutation){t, e->token, arena_dup(&p->arena, ask->proposal.mutation)};
    p->slots = a->view->schema->next_slot;
    p->err = ERR_BUSY;
    struct coord_write_options o = options_of(a, &p->mutation);
    o.pointers.is_repeated = ask->what == ROUND_COMMIT;
    o.cl = o.pointers.is_repeated ? CL_ONE : o.cl;
    o.local_dc = arena_dup(&p->arena, a->local_dc);
    o.deadline.us = s->host.now.mono.us + s->host.limits->write_timeout_us;
    o.arena = &p->arena;
    o.sender = &p->sender;
    err_t err = coord_write_start(&p->write, &o, &s->out, NULL);
    ensure(err == OK);
    coord_write_keep_schema(&p->write, a->view->schema);
    p->missed->writes++;
    go_on(p);
}

void proposal_pointers_send(struct electorate *e, const struct ask *ask,
                            struct message_queue *questions)
{
    struct shard *s = e->asker->proposer->shard;
    const struct schema *schema = e->asker->view->schema;
    const struct table *t = schema_table_by_id(schema, &e->table_id);
    const struct proposal_pointers *p = e->pointers;
    if (ask->proposal.mutation.n == 0 || t == NULL || !t->has_directories) {
        pass_on(s, questions, OK);
        return;
    }
    if (p == NULL || (p->err != OK && p->err != ERR_BUSY) || p->slots < schema->next_slot ||
        !bytes_equal(p->mutation.bytes, ask->proposal.mutation))
        begin(e, ask, t);
    if (e->pointers->err != ERR_BUSY)
        pass_on(s, questions, e->pointers->err);
    for (struct message *m; (m = message_pop(questions));)
        message_push(&e->pointers->held, m);
}
