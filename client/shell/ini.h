/* cqlshrc and credentials files, as Python's configparser reads them: sections, "name = value" or
 * "name: value", comments that start a line with # or ;, values that go on in indented lines,
 * [DEFAULT], and "%(other)s" in values. */
#ifndef CLIENT_SHELL_INI_H
#define CLIENT_SHELL_INI_H

#include "cql/base/arena.h"
#include "cql/base/err.h"

struct ini {
    struct ini_entry {
        struct bytes section, name, value; /* name in lower case */
    } *entries;
    size_t count, cap;
};

/* Everything is copied into a. ERR_INVALID names the line. */
err_t ini_parse(struct bytes text, struct arena *a, struct ini *out, struct fail *fail) MUST_USE;
/* The last value of an option, [DEFAULT]'s when the section (which must exist) has none; null when
 * there is none. name: lower case. */
struct bytes ini_raw(const struct ini *ini, const char *section, const char *name);
/* The same with %(other)s replaced and %% made %; a reference that leads nowhere leaves the value
 * as it is. */
struct bytes ini_get(const struct ini *ini, const char *section, const char *name, struct arena *a);
bool ini_has_section(const struct ini *ini, const char *section);
/* "1", "yes", "true", "on" and their opposites, any case. */
bool ini_bool(struct bytes value, bool *out);

#endif
