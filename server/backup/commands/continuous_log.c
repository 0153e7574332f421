/* Sends this node's commit log in rounds, and before it the states of the cluster that the node has
 * seen. A round that is complete therefore vouches for the writes and for the schema of its time.
 * If a part of either is lost, the node goes on at the present, which leaves a gap.
 *
 * The last round of a stopping node ends in the future, so that a restore can reach its last write.
 * The node stays down until the newest moment that this round allows has passed. */
#include "server/backup/commands/continuous.h"

#include "server/admin/route_tools.h"
#include "server/backup/commands/job.h"
#include "server/backup/commands/step.h"
#include "server/backup/rows/backup.h"

#include <stdlib.h>

#define PROGRESS_KEY "backup/archive"

enum { STATES_BYTES_MAX = 64 * 1024 * 1024, QUIET_ROUND_BYTES_MAX = 1024 * 1024 };

static const uint16_t commit_log = ENDPOINT_LOG;

static int64_t now_ms(const struct continuous *c)
{
    return c->admin->now.wall.us / 1000;
}

/* If that fails, a restart sends a part again, or finds it deleted and leaves a gap. */
static void save_progress(struct continuous *c)
{
    job_state_save(c->admin, PROGRESS_KEY, archive_progress_members, &c->progress);
    continuous_announce(c);
}

/* Only a base that begins after the gap makes later moments restorable. */
static void note_gap(struct continuous *c, struct time_span gap)
{
    if (c->progress.gap_ms <= c->progress.base_ms)
        c->progress.gap_began_ms = gap.from_ms;
    if (c->progress.gap_ms < gap.to_ms)
        c->progress.gap_ms = gap.to_ms;
    c->bases_due = c->admin->now.mono;
}

/* --- States ----------------------------------------------------------------------------------- */

static void free_state(struct continuous *c, struct noted_state *s)
{
    c->states_bytes -= arena_bytes(&s->arena);
    list_remove(&s->item);
    arena_free(&s->arena);
    free(s);
}

/* Frees the buffers of the chunks from that one on. */
static void free_chunks(struct continuous *c, uint32_t first)
{
    for (uint32_t i = first; i < backup_uploads_max(c->admin); i++)
        backup_io_free(&c->chunks[i]);
}

void continuous_log_free(struct continuous *c)
{
    free_chunks(c, 0);
    list_for_each_safe(it, tmp, &c->states)
        free_state(c, container_of(it, struct noted_state, item));
}

static int by_index(const void *a, const void *b)
{
    return *(const uint16_t *)a - *(const uint16_t *)b;
}

/* Lists each set of replicas once. */
static void list_sets(const struct view *v, const struct placement *p, struct arena *a,
                      struct keyspace_replicas *out)
{
    struct buf sets = buf_in(a);
    struct map seen = {0};
    struct arena scratch;
    arena_init(&scratch, 0);
    for (uint32_t i = 0; i < p->ring->tokens_count; i++) {
        uint16_t count = p->counts[i], *nodes = arena_array(&scratch, uint16_t, count + 1u);
        memcpy(nodes, p->nodes + (size_t)i * p->width, count * sizeof *nodes);
        qsort(nodes, count, sizeof *nodes, by_index);
        if (map_put(&seen, bytes_of(nodes, count * sizeof *nodes), nodes))
            continue;
        struct names hosts = names_in(a);
        for (uint16_t k = 0; k < count; k++)
            names_add(&hosts, bytes_str(uuid_text(v->members[nodes[k]].host_id.b, &scratch)));
        buf_put(&sets, &hosts, sizeof hosts);
    }
    out->sets = (void *)sets.p;
    out->sets_count = seen.count;
    map_free(&seen);
    arena_free(&scratch);
}

const struct placement *continuous_logged_placement(const struct view *v, const struct keyspace *ks)
{
    const struct view_keyspace *placed = view_keyspace(v, ks->name);
    size_t first = 0;
    bool is_logged = !ks->is_system && !ks->is_virtual && ks->durable_writes &&
                     schema_next_table(v->schema, ks, &first);
    return is_logged && placed ? placed->placement : NULL;
}

static struct cluster_state describe_state(const struct view *v, struct arena *a)
{
    struct names keyspaces = names_in(a);
    struct buf replicas = buf_in(a), schema = buf_in(a), roles = buf_in(a);
    struct keyspace_replicas of_keyspace = {0};
    const struct placement *listed = NULL;
    const struct keyspace *ks;
    for (size_t i = 0; (ks = schema_next_keyspace(v->schema, &i));) {
        const struct placement *p = continuous_logged_placement(v, ks);
        if (!ks->is_system && !ks->is_virtual)
            names_add(&keyspaces, ks->name);
        if (p == NULL)
            continue;
        if (p != listed)
            list_sets(v, listed = p, a, &of_keyspace);
        of_keyspace.keyspace = arena_cstr(a, ks->name);
        buf_put(&replicas, &of_keyspace, sizeof of_keyspace);
    }
    schema_encode(v->schema, &schema);
    if (v->access)
        access_encode_without_secrets(v->access, &roles);
    return (struct cluster_state){keyspaces, (void *)replicas.p, replicas.n / sizeof of_keyspace,
                                  buf_bytes(&schema), buf_bytes(&roles)};
}

void continuous_log_note_state(struct continuous *c)
{
    const struct view *v = control_view(c->admin->control);
    /* The first one may be on its way. */
    while (c->states_bytes > STATES_BYTES_MAX && c->states.next != c->states.prev) {
        free_state(c, container_of(c->states.prev, struct noted_state, item));
        c->is_lost = true;
    }
    struct noted_state *s = xcalloc(1, sizeof *s);
    *s = (struct noted_state){.epoch = v->epoch, .ms = now_ms(c)};
    s->value = describe_state(v, &s->arena);
    c->states_bytes += arena_bytes(&s->arena);
    list_push_back(&c->states, &s->item);
    if (continuous_is_broken_by_epoch(c)) {
        note_gap(c, (struct time_span){c->progress.base_ms, s->ms + BASE_MARGIN_MS});
        save_progress(c);
    }
    /* After a restart the node knows only its newest state, and not since when. */
    if (c->progress.epoch != v->epoch && !c->progress.lacks_state) {
        c->progress.lacks_state = 1;
        save_progress(c);
    }
    if (c->log.problem == NULL)
        admin_wake(c->log.request);
}

/* --- The loop --------------------------------------------------------------------------------- */

static admin_route ask_log;

static int64_t last_round_ms(const struct continuous *c)
{
    return c->closed.wall.us / 1000 + BASE_MARGIN_MS + SETTLE_MS;
}

/* A stopping node gives up at the first failure, because the store's client has already retried. */
static struct mono_us next_attempt_when_closed(struct continuous *c)
{
    const struct admin_options *o = &c->admin->options;
    if (c->log.problem) {
        c->sends_until = c->admin->now.mono;
        o->driver->say(
            o->ctx, false,
            "the rest of the commit log is not archived, and will be sent at the next start");
    } else if (c->progress.from_ms >= last_round_ms(c)) {
        c->sends_until.us = c->closed.mono.us + BASE_MARGIN_MS * 1000;
        return c->sends_until;
    }
    return c->admin->now.mono;
}

static void rest(struct continuous *c)
{
    struct mono_us next = c->admin->now.mono;
    bool is_needed = c->round_ms || !list_empty(&c->states);
    if (c->closed.mono.us)
        next = next_attempt_when_closed(c);
    else if (!is_needed || c->log.problem)
        next.us += c->admin->options.log_interval_us;
    admin_sleep(c->log.request, next, ask_log);
}

static bool has_failed(struct continuous *c, const struct backup_io *io)
{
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
    if (!has_failed(c, &c->log.io)) {
        free_state(c, container_of(c->states.next, struct noted_state, item));
        c->progress.epoch = c->log.io.send.state.epoch;
        c->progress.lacks_state = c->is_lost || !list_empty(&c->states);
        save_progress(c);
    }
    rest(c);
}

static void send_state(struct continuous *c)
{
    const struct noted_state *s = container_of(c->states.next, struct noted_state, item);
    c->log.io.send = (struct io_send){.cluster_id = c->setting->cluster_id,
                                      .state = {&s->value, s->epoch, s->ms}};
    continuous_do(c, &c->log, IO_SEND_STATE, state_sent);
}

static void move_to(struct continuous *c, struct commitlog_position at, int64_t from_ms,
                    uint32_t part)
{
    c->progress.at = at;
    c->progress.from_ms = from_ms;
    c->progress.part = part;
    save_progress(c);
}

static bool ends_round(const struct backup_io *io)
{
    return io->send.chunk.span.to_ms != io->send.chunk.span.from_ms;
}

/* After a failure, the next attempt reaches further. The node keeps as many buffers as it has just
 * needed, and none if it is quiet. */
static void end_round(struct continuous *c, uint32_t kept_chunks)
{
    c->round_ms = 0;
    free_chunks(c, kept_chunks);
    rest(c);
}

/* Returns the index of the first chunk that has been read and not stored. */
static uint32_t first_unsent(const struct continuous *c)
{
    return c->progress.part - c->log.io.send.log.part;
}

static admin_route chunks_sent;

/* The last chunk of a round waits until the others are stored. It must not complete the round
 * together with the parts of a failed attempt, which may have ended at other records. */
static void send_chunks(struct continuous *c)
{
    struct backup_io *first = &c->chunks[first_unsent(c)];
    uint32_t count = c->log.io.send.log.chunks_count - first_unsent(c);
    if (count > 1 && ends_round(&first[count - 1]))
        count--;
    for (uint32_t i = 0; i < count; i++)
        continuous_prepare_io(c, &first[i], IO_SEND_CHUNK);
    admin_do_aside_each(c->log.request, c->admin->options.driver->backups, first, sizeof *first,
                        count, chunks_sent);
}

/* The progress advances only up to the first chunk that has failed. */
static void chunks_sent(struct admin_request *r)
{
    struct continuous *c = r->state;
    if (continuous_has_ended(c, &c->log))
        return;
    const struct backup_io *first = &c->chunks[first_unsent(c)];
    uint32_t stored = 0;
    while (stored < r->answers_count && first[stored].err == OK)
        c->progress.log_bytes += first[stored++].bytes.n;
    if (stored) {
        const struct io_chunk *k = &first[stored - 1].send.chunk;
        move_to(c, k->end, k->span.to_ms, ends_round(first) ? 0 : k->part + 1);
    }
    if (has_failed(c, stored < r->answers_count ? &first[stored] : first))
        end_round(c, 0);
    else if (ends_round(first))
        end_round(c, first->send.chunk.part + (first->bytes.n > QUIET_ROUND_BYTES_MAX));
    else if (first_unsent(c) < c->log.io.send.log.chunks_count)
        send_chunks(c);
    else
        rest(c);
}

static void chunks_read(struct admin_request *r)
{
    struct continuous *c = r->state;
    if (continuous_has_ended(c, &c->log))
        return;
    c->is_lost |= c->log.io.send.log.is_lost;
    /* An earlier problem counts until a chunk has been stored. */
    if (c->log.io.err != OK && has_failed(c, &c->log.io))
        end_round(c, 0);
    else
        send_chunks(c);
}

/* Tables that have been dropped meanwhile are not left out, because a restore may want them. */
static void read_chunks(struct continuous *c)
{
    const struct admin *a = c->admin;
    struct backup_io *io = &c->log.io;
    const struct table *t;
    io->bytes.n = 0;
    for (size_t i = 0; (t = schema_next_table(control_view(a->control)->schema, NULL, &i));)
        if (!table_traits(t)->is_in_backups)
            buf_put(&io->bytes, t->id.b, sizeof t->id.b);
    io->send = (struct io_send){.cluster_id = c->setting->cluster_id,
                                .log = {.round = {c->progress.from_ms, c->round_ms},
                                        .part = c->progress.part,
                                        .reading = {.disk = a->options.log_disk,
                                                    .directory = a->options.log_directory,
                                                    .at = c->progress.at,
                                                    .end = c->round_end},
                                        .chunks = c->chunks,
                                        .chunks_max = backup_uploads_max(a)}};
    continuous_do(c, &c->log, IO_READ_LOG, chunks_read);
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
    if (told && (c->is_lost || c->progress.from_ms == 0)) {
        /* What is before that position was written until now, not only until end_ms. The last round
         * before a restart may end even later, and must not hide the gap. */
        int64_t from_ms = now_ms(c) > c->progress.from_ms ? now_ms(c) : c->progress.from_ms + 1;
        if (c->is_lost)
            note_gap(c, (struct time_span){c->progress.from_ms, from_ms});
        c->progress.lacks_state = !list_empty(&c->states);
        move_to(c, end, from_ms, 0);
        c->is_lost = false;
        c->round_ms = 0;
    } else if (told && c->round_ms == 0 && end_ms > c->progress.from_ms) {
        c->round_end = end;
        c->round_ms = end_ms;
    }
    if (!list_empty(&c->states))
        send_state(c);
    else if (c->round_ms)
        read_chunks(c);
    else
        rest(c);
}

static void ask_log(struct admin_request *r)
{
    struct continuous *c = r->state;
    if (continuous_has_ended(c, &c->log))
        return;
    bool is_closed = c->closed.mono.us != 0;
    c->asked_ms = is_closed ? last_round_ms(c) : now_ms(c);
    admin_ask(r, &commit_log, 1, ADMIN_LOG_UNSENT,
              json_pack("{s:I,s:b}", "from", (json_int_t)c->progress.at.segment, "all", is_closed),
              log_told);
}

void continuous_log_begin(struct continuous *c)
{
    list_init(&c->states);
    c->chunks = arena_array(&c->arena, struct backup_io, backup_uploads_max(c->admin));
    if (!job_state_load(c->admin, PROGRESS_KEY, archive_progress_members, &c->arena,
                        &c->progress) ||
        strcmp(c->progress.setting_id, c->setting->id) != 0)
        c->progress = (struct archive_progress){.setting_id = c->setting->id};
    c->is_lost = c->progress.lacks_state != 0;
    continuous_announce(c);
    ask_log(c->log.request);
}

void continuous_log_release(struct admin *a)
{
    admin_ask(admin_request_of_own(a, NULL, NULL), &commit_log, 1, ADMIN_LOG_UNSENT, NULL,
              admin_request_free);
}
