/* helenus-stress: a load generator for any CQL server, in the manner of cassandra-stress. See
 * README.md. */
#include "client/io/output.h"
#include "tools/stress/replay.h"
#include "tools/stress/run.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

int main(int args_count, char **args)
{
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    struct stress_options o;
    int status = 0;
    signal(SIGPIPE, SIG_IGN);
    if (stress_options_parse(args_count - 1, args + 1, &a, &o, &fail) != OK) {
        fprintf(stderr, "helenus-stress: %.*s\n", BYTES_FMT(fail.message));
        status = 2;
    } else if (o.help) {
        struct buf b = {0};
        stress_options_help(&b);
        fwrite(b.p, 1, b.n, stdout);
        buf_free(&b);
    } else {
        if (o.username && !o.password)
            o.password = getenv("HELENUS_STRESS_PASSWORD");
        status = o.command == STRESS_REPLAY ? stress_replay(&o) : stress_run(&o);
    }
    arena_free(&a);
    return output_end("helenus-stress", status, 0);
}
