/* Reads a chunk of an archived commit log, and picks the writes that a restore is to replay. */
#include "server/backup/files/backups_priv.h"

#include "cql/base/map.h"
#include "cql/data/attached.h"
#include "cql/data/read.h"
#include "server/shard/admin_call.h"

enum { PIECE_BYTES = 1024 * 1024 };

struct target {
    struct uuid id;
    bool is_wanted, is_transactional;
    uint64_t incarnation;
    struct buf piece;
};

struct picking {
    struct backup_io *io;
    struct map targets; /* by id */
};

static struct target *target_of(struct picking *p, const struct uuid *id)
{
    struct target *t = map_get(&p->targets, bytes_of(id->b, sizeof id->b));
    if (t)
        return t;
    json_t *text = json_of_uuid(id), *asked = json_object_get(p->io->json, json_string_value(text));
    json_decref(text);
    t = arena_new(&p->io->arena, struct target);
    *t = (struct target){.id = *id,
                         .is_wanted = asked != NULL,
                         .is_transactional =
                             json_is_true(json_object_get(asked, "is_transactional")),
                         .incarnation = (uint64_t)number_at(asked, "incarnation")};
    map_put(&p->targets, bytes_of(t->id.b, sizeof t->id.b), t);
    return t;
}

static void raise_to(int64_t *newest, int64_t timestamp)
{
    *newest = timestamp > *newest ? timestamp : *newest;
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
    int64_t newest = t->is_transactional ? TIMESTAMP_NONE : newest_timestamp(m);
    double apart_us = (double)newest - (double)m->created.us;
    return apart_us >= -1000.0 * ARCHIVE_NEAR_MS && apart_us <= 1000.0 * ARCHIVE_NEAR_MS
               ? newest
               : m->created.us;
}

static void end_piece(struct backup_io *io, struct target *t)
{
    if (t->piece.n)
        json_array_append_new(io->result, json_pack("{s:o,s:I}", "id", json_of_uuid(&t->id),
                                                    "bytes", (json_int_t)t->piece.n));
    buf_put_bytes(&io->bytes, buf_bytes(&t->piece));
    buf_free(&t->piece);
}

static err_t pick(struct picking *p, struct bytes mutations)
{
    for (struct cur c = cur_of(mutations); !cur_at_end(&c);) {
        struct bytes bytes = cur_lstr(&c);
        struct mutation m;
        TRY(cur_ok(&c) ? mutation_validate(bytes) : ERR_CORRUPT);
        TRY(mutation_decode(bytes, &m));
        struct target *t = target_of(p, &m.table_id);
        if (!t->is_wanted || m.incarnation != t->incarnation ||
            time_of(&m, t) / 1000 > p->io->archive.at_ms)
            continue;
        result_begin_partition(&t->piece, m.pk);
        buf_put_bytes(&t->piece, m.ops);
        op_put_end(&t->piece);
        if (t->piece.n >= PIECE_BYTES)
            end_piece(p->io, t);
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
    const char *key = archive_key(r, "logs", io->archive.chunk);
    struct picking p = {.io = io};
    struct buf mutations = {0};
    struct map_slot *slot;
    TRY(r->objects->calls->get(r->objects, key, &r->stored));
    io->result = json_array();
    io->bytes.n = 0;
    err_t err = read_chunk(r, key, &mutations);
    if (err == OK)
        err = pick(&p, buf_bytes(&mutations));
    for (size_t i = 0; (slot = map_next(&p.targets, &i));)
        end_piece(io, slot->value);
    map_free(&p.targets);
    buf_free(&mutations);
    return err == OK ? OK
                     : fail_set(r->fail, ERR_CORRUPT,
                                "%s/%s is damaged: if you delete it, a restore uses the logs of "
                                "the other replicas",
                                r->objects->location, key);
}
