/* See restorable.h. */
#include "server/backup/documents/restorable.h"

#include "cql/types/calendar.h"

enum { SHORT_ID_BYTES = 8, FIRST_ROUND_MS = 60 * 1000 };

const char *backup_time_text(struct arena *a, int64_t ms)
{
    struct buf text = buf_in(a);
    timestamp_print(ms, &text);
    return arena_cstr(a, buf_bytes(&text));
}

/* --- Clusters --------------------------------------------------------------------------------- */

bool restorable_is_of(const struct catalog_entry *e, const struct backup_cluster *cluster)
{
    const struct backup_cluster *own = &e->head.cluster;
    if (e->state == BACKUP_UNREADABLE)
        return false;
    return own->id && cluster->id ? strcmp(own->id, cluster->id) == 0
                                  : strcmp(own->name, cluster->name) == 0;
}

size_t restorable_clusters(const struct catalog *c, struct arena *a, struct backup_cluster **out)
{
    struct backup_cluster *all = *out = arena_array(a, struct backup_cluster, c->count);
    size_t count = 0;
    catalog_for_each (e, c) {
        size_t i = 0;
        if (e->state == BACKUP_UNREADABLE)
            continue;
        while (i < count && !restorable_is_of(e, &all[i]))
            i++;
        if (all[i].id == NULL)
            all[i] = e->head.cluster;
        count += i == count;
    }
    return count;
}

bool restorable_names_cluster(const char *text, const struct backup_cluster *cluster)
{
    size_t length = strlen(text);
    return strcmp(text, cluster->name) == 0 ||
           (cluster->id && length >= SHORT_ID_BYTES && strncmp(text, cluster->id, length) == 0);
}

/* --- Backups ---------------------------------------------------------------------------------- */

bool restorable_wants(const struct restore_scope *s, const char *keyspace)
{
    return s->keyspaces.count == 0 || names_have(&s->keyspaces, bytes_str(keyspace));
}

bool restorable_is_hit(const struct restore_scope *s, const struct archive_gap *gap)
{
    return *gap->keyspace == 0 || restorable_wants(s, gap->keyspace);
}

struct restore_scope restorable_narrow(const struct restore_scope *s, const char *keyspace,
                                       struct arena *a)
{
    struct restore_scope one = *s;
    one.keyspaces = names_in(a);
    names_add(&one.keyspaces, bytes_str(keyspace));
    return one;
}

static bool is_candidate(const struct restore_scope *s, const struct catalog_entry *e)
{
    return e->state == BACKUP_COMPLETE && restorable_is_of(e, &s->cluster) &&
           (s->until_ms == 0 || e->head.finished_ms <= s->until_ms) &&
           (s->tag == NULL || strcmp(s->tag, e->tag) == 0);
}

static bool leaves_out_wanted(const struct restore_scope *s, const struct catalog_entry *e)
{
    names_for_each (keyspace, &e->head.left_out)
        if (restorable_wants(s, keyspace))
            return true;
    return false;
}

const struct catalog_entry *restorable_newest_backup(const struct restore_scope *s)
{
    const struct catalog_entry *newest = NULL, *with_all = NULL;
    catalog_for_each (e, s->catalog) {
        if (!is_candidate(s, e))
            continue;
        newest = e;
        if (!leaves_out_wanted(s, e) && names_have_all(&e->head.keyspaces, &s->keyspaces))
            with_all = e;
    }
    return with_all ? with_all : newest;
}

/* A base need not have a wanted keyspace: one that was created later is all in the log. */
static bool is_base_for(const struct restore_scope *s, const struct catalog_entry *e)
{
    return is_candidate(s, e) && e->head.is_base && !leaves_out_wanted(s, e);
}

const struct catalog_entry *restorable_base_for(const struct restore_scope *s, int64_t at_ms)
{
    const struct catalog_entry *newest = NULL;
    catalog_for_each (e, s->catalog)
        if (is_base_for(s, e) && e->head.finished_ms <= at_ms - BASE_MARGIN_MS)
            newest = e;
    return newest;
}

/* --- Moments ---------------------------------------------------------------------------------- */

/* A base serves from its end until the first gap since its beginning. False if it serves no moment
 * that the survey has looked at. */
static bool span_of(const struct restore_scope *s, const struct survey *v,
                    const struct catalog_entry *e, struct time_span *out)
{
    int64_t covered_ms = v->asked.span.to_ms;
    if (!is_base_for(s, e) || e->head.created_ms < v->asked.span.from_ms)
        return false;
    for (size_t i = 0; i < v->gaps_count; i++) {
        const struct archive_gap *gap = &v->gaps[i];
        if (gap->span.to_ms > e->head.created_ms && gap->span.from_ms < covered_ms &&
            restorable_is_hit(s, gap))
            covered_ms = gap->span.from_ms;
    }
    *out = (struct time_span){e->head.finished_ms + BASE_MARGIN_MS, covered_ms - SETTLE_MS};
    return out->from_ms <= out->to_ms;
}

/* The span of a base that began later ends no earlier, but it may begin earlier. */
size_t restorable_spans(const struct restore_scope *s, const struct survey *v, struct arena *a,
                        struct time_span **out)
{
    struct time_span *all = *out = arena_array(a, struct time_span, s->catalog->count), span;
    size_t count = 0;
    catalog_for_each (e, s->catalog) {
        if (!span_of(s, v, e, &span))
            continue;
        if (count && span.from_ms <= all[count - 1].to_ms && all[--count].from_ms < span.from_ms)
            span.from_ms = all[count].from_ms;
        all[count++] = span;
    }
    return count;
}

int64_t restorable_newest_ms(const struct restore_scope *s, const struct survey *v,
                             int64_t until_ms)
{
    int64_t newest_ms = 0;
    struct time_span span;
    catalog_for_each (e, s->catalog)
        if (span_of(s, v, e, &span) && span.from_ms <= until_ms)
            newest_ms = span.to_ms < until_ms ? span.to_ms : until_ms;
    return newest_ms;
}

int64_t restorable_usual_lag_ms(const struct survey *v)
{
    return SETTLE_MS + BASE_MARGIN_MS + 2 * v->round_ms;
}

bool restorable_is_open(const struct survey *v, const struct archive_gap *gap)
{
    return gap->is_lag || gap->span.to_ms == v->asked.span.to_ms;
}

bool restorable_lacks_logs(const struct survey *v, int64_t now_ms)
{
    return !v->has_logs && v->asked.span.from_ms < now_ms - FIRST_ROUND_MS;
}
