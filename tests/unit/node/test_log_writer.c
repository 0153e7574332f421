// The commit log's endpoint. In periodic mode writes are answered while a sync is under way, and
// wait only when the last one that has ended began too long ago. In any mode the next segment is
// made beside.
#include "server/node/log_writer.h"

#include "server/shard/admin_call.h"
#include "storage/log/disk.h"
#include "storage/log/log_record.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SHARDS = 3, SECOND = 1000 * 1000, SEGMENT_BYTES = 64 * 1024, SEGMENTS_MAX = 8 };

static struct fixture {
    struct arena arena;
    struct fail fail;
    struct disk_sim *disk;
    struct commitlog *log;
    struct node node;
    struct log_writer writer;
    struct now now;
    uint64_t seq[SHARDS];
    struct message_log messages[2 * SHARDS]; /* batches, then what asks for a sync */
    struct message_sync *sync;               /* the one under way */
    struct message_sync *next;               /* a step of making the next segment */
    bool holds_next;
    unsigned flushes_asked;
} f;

static err_t no_record(void *ctx, uint32_t shard, uint64_t seq, struct bytes mutation)
{
    (void)ctx;
    (void)shard;
    (void)seq;
    (void)mutation;
    fail_msg("a new log has no records");
    return OK;
}

static struct commitlog *open_log(struct disk_sim *disk, bool is_direct)
{
    struct commitlog *log;
    struct commitlog_options o = {.directory = "log",
                                  .segment_bytes = SEGMENT_BYTES,
                                  .total_bytes_max = SEGMENTS_MAX * SEGMENT_BYTES,
                                  .shards = SHARDS,
                                  .is_direct = is_direct};
    assert_int_equal(commitlog_open(disk_sim_disk(disk), &o, &log, &f.fail), OK);
    return log;
}

static int setup(void **state)
{
    (void)state;
    static const uint64_t flushed[SHARDS];
    f = (struct fixture){.disk = disk_sim_new(), .now = {{100ll * SECOND}, {0}}};
    arena_init(&f.arena, 0);
    f.fail.arena = &f.arena;
    f.node = (struct node){.topology = {.shards = SHARDS},
                           .job_threads = {.flush = 1, .merge = 1},
                           .sync_mode = SYNC_PERIODIC,
                           .sync_period_us = 10 * SECOND,
                           .sync_lag_us = 15 * SECOND};
    f.log = open_log(f.disk, false);
    assert_int_equal(commitlog_replay(f.log, no_record, NULL, NULL, &f.fail), OK);
    log_writer_init(&f.writer, &f.node, f.log, flushed);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    free(f.sync);
    free(f.next);
    for (int i = 0; i < 2 * SHARDS; i++)
        buf_free(&f.messages[i].batch);
    log_writer_free(&f.writer);
    commitlog_close(f.log);
    disk_sim_free(f.disk);
    arena_free(&f.arena);
    return 0;
}

/* The jobs have done what the log asked for. */
static void give_back(struct message_sync **which)
{
    struct message_queue q = {0};
    message_reply(&q, &(*which)->head, OK);
    *which = NULL;
    log_writer_message(&f.writer, message_pop(&q));
}

static void end_next(void)
{
    assert_non_null(f.next);
    commitlog_next_run(f.next->next);
    give_back(&f.next);
}

/* Ends a turn; returns which of the messages were answered, a bit for each. */
static unsigned turn(void)
{
    unsigned answered = 0;
    log_writer_end_turn(&f.writer, f.now);
    for (struct message *m; (m = message_pop(&f.writer.out));) {
        if (m->verb == VERB_LOG_SYNC) {
            struct message_sync *x = container_of(m, struct message_sync, head);
            struct message_sync **which = x->next ? &f.next : &f.sync;
            assert_null(*which);
            *which = x;
            continue;
        }
        if (m->verb == VERB_FLUSH) {
            f.flushes_asked |= 1u << m->to;
            message_free(m);
            continue;
        }
        assert_true(m->is_reply && m->err == OK);
        if (m->verb == VERB_ADMIN)
            continue;
        answered |= 1u << (container_of(m, struct message_log, head) - f.messages);
    }
    if (f.next && !f.holds_next)
        end_next();
    return answered;
}

static void hand_in(int which, bool sync)
{
    struct message_log *l = &f.messages[which];
    l->head = (struct message){.from = (uint16_t)(which % SHARDS),
                               .to = ENDPOINT_LOG,
                               .verb = VERB_LOG_APPEND,
                               .needs_reply = true};
    l->sync = sync;
    l->synced = false;
    log_writer_message(&f.writer, &l->head);
}

static void send_batch(int shard, size_t bytes)
{
    struct message_log *l = &f.messages[shard];
    l->batch.n = 0;
    l->last_seq = ++f.seq[shard];
    log_record_put(&l->batch, (uint32_t)shard, l->last_seq,
                   bytes_of(arena_zalloc(&f.arena, bytes, 1), bytes));
    hand_in(shard, f.node.sync_mode != SYNC_PERIODIC);
}

static void end_sync(void)
{
    assert_non_null(f.sync);
    commitlog_sync_run(f.sync->sync);
    give_back(&f.sync);
}

/* The last writes get their mark, which is synced too. */
static void become_idle(void)
{
    for (int turns = 0; log_writer_deadline(&f.writer).us != MONO_NEVER.us; turns++) {
        assert_true(turns < 2);
        f.now.mono = log_writer_deadline(&f.writer);
        assert_int_equal(turn(), 0);
        if (f.sync) {
            end_sync();
            assert_int_equal(turn(), 0);
        }
    }
}

static err_t count_record(void *count, uint32_t, uint64_t, struct bytes)
{
    ++*(int *)count;
    return OK;
}

static void test_damage_to_the_last_write_of_an_idle_log_is_found(void **state)
{
    (void)state;
    struct disk *disk = disk_sim_disk(f.disk);
    struct disk_file *file;
    int count = 0;
    f.node.sync_mode = SYNC_GROUP;
    send_batch(0, 1000);
    assert_int_equal(turn(), 1);
    become_idle();
    struct commitlog_position end;
    char path[64];
    assert_true(commitlog_synced_end(f.log, &end));
    snprintf(path, sizeof path, "log/commitlog-%020llu.log", (unsigned long long)end.segment);
    assert_int_equal(disk->ops->open(disk, path, false, &file), OK);
    assert_int_equal(disk->ops->write(file, end.offset - 500, bytes_str("x")), OK);
    disk->ops->close(file);
    struct commitlog *log = open_log(f.disk, false);
    assert_int_equal(commitlog_replay(log, count_record, NULL, &count, &f.fail), ERR_CORRUPT);
    commitlog_close(log);
}

static void test_writes_go_on_during_a_sync(void **state)
{
    (void)state;
    send_batch(0, 100);
    assert_int_equal(turn(), 1);
    assert_null(f.sync);
    assert_true(log_writer_deadline(&f.writer).us == f.now.mono.us + 10 * SECOND);
    f.now.mono.us += 10 * SECOND;
    assert_int_equal(turn(), 0);
    assert_non_null(f.sync);
    send_batch(0, 100);
    send_batch(1, 100);
    assert_int_equal(turn(), 3);
    assert_false(f.messages[0].synced);
    /* Up to 15 s after the last sync that has ended began; here, after the first write. */
    f.now.mono.us += 5 * SECOND;
    send_batch(0, 100);
    assert_int_equal(turn(), 1);
    f.now.mono.us += 1;
    send_batch(1, 100);
    send_batch(2, 100);
    assert_int_equal(turn(), 0);
    f.now.mono.us += 20 * SECOND;
    assert_int_equal(turn(), 0);
    end_sync();
    /* It began 5 s before they were written. The next one begins at once. */
    assert_int_equal(turn(), 6);
    assert_non_null(f.sync);
    end_sync();
    assert_int_equal(turn(), 0);
    become_idle();
    /* After a quiet hour nothing is behind. */
    f.now.mono.us += 3600ll * SECOND;
    send_batch(0, 100);
    assert_int_equal(turn(), 1);
    assert_null(f.sync);
}

static void test_who_asks_for_a_sync_waits_for_it(void **state)
{
    (void)state;
    send_batch(0, 100);
    assert_int_equal(turn(), 1);
    hand_in(SHARDS, true);
    assert_int_equal(turn(), 0);
    assert_non_null(f.sync);
    /* What comes during a sync is covered by the next. */
    send_batch(1, 100);
    hand_in(SHARDS + 1, true);
    assert_int_equal(turn(), 2);
    end_sync();
    assert_int_equal(turn(), 1 << SHARDS);
    assert_true(f.messages[SHARDS].synced);
    assert_non_null(f.sync);
    end_sync();
    assert_int_equal(turn(), 1 << (SHARDS + 1));
    /* All is synced already. */
    hand_in(SHARDS, true);
    assert_int_equal(turn(), 1 << SHARDS);
    assert_null(f.sync);
}

static void test_a_full_segment_waits_for_its_sync(void **state)
{
    (void)state;
    for (int i = 0; i < 3; i++) {
        send_batch(0, SEGMENT_BYTES / 4);
        assert_int_equal(turn(), 1);
        assert_non_null(f.sync); /* so much is not left to the change of segments */
    }
    /* The next one is there. The one after it needs the end of this one. */
    send_batch(0, SEGMENT_BYTES / 2);
    send_batch(1, 100);
    assert_int_equal(turn(), 3);
    send_batch(0, SEGMENT_BYTES / 2);
    assert_int_equal(turn(), 0);
    assert_int_equal(turn(), 0);
    end_sync();
    assert_int_equal(turn(), 1);
    assert_true(commitlog_bytes(f.log) == 3 * SEGMENT_BYTES);
}

static void test_a_failed_sync_is_final(void **state)
{
    (void)state;
    send_batch(0, 100);
    hand_in(SHARDS, true);
    assert_int_equal(turn(), 1);
    disk_sim_fail_at(f.disk, disk_sim_operations(f.disk), ERR_IO, false);
    end_sync();
    assert_int_equal(turn(), 0);
    assert_int_equal(f.writer.failed, ERR_IO);
}

enum { LARGE_GROUP = SEGMENT_BYTES / 64 };

static void begin_overlapping_sync(void)
{
    f.node.sync_mode = SYNC_GROUP;
    f.node.job_threads.log = 1;
    f.writer.syncs_begun = f.writer.syncs_ended = UINT32_MAX; /* they are about to wrap around */
    send_batch(0, 100);
    assert_int_equal(turn(), 1); /* a small group is not worth the change of threads */
    send_batch(0, LARGE_GROUP);
    assert_int_equal(turn(), 0);
    assert_int_equal(f.sync->head.to, ENDPOINT_JOBS + 2);
}

static void test_a_group_is_written_while_the_last_one_is_synced(void **state)
{
    (void)state;
    begin_overlapping_sync();
    uint64_t room = commitlog_room(f.log);
    send_batch(1, LARGE_GROUP);
    assert_int_equal(turn(), 0);
    assert_true(commitlog_room(f.log) < room);
    assert_true(log_writer_deadline(&f.writer).us == MONO_NEVER.us);
    end_sync();
    assert_int_equal(turn(), 1); /* that sync began before the second group was written */
    send_batch(2, 100);
    end_sync();
    assert_int_equal(turn(), 2);
    assert_true(log_writer_deadline(&f.writer).us <= f.now.mono.us);
    assert_int_equal(turn(), 4);
    assert_true(f.messages[0].synced && f.messages[1].synced && f.messages[2].synced);
    become_idle();
}

static void test_a_failed_overlapping_sync_answers_nothing(void **state)
{
    (void)state;
    begin_overlapping_sync();
    disk_sim_fail_at(f.disk, disk_sim_operations(f.disk), ERR_IO, false);
    end_sync();
    assert_int_equal(turn(), 0);
    assert_int_equal(f.writer.failed, ERR_IO);
}

static err_t note_record(void *ctx, uint32_t shard, uint64_t seq, struct bytes mutation)
{
    (void)mutation;
    ((uint64_t *)ctx)[shard] = seq;
    return OK;
}

static void check_power_loss(struct prng *r, const uint64_t *answered)
{
    uint64_t replayed[SHARDS] = {0};
    struct disk_sim *after = disk_sim_power_loss(f.disk, r);
    struct commitlog *log = open_log(after, false);
    assert_int_equal(commitlog_replay(log, note_record, NULL, replayed, &f.fail), OK);
    for (int i = 0; i < SHARDS; i++)
        assert_true(replayed[i] >= answered[i]);
    commitlog_close(log);
    disk_sim_free(after);
}

/* The disk syncs at once, and the writer learns of it some turns later. So a write in between is as
 * unsafe as it can be. */
static void test_overlapping_syncs_survive_a_power_loss_after_any_turn(void **state)
{
    (void)state;
    uint64_t answered[SHARDS] = {0};
    unsigned overlaps = 0;
    struct prng r;
    prng_init(&r, 1);
    commitlog_close(f.log);
    f.writer.log = f.log = open_log(f.disk, true);
    assert_int_equal(commitlog_replay(f.log, no_record, NULL, NULL, &f.fail), OK);
    f.node.sync_mode = SYNC_GROUP;
    f.node.job_threads.log = 1;
    f.holds_next = true;
    while (commitlog_segments(f.log) < SEGMENTS_MAX) {
        int shard = (int)prng_below(&r, SHARDS);
        if (f.sync && prng_below(&r, 3) == 0)
            give_back(&f.sync);
        if (f.next && prng_below(&r, 3) == 0)
            end_next();
        bool was_syncing = f.sync != NULL;
        if (answered[shard] == f.seq[shard]) {
            send_batch(shard, (size_t)64 << prng_below(&r, 8));
            overlaps += was_syncing;
        }
        unsigned answers = turn();
        for (int i = 0; i < SHARDS; i++)
            answered[i] += answers >> i & 1;
        check_power_loss(&r, answered);
        if (f.sync && !was_syncing)
            commitlog_sync_run(f.sync->sync);
    }
    assert_true(overlaps > 20);
}

/* Where each write is synced, changing segments costs three syncs, and no file is made then. */
static void test_the_next_segment_is_made_beside(void **state)
{
    (void)state;
    f.node.sync_mode = SYNC_GROUP;
    f.holds_next = true;
    send_batch(0, SEGMENT_BYTES / 8);
    assert_int_equal(turn(), 1);
    assert_null(f.next);
    send_batch(0, SEGMENT_BYTES / 2);
    assert_int_equal(turn(), 1);
    end_next(); /* the file is there */
    assert_int_equal(turn(), 0);
    send_batch(0, SEGMENT_BYTES / 2);
    send_batch(1, 100);
    uint64_t before = disk_sim_operations(f.disk);
    assert_int_equal(turn(), 3); /* though the jobs are late with writing its blocks */
    /* header, name, content; sync, header, sync, directory; the checkpoint opened and written */
    assert_int_equal(disk_sim_operations(f.disk) - before, 9);
    assert_true(f.messages[0].synced && f.messages[1].synced);
    end_next(); /* it keeps its hands off the log's file now */
    assert_int_equal(disk_sim_operations(f.disk) - before, 9);
}

/* The disk is full: the log does not try again and again, and a write that needs room says so. */
static void test_no_room_for_the_next_segment(void **state)
{
    (void)state;
    f.node.sync_mode = SYNC_GROUP;
    f.holds_next = true;
    disk_sim_set_capacity(f.disk, SEGMENT_BYTES);
    send_batch(0, SEGMENT_BYTES / 2);
    assert_int_equal(turn(), 1);
    end_next();
    assert_int_equal(turn(), 0);
    assert_null(f.next);
    disk_sim_set_capacity(f.disk, UINT64_MAX);
    send_batch(0, SEGMENT_BYTES / 2);
    assert_int_equal(turn(), 1);
}

static void flushed(int shard)
{
    struct message_trim *t = calloc(1, sizeof *t);
    assert_non_null(t);
    *t = (struct message_trim){.head = {.to = ENDPOINT_LOG, .verb = VERB_LOG_TRIM},
                               .shard = (uint16_t)shard,
                               .flushed_seq = f.seq[shard]};
    f.flushes_asked &= ~(1u << shard);
    log_writer_message(&f.writer, &t->head);
}

/* The log has one segment, of which a third is used, and the disk has only the reserve left. */
static struct reserve *fill_disk(void)
{
    enum { RESERVE_BYTES = 3 * SEGMENT_BYTES / 2, STATE_BYTES = 4096 };
    f.node.sync_mode = SYNC_GROUP;
    disk_sim_set_capacity(f.disk, SEGMENT_BYTES + RESERVE_BYTES + STATE_BYTES);
    f.node.room = room_open(&(struct room_options){.disk = disk_sim_disk(f.disk),
                                                   .directory = "data",
                                                   .shards = SHARDS,
                                                   .step_bytes = STATE_BYTES,
                                                   .segment_bytes = SEGMENT_BYTES,
                                                   .reserve_bytes = RESERVE_BYTES});
    send_batch(0, SEGMENT_BYTES / 3);
    assert_int_equal(turn(), 1);
    assert_int_equal(room_spare_bytes(f.node.room), 0); /* which looks at the disk */
    return room_share(f.node.room, SHARE_LEVELS);
}

/* The shard's flush waits for this batch, and only that flush can free a segment. */
static void test_a_batch_without_room_borrows_from_the_reserve(void **state)
{
    (void)state;
    struct reserve *reserve = fill_disk();
    send_batch(0, 2 * SEGMENT_BYTES / 3);
    assert_int_equal(turn(), 1);
    assert_in_range(reserve_lacks(reserve), 1, SEGMENT_BYTES - 1);
    assert_int_equal(f.flushes_asked, 1);
    flushed(0);
    send_batch(0, SEGMENT_BYTES / 2); /* into the file of the first segment */
    assert_int_equal(turn(), 1);
    assert_in_range(reserve_lacks(reserve), 0, 4096); /* the checkpoint may have taken a block */
    room_close(f.node.room);
}

/* Flushes keep what they have borrowed, because a level's file does not shrink. */
static void test_the_log_can_borrow_after_the_flushes(void **state)
{
    (void)state;
    struct reserve *reserve = fill_disk();
    struct disk *d = disk_sim_disk(f.disk);
    struct disk_file *level;
    reserve_lend_bytes(reserve, RESERVE_FOR_JOB, UINT64_MAX);
    uint64_t half = reserve_lacks(reserve), free_bytes;
    assert_int_equal(d->ops->free_bytes(d, "data", &free_bytes), OK);
    assert_int_equal(d->ops->open(d, "level", true, &level), OK);
    assert_int_equal(d->ops->preallocate(level, free_bytes), OK);
    d->ops->close(level);
    reserve_take_back(reserve);
    send_batch(0, SEGMENT_BYTES / 2);
    send_batch(1, SEGMENT_BYTES / 4);
    assert_int_equal(turn(), 1 | 2);
    assert_in_range(reserve_lacks(reserve), half + 1, half + half / 2);
    room_close(f.node.room);
}

/* Shards refuse writes while the log has less than half a segment, so no batch would end it. */
static void test_a_log_with_one_file_reuses_it(void **state)
{
    (void)state;
    fill_disk();
    for (int i = 0; i < 20; i++) {
        send_batch(0, SEGMENT_BYTES / 3);
        assert_int_equal(turn(), 1);
        assert_true(commitlog_room(f.log) >= SEGMENT_BYTES / 4); /* it keeps the rest for now */
        flushed(0);
        turn();
        assert_true(commitlog_room(f.log) >= SEGMENT_BYTES / 2);
    }
    room_close(f.node.room);
}

static void test_small_batches_share_a_short_segment(void **state)
{
    (void)state;
    fill_disk();
    send_batch(0, 2 * SEGMENT_BYTES / 3);
    send_batch(1, 100);
    send_batch(2, 100);
    assert_int_equal(turn(), 1 | 2 | 4);
    assert_int_equal(commitlog_segments(f.log), 2);
    room_close(f.node.room);
}

static void test_short_segments_are_limited(void **state)
{
    (void)state;
    fill_disk();
    struct message *refused = NULL;
    for (int i = 0; i < 100 && refused == NULL; i++) {
        turn();
        send_batch(0, 3000);
        log_writer_append(&f.writer);
        refused = message_pop(&f.writer.out);
    }
    assert_true(refused && refused->err == ERR_DISK_FULL);
    assert_int_equal(commitlog_segments(f.log), 1 + 2 * SHARDS);
    room_close(f.node.room);
}

/* The log asks for flushes when it is too large, though its oldest segment needs none. */
static void test_a_flushed_segment_does_not_hold_back_the_others(void **state)
{
    (void)state;
    f.node.sync_mode = SYNC_GROUP;
    send_batch(0, SEGMENT_BYTES / 4 * 3);
    assert_int_equal(turn(), 1);
    flushed(0);
    assert_true(commitlog_bytes(f.log) == SEGMENT_BYTES); /* the newest stays */
    for (int i = 0; i < SEGMENTS_MAX; i++) {
        assert_int_equal(f.flushes_asked, 0);
        send_batch(1, SEGMENT_BYTES / 4 * 3);
        assert_int_equal(turn(), 2);
    }
    assert_true(commitlog_bytes(f.log) == SEGMENTS_MAX * SEGMENT_BYTES);
    assert_int_equal(f.flushes_asked, 0);
    send_batch(1, SEGMENT_BYTES / 4 * 3);
    assert_int_equal(turn(), 2);
    assert_int_equal(f.flushes_asked, 2);
    flushed(1);
    assert_true(commitlog_bytes(f.log) == SEGMENT_BYTES);
}

static void test_a_long_log_asks_for_a_flush_on_each_thread(void **state)
{
    (void)state;
    f.node.sync_mode = SYNC_GROUP;
    f.node.job_threads.flush = 2;
    for (int i = 0; i < SEGMENTS_MAX + SHARDS; i++) {
        send_batch(i % SHARDS, SEGMENT_BYTES / 4 * 3);
        turn();
        assert_int_equal(f.flushes_asked, i < SEGMENTS_MAX ? 0 : i == SEGMENTS_MAX ? 1 : 1 | 2);
    }
    flushed(1);
    turn();
    assert_int_equal(f.flushes_asked, 1 | 4);
    flushed(0);
    flushed(2);
    turn();
    assert_int_equal(f.flushes_asked, 0);
}

static void ask(struct message_admin *m, enum admin_call_kind call, json_t *args)
{
    *m = (struct message_admin){
        .head = {.to = ENDPOINT_LOG, .verb = VERB_ADMIN, .needs_reply = true},
        .call = call,
        .args = args,
        .fail.arena = &f.arena};
    log_writer_message(&f.writer, &m->head);
    turn();
}

static void test_a_rotation_waits_for_the_sync_and_then_for_flushes(void **state)
{
    (void)state;
    struct message_admin rotate, trimmed;
    send_batch(0, 100);
    send_batch(1, 100);
    hand_in(SHARDS, true);
    assert_int_equal(turn(), 3);
    ask(&rotate, ADMIN_LOG_ROTATE, NULL);
    assert_false(rotate.head.is_reply);
    end_sync();
    turn();
    assert_true(rotate.head.is_reply);
    ask(&trimmed, ADMIN_LOG_TRIMMED, rotate.result);
    flushed(0);
    turn();
    assert_false(trimmed.head.is_reply);
    flushed(1);
    turn();
    assert_true(trimmed.head.is_reply);
    assert_int_equal(commitlog_segments(f.log), 1);
    json_decref(rotate.result);
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(test_writes_go_on_during_a_sync),
        T(test_damage_to_the_last_write_of_an_idle_log_is_found),
        T(test_who_asks_for_a_sync_waits_for_it),
        T(test_a_full_segment_waits_for_its_sync),
        T(test_a_failed_sync_is_final),
        T(test_a_group_is_written_while_the_last_one_is_synced),
        T(test_a_failed_overlapping_sync_answers_nothing),
        T(test_overlapping_syncs_survive_a_power_loss_after_any_turn),
        T(test_the_next_segment_is_made_beside),
        T(test_no_room_for_the_next_segment),
        T(test_a_batch_without_room_borrows_from_the_reserve),
        T(test_the_log_can_borrow_after_the_flushes),
        T(test_a_log_with_one_file_reuses_it),
        T(test_small_batches_share_a_short_segment),
        T(test_short_segments_are_limited),
        T(test_a_flushed_segment_does_not_hold_back_the_others),
        T(test_a_long_log_asks_for_a_flush_on_each_thread),
        T(test_a_rotation_waits_for_the_sync_and_then_for_flushes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
