/* The scheduler of a data file, with jobs that do nothing. */
#include "server/shard/file_job.h"
#include "server/shard/node.h"
#include "tests/aborts.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { JOBS = 3, TURNS = 4, FLUSH_THREADS = 3 };

static struct file_scheduler scheduler;
static struct message_queue out;
static struct job_pace pace;
static struct node node = {.job_pace = &pace, .job_threads = {.flush = FLUSH_THREADS, .merge = 2}};
static struct fake {
    struct file_job job;
    struct file_job_calls calls;
    bool declines;
    int waited; /* turns of other jobs that have ended since it asked */
} fakes[JOBS];

static bool begin(struct file_job *j)
{
    struct fake *f = container_of(j, struct fake, job);
    f->waited = 0;
    if (!f->declines)
        file_job_send(j, JOB_SHARE_HALF);
    return !f->declines;
}

static void end(struct file_job *j, err_t err)
{
    assert_int_equal(err, OK);
    assert_false(file_job_is_out(j));
}

static void start(enum job_class a, enum job_class b, enum job_class c)
{
    const enum job_class classes[JOBS] = {a, b, c};
    out = (struct message_queue){0};
    job_pace_init(&pace);
    file_scheduler_init(&scheduler, 0, &out, &node);
    for (int i = 0; i < JOBS; i++) {
        fakes[i] = (struct fake){.calls = {.class = classes[i], .begin = begin, .end = end}};
        file_job_init(&fakes[i].job, &scheduler, &fakes[i].calls);
    }
}

static void dispatch(void)
{
    file_scheduler_dispatch(&scheduler);
    file_scheduler_check_invariants(&scheduler);
}

static void return_oldest(void)
{
    struct message_queue reply = {0};
    message_reply(&reply, message_pop(&out), OK);
    message_returned(message_pop(&reply));
}

/* The jobs with a bit in `askers` ask, and then one job has its turn. */
static void take_turn(unsigned askers)
{
    for (int i = 0; i < JOBS; i++)
        if (askers >> i & 1)
            file_job_ask(&fakes[i].job, false);
    dispatch();
    if (scheduler.writer)
        return_oldest();
    assert_null(out.head);
    for (int i = 0; i < JOBS; i++) {
        fakes[i].waited += !list_empty(&fakes[i].job.item);
        /* Others wait for at most one turn of each other, and a flush before and after that. */
        assert_in_range(fakes[i].waited, 0, fakes[i].calls.class == JOB_CLASS_FLUSH ? 1 : 3);
    }
}

/* A flush beside every pair of other classes. They ask in every pattern, and then all the time.
 * The jobs of vector indexes never ask for the file. */
static void a_flush_waits_one_turn_and_nobody_starves(void **state)
{
    (void)state;
    for (enum job_class a = JOB_CLASS_FLUSH + 1; a < JOB_CLASSES; a++)
        for (enum job_class b = JOB_CLASS_FLUSH + 1; b < JOB_CLASSES; b++)
            for (unsigned pattern = 0; pattern < 1u << JOBS * TURNS; pattern++) {
                if (a == JOB_CLASS_VECTORS || b == JOB_CLASS_VECTORS)
                    break;
                start(a, b, JOB_CLASS_FLUSH);
                for (int turn = 0; turn < 3 * TURNS; turn++)
                    take_turn(turn < TURNS ? pattern >> JOBS * turn : ~0u);
                for (int turn = 0; turn < JOBS; turn++)
                    take_turn(0);
                assert_true(file_scheduler_is_idle(&scheduler));
            }
}

static void the_file_waits_for_a_job_that_is_out(void **state)
{
    (void)state;
    start(JOB_CLASS_COPY, JOB_CLASS_MERGE, JOB_CLASS_FLUSH);
    file_job_send(&fakes[0].job, JOB_SHARE_HALF);
    file_job_ask(&fakes[0].job, false);
    file_job_ask(&fakes[1].job, false);
    dispatch();
    assert_null(scheduler.writer);
    return_oldest();
    dispatch();
    assert_true(file_job_is_writer(&fakes[0].job));
}

static void the_writer_hurries_for_an_urgent_job(void **state)
{
    (void)state;
    start(JOB_CLASS_MAINTENANCE, JOB_CLASS_MAINTENANCE, JOB_CLASS_FLUSH);
    fakes[0].declines = true;
    file_job_ask(&fakes[0].job, false);
    file_job_ask(&fakes[1].job, false);
    dispatch();
    assert_true(file_job_is_writer(&fakes[1].job));
    for (int is_urgent = 0; is_urgent < 2; is_urgent++) {
        file_job_ask(&fakes[2].job, is_urgent);
        dispatch();
        assert_int_equal(fakes[1].job.is_urgent, is_urgent);
    }
}

static void a_merge_goes_to_the_thread_with_the_fewest_jobs(void **state)
{
    (void)state;
    start(JOB_CLASS_MERGE, JOB_CLASS_MERGE, JOB_CLASS_MERGE);
    for (int i = 0; i < JOBS; i++) {
        file_job_send(&fakes[i].job, JOB_SHARE_HALF);
        assert_int_equal(fakes[i].job.head.to, ENDPOINT_JOBS + FLUSH_THREADS + i % 2);
    }
    return_oldest();
    file_job_send(&fakes[0].job, JOB_SHARE_HALF);
    assert_int_equal(fakes[0].job.head.to, ENDPOINT_JOBS + FLUSH_THREADS);
}

static uint32_t send_to_thread(int which)
{
    file_job_send(&fakes[which].job, JOB_SHARE_HALF);
    return fakes[which].job.head.to - ENDPOINT_JOBS;
}

static void a_shard_uses_one_flush_thread_at_a_time(void **state)
{
    (void)state;
    start(JOB_CLASS_COPY, JOB_CLASS_FLUSH, JOB_CLASS_MAINTENANCE);
    job_pace_enter_thread(&pace, 0); /* for another shard */
    assert_int_equal(send_to_thread(0), 1);
    assert_int_equal(send_to_thread(1), 1);
    return_oldest();
    assert_int_equal(send_to_thread(2), 1);
    return_oldest();
    return_oldest();
    job_pace_enter_thread(&pace, 1);
    assert_int_equal(send_to_thread(1), 2);
}

static void a_nearly_full_disk_has_one_thread_of_each_kind(void **state)
{
    (void)state;
    struct disk_sim *disk = disk_sim_new();
    node.room = room_open(&(struct room_options){
        .disk = disk_sim_disk(disk), .directory = "data", .shards = 1, .step_bytes = 4096});
    for (uint32_t has_room = 0; has_room < 2; has_room++) {
        disk_sim_set_capacity(disk, has_room ? 1 << 20 : 4096);
        room_spare_bytes(node.room); /* which looks at the disk */
        start(JOB_CLASS_FLUSH, JOB_CLASS_MERGE, JOB_CLASS_MERGE);
        job_pace_enter_thread(&pace, 0);
        assert_int_equal(send_to_thread(0), has_room);
        assert_int_equal(send_to_thread(1), FLUSH_THREADS);
        assert_int_equal(send_to_thread(2), FLUSH_THREADS + has_room);
    }
    room_close(node.room);
    node.room = NULL;
    disk_sim_free(disk);
}

static void broken_invariants_are_found(void **state)
{
    (void)state;
    struct file_scheduler *f = &scheduler;
    struct file_job *j = &fakes[0].job;
    start(JOB_CLASS_COPY, JOB_CLASS_MERGE, JOB_CLASS_FLUSH);
    assert_check_finds(file_scheduler_check_invariants(f), file_job_ask(j, false));
    assert_check_finds(file_scheduler_check_invariants(f), f->writer = j);
    file_job_ask(j, false);
    dispatch();
    assert_check_finds(file_scheduler_check_invariants(f), file_job_ask(j, false));
    assert_check_finds(file_scheduler_check_invariants(f), f->out_count = 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_flush_waits_one_turn_and_nobody_starves),
        cmocka_unit_test(the_file_waits_for_a_job_that_is_out),
        cmocka_unit_test(the_writer_hurries_for_an_urgent_job),
        cmocka_unit_test(a_merge_goes_to_the_thread_with_the_fewest_jobs),
        cmocka_unit_test(a_shard_uses_one_flush_thread_at_a_time),
        cmocka_unit_test(a_nearly_full_disk_has_one_thread_of_each_kind),
        cmocka_unit_test(broken_invariants_are_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
