/* Finds the files in the archive of a continuous backup that no base needs any more. */
#include "server/backup/files/archive_entries.h"

#include <stdio.h>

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

static err_t visit_entry(const struct pruning *p, const struct archive_entries *l, size_t i)
{
    char key[512];
    snprintf(key, sizeof key, "%s/%s", l->folder, l->at[i].name);
    return p->visit(p->ctx, key);
}

static err_t prune_node(void *ctx, const char *folder)
{
    const struct pruning *p = ctx;
    struct archive_entries chunks;
    err_t err = archive_list_entries(p->repository, folder, CHUNK_NAME_BYTES, &chunks);
    size_t end = archive_first_needed(&chunks, p->ms);
    for (size_t i = 0; err == OK && i < end; i++)
        err = visit_entry(p, &chunks, i);
    if (err == OK && end)
        err = prune_leftovers(*p, folder, chunks.at[end - 1].name);
    buf_free(&chunks.all);
    return err;
}

err_t archive_visit_needless(struct repository *r, const char *cluster_id, int64_t needed_ms,
                             objects_visitor *visit, void *ctx)
{
    struct pruning p = {r, needed_ms, visit, ctx, NULL};
    struct archive_entries stamps;
    TRY(r->objects->calls->list_folders(r->objects, archive_key(r, cluster_id, "logs", NULL),
                                        prune_node, &p));
    err_t err = archive_list_entries(r, archive_key(r, cluster_id, "times", NULL), STAMP_NAME_BYTES,
                                     &stamps);
    size_t end = archive_stamp_at(&stamps, p.ms);
    if (err == OK && end)
        err = prune_leftovers(p, stamps.folder, stamps.at[end - 1].name);
    if (err == OK && end)
        err =
            prune_leftovers(p, archive_key(r, cluster_id, "states", NULL), stamps.at[end - 1].name);
    for (size_t i = 0; err == OK && i < end; i++) {
        err = visit_entry(&p, &stamps, i);
        if (err == OK && STAMP_EPOCH(&stamps.at[i]) != STAMP_EPOCH(&stamps.at[i + 1]))
            err = visit(ctx, archive_state_key(r, cluster_id, &stamps.at[i]));
    }
    buf_free(&stamps.all);
    return err;
}
