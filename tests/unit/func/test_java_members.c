/* Calls every member of the Java library with extreme arguments, and on objects that other calls
 * have changed. A call must return or throw, within its steps. The objects that calls return become
 * the receivers and arguments of later calls, so the test needs no knowledge of a new class.
 *
 * SEED and ROUNDS in the environment choose another or a longer run. TRACE prints each body. */
/* Tiers: rest, and long with sanitizers. */
#include "cql/func/java/java.h"
#include "cql/types/value.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define COUNT(array) (sizeof(array) / sizeof *(array))

enum { STEPS_MAX = 300000, EXPRESSION_BYTES_MAX = 300, TYPES_MAX = 200, VALUES_MAX = 64 };

static const struct {
    const char *id, *name;
} classes[] = {
#define CLASS(id, name, kind) {#id, name},
#include "cql/func/java/library.def"
};

static const struct member {
    const char *class, *signature;
    bool is_static;
} members[] = {
#define STATIC(class, signature, ...) {#class, signature, true},
#define METHOD(class, signature, ...) {#class, signature, false},
#include "cql/func/java/library.def"
};

/* The values to begin with, separated by " | ". The names are variables of every body. */
static const char *const first_values[][2] = {
    {"boolean", "true | false"},
    {"byte", "(byte) 0 | (byte) 1 | (byte) -128 | (byte) 127"},
    {"short", "(short) 0 | (short) 1 | (short) -32768 | (short) 32767"},
    {"char", "'a' | '0' | '\\0' | '\\uD83D' | '\\uDE00' | '\\uFFFF' | '\\u00DF'"},
    {"int",
     "0 | 0 | 0 | 1 | 1 | 1 | 2 | 2 | 3 | 5 | 10 | 12 | 31 | 37 | 64 | -1 | -2 | 2024 | 65536 | "
     "0x110000 | 999999999 | -999999999 | 2147483646 | 2147483647 | -2147483648"},
    {"long", "0L | 1L | 2L | -1L | 86400L | 1700000000000L | 31556889864403199L | "
             "-31557014167219200L | 365241780471L | 4294967296L | 9223372036854775807L | "
             "-9223372036854775807L | -9223372036854775808L"},
    {"float", "0f | -0f | 1.5f | Float.NaN | Float.MAX_VALUE | Float.MIN_VALUE | -1f / 0"},
    {"double", "0d | -0d | 0.5 | -2.5 | 1e19 | Double.NaN | Double.MAX_VALUE | Double.MIN_VALUE | "
               "1d / 0 | -1d / 0"},
    {"String",
     "\"\" | \"a\" | \"a\" | \"a,b c\" | \"\\uD83D\" | \"\\uD83D\\uDE00\\u00DF\\u0130\" | "
     "\"\\0\" | \"12\" | \"-1.50\" | \"1e999999999\" | \"1e-999999999\" | \"(a)|(?<n>b*)\" | "
     "\"$2${n}\\\\\" | \"%s %5d %.3f\" | \"#,##0.00\" | \"UTC\" | \"UTF-8\" | \"+18:00\" | "
     "\"yyyy-MM-dd\" | \"EEEE MMM G w D hh:mm:ss.SSS a XXX\" | \"2024-02-29\" | \"23:59:59\" | "
     "\"2024-02-29T23:59:59\" | \"2024-02-29T23:59:59Z\" | \"HALF_UP\" | \"MAY\" | \"YWJj\" | "
     "\"00000000-0000-1000-8000-000000000000\" | \"tuple<int>\" | \"a\".repeat(3000)"},
    {"byte[]", "new byte[0] | new byte[]{-1, 0, 127} | new byte[16]"},
    {"char[]", "new char[0] | new char[]{'b', '\\uD83D', 'a'}"},
    {"int[]", "new int[0] | new int[]{3, -1, 2}"},
    {"double[]", "new double[]{Double.NaN, -0d, 0}"},
    {"Object[]", "new Object[0] | new Object[]{1, null, \"a\"}"},
    {"Class", "String.class | Integer.class | Object.class"},
    {"Exception", "caught"},
    {"List", "list"},
    {"Set", "set"},
    {"Map", "map"},
    {"TupleValue", "tuple"},
    {"UDTValue", "udt"},
    {"InetAddress", "address"},
    {"CqlDate", "day"},
    {"CqlDuration", "duration"},
    {"UDFContext", "udfContext"},
};

/* A type of Java, and expressions of exactly that type. */
struct java_type {
    const char *id;   /* as the signatures have it, without type arguments */
    const char *name; /* as a body can write it */
    const char *values[VALUES_MAX];
    uint32_t count, first_count;
    int8_t takes
        [TYPES_MAX]; /* whether that type can be assigned to this one: 1, -1, or 0 if unknown */
};

static struct arena lasting, passing; /* the latter for one body */
static struct prng random_numbers;
static struct java_type types[TYPES_MAX];
static uint32_t types_count;
static struct java_source source;
static const struct bytes *arguments;

static uint32_t below(size_t n)
{
    return (uint32_t)prng_below(&random_numbers, n);
}

/* --- Running a body --------------------------------------------------------------------------- */

static void declare_function(void)
{
    struct arena *a = &lasting;
    const struct type *number = type_native(TYPE_INT), *text = type_native(TYPE_TEXT),
                      *list = type_list(a, number, true),
                      *fields[] = {text, number, list, type_native(TYPE_DECIMAL)};
    const struct bytes field_names[] = {bytes_str("a"), bytes_str("b"), bytes_str("c"),
                                        bytes_str("d")};
    const struct {
        const char *name, *json;
        const struct type *type;
    } all[] = {
        {"tuple", "[\"t\", 1, [2], null]", type_tuple(a, fields, 4)},
        {"udt", "{\"a\": \"t\", \"c\": [2], \"d\": 1.5}",
         type_udt(a, bytes_str("k"), bytes_str("a"), field_names, fields, 4, true)},
        {"list", "[3, 1, 2]", list},
        {"set", "[\"a\", \"b\"]", type_set(a, text, true)},
        {"map", "{\"a\": 1, \"b\": 2}", type_map(a, text, number, true)},
        {"address", "\"::1\"", type_native(TYPE_INET)},
        {"day", "\"2024-02-29\"", type_native(TYPE_DATE)},
        {"duration", "\"1mo2d3s\"", type_native(TYPE_DURATION)},
    };
    static struct bytes names[COUNT(all)], values[COUNT(all)];
    static const struct type *args[COUNT(all)];
    for (size_t i = 0; i < COUNT(all); i++) {
        names[i] = bytes_str(all[i].name);
        args[i] = all[i].type;
        assert_int_equal(type_from_json(args[i], bytes_str(all[i].json), a, &values[i], NULL), OK);
    }
    source = (struct java_source){.arg_names = names,
                                  .args = args,
                                  .args_count = COUNT(all),
                                  .returns = text,
                                  .called_on_null_input = true};
    arguments = values;
}

static struct java_compiled compile(struct bytes body)
{
    if (getenv("TRACE"))
        fprintf(stderr, "%.*s\n", BYTES_FMT(body));
    source.body = arena_printf(
        &passing, "try { throw new Exception(\"a\"); } catch (Exception caught) { %.*s }",
        BYTES_FMT(body));
    return java_compile(&source, &passing);
}

enum outcome { REFUSED, THREW, RETURNED };

static enum outcome run(struct bytes body)
{
    struct java_compiled compiled = compile(body);
    if (compiled.program == NULL)
        return REFUSED;
    uint64_t steps = 0;
    struct bytes result;
    struct java_call call = {.args = arguments,
                             .env = &(struct func_env){.random = &random_numbers},
                             .steps = &steps,
                             .steps_max = STEPS_MAX,
                             .heap = &passing};
    err_t err = java_run(compiled.program, &call, &result, &(struct fail){.arena = &passing});
    if (steps > STEPS_MAX || (err == OK ? type_validate(source.returns, result, NULL) != OK
                                        : err != ERR_FUNCTION_FAILURE))
        fail_msg("%.*s", BYTES_FMT(body));
    return err == OK ? RETURNED : THREW;
}

/* --- Types and their values ------------------------------------------------------------------- */

static struct java_type *type_named(struct bytes id)
{
    for (uint32_t i = 0; i < types_count; i++)
        if (bytes_equal_str(id, types[i].id))
            return &types[i];
    assert_true(types_count < TYPES_MAX);
    struct java_type *t = &types[types_count++];
    t->id = t->name = arena_cstr(&lasting, id);
    for (size_t i = 0; i < COUNT(classes); i++)
        if (bytes_equal_str(id, classes[i].id))
            t->name = classes[i].name;
    return t;
}

static bool is_primitive(const struct java_type *t)
{
    return t->id[0] >= 'a' && !strchr(t->id, '[');
}

/* The type that begins at `text` in a signature. A type variable is Object. */
static struct java_type *type_at(const char *text)
{
    struct bytes id = bytes_of(text, strcspn(text, " <,?.)"));
    if (id.n == 1 || text[1] == '[')
        id = bytes_str(text[0] == 'P' ? (id.n == 1  ? "int"
                                         : below(2) ? "int[]"
                                                    : "double[]")
                       : id.n == 1    ? "Object"
                                      : "Object[]");
    return type_named(id);
}

static bool takes(struct java_type *to, const struct java_type *from)
{
    int8_t *known = &to->takes[from - types];
    if (*known == 0 && to != from && !is_primitive(to)) {
        bool is_array = strcmp(to->id, "Array") == 0;
        struct java_compiled c = compile(arena_printf(&passing, "%s x = %s; %s y = x; return null;",
                                                      from->name, from->values[0], to->name));
        *known = (is_array ? strchr(from->id, '[') != NULL : c.program && !c.error.p) ? 1 : -1;
    }
    return to == from || *known > 0;
}

/* A type with values that can be assigned to `wanted`, or NULL if there is none yet. */
static struct java_type *some_type_for(struct java_type *wanted)
{
    struct java_type *found = NULL;
    for (uint32_t i = 0, seen = 0; i < types_count; i++)
        if (types[i].count && takes(wanted, &types[i]) && below(++seen) == 0)
            found = &types[i];
    return found;
}

static const char *some_value(const struct java_type *t)
{
    return t ? t->values[below(t->count)] : "null";
}

static void keep_value(struct java_type *t, struct bytes expression)
{
    uint32_t at =
        t->count < VALUES_MAX ? t->count++ : t->first_count + below(VALUES_MAX - t->first_count);
    t->values[at] = arena_cstr(&lasting, expression);
}

static void keep_first_values(void)
{
    for (size_t i = 0; i < COUNT(first_values); i++) {
        struct java_type *t = type_named(bytes_str(first_values[i][0]));
        const char *text = first_values[i][1];
        for (const char *end; (end = strstr(text, " | ")); text = end + 3)
            keep_value(t, bytes_of(text, (size_t)(end - text)));
        keep_value(t, bytes_str(text));
        t->first_count = t->count;
    }
}

/* --- Calls ------------------------------------------------------------------------------------ */

/* `self` is the type of the variable r, which may then be passed to its own method. */
static void put_argument(struct java_type *wanted, const struct java_type *self, struct buf *out)
{
    if (self && below(6) == 0 && takes(wanted, self))
        buf_put_str(out, "r");
    else if (!is_primitive(wanted) && below(20) == 0)
        buf_printf(out, "(%s) null", wanted->name);
    else if (strcmp(wanted->id, "Object") == 0 && below(2)) /* so that keys meet again */
        buf_put_str(out, some_value(type_named(bytes_str(below(2) ? "int" : "String"))));
    else
        buf_put_str(out, some_value(some_type_for(wanted)));
}

/* Where the parameter after the one at `text` begins, or the closing parenthesis. */
static const char *next_parameter(const char *text)
{
    for (int depth = 0; *text != ')'; text++) {
        depth += (*text == '<') - (*text == '>');
        if (*text == ',' && depth == 0)
            return text + 2;
    }
    return text;
}

static struct bytes call_of(const struct member *m, const char *receiver,
                            const struct java_type *self)
{
    const char *end = m->signature + strcspn(m->signature, "("), *name = end,
               *class = type_named(bytes_str(m->class))->name;
    while (name[-1] != ' ')
        name--;
    struct buf out = buf_in(&passing);
    if (strncmp(name, "new(", 4) == 0)
        buf_printf(&out, "new %s", class);
    else
        buf_printf(&out, "%s.%.*s", m->is_static ? class : receiver, (int)(end - name), name);
    if (*end == 0)
        return buf_bytes(&out);
    buf_u8(&out, '(');
    uint32_t count = 0;
    for (const char *p = end + 1; *p != ')'; p = next_parameter(p))
        for (uint32_t n = p[strcspn(p, ",.)")] == '.' ? below(4) : 1; n > 0; n--) {
            buf_put_str(&out, count++ ? ", " : "");
            put_argument(type_at(p), self, &out);
        }
    buf_u8(&out, ')');
    return buf_bytes(&out);
}

/* Appends a few calls of methods of r, which may change it. */
static void put_other_calls(const struct java_type *self, struct buf *out)
{
    for (uint32_t left = below(5), tries = 400; left > 0 && tries > 0; tries--) {
        const struct member *m = &members[below(COUNT(members))];
        if (m->is_static || !strchr(m->signature, '(') ||
            !takes(type_named(bytes_str(m->class)), self))
            continue;
        struct bytes call = call_of(m, "r", self);
        buf_printf(out, "try { %.*s; } catch (Exception e) {} ", BYTES_FMT(call));
        left--;
    }
}

/* Keeps what the member returns for a new set of arguments. */
static void keep_result(const struct member *m, struct java_type *self)
{
    struct java_type *t = strncmp(m->signature, "This ", 5) == 0 ? self : type_at(m->signature);
    if (is_primitive(t) || strcmp(t->id, "Object") == 0)
        return;
    struct bytes receiver = arena_printf(&passing, "(%s)", some_value(self)),
                 call = call_of(m, (const char *)receiver.p, NULL),
                 value = arena_printf(&passing, "((%s) %.*s)", t->name, BYTES_FMT(call));
    if (value.n <= EXPRESSION_BYTES_MAX &&
        run(arena_printf(&passing, "return \"\" + %.*s.hashCode();", BYTES_FMT(value))) == RETURNED)
        keep_value(t, value);
}

/* False if there is no receiver yet, or if the arguments do not fit together. */
static bool try_member(const struct member *m)
{
    struct java_type *self = m->is_static ? NULL : some_type_for(type_named(bytes_str(m->class)));
    if (!m->is_static && (self == NULL || is_primitive(self)))
        return false;
    struct buf body = buf_in(&passing);
    if (self) {
        buf_printf(&body, "%s r = %s; ", self->name, some_value(self));
        put_other_calls(self, &body);
    }
    struct bytes call = call_of(m, "r", self);
    if (strncmp(m->signature, "void ", 5) == 0)
        buf_printf(&body, "%.*s; return \"\"", BYTES_FMT(call));
    else
        buf_printf(&body, "return \"\" + %.*s", BYTES_FMT(call));
    buf_put_str(&body, self ? " + r;" : ";");
    enum outcome outcome = run(buf_bytes(&body));
    keep_result(m, self);
    return outcome != REFUSED;
}

static unsigned long setting(const char *name, unsigned long usual)
{
    const char *text = getenv(name);
    return text ? strtoul(text, NULL, 10) : usual;
}

static void every_member_takes_extreme_arguments(void **state)
{
    (void)state;
    static bool has_run[COUNT(members)];
    /* In the last rounds, only the members for which no arguments have fitted yet. */
    for (unsigned long round = 0, rounds = setting("ROUNDS", 10); round < rounds + 100; round++)
        for (size_t i = 0; i < COUNT(members); i++) {
            if (round < rounds || !has_run[i])
                has_run[i] |= try_member(&members[i]);
            arena_reset(&passing);
        }
    size_t missed = 0;
    for (size_t i = 0; i < COUNT(members); i++)
        if (!has_run[i]) {
            print_error("never called: %s: %s\n", members[i].class, members[i].signature);
            missed++;
        }
    assert_int_equal(missed, 0);
}

/* Some classes have no instances, or are not meant to be named at all. */
static void every_class_can_stand_wherever_a_type_can(void **state)
{
    (void)state;
    static const char *const uses[] = {
        "@ x = null; return \"\" + x + x.hashCode();",
        "@[] x = new @[2]; return \"\" + x[0] + x.clone().length;",
        "@[][] x = {{null}}; for (@ y : x[0]) return \"\" + y; return null;",
        "Object x = list; return \"\" + (x instanceof @) + (@) x;",
        "for (Object x : (@) null) return \"\" + x; return null;",
        "java.util.List<@> x = new java.util.ArrayList<@>(); x.add(null); return \"\" + x.get(0);",
        "return \"\" + new @() + @.class + tuple.get(0, @.class);",
        "@ x = null; return \"\" + x[0] + x.length;",
        "@ x = null; switch (x) { default: x++; } return \"\" + -x;",
        "try { throw (@) null; } catch (@ e) { return \"\" + e; }",
    };
    for (size_t i = 0; i < 2 * COUNT(classes); i++) {
        const char *name = classes[i / 2].name;
        for (const char *p = name; i % 2 && *p; p++) /* the last word alone */
            name = *p == '.' || *p == ' ' ? p + 1 : name;
        for (size_t k = 0; k < COUNT(uses); k++) {
            struct buf body = buf_in(&passing);
            for (const char *p = uses[k]; *p; p++)
                buf_put_bytes(&body, *p == '@' ? bytes_str(name) : bytes_of(p, 1));
            run(buf_bytes(&body));
            arena_reset(&passing);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_member_takes_extreme_arguments),
                                       cmocka_unit_test(every_class_can_stand_wherever_a_type_can)};
    arena_init(&lasting, 0);
    arena_init(&passing, 0);
    prng_init(&random_numbers, setting("SEED", 1));
    declare_function();
    keep_first_values();
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_free(&lasting);
    arena_free(&passing);
    return failed;
}
