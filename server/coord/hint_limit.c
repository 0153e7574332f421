/* See hint_limit.h. */
#include "server/coord/hint_limit.h"

static struct hint_amount *find(const struct coord_env *e, member_number member)
{
    struct hint_amount *all = (void *)e->hint_amounts.p;
    return member < e->hint_amounts.n / sizeof *all ? &all[member] : NULL;
}

struct hint_amount hint_amount_of(const struct coord_env *e, member_number member)
{
    return find(e, member) ? *find(e, member) : (struct hint_amount){0};
}

void hint_amount_set(struct coord_env *e, member_number member, struct hint_amount amount)
{
    while (find(e, member) == NULL)
        buf_put(&e->hint_amounts, &(struct hint_amount){0}, sizeof amount);
    if (amount.count <= 0 || amount.bytes < 0)
        amount = (struct hint_amount){0};
    if (e->limits->hint_bytes)
        e->limits->hint_bytes[member] += amount.bytes - find(e, member)->bytes;
    *find(e, member) = amount;
}

void hint_amount_add(struct coord_env *e, member_number member, struct hint_amount change)
{
    struct hint_amount was = hint_amount_of(e, member);
    hint_amount_set(e, member,
                    (struct hint_amount){was.count + change.count, was.bytes + change.bytes});
}
