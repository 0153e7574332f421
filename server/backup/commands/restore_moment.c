/* Chooses the moment of a restore for which the user has given none. See restore_source.h. */
#include "server/backup/commands/restore_plan.h"
#include "server/backup/commands/restore_source.h"

/* Tables that were dropped or truncated within this time count as one mistake. */
enum { ONE_MISTAKE_MS = 60 * 1000 };

/* A copy of a keyspace or table that still exists is that of the newest moment. */
bool restore_moment_undoes(const struct restore_source *s, struct job *j)
{
    const struct schema *is = control_view(j->admin->control)->schema;
    const char *source = names_next(&j->asked, NULL);
    bool is_copy = admin_text(j->request, "into") &&
                   (admin_find_table(is, source) || schema_keyspace(is, bytes_str(source)));
    return !is_copy && strcmp(s->scope.cluster.id, job_cluster_id(j)) == 0;
}

int64_t restore_moment_limit(const struct restore_source *s, struct job *j)
{
    const struct table_change *first = NULL, *last = NULL;
    if (!restore_moment_undoes(s, j))
        return INT64_MAX;
    for (size_t i = 0; i < s->survey.changes_count; i++) {
        const struct table_change *c = &s->survey.changes[i];
        if (c->ms >= s->manifest.head.created_ms && restore_target_name(j, c->table))
            last = c;
        first = first ? first : last;
    }
    if (first && last->ms - first->ms > ONE_MISTAKE_MS)
        job_fail(
            j, ERR_INVALID,
            "since the last backup, %s, and %s. Give one of these times with --time to restore the "
            "moment before it, or -t %s for only that backup",
            restore_advice_describe(j, first), restore_advice_describe(j, last), j->io.tag);
    return first ? first->ms : INT64_MAX;
}

/* One keyspace whose archive has ended early must not hold back the others. */
static void refuse_if_uneven(const struct restore_source *s, struct job *j, int64_t common_ms,
                             int64_t limit_ms)
{
    struct names behind = names_in(j->arena), ahead = names_in(j->arena);
    names_for_each (keyspace, &s->survey.keyspaces) {
        if (!restorable_wants(&s->scope, keyspace))
            continue;
        struct restore_scope one = restorable_narrow(&s->scope, keyspace, j->arena);
        int64_t lead_ms = restorable_newest_ms(&one, &s->survey, limit_ms) - common_ms;
        names_add(lead_ms > restorable_usual_lag_ms(&s->survey) ? &ahead : &behind,
                  bytes_str(keyspace));
    }
    if (ahead.count)
        job_fail(j, ERR_INVALID,
                 "%s can be restored only up to %s, but %s up to a later time. Restore them "
                 "separately by naming the keyspaces, or give --time: see nodetool listbackups",
                 behind.count ? names_text(&behind, j->arena) : "all keyspaces together",
                 backup_time_text(j->arena, common_ms), names_text(&ahead, j->arena));
}

/* True if the archive goes on after a gap between these times. The gap may have had writes. The
 * usual lag counts only if the restore is to end at a DROP or TRUNCATE, for whose log it has waited
 * in vain. */
static bool has_hole(const struct restore_source *s, int64_t from_ms, int64_t to_ms)
{
    const struct survey *v = &s->survey;
    for (size_t i = 0; i < v->gaps_count; i++) {
        const struct time_span *gap = &v->gaps[i].span;
        if (v->gaps[i].is_lag && to_ms == INT64_MAX)
            continue;
        if (gap->to_ms > from_ms && gap->from_ms < to_ms && gap->to_ms < v->asked.span.to_ms &&
            restorable_is_hit(&s->scope, &v->gaps[i]))
            return true;
    }
    return false;
}

/* True if the user probably wants the rows from before a statement that the restore does not undo.
 * That is not assumed in another cluster, which usually succeeds a lost one, nor for a copy unless
 * the table has been emptied since the last backup. */
static bool misses_mistake(const struct restore_source *s, struct job *j)
{
    const struct schema *is = control_view(j->admin->control)->schema;
    if (strcmp(s->scope.cluster.id, job_cluster_id(j)) != 0)
        return false;
    for (size_t i = 0; i < s->survey.changes_count; i++) {
        const struct table_change *c = &s->survey.changes[i];
        if (restore_target_name(j, c->table) &&
            (restore_moment_undoes(s, j) ||
             (c->ms >= s->manifest.head.created_ms && admin_find_table(is, c->table))))
            return true;
    }
    return false;
}

void restore_moment_choose(struct restore_source *s, struct job *j, int64_t limit_ms)
{
    const struct survey *v = &s->survey;
    int64_t moment_ms = restorable_newest_ms(&s->scope, v, limit_ms),
            written_ms = v->last_write_ms < limit_ms ? v->last_write_ms : limit_ms;
    if (moment_ms >= s->manifest.head.created_ms)
        s->choice.at_ms = moment_ms;
    else
        moment_ms = s->manifest.head.created_ms;
    if (limit_ms != INT64_MAX)
        job_warn(j, "tables were dropped or truncated at %s, so the restore ends before that",
                 backup_time_text(j->arena, limit_ms));
    else if (misses_mistake(s, j))
        s->choice.shortfall = "this restore does not undo a DROP or TRUNCATE, so the rows from "
                              "before it may be missing. If that is intended, give a time with "
                              "--time, or a backup with -t";
    bool is_lost =
        has_hole(s, moment_ms, limit_ms) ||
        (s->manifest.head.is_base && restorable_lacks_logs(v, j->admin->now.wall.us / 1000));
    if (written_ms <= moment_ms && !is_lost)
        return;
    refuse_if_uneven(s, j, moment_ms, limit_ms);
    const char *text =
        (const char *)arena_printf(
            j->arena,
            "the writes after %s are left out, because the archive is incomplete from then on",
            backup_time_text(j->arena, moment_ms))
            .p;
    if (is_lost || written_ms - moment_ms > restorable_usual_lag_ms(v))
        s->choice.shortfall = text;
    else
        job_warn(j, "%s", text);
}
