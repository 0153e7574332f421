/* The setting of the continuous backup in the metadata log, which does not interpret it.
 *
 *     BACKUP = setting                        empty: the continuous backup is off */
#include "server/cluster/metadata/metadata_priv.h"

err_t metadata_apply_backup(struct metadata_state *s, struct cur *c, struct fail *fail)
{
    if (s->features < FEATURE_CONTINUOUS_BACKUP || cur_left(c) > METADATA_BACKUP_MAX)
        return fail_set(fail, ERR_CORRUPT, "The metadata entry does not fit: bad backup setting");
    s->backup = arena_dup(&s->arena, cur_take(c, cur_left(c)));
    return OK;
}

err_t metadata_backup_make(struct metadata *m, struct proposal *p, bool *done, struct fail *fail)
{
    *done = bytes_equal(p->backup, m->state->backup);
    if (*done)
        return OK;
    if (p->backup.n > METADATA_BACKUP_MAX)
        return fail_set(fail, ERR_INVALID, "the setting of a backup may have at most %d bytes",
                        METADATA_BACKUP_MAX);
    metadata_entry_begin(&p->value, METADATA_BACKUP, metadata_self(m), prng_u64(&m->random));
    buf_put_bytes(&p->value, p->backup);
    return OK;
}

void metadata_propose_backup(struct metadata *m, struct now now, struct bytes setting)
{
    m->now = now;
    ensure(m->state != NULL);
    struct proposal *p = metadata_proposal_new(m, METADATA_BACKUP);
    p->backup = arena_dup(&p->arena, setting);
    p->is_asked = true;
    metadata_proposal_add(m, p);
    metadata_drive(m);
}
