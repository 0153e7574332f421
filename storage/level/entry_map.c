/* Cursors over the entries of a table's blocks. See entry_map.h. */
#include "storage/level/entry_map_priv.h"

#include "storage/level/entry_times.h"

#include <stdlib.h>

_Static_assert(KV_KEY_MAX == ENTRY_KEY_MAX, "the key of any entry can be that of a block");

/* Buffers that have grown beyond this are not kept for the next snapshot. */
enum { KEPT_BYTES_MAX = 64 << 10 };

struct map_memory *map_memory_new(void)
{
    struct map_memory *m = xcalloc(1, sizeof *m);
    arena_init(&m->arena, 64 << 10);
    return m;
}

static void piece_free(struct piece *p)
{
    if (p)
        unpacked_free(&p->unpacked);
    free(p);
}

void map_memory_forget(struct map_memory *m)
{
    for (struct cursor *c = m->cursors; c < m->cursors + MAP_CURSORS; c++) {
        c->piece = c->given[0] = c->given[1] = NULL;
        for (size_t i = 0; i < 2; i++) {
            c->large_of[i] = NULL;
            if (c->large[i].plain.cap > KEPT_BYTES_MAX)
                unpacked_free(&c->large[i]);
        }
    }
    for (size_t i = 0; i < PIECES_MAX; i++)
        if (m->pieces[i])
            m->pieces[i]->address = NULL;
    m->is_found = 0;
    m->kv_at = NULL;
}

void map_memory_free(struct map_memory *m)
{
    struct map_slot *open;
    if (m == NULL)
        return;
    for (size_t i = 0; i < 2 * MAP_CURSORS; i++)
        unpacked_free(&m->cursors[i / 2].large[i % 2]);
    for (size_t i = 0; i < PIECES_MAX; i++)
        piece_free(m->pieces[i]);
    for (size_t i = 0; i < DICTIONARIES_MAX; i++)
        dictionary_free(&m->dictionaries[i].dictionary);
    for (size_t i = 0; (open = map_next(&m->open, &i));)
        piece_free(open->value);
    piece_free(m->tail);
    buf_free(&m->adopted);
    buf_free(&m->losses);
    buf_free(&m->kept[0]);
    buf_free(&m->kept[1]);
    map_free(&m->open);
    unpacker_free(&m->unpacker);
    arena_free(&m->arena);
    free(m);
}

const struct map_damage *map_memory_damage(struct map_memory *m)
{
    bool has_damage = m->has_damage;
    m->has_damage = false;
    return has_damage ? &m->damage : NULL;
}

/* --- Pieces ----------------------------------------------------------------------------------- */

/* A block of one page is parsed first, because its version then needs no second walk over its head.
 * Larger values are checked first, which reads their pages ahead. */
static bool parse_checked(const struct entry_map *m, struct bytes key, struct bytes value,
                          struct block *out)
{
    if (value.n > BLOCK_BYTES || !value_is_block(value))
        return block_parse(key, kv_checked(m->txn, m->slot, key, value), out);
    if (!block_parse(key, value, out))
        return false;
    uint32_t version = block_version(value, out);
    return kv_checked_as(m->txn, m->slot, key, value, &version).n > 0;
}

void map_parse(const struct entry_map *m, struct bytes key, struct bytes value, struct block *out)
{
    if (parse_checked(m, key, value, out))
        return;
    out->key = bytes_of(key.p, key.n < KV_KEY_MAX ? key.n : KV_KEY_MAX);
    out->count = 1;
    out->newest = bytes_str("");
    out->pieces[0] = (struct block_piece){.stored = bytes_of(key.p, 0),
                                          .own = bytes_str(""),
                                          .shared = (uint16_t)out->key.n,
                                          .kind = PIECE_ENTRIES,
                                          .count = 1};
}

/* Checks a piece, and finds its dictionary. The owner of r is its bound. */
static err_t open_piece(struct extent_reader *r, struct bytes stored, struct packed *packed,
                        struct dictionary **d)
{
    *d = NULL;
    if (!piece_check(stored, r->owner, packed))
        return ERR_CORRUPT;
    packed->get_extent = extent_get;
    packed->ctx = r;
    return packed->dictionary_id ? map_dictionary(r->map, packed->dictionary_id, d) : OK;
}

/* *packed points to r afterwards. */
static err_t unpack(struct extent_reader *r, struct bytes stored, struct packed *packed,
                    struct unpacked *out)
{
    struct dictionary *d;
    TRY(open_piece(r, stored, packed, &d));
    return piece_unpack(packed, &r->map->memory->unpacker, d, out) ? OK
           : r->err != OK                                          ? r->err
                                                                   : ERR_CORRUPT;
}

err_t map_unpack_large(const struct entry_map *m, const struct block_entry *e, struct unpacked *out)
{
    struct packed packed;
    struct extent_reader r = {m, entry_key(e), OK};
    return unpack(&r, entry_payload(e), &packed, out);
}

err_t map_unpack(const struct entry_map *m, const struct block_piece *p, struct bytes bound,
                 struct unpacked *out)
{
    static const uint8_t states[] = {[PIECE_LARGE] = ENTRY_PACKED,
                                     [PIECE_VALUE] = ENTRY_GOOD,
                                     [PIECE_MARKED_VALUE] = ENTRY_MARKED};
    struct packed packed;
    if (p->kind == PIECE_ENTRIES) {
        struct extent_reader r = {m, bound, OK};
        TRY(unpack(&r, p->stored, &packed, out));
        /* A writer moves entries about, so it needs all payloads at once. */
        bool is_writer = m->memory->state != NULL;
        return piece_take(&packed, p, bound, out) && (!is_writer || piece_make_payloads(out))
                   ? OK
                   : ERR_CORRUPT;
    }
    unpacked_reserve(out, 1);
    out->count = 1;
    out->entries[0] = (struct block_entry){bound.p, p->stored.p, (uint32_t)p->stored.n,
                                           (uint16_t)bound.n, states[p->kind]};
    return OK;
}

static bool is_held(const struct map_memory *m, const struct piece *p)
{
    for (const struct cursor *c = m->cursors; c < m->cursors + MAP_CURSORS; c++)
        if (c->piece == p || c->given[0] == p || c->given[1] == p)
            return true;
    return false;
}

static struct piece *piece_in_memory(const struct map_memory *m, const uint8_t *address)
{
    for (size_t i = 0; i < PIECES_MAX; i++)
        if (m->pieces[i] && m->pieces[i]->address == address)
            return m->pieces[i];
    return m->open.count ? map_get(&m->open, bytes_of(&address, sizeof address)) : NULL;
}

static struct piece *free_piece(struct map_memory *m)
{
    struct piece **p = m->pieces;
    while (*p && is_held(m, *p))
        p++;
    if (*p == NULL)
        *p = xcalloc(1, sizeof **p);
    (*p)->address = NULL;
    return *p;
}

static uint64_t token_bytes(struct bytes key)
{
    uint8_t token[8] = {0};
    memcpy(token, key.p, key.n < sizeof token ? key.n : sizeof token);
    return load_be64(token);
}

static void note_damage(const struct entry_map *m, struct bytes key)
{
    m->memory->has_damage = true;
    m->memory->damage = (struct map_damage){.slot = m->slot, .key_n = (uint16_t)key.n};
    memcpy(m->memory->damage.key, key.p, key.n);
}

void map_state_count_loss(struct map_state *s, uint64_t from, uint64_t to, uint32_t lost)
{
    s->holes_from = s->lost && s->holes_from < from ? s->holes_from : from;
    s->holes_to = s->lost && s->holes_to > to ? s->holes_to : to;
    s->lost += lost;
}

static void note_loss(struct map_memory *y, uint64_t from, uint64_t to)
{
    buf_put(&y->losses, &(struct map_loss){from, to}, sizeof(struct map_loss));
}

static void count_lost(struct map_memory *y, uint64_t from, uint64_t to, uint32_t lost)
{
    note_loss(y, from, to);
    y->holes_from = y->made_holes && y->holes_from < from ? y->holes_from : from;
    y->made_holes = true;
    map_state_count_loss(y->state, from, to, lost);
}

/* A damaged piece becomes an empty hole, which a writer stores. */
static err_t make_hole(const struct entry_map *m, struct cursor *c, const struct block_piece *head)
{
    struct map_memory *y = m->memory;
    struct piece *p = c->piece;
    struct bytes before = bytes_str(""), value;
    p->unpacked.count = 0;
    p->hole = m->state->damages + 1;
    note_damage(m, piece_bound(p));
    if (y->state == NULL)
        return OK;
    y->kv_at = NULL;
    err_t err = kv_seek_before(m->kv, c->block.key, &before, &value);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    count_lost(y, err == OK ? token_bytes(before) : 0, token_bytes(piece_bound(p)),
               head->count ? head->count : 1);
    map_open(m, c);
    return OK;
}

/* While a table has open holes its repair is under way, or it has no other replica. */
static bool awaits_no_repair(const struct entry_map *m)
{
    return m->state->packing.way != PACK_NONE && m->state->damages == m->state->healed;
}

/* Returns err, of reading the payload of an entry whose key is known. */
static err_t of_payload(const struct entry_map *m, const struct block_entry *e, err_t err)
{
    if (err == ERR_CORRUPT && awaits_no_repair(m))
        note_damage(m, entry_key(e));
    /* A writer may be about to mark it, and to let it collect the rows of a run. */
    if (err == ERR_CORRUPT && m->memory->state && e->state != ENTRY_MARKED)
        note_loss(m->memory, token_bytes(entry_key(e)), token_bytes(entry_key(e)));
    return err;
}

void entry_map_count_loss(const struct entry_map *m, struct bytes key)
{
    if (!awaits_no_repair(m))
        return;
    count_lost(m->memory, token_bytes(key), token_bytes(key), 1);
    m->memory->state->damages++;
}

static uint64_t token_of_extent(struct bytes key, uint64_t otherwise)
{
    return bytes_starts_with(key, EXTENTS_PREFIX) ? token_bytes(bytes_skip(key, EXTENTS_PREFIX.n))
                                                  : otherwise;
}

void entry_map_count_lost_extents(const struct entry_map *m, struct bytes from, struct bytes to)
{
    if (!m->state->has_extents || bytes_compare(from, MAP_FIRST_KEY) >= 0 ||
        (to.n && bytes_compare(to, EXTENTS_PREFIX) <= 0))
        return;
    count_lost(m->memory, token_of_extent(from, 0), token_of_extent(to, UINT64_MAX), 1);
    m->memory->state->damages++;
}

static err_t load(const struct entry_map *m, struct cursor *c, const struct block_piece *head)
{
    /* All of a piece is read, for its checksum: its lines come from memory side by side. */
    for (size_t at = 0; at < head->stored.n && head->kind == PIECE_ENTRIES; at += 64)
        __builtin_prefetch(head->stored.p + at);
    struct piece *p = c->piece = free_piece(m->memory);
    struct bytes bound = block_bound(&c->block, c->piece_at, p->bound);
    p->bound_n = (uint16_t)bound.n;
    p->block_key = c->block.key;
    p->hole = head->hole;
    p->is_undying = times_are_undying(head->times);
    err_t err = map_unpack(m, head, bound, &p->unpacked);
    /* Perhaps only the page with its dictionary is damaged, and a patch will bring that back. */
    if (err == ERR_CORRUPT && kv_has_met_damage(m->txn))
        return err;
    if (err == OK || err == ERR_CORRUPT)
        p->address = head->stored.p;
    return err == ERR_CORRUPT ? make_hole(m, c, head) : err;
}

static bool is_barred(const struct entry_map *m, const struct piece *p)
{
    return __builtin_expect(p->hole > m->state->healed, 0) &&
           (!m->passes_holes || (m->first_barred_hole && p->hole >= m->first_barred_hole));
}

static err_t enter_piece(const struct entry_map *m, struct cursor *c, size_t piece_at)
{
    const struct block_piece *head = &c->block.pieces[piece_at];
    c->piece_at = piece_at;
    c->piece = piece_in_memory(m->memory, head->stored.p);
    err_t err = c->piece ? OK : load(m, c, head);
    if (err == OK && is_barred(m, c->piece))
        err = ERR_CORRUPT;
    if (err != OK)
        c->piece = NULL;
    return err;
}

static err_t enter_tail(const struct entry_map *m, struct cursor *c)
{
    c->block.count = 0;
    c->piece = m->memory->tail;
    return c->piece ? OK : ERR_NOT_FOUND;
}

static err_t next_block(const struct entry_map *m, struct cursor *c, int step, struct bytes *key,
                        struct bytes *value)
{
    bool is_there = m->memory->kv_at == c;
    m->memory->kv_at = NULL;
    if (c->block.count == 0)
        return step > 0 ? ERR_NOT_FOUND : kv_last(m->kv, key, value);
    if (!is_there) {
        TRY(kv_seek(m->kv, c->block.key, key, value));
        if (key->p != c->block.key.p)
            return ERR_CORRUPT; /* LMDB's keys are out of order */
    }
    return step > 0 ? kv_next(m->kv, key, value) : kv_prev(m->kv, key, value);
}

err_t map_step(const struct entry_map *m, struct cursor *c, int step)
{
    struct bytes key, value;
    if (c->block.count && c->piece_at + (size_t)step < c->block.count)
        return enter_piece(m, c, c->piece_at + (size_t)step);
    err_t err = next_block(m, c, step, &key, &value);
    c->piece = NULL;
    if (err == ERR_NOT_FOUND && step > 0 && c->block.count)
        return enter_tail(m, c);
    TRY(err);
    if (step < 0 && bytes_compare(key, MAP_FIRST_KEY) < 0)
        return ERR_NOT_FOUND;
    TRY(kv_reader_may_touch(m->txn, value));
    m->memory->kv_at = c;
    map_parse(m, key, value, &c->block);
    return enter_piece(m, c, step > 0 ? 0 : c->block.count - 1);
}

/* --- Entries ---------------------------------------------------------------------------------- */

/* True if the key is sure to belong to the cursor's piece. */
static bool is_here(const struct entry_map *m, const struct cursor *c, struct bytes key)
{
    const struct piece *p = c->piece;
    return p && c->slot == m->slot && p->unpacked.count &&
           (c->block.count == 0 || bytes_compare(key, piece_bound(p)) <= 0) &&
           bytes_compare(key, entry_key(p->unpacked.entries)) >= 0 && !is_barred(m, p);
}

static struct bytes least_key(struct bytes key)
{
    return bytes_compare(key, MAP_FIRST_KEY) < 0 ? MAP_FIRST_KEY : key;
}

/* A vote looks up one token in two tables. */
static unsigned place_of(const struct entry_map *m, struct bytes key)
{
    return (key.p[7] + m->slot) % FOUND_MAX;
}

err_t entry_map_find_ahead(const struct entry_map *m, struct bytes key, struct bytes *out)
{
    struct bytes block_key;
    unsigned place = place_of(m, key);
    struct found_block *f = &m->memory->found[place];
    key.n = key.n < sizeof f->from ? key.n : sizeof f->from;
    m->memory->kv_at = NULL;
    TRY(kv_seek(m->kv, least_key(key), &block_key, out));
    f->slot = m->slot;
    f->from_n = (uint8_t)key.n;
    memcpy(f->from, key.p, key.n);
    f->key = block_key;
    f->value = *out;
    m->memory->is_found |= 1u << place;
    return OK;
}

/* The first block from a key on is that of all later keys which are not behind the block's own. */
static const struct found_block *found_ahead(const struct entry_map *m, struct bytes key)
{
    if (key.n < 8 || !(m->memory->is_found >> place_of(m, key) & 1))
        return NULL;
    const struct found_block *f = &m->memory->found[place_of(m, key)];
    bool is_it = f->slot == m->slot && bytes_compare(bytes_of(f->from, f->from_n), key) <= 0 &&
                 bytes_compare(key, f->key) <= 0;
    return is_it ? f : NULL;
}

static err_t find_piece(const struct entry_map *m, struct cursor *c, struct bytes key)
{
    struct bytes block_key, value;
    key = least_key(key);
    c->slot = m->slot;
    c->piece = NULL;
    m->memory->kv_at = NULL;
    const struct found_block *found = found_ahead(m, key);
    if (found) {
        block_key = found->key;
        value = found->value;
    } else {
        err_t err = kv_seek(m->kv, key, &block_key, &value);
        if (err == ERR_NOT_FOUND)
            return enter_tail(m, c);
        TRY(err);
        m->memory->kv_at = c;
    }
    TRY(kv_reader_may_touch(m->txn, value));
    map_parse(m, block_key, value, &c->block);
    return enter_piece(m, c, block_find(&c->block, key));
}

static size_t count_below(const struct block_entry *e, size_t count, struct bytes key)
{
    size_t low = 0;
    while (low < count) {
        size_t middle = (low + count) / 2;
        if (bytes_compare(entry_key(&e[middle]), key) < 0)
            low = middle + 1;
        else
            count = middle;
    }
    return low;
}

err_t map_locate(const struct entry_map *m, struct cursor *c, struct bytes key)
{
    if (!is_here(m, c, key))
        TRY(find_piece(m, c, key));
    c->payload_turns = 0;
    c->at = count_below(c->piece->unpacked.entries, c->piece->unpacked.count, key);
    return OK;
}

static err_t give(struct cursor *c, struct bytes *out)
{
    if (c->given[0] != c->piece) {
        c->given[1] = c->given[0];
        c->given[0] = c->piece;
    }
    *out = entry_key(&c->piece->unpacked.entries[c->at]);
    return OK;
}

/* Returns the entry at the cursor's place, or the first one behind it. */
static err_t forward(const struct entry_map *m, struct cursor *c, struct bytes *out)
{
    for (; c->at >= c->piece->unpacked.count; c->at = 0)
        TRY(map_step(m, c, 1));
    return give(c, out);
}

/* Returns the last entry before that place. */
static err_t backward(const struct entry_map *m, struct cursor *c, struct bytes *out)
{
    for (; c->at == 0; c->at = c->piece->unpacked.count)
        TRY(map_step(m, c, -1));
    c->at--;
    return give(c, out);
}

err_t entry_map_seek(const struct entry_map *m, enum map_cursor which, struct bytes key,
                     struct bytes *out)
{
    struct cursor *c = &m->memory->cursors[which];
    TRY(map_locate(m, c, key));
    return forward(m, c, out);
}

err_t entry_map_seek_before(const struct entry_map *m, enum map_cursor which, struct bytes key,
                            struct bytes *out)
{
    struct cursor *c = &m->memory->cursors[which];
    err_t err = map_locate(m, c, key);
    if (err == ERR_NOT_FOUND)
        c->at = 0;
    else
        TRY(err);
    return backward(m, c, out);
}

err_t entry_map_next(const struct entry_map *m, enum map_cursor which, struct bytes *out)
{
    struct cursor *c = &m->memory->cursors[which];
    if (c->piece == NULL)
        return ERR_NOT_FOUND;
    c->at++;
    return forward(m, c, out);
}

err_t entry_map_prev(const struct entry_map *m, enum map_cursor which, struct bytes *out)
{
    struct cursor *c = &m->memory->cursors[which];
    return c->piece ? backward(m, c, out) : ERR_NOT_FOUND;
}

static const struct block_entry *entry_at(const struct entry_map *m, enum map_cursor which)
{
    const struct cursor *c = &m->memory->cursors[which];
    return &c->piece->unpacked.entries[c->at];
}

struct bytes entry_map_key(const struct entry_map *m, enum map_cursor which)
{
    return entry_key(entry_at(m, which));
}

struct bytes entry_map_piece_end(const struct entry_map *m, enum map_cursor which)
{
    const struct cursor *c = &m->memory->cursors[which];
    bool is_last = c->piece && c->at + 1 == c->piece->unpacked.count && c->block.count;
    return is_last ? piece_bound(c->piece) : BYTES_NULL;
}

struct bytes entry_map_times(const struct entry_map *m, enum map_cursor which)
{
    const struct cursor *c = &m->memory->cursors[which];
    return c->piece->is_open || c->piece->hole ? BYTES_NULL : c->block.pieces[c->piece_at].times;
}

size_t entry_map_run(const struct entry_map *m, enum map_cursor which, struct bytes limit,
                     const struct block_entry **out)
{
    const struct cursor *c = &m->memory->cursors[which];
    const struct block_entry *e = *out = c->piece->unpacked.entries + c->at + 1;
    size_t count = c->piece->unpacked.count - c->at - 1;
    if (count == 0 || bytes_compare(entry_key(&e[count - 1]), limit) < 0)
        return count;
    return count_below(e, count, limit);
}

void entry_map_pass(const struct entry_map *m, enum map_cursor which, size_t count)
{
    m->memory->cursors[which].at += count;
}

static err_t large_payload(const struct entry_map *m, struct cursor *c, const struct block_entry *e,
                           struct bytes *out)
{
    if (c->large_of[c->large_turn] != e->payload) {
        c->large_turn ^= 1;
        c->large_of[c->large_turn] = NULL;
        *out = bytes_str("");
        TRY(map_unpack_large(m, e, &c->large[c->large_turn]));
        c->large_of[c->large_turn] = e->payload;
    }
    *out = c->large[c->large_turn].laid;
    return OK;
}

err_t entry_map_payload(const struct entry_map *m, enum map_cursor which, struct bytes *out)
{
    struct cursor *c = &m->memory->cursors[which];
    const struct block_entry *e = &c->piece->unpacked.entries[c->at];
    *out = entry_payload(e);
    if (__builtin_expect(e->state == ENTRY_GOOD, 1))
        return OK;
    if (e->state == ENTRY_PENDING) {
        bool is_made = piece_make_payload(&c->piece->unpacked, c->at, c->payload_turns++);
        *out = entry_payload(e);
        return is_made ? OK : of_payload(m, e, ERR_CORRUPT);
    }
    return of_payload(m, e, e->state == ENTRY_MARKED ? ERR_CORRUPT : large_payload(m, c, e, out));
}

bool entry_map_is_large(const struct entry_map *m, enum map_cursor which)
{
    return entry_at(m, which)->state == ENTRY_PACKED;
}

bool entry_map_is_cheaper_whole(const struct entry_map *m, enum map_cursor which,
                                const struct row_pick *pick)
{
    struct packed p;
    return !piece_peek(entry_payload(entry_at(m, which)), &p) ||
           (p.outline.n && outline_bytes_of(p.outline, pick) > p.laid_bytes / 2);
}

err_t entry_map_pick(const struct entry_map *m, enum map_cursor which, const struct row_pick *pick,
                     struct buf *out)
{
    struct cursor *c = &m->memory->cursors[which];
    const struct block_entry *e = entry_at(m, which);
    struct packed packed;
    struct dictionary *d;
    struct extent_reader r = {m, entry_key(e), OK};
    TRY(of_payload(m, e, open_piece(&r, entry_payload(e), &packed, &d)));
    c->large_turn ^= 1;
    c->large_of[c->large_turn] = NULL;
    err_t err = piece_pick(&packed, &m->memory->unpacker, d, pick, &c->large[c->large_turn], out);
    return of_payload(m, e, r.err != OK ? r.err : err);
}

err_t entry_map_get(const struct entry_map *m, struct bytes key, struct bytes *out)
{
    struct cursor *c = &m->memory->cursors[MAP_GETS];
    struct bytes found;
    *out = bytes_str("");
    TRY(map_locate(m, c, key));
    const struct unpacked *u = &c->piece->unpacked;
    if (c->at == u->count || !bytes_equal(entry_key(&u->entries[c->at]), key))
        return ERR_NOT_FOUND;
    TRY(give(c, &found));
    return entry_map_payload(m, MAP_GETS, out);
}

/* The pages that lead to blocks are few, and in memory. */
void entry_map_ask(const struct entry_map *m, struct kv_ahead *a, struct bytes key)
{
    struct bytes value;
    m->memory->kv_at = NULL;
    if (m->state->block_bytes == 0)
        kv_ahead_ask(a, key);
    else if (kv_seek(m->kv, key, &key, &value) == OK)
        kv_ahead_value(a, value);
}

struct bytes entry_map_keep(const struct entry_map *m, struct bytes b)
{
    struct buf *kept = m->memory->kept, oldest = kept[1];
    oldest.n = 0;
    buf_put_bytes(&oldest, b);
    kept[1] = kept[0];
    kept[0] = oldest;
    return buf_bytes(kept);
}

/* --- Changes ---------------------------------------------------------------------------------- */

err_t entry_map_begin(struct entry_map *m, struct map_state *state, struct packing packing,
                      size_t piece_bytes)
{
    ensure(packing.way != PACK_NONE);
    m->state = state;
    m->passes_holes = true;
    m->memory = map_memory_new();
    m->memory->state = state;
    m->memory->piece_bytes = piece_bytes;
    TRY(kv_cursor_new(m->txn, m->slot, &m->kv));
    if (memcmp(&packing, &state->packing, sizeof packing) == 0)
        return OK;
    state->packing = packing;
    state->trained_bytes = 0;
    state->renews = state->dictionary != 0;
    return kv_slot_bytes(m->txn, m->slot) ? entry_map_repack(m) : OK;
}

void entry_map_end(struct entry_map *m)
{
    kv_cursor_free(m->kv);
    map_memory_free(m->memory);
    *m = (struct entry_map){0};
}

void map_count_bytes(const struct entry_map *m, size_t bytes)
{
    struct map_memory *y = m->memory;
    y->uncounted += bytes;
    kv_write_expect(m->txn, y->uncounted / BLOCK_BYTES);
    y->uncounted %= BLOCK_BYTES;
}

void map_open(const struct entry_map *m, struct cursor *c)
{
    struct map_memory *y = m->memory;
    struct piece *p = c->piece;
    if (p->is_open)
        return;
    p->is_open = true;
    for (size_t i = 0; i < PIECES_MAX; i++)
        if (y->pieces[i] == p)
            y->pieces[i] = NULL;
    map_put(&y->open, bytes_of(&p->address, sizeof p->address), p);
    /* Values of one entry that follow each other lie in one page. */
    uintptr_t distance = (uintptr_t)p->block_key.p - (uintptr_t)y->last_block + BLOCK_BYTES;
    bool is_value = c->block.pieces[0].kind >= PIECE_VALUE;
    if (is_value ? distance > 2 * BLOCK_BYTES : p->block_key.p != y->last_block) {
        kv_write_expect(m->txn, 1 + y->gap);
        y->changed_blocks++;
    }
    y->last_block = p->block_key.p;
    map_count_bytes(m, sizeof *p + p->unpacked.made.n / 4);
    /* The extents of a large entry may be freed, which takes time and room in the free list. */
    if (c->block.pieces[c->piece_at].kind == PIECE_LARGE)
        map_count_bytes(m, c->block.pieces[c->piece_at].bytes / 16);
}

err_t map_find_place(const struct entry_map *m, struct bytes key, bool *is_there)
{
    struct map_memory *y = m->memory;
    struct cursor *c = &y->cursors[MAP_GETS];
    err_t err = map_locate(m, c, key);
    if (err == ERR_NOT_FOUND) {
        c->piece = y->tail = xcalloc(1, sizeof *y->tail);
        y->tail->is_open = y->tail->is_undying = true;
        c->at = 0;
    } else {
        TRY(err);
    }
    const struct unpacked *u = &c->piece->unpacked;
    *is_there = c->at < u->count && bytes_equal(entry_key(&u->entries[c->at]), key);
    return OK;
}

static bool is_undying(const struct block_entry *e)
{
    struct piece_times times = {0};
    entry_add_times(e, &times);
    return !times.has_mortal && !times.is_unknown;
}

err_t entry_map_put(const struct entry_map *m, struct bytes key, struct bytes payload,
                    bool is_marked)
{
    struct cursor *c = &m->memory->cursors[MAP_GETS];
    bool is_there;
    uint8_t *copy = memcpy(arena_alloc(&m->memory->arena, key.n + payload.n), key.p, key.n);
    if (payload.n)
        memcpy(copy + key.n, payload.p, payload.n);
    TRY(map_find_place(m, key, &is_there));
    map_open(m, c);
    map_count_bytes(m, key.n + payload.n);
    struct unpacked *u = &c->piece->unpacked;
    if (!is_there) {
        unpacked_reserve(u, u->count + 1);
        memmove(u->entries + c->at + 1, u->entries + c->at,
                (u->count++ - c->at) * sizeof *u->entries);
    }
    u->entries[c->at] =
        (struct block_entry){copy, copy + key.n, (uint32_t)payload.n, (uint16_t)key.n,
                             is_marked ? ENTRY_MARKED : ENTRY_GOOD};
    c->piece->is_undying = c->piece->is_undying && is_undying(&u->entries[c->at]);
    return OK;
}

static void remove_entries(const struct entry_map *m, struct cursor *c, size_t count)
{
    map_open(m, c);
    struct unpacked *u = &c->piece->unpacked;
    u->count -= count;
    memmove(u->entries + c->at, u->entries + c->at + count,
            (u->count - c->at) * sizeof *u->entries);
    m->memory->state->has_deleted = true;
}

err_t entry_map_del_run(const struct entry_map *m, enum map_cursor which, size_t count,
                        struct bytes *out)
{
    struct cursor *c = &m->memory->cursors[which];
    remove_entries(m, c, 1 + count);
    return forward(m, c, out);
}

err_t entry_map_del(const struct entry_map *m, struct bytes key)
{
    struct cursor *c = &m->memory->cursors[MAP_GETS];
    bool is_there;
    TRY(map_find_place(m, key, &is_there));
    if (!is_there)
        return ERR_NOT_FOUND;
    remove_entries(m, c, 1);
    return OK;
}

bool entry_map_made_holes(const struct entry_map *m, uint64_t *from)
{
    *from = m->memory->holes_from;
    return m->memory->made_holes;
}

size_t entry_map_losses(const struct entry_map *m, const struct map_loss **out)
{
    *out = (const struct map_loss *)m->memory->losses.p;
    return m->memory->losses.n / sizeof **out;
}

uint64_t entry_map_changed_blocks(const struct entry_map *m)
{
    return m->memory->changed_blocks;
}

void entry_map_keep_together(const struct entry_map *m, uint32_t gap, uint32_t gap_max)
{
    m->memory->gap = gap;
    m->memory->gap_max = gap_max;
}
