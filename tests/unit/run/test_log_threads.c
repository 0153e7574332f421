// The commit log with real threads and files: shards append and trim, the log's thread writes, and
// the jobs' thread syncs and prepares segments meanwhile. They talk through mailboxes and sleep in
// libev as the node's threads do, so a lost wake-up hangs the test. A replay must find every record
// that was not trimmed. The thread sanitizer checks what the log lends to the jobs.
#include "server/node/jobs.h"
#include "server/node/log_writer.h"
#include "server/run/mailbox.h"
#include "storage/log/disk.h"
#include "storage/log/log_record.h"
#include "tests/unit/storage/remove_directory.h"

#include <ev.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { SHARDS = 3, LOG = SHARDS, JOBS, THREADS };
enum { RECORDS = 120, TRIMMED = RECORDS / 2, RECORD_BYTES = 3000, SEGMENT_BYTES = 64 * 1024 };

static struct fixture {
    char directory[32];
    struct arena arena;
    struct fail fail;
    struct disk disk;
    struct node node;
    struct log_writer writer;
    struct worker {
        struct mailbox mailbox;
        struct ev_loop *ev;
        ev_async wake;
        pthread_t id;
    } workers[THREADS];
    unsigned syncs, next_steps;           // that the jobs were given
    uint64_t first[SHARDS], last[SHARDS]; // of the replay
} f;

static void post(struct message *m)
{
    struct worker *to = &f.workers[m->to == ENDPOINT_LOG    ? LOG
                                   : m->to == ENDPOINT_JOBS ? JOBS
                                                            : m->to];
    struct message_queue q = {0};
    message_push(&q, m);
    if (mailbox_push(&to->mailbox, &q))
        ev_async_send(to->ev, &to->wake);
}

static struct message_queue wait_for_mail(struct worker *w)
{
    struct message_queue q = {0};
    while (mailbox_take(&w->mailbox, &q) == 0)
        ev_run(w->ev, EVRUN_ONCE);
    return q;
}

static struct bytes record_of(uint32_t shard, uint64_t seq, uint8_t out[RECORD_BYTES])
{
    return bytes_of(memset(out, (int)(seq * SHARDS + shard), RECORD_BYTES), RECORD_BYTES);
}

static void *run_shard(void *worker)
{
    uint16_t shard = (uint16_t)((struct worker *)worker - f.workers);
    uint8_t record[RECORD_BYTES];
    for (uint64_t seq = 1; seq <= RECORDS; seq++) {
        struct message_log l = {
            .head = {.from = shard, .to = ENDPOINT_LOG, .verb = VERB_LOG_APPEND},
            .last_seq = seq,
            .sync = f.node.sync_mode != SYNC_PERIODIC || seq % 16 == 0};
        log_record_put(&l.batch, shard, seq, record_of(shard, seq, record));
        post(&l.head);
        ensure(wait_for_mail(worker).head == &l.head && l.head.err == OK);
        ensure(l.synced || (f.node.sync_mode == SYNC_PERIODIC && !l.sync));
        buf_free(&l.batch);
        if (seq > TRIMMED)
            continue;
        struct message_trim *t = xcalloc(1, sizeof *t);
        *t = (struct message_trim){{.to = ENDPOINT_LOG, .verb = VERB_LOG_TRIM}, shard, seq};
        post(&t->head);
    }
    return NULL;
}

// It ends after VERB_STOP, when the jobs have given everything back.
static void *run_log(void *worker)
{
    struct now now = {{1}, {0}};
    bool stops = false;
    for (unsigned lent = 0; !stops || lent; now.mono.us++) {
        struct message_queue in = {0};
        if (log_writer_deadline(&f.writer).us > now.mono.us)
            in = wait_for_mail(worker);
        for (struct message *m; (m = message_pop(&in));) {
            lent -= m->verb == VERB_LOG_SYNC;
            if (m->verb == VERB_STOP)
                stops = true;
            else
                log_writer_message(&f.writer, m);
        }
        log_writer_end_turn(&f.writer, now);
        ensure(f.writer.failed == OK);
        for (struct message *m; (m = message_pop(&f.writer.out));) {
            lent += m->verb == VERB_LOG_SYNC;
            post(m);
        }
    }
    return NULL;
}

static void *run_jobs(void *worker)
{
    struct jobs j;
    jobs_init(&j);
    for (;;) {
        struct message_queue in = wait_for_mail(worker);
        if (in.head->verb == VERB_STOP)
            break;
        for (struct message *m; (m = message_pop(&in));) {
            ++*(container_of(m, struct message_sync, head)->sync ? &f.syncs : &f.next_steps);
            jobs_message(&j, m);
        }
        while (jobs_step(&j, (struct now){{1}, {0}}))
            post(message_pop(&j.out));
    }
    jobs_free(&j);
    return NULL;
}

static void on_wake(struct ev_loop *ev, ev_async *w, int events)
{
    (void)ev, (void)w, (void)events;
}

static void run_threads(void)
{
    for (struct worker *w = f.workers; w < f.workers + THREADS; w++) {
        w->ev = ev_loop_new(EVFLAG_NOENV | EVBACKEND_EPOLL);
        ev_async_init(&w->wake, on_wake);
        ev_async_start(w->ev, &w->wake);
    }
    for (int i = 0; i < THREADS; i++) {
        void *(*run)(void *) = i == LOG ? run_log : i == JOBS ? run_jobs : run_shard;
        assert_int_equal(pthread_create(&f.workers[i].id, NULL, run, &f.workers[i]), 0);
    }
    for (int i = 0; i < THREADS; i++) {
        struct message stop = {.to = i == LOG ? ENDPOINT_LOG : ENDPOINT_JOBS, .verb = VERB_STOP};
        if (i >= SHARDS)
            post(&stop);
        pthread_join(f.workers[i].id, NULL);
    }
    for (int i = 0; i < THREADS; i++)
        ev_loop_destroy(f.workers[i].ev);
}

static err_t check_record(void *ctx, uint32_t shard, uint64_t seq, struct bytes mutation)
{
    uint8_t record[RECORD_BYTES];
    (void)ctx;
    if (f.first[shard] == 0)
        f.first[shard] = seq;
    else
        assert_int_equal(seq, f.last[shard] + 1);
    f.last[shard] = seq;
    assert_true(bytes_equal(mutation, record_of(shard, seq, record)));
    return OK;
}

static struct commitlog *open_log(void)
{
    struct commitlog *log;
    struct commitlog_options o = {.directory = f.directory,
                                  .segment_bytes = SEGMENT_BYTES,
                                  .total_bytes_max = 1 << 30,
                                  .shards = SHARDS,
                                  .is_direct = f.node.sync_mode != SYNC_PERIODIC,
                                  .syncs_seldom = f.node.sync_mode == SYNC_PERIODIC};
    assert_int_equal(commitlog_open(&f.disk, &o, &log, &f.fail), OK);
    assert_int_equal(commitlog_replay(log, check_record, NULL, NULL, &f.fail), OK);
    return log;
}

static void write_and_replay(enum sync_mode mode, bool has_sync_thread)
{
    static const uint64_t flushed[SHARDS];
    // With a period of 0, one sync follows the other.
    f.node = (struct node){.topology = {.shards = SHARDS},
                           .job_threads.log = has_sync_thread,
                           .sync_mode = mode,
                           .sync_lag_us = 1 << 30};
    struct commitlog *log = open_log();
    log_writer_init(&f.writer, &f.node, log, flushed);
    run_threads();
    assert_int_equal(commitlog_finish(log, &f.fail), OK);
    log_writer_free(&f.writer);
    commitlog_close(log);

    commitlog_close(open_log());
    for (int i = 0; i < SHARDS; i++) {
        assert_in_range(f.first[i], 1, TRIMMED + 1);
        assert_int_equal(f.last[i], RECORDS);
    }
    assert_true(f.next_steps > 0);
    assert_int_equal(f.syncs > 0, mode == SYNC_PERIODIC || has_sync_thread);
}

static void test_the_log_syncs(void **state)
{
    (void)state;
    write_and_replay(SYNC_GROUP, false);
}

static void test_syncs_overlap_with_writes(void **state)
{
    (void)state;
    write_and_replay(SYNC_GROUP, true);
}

static void test_the_jobs_sync(void **state)
{
    (void)state;
    write_and_replay(SYNC_PERIODIC, false);
}

static int setup(void **state)
{
    (void)state;
    f = (struct fixture){.directory = "/tmp/log-threads-XXXXXX", .fail.arena = &f.arena};
    arena_init(&f.arena, 0);
    disk_real_init(&f.disk);
    return mkdtemp(f.directory) == NULL;
}

static int teardown(void **state)
{
    (void)state;
    arena_free(&f.arena);
    return remove_directory(f.directory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_the_log_syncs, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_jobs_sync, setup, teardown),
        cmocka_unit_test_setup_teardown(test_syncs_overlap_with_writes, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
