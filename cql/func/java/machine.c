/* A call from its arguments to its result: the limits, exceptions, and the state of aggregates. */
#include "cql/func/java/state_priv.h"
#include "cql/func/java/tree_priv.h"

#include <stdio.h>

/* What a call costs besides its body, for the length of slices. */
enum { CALL_STEPS = 10 };

/* --- Exceptions ------------------------------------------------------------------------------- */

static const struct exception {
    const char *name, *parent;
} exceptions[] = {
#define EXCEPTION(name, parent) {name, parent},
#include "cql/func/java/library.def"
};

struct bytes java_exception_class(struct bytes text)
{
    size_t from = 0, end = 0;
    for (; end < text.n && text.p[end] != ':' && text.p[end] != ' '; end++)
        from = text.p[end] == '.' ? end + 1 : from;
    return bytes_of(text.p + from, end - from);
}

static const struct exception *exception_named(struct bytes class)
{
    for (size_t i = 0; i < sizeof exceptions / sizeof *exceptions; i++)
        if (bytes_equal_str(class, strrchr(exceptions[i].name, '.') + 1))
            return &exceptions[i];
    return NULL;
}

bool java_exception_is_a(struct bytes class, struct bytes of)
{
    while (class.n && !bytes_equal(class, of)) {
        const struct exception *e = exception_named(class);
        class = bytes_str(e ? e->parent : "RuntimeException");
    }
    return class.n;
}

const char *java_exception_name(struct machine *m, struct bytes class)
{
    const struct exception *e = exception_named(class);
    return e ? e->name : (const char *)arena_printf(m->heap, "java.lang.%.*s", BYTES_FMT(class)).p;
}

void java_throw(struct machine *m, const char *fmt, ...)
{
    char text[1024];
    va_list ap;
    va_start(ap, fmt);
    int n = vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    /* What is cut must not end within a character. */
    for (size_t end = sizeof text - 1; n >= (int)sizeof text && end && text[end - 1] & 0x80; end--)
        text[end - 1] = 0;
    if (m->handler && java_names_exception(java_exception_class(bytes_str(text)))) {
        m->thrown = arena_dup(m->heap, bytes_str(text));
        longjmp(*m->handler, 1);
    }
    (void)fail_set(m->fail, ERR_FUNCTION_FAILURE, "%s", text);
    longjmp(*m->escape, 1);
}

/* --- Limits ----------------------------------------------------------------------------------- */

static _Noreturn void out_of_memory(struct machine *m)
{
    java_throw(m, "the function needs more than %u MiB of memory", JAVA_MEMORY_BYTES_MAX >> 20);
}

/* Takes the steps since the last look off the limit and the slice. */
static void count_steps(struct machine *m)
{
    struct func_slices *slices = m->call->slices;
    int64_t spent = m->steps_granted - m->steps_left;
    m->steps_left = m->steps_allowed -= spent;
    if (slices && (slices->steps_left -= spent) < m->steps_left)
        m->steps_left = slices->steps_left;
    m->steps_granted = m->steps_left;
}

void java_exhausted(struct machine *m)
{
    if (arena_bytes(m->heap) > m->heap_bytes_max)
        out_of_memory(m);
    struct func_slices *slices = m->call->slices;
    count_steps(m);
    if (m->steps_allowed < 0)
        java_throw(m, "%s " FUNC_TOO_MANY_STEPS,
                   slices ? "the call takes" : "the functions of this request take",
                   (unsigned long long)m->call->steps_max);
    if (m->steps_left >= 0)
        return;
    const struct java_state *state = m->call->state;
    err_t err = slices->pause(slices, state ? java_state_bytes(state) : arena_bytes(m->heap));
    if (err != OK) {
        m->err = err;
        longjmp(*m->escape, 1);
    }
    count_steps(m);
}

void *java_alloc(struct machine *m, size_t count, size_t size)
{
    if (count > JAVA_MEMORY_BYTES_MAX || arena_bytes(m->heap) + count * size > m->heap_bytes_max)
        out_of_memory(m);
    java_spend(m, 1 + count * size / 64);
    return memset(arena_alloc(m->heap, count * size), 0, count * size);
}

/* --- Calls ------------------------------------------------------------------------------------ */

/* Returns null, without running the body, for a null argument that the function does not take. */
static struct value run_body(struct machine *m)
{
    const struct java_source *s = &m->program->source;
    struct java_state *state = m->call->state;
    m->slots = java_alloc(m, m->program->slots_count, sizeof *m->slots);
    for (uint16_t i = 0; i < s->args_count; i++) {
        /* A state may come to point into the arguments, and outlives them. */
        m->slots[i] = state == NULL ? java_decode(m, s->args[i], m->call->args[i])
                      : i ? java_decode(m, s->args[i], arena_dup(m->heap, m->call->args[i]))
                          : java_state_get(m, state);
        if (m->slots[i].kind == K_NULL && !s->called_on_null_input)
            return NIL;
    }
    return java_perform(m);
}

enum job { JOB_RUN, JOB_FOLD, JOB_STATE_VALUE };

static err_t do_job(struct machine *m, enum job job, struct bytes *out)
{
    if (setjmp(*m->escape))
        return m->err;
    struct java_state *state = m->call->state;
    struct value result = job == JOB_STATE_VALUE ? java_state_get(m, state) : run_body(m);
    m->keeps_order = m->call->keeps_order;
    if (job == JOB_FOLD)
        java_state_set(m, state, result);
    else
        *out = java_encode(m, m->program->source.returns, result);
    return OK;
}

static err_t run(const struct java_program *program, const struct java_call *call, enum job job,
                 struct bytes *out, struct fail *fail)
{
    int64_t left = (int64_t)(call->steps_max - *call->steps);
    struct arena *heap = call->state ? call->state->heap : call->heap;
    jmp_buf escape; /* apart, as it is large and need not be zeroed */
    struct machine m = {.program = program,
                        .escape = &escape,
                        .heap = heap,
                        .heap_bytes_max = arena_bytes(heap) + JAVA_MEMORY_BYTES_MAX,
                        .steps_granted = CALL_STEPS,
                        .steps_allowed = left + JAVA_STEPS_OWN + CALL_STEPS,
                        .call = call,
                        .err = ERR_FUNCTION_FAILURE,
                        .boxes = call->state ? call->state->boxes : 0,
                        .fail = fail};
    count_steps(&m);
    err_t err = do_job(&m, job, out);
    count_steps(&m);
    if (m.steps_allowed < left)
        *call->steps += (uint64_t)(left - (m.steps_allowed > 0 ? m.steps_allowed : 0));
    return err;
}

err_t java_run(const struct java_program *program, const struct java_call *call, struct bytes *out,
               struct fail *fail)
{
    return run(program, call, JOB_RUN, out, fail);
}

err_t java_fold(const struct java_program *program, const struct java_call *call, struct fail *fail)
{
    return run(program, call, JOB_FOLD, NULL, fail);
}

err_t java_state_value(const struct java_program *program, const struct java_call *call,
                       struct bytes *out, struct fail *fail)
{
    return run(program, call, JOB_STATE_VALUE, out, fail);
}
