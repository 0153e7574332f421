/* Roles in the metadata log. They stand beside the schema, so a change of either meets the newest
 * state of both: no grant outlives what it is about, and a role is judged by what it may do at the
 * very moment of the change. */
#include "cql/schema/patch.h"
#include "server/cluster/metadata/metadata_priv.h"

void metadata_access_follow(struct metadata_state *next, const struct metadata_state *s,
                            uint32_t author)
{
    struct access *before = next->access;
    next->access =
        access_follow(before, s->schema, next->schema, author, s->features >= FEATURE_MASKS);
    access_unref(before);
}

err_t metadata_apply_access(struct metadata_state *next, const struct metadata_state *s,
                            struct cur *c, struct fail *fail)
{
    uint64_t author = cur_varint(c);
    struct bytes patch = cur_lstr(c), schema = cur_take(c, cur_left(c));
    if (!cur_ok(c) || author > ROLE_OWNER || s->features < FEATURE_ACCESS ||
        (patch.n == 0 && schema.n == 0))
        return fail_set(fail, ERR_CORRUPT, "The metadata entry does not fit: bad roles");
    if (patch.n) {
        struct access *access;
        TRY(access_patch_apply(s->access, patch, &access, fail));
        access_unref(next->access);
        next->access = access;
    }
    if (schema.n == 0) {
        next->schema = schema_ref(s->schema);
        return OK;
    }
    TRY(schema_patch_apply(s->schema, schema, &next->schema, fail));
    metadata_access_follow(next, s, (uint32_t)author);
    return metadata_follow_schema(next, s->schema, fail);
}

static void put_entry(struct metadata *m, struct proposal *p, const struct schema *schema,
                      const struct access *access)
{
    struct buf patch = {0};
    if (access)
        access_patch_encode(m->state->access, access, &patch);
    metadata_entry_begin(&p->value, METADATA_ACCESS, metadata_self(m), prng_u64(&m->random));
    buf_varint(&p->value, p->schema.author);
    buf_lstr(&p->value, buf_bytes(&patch));
    if (schema)
        schema_patch_encode(m->state->schema, schema, &p->value);
    buf_free(&patch);
}

err_t metadata_access_make(struct metadata *m, struct proposal *p, bool *done, struct fail *fail)
{
    struct schema *schema = NULL;
    struct access *access = NULL;
    err_t err = p->schema.change_access(p->schema.tag, m->state, m->now, &schema, &access);
    *done = err == OK && schema == NULL && access == NULL;
    if (err == OK && !*done)
        put_entry(m, p, schema, access);
    if (err == OK && schema) {
        err = metadata_features_check(m, schema, fail);
        metadata_streams_first(m, p, schema);
    }
    schema_unref(schema);
    access_unref(access);
    return err;
}
