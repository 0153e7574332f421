/* See stream_piece.h. */
#include "storage/stream_piece.h"

#include "cql/data/row_check.h"
#include "storage/level/level.h"

_Static_assert(STREAM_PIECE_TAG != MUTATION_VERSION, "the first byte tells the items apart");

err_t item_token(struct bytes item, struct token *out)
{
    struct mutation m = {0};
    struct stream_piece p = {0};
    err_t err = item_is_piece(item) ? stream_piece_decode(item, &p) : mutation_decode(item, &m);
    *out = item_is_piece(item) ? p.first : m.token;
    return err;
}

void stream_piece_begin(struct buf *out, const struct stream_piece *p)
{
    buf_u8(out, STREAM_PIECE_TAG);
    buf_be64(out, (uint64_t)p->first.value);
    buf_be64(out, (uint64_t)p->last.value);
    buf_u8(out, p->packing.way);
    buf_u8(out, (uint8_t)p->packing.level);
    buf_varint(out, p->head.count);
    buf_varint(out, p->head.bytes);
    buf_lstr(out, p->head.own);
}

err_t stream_piece_decode(struct bytes item, struct stream_piece *out)
{
    struct cur c = cur_of(item);
    uint8_t tag = cur_u8(&c);
    out->first.value = (int64_t)cur_be64(&c);
    out->last.value = (int64_t)cur_be64(&c);
    out->packing.way = cur_u8(&c);
    out->packing.level = (int8_t)cur_u8(&c);
    uint64_t count = cur_varint(&c), bytes = cur_varint(&c);
    struct bytes bound = cur_lstr(&c);
    out->head = (struct block_piece){.stored = cur_take(&c, cur_left(&c)),
                                     .own = bound,
                                     .kind = PIECE_ENTRIES,
                                     .count = (uint32_t)count,
                                     .bytes = (uint32_t)bytes};
    bool is_valid = cur_ok(&c) && tag == STREAM_PIECE_TAG && out->first.value <= out->last.value &&
                    out->packing.way <= PACK_ZSTD && bytes <= STREAM_PIECE_BYTES_MAX && count > 0 &&
                    count <= bytes / LEVEL_PK_AT && bound.n <= ENTRY_KEY_MAX;
    return is_valid ? OK : ERR_CORRUPT;
}

bool stream_key_parse(struct bytes key, struct stream_key *out)
{
    if (key.n <= LEVEL_PK_AT || key.n > KV_KEY_MAX - LEVEL_ORDINAL_BYTES)
        return false;
    size_t pk_n = load_be16(key.p + sizeof(struct token)), kind_at = LEVEL_PK_AT + pk_n;
    if (pk_n == 0 || pk_n > LEVEL_PK_INLINE_MAX || key.n <= kind_at)
        return false;
    *out = (struct stream_key){.token = token_load(key.p),
                               .pk = bytes_of(key.p + LEVEL_PK_AT, pk_n),
                               .ck = bytes_skip(key, kind_at + 1),
                               .kind = key.p[kind_at]};
    return out->kind == LEVEL_ROW || (out->kind == LEVEL_STATIC && out->ck.n == 0);
}

void stream_reader_free(struct stream_reader *r)
{
    unpacker_free(&r->unpacker);
    unpacked_free(&r->piece);
}

err_t stream_reader_unpack(struct stream_reader *r, const struct stream_piece *p)
{
    struct packed packed;
    if (!piece_check(p->head.stored, p->head.own, &packed) || packed.dictionary_id ||
        packed.in_planes || packed.outline.n || packed.laid_bytes > STREAM_PIECE_BYTES_MAX)
        return ERR_CORRUPT;
    return piece_unpack(&packed, &r->unpacker, NULL, &r->piece) &&
                   piece_take(&packed, &p->head, p->head.own, &r->piece) &&
                   piece_make_payloads(&r->piece)
               ? OK
               : ERR_CORRUPT;
}

static bool is_owned(const struct stream_key *k, const struct token_owner *owner)
{
    return token_of_key(k->pk).value == k->token.value &&
           (owner->shards == 0 ||
            token_shard(k->token, owner->shards, owner->ignore_msb) == owner->shard);
}

err_t stream_reader_validate(const struct stream_reader *r, const struct stream_piece *p,
                             const struct token_owner *owner)
{
    const struct block_entry *entries = r->piece.entries;
    struct bytes before = bytes_str("");
    struct stream_key k = {0};
    size_t bytes = 0;
    for (const struct block_entry *e = entries; e < entries + r->piece.count; e++) {
        struct bytes key = entry_key(e);
        size_t shared = layout_shared(before, key);
        bool ascends = shared < key.n && (shared == before.n || before.p[shared] < key.p[shared]);
        if (!ascends || e->state != ENTRY_GOOD || !stream_key_parse(key, &k) ||
            (shared < LEVEL_PK_AT + k.pk.n && !is_owned(&k, owner)))
            return ERR_CORRUPT;
        TRY(body_validate(entry_payload(e), false));
        bytes += e->key_n + e->payload_n;
        before = key;
    }
    return bytes == p->head.bytes && token_load(entries->key).value == p->first.value &&
                   k.token.value == p->last.value && bytes_compare(before, p->head.own) <= 0
               ? OK
               : ERR_CORRUPT;
}

void stream_reader_mutations(const struct stream_reader *r, const struct table *t,
                             struct wall_us created, struct buf *out)
{
    struct bytes pk = BYTES_NULL;
    size_t start = 0;
    for (size_t i = 0; i < r->piece.count; i++) {
        const struct block_entry *e = &r->piece.entries[i];
        struct stream_key k;
        ensure(stream_key_parse(entry_key(e), &k));
        if (!bytes_equal(k.pk, pk)) {
            start = out->n;
            buf_be32(out, 0);
            mutation_begin(out, t, created, pk = k.pk);
        }
        if (k.kind == LEVEL_STATIC)
            op_put_static_row(out, entry_payload(e));
        else
            op_put_row(out, k.ck, entry_payload(e));
        store_be32(out->p + start, (uint32_t)(out->n - start - 4));
    }
}
