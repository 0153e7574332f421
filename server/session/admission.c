/* Backpressure on clients: decides when a session may start a request. This depends on the memory
 * of its shard and node, on responses that the client has not read, and on its requests in flight.
 *
 * A request that may not start yet waits in the session's input, and only a little more is read
 * from the socket. Clients are therefore slowed down, as in Cassandra, instead of being refused.
 * Sessions that wait for memory form a queue, and start one request at a time. A request that has
 * waited for request_timeout is refused with OVERLOADED. A client that sent THROW_ON_OVERLOAD in
 * STARTUP gets that error immediately.
 *
 * A message that arrives in parts is given its memory when its header is seen. Incomplete messages
 * can therefore never use up the memory that each of them needs to become complete. A large message
 * is also given the memory for the copies that its execution makes. */
#include "server/execute/rates.h"
#include "server/session/session_priv.h"

/* LARGE_BYTES_MAX: so much of large requests begins at once on a shard. More would only wait for
 * the disk together, until all are out of time. */
enum { LOOK_US = 5 * 1000, PACE_US = 1000, LARGE_BYTES_MAX = 16 * 1024 * 1024, COPIES = 4 };

/* --- The window ------------------------------------------------------------------------------- */

/* Requests cost nothing before they are answered, and then it is too late to hold them back: a
 * client that sends hundreds of large reads at once and reads none of the answers would have them
 * all made. So a connection begins with a small window, which doubles with each answer as long as
 * that many answers of the size that it gets fit the bound of its output. If its answers are large,
 * each request is also given their memory in advance, because many connections may ask at once. */
void session_answered(struct session *s, size_t bytes, bool is_failed_read)
{
    const struct request_limits *l = s->caller.host->limits;
    /* A refusal does not show that the client's answers are small. */
    if (is_failed_read && bytes <= s->answer_bytes)
        return;
    if (bytes < s->answer_bytes) {
        /* Small answers overtake large ones, so each says less the more requests are in flight. */
        size_t parts = 8 + 4 * (size_t)s->caller.in_flight;
        bytes = s->answer_bytes - (s->answer_bytes - bytes + parts - 1) / parts;
    }
    s->answer_bytes = bytes;
    uint64_t fit = l->output_bytes_max / (s->answer_bytes + 1), window = (uint64_t)s->window * 2;
    if (window > fit)
        window = fit;
    if (window > l->requests_max)
        window = l->requests_max;
    s->window = window ? (uint32_t)window : 1;
}

static bool window_is_open(struct session *s)
{
    struct execute_host *h = s->caller.host;
    if (__builtin_expect(
            s->caller.in_flight < s->window && s->caller.in_flight < h->limits->requests_max, 1))
        return true;
    if (s->caller.in_flight < s->window + s->elsewhere &&
        s->caller.in_flight < h->limits->requests_max)
        return true;
    s->crowded = true;
    if (s->all->look_due.us == MONO_NEVER.us && !view_is_alone(h->coord.view))
        s->all->look_due.us = h->now.mono.us + LOOK_US;
    return false;
}

/* A read that has given nothing for a while waits for another node. It says nothing about the size
 * of answers, and must not keep what comes after it waiting: the window is wider by twice the
 * number of those. */
void session_look(struct sessions *all)
{
    struct execute_host *h = all->host;
    if (all->look_due.us > h->now.mono.us)
        return;
    all->look_due = MONO_NEVER;
    list_for_each_safe(it, tmp, &all->paced)
    {
        list_remove(it);
        session_touch_output(container_of(it, struct session, link_paced));
    }
    list_for_each(it, &h->requests)
    {
        struct session *s = session_of_request(container_of(it, struct request, link));
        if (s && s->crowded)
            s->elsewhere = 0;
    }
    list_for_each(it, &h->requests)
    {
        struct request *r = container_of(it, struct request, link);
        struct session *s = session_of_request(r);
        if (s == NULL || !s->crowded || r->rows.n || r->started.us + LOOK_US > h->now.mono.us)
            continue;
        s->elsewhere += 2;
    }
    list_for_each(it, &h->requests)
    {
        struct session *s = session_of_request(container_of(it, struct request, link));
        if (s && s->crowded)
            session_touch_output(s);
    }
}

/* --- Who waits for memory --------------------------------------------------------------------- */

static bool is_large(size_t bytes)
{
    return bytes > SESSION_INPUT_KEEP;
}

/* A write holds its values four times: in the message, the row, the mutation and the commit log's
 * batch. The largest messages count for less, or they could never begin. */
size_t session_memory_of(const struct execute_host *h, size_t bytes)
{
    size_t most = h->limits->node_memory_bytes / 2, all = COPIES * bytes;
    if (most > h->limits->memory_bytes_max)
        most = h->limits->memory_bytes_max;
    return !is_large(bytes) || bytes > most ? bytes : all < most ? all : most;
}

static bool has_room(const struct session *s, size_t bytes)
{
    struct execute_host *h = s->caller.host;
    if (is_large(bytes) && h->large_bytes && h->large_bytes + bytes > LARGE_BYTES_MAX)
        return false;
    return execute_has_room(h, is_large(bytes) ? session_memory_of(h, bytes)
                                               : bytes + session_expected_bytes(s));
}

void session_unreserve(struct session *s)
{
    s->caller.host->large_bytes -= s->reserved;
    s->reserved = 0;
}

static bool is_late(const struct session *s)
{
    const struct execute_host *h = s->caller.host;
    return s->starved_since.us &&
           s->starved_since.us + h->limits->request_timeout_us <= h->now.mono.us;
}

static void starve(struct session *s, size_t wanted)
{
    struct execute_host *h = s->caller.host;
    s->starved_bytes = wanted;
    if (s->starved_since.us == 0)
        s->starved_since = h->now.mono;
    if (list_empty(&s->link_starved)) {
        list_push_back(&s->all->starved, &s->link_starved);
        s->all->starved_count++;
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
    s->all->starved_count--;
}

struct session *session_next_starved(struct sessions *all)
{
    struct session *s = container_of(all->starved.next, struct session, link_starved);
    if (!is_late(s) && !has_room(s, s->starved_bytes))
        return NULL;
    list_remove(&s->link_starved);
    all->starved_count--;
    s->let_in = true;
    return s;
}

static enum admission memory_for(struct session *s, const struct envelope *e, bool whole)
{
    struct execute_host *h = s->caller.host;
    if (s->reserved || (!whole && !is_large(e->length)))
        return ADMISSION_YES;
    bool in_turn =
        list_empty(&s->all->starved) || s->let_in || s->all->starved.next == &s->link_starved;
    if (__builtin_expect(in_turn && has_room(s, e->length), 1)) {
        if (s->starved_since.us)
            session_sated(s);
        if (is_large(e->length)) {
            s->reserved = e->length;
            h->large_bytes += e->length;
        }
        return ADMISSION_YES;
    }
    if (s->caller.throws || is_late(s))
        return ADMISSION_NO;
    starve(s, e->length);
    return ADMISSION_LATER;
}

/* Wakes no more often than each PACE_US, for several requests then. */
static enum admission pace(struct session *s)
{
    struct execute_host *h = s->caller.host;
    int64_t wait_us = rates_wait_us(&s->caller, &s->rate_met);
    if (wait_us == 0)
        return ADMISSION_YES;
    if (s->caller.throws)
        return ADMISSION_NO;
    int64_t due_us = h->now.mono.us + (wait_us < PACE_US ? PACE_US : wait_us);
    if (list_empty(&s->link_paced))
        list_push_back(&s->all->paced, &s->link_paced);
    if (due_us < s->all->look_due.us)
        s->all->look_due.us = due_us;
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
    if (a == ADMISSION_YES && s->caller.paced && s->ready && whole)
        a = pace(s);
    s->held = a == ADMISSION_LATER;
    return a;
}
