/* See state.h. */
#include "tools/migrate/state.h"

#include "cql/types/value.h"

#include <errno.h>

static const char *const headings[] = {"helenus-migrate 2", "helenus-migrate 2 mirror",
                                       "helenus-migrate 1", "helenus-migrate 1 mirror"};
static const char *const labels[SIDES] = {"from", "to"};

int64_t state_range_after(uint32_t range)
{
    return (int64_t)((uint64_t)INT64_MIN + (uint64_t)range * (UINT64_MAX / STATE_RANGES + 1));
}

int64_t state_range_last(uint32_t range)
{
    return range + 1 == STATE_RANGES ? INT64_MAX : state_range_after(range + 1);
}

void state_print(const struct state *s, struct buf *out)
{
    buf_printf(out, "%s\n", headings[s->mirrors]);
    for (int side = FROM; side < SIDES; side++)
        buf_printf(out, "%s %.*s\n", labels[side], BYTES_FMT(s->hosts[side]));
    for (uint32_t i = 0; i < s->count; i++) {
        const struct state_table *t = &s->tables[i];
        buf_printf(out, "%.*s %.*s ", BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
        uuid_print(t->id, out);
        for (uint32_t k = 0; k < STATE_RANGES; k++)
            buf_printf(out, " %lld", (long long)t->reached[k]);
        buf_printf(out, " %lld\n", (long long)t->timeless_us);
    }
}

static struct bytes word(struct bytes *line)
{
    size_t n = 0;
    while (n < line->n && line->p[n] != ' ')
        n++;
    struct bytes out = bytes_of(line->p, n);
    *line = bytes_skip(*line, n < line->n ? n + 1 : n);
    return out;
}

bool state_hosts_overlap(struct bytes a, struct bytes b)
{
    while (a.n) {
        struct bytes id = word(&a);
        for (struct bytes rest = b; rest.n;)
            if (bytes_equal(word(&rest), id))
                return true;
    }
    return false;
}

/* Takes a line off the text, without its LF or CRLF. Returns false if it has no end. */
static bool take_line(struct bytes *text, struct bytes *out)
{
    const uint8_t *end = text->n ? memchr(text->p, '\n', text->n) : NULL;
    *out = bytes_of(text->p, end ? (size_t)(end - text->p) : text->n);
    *text = bytes_skip(*text, out->n + (end != NULL));
    out->n -= out->n && out->p[out->n - 1] == '\r';
    return end != NULL;
}

static bool parse_heading(struct bytes *text, struct state *out)
{
    struct bytes line;
    size_t i = 0, count = take_line(text, &line) ? sizeof headings / sizeof *headings : 0;
    while (i < count && !bytes_equal_str(line, headings[i]))
        i++;
    out->mirrors = i % 2;
    for (int side = FROM; i < 2 && side < SIDES; side++)
        if (!take_line(text, &out->hosts[side]) ||
            !bytes_equal_str(word(&out->hosts[side]), labels[side]))
            return false;
    return i < count;
}

static bool number(struct bytes text, int64_t *out)
{
    char digits[24], *end;
    if (text.n == 0 || text.n >= sizeof digits)
        return false;
    memcpy(digits, text.p, text.n);
    digits[text.n] = 0;
    errno = 0;
    *out = strtoll(digits, &end, 10);
    return *end == 0 && errno == 0;
}

static struct state_table *add(struct state *s)
{
    if (s->count == s->room) {
        s->room = s->room ? 2 * s->room : 16;
        s->tables = xrealloc(s->tables, s->room * sizeof *s->tables);
    }
    s->tables[s->count] = (struct state_table){0};
    return &s->tables[s->count++];
}

static bool parse_line(struct bytes line, struct state_table *t)
{
    t->keyspace = word(&line);
    t->name = word(&line);
    if (t->keyspace.n == 0 || t->name.n == 0 || !uuid_parse(word(&line), t->id))
        return false;
    for (uint32_t i = 0; i < STATE_RANGES; i++)
        if (!number(word(&line), &t->reached[i]) || t->reached[i] < state_range_after(i) ||
            t->reached[i] > state_range_last(i))
            return false;
    return line.n == 0 ||
           (number(line, &t->timeless_us) && t->timeless_us >= 0 && t->timeless_us < INT64_MAX / 2);
}

err_t state_parse(struct bytes text, struct state *out, struct fail *fail)
{
    if (!parse_heading(&text, out))
        return fail_set(fail, ERR_CORRUPT, "it is not a state file of helenus-migrate");
    for (struct bytes line; text.n;) {
        if (!take_line(&text, &line) || !parse_line(line, add(out)))
            return fail_set(fail, ERR_CORRUPT, "\"%.*s\" is not a valid line",
                            line.n < 80 ? (int)line.n : 80, (const char *)line.p);
    }
    return OK;
}

struct state_table *state_find(struct state *s, struct bytes keyspace, struct bytes name,
                               const uint8_t id[16])
{
    struct state_table *t = NULL;
    for (uint32_t i = 0; !t && i < s->count; i++)
        if (bytes_equal(s->tables[i].keyspace, keyspace) && bytes_equal(s->tables[i].name, name))
            t = &s->tables[i];
    if (t && memcmp(t->id, id, 16) == 0)
        return t;
    if (!t)
        t = add(s);
    *t = (struct state_table){.keyspace = keyspace, .name = name};
    memcpy(t->id, id, 16);
    state_rewind(t);
    return t;
}

void state_rewind(struct state_table *t)
{
    for (uint32_t i = 0; i < STATE_RANGES; i++)
        t->reached[i] = state_range_after(i);
}

void state_advance_time(struct state_table *t, bool mirrors, int64_t now_us)
{
    /* More than 1, because a run adds 1 whenever it rewrites a list again after a failure. */
    enum { STEP_US = 1000 };
    int64_t next_us = t->timeless_us + STEP_US;
    t->timeless_us = (mirrors || t->timeless_us == 0) && now_us > next_us ? now_us : next_us;
}

bool state_is_new(const struct state_table *t)
{
    for (uint32_t i = 0; i < STATE_RANGES; i++)
        if (t->reached[i] != state_range_after(i))
            return false;
    return true;
}

void state_free(struct state *s)
{
    free(s->tables);
    *s = (struct state){0};
}
