/* What a client asks for, once it is decoded: statements, their values and their options. The
 * server's executor takes these, whichever protocol has brought them. */
#ifndef CQL_WIRE_PARAMS_H
#define CQL_WIRE_PARAMS_H

#include "cql/base/bytes.h"

/* The DRIVER_NAME of a client whose writes are copies, and so may have any timestamp. */
#define MIGRATE_DRIVER_NAME "helenus-migrate"

/* <query_parameters> of section 4.1.4. */
struct query_params {
    uint16_t consistency;
    uint32_t flags; /* QUERY_… of request.h */
    uint16_t values_count;
    const struct bytes *values;  /* null: BYTES_NULL; unset: bytes_unset() */
    const struct bytes *names;   /* NULL when the values are positional */
    int32_t page_size;           /* -1: none */
    struct bytes paging_state;   /* BYTES_NULL: none */
    uint16_t serial_consistency; /* 0xFFFF: none */
    bool has_timestamp, has_now;
    int64_t timestamp_us;
    uint32_t now_s;
    struct bytes keyspace; /* BYTES_NULL: none */
};

struct request_query {
    struct bytes text;
    struct query_params params;
};
struct request_prepare {
    struct bytes text, keyspace;
};
struct request_execute {
    struct bytes id, result_metadata_id;
    struct query_params params;
};
struct request_batch {
    uint8_t type;
    uint16_t count;
    struct batch_item {
        bool prepared;
        struct bytes text_or_id;
        uint16_t values_count;
        const struct bytes *values;
    } *items;
    struct query_params params; /* values unused */
};

/* Returns parameters with nothing in them but a consistency. */
static inline struct query_params query_params_of(uint16_t consistency)
{
    return (struct query_params){
        .consistency = consistency, .page_size = -1, .serial_consistency = 0xFFFF};
}

#endif
