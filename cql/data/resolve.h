/* From what several replicas answered to the same command, all with tombstones, to what the reader
 * sees, and to what each replica lacks.
 *
 * Each answer speaks for a part of what was asked only: up to where its budget ended, and of a
 * partition with a limit up to the row that reached it. What lies beyond is not known of that
 * replica. So the merge goes as far as the least of these ends and says where: from there all are
 * to be asked again until the reader has enough. Rows that one replica holds dead then cannot make
 * an answer too short. */
#ifndef CQL_DATA_RESOLVE_H
#define CQL_DATA_RESOLVE_H

#include "cql/data/read.h"

/* Returns < 0 if a comes before b in the order of the command, 0 if they are the same place, else >
 * 0. Both are set. Keys are in the order of cmd->keys. */
int read_position_compare(const struct read_command *cmd, const struct read_position *a,
                          const struct read_position *b);

struct replica_answer {
    struct bytes result;
    /* True if there may be more, and where its next chunk goes on. */
    bool more;
    struct read_position end;
};

struct resolution {
    /* What the reader sees, with the limit applied, is appended here. The caller frees it. */
    struct buf live;
    /* True if there may be more, and where to go on; its bytes lie in the answers. */
    bool more;
    struct read_position end;
    /* In: NULL, or the command of a reader who wants fewer rows of each partition than replicas
     * were asked for. */
    const struct read_command *reader;
    /* In: `live` gets the merged answers with their tombstones. No limit is applied. */
    bool keeps_tombstones;
    /* In: NULL, or where repairs are made: what each answer lacks, one mutation a partition. */
    struct arena *repairs_arena;
    /* In: of the repairs. */
    struct wall_us created;
    /* In: a replica may have purged what is behind it; see result_diff_behind(). */
    int64_t horizon_s;
    /* answer: the index of the one that lacks this. */
    struct result_repair {
        uint32_t answer;
        struct token token;
        struct bytes mutation;
    } *repairs;
    size_t repairs_count, repairs_cap;
    /* How many partitions the answers did not say the same of. */
    uint64_t differing;
    /* How many rows, static ones too, some answer gave as live that the reader has to do
     * without. */
    uint64_t rows_lost;
};

/* Merges answers to cmd that all began at start. Returns ERR_CORRUPT when one is malformed, not of
 * what was asked, or does not get on; then nothing of *out counts. There may be one answer only:
 * then its tombstones go. */
err_t result_resolve(const struct read_command *cmd, const struct read_position *start,
                     const struct replica_answer *answers, size_t count,
                     struct resolution *out) MUST_USE;

/* Appends what of an answer is at `end` or before it. Returns ERR_CORRUPT when it is malformed. */
err_t result_cut(struct bytes result, const struct read_command *cmd,
                 const struct read_position *end, struct buf *out) MUST_USE;

#endif
