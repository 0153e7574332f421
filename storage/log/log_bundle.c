/* See log_bundle.h. */
#include "storage/log/log_bundle.h"

#include "storage/log/log_record.h"

#include <stdlib.h>

enum { SKIPS_MAX = 63, LENGTH_BYTES = 4, STACK_BYTES = 64 << 10 };

/* Returns the records at the start of a batch that go into one bundle, or one that is too large. */
static struct bytes first_records(struct bytes batch)
{
    struct bytes rest = batch;
    size_t n = log_batch_next(&rest).bytes;
    while (rest.n && n + log_batch_next(&rest).bytes <= LOG_BUNDLE_BYTES_MAX)
        n = batch.n - rest.n;
    return bytes_of(batch.p, n);
}

/* Returns the content of a bundle for the records, or nothing if it saves too little. The content
 * is in memory, which has room for twice the records. */
static struct bytes compress(LZ4_stream_t *lz4, struct bytes records, uint8_t *memory)
{
    int room = (int)(records.n / 3 * 2) - LOG_RECORD_HEADER_BYTES - LENGTH_BYTES;
    if (records.n > LOG_BUNDLE_BYTES_MAX || room < LOG_RECORD_ALIGN)
        return BYTES_NULL;
    struct buf laid = {.p = memory, .cap = 2 * records.n};
    while (records.n)
        buf_lstr(&laid, log_batch_next(&records).content);
    uint8_t *content = memory + laid.n;
    store_be32(content, (uint32_t)laid.n);
    LZ4_resetStream_fast(lz4); /* so the block refers to no earlier one */
    int n = LZ4_compress_fast_continue(lz4, (const char *)memory, (char *)content + LENGTH_BYTES,
                                       (int)laid.n, room, 1);
    return n > 0 ? bytes_of(content, LENGTH_BYTES + (size_t)n) : BYTES_NULL;
}

/* A bundle is shorter than its records, so the output never overtakes the input. */
static void compress_batch(LZ4_stream_t *lz4, struct buf *batch)
{
    uint8_t stack[STACK_BYTES];
    size_t needed = 2 * (batch->n < LOG_BUNDLE_BYTES_MAX ? batch->n : LOG_BUNDLE_BYTES_MAX);
    uint8_t *memory = needed <= sizeof stack ? stack : xmalloc(needed);
    struct bytes rest = buf_bytes(batch);
    batch->n = 0;
    while (rest.n) {
        struct bytes records = first_records(rest), content = compress(lz4, records, memory);
        rest = bytes_skip(rest, records.n);
        if (content.n) {
            struct log_record first = log_batch_next(&records);
            log_bundle_put(batch, first.shard, first.seq, content);
            continue;
        }
        if (records.p != batch->p + batch->n)
            memmove(batch->p + batch->n, records.p, records.n);
        batch->n += records.n;
    }
    if (memory != stack)
        free(memory);
}

void log_bundle_compress(struct log_compressor *c, struct buf *batch)
{
    if (c->skips_left > 0) {
        c->skips_left--;
        return;
    }
    size_t before = batch->n;
    compress_batch(&c->lz4, batch);
    if (batch->n < before)
        c->skips = 0;
    else if (c->skips < SKIPS_MAX)
        c->skips = (uint8_t)(2 * c->skips + 1);
    c->skips_left = c->skips;
}

size_t log_bundle_bytes(struct bytes content)
{
    if (content.n <= LENGTH_BYTES || content.n > LOG_BUNDLE_BYTES_MAX)
        return 0;
    size_t n = load_be32(content.p);
    return n <= LOG_BUNDLE_BYTES_MAX ? n : 0;
}

size_t log_bundle_decompress(struct bytes content, uint8_t *out)
{
    size_t n = log_bundle_bytes(content), count = 0;
    if (n == 0 || LZ4_decompress_safe((const char *)content.p + LENGTH_BYTES, (char *)out,
                                      (int)(content.n - LENGTH_BYTES), (int)n) != (int)n)
        return 0;
    struct cur c = cur_of(bytes_of(out, n));
    for (; !cur_at_end(&c) && cur_ok(&c); count++)
        cur_lstr(&c);
    return cur_ok(&c) ? count : 0;
}
