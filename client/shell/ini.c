/* See ini.h. Options before the first section and lines that are no option are errors, as in
 * configparser. */
#include "client/shell/ini.h"

#include "cql/base/ascii.h"
#include "cql/base/buf.h"

enum { INTERPOLATION_DEPTH_MAX = 10 };

#define BLANKS " \t\r\f\v"

static struct bytes trimmed(struct bytes b)
{
    return ascii_trim(b, BLANKS);
}

static struct ini_entry *add(struct ini *ini, struct arena *a, struct ini_entry entry)
{
    if (ini->count == ini->cap) {
        size_t cap = ini->cap == 0 ? 32 : ini->cap * 2;
        struct ini_entry *entries = arena_array(a, struct ini_entry, cap);
        if (ini->count > 0)
            memcpy(entries, ini->entries, ini->count * sizeof(*entries));
        ini->entries = entries;
        ini->cap = cap;
    }
    ini->entries[ini->count] = entry;
    return &ini->entries[ini->count++];
}

err_t ini_parse(struct bytes text, struct arena *a, struct ini *out, struct fail *fail)
{
    *out = (struct ini){0};
    struct bytes section = BYTES_NULL;
    struct ini_entry *last = NULL;
    text = ascii_skip_bom(text);
    for (unsigned number = 1; text.n > 0; number++) {
        const uint8_t *nl = memchr(text.p, '\n', text.n);
        struct bytes line = bytes_of(text.p, nl != NULL ? (size_t)(nl - text.p) : text.n);
        text = bytes_skip(text, line.n + (nl != NULL));
        struct bytes content = trimmed(line);
        if (content.n == 0) {
            continue;
        } else if (content.p[0] == '#' || content.p[0] == ';') {
            continue;
        } else if (memchr(BLANKS, line.p[0], sizeof BLANKS - 1) && last != NULL) {
            last->value = arena_printf(a, "%.*s\n%.*s", BYTES_FMT(last->value), BYTES_FMT(content));
            continue;
        }
        last = NULL;
        if (content.p[0] == '[') {
            const uint8_t *close = memchr(content.p, ']', content.n);
            if (close == NULL)
                return fail_set(fail, ERR_INVALID, "line %u: a section needs its \"]\"", number);
            section = arena_dup(a, bytes_of(content.p + 1, (size_t)(close - content.p - 1)));
            add(out, a, (struct ini_entry){section, BYTES_NULL, BYTES_NULL});
            continue;
        }
        size_t at = 0;
        while (at < content.n && content.p[at] != '=' && content.p[at] != ':')
            at++;
        if (at == content.n || at == 0)
            return fail_set(fail, ERR_INVALID, "line %u is not of the form \"name = value\": %.*s",
                            number, BYTES_FMT(content));
        if (section.p == NULL)
            return fail_set(fail, ERR_INVALID, "line %u is outside any section: %.*s", number,
                            BYTES_FMT(content));
        last =
            add(out, a,
                (struct ini_entry){section, ascii_lower_copy(a, trimmed(bytes_of(content.p, at))),
                                   arena_dup(a, trimmed(bytes_skip(content, at + 1)))});
    }
    return OK;
}

bool ini_has_section(const struct ini *ini, const char *section)
{
    for (size_t i = 0; i < ini->count; i++)
        if (bytes_equal_str(ini->entries[i].section, section))
            return true;
    return false;
}

static struct bytes find_value(const struct ini *ini, const char *section, struct bytes name)
{
    for (size_t i = ini->count; i-- > 0;)
        if (ini->entries[i].name.p != NULL && bytes_equal_str(ini->entries[i].section, section) &&
            bytes_equal(ini->entries[i].name, name))
            return ini->entries[i].value;
    return BYTES_NULL;
}

static struct bytes find_or_default(const struct ini *ini, const char *section, struct bytes name)
{
    if (!ini_has_section(ini, section))
        return BYTES_NULL;
    struct bytes v = find_value(ini, section, name);
    return v.p != NULL ? v : find_value(ini, "DEFAULT", name);
}

struct bytes ini_raw(const struct ini *ini, const char *section, const char *name)
{
    return find_or_default(ini, section, bytes_str(name));
}

/* False when a reference cannot be followed. */
static bool interpolate(const struct ini *ini, const char *section, struct bytes v, unsigned depth,
                        struct arena *a, struct buf *out)
{
    if (depth > INTERPOLATION_DEPTH_MAX)
        return false;
    for (size_t i = 0; i < v.n; i++) {
        if (v.p[i] != '%') {
            buf_u8(out, v.p[i]);
        } else if (i + 1 < v.n && v.p[i + 1] == '%') {
            buf_u8(out, '%');
            i++;
        } else if (i + 1 < v.n && v.p[i + 1] == '(') {
            const uint8_t *close = memchr(v.p + i, ')', v.n - i);
            if (close == NULL || close + 1 == v.p + v.n || close[1] != 's')
                return false;
            struct bytes name =
                ascii_lower_copy(a, bytes_of(v.p + i + 2, (size_t)(close - v.p) - i - 2));
            struct bytes other = find_or_default(ini, section, name);
            if (other.p == NULL || !interpolate(ini, section, other, depth + 1, a, out) ||
                out->n > 65536)
                return false;
            i = (size_t)(close + 1 - v.p);
        } else {
            return false;
        }
    }
    return true;
}

struct bytes ini_get(const struct ini *ini, const char *section, const char *name, struct arena *a)
{
    struct bytes raw = ini_raw(ini, section, name);
    if (raw.p == NULL || memchr(raw.p, '%', raw.n) == NULL)
        return raw;
    struct buf out = buf_in(a);
    return interpolate(ini, section, raw, 0, a, &out) ? buf_bytes(&out) : raw;
}

bool ini_bool(struct bytes value, bool *out)
{
    static const char *const words[] = {"1", "yes", "true", "on", "0", "no", "false", "off"};
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
        if (bytes_equal_nocase(value, bytes_str(words[i]))) {
            *out = i < 4;
            return true;
        }
    return false;
}
