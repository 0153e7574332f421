/* The requests of the native protocol: servers decode them from an envelope's body, clients write
 * them. Everything decoded points into the body. */
#ifndef CQL_WIRE_REQUEST_H
#define CQL_WIRE_REQUEST_H

#include "cql/wire/envelope.h"
#include "cql/wire/params.h"

enum {
    QUERY_VALUES = 0x01,
    QUERY_SKIP_METADATA = 0x02,
    QUERY_PAGE_SIZE = 0x04,
    QUERY_PAGING_STATE = 0x08,
    QUERY_SERIAL_CONSISTENCY = 0x10,
    QUERY_TIMESTAMP = 0x20,
    QUERY_NAMES = 0x40,
    QUERY_KEYSPACE = 0x80,
    QUERY_NOW = 0x100,
};

/* Pairs of a [string map]. */
struct string_pair {
    struct bytes key, value;
};
struct string_map {
    struct string_pair *items;
    uint16_t count;
};

/* Each of these reads the whole body of its request. They return ERR_PROTOCOL with a message when
 * it is malformed. Arrays are allocated in a. */
err_t request_decode_query(struct bytes body, uint8_t version, struct arena *a,
                           struct request_query *out, struct fail *fail) MUST_USE;
err_t request_decode_prepare(struct bytes body, uint8_t version, struct request_prepare *out,
                             struct fail *fail) MUST_USE;
err_t request_decode_execute(struct bytes body, uint8_t version, struct arena *a,
                             struct request_execute *out, struct fail *fail) MUST_USE;
err_t request_decode_batch(struct bytes body, uint8_t version, struct arena *a,
                           struct request_batch *out, struct fail *fail) MUST_USE;
err_t request_decode_string_map(struct bytes body, struct arena *a, struct string_map *out,
                                struct fail *fail) MUST_USE;
err_t request_decode_string_list(struct bytes body, struct arena *a, struct bytes **out,
                                 uint16_t *count, struct fail *fail) MUST_USE;
/* Moves *c behind the custom payload, a [bytes map] that stands in front of a body. */
err_t request_skip_payload(struct cur *c, struct fail *fail) MUST_USE;

/* Returns the value of key, BYTES_NULL when it is absent. */
struct bytes string_map_get(const struct string_map *m, const char *key);

/* These append the same bodies to out, as a client writes them. What the version cannot say (a
 * keyspace or now_s before v5, unset values before v4) must not be set. Of p's flags only
 * QUERY_SKIP_METADATA counts: the others follow from the fields. */
void request_put_string_map(struct buf *out, const struct string_map *m);
void request_put_string_list(struct buf *out, const char *const *items, uint16_t count);
void request_put_query(struct buf *out, struct bytes text, const struct query_params *p,
                       uint8_t version);
/* Appends a PREPARE. keyspace is BYTES_NULL for none; only v5 can say one. */
void request_put_prepare(struct buf *out, struct bytes text, struct bytes keyspace,
                         uint8_t version);
/* Appends an EXECUTE. result_metadata_id is left out before v5. */
void request_put_execute(struct buf *out, struct bytes id, struct bytes result_metadata_id,
                         const struct query_params *p, uint8_t version);
void request_put_batch(struct buf *out, const struct request_batch *b, uint8_t version);
#endif
