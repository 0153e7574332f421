/* The planted bugs of backups. */
#include "server/backup/files/backups_priv.h"
#include "tests/sim/sim.h"

/* The ranges of a step that got no reply are taken as done. */
void __real_job_step_returned(struct message_bytes *m);
void __wrap_job_step_returned(struct message_bytes *m);
void __wrap_job_step_returned(struct message_bytes *m)
{
    if (plant_is(PLANT_LOST_STEP_SKIPPED) && m->head.err != OK) {
        m->head.err = OK;
        buf_put_str(&m->reply, "{\"ranges\": [], \"pieces\": [], \"done\": 100}");
    }
    __real_job_step_returned(m);
}

/* A piece is taken as intact because it exists. */
err_t __real_backup_piece_put(struct repository *r);
err_t __wrap_backup_piece_put(struct repository *r);
err_t __wrap_backup_piece_put(struct repository *r)
{
    if (!plant_is(PLANT_DAMAGED_PIECE_REUSED))
        return __real_backup_piece_put(r);
    struct buf found = {0};
    seal_name(&r->key, buf_bytes(&r->io->bytes), r->io->name);
    err_t err = backup_piece_get(r, r->io->name, &found);
    buf_free(&found);
    r->io->stored_bytes = 0;
    return err == ERR_NOT_FOUND ? __real_backup_piece_put(r) : OK;
}
