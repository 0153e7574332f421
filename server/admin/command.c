/* See command.h. */
#include "server/admin/command.h"

#include "server/admin/node_states.h"
#include "server/admin/relay.h"
#include "server/admin/route_tools.h"

#define IN(state) (1u << NODE_STATE_##state)
#define NO_MEMBER (IN(LEFT) | IN(OUTSIDE))
/* The other nodes consider this one down, and it does not know which of them are up. */
#define WITHDRAWN (IN(DRAINED) | IN(NO_GOSSIP))

const struct admin_command admin_commands[] = {
#define X(command, verb, route, ...) \
    {.name = command, .method = ADMIN_METHOD_##verb, .function = route, __VA_ARGS__},
#include "server/admin/routes.def"
#undef X
#define SWITCH(command, ...) \
    {.name = #command, .method = ADMIN_METHOD_POST, .function = route_##command},
#define AMOUNT SWITCH
#include "server/shard/settings.def"
};
const size_t admin_commands_count = sizeof admin_commands / sizeof *admin_commands;

const struct admin_command *admin_command_named(struct bytes name)
{
    for (size_t i = 0; i < admin_commands_count; i++)
        if (bytes_equal_str(name, admin_commands[i].name))
            return &admin_commands[i];
    return NULL;
}
