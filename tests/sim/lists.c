/* See lists.h. */
#include "tests/sim/lists.h"

int32_t lists_begin(struct lists *l, uint32_t reads, uint32_t writes)
{
    l->ops[++l->count] = (struct list_op){.reads = reads, .writes = writes, .end_us = SIM_NEVER};
    return l->count;
}

static int32_t length_of(struct bytes list)
{
    return list.n >= 4 ? (int32_t)load_be32(list.p) : 0;
}

static int32_t number_at(struct sim *s, const struct lists *l, struct bytes list, int32_t at)
{
    int32_t number = (int32_t)load_be32(list.p + 8 + 8 * (size_t)at);
    if (at >= LISTS_OPS_MAX || number <= 0 || number > l->count)
        sim_fail(s, "lists: %d stands at %d", number, at);
    return number;
}

void lists_answer(struct sim *s, struct lists *l, const struct sim_op *op,
                  const struct bytes *values)
{
    struct list_op *x = &l->ops[op->b];
    x->outcome = LIST_DONE;
    x->start_us = op->start_us;
    x->end_us = s->now_us;
    for (int k = 0; k < LISTS; k++) {
        if (!(x->reads >> k & 1))
            continue;
        struct bytes list = *values++;
        x->lengths[k] = length_of(list);
        for (int32_t i = 0; i < x->lengths[k]; i++) {
            int32_t number = number_at(s, l, list, i);
            if (i < l->lengths[k] && l->known[k][i] != number)
                sim_fail(s, "lists: %d and %d both stand at %d of %d", l->known[k][i], number, i,
                         k);
            l->known[k][i] = number;
        }
        if (x->lengths[k] > l->lengths[k])
            l->lengths[k] = x->lengths[k];
    }
}

void lists_fail(struct lists *l, const struct sim_op *op, bool is_refused, int64_t end_us)
{
    struct list_op *x = &l->ops[op->b];
    x->outcome = is_refused ? LIST_REFUSED : LIST_UNKNOWN;
    x->start_us = op->start_us;
    x->end_us = end_us;
}

void lists_glimpse(struct sim *s, struct lists *l, struct bytes value)
{
    for (int32_t i = 0; i < length_of(value); i++)
        l->ops[number_at(s, l, value, i)].was_glimpsed = true;
}

void lists_check_acknowledged(struct sim *s, const struct lists *l, int list, struct bytes value,
                              int64_t start_us)
{
    bool is_there[LISTS_OPS_MAX + 1] = {0};
    for (int32_t i = 0; i < length_of(value); i++)
        is_there[number_at(s, l, value, i)] = true;
    for (int32_t i = 1; i <= l->count; i++) {
        const struct list_op *x = &l->ops[i];
        if (x->outcome == LIST_DONE && x->end_us < start_us && x->writes >> list & 1 &&
            !is_there[i])
            sim_fail(s, "lists: a consistent read of %d lacks %d, which was acknowledged", list, i);
    }
}

static void check_all_are_whole(struct sim *s, struct lists *l)
{
    for (int k = 0; k < LISTS; k++) {
        if (l->ops[l->count].lengths[k] != l->lengths[k])
            sim_fail(s, "lists: %d has become shorter", k);
        for (int32_t i = 0; i < l->lengths[k]; i++) {
            struct list_op *x = &l->ops[l->known[k][i]];
            if (x->there >> k & 1)
                sim_fail(s, "lists: %d is twice in %d", l->known[k][i], k);
            x->there |= 1u << k;
        }
    }
    for (int32_t i = 1; i <= l->count; i++) {
        const struct list_op *x = &l->ops[i];
        bool is_there = x->outcome == LIST_DONE || x->was_glimpsed || x->there;
        if (x->there != (is_there ? x->writes : 0) || (is_there && x->outcome == LIST_REFUSED))
            sim_fail(s, "lists: %d, which %s, is in %#x of %#x", i,
                     x->outcome == LIST_REFUSED ? "was refused" : "was seen", x->there, x->writes);
    }
}

/* True if the operation can be the next one, when the lists are as long as `at` says. */
static bool may_be_next(const struct lists *l, int32_t number, const int32_t *at,
                        const bool *is_left)
{
    const struct list_op *x = &l->ops[number];
    for (int k = 0; k < LISTS; k++)
        if (((x->writes >> k & 1) && (at[k] == l->lengths[k] || l->known[k][at[k]] != number)) ||
            (x->outcome == LIST_DONE && (x->reads >> k & 1) && x->lengths[k] != at[k]))
            return false;
    for (int32_t i = 1; i <= l->count; i++) {
        const struct list_op *y = &l->ops[i];
        if (!is_left[i] || i == number)
            continue;
        bool touches = (y->reads | y->writes) & (x->reads | x->writes);
        if (y->end_us < x->start_us && (y->outcome == LIST_DONE || touches))
            return false;
        for (int k = 0; y->outcome == LIST_DONE && k < LISTS; k++)
            if (((x->writes & y->reads) >> k & 1) && y->lengths[k] == at[k])
                return false;
    }
    return true;
}

void lists_judge(struct sim *s, struct lists *l)
{
    bool is_left[LISTS_OPS_MAX + 1];
    int32_t at[LISTS] = {0};
    check_all_are_whole(s, l);
    for (int32_t i = 1; i <= l->count; i++)
        is_left[i] = l->ops[i].outcome == LIST_DONE || l->ops[i].there;
    for (int32_t first = 1; first <= l->count;) {
        int32_t i = first;
        if (!is_left[first]) {
            first++;
            continue;
        }
        while (i <= l->count && !(is_left[i] && may_be_next(l, i, at, is_left)))
            i++;
        if (i > l->count)
            sim_fail(s, "lists: no order explains %d and those that overlap it", first);
        is_left[i] = false;
        for (int k = 0; k < LISTS; k++)
            at[k] += (int32_t)(l->ops[i].writes >> k & 1);
    }
}
