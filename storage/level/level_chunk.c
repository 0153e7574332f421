/* Chunks: rows whose clustering keys are too long for an LMDB key (FORMAT.md, "Long clustering
 * keys").
 *
 * The chunks of a group (same partition, kind and first bytes of the clustering key) are in the
 * order of their keys, told apart by a 64-bit ordinal with gaps. A chunk that grows over
 * LEVEL_CHUNK_BYTES is split, the new part getting an ordinal in the gap beside it; when there is
 * no gap the neighbours are renumbered, as few as give room. */
#include "storage/level/level_priv.h"

#include <stdlib.h>

#define ORDINAL_FIRST (1ull << 63)
#define ORDINAL_STEP  (1ull << 32)

err_t level_chunk_parse(struct bytes payload, struct level_entry **entries, size_t *count,
                        size_t *cap)
{
    struct cur c = cur_of(payload);
    while (!cur_at_end(&c)) {
        if (*count == *cap) {
            *cap = *cap ? *cap * 2 : 64;
            *entries = xrealloc(*entries, *cap * sizeof **entries);
        }
        struct level_entry *e = &(*entries)[(*count)++];
        e->ck = cur_lstr(&c);
        e->payload = cur_lstr(&c);
        if (!cur_ok(&c))
            return ERR_CORRUPT;
    }
    return *count > 0 ? OK : ERR_CORRUPT;
}

/* The chunks with the same partition, kind and first bytes, and a cursor that goes over them. */
struct group {
    const struct entry_map *map;
    enum map_cursor cursor;
    const struct level_prefix *prefix;
    enum level_kind kind;
    struct bytes ck; /* any of the group */
    struct level_writer *w;
};

/* Returns the entry that the cursor has come to with this key. ERR_NOT_FOUND: it is no chunk of the
 * group. With ERR_CORRUPT the ordinal is set. */
static err_t chunk_here(const struct group *g, struct bytes key, struct level_chunk *out)
{
    struct level_key group;
    level_key_make(&group, g->prefix, g->kind, g->ck);
    if (key.n != KV_KEY_MAX || memcmp(key.p, group.b, group.n) != 0)
        return ERR_NOT_FOUND;
    out->ordinal = load_be64(key.p + group.n);
    return entry_map_payload(g->map, g->cursor, &out->payload);
}

/* Does the same for the first chunk from that ordinal on, or the last one before it. */
static err_t seek_chunk(const struct group *g, uint64_t ordinal, bool before,
                        struct level_chunk *out)
{
    struct level_key k;
    struct bytes key;
    level_chunk_key_make(&k, g->prefix, g->kind, g->ck, ordinal);
    TRY(before ? entry_map_seek_before(g->map, g->cursor, level_key_bytes(&k), &key)
               : entry_map_seek(g->map, g->cursor, level_key_bytes(&k), &key));
    return chunk_here(g, key, out);
}

/* Does the same for the next one. */
static err_t next_chunk(const struct group *g, struct level_chunk *out)
{
    struct bytes key;
    TRY(entry_map_next(g->map, g->cursor, &key));
    return chunk_here(g, key, out);
}

static err_t first_ck(const struct level_chunk *chunk, struct bytes *out)
{
    struct cur c = cur_of(chunk->payload);
    *out = cur_lstr(&c);
    return cur_ok(&c) ? OK : ERR_CORRUPT;
}

/* Does ck belong into this chunk or one after it. */
static err_t not_above(const struct level_chunk *chunk, struct bytes ck, bool before, bool *out)
{
    struct bytes first;
    TRY(first_ck(chunk, &first));
    int c = bytes_compare(first, ck);
    *out = before ? c < 0 : c <= 0;
    return OK;
}

err_t level_chunk_find(const struct level_view *v, enum map_cursor cursor,
                       const struct level_prefix *p, enum level_kind kind, struct bytes ck,
                       bool before, struct level_chunk *out)
{
    struct group g = {&v->map, cursor, p, kind, ck, NULL};
    bool yes;
    /* The last chunk of the group, the usual answer; then the first. */
    TRY(seek_chunk(&g, UINT64_MAX, true, out));
    TRY(not_above(out, ck, before, &yes));
    if (yes)
        return OK;
    uint64_t high = out->ordinal;
    TRY(seek_chunk(&g, 0, false, out));
    TRY(not_above(out, ck, before, &yes));
    if (!yes)
        return ERR_NOT_FOUND;
    /* low is not above ck, and all from high on are: bisect the ordinals, until none is between. */
    uint64_t low = out->ordinal;
    for (;;) {
        TRY(seek_chunk(&g, high, true, out));
        if (out->ordinal == low)
            return OK;
        uint64_t middle = out->ordinal - (out->ordinal - low) / 2;
        TRY(seek_chunk(&g, middle, false, out));
        TRY(not_above(out, ck, before, &yes));
        if (yes)
            low = out->ordinal;
        else
            high = middle;
    }
}

/* --- Writing -------------------------------------------------------------------------------- */

static struct group group_of(struct level_writer *w, const struct level_prefix *p,
                             enum level_kind kind, struct bytes ck)
{
    return (struct group){&w->view.map, MAP_GETS, p, kind, ck, w};
}

static err_t put_chunk(const struct group *g, uint64_t ordinal, struct bytes payload, bool damaged)
{
    struct level_key k;
    level_chunk_key_make(&k, g->prefix, g->kind, g->ck, ordinal);
    g->w->puts++;
    g->w->put_bytes += payload.n;
    return entry_map_put(g->map, level_key_bytes(&k), payload, damaged);
}

static err_t del_chunk(const struct group *g, uint64_t ordinal)
{
    struct level_key k;
    level_chunk_key_make(&k, g->prefix, g->kind, g->ck, ordinal);
    return entry_map_del(g->map, level_key_bytes(&k));
}

static err_t put_entries(const struct group *g, uint64_t ordinal, const struct level_entry *entries,
                         size_t count)
{
    struct buf payload = {0};
    for (size_t i = 0; i < count; i++) {
        buf_lstr(&payload, entries[i].ck);
        buf_lstr(&payload, entries[i].payload);
    }
    err_t err = put_chunk(g, ordinal, buf_bytes(&payload), false);
    buf_free(&payload);
    return err;
}

/* The ordinal of the chunk after (or before) the one with this ordinal; false at the end of the
 * group. */
static err_t neighbour(const struct group *g, uint64_t ordinal, bool after, uint64_t *out,
                       bool *found)
{
    struct level_chunk chunk = {0};
    err_t err = seek_chunk(g, ordinal + after, !after, &chunk);
    *found = err == OK || err == ERR_CORRUPT;
    *out = chunk.ordinal;
    return *found || err == ERR_NOT_FOUND ? OK : err;
}

struct moved {
    struct buf payload;
    uint64_t ordinal;
    bool damaged;
};

static err_t take_chunk(const struct group *g, uint64_t ordinal, struct moved *out)
{
    struct level_chunk chunk = {0};
    err_t err = seek_chunk(g, ordinal, false, &chunk);
    /* A damaged chunk must not become a good one by being moved. */
    *out = (struct moved){.ordinal = ordinal, .damaged = err == ERR_CORRUPT};
    if (!out->damaged)
        TRY(err);
    buf_put_bytes(&out->payload, chunk.payload);
    return del_chunk(g, ordinal);
}

/* Makes a gap after the chunk with this ordinal by moving chunks behind it, as few as give each a
 * gap of 2^16. */
static err_t make_gap(const struct group *g, uint64_t ordinal)
{
    struct moved *items = NULL;
    size_t count = 0;
    uint64_t at = ordinal, end = UINT64_MAX;
    err_t err = OK;
    for (;;) {
        bool found;
        uint64_t next;
        err = neighbour(g, at, true, &next, &found);
        if (err != OK)
            goto out;
        end = found ? next : UINT64_MAX;
        if (!found || (end - ordinal) / (count + 2) >= 1 << 16)
            break;
        items = xrealloc(items, (count + 1) * sizeof *items);
        err = take_chunk(g, next, &items[count]);
        if (err != OK)
            goto out;
        count++;
        at = next;
    }
    uint64_t step = (end - ordinal) / (count + 2);
    if (step > ORDINAL_STEP)
        step = ORDINAL_STEP;
    if (step == 0)
        err = ERR_FULL;
    for (size_t i = 0; i < count && err == OK; i++)
        err =
            put_chunk(g, ordinal + (i + 2) * step, buf_bytes(&items[i].payload), items[i].damaged);
out:
    for (size_t i = 0; i < count; i++)
        buf_free(&items[i].payload);
    free(items);
    return err;
}

/* An ordinal between this chunk and the next. */
static err_t ordinal_after(const struct group *g, uint64_t ordinal, uint64_t *out)
{
    for (int tries = 0; tries < 2; tries++) {
        uint64_t next;
        bool found;
        TRY(neighbour(g, ordinal, true, &next, &found));
        if (!found) {
            if (ordinal < UINT64_MAX - ORDINAL_STEP) {
                *out = ordinal + ORDINAL_STEP;
                return OK;
            }
            next = UINT64_MAX;
        }
        if (next - ordinal >= 2) {
            *out = ordinal + (next - ordinal) / 2;
            return OK;
        }
        TRY(make_gap(g, ordinal));
    }
    return ERR_FULL;
}

static size_t entry_bytes(const struct level_entry *e)
{
    return e->ck.n + e->payload.n + 8;
}

/* Writes entries as one chunk, or as two where they are too many. at: where the new one was put
 * in. */
static err_t write_split(const struct group *g, uint64_t ordinal, const struct level_entry *entries,
                         size_t count, size_t at)
{
    size_t bytes = 0;
    for (size_t i = 0; i < count; i++)
        bytes += entry_bytes(&entries[i]);
    if (bytes <= LEVEL_CHUNK_BYTES || count == 1)
        return put_entries(g, ordinal, entries, count);
    uint64_t other;
    bool found;
    TRY(neighbour(g, ordinal, false, &other, &found));
    if (at == 0 && !found && ordinal > ORDINAL_STEP) {
        /* Descending inserts: the old chunk stays full. */
        TRY(put_entries(g, ordinal, entries + 1, count - 1));
        return put_entries(g, ordinal - ORDINAL_STEP, entries, 1);
    }
    size_t left = count - 1;
    TRY(neighbour(g, ordinal, true, &other, &found));
    if (at != count - 1 || found) {
        size_t half = 0;
        for (left = 0; left < count - 1 && (left == 0 || half < bytes / 2); left++)
            half += entry_bytes(&entries[left]);
    }
    TRY(ordinal_after(g, ordinal, &other));
    TRY(put_entries(g, ordinal, entries, left));
    return put_entries(g, other, entries + left, count - left);
}

/* Where ck belongs although chunks on the way are damaged: the last readable one that begins at or
 * before it. */
static err_t find_past_damage(const struct group *g, struct bytes ck, struct level_chunk *out)
{
    struct level_chunk at = {0};
    bool found = false, yes;
    uint64_t ordinal = out->ordinal = 0;
    err_t err = seek_chunk(g, 0, false, &at);
    for (; err == OK || err == ERR_CORRUPT; err = next_chunk(g, &at)) {
        if (err == ERR_CORRUPT && at.ordinal == out->ordinal)
            return err;            /* it is LMDB's */
        out->ordinal = at.ordinal; /* of the last, damaged or not */
        if (err == OK && not_above(&at, ck, false, &yes) == OK && yes) {
            ordinal = at.ordinal;
            found = true;
        }
    }
    if (err != ERR_NOT_FOUND)
        return err;
    return found ? seek_chunk(g, ordinal, false, out) : ERR_NOT_FOUND;
}

static err_t chunk_for_write(const struct group *g, struct bytes ck, struct level_chunk *out,
                             bool *is_new)
{
    struct level_writer *w = g->w;
    *is_new = false;
    err_t err = level_chunk_find(&w->view, g->cursor, g->prefix, g->kind, ck, false, out);
    if (err == ERR_CORRUPT) {
        err = find_past_damage(g, ck, out);
        if (err == ERR_NOT_FOUND) {
            TRY(ordinal_after(g, out->ordinal, &out->ordinal));
            *is_new = true;
            return OK;
        }
        return err;
    }
    if (err != ERR_NOT_FOUND)
        return err;
    /* All begin behind it: the first one takes it, if there is one. */
    err = seek_chunk(g, 0, false, out);
    *is_new = err == ERR_NOT_FOUND;
    if (*is_new)
        out->ordinal = ORDINAL_FIRST;
    return *is_new ? OK : err;
}

err_t level_chunk_put(struct level_writer *w, const struct level_prefix *p, enum level_kind kind,
                      struct bytes ck, struct bytes payload)
{
    struct group g = group_of(w, p, kind, ck);
    struct level_entry added = {ck, payload};
    struct level_chunk chunk;
    bool is_new;
    TRY(chunk_for_write(&g, ck, &chunk, &is_new));
    if (is_new)
        return put_entries(&g, chunk.ordinal, &added, 1);
    /* A copy, as it is in hand while others are looked at. */
    w->chunk.n = 0;
    buf_put_bytes(&w->chunk, chunk.payload);
    struct level_entry *entries = NULL;
    size_t count = 0, cap = 0, at = 0;
    err_t err = level_chunk_parse(buf_bytes(&w->chunk), &entries, &count, &cap);
    if (err == OK) {
        while (at < count && bytes_compare(entries[at].ck, ck) < 0)
            at++;
        if (at == count || !bytes_equal(entries[at].ck, ck)) {
            entries = xrealloc(entries, (count + 1) * sizeof *entries);
            memmove(entries + at + 1, entries + at, (count - at) * sizeof *entries);
            count++;
        }
        entries[at] = added;
        err = write_split(&g, chunk.ordinal, entries, count, at);
    }
    free(entries);
    return err;
}

err_t level_chunk_del(struct level_writer *w, const struct level_prefix *p, enum level_kind kind,
                      struct bytes ck)
{
    struct group g = group_of(w, p, kind, ck);
    struct level_chunk chunk;
    TRY(level_chunk_find(&w->view, g.cursor, p, kind, ck, false, &chunk));
    w->chunk.n = 0;
    buf_put_bytes(&w->chunk, chunk.payload);
    struct level_entry *entries = NULL;
    size_t count = 0, cap = 0, at = 0;
    err_t err = level_chunk_parse(buf_bytes(&w->chunk), &entries, &count, &cap);
    while (err == OK && at < count && !bytes_equal(entries[at].ck, ck))
        at++;
    if (err == OK && at == count)
        err = ERR_NOT_FOUND;
    if (err == OK && count == 1) {
        err = del_chunk(&g, chunk.ordinal);
    } else if (err == OK) {
        memmove(entries + at, entries + at + 1, (count - at - 1) * sizeof *entries);
        err = put_entries(&g, chunk.ordinal, entries, count - 1);
    }
    free(entries);
    return err;
}
