/* Reads the records of a data file, which are the lines of a gzip file. Its memory is at most about
 * RECORD_BYTES_MAX, whatever the file holds. The errors have a message that follows its name. */
#ifndef TOOLS_MIGRATE_DYNAMODB_DATA_FILE_H
#define TOOLS_MIGRATE_DYNAMODB_DATA_FILE_H

#include "tools/migrate/dynamodb/manifest.h"

#include <zlib.h>

/* Two images of 400 KB take less than half of this as JSON, and a node takes requests of 16 MiB. */
enum { RECORD_BYTES_MAX = 15 << 20 };

/* It starts zeroed. */
struct data_file {
    gzFile gzip;
    struct buf text;
    size_t taken; /* of the text */
    bool has_ended;
    bool skips; /* the rest of a line that is too long */
};

/* Takes the descriptor, and compares the whole file with its checksum, so that no record of a
 * damaged file is imported. Ends early with ERR_CANCELLED. */
err_t data_file_open(struct data_file *f, int fd, const uint8_t md5[MD5_BYTES],
                     const _Atomic bool *cancelled, struct fail *fail) MUST_USE;
/* Gives between 1 and `most` records, or none at the end. They are valid until the next call. One
 * that is longer than RECORD_BYTES_MAX is null. */
err_t data_file_read(struct data_file *f, struct bytes *records_out, uint32_t most,
                     uint32_t *count_out, struct fail *fail) MUST_USE;
/* May follow any error. */
void data_file_close(struct data_file *f);

#endif
