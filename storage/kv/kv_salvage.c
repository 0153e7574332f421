/* kv_salvage(): see kv_patch.h.
 *
 * The checksum of a value's first page follows from the value's own CRC32C. A CRC is linear, so for
 * each length of the payload, the value's CRC follows from the payload's. Only the pages that have
 * one of the resulting checksums need to be read. */
#include "cql/base/hash.h"
#include "storage/blocks/block.h"
#include "storage/kv/kv_patch.h"
#include "storage/kv/kv_priv.h"

#include <stdlib.h>

struct wanted {
    struct bytes key;
    /* By the length of the payload: the CRC with which the value would begin. */
    uint32_t *crcs;
    size_t crcs_count;
    /* A bit for each checksum that its first page may have. */
    uint8_t *sums;
};

static void compute_candidates(struct wanted *w, const struct kv_file *f, uint32_t payload_crc)
{
    struct buf empty = {0};
    value_encode(&empty, w->key, bytes_str(""), false);
    uint32_t value_of_zeros = load_be32(empty.p), zeros = 0;
    buf_free(&empty);
    for (size_t n = 0; n < w->crcs_count; n++) {
        w->crcs[n] = value_of_zeros ^ zeros ^ payload_crc;
        uint32_t sum = kv_version_sum(kv_value_pages(f, VALUE_HEAD_BYTES + n), w->crcs[n]);
        w->sums[sum / 8] |= (uint8_t)(1u << sum % 8);
        value_of_zeros = crc32c(value_of_zeros, "", 1);
        zeros = crc32c(zeros, "", 1);
    }
}

static bool begins_in_page(const struct wanted *w, const struct kv_file *f, uint64_t number,
                           struct bytes *value)
{
    uint32_t sum = kv_sums_get(&f->sums, number);
    if (sum == KV_SUM_UNKNOWN || !(w->sums[sum / 8] >> sum % 8 & 1))
        return false;
    const uint8_t *start = f->map + number * f->page_bytes + KV_PAGE_HEAD;
    uint32_t crc = load_be32(start);
    for (size_t n = 0; n < w->crcs_count; n++) {
        struct bytes payload;
        if (w->crcs[n] != crc)
            continue;
        *value = bytes_of(start, VALUE_HEAD_BYTES + n);
        if (kv_value_pages(f, value->n) <= kv_file_pages(f) - number &&
            value_decode(w->key, *value, &payload) == OK)
            return true;
    }
    return false;
}

err_t kv_salvage(struct kv_txn *t, struct bytes key, uint32_t payload_crc, size_t payload_bytes_max,
                 struct bytes *value)
{
    const struct kv_file *f = &t->env->file;
    struct wanted w = {.key = key,
                       .crcs = xcalloc(payload_bytes_max + 1, sizeof *w.crcs),
                       .crcs_count = payload_bytes_max + 1,
                       .sums = xcalloc((1u << KV_SUM_BITS) / 8, 1)};
    bool is_found = false;
    compute_candidates(&w, f, payload_crc);
    for (uint64_t number = KV_META_PAGES; !is_found && number < kv_file_pages(f); number++)
        is_found = begins_in_page(&w, f, number, value);
    free(w.crcs);
    free(w.sums);
    return is_found ? OK : ERR_NOT_FOUND;
}
