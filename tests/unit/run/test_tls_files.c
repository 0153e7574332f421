// Key and certificates that change while the node runs.
#include "server/run/tls_files.h"

#include "cql/tls/node_key.h"
#include "server/os/log.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cmocka.h>

static void write_key(const char *path)
{
    struct buf pem = {0};
    char fresh[80];
    assert_int_equal(node_key_draw(&pem), OK);
    snprintf(fresh, sizeof fresh, "%s.new", path);
    FILE *f = fopen(fresh, "w");
    assert_non_null(f);
    assert_int_equal(fwrite(pem.p, 1, pem.n, f), pem.n);
    fclose(f);
    assert_int_equal(rename(fresh, path), 0);
    buf_free(&pem);
}

/* A file that could not be read is read as soon as it can be, although it is the same still. */
static void test_what_cannot_be_read_yet(void **state)
{
    (void)state;
    char directory[] = "/tmp/helenus-tls-XXXXXX", path[64];
    struct arena a;
    struct tls_files *t;
    struct rlimit files, none;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    log_set_level(LOG_LEVEL_ERROR);
    assert_non_null(mkdtemp(directory));
    snprintf(path, sizeof path, "%s/server.pem", directory);
    write_key(path);
    struct tls_options o = {.keystore = path, .version_least = 0x0303, .version_most = 0x0304};
    assert_int_equal(tls_files_open(&o, &t, &fail), OK);
    struct ssl_ctx_st *before = tls_files_context(t);
    tls_files_look(t);
    assert_ptr_equal(tls_files_context(t), before);
    write_key(path);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &files), 0);
    none = (struct rlimit){.rlim_cur = 0, .rlim_max = files.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &none), 0);
    tls_files_look(t);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &files), 0);
    assert_ptr_equal(tls_files_context(t), before);
    tls_files_look(t);
    assert_ptr_not_equal(tls_files_context(t), before);
    tls_files_free(t);
    unlink(path);
    rmdir(directory);
    arena_free(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_what_cannot_be_read_yet)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
