/* Turns the features of the other workloads' tables on and off while these are written and read.
 * One ALTER of a table is under way at a time, and a feature whose fate is not known is left alone
 * from then on. The other workloads' models must hold as if nothing had happened. */
#include "tests/sim/faults.h"
#include "tests/sim/tables.h"

enum { APART_US = 200000 };

/* The options of a log, and the two compressions, are one setting each. */
static mix_set setting_of(mix_set feature)
{
    return feature & TABLE_LOG            ? TABLE_LOG
           : feature & TABLE_COMPRESSIONS ? TABLE_COMPRESSIONS
                                          : feature;
}

static mix_set toggled(const struct sim_table *t, mix_set feature)
{
    mix_set has = t->has ^ feature;
    if (feature & TABLE_COMPRESSIONS)
        has &= ~(TABLE_COMPRESSIONS & ~feature);
    return has & MIX(LOGGED) ? has : has & ~MIX(IMAGES);
}

/* The mode `full` reads and writes at a majority, whatever level is asked for. Across a change to
 * it or from it only those writes are sure to be read that were at QUORUM. */
static bool all_is_at_quorum(const struct sim *s)
{
    return s->options.write_level == CL_QUORUM && s->options.weak_percent == 0 &&
           !sim_has(s, MIX(ORPHANS) | MIX(SLOPPY));
}

static mix_set draw_feature(struct sim *s, const struct sim_table *t)
{
    mix_set may = t->kind->may & s->options.mix & TABLE_ALTERABLE & ~t->unsure;
    if ((t->has & MIX(TRANSACTIONAL)) && t->is_full && !all_is_at_quorum(s))
        may &= ~MIX(TRANSACTIONAL);
    if (!(t->has & MIX(LOGGED)))
        may &= ~MIX(IMAGES);
    else if (sim_chance(&s->work, 70)) /* only a log that is never off can rebuild its table */
        may &= ~MIX(LOGGED);
    mix_set one = 0;
    while (may && !one)
        one = may & MIX_BIT(prng_below(&s->work, MIX_SHUFFLED));
    return one;
}

static bool next(struct sim *s, struct sim_op *op)
{
    uint32_t count = 0;
    while (sim_table_at(s, count))
        count++;
    op->a = (int64_t)prng_below(&s->work, count);
    struct sim_table *t = sim_table_at(s, (uint32_t)op->a);
    mix_set feature = draw_feature(s, t);
    if (feature == 0 || t->kind->is_pattern || t->altered_us > s->now_us - APART_US)
        return false;
    mix_set has = toggled(t, feature);
    struct buf text = {0};
    if (feature == MIX(TRANSACTIONAL) && (has & feature))
        t->is_full = all_is_at_quorum(s) && sim_chance(&s->work, 50);
    sim_table_put_alter(t, feature, has, &text);
    sim_op_say(op, "%.*s", BYTES_FMT(buf_bytes(&text)));
    buf_free(&text);
    t->ever |= has;
    t->altered |= has ^ t->has;
    t->altered_us = SIM_NEVER;
    op->is_change = true;
    while (MIX_BIT(op->b) != feature)
        op->b++;
    return true;
}

static bool done(struct sim *s, struct sim_op *op, const struct sim_answer *a)
{
    struct sim_table *t = sim_table_at(s, (uint32_t)op->a);
    mix_set feature = MIX_BIT(op->b);
    bool is_invalid = a->failed && a->code >= CODE_SYNTAX;
    t->altered_us = s->now_us;
    if (sim_answer_is_ok(a)) {
        t->has = toggled(t, feature);
        coverage_meet_on_table(MIX(ALTERS) | feature);
    } else if (is_invalid ? !sim_is_upgrading(s, op) : a->failed && sim_is_calm(s, op)) {
        sim_fail(s, "%s: %04x %s", op->text, a->code, a->error);
    } else if (!is_invalid && !sim_answer_is_refused(a)) {
        t->unsure |= setting_of(feature);
    }
    return false;
}

const struct sim_workload workload_alters = {.feature = MIX(ALTERS), .next = next, .done = done};
