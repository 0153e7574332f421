/* A line of the full query log, which is given the right checksum. If it can be parsed, it must be
 * written and parsed again without a change. */
#include "cql/base/hash.h"
#include "cql/wire/query_record.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena a;
    struct query_record r;
    arena_init(&a, 0);
    struct buf line = buf_in(&a), first = buf_in(&a), second = buf_in(&a);
    buf_put(&line, data, size);
    buf_printf(&line, "%08x", crc32c(0, data, size));
    if (query_record_parse(buf_bytes(&line), &a, &r)) {
        query_record_put(&first, &r);
        ensure(query_record_parse(bytes_of(first.p, first.n - 1), &a, &r));
        query_record_put(&second, &r);
        ensure(bytes_equal(buf_bytes(&first), buf_bytes(&second)));
    }
    arena_free(&a);
    return 0;
}
