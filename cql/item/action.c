/* Reads, binds and applies one action. See action.h. */
#include "cql/item/parameters_priv.h"

#define CONDITIONAL \
    (PARAMETER(CONDITION) | PARAMETER(NAMES) | PARAMETER(VALUES) | PARAMETER(RETURNS_ON_FAILURE))
#define WRITE (CONDITIONAL | PARAMETER(EXPECTED) | PARAMETER(OPERATOR) | PARAMETER(RETURNS))

static const unsigned known_parameters[ITEM_ACTION_KINDS] = {
    [ITEM_PUT] = PARAMETER(ITEM) | WRITE,
    [ITEM_UPDATE] = PARAMETER(KEY) | WRITE | PARAMETER(UPDATE) | PARAMETER(ATTRIBUTE_UPDATES),
    [ITEM_DELETE] = PARAMETER(KEY) | WRITE,
    [ITEM_CHECK] = PARAMETER(KEY) | CONDITIONAL,
    [ITEM_GET] =
        PARAMETER(KEY) | PARAMETER(PROJECTION) | PARAMETER(NAMES) | PARAMETER(ATTRIBUTES_TO_GET),
};

static err_t read_returns(const struct item_parameters *p, struct item_action *action,
                          struct fail *fail)
{
    static const char *const names[] = {[ITEM_RETURN_NONE] = "NONE",
                                        [ITEM_RETURN_ALL_OLD] = "ALL_OLD",
                                        [ITEM_RETURN_UPDATED_OLD] = "UPDATED_OLD",
                                        [ITEM_RETURN_ALL_NEW] = "ALL_NEW",
                                        [ITEM_RETURN_UPDATED_NEW] = "UPDATED_NEW"};
    const struct json *j = p->at[PARAMETER_RETURNS_ON_FAILURE];
    action->returns_old_on_failure = j && bytes_equal_str(j->text, names[ITEM_RETURN_ALL_OLD]);
    if ((j = p->at[PARAMETER_RETURNS]) == NULL)
        return OK;
    bool is_update = action->kind == ITEM_UPDATE;
    enum item_returns last = is_update ? ITEM_RETURN_UPDATED_NEW : ITEM_RETURN_ALL_OLD;
    for (action->returns = 0; action->returns <= last; action->returns++)
        if (bytes_equal_str(j->text, names[action->returns]))
            return OK;
    return fail_set(fail, ERR_INVALID, "%s",
                    is_update ? "Return values set to invalid value"
                              : "ReturnValues can only be ALL_OLD or NONE");
}

static err_t refuse_missing(const char *member, struct fail *fail)
{
    return fail_set(fail, ERR_INVALID,
                    "1 validation error detected: Value null at '%s' failed to satisfy constraint: "
                    "Member must not be null",
                    member);
}

err_t item_action_read(enum item_action_kind kind, const struct json *parameters, struct arena *a,
                       struct item_action *out, struct fail *fail)
{
    *out = (struct item_action){.kind = kind, .parameters = parameters};
    struct item_parameters p;
    TRY(item_parameters_find(parameters, known_parameters[kind], a, &p, fail));
    const struct json *item = p.at[kind == ITEM_PUT ? PARAMETER_ITEM : PARAMETER_KEY];
    if (item == NULL)
        return refuse_missing(kind == ITEM_PUT ? "item" : "key", fail);
    if (kind == ITEM_CHECK && p.at[PARAMETER_CONDITION] == NULL)
        return refuse_missing("conditionExpression", fail);
    TRY(item_read(item, a, &out->item, fail));
    TRY(read_returns(&p, out, fail));
    if (kind == ITEM_PUT && (out->size = item_size(&out->item)) > ITEM_BYTES_MAX)
        return fail_set(fail, ERR_INVALID, "Item size has exceeded the maximum allowed size");
    struct item_trees trees;
    TRY(item_parameters_read(&p, a, &trees, fail));
    out->condition = trees.condition;
    out->update = trees.update;
    out->projection = trees.projection;
    return OK;
}

err_t item_action_bind(struct item_action *action, struct item_keys keys, struct arena *a,
                       struct fail *fail)
{
    if (action->kind == ITEM_PUT)
        return item_key_of_item(keys, &action->item, a, action->key, fail);
    TRY(item_key_values(keys.schemas, &action->item, a, action->key, fail));
    for (size_t i = 0; action->projection && i < action->projection->targets.count; i++)
        TRY(item_path_check_keys(action->projection->targets.at[i].path, keys, fail));
    return action->update ? item_update_check(action->update, keys, fail) : OK;
}

static bool compares_images(const struct item_action *action)
{
    return action->import && !(action->import & ITEM_OVERWRITES);
}

bool item_action_reads(const struct item_action *action)
{
    return action->kind == ITEM_GET || action->condition || action->returns != ITEM_RETURN_NONE ||
           compares_images(action) || (action->update && item_update_reads(action->update));
}

bool item_action_is_idempotent(const struct item_action *action)
{
    return action->condition == NULL && !(action->update && item_update_reads(action->update));
}

/* --- Applying --------------------------------------------------------------------------------- */

/* `size` is the item's size if it is known, from which the length of its text is estimated. */
static struct bytes text_of(const struct item_value *item, size_t size, struct arena *a)
{
    struct buf text = buf_in(a);
    buf_reserve(&text, size + 16 * (size_t)item->count + 2);
    item_put(&text, item);
    return buf_bytes(&text);
}

static struct bytes text_unless_empty(struct item_value item, struct arena *a)
{
    return item.count ? text_of(&item, 0, a) : BYTES_NULL;
}

/* An update creates a missing item, unless it is AttributeUpdates and only deletes. */
static bool creates_item(const struct item_update *update)
{
    for (size_t i = 0; i < update->targets.count; i++) {
        enum item_node_kind kind = update->targets.at[i].action->kind;
        if (kind == NODE_SET || kind == NODE_ADD)
            return true;
    }
    return !update->is_legacy;
}

/* out->text is the old text at first. */
static void apply_update(const struct item_action *action, struct item_keys keys,
                         const struct item_value *old, struct arena *a, struct item_outcome *out)
{
    static const struct item_update nothing = {0};
    const struct item_update *update = action->update ? action->update : &nothing;
    bool exists = !bytes_is_null(out->text);
    if (!exists && !creates_item(update))
        return;
    struct item_updated updated;
    struct fail fail = {.arena = a};
    if (item_update_apply(update, keys, exists ? old : &action->item, a, &updated, &fail) != OK) {
        out->reason = ITEM_REFUSED;
        out->message = fail.message;
        return;
    }
    out->size = updated.size;
    out->text = text_of(&updated.item, updated.size, a);
    if (action->returns == ITEM_RETURN_ALL_NEW)
        out->returned = out->text;
    else if (action->returns == ITEM_RETURN_UPDATED_OLD)
        out->returned = text_unless_empty(item_targets_project(update->targets, old, a), a);
    else if (action->returns == ITEM_RETURN_UPDATED_NEW)
        out->returned =
            text_unless_empty(item_targets_assemble(update->targets, updated.written, a), a);
}

err_t item_action_apply(const struct item_action *action, struct item_keys keys, struct bytes old,
                        struct arena *a, struct item_outcome *out)
{
    *out = (struct item_outcome){.text = old};
    struct item_value item = {.type = ITEM_M};
    bool exists = !bytes_is_null(old);
    if (exists && (action->condition || action->projection || action->kind == ITEM_UPDATE))
        TRY(item_load(old, a, &item));
    if (action->condition && !item_matches(action->condition, &item, a)) {
        out->reason = ITEM_CONDITION_FAILED;
        out->returned = action->returns_old_on_failure ? old : BYTES_NULL;
        return OK;
    }
    if (action->kind == ITEM_PUT) {
        out->size = action->size;
        out->text = text_of(&action->item, action->size, a);
    } else if (action->kind == ITEM_UPDATE) {
        apply_update(action, keys, &item, a, out);
    } else if (action->kind == ITEM_DELETE) {
        out->text = BYTES_NULL;
    }
    if (compares_images(action) && !bytes_equal(old, action->old_image) &&
        !bytes_equal(old, out->text) && (exists || !(action->import & ITEM_MAY_BE_MISSING))) {
        *out = (struct item_outcome){.reason = ITEM_CONDITION_FAILED, .text = old};
        return OK;
    }
    if (exists && action->projection) {
        struct item_value projected = item_project(action->projection, &item, a);
        out->returned = text_of(&projected, 0, a);
    } else if (action->kind == ITEM_GET ||
               (action->returns == ITEM_RETURN_ALL_OLD && out->reason == ITEM_ACCEPTED)) {
        out->returned = old;
    }
    return OK;
}
