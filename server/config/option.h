/* One option: its row of options.def, its name and older names, and what a text given for it means.
 * Nothing here touches files or the network. */
#ifndef SERVER_CONFIG_OPTION_H
#define SERVER_CONFIG_OPTION_H

#include "cql/base/arena.h"
#include "cql/base/buf.h"
#include "cql/base/err.h"

enum option_type {
    OPTION_BOOL,
    OPTION_INT,  /* 32 bits */
    OPTION_LONG, /* 64 bits */
    OPTION_DOUBLE,
    OPTION_STRING, /* no control characters */
    OPTION_ENUM,
    OPTION_DURATION, /* a whole number and a unit, as "10s" */
    OPTION_SIZE,     /* as "32MiB" */
    OPTION_RATE,     /* as "64MiB/s" */
    OPTION_LIST,     /* of texts */
    OPTION_MAP,
};

/* A row of options.def, and its allowed column taken apart. */
struct option {
    const char *name;
    enum option_type type;
    const char *allowed;
    const char *fallback; /* the default as a user would write it; NULL: none */
    bool works;
    /* It promises safety that is not built: only what says "off" is taken. */
    bool refused;
    const char *help;
};

/* An older name of an option. It takes a bare number of that unit, or what the new name takes if
 * the unit is "". */
struct option_alias {
    const char *name, *option, *unit;
};

struct option_value {
    const char *text;  /* as it would be written in helenus.yaml; NULL: none */
    const char *shown; /* as system_views.settings shows it */
    /* BOOL 0 or 1; INT, LONG; ENUM: index of the word; DURATION: us; SIZE: bytes; RATE: bytes a
     * second */
    int64_t number;
    double real;       /* DOUBLE */
    const char *where; /* who set it: "FILE:LINE" or "--name"; NULL: it is the default */
};

enum {
    OPTIONS_COUNT =
#define X(name, type, allowed, default, effect, help) +1
#include "server/config/options.def"
};

extern const struct option options[OPTIONS_COUNT];
extern const struct option_alias option_aliases[];
extern const size_t option_aliases_count;
/* Options of older Cassandras that mean nothing any more. */
struct option_gone {
    const char *name, *help;
};
enum {
    OPTIONS_GONE_COUNT =
#define GONE(name, help) +1
#include "server/config/options.def"
};
extern const struct option_gone options_gone[OPTIONS_GONE_COUNT];
/* Names under which system_views.settings shows options once more. */
extern const struct option_alias option_shown[];
extern const size_t option_shown_count;

/* Returns the index of the option that has this name or older name, or -1. *alias is the row of an
 * older name, else NULL. */
int option_find(struct bytes name, const struct option_alias **alias);
/* Returns the index of an option that there is. */
int option_index(const char *name);
/* True if there are options named "name.…". */
bool option_is_group(struct bytes name);
/* Returns the name or older name that takes the fewest edits to become `name`. */
const char *option_nearest(struct bytes name);

/* Reads a text as the option's type says, and sets all of *out but `where`; its strings live in a.
 * A list may be words set apart by commas; a map cannot be read from a text. ERR_CONFIG: the
 * message says what is allowed, without the option's name. */
err_t option_parse(const struct option *o, struct bytes text, struct arena *a,
                   struct option_value *out, struct fail *fail) MUST_USE;
/* Sets *out to the text that the new name takes for what an older name was given, or to NULL if
 * that is -1, which says "none". */
err_t option_alias_text(const struct option_alias *alias, struct bytes text, struct arena *a,
                        const char **out, struct fail *fail) MUST_USE;
/* Returns the value in the older name's unit, as system_views.settings shows it, or BYTES_NULL if
 * there is none. */
struct bytes option_alias_shown(const struct option_alias *alias, const struct option_value *v,
                                struct arena *a);
/* Says what an option may be, such as "a whole number from 1 to 65535". */
const char *option_allowed(const struct option *o, struct arena *a);
/* Appends text as a YAML scalar, quoted where it must be. */
void option_put_scalar(struct buf *b, struct bytes text);

#endif
