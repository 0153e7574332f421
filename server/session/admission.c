/* What a session may begin, and when: memory of its shard and its node, answers that it does not
 * read, requests under way.
 *
 * What may not begin yet waits in the session's input, whose socket is read a little further only:
 * so clients are slowed down, as by Cassandra, and not refused. Sessions that wait for memory stand
 * in line, one request at a time. What has waited for request_timeout is refused with OVERLOADED;
 * who asked for it in STARTUP (THROW_ON_OVERLOAD) is told at once.
 *
 * A message that comes in parts gets its memory when its header is seen: so no number of half
 * messages can take what each of them needs to become whole. */
#include "server/session/rates.h"
#include "server/session/session_priv.h"

#include <stdatomic.h>

/* LARGE_BYTES_MAX: so much of large requests begins at once on a shard. More would only wait for
 * the disk together, until all are out of time. */
enum { LOOK_US = 5 * 1000, PACE_US = 1000, LARGE_BYTES_MAX = 16 * 1024 * 1024 };

/* --- Memory ----------------------------------------------------------------------------------- */

bool session_host_has_room(struct session_host *h, size_t n)
{
    size_t wanted = h->requests_bytes + h->sessions_bytes + n;
    if (wanted > h->limits->memory_bytes_max)
        return false;
    if (h->limits->memory_left == NULL || wanted <= h->leased_bytes)
        return true;
    size_t more = (wanted - h->leased_bytes + LEASE_BYTES - 1) / LEASE_BYTES * LEASE_BYTES;
    if (atomic_fetch_sub_explicit(h->limits->memory_left, (int64_t)more, memory_order_relaxed) <
        (int64_t)more) {
        atomic_fetch_add_explicit(h->limits->memory_left, (int64_t)more, memory_order_relaxed);
        return false;
    }
    h->leased_bytes += more;
    return true;
}

void session_host_return_lease(struct session_host *h)
{
    size_t used = h->requests_bytes + h->sessions_bytes;
    size_t back = (h->leased_bytes - used) / LEASE_BYTES * LEASE_BYTES - LEASE_BYTES;
    h->leased_bytes -= back;
    atomic_fetch_add_explicit(h->limits->memory_left, (int64_t)back, memory_order_relaxed);
}

/* --- The window ------------------------------------------------------------------------------- */

/* Requests cost nothing before they are answered, and then it is too late to hold them back: a
 * client that sends hundreds of large reads at once and reads none of the answers would have them
 * all made. So a connection begins with a small window, which doubles with each answer as long as
 * that many answers of the size that it gets fit the bound of its output. */
void session_answered(struct session *s, size_t bytes)
{
    const struct session_limits *l = s->host->limits;
    s->answer_bytes =
        bytes > s->answer_bytes ? bytes : s->answer_bytes - s->answer_bytes / 8 + bytes / 8;
    uint64_t fit = l->output_bytes_max / (s->answer_bytes + 1), window = (uint64_t)s->window * 2;
    if (window > fit)
        window = fit;
    if (window > l->requests_max)
        window = l->requests_max;
    s->window = window ? (uint32_t)window : 1;
}

static bool window_is_open(struct session *s)
{
    struct session_host *h = s->host;
    if (__builtin_expect(s->in_flight < s->window && s->in_flight < h->limits->requests_max, 1))
        return true;
    if (s->in_flight < s->window + s->elsewhere && s->in_flight < h->limits->requests_max)
        return true;
    s->crowded = true;
    if (h->look_due.us == MONO_NEVER.us && !view_is_alone(h->coord.view))
        h->look_due.us = h->now.mono.us + LOOK_US;
    return false;
}

/* A read that has given nothing for a while waits for another node. It says nothing about the size
 * of answers, and must not keep what comes after it waiting: the window is wider by twice the
 * number of those. */
void session_look(struct session_host *h)
{
    if (h->look_due.us > h->now.mono.us)
        return;
    h->look_due = MONO_NEVER;
    list_for_each_safe(it, tmp, &h->paced)
    {
        list_remove(it);
        session_touch_output(container_of(it, struct session, link_paced));
    }
    list_for_each(it, &h->requests)
    {
        struct session *s = container_of(it, struct request, link)->session;
        if (s && s->crowded)
            s->elsewhere = 0;
    }
    list_for_each(it, &h->requests)
    {
        struct request *r = container_of(it, struct request, link);
        struct session *s = r->session;
        if (s == NULL || !s->crowded || r->rows.n || r->started.us + LOOK_US > h->now.mono.us)
            continue;
        s->elsewhere += 2;
    }
    list_for_each(it, &h->requests)
    {
        struct session *s = container_of(it, struct request, link)->session;
        if (s && s->crowded)
            session_touch_output(s);
    }
}

/* --- Who waits for memory --------------------------------------------------------------------- */

static bool is_large(size_t bytes)
{
    return bytes > SESSION_INPUT_KEEP;
}

static bool has_room(struct session_host *h, size_t bytes)
{
    if (is_large(bytes) && h->large_bytes && h->large_bytes + bytes > LARGE_BYTES_MAX)
        return false;
    return session_host_has_room(h, bytes);
}

void session_unreserve(struct session *s)
{
    s->host->large_bytes -= s->reserved;
    s->reserved = 0;
}

static bool is_late(const struct session *s)
{
    const struct session_host *h = s->host;
    return s->starved_since.us &&
           s->starved_since.us + h->limits->request_timeout_us <= h->now.mono.us;
}

static void starve(struct session *s, size_t wanted)
{
    struct session_host *h = s->host;
    s->starved_bytes = wanted;
    if (s->starved_since.us == 0)
        s->starved_since = h->now.mono;
    if (list_empty(&s->link_starved)) {
        list_push_back(&h->starved, &s->link_starved);
        h->starved_count++;
        h->counters.held++;
    }
}

void session_sated(struct session *s)
{
    s->starved_since.us = 0;
    s->let_in = false;
    if (list_empty(&s->link_starved))
        return;
    list_remove(&s->link_starved);
    s->host->starved_count--;
}

struct session *session_next_starved(struct session_host *h)
{
    if (list_empty(&h->starved))
        return NULL;
    struct session *s = container_of(h->starved.next, struct session, link_starved);
    if (!is_late(s) && !has_room(h, s->starved_bytes))
        return NULL;
    list_remove(&s->link_starved);
    h->starved_count--;
    s->let_in = true;
    return s;
}

static enum admission memory_for(struct session *s, const struct envelope *e, bool whole)
{
    struct session_host *h = s->host;
    if (s->reserved || (!whole && !is_large(e->length)))
        return ADMISSION_YES;
    bool in_turn = list_empty(&h->starved) || s->let_in || h->starved.next == &s->link_starved;
    if (__builtin_expect(in_turn && has_room(h, e->length), 1)) {
        if (s->starved_since.us)
            session_sated(s);
        if (is_large(e->length)) {
            s->reserved = e->length;
            h->large_bytes += e->length;
        }
        return ADMISSION_YES;
    }
    if (s->throws || is_late(s))
        return ADMISSION_NO;
    starve(s, e->length);
    return ADMISSION_LATER;
}

/* Wakes no more often than each PACE_US, for several requests then. */
static enum admission pace(struct session *s)
{
    struct session_host *h = s->host;
    int64_t wait_us = rates_wait_us(s, &s->rate_met);
    if (wait_us == 0)
        return ADMISSION_YES;
    if (s->throws)
        return ADMISSION_NO;
    int64_t due_us = h->now.mono.us + (wait_us < PACE_US ? PACE_US : wait_us);
    if (list_empty(&s->link_paced))
        list_push_back(&h->paced, &s->link_paced);
    if (due_us < h->look_due.us)
        h->look_due.us = due_us;
    return ADMISSION_LATER;
}

enum admission session_admit(struct session *s, const struct envelope *e, bool whole)
{
    enum admission a = ADMISSION_YES;
    s->crowded = false;
    s->rate_met = 0;
    if (s->logging_in || output_bytes(&s->output) >= s->output_max)
        a = ADMISSION_LATER;
    else if (s->ready && e->opcode != OPCODE_OPTIONS && e->opcode != OPCODE_REGISTER)
        a = window_is_open(s) ? memory_for(s, e, whole) : ADMISSION_LATER;
    if (a == ADMISSION_YES && s->paced && s->ready && whole)
        a = pace(s);
    s->held = a == ADMISSION_LATER;
    return a;
}

/* Others wait for the memory of messages that do not go on: half a message from each of ten
 * thousand clients must not stop the rest. */
void session_end_stalled(struct session_host *h)
{
    if (list_empty(&h->starved))
        return;
    list_for_each(it, &h->sessions)
    {
        struct session *s = container_of(it, struct session, link);
        if (s->reserved && !s->held && !s->closing &&
            s->last_input.us + h->limits->request_timeout_us <= h->now.mono.us)
            session_refuse_input(s);
    }
}
