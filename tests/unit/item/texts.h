/* The tests write JSON with single quotes, and compare results and messages as C strings. */
#ifndef TESTS_UNIT_ITEM_TEXTS_H
#define TESTS_UNIT_ITEM_TEXTS_H

#include "cql/item/refusal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define COUNT(array) (sizeof(array) / sizeof *(array))
#define FORMAT(...)  ((const char *)arena_printf(&arena, __VA_ARGS__).p)

static struct arena arena;
static struct fail why;

static inline int setup(void **state)
{
    (void)state;
    arena_init(&arena, 0);
    why.arena = &arena;
    return 0;
}

static inline int teardown(void **state)
{
    (void)state;
    arena_free(&arena);
    return 0;
}

static inline char *replaced(struct bytes text, char from, char to)
{
    char *copy = arena_cstr(&arena, text);
    for (char *c = copy; *c; c++)
        *c = *c == from ? to : *c;
    return copy;
}

static inline struct bytes double_quoted(const char *text)
{
    return text ? bytes_str(replaced(bytes_str(text), '\'', '"')) : BYTES_NULL;
}

/* A null text is shown as "none". */
static inline const char *single_quoted(struct bytes text)
{
    return bytes_is_null(text) ? "none" : replaced(text, '"', '\'');
}

static inline const struct json *json_of(const char *text)
{
    const struct json *j;
    struct json_error error;
    if (!json_parse_strict(double_quoted(text), SIZE_MAX, &arena, &j, &error))
        fail_msg("not JSON: %s", text);
    return j;
}

/* The message of a ValidationException, or that of a SerializationException after "syntax: ". */
static inline const char *message_of(err_t err)
{
    assert_true(err == ERR_INVALID || err == ERR_SYNTAX);
    return FORMAT("%s%.*s", err == ERR_SYNTAX ? "syntax: " : "", BYTES_FMT(why.message));
}

static inline const char *repeated(const char *text, size_t times)
{
    struct buf out = buf_in(&arena);
    while (times--)
        buf_put_str(&out, text);
    return arena_cstr(&arena, buf_bytes(&out));
}

/* Checks rows of an input and the result that is expected, and reports all that differ. */
#define CHECK_ROWS(rows, function) check_rows(rows, COUNT(rows), function)
static inline void check_rows(const char *const (*rows)[2], size_t count,
                              const char *(*function)(const char *))
{
    size_t wrong = 0;
    for (size_t i = 0; i < count; i++) {
        const char *result = function(rows[i][0]);
        if (strcmp(result, rows[i][1]) != 0) {
            print_error("%.200s\n  gives %.400s\n    not %.400s\n", rows[i][0], result, rows[i][1]);
            wrong++;
        }
    }
    assert_int_equal(wrong, 0);
}

#endif
