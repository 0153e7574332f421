/* The commit log against a disk that loses power, fills up and fails at any call: every record that
 * was synced comes back, byte for byte; nothing comes back that was not written; what comes back of
 * each shard has no hole. */
/* Tiers: rest, and long with sanitizers. */
#include "cql/base/prng.h"
#include "storage/log/commitlog.h"
#include "storage/log/disk.h"
#include "storage/log/log_bundle.h"
#include "storage/log/log_record.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SHARDS = 3, SEGMENT = 16 << 10, STEPS = 120 };

static const struct commitlog_options options = {.directory = "/log",
                                                 .segment_bytes = SEGMENT,
                                                 .total_bytes_max = 4 * SEGMENT,
                                                 .shards = SHARDS};

/* The content of record seq of a shard is a function of both, so that nothing needs to be kept. Of
 * every twelve records, the last seven can be compressed. */
static void content(uint32_t shard, uint64_t seq, struct buf *out)
{
    struct prng r;
    prng_init(&r, shard * 1000003ull + seq);
    uint64_t n = prng_below(&r, 10) == 0 ? prng_below(&r, 3 * SEGMENT / 2) : prng_below(&r, 1500);
    out->n = 0;
    uint8_t *p = buf_extend(out, n + sizeof(uint64_t));
    for (uint64_t i = 0; i < n; i += sizeof(uint64_t))
        store_be64(p + i, seq % 12 < 5 || i < n / 3 ? prng_u64(&r) : seq);
    out->n = n;
}

static err_t append_one(struct commitlog *l, uint32_t shard, struct bytes batch, uint64_t last_seq,
                        struct fail *fail)
{
    size_t appended;
    return commitlog_append_all(l, &(struct commitlog_batch){shard, batch, last_seq, {0}},
                                batch.n ? 1 : 0, &appended, fail);
}

/* What the world knows of the log. */
struct world {
    uint64_t issued[SHARDS], acked[SHARDS], flushed[SHARDS];
};

struct seen {
    uint64_t first[SHARDS], last[SHARDS];
    struct buf expected;
    /* A replay that returns an error may leave records out. */
    bool expects_damage, has_gap;
};

static err_t see(void *ctx, uint32_t shard, uint64_t seq, struct bytes mutation)
{
    struct seen *s = ctx;
    assert_true(shard < SHARDS);
    if (s->first[shard] == 0)
        s->first[shard] = seq;
    else if (s->expects_damage && seq > s->last[shard] + 1)
        s->has_gap = true;
    else
        assert_int_equal(seq, s->last[shard] + 1);
    s->last[shard] = seq;
    content(shard, seq, &s->expected);
    assert_true(bytes_equal(mutation, buf_bytes(&s->expected)));
    return OK;
}

static struct arena fail_arena;

static void check_error(err_t err, const struct fail *f)
{
    if (err != OK)
        fail_msg("%s: %.*s", err_name(err), BYTES_FMT(f->message));
}

static void check_seen(const struct seen *seen, const struct world *w)
{
    for (int i = 0; i < SHARDS; i++) {
        assert_true(seen->last[i] <= w->issued[i]);
        if (w->acked[i] > w->flushed[i]) {
            assert_true(seen->last[i] >= w->acked[i]);
            assert_true(seen->first[i] <= w->flushed[i] + 1);
        }
    }
}

/* Opens what a power loss left and compares it with what the world was told. */
static struct commitlog *recover(struct disk_sim *image, const struct world *w, struct seen *seen)
{
    struct fail f = {.arena = &fail_arena};
    struct commitlog *l = NULL;
    check_error(commitlog_open(disk_sim_disk(image), &options, &l, &f), &f);
    *seen = (struct seen){0};
    check_error(commitlog_replay(l, see, NULL, seen, &f), &f);
    check_seen(seen, w);
    buf_free(&seen->expected);
    return l;
}

static void append_some(struct prng *r, struct buf *batch, uint32_t shard, uint64_t *issued)
{
    struct buf one = {0};
    for (uint64_t n = 1 + prng_below(r, 4); n > 0; n--) {
        content(shard, ++*issued, &one);
        log_record_put(batch, shard, *issued, buf_bytes(&one));
    }
    buf_free(&one);
}

static unsigned compressed_count;
static bool compresses;

/* As a shard does it, but every batch is tried. */
static void compress(struct buf *batch)
{
    size_t before = batch->n;
    if (compresses)
        log_bundle_compress(&(struct log_compressor){0}, batch);
    compressed_count += batch->n < before;
}

static void check_images(struct disk_sim *s, const struct world *w, struct prng *r, int count)
{
    for (int i = 0; i < count; i++) {
        struct disk_sim *image = disk_sim_power_loss(s, r);
        struct seen seen, again;
        struct commitlog *l = recover(image, w, &seen);
        /* Go on from it as a node would, and crash again. */
        struct world after = {0};
        struct fail f = {.arena = &fail_arena};
        for (uint32_t shard = 0; shard < SHARDS; shard++) {
            after.flushed[shard] = w->flushed[shard];
            after.issued[shard] =
                seen.last[shard] > w->flushed[shard] ? seen.last[shard] : w->flushed[shard];
            struct buf batch = {0};
            append_some(r, &batch, shard, &after.issued[shard]);
            check_error(append_one(l, shard, buf_bytes(&batch), after.issued[shard], &f), &f);
            after.acked[shard] = after.issued[shard];
            buf_free(&batch);
        }
        check_error(commitlog_sync(l, &f), &f);
        struct disk_sim *second = disk_sim_power_loss(image, r);
        commitlog_close(l);
        commitlog_close(recover(second, &after, &again));
        disk_sim_free(second);
        disk_sim_free(image);
    }
}

/* A sync in the background: what it covers. */
struct background {
    struct commitlog_sync *sync;
    struct commitlog_next *next;
    bool ran;
    uint64_t covers[SHARDS];
};

static void end_next(struct commitlog *l, struct background *b)
{
    if (b->next)
        commitlog_next_run(b->next); /* unless it did */
    if (b->next)
        commitlog_next_end(l);
    b->next = NULL;
}

static err_t end_background(struct commitlog *l, struct background *b, struct world *w,
                            struct fail *f)
{
    end_next(l, b);
    if (b->sync && !b->ran)
        commitlog_sync_run(b->sync);
    err_t err = b->sync ? commitlog_sync_end(l, f) : OK;
    for (int i = 0; i < SHARDS && b->sync && err == OK; i++)
        if (b->covers[i] > w->acked[i])
            w->acked[i] = b->covers[i];
    *b = (struct background){0};
    return err;
}

static err_t step_background(struct commitlog *l, struct background *b, struct world *w,
                             struct fail *f)
{
    if (b->ran)
        return end_background(l, b, w, f);
    if (b->sync) {
        commitlog_sync_run(b->sync);
        b->ran = true;
    } else {
        memcpy(b->covers, w->issued, sizeof b->covers);
        b->sync = commitlog_sync_begin(l);
    }
    return OK;
}

/* The next segment is made ready and filled, now and then while the log goes on; or that is asked
 * for, and comes late. */
static void step_next(struct commitlog *l, struct background *b, bool late)
{
    if (b->next) {
        end_next(l, b);
        return;
    }
    b->next = commitlog_next_begin(l);
    if (b->next && !late)
        commitlog_next_run(b->next);
}

/* Batches of some shards at once; those that found no room are tried again. */
static err_t append_shards(struct commitlog *l, struct prng *r, struct world *w,
                           struct background *b, struct fail *f)
{
    struct buf bytes[SHARDS] = {0};
    struct commitlog_batch batches[SHARDS];
    size_t count = 0, done = 0;
    for (uint32_t shard = 0; shard < SHARDS; shard++) {
        if ((count > 0 || shard + 1 < SHARDS) && prng_below(r, 2))
            continue;
        append_some(r, &bytes[shard], shard, &w->issued[shard]);
        compress(&bytes[shard]);
        batches[count++] =
            (struct commitlog_batch){shard, buf_bytes(&bytes[shard]), w->issued[shard], {0}};
    }
    err_t err = ERR_DISK_FULL;
    for (int tries = 0; tries < 3 && (err == ERR_DISK_FULL || err == ERR_BUSY); tries++) {
        size_t appended;
        if (err == ERR_BUSY && (err = end_background(l, b, w, f)) != OK)
            break;
        err = commitlog_append_all(l, batches + done, count - done, &appended, f);
        done += appended;
        assert_true(done <= count && (err != OK || done == count));
    }
    for (uint32_t shard = 0; shard < SHARDS; shard++)
        buf_free(&bytes[shard]);
    return err;
}

/* The log must stay usable after a rotation that had to wait or found no room. */
static err_t rotate(struct commitlog *l, struct fail *f)
{
    uint64_t number;
    err_t err = commitlog_rotate(l, &number, f);
    return err == ERR_BUSY || err == ERR_DISK_FULL ? OK : err;
}

/* A node's life until the first final error. What it finds in the log it shows: from then on the
 * world counts on it. images: how many power losses are tried after each step. The seed also says
 * how the log is written and synced, and whether it comes to be compressed. */
static void live(struct disk_sim *s, uint64_t seed, struct world *w, int images)
{
    struct prng r;
    prng_init(&r, seed);
    struct fail f = {.arena = &fail_arena};
    struct commitlog *l = NULL;
    struct commitlog_options o = options;
    o.is_direct = seed % 8 == 2 || seed % 8 == 3;
    o.syncs_seldom = seed % 8 == 1;
    if (commitlog_open(disk_sim_disk(s), &o, &l, &f) != OK)
        return;
    struct seen seen = {0};
    err_t err = commitlog_replay(l, see, NULL, &seen, &f);
    buf_free(&seen.expected);
    if (err != OK) {
        commitlog_close(l);
        return;
    }
    check_seen(&seen, w);
    for (int i = 0; i < SHARDS; i++)
        w->issued[i] = w->acked[i] = seen.last[i] > w->flushed[i] ? seen.last[i] : w->flushed[i];
    struct background b = {0};
    bool periodic = seed % 4 == 1;
    for (int step = 0; step < STEPS && err == OK; step++) {
        uint64_t what = prng_below(&r, 10);
        compresses = step >= 10 && seed % 5 != 0;
        if (what < 6) {
            err = append_shards(l, &r, w, &b, &f);
        } else if (what < 9 && periodic) {
            err = step_background(l, &b, w, &f);
        } else if (what < 9) {
            err = commitlog_sync(l, &f);
            for (int i = 0; i < SHARDS && err == OK; i++)
                w->acked[i] = w->issued[i];
        } else {
            for (int i = 0; i < SHARDS; i++)
                w->flushed[i] += prng_below(&r, w->acked[i] - w->flushed[i] + 1);
            err = commitlog_trim(l, w->flushed, &f);
        }
        if (err == OK && seed % 2 && step % 8 < 3)
            step_next(l, &b, step % 16 == 2);
        if (err == OK && (step == 65 || step == 100))
            err = rotate(l, &f);
        if (images)
            check_images(s, w, &r, images);
        arena_reset(&fail_arena);
    }
    commitlog_close(l);
}

static void test_power_loss(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 7; seed++) {
        struct disk_sim *s = disk_sim_new();
        struct world w = {0};
        compressed_count = 0;
        live(s, seed, &w, 3);
        assert_true(seed % 5 == 0 ? compressed_count == 0 : compressed_count > 10);
        assert_true(w.acked[0] > 10);
        disk_sim_free(s);
    }
}

static void check_every_call(uint64_t seed)
{
    struct disk_sim *s = disk_sim_new();
    struct world w = {0};
    live(s, seed, &w, 0);
    uint64_t operations = disk_sim_operations(s);
    disk_sim_free(s);
    assert_true(operations > 150);
    static const err_t errors[] = {ERR_IO, ERR_DISK_FULL};
    for (uint64_t n = 0; n < operations; n++)
        for (int kind = 0; kind < 4; kind++) {
            s = disk_sim_new();
            w = (struct world){0};
            disk_sim_fail_at(s, n, errors[kind & 1], kind & 2);
            live(s, seed, &w, 0);
            disk_sim_fail_at(s, UINT64_MAX, OK, false);
            struct prng r;
            prng_init(&r, n);
            check_images(s, &w, &r, 1);
            arena_reset(&fail_arena);
            disk_sim_free(s);
        }
}

static void test_every_call_fails(void **state)
{
    (void)state;
    check_every_call(99); /* with direct writes, and through the cache after their first error */
    check_every_call(97); /* with syncs in the background */
}

/* A call fails, the process is started again on the same page cache, any call of that start or soon
 * after it fails too, it is started a third time, and then the power fails: what any of them showed
 * or acknowledged is there. */
static void check_restarts(uint64_t seed)
{
    struct disk_sim *s = disk_sim_new();
    struct world w = {0};
    live(s, seed, &w, 0);
    uint64_t operations = disk_sim_operations(s);
    disk_sim_free(s);
    for (uint64_t n = 0; n < operations; n++) {
        uint64_t second = n % 16;
        s = disk_sim_new();
        w = (struct world){0};
        disk_sim_fail_at(s, n, ERR_IO, false);
        live(s, seed, &w, 0);
        disk_sim_fail_at(s, disk_sim_operations(s) + second, ERR_IO, false);
        live(s, 8 + second, &w, 0);
        disk_sim_fail_at(s, UINT64_MAX, OK, false);
        struct prng r;
        prng_init(&r, n);
        struct seen seen;
        struct commitlog *l = recover(s, &w, &seen);
        for (int i = 0; i < SHARDS; i++)
            if (seen.last[i] > w.flushed[i])
                w.acked[i] = seen.last[i];
        check_images(s, &w, &r, 2);
        commitlog_close(l);
        arena_reset(&fail_arena);
        disk_sim_free(s);
    }
}

static void test_restarts_after_failures(void **state)
{
    (void)state;
    check_restarts(3);
    check_restarts(7);
    check_restarts(5);
}

/* A log that was finished is opened without a write or a sync. */
static void test_finished(void **state)
{
    (void)state;
    struct disk_sim *s = disk_sim_new();
    struct fail f = {.arena = &fail_arena};
    struct world w = {0};
    struct seen seen;
    struct prng r;
    prng_init(&r, 11);
    for (int life = 0; life < 20; life++) {
        struct commitlog *l = recover(s, &w, &seen);
        struct buf batch = {0};
        append_some(&r, &batch, 2, &w.issued[2]);
        check_error(append_one(l, 2, buf_bytes(&batch), w.issued[2], &f), &f);
        buf_free(&batch);
        check_error(commitlog_finish(l, &f), &f);
        w.acked[2] = w.issued[2];
        commitlog_close(l);
        uint64_t before = disk_sim_writes(s);
        commitlog_close(recover(s, &w, &seen));
        assert_int_equal(disk_sim_writes(s), before);
        check_images(s, &w, &r, 3);
        arena_reset(&fail_arena);
    }
    disk_sim_free(s);
}

/* No space: the append says so, the log stays usable, and goes on when there is room. */
static void test_disk_full(void **state)
{
    (void)state;
    struct disk_sim *s = disk_sim_new();
    disk_sim_set_capacity(s, 3 * SEGMENT);
    struct fail f = {.arena = &fail_arena};
    struct commitlog *l = NULL;
    check_error(commitlog_open(disk_sim_disk(s), &options, &l, &f), &f);
    struct seen seen = {0};
    check_error(commitlog_replay(l, see, NULL, &seen, &f), &f);
    struct world w = {0};
    struct prng r;
    prng_init(&r, 5);
    struct buf batch = {0};
    err_t err;
    do {
        batch.n = 0;
        append_some(&r, &batch, 0, &w.issued[0]);
        err = append_one(l, 0, buf_bytes(&batch), w.issued[0], &f);
        if (err == OK) {
            check_error(commitlog_sync(l, &f), &f);
            w.acked[0] = w.issued[0];
        }
    } while (err == OK);
    assert_int_equal(err, ERR_DISK_FULL);
    assert_true(w.acked[0] > 5);
    assert_int_equal(append_one(l, 0, buf_bytes(&batch), w.issued[0], &f), ERR_DISK_FULL);
    check_images(s, &(struct world){{w.issued[0]}, {w.acked[0]}, {w.acked[0]}}, &r, 0);
    disk_sim_set_capacity(s, UINT64_MAX);
    check_error(append_one(l, 0, buf_bytes(&batch), w.issued[0], &f), &f);
    check_error(commitlog_sync(l, &f), &f);
    w.acked[0] = w.issued[0];
    check_images(s, &w, &r, 3);
    buf_free(&batch);
    commitlog_close(l);
    disk_sim_free(s);
}

/* Some file systems need room even to write a block anew. Whatever the log writes first for an
 * append, also into a next segment that is ready: without room it goes on afterwards. */
static void test_disk_full_at_each_append(void **state)
{
    (void)state;
    struct disk_sim *s = disk_sim_new();
    struct fail f = {.arena = &fail_arena};
    struct world w = {0};
    struct seen seen;
    struct prng r;
    prng_init(&r, 17);
    struct commitlog *l = recover(s, &w, &seen);
    for (int i = 0; i < 100; i++) {
        struct buf batch = {0};
        append_some(&r, &batch, 0, &w.issued[0]);
        disk_sim_fail_at(s, disk_sim_operations(s), ERR_DISK_FULL, true);
        assert_int_equal(append_one(l, 0, buf_bytes(&batch), w.issued[0], &f), ERR_DISK_FULL);
        disk_sim_fail_at(s, UINT64_MAX, OK, false);
        check_error(append_one(l, 0, buf_bytes(&batch), w.issued[0], &f), &f);
        check_error(commitlog_sync(l, &f), &f);
        w.acked[0] = w.issued[0];
        buf_free(&batch);
        for (struct commitlog_next *next; (next = commitlog_next_begin(l));) {
            commitlog_next_run(next);
            commitlog_next_end(l);
        }
        check_images(s, &w, &r, i % 10 == 0);
    }
    assert_true(commitlog_segments(l) > 5);
    commitlog_close(l);
    disk_sim_free(s);
}

static err_t replay_of(struct disk_sim *s, const struct commitlog_options *o, struct seen *seen)
{
    struct fail f = {.arena = &fail_arena};
    struct commitlog *l = NULL;
    *seen = (struct seen){.expects_damage = true};
    TRY(commitlog_open(disk_sim_disk(s), o, &l, &f));
    err_t err = commitlog_replay(l, see, NULL, seen, &f);
    assert_true(!seen->has_gap || err == ERR_CORRUPT);
    buf_free(&seen->expected);
    commitlog_close(l);
    return err;
}

/* A flipped bit in what a later sync mark covers is damage; one in the unsynced tail is its end;
 * never a wrong record. */
static void test_damage(void **state)
{
    (void)state;
    static const char *path = "/log/commitlog-00000000000000000001.log";
    struct disk_sim *s = disk_sim_new();
    struct fail f = {.arena = &fail_arena};
    struct commitlog *l = NULL;
    check_error(commitlog_open(disk_sim_disk(s), &options, &l, &f), &f);
    struct seen seen = {0};
    check_error(commitlog_replay(l, see, NULL, &seen, &f), &f);
    struct buf batch = {0}, one = {0};
    uint64_t synced_end = 0, end = LOG_HEADER_BYTES;
    for (uint64_t seq = 1; seq <= 4; seq++) {
        batch.n = 0;
        content(0, seq, &one);
        assert_true(one.n < 2000);
        log_record_put(&batch, 0, seq, buf_bytes(&one));
        check_error(append_one(l, 0, buf_bytes(&batch), seq, &f), &f);
        end += batch.n + (seq > 1 && seq < 4 ? LOG_MARK_BYTES : 0);
        if (seq <= 2) {
            check_error(commitlog_sync(l, &f), &f);
            synced_end = end;
        }
    }
    commitlog_close(l);
    check_error(replay_of(s, &options, &seen), &f);
    assert_int_equal(seen.last[0], 4);
    uint8_t *p = (uint8_t *)(uintptr_t)disk_sim_content(s, path).p;
    unsigned damaged = 0, cut = 0;
    for (uint64_t at = 0; at < end; at += at < 600 ? 1 : 7) {
        p[at] ^= (uint8_t)(1u << at % 8);
        err_t err = replay_of(s, &options, &seen);
        if (at < synced_end && (at < 52 || at >= LOG_HEADER_BYTES) && err == OK) {
            /* Only the padding behind a record is not covered. */
            assert_int_equal(seen.last[0], 4);
            assert_true(at >= LOG_HEADER_BYTES);
        } else if (at < 52 || (at >= LOG_HEADER_BYTES && at < synced_end)) {
            assert_int_equal(err, ERR_CORRUPT);
            damaged++;
        } else {
            assert_int_equal(err, OK);
            cut += seen.last[0] < 4;
        }
        p[at] ^= (uint8_t)(1u << at % 8);
    }
    assert_true(damaged > 100 && cut > 50);

    /* A segment of another directory. */
    struct commitlog_options foreign = options;
    foreign.directory_id.b[3] = 1;
    assert_int_equal(replay_of(s, &foreign, &seen), ERR_CORRUPT);
    /* A record of a shard that is not there. */
    struct commitlog_options none = options;
    check_error(replay_of(s, &none, &seen), &f);
    buf_free(&batch);
    buf_free(&one);
    disk_sim_free(s);
}

/* A killed process leaves records that were written and not synced; the next one finds them, shows
 * them, goes on in a new segment, and then the power fails: they are still there. */
static void test_killed_then_power_loss(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct disk_sim *s = disk_sim_new();
        struct fail f = {.arena = &fail_arena};
        struct commitlog *l = NULL;
        struct world w = {0};
        struct prng r;
        prng_init(&r, seed);
        struct seen seen;
        l = recover(s, &w, &seen);
        struct buf batch = {0};
        for (int i = 0; i < 3; i++) {
            batch.n = 0;
            append_some(&r, &batch, 0, &w.issued[0]);
            check_error(append_one(l, 0, buf_bytes(&batch), w.issued[0], &f), &f);
        }
        commitlog_close(l);
        l = recover(s, &w, &seen);
        assert_int_equal(seen.last[0], w.issued[0]);
        w.acked[0] = w.issued[0];
        batch.n = 0;
        append_some(&r, &batch, 1, &w.issued[1]);
        check_error(append_one(l, 1, buf_bytes(&batch), w.issued[1], &f), &f);
        check_images(s, &w, &r, 10);
        buf_free(&batch);
        commitlog_close(l);
        disk_sim_free(s);
        arena_reset(&fail_arena);
    }
}

/* The oldest, a middle or the content of a full segment is missing. */
static void test_missing_segment(void **state)
{
    (void)state;
    struct disk_sim *s = disk_sim_new();
    struct disk *d = disk_sim_disk(s);
    struct fail f = {.arena = &fail_arena};
    struct commitlog *l = NULL;
    check_error(commitlog_open(d, &options, &l, &f), &f);
    struct seen seen = {0};
    check_error(commitlog_replay(l, see, NULL, &seen, &f), &f);
    struct prng r;
    prng_init(&r, 1);
    uint64_t seq = 0;
    for (int i = 0; i < 60; i++) {
        struct buf batch = {0};
        append_some(&r, &batch, 0, &seq);
        check_error(append_one(l, 0, buf_bytes(&batch), seq, &f), &f);
        buf_free(&batch);
    }
    check_error(commitlog_sync(l, &f), &f);
    commitlog_close(l);
    check_error(d->ops->rename(d, "/log/commitlog-00000000000000000002.log", "/log/away"), &f);
    assert_int_equal(replay_of(s, &options, &seen), ERR_CORRUPT);
    /* Another segment's file in its place. */
    check_error(d->ops->rename(d, "/log/commitlog-00000000000000000001.log",
                               "/log/commitlog-00000000000000000002.log"),
                &f);
    assert_int_equal(replay_of(s, &options, &seen), ERR_CORRUPT);
    disk_sim_free(s);
}

enum { SALVAGE_RECORDS = 60 };

/* Which records a replay has found. */
struct found {
    bool has[SHARDS][SALVAGE_RECORDS + 2];
};

static err_t find(void *ctx, uint32_t shard, uint64_t seq, struct bytes mutation)
{
    struct buf expected = {0};
    assert_in_range(seq, 1, SALVAGE_RECORDS + 1);
    content(shard, seq, &expected);
    assert_true(bytes_equal(mutation, buf_bytes(&expected)));
    buf_free(&expected);
    ((struct found *)ctx)->has[shard][seq] = true;
    return OK;
}

/* The records from first to seq. */
static void append_synced(struct commitlog *l, uint32_t shard, uint64_t first, uint64_t seq)
{
    struct fail f = {.arena = &fail_arena};
    struct buf batch = {0}, one = {0};
    for (uint64_t i = first; i <= seq; i++) {
        content(shard, i, &one);
        log_record_put(&batch, shard, i, buf_bytes(&one));
    }
    compress(&batch);
    check_error(append_one(l, shard, buf_bytes(&batch), seq, &f), &f);
    check_error(commitlog_sync(l, &f), &f);
    buf_free(&batch);
    buf_free(&one);
}

/* Flips a bit, zeroes a sector, truncates or removes any one segment. */
static void damage_any(struct disk_sim *s, struct prng *r, size_t segments)
{
    struct disk *d = disk_sim_disk(s);
    struct disk_file *file;
    char path[64];
    snprintf(path, sizeof path, "/log/commitlog-%020u.log", 1 + (unsigned)prng_below(r, segments));
    struct bytes b = disk_sim_content(s, path);
    uint8_t *p = (uint8_t *)(uintptr_t)b.p;
    size_t at = prng_below(r, 4) ? prng_below(r, b.n) : prng_below(r, 52);
    size_t sector = at - at % 512;
    switch (prng_below(r, 4)) {
    case 0: p[at] ^= (uint8_t)(1u << at % 8); break;
    case 1: memset(p + sector, 0, b.n - sector < 512 ? b.n - sector : 512); break;
    case 2: assert_int_equal(d->ops->unlink(d, path), OK); break;
    default:
        assert_int_equal(d->ops->open(d, path, false, &file), OK);
        assert_int_equal(d->ops->truncate(file, at), OK);
        d->ops->close(file);
    }
}

/* Whatever is damaged, a record that the replay does not find is known to be missing: it is below
 * the shard's highest sequence number, or the shard may have more. Only the last batch before a
 * crash can vanish unnoticed. After an orderly stop the numbers are exact. */
static void test_losses_are_known(void **state)
{
    (void)state;
    unsigned damaged = 0, open = 0;
    for (uint64_t seed = 0; seed < 1200; seed++) {
        struct disk_sim *s = disk_sim_new();
        struct fail f = {.arena = &fail_arena};
        struct world w = {0};
        struct found found = {0};
        struct commitlog *l;
        struct prng r;
        bool is_orderly = seed % 2, has_bundles = seed >= 600;
        uint32_t last = 0;
        prng_init(&r, seed);
        check_error(commitlog_open(disk_sim_disk(s), &options, &l, &f), &f);
        check_error(commitlog_replay(l, find, NULL, &found, &f), &f);
        compresses = has_bundles;
        for (uint64_t n = SALVAGE_RECORDS - prng_below(&r, 40); n > 0;) {
            uint64_t count = has_bundles ? 1 + prng_below(&r, n < 4 ? n : 4) : 1;
            last = (uint32_t)prng_below(&r, SHARDS);
            append_synced(l, last, w.issued[last] + 1, w.issued[last] + count);
            w.issued[last] += count;
            n -= count;
        }
        if (is_orderly)
            check_error(commitlog_finish(l, &f), &f);
        size_t segments = commitlog_segments(l);
        commitlog_close(l);
        damage_any(s, &r, segments);

        check_error(commitlog_open(disk_sim_disk(s), &options, &l, &f), &f);
        err_t err = commitlog_replay(l, find, NULL, &found, &f);
        assert_int_equal(err, commitlog_damage(l) ? ERR_CORRUPT : OK);
        damaged += err != OK;
        bool is_torn = false; /* the sector with the last mark, and all behind it */
        for (uint32_t i = 0; i < SHARDS; i++) {
            struct commitlog_shard x = commitlog_shard(l, i);
            assert_true(x.seq <= w.issued[i]);
            assert_true(!is_orderly || (x.seq == w.issued[i] && !x.may_have_more));
            is_torn |= !x.may_have_more && x.seq < w.issued[i];
            open += x.may_have_more;
        }
        assert_true(!is_torn || !found.has[last][w.issued[last]]);
        assert_true(!is_torn || err == OK);

        /* The log begins anew, whatever was damaged. */
        check_error(commitlog_restart(l, w.issued, &f), &f);
        assert_int_equal(commitlog_segments(l), 1);
        append_synced(l, 0, w.issued[0] + 1, w.issued[0] + 1);
        commitlog_close(l);
        found = (struct found){0};
        check_error(commitlog_open(disk_sim_disk(s), &options, &l, &f), &f);
        check_error(commitlog_replay(l, find, NULL, &found, &f), &f);
        assert_true(found.has[0][w.issued[0] + 1] && !found.has[0][w.issued[0]]);
        commitlog_close(l);
        disk_sim_free(s);
        arena_reset(&fail_arena);
    }
    assert_true(damaged > 600 && open > 60);
}

/* Recycled files hold old records; none of them may come back. */
static void test_recycled(void **state)
{
    (void)state;
    struct disk_sim *s = disk_sim_new();
    struct fail f = {.arena = &fail_arena};
    struct world w = {0};
    struct prng r;
    prng_init(&r, 3);
    struct commitlog *l = NULL;
    check_error(commitlog_open(disk_sim_disk(s), &options, &l, &f), &f);
    struct seen seen = {0};
    check_error(commitlog_replay(l, see, NULL, &seen, &f), &f);
    for (int i = 0; i < 400; i++) {
        struct buf batch = {0};
        append_some(&r, &batch, 1, &w.issued[1]);
        check_error(append_one(l, 1, buf_bytes(&batch), w.issued[1], &f), &f);
        buf_free(&batch);
        check_error(commitlog_sync(l, &f), &f);
        w.acked[1] = w.issued[1];
        if (commitlog_pressure(l, w.flushed) == 1)
            w.flushed[1] = w.acked[1];
        check_error(commitlog_trim(l, w.flushed, &f), &f);
        assert_true(commitlog_bytes(l) <= 8 * SEGMENT);
        if (i % 20 == 0)
            check_images(s, &w, &r, 1);
    }
    commitlog_close(l);
    disk_sim_free(s);
}

static struct disk_ops watched;
static err_t (*plain_write)(struct disk_file *f, uint64_t offset, struct bytes data);

static err_t write_to_ends_of_pages(struct disk_file *f, uint64_t offset, struct bytes data)
{
    uint64_t end = offset + data.n, size = 0;
    assert_int_equal(f->disk->ops->size(f, &size), OK);
    bool goes_on = offset == 0 || (end - 1) / 4096 == (offset - 1) / 4096;
    assert_true(goes_on || end % 4096 == 0 || end == size);
    return plain_write(f, offset, data);
}

/* Else the system reads what a page had before, each time that the log goes on in a new page of a
 * segment that is written again. */
static void test_writes_end_with_pages(void **state)
{
    (void)state;
    struct disk_sim *s = disk_sim_new();
    struct disk *d = disk_sim_disk(s);
    struct fail f = {.arena = &fail_arena};
    struct world w = {0};
    struct prng r;
    prng_init(&r, 17);
    struct seen seen;
    struct commitlog *l = recover(s, &w, &seen);
    watched = *d->ops;
    plain_write = watched.write;
    watched.write = write_to_ends_of_pages;
    d->ops = &watched;
    for (int i = 0; i < 400; i++) {
        struct buf batch = {0};
        append_some(&r, &batch, 1, &w.issued[1]);
        check_error(append_one(l, 1, buf_bytes(&batch), w.issued[1], &f), &f);
        buf_free(&batch);
        check_error(commitlog_sync(l, &f), &f);
        w.flushed[1] = w.acked[1] = w.issued[1];
        check_error(commitlog_trim(l, w.flushed, &f), &f);
    }
    commitlog_close(l);
    disk_sim_free(s);
}

static void count_name(void *ctx, const char *name)
{
    *(size_t *)ctx += strcmp(name, COMMITLOG_CHECKPOINT_NAME) != 0;
}

/* Who is to make the next segment is busy with other things until the log has helped itself. No
 * file is left over. */
static void test_next_comes_too_late(void **state)
{
    (void)state;
    struct disk_sim *s = disk_sim_new();
    struct disk *d = disk_sim_disk(s);
    struct fail f = {.arena = &fail_arena};
    struct world w = {0};
    struct prng r;
    prng_init(&r, 13);
    struct seen seen;
    struct commitlog *l = recover(s, &w, &seen);
    struct commitlog_next *next = NULL;
    for (int i = 0; i < 400; i++) {
        struct buf batch = {0};
        size_t segments = commitlog_segments(l), files = 0;
        append_some(&r, &batch, 1, &w.issued[1]);
        check_error(append_one(l, 1, buf_bytes(&batch), w.issued[1], &f), &f);
        buf_free(&batch);
        check_error(commitlog_sync(l, &f), &f);
        w.acked[1] = w.issued[1];
        if (next && commitlog_segments(l) > segments) {
            commitlog_next_run(next);
            commitlog_next_end(l);
            next = NULL;
        }
        if (next == NULL)
            next = commitlog_next_begin(l);
        if (commitlog_pressure(l, w.flushed) == 1)
            w.flushed[1] = w.acked[1];
        check_error(commitlog_trim(l, w.flushed, &f), &f);
        check_error(d->ops->list(d, "/log", count_name, &files), &f);
        assert_true(files <= commitlog_segments(l) + 5);
    }
    commitlog_close(l);
    disk_sim_free(s);
}

static int free_arena(void **state)
{
    (void)state;
    arena_free(&fail_arena);
    return 0;
}

struct search {
    struct disk_sim *disk;
    struct bytes text;
    int files, found;
};

static void search_file(void *ctx, const char *name)
{
    struct search *x = ctx;
    struct bytes path = arena_printf(&fail_arena, "/log/%s", name);
    struct bytes all = disk_sim_content(x->disk, arena_cstr(&fail_arena, path));
    x->files += strncmp(name, "commitlog-", 10) == 0;
    x->found += all.n && memmem(all.p, all.n, x->text.p, x->text.n) != NULL;
}

static struct search search_log(struct disk_sim *s, struct bytes text)
{
    struct search x = {.disk = s, .text = text};
    struct disk *d = disk_sim_disk(s);
    assert_int_equal(d->ops->list(d, "/log", search_file, &x), OK);
    return x;
}

/* Old records are in segments and in spares, and the next segment is ready. On
 * a disk that is nearly full the log keeps an empty file to go on in. */
static void check_rotation(bool is_nearly_full)
{
    struct disk_sim *s = disk_sim_new();
    struct fail f = {.arena = &fail_arena};
    struct world w = {0};
    struct background b = {0};
    struct seen seen;
    struct bytes secret = bytes_str("to be erased");
    struct commitlog *l = recover(s, &w, &seen);
    uint64_t seq = 0, number;
    while (commitlog_segments(l) < 6 || (b.next = commitlog_next_begin(l)) == NULL) {
        struct buf batch = {0};
        log_record_put(&batch, 0, ++seq, secret);
        check_error(append_one(l, 0, buf_bytes(&batch), seq, &f), &f);
        buf_free(&batch);
    }
    commitlog_next_run(b.next);
    assert_int_equal(commitlog_rotate(l, &number, &f), ERR_BUSY);
    end_next(l, &b);
    w.flushed[0] = seq / 2;
    check_error(commitlog_trim(l, w.flushed, &f), &f);
    assert_int_equal(search_log(s, secret).found, 6);
    check_error(commitlog_rotate(l, &number, &f), &f);
    check_error(commitlog_trim(l, w.flushed, &f), &f);
    assert_true(commitlog_has_before(l, number));
    if (is_nearly_full)
        disk_sim_set_capacity(s, 4 * SEGMENT);
    w.flushed[0] = seq;
    check_error(commitlog_trim(l, w.flushed, &f), &f);
    assert_false(commitlog_has_before(l, number));
    assert_int_equal(search_log(s, secret).found, 0);
    assert_int_equal(search_log(s, secret).files, 1 + is_nearly_full);
    commitlog_close(l);
    commitlog_close(recover(s, &w, &seen));
    disk_sim_free(s);
}

static void test_a_rotation_leaves_no_old_record(void **state)
{
    (void)state;
    check_rotation(false);
    check_rotation(true);
}

/* Of shard 0, whose records a continuous backup reads in their order. */
static void take_sent(void *ctx, struct bytes mutation)
{
    struct seen *s = ctx;
    content(0, ++s->last[0], &s->expected);
    assert_true(bytes_equal(mutation, buf_bytes(&s->expected)));
}

static void write_and_trim(struct commitlog *l, struct prng *r, struct world *w)
{
    struct fail f = {.arena = &fail_arena};
    struct buf batch = {0};
    append_some(r, &batch, 0, &w->issued[0]);
    compress(&batch);
    check_error(append_one(l, 0, buf_bytes(&batch), w->issued[0], &f), &f);
    check_error(commitlog_sync(l, &f), &f);
    w->flushed[0] = w->acked[0] = w->issued[0];
    check_error(commitlog_trim(l, w->flushed, &f), &f);
    buf_free(&batch);
}

static err_t send_all(struct commitlog *l, struct commitlog_reading *reading)
{
    struct fail f = {.arena = &fail_arena};
    assert_true(commitlog_synced_end(l, &reading->end));
    while (memcmp(&reading->at, &reading->end, sizeof reading->at) != 0)
        TRY(commitlog_read(reading, &f));
    commitlog_keep_unsent(l, reading->at.segment);
    assert_int_equal(commitlog_unsent_bytes(l), 0);
    return OK;
}

/* Each record is read once, also across restarts, until too many segments wait. */
static void test_unsent_segments(void **state)
{
    (void)state;
    struct commitlog_options o = options;
    o.keeps_unsent = true;
    o.unsent_bytes_max = 64 * SEGMENT;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct fail f = {.arena = &fail_arena};
        struct disk_sim *disk = disk_sim_new();
        struct commitlog *l = NULL;
        struct world w = {0};
        struct seen sent = {0};
        struct prng r;
        struct commitlog_reading reading = {
            .directory = o.directory, .take = take_sent, .ctx = &sent};
        prng_init(&r, seed);
        for (int life = 0; life < 6; life++) {
            struct seen replayed = {0};
            struct disk_sim *image = disk_sim_power_loss(disk, &r);
            if (l)
                commitlog_close(l);
            disk_sim_free(disk);
            reading.disk = disk_sim_disk(disk = image);
            reading.bytes_max = 1 + prng_below(&r, SEGMENT);
            check_error(commitlog_open(reading.disk, &o, &l, &f), &f);
            check_error(commitlog_replay(l, see, NULL, &replayed, &f), &f);
            buf_free(&replayed.expected);
            if (life == 0) {
                write_and_trim(l, &r, &w);
                assert_true(commitlog_synced_end(l, &reading.at));
                sent.last[0] = w.acked[0];
            }
            for (int i = 0; i < 20; i++) {
                write_and_trim(l, &r, &w);
                if (i != 10)
                    continue;
                assert_int_equal(send_all(l, &reading), OK);
                assert_int_equal(sent.last[0], w.acked[0]);
            }
        }
        for (int i = 0; i < 600; i++) {
            write_and_trim(l, &r, &w);
            assert_true(commitlog_unsent_bytes(l) <= o.unsent_bytes_max);
        }
        assert_int_equal(send_all(l, &reading), ERR_NOT_FOUND);
        buf_free(&sent.expected);
        commitlog_close(l);
        disk_sim_free(disk);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_power_loss),
        cmocka_unit_test(test_killed_then_power_loss),
        cmocka_unit_test(test_every_call_fails),
        cmocka_unit_test(test_disk_full),
        cmocka_unit_test(test_damage),
        cmocka_unit_test(test_missing_segment),
        cmocka_unit_test(test_losses_are_known),
        cmocka_unit_test(test_recycled),
        cmocka_unit_test(test_a_rotation_leaves_no_old_record),
        cmocka_unit_test(test_writes_end_with_pages),
        cmocka_unit_test(test_restarts_after_failures),
        cmocka_unit_test(test_finished),
        cmocka_unit_test(test_next_comes_too_late),
        cmocka_unit_test(test_disk_full_at_each_append),
        cmocka_unit_test(test_unsent_segments),
    };
    arena_init(&fail_arena, 0);
    return cmocka_run_group_tests(tests, NULL, free_arena);
}
