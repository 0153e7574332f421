/* The line of the server log with which each repair command ends. */
#include "cql/schema/rounds.h"
#include "cql/schema/table_label.h"
#include "server/message/event.h"
#include "server/repairer/repairer_priv.h"

enum { TABLES_SHOWN = 3, NODES_SHOWN = 6 };

static void put_tables(const struct repair_command_info *info, struct arena *a, struct buf *out)
{
    buf_put_bytes(out, info->keyspace);
    if (info->plan->tables_count > TABLES_SHOWN)
        return buf_printf(out, " (%zu tables)", info->plan->tables_count);
    for (size_t i = 0; i < info->plan->tables_count; i++) {
        struct bytes name = table_label(info->plan->tables[i], a);
        buf_printf(out, "%s%.*s%s", i ? ", " : " (", BYTES_FMT(name),
                   i + 1 == info->plan->tables_count ? ")" : "");
    }
}

static void put_nodes(const struct repair_command_info *info, struct arena *a, struct buf *out)
{
    const struct view *v = info->view;
    const struct repair_plan *p = info->plan;
    bool *takes_part = arena_array(a, bool, v->members_count);
    uint32_t count = 0;
    for (const struct repair_group *g = p->groups; g < p->groups + p->groups_count; g++)
        for (size_t i = 1; i < g->participants_count; i++) {
            const struct member *m = view_member(v, g->participants[i]);
            if (m >= v->members && m < v->members + v->members_count)
                takes_part[m - v->members] = true;
        }
    for (uint32_t i = 0; i < v->members_count; i++) {
        char address[ADDRESS_TEXT_MAX];
        if (!takes_part[i] || ++count > NODES_SHOWN)
            continue;
        address_format(v->members[i].internode, address);
        buf_printf(out, "%s%s", count == 1 ? " with " : ", ", address);
    }
    if (count > NODES_SHOWN)
        buf_printf(out, " and %u more", count - NODES_SHOWN);
}

/* Paxos state differs whenever it is in use, and a repair that met another one is tried again. */
static bool is_routine(const struct repair_command_info *info)
{
    if (!info->automatic && !info->moves)
        return false;
    if (info->state != REPAIR_COMMAND_COMPLETED)
        return info->err == ERR_OVERLAPS;
    return info->progress.rows_moved == 0 ||
           (info->plan->tables_count == 1 && table_is_rounds(info->plan->tables[0]));
}

void repairer_log_result(struct repairer *r, const struct repair_command_info *info)
{
    const struct repair_progress *done = &info->progress;
    bool is_completed = info->state == REPAIR_COMMAND_COMPLETED;
    struct arena a;
    arena_init(&a, 0);
    struct buf text = buf_in(&a);
    buf_printf(&text, "%s #%u of ",
               info->moves                                     ? "streaming"
               : info->automatic                               ? "automatic repair"
               : info->options->preview != REPAIR_PREVIEW_NONE ? "repair preview"
                                                               : "repair",
               info->number);
    put_tables(info, &a, &text);
    put_nodes(info, &a, &text);
    buf_printf(&text, " %s after %.1f s: ",
               is_completed                           ? "has finished"
               : info->state == REPAIR_COMMAND_FAILED ? "has failed"
                                                      : "was cancelled",
               (double)(info->ended.mono.us - info->began.mono.us) / 1e6);
    if (!is_completed)
        buf_put_bytes(&text, info->error);
    else if (done->rows_differed || done->rows_moved)
        buf_printf(&text, "rows that differed: %llu; copies sent: %llu (%llu bytes)",
                   (unsigned long long)done->rows_differed, (unsigned long long)done->rows_moved,
                   (unsigned long long)done->bytes_moved);
    else
        buf_put_str(&text, "no rows differed");
    send_event(&r->shard->out, r->shard->id, EVENT_REPAIR,
               is_routine(info)                       ? EVENT_ROUTINE
               : info->state == REPAIR_COMMAND_FAILED ? EVENT_WARN
                                                      : EVENT_INFO,
               "%.*s", BYTES_FMT(buf_bytes(&text)));
    arena_free(&a);
}
