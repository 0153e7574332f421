/* Sends this node's commit log in rounds, and before it the states of the cluster that the node has
 * seen. A round that is complete therefore vouches for the writes and for the schema of its time.
 * If a part of either is lost, the node goes on at the present, which leaves a gap. */
#include "server/backup/commands/continuous.h"

#include "server/admin/route_tools.h"
#include "server/backup/commands/job.h"
#include "server/backup/rows/backup.h"

#include <stdlib.h>

#define PROGRESS_KEY "backup/archive"

enum { STATES_BYTES_MAX = 64 * 1024 * 1024 };

static const uint16_t commit_log = ENDPOINT_LOG;

static int64_t now_ms(const struct continuous *c)
{
    return c->admin->now.wall.us / 1000;
}

static void set(struct continuous *c, const char *key, json_int_t n)
{
    json_object_set_new(c->progress, key, json_integer(n));
}

/* If that fails, a restart sends a part again, or finds it deleted and leaves a gap. */
static void save_progress(struct continuous *c)
{
    job_state_save(c->admin, PROGRESS_KEY, c->progress);
}

/* --- States ----------------------------------------------------------------------------------- */

static void free_state(struct continuous *c, struct noted_state *s)
{
    c->states_bytes -= s->schema.n + s->roles.n;
    list_remove(&s->item);
    json_decref(s->json);
    buf_free(&s->schema);
    buf_free(&s->roles);
    free(s);
}

void continuous_log_free(struct continuous *c)
{
    list_for_each_safe(it, tmp, &c->states)
        free_state(c, container_of(it, struct noted_state, item));
    json_decref(c->progress);
}

static int by_index(const void *a, const void *b)
{
    return *(const uint16_t *)a - *(const uint16_t *)b;
}

/* Returns each set of replicas once, as an array of host ids. */
static json_t *replica_sets(const struct view *v, const struct placement *p, struct arena *a)
{
    json_t *sets = json_array();
    struct map seen = {0};
    for (uint32_t i = 0; i < p->ring->tokens_count; i++) {
        uint16_t count = p->counts[i], *nodes = arena_array(a, uint16_t, count + 1u);
        memcpy(nodes, p->nodes + (size_t)i * p->width, count * sizeof *nodes);
        qsort(nodes, count, sizeof *nodes, by_index);
        if (map_put(&seen, bytes_of(nodes, count * sizeof *nodes), nodes))
            continue;
        json_t *hosts = json_array();
        for (uint16_t k = 0; k < count; k++)
            json_array_append_new(hosts, json_of_uuid(&v->members[nodes[k]].host_id));
        json_array_append_new(sets, hosts);
    }
    map_free(&seen);
    return sets;
}

/* Keyspaces without tables or without durable writes have nothing in the log. */
static json_t *describe_state(const struct view *v)
{
    json_t *keyspaces = json_array(), *replicas = json_object();
    const struct keyspace *ks;
    struct arena a;
    arena_init(&a, 0);
    for (size_t i = 0; (ks = schema_next_keyspace(v->schema, &i));) {
        const struct view_keyspace *placed = view_keyspace(v, ks->name);
        size_t first = 0;
        if (ks->is_system || ks->is_virtual)
            continue;
        json_array_append_new(keyspaces, json_of(ks->name));
        if (ks->durable_writes && placed && placed->placement &&
            schema_next_table(v->schema, ks, &first))
            json_object_set_new(replicas, arena_cstr(&a, ks->name),
                                replica_sets(v, placed->placement, &a));
        arena_reset(&a);
    }
    arena_free(&a);
    return json_pack("{s:i,s:o,s:[],s:o}", "version", MANIFEST_VERSION, "keyspaces", keyspaces,
                     "tables", "replicas", replicas);
}

void continuous_log_note_state(struct continuous *c)
{
    const struct view *v = c->admin->control->view;
    /* The first one may be on its way. */
    while (c->states_bytes > STATES_BYTES_MAX && c->states.next != c->states.prev) {
        free_state(c, container_of(c->states.prev, struct noted_state, item));
        c->is_lost = true;
    }
    struct noted_state *s = xcalloc(1, sizeof *s);
    *s = (struct noted_state){.epoch = v->epoch, .ms = now_ms(c), .json = describe_state(v)};
    schema_encode(v->schema, &s->schema);
    if (v->access)
        access_encode(v->access, &s->roles);
    c->states_bytes += s->schema.n + s->roles.n;
    list_push_back(&c->states, &s->item);
    /* After a restart the node knows only its newest state, and not since when. */
    if (number_at(c->progress, "epoch") != (json_int_t)v->epoch &&
        !number_at(c->progress, "lacks_state")) {
        set(c, "lacks_state", 1);
        save_progress(c);
    }
    if (c->log.problem == NULL)
        admin_wake(c->log.request);
}

/* --- The loop --------------------------------------------------------------------------------- */

static admin_route ask_log;

static void rest(struct continuous *c)
{
    const struct admin *a = c->admin;
    bool is_needed = c->round_ms || !list_empty(&c->states);
    c->log.io.json = NULL;
    admin_sleep(c->log.request,
                (struct mono_us){a->now.mono.us +
                                 (is_needed && !c->log.problem ? 0 : a->options.log_interval_us)},
                ask_log);
}

static bool has_failed(struct continuous *c)
{
    const struct backup_io *io = &c->log.io;
    struct bytes text = arena_printf(&c->log.io.arena, "the commit log cannot be archived: %.*s",
                                     BYTES_FMT(io->fail.message));
    continuous_set_problem(c, &c->log, io->err == OK ? NULL : json_of(text));
    return io->err != OK;
}

static void state_sent(struct admin_request *r)
{
    struct continuous *c = r->state;
    if (continuous_has_ended(c, &c->log))
        return;
    if (!has_failed(c)) {
        free_state(c, container_of(c->states.next, struct noted_state, item));
        set(c, "epoch", (json_int_t)c->log.io.archive.epoch);
        set(c, "lacks_state", c->is_lost || !list_empty(&c->states));
        save_progress(c);
    }
    rest(c);
}

static void send_state(struct continuous *c)
{
    const struct noted_state *s = container_of(c->states.next, struct noted_state, item);
    struct backup_io *io = &c->log.io;
    io->json = s->json;
    io->schema.n = io->roles.n = 0;
    buf_put_bytes(&io->schema, buf_bytes(&s->schema));
    buf_put_bytes(&io->roles, buf_bytes(&s->roles));
    io->archive = (struct backup_archive){.epoch = s->epoch, .to_ms = s->ms};
    continuous_do(c, &c->log, IO_SEND_STATE, state_sent);
}

static void move_to(struct continuous *c, struct commitlog_position at, int64_t from_ms,
                    uint32_t part)
{
    set(c, "segment", (json_int_t)at.segment);
    set(c, "offset", (json_int_t)at.offset);
    set(c, "from_ms", from_ms);
    set(c, "part", part);
    save_progress(c);
}

static void chunk_sent(struct admin_request *r)
{
    struct continuous *c = r->state;
    const struct backup_archive *sent = &c->log.io.archive;
    if (continuous_has_ended(c, &c->log))
        return;
    c->is_lost |= sent->is_lost;
    if (!has_failed(c)) {
        struct commitlog_position at = sent->log.at;
        bool is_last = at.segment == c->round_end.segment && at.offset == c->round_end.offset;
        move_to(c, at, is_last ? c->round_ms : sent->from_ms, is_last ? 0 : sent->part + 1);
        c->round_ms = is_last ? 0 : c->round_ms;
    }
    /* The next attempt reaches further. */
    if (c->log.problem)
        c->round_ms = 0;
    rest(c);
}

/* Tables that have been dropped meanwhile are not left out, because a restore may want them. */
static void send_chunk(struct continuous *c)
{
    const struct admin *a = c->admin;
    struct backup_io *io = &c->log.io;
    const struct table *t;
    io->bytes.n = 0;
    for (size_t i = 0; (t = schema_next_table(a->control->view->schema, NULL, &i));)
        if (!backup_takes_table(t))
            buf_put(&io->bytes, t->id.b, sizeof t->id.b);
    io->archive =
        (struct backup_archive){.from_ms = number_at(c->progress, "from_ms"),
                                .to_ms = c->round_ms,
                                .part = (uint32_t)number_at(c->progress, "part"),
                                .log = {.disk = a->options.log_disk,
                                        .directory = a->options.log_directory,
                                        .at = {(uint64_t)number_at(c->progress, "segment"),
                                               (uint64_t)number_at(c->progress, "offset")},
                                        .end = c->round_end}};
    continuous_do(c, &c->log, IO_SEND_LOG, chunk_sent);
}

static void log_told(struct admin_request *r)
{
    struct continuous *c = r->state;
    const json_t *told = r->answers[0].result;
    if (continuous_has_ended(c, &c->log))
        return;
    struct commitlog_position end = {(uint64_t)number_at(told, "segment"),
                                     (uint64_t)number_at(told, "offset")};
    int64_t end_ms = c->asked_ms - number_at(told, "age_us") / 1000;
    c->unsent_bytes = number_at(told, "unsent_bytes");
    if (told && (c->is_lost || number_at(c->progress, "from_ms") == 0)) {
        /* What is before that position was written until now, not only until end_ms. */
        set(c, "gap_ms", c->is_lost ? now_ms(c) : 0);
        set(c, "lacks_state", !list_empty(&c->states));
        move_to(c, end, now_ms(c), 0);
        c->bases_due = c->is_lost ? c->admin->now.mono : c->bases_due;
        c->is_lost = false;
        c->round_ms = 0;
    } else if (told && c->round_ms == 0 && end_ms > number_at(c->progress, "from_ms")) {
        c->round_end = end;
        c->round_ms = end_ms;
    }
    if (!list_empty(&c->states))
        send_state(c);
    else if (c->round_ms)
        send_chunk(c);
    else
        rest(c);
}

static void ask_log(struct admin_request *r)
{
    struct continuous *c = r->state;
    if (continuous_has_ended(c, &c->log))
        return;
    c->asked_ms = now_ms(c);
    admin_ask(r, &commit_log, 1, ADMIN_LOG_UNSENT,
              json_pack("{s:I}", "from", number_at(c->progress, "segment")), log_told);
}

void continuous_log_begin(struct continuous *c)
{
    json_t *id = json_object_get(c->setting, "id");
    list_init(&c->states);
    c->progress = job_state_load(c->admin, PROGRESS_KEY);
    if (!json_equal(json_object_get(c->progress, "id"), id)) {
        json_decref(c->progress);
        c->progress = json_pack("{s:O}", "id", id);
    }
    c->is_lost = number_at(c->progress, "lacks_state") != 0;
    ask_log(c->log.request);
}

void continuous_log_release(struct admin *a)
{
    admin_ask(admin_request_of_own(a, NULL, NULL), &commit_log, 1, ADMIN_LOG_UNSENT, NULL,
              admin_request_free);
}
