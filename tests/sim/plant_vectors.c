/* More planted bugs, of vector searches: see plant.c. Those of a node's own index are in
 * tests/model/test_model_near.c. */
#include "cql/data/token.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

/* --- The coordinator takes the first list of candidates for all that there are ---------------- */

struct select_run;

err_t __real_nearest_consume(struct select_run *r, struct bytes result, bool more, bool *want_more);
err_t __wrap_nearest_consume(struct select_run *r, struct bytes result, bool more, bool *want_more);
err_t __wrap_nearest_consume(struct select_run *r, struct bytes result, bool more, bool *want_more)
{
    /* The one partition of a list has an empty key, which no partition of a table has. */
    struct result_ops it = result_ops(result);
    if (plant_is(PLANT_CANDIDATES_ASKED_ONCE) && result_next_row(&it) && it.pk.n == 0)
        more = false;
    return __real_nearest_consume(r, result, more, want_more);
}

/* --- A row that is read again is not recognized ----------------------------------------------- */

static bool is_ranking;

err_t __real_rank_take(struct select_run *r);
err_t __wrap_rank_take(struct select_run *r);
err_t __wrap_rank_take(struct select_run *r)
{
    is_ranking = plant_is(PLANT_RANKED_TWICE);
    err_t err = __real_rank_take(r);
    is_ranking = false;
    return err;
}

WRAPS(token_of_key);
struct token __wrap_token_of_key(struct bytes pk)
{
    static int64_t calls;
    return is_ranking ? (struct token){++calls} : __real_token_of_key(pk);
}
