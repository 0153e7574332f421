/* See item_history.h. */
#include "tests/sim/item_history.h"

#include <stdio.h>
#include <stdlib.h>

enum { SECOND = 1000000 };

const char *partition_text(const struct sim *s, int partition)
{
    static char text[32];
    snprintf(text, sizeof text, "%d-%llu", partition, (unsigned long long)s->seed);
    return text;
}

int key_of_item(struct sim *s, const struct json *item)
{
    struct bytes partition = json_get_text(json_get(item, "p"), "S");
    for (int key = 0; key < HISTORY_KEYS; key++)
        if (bytes_equal_str(partition, partition_text(s, partition_of_key(key))) &&
            sim_value_number(json_get(item, "s")) == (table_of_key(key) ? key : 0))
            return key;
    sim_fail(s, "items: nobody has written the key of an item in \"%.*s\"", BYTES_FMT(partition));
}

struct image image_of(const struct json *item)
{
    return (struct image){.version = sim_value_number(json_get(item, "w")),
                          .group = sim_value_number(json_get(item, "g")),
                          .value = sim_value_number(json_get(item, "v")),
                          .expires_s = sim_value_number(json_get(item, "t")),
                          .updates = sim_value_number(json_get(item, "n"))};
}

/* --- The states of one item ------------------------------------------------------------------- */

/* The item between two records. It came about between the two times. */
struct state {
    struct image image;
    int64_t earliest_us, latest_us;
};

struct judging {
    struct sim *sim;
    struct item_history *history;
    int key;
    struct state states[HISTORY_MAX + 2]; /* the one behind the last never comes about */
    size_t count;
};

static const struct attempts *attempts_of(const struct judging *j, const struct item_access *x)
{
    return &j->history->requests[x->request];
}

static bool may_be_applied(const struct judging *j, const struct item_access *x)
{
    return attempts_of(j, x)->outcome == ATTEMPTS_DONE ||
           attempts_of(j, x)->outcome == ATTEMPTS_UNKNOWN;
}

static struct image image_after(const struct item_access *x, struct image before)
{
    struct image after = x->given;
    if (x->kind == ACCESS_UPDATE) {
        after.value = before.value;
        after.updates = before.updates + 1;
    }
    return x->kind == ACCESS_DELETE ? (struct image){0} : after;
}

static bool explains(const struct judging *j, const struct item_access *x,
                     const struct item_record *r)
{
    return x->key == j->key && x->kind >= ACCESS_PUT && may_be_applied(j, x) &&
           (x->condition == ANY_VERSION || x->condition == r->before.version) &&
           (!x->has_seen || image_equal(x->seen, r->before)) &&
           image_equal(image_after(x, r->before), r->after);
}

/* An acknowledged deletion names the version that it has deleted. Of the others, any may have done
 * it, and the earliest one leaves most room. */
static struct item_access *find_write(struct judging *j, const struct item_record *r)
{
    struct item_history *h = j->history;
    struct item_access *found = NULL;
    for (struct item_access *x = h->accesses; x < h->accesses + h->accesses_count; x++)
        if (explains(j, x, r) && (found == NULL || attempts_of(j, x)->outcome == ATTEMPTS_DONE ||
                                  (attempts_of(j, found)->outcome != ATTEMPTS_DONE &&
                                   attempts_of(j, x)->start_us < attempts_of(j, found)->start_us)))
            found = x;
    return found;
}

static void place_write(struct judging *j, const struct item_record *r, struct state *state)
{
    struct item_access *x = find_write(j, r);
    if (x == NULL)
        sim_fail(j->sim,
                 "items: no request that may have succeeded takes key %d from version %lld to %lld",
                 j->key, (long long)r->before.version, (long long)r->after.version);
    if (x->is_recorded && r->after.version)
        sim_fail(j->sim, "items: request %lld is twice in the stream of key %d",
                 (long long)x->request, j->key);
    const struct attempts *a = attempts_of(j, x);
    x->is_recorded = true;
    state->earliest_us = a->start_us;
    state->latest_us = a->outcome == ATTEMPTS_DONE ? a->end_us : SIM_NEVER;
}

/* The clock that finds the item expired may be ahead, and the one that dates the record behind. */
static void place_expiry(struct judging *j, const struct item_record *r, struct state *state)
{
    struct sim *s = j->sim;
    char digits[17] = {0};
    int64_t recorded_us = strtoll(memcpy(digits, r->number, 16), NULL, 10);
    int64_t expires_us = r->before.expires_s * SECOND, skew_us = s->options.skew_us_max;
    if (r->after.version || expires_us == 0 || expires_us > recorded_us + 2 * skew_us)
        sim_fail(s, "items: version %lld of key %d is deleted at %lld us, but expires at %lld s",
                 (long long)r->before.version, j->key, (long long)recorded_us,
                 (long long)r->before.expires_s);
    state->earliest_us = expires_us - skew_us - (sim_true_wall_us(s) - s->now_us);
    coverage_reach(SITUATION_ITEM_EXPIRED);
}

static void follow_records(struct judging *j)
{
    struct item_history *h = j->history;
    j->states[0] = (struct state){0};
    j->count = 1;
    for (size_t i = 0; i < h->records_count; i++) {
        const struct item_record *r = &h->records[i];
        struct state state = {.image = r->after, .latest_us = SIM_NEVER};
        if (r->key != j->key)
            continue;
        if (!image_equal(r->before, j->states[j->count - 1].image))
            sim_fail(j->sim,
                     "items: record %s of key %d has the old version %lld, and follows %lld",
                     r->number, j->key, (long long)r->before.version,
                     (long long)j->states[j->count - 1].image.version);
        if (r->is_expiry)
            place_expiry(j, r, &state);
        else
            place_write(j, r, &state);
        j->states[j->count++] = state;
    }
    j->states[j->count] = (struct state){.earliest_us = SIM_NEVER, .latest_us = SIM_NEVER};
}

/* --- What requests have seen ------------------------------------------------------------------ */

/* Returns the version that the request has certainly met, or ANY_VERSION. */
static int64_t version_met(const struct judging *j, const struct item_access *x)
{
    return x->key != j->key                              ? ANY_VERSION
           : x->has_seen                                 ? x->seen.version
           : attempts_of(j, x)->outcome == ATTEMPTS_DONE ? x->condition
                                                         : ANY_VERSION;
}

/* A version came about before its reader ended, and went after its reader began. */
static void narrow_by_reader(struct judging *j, const struct item_access *x)
{
    const struct attempts *a = attempts_of(j, x);
    for (struct state *at = j->states; at < j->states + j->count; at++) {
        if (at->image.version != version_met(j, x))
            continue;
        at->latest_us = a->end_us < at->latest_us ? a->end_us : at->latest_us;
        at[1].earliest_us = a->start_us > at[1].earliest_us ? a->start_us : at[1].earliest_us;
    }
}

static void narrow_by_order(struct judging *j)
{
    struct state *all = j->states;
    for (size_t i = 1; i < j->count; i++) {
        if (all[i].earliest_us < all[i - 1].earliest_us)
            all[i].earliest_us = all[i - 1].earliest_us;
        if (all[i].earliest_us > all[i].latest_us)
            sim_fail(j->sim,
                     "items: key %d went from version %lld to %lld after %.6f, but before %.6f",
                     j->key, (long long)all[i - 1].image.version, (long long)all[i].image.version,
                     (double)all[i].earliest_us / SECOND, (double)all[i].latest_us / SECOND);
    }
    for (size_t i = j->count - 1; i > 0; i--)
        if (all[i].latest_us > all[i + 1].latest_us)
            all[i].latest_us = all[i + 1].latest_us;
}

static void check_reader(const struct judging *j, const struct item_access *x)
{
    const struct attempts *a = attempts_of(j, x);
    for (const struct state *at = j->states; at < j->states + j->count; at++)
        if (at->image.version == version_met(j, x) &&
            (!x->has_seen || image_equal(at->image, x->seen)) && at->earliest_us <= a->end_us &&
            at[1].latest_us >= a->start_us)
            return;
    sim_fail(j->sim,
             "items: request %lld met version %lld of key %d, which its stream does not have then",
             (long long)x->request, (long long)version_met(j, x), j->key);
}

static void judge_key(struct judging *j)
{
    const struct item_access *first = j->history->accesses,
                             *end = first + j->history->accesses_count;
    follow_records(j);
    for (const struct item_access *x = first; x < end; x++)
        if (version_met(j, x) > 0)
            narrow_by_reader(j, x);
    narrow_by_order(j);
    for (const struct item_access *x = first; x < end; x++)
        if (version_met(j, x) != ANY_VERSION)
            check_reader(j, x);
}

/* A deletion of nothing has no record, and the record of an unacknowledged one proves nothing. */
static void check_requests_are_whole(struct sim *s, const struct item_history *h)
{
    static bool is_applied[HISTORY_MAX];
    const struct item_access *end = h->accesses + h->accesses_count;
    for (int64_t i = 1; i <= h->requests_count; i++)
        is_applied[i] = h->requests[i].outcome == ATTEMPTS_DONE;
    for (const struct item_access *x = h->accesses; x < end; x++)
        is_applied[x->request] |= x->is_recorded && x->kind != ACCESS_DELETE;
    for (const struct item_access *x = h->accesses; x < end; x++) {
        bool deletes = x->kind == ACCESS_DELETE &&
                       h->requests[x->request].outcome == ATTEMPTS_DONE &&
                       (x->has_seen ? x->seen.version : x->condition) > 0;
        bool stores = x->kind == ACCESS_PUT || x->kind == ACCESS_UPDATE;
        if (is_applied[x->request] && (deletes || stores) && !x->is_recorded)
            sim_fail(s, "items: request %lld has succeeded, but is not in the stream of key %d",
                     (long long)x->request, x->key);
    }
}

void item_history_judge(struct sim *s, struct item_history *h)
{
    static struct judging j;
    j.sim = s;
    j.history = h;
    for (j.key = 0; j.key < HISTORY_KEYS; j.key++)
        judge_key(&j);
    check_requests_are_whole(s, h);
    s->counts.rows_checked += h->records_count;
}
