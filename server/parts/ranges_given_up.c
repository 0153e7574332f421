/* See ranges_given_up.h. What is noted is one value of the store's state:
 *
 *     given up (map), step epoch, since epoch, leaving (map), coming (map)
 *
 * Numbers are varints; storage/token_map.c has the maps. */
#include "server/parts/ranges_given_up.h"

#include "cql/base/order.h"
#include "server/cluster/metadata/change.h"
#include "server/coord/moves.h"
#include "server/message/event.h"
#include "server/shard/admin_call.h"
#include "server/shard/shard.h"
#include "storage/jobs/emptying.h"

#include <stdlib.h>

enum { FAILED_US = 1000 * 1000 }; /* before something that failed is tried again */
static const char state_key[] = "given";

/* Ranges that leave this node with the step BOTH of a change. */
struct leaving {
    uint64_t step_epoch; /* 0: there is none */
    struct token_map tokens;
};

struct ranges_given_up {
    struct part part;
    struct sender sender;
    struct shard *shard;
    struct view *seen; /* a reference to the last view that mattered, or NULL */
    struct leaving leaving;
    /* What this node has copied to get it, and the last epoch at which a plan or spares had begun
     * when that was noted. */
    struct token_map coming;
    uint64_t coming_since;
    /* Given up; and those of them that this node has again. */
    struct token_map given, back;
    /* All that have been given up and taken back since the start, and when the last were. */
    struct token_map regained;
    struct mono_us regained_at;
    bool unsaved; /* what is noted is not on the disk yet */
    /* The walk under way, or NULL. It empties `back` if is_back, else `given`. */
    struct emptying *walk;
    bool is_back, is_stale; /* stale: the ranges have changed since it began */
    bool flushed;           /* since the last walk */
    bool emptied;           /* a whole walk has gone over `back` */
    struct file_job job;
    bool walk_is_done; /* by the last step of the job */
    struct message flush;
    bool flush_out;
    /* Cleanups that wait for the next walk, and for this one. */
    struct message_queue asks, asked;
    struct mono_us due;
};

static struct ranges_given_up *ranges_given_up_of(const struct part *p)
{
    return container_of(p, struct ranges_given_up, part);
}

static struct mono_us after_us(const struct ranges_given_up *g, int64_t us)
{
    return (struct mono_us){g->shard->host.now.mono.us + us};
}

/* True while some requests have to wait, so that each must be looked at. */
static bool is_wary(const struct ranges_given_up *g)
{
    return g->back.count || g->unsaved;
}

/* token NULL: any of the keyspace. */
static bool is_being_emptied(const struct ranges_given_up *g, const struct table *t,
                             const struct token *token)
{
    const struct token_set *tokens = token_map_find(&g->back, t->ks->name);
    return tokens && (token == NULL || token_set_has(tokens, *token));
}

static bool fence(const struct part *p, struct message *m)
{
    const struct ranges_given_up *g = ranges_given_up_of(p);
    if (m == NULL)
        return is_wary(g);
    if (m->verb == VERB_WRITE) {
        struct mutation w;
        const struct table *t = NULL;
        if (mutation_decode(container_of(m, struct message_write, head)->mutation, &w) == OK)
            t = schema_table_by_id(g->shard->host.schema, &w.table_id);
        return t && is_being_emptied(g, t, &w.token);
    }
    const struct read_command *c = container_of(m, struct message_read, head)->command;
    if (c->is_range || c->keys_count != 1 || c->table->base)
        return is_being_emptied(g, c->table, NULL);
    struct token token = token_of_key(c->keys[0]);
    return is_being_emptied(g, c->table, &token);
}

/* --- What is noted ---------------------------------------------------------------------------- */

static void forget_leaving(struct leaving *l)
{
    token_map_free(&l->tokens);
    *l = (struct leaving){0};
}

/* After a failure the shard is fenced until tick() has saved the state. */
static bool save(struct ranges_given_up *g)
{
    const struct leaving *l = &g->leaving;
    struct buf b = {0};
    token_map_put(&b, &g->given);
    buf_varint(&b, l->step_epoch);
    buf_varint(&b, g->coming_since);
    token_map_put(&b, &l->tokens);
    token_map_put(&b, &g->coming);
    err_t err = store_state_put(g->shard->store, bytes_str(state_key), buf_bytes(&b));
    buf_free(&b);
    g->unsaved = err != OK;
    if (g->unsaved)
        g->due = after_us(g, FAILED_US);
    return err == OK;
}

static bool read_noted(struct ranges_given_up *g, struct bytes noted)
{
    struct cur c = cur_of(noted);
    struct leaving *l = &g->leaving;
    token_map_read(&c, &g->given);
    l->step_epoch = cur_varint(&c);
    g->coming_since = cur_varint(&c);
    token_map_read(&c, &l->tokens);
    token_map_read(&c, &g->coming);
    if (cur_ok(&c) && cur_at_end(&c))
        return true;
    forget_leaving(l);
    token_map_free(&g->coming);
    token_map_free(&g->given);
    return false;
}

static void load(struct ranges_given_up *g)
{
    struct arena a;
    struct bytes noted;
    arena_init(&a, 0);
    err_t err = store_state_get(g->shard->store, bytes_str(state_key), &a, &noted);
    if (err != ERR_NOT_FOUND && (err != OK || !read_noted(g, noted))) {
        struct buf text = {0};
        buf_printf(&text,
                   "shard %u cannot read the list of ranges that this node no longer owns: run "
                   "nodetool cleanup before the node regains any of them",
                   (unsigned)g->shard->id);
        shard_say(g->shard, true, &text);
    }
    arena_free(&a);
}

/* --- What a view says ------------------------------------------------------------------------- */

enum part_of { ALL_TOKENS, TOKENS_BEFORE, TOKENS_LEAVING, TOKENS_COMING };

static bool is_part(enum part_of part, const struct placement *p, struct token t, uint16_t replica)
{
    if (part == ALL_TOKENS)
        return true;
    if (p->sets == NULL)
        return part == TOKENS_BEFORE;
    struct placement_sets sets = placement_sets(p, t);
    uint32_t set = part == TOKENS_BEFORE    ? sets.before
                   : part == TOKENS_LEAVING ? sets.before & ~sets.after
                                            : sets.after & ~sets.before;
    return set >> replica & 1;
}

/* Of which tokens that node is a replica: before or after a change, before it, only before it, or
 * only after it. */
static struct token_set tokens_of(const struct placement *p, uint32_t self, enum part_of part)
{
    struct token_set out = {0};
    for (struct own_piece x = {0}; placement_next_own(p, self, &x);)
        if (is_part(part, p, x.to, x.own_index))
            token_set_add(&out, x.after, x.to);
    return out;
}

/* Of which tokens this node is a spare, and no replica. */
static struct token_set spare_tokens(const struct view *v, struct bytes keyspace)
{
    const struct view_keyspace *k = view_keyspace(v, keyspace);
    if (k == NULL || k->spares == NULL)
        return (struct token_set){0};
    struct token_set out = tokens_of(k->spares, v->self, ALL_TOKENS);
    struct token_set own = tokens_of(k->placement, v->self, ALL_TOKENS);
    token_set_change(TOKENS_OF_FIRST_ALONE, &out, &own);
    token_set_free(&own);
    return out;
}

/* What this node is a replica of, before or after a change, or is to be. */
static struct token_set own_tokens(const struct view *v, struct bytes keyspace)
{
    const struct view *both = moves_view(v) ?: v;
    const struct view_keyspace *k = view_keyspace(both, keyspace);
    struct token_set out = spare_tokens(v, keyspace);
    struct token_set own =
        k && k->placement ? tokens_of(k->placement, both->self, ALL_TOKENS) : (struct token_set){0};
    token_set_change(TOKENS_OF_EITHER, &out, &own);
    token_set_free(&own);
    return out;
}

static struct token_set tokens_in_force(const struct view *v, struct bytes keyspace)
{
    const struct view_keyspace *k = view_keyspace(v, keyspace);
    return k && k->placement ? tokens_of(k->placement, v->self, TOKENS_BEFORE)
                             : (struct token_set){0};
}

/* part: TOKENS_LEAVING or TOKENS_COMING. v: NULL if no ranges change their replicas. */
static struct token_map moving_tokens(const struct view *v, enum part_of part)
{
    struct token_map m = {0};
    const struct keyspace *ks;
    for (size_t i = 0; v && (ks = schema_next_keyspace(v->schema, &i));) {
        const struct view_keyspace *k = view_keyspace(v, ks->name);
        if (k && k->placement)
            token_map_set(&m, ks->name, tokens_of(k->placement, v->self, part));
    }
    return m;
}

static struct token_map combine(enum token_set_op op, const struct token_map *a,
                                const struct token_map *b)
{
    struct token_map m = op == TOKENS_OF_EITHER ? token_map_copy(b) : (struct token_map){0};
    for (size_t i = 0; i < a->count; i++) {
        struct bytes keyspace = a->entries[i].keyspace;
        token_map_set(&m, keyspace,
                      token_set_combine(op, &a->entries[i].tokens, token_map_find(b, keyspace)));
    }
    return m;
}

static void replace(struct token_map *m, struct token_map by)
{
    token_map_free(m);
    *m = by;
}

static bool is_both(const struct view *v)
{
    return v->ring_after && v->changes.step == CHANGE_BOTH;
}

/* Of a change that was altered on the way, only those ranges are given up that were leaving all the
 * time. */
static void note_leaving(struct ranges_given_up *g, const struct view *v)
{
    struct leaving *l = &g->leaving;
    struct token_map tokens = moving_tokens(v, TOKENS_LEAVING);
    if (l->step_epoch) {
        replace(&l->tokens, combine(TOKENS_OF_BOTH, &l->tokens, &tokens));
        token_map_free(&tokens);
        return;
    }
    *l = (struct leaving){.step_epoch = v->changes.step_epoch, .tokens = tokens};
}

/* Gives up those of the tokens that this node does not have now. */
static void give_up_all_but_own(struct ranges_given_up *g, const struct view *v,
                                const struct token_map *of)
{
    struct token_map kept = {0};
    for (size_t i = 0; i < of->count; i++)
        token_map_set(&kept, of->entries[i].keyspace, tokens_in_force(v, of->entries[i].keyspace));
    struct token_map gone = combine(TOKENS_OF_FIRST_ALONE, of, &kept);
    replace(&g->given, combine(TOKENS_OF_EITHER, &g->given, &gone));
    token_map_free(&kept);
    token_map_free(&gone);
}

/* Takes the map. may_have_had: this node may have given these ranges up while it was down. */
static void add_coming(struct ranges_given_up *g, struct token_map coming, bool may_have_had)
{
    if (may_have_had) {
        struct token_map fresh = combine(TOKENS_OF_FIRST_ALONE, &coming, &g->coming);
        replace(&g->given, combine(TOKENS_OF_EITHER, &g->given, &fresh));
        token_map_free(&fresh);
    }
    replace(&g->coming, combine(TOKENS_OF_EITHER, &g->coming, &coming));
    token_map_free(&coming);
}

/* True if the keyspace has not been purged since `coming` was noted. */
static bool keeps_copies(const struct ranges_given_up *g, const struct view *v, struct bytes name)
{
    const struct keyspace *ks = schema_keyspace(v->schema, name);
    return (v->changes.since_epoch && v->changes.since_epoch <= g->coming_since) ||
           (ks && ks->spares_epoch && ks->spares_epoch <= g->coming_since);
}

/* What was copied stays while changes are under way, be it part of the plan or not, and while its
 * keyspace has spares. Afterwards it is given up unless this node has it now: deletions may be
 * forgotten that the copy has not seen. */
static void note_coming(struct ranges_given_up *g, const struct view *v)
{
    struct token_map stale = {0}, spare = {0};
    for (size_t i = 0; i < g->coming.count; i++) {
        const struct token_map_entry *x = &g->coming.entries[i];
        if (!keeps_copies(g, v, x->keyspace))
            token_map_set(&stale, x->keyspace, token_set_copy(&x->tokens));
    }
    give_up_all_but_own(g, v, &stale);
    replace(&g->coming, combine(TOKENS_OF_FIRST_ALONE, &g->coming, &stale));
    token_map_free(&stale);
    const struct keyspace *ks;
    g->coming_since = v->changes.since_epoch;
    for (size_t i = 0; (ks = schema_next_keyspace(v->schema, &i));) {
        token_map_set(&spare, ks->name, spare_tokens(v, ks->name));
        g->coming_since = max_u64(g->coming_since, ks->spares_epoch);
    }
    add_coming(g, moving_tokens(moves_view(v), TOKENS_COMING), !is_both(v));
    add_coming(g, spare, true);
}

static bool is_same(const struct view *a, const struct view *b)
{
    return a->schema == b->schema && a->ring == b->ring && a->ring_after == b->ring_after &&
           a->changes.step_epoch == b->changes.step_epoch && a->features == b->features &&
           (a->next ? a->next->ring : NULL) == (b->next ? b->next->ring : NULL);
}

/* False: nothing of the view matters here, or it is as the last one was. */
static bool is_news(struct ranges_given_up *g, struct view *v)
{
    bool matters = g->given.count || g->leaving.step_epoch || g->coming.count || moves_view(v) ||
                   v->schema->marks & SCHEMA_HAS_SPARES;
    if (matters && g->seen && is_same(g->seen, v))
        return false;
    if (g->seen)
        view_unref(g->seen);
    g->seen = matters ? view_ref(v) : NULL;
    return matters;
}

/* What this node has again is as any other range once nothing of before is stored there, but for
 * damaged entries, which nobody can read. */
static bool take_back(struct ranges_given_up *g)
{
    bool in_memory;
    if (store_has_tokens(g->shard->store, &g->back, &in_memory) && (in_memory || !g->emptied))
        return false;
    struct token_map was = g->given;
    g->given = combine(TOKENS_OF_FIRST_ALONE, &was, &g->back);
    if (!save(g)) {
        replace(&g->given, was);
        return false;
    }
    token_map_free(&was);
    replace(&g->regained, combine(TOKENS_OF_EITHER, &g->regained, &g->back));
    g->regained_at = g->shard->host.now.mono;
    token_map_free(&g->back);
    return true;
}

static void look_at_view(struct ranges_given_up *g)
{
    struct view *v = g->shard->host.coord.view;
    struct leaving *l = &g->leaving;
    if (!is_news(g, v))
        return;
    bool goes_on = is_both(v) && l->step_epoch == v->changes.step_epoch, had = l->step_epoch != 0;
    bool came = g->coming.count != 0;
    /* The step BOTH in which ranges were leaving is over. Those that are not this node's any more
     * have gone with DONE: who gets them again is asked to copy them first, and sees them missing
     * then. */
    if (had && !goes_on) {
        if (view_self(v))
            give_up_all_but_own(g, v, &l->tokens);
        forget_leaving(l);
    }
    if (is_both(v))
        note_leaving(g, v);
    note_coming(g, v);
    if (had || is_both(v) || came || g->coming.count)
        save(g);
    struct token_map own = {0};
    for (size_t i = 0; i < g->given.count; i++)
        token_map_set(&own, g->given.entries[i].keyspace,
                      own_tokens(v, g->given.entries[i].keyspace));
    replace(&g->back, combine(TOKENS_OF_BOTH, &g->given, &own));
    token_map_free(&own);
    g->emptied = false;
    g->is_stale = g->walk != NULL;
    if (g->back.count)
        take_back(g);
    g->due = after_us(g, 0);
}

/* --- Emptying --------------------------------------------------------------------------------- */

static bool is_awaited(const struct ranges_given_up *g)
{
    return is_wary(g) || g->asks.head || g->asked.head;
}

static void answer(struct ranges_given_up *g, struct message_queue *asks, err_t err,
                   uint64_t partitions)
{
    for (struct message *m; (m = message_pop(asks));) {
        if (err == OK)
            container_of(m, struct message_admin, head)->result =
                json_pack("{s:I}", "partitions", (json_int_t)partitions);
        message_reply(&g->shard->out, m, err);
    }
}

static void forget_walk(struct ranges_given_up *g)
{
    emptying_free(g->walk);
    g->walk = NULL;
    g->flushed = g->is_stale = false;
}

/* Whoever waits for it waits for the next one. */
static void give_up_walk(struct ranges_given_up *g)
{
    for (struct message *m; (m = message_pop(&g->asked));)
        message_push(&g->asks, m);
    forget_walk(g);
}

static void log_walk(struct ranges_given_up *g)
{
    size_t count;
    const struct uuid *ids = emptying_table_ids(g->walk, &count);
    struct buf names = {0};
    for (size_t i = 0; i < count && names.n < EVENT_TEXT_BYTES; i++) {
        const struct table *t = schema_table_by_id(g->shard->host.schema, &ids[i]);
        if (t && !t->is_hidden)
            buf_printf(&names, "%s%.*s.%.*s", names.n ? ", " : ": ", BYTES_FMT(t->keyspace),
                       BYTES_FMT(t->name));
    }
    send_event(&g->shard->out, g->shard->id, EVENT_DELETION, EVENT_INFO,
               "shard %u has deleted %llu partitions in ranges that this node has given up%.*s",
               (unsigned)g->shard->id, (unsigned long long)emptying_partitions(g->walk),
               BYTES_FMT(buf_bytes(&names)));
    buf_free(&names);
}

static void end_walk(struct ranges_given_up *g)
{
    if (emptying_partitions(g->walk))
        log_walk(g);
    g->emptied = g->is_back;
    answer(g, &g->asked, OK, emptying_partitions(g->walk));
    forget_walk(g);
    g->due = after_us(g, is_awaited(g) ? 0 : g->shard->node->purge_period_us);
}

/* What is in memory goes to the level first if somebody waits; else a later walk finds it. */
static bool waits_for_flush(struct ranges_given_up *g, const struct token_map *tokens)
{
    struct shard *s = g->shard;
    bool in_memory;
    if (g->flushed || !is_awaited(g) || !store_has_tokens(s->store, tokens, &in_memory) ||
        !in_memory)
        return false;
    g->flush = (struct message){
        .sender = &g->sender, .from = s->id, .to = s->id, .verb = VERB_FLUSH, .needs_reply = true};
    g->flush_out = s->flush_now = true;
    shard_flush(s, &g->flush);
    return true;
}

static void begin_walk(struct ranges_given_up *g)
{
    g->is_back = g->back.count != 0;
    g->walk = emptying_new(g->shard->store);
    if (g->is_back)
        return;
    g->asked = g->asks;
    g->asks = (struct message_queue){0};
}

static bool walk_is_outdated(const struct ranges_given_up *g)
{
    return g->is_stale || g->is_back != (g->back.count != 0);
}

/* A walk has the data file for one step at a time. The ranges may have changed while it waited. */
static bool begin_step(struct file_job *j)
{
    struct ranges_given_up *g = container_of(j, struct ranges_given_up, job);
    g->due = after_us(g, 0);
    if (g->walk == NULL || walk_is_outdated(g) || g->unsaved ||
        !emptying_begin(g->walk, g->is_back ? &g->back : &g->given))
        return false;
    uint32_t share = shard_job_share(g->shard);
    file_job_set_urgent(j, g->is_back || share == JOB_SHARE_ALL);
    g->walk_is_done = false;
    file_job_send(j, share);
    return true;
}

static err_t take_step(struct file_job *j, int64_t budget_us, bool *done, struct fail *fail)
{
    struct ranges_given_up *g = container_of(j, struct ranges_given_up, job);
    *done = true;
    return emptying_step(g->walk, budget_us, &g->walk_is_done, fail);
}

static void step_ended(struct file_job *j, err_t err)
{
    struct ranges_given_up *g = container_of(j, struct ranges_given_up, job);
    err_t end_err = emptying_end(g->walk);
    if (err != OK || end_err != OK) /* jobs has logged why */
        g->due = after_us(g, FAILED_US);
    else if (g->walk_is_done && !g->is_stale)
        end_walk(g);
}

static void reply(struct sender *sender, struct message *m)
{
    struct ranges_given_up *g = container_of(sender, struct ranges_given_up, sender);
    g->flush_out = false;
    g->flushed = m->err == OK;
    g->due = after_us(g, g->flushed ? 0 : FAILED_US);
}

/* --- The part --------------------------------------------------------------------------------- */

static bool has_work(const struct ranges_given_up *g)
{
    return !g->shard->is_drained && !file_job_is_out(&g->job) && !g->flush_out &&
           (g->unsaved || g->given.count || g->walk || g->asks.head);
}

static void tick(struct part *p)
{
    struct ranges_given_up *g = ranges_given_up_of(p);
    if (!has_work(g) || g->shard->host.now.mono.us < g->due.us)
        return;
    if ((g->unsaved && !save(g)) || (g->back.count && !take_back(g) && g->unsaved))
        return;
    if (!is_wary(g))
        shard_open_again(g->shard);
    if (!has_work(g))
        return;
    if (g->walk && walk_is_outdated(g))
        give_up_walk(g);
    const struct token_map *tokens = g->back.count ? &g->back : &g->given;
    if (g->walk == NULL && waits_for_flush(g, tokens))
        return;
    if (g->walk == NULL)
        begin_walk(g);
    file_job_ask(&g->job, is_awaited(g));
    g->due = MONO_NEVER;
}

static struct mono_us deadline(const struct part *p)
{
    return has_work(ranges_given_up_of(p)) ? ranges_given_up_of(p)->due : MONO_NEVER;
}

static void view_changed(struct part *p)
{
    look_at_view(ranges_given_up_of(p));
}

static void drain(struct part *p)
{
    struct ranges_given_up *g = ranges_given_up_of(p);
    file_job_withdraw(&g->job);
    answer(g, &g->asks, ERR_CANCELLED, 0);
    answer(g, &g->asked, ERR_CANCELLED, 0);
}

static bool is_idle(const struct part *p)
{
    return !ranges_given_up_of(p)->flush_out;
}

static void free_part(struct part *p)
{
    struct ranges_given_up *g = ranges_given_up_of(p);
    ensure(is_idle(p));
    emptying_free(g->walk);
    forget_leaving(&g->leaving);
    token_map_free(&g->coming);
    token_map_free(&g->given);
    token_map_free(&g->back);
    token_map_free(&g->regained);
    if (g->seen)
        view_unref(g->seen);
    free(g);
}

/* `nodetool cleanup`: {"keyspace": only this one, or none for all} → {"partitions": so many gone},
 * when nothing is left of what this node is no replica of. */
static void admin_cleanup(struct ranges_given_up *g, struct message_admin *m)
{
    static struct token_span whole[] = {{{INT64_MIN}, {INT64_MAX}}};
    static const struct token_set all = {whole, 1, 1};
    struct shard *s = g->shard;
    const struct view *v = s->host.coord.view;
    const char *only = json_string_value(json_object_get(m->args, "keyspace"));
    const struct keyspace *ks;
    if (g->shard->is_drained || view_self(v) == NULL) {
        message_reply(
            &s->out, &m->head,
            fail_set(&m->fail, ERR_UNAVAILABLE, "This node is not a member of the cluster"));
        return;
    }
    for (size_t i = 0; (ks = schema_next_keyspace(v->schema, &i));) {
        const struct view_keyspace *k = view_keyspace(v, ks->name);
        if (k == NULL || k->placement == NULL || (only && !bytes_equal_str(ks->name, only)))
            continue;
        struct token_set own = own_tokens(v, ks->name);
        struct token_set others = token_set_combine(TOKENS_OF_FIRST_ALONE, &all, &own);
        token_map_set(
            &g->given, ks->name,
            token_set_combine(TOKENS_OF_EITHER, &others, token_map_find(&g->given, ks->name)));
        token_set_free(&own);
        token_set_free(&others);
    }
    if (!save(g)) {
        message_reply(&s->out, &m->head,
                      fail_set(&m->fail, ERR_SERVER, "The node's state cannot be written to disk"));
        return;
    }
    message_push(&g->asks, &m->head);
    g->due = after_us(g, 0);
}

static bool admin(struct part *p, struct message_admin *m)
{
    if (m->call != ADMIN_CLEANUP)
        return false;
    admin_cleanup(ranges_given_up_of(p), m);
    return true;
}

static const struct part_calls calls = {.admin = admin,
                                        .fence = fence,
                                        .view_changed = view_changed,
                                        .tick = tick,
                                        .deadline = deadline,
                                        .drain = drain,
                                        .is_idle = is_idle,
                                        .free = free_part};

bool ranges_given_up_since(const struct shard *s, struct mono_us since, struct bytes keyspace,
                           const struct token_set *tokens)
{
    const struct ranges_given_up *g = ranges_given_up_of(shard_part(s, &calls));
    return token_sets_overlap(tokens, token_map_find(&g->given, keyspace)) ||
           (g->regained_at.us >= since.us &&
            token_sets_overlap(tokens, token_map_find(&g->regained, keyspace)));
}

void ranges_given_up_new(struct shard *s)
{
    static const struct file_job_calls job = {JOB_CLASS_MAINTENANCE, begin_step, take_step,
                                              step_ended, NULL};
    struct ranges_given_up *g = xcalloc(1, sizeof *g);
    g->part.calls = &calls;
    g->sender.reply = reply;
    g->shard = s;
    file_job_init(&g->job, &s->file, &job);
    load(g);
    look_at_view(g);
    shard_add_part(s, &g->part);
}
