/* See items.h. */
#include "tests/sim/items.h"

/* Expiry is judged by the wall clocks of nodes, which differ and jump. */
static int64_t margin_us(const struct sim *s)
{
    return 2 * s->options.skew_us_max + 2100000;
}

struct item *items_add(struct sim *s, struct items *l, int32_t p, int32_t c, bool strong,
                       uint16_t level)
{
    ensure(l->count < ITEMS_MAX);
    struct item *i = &l->all[l->count++];
    *i = (struct item){.p = p,
                       .c = c,
                       .add_start_us = s->now_us,
                       .add_end_us = SIM_NEVER,
                       .remove_start_us = SIM_NEVER,
                       .removed_us = SIM_NEVER,
                       .removed_weakly_us = SIM_NEVER,
                       .strong = strong,
                       .any = level == CL_ANY};
    return i;
}

struct item *items_find(struct items *l, int32_t p, int32_t c)
{
    for (uint32_t i = l->count; i-- > 0;)
        if (l->all[i].c == c && l->all[i].p == p)
            return &l->all[i];
    return NULL;
}

void items_added(struct sim *s, struct item *i, const struct sim_answer *a)
{
    if (sim_answer_is_ok(a) && !i->any)
        i->add_end_us = s->now_us;
    i->refused = sim_answer_is_refused(a);
}

void items_remove_begins(struct sim *s, struct item *i)
{
    if (i->remove_start_us == SIM_NEVER)
        i->remove_start_us = s->now_us;
}

void items_removed(struct sim *s, struct item *i, const struct sim_op *op,
                   const struct sim_answer *a)
{
    if (!sim_answer_is_ok(a) || op->level == CL_ANY)
        return;
    if (op->strong && s->now_us < i->removed_us)
        i->removed_us = s->now_us;
    i->removed_weakly_us = op->start_us;
}

bool items_must_be_there(const struct sim *s, const struct item *i, const struct sim_op *op)
{
    if (i->ttl_s && s->now_us + margin_us(s) >= i->add_start_us + i->ttl_s * 1000000ll)
        return false;
    return op->strong && (i->strong || (op->is_final && sim_keeps_weak(s, i->add_start_us))) &&
           i->add_end_us <= op->first_start_us && i->remove_start_us == SIM_NEVER;
}

const char *items_must_be_gone(const struct sim *s, const struct item *i, const struct sim_op *op)
{
    if (i->refused)
        return "was refused";
    if (!op->strong)
        return NULL;
    bool weakly = op->is_final && i->removed_weakly_us != SIM_NEVER &&
                  sim_keeps_weak(s, i->removed_weakly_us);
    if ((weakly || i->removed_us <= op->start_us) && !sim_was_warned(s))
        return "was removed, acknowledged";
    /* Only what was acknowledged: a write that nobody knows of may have been made late. */
    if (i->ttl_s && i->add_end_us != SIM_NEVER &&
        i->add_end_us + i->ttl_s * 1000000ll + margin_us(s) < op->start_us)
        return "has expired";
    return NULL;
}

static bool is_asked_for(const struct item *i, const struct items_read *r)
{
    return (r->p < 0 || i->p == r->p) && i->c >= r->from && i->c < r->to;
}

void items_see(struct sim *s, struct items *l, struct items_read *r, const struct sim_op *op,
               int32_t p, int32_t c)
{
    struct item *i = items_find(l, p, c);
    s->counts.rows_checked++;
    if (i == NULL)
        sim_fail(s, "%s returned (%d, %d), which nobody added", op->text, p, c);
    if (!is_asked_for(i, r))
        sim_fail(s, "%s returned (%d, %d), which it did not ask for", op->text, p, c);
    const char *gone = items_must_be_gone(s, i, op);
    if (gone)
        sim_fail(s, "%s at %s returned (%d, %d), which %s", op->text, consistency_name(op->level),
                 p, c, gone);
    if (r->seen[i - l->all]++)
        sim_fail(s, "%s returned (%d, %d) twice", op->text, p, c);
    if (r->rows && r->last_p == p && (r->descending ? c > r->last_c : c < r->last_c))
        sim_fail(s, "%s returned (%d, %d) after (%d, %d)", op->text, p, c, r->last_p, r->last_c);
    r->last_p = p;
    r->last_c = c;
    r->rows++;
}

void items_check_missing(struct sim *s, struct items *l, struct items_read *r,
                         const struct sim_op *op)
{
    s->counts.reads_checked++;
    for (uint32_t i = 0; i < l->count; i++) {
        const struct item *it = &l->all[i];
        if (!r->seen[i] && is_asked_for(it, r) && items_must_be_there(s, it, op))
            sim_fail(
                s,
                "%s at %s did not return (%d, %d), which was added and acknowledged %lld ms before",
                op->text, consistency_name(op->level), it->p, it->c,
                (long long)(op->first_start_us - it->add_end_us) / 1000);
    }
}

void items_bounds(struct sim *s, struct items *l, const struct items_read *r,
                  const struct sim_op *op, uint32_t *least, uint32_t *most)
{
    *least = *most = 0;
    for (uint32_t i = 0; i < l->count; i++) {
        const struct item *it = &l->all[i];
        if (!is_asked_for(it, r))
            continue;
        *least += items_must_be_there(s, it, op);
        *most += items_must_be_gone(s, it, op) == NULL;
    }
}
