/* What a table's option `compression` asks of storage. */
#ifndef CQL_SCHEMA_COMPRESSION_H
#define CQL_SCHEMA_COMPRESSION_H

#include "cql/schema/schema.h"

struct table_compression {
    /* Snappy is taken for LZ4, and Deflate for Zstd. */
    enum { COMPRESSED_NOT, COMPRESSED_LZ4, COMPRESSED_ZSTD } kind;
    /* As the compressor counts it; of LZ4 0 is the fast one. */
    int32_t level;
};
struct table_compression compression_of(const struct table_options *o);

#endif
