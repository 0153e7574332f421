/* Logs the events that follow from the difference between two views: nodes that go down, come back,
 * join or leave, changes of replication, and schema changes that delete data. Every node words an
 * event alike, so that the timeline can show it once. */
#include "cql/schema/describe/describe.h"
#include "server/control/control_priv.h"

#include <stdarg.h>
#include <stdio.h>

/* After its start, a node gives the other members so long to answer before it calls them down. */
enum { FIRST_CONTACT_US = 10 * 1000 * 1000 };

void control_log(struct control *c, enum event_kind kind, enum event_level level, const char *fmt,
                 ...)
{
    char text[EVENT_TEXT_BYTES];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    node_events_add(&c->log, c->now, kind, level, text);
}

struct node_events *control_node_events(struct control *c)
{
    return &c->log;
}

bool control_has_restarted(const struct control *c)
{
    return c->has_restarted;
}

bool control_knows_liveness(const struct control *c)
{
    return c->knows_liveness;
}

struct member_name member_name(const struct member *m)
{
    struct member_name name;
    char address[ADDRESS_TEXT_MAX] = "a node of unknown address";
    if (!address_is_none(m->internode))
        address_format(m->internode, address);
    snprintf(name.text, sizeof name.text, "%s (%.*s, %.*s)", address, BYTES_FMT(m->dc),
             BYTES_FMT(m->rack));
    return name;
}

/* --- Members ---------------------------------------------------------------------------------- */

static void log_liveness(struct control *c, const struct member *m)
{
    uint8_t *bits = &c->logged_down[m->number / 8], bit = (uint8_t)(1 << m->number % 8);
    if (m->up == !(*bits & bit))
        return;
    *bits ^= bit;
    control_log(c, EVENT_NODE, m->up ? EVENT_INFO : EVENT_WARN, "%s is %s", member_name(m).text,
                m->up ? "up again" : "down");
}

static void log_member(struct control *c, const struct member *was, const struct member *is)
{
    if (was->up || is->up)
        log_liveness(c, is);
    if (is->is_dead && !was->is_dead)
        control_log(c, EVENT_NODE, EVENT_WARN, "%s is declared dead%s", member_name(is).text,
                    is->is_lost ? ", and the rows that only it had are given up" : "");
    if ((is->lacks == LACKS_ROWS) != (was->lacks == LACKS_ROWS))
        control_log(c, EVENT_NODE, is->lacks == LACKS_ROWS ? EVENT_WARN : EVENT_INFO, "%s %s",
                    member_name(is).text,
                    is->lacks == LACKS_ROWS
                        ? "has lost a data file, and is rebuilding it from other replicas"
                        : "has finished rebuilding its lost data file");
}

/* The address of a new member can arrive after the news that it has joined. */
static bool is_known_member(const struct member *m)
{
    return m && !m->is_joining && !address_is_none(m->internode);
}

static void log_members(struct control *c, const struct view *was, const struct view *is)
{
    for (const struct member *m = was->members; m < was->members + was->members_count; m++)
        if (!m->is_joining && view_member(is, m->number) == NULL)
            control_log(c, EVENT_NODE, EVENT_INFO, "%s has %s the cluster", member_name(m).text,
                        m->is_dead ? "been removed from" : "left");
    for (const struct member *m = is->members; m < is->members + is->members_count; m++) {
        const struct member *before = view_member(was, m->number);
        if (before)
            log_member(c, before, m);
        /* Members with lower numbers were there before this node, which only learns of them. */
        if (is_known_member(m) && !is_known_member(before) &&
            m->number >= metadata_self(c->metadata))
            control_log(c, EVENT_NODE, EVENT_INFO, "%s has joined the cluster",
                        member_name(m).text);
    }
}

/* --- Pending ranges --------------------------------------------------------------------------- */

static void put_change(const struct view *v, const struct change *x, struct buf *out)
{
    static const char *const phrases[] = {[CHANGE_JOIN] = "the join of",
                                          [CHANGE_LEAVE] = "the decommission of",
                                          [CHANGE_REMOVE] = "the removal of",
                                          [CHANGE_REPLACE] = "the replacement node",
                                          [CHANGE_PLACE] = "the new replication of",
                                          [CHANGE_CATCH_UP] =
                                              "nodes that were down during a change",
                                          [CHANGE_MOVE] = "the move of"};
    const struct member *m = view_member(v, x->member);
    const struct keyspace *ks;
    buf_printf(out, "%s%s", out->n ? ", " : "", phrases[x->kind]);
    if (m)
        buf_printf(out, " %s", member_name(m).text);
    for (size_t i = 0; x->kind == CHANGE_PLACE && (ks = schema_next_keyspace(v->schema, &i));)
        if (keyspace_shown_replication(ks) != &ks->replication)
            buf_printf(out, " %.*s", BYTES_FMT(ks->name));
}

static void log_step(struct control *c, const struct view *v)
{
    const struct changes *q = &metadata_current(c->metadata)->changes;
    struct buf causes = {0};
    if (v->changes.step == CHANGE_WAITING)
        return control_log(c, EVENT_REPLICATION, EVENT_INFO,
                           "there are no pending ranges any more");
    for (uint8_t i = 0; i < q->count; i++)
        if (q->items[i].is_planned)
            put_change(v, &q->items[i], &causes);
    control_log(c, EVENT_REPLICATION, EVENT_INFO, "pending ranges for %.*s: %s",
                BYTES_FMT(buf_bytes(&causes)),
                v->changes.step == CHANGE_COPY
                    ? "the new replicas are streaming their data"
                    : "old and new replicas are being synchronized, and both count for "
                      "consistency levels");
    buf_free(&causes);
}

/* --- The schema ------------------------------------------------------------------------------- */

static struct bytes replication_text(const struct replication *r, struct arena *a)
{
    struct buf text = buf_in(a);
    if (r->class == REPLICATION_SIMPLE)
        buf_printf(&text, "SimpleStrategy: %d", r->factor);
    for (size_t i = 0; i < r->dcs_count; i++) {
        buf_printf(&text, "%s%.*s: %d", i ? ", " : "", BYTES_FMT(r->dcs[i].dc), r->dcs[i].factor);
        if (r->dcs[i].extra_votes)
            buf_printf(&text, " with %d votes each", r->dcs[i].extra_votes + 1);
    }
    return text.n ? buf_bytes(&text) : bytes_str("no replicas");
}

static void log_replication(struct control *c, const struct keyspace *was,
                            const struct keyspace *is)
{
    struct arena a;
    arena_init(&a, 0);
    struct bytes before = replication_text(&was->replication, &a),
                 now = replication_text(&is->replication, &a),
                 asked_before = replication_text(keyspace_shown_replication(was), &a),
                 asked = replication_text(keyspace_shown_replication(is), &a);
    if (!bytes_equal(before, now))
        control_log(c, EVENT_REPLICATION, EVENT_INFO,
                    "the replication of keyspace %.*s has changed from {%.*s} to {%.*s}",
                    BYTES_FMT(is->name), BYTES_FMT(before), BYTES_FMT(now));
    if (!bytes_equal(asked, now) && !bytes_equal(asked, asked_before))
        control_log(c, EVENT_REPLICATION, EVENT_INFO,
                    "the replication of keyspace %.*s is changing from {%.*s} to {%.*s}",
                    BYTES_FMT(is->name), BYTES_FMT(now), BYTES_FMT(asked));
    else if (bytes_equal(before, now) && !bytes_equal(asked, asked_before))
        control_log(c, EVENT_REPLICATION, EVENT_INFO,
                    "the replication of keyspace %.*s stays {%.*s}", BYTES_FMT(is->name),
                    BYTES_FMT(now));
    arena_free(&a);
}

static void log_dropped_columns(struct control *c, const struct table *was, const struct table *is)
{
    for (const struct column *x = was->columns; x < was->columns + was->columns_count; x++)
        if (table_column_by_id(is, x->id) == NULL)
            control_log(c, EVENT_DELETION, EVENT_INFO, "column %.*s of table %.*s.%.*s was dropped",
                        BYTES_FMT(x->name), BYTES_FMT(was->keyspace), BYTES_FMT(was->name));
}

static void log_schema(struct control *c, const struct schema *was, const struct schema *is)
{
    struct schema_changes changes = schema_changes(was, is);
    const struct keyspace *ks;
    const struct table *before, *now;
    for (size_t i = 0; (ks = schema_next_keyspace(was, &i));) {
        const struct keyspace *next = schema_keyspace(is, ks->name);
        if (next == NULL)
            control_log(c, EVENT_DELETION, EVENT_INFO, "keyspace %.*s was dropped",
                        BYTES_FMT(ks->name));
        else if (next != ks)
            log_replication(c, ks, next);
    }
    while (schema_next_change(&changes, &before, &now)) {
        if (before == NULL || before->is_hidden || !schema_keyspace(is, before->keyspace))
            continue;
        if (table_is_lost(before, now))
            control_log(c, EVENT_DELETION, EVENT_INFO, "%s %.*s.%.*s was %s",
                        table_traits(before)->name, BYTES_FMT(before->keyspace),
                        BYTES_FMT(before->name),
                        now && uuid_equal(&now->id, &before->id) ? "truncated" : "dropped");
        else
            log_dropped_columns(c, before, now);
    }
}

/* --- What control calls ----------------------------------------------------------------------- */

void events_note_view(struct control *c, const struct view *was, const struct view *is)
{
    if (is->changes.step != (was ? was->changes.step : CHANGE_WAITING))
        log_step(c, is);
    if (was == NULL || was->epoch == 0) /* What a new node learns first is no news. */
        return;
    log_members(c, was, is);
    if (was->schema != is->schema)
        log_schema(c, was->schema, is->schema);
}

void events_tick(struct control *c)
{
    const struct view *v = c->view;
    bool has_waited = c->now.mono.us - c->started.us >= FIRST_CONTACT_US;
    c->knows_liveness |= control_is_ready(c) && (has_waited || !v->has_down);
    for (uint32_t i = 0; has_waited && v->has_down && i < v->members_count; i++)
        if (c->now.mono.us - v->members[i].down_since.us >= FIRST_CONTACT_US)
            log_liveness(c, &v->members[i]);
    hint_log_tick(c);
    node_events_tick(&c->log, c->now);
}
