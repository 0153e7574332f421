/* The exports in a directory or in S3. Amazon writes them as
 *
 *     PREFIX/AWSDynamoDB/ID/manifest-summary.json, manifest-files.json and their checksum files
 *     PREFIX/AWSDynamoDB/ID/data/NAME      of a full export
 *     PREFIX/AWSDynamoDB/data/NAME         of all incremental ones
 *
 * A location is PREFIX, PREFIX/AWSDynamoDB, or the folder of one export. S3's endpoint, region and
 * credentials come from the environment. The functions block, and any thread may call them. */
#ifndef TOOLS_MIGRATE_DYNAMODB_EXPORTS_H
#define TOOLS_MIGRATE_DYNAMODB_EXPORTS_H

#include "tools/migrate/dynamodb/manifest.h"

struct exports {
    struct table_export *at;
    size_t count;
};

/* Reads the summaries, into the arena of `fail`. Finds at least one, or fails. */
err_t exports_find(const char *location, struct exports *out, struct fail *fail) MUST_USE;
/* Reads an export's list of files into the arena of `fail`, and gives the MD5 of that list. */
err_t exports_read_files(const struct table_export *e, struct listed_files *out,
                         uint8_t md5_out[MD5_BYTES], struct fail *fail) MUST_USE;
/* Returns the folder of a data file. */
const char *exports_data_folder(const struct table_export *e, const struct listed_file *f,
                                struct arena *a);
/* Opens a file of a folder, which the caller closes. One in S3 is downloaded into `scratch`. */
err_t exports_open(const char *folder, const char *name, const char *scratch, int *fd_out,
                   struct fail *fail) MUST_USE;

#endif
