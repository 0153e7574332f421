/* The read of one select on this node alone: partitions one after another, or a scan that merges
 * the shards' token-ordered streams. A cluster's is in read_replicated.c. See coord_read.h.
 *
 * A scan keeps one stream a shard. Each holds the chunk that arrived last, and marks that say where
 * in it which token begins; the stream whose next partition comes first is consumed up to where
 * another stream's begins, without copying and without taking it apart. A shard whose chunk is used
 * up is asked for the next one. A chunk may end with the mark of a large partition that was left
 * out, which is asked for when it comes first. A scan that is inside a partition reads the rest of
 * it from that shard alone, because that may be all that the sink wants. Of many keys a window is
 * read at once and consumed in their order. A sink to which the order is all the same (COUNT) takes
 * chunks as they come, and every shard works on its next one at once. */
#include "server/coord/read_priv.h"

#include "cql/base/order.h"
#include "cql/data/bucket.h"
#include "server/coord/outcome.h"
#include "server/coord/window.h"

enum { POSITION_ARENA_BYTES = 512, SPARES_BYTES_MAX = 256 * 1024, STREAM_BYTES_MIN = 2048 };
/* A partition is wide if so much of it is read from its shard alone. */
enum { WIDE_BYTES_MIN = 8 * 1024 };

struct stream {
    struct message_read message;
    struct read_command command; /* keys: one key of the caller's command */
    size_t mark,
        marks_count;     /* partitions of message.result: the first one not consumed yet, all */
    size_t held;         /* bytes of its buffers, as counted in the read's */
    uint64_t tombstones; /* met for its key */
    uint64_t rows_bytes; /* that came for it */
    bool out;            /* the message is with the replica */
    bool done;           /* nothing after what is in result */
    bool knows_next;     /* one more mark follows, of a partition that was left out */
};

struct coord_read {
    struct replicated *replicated; /* NULL: what follows is the read */
    struct listing *listing;       /* likewise */
    struct coord_read_options o;
    const struct topology *topology;
    uint16_t self;
    uint64_t epoch;                       /* of the view that judges the next messages */
    uint64_t tombstones, tombstones_most; /* of the range; of the key with the most */
    uint64_t rows_bytes, rows_bytes_most; /* likewise */
    struct token tombstones_token;        /* of that key */
    /* keys: the one whose turn it is, the first, the first not sent yet. Key k is of stream
     * (k - first) % n */
    size_t key, first_key, next_key;
    size_t held; /* bytes of buffers that came with chunks */
    struct stream *streams;
    struct stream *inside; /* NULL, or the stream that reads the rest of a partition alone */
    size_t inside_bytes;   /* that the last such read has given */
    uint16_t streams_count, out_count;
    const struct read_position *goes_on; /* see read_local_goes_on() */
    bool fed;                            /* the sink has something */
    bool moved;                          /* this node is no longer alone: see start_again() */
    bool stopped;                        /* the sink wants no more, or failed */
    bool final_told;
    err_t err;
};

static uint16_t shard_of(const struct coord_read *r, const struct stream *s)
{
    if (__builtin_expect(read_command_has_one_token(r->o.command), 0))
        return topology_shard(r->topology, r->o.command->end);
    return r->o.local_only ? r->self : (uint16_t)(s - r->streams);
}

static struct stream *key_stream(const struct coord_read *r, size_t key)
{
    return &r->streams[(key - r->first_key) % r->streams_count];
}

static struct window_key window_of(const struct coord_read *r, const struct read_command *c,
                                   size_t key)
{
    if (c->is_range)
        return (struct window_key){.is_range = true, .role = r->o.role};
    return (struct window_key){.token = token_of_key(c->keys[key]), .role = r->o.role};
}

/* Who asks for a scan that is served has a window of its own. */
static bool has_windows(const struct coord_read *r)
{
    return windows_any(r->o.env) && r->o.load == NULL && !r->o.local_only;
}

static void take_load(struct coord_read *r, struct stream *s)
{
    struct read_load *sum = r->o.load, *one = &s->message.load;
    if (sum == NULL) {
        window_answered(r->o.env, window_of(r, &s->command, 0), &s->message);
        return;
    }
    uint32_t work_us = sum->work_us + one->work_us;
    one->is_marked |= sum->is_marked;
    one->work_us = work_us < READ_WORK_US_MAX ? work_us : READ_WORK_US_MAX;
    *sum = *one;
    *one = (struct read_load){0};
}

/* The partition in which a scan goes on comes before those of all other shards. */
static void allow_cut(const struct coord_read *r, struct stream *s, uint16_t to)
{
    const struct coord_limits *l = r->o.env->limits;
    const struct read_position *p = &s->message.position;
    if (l == NULL || (s->command.find && s->command.find->near))
        return;
    s->message.ahead_bytes_max = l->ahead_bytes_max;
    s->message.needs_first =
        p->set && !p->partition_done && topology_shard(r->topology, token_of_key(p->pk)) == to;
}

/* is_shared: the other streams are expected to give as much. A read with tombstones keeps the full
 * size, which also bounds its dead rows: smaller chunks would end among these, and the tombstones
 * that are then read again would count twice against their limit. */
static size_t bytes_of_stream(const struct coord_read *r, bool is_shared)
{
    const struct coord_sink *sink = &r->o.sink;
    size_t most = r->streams_count == 1 ? CHUNK_BYTES_MAX : SHARED_CHUNK_BYTES_MAX;
    if (sink->bytes_wanted == NULL || r->o.command->with_tombstones)
        return most;
    size_t wanted = sink->bytes_wanted(sink->ctx);
    if (is_shared)
        wanted = wanted / r->streams_count * 5 / 4;
    return wanted < STREAM_BYTES_MIN ? STREAM_BYTES_MIN : min_u64(wanted, most);
}

static void send_stream(struct coord_read *r, struct stream *s, uint16_t to,
                        struct message_queue *out)
{
    uint32_t wanted = r->o.sink.rows_wanted(r->o.sink.ctx), n = r->streams_count;
    bool whole_answer =
        n == 1 || r->o.sink.any_order || (!r->o.command->is_range && s == key_stream(r, r->key));
    bool is_shared = !whole_answer && s != r->inside;
    if (is_shared && wanted < UINT32_MAX)
        wanted = read_share(wanted, n, 2);
    /* A served scan ends after a few wide partitions, so most shards only show their next token. */
    if (is_shared && r->o.load && r->inside_bytes >= WIDE_BYTES_MIN)
        wanted = 1;
    s->message.is_awaited_alone = !whole_answer && r->fed && r->out_count == 0;
    s->message.head = (struct message){.sender = r->o.sender,
                                       .part = r,
                                       .from = r->self,
                                       .to = to,
                                       .verb = VERB_READ,
                                       .needs_reply = true,
                                       .deadline = r->o.deadline,
                                       .epoch = r->epoch};
    s->message.may_be_refused = r->o.may_be_refused;
    s->message.role = r->o.role;
    s->message.command = &s->command;
    s->message.budget = (struct read_budget){
        .rows_max = wanted < CHUNK_ROWS_MAX ? wanted : CHUNK_ROWS_MAX,
        .bytes_max = bytes_of_stream(r, is_shared),
        .scanned_max = s->command.with_tombstones ? CHUNK_SCANNED_MAX : LOCAL_CHUNK_SCANNED_MAX,
        .marks = r->o.command->is_range && is_shared ? &s->message.marks : NULL};
    if (__builtin_expect(r->o.whole.rows_max != 0, 0)) {
        s->message.budget = read_whole_budget(&r->o.whole, false);
        s->message.is_of_now = r->o.whole.agreed_s != 0;
    }
    s->message.budget.stretch.level = read_asks_stretches(&r->o) ? STRETCH_FIRST : 0;
    if (s->message.budget.marks)
        allow_cut(r, s, to);
    if (s->message.budget.rows_max == 0)
        s->message.budget.rows_max = 1;
    if (__builtin_expect(r->o.command->find != NULL, 0) && s->command.find == NULL)
        s->message.budget.rows_max =
            (uint32_t)min_u64(s->message.budget.rows_max, rows_before_search(r->o.command));
    s->message.result.n = s->message.marks.n = 0;
    s->message.tombstones = 0;
    s->mark = s->marks_count = 0;
    s->knows_next = false;
    s->out = true;
    r->out_count++;
    if (has_windows(r))
        window_asked(r->o.env, window_of(r, &s->command, 0), &s->message);
    message_push(out, &s->message.head);
}

void read_borrow(struct coord_spares *s, struct message_read *m)
{
    if (s->count == 0) {
        arena_init(&m->arena, POSITION_ARENA_BYTES);
        return;
    }
    const struct coord_spare *x = &s->spare[--s->count];
    m->arena = x->arena;
    m->result = x->result;
    m->marks = x->marks;
    s->bytes -= x->result.cap + x->marks.cap;
}

void read_give_back(struct coord_spares *s, struct message_read *m)
{
    size_t bytes = m->result.cap + m->marks.cap;
    if (s->count == COORD_SPARES_MAX || s->bytes + bytes > SPARES_BYTES_MAX) {
        buf_free(&m->result);
        buf_free(&m->marks);
        arena_free(&m->arena);
        return;
    }
    arena_reset(&m->arena);
    s->bytes += bytes;
    s->spare[s->count++] =
        (struct coord_spare){.result = m->result, .marks = m->marks, .arena = m->arena};
}

void coord_spares_free(struct coord_spares *s)
{
    for (; s->count; s->count--) {
        buf_free(&s->spare[s->count - 1].result);
        buf_free(&s->spare[s->count - 1].marks);
        arena_free(&s->spare[s->count - 1].arena);
    }
}

static uint16_t owner(const struct coord_read *r, struct bytes pk)
{
    return r->o.local_only ? r->self : topology_shard(r->topology, token_of_key(pk));
}

static void send_key(struct coord_read *r, size_t key, struct message_queue *out)
{
    struct stream *s = key_stream(r, key);
    s->command = read_command_of_key(r->o.command, key);
    if (__builtin_expect(s->command.find != NULL, 0)) {
        if (read_position_is_first(&s->message.position))
            s->command.find = NULL;
        else
            s->command = read_command_in_key(&s->command);
    }
    send_stream(r, s, owner(r, r->o.command->keys[key]), out);
}

static bool is_empty(const struct stream *s)
{
    return s->mark == s->marks_count;
}

/* True if its shard must be asked before anything more can be consumed. */
static bool is_used_up(const struct stream *s)
{
    return is_empty(s) && !s->knows_next && !s->done;
}

static void send_used_up(struct coord_read *r, struct message_queue *out)
{
    for (struct stream *s = r->streams; s < r->streams + r->streams_count; s++)
        if (is_used_up(s))
            send_stream(r, s, shard_of(r, s), out);
}

/* If a merging scan at position p is inside a partition, asks that partition's shard for the rest
 * of its token, and returns true. The sink must have all before p, and no message may be out. */
static bool send_inside(struct coord_read *r, const struct read_position *p,
                        struct message_queue *out)
{
    const struct read_command *c = r->o.command;
    if (!p->set || p->partition_done || (p->rows_begun && c->table->ck_count == 0) ||
        r->streams_count == 1 || r->o.sink.any_order || (c->find && c->find->near))
        return false;
    struct token t = token_of_key(p->pk);
    if (t.value <= c->start.value || t.value >= c->end.value)
        return false;
    r->inside = &r->streams[topology_shard(r->topology, t)];
    r->inside_bytes = 0;
    r->inside->command.end = t;
    r->inside->command.end_exclusive = false;
    send_stream(r, r->inside, shard_of(r, r->inside), out);
    return true;
}

/* The index of the first key to be read. *inside: its partition is begun already. */
static size_t find_key(const struct read_command *c, const struct read_position *position,
                       bool *inside)
{
    size_t key = 0;
    *inside = false;
    while (position->set && key < c->keys_count && !bytes_equal(c->keys[key], position->pk))
        key++;
    /* A position of no key here: start over, as nothing of it was returned */
    if (!position->set || key == c->keys_count)
        return 0;
    *inside = !position->partition_done;
    return key + position->partition_done;
}

/* No more keys at a time than rows are wanted: each has one at least, or costs next to nothing. */
static uint16_t keys_window(const struct coord_read *r)
{
    size_t left = r->o.command->keys_count - r->first_key;
    uint32_t wanted = r->o.sink.rows_wanted(r->o.sink.ctx);
    size_t n = left < KEYS_WINDOW ? left : KEYS_WINDOW;
    n = n < wanted ? n : wanted;
    return n ? (uint16_t)n : 1;
}

/* Sends the keys for which there is room. */
static void send_keys(struct coord_read *r, struct message_queue *out)
{
    size_t most = 1;
    if (r->streams_count > 1)
        most =
            min_u64(r->streams_count, max_u64(read_keys_at_once(&r->o, r->key - r->first_key), 1));
    while (r->next_key < r->o.command->keys_count && r->next_key - r->key < most)
        send_key(r, r->next_key++, out);
}

static void start_keys(struct coord_read *r, const struct read_position *position, bool inside,
                       struct message_queue *out)
{
    if (r->key >= r->o.command->keys_count) {
        bool want;
        r->err = r->o.sink.consume(r->o.sink.ctx, BYTES_NULL, false, &want);
        r->stopped = true;
        return;
    }
    if (inside)
        r->streams[0].message.position = *position;
    send_keys(r, out);
}

/* True if the node is alone, or every node has such a table for itself. */
static bool is_local(const struct coord_env *e, const struct table *t)
{
    return view_is_alone(e->view) || table_is_local(t);
}

err_t coord_read_check(const struct coord_env *e, uint16_t cl, const struct table *t,
                       struct fail *fail)
{
    if (!is_local(e, t))
        return OK;
    /* Every node has all of a made table, whatever replicas its keyspace has. */
    bool is_everywhere = __builtin_expect(t->kind == TABLE_KIND_VIRTUAL, 0) && !t->ks->is_virtual;
    return coord_check(is_everywhere && cl != CL_ANY ? CL_ONE : cl, t->ks, e->topology, false,
                       fail);
}

void coord_read_set_replicated(struct coord_read *read, struct replicated *r)
{
    read->replicated = r;
}

/* A request is admitted whole, by the shard that it asks first. */
static bool is_held_back(struct coord_read *r)
{
    const struct read_command *c = r->o.command;
    if (!r->o.may_be_refused || (!c->is_range && r->key >= c->keys_count) ||
        window_admits(r->o.env, window_of(r, c, r->key), c->table))
        return false;
    r->o.env->metrics.refused_by_limit++;
    r->err = ERR_BUSY;
    r->stopped = true;
    return true;
}

struct coord_read *read_start_local(const struct coord_read_options *o, struct message_queue *out)
{
    const struct read_command *command = o->command;
    struct coord_read *r = arena_new(o->arena, struct coord_read);
    r->o = *o;
    if (__builtin_expect(command->table->base != NULL, 0)) {
        r->listing = listing_start(r, o, false, out);
        return r;
    }
    r->topology = o->env->topology;
    r->self = o->env->self;
    r->epoch = o->epoch ? o->epoch : o->env->view->epoch;
    bool inside = false;
    if (!command->is_range)
        r->key = r->first_key = r->next_key = find_key(command, o->position, &inside);
    if (has_windows(r) && is_held_back(r))
        return r;
    r->streams_count = !command->is_range                                     ? keys_window(r)
                       : o->local_only || read_command_has_one_token(command) ? 1
                                                                              : r->topology->shards;
    r->streams = arena_array(o->arena, struct stream, r->streams_count);
    for (uint16_t i = 0; i < r->streams_count; i++)
        read_borrow(o->spares, &r->streams[i].message);
    if (!command->is_range) {
        start_keys(r, o->position, inside, out);
        return r;
    }
    for (uint16_t i = 0; i < r->streams_count; i++) {
        struct stream *s = &r->streams[i];
        s->command = *command;
        s->message.position = *o->position;
    }
    if (!send_inside(r, o->position, out))
        send_used_up(r, out);
    return r;
}

struct coord_read *coord_read_start(const struct coord_read_options *o, struct message_queue *out)
{
    if (o->local_only || o->this_node_only || is_local(o->env, o->command->table))
        return read_start_local(o, out);
    struct coord_read *r = arena_new(o->arena, struct coord_read);
    r->o.spares = o->spares;
    if (o->command->table->base) {
        r->o = *o;
        r->listing = listing_start(r, o, true, out);
    } else {
        replicated_start(r, o, out);
    }
    return r;
}

const struct read_position *read_local_goes_on(const struct coord_read *r)
{
    return r->goes_on;
}

static void stop(struct coord_read *r, err_t err)
{
    if (r->err == OK)
        r->err = err;
    r->stopped = true;
}

static void feed(struct coord_read *r, struct bytes chunk, bool more)
{
    bool want = true;
    err_t err = r->o.sink.consume(r->o.sink.ctx, chunk, more, &want);
    r->fed = true;
    if (!more)
        r->final_told = true;
    if (err != OK || !want || !more)
        stop(r, err);
}

/* The sink has all that comes before the position of s, whose chunk has had no row. */
static bool ends_early(struct coord_read *r, const struct stream *s)
{
    const struct read_position *passed = &s->message.position;
    if (!read_may_end_early(&r->o) || read_position_is_first(passed) ||
        !r->o.sink.ends_at(r->o.sink.ctx, passed))
        return false;
    stop(r, OK);
    return true;
}

static const struct read_mark *marks(const struct stream *s)
{
    return (const struct read_mark *)(const void *)s->message.marks.p;
}

/* Of the next partition. Streams of different shards never have the same. */
static int64_t head(const struct stream *s)
{
    return marks(s)[s->mark].token.value;
}

/* A chunk has come: what makes it also notes its marks, unless it was made elsewhere. */
static err_t take_chunk(const struct coord_read *r, struct stream *s)
{
    if (s->message.marks.n == 0 && s->message.result.n)
        TRY(result_mark(buf_bytes(&s->message.result), &s->message.marks));
    /* To end early, the merge must get as far as a shard that has found nothing. */
    if (s->message.marks.n == 0 && s->message.more && read_may_end_early(&r->o)) {
        struct read_mark passed = {.token = token_of_key(s->message.position.pk)};
        buf_put(&s->message.marks, &passed, sizeof passed);
    }
    s->mark = 0;
    s->marks_count = s->message.marks.n / sizeof(struct read_mark);
    s->knows_next = s->marks_count && marks(s)[s->marks_count - 1].at == s->message.result.n;
    s->marks_count -= s->knows_next;
    s->done = !s->message.more;
    return OK;
}

/* Moves s past its partitions that come before those of limit (NULL: all of them), at least one;
 * returns the bytes passed. */
static struct bytes take_run(struct stream *s, const struct stream *limit)
{
    const struct read_mark *m = marks(s);
    size_t start = s->mark, low = start + 1, high = limit ? low : s->marks_count;
    /* Runs are short beside chunks: look near first. */
    for (size_t step = 16; limit && high < s->marks_count && m[high].token.value < head(limit);
         step *= 2) {
        low = high + 1;
        high = s->marks_count - high < step ? s->marks_count : high + step;
    }
    while (limit && low < high) {
        size_t mid = (low + high) / 2;
        if (m[mid].token.value < head(limit))
            low = mid + 1;
        else
            high = mid;
    }
    s->mark = high;
    size_t end = high == s->marks_count ? s->message.result.n : m[high].at;
    return bytes_of(s->message.result.p + m[start].at, end - m[start].at);
}

/* False if the chunk has gone on among the dead rows of a partition behind its last mark. Other
 * shards may have partitions before that one. */
static bool ends_at_last_mark(const struct stream *s)
{
    const struct read_mark *last = &marks(s)[s->marks_count + s->knows_next - 1];
    return last->token.value == token_of_key(s->message.position.pk).value;
}

/* Asks for more of the stream that comes first. */
static void send_first(struct coord_read *r, struct stream *s, struct message_queue *out)
{
    if (s->message.result.n == 0 && ends_early(r, s))
        return;
    if (!ends_at_last_mark(s) || !send_inside(r, &s->message.position, out))
        send_stream(r, s, shard_of(r, s), out);
}

/* Consumes as long as every stream that is not done has something to compare. */
static void merge(struct coord_read *r, struct message_queue *out)
{
    while (!r->stopped) {
        struct stream *first = NULL, *second = NULL;
        bool waiting = false, others = false;
        for (uint16_t i = 0; i < r->streams_count; i++) {
            struct stream *s = &r->streams[i];
            if (is_empty(s) && !s->knows_next) {
                waiting |= !s->done;
                continue;
            }
            if (first == NULL || head(s) < head(first)) {
                second = first;
                first = s;
            } else if (second == NULL || head(s) < head(second)) {
                second = s;
            }
        }
        if (waiting)
            return;
        if (first == NULL) {
            if (!r->final_told)
                feed(r, BYTES_NULL, false);
            return;
        }
        if (is_empty(first)) {
            send_first(r, first, out);
            return;
        }
        /* The only stream left goes on to the end of its chunk at once. */
        struct bytes run = take_run(first, second);
        others = second != NULL || !is_empty(first) || !first->done;
        r->goes_on = is_empty(first) && !first->done ? &first->message.position : NULL;
        feed(r, run, others);
        if (!r->stopped && is_used_up(first))
            send_first(r, first, out);
    }
}

/* Consumes a chunk that send_inside() has asked for. After the last one, the merge continues. */
static void take_inside(struct coord_read *r, struct message_queue *out)
{
    struct stream *s = r->inside;
    r->inside_bytes += s->message.result.n;
    r->goes_on = s->message.more ? &s->message.position : NULL;
    if (s->message.result.n)
        feed(r, buf_bytes(&s->message.result), true);
    if (r->stopped || (s->message.result.n == 0 && s->message.more && ends_early(r, s)))
        return;
    if (s->message.more) {
        send_stream(r, s, shard_of(r, s), out);
        return;
    }
    struct token passed = s->command.end;
    s->command = *r->o.command;
    s->command.start = passed;
    s->command.start_inclusive = false;
    s->message.position = (struct read_position){0};
    r->inside = NULL;
    send_used_up(r, out);
}

/* A chunk in whatever order. */
static void take_any(struct coord_read *r, struct stream *s, struct message_queue *out)
{
    bool others = r->out_count > 0 || s->message.more;
    feed(r, buf_bytes(&s->message.result), others);
    if (!r->stopped && s->message.more)
        send_stream(r, s, shard_of(r, s), out);
}

/* Consumes what has come of the keys whose turn it is. */
static void take_keys(struct coord_read *r, struct message_queue *out)
{
    while (!r->stopped && !key_stream(r, r->key)->out) {
        struct stream *s = key_stream(r, r->key);
        bool more = s->message.more, last = !more && r->key + 1 >= r->o.command->keys_count;
        r->goes_on = more ? &s->message.position : NULL;
        feed(r, buf_bytes(&s->message.result), !last);
        if (r->stopped)
            return;
        if (more) {
            if (s->message.result.n || !ends_early(r, s))
                send_key(r, r->key, out);
            return;
        }
        r->key++;
        s->tombstones = s->rows_bytes = 0;
        s->message.position = (struct read_position){0};
        send_keys(r, out);
    }
}

static void count_held(struct coord_read *r, struct stream *s)
{
    size_t now = s->message.result.cap + s->message.marks.cap;
    r->held += now - s->held;
    s->held = now;
}

static void count_tombstones(struct coord_read *r, struct stream *s)
{
    uint64_t *sum = r->o.command->is_range ? &r->tombstones : &s->tombstones;
    *sum += s->message.tombstones;
    if (*sum > r->tombstones_most) {
        r->tombstones_most = *sum;
        if (!r->o.command->is_range)
            r->tombstones_token = token_of_key(s->command.keys[0]);
    }
    if (__builtin_expect(too_many_tombstones(&r->o, *sum), 0))
        stop(r, ERR_TOMBSTONES);
}

static void count_rows_bytes(struct coord_read *r, struct stream *s)
{
    uint64_t *sum = r->o.command->is_range ? &r->rows_bytes : &s->rows_bytes;
    *sum += s->message.result.n;
    if (*sum > r->rows_bytes_most)
        r->rows_bytes_most = *sum;
    if (__builtin_expect(too_many_bytes(&r->o, *sum), 0))
        stop(r, ERR_READ_SIZE);
}

bool coord_read_is_sloppy(const struct coord_read *r)
{
    return r->replicated && r->replicated->is_sloppy;
}

bool coord_read_is_refused(const struct coord_read *r)
{
    return r->replicated ? r->replicated->is_refused : r->err == ERR_BUSY;
}

uint64_t coord_read_tombstones(const struct coord_read *r)
{
    return r->replicated ? r->replicated->tombstones : r->tombstones_most;
}

uint32_t coord_read_mismatches(const struct coord_read *r)
{
    return r->replicated ? r->replicated->mismatches : 0;
}

struct token coord_read_tombstones_token(const struct coord_read *r)
{
    return r->replicated ? r->replicated->tombstones_token : r->tombstones_token;
}

uint64_t coord_read_rows_bytes(const struct coord_read *r)
{
    return r->replicated ? r->replicated->rows_bytes : r->rows_bytes_most;
}

static bool has_ended(const struct coord_read *r)
{
    return r->stopped && r->out_count == 0;
}

/* --- Another view ----------------------------------------------------------------------------- */

static void release_streams(struct coord_read *r)
{
    for (uint16_t i = 0; i < r->streams_count; i++)
        read_give_back(r->o.spares, &r->streams[i].message);
    r->streams_count = 0;
}

/* Other nodes have replicas now, which must be asked too. What the sink has already cannot be taken
 * back. */
static void start_again(struct coord_read *r, struct message_queue *out)
{
    struct coord_read_options o = r->o;
    if (r->fed) {
        stop(r, ERR_STALE_EPOCH);
        return;
    }
    release_streams(r);
    replicated_start(r, &o, out);
}

/* A shard of this node does not take what the view judged by which it was asked. It is asked again
 * under a newer one, once that has come. False: the read cannot wait, or need not. */
static bool judge_anew(struct coord_read *r, struct stream *s, struct message_queue *out)
{
    struct message *m = &s->message.head;
    uint64_t refused = m->verb == VERB_AWAIT ? m->epoch - 1 : m->epoch;
    const struct view *v = r->o.env->view;
    if (r->stopped || r->o.epoch || (m->verb == VERB_AWAIT && m->err != OK))
        return false;
    if (v->epoch <= refused) {
        message_await(out, m, r->o.sender, r, r->self, refused + 1, r->o.deadline);
        s->out = true;
        r->out_count++;
        return true;
    }
    r->epoch = v->epoch;
    r->moved = !r->o.local_only && !r->o.this_node_only && !is_local(r->o.env, r->o.command->table);
    if (!r->moved)
        send_stream(r, s, r->o.command->is_range ? shard_of(r, s) : owner(r, s->command.keys[0]),
                    out);
    return true;
}

enum coord_progress coord_read_reply(struct coord_read *r, struct message *m,
                                     struct message_queue *out)
{
    if (r->replicated)
        return replicated_reply(r->replicated, m, out);
    if (__builtin_expect(r->listing != NULL, 0))
        return listing_reply(r->listing, m, out);
    struct stream *s = container_of((struct message_read *)m, struct stream, message);
    s->out = false;
    r->out_count--;
    r->o.may_be_refused = false;
    if (window_is_concerned(&s->message))
        take_load(r, s);
    if (__builtin_expect(m->err == ERR_STALE_EPOCH || m->verb == VERB_AWAIT || r->moved, 0)) {
        bool goes_on = r->moved || judge_anew(r, s, out);
        if (r->moved && !r->stopped && r->out_count == 0)
            start_again(r, out);
        if (goes_on)
            return coord_read_progress(r);
    }
    count_held(r, s);
    if (m->err != OK && !r->stopped) /* what nobody wants any more may fail */
        stop(r, m->err);
    if (s->message.tombstones && m->err == OK && !r->stopped)
        count_tombstones(r, s);
    if (counts_bytes(&r->o) && m->err == OK && !r->stopped)
        count_rows_bytes(r, s);
    if (!r->stopped) {
        if (!r->o.command->is_range) {
            take_keys(r, out);
        } else {
            err_t err = OK;
            if (r->o.sink.any_order)
                take_any(r, s, out);
            else if (r->inside)
                take_inside(r, out);
            else if ((err = take_chunk(r, s)) != OK)
                stop(r, err);
            else if (is_used_up(s)) /* nothing alive among what was scanned: go on */
                send_stream(r, s, shard_of(r, s), out);
            else
                merge(r, out);
        }
    }
    return has_ended(r) ? COORD_ENDED : COORD_WAIT;
}

enum coord_progress coord_read_progress(const struct coord_read *r)
{
    if (r->replicated)
        return replicated_progress(r->replicated);
    if (r->listing)
        return listing_progress(r->listing);
    return has_ended(r) ? COORD_ENDED : COORD_WAIT;
}

bool coord_read_asks(const struct coord_read *r)
{
    return r->replicated && replicated_asks(r->replicated);
}

int64_t coord_read_expiry(const struct coord_read *r, int64_t after_s)
{
    return replicated_expiry(r->replicated, after_s);
}

enum coord_progress coord_read_told(struct coord_read *r, const struct coord_decision *d,
                                    struct message_queue *out)
{
    return replicated_told(r->replicated, d, out);
}

void coord_read_extend(struct coord_read *r, struct mono_us deadline)
{
    r->o.deadline = deadline;
    if (r->replicated)
        r->replicated->o.deadline = deadline;
}

struct mono_us coord_read_deadline(const struct coord_read *r)
{
    return r->replicated ? replicated_deadline(r->replicated)
           : r->listing  ? listing_deadline(r->listing)
                         : MONO_NEVER;
}

enum coord_progress coord_read_tick(struct coord_read *r, struct message_queue *out)
{
    if (r->listing)
        listing_tick(r->listing, out);
    return r->replicated ? replicated_tick(r->replicated, out) : COORD_WAIT;
}

size_t coord_read_bytes(const struct coord_read *r)
{
    return r->replicated ? replicated_bytes(r->replicated)
           : r->listing  ? listing_bytes(r->listing)
                         : r->held;
}

const struct replica_plan *coord_read_plan(const struct coord_read *r)
{
    return r->replicated ? &r->replicated->plan : r->listing ? listing_plan(r->listing) : NULL;
}

err_t coord_read_err(const struct coord_read *r, struct fail *fail)
{
    const struct replicated *x = r->replicated;
    err_t err = x ? x->err : r->listing ? listing_err(r->listing) : r->err;
    if (err == OK || fail == NULL)
        return err;
    if (r->err == ERR_STALE_EPOCH && x == NULL)
        return outcome_placement_changed(fail);
    if (x && x->fail.err == err) {
        struct arena *arena = fail->arena;
        *fail = x->fail;
        fail->arena = arena;
    }
    const struct coord_read_options *o = x ? &x->o : &r->o;
    return outcome_of_shard(o->env, o->cl, NULL, o->command->table, err, fail);
}

void coord_read_cancel(struct coord_read *r)
{
    if (r->replicated)
        replicated_stop(r->replicated, OK);
    else if (r->listing)
        listing_stop(r->listing, OK);
    else
        r->stopped = true;
}

err_t coord_read_timeout(struct coord_read *r, struct fail *fail)
{
    err_t err = r->replicated ? replicated_timeout(r->replicated, fail)
                              : outcome_silence(r->o.cl, NULL, fail);
    coord_read_cancel(r);
    return err;
}

void coord_read_end(struct coord_read *r)
{
    if (r->replicated) {
        replicated_end(r->replicated);
        return;
    }
    if (r->listing) {
        listing_end(r->listing);
        return;
    }
    ensure(r->out_count == 0);
    release_streams(r);
}

err_t coord_read_digest(struct message_read *m)
{
    err_t err = read_message_digest(m->command, m, m->budget.horizon_s, m->digest);
    m->result.n = m->stretches.n = 0;
    return err;
}

/* The next chunk begins at that very partition, not behind the one before: what is written between
 * them meanwhile would come out of order. */
err_t coord_read_limit_ahead(struct message_read *m)
{
    if (!m->command->is_range) {
        buf_free(&m->result);
        return ERR_READ_SIZE;
    }
    size_t count = m->marks.n / sizeof(struct read_mark);
    if (count <= (size_t)m->needs_first)
        return OK;
    const struct read_mark *last = (const struct read_mark *)(const void *)m->marks.p + count - 1;
    size_t at = last->at;
    struct result_iter it = result_iter(bytes_skip(buf_bytes(&m->result), at));
    struct bytes pk;
    struct cur ops;
    ensure(result_next(&it, &pk, &ops));
    m->position =
        (struct read_position){.set = true, .pk = arena_dup(&m->arena, pk), .static_again = true};
    m->more = true;
    m->tombstones = last->tombstones;
    struct buf kept = {0};
    buf_put(&kept, m->result.p, at);
    buf_free(&m->result);
    m->result = kept;
    return OK;
}

void coord_read_check_invariants(const struct coord_read *r)
{
    if (r->replicated)
        replicated_check_invariants(r->replicated);
    if (r->listing)
        listing_check_invariants(r->listing);
}
