/* Reads a chunk of an archived commit log, and picks the writes that a restore is to replay. */
#include "server/backup/files/backups_priv.h"

#include "cql/base/map.h"
#include "cql/data/attached.h"
#include "cql/data/read.h"
#include "server/shard/admin_call.h"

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

/* The mutation is valid. */
static int64_t newest_timestamp(const struct mutation *m)
{
    int64_t newest = TIMESTAMP_NONE;
    struct cur ops = cur_of(m->ops);
    for (struct op op; op_next(&ops, &op) == OK && op.kind != OP_END;) {
        struct row row;
        struct cell cell;
        if (op.kind != OP_ROW && op.kind != OP_STATIC_ROW) {
            raise_to(&newest, op.deletion.timestamp);
        } else if (row_decode(op.body, &row) == OK) {
            raise_to(&newest, row.marker.timestamp);
            raise_to(&newest, row.deletion.timestamp);
            for (struct cell_iter it = row_cells(&row); cell_next(&it, &cell);)
                raise_to(&newest, attached_time_of(&cell));
        }
    }
    return newest;
}

/* The partitions of a batch have one timestamp. Those of a transaction may not, but they have one
 * time of creation (server/paxos/combined.h). Both are the same on all replicas. */
static int64_t time_of(const struct mutation *m, const struct target *t)
{
    int64_t newest = t->asked->is_transactional ? TIMESTAMP_NONE : newest_timestamp(m);
    double apart_us = (double)newest - (double)m->created.us;
    return apart_us >= -1000.0 * ARCHIVE_NEAR_MS && apart_us <= 1000.0 * ARCHIVE_NEAR_MS
               ? newest
               : m->created.us;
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
        result_begin_partition(&t->piece, m.pk);
        buf_put_bytes(&t->piece, m.ops);
        op_put_end(&t->piece);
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
    struct picking p = {.io = io, .pieces = buf_in(&io->arena)};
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
    buf_free(&mutations);
    return err == OK ? OK
                     : fail_set(r->fail, ERR_CORRUPT,
                                "%s/%s is damaged: if you delete it, a restore uses the logs of "
                                "the other replicas",
                                r->objects->location, key);
}
