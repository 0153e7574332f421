/* See log_record.h. A record's checksum also covers the directory, the segment's number and the
 * record's offset: bytes that a recycled file or a misdirected write left behind are never a
 * record. */
#include "storage/log/log_record.h"

#include "cql/base/hash.h"
#include "storage/log/log_bundle.h"

static const uint8_t header_magic[] = "HelenLog";

/* Segments of the first version have no bundles, and are only read. */
enum { VERSION_PLAIN = 1, VERSION_BUNDLES = 2 };
enum { HEADER_USED = 48, AT_LENGTH = 4, AT_KIND = 8, AT_RESERVED = 9, AT_SHARD = 10, AT_SEQ = 12 };

void log_header_store(uint8_t *out, const struct log_segment_header *h)
{
    memset(out, 0, LOG_HEADER_BYTES);
    memcpy(out, header_magic, 8);
    store_be32(out + 8, VERSION_BUNDLES);
    store_be32(out + 12, h->is_early);
    store_be64(out + 16, h->number);
    memcpy(out + 24, h->directory_id.b, 16);
    store_be64(out + 40, h->previous_end);
    store_be32(out + HEADER_USED, crc32c(0, out, HEADER_USED));
}

err_t log_header_load(struct bytes b, struct log_segment_header *out, const char **why)
{
    if (b.n < LOG_HEADER_BYTES || memcmp(b.p, header_magic, 8) != 0) {
        *why = "it is not a segment of the commit log";
        return ERR_CORRUPT;
    }
    if (load_be32(b.p + HEADER_USED) != crc32c(0, b.p, HEADER_USED)) {
        *why = "its header fails its checksum";
        return ERR_CORRUPT;
    }
    uint32_t version = load_be32(b.p + 8);
    if (version != VERSION_PLAIN && version != VERSION_BUNDLES)
        return ERR_CONFIG;
    out->is_early = load_be32(b.p + 12) & 1;
    out->number = load_be64(b.p + 16);
    memcpy(out->directory_id.b, b.p + 24, 16);
    out->previous_end = load_be64(b.p + 40);
    return OK;
}

static size_t padded(size_t n)
{
    return (n + LOG_RECORD_ALIGN - 1) & ~(size_t)(LOG_RECORD_ALIGN - 1);
}

static void record_put(struct buf *out, enum log_record_kind kind, uint32_t shard, uint64_t seq,
                       struct bytes content)
{
    size_t n = LOG_RECORD_HEADER_BYTES + content.n;
    uint8_t *p = buf_extend(out, padded(n));
    store_be32(p + AT_LENGTH, (uint32_t)content.n);
    p[AT_KIND] = (uint8_t)kind;
    p[AT_RESERVED] = 0;
    store_be16(p + AT_SHARD, (uint16_t)shard);
    store_be64(p + AT_SEQ, seq);
    if (content.n)
        memcpy(p + LOG_RECORD_HEADER_BYTES, content.p, content.n);
    memset(p + n, 0, padded(n) - n);
    store_be32(p, crc32c(0, p + AT_LENGTH, n - AT_LENGTH));
}

void log_record_put(struct buf *out, uint32_t shard, uint64_t seq, struct bytes mutation)
{
    ensure(shard < 65536 && mutation.n < UINT32_MAX - 64);
    record_put(out, LOG_MUTATION, shard, seq, mutation);
}

void log_bundle_put(struct buf *out, uint32_t shard, uint64_t seq, struct bytes content)
{
    record_put(out, LOG_BUNDLE, shard, seq, content);
}

void log_mark_put(struct buf *out, uint64_t synced)
{
    record_put(out, LOG_SYNC_MARK, 0, synced, bytes_of("", 0));
}

static uint32_t crc_of_place(uint32_t crc, const struct log_segment_header *h, uint64_t offset)
{
    uint8_t place[32];
    memcpy(place, h->directory_id.b, 16);
    store_be64(place + 16, h->number);
    store_be64(place + 24, offset);
    return crc32c(crc, place, sizeof place);
}

bool log_batch_seal(uint8_t *batch, size_t n, const struct log_segment_header *h, uint64_t offset)
{
    for (size_t at = 0; at < n;) {
        if (n - at < LOG_RECORD_HEADER_BYTES)
            return false;
        size_t length = padded(LOG_RECORD_HEADER_BYTES + (size_t)load_be32(batch + at + AT_LENGTH));
        if (length > n - at)
            return false;
        store_be32(batch + at, crc_of_place(load_be32(batch + at), h, offset + at));
        at += length;
    }
    return true;
}

static struct log_record record_of(const uint8_t *p)
{
    size_t length = load_be32(p + AT_LENGTH);
    return (struct log_record){.kind = (enum log_record_kind)p[AT_KIND],
                               .shard = load_be16(p + AT_SHARD),
                               .seq = load_be64(p + AT_SEQ),
                               .content = bytes_of(p + LOG_RECORD_HEADER_BYTES, length),
                               .bytes = padded(LOG_RECORD_HEADER_BYTES + length)};
}

struct log_record log_batch_next(struct bytes *batch)
{
    struct log_record r = record_of(batch->p);
    ensure(r.bytes <= batch->n);
    *batch = bytes_skip(*batch, r.bytes);
    return r;
}

static bool holds_mutations(uint8_t kind)
{
    return kind == LOG_MUTATION || kind == LOG_BUNDLE;
}

static bool record_at(struct bytes segment, const struct log_segment_header *h, uint64_t origin,
                      uint64_t place, struct log_record *out)
{
    uint64_t offset = place - origin;
    if (offset > segment.n || segment.n - offset < LOG_RECORD_HEADER_BYTES)
        return false;
    const uint8_t *p = segment.p + offset;
    size_t length = load_be32(p + AT_LENGTH);
    uint8_t kind = p[AT_KIND];
    if (!holds_mutations(kind) && (kind != LOG_SYNC_MARK || length != 0))
        return false;
    /* With its padding: appends are whole, so a record that ends the file before that was cut. */
    if (length > segment.n - offset - LOG_RECORD_HEADER_BYTES ||
        padded(LOG_RECORD_HEADER_BYTES + length) > segment.n - offset)
        return false;
    uint32_t crc = crc32c(0, p + AT_LENGTH, LOG_RECORD_HEADER_BYTES - AT_LENGTH + length);
    if (load_be32(p) != crc_of_place(crc, h, place))
        return false;
    *out = record_of(p);
    return true;
}

/* Was what stands at offset synced, as a later mark would say. */
static bool was_synced(struct bytes segment, const struct log_segment_header *h, uint64_t offset)
{
    for (uint64_t at = offset; at + LOG_MARK_BYTES <= segment.n; at += LOG_RECORD_ALIGN) {
        const uint8_t *p = segment.p + at;
        struct log_record r;
        if (p[AT_KIND] == LOG_SYNC_MARK && load_be32(p + AT_LENGTH) == 0 &&
            record_at(segment, h, 0, at, &r) && r.seq > offset)
            return true;
    }
    return false;
}

/* A bundle with a valid checksum was written whole, so a malformed one is never a torn tail. */
static err_t scan_bundle(const struct log_record *r, const struct log_reader *reader,
                         const char **why)
{
    uint8_t *laid = NULL;
    size_t n = log_bundle_bytes(r->content);
    if (n)
        TRY(reader->room(reader->ctx, n, &laid));
    size_t count = n ? log_bundle_decompress(r->content, laid) : 0;
    if (count == 0 || r->seq > UINT64_MAX - count) {
        *why = "a compressed record is malformed";
        return ERR_CORRUPT;
    }
    struct cur c = cur_of(bytes_of(laid, n));
    for (size_t i = 0; i < count; i++)
        TRY(reader->apply(reader->ctx, r->shard, r->seq + i, cur_lstr(&c)));
    return OK;
}

err_t log_scan(struct bytes segment, const struct log_segment_header *h, struct log_bounds bounds,
               const struct log_reader *reader, struct log_extent *out, const char **why)
{
    uint64_t at = bounds.from, limit = bounds.limit;
    *out = (struct log_extent){at, at, at};
    if (limit != 0 && limit < at) {
        *why = "according to the next segment, it ends within its header";
        return ERR_CORRUPT;
    }
    while (limit == 0 || at < limit) {
        struct log_record r;
        if (!record_at(segment, h, bounds.origin, at, &r) || (limit != 0 && r.bytes > limit - at)) {
            if (limit == 0 && at >= bounds.synced && !was_synced(segment, h, at))
                break;
            *why = limit > bounds.origin + segment.n || bounds.synced > segment.n
                       ? "it is truncated"
                       : "a record that was synced is damaged";
            return ERR_CORRUPT;
        }
        if (r.kind == LOG_MUTATION)
            TRY(reader->apply(reader->ctx, r.shard, r.seq, r.content));
        else if (r.kind == LOG_BUNDLE)
            TRY(scan_bundle(&r, reader, why));
        else if (r.seq > out->synced && r.seq <= at)
            out->synced = r.seq;
        at += r.bytes;
        out->end = at;
        if (holds_mutations(r.kind))
            out->mutation_end = at;
    }
    return OK;
}

uint64_t log_find_record(struct bytes segment, const struct log_segment_header *h, uint64_t after,
                         uint64_t limit, uint64_t *budget)
{
    if (limit != 0 && limit < segment.n)
        segment.n = (size_t)limit;
    for (uint64_t at = after + LOG_RECORD_ALIGN; at + LOG_MARK_BYTES <= segment.n;
         at += LOG_RECORD_ALIGN) {
        const uint8_t *p = segment.p + at;
        uint64_t length = load_be32(p + AT_LENGTH);
        struct log_record r;
        if (p[AT_RESERVED] != 0 || length > segment.n - at)
            continue;
        if (record_at(segment, h, 0, at, &r))
            return at;
        if (holds_mutations(p[AT_KIND]) && length > *budget)
            return 0;
        if (holds_mutations(p[AT_KIND]))
            *budget -= length;
    }
    return 0;
}

/* --- Checkpoints ------------------------------------------------------------------------------ */

static const uint8_t checkpoint_magic[] = "HelenEnd";

size_t log_checkpoint_bytes(uint32_t shards_count)
{
    return 8 + 16 + 3 * 8 + 1 + 16 * (size_t)shards_count + 4;
}

void log_checkpoint_put(struct buf *out, const struct log_checkpoint *c)
{
    size_t begin = out->n;
    buf_put(out, checkpoint_magic, 8);
    buf_put(out, c->directory_id.b, 16);
    buf_be64(out, c->number);
    buf_be64(out, c->segment_bytes);
    buf_be64(out, c->end);
    buf_u8(out, c->is_final);
    for (uint32_t i = 0; i < c->shards_count; i++) {
        buf_be64(out, c->shards[i].seq);
        buf_be64(out, c->shards[i].flushed_seq);
    }
    buf_be32(out, crc32c(0, out->p + begin, out->n - begin));
}

bool log_checkpoint_load(struct bytes b, struct log_checkpoint *c)
{
    if (b.n != log_checkpoint_bytes(c->shards_count) || memcmp(b.p, checkpoint_magic, 8) != 0 ||
        load_be32(b.p + b.n - 4) != crc32c(0, b.p, b.n - 4))
        return false;
    memcpy(c->directory_id.b, b.p + 8, 16);
    struct cur in = cur_of(bytes_skip(b, 24));
    c->number = cur_be64(&in);
    c->segment_bytes = cur_be64(&in);
    c->end = cur_be64(&in);
    c->is_final = cur_u8(&in) != 0;
    for (uint32_t i = 0; i < c->shards_count; i++) {
        c->shards[i].seq = cur_be64(&in);
        c->shards[i].flushed_seq = cur_be64(&in);
    }
    return true;
}
