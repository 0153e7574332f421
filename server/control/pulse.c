/* See pulse.h. */
#include "server/control/pulse.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    LATE_US = 250 * 1000,
    PROMPT_US = 100 * 1000,
    CALM_US = 10 * 1000 * 1000,
    STUCK_BEATS = 4,
    REPELS_BEATS = 10,
    GIVEN_UP_BEATS = 20,
    JOBS_STUCK_BEATS = 20,
    JOBS_REPEL_BEATS = 30,
    NAME_MAX_BYTES = 32,
};

void pulses_init(struct pulses *p, uint32_t loops_count, struct job_threads jobs,
                 struct mono_us now)
{
    *p = (struct pulses){.loops_count = loops_count,
                         .count = loops_count + 1 + job_threads_count(jobs),
                         .jobs = jobs,
                         .due = {now.us + PULSE_BEAT_US}};
    p->threads = xcalloc(p->count, sizeof *p->threads);
}

void pulses_free(struct pulses *p)
{
    free(p->threads);
}

/* The loops are followed by the commit log and the job threads. */
static uint16_t endpoint_of(const struct pulses *p, const struct pulse *x)
{
    uint32_t at = (uint32_t)(x - p->threads), service = at - p->loops_count;
    return (uint16_t)(at < p->loops_count ? ENDPOINT_LANE + at
                      : service == 0      ? ENDPOINT_LOG
                                          : ENDPOINT_JOBS + service - 1);
}

static bool is_jobs(const struct pulses *p, const struct pulse *x)
{
    return x > p->threads + p->loops_count;
}

/* As top -H shows it. */
static const char *name_of(const struct pulses *p, const struct pulse *x, char *text)
{
    uint16_t endpoint = endpoint_of(p, x);
    if (is_jobs(p, x))
        return job_thread_name(p->jobs, endpoint - ENDPOINT_JOBS, text);
    if (endpoint == ENDPOINT_LOG)
        return "commitlog";
    snprintf(text, NAME_MAX_BYTES, "loop-%u", (unsigned)(x - p->threads));
    return text;
}

static bool is_stuck(const struct pulses *p, const struct pulse *x)
{
    return x->beats_owed >= (is_jobs(p, x) ? JOBS_STUCK_BEATS : STUCK_BEATS);
}

static void send_pulse(struct pulses *p, struct pulse *x, struct mono_us now,
                       struct message_queue *out)
{
    x->message.head = (struct message){
        .from = ENDPOINT_CONTROL, .to = endpoint_of(p, x), .verb = VERB_PULSE, .needs_reply = true};
    x->message.troubles.set = 0;
    x->is_owed = true;
    x->sent = now;
    message_push(out, &x->message.head);
}

void pulses_beat(struct pulses *p, struct mono_us now, struct message_queue *out)
{
    p->due.us = now.us + PULSE_BEAT_US;
    for (struct pulse *x = p->threads; x < p->threads + p->count; x++) {
        if (!x->is_owed)
            send_pulse(p, x, now, out);
        else if (++x->beats_owed >= (is_jobs(p, x) ? JOBS_REPEL_BEATS : REPELS_BEATS) ||
                 (is_stuck(p, x) && pulses_repel(p, now)))
            p->repels_until.us = now.us + CALM_US;
    }
}

void pulses_take_answer(struct pulses *p, struct message *m)
{
    struct pulse *x = container_of(m, struct pulse, message.head);
    struct mono_us at = x->message.answered;
    char name[NAME_MAX_BYTES];
    x->took_us = at.us - x->sent.us;
    x->late_count = x->took_us > LATE_US && !is_jobs(p, x) ? x->late_count + 1 : 0;
    bool was_slow = at.us < p->slow_until.us, is_slow = is_stuck(p, x) || x->late_count >= 2;
    if (is_slow)
        snprintf(p->slow_cause, sizeof p->slow_cause, "its thread %s took %.1f s to answer",
                 name_of(p, x, name), (double)x->took_us / 1e6);
    if (is_slow || (was_slow && x->took_us >= PROMPT_US && !is_jobs(p, x)))
        p->slow_until.us = at.us + CALM_US;
    x->is_owed = false;
    x->beats_owed = 0;
    x->said = x->message.troubles;
}

void pulses_tell(const struct pulses *p, struct mono_us now, struct troubles *out)
{
    char name[NAME_MAX_BYTES];
    for (const struct pulse *x = p->threads; x && x < p->threads + p->count; x++) {
        if (is_stuck(p, x))
            troubles_add(out, TROUBLE_STUCK, "its thread %s does not answer", name_of(p, x, name));
        for (enum trouble i = 0; i < TROUBLES_COUNT; i++)
            if (troubles_have(&x->said, i))
                troubles_add(out, i, "%s", x->said.of[i].cause);
    }
    if (now.us < p->slow_until.us && !troubles_have(out, TROUBLE_STUCK))
        troubles_add(out, TROUBLE_SLOW, "%s", p->slow_cause);
}

bool pulses_repel(const struct pulses *p, struct mono_us now)
{
    return now.us < p->repels_until.us;
}

bool pulses_give_up(const struct pulses *p, uint32_t loop)
{
    return loop < p->count && p->threads[loop].beats_owed >= GIVEN_UP_BEATS;
}

int64_t pulses_wait_us(const struct pulses *p, uint32_t thread)
{
    const struct pulse *x = &p->threads[thread];
    int64_t owed_us = (int64_t)x->beats_owed * PULSE_BEAT_US;
    return owed_us > x->took_us ? owed_us : x->took_us;
}
