/* Reads the command line of nodetool into a struct. It neither prints nor exits. */
#ifndef TOOLS_NODETOOL_OPTIONS_H
#define TOOLS_NODETOOL_OPTIONS_H

#include "client/options/options.h"

struct nodetool;
/* Runs a command; returns the exit status. */
typedef int nodetool_function(struct nodetool *n);

/* Kinds of options: those of a command, and the port. */
enum nodetool_takes {
    TAKES_FLAG = OPTION_OWN,
    TAKES_VALUE,
    TAKES_LIST, /* a value; the option may be repeated */
    TAKES_REQUIRED,
    TAKES_PORT,
};
/* How a command is served. */
enum nodetool_how { COMMAND_WORKS, COMMAND_NEEDLESS, COMMAND_NOMINAL, COMMAND_MISSING };
struct nodetool_command {
    const char *name, *words;
    uint32_t words_least, words_most;
    const char *help;
    enum nodetool_how how;
    const char *why;             /* one line; NULL of one that works */
    nodetool_function *function; /* NULL of one that is needless or missing */
    const struct option_row *options;
    uint32_t options_count;
};

uint32_t nodetool_commands_count(void);
/* Returns the command at place i in the order of their names. */
const struct nodetool_command *nodetool_command_at(uint32_t i);
/* Returns the command of that name, or NULL when there is none. */
const struct nodetool_command *nodetool_command(const char *name);
/* The options that every command takes. One whose name is NULL ends them. */
extern const struct option_row nodetool_common_options[];

struct nodetool_given {
    const struct option_row *option;
    const char *value; /* "" of a flag */
};
struct nodetool_options {
    const char *host;
    uint16_t port;
    bool print_port;
    bool wants_tls;                                  /* --ssl */
    const char *username, *password, *password_file; /* NULL: not given */
    const struct nodetool_command *command;          /* NULL: none was given */
    const char *const *words;                        /* of the command */
    uint32_t words_count;
    struct nodetool_given *given;
    uint32_t given_count;
};

/* Takes the arguments apart, which begin behind the program's name. What *out points to lies in
 * args or a. ERR_CONFIG with a message for the user. */
err_t nodetool_options_parse(int args_count, char *const *args, struct arena *a,
                             struct nodetool_options *out, struct fail *fail) MUST_USE;
/* Returns the value of an option, which may be called by any of its names. The last one given
 * counts; a flag's is "". NULL when the option was not given. */
const char *nodetool_option(const struct nodetool_options *o, const char *name);

/* Appends what `nodetool` and `nodetool help` print. These three are in help.c. */
void nodetool_help_all(struct buf *out);
/* Appends what `nodetool help <command>` prints. */
void nodetool_help_command(struct buf *out, const struct nodetool_command *c);
/* Appends the synopsis alone, in one line, for tests: "status [(-r | --resolve-ip)] [--]
 * [<keyspace>]". */
void nodetool_help_synopsis(struct buf *out, const struct nodetool_command *c);

#endif
