/* See directories.h. */
#include "server/admin/commands/directories.h"

#include "server/parts/directory_steps.h"
#include "server/shard/admin_call.h"

struct directory_steps {
    struct bytes left; /* struct directory_step each */
    admin_route *then;
};

static void step_decided(struct admin_request *r);

static void propose_next(struct admin_request *r)
{
    struct directory_steps *x = r->directory_steps;
    if (x->left.n == 0) {
        x->then(r);
        return;
    }
    admin_ask_shard(r, 0, ADMIN_DIRECTORY_STEP, NULL, step_decided);
    r->answers[0].data = bytes_of(x->left.p, sizeof(struct directory_step));
    x->left = bytes_skip(x->left, sizeof(struct directory_step));
}

static void step_decided(struct admin_request *r)
{
    if (!admin_refuse_failed(r))
        propose_next(r);
}

static void propose(struct admin_request *r, enum directory_action action,
                    directories_filter *concerns, admin_route *then)
{
    const struct view *v = control_view(r->admin->control);
    struct buf steps = buf_in(&r->arena);
    for (struct view_walk w = {0}; schema_next_view_entries(v->schema, &w);) {
        struct directory_step step = {action, w.base->id, w.view->slot, 0, view_own_number(v)};
        bool has_any = action == DIRECTORY_HOLD && w.view->directories.count;
        if ((has_any || directory_is_wanted(v, w.base, w.view)) && concerns(r, w.base, w.view))
            buf_put(&steps, &step, sizeof step);
    }
    r->directory_steps = arena_new(&r->arena, struct directory_steps);
    *r->directory_steps = (struct directory_steps){buf_bytes(&steps), then};
    propose_next(r);
}

void directories_hold(struct admin_request *r, directories_filter *concerns, admin_route *then)
{
    if (!r->holds_directories)
        control_hold_directories(r->admin->control, true);
    r->holds_directories = true;
    propose(r, DIRECTORY_HOLD, concerns, then);
}

static bool is_unreplicated(struct admin_request *r, const struct table *base,
                            const struct index *view)
{
    (void)view;
    return view_is_only_replica(control_view(r->admin->control), base->ks);
}

void directories_hold_unreplicated(struct admin_request *r, admin_route *then)
{
    directories_hold(r, is_unreplicated, then);
}

void directories_rebuild(struct admin_request *r, directories_filter *concerns, admin_route *then)
{
    propose(r, DIRECTORY_RESTART, concerns, then);
}
