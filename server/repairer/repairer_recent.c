/* Chooses the timestamps since which a session compares recent writes (repair/session_recent.c).
 * A wrong choice costs time, and nothing else. */
#include "server/repairer/repairer_priv.h"

#include "server/repairer/repair_shard.h"
#include "storage/horizon.h"

/* Clients' clocks differ from ours, so a time is moved back by this part of its age. */
enum { MARGIN_PART = 32 };

/* Returns the earlier of two times, of which 0 is none. */
static int64_t earlier(int64_t a, int64_t b)
{
    return a == 0 || (b && b < a) ? b : a;
}

/* The time 0 is none, and stays so. */
static int64_t with_margin(int64_t us, int64_t now_us)
{
    if (us == 0)
        return 0;
    us = us < now_us ? us - (now_us - us) / MARGIN_PART : now_us;
    return us > 0 ? us : 1;
}

/* Returns the time of the first write that some participant is known to lack, or 0. */
static int64_t first_missed_us(const struct view *v, const struct repair_session_options *o)
{
    int64_t us = 0;
    for (size_t i = 0; i < o->participants_count; i++) {
        const struct member *m = view_member(v, o->participants[i]);
        us = earlier(us, m ? m->first_missed.us : 0);
    }
    return us;
}

/* Returns the time up to which all ranges were repaired with all replicas, or 0. */
static int64_t repaired_us(const struct repairer *r, const struct repair_session_options *o)
{
    int64_t now_s = wall_s(repairer_env(r)->now.wall), least_s = now_s, frozen_s;
    for (size_t i = 0; i < o->ranges_count; i++) {
        frozen_s =
            horizon_repaired_s(r->shard->horizons, o->table, o->ranges[i].after, o->ranges[i].to);
        least_s = frozen_s < least_s ? frozen_s : least_s;
    }
    return least_s > 0 ? least_s * 1000000 : 0;
}

void repairer_choose_hints(const struct repairer *r, struct wall_us equal_until,
                           struct repair_session_options *o)
{
    const struct coord_env *e = repairer_env(r);
    int64_t now_us = e->now.wall.us, repaired = with_margin(repaired_us(r, o), now_us);
    /* It has no margin, which would reach the copied rows in the level (repair_shard.c). */
    int64_t copied = equal_until.us ? repair_in_flight_since_us(equal_until) : 0;
    int64_t known = earlier(with_margin(first_missed_us(e->view, o), now_us), copied);
    int64_t likely = known ? known : with_margin(repair_in_flight_since_us(e->now.wall), now_us);
    o->is_behind = known != 0;
    /* What was missed before the last repair has been delivered by it. */
    o->since_us[0] = likely > repaired ? likely : repaired;
    o->since_us[1] = repaired ? repaired : with_margin(likely, now_us);
}
