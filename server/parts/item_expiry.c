/* See item_expiry.h.
 *
 *     next table ──▶ next range ──▶ scan a chunk ──▶ confirm ──▶ delete its expired items ──▶ rest
 *                                        ▲──────────────────────────────────────────────────────┘
 *
 * A confirmation costs the metadata voters a round. It is asked for only if there is something to
 * delete, and serves the rest of the pass, for at most one interval. If it is refused, the range is
 * scanned again.
 * A range whose scan fails is left to the next pass, as is an item whose deletion fails. */
#include "server/parts/item_expiry.h"

#include "cql/plan/write/items.h"
#include "cql/schema/items.h"
#include "cql/schema/outdated.h"
#include "cql/types/json_tree.h"
#include "cql/types/number.h"
#include "server/coord/ring_walk.h"
#include "server/execute/request.h"
#include "server/parts/own_request.h"

#include <stdlib.h>

enum { CHUNK_ROWS = 1024, CHUNK_BYTES = 1 << 20, DELETIONS_AT_ONCE = 16 };
/* A scan rests for so many times as long as it has worked. Deletions are not paced like that,
 * because they must keep up with the clients' writes. */
enum { REST_FACTOR = 19, UNCONFIRMED_REST_US = 1000 * 1000 };
/* As in DynamoDB, a time that is longer ago is taken for a mistake, and expires nothing. */
enum { EXPIRED_S_MAX = 5 * 365 * 24 * 3600 };

struct expiry {
    struct part part;
    struct own_request request;
    struct mono_us pass_due, rests_until, chunk_began;
    /* The table in hand, whose id is zero between passes. Tables come in the order of their ids. */
    struct uuid table_id;
    /* Its scan goes from `origin` to the end of the ring, and then from the start to `origin`. */
    struct token origin, scanned, range_end;
    bool has_wrapped;
    struct buf pk, ck; /* of the last row in the range, if the range has more */
    struct read_command command;
    size_t chunk_rows, chunk_bytes;
    /* The parameters of the chunk's deletions, as const struct json * each. They are in the arena
     * of `request`, which the executor borrows. */
    struct buf deletions;
    size_t deletions_begun;
    /* What the chunk's scan relies on. If it is confirmed, the next chunks may use it too. */
    struct confirmation basis;
    enum { UNCONFIRMED, CONFIRMING, CONFIRMED } standing;
    struct mono_us basis_until;
    struct sender sender;
    struct message_change question;
    struct request_loan loan;
    struct caller caller; /* is open while it has a host */
};

static struct expiry *of_part(const struct part *p)
{
    return container_of(p, struct expiry, part);
}

static struct execute_host *host_of(const struct expiry *x)
{
    return &x->request.shard->host;
}

/* Returns the table in hand, or NULL if it is gone or has no TTL any more. */
static const struct table *current_table(const struct expiry *x)
{
    const struct table *t = schema_table_by_id(host_of(x)->schema, &x->table_id);
    return t && t->items && t->items->ttl_attribute.n ? t : NULL;
}

/* --- Deleting --------------------------------------------------------------------------------- */

static void ignore_answer(struct caller *c, struct request *r, const struct request_result *result)
{
    (void)c, (void)r, (void)result;
}

static void begin_deletion(struct expiry *x, const struct table *t, const struct json *parameters)
{
    static const struct caller_calls calls = {
        .answer = ignore_answer, .released = caller_ignore, .end = caller_ignore};
    struct arena *a = &x->request.arena;
    struct item_step *step = arena_new(a, struct item_step);
    struct fail fail = {.arena = a};
    *step = (struct item_step){.table = t, .is_expiry = true};
    if (item_action_read(ITEM_DELETE, parameters, a, &step->action, &fail) != OK ||
        item_action_bind(&step->action, t->items->keys, a, &fail) != OK)
        return;
    if (x->caller.host == NULL) {
        caller_open(&x->caller, host_of(x), &calls, "127.0.0.1", 0);
        caller_set_server(&x->caller, "dynamodb-ttl");
    }
    execute_items(request_new(&x->caller, 0), step, 1, &x->loan);
}

static size_t deletions_left(const struct expiry *x)
{
    return x->deletions.n / sizeof(struct json *) - x->deletions_begun;
}

static uint32_t deletions_under_way(const struct expiry *x)
{
    return x->loan.holders - 1;
}

static bool is_time_unsure(const struct expiry *x)
{
    return host_of(x)->coord.view->changes.time_is_unsure;
}

static void take_confirmation(struct sender *sender, struct message *m)
{
    struct expiry *x = container_of(sender, struct expiry, sender);
    x->standing = m->err == OK ? CONFIRMED : UNCONFIRMED;
    if (m->err == OK)
        return;
    x->deletions_begun += deletions_left(x);
    x->scanned = x->command.start;
    x->pk.n = 0;
    x->rests_until.us = host_of(x)->now.mono.us + UNCONFIRMED_REST_US;
}

static void ask_confirmation(struct expiry *x)
{
    struct shard *s = x->request.shard;
    x->standing = CONFIRMING;
    x->question = shard_own_change(s, &x->sender, &x->request.arena);
    x->question.confirms = &x->basis;
    message_push(&s->out, &x->question.head);
}

static void delete_more(struct expiry *x)
{
    const struct table *t = x->request.shard->is_drained ? NULL : current_table(x);
    const struct json *const *all = (const void *)x->deletions.p;
    if (t == NULL || table_ends_ttl(x->command.table, t) || is_time_unsure(x))
        x->deletions_begun += deletions_left(x);
    if (deletions_left(x) && x->standing == UNCONFIRMED)
        ask_confirmation(x);
    while (x->standing == CONFIRMED && deletions_left(x) &&
           deletions_under_way(x) < DELETIONS_AT_ONCE)
        begin_deletion(x, t, all[x->deletions_begun++]);
    if (x->caller.host && deletions_left(x) + deletions_under_way(x) == 0) {
        caller_close(&x->caller);
        x->caller = (struct caller){0};
    }
}

/* --- Scanning --------------------------------------------------------------------------------- */

static bool is_expired(struct bytes number, struct wall_us now)
{
    double seconds, now_s = (double)now.us / 1e6;
    return java_parse_double(number, &seconds) && seconds < now_s &&
           seconds > now_s - EXPIRED_S_MAX;
}

static void note_if_expired(struct expiry *x, struct bytes text, struct arena *scratch)
{
    const struct item_table *t = x->command.table->items;
    struct arena *a = &x->request.arena;
    struct buf json = buf_in(a);
    struct item_value ttl, item;
    const struct json *parameters;
    struct json_error error;
    if (!item_load_scalar(text, t->ttl_attribute, ITEM_N, scratch, &ttl) ||
        !is_expired(ttl.bytes, x->basis.time) || item_load(text, scratch, &item) != OK)
        return;
    item = item_keep_keys(&item, item_table_key(t), NULL, NULL, 0, scratch);
    buf_put_str(&json, "{\"ConditionExpression\":\"" ITEM_EXPIRY_NAME " = :t\",\"Key\":");
    item_put(&json, &item);
    buf_put_str(&json, ",\"ExpressionAttributeValues\":{\":t\":");
    item_value_put(&json, &ttl);
    buf_put_str(&json, "},\"ExpressionAttributeNames\":{\"" ITEM_EXPIRY_NAME "\":");
    json_put_string(&json, t->ttl_attribute);
    buf_put_str(&json, "}}");
    if (json_parse_strict(buf_bytes(&json), json.n, a, &parameters, &error))
        buf_put(&x->deletions, &parameters, sizeof parameters);
}

static err_t look_at_row(struct expiry *x, struct bytes body, struct arena *scratch)
{
    struct row row;
    struct cell cell;
    TRY(row_decode(body, &row));
    for (struct cell_iter it = row_cells(&row); cell_next(&it, &cell);)
        if (cell.column_id == items_text_column(x->command.table)->id)
            note_if_expired(x, cell.value, scratch);
    arena_reset(scratch);
    return OK;
}

static err_t take_rows(void *ctx, struct bytes result, bool more, bool *want_more)
{
    struct expiry *x = ctx;
    struct result_ops it = result_ops(result);
    struct arena *scratch = arena_child(&x->request.arena);
    struct bytes pk = BYTES_NULL, ck = BYTES_NULL;
    while (result_next_row(&it)) {
        TRY(look_at_row(x, it.op.body, scratch));
        pk = it.pk;
        ck = it.op.ck;
        x->chunk_rows++;
    }
    x->chunk_bytes += result.n;
    *want_more = pk.n == 0 || (x->chunk_rows < CHUNK_ROWS && x->chunk_bytes < CHUNK_BYTES);
    if (more && !*want_more) {
        buf_put_bytes(&x->pk, pk);
        buf_put_bytes(&x->ck, ck);
    }
    return it.err;
}

static uint32_t rows_wanted(void *ctx)
{
    (void)ctx;
    return CHUNK_ROWS;
}

static void scanned(struct own_request *r, err_t err)
{
    enum { REST_US_MAX = 1000 * 1000 };
    struct expiry *x = container_of(r, struct expiry, request);
    int64_t now_us = host_of(x)->now.mono.us, rest_us = REST_FACTOR * (now_us - x->chunk_began.us);
    x->rests_until.us = now_us + (rest_us < REST_US_MAX ? rest_us : REST_US_MAX);
    if (err != OK)
        x->pk.n = 0;
    if (x->pk.n == 0)
        x->scanned = x->range_end;
}

static void choose_basis(struct expiry *x)
{
    const struct execute_host *h = host_of(x);
    if (x->standing == CONFIRMED && h->now.mono.us < x->basis_until.us &&
        x->basis.time.us <= h->now.wall.us &&
        uuid_equal(&x->basis.schema_version, &h->schema->version))
        return;
    x->basis = (struct confirmation){h->schema->version, h->now.wall};
    x->basis_until.us = h->now.mono.us + h->limits->expiry_interval_us;
    x->standing = UNCONFIRMED;
}

static void scan_chunk(struct expiry *x, const struct table *t)
{
    struct arena *a = &x->request.arena;
    struct read_position *position = arena_new(a, struct read_position);
    *position =
        ring_walk_position(t, arena_dup(a, buf_bytes(&x->pk)), arena_dup(a, buf_bytes(&x->ck)));
    x->command = read_command_of_table(t, wall_s(host_of(x)->now.wall));
    x->command.start = x->scanned;
    x->command.start_inclusive = false;
    x->command.end = x->range_end;
    x->pk.n = x->ck.n = x->chunk_rows = x->chunk_bytes = 0;
    x->chunk_began = host_of(x)->now.mono;
    choose_basis(x);
    own_request_read(&x->request,
                     (struct coord_read_options){
                         .cl = CL_ONE,
                         .command = &x->command,
                         .position = position->set ? position : NULL,
                         .any_tombstones = true,
                         .sink = {.ctx = x, .consume = take_rows, .rows_wanted = rows_wanted}},
                     scanned);
}

/* --- What comes next -------------------------------------------------------------------------- */

/* Returns false if this node has no range of the table left. */
static bool choose_range(struct expiry *x, const struct table *t)
{
    const struct view *v = host_of(x)->coord.view;
    for (;; x->scanned = x->range_end) {
        if (!x->has_wrapped && x->scanned.value == TOKEN_MAX.value) {
            x->has_wrapped = true;
            x->scanned = TOKEN_MIN;
        }
        struct token until = x->has_wrapped ? x->origin : TOKEN_MAX;
        struct replicas all;
        if (x->scanned.value >= until.value)
            return false;
        x->range_end = ring_walk_step(v, t->ks, x->scanned, until, &all);
        uint32_t up = replicas_up(&all);
        if (up && all.nodes[__builtin_ctz(up)] == v->self)
            return true;
    }
}

/* Takes the table with a TTL that has the next higher id. Returns false at the end of a pass. */
static bool choose_table(struct expiry *x)
{
    struct execute_host *h = host_of(x);
    const struct table *next = NULL, *t;
    for (size_t i = 0; (t = schema_next_table(h->schema, NULL, &i));)
        if (t->items && t->items->ttl_attribute.n &&
            memcmp(&t->id, &x->table_id, sizeof t->id) > 0 &&
            (next == NULL || memcmp(&t->id, &next->id, sizeof t->id) < 0))
            next = t;
    x->table_id = next ? next->id : (struct uuid){0};
    x->origin = x->scanned = (struct token){(int64_t)prng_u64(&h->random)};
    x->has_wrapped = false;
    x->pk.n = 0;
    return next != NULL;
}

static bool is_in_pass(const struct expiry *x)
{
    return !uuid_equal(&x->table_id, &(struct uuid){0});
}

static void go_on(struct expiry *x)
{
    const struct execute_host *h = host_of(x);
    if (!is_in_pass(x)) {
        x->pass_due.us = h->now.mono.us + h->limits->expiry_interval_us;
        x->standing = UNCONFIRMED;
    }
    const struct table *t = current_table(x);
    while (t == NULL || (x->pk.n == 0 && !choose_range(x, t))) {
        if (!choose_table(x))
            return;
        t = current_table(x);
    }
    scan_chunk(x, t);
}

/* --- The part --------------------------------------------------------------------------------- */

static bool is_idle(const struct part *p)
{
    const struct expiry *x = of_part(p);
    return own_request_is_idle(&x->request) && deletions_under_way(x) == 0 &&
           x->standing != CONFIRMING;
}

static struct mono_us deadline(const struct part *p)
{
    const struct expiry *x = of_part(p);
    const struct execute_host *h = host_of(x);
    if (!own_request_is_idle(&x->request))
        return own_request_deadline(&x->request);
    if (x->standing == CONFIRMING)
        return MONO_NEVER;
    if (deletions_left(x))
        return deletions_under_way(x) < DELETIONS_AT_ONCE ? h->now.mono : MONO_NEVER;
    if (!(h->schema->marks & SCHEMA_HAS_ITEMS) || h->limits->expiry_interval_us == 0 ||
        deletions_under_way(x) || x->request.shard->is_drained)
        return MONO_NEVER;
    const struct member *self = view_self(h->coord.view);
    if (self == NULL || self->is_joining || is_time_unsure(x))
        return MONO_NEVER;
    return is_in_pass(x) ? x->rests_until : x->pass_due;
}

static void tick(struct part *p)
{
    struct expiry *x = of_part(p);
    own_request_tick(&x->request);
    if (!own_request_is_idle(&x->request) || x->standing == CONFIRMING)
        return;
    if (x->deletions.n)
        delete_more(x);
    if (deletions_left(x) || deletions_under_way(x))
        return;
    x->deletions.n = x->deletions_begun = 0;
    own_request_reset(&x->request);
    if (deadline(p).us <= host_of(x)->now.mono.us)
        go_on(x);
}

static void drain(struct part *p)
{
    own_request_drain(&of_part(p)->request);
}

static void free_part(struct part *p)
{
    struct expiry *x = of_part(p);
    if (x->caller.host)
        caller_close(&x->caller);
    buf_free(&x->pk);
    buf_free(&x->ck);
    buf_free(&x->deletions);
    own_request_free(&x->request);
    free(x);
}

void item_expiry_new(struct shard *s)
{
    static const struct part_calls calls = {
        .tick = tick, .deadline = deadline, .drain = drain, .is_idle = is_idle, .free = free_part};
    struct expiry *x = xcalloc(1, sizeof *x);
    x->part.calls = &calls;
    x->sender.reply = take_confirmation;
    x->loan.holders = 1;
    own_request_init(&x->request, s);
    shard_add_part(s, &x->part);
}
