/* Writes that lost to something newer: one replica has said so with its answer. They are counted by
 * table, once a request; the client is warned, once a second and connection; and of tables WITH
 * lost_writes = 'log' the last ones are kept for system_views.lost_writes. Whoever says the
 * timestamp in the statement may mean it (a backfill), and is only counted. */
#include "cql/types/ops.h"
#include "cql/types/value.h"
#include "server/execute/execute_priv.h"

#include <stdlib.h>

enum { KEPT = 256, WARN_US = 1000 * 1000, LATE_US = 1000 * 1000 };

struct kept_loss {
    struct arena arena;
    struct lost_write told;
};
struct loss_log {
    struct kept_loss items[KEPT];
    uint32_t first, count;
};

/* --- Texts ------------------------------------------------------------------------------------ */

static void put_value(const struct type *t, struct bytes v, struct arena *a, struct buf *out)
{
    struct fail ignored = {.arena = a};
    bool whole = v.n < LOSS_VALUE_BYTES_MAX && type_validate(t, v, &ignored) == OK;
    if (v.n > LOSS_VALUE_BYTES_MAX)
        v.n = LOSS_VALUE_BYTES_MAX;
    type_to_literal(whole ? t : type_native(TYPE_BLOB), v, out);
}

/* "note = 'x', n = 3": the cells of a body, of those columns only that `like` has too, unless it is
 * empty. */
static void put_cells(const struct table *t, struct bytes body, struct bytes like, struct arena *a,
                      struct buf *out)
{
    struct row row, other;
    struct cell cell, wanted;
    if (row_decode(body, &row) != OK || (like.n && row_decode(like, &other) != OK))
        return;
    for (struct cell_iter it = row_cells(&row); cell_next(&it, &cell);) {
        const struct column *c = table_column_by_id(t, cell.column_id);
        bool found = like.n == 0;
        for (struct cell_iter o = row_cells(&other); !found && cell_next(&o, &wanted);)
            found = wanted.column_id == cell.column_id;
        if (c == NULL || !found || (cell.flags & CELL_COMPLEX_DELETION))
            continue;
        buf_printf(out, "%s%.*s%s = ", out->n ? ", " : "", BYTES_FMT(c->name),
                   cell.flags & CELL_HAS_PATH ? "[]" : "");
        if (cell.flags & CELL_TOMBSTONE)
            buf_put_str(out, "null");
        else if (cell.flags & CELL_HAS_PATH)
            put_value(type_native(TYPE_BLOB), cell.value, a, out);
        else
            put_value(c->type, cell.value, a, out);
        if (out->n > LOSS_VALUE_BYTES_MAX)
            return;
    }
}

/* The first row that the mutation writes; null if it has none. */
static struct bytes first_row(const struct mutation *m, struct bytes *ck)
{
    struct cur c = cur_of(m->ops);
    struct op op;
    *ck = bytes_str("");
    while (!cur_at_end(&c) && op_next(&c, &op) == OK && op.kind != OP_END)
        if (op.kind == OP_ROW || op.kind == OP_STATIC_ROW) {
            *ck = op.kind == OP_ROW ? op.ck : *ck;
            return op.body;
        }
    return BYTES_NULL;
}

static void put_key(const struct table *t, const struct mutation *m, struct bytes ck,
                    struct arena *a, struct buf *out)
{
    struct bytes *parts = arena_array(a, struct bytes, t->pk_count), v;
    if (!pk_decode(m->pk, t->pk_count, parts))
        return;
    for (uint16_t i = 0; i < t->pk_count; i++) {
        buf_put_str(out, i ? ", " : "");
        put_value(table_pk(t, i)->type, parts[i], a, out);
    }
    struct cur c = cur_of(ck);
    for (uint16_t i = 0; i < t->ck_count && !cur_at_end(&c); i++) {
        const struct column *column = table_ck(t, i);
        if (type_key_decode(column->type, column->desc, &c, a, &v) != OK)
            return;
        buf_put_str(out, ", ");
        put_value(column->type, v, a, out);
    }
}

/* The address of the replica that had something newer, without its port. */
static struct bytes node_of(const struct request *r, const struct write_loss *loss, struct arena *a)
{
    const struct view *v = r->host->coord.view;
    const struct member *m = loss->member ? view_member(v, loss->member) : view_self(v);
    char text[ADDRESS_TEXT_MAX];
    if (m == NULL)
        return bytes_str("this node");
    address_format(m->native, text);
    char *port = strrchr(text, ':');
    return arena_dup(a, bytes_of(text, port ? (size_t)(port - text) : strlen(text)));
}

/* --- Warnings --------------------------------------------------------------------------------- */

static struct bytes duration(int64_t us, struct arena *a)
{
    return us < 1000       ? arena_printf(a, "%lld us", (long long)us)
           : us < 10000000 ? arena_printf(a, "%lld ms", (long long)us / 1000)
                           : arena_printf(a, "%lld s", (long long)us / 1000000);
}

static void warn(struct request *r, const struct table *t, const struct write_loss *loss)
{
    struct caller *s = r->caller;
    struct arena *a = &r->arena;
    int64_t now_us = r->host->now.mono.us;
    if (r->answered || s == NULL)
        return;
    /* The greater value wins a tie: so the warning would compare the stored one with a guess. */
    if (loss->row.reason == LOSS_TIE && authorize_masks_table(r, t))
        return;
    if (s->loss_told.us && now_us - s->loss_told.us < WARN_US) {
        s->losses_untold++;
        return;
    }
    struct buf text = buf_in(a);
    buf_printf(&text, "This write lost: %s has ", arena_cstr(a, node_of(r, loss, a)));
    if (loss->row.reason == LOSS_TIE)
        buf_printf(&text, "another value of %.*s.%.*s with the same timestamp, which wins",
                   BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
    else
        buf_printf(&text, "a %s of %.*s.%.*s that is %s newer",
                   loss->row.reason == LOSS_DELETED ? "deletion" : "value", BYTES_FMT(t->keyspace),
                   BYTES_FMT(t->name),
                   arena_cstr(a, duration(loss->row.met_us - loss->row.own_us, a)));
    if (s->losses_untold)
        buf_printf(&text, ", and %u more", s->losses_untold);
    value_put(&r->warnings, buf_bytes(&text));
    s->losses_untold = 0;
    s->loss_told = r->host->now.mono;
}

/* --- The log ---------------------------------------------------------------------------------- */

static void keep(struct request *r, const struct table *t, const struct mutation *m,
                 const struct write_loss *loss)
{
    struct execute_host *h = r->host;
    if (h->losses == NULL)
        h->losses = xcalloc(1, sizeof *h->losses);
    struct loss_log *log = h->losses;
    struct kept_loss *x = &log->items[(log->first + log->count) % KEPT];
    if (log->count == KEPT)
        log->first = (log->first + 1) % KEPT;
    else
        log->count++;
    arena_free(&x->arena);
    arena_init(&x->arena, 1024);
    struct arena *a = &x->arena;
    struct bytes ck, own = first_row(m, &ck), won = bytes_of(loss->won, loss->won_bytes);
    struct buf key = buf_in(a), lost_value = buf_in(a), won_value = buf_in(a);
    put_key(t, m, ck, a, &key);
    put_cells(t, own, won, a, &lost_value);
    put_cells(t, won, BYTES_NULL, a, &won_value);
    static const char *const reasons[] = {[LOSS_NEWER] = "newer value",
                                          [LOSS_TIE] = "same timestamp",
                                          [LOSS_DELETED] = "deleted later"};
    x->told = (struct lost_write){
        .number = ++h->losses_logged,
        .at = h->now.wall,
        .keyspace = arena_dup(a, t->keyspace),
        .table = arena_dup(a, t->name),
        .key = buf_bytes(&key),
        .lost_value = buf_bytes(&lost_value),
        .won_value = buf_bytes(&won_value),
        .lost_us = loss->row.own_us,
        .won_us = loss->row.met_us,
        .reason = reasons[loss->row.reason],
        .node = node_of(r, loss, a),
        .client =
            r->caller ? arena_printf(a, "%s:%u", r->caller->address, r->caller->port) : BYTES_NULL,
        .driver = r->caller ? arena_printf(a, "%.*s %.*s", BYTES_FMT(r->caller->driver_name),
                                           BYTES_FMT(r->caller->driver_version))
                            : BYTES_NULL,
    };
}

void execute_list_lost(struct execute_host *h,
                       void (*row)(void *ctx, const struct lost_write *lost), void *ctx)
{
    for (uint32_t i = 0; h->losses && i < h->losses->count; i++)
        row(ctx, &h->losses->items[(h->losses->first + i) % KEPT].told);
}

void loss_log_free(struct execute_host *h)
{
    for (uint32_t i = 0; h->losses && i < KEPT; i++)
        arena_free(&h->losses->items[i].arena);
    free(h->losses);
    h->losses = NULL;
}

/* --- One that came ---------------------------------------------------------------------------- */

static void take_loss(struct request *r, const struct write_loss *loss)
{
    struct execute_host *h = r->host;
    struct mutation m;
    const struct table *t = mutation_decode(loss->mutation, &m) == OK
                                ? schema_table_by_id(h->schema, &m.table_id)
                                : NULL;
    if (t == NULL || r->has_lost)
        return;
    r->has_lost = true;
    struct table_metrics *counts = table_metrics_of(&h->coord.tables, t->slot);
    if (modify_is_timed(r->modify)) {
        counts->lost_timed++;
        return;
    }
    counts->lost_writes++;
    h->coord.metrics.lost_writes++;
    h->coord.metrics.late_writes += h->now.wall.us - loss->row.own_us > LATE_US;
    if (t->options.lost_writes == LOST_WRITES_LOG)
        keep(r, t, &m, loss);
    if (t->options.lost_writes != LOST_WRITES_COUNT)
        warn(r, t, loss);
}

void loss_take(struct request *r, struct write_loss *loss)
{
    take_loss(r, loss);
    free(loss);
}
