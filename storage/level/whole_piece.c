/* See whole_piece.h. An adoption opens the piece to which the first new key belongs, and
 * entry_map_write.c later cuts that piece in two around the adopted one. */
#include "storage/level/whole_piece.h"

#include "storage/level/entry_map_priv.h"
#include "storage/level/level_filter.h"
#include "storage/level/level_priv.h"

bool whole_piece_at(const struct entry_map *m, enum map_cursor which, struct whole_piece *out)
{
    const struct cursor *c = &m->memory->cursors[which];
    const struct block_piece *head = &c->block.pieces[c->piece_at];
    if (c->at != 0 || head->kind != PIECE_ENTRIES || c->piece->hole)
        return false;
    *out = (struct whole_piece){.head = *head, .unpacked = &c->piece->unpacked};
    out->head.own = piece_bound(c->piece);
    out->head.shared = 0;
    return true;
}

/* A partition's tombstones stand before its rows. So only those of the first partition can lie
 * outside the piece's keys. */
static err_t may_be_covered(const struct level_writer *w, struct bytes first_key, bool *out)
{
    struct level_prefix prefix;
    struct level_header header;
    struct level_key ranges;
    struct bytes found;
    err_t err = ERR_NOT_FOUND;
    ensure(level_prefix_of_key(first_key, &prefix));
    if (w->table->deletions)
        err = level_header_get(&w->view, &prefix, &header);
    if (err == ERR_NOT_FOUND && w->table->ranges) {
        level_key_make(&ranges, &prefix, LEVEL_RANGE, BYTES_NULL);
        err = entry_map_seek(&w->view.map, MAP_RANGES, level_key_bytes(&ranges), &found);
        if (err == OK && !bytes_starts_with(found, level_key_bytes(&ranges)))
            err = ERR_NOT_FOUND;
    }
    *out = err != ERR_NOT_FOUND;
    return err == ERR_NOT_FOUND || err == ERR_CORRUPT ? OK : err;
}

/* Finds the first stored key from `key` on, which is null if there is none. *is_known is false if a
 * hole or an empty piece comes first. */
static err_t find_next_key(const struct entry_map *m, struct bytes key, struct bytes *out,
                           bool *is_known)
{
    struct cursor *c = &m->memory->cursors[MAP_ROWS];
    err_t err = map_locate(m, c, key);
    if (err == OK && c->at == c->piece->unpacked.count && c->piece->hole <= m->state->healed) {
        err = map_step(m, c, 1);
        c->at = 0;
    }
    *out = BYTES_NULL;
    *is_known = err == ERR_NOT_FOUND || (err == OK && c->piece == m->memory->tail);
    if (err != OK || *is_known)
        return err == ERR_NOT_FOUND ? OK : err;
    *is_known = c->piece->hole <= m->state->healed && c->at < c->piece->unpacked.count;
    if (*is_known)
        *out = arena_dup(&m->memory->arena, entry_key(&c->piece->unpacked.entries[c->at]));
    return OK;
}

static bool ends_before(const struct adopted *a, struct bytes key)
{
    return bytes_is_null(key) || bytes_compare(a->head.own, key) < 0;
}

/* Sets a->host and a->next_key if the piece fits between the stored entries. Consecutive pieces
 * mostly share both, and need no search. */
static err_t find_host(const struct entry_map *m, const struct adopted *before, struct adopted *a)
{
    struct cursor *c = &m->memory->cursors[MAP_GETS];
    bool is_known, is_there;
    if (before && ends_before(a, before->next_key) &&
        (before->host == m->memory->tail ||
         bytes_compare(a->first_key, piece_bound(before->host)) <= 0)) {
        a->host = before->host;
        a->next_key = before->next_key;
        return OK;
    }
    TRY(find_next_key(m, a->first_key, &a->next_key, &is_known));
    if (!is_known || !ends_before(a, a->next_key))
        return OK;
    TRY(map_find_place(m, a->first_key, &is_there));
    map_open(m, c);
    a->host = c->piece;
    return OK;
}

/* Returns how many of the adopted pieces end before the key. */
static size_t count_before(const struct adopted *all, size_t count, struct bytes key)
{
    size_t low = count && ends_before(&all[count - 1], key) ? count : 0;
    while (low < count) {
        size_t middle = (low + count) / 2;
        if (ends_before(&all[middle], key))
            low = middle + 1;
        else
            count = middle;
    }
    return low;
}

static err_t map_adopt(const struct entry_map *m, const struct offered_piece *p, bool *is_adopted)
{
    struct buf *list = &m->memory->adopted;
    struct adopted a = {.head = p->head,
                        .first_key = p->first_key,
                        .repacks = memcmp(&p->packing, &m->state->packing, sizeof p->packing) != 0};
    struct adopted *all = (void *)list->p;
    size_t count = list->n / sizeof a, at = count_before(all, count, a.first_key);
    if (at < count && !ends_before(&a, all[at].first_key))
        return OK;
    TRY(find_host(m, at ? &all[at - 1] : NULL, &a));
    if (a.host == NULL)
        return OK;
    buf_extend(list, sizeof a);
    all = (void *)list->p;
    memmove(all + at + 1, all + at, (count - at) * sizeof a);
    all[at] = a;
    map_count_bytes(m, a.repacks ? a.head.bytes : a.head.stored.n);
    *is_adopted = true;
    return OK;
}

err_t level_adopt(struct level_writer *w, const struct offered_piece *p, bool *is_adopted)
{
    const struct entry_map *m = &w->view.map;
    bool is_covered;
    *is_adopted = false;
    TRY(may_be_covered(w, p->first_key, &is_covered));
    if (!is_covered)
        TRY(map_adopt(m, p, is_adopted));
    if (!*is_adopted)
        return OK;
    w->table->statics += p->statics;
    w->table->rows += p->head.count - p->statics;
    w->puts++;
    w->put_bytes += p->head.stored.n;
    struct level_prefix prefix;
    for (size_t at = 0; w->table->filter.state != FILTER_NONE && at < p->tokens.n;
         at += sizeof(struct token)) {
        memcpy(prefix.b, p->tokens.p + at, sizeof(struct token));
        level_filter_note(w, &prefix, BYTES_NULL);
    }
    return OK;
}
