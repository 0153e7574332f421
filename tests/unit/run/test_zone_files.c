/* Time zones from a directory that has no files for aliases, as on Debian 13. */
#include "server/run/zone_files.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

static char directory[] = "/tmp/helenus-zones-XXXXXX", zone_path[64], source_path[64];
/* Zones are never freed. These variables keep them reachable for the leak check. */
static const struct zones *volatile kept[8];
static size_t kept_count;

static int make_directory(void **state)
{
    (void)state;
    assert_non_null(mkdtemp(directory));
    snprintf(zone_path, sizeof zone_path, "%s/Paris", directory);
    snprintf(source_path, sizeof source_path, "%s/tzdata.zi", directory);
    return symlink("/usr/share/zoneinfo/Europe/Paris", zone_path);
}

static int remove_directory(void **state)
{
    (void)state;
    unlink(source_path);
    return unlink(zone_path) || rmdir(directory);
}

static bool has(const struct zones *z, const char *id)
{
    return z->find(z->ctx, bytes_str(id)) != NULL;
}

/* Returns NULL if the places are refused. */
static const struct zones *open_zones(const struct zone_places *places)
{
    const struct zones *z;
    err_t err = zone_files_open(places, &z, NULL);
    kept[kept_count++] = z;
    return err == OK ? z : NULL;
}

static void a_link_to_a_missing_zone_is_not_taken_for_utc(void **state)
{
    (void)state;
    char path[64], tz[65];
    snprintf(path, sizeof path, "%s/localtime", directory);
    snprintf(tz, sizeof tz, ":%s", path);
    struct zone_places places = {.tz = tz, .directory = directory, .localtime = path};
    assert_non_null(open_zones(&places));
    places.tz = NULL;
    assert_int_equal(symlink("missing/Europe/Rome", path), 0);
    assert_null(open_zones(&places));
    assert_int_equal(unlink(path) || symlink("missing/Etc/UTC", path), 0);
    assert_non_null(open_zones(&places));
    unlink(path);
}

static void an_alias_without_a_file_is_found_in_the_source(void **state)
{
    (void)state;
    struct zone_places places = {.tz = "Old/Lutetia", .directory = directory};
    assert_null(open_zones(&places));
    const struct zones *without_source = open_zones(&(struct zone_places){.directory = directory});
    assert_true(has(without_source, "Paris"));
    assert_false(has(without_source, "Old/Lutetia"));

    FILE *source = fopen(source_path, "w");
    assert_non_null(source);
    fprintf(source,
            "# version\nZ Paris Zone\nL Paris\nL Lyon Lugdunum\nL ../..%s Outside\n"
            "L Paris Old/Lutetia\nL Paris Last",
            zone_path);
    fclose(source);
    const struct zones *with_source = open_zones(&places);
    assert_non_null(with_source->local);
    assert_true(has(with_source, "Old/Lutetia"));
    assert_true(has(with_source, "Last"));
    assert_false(has(with_source, "Zone"));
    assert_false(has(with_source, "Lugdunum"));
    assert_false(has(with_source, "Outside"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_link_to_a_missing_zone_is_not_taken_for_utc),
        cmocka_unit_test(an_alias_without_a_file_is_found_in_the_source),
    };
    return cmocka_run_group_tests(tests, make_directory, remove_directory);
}
