/* See level_filter.h, and storage/FORMAT.md for the bytes. */
#include "storage/level/level_filter.h"

#include "cql/base/give_way.h"
#include "cql/base/hash.h"
#include "cql/data/terms.h"
#include "storage/level/bloom.h"
#include "storage/level/entry_map_priv.h"

enum {
    /* A piece is sized for half as many keys again as it has, and then fills a page. */
    PIECE_KEYS = 1800,
    /* The most that a build counts for an entry. It does not read the rest of a large one. */
    ENTRY_BYTES_MAX = 64 << 10,
    /* One in so many keys has its piece fetched if that is cold. Where the filter does not fit in
     * memory, fetching each would double the reads of existing rows. */
    FETCH_EACH = 4,
    /* Percentages of a piece's bits. A new piece has about 30 set, and 50 when its keys have
     * doubled. Above the first, a build replaces it. Above the second, it is *crowded*. */
    WORN_PERCENT = 42,
    CROWDED_PERCENT = 55,
    /* A key that goes into a crowded piece counts so many times towards the next build. */
    CROWDED_WEIGHT = 16,
    /* After so many entries of one key, a build searches for the next key. */
    REPEATS_MAX = 256,
    /* Where the clustering key of an index's entry begins, as its partition key is empty. */
    ENTRY_AT = LEVEL_PK_AT + 1,
};

#define PIECES    bytes_of("\0\0\0\0\0\0\0\0\0\0\0f", OWN_KEY_AT + 1)
#define PLACE_KEY bytes_of("\0\0\0\0\0\0\0\0\0\0\0g", OWN_KEY_AT + 1)
/* Greater than each token and each term. */
#define LAST_BOUND bytes_str("\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF")

static struct bytes join(uint8_t space[KV_KEY_MAX], struct bytes a, struct bytes b)
{
    ensure(a.n + b.n <= KV_KEY_MAX);
    memmove(space, a.p, a.n);
    memcpy(space + a.n, b.p, b.n);
    return bytes_of(space, a.n + b.n);
}

static uint64_t seed_of(struct bytes piece_key)
{
    return crc32c(0, piece_key.p, piece_key.n);
}

/* Finds the piece that covers a key, without touching its value. ERR_NOT_FOUND: there is none. */
static err_t find_piece(const struct entry_map *m, struct bytes key, struct bytes *piece_key,
                        struct bytes *value)
{
    uint8_t space[KV_KEY_MAX];
    m->memory->kv_at = NULL;
    TRY(kv_seek(m->kv, join(space, PIECES, key), piece_key, value));
    return bytes_starts_with(*piece_key, PIECES) ? OK : ERR_NOT_FOUND;
}

/* Each line of a piece has its own checksum, so that of the whole value is not needed. */
bool level_filter_may_have(const struct level_view *v, struct bytes key, struct token hash)
{
    struct bytes piece_key, value;
    err_t err = find_piece(&v->map, key, &piece_key, &value);
    if (err == OK)
        err = kv_reader_may_touch(v->map.txn, value);
    if (err == ERR_WOULD_BLOCK && hash.value % FETCH_EACH == 0)
        (void)kv_reader_fetch(v->map.txn);
    if (err != OK)
        return true;
    value = kv_cursor_checked(v->map.kv, piece_key, value);
    return value.n <= VALUE_HEAD_BYTES ||
           bloom_may_have(bytes_skip(value, VALUE_HEAD_BYTES), seed_of(piece_key), hash);
}

/* --- Adding keys ------------------------------------------------------------------------------ */

/* Returns the key of an entry, from the beginning of its key in the map and from its clustering
 * key. It is empty for a malformed term, which no search asks the filter for. */
static struct bytes key_of(const struct level_writer *w, const uint8_t *start, struct bytes ck)
{
    return w->index ? bytes_of(ck.p, term_bytes(w->index->entries->base, w->index, ck))
                    : bytes_of(start, sizeof(struct token));
}

static struct token hash_of(const struct level_writer *w, struct bytes key)
{
    return w->index ? token_of_key(key) : token_load(key.p);
}

/* Appends the key to w->filter_keys, unless it is the last one there. True if it did. */
static bool note_key(struct level_writer *w, struct bytes key)
{
    struct bytes all = buf_bytes(&w->filter_keys);
    if (key.n == 0 || (key.n == w->last_key_n && bytes_equal(bytes_skip(all, all.n - key.n), key)))
        return false;
    buf_lstr(&w->filter_keys, key);
    w->last_key_n = key.n;
    return true;
}

void level_filter_note(struct level_writer *w, const struct level_prefix *p, struct bytes ck)
{
    (void)note_key(w, key_of(w, p->b, ck));
}

static bool is_fuller(struct bytes bits, uint64_t percent)
{
    return 100 * bloom_set_bits(bits) > percent * 8 * bits.n;
}

/* Takes the next key, and those after it that are in the same piece. A damaged piece is emptied, as
 * it might read well later, without the new keys. Deleting it would extend the next piece. */
static err_t add_to_piece(struct level_writer *w, struct cur *keys, struct buf *bits)
{
    const struct entry_map *m = &w->view.map;
    uint8_t space[KV_KEY_MAX];
    struct bytes first = cur_lstr(keys), piece_key, value, payload;
    uint64_t count = 0, added = 0;
    err_t err = find_piece(m, first, &piece_key, &value);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    err = value_decode(piece_key, kv_cursor_checked(m->kv, piece_key, value), &payload);
    piece_key = join(space, piece_key, bytes_str(""));
    if (err != OK || payload.n % BLOOM_LINE_BYTES)
        return map_own_put(m, piece_key, bytes_str(""));
    bits->n = 0;
    buf_put_bytes(bits, payload);
    struct cur next = *keys;
    for (struct bytes key = first; cur_ok(&next) && bytes_compare(first, key) <= 0 &&
                                   bytes_compare(key, bytes_skip(piece_key, PIECES.n)) <= 0;
         key = cur_lstr(&next)) {
        added += bits->n == 0 || bloom_add(bits, hash_of(w, key));
        count++;
        *keys = next;
    }
    if (is_fuller(buf_bytes(bits), CROWDED_PERCENT)) /* a new key may look like a known one */
        added = CROWDED_WEIGHT * count;
    if (added == 0)
        return OK;
    w->table->filter.added_keys += added;
    bloom_finish(bits, seed_of(piece_key));
    return map_own_put(m, piece_key, buf_bytes(bits));
}

err_t level_filter_finish(struct level_writer *w)
{
    struct buf bits = {0};
    err_t err = OK;
    for (struct cur keys = cur_of(buf_bytes(&w->filter_keys)); err == OK && !cur_at_end(&keys);)
        err = add_to_piece(w, &keys, &bits);
    buf_free(&bits);
    return err;
}

/* --- Building --------------------------------------------------------------------------------- */

bool level_filter_is_due(const struct level_filter *f)
{
    enum { ADDED_KEYS_MIN = 16 }; /* the smallest piece has room for these */
    return f->state >= FILTER_BUILDING || f->added_keys > f->keys + ADDED_KEYS_MIN;
}

/* Leads MAP_ROWS to about the first entry behind a key, and not beyond that entry. */
static err_t seek_behind(const struct level_writer *w, struct bytes after, struct bytes *entry)
{
    static const uint8_t of_index[ENTRY_AT] = {[LEVEL_PK_AT] = LEVEL_ROW};
    uint8_t space[KV_KEY_MAX];
    struct bytes from = join(space, bytes_of(of_index, w->index ? ENTRY_AT : 0), after);
    return entry_map_seek(&w->view.map, MAP_ROWS,
                          after.n ? join(space, from, LAST_BOUND) : MAP_FIRST_KEY, entry);
}

/* Notes the keys behind `after`, at least one. ERR_NOT_FOUND: they are the last ones. */
static err_t scan_keys(struct level_writer *w, struct bytes after, size_t bytes_max,
                       uint64_t *count)
{
    const struct level_table *t = w->table;
    uint64_t each = t->blocks.entry_bytes / (level_table_entries(t) + 1);
    int64_t left = (int64_t)(bytes_max / (each < ENTRY_BYTES_MAX ? each + 1 : ENTRY_BYTES_MAX));
    struct bytes entry;
    kv_cursor_walks(w->view.map.kv);
    err_t err = seek_behind(w, after, &entry);
    for (uint64_t repeats = 0; err == OK && (left-- > 0 || *count == 0);) {
        give_way(1);
        struct bytes key =
            entry.n < ENTRY_AT ? bytes_str("") : key_of(w, entry.p, bytes_skip(entry, ENTRY_AT));
        bool is_new = bytes_compare(key, after) > 0 && note_key(w, key);
        *count += is_new;
        repeats = is_new ? 1 : repeats + (repeats > 0);
        err = repeats == REPEATS_MAX && key.n ? seek_behind(w, key, &entry)
                                              : entry_map_next(&w->view.map, MAP_ROWS, &entry);
    }
    return err;
}

/* Deletes the pieces whose bounds lie in (after, bound]. The next one then covers less. */
static err_t delete_pieces(const struct entry_map *m, struct bytes after, struct bytes bound)
{
    uint8_t from[KV_KEY_MAX], space[KV_KEY_MAX];
    struct bytes piece_key, value;
    err_t err;
    after = join(from, after, bytes_of("", 1));
    while ((err = find_piece(m, after, &piece_key, &value)) == OK &&
           bytes_compare(bytes_skip(piece_key, PIECES.n), bound) <= 0)
        TRY(map_own_put(m, join(space, piece_key, bytes_str("")), BYTES_NULL));
    return err == ERR_NOT_FOUND ? OK : err;
}

/* Stores a piece of the next `count` keys, and advances *after to its bound. The piece is empty if
 * the table has holes: a read of a lost row must come to its hole, and fail. */
static err_t put_piece(struct level_writer *w, struct cur *keys, uint64_t count, bool is_last,
                       struct bytes *after)
{
    const struct map_state *s = &w->table->blocks;
    uint8_t space[KV_KEY_MAX];
    struct buf bits = {0};
    struct bytes bound = LAST_BOUND;
    bloom_begin(&bits, count + count / 2);
    for (uint64_t i = 0; i < count; i++) {
        struct bytes key = cur_lstr(keys);
        (void)bloom_add(&bits, hash_of(w, key));
        bound = is_last ? bound : key;
    }
    struct bytes piece_key = join(space, PIECES, bound);
    bloom_finish(&bits, seed_of(piece_key));
    bits.n = s->damages > s->healed ? 0 : bits.n;
    err_t err = delete_pieces(&w->view.map, *after, bound);
    if (err == OK)
        err = map_own_put(&w->view.map, piece_key, buf_bytes(&bits));
    buf_free(&bits);
    *after = bound;
    return err;
}

/* Moves *after, which lies in `space`, behind the pieces that are not worn. Returns ERR_BUSY if it
 * has passed bytes_max of them, or the last one. */
static err_t pass_good_pieces(struct level_writer *w, size_t bytes_max, uint8_t space[KV_KEY_MAX],
                              struct bytes *after)
{
    const struct entry_map *m = &w->view.map;
    for (size_t passed = 0; passed <= bytes_max && !bytes_equal(*after, LAST_BOUND);) {
        uint8_t from[KV_KEY_MAX];
        struct bytes piece_key, value, bits;
        err_t err = find_piece(m, join(from, *after, bytes_of("", 1)), &piece_key, &value);
        if (err != OK)
            return err == ERR_NOT_FOUND ? OK : err;
        if (value_decode(piece_key, kv_cursor_checked(m->kv, piece_key, value), &bits) != OK ||
            bits.n == 0 || is_fuller(bits, WORN_PERCENT))
            return OK;
        give_way(1);
        w->table->filter.keys += 1 + bloom_set_bits(bits) / BLOOM_BITS_OF_TOKEN;
        passed += bits.n;
        *after = join(space, bytes_skip(piece_key, PIECES.n), bytes_str(""));
    }
    return ERR_BUSY;
}

/* Replaces the pieces from *after on, for about bytes_max of the table. */
static err_t replace_pieces(struct level_writer *w, size_t bytes_max, struct bytes *after)
{
    uint64_t count = 0;
    err_t err = scan_keys(w, *after, bytes_max, &count);
    bool is_done = err == ERR_NOT_FOUND;
    TRY(is_done ? OK : err);
    TRY(entry_map_finish(&w->view.map));
    w->table->filter.keys += count;
    struct cur keys = cur_of(buf_bytes(&w->filter_keys));
    do {
        uint64_t n = count < PIECE_KEYS ? count : PIECE_KEYS;
        count -= n;
        TRY(put_piece(w, &keys, n, is_done && count == 0, after));
    } while (count);
    w->filter_keys.n = 0;
    return OK;
}

err_t level_filter_build(struct level_writer *w, size_t bytes_max)
{
    const struct entry_map *m = &w->view.map;
    struct level_filter *f = &w->table->filter;
    uint8_t space[KV_KEY_MAX];
    struct bytes after = bytes_str(""), place;
    bool is_outdated = f->state == FILTER_OUTDATED;
    if (f->state >= FILTER_BUILDING && f->keys && map_own_get(m, PLACE_KEY, &place) == OK &&
        place.n <= TERM_BYTES_MAX)
        after = join(space, place, after);
    else
        *f = (struct level_filter){.state = is_outdated ? FILTER_OUTDATED : FILTER_BUILDING};
    err_t err = is_outdated ? OK : pass_good_pieces(w, bytes_max, space, &after);
    if (err != ERR_BUSY)
        TRY(err == OK ? replace_pieces(w, bytes_max, &after) : err);
    bool is_done = bytes_equal(after, LAST_BOUND);
    f->state = is_done ? FILTER_BUILT : f->state;
    f->progress = after.p[0];
    return map_own_put(m, PLACE_KEY, is_done ? BYTES_NULL : after);
}
