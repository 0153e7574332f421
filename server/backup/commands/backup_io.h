/* What the backup commands have the driver do with a backup location. The driver does it aside from
 * control's thread, because a mount or an object store may hang. Only the thread that does the work
 * touches the struct, and the JSON that it points to, meanwhile.
 *
 * server/backup/FORMAT.md specifies the files, manifests and records. */
#ifndef SERVER_BACKUP_COMMANDS_BACKUP_IO_H
#define SERVER_BACKUP_COMMANDS_BACKUP_IO_H

#include "server/shard/admin_call.h"
#include "storage/log/commitlog.h"

enum {
    PIECE_NAME_BYTES = 64,
    RUN_ID_BYTES = 16,
    KEY_ID_BYTES = 16,
    MANIFEST_VERSION = 2,
    /* A running backup rewrites its record this often. */
    RECORD_PERIOD_MS = 10 * 1000,
    /* A base serves restores to times that are at least so much later than its end, because clocks
     * differ. */
    BASE_MARGIN_MS = 1000,
    /* The archive must reach so far beyond the time of a restore, for the rest of batches and
     * transactions that were under way. */
    SETTLE_MS = 5000,
};

struct s3_options;

struct backup_place {
    const char *location; /* an absolute path, or s3://bucket/prefix */
    const char *key_file; /* NULL: the backups are not encrypted */
    const struct s3_options *s3;
};

enum backup_task {
    /* Checks that a backup named `tag` can be made, and writes `json` as the record of `run`. */
    IO_BEGIN,
    /* Like IO_BEGIN, but takes over the record of the newest interrupted backup, or of the one
     * named `tag`. The result is that record. */
    IO_RESUME,
    /* Writes `json` as the record of `run`. */
    IO_RECORD,
    /* Writes the record, checks that all of its pieces exist, and makes it the manifest of `tag`,
     * with `schema`, `roles` and `cql`. ERR_BUSY: a backup is being removed at the moment. */
    IO_COMMIT,
    /* Checks that this node sees the record of `run`, or else the manifest of `tag`.
     * ERR_NOT_FOUND: it does not. */
    IO_PROBE,
    /* Stores `bytes` as a piece, unless an intact copy is there. Sets name and stored_bytes. */
    IO_PUT,
    /* Reads the piece `name` into `bytes`. ERR_NOT_FOUND: it is missing. ERR_CORRUPT: it is
     * damaged. */
    IO_GET,
    /* Does the same, and decodes its rows. */
    IO_VERIFY,
    /* Reads the list `name`. The result is an array of names of pieces. */
    IO_GET_LIST,
    /* The result has a summary of each backup, the oldest first: {"tag", "state": "complete",
     * "running", "interrupted" or "unreadable", "problem", "created_ms", "finished_ms", "cluster",
     * "keyspaces", "tables", "rows", "bytes", "cluster_id", "is_base"} */
    IO_CATALOG,
    /* The result is the manifest of `tag`. Sets schema and roles. */
    IO_OPEN,
    /* Checks that all pieces of the tables in the array `json` exist. */
    IO_CHECK,
    /* Removes the backup `tag`, and the pieces that no other backup uses. Sets count. It also
     * removes the part of the archive that no base needs. */
    IO_REMOVE,

    /* The following tasks work on the archive of a continuous backup. */

    /* Checks the location as IO_BEGIN does, and marks it as that of the setting `run`. */
    IO_ARCHIVE_BEGIN,
    /* Stores `json`, with `schema` and `roles`, as the state of an epoch that this node has known
     * since to_ms. */
    IO_SEND_STATE,
    /* Sends the next chunk of the log, without the mutations of the tables whose ids are in
     * `bytes`. Sets is_lost if the log cannot be read any more. */
    IO_SEND_LOG,
    /* Looks at the time from from_ms to to_ms. The result is {"gaps": [{"keyspace", "from_ms",
     * "to_ms", "is_total": no replica covers it; otherwise too few to see every QUORUM write}]}.
     * If at_ms is set, it also has "chunks": the names of those that a restore to that time needs,
     * and "keyspaces"; and schema and roles are those of that time. */
    IO_ARCHIVE_SURVEY,
    /* Reads the chunk `chunk`, and picks the writes up to at_ms to the tables in the object `json`:
     * {id: {"incarnation", "is_transactional"}}. They go to `bytes` in the form of pieces. The
     * result is [{"id", "bytes"}], one for each piece in turn. */
    IO_GET_LOG,
};

struct backup_archive {
    const char *cluster; /* its id */
    int64_t from_ms, to_ms, at_ms;
    uint64_t epoch;
    const char *chunk;
    /* Of IO_SEND_LOG, which moves log.at: the chunk is this part of the round that sends the writes
     * from from_ms to to_ms. */
    struct commitlog_reading log;
    uint32_t part;
    bool is_lost;
};

/* It begins zeroed. backup_io_free() frees what it holds. */
struct backup_io {
    enum backup_task task;
    struct backup_place place;
    const char *tag, *run;
    /* This node's host id, the ids of the backups that it runs as the keys of an object, and its
     * time. */
    const char *host;
    json_t *runs;
    int64_t now_ms;
    json_t *json; /* borrowed */
    struct backup_archive archive;
    char name[PIECE_NAME_BYTES + 1];
    /* The first task sets it from the key file. Later ones fail if that holds another key. */
    char key_id[KEY_ID_BYTES + 1];
    struct buf bytes, schema, roles, cql;
    /* Scratch space for an object's contents and its stored form. Tasks that move rows keep it for
     * the next one, because the page faults of a new buffer cost more than filling it. */
    struct buf plain, stored;
    json_t *result;
    uint64_t stored_bytes; /* 0: the piece was there */
    uint64_t count;
    /* Atomic: the files that a long task has looked at so far. */
    uint64_t files_seen;
    /* ERR_TIMED_OUT: the store could not be reached, so a later attempt may succeed. */
    err_t err;
    struct fail fail;
    struct arena arena;
};

/* Forgets the outcome of the last task. */
static inline void backup_io_reset(struct backup_io *io)
{
    json_decref(io->result);
    json_decref(io->runs);
    io->result = io->runs = NULL;
    io->files_seen = 0;
    arena_free(&io->arena);
    io->fail = (struct fail){.arena = &io->arena};
}

static inline void backup_io_free(struct backup_io *io)
{
    backup_io_reset(io);
    buf_free(&io->bytes);
    buf_free(&io->schema);
    buf_free(&io->roles);
    buf_free(&io->cql);
    buf_free(&io->plain);
    buf_free(&io->stored);
}

static inline bool backup_is_in_s3(const char *location)
{
    return strncmp(location, "s3://", 5) == 0;
}

/* True if the text, which may be NULL, consists of exactly so many hexadecimal digits. */
static inline bool backup_is_digits(const char *text, size_t count)
{
    return text && strlen(text) == count && strspn(text, "0123456789abcdef") == count;
}

/* True if the text, which may be NULL, may be an id or the name of a chunk. */
static inline bool backup_is_archive_name(const char *text)
{
    return text && *text && *text != '/' && strlen(text) <= 128 &&
           text[strspn(text, "0123456789abcdef-/")] == 0;
}

static inline bool backup_is_tag(const char *tag)
{
    enum { TAG_BYTES_MAX = 200 };
    return tag && *tag && *tag != '.' && strchr(tag, '/') == NULL && strcmp(tag, "pieces") != 0 &&
           strlen(tag) <= TAG_BYTES_MAX;
}

/* Files and peers may name any number, so the sum wraps instead of overflowing. */
static inline json_int_t wrapping_sum(json_int_t a, json_int_t b)
{
    return (json_int_t)((uint64_t)a + (uint64_t)b);
}
static inline void add_at(json_t *o, const char *key, json_int_t n)
{
    json_object_set_new(o, key, json_integer(wrapping_sum(number_at(o, key), n)));
}

/* True if a summary of IO_CATALOG is that of a complete base. */
static inline bool backup_is_base(const json_t *summary)
{
    return json_is_true(json_object_get(summary, "is_base")) &&
           backup_is_archive_name(text_at(summary, "cluster_id")) &&
           strcmp(text_at(summary, "state"), "complete") == 0;
}

/* True if the value is an array of names of pieces. */
static inline bool backup_are_names(const json_t *names)
{
    for (size_t i = 0; i < json_array_size(names); i++)
        if (!backup_is_digits(json_string_value(json_array_get(names, i)), PIECE_NAME_BYTES))
            return false;
    return json_is_array(names);
}

/* Returns a new array with the oldest base of each cluster in the result of IO_CATALOG. */
static inline json_t *backup_oldest_bases(const json_t *summaries)
{
    json_t *bases = json_array(), *clusters = json_object(), *b;
    size_t i;
    json_array_foreach(summaries, i, b)
    {
        if (!backup_is_base(b) || json_object_get(clusters, text_at(b, "cluster_id")))
            continue;
        json_object_set_new(clusters, text_at(b, "cluster_id"), json_true());
        json_array_append(bases, b);
    }
    json_decref(clusters);
    return bases;
}

#endif
