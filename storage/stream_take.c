/* See stream_take.h. */
#include "storage/stream_take.h"

#include "cql/schema/rounds.h"
#include "storage/level/entry_times.h"
#include "storage/store_priv.h"

void piece_taker_free(struct piece_taker *taker)
{
    stream_reader_free(&taker->reader);
    copied_scratch_free(&taker->scratch);
    buf_free(&taker->mutations);
}

/* The rows of a table with indexes or views go through the memtable, which makes their entries.
 * Paxos must see each vote that is copied. */
static bool takes_whole(const struct table *t)
{
    return t->lists_count == 0 && !table_is_rounds(t);
}

err_t store_take_piece(struct store *s, const struct table *t, struct bytes item,
                       const struct token_owner *owner, struct wall_us now,
                       struct piece_taker *taker)
{
    struct stream_piece p;
    taker->mutations.n = 0;
    TRY(stream_piece_decode(item, &p));
    if (takes_whole(t))
        TRY(store_admit_copied(s, item));
    TRY(stream_reader_unpack(&taker->reader, &p));
    TRY(stream_reader_validate(&taker->reader, &p, owner));
    if (takes_whole(t) && copied_put_piece(&s->copied, t, item, &taker->reader, &taker->scratch))
        store_count_copied(s, t);
    else
        stream_reader_mutations(&taker->reader, t, now, &taker->mutations);
    return OK;
}

static bool is_recent_row(const struct op *op, int64_t recent_us)
{
    return (op->kind == OP_ROW || op->kind == OP_STATIC_ROW) &&
           entry_stamp(LEVEL_ROW, op->body) >= recent_us;
}

/* Returns how many ops are recent rows, or else how many are not. Unless out is NULL, it appends
 * these ops. */
static size_t select_ops(struct bytes ops, int64_t recent_us, bool are_recent, struct buf *out)
{
    size_t count = 0;
    struct op op;
    for (struct cur c = cur_of(ops); !cur_at_end(&c);) {
        const uint8_t *from = c.p;
        ensure(op_next(&c, &op) == OK);
        if (op.kind == OP_END || is_recent_row(&op, recent_us) != are_recent)
            continue;
        count++;
        if (out)
            buf_put(out, from, (size_t)(c.p - from));
    }
    return count;
}

err_t store_take_mutation(struct store *s, const struct table *t, struct bytes mutation,
                          int64_t recent_us)
{
    struct mutation m;
    struct buf part = {0};
    if (recent_us == INT64_MAX)
        return store_write_copied(s, mutation);
    TRY(mutation_decode(mutation, &m));
    if (m.incarnation != t->incarnation || select_ops(m.ops, recent_us, true, NULL) == 0 ||
        copy_needs_memtable(t, &m))
        return store_write_copied(s, mutation);
    /* Both parts or none: one could keep filling the room that the other waits for. */
    TRY(store_admit_copied(s, mutation));
    mutation_begin(&part, t, m.created, m.pk);
    size_t head_bytes = part.n;
    (void)select_ops(m.ops, recent_us, true, &part);
    err_t err = store_write_copy_to_memtable(s, t, buf_bytes(&part));
    part.n = head_bytes;
    if (err == OK && select_ops(m.ops, recent_us, false, &part))
        store_add_copied(s, buf_bytes(&part));
    buf_free(&part);
    return err;
}
