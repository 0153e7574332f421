/* See directory_build.h. One request is under way at a time, and builds take turns.
 *
 *   LOAD the records ──▶ SCAN a chunk and write its pointers ──▶ RECORD how far the range is
 *
 * A record is a row of the partition RECORDS_KEY below POINTERS_FROM. Its clustering key is 01 and
 * a token, and its value is the token up to which the table has been scanned from there. */
#include "server/parts/directory_build.h"

#include "cql/base/backoff.h"
#include "cql/data/pointers.h"
#include "server/coord/ring_walk.h"
#include "server/parts/own_request.h"
#include "server/shard/admin_metrics.h"

#include <stdlib.h>

#define RECORDS_KEY "build"
enum { RECORD_TAG = 1, CHUNK_ROWS = 1024, CHUNK_BYTES = 1 << 20, RECORD_US = 15 * 1000 * 1000 };
/* After a failure, and while only other nodes have ranges left. */
static const struct backoff pauses = {250 * 1000, 15 * 1000 * 1000, false};

/* The tokens behind `after`, up to and including `to`. */
struct span {
    struct token after, to;
};

struct build {
    struct list link;
    struct uuid id, base_id; /* of the directory and of the base table */
    uint32_t slot;
    uint64_t epoch; /* of the last view that had it as being built */
    enum { BUILD_LOAD, BUILD_SCAN, BUILD_RECORD, BUILD_COMPLETE } next;
    struct mono_us due, loaded;
    int64_t pause_us;
    struct buf gaps; /* struct span each: what no record covered at the last LOAD */
    uint32_t percent;
    /* The range in hand. All partitions up to `scanned` have their pointers, and so have the rows
     * up to the one with these keys, if pk is not empty. */
    struct span range;
    struct token scanned;
    struct buf pk, ck;
    struct mono_us failing_since; /* 0: the last request succeeded */
    struct buf problem;
};

struct builder {
    struct part part;
    struct own_request request;
    struct list builds;
    uint64_t epoch; /* of the view in which they were looked for */
    /* The rest belongs to the request under way. */
    struct build *build;
    struct mono_us began, rests_until;
    struct read_command command;
    struct token covered; /* LOAD: the records so far end here */
    /* SCAN: the rows as struct coord_mutation, their size, and the last one if more may follow. */
    struct buf mutations;
    size_t rows, bytes;
    struct bytes last_pk, last_ck;
};

static const struct part_calls calls;

static struct builder *of_request(struct own_request *r)
{
    return container_of(r, struct builder, request);
}

static struct execute_host *host_of(const struct builder *x)
{
    return &x->request.shard->host;
}

static void pause_build(struct builder *x, struct build *b)
{
    b->pause_us = backoff_next_us(pauses, b->pause_us);
    b->due.us = host_of(x)->now.mono.us + b->pause_us;
}

/* Returns true if the request has succeeded. Otherwise the same step is repeated later. */
static bool has_succeeded(struct builder *x, err_t err)
{
    struct build *b = x->build;
    struct bytes message = x->request.fail.message;
    b->problem.n = 0;
    if (err == OK) {
        b->failing_since.us = 0;
        return true;
    }
    buf_put_bytes(&b->problem, message.n ? message : bytes_str(err_name(err)));
    if (b->failing_since.us == 0)
        b->failing_since = host_of(x)->now.mono;
    pause_build(x, b);
    return false;
}

static uint32_t rows_wanted(void *ctx)
{
    (void)ctx;
    return CHUNK_ROWS;
}

/* --- Which range comes next ------------------------------------------------------------------- */

/* Takes the first range behind a token that is in a gap, and has this node as its first replica. */
static bool choose_range(const struct builder *x, struct build *b, struct token after)
{
    const struct view *v = host_of(x)->coord.view;
    const struct table *base = schema_table_by_id(v->schema, &b->base_id);
    const struct span *gaps = (const void *)b->gaps.p;
    for (size_t i = 0; base && i < b->gaps.n / sizeof *gaps; i++) {
        if (after.value < gaps[i].after.value)
            after = gaps[i].after;
        while (after.value < gaps[i].to.value) {
            struct replicas all;
            struct token to = ring_walk_step(v, base->ks, after, gaps[i].to, &all);
            if (all.count && all.nodes[0] == v->self) {
                b->range = (struct span){after, to};
                b->scanned = after;
                return true;
            }
            after = to;
        }
    }
    return false;
}

static bool is_within_range(const struct build *b)
{
    return b->scanned.value < b->range.to.value;
}

static bool has_old_records(const struct builder *x, const struct build *b)
{
    return host_of(x)->now.mono.us - b->loaded.us > RECORD_US;
}

/* --- The records ------------------------------------------------------------------------------ */

/* Takes the records in the order of their beginnings. */
static void cover(struct builder *x, struct span s)
{
    if (s.after.value > x->covered.value)
        buf_put(&x->build->gaps, &(struct span){x->covered, s.after}, sizeof s);
    if (s.to.value > x->covered.value)
        x->covered = s.to;
}

static err_t take_records(void *ctx, struct bytes result, bool more, bool *want_more)
{
    struct result_ops it = result_ops(result);
    *want_more = more;
    while (result_next_row(&it)) {
        struct row row;
        struct cell to;
        TRY(row_decode(it.op.body, &row));
        struct cell_iter cells = row_cells(&row);
        if (it.op.ck.n != 9 || !cell_next(&cells, &to) || to.value.n != 8)
            return ERR_CORRUPT;
        cover(ctx, (struct span){token_load(it.op.ck.p + 1), token_load(to.value.p)});
    }
    return it.err;
}

static void loaded(struct own_request *r, err_t err)
{
    struct builder *x = of_request(r);
    struct build *b = x->build;
    uint64_t covered = UINT64_MAX;
    if (!has_succeeded(x, err))
        return;
    cover(x, (struct span){TOKEN_MAX, TOKEN_MAX});
    const struct span *gaps = (const void *)b->gaps.p;
    for (size_t i = 0; i < b->gaps.n / sizeof *gaps; i++)
        covered -= (uint64_t)gaps[i].to.value - (uint64_t)gaps[i].after.value;
    b->percent = (uint32_t)(covered / (UINT64_MAX / 100));
    b->loaded = host_of(x)->now.mono;
    if (b->gaps.n == 0)
        b->next = BUILD_COMPLETE;
    else if (is_within_range(b) || choose_range(x, b, TOKEN_MIN))
        b->next = BUILD_SCAN;
    else
        pause_build(x, b);
}

static void load(struct builder *x, const struct table *directory)
{
    struct bytes *key = arena_new(&x->request.arena, struct bytes);
    struct slice *records = arena_new(&x->request.arena, struct slice);
    *key = bytes_str(RECORDS_KEY);
    *records = (struct slice){bytes_str(""), POINTERS_FROM};
    x->command = read_command_of_partition(directory, key, wall_s(host_of(x)->now.wall));
    x->command.slices = records;
    x->covered = TOKEN_MIN;
    x->build->gaps.n = 0;
    own_request_read(&x->request,
                     (struct coord_read_options){
                         .cl = CL_QUORUM,
                         .command = &x->command,
                         .sink = {.ctx = x, .consume = take_records, .rows_wanted = rows_wanted}},
                     loaded);
}

static void recorded(struct own_request *r, err_t err)
{
    struct builder *x = of_request(r);
    struct build *b = x->build;
    if (!has_succeeded(x, err))
        return;
    bool has_next = !has_old_records(x, b) && choose_range(x, b, b->range.to);
    b->next = has_next ? BUILD_SCAN : BUILD_LOAD;
}

static void record(struct builder *x, const struct table *directory)
{
    struct arena *a = &x->request.arena;
    struct wall_us now = host_of(x)->now.wall;
    struct buf body = buf_in(a), bytes = buf_in(a);
    struct coord_mutation *m = arena_new(a, struct coord_mutation);
    struct row_builder row;
    uint8_t ck[9] = {RECORD_TAG}, to[8];
    token_store(x->build->range.after, ck + 1);
    token_store(x->build->scanned, to);
    /* All records have one timestamp, so that the greater value wins. */
    row_begin(&row, &body, 0, LIVENESS_NONE, DELETION_NONE);
    row_put_cell(&row, &(struct cell){.column_id = DIRECTORY_COLUMN_SCANNED,
                                      .value = bytes_of(to, sizeof to)});
    m->table = directory;
    m->token = mutation_begin(&bytes, directory, now, bytes_str(RECORDS_KEY));
    op_put_row(&bytes, bytes_of(ck, sizeof ck), buf_bytes(&body));
    m->bytes = buf_bytes(&bytes);
    own_request_write(&x->request,
                      (struct coord_write_options){.cl = CL_QUORUM, .mutations = m, .count = 1},
                      recorded);
}

/* --- The scan --------------------------------------------------------------------------------- */

/* Turns each partition into a mutation, from which the coordinator derives the pointers. */
static err_t take_rows(void *ctx, struct bytes result, bool more, bool *want_more)
{
    struct builder *x = ctx;
    struct arena *a = &x->request.arena;
    struct result_ops it = result_ops(result);
    struct coord_mutation m = {.table = x->command.table};
    struct buf bytes = buf_in(a);
    struct bytes pk = BYTES_NULL, ck = BYTES_NULL;
    while (result_next_op(&it)) {
        if (it.op.kind == OP_ROW) {
            pk = it.pk;
            ck = it.op.ck;
            if (bytes.n == 0)
                m.token = mutation_begin(&bytes, m.table, host_of(x)->now.wall, pk);
            op_put_row(&bytes, ck, it.op.body);
            x->rows++;
        } else if (it.op.kind == OP_END && bytes.n) {
            m.bytes = buf_bytes(&bytes);
            buf_put(&x->mutations, &m, sizeof m);
            bytes = buf_in(a);
        }
    }
    x->bytes += result.n;
    *want_more = pk.n == 0 || (x->rows < CHUNK_ROWS && x->bytes < CHUNK_BYTES);
    if (more && !*want_more) {
        x->last_pk = arena_dup(a, pk);
        x->last_ck = arena_dup(a, ck);
    }
    return it.err;
}

/* A build keeps to the throughput of streaming, and yields to clients as compactions do. */
static void rest(struct builder *x, const struct table *base)
{
    struct shard *s = x->request.shard;
    int64_t now_us = s->host.now.mono.us;
    int64_t moved = (int64_t)x->bytes * replication_factor_total(&base->ks->replication);
    int64_t paced_us =
        x->began.us + (s->stream_bytes_per_s ? moved * 1000000 / s->stream_bytes_per_s : 0);
    x->rests_until.us = now_us + job_rest_us(now_us - x->began.us, shard_job_share(s));
    if (x->rests_until.us < paced_us)
        x->rests_until.us = paced_us;
}

static void pointed(struct own_request *r, err_t err)
{
    struct builder *x = of_request(r);
    struct build *b = x->build;
    if (!has_succeeded(x, err))
        return;
    b->pk.n = b->ck.n = 0;
    buf_put_bytes(&b->pk, x->last_pk);
    buf_put_bytes(&b->ck, x->last_ck);
    b->scanned = b->pk.n ? token_before(token_of_key(x->last_pk)) : b->range.to;
    b->pause_us = 0;
    if (!is_within_range(b) || has_old_records(x, b))
        b->next = BUILD_RECORD;
    rest(x, x->command.table);
}

static void scanned(struct own_request *r, err_t err)
{
    struct builder *x = of_request(r);
    struct coord_write_options o = {
        .cl = CL_ALL,
        .mutations = (const void *)x->mutations.p,
        .count = x->mutations.n / sizeof *o.mutations,
        .pointers = {.directory_slot = x->build->slot, .are_all = true}};
    if (err == OK)
        own_request_write(r, o, pointed);
    else
        pointed(r, err);
}

/* A replica serves this read only when it has the reader's epoch, and from then on it refuses
 * mutations without pointers. The read repair removes values that have lost, and so get none. */
static void scan(struct builder *x, const struct table *base)
{
    const struct build *b = x->build;
    struct read_position *position = arena_new(&x->request.arena, struct read_position);
    /* A row that has just expired here may still live by another node's clock. */
    x->command = read_command_of_table(base, wall_s(host_of(x)->now.wall) - NODES_APART_S);
    x->command.start = b->scanned;
    x->command.start_inclusive = false;
    x->command.end = b->range.to;
    *position = ring_walk_position(base, buf_bytes(&b->pk), buf_bytes(&b->ck));
    x->mutations = buf_in(&x->request.arena);
    x->rows = x->bytes = x->last_pk.n = x->last_ck.n = 0;
    own_request_read(&x->request,
                     (struct coord_read_options){
                         .cl = CL_ALL,
                         .command = &x->command,
                         .position = position->set ? position : NULL,
                         .any_tombstones = true,
                         .always_repairs = true,
                         .sink = {.ctx = x, .consume = take_rows, .rows_wanted = rows_wanted}},
                     scanned);
}

/* --- The part --------------------------------------------------------------------------------- */

static struct builder *of_part(const struct part *p)
{
    return container_of(p, struct builder, part);
}

static struct build *find_build(const struct builder *x, const struct view_directory *d)
{
    list_for_each(it, &x->builds)
    {
        struct build *b = container_of(it, struct build, link);
        if (uuid_equal(&b->id, &d->id))
            return b;
    }
    return NULL;
}

static void build_free(struct build *b)
{
    list_remove(&b->link);
    buf_free(&b->gaps);
    buf_free(&b->pk);
    buf_free(&b->ck);
    buf_free(&b->problem);
    free(b);
}

static void follow_schema(struct builder *x)
{
    const struct view *v = host_of(x)->coord.view;
    x->epoch = v->epoch;
    for (struct view_walk w = {0}; schema_next_view_entries(v->schema, &w);) {
        const struct view_directory *d = directories_find(&w.view->directories, DIRECTORY_BUILDING);
        if (d == NULL || directory_table(v->schema, d) == NULL)
            continue;
        struct build *b = find_build(x, d);
        if (b == NULL) {
            b = xcalloc(1, sizeof *b);
            *b = (struct build){.id = d->id, .base_id = w.base->id, .slot = d->slot};
            list_push_back(&x->builds, &b->link);
        }
        b->epoch = v->epoch;
    }
    list_for_each_safe(it, tmp, &x->builds)
    {
        struct build *b = container_of(it, struct build, link);
        if (b->epoch != v->epoch)
            build_free(b);
    }
}

/* Returns the build that is due first, or NULL if none can go on. */
static struct build *next_build(const struct builder *x)
{
    struct build *first = NULL;
    if (x->request.shard->is_drained || view_self(host_of(x)->coord.view) == NULL)
        return NULL;
    list_for_each(it, &x->builds)
    {
        struct build *b = container_of(it, struct build, link);
        if (b->next != BUILD_COMPLETE && (first == NULL || b->due.us < first->due.us))
            first = b;
    }
    return first;
}

static struct mono_us deadline(const struct part *p)
{
    const struct builder *x = of_part(p);
    if (list_empty(&x->builds))
        return MONO_NEVER;
    if (!own_request_is_idle(&x->request))
        return own_request_deadline(&x->request);
    const struct build *b = next_build(x);
    return b == NULL ? MONO_NEVER : b->due.us > x->rests_until.us ? b->due : x->rests_until;
}

static void tick(struct part *p)
{
    struct builder *x = of_part(p);
    const struct execute_host *h = host_of(x);
    own_request_tick(&x->request);
    if (!own_request_is_idle(&x->request))
        return;
    own_request_reset(&x->request);
    if (x->epoch != h->coord.view->epoch)
        follow_schema(x);
    if (deadline(p).us > h->now.mono.us)
        return;
    struct build *b = x->build = next_build(x);
    b->due = x->began = h->now.mono;
    if (b->next == BUILD_SCAN)
        scan(x, schema_table_by_id(h->schema, &b->base_id));
    else
        (b->next == BUILD_LOAD ? load : record)(x, schema_table_by_id(h->schema, &b->id));
}

/* A node that has come back may be the one for which a build was waiting. */
static void view_changed(struct part *p)
{
    struct builder *x = of_part(p);
    list_for_each(it, &x->builds)
    {
        struct build *b = container_of(it, struct build, link);
        if (b->failing_since.us && !host_of(x)->coord.view->has_down)
            b->due.us = b->pause_us = 0;
    }
    tick(p);
}

static void drain(struct part *p)
{
    own_request_drain(&of_part(p)->request);
}

static bool is_idle(const struct part *p)
{
    return own_request_is_idle(&of_part(p)->request);
}

static void metrics(const struct part *p, struct shard_metrics *out)
{
    list_for_each(it, &of_part(p)->builds)
    {
        const struct build *b = container_of(it, struct build, link);
        int64_t us = host_of(of_part(p))->now.mono.us - b->failing_since.us;
        if (b->failing_since.us && us > out->directory_stalled_us)
            out->directory_stalled_us = us;
    }
}

static void free_part(struct part *p)
{
    struct builder *x = of_part(p);
    list_for_each_safe(it, tmp, &x->builds) build_free(container_of(it, struct build, link));
    own_request_free(&x->request);
    free(x);
}

static const struct part_calls calls = {.view_changed = view_changed,
                                        .tick = tick,
                                        .deadline = deadline,
                                        .drain = drain,
                                        .is_idle = is_idle,
                                        .metrics = metrics,
                                        .free = free_part};

void directory_build_new(struct shard *s)
{
    struct builder *x = xcalloc(1, sizeof *x);
    x->part.calls = &calls;
    own_request_init(&x->request, s);
    list_init(&x->builds);
    shard_add_part(s, &x->part);
}

struct directory_progress directory_build_progress(const struct shard *s,
                                                   const struct view_directory *d)
{
    const struct build *b = find_build(of_part(shard_part(s, &calls)), d);
    if (b == NULL)
        return (struct directory_progress){0};
    return (struct directory_progress){b->next == BUILD_COMPLETE, b->percent,
                                       buf_bytes(&b->problem)};
}
