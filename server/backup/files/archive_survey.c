/* What the names in the archive of a continuous backup say: for which times each node's commit log
 * is there, where too few replicas cover a time, and what a restore needs or no longer needs. See
 * server/backup/FORMAT.md. */
#include "server/backup/files/backups_priv.h"

#include "cql/base/ascii.h"

#include <stdio.h>
#include <stdlib.h>

enum { CHUNK_NAME_BYTES = 61, STAMP_NAME_BYTES = 45 };

/* The times from <= t < to, in milliseconds. */
struct span {
    int64_t from, to;
};

/* A chunk, or the stamp of a state. Names of one kind have one length, and sort by time. */
struct entry {
    char name[CHUNK_NAME_BYTES + 1];
};

struct entries {
    struct repository *repository;
    const char *folder;
    size_t name_bytes;
    struct buf all;
    struct entry *at;
    size_t count;
};

static uint64_t field(const struct entry *e, size_t at, size_t digits)
{
    uint64_t n = 0;
    for (size_t i = 0; i < digits; i++)
        n = n << 4 | (hex_digit((uint8_t)e->name[at + i]) & 15);
    return n;
}

#define CHUNK_FROM(e)   ((int64_t)field(e, 0, 11))
#define CHUNK_TO(e)     ((int64_t)field(e, 12, 11))
#define CHUNK_PART(e)   field(e, 24, 8)
#define CHUNK_OLDEST(e) ((int64_t)field(e, 33, 11))
#define STAMP_EPOCH(e)  field(e, 0, 16)
#define STAMP_MS(e)     ((int64_t)field(e, 17, 11))
#define STAMP_DIGEST(e) field(e, 29, 16)

static err_t note_entry(void *ctx, const char *key)
{
    struct entries *l = ctx;
    const char *name = key + strlen(l->folder) + 1;
    struct entry e = {""};
    __atomic_add_fetch(&l->repository->io->files_seen, 1, __ATOMIC_RELAXED);
    if (strlen(name) != l->name_bytes || !backup_is_archive_name(name) || strchr(name, '/'))
        return OK;
    memcpy(e.name, name, l->name_bytes);
    buf_put(&l->all, &e, sizeof e);
    return OK;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(a, b);
}

/* The caller frees out->all, also after an error. */
static err_t list_entries(struct repository *r, const char *folder, size_t name_bytes,
                          struct entries *out)
{
    *out = (struct entries){.repository = r, .folder = folder, .name_bytes = name_bytes};
    TRY(r->objects->calls->list(r->objects, folder, note_entry, out));
    out->at = (void *)out->all.p;
    out->count = out->all.n / sizeof *out->at;
    if (out->count)
        qsort(out->at, out->count, sizeof *out->at, by_name);
    return OK;
}

/* Returns the first chunk that may have writes which arrived at that time or later. */
static size_t first_needed(const struct entries *chunks, int64_t ms)
{
    size_t first = 0;
    for (size_t i = 0; i < chunks->count && CHUNK_FROM(&chunks->at[i]) <= ms; i++) {
        const struct entry *e = &chunks->at[i];
        if (CHUNK_TO(e) > CHUNK_FROM(e) && CHUNK_TO(e) < ms)
            first = i + 1;
    }
    return first;
}

/* Returns the first chunk to replay after a base that began at that time. Chunks count only if the
 * log continues from them to the base without a gap. Otherwise they could bring back a row whose
 * deletion is in the gap, and whose tombstone was purged before the base. */
static size_t first_replayed(const struct entries *chunks, int64_t base_ms)
{
    size_t first = first_needed(chunks, base_ms - ARCHIVE_NEAR_MS);
    int64_t reached_ms = INT64_MIN;
    for (size_t i = first; i < chunks->count; i++) {
        const struct entry *e = &chunks->at[i];
        if (CHUNK_FROM(e) > reached_ms)
            first = i;
        if (CHUNK_TO(e) > reached_ms)
            reached_ms = CHUNK_TO(e);
        if (reached_ms >= base_ms)
            return first;
    }
    return chunks->count;
}

/* Returns the stamp that says which state was the newest at that time, or the first one. */
static size_t stamp_at(const struct entries *stamps, int64_t ms)
{
    size_t found = 0;
    for (size_t i = 0; i < stamps->count; i++)
        if (STAMP_MS(&stamps->at[i]) <= ms &&
            STAMP_EPOCH(&stamps->at[i]) != STAMP_EPOCH(&stamps->at[found]))
            found = i;
    return found;
}

static const char *state_key(struct repository *r, const struct entry *stamp)
{
    return archive_key(r, "states",
                       (const char *)arena_printf(r->fail->arena, "%.16s", stamp->name).p);
}

/* --- What no base needs ----------------------------------------------------------------------- */

struct pruning {
    struct repository *repository;
    int64_t ms;
    objects_visitor *visit;
    void *ctx;
    const char *first_kept; /* the name before which temporary files are needless */
};

static err_t visit_leftover(void *ctx, const char *key)
{
    const struct pruning *p = ctx;
    bool is_old = strcmp(strrchr(key, '/') + 1, p->first_kept) < 0;
    return is_old && removal_is_leftover(key) ? p->visit(p->ctx, key) : OK;
}

/* Later ones may be files that are being written. */
static err_t prune_leftovers(struct pruning p, const char *folder, const char *first_kept)
{
    p.first_kept = first_kept;
    return p.repository->objects->calls->list(p.repository->objects, folder, visit_leftover, &p);
}

static err_t visit_entry(const struct pruning *p, const struct entries *l, size_t i)
{
    char key[512];
    snprintf(key, sizeof key, "%s/%s", l->folder, l->at[i].name);
    return p->visit(p->ctx, key);
}

static err_t prune_node(void *ctx, const char *folder)
{
    const struct pruning *p = ctx;
    struct entries chunks;
    err_t err = list_entries(p->repository, folder, CHUNK_NAME_BYTES, &chunks);
    size_t end = first_needed(&chunks, p->ms);
    for (size_t i = 0; err == OK && i < end; i++)
        err = visit_entry(p, &chunks, i);
    if (err == OK && end)
        err = prune_leftovers(*p, folder, chunks.at[end - 1].name);
    buf_free(&chunks.all);
    return err;
}

err_t archive_visit_needless(struct repository *r, int64_t needed_ms, objects_visitor *visit,
                             void *ctx)
{
    struct pruning p = {r, needed_ms, visit, ctx, NULL};
    struct entries stamps;
    TRY(r->objects->calls->list_folders(r->objects, archive_key(r, "logs", NULL), prune_node, &p));
    err_t err = list_entries(r, archive_key(r, "times", NULL), STAMP_NAME_BYTES, &stamps);
    size_t end = stamp_at(&stamps, p.ms);
    if (err == OK && end)
        err = prune_leftovers(p, stamps.folder, stamps.at[end - 1].name);
    if (err == OK && end)
        err = prune_leftovers(p, archive_key(r, "states", NULL), stamps.at[end - 1].name);
    for (size_t i = 0; err == OK && i < end; i++) {
        err = visit_entry(&p, &stamps, i);
        if (err == OK && STAMP_EPOCH(&stamps.at[i]) != STAMP_EPOCH(&stamps.at[i + 1]))
            err = visit(ctx, state_key(r, &stamps.at[i]));
    }
    buf_free(&stamps.all);
    return err;
}

/* --- What each node covers -------------------------------------------------------------------- */

struct survey {
    struct repository *repository;
    /* By host id, the ascending bounds of the times that its log covers: [from, to, from, to…] */
    json_t *covered;
    json_t *chunks; /* NULL: they are not wanted */
    /* By keyspace, [[from, to]…] in no order: gaps in a quorum, and in all replicas. */
    json_t *gaps[2];
};

static int64_t bound_at(const json_t *bounds, size_t i)
{
    return json_integer_value(json_array_get(bounds, i));
}

static void cover(json_t *bounds, struct span s)
{
    size_t count = json_array_size(bounds);
    if (count == 0 || bound_at(bounds, count - 1) < s.from) {
        json_array_append_new(bounds, json_integer(s.from));
        json_array_append_new(bounds, json_integer(s.to));
    } else if (bound_at(bounds, count - 1) < s.to) {
        json_array_set_new(bounds, count - 1, json_integer(s.to));
    }
}

/* A round covers its time if all parts before its last one are there. They sort before it. */
static void take_chunks(struct survey *s, const char *host, const struct entries *chunks)
{
    const struct backup_archive *a = &s->repository->io->archive;
    json_t *bounds = json_array();
    uint64_t parts = 0;
    for (size_t i = first_replayed(chunks, a->from_ms); i < chunks->count; i++) {
        const struct entry *e = &chunks->at[i];
        if (i && CHUNK_FROM(e) != CHUNK_FROM(e - 1))
            parts = 0;
        if (CHUNK_TO(e) == CHUNK_FROM(e))
            parts += CHUNK_PART(e) == parts;
        else if (CHUNK_PART(e) <= parts)
            cover(bounds, (struct span){CHUNK_FROM(e), CHUNK_TO(e)});
        if (s->chunks && CHUNK_OLDEST(e) && CHUNK_OLDEST(e) - ARCHIVE_NEAR_MS <= a->at_ms)
            json_array_append_new(s->chunks, json_sprintf("%s/%s", host, e->name));
    }
    json_object_set_new(s->covered, host, bounds);
}

static err_t survey_node(void *ctx, const char *folder)
{
    struct survey *s = ctx;
    const char *host = strrchr(folder, '/') + 1;
    struct entries chunks;
    err_t err = list_entries(s->repository, folder, CHUNK_NAME_BYTES, &chunks);
    if (err == OK && backup_is_archive_name(host) && strlen(host) < 64)
        take_chunks(s, host, &chunks);
    buf_free(&chunks.all);
    return err;
}

/* --- Gaps ------------------------------------------------------------------------------------- */

/* Returns how many of the hosts cover that time, and lowers *until to when that may change. */
static size_t count_covering(const struct survey *s, const json_t *hosts, int64_t ms,
                             int64_t *until)
{
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const char *host = json_string_value(json_array_get(hosts, i));
        const json_t *bounds = host ? json_object_get(s->covered, host) : NULL;
        size_t passed = 0;
        while (passed < json_array_size(bounds) && bound_at(bounds, passed) <= ms)
            passed++;
        count += passed % 2;
        if (passed < json_array_size(bounds) && bound_at(bounds, passed) < *until)
            *until = bound_at(bounds, passed);
    }
    return count;
}

static void add_gap(json_t *gaps, const char *keyspace, struct span gap)
{
    if (json_object_get(gaps, keyspace) == NULL)
        json_object_set_new(gaps, keyspace, json_array());
    json_t *all = json_object_get(gaps, keyspace), *other;
    for (size_t i = json_array_size(all); i-- > 0;) {
        other = json_array_get(all, i);
        if (bound_at(other, 0) > gap.to || bound_at(other, 1) < gap.from)
            continue;
        gap.from = bound_at(other, 0) < gap.from ? bound_at(other, 0) : gap.from;
        gap.to = bound_at(other, 1) > gap.to ? bound_at(other, 1) : gap.to;
        json_array_remove(all, i);
    }
    json_array_append_new(all, json_pack("[II]", (json_int_t)gap.from, (json_int_t)gap.to));
}

static void find_gaps(struct survey *s, json_t *replicas, struct span during)
{
    const char *keyspace;
    json_t *sets, *hosts;
    size_t i;
    json_object_foreach(replicas, keyspace, sets)
    {
        json_array_foreach(sets, i, hosts)
        {
            size_t all = json_array_size(hosts);
            for (int64_t ms = during.from, until; all && ms < during.to; ms = until) {
                until = during.to;
                size_t count = count_covering(s, hosts, ms, &until);
                if (all - count > all / 2)
                    add_gap(s->gaps[0], keyspace, (struct span){ms, until});
                if (count == 0)
                    add_gap(s->gaps[1], keyspace, (struct span){ms, until});
            }
        }
    }
}

/* The state is read again only where the replicas have changed. */
static err_t walk_states(struct survey *s, const struct entries *stamps)
{
    struct repository *r = s->repository;
    const struct backup_archive *a = &r->io->archive;
    size_t i = stamp_at(stamps, a->from_ms);
    for (int64_t ms = a->from_ms; i < stamps->count && ms < a->to_ms;) {
        const struct entry *first = &stamps->at[i];
        json_t *state;
        while (i < stamps->count && (STAMP_EPOCH(&stamps->at[i]) == STAMP_EPOCH(first) ||
                                     STAMP_DIGEST(&stamps->at[i]) == STAMP_DIGEST(first)))
            i++;
        int64_t until = a->to_ms;
        for (size_t k = i; k < stamps->count; k++)
            until = STAMP_MS(&stamps->at[k]) < until ? STAMP_MS(&stamps->at[k]) : until;
        if (until <= ms)
            continue;
        TRY(manifest_read(r, state_key(r, first), &state));
        find_gaps(s, json_object_get(state, "replicas"), (struct span){ms, until});
        json_decref(state);
        ms = until;
    }
    return OK;
}

static json_t *list_gaps(const struct survey *s)
{
    json_t *list = json_array(), *all, *gap;
    const char *keyspace;
    size_t i;
    for (int is_total = 0; is_total < 2; is_total++)
        json_object_foreach(s->gaps[is_total], keyspace, all)
        {
            json_array_foreach(all, i, gap)
            {
                json_array_append_new(list,
                                      json_pack("{s:s,s:O,s:O,s:b}", "keyspace", keyspace,
                                                "from_ms", json_array_get(gap, 0), "to_ms",
                                                json_array_get(gap, 1), "is_total", is_total));
            }
        }
    return list;
}

static err_t take_state(struct repository *r, const struct entry *stamp)
{
    const char *key = state_key(r, stamp);
    json_t *state;
    TRY(manifest_read(r, key, &state));
    json_object_set(r->io->result, "keyspaces", json_object_get(state, "keyspaces"));
    err_t err = manifest_take_schema(r, key, state);
    json_decref(state);
    return err;
}

/* A node sends a state before the log that follows it, so the logs are listed first. */
static err_t run_survey(struct survey *s, struct entries *stamps)
{
    struct repository *r = s->repository;
    const struct backup_archive *a = &r->io->archive;
    const char *folder = archive_key(r, "times", NULL);
    TRY(r->objects->calls->list_folders(r->objects, archive_key(r, "logs", NULL), survey_node, s));
    TRY(list_entries(r, folder, STAMP_NAME_BYTES, stamps));
    size_t stamp = stamp_at(stamps, a->at_ms);
    if (stamps->count == 0 || (a->at_ms && STAMP_MS(&stamps->at[stamp]) > a->at_ms))
        return fail_set(r->fail, ERR_NOT_FOUND, "%s/%s has no schema of that time",
                        r->objects->location, folder);
    TRY(walk_states(s, stamps));
    r->io->result = json_pack("{s:o,s:O*}", "gaps", list_gaps(s), "chunks", s->chunks);
    return a->at_ms ? take_state(r, &stamps->at[stamp]) : OK;
}

err_t archive_survey(struct repository *r)
{
    struct survey s = {.repository = r,
                       .covered = json_object(),
                       .chunks = r->io->archive.at_ms ? json_array() : NULL,
                       .gaps = {json_object(), json_object()}};
    struct entries stamps = {0};
    err_t err = run_survey(&s, &stamps);
    buf_free(&stamps.all);
    json_decref(s.covered);
    json_decref(s.chunks);
    json_decref(s.gaps[0]);
    json_decref(s.gaps[1]);
    return err;
}
