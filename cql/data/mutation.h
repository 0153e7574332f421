/* A mutation: changes to one partition of one table, as flat bytes. The coordinator builds them
 * once, and they go to the commit log, to replicas, into hints, batchlog and streams, byte for
 * byte.
 *
 *   mutation = version u8 (1), mandatory extensions lstr, optional extensions lstr,
 *              table id 16 bytes, incarnation varint, created wall_us be64, token be64 (signed),
 *              pk lstr, op* to the end
 *
 * There is one mandatory extension (attached.h), and a mutation with another is refused. The one
 * optional extension is a byte of enum mutation_note. */
#ifndef CQL_DATA_MUTATION_H
#define CQL_DATA_MUTATION_H

#include "cql/base/time.h"
#include "cql/data/row.h"
#include "cql/data/token.h"
#include "cql/schema/schema.h"

#define MUTATION_VERSION 1
/* The most bytes of a serialised partition key, and of a clustering key before encoding. */
#define MUTATION_PK_MAX 65535
/* The most bytes of an encoded clustering key or bound: escapes and marks are included. */
#define MUTATION_CK_MAX (4 * 65536)

struct mutation {
    struct uuid table_id;
    uint64_t incarnation;
    /* A restore to a time may cut by this. A copy of stored rows must therefore not have a time
     * from before they were read. */
    struct wall_us created;
    struct token token;
    struct bytes pk;
    struct bytes ops;
};

/* Appends the header, and returns the token. The caller appends the ops with op_put_*(). */
struct token mutation_begin(struct buf *out, const struct table *t, struct wall_us created,
                            struct bytes pk);
/* What the commit log notes about the way by which a mutation came. */
enum mutation_note {
    MUTATION_UNNOTED,
    MUTATION_RESENT = 0xC2,   /* as a hint or a replayed batch, at any time after `created` */
    MUTATION_RESTORED = 0xC3, /* from a copy, whose rows are older than `created` */
};
/* Appends a valid mutation with that note, in place of its optional extensions. */
void mutation_put_noted(struct buf *out, struct bytes mutation, enum mutation_note note);
enum mutation_note mutation_note_of(struct bytes mutation);
/* Changes the time in the header of a valid mutation. */
void mutation_set_created(uint8_t *mutation, size_t bytes, struct wall_us created);
/* Decodes the header, and does not look at the ops. *out points into b. Returns ERR_CORRUPT when it
 * is malformed, or has an unknown version or mandatory extension. */
err_t mutation_decode(struct bytes b, struct mutation *out) MUST_USE;
/* Checks every byte of a mutation that comes from the disk or a peer: header, token of pk, ops,
 * bodies, order of cells, lengths. Returns ERR_CORRUPT. It does not know the schema: values may be
 * of no type. */
err_t mutation_validate(struct bytes b) MUST_USE;
/* Does the same for an update of counters (counter.h), which is no mutation that may be written. */
err_t mutation_validate_update(struct bytes b) MUST_USE;
/* True if the mutation deletes its partition, or a range of rows. */
bool mutation_deletes_at_large(const struct mutation *m);

/* How far a mutation was cut up. Zeroed at first. */
struct mutation_cut {
    /* Bytes of its ops that are done, and of the cells of the row behind these. */
    size_t ops, cells;
};
/* Appends a mutation with what comes next in a large one: about bytes_max, but whole cells. All of
 * them, in any order, write what the large one does. *more: there is more. Returns ERR_CORRUPT when
 * it is malformed. */
err_t mutation_cut(struct bytes mutation, size_t bytes_max, struct mutation_cut *at,
                   struct buf *out, bool *more) MUST_USE;

/* Returns < 0, 0 or > 0 in the order that partitions have everywhere: by token, then by the key's
 * length, then by its bytes. */
int partition_compare(struct token a_token, struct bytes a_pk, struct token b_token,
                      struct bytes b_pk);

/* Appends the serialised partition key of valid components: one component as it is, several as
 * [u16 length][bytes][0] each. */
void pk_encode(struct buf *out, const struct bytes *components, uint16_t count);
/* Splits a partition key into count components, which point into pk. False when it is malformed. */
bool pk_decode(struct bytes pk, uint16_t count, struct bytes *components);

#endif
