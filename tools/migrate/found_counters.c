/* The first pass over the files of counter tables: see found.h and cql/sstable/counters.h. */
#include "tools/migrate/found.h"

#include "cql/sstable/files.h"

/* Adds the size of what it collects to *bytes. A file that cannot be read is reported when it is
 * sent. */
static void collect(const struct found_file *f, const _Atomic bool *stop, size_t *bytes)
{
    struct arena a;
    arena_init(&a, 0);
    struct fail ignored = {.arena = &a};
    struct sstable_files files;
    struct buf piece = {0};
    struct sstable_options o = {.ranges = f->ranges, .local_shards = &f->table->local_shards};
    bool reads = sstable_files_open(f->path, o, &files, &ignored) == OK &&
                 counters_are_in(&files.reader.layout);
    for (bool done = files.reader.chunks.has_checksums; reads && !done;)
        reads = !*stop && sstable_verify(&files.reader, &done, &ignored) == OK;
    while (reads && !*stop && *bytes <= LOCAL_SHARDS_BYTES_MAX && !sstable_is_done(&files.reader)) {
        size_t before = o.local_shards->all.n;
        piece.n = 0;
        reads = sstable_next(&files.reader, &piece, &ignored) == OK;
        *bytes += o.local_shards->all.n - before;
    }
    sstable_files_close(&files);
    buf_free(&piece);
    arena_free(&a);
}

err_t found_sum_local_shards(const struct found *f, const _Atomic bool *stop, struct fail *fail)
{
    size_t bytes = 0;
    for (size_t i = 0; i < f->files_count; i++) {
        const struct found_table *t = f->files[i].table;
        if (t->is_at_to && t->files_count > 1)
            collect(&f->files[i], stop, &bytes);
        if (*stop)
            return fail_set(fail, ERR_CANCELLED, "stopped before any row was sent");
        if (bytes > LOCAL_SHARDS_BYTES_MAX)
            return fail_set(fail, ERR_FULL,
                            "%.*s.%.*s has too many counters with local shards to add them up in "
                            "memory: run `nodetool compact` on it in Cassandra, and import the "
                            "files one at a time",
                            BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
    }
    for (size_t i = 0; i < f->tables_count; i++)
        local_shards_sum(&f->tables[i]->local_shards);
    return OK;
}
