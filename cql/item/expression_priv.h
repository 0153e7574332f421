/* The trees of expressions, and the steps that build, check and evaluate them.
 *
 * An expression has at most ITEM_EXPRESSION_OPERATORS_MAX operators, and a path at most
 * ITEM_DEPTH_MAX steps. These limits bound all recursion over trees and paths. */
#ifndef CQL_ITEM_EXPRESSION_PRIV_H
#define CQL_ITEM_EXPRESSION_PRIV_H

#include "cql/item/search.h"
#include "cql/item/value_priv.h"

/* Sets of types, which an operator accepts. */
#define TYPE(name) (1u << ITEM_##name)
#define ANY_TYPE   ((1u << ITEM_TYPES) - 1)
#define SCALARS    (TYPE(S) | TYPE(N) | TYPE(B))

/* One step of a document path: the name of a map's member or, if that is null, a list's index. */
struct item_path_step {
    struct bytes name;
    uint32_t index;
};

/* The first step is always a name. */
struct item_path {
    struct item_path_step *steps;
    size_t count;
};

enum item_node_kind {
    NODE_PATH, /* its children are its steps, as they were written */
    NODE_NAME,
    NODE_INDEX,
    NODE_VALUE,
    NODE_LIST, /* the paths of a projection, or the sections of an update */
    /* The sections of an update, and their actions. An action's first child is a path. */
    NODE_SET,
    NODE_REMOVE,
    NODE_ADD,
    NODE_DELETE,
    /* All from here on count as operators. */
    NODE_AND,
    NODE_OR,
    NODE_NOT,
    NODE_EQ,
    NODE_NE,
    NODE_LT,
    NODE_LE,
    NODE_GT,
    NODE_GE,
    NODE_BETWEEN,
    NODE_IN,
    NODE_PLUS,
    NODE_MINUS,
    NODE_CALL, /* a function, until its name is resolved to one of the following */
    NODE_EXISTS,
    NODE_NOT_EXISTS,
    NODE_HAS_TYPE,
    NODE_BEGINS_WITH,
    NODE_CONTAINS,
    NODE_SIZE,
    NODE_IF_NOT_EXISTS,
    NODE_LIST_APPEND,
    NODE_KINDS
};

struct item_node {
    enum item_node_kind kind;
    bool has_parentheses;
    uint32_t count;    /* of children */
    struct bytes text; /* of a name, an index, a placeholder or a function's name */
    struct item_node *first, *last, *next;
    /* These are set when placeholders are resolved. */
    struct item_path path;
    const struct item_value *value;
};

struct item_condition {
    const struct item_node *root;
    bool is_legacy;
};

/* A path of a projection, or one that an update changes. */
struct item_target {
    struct item_path path;
    const struct item_node *action; /* of an update */
    size_t position;                /* in the expression */
};

/* The targets are in the order of their paths. No two overlap or conflict. */
struct item_targets {
    struct item_target *at;
    size_t count;
};

struct item_projection {
    struct item_targets targets;
};

struct item_update {
    struct item_targets targets;
    bool is_legacy;
};

/* --- tree.c ----------------------------------------------------------------------------------- */

struct item_node *item_node_new(struct arena *a, enum item_node_kind kind, struct bytes text);
/* Appends a child, and returns the parent. */
struct item_node *item_node_add(struct item_node *parent, struct item_node *child);
/* Returns the name that messages give to an operator, a function or a section. */
const char *item_node_name(enum item_node_kind kind);

/* --- grammar.y, lexer.re, parse.c ------------------------------------------------------------- */

enum item_grammar { ITEM_GRAMMAR_CONDITION, ITEM_GRAMMAR_UPDATE, ITEM_GRAMMAR_PROJECTION };

struct item_parse {
    struct arena *arena;
    struct cur rest;
    struct bytes previous, token;
    struct item_node *root;
    size_t operators_count;
    bool is_refused, has_redundant_parentheses;
};

/* Takes the next token, and returns its number. Returns 0 and an empty text at the end. */
int item_lex(struct cur *rest, struct bytes *text_out);
/* Parses p->rest. After a syntax error, p->is_refused is set and p->token is the culprit. */
void item_grammar_parse(struct item_parse *p, enum item_grammar grammar);
/* Checks an expression's size and syntax. Messages lack the prefix that names the parameter. */
err_t item_parse(enum item_grammar grammar, struct bytes text, struct arena *a,
                 struct item_node **out, struct fail *fail) MUST_USE;

/* --- placeholders.c --------------------------------------------------------------------------- */

/* ExpressionAttributeNames, whose values have the type S, or ExpressionAttributeValues. */
struct item_placeholders {
    struct item_value map;
    bool *is_used; /* for each member */
};

struct item_substitutions {
    struct item_placeholders names, values;
};

/* Either map may be NULL. With is_terse, the message for an invalid value does not name its key. */
err_t item_substitutions_read(const struct json *names, const struct json *values, bool is_terse,
                              struct arena *a, struct item_substitutions *out,
                              struct fail *fail) MUST_USE;
/* Returns what a placeholder stands for and marks it as used, or returns NULL. */
const struct item_value *item_placeholder_use(struct item_placeholders *p, struct bytes key);
err_t item_substitutions_check_used(const struct item_substitutions *s, struct arena *a,
                                    struct fail *fail) MUST_USE;

/* --- resolve.c -------------------------------------------------------------------------------- */

/* Resolves the placeholders and functions of a parsed tree, and checks its operands. For an update
 * or a projection it also gives the targets. Messages lack the prefix that names the parameter. */
err_t item_resolve(enum item_grammar grammar, struct item_node *root, struct item_substitutions *s,
                   struct arena *a, struct item_targets *targets_out, struct fail *fail) MUST_USE;

/* --- legacy.c: each takes the parameter's JSON. An empty map of conditions gives NULL --------- */

err_t item_legacy_expected(const struct json *map, bool is_or, struct arena *a,
                           const struct item_condition **out, struct fail *fail) MUST_USE;
err_t item_legacy_conditions(const struct json *map, bool is_or, struct arena *a,
                             const struct item_condition **out, struct fail *fail) MUST_USE;
err_t item_legacy_updates(const struct json *map, struct arena *a, const struct item_update **out,
                          struct fail *fail) MUST_USE;
err_t item_legacy_projection(const struct json *list, struct arena *a,
                             const struct item_projection **out, struct fail *fail) MUST_USE;

/* --- path.c ----------------------------------------------------------------------------------- */

int item_step_compare(const struct item_path_step *a, const struct item_path_step *b);
/* Returns the number of steps at the start of both paths that are equal. */
size_t item_path_common(struct item_path a, struct item_path b);
/* Returns a path as messages show it: [a, [0], b]. */
const char *item_path_show(struct item_path path, struct arena *a);
/* Returns the value at a path, or NULL. */
const struct item_value *item_path_find(struct item_path path, const struct item_value *item);
/* Refuses a path that descends into an attribute of a key. */
err_t item_path_check_keys(struct item_path path, struct item_keys keys,
                           struct fail *fail) MUST_USE;

void item_targets_sort(struct item_targets targets);
/* Returns the end of the run of targets from `from` on that have the same step at this depth. */
size_t item_targets_run_end(struct item_targets targets, size_t from, size_t to, size_t depth);
/* Returns an item that has only values[i] at the path of each target i. NULL values are left out,
 * and the remaining elements of a list move up. */
struct item_value item_targets_assemble(struct item_targets targets,
                                        const struct item_value *const *values, struct arena *a);
/* Returns the parts of an item at the targets' paths. */
struct item_value item_targets_project(struct item_targets targets, const struct item_value *item,
                                       struct arena *a);

/* --- update.c --------------------------------------------------------------------------------- */

/* Checks all that does not depend on the old item. */
err_t item_update_check(const struct item_update *update, struct item_keys keys,
                        struct fail *fail) MUST_USE;

/* True unless the update only sets top-level attributes to given values, or removes them. */
bool item_update_reads(const struct item_update *update);

struct item_updated {
    struct item_value item;
    size_t size;
    const struct item_value **written; /* for each target; NULL where there is no value now */
};

/* Returns ERR_INVALID if the update does not fit the item, or if the result is invalid. */
err_t item_update_apply(const struct item_update *update, struct item_keys keys,
                        const struct item_value *old, struct arena *a, struct item_updated *out,
                        struct fail *fail) MUST_USE;

#endif
