/* Decides which of the pieces that a backup reuses are downloaded and compared. See "Reuse" in
 * server/backup/FORMAT.md. */
#include "server/backup/files/backups_priv.h"

static const char *const damage_key = TURNS_FOLDER "/damage";

static uint32_t period_of(const struct repository *r)
{
    return location_scheme(r->io->place.location)->check_period;
}

/* Backups of other clusters or keyspaces have other pieces, and so do bases, so each such series
 * counts its own turns. */
static const char *series_key(struct repository *r)
{
    const struct manifest *m = r->io->manifest;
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
    if (period_of(r) == 1)
        return OK;
    TRY(repository_get_number(r, series_key(r), &turn));
    TRY(repository_get_number(r, damage_key, &is_damaged));
    r->io->manifest->run.check =
        (struct piece_check){is_damaged ? 1 : period_of(r), (uint32_t)turn};
    return OK;
}

err_t turns_end(struct repository *r)
{
    const struct manifest *m = r->io->manifest;
    if (m->run.check.period == 0)
        return OK;
    if (m->run.check.period == 1 && m->run.asked.count + m->head.left_out.count == 0)
        TRY(turns_note_damage(r, false));
    return repository_put_number(r, series_key(r), m->run.check.turn + 1u);
}

/* It writes only if something changes, because a verification may have read-only access. */
err_t turns_note_damage(struct repository *r, bool is_damaged)
{
    int64_t was_damaged;
    if (period_of(r) == 1)
        return OK;
    TRY(repository_get_number(r, damage_key, &was_damaged));
    if (is_damaged == (was_damaged != 0))
        return OK;
    return is_damaged ? repository_put_number(r, damage_key, 1)
                      : r->objects->calls->remove(r->objects, &damage_key, 1);
}
