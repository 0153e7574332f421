/* Files that are read and replaced as a whole: whoever looks, also after a crash, finds the old
 * text or the new one. */
#ifndef SERVER_OS_WHOLE_FILE_H
#define SERVER_OS_WHOLE_FILE_H

#include "cql/base/buf.h"

#include <sys/types.h>

struct whole_file {
    const char *path;
    mode_t mode;
    /* Another process may write the same file at the same time. If the process ends meanwhile,
     * path.new and 16 digits stay, and are the caller's to remove. */
    bool is_shared;
    /* An existing file stays, and the result is ERR_ALREADY_EXISTS. */
    bool is_exclusive;
    /* It is of no use after a crash, so nothing is synced. */
    bool is_fleeting;
    /* It is not read again soon, so it does not stay in the page cache. */
    bool is_uncached;
};

/* Gives the file these bytes. When it returns OK they are on the disk, by that name. Else the file
 * is as it was, or the new one, which a crash may take back: ERR_DISK_FULL or ERR_IO, with a
 * message. */
err_t whole_file_write(const struct whole_file *f, struct bytes b, struct fail *fail) MUST_USE;
/* Says "cannot <what> <path>" and why, by errno. Returns ERR_DISK_FULL or ERR_IO. */
err_t whole_file_fail(struct fail *fail, const char *what, const char *path);
/* Makes a directory unless it exists. */
err_t whole_file_make_directory(const char *path, struct fail *fail) MUST_USE;
/* Removes a file, or a directory with all that is in it, if it exists. Links are not followed. */
err_t whole_file_remove(const char *path, struct fail *fail) MUST_USE;
/* Has the disk keep the names in a directory. */
err_t whole_file_sync_directory(const char *path, struct fail *fail) MUST_USE;
/* Appends the file to *out until that has bytes_max, and a 0 behind it that is not counted.
 * ERR_NOT_FOUND: it cannot be opened; ERR_IO: it cannot be read. errno says why. */
err_t whole_file_read(const char *path, size_t bytes_max, struct buf *out) MUST_USE;

#endif
