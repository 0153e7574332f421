/* What the names in the archive of a continuous backup say: for which times each node's commit log
 * is there, where too few replicas cover a time, and what a restore needs. See
 * server/backup/FORMAT.md. */
#include "server/backup/files/archive_entries.h"

#include "cql/base/map.h"
#include "server/backup/documents/restorable.h"

#include <stdio.h>

enum { HOST_BYTES_MAX = 63 };

/* Returns the first chunk to replay after a base that began at that time. Chunks count only if the
 * log continues from them to the base without a gap. Otherwise they could bring back a row whose
 * deletion is in the gap, and whose tombstone was purged before the base. */
static size_t first_replayed(const struct archive_entries *chunks, int64_t base_ms)
{
    size_t first = archive_first_needed(chunks, base_ms - ARCHIVE_NEAR_MS);
    int64_t reached_ms = INT64_MIN;
    for (size_t i = first; i < chunks->count; i++) {
        const struct archive_entry *e = &chunks->at[i];
        if (CHUNK_FROM(e) > reached_ms)
            first = i;
        if (CHUNK_TO(e) > reached_ms)
            reached_ms = CHUNK_TO(e);
        if (reached_ms >= base_ms)
            return first;
    }
    return chunks->count;
}

/* --- What each node covers -------------------------------------------------------------------- */

struct surveying {
    struct repository *repository;
    struct survey *survey;
    /* By host id, a struct buf of the ascending time_spans that its log covers. */
    struct map covered;
    struct names hosts;
    struct buf gaps, changes; /* the memory of those of the survey */
    struct archive_entries stamps;
    struct arena state_arena; /* holds the state that was read last */
};

static void cover(struct buf *spans, struct time_span s)
{
    struct time_span *last = spans->n ? (void *)(spans->p + spans->n - sizeof s) : NULL;
    if (last == NULL || last->to_ms < s.from_ms)
        buf_put(spans, &s, sizeof s);
    else if (last->to_ms < s.to_ms)
        last->to_ms = s.to_ms;
}

/* Returns the median length of a node's last rounds. Single ones are long after an outage. */
static int64_t usual_round_ms(const struct archive_entries *chunks)
{
    enum { ROUNDS = 9 };
    int64_t sorted[ROUNDS] = {0};
    size_t count = 0;
    for (size_t i = chunks->count; i-- > 0 && count < ROUNDS;) {
        int64_t ms = CHUNK_TO(&chunks->at[i]) - CHUNK_FROM(&chunks->at[i]);
        if (ms <= 0)
            continue;
        size_t at = count++;
        for (; at && sorted[at - 1] > ms; at--)
            sorted[at] = sorted[at - 1];
        sorted[at] = ms;
    }
    return sorted[count ? (count - 1) / 2 : 0];
}

/* A round covers its time if all parts before its last one are there. They sort before it. */
static void take_chunks(struct surveying *s, const char *host, const struct archive_entries *chunks)
{
    const struct survey_question *q = &s->survey->asked;
    struct arena *a = s->repository->fail->arena;
    struct buf *spans = arena_new(a, struct buf);
    uint64_t parts = 0;
    *spans = buf_in(a);
    s->survey->has_logs |= chunks->count > 0;
    for (size_t i = first_replayed(chunks, q->span.from_ms); i < chunks->count; i++) {
        const struct archive_entry *e = &chunks->at[i];
        if (i && CHUNK_FROM(e) != CHUNK_FROM(e - 1))
            parts = 0;
        if (CHUNK_TO(e) == CHUNK_FROM(e))
            parts += CHUNK_PART(e) == parts;
        else if (CHUNK_PART(e) <= parts)
            cover(spans, (struct time_span){CHUNK_FROM(e), CHUNK_TO(e)});
        raise_to(&s->survey->end_ms, CHUNK_TO(e));
        raise_to(&s->survey->last_write_ms, CHUNK_OLDEST(e));
        if (q->at_ms && CHUNK_OLDEST(e) && CHUNK_OLDEST(e) - ARCHIVE_NEAR_MS <= q->at_ms) {
            char name[HOST_BYTES_MAX + 1 + sizeof e->name];
            snprintf(name, sizeof name, "%.*s/%s", HOST_BYTES_MAX, host, e->name);
            names_add(&s->survey->chunks, bytes_str(name));
        }
    }
    const struct time_span *first = (const void *)spans->p;
    if (spans->n && first->from_ms <= q->span.from_ms)
        raise_to(&s->survey->chunks_since_ms, first->from_ms);
    if (spans->n)
        raise_to(&s->survey->round_ms, usual_round_ms(chunks));
    names_add(&s->hosts, bytes_str(host));
    map_put(&s->covered, arena_dup(a, bytes_str(host)), spans);
}

static err_t survey_node(void *ctx, const char *folder)
{
    struct surveying *s = ctx;
    const char *host = strrchr(folder, '/') + 1;
    struct archive_entries chunks;
    err_t err = archive_list_entries(s->repository, folder, CHUNK_NAME_BYTES, &chunks);
    if (err == OK && backup_is_archive_name(host) && strlen(host) <= HOST_BYTES_MAX)
        take_chunks(s, host, &chunks);
    buf_free(&chunks.all);
    return err;
}

/* --- Gaps ------------------------------------------------------------------------------------- */

/* True if the host covers that time. Lowers *until to when that may change. */
static bool covers(const struct surveying *s, const char *host, int64_t ms, int64_t *until)
{
    const struct buf *all = map_get(&s->covered, bytes_str(host));
    for (size_t at = 0; all && at < all->n; at += sizeof(struct time_span)) {
        const struct time_span *span = (const void *)(all->p + at);
        if (span->to_ms <= ms)
            continue;
        int64_t next_ms = span->from_ms <= ms ? span->to_ms : span->from_ms;
        *until = next_ms < *until ? next_ms : *until;
        return span->from_ms <= ms;
    }
    return false;
}

/* True if the host's log ends by the time `ms`, and no more than the usual lag before to_ms and
 * before the last write in any log. */
static bool lags(const struct surveying *s, const char *host, int64_t ms, int64_t to_ms)
{
    const struct buf *all = map_get(&s->covered, bytes_str(host));
    if (all == NULL || all->n == 0)
        return false;
    const struct time_span *last = (const void *)(all->p + all->n - sizeof *last);
    raise_to(&to_ms, s->survey->last_write_ms);
    return last->to_ms <= ms && to_ms - last->to_ms <= restorable_usual_lag_ms(s->survey);
}

/* Merges it with the gaps of its keyspace and kind that it touches. */
static void add_gap(struct surveying *s, struct archive_gap gap)
{
    struct survey *v = s->survey;
    const char *kept_name = NULL;
    for (size_t i = v->gaps_count; i-- > 0;) {
        struct archive_gap *other = &v->gaps[i];
        if (other->is_total != gap.is_total || other->span.from_ms > gap.span.to_ms ||
            other->span.to_ms < gap.span.from_ms || strcmp(other->keyspace, gap.keyspace) != 0)
            continue;
        if (other->span.from_ms < gap.span.from_ms)
            gap.span.from_ms = other->span.from_ms;
        if (other->span.to_ms > gap.span.to_ms)
            gap.span.to_ms = other->span.to_ms;
        gap.is_lag &= other->is_lag;
        kept_name = other->keyspace;
        *other = v->gaps[--v->gaps_count];
    }
    gap.keyspace = kept_name ? kept_name : arena_cstr(&v->arena, bytes_str(gap.keyspace));
    s->gaps.n = v->gaps_count++ * sizeof gap;
    buf_put(&s->gaps, &gap, sizeof gap);
    v->gaps = (void *)s->gaps.p;
}

static void find_gaps(struct surveying *s, const char *keyspace, const struct names *hosts,
                      struct time_span during)
{
    for (int64_t ms = during.from_ms, until; ms < during.to_ms; ms = until) {
        size_t count = 0, lagging = 0;
        until = during.to_ms;
        names_for_each (host, hosts) {
            count += covers(s, host, ms, &until);
            lagging += lags(s, host, ms, during.to_ms);
        }
        bool is_lag = archive_has_quorum_writes(count + lagging, hosts->count);
        if (*keyspace && !archive_has_quorum_writes(count, hosts->count))
            add_gap(s, (struct archive_gap){keyspace, {ms, until}, false, is_lag});
        if (count == 0)
            add_gap(s, (struct archive_gap){keyspace, {ms, until}, true, lagging > 0});
    }
}

static void find_gaps_of(struct surveying *s, const struct keyspace_replicas *r,
                         struct time_span during)
{
    if (!names_have(&s->survey->keyspaces, bytes_str(r->keyspace)))
        names_add(&s->survey->keyspaces, bytes_str(r->keyspace));
    for (size_t i = 0; i < r->sets_count; i++)
        if (r->sets[i].count && *r->keyspace)
            find_gaps(s, r->keyspace, &r->sets[i], during);
}

static err_t read_state(struct surveying *s, const struct archive_entry *stamp, struct arena *a,
                        struct cluster_state *out)
{
    struct repository *r = s->repository;
    return document_read(r, archive_state_key(r, s->survey->asked.cluster_id, stamp),
                         cluster_state_members, a, out);
}

static err_t read_schema(struct surveying *s, const struct archive_entry *stamp,
                         struct schema **out)
{
    struct cluster_state state = {0};
    TRY(read_state(s, stamp, &s->state_arena, &state));
    return schema_decode(state.schema, out, s->repository->fail);
}

/* The logs of a keyspace that gets durable writes back do not continue an earlier base. That counts
 * as a short gap. `before` is the last stamp before the state. */
static err_t find_unlogged(struct surveying *s, const struct archive_entry *before,
                           const struct cluster_state *state, int64_t ms)
{
    struct schema *was;
    const struct keyspace *ks;
    TRY(read_schema(s, before, &was));
    for (size_t i = 0; (ks = schema_next_keyspace(was, &i));)
        if (backup_bypasses_log(was, ks) && cluster_state_logs(state, ks->name))
            add_gap(s, (struct archive_gap){.keyspace = arena_cstr(&s->state_arena, ks->name),
                                            .span = {ms - 1, ms}});
    schema_unref(was);
    return OK;
}

/* The state is read again only where the replicas have changed. */
static err_t walk_states(struct surveying *s)
{
    const struct archive_entries *stamps = &s->stamps;
    const struct time_span *span = &s->survey->asked.span;
    const struct archive_entry *before = NULL;
    size_t i = archive_stamp_at(stamps, span->from_ms);
    for (int64_t ms = span->from_ms; i < stamps->count && ms < span->to_ms;) {
        const struct archive_entry *first = &stamps->at[i];
        struct cluster_state state = {0};
        while (i < stamps->count && (STAMP_EPOCH(&stamps->at[i]) == STAMP_EPOCH(first) ||
                                     STAMP_DIGEST(&stamps->at[i]) == STAMP_DIGEST(first)))
            i++;
        int64_t until = span->to_ms;
        for (size_t k = i; k < stamps->count; k++)
            until = STAMP_MS(&stamps->at[k]) < until ? STAMP_MS(&stamps->at[k]) : until;
        if (until <= ms)
            continue;
        arena_free(&s->state_arena);
        TRY(read_state(s, first, &s->state_arena, &state));
        if (before)
            TRY(find_unlogged(s, before, &state, ms));
        before = &stamps->at[i - 1];
        for (size_t k = 0; k < state.replicas_count; k++)
            find_gaps_of(s, &state.replicas[k], (struct time_span){ms, until});
        ms = until;
    }
    return OK;
}

/* --- Tables that were dropped or truncated ---------------------------------------------------- */

static void add_change(struct surveying *s, const struct table *t,
                       const struct archive_entry *stamp, enum table_change_kind kind)
{
    struct survey *v = s->survey;
    if (!table_traits(t)->is_in_backups)
        return;
    struct table_change change = {backup_table_of(t, &v->arena).name, STAMP_MS(stamp), kind,
                                  STAMP_EPOCH(stamp)};
    buf_put(&s->changes, &change, sizeof change);
    v->changes = (void *)s->changes.p;
    v->changes_count++;
}

static void note_changes(struct surveying *s, const struct schema *before,
                         const struct schema *after, const struct archive_entry *stamp)
{
    const struct table *was, *is;
    for (struct schema_changes c = schema_changes(before, after);
         schema_next_change(&c, &was, &is);)
        if (was && table_is_lost(was, is))
            add_change(s, was, stamp,
                       schema_table_by_id(after, &was->id)     ? TABLE_TRUNCATED
                       : schema_keyspace(after, was->keyspace) ? TABLE_DROPPED
                                                               : TABLE_KEYSPACE_DROPPED);
}

/* Compares the schema of a state with *last, and replaces that. */
static err_t compare_state(struct surveying *s, const struct archive_entry *stamp,
                           struct schema **last)
{
    struct schema *next;
    arena_free(&s->state_arena);
    TRY(read_schema(s, stamp, &next));
    if (*last) {
        note_changes(s, *last, next, stamp);
        schema_unref(*last);
    }
    *last = next;
    return OK;
}

/* No restore in the span needs a state from before it, so these may be damaged or pruned. A
 * restore of a given moment reads the one state that it needs elsewhere. */
static err_t find_changes(struct surveying *s)
{
    const struct archive_entry *stamps = s->stamps.at;
    size_t needed = archive_stamp_at(&s->stamps, s->survey->asked.span.from_ms);
    struct schema *last = NULL;
    err_t err = OK;
    for (size_t i = archive_stamp_at(&s->stamps, s->survey->asked.changes_since_ms);
         err == OK && i < s->stamps.count; i++) {
        if (last == NULL || STAMP_EPOCH(&stamps[i]) != STAMP_EPOCH(&stamps[i - 1]))
            err = compare_state(s, &stamps[i], &last);
        if ((i < needed || s->survey->asked.at_ms) && backup_is_damage(err))
            err = OK;
    }
    if (last)
        schema_unref(last);
    return err;
}

/* --- The survey ------------------------------------------------------------------------------- */

/* A node sends a state before the log that follows it, so the logs are listed first. */
static err_t run_survey(struct surveying *s)
{
    struct repository *r = s->repository;
    struct survey *v = s->survey;
    const struct survey_question *q = &v->asked;
    const char *folder = archive_key(r, q->cluster_id, "times", NULL);
    TRY(r->objects->calls->list_folders(r->objects, archive_key(r, q->cluster_id, "logs", NULL),
                                        survey_node, s));
    TRY(archive_list_entries(r, folder, STAMP_NAME_BYTES, &s->stamps));
    /* A state counts from the next millisecond, so the time of a DROP has all writes before it. */
    size_t stamp = archive_stamp_at(&s->stamps, q->at_ms - 1);
    if (s->stamps.count ? q->at_ms && STAMP_MS(&s->stamps.at[stamp]) > q->at_ms
                        : q->at_ms || v->end_ms)
        return fail_set(r->fail, ERR_NOT_FOUND, "%s/%s has no schema of that time",
                        r->objects->location, folder);
    find_gaps(s, "", &s->hosts, q->span);
    TRY(walk_states(s));
    if (q->changes_since_ms)
        TRY(find_changes(s));
    if (q->at_ms == 0)
        return OK;
    v->state_epoch = STAMP_EPOCH(&s->stamps.at[stamp]);
    return read_state(s, &s->stamps.at[stamp], &v->arena, &v->state);
}

err_t archive_survey(struct repository *r)
{
    struct survey *v = r->io->survey;
    struct surveying s = {.repository = r,
                          .survey = v,
                          .hosts = names_in(r->fail->arena),
                          .gaps = buf_in(&v->arena),
                          .changes = buf_in(&v->arena)};
    arena_free(&v->arena);
    *v = (struct survey){
        .asked = v->asked, .keyspaces = names_in(&v->arena), .chunks = names_in(&v->arena)};
    err_t err = run_survey(&s);
    buf_free(&s.stamps.all);
    map_free(&s.covered);
    arena_free(&s.state_arena);
    return err;
}
