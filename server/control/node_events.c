/* See node_events.h. */
#include "server/control/node_events.h"

#include <stdio.h>
#include <stdlib.h>

const char *name_of_event_kind(enum event_kind kind)
{
#define X(kind, name) name,
    static const char *const names[] = {EVENT_KINDS(X)};
#undef X
    return names[kind];
}

static struct event *event_new(struct wall_us at, enum event_kind kind, enum event_level level,
                               const char *text)
{
    size_t bytes = strlen(text) + 1;
    struct event *e = xmalloc(sizeof *e + bytes);
    *e = (struct event){at, kind, level};
    memcpy(e->text, text, bytes);
    return e;
}

void node_events_add_always(struct node_events *l, struct now now, enum event_kind kind,
                            enum event_level level, const char *text)
{
    struct event_stream *s = &l->streams[kind][level];
    struct event *copy = event_new(now.wall, kind, level, text);
    buf_put(&l->unwritten, &copy, sizeof copy);
    if (level == EVENT_ROUTINE)
        return;
    free(s->kept[s->next]);
    s->kept[s->next] = event_new(now.wall, kind, level, text);
    s->next = (s->next + 1) % EVENTS_KEPT;
}

static void record(struct node_events *l, struct now now, enum event_kind kind,
                   enum event_level level, const char *text)
{
    struct event_stream *s = &l->streams[kind][level];
    s->busy_until.us =
        (s->busy_until.us > now.mono.us ? s->busy_until.us : now.mono.us) + EVENTS_PERIOD_US;
    node_events_add_always(l, now, kind, level, text);
}

static bool has_room(const struct event_stream *s, struct now now, int events)
{
    return s->busy_until.us - now.mono.us <= (int64_t)(EVENTS_BURST - events) * EVENTS_PERIOD_US;
}

void node_events_add(struct node_events *l, struct now now, enum event_kind kind,
                     enum event_level level, const char *text)
{
    struct event_stream *s = &l->streams[kind][level];
    if (s->left_out || !has_room(s, now, 1))
        s->left_out++;
    else
        record(l, now, kind, level, text);
}

/* The report waits until some events fit behind it. A lasting flood would otherwise leave nothing
 * but reports. */
void node_events_tick(struct node_events *l, struct now now)
{
    enum { RESUMED_EVENTS = 6 };
    for (enum event_kind kind = 0; kind < EVENT_KINDS_COUNT; kind++)
        for (enum event_level level = 0; level < EVENT_LEVELS_COUNT; level++) {
            struct event_stream *s = &l->streams[kind][level];
            char text[128];
            if (s->left_out == 0 || !has_room(s, now, RESUMED_EVENTS))
                continue;
            snprintf(text, sizeof text,
                     "%s events that were not logged because of their rate: %llu",
                     name_of_event_kind(kind), (unsigned long long)s->left_out);
            s->left_out = 0;
            record(l, now, kind, level, text);
        }
}

void node_events_drain(struct node_events *l, void (*write)(void *ctx, const struct event *e),
                       void *ctx)
{
    struct event **all = (void *)l->unwritten.p;
    for (size_t i = 0; i < l->unwritten.n / sizeof *all; i++) {
        if (write)
            write(ctx, all[i]);
        free(all[i]);
    }
    l->unwritten.n = 0;
}

void node_events_visit(const struct node_events *l, void (*visit)(void *ctx, const struct event *e),
                       void *ctx)
{
    for (enum event_kind kind = 0; kind < EVENT_KINDS_COUNT; kind++)
        for (enum event_level level = 0; level < EVENT_LEVELS_COUNT; level++)
            for (uint32_t i = 0; i < EVENTS_KEPT && l->streams[kind][level].kept[i]; i++)
                visit(ctx, l->streams[kind][level].kept[i]);
}

void node_events_free(struct node_events *l)
{
    node_events_drain(l, NULL, NULL);
    buf_free(&l->unwritten);
    for (enum event_kind kind = 0; kind < EVENT_KINDS_COUNT; kind++)
        for (enum event_level level = 0; level < EVENT_LEVELS_COUNT; level++)
            for (uint32_t i = 0; i < EVENTS_KEPT; i++)
                free(l->streams[kind][level].kept[i]);
}
