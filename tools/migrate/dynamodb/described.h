/* The output of `aws dynamodb describe-table`. Pure. */
#ifndef TOOLS_MIGRATE_DYNAMODB_DESCRIBED_H
#define TOOLS_MIGRATE_DYNAMODB_DESCRIBED_H

#include "cql/item/table.h"

struct described {
    struct bytes name, id; /* at Amazon; the id may be null */
    /* An on-demand table with its keys and indexes, and nothing else. */
    struct item_table table;
    bool has_stream, is_protected;
};

/* Reads any bytes, which must outlive the result. The new table is called `name`, unless that is
 * null. Returns ERR_INVALID with a message that follows the name of the file. */
err_t described_read(struct bytes text, struct bytes name, int64_t now_ms, struct arena *a,
                     struct described *out, struct fail *fail) MUST_USE;

#endif
