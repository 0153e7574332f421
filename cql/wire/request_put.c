/* Requests as a client writes them: see request.h. The mirror of request.c; each body is appended
 * in one pass. */
#include "cql/wire/request.h"

static void put_value(struct buf *out, struct bytes v, uint8_t version)
{
    if (bytes_is_unset(v)) {
        ensure(version >= 4);
        buf_be32(out, (uint32_t)-2);
        return;
    }
    ensure(v.n <= INT32_MAX);
    wire_put_bytes(out, v);
}

static uint32_t flags_of(const struct query_params *p)
{
    return (p->values_count ? QUERY_VALUES : 0) | (p->flags & QUERY_SKIP_METADATA) |
           (p->page_size > 0 ? QUERY_PAGE_SIZE : 0) |
           (bytes_is_null(p->paging_state) ? 0 : QUERY_PAGING_STATE) |
           (p->serial_consistency != 0xFFFF ? QUERY_SERIAL_CONSISTENCY : 0) |
           (p->has_timestamp ? QUERY_TIMESTAMP : 0) |
           (p->values_count && p->names ? QUERY_NAMES : 0) |
           (bytes_is_null(p->keyspace) ? 0 : QUERY_KEYSPACE) | (p->has_now ? QUERY_NOW : 0);
}

/* allowed: the flags that the kind of message knows. */
static void put_params(struct buf *out, const struct query_params *p, uint32_t allowed,
                       uint8_t version)
{
    uint32_t flags = flags_of(p) & allowed;
    ensure(version >= 5 || !(flags & (QUERY_KEYSPACE | QUERY_NOW)));
    buf_be16(out, p->consistency);
    if (version >= 5)
        buf_be32(out, flags);
    else
        buf_u8(out, (uint8_t)flags);
    if (flags & QUERY_VALUES) {
        buf_be16(out, p->values_count);
        for (uint16_t i = 0; i < p->values_count; i++) {
            if (flags & QUERY_NAMES)
                wire_put_string(out, p->names[i]);
            put_value(out, p->values[i], version);
        }
    }
    if (flags & QUERY_PAGE_SIZE)
        buf_be32(out, (uint32_t)p->page_size);
    if (flags & QUERY_PAGING_STATE)
        wire_put_bytes(out, p->paging_state);
    if (flags & QUERY_SERIAL_CONSISTENCY)
        buf_be16(out, p->serial_consistency);
    if (flags & QUERY_TIMESTAMP)
        buf_be64(out, (uint64_t)p->timestamp_us);
    if (flags & QUERY_KEYSPACE)
        wire_put_string(out, p->keyspace);
    if (flags & QUERY_NOW)
        buf_be32(out, p->now_s);
}

void request_put_string_map(struct buf *out, const struct string_map *m)
{
    buf_be16(out, m->count);
    for (uint16_t i = 0; i < m->count; i++) {
        wire_put_string(out, m->items[i].key);
        wire_put_string(out, m->items[i].value);
    }
}

void request_put_string_list(struct buf *out, const char *const *items, uint16_t count)
{
    buf_be16(out, count);
    for (uint16_t i = 0; i < count; i++)
        wire_put_cstring(out, items[i]);
}

void request_put_query(struct buf *out, struct bytes text, const struct query_params *p,
                       uint8_t version)
{
    wire_put_long_string(out, text);
    put_params(out, p, ~0u, version);
}

void request_put_prepare(struct buf *out, struct bytes text, struct bytes keyspace, uint8_t version)
{
    ensure(version >= 5 || bytes_is_null(keyspace));
    wire_put_long_string(out, text);
    if (version < 5)
        return;
    buf_be32(out, !bytes_is_null(keyspace));
    if (!bytes_is_null(keyspace))
        wire_put_string(out, keyspace);
}

void request_put_execute(struct buf *out, struct bytes id, struct bytes result_metadata_id,
                         const struct query_params *p, uint8_t version)
{
    wire_put_short_bytes(out, id);
    if (version >= 5)
        wire_put_short_bytes(out, result_metadata_id);
    put_params(out, p, ~0u, version);
}

void request_put_batch(struct buf *out, const struct request_batch *b, uint8_t version)
{
    buf_u8(out, b->type);
    buf_be16(out, b->count);
    for (uint16_t i = 0; i < b->count; i++) {
        const struct batch_item *item = &b->items[i];
        buf_u8(out, item->prepared);
        if (item->prepared)
            wire_put_short_bytes(out, item->text_or_id);
        else
            wire_put_long_string(out, item->text_or_id);
        buf_be16(out, item->values_count);
        for (uint16_t k = 0; k < item->values_count; k++)
            put_value(out, item->values[k], version);
    }
    put_params(out, &b->params,
               QUERY_SERIAL_CONSISTENCY | QUERY_TIMESTAMP | QUERY_KEYSPACE | QUERY_NOW, version);
}
