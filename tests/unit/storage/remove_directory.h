/* Removes the temporary directory of a test. */
#ifndef TESTS_UNIT_STORAGE_REMOVE_DIRECTORY_H
#define TESTS_UNIT_STORAGE_REMOVE_DIRECTORY_H

#include <ftw.h>
#include <stdio.h>

static inline int remove_entry(const char *path, const struct stat *st, int type, struct FTW *at)
{
    (void)st, (void)type, (void)at;
    return remove(path);
}

/* Returns 0 if the directory existed and is gone. */
static inline int remove_directory(const char *path)
{
    return nftw(path, remove_entry, 16, FTW_DEPTH | FTW_PHYS);
}

#endif
