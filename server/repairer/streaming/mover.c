/* See mover.h. */
#include "server/repairer/streaming/mover.h"

#include "server/cluster/metadata/change.h"
#include "server/coord/coord.h"
#include "server/coord/moves.h"
#include "server/repairer/streaming/move_progress.h"
#include "server/shard/admin_call.h"
#include "server/shard/shard.h"

#include <stdlib.h>

enum {
    AGAIN_US = 500 * 1000,           /* after a repair that failed: somebody was down, or busy */
    SHORT_PASS_US = 5 * 1000 * 1000, /* what is left to be made equal takes no longer */
    SAY_US = 1000 * 1000,            /* between two words on how far it is */
};

struct mover {
    struct part part;
    struct sender sender;
    struct shard *shard;
    struct repairer *repairer;
    uint64_t step_epoch; /* of the step that it works on; 0: of none */
    enum move_kind kind;
    struct view *view;  /* whose keyspaces it goes through; NULL: it is done */
    size_t next, after; /* of its keyspaces; after the one in hand */
    uint32_t running;   /* the command; 0: none */
    bool is_late;       /* the step is another by now: what runs says nothing */
    bool told;          /* control knows that it is done */
    struct mono_us due, pass_began;
    int64_t pass_us; /* how long the last pass took; 0: there was none */
    /* When the current pass began, and the last one that has copied everything; or 0. */
    struct wall_us pass_began_at, copied_until;
    /* Spares from after this epoch have got nothing but the writes of clients. */
    uint64_t streamed_epoch;
    bool has_few_rows; /* of the command that runs */
    uint64_t bytes;
    struct move_progress progress; /* without the command that runs */
    struct mono_us say_due;
    struct uuid id; /* of the step, for those who look */
    bool tells;
    struct message_moved message;
};

static struct mover *of_part(const struct part *p)
{
    return container_of(p, struct mover, part);
}

static const struct view *view_of(const struct mover *m)
{
    return m->shard->host.coord.view;
}

static struct now now_of(const struct mover *m)
{
    return m->shard->host.coord.now;
}

static void forget_view(struct mover *m)
{
    if (m->view)
        view_unref(m->view);
    m->view = NULL;
}

static void begin_pass(struct mover *m)
{
    forget_view(m);
    m->view = view_ref(m->shard->host.coord.view);
    m->next = 0;
    m->pass_began = m->say_due = now_of(m).mono;
    m->pass_began_at = now_of(m).wall;
    move_progress_begin(&m->progress, m->view, m->kind);
}

/* --- Steps ------------------------------------------------------------------------------------ */

static void take_step(struct mover *m)
{
    const struct view_changes *c = &view_of(m)->changes;
    if (c->step_epoch == m->step_epoch)
        return;
    m->step_epoch = c->step_epoch;
    m->kind = c->step == CHANGE_COPY ? MOVE_COPY : c->step == CHANGE_BOTH ? MOVE_SYNC : MOVE_NONE;
    m->told = false;
    m->pass_us = 0;
    m->copied_until.us = m->kind == MOVE_SYNC ? m->copied_until.us : 0;
    m->due = now_of(m).mono;
    m->is_late = m->running != 0;
    if (m->running)
        (void)!repairer_cancel(m->repairer, m->running);
    forget_view(m);
    move_progress_free(&m->progress);
    coord_timeuuid(&m->shard->host.coord, m->id.b);
    if (m->kind != MOVE_NONE)
        begin_pass(m);
}

static void told(struct sender *sender, struct message *message)
{
    struct mover *m = container_of(sender, struct mover, sender);
    m->tells = false;
    m->told = message->err == OK && m->message.step_epoch == m->step_epoch;
}

static void tell(struct mover *m)
{
    m->message = (struct message_moved){.head = {.sender = &m->sender,
                                                 .from = m->shard->id,
                                                 .to = ENDPOINT_CONTROL,
                                                 .verb = VERB_MOVED,
                                                 .needs_reply = true},
                                        .step_epoch = m->step_epoch,
                                        .bytes = m->bytes};
    m->tells = true;
    message_push(&m->shard->out, &m->message.head);
}

/* Copying ends when a pass was short, or not much shorter than the one before: then it is mostly
 * comparing. */
static void end_pass(struct mover *m)
{
    int64_t us = now_of(m).mono.us - m->pass_began.us, before = m->pass_us;
    forget_view(m);
    m->pass_us = us + 1;
    m->copied_until = m->pass_began_at;
    m->streamed_epoch = m->step_epoch;
    if (m->kind == MOVE_COPY && us > SHORT_PASS_US && (before == 0 || us < before / 2))
        begin_pass(m);
}

/* --- Repairs ---------------------------------------------------------------------------------- */

static void over(void *ctx, const struct repair_command_info *info)
{
    struct mover *m = ctx;
    m->running = 0;
    m->bytes += info->progress.bytes_moved;
    if (m->has_few_rows && info->state != REPAIR_COMMAND_COMPLETED && info->progress.bytes_moved)
        m->streamed_epoch = view_of(m)->epoch;
    if (!m->is_late)
        move_progress_add(&m->progress, m->repairer, info);
    if (m->is_late)
        m->is_late = false;
    else if (info->state == REPAIR_COMMAND_COMPLETED)
        m->next = m->after;
    else
        m->due.us = now_of(m).mono.us + AGAIN_US;
}

static void move_keyspace(struct mover *m, const struct keyspace *ks)
{
    struct arena arena;
    struct repair_options o;
    struct bytes skipped;
    struct uuid id;
    arena_init(&arena, 0);
    repair_options_init(&o, &arena);
    o.incremental = true;
    o.job_threads = REPAIR_JOB_THREADS_MAX; /* most of the time is that of the way to others */
    m->has_few_rows = m->kind == MOVE_COPY && ks->spares_epoch > m->streamed_epoch;
    struct repairer_command c = {.keyspace = ks->name,
                                 .options = &o,
                                 .automatic = true,
                                 .move = m->kind,
                                 .equal_until = m->copied_until,
                                 .has_few_rows = m->has_few_rows,
                                 .over = over,
                                 .ctx = m};
    struct fail fail = {.arena = &arena};
    err_t err = repairer_start(m->repairer, &c, &m->running, &id, &skipped, &fail);
    if (err != OK) {
        m->running = 0;
        m->due.us = now_of(m).mono.us + AGAIN_US;
    } else if (m->running == 0) { /* nothing of it moves here */
        m->next = m->after;
    }
    arena_free(&arena);
}

static void go_on(struct mover *m)
{
    while (m->view && m->running == 0 && m->due.us <= now_of(m).mono.us) {
        m->after = m->next;
        const struct keyspace *ks = schema_next_keyspace(m->view->schema, &m->after);
        if (ks)
            move_keyspace(m, ks);
        else
            end_pass(m);
    }
    if (m->view == NULL && m->step_epoch && !m->told && !m->tells)
        tell(m);
}

/* --- How far it is ---------------------------------------------------------------------------- */

static struct move_progress progress_of(const struct mover *m)
{
    struct move_progress p = move_progress_copy(&m->progress);
    struct repair_command_info info;
    if (m->running && !m->is_late && repairer_info(m->repairer, m->running, &info))
        move_progress_add(&p, m->repairer, &info);
    return p;
}

/* Tells control, which tells all others. */
static void say(struct mover *m)
{
    struct message_progress *x = xcalloc(1, sizeof *x);
    struct move_progress p = progress_of(m);
    *x = (struct message_progress){
        .head = {.from = m->shard->id, .to = ENDPOINT_CONTROL, .verb = VERB_PROGRESS},
        .step_epoch = m->step_epoch};
    for (size_t i = 0; i < p.count; i++) {
        x->files += p.peers[i].files;
        x->files_done += p.peers[i].files_done;
        x->bytes += p.peers[i].bytes;
    }
    move_progress_free(&p);
    m->say_due.us = now_of(m).mono.us + SAY_US;
    message_push(&m->shard->out, &x->head);
}

/* {"id": of the step, "kind": "copy", "sync" or null: done, "peers": [{"address": "ip:port",
 * "number": the member's, "files", "files_done", "bytes", "share"}], as move_progress.h says} */
static json_t *progress_json(const struct mover *m)
{
    static const char *const kinds[] = {[MOVE_COPY] = "copy", [MOVE_SYNC] = "sync"};
    struct move_progress p = progress_of(m);
    json_t *peers = json_array();
    struct buf id = {0};
    for (size_t i = 0; i < p.count; i++) {
        const struct move_peer *x = &p.peers[i];
        const struct member *from = view_member(view_of(m), x->number);
        char address[ADDRESS_TEXT_MAX] = "?";
        if (from)
            address_format(from->internode, address);
        json_array_append_new(peers, json_pack("{s:s,s:i,s:i,s:i,s:I,s:f}", "address", address,
                                               "number", (int)x->number, "files", (int)x->files,
                                               "files_done", (int)x->files_done, "bytes",
                                               (json_int_t)x->bytes, "share", x->share));
    }
    uuid_print(m->id.b, &id);
    json_t *out = json_pack("{s:s%,s:s?,s:o}", "id", (const char *)id.p, id.n, "kind",
                            m->view ? kinds[m->kind] : NULL, "peers", peers);
    buf_free(&id);
    move_progress_free(&p);
    return out;
}

/* --- The part --------------------------------------------------------------------------------- */

static void tick(struct part *p)
{
    struct mover *m = of_part(p);
    if (m->shard->is_drained)
        return;
    take_step(m);
    go_on(m);
    if (m->view && m->say_due.us <= now_of(m).mono.us)
        say(m);
}

static bool admin(struct part *p, struct message_admin *m)
{
    if (m->call != ADMIN_MOVES)
        return false;
    m->result = progress_json(of_part(p));
    message_reply(&of_part(p)->shard->out, &m->head, OK);
    return true;
}

static struct mono_us deadline(const struct part *p)
{
    const struct mover *m = of_part(p);
    if (m->shard->is_drained || m->tells)
        return MONO_NEVER;
    if (m->running)
        return m->view ? m->say_due : MONO_NEVER;
    if (view_of(m)->changes.step_epoch != m->step_epoch)
        return now_of(m).mono;
    if (m->view)
        return m->due;
    return m->step_epoch && !m->told ? now_of(m).mono : MONO_NEVER;
}

static void view_changed(struct part *p)
{
    tick(p);
}

static bool is_idle(const struct part *p)
{
    return of_part(p)->running == 0 && !of_part(p)->tells;
}

static void free_part(struct part *p)
{
    struct mover *m = of_part(p);
    ensure(is_idle(p));
    forget_view(m);
    move_progress_free(&m->progress);
    free(m);
}

static const struct part_calls calls = {.admin = admin,
                                        .view_changed = view_changed,
                                        .tick = tick,
                                        .deadline = deadline,
                                        .is_idle = is_idle,
                                        .free = free_part};

void mover_new(struct shard *s, struct repairer *r)
{
    struct mover *m = xcalloc(1, sizeof *m);
    m->part.calls = &calls;
    m->sender.reply = told;
    m->streamed_epoch = s->host.coord.view->epoch;
    m->shard = s;
    m->repairer = r;
    shard_add_part(s, &m->part);
}
