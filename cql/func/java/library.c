/* The methods of library.def, and what those that are longer than an expression do. */
#include "cql/func/java/java_priv.h"
#include "cql/types/fold.h"
#include "cql/types/number.h"
#include "cql/types/value.h"

#include <float.h>
#include <math.h>
#include <stdlib.h>

#define BOOL(x)           whole(K_BOOLEAN, (x) != 0)
#define INT(x)            whole(K_INT, (int32_t)(x))
#define LONG(x)           whole(K_LONG, (int64_t)(x))
#define FLOAT(x)          real(K_FLOAT, x)
#define DOUBLE(x)         real(K_DOUBLE, x)
#define TEXT(x)           append(m, java_string(m, bytes_str("")), x)
#define BIGINT(x)         java_of_bytes(m, K_BIGINT, varint_of_i64(m->heap, x))
#define DECIMAL(x, scale) java_of_bytes(m, K_DECIMAL, decimal_of_i64(m->heap, x, (int32_t)(scale)))

/* --- Strings ---------------------------------------------------------------------------------- */

static struct value append(struct machine *m, struct value to, struct value v)
{
    java_add_text(m, to.o, v);
    return to;
}

static struct value builder(struct machine *m)
{
    return java_new(m, K_BUILDER);
}

static struct value substring(struct machine *m, struct value s, int64_t begin, int64_t end)
{
    if (begin < 0 || begin > end || end > s.o->count)
        java_throw(m, "java.lang.StringIndexOutOfBoundsException: begin %d, end %d, length %u",
                   (int)begin, (int)end, s.o->count);
    struct value part = java_new(m, K_STRING);
    part.o->chars = s.o->chars + begin;
    part.o->count = (uint32_t)(end - begin);
    return part;
}

static int64_t char_index(struct machine *m, struct value s, int64_t at)
{
    if (at < 0 || at >= s.o->count)
        java_throw(m, "java.lang.StringIndexOutOfBoundsException: String index out of range: %d",
                   (int)at);
    return at;
}

static bool stands_at(struct machine *m, struct value s, struct value part, int64_t at)
{
    java_spend(m, 1 + part.o->count / 32);
    return at >= 0 && at + part.o->count <= s.o->count &&
           !memcmp(s.o->chars + at, part.o->chars, part.o->count * sizeof(uint16_t));
}

static int64_t search(struct machine *m, struct value s, struct value part, int64_t from, int step)
{
    for (from = from < 0            ? 0
                : from > s.o->count ? s.o->count
                                    : from;
         from >= 0 && from <= s.o->count; from += step)
        if (stands_at(m, s, part, from))
            return from;
    return -1;
}

/* What is between the separators. */
static struct value pieces(struct machine *m, struct value s, struct value separator)
{
    struct value all = java_new(m, K_ARRAY);
    int64_t begin = 0, at;
    for (int64_t from = 0; from <= s.o->count && (at = search(m, s, separator, from, 1)) >= 0;) {
        java_insert(m, all.o, all.o->count, substring(m, s, begin, at));
        begin = at + separator.o->count;
        from = begin + (separator.o->count == 0);
    }
    java_insert(m, all.o, all.o->count, substring(m, s, begin, s.o->count));
    return all;
}

static struct value join(struct machine *m, struct value separator, struct value all)
{
    struct value s = java_string(m, bytes_str(""));
    java_arrange(m, all);
    for (uint32_t i = 0; i < all.o->count; i++)
        append(m, i && separator.kind != K_NULL ? append(m, s, separator) : s, all.o->items[i]);
    return s;
}

static struct value repeat(struct machine *m, struct value s, int64_t count)
{
    struct value all = java_string(m, bytes_str(""));
    if (count < 0)
        java_throw(m, "java.lang.IllegalArgumentException: count is negative: %d", (int)count);
    while (count--)
        append(m, all, s);
    return all;
}

static struct value trim(struct machine *m, struct value s)
{
    uint32_t begin = 0, end = s.o->count;
    java_spend(m, end / 8);
    while (begin < end && s.o->chars[begin] <= ' ')
        begin++;
    while (begin < end && s.o->chars[end - 1] <= ' ')
        end--;
    return substring(m, s, begin, end);
}

static struct value lower_case(struct machine *m, struct value s)
{
    java_spend(m, s.o->count);
    return java_string(m, text_fold(java_utf8(m, s), FOLD_CASE, m->heap));
}

/* Knows Latin-1, the Cyrillic of today's languages, and blocks that have no case. */
static uint16_t upper(struct machine *m, uint16_t ch)
{
    if ((ch >= 'a' && ch <= 'z') || (ch >= 0xE0 && ch < 0xFF && ch != 0xF7) ||
        (ch >= 0x430 && ch < 0x450))
        return ch - 32;
    if (ch >= 0x450 && ch < 0x460)
        return ch - 80;
    if (ch == 0xB5 || ch == 0xFF)
        return ch == 0xB5 ? 0x39C : 0x178;
    if (ch < 0x100 || (ch >= 0x400 && ch < 0x430) || (ch >= 0x590 && ch < 0x10A0) ||
        (ch >= 0x2000 && ch < 0x2100) || (ch >= 0x2E00 && ch < 0xA640) ||
        (ch >= 0xAC00 && ch < 0xD800) || (ch >= 0xD83C && ch < 0xE000))
        return ch;
    java_throw(m, "toUpperCase() of U+%04X is not known", ch);
}

static struct value upper_case(struct machine *m, struct value s)
{
    struct value big = java_string(m, bytes_str(""));
    java_spend(m, s.o->count);
    for (uint32_t i = 0; i < s.o->count; i++)
        if (s.o->chars[i] == 0xDF)
            java_add_chars(m, big.o, (uint16_t[]){'S', 'S'}, 2);
        else
            java_add_chars(m, big.o, &(uint16_t){upper(m, s.o->chars[i])}, 1);
    return big;
}

/* ranges has the first and the last character of each. */
static bool is_among(struct machine *m, struct value ch, const char *ranges)
{
    if (ch.i > 127)
        java_throw(m, "the class of the character U+%04X is not known", (unsigned)ch.i);
    while (*ranges && (ch.i < ranges[0] || ch.i > ranges[1]))
        ranges += 2;
    return *ranges;
}

static struct value chars_of(struct machine *m, struct value s)
{
    struct value all = java_new(m, K_ARRAY);
    for (uint32_t i = 0; i < s.o->count; i++)
        java_insert(m, all.o, i, whole(K_CHAR, s.o->chars[i]));
    return all;
}

static struct value set_length(struct machine *m, struct value s, int64_t length)
{
    java_index(m, length, INT32_MAX);
    while (s.o->count < length)
        append(m, s, whole(K_CHAR, 0));
    s.o->count = (uint32_t)length;
    return s;
}

static struct value reverse_chars(struct machine *m, struct value s)
{
    struct object old = *s.o;
    *s.o = (struct object){0};
    java_spend(m, old.count);
    for (uint32_t end = old.count, n; end; end -= n) {
        n = end > 1 && old.chars[end - 1] >> 10 == 0x37 && old.chars[end - 2] >> 10 == 0x36 ? 2 : 1;
        java_add_chars(m, s.o, old.chars + end - n, n);
    }
    return s;
}

/* --- Numbers ---------------------------------------------------------------------------------- */

static struct value parse(struct machine *m, struct value s, enum kind kind)
{
    struct bytes text = java_utf8(m, s), b;
    int64_t i;
    double d;
    float f;
    java_spend(m, 20 + text.n * 8);
    if (kind == K_UUID) {
        uint8_t *uuid = java_alloc(m, 16, 1);
        if (!uuid_parse(text, uuid))
            java_throw(m, "java.lang.IllegalArgumentException: Invalid UUID string: %.*s",
                       BYTES_FMT(text));
        return java_of_bytes(m, kind, bytes_of(uuid, 16));
    }
    if (kind == K_FLOAT && java_parse_float(text, &f))
        return FLOAT(f);
    if (kind == K_DOUBLE && java_parse_double(text, &d))
        return DOUBLE(d);
    if ((kind == K_BIGINT && varint_parse(text, m->heap, &b)) ||
        (kind == K_DECIMAL && decimal_parse(text, m->heap, &b)))
        return java_of_bytes(m, kind, b);
    if (kind <= K_LONG && varint_parse(text, m->heap, &b) && varint_fits_i64(b, &i) &&
        (kind == K_LONG || i == (int32_t)i))
        return whole(kind, i);
    java_throw(m, "java.lang.NumberFormatException: For input string: \"%.*s\"", BYTES_FMT(text));
}

static struct value rescaled(struct machine *m, struct value x, int64_t scale, int64_t mode)
{
    return java_big_divide(m, x, DECIMAL(1, 0), scale, mode);
}

static struct value whole_part(struct machine *m, struct value x)
{
    return java_of_bytes(m, K_BIGINT, bytes_skip(rescaled(m, x, 0, MODE_DOWN).o->bytes, 4));
}

static struct value number_as(struct machine *m, struct value v, enum kind kind)
{
    if (kind_is_number(v.kind))
        return java_convert(v, kind);
    if (kind >= K_FLOAT)
        return parse(m, TEXT(v), kind);
    return java_convert(LONG(varint_i64((v.kind == K_DECIMAL ? whole_part(m, v) : v).o->bytes)),
                        kind);
}

/* The greater of two if sign is 1, the less if it is -1. */
static struct value extreme(struct machine *m, const struct value *v, int sign)
{
    if ((v[0].kind == K_FLOAT || v[0].kind == K_DOUBLE) && (isnan(v[0].d) || isnan(v[1].d)))
        return v[!isnan(v[0].d)];
    return v[java_compare(m, v[0], v[1]) * sign < 0];
}

static int64_t floored(struct machine *m, const struct value *v, bool rest)
{
    int64_t x = v[0].i, y = v[1].i;
    if (y == 0)
        java_throw(m, "java.lang.ArithmeticException: / by zero");
    if (y == -1)
        return rest ? 0 : (int64_t) - (uint64_t)x;
    bool below = x % y && (x < 0) != (y < 0);
    return rest ? x % y + (below ? y : 0) : x / y - below;
}

static struct value uuid_of(struct machine *m, int64_t high, int64_t low)
{
    uint8_t *p = java_alloc(m, 16, 1);
    store_be64(p, (uint64_t)high);
    store_be64(p + 8, (uint64_t)low);
    return java_of_bytes(m, K_UUID, bytes_of(p, 16));
}

static struct value ticks_of(struct machine *m, struct value uuid)
{
    if (uuid.o->bytes.p[6] >> 4 != 1)
        java_throw(m, "java.lang.UnsupportedOperationException: Not a time-based UUID");
    return LONG(uuid_ticks(uuid.o->bytes));
}

/* --- Collections ------------------------------------------------------------------------------ */

/* What Java has as a view is a copy here, so a change of it would be lost. */
static struct object *changed(struct machine *m, struct value v)
{
    if (v.o->read_only)
        java_throw(m, "a change through a view of a collection is not known");
    return v.o;
}

static struct value exchange(struct machine *m, struct value in, int64_t at, struct value v)
{
    struct value old = changed(m, in)->items[at];
    in.o->items[at] = v;
    return old;
}

/* Adds an element, or the key of an entry, and returns where. */
static uint32_t place(struct machine *m, struct value in, struct value key)
{
    struct object *o = changed(m, in);
    uint32_t width = in.kind == K_MAP ? 2 : 1, at = o->count;
    while (o->order == ORDER_SORTED && at && java_compare(m, key, o->items[at - width]) < 0)
        at -= width;
    java_insert(m, o, at, key);
    if (o->order == ORDER_HASH && (o->count + width - 1) / width > o->buckets * 3 / 4)
        o->buckets *= 2;
    return at;
}

static bool add(struct machine *m, struct value to, struct value v)
{
    bool is_new = to.kind == K_LIST || java_find(m, to, v) < 0;
    if (is_new)
        place(m, to, v);
    return is_new;
}

static struct value put(struct machine *m, struct value map, struct value key, struct value v)
{
    int64_t at = java_find(m, map, key);
    if (at >= 0)
        return exchange(m, map, at + 1, v);
    java_insert(m, map.o, place(m, map, key) + 1, v);
    return whole(K_NULL, 0);
}

static struct value get(struct machine *m, struct value map, struct value key,
                        struct value otherwise)
{
    int64_t at = java_find(m, map, key);
    return at < 0 ? otherwise : map.o->items[at + 1];
}

static bool add_all(struct machine *m, struct value to, struct value all)
{
    uint32_t before = to.o->count;
    java_arrange(m, all);
    for (uint32_t i = 0, count = all.o->count; i < count; i += all.kind == K_MAP ? 2 : 1)
        if (all.kind == K_MAP)
            put(m, to, all.o->items[i], all.o->items[i + 1]);
        else
            add(m, to, all.o->items[i]);
    return to.o->count != before;
}

/* A new one, with the items of `from` if that has any. */
static struct value collection(struct machine *m, enum kind kind, enum order order,
                               struct value from)
{
    struct value v = java_new(m, kind);
    bool copies = from.kind >= K_LIST && from.kind <= K_MAP;
    uint32_t count = !copies ? 0 : from.o->count / (kind == K_MAP ? 2 : 1);
    v.o->order = order;
    for (v.o->buckets = kind == K_MAP && count ? 1 : 16; v.o->buckets < count * 4 / 3 + 1;)
        v.o->buckets *= 2;
    if (copies)
        add_all(m, v, from);
    return v;
}

/* Returns what was there; K_VOID if at is -1. */
static struct value remove_at(struct machine *m, struct value in, int64_t at)
{
    struct object *o = changed(m, in);
    if (at < 0)
        return whole(K_VOID, 0);
    struct value old = o->items[at];
    java_spend(m, (uint64_t)(o->count - at) / 8);
    memmove(o->items + at, o->items + at + 1, (size_t)(--o->count - at) * sizeof old);
    return old;
}

static struct value remove_key(struct machine *m, struct value map, struct value key)
{
    int64_t at = java_find(m, map, key);
    return remove_at(m, map, at).kind == K_VOID ? whole(K_NULL, 0) : remove_at(m, map, at);
}

static bool contains_all(struct machine *m, struct value in, struct value all)
{
    for (uint32_t i = 0; i < all.o->count; i++)
        if (java_find(m, in, all.o->items[i]) < 0)
            return false;
    return true;
}

/* Keeps the elements that `other` has, or those that it has not. */
static bool sift(struct machine *m, struct value in, struct value other, bool keeps_found)
{
    uint32_t before = in.o->count;
    java_spend(m, before);
    for (uint32_t i = before; i-- > 0;)
        if ((java_find(m, other, in.o->items[i]) >= 0) != keeps_found)
            remove_at(m, in, i);
    return in.o->count != before;
}

static struct value list_of(struct machine *m, const struct value *v)
{
    struct value list = java_new(m, K_LIST);
    for (; v->kind != K_VOID; v++)
        add(m, list, *v);
    return list;
}

static struct value sublist(struct machine *m, struct value all, int64_t begin, int64_t end)
{
    struct value list = java_new(m, K_LIST);
    java_index(m, begin, java_index(m, end, all.o->count + 1) + 1);
    for (; begin < end; begin++)
        add(m, list, all.o->items[begin]);
    list.o->read_only = true;
    return list;
}

/* Keys, values or entries, by the letter of their type. */
static struct value view(struct machine *m, struct value map, char letter)
{
    struct value all = java_new(m, letter == 'w' ? K_LIST : K_SET);
    java_arrange(m, map);
    for (uint32_t i = 0; i < map.o->count; i += 2) {
        struct value item = map.o->items[i + (letter == 'w')];
        if (letter == 'e') {
            item = list_of(m, (struct value[]){item, map.o->items[i + 1], map, whole(K_VOID, 0)});
            item.kind = K_ENTRY;
        }
        java_insert(m, all.o, all.o->count, item);
    }
    all.o->read_only = true;
    all.o->map = map.o;
    return all;
}

/* The items of an iterator: the collection, its count, the next place, whether one may remove. */
enum { IT_ALL, IT_COUNT, IT_NEXT, IT_GAVE };

static struct value iterator(struct machine *m, struct value all)
{
    java_arrange(m, all);
    struct value it =
        list_of(m, (struct value[]){all, LONG(all.o->count), LONG(0), BOOL(0), whole(K_VOID, 0)});
    it.kind = K_ITERATOR;
    return it;
}

static bool has_next(const struct value *it)
{
    return it[IT_NEXT].i != it[IT_ALL].o->count;
}

static struct object *unchanged(struct machine *m, const struct value *it)
{
    struct object *all = it[IT_ALL].o;
    if (all->count != it[IT_COUNT].i || (all->map && all->map->count != 2 * all->count))
        java_throw(m, "java.util.ConcurrentModificationException");
    return all;
}

static struct value next_item(struct machine *m, struct value *it)
{
    struct object *all = unchanged(m, it);
    if (!has_next(it))
        java_throw(m, "java.util.NoSuchElementException");
    it[IT_GAVE].i = true;
    return all->items[it[IT_NEXT].i++];
}

/* Of a map's keys, values or entries it removes from the map too. */
static struct value remove_last(struct machine *m, struct value *it)
{
    if (!it[IT_GAVE].i)
        java_throw(m, "java.lang.IllegalStateException");
    struct object *all = unchanged(m, it);
    int64_t at = it[IT_NEXT].i - 1;
    for (int i = 0; all->map && i < 2; i++)
        remove_at(m, (struct value){.kind = K_MAP, .o = all->map}, 2 * at);
    all->read_only &= !all->map;
    struct value removed = remove_at(m, it[IT_ALL], at);
    all->read_only |= all->map != NULL;
    it[IT_NEXT].i--;
    it[IT_COUNT].i--;
    it[IT_GAVE].i = false;
    return removed;
}

static struct value message_of(struct machine *m, struct bytes exception)
{
    const uint8_t *at = memmem(exception.p, exception.n, ": ", 2);
    return at ? java_string(m, bytes_skip(exception, (size_t)(at - exception.p) + 2))
              : whole(K_NULL, 0);
}

static void merge_sort(struct machine *m, struct value *items, struct value *spare, uint32_t count)
{
    uint32_t half = count / 2;
    if (half == 0)
        return;
    merge_sort(m, items, spare, half);
    merge_sort(m, items + half, spare, count - half);
    memcpy(spare, items, half * sizeof *items);
    for (uint32_t left = 0, right = half, to = 0; left < half; to++)
        items[to] = right < count && java_compare(m, items[right], spare[left]) < 0 ? items[right++]
                                                                                    : spare[left++];
}

static struct value sort(struct machine *m, struct value v)
{
    merge_sort(m, changed(m, v)->items, java_alloc(m, v.o->count / 2, sizeof v), v.o->count);
    return v;
}

static struct value reverse(struct machine *m, struct value v)
{
    java_spend(m, v.o->count);
    for (uint32_t i = 0; i < v.o->count / 2; i++)
        v.o->items[i] = exchange(m, v, v.o->count - 1 - i, v.o->items[i]);
    return v;
}

static struct value extreme_of(struct machine *m, struct value all, int sign)
{
    if (all.o->count == 0)
        java_throw(m, "java.util.NoSuchElementException");
    struct value best = all.o->items[0];
    for (uint32_t i = 1; i < all.o->count; i++)
        best = java_compare(m, all.o->items[i], best) * sign > 0 ? all.o->items[i] : best;
    return best;
}

/* --- Tuples and UDTs -------------------------------------------------------------------------- */

/* Which of count things is meant by a position or a name. Names are read as CQL reads them. */
static uint32_t position_of(struct machine *m, struct value which, const struct bytes *names,
                            uint32_t count)
{
    if (which.kind == K_INT)
        return java_index(m, which.i, count);
    struct bytes name = java_utf8(m, TEXT(which));
    bool quoted = name.n > 1 && name.p[0] == '"';
    java_spend(m, count);
    for (int exact = 1; names && exact >= quoted; exact--)
        for (uint32_t i = 0; i < count; i++)
            if ((exact ? bytes_equal : bytes_equal_nocase)(
                    names[i], quoted ? bytes_of(name.p + 1, name.n - 2) : name))
                return i;
    java_throw(m, "java.lang.IllegalArgumentException: %.*s is not a field defined in this UDT",
               BYTES_FMT(name));
}

static inline uint32_t field_of(struct machine *m, const struct value *v)
{
    const struct type *t = v[0].o->type;
    return v[1].kind == K_INT ? java_index(m, v[1].i, t->params_count)
                              : position_of(m, v[1], t->field_names, t->params_count);
}

static inline uint32_t field_of_kind(struct machine *m, const struct value *v, enum kind kind)
{
    uint32_t i = field_of(m, v);
    if (java_kind_of(v[0].o->type->params[i]) != kind)
        java_throw(m, "CodecNotFoundException: the field is of the type %s",
                   type_text(v[0].o->type->params[i], m->heap));
    return i;
}

static struct value get_field(struct machine *m, const struct value *v, enum kind kind)
{
    uint32_t i = field_of_kind(m, v, kind);
    struct bytes b = v[0].o->fields[i];
    /* The counts and sums of aggregates, which come here for each row. */
    if ((kind == K_INT && b.n == 4) || (kind == K_LONG && b.n == 8))
        return whole(kind, kind == K_INT ? value_i32(b) : value_i64(b));
    struct value field = java_decode(m, v[0].o->type->params[i], b);
    if (field.kind != K_NULL)
        return field;
    return kind >= K_LIST ? java_new(m, kind) : kind <= K_DOUBLE ? whole(kind, 0) : field;
}

static struct value set_field(struct machine *m, const struct value *v, enum kind kind)
{
    uint32_t i = field_of_kind(m, v, kind);
    v[0].o->fields[i] = kind == K_INT    ? value_of_i32(m->heap, (int32_t)v[2].i)
                        : kind == K_LONG ? value_of_i64(m->heap, v[2].i)
                                         : java_encode(m, v[0].o->type->params[i], v[2], false);
    return v[0];
}

static const struct type *argument_type(struct machine *m, struct value which)
{
    const struct java_source *s = &m->program->source;
    return s->args[position_of(m, which, s->arg_names, s->args_count)];
}

/* A value of t whose fields are all null. */
static struct value blank(struct machine *m, const struct type *t, enum kind kind)
{
    if (java_kind_of(t) != kind)
        java_throw(m, "java.lang.IllegalStateException: %s is no %s", type_text(t, m->heap),
                   kind == K_UDT ? "UDT" : "tuple");
    return java_decode(m, t, bytes_of("\xff\xff\xff\xff", 4));
}

/* --- The table -------------------------------------------------------------------------------- */

#define JOINED(prefix, line) prefix##line
#define NAMED(prefix, line)  JOINED(prefix, line)
#define DEFINE(prefix, ...)                                                           \
    static struct value NAMED(prefix, __LINE__)(struct machine * m, struct value * v) \
    {                                                                                 \
        (void)m, (void)v;                                                             \
        return __VA_ARGS__;                                                           \
    }
#define STATIC(class, name, params, result, ...) DEFINE(run_, __VA_ARGS__)
#define METHOD(kind, name, params, result, ...)  DEFINE(run_, __VA_ARGS__)
#define FIELD(name, result, param, kind) \
    DEFINE(run_, get_field(m, v, kind)) DEFINE(set_, set_field(m, v, kind))
#include "cql/func/java/library.def"
#undef STATIC
#undef METHOD
#undef FIELD

const struct method java_methods[] = {
#define STATIC(class, name, params, result, ...) \
    {#class, K_VOID, name, params, result, NAMED(run_, __LINE__)},
#define METHOD(kind, name, params, result, ...) \
    {NULL, K_##kind, name, params, result, NAMED(run_, __LINE__)},
#define FIELD(name, result, param, kind)                             \
    {NULL, K_TUPLE, "get" name, "O", result, NAMED(run_, __LINE__)}, \
        {NULL, K_TUPLE, "set" name, "O" param, '=', NAMED(set_, __LINE__)},
#include "cql/func/java/library.def"
};
const size_t java_methods_count = sizeof java_methods / sizeof *java_methods;
