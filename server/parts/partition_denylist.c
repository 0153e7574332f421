/* See partition_denylist.h. A list that is read takes the place of the one before as a whole. What
 * cannot be read leaves it as it is. */
#include "server/parts/partition_denylist.h"

#include "cql/data/mutation.h"
#include "cql/types/type.h"
#include "server/execute/denylist.h"
#include "server/shard/admin_call.h"
#include "server/shard/shard.h"

#include <stdlib.h>

enum { ROWS_A_CHUNK = 1000, WAIT_US = 10 * 1000 * 1000, SAY_AGAIN_US = 60 * 1000 * 1000 };

struct partition_denylist {
    struct part part;
    struct sender sender;
    struct shard *shard;
    struct denylist_options o;
    bool was_read;
    struct mono_us due, say_again;
    struct message_queue asked;   /* who wants it read now: not by the read under way */
    struct message_queue waiting; /* for the one under way */
    /* The read, while there is one. */
    struct coord_read *read;
    struct view *view; /* keeps the table */
    const struct table *table;
    struct read_command command;
    struct arena arena;
    struct denylist *made;
    struct bytes pk;   /* the partition that rows came of last: a table's */
    uint32_t of_table; /* keys of it */
    uint32_t keys;
    bool has_too_many;
    bool is_decided;
    struct gather shared; /* the list, with the shards */
};

static void say(struct partition_denylist *d, struct buf *text)
{
    struct buf line = {0};
    buf_put_str(&line, "partition deny list: ");
    buf_put_bytes(&line, buf_bytes(text));
    buf_free(text);
    shard_say(d->shard, true, &line);
}

/* --- The rows --------------------------------------------------------------------------------- */

static void tell_too_many(struct partition_denylist *d, const struct bytes *names)
{
    struct buf text = {0};
    bool of_all = d->keys == d->o.keys_max;
    if (d->has_too_many)
        return;
    d->has_too_many = true;
    buf_printf(&text, "%.*s.%.*s has more keys than %s allows (%u): the excess keys are not denied",
               BYTES_FMT(names[0]), BYTES_FMT(names[1]),
               of_all ? "denylist_max_keys_total" : "denylist_max_keys_per_table",
               of_all ? d->o.keys_max : d->o.table_keys_max);
    say(d, &text);
}

/* The table has a partition for each table, and a row for each key. */
static err_t take_row(struct partition_denylist *d, struct bytes pk, struct cur ck)
{
    const struct column *column = &d->table->columns[d->table->pk_count];
    struct bytes names[2], key;
    if (!pk_decode(pk, 2, names))
        return ERR_CORRUPT;
    if (!bytes_equal(pk, d->pk)) {
        d->pk = arena_dup(&d->arena, pk);
        d->of_table = 0;
    }
    if (d->keys == d->o.keys_max || d->of_table == d->o.table_keys_max) {
        tell_too_many(d, names);
        return OK;
    }
    TRY(type_key_decode(column->type, column->desc, &ck, &d->arena, &key));
    denylist_add(d->made, names[0], names[1], key);
    d->keys++;
    d->of_table++;
    return OK;
}

static err_t consume(void *ctx, struct bytes result, bool more, bool *want_more)
{
    struct result_ops it = result_ops(result);
    (void)more;
    (void)want_more;
    while (result_next_row(&it))
        TRY(take_row(ctx, it.pk, cur_of(it.op.ck)));
    return it.err;
}

static uint32_t rows_wanted(void *ctx)
{
    (void)ctx;
    return ROWS_A_CHUNK;
}

/* --- What becomes of them --------------------------------------------------------------------- */

static void answer(struct partition_denylist *d, err_t err, struct bytes why)
{
    for (struct message *m; (m = message_pop(&d->waiting));) {
        struct message_admin *x = container_of(m, struct message_admin, head);
        if (err == OK)
            x->result = json_pack("{s:i}", "keys", (int)d->keys);
        else
            fail_set(&x->fail, err, "%.*s", BYTES_FMT(why));
        message_reply(&d->shard->out, m, err);
    }
}

/* All shards look at one list. An empty one would cost each request a look at nothing. */
static void share(struct partition_denylist *d)
{
    struct message_denylist m = {
        .head = {.sender = &d->sender, .from = d->shard->id, .verb = VERB_DENYLIST},
        .list = d->keys ? d->made : NULL};
    denylist_settle(d->made);
    gather_ask(&d->shared, &m.head, sizeof m, NULL, d->shard->node->topology.shards,
               &d->shard->out);
    for (uint32_t i = 0; m.list && i < d->shared.count; i++)
        denylist_ref(m.list);
}

/* fail has what is known of the reason. */
static void read_failed(struct partition_denylist *d, err_t err, struct fail *fail)
{
    struct now now = d->shard->host.now;
    struct bytes why = fail->message.p ? fail->message : bytes_str(err_name(err));
    answer(d, err, why);
    d->due.us = now.mono.us + (d->was_read ? d->o.refresh_us : d->o.retry_us);
    if (d->shard->is_drained || now.mono.us < d->say_again.us)
        return;
    struct buf text = {0};
    d->say_again.us = now.mono.us + SAY_AGAIN_US;
    buf_printf(&text, "it could not be read, %s: %.*s",
               d->was_read ? "the previous list stays in effect" : "no partition is denied yet",
               BYTES_FMT(why));
    say(d, &text);
}

static void decided(struct partition_denylist *d)
{
    struct fail fail = {.arena = &d->arena};
    err_t err = coord_read_err(d->read, &fail);
    d->is_decided = true;
    if (err != OK) {
        read_failed(d, err, &fail);
        return;
    }
    d->was_read = true;
    d->due.us = d->shard->host.now.mono.us + d->o.refresh_us;
    share(d);
}

static void end_read(struct partition_denylist *d)
{
    if (d->read)
        coord_read_end(d->read);
    d->read = NULL;
    denylist_unref(d->made);
    d->made = NULL;
    view_unref(d->view);
    d->view = NULL;
}

static void moved(struct partition_denylist *d, enum coord_progress progress)
{
    if (progress != COORD_WAIT && !d->is_decided)
        decided(d);
    if (progress == COORD_ENDED)
        end_read(d);
}

static void begin_read(struct partition_denylist *d)
{
    static const struct read_position start;
    struct shard *s = d->shard;
    struct fail fail = {.arena = &d->arena};
    arena_reset(&d->arena);
    d->waiting = d->asked;
    d->asked = (struct message_queue){0};
    d->view = view_ref(s->host.coord.view);
    d->table = schema_table(d->view->schema, bytes_str("system_distributed"),
                            bytes_str("partition_denylist"));
    ensure(d->table != NULL); /* every schema has it */
    d->made = denylist_new();
    d->made->reads = d->o.reads;
    d->made->writes = d->o.writes;
    d->made->ranges = d->o.ranges;
    d->pk = BYTES_NULL;
    d->keys = d->of_table = 0;
    d->is_decided = d->has_too_many = false;
    d->command = read_command_of_table(d->table, wall_s(s->host.now.wall));
    d->command.partition_limit = d->o.table_keys_max + 1;
    err_t err = coord_read_check(&s->host.coord, d->o.cl, d->table, &fail);
    if (err != OK) {
        read_failed(d, err, &fail);
        end_read(d);
        return;
    }
    struct coord_read_options o = {
        .env = &s->host.coord,
        .cl = d->o.cl,
        .command = &d->command,
        .position = &start,
        .sink = {.ctx = d, .consume = consume, .rows_wanted = rows_wanted},
        .deadline = {s->host.now.mono.us + WAIT_US},
        .arena = &d->arena,
        .sender = &d->sender,
        .spares = &s->host.spares};
    d->read = coord_read_start(&o, &s->out);
    moved(d, coord_read_progress(d->read));
}

/* --- A part of the shard ---------------------------------------------------------------------- */

static struct partition_denylist *of_part(const struct part *p)
{
    return container_of(p, struct partition_denylist, part);
}

static void reply(struct sender *sender, struct message *m)
{
    struct partition_denylist *d = container_of(sender, struct partition_denylist, sender);
    if (m->verb != VERB_DENYLIST)
        moved(d, coord_read_reply(d->read, m, &d->shard->out));
    else if (gather_reply(&d->shared))
        answer(d, OK, BYTES_NULL);
}

static bool admin(struct part *p, struct message_admin *m)
{
    struct partition_denylist *d = of_part(p);
    if (m->call != ADMIN_DENYLIST_LOAD)
        return false;
    if (d->o.enabled && !d->shard->is_drained) {
        message_push(&d->asked, &m->head);
        return true;
    }
    err_t err = d->shard->is_drained ? ERR_CANCELLED : ERR_INVALID;
    fail_set(&m->fail, err, "partition_denylist_enabled is false");
    message_reply(&d->shard->out, &m->head, err);
    return true;
}

static void tick(struct part *p)
{
    struct partition_denylist *d = of_part(p);
    struct mono_us now = d->shard->host.now.mono;
    if (d->read && coord_read_deadline(d->read).us <= now.us)
        moved(d, coord_read_tick(d->read, &d->shard->out));
    if (d->o.enabled && !d->shard->is_drained && d->view == NULL && d->shared.missing == 0 &&
        (d->due.us <= now.us || d->asked.head))
        begin_read(d);
}

static void drain(struct part *p)
{
    struct partition_denylist *d = of_part(p);
    answer(d, ERR_CANCELLED, bytes_str("the node is stopping"));
    d->waiting = d->asked;
    d->asked = (struct message_queue){0};
    answer(d, ERR_CANCELLED, bytes_str("the node is stopping"));
    if (d->read == NULL)
        return;
    coord_read_cancel(d->read);
    moved(d, coord_read_progress(d->read));
}

static bool is_idle(const struct part *p)
{
    const struct partition_denylist *d = of_part(p);
    return d->view == NULL && d->shared.missing == 0;
}

static void free_part(struct part *p)
{
    struct partition_denylist *d = of_part(p);
    arena_free(&d->arena);
    gather_free(&d->shared);
    free(d);
}

static const struct part_calls calls = {
    .admin = admin,
    .tick = tick,
    .drain = drain,
    .is_idle = is_idle,
    .free = free_part,
};

void partition_denylist_new(struct shard *s, const struct denylist_options *o)
{
    struct partition_denylist *d = xcalloc(1, sizeof *d);
    d->part.calls = &calls;
    d->sender.reply = reply;
    d->shard = s;
    d->o = *o;
    arena_init(&d->arena, 0);
    shard_add_part(s, &d->part);
}
