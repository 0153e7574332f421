/* Gossip's messages as bytes: see gossip_codec.h. */
#include "server/cluster/gossip/gossip_codec.h"

enum { FLAG_COMPLETE = 1, FLAG_ANSWER = 1 };

/* --- Addresses -------------------------------------------------------------------------------- */

void gossip_put_address(struct buf *out, struct address a)
{
    buf_u8(out, a.ip_bytes);
    buf_put(out, a.ip, a.ip_bytes);
    buf_be16(out, a.port);
}

static bool take_address(struct cur *c, struct address *out)
{
    *out = (struct address){.ip_bytes = cur_u8(c)};
    if (out->ip_bytes != 4 && out->ip_bytes != 16)
        return false;
    struct bytes ip = cur_take(c, out->ip_bytes);
    out->port = cur_be16(c);
    if (!cur_ok(c))
        return false;
    memcpy(out->ip, ip.p, ip.n);
    return true;
}

err_t gossip_get_address(struct bytes value, struct address *out)
{
    struct cur c = cur_of(value);
    struct address a;
    if (!take_address(&c, &a) || !cur_at_end(&c)) {
        *out = (struct address){0};
        return ERR_CORRUPT;
    }
    *out = a;
    return OK;
}

/* --- Reading ---------------------------------------------------------------------------------- */

static struct uuid take_uuid(struct cur *c)
{
    struct uuid id = {0};
    struct bytes b = cur_take(c, sizeof id.b);
    if (b.p)
        memcpy(id.b, b.p, sizeof id.b);
    return id;
}

struct gossip_digest gossip_take_digest(struct cur *digests)
{
    struct gossip_digest d = {.host_id = take_uuid(digests)};
    d.generation = cur_be32(digests);
    d.version = cur_varint(digests);
    return d;
}

struct gossip_entry gossip_take_entry(struct cur *values)
{
    struct gossip_entry e = {.key = cur_u8(values)};
    e.version = cur_varint(values);
    e.value = cur_lstr(values);
    return e;
}

static struct gossip_state take_head(struct cur *c)
{
    struct gossip_state s = {.host_id = take_uuid(c)};
    s.generation = cur_be32(c);
    s.since = cur_varint(c);
    s.upto = cur_varint(c);
    s.heartbeat = cur_varint(c);
    s.age_us = cur_varint(c);
    s.values_count = cur_u8(c);
    s.values = *c;
    return s;
}

struct gossip_state gossip_take_state(struct cur *states)
{
    struct gossip_state s = take_head(states);
    for (uint8_t i = 0; i < s.values_count; i++)
        gossip_take_entry(states);
    return s;
}

struct gossip_bucket gossip_take_bucket(struct cur *buckets)
{
    struct gossip_bucket b = {.count = cur_varint(buckets)};
    buckets->bad |= b.count > MEMBERS_MAX;
    b.beats = cur_take(buckets, buckets->bad ? 0 : 2 * (size_t)b.count).p;
    b.check = cur_be64(buckets);
    return b;
}

static bool take_brief(struct cur *c, struct gossip_message *out)
{
    uint8_t flags = cur_u8(c);
    out->is_answer = flags & FLAG_ANSWER;
    out->bucket_bits = cur_u8(c);
    out->buckets = *c;
    if ((flags & ~FLAG_ANSWER) || out->bucket_bits > GOSSIP_BUCKET_BITS_MAX)
        return false;
    for (uint32_t i = 0; i < 1u << out->bucket_bits && cur_ok(c); i++)
        gossip_take_bucket(c);
    return cur_ok(c) && cur_at_end(c);
}

static bool check_digests(struct cur *c, uint16_t count)
{
    for (uint16_t i = 0; i < count; i++) {
        struct gossip_digest d = gossip_take_digest(c);
        if (!cur_ok(c) || d.version > GOSSIP_VERSION_MAX)
            return false;
    }
    return true;
}

static bool check_entry(const struct gossip_entry *e)
{
    struct address a;
    if (e->key == 0 || e->key >= GOSSIP_KEYS_MAX || e->value.n > GOSSIP_VALUE_MAX)
        return false;
    return e->key != GOSSIP_ADDRESS || gossip_get_address(e->value, &a) == OK;
}

static bool check_state(struct cur *c)
{
    struct gossip_state s = take_head(c);
    if (!cur_ok(c) || s.generation == 0 || s.upto < s.since || s.upto > GOSSIP_VERSION_MAX ||
        s.heartbeat > GOSSIP_VERSION_MAX || s.age_us > GOSSIP_AGE_US_MAX)
        return false;
    uint32_t keys = 0;
    uint64_t version = s.since;
    for (uint8_t i = 0; i < s.values_count; i++) {
        struct gossip_entry e = gossip_take_entry(c);
        if (!cur_ok(c) || !check_entry(&e) || e.version <= version || e.version > s.upto ||
            (keys & 1u << e.key))
            return false;
        keys |= 1u << e.key;
        version = e.version;
    }
    return true;
}

static bool check_states(struct cur *c, uint16_t count)
{
    for (uint16_t i = 0; i < count; i++)
        if (!check_state(c))
            return false;
    return true;
}

static bool take_sender(struct cur *c, struct gossip_sender *s)
{
    s->host_id = take_uuid(c);
    s->generation = cur_be32(c);
    s->heartbeat = cur_varint(c);
    return take_address(c, &s->address) && s->generation != 0 && s->heartbeat <= GOSSIP_VERSION_MAX;
}

err_t gossip_message_decode(struct bytes in, struct gossip_message *out)
{
    struct cur c = cur_of(in);
    uint8_t version = cur_u8(&c), kind = cur_u8(&c);
    *out = (struct gossip_message){.kind = kind};
    if (version != GOSSIP_FORMAT || kind < GOSSIP_SYN || kind > GOSSIP_BRIEF ||
        !take_sender(&c, &out->sender))
        return ERR_CORRUPT;
    if (kind == GOSSIP_BRIEF)
        return take_brief(&c, out) ? OK : ERR_CORRUPT;
    if (kind == GOSSIP_SYN) {
        uint8_t flags = cur_u8(&c);
        if (flags & ~FLAG_COMPLETE)
            return ERR_CORRUPT;
        out->is_complete = flags & FLAG_COMPLETE;
    }
    if (kind != GOSSIP_STATES) {
        out->digests_count = cur_be16(&c);
        out->digests = c;
        if (out->digests_count > GOSSIP_DIGESTS_MAX || !check_digests(&c, out->digests_count))
            return ERR_CORRUPT;
    }
    if (kind != GOSSIP_SYN) {
        out->states_count = cur_be16(&c);
        out->states = c;
        if (out->states_count > GOSSIP_STATES_MAX || !check_states(&c, out->states_count))
            return ERR_CORRUPT;
    }
    return cur_ok(&c) && cur_at_end(&c) ? OK : ERR_CORRUPT;
}

/* --- Writing ---------------------------------------------------------------------------------- */

void gossip_put_sender(struct buf *out, enum gossip_kind kind, const struct gossip_sender *s)
{
    buf_u8(out, GOSSIP_FORMAT);
    buf_u8(out, (uint8_t)kind);
    buf_put(out, s->host_id.b, sizeof s->host_id.b);
    buf_be32(out, s->generation);
    buf_varint(out, s->heartbeat);
    gossip_put_address(out, s->address);
}

void gossip_put_flags(struct buf *out, bool is_complete)
{
    buf_u8(out, is_complete ? FLAG_COMPLETE : 0);
}

void gossip_put_brief(struct buf *out, bool is_answer, uint8_t bucket_bits)
{
    buf_u8(out, is_answer ? FLAG_ANSWER : 0);
    buf_u8(out, bucket_bits);
}

size_t gossip_begin_count(struct buf *out)
{
    buf_be16(out, 0);
    return out->n - 2;
}

void gossip_end_count(struct buf *out, size_t at, size_t count)
{
    ensure(count <= GOSSIP_STATES_MAX);
    store_be16(out->p + at, (uint16_t)count);
}

void gossip_put_digest(struct buf *out, const struct gossip_digest *d)
{
    buf_put(out, d->host_id.b, sizeof d->host_id.b);
    buf_be32(out, d->generation);
    buf_varint(out, d->version);
}

void gossip_put_state(struct buf *out, const struct gossip_state *s)
{
    buf_put(out, s->host_id.b, sizeof s->host_id.b);
    buf_be32(out, s->generation);
    buf_varint(out, s->since);
    buf_varint(out, s->upto);
    buf_varint(out, s->heartbeat);
    buf_varint(out, s->age_us);
    buf_u8(out, s->values_count);
}

void gossip_put_entry(struct buf *out, const struct gossip_entry *e)
{
    buf_u8(out, e->key);
    buf_varint(out, e->version);
    buf_lstr(out, e->value);
}
