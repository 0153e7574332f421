/* See join_time.h. */
#include "server/admin/join_time.h"

enum { MINUTE_S = 60, HOUR_S = 60 * MINUTE_S, DAY_S = 24 * HOUR_S, LEFT_S_MAX = 1000 * DAY_S };

int64_t join_time_left_s(struct join_time *t, struct mono_us now, double stored_kib,
                         double expected_kib)
{
    if (expected_kib < 0 || !t->has_begun)
        *t = (struct join_time){!(expected_kib < 0), now, stored_kib};
    if (stored_kib <= t->first_kib || !(stored_kib < expected_kib))
        return -1;
    double taken_s = (double)(now.us - t->began.us) / 1e6;
    double left_s = taken_s * (expected_kib - stored_kib) / (stored_kib - t->first_kib);
    return left_s < LEFT_S_MAX ? (int64_t)left_s : -1;
}

void join_time_print(double fraction, int64_t left_s, struct buf *out)
{
    static const struct unit {
        int64_t seconds;
        const char *name;
    } units[] = {{DAY_S, "days"}, {HOUR_S, "hours"}, {MINUTE_S, "minutes"}};
    buf_printf(out, "has about %d%% of its data; ", (int)(100 * fraction));
    for (const struct unit *u = units; u < units + sizeof units / sizeof *units; u++)
        if (left_s >= 2 * u->seconds && left_s < LEFT_S_MAX) {
            buf_printf(out, "about %lld %s left",
                       (long long)((left_s + u->seconds / 2) / u->seconds), u->name);
            return;
        }
    buf_put_str(out, left_s >= 0 && left_s < LEFT_S_MAX
                         ? "less than 2 minutes left, and then a comparison with the other replicas"
                         : "the time left is not known");
}
