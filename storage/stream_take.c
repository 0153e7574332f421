/* See stream_take.h. */
#include "storage/stream_take.h"

#include "cql/schema/rounds.h"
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
