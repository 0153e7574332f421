/* Runs user-defined functions (UDFs) written in Java, without a JVM: a body is compiled to a typed
 * tree, which is interpreted. A body can access only its arguments, and always terminates within
 * the limits below. The code is pure. A program is immutable, and any thread may run it. */
#ifndef CQL_FUNC_JAVA_JAVA_H
#define CQL_FUNC_JAVA_JAVA_H

#include "cql/func/func.h"

#define JAVA_BODY_BYTES_MAX 65536
/* Of statements and expressions in each other, and of values in each other. */
#define JAVA_DEPTH_MAX 128
/* All that one call may allocate. */
#define JAVA_MEMORY_BYTES_MAX (32u << 20)
/* Each call has so many steps of its own, and counts only those beyond them. */
#define JAVA_STEPS_OWN 4000

/* Returns the steps that stand for a time: 100,000 for 3 ms. */
static inline uint64_t java_steps_in(int64_t us)
{
    return (uint64_t)(us < INT64_MAX / 100 ? us : INT64_MAX / 100) * 100 / 3;
}

struct java_source {
    struct bytes body;
    const struct bytes *arg_names;
    const struct type *const *args;
    uint16_t args_count;
    const struct type *returns;
    /* Otherwise numbers come and go as primitives, and null in any argument is the result. */
    bool called_on_null_input;
};

struct java_program;

/* Compiles into a. The program points to the types and names of source. ERR_INVALID says in which
 * line what is wrong, or names what is not known. */
err_t java_compile(const struct java_source *source, struct arena *a,
                   const struct java_program **out, struct fail *fail) MUST_USE;

struct java_call {
    const struct bytes *args; /* serialised, as many as the source has */
    uint64_t *steps;          /* how many are used up, perhaps by other calls; it grows */
    uint64_t steps_max;
    /* Sets and maps of the result keep Java's order: it is a state, which only Java will read. */
    bool keeps_order;
    struct arena *heap;         /* for all that the call makes, the result too */
    struct func_slices *slices; /* NULL: the call does not pause */
};

/* Runs the program. ERR_FUNCTION_FAILURE has the text of Java's exception, or names the limit.
 * Other errors are those of slices->pause(). */
err_t java_run(const struct java_program *program, const struct java_call *call, struct bytes *out,
               struct fail *fail) MUST_USE;

#endif
