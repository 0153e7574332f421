/* A writer's open pieces become blocks. See entry_map.h.
 *
 * Blocks with open pieces that follow each other are a *run*. Its pieces are laid into blocks one
 * after another, each as full as it gets: those that did not change as they are, the entries of
 * the others packed to fit. A run that needs one block more than it had takes up to three of the
 * following ones along, which may have room; if not, its last blocks share the new one's. So who
 * writes at the end of a partition, or much at once, leaves full blocks, and who writes here and
 * there leaves room for the next time.
 *
 * All is laid out before the first put, as it points into LMDB's pages. */
#include "cql/base/give_way.h"
#include "storage/level/entry_map_priv.h"
#include "storage/level/entry_times.h"

#include <stdlib.h>

enum {
    NEIGHBOURS_MAX = 3,
    /* A run of so many blocks can afford one that is not full. */
    LONG_RUN = 12,
    /* Less room than this is not worth a piece of its own, or cutting one that did not change. */
    ROOM_MIN = 160,
    CUT_ROOM_MIN = 400,
    /* What a piece adds to the head, about. */
    HEAD_BYTES = 14,
};

struct writing {
    const struct entry_map *map;
    struct map_state *state;
    struct arena *arena;
    struct piece_maker maker;
    /* Pieces have so many bytes for 1,024 of entries, lately. */
    size_t ratio;
    /* The open pieces in order, and the first one that is not taken yet. */
    struct piece **open;
    size_t open_count, open_at;
    /* How many of the adopted pieces are taken. */
    size_t adopted_at;
    struct buf changes, scratch;
    struct extent_writer extents;
    /* The keys of the large entries that were changed or deleted, and the bounds of the blocks
     * whose heads were damaged (struct bytes). */
    struct buf owners, lost_bounds;
    /* The heads (struct block_piece) of the large entries whose pieces are open, by their keys. */
    struct map large_heads;

    /* The run: its old keys and values (struct change), how many of them are blocks, its new pieces
     * with whole bounds (struct block_piece), and at which of these each new block begins. */
    struct buf taken, pieces, begins;
    size_t taken_blocks;
    /* Entries that are not packed yet, the bound and hole of their last piece, and the memory of
     * those that were unpacked for it (struct unpacked). */
    struct buf loose, spent;
    bool has_loose;
    /* True if all of those entries are known to be undying. */
    bool is_undying;
    struct bytes bound;
    uint32_t hole;
};

#define ITEMS(b, T) ((T *)(void *)(b).p)
#define COUNT(b, T) ((b).n / sizeof(T))

static size_t pieces_count(const struct writing *w)
{
    return COUNT(w->pieces, struct block_piece);
}

static size_t blocks_count(const struct writing *w)
{
    return COUNT(w->begins, size_t);
}

static size_t bytes_between(const struct writing *w, size_t begin, size_t end)
{
    return begin == end ? 0
                        : block_bytes(ITEMS(w->pieces, struct block_piece) + begin, end - begin);
}

static size_t last_begin(const struct writing *w)
{
    return w->begins.n ? ITEMS(w->begins, size_t)[blocks_count(w) - 1] : 0;
}

/* Returns what the last block has left for another piece, about. */
static size_t room(const struct writing *w)
{
    size_t begin = last_begin(w), used = bytes_between(w, begin, pieces_count(w)) + HEAD_BYTES;
    if (w->pieces.n) /* the next piece will have such times too */
        used += ITEMS(w->pieces, struct block_piece)[pieces_count(w) - 1].times.n;
    return used < BLOCK_BYTES && pieces_count(w) - begin < BLOCK_PIECES_MAX ? BLOCK_BYTES - used
                                                                            : 0;
}

/* Adds a piece to the last block; false if it does not fit there. */
static bool try_piece(struct writing *w, const struct block_piece *p)
{
    size_t begin = last_begin(w), count = pieces_count(w);
    buf_put(&w->pieces, p, sizeof *p);
    if (w->begins.n && count - begin < BLOCK_PIECES_MAX &&
        bytes_between(w, begin, count + 1) <= BLOCK_BYTES)
        return true;
    w->pieces.n -= sizeof *p;
    return false;
}

static void add_piece(struct writing *w, const struct block_piece *p)
{
    size_t count = pieces_count(w);
    if (try_piece(w, p))
        return;
    buf_put(&w->begins, &count, sizeof count);
    buf_put(&w->pieces, p, sizeof *p);
}

/* --- Entries become pieces -------------------------------------------------------------------- */

/* Returns a short bound between two keys. Rows that come later at the facing ends of two partitions
 * fall on the side of their own. */
static struct bytes bound_between(struct bytes last, struct bytes next)
{
    size_t n = layout_shared(last, next) + 1;
    return n < next.n ? bytes_of(next.p, n) : last;
}

/* Returns the stored times of loose entries. It uses w->scratch. */
static struct bytes times_of(struct writing *w, const struct block_entry *e, size_t count)
{
    struct piece_times times = {0};
    if (w->hole)
        return BYTES_NULL;
    if (w->is_undying)
        return TIMES_UNDYING;
    for (size_t i = 0; i < count && !times.is_unknown; i++)
        entry_add_times(&e[i], &times);
    w->scratch.n = 0;
    times_put(&times, &w->scratch);
    return arena_dup(w->arena, buf_bytes(&w->scratch));
}

/* Makes a piece of the first of `count` entries, with these bytes in w->scratch. */
static struct block_piece pack(struct writing *w, const struct layout *l,
                               const struct block_entry *e, size_t count)
{
    size_t n = l ? l->count : 1;
    struct block_piece p = {.kind = l ? PIECE_ENTRIES : PIECE_LARGE,
                            .count = (uint32_t)n,
                            .hole = w->hole,
                            .times = times_of(w, e, n),
                            .own = !l ? entry_key(e)
                                   : n < count
                                       ? bound_between(entry_key(&e[n - 1]), entry_key(&e[n]))
                                       : w->bound};
    p.newest = p.times.n ? entries_newest(e, n) : 0;
    for (size_t i = 0; i < n; i++)
        p.bytes += e[i].key_n + e[i].payload_n;
    give_way(2 + (uint32_t)n / 2);
    w->scratch.n = 0;
    piece_put(&w->maker, l, e, p.own, &w->scratch);
    p.stored = buf_bytes(&w->scratch);
    return p;
}

static void keep_piece(struct writing *w, struct block_piece p)
{
    p.own = arena_dup(w->arena, p.own);
    p.stored = arena_dup(w->arena, p.stored);
    add_piece(w, &p);
}

static bool fits(struct writing *w, const struct block_piece *p)
{
    bool does = try_piece(w, p);
    w->pieces.n -= does ? sizeof *p : 0;
    return does;
}

/* Returns how many of the entries give about so many bytes when they are packed. */
static size_t count_fitting(const struct writing *w, const struct block_entry *e, size_t count,
                            size_t bytes)
{
    size_t n = 0, left = bytes * 1024 / w->ratio;
    for (; n < count && e[n].key_n + e[n].payload_n <= left; n++)
        left -= e[n].key_n + e[n].payload_n;
    return n;
}

/* Packs the next piece of `small` entries, to fit the last block if that is worth it. Returns how
 * many it has. */
static size_t pack_small(struct writing *w, const struct block_entry *e, size_t small, size_t count)
{
    struct layout l = piece_choose(&w->maker, e, small);
    size_t left = w->begins.n ? room(w) : 0;
    /* What has just filled the place may well fit again. */
    size_t n = left < ROOM_MIN ? 0 : count_fitting(w, e, l.count, left + left / 4);
    if (n && n < l.count && (n = count_fitting(w, e, n, left)))
        l = piece_choose(&w->maker, e, n);
    struct block_piece p = pack(w, &l, e, count);
    w->ratio = (w->ratio + p.stored.n * 1024 / p.bytes) / 2 + 1;
    if (n > 1 && !fits(w, &p) && (n = (left - left / 16) * l.count / p.stored.n) && n < l.count) {
        l = piece_choose(&w->maker, e, n);
        p = pack(w, &l, e, count);
    }
    keep_piece(w, p);
    return l.count;
}

/* A large entry that nobody has changed keeps its bytes, and what its head said. */
static void pack_large(struct writing *w, const struct block_entry *e)
{
    struct packed packed = {.laid_bytes = e->payload_n};
    if (e->state != ENTRY_PACKED) {
        keep_piece(w, pack(w, NULL, e, 1));
        return;
    }
    const struct block_piece *was = map_get(&w->large_heads, entry_key(e));
    piece_peek(entry_payload(e), &packed);
    add_piece(w, &(struct block_piece){.stored = entry_payload(e),
                                       .own = arena_dup(w->arena, entry_key(e)),
                                       .kind = PIECE_LARGE,
                                       .count = 1,
                                       .bytes = (uint32_t)(e->key_n + packed.laid_bytes),
                                       .hole = w->hole,
                                       .times = was ? was->times : BYTES_NULL,
                                       .newest = was ? was->newest : 0});
}

static void pack_loose(struct writing *w)
{
    const struct block_entry *e = ITEMS(w->loose, struct block_entry);
    size_t count = COUNT(w->loose, struct block_entry), small = 0;
    if (!w->has_loose)
        return;
    if (w->map->memory->renews_bounds && count && !w->hole)
        w->bound = entry_key(&e[count - 1]);
    /* A hole reaches to its bound, with or without entries. */
    bool needs_end = w->hole && (count == 0 || (piece_is_large(&w->maker, &e[count - 1]) &&
                                                !bytes_equal(entry_key(&e[count - 1]), w->bound)));
    for (size_t n; count > 0; e += n, count -= n) {
        while (small < count && !piece_is_large(&w->maker, &e[small]))
            small++;
        n = small ? pack_small(w, e, small, count) : 1;
        if (small == 0)
            pack_large(w, e);
        small -= small ? n : 0;
    }
    if (needs_end)
        keep_piece(w, pack(w, &(struct layout){0}, e, 0));
    for (size_t i = 0; i < COUNT(w->spent, struct unpacked); i++)
        unpacked_free(&ITEMS(w->spent, struct unpacked)[i]);
    w->loose.n = w->spent.n = 0;
    w->has_loose = false;
}

/* --- Taking blocks ---------------------------------------------------------------------------- */

static uint32_t open_hole(const struct writing *w, uint32_t hole)
{
    return hole > w->state->healed ? hole : 0;
}

static void add_loose(struct writing *w, const struct unpacked *u, struct bytes bound,
                      uint32_t hole, bool is_undying)
{
    if (w->has_loose && w->hole != hole)
        pack_loose(w);
    w->is_undying = is_undying && (w->is_undying || !w->has_loose);
    buf_put(&w->loose, u->entries, u->count * sizeof *u->entries);
    w->has_loose = true;
    w->bound = bound;
    w->hole = hole;
}

/* Adds the entries of a stored piece. One that cannot be read stays as it is: false. */
static bool loosen(struct writing *w, const struct block_piece *p)
{
    struct unpacked u = {0};
    if (map_unpack(w->map, p, p->own, &u) != OK) {
        unpacked_free(&u);
        return false;
    }
    add_loose(w, &u, p->own, open_hole(w, p->hole), times_are_undying(p->times));
    buf_put(&w->spent, &u, sizeof u);
    return true;
}

static const struct adopted *next_adopted(const struct writing *w, const struct piece *host)
{
    const struct buf *all = &w->map->memory->adopted;
    if (w->adopted_at == COUNT(*all, struct adopted))
        return NULL;
    const struct adopted *a = ITEMS(*all, struct adopted) + w->adopted_at;
    return a->host == host ? a : NULL;
}

/* Takes the pieces that were adopted within an open one, and those of its entries that stand before
 * them. Returns its other entries. */
static struct unpacked take_adopted(struct writing *w, const struct piece *host)
{
    struct unpacked rest = {.entries = host->unpacked.entries, .count = host->unpacked.count};
    for (const struct adopted *a; (a = next_adopted(w, host)); w->adopted_at++) {
        struct unpacked before = {.entries = rest.entries};
        while (before.count < rest.count &&
               bytes_compare(entry_key(&rest.entries[before.count]), a->first_key) < 0)
            before.count++;
        if (before.count) {
            struct bytes last = entry_key(&rest.entries[before.count - 1]);
            add_loose(w, &before, bound_between(last, a->first_key), 0, host->is_undying);
            rest.entries += before.count;
            rest.count -= before.count;
        }
        if (a->repacks && loosen(w, &a->head))
            continue;
        pack_loose(w);
        add_piece(w, &a->head);
    }
    return rest;
}

static void take_open(struct writing *w, const struct piece *p, struct bytes bound)
{
    size_t count = pieces_count(w);
    if (!w->has_loose && count > last_begin(w) && p->hole == 0) {
        struct block_piece before = ITEMS(w->pieces, struct block_piece)[count - 1];
        if (before.hole == 0 && piece_is_small(&w->maker, &before) && loosen(w, &before)) {
            w->pieces.n -= sizeof before;
            w->begins.n -= count - 1 == last_begin(w) ? sizeof(size_t) : 0;
        }
    }
    bool is_host = next_adopted(w, p) != NULL;
    struct unpacked rest = take_adopted(w, p);
    if (rest.count || !is_host)
        add_loose(w, &rest, bound, open_hole(w, p->hole), p->is_undying);
    w->open_at++;
}

static void take_stored(struct writing *w, const struct block_piece *p)
{
    bool joins = w->loose.n && !w->hole && !p->hole && piece_is_small(&w->maker, p);
    if ((joins || p->kind >= PIECE_VALUE) && loosen(w, p))
        return;
    pack_loose(w);
    if (try_piece(w, p))
        return;
    if (!w->begins.n || room(w) < CUT_ROOM_MIN || p->count < 2 || !loosen(w, p))
        add_piece(w, p);
}

static const struct piece *next_open(const struct writing *w)
{
    return w->open_at < w->open_count ? w->open[w->open_at] : NULL;
}

/* The piece may be damaged, so it is not asked whether it has extents. */
static void note_owner(struct writing *w, const struct block_piece *p, const struct unpacked *now)
{
    if (p->kind == PIECE_ENTRIES && p->stored.n == 0)
        buf_put(&w->lost_bounds, &p->own, sizeof p->own);
    if (p->kind == PIECE_LARGE &&
        (now->count == 0 || now->entries[now->count - 1].payload != p->stored.p))
        buf_put(&w->owners, &p->own, sizeof p->own);
}

/* A large entry that stays as it is is not unpacked, so it keeps the times that it had. */
static void note_large_head(struct writing *w, const struct block_piece *p)
{
    if (p->kind != PIECE_LARGE)
        return;
    struct block_piece *head = arena_new(w->arena, struct block_piece);
    *head = *p;
    map_put(&w->large_heads, p->own, head);
}

static void take_block(struct writing *w, const struct block *b, struct bytes value)
{
    uint8_t space[KV_KEY_MAX];
    struct change old = {arena_dup(w->arena, b->key), value};
    buf_put(&w->taken, &old, sizeof old);
    if (b->pieces[0].kind < PIECE_VALUE && b->pieces[0].stored.n) {
        w->state->block_bytes = map_less(w->state->block_bytes, value.n);
        w->taken_blocks++;
    }
    for (size_t i = 0; i < b->count; i++) {
        struct block_piece p = b->pieces[i];
        const struct piece *open = next_open(w);
        p.own = arena_dup(w->arena, block_bound(b, i, space));
        w->state->entry_bytes = map_less(w->state->entry_bytes, p.bytes);
        if (open && open->address == p.stored.p) {
            note_owner(w, &p, &open->unpacked);
            note_large_head(w, &p);
            take_open(w, open, p.own);
        } else {
            take_stored(w, &p);
        }
    }
}

/* True if a run that has come to its last open piece is to take the next block along. */
static bool wants(struct writing *w, struct bytes value, size_t neighbours, size_t *values_bytes)
{
    if (value.n > BLOCK_BYTES)
        return false;
    if (value.n < BLOCK_BYTES / 2 && !value_is_block(value))
        return (*values_bytes += value.n + HEAD_BYTES) < 2 * BLOCK_BYTES;
    pack_loose(w);
    size_t blocks = blocks_count(w), left = blocks ? room(w) : 0;
    return value.n <= left || (blocks > w->taken_blocks && blocks < LONG_RUN &&
                               neighbours < NEIGHBOURS_MAX && left > BLOCK_BYTES / 8);
}

/* Sets *out to the number of blocks up to the next changed one if that follows closely, and to 0
 * otherwise. The cursor stands on `key`, and does so again afterwards. */
static err_t measure_gap(struct writing *w, struct bytes key, struct bytes value, uint32_t *out)
{
    const struct piece *open = next_open(w);
    uint32_t gap_max = w->map->memory->gap_max;
    struct bytes next;
    err_t err = OK;
    *out = 0;
    if (gap_max == 0 || open == NULL || open->address == NULL)
        return OK;
    for (uint32_t i = 1; err == OK && !*out && i <= gap_max && value.n <= BLOCK_BYTES; i++) {
        err = kv_next_quietly(w->map->kv, &next, &value);
        *out = err == OK && next.p == open->block_key.p ? i : 0;
    }
    return err == OK || err == ERR_NOT_FOUND ? kv_seek(w->map->kv, key, &next, &value) : err;
}

/* Takes blocks from this one on. *at_end: there is none behind them. */
static err_t take_run(struct writing *w, err_t err, struct bytes key, struct bytes value,
                      bool *at_end)
{
    struct block b;
    size_t neighbours = 0, values_bytes = 0;
    uint32_t gap = 0;
    for (; err == OK; err = kv_next(w->map->kv, &key, &value)) {
        const struct piece *open = next_open(w);
        bool is_changed = open && open->block_key.p == key.p;
        gap -= gap > 0;
        if (!is_changed && w->taken.n && gap == 0)
            TRY(measure_gap(w, key, value, &gap));
        if (!is_changed && w->taken.n && gap == 0 && !wants(w, value, neighbours, &values_bytes))
            return OK;
        map_parse(w->map, key, value, &b);
        /* A damaged head stays for who reads it. Behind it there is no run but the tail. */
        if (!is_changed && b.pieces[0].kind == PIECE_ENTRIES && b.pieces[0].stored.n == 0) {
            if (w->taken.n)
                return OK;
            continue;
        }
        neighbours = is_changed ? 0 : neighbours + 1;
        block_parse_newest(&b);
        take_block(w, &b, value);
    }
    if (err != ERR_NOT_FOUND)
        return err;
    *at_end = true;
    const struct piece *tail = next_open(w);
    if (tail && tail->address)
        return ERR_CORRUPT; /* LMDB's keys are out of order */
    if (tail) {
        const struct unpacked *u = &tail->unpacked;
        take_open(w, tail, u->count ? entry_key(&u->entries[u->count - 1]) : BYTES_NULL);
    }
    return OK;
}

/* --- Runs become values ----------------------------------------------------------------------- */

/* Moves pieces into the last blocks from those before, until they are about as full. */
static void even_out(struct writing *w)
{
    size_t *begins = ITEMS(w->begins, size_t), count = blocks_count(w), end = pieces_count(w);
    size_t first = count, total = 0;
    for (size_t bytes, to = end; first > 0 && count - first < NEIGHBOURS_MAX + 2;
         to = begins[first]) {
        if ((bytes = bytes_between(w, begins[first - 1], to)) > BLOCK_BYTES)
            break;
        total += bytes;
        first--;
    }
    for (size_t i = count - 1; i > first && i < count; end = begins[i--]) {
        size_t share = total / (i - first + 1), bytes = bytes_between(w, begins[i], end);
        while (begins[i] - begins[i - 1] > 1 && end - begins[i] < BLOCK_PIECES_MAX) {
            size_t more = bytes_between(w, begins[i] - 1, end);
            if (more > BLOCK_BYTES || (bytes + more) / 2 > share ||
                bytes_between(w, begins[i - 1], begins[i] - 1) > BLOCK_BYTES)
                break;
            begins[i]--;
            bytes = more;
        }
        total = map_less(total, bytes);
    }
}

static void end_run(struct writing *w)
{
    const struct change *old = ITEMS(w->taken, struct change);
    size_t old_at = 0, old_count = COUNT(w->taken, struct change);
    for (size_t i = 0; i < blocks_count(w); i++) {
        size_t begin = ITEMS(w->begins, size_t)[i];
        size_t count =
            (i + 1 < blocks_count(w) ? ITEMS(w->begins, size_t)[i + 1] : pieces_count(w)) - begin;
        const struct block_piece *p = ITEMS(w->pieces, struct block_piece) + begin;
        struct bytes key = p[count - 1].own, was = BYTES_NULL;
        while (old_at < old_count && bytes_compare(old[old_at].key, key) < 0)
            map_note_change(&w->changes, old[old_at++].key, BYTES_NULL);
        if (old_at < old_count && bytes_equal(old[old_at].key, key))
            was = old[old_at++].value;
        size_t bytes = block_bytes(p, count);
        w->state->block_bytes += bytes;
        for (size_t k = 0; k < count; k++)
            w->state->entry_bytes += p[k].bytes;
        if (count == 1 && was.n == bytes && was.p + was.n == p->stored.p + p->stored.n)
            continue; /* it stays as it is */
        struct buf value = {.p = arena_alloc(w->arena, bytes + 16), .cap = bytes + 16};
        block_put(p, count, &value);
        map_note_change(&w->changes, key, buf_bytes(&value));
    }
    while (old_at < old_count)
        map_note_change(&w->changes, old[old_at++].key, BYTES_NULL);
    w->taken.n = w->pieces.n = w->begins.n = w->taken_blocks = 0;
}

static err_t write_run(struct writing *w)
{
    const struct piece *first = next_open(w);
    struct bytes key = BYTES_NULL, value = BYTES_NULL;
    bool at_end = false;
    err_t err = first->address ? kv_seek(w->map->kv, first->block_key, &key, &value)
                               : kv_last(w->map->kv, &key, &value);
    if (err == OK && first->address && key.p != first->block_key.p)
        return ERR_CORRUPT;
    /* The tail goes on from the last block, unless the run before has had that. */
    if (err == OK && !first->address &&
        (bytes_compare(key, MAP_FIRST_KEY) < 0 || value.n > BLOCK_BYTES))
        err = ERR_NOT_FOUND;
    TRY(take_run(w, err, key, value, &at_end));
    pack_loose(w);
    if (!at_end && blocks_count(w) > w->taken_blocks && blocks_count(w) < LONG_RUN &&
        room(w) > BLOCK_BYTES / 3)
        even_out(w);
    end_run(w);
    return OK;
}

static int compare_pieces(const void *a, const void *b)
{
    return bytes_compare(piece_bound(*(struct piece *const *)a),
                         piece_bound(*(struct piece *const *)b));
}

static void sort_open(struct writing *w, const struct map_memory *y)
{
    struct map_slot *open;
    w->open = arena_array(w->arena, struct piece *, y->open.count + 1);
    for (size_t i = 0; (open = map_next(&y->open, &i));)
        w->open[w->open_count++] = open->value;
    qsort(w->open, w->open_count, sizeof *w->open, compare_pieces);
    size_t adopted = COUNT(y->adopted, struct adopted);
    if (y->tail && (y->tail->unpacked.count ||
                    (adopted && ITEMS(y->adopted, struct adopted)[adopted - 1].host == y->tail)))
        w->open[w->open_count++] = y->tail;
}

/* Without its dictionary, which is damaged, a table is packed without one. */
static err_t find_dictionary(struct writing *w)
{
    struct dictionary *d;
    if (w->state->dictionary == 0 || w->state->renews)
        return OK;
    err_t err = map_dictionary(w->map, w->state->dictionary, &d);
    w->state->renews = err == ERR_CORRUPT;
    if (err == OK) {
        w->maker.dictionary_id = d->id;
        w->maker.packer.dictionary = arena_dup(w->arena, buf_bytes(&d->bytes));
    }
    return err == ERR_CORRUPT ? OK : err;
}

static err_t collect_extents(struct writing *w)
{
    const struct bytes *owners = ITEMS(w->owners, struct bytes),
                       *lost = ITEMS(w->lost_bounds, struct bytes);
    for (size_t i = 0; i < COUNT(w->owners, struct bytes); i++)
        TRY(extents_collect(&w->extents, owners[i], owners[i], true));
    for (size_t i = 0; i < COUNT(w->lost_bounds, struct bytes); i++) {
        struct bytes before, value;
        err_t err = kv_seek_before(w->map->kv, lost[i], &before, &value);
        if (err != ERR_NOT_FOUND) /* else there is no extent, as these come first */
            TRY(err == OK ? extents_collect(&w->extents, before, lost[i], false) : err);
    }
    return OK;
}

static err_t write_all(struct writing *w)
{
    const struct entry_map *m = w->map;
    struct map_state *s = w->state;
    TRY(find_dictionary(w));
    s->is_converted |= s->block_bytes == 0;
    while (next_open(w))
        TRY(write_run(w));
    if (s->has_extents)
        TRY(collect_extents(w));
    s->has_extents |= w->extents.kept.count > 0;
    const struct change *c = ITEMS(w->changes, struct change);
    for (size_t i = 0; i < COUNT(w->changes, struct change); i++) {
        give_way(2);
        TRY(bytes_is_null(c[i].value) ? kv_del(m->txn, m->slot, c[i].key)
                                      : kv_put(m->txn, m->slot, c[i].key, c[i].value));
    }
    s->damages += m->memory->made_holes;
    if (s->entry_bytes && s->block_bytes * 1000 / s->entry_bytes < s->best_ratio)
        s->best_ratio = (uint16_t)(s->block_bytes * 1000 / s->entry_bytes);
    return OK;
}

err_t entry_map_finish(const struct entry_map *m)
{
    struct map_memory *y = m->memory;
    const struct map_state *s = m->state;
    struct writing w = {.map = m,
                        .state = y->state,
                        .arena = &y->arena,
                        .maker = {.packer.packing = s->packing, .bytes = y->piece_bytes},
                        .ratio = s->entry_bytes ? s->block_bytes * 1024 / s->entry_bytes + 1 : 512};
    if (y->is_finished)
        return OK;
    y->is_finished = true;
    w.extents = (struct extent_writer){.map = m, .changes = &w.changes};
    w.maker.put_extent = m->makes_extents ? extent_put : NULL;
    w.maker.ctx = &w.extents;
    sort_open(&w, y);
    err_t err = w.open_count ? write_all(&w) : OK;
    for (size_t i = 0; i < COUNT(w.spent, struct unpacked); i++)
        unpacked_free(&ITEMS(w.spent, struct unpacked)[i]);
    piece_maker_free(&w.maker);
    map_free(&w.extents.kept);
    map_free(&w.large_heads);
    struct buf *all[] = {&w.changes, &w.scratch, &w.taken,  &w.pieces,     &w.begins,
                         &w.loose,   &w.spent,   &w.owners, &w.lost_bounds};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        buf_free(all[i]);
    return err;
}
