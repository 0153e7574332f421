/* The compiler makes one pass: it reads tokens, and gives each node its type as it makes it. */
#ifndef CQL_FUNC_JAVA_COMPILE_PRIV_H
#define CQL_FUNC_JAVA_COMPILE_PRIV_H

#include "cql/func/java/java_priv.h"

enum token_kind { TOKEN_END, TOKEN_WORD, TOKEN_SIGN, TOKEN_LITERAL };

struct java_token {
    enum token_kind kind;
    struct bytes text;
    struct value value;
};

struct local {
    struct bytes name;
    struct node *node;
    struct local *outer;
};

struct compiler {
    struct java_program *program;
    /* Makes the constants, in the arena of the program. Its `escape` is the compiler's too. */
    struct machine m;
    const struct java_token *token;
    struct local *locals;
    const struct jtype *returns;
    unsigned depth, loops, switches;
};

/* --- lexer.c --- */
/* Gives up, with the line of the current token. */
_Noreturn void javac_refuse(struct compiler *c, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
void javac_read_tokens(struct compiler *c);
bool javac_at(const struct compiler *c, const char *text);
bool javac_take(struct compiler *c, const char *text);
void javac_expect(struct compiler *c, const char *text);
struct bytes javac_word(struct compiler *c);

/* --- typing.c --- */
const struct jtype *javac_type(struct compiler *c, struct jtype t);
const struct jtype *javac_plain(enum kind kind);
const struct jtype *javac_type_of(struct compiler *c, const struct type *t, bool boxed);
/* Reads the name of a class, with its package if it has one. False, with nothing read, if none
 * stands here. */
bool javac_class_name(struct compiler *c, struct bytes *out);
/* Reads a type. NULL, with nothing read, if none stands here. */
const struct jtype *javac_read_type(struct compiler *c);
struct node *javac_node(struct compiler *c, struct node n);
struct node *javac_constant(struct compiler *c, struct value v);
/* n as a value of that type, as an assignment converts it, or as a cast does. */
struct node *javac_assigned(struct compiler *c, struct node *n, const struct jtype *to);
struct node *javac_cast(struct compiler *c, struct node *n, const struct jtype *to);
struct node *javac_binary(struct compiler *c, int sign, struct node *x, struct node *y);
struct node *javac_choice(struct compiler *c, struct node *test, struct node *x, struct node *y);
/* A call of the library: static if class is not null, else the receiver is the first of args. */
struct node *javac_call(struct compiler *c, struct bytes class, struct bytes name,
                        struct node **args, size_t count);

/* --- expression.c --- */
void javac_descend(struct compiler *c);
struct node *javac_expression(struct compiler *c);
/* An expression, or { … } for an array, as a value of that type. */
struct node *javac_initial(struct compiler *c, const struct jtype *type);
struct node *javac_new_slot(struct compiler *c, const struct jtype *type);
struct node *javac_store(struct compiler *c, struct node *place, struct node *value);

#endif
