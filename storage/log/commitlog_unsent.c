/* The segments that a continuous backup has yet to send, and reading them. See commitlog.h.
 *
 * A file that is reused while it is read shows no record of another segment, because each checksum
 * covers the number of its segment. */
#include "storage/log/commitlog_priv.h"

#include <stdio.h>
#include <stdlib.h>

static void path_of(const char *directory, bool is_unsent, uint64_t number, char *out)
{
    snprintf(out, LOG_PATH_BYTES, "%.*s/commitlog-%s%020llu.log", LOG_DIRECTORY_BYTES, directory,
             is_unsent ? "unsent-" : "", (unsigned long long)number);
}

/* --- Keeping ---------------------------------------------------------------------------------- */

static void note(struct commitlog *l, struct unsent_segment s)
{
    size_t at = l->unsent_count++;
    l->unsent = xrealloc(l->unsent, l->unsent_count * sizeof *l->unsent);
    for (; at && l->unsent[at - 1].number > s.number; at--)
        l->unsent[at] = l->unsent[at - 1];
    l->unsent[at] = s;
}

void commitlog_unsent_found(struct commitlog *l, uint64_t number)
{
    note(l, (struct unsent_segment){number, l->options.segment_bytes});
}

uint64_t commitlog_unsent_bytes(const struct commitlog *l)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < l->unsent_count; i++)
        bytes += l->unsent[i].bytes;
    return bytes;
}

/* A file that cannot be deleted is found again at the next start. */
static void delete_oldest(struct commitlog *l)
{
    char path[LOG_PATH_BYTES];
    path_of(l->directory, true, l->unsent[0].number, path);
    (void)!l->disk->ops->unlink(l->disk, path);
    memmove(l->unsent, l->unsent + 1, --l->unsent_count * sizeof *l->unsent);
}

void commitlog_unsent_shrink(struct commitlog *l, uint64_t bytes_max)
{
    for (uint64_t bytes = commitlog_unsent_bytes(l); l->unsent_count && bytes > bytes_max;) {
        bytes -= l->unsent[0].bytes;
        delete_oldest(l);
    }
}

static void keep_within_limits(struct commitlog *l)
{
    uint64_t bytes_max = l->options.unsent_bytes_max, free_bytes;
    if (l->unsent_count && l->disk->ops->free_bytes(l->disk, l->directory, &free_bytes) == OK) {
        uint64_t half = free_bytes / 2 + commitlog_unsent_bytes(l) / 2;
        bytes_max = half < bytes_max ? half : bytes_max;
    }
    commitlog_unsent_shrink(l, bytes_max);
}

/* A cramped log needs the file for its next segment. */
bool commitlog_is_unsent(const struct commitlog *l, const struct segment *s)
{
    return s->number >= l->unsent_from && !l->is_cramped;
}

err_t commitlog_unsent_add(struct commitlog *l, const struct segment *s)
{
    char from[LOG_PATH_BYTES], to[LOG_PATH_BYTES];
    path_of(l->directory, false, s->number, from);
    path_of(l->directory, true, s->number, to);
    TRY(l->disk->ops->rename(l->disk, from, to));
    note(l, (struct unsent_segment){s->number, s->bytes ? s->bytes : l->options.segment_bytes});
    keep_within_limits(l);
    return OK;
}

void commitlog_keep_unsent(struct commitlog *l, uint64_t from)
{
    l->unsent_from = from;
    while (l->unsent_count && l->unsent[0].number < from)
        delete_oldest(l);
    keep_within_limits(l);
}

bool commitlog_synced_end(const struct commitlog *l, struct commitlog_position *out)
{
    const struct segment *s = l->segments_count ? &l->segments[l->segments_count - 1] : NULL;
    uint64_t offset = s == NULL ? 0 : l->current ? l->synced_end : s->end;
    *out = (struct commitlog_position){s ? s->number : 0,
                                       offset > LOG_HEADER_BYTES ? offset : LOG_HEADER_BYTES};
    return l->closing == NULL;
}

/* --- Reading ---------------------------------------------------------------------------------- */

struct segment_file {
    struct disk_file *file;
    struct log_segment_header header;
    char path[LOG_PATH_BYTES];
};

/* A segment is renamed only once, so this order of attempts finds it. */
static err_t open_segment(const struct commitlog_reading *r, uint64_t number,
                          struct segment_file *out, struct fail *fail)
{
    uint8_t header[LOG_HEADER_BYTES];
    size_t got = 0;
    const char *why = "it has the header of another segment";
    err_t err = ERR_NOT_FOUND;
    for (int is_unsent = 0; is_unsent < 2 && err == ERR_NOT_FOUND; is_unsent++) {
        path_of(r->directory, is_unsent, number, out->path);
        err = r->disk->ops->open(r->disk, out->path, false, &out->file);
    }
    if (err == ERR_NOT_FOUND)
        return fail_set(fail, err, "segment %llu of the commit log was deleted before it was sent",
                        (unsigned long long)number);
    if (err != OK)
        return fail_set(fail, ERR_IO, "%s: %s", out->path, strerror(r->disk->error));
    if (r->disk->ops->read(out->file, 0, header, sizeof header, &got) != OK)
        err = fail_set(fail, ERR_IO, "%s: %s", out->path, strerror(r->disk->error));
    else if (log_header_load(bytes_of(header, got), &out->header, &why) != OK ||
             out->header.number != number)
        err = fail_set(fail, ERR_CORRUPT, "%s is damaged: %s", out->path, why);
    if (err != OK)
        r->disk->ops->close(out->file);
    return err;
}

struct scan {
    const struct commitlog_reading *reading;
    struct log_extent extent;
    uint64_t record_at; /* the record that the last mutation was in */
    size_t bytes;
    struct buf window, bundle;
    const char *why;
};

static err_t take_mutation(void *ctx, uint32_t shard, uint64_t seq, struct bytes mutation)
{
    struct scan *s = ctx;
    (void)shard;
    (void)seq;
    if (s->bytes >= s->reading->bytes_max && s->extent.end != s->record_at)
        return ERR_FULL;
    s->record_at = s->extent.end;
    s->bytes += mutation.n;
    s->reading->take(s->reading->ctx, mutation);
    return OK;
}

static err_t make_room(void *ctx, size_t n, uint8_t **out)
{
    struct scan *s = ctx;
    s->bundle.n = 0;
    *out = buf_extend(&s->bundle, n);
    return OK;
}

/* Scans the bytes from r->at up to `until`, which may lie within a record. Returns ERR_CORRUPT if
 * they do not begin with a whole one. */
static err_t scan_window(struct commitlog_reading *r, const struct segment_file *f, uint64_t until,
                         struct scan *s)
{
    uint64_t from = r->at.offset;
    size_t got = 0;
    s->window.n = 0;
    if (r->disk->ops->read(f->file, from, buf_extend(&s->window, until - from), until - from,
                           &got) != OK)
        return ERR_IO;
    err_t err = log_scan(bytes_of(s->window.p, got), &f->header,
                         (struct log_bounds){.from = from, .limit = until, .origin = from},
                         &(struct log_reader){take_mutation, make_room, s}, &s->extent, &s->why);
    r->at.offset = s->extent.end;
    return err == OK || r->at.offset > from ? OK : ERR_CORRUPT;
}

/* A small window stays in the processor's cache. It grows for a large record. An error behind some
 * records is left to the next call. */
static err_t scan_segment(struct commitlog_reading *r, const struct segment_file *f, uint64_t end,
                          struct fail *fail)
{
    struct scan s = {.reading = r, .why = ""};
    uint64_t from = r->at.offset, window = 256 * 1024;
    err_t err = OK;
    while (err == OK && r->at.offset < end && s.bytes < r->bytes_max) {
        uint64_t until = end - r->at.offset > window ? r->at.offset + window : end;
        err = scan_window(r, f, until, &s);
        if (err == ERR_CORRUPT && until < end) {
            window *= 2;
            err = OK;
        }
    }
    buf_free(&s.window);
    buf_free(&s.bundle);
    if (err == OK || r->at.offset > from)
        return OK;
    return err == ERR_IO ? fail_set(fail, err, "%s: %s", f->path, strerror(r->disk->error))
                         : fail_set(fail, err, "%s is damaged: %s", f->path, s.why);
}

static err_t read_segment(struct commitlog_reading *r, uint64_t end, struct fail *fail)
{
    struct segment_file f;
    uint64_t size = 0;
    TRY(open_segment(r, r->at.segment, &f, fail));
    err_t err = r->disk->ops->size(f.file, &size) != OK
                    ? fail_set(fail, ERR_IO, "%s: %s", f.path, strerror(r->disk->error))
                : size < end ? fail_set(fail, ERR_CORRUPT, "%s is truncated", f.path)
                             : scan_segment(r, &f, end, fail);
    r->disk->ops->close(f.file);
    return err;
}

err_t commitlog_read(struct commitlog_reading *r, struct fail *fail)
{
    uint64_t end = r->end.offset;
    /* A restart leaves out a mark that no record follows. Any mutation is longer than a mark. */
    if (r->at.segment == r->end.segment && r->at.offset == end + LOG_MARK_BYTES)
        r->at.offset = end;
    if (r->at.segment > r->end.segment ||
        (r->at.segment == r->end.segment && r->at.offset > r->end.offset))
        return fail_set(fail, ERR_NOT_FOUND, "the commit log has gone back to an earlier state");
    if (r->at.segment < r->end.segment) {
        struct segment_file next;
        TRY(open_segment(r, r->at.segment + 1, &next, fail));
        r->disk->ops->close(next.file);
        end = next.header.previous_end;
    }
    if (r->at.offset < end)
        TRY(read_segment(r, end, fail));
    if (r->at.offset >= end && r->at.segment < r->end.segment)
        r->at = (struct commitlog_position){r->at.segment + 1, LOG_HEADER_BYTES};
    return OK;
}
