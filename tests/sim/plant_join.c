/* Planted bugs of nodes that come and go while there is data: see plant.c. */
#include "repair/local.h"
#include "server/repairer/streaming/move_plan.h"
#include "storage/jobs/emptying.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

/* --- Old and new replicas are not made equal -------------------------------------------------- */

WRAPS(move_plan_make);

/* The replicas that leave take no part. */
static void leave_out_leaving(const struct view *v, struct repair_plan *p)
{
    size_t groups = 0;
    for (size_t i = 0; i < p->groups_count; i++) {
        struct repair_group g = p->groups[i];
        size_t left = 0;
        for (size_t k = 0; k < g.participants_count; k++)
            if (!view_member(v, g.participants[k])->is_leaving)
                g.participants[left++] = g.participants[k];
        g.participants_count = left;
        if (left > 1)
            p->groups[groups++] = g;
    }
    p->groups_count = groups;
}

err_t __wrap_move_plan_make(const struct view *v, struct bytes keyspace, enum move_kind kind,
                            struct arena *a, struct repair_plan *out, struct fail *fail)
{
    err_t err = __real_move_plan_make(v, keyspace, kind, a, out, fail);
    if (plant_is(PLANT_LEAVING_UNSYNCED) && kind == MOVE_SYNC && err == OK)
        leave_out_leaving(v, out);
    if (plant_is(PLANT_JOIN_UNSYNCED) && kind == MOVE_SYNC) {
        out->groups_count = 0;
        return OK;
    }
    return err;
}

/* --- Who gives up a range drops all that it has of the keyspace ------------------------------- */

WRAPS(emptying_begin);
bool __wrap_emptying_begin(struct emptying *e, const struct token_map *tokens)
{
    if (plant_is(PLANT_NOT_EMPTIED)) /* as if nothing were there */
        return __real_emptying_begin(e, &(struct token_map){0});
    if (!plant_is(PLANT_GIVES_UP_ALL))
        return __real_emptying_begin(e, tokens);
    struct token_map whole = {0};
    for (size_t i = 0; i < tokens->count; i++) {
        struct token_set all = {0};
        token_set_add(&all, TOKEN_MIN, TOKEN_MAX);
        token_map_set(&whole, tokens->entries[i].keyspace, all);
    }
    bool began = __real_emptying_begin(e, &whole);
    token_map_free(&whole);
    return began;
}

/* --- Who only comes gets no hints ------------------------------------------------------------- */

/* Which replicas were once only coming to a token: the coordinators never learn of them. */
static struct written {
    struct token token;
    struct uuid coming[REPLICAS_MAX];
    uint16_t count;
} written[4096];

static struct written *written_at(struct token t)
{
    return &written[(uint64_t)t.value * 0x9e3779b97f4a7c15 >> 52];
}

void plant_note_replicas(struct token token, const struct replicas *all)
{
    struct written *w = written_at(token);
    if (all->before == all->after)
        return;
    *w = (struct written){.token = token};
    for (uint16_t i = 0; i < all->count; i++)
        if ((all->after & ~all->before) >> i & 1)
            w->coming[w->count++] = all->view->members[all->nodes[i]].host_id;
}

static bool is_coming(const struct uuid *host_id, struct token token)
{
    const struct written *w = written_at(token);
    for (uint16_t i = 0; i < w->count && w->token.value == token.value; i++)
        if (memcmp(&w->coming[i], host_id, sizeof *host_id) == 0)
            return true;
    return false;
}

WRAPS(hint_put);
void __wrap_hint_put(struct buf *out, const struct table *hints, const struct hint *h,
                     struct arena *a)
{
    struct hint useless = *h;
    struct mutation m;
    if (plant_is(PLANT_HINTS_TO_OLD) && mutation_decode(h->mutation, &m) == OK &&
        is_coming(&h->target, m.token))
        useless.mutation = bytes_str("");
    __real_hint_put(out, hints, &useless, a);
}

/* --- A raised replication has no spares ------------------------------------------------------- */

WRAPS(replicas_add_spares);
void __wrap_replicas_add_spares(struct replicas *all, struct token token, uint16_t cl)
{
    if (!plant_is(PLANT_NO_SPARES))
        __real_replicas_add_spares(all, token, cl);
}
