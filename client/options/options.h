/* The one parser of command lines. A tool describes its options in a table, and its spellings and
 * messages in a syntax; then it takes its arguments one by one:
 *
 *     struct options_parser p = options_begin(&syntax, args_count, args, out, fail);
 *     while (options_remain(&p)) {
 *         TRY(options_next(&p));
 *         if (p.option == NULL)
 *             ... p.arg is a word: a command, a host, a keyspace ...
 *     }
 *
 * Pure: it neither prints nor exits. */
#ifndef CLIENT_OPTIONS_OPTIONS_H
#define CLIENT_OPTIONS_OPTIONS_H

#include "cql/base/buf.h"

/* The parser stores the first two kinds itself: a const char * ("" for a switch), and a bool. A
 * tool numbers its own kinds from OPTION_OWN on. */
enum { OPTION_TEXT, OPTION_FLAG, OPTION_OWN };

/* A row without a name has only its letter, or is the title of a section in the help. */
struct option_row {
    const char *name; /* without its dashes; '_' stands for '-' */
    char letter;      /* 0: none */
    int kind;
    const char *value;    /* what its value is called; NULL: it is a switch */
    const char *help;     /* NULL: the help does not show it */
    size_t offset;        /* of its field in the tool's struct */
    const char *fallback; /* its default, as a user would type it; NULL: none */
    uint64_t least, most; /* bounds, for the tool's own kinds */
    const char *commands; /* that take it, with blanks between them; the tool checks this */
};

enum options_style {
    /* "--name VALUE", "--name=VALUE", "-n VALUE", "-nVALUE". */
    OPTIONS_PLAIN,
    /* Python's argparse: also "-n=VALUE", joined letters ("-Ct") and unambiguous beginnings of
     * names. What looks like an option is not taken for a value. */
    OPTIONS_ARGPARSE,
    /* Java's Airline: the name of a row lists whole spellings ("-st --start-token"). */
    OPTIONS_AIRLINE,
};

struct options_parser;
struct options_syntax {
    const struct option_row *rows;
    size_t rows_count;
    enum options_style style;
    bool has_end; /* "--" ends the options */
    /* True if an argument that begins with '-' is a word all the same. NULL: none is. */
    bool (*is_word)(const char *arg);
    /* Stores p->value in the field of an option of the tool's own kinds, or fills in p->fail. */
    err_t (*take)(struct options_parser *p, void *field);
    /* The messages. $A is the argument, $W the argument up to its '=', $N the option's "--name", $L
     * its "-l/" if it has a letter, $V what its value is called. $T is the value that a switch was
     * given, the names that match, or the message of take(). */
    const char *unknown, *ambiguous, *takes_none, *missing, *wrong;
};

struct options_parser {
    const struct options_syntax *syntax;
    const char *const *next, *const *end; /* the arguments that remain */
    void *out;
    struct fail *fail;
    bool is_ended; /* by "--" */
    /* Rows that count before those of the syntax. A tool sets them when it knows its command. */
    const struct option_row *command_rows;
    size_t command_rows_count;
    /* The argument that was taken last; its option, NULL for a word; its value, "" for a switch. */
    const char *arg;
    const struct option_row *option;
    const char *value;
};

/* Stores the defaults in out, the tool's struct. args are without the program's name, and must live
 * as long as out. fail may be NULL. */
struct options_parser options_begin(const struct options_syntax *syntax, int args_count,
                                    const char *const *args, void *out, struct fail *fail);
/* True if an argument remains. Passes over the "--" that ends the options. */
bool options_remain(struct options_parser *p);
/* Takes a word, or an option with its value, which it stores. ERR_CONFIG with one of the syntax's
 * messages; p->option is then NULL if the option is unknown. */
err_t options_next(struct options_parser *p) MUST_USE;
/* Returns the option that arg names exactly, or NULL. */
const struct option_row *options_find(const struct options_parser *p, const char *arg);
/* True if word is in list, which has blanks between its words. */
bool options_has_word(const char *list, struct bytes word);
/* True if one of the remaining arguments, be it a value, is in such a list. */
bool options_mention(const struct options_parser *p, const char *list);

/* Appends a line for each option, with its help at that column. */
void options_put_help(struct buf *out, const struct options_syntax *syntax, int column);
/* Appends a word to the last line of out, which is not empty. The word begins a new line, behind
 * indent blanks, if it would end beyond width. */
void options_put_word(struct buf *out, struct bytes word, int indent, size_t width);
/* Does so for each word of text. */
void options_put_text(struct buf *out, const char *text, int indent, size_t width);

#endif
