/* Turns a mutation into the result of reading it from an otherwise empty partition. */
#ifndef TESTS_UNIT_DATA_MUTATION_RESULT_H
#define TESTS_UNIT_DATA_MUTATION_RESULT_H

#include "cql/data/mutation.h"
#include "cql/data/read.h"

/* Appends the result to `out`, and returns the partition key. */
static inline struct bytes put_mutation_result(struct bytes mutation, struct buf *out)
{
    struct mutation m;
    ensure(mutation_validate(mutation) == OK && mutation_decode(mutation, &m) == OK);
    result_begin_partition(out, m.pk);
    buf_put_bytes(out, m.ops);
    op_put_end(out);
    return m.pk;
}

static inline struct bytes mutation_result(struct bytes mutation, struct arena *a)
{
    struct buf out = buf_in(a);
    put_mutation_result(mutation, &out);
    return buf_bytes(&out);
}

#endif
