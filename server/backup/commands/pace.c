/* See pace.h. */
#include "server/backup/commands/pace.h"

#include "cql/base/rate.h"

void backup_pace_take(struct admin_request *r, size_t bytes, admin_route *then)
{
    struct admin *a = r->admin;
    int64_t bytes_per_s = json_integer_value(json_object_get(a->settings, "backup_bytes_per_s"));
    struct mono_us turn = a->backup_busy_until;
    a->backup_busy_until = rate_take(turn, a->now.mono, bytes, bytes_per_s);
    if (turn.us <= a->now.mono.us)
        then(r);
    else
        admin_sleep(r, turn, then);
}
