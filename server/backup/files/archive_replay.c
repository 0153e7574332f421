/* Reads a chunk of an archived commit log, and picks the writes that a restore is to replay. */
#include "server/backup/files/archive_entries.h"

#include "cql/base/map.h"
#include "cql/base/order.h"
#include "cql/data/attached.h"
#include "cql/data/read.h"
#include "server/shard/admin_call.h"

#include <stdio.h>
#include <stdlib.h>

enum { PIECE_BYTES = 1024 * 1024 };

struct target {
    const struct replay_target *asked;
    struct uuid id;
    struct buf piece;
};

struct picking {
    struct backup_io *io;
    struct map targets; /* by id */
    struct buf pieces;  /* of struct replay_piece */
    int64_t from_ms;    /* no write of the chunk has arrived earlier */
    struct buf body;
};

static void add_targets(struct picking *p, const struct step_replay *replay)
{
    for (size_t i = 0; i < replay->targets_count; i++) {
        struct target *t = arena_new(&p->io->arena, struct target);
        t->asked = &replay->targets[i];
        ensure(uuid_parse(bytes_str(t->asked->source_id), t->id.b));
        map_put(&p->targets, bytes_of(t->id.b, sizeof t->id.b), t);
    }
}

struct timestamps {
    int64_t oldest, newest;
};

static void include(struct timestamps *all, int64_t timestamp)
{
    raise_to(&all->newest, timestamp);
    if (timestamp != TIMESTAMP_NONE && timestamp < all->oldest)
        all->oldest = timestamp;
}

/* The mutation is valid. */
static struct timestamps timestamps_of(const struct mutation *m)
{
    struct timestamps all = {INT64_MAX, TIMESTAMP_NONE};
    struct cur ops = cur_of(m->ops);
    for (struct op op; op_next(&ops, &op) == OK && op.kind != OP_END;) {
        struct row row;
        struct cell cell;
        if (op.kind != OP_ROW && op.kind != OP_STATIC_ROW) {
            include(&all, op.deletion.timestamp);
        } else if (row_decode(op.body, &row) == OK) {
            include(&all, row.marker.timestamp);
            include(&all, row.deletion.timestamp);
            for (struct cell_iter it = row_cells(&row); cell_next(&it, &cell);)
                include(&all, attached_time_of(&cell));
        }
    }
    return all;
}

/* The partitions of a batch have one timestamp. Those of a transaction may not, but they have one
 * time of creation (server/paxos/combined.h). Both are the same on all replicas. */
static int64_t time_of(const struct mutation *m, const struct target *t)
{
    int64_t newest = t->asked->is_transactional ? TIMESTAMP_NONE : timestamps_of(m).newest;
    double apart_us = (double)newest - (double)m->created.us;
    return apart_us >= -1000.0 * ARCHIVE_NEAR_MS && apart_us <= 1000.0 * ARCHIVE_NEAR_MS
               ? newest
               : m->created.us;
}

enum replay_verdict { REPLAY_ALL, REPLAY_ALL_IN_DOUBT, REPLAY_DELETIONS };

/* Restored rows are older than their mutation. If the base has not seen them, nothing tells whether
 * a tombstone hid them. */
static enum replay_verdict judge(const struct picking *p, const struct replay_limits *limits,
                                 const struct mutation *m, enum mutation_note note)
{
    if (p->from_ms >= limits->base_end_ms)
        return REPLAY_ALL;
    const struct token_limit *own =
        limits->tokens_count
            ? bsearch(&m->token.value, limits->tokens, limits->tokens_count, sizeof *own, order_i64)
            : NULL;
    int64_t limit_ms = own ? own->before_ms : limits->before_ms, created_ms = m->created.us / 1000;
    bool has_old_rows = timestamps_of(m).oldest / 1000 < limit_ms;
    if (created_ms < limit_ms || (has_old_rows && created_ms < limits->seen_ms))
        return REPLAY_DELETIONS;
    return has_old_rows && note == MUTATION_RESTORED && created_ms < limits->base_end_ms
               ? REPLAY_ALL_IN_DOUBT
               : REPLAY_ALL;
}

/* Appends what of a row is deleted, or has expired by at_s. */
static err_t put_dead_part(struct picking *p, const struct op *op, int64_t at_s, struct buf *out)
{
    struct row row;
    struct row_builder b;
    struct cell cell;
    TRY(row_decode(op->body, &row));
    bool has_expired = row.marker.ttl && row.marker.local_deletion_s <= at_s,
         has_any = has_expired || !deletion_is_none(row.deletion);
    p->body.n = 0;
    row_begin(&b, &p->body, row.base_timestamp, has_expired ? row.marker : LIVENESS_NONE,
              row.deletion);
    for (struct cell_iter it = row_cells(&row); cell_next(&it, &cell);) {
        if (cell_is_live(&cell, at_s))
            continue;
        row_put_cell(&b, &cell);
        has_any = true;
    }
    if (has_any && op->kind == OP_ROW)
        op_put_row(out, op->ck, buf_bytes(&p->body));
    else if (has_any)
        op_put_static_row(out, buf_bytes(&p->body));
    return OK;
}

/* They are needed against older rows in the base, and in the copies that repair has written. */
static err_t put_deletions(struct picking *p, const struct mutation *m, struct target *t)
{
    struct cur ops = cur_of(m->ops);
    for (struct op op; op_next(&ops, &op) == OK && op.kind != OP_END;) {
        if (op.kind == OP_PARTITION_DELETION)
            op_put_partition_deletion(&t->piece, op.deletion);
        else if (op.kind == OP_RANGE_TOMBSTONE)
            op_put_range_tombstone(&t->piece, op.lower, op.upper, op.deletion);
        else
            TRY(put_dead_part(p, &op, t->asked->limits.base_end_ms / 1000, &t->piece));
    }
    return OK;
}

static err_t put_mutation(struct picking *p, const struct mutation *m, enum mutation_note note,
                          struct target *t)
{
    enum replay_verdict verdict = judge(p, &t->asked->limits, m, note);
    p->io->get.log.may_uncover |= verdict == REPLAY_ALL_IN_DOUBT;
    size_t start = t->piece.n;
    result_begin_partition(&t->piece, m->pk);
    size_t ops_start = t->piece.n;
    if (verdict == REPLAY_DELETIONS)
        TRY(put_deletions(p, m, t));
    else
        buf_put_bytes(&t->piece, m->ops);
    if (t->piece.n == ops_start)
        t->piece.n = start;
    else
        op_put_end(&t->piece);
    return OK;
}

static void end_piece(struct picking *p, struct target *t)
{
    struct replay_piece piece = {t->asked, p->io->bytes.n, t->piece.n};
    if (t->piece.n)
        buf_put(&p->pieces, &piece, sizeof piece);
    buf_put_bytes(&p->io->bytes, buf_bytes(&t->piece));
    buf_free(&t->piece);
}

static err_t pick(struct picking *p, struct bytes mutations)
{
    for (struct cur c = cur_of(mutations); !cur_at_end(&c);) {
        struct bytes bytes = cur_lstr(&c);
        struct mutation m;
        TRY(cur_ok(&c) ? mutation_validate(bytes) : ERR_CORRUPT);
        TRY(mutation_decode(bytes, &m));
        struct target *t = map_get(&p->targets, bytes_of(m.table_id.b, sizeof m.table_id.b));
        if (t == NULL || m.incarnation != t->asked->incarnation ||
            time_of(&m, t) / 1000 > p->io->get.log.work->at_ms)
            continue;
        TRY(put_mutation(p, &m, mutation_note_of(bytes), t));
        if (t->piece.n >= PIECE_BYTES)
            end_piece(p, t);
    }
    return OK;
}

static err_t read_chunk(struct repository *r, const char *key, struct buf *out)
{
    const char *checksum = archive_checksum(r);
    return strcmp(key + strlen(key) - strlen(checksum), checksum) == 0
               ? unseal(&r->key, &r->stored, out)
               : ERR_CORRUPT;
}

err_t archive_get_log(struct repository *r)
{
    struct backup_io *io = r->io;
    const struct step_replay *replay = &io->get.log.work->replay;
    const char *key = archive_key(r, replay->cluster_id, "logs", io->get.name);
    struct archive_entry chunk = {0};
    snprintf(chunk.name, sizeof chunk.name, "%s", strrchr(key, '/') + 1);
    struct picking p = {.io = io, .from_ms = CHUNK_FROM(&chunk), .pieces = buf_in(&io->arena)};
    struct buf mutations = {0};
    struct map_slot *slot;
    TRY(r->objects->calls->get(r->objects, key, &r->stored));
    add_targets(&p, replay);
    io->bytes.n = 0;
    err_t err = read_chunk(r, key, &mutations);
    if (err == OK)
        err = pick(&p, buf_bytes(&mutations));
    for (size_t i = 0; (slot = map_next(&p.targets, &i));)
        end_piece(&p, slot->value);
    io->get.log.pieces = (void *)p.pieces.p;
    io->get.log.pieces_count = p.pieces.n / sizeof(struct replay_piece);
    map_free(&p.targets);
    buf_free(&p.body);
    buf_free(&mutations);
    return err == OK ? OK
                     : fail_set(r->fail, ERR_CORRUPT,
                                "%s/%s is damaged: if you delete it, a restore uses the logs of "
                                "the other replicas",
                                r->objects->location, key);
}
