/* The bytes of the commit log: what a shard puts in its batch, what the log seals when it knows
 * where the record goes, and the scan that reads a segment back. FORMAT.md specifies them. Pure
 * functions. */
#ifndef STORAGE_LOG_LOG_RECORD_H
#define STORAGE_LOG_LOG_RECORD_H

#include "cql/base/buf.h"
#include "cql/schema/schema.h"

/* The header of a segment takes one sector, so that records never share one with it. */
#define LOG_HEADER_BYTES        512
#define LOG_RECORD_HEADER_BYTES 20
#define LOG_MARK_BYTES          24
#define LOG_RECORD_ALIGN        8
#define LOG_FORMAT_VERSION      1

enum log_record_kind { LOG_MUTATION = 1, LOG_SYNC_MARK = 2 };

struct log_segment_header {
    struct uuid directory_id;
    uint64_t number;
    /* Where the records of segment number - 1 end; 0: there is none. */
    uint64_t previous_end;
    /* This one was begun before the one before was synced up to there. */
    bool is_early;
};

/* Writes LOG_HEADER_BYTES bytes to out. */
void log_header_store(uint8_t *out, const struct log_segment_header *h);
/* Reads a header. Returns ERR_CORRUPT with the reason in *why, a static text. */
err_t log_header_load(struct bytes b, struct log_segment_header *out, const char **why) MUST_USE;

/* Appends a record whose checksum covers all but its place. The mutation has less than 2^32 - 64
 * bytes, shard is below 65536. */
void log_record_put(struct buf *out, uint32_t shard, uint64_t seq, struct bytes mutation);
/* Appends a mark: everything before offset `synced` of this segment was synced. */
void log_mark_put(struct buf *out, uint64_t synced);
/* Makes the checksum of every record of a batch good for its place: from `offset` on, in segment h.
 * False if the batch does not consist of whole records. */
bool log_batch_seal(uint8_t *batch, size_t n, const struct log_segment_header *h, uint64_t offset);

/* What a scan finds: offsets in the segment. */
struct log_extent {
    /* Behind the last valid record, and behind the last one that is a mutation. */
    uint64_t end;
    uint64_t mutation_end;
    /* Up to here all was synced, as the last mark says. */
    uint64_t synced;
};

/* Calls apply for the records of a segment (with its header), in order. limit is where they must
 * end: the next segment's previous_end. 0: this is the last segment; then the first invalid record
 * is the end, unless a later mark says that it lies in what was synced. Returns ERR_CORRUPT with
 * the reason in *why, a static text, and the place in out->end; or the error of apply. */
err_t log_scan(struct bytes segment, const struct log_segment_header *h, uint64_t limit,
               err_t (*apply)(void *ctx, uint32_t shard, uint64_t seq, struct bytes mutation),
               void *ctx, struct log_extent *out, const char **why) MUST_USE;

#endif
