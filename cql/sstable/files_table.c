/* Whether a table's directory is that of the live table: see files_live.h. Only Cassandra's schema
 * could tell for certain, so what is in doubt is an error. */
#include "cql/sstable/files_live.h"

#include "cql/sstable/files.h"

enum { ID_DIGITS = 32, VERSION_DIGIT = 12 };

struct bytes live_table_name(struct bytes name)
{
    if (name.n <= ID_DIGITS + 1 || name.p[name.n - ID_DIGITS - 1] != '-')
        return BYTES_NULL;
    for (size_t i = name.n - ID_DIGITS; i < name.n; i++)
        if (name.p[i] == 0 || strchr("0123456789abcdef", name.p[i]) == NULL)
            return BYTES_NULL;
    return bytes_of(name.p, name.n - ID_DIGITS - 1);
}

bool live_has_snapshot(const char *path, const char *tag_prefix)
{
    struct arena a;
    const char **tags;
    size_t count;
    bool has = false;
    arena_init(&a, 0);
    struct fail ignored = {.arena = &a};
    const char *snapshots = (const char *)arena_printf(&a, "%s/snapshots", path).p;
    if (sstable_files_list(snapshots, &a, &tags, &count, &ignored) == OK)
        for (size_t i = 0; i < count; i++)
            has |= bytes_starts_with(bytes_str(tags[i]), bytes_str(tag_prefix));
    arena_free(&a);
    return has;
}

/* True if the ids in two directories' names are time UUIDs, and the first is the older one. */
static bool is_older(const char *name, const char *other)
{
    static const struct {
        size_t at, digits;
    } time_parts[] = {{12, 4}, {8, 4}, {0, 8}}; /* the most significant first */
    const char *x = name + strlen(name) - ID_DIGITS, *y = other + strlen(other) - ID_DIGITS;
    int order = 0;
    for (size_t i = 0; i < 3 && order == 0; i++)
        order = memcmp(x + time_parts[i].at, y + time_parts[i].at, time_parts[i].digits);
    return x[VERSION_DIGIT] == '1' && y[VERSION_DIGIT] == '1' && order < 0;
}

static err_t check_table(const char *path, const char *ignored, struct arena *a, bool *is_dropped,
                         struct fail *fail)
{
    const char *name = strrchr(path, '/') + 1, **names;
    const char *keyspace = arena_cstr(a, bytes_of(path, (size_t)(name - path)));
    struct bytes table = live_table_name(bytes_str(name));
    size_t count;
    if (bytes_is_null(table))
        return OK;
    bool was_dropped = live_has_snapshot(path, "dropped-");
    TRY(sstable_files_list(keyspace, a, &names, &count, fail));
    for (size_t i = 0; i < count; i++) {
        if (!bytes_equal(live_table_name(bytes_str(names[i])), table) ||
            strcmp(names[i], name) == 0 || (ignored && strcmp(names[i], ignored) == 0))
            continue;
        const char *other = (const char *)arena_printf(a, "%s%s", keyspace, names[i]).p;
        if (live_has_snapshot(other, "dropped-"))
            continue;
        if (was_dropped) {
            *is_dropped = true;
            return OK;
        }
        if (!is_older(names[i], name))
            return fail_set(fail, ERR_INVALID,
                            "%s may belong to a dropped table, because %s is beside it. Nothing is "
                            "imported: move away the one whose id is not in Cassandra's "
                            "system_schema.tables",
                            path, names[i]);
    }
    if (was_dropped)
        return fail_set(fail, ERR_INVALID,
                        "%s has the snapshot of a DROP, so its files may belong to no table. "
                        "Nothing is imported: move the directory away, or only its "
                        "snapshots/dropped-* if the table was restored",
                        path);
    return OK;
}

err_t live_check_table(const char *path, const char *ignored, bool *is_dropped, struct fail *fail)
{
    struct arena a;
    arena_init(&a, 0);
    *is_dropped = false;
    err_t err = check_table(path, ignored, &a, is_dropped, fail);
    arena_free(&a);
    return err;
}
