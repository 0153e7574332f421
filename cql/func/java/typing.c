/* Types, conversions and promotions (JLS chapter 5), and constant expressions. */
#include "cql/func/java/compile_priv.h"

const struct jtype *javac_type(struct compiler *c, struct jtype t)
{
    return memcpy(java_alloc(&c->m, 1, sizeof t), &t, sizeof t);
}

const struct jtype *javac_plain(enum kind kind)
{
    static const struct jtype all[] = {
#define KIND(name, parent, traits) {.kind = K_##name},
#include "cql/func/java/library.def"
    };
    return &all[kind];
}

const struct jtype *javac_reference(struct compiler *c, const struct jtype *t)
{
    static const struct jtype vague = {.kind = K_OBJECT, .is_vague = true};
    if (t == NULL || t->kind == K_NULL)
        return &vague;
    return jtype_is_primitive(t) ? javac_type(c, (struct jtype){.kind = t->kind, .boxed = true})
                                 : t;
}

const struct jtype *javac_type_of(struct compiler *c, const struct type *t, bool boxed)
{
    struct jtype j = {.kind = java_kind_of(t)};
    j.boxed = boxed && j.kind <= K_DOUBLE;
    if (j.kind == K_LIST || j.kind == K_SET || j.kind == K_MAP)
        j.a = javac_type_of(c, t->params[0], true);
    if (j.kind == K_MAP)
        j.b = javac_type_of(c, t->params[1], true);
    return javac_type(c, j);
}

static bool is_constant(const struct node *n)
{
    return n == NULL || n->op == OP_CONSTANT;
}

static bool can_fold(const struct node *n)
{
    if (n->op >= OP_BLOCK || !jtype_is_primitive(n->type) || !is_constant(n->a) ||
        !is_constant(n->b) || !is_constant(n->c))
        return false;
    switch (n->op) {
    case OP_CALL: return n->member->is_static && !strchr(n->member->signature, '(');
    case OP_BINARY: /* A division by zero throws when it is reached. */
        return (n->sign != '/' && n->sign != '%') || n->type->kind >= K_FLOAT || n->b->constant.i;
    case OP_NEGATE:
    case OP_SAME:
    case OP_CHOOSE: return true;
    default: return false;
    }
}

struct node *javac_node(struct compiler *c, struct node n)
{
    if (can_fold(&n))
        return javac_constant(c, java_evaluate(&c->m, &n));
    const struct node *children[] = {n.a, n.b, n.c};
    for (size_t i = 0; i < 3; i++)
        for (const struct node *child = children[i]; child; child = child->next)
            n.depth = child->depth >= n.depth ? child->depth + 1 : n.depth;
    if (n.depth > JAVA_DEPTH_MAX)
        javac_unsupported(c, "it is nested more than %d deep", JAVA_DEPTH_MAX);
    return memcpy(java_alloc(&c->m, 1, sizeof n), &n, sizeof n);
}

struct node *javac_constant(struct compiler *c, struct value v)
{
    return javac_node(c,
                      (struct node){.op = OP_CONSTANT, .type = javac_plain(v.kind), .constant = v});
}

static struct node *wrapped(struct compiler *c, enum op op, const struct jtype *type,
                            struct node *n)
{
    return javac_node(c, (struct node){.op = op, .type = type, .a = n});
}

static struct node *primitive(struct compiler *c, struct node *n, enum kind kind)
{
    if (n->type->kind == kind && !n->type->boxed)
        return n;
    if (n->op == OP_CONSTANT)
        return javac_constant(c, java_convert(n->constant, kind));
    return wrapped(c, OP_CONVERT, javac_plain(kind), n);
}

static bool widens(enum kind from, enum kind to)
{
    return from == to || (kind_is_number(from) && kind_is_number(to) && from < to && to != K_CHAR);
}

bool javac_fits(const struct jtype *from, const struct jtype *to, bool boxing)
{
    if (from->kind == K_VOID || (!boxing && jtype_is_primitive(from) != jtype_is_primitive(to)))
        return false;
    if (jtype_is_primitive(to))
        return widens(from->kind, to->kind);
    for (; from->kind == K_ARRAY && to->kind == K_ARRAY; from = from->a, to = to->a)
        if (jtype_is_primitive(from->a) || jtype_is_primitive(to->a))
            return from->a->kind == to->a->kind && from->a->boxed == to->a->boxed;
        else if (from->a->is_vague)
            return true;
    return from->kind == K_NULL || kind_is_a(from->kind, to->kind);
}

/* True of an int constant that a byte, short or char can hold. */
static bool narrows(const struct node *n, enum kind to)
{
    return n->op == OP_CONSTANT && n->type->kind >= K_BYTE && n->type->kind <= K_INT &&
           to >= K_BYTE && to <= K_CHAR && java_convert(n->constant, to).i == n->constant.i;
}

static struct node *boxed(struct compiler *c, struct node *n)
{
    /* A small whole number has one box, such as the position of a field. */
    if (n->type->kind == K_INT && narrows(n, K_BYTE))
        return javac_node(c, (struct node){.op = OP_CONSTANT,
                                           .type = javac_reference(c, n->type),
                                           .constant = n->constant});
    return wrapped(c, OP_BOX, javac_reference(c, n->type), n);
}

struct node *javac_assigned(struct compiler *c, struct node *n, const struct jtype *to)
{
    if (narrows(n, to->kind))
        n = primitive(c, n, to->kind);
    if (!javac_fits(n->type, to, true)) {
        c->is_in_doubt |= jtype_is_vague(n->type);
        javac_error(c, "cannot convert from %s to %s", javac_name_of(n->type), javac_name_of(to));
    }
    if (jtype_is_primitive(to))
        return primitive(c, n, to->kind);
    return jtype_is_primitive(n->type) ? boxed(c, n) : n;
}

/* True of the types that have no subtypes. Java allows most casts between the others. */
static bool is_final(const struct jtype *t)
{
    return t->kind <= K_DOUBLE || t->kind == K_STRING || t->kind == K_VOID;
}

struct node *javac_cast(struct compiler *c, struct node *n, const struct jtype *to)
{
    if (jtype_is_primitive(to) && kind_is_number(to->kind) && kind_is_number(n->type->kind))
        return primitive(c, n, to->kind);
    if (!is_final(n->type) && (!is_final(to) || kind_is_a(to->kind, n->type->kind)))
        n = wrapped(c, OP_CHECK, javac_reference(c, to), n);
    n = javac_assigned(c, n, to);
    return jtype_is_primitive(to) || n->type == to ? n : wrapped(c, OP_CHECK, to, n);
}

static enum kind promoted(enum kind x, enum kind y)
{
    enum kind wider = x > y ? x : y;
    return wider > K_INT ? wider : K_INT;
}

/* Returns the type that can hold two types of the same kind. */
static const struct jtype *common(struct compiler *c, const struct jtype *s, const struct jtype *t)
{
    if (s->kind == K_ARRAY)
        return javac_fits(s, t, false) ? t : javac_fits(t, s, false) ? s : javac_reference(c, NULL);
    if (s->a == NULL || t->a == NULL)
        return s->boxed || t->a || t->is_vague ? t : s;
    struct jtype both = *s;
    both.a = s->a->is_vague ? t->a : t->a->is_vague || s->a->kind == t->a->kind ? s->a : NULL;
    if (s->b && t->b)
        both.b = s->b->is_vague ? t->b : t->b->is_vague || s->b->kind == t->b->kind ? s->b : NULL;
    return javac_type(c, both);
}

struct node *javac_choice(struct compiler *c, struct node *test, struct node *x, struct node *y)
{
    const struct jtype *s = x->type, *t = y->type, *type;
    if (s->kind == t->kind)
        type = common(c, s, t);
    else if (kind_is_number(s->kind) && kind_is_number(t->kind))
        type = javac_plain(t->kind == K_INT && narrows(y, s->kind)    ? s->kind
                           : s->kind == K_INT && narrows(x, t->kind)  ? t->kind
                           : s->kind <= K_SHORT && t->kind <= K_SHORT ? K_SHORT
                                                                      : promoted(s->kind, t->kind));
    else
        type =
            javac_reference(c, javac_fits(s, javac_reference(c, t), true) && t->kind != K_NULL ? t
                               : javac_fits(t, javac_reference(c, s), true) ? s
                                                                            : NULL);
    test = javac_assigned(c, test, javac_plain(K_BOOLEAN));
    x = javac_assigned(c, x, type);
    y = javac_assigned(c, y, type);
    return javac_node(c, (struct node){.op = OP_CHOOSE, .type = type, .a = test, .b = x, .c = y});
}

static _Noreturn void wrong_operands(struct compiler *c, bool equality, const struct jtype *s,
                                     const struct jtype *t)
{
    /* Java can compare a primitive with an Object or a Number. */
    c->is_in_doubt |= s->is_vague || t->is_vague ||
                      (equality && (kind_is_a(K_NUMBER, s->kind) || kind_is_a(K_NUMBER, t->kind)));
    javac_error(c, "the operator does not take %s and %s", javac_name_of(s), javac_name_of(t));
}

struct node *javac_binary(struct compiler *c, int sign, struct node *x, struct node *y)
{
    enum kind s = x->type->kind, t = y->type->kind, kind = promoted(s, t);
    const struct jtype *truth = javac_plain(K_BOOLEAN);
    bool equality = sign == SIGN_EQ || sign == SIGN_NE, shifts = sign <= SIGN_UNSIGNED;
    bool bits = sign == '&' || sign == '|' || sign == '^', has_values = s != K_VOID && t != K_VOID;
    if (sign == SIGN_AND || sign == SIGN_OR) {
        struct node *known = javac_constant(c, whole(K_BOOLEAN, sign == SIGN_OR));
        y = javac_assigned(c, y, truth);
        return sign == SIGN_AND ? javac_choice(c, x, y, known) : javac_choice(c, x, known, y);
    }
    if (sign == '+' && has_values && (s == K_STRING || t == K_STRING))
        return javac_node(
            c, (struct node){.op = OP_CONCAT, .type = javac_plain(K_STRING), .a = x, .b = y});
    if (equality && has_values && !jtype_is_primitive(x->type) && !jtype_is_primitive(y->type))
        return javac_node(
            c, (struct node){.op = OP_SAME, .sign = sign, .type = truth, .a = x, .b = y});
    if (s == K_BOOLEAN && t == K_BOOLEAN && (equality || bits))
        kind = K_BOOLEAN;
    else if (!kind_is_number(s) || !kind_is_number(t) || ((bits || shifts) && kind > K_LONG))
        wrong_operands(c, equality, x->type, y->type);
    kind = shifts ? promoted(s, s) : kind;
    bool compares = equality || sign == '<' || sign == '>' || sign == SIGN_LE || sign == SIGN_GE;
    return javac_node(c, (struct node){.op = OP_BINARY,
                                       .sign = sign,
                                       .type = compares ? truth : javac_plain(kind),
                                       .a = primitive(c, x, kind),
                                       .b = primitive(c, y, kind)});
}
