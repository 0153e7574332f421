/* See position.h. */
#include "tools/migrate/dynamodb/position.h"

#include "cql/types/json_tree.h"

#include <stdlib.h>

#define FORMAT   "helenus-migrate 2 dynamodb"
#define FORMAT_1 "helenus-migrate 1 dynamodb"

static void put_digits(struct buf *out, struct bytes b)
{
    for (size_t i = 0; i < b.n; i++)
        buf_printf(out, "%02x", b.p[i]);
}

struct bytes position_digits(struct bytes b, struct arena *a)
{
    struct buf digits = buf_in(a);
    put_digits(&digits, b);
    return buf_bytes(&digits);
}

void position_begin_files(struct position *p, size_t count, struct arena *a)
{
    p->files_count = count;
    p->done = arena_array(a, int64_t, count);
    p->owed = arena_array(a, struct buf, count);
    for (size_t i = 0; i < count; i++)
        p->owed[i] = buf_in(a);
}

static void put_owed(const struct position *p, size_t file, struct buf *out)
{
    const int64_t *owed = position_owed(p, file);
    buf_put_str(out, file ? ",[" : "[");
    for (size_t i = 0, count = 0; i < position_owed_count(p, file); i++)
        if (owed[i] >= 0)
            buf_printf(out, "%s%lld", count++ ? "," : "", (long long)owed[i]);
    buf_u8(out, ']');
}

void position_print(const struct position *p, struct bytes identity, struct buf *out)
{
    buf_put_str(out, "{\"format\":\"" FORMAT "\",\"table\":\"");
    put_digits(out, identity);
    buf_put_str(out, "\",\"source\":");
    json_put_string(out, p->source);
    buf_put_str(out, ",\"manifest\":");
    json_put_string(out, p->manifest);
    buf_printf(out,
               ",\"reached_ms\":%lld,\"begun_ms\":%lld,\"left_out\":%lld,\"left_out_bytes\":%lld,"
               "\"limit_ms\":%lld,\"done\":[",
               (long long)p->reached_ms, (long long)p->begun_ms, (long long)p->left_out,
               (long long)p->left_out_bytes, (long long)p->limit_ms);
    for (size_t i = 0; i < p->files_count; i++)
        buf_printf(out, "%s%lld", i ? "," : "", (long long)p->done[i]);
    buf_put_str(out, "],\"owed\":[");
    for (size_t i = 0; i < p->files_count; i++)
        put_owed(p, i, out);
    buf_put_str(out, "]}\n");
}

/* Returns -1 if it is no number. */
static int64_t count_of(const struct json *e, struct arena *a)
{
    return e->kind == JSON_NUMBER ? strtoll(arena_cstr(a, e->text), NULL, 10) : -1;
}

static bool parse_owed(const struct json *all, struct arena *a, struct position *p)
{
    size_t file = 0;
    if (json_count(all) > p->files_count)
        return false;
    json_each(list, all)
    {
        int64_t last = -1;
        json_each(e, list)
        {
            int64_t number = count_of(e, a);
            if (number <= last || number >= p->done[file])
                return false;
            last = number;
            buf_put(&p->owed[file], &number, sizeof number);
        }
        file++;
    }
    return true;
}

bool position_parse(struct bytes text, struct bytes identity, struct arena *a, struct position *out)
{
    const struct json *j;
    struct json_error error;
    *out = (struct position){0};
    if (!json_parse_strict(text, text.n, a, &j, &error) ||
        (!bytes_equal_str(json_get_text(j, "format"), FORMAT) &&
         !bytes_equal_str(json_get_text(j, "format"), FORMAT_1)))
        return false;
    if (!bytes_equal(json_get_text(j, "table"), position_digits(identity, a)))
        return true;
    const struct json *done = json_get(j, "done");
    *out = (struct position){.source = json_get_text(j, "source"),
                             .reached_ms = json_get_integer(j, "reached_ms", -1),
                             .begun_ms = json_get_integer(j, "begun_ms", -1),
                             .manifest = json_get_text(j, "manifest"),
                             .left_out = json_get_integer(j, "left_out", -1),
                             .left_out_bytes = json_get_integer(j, "left_out_bytes", -1),
                             .limit_ms = json_get_integer(j, "limit_ms", 0)};
    size_t file = 0;
    position_begin_files(out, json_count(done), a);
    json_each(e, done)
    {
        if ((out->done[file++] = count_of(e, a)) < 0)
            return false;
    }
    return parse_owed(json_get(j, "owed"), a, out) && out->reached_ms >= 0 && out->begun_ms >= 0 &&
           out->left_out >= 0 && out->left_out_bytes >= 0 && out->limit_ms >= 0 &&
           out->limit_ms <= LIMIT_MS_MAX;
}
