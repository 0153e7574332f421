/* See state_file.h. */
#include "tools/migrate/state_file.h"

#include "client/shell/files.h"
#include "cql/sstable/files.h"

#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

const char *state_file_path(const struct migrate_options *o, const char *from, struct arena *a)
{
    return state_file_named(o, (const char *)arena_printf(a, "%s-to-%s", from, o->hosts[TO]).p, a);
}

const char *state_file_named(const struct migrate_options *o, const char *words, struct arena *a)
{
    if (o->state)
        return o->state;
    const char *home = getenv("XDG_STATE_HOME");
    if (!home || *home != '/')
        home = path_expand(bytes_str("~/.local/state"), a);
    struct bytes path = arena_printf(a, "%s/helenus/migrate-%s", home, words);
    char *name = arena_cstr(a, path);
    for (char *p = name + strlen(home) + sizeof "/helenus"; *p; p++)
        if (*p == '/')
            *p = '_';
    return name;
}

err_t state_file_lock(const char *path, struct arena *a, struct fail *fail)
{
    const char *name = (const char *)arena_printf(a, "%s.lock", path).p;
    if (!directory_make_for(path, a))
        return fail_set(fail, ERR_IO, "%s: cannot create its directory", path);
    FILE *f = fopen(name, "we");
    if (!f)
        return fail_set(fail, ERR_IO, "%s cannot be written", name);
    if (flock(fileno(f), LOCK_EX | LOCK_NB) != 0)
        return fail_set(fail, ERR_BUSY,
                        "another helenus-migrate is already copying between these two servers");
    return OK;
}

static err_t load(const char *path, struct arena *a, struct state *out, struct fail *fail)
{
    struct bytes text;
    struct fail why = {.arena = a};
    if (access(path, F_OK) != 0)
        return OK;
    if (!file_read(path, a, &text))
        return fail_set(fail, ERR_IO, "%s cannot be read", path);
    if (state_parse(text, out, &why) != OK)
        return fail_set(fail, ERR_CORRUPT,
                        "%s: %.*s; delete this file to start the copy from the beginning", path,
                        BYTES_FMT(why.message));
    return OK;
}

/* Nodes join and leave during a migration, so the host IDs in a file identify it, and not its name.
 * A file of version 1 has none, and is named after the addresses on the command line. */
static const char *find(const struct migrate_options *o, const struct bytes hosts[SIDES],
                        struct arena *a)
{
    const char *by_address = state_file_path(o, o->hosts[FROM], a), *found = NULL, **names;
    const char *directory =
        arena_cstr(a, bytes_of(by_address, (size_t)(strrchr(by_address, '/') - by_address)));
    struct fail ignored = {.arena = a};
    size_t count;
    if (sstable_files_list(directory, a, &names, &count, &ignored) != OK)
        count = 0;
    for (size_t i = 0; i < count; i++) {
        const char *path = (const char *)arena_printf(a, "%s/%s", directory, names[i]).p;
        struct state s = {0};
        if (!bytes_starts_with(bytes_str(names[i]), bytes_str("migrate-")))
            continue;
        bool is_read = load(path, a, &s, &ignored) == OK;
        bool matches = state_hosts_overlap(s.hosts[FROM], hosts[FROM]) &&
                       state_hosts_overlap(s.hosts[TO], hosts[TO]);
        if ((!is_read || bytes_is_null(s.hosts[FROM])) && strcmp(path, by_address) == 0)
            found = path;
        state_free(&s);
        if (matches)
            return path;
    }
    return found
               ? found
               : (const char *)arena_printf(a, "%s/migrate-%.36s-to-%.36s", directory,
                                            (const char *)hosts[FROM].p, (const char *)hosts[TO].p)
                     .p;
}

err_t state_file_open(const struct migrate_options *o, const struct bytes hosts[SIDES],
                      struct arena *a, const char **path_out, struct state *out, struct fail *fail)
{
    const char *path = *path_out = o->state ? o->state : find(o, hosts, a);
    TRY(state_file_lock(path, a, fail));
    TRY(load(path, a, out, fail));
    if (state_hosts_overlap(out->hosts[TO], hosts[TO]) &&
        !state_hosts_overlap(out->hosts[FROM], hosts[FROM]))
        return fail_set(fail, ERR_CONFIG,
                        "%s records a copy from another cluster: give each source its own --state",
                        path);
    /* A run that mirrors begins anew where the one before it did not. */
    for (uint32_t i = 0; o->mirror && !out->mirrors && i < out->count; i++)
        state_rewind(&out->tables[i]);
    out->mirrors = o->mirror;
    return OK;
}
