/* See cold_reads.h. */
#include "server/shard/cold_reads.h"

#include "server/shard/overload.h"

#include <stdlib.h>

enum {
    POLL_US_MIN = 100,
    /* A page is late after twice the usual time, and so much more. */
    LATE_US_MORE = 1000,
    /* With each page, the usual time grows by this part of itself at most. */
    USUAL_GROWTH = 16,
};

struct cold_read {
    struct message *message;
    uint64_t page;
    struct mono_us asked;
    uint32_t tries;
};

static uint32_t places_of(const struct shard *s)
{
    uint32_t share = COLD_FETCHES / s->node->topology.shards;
    return share > COLD_FETCHES_MIN ? share : COLD_FETCHES_MIN;
}

static bool has_step_left(const struct cold_reads *c)
{
    return c->debt <= c->total || c->is_off;
}

/* Index 0 is the oldest read in the ring. */
static struct cold_read *read_at(const struct shard *s, uint32_t index)
{
    return &s->cold.fetching[(s->cold.first + index) % places_of(s)];
}

static int64_t age_us_at(const struct shard *s, uint32_t index)
{
    return s->host.now.mono.us - read_at(s, index)->asked.us;
}

static bool is_late(const struct cold_reads *c, int64_t age_us)
{
    return age_us > 2 * c->usual_us + LATE_US_MORE;
}

void cold_reads_park(struct shard *s, struct message *m)
{
    struct cold_reads *c = &s->cold;
    uint32_t places = places_of(s);
    if (m->came.us == 0)
        m->came = s->host.now.mono;
    c->total++;
    if (c->count == places || (c->tries == 0 && (c->queued.head || !has_step_left(c)))) {
        message_push(&c->queued, m);
        return;
    }
    c->debt += c->tries == 0 ? COLD_TURNS : 0;
    if (c->fetching == NULL)
        c->fetching = xcalloc(places, sizeof *c->fetching);
    int64_t soon_us = s->host.now.mono.us + POLL_US_MIN;
    if (c->count == 0 || (c->due.us > soon_us && is_late(c, age_us_at(s, c->count - 1))))
        c->due.us = soon_us;
    *read_at(s, c->count++) =
        (struct cold_read){m, store_fetch(s->store), s->host.now.mono, c->tries + 1};
    s->host.coord.metrics.parked_reads++;
}

static void serve(struct shard *s, struct message *m, uint32_t tries)
{
    s->cold.total--;
    s->cold.debt += COLD_TURNS;
    s->cold.tries = tries;
    if (m->verb == VERB_READ)
        shard_read(s, container_of(m, struct message_read, head), 0);
    else
        shard_message(s, m);
    s->cold.tries = 0;
}

static void note_arrival(struct cold_reads *c, int64_t age_us)
{
    int64_t most_us = c->usual_us + c->usual_us / USUAL_GROWTH + 1;
    c->fetch_us = age_us > 0 ? age_us : 1;
    c->usual_us = c->usual_us && most_us < c->fetch_us ? most_us : c->fetch_us;
}

/* Takes a read out of the ring and serves it. Returns false if it goes on waiting for its page. */
static bool try_to_serve(struct shard *s, uint32_t index)
{
    struct cold_reads *c = &s->cold;
    struct cold_read read = *read_at(s, index);
    int64_t age_us = age_us_at(s, index);
    if (store_has_fetched(s->store, read.page))
        note_arrival(c, age_us);
    else if (age_us < COLD_PATIENCE_US && !c->is_off)
        return false;
    for (; index > 0; index--)
        *read_at(s, index) = *read_at(s, index - 1);
    c->first = (c->first + 1) % places_of(s);
    c->count--;
    serve(s, read.message, read.tries);
    return true;
}

/* They are judged by how long they have waited, so a disk that cannot keep up sheds load as a
 * processor does. A read's work is the time for which it occupies the shard's share of the disk. */
static void serve_queued(struct shard *s)
{
    struct cold_reads *c = &s->cold;
    struct message *m = message_pop(&c->queued);
    if (m->verb == VERB_READ &&
        !overload_admits_cold(s, &c->line, container_of(m, struct message_read, head),
                              c->fetch_us / places_of(s))) {
        c->total--;
        return;
    }
    serve(s, m, 1);
}

static bool has_place_for_queued(const struct shard *s)
{
    return s->cold.queued.head && s->cold.count < places_of(s);
}

/* Each look costs a system call, so the poll ends at the first missing page that is not late: those
 * behind it were requested even later. */
static void serve_arrived(struct shard *s)
{
    struct cold_reads *c = &s->cold;
    uint32_t late = 0;
    /* Reads that are parked again meanwhile wait for the next poll. */
    for (uint32_t left = c->count; left > 0; left--) {
        if (!has_step_left(c))
            return;
        if (try_to_serve(s, late))
            continue;
        if (!is_late(c, age_us_at(s, late)))
            break;
        late++;
    }
    /* The next poll is timed for the oldest read that is not late, or else for the newest. */
    int64_t us = c->count ? age_us_at(s, late < c->count ? late : late - 1) / 4 : 0;
    int64_t least_us = (int64_t)(late + 1) * POLL_US_MIN;
    c->due.us = s->host.now.mono.us + (us > least_us ? us : least_us);
}

void cold_reads_poll(struct shard *s)
{
    struct cold_reads *c = &s->cold;
    if (s->host.now.mono.us >= c->due.us)
        serve_arrived(s);
    while (has_step_left(c) && has_place_for_queued(s))
        serve_queued(s);
    c->debt = c->debt > c->total && cold_reads_need_turn(s) ? c->debt - c->total : 0;
}

bool cold_reads_need_turn(const struct shard *s)
{
    return has_place_for_queued(s) || (s->cold.count && s->cold.due.us <= s->host.now.mono.us);
}

void cold_reads_drain(struct shard *s)
{
    s->cold.is_off = true;
    s->cold.due = s->host.now.mono;
    cold_reads_poll(s);
}

void cold_reads_free(struct cold_reads *c)
{
    ensure(c->total == 0);
    free(c->fetching);
}
