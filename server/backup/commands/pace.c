/* See pace.h. */
#include "server/backup/commands/pace.h"

#include "cql/base/rate.h"

/* When the limit changes, nobody waits any longer for what was written under the old one. */
static void note_limit(struct admin *a)
{
    int64_t bytes_per_s = json_integer_value(json_object_get(a->settings, "backup_bytes_per_s"));
    if (bytes_per_s != a->backup_bytes_per_s)
        a->backup_busy_until.us = 0;
    a->backup_bytes_per_s = bytes_per_s;
}

void backup_pace_take(struct admin_request *r, size_t bytes, admin_route *then)
{
    struct admin *a = r->admin;
    note_limit(a);
    struct mono_us turn = a->backup_busy_until;
    a->backup_busy_until = rate_take(turn, a->now.mono, bytes, a->backup_bytes_per_s);
    if (turn.us <= a->now.mono.us) {
        then(r);
        return;
    }
    r->paced_until = turn;
    r->then = then;
    r->asked.missing = 1;
}

struct mono_us backup_pace_tick(struct admin *a, struct now now)
{
    struct mono_us next = MONO_NEVER;
    list_for_each_safe(it, tmp, &a->requests)
    {
        struct admin_request *r = container_of(it, struct admin_request, item);
        if (r->paced_until.us == 0)
            continue;
        note_limit(a);
        if (r->done && r->paced_until.us > now.mono.us &&
            r->paced_until.us <= a->backup_busy_until.us) {
            next = r->paced_until.us < next.us ? r->paced_until : next;
            continue;
        }
        r->paced_until.us = 0;
        admin_message(a, now, &r->answers[0].head); /* the last answer stands for the missing one */
    }
    return next;
}
