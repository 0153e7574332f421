/* Walks the tree: Java's arithmetic (JLS chapters 5 and 15), statements, and the limits. */
#include "cql/func/java/java_priv.h"
#include "cql/types/number.h"

#include <math.h>
#include <stdio.h>

/* What a call costs besides its body, for the length of slices. */
enum { CALL_STEPS = 10 };

/* "NumberFormatException" of "java.lang.NumberFormatException: …". */
static struct bytes class_of(struct bytes text)
{
    size_t from = 0, end = 0;
    for (; end < text.n && text.p[end] != ':' && text.p[end] != ' '; end++)
        from = text.p[end] == '.' ? end + 1 : from;
    return bytes_of(text.p + from, end - from);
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
    if (m->handler && java_names_exception(class_of(bytes_str(text)))) {
        m->thrown = arena_dup(m->heap, bytes_str(text));
        longjmp(*m->handler, 1);
    }
    (void)fail_set(m->fail, ERR_FUNCTION_FAILURE, "%s", text);
    longjmp(*m->escape, 1);
}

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
    struct func_slices *slices = m->call->slices;
    if (arena_bytes(m->heap) > m->heap_bytes_max)
        out_of_memory(m);
    count_steps(m);
    if (m->steps_allowed < 0)
        java_throw(m, "%s more than %llu steps (see user_defined_functions_fail_timeout)",
                   slices ? "the call takes" : "the functions of this request take",
                   (unsigned long long)m->call->steps_max);
    if (m->steps_left >= 0)
        return;
    err_t err = slices->pause(slices, arena_bytes(m->heap));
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

struct value java_convert(struct value v, enum kind to)
{
    bool is_real = v.kind == K_FLOAT || v.kind == K_DOUBLE;
    if (to == K_FLOAT)
        return real(to, is_real ? v.d : (float)v.i);
    if (to == K_DOUBLE)
        return real(to, is_real ? v.d : (double)v.i);
    int64_t i = !is_real ? v.i : to == K_LONG ? java_i64_of_double(v.d) : java_i32_of_double(v.d);
    switch (to) {
    case K_BYTE: return whole(to, (int8_t)i);
    case K_SHORT: return whole(to, (int16_t)i);
    case K_CHAR: return whole(to, (uint16_t)i);
    case K_INT: return whole(to, (int32_t)i);
    default: return whole(to, i);
    }
}

/* fmod() works through the bits by which the exponents differ. */
static double remainder_of(struct machine *m, double x, double y)
{
    int x_exponent = 0, y_exponent = 0;
    if (isfinite(x) && isfinite(y)) {
        (void)frexp(x, &x_exponent);
        (void)frexp(y, &y_exponent);
    }
    java_spend(m, x_exponent > y_exponent ? (uint64_t)(x_exponent - y_exponent) / 6 : 0);
    return fmod(x, y);
}

static struct value of_reals(struct machine *m, int sign, enum kind kind, double x, double y)
{
    switch (sign) {
    case '+': return real(kind, x + y);
    case '-': return real(kind, x - y);
    case '*': return real(kind, x * y);
    case '/': return real(kind, x / y);
    case '%': return real(kind, remainder_of(m, x, y));
    case '<': return whole(K_BOOLEAN, x < y);
    case '>': return whole(K_BOOLEAN, x > y);
    case SIGN_LE: return whole(K_BOOLEAN, x <= y);
    case SIGN_GE: return whole(K_BOOLEAN, x >= y);
    case SIGN_EQ: return whole(K_BOOLEAN, x == y);
    default: return whole(K_BOOLEAN, x != y);
    }
}

static struct value of_wholes(struct machine *m, int sign, enum kind kind, int64_t x, int64_t y)
{
    uint64_t ux = (uint64_t)x, uy = (uint64_t)y, r, shift = uy & (kind == K_LONG ? 63 : 31);
    if ((sign == '/' || sign == '%') && y == 0)
        java_throw(m, "java.lang.ArithmeticException: / by zero");
    switch (sign) {
    case '+': r = ux + uy; break;
    case '-': r = ux - uy; break;
    case '*': r = ux * uy; break;
    case '/': r = y == -1 ? -ux : (uint64_t)(x / y); break;
    case '%': r = y == -1 ? 0 : (uint64_t)(x % y); break;
    case '&': r = ux & uy; break;
    case '|': r = ux | uy; break;
    case '^': r = ux ^ uy; break;
    case SIGN_LEFT: r = ux << shift; break;
    case SIGN_RIGHT: r = (uint64_t)(x >> shift); break;
    case SIGN_UNSIGNED: r = (kind == K_LONG ? ux : (uint32_t)ux) >> shift; break;
    case '<': return whole(K_BOOLEAN, x < y);
    case '>': return whole(K_BOOLEAN, x > y);
    case SIGN_LE: return whole(K_BOOLEAN, x <= y);
    case SIGN_GE: return whole(K_BOOLEAN, x >= y);
    case SIGN_EQ: return whole(K_BOOLEAN, x == y);
    default: return whole(K_BOOLEAN, x != y);
    }
    return whole(kind, kind == K_INT ? (int32_t)r : (int64_t)r);
}

static struct value checked(struct machine *m, struct value v, const struct jtype *t)
{
    if (v.kind != K_NULL && !kind_is_a(v.kind, t->kind))
        java_throw(m, "java.lang.ClassCastException");
    return v;
}

static struct value compute(struct machine *m, const struct node *n);
static struct value call(struct machine *m, const struct node *n);

/* Most nodes are leaves or calls, which so do not pay for the large frame of compute(). */
static inline __attribute__((always_inline)) struct value eval(struct machine *m,
                                                               const struct node *n)
{
    m->steps_left--;
    return n->op == OP_LOCAL      ? m->slots[n->slot]
           : n->op == OP_CONSTANT ? n->constant
           : n->op == OP_CALL     ? call(m, n)
                                  : compute(m, n);
}

static struct value *place_of(struct machine *m, const struct node *n)
{
    if (n->op == OP_LOCAL)
        return &m->slots[n->slot];
    struct value array = eval(m, n->a), index = eval(m, n->b);
    struct object *o = java_present(m, array).o;
    if (index.i < 0 || index.i >= o->count)
        java_throw(m,
                   "java.lang.ArrayIndexOutOfBoundsException: Index %d out of bounds for length %u",
                   (int)index.i, o->count);
    struct value *place = &o->items[index.i];
    checked(m, *place, n->type);
    return place;
}

static struct value call(struct machine *m, const struct node *n)
{
    struct value v[CALL_VALUES_MAX + 1];
    size_t count = 0;
    bool has_null = false;
    for (const struct node *arg = n->a; arg; arg = arg->next) {
        v[count] = eval(m, arg);
        has_null |= v[count++].kind == K_NULL;
    }
    v[count] = whole(K_VOID, 0);
    size_t at = n->method->class == NULL;
    if (has_null && at)
        java_present(m, v[0]);
    for (const char *p = n->method->params; has_null && at < count && *p != '*'; p++, at++)
        if (v[at].kind == K_NULL && !strchr("OEV", *p))
            java_present(m, v[at]);
    java_spend(m, 2);
    return n->method->run(m, v);
}

static struct value new_array(struct machine *m, const struct node *n)
{
    struct value array = java_new(m, K_ARRAY);
    if (n->op == OP_ARRAY_OF) {
        for (const struct node *item = n->a; item; item = item->next)
            java_insert(m, array.o, array.o->count, eval(m, item));
        return array;
    }
    int64_t count = eval(m, n->a).i;
    if (count < 0)
        java_throw(m, "java.lang.NegativeArraySizeException: %lld", (long long)count);
    array.o->items = java_alloc(m, (size_t)count, sizeof(struct value));
    array.o->count = array.o->room = (uint32_t)count;
    for (int64_t i = 0; i < count && jtype_is_primitive(n->type->a); i++)
        array.o->items[i].kind = n->type->a->kind;
    return array;
}

static struct value compute(struct machine *m, const struct node *n)
{
    struct value x, y;
    switch (n->op) {
    case OP_ELEMENT: return *place_of(m, n);
    case OP_CONVERT: return java_convert(java_present(m, eval(m, n->a)), n->type->kind);
    case OP_BOX: return java_box(m, eval(m, n->a));
    case OP_CHECK: return checked(m, eval(m, n->a), n->type);
    case OP_INSTANCEOF:
        x = eval(m, n->a);
        return whole(K_BOOLEAN, x.kind != K_NULL && kind_is_a(x.kind, n->tested->kind));
    case OP_BINARY:
        x = eval(m, n->a), y = eval(m, n->b);
        return n->a->type->kind >= K_FLOAT ? of_reals(m, n->sign, n->a->type->kind, x.d, y.d)
                                           : of_wholes(m, n->sign, n->a->type->kind, x.i, y.i);
    case OP_NEGATE:
        x = eval(m, n->a);
        return n->type->kind >= K_FLOAT ? real(n->type->kind, -x.d)
                                        : of_wholes(m, '-', n->type->kind, 0, x.i);
    case OP_SAME:
        x = eval(m, n->a), y = eval(m, n->b);
        return whole(K_BOOLEAN,
                     (x.kind == y.kind && x.box == y.box && x.i == y.i) == (n->sign == SIGN_EQ));
    case OP_CONCAT:
        x = java_new(m, K_STRING);
        java_add_text(m, x.o, eval(m, n->a));
        java_add_text(m, x.o, eval(m, n->b));
        return x;
    case OP_CHOOSE: return eval(m, eval(m, n->a).i ? n->b : n->c);
    case OP_ASSIGN: {
        struct value *place = place_of(m, n->a);
        x = m->slots[n->slot] = *place;
        *place = eval(m, n->b);
        return n->sign ? x : *place;
    }
    default: return new_array(m, n);
    }
}

enum flow { FLOW_ON, FLOW_BREAK, FLOW_CONTINUE, FLOW_RETURN, FLOW_THROW };

static enum flow perform(struct machine *m, const struct node *n);

static enum flow perform_all(struct machine *m, const struct node *n)
{
    enum flow flow = FLOW_ON;
    for (; n && flow == FLOW_ON; n = n->next)
        if (n->op < OP_BLOCK) { /* an expression */
            java_spend(m, 1);
            eval(m, n);
        } else {
            flow = perform(m, n);
        }
    return flow;
}

/* a is the condition, b the body, c the step. With `sign` the body comes first. */
static enum flow loop(struct machine *m, const struct node *n)
{
    for (bool first = n->sign; first || eval(m, n->a).i; first = false) {
        enum flow flow = perform(m, n->b);
        if (flow == FLOW_BREAK || flow == FLOW_RETURN)
            return flow == FLOW_BREAK ? FLOW_ON : flow;
        perform_all(m, n->c);
    }
    return FLOW_ON;
}

/* Each element of a comes into `slot`, from where the beginning of b takes it. */
static enum flow each(struct machine *m, const struct node *n)
{
    struct value all = java_present(m, eval(m, n->a));
    java_arrange(m, all);
    for (uint32_t i = 0, count = all.o->count; i < count; i++) {
        m->slots[n->slot] = checked(m, all.o->items[i], n->tested);
        enum flow flow = perform(m, n->b);
        if (flow == FLOW_BREAK || flow == FLOW_RETURN)
            return flow == FLOW_BREAK ? FLOW_ON : flow;
        if (all.o->count == i + 1)
            break;
        if (all.o->count != count)
            java_throw(m, "java.util.ConcurrentModificationException");
    }
    return FLOW_ON;
}

static enum flow choose_case(struct machine *m, const struct node *n)
{
    struct value v = java_present(m, eval(m, n->a));
    const struct node *from = NULL;
    for (const struct node *s = n->b; s; s = s->next) {
        java_spend(m, 1);
        if (s->op == OP_CASE && (s->a ? java_equal(m, v, eval(m, s->a)) : from == NULL))
            from = s;
    }
    enum flow flow = perform_all(m, from);
    return flow == FLOW_BREAK ? FLOW_ON : flow;
}

static bool is_instance(struct bytes class, struct bytes of)
{
    static const char *const parents[][2] = {
        {"NumberFormatException", "IllegalArgumentException"},
        {"PatternSyntaxException", "IllegalArgumentException"},
        {"IllegalFormatConversionException", "IllegalArgumentException"},
        {"MissingFormatArgumentException", "IllegalArgumentException"},
        {"ArrayIndexOutOfBoundsException", "IndexOutOfBoundsException"},
        {"StringIndexOutOfBoundsException", "IndexOutOfBoundsException"}};
    for (size_t i = 0; i < sizeof parents / sizeof *parents; i++)
        if (bytes_equal_str(class, parents[i][0]) && bytes_equal_str(of, parents[i][1]))
            return true;
    return bytes_equal(class, of) || bytes_equal_str(of, "Exception") ||
           bytes_equal_str(of, "Throwable") ||
           (bytes_equal_str(of, "RuntimeException") && !bytes_equal_str(class, "Exception"));
}

/* FLOW_THROW, with m->thrown, if an exception leaves n. */
static enum flow guarded(struct machine *m, const struct node *n)
{
    jmp_buf here, *const outer = m->handler;
    if (setjmp(here)) {
        m->handler = outer;
        m->depth = 0;
        java_spend(m, 100);
        return FLOW_THROW;
    }
    m->handler = &here;
    enum flow flow = perform(m, n);
    m->handler = outer;
    return flow;
}

static enum flow catch_thrown(struct machine *m, const struct node *catches)
{
    struct bytes class = class_of(m->thrown);
    for (const struct node *c = catches; c; c = c->next)
        for (const struct node *of = c->a; of; of = of->next) {
            java_spend(m, 10);
            if (!is_instance(class, of->exception))
                continue;
            m->slots[c->slot] = java_of_bytes(m, K_EXCEPTION, m->thrown);
            return guarded(m, c->b);
        }
    return FLOW_THROW;
}

static enum flow attempt(struct machine *m, const struct node *n)
{
    enum flow flow = guarded(m, n->a);
    if (flow == FLOW_THROW)
        flow = catch_thrown(m, n->b);
    struct bytes thrown = m->thrown;
    struct value result = m->result;
    enum flow last = perform_all(m, n->c);
    if (last != FLOW_ON)
        return last;
    if (flow == FLOW_THROW)
        java_throw(m, "%.*s", BYTES_FMT(thrown));
    m->result = result;
    return flow;
}

/* Without a class, a is an exception that was caught. */
static _Noreturn void throw_new(struct machine *m, const struct node *n)
{
    struct value given = n->a ? eval(m, n->a) : whole(K_NULL, 0);
    if (n->exception.n == 0) {
        struct bytes text = java_present(m, given).o->bytes;
        java_throw(m, "%.*s", BYTES_FMT(text));
    }
    struct bytes why = given.kind == K_NULL        ? bytes_str("")
                       : given.kind == K_EXCEPTION ? given.o->bytes
                                                   : java_utf8(m, given);
    java_throw(m, "java.lang.%.*s%s%.*s", BYTES_FMT(n->exception), given.kind == K_NULL ? "" : ": ",
               BYTES_FMT(why));
}

static enum flow perform(struct machine *m, const struct node *n)
{
    java_spend(m, 1);
    switch (n->op) {
    case OP_BLOCK: return perform_all(m, n->a);
    case OP_IF: return perform_all(m, eval(m, n->a).i ? n->b : n->c);
    case OP_LOOP: return loop(m, n);
    case OP_EACH: return each(m, n);
    case OP_SWITCH: return choose_case(m, n);
    case OP_CASE: return FLOW_ON;
    case OP_BREAK: return FLOW_BREAK;
    case OP_CONTINUE: return FLOW_CONTINUE;
    case OP_RETURN: m->result = eval(m, n->a); return FLOW_RETURN;
    case OP_THROW: throw_new(m, n);
    case OP_TRY: return attempt(m, n);
    default: eval(m, n); return FLOW_ON;
    }
}

static err_t run(struct machine *m, const struct java_call *call, struct bytes *out)
{
    if (setjmp(*m->escape))
        return m->err;
    const struct java_source *s = &m->program->source;
    *out = BYTES_NULL;
    m->slots = java_alloc(m, m->program->slots_count, sizeof *m->slots);
    for (uint16_t i = 0; i < s->args_count; i++) {
        m->slots[i] = java_decode(m, s->args[i], call->args[i]);
        if (m->slots[i].kind == K_NULL && !s->called_on_null_input)
            return OK;
    }
    if (perform(m, m->program->body) != FLOW_RETURN)
        java_throw(m, "the function ended without a return");
    *out = java_encode(m, s->returns, m->result, call->keeps_order);
    return OK;
}

err_t java_run(const struct java_program *program, const struct java_call *call, struct bytes *out,
               struct fail *fail)
{
    int64_t left = (int64_t)(call->steps_max - *call->steps);
    jmp_buf escape; /* apart, as it is large and need not be zeroed */
    struct machine m = {.program = program,
                        .escape = &escape,
                        .heap = call->heap,
                        .heap_bytes_max = arena_bytes(call->heap) + JAVA_MEMORY_BYTES_MAX,
                        .steps_granted = CALL_STEPS,
                        .steps_allowed = left + JAVA_STEPS_OWN + CALL_STEPS,
                        .call = call,
                        .err = ERR_FUNCTION_FAILURE,
                        .fail = fail};
    count_steps(&m);
    err_t err = run(&m, call, out);
    count_steps(&m);
    if (m.steps_allowed < left)
        *call->steps += (uint64_t)(left - (m.steps_allowed > 0 ? m.steps_allowed : 0));
    return err;
}
