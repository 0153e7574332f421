/* What route_import.c has the driver do with Cassandra's files, aside from control's thread. Only
 * the thread that does the work touches its struct meanwhile. */
#ifndef SERVER_BACKUP_COMMANDS_SSTABLE_WORK_H
#define SERVER_BACKUP_COMMANDS_SSTABLE_WORK_H

#include "cql/schema/schema.h"
#include "server/backup/documents/names.h"

#include <jansson.h>

struct sstable_search {
    const char *const *directories;
    size_t directories_count; /* 0: those of the table in the data directory */
    const char *data_directory, *keyspace, *table;
    struct uuid id;
    /* Transaction logs, the SSTables that they disown, and manifests are deleted. */
    bool removes_leftovers;
    /* What came of it: the paths of the live SSTables, and lines about what was skipped. The asker
     * frees both arrays and the arena. */
    json_t *found, *notes;
    int64_t least_timestamp; /* of those that can be opened, or INT64_MAX */
    struct names masked;     /* the columns that a schema.cql beside them masks */
    const char *place;       /* the table's own directory; NULL if others were named */
    err_t err;
    struct fail fail;
    struct arena arena;
};

/* So many pieces are written at a time. */
enum { SSTABLE_WORK_PIECES = 4 };

/* It begins zeroed, but for path, position and the two flags. The last task is SSTABLE_CLOSE, which
 * frees all that it holds. */
struct sstable_work {
    enum sstable_task { SSTABLE_READ, SSTABLE_REMOVE, SSTABLE_CLOSE } task;
    const char *path;
    bool verifies;
    bool is_only_file; /* of the whole import */
    /* After SSTABLE_READ: the next pieces, and how far the reader is with them. */
    struct buf pieces[SSTABLE_WORK_PIECES];
    uint32_t pieces_count;
    uint64_t position, length, rows;
    int64_t least_timestamp; /* of the file */
    err_t err;
    struct fail fail;
    /* The driver's own. */
    struct sstable_files *files;
    struct arena arena;
};

struct admin_sstables {
    void (*find)(void *search);
    void (*work)(void *work);
};

#endif
