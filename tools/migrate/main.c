/* helenus-migrate: copies schema and rows from a CQL server to another one. See README.md. */
#include "client/io/output.h"
#include "tools/migrate/run.h"
#include "tools/migrate/say.h"

#include <signal.h>

int main(int args_count, char **args)
{
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    struct migrate_options o;
    int status = 0;
    signal(SIGPIPE, SIG_IGN);
    if (migrate_options_parse(args_count, (const char *const *)args, &a, &o, &fail) != OK) {
        say("helenus-migrate: %.*s", BYTES_FMT(fail.message));
        status = 2;
    } else if (o.help) {
        struct buf b = {0};
        migrate_options_help(&b);
        fwrite(b.p, 1, b.n, stdout);
        buf_free(&b);
    } else {
        status = migrate_run(&o);
    }
    arena_free(&a);
    return output_end("helenus-migrate", status, 0);
}
