/* helenus-cluster: Helenus clusters of several nodes and datacenters on this machine. See
 * README.md. */
#include "client/io/output.h"
#include "tools/cluster/commands.h"

#include <signal.h>
#include <stdio.h>
#include <unistd.h>

static _Atomic bool cancelled;

static void on_interrupt(int sig)
{
    (void)sig;
    cancelled = true;
}

/* The directory of this program's file. */
static const char *own_directory(struct arena *a)
{
    char path[4096];
    ssize_t n = readlink("/proc/self/exe", path, sizeof path - 1);
    path[n > 0 ? n : 0] = 0;
    char *slash = strrchr(path, '/');
    return arena_cstr(a, bytes_of(path, slash ? (size_t)(slash - path) : 0));
}

int main(int args_count, char **args)
{
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    struct cluster_options o;
    int status = 0;
    signal(SIGPIPE, SIG_IGN);
    if (cluster_options_parse(args_count - 1, args + 1, &a, &o, &fail) != OK) {
        fprintf(stderr, "helenus-cluster: %.*s\n", BYTES_FMT(fail.message));
        status = 2;
    } else if (o.help) {
        struct buf b = {0};
        cluster_options_help(&b);
        fwrite(b.p, 1, b.n, stdout);
        buf_free(&b);
    } else {
        struct sigaction act = {.sa_handler = on_interrupt}; /* twice: at once */
        act.sa_flags = (int)SA_RESETHAND;
        sigaction(SIGINT, &act, NULL);
        sigaction(SIGTERM, &act, NULL);
        struct commands c = {.o = &o,
                             .a = &a,
                             .fail = &fail,
                             .cancelled = &cancelled,
                             .own_directory = own_directory(&a)};
        err_t err = commands_run(&c);
        if (err != OK) {
            fflush(stdout);
            fprintf(stderr, "helenus-cluster: %.*s\n", BYTES_FMT(fail.message));
            status = err == ERR_CONFIG ? 2 : 1;
        }
    }
    arena_free(&a);
    return output_end("helenus-cluster", status, 0);
}
