/* See hinter.h. */
#include "server/parts/hinter.h"

#include "cql/data/pointers.h"
#include "cql/types/value.h"
#include "repair/hints.h"
#include "repair/local.h"
#include "server/coord/hint_limit.h"
#include "server/coord/hint_news.h"
#include "server/parts/batch_replay.h"
#include "server/parts/hint_sizes.h"
#include "server/shard/admin_call.h"
#include "server/shard/admin_hints.h"
#include "server/shard/admin_metrics.h"
#include "server/shard/shard.h"
#include "storage/cursor.h"

#include <stdlib.h>

enum {
    SCAN_US = 2 * 1000 * 1000, /* between two looks for nodes with hints, where some were stored */
    REMOVED_AFTER_US = 30 * 1000 * 1000, /* a node is missing so long before others get its hints */
    SCANNED_MAX = 2000,
    TARGETS_MAX = 4096,
    READ_BYTES_MAX = 128 * 1024,
    LOOK_US = 50 * 1000, /* between two looks at everything */
    IDLE_LOOK_US = 300 * 1000,
    NEWS_US = 500 * 1000,        /* between two reports of news, since all shards may have some */
    BEHIND_US = 5 * 1000 * 1000, /* who has not had its hints for so long is behind */
    /* Of hints on their way from this shard. Beyond it a node has one batch at a time. */
    ON_WAY_BYTES_MAX = 8 * 1024 * 1024,
};

/* A node that this shard has hints for. */
struct target {
    struct target *next;
    struct uuid id;
    struct mono_us since;         /* when it was found that there are hints for it, or before */
    struct mono_us missing_since; /* no member of the view; 0: it is one */
    bool was_up;
    bool at_end;          /* all there was is read */
    bool paced;           /* counted in the node's pace, … */
    member_number number; /* … as this member */
    struct hints_delivery delivery;
    struct list batches; /* struct batch on their way, in the order in which they were read */
    struct buf after;    /* clustering key of the last one read; empty: from the beginning */
    /* Where it goes on when a batch has failed and all are back. */
    bool goes_back;
    uint64_t goes_back_batch;
    struct buf back;
    uint64_t batches_count;
};

/* Hints on their way together. */
struct batch {
    struct list item;
    struct target *target;
    uint64_t number;
    struct bytes before; /* clustering key of the hint before its first */
    struct hints_batch hints;
    struct arena arena;
};

/* A hint under way. */
struct hint_send {
    struct batch *batch;
    uint32_t slot;
    member_number member;
    struct message_write message;
};

struct hinter {
    struct part part;
    struct sender sender;
    struct shard *shard;
    bool paused;
    struct hints_pace *pace; /* the node's */
    struct target *targets;
    uint32_t targets_count;
    uint32_t live_count; /* members that are up */
    size_t on_way_bytes;
    struct mono_us next_look;
    /* When the pace lets some target go on. */
    struct mono_us next_batch;
    /* The look for targets. */
    struct mono_us scan_due;
    uint64_t stored_seen;  /* env's hints_stored when it began */
    struct wall_us looked; /* when look_for_hints() was last called */
    bool scanned, scanning;
    struct cursor scan;
    struct hint_sizes sizes;
    struct hinter_stats stats;
    /* What control was told last of members that are behind, or is being told. */
    struct sender keeps_sender;
    struct message_keeps keeps;
    bool tells_keeps;
    struct hint_news news; /* since then */
    struct mono_us news_due;
};

static const struct part_calls hinter_calls;
static void reply(struct sender *sender, struct message *m);
static void keeps_told(struct sender *sender, struct message *m);

void hinter_new(struct shard *s)
{
    struct hinter *h = xcalloc(1, sizeof *h);
    h->part.calls = &hinter_calls;
    h->sender.reply = reply;
    h->keeps_sender.reply = keeps_told;
    h->shard = s;
    s->host.coord.hint_news = &h->news;
    h->news.has_damage = store_is_rebuilding(s->store);
    h->pace = s->node->hints_pace;
    h->next_batch = MONO_NEVER;
    h->sizes.shard = s;
    shard_add_part(s, &h->part);
}

static struct hinter *hinter_of(const struct shard *s)
{
    return container_of(shard_part(s, &hinter_calls), struct hinter, part);
}

static void leave_pace(struct hinter *h, struct target *t)
{
    if (t->paced)
        hints_pace_leave(h->pace, t->number);
    t->paced = false;
}

static void target_free(struct hinter *h, struct target *t)
{
    leave_pace(h, t);
    buf_free(&t->after);
    buf_free(&t->back);
    h->targets_count--;
    free(t);
}

static void news_free(struct hint_news *n)
{
    free(n->missed.items);
    free(n->tallies.items);
}

static void hinter_free(struct part *p)
{
    struct hinter *h = container_of(p, struct hinter, part);
    for (struct target *t = h->targets, *next; t; t = next) {
        next = t->next;
        ensure(list_empty(&t->batches));
        target_free(h, t);
    }
    cursor_close(&h->scan);
    hint_sizes_free(&h->sizes);
    h->shard->host.coord.hint_news = NULL;
    news_free(&h->news);
    news_free(&h->keeps.news);
    free(h);
}

void hinter_pause(struct shard *s, bool paused)
{
    struct hinter *h = hinter_of(s);
    h->paused = paused;
    h->next_look.us = 0;
}

static void hinter_settings_changed(struct part *p, const struct setting *shown)
{
    struct shard *s = container_of(p, struct hinter, part)->shard;
    (void)shown;
    hinter_pause(s, s->host.coord.limits->hints_paused);
}

static struct coord_env *env_of(struct hinter *h)
{
    return &h->shard->host.coord;
}

/* --- Delivering hints ------------------------------------------------------------------------- */

static const struct hints_options options = {.batch_count = 64,
                                             .batch_bytes = READ_BYTES_MAX,
                                             .backoff_us_min = 500 * 1000,
                                             .backoff_us_max = 30 * 1000 * 1000};

static void keep(struct buf *to, struct bytes b)
{
    to->n = 0;
    buf_put_bytes(to, b);
}

static struct batch *batch_new(struct target *t)
{
    struct batch *b = xcalloc(1, sizeof *b);
    arena_init(&b->arena, 0);
    b->target = t;
    b->number = ++t->batches_count;
    b->before = arena_dup(&b->arena, buf_bytes(&t->after));
    list_push_back(&t->batches, &b->item);
    return b;
}

static void batch_free(struct batch *b)
{
    list_remove(&b->item);
    arena_free(&b->arena);
    free(b);
}

static void send_hint(struct hinter *h, struct batch *b, const struct member *to, uint32_t slot,
                      const struct mutation *m, struct bytes mutation)
{
    struct coord_env *e = env_of(h);
    struct hint_send *x = arena_new(&b->arena, struct hint_send);
    x->batch = b;
    x->slot = slot;
    x->member = to->number;
    const struct table *table = schema_table_by_id(e->view->schema, &m->table_id);
    x->message = (struct message_write){
        .head = {.sender = &h->sender,
                 .from = e->self,
                 .to = ENDPOINT_TOKEN,
                 .verb = VERB_WRITE,
                 .needs_reply = true,
                 .node = to->number,
                 .deadline = {e->now.mono.us + h->shard->host.limits->write_timeout_us},
                 .epoch = e->view->epoch},
        .mutation = mutation,
        .token = m->token,
        .log = table == NULL || table->ks->durable_writes,
        .kind = WRITE_HINT,
    };
    message_push(&h->shard->out, &x->message.head);
}

/* True if the target still is to have what it missed: it has that token before and after any change
 * of the replicas. A mutation that may lack pointers is not sent directly either, because the
 * replay of a batch writes them first. */
static bool is_for(const struct hinter *h, const struct target *t, const struct mutation *m)
{
    const struct coord_env *e = &h->shard->host.coord;
    const struct table *table = schema_table_by_id(e->view->schema, &m->table_id);
    struct replicas all;
    if (pointers_may_be_missing(table, m->created))
        return false;
    replicas_of(e, table->ks, m->token, &all);
    for (uint16_t i = 0; i < all.count; i++)
        if (uuid_equal(&e->view->members[all.nodes[i]].host_id, &t->id))
            return all.before & all.after & UINT32_C(1) << i;
    return false;
}

/* A hint for a table that has been truncated since is no loss. */
static void drop_hint(struct hinter *h, struct batch *b, uint32_t slot, struct bytes mutation,
                      enum hint_fate fate)
{
    struct coord_env *e = env_of(h);
    const struct member *to = view_member_by_id(e->view, &b->target->id);
    struct mutation m;
    hints_answer(&b->target->delivery, &b->hints, slot, HINT_DROPPED);
    if (to == NULL)
        return;
    if (mutation_decode(mutation, &m) != OK)
        hint_lost(e, to->number, NULL, e->now.wall);
    else if (schema_live_table(e->view->schema, &m.table_id, m.incarnation))
        hint_lost(e, to->number, &m.table_id, m.created);
    else
        fate = FATE_TABLE_GONE;
    hint_count(e, to->number, fate);
}

/* Hints that are for all who are replicas now. */
struct spread_hints {
    struct buf mutations; /* struct bytes each */
    uint32_t slots[HINTS_BATCH_MAX], count;
};

static void spread_later(struct spread_hints *s, uint32_t slot, struct bytes mutation)
{
    buf_put(&s->mutations, &mutation, sizeof mutation);
    s->slots[s->count++] = slot;
}

/* Makes them a logged batch of this shard, whose replay writes them to all replicas. */
static void spread(struct hinter *h, struct batch *b, const struct spread_hints *s)
{
    struct coord_env *e = env_of(h);
    struct buf row = buf_in(&b->arena);
    uint8_t id[LOCAL_ID_BYTES];
    uint64_t seq;
    if (s->count == 0)
        return;
    coord_timeuuid(e, id);
    const struct bytes *mutations = (const struct bytes *)(void *)s->mutations.p;
    batch_put(&row, local_batches_table(e->view->schema), id, mutations, s->count, e->now.wall,
              &b->arena);
    err_t err = store_write(h->shard->store, buf_bytes(&row), true, &seq);
    if (err == OK)
        batch_replay_note_stored(h->shard, mutations, s->count);
    for (uint32_t i = 0; i < s->count; i++)
        hints_answer(&b->target->delivery, &b->hints, s->slots[i],
                     err == OK ? HINT_DELIVERED : HINT_FAILED);
}

/* Reading goes on behind that row. So do hints that are new: else they would not be found, or be
 * taken out as some of those that are on their way. */
static void read_up_to(struct hinter *h, struct target *t, const struct table *hints,
                       struct bytes ck)
{
    uint8_t id[LOCAL_ID_BYTES];
    keep(&t->after, ck);
    if (hint_id_of_row(hints, ck, id) == OK)
        coord_hint_read(env_of(h), id);
}

/* Reads the hints behind the last one read into the batch's arena. */
static err_t read_hints(struct hinter *h, struct batch *b, const struct table *hints,
                        struct bytes *out, bool *more)
{
    struct target *t = b->target;
    struct bytes key = bytes_of(t->id.b, sizeof t->id.b);
    struct read_budget budget = {
        .rows_max = 64, .bytes_max = READ_BYTES_MAX, .scanned_max = SCANNED_MAX};
    struct cursor c = {.chunk = buf_in(&b->arena)};
    cursor_aim(&c, h->shard->store,
               read_command_of_partition(hints, &key, wall_s(env_of(h)->now.wall)), budget, 1);
    if (t->after.n)
        cursor_seek(&c,
                    (struct read_position){
                        .set = true, .pk = key, .rows_begun = true, .ck = buf_bytes(&t->after)});
    /* Nothing but dead rows: go on behind them. */
    if (cursor_next_chunk(&c) && c.more && c.at.set && c.at.rows_begun && c.chunk.n == 0)
        read_up_to(h, t, hints, c.at.ck);
    *out = buf_bytes(&c.chunk);
    *more = c.more;
    return cursor_close(&c);
}

/* Adds the rows to the batch, as many as it takes, and sends what is worth it; to: NULL if the
 * target is no member any more. *all: none was left over. */
static err_t take_rows(struct hinter *h, struct batch *b, const struct member *to,
                       const struct table *hints, struct bytes result, struct spread_hints *others,
                       bool *all)
{
    struct target *t = b->target;
    struct coord_env *e = env_of(h);
    struct result_ops it = result_ops(result);
    *all = false;
    while (result_next_row(&it)) {
        struct bytes mutation = BYTES_NULL;
        int64_t timestamp = INT64_MAX;
        struct mutation m;
        bool good = hint_of_row(hints, it.op.body, &mutation, &timestamp) == OK &&
                    mutation_decode(mutation, &m) == OK;
        size_t bytes = good ? mutation.n : it.op.body.n;
        if (!hints_fits(&b->hints, &options, bytes))
            return OK;
        uint32_t slot = hints_add(&b->hints, it.op.ck, timestamp, bytes);
        if (!good || hint_is_useless(e->view->schema, mutation, e->now.wall))
            drop_hint(h, b, slot, mutation, good ? FATE_TOO_OLD : FATE_MALFORMED);
        else if (to && is_for(h, t, &m))
            send_hint(h, b, to, slot, &m, mutation);
        else if (mutation_validate(mutation) != OK) /* the others would be lost with it */
            drop_hint(h, b, slot, mutation, FATE_MALFORMED);
        else
            spread_later(others, slot, mutation);
    }
    *all = it.err == OK;
    return it.err;
}

static err_t send_rows(struct hinter *h, struct batch *b, const struct member *to,
                       const struct table *hints, struct bytes result, bool *all)
{
    struct spread_hints others = {.mutations = buf_in(&b->arena)};
    err_t err = take_rows(h, b, to, hints, result, &others, all);
    spread(h, b, &others);
    return err;
}

/* Takes out the first `count` hints of a batch: a range for each run of those that are not put
 * off. Those that the store has no room to remove are put off too, and so delivered again. */
static void take_out(struct hinter *h, struct batch *b, uint32_t count, int64_t timestamp)
{
    const struct coord_env *e = env_of(h);
    const struct hint_slot *slots = b->hints.slots;
    for (uint32_t first = 0, end; first < count; first = end + 1) {
        for (end = first; end < count && !slots[end].is_put_off; end++) {
        }
        if (end == first)
            continue;
        struct buf removal = buf_in(&b->arena);
        hint_put_removal(&removal, local_hints_table(e->view->schema), &b->target->id,
                         slots[first].ck, slots[end - 1].ck, timestamp, e->now.wall, &b->arena);
        uint64_t seq;
        if (store_write(h->shard->store, buf_bytes(&removal), true, &seq) != OK)
            b->target->delivery.has_put_off = true;
    }
}

/* The target's hints are read once more, later, from the beginning. */
static void begin_again(struct hinter *h, struct target *t)
{
    t->after.n = 0;
    t->at_end = t->delivery.has_put_off = false;
    t->delivery.due.us = env_of(h)->now.mono.us + SCAN_US;
}

/* What was delivered of a batch is taken out; the rest is read again. */
static void end_batch(struct hinter *h, struct batch *b)
{
    struct target *t = b->target;
    struct now now = env_of(h)->now;
    int64_t timestamp;
    uint32_t good = hints_end(&t->delivery, &options, now, &b->hints, &timestamp);
    if (good < b->hints.count && (!t->goes_back || b->number < t->goes_back_batch)) {
        t->goes_back = true;
        t->goes_back_batch = b->number;
        keep(&t->back, good ? b->hints.slots[good - 1].ck : b->before);
    }
    take_out(h, b, good, timestamp);
    if (t->paced && good == b->hints.count && !t->delivery.has_put_off)
        hint_sizes_take_out(&h->sizes, t->number,
                            (struct hint_amount){good, (int64_t)b->hints.bytes});
    h->on_way_bytes -= b->hints.bytes;
    batch_free(b);
    if (t->goes_back && t->delivery.on_way == 0) {
        keep(&t->after, buf_bytes(&t->back));
        t->goes_back = t->at_end = false;
    }
}

/* The node's shards share the time of the way there. */
static struct mono_us take_time(struct hinter *h, struct target *t, const struct member *to,
                                size_t bytes)
{
    if (t->paced && t->number != to->number)
        leave_pace(h, t);
    if (!t->paced)
        hints_pace_join(h->pace, to->number);
    t->paced = true;
    t->number = to->number;
    if (member_has(to, TROUBLE_OVER)) /* not none: that may last, and hints do not */
        bytes *= 10;
    return hints_pace_take(h->pace, to->number, env_of(h)->now, bytes, h->shard->hints_bytes_per_s,
                           h->live_count);
}

/* Reads the next batch and sends it. False: there is nothing more to be read now. */
static bool deliver(struct hinter *h, struct target *t, const struct member *to)
{
    const struct table *hints = local_hints_table(env_of(h)->view->schema);
    struct batch *b = batch_new(t);
    struct bytes rows = BYTES_NULL;
    bool more = false, all = true;
    err_t err = hints ? read_hints(h, b, hints, &rows, &more) : ERR_NOT_FOUND;
    if (err == OK)
        err = send_rows(h, b, to, hints, rows, &all);
    t->at_end = err == OK && !more && all;
    if (b->hints.count == 0) {
        batch_free(b);
        if (err == OK)
            return more;
        begin_again(h, t); /* it cannot be read now */
        return false;
    }
    read_up_to(h, t, hints, b->hints.slots[b->hints.count - 1].ck);
    h->on_way_bytes += b->hints.bytes;
    hints_sent(&t->delivery, to ? take_time(h, t, to, b->hints.bytes) : env_of(h)->now.mono);
    if (hints_all_answered(&b->hints))
        end_batch(h, b);
    return !t->at_end;
}

static bool may_read(const struct hinter *h, const struct target *t, struct now now)
{
    return !h->paused && !t->at_end && hints_may_read(&t->delivery, now) &&
           (t->delivery.on_way == 0 || h->on_way_bytes < ON_WAY_BYTES_MAX);
}

/* False: all its hints are gone. When all have been tried, those that were put off are left. */
static bool has_more(struct hinter *h, struct target *t)
{
    if (t->at_end && t->delivery.on_way == 0 && t->delivery.has_put_off)
        begin_again(h, t);
    return !t->at_end || t->delivery.on_way > 0;
}

/* The hints of a node that is no member any more are for those who took its place. */
static bool tend_removed(struct hinter *h, struct target *t)
{
    struct now now = env_of(h)->now;
    if (t->missing_since.us == 0)
        t->missing_since = now.mono;
    if (view_self(env_of(h)->view) == NULL || now.mono.us - t->missing_since.us < REMOVED_AFTER_US)
        return true;
    if (may_read(h, t, now))
        deliver(h, t, NULL);
    return has_more(h, t);
}

/* Looks after one target. False: it has nothing left. */
static bool tend(struct hinter *h, struct target *t)
{
    struct coord_env *e = env_of(h);
    struct now now = e->now;
    const struct member *m = view_member_by_id(e->view, &t->id);
    if (m == NULL)
        return tend_removed(h, t);
    t->missing_since.us = 0;
    if (m->up && !t->was_up) {
        t->delivery.due.us = 0;
        t->delivery.backoff_us = 0;
    }
    t->was_up = m->up;
    if (!m->up) {
        leave_pace(h, t);
        return true;
    }
    while (may_read(h, t, now) && deliver(h, t, m)) {
    }
    /* Held back by the pace alone: it goes on as soon as that lets it. */
    if (!h->paused && !t->at_end && !t->delivery.failing && t->delivery.due.us > now.mono.us &&
        t->delivery.due.us < h->next_batch.us)
        h->next_batch = t->delivery.due;
    return has_more(h, t);
}

static void tend_all(struct hinter *h)
{
    h->next_batch = MONO_NEVER;
    for (struct target **at = &h->targets; *at;) {
        struct target *t = *at;
        if (tend(h, t)) {
            at = &t->next;
            continue;
        }
        h->stats.hints_delivered += t->delivery.delivered;
        h->stats.hints_dropped += t->delivery.dropped;
        h->stats.hints_failed += t->delivery.failures;
        *at = t->next;
        target_free(h, t);
    }
}

/* --- Looking for nodes with hints ------------------------------------------------------------- */

static struct target *target_of(const struct hinter *h, const struct uuid *host_id)
{
    struct target *t = h->targets;
    while (t && !uuid_equal(&t->id, host_id))
        t = t->next;
    return t;
}

static void target_add(struct hinter *h, struct bytes key)
{
    struct uuid id;
    if (key.n != sizeof id.b || h->targets_count >= TARGETS_MAX)
        return;
    memcpy(id.b, key.p, key.n);
    struct target *t = target_of(h, &id);
    if (t) {
        t->at_end = false; /* there may be new ones behind those that are on their way */
        return;
    }
    t = xcalloc(1, sizeof *t);
    t->id = id;
    list_init(&t->batches);
    /* What is found first, after a start, waits since before it. */
    t->since.us = env_of(h)->now.mono.us - (h->scanned ? 0 : BEHIND_US);
    t->next = h->targets;
    h->targets = t;
    h->targets_count++;
}

static void scan(struct hinter *h)
{
    struct coord_env *e = env_of(h);
    struct read_command c =
        read_command_of_table(local_hints_table(e->view->schema), wall_s(e->now.wall));
    struct read_budget budget = {
        .rows_max = 64, .bytes_max = READ_BYTES_MAX, .scanned_max = SCANNED_MAX};
    c.bodies_unneeded = true;
    c.partition_limit = 1;
    if (!h->scanning)
        h->stored_seen = e->hints_stored;
    for (cursor_aim(&h->scan, h->shard->store, c, budget, 1); cursor_next(&h->scan);)
        target_add(h, h->scan.row.pk);
    h->scanning = h->scan.err == OK && h->scan.more;
    if (h->scanning)
        return;
    h->scanned = cursor_close(&h->scan) == OK;
    h->scan_due.us = e->now.mono.us + SCAN_US;
}

static bool scan_wanted(const struct hinter *h)
{
    return h->scanning || !h->scanned || h->shard->host.coord.hints_stored != h->stored_seen;
}

/* --- Members that are behind ------------------------------------------------------------------ */

static void keeps_told(struct sender *sender, struct message *m)
{
    (void)m;
    container_of(sender, struct hinter, keeps_sender)->tells_keeps = false;
}

/* Lists the members that have hints, and are or are not behind. */
static void list_members(struct hinter *h, bool are_behind, struct message_keeps *out)
{
    const struct coord_env *e = env_of(h);
    for (uint32_t i = 0; i < e->view->members_count && out->count < KEEPS_MAX; i++) {
        const struct member *m = &e->view->members[i];
        const struct target *t = target_of(h, &m->host_id);
        if ((t || hint_amount_of(e, m->number).count) &&
            are_behind == (t && e->now.mono.us - t->since.us >= BEHIND_US))
            out->members[out->count++] = m->number;
    }
}

/* Tells control when the members with hints are others than before, or when there is news. */
static void tell_keeps(struct hinter *h)
{
    const struct coord_env *e = env_of(h);
    struct message_keeps now = {.has_scanned = h->scanned, .news = h->news};
    bool has_news = (h->news.missed.count || h->news.has_damage || h->news.tallies.count) &&
                    (e->now.mono.us >= h->news_due.us || h->shard->is_drained);
    list_members(h, true, &now);
    now.behind_count = now.count;
    list_members(h, false, &now);
    if (h->tells_keeps ||
        (!has_news && now.has_scanned == h->keeps.has_scanned && now.count == h->keeps.count &&
         now.behind_count == h->keeps.behind_count &&
         memcmp(now.members, h->keeps.members, sizeof now.members) == 0))
        return;
    news_free(&h->keeps.news);
    h->news = (struct hint_news){0};
    h->news_due.us = e->now.mono.us + NEWS_US;
    h->keeps = now;
    h->keeps.head = (struct message){.sender = &h->keeps_sender,
                                     .from = h->shard->id,
                                     .to = ENDPOINT_CONTROL,
                                     .verb = VERB_KEEPS,
                                     .needs_reply = true};
    h->tells_keeps = true;
    message_push(&h->shard->out, &h->keeps.head);
}

/* --- In time ---------------------------------------------------------------------------------- */

static uint32_t count_live(const struct view *v)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < v->members_count; i++)
        n += v->members[i].up;
    return n;
}

static void look_for_hints(struct hinter *h)
{
    struct coord_env *e = env_of(h);
    struct mono_us now = e->now.mono;
    bool busy = h->targets || h->scanning;
    h->next_look.us = now.us + (busy ? LOOK_US : IDLE_LOOK_US);
    /* Knows nobody's replicas yet; begins nothing any more */
    if (view_self(e->view) == NULL || h->shard->is_drained)
        return;
    /* What had expired by a clock that was ahead is there again. */
    h->scanned &= e->now.wall.us >= h->looked.us;
    h->looked = e->now.wall;
    if (now.us >= h->scan_due.us && scan_wanted(h))
        scan(h);
    if (h->targets) {
        h->live_count = count_live(e->view);
        tend_all(h);
    }
    hint_sizes_step(&h->sizes);
    tell_keeps(h);
}

static void hinter_tick(struct part *p)
{
    struct hinter *h = container_of(p, struct hinter, part);
    struct mono_us now = env_of(h)->now.mono;
    if (now.us >= h->next_look.us)
        look_for_hints(h);
    else if (now.us >= h->next_batch.us && !h->shard->is_drained)
        tend_all(h);
    if (now.us >= hint_sizes_deadline(&h->sizes).us && !h->shard->is_drained)
        hint_sizes_step(&h->sizes);
}

static struct mono_us hinter_deadline(const struct part *p)
{
    const struct hinter *h = container_of(p, const struct hinter, part);
    struct mono_us due = hint_sizes_deadline(&h->sizes);
    return h->shard->is_drained ? MONO_NEVER : due.us < h->next_batch.us ? due : h->next_batch;
}

/* Members came, went, woke. */
static void hinter_view_changed(struct part *p)
{
    look_for_hints(container_of(p, struct hinter, part));
}

static void hinter_drain(struct part *p)
{
    struct hinter *h = container_of(p, struct hinter, part);
    if (view_self(env_of(h)->view))
        tell_keeps(h);
}

/* Hints that are on their way to others are not waited for. */
static bool hinter_is_idle(const struct part *p)
{
    const struct hinter *h = container_of(p, const struct hinter, part);
    return !h->tells_keeps;
}

static void reply(struct sender *sender, struct message *m)
{
    struct hinter *h = container_of(sender, struct hinter, sender);
    struct hint_send *x = container_of(m, struct hint_send, message.head);
    struct batch *b = x->batch;
    if (hint_outcome_of(m->err) == HINT_DROPPED)
        drop_hint(h, b, x->slot, x->message.mutation, FATE_REFUSED);
    else
        hints_answer(&b->target->delivery, &b->hints, x->slot, hint_outcome_of(m->err));
    if (m->err == OK)
        hint_count(env_of(h), x->member, FATE_DELIVERED);
    if (!hints_all_answered(&b->hints))
        return;
    end_batch(h, b);
    if (!h->shard->is_drained)
        tend_all(h);
}

static void hinter_metrics(const struct part *p, struct shard_metrics *all)
{
    const struct hinter *h = container_of(p, const struct hinter, part);
    struct hinter_stats *out = &all->hints;
    *out = h->stats;
    out->targets = h->targets_count;
    for (const struct target *t = h->targets; t; t = t->next) {
        out->hints_delivered += t->delivery.delivered;
        out->hints_dropped += t->delivery.dropped;
        out->hints_failed += t->delivery.failures;
    }
}

/* --- What waits ------------------------------------------------------------------------------- */

json_t *hinter_pending(struct shard *s)
{
    json_t *all = json_array();
    for (struct target *t = hinter_of(s)->targets; t; t = t->next) {
        struct hints_count n;
        struct buf id = {0};
        if (admin_count_hints(s, &t->id, &n) != OK || n.hints == 0)
            continue;
        uuid_print(t->id.b, &id);
        json_array_append_new(all, json_pack("{s:s%,s:I,s:I}", "host_id", (const char *)id.p, id.n,
                                             "count", (json_int_t)n.hints, "oldest_us",
                                             (json_int_t)n.first.us));
        buf_free(&id);
    }
    return all;
}

static bool hinter_admin(struct part *p, struct message_admin *m)
{
    struct shard *s = container_of(p, struct hinter, part)->shard;
    if (m->call != ADMIN_PENDING_HINTS)
        return false;
    m->result = hinter_pending(s);
    message_reply(&s->out, &m->head, m->result ? OK : ERR_SERVER);
    return true;
}

static const struct part_calls hinter_calls = {.admin = hinter_admin,
                                               .view_changed = hinter_view_changed,
                                               .settings_changed = hinter_settings_changed,
                                               .metrics = hinter_metrics,
                                               .drain = hinter_drain,
                                               .is_idle = hinter_is_idle,
                                               .tick = hinter_tick,
                                               .deadline = hinter_deadline,
                                               .free = hinter_free};
