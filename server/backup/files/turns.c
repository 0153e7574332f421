/* Decides which of the pieces that a backup reuses are downloaded and compared, and from which
 * backup it takes sections. See "Reuse" in server/backup/FORMAT.md. */
#include "server/backup/files/backups_priv.h"

enum { CHECK_PERIOD = 12 };

static const char *const damage_key = TURNS_FOLDER "/damage";

/* Backups of other clusters or keyspaces have other pieces, and so do bases, so each such series
 * counts its own turns. */
static const char *series_key(struct repository *r, const struct manifest *m)
{
    struct buf series = buf_in(r->fail->arena);
    char name[PIECE_NAME_BYTES + 1];
    buf_printf(&series, "%s %d ", m->head.cluster.id, m->head.is_base);
    buf_put_bytes(&series, buf_bytes(&m->run.asked.packed));
    seal_name(&r->key, buf_bytes(&series), name);
    return repository_key(r, TURNS_FOLDER, name);
}

err_t turns_take(struct repository *r)
{
    int64_t turn, is_damaged;
    TRY(repository_get_number(r, series_key(r, r->io->manifest), &turn));
    TRY(repository_get_number(r, damage_key, &is_damaged));
    r->io->manifest->run.check =
        (struct piece_check){is_damaged ? 1 : CHECK_PERIOD, (uint32_t)turn};
    return OK;
}

err_t turns_end(struct repository *r)
{
    const struct manifest *m = r->io->manifest;
    if (m->run.check.period == 0)
        return OK;
    if (m->run.check.period == 1 && m->run.asked.count + m->head.left_out.count == 0)
        TRY(turns_note_damage(r, false));
    return repository_put_number(r, series_key(r, m), m->run.check.turn + 1u);
}

static const char *latest_key(struct repository *r, const struct manifest *m)
{
    return (const char *)arena_printf(r->fail->arena, "%s.tag", series_key(r, m)).p;
}

err_t turns_note_latest(struct repository *r)
{
    const struct manifest *m = r->io->manifest;
    for (size_t i = 0; i < m->tables_count; i++)
        if (m->tables[i].sections_count)
            return r->objects->calls->put(r->objects, latest_key(r, m), bytes_str(r->io->tag),
                                          false);
    return OK;
}

err_t turns_find_latest(struct repository *r, const struct manifest *record, const char **tag)
{
    TRY(r->objects->calls->get(r->objects, latest_key(r, record), &r->stored));
    *tag = arena_cstr(r->fail->arena, buf_bytes(&r->stored));
    return backup_is_tag(*tag) ? OK : ERR_NOT_FOUND;
}

/* It writes only if something changes, because a verification may have read-only access. */
err_t turns_note_damage(struct repository *r, bool is_damaged)
{
    int64_t was_damaged;
    TRY(repository_get_number(r, damage_key, &was_damaged));
    if (is_damaged == (was_damaged != 0))
        return OK;
    return is_damaged ? repository_put_number(r, damage_key, 1)
                      : r->objects->calls->remove(r->objects, &damage_key, 1);
}
