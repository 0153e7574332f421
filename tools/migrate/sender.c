/* See sender.h. Each piece that is under way has a connection of its own, so that several nodes
 * and shards work on one large file. Answers are taken in the order of the pieces. */
#include "tools/migrate/sender.h"

#include "cql/sstable/files.h"
#include "tools/migrate/rows.h"

#include <time.h>

enum { PIECES_UNDER_WAY = 4 };
/* A node answers an IMPORT within 22 s. */
#define ANSWER_S 30.0

struct slot {
    struct net_connection *connection; /* NULL: none yet */
    uint64_t tag;
    uint64_t position, rows; /* of the reader, behind the piece */
};

struct sender {
    struct sending *all;
    struct run *run;
    const struct server *to;
    struct net *net;
    struct slot slots[PIECES_UNDER_WAY];
    uint32_t turn, tries;
    struct buf piece;
    /* The file at hand. */
    struct parcel *parcel;
    struct sstable_files files;
    uint64_t sent, answered, rows; /* pieces, pieces, and rows that are counted */
    bool has_warned;
    bool is_at_fault; /* the error is the file's, not TO's */
};

static void disconnect(struct sender *s)
{
    for (int i = 0; i < PIECES_UNDER_WAY; i++) {
        net_close(s->slots[i].connection);
        s->slots[i].connection = NULL;
    }
}

static void wait_for_rate(struct sender *s)
{
    struct run *r = s->run;
    for (bool is_ahead = r->options->rate; is_ahead && !r->stop;) {
        double allowed =
            (double)r->options->rate * (double)(clock_mono_ns() - s->all->started_ns) / 1e9;
        pthread_mutex_lock(&r->lock);
        is_ahead = (double)r->totals.rows > allowed;
        pthread_mutex_unlock(&r->lock);
        if (is_ahead)
            nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL);
    }
}

static err_t send_piece(struct sender *s, struct fail *fail)
{
    struct slot *slot = &s->slots[s->sent % PIECES_UNDER_WAY];
    const struct found_table *t = s->parcel->file->table;
    struct sstable *reader = &s->files.reader;
    s->piece.n = 0;
    s->is_at_fault = true;
    TRY(sstable_next(reader, &s->piece, fail));
    s->is_at_fault = false;
    if (slot->connection == NULL)
        TRY(server_connect(s->to, s->net, s->turn++, (struct connection_owner){0},
                           &slot->connection, fail));
    *slot =
        (struct slot){slot->connection, net_tag(slot->connection), reader->position, reader->rows};
    struct connection *c = net_machine(slot->connection);
    struct buf *out = connection_begin(c, OPCODE_IMPORT, 0, slot->tag);
    if (out == NULL)
        return fail_set(fail, ERR_LOST, "TO: the connection was lost");
    buf_be16(out, s->to->consistency);
    wire_put_string(out, t->keyspace);
    wire_put_string(out, t->name);
    buf_put_bytes(out, buf_bytes(&s->piece));
    connection_end(c);
    net_flush(slot->connection);
    s->sent++;
    return OK;
}

static void note_answered(struct sender *s, const struct slot *slot, struct response *answer)
{
    uint64_t length = s->files.reader.chunks.data_bytes, refused = 0;
    for (struct bytes row[2]; answer->metadata.columns_count == 2 && server_row(answer, row);
         refused++)
        refusals_add(s->run, row[0], row[1]);
    pthread_mutex_lock(&s->run->lock);
    s->parcel->has_refusals |= refused > 0;
    s->tries = slot->position > s->parcel->position ? 0 : s->tries;
    s->parcel->position = slot->position == length ? POSITION_DONE : slot->position;
    s->parcel->share = (double)slot->position / (double)length;
    s->run->totals.rows += slot->rows - s->rows;
    pthread_mutex_unlock(&s->run->lock);
    s->rows = slot->rows;
    s->answered++;
}

static err_t take_answer(struct sender *s, struct fail *fail)
{
    const struct slot *slot = &s->slots[s->answered % PIECES_UNDER_WAY];
    struct arena a;
    arena_init(&a, 0);
    struct fail why = {.arena = &a};
    struct response answer;
    err_t err = net_wait(slot->connection, slot->tag, s->to->timeout_s + ANSWER_S, &s->run->stop,
                         &a, &answer, &why);
    if (err == OK && answer.opcode == OPCODE_ERROR) {
        why = answer.error;
        err = why.err;
    }
    s->is_at_fault = err == ERR_INVALID;
    if (err != OK) {
        fail_set(fail, err, "%s%.*s", s->is_at_fault ? "" : "TO: ", BYTES_FMT(why.message));
    } else {
        if (answer.warnings_count && !s->has_warned)
            run_say(s->run, stderr, "%s: %.*s", s->parcel->file->path,
                    BYTES_FMT(answer.warnings[0]));
        s->has_warned |= answer.warnings_count > 0;
        note_answered(s, slot, &answer);
    }
    arena_free(&a);
    return err;
}

/* A damaged file is found before any of it is sent, as far as checksums tell. */
static err_t open_file(struct sender *s, struct fail *fail)
{
    const struct found_file *f = s->parcel->file;
    struct sstable_options o = {.schema = f->table->schema,
                                .leaves_out =
                                    f->table->may_lack_columns || s->run->options->leave_out,
                                .lists_refusals = s->all->lists_refusals,
                                .ranges = f->ranges,
                                .position = s->parcel->position};
    if (f->table->local_shards.is_summed)
        o.local_shards = &f->table->local_shards;
    s->is_at_fault = true;
    TRY(sstable_files_open(f->path, o, &s->files, fail));
    bool is_checked = o.position > 0 && s->files.reader.chunks.has_checksums;
    for (bool done = is_checked; !done && !s->run->stop;)
        TRY(sstable_verify(&s->files.reader, &done, fail));
    s->is_at_fault = false;
    return OK;
}

static err_t send_file(struct sender *s, struct fail *fail)
{
    s->sent = s->answered = s->rows = 0;
    TRY(open_file(s, fail));
    while (!sstable_is_done(&s->files.reader) || s->answered < s->sent) {
        wait_for_rate(s);
        if (s->run->stop)
            return ERR_CANCELLED;
        bool may_send =
            !sstable_is_done(&s->files.reader) && s->sent - s->answered < PIECES_UNDER_WAY;
        TRY(may_send ? send_piece(s, fail) : take_answer(s, fail));
    }
    if (s->files.reader.skipped)
        run_say(
            s->run, stderr,
            "%s: skipped %llu partitions of token ranges that its node was no longer a replica of",
            s->parcel->file->path, (unsigned long long)s->files.reader.skipped);
    return OK;
}

static void name_failure(struct sender *s, const struct fail *fail)
{
    run_say(s->run, stderr, "%s: %.*s%s", s->parcel->file->path, BYTES_FMT(fail->message),
            s->sent > 1 || s->parcel->position ? "; a part of its rows may be at TO" : "");
    pthread_mutex_lock(&s->run->lock);
    s->parcel->has_failed = true;
    pthread_mutex_unlock(&s->run->lock);
}

/* After a failure of TO that may pass, the file goes on where it was. */
static void deliver(struct sender *s)
{
    s->has_warned = false;
    for (bool again = true; again;) {
        struct arena a;
        arena_init(&a, 0);
        struct fail fail = {.arena = &a};
        err_t err = send_file(s, &fail);
        sstable_files_close(&s->files);
        if (err != OK)
            disconnect(s);
        if (err != OK && s->is_at_fault)
            name_failure(s, &fail);
        again = err != OK && !s->is_at_fault &&
                run_try_again(
                    s->run, &s->tries, err,
                    arena_printf(&a, "%s: %.*s", s->parcel->file->path, BYTES_FMT(fail.message)));
        arena_free(&a);
    }
}

static bool take_parcel(struct sender *s)
{
    struct sending *all = s->all;
    pthread_mutex_lock(&s->run->lock);
    while (all->taken < all->count && all->parcels[all->taken].position == POSITION_DONE)
        all->taken++;
    s->turn += (uint32_t)all->taken;
    s->parcel = all->taken < all->count && !s->run->stop ? &all->parcels[all->taken++] : NULL;
    pthread_mutex_unlock(&s->run->lock);
    return s->parcel != NULL;
}

void *sender_work(void *sending)
{
    struct sending *all = sending;
    struct sender s = {
        .all = all, .run = all->run, .to = all->run->servers[TO], .net = net_new(NULL)};
    while (take_parcel(&s))
        deliver(&s);
    net_free(s.net);
    buf_free(&s.piece);
    run_leave(s.run);
    return NULL;
}
