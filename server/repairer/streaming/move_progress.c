/* See move_progress.h. */
#include "server/repairer/streaming/move_progress.h"

#include "server/repairer/repair_plan.h"

#include <stdlib.h>

static struct move_peer *peer_of(struct move_progress *p, member_number number)
{
    for (size_t i = 0; i < p->count; i++)
        if (p->peers[i].number == number)
            return &p->peers[i];
    p->peers = xrealloc(p->peers, (p->count + 1) * sizeof *p->peers);
    p->peers[p->count] = (struct move_peer){.number = number};
    return &p->peers[p->count++];
}

static void expect(struct move_progress *p, const struct repair_plan *plan)
{
    for (size_t i = 0; i < plan->groups_count; i++) {
        const struct repair_group *g = &plan->groups[i];
        for (size_t k = 1; k < g->participants_count; k++) {
            struct move_peer *peer = peer_of(p, g->participants[k]);
            peer->files += (uint32_t)plan->tables_count;
            if (!plan->ks->is_system)
                peer->share += repair_ranges_share(g->ranges, g->ranges_count);
        }
    }
}

void move_progress_begin(struct move_progress *p, const struct view *v, enum move_kind kind)
{
    for (size_t i = 0; i < p->count; i++) {
        p->peers[i].files = p->peers[i].files_done = 0;
        p->peers[i].share = 0;
    }
    const struct keyspace *ks;
    for (size_t i = 0; (ks = schema_next_keyspace(v->schema, &i));) {
        struct arena a;
        struct repair_plan plan;
        struct fail fail = {.arena = &a};
        arena_init(&a, 0);
        /* What cannot be planned yet is counted when it is done. */
        if (move_plan_make(v, ks->name, kind, &a, &plan, &fail) == OK)
            expect(p, &plan);
        arena_free(&a);
    }
}

void move_progress_add(struct move_progress *p, const struct repairer *r,
                       const struct repair_command_info *info)
{
    size_t tables;
    uint64_t bytes;
    for (size_t i = 0; i < info->plan->groups_count; i++) {
        const struct repair_group *g = &info->plan->groups[i];
        if (!repairer_group_info(r, info->number, i, &tables, &bytes))
            continue;
        /* A command that failed is begun anew: its bytes have moved all the same. */
        bool counts =
            info->state == REPAIR_COMMAND_RUNNING || info->state == REPAIR_COMMAND_COMPLETED;
        for (size_t k = 1; k < g->participants_count; k++) {
            struct move_peer *peer = peer_of(p, g->participants[k]);
            peer->bytes += k == 1 ? bytes : 0;
            peer->files_done += counts ? (uint32_t)tables : 0;
            if (peer->files < peer->files_done)
                peer->files = peer->files_done;
        }
    }
}

struct move_progress move_progress_copy(const struct move_progress *p)
{
    struct move_progress out = {.count = p->count};
    if (p->count) {
        out.peers = xmalloc(p->count * sizeof *out.peers);
        memcpy(out.peers, p->peers, p->count * sizeof *out.peers);
    }
    return out;
}

void move_progress_free(struct move_progress *p)
{
    free(p->peers);
    *p = (struct move_progress){0};
}
