// The first superuser's password: Cassandra's where only this machine can connect, else one that
// nobody can guess, or what the operator has written.
#include "server/config/superuser_file.h"

#include "server/os/log.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

static void test_passwords(void **state)
{
    (void)state;
    char directory[] = "/tmp/helenus-superuser-XXXXXX", path[64];
    struct arena a;
    struct stat s;
    struct bytes first, again;
    arena_init(&a, 0);
    log_set_level(LOG_LEVEL_ERROR);
    struct fail fail = {.arena = &a};
    struct config c = {.rpc_address = "127.0.0.1", .superuser_name = "cassandra"};
    assert_non_null(mkdtemp(directory));
    snprintf(path, sizeof path, "%s/superuser.password", directory);
    assert_int_equal(superuser_file_password(&c, directory, &a, &first, &fail), OK);
    assert_true(bytes_equal_str(first, "cassandra"));
    assert_int_equal(access(path, F_OK), -1);
    c.rpc_address = "192.0.2.1";
    assert_int_equal(superuser_file_password(&c, directory, &a, &first, &fail), OK);
    assert_int_equal(first.n, 24);
    assert_int_equal(stat(path, &s), 0);
    assert_int_equal(s.st_mode & 0777, 0600);
    assert_int_equal(superuser_file_password(&c, directory, &a, &again, &fail), OK);
    assert_true(bytes_equal(first, again));
    /* The process ended before it had written the password: no role has it, and the next start is
     * not kept from serving. */
    assert_int_equal(truncate(path, 0), 0);
    assert_int_equal(superuser_file_password(&c, directory, &a, &first, &fail), OK);
    assert_int_equal(first.n, 24);
    assert_false(bytes_equal(first, again));
    c.superuser_password_file = path;
    assert_int_equal(superuser_file_password(&c, directory, &a, &again, &fail), OK);
    assert_true(bytes_equal(first, again));
    unlink(path);
    assert_int_equal(superuser_file_password(&c, directory, &a, &again, &fail), ERR_CONFIG);
    rmdir(directory);
    arena_free(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_passwords)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
