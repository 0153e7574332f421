/* See snapshot_sharing.h. */
#include "server/backup/files/snapshot_sharing.h"

#include "storage/kv/kv.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>

/* The files that have been met, by device and inode; and the shards whose runs are among them. */
struct seen {
    struct map files, shards;
    struct arena arena;
};

/* Returns the size of the files in the directory that have been met before. */
static uint64_t meet_files(struct seen *seen, struct bytes path)
{
    DIR *d = opendir(arena_cstr(&seen->arena, path));
    uint64_t bytes = 0;
    struct stat st;
    for (struct dirent *e; d && (e = readdir(d));) {
        /* The checksums beside a copy are no part of a snapshot's size. */
        if (e->d_name[0] == '.' || strstr(e->d_name, ".sum") ||
            fstatat(dirfd(d), e->d_name, &st, AT_SYMLINK_NOFOLLOW) != 0 || st.st_nlink < 2)
            continue;
        struct bytes id = arena_printf(&seen->arena, "%llx %llx", (unsigned long long)st.st_dev,
                                       (unsigned long long)st.st_ino);
        if (map_get(&seen->files, id))
            bytes += (uint64_t)st.st_size;
        else
            map_put(&seen->files, id, seen);
    }
    if (d)
        closedir(d);
    return bytes;
}

static uint64_t shared_bytes_of(struct seen *seen, const char *data_directory,
                                const char *directory, const struct snapshot_table *t)
{
    struct arena *a = &seen->arena;
    int keyspace_n = (int)strcspn(t->name, ".");
    uint64_t bytes = 0;
    for (size_t i = 0; t->shards.count > t->dumped.count && i < t->shards.count; i++) {
        uint32_t shard = t->shards.ids[i];
        struct bytes live =
            arena_printf(a, "%s/shards/%03u/" KV_RUNS_DIRECTORY, data_directory, shard);
        if (map_get(&seen->shards, live) == NULL) {
            map_put(&seen->shards, live, seen);
            (void)meet_files(seen, live);
        }
        bytes += meet_files(seen, arena_printf(a, "%s/%.*s/%s/%03u", directory, keyspace_n, t->name,
                                               t->name + keyspace_n + 1, shard));
    }
    return bytes < t->bytes ? bytes : t->bytes;
}

void snapshot_sharing_count(const char *data_directory, const struct snapshot_list *list)
{
    struct seen seen = {0};
    snapshot_list_for_each (m, list)
        snapshot_tables_for_each (t, &m->tables)
            t->shared_bytes =
                m->is_kept ? 0 : shared_bytes_of(&seen, data_directory, m->directory, t);
    map_free(&seen.files);
    map_free(&seen.shards);
    arena_free(&seen.arena);
}
