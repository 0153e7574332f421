/* For targets that pass their input to fixed Java bodies. The first byte of an input is the int
 * argument n, and its lines are the strings a, b and c. */
#ifndef TESTS_FUZZ_JAVA_TEXTS_H
#define TESTS_FUZZ_JAVA_TEXTS_H

#include "cql/func/java/java.h"
#include "cql/types/value.h"

enum { TEXTS_ARGS = 4, TEXTS_STEPS_MAX = 100000 };

/* The program lives as long as the process. */
static inline const struct java_program *texts_compile(const char *body, const struct zones *zones)
{
    static struct arena a;
    static struct bytes names[TEXTS_ARGS];
    static const struct type *types[TEXTS_ARGS];
    if (types[0] == NULL)
        arena_init(&a, 0);
    for (size_t i = 0; i < TEXTS_ARGS; i++) {
        names[i] = bytes_of(&"nabc"[i], 1);
        types[i] = type_native(i ? TYPE_TEXT : TYPE_INT);
    }
    struct java_source source = {bytes_str(body), names, types, TEXTS_ARGS, types[1], false, zones};
    const struct java_program *program = java_compile(&source, &a).program;
    ensure(program != NULL);
    return program;
}

/* Returns false if a node would refuse the arguments. */
static inline bool texts_split(struct bytes in, struct arena *a, struct bytes *args)
{
    if (in.n == 0 || type_validate(type_native(TYPE_TEXT), bytes_skip(in, 1), NULL) != OK)
        return false;
    args[0] = arena_dup(a, bytes_of((uint8_t[]){0, 0, 0, in.p[0]}, 4));
    in = bytes_skip(in, 1);
    for (size_t i = 1; i < TEXTS_ARGS; i++) {
        const uint8_t *end = i + 1 < TEXTS_ARGS ? memchr(in.p, '\n', in.n) : NULL;
        args[i] = arena_dup(a, bytes_of(in.p, end ? (size_t)(end - in.p) : in.n));
        in = bytes_skip(in, args[i].n + (end != NULL));
    }
    return true;
}

/* The call must end within its steps, with valid text or an exception. */
static inline void texts_run(const struct java_program *program, const struct bytes *args,
                             struct arena *a)
{
    uint64_t steps = 0;
    struct bytes result;
    struct java_call call = {.args = args,
                             .env = &(struct func_env){.random = NULL},
                             .steps = &steps,
                             .steps_max = TEXTS_STEPS_MAX,
                             .heap = a};
    err_t err = java_run(program, &call, &result, &(struct fail){.arena = a});
    ensure(err == OK ? type_validate(type_native(TYPE_TEXT), result, NULL) == OK
                     : err == ERR_FUNCTION_FAILURE);
    ensure(steps <= TEXTS_STEPS_MAX);
}

#endif
