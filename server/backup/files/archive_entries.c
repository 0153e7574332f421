/* See archive_entries.h. */
#include "server/backup/files/archive_entries.h"

#include "cql/base/ascii.h"

#include <stdlib.h>

uint64_t archive_field(const struct archive_entry *e, size_t at, size_t digits)
{
    uint64_t n = 0;
    for (size_t i = 0; i < digits; i++)
        n = n << 4 | (hex_digit((uint8_t)e->name[at + i]) & 15);
    return n;
}

static err_t note_entry(void *ctx, const char *key)
{
    struct archive_entries *l = ctx;
    const char *name = key + strlen(l->folder) + 1;
    struct archive_entry e = {""};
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

err_t archive_list_entries(struct repository *r, const char *folder, size_t name_bytes,
                           struct archive_entries *out)
{
    *out = (struct archive_entries){.repository = r, .folder = folder, .name_bytes = name_bytes};
    TRY(r->objects->calls->list(r->objects, folder, note_entry, out));
    out->at = (void *)out->all.p;
    out->count = out->all.n / sizeof *out->at;
    if (out->count)
        qsort(out->at, out->count, sizeof *out->at, by_name);
    return OK;
}

size_t archive_first_needed(const struct archive_entries *chunks, int64_t ms)
{
    size_t first = 0;
    for (size_t i = 0; i < chunks->count && CHUNK_FROM(&chunks->at[i]) <= ms; i++) {
        const struct archive_entry *e = &chunks->at[i];
        if (CHUNK_TO(e) > CHUNK_FROM(e) && CHUNK_TO(e) < ms)
            first = i + 1;
    }
    return first;
}

size_t archive_stamp_at(const struct archive_entries *stamps, int64_t ms)
{
    size_t found = 0;
    for (size_t i = 0; i < stamps->count; i++)
        if (STAMP_MS(&stamps->at[i]) <= ms &&
            STAMP_EPOCH(&stamps->at[i]) != STAMP_EPOCH(&stamps->at[found]))
            found = i;
    return found;
}

const char *archive_state_key(struct repository *r, const char *cluster_id,
                              const struct archive_entry *stamp)
{
    return archive_key(r, cluster_id, "states",
                       (const char *)arena_printf(r->fail->arena, "%.16s", stamp->name).p);
}
