#include "server/run/zone_files.h"

#include "cql/base/map.h"
#include "server/os/log.h"
#include "server/os/whole_file.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ZONE_DIRECTORY "/usr/share/zoneinfo"
/* The largest of the database has 4 KiB. */
#define ZONE_BYTES_MAX (256u << 10)
/* tzdata.zi has 110 KiB. */
#define SOURCE_BYTES_MAX (4u << 20)

struct zone_files {
    struct zones zones;
    const char *directory;
    pthread_mutex_t lock; /* of all below: any loop may meet a new name */
    struct arena arena;
    struct map known; /* id → const struct zone */
    bool has_read_aliases;
    struct map aliases; /* id → the id that it stands for, as a string */
};

/* NULL when there is no such file (errno tells why) or, said in the log, when it is damaged. */
static const struct zone *read_zone(const char *path, struct arena *a)
{
    struct arena scratch;
    arena_init(&scratch, 0);
    struct fail fail = {.arena = &scratch};
    const struct zone *z = NULL;
    struct buf file = buf_in(&scratch);
    err_t err = whole_file_read(path, ZONE_BYTES_MAX, &file);
    int error = errno;
    if (err == OK && zone_of_file(buf_bytes(&file), a, &z, &fail) != OK) {
        log_warn("start", "%s cannot be used as the time zone for timestamps: %.*s", path,
                 BYTES_FMT(fail.message));
        error = 0;
        z = NULL;
    }
    arena_free(&scratch);
    errno = error;
    return z;
}

/* tzdata.zi is the source of the database. Its lines "L TARGET ALIAS" define the aliases. */
static void read_aliases(struct zone_files *f)
{
    struct buf source = {0};
    char path[4096], target[65], alias[65], *rest;
    int n = snprintf(path, sizeof path, "%s/tzdata.zi", f->directory);
    if (n > 0 && (size_t)n < sizeof path &&
        whole_file_read(path, SOURCE_BYTES_MAX, &source) == OK) {
        buf_u8(&source, 0);
        for (char *line = strtok_r((char *)source.p, "\n", &rest); line;
             line = strtok_r(NULL, "\n", &rest))
            if (sscanf(line, "L %64s %64s", target, alias) == 2 && zone_id_valid(bytes_str(target)))
                map_put(&f->aliases, arena_dup(&f->arena, bytes_str(alias)),
                        arena_cstr(&f->arena, bytes_str(target)));
    }
    buf_free(&source);
    f->has_read_aliases = true;
}

static const struct zone *read_from_directory(struct zone_files *f, struct bytes name)
{
    char path[4096];
    int n = snprintf(path, sizeof path, "%s/%.*s", f->directory, BYTES_FMT(name));
    return n > 0 && (size_t)n < sizeof path ? read_zone(path, &f->arena) : NULL;
}

/* Debian 13 and Ubuntu 24.04 keep the files of aliases, such as US/Pacific and CET, in a package
 * that is seldom installed. The file of the zone that the alias stands for is used then. */
static const struct zone *read_named(struct zone_files *f, struct bytes name)
{
    const struct zone *z = read_from_directory(f, name);
    if (z != NULL)
        return z;
    if (!f->has_read_aliases)
        read_aliases(f);
    const char *target = map_get(&f->aliases, name);
    return target ? read_from_directory(f, bytes_str(target)) : NULL;
}

static const struct zone *find_zone(void *ctx, struct bytes id)
{
    struct zone_files *f = ctx;
    ensure(zone_id_valid(id)); /* it becomes a path */
    pthread_mutex_lock(&f->lock);
    struct zone *z = map_get(&f->known, id);
    if (z == NULL) {
        z = (struct zone *)read_named(f, id);
        if (z != NULL)
            map_put(&f->known, arena_dup(&f->arena, id), z);
    }
    pthread_mutex_unlock(&f->lock);
    return z;
}

static bool is_utc(const char *tz)
{
    static const char *const names[] = {"UTC",  "UTC0",    "UCT",     "GMT",      "GMT0",
                                        "Zulu", "Etc/UTC", "Etc/GMT", "Universal"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (strcmp(tz, names[i]) == 0)
            return true;
    return false;
}

/* Notes the id in a name such as "Europe/Paris" or "/usr/share/zoneinfo/Europe/Paris". */
static void name_local(struct zone_files *f, struct bytes name)
{
    const uint8_t *folder = memmem(name.p, name.n, "zoneinfo/", 9);
    if (folder)
        name = bytes_skip(name, (size_t)(folder - name.p) + 9);
    if (zone_id_valid(name))
        f->zones.local_id = arena_dup(&f->arena, name);
}

static err_t refuse(const struct zone_files *f, const char *setting, struct bytes name,
                    struct fail *fail)
{
    return fail_set(fail, ERR_CONFIG,
                    "%s names the time zone %.*s, which cannot be read from %s. Timestamps without "
                    "a zone depend on it: correct the name, install the package tzdata, or set "
                    "TZ=UTC",
                    setting, BYTES_FMT(name), f->directory);
}

/* The zone that TZ means: a file's before a rule, as in the C library. */
static err_t use_variable(struct zone_files *f, const char *tz, struct fail *fail)
{
    const char *name = tz[0] == ':' ? tz + 1 : tz;
    if (is_utc(name))
        return OK;
    f->zones.local = name[0] == '/' ? read_zone(name, &f->arena) : read_named(f, bytes_str(name));
    if (f->zones.local)
        name_local(f, bytes_str(name));
    if (f->zones.local == NULL && !zone_of_rule(bytes_str(tz), &f->arena, &f->zones.local))
        return refuse(f, "TZ", bytes_str(tz), fail);
    log_info("start", "timestamps without a zone are interpreted as local time: TZ=%s", tz);
    return OK;
}

/* What the link's name tells of the zone, "/usr/share/zoneinfo/Europe/Paris". A machine without the
 * file has UTC. */
static err_t use_file(struct zone_files *f, const char *path, struct fail *fail)
{
    char target[512];
    ssize_t n = readlink(path, target, sizeof target);
    bool is_absent = n < 0 && errno == ENOENT;
    struct bytes name = n > 0 ? bytes_of(target, (size_t)n) : bytes_str(path);
    bool utc = name.n >= 4 && bytes_equal_str(bytes_skip(name, name.n - 4), "/UTC");
    f->zones.local = read_zone(path, &f->arena);
    if (f->zones.local == NULL)
        return is_absent || utc ? OK : refuse(f, path, name, fail);
    name_local(f, name);
    if (!utc)
        log_info("start", "timestamps without a zone are interpreted as local time: %.*s",
                 BYTES_FMT(name));
    return OK;
}

err_t zone_files_open(const struct zone_places *places, const struct zones **out, struct fail *fail)
{
    struct zone_files *f = xcalloc(1, sizeof *f);
    const char *tz = places->tz ? places->tz : "", *name = tz + (*tz == ':');
    pthread_mutex_init(&f->lock, NULL);
    arena_init(&f->arena, 0);
    f->directory = places->directory && *places->directory ? places->directory : ZONE_DIRECTORY;
    f->zones.find = find_zone;
    f->zones.ctx = f;
    *out = &f->zones;
    if (*name && !(places->localtime && strcmp(name, places->localtime) == 0))
        TRY(use_variable(f, tz, fail));
    else if (places->localtime)
        TRY(use_file(f, places->localtime, fail));
    if (access(f->directory, R_OK) != 0)
        log_warn("start",
                 "no time zones in %s (package tzdata): timestamps that name one, as in "
                 "'2024-07-01 12:00 EST', are refused",
                 f->directory);
    return OK;
}

err_t zone_files_of_machine(const struct zones **out, struct fail *fail)
{
    return zone_files_open(&(struct zone_places){.tz = getenv("TZ"),
                                                 .directory = getenv("TZDIR"),
                                                 .localtime = "/etc/localtime"},
                           out, fail);
}
