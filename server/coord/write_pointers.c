/* Writes the pointers of a write's mutations into the directories of their views. A write sends its
 * mutations under a view only after the directories of that view have their pointers.
 *
 * The pointers are written by nested writes, called *rounds*. A round is limited in size, and the
 * next one begins when it has reached its level. Nearly every write needs only one. */
#include "server/coord/write_priv.h"

#include "cql/base/order.h"
#include "cql/data/pointers.h"
#include "server/coord/outcome.h"

#include <stdlib.h>

enum { ROUND_ROWS_MAX = 1024, ROUND_BYTES_MAX = 1 << 20 };

struct round {
    struct round *next;
    struct coord_write write;
    struct arena arena; /* the first round uses that of the request instead */
};

struct pointing {
    /* A reference to the schema whose directories are being written; NULL if none are. */
    struct schema *schema;
    /* Directories with lower slots have all pointers of the write. */
    uint32_t done_slots;
    /* Where the next round begins: a mutation, and an offset in its ops. */
    size_t mutation, ops_at;
    struct round *rounds; /* the newest first */
    struct mono_us prefers_until;
    struct fail fail; /* of the last attempt */
};

/* The pointers of one round. */
struct gathered {
    struct arena *arena;
    struct buf items; /* struct placed each */
    size_t rows, bytes;
};
struct placed {
    const struct table *directory;
    struct pointer pointer;
};

static const struct table *base_with_directories(const struct schema *s, const struct table *t)
{
    const struct table *base = schema_live_table(s, &t->id, t->incarnation);
    return base && base->has_directories ? base : NULL;
}

bool pointers_concern(const struct coord_write_options *o)
{
    for (size_t i = 0; i < o->count; i++)
        if (base_with_directories(o->env->view->schema, o->mutations[i].table))
            return true;
    return false;
}

/* --- Deriving them ---------------------------------------------------------------------------- */

static bool lacks_pointer(const struct pointer_options *o, const struct pointing *p,
                          const struct view_directory *d, const struct mutation *m)
{
    return d->slot >= p->done_slots && (o->directory_slot == 0 || o->directory_slot == d->slot) &&
           (!o->is_repeated || pointer_may_be_missing(d, m->created));
}

static err_t gather_row(const struct coord_write_options *o, const struct pointing *p,
                        const struct table *base, const struct mutation *m, const struct op *row,
                        struct gathered *g)
{
    for (size_t i = base->indexes_count; i < base->lists_count; i++) {
        const struct index *view = &base->indexes[i];
        for (uint8_t k = 0; k < view->directories.count; k++) {
            const struct view_directory *d = &view->directories.items[k];
            struct placed x = {.directory = directory_table(p->schema, d)};
            if (x.directory == NULL || !lacks_pointer(&o->pointers, p, d, m))
                continue;
            TRY(pointer_of_row(base, view, m->pk, row, o->env->now.wall, g->arena, &x.pointer));
            if (x.pointer.pk.n == 0)
                continue;
            buf_put(&g->items, &x, sizeof x);
            g->rows++;
            g->bytes += x.pointer.pk.n + x.pointer.ck.n;
        }
    }
    return OK;
}

static err_t gather(const struct coord_write_options *o, struct pointing *p, struct gathered *g)
{
    for (; p->mutation < o->count; p->mutation++, p->ops_at = 0) {
        const struct coord_mutation *of = &o->mutations[p->mutation];
        const struct table *base = base_with_directories(p->schema, of->table);
        struct mutation m;
        struct op op;
        if (base == NULL)
            continue;
        TRY(mutation_decode(of->bytes, &m));
        for (struct cur c = cur_of(bytes_skip(m.ops, p->ops_at)); !cur_at_end(&c);) {
            if (g->rows >= ROUND_ROWS_MAX || g->bytes >= ROUND_BYTES_MAX)
                return OK;
            TRY(op_next(&c, &op));
            if (op.kind == OP_ROW)
                TRY(gather_row(o, p, base, &m, &op, g));
            p->ops_at = (size_t)(c.p - m.ops.p);
        }
    }
    return OK;
}

static int by_partition(const void *pa, const void *pb)
{
    const struct placed *a = pa, *b = pb;
    int order = order_unsigned(a->directory->slot, b->directory->slot);
    return order ? order : bytes_compare(a->pointer.pk, b->pointer.pk);
}

/* Makes one mutation for each partition of a directory. */
static void put_mutations(const struct gathered *g, struct coord_write_options *o)
{
    struct placed *all = (struct placed *)(void *)g->items.p;
    struct coord_mutation *mutations = arena_array(g->arena, struct coord_mutation, g->rows);
    if (g->rows > 1)
        qsort(all, g->rows, sizeof *all, by_partition);
    for (size_t i = 0; i < g->rows;) {
        const struct placed *first = &all[i];
        struct buf b = buf_in(g->arena);
        struct token token =
            mutation_begin(&b, first->directory, o->env->now.wall, first->pointer.pk);
        do
            pointer_put(&b, &all[i++].pointer, g->arena);
        while (i < g->rows && by_partition(first, &all[i]) == 0);
        mutations[o->count++] = (struct coord_mutation){first->directory, token, buf_bytes(&b)};
    }
    o->mutations = mutations;
}

static uint16_t required_level(const struct coord_write_options *o)
{
    return o->cl == CL_ANY && o->pointers.quorum ? CL_ONE : o->cl;
}

static err_t check_replicas(const struct coord_write_options *o, const struct gathered *g,
                            struct fail *fail)
{
    const struct placed *all = (const void *)g->items.p;
    for (size_t i = 0; i < g->rows; i++) {
        struct replicas r;
        replicas_of(o->env, all[i].directory->ks, token_of_key(all[i].pointer.pk), &r);
        r.local_dc = o->local_dc;
        TRY(level_check(required_level(o), &r, replicas_up(&r), true, fail));
    }
    return OK;
}

err_t coord_check_pointers(const struct coord_write_options *o, struct fail *fail)
{
    struct pointing p = {.schema = o->env->view->schema};
    struct arena a;
    err_t err = OK;
    arena_init(&a, 0);
    for (; err == OK && p.mutation < o->count; arena_reset(&a)) {
        struct gathered g = {.arena = &a, .items = buf_in(&a)};
        err = gather(o, &p, &g);
        if (err == OK)
            err = check_replicas(o, &g, fail);
    }
    arena_free(&a);
    return err;
}

/* --- Rounds ----------------------------------------------------------------------------------- */

static uint16_t preferred_level(const struct coord_write_options *o)
{
    bool is_quorum = o->cl == CL_QUORUM || o->cl == CL_LOCAL_QUORUM || o->cl == CL_EACH_QUORUM ||
                     o->cl == CL_ALL;
    return o->pointers.quorum ? o->pointers.quorum : is_quorum ? 0 : CL_LOCAL_QUORUM;
}

/* Frees those rounds of a list that have no message out. */
static void free_ended(struct round **at)
{
    while (*at) {
        struct round *r = *at;
        if (r->write.pending) {
            at = &r->next;
            continue;
        }
        *at = r->next;
        coord_write_end(&r->write);
        arena_free(&r->arena);
    }
}

/* The new round has no spread if no pointers were left. */
static err_t begin_round(struct coord_write *w, struct message_queue *out)
{
    const struct spread *s = w->spread;
    struct pointing *p = s->pointing;
    struct round *r = arena_new(s->o.arena, struct round);
    struct arena *a = p->rounds ? &r->arena : s->o.arena;
    struct gathered g = {.arena = a, .items = buf_in(a)};
    arena_init(&r->arena, 0);
    if (p->rounds) /* the newest may hold the reply that is being handled */
        free_ended(&p->rounds->next);
    r->next = p->rounds;
    p->rounds = r;
    if (gather(&s->o, p, &g) != OK)
        return fail_set(&p->fail, ERR_INVALID, "A row to be written has a malformed key");
    if (g.rows == 0)
        return OK;
    /* The type BATCH would tell the client that the batchlog will complete the write. */
    struct coord_write_options o = {.env = s->o.env,
                                    .cl = required_level(&s->o),
                                    .local_dc = s->o.local_dc,
                                    .type = strcmp(s->o.type, "BATCH") ? s->o.type : "BATCH_LOG",
                                    .deadline = s->o.deadline,
                                    .arena = a,
                                    .sender = s->o.sender,
                                    .role = s->o.role};
    put_mutations(&g, &o);
    TRY(spread_start(&r->write, &o, out, &p->fail));
    coord_write_keep_schema(&r->write, p->schema);
    r->write.spread->preferred_cl = preferred_level(&s->o);
    w->pending += r->write.pending;
    return OK;
}

/* Has the write ticked when its newest round needs that. */
static void plan_tick(struct coord_write *w)
{
    const struct pointing *p = w->spread->pointing;
    const struct coord_write *round = &p->rounds->write;
    w->due = round->due;
    if (round->spread->preferred_cl && (w->due.us == 0 || p->prefers_until.us < w->due.us))
        w->due = p->prefers_until;
}

static err_t end_attempt(struct coord_write *w, err_t err)
{
    struct pointing *p = w->spread->pointing;
    if (err == OK)
        p->done_slots = p->schema->next_slot;
    schema_unref(p->schema);
    p->schema = NULL;
    return err;
}

/* Looks at the newest round, and begins the next one if that has succeeded. */
static err_t go_on(struct coord_write *w, struct message_queue *out)
{
    struct pointing *p = w->spread->pointing;
    err_t err = OK;
    while (err == OK && p->rounds->write.spread) {
        if (coord_write_progress(&p->rounds->write) == COORD_WAIT) {
            plan_tick(w);
            return ERR_BUSY;
        }
        w->due.us = 0;
        err = coord_write_err(&p->rounds->write, &p->fail);
        if (err != OK || p->mutation == w->spread->o.count)
            break;
        err = w->spread->timed_out ? ERR_TIMED_OUT : begin_round(w, out);
    }
    return end_attempt(w, err);
}

err_t pointers_write(struct coord_write *w, struct message_queue *out)
{
    struct spread *s = w->spread;
    struct schema *schema = s->o.env->view->schema;
    if (s->pointing == NULL && !pointers_concern(&s->o))
        return OK;
    if (s->pointing == NULL)
        s->pointing = arena_new(s->o.arena, struct pointing);
    struct pointing *p = s->pointing;
    if (p->schema)
        return ERR_BUSY;
    if (p->done_slots >= schema->next_slot)
        return OK;
    int64_t now_us = s->o.env->now.mono.us;
    p->schema = schema_ref(schema);
    p->mutation = p->ops_at = 0;
    p->prefers_until.us = now_us + (s->o.deadline.us - now_us) / 4;
    p->fail = (struct fail){.arena = s->o.arena};
    err_t err = begin_round(w, out);
    return err == OK ? go_on(w, out) : end_attempt(w, err);
}

err_t pointers_reply(struct coord_write *w, struct spread_write *x, struct message_queue *out)
{
    const struct pointing *p = w->spread->pointing;
    struct coord_write *round = x->write;
    /* A directory that has been dropped or truncated needs the pointer no more. */
    if (x->role == ROLE_REPLICA && x->message.head.err == ERR_NOT_FOUND)
        x->message.head.err = OK;
    w->pending -= round->pending;
    spread_reply(round, &x->message.head, out);
    w->pending += round->pending;
    return p->schema && round == &p->rounds->write ? go_on(w, out) : ERR_BUSY;
}

err_t pointers_tick(struct coord_write *w, struct message_queue *out)
{
    const struct pointing *p = w->spread->pointing;
    struct coord_write *round = &p->rounds->write;
    int64_t now_us = w->spread->o.env->now.mono.us;
    if (p->schema == NULL)
        return ERR_BUSY;
    w->pending -= round->pending;
    if (round->due.us && round->due.us <= now_us)
        coord_write_tick(round, out);
    if (p->prefers_until.us <= now_us)
        spread_drop_preference(round, out);
    w->pending += round->pending;
    return go_on(w, out);
}

bool pointers_are_under_way(const struct spread *s)
{
    return s->pointing && s->pointing->schema;
}

err_t pointers_err(const struct spread *s, struct fail *fail)
{
    struct pointing *p = s->pointing;
    if (p->fail.err == OK) /* the time was up before they were written */
        return outcome_silence(s->o.cl, s->batch.count ? "BATCH_LOG" : s->o.type, fail);
    if (fail) {
        struct arena *arena = fail->arena;
        *fail = p->fail;
        fail->arena = arena;
    }
    return p->fail.err;
}

void pointers_free(struct pointing *p)
{
    free_ended(&p->rounds);
}
