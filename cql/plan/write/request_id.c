/* Executions that follow from a request id: see request_id.h. */
#include "cql/plan/write/request_id.h"

#include "cql/plan/write/modify_priv.h"

#include "cql/base/md5.h"
#include "cql/schema/purged.h"
#include "cql/types/value.h"

#define UUID_TICKS_OF_UNIX_EPOCH INT64_C(122192928000000000) /* 100 ns since 1582-10-15 */

enum { AHEAD_MAX_US = 60 * 1000 * 1000 };

/* What an execution draws from instead of the shard's own. */
struct drawn {
    struct prng random;
    struct timeuuid_gen timeuuid;
};

/* The id's time in ticks of 100 ns since 1582. Of version 7 the 12 bits behind the milliseconds
 * count as their fraction. Returns false for other versions. */
static bool ticks_of(struct bytes id, int64_t *out)
{
    if (id.n != 16 || (id.p[8] & 0xC0) != 0x80)
        return false;
    if (id.p[6] >> 4 == 1) {
        *out = uuid_ticks(id);
        return true;
    }
    int64_t ms = (int64_t)(load_be64(id.p) >> 16);
    int64_t fraction = (int64_t)(load_be16(id.p + 6) & 0xFFF) * 10000 / 4096;
    *out = UUID_TICKS_OF_UNIX_EPOCH + ms * 10000 + fraction;
    return id.p[6] >> 4 == 7;
}

bool request_id_is_one(struct bytes id)
{
    int64_t ticks;
    return ticks_of(id, &ticks);
}

static err_t eval_id(const struct statement *s, struct exec_env *env, const struct modify_part *p)
{
    struct exec_env own = *env;
    struct bytes v;
    if (s->request_id == NULL)
        return OK;
    own.values = p->values;
    own.values_count = p->values_count;
    TRY(term_eval(s->request_id, &own, &v));
    if (bytes_is_null(v) || bytes_is_unset(v))
        return fail_set(env->fail, ERR_INVALID, "Invalid %s value of request id",
                        bytes_is_null(v) ? "null" : "unset");
    env->request_id = v;
    return OK;
}

/* list - [values] removes those that were written before the id's time, however often it is tried:
 * its tombstones have that time. But which element l[0] is, and what a number is to be added to,
 * may be another one by the next attempt. */
static bool can_repeat(const struct modify_ops *ops)
{
    for (size_t i = 0; ops->needs_read && i < ops->count; i++) {
        enum modify_op_kind kind = ops->items[i].kind;
        if (kind == MODIFY_OP_SET_INDEX || kind == MODIFY_OP_DELETE_INDEX ||
            kind == MODIFY_OP_INCREASE)
            return false;
    }
    return true;
}

static err_t check_modify(const struct modify *m, int64_t age_us, struct exec_env *env)
{
    const struct table *t = m->table;
    if (t->is_counter)
        return fail_set(env->fail, ERR_INVALID, "REQUEST_ID for counters is not implemented yet");
    if (!can_repeat(&m->regular) || !can_repeat(&m->statics))
        return fail_set(env->fail, ERR_INVALID,
                        "REQUEST_ID for list[index], and for column + value of text and numbers, "
                        "is not implemented yet");
    struct old_data write = {SOURCE_BATCH, ANY_TOKEN, .created = {env->now.wall.us - age_us}};
    enum purge_cause cause = purge_may_uncover(t, &write, env->now.wall);
    /* These depend on more than the table's options. The replicas refuse the write if they
     * apply. */
    if (cause != PURGE_NONE && cause != PURGE_LOWERED && cause != PURGE_FORCED)
        return fail_set(env->fail, ERR_INVALID,
                        "The request id is older than gc_grace_seconds of %.*s.%.*s (%lld): what "
                        "it wrote may have been deleted since, and that forgotten",
                        BYTES_FMT(t->keyspace), BYTES_FMT(t->name),
                        t->options.default_time_to_live ? t->options.gc_grace_seconds
                                                        : (long long)table_grace_us(t) / 1000000);
    return OK;
}

static err_t check(const struct modify_part *parts, size_t count, int64_t age_us,
                   struct exec_env *env)
{
    if (age_us < -AHEAD_MAX_US)
        return fail_set(env->fail, ERR_INVALID,
                        "The request id is %lld s ahead of this node's clock",
                        (long long)(-age_us / 1000000));
    for (size_t i = 0; i < count; i++) {
        const struct statement *s = parts[i].statement;
        if (s->is_conditional)
            return fail_set(env->fail, ERR_INVALID, "REQUEST_ID for IF is not implemented yet");
        if (s->needs_rounds)
            return fail_set(
                env->fail, ERR_INVALID,
                "REQUEST_ID for tables with a transactional_mode is not implemented yet");
        for (uint16_t k = 0; k < s->modifies_count; k++)
            TRY(check_modify(s->modifies[k], age_us, env));
    }
    return OK;
}

/* Text and values of all parts, in their order. */
static void hash(const struct modify_part *parts, size_t count, const struct exec_env *env,
                 uint8_t out[16])
{
    struct buf b = buf_in(env->arena);
    buf_put_bytes(&b, env->request_id);
    for (size_t i = 0; i < count; i++) {
        buf_lstr(&b, parts[i].statement->ast->text);
        for (uint16_t k = 0; k < parts[i].values_count; k++) {
            struct bytes v = parts[i].values[k];
            buf_u8(&b, bytes_is_null(v) ? 0 : bytes_is_unset(v) ? 1 : 2);
            buf_lstr(&b, v);
        }
    }
    md5(buf_bytes(&b), out);
}

err_t request_id_follow(const struct modify_part *parts, size_t count, struct exec_env *env)
{
    int64_t ticks;
    uint8_t digest[16];
    TRY(eval_id(parts[0].statement, env, &parts[0]));
    if (!ticks_of(env->request_id, &ticks))
        return fail_set(env->fail, ERR_INVALID, "A request id must be a UUID of version 1 or 7");
    int64_t us = (ticks - UUID_TICKS_OF_UNIX_EPOCH) / 10;
    TRY(check(parts, count, env->now.wall.us - us, env));
    hash(parts, count, env, digest);
    struct drawn *d = arena_new(env->arena, struct drawn);
    prng_init(&d->random, load_be64(digest));
    d->timeuuid.last_ticks = ticks - 1;
    d->timeuuid.clock_seq_node = (load_be64(digest + 8) & 0x3fffffffffffffff) | 0x8000010000000000;
    env->random = &d->random;
    env->timeuuid = &d->timeuuid;
    env->request_age_us += env->now.wall.us - us;
    env->has_timestamps_of_nodes = false;
    env->now.wall.us = us;
    env->now_s = wall_s(env->now.wall);
    env->timestamp_us = us;
    return OK;
}
