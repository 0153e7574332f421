/* Facts of repairs as rows: see record.h. */
#include "repair/record.h"

#include "cql/base/map.h"

#include <stdlib.h>

/* There may be very many of all tables together: who looks for some goes over one table's. */
struct table_facts {
    struct uuid table_id;
    struct repair_fact *facts;
    size_t count, cap;
};

struct repair_records {
    struct map tables; /* by id: struct table_facts, none without a fact */
    int64_t last_us;   /* timestamps of what is written ascend, whatever the clock does */
};

struct repair_records *repair_records_new(void)
{
    struct repair_records *r = xcalloc(1, sizeof *r);
    return r;
}

static void table_free(struct table_facts *t)
{
    free(t->facts);
    free(t);
}

void repair_records_free(struct repair_records *r)
{
    struct map_slot *slot;
    if (r == NULL)
        return;
    for (size_t i = 0; (slot = map_next(&r->tables, &i));)
        table_free(slot->value);
    map_free(&r->tables);
    free(r);
}

const struct table *repair_records_table(const struct schema *s)
{
    return schema_table(s, bytes_str("system"), bytes_str("repaired_ranges"));
}

static struct table_facts *table_of(const struct repair_records *r, const struct uuid *id)
{
    return map_get(&r->tables, bytes_of(id->b, sizeof id->b));
}

static void add(struct repair_records *r, const struct repair_fact *f)
{
    struct table_facts *t = table_of(r, &f->table_id);
    if (t == NULL) {
        t = xcalloc(1, sizeof *t);
        t->table_id = f->table_id;
        map_put(&r->tables, bytes_of(t->table_id.b, sizeof t->table_id.b), t);
    }
    if (t->count == t->cap) {
        t->cap = t->cap ? 2 * t->cap : 4;
        t->facts = xrealloc(t->facts, t->cap * sizeof *t->facts);
    }
    t->facts[t->count++] = *f;
}

/* --- Rows ------------------------------------------------------------------------------------- */

static uint32_t column_id(const struct table *t, const char *name)
{
    const struct column *c = table_column(t, bytes_str(name));
    ensure(c != NULL);
    return c->id;
}

static struct bytes number_bytes(uint8_t *out, int64_t n)
{
    store_be64(out, (uint64_t)n);
    return bytes_of(out, 8);
}

static void key_of(const struct table *t, const struct repair_fact *f, struct buf *out)
{
    uint8_t b[8];
    type_key_encode(table_ck(t, 0)->type, number_bytes(b, f->after.value), false, out);
    type_key_encode(table_ck(t, 1)->type, number_bytes(b, f->to.value), false, out);
}

/* Columns are in the order of their names, and so of their ids. */
static void body_of(const struct table *t, const struct repair_fact *f, int64_t timestamp,
                    struct buf *out)
{
    uint8_t finished[8], frozen[8], incarnation[8];
    struct {
        const char *name;
        struct bytes value;
    } cells[] = {{"finished_s", number_bytes(finished, f->finished_s)},
                 {"frozen_s", number_bytes(frozen, f->frozen_s)},
                 {"incarnation", number_bytes(incarnation, (int64_t)f->incarnation)},
                 {"session", bytes_of(f->session.b, sizeof f->session.b)}};
    struct row_builder b;
    row_begin(&b, out, timestamp, LIVENESS_NONE, DELETION_NONE);
    for (size_t i = 0; i < sizeof cells / sizeof *cells; i++)
        row_put_cell(&b, &(struct cell){.column_id = column_id(t, cells[i].name),
                                        .timestamp = timestamp,
                                        .local_deletion_s = LOCAL_DELETION_NEVER,
                                        .value = cells[i].value});
}

static bool number_of(struct bytes v, int64_t *out)
{
    if (v.n == 8)
        *out = (int64_t)load_be64(v.p);
    return v.n == 8;
}

static err_t key_decode(const struct table *t, struct bytes ck, struct repair_fact *f)
{
    struct arena a;
    struct cur c = cur_of(ck);
    struct bytes after, to;
    arena_init(&a, 0);
    err_t err = type_key_decode(table_ck(t, 0)->type, false, &c, &a, &after);
    if (err == OK)
        err = type_key_decode(table_ck(t, 1)->type, false, &c, &a, &to);
    if (err == OK &&
        (!number_of(after, &f->after.value) || !number_of(to, &f->to.value) || !cur_at_end(&c)))
        err = ERR_CORRUPT;
    arena_free(&a);
    return err;
}

static err_t load_row(struct repair_records *r, const struct table *t, struct bytes pk,
                      const struct op *op)
{
    struct repair_fact f = {.frozen_s = INT64_MIN};
    struct row row;
    int64_t incarnation = 0;
    if (pk.n != sizeof f.table_id)
        return ERR_CORRUPT;
    memcpy(f.table_id.b, pk.p, pk.n);
    TRY(key_decode(t, op->ck, &f));
    TRY(row_decode(op->body, &row));
    struct cell_iter it = row_cells(&row);
    struct cell c;
    while (cell_next(&it, &c)) {
        bool ok = true;
        if (c.timestamp > r->last_us)
            r->last_us = c.timestamp;
        if (c.flags & (CELL_TOMBSTONE | CELL_COMPLEX_DELETION))
            continue;
        if (c.column_id == column_id(t, "finished_s"))
            ok = number_of(c.value, &f.finished_s);
        else if (c.column_id == column_id(t, "frozen_s"))
            ok = number_of(c.value, &f.frozen_s);
        else if (c.column_id == column_id(t, "incarnation"))
            ok = number_of(c.value, &incarnation);
        else if (c.column_id == column_id(t, "session") && c.value.n == sizeof f.session.b)
            memcpy(f.session.b, c.value.p, sizeof f.session.b);
        if (!ok)
            return ERR_CORRUPT;
    }
    f.incarnation = (uint64_t)incarnation;
    if (it.cur.bad || f.after.value >= f.to.value)
        return ERR_CORRUPT;
    if (f.frozen_s != INT64_MIN)
        add(r, &f);
    return OK;
}

err_t repair_records_load(struct repair_records *r, const struct table *records,
                          struct bytes result)
{
    struct result_ops it = result_ops(result);
    while (result_next_row(&it))
        TRY(load_row(r, records, it.pk, &it.op));
    return it.err;
}

/* --- Changes ---------------------------------------------------------------------------------- */

/* A row of the mutation under way. */
struct change {
    struct buf ck;
    const struct repair_fact *put; /* NULL: it goes */
};

struct changes {
    struct change *items;
    size_t count, cap;
};

static void change(struct changes *c, const struct table *t, const struct repair_fact *f, bool put)
{
    if (c->count == c->cap) {
        c->cap = c->cap ? 2 * c->cap : 8;
        c->items = xrealloc(c->items, c->cap * sizeof *c->items);
    }
    struct change *x = &c->items[c->count++];
    *x = (struct change){.put = put ? f : NULL};
    key_of(t, f, &x->ck);
}

static int change_order(const void *a, const void *b)
{
    return bytes_compare(buf_bytes(&((const struct change *)a)->ck),
                         buf_bytes(&((const struct change *)b)->ck));
}

static struct wall_us tick(struct repair_records *r, struct wall_us now)
{
    r->last_us = now.us > r->last_us ? now.us : r->last_us + 1;
    return (struct wall_us){r->last_us};
}

static bool holds(const struct repair_fact *a, const struct repair_fact *b)
{
    return a->after.value <= b->after.value && b->to.value <= a->to.value &&
           b->frozen_s <= a->frozen_s && a->incarnation == b->incarnation;
}

static bool same_range(const struct repair_fact *a, const struct repair_fact *b)
{
    return a->after.value == b->after.value && a->to.value == b->to.value;
}

/* Takes out what fact makes superfluous, and the earliest where there are too many. */
static void make_room(struct table_facts *f, const struct table *t, const struct repair_fact *fact,
                      struct changes *out)
{
    size_t kept = 0, earliest = 0;
    for (size_t i = 0; i < f->count; i++) {
        const struct repair_fact *x = &f->facts[i];
        if (holds(fact, x) || same_range(fact, x)) {
            if (!same_range(fact, x))
                change(out, t, x, false);
            continue;
        }
        f->facts[kept] = *x;
        if (x->frozen_s < f->facts[earliest].frozen_s)
            earliest = kept;
        kept++;
    }
    f->count = kept;
    if (kept >= REPAIR_FACTS_MAX) {
        change(out, t, &f->facts[earliest], false);
        f->facts[earliest] = f->facts[--f->count];
    }
}

void repair_records_put(struct repair_records *r, const struct table *records,
                        const struct repair_fact *fact, struct wall_us now, struct buf *mutation)
{
    struct table_facts *known = table_of(r, &fact->table_id);
    for (size_t i = 0; known && i < known->count; i++)
        if (holds(&known->facts[i], fact) && !holds(fact, &known->facts[i]))
            return;
    struct changes all = {0};
    struct wall_us at = tick(r, now);
    if (known)
        make_room(known, records, fact, &all);
    change(&all, records, fact, true);
    qsort(all.items, all.count, sizeof *all.items, change_order);
    mutation_begin(mutation, records, now, bytes_of(fact->table_id.b, sizeof fact->table_id.b));
    struct buf body = {0};
    for (size_t i = 0; i < all.count; i++) {
        struct row_builder b;
        body.n = 0;
        if (all.items[i].put)
            body_of(records, fact, at.us, &body);
        else
            row_begin(&b, &body, at.us, LIVENESS_NONE, (struct deletion){at.us, wall_s(now)});
        op_put_row(mutation, buf_bytes(&all.items[i].ck), buf_bytes(&body));
        buf_free(&all.items[i].ck);
    }
    buf_free(&body);
    free(all.items);
    add(r, fact);
}

static bool are_of(const struct table_facts *f, const struct table *t)
{
    for (size_t i = 0; t && i < f->count; i++)
        if (f->facts[i].incarnation != t->incarnation)
            return false;
    return t != NULL;
}

bool repair_records_forget(struct repair_records *r, const struct table *records,
                           const struct schema *s, struct wall_us now, struct buf *mutation)
{
    struct map_slot *slot;
    size_t i = 0;
    while ((slot = map_next(&r->tables, &i))) {
        struct table_facts *f = slot->value;
        if (are_of(f, schema_table_by_id(s, &f->table_id)) ||
            horizon_is_of_keyspace(s, &f->table_id))
            continue;
        /* All of the table go: what was recorded of a later incarnation, which can hardly be, is
         * recorded again by its next repair. */
        mutation_begin(mutation, records, now, bytes_of(f->table_id.b, sizeof f->table_id.b));
        op_put_partition_deletion(mutation, (struct deletion){tick(r, now).us, wall_s(now)});
        map_del(&r->tables, bytes_of(f->table_id.b, sizeof f->table_id.b));
        table_free(f);
        return true;
    }
    return false;
}

void repair_records_teach(const struct repair_records *r, const struct schema *s,
                          struct horizons *h)
{
    struct map_slot *slot;
    for (size_t i = 0; (slot = map_next(&r->tables, &i));) {
        const struct table_facts *f = slot->value;
        const struct table *t = schema_table_by_id(s, &f->table_id);
        bool is_of_keyspace = horizon_is_of_keyspace(s, &f->table_id);
        for (size_t k = 0; k < f->count; k++)
            if (t ? f->facts[k].incarnation == t->incarnation : is_of_keyspace)
                horizons_repaired(h, &f->table_id, f->facts[k].after, f->facts[k].to,
                                  f->facts[k].frozen_s);
    }
    horizons_forget(h, s);
}

const struct repair_fact *repair_records_next(const struct repair_records *r,
                                              const struct uuid *table_id, size_t *i)
{
    struct map_slot *slot;
    size_t left = *i;
    for (size_t k = 0; (slot = map_next(&r->tables, &k));) {
        const struct table_facts *f = slot->value;
        if (table_id && !uuid_equal(&f->table_id, table_id))
            continue;
        if (left < f->count) {
            ++*i;
            return &f->facts[left];
        }
        left -= f->count;
    }
    return NULL;
}
