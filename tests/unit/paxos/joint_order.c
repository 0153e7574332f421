// Whether one order explains what clients were told. The lists at the end say in which order each
// partition was written, and each read after which write it came: so there is one if these and real
// time form no cycle. What was dropped is left out.
#include "tests/unit/paxos/joint_world_priv.h"

struct order {
    uint32_t took_place;  // bits of operations
    uint32_t before[OPS]; // those that must come before each
};

static void order_writes(struct joint_world *w, struct order *o, uint32_t part, uint32_t *there)
{
    const struct rows *last = &w->ops[w->ops_count - 1].read[part];
    if (memcmp(last, &w->written[part], sizeof *last) != 0)
        break_promise(w, "the last read lacks something that a replica has written");
    for (uint32_t i = 0; i < rows_length(last) && w->broken == NULL; i++) {
        if (last->at[i] == 0) {
            break_promise(w, "a list has a hole");
            return;
        }
        uint32_t op = last->at[i] - 1u;
        if (there[op] >> part & 1)
            break_promise(w, "an operation was applied twice");
        there[op] |= 1u << part;
        if (i)
            o->before[op] |= 1u << (last->at[i - 1] - 1);
    }
}

static void order_read(struct joint_world *w, struct order *o, uint32_t op, uint32_t part)
{
    const struct rows *last = &w->ops[w->ops_count - 1].read[part], *read = &w->ops[op].read[part];
    uint32_t n = rows_length(read);
    if (memcmp(last->at, read->at, n) != 0) {
        break_promise(w, "a read shows what the list never was");
        return;
    }
    if (n)
        o->before[op] |= 1u << (last->at[n - 1] - 1);
    if (n < OPS && last->at[n] && last->at[n] != op + 1)
        o->before[last->at[n] - 1] |= 1u << op;
}

static void order_op(struct joint_world *w, struct order *o, uint32_t op, uint32_t there,
                     uint32_t parts)
{
    const struct op *x = &w->ops[op];
    if (x->outcome == OP_NOT_DONE && there)
        break_promise(w, "what was not done is there");
    if (x->outcome == OP_DONE ? there != (x->is_applied ? x->writes & parts : 0)
                              : there && there != (x->writes & parts))
        break_promise(w, "an operation is not there as a whole, or as it was told");
    if (x->outcome != OP_DONE && !there)
        return;
    o->took_place |= 1u << op;
    for (uint32_t part = 0; x->outcome == OP_DONE && part < PARTS; part++)
        if ((x->parts & parts) >> part & 1)
            order_read(w, o, op, part);
    // What is unknown is settled by the first one who touches one of its partitions later.
    for (uint32_t i = 0; i < w->ops_count; i++)
        if (x->ended < w->ops[i].began &&
            (x->outcome == OP_DONE || (x->parts & parts & w->ops[i].parts)))
            o->before[i] |= 1u << op;
}

void judge_history(struct joint_world *w)
{
    struct order o = {0};
    uint32_t there[OPS] = {0}, parts = w->ops[w->ops_count - 1].parts;
    for (uint32_t part = 0; part < PARTS; part++)
        if (parts >> part & 1)
            order_writes(w, &o, part, there);
    for (uint32_t op = 0; op < w->ops_count && w->broken == NULL; op++)
        order_op(w, &o, op, there[op], parts);
    for (uint32_t left = o.took_place, was = 0; left && w->broken == NULL;) {
        if (left == was)
            break_promise(w, "no order explains the answers");
        was = left;
        for (uint32_t op = 0; op < w->ops_count; op++)
            if ((o.before[op] & left) == 0)
                left &= ~(1u << op);
    }
}
