/* Reads statements (JLS chapter 14), and so a whole body. Each variable has a slot of its own. */
#include "cql/func/java/compile_priv.h"

static struct node *statement(struct compiler *c);

static struct node *block_of(struct compiler *c, struct node *first)
{
    return javac_node(c, (struct node){.op = OP_BLOCK, .a = first});
}

static struct node *declare(struct compiler *c, struct bytes name, const struct jtype *type)
{
    if (type->kind == K_VOID)
        javac_refuse(c, "%.*s cannot have that type", BYTES_FMT(name));
    struct local *l = java_alloc(&c->m, 1, sizeof *l);
    *l = (struct local){name, javac_new_slot(c, type), c->locals};
    c->locals = l;
    return javac_node(c, *l->node);
}

/* Reads the type with which a declaration begins. NULL, with nothing read, if none stands here. */
static const struct jtype *declared_type(struct compiler *c)
{
    const struct java_token *start = c->token;
    javac_take(c, "final");
    const struct jtype *type = javac_read_type(c);
    if (type && c->token->kind == TOKEN_WORD)
        return type;
    c->token = start;
    return NULL;
}

/* Declarations or expressions, with commas between them. */
static struct node *simple(struct compiler *c)
{
    const struct jtype *type = declared_type(c);
    struct node *first = NULL, **last = &first;
    do {
        if (type) {
            struct node *place = declare(c, javac_word(c), type);
            struct value zero = whole(jtype_is_primitive(type) ? type->kind : K_NULL, 0);
            *last = javac_store(
                c, place, javac_take(c, "=") ? javac_initial(c, type) : javac_constant(c, zero));
        } else {
            *last = javac_expression(c);
        }
        last = &(*last)->next;
    } while (javac_take(c, ","));
    return first->next ? block_of(c, first) : first;
}

static struct node *condition(struct compiler *c)
{
    javac_expect(c, "(");
    struct node *n = javac_initial(c, javac_plain(K_BOOLEAN));
    javac_expect(c, ")");
    return n;
}

static struct node *loop_body(struct compiler *c)
{
    c->loops++;
    struct node *n = statement(c);
    c->loops--;
    return n;
}

static struct node *for_each(struct compiler *c, const struct jtype *type)
{
    struct bytes name = javac_word(c);
    javac_expect(c, ":");
    struct node *all = javac_expression(c);
    javac_expect(c, ")");
    if (all->type->kind != K_ARRAY && !kind_is_a(all->type->kind, K_COLLECTION))
        javac_refuse(c, "for goes only through an array or a collection");
    struct node *item = javac_new_slot(c, all->type->a ? all->type->a : javac_plain(K_OBJECT));
    struct node *first = javac_store(c, declare(c, name, type), javac_cast(c, item, type));
    first->next = loop_body(c);
    return javac_node(c, (struct node){.op = OP_EACH,
                                       .slot = item->slot,
                                       .tested = item->type,
                                       .a = all,
                                       .b = block_of(c, first)});
}

static struct node *for_loop(struct compiler *c)
{
    javac_expect(c, "(");
    const struct java_token *start = c->token;
    const struct jtype *type = declared_type(c);
    if (type && bytes_equal_str(c->token[1].text, ":"))
        return for_each(c, type);
    c->token = start;
    struct node *first = javac_at(c, ";") ? block_of(c, NULL) : simple(c), n = {.op = OP_LOOP};
    javac_expect(c, ";");
    n.a = javac_at(c, ";") ? javac_constant(c, whole(K_BOOLEAN, true))
                           : javac_initial(c, javac_plain(K_BOOLEAN));
    javac_expect(c, ";");
    n.c = javac_at(c, ")") ? NULL : simple(c);
    javac_expect(c, ")");
    n.b = loop_body(c);
    first->next = javac_node(c, n);
    return block_of(c, first);
}

/* Statements up to a closing brace or the end. In a switch, `label` is the type of its cases. */
static struct node *statements(struct compiler *c, const struct jtype *label)
{
    struct node *first = NULL;
    struct local *outer = c->locals;
    for (struct node **last = &first; c->token->kind != TOKEN_END && !javac_at(c, "}");
         last = &(*last)->next) {
        bool is_case = label && javac_take(c, "case");
        if (is_case || (label && javac_take(c, "default"))) {
            *last = javac_node(
                c, (struct node){.op = OP_CASE, .a = is_case ? javac_initial(c, label) : NULL});
            javac_expect(c, ":");
        } else {
            *last = statement(c);
        }
    }
    c->locals = outer;
    return first;
}

static struct node *switch_cases(struct compiler *c)
{
    javac_expect(c, "(");
    struct node n = {.op = OP_SWITCH, .a = javac_expression(c)};
    const struct jtype *label = javac_plain(n.a->type->kind == K_STRING ? K_STRING : K_INT);
    n.a = javac_assigned(c, n.a, label);
    javac_expect(c, ")");
    javac_expect(c, "{");
    c->switches++;
    n.b = statements(c, label);
    c->switches--;
    javac_expect(c, "}");
    return javac_node(c, n);
}

/* Reads the name of an exception's class, and returns it without its package. */
static struct bytes exception_class(struct compiler *c)
{
    struct bytes name = javac_word(c);
    while (javac_take(c, "."))
        name = javac_word(c);
    if (!java_names_exception(name) && !bytes_equal_str(name, "Throwable"))
        javac_refuse(c, "%.*s is not known", BYTES_FMT(name));
    return name;
}

static struct node thrown(struct compiler *c)
{
    const struct jtype *exception = javac_plain(K_EXCEPTION);
    if (!javac_take(c, "new"))
        return (struct node){.op = OP_THROW, .a = javac_initial(c, exception)};
    struct node n = {.op = OP_THROW, .exception = exception_class(c)};
    javac_expect(c, "(");
    n.a = javac_at(c, ")") ? NULL : javac_expression(c);
    if (n.a && n.a->type->kind != K_EXCEPTION)
        n.a = javac_assigned(c, n.a, javac_plain(K_STRING));
    if (javac_take(c, ",")) /* the cause, which no message shows */
        javac_initial(c, exception);
    javac_expect(c, ")");
    return n;
}

static struct node *block(struct compiler *c)
{
    javac_expect(c, "{");
    struct node *n = block_of(c, statements(c, NULL));
    javac_expect(c, "}");
    return n;
}

static struct node *catch_clause(struct compiler *c)
{
    struct node n = {.op = OP_CATCH};
    struct local *outer = c->locals;
    javac_expect(c, "(");
    javac_take(c, "final");
    do
        n.a = javac_node(
            c, (struct node){.op = OP_CATCH, .exception = exception_class(c), .next = n.a});
    while (javac_take(c, "|"));
    n.slot = declare(c, javac_word(c), javac_plain(K_EXCEPTION))->slot;
    javac_expect(c, ")");
    n.b = block(c);
    c->locals = outer;
    return javac_node(c, n);
}

static struct node *try_block(struct compiler *c)
{
    struct node n = {.op = OP_TRY, .a = block(c)};
    for (struct node **last = &n.b; javac_take(c, "catch"); last = &(*last)->next)
        *last = catch_clause(c);
    n.c = javac_take(c, "finally") ? block(c) : NULL;
    return javac_node(c, n);
}

/* One of the statements that end with a semicolon, without that. */
static struct node *short_statement(struct compiler *c)
{
    struct node n = {.op = OP_BLOCK};
    if (javac_take(c, "return")) {
        n = (struct node){.op = OP_RETURN, .a = javac_expression(c)};
        /* Bodies written for older versions of Cassandra return null where a primitive is due. */
        if (n.a->type->kind != K_NULL)
            n.a = javac_assigned(c, n.a, c->returns);
    } else if (javac_take(c, "throw")) {
        n = thrown(c);
    } else if (c->loops + c->switches && javac_take(c, "break")) {
        n.op = OP_BREAK;
    } else if (c->loops && javac_take(c, "continue")) {
        n.op = OP_CONTINUE;
    } else if (javac_take(c, "do")) {
        n = (struct node){.op = OP_LOOP, .sign = true, .b = loop_body(c)};
        javac_expect(c, "while");
        n.a = condition(c);
    } else if (!javac_at(c, ";")) {
        return simple(c);
    }
    return javac_node(c, n);
}

static struct node *statement(struct compiler *c)
{
    struct node *n;
    javac_descend(c);
    if (javac_at(c, "{")) {
        n = block(c);
    } else if (javac_take(c, "try")) {
        n = try_block(c);
    } else if (javac_take(c, "if")) {
        struct node *test = condition(c), *yes = statement(c);
        n = javac_node(c, (struct node){.op = OP_IF,
                                        .a = test,
                                        .b = yes,
                                        .c = javac_take(c, "else") ? statement(c) : NULL});
    } else if (javac_take(c, "while")) {
        struct node *test = condition(c);
        n = javac_node(c, (struct node){.op = OP_LOOP, .a = test, .b = loop_body(c)});
    } else if (javac_take(c, "for")) {
        struct local *outer = c->locals;
        n = for_loop(c);
        c->locals = outer;
    } else if (javac_take(c, "switch")) {
        n = switch_cases(c);
    } else {
        n = short_statement(c);
        javac_expect(c, ";");
    }
    c->depth--;
    return n;
}

static bool compile(struct compiler *c)
{
    if (setjmp(*c->m.escape))
        return false;
    const struct java_source *s = &c->program->source;
    javac_read_tokens(c);
    for (uint16_t i = 0; i < s->args_count; i++)
        declare(c, s->arg_names[i], javac_type_of(c, s->args[i], s->called_on_null_input));
    c->returns = javac_type_of(c, s->returns, s->called_on_null_input);
    c->program->body = block_of(c, statements(c, NULL));
    if (c->token->kind != TOKEN_END)
        javac_refuse(c, "a } closes nothing");
    return true;
}

err_t java_compile(const struct java_source *source, struct arena *a,
                   const struct java_program **out, struct fail *fail)
{
    struct java_program *program = arena_new(a, struct java_program);
    struct fail why = {.arena = a};
    jmp_buf escape;
    struct compiler c = {.program = program,
                         .m = {.heap = a,
                               .escape = &escape,
                               .heap_bytes_max = arena_bytes(a) + JAVA_MEMORY_BYTES_MAX,
                               .steps_left = INT64_MAX, /* the size of a body bounds them */
                               .fail = &why}};
    program->source = *source;
    if (!compile(&c))
        return fail_set(fail, ERR_INVALID, "%.*s", BYTES_FMT(why.message));
    *out = program;
    return OK;
}
