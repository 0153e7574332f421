/* The bodies of responses (section 4.2 of the protocol's specification): servers append them to a
 * buffer, clients take them apart. */
#ifndef CQL_WIRE_RESPONSE_H
#define CQL_WIRE_RESPONSE_H

#include "cql/types/type.h"
#include "cql/wire/envelope.h"

enum result_kind {
    RESULT_VOID = 1,
    RESULT_ROWS = 2,
    RESULT_SET_KEYSPACE = 3,
    RESULT_PREPARED = 4,
    RESULT_SCHEMA_CHANGE = 5
};
enum {
    METADATA_GLOBAL_SPEC = 1,
    METADATA_HAS_MORE_PAGES = 2,
    METADATA_NO_METADATA = 4,
    METADATA_CHANGED = 8,
};

/* Appends the body of an ERROR: code, message and the fields of its kind. An error that is newer
 * than the version becomes the nearest older one. */
void response_put_error(struct buf *out, const struct fail *f, uint8_t version);

/* --- as a client reads them ------------------------------------------------------------------- */

struct result_column {
    struct bytes keyspace, table, name;
    const struct type *type;
};
struct result_metadata {
    uint32_t flags;
    uint32_t columns_count;
    struct result_column *columns; /* NULL with METADATA_NO_METADATA */
    struct bytes paging_state;     /* BYTES_NULL: this is the last page */
    struct bytes new_metadata_id;  /* with METADATA_CHANGED */
};
struct response_change {
    struct bytes change, target, keyspace, name;
    struct bytes *args;
    uint16_t args_count;
};
/* Which replica failed, and why (a reason code of section 9). */
struct response_failure {
    struct bytes address; /* 4 or 16 bytes */
    uint16_t reason;
};
/* A response body taken apart. Everything points into the body or is in the arena. */
struct response {
    uint8_t opcode;
    struct bytes tracing_id; /* 16 bytes, or null */
    struct bytes *warnings;
    uint16_t warnings_count;
    struct bytes payload; /* a [bytes map], or null: see response_payload() */

    /* ERROR: the fields that its kind carries (see struct fail), the code as it came, ERR_SERVER
     * for one not known. */
    struct fail error;
    uint16_t error_code;
    /* READ_FAILURE and WRITE_FAILURE of v5: error.failures_count of them; else NULL. */
    struct response_failure *failures;
    uint16_t contentions; /* WRITE_TIMEOUT of type CAS, v5 */

    /* RESULT */
    enum result_kind kind;
    struct result_metadata metadata; /* ROWS; PREPARED: of the bound variables */
    uint32_t rows_count;             /* ROWS */
    struct cur rows;                 /* ROWS: rows_count × columns_count [bytes], see row_next() */
    struct bytes keyspace;           /* SET_KEYSPACE */
    struct bytes prepared_id, result_metadata_id; /* PREPARED; the latter v5 only, else null */
    uint16_t *pk_indexes;                         /* PREPARED, v4+ */
    uint16_t pk_count;
    struct result_metadata result_metadata; /* PREPARED: of its rows */

    struct response_change schema_change; /* SCHEMA_CHANGE; EVENT of that type */
    struct bytes event_type;    /* EVENT: "SCHEMA_CHANGE", "STATUS_CHANGE", "TOPOLOGY_CHANGE" */
    struct bytes event_change;  /* EVENT but SCHEMA_CHANGE: "UP"; its address: */
    struct bytes event_address; /* 4 or 16 bytes */
    int32_t event_port;

    struct bytes token;           /* AUTH_CHALLENGE, AUTH_SUCCESS; AUTHENTICATE: the class name */
    struct string_multi *options; /* SUPPORTED */
    uint16_t options_count;
};
struct string_multi {
    struct bytes key;
    struct bytes *values;
    uint16_t count;
};

/* Takes the response apart whose header is e and whose body, decompressed, is body. Any bytes are
 * safe; it allocates at most a small multiple of them. Returns ERR_PROTOCOL with a message when the
 * body is malformed. */
err_t response_decode(const struct envelope *e, struct bytes body, struct arena *a,
                      struct response *out, struct fail *fail) MUST_USE;
/* Returns what the custom payload has under that key; null if nothing. */
struct bytes response_payload(const struct response *r, const char *key);
/* Returns the type that a class name of Cassandra's stands for, in a. It is CUSTOM, and points into
 * the name, if anything in that is not understood. */
const struct type *response_type_of_class(struct bytes name, struct arena *a);
/* Reads an [option] into a type. Custom class names of Cassandra's own types (vectors, durations
 * before v5) come back as those types, other classes as CUSTOM. Collections and user types are
 * frozen only where a class name says so, as an [option] does not. Returns ERR_PROTOCOL when it is
 * malformed or nested deeper than TYPE_DEPTH_MAX. */
err_t response_decode_type(struct cur *c, struct arena *a, const struct type **out,
                           struct fail *fail) MUST_USE;
/* Moves *rows past one row and points values[0 … columns) into it; null values are BYTES_NULL.
 * Returns false when the body ends early. */
bool row_next(struct cur *rows, uint32_t columns, struct bytes *values);

/* Appends <change_type><target><options>, the body of SCHEMA_CHANGE results and events. args are
 * the types of a function's or an aggregate's arguments. */
void response_put_schema_change(struct buf *out, const char *change, const char *target,
                                struct bytes keyspace, struct bytes name, const struct bytes *args,
                                uint16_t args_count);

#endif
