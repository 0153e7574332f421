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

enum log_record_kind { LOG_MUTATION = 1, LOG_SYNC_MARK = 2, LOG_BUNDLE = 3 };

struct log_segment_header {
    struct uuid directory_id;
    uint64_t number;
    /* Where the records of segment number - 1 end; 0: there is none. */
    uint64_t previous_end;
    /* This one was begun before the one before was synced up to there. */
    bool is_early;
};

struct log_record {
    enum log_record_kind kind;
    uint32_t shard;
    uint64_t seq;
    struct bytes content;
    size_t bytes; /* with its header and padding */
};

/* Writes LOG_HEADER_BYTES bytes to out. */
void log_header_store(uint8_t *out, const struct log_segment_header *h);
/* Reads a header. Returns ERR_CORRUPT with the reason in *why, a static text, or ERR_CONFIG if it
 * is a valid header of another format version. */
err_t log_header_load(struct bytes b, struct log_segment_header *out, const char **why) MUST_USE;

/* Appends a record whose checksum covers all but its place. The mutation has less than 2^32 - 64
 * bytes, shard is below 65536. */
void log_record_put(struct buf *out, uint32_t shard, uint64_t seq, struct bytes mutation);
/* Appends a bundle, whose first mutation has that sequence number. */
void log_bundle_put(struct buf *out, uint32_t shard, uint64_t seq, struct bytes content);
/* Appends a mark: everything before offset `synced` of this segment was synced. */
void log_mark_put(struct buf *out, uint64_t synced);
/* Takes the first record off a batch that this process has made, and that is not empty. */
struct log_record log_batch_next(struct bytes *batch);
/* Makes the checksum of every record of a batch good for its place: from `offset` on, in segment h.
 * False if the batch does not consist of whole records. */
bool log_batch_seal(uint8_t *batch, size_t n, const struct log_segment_header *h, uint64_t offset);

/* What a scan finds: offsets in the segment. */
struct log_extent {
    /* Behind the last valid record, and behind the last one that holds a mutation. */
    uint64_t end;
    uint64_t mutation_end;
    /* Up to here all was synced, as the last mark says. */
    uint64_t synced;
};

/* Offsets in a segment that guide a scan. */
struct log_bounds {
    /* Where it begins: LOG_HEADER_BYTES, or a later record. */
    uint64_t from;
    /* Where the records must end: the next segment's previous_end. With 0 the first invalid record
     * is the end, unless `synced` or a later mark says that it lies in what was synced. */
    uint64_t limit;
    uint64_t synced;
    /* The offset in the segment of the first byte that is given. Unless it is 0, `limit` must be
     * set. */
    uint64_t origin;
};

/* Who gets the mutations of a scan. An error of either function ends the scan. */
struct log_reader {
    err_t (*apply)(void *ctx, uint32_t shard, uint64_t seq, struct bytes mutation);
    /* Provides n bytes, at most LOG_BUNDLE_BYTES_MAX, to decompress the next bundle into. */
    err_t (*room)(void *ctx, size_t n, uint8_t **out);
    void *ctx;
};

/* Calls apply for the mutations of a segment (with its header), in order: for all of a bundle, or
 * for none. Returns ERR_CORRUPT with the reason in *why, a static text, and the place in out->end;
 * or the error of the reader. */
err_t log_scan(struct bytes segment, const struct log_segment_header *h, struct log_bounds bounds,
               const struct log_reader *reader, struct log_extent *out, const char **why) MUST_USE;
/* Returns the offset of the first valid record behind the offset `after`, within limit unless that
 * is 0. Returns 0 if there is none, or if that takes checksums of more than *budget bytes, from
 * which it subtracts those that it has computed in vain. */
uint64_t log_find_record(struct bytes segment, const struct log_segment_header *h, uint64_t after,
                         uint64_t limit, uint64_t *budget);

/* How far the log had come at some time. */
struct log_checkpoint {
    struct uuid directory_id;
    /* The newest segment (0: none), the size of its file, and up to where it was synced. */
    uint64_t number, segment_bytes, end;
    /* Nothing more was appended to that segment. */
    bool is_final;
    struct log_checkpoint_shard {
        /* The shard's last record before `end`, and the last one that its file had. */
        uint64_t seq, flushed_seq;
    } *shards;
    uint32_t shards_count;
};

/* Returns the size of an encoded checkpoint. */
size_t log_checkpoint_bytes(uint32_t shards_count);
void log_checkpoint_put(struct buf *out, const struct log_checkpoint *c);
/* Reads a checkpoint into *c, whose shards and shards_count the caller has set. False if it is
 * damaged; then *c is unchanged. */
bool log_checkpoint_load(struct bytes b, struct log_checkpoint *c);

#endif
