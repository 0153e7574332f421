/* See prior_reads.h. */
#include "server/execute/prior_reads.h"

#include "cql/data/consistency.h"
#include "cql/schema/cdc.h"
#include "server/execute/execute_priv.h"

struct prior_read {
    struct request *request;
    struct coord_read *read; /* NULL: this slot is free */
    size_t index;            /* among modify_reads() */
    struct buf result;       /* in the request's arena */
};

struct prior_reads {
    const struct read_command *commands;
    size_t count, begun, answered;
    size_t slots_count;
    struct prior_read slots[];
};

static err_t consume(void *ctx, struct bytes result, bool more, bool *want_more)
{
    (void)more;
    (void)want_more;
    struct prior_read *x = ctx;
    struct request *r = x->request;
    if (x->result.n + result.n > r->host->limits->frame_bytes_max)
        return fail_set(&r->fail, ERR_INVALID, "The collection read before the write is too large");
    buf_put_bytes(&x->result, result);
    return OK;
}

static uint32_t rows_wanted(void *ctx)
{
    (void)ctx;
    return 1000;
}

/* Frees the slot. A read that has messages out is kept until the request ends. */
static void release(struct prior_read *x, enum coord_progress progress)
{
    if (progress == COORD_ENDED) {
        coord_read_end(x->read);
        x->request->reads_out--;
    } else {
        request_keep_read(x->request, x->read);
    }
    x->read = NULL;
}

static err_t take_progress(struct prior_read *x, enum coord_progress progress)
{
    struct request *r = x->request;
    if (progress == COORD_WAIT)
        return OK;
    err_t err = coord_read_err(x->read, &r->fail);
    release(x, progress);
    TRY(err);
    TRY(modify_read_answer(r->modify, x->index, buf_bytes(&x->result)));
    r->prior_reads->answered++;
    return OK;
}

static err_t begin_read(struct prior_read *x)
{
    static const struct read_position start;
    struct request *r = x->request;
    struct execute_host *h = r->host;
    x->index = r->prior_reads->begun++;
    const struct read_command *command = &r->prior_reads->commands[x->index];
    if (r->consistency == CL_ANY && !cdc_has_images(command->table))
        return fail_set(&r->fail, ERR_INVALID,
                        "Write operation require a read but consistency ANY is not supported on "
                        "reads");
    struct coord_read_options o = {
        .env = &h->coord,
        .cl = r->consistency == CL_ANY ? CL_ONE : r->consistency,
        .command = command,
        .position = &start,
        .role = request_role(r),
        .may_be_sloppy = r->statement == NULL || !r->statement->is_strict,
        .sink = {.ctx = x, .consume = consume, .rows_wanted = rows_wanted},
        .deadline = r->deadline,
        .arena = &r->arena,
        .sender = &r->sender,
        .spares = &h->spares};
    x->result.n = 0;
    x->read = coord_read_start(&o, h->out);
    r->reads_out++;
    /* It ends at once when too few replicas are alive. */
    return take_progress(x, coord_read_progress(x->read));
}

static struct prior_reads *prior_reads_new(struct request *r)
{
    const struct read_command *commands;
    size_t count = modify_reads(r->modify, &commands);
    size_t slots = count < PRIOR_READS_AT_ONCE ? count : PRIOR_READS_AT_ONCE;
    struct prior_reads *p = arena_alloc(&r->arena, sizeof *p + slots * sizeof *p->slots);
    *p = (struct prior_reads){.commands = commands, .count = count, .slots_count = slots};
    for (size_t i = 0; i < slots; i++)
        p->slots[i] = (struct prior_read){.request = r, .result = buf_in(&r->arena)};
    return p;
}

bool prior_reads_are_answered(const struct request *r)
{
    return r->prior_reads && r->prior_reads->answered == r->prior_reads->count;
}

err_t prior_reads_send(struct request *r)
{
    if (r->prior_reads == NULL)
        r->prior_reads = prior_reads_new(r);
    struct prior_reads *p = r->prior_reads;
    for (struct prior_read *x = p->slots; x < p->slots + p->slots_count; x++) {
        while (x->read == NULL && p->begun < p->count)
            TRY(begin_read(x));
        if (x->read)
            execute_read_due(r, x->read);
    }
    return OK;
}

err_t prior_reads_reply(struct request *r, struct message *m)
{
    struct prior_reads *p = r->prior_reads;
    struct coord_read *read = coord_read_of(m);
    enum coord_progress progress = request_read_reply(r, read, m);
    for (size_t i = 0; i < p->slots_count; i++)
        if (p->slots[i].read == read)
            return take_progress(&p->slots[i], progress);
    r->reads_out -= progress == COORD_ENDED; /* it was decided or given up before */
    return OK;
}

err_t prior_reads_tick(struct request *r)
{
    struct prior_reads *p = r->prior_reads;
    for (struct prior_read *x = p->slots; x < p->slots + p->slots_count; x++)
        if (x->read)
            TRY(take_progress(x, coord_read_tick(x->read, r->host->out)));
    return OK;
}

void prior_reads_cancel(struct request *r)
{
    struct prior_reads *p = r->prior_reads;
    for (size_t i = 0; p && i < p->slots_count; i++) {
        struct prior_read *x = &p->slots[i];
        if (x->read == NULL)
            continue;
        coord_read_cancel(x->read);
        release(x, coord_read_progress(x->read));
    }
}
