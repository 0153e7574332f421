/* The files of snitches: see config_rackdc.h. The format is that of java.util.Properties:
 * comments begin with # or !, a name ends at =, : or white space, lines end with LF, CR or both,
 * and a line that ends with a backslash continues in the next. Escapes are \t, \n, \r, \f and
 * UTF-16 code units in hexadecimal; a backslash before any other character stands for that one.
 *
 * Java reads the bytes as ISO-8859-1. So does this reader, except that it takes a name or value
 * that is well-formed UTF-8 as UTF-8, and skips a byte-order mark. */
#include "server/config/config_rackdc.h"

#include "cql/base/ascii.h"
#include "cql/base/utf8.h"
#include "server/config/config_address.h"
#include "server/os/log.h"
#include "server/os/whole_file.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

enum { FILE_BYTES_MAX = 64 << 10 };

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\f';
}

/* Takes one line off text, and returns it without its leading blanks and its line end. */
static struct bytes take_physical_line(struct bytes *text)
{
    size_t start = 0, end;
    while (start < text->n && is_blank(text->p[start]))
        start++;
    for (end = start; end < text->n && text->p[end] != '\n' && text->p[end] != '\r';)
        end++;
    struct bytes line = bytes_of(text->p + start, end - start);
    *text = bytes_skip(*text, end);
    *text = bytes_skip(*text, bytes_starts_with(*text, bytes_str("\r\n")) ? 2 : text->n > 0);
    return line;
}

/* Takes one logical line off text, with continued lines joined and escapes left in. A comment gives
 * an empty line. Counts physical lines. */
static struct bytes take_line(struct bytes *text, struct arena *a, unsigned *line)
{
    struct buf b = buf_in(a);
    for (bool continues = true; continues && text->n;) {
        struct bytes part = take_physical_line(text);
        size_t backslashes = 0;
        ++*line;
        if (b.n == 0 && part.n && (part.p[0] == '#' || part.p[0] == '!'))
            break;
        while (backslashes < part.n && part.p[part.n - 1 - backslashes] == '\\')
            backslashes++;
        continues = backslashes % 2;
        buf_put(&b, part.p, part.n - continues);
    }
    return buf_bytes(&b);
}

/* Takes a backslash, a u and four hexadecimal digits off text. False if they are not there. */
static bool take_code_unit(struct bytes *text, uint32_t *out)
{
    char digits[5] = {0};
    if (text->n < 6 || !bytes_starts_with(*text, bytes_str("\\u")))
        return false;
    memcpy(digits, text->p + 2, 4);
    *out = (uint32_t)strtoul(digits, NULL, 16);
    *text = bytes_skip(*text, 6);
    return strspn(digits, "0123456789abcdefABCDEF") == 4;
}

/* Takes one code unit or a surrogate pair. False if that is malformed, half a pair or NUL. */
static bool take_code_point(struct bytes *text, uint32_t *out)
{
    uint32_t low;
    if (!take_code_unit(text, out))
        return false;
    if (*out < 0xD800 || *out >= 0xE000)
        return *out != 0;
    if (*out >= 0xDC00 || !take_code_unit(text, &low) || low < 0xDC00 || low >= 0xE000)
        return false;
    *out = 0x10000 + ((*out - 0xD800) << 10) + (low - 0xDC00);
    return true;
}

/* Returns raw as UTF-8, with its escapes resolved; NULL if one of them is malformed. */
static const char *unescaped(struct bytes raw, struct arena *a)
{
    static const char letters[] = "tnrf", meanings[] = "\t\n\r\f";
    struct buf b = buf_in(a);
    bool is_utf8 = utf8_is_well_formed(raw);
    while (raw.n) {
        uint32_t c;
        if (bytes_starts_with(raw, bytes_str("\\u"))) {
            if (!take_code_point(&raw, &c))
                return NULL;
        } else {
            bool is_escaped = raw.p[0] == '\\' && raw.n > 1;
            raw = bytes_skip(raw, is_escaped);
            const char *letter = is_escaped ? strchr(letters, raw.p[0]) : NULL;
            c = raw.p[0];
            raw = bytes_skip(raw, is_utf8 ? utf8_read(raw.p, raw.n, &c) : 1);
            c = letter ? (uint8_t)meanings[letter - letters] : c;
        }
        utf8_put(&b, c);
    }
    return arena_cstr(a, buf_bytes(&b));
}

/* Cassandra trims the names of datacenters and racks, after Java has resolved the escapes. */
static const char *trimmed(struct bytes text, struct arena *a)
{
    return arena_cstr(a, ascii_trim_as_java(text));
}

/* *name and *value are NULL if they have a malformed escape. */
static void split(struct bytes line, struct arena *a, const char **name, const char **value)
{
    size_t n = 0;
    while (n < line.n && !is_blank(line.p[n]) && line.p[n] != '=' && line.p[n] != ':')
        n += line.p[n] == '\\' && n + 1 < line.n ? 2 : 1;
    *name = unescaped(bytes_of(line.p, n), a);
    while (n < line.n && is_blank(line.p[n]))
        n++;
    if (n < line.n && (line.p[n] == '=' || line.p[n] == ':'))
        n++;
    *value = unescaped(bytes_skip(line, n), a);
    *value = *value ? trimmed(bytes_str(*value), a) : NULL;
}

static bool is_clean(const char *text)
{
    for (const char *p = text; *p; p++)
        if ((uint8_t)*p < ' ' || *p == 0x7f)
            return false;
    return *text != 0;
}

/* As in Java, everything except "true" is false. */
static bool is_true(const char *file, unsigned line, const char *name, const char *value)
{
    if (bytes_equal_nocase(bytes_str(value), bytes_str("true")))
        return true;
    if (!bytes_equal_nocase(bytes_str(value), bytes_str("false")))
        log_warn("config", "%s:%u: %s is [%s], which counts as false: write only true or false",
                 file, line, name, value);
    return false;
}

static err_t take_value(const char *file, unsigned line, const char *name, const char *value,
                        struct rackdc *out, struct fail *fail)
{
    bool dc = !strcmp(name, "dc"), rack = !strcmp(name, "rack");
    if ((dc || rack) && !is_clean(value))
        return fail_set(fail, ERR_CONFIG, "%s:%u: %s: a name is expected", file, line, name);
    if (dc)
        out->dc = value;
    else if (rack)
        out->rack = value;
    else if (!strcmp(name, "prefer_local"))
        out->prefer_local = is_true(file, line, name, value);
    else
        log_warn("config",
                 "%s:%u: this property has no effect; the known properties are dc, rack and "
                 "prefer_local",
                 file, line);
    return OK;
}

/* "ADDRESS=dc:rack" of this node, or "default=dc:rack" while there is no such line. */
static err_t take_topology(const char *file, unsigned line, const char *name, const char *value,
                           const struct address *node, struct arena *a, struct rackdc *out,
                           struct fail *fail)
{
    struct address named;
    bool is_default = !strcmp(name, "default");
    err_t err = is_default ? OK : address_of_endpoint(name + (*name == '/'), node->port, a, &named);
    if (err == ERR_UNAVAILABLE)
        return fail_set(fail, err, "%s:%u: no name server has answered for %s", file, line, name);
    if (is_default ? out->is_own : err != OK || !address_equal(named, *node))
        return OK;
    const char *colon = strchr(value, ':');
    out->dc = trimmed(bytes_of(value, colon ? (size_t)(colon - value) : 0), a);
    out->rack = trimmed(bytes_str(colon ? colon + 1 : ""), a);
    out->is_own = !is_default;
    if (!is_clean(out->dc) || !is_clean(out->rack))
        return fail_set(fail, ERR_CONFIG, "%s:%u: %s: DATACENTER:RACK is expected", file, line,
                        name);
    return OK;
}

err_t rackdc_parse(const char *file, struct bytes text, const struct address *node, struct arena *a,
                   struct rackdc *out, struct fail *fail)
{
    *out = (struct rackdc){0};
    unsigned line = 0;
    text = ascii_skip_bom(text);
    while (text.n) {
        unsigned at = line + 1;
        struct bytes l = take_line(&text, a, &line);
        const char *name, *value;
        if (l.n == 0)
            continue;
        if (memchr(l.p, 0, l.n))
            return fail_set(fail, ERR_CONFIG, "%s:%u: not a text", file, at);
        split(l, a, &name, &value);
        if (name == NULL || value == NULL)
            return fail_set(fail, ERR_CONFIG,
                            "%s:%u: malformed \\uXXXX escape; a backslash is written \\\\", file,
                            at);
        TRY(node ? take_topology(file, at, name, value, node, a, out, fail)
                 : take_value(file, at, name, value, out, fail));
    }
    if (node && out->dc == NULL)
        return fail_set(fail, ERR_CONFIG,
                        "%s has no line for this node's broadcast_address, and no default", file);
    if (out->dc == NULL || out->rack == NULL)
        return fail_set(
            fail, ERR_CONFIG,
            "DC or rack not found in snitch properties, check your configuration in: %s", file);
    return OK;
}

err_t rackdc_read(const char *path, const struct address *node, struct arena *a, struct rackdc *out,
                  struct fail *fail)
{
    struct buf text = buf_in(a);
    err_t err = whole_file_read(path, FILE_BYTES_MAX + 1, &text);
    if (err == ERR_NOT_FOUND)
        return fail_set(fail, errno == ENOENT ? ERR_NOT_FOUND : ERR_CONFIG, "cannot read %s: %s",
                        path, strerror(errno));
    if (err != OK || text.n > FILE_BYTES_MAX)
        return fail_set(fail, ERR_CONFIG, "cannot read %s: %s", path,
                        err != OK ? "an I/O error" : "it is too large");
    return rackdc_parse(path, buf_bytes(&text), node, a, out, fail);
}
