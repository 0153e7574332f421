/* See skip.h. */
#include "storage/level/skip.h"

#include "storage/level/entry_map_priv.h"
#include "storage/level/level_priv.h"

/* A leap follows so many old pieces of one partition, which are read ahead in any case. Its steps
 * are limited, because they take time in the shard's turn. */
enum { LEAP_AFTER_PIECES = 32, LEAP_STEP_MAX = 1 << 15 };

static bool passes(const struct skip *s, struct bytes stored_times)
{
    struct piece_times t = times_take(stored_times);
    struct second_range ends = times_bucket_ends(&t, &s->buckets);
    if (s->kind == SKIP_KEPT)
        return ends.least_s > s->horizon_s;
    return ends.greatest_s != INT64_MAX && ends.greatest_s <= s->horizon_s &&
           t.expiry.greatest_s <= s->now_s;
}

/* A walk over the heads of pieces. */
struct heads {
    const struct entry_map *map;
    bool reversed;
    /* True once LMDB's cursor stands on the block. */
    bool is_placed;
    size_t at;
    struct block block;
};

static err_t enter_block(struct heads *h, struct bytes key, struct bytes value)
{
    TRY(kv_reader_may_touch(h->map->txn, value));
    map_parse(h->map, key, value, &h->block);
    return OK;
}

/* Returns ERR_NOT_FOUND behind the last piece. */
static err_t next_head(struct heads *h)
{
    const struct entry_map *m = h->map;
    struct bytes key, value;
    if (h->reversed ? h->at > 0 : h->at + 1 < h->block.count) {
        h->at = h->reversed ? h->at - 1 : h->at + 1;
        return OK;
    }
    m->memory->kv_at = NULL;
    if (!h->is_placed) {
        TRY(kv_seek(m->kv, h->block.key, &key, &value));
        if (key.p != h->block.key.p)
            return ERR_CORRUPT; /* LMDB's keys are out of order */
    }
    h->is_placed = true;
    TRY(h->reversed ? kv_prev(m->kv, &key, &value) : kv_next(m->kv, &key, &value));
    if (bytes_compare(key, MAP_FIRST_KEY) < 0)
        return ERR_NOT_FOUND;
    TRY(enter_block(h, key, value));
    h->at = h->reversed ? h->block.count - 1 : 0;
    return OK;
}

static bool passes_head(const struct heads *h, const struct skip *s)
{
    const struct block_piece *p = &h->block.pieces[h->at];
    const struct map *open = &h->map->memory->open;
    return p->hole == 0 && passes(s, p->times) &&
           !(open->count && map_get(open, bytes_of(&p->stored.p, sizeof p->stored.p)));
}

/* Passes the cursor's piece, and those that follow until `limit` is reached. The keys that were
 * passed are not greater than *edge. If reversed, they are greater. */
static err_t find_edge(const struct entry_map *m, bool reversed, struct bytes limit, struct skip *s,
                       uint8_t space[KV_KEY_MAX], struct bytes *edge)
{
    const struct cursor *c = &m->memory->cursors[MAP_ROWS];
    struct heads h = {.map = m, .reversed = reversed, .at = c->piece_at, .block = c->block};
    for (uint32_t passed = 1;; passed++) {
        s->pieces = passed > 2 ? passed - 2 : 0;
        if (!reversed) {
            *edge = block_bound(&h.block, h.at, space);
            if (bytes_compare(*edge, limit) >= 0)
                return OK;
        }
        err_t err = next_head(&h);
        if (reversed)
            *edge = err == OK ? block_bound(&h.block, h.at, space) : bytes_str("");
        if (err != OK)
            return err == ERR_NOT_FOUND ? OK : err;
        if ((reversed && bytes_compare(*edge, limit) < 0) || passed == SKIP_PIECES_MAX ||
            !passes_head(&h, s))
            return OK;
    }
}

err_t skip_rows(const struct level_iter *it, struct bytes limit, struct skip *skip,
                uint8_t space[KV_KEY_MAX], struct bytes *out)
{
    const struct entry_map *m = &it->view->map;
    size_t ck_at = it->prefix->n + 1u, ck_max = level_ck_inline_max(it->prefix);
    struct level_key limit_key;
    struct bytes edge;
    ensure(it->cursor == MAP_ROWS);
    *out = BYTES_NULL;
    skip->pieces = 0;
    if (!passes(skip, entry_map_times(m, MAP_ROWS)))
        return OK;
    level_key_make(&limit_key, it->prefix, it->kind, limit);
    TRY(find_edge(m, it->reversed, level_key_bytes(&limit_key), skip, space, &edge));
    if (!bytes_starts_with(edge, bytes_of(limit_key.b, ck_at))) {
        *out = limit; /* the edge is beyond the partition's rows */
        return OK;
    }
    /* The end of a chunk's key is not part of a clustering key. Without it the edge is lower, which
     * is safe only in an ascending walk. */
    size_t n = edge.n - ck_at;
    if (n > ck_max && it->reversed)
        return OK;
    n = n < ck_max ? n : ck_max;
    space[ck_at + n] = 0;
    *out = bytes_of(space + ck_at, n + 1);
    if (it->reversed == (bytes_compare(*out, limit) <= 0))
        *out = limit;
    return OK;
}

err_t skip_partitions(const struct level_view *v, const struct level_partition *p,
                      struct skip *skip, struct token *out)
{
    uint8_t space[KV_KEY_MAX], token[8] = {0}, last[8];
    struct bytes edge;
    *out = p->token;
    skip->pieces = 0;
    if (!p->at_cursor || !passes(skip, entry_map_times(&v->map, MAP_ROWS)))
        return OK;
    token_store(TOKEN_MAX, last);
    TRY(find_edge(&v->map, false, bytes_of(last, sizeof last), skip, space, &edge));
    memcpy(token, edge.p, edge.n < sizeof token ? edge.n : sizeof token);
    if (token_load(token).value > p->token.value)
        *out = token_load(token);
    return OK;
}

/* Goes to the piece in which a key belongs. Returns ERR_NOT_FOUND behind the last one. */
static err_t find_head(struct heads *h, const struct entry_map *m, struct bytes from)
{
    struct bytes key, value;
    from = bytes_compare(from, MAP_FIRST_KEY) < 0 ? MAP_FIRST_KEY : from;
    h->map = m;
    h->reversed = false;
    h->is_placed = true;
    m->memory->kv_at = NULL;
    TRY(kv_seek(m->kv, from, &key, &value));
    TRY(enter_block(h, key, value));
    h->at = block_find(&h->block, from);
    return OK;
}

static bool is_old(const struct block_piece *p, int64_t since_us)
{
    return p->hole == 0 && p->newest != 0 && p->newest < stamp_unit(since_us);
}

/* Returns the start that a block's key shares with all rows of its partition. That is empty if the
 * key is not a row's, or if the partition's key is long. */
static struct bytes rows_prefix(struct bytes key)
{
    struct level_prefix p;
    bool is_row = level_prefix_of_key(key, &p) && !p.is_long && key.p[p.n] == LEVEL_ROW;
    return bytes_of(key.p, is_row ? p.n + 1u : 0);
}

/* Moves to the last piece of an old block near the end of these rows, in steps that double. It
 * stays in its block if it finds none. The blocks between are not read. */
static err_t leap(struct heads *h, struct bytes rows, int64_t since_us, uint64_t *pieces)
{
    struct bytes from = h->block.key, key, value;
    uint8_t end[KV_KEY_MAX];
    memcpy(end, rows.p, rows.n);
    end[rows.n - 1]++;
    TRY(kv_seek_before(h->map->kv, bytes_of(end, rows.n), &key, &value));
    for (uint32_t step = 1;; step *= 2) {
        if (bytes_compare(key, from) < 0)
            return ERR_CORRUPT; /* LMDB's keys are out of order */
        TRY(enter_block(h, key, value));
        block_parse_newest(&h->block);
        h->at = h->block.count - 1;
        ++*pieces;
        if (key.p == from.p || step > LEAP_STEP_MAX || is_old(&h->block.pieces[h->at], since_us))
            return OK;
        for (uint32_t i = 0; i < step && key.p != from.p; i++)
            TRY(kv_prev(h->map->kv, &key, &value));
    }
}

err_t skip_older(const struct entry_map *m, struct bytes from, struct bytes limit,
                 struct recency recent, uint8_t space[KV_KEY_MAX], struct bytes *edge,
                 uint64_t *pieces)
{
    struct heads h;
    struct bytes rows = BYTES_NULL;
    size_t old_pieces = 0; /* of those rows */
    err_t err = find_head(&h, m, from);
    *edge = BYTES_NULL;
    for (uint32_t passed = 1; err == OK; passed++, err = next_head(&h)) {
        if (passed == 1 || h.at == 0)
            block_parse_newest(&h.block);
        if (!is_old(&h.block.pieces[h.at], recent.since_us))
            break;
        if (recent.leaps && h.at + 1 == h.block.count) {
            bool is_same = rows.n && bytes_starts_with(h.block.key, rows);
            old_pieces = is_same ? old_pieces + h.block.count : 0;
            rows = is_same ? rows : rows_prefix(h.block.key);
        }
        if (old_pieces >= LEAP_AFTER_PIECES) {
            TRY(leap(&h, rows, recent.since_us, pieces));
            old_pieces = 0;
        }
        *edge = block_bound(&h.block, h.at, space);
        ++*pieces;
        if (passed == SKIP_PIECES_MAX || (limit.n && bytes_compare(*edge, limit) >= 0))
            break;
    }
    return err == ERR_NOT_FOUND ? OK : err;
}
