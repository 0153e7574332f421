/* Planted bugs of work that goes by an unconfirmed clock or schema: see plant.c. */
#include "cql/schema/items.h"
#include "cql/schema/purged.h"
#include "server/control/control.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

const struct table *plant_stale_tokens(const struct schema *s, int64_t alive_s, int64_t now_s)
{
    const struct table *t = schema_table(s, bytes_str("dynamodb"), bytes_str(ITEMS_TOKENS_TABLE));
    struct old_data rows = {SOURCE_RETURNING_NODE, ANY_TOKEN,
                            .created = {(alive_s < 0 ? now_s : alive_s) * 1000000}};
    return t && purge_may_uncover(t, &rows, (struct wall_us){now_s * 1000000}) ? t : NULL;
}

/* --- TTL -------------------------------------------------------------------------------------- */

/* The question is its own answer. In the runs of these bugs, only the expiry asks control. */
WRAPS(shard_own_change);
struct message_change __wrap_shard_own_change(const struct shard *s, struct sender *sender,
                                              struct arena *a)
{
    struct message_change m = __real_shard_own_change(s, sender, a);
    if (plant_is(PLANT_EXPIRY_BY_WRONG_CLOCK) || plant_is(PLANT_EXPIRY_BY_OLD_SCHEMA))
        message_reply(&(struct message_queue){0}, &m.head, OK);
    return m;
}

/* The timestamps that a wrong clock leaves behind are another bug, which would be found first. */
WRAPS(timestamps_next);
int64_t __wrap_timestamps_next(struct timestamps *t, struct now now)
{
    if (plant_is(PLANT_EXPIRY_BY_WRONG_CLOCK))
        timestamps_confirm(t, now);
    return __real_timestamps_next(t, now);
}

WRAPS(control_time_is_unsure);
bool __wrap_control_time_is_unsure(const struct control *c)
{
    return !plant_is(PLANT_EXPIRY_BY_WRONG_CLOCK) && __real_control_time_is_unsure(c);
}

/* --- Changes of tables ------------------------------------------------------------------------ */

static bool was_protected;

WRAPS(items_check_basis);
err_t __wrap_items_check_basis(const struct schema *s, const struct items_basis *basis,
                               struct fail *fail)
{
    static const char on[] = "\"DeletionProtectionEnabled\":true";
    const struct table *t = basis ? schema_table_by_id(s, &basis->id) : NULL;
    bool is_skipped = plant_is(t ? PLANT_PROTECTION_UNCONFIRMED : PLANT_DEFINITION_INHERITED);
    was_protected = basis && memmem(basis->definition.p, basis->definition.n, on, strlen(on));
    return __real_items_check_basis(s, is_skipped ? NULL : basis, fail);
}

/* Only the definition that the node has based the statement on counts. */
err_t change_check_unprotected(const struct table *t, struct fail *fail);
WRAPS(change_check_unprotected);
err_t __wrap_change_check_unprotected(const struct table *t, struct fail *fail)
{
    return plant_is(PLANT_PROTECTION_UNCONFIRMED) && !was_protected
               ? OK
               : __real_change_check_unprotected(t, fail);
}

/* A table is dropped in one step, while its writes are under way. */
WRAPS(items_drop_table);
err_t __wrap_items_drop_table(const struct schema *s, const struct table *t,
                              const struct schema_env *env, struct schema_change *change,
                              struct fail *fail)
{
    struct schema_env changed = *env;
    changed.defers_drops &= !plant_is(PLANT_DROP_UNSETTLED);
    return __real_items_drop_table(s, t, &changed, change, fail);
}

/* Successive streams are told apart only by their times, with an allowance for slow clocks. */
WRAPS(item_stream_begin);
bool __wrap_item_stream_begin(struct json *definition, struct item_streams earlier,
                              struct bytes view_type, int64_t now_ms, struct arena *a)
{
    bool fits = __real_item_stream_begin(definition, earlier, view_type, now_ms, a);
    if (plant_is(PLANT_STREAMS_SHARE_TAG) && earlier.count) {
        json_set(a, definition, "StreamTag", NULL);
        json_set(a, definition, "StreamBeginsMs",
                 json_of_integer(a, now_ms - NODES_APART_S * 1000));
    }
    return fits;
}
