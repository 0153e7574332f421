/* The directories of a materialized view, as parts of the schema.
 *
 * A *directory* is a hidden, replicated table that is partitioned by the view's key. Its rows are
 * *pointers* to rows of the base table (cql/data/pointers.h). A directory is never cleaned in
 * place. It is replaced, so a view can have several at a time:
 *
 *     BEGIN ──▶ building ──READY──▶ read ──READY of the next, or RETIRE──▶ retired ──▶ DROP
 *
 * Writers write all of them. Readers use only the one that is read. The rules are in
 * server/parts/view-directories.md. The state is stored with the view's entries, in the record of
 * the base table. */
#ifndef CQL_SCHEMA_DIRECTORY_H
#define CQL_SCHEMA_DIRECTORY_H

#include "cql/schema/schema.h"

/* The view's option `directory`. A view that was created before the option existed is UNSET, and
 * has no directory. The numbers of both enums are stored. */
enum directory_mode { DIRECTORY_UNSET, DIRECTORY_AUTO, DIRECTORY_ON, DIRECTORY_OFF };
enum directory_role { DIRECTORY_BUILDING, DIRECTORY_READ, DIRECTORY_RETIRED };

/* A directory is named <view>-directory-<slot>. No user's table can have a hyphen in its name. */
#define DIRECTORY_INFIX "-directory-"
/* The ids of its columns, which are blobs. Only the rows that record a build have a value. */
enum { DIRECTORY_COLUMN_KEY = 1, DIRECTORY_COLUMN_POINTER, DIRECTORY_COLUMN_SCANNED };

/* One is being built, and two are read or retired. */
enum { DIRECTORIES_MAX = 3 };

struct view_directories {
    enum directory_mode mode;
    uint8_t count;
    struct view_directory {
        struct uuid id;
        uint32_t slot; /* a newer directory has a higher one */
        enum directory_role role;
        int64_t ready_s; /* when its build ended; 0 while it is being built */
    } items[DIRECTORIES_MAX];
    /* The members that are changing rows without pointers, as be16 numbers. While there is any, no
     * directory is read or built. */
    struct bytes holders;
};

/* Returns the first directory with that role, or NULL. */
const struct view_directory *directories_find(const struct view_directories *d,
                                              enum directory_role role);
bool directories_are_held_by(const struct view_directories *d, uint16_t member);
/* Returns the holder with that index, or 0 behind the last one. */
static inline uint16_t directories_holder(const struct view_directories *d, size_t index)
{
    return index < d->holders.n / 2 ? load_be16(d->holders.p + 2 * index) : 0;
}
/* Returns the table of a directory. It is NULL only in a schema that was damaged. */
const struct table *directory_table(const struct schema *s, const struct view_directory *d);

/* Returns the next directory of any of a table's views, or NULL. *i is 0 at first. */
const struct table *table_next_directory(const struct schema *s, const struct table *base,
                                         size_t *i);

/* Returns "auto", "on" or "off"; NULL for DIRECTORY_UNSET. */
const char *directory_mode_name(enum directory_mode mode);
/* Returns the reason why a view cannot have a directory, or NULL if it can. */
const char *directory_obstacle(const struct table *base, const struct index *view);

/* Reads the state from the options of a view's entries, into which it then points. Returns false
 * if it is malformed. */
bool directories_decode(const struct option_map *options, struct view_directories *out);
void directories_encode(struct arena *a, const struct view_directories *d,
                        struct option_map *options);

/* A walk over the views that have entries:
 *     for (struct view_walk w = {0}; schema_next_view_entries(s, &w);) use(w.base, w.view); */
struct view_walk {
    const struct table *base;
    const struct index *view;
    size_t next_table, next_list;
};
bool schema_next_view_entries(const struct schema *s, struct view_walk *w);

/* --- Changes ---------------------------------------------------------------------------------- */

enum directory_action {
    DIRECTORY_BEGIN,   /* adds an empty directory, unless one is being built */
    DIRECTORY_RESTART, /* adds one in place of the one that is being built */
    DIRECTORY_READY,   /* readers move to the directory that was built */
    DIRECTORY_RETIRE,  /* readers move to the entries, and a build is given up */
    DIRECTORY_DROP,    /* drops a retired directory */
    DIRECTORY_HOLD,    /* as RETIRE, and adds a holder */
    DIRECTORY_RELEASE, /* removes a holder */
};

/* A change of one view's directories. Nodes propose steps on the basis of a schema that may be
 * outdated, so a step that no longer applies changes nothing. */
struct directory_step {
    enum directory_action action;
    struct uuid base_id;
    uint32_t view_slot; /* of the view's entries */
    uint32_t slot;      /* of the directory, for READY and DROP */
    uint16_t member;    /* for HOLD and RELEASE */
};

#endif
