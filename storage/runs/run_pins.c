/* Which runs a repair session sees: those that existed after its last flush. It ignores later ones
 * as it ignores memtables, because they have no corrections. A session without a pin sees all runs,
 * which is right but slow. */
#include "storage/store_priv.h"

static struct run_pin *find(const struct store *s, const struct uuid *session)
{
    for (size_t i = 0; session && i < s->runs.pins_count; i++)
        if (uuid_equal(&s->runs.pins[i].session, session))
            return &s->runs.pins[i];
    return NULL;
}

void store_runs_unpin(struct store *s, const struct uuid *session)
{
    struct run_pin *p = find(s, session);
    if (p)
        memmove(p, p + 1, (--s->runs.pins_count - (size_t)(p - s->runs.pins)) * sizeof *p);
}

void store_runs_pin(struct store *s, const struct uuid *session)
{
    struct store_runs *r = &s->runs;
    if (find(s, session))
        return;
    if (r->pins_count == RUN_PINS_MAX)
        store_runs_unpin(s, &r->pins->session);
    r->pins = xrealloc(r->pins, (r->pins_count + 1) * sizeof *r->pins);
    r->pins[r->pins_count++] = (struct run_pin){*session, UINT64_MAX};
}

void runs_move_pin(struct store *s, const struct uuid *session, uint64_t last)
{
    struct run_pin *p = find(s, session);
    if (p)
        p->last = last;
}

bool runs_cross_pin(const struct store *s, const struct run *first, const struct run *last)
{
    for (size_t i = 0; i < s->runs.pins_count; i++)
        if (first->first <= s->runs.pins[i].last && s->runs.pins[i].last < last->first)
            return true;
    return false;
}

void store_runs_read_for(struct store *s, const struct uuid *session)
{
    s->runs.shown = find(s, session);
}

err_t runs_show(struct store *s, const struct run_list *l, struct merged_view *v)
{
    uint64_t last = s->runs.shown ? s->runs.shown->last : UINT64_MAX;
    for (size_t i = 0; l && i < l->count && l->runs[i].first <= last; i++) {
        struct run_reader *reader = &l->runs[i].file->reader;
        TRY(run_reader_begin(reader, &l->runs[i], s->hash_seed));
        kv_reader_leave_cold(reader->view.map.txn, s->runs.leaves_cold);
        v->runs[v->runs_count++] = reader;
    }
    return OK;
}
