/* Checks requests against the shapes of shapes.def. See shapes.h.
 *
 * A wrong JSON type ends the check at once. Violated constraints are collected, and reported
 * together. A valid request allocates nothing. Recursion follows the shapes, which have no
 * cycle. */
#include "server/dynamodb/shapes.h"

#include "cql/base/ascii.h"
#include "cql/item/refusal.h"
#include "cql/item/value.h"
#include "cql/types/ops.h"

#define UNLIMITED    INT64_MAX
#define NAME_PATTERN "Member must satisfy regular expression pattern: [a-zA-Z0-9_.-]+"
#define AT_LEAST     "Member must have %s greater than or equal to %lld"
#define AT_MOST      "Member must have %s less than or equal to %lld"

enum { VIOLATIONS_MAX = 10, MEMBERS_MAX = 24, ARN_LENGTH_MAX = 1024 };

enum form { FORM_ANY, FORM_NAME, FORM_NAME_OR_ARN };
enum presence { PRESENCE_MAY, PRESENCE_MUST, PRESENCE_FIRST };

struct member {
    const char *name;
    size_t name_bytes;
    const struct shape *shape;
    enum presence presence;
};

struct shape {
    enum item_expected type;
    const char *java_class;
    int64_t min, max; /* of a number's value, or of the length of a string, a list or a map */
    enum form form;
    const char *values;                /* of an enumeration */
    const struct shape *key, *element; /* of a map, and of a list or a map */
    const struct member *members;
    size_t members_count;
};

/* --- The tables ------------------------------------------------------------------------------- */

/* Stands for what cql/item checks, and for what nothing reads. */
static const struct shape unchecked;

#define MEMBER(name, shape, presence) {name, sizeof name - 1, &shape, PRESENCE_##presence}
#define MAY(name, shape)              MEMBER(#name, shape, MAY)
#define MUST(name, shape)             MEMBER(#name, shape, MUST)
#define FIRST(name, shape)            MEMBER(#name, shape, FIRST)
#define NO_MEMBERS                    MEMBER("", unchecked, MAY)

#define SCALAR(id, kind)            NUMBER(id, kind, INT64_MIN, UNLIMITED)
#define NUMBER(id, kind, low, high) SHAPE(id, ITEM_EXPECT_##kind, .min = low, .max = high)
#define TEXT(id, how, low, high) \
    SHAPE(id, ITEM_EXPECT_STRING, .form = FORM_##how, .min = low, .max = high)
#define ENUM(id, list)          SHAPE(id, ITEM_EXPECT_STRING, .values = list)
#define LIST(id, of, low, high) SHAPE(id, ITEM_EXPECT_LIST, .element = &of, .min = low, .max = high)
#define MAP(id, class, from, to, low, high)                                                   \
    SHAPE(id, ITEM_EXPECT_MAP, .java_class = class, .key = &from, .element = &to, .min = low, \
          .max = high)

#define SHAPE(id, ...) static const struct shape id = {.type = __VA_ARGS__};
#define STRUCTURE(id, ...)                                                           \
    static const struct member id##_members[] = {__VA_ARGS__};                       \
    _Static_assert(sizeof id##_members <= MEMBERS_MAX * sizeof(struct member), #id); \
    SHAPE(id, ITEM_EXPECT_STRUCTURE, .java_class = #id, .members = id##_members,     \
          .members_count = sizeof id##_members / sizeof(struct member))
#define OPERATION STRUCTURE
#include "server/dynamodb/shapes.def"
#undef SHAPE
#undef STRUCTURE
#undef OPERATION

static const struct shape *const operations[] = {
#define SHAPE(...)
#define STRUCTURE(...)
#define OPERATION(id, ...) &id,
#include "server/dynamodb/shapes.def"
};

const struct shape *shape_of_operation(const char *operation)
{
    for (size_t i = 0; i < sizeof operations / sizeof *operations; i++)
        if (strcmp(operations[i]->java_class, operation) == 0)
            return operations[i];
    return NULL;
}

/* --- Violations ------------------------------------------------------------------------------- */

/* Where a value is: in a member of a structure, under a key of a map, or in a list. */
struct place {
    const struct place *parent;
    const char *member;
    struct bytes key;
    size_t number; /* counted from 1 */
};

struct checker {
    struct fail *fail;
    struct buf violations;
    unsigned violations_count;
};

static void put_place(struct buf *out, const struct place *at)
{
    if (at->parent) {
        put_place(out, at->parent);
        buf_u8(out, '.');
    }
    if (at->member)
        buf_printf(out, "%c%s", ascii_lower((uint8_t)at->member[0]), at->member + 1);
    else if (at->number)
        buf_printf(out, "%zu.member", at->number);
    else
        buf_printf(out, "%.*s.member", ITEM_SHOWN(at->key));
}

/* The content of lists and maps is left out. */
static void put_value(struct buf *out, const struct json *j)
{
    if (j == NULL || j->kind == JSON_NULL)
        buf_put_str(out, "null");
    else if (j->kind == JSON_LIST)
        buf_put_str(out, j->count ? "'[...]'" : "'[]'");
    else if (j->kind == JSON_MAP)
        buf_put_str(out, j->count ? "'{...}'" : "'{}'");
    else
        buf_printf(out, "'%.*s'", ITEM_SHOWN(j->text));
}

__attribute__((format(printf, 4, 5))) static void
violate(struct checker *c, const struct json *j, const struct place *at, const char *format, ...)
{
    if (c->violations_count == VIOLATIONS_MAX)
        return;
    char constraint[256];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(constraint, sizeof constraint, format, arguments);
    va_end(arguments);
    buf_put_str(&c->violations, c->violations_count++ ? "; Value " : "Value ");
    put_value(&c->violations, j);
    buf_put_str(&c->violations, " at '");
    put_place(&c->violations, at);
    buf_printf(&c->violations, "' failed to satisfy constraint: %s", constraint);
}

/* `measure` is "length" or "value". */
static void check_range(struct checker *c, const struct json *j, const struct place *at,
                        const char *measure, int64_t x, const struct shape *s)
{
    if (x < s->min)
        violate(c, j, at, AT_LEAST, measure, (long long)s->min);
    if (x > s->max)
        violate(c, j, at, AT_MOST, measure, (long long)s->max);
}

/* --- Strings ---------------------------------------------------------------------------------- */

static bool is_name(struct bytes text)
{
    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.p[i], lower = c | 0x20;
        if (!(lower >= 'a' && lower <= 'z') && !(c >= '0' && c <= '9') && c != '_' && c != '.' &&
            c != '-')
            return false;
    }
    return text.n > 0;
}

static bool is_arn(struct bytes text)
{
    return bytes_starts_with(text, bytes_str("arn:"));
}

static bool is_listed(struct bytes text, const char *values)
{
    for (const char *value = values;; value += strlen(", ")) {
        size_t n = strcspn(value, ",");
        if (bytes_equal(text, bytes_of(value, n)))
            return true;
        value += n;
        if (*value == '\0')
            return false;
    }
}

static void check_string(struct checker *c, const struct shape *s, const struct json *j,
                         const struct place *at)
{
    static const struct shape name_or_arn = {.min = 1, .max = ARN_LENGTH_MAX};
    if (s->values) {
        if (!is_listed(j->text, s->values))
            violate(c, j, at, "Member must satisfy enum value set: [%s]", s->values);
        return;
    }
    if (s->min == 0 && s->max == UNLIMITED)
        return;
    if (s->form == FORM_NAME_OR_ARN && (j->text.n == 0 || is_arn(j->text)))
        s = &name_or_arn;
    bool is_ascii = s->form != FORM_ANY && is_name(j->text);
    if (s->form != FORM_ANY && !is_ascii)
        violate(c, j, at, NAME_PATTERN);
    check_range(c, j, at, "length", (int64_t)(is_ascii ? j->text.n : utf8_utf16_length(j->text)),
                s);
}

/* --- Lists, maps and structures --------------------------------------------------------------- */

static err_t check(struct checker *c, const struct shape *s, const struct json *j,
                   const struct place *at);

static bool is_within(size_t length, const struct shape *s)
{
    return (int64_t)length >= s->min && (int64_t)length <= s->max;
}

static err_t check_elements(struct checker *c, const struct shape *s, const struct json *list,
                            const struct place *at)
{
    struct place inner = {.parent = at, .number = 1};
    for (const struct json *j = list->first; j && s->element != &unchecked; j = j->next) {
        TRY(check(c, s->element, j, &inner));
        inner.number++;
    }
    return OK;
}

/* DynamoDB reports a bad key, or a value that is a list of a wrong length, as a violation by the
 * map. The only keys that have constraints are tables. */
static err_t check_entries(struct checker *c, const struct shape *s, const struct json *map,
                           const struct place *at)
{
    bool has_bad_key = false, has_bad_list = false;
    for (const struct json *j = map->first; j && s->element != &unchecked; j = j->next) {
        struct place inner = {.parent = at, .key = json_key(j)};
        if (s->key != &unchecked)
            has_bad_key |= is_arn(inner.key)
                               ? inner.key.n > ARN_LENGTH_MAX
                               : !is_name(inner.key) || !is_within(inner.key.n, s->key);
        if (s->element->type == ITEM_EXPECT_LIST && j->kind == JSON_LIST) {
            has_bad_list |= !is_within(j->count, s->element);
            TRY(check_elements(c, s->element, j, &inner));
        } else {
            TRY(check(c, s->element, j, &inner));
        }
    }
    if (has_bad_key)
        violate(c, map, at,
                "Map keys must satisfy constraint: [" AT_MOST ", " AT_LEAST ", " NAME_PATTERN "]",
                "length", (long long)s->key->max, "length", (long long)s->key->min);
    if (has_bad_list)
        violate(c, map, at, "Map value must satisfy constraint: [" AT_MOST ", " AT_LEAST "]",
                "length", (long long)s->element->max, "length", (long long)s->element->min);
    return OK;
}

/* Of several members with one name the last counts, as for json_get(). */
static err_t check_members(struct checker *c, const struct shape *s, const struct json *object,
                           const struct place *at)
{
    const struct json *found[MEMBERS_MAX] = {0};
    for (const struct json *j = object->first; j; j = j->next)
        for (size_t i = 0; i < s->members_count; i++)
            if (bytes_equal(json_key(j), bytes_of(s->members[i].name, s->members[i].name_bytes)))
                found[i] = j->kind == JSON_NULL ? NULL : j;
    for (size_t i = 0; i < s->members_count; i++) {
        const struct member *m = &s->members[i];
        if (found[i] == NULL && m->presence == PRESENCE_FIRST)
            return fail_set(c->fail, ERR_INVALID,
                            "The parameter '%s' is required but was not present in the request",
                            m->name);
        if (found[i] || m->presence == PRESENCE_MUST)
            TRY(check(c, m->shape, found[i], &(struct place){.parent = at, .member = m->name}));
    }
    return OK;
}

/* j is NULL for a required member that is absent. */
static err_t check(struct checker *c, const struct shape *s, const struct json *j,
                   const struct place *at)
{
    if (s == &unchecked)
        return OK;
    if (j == NULL || j->kind == JSON_NULL) {
        violate(c, j, at, "Member must not be null");
        return OK;
    }
    TRY(item_expect(j, s->type, s->java_class, c->fail));
    int64_t x;
    switch (s->type) {
    case ITEM_EXPECT_STRING: check_string(c, s, j, at); return OK;
    case ITEM_EXPECT_INTEGER:
    case ITEM_EXPECT_LONG:
        ensure(integer_parse(j->text, INT64_MIN, INT64_MAX, &x));
        check_range(c, j, at, "value", x, s);
        return OK;
    case ITEM_EXPECT_LIST:
        check_range(c, j, at, "length", j->count, s);
        return check_elements(c, s, j, at);
    case ITEM_EXPECT_MAP:
        check_range(c, j, at, "length", j->count, s);
        return check_entries(c, s, j, at);
    case ITEM_EXPECT_STRUCTURE: return check_members(c, s, j, at);
    default: return OK;
    }
}

err_t shape_check(const struct shape *shape, const struct json *request, struct fail *fail)
{
    TRY(item_expect(request, ITEM_EXPECT_STRUCTURE, shape->java_class, fail));
    struct checker c = {.fail = fail};
    err_t err = check_members(&c, shape, request, NULL);
    if (err == OK && c.violations_count)
        err =
            fail_set(fail, ERR_INVALID, "%u validation error%s detected: %.*s", c.violations_count,
                     c.violations_count > 1 ? "s" : "", BYTES_FMT(buf_bytes(&c.violations)));
    buf_free(&c.violations);
    return err;
}
