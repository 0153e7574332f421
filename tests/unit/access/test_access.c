// Roles and what they may do: resources and their parents, roles of roles in circles, what becomes
// of grants when the schema changes, and random changes as patches.
#include "cql/access/access.h"

#include "cql/base/prng.h"
#include "cql/schema/change.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

static struct arena arena;

static int setup(void **state)
{
    (void)state;
    arena_init(&arena, 0);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    arena_free(&arena);
    return 0;
}

static void test_resources(void **state)
{
    (void)state;
    static const char *const chains[][5] = {
        {"data/ks/t", "data/ks/*", "data/ks", "data"},
        {"roles/a/b", "roles"},
        {"functions/ks/f[a/b]", "functions/ks", "functions"},
        {"mbean/x", "mbean"},
    };
    for (size_t i = 0; i < sizeof chains / sizeof *chains; i++) {
        struct buf scratch = buf_in(&arena);
        struct bytes r = bytes_str(chains[i][0]);
        for (int k = 1; chains[i][k]; k++) {
            assert_true(resource_parent(&r, &scratch));
            assert_true(bytes_equal_str(r, chains[i][k]));
        }
        assert_false(resource_parent(&r, &scratch));
    }
    static const char *const texts[][2] = {{"data", "<all keyspaces>"},
                                           {"data/ks", "<keyspace ks>"},
                                           {"data/ks/*", "<all tables in ks>"},
                                           {"data/ks/t", "<table ks.t>"},
                                           {"roles", "<all roles>"},
                                           {"roles/a/b", "<role a/b>"},
                                           {"functions", "<all functions>"},
                                           {"functions/ks", "<all functions in ks>"}};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct buf text = buf_in(&arena);
        resource_print(bytes_str(texts[i][0]), &text);
        assert_true(bytes_equal_str(buf_bytes(&text), texts[i][1]));
    }
}

static void test_roles_of_roles(void **state)
{
    (void)state;
    struct access *a = access_copy(NULL);
    uint32_t ids[3];
    for (int i = 0; i < 3; i++) {
        char name[2] = {(char)('a' + i), 0};
        struct access *next = access_copy(a);
        ids[i] = access_add_role(next, bytes_str(name))->id;
        assert_int_equal(access_finish(next, NULL), OK);
        access_unref(a);
        a = next;
    }
    access_grant(a, access_edit_role(a, ids[2]), bytes_str("data/ks/*"), 1 << PERMISSION_SELECT);
    assert_false(access_permits(a, ids[0], PERMISSION_SELECT, bytes_str("data/ks/t")));
    // A circle: a has b, b has c, c has a.
    for (int i = 0; i < 3; i++)
        access_join_role(a, access_edit_role(a, ids[i]), ids[(i + 1) % 3]);
    assert_true(access_permits(a, ids[0], PERMISSION_SELECT, bytes_str("data/ks/t")));
    assert_false(access_permits(a, ids[0], PERMISSION_MODIFY, bytes_str("data/ks/t")));
    assert_false(access_permits(a, ids[0], PERMISSION_SELECT, bytes_str("data/ks")));
    // What holds for all keyspaces does not for the system's (history 5).
    access_grant(a, access_edit_role(a, ids[0]), bytes_str("data"), PERMISSIONS_ALL);
    assert_true(access_permits(a, ids[0], PERMISSION_MODIFY, bytes_str("data/other/t")));
    assert_false(access_permits(a, ids[0], PERMISSION_MODIFY, bytes_str("data/system_auth/roles")));
    assert_false(access_is_superuser(a, ids[1]));
    access_edit_role(a, ids[0])->superuser = true;
    assert_true(access_is_superuser(a, ids[1]));
    assert_true(access_permits(a, ids[1], PERMISSION_MODIFY, bytes_str("data/system_auth/roles")));
    assert_false(access_permits(a, 99, PERMISSION_SELECT, bytes_str("data/ks/t")));
    assert_false(access_permits(NULL, 1, PERMISSION_SELECT, bytes_str("data/ks/t")));
    assert_true(access_permits(NULL, ROLE_OWNER, PERMISSION_SELECT, bytes_str("data/ks/t")));
    // Its name goes with a role, and a new one of that name has another id and no grants (history
    // 4).
    access_grant(a, access_edit_role(a, ids[1]), bytes_str("roles/a"), 1 << PERMISSION_ALTER);
    access_drop_role(a, ids[0]);
    assert_int_equal(access_finish(a, NULL), OK);
    assert_int_equal(access_role(a, ids[1])->grants_count, 0);
    struct access *next = access_copy(a);
    struct access_role *again = access_add_role(next, bytes_str("a"));
    assert_int_equal(access_finish(next, NULL), OK);
    assert_true(again->id > ids[2] && again->grants_count == 0);
    access_unref(next);
    access_unref(a);
}

static void test_hashes(void **state)
{
    (void)state;
    // History 3.
    static const char sound[] = "$2a$10$N9qo8uLOickgx2ZMRZoMyeIjZAgcfl7p92ldGxad68LJZdL17lhWy";
    assert_true(access_hash_is_sound(bytes_str(sound)));
    assert_false(access_hash_is_sound(bytes_str("")));
    assert_false(access_hash_is_sound(bytes_str("*0")));
    for (size_t i = 0; i + 1 < sizeof sound; i++) {
        char damaged[sizeof sound];
        memcpy(damaged, sound, sizeof sound);
        damaged[i] = '*';
        assert_false(access_hash_is_sound(bytes_str(damaged)));
        assert_false(access_hash_is_sound(bytes_of(sound, i)));
    }
}

/* --- Random changes --------------------------------------------------------------------------- */

static struct access_role *any_role(struct access *a, struct prng *r)
{
    return a->roles_count ? &a->roles[prng_below(r, a->roles_count)] : NULL;
}

static void change(struct access *a, struct prng *r)
{
    static const char *const resources[] = {"data", "data/ks", "data/ks/t", "roles", "roles/r1"};
    struct access_role *role = any_role(a, r), *other = any_role(a, r);
    char name[8];
    snprintf(name, sizeof name, "r%d", (int)prng_below(r, 30));
    switch (prng_below(r, role ? 7 : 1)) {
    case 0:
        for (uint32_t i = 0; i < a->roles_count; i++)
            if (bytes_equal_str(a->roles[i].name, name))
                return;
        access_add_role(a, bytes_str(name))->login = prng_below(r, 2);
        return;
    case 1: access_drop_role(a, role->id); return;
    case 2: access_join_role(a, role, other->id); return;
    case 3: access_leave_role(role, other->id); return;
    case 5: role->shares = (uint32_t)prng_below(r, 3) * ROLE_SHARES_MAX / 2; return;
    case 4:
        access_grant(a, role, bytes_str(resources[prng_below(r, 5)]),
                     (uint32_t)prng_below(r, PERMISSIONS_ALL + 1));
        return;
    default:
        access_revoke(a, role, bytes_str(resources[prng_below(r, 5)]),
                      (uint32_t)prng_below(r, PERMISSIONS_ALL + 1));
    }
}

static void assert_same(const struct access *a, const struct access *b)
{
    struct buf x = {0}, y = {0};
    access_encode(a, &x);
    access_encode(b, &y);
    assert_true(bytes_equal(buf_bytes(&x), buf_bytes(&y)));
    buf_free(&x);
    buf_free(&y);
}

static void test_patches(void **state)
{
    (void)state;
    struct prng random;
    prng_init(&random, 1);
    struct fail fail = {.arena = &arena};
    struct access *a = NULL, *follower = NULL;
    for (int i = 0; i < 3000; i++) {
        struct access *next = access_copy(a), *applied, *decoded;
        struct buf patch = {0}, whole = {0};
        change(next, &random);
        assert_int_equal(access_finish(next, &fail), OK);
        access_patch_encode(a, next, &patch);
        if (access_patch_apply(follower, buf_bytes(&patch), &applied, &fail) != OK)
            fail_msg("%.*s", BYTES_FMT(fail.message));
        assert_same(next, applied);
        access_encode(next, &whole);
        assert_int_equal(access_decode(buf_bytes(&whole), &decoded, &fail), OK);
        assert_same(next, decoded);
        access_unref(decoded);
        access_unref(a);
        access_unref(follower);
        a = next;
        follower = applied;
        buf_free(&patch);
        buf_free(&whole);
    }
    assert_true(a->roles_count > 3);
    access_unref(a);
    access_unref(follower);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_resources, setup, teardown),
        cmocka_unit_test_setup_teardown(test_roles_of_roles, setup, teardown),
        cmocka_unit_test_setup_teardown(test_hashes, setup, teardown),
        cmocka_unit_test_setup_teardown(test_patches, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
