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

void __wrap_rounds_tick(struct control *c);
void __wrap_rounds_tick(struct control *c)
{
    (void)c;
}
