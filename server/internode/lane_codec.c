/* Bodies by verb: see lane_codec.h. */
#include "server/internode/lane_codec.h"

#include "cql/base/list.h"
#include "cql/data/read_wire.h"
#include "cql/data/stretch.h"

enum {
    READ_DIGEST_WANTED = 1,
    READ_MARKS_WANTED = 2,
    READ_LIMIT = 8,
    READ_MORE = 1,
    READ_DIGEST = 2,
    READ_HORIZON = 4, /* of both */
    READ_TOMBSTONES = 8,
    READ_STRETCHES = 16, /* of both */
    READ_FLAGS = 31
};
/* What a peer may ask of us at once: an answer may always be shorter than what was asked for. */
enum { WRITE_KINDS = WRITE_IMPORT + 1, READ_BYTES_MAX = 32 * 1024 * 1024 };

const struct wire_verb wire_verbs[VERB_COUNT] = {
#define WIRE(name, number, body, to, shown) [VERB_##name] = {number, BODY_##body, TO_##to},
#include "server/message/verbs.def"
};

uint8_t wire_verb_decode(uint8_t number)
{
    static const uint8_t verbs[UINT8_MAX + 1] = {
#define WIRE(name, number, body, to, shown) [number] = VERB_##name,
#include "server/message/verbs.def"
    };
    /* An unknown number finds verb 0, which has another one. */
    return wire_verbs[verbs[number]].number == number ? verbs[number] : VERB_COUNT;
}

static const struct {
    err_t err;
    uint8_t wire;
} errors[] = {
    {OK, 0},
    {ERR_SERVER, 1},
    {ERR_TIMED_OUT, 2},
    {ERR_LOST, 3},
    {ERR_OVERLOADED, 4},
    {ERR_STALE, 5},
    {ERR_STALE_EPOCH, 6},
    {ERR_CORRUPT, 7},
    {ERR_IO, 8},
    {ERR_DISK_FULL, 9},
    {ERR_NOT_FOUND, 10},
    {ERR_INVALID, 11},
    {ERR_BOOTSTRAPPING, 12},
    {ERR_TRUNCATE, 13},
    {ERR_READ_FAILURE, 14},
    {ERR_TOMBSTONES, 20},
    {ERR_WRITE_FAILURE, 15},
    {ERR_UNAVAILABLE, 16},
    {ERR_OVERLAPS, 17},
    {ERR_BUSY, 18},
    {ERR_CANCELLED, 19},
    {ERR_UNINDEXED, 21},
    {ERR_READ_SIZE, 22},
};

uint8_t wire_err(err_t err)
{
    for (size_t i = 0; i < sizeof errors / sizeof *errors; i++)
        if (errors[i].err == err)
            return errors[i].wire;
    return 1;
}

err_t wire_err_decode(uint8_t wire)
{
    for (size_t i = 0; i < sizeof errors / sizeof *errors; i++)
        if (errors[i].wire == wire)
            return errors[i].err;
    return ERR_SERVER;
}

/* --- Sizes ------------------------------------------------------------------------------------ */

enum { SMALL = 64 };

static size_t command_bytes(const struct read_command *c)
{
    size_t n = SMALL;
    for (size_t i = 0; i < c->keys_count; i++)
        n += c->keys[i].n + 3;
    for (size_t i = 0; i < c->slices_count; i++)
        n += c->slices[i].lower.n + c->slices[i].upper.n + 6;
    return n;
}

size_t wire_request_bytes(const struct message *m)
{
    switch (wire_verbs[m->verb].body) {
    case BODY_WRITE: {
        const struct message_write *w = container_of(m, struct message_write, head);
        return SMALL + w->mutation.n + (size_t)w->forward_count * FORWARD_BYTES;
    }
    case BODY_READ: {
        const struct message_read *r = container_of(m, struct message_read, head);
        return SMALL + r->position.pk.n + r->position.ck.n + r->budget.stretch.bound.n +
               command_bytes(r->command);
    }
    default: return SMALL + container_of(m, struct message_bytes, head)->request.n;
    }
}

size_t wire_reply_bytes(const struct message *m)
{
    switch (wire_verbs[m->verb].body) {
    case BODY_READ: {
        const struct message_read *r = container_of(m, struct message_read, head);
        return SMALL + r->position.pk.n + r->position.ck.n + r->stretches.n + r->result.n;
    }
    case BODY_BYTES: return SMALL + container_of(m, struct message_bytes, head)->reply.n;
    case BODY_WRITE: {
        const struct write_loss *loss = container_of(m, struct message_write, head)->loss;
        return SMALL + (loss ? loss->won_bytes : 0);
    }
    default: return SMALL;
    }
}

/* --- Writes ----------------------------------------------------------------------------------- */

void wire_put_write(struct buf *out, const struct message_write *w, const uint64_t *forward_ids)
{
    buf_u8(out, w->kind);
    buf_u8(out, w->log);
    buf_varint(out, w->forward_count);
    for (uint16_t i = 0; i < w->forward_count; i++) {
        buf_be16(out, w->forward[i]->head.node);
        buf_be64(out, forward_ids[i]);
    }
    if (w->kind == WRITE_KEEP)
        buf_be16(out, w->keeps_for);
    buf_put_bytes(out, w->mutation);
}

err_t wire_get_write(struct bytes body, struct wire_write *out)
{
    struct cur c = cur_of(body);
    *out = (struct wire_write){.kind = cur_u8(&c)};
    uint8_t log = cur_u8(&c);
    uint64_t forwards = cur_varint(&c);
    if (!cur_ok(&c) || out->kind >= WRITE_KINDS || log > 1 || forwards > FORWARDS_MAX)
        return ERR_CORRUPT;
    out->log = log;
    out->forward_count = (uint16_t)forwards;
    out->forwards = cur_take(&c, (size_t)forwards * FORWARD_BYTES).p;
    if (!cur_ok(&c))
        return ERR_CORRUPT;
    for (uint16_t i = 0; i < out->forward_count; i++) {
        uint16_t member = wire_forward_member(out, i);
        if (member == 0 || member == NODE_BY_ADDRESS)
            return ERR_CORRUPT;
    }
    if (out->kind == WRITE_KEEP) {
        out->keeps_for = cur_be16(&c);
        if (!cur_ok(&c) || out->keeps_for == MEMBER_NONE || out->forward_count)
            return ERR_CORRUPT;
    }
    out->mutation = cur_take(&c, cur_left(&c));
    return OK;
}

void wire_put_loss(struct buf *out, const struct write_loss *loss)
{
    buf_u8(out, loss->row.reason);
    buf_zigzag(out, loss->row.own_us);
    buf_zigzag(out, loss->row.met_us);
    buf_put(out, loss->won, loss->won_bytes);
}

err_t wire_get_loss(struct bytes body, struct write_loss **loss)
{
    struct cur c = cur_of(body);
    *loss = NULL;
    if (body.n == 0)
        return OK;
    struct row_loss row = {.reason = cur_u8(&c)};
    row.own_us = cur_zigzag(&c);
    row.met_us = cur_zigzag(&c);
    if (!cur_ok(&c) || row.reason == LOSS_NONE || row.reason > LOSS_DELETED)
        return ERR_CORRUPT;
    *loss = write_loss_new(&row, cur_take(&c, cur_left(&c)));
    return OK;
}

/* --- Reads ------------------------------------------------------------------------------------ */

static inline void put_read_options(struct buf *out, const struct message_read *r)
{
    buf_u8(out, (uint8_t)((r->digest_wanted ? READ_DIGEST_WANTED : 0) |
                          (r->budget.marks ? READ_MARKS_WANTED : 0) |
                          (r->horizon_s != INT64_MIN ? READ_HORIZON : 0) |
                          (r->ahead_bytes_max ? READ_LIMIT : 0) |
                          (r->budget.stretch.level ? READ_STRETCHES : 0)));
    if (r->horizon_s != INT64_MIN)
        buf_zigzag(out, r->horizon_s);
    if (r->ahead_bytes_max)
        buf_varint(out, r->ahead_bytes_max);
    if (r->budget.stretch.level)
        buf_u8(out, r->budget.stretch.level);
    if (r->budget.stretch.level > STRETCH_FIRST)
        buf_lstr(out, r->budget.stretch.bound);
    read_position_encode(&r->position, out);
    read_budget_encode(&r->budget, out);
}

void wire_put_read(struct buf *out, const struct message_read *r)
{
    put_read_options(out, r);
    read_command_encode(r->command, out);
}

void wire_put_batch(struct buf *out, struct message_read *const *reads, const uint64_t *ids,
                    uint32_t count)
{
    buf_u8(out, (uint8_t)(count - 1));
    for (uint32_t i = 1; i < count; i++)
        buf_be64(out, ids[i]);
    buf_be32(out, 0);
    size_t start = out->n;
    wire_put_read(out, reads[0]);
    store_be32(out->p + start - 4, (uint32_t)(out->n - start));
    for (uint32_t i = 1; i < count; i++) {
        put_read_options(out, reads[i]);
        read_keys_encode(reads[i]->command, out);
    }
}

static inline err_t get_stretch_ask(struct cur *c, struct stretch_ask *out)
{
    out->level = cur_u8(c);
    if (__builtin_expect(out->level == STRETCH_FIRST, 1))
        return OK;
    struct bytes bound = cur_lstr(c);
    out->bound = bound.n ? bound : BYTES_NULL;
    return out->level == 0 || out->level > STRETCH_LAST ? ERR_CORRUPT : OK;
}

static inline err_t get_read_options(struct cur *c, bool is_scan, struct message_read *out)
{
    uint8_t flags = cur_u8(c);
    if (flags > READ_FLAGS)
        return ERR_CORRUPT;
    out->horizon_s = flags & READ_HORIZON ? cur_zigzag(c) : INT64_MIN;
    out->digest_wanted = flags & READ_DIGEST_WANTED;
    if (flags & READ_LIMIT) {
        uint64_t limit = cur_varint(c);
        if (is_scan || limit > UINT32_MAX)
            return ERR_CORRUPT;
        out->ahead_bytes_max = (uint32_t)limit;
    }
    struct stretch_ask stretch = {0};
    if (flags & READ_STRETCHES)
        TRY(is_scan ? ERR_CORRUPT : get_stretch_ask(c, &stretch));
    TRY(read_position_decode(c, &out->position));
    TRY(read_budget_decode(c, &out->budget));
    if (flags & READ_STRETCHES)
        out->budget.stretch = stretch;
    if (out->budget.bytes_max > READ_BYTES_MAX)
        out->budget.bytes_max = READ_BYTES_MAX;
    /* Marks help whoever merges on this node; the asker makes its own. */
    if (is_scan && (flags & READ_MARKS_WANTED))
        out->budget.marks = &out->marks;
    return OK;
}

err_t wire_get_read(struct bytes body, bool is_scan, const struct schema *schema, struct arena *a,
                    struct message_read *out)
{
    struct cur c = cur_of(body);
    TRY(get_read_options(&c, is_scan, out));
    struct read_command *command = arena_alloc(a, sizeof *command);
    TRY(read_command_decode(cur_take(&c, cur_left(&c)), schema, a, command));
    out->command = command;
    if (is_scan)
        return OK;
    if (command->is_range || command->keys_count != 1)
        return ERR_CORRUPT;
    out->token = token_of_key(command->keys[0]);
    return OK;
}

err_t wire_get_further_read(struct cur *c, const struct read_command *first, struct arena *a,
                            struct message_read *out)
{
    struct read_command *command = arena_alloc(a, sizeof *command);
    *command = *first;
    TRY(get_read_options(c, false, out));
    TRY(read_keys_decode(c, a, command));
    if (command->keys_count != 1 || command->find)
        return ERR_CORRUPT;
    out->command = command;
    out->token = token_of_key(command->keys[0]);
    return OK;
}

void wire_put_read_reply(struct buf *out, const struct message_read *r)
{
    buf_u8(out, (uint8_t)((r->more ? READ_MORE : 0) | (r->digest_wanted ? READ_DIGEST : 0) |
                          (r->horizon_s != INT64_MIN ? READ_HORIZON : 0) |
                          (r->tombstones ? READ_TOMBSTONES : 0) |
                          (r->stretches.n ? READ_STRETCHES : 0)));
    if (r->horizon_s != INT64_MIN)
        buf_zigzag(out, r->horizon_s);
    if (r->tombstones)
        buf_varint(out, r->tombstones);
    if (r->stretches.n)
        buf_lstr(out, r->stretches);
    read_position_encode(&r->position, out);
    if (r->digest_wanted)
        buf_put(out, r->digest, sizeof r->digest);
    else
        buf_put_bytes(out, buf_bytes(&r->result));
}

void wire_put_load(struct buf *out, const struct read_load *load)
{
    buf_u8(out, (uint8_t)(load->is_told + load->is_marked));
    if (!load->is_told)
        return;
    buf_varint(out, load->work_us);
    buf_be16(out, load->shards);
    buf_u8(out, load->ignore_msb);
}

bool wire_get_load(struct cur *c, struct read_load *out)
{
    uint8_t kind = cur_u8(c);
    *out = (struct read_load){0};
    if (kind == 0)
        return cur_ok(c);
    uint64_t work_us = cur_varint(c);
    uint16_t shards = cur_be16(c);
    uint8_t ignore_msb = cur_u8(c);
    if (!cur_ok(c) || kind > 2 || work_us > READ_WORK_US_MAX || shards == 0 || ignore_msb > 63)
        return false;
    *out = (struct read_load){true, kind == 2, ignore_msb, shards, (uint32_t)work_us};
    return true;
}

static __attribute__((noinline)) err_t get_stretches(struct cur *c, struct message_read *r)
{
    struct bytes list = cur_lstr(c);
    if (r->budget.stretch.level == 0 || list.n == 0)
        return ERR_CORRUPT;
    TRY(stretches_validate(list));
    r->stretches = arena_dup(&r->arena, list);
    return OK;
}

err_t wire_get_read_reply(struct bytes body, struct message_read *r)
{
    struct cur c = cur_of(body);
    uint8_t flags = cur_u8(&c);
    struct read_position position;
    int64_t horizon_s = flags & READ_HORIZON ? cur_zigzag(&c) : INT64_MIN;
    uint64_t tombstones = flags & READ_TOMBSTONES ? cur_varint(&c) : 0;
    if (flags & READ_STRETCHES)
        TRY(get_stretches(&c, r));
    TRY(read_position_decode(&c, &position));
    if (flags > READ_FLAGS || tombstones > UINT32_MAX ||
        !(flags & READ_DIGEST) != !r->digest_wanted)
        return ERR_CORRUPT;
    struct bytes rest = cur_take(&c, cur_left(&c));
    if (r->digest_wanted) {
        if (rest.n != sizeof r->digest)
            return ERR_CORRUPT;
        memcpy(r->digest, rest.p, rest.n);
    } else {
        if (r->budget.marks)
            TRY(result_mark(rest, r->budget.marks));
        buf_put_bytes(&r->result, rest);
    }
    r->more = flags & READ_MORE;
    r->horizon_s = horizon_s;
    r->tombstones = tombstones;
    r->position = position;
    r->position.pk = arena_dup(&r->arena, position.pk);
    r->position.ck = arena_dup(&r->arena, position.ck);
    return OK;
}
