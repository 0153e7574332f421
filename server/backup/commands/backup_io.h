/* What the backup commands have the driver do with a backup location. The driver does it aside from
 * control's thread, because a mount or an object store may hang. Only the thread that does the work
 * touches the struct, and what it points to, meanwhile.
 *
 * server/backup/FORMAT.md specifies the files, manifests and records. */
#ifndef SERVER_BACKUP_COMMANDS_BACKUP_IO_H
#define SERVER_BACKUP_COMMANDS_BACKUP_IO_H

#include "server/backup/documents/catalog.h"
#include "server/backup/documents/step_message.h"
#include "storage/log/commitlog.h"

/* A running backup rewrites its record this often. */
enum { RECORD_PERIOD_MS = 10 * 1000 };

struct s3_options;

struct backup_place {
    const char *location; /* an absolute path, or s3://bucket/prefix */
    const char *key_file; /* NULL: the backups are not encrypted */
    const struct s3_options *s3;
};

/* Each task names the member of the union in struct backup_io that it uses. */
enum backup_task {
    /* manifest: checks that the backup can be made, sets run.check, and writes its record. */
    IO_BEGIN,
    /* manifest: reads the record of the newest interrupted backup of the cluster that it names, or
     * of the one named `tag`, and begins it again as `run`. */
    IO_RESUME,
    /* manifest: writes the record. */
    IO_RECORD,
    /* manifest: writes the record, checks that all of its pieces exist, and writes the manifest,
     * and `bytes` as its schema.cql. ERR_BUSY: a backup is being removed at the moment. */
    IO_COMMIT,
    /* manifest: reads that of `tag`. */
    IO_OPEN,
    /* latest: reads the manifest of the last backup with sections in the series of a record. */
    IO_OPEN_LATEST,
    /* Checks that this node sees the record of `run`, or else the manifest of `tag`.
     * ERR_NOT_FOUND: it does not. */
    IO_PROBE,
    /* put: stores `bytes` as a piece, unless an intact copy is there. */
    IO_PUT,
    /* get: reads a piece into `bytes`. ERR_NOT_FOUND: it is missing. ERR_CORRUPT: it is damaged. */
    IO_GET,
    /* get: does the same, and decodes its rows. */
    IO_VERIFY,
    /* get: checks that a piece exists. If it is its turn, it does IO_GET. */
    IO_REUSE,
    /* get: reads a list of pieces. */
    IO_GET_LIST,
    /* catalog: reads it. */
    IO_CATALOG,
    /* check: checks that all these pieces exist. */
    IO_CHECK,
    /* removed_count: removes the backup `tag`, the pieces that no other backup uses, and the part
     * of the archive that no base needs. */
    IO_REMOVE,
    /* is_damaged: notes whether the following backups must compare all pieces that they reuse. */
    IO_NOTE_DAMAGE,

    /* send: checks the location as IO_BEGIN does, and marks it as that of the setting `run`. */
    IO_ARCHIVE_BEGIN,
    /* send.state: stores the state of an epoch. */
    IO_SEND_STATE,
    /* send.log: reads the next chunks of the log, without the mutations of the tables whose ids are
     * in `bytes`. */
    IO_READ_LOG,
    /* send.chunk: stores the chunk that IO_READ_LOG has put into `bytes`. */
    IO_SEND_CHUNK,
    /* survey: answers its question. */
    IO_ARCHIVE_SURVEY,
    /* get: reads a chunk, and puts the writes that a replay wants into `bytes`, in the form of
     * pieces. */
    IO_GET_LOG,
};

struct io_put {
    struct piece_check check;
    /* Results. */
    char name[PIECE_NAME_BYTES + 1];
    uint64_t stored_bytes; /* 0: the piece was there */
};

struct replay_piece {
    const struct replay_target *target;
    size_t offset, bytes;
};

struct io_get {
    const char *name;
    union {
        struct names *list; /* IO_GET_LIST appends to it */
        struct piece_check check;
        struct {
            const struct step_work *work;
            struct replay_piece *pieces; /* they live until the next task */
            size_t pieces_count;
            bool may_uncover; /* see struct step_reply */
        } log;
    };
};

struct io_check {
    const struct manifest_table *tables;
    size_t count;
};

struct io_latest {
    const struct manifest *record;
    struct manifest *found; /* zeroed before, and after a failure */
};

struct io_send {
    const char *cluster_id;
    union {
        struct io_state {
            const struct cluster_state *value;
            uint64_t epoch;
            int64_t since_ms; /* this node has known it */
        } state;
        struct io_log {
            /* The first chunk is this part of the round that sends the writes of that span. */
            struct time_span round;
            uint32_t part;
            struct commitlog_reading reading;
            /* The task sets `bytes` and `send` of up to chunks_max of these, and counts them. */
            struct backup_io *chunks;
            uint32_t chunks_max, chunks_count;
            bool is_lost; /* result: the log cannot be read any more */
        } log;
        struct io_chunk {
            /* The span is empty unless the chunk is the last of its round. */
            struct time_span span;
            uint32_t part;
            int64_t oldest_ms;
            struct commitlog_position end;
        } chunk;
    };
};

/* It begins zeroed. backup_io_free() frees what it holds. */
struct backup_io {
    struct backup_place place;
    /* The first task sets it from the key file. Later ones fail if that holds another key. */
    char key_id[KEY_ID_BYTES + 1];
    const char *tag, *run;
    /* This node's host id, the ids of the backups that it runs, and its time. */
    const char *host;
    struct names runs;
    int64_t now_ms;
    bool time_is_unsure; /* no record of another backup may be taken for abandoned by it */
    /* NULL, or the node's. A task that begins a backup finds out whether the location is in it. */
    const char *data_directory;
    bool is_in_data_directory;

    enum backup_task task;
    union {
        /* A task that reads one of these three frees its earlier contents. */
        struct manifest *manifest;
        struct catalog *catalog;
        struct survey *survey;
        struct io_latest latest;
        struct io_put put;
        struct io_get get;
        struct io_check check;
        struct io_send send;
        bool is_damaged;
        uint64_t removed_count; /* pieces */
    };
    struct buf bytes;

    /* Scratch space for an object's contents and its stored form. Tasks that move rows keep it for
     * the next one, because the page faults of a new buffer cost more than filling it. */
    struct buf plain, stored;
    /* Atomic: the files that a long task has looked at so far. */
    uint64_t files_seen;
    /* ERR_TIMED_OUT: the store could not be reached, so a later attempt may succeed. */
    err_t err;
    struct fail fail;
    struct arena arena;
};

/* True if the error of a read says that a file is damaged or missing. Any other, such as a refusal
 * by the store, says nothing about the backup. */
static inline bool backup_is_damage(err_t err)
{
    return err == ERR_CORRUPT || err == ERR_NOT_FOUND;
}

/* Forgets the outcome of the last task. */
static inline void backup_io_reset(struct backup_io *io)
{
    io->files_seen = 0;
    arena_free(&io->arena);
    io->runs = names_in(&io->arena);
    io->fail = (struct fail){.arena = &io->arena};
}

static inline void backup_io_free(struct backup_io *io)
{
    backup_io_reset(io);
    buf_free(&io->bytes);
    buf_free(&io->plain);
    buf_free(&io->stored);
}

#endif
