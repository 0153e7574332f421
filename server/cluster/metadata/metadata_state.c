/* The state of the metadata log: how one follows from another, and its bytes.
 *
 *     state  = version(1) epoch cluster_id(16) name members { member } next_number voters { number
 *            } avoided { number } generations schema
 *     member = number host_id(16) dc rack joined_epoch tokens { token(be64) }
 *     generations = { first after }       version 2; in the first generation version 1 is written,
 *                                         which has none
 *
 *     state  = version(1) { tag length bytes }       version 3, once features are in force: 1 is the
 *                                         state as version 1 or 2, 5 the changes of membership
 *                                         (change.c) if there are any, 7 the number of features, 9
 *                                         the roles (cql/access) if there ever were any, 11 what
 *                                         members have missed (owed.c) if they have, 13 the
 *                                         generations of streams if there are any, 15 the
 *                                         continuous backup if there is one
 *
 * Tags ascend; who does not know an even one keeps it, and who does not know an odd one refuses the
 * whole.
 * Names and schema have their lengths in front, counts are varints. A state shares its schema with
 * the one before, and copies the rest: an entry changes one or the other. */
#include "cql/data/streams.h"
#include "server/cluster/metadata/metadata_priv.h"

#include <stdlib.h>

enum { VERSION_FIRST = 1, VERSION_GENERATIONS = 2, VERSION_FIELDS = 3 };
/* 3 is for members' standing. */
enum {
    FIELD_STATE = 1,
    FIELD_CHANGES = 5,
    FIELD_FEATURES = 7,
    FIELD_ACCESS = 9,
    FIELD_MISSED = 11,
    FIELD_STREAMS = 13,
    FIELD_BACKUP = 15
};

struct metadata_state *metadata_state_ref(struct metadata_state *s)
{
    __atomic_add_fetch(&s->refs, 1, __ATOMIC_RELAXED);
    return s;
}

void metadata_state_unref(struct metadata_state *s)
{
    if (s == NULL || __atomic_sub_fetch(&s->refs, 1, __ATOMIC_ACQ_REL) != 0)
        return;
    schema_unref(s->schema);
    access_unref(s->access);
    streams_unref(s->streams);
    arena_free(&s->arena);
    free(s);
}

const struct metadata_member *metadata_state_member(const struct metadata_state *s,
                                                    member_number number)
{
    uint32_t low = 0, high = s->members_count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (s->members[middle].number < number)
            low = middle + 1;
        else
            high = middle;
    }
    return low < s->members_count && s->members[low].number == number ? &s->members[low] : NULL;
}

const struct metadata_member *metadata_state_member_by_id(const struct metadata_state *s,
                                                          const struct uuid *host_id)
{
    for (uint32_t i = 0; i < s->members_count; i++)
        if (uuid_equal(&s->members[i].host_id, host_id))
            return &s->members[i];
    return NULL;
}

bool metadata_state_follows(const struct metadata_state *s, uint64_t epoch)
{
    uint64_t last = s->epoch;
    for (uint8_t i = s->generations_count; i-- > 0; last = s->generations[i].after)
        if (epoch >= s->generations[i].first)
            return epoch >> 32 == s->generations[i].first >> 32 && epoch <= last;
    return epoch <= last;
}

bool metadata_name_is_sound(struct bytes name)
{
    return name.n > 0 && name.n <= METADATA_NAME_MAX;
}

bool metadata_tokens_are_sound(const struct token *tokens, size_t count)
{
    if (count == 0 || count > METADATA_TOKENS_MAX)
        return false;
    for (size_t i = 1; i < count; i++)
        if (tokens[i].value <= tokens[i - 1].value)
            return false;
    return true;
}

static bool member_has_token(const struct metadata_member *m, struct token t)
{
    uint32_t i = token_search(m->tokens, m->tokens_count, t);
    return i < m->tokens_count && m->tokens[i].value == t.value;
}

bool metadata_state_has_token(const struct metadata_state *s, struct token t)
{
    for (uint32_t i = 0; i < s->members_count; i++)
        if (member_has_token(&s->members[i], t))
            return true;
    for (uint8_t i = 0; i < s->changes.count; i++)
        if (s->changes.items[i].kind == CHANGE_MOVE && s->changes.items[i].token.value == t.value)
            return true;
    return false;
}

bool metadata_schema_holds_data(const struct schema *s)
{
    const struct table *t;
    for (size_t i = 0; (t = schema_next_table(s, NULL, &i));)
        if (!t->is_system)
            return true;
    return false;
}

bool metadata_state_holds_data(const struct metadata_state *s)
{
    return metadata_schema_holds_data(s->schema);
}

/* A copy of all but the schema's reference, which the caller gives; before may be NULL. */
struct metadata_state *metadata_state_new(const struct metadata_state *before)
{
    struct metadata_state *s = xcalloc(1, sizeof *s);
    if (before)
        *s = *before;
    s->refs = 1;
    s->schema = NULL;
    s->access = before && before->access ? access_ref(before->access) : NULL;
    streams_ref(s->streams);
    arena_init(&s->arena, 0);
    if (before == NULL)
        return s;
    struct arena *a = &s->arena;
    s->cluster_name = arena_dup(a, before->cluster_name);
    s->extra = arena_dup(a, before->extra);
    s->backup = arena_dup(a, before->backup);
    s->missed = owed_copy(&before->missed, a, NULL, NULL);
    s->avoided = arena_array(a, member_number, before->avoided_count);
    if (before->avoided_count)
        memcpy(s->avoided, before->avoided, before->avoided_count * sizeof *s->avoided);
    /* One more: JOIN adds it. */
    s->members = arena_array(a, struct metadata_member, (size_t)before->members_count + 1);
    for (uint32_t i = 0; i < before->members_count; i++) {
        struct metadata_member *m = &s->members[i];
        *m = before->members[i];
        m->dc = arena_dup(a, m->dc);
        m->rack = arena_dup(a, m->rack);
        size_t bytes = m->tokens_count * sizeof *m->tokens;
        m->tokens = (const struct token *)arena_dup(a, bytes_of(m->tokens, bytes)).p;
    }
    return s;
}

void metadata_state_finish_voters(struct metadata_state *s)
{
    size_t count;
    const struct metadata_member *members = metadata_full_members(s, &s->arena, &count);
    s->voters_count = voters_choose(members, count, s->avoided, s->avoided_count, s->voters);
}

/* --- Bytes ----------------------------------------------------------------------------------- */

void metadata_put_member(struct buf *out, const struct metadata_member *m)
{
    buf_varint(out, m->number);
    buf_put(out, m->host_id.b, sizeof m->host_id.b);
    buf_lstr(out, m->dc);
    buf_lstr(out, m->rack);
    buf_varint(out, m->joined_epoch);
    buf_varint(out, m->tokens_count);
    for (uint32_t i = 0; i < m->tokens_count; i++)
        buf_be64(out, (uint64_t)m->tokens[i].value);
}

static void put_numbers(struct buf *out, const member_number *numbers, size_t count)
{
    buf_varint(out, count);
    for (size_t i = 0; i < count; i++)
        buf_varint(out, numbers[i]);
}

static void put_state(const struct metadata_state *s, struct buf *out)
{
    buf_u8(out, s->generations_count ? VERSION_GENERATIONS : VERSION_FIRST);
    buf_varint(out, s->epoch);
    buf_put(out, s->cluster_id.b, sizeof s->cluster_id.b);
    buf_lstr(out, s->cluster_name);
    buf_varint(out, s->members_count);
    for (uint32_t i = 0; i < s->members_count; i++)
        metadata_put_member(out, &s->members[i]);
    buf_varint(out, s->next_number);
    put_numbers(out, s->voters, s->voters_count);
    put_numbers(out, s->avoided, s->avoided_count);
    if (s->generations_count)
        buf_varint(out, s->generations_count);
    for (uint8_t i = 0; i < s->generations_count; i++) {
        buf_varint(out, s->generations[i].first);
        buf_varint(out, s->generations[i].after);
    }
    struct buf schema = {0};
    schema_encode(s->schema, &schema);
    buf_lstr(out, buf_bytes(&schema));
    buf_free(&schema);
}

/* Takes the bytes of body. Optional fields of a newer version keep their places. */
static void put_field(struct buf *out, uint64_t tag, struct buf *body, struct cur *extra)
{
    for (;;) {
        struct cur next = *extra;
        uint64_t other = cur_at_end(&next) ? UINT64_MAX : cur_varint(&next);
        if (other >= tag)
            break;
        cur_lstr(&next);
        buf_put(out, extra->p, (size_t)(next.p - extra->p));
        *extra = next;
    }
    buf_varint(out, tag);
    buf_lstr(out, buf_bytes(body));
    body->n = 0;
}

void metadata_state_encode(const struct metadata_state *s, struct buf *out)
{
    if (s->features == FEATURE_NONE) {
        put_state(s, out);
        return;
    }
    struct buf body = {0};
    struct cur extra = cur_of(s->extra);
    buf_u8(out, VERSION_FIELDS);
    put_state(s, &body);
    put_field(out, FIELD_STATE, &body, &extra);
    if (s->changes.count) {
        changes_put(&body, &s->changes);
        put_field(out, FIELD_CHANGES, &body, &extra);
    }
    buf_varint(&body, s->features);
    put_field(out, FIELD_FEATURES, &body, &extra);
    if (s->access) {
        access_encode(s->access, &body);
        put_field(out, FIELD_ACCESS, &body, &extra);
    }
    if (s->missed.count) {
        owed_put(&body, &s->missed);
        put_field(out, FIELD_MISSED, &body, &extra);
    }
    if (s->streams) {
        streams_put(&body, s->streams);
        put_field(out, FIELD_STREAMS, &body, &extra);
    }
    if (s->backup.n) {
        buf_put_bytes(&body, s->backup);
        put_field(out, FIELD_BACKUP, &body, &extra);
    }
    buf_put(out, extra.p, cur_left(&extra));
    buf_free(&body);
}

static err_t corrupt(struct fail *fail, const char *what)
{
    return fail_set(fail, ERR_CORRUPT, "The metadata cannot be decoded: %s", what);
}

static err_t newer(struct fail *fail)
{
    return fail_set(fail, ERR_CONFIG,
                    "The metadata was written by a newer version of Helenus: upgrade this node");
}

err_t metadata_read_member(struct cur *c, struct arena *a, struct metadata_member *out,
                           struct fail *fail)
{
    *out = (struct metadata_member){0};
    uint64_t number = cur_varint(c);
    struct bytes id = cur_take(c, sizeof out->host_id.b);
    struct bytes dc = cur_lstr(c), rack = cur_lstr(c);
    out->joined_epoch = cur_varint(c);
    uint64_t count = cur_varint(c);
    if (!cur_ok(c) || number >= UINT16_MAX || !metadata_name_is_sound(dc) ||
        !metadata_name_is_sound(rack) || count > METADATA_TOKENS_MAX || cur_left(c) / 8 < count)
        return corrupt(fail, "bad member");
    struct token *tokens = arena_array(a, struct token, (size_t)count);
    for (size_t i = 0; i < count; i++)
        tokens[i].value = (int64_t)cur_be64(c);
    if (!metadata_tokens_are_sound(tokens, (size_t)count))
        return corrupt(fail, "bad tokens");
    out->number = (member_number)number;
    memcpy(out->host_id.b, id.p, id.n);
    out->dc = arena_dup(a, dc);
    out->rack = arena_dup(a, rack);
    out->tokens = tokens;
    out->tokens_count = (uint32_t)count;
    return OK;
}

static int by_value(const void *a, const void *b)
{
    const struct token *x = a, *y = b;
    return (x->value > y->value) - (x->value < y->value);
}

/* Who replaces a member has the same tokens as that one. */
static bool replaces(const struct metadata_state *s, const struct metadata_member *m)
{
    const struct change *c = change_of_member(&s->changes, m->number);
    return c && c->kind == CHANGE_REPLACE && c->member == m->number;
}

err_t metadata_state_check_tokens(const struct metadata_state *s, struct fail *fail)
{
    size_t count = s->changes.count, n = 0;
    for (uint32_t i = 0; i < s->members_count; i++)
        count += s->members[i].tokens_count;
    struct token *all = xmalloc((count ? count : 1) * sizeof *all);
    for (uint32_t i = 0; i < s->members_count; i++)
        for (uint32_t j = 0; j < s->members[i].tokens_count && !replaces(s, &s->members[i]); j++)
            all[n++] = s->members[i].tokens[j];
    for (uint8_t i = 0; i < s->changes.count; i++)
        if (s->changes.items[i].kind == CHANGE_MOVE)
            all[n++] = s->changes.items[i].token;
    qsort(all, n, sizeof *all, by_value);
    bool twice = false;
    for (size_t i = 1; i < n; i++)
        twice |= all[i].value == all[i - 1].value;
    free(all);
    return twice ? corrupt(fail, "two members have one token") : OK;
}

static err_t read_members(struct cur *c, struct metadata_state *s, struct fail *fail)
{
    uint64_t count = cur_varint(c);
    if (!cur_ok(c) || count == 0 || count > MEMBERS_MAX || count > cur_left(c))
        return corrupt(fail, "bad number of members");
    s->members = arena_array(&s->arena, struct metadata_member, (size_t)count);
    struct map ids = {0};
    err_t err = OK;
    for (size_t i = 0; i < count && err == OK; i++) {
        struct metadata_member *m = &s->members[i];
        err = metadata_read_member(c, &s->arena, m, fail);
        if (err != OK)
            break;
        s->members_count++;
        if (m->number <= (i ? m[-1].number : 0) || m->joined_epoch > s->epoch ||
            map_put(&ids, bytes_of(m->host_id.b, sizeof m->host_id.b), m))
            err = corrupt(fail, "members are not in order");
    }
    map_free(&ids);
    return err;
}

/* Ascending numbers of members. */
static err_t read_numbers(struct cur *c, const struct metadata_state *s, size_t max,
                          member_number *out, size_t *count, struct fail *fail)
{
    uint64_t n = cur_varint(c);
    if (!cur_ok(c) || n > max)
        return corrupt(fail, "bad list of members");
    for (size_t i = 0; i < n; i++) {
        uint64_t number = cur_varint(c);
        if (!cur_ok(c) || number > UINT16_MAX || (i && number <= out[i - 1]) ||
            !metadata_state_member(s, (member_number)number))
            return corrupt(fail, "bad list of members");
        out[i] = (member_number)number;
    }
    *count = (size_t)n;
    return OK;
}

static err_t read_generations(struct cur *c, struct metadata_state *s, struct fail *fail)
{
    uint64_t count = cur_varint(c), before = 0;
    if (!cur_ok(c) || count == 0 || count > METADATA_GENERATIONS_KEPT)
        return corrupt(fail, "bad number of generations");
    for (uint64_t i = 0; i < count; i++) {
        struct metadata_generation *g = &s->generations[i];
        g->first = cur_varint(c);
        g->after = cur_varint(c);
        if (!cur_ok(c) || g->after < before ||
            epoch_generation(g->first) <= epoch_generation(g->after) || g->first > s->epoch)
            return corrupt(fail, "bad generation");
        before = g->first;
    }
    s->generations_count = (uint8_t)count;
    return before >> 32 == s->epoch >> 32 ? OK : corrupt(fail, "an epoch of no generation");
}

static err_t read_state(struct cur *c, struct metadata_state *s, struct fail *fail)
{
    uint8_t version = cur_u8(c);
    if (version != VERSION_FIRST && version != VERSION_GENERATIONS)
        return corrupt(fail, "unknown format version");
    s->epoch = cur_varint(c);
    struct bytes id = cur_take(c, sizeof s->cluster_id.b), name = cur_lstr(c);
    if (!cur_ok(c) || s->epoch == 0 || s->epoch >= UINT64_MAX / 2 ||
        (version == VERSION_FIRST && s->epoch > UINT32_MAX) || !metadata_name_is_sound(name))
        return corrupt(fail, "bad header");
    memcpy(s->cluster_id.b, id.p, id.n);
    s->cluster_name = arena_dup(&s->arena, name);
    TRY(read_members(c, s, fail));
    uint64_t next = cur_varint(c);
    if (!cur_ok(c) || next <= s->members[s->members_count - 1].number || next > UINT16_MAX)
        return corrupt(fail, "bad next number");
    s->next_number = (member_number)next;
    size_t voters, avoided;
    TRY(read_numbers(c, s, METADATA_VOTERS_MAX, s->voters, &voters, fail));
    if (voters == 0)
        return corrupt(fail, "no voters");
    s->avoided = arena_array(&s->arena, member_number, s->members_count);
    TRY(read_numbers(c, s, s->members_count, s->avoided, &avoided, fail));
    s->voters_count = (uint8_t)voters;
    s->avoided_count = (uint32_t)avoided;
    if (version == VERSION_GENERATIONS)
        TRY(read_generations(c, s, fail));
    struct bytes schema = cur_lstr(c);
    if (!cur_ok(c) || !cur_at_end(c))
        return corrupt(fail, "cut off, or more than there should be");
    return schema_decode(schema, &s->schema, fail);
}

static err_t read_features(struct bytes body, struct metadata_state *s, struct fail *fail)
{
    struct cur c = cur_of(body);
    uint64_t features = cur_varint(&c);
    if (!cur_ok(&c) || !cur_at_end(&c) || features == 0 || features > UINT16_MAX)
        return corrupt(fail, "bad number of features");
    s->features = (uint32_t)features;
    return OK;
}

static err_t read_changes(struct bytes body, struct metadata_state *s, struct fail *fail)
{
    struct cur c = cur_of(body);
    struct changes *q = &s->changes;
    changes_read(&c, q);
    bool good = cur_ok(&c) && cur_at_end(&c) && q->count && q->changed_epoch <= s->epoch;
    for (uint8_t i = 0; i < q->count && good; i++) {
        const struct change *x = &q->items[i];
        good = (x->member == MEMBER_NONE || metadata_state_member(s, x->member)) &&
               (x->other == MEMBER_NONE || metadata_state_member(s, x->other)) &&
               (x->kind != CHANGE_MOVE || metadata_state_member(s, x->member)->tokens_count == 1);
    }
    for (uint8_t i = 0; i < q->passed.count && good; i++)
        good = metadata_state_member(s, q->passed.members[i]) != NULL;
    size_t full = 0;
    if (good)
        metadata_full_members(s, &s->arena, &full);
    return full ? OK : corrupt(fail, "bad changes of membership");
}

static err_t read_missed(struct bytes body, struct metadata_state *s, struct fail *fail)
{
    struct cur c = cur_of(body);
    s->missed = owed_read(&c, &s->arena);
    return cur_ok(&c) && cur_at_end(&c) ? OK : corrupt(fail, "bad ranges that members have missed");
}

static err_t read_field(struct metadata_state *s, uint64_t tag, struct bytes body,
                        struct buf *extra, struct fail *fail)
{
    struct cur c = cur_of(body);
    switch (tag) {
    case FIELD_STATE: return read_state(&c, s, fail);
    case FIELD_CHANGES: return read_changes(body, s, fail);
    case FIELD_FEATURES: return read_features(body, s, fail);
    case FIELD_ACCESS: return access_decode(body, &s->access, fail);
    case FIELD_MISSED: return read_missed(body, s, fail);
    case FIELD_STREAMS:
        s->streams = streams_read(&c);
        return s->streams && cur_at_end(&c) ? OK : corrupt(fail, "bad streams");
    case FIELD_BACKUP:
        s->backup = arena_dup(&s->arena, body);
        return body.n && body.n <= METADATA_BACKUP_MAX ? OK : corrupt(fail, "bad backup setting");
    default:
        if (tag % 2)
            return newer(fail);
        buf_varint(extra, tag);
        buf_lstr(extra, body);
        return OK;
    }
}

static err_t read_fields(struct cur *c, struct metadata_state *s, struct fail *fail)
{
    struct buf extra = buf_in(&s->arena);
    for (uint64_t last = 0; !cur_at_end(c);) {
        uint64_t tag = cur_varint(c);
        struct bytes body = cur_lstr(c);
        if (!cur_ok(c) || tag <= last || (last == 0 && tag != FIELD_STATE))
            return corrupt(fail, "bad fields");
        TRY(read_field(s, tag, body, &extra, fail));
        last = tag;
    }
    s->extra = buf_bytes(&extra);
    return s->features ? OK : corrupt(fail, "no features");
}

err_t metadata_state_decode(struct bytes b, struct metadata_state **out, struct fail *fail)
{
    struct metadata_state *s = metadata_state_new(NULL);
    struct cur c = cur_of(b);
    uint8_t version = b.n ? b.p[0] : 0;
    err_t err;
    if (version == VERSION_FIELDS) {
        cur_u8(&c);
        err = read_fields(&c, s, fail);
    } else {
        err = version > VERSION_FIELDS ? newer(fail) : read_state(&c, s, fail);
    }
    if (err == OK)
        err = metadata_state_check_tokens(s, fail);
    if (err != OK) {
        metadata_state_unref(s);
        return err;
    }
    *out = s;
    return OK;
}
