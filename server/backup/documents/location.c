/* See location.h. */
#include "server/backup/documents/location.h"

#include <string.h>

enum { TAG_BYTES_MAX = 200, ARCHIVE_NAME_BYTES_MAX = 128 };

const struct location_scheme location_schemes[] = {
#define X(prefix, constructor, ...) {prefix, __VA_ARGS__},
#include "server/backup/documents/schemes.def"
#undef X
};

const struct location_scheme *location_scheme(const char *location)
{
    for (size_t i = 0; i < sizeof location_schemes / sizeof *location_schemes; i++)
        if (strncmp(location, location_schemes[i].prefix, strlen(location_schemes[i].prefix)) == 0)
            return &location_schemes[i];
    return NULL;
}

bool backup_is_location(const char *text)
{
    return location_scheme(text) != NULL;
}

bool backup_is_tag(const char *text)
{
    return *text && *text != '.' && strchr(text, '/') == NULL && strcmp(text, "pieces") != 0 &&
           strlen(text) <= TAG_BYTES_MAX;
}

bool backup_is_digits(const char *text, size_t count)
{
    return strlen(text) == count && strspn(text, "0123456789abcdef") == count;
}

bool backup_is_piece_name(const char *text)
{
    return backup_is_digits(text, PIECE_NAME_BYTES);
}

bool backup_is_run_id(const char *text)
{
    return backup_is_digits(text, RUN_ID_BYTES);
}

bool backup_is_key_id(const char *text)
{
    return *text == 0 || backup_is_digits(text, KEY_ID_BYTES);
}

bool backup_is_archive_name(const char *text)
{
    return *text && *text != '/' && strlen(text) <= ARCHIVE_NAME_BYTES_MAX &&
           text[strspn(text, "0123456789abcdef-/")] == 0;
}
