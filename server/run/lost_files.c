/* See lost_files.h. */
#include "server/run/lost_files.h"

#include "server/node/boot.h"
#include "server/os/log.h"
#include "server/os/whole_file.h"
#include "server/parts/counters.h"
#include "server/repairer/rebuild.h"
#include "storage/kv/kv.h"
#include "storage/runs/runs.h"

#include <errno.h>
#include <sys/stat.h>

/* A shard that has lost an unknown number of records skips so many sequence numbers. Should the
 * lost log turn up again, it is then seen to be older than the shard's file. */
#define SEQ_SKIP (UINT64_C(1) << 32)

/* --- Directories and shards' files ------------------------------------------------------------ */

static err_t refuse_missing(const struct directory *d, const char *name, struct fail *fail)
{
    return fail_set(fail, ERR_CORRUPT,
                    "%s/%s is missing or empty, although this node has used it. If it is a "
                    "separate volume, mount it. If it is lost, start once with recover_lost_files: "
                    "true to rebuild it from the other replicas",
                    d->path, name);
}

static err_t check_shard(const struct directory *d, uint32_t shard, struct now now,
                         struct fail *fail)
{
    struct arena *a = fail->arena;
    if (!directory_lacks_file(d, arena_cstr(a, arena_printf(a, "shards/%03u/data.mdb", shard)), a))
        return OK;
    const char *path = arena_cstr(a, arena_printf(a, "%s/shards/%03u", d->path, shard));
    if (mkdir(path, 0700) != 0 && errno != EEXIST)
        return fail_set(fail, ERR_IO, "cannot create directory %s: %s", path, strerror(errno));
    TRY(kv_set_aside(path, wall_s(now.wall), fail));
    log_error("start",
              "shard %u: %s/data.mdb is missing or empty. The shard accepts writes, but fails "
              "reads until it has been rebuilt from the other replicas",
              shard, path);
    return whole_file_sync_directory(arena_cstr(a, arena_printf(a, "%s/shards", d->path)), fail);
}

err_t lost_files_check(const struct directory *d, bool recover, struct now now, struct fail *fail)
{
    if (d->fresh)
        return OK;
    struct directory_content c = directory_content(d, fail->arena);
    /* Older programs do not note the end of the first start. They raise the version after it. */
    bool had_node = d->is_complete || (!d->has_checksum && d->version > DIRECTORY_VERSION_FIRST),
         had_shards = had_node || c.has_segments;
    bool lacks_log = !c.has_log_directory || (d->is_complete && !c.has_log),
         lacks_shards = had_shards && !c.has_shards;
    if (had_node && !c.has_node)
        return fail_set(fail, ERR_CORRUPT,
                        "%s/node is missing or empty: it holds this node's identity (host id, "
                        "tokens, metadata log). If it is a separate volume, mount it. If it is "
                        "lost, empty %s and start with replace_address_first_boot set to this "
                        "node's address to rebuild it from the other replicas",
                        d->path, d->path);
    if ((lacks_log || lacks_shards) && !recover)
        return refuse_missing(d, lacks_shards ? "shards" : "commitlog", fail);
    if (!c.has_shards) {
        const char *path = arena_cstr(fail->arena, arena_printf(fail->arena, "%s/shards", d->path));
        if (mkdir(path, 0750) != 0 && errno != EEXIST)
            return fail_set(fail, ERR_IO, "cannot create directory %s: %s", path, strerror(errno));
        TRY(whole_file_sync_directory(d->path, fail));
    }
    for (uint32_t i = 0; had_shards && i < d->shards; i++)
        TRY(check_shard(d, i, now, fail));
    return OK;
}

/* --- The commit log --------------------------------------------------------------------------- */

static bool has_peers(const struct lost_log *x)
{
    return x->view->members_count > 1;
}

/* The store hides the rows that the lost writes may have deleted. A file that has gone back in time
 * has lost flushes, too. */
static err_t begin_rebuild(const struct lost_log *x, struct store *s, bool file_is_older)
{
    TRY(store_begin_rebuild(s, wall_s(x->now.wall)));
    return store_note_lost_writes(s, x->view->schema, file_is_older ? LOST_OF_RUN : LOST_OF_LOG,
                                  view_is_only_replica, x->view);
}

static err_t mark_shard(const struct lost_log *x, uint32_t shard, bool file_is_older,
                        struct fail *fail)
{
    struct store *s = x->stores[shard];
    err_t err = counters_forget(s);
    if (err == OK && has_peers(x))
        err = begin_rebuild(x, s, file_is_older);
    return err == OK ? OK
                     : fail_set(fail, err, "shard %u: its data loss cannot be recorded: %s", shard,
                                err_name(err));
}

err_t lost_log_check(struct lost_log *x, struct fail *fail)
{
    const struct directory *d = x->directory;
    struct directory_content c = directory_content(d, fail->arena);
    bool was_used = d->is_complete || !c.has_log_directory;
    for (uint32_t i = 0; i < d->shards; i++)
        was_used |= store_flushed_seq(x->stores[i]) > 0;
    x->is_missing = was_used && !c.has_log;
    if (!x->is_missing)
        return OK;
    if (!x->recover)
        return refuse_missing(d, "commitlog", fail);
    for (uint32_t i = 0; i < d->shards; i++)
        TRY(mark_shard(x, i, false, fail));
    TRY(directory_make_subdirs(d, fail));
    return whole_file_sync_directory(d->path, fail);
}

static bool lacks_writes(struct replay_loss loss)
{
    return loss.writes || loss.is_open;
}

/* Says how much is lost; empty if nothing is. */
static struct bytes describe(const struct replay_loss *losses, uint32_t shards, struct arena *a)
{
    unsigned long long writes = 0;
    uint32_t lacking = 0;
    bool is_open = false;
    for (uint32_t i = 0; i < shards; i++) {
        writes += losses[i].writes;
        is_open |= losses[i].is_open;
        lacking += lacks_writes(losses[i]);
    }
    if (lacking == 0)
        return bytes_str("");
    if (writes == 0)
        return arena_printf(a, "The newest unflushed writes of %u of %u shards may be lost",
                            lacking, shards);
    return arena_printf(a, "%s%llu %s lost, in %u of %u shards", is_open ? "At least " : "", writes,
                        writes == 1 ? "write is" : "writes are", lacking, shards);
}

static void tell(const struct lost_log *x, struct bytes cause, struct bytes loss)
{
    if (loss.n == 0)
        log_warn("commitlog", "%.*s. Nothing is lost: the data files have those writes",
                 BYTES_FMT(cause));
    else
        log_error("commitlog", "%.*s. %.*s. %s", BYTES_FMT(cause), BYTES_FMT(loss),
                  has_peers(x) ? "These shards accept writes, but fail reads until they have been "
                                 "rebuilt from the other replicas"
                               : "The node continues without them (recover_lost_files)");
}

/* The replayed writes are hidden with the rest: a lost record may have deleted them too. */
static err_t flush_and_hide(const struct lost_log *x, uint32_t shard, struct fail *fail)
{
    TRY(boot_flush(x->stores[shard], x->now, fail));
    err_t err = store_hide_after_lost_writes(x->stores[shard]);
    return err == OK ? OK
                     : fail_set(fail, err, "shard %u: its data loss cannot be recorded: %s", shard,
                                err_name(err));
}

/* Moves all that could be read into the shards' files, and begins the log anew. */
static err_t restart_log(const struct lost_log *x, struct commitlog *log,
                         const struct replay_loss *losses, struct fail *fail)
{
    uint32_t shards = x->directory->shards;
    uint64_t *flushed = arena_array(fail->arena, uint64_t, shards);
    for (uint32_t i = 0; i < shards; i++)
        if (lacks_writes(losses[i]))
            TRY(mark_shard(x, i, losses[i].file_is_older, fail));
    for (uint32_t i = 0; i < shards; i++) {
        if (losses[i].is_open)
            store_skip_to(x->stores[i], store_synced_seq(x->stores[i]) + SEQ_SKIP);
        TRY(flush_and_hide(x, i, fail));
        flushed[i] = store_flushed_seq(x->stores[i]);
    }
    return commitlog_restart(log, flushed, fail);
}

/* Only a rebuilding shard may begin in the middle of the log, so a new file gets its place in the
 * log before that ends. On a full disk the shard goes on trying. */
static err_t flush_new_files(const struct lost_log *x, struct fail *fail)
{
    for (uint32_t i = 0; i < x->directory->shards; i++) {
        struct store *s = x->stores[i];
        if (store_must_hide(s)) /* the last start was cut short */
            TRY(flush_and_hide(x, i, fail));
        if (!store_is_rebuilding(s) || store_flushed_seq(s) > 0)
            continue;
        struct fail why = {.arena = fail->arena};
        err_t err = boot_flush(s, x->now, &why);
        if (err != OK && err != ERR_DISK_FULL)
            return fail_set(fail, err, "%.*s", BYTES_FMT(why.message));
    }
    return OK;
}

err_t lost_log_settle(const struct lost_log *x, struct commitlog *log,
                      const struct replay_loss *losses, struct fail *fail)
{
    struct arena *a = fail->arena;
    uint32_t shards = x->directory->shards;
    struct bytes cause = fail->message;
    if (x->is_missing) {
        struct replay_loss *all = arena_array(a, struct replay_loss, shards);
        for (uint32_t i = 0; i < shards; i++)
            all[i] = (struct replay_loss){.is_open = true};
        losses = all;
        cause = arena_printf(a, "%s/commitlog is missing or empty", x->directory->path);
    }
    if (losses == NULL)
        return flush_new_files(x, fail);
    *fail = (struct fail){.arena = a};
    struct bytes loss = describe(losses, shards, a);
    if (loss.n && !has_peers(x) && !x->recover)
        return fail_set(fail, ERR_CORRUPT,
                        "%.*s. %.*s, and there is no other node to rebuild from. Start once with "
                        "recover_lost_files: true to continue without them",
                        BYTES_FMT(cause), BYTES_FMT(loss));
    tell(x, cause, loss);
    return restart_log(x, log, losses, fail);
}
