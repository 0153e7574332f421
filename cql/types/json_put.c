/* Writes strings and trees as JSON text. See json.h. */
#include "cql/base/order.h"
#include "cql/types/json.h"
#include "cql/types/json_priv.h"

static void put_escape(struct buf *out, uint8_t c)
{
    static const char from[] = "\"\\\b\f\n\r\t", to[] = "\"\\bfnrt";
    const char *at = memchr(from, c, sizeof from - 1);
    buf_u8(out, '\\');
    if (at) {
        buf_u8(out, (uint8_t)to[at - from]);
        return;
    }
    buf_put_str(out, c < 0x10 ? "u000" : "u001");
    buf_u8(out, (uint8_t)"0123456789ABCDEF"[c & 15]);
}

void json_put_string(struct buf *out, struct bytes text)
{
    buf_u8(out, '"');
    while (text.n) {
        size_t plain = (size_t)(json_skip_plain(text.p, text.p + text.n) - text.p);
        buf_put(out, text.p, plain);
        if (plain == text.n)
            break;
        put_escape(out, text.p[plain]);
        text = bytes_skip(text, plain + 1);
    }
    buf_u8(out, '"');
}

struct placed_member {
    const struct json *value;
    size_t position;
};

static int order_members(const void *a, const void *b)
{
    const struct placed_member *x = a, *y = b;
    int order = bytes_compare(json_key(x->value), json_key(y->value));
    return order ? order : order_unsigned(x->position, y->position);
}

static void put_members(struct buf *out, const struct json *map)
{
    struct placed_member *members = xmalloc(map->count * sizeof *members);
    size_t count = 0;
    for (const struct json *child = map->first; child; child = child->next, count++)
        members[count] = (struct placed_member){child, count};
    qsort(members, count, sizeof *members, order_members);
    for (size_t i = 0; i < count; i++) {
        struct bytes key = json_key(members[i].value);
        if (i + 1 < count && bytes_equal(key, json_key(members[i + 1].value)))
            continue;
        json_put_string(out, key);
        buf_u8(out, ':');
        json_put_canonical(out, members[i].value);
        if (i + 1 < count)
            buf_u8(out, ',');
    }
    free(members);
}

/* Recursion is bounded by JSON_DEPTH_MAX. */
void json_put_canonical(struct buf *out, const struct json *j)
{
    switch ((enum json_kind)j->kind) {
    case JSON_NULL: buf_put_str(out, "null"); break;
    case JSON_BOOLEAN: buf_put_str(out, j->truth ? "true" : "false"); break;
    case JSON_NUMBER: buf_put_bytes(out, j->text); break;
    case JSON_STRING: json_put_string(out, j->text); break;
    case JSON_LIST:
        buf_u8(out, '[');
        for (const struct json *child = j->first; child; child = child->next) {
            json_put_canonical(out, child);
            if (child->next)
                buf_u8(out, ',');
        }
        buf_u8(out, ']');
        break;
    case JSON_MAP:
        buf_u8(out, '{');
        if (j->count)
            put_members(out, j);
        buf_u8(out, '}');
        break;
    }
}
