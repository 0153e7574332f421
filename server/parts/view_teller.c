/* See view_teller.h. One write is under way at a time, and one that fails is tried again. What was
 * written is not remembered over a restart: each start writes SUCCESS anew. */
#include "server/parts/view_teller.h"

#include "cql/data/consistency.h"
#include "cql/data/mutation.h"
#include "server/parts/directory_steps.h"
#include "server/parts/own_request.h"

#include <stdlib.h>

enum { ASK_US_MIN = 10 * 1000, ASK_US_MAX = 1000 * 1000, RETRY_US = 1000 * 1000 };

enum status { STATUS_NONE, STATUS_STARTED, STATUS_SUCCESS };

/* Of a view's name. */
struct status_row {
    struct list link;
    struct buf pk;
    struct uuid view_id;
    enum status is, told;
    bool is_asked; /* the question under way is about it */
    bool is_seen;  /* while the schema is gone through */
};

struct view_teller {
    struct part part;
    struct sender sender;
    struct shard *shard;
    struct schema *schema; /* a reference: what the rows are of */
    struct list rows;
    struct mono_us due;  /* of the next tick that has something to do */
    struct gather asked; /* the shards, whether they have the entries */
    bool is_built;
    int64_t ask_us;
    struct mono_us ask_due;
    /* The write. */
    struct status_row *writing; /* NULL: there is none */
    enum status written;
    struct own_request request;
    struct mono_us write_due;
};

/* --- Which views there are -------------------------------------------------------------------- */

static struct status_row *row_of(struct view_teller *t, const struct mview *v)
{
    struct buf pk = {0};
    pk_encode(&pk, (struct bytes[]){v->keyspace, v->name}, 2);
    list_for_each(it, &t->rows)
    {
        struct status_row *row = container_of(it, struct status_row, link);
        if (bytes_equal(buf_bytes(&row->pk), buf_bytes(&pk))) {
            buf_free(&pk);
            return row;
        }
    }
    struct status_row *row = xcalloc(1, sizeof *row);
    row->pk = pk;
    /* A view that is there at the start has its row: SUCCESS is not taken back meanwhile. */
    row->told = t->schema ? STATUS_NONE : STATUS_STARTED;
    list_push_back(&t->rows, &row->link);
    return row;
}

static void row_free(struct status_row *row)
{
    list_remove(&row->link);
    buf_free(&row->pk);
    free(row);
}

static void see_view(struct view_teller *t, const struct mview *v)
{
    struct status_row *row = row_of(t, v);
    row->is_seen = true;
    if (row->is != STATUS_NONE && uuid_equal(&row->view_id, &v->id))
        return;
    row->view_id = v->id;
    row->is = STATUS_STARTED;
    row->is_asked = false;
    t->ask_us = ASK_US_MIN;
    t->ask_due.us = 0;
}

static void see_schema(struct view_teller *t, struct schema *s)
{
    const struct keyspace *ks;
    const struct mview *v;
    for (size_t i = 0; s->marks & SCHEMA_HAS_VIEWS && (ks = schema_next_keyspace(s, &i));)
        for (size_t k = 0; (v = schema_next_view(s, ks, &k));)
            see_view(t, v);
    list_for_each_safe(it, tmp, &t->rows)
    {
        struct status_row *row = container_of(it, struct status_row, link);
        if (!row->is_seen)
            row->is = STATUS_NONE;
        row->is_seen = false;
        if (row->is == STATUS_NONE && row->told == STATUS_NONE && row != t->writing)
            row_free(row);
    }
    if (t->schema)
        schema_unref(t->schema);
    t->schema = schema_ref(s);
}

/* --- Whether they are built ------------------------------------------------------------------- */

static void ask_all_shards(struct view_teller *t)
{
    struct shard *s = t->shard;
    list_for_each(it, &t->rows) container_of(it, struct status_row, link)->is_asked = true;
    t->is_built = true;
    struct message_admin question = {.head = {.sender = &t->sender, .from = s->id},
                                     .call = ADMIN_VIEW_BUILT,
                                     .number = s->host.coord.view->epoch};
    admin_gather(&t->asked, question, NULL, s->node->topology.shards, &s->out);
}

static bool lacks_directory(const struct view_teller *t, const struct status_row *row)
{
    struct bytes names[2];
    const struct mview *v = pk_decode(buf_bytes(&row->pk), 2, names)
                                ? schema_view(t->schema, names[0], names[1])
                                : NULL;
    const struct table *base = v ? schema_table_by_id(t->schema, &v->base_id) : NULL;
    const struct index *entries = base ? table_view_entries(base, v->name) : NULL;
    return entries && directory_is_missing(t->shard->host.coord.view, base, entries);
}

static void answered(struct view_teller *t, struct message_admin *m)
{
    t->is_built &= m->head.err == OK;
    if (!gather_reply(&t->asked))
        return;
    list_for_each(it, &t->rows)
    {
        struct status_row *row = container_of(it, struct status_row, link);
        if (t->is_built && row->is_asked && row->is == STATUS_STARTED && !lacks_directory(t, row))
            row->is = STATUS_SUCCESS;
    }
    t->ask_due.us = t->shard->host.now.mono.us + t->ask_us;
    t->ask_us = 2 * t->ask_us < ASK_US_MAX ? 2 * t->ask_us : ASK_US_MAX;
}

/* --- The table -------------------------------------------------------------------------------- */

static struct bytes mutation_of(struct view_teller *t, const struct table *table,
                                const struct status_row *row)
{
    struct execute_host *h = &t->shard->host;
    struct buf ck = buf_in(&t->request.arena), body = buf_in(&t->request.arena),
               m = buf_in(&t->request.arena);
    int64_t us = timestamps_next(&h->timestamps, h->now);
    struct row_builder b;
    type_key_encode(table_ck(table, 0)->type, bytes_of(t->shard->node->host_id.b, 16), false, &ck);
    if (row->is == STATUS_NONE) {
        row_begin(&b, &body, us, LIVENESS_NONE, (struct deletion){us, wall_s(h->now.wall)});
    } else {
        row_begin(&b, &body, us, (struct liveness){us, 0, LOCAL_DELETION_NEVER, NULL},
                  DELETION_NONE);
        row_put_cell(&b, &(struct cell){
                             .column_id = table_column(table, bytes_str("status"))->id,
                             .timestamp = us,
                             .value = bytes_str(row->is == STATUS_SUCCESS ? "SUCCESS" : "STARTED"),
                         });
    }
    mutation_begin(&m, table, h->now.wall, buf_bytes(&row->pk));
    op_put_row(&m, buf_bytes(&ck), buf_bytes(&body));
    return buf_bytes(&m);
}

static void write_ended(struct own_request *r, err_t err)
{
    struct view_teller *t = container_of(r, struct view_teller, request);
    struct status_row *row = t->writing;
    t->writing = NULL;
    t->due.us = 0;
    own_request_reset(r);
    if (err == OK)
        row->told = t->written;
    else
        t->write_due.us = t->shard->host.now.mono.us + RETRY_US;
    if (row->is == STATUS_NONE && row->told == STATUS_NONE)
        row_free(row);
}

static void write_row(struct view_teller *t, struct status_row *row)
{
    t->writing = row;
    t->written = row->is;
    struct coord_mutation *one = arena_new(&t->request.arena, struct coord_mutation);
    one->table = schema_table(t->shard->host.schema, bytes_str("system_distributed"),
                              bytes_str("view_build_status"));
    ensure(one->table != NULL); /* every schema has it */
    one->token = token_of_key(buf_bytes(&row->pk));
    one->bytes = mutation_of(t, one->table, row);
    own_request_write(&t->request,
                      (struct coord_write_options){.cl = CL_ONE, .mutations = one, .count = 1},
                      write_ended);
}

/* --- A part of the shard ---------------------------------------------------------------------- */

static struct view_teller *of_part(const struct part *p)
{
    return container_of(p, struct view_teller, part);
}

/* What is to be done once it is due: *untold is a row to write or NULL, *asks true if the shards
 * are to be asked. */
static void find_work(struct view_teller *t, struct status_row **untold, bool *asks)
{
    *untold = NULL;
    *asks = false;
    if (t->shard->is_drained || list_empty(&t->rows) ||
        view_self(t->shard->host.coord.view) == NULL ||
        t->shard->host.coord.view->changes.time_is_unsure)
        return;
    list_for_each(it, &t->rows)
    {
        struct status_row *row = container_of(it, struct status_row, link);
        if (row->is != row->told && t->writing == NULL && *untold == NULL)
            *untold = row;
        *asks |= row->is == STATUS_STARTED && t->asked.missing == 0;
    }
}

static void tick(struct part *p)
{
    struct view_teller *t = of_part(p);
    struct mono_us now = t->shard->host.now.mono;
    struct status_row *untold;
    bool asks;
    find_work(t, &untold, &asks);
    if (asks && t->ask_due.us <= now.us)
        ask_all_shards(t);
    if (untold && t->write_due.us <= now.us)
        write_row(t, untold);
    find_work(t, &untold, &asks);
    t->due = asks ? t->ask_due : MONO_NEVER;
    if (untold && t->write_due.us < t->due.us)
        t->due = t->write_due;
}

static struct mono_us deadline(const struct part *p)
{
    return of_part(p)->due;
}

static void view_changed(struct part *p)
{
    struct view_teller *t = of_part(p);
    if (t->schema != t->shard->host.schema)
        see_schema(t, t->shard->host.schema);
    tick(p);
}

static void reply(struct sender *sender, struct message *m)
{
    struct view_teller *t = container_of(sender, struct view_teller, sender);
    answered(t, container_of(m, struct message_admin, head));
    tick(&t->part);
}

static void drain(struct part *p)
{
    of_part(p)->due = MONO_NEVER;
}

static bool is_idle(const struct part *p)
{
    return of_part(p)->writing == NULL && of_part(p)->asked.missing == 0;
}

static void free_part(struct part *p)
{
    struct view_teller *t = of_part(p);
    list_for_each_safe(it, tmp, &t->rows) row_free(container_of(it, struct status_row, link));
    schema_unref(t->schema);
    own_request_free(&t->request);
    admin_gather_free(&t->asked);
    free(t);
}

static bool admin(struct part *p, struct message_admin *m)
{
    if (m->call != ADMIN_VIEW_STATUS)
        return false;
    admin_view_status(of_part(p)->shard, m);
    return true;
}

static const struct part_calls calls = {
    .admin = admin,
    .view_changed = view_changed,
    .tick = tick,
    .deadline = deadline,
    .drain = drain,
    .is_idle = is_idle,
    .free = free_part,
};

void view_teller_new(struct shard *s)
{
    struct view_teller *t = xcalloc(1, sizeof *t);
    t->part.calls = &calls;
    t->sender.reply = reply;
    t->shard = s;
    list_init(&t->rows);
    own_request_init(&t->request, s);
    see_schema(t, s->host.schema);
    t->due = list_empty(&t->rows) ? MONO_NEVER : (struct mono_us){0};
    shard_add_part(s, &t->part);
}
