/* Names in the schema, for completion and for the colors of headings: asked of the server when they
 * are needed first, kept until the schema changes. */
#ifndef CLIENT_SHELL_NAMES_H
#define CLIENT_SHELL_NAMES_H

#include "client/edit/complete.h"
#include "client/format/format.h"

struct shell;

struct names {
    struct arena arena;
    uint64_t generation; /* counts names_forget() */
    struct names_list {
        struct names_list *next;
        enum complete_names what;
        struct bytes keyspace, table;
        struct name {
            struct bytes name, kind, type; /* kind, type: of a column */
            int32_t position;              /* of a column in its key */
        } *items;
        size_t count, cap;
    } *lists;
};

void names_free(struct names *n);
/* The schema changed. */
void names_forget(struct names *n);
/* For struct complete_schema; context: the shell. Quiet when the server does not answer soon. */
void names_candidates(void *context, enum complete_names what, struct bytes keyspace,
                      struct bytes table, struct edit_candidates *out);
/* For struct format_table; context: a pointer to the pointer to the shell (which is asked, so not
 * const). */
enum format_kind names_column_kind(const void *context, const struct result_column *c);

#endif
