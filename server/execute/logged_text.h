/* Decides how much of a statement's text may be kept, so that no role's password is. The audit
 * log, traces, the full query log and the list of slow statements all take their text from here.
 * So must anything else that shows a statement to somebody other than its sender. */
#ifndef SERVER_EXECUTE_LOGGED_TEXT_H
#define SERVER_EXECUTE_LOGGED_TEXT_H

#include "cql/plan/statement.h"

struct logged_text {
    struct bytes text;
    /* The statement is valid and is not about roles, so the text still has its whole meaning. */
    bool is_replayable;
    /* The request's error message may quote a password, and must not be kept. */
    bool hides_error;
};

/* s is the statement that was compiled from text, or NULL if that has failed. The result points
 * into text or into a. */
struct logged_text logged_text(const struct statement *s, struct bytes text, struct arena *a);

#endif
