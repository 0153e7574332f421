/* Changes to the directories of materialized views: see directory.h. */
#include "cql/schema/change/change_priv.h"
#include "cql/schema/expiry.h"
#include "cql/schema/index.h"

/* One step while it is applied. */
struct stepping {
    const struct schema *before;
    struct schema *next;
    struct view_directories state;
};

static void drop_table(const struct schema *s, struct schema *next, const struct view_directory *d)
{
    const struct table *t = directory_table(s, d);
    if (t)
        schema_remove(next, t->keyspace, RECORD_TABLE, t->name);
}

void change_drop_directories(const struct schema *s, struct schema *next, const struct index *view)
{
    for (uint8_t i = 0; i < view->directories.count; i++)
        drop_table(s, next, &view->directories.items[i]);
}

void change_truncate_directories(const struct schema *s, struct schema *next,
                                 const struct table *base)
{
    const struct table *t;
    for (size_t i = 0; (t = table_next_directory(s, base, &i));) {
        struct table *edited = schema_edit_table(next, t);
        edited->incarnation++;
        expiry_follow_base(&next->arena, base, edited);
    }
}

/* d may be NULL. */
static void drop(struct stepping *x, const struct view_directory *d)
{
    if (d == NULL)
        return;
    drop_table(x->before, x->next, d);
    x->state.items[d - x->state.items] = x->state.items[--x->state.count];
}

static err_t add(struct stepping *x, const struct table *base, const struct index *view,
                 const struct schema_env *env, struct fail *fail)
{
    static const struct {
        const char *name;
        enum column_kind kind;
    } columns[] = {
        {"key", COLUMN_PARTITION_KEY}, {"pointer", COLUMN_CLUSTERING}, {"scanned", COLUMN_REGULAR}};
    struct arena *a = &x->next->arena;
    struct table *t = arena_new(a, struct table);
    if (x->state.holders.n || x->state.count == DIRECTORIES_MAX ||
        directories_find(&x->state, DIRECTORY_BUILDING))
        return OK;
    TRY(change_take_slot(x->before, x->next, &t->slot, fail));
    t->keyspace = base->keyspace;
    t->name = arena_printf(a, "%.*s" DIRECTORY_INFIX "%u", BYTES_FMT(view->name), t->slot);
    t->id = env->new_table_id;
    t->options = table_options_default(a);
    expiry_follow_base(a, base, t);
    for (size_t i = 0; i < sizeof columns / sizeof *columns; i++)
        table_add_column(x->next, t,
                         (struct column){.name = bytes_str(columns[i].name),
                                         .type = type_native(TYPE_BLOB),
                                         .kind = columns[i].kind});
    schema_add_table(x->next, t);
    x->state.items[x->state.count++] =
        (struct view_directory){t->id, t->slot, DIRECTORY_BUILDING, 0};
    return OK;
}

static void retire_read(struct view_directories *d)
{
    for (uint8_t i = 0; i < d->count; i++)
        if (d->items[i].role == DIRECTORY_READ)
            d->items[i].role = DIRECTORY_RETIRED;
}

static struct view_directory *find_slot(struct view_directories *d, uint32_t slot,
                                        enum directory_role role)
{
    for (uint8_t i = 0; i < d->count; i++)
        if (d->items[i].slot == slot && d->items[i].role == role)
            return &d->items[i];
    return NULL;
}

static void make_ready(struct view_directories *d, uint32_t slot, struct wall_us now)
{
    struct view_directory *built = find_slot(d, slot, DIRECTORY_BUILDING);
    if (built == NULL || directories_find(d, DIRECTORY_RETIRED))
        return;
    retire_read(d);
    built->role = DIRECTORY_READ;
    built->ready_s = wall_s(now);
}

static void set_holder(struct stepping *x, uint16_t member, bool holds)
{
    struct buf holders = buf_in(&x->next->arena);
    if (directories_are_held_by(&x->state, member) == holds)
        return;
    for (size_t i = 0; directories_holder(&x->state, i); i++)
        if (directories_holder(&x->state, i) != member)
            buf_be16(&holders, directories_holder(&x->state, i));
    if (holds)
        buf_be16(&holders, member);
    x->state.holders = buf_bytes(&holders);
}

static err_t apply(struct stepping *x, const struct table *base, const struct index *view,
                   const struct directory_step *step, const struct schema_env *env,
                   struct fail *fail)
{
    enum directory_action action = step->action;
    /* Nobody has read a directory that is being built, so it can go at once. */
    if (action == DIRECTORY_RESTART || action == DIRECTORY_RETIRE || action == DIRECTORY_HOLD)
        drop(x, directories_find(&x->state, DIRECTORY_BUILDING));
    switch (action) {
    case DIRECTORY_BEGIN:
    case DIRECTORY_RESTART: return add(x, base, view, env, fail);
    case DIRECTORY_READY: make_ready(&x->state, step->slot, env->now); break;
    case DIRECTORY_RETIRE: retire_read(&x->state); break;
    case DIRECTORY_DROP: drop(x, find_slot(&x->state, step->slot, DIRECTORY_RETIRED)); break;
    case DIRECTORY_HOLD:
        retire_read(&x->state);
        set_holder(x, step->member, true);
        break;
    case DIRECTORY_RELEASE: set_holder(x, step->member, false); break;
    }
    return OK;
}

err_t schema_step_directory(const struct schema *s, const struct directory_step *step,
                            const struct schema_env *env, struct schema **out, struct fail *fail)
{
    const struct table *base = schema_table_by_id(s, &step->base_id);
    const struct index *view = base ? table_index_at(base, step->view_slot) : NULL;
    *out = NULL;
    if (view == NULL || view->engine != INDEX_VIEW || view->directories.mode == DIRECTORY_UNSET)
        return OK;
    struct stepping x = {s, schema_clone(s), view->directories};
    err_t err = apply(&x, base, view, step, env, fail);
    struct index *edited = &schema_edit_table(x.next, base)->indexes[view - base->indexes];
    directories_encode(&x.next->arena, &x.state, &edited->options);
    if (err != OK || bytes_equal(option_map_get_str(&view->options, "directory"),
                                 option_map_get_str(&edited->options, "directory"))) {
        schema_unref(x.next);
        return err;
    }
    schema_finish(x.next);
    *out = x.next;
    return OK;
}
