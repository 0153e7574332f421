/* The replay of the commit log: see commitlog_replay() in commitlog.h.
 *
 * The replay skips a damaged stretch and goes on at the next valid record. The sequence numbers of
 * a shard are contiguous, so its next record tells how many of its records were in the stretch, and
 * so does a checkpoint behind it. A shard of which neither tells may have had any number there.
 * Once damage is found, nothing is written. */
#include "storage/log/commitlog_priv.h"
#include "storage/log/log_bundle.h"

#include <stdlib.h>

/* The kernel writes whole pages (up to 64 KiB), and a write that failed may have spoilt what was
 * synced in the same one. */
enum { REWRITE_ALIGN = 64 << 10 };
/* The search for a valid record computes checksums of at most so many times the segment's size. */
enum { SEARCH_TIMES = 16 };
/* A segment may decompress to 255 times its size, so its bundles are replayed in parts of this. */
enum { PART_BYTES = 8 * LOG_BUNDLE_BYTES_MAX };
#define END_UNKNOWN UINT64_MAX

struct replay {
    struct commitlog *log;
    struct segment *segment;
    uint64_t *last_seq; /* one a shard, over all segments; 0: none yet */
    err_t (*apply)(void *ctx, uint32_t shard, uint64_t seq, struct bytes mutation);
    err_t (*part_end)(void *ctx, enum commitlog_part part);
    void *ctx;
    /* The decompressed bundles of this part, and those of the part before. NULL until needed. */
    uint8_t *laid, *laid_before;
    size_t laid_bytes;
    const char *why; /* of a valid record that cannot be this log's */
};

/* --- Damage ----------------------------------------------------------------------------------- */

static void note_damage(struct commitlog *l, uint64_t number, uint64_t at, const char *why)
{
    if (l->damage.why == NULL)
        l->damage = (struct commitlog_damage){.why = why, .segment = number, .offset = at};
}

/* The bytes [from, to) of a segment cannot be read. */
static void note_stretch(struct commitlog *l, uint64_t number, uint64_t from, uint64_t to,
                         const char *why)
{
    const struct log_checkpoint *c = &l->checkpoint;
    note_damage(l, number, from, why);
    bool is_mark = to != END_UNKNOWN && to - from == LOG_MARK_BYTES; /* any mutation is longer */
    if (is_mark ||
        (l->checkpoint_is_current && (number < c->number || c->is_final || to <= c->end)))
        return;
    for (uint32_t i = 0; i < l->options.shards; i++)
        l->may_have_more[i] = true;
}

/* True if the newest segment has become shorter, and records may have followed its last one. */
static bool is_truncated(const struct commitlog *l, const struct segment *s, struct bytes content)
{
    if (s->number != l->checkpoint.number || s->bytes >= l->checkpoint.segment_bytes)
        return false;
    for (uint64_t at = s->end; at < s->end + LOG_RECORD_HEADER_BYTES; at++)
        if (at >= s->bytes || (at < content.n && content.p[at] != 0))
            return true;
    return false;
}

const struct commitlog_damage *commitlog_damage(const struct commitlog *l)
{
    return l->damage.why ? &l->damage : NULL;
}

struct commitlog_shard commitlog_shard(const struct commitlog *l, uint32_t shard)
{
    const struct log_checkpoint_shard *s = &l->checkpoint.shards[shard];
    return (struct commitlog_shard){.seq = s->seq,
                                    .flushed_seq = s->flushed_seq,
                                    .has_checkpoint = l->checkpoint_is_current,
                                    .may_have_more = l->may_have_more[shard]};
}

/* --- Records ---------------------------------------------------------------------------------- */

static err_t replay_record(void *ctx, uint32_t shard, uint64_t seq, struct bytes mutation)
{
    struct replay *r = ctx;
    struct commitlog *l = r->log;
    if (shard >= l->options.shards)
        r->why = "a record belongs to a shard that this node does not have";
    else if (seq <= r->last_seq[shard])
        r->why = "records of a shard are out of order";
    if (r->why)
        return ERR_CORRUPT;
    if (r->last_seq[shard] != 0 && seq != r->last_seq[shard] + 1)
        note_damage(l, r->segment->number, 0, "records of a shard are not contiguous");
    r->last_seq[shard] = r->segment->last_seq[shard] = seq;
    if (seq > l->checkpoint.shards[shard].seq)
        l->checkpoint.shards[shard].seq = seq;
    l->may_have_more[shard] = false;
    struct log_cost cost = {0};
    log_cost_add(&cost, l->options.schema, mutation);
    commitlog_time_add(r->segment, shard, cost);
    return r->apply(r->ctx, shard, seq, mutation);
}

static err_t end_part(struct replay *r, enum commitlog_part part)
{
    uint8_t *laid = r->laid;
    r->laid = r->laid_before;
    r->laid_before = laid;
    r->laid_bytes = 0;
    return r->part_end ? r->part_end(r->ctx, part) : OK;
}

static err_t room_for_bundle(void *ctx, size_t n, uint8_t **out)
{
    struct replay *r = ctx;
    if (n > PART_BYTES - r->laid_bytes)
        TRY(end_part(r, COMMITLOG_PART_WITHIN));
    if (r->laid == NULL)
        r->laid = xmalloc(PART_BYTES);
    *out = r->laid + r->laid_bytes;
    r->laid_bytes += n;
    return OK;
}

/* Applies all valid records of r->segment. limit: as in struct log_bounds. */
static err_t scan_segment(struct replay *r, struct bytes content, uint64_t limit,
                          struct log_extent *extent)
{
    struct commitlog *l = r->log;
    struct segment *s = r->segment;
    struct log_bounds b = {.from = LOG_HEADER_BYTES,
                           .limit = limit,
                           .synced = s->number == l->checkpoint.number ? l->checkpoint.end : 0};
    uint64_t budget = SEARCH_TIMES * (uint64_t)content.n;
    struct log_reader reader = {replay_record, room_for_bundle, r};
    while (b.from) {
        const char *why = NULL;
        err_t err = log_scan(content, &s->header, b, &reader, extent, &why);
        s->end = extent->end;
        if (why == NULL)
            return err;
        b.from = log_find_record(content, &s->header, s->end, limit, &budget);
        note_stretch(l, s->number, s->end, b.from ? b.from : limit ? limit : END_UNKNOWN, why);
    }
    return OK;
}

/* --- Segments --------------------------------------------------------------------------------- */

static err_t read_segment(struct commitlog *l, const struct segment *s, struct buf *out,
                          struct fail *fail)
{
    char path[LOG_PATH_BYTES];
    commitlog_segment_path(l, s->number, path);
    struct disk_file *f;
    if (l->disk->ops->open(l->disk, path, false, &f) != OK)
        return commitlog_io_error(l, path, fail);
    out->n = 0;
    uint64_t n; /* no record and no mark is in the zeros that a preallocated segment ends with */
    err_t err = l->disk->ops->data_end(f, &n);
    if (err == OK) {
        uint8_t *p = buf_extend(out, (size_t)n);
        err = l->disk->ops->read(f, 0, p, (size_t)n, &out->n);
    }
    l->disk->ops->close(f);
    return err == OK ? OK : commitlog_io_error(l, path, fail);
}

/* Makes durable what was read behind the last mark of the newest segment. The process that wrote it
 * may have been killed before it synced that, or its sync failed: then the page cache still has the
 * bytes, calls them clean, and another sync would say OK without writing them. So they are written
 * again, from what was read, and synced: they are about to be shown to clients, and the next
 * segment's header will tell of them. A log that was finished has nothing but a mark there, which
 * is left out. Where there is no mark yet the header is written again, too, and the segment's name
 * may not be on the disk. */
static err_t rewrite_tail(struct commitlog *l, struct segment *s, struct bytes content,
                          const struct log_extent *extent, struct fail *fail)
{
    if (extent->mutation_end <= extent->synced && extent->synced > LOG_HEADER_BYTES) {
        s->end = extent->synced;
        return OK;
    }
    s->end = extent->mutation_end;
    char path[LOG_PATH_BYTES];
    commitlog_segment_path(l, s->number, path);
    struct disk_file *f;
    err_t err = l->disk->ops->open(l->disk, path, false, &f);
    if (err == OK) {
        uint64_t from = extent->synced - extent->synced % REWRITE_ALIGN;
        err = l->disk->ops->write(f, from, bytes_of(content.p + from, (size_t)(s->end - from)));
        if (err == OK)
            err = l->disk->ops->sync(f);
        l->disk->ops->close(f);
    }
    if (err == OK)
        err = l->disk->ops->sync_directory(l->disk, l->directory);
    return err == OK ? OK : commitlog_io_error(l, path, fail);
}

/* The segment before the newest one ends at s->end, and is synced up to there. If that is less than
 * it had, what the newest one holds is taken from it: it came later. */
static err_t close_before(struct commitlog *l, const struct segment *s, struct segment *newest,
                          bool whole, struct fail *fail)
{
    static const uint8_t nothing[LOG_HEADER_BYTES];
    char path[LOG_PATH_BYTES];
    commitlog_segment_path(l, newest->number, path);
    newest->header.previous_end = s->end;
    newest->header.is_early = false;
    struct disk_file *f;
    err_t err = l->disk->ops->open(l->disk, path, false, &f);
    if (err == OK) {
        if (!whole)
            err = l->disk->ops->write(f, LOG_HEADER_BYTES, bytes_of(nothing, sizeof nothing));
        if (err == OK && !whole)
            err = l->disk->ops->sync(f);
        if (err == OK)
            err = commitlog_write_header(l->disk, f, &newest->header);
        l->disk->ops->close(f);
    }
    return err == OK ? OK : commitlog_io_error(l, path, fail);
}

/* Notes what the segment's header, its size and the segment after it say of damage. next: NULL for
 * the newest one. */
static void check_ends(struct commitlog *l, const struct segment *s, const struct segment *next,
                       struct bytes content)
{
    if (s->bad_header && !next && s->end == LOG_HEADER_BYTES)
        note_stretch(l, s->number, 0, END_UNKNOWN, s->bad_header);
    if (next && next->number != s->number + 1)
        note_stretch(l, s->number + 1, 0, END_UNKNOWN, "it is missing");
    else if (next && next->bad_header) { /* which told where this one ends */
        note_damage(l, next->number, 0, next->bad_header);
        note_stretch(l, s->number, s->end, END_UNKNOWN, next->bad_header);
    } else if (!next && is_truncated(l, s, content))
        note_stretch(l, s->number, s->end, END_UNKNOWN, "it is truncated");
}

/* *is_end: what the following segment holds is not part of the log. */
static err_t replay_segment(struct replay *r, struct buf *content, bool *is_end, struct fail *fail)
{
    struct commitlog *l = r->log;
    struct segment *s = r->segment, *next = s + 1 < l->segments + l->segments_count ? s + 1 : NULL;
    bool follows = next && next->number == s->number + 1,
         is_open = follows && next->header.is_early;
    struct log_extent extent;
    TRY(read_segment(l, s, content, fail));
    if (s->bad_header)
        note_damage(l, s->number, 0, s->bad_header);
    TRY(scan_segment(r, buf_bytes(content), follows && !is_open ? next->header.previous_end : 0,
                     &extent));
    check_ends(l, s, next, buf_bytes(content));
    TRY(end_part(r, !next || is_open ? COMMITLOG_PART_WAIT : COMMITLOG_PART_SEGMENT));
    *is_end = is_open && extent.end != next->header.previous_end;
    if (l->damage.why)
        return OK;
    if (!next || is_open)
        TRY(rewrite_tail(l, s, buf_bytes(content), &extent, fail));
    return is_open ? close_before(l, s, next, !*is_end, fail) : OK;
}

static err_t corrupt(const struct commitlog *l, struct commitlog_damage d, struct fail *fail)
{
    return fail_set(fail, ERR_CORRUPT, "commit log in %s: segment %llu: %s (at byte %llu)",
                    l->directory, (unsigned long long)d.segment, d.why,
                    (unsigned long long)d.offset);
}

err_t commitlog_replay(struct commitlog *l,
                       err_t (*apply)(void *ctx, uint32_t shard, uint64_t seq,
                                      struct bytes mutation),
                       err_t (*part_end)(void *ctx, enum commitlog_part part), void *ctx,
                       struct fail *fail)
{
    ensure(!l->replayed);
    struct replay r = {.log = l, .apply = apply, .part_end = part_end, .ctx = ctx};
    r.last_seq = xcalloc(l->options.shards, sizeof *r.last_seq);
    struct buf contents[2] = {{0}};
    err_t err = OK;
    bool is_end = false;
    for (size_t i = 0; i < l->segments_count && err == OK && !is_end; i++) {
        r.segment = &l->segments[i];
        err = replay_segment(&r, &contents[i % 2], &is_end, fail);
    }
    if (l->checkpoint.number > (l->segments_count ? l->segments[l->segments_count - 1].number : 0))
        note_stretch(l, l->checkpoint.number, 0, END_UNKNOWN, "it is missing");
    if (err != OK)
        (void)!end_part(&r, COMMITLOG_PART_WAIT);
    if (r.why)
        corrupt(l, (struct commitlog_damage){r.why, r.segment->number, r.segment->end}, fail);
    if (err != OK && fail && !fail->message.p)
        fail_set(fail, err, "commit log in %s: replay stopped: %s", l->directory, err_name(err));
    if (err != OK)
        l->damage = (struct commitlog_damage){0};
    else if (l->damage.why)
        err = corrupt(l, l->damage, fail);
    buf_free(&contents[0]);
    buf_free(&contents[1]);
    free(r.laid);
    free(r.laid_before);
    free(r.last_seq);
    l->replayed = err == OK;
    return err;
}
