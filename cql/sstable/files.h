/* An SSTable in a directory. These functions wait for the disk; nothing else of this folder touches
 * it. An SSTable goes by the path of its Data.db. */
#ifndef CQL_SSTABLE_FILES_H
#define CQL_SSTABLE_FILES_H

#include "cql/sstable/reader.h"

struct sstable_files {
    struct components components;
    int fds[COMPONENTS];
    struct sstable reader;
};

/* Opens an SSTable and its reader, with the errors of sstable_open(). The name in the options is
 * taken from the path. *out needs sstable_files_close() after an error too, and must not move. */
err_t sstable_files_open(const char *path, struct sstable_options o, struct sstable_files *out,
                         struct fail *fail) MUST_USE;
void sstable_files_close(struct sstable_files *f);
/* Returns the least write timestamp of an SSTable, or INT64_MAX if it cannot be opened. */
int64_t sstable_files_oldest_us(const char *path, struct arena *a);

/* Gives the names in a directory, in order and in a, without those that begin with a dot. Returns
 * ERR_NOT_FOUND or ERR_IO with a message. */
err_t sstable_files_list(const char *directory, struct arena *a, const char ***out, size_t *count,
                         struct fail *fail) MUST_USE;
/* Removes all files of an SSTable, its data first. Returns ERR_IO with a message. */
err_t sstable_files_remove(const char *path, struct fail *fail) MUST_USE;

#endif
