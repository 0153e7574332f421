/* See shown_key.h. */
#include "server/shard/shown_key.h"

static bool may_select(const struct shard *s, uint32_t reader, const struct table *t,
                       struct arena *a)
{
    const struct execute_access *rules = &s->node->access;
    if (reader == ROLE_NOBODY)
        return !rules->authenticates;
    return !rules->authorizes || rules->only_counts ||
           access_permits(s->host.coord.view->access, reader, PERMISSION_SELECT,
                          resource_data(a, t->keyspace, t->name));
}

struct bytes shown_row(const struct shard *s, uint32_t reader, const struct table *t,
                       struct bytes pk, struct bytes ck, struct arena *a)
{
    struct bytes *parts = arena_array(a, struct bytes, t->pk_count);
    struct buf out = buf_in(a);
    if (t->has_masked_keys || t->is_hidden || !may_select(s, reader, t, a) || pk.n == 0 ||
        !pk_decode(pk, t->pk_count, parts))
        return BYTES_NULL;
    for (uint16_t i = 0; i < t->pk_count; i++) {
        buf_put_str(&out, i ? ":" : "");
        type_to_text(t->columns[i].type, parts[i], &out);
    }
    struct cur c = cur_of(ck);
    for (uint16_t i = 0; ck.n && i < t->ck_count; i++) {
        const struct column *column = table_ck(t, i);
        struct bytes value;
        if (type_key_decode(column->type, column->desc, &c, a, &value) != OK)
            return BYTES_NULL;
        buf_u8(&out, ':');
        type_to_text(column->type, value, &out);
    }
    for (size_t i = 0; i < out.n; i++)
        out.p[i] = out.p[i] < ' ' ? '?' : out.p[i];
    return utf8_is_well_formed(buf_bytes(&out)) ? buf_bytes(&out) : BYTES_NULL;
}

struct bytes shown_key(const struct shard *s, uint32_t reader, const struct table *t,
                       struct bytes pk, struct arena *a)
{
    return shown_row(s, reader, t, pk, BYTES_NULL, a);
}

json_t *shown_key_json(const struct shard *s, struct message_admin *question, const struct table *t,
                       struct bytes pk, struct token token)
{
    uint32_t reader = (uint32_t)number_at(question->args, "reader");
    struct bytes key = shown_key(s, reader, t, pk, &question->arena);
    return key.n ? json_of_text(key) : json_sprintf("token(%lld)", (long long)token.value);
}
