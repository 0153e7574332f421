/* See entry_times.h. */
#include "storage/level/entry_times.h"

#include "storage/level/entry_map_priv.h"
#include "storage/level/level_priv.h"

static bool add_body(struct bytes body, struct piece_times *t)
{
    struct row row;
    if (!t->has_mortal && row_is_plain(body, LOCAL_DELETION_NEVER)) {
        t->has_undying = true;
        return true;
    }
    if (row_decode(body, &row) != OK || row_is_empty(&row))
        return false;
    if (!deletion_is_none(row.deletion))
        times_add_mortal(t, row.deletion.local_deletion_s, 0);
    if (row.marker.ttl)
        times_add_mortal(t, row.marker.local_deletion_s, row.marker.ttl);
    else
        t->has_undying |= row.marker.timestamp != TIMESTAMP_NONE;
    struct cell_iter cells = row_cells(&row);
    for (struct cell c; cell_next(&cells, &c);) {
        if (c.flags & (CELL_EXPIRING | CELL_TOMBSTONE | CELL_COMPLEX_DELETION))
            times_add_mortal(t, c.local_deletion_s, c.ttl);
        else
            t->has_undying = true;
    }
    return cur_ok(&cells.cur);
}

static bool add_header(struct bytes payload, struct piece_times *t)
{
    struct level_header h;
    if (level_header_decode(payload, &h) != OK)
        return false;
    if (deletion_is_none(h.deletion))
        t->has_undying = true;
    else
        times_add_mortal(t, h.deletion.local_deletion_s, 0);
    return true;
}

static bool add_range(struct bytes lower, struct bytes payload, struct piece_times *t)
{
    struct range_tombstone r;
    if (level_range_decode(lower, payload, &r) != OK)
        return false;
    times_add_mortal(t, r.deletion.local_deletion_s, 0);
    return true;
}

static bool add_entry(const struct block_entry *e, struct piece_times *t)
{
    struct level_prefix prefix;
    if (e->state != ENTRY_GOOD || !level_prefix_of_key(entry_key(e), &prefix))
        return false;
    struct bytes rest = bytes_skip(entry_key(e), prefix.n + 1u);
    if (level_rest_is_chunk(&prefix, rest))
        return false;
    switch (e->key[prefix.n]) {
    case LEVEL_HEADER: return add_header(entry_payload(e), t);
    case LEVEL_RANGE: return add_range(rest, entry_payload(e), t);
    case LEVEL_STATIC:
    case LEVEL_ROW: return add_body(entry_payload(e), t);
    default: return false;
    }
}

void entry_add_times(const struct block_entry *e, struct piece_times *t)
{
    if (!add_entry(e, t))
        t->is_unknown = true;
}

int64_t entry_stamp(enum level_kind kind, struct bytes payload)
{
    struct deletion d;
    if (kind == LEVEL_HEADER || kind == LEVEL_RANGE)
        return level_deletion_decode(kind, payload, &d) == OK ? d.timestamp : INT64_MAX;
    struct cur c = cur_of(payload);
    cur_u8(&c);
    int64_t base_timestamp = cur_zigzag(&c);
    return cur_ok(&c) ? base_timestamp : INT64_MAX;
}

uint32_t entries_newest(const struct block_entry *e, size_t count)
{
    int64_t newest = INT64_MIN;
    struct level_prefix prefix;
    for (size_t i = 0; i < count; i++) {
        struct bytes key = entry_key(&e[i]);
        if (e[i].state != ENTRY_GOOD || !level_prefix_of_key(key, &prefix) ||
            level_rest_is_chunk(&prefix, bytes_skip(key, prefix.n + 1u)))
            return 0;
        int64_t stamp = entry_stamp((enum level_kind)key.p[prefix.n], entry_payload(&e[i]));
        newest = stamp > newest ? stamp : newest;
    }
    return stamp_unit(newest);
}

err_t entry_check_times(const struct entry_map *m, enum map_cursor c, bool *is_wrong)
{
    struct piece_times head = times_take(entry_map_times(m, c)), own = {0};
    struct bytes key = entry_map_key(m, c), payload;
    *is_wrong = false;
    if (head.is_unknown)
        return OK;
    TRY(entry_map_payload(m, c, &payload));
    struct block_entry e = {key.p, payload.p, (uint32_t)payload.n, (uint16_t)key.n, ENTRY_GOOD};
    struct cursor *at = &m->memory->cursors[c];
    block_parse_newest(&at->block);
    uint32_t newest = at->block.pieces[at->piece_at].newest;
    entry_add_times(&e, &own);
    *is_wrong = !times_include(&head, &own) || (newest && newest < entries_newest(&e, 1));
    if (!*is_wrong)
        return OK;
    m->memory->cursors[c].piece->is_undying = false;
    return entry_map_put(m, key, payload, false);
}
