/* The commit log's checkpoint: a small file that says up to where the log was synced, and which
 * sequence number each shard had reached there. With it a replay notices that the newest segment
 * is missing or truncated, and knows exactly which records were in a damaged stretch before it.
 *
 * It is written after each flush, when a segment is begun, and at an orderly stop. It is
 * overwritten in place and never synced, and a failure to write it is ignored: an older checkpoint
 * is still true, and without a valid one the replay only has to assume the worst of any damage. */
#include "storage/log/commitlog_priv.h"

#include <stdio.h>

static void path_of(const struct commitlog *l, char *out)
{
    snprintf(out, LOG_PATH_BYTES, "%s/" COMMITLOG_CHECKPOINT_NAME, l->directory);
}

static bool read_file(struct commitlog *l, struct buf *out)
{
    char path[LOG_PATH_BYTES];
    struct disk_file *f;
    size_t n = log_checkpoint_bytes(l->options.shards);
    path_of(l, path);
    if (!l->has_checkpoint_file || l->disk->ops->open(l->disk, path, false, &f) != OK)
        return false;
    uint8_t *p = buf_extend(out, n);
    err_t err = l->disk->ops->read(f, 0, p, n, &out->n);
    l->disk->ops->close(f);
    return err == OK;
}

err_t commitlog_checkpoint_read(struct commitlog *l, struct fail *fail)
{
    struct log_checkpoint *c = &l->checkpoint;
    struct segment *newest = l->segments_count ? &l->segments[l->segments_count - 1] : NULL;
    struct buf bytes = {0};
    bool is_valid = read_file(l, &bytes) && log_checkpoint_load(buf_bytes(&bytes), c);
    buf_free(&bytes);
    bool is_foreign = is_valid && !uuid_equal(&c->directory_id, &l->options.directory_id);
    if (is_foreign && newest == NULL)
        return fail_set(fail, ERR_CORRUPT,
                        "%s belongs to another data directory: mount this node's own commit log",
                        l->directory);
    /* Older programs write no checkpoints, and may have used the log since. */
    l->checkpoint_is_current = is_valid && !is_foreign && (!newest || c->number >= newest->number);
    if (!l->checkpoint_is_current) {
        memset(c->shards, 0, c->shards_count * sizeof *c->shards);
        *c = (struct log_checkpoint){.directory_id = l->options.directory_id,
                                     .shards = c->shards,
                                     .shards_count = c->shards_count};
    } else if (newest) {
        newest->header.is_early = false; /* a checkpoint waits until the one before is closed */
    }
    return OK;
}

void commitlog_checkpoint_note(struct commitlog *l, const uint64_t *flushed_seq)
{
    for (uint32_t i = 0; i < l->options.shards; i++) {
        struct log_checkpoint_shard *s = &l->checkpoint.shards[i];
        l->checkpoint_is_due |= s->flushed_seq != flushed_seq[i];
        s->flushed_seq = flushed_seq[i];
        if (s->seq < s->flushed_seq)
            s->seq = s->flushed_seq;
    }
}

void commitlog_checkpoint_prepare(struct commitlog *l, bool is_final)
{
    struct log_checkpoint *c = &l->checkpoint;
    if (l->segments_count) {
        const struct segment *newest = &l->segments[l->segments_count - 1];
        c->number = newest->number;
        c->segment_bytes = newest->bytes;
        c->end = newest->end;
    }
    c->is_final = is_final;
    l->checkpoint_bytes.n = 0;
    log_checkpoint_put(&l->checkpoint_bytes, c);
    l->checkpoint_is_due = false;
}

void commitlog_checkpoint_write(struct commitlog *l)
{
    char path[LOG_PATH_BYTES];
    struct disk_file *f;
    if (l->checkpoint_bytes.n == 0)
        return;
    path_of(l, path);
    if (l->disk->ops->open(l->disk, path, !l->has_checkpoint_file, &f) == OK) {
        l->has_checkpoint_file = true;
        (void)!l->disk->ops->write(f, 0, buf_bytes(&l->checkpoint_bytes));
        l->disk->ops->close(f);
    }
    l->checkpoint_bytes.n = 0;
}

err_t commitlog_begin(struct commitlog *l, const uint64_t *flushed_seq, struct fail *fail)
{
    const struct disk_ops *ops = l->disk->ops;
    ensure(l->replayed && !l->current);
    commitlog_time_sum(l, flushed_seq);
    commitlog_checkpoint_note(l, flushed_seq);
    if (l->checkpoint_is_current && l->checkpoint.is_final)
        return OK;
    /* The name of the newest segment has to be on the disk before a checkpoint tells of it. */
    if (l->segments_count && ops->sync_directory(l->disk, l->directory) != OK)
        return OK;
    commitlog_checkpoint_prepare(l, true);
    commitlog_checkpoint_write(l);
    /* Until there is a segment, this file alone tells a new log from one that is missing. */
    if (l->segments_count == 0 &&
        (!l->has_checkpoint_file || ops->sync_directory(l->disk, l->directory) != OK))
        return commitlog_io_error(l, l->directory, fail);
    return OK;
}
