/* Finds the word that a failed statement has probably misspelled. The candidates for a word are
 * what completion knows for its place. Only the first 2,000 tokens are examined. */
#ifndef CLIENT_EDIT_SUGGEST_H
#define CLIENT_EDIT_SUGGEST_H

#include "client/edit/complete.h"

struct suggestion {
    struct bytes written; /* a part of the statement */
    struct bytes meant;   /* in the arena, and quoted if necessary; empty if nothing is similar */
};

/* Suggests a keyword for a statement that has a syntax error. */
struct suggestion suggest_keyword(struct bytes statement, struct arena *a);
/* Suggests a name of the schema, if the server's message says that a name does not exist. */
struct suggestion suggest_name(const struct complete_schema *schema, struct bytes statement,
                               struct bytes message, struct arena *a);

#endif
