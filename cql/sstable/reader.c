/* See reader.h. */
#include "cql/sstable/reader.h"

#include "cql/data/token.h"
#include "cql/lang/parse.h"
#include "cql/sstable/piece.h"
#include "cql/sstable/statistics.h"

#include <stdlib.h>
#include <zlib.h>

enum {
    PIECE_BYTES = 256 << 10,
    STATEMENT_BYTES_MAX = 4096,
    VERIFY_READ_BYTES = 256 << 10,
    VERIFY_STEP_BYTES = 8 << 20,
};

/* --- Dropped columns -------------------------------------------------------------------------- */

static void put_drop(struct bytes line, struct buf *out)
{
    struct arena a;
    struct ast_statement *s;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    if (cql_parse(line, &a, &s, &fail) == OK && s->kind == AST_ALTER_TABLE &&
        s->alter_table.kind == AST_ALTER_TABLE_DROP && s->alter_table.timestamp)
        for (size_t i = 0; i < s->alter_table.names_count; i++)
            piece_put_drop(out, s->alter_table.names[i].text,
                           strtoll(arena_cstr(&a, s->alter_table.timestamp->source), NULL, 10));
    arena_free(&a);
}

/* Cassandra gives each ALTER TABLE a line of its own. */
static void put_drops(struct bytes schema, struct buf *out)
{
    while (schema.n && out->n < LAYOUT_HEADER_BYTES_MAX) {
        const uint8_t *end = memchr(schema.p, '\n', schema.n);
        struct bytes line = bytes_of(schema.p, end ? (size_t)(end + 1 - schema.p) : schema.n);
        struct cur c = cur_of(line);
        cur_skip_spaces(&c);
        if (line.n < STATEMENT_BYTES_MAX && bytes_equal_nocase(cur_take(&c, 5), bytes_str("ALTER")))
            put_drop(line, out);
        schema = bytes_skip(schema, line.n);
    }
}

/* --- Opening ---------------------------------------------------------------------------------- */

static err_t go_to(struct sstable *s, uint64_t position, struct fail *fail)
{
    if (position > s->chunks.data_bytes)
        return fail_set(fail, ERR_CORRUPT, "it is shorter than it was");
    s->position = s->window_end = position;
    if (sstable_is_done(s))
        return OK;
    s->at = position % s->chunks.chunk_bytes;
    TRY(chunks_read(&s->chunks, position / s->chunks.chunk_bytes, &s->window, fail));
    s->window_end += s->window.n - s->at;
    return OK;
}

err_t sstable_open(const struct components *files, const struct sstable_options *o,
                   struct sstable *out, struct fail *fail)
{
    *out = (struct sstable){.piece_bytes = o->piece_bytes ? o->piece_bytes : PIECE_BYTES};
    arena_init(&out->arena, 0);
    struct statistics statistics;
    TRY(sstable_version_of(o->name, &out->version, fail));
    TRY(statistics_read(files, out->version, &out->arena, &statistics, fail));
    out->ranges = statistics.is_murmur3 ? o->ranges : NULL;
    TRY(layout_read(statistics.header, out->version->has_unsigned_times, &out->arena, &out->layout,
                    fail));
    out->local_shards = counters_are_in(&out->layout) ? o->local_shards : NULL;
    struct buf drops = buf_in(&out->arena);
    put_drops(o->schema, &drops);
    struct piece_head head = {.has_unsigned_times = out->version->has_unsigned_times,
                              .leaves_out = o->leaves_out,
                              .lists_refusals = o->lists_refusals,
                              .may_omit_frozen = out->version->may_omit_frozen &&
                                                 layout_has_user_cells(&out->layout),
                              .header = statistics.header,
                              .drops = buf_bytes(&drops)};
    piece_put_head(&out->head, &head);
    TRY(chunks_open(files, out->version, &out->chunks, fail));
    return go_to(out, o->position, fail);
}

void sstable_close(struct sstable *s)
{
    chunks_close(&s->chunks);
    buf_free(&s->head);
    buf_free(&s->window);
    buf_free(&s->partition);
    buf_free(&s->marker);
    arena_free(&s->arena);
}

/* --- Verifying -------------------------------------------------------------------------------- */

/* The digest is a CRC in decimal digits. */
static err_t verify_digest(struct sstable *s, struct buf *read, bool *done, struct fail *fail)
{
    const struct components *files = s->chunks.files;
    uint64_t size = (uint64_t)files->bytes[COMPONENT_DATA], left = size - s->verified_bytes;
    TRY(components_read(files, COMPONENT_DATA, s->verified_bytes,
                        left < VERIFY_READ_BYTES ? left : VERIFY_READ_BYTES, read, fail));
    s->crc = (uint32_t)crc32_z(s->crc, buf_bytes(read).p, read->n);
    s->verified_bytes += read->n;
    *done = s->verified_bytes == size;
    if (!*done)
        return OK;
    int64_t digits = files->bytes[COMPONENT_DIGEST];
    TRY(components_read(files, COMPONENT_DIGEST, 0, digits < 16 ? (size_t)digits : 16, read, fail));
    buf_u8(read, 0);
    return strtoull((const char *)read->p, NULL, 10) == s->crc
               ? OK
               : fail_set(fail, ERR_CORRUPT, "Data.db fails the checksum in Digest.crc32");
}

static err_t verify_chunk(struct sstable *s, struct buf *read, bool *done, struct fail *fail)
{
    read->n = 0;
    TRY(chunks_read(&s->chunks, s->verified_bytes / s->chunks.chunk_bytes, read, fail));
    s->verified_bytes += read->n;
    *done = s->verified_bytes == s->chunks.data_bytes;
    return OK;
}

err_t sstable_verify(struct sstable *s, bool *done, struct fail *fail)
{
    struct buf read = {0};
    uint64_t end = s->verified_bytes + VERIFY_STEP_BYTES;
    err_t err = OK;
    for (*done = false; err == OK && !*done && s->verified_bytes < end;)
        err = s->chunks.files->bytes[COMPONENT_DIGEST] < 0 ? verify_chunk(s, &read, done, fail)
                                                           : verify_digest(s, &read, done, fail);
    buf_free(&read);
    return err;
}

/* --- Cutting ---------------------------------------------------------------------------------- */

static uint64_t offset_of(const struct sstable *s)
{
    return s->window_end - (s->window.n - s->at);
}

/* Doubles what is left to read in the window, so that a long item is not looked at too often. */
static err_t widen(struct sstable *s, struct fail *fail)
{
    size_t left = s->window.n - s->at;
    if (s->window_end == s->chunks.data_bytes)
        return fail_set(fail, ERR_CORRUPT,
                        "its data is truncated in the item that starts at byte %llu",
                        (unsigned long long)offset_of(s));
    if (left >= LAYOUT_ROW_BYTES_MAX)
        return fail_set(fail, ERR_CORRUPT, "the row at byte %llu of its data has more than %d MiB",
                        (unsigned long long)offset_of(s), LAYOUT_ROW_BYTES_MAX >> 20);
    memmove(s->window.p, s->window.p + s->at, left);
    s->window.n = left;
    s->at = 0;
    while (s->window.n <= 2 * left && s->window.n < LAYOUT_ROW_BYTES_MAX &&
           s->window_end < s->chunks.data_bytes) {
        size_t before = s->window.n;
        TRY(chunks_read(&s->chunks, s->window_end / s->chunks.chunk_bytes, &s->window, fail));
        s->window_end += s->window.n - before;
    }
    return OK;
}

/* *out is all of the item, in the window. */
static err_t take_item(struct sstable *s, struct layout_item *item, struct bytes *out,
                       struct fail *fail)
{
    for (;;) {
        struct cur c = cur_of(bytes_skip(buf_bytes(&s->window), s->at));
        const uint8_t *from = c.p;
        if (layout_next(&s->layout, s->is_within, &c, item)) {
            *out = bytes_of(from, (size_t)(c.p - from));
            s->at += out->n;
            return OK;
        }
        if (!c.bad)
            return fail_set(fail, ERR_CORRUPT, "its data is damaged at byte %llu",
                            (unsigned long long)offset_of(s));
        TRY(widen(s, fail));
    }
}

static bool is_owned(const struct sstable_ranges *r, struct token t)
{
    size_t low = 0, high = r->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (r->tokens[middle] < t.value)
            low = middle + 1;
        else
            high = middle;
    }
    return r->is_owned[low % r->count];
}

static void note_item(struct sstable *s, const struct layout_item *item, struct bytes bytes)
{
    s->is_within = item->kind != LAYOUT_END;
    s->rows_within += item->kind == LAYOUT_ROW && !s->is_skipping;
    if (item->kind == LAYOUT_PARTITION) {
        s->is_skipping = s->ranges && !is_owned(s->ranges, token_of_key(item->key));
        s->skipped += s->is_skipping;
        s->partition.n = s->marker.n = 0;
        buf_put_bytes(&s->partition, bytes);
    } else if (item->kind == LAYOUT_MARKER) {
        s->marker.n = 0;
        buf_put(&s->marker, bytes.p, item->begins ? bytes.n : 0);
    } else if (item->kind == LAYOUT_END) {
        s->position = offset_of(s);
        s->rows += s->rows_within;
        s->rows_within = 0;
    }
}

err_t sstable_next(struct sstable *s, struct buf *out, struct fail *fail)
{
    buf_put_bytes(out, buf_bytes(&s->head));
    size_t data_at = out->n;
    if (s->is_within && !s->is_skipping) {
        buf_put_bytes(out, buf_bytes(&s->partition));
        buf_put_bytes(out, buf_bytes(&s->marker));
    }
    uint64_t end = offset_of(s) + s->piece_bytes;
    for (size_t ends = 0;
         offset_of(s) < end && ends < PIECE_PARTITIONS_MAX && !sstable_is_done(s);) {
        struct layout_item item;
        struct bytes bytes = BYTES_NULL;
        TRY(take_item(s, &item, &bytes, fail));
        note_item(s, &item, bytes);
        if (!s->is_skipping)
            buf_put_bytes(out, bytes);
        ends += item.kind == LAYOUT_END;
    }
    if (s->local_shards)
        local_shards_visit(s->local_shards, &s->layout, out, data_at);
    return OK;
}
