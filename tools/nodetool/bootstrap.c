/* A node's way into the cluster, which it finds by itself: this only waits for it. */
#include "tools/nodetool/commands.h"

/* GET info: {"bootstrapped"}. Cassandra's node stops on its way when something fails, until it is
 * told to go on, for which it wants --force; ours goes on. */
int command_bootstrap(struct nodetool *n)
{
    const char *word = nodetool_word(n, 0);
    if (word == NULL || strcmp(word, "resume") != 0)
        return nodetool_refuse(n, "bootstrap: the only subcommand is \"resume\"");
    for (struct nodetool_wait wait = {0};; nodetool_wait(n, &wait)) {
        bool waits = wait.waited_ms > 0;
        json_t *a = nodetool_ask(n, NODETOOL_GET, "info", NULL);
        if (a == NULL)
            return n->status;
        bool is_done = json_flag(a, "bootstrapped");
        json_decref(a);
        if (is_done && !waits)
            buf_put_str(n->out, "Node is already bootstrapped.\n");
        else if (is_done)
            print_event(n, n->now_ms ? n->now_ms(n) : 0, "Resume bootstrap complete");
        else if (!waits)
            buf_put_str(n->out, "Resuming bootstrap\n");
        if (is_done)
            return EXIT_FINE;
    }
}
