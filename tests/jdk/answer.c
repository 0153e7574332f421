/* Runs the cases of compare.py in the interpreter; Answer.java does the same in the JDK.
 *
 *     jdk_answer SECONDS_SINCE_1970 BODY_FILE... < cases
 *
 * A case is a line: the index of a body, and its four text arguments in hexadecimal, separated by
 * commas. Each answer is a line too: the result in hexadecimal, or "!" and the text of an error. */
#include "cql/func/java/java.h"
#include "server/run/zone_files.h"

#include <stdio.h>
#include <stdlib.h>

enum { ARGS_COUNT = 4, STEPS_MAX = 100000000 };

static const struct java_program *compile(const char *path, const struct zones *zones,
                                          struct arena *a)
{
    static struct bytes names[ARGS_COUNT];
    static const struct type *types[ARGS_COUNT];
    for (size_t i = 0; i < ARGS_COUNT; i++) {
        names[i] = bytes_of(&"abcd"[i], 1);
        types[i] = type_native(TYPE_TEXT);
    }
    FILE *file = fopen(path, "r");
    ensure(file);
    char *text = arena_array(a, char, JAVA_BODY_BYTES_MAX);
    struct bytes body = bytes_of(text, fread(text, 1, JAVA_BODY_BYTES_MAX, file));
    fclose(file);
    struct java_compiled c = java_compile(
        &(struct java_source){body, names, types, ARGS_COUNT, types[0], true, zones}, a);
    if (c.program == NULL || c.error.n) {
        fprintf(stderr, "%s: %.*s\n", path, BYTES_FMT(c.error.n ? c.error : c.obstacle));
        exit(1);
    }
    return c.program;
}

/* Decodes the argument behind the comma at *at in place. */
static struct bytes take_argument(char **at)
{
    char *begin = ++*at, *out = begin;
    for (; **at != ',' && **at != '\n'; *at += 2)
        *out++ = (char)strtol((char[]){(*at)[0], (*at)[1], 0}, NULL, 16);
    return bytes_of(begin, (size_t)(out - begin));
}

static void answer(const struct java_program *program, int64_t now_s, char *at)
{
    struct arena a;
    arena_init(&a, 0);
    struct bytes args[ARGS_COUNT], result;
    for (size_t i = 0; i < ARGS_COUNT; i++)
        args[i] = take_argument(&at);
    struct fail fail = {.arena = &a};
    struct java_call call = {.args = args,
                             .env = &(struct func_env){.now = {now_s * 1000000}},
                             .steps = &(uint64_t){0},
                             .steps_max = STEPS_MAX,
                             .heap = &a};
    if (java_run(program, &call, &result, &fail) == OK) {
        for (size_t i = 0; i < result.n; i++)
            printf("%02x", result.p[i]);
    } else {
        putchar('!');
        for (size_t i = 0; i < fail.message.n; i++)
            putchar(fail.message.p[i] < ' ' ? ' ' : fail.message.p[i]);
    }
    putchar('\n');
    arena_free(&a);
}

int main(int argc, char **argv)
{
    static const struct zones *zones;
    ensure(zone_files_of_machine(&zones, NULL) == OK);
    struct arena a;
    arena_init(&a, 0);
    const struct java_program **programs =
        arena_array(&a, const struct java_program *, (size_t)argc);
    for (int i = 2; i < argc; i++)
        programs[i - 2] = compile(argv[i], zones, &a);
    static char line[1 << 16];
    for (char *at; fgets(line, sizeof line, stdin);) {
        long body = strtol(line, &at, 10);
        ensure(body >= 0 && body < argc - 2);
        answer(programs[body], strtoll(argv[1], NULL, 10), at);
    }
    arena_free(&a);
    return 0;
}
