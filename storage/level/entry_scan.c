/* See entry_scan.h. */
#include "storage/level/entry_scan.h"

#include "cql/data/atom_hash.h"
#include "storage/level/skip.h"

#include <stdlib.h>

static void scan_begin(struct entry_scan *s, const struct level_view *v, struct token to)
{
    *s = (struct entry_scan){.view = v,
                             .to = to,
                             .pk = s->pk,
                             .skip_ck = s->skip_ck,
                             .last = s->last,
                             .chunk = s->chunk,
                             .chunk_cap = s->chunk_cap};
    kv_cursor_walks(v->map.kv);
}

void entry_scan_begin(struct entry_scan *s, const struct level_view *v, struct token after,
                      struct token to)
{
    scan_begin(s, v, to);
    s->token = after;
}

void entry_scan_resume(struct entry_scan *s, const struct level_view *v, struct token token,
                       struct bytes pk, enum level_kind kind, struct bytes ck, struct token to)
{
    scan_begin(s, v, to);
    s->token = token;
    s->pk.n = s->skip_ck.n = 0;
    buf_put_bytes(&s->pk, pk);
    buf_put_bytes(&s->skip_ck, ck);
    s->skip_kind = kind;
    s->skipping = true;
}

void entry_scan_end(struct entry_scan *s)
{
    if (s->view)
        kv_cursor_end_walk(s->view->map.kv);
    buf_free(&s->pk);
    buf_free(&s->skip_ck);
    buf_free(&s->last);
    free(s->chunk);
    *s = (struct entry_scan){.done = true};
}

/* --- Finding partitions ----------------------------------------------------------------------- */

static err_t seek(struct entry_scan *s, struct bytes at, struct bytes *key)
{
    return entry_map_seek(&s->view->map, MAP_ROWS, at, key);
}

/* Returns the least key above `bound`, or `bound` itself if that would be too long. */
static struct bytes key_behind(struct bytes bound, uint8_t space[KV_KEY_MAX])
{
    size_t n = bound.n < KV_KEY_MAX ? bound.n + 1 : bound.n;
    memmove(space, bound.p, bound.n);
    memset(space + bound.n, 0, n - bound.n);
    return bytes_of(space, n);
}

/* Moves *at behind the old pieces that begin there. ERR_NOT_FOUND: they reach the walk's end. */
static err_t skip_old_pieces(struct entry_scan *s, uint8_t space[KV_KEY_MAX], struct bytes *at)
{
    uint8_t end[8];
    struct bytes edge, limit = bytes_of(end, s->to.value < INT64_MAX ? sizeof end : 0);
    token_store((struct token){s->to.value + (limit.n > 0)}, end);
    TRY(skip_older(&s->view->map, *at, limit, s->recent, space, &edge, &s->skipped));
    if (edge.p == NULL)
        return OK;
    if (limit.n && bytes_compare(edge, limit) >= 0)
        return ERR_NOT_FOUND;
    *at = key_behind(edge, space);
    return OK;
}

/* Partitions with long keys are not stored in their order, so no skip begins in one. */
static err_t next_key(struct entry_scan *s, struct bytes *key)
{
    const struct entry_map *m = &s->view->map;
    uint8_t from[KV_KEY_MAX], space[KV_KEY_MAX];
    struct bytes end =
        s->recent.since_us && !s->prefix.is_long ? entry_map_piece_end(m, MAP_ROWS) : BYTES_NULL;
    if (end.p == NULL)
        return entry_map_next(m, MAP_ROWS, key);
    struct bytes at = key_behind(end, from);
    TRY(skip_old_pieces(s, space, &at));
    return at.p == from ? entry_map_next(m, MAP_ROWS, key) : seek(s, at, key);
}

/* What stands first behind a token. ERR_NOT_FOUND: nothing. */
static err_t seek_behind(struct entry_scan *s, struct token t, struct bytes *key)
{
    uint8_t token[8], space[KV_KEY_MAX];
    struct bytes at = bytes_of(token, sizeof token);
    if (t.value == INT64_MAX)
        return ERR_NOT_FOUND;
    token_store((struct token){t.value + 1}, token);
    if (s->recent.since_us)
        TRY(skip_old_pieces(s, space, &at));
    return seek(s, at, key);
}

static err_t nameless(struct entry_scan *s, struct token t, struct scan_entry *out)
{
    s->in_partition = false;
    s->token = t;
    if (t.value > s->to.value) {
        s->done = true;
        return ERR_NOT_FOUND;
    }
    *out = (struct scan_entry){.state = SCAN_NAMELESS, .token = t};
    return OK;
}

static void enter(struct entry_scan *s, const struct level_partition *p)
{
    s->in_partition = s->fresh = true;
    s->skipping = false;
    s->token = p->token;
    s->pk.n = 0;
    buf_put_bytes(&s->pk, p->pk);
    s->prefix = p->prefix;
    s->last.n = 0;
}

/* Makes the partition of key the one in hand; *nothing: out tells of what cannot be named
 * instead. */
static err_t enter_here(struct entry_scan *s, struct bytes *key, struct scan_entry *out, bool *told)
{
    struct level_partition p;
    uint8_t token[8] = {0};
    memcpy(token, key->p, key->n < sizeof token ? key->n : sizeof token);
    struct token t = token_load(token);
    *told = false;
    if (t.value > s->to.value) {
        s->done = true;
        return ERR_NOT_FOUND;
    }
    err_t err = level_partition_here(s->view, *key, &p);
    if (err == ERR_CORRUPT || err == ERR_NOT_FOUND) {
        *told = true;
        return nameless(s, t, out);
    }
    TRY(err);
    enter(s, &p);
    if (!p.at_cursor)
        return seek(s, bytes_of(s->prefix.b, s->prefix.n), key);
    return OK;
}

/* The partition after the one in hand, whose key is long. */
static err_t enter_after_long(struct entry_scan *s, struct bytes *key, struct scan_entry *out,
                              bool *told)
{
    struct level_partition p;
    *told = false;
    err_t err = level_partition_after(s->view, s->token, buf_bytes(&s->pk), &p);
    if (err == ERR_CORRUPT) {
        /* Of its group, or behind it: what has this token is given up, what is behind is looked at
         * again. */
        *told = true;
        return nameless(s, s->token, out);
    }
    TRY(err);
    if (p.token.value > s->to.value)
        return ERR_NOT_FOUND;
    enter(s, &p);
    return seek(s, bytes_of(s->prefix.b, s->prefix.n), key);
}

/* Stands the cursor on, or a little before, where a resumed scan goes on. */
static err_t seek_resumed(struct entry_scan *s, struct bytes *key, struct scan_entry *out,
                          bool *told)
{
    bool found;
    struct level_key k;
    struct bytes ck = buf_bytes(&s->skip_ck);
    struct level_chunk chunk;
    *told = false;
    err_t err = level_prefix_find(s->view, s->token, buf_bytes(&s->pk), &s->prefix, &found);
    struct level_header h;
    if (err == ERR_CORRUPT && level_header_marked(s->view, &s->prefix, &h) &&
        bytes_equal(h.pk, buf_bytes(&s->pk))) {
        err = OK;
        found = true;
    }
    if (err == ERR_CORRUPT) {
        *told = true;
        return nameless(s, s->token, out);
    }
    TRY(err);
    if (!found) {
        s->skipping = false;
        return enter_after_long(s, key, out, told);
    }
    s->in_partition = true;
    s->fresh = true;
    s->last.n = 0;
    if (level_ck_is_long(&s->prefix, ck)) {
        err = level_chunk_find(s->view, MAP_ROWS, &s->prefix, s->skip_kind, ck, false, &chunk);
        if (err == OK)
            *key = entry_map_key(&s->view->map, MAP_ROWS);
        if (err != ERR_NOT_FOUND && err != ERR_CORRUPT)
            return err;
    }
    level_key_make(&k, &s->prefix, s->skip_kind, ck);
    return seek(s, level_key_bytes(&k), key);
}

/* The next key; its partition is the one in hand. *told: out is set instead. */
static err_t advance(struct entry_scan *s, struct bytes *key, struct scan_entry *out, bool *told)
{
    err_t err;
    *told = false;
    if (!s->begun && s->skipping) {
        err = seek_resumed(s, key, out, told);
    } else if (!s->begun || !s->in_partition) {
        s->begun = true;
        TRY(seek_behind(s, s->token, key));
        return enter_here(s, key, out, told);
    } else {
        err = next_key(s, key);
    }
    s->begun = true;
    if ((err != OK && err != ERR_NOT_FOUND) || *told)
        return err;
    if (err == OK && key->n > s->prefix.n && memcmp(key->p, s->prefix.b, s->prefix.n) == 0)
        return OK;
    /* Long keys that hash behind it may sort before it, and the other way round. */
    if (s->in_partition && s->prefix.is_long)
        return enter_after_long(s, key, out, told);
    return err == OK ? enter_here(s, key, out, told) : err;
}

/* --- Entries ---------------------------------------------------------------------------------- */

static bool is_skipped(const struct entry_scan *s, enum level_kind kind, struct bytes ck)
{
    return s->skipping && (kind != s->skip_kind ? kind < s->skip_kind
                                                : bytes_compare(ck, buf_bytes(&s->skip_ck)) <= 0);
}

static void tell(struct entry_scan *s, enum scan_state state, enum level_kind kind, struct bytes ck,
                 struct bytes payload, struct scan_entry *out)
{
    *out = (struct scan_entry){.state = state,
                               .token = s->token,
                               .pk = buf_bytes(&s->pk),
                               .kind = kind,
                               .ck = ck,
                               .payload = payload,
                               .new_partition = s->fresh};
    s->fresh = false;
}

/* The key of the chunk's group: what all of its clustering keys begin with. */
static void last_for_damaged(struct entry_scan *s, struct bytes rest)
{
    struct bytes common = bytes_of(rest.p, rest.n - LEVEL_ORDINAL_BYTES);
    if (!bytes_starts_with(buf_bytes(&s->last), common)) {
        s->last.n = 0;
        buf_put_bytes(&s->last, common);
    }
    buf_u8(&s->last, 0);
}

/* The entry that the cursor stands on. False: it is passed over (of a chunk: its entries come
 * next), or *err is set because it cannot be read now. */
static bool scan_take(struct entry_scan *s, struct bytes key, struct scan_entry *out, err_t *err)
{
    enum level_kind kind;
    struct bytes rest, payload = BYTES_NULL;
    if (!level_key_parse(key, &s->prefix, &kind, &rest) || kind < LEVEL_HEADER ||
        kind > LEVEL_ROW || (kind < LEVEL_RANGE && rest.n > 0)) {
        tell(s, SCAN_NAMELESS, LEVEL_HEADER, BYTES_NULL, BYTES_NULL, out);
        return true;
    }
    bool is_chunk = level_rest_is_chunk(&s->prefix, rest);
    if (!is_chunk && is_skipped(s, kind, rest))
        return false;
    err_t read = entry_map_payload(&s->view->map, MAP_ROWS, &payload);
    bool good = read == OK;
    if (!good && read != ERR_CORRUPT) {
        *err = read;
        return false;
    }
    if (is_chunk) {
        s->chunk_count = s->chunk_at = 0;
        s->chunk_kind = kind;
        if (good && level_chunk_parse(payload, &s->chunk, &s->chunk_count, &s->chunk_cap) == OK)
            return false;
        s->chunk_count = 0;
        last_for_damaged(s, rest);
        if (is_skipped(s, kind, buf_bytes(&s->last)))
            return false;
        tell(s, SCAN_DAMAGED, kind, buf_bytes(&s->last), BYTES_NULL, out);
        return true;
    }
    if (good) {
        tell(s, SCAN_GOOD, kind, rest, payload, out);
        return true;
    }
    bool named = s->prefix.is_long || token_of_key(buf_bytes(&s->pk)).value == s->token.value;
    tell(s, named ? SCAN_DAMAGED : SCAN_NAMELESS, kind, rest, BYTES_NULL, out);
    return true;
}

static bool take_from_chunk(struct entry_scan *s, struct scan_entry *out)
{
    while (s->chunk_at < s->chunk_count) {
        const struct level_entry *e = &s->chunk[s->chunk_at++];
        s->last.n = 0;
        buf_put_bytes(&s->last, e->ck);
        if (is_skipped(s, s->chunk_kind, e->ck))
            continue;
        tell(s, SCAN_GOOD, s->chunk_kind, e->ck, e->payload, out);
        return true;
    }
    return false;
}

err_t entry_scan_next(struct entry_scan *s, struct scan_entry *out)
{
    while (!s->done) {
        struct bytes key;
        bool told;
        if (take_from_chunk(s, out))
            return OK;
        err_t err = advance(s, &key, out, &told);
        s->done = err == ERR_NOT_FOUND;
        TRY(err);
        if (told || scan_take(s, key, out, &err))
            return OK;
        TRY(err);
    }
    return ERR_NOT_FOUND;
}

err_t scan_entry_sum(const struct scan_entry *e, const struct atom_partition *p,
                     bool (*keep)(const void *ctx, uint32_t column_id, int64_t ts), const void *ctx,
                     struct bucket_sums *sums)
{
    struct atom_entry atom = atom_entry_of(p, (uint8_t)e->kind, e->ck);
    struct range_tombstone r;
    struct level_header h;
    switch (e->kind) {
    case LEVEL_HEADER:
        TRY(level_header_decode(e->payload, &h));
        atom_sum_deletion(sums, &atom, h.deletion, BYTES_NULL, false);
        return OK;
    case LEVEL_RANGE:
        TRY(level_range_decode(e->ck, e->payload, &r));
        atom_sum_deletion(sums, &atom, r.deletion, r.upper, false);
        return OK;
    case LEVEL_STATIC:
    case LEVEL_ROW: return atom_sum_body(sums, &atom, e->payload, false, keep, ctx);
    }
    return ERR_CORRUPT;
}
