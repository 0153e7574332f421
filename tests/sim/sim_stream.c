/* Notes what becomes of streamed pieces and mutations. */
#include "cql/data/mutation.h"
#include "storage/level/entry_times.h"
#include "storage/level/whole_piece.h"
#include "storage/stream_take.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

WRAPS(level_adopt);
err_t __wrap_level_adopt(struct level_writer *w, const struct offered_piece *p, bool *is_adopted)
{
    err_t err = __real_level_adopt(w, p, is_adopted);
    coverage_reach(*is_adopted ? SITUATION_PIECE_ADOPTED : SITUATION_PIECE_MERGED);
    return err;
}

/* Of the last shard that has taken anything. */
static struct taking {
    const struct store *store;
    struct bytes piece;        /* its mutations; only the addresses are used */
    uint32_t fills;            /* how often they have filled the memtable */
    bool was_taken, was_mixed; /* of the last mutation */
} taking;

WRAPS(store_take_piece);
err_t __wrap_store_take_piece(struct store *s, const struct table *t, struct bytes item,
                              const struct token_owner *owner, struct wall_us now,
                              struct piece_taker *taker)
{
    TRY(__real_store_take_piece(s, t, item, owner, now, taker));
    taking = (struct taking){.store = s, .piece = buf_bytes(&taker->mutations)};
    return OK;
}

static bool has_old_and_recent(struct bytes mutation, int64_t recent_us)
{
    struct mutation m;
    struct op op;
    bool has[2] = {0};
    ensure(mutation_decode(mutation, &m) == OK);
    for (struct cur c = cur_of(m.ops); !cur_at_end(&c) && op_next(&c, &op) == OK;)
        if (op.kind == OP_ROW)
            has[entry_stamp(LEVEL_ROW, op.body) >= recent_us] = true;
    return has[0] && has[1];
}

WRAPS(store_take_mutation);
err_t __wrap_store_take_mutation(struct store *s, const struct table *t, struct bytes mutation,
                                 int64_t recent_us)
{
    err_t err = __real_store_take_mutation(s, t, mutation, recent_us);
    if (taking.store != s)
        taking = (struct taking){.store = s};
    if (err == ERR_OVERLOADED && taking.was_taken) {
        taking.fills += (uintptr_t)mutation.p - (uintptr_t)taking.piece.p < taking.piece.n;
        coverage_reach_if(SITUATION_PIECE_OVERFLOWS, taking.fills > 1);
        coverage_reach_if(SITUATION_MIXED_COPY_FILLS, taking.was_mixed);
    }
    taking.was_taken = err == OK;
    taking.was_mixed = err == OK && t->lists_count && has_old_and_recent(mutation, recent_us);
    return err;
}
