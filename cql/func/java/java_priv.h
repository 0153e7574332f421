/* What the files of the machine share. Compiler and machine give up by longjmp, as all that they
 * hold is in an arena.
 *
 * The rule that makes it safe: a value has the kind that the type of its node says, or is null.
 * Where Java's generics promise more than they keep, the compiler puts a checked cast. */
#ifndef CQL_FUNC_JAVA_JAVA_PRIV_H
#define CQL_FUNC_JAVA_JAVA_PRIV_H

#include "cql/func/java/java.h"

#include <setjmp.h>

/* Numbers stand in the order in which they widen. No value has a kind from K_OBJECT on. */
enum kind {
    K_NULL,
    K_BOOLEAN,
    K_BYTE,
    K_SHORT,
    K_CHAR,
    K_INT,
    K_LONG,
    K_FLOAT,
    K_DOUBLE,
    K_DATE,
    K_ROUNDING,
    K_CLASS,
    K_CONTEXT,
    K_STRING,
    K_BUILDER,
    K_BIGINT,
    K_DECIMAL,
    K_UUID,
    K_BUFFER,
    K_OPAQUE,
    K_TUPLE,
    K_UDT,
    K_LIST,
    K_SET,
    K_MAP,
    K_ENTRY,
    K_ARRAY,
    K_ITERATOR,
    K_EXCEPTION,
    K_OBJECT,
    K_NUMBER,
    K_COLLECTION,
    K_VOID,
};

/* Of what is no primitive, `boxed` is false. The parameters are NULL where they are unknown. */
struct jtype {
    enum kind kind;
    bool boxed;
    const struct jtype *a, *b;
};

struct value {
    enum kind kind;
    /* Tells boxes apart for ==. It is 0 for those that Java keeps one of. */
    uint32_t box;
    union {
        int64_t i;        /* up to K_LONG; milliseconds of K_DATE; K_ROUNDING */
        double d;         /* K_FLOAT too */
        struct object *o; /* from K_STRING on */
    };
};

enum order { ORDER_ADDED, ORDER_HASH, ORDER_SORTED };

struct object {
    uint32_t count, room; /* of chars or items; a map has a key and a value for each entry */
    uint32_t buckets;     /* that Java's table would have, which decides ORDER_HASH */
    enum order order;
    bool read_only;
    union {
        uint16_t *chars;
        struct value *items; /* K_ENTRY: key, value, map */
        struct bytes *fields;
        struct bytes
            bytes; /* serialised: big numbers, UUIDs, buffers, K_OPAQUE; an exception's text */
    };
    union {
        const struct type *type; /* of tuples, UDTs and K_OPAQUE */
        struct object *map;      /* whose keys, values or entries this is a copy of, or NULL */
    };
};

struct machine {
    const struct java_program *program;
    struct arena *heap;
    size_t heap_bytes_max;
    /* Until the end of the slice or of the limit, whichever comes first; and how many that were at
     * the last look at both. */
    int64_t steps_left, steps_granted;
    /* What was left of the limit then. */
    int64_t steps_allowed;
    const struct java_call *call;
    err_t err; /* with which the call escapes */
    uint32_t boxes;
    unsigned depth;
    struct value *slots, result;
    struct fail *fail;
    /* Of the innermost `try`, or NULL. Only exceptions go there; limits go to `escape`. */
    jmp_buf *handler;
    struct bytes thrown;
    jmp_buf *escape;
};

/* A row of library.def, which explains the letters. The receiver is the first of the values. */
struct method {
    const char *class; /* of what is static */
    enum kind receiver;
    const char *name, *params;
    char result;
    struct value (*run)(struct machine *m, struct value *v);
};
extern const struct method java_methods[];
extern const size_t java_methods_count;

enum op {
    OP_CONSTANT,
    OP_LOCAL,
    OP_ELEMENT,
    OP_CONVERT,
    OP_BOX,
    OP_CHECK,
    OP_INSTANCEOF,
    OP_BINARY,
    OP_NEGATE,
    OP_SAME,
    OP_CONCAT,
    OP_CHOOSE,
    /* a = b. While b is computed, `slot` has the old value of a; with `sign` that is the result. */
    OP_ASSIGN,
    OP_CALL,
    OP_NEW_ARRAY,
    OP_ARRAY_OF,
    /* Statements, from here on. */
    OP_BLOCK,
    OP_IF,
    OP_LOOP,
    OP_EACH,
    OP_SWITCH,
    OP_CASE,
    OP_BREAK,
    OP_CONTINUE,
    OP_RETURN,
    OP_THROW,
    /* a is the body, b the catches, c what comes finally. */
    OP_TRY,
    /* a lists the classes, as nodes with `exception`. That comes into `slot` for the block b. */
    OP_CATCH,
};

/* Operators of more than one character. The others are their character. */
enum sign {
    SIGN_LEFT = 1,
    SIGN_RIGHT,
    SIGN_UNSIGNED,
    SIGN_LE,
    SIGN_GE,
    SIGN_EQ,
    SIGN_NE,
    SIGN_AND,
    SIGN_OR
};

struct node {
    enum op op;
    int sign;
    unsigned depth;
    uint32_t slot;
    const struct jtype *type;
    struct node *a, *b, *c, *next;
    union {
        struct value constant;
        const struct method *method;
        const struct jtype *tested;
        struct bytes exception;
    };
};

struct java_program {
    struct java_source source;
    struct node *body;
    uint32_t slots_count;
};

#define CALL_VALUES_MAX 32

static inline struct value whole(enum kind kind, int64_t i)
{
    return (struct value){.kind = kind, .i = i};
}
static inline struct value real(enum kind kind, double d)
{
    return (struct value){.kind = kind, .d = kind == K_FLOAT ? (float)d : d};
}
static inline bool kind_is_number(enum kind k)
{
    return k >= K_BYTE && k <= K_DOUBLE;
}
static inline bool jtype_is_primitive(const struct jtype *t)
{
    return t->kind >= K_BOOLEAN && t->kind <= K_DOUBLE && !t->boxed;
}
static inline bool java_names_exception(struct bytes class)
{
    return class.n >= 9 && bytes_equal_str(bytes_skip(class, class.n - 9), "Exception");
}
static inline bool kind_is_a(enum kind k, enum kind of)
{
    return k == of || of == K_OBJECT || (of == K_COLLECTION && (k == K_LIST || k == K_SET)) ||
           (of == K_NUMBER &&
            ((kind_is_number(k) && k != K_CHAR) || k == K_BIGINT || k == K_DECIMAL));
}

/* --- run.c --- */
/* A body can catch it if the text begins with the name of an exception. */
_Noreturn void java_throw(struct machine *m, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
void java_exhausted(struct machine *m);
/* Counts steps. It pauses at the end of a slice, and throws when steps or memory are used up. */
static inline void java_spend(struct machine *m, uint64_t steps)
{
    m->steps_left -= (int64_t)steps;
    if (m->steps_left < 0 || arena_bytes(m->heap) > m->heap_bytes_max)
        java_exhausted(m);
}
/* Zeroed memory, within the limit. */
void *java_alloc(struct machine *m, size_t count, size_t size);
struct value java_convert(struct value v, enum kind to);
static inline struct value java_box(struct machine *m, struct value v)
{
    v.box = v.kind <= K_LONG && v.i >= -128 && v.i <= 127 ? 0 : ++m->boxes;
    return v;
}
/* Throws if v is null. */
static inline struct value java_present(struct machine *m, struct value v)
{
    if (v.kind == K_NULL)
        java_throw(m, "java.lang.NullPointerException");
    return v;
}
/* Throws unless 0 <= index < count. */
static inline uint32_t java_index(struct machine *m, int64_t index, uint32_t count)
{
    if (index < 0 || index >= count)
        java_throw(m, "java.lang.IndexOutOfBoundsException: Index %lld out of bounds for length %u",
                   (long long)index, count);
    return (uint32_t)index;
}

/* --- object.c --- */
struct value java_new(struct machine *m, enum kind kind);
struct value java_of_bytes(struct machine *m, enum kind kind, struct bytes b);
struct value java_string(struct machine *m, struct bytes utf8);
struct bytes java_utf8(struct machine *m, struct value string);
void java_add_chars(struct machine *m, struct object *to, const uint16_t *chars, size_t count);
/* Appends what String.valueOf() gives. */
void java_add_text(struct machine *m, struct object *to, struct value v);
bool java_equal(struct machine *m, struct value x, struct value y);
int java_compare(struct machine *m, struct value x, struct value y);
int32_t java_hash(struct machine *m, struct value v);
void java_insert(struct machine *m, struct object *o, uint32_t at, struct value v);
/* Where in items the element or key is, or -1. */
int64_t java_find(struct machine *m, struct value in, struct value key);
/* Brings the items into the order in which Java would go through them. */
void java_arrange(struct machine *m, struct value v);

/* --- codec.c --- */
static inline enum kind java_kind_of(const struct type *t)
{
    switch (t->id) {
    case TYPE_BOOLEAN: return K_BOOLEAN;
    case TYPE_TINYINT: return K_BYTE;
    case TYPE_SMALLINT: return K_SHORT;
    case TYPE_INT: return K_INT;
    case TYPE_BIGINT:
    case TYPE_COUNTER:
    case TYPE_TIME: return K_LONG;
    case TYPE_FLOAT: return K_FLOAT;
    case TYPE_DOUBLE: return K_DOUBLE;
    case TYPE_TIMESTAMP: return K_DATE;
    case TYPE_ASCII:
    case TYPE_TEXT: return K_STRING;
    case TYPE_VARINT: return K_BIGINT;
    case TYPE_DECIMAL: return K_DECIMAL;
    case TYPE_UUID:
    case TYPE_TIMEUUID: return K_UUID;
    case TYPE_BLOB: return K_BUFFER;
    case TYPE_TUPLE: return K_TUPLE;
    case TYPE_UDT: return K_UDT;
    case TYPE_LIST:
    case TYPE_VECTOR: return K_LIST;
    case TYPE_SET: return K_SET;
    case TYPE_MAP: return K_MAP;
    default: return K_OPAQUE;
    }
}
struct value java_decode(struct machine *m, const struct type *t, struct bytes b);
struct bytes java_encode(struct machine *m, const struct type *t, struct value v, bool keeps_order);

/* --- format.c --- */
/* args end with a K_VOID. */
struct value java_format(struct machine *m, struct value format, const struct value *args);

/* --- regex.c --- */
bool java_matches(struct machine *m, struct value s, struct value regex);
struct value java_split(struct machine *m, struct value s, struct value regex, int64_t most);
struct value java_replace(struct machine *m, struct value s, struct value regex, struct value with,
                          bool all);

/* --- big.c: BigInteger and BigDecimal --- */
/* As java.math.RoundingMode numbers them. */
enum mode {
    MODE_UP,
    MODE_DOWN,
    MODE_CEILING,
    MODE_FLOOR,
    MODE_HALF_UP,
    MODE_HALF_DOWN,
    MODE_HALF_EVEN,
    MODE_UNNECESSARY
};
/* x sign y, both of one kind: + - * / %, and of integers m(od), g(cd), & | ^. Decimals divide
 * exactly. */
struct value java_big(struct machine *m, int sign, struct value x, struct value y);
struct value java_big_divide(struct machine *m, struct value x, struct value y, int64_t scale,
                             int64_t mode);
struct value java_big_power(struct machine *m, struct value x, int64_t exponent);
struct value java_big_stripped(struct machine *m, struct value x);
struct value java_big_of_double(struct machine *m, double d);

#endif
