/* Cassandra's transaction logs, such as nb_txn_compaction_<uuid>.log. A flush, compaction or stream
 * lists there the SSTables that it adds and those that it removes, one record a line:
 *
 *   ADD:[/data/ks/t-<id>/nb-3-big-,0,8][<CRC>]
 *   REMOVE:[/data/ks/t-<id>/nb-1-big-,<newest modification in ms>,<number of files>][<CRC>]
 *   COMMIT:[,0,0][<CRC>]
 *
 * When Cassandra starts, it deletes the removed SSTables of a log that ends with COMMIT, and the
 * added ones of any other log. Each data directory that a transaction touches has a copy of its
 * log; after a crash some copies can be shorter than others. */
#ifndef CQL_SSTABLE_TXN_LOG_H
#define CQL_SSTABLE_TXN_LOG_H

#include "cql/base/buf.h"

struct txn_record {
    enum txn_kind { TXN_ADD, TXN_REMOVE, TXN_COMMIT, TXN_ABORT, TXN_KINDS } kind;
    /* What the names of the SSTable's files begin with: "nb-1-big-". */
    struct bytes stem;
    int64_t modified_ms, files_count;
};

struct txn_log {
    struct txn_record *records; /* TXN_ADD and TXN_REMOVE only */
    size_t count;
    bool is_committed;
    /* The last record is damaged, as when the node died while it wrote it. */
    bool is_torn;
};

bool txn_log_is_named(struct bytes name);

/* Parses a log into a. Returns ERR_CORRUPT, with a message that follows the file's name, if a
 * record other than the last is damaged or follows the end of the transaction. */
err_t txn_log_read(struct bytes text, struct arena *a, struct txn_log *out,
                   struct fail *fail) MUST_USE;

#endif
