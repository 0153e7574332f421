/* Writes a segment, list by list: first the codes of the input segments, then those of the tails.
 * See segment.h. */
#include "storage/vectors/segment.h"

#include "cql/base/heap.h"

enum { BYTES_PER_US = 500, READ_AHEAD_BYTES = 2 << 20 };

/* One copy of an entry of a tail. */
struct tail_code {
    uint32_t entry, copy;
};

struct segment_writer {
    struct segment_inputs in;
    struct cache_directory *directory;
    struct cache_name name;
    struct cache_writer file;
    uint32_t width, lists;
    struct list_start *starts;
    /* The codes of the tails by list, and where those of each list end. */
    struct tail_code *sorted;
    size_t *ends;
    /* What is copied next, and how far each input has been requested from the disk. */
    uint32_t list;
    size_t input, next_sorted;
    struct segment_cursor cursor;
    uint64_t *requested;
    /* The block that is being filled. */
    uint64_t codes;
    uint8_t *block;
    uint32_t key_ends[CODE_LANES];
    struct buf keys;
};

struct segment_writer *segment_writer_new(struct cache_directory *d, const struct cache_name *name,
                                          const struct segment_inputs *in)
{
    struct segment_writer *w = xmalloc(sizeof *w);
    *w = (struct segment_writer){.in = *in,
                                 .directory = d,
                                 .name = *name,
                                 .width = in->book->space.width,
                                 .lists = codebook_uncoded_list(in->book) + 1};
    w->starts = xcalloc(w->lists + 1, sizeof *w->starts);
    w->ends = xcalloc(w->lists + 1, sizeof *w->ends);
    w->requested = xcalloc(in->segments_count + 1, sizeof *w->requested);
    w->block = xcalloc(2, code_block_bytes(w->width));
    return w;
}

void segment_writer_free(struct segment_writer *w)
{
    if (w == NULL)
        return;
    cache_writer_free(&w->file);
    free(w->in.entries);
    free(w->starts);
    free(w->sorted);
    free(w->ends);
    free(w->requested);
    free(w->block);
    buf_free(&w->keys);
    free(w);
}

/* A counting sort, after which ends[list] is the end of the list. */
static void sort_tails(struct segment_writer *w)
{
    const struct tail_entry **entries = w->in.entries;
    for (size_t i = 0; i < w->in.entries_count; i++)
        for (uint32_t copy = 0; copy < entries[i]->count; copy++)
            w->ends[entries[i]->lists[copy] + 1]++;
    for (uint32_t list = 0; list < w->lists; list++)
        w->ends[list + 1] += w->ends[list];
    w->sorted = xmalloc((w->ends[w->lists] + 1) * sizeof *w->sorted);
    for (uint32_t i = 0; i < w->in.entries_count; i++)
        for (uint32_t copy = 0; copy < entries[i]->count; copy++)
            w->sorted[w->ends[entries[i]->lists[copy]]++] = (struct tail_code){i, copy};
}

/* --- Blocks ----------------------------------------------------------------------------------- */

static uint32_t next_lane(const struct segment_writer *w)
{
    return (uint32_t)(w->codes % CODE_LANES);
}

static void close_block(struct segment_writer *w)
{
    struct buf *out = &w->file.pending;
    for (uint32_t lane = next_lane(w); lane && lane < CODE_LANES; lane++)
        w->key_ends[lane] = (uint32_t)w->keys.n;
    code_block_close(w->block, w->width, buf_extend(out, code_block_bytes(w->width)));
    buf_put(out, w->key_ends, sizeof w->key_ends);
    buf_put_bytes(out, buf_bytes(&w->keys));
    w->keys.n = 0;
}

static void put_key(struct segment_writer *w, struct bytes key)
{
    buf_put_bytes(&w->keys, key);
    w->key_ends[next_lane(w)] = (uint32_t)w->keys.n;
    if (++w->codes % CODE_LANES == 0)
        close_block(w);
}

static void copy_block(struct segment_writer *w, const struct segment_block *b)
{
    for (uint32_t lane = b->first; lane < b->end; lane++) {
        if (lane == b->first || next_lane(w) == 0)
            code_block_copy(w->block, next_lane(w), b->codes, lane, w->width);
        put_key(w, segment_key(b, lane));
    }
}

static void copy_from_tail(struct segment_writer *w)
{
    enum { AHEAD = 8 };
    struct tail_code c = w->sorted[w->next_sorted++];
    const struct tail_entry *e = w->in.entries[c.entry];
    if (w->next_sorted + AHEAD < w->ends[w->lists]) {
        const uint8_t *later = (const void *)w->in.entries[w->sorted[w->next_sorted + AHEAD].entry];
        for (int line = 0; line < 3; line++)
            __builtin_prefetch(later + 64 * line);
    }
    code_block_copy_one(w->block, next_lane(w), tail_entry_bits(e, c.copy), e->factors[c.copy],
                        w->width);
    put_key(w, tail_entry_key(e));
}

/* --- Steps ------------------------------------------------------------------------------------ */

static void begin_input(struct segment_writer *w)
{
    uint64_t *requested = &w->requested[w->input];
    w->cursor = segment_cursor(w->in.segments[w->input++], w->list, w->list + 1);
    if (w->cursor.offset + READ_AHEAD_BYTES / 2 < *requested)
        return;
    cache_file_prefetch(&w->cursor.segment->file, w->cursor.offset, READ_AHEAD_BYTES);
    *requested = w->cursor.offset + READ_AHEAD_BYTES;
}

/* Copies a block or a code, or moves to the next input or list. */
static err_t copy_some(struct segment_writer *w)
{
    struct segment_block b;
    if (w->cursor.code < w->cursor.end) {
        TRY(segment_next(&w->cursor, true, &b));
        copy_block(w, &b);
    } else if (w->input < w->in.segments_count) {
        begin_input(w);
    } else if (w->next_sorted < w->ends[w->list]) {
        copy_from_tail(w);
    } else {
        w->starts[++w->list] = (struct list_start){w->codes, cache_writer_offset(&w->file)};
        w->input = 0;
    }
    return OK;
}

static err_t finish(struct segment_writer *w, struct segment **out)
{
    if (next_lane(w))
        close_block(w);
    buf_put(&w->file.pending, w->starts, (w->lists + 1) * sizeof *w->starts);
    buf_put(&w->file.pending, w->in.shards, w->in.shards_count * sizeof *w->in.shards);
    TRY(cache_writer_end(&w->file));
    return segment_open(w->directory, &w->name, w->in.book, w->in.shards_count, out);
}

err_t segment_writer_step(struct segment_writer *w, int64_t budget_us, struct segment **out)
{
    if (w->sorted == NULL) {
        sort_tails(w);
        TRY(cache_writer_begin(&w->file, w->directory, &w->name));
    }
    uint64_t end = cache_writer_offset(&w->file) + (uint64_t)budget_us * BYTES_PER_US;
    while (w->list < w->lists && cache_writer_offset(&w->file) < end) {
        TRY(copy_some(w));
        TRY(cache_writer_drain(&w->file));
    }
    return w->list < w->lists ? OK : finish(w, out);
}
