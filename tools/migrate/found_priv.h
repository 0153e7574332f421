/* What found.c and the files found_*.c share. A walk finds the
 * *places*: directories with SSTables, and Medusa's backups. Then those of the chosen tags are
 * read. */
#ifndef TOOLS_MIGRATE_FOUND_PRIV_H
#define TOOLS_MIGRATE_FOUND_PRIV_H

#include "cql/base/map.h"
#include "tools/migrate/found.h"

#include <jansson.h>
#include <sys/stat.h>

enum { SCHEMA_BYTES_MAX = 16 << 20, JSON_BYTES_MAX = 256 << 20 };

struct place {
    enum { PLACE_LIVE, PLACE_INCREMENTAL, PLACE_SNAPSHOT, PLACE_MEDUSA, PLACE_DOWNLOAD } kind;
    const char *path;
    struct bytes tag;
    /* Of the first three kinds: the names in its path, and the path of the table's directory. */
    struct bytes keyspace, table, table_path;
};

static inline bool place_is_medusas(const struct place *p)
{
    return p->kind == PLACE_MEDUSA || p->kind == PLACE_DOWNLOAD;
}

struct search {
    const struct migrate_options *options;
    const char *directory; /* the one that the user named */
    struct arena *arena;
    struct found *out;
    bool has_risks; /* see search_risk() */
    struct buf places, files, tables, statements;
    struct map seen;        /* directories and files, by device and inode */
    struct map by_name;     /* "keyspace.table": its struct found_table */
    struct map directories; /* "<a node's keyspace>/<table>": the name of the table's directory */
};

/* --- found_search.c --------------------------------------------------------------------------- */

bool path_exists(const char *path);
/* Takes the last name off a path. */
struct bytes path_take_last(struct bytes *path);
/* Returns "orders" for "orders-<id>". */
struct bytes without_id(struct bytes directory);
/* True if a keyspace or table can have that name. */
bool is_cql_name(struct bytes name);

const char *search_join(struct search *s, const char *directory, const char *name);
/* Tells the user what is missing or damaged. The run goes on, and ends with status 1. */
void search_problem(struct search *s, const char *path, const char *what);
/* Tells the user why deleted rows may reappear. The run then needs --allow-reappearing-rows. */
void search_risk(struct search *s, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* True only the first time for a file or directory, by whatever links it is reached. */
bool search_is_new(struct search *s, const struct stat *st);
bool search_wants(const struct search *s, struct bytes keyspace);
/* These return false and NULL if there is no such file, or after they have reported a problem. */
bool search_read_file(struct search *s, const char *path, off_t bytes_max, struct arena *a,
                      struct bytes *out);
json_t *search_read_json(struct search *s, const char *path);

struct found_table *search_table(struct search *s, struct bytes keyspace, struct bytes name);
/* Notes that files of a table are taken from the directory at that path. Returns ERR_INVALID if
 * some are also taken from another directory beside it, which has another id. */
err_t search_note_directory(struct search *s, struct found_table *t, struct bytes path,
                            struct fail *fail) MUST_USE;
void search_add_file(struct search *s, struct found_table *t, const char *path,
                     const struct sstable_ranges *ranges);
void search_add_statements(struct search *s, const struct made *all, size_t count);

/* --- found_types.c ---------------------------------------------------------------------------- */

/* Corrects and completes the user types in s->statements from the headers of s->files. */
void search_complete_types(struct search *s);

/* --- found_directory.c, found_medusa.c -------------------------------------------------------- */

/* Each reads the places of its kinds among s->places. */
err_t search_read_directories(struct search *s, struct fail *fail) MUST_USE;
err_t search_read_medusa(struct search *s, struct fail *fail) MUST_USE;
/* True if the directory is a node's backup in a bucket, or what `medusa download` has made. */
bool medusa_is_backup(struct search *s, const char *path);
bool medusa_is_download(struct search *s, const char *path);

#endif
