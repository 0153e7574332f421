/* The request and the reply of a step (server/backup/commands/step.h), which travel as JSON with
 * VERB_BACKUP. */
#ifndef SERVER_BACKUP_DOCUMENTS_STEP_MESSAGE_H
#define SERVER_BACKUP_DOCUMENTS_STEP_MESSAGE_H

#include "server/backup/documents/manifest.h"
#include "storage/jobs/restore_map.h"

enum step_kind {
    STEP_BACKUP,  /* reads rows, and stores them as pieces */
    STEP_RESTORE, /* writes the rows of pieces */
    STEP_REPLAY,  /* writes the mutations of archived chunks; without targets it verifies them */
    STEP_VERIFY,  /* reads and decodes pieces */
    STEP_KINDS
};

/* Of a mutation that was created before its limit, only the deletions are replayed. The base has
 * its other contents, unless they were deleted by a tombstone that may have been purged. */
struct replay_limits {
    int64_t before_ms;
    /* The tokens that have a later limit, ascending. */
    struct token_limit {
        int64_t token, before_ms;
    } *tokens;
    size_t tokens_count;
    /* The base has seen the mutations that were created before this time. For these, a timestamp
     * before the limit is enough. */
    int64_t seen_ms;
    /* When the base ended. The limits do not apply to later chunks. 0: there are no limits. */
    int64_t base_end_ms;
};

/* The table into which the archived writes to another one are replayed. */
struct replay_target {
    /* Of the table as it was. */
    const char *source_id;
    uint64_t incarnation;
    bool is_transactional;
    struct replay_limits limits;

    struct backup_table table;
    struct restore_map map;
};

struct step_replay {
    const char *cluster_id;
    const struct replay_target *targets;
    size_t targets_count;
};

/* What a task asks of a node. */
struct step_work {
    enum step_kind kind;
    /* The table that a backup reads or a restore writes. For other kinds the name is not sent, and
     * serves only for messages. */
    struct backup_table table;
    /* The pieces or chunks to read, except in a backup. */
    struct names files;
    /* The moment that is restored, or 0 if the pieces are not the base of such a restore. */
    int64_t at_ms;
    union {
        struct step_backup {
            struct backup_share *share;
            bool keeps_tombstones;
            struct piece_check check;
            /* The step adds what it reads to the sum. */
            bool has_sum;
            struct backup_sum sum;
            /* If this is not NULL, the step reads no rows. It checks that they still have that sum,
             * and that the pieces of this list are there, of which earlier steps have done some. */
            const char *list;
            uint64_t checked;
        } backup;
        /* Of a restore: how the columns of the backup map to those of the table. */
        struct restore_map map;
        struct step_replay replay;
    };
};

struct step_request {
    const char *location, *key_file, *key_id;
    /* The node must see the record of `run` if it is to back up, and otherwise the manifest of
     * `tag`. */
    const char *run, *tag;
    uint32_t cl;
    uint64_t bytes_max; /* after which the step ends early; 0: no limit */
    struct step_work work;
};

struct step_problem {
    const char *file, *text;
};

/* What a reply reports as done is done, also if it has an error. */
struct step_reply {
    enum step_kind kind; /* is not sent: the receiver sets it before decoding */
    uint64_t epoch;
    /* How many such steps the node offers to run at once. Earlier releases do not say: 0. */
    uint32_t steps;
    /* NULL: the step has not failed. */
    const char *error;
    bool may_pass;       /* a later attempt may succeed */
    bool is_unavailable; /* too few replicas are up */
    bool is_unseen;      /* the node does not see the backup */

    /* Of a step with a list: it has found no change, and has checked so many more pieces. */
    bool is_unchanged;
    uint64_t checked, checked_bytes;

    bool has_progress; /* false: all that follows is empty */
    uint64_t rows, bytes;
    /* Of a backup: what is left, the pieces made, and how many of them were new. */
    struct backup_share left;
    struct names pieces;
    uint64_t written, written_bytes;
    bool has_sum;
    struct backup_sum sum;
    /* Of other kinds: how many files are done, and which of them failed their verification. */
    uint64_t done;
    struct step_problem *problems;
    size_t problems_count;
    /* Of a replay: it has written rows that another restore or an import wrote while the base was
     * taken, and whose tombstones the base may lack. */
    bool may_uncover;
};

codec_members step_request_members, step_reply_members;
codec_members restore_map_members;

#endif
