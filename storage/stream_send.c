/* The sender's side of a stream: store_tree_stream() of repair_view.h. A piece is sent whole if the
 * receiver can take it (stream_piece.h), and no run has anything within its keys. All other
 * entries become mutations. */
#include "storage/repair_view_priv.h"

#include "storage/blocks/times.h"
#include "storage/level/whole_piece.h"
#include "storage/stream_piece.h"

/* A call ends after this much work, so that clients do not wait for it. An entry counts as 1
 * unless it becomes part of a mutation. */
enum { WORK_MAX = 8192, ENTRY_WORK = 8 };

/* The mutation that is being written, from its length on. */
struct open_mutation {
    size_t start, head_end; /* start 0: there is none */
    struct buf *out;
};

/* Ends it; one without an operation is taken back. */
static void close_mutation(struct open_mutation *m)
{
    if (m->head_end && m->out->n == m->head_end)
        m->out->n = m->start;
    else if (m->head_end)
        store_be32(m->out->p + m->start, (uint32_t)(m->out->n - m->start - 4));
    m->head_end = 0;
}

static void open_mutation(struct open_mutation *m, const struct table *t, struct wall_us created,
                          struct bytes pk)
{
    close_mutation(m);
    m->start = m->out->n;
    buf_be32(m->out, 0);
    mutation_begin(m->out, t, created, pk);
    m->head_end = m->out->n;
}

struct sending {
    const struct table *table;
    const struct entry_map *map;
    struct merged_scan scan;
    struct token to;
    int64_t horizon_s;
    struct wall_us created;
    struct stream_receiver receiver;
    struct open_mutation mutation;
    struct buf scratch, *out;
    size_t rows, work;
};

static uint32_t shard_of(const struct sending *s, struct token t)
{
    return token_shard(t, s->receiver.shards, s->receiver.ignore_msb);
}

/* Pieces from before version 7 of the file have no times, and so stay behind. */
static bool has_nothing_to_purge(const struct sending *s, const struct block_piece *head)
{
    struct piece_times times = times_take(head->times);
    struct bucket_rule buckets = table_buckets(s->table);
    return !times.is_unknown && times_bucket_ends(&times, &buckets).least_s > s->horizon_s;
}

static struct scan_entry entry_at(const struct stream_key *key)
{
    return (struct scan_entry){
        .token = key->token, .pk = key->pk, .kind = (enum level_kind)key->kind, .ck = key->ck};
}

static bool is_untouched(const struct sending *s, const struct unpacked *u, struct stream_key *last)
{
    if (!stream_key_parse(entry_key(u->entries + u->count - 1), last))
        return false;
    struct scan_entry e = entry_at(last);
    return merged_scan_is_of_level(&s->scan, &e);
}

/* Looks only at the keys. *last is that of the last entry. */
static bool may_send(const struct sending *s, const struct whole_piece *p, struct stream_key *last)
{
    const struct unpacked *u = p->unpacked;
    if (p->head.bytes > STREAM_PIECE_BYTES_MAX || u->laid.n > STREAM_PIECE_BYTES_MAX ||
        !has_nothing_to_purge(s, &p->head) || !is_untouched(s, u, last) ||
        !stream_key_parse(entry_key(u->entries), last))
        return false;
    uint32_t shard = shard_of(s, last->token);
    for (const struct block_entry *e = u->entries; e < u->entries + u->count; e++) {
        struct token before = last->token;
        if (e->state == ENTRY_MARKED || !stream_key_parse(entry_key(e), last) ||
            (last->token.value != before.value && shard_of(s, last->token) != shard))
            return false;
    }
    return last->token.value <= s->to.value;
}

/* The receiver has dictionaries of its own. While a table is being repacked, the packing of each
 * piece is not known. */
static void put_piece(struct sending *s, const struct whole_piece *p, struct token last)
{
    struct packed packed;
    ensure(piece_peek(p->head.stored, &packed));
    const struct map_state *state = s->map->state;
    bool is_as_stored =
        packed.dictionary_id == 0 && (!state->repacks || state->repacks_for_dictionary);
    struct stream_piece item = {
        .first = token_load(p->unpacked->entries->key), .last = last, .head = p->head};
    if (is_as_stored)
        item.packing = state->packing;
    close_mutation(&s->mutation);
    size_t start = s->out->n;
    buf_be32(s->out, 0);
    stream_piece_begin(s->out, &item);
    if (is_as_stored)
        buf_put_bytes(s->out, p->head.stored);
    else
        piece_put_plain(p->unpacked->laid, packed.in_columns, p->head.own, s->out);
    store_be32(s->out->p + start, (uint32_t)(s->out->n - start - 4));
}

/* Sends the entry, or the whole piece that begins with it. *e is then the last entry of that, as
 * far as a position needs it. */
static err_t send_from(struct sending *s, struct scan_entry *e)
{
    struct whole_piece p;
    struct stream_key last;
    if (e->state != SCAN_GOOD && e->state != SCAN_GONE)
        return ERR_CORRUPT;
    if (s->receiver.shards && s->scan.is_of_level && whole_piece_at(s->map, MAP_ROWS, &p) &&
        may_send(s, &p, &last)) {
        put_piece(s, &p, last.token);
        s->rows += p.head.count;
        s->work += p.head.count;
        entry_map_pass(s->map, MAP_ROWS, p.head.count - 1);
        *e = entry_at(&last);
        return OK;
    }
    if (e->new_partition || s->mutation.head_end == 0)
        open_mutation(&s->mutation, s->table, s->created, e->pk);
    err_t err = e->state == SCAN_GONE ? ERR_NOT_FOUND
                                      : tree_put_op(s->table, e->kind, e->ck, e->payload,
                                                    s->horizon_s, &s->scratch, s->out);
    s->rows += err == OK;
    s->work += err == OK ? ENTRY_WORK : 1;
    return err == ERR_NOT_FOUND ? OK : err;
}

/* Returns ERR_NOT_FOUND at the end of the range. */
static err_t send_range(struct sending *s, struct tree_view *v, struct token after,
                        size_t bytes_max, struct tree_position *pos, bool *more)
{
    struct scan_entry e;
    size_t start = s->out->n;
    err_t err = OK;
    v->level.map.passes_holes = false;
    scan_from(&s->scan, v, pos, after, s->to, ALL_ENTRIES);
    while (!*more && (err = merged_scan_next(&s->scan, &e)) == OK && (err = send_from(s, &e)) == OK)
        *more = s->out->n - start >= bytes_max || s->work >= WORK_MAX;
    if (*more)
        position_set(pos, &e);
    close_mutation(&s->mutation);
    merged_scan_end(&s->scan);
    buf_free(&s->scratch);
    return err;
}

err_t store_tree_stream(struct store *s, const struct table *t, struct token after, struct token to,
                        int64_t horizon_s, struct wall_us created, struct stream_receiver receiver,
                        size_t bytes_max, struct tree_position *pos, struct buf *out, size_t *rows,
                        bool *more)
{
    struct tree_view v;
    struct sending sending = {.table = t,
                              .map = &v.level.map,
                              .to = to,
                              .horizon_s = horizon_s,
                              .created = created,
                              .receiver = receiver,
                              .mutation.out = out,
                              .out = out};
    bool has;
    err_t err = tree_view_begin(s, t, &v, &has);
    *more = false;
    if (err == OK && has)
        err = send_range(&sending, &v, after, bytes_max, pos, more);
    *rows += sending.rows;
    tree_view_end(s, &v, after, to, err);
    return err == ERR_NOT_FOUND ? OK : err;
}
