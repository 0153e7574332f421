/* Types: their names, conversions and promotions (JLS chapter 5), and which method a call means. */
#include "cql/func/java/compile_priv.h"

/* The first of a kind names it in messages. The kind of what has only static members is K_VOID. */
static const struct class
{
    const char *name;
    enum kind kind;
    bool boxed;
} classes[] = {
#define PRIMITIVE(name, box, kind) \
    {name, kind, false},           \
    {                              \
        box, kind, true            \
    }
#define CLASS(name, kind) \
    {                     \
        name, kind, false \
    }
    PRIMITIVE("boolean", "Boolean", K_BOOLEAN),
    PRIMITIVE("byte", "Byte", K_BYTE),
    PRIMITIVE("short", "Short", K_SHORT),
    PRIMITIVE("char", "Character", K_CHAR),
    PRIMITIVE("int", "Integer", K_INT),
    PRIMITIVE("long", "Long", K_LONG),
    PRIMITIVE("float", "Float", K_FLOAT),
    PRIMITIVE("double", "Double", K_DOUBLE),
    CLASS("Object", K_OBJECT),
    CLASS("Number", K_NUMBER),
    CLASS("String", K_STRING),
    CLASS("StringBuilder", K_BUILDER),
    CLASS("StringBuffer", K_BUILDER),
    CLASS("BigInteger", K_BIGINT),
    CLASS("BigDecimal", K_DECIMAL),
    CLASS("RoundingMode", K_ROUNDING),
    CLASS("UUID", K_UUID),
    CLASS("Date", K_DATE),
    CLASS("ByteBuffer", K_BUFFER),
    CLASS("TupleValue", K_TUPLE),
    CLASS("UDTValue", K_UDT),
    CLASS("Collection", K_COLLECTION),
    CLASS("List", K_LIST),
    CLASS("ArrayList", K_LIST),
    CLASS("LinkedList", K_LIST),
    CLASS("Set", K_SET),
    CLASS("HashSet", K_SET),
    CLASS("LinkedHashSet", K_SET),
    CLASS("TreeSet", K_SET),
    CLASS("Map", K_MAP),
    CLASS("HashMap", K_MAP),
    CLASS("LinkedHashMap", K_MAP),
    CLASS("TreeMap", K_MAP),
    CLASS("Entry", K_ENTRY),
    CLASS("Iterator", K_ITERATOR),
    CLASS("Exception", K_EXCEPTION),
    CLASS("UDFContext", K_CONTEXT),
    CLASS("Math", K_VOID),
    CLASS("Collections", K_VOID),
    CLASS("Arrays", K_VOID),
    CLASS("Objects", K_VOID),
};
#define CLASSES_END (classes + sizeof classes / sizeof *classes)

static const struct class *class_named(struct bytes name)
{
    for (const struct class *k = classes; k < CLASSES_END; k++)
        if (bytes_equal_str(name, k->name))
            return k;
    return NULL;
}

static const char *name_of(const struct jtype *t)
{
    for (const struct class *k = classes; k < CLASSES_END && t->kind != K_VOID; k++)
        if (k->kind == t->kind && k->boxed == t->boxed)
            return k->name;
    return t->kind == K_NULL    ? "null"
           : t->kind == K_VOID  ? "void"
           : t->kind == K_ARRAY ? "array"
           : t->kind == K_CLASS ? "Class"
                                : "LocalDate, InetAddress or Duration";
}

const struct jtype *javac_type(struct compiler *c, struct jtype t)
{
    return memcpy(java_alloc(&c->m, 1, sizeof t), &t, sizeof t);
}

const struct jtype *javac_plain(enum kind kind)
{
#define ONE(k)      \
    {               \
        .kind = (k) \
    }
#define EIGHT(k) \
    ONE(k), ONE(k + 1), ONE(k + 2), ONE(k + 3), ONE(k + 4), ONE(k + 5), ONE(k + 6), ONE(k + 7)
    static const struct jtype all[] = {EIGHT(0), EIGHT(8), EIGHT(16), EIGHT(24), ONE(32)};
    _Static_assert(K_VOID < sizeof all / sizeof *all, "a type for each kind");
    return &all[kind];
}

/* Object for what is unknown, the box for a primitive. */
static const struct jtype *reference(struct compiler *c, const struct jtype *t)
{
    if (t == NULL || t->kind == K_NULL)
        return javac_plain(K_OBJECT);
    return jtype_is_primitive(t) ? javac_type(c, (struct jtype){.kind = t->kind, .boxed = true})
                                 : t;
}

const struct jtype *javac_type_of(struct compiler *c, const struct type *t, bool boxed)
{
    struct jtype j = {.kind = java_kind_of(t)};
    j.boxed = boxed && j.kind <= K_DOUBLE;
    if (j.kind >= K_LIST)
        j.a = javac_type_of(c, t->params[0], true);
    if (j.kind == K_MAP)
        j.b = javac_type_of(c, t->params[1], true);
    return javac_type(c, j);
}

bool javac_class_name(struct compiler *c, struct bytes *out)
{
    const struct java_token *t = c->token;
    bool has_package = javac_at(c, "java") || javac_at(c, "org") || javac_at(c, "com");
    while (has_package && t->kind == TOKEN_WORD && t->text.p[0] >= 'a' &&
           bytes_equal_str(t[1].text, "."))
        t += 2;
    if (bytes_equal_str(t->text, "Map") && bytes_equal_str(t[1].text, ".") &&
        bytes_equal_str(t[2].text, "Entry"))
        t += 2;
    if (t != c->token && class_named(t->text) == NULL)
        javac_refuse(c, "%.*s is not known", (int)(t->text.p + t->text.n - c->token->text.p),
                     (const char *)c->token->text.p);
    if (class_named(t->text) == NULL)
        return false;
    *out = t->text;
    c->token = t + 1;
    return true;
}

static const struct jtype *read_parameter(struct compiler *c)
{
    if (javac_take(c, "?") && !javac_take(c, "extends"))
        return NULL;
    const struct jtype *t = javac_read_type(c);
    if (t == NULL || t->kind == K_VOID)
        javac_refuse(c, "%.*s is not known", BYTES_FMT(c->token->text));
    return reference(c, t);
}

const struct jtype *javac_read_type(struct compiler *c)
{
    struct bytes name;
    if (!javac_class_name(c, &name))
        return NULL;
    struct jtype t = {.kind = class_named(name)->kind, .boxed = class_named(name)->boxed};
    javac_descend(c);
    if (javac_take(c, "<") && !javac_take(c, ">")) {
        t.a = read_parameter(c);
        t.b = javac_take(c, ",") ? read_parameter(c) : NULL;
        javac_expect(c, ">");
    }
    c->depth--;
    for (; t.kind != K_VOID && javac_at(c, "[") && bytes_equal_str(c->token[1].text, "]");
         c->token += 2)
        t = (struct jtype){.kind = K_ARRAY, .a = javac_type(c, t)};
    return javac_type(c, t);
}

struct node *javac_node(struct compiler *c, struct node n)
{
    const struct node *children[] = {n.a, n.b, n.c};
    for (size_t i = 0; i < 3; i++)
        for (const struct node *child = children[i]; child; child = child->next)
            n.depth = child->depth >= n.depth ? child->depth + 1 : n.depth;
    if (n.depth > JAVA_DEPTH_MAX)
        javac_refuse(c, "it is nested more than %d deep", JAVA_DEPTH_MAX);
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

static bool fits(const struct jtype *from, const struct jtype *to, bool boxing)
{
    if (from->kind == K_VOID || (!boxing && jtype_is_primitive(from) != jtype_is_primitive(to)))
        return false;
    if (jtype_is_primitive(to))
        return widens(from->kind, to->kind);
    return from->kind == K_NULL || kind_is_a(from->kind, to->kind);
}

/* True of an int constant that a byte, short or char can hold. */
static bool narrows(const struct node *n, enum kind to)
{
    return n->op == OP_CONSTANT && n->type->kind >= K_BYTE && n->type->kind <= K_INT &&
           to >= K_BYTE && to <= K_CHAR && java_convert(n->constant, to).i == n->constant.i;
}

struct node *javac_assigned(struct compiler *c, struct node *n, const struct jtype *to)
{
    if (narrows(n, to->kind))
        n = primitive(c, n, to->kind);
    if (!fits(n->type, to, true))
        javac_refuse(c, "cannot convert from %s to %s", name_of(n->type), name_of(to));
    if (jtype_is_primitive(to))
        return primitive(c, n, to->kind);
    return jtype_is_primitive(n->type) ? wrapped(c, OP_BOX, reference(c, n->type), n) : n;
}

struct node *javac_cast(struct compiler *c, struct node *n, const struct jtype *to)
{
    if (jtype_is_primitive(to) && kind_is_number(to->kind) && kind_is_number(n->type->kind))
        return primitive(c, n, to->kind);
    if (n->type->kind != to->kind && n->type->kind != K_VOID && to->kind != K_VOID &&
        kind_is_a(to->kind, n->type->kind))
        n = wrapped(c, OP_CHECK, reference(c, to), n);
    n = javac_assigned(c, n, to);
    return jtype_is_primitive(to) ? n : wrapped(c, OP_CHECK, to, n);
}

static enum kind promoted(enum kind x, enum kind y)
{
    enum kind wider = x > y ? x : y;
    return wider > K_INT ? wider : K_INT;
}

struct node *javac_choice(struct compiler *c, struct node *test, struct node *x, struct node *y)
{
    const struct jtype *s = x->type, *t = y->type, *type;
    if (s->kind == t->kind)
        type = s->boxed || (s->a == NULL && t->a) ? t : s;
    else if (kind_is_number(s->kind) && kind_is_number(t->kind))
        type = javac_plain(t->kind == K_INT && narrows(y, s->kind)    ? s->kind
                           : s->kind == K_INT && narrows(x, t->kind)  ? t->kind
                           : s->kind <= K_SHORT && t->kind <= K_SHORT ? K_SHORT
                                                                      : promoted(s->kind, t->kind));
    else
        type = reference(c, fits(s, reference(c, t), true) && t->kind != K_NULL ? t
                            : fits(t, reference(c, s), true)                    ? s
                                                                                : NULL);
    test = javac_assigned(c, test, javac_plain(K_BOOLEAN));
    x = javac_assigned(c, x, type);
    y = javac_assigned(c, y, type);
    return javac_node(c, (struct node){.op = OP_CHOOSE, .type = type, .a = test, .b = x, .c = y});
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
        javac_refuse(c, "the operator does not take %s and %s", name_of(x->type), name_of(y->type));
    kind = shifts ? promoted(s, s) : kind;
    bool compares = equality || sign == '<' || sign == '>' || sign == SIGN_LE || sign == SIGN_GE;
    return javac_node(c, (struct node){.op = OP_BINARY,
                                       .sign = sign,
                                       .type = compares ? truth : javac_plain(kind),
                                       .a = primitive(c, x, kind),
                                       .b = primitive(c, y, kind)});
}

static const struct jtype *generic(struct compiler *c, enum kind kind, const struct jtype *a,
                                   const struct jtype *b)
{
    return javac_type(c, (struct jtype){.kind = kind, .a = a, .b = b});
}

/* What a letter of library.def stands for in a call. */
static const struct jtype *type_of_letter(struct compiler *c, char letter, struct node **args,
                                          size_t count)
{
    static const char letters[] = "ZBSCIJFDTXNMUWRYtuQpPKO*[v";
    static const enum kind kinds[] = {
        K_BOOLEAN,  K_BYTE,   K_SHORT,   K_CHAR,   K_INT,        K_LONG, K_FLOAT,
        K_DOUBLE,   K_STRING, K_BUILDER, K_BIGINT, K_DECIMAL,    K_UUID, K_DATE,
        K_ROUNDING, K_BUFFER, K_TUPLE,   K_UDT,    K_COLLECTION, K_LIST, K_MAP,
        K_CLASS,    K_OBJECT, K_OBJECT,  K_ARRAY,  K_VOID};
    if (strchr(letters, letter))
        return javac_plain(kinds[strchr(letters, letter) - letters]);
    const struct jtype *first = count ? args[0]->type : javac_plain(K_OBJECT),
                       *last = count ? args[count - 1]->type : first;
    switch (letter) {
    case '=': return first;
    case 'E': return reference(c, first->a);
    case 'V': return reference(c, first->b);
    case 'k': return generic(c, K_SET, first->a, NULL);
    case 'l': return generic(c, K_LIST, first->a, NULL);
    case 'r': return generic(c, K_ITERATOR, first->a, NULL);
    case 'w': return generic(c, K_COLLECTION, first->b, NULL);
    case 'e': return generic(c, K_SET, generic(c, K_ENTRY, first->a, first->b), NULL);
    case 'x': return generic(c, K_LIST, reference(c, first), NULL);
    case 'h': return javac_plain(K_SET);
    case 'L': return generic(c, K_LIST, last->a, NULL);
    case 'H': return generic(c, K_SET, last->a, NULL);
    case 'G': return generic(c, K_MAP, count > 1 ? args[count - 2]->type->a : NULL, last->a);
    case 'A': return generic(c, K_ARRAY, javac_plain(K_STRING), NULL);
    case 'a': return generic(c, K_ARRAY, javac_plain(K_CHAR), NULL);
    default: return reference(c, javac_plain(kinds[strchr(letters, letter - 32) - letters]));
    }
}

/* The call of that method, or NULL if it does not take the arguments. */
static struct node *try_method(struct compiler *c, const struct method *method, struct node **args,
                               size_t count, bool boxing)
{
    const struct jtype *types[CALL_VALUES_MAX];
    const char *p = method->params;
    size_t first = method->class == NULL;
    for (size_t i = first; i < count; i++, p += *p != '*')
        if (*p == 0 || !fits(args[i]->type, types[i] = type_of_letter(c, *p, args, count), boxing))
            return NULL;
    if (*p && *p != '*')
        return NULL;
    const struct jtype *result = type_of_letter(c, method->result, args, count);
    for (size_t i = count; i-- > 0;) {
        args[i] = i < first ? args[i] : javac_assigned(c, args[i], types[i]);
        /* A small whole number has one box, such as the position of a field. */
        if (args[i]->op == OP_BOX && args[i]->type->kind == K_INT && narrows(args[i]->a, K_BYTE))
            args[i] = args[i]->a;
        args[i]->next = i + 1 < count ? args[i + 1] : NULL;
    }
    struct node *n = javac_node(
        c, (struct node){
               .op = OP_CALL, .type = result, .method = method, .a = count ? args[0] : NULL});
    return method->result == 'E' || method->result == 'V' ? wrapped(c, OP_CHECK, result, n) : n;
}

struct node *javac_call(struct compiler *c, struct bytes class, struct bytes name,
                        struct node **args, size_t count)
{
    bool is_static = !bytes_is_null(class);
    for (int boxing = 0; boxing < 2 && (is_static || args[0]->type->kind != K_VOID); boxing++)
        for (const struct method *m = java_methods; m < java_methods + java_methods_count; m++) {
            enum kind kind = is_static ? K_VOID : args[0]->type->kind;
            /* A UDT has what a tuple has. */
            bool has = is_static
                           ? m->class && bytes_equal_str(class, m->class)
                           : !m->class && kind_is_a(kind == K_UDT ? K_TUPLE : kind, m->receiver);
            struct node *n = has && bytes_equal_str(name, m->name)
                                 ? try_method(c, m, args, count, boxing)
                                 : NULL;
            if (n)
                return n;
        }
    struct buf b = buf_in(c->m.heap);
    bool is_field = name.p[0] == '.';
    buf_put_bytes(&b, is_static ? class : bytes_str(name_of(args[0]->type)));
    buf_printf(&b, is_field ? "%.*s" : ".%.*s(", BYTES_FMT(name));
    for (size_t i = !is_static; i < count; i++)
        buf_printf(&b, "%s%s", name_of(args[i]->type), i + 1 < count ? ", " : "");
    javac_refuse(c, "%.*s%s is not known", BYTES_FMT(buf_bytes(&b)), is_field ? "" : ")");
}
