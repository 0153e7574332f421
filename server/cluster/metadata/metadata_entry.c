/* Entries of the metadata log: their bytes, and what each makes of a state. Everything that an
 * entry does follows from the state and the entry alone, so that all nodes come to the same; what
 * does not fit the state is refused, by the voters before they accept it.
 *
 *     FOUND  = cluster_id(16) name member schema             schema empty: the initial one
 *     JOIN   = member                                         number and epoch 0: they follow from the state
 *     SCHEMA = a patch of the schema
 *     VOTERS = avoided { number }                             the voters follow
 *     CHANGE = JOIN member                                    as JOIN
 *            | REPLACE number member                          of whom it replaces, whose tokens it has
 *            | LEAVE number 0 | REMOVE number loss_accepted(u8)
 *     STEP   = a plan (change.c)
 *     CANCEL, ACCEPT_LOSS = id
 *     FEATURES = number                                       more than before: features.h
 *     ACCESS = author length patch patch                      of the roles, then of the schema
 *     STREAMS: see metadata_streams.c
 *     BACKUP: see metadata_backup.c */
#include "cql/schema/patch.h"
#include "server/cluster/metadata/metadata_priv.h"

#define FORMAT_VERSION 1

void metadata_entry_begin(struct buf *out, enum metadata_kind kind, member_number proposer,
                          uint64_t nonce)
{
    buf_u8(out, FORMAT_VERSION);
    buf_u8(out, (uint8_t)kind);
    buf_be16(out, proposer);
    buf_be64(out, nonce);
}

void metadata_entry_found(struct buf *out, const struct uuid *cluster_id, struct bytes name,
                          const struct metadata_member *founder, struct schema *schema)
{
    buf_put(out, cluster_id->b, sizeof cluster_id->b);
    buf_lstr(out, name);
    metadata_put_member(out, founder);
    if (schema)
        schema_encode(schema, out);
}

void metadata_entry_join(struct buf *out, const struct metadata_member *m)
{
    metadata_put_member(out, m);
}

void metadata_entry_voters(struct buf *out, const member_number *avoided, size_t count)
{
    buf_varint(out, count);
    for (size_t i = 0; i < count; i++)
        buf_varint(out, avoided[i]);
}

void metadata_entry_features(struct buf *out, uint32_t features)
{
    buf_varint(out, features);
}

/* --- Applying -------------------------------------------------------------------------------- */

static err_t unfit(struct fail *fail, const char *what)
{
    return fail_set(fail, ERR_CORRUPT, "The metadata entry does not fit: %s", what);
}

static err_t apply_found(struct metadata_state *s, struct cur *c, struct fail *fail)
{
    struct bytes id = cur_take(c, sizeof s->cluster_id.b), name = cur_lstr(c);
    if (!cur_ok(c) || !metadata_name_is_sound(name))
        return unfit(fail, "bad name of the cluster");
    memcpy(s->cluster_id.b, id.p, id.n);
    s->cluster_name = arena_dup(&s->arena, name);
    s->members = arena_array(&s->arena, struct metadata_member, 1);
    TRY(metadata_read_member(c, &s->arena, &s->members[0], fail));
    s->members[0].number = 1;
    s->members[0].joined_epoch = s->epoch;
    s->members_count = 1;
    s->next_number = 2;
    if (cur_at_end(c)) {
        s->schema = schema_initial();
        return OK;
    }
    return schema_decode(cur_take(c, cur_left(c)), &s->schema, fail);
}

static bool has_same_tokens(const struct metadata_member *a, const struct metadata_member *b)
{
    return a->tokens_count == b->tokens_count &&
           memcmp(a->tokens, b->tokens, a->tokens_count * sizeof *a->tokens) == 0;
}

err_t metadata_add_member(struct metadata_state *s, struct cur *c, member_number replaced,
                          struct fail *fail)
{
    struct metadata_member *m = &s->members[s->members_count]; /* metadata_state_new() left room */
    TRY(metadata_read_member(c, &s->arena, m, fail));
    if (!cur_at_end(c))
        return unfit(fail, "bad member");
    if (s->members_count >= MEMBERS_MAX || s->next_number == UINT16_MAX)
        return unfit(fail, "too many members");
    if (metadata_state_member_by_id(s, &m->host_id))
        return unfit(fail, "a member joins twice");
    if (replaced && !has_same_tokens(m, metadata_state_member(s, replaced)))
        return unfit(fail, "who replaces a member has its tokens");
    for (uint32_t i = 0; i < m->tokens_count && !replaced; i++)
        if (metadata_state_has_token(s, m->tokens[i]))
            return unfit(fail, "two members have one token");
    m->number = s->next_number++;
    m->joined_epoch = s->epoch;
    s->members_count++;
    return OK;
}

static err_t apply_join(struct metadata_state *s, struct cur *c, struct fail *fail)
{
    if (metadata_state_holds_data(s))
        return unfit(fail, "the cluster holds user data");
    return metadata_add_member(s, c, MEMBER_NONE, fail);
}

static err_t apply_schema(struct metadata_state *next, const struct metadata_state *s,
                          struct cur *c, struct fail *fail)
{
    TRY(schema_patch_apply(s->schema, cur_take(c, cur_left(c)), &next->schema, fail));
    metadata_access_follow(next, s, ROLE_NOBODY);
    return metadata_follow_schema(next, s->schema, fail);
}

static err_t apply_voters(struct metadata_state *s, struct cur *c, struct fail *fail)
{
    uint64_t count = cur_varint(c);
    if (!cur_ok(c) || count > s->members_count)
        return unfit(fail, "bad list of voters");
    s->avoided = arena_array(&s->arena, member_number, (size_t)count);
    s->avoided_count = (uint32_t)count;
    for (uint32_t i = 0; i < s->avoided_count; i++) {
        uint64_t number = cur_varint(c);
        if (!cur_ok(c) || number > UINT16_MAX || (i && number <= s->avoided[i - 1]) ||
            !metadata_state_member(s, (member_number)number))
            return unfit(fail, "bad list of voters");
        s->avoided[i] = (member_number)number;
    }
    return cur_at_end(c) ? OK : unfit(fail, "bad list of voters");
}

/* A number that this program does not know is well-formed: who follows the log finds that it cannot
 * (metadata_features_fit()). */
static err_t apply_features(struct metadata_state *s, struct cur *c, struct fail *fail)
{
    uint64_t features = cur_varint(c);
    if (!cur_ok(c) || !cur_at_end(c) || features <= s->features || features > UINT16_MAX)
        return unfit(fail, "bad number of features");
    s->features = (uint32_t)features;
    return OK;
}

static err_t apply_body(struct metadata_state *next, struct metadata_state *s, uint8_t kind,
                        struct cur *c, struct fail *fail)
{
    if ((s == NULL) != (kind == METADATA_FOUND))
        return unfit(fail, "a cluster is founded once, and first");
    if (s && kind != METADATA_SCHEMA && kind != METADATA_ACCESS)
        next->schema = schema_ref(s->schema);
    switch (kind) {
    case METADATA_FOUND: TRY(apply_found(next, c, fail)); break;
    case METADATA_JOIN: TRY(apply_join(next, c, fail)); break;
    case METADATA_SCHEMA: return apply_schema(next, s, c, fail);
    case METADATA_ACCESS: return metadata_apply_access(next, s, c, fail);
    case METADATA_VOTERS: TRY(apply_voters(next, c, fail)); break;
    case METADATA_CHANGE: TRY(metadata_apply_change(next, c, fail)); break;
    case METADATA_STEP: TRY(metadata_apply_step(next, c, fail)); break;
    case METADATA_CANCEL: TRY(metadata_apply_cancel(next, c, fail)); break;
    case METADATA_ACCEPT_LOSS: TRY(metadata_apply_accept_loss(next, c, fail)); break;
    case METADATA_FEATURES: TRY(apply_features(next, c, fail)); break;
    case METADATA_STREAMS: TRY(metadata_apply_streams(next, c, fail)); break;
    case METADATA_BACKUP: TRY(metadata_apply_backup(next, c, fail)); break;
    default:
        return fail_set(fail, ERR_CONFIG,
                        "The metadata log has an entry of a kind that only a newer version of "
                        "Helenus knows: upgrade this node");
    }
    metadata_state_finish_voters(next);
    return OK;
}

err_t metadata_state_apply(struct metadata_state *s, struct bytes entry,
                           struct metadata_state **out, struct fail *fail)
{
    struct cur c = cur_of(entry);
    uint8_t version = cur_u8(&c), kind = cur_u8(&c);
    cur_be16(&c);
    cur_be64(&c);
    if (!cur_ok(&c) || version != FORMAT_VERSION || entry.n > METADATA_ENTRY_MAX)
        return unfit(fail, "bad header");
    if (s && epoch_entry(s->epoch) == UINT32_MAX)
        return unfit(fail, "the log is full");
    struct metadata_state *next = metadata_state_new(s);
    next->epoch++;
    err_t err = apply_body(next, s, kind, &c, fail);
    if (err != OK) {
        metadata_state_unref(next);
        return err;
    }
    if (s)
        metadata_keep_spares(next, s->schema);
    *out = next;
    return OK;
}
