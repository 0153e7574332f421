/* Reads the partitions of a SELECT one after another: see select_serial.h. */
#include "cql/plan/read/select_serial.h"
#include "cql/plan/read/select_priv.h"

/* Each partition takes its own round trips, and all of a page share one timeout. */
enum { PAGE_PARTITIONS_MAX = 100 };

err_t select_serial_begin(struct select_run *r)
{
    if (r->fits_one_page && !r->select->is_aggregate && !r->select->groups)
        return fail_set(r->env->fail, ERR_INVALID,
                        "SERIAL/LOCAL_SERIAL consistency may only be requested for one partition "
                        "at a time");
    if (r->statement->base) /* a view plans its own reads */
        return OK;
    r->keys_after = (uint32_t)r->command.keys_count - 1;
    r->command.keys_count = 1;
    return OK;
}

bool select_serial_next(struct select_run *r)
{
    if (r->keys_after == 0 || r->page_full || r->finished)
        return false;
    r->in_partition = r->partition_skip = false;
    r->position =
        (struct read_position){.partition_done = true, .pk = bytes_str(""), .ck = bytes_str("")};
    if (r->paged && ++r->keys_done == PAGE_PARTITIONS_MAX) {
        r->position.pk = r->command.keys[0];
        r->position.set = r->page_full = true;
        return false;
    }
    r->command.keys++;
    r->keys_after--;
    return true;
}
