/* Chooses the tasks of the upkeep and runs them (upkeep.h). The two smallest kinds are here too. */
#include "storage/vectors/upkeep_priv.h"

#include "cql/base/give_way.h"
#include "cql/base/heap.h"

enum { RETRY_US = 5 * 1000 * 1000, PIECE_US = 250 };

/* --- Choosing --------------------------------------------------------------------------------- */

typedef struct vector_task *task_of_generation(struct vector_upkeep *u, struct kept_index *x,
                                               struct kept_generation *k);

/* The kinds of task of each lane, the more urgent first. */
static task_of_generation *const kinds[VECTOR_LANES][3] = {
    [LANE_PACK] = {task_pack, task_save_tuning},
    [LANE_MERGE] = {task_merge},
    [LANE_STUDY] = {task_refresh, task_draw, task_measure}};

static struct vector_task *task_of_index(struct vector_upkeep *u, struct kept_index *x,
                                         enum vector_lane lane)
{
    struct vector_task *t = NULL;
    if (x->current == NULL)
        return lane == LANE_PACK ? task_create(u, x) : NULL;
    for (size_t i = 0; t == NULL && i < sizeof *kinds / sizeof **kinds && kinds[lane][i]; i++) {
        t = x->successor ? kinds[lane][i](u, x, x->successor) : NULL;
        t = t ? t : kinds[lane][i](u, x, x->current);
    }
    return t;
}

struct vector_task *vector_task_begin(struct vector_upkeep *u, enum vector_lane lane)
{
    struct lane *l = &u->lanes[lane];
    if (u->now.us < l->retry.us)
        return NULL;
    struct vector_task *t = lane == LANE_MERGE  ? task_remove(u)
                            : lane == LANE_PACK ? task_remove_strays(u)
                                                : NULL;
    for (size_t i = 0; t == NULL && i < u->count; i++)
        t = task_of_index(u, &u->indexes[l->next++ % u->count], lane);
    if (t)
        t->lane = lane;
    else
        l->failure = OK;
    return t;
}

/* --- Running ---------------------------------------------------------------------------------- */

void *task_new(struct vector_upkeep *u, const struct task_calls *calls, size_t bytes,
               const struct kept_index *x, struct generation *g)
{
    struct vector_task *t = xcalloc(1, bytes);
    *t = (struct vector_task){.calls = calls,
                              .upkeep = u,
                              .schema = schema_ref(u->schema),
                              .index = x ? x->index : NULL,
                              .generation = g ? generation_ref(g) : NULL};
    arena_init(&t->arena, 0);
    return t;
}

enum task_need vector_task_next(struct vector_task *t, err_t err)
{
    if (t->generation && t->generation->is_retired)
        err = ERR_CANCELLED;
    enum task_need need = t->calls->next(t, err);
    t->has_begun = true;
    if (need != TASK_HAS_ENDED)
        return need;
    if (t->calls->free)
        t->calls->free(t);
    if (t->generation)
        generation_unref(t->generation);
    schema_unref(t->schema);
    arena_free(&t->arena);
    free(t);
    return need;
}

err_t vector_task_step(struct vector_task *t, int64_t budget_us, bool *done)
{
    *done = false;
    if (t->generation && t->generation->is_retired)
        return ERR_CANCELLED;
    for (; budget_us > 0 && !*done; budget_us -= PIECE_US) {
        TRY(t->calls->step(t, budget_us < PIECE_US ? budget_us : PIECE_US, done));
        give_way(GIVE_WAY_UNITS);
    }
    return OK;
}

void task_report(struct vector_task *t, err_t err)
{
    struct vector_upkeep *u = t->upkeep;
    struct lane *l = &u->lanes[t->lane];
    if (err == ERR_CORRUPT && t->generation)
        t->generation->is_broken = true;
    if (err == ERR_CORRUPT || err == ERR_CANCELLED)
        return;
    if (err != OK && err != l->failure)
        buf_printf(&u->news, "%sCannot write the files of vector indexes in %s: %s.",
                   u->news.n ? " " : "", u->directory.path, err_name(err));
    l->failure = err;
    l->retry.us = err == OK ? 0 : u->now.us + RETRY_US;
}

void task_add_row(struct vector_task *t, struct bytes key)
{
    struct bytes pk, ck;
    if (row_key_read(key, &pk, &ck) == OK)
        row_batch_add(&t->batch, t->index->entries->base, token_of_key(pk), pk, ck);
}

const struct read_command *vector_task_command(struct vector_task *t, int64_t now_s)
{
    t->command = (struct read_command){.table = t->index->entries->base, .now_s = now_s};
    row_batch_command(&t->batch, &t->command);
    return &t->command;
}

err_t vector_task_take_rows(struct vector_task *t, struct bytes result)
{
    struct result_ops it = result_ops(result);
    while (result_next_row(&it)) {
        struct vector_cells cells = vector_cells_of(index_column(t->index), it.op.body);
        struct bytes value;
        if (vector_cells_next(&cells, &value))
            t->calls->take(t, it.pk, it.op.ck, value);
    }
    return it.err;
}

/* --- Removing files --------------------------------------------------------------------------- */

/* The files stay in the upkeep's trash until they are gone, without their segments. */
struct removal {
    struct vector_task task;
    struct trash *files;
    size_t *places;
    size_t count, removed;
};

/* Unmapping a removed file frees its blocks, which can take long. */
static err_t remove_step(struct vector_task *t, int64_t budget_us, bool *done)
{
    struct removal *r = (struct removal *)t;
    (void)budget_us;
    if ((*done = r->removed == r->count))
        return cache_directory_sync(&t->upkeep->directory);
    struct trash *file = &r->files[r->removed++];
    segment_unref(file->segment);
    file->segment = NULL;
    return cache_directory_remove(&t->upkeep->directory, &file->name);
}

static enum task_need remove_next(struct vector_task *t, err_t err)
{
    struct removal *r = (struct removal *)t;
    struct vector_upkeep *u = t->upkeep;
    if (!t->has_begun && err == OK)
        return TASK_WORKS;
    for (size_t i = r->count; err == OK && i-- > 0;)
        u->trash[r->places[i]] = u->trash[--u->trash_count];
    task_report(t, err);
    return TASK_HAS_ENDED;
}

static void remove_free(struct vector_task *t)
{
    struct removal *r = (struct removal *)t;
    for (size_t i = 0; i < r->count; i++)
        segment_unref(r->files[i].segment);
}

static bool is_unused(const struct trash *file)
{
    return file->segment == NULL || file->segment->refs == 1;
}

struct vector_task *task_remove(struct vector_upkeep *u)
{
    static const struct task_calls calls = {remove_next, remove_step, NULL, remove_free};
    struct removal *r = NULL;
    for (size_t i = 0; i < u->trash_count; i++) {
        if (!is_unused(&u->trash[i]))
            continue;
        if (r == NULL) {
            r = task_new(u, &calls, sizeof *r, NULL, NULL);
            r->files = arena_array(&r->task.arena, struct trash, u->trash_count);
            r->places = arena_array(&r->task.arena, size_t, u->trash_count);
        }
        r->places[r->count] = i;
        r->files[r->count++] = u->trash[i];
        u->trash[i].segment = NULL;
    }
    return r ? &r->task : NULL;
}

/* --- Saving a tuning -------------------------------------------------------------------------- */

struct saving {
    struct vector_task task;
    struct tuning tuning;
    struct tuned_kinds tuned;
};

static err_t save_step(struct vector_task *t, int64_t budget_us, bool *done)
{
    const struct saving *s = (const struct saving *)t;
    struct cache_name name = tuning_name(t->generation);
    (void)budget_us;
    *done = true;
    return cache_file_save(&t->upkeep->directory, &name, bytes_of(&s->tuning, sizeof s->tuning));
}

static enum task_need save_next(struct vector_task *t, err_t err)
{
    struct kept_generation *k = upkeep_find(t->upkeep, t->generation);
    if (!t->has_begun && err == OK)
        return TASK_WORKS;
    if (k == NULL)
        upkeep_trash(t->upkeep, t->generation, tuning_name(t->generation), NULL);
    else if (err == OK)
        k->saved = ((const struct saving *)t)->tuned;
    task_report(t, err);
    return TASK_HAS_ENDED;
}

struct vector_task *task_save_tuning(struct vector_upkeep *u, struct kept_index *x,
                                     struct kept_generation *k)
{
    enum { CHANGE_PARTS = 8 };
    static const struct task_calls calls = {save_next, save_step, NULL, NULL};
    bool has_changed = false;
    for (enum search_kind kind = 0; kind < SEARCH_KINDS; kind++)
        has_changed |= fabsf(k->tuned.of[kind].reach - k->saved.of[kind].reach) >
                       k->saved.of[kind].reach / CHANGE_PARTS;
    if (upkeep_needs_samples(u, k) || !has_changed)
        return NULL;
    struct saving *s = task_new(u, &calls, sizeof *s, x, kept_generation(k));
    s->tuning = k->tuning;
    s->tuned = k->tuned;
    return &s->task;
}
