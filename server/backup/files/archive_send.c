/* Writes the archive of a continuous backup: chunks of the commit log, and the states of the
 * cluster. See server/backup/FORMAT.md. */
#include "server/backup/files/backups_priv.h"

#include "cql/base/map.h"
#include "cql/data/attached.h"
#include "storage/log/disk.h"

#include <stdlib.h>
#include <xxhash.h>

enum { CHUNK_BYTES = 8 * 1024 * 1024 };

const char *archive_key(struct repository *r, const char *cluster_id, const char *folder,
                        const char *name)
{
    return (const char *)arena_printf(r->fail->arena, ARCHIVE_FOLDER "/%s/%s%s%s", cluster_id,
                                      folder, name ? "/" : "", name ? name : "")
        .p;
}

const char *archive_checksum(struct repository *r)
{
    unsigned long long sum = XXH3_64bits(r->stored.p, r->stored.n);
    return (const char *)arena_printf(r->fail->arena, "%016llx", sum).p;
}

/* A directory that is not shared, or not mounted, must not collect an archive of its own. */
static err_t check_setting(struct repository *r)
{
    const char *key = archive_key(r, r->io->send.cluster_id, "settings", r->io->run);
    err_t err = r->objects->calls->get(r->objects, key, NULL);
    return err == ERR_NOT_FOUND
               ? fail_set(r->fail, err,
                          "%s/%s is missing: this node does not see the location of the others",
                          r->objects->location, key)
               : err;
}

err_t archive_send_state(struct repository *r)
{
    const struct io_state *s = &r->io->send.state;
    struct arena *a = r->fail->arena;
    const char *epoch = (const char *)arena_printf(a, "%016llx", (unsigned long long)s->epoch).p;
    const char *key = archive_key(r, r->io->send.cluster_id, "states", epoch);
    struct buf replicas = buf_in(a);
    char digest[PIECE_NAME_BYTES + 1];
    TRY(check_setting(r));
    err_t err = document_read(r, key, cluster_state_members, a, &(struct cluster_state){0});
    if (err == ERR_NOT_FOUND || err == ERR_CORRUPT)
        err = document_write(r, key, cluster_state_members, s->value, false);
    TRY(err);
    codec_write(cluster_replicas_members, s->value, &replicas);
    seal_name(&r->key, buf_bytes(&replicas), digest);
    struct bytes name =
        arena_printf(a, "%s-%011llx-%.16s", epoch, (unsigned long long)s->since_ms, digest);
    return r->objects->calls->put(
        r->objects, archive_key(r, r->io->send.cluster_id, "times", (const char *)name.p),
        bytes_str(""), false);
}

struct chunk {
    struct map left_out; /* by table id */
    struct buf *mutations, bare;
    int64_t oldest_us;
};

/* The rows of change logs, which are attached to a mutation, are no part of a backup. */
static void take_mutation(void *ctx, struct bytes mutation)
{
    struct chunk *c = ctx;
    struct mutation m;
    if (mutation_decode(mutation, &m) != OK ||
        map_get(&c->left_out, bytes_of(m.table_id.b, sizeof m.table_id.b)))
        return;
    if (attached_any(mutation)) {
        c->bare.n = 0;
        attached_put(&c->bare, mutation, bytes_str(""));
        mutation = buf_bytes(&c->bare);
    }
    buf_lstr(c->mutations, mutation);
    c->oldest_us = m.created.us < c->oldest_us ? m.created.us : c->oldest_us;
}

static bool is_at_end(const struct commitlog_reading *log)
{
    return log->at.segment == log->end.segment && log->at.offset == log->end.offset;
}

static err_t read_chunk(struct repository *r, struct commitlog_reading *log, struct chunk *c)
{
    struct io_log *x = &r->io->send.log;
    struct backup_io *out = &x->chunks[x->chunks_count];
    c->mutations = &out->bytes;
    c->oldest_us = INT64_MAX;
    out->bytes.n = 0;
    buf_reserve(&out->bytes, CHUNK_BYTES + CHUNK_BYTES / 8); /* untouched pages cost nothing */
    TRY(commitlog_read(log, r->fail));
    int64_t oldest_ms = out->bytes.n == 0 ? 0 : c->oldest_us < 1000 ? 1 : c->oldest_us / 1000;
    if (oldest_ms > x->round.to_ms) /* a wrong clock must not make the name longer */
        oldest_ms = x->round.to_ms;
    out->send = (struct io_send){
        .cluster_id = r->io->send.cluster_id,
        .chunk = {.span = {x->round.from_ms, is_at_end(log) ? x->round.to_ms : x->round.from_ms},
                  .part = x->part + x->chunks_count++,
                  .oldest_ms = oldest_ms,
                  .end = log->at}};
    return OK;
}

/* An error behind the first chunk is left to the next task. */
err_t archive_read_log(struct repository *r)
{
    struct backup_io *io = r->io;
    struct io_log *x = &io->send.log;
    struct commitlog_reading log = x->reading;
    struct chunk c = {0};
    struct disk real;
    err_t err;
    /* An object store cannot be unmounted, so one slow request in each round is enough. */
    if (x->part == 0 || !location_scheme(io->place.location)->is_shared)
        TRY(check_setting(r));
    disk_real_init(&real);
    for (size_t at = 0; at < io->bytes.n; at += sizeof(struct uuid))
        map_put(&c.left_out, bytes_of(io->bytes.p + at, sizeof(struct uuid)), io);
    log.disk = log.disk ? log.disk : &real;
    log.bytes_max = CHUNK_BYTES;
    log.take = take_mutation;
    log.ctx = &c;
    do
        err = read_chunk(r, &log, &c);
    while (err == OK && !is_at_end(&log) && x->chunks_count < x->chunks_max);
    map_free(&c.left_out);
    buf_free(&c.bare);
    err = x->chunks_count ? OK : err;
    x->is_lost = err == ERR_NOT_FOUND || err == ERR_CORRUPT;
    return err;
}

err_t archive_send_chunk(struct repository *r)
{
    const struct io_chunk *c = &r->io->send.chunk;
    TRY(seal(&r->key, buf_bytes(&r->io->bytes), SEAL_SAVES_THIRD, &r->stored, r->fail));
    struct bytes name =
        arena_printf(r->fail->arena, "%s/%011llx-%011llx-%08x-%011llx-%s", r->io->host,
                     (unsigned long long)c->span.from_ms, (unsigned long long)c->span.to_ms,
                     c->part, (unsigned long long)c->oldest_ms, archive_checksum(r));
    return r->objects->calls->put(
        r->objects, archive_key(r, r->io->send.cluster_id, "logs", (const char *)name.p),
        buf_bytes(&r->stored), false);
}
