/* See round_calls.h. */
#include "cql/plan/write/round_calls.h"

#include "cql/base/list.h"
#include "cql/func/java/java.h"

enum { BUDGET_US = 250 };

static err_t end_slice(struct func_slices *slices, size_t held_bytes)
{
    struct round_calls *c = container_of(slices, struct round_calls, slices);
    if (c->outer) {
        TRY(c->outer->pause(c->outer, held_bytes + c->rows.cap + c->log.bytes.cap));
        slices->steps_left = c->outer->steps_left;
        return OK;
    }
    if (!c->may_block)
        return ERR_LONG_CALLS;
    return fail_set(c->fail, ERR_FUNCTION_FAILURE,
                    "the functions of this request take " FUNC_TOO_MANY_STEPS,
                    (unsigned long long)c->steps_max);
}

static void begin(struct round_calls *c, struct func_slices *outer)
{
    uint64_t own = c->may_block ? c->steps_max : java_steps_in(BUDGET_US);
    c->outer = outer;
    c->log.is_recording = outer != NULL;
    c->slices = (struct func_slices){.steps_left = outer ? outer->steps_left : (int64_t)own,
                                     .can_pause = true,
                                     .log = &c->log,
                                     .pause = end_slice};
}

struct round_calls *round_calls_new(struct exec_env *env, struct bytes record)
{
    struct round_calls *c = arena_new(env->arena, struct round_calls);
    c->steps_max = env->function_limits ? java_steps_in(env->function_limits->fail_us) : 0;
    c->fail = env->fail;
    c->rows = buf_in(env->arena);
    c->log.bytes = buf_in(env->arena);
    struct cur in = cur_of(record);
    c->judging_at = (size_t)cur_varint(&in) - 1;
    buf_put_bytes(&c->log.bytes, cur_take(&in, cur_left(&in)));
    begin(c, env->slices);
    c->may_block = c->judging_at != SIZE_MAX;
    env->slices = &c->slices;
    return c;
}

void round_calls_put(const struct round_calls *c, struct buf *record)
{
    buf_varint(record, c->judging_at + 1);
    buf_put_bytes(record, buf_bytes(&c->log.bytes));
}

struct bytes round_calls_rows(const struct round_calls *c)
{
    return buf_bytes(&c->rows);
}

bool round_calls_take_rows(struct round_calls *c, struct bytes rows)
{
    if (c->judging_at != SIZE_MAX)
        return false;
    c->rows.n = 0;
    buf_put_bytes(&c->rows, rows);
    return true;
}

void round_calls_judge(struct round_calls *c)
{
    c->log.at = c->judging_at;
    begin(c, NULL);
}

void round_calls_rehearse(struct round_calls *c, struct func_slices *outer)
{
    c->log.at = c->judging_at = c->log.bytes.n;
    c->may_block = true;
    begin(c, outer);
}
