/* See directory_steps.h. */
#include "server/parts/directory_steps.h"

#include "server/parts/directory_build.h"
#include "server/shard/admin_call.h"
#include "server/shard/shard.h"

#include <stdlib.h>

enum {
    /* With directory = 'auto', a datacenter must have more nodes than this. */
    AUTO_NODES = 6,
    REBUILD_S = 30 * 86400,
    /* A directory that has grown is rebuilt no sooner than this, and not for fewer rows. */
    GROWN_REBUILD_S = 86400,
    GROWN_ROWS_MIN = 1000,
    /* Between two looks at all views. */
    IDLE_US = 60 * 1000 * 1000,
    BUSY_US = 100 * 1000,
    RETRY_US = 2 * 1000 * 1000,
};

/* The pointers for each base row in this shard, when the directory was first seen ready. It is well
 * above 1 if the shard has a large partition of the view, which no rebuild would change. */
struct first_ratio {
    uint32_t view_slot, slot;
    double ratio;
};

struct stepper {
    struct part part;
    struct shard *shard;
    struct mono_us due;
    uint32_t proposals;      /* under way */
    uint32_t last_view_slot; /* views take turns, because a step may have to wait for long */
    /* Directories with lower slots may have lost pointers with a member. */
    uint32_t whole_from_slot;
    struct buf ratios; /* struct first_ratio each */
};

struct step_proposal {
    struct sender sender;
    struct stepper *stepper;
    struct message_admin *asked; /* NULL, or who waits for the outcome */
    struct directory_step step;
    struct message_change change;
    struct arena arena;
};

/* --- Which views have directories ------------------------------------------------------------- */

bool directory_would_pay(const struct view *v, const struct table *base, const struct index *view)
{
    const struct replication *r = &base->ks->replication;
    bool is_large = r->class == REPLICATION_SIMPLE && v->members_count > AUTO_NODES;
    for (uint32_t i = 0; i < v->ring->dcs_count; i++)
        is_large |= v->ring->dcs[i].nodes_count > AUTO_NODES &&
                    replication_factor_of_dc(r, v->ring->dcs[i].name) > 0;
    return is_large && directory_obstacle(base, view) == NULL;
}

bool directory_is_wanted(const struct view *v, const struct table *base, const struct index *view)
{
    const struct view_directories *d = &view->directories;
    /* A cluster that shrinks keeps the directories that it has. */
    if (d->mode == DIRECTORY_ON ||
        (d->mode == DIRECTORY_AUTO && directories_find(d, DIRECTORY_READ)))
        return directory_obstacle(base, view) == NULL;
    return d->mode == DIRECTORY_AUTO && directory_would_pay(v, base, view);
}

bool directory_is_missing(const struct view *v, const struct table *base, const struct index *view)
{
    return directory_is_wanted(v, base, view) &&
           directories_find(&view->directories, DIRECTORY_READ) == NULL;
}

/* --- The next step ---------------------------------------------------------------------------- */

bool directory_next_action(const struct directory_facts *f, enum directory_action *out)
{
    const struct {
        bool applies;
        enum directory_action action;
    } rules[] = {
        {f->is_leader && !f->is_wanted && (f->is_building || f->is_read), DIRECTORY_RETIRE},
        {f->is_leader && f->are_all_up && f->is_retired, DIRECTORY_DROP},
        {f->may_release, DIRECTORY_RELEASE},
        {f->are_all_up && f->is_wanted && f->is_built && !f->is_retired, DIRECTORY_READY},
        {f->is_leader && f->are_all_up && f->is_wanted && !f->is_held && !f->is_building &&
             (!f->is_read || f->is_worn),
         DIRECTORY_BEGIN},
    };
    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++) {
        *out = rules[i].action;
        if (rules[i].applies)
            return true;
    }
    return false;
}

static struct first_ratio *first_ratio_of(struct stepper *x, const struct index *view)
{
    struct first_ratio *all = (void *)x->ratios.p;
    for (size_t i = 0; i < x->ratios.n / sizeof *all; i++)
        if (all[i].view_slot == view->slot)
            return &all[i];
    struct first_ratio *added = (void *)buf_extend(&x->ratios, sizeof *added);
    *added = (struct first_ratio){.view_slot = view->slot};
    return added;
}

static bool is_worn(struct stepper *x, const struct view_walk *w, const struct view_directory *d)
{
    struct shard *s = x->shard;
    const struct table *t = directory_table(s->host.schema, d);
    struct first_ratio *first = first_ratio_of(x, w->view);
    uint64_t pointers = t ? store_count_rows(s->store, t) : 0;
    double ratio =
        (double)pointers / (double)(store_count_rows(s->store, w->base) + GROWN_ROWS_MIN);
    int64_t now_s = wall_s(s->host.now.wall);
    if (first->slot != d->slot)
        *first = (struct first_ratio){w->view->slot, d->slot, ratio > 1 ? ratio : 1};
    return d->ready_s <= now_s - (ratio >= 2 * first->ratio ? GROWN_REBUILD_S : REBUILD_S);
}

/* Returns this node if it is a holder, or one that is no member any more; or MEMBER_NONE. */
static member_number releasable_holder(const struct view *v, const struct view_directories *d)
{
    for (size_t i = 0; directories_holder(d, i); i++) {
        member_number holder = directories_holder(d, i);
        if (holder == view_own_number(v) || view_member(v, holder) == NULL)
            return holder;
    }
    return MEMBER_NONE;
}

static bool is_leader(const struct view *v)
{
    uint32_t i = 0;
    while (i < v->self && !v->members[i].up)
        i++;
    return i == v->self;
}

/* is_quiet: no directory of any view is being built. Periodic rebuilds wait for that. */
static bool find_step(struct stepper *x, const struct view_walk *w, bool is_quiet,
                      struct directory_step *out)
{
    const struct view *v = x->shard->host.coord.view;
    const struct view_directories *d = &w->view->directories;
    const struct view_directory *building = directories_find(d, DIRECTORY_BUILDING),
                                *read = directories_find(d, DIRECTORY_READ),
                                *retired = directories_find(d, DIRECTORY_RETIRED),
                                *oldest = read ? read : building;
    *out = (struct directory_step){.base_id = w->base->id,
                                   .view_slot = w->view->slot,
                                   .slot = retired    ? retired->slot
                                           : building ? building->slot
                                                      : 0,
                                   .member = releasable_holder(v, d)};
    struct directory_facts f = {
        .is_building = building != NULL,
        .is_read = read != NULL,
        .is_retired = retired != NULL,
        .is_wanted = directory_is_wanted(v, w->base, w->view) &&
                     (oldest == NULL || oldest->slot >= x->whole_from_slot),
        .is_held = d->holders.n > 0,
        .may_release = out->member != MEMBER_NONE,
        .is_built = building && directory_build_progress(x->shard, building).is_complete,
        .is_leader = is_leader(v),
        .are_all_up = !v->has_down};
    f.is_worn = read && f.is_leader && is_quiet && is_worn(x, w, read);
    return directory_next_action(&f, &out->action);
}

/* --- Proposing it ----------------------------------------------------------------------------- */

static void tick(struct part *p);

static void say_step(struct shard *s, const struct directory_step *step)
{
    static const char *const texts[] = {[DIRECTORY_BEGIN] = "a new directory is being built",
                                        [DIRECTORY_RESTART] = "a new directory is being built",
                                        [DIRECTORY_READY] = "lookups use the new directory",
                                        [DIRECTORY_RETIRE] = "lookups use no directory",
                                        [DIRECTORY_DROP] = "the old directory was dropped",
                                        [DIRECTORY_HOLD] = "lookups use no directory for now",
                                        [DIRECTORY_RELEASE] = NULL};
    const struct table *base = schema_table_by_id(s->host.schema, &step->base_id);
    const struct index *view = base ? table_index_at(base, step->view_slot) : NULL;
    struct buf text = {0};
    if (view == NULL || texts[step->action] == NULL)
        return;
    buf_printf(&text, "materialized view %.*s.%.*s: %s", BYTES_FMT(base->keyspace),
               BYTES_FMT(view->name), texts[step->action]);
    shard_say(s, false, &text);
}

static void take_outcome(struct sender *sender, struct message *m)
{
    struct step_proposal *p = container_of(sender, struct step_proposal, sender);
    struct stepper *x = p->stepper;
    bool has_changed = m->err == OK && p->change.changed;
    if (has_changed)
        say_step(x->shard, &p->step);
    if (p->asked && m->err != OK)
        fail_set(&p->asked->fail, m->err,
                 "the directory of a materialized view cannot be changed: %.*s",
                 BYTES_FMT(p->change.fail.message));
    if (p->asked)
        message_reply(&x->shard->out, &p->asked->head, m->err);
    x->due.us = x->shard->host.now.mono.us + (has_changed                          ? 0
                                              : m->err == OK || m->err == ERR_BUSY ? BUSY_US
                                                                                   : RETRY_US);
    x->proposals--;
    arena_free(&p->arena);
    free(p);
    if (has_changed)
        tick(&x->part);
}

static void propose(struct stepper *x, const struct directory_step *step,
                    struct message_admin *asked)
{
    struct step_proposal *p = xcalloc(1, sizeof *p);
    *p = (struct step_proposal){{take_outcome}, x, asked, .step = *step};
    arena_init(&p->arena, 0);
    p->change = shard_own_change(x->shard, &p->sender, &p->arena);
    p->change.step = &p->step;
    x->proposals++;
    message_push(&x->shard->out, &p->change.head);
}

/* --- The part --------------------------------------------------------------------------------- */

static struct stepper *of_part(const struct part *p)
{
    return container_of(p, struct stepper, part);
}

static void tick(struct part *p)
{
    struct stepper *x = of_part(p);
    const struct execute_host *h = &x->shard->host;
    struct directory_step step, chosen = {0};
    bool is_quiet = true;
    if (x->proposals || x->due.us > h->now.mono.us || x->shard->is_drained ||
        view_self(h->coord.view) == NULL)
        return;
    for (struct view_walk w = {0}; schema_next_view_entries(h->schema, &w);)
        is_quiet &= directories_find(&w.view->directories, DIRECTORY_BUILDING) == NULL;
    /* The subtraction wraps around, so the slots behind the last one come first. */
    uint32_t from = x->last_view_slot + 1;
    for (struct view_walk w = {0}; schema_next_view_entries(h->schema, &w);)
        if (find_step(x, &w, is_quiet, &step) &&
            (chosen.view_slot == 0 || step.view_slot - from < chosen.view_slot - from))
            chosen = step;
    x->last_view_slot = chosen.view_slot;
    x->due.us = h->now.mono.us + (is_quiet ? IDLE_US : BUSY_US);
    if (chosen.view_slot)
        propose(x, &chosen, NULL);
}

static void view_changed(struct part *p)
{
    struct stepper *x = of_part(p);
    const struct view *v = x->shard->host.coord.view;
    if (!(v->schema->marks & SCHEMA_HAS_VIEW_ENTRIES))
        return;
    for (uint32_t i = 0; v->has_down && i < v->members_count; i++)
        if (v->members[i].is_lost)
            x->whole_from_slot = v->schema->next_slot;
    x->due.us = 0;
    tick(p);
}

/* data: a struct directory_step → nothing, once it has been decided. */
static bool admin(struct part *p, struct message_admin *m)
{
    if (m->call != ADMIN_DIRECTORY_STEP)
        return false;
    propose(of_part(p), (const void *)m->data.p, m);
    return true;
}

static bool is_idle(const struct part *p)
{
    return of_part(p)->proposals == 0;
}

static void free_part(struct part *p)
{
    buf_free(&of_part(p)->ratios);
    free(of_part(p));
}

void directory_steps_new(struct shard *s)
{
    static const struct part_calls calls = {.admin = admin,
                                            .view_changed = view_changed,
                                            .tick = tick,
                                            .is_idle = is_idle,
                                            .free = free_part};
    struct stepper *x = xcalloc(1, sizeof *x);
    x->part.calls = &calls;
    x->shard = s;
    shard_add_part(s, &x->part);
}
