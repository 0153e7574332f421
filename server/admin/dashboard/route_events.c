/* The timeline: the recent events of this node (server/control/node_events.h), or of all nodes. */
#include "server/admin/route_tools.h"

#include <stdlib.h>

/* Equal texts of different nodes within this time are one event. */
enum { SAME_EVENT_MS = 30 * 1000 };

struct entry {
    json_t *json; /* a reference, or NULL once it is folded into another entry */
    const char *text;
    int64_t at_ms;
    bool is_new; /* it comes from the answer that is being merged */
};

static int newest_first(const void *x, const void *y)
{
    const struct entry *a = x, *b = y;
    return (a->at_ms < b->at_ms) - (a->at_ms > b->at_ms);
}

static int by_text_and_time(const void *x, const void *y)
{
    int order = strcmp(((const struct entry *)x)->text, ((const struct entry *)y)->text);
    return order ? order : newest_first(y, x);
}

static void add_entries(struct buf *entries, const json_t *answer, bool is_new)
{
    size_t i;
    json_t *e;
    json_array_foreach(json_object_get(answer, "events"), i, e)
    {
        if (text_at(e, "text") && text_at(e, "kind") && text_at(e, "level") &&
            number_at(e, "at_ms") >= 0)
            buf_put(
                entries,
                &(struct entry){json_incref(e), text_at(e, "text"), number_at(e, "at_ms"), is_new},
                sizeof(struct entry));
    }
}

/* One node's events are never folded into each other, or a flapping node would seem to be stable.
 * Nor are those in which nodes speak of themselves. */
static bool may_fold_next(const struct entry *a)
{
    return a[0].is_new != a[1].is_new && a[1].at_ms - a[0].at_ms <= SAME_EVENT_MS &&
           strcmp(a[0].text, a[1].text) == 0 && !strstr(a[0].text, "this node");
}

/* In a chain of an odd length, returns the entry without which the pairs are closest in time. */
static size_t odd_one_of(const struct entry *chain, size_t count)
{
    size_t odd = 0;
    /* The sum of the pairs' distances, minus that sum without the first entry. */
    int64_t sum_ms = 0, least_ms = 0;
    for (size_t i = 2; i < count; i += 2) {
        sum_ms += (chain[i - 1].at_ms - chain[i - 2].at_ms) - (chain[i].at_ms - chain[i - 1].at_ms);
        if (sum_ms <= least_ms) {
            least_ms = sum_ms;
            odd = i;
        }
    }
    return odd;
}

/* Each entry of the chain may be folded with the next. The earliest report stands for all. */
static void fold_chain(struct entry *chain, size_t count)
{
    size_t odd = count % 2 ? odd_one_of(chain, count) : count;
    for (size_t i = 0; i < count; i++) {
        if (i == odd)
            continue;
        struct entry *first = &chain[i], *second = &chain[++i];
        add_number(first->json, "nodes_count", number_at(second->json, "nodes_count"));
        json_decref(second->json);
        second->json = NULL;
    }
}

static void fold(struct entry *all, size_t count)
{
    qsort(all, count, sizeof *all, by_text_and_time);
    for (size_t first = 0, end = 1; first < count; first = end++) {
        while (end < count && may_fold_next(&all[end - 1]))
            end++;
        fold_chain(&all[first], end - first);
    }
}

/* Like a single node, the cluster keeps the newest events of each kind and level. */
void events_merge(json_t *sum, json_t *answer)
{
    struct buf entries = {0};
    json_t *events = json_array(), *counts = json_object();
    add_entries(&entries, sum, false);
    add_entries(&entries, answer, true);
    struct entry *all = (void *)entries.p;
    size_t count = entries.n / sizeof *all;
    if (count) {
        fold(all, count);
        qsort(all, count, sizeof *all, newest_first);
    }
    for (size_t i = 0; i < count; i++) {
        char stream[64];
        if (all[i].json == NULL)
            continue;
        snprintf(stream, sizeof stream, "%s %s", text_at(all[i].json, "kind"),
                 text_at(all[i].json, "level"));
        add_number(counts, stream, 1);
        if (number_at(counts, stream) <= EVENTS_KEPT)
            json_array_append(events, all[i].json);
        json_decref(all[i].json);
    }
    json_object_set_new(sum, "events", events);
    json_decref(counts);
    buf_free(&entries);
}

static void put_event(struct admin_request *r, int64_t at_us, enum event_level level,
                      const char *kind, const char *text)
{
    json_array_append_new(json_object_get(r->kept, "events"),
                          json_pack("{s:I,s:o,s:i,s:s,s:s,s:o}", "at_ms",
                                    (json_int_t)(at_us / 1000), "node",
                                    json_of_address(r->admin->node->internode), "nodes_count", 1,
                                    "level", level == EVENT_WARN ? "warn" : "info", "kind", kind,
                                    "text", json_of_text(bytes_str(text))));
}

static void add_event(void *ctx, const struct event *e)
{
    put_event(ctx, e->at.us, e->level, name_of_event_kind(e->kind), e->text);
}

/* → {"events": [{"at_ms", "node": "ip:port" of the first that has logged it, "nodes_count": how
 * many have, "level": "info" or "warn", "kind", "text"}]}, the newest first. The kind "gap" marks
 * the restart of a node, which keeps its events only in memory. */
void route_events(struct admin_request *r)
{
    const struct admin *a = r->admin;
    json_t *answer = json_object();
    r->kept = json_pack("{s:[]}", "events");
    if (control_has_restarted(a->control))
        put_event(r, a->now.wall.us - (a->now.mono.us - a->started.us), EVENT_INFO, "gap",
                  "this node has restarted; its earlier events are only in its server log");
    node_events_visit(control_node_events(r->admin->control), add_event, r);
    events_merge(answer, r->kept);
    admin_answer(r, answer);
}
