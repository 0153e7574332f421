/* Planted bugs of siblings and of writes that are tried again: see plant.c. */
#include "cql/data/row.h"
#include "cql/plan/context.h"
#include "cql/plan/write/request_id.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

/* --- A context names a value that was not returned -------------------------------------------- */

WRAPS(context_eval_selector);
err_t __wrap_context_eval_selector(struct select_run *r, const struct selector *s,
                                   struct bytes *out)
{
    TRY(__real_context_eval_selector(r, s, out));
    bool is_list = out->n > 4 && out->p[0] == 0; /* a context begins with its version */
    if (!plant_is(PLANT_CONTEXT_OF_UNSEEN) || !is_list || load_be32(out->p) < 2)
        return OK;
    struct cur c = cur_of(bytes_skip(*out, 4));
    wire_bytes(&c);
    uint8_t *head = (uint8_t *)c.p - 4; /* over the value that is left out */
    store_be32(head, load_be32(out->p) - 1);
    *out = bytes_of(head, cur_left(&c) + 4);
    return OK;
}

/* --- What is replaced gets a tombstone of the writer's time, not of the value's --------------- */

struct modify_cells;
void __real_modify_cells_push(struct modify_cells *l, const struct cell *cell);
void __wrap_modify_cells_push(struct modify_cells *l, const struct cell *cell);
void __wrap_modify_cells_push(struct modify_cells *l, const struct cell *cell)
{
    struct cell own = *cell;
    if (plant_is(PLANT_TOMBSTONE_OF_WRITER))
        own.timestamp = own.local_deletion_s * 1000000;
    __real_modify_cells_push(l, &own);
}

/* --- What is drawn follows from the id's time alone ------------------------------------------- */

WRAPS(request_id_follow);
err_t __wrap_request_id_follow(const struct modify_part *parts, size_t count, struct exec_env *env)
{
    TRY(__real_request_id_follow(parts, count, env));
    if (plant_is(PLANT_ID_WITHOUT_HASH) && env->request_id.p) {
        prng_init(env->random, (uint64_t)env->timeuuid->last_ticks);
        env->timeuuid->clock_seq_node = 0x8000010000000000;
    }
    return OK;
}
