/* Reads the stored text of an item: all of it, or one attribute. */
#include "cql/item/value_priv.h"

static const struct json *parse(struct bytes text, size_t values_max, struct arena *a)
{
    const struct json *j;
    struct json_error error;
    return json_parse_strict(text, values_max, a, &j, &error) ? j : NULL;
}

err_t item_load(struct bytes text, struct arena *a, struct item_value *out)
{
    const struct json *j = parse(text, text.n, a);
    return j && item_read(j, a, out, NULL) == OK ? OK : ERR_CORRUPT;
}

/* Moves past the closing quote of the string that the cursor is in. */
static void skip_string(struct cur *c)
{
    for (bool is_escaped = true; is_escaped;) {
        const uint8_t *start = c->p, *quote = memchr(start, '"', cur_left(c));
        c->p = quote ? quote + 1 : c->end;
        is_escaped = false;
        for (; quote && quote > start && quote[-1] == '\\'; quote--)
            is_escaped = !is_escaped;
    }
}

/* Takes the text of a string or an object, which is not validated. */
static struct bytes take_text(struct cur *c)
{
    const uint8_t *start = c->p;
    ptrdiff_t depth = 0;
    do {
        uint8_t ch = cur_u8(c);
        if (ch == '"')
            skip_string(c);
        depth += (ch == '{') - (ch == '}');
    } while (depth > 0 && cur_ok(c));
    return bytes_of(start, (size_t)(c->p - start));
}

bool item_load_scalar(struct bytes text, struct bytes name, enum item_type type, struct arena *a,
                      struct item_value *out)
{
    if (text.n == 0 || text.p[0] != '{')
        return false;
    /* The stored text is canonical, so a name has one spelling. */
    struct buf quoted = buf_in(a);
    json_put_string(&quoted, name);
    struct cur c = cur_of(bytes_skip(text, 1));
    do {
        bool is_wanted = bytes_equal(take_text(&c), buf_bytes(&quoted));
        if (cur_u8(&c) != ':')
            return false;
        struct bytes value = take_text(&c);
        if (is_wanted) {
            const struct json *j = parse(value, 2, a);
            return j && item_value_read(j, a, out, NULL) == OK && out->type == type;
        }
    } while (cur_u8(&c) == ',');
    return false;
}

bool item_text_keep(struct bytes text, bool (*keeps)(const void *ctx, struct bytes quoted),
                    const void *ctx, struct buf *out)
{
    struct cur c = cur_of(text);
    uint8_t next = cur_u8(&c);
    if (next != '{')
        return false;
    buf_u8(out, '{');
    for (size_t begin = out->n; next == '{' || next == ','; next = cur_u8(&c)) {
        struct bytes name = take_text(&c);
        if (cur_u8(&c) != ':')
            return false;
        take_text(&c);
        if (!keeps(ctx, name))
            continue;
        buf_put(out, ",", out->n > begin);
        buf_put(out, name.p, (size_t)(c.p - name.p));
    }
    buf_u8(out, '}');
    return next == '}' && cur_at_end(&c);
}
