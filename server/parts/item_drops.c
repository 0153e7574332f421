/* See item_drops.h. */
#include "server/parts/item_drops.h"

#include "cql/base/order.h"
#include "cql/schema/items.h"
#include "server/execute/request.h"
#include "server/execute/seal.h"
#include "server/shard/shard.h"

#include <stdlib.h>

enum { PAUSE_US_MIN = 2 * 1000, PAUSE_US_MAX = 500 * 1000, NEXT_NODE_US = 2 * 1000 * 1000 };

struct drops {
    struct part part;
    struct shard *shard;
    enum { WAITING, SEALING, SETTLED, DROPPING } stage;
    /* MONO_NEVER while no table is deleting. */
    struct mono_us due;
    int64_t pause_us;
    struct uuid table_id; /* of the current or last attempt */
    struct caller caller; /* is open while it has a host */
    struct arena arena;   /* of `change` */
    struct sender sender;
    struct message_change change;
};

static struct drops *of_part(const struct part *p)
{
    return container_of(p, struct drops, part);
}

static void view_changed(struct part *p)
{
    struct drops *x = of_part(p);
    const struct execute_host *h = &x->shard->host;
    const struct view *v = h->coord.view;
    if (!(h->schema->marks & SCHEMA_HAS_DELETING)) {
        x->due = MONO_NEVER;
    } else if (x->due.us == MONO_NEVER.us) {
        x->due = h->now.mono;
        x->pause_us = PAUSE_US_MIN;
        for (uint32_t i = 0; i < v->self && i < v->members_count; i++)
            x->due.us += v->members[i].up ? NEXT_NODE_US : 0;
    }
}

static void end_attempt(struct drops *x, bool has_dropped)
{
    x->stage = WAITING;
    x->pause_us = has_dropped ? PAUSE_US_MIN : min_u64(2 * x->pause_us, PAUSE_US_MAX);
    if (x->due.us != MONO_NEVER.us)
        x->due.us = x->shard->host.now.mono.us + x->pause_us;
}

/* --- Sealing ---------------------------------------------------------------------------------- */

/* The tables take turns in the order of their ids, because one may lack its majority for long. */
static const struct table *next_table(const struct drops *x)
{
    const struct table *first = NULL, *next = NULL, *t;
    for (size_t i = 0; (t = schema_next_table(x->shard->host.schema, NULL, &i));) {
        if (!t->is_deleting)
            continue;
        if (first == NULL || memcmp(&t->id, &first->id, sizeof t->id) < 0)
            first = t;
        if (memcmp(&t->id, &x->table_id, sizeof t->id) > 0 &&
            (next == NULL || memcmp(&t->id, &next->id, sizeof t->id) < 0))
            next = t;
    }
    return next ? next : first;
}

static void take_seal(struct caller *c, struct request *r, const struct request_result *answer)
{
    struct drops *x = container_of(c, struct drops, caller);
    struct seal seal;
    (void)r;
    if (answer->kind == ANSWER_ROWS && seal_get(answer->rows, &seal) == OK && seal_is_settled(seal))
        x->stage = SETTLED;
    else
        end_attempt(x, false);
}

static void begin_seal(struct drops *x)
{
    static const struct caller_calls calls = {
        .answer = take_seal, .released = caller_ignore, .end = caller_ignore};
    struct execute_host *h = &x->shard->host;
    if (h->coord.view->changes.time_is_unsure) {
        end_attempt(x, false);
        return;
    }
    x->table_id = next_table(x)->id;
    x->stage = SEALING;
    caller_open(&x->caller, h, &calls, "127.0.0.1", 0);
    caller_set_server(&x->caller, "dynamodb-drop");
    execute_seal(request_new(&x->caller, 0),
                 &(struct seal_request){TOKEN_MIN, TOKEN_MAX, x->table_id, h->now.wall.us});
}

/* --- Dropping --------------------------------------------------------------------------------- */

static void take_drop(struct sender *sender, struct message *m)
{
    end_attempt(container_of(sender, struct drops, sender), m->err == OK);
}

static void begin_drop(struct drops *x)
{
    const struct table *t = schema_table_by_id(x->shard->host.schema, &x->table_id);
    if (t == NULL) {
        end_attempt(x, true);
        return;
    }
    arena_reset(&x->arena);
    struct buf text = buf_in(&x->arena);
    buf_put_str(&text, "DROP TABLE ");
    buf_put_quoted(&text, '"', t->keyspace);
    buf_u8(&text, '.');
    buf_put_quoted(&text, '"', t->name);
    x->stage = DROPPING;
    x->change = shard_own_change(x->shard, &x->sender, &x->arena);
    x->change.text = buf_bytes(&text);
    x->change.basis = items_basis_of(t, &x->arena);
    x->change.finishes_drop = true;
    message_push(&x->shard->out, &x->change.head);
}

/* --- The part --------------------------------------------------------------------------------- */

static bool is_idle(const struct part *p)
{
    return of_part(p)->stage != SEALING && of_part(p)->stage != DROPPING;
}

static struct mono_us deadline(const struct part *p)
{
    const struct drops *x = of_part(p);
    if (!is_idle(p) || x->shard->is_drained)
        return MONO_NEVER;
    return x->stage == SETTLED ? x->shard->host.now.mono : x->due;
}

static void close_caller(struct drops *x)
{
    if (x->caller.host)
        caller_close(&x->caller);
    x->caller = (struct caller){0};
}

static void tick(struct part *p)
{
    struct drops *x = of_part(p);
    if (is_idle(p))
        close_caller(x);
    if (deadline(p).us > x->shard->host.now.mono.us)
        return;
    if (x->stage == SETTLED)
        begin_drop(x);
    else
        begin_seal(x);
}

static void free_part(struct part *p)
{
    struct drops *x = of_part(p);
    close_caller(x);
    arena_free(&x->arena);
    free(x);
}

void item_drops_new(struct shard *s)
{
    static const struct part_calls calls = {.view_changed = view_changed,
                                            .tick = tick,
                                            .deadline = deadline,
                                            .is_idle = is_idle,
                                            .free = free_part};
    struct drops *x = xcalloc(1, sizeof *x);
    x->part.calls = &calls;
    x->shard = s;
    x->due = MONO_NEVER;
    x->sender.reply = take_drop;
    arena_init(&x->arena, 0);
    shard_add_part(s, &x->part);
    view_changed(&x->part);
}
