/* See slices.h. */
#include "server/execute/slices.h"

#include "cql/func/java/java.h"
#include "server/coord/outcome.h"
#include "server/execute/execute_priv.h"
#include "server/execute/fiber.h"

enum {
    SLICE_US = 1000,
    /* A step does not begin at the gate, and many can begin in one turn. */
    FIRST_SLICE_US = 100,
    /* About what a paused fiber has touched of its stack. */
    STACK_BYTES = 64 * 1024,
};

struct slices {
    struct func_slices functions;
    struct request *request;
    struct fiber *fiber; /* NULL between steps */
    /* The first step, until it is taken. The others are replies. */
    void (*step)(struct request *r, void *arg);
    void *arg;
    struct message_queue replies;
    struct sender sender;
    struct message_slice next;
    /* Those in which it has paused: its stack may point into them. */
    struct kept_view {
        struct view *view;
        struct kept_view *next;
    } *views;
    bool is_done;
};

static void take_steps(void *ctx)
{
    struct slices *x = ctx;
    if (x->step)
        x->step(x->request, x->arg);
    x->step = NULL;
    for (struct message *m; (m = message_pop(&x->replies));)
        execute_take_reply(x->request, m);
}

/* Begins a step, or goes on with the one that has paused. */
static void run(struct slices *x)
{
    struct execute_host *h = x->request->host;
    bool begins = x->fiber == NULL;
    if (begins) {
        x->fiber = h->spare_fiber ? h->spare_fiber : fiber_new();
        h->spare_fiber = NULL;
    }
    x->functions.steps_left = (int64_t)java_steps_in(begins ? FIRST_SLICE_US : SLICE_US);
    x->functions.can_pause = true;
    if (!(begins ? fiber_start(x->fiber, take_steps, x) : fiber_resume(x->fiber)))
        return;
    x->functions.can_pause = false;
    fiber_free(h->spare_fiber);
    h->spare_fiber = x->fiber;
    x->fiber = NULL;
    if (x->is_done)
        request_done(x->request);
}

static void slice_has_come(struct sender *sender, struct message *m)
{
    (void)m;
    run(container_of(sender, struct slices, sender));
}

static void keep_view(struct slices *x, struct view *v)
{
    if (x->views && x->views->view == v)
        return;
    struct kept_view *k = arena_new(&x->request->arena, struct kept_view);
    *k = (struct kept_view){view_ref(v), x->views};
    x->views = k;
}

/* The gate admits a request with its first pause. */
static void ask_for_slice(struct slices *x)
{
    struct request *r = x->request;
    struct execute_host *h = r->host;
    x->next = (struct message_slice){.head = {.sender = &x->sender,
                                              .from = h->shard,
                                              .to = h->shard,
                                              .verb = VERB_SLICE,
                                              .needs_reply = true,
                                              .deadline = r->deadline},
                                     .role = request_role(r),
                                     .may_be_refused = x->views == NULL};
    keep_view(x, h->coord.view);
    message_push(h->out, &x->next.head);
}

static err_t refuse(struct request *r, const char *why)
{
    r->host->counters.overloaded++;
    return fail_set(
        &r->fail, ERR_OVERLOADED,
        "Too many requests with user-defined functions are in progress, and %s; retry later", why);
}

static err_t verdict_of(struct request *r, err_t of_gate)
{
    if (r->caller == NULL || r->caller->closing)
        return fail_set(&r->fail, ERR_CANCELLED, "The client has gone");
    const char *write_type = r->kind == REQUEST_WRITE ? r->write_type
                             : r->kind == REQUEST_CAS ? "CAS"
                                                      : NULL;
    if (r->deadline.us <= r->host->now.mono.us)
        return outcome_silence(r->consistency, write_type, &r->fail);
    return of_gate == OK ? OK : refuse(r, "the node cannot keep up with them");
}

/* One request of a shard may always pause, so that the limit on a call's memory stays the only one
 * for a call that runs alone. */
static err_t wait_for_slice(struct func_slices *functions, size_t held_bytes)
{
    struct slices *x = container_of(functions, struct slices, functions);
    struct execute_host *h = x->request->host;
    size_t bytes = held_bytes + STACK_BYTES;
    if (!execute_has_room(h, bytes) && h->paused_count)
        return refuse(
            x->request,
            "have reached the memory limit (native_transport_max_request_data_in_flight)");
    ask_for_slice(x);
    (void)execute_charge(h, bytes);
    h->paused_count++;
    fiber_pause(x->fiber);
    h->paused_count--;
    h->requests_bytes -= bytes;
    return verdict_of(x->request, x->next.head.err);
}

void slices_begin(struct request *r, void (*step)(struct request *r, void *arg), void *arg)
{
    struct slices *x = r->slices = arena_new(&r->arena, struct slices);
    *x = (struct slices){.functions.pause = wait_for_slice,
                         .request = r,
                         .step = step,
                         .arg = arg,
                         .sender.reply = slice_has_come};
    r->env.slices = &x->functions;
    run(x);
}

void slices_reply(struct request *r, struct message *m)
{
    message_push(&r->slices->replies, m);
    if (!slices_is_in_step(r))
        run(r->slices);
}

bool slices_is_in_step(const struct request *r)
{
    return r->slices->fiber != NULL;
}

bool slices_have_paused(const struct request *r)
{
    return r->slices->views != NULL;
}

bool slices_end(struct request *r)
{
    struct slices *x = r->slices;
    x->is_done = true;
    if (x->fiber)
        return false;
    for (struct kept_view *k = x->views; k; k = k->next)
        view_unref(k->view);
    return true;
}
