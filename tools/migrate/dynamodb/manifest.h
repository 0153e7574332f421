/* The manifests of an export ("DynamoDB table export output format" in Amazon's developer guide).
 * Pure. The parsers accept any bytes, and return ERR_CORRUPT with a message that follows the name
 * of the file. What they give is in the arena or in the text. */
#ifndef TOOLS_MIGRATE_DYNAMODB_MANIFEST_H
#define TOOLS_MIGRATE_DYNAMODB_MANIFEST_H

#include "cql/base/buf.h"

enum { MD5_BYTES = 16 };

/* manifest-summary.json */
struct table_export {
    const char *folder; /* a path or s3://…; the caller sets it */
    struct bytes table_id, table_name, format;
    bool is_incremental, has_old_images;
    /* It gives the table as it was at to_ms. An incremental one needs it as it was at from_ms. */
    int64_t from_ms, to_ms;
    uint64_t items_count;
};

/* A line of manifest-files.json. */
struct listed_file {
    const char *name; /* in a folder "data" */
    bool is_shared;   /* that folder is beside the export's folder, and not in it */
    uint8_t md5[MD5_BYTES];
    uint64_t items_count;
};

struct listed_files {
    struct listed_file *at;
    size_t count;
};

err_t manifest_read_summary(struct bytes text, struct arena *a, struct table_export *out,
                            struct fail *fail) MUST_USE;
/* Also checks that the files have as many items as the summary says. */
err_t manifest_read_files(struct bytes text, const struct table_export *e, struct arena *a,
                          struct listed_files *out, struct fail *fail) MUST_USE;
/* True if a checksum file has the MD5 of the text, in base64 or in hexadecimal digits. */
bool manifest_has_checksum(struct bytes text, struct bytes checksum_file);

#endif
