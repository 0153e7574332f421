/* The model of lists to which operations append their numbers, each to some at once. The last read
 * tells in which order each list was written, and every other one behind which write it came. With
 * real time that must form no cycle. What is unknown is in all of its lists or in none, and comes
 * before whatever touches one of them after its client has given up. */
#ifndef TESTS_SIM_LISTS_H
#define TESTS_SIM_LISTS_H

#include "tests/sim/sim.h"

enum { LISTS = 4, LISTS_OPS_MAX = 1000 };

struct lists {
    struct list_op {
        uint32_t reads, writes, there; /* bits of lists */
        enum { LIST_UNKNOWN, LIST_DONE, LIST_REFUSED } outcome;
        bool was_glimpsed;
        int64_t start_us, end_us;
        int32_t lengths[LISTS]; /* that it has read */
    } ops[LISTS_OPS_MAX + 1];   /* by number, from 1 */
    int32_t count;
    /* As far as any answer has shown them. */
    int32_t known[LISTS][LISTS_OPS_MAX], lengths[LISTS];
};

/* Returns the number of a new operation, which is op->b from then on. */
int32_t lists_begin(struct lists *l, uint32_t reads, uint32_t writes);
/* values: the lists that it has read, in their order. */
void lists_answer(struct sim *s, struct lists *l, const struct sim_op *op,
                  const struct bytes *values);
/* Nothing is begun for it after end_us. */
void lists_fail(struct lists *l, const struct sim_op *op, bool is_refused, int64_t end_us);
/* A plain read has shown that list: it may lack anything, but what it has stays. */
void lists_glimpse(struct sim *s, struct lists *l, struct bytes value);
/* A read that began at start_us has shown that list: it must have all that was acknowledged. */
void lists_check_acknowledged(struct sim *s, const struct lists *l, int list, struct bytes value,
                              int64_t start_us);
/* The last operation has read all lists. */
void lists_judge(struct sim *s, struct lists *l);

#endif
