/* See fiber.h. It uses the C library's contexts, and tells the sanitizers of each switch. */
#include "server/execute/fiber.h"

#include "cql/base/err.h"

#include <stdlib.h>
#include <ucontext.h>

#if defined(__SANITIZE_ADDRESS__)
#include <sanitizer/asan_interface.h>
#endif
#if defined(__SANITIZE_THREAD__)
#include <sanitizer/tsan_interface.h>
#endif

/* Statements and functions have limits on their nesting, and need a small part of this. Only the
 * pages that are touched take memory. */
enum { STACK_BYTES = 4 << 20 };

struct side {
    ucontext_t context;
    /* For the sanitizers. */
    const void *stack;
    size_t stack_bytes;
    void *fake_stack, *tsan;
};

struct fiber {
    struct side inside, outside;
    void (*function)(void *ctx); /* NULL: it has returned */
    void *ctx;
};

static void announce_departure(struct side *from, const struct side *to)
{
    (void)from, (void)to;
#if defined(__SANITIZE_ADDRESS__)
    __sanitizer_start_switch_fiber(&from->fake_stack, to->stack, to->stack_bytes);
#endif
#if defined(__SANITIZE_THREAD__)
    from->tsan = __tsan_get_current_fiber();
#endif
}

static void announce_arrival(struct side *here, struct side *from)
{
    (void)here, (void)from;
#if defined(__SANITIZE_ADDRESS__)
    __sanitizer_finish_switch_fiber(here->fake_stack, &from->stack, &from->stack_bytes);
#endif
}

/* It does what swapcontext() does, about which AddressSanitizer would print a warning. */
static __attribute__((noinline)) void change_sides(struct side *from, struct side *to)
{
    volatile bool has_left = false;
    getcontext(&from->context);
    if (has_left) {
        announce_arrival(from, to);
        return;
    }
    has_left = true;
    announce_departure(from, to);
#if defined(__SANITIZE_THREAD__)
    __tsan_switch_to_fiber(to->tsan, 0);
#endif
    setcontext(&to->context);
}

/* makecontext() passes only ints. */
static void serve(unsigned high, unsigned low)
{
    struct fiber *f = (struct fiber *)(uintptr_t)((uint64_t)high << 32 | low);
    announce_arrival(&f->inside, &f->outside);
    for (;;) {
        f->function(f->ctx);
        f->function = NULL;
        fiber_pause(f);
    }
}

struct fiber *fiber_new(void)
{
    struct fiber *volatile f = xcalloc(1, sizeof *f);
    ucontext_t *c = &f->inside.context;
    ensure(getcontext(c) == 0);
    f->inside.stack = c->uc_stack.ss_sp = xmalloc(STACK_BYTES);
    f->inside.stack_bytes = c->uc_stack.ss_size = STACK_BYTES;
    uint64_t address = (uintptr_t)f;
    makecontext(c, (void (*)(void))serve, 2, (unsigned)(address >> 32), (unsigned)address);
#if defined(__SANITIZE_THREAD__)
    f->inside.tsan = __tsan_create_fiber(0);
#endif
    return f;
}

void fiber_free(struct fiber *f)
{
    if (f == NULL)
        return;
    ensure(f->function == NULL);
#if defined(__SANITIZE_THREAD__)
    __tsan_destroy_fiber(f->inside.tsan);
#endif
    free((void *)f->inside.stack);
    free(f);
}

bool fiber_start(struct fiber *f, void (*function)(void *ctx), void *ctx)
{
    ensure(f->function == NULL);
    f->function = function;
    f->ctx = ctx;
    return fiber_resume(f);
}

bool fiber_resume(struct fiber *f)
{
    change_sides(&f->outside, &f->inside);
    return f->function == NULL;
}

void fiber_pause(struct fiber *f)
{
    change_sides(&f->inside, &f->outside);
}
