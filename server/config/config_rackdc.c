/* The files of snitches: see config_rackdc.h. The form is that of java.util.Properties:
 * comments begin with # or !, a name ends at =, : or white space, a line that ends with a backslash
 * goes on in the next, a backslash takes away the meaning of what follows. */
#include "server/config/config_rackdc.h"

#include "cql/base/buf.h"
#include "server/config/config_address.h"
#include "server/os/log.h"
#include "server/os/whole_file.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

enum { FILE_BYTES_MAX = 64 << 10 };

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\f' || c == '\r';
}

/* Takes one logical line off text: its bytes, continued lines joined, escapes kept as pairs. Counts
 * lines. */
static struct bytes take_line(struct bytes *text, struct arena *a, unsigned *line)
{
    struct buf b = buf_in(a);
    bool more = true;
    while (more && text->n) {
        while (text->n && is_blank(text->p[0]))
            *text = bytes_skip(*text, 1);
        more = false;
        bool comment = b.n == 0 && text->n && (text->p[0] == '#' || text->p[0] == '!');
        for (; text->n && text->p[0] != '\n' && !more; *text = bytes_skip(*text, 1)) {
            bool ends = text->p[0] == '\\' && !comment;
            size_t next = ends && text->n > 1 && text->p[1] == '\r' ? 2 : 1;
            if (ends && (text->n == next || text->p[next] == '\n')) {
                more = true;
                *text = bytes_skip(*text, next - 1);
                continue;
            }
            buf_u8(&b, text->p[0]);
            if (ends && text->n > 1) {
                *text = bytes_skip(*text, 1);
                buf_u8(&b, text->p[0]);
            }
        }
        if (text->n)
            *text = bytes_skip(*text, 1);
        ++*line;
        if (comment)
            b.n = 0;
    }
    return buf_bytes(&b);
}

/* The bytes of raw with escapes taken for what they stand for. */
static const char *unescaped(struct bytes raw, struct arena *a)
{
    static const char letters[] = "tnrf", meanings[] = "\t\n\r\f";
    struct buf b = buf_in(a);
    for (size_t i = 0; i < raw.n; i++) {
        uint8_t c = raw.p[i];
        if (c == '\\' && i + 1 < raw.n) {
            c = raw.p[++i];
            const char *letter = c ? strchr(letters, c) : NULL;
            c = letter ? (uint8_t)meanings[letter - letters] : c;
        }
        buf_u8(&b, c);
    }
    return arena_cstr(a, buf_bytes(&b));
}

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
    while (n < line.n && is_blank(line.p[n]))
        n++;
    while (line.n > n && is_blank(line.p[line.n - 1]))
        line.n--;
    *value = unescaped(bytes_skip(line, n), a);
}

static bool is_clean(const char *text)
{
    for (const char *p = text; *p; p++)
        if ((uint8_t)*p < ' ' || *p == 0x7f)
            return false;
    return *text != 0;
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
        out->prefer_local = bytes_equal_nocase(bytes_str(value), bytes_str("true"));
    else
        log_warn("config", "%s:%u: a property without effect; known are dc, rack and prefer_local",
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
    const char *colon = strchr(value, ':'), *end = colon;
    while (end && end > value && is_blank((uint8_t)end[-1]))
        end--;
    out->dc = arena_cstr(a, bytes_of(value, colon ? (size_t)(end - value) : 0));
    out->rack = colon ? colon + 1 + strspn(colon + 1, " \t") : "";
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
    while (text.n) {
        unsigned at = line + 1;
        struct bytes l = take_line(&text, a, &line);
        const char *name, *value;
        if (l.n == 0)
            continue;
        if (memchr(l.p, 0, l.n))
            return fail_set(fail, ERR_CONFIG, "%s:%u: not a text", file, at);
        split(l, a, &name, &value);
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
                        err != OK ? "an error of input" : "it is too large");
    return rackdc_parse(path, buf_bytes(&text), node, a, out, fail);
}
