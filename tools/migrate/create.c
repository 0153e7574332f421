/* See create.h. */
#include "tools/migrate/create.h"

static const uint8_t *find(struct bytes text, const char *words)
{
    return memmem(text.p, text.n, words, strlen(words));
}

bool create_if_not_exists(struct bytes statement, struct buf *out)
{
    static const char *const kinds[] = {
        "KEYSPACE ",     "TYPE ",     "TABLE ",     "INDEX ",
        "CUSTOM INDEX ", "FUNCTION ", "AGGREGATE ", "MATERIALIZED VIEW "};
    static const char create[] = "CREATE ", already[] = "IF NOT EXISTS ";
    if (!bytes_starts_with(statement, bytes_str(create)))
        return false;
    struct bytes rest = bytes_skip(statement, sizeof create - 1);
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        if (!bytes_starts_with(rest, bytes_str(kinds[i])))
            continue;
        rest = bytes_skip(rest, strlen(kinds[i]));
        buf_printf(out, "%s%s%s", create, kinds[i],
                   bytes_starts_with(rest, bytes_str(already)) ? "" : already);
        buf_put_bytes(out, rest);
        return true;
    }
    return false;
}

/* The map with its braces; null if the statement has none. */
static struct bytes find_replication(struct bytes statement)
{
    static const char name[] = "replication = ";
    const uint8_t *at = find(statement, name);
    if (!at)
        return BYTES_NULL;
    at += sizeof name - 1;
    const uint8_t *end = memchr(at, '}', (size_t)(statement.p + statement.n - at));
    return end ? bytes_of(at, (size_t)(end + 1 - at)) : BYTES_NULL;
}

const char *create_replication(struct bytes statement, struct arena *a)
{
    struct bytes map = find_replication(statement);
    return map.p ? arena_cstr(a, map) : NULL;
}

struct bytes create_with_replication(struct bytes statement, const char *map, struct arena *a)
{
    struct bytes old = find_replication(statement);
    if (!old.p)
        return statement;
    size_t at = (size_t)(old.p - statement.p);
    return arena_printf(a, "%.*s%s%.*s", (int)at, (const char *)statement.p, map,
                        BYTES_FMT(bytes_skip(statement, at + old.n)));
}

struct bytes create_unknown_property(struct bytes message)
{
    static const char words[] = "nknown property '";
    const uint8_t *at = find(message, words), *end;
    if (!at)
        return BYTES_NULL;
    at += sizeof words - 1;
    end = memchr(at, '\'', (size_t)(message.p + message.n - at));
    return end ? bytes_of(at, (size_t)(end - at)) : BYTES_NULL;
}

/* Where the value that begins at p ends: before the next AND, or the semicolon. Quotes and braces
 * are passed over. */
static const uint8_t *value_end(const uint8_t *p, const uint8_t *end)
{
    int depth = 0;
    for (bool quoted = false; p < end; p++) {
        if (*p == '\'')
            quoted = !quoted;
        else if (!quoted && (*p == '{' || *p == '}'))
            depth += *p == '{' ? 1 : -1;
        else if (!quoted && depth == 0 && (*p == ';' || (end - p > 4 && memcmp(p, "AND ", 4) == 0)))
            break;
    }
    return p;
}

bool create_without_property(struct bytes statement, struct bytes property, struct arena *a,
                             struct bytes *out)
{
    static const char *const before[] = {"AND ", "WITH "};
    for (int i = 0; i < 2; i++) {
        struct bytes words = arena_printf(a, "%s%.*s = ", before[i], BYTES_FMT(property));
        const uint8_t *at = find(statement, (const char *)words.p);
        if (!at)
            continue;
        const uint8_t *all = statement.p + statement.n, *end = value_end(at + words.n, all);
        /* What stood behind the first property stands behind WITH then. */
        bool first = i == 1 && *end == 'A' && end < all;
        if (first)
            end += 4;
        *out = arena_printf(a, "%.*s%s%.*s", (int)(at - statement.p), (const char *)statement.p,
                            first ? "WITH " : "", (int)(all - end), (const char *)end);
        return true;
    }
    return false;
}

bool create_take_word(const char **text, struct bytes *out)
{
    const char *p = *text + strspn(*text, "{}:, \t\n");
    bool is_quoted = *p == '\'' || *p == '"';
    size_t n = is_quoted ? strcspn(p + 1, (char[]){*p, 0}) : strcspn(p, "}:, \t\n");
    *out = bytes_of(p + is_quoted, n);
    *text = p + is_quoted + n + (is_quoted && p[1 + n]);
    return *p != 0;
}
