/* In the tests that are linked with these wrappers, a keyspace gets no reserved table of rounds, as
 * during an upgrade. */
#include "server/control/control.h"

err_t __wrap_rounds_follow_tables(struct control *c, struct bytes keyspace, struct schema **schema,
                                  struct fail *fail);
err_t __wrap_rounds_follow_tables(struct control *c, struct bytes keyspace, struct schema **schema,
                                  struct fail *fail)
{
    (void)c, (void)keyspace, (void)schema, (void)fail;
    return OK;
}

err_t __wrap_rounds_reserve_missing(struct control *c, struct schema *base, struct schema **out,
                                    struct fail *fail);
err_t __wrap_rounds_reserve_missing(struct control *c, struct schema *base, struct schema **out,
                                    struct fail *fail)
{
    (void)c, (void)base, (void)fail;
    *out = NULL;
    return OK;
}
