/* One action on one item: Put, Update, Delete, ConditionCheck or Get. It is the whole of a request
 * such as PutItem, or one element of a batch or a transaction.
 *
 * An action takes three steps, in the order in which DynamoDB reports errors. item_action_read()
 * needs no table. item_action_bind() checks the action against the table's keys.
 * item_action_apply() is given the old item, and may be called any number of times. */
#ifndef CQL_ITEM_ACTION_H
#define CQL_ITEM_ACTION_H

#include "cql/item/key.h"

/* The numbers travel between nodes. */
enum item_action_kind {
    ITEM_PUT,
    ITEM_UPDATE,
    ITEM_DELETE,
    ITEM_CHECK,
    ITEM_GET,
    ITEM_ACTION_KINDS
};

enum item_returns {
    ITEM_RETURN_NONE,
    ITEM_RETURN_ALL_OLD,
    ITEM_RETURN_UPDATED_OLD,
    ITEM_RETURN_ALL_NEW,
    ITEM_RETURN_UPDATED_NEW,
};

/* The bits of an action that is a record of an export (export.h). They travel between nodes. */
enum item_import {
    ITEM_IS_IMPORTED = 1,
    ITEM_OVERWRITES = 2,     /* it has no condition */
    ITEM_MAY_BE_MISSING = 4, /* the table's TTL may have deleted its old item */
};

struct item_condition;
struct item_update;
struct item_projection;

struct item_action {
    enum item_action_kind kind;
    const struct json *parameters;            /* from which it was read */
    struct item_value item;                   /* Item of a Put; else Key */
    size_t size;                              /* item_size() of the Item of a Put */
    const struct item_condition *condition;   /* may be NULL */
    const struct item_update *update;         /* may be NULL */
    const struct item_projection *projection; /* of a Get; may be NULL */
    enum item_returns returns;
    bool returns_old_on_failure; /* ReturnValuesOnConditionCheckFailure */
    struct bytes key[2];         /* CQL values of the primary key, after item_action_bind() */
    uint8_t import;              /* enum item_import; 0 for a client's action */
    struct bytes old_image;      /* of a record: the text of the item before it, or null */
};

/* Reads the parameters that an action of this kind has, from a JSON object, and ignores any others:
 * Item or Key, the expressions with their names and values, ReturnValues,
 * ReturnValuesOnConditionCheckFailure, and the legacy Expected, ConditionalOperator,
 * AttributeUpdates and AttributesToGet. Accepts any JSON, as it may come from another node. */
err_t item_action_read(enum item_action_kind kind, const struct json *parameters, struct arena *a,
                       struct item_action *out, struct fail *fail) MUST_USE;
/* Checks the key, the values that a Put or an update gives to keys of indexes, and that an update
 * leaves the primary key alone. Sets action->key. */
err_t item_action_bind(struct item_action *action, struct item_keys keys, struct arena *a,
                       struct fail *fail) MUST_USE;
/* True if the old item is returned, or can decide the outcome by more than its size. The caller
 * then needs the permission to read. */
bool item_action_reads(const struct item_action *action);
/* True if a write that has succeeded is certain to succeed again, and then to change nothing. */
bool item_action_is_idempotent(const struct item_action *action);

/* The numbers travel between nodes. */
enum item_reason {
    ITEM_ACCEPTED,
    ITEM_CONDITION_FAILED,
    ITEM_REFUSED, /* the update does not fit the old item, or its result is invalid */
};

struct item_outcome {
    enum item_reason reason;
    struct bytes message; /* of ITEM_REFUSED */
    /* The stored text of the item afterwards, or null if there is none. Unless the action is
     * accepted and changes the item, it equals the old text. */
    struct bytes text;
    size_t size; /* item_size() of a changed item */
    /* What the request returns, as the text of an item, or null: ReturnValues, the projected item
     * of a Get, or the old item with ITEM_CONDITION_FAILED if that was asked for. */
    struct bytes returned;
};

/* Evaluates a bound action on the stored text of the old item, which is null if there is none. It
 * does not parse that text unless it must. Returns ERR_CORRUPT if the text is not an item. */
err_t item_action_apply(const struct item_action *action, struct item_keys keys, struct bytes old,
                        struct arena *a, struct item_outcome *out) MUST_USE;

#endif
