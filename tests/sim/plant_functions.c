/* Planted bugs of functions and rate limits: see plant.c. */
#include "server/execute/hot_partitions.h"
#include "server/execute/slices.h"
#include "tests/sim/sim.h"

/* --- The rows that arrive while a request is paused are lost ---------------------------------- */

void __real_slices_reply(struct request *r, struct message *m);
void __wrap_slices_reply(struct request *r, struct message *m);
void __wrap_slices_reply(struct request *r, struct message *m)
{
    if (slices_is_in_step(r) && message_as_read(m)) {
        struct message_read *read = container_of(m, struct message_read, head);
        coverage_reach(SITUATION_REPLY_WHILE_PAUSED);
        if (plant_is(PLANT_PAUSE_LOSES_ROWS))
            read->result.n = read->marks.n = 0;
    }
    __real_slices_reply(r, m);
}

/* --- The rate limit is ignored, or counts all partitions together ----------------------------- */

err_t __real_hot_partitions_check(struct request *r, const struct table *t,
                                  const struct bytes *keys, size_t count, bool is_write);
err_t __wrap_hot_partitions_check(struct request *r, const struct table *t,
                                  const struct bytes *keys, size_t count, bool is_write);
err_t __wrap_hot_partitions_check(struct request *r, const struct table *t,
                                  const struct bytes *keys, size_t count, bool is_write)
{
    struct bytes same = bytes_str("");
    if (plant_is(PLANT_RATE_LIMIT_IGNORED))
        return OK;
    return plant_is(PLANT_RATE_LIMIT_SHARED)
               ? __real_hot_partitions_check(r, t, &same, 1, is_write)
               : __real_hot_partitions_check(r, t, keys, count, is_write);
}
