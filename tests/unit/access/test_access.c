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

// Every set of grants of SELECT to a role and to its team, against every REVOKE.
static void test_what_a_revoke_misses(void **state)
{
    (void)state;
    enum { COUNT = 6, SELECT = 1 << PERMISSION_SELECT, MODIFY = 1 << PERMISSION_MODIFY };
    static const struct {
        const char *name, *overlaps; // with each of these resources
    } resources[COUNT] = {{"data", "xxxxx-"},      {"data/k", "xxxx--"},
                          {"data/k/*", "xxxx--"},  {"data/k/t", "xxxx--"},
                          {"data/k2/t", "x---x-"}, {"data/system", "-----x"}};
    struct access *first = access_copy(NULL);
    uint32_t ids[2] = {access_add_role(first, bytes_str("ann"))->id};
    for (uint32_t set = 0; set < 1 << 2 * COUNT; set++) {
        struct access *a = access_copy(first);
        ids[1] = access_add_role(a, bytes_str("team"))->id;
        access_join_role(a, access_edit_role(a, ids[0]), ids[1]);
        for (int i = 0; i < 2 * COUNT; i++)
            if (set >> i & 1)
                access_grant(a, access_edit_role(a, ids[i / COUNT]),
                             bytes_str(resources[i % COUNT].name), SELECT);
        for (int named = 0; named < COUNT; named++) {
            struct bytes resource = bytes_str(resources[named].name);
            struct access_source source;
            bool is_exact = set >> named & 1, remains = false, is_source_right = false;
            // MODIFY is always revoked as named, and must not hide what becomes of SELECT.
            access_grant(a, access_edit_role(a, ids[0]), resource, MODIFY);
            assert_false(access_revoke_misses(a, ids[0], resource, MODIFY, &source));
            bool misses = access_revoke_misses(a, ids[0], resource, PERMISSIONS_ALL, &source);
            for (int i = 0; i < 2 * COUNT; i++) {
                if (!(set >> i & 1) || resources[named].overlaps[i % COUNT] != 'x')
                    continue;
                remains = true;
                is_source_right |= misses && source.permission == PERMISSION_SELECT &&
                                   source.holder->id == ids[i / COUNT] &&
                                   bytes_equal_str(source.resource, resources[i % COUNT].name);
            }
            assert_int_equal(misses, remains && !is_exact);
            assert_int_equal(misses, is_source_right);

            access_edit_role(a, ids[1])->superuser = true;
            misses = access_revoke_misses(a, ids[0], resource, SELECT, &source);
            assert_int_equal(misses, !is_exact);
            assert_true(remains || (source.holder->id == ids[1] && bytes_is_null(source.resource)));
            access_edit_role(a, ids[1])->superuser = false;
        }
        access_unref(a);
    }
    access_unref(first);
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

static void test_cidr_texts(void **state)
{
    (void)state;
    static const char *const good[][2] = {{"10.1.255.3/17", "10.1.128.0/17"},
                                          {"1.2.3.4/0", "0.0.0.0/0"},
                                          {"::ffff:10.1.2.3/112", "10.1.0.0/16"},
                                          {"2001:db8::1/128", "2001:db8:0:0:0:0:0:1/128"}};
    static const char *const bad[] = {
        "",          "/8",          "10.1/16",           "10.0.0.0",
        "10.0.0.0/", "10.0.0.0/33", "10.0.0.0/-0",       "::/129",
        "::/1x",     "localhost/8", "::ffff:1.2.3.4/95", "::/18446744073709551617"};
    struct cidr c;
    for (size_t i = 0; i < sizeof good / sizeof *good; i++) {
        struct buf text = buf_in(&arena);
        assert_true(cidr_parse(good[i][0], &c));
        cidr_print(c, &text);
        assert_string_equal(arena_cstr(&arena, buf_bytes(&text)), good[i][1]);
    }
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_false(cidr_parse(bad[i], &c));
}

static struct access *restricted_to(struct bytes *names, uint32_t count)
{
    struct access *a = access_copy(NULL);
    struct access_role *r = access_add_role(a, bytes_str("app"));
    r->cidr_groups = names;
    r->cidr_groups_count = count;
    assert_int_equal(access_finish(a, NULL), OK);
    return a;
}

// The change goes through a patch and an encoded snapshot, as it does on its way to other nodes.
static err_t change_group(struct access **a, struct cidr_group g)
{
    struct access *next, *applied;
    struct buf patch = buf_in(&arena), whole = buf_in(&arena);
    TRY(access_change_cidr_group(*a, &g, &next, NULL));
    access_patch_encode(*a, next, &patch);
    assert_int_equal(access_patch_apply(*a, buf_bytes(&patch), &applied, NULL), OK);
    access_encode(applied, &whole);
    access_unref(*a);
    assert_int_equal(access_decode(buf_bytes(&whole), a, NULL), OK);
    assert_same(next, *a);
    access_unref(next);
    access_unref(applied);
    return OK;
}

// Random nested ranges in the last four bits of an address, compared with a plain search.
static void test_cidr_groups(void **state)
{
    (void)state;
    enum { GROUPS = 4, OWN = 2, ADDRESSES = 16 };
    struct bytes names[GROUPS] = {bytes_str("a"), bytes_str("c"), bytes_str("b"), bytes_str("d")};
    struct access *a = restricted_to(names, OWN);
    struct cidr model[GROUPS] = {0};
    bool admitted[ADDRESSES] = {0};
    uint32_t refused_drops = 0;
    struct prng random;
    prng_init(&random, 57);
    for (int step = 0; step < 2000; step++) {
        uint64_t k = prng_below(&random, GROUPS);
        bool drops = model[k].ip_bytes && prng_below(&random, 3) == 0;
        struct cidr c = cidr_of_text("10.0.0.0");
        c.ip[3] = (uint8_t)prng_below(&random, ADDRESSES);
        c = cidr_widen(c, 28 + (unsigned)prng_below(&random, 5));
        if (change_group(&a, (struct cidr_group){names[k], &c, !drops}) == OK) {
            model[k] = drops ? (struct cidr){0} : c;
        } else {
            assert_true(drops && k >= OWN);
            refused_drops++;
        }
        for (int ip = 0; ip < ADDRESSES; ip++) {
            int best = GROUPS, bits = 0;
            for (int g = 0; g < GROUPS; g++)
                if (model[g].prefix_bits > bits &&
                    (model[g].ip[3] ^ ip) >> (32 - model[g].prefix_bits) == 0) {
                    best = g;
                    bits = model[g].prefix_bits;
                }
            char text[32];
            snprintf(text, sizeof text, "%s10.0.0.%d", step % 2 ? "::ffff:" : "", ip);
            assert_int_equal(access_admits(a, a->roles, cidr_of_text(text)), best < OWN);
            assert_false(drops && best < OWN && !admitted[ip]);
            admitted[ip] = best < OWN;
        }
    }
    assert_true(refused_drops > 0);
    access_unref(a);
}

static void test_cidr_limits(void **state)
{
    (void)state;
    struct access *a = restricted_to(NULL, 0);
    struct cidr *all = arena_array(&arena, struct cidr, CIDRS_MAX);
    for (uint32_t i = 0; i < CIDRS_MAX; i++)
        all[i] = cidr_of_ip(bytes_of(&i, sizeof i));
    assert_int_equal(change_group(&a, (struct cidr_group){bytes_str("a"), all, CIDRS_MAX}), OK);
    assert_int_equal(change_group(&a, (struct cidr_group){bytes_str("b"), all, 1}), ERR_INVALID);
    assert_true(access_has_cidrs(a));
    assert_int_equal(change_group(&a, (struct cidr_group){.name = bytes_str("a")}), OK);

    // Without CIDRs, the bytes are those of the versions that lack them.
    static const uint8_t old[] = {1, 2, 1, 11, 1, 0, 3, 'a', 'p', 'p', 0, 0, 0, 0, 0};
    struct buf whole = buf_in(&arena);
    access_encode(a, &whole);
    assert_true(bytes_equal(buf_bytes(&whole), bytes_of(old, sizeof old)) && !access_has_cidrs(a));

    for (int i = 0; i <= CIDR_GROUPS_MAX; i++) {
        struct cidr_group g = {arena_printf(&arena, "%d", i), all, 1};
        assert_int_equal(access_set_cidr_group(a, &g, NULL),
                         i < CIDR_GROUPS_MAX ? OK : ERR_INVALID);
    }
    access_unref(a);
}

static void test_access_keys(void **state)
{
    (void)state;
    struct access *none = restricted_to(NULL, 0), *a = access_copy(none), *applied, *saved;
    struct access_key key = {.has_secret = true, .created_s = 1234};
    struct buf before = buf_in(&arena), patch = buf_in(&arena), backup = buf_in(&arena),
               after = buf_in(&arena);
    memset(key.id, 'A', sizeof key.id);
    memset(key.secret, 's', sizeof key.secret);
    for (int i = 0; i <= ROLE_ACCESS_KEYS_MAX; i++) {
        key.id[0] = (char)('Z' - i);
        assert_int_equal(access_add_key(a, a->roles, &key, NULL),
                         i < ROLE_ACCESS_KEYS_MAX ? OK : ERR_INVALID);
    }
    assert_int_equal(access_finish(a, NULL), OK);
    assert_null(access_find_key(a, access_key_id(&key)));
    key.id[0] = 'Z';

    access_patch_encode(none, a, &patch);
    assert_int_equal(access_patch_apply(none, buf_bytes(&patch), &applied, NULL), OK);
    const struct access_key *found = access_find_key(applied, access_key_id(&key));
    assert_true(found->has_secret && found->role == a->roles->id && found->created_s == 1234);
    assert_memory_equal(found->secret, key.secret, sizeof key.secret);

    access_encode_without_secrets(a, &backup);
    assert_null(memmem(backup.p, backup.n, "ssss", 4));
    assert_int_equal(access_decode(buf_bytes(&backup), &saved, NULL), OK);
    assert_false(access_find_key(saved, access_key_id(&key))->has_secret);

    // Without keys, the bytes are those of the versions that lack them.
    for (uint32_t i = 0; i < a->roles->keys_count; i++)
        access_drop_key(applied->roles, access_key_id(&a->roles->keys[i]));
    assert_int_equal(access_finish(applied, NULL), OK);
    access_encode(none, &before);
    access_encode(applied, &after);
    assert_true(bytes_equal(buf_bytes(&before), buf_bytes(&after)));
    assert_true(a->keys.count && applied->keys.count == 0);

    assert_int_equal(access_add_key(a, access_add_role(a, bytes_str("b")), &key, NULL), OK);
    assert_int_equal(access_finish(a, NULL), ERR_INVALID); // the id is taken
    access_unref(none);
    access_unref(a);
    access_unref(applied);
    access_unref(saved);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_resources, setup, teardown),
        cmocka_unit_test_setup_teardown(test_roles_of_roles, setup, teardown),
        cmocka_unit_test_setup_teardown(test_what_a_revoke_misses, setup, teardown),
        cmocka_unit_test_setup_teardown(test_hashes, setup, teardown),
        cmocka_unit_test_setup_teardown(test_patches, setup, teardown),
        cmocka_unit_test_setup_teardown(test_cidr_texts, setup, teardown),
        cmocka_unit_test_setup_teardown(test_cidr_groups, setup, teardown),
        cmocka_unit_test_setup_teardown(test_cidr_limits, setup, teardown),
        cmocka_unit_test_setup_teardown(test_access_keys, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
