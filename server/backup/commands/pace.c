/* See pace.h. */
#include "server/backup/commands/pace.h"

#include "cql/base/rate.h"

int64_t backup_pace_limit(const struct admin *a)
{
    return json_integer_value(json_object_get(a->settings, "backup_bytes_per_s"));
}

bool backup_pace_allows(struct admin_request *r, size_t bytes, struct mono_us until,
                        admin_route *again)
{
    struct admin *a = r->admin;
    struct mono_us turn = a->backup_busy_until;
    if (turn.us > a->now.mono.us) {
        admin_sleep(r, turn.us < until.us ? turn : until, again);
        return false;
    }
    a->backup_busy_until = rate_take(turn, a->now.mono, bytes, backup_pace_limit(a));
    return true;
}
