/* The commit log over disk.h. The bytes are log_record.h's, the contract is commitlog.h's.
 *
 *   commitlog-<number, 20 digits>.log   segments, numbers contiguous; only the newest is written
 *   commitlog-spare-<number>.log        segments no longer needed, kept to be written again
 *   commitlog-unsent-<number>.log       segments that only a continuous backup still needs
 *   commitlog-new.tmp                   a segment being made; not yet part of the log
 *   checkpoint                          how far the log has come (commitlog_checkpoint.c)
 *
 * A segment enters the log by rename after its header was synced, and mostly when all of the one
 * before it is synced: so only the newest segment can have a torn tail. Every open starts a new
 * segment, so what a crash left behind the end is never appended to; the new header's previous_end
 * says for ever where that end was. The newest segment is never removed, so numbers never come
 * back.
 *
 * Nobody is to wait when a segment is full. A file for the next one is made ready before
 * (commitlog_next.h), and enters the log while the one before is not synced yet (its header says
 * so). Until the next sync has closed that one, both are the tail: if the first has lost its end,
 * the second is lost too. */
#include "storage/log/commitlog_priv.h"

#include <stdio.h>
#include <stdlib.h>

enum { SPARES_MAX = 4, SEGMENT_BYTES_DEFAULT = 32 << 20 };
enum { WRITE_BYTES_MAX = 1 << 20 }; /* of several batches together */
enum { SYNCS_OF_SEGMENT = 8 };      /* in the background, at least */
enum { PART_TO_OVERLAP = 128 };     /* of a segment: see commitlog_sync_may_overlap() */
enum { PART_BEFORE_NEXT = 4 };      /* of a segment that is full: the next one is made ready */
/* Blocks that were only allocated become written ones with the first write to them, and every sync
 * of such writes would have to store that too. So a write that reaches them goes on with this many
 * zeros: the syncs after it store data alone. */
enum { FILL_BYTES = 128 << 10 };
/* Of a page that is written in part the system reads the rest first, from the disk where a segment
 * is written again that memory has forgotten. So the first write to a page goes on to its end. */
enum { PAGE_BYTES = DISK_BLOCK_BYTES };

static const char *disk_text(const struct commitlog *l)
{
    return strerror(l->disk->error);
}

static err_t final_error(struct commitlog *l, struct fail *fail, const char *what)
{
    l->failed = true;
    return fail_set(fail, ERR_IO, "commit log in %s: %s: %s", l->directory, what, disk_text(l));
}

static err_t no_space(const struct commitlog *l, struct fail *fail)
{
    return fail_set(fail, ERR_DISK_FULL, "commit log in %s: no space for a new segment: %s",
                    l->directory, disk_text(l));
}

err_t commitlog_io_error(const struct commitlog *l, const char *path, struct fail *fail)
{
    return fail_set(fail, ERR_IO, "%s: %s", path, disk_text(l));
}

void commitlog_segment_path(const struct commitlog *l, uint64_t number, char *out)
{
    snprintf(out, LOG_PATH_BYTES, "%s/commitlog-%020llu.log", l->directory,
             (unsigned long long)number);
}

static void spare_path(const struct commitlog *l, uint64_t number, char *out)
{
    snprintf(out, LOG_PATH_BYTES, "%s/commitlog-spare-%020llu.log", l->directory,
             (unsigned long long)number);
}

static void tmp_path(const struct commitlog *l, char *out)
{
    snprintf(out, LOG_PATH_BYTES, "%s/commitlog-new.tmp", l->directory);
}

static struct segment *segment_add(struct commitlog *l, uint64_t number)
{
    struct segment *p = xrealloc(l->segments, (l->segments_count + 1) * sizeof *p);
    l->segments = p;
    struct segment *s = &p[l->segments_count++];
    *s = (struct segment){.number = number, .end = LOG_HEADER_BYTES};
    s->last_seq = xcalloc(l->options.shards, sizeof *s->last_seq);
    s->apply_ns = xcalloc(l->options.shards, sizeof *s->apply_ns);
    return s;
}

static void segment_free(struct segment *s)
{
    free(s->last_seq);
    free(s->apply_ns);
}

static void spare_add(struct commitlog *l, uint64_t number)
{
    uint64_t *p = xrealloc(l->spares, (l->spares_count + 1) * sizeof *p);
    l->spares = p;
    p[l->spares_count++] = number;
}

/* "<prefix><20 digits>.log" */
static bool parse_name(const char *name, const char *prefix, uint64_t *number)
{
    size_t n = strlen(prefix);
    if (strncmp(name, prefix, n) != 0 || strlen(name) != n + 24 ||
        strcmp(name + n + 20, ".log") != 0)
        return false;
    uint64_t v = 0;
    for (size_t i = 0; i < 20; i++) {
        unsigned digit = (unsigned)(name[n + i] - '0');
        if (digit > 9 || v > (UINT64_MAX - digit) / 10)
            return false;
        v = v * 10 + digit;
    }
    *number = v;
    return true;
}

static void found_name(void *ctx, const char *name)
{
    struct commitlog *l = ctx;
    uint64_t number;
    if (parse_name(name, "commitlog-", &number))
        segment_add(l, number);
    else if (parse_name(name, "commitlog-spare-", &number))
        spare_add(l, number);
    else if (parse_name(name, "commitlog-unsent-", &number))
        commitlog_unsent_found(l, number);
    else if (strcmp(name, "commitlog-new.tmp") == 0)
        l->has_tmp = true;
    else if (strcmp(name, COMMITLOG_CHECKPOINT_NAME) == 0)
        l->has_checkpoint_file = true;
}

static int by_number(const void *a, const void *b)
{
    uint64_t x = ((const struct segment *)a)->number, y = ((const struct segment *)b)->number;
    return (x > y) - (x < y);
}

static err_t read_header(struct commitlog *l, struct segment *s, struct fail *fail)
{
    char path[LOG_PATH_BYTES];
    commitlog_segment_path(l, s->number, path);
    struct disk_file *f;
    if (l->disk->ops->open(l->disk, path, false, &f) != OK)
        return commitlog_io_error(l, path, fail);
    uint8_t header[LOG_HEADER_BYTES];
    size_t got = 0;
    err_t err = l->disk->ops->read(f, 0, header, sizeof header, &got);
    if (err == OK)
        err = l->disk->ops->size(f, &s->bytes);
    l->disk->ops->close(f);
    if (err != OK)
        return commitlog_io_error(l, path, fail);
    if (log_header_load(bytes_of(header, got), &s->header, &s->bad_header) == ERR_CONFIG)
        return fail_set(fail, ERR_CONFIG, "%s has a different format version", path);
    if (!s->bad_header && !uuid_equal(&s->header.directory_id, &l->options.directory_id))
        return fail_set(fail, ERR_CORRUPT,
                        "%s belongs to another data directory: mount this node's own commit log",
                        path);
    if (!s->bad_header && s->header.number != s->number)
        s->bad_header = "the number in its header differs from its file name";
    if (s->bad_header)
        s->header = (struct log_segment_header){.directory_id = l->options.directory_id,
                                                .number = s->number};
    return OK;
}

/* On a nearly full disk, turns the space of a file that was just removed into an empty spare. With
 * a single file the log would depend on the reserve, and the node would refuse writes at every half
 * segment. The old file is not reused: it may hold records whose rename a power loss has undone. */
static void keep_blocks(struct commitlog *l)
{
    const struct disk_ops *ops = l->disk->ops;
    char path[LOG_PATH_BYTES];
    struct disk_file *f;
    uint64_t free_bytes;
    spare_path(l, 0, path);
    if (l->spares_count || ops->free_bytes(l->disk, l->directory, &free_bytes) != OK ||
        free_bytes >= 4 * (uint64_t)l->options.segment_bytes ||
        ops->open(l->disk, path, true, &f) != OK)
        return;
    if (ops->preallocate(f, l->options.segment_bytes) == OK)
        spare_add(l, 0);
    else
        (void)!ops->unlink(l->disk, path);
    ops->close(f);
}

static err_t open_existing(struct commitlog *l, struct fail *fail)
{
    if (l->disk->ops->make_directory(l->disk, l->directory) != OK ||
        l->disk->ops->list(l->disk, l->directory, found_name, l) != OK)
        return fail_set(fail, ERR_IO, "commit log in %s: %s", l->directory, disk_text(l));
    if (l->has_tmp) {
        char path[LOG_PATH_BYTES];
        tmp_path(l, path);
        if (l->disk->ops->unlink(l->disk, path) != OK)
            return commitlog_io_error(l, path, fail);
        keep_blocks(l);
    }
    if (l->segments_count)
        qsort(l->segments, l->segments_count, sizeof *l->segments, by_number);
    for (size_t i = 0; i < l->segments_count; i++)
        TRY(read_header(l, &l->segments[i], fail));
    return commitlog_checkpoint_read(l, fail);
}

err_t commitlog_open(struct disk *disk, const struct commitlog_options *o, struct commitlog **out,
                     struct fail *fail)
{
    size_t n = strlen(o->directory);
    if (n >= LOG_DIRECTORY_BYTES)
        return fail_set(fail, ERR_IO, "%s: the path is too long", o->directory);
    ensure(o->shards >= 1 && o->shards <= 65536);
    struct commitlog *l = xcalloc(1, sizeof *l);
    l->disk = disk;
    l->options = *o;
    l->unsent_from = o->keeps_unsent ? 0 : UINT64_MAX;
    if (l->options.segment_bytes == 0)
        l->options.segment_bytes = SEGMENT_BYTES_DEFAULT;
    if (l->options.segment_bytes < 2 * LOG_HEADER_BYTES)
        l->options.segment_bytes = 2 * LOG_HEADER_BYTES;
    if (l->options.replay_threads == 0)
        l->options.replay_threads = 1;
    memcpy(l->directory, o->directory, n + 1);
    l->checkpoint.shards = xcalloc(o->shards, sizeof *l->checkpoint.shards);
    l->checkpoint.shards_count = o->shards;
    l->may_have_more = xcalloc(o->shards, sizeof *l->may_have_more);
    err_t err = open_existing(l, fail);
    if (err != OK) {
        commitlog_close(l);
        return err;
    }
    *out = l;
    return OK;
}

void commitlog_close(struct commitlog *l)
{
    if (!l)
        return;
    if (l->current)
        l->disk->ops->close(l->current);
    if (l->closing)
        l->disk->ops->close(l->closing);
    if (l->next.file)
        l->disk->ops->close(l->next.file);
    for (size_t i = 0; i < l->segments_count; i++)
        segment_free(&l->segments[i]);
    free(l->segments);
    free(l->spares);
    free(l->unsent);
    free(l->checkpoint.shards);
    free(l->may_have_more);
    buf_free(&l->checkpoint_bytes);
    buf_free(&l->write);
    free(l);
}

/* A file for a segment of at least `bytes`, under a name that is not part of the log; sets bytes
 * and filled of s. */
static err_t new_file(struct commitlog *l, uint64_t bytes, struct disk_file **out,
                      struct segment *s, char *path)
{
    const struct disk_ops *ops = l->disk->ops;
    while (l->spares_count > 0 && bytes <= l->options.segment_bytes) {
        spare_path(l, l->spares[--l->spares_count], path);
        if (ops->open(l->disk, path, false, out) != OK)
            continue;
        if (ops->size(*out, &s->bytes) == OK && s->bytes == l->options.segment_bytes) {
            s->filled = s->bytes;
            return OK;
        }
        ops->close(*out);
        (void)!ops->unlink(l->disk, path);
    }
    tmp_path(l, path);
    TRY(ops->open(l->disk, path, true, out));
    s->bytes = bytes;
    s->filled = 0;
    err_t err = ops->preallocate(*out, s->bytes);
    if (err != OK) {
        ops->close(*out);
        (void)!ops->unlink(l->disk, path);
    }
    return err;
}

/* The file is now a segment of the log, and the current one. */
static err_t enter(struct commitlog *l, struct commitlog_next *x,
                   const struct log_segment_header *h, struct fail *fail)
{
    char to[LOG_PATH_BYTES];
    commitlog_segment_path(l, h->number, to);
    if (l->disk->ops->rename(l->disk, x->path, to) != OK) {
        l->disk->ops->close(x->file);
        x->file = NULL;
        return final_error(l, fail, "a new segment");
    }
    l->current = x->file;
    x->file = NULL;
    l->synced_end = l->marked_end = LOG_HEADER_BYTES;
    struct segment *s = segment_add(l, h->number);
    s->header = *h;
    s->bytes = x->bytes;
    s->filled = x->filled;
    commitlog_time_sum(l, NULL);
    l->checkpoint_is_due = true;
    return OK;
}

/* Writes a checkpoint if one is due, unless that has to wait for a sync. */
static void checkpoint_if_synced(struct commitlog *l)
{
    if (!l->checkpoint_is_due || !l->current || l->closing || l->sync.file ||
        l->segments[l->segments_count - 1].end != l->synced_end)
        return;
    commitlog_checkpoint_prepare(l, false);
    commitlog_checkpoint_write(l);
}

/* Also above the numbers of segments that are missing: a spare may still hold their records. */
static uint64_t next_number(const struct commitlog *l)
{
    uint64_t last = l->segments_count ? l->segments[l->segments_count - 1].number : 0;
    if (l->checkpoint.number > last)
        last = l->checkpoint.number;
    for (size_t i = 0; i < l->spares_count; i++)
        if (l->spares[i] > last)
            last = l->spares[i];
    return last + 1;
}

/* Makes the next segment, of at least this size, the current one. ERR_DISK_FULL leaves all as
 * it was. */
static err_t next_segment_of(struct commitlog *l, uint64_t bytes, struct fail *fail)
{
    const struct disk_ops *ops = l->disk->ops;
    if (l->current)
        TRY(commitlog_sync(l, fail));
    commitlog_next_discard(&l->next); /* it was too small */
    const struct segment *last = l->segments_count ? &l->segments[l->segments_count - 1] : NULL;
    struct log_segment_header h = {.directory_id = l->options.directory_id,
                                   .number = next_number(l),
                                   .previous_end = last ? last->end : 0};
    struct commitlog_next x = {.disk = l->disk};
    struct segment made;
    err_t err = new_file(l, bytes, &x.file, &made, x.path);
    if (err == OK) {
        if (l->options.is_direct)
            disk_direct_begin(x.file, made.bytes);
        err = commitlog_write_header(l->disk, x.file, &h);
        if (err != OK)
            commitlog_next_discard(&x);
    }
    if (err == ERR_DISK_FULL)
        return no_space(l, fail);
    if (err != OK)
        return final_error(l, fail, "a new segment");
    struct disk_file *before = l->current;
    x.bytes = made.bytes;
    x.filled = made.filled;
    TRY(enter(l, &x, &h, fail));
    if (before)
        ops->close(before);
    if (ops->sync_directory(l->disk, l->directory) != OK)
        return final_error(l, fail, "a new segment");
    checkpoint_if_synced(l);
    return OK;
}

/* It has the usual size, unless content_bytes need more. */
static err_t next_segment(struct commitlog *l, size_t content_bytes, struct fail *fail)
{
    uint64_t needed = LOG_HEADER_BYTES + content_bytes, usual = l->options.segment_bytes;
    return next_segment_of(l, needed > usual ? needed : usual, fail);
}

/* True while another thread works at the file. If it has not begun it will not, and the spare that
 * it was to open is one again. */
static bool next_is_busy(struct commitlog *l)
{
    enum next_state asked = NEXT_ASKED;
    if (!__atomic_compare_exchange_n(&l->next.state, &asked, NEXT_IDLE, false, __ATOMIC_ACQ_REL,
                                     __ATOMIC_ACQUIRE))
        return asked == NEXT_RUNS;
    if (!l->next.file && !l->next.is_new)
        spare_add(l, l->next.spare);
    return false;
}

/* Goes on in the file that is ready, without a sync. False if there is none, or the segment before
 * is still being closed. */
static bool can_go_on(const struct commitlog *l, size_t content_bytes)
{
    return l->next.file && !l->closing && l->next.bytes >= LOG_HEADER_BYTES + content_bytes;
}

/* ERR_DISK_FULL leaves all as it was. */
static err_t go_on(struct commitlog *l, struct fail *fail)
{
    struct log_segment_header h = {.directory_id = l->options.directory_id,
                                   .number = l->segments[l->segments_count - 1].number + 1,
                                   .previous_end = l->segments[l->segments_count - 1].end,
                                   .is_early = true};
    struct disk_file *before = l->current;
    uint8_t header[LOG_HEADER_BYTES];
    log_header_store(header, &h);
    err_t err = disk_write(l->next.file, 0, bytes_of(header, sizeof header));
    if (err == ERR_DISK_FULL)
        return no_space(l, fail);
    if (err != OK)
        return final_error(l, fail, "a new segment");
    TRY(enter(l, &l->next, &h, fail));
    l->closing = before;
    return OK;
}

/* ERR_BUSY and ERR_DISK_FULL leave the current segment as it is. */
static err_t switch_segment(struct commitlog *l, size_t content_bytes, struct fail *fail)
{
    if (next_is_busy(l))
        return ERR_BUSY;
    if (can_go_on(l, content_bytes))
        return go_on(l, fail);
    return l->sync.file ? ERR_BUSY : next_segment(l, content_bytes, fail);
}

/* A flush waits for two batches at most: the one that was refused, and what came meanwhile. */
err_t commitlog_add_short_segment(struct commitlog *l, size_t batch_bytes, struct fail *fail)
{
    uint64_t bytes = LOG_HEADER_BYTES + LOG_MARK_BYTES + batch_bytes;
    size_t count = 0;
    for (size_t i = 0; i < l->segments_count; i++)
        count += l->segments[i].bytes < l->options.segment_bytes;
    if (count >= 2 * (size_t)l->options.shards)
        return no_space(l, fail);
    if (l->sync.file || next_is_busy(l))
        return ERR_BUSY;
    return next_segment_of(l, bytes + -bytes % PAGE_BYTES, fail);
}

/* How many of the batches go into the log with the next write: as many as the segment has room for,
 * up to WRITE_BYTES_MAX unless one is larger. 0: the first needs another segment. */
static size_t count_of_write(const struct segment *s, const struct commitlog_batch *batches,
                             size_t count)
{
    size_t n = 0, bytes = LOG_MARK_BYTES;
    while (n < count && s->bytes - s->end >= bytes + batches[n].bytes.n &&
           (n == 0 || bytes + batches[n].bytes.n <= WRITE_BYTES_MAX))
        bytes += batches[n++].bytes.n;
    return n;
}

/* Zeros behind what is written at the segment's end. */
static void fill(const struct segment *s, struct buf *write)
{
    uint64_t end = s->end + write->n, room = s->bytes - end;
    bool enters_page = (end - 1) / PAGE_BYTES != (s->end - 1) / PAGE_BYTES;
    uint64_t n = end > s->filled ? FILL_BYTES : enters_page ? -end % PAGE_BYTES : 0;
    n = n < room ? n : room;
    memset(buf_extend(write, (size_t)n), 0, (size_t)n);
}

static err_t write_batches(struct commitlog *l, const struct commitlog_batch *batches, size_t count,
                           struct fail *fail)
{
    struct segment *s = &l->segments[l->segments_count - 1];
    l->write.n = 0;
    uint64_t synced = l->synced_end;
    if (synced > l->marked_end)
        log_mark_put(&l->write, synced);
    for (size_t i = 0; i < count; i++) {
        ensure(batches[i].shard < l->options.shards);
        buf_put_bytes(&l->write, batches[i].bytes);
    }
    ensure(log_batch_seal(l->write.p, l->write.n, &s->header, s->end));
    uint64_t end = s->end + l->write.n;
    fill(s, &l->write);
    err_t err = disk_write(l->current, s->end, buf_bytes(&l->write));
    if (err == ERR_DISK_FULL)
        return fail_set(fail, ERR_DISK_FULL, "commit log in %s: %s", l->directory, disk_text(l));
    if (err != OK)
        return final_error(l, fail, "a write");
    l->marked_end = synced;
    if (end > s->filled)
        s->filled = s->end + l->write.n;
    s->end = end;
    for (const struct commitlog_batch *b = batches; b < batches + count; b++) {
        s->last_seq[b->shard] = l->checkpoint.shards[b->shard].seq = b->last_seq;
        commitlog_time_add(s, b->shard, b->cost);
    }
    return OK;
}

err_t commitlog_append_all(struct commitlog *l, const struct commitlog_batch *batches, size_t count,
                           size_t *appended, struct fail *fail)
{
    *appended = 0;
    ensure(l->replayed);
    if (l->failed)
        return fail_set(fail, ERR_IO, "commit log in %s: stopped after an error", l->directory);
    while (*appended < count) {
        const struct commitlog_batch *next = batches + *appended;
        size_t n = 0;
        if (l->current)
            n = count_of_write(&l->segments[l->segments_count - 1], next, count - *appended);
        if (n == 0 || (!l->is_cramped && commitlog_time_ends_segment(l))) {
            err_t err = switch_segment(l, LOG_MARK_BYTES + next->bytes.n, fail);
            if (err == OK)
                continue;
            /* No write waits or fails while the present segment has room for it. */
            if (n == 0 || (err != ERR_BUSY && err != ERR_DISK_FULL))
                return err;
        }
        TRY(write_batches(l, next, n, fail));
        *appended += n;
    }
    return OK;
}

/* --- Syncs ------------------------------------------------------------------------------------ */

/* What there is to be synced. False: nothing. */
static bool describe_sync(const struct commitlog *l, struct commitlog_sync *out)
{
    if (!l->current)
        return false;
    const struct segment *s = &l->segments[l->segments_count - 1];
    *out = (struct commitlog_sync){.disk = l->disk,
                                   .directory = l->directory,
                                   .file = l->current,
                                   .closing = l->closing,
                                   .header = s->header,
                                   .end = s->end};
    out->header.is_early = false;
    return l->closing || s->end != l->synced_end;
}

static err_t sync_files(const struct commitlog_sync *s)
{
    const struct disk_ops *ops = s->disk->ops;
    if (!s->closing)
        return ops->sync(s->file);
    TRY(ops->sync(s->closing));
    TRY(commitlog_write_header(s->disk, s->file, &s->header)); /* which syncs the rest, too */
    return ops->sync_directory(s->disk, s->directory);
}

static err_t take_sync(struct commitlog *l, const struct commitlog_sync *s, struct fail *fail)
{
    struct segment *newest = &l->segments[l->segments_count - 1];
    if (s->err != OK)
        return final_error(l, fail, "fdatasync");
    if (s->closing) {
        l->disk->ops->close(l->closing);
        l->closing = NULL;
        newest->header = s->header;
    }
    /* Meanwhile the log may have gone on in another segment. */
    if (s->file == l->current)
        l->synced_end = s->end;
    commitlog_checkpoint_write(l);
    checkpoint_if_synced(l);
    return OK;
}

err_t commitlog_sync(struct commitlog *l, struct fail *fail)
{
    ensure(l->sync.file == NULL);
    if (l->failed)
        return fail_set(fail, ERR_IO, "commit log in %s: stopped after an error", l->directory);
    if (l->closing) {
        struct commitlog_sync s;
        describe_sync(l, &s);
        s.err = sync_files(&s);
        return take_sync(l, &s, fail);
    }
    if (!l->current)
        return OK;
    const struct segment *newest = &l->segments[l->segments_count - 1];
    if (newest->end == l->synced_end)
        return OK;
    if (l->disk->ops->sync(l->current) != OK)
        return final_error(l, fail, "fdatasync");
    l->synced_end = newest->end;
    checkpoint_if_synced(l);
    return OK;
}

struct commitlog_sync *commitlog_sync_begin(struct commitlog *l)
{
    ensure(l->sync.file == NULL);
    if (l->failed || !describe_sync(l, &l->sync)) {
        l->sync.file = NULL;
        return NULL;
    }
    if (l->checkpoint_is_due)
        commitlog_checkpoint_prepare(l, false);
    return &l->sync;
}

void commitlog_sync_run(struct commitlog_sync *s)
{
    s->err = sync_files(s);
    s->done = true;
}

err_t commitlog_sync_end(struct commitlog *l, struct fail *fail)
{
    struct commitlog_sync s = l->sync;
    l->sync.file = NULL;
    if (s.file && s.done)
        return take_sync(l, &s, fail);
    l->checkpoint_is_due |= l->checkpoint_bytes.n != 0;
    l->checkpoint_bytes.n = 0;
    return OK;
}

static uint64_t unsynced_bytes(const struct commitlog *l)
{
    return l->current ? l->segments[l->segments_count - 1].end - l->synced_end : 0;
}

bool commitlog_wants_sync(const struct commitlog *l)
{
    return l->closing || unsynced_bytes(l) > l->options.segment_bytes / SYNCS_OF_SEGMENT;
}

bool commitlog_sync_may_overlap(const struct commitlog *l)
{
    return !l->closing && !l->next_lent &&
           unsynced_bytes(l) > l->options.segment_bytes / PART_TO_OVERLAP;
}

/* --- The next segment ------------------------------------------------------------------------- */

struct commitlog_next *commitlog_next_begin(struct commitlog *l)
{
    if (l->failed || l->next_lent || !l->current)
        return NULL;
    const struct segment *newest = &l->segments[l->segments_count - 1];
    struct commitlog_next *n = &l->next;
    if (n->file ? n->filled == n->bytes || l->options.syncs_seldom
                : newest->end <= l->options.segment_bytes / PART_BEFORE_NEXT ||
                      l->next_failed == newest->number + 1)
        return NULL;
    l->next_lent = true;
    __atomic_store_n(&n->state, NEXT_ASKED, __ATOMIC_RELEASE);
    if (n->file)
        return n;
    n->disk = l->disk;
    n->bytes = l->options.segment_bytes;
    n->is_direct = l->options.is_direct;
    n->header = (struct log_segment_header){
        .directory_id = l->options.directory_id, .number = newest->number + 1, .is_early = true};
    n->is_new = l->spares_count == 0;
    if (n->is_new) {
        tmp_path(l, n->path);
    } else {
        n->spare = l->spares[--l->spares_count];
        spare_path(l, n->spare, n->path);
    }
    return n;
}

void commitlog_next_end(struct commitlog *l)
{
    l->next_lent = false;
    __atomic_store_n(&l->next.state, NEXT_IDLE, __ATOMIC_RELEASE);
    if (!l->next.file && l->next.is_new)
        l->next_failed = l->next.header.number;
}

err_t commitlog_mark(struct commitlog *l, struct fail *fail)
{
    struct segment *s = l->current ? &l->segments[l->segments_count - 1] : NULL;
    if (s == NULL || l->synced_end == l->marked_end || s->bytes - s->end < LOG_MARK_BYTES)
        return OK;
    err_t err = write_batches(l, NULL, 0, fail);
    return err == ERR_DISK_FULL ? OK : err;
}

err_t commitlog_finish(struct commitlog *l, struct fail *fail)
{
    /* One that was under way when the threads ended. */
    TRY(commitlog_sync_end(l, fail));
    TRY(commitlog_sync(l, fail));
    if (!l->current)
        return OK;
    commitlog_checkpoint_prepare(l, true);
    commitlog_checkpoint_write(l);
    return commitlog_mark(l, fail);
}

static bool segment_flushed(const struct commitlog *l, const struct segment *s,
                            const uint64_t *flushed_seq)
{
    for (uint32_t i = 0; i < l->options.shards; i++)
        if (s->last_seq[i] > flushed_seq[i])
            return false;
    return true;
}

static bool can_drop_oldest(const struct commitlog *l, const uint64_t *flushed_seq)
{
    return l->segments_count > 1 + (l->closing != NULL) &&
           segment_flushed(l, &l->segments[0], flushed_seq);
}

static err_t drop_oldest(struct commitlog *l, struct fail *fail)
{
    struct segment *s = &l->segments[0];
    char path[LOG_PATH_BYTES], spare[LOG_PATH_BYTES];
    commitlog_segment_path(l, s->number, path);
    bool is_unsent = commitlog_is_unsent(l, s);
    bool keep = !is_unsent && l->spares_count < SPARES_MAX &&
                s->bytes == l->options.segment_bytes && s->number >= l->rotated;
    err_t err;
    if (is_unsent) {
        err = commitlog_unsent_add(l, s);
    } else if (keep) {
        spare_path(l, s->number, spare);
        err = l->disk->ops->rename(l->disk, path, spare);
    } else {
        err = l->disk->ops->unlink(l->disk, path);
    }
    /* One by one: were two removals reordered by a power loss, the log would have a hole. */
    if (err != OK || l->disk->ops->sync_directory(l->disk, l->directory) != OK)
        return final_error(l, fail, "removing a segment");
    if (keep)
        spare_add(l, s->number);
    segment_free(s);
    l->segments_count--;
    memmove(s, s + 1, l->segments_count * sizeof *s);
    return OK;
}

err_t commitlog_trim(struct commitlog *l, const uint64_t *flushed_seq, struct fail *fail)
{
    ensure(l->replayed);
    if (l->failed)
        return fail_set(fail, ERR_IO, "commit log in %s: stopped after an error", l->directory);
    while (can_drop_oldest(l, flushed_seq)) {
        TRY(drop_oldest(l, fail));
        if (l->segments[0].number == l->rotated && !l->next_lent && !l->next.file)
            keep_blocks(l); /* the rotation has left no file to go on in */
    }
    commitlog_time_sum(l, flushed_seq);
    commitlog_checkpoint_note(l, flushed_seq);
    checkpoint_if_synced(l);
    return OK;
}

/* The newest segment goes last, so that a crash leaves no log that seems to be missing. */
err_t commitlog_restart(struct commitlog *l, const uint64_t *flushed_seq, struct fail *fail)
{
    ensure(!l->current);
    commitlog_checkpoint_note(l, flushed_seq);
    for (size_t i = 0; i < l->segments_count; i++)
        l->segments[i].bytes = 0; /* none is kept as a spare: the disk may be bad there */
    while (l->segments_count > 1)
        TRY(drop_oldest(l, fail));
    TRY(next_segment(l, 0, fail));
    if (l->segments_count > 1)
        TRY(drop_oldest(l, fail));
    commitlog_time_sum(l, flushed_seq);
    l->damage = (struct commitlog_damage){0};
    l->replayed = true;
    return OK;
}

err_t commitlog_rotate(struct commitlog *l, uint64_t *number, struct fail *fail)
{
    char path[LOG_PATH_BYTES];
    ensure(l->replayed);
    if (l->failed)
        return fail_set(fail, ERR_IO, "commit log in %s: stopped after an error", l->directory);
    if (l->sync.file || next_is_busy(l))
        return ERR_BUSY;
    while (l->spares_count > 0) {
        spare_path(l, l->spares[--l->spares_count], path);
        err_t err = l->disk->ops->unlink(l->disk, path);
        if (err != OK && err != ERR_NOT_FOUND)
            return final_error(l, fail, "removing a spare segment");
    }
    TRY(next_segment(l, 0, fail)); /* which also removes the file that was made ready */
    *number = l->rotated = l->segments[l->segments_count - 1].number;
    return OK;
}

bool commitlog_has_before(const struct commitlog *l, uint64_t number)
{
    return l->segments_count > 0 && l->segments[0].number < number;
}

uint64_t commitlog_room(const struct commitlog *l)
{
    const struct segment *s = l->current ? &l->segments[l->segments_count - 1] : NULL;
    size_t files = l->spares_count + (l->next_lent || l->next.file);
    return (s ? s->bytes - s->end : 0) + files * l->options.segment_bytes;
}

void commitlog_drop_spares(struct commitlog *l)
{
    char path[LOG_PATH_BYTES];
    bool has_next = !l->next_lent && l->next.file; /* what is under way may fail */
    commitlog_unsent_shrink(l, 0);
    while (l->spares_count + has_next > 1) {
        spare_path(l, l->spares[--l->spares_count], path);
        (void)!l->disk->ops->unlink(l->disk, path);
    }
}

void commitlog_set_cramped(struct commitlog *l, bool is_cramped)
{
    l->is_cramped = is_cramped;
}

bool commitlog_is_one_flushed_segment(const struct commitlog *l, const uint64_t *flushed_seq)
{
    return l->segments_count == 1 && l->segments[0].bytes >= l->options.segment_bytes &&
           segment_flushed(l, &l->segments[0], flushed_seq);
}

static bool exceeds_limits(const struct commitlog *l, size_t bytes, int64_t replay_us)
{
    return bytes > l->options.total_bytes_max ||
           (l->options.replay_us_max && replay_us > l->options.replay_us_max);
}

bool commitlog_wants_trim(const struct commitlog *l, const uint64_t *flushed_seq)
{
    return can_drop_oldest(l, flushed_seq) &&
           (l->is_cramped || exceeds_limits(l, commitlog_bytes(l), commitlog_replay_us(l)));
}

int commitlog_pressure(const struct commitlog *l, const uint64_t *flushed_seq)
{
    if (l->segments_count < 2)
        return -1;
    size_t bytes = commitlog_bytes(l);
    int64_t replay_us = commitlog_replay_us(l);
    for (const struct segment *s = l->segments; s < l->segments + l->segments_count - 1; s++) {
        if (!exceeds_limits(l, bytes, replay_us) && !(l->is_cramped && s == l->segments))
            break;
        for (uint32_t i = 0; i < l->options.shards; i++)
            if (s->last_seq[i] > flushed_seq[i])
                return (int)i;
        bytes -= s->bytes;
        replay_us -= (int64_t)(commitlog_segment_ns(l, s) / 1000);
    }
    return -1;
}

size_t commitlog_segments(const struct commitlog *l)
{
    return l->segments_count;
}

size_t commitlog_bytes(const struct commitlog *l)
{
    size_t n = 0;
    for (size_t i = 0; i < l->segments_count; i++)
        n += (size_t)l->segments[i].bytes;
    return n;
}
