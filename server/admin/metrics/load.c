/* How much this node holds and how much is free on its disk, told to the others by gossip, as
 * `nodetool status` shows of each: a question to the shards every half minute. */
#include "server/admin/admin_priv.h"
#include "server/execute/guardrails.h"

static const int64_t say_again_us = 30ll * 60 * 1000 * 1000;

/* As Cassandra reckons: what is in memory will come to the disk, and all of that is the data and
 * what is free, but not more than the option says. */
static int64_t percent_used(const struct guardrails *g, uint64_t stored, uint64_t in_memory,
                            uint64_t free_bytes)
{
    uint64_t all = stored + free_bytes;
    if (g->disk_bytes_max && all > (uint64_t)g->disk_bytes_max)
        all = (uint64_t)g->disk_bytes_max;
    return all ? (int64_t)((100 * (stored + in_memory) + all - 1) / all) : 100;
}

/* Tells who writes here, and now and then the log. */
static void look_at_disk(struct admin_request *r, int64_t percent)
{
    struct admin *a = r->admin;
    const struct admin_driver *d = a->options.driver;
    const struct guardrail_thresholds *t = &a->guardrails->bounds[GUARD_DATA_DISK_USAGE];
    bool fails = false;
    if (t->warn <= 0 && t->fail <= 0) {
        control_tell_disk(a->control, DISK_UNKNOWN);
        return;
    }
    bool is_full = t->fail > 0 && percent > t->fail;
    struct bytes text = guardrails_excess(a->guardrails, GUARD_DATA_DISK_USAGE,
                                          bytes_str(is_full ? "Full" : "Stuffed"), percent,
                                          a->now.wall, &r->arena, &fails);
    control_tell_disk(a->control, bytes_is_null(text) ? DISK_SPACIOUS
                                  : fails             ? DISK_FULL
                                                      : DISK_STUFFED);
    struct mono_us *last = &a->disk_told[fails];
    if (bytes_is_null(text) || d == NULL || d->say == NULL ||
        (last->us && a->now.mono.us - last->us < say_again_us))
        return;
    *last = a->now.mono;
    d->say(a->options.ctx, fails, arena_cstr(&r->arena, text));
}

static void told(struct admin_request *r)
{
    const struct admin_options *o = &r->admin->options;
    struct admin_process process = {0};
    if (o->process)
        o->process(o->ctx, &process);
    uint64_t stored = (uint64_t)(admin_sum(r, "level_bytes") + admin_sum(r, "runs_bytes")),
             in_memory = (uint64_t)(admin_sum(r, "memtable_bytes") + admin_sum(r, "frozen_bytes"));
    control_tell_room(r->admin->control, stored, process.disk_free_bytes);
    if (process.disk_bytes)
        look_at_disk(
            r, percent_used(r->admin->guardrails, stored, in_memory, process.disk_free_bytes));
    admin_answer(r, json_object());
}

static void load_done(void *ctx, struct admin_request *r)
{
    (void)ctx;
    admin_request_free(r);
}

void admin_tell_load(struct admin *a)
{
    struct admin_request *r = admin_request_new(a);
    a->load_due.us = a->now.mono.us + LOAD_US;
    r->args = json_object();
    r->done = load_done;
    admin_ask_shards(r, ADMIN_STORE, NULL, told);
}
