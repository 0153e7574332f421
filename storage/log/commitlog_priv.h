/* What the commitlog*.c files share. */
#ifndef STORAGE_LOG_COMMITLOG_PRIV_H
#define STORAGE_LOG_COMMITLOG_PRIV_H

#include "storage/log/commitlog.h"
#include "storage/log/commitlog_next.h"

enum { LOG_DIRECTORY_BYTES = LOG_PATH_BYTES - 64 };

struct segment {
    uint64_t number, bytes, end;
    uint64_t filled; /* up to where the file's blocks have been written once, see FILL_BYTES */
    struct log_segment_header header;
    uint64_t *last_seq; /* one a shard; 0: no record of it here */
    /* Of its records: see struct log_cost. apply_ns has one value a shard, 0 once it is flushed. */
    uint64_t scan_ns, *apply_ns;
    /* NULL, or why its header is damaged: `header` then has only the directory and the number. */
    const char *bad_header;
};

/* What a sync does, on whatever thread. */
struct commitlog_sync {
    struct disk *disk;
    const char *directory;
    struct disk_file *file, *closing;
    /* Of `file`, which has it written anew when `closing` is synced. */
    struct log_segment_header header;
    uint64_t end;
    bool done;
    err_t err;
};

struct commitlog {
    struct disk *disk;
    struct commitlog_options options;
    char directory[LOG_DIRECTORY_BYTES];
    struct segment *segments; /* oldest first */
    size_t segments_count;
    uint64_t *spares; /* numbers in their names */
    size_t spares_count;
    uint64_t older_ns; /* the time to replay all segments but the newest */
    bool has_tmp;
    struct disk_file *current; /* the newest segment, NULL until the first append */
    struct disk_file *closing; /* the one before, until it is closed; else NULL */
    struct commitlog_next next;
    bool next_lent;       /* another thread was asked to work at it */
    uint64_t next_failed; /* for the segment of this number none could be made */
    uint64_t synced_end, marked_end;
    struct commitlog_sync sync; /* the one in the background; without a file: none */
    struct buf write;
    /* What the next checkpoint says; until the first append, what the last one said. */
    struct log_checkpoint checkpoint;
    struct buf checkpoint_bytes; /* wait for the sync that makes them true; empty: none do */
    bool has_checkpoint_file, checkpoint_is_due;
    /* The checkpoint that was found is valid, and of the newest segment or one that is missing. */
    bool checkpoint_is_current;
    struct commitlog_damage damage;
    bool *may_have_more; /* one a shard: see struct commitlog_shard */
    /* Segments before this number are deleted when they are trimmed, and never become spares. */
    uint64_t rotated;
    /* The renamed segments, oldest first, and the first number that is kept. */
    struct unsent_segment {
        uint64_t number, bytes;
    } *unsent;
    size_t unsent_count;
    uint64_t unsent_from;
    bool replayed, failed, is_cramped;
};

/* out has LOG_PATH_BYTES. */
void commitlog_segment_path(const struct commitlog *l, uint64_t number, char *out);
/* Returns ERR_IO, with the path and the disk's last error as the message. */
err_t commitlog_io_error(const struct commitlog *l, const char *path, struct fail *fail);

/* Notes an unsent segment that was found when the log was opened. */
void commitlog_unsent_found(struct commitlog *l, uint64_t number);
/* True if a segment that is trimmed is to be kept, by commitlog_unsent_add(). */
bool commitlog_is_unsent(const struct commitlog *l, const struct segment *s);
err_t commitlog_unsent_add(struct commitlog *l, const struct segment *s) MUST_USE;
/* Deletes the oldest unsent segments until the rest have at most this size. */
void commitlog_unsent_shrink(struct commitlog *l, uint64_t bytes_max);

/* Returns the time to replay a segment. */
uint64_t commitlog_segment_ns(const struct commitlog *l, const struct segment *s);
/* Counts records of a shard that are in the segment. */
void commitlog_time_add(struct segment *s, uint32_t shard, struct log_cost cost);
/* Renews older_ns after a change of the segments, or of flushed_seq, which may be NULL. */
void commitlog_time_sum(struct commitlog *l, const uint64_t *flushed_seq);
/* True if the newest segment takes so long to replay that it should end before it is full. Only
 * whole segments are trimmed, and a compressed one can hold more than replay_us_max allows. */
bool commitlog_time_ends_segment(const struct commitlog *l);

/* Reads the checkpoint once the segments are listed. One that is damaged counts as none. */
err_t commitlog_checkpoint_read(struct commitlog *l, struct fail *fail) MUST_USE;
/* Encodes a checkpoint at the present end of the log. */
void commitlog_checkpoint_prepare(struct commitlog *l, bool is_final);
/* Writes what was prepared, if anything. The log must be synced up to there. */
void commitlog_checkpoint_write(struct commitlog *l);
/* Notes for the next checkpoint how far each shard has flushed. */
void commitlog_checkpoint_note(struct commitlog *l, const uint64_t *flushed_seq);

#endif
