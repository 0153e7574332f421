/* Tables, sizes and JSON as nodetool prints them: see commands.h. */
#include "tools/nodetool/commands.h"

#include "cql/base/utf8.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

void print_size(struct buf *out, double bytes)
{
    static const char *const units[] = {"KiB", "MiB", "GiB", "TiB"};
    if (bytes < 1024) {
        buf_printf(out, "%.0f bytes", bytes);
        return;
    }
    int unit = -1;
    for (; bytes >= 1024 && unit < 3; unit++)
        bytes /= 1024;
    buf_printf(out, "%.2f %s", bytes, units[unit]);
    /* At most two decimals: 64 MiB, not 64.00 MiB. */
    size_t dot = out->n - 4;
    if (memcmp(out->p + dot - 3, ".00", 3) == 0) {
        memmove(out->p + dot - 3, out->p + dot, 4);
        out->n -= 3;
    } else if (out->p[dot - 1] == '0') {
        memmove(out->p + dot - 1, out->p + dot, 4);
        out->n--;
    }
}

size_t print_width(struct bytes text)
{
    size_t n = 0;
    for (size_t i = 0; i < text.n; i++)
        n += (text.p[i] & 0xC0) != 0x80;
    return n;
}

const char *print_address(struct nodetool *n, const char *address)
{
    const char *colon = strrchr(address, ':');
    if (colon == NULL)
        return address;
    bool v6 = *address == '[';
    struct bytes ip = bytes_of(address + v6, (size_t)(colon - address) - 2 * v6);
    const char *name = NULL;
    if (nodetool_has(n, "-r") && n->name_of)
        name = n->name_of(n, arena_cstr(n->arena, ip));
    if (!name && n->options->print_port)
        return address;
    if (!name)
        return arena_cstr(n->arena, ip);
    return n->options->print_port
               ? arena_cstr(n->arena, arena_printf(n->arena, "%s%s", name, colon))
               : name;
}

/* --- Tables ----------------------------------------------------------------------------------- */

struct table table_new(struct arena *a, uint32_t columns)
{
    return (struct table){.arena = a, .columns = columns};
}

/* A line feed in a cell would look like another row. */
static void add(struct table *t, const char *text)
{
    struct buf cell = buf_in(t->arena);
    utf8_put_line(&cell, bytes_str(text));
    if (t->count == t->capacity) {
        uint32_t more = t->capacity ? 2 * t->capacity : 64;
        struct bytes *cells = arena_array(t->arena, struct bytes, more);
        if (t->count)
            memcpy(cells, t->cells, t->count * sizeof *cells);
        t->cells = cells;
        t->capacity = more;
    }
    t->cells[t->count++] = buf_bytes(&cell);
}

void table_row(struct table *t, const char *first, ...)
{
    va_list args;
    va_start(args, first);
    uint32_t n = 0;
    for (const char *s = first; s; s = va_arg(args, const char *), n++)
        add(t, s);
    va_end(args);
    ensure(n == t->columns);
}

void table_cell(struct table *t, const char *fmt, ...)
{
    char text[4096];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    add(t, text);
}

void table_print_rows(const struct table *t, uint32_t first, uint32_t end, const char *separator,
                      struct buf *out)
{
    size_t *widths = arena_array(t->arena, size_t, t->columns);
    ensure(t->count % t->columns == 0);
    for (uint32_t i = 0; i < t->count; i++) {
        size_t n = print_width(t->cells[i]);
        if (n > widths[i % t->columns])
            widths[i % t->columns] = n;
    }
    for (uint32_t r = first; r < end; r++) {
        for (uint32_t c = 0; c < t->columns; c++) {
            struct bytes cell = t->cells[r * t->columns + c];
            buf_printf(out, "%s%.*s%*s", c ? separator : "", BYTES_FMT(cell),
                       (int)(widths[c] - print_width(cell)), "");
        }
        buf_u8(out, '\n');
    }
}

void table_print(const struct table *t, const char *separator, struct buf *out)
{
    table_print_rows(t, 0, t->count / t->columns, separator, out);
}

/* --- JSON and YAML ---------------------------------------------------------------------------- */

static void put_scalar(struct buf *out, const json_t *v)
{
    char *text = json_dumps(v, JSON_ENCODE_ANY | JSON_REAL_PRECISION(15));
    buf_put_str(out, text ? text : "null");
    free(text);
}

/* As Jackson's pretty printer: "key" : value, "{ }" for what is empty, lists in one line. */
static void put_json(struct buf *out, const json_t *v, int depth)
{
    const char *key;
    json_t *e;
    size_t i;
    bool first = true;
    if (json_is_object(v) && json_object_size(v)) {
        json_object_foreach((json_t *)v, key, e)
        {
            buf_printf(out, "%s%*s", first ? "{\n" : ",\n", 2 * depth + 2, "");
            json_t *name = json_string(key);
            put_scalar(out, name);
            json_decref(name);
            buf_put_str(out, " : ");
            put_json(out, e, depth + 1);
            first = false;
        }
        buf_printf(out, "\n%*s}", 2 * depth, "");
    } else if (json_is_array(v) && json_array_size(v)) {
        buf_put_str(out, "[ ");
        json_array_foreach((json_t *)v, i, e)
        {
            buf_put_str(out, i ? ", " : "");
            put_json(out, e, depth);
        }
        buf_put_str(out, " ]");
    } else if (json_is_object(v) || json_is_array(v)) {
        buf_put_str(out, json_is_object(v) ? "{ }" : "[ ]");
    } else {
        put_scalar(out, v);
    }
}

void print_json(struct buf *out, const json_t *v)
{
    put_json(out, v, 0);
    buf_u8(out, '\n');
}

/* True if every YAML parser reads the text without quotes as the same string. */
static bool is_plain_yaml(const char *text)
{
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
    static const char *const reserved[] = {"y",   "n",    "yes",   "no",  "on",
                                           "off", "true", "false", "null"};
    for (size_t i = 0; i < sizeof reserved / sizeof *reserved; i++)
        if (bytes_equal_nocase(bytes_str(text), bytes_str(reserved[i])))
            return false;
    size_t n = strspn(text, LETTERS "0123456789_.- ");
    return strspn(text, LETTERS) > 0 && text[n] == 0 && text[n - 1] != ' ';
}

static void put_yaml_key(struct buf *out, const char *key, int indent)
{
    /* YAML needs "?" before a key of more than 1,024 characters. An escape has six. */
    bool is_long = strlen(key) > 1024 / 6;
    buf_printf(out, "%*s%s", indent, "", is_long ? "? " : "");
    if (is_plain_yaml(key)) {
        buf_put_str(out, key);
    } else {
        json_t *quoted = json_string(key);
        put_scalar(out, quoted);
        json_decref(quoted);
    }
    if (is_long)
        buf_printf(out, "\n%*s", indent, "");
}

static void put_yaml(struct buf *out, const json_t *v, int depth)
{
    const char *key;
    json_t *e;
    size_t i;
    if (json_is_object(v) && json_object_size(v)) {
        json_object_foreach((json_t *)v, key, e)
        {
            bool nested = (json_is_object(e) && json_object_size(e)) ||
                          (json_is_array(e) && json_array_size(e));
            put_yaml_key(out, key, 2 * depth);
            buf_put_str(out, nested ? ":\n" : ": ");
            put_yaml(out, e, depth + 1);
        }
    } else if (json_is_array(v) && json_array_size(v)) {
        json_array_foreach((json_t *)v, i, e)
        {
            buf_printf(out, "%*s- ", 2 * depth - 2, "");
            /* JSON is YAML */
            if (json_is_object(e) || json_is_array(e))
                put_json(out, e, depth);
            else
                put_scalar(out, e);
            buf_u8(out, '\n');
        }
    } else {
        if (json_is_object(v) || json_is_array(v))
            buf_put_str(out, json_is_object(v) ? "{}" : "[]");
        else
            put_scalar(out, v);
        buf_u8(out, '\n');
    }
}

void print_yaml(struct buf *out, const json_t *v)
{
    struct buf text = {0};
    put_yaml(&text, v, 0);
    /* JSON's strings may contain characters that YAML forbids or takes for line breaks. */
    for (size_t i = 0, n; i < text.n; i += n) {
        uint32_t c;
        n = utf8_read(text.p + i, text.n - i, &c);
        ensure(n > 0); /* Jansson writes only well-formed UTF-8. */
        if ((c != '\n' && utf8_is_control(c)) || c == 0xFEFF || c == 0xFFFE || c == 0xFFFF)
            buf_printf(out, "\\u%04X", c);
        else
            utf8_put(out, c);
    }
    buf_free(&text);
}

bool print_formatted(struct nodetool *n, const json_t *v)
{
    const char *format = nodetool_option(n->options, "-F");
    if (format == NULL)
        return false;
    if (strcmp(format, "json") == 0)
        print_json(n->out, v);
    else if (strcmp(format, "yaml") == 0)
        print_yaml(n->out, v);
    else
        nodetool_refuse(n, "arguments for -F are json,yaml only.");
    return true;
}

void print_utc(struct buf *out, int64_t second)
{
    struct tm tm;
    char text[40];
    bool is_valid =
        gmtime_r(&(time_t){second}, &tm) && strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%SZ", &tm);
    buf_put_str(out, is_valid ? text : "an unknown time");
}

void print_event(struct nodetool *n, int64_t ms, const char *text)
{
    struct tm tm;
    time_t s = (time_t)(ms / 1000);
    localtime_r(&s, &tm);
    buf_printf(n->out, "[%04d-%02d-%02d %02d:%02d:%02d,%03d] %s\n", tm.tm_year + 1900,
               tm.tm_mon + 1, tm.tm_mday, tm.tm_hour, tm.tm_min, tm.tm_sec, (int)(ms % 1000), text);
}
