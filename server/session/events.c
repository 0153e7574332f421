/* A new view of the cluster reaches the sessions: those that registered for it are told what
 * changed (section 4.2.6 of the protocol's specification; the same bytes from v3 to v5). A shard
 * tells its own sessions, so every one is told once. */
#include "server/session/session_priv.h"

static const char *change_name(enum schema_event_kind kind)
{
    static const char *const names[] = {"CREATED", "UPDATED", "DROPPED"};
    return names[kind];
}

static const char *target_name(enum schema_target target)
{
    static const char *const names[] = {"KEYSPACE", "TABLE", "TYPE", "FUNCTION", "AGGREGATE"};
    return names[target];
}

void session_put_schema_change(struct buf *out, const struct schema_event *e)
{
    response_put_schema_change(out, change_name(e->kind), target_name(e->target), e->keyspace,
                               e->name, e->args, e->args_count);
}

static const struct event_form {
    uint8_t registered; /* what a session has asked for */
    const char *type, *change;
} forms[] = {
    [VIEW_SCHEMA] = {EVENT_SCHEMA, "SCHEMA_CHANGE", NULL},
    [VIEW_UP] = {EVENT_STATUS, "STATUS_CHANGE", "UP"},
    [VIEW_DOWN] = {EVENT_STATUS, "STATUS_CHANGE", "DOWN"},
    [VIEW_NEW_NODE] = {EVENT_TOPOLOGY, "TOPOLOGY_CHANGE", "NEW_NODE"},
    [VIEW_REMOVED_NODE] = {EVENT_TOPOLOGY, "TOPOLOGY_CHANGE", "REMOVED_NODE"},
    [VIEW_MOVED_NODE] = {EVENT_TOPOLOGY, "TOPOLOGY_CHANGE", "MOVED_NODE"},
};

/* An [inet]: how many bytes, the address, the port as an [int]. */
static void put_inet(struct buf *out, struct address a)
{
    buf_u8(out, a.ip_bytes);
    buf_put(out, a.ip, a.ip_bytes);
    buf_be32(out, a.port);
}

static void put_event(struct buf *out, const struct view_event *e)
{
    wire_put_cstring(out, forms[e->kind].type);
    if (e->kind == VIEW_SCHEMA) {
        session_put_schema_change(out, &e->schema);
        return;
    }
    wire_put_cstring(out, forms[e->kind].change);
    put_inet(out, e->native);
}

/* A node whose address for clients is not known is none to them. */
static bool is_for_clients(const struct view_event *e)
{
    return e->kind == VIEW_SCHEMA || !address_is_none(e->native);
}

static void send_event(struct session *s, const struct view_event *e)
{
    struct buf *out = session_envelopes(s);
    size_t at = envelope_begin(out, s->caller.version, 0, -1, OPCODE_EVENT, true);
    put_event(out, e);
    envelope_end(out, at);
    session_touch_output(s);
}

void sessions_tell(struct sessions *all, const struct view_event *events, uint32_t events_count)
{
    for (uint32_t i = 0; i < events_count; i++) {
        const struct view_event *e = &events[i];
        if (!is_for_clients(e))
            continue;
        list_for_each(it, &all->open)
        {
            struct session *s = container_of(it, struct session, link);
            if ((s->events & forms[e->kind].registered) && !s->caller.closing)
                send_event(s, e);
        }
    }
}
