// The commit log's reader on any bytes: a segment whose checksums are made right after the input is
// laid out (else the fuzzer would never get past them), and the same bytes as they are. Nothing may
// be read past the segment, and what a scan accepts it accepts again.
#include "cql/base/hash.h"
#include "storage/log/log_bundle.h"
#include "storage/log/log_cost.h"
#include "storage/log/log_record.h"

#include <stdlib.h>

static const struct log_segment_header header = {.directory_id = {{1, 2, 3}}, .number = 7};

struct seen {
    uint64_t count, bytes;
    uint8_t *laid;
    struct buf records;
};

// Exactly what is asked for, so that ASan sees a byte too many.
static err_t room(void *ctx, size_t n, uint8_t **out)
{
    struct seen *s = ctx;
    if (n == 0 || n > LOG_BUNDLE_BYTES_MAX)
        abort();
    free(s->laid);
    *out = s->laid = xmalloc(n);
    return OK;
}

static err_t see(void *ctx, uint32_t shard, uint64_t seq, struct bytes mutation)
{
    struct seen *s = ctx;
    struct log_cost cost = {0};
    log_cost_add(&cost, NULL, mutation);
    uint64_t sum = shard + seq;
    for (size_t i = 0; i < mutation.n; i++)
        sum += mutation.p[i]; // touches every byte, for ASan
    s->count++;
    s->bytes += mutation.n + (sum == UINT64_MAX);
    return OK;
}

static uint64_t scan(struct bytes segment, uint64_t limit)
{
    struct seen a = {0}, b = {0};
    struct log_extent found, again;
    const char *why = NULL;
    struct log_bounds bounds = {.from = LOG_HEADER_BYTES, .limit = limit};
    err_t err =
        log_scan(segment, &header, bounds, &(struct log_reader){see, room, &a}, &found, &why);
    if (err != OK && (err != ERR_CORRUPT || !why))
        abort();
    uint64_t end = found.end;
    if (err == OK && (end > segment.n || found.mutation_end > end || found.synced > end))
        abort();
    uint64_t budget = segment.n, next = log_find_record(segment, &header, end, limit, &budget);
    if (next != 0 && (next <= end || next >= segment.n))
        abort();
    // With the end known, the same records are all there is.
    bounds.limit = end;
    if (err == OK && (log_scan(segment, &header, bounds, &(struct log_reader){see, room, &b},
                               &again, &why) != OK ||
                      again.end != end || a.count != b.count || a.bytes != b.bytes))
        abort();
    free(a.laid);
    free(b.laid);
    return end;
}

static err_t append(void *ctx, uint32_t shard, uint64_t seq, struct bytes mutation)
{
    log_record_put(&((struct seen *)ctx)->records, shard, seq, mutation);
    return OK;
}

// The input is cut into mutations, which must come back from a compressed batch as they were.
static void round_trip(struct bytes input)
{
    struct buf batch = {0}, segment = {0};
    struct seen seen = {0};
    struct log_extent found;
    const char *why = NULL;
    for (uint64_t seq = 1; input.n; seq++) {
        size_t n = 1 + input.p[0] % input.n;
        log_record_put(&batch, 3, seq, bytes_of(input.p, n));
        input = bytes_skip(input, n);
    }
    struct buf packed = {0};
    buf_put_bytes(&packed, buf_bytes(&batch));
    log_bundle_compress(&(struct log_compressor){0}, &packed);
    if (packed.n > batch.n || !log_batch_seal(packed.p, packed.n, &header, LOG_HEADER_BYTES))
        abort();
    log_header_store(buf_extend(&segment, LOG_HEADER_BYTES), &header);
    buf_put_bytes(&segment, buf_bytes(&packed));
    struct log_bounds bounds = {.from = LOG_HEADER_BYTES, .limit = segment.n};
    if (log_scan(buf_bytes(&segment), &header, bounds, &(struct log_reader){append, room, &seen},
                 &found, &why) != OK ||
        !bytes_equal(buf_bytes(&seen.records), buf_bytes(&batch)))
        abort();
    free(seen.laid);
    buf_free(&seen.records);
    buf_free(&segment);
    buf_free(&packed);
    buf_free(&batch);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct log_segment_header h;
    const char *why;
    (void)!log_header_load(bytes_of(data, size), &h, &why);
    struct log_checkpoint_shard shard;
    log_checkpoint_load(bytes_of(data, size),
                        &(struct log_checkpoint){.shards = &shard, .shards_count = 1});
    if (size < 2)
        return 0;
    round_trip(bytes_of(data, size));
    uint8_t *segment = malloc(LOG_HEADER_BYTES + size);
    if (!segment)
        abort();
    log_header_store(segment, &header);
    memcpy(segment + LOG_HEADER_BYTES, data, size);
    struct bytes all = bytes_of(segment, LOG_HEADER_BYTES + size);
    scan(all, 0);
    scan(all, data[0] | (uint64_t)data[1] << 8);
    // Now with good checksums wherever lengths let records stand, but where the first byte says not
    // to.
    for (size_t at = 0; size - at >= LOG_RECORD_HEADER_BYTES;) {
        uint8_t *p = segment + LOG_HEADER_BYTES + at;
        size_t length = LOG_RECORD_HEADER_BYTES + (size_t)load_be32(p + 4);
        if (length > size - at)
            break;
        if (p[0] != 0xFF) {
            store_be32(p, crc32c(0, p + 4, length - 4));
            size_t whole = (length + 7) & ~(size_t)7;
            if (whole > size - at || !log_batch_seal(p, whole, &header, LOG_HEADER_BYTES + at))
                break;
        }
        at += (length + 7) & ~(size_t)7;
        if (at > size)
            break;
    }
    scan(all, 0);
    scan(all, data[0] | (uint64_t)data[1] << 8);
    free(segment);
    return 0;
}
