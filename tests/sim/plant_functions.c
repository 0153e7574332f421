/* Planted bugs of functions and rate limits: see plant.c. */
#include "cql/func/call_log.h"
#include "server/execute/hot_partitions.h"
#include "server/execute/slices.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

/* --- The rows that arrive while a request is paused are lost ---------------------------------- */

WRAPS(slices_reply);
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

/* --- A rehearsed call is used although its row has changed ------------------------------------ */

WRAPS(call_log_replay);
bool __wrap_call_log_replay(struct call_log *l, struct logged_call *call)
{
    struct call_log again = *l;
    bool is_replayed = __real_call_log_replay(l, call);
    if (!is_replayed && again.at < again.bytes.n && plant_is(PLANT_STALE_CALL_REPLAYED)) {
        /* Asks again with the logged first argument of ks.plus(). */
        struct cur entry = cur_of(bytes_skip(buf_bytes(&again.bytes), again.at));
        entry = cur_of(cur_lstr(&entry));
        (void)cur_lstr(&entry);
        struct bytes args[2] = {cur_varint(&entry) ? cur_take(&entry, 4) : BYTES_NULL,
                                call->args[1]};
        struct logged_call stale = {.function = call->function, .args = args, .args_count = 2};
        is_replayed = __real_call_log_replay(&again, &stale);
        call->result = stale.result;
    }
    if (!is_replayed)
        return false;
    coverage_reach(SITUATION_CALL_REPLAYED);
    return true;
}

/* --- The rate limit is ignored, or counts all partitions together ----------------------------- */

WRAPS(hot_partitions_check);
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
