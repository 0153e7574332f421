/* The terminal: raw while a line is edited, as it was before at every other time and after every
 * end, by a signal too. */
#ifndef CLIENT_SHELL_TERMINAL_H
#define CLIENT_SHELL_TERMINAL_H

#include "client/edit/edit.h"

#include <stdio.h>

struct ev_loop;
struct terminal;

enum terminal_result { TERMINAL_LINE, TERMINAL_EOF, TERMINAL_INTERRUPT };

/* Set by SIGINT; whoever starts something that may take long clears it first. */
extern _Atomic bool terminal_cancelled;
/* Handlers of signals, in every mode. batch: SIGINT ends the program. */
void terminal_signals(bool batch);

/* NULL when standard input or output is no terminal. owner: of the editor. */
struct terminal *terminal_open(struct ev_loop *loop, struct edit_owner owner);
void terminal_close(struct terminal *t);
struct edit *terminal_edit(struct terminal *t);
/* Edits an input; text: the whole of it, without its last line feed. */
enum terminal_result terminal_read(struct terminal *t, struct bytes prompt,
                                   struct bytes continuation, struct buf *text);
/* Waits for a key: false when it says to stop (q, ctrl-C, ctrl-D, end of file). */
bool terminal_more(struct terminal *t, const char *prompt);
/* Reads a line without echo from the terminal of the process, or from standard input when it has
 * none. */
bool terminal_password(const char *prompt, struct buf *out);

#endif
