/* Reads expressions (JLS chapter 15). */
#include "cql/func/java/compile_priv.h"

static struct node *unary(struct compiler *c);

void javac_descend(struct compiler *c)
{
    if (++c->depth > JAVA_DEPTH_MAX)
        javac_refuse(c, "it is nested more than %d deep", JAVA_DEPTH_MAX);
}

struct node *javac_new_slot(struct compiler *c, const struct jtype *type)
{
    return javac_node(
        c, (struct node){.op = OP_LOCAL, .type = type, .slot = c->program->slots_count++});
}

static struct node *assign(struct compiler *c, struct node *place, const struct node *old,
                           struct node *value)
{
    if (place->op != OP_LOCAL && place->op != OP_ELEMENT)
        javac_refuse(c, "only a variable can be assigned to");
    return javac_node(c, (struct node){.op = OP_ASSIGN,
                                       .type = place->type,
                                       .slot = old->slot,
                                       .a = place,
                                       .b = javac_assigned(c, value, place->type)});
}

struct node *javac_store(struct compiler *c, struct node *place, struct node *value)
{
    return assign(c, place, javac_new_slot(c, place->type), value);
}

/* place sign= value */
static struct node *update(struct compiler *c, struct node *place, int sign, struct node *value)
{
    struct node *old = javac_new_slot(c, place->type);
    return assign(c, place, old,
                  javac_cast(c, javac_binary(c, sign, old, value), javac_plain(place->type->kind)));
}

static struct node *int_constant(struct compiler *c, int i)
{
    return javac_constant(c, whole(K_INT, i));
}

static struct node *call(struct compiler *c, struct bytes class, struct node *receiver,
                         struct bytes name)
{
    struct node **args = java_alloc(&c->m, CALL_VALUES_MAX, sizeof(struct node *));
    size_t count = 0;
    if (receiver)
        args[count++] = receiver;
    if (!javac_take(c, "("))
        return javac_call(c, class, arena_printf(c->m.heap, ".%.*s", BYTES_FMT(name)), args, count);
    for (bool first = true; !javac_take(c, ")"); first = false) {
        if (!first)
            javac_expect(c, ",");
        if (count == CALL_VALUES_MAX)
            javac_refuse(c, "a call has more than %d arguments", CALL_VALUES_MAX);
        args[count++] = javac_expression(c);
    }
    return javac_call(c, class, name, args, count);
}

struct node *javac_initial(struct compiler *c, const struct jtype *type)
{
    if (type->kind != K_ARRAY || !javac_take(c, "{"))
        return javac_assigned(c, javac_expression(c), type);
    struct node *first = NULL, **last = &first;
    javac_descend(c);
    for (bool more = true; more && !javac_at(c, "}"); more = javac_take(c, ",")) {
        *last = javac_initial(c, type->a);
        last = &(*last)->next;
    }
    c->depth--;
    javac_expect(c, "}");
    return javac_node(c, (struct node){.op = OP_ARRAY_OF, .type = type, .a = first});
}

static _Noreturn void unknown(struct compiler *c)
{
    if (c->token->kind == TOKEN_END)
        javac_refuse(c, "an expression is missing at the end");
    javac_refuse(c, "%.*s is not known", BYTES_FMT(c->token->text));
}

static struct node *creation(struct compiler *c)
{
    const struct java_token *start = c->token;
    struct bytes class;
    if (!javac_class_name(c, &class))
        unknown(c);
    c->token = start;
    const struct jtype *type = javac_read_type(c);
    if (type->kind == K_ARRAY && javac_at(c, "{"))
        return javac_initial(c, type);
    if (type->kind != K_VOID && javac_take(c, "[")) {
        struct node *count = javac_initial(c, javac_plain(K_INT));
        javac_expect(c, "]");
        if (javac_at(c, "["))
            javac_refuse(c, "new with several dimensions is not known");
        return javac_node(
            c, (struct node){.op = OP_NEW_ARRAY,
                             .a = count,
                             .type = javac_type(c, (struct jtype){.kind = K_ARRAY, .a = type})});
    }
    return javac_cast(c, call(c, class, NULL, bytes_str("new")), type);
}

static struct node *primary(struct compiler *c)
{
    struct bytes class;
    if (c->token->kind == TOKEN_LITERAL)
        return javac_constant(c, c->token++->value);
    if (javac_at(c, "true") || javac_at(c, "false"))
        return javac_constant(c, whole(K_BOOLEAN, c->token++->text.p[0] == 't'));
    if (javac_take(c, "null"))
        return javac_constant(c, whole(K_NULL, 0));
    if (javac_take(c, "udfContext"))
        return javac_constant(c, whole(K_CONTEXT, 0));
    if (javac_take(c, "new"))
        return creation(c);
    if (javac_take(c, "(")) {
        struct node *n = javac_expression(c);
        javac_expect(c, ")");
        return n;
    }
    for (const struct local *l = c->locals; l && c->token->kind == TOKEN_WORD; l = l->outer) {
        java_spend(&c->m, 1);
        if (bytes_equal(l->name, c->token->text)) {
            c->token++;
            return javac_node(c, *l->node);
        }
    }
    const struct java_token *start = c->token;
    if (!javac_class_name(c, &class))
        unknown(c);
    javac_expect(c, ".");
    if (!javac_at(c, "class"))
        return call(c, class, NULL, javac_word(c));
    c->token = start;
    struct node *n = javac_constant(c, whole(K_CLASS, 0));
    struct jtype meant = *javac_read_type(c);
    meant.boxed = meant.kind <= K_DOUBLE;
    n->type = javac_type(c, (struct jtype){.kind = K_CLASS, .a = javac_type(c, meant)});
    c->token += 2;
    return n;
}

static struct node *postfix(struct compiler *c)
{
    for (struct node *n = primary(c);;) {
        if (javac_take(c, ".")) {
            n = call(c, BYTES_NULL, n, javac_word(c));
        } else if (n->type->kind == K_ARRAY && n->type->a && javac_take(c, "[")) {
            struct node *index = javac_initial(c, javac_plain(K_INT));
            javac_expect(c, "]");
            n = javac_node(c,
                           (struct node){.op = OP_ELEMENT, .type = n->type->a, .a = n, .b = index});
        } else if (javac_at(c, "++") || javac_at(c, "--")) {
            n = update(c, n, c->token++->text.p[0], int_constant(c, 1));
            n->sign = true;
        } else {
            return n;
        }
    }
}

static struct node *signed_number(struct compiler *c, bool negative)
{
    struct node *n = unary(c);
    enum kind kind = n->type->kind > K_INT && n->type->kind <= K_DOUBLE ? n->type->kind : K_INT;
    n = javac_assigned(c, n, javac_plain(kind));
    if (negative && n->op == OP_CONSTANT && kind == K_INT)
        return javac_constant(c, java_convert(whole(K_LONG, -n->constant.i), K_INT));
    return negative ? javac_node(c, (struct node){.op = OP_NEGATE, .type = n->type, .a = n}) : n;
}

static struct node *prefixed(struct compiler *c)
{
    const struct java_token *start = c->token;
    if (javac_take(c, "++") || javac_take(c, "--"))
        return update(c, unary(c), start->text.p[0], int_constant(c, 1));
    if (javac_take(c, "+") || javac_take(c, "-"))
        return signed_number(c, start->text.p[0] == '-');
    if (javac_take(c, "~"))
        return javac_binary(c, '^', unary(c), int_constant(c, -1));
    if (javac_take(c, "!"))
        return javac_binary(c, '^', unary(c), javac_constant(c, whole(K_BOOLEAN, true)));
    const struct jtype *type = javac_take(c, "(") ? javac_read_type(c) : NULL;
    if (type && javac_take(c, ")"))
        return javac_cast(c, unary(c), type);
    c->token = start;
    return postfix(c);
}

static struct node *unary(struct compiler *c)
{
    javac_descend(c);
    struct node *n = prefixed(c);
    c->depth--;
    return n;
}

/* Those of level 0 assign. */
static const struct infix {
    const char *text;
    int sign, level;
} infixes[] = {
    {"=", 0, 0},           {"+=", '+', 0},         {"-=", '-', 0},
    {"*=", '*', 0},        {"/=", '/', 0},         {"%=", '%', 0},
    {"&=", '&', 0},        {"|=", '|', 0},         {"^=", '^', 0},
    {"<<=", SIGN_LEFT, 0}, {">>=", SIGN_RIGHT, 0}, {">>>=", SIGN_UNSIGNED, 0},
    {"||", SIGN_OR, 1},    {"&&", SIGN_AND, 2},    {"|", '|', 3},
    {"^", '^', 4},         {"&", '&', 5},          {"==", SIGN_EQ, 6},
    {"!=", SIGN_NE, 6},    {"<", '<', 7},          {">", '>', 7},
    {"<=", SIGN_LE, 7},    {">=", SIGN_GE, 7},     {"instanceof", 0, 7},
    {"<<", SIGN_LEFT, 8},  {">>", SIGN_RIGHT, 8},  {">>>", SIGN_UNSIGNED, 8},
    {"+", '+', 9},         {"-", '-', 9},          {"*", '*', 10},
    {"/", '/', 10},        {"%", '%', 10},
};

/* Reads an operator of these levels, if one stands here. */
static const struct infix *take_infix(struct compiler *c, int lowest, int highest)
{
    const struct java_token *t = c->token;
    struct bytes text = t->text;
    for (; bytes_equal_str(t->text, ">") && t[1].text.p == t->text.p + 1 &&
           (bytes_equal_str(t[1].text, ">") || bytes_equal_str(t[1].text, "="));
         t++)
        text.n++;
    for (const struct infix *o = infixes; o < infixes + sizeof infixes / sizeof *o; o++)
        if (o->level >= lowest && o->level <= highest && bytes_equal_str(text, o->text)) {
            c->token = t + 1;
            return o;
        }
    return NULL;
}

static struct node *binary(struct compiler *c, int level)
{
    struct node *n = unary(c);
    javac_descend(c);
    for (const struct infix *o; (o = take_infix(c, level, 10));) {
        if (o->sign) {
            n = javac_binary(c, o->sign, n, binary(c, o->level + 1));
            continue;
        }
        const struct jtype *tested = javac_read_type(c);
        if (tested == NULL)
            unknown(c);
        n = javac_node(
            c, (struct node){
                   .op = OP_INSTANCEOF, .type = javac_plain(K_BOOLEAN), .a = n, .tested = tested});
    }
    c->depth--;
    return n;
}

struct node *javac_expression(struct compiler *c)
{
    struct node *n = binary(c, 1);
    const struct infix *o;
    javac_descend(c);
    if (javac_take(c, "?")) {
        struct node *yes = javac_expression(c);
        javac_expect(c, ":");
        n = javac_choice(c, n, yes, javac_expression(c));
    } else if ((o = take_infix(c, 0, 0))) {
        struct node *value = javac_expression(c);
        n = o->sign ? update(c, n, o->sign, value) : javac_store(c, n, value);
    }
    c->depth--;
    return n;
}
