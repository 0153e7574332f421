/* Collections, tuples, user types and vectors in a cell, as these programs write them:
 *
 *   cqlsh        ['a', 'it''s']   {'k': 1}   (1, 'x')      {street: 'Main', zip: 1}
 *   JSON         ["a", "it's"]    {"k": 1}   [1, "x"]      {"street": "Main", "zip": 1}
 *   Python       ['a', "it's"]    {'k': 1}   (1, 'x')      {'street': 'Main', 'zip': None}
 *   NumPy        ['a' 'b']
 *   PostgreSQL   {a,"b c"}        "k"=>"1"   (1,x)         ("Main St",1)
 *
 * A cell is first cut into items, and these are then converted by their types; a conversion that
 * fails is not tried in another notation. JSON is cut by its parser. The other notations share one
 * syntax, in which no text has two meanings: what could have two is refused. There each level cuts
 * its own part again, so nesting costs depth × length; the depth is the type's. */
#include "client/copy/convert_priv.h"

#include "client/copy/custom.h"
#include "client/copy/header.h"
#include "cql/base/ascii.h"
#include "cql/base/utf8.h"
#include "cql/types/json.h"
#include "cql/types/value.h"

#define NULL_LENGTH UINT32_C(0xFFFFFFFF)

/* An element, a key, a value or a field. */
struct item {
    struct bytes text;       /* without its quotes and escapes */
    uint8_t quote;           /* that it stood in, or 0 */
    const struct json *json; /* NULL, or the list or map that it is */
};

static bool is_text(const struct type *t)
{
    return t->id == TYPE_TEXT || t->id == TYPE_ASCII;
}

static bool is_composite(const struct type *t)
{
    return t->id == TYPE_LIST || t->id == TYPE_SET || t->id == TYPE_MAP || t->id == TYPE_TUPLE ||
           t->id == TYPE_UDT || t->id == TYPE_VECTOR;
}

static bool is_one_of(uint8_t c, const char *set)
{
    return c && strchr(set, c);
}

static bool has(struct bytes text, uint8_t c)
{
    return text.n && memchr(text.p, c, text.n);
}

/* --- Cutting text ----------------------------------------------------------------------------- */

struct parts {
    struct bytes *items;
    uint32_t count, cap;
};

static void part_add(struct parts *parts, struct arena *a, struct bytes part)
{
    if (parts->count == parts->cap) {
        parts->cap = parts->cap ? parts->cap * 2 : 8;
        struct bytes *grown = arena_array(a, struct bytes, parts->cap);
        if (parts->count)
            memcpy(grown, parts->items, parts->count * sizeof *grown);
        parts->items = grown;
    }
    parts->items[parts->count++] = part;
}

/* Returns the index of the quote that closes the one at `at`, or text.n. */
static size_t closing_quote(struct bytes text, size_t at)
{
    uint8_t quote = text.p[at];
    for (size_t i = at + 1; i < text.n; i++) {
        bool is_doubled = text.p[i] == quote && i + 1 < text.n && text.p[i + 1] == quote;
        if (is_doubled || (quote == '"' && text.p[i] == '\\'))
            i++;
        else if (text.p[i] == quote)
            return i;
    }
    return text.n;
}

/* Cuts text at the separators that are in no brackets and no quotes. The separator ' ' stands for
 * any run of white space. A quote opens only where an item can begin, so it's may stand bare. */
static err_t split(const struct conversion *c, struct bytes text, uint8_t separator,
                   struct parts *out)
{
    size_t last = 0;
    int level = 0;
    bool may_open = true;
    *out = (struct parts){0};
    for (size_t i = 0; i < text.n && level >= 0; i++) {
        uint8_t x = text.p[i] <= ' ' ? ' ' : text.p[i];
        if (may_open && (x == '\'' || x == '"')) {
            if ((i = closing_quote(text, i)) == text.n)
                return fail_set(c->fail, ERR_INVALID, "a quote is not closed");
            continue;
        }
        if (x == separator && level == 0) {
            if (x != ' ' || i > last)
                part_add(out, c->scratch, bytes_of(text.p + last, i - last));
            last = i + 1;
        }
        bool opens = x == '{' || x == '[' || x == '(';
        level += opens - (x == '}' || x == ']' || x == ')');
        may_open = x == ' ' ? may_open : opens || x == ',' || x == ':' || x == '>';
    }
    if (level != 0)
        return fail_set(c->fail, ERR_INVALID, "the brackets do not match");
    if (separator != ' ' || last < text.n)
        part_add(out, c->scratch, bytes_skip(text, last));
    return OK;
}

static err_t unwrap(const struct conversion *c, struct bytes *text)
{
    static const char open[] = "{[(", close[] = "}])";
    for (int i = 0; i < 3; i++)
        if (text->n >= 2 && text->p[0] == open[i] && text->p[text->n - 1] == close[i]) {
            *text = bytes_of(text->p + 1, text->n - 2);
            return OK;
        }
    return fail_set(
        c->fail, ERR_INVALID,
        "Invalid composite string, it should start and end with matching parentheses: %.*s",
        BYTES_FMT(*text));
}

/* Appends what the escape after a backslash stands for, in Python or PostgreSQL, and returns its
 * length. Returns 0 if it is none. */
static size_t put_escape(struct bytes text, struct buf *out)
{
    static const char names[] = "\\\"'ntr", meant[] = "\\\"'\n\t\r";
    size_t digits = text.p[0] == 'x' ? 2 : text.p[0] == 'u' ? 4 : text.p[0] == 'U' ? 8 : 0;
    uint32_t code = 0;
    if (is_one_of(text.p[0], names))
        code = (uint8_t)meant[strchr(names, text.p[0]) - names];
    else if (digits == 0 || text.n <= digits)
        return 0;
    for (size_t i = 1; i <= digits; i++) {
        if (hex_digit(text.p[i]) < 0)
            return 0;
        code = code << 4 | (uint32_t)hex_digit(text.p[i]);
    }
    if (code > 0x10FFFF || (code >= 0xD800 && code < 0xE000))
        return 0;
    utf8_put(out, code);
    return digits + 1;
}

/* A backslash is an escape in double quotes. In single quotes it is one for Python, but not for
 * CQL. */
static err_t unquote(const struct conversion *c, struct bytes inner, struct item *out)
{
    struct buf text = buf_in(c->scratch);
    out->text = inner;
    if (!has(inner, out->quote) && !has(inner, '\\'))
        return OK;
    for (size_t i = 0; i < inner.n; i++) {
        bool may_escape = inner.p[i] == '\\' && i + 1 < inner.n;
        if (may_escape && out->quote == '"') {
            size_t n = put_escape(bytes_skip(inner, i + 1), &text);
            if (n == 0)
                return fail_set(c->fail, ERR_INVALID, "\"%.*s\" has an invalid escape",
                                BYTES_FMT(inner));
            i += n;
            continue;
        }
        if (may_escape && c->options->doubts_backslashes && is_one_of(inner.p[i + 1], "\\'ntrxuU"))
            return fail_set(c->fail, ERR_INVALID,
                            "\\%c is an escape if Python has written it, and two characters in "
                            "CQL. Write the column as JSON (json.dumps), or specify WITH "
                            "TEXTESCAPES = false to keep the backslash",
                            inner.p[i + 1]);
        buf_u8(&text, inner.p[i]);
        i += inner.p[i] == out->quote;
    }
    out->text = buf_bytes(&text);
    return OK;
}

static err_t item_of_text(const struct conversion *c, struct bytes text, struct item *out)
{
    text = text_trim(text);
    *out = (struct item){.text = text};
    if (text.n == 0 || (text.p[0] != '\'' && text.p[0] != '"'))
        return OK;
    if (closing_quote(text, 0) != text.n - 1)
        return fail_set(c->fail, ERR_INVALID, "%.*s goes on after its closing quote",
                        BYTES_FMT(text));
    out->quote = text.p[0];
    return unquote(c, bytes_of(text.p + 1, text.n - 2), out);
}

static struct item item_of_json(const struct json *j)
{
    switch (j->kind) {
    case JSON_NULL: return (struct item){.text = bytes_str("null")};
    case JSON_BOOLEAN: return (struct item){.text = bytes_str(j->truth ? "true" : "false")};
    case JSON_NUMBER: return (struct item){.text = j->text};
    case JSON_STRING: return (struct item){.text = j->text, .quote = '"'};
    default: return (struct item){.text = bytes_str("[…]"), .json = j};
    }
}

/* --- Items ------------------------------------------------------------------------------------ */

static err_t convert_json(const struct conversion *c, const struct type *t, const struct json *j,
                          struct buf *out);

static bool is_null(const struct conversion *c, const struct type *t, struct item x)
{
    static const char *const words[] = {"null", "NULL", "None", "<NA>", "NaT"};
    if (x.quote) /* COPY TO has quotes around every address and timestamp of a tuple */
        return !is_text(t) && (x.text.n == 0 || bytes_equal_str(x.text, "None"));
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (bytes_equal_str(x.text, words[i]))
            return true;
    return x.text.n == 0 || bytes_equal(x.text, c->options->null_text) ||
           (bytes_equal_str(x.text, "nan") && t->id != TYPE_FLOAT && t->id != TYPE_DOUBLE);
}

/* False if it looks like a nested value, several values, or Python's b'x' or UUID('x'). */
static bool may_be_bare_text(struct bytes text)
{
    struct bytes inner = ascii_trim(text, ")");
    bool ends_quoted =
        inner.n > 1 && inner.p[inner.n - 1] == '\'' && has(bytes_of(inner.p, inner.n - 1), '\'');
    return !is_one_of(text.p[0], "{[(") && !has(text, ',') && !has(text, '"') && !ends_quoted;
}

/* Appends an item that is not null. */
static err_t put_item(const struct conversion *c, const struct type *t, struct item x,
                      struct buf *out)
{
    if (x.json)
        return convert_json(c, t, x.json, out);
    if (!x.quote && bytes_equal_str(x.text, "..."))
        return fail_set(c->fail, ERR_INVALID,
                        "The value was shortened with '...' when it was written. Convert each "
                        "NumPy array with tolist() before you save it");
    if (!x.quote && is_text(t) && !may_be_bare_text(x.text))
        return fail_set(c->fail, ERR_INVALID, "%.*s needs quotes around it if it is one text",
                        BYTES_FMT(x.text));
    if (!x.quote && t->id == TYPE_TIMESTAMP) {
        struct custom custom = custom_of(c->options->timestamp_format, true);
        if (!custom_read(&custom, t, &x.text, c->scratch))
            return fail_set(c->fail, ERR_INVALID, "a time can be read in more than one way: %.*s",
                            BYTES_FMT(x.text));
    }
    if (x.quote != '"' || !is_text(t))
        return convert_value(c, t, x.text, out);
    TRY(type_validate(t, x.text, c->fail)); /* its escapes are undone, whatever TEXTESCAPES says */
    buf_put_bytes(out, x.text);
    return OK;
}

static err_t put_element(const struct conversion *c, const struct type *t, struct item x,
                         struct buf *out)
{
    if (!is_null(c, t, x))
        return put_item(c, t, x, out);
    if (x.text.n == 0 || bytes_equal(x.text, c->options->null_text))
        return fail_set(c->fail, ERR_INVALID, "Empty values are not allowed");
    return fail_set(c->fail, ERR_INVALID, "a collection cannot contain a null (%.*s)",
                    BYTES_FMT(x.text));
}

static err_t put_sized(const struct conversion *c, const struct type *t, struct item x,
                       struct buf *out)
{
    size_t at = out->n;
    buf_be32(out, 0);
    TRY(put_element(c, t, x, out));
    store_be32(out->p + at, (uint32_t)(out->n - at - 4));
    return OK;
}

static err_t put_field(const struct conversion *c, const struct type *t, struct item x,
                       struct buf *out)
{
    if (!is_null(c, t, x))
        return put_sized(c, t, x, out);
    buf_be32(out, NULL_LENGTH);
    return OK;
}

/* COPY TO writes nothing for a map's empty value. */
static err_t put_entry(const struct conversion *c, const struct type *t, const struct item pair[2],
                       struct buf *out)
{
    TRY(put_sized(c, t->params[0], pair[0], out));
    if (pair[1].text.n || pair[1].quote)
        return put_sized(c, t->params[1], pair[1], out);
    buf_be32(out, 0);
    return OK;
}

/* --- Values ----------------------------------------------------------------------------------- */

/* Sets and maps are sent in their order and without duplicates: a bound value may come in any, but
 * tests and batches like one. */
static err_t put_sorted(const struct conversion *c, const struct type *t, struct buf *built,
                        struct buf *out)
{
    struct bytes v;
    TRY(collection_sort(t, buf_bytes(built), c->scratch, &v));
    buf_put_bytes(out, v);
    return OK;
}

static err_t put_vector(const struct conversion *c, const struct type *t, const struct item *items,
                        uint32_t count, struct buf *out)
{
    for (uint32_t i = 0; i < count; i++) {
        struct buf one = buf_in(c->scratch);
        TRY(put_element(c, t->params[0], items[i], &one));
        vector_put_element(t, out, buf_bytes(&one));
    }
    if (count == t->dimension)
        return OK;
    return fail_set(c->fail, ERR_INVALID,
                    "The length of given vector value '%u' is not equal to the vector size from "
                    "the type definition '%u'",
                    count, t->dimension);
}

/* Appends a value of any of the types but a map, whose items come in their order. */
static err_t put_sequence(const struct conversion *c, const struct type *t,
                          const struct item *items, uint32_t count, struct buf *out)
{
    if (t->id == TYPE_VECTOR)
        return put_vector(c, t, items, count, out);
    if (t->id == TYPE_TUPLE || t->id == TYPE_UDT) {
        if (count > t->params_count || (t->id == TYPE_UDT && count < t->params_count))
            return fail_set(c->fail, ERR_INVALID, "it has %u fields, and its type has %u", count,
                            t->params_count);
        for (uint32_t i = 0; i < count; i++)
            TRY(put_field(c, t->params[i], items[i], out));
        return OK;
    }
    struct buf set = buf_in(c->scratch), *to = t->id == TYPE_SET ? &set : out;
    collection_begin(to, count);
    for (uint32_t i = 0; i < count; i++)
        TRY(put_sized(c, t->params[0], items[i], to));
    return t->id == TYPE_SET ? put_sorted(c, t, &set, out) : OK;
}

/* Gives a field its value. Names match as those of a header do. toJson() puts double quotes into
 * the name of a field that needs them in CQL. */
static err_t assign_field(const struct conversion *c, const struct type *t,
                          const struct item pair[2], struct item *fields)
{
    struct buf text = buf_in(c->scratch);
    uint32_t f;
    TRY(convert_value(c, type_native(TYPE_TEXT), pair[0].text, &text));
    struct bytes name = buf_bytes(&text);
    header_match(&name, 1, t->field_names, t->params_count, &f);
    if (f == HEADER_NONE && name.n > 2 && name.p[0] == '"' && name.p[name.n - 1] == '"')
        header_match(&(struct bytes){name.p + 1, name.n - 2}, 1, t->field_names, t->params_count,
                     &f);
    if (f == HEADER_NONE)
        return fail_set(c->fail, ERR_INVALID, "the type %.*s has no field '%.*s'",
                        BYTES_FMT(t->name), BYTES_FMT(name));
    if (fields[f].text.p || fields[f].quote)
        return fail_set(c->fail, ERR_INVALID, "it has the field '%.*s' twice", BYTES_FMT(name));
    fields[f] = pair[1];
    return OK;
}

static err_t convert_json(const struct conversion *c, const struct type *t, const struct json *j,
                          struct buf *out)
{
    bool is_named = t->id == TYPE_MAP || t->id == TYPE_UDT;
    if (!is_composite(t) || (j->count && is_named != (j->kind == JSON_MAP)))
        return fail_set(c->fail, ERR_INVALID, "it has a JSON %s where its type has %s",
                        j->kind == JSON_MAP ? "object" : "array",
                        !is_composite(t) ? "a single value"
                        : is_named       ? "names or keys"
                                         : "no names or keys");
    uint32_t count = t->id == TYPE_UDT ? t->params_count : j->count, i = 0;
    struct item *items = arena_array(c->scratch, struct item, count + 1);
    struct buf map = buf_in(c->scratch);
    collection_begin(&map, count);
    for (const struct json *child = j->first; child; child = child->next) {
        struct item pair[2] = {{.text = is_named ? json_key(child) : BYTES_NULL, .quote = '"'},
                               item_of_json(child)};
        if (is_named)
            TRY(t->id == TYPE_MAP ? put_entry(c, t, pair, &map) : assign_field(c, t, pair, items));
        else
            items[i++] = pair[1];
    }
    return t->id == TYPE_MAP ? put_sorted(c, t, &map, out) : put_sequence(c, t, items, count, out);
}

/* --- Values in the notations other than JSON -------------------------------------------------- */

/* Cuts "a: b" after `count` of the parts between its colons. */
static err_t pair_of(const struct conversion *c, struct bytes text, const struct parts *parts,
                     uint32_t count, struct item out[2])
{
    if (parts->count <= count)
        return fail_set(c->fail, ERR_INVALID, "'%.*s' is not of the form key: value",
                        BYTES_FMT(text));
    size_t at = (size_t)(parts->items[count].p - text.p);
    bool is_arrow = text.p[at - 1] == '=' && at < text.n && text.p[at] == '>';
    TRY(item_of_text(c, bytes_of(text.p, at - 1), &out[0]));
    return item_of_text(c, bytes_skip(text, at + is_arrow), &out[1]);
}

/* COPY TO writes a time without quotes, so its two colons belong to the key. */
static err_t convert_named(const struct conversion *c, const struct type *t,
                           const struct parts *entries, uint8_t separator, struct buf *out)
{
    struct item *fields = arena_array(c->scratch, struct item, t->params_count), pair[2];
    struct buf map = buf_in(c->scratch);
    collection_begin(&map, entries->count);
    for (uint32_t i = 0; i < entries->count; i++) {
        struct bytes text = text_trim(entries->items[i]);
        struct parts parts;
        TRY(split(c, text, separator, &parts));
        bool is_time = t->id == TYPE_MAP && t->params[0]->id == TYPE_TIME && parts.count > 3 &&
                       !is_one_of(text.p[0], "'\"");
        TRY(pair_of(c, text, &parts, is_time ? 3 : 1, pair));
        TRY(t->id == TYPE_MAP ? put_entry(c, t, pair, &map) : assign_field(c, t, pair, fields));
    }
    return t->id == TYPE_MAP ? put_sorted(c, t, &map, out)
                             : put_sequence(c, t, fields, t->params_count, out);
}

/* NumPy, and so pandas, writes an array with spaces and line breaks between its elements. */
static err_t split_at_spaces(const struct conversion *c, const struct type *element,
                             struct parts *parts)
{
    struct bytes text = text_trim(parts->items[0]);
    bool is_word = element->id == TYPE_BOOLEAN ||
                   (type_is_numeric(element) && !has(c->options->thousands_sep, ' '));
    struct parts words;
    TRY(split(c, text, ' ', &words));
    for (uint32_t i = 0; i < words.count && !is_word; i++)
        if (!is_one_of(words.items[i].p[0], "'\"{[(") && !bytes_equal_str(words.items[i], "..."))
            return OK;
    *parts = words;
    return OK;
}

static err_t convert_literal(const struct conversion *c, const struct type *t, struct bytes text,
                             struct buf *out)
{
    uint8_t bracket = text.n ? text.p[0] : 0;
    bool is_hstore = t->id == TYPE_MAP && bracket == '"';
    bool is_record = t->id == TYPE_UDT && bracket == '(';
    struct parts parts;
    if (bytes_equal_str(text, "set()"))
        text = bytes_str("{}");
    if (!is_hstore)
        TRY(unwrap(c, &text));
    TRY(split(c, text, ',', &parts));
    if (!is_record && text_trim(parts.items[parts.count - 1]).n == 0)
        parts.count--;
    if (t->id == TYPE_MAP || (t->id == TYPE_UDT && !is_record))
        return convert_named(c, t, &parts, is_hstore ? '=' : ':', out);
    if (parts.count == 1 && bracket == '[' && t->id != TYPE_TUPLE)
        TRY(split_at_spaces(c, t->params[0], &parts));
    struct item *items = arena_array(c->scratch, struct item, parts.count + 1);
    for (uint32_t i = 0; i < parts.count; i++) {
        TRY(item_of_text(c, parts.items[i], &items[i]));
        if (is_record && i < t->params_count && is_text(t->params[i]) && items[i].text.n &&
            is_null(c, t->params[i], items[i]))
            return fail_set(c->fail, ERR_INVALID,
                            "%.*s is a text for PostgreSQL, and a null for other programs. Write "
                            "the column as JSON",
                            BYTES_FMT(items[i].text));
    }
    return put_sequence(c, t, items, parts.count, out);
}

/* JSON without strings means the same as a literal, in which numbers follow the options. */
err_t convert_composite(const struct conversion *c, const struct type *t, struct bytes text,
                        struct buf *out)
{
    const struct json *j;
    struct json_error ignored;
    text = text_trim(text);
    if (!has(text, '"') || !is_one_of(text.p[0], "[{") ||
        !json_parse_strict(text, SIZE_MAX, c->scratch, &j, &ignored))
        return convert_literal(c, t, text, out);
    struct convert plain = *c->options;
    plain.decimal_sep = bytes_str(".");
    plain.thousands_sep = plain.null_text = bytes_str("");
    plain.text_escapes = false;
    return convert_json(&(struct conversion){&plain, c->scratch, c->fail}, t, j, out);
}
