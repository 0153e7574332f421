/* See copy_job.h. kv_copy.c, kv_clone.c, saved_level.c or dump.c does the copying, and
 * saved_runs.c adds the runs. */
#include "storage/jobs/copy_job.h"

#include "storage/jobs/saved_level.h"
#include "storage/jobs/saved_runs.h"
#include "storage/jobs/scrub.h"
#include "storage/kv/kv_clone.h"
#include "storage/store_priv.h"

#include <stdlib.h>

/* A clone is as long as the shard's file, and tools that do not know holes read all of it. So a
 * table is cloned only if the file is at most this many times its size. */
enum { CLONE_TIMES_MAX = 4 };
/* For the lock file and the pages that belong to no table. */
enum { FILE_OVERHEAD_BYTES = 64 << 10 };

struct copy_job {
    struct store *store;
    struct room *room;
    struct reserve *lender; /* NULL unless the copy is written to borrowed space */
    /* One of these four is set, until a copy is settled. A link that fails gives way to a copy. */
    struct saved_level *link;
    struct kv_copy *copy;
    struct kv_clone *clone;
    struct dump_item *dumps;
    size_t dumps_count, dumped_count;
    struct kv_txn *reader; /* which dumps and fingerprints are read with */
    bool swaps, is_shared, done;
    struct level_table only; /* the one table that is copied or cloned */
    struct table_copy to;
    /* True once the commit is fixed, and `runs` are those that it lists. */
    bool is_settled;
    struct saved_runs *runs;
    /* True while the reader holds that commit for its fingerprint. */
    bool needs_fingerprint;
    struct buf fingerprint;
    /* True once the level's files are complete. */
    bool has_level;
    size_t copied; /* atomic: bytes so far */
    struct copy_result result;
};

static struct copy_job *job_new(struct store *s, struct fail *fail)
{
    if (s->is_copied) {
        (void)fail_set(fail, ERR_BUSY, "shard %u is being copied", s->options.shard);
        return NULL;
    }
    kv_close(s->shed);
    s->shed = NULL;
    struct copy_job *j = xcalloc(1, sizeof *j);
    *j = (struct copy_job){
        .store = s, .room = s->options.room, .result.bytes_before = kv_bytes(s->env)};
    s->is_copied = true;
    return j;
}

static void job_free(struct copy_job *j)
{
    j->store->is_copied = false;
    reserve_take_back(j->lender);
    kv_reader_free(j->reader);
    buf_free(&j->fingerprint);
    free(j);
}

/* Returns the disk space that a compaction needs, with a margin. */
static uint64_t compacted_bytes(const struct store *s)
{
    uint64_t used_bytes = store_room(s).used_bytes;
    return used_bytes + used_bytes / 4 + FILE_OVERHEAD_BYTES;
}

static bool fits_on_disk(const struct store *s)
{
    return s->options.room == NULL || room_spare_bytes(s->options.room) > compacted_bytes(s);
}

bool store_has_room_to_compact(const struct store *s)
{
    return fits_on_disk(s) || reserve_is_enough(s->options.reserve, compacted_bytes(s));
}

struct copy_job *store_compact_begin(struct store *s, struct fail *fail)
{
    struct copy_job *j = job_new(s, fail);
    if (j == NULL)
        return NULL;
    j->swaps = true;
    if (!fits_on_disk(s) && reserve_is_enough(s->options.reserve, compacted_bytes(s))) {
        j->lender = s->options.reserve;
        /* Twice its size, because the copy follows the flushes that go on meanwhile. */
        reserve_lend_bytes(j->lender, RESERVE_FOR_COMPACTION, 2 * compacted_bytes(s));
    }
    if (kv_copy_begin(s->env, NULL, &j->copy, fail) == OK)
        return j;
    job_free(j);
    return NULL;
}

static err_t fail_copy(const struct store *s, err_t err, struct fail *fail)
{
    return fail_set(fail, err, "copying shard %u: %s: %s", s->options.shard, err_name(err),
                    err_text(err));
}

/* Returns a job whose reader sees the level between two flushes, or NULL. */
static struct copy_job *job_with_reader(struct store *s, struct fail *fail)
{
    ensure(!store_is_busy(s));
    struct copy_job *j = job_new(s, fail);
    if (j == NULL)
        return NULL;
    err_t err = kv_reader_new(s->env, &j->reader);
    if (err == OK && (err = kv_reader_renew(j->reader)) == OK)
        return j;
    (void)fail_copy(s, err, fail);
    job_free(j);
    return NULL;
}

bool store_can_copy(const struct store *s, const struct table *t)
{
    return catalogue_record(&s->tables, t) != NULL;
}

/* Fixes the last commit as that of the job. */
static err_t settle(struct copy_job *j)
{
    j->is_settled = true;
    j->needs_fingerprint = j->clone == NULL && j->store->options.clones_tables;
    if (j->needs_fingerprint)
        TRY(kv_reader_renew(j->reader));
    return saved_runs_begin(j->store, j->only.kv_slot, j->to.directory, j->clone == NULL, &j->runs);
}

static err_t begin_copy_of_table(struct copy_job *j, struct fail *fail)
{
    TRY(kv_copy_begin(j->store->env, j->to.directory, &j->copy, fail));
    kv_copy_only(j->copy, j->only.kv_slot, scrub_rows_are_sound);
    return OK;
}

static bool is_cleared(struct store *s)
{
    struct arena a;
    arena_init(&a, 0);
    err_t err = store_state_get(s, bytes_str(STORE_KEY_CLEARED), &a, &(struct bytes){0});
    arena_free(&a);
    return err == OK;
}

static err_t begin_table(struct copy_job *j, struct fail *fail)
{
    const struct store *s = j->store;
    if (s->options.clones_tables && j->result.bytes_before >= kv_bytes(s->env) / CLONE_TIMES_MAX &&
        is_cleared(j->store))
        j->clone = kv_clone_begin(s->env, j->to.directory);
    if (j->clone == NULL && !(s->options.clones_tables && j->to.earlier))
        return begin_copy_of_table(j, fail);
    if (j->clone == NULL) {
        j->link = xmalloc(sizeof *j->link);
        *j->link = (struct saved_level){.earlier = j->to.earlier,
                                        .directory = j->to.directory,
                                        .map_bytes = kv_map_bytes(s->env)};
    }
    err_t err = settle(j);
    return err == OK ? OK : fail_copy(s, err, fail);
}

struct copy_job *store_table_copy_begin(struct store *s, const struct table *t,
                                        struct table_copy to, struct fail *fail)
{
    const struct level_table *stored = catalogue_record(&s->tables, t);
    if (!stored) {
        (void)fail_set(fail, ERR_NOT_FOUND, "shard %u stores no data of the table",
                       s->options.shard);
        return NULL;
    }
    struct copy_job *j = job_with_reader(s, fail);
    if (j == NULL)
        return NULL;
    j->only = *stored;
    j->result.bytes_before = kv_slot_bytes(j->reader, stored->kv_slot);
    kv_reader_reset(j->reader);
    j->to = to;
    if (begin_table(j, fail) == OK)
        return j;
    ensure(store_copy_end(s, j, false, NULL, fail) == OK);
    return NULL;
}

struct copy_job *store_dump_begin(struct store *s, struct dump_item *items, size_t count,
                                  struct fail *fail)
{
    struct copy_job *j = job_with_reader(s, fail);
    if (j) {
        j->dumps = items;
        j->dumps_count = count;
        j->result.bytes_before = 0;
    }
    return j;
}

void copy_job_progress(const struct copy_job *j, size_t *bytes, size_t *total)
{
    *bytes = __atomic_load_n(&j->copied, __ATOMIC_RELAXED);
    *total = *bytes > j->result.bytes_before ? *bytes : j->result.bytes_before;
}

/* --- Steps ------------------------------------------------------------------------------------ */

/* Writes what a store looks for when it is opened. The table may have whatever its store writes. */
static err_t finish_table(struct copy_job *j, struct kv_env *e)
{
    struct kv_txn *txn;
    TRY(kv_write_begin(e, &txn));
    struct level_table record = j->only;
    record.tree_leaves = 0; /* the hash trees stay behind */
    err_t err = j->clone ? kv_slot_empty(txn, LEVEL_META_SLOT) : OK;
    if (err == OK)
        err = store_format_raise(j->store, txn,
                                 __atomic_load_n(&j->store->file_version_max, __ATOMIC_RELAXED));
    if (err == OK)
        err = level_table_put(txn, &record);
    return kv_write_end(txn, err);
}

static err_t copy_some(struct copy_job *j, size_t bytes_max, bool *done)
{
    TRY(kv_copy_step(j->copy, bytes_max, done));
    __atomic_store_n(&j->copied, kv_copy_bytes(j->copy), __ATOMIC_RELAXED);
    return *done && !j->done && !j->swaps ? finish_table(j, kv_copy_env(j->copy)) : OK;
}

static err_t clone_some(struct copy_job *j, bool *done)
{
    struct kv_env *e;
    if (j->is_shared) {
        TRY(kv_clone_trim(j->clone, j->only.kv_slot, LEVEL_META_SLOT, done));
        __atomic_store_n(&j->copied, kv_clone_bytes(j->clone), __ATOMIC_RELAXED);
        return OK;
    }
    TRY(kv_clone_share(j->clone, &e));
    j->is_shared = e != NULL;
    return e ? finish_table(j, e) : OK;
}

static void end_link(struct copy_job *j, bool stays)
{
    saved_level_end(j->link, stays);
    free(j->link);
    j->link = NULL;
}

/* If the earlier copy is of another level or is damaged, the job starts again as a copy, which will
 * be of a later commit. */
static err_t link_some(struct copy_job *j, size_t bytes_max, bool *done, struct fail *fail)
{
    struct saved_level *l = j->link;
    if ((l->check.env || saved_level_link(l, buf_bytes(&j->fingerprint), &j->only)) &&
        file_check_step(&l->check, bytes_max, done) == OK) {
        __atomic_store_n(&j->copied, *done ? l->file_bytes : l->check.bytes, __ATOMIC_RELAXED);
        if (*done)
            end_link(j, true);
        return OK;
    }
    end_link(j, false);
    saved_runs_end(j->runs, false);
    j->runs = NULL;
    j->is_settled = *done = false;
    j->fingerprint.n = 0;
    return begin_copy_of_table(j, fail);
}

static err_t dump_some(struct copy_job *j, size_t bytes_max, bool *done, struct fail *fail)
{
    enum { TABLE_COST_BYTES = 4096 };
    err_t err = OK;
    kv_work_begin(kv_directory(j->store->env));
    for (size_t bytes = 0; err == OK && j->dumped_count < j->dumps_count && bytes < bytes_max;) {
        struct dump_item *item = &j->dumps[j->dumped_count++];
        err = item->directory ? dump_append(j->store, j->reader, item, fail) : OK;
        bytes += item->bytes + TABLE_COST_BYTES;
        __atomic_add_fetch(&j->copied, item->bytes, __ATOMIC_RELAXED);
    }
    kv_work_end();
    *done = j->dumped_count == j->dumps_count;
    if (*done)
        kv_reader_reset(j->reader);
    return err;
}

/* A step of a table whose commit is fixed. */
static err_t complete_some(struct copy_job *j, size_t bytes_max, bool *done, struct fail *fail)
{
    if (j->needs_fingerprint) {
        kv_work_begin(kv_directory(j->store->env));
        saved_level_fingerprint(j->store, j->reader, j->only.slot, &j->fingerprint);
        kv_work_end();
        kv_reader_reset(j->reader);
        j->needs_fingerprint = false;
        return OK;
    }
    if (!j->has_level)
        return j->link ? link_some(j, bytes_max, &j->has_level, fail)
                       : clone_some(j, &j->has_level);
    *done = j->runs == NULL || j->done;
    if (!*done)
        TRY(saved_runs_step(j->runs, bytes_max, done));
    return *done && !j->done ? saved_level_note(j->to.directory, buf_bytes(&j->fingerprint)) : OK;
}

err_t copy_job_step(struct copy_job *j, size_t bytes_max, bool *done, struct fail *fail)
{
    bool copied = false;
    if (j->room && !j->lender && !j->done && room_spare_bytes(j->room) == 0)
        return fail_set(fail, ERR_DISK_FULL,
                        "copying shard %u: the remaining disk space is reserved for writes",
                        j->store->options.shard);
    err_t err = j->copy    ? copy_some(j, bytes_max, &copied)
                : j->dumps ? dump_some(j, bytes_max, &copied, fail)
                           : complete_some(j, bytes_max, &copied, fail);
    *done = j->done = copied && err == OK;
    return err == OK || (!j->copy && fail->err == err) ? err : fail_copy(j->store, err, fail);
}

/* --- The end ---------------------------------------------------------------------------------- */

/* The copy becomes the store's environment. */
static err_t swap(struct store *s, struct copy_job *j)
{
    store_reader_close(s);
    err_t err = kv_copy_swap(j->copy, &s->env);
    store_reader_open(s);
    store_recount_pages(s);
    if (err == OK && store_stays_cleared(s) && !is_cleared(s)) {
        /* Without it, snapshots are copies until the next compaction. */
        [[maybe_unused]] err_t ignored =
            store_state_put(s, bytes_str(STORE_KEY_CLEARED), bytes_str(""));
    }
    return err;
}

static err_t finish(struct store *s, struct copy_job *j)
{
    bool done;
    ensure(!store_is_busy(s));
    if (j->copy == NULL)
        return OK;
    TRY(kv_copy_step(j->copy, 0, &done));
    if (j->swaps)
        return swap(s, j);
    const struct level_table *t = catalogue_find(&s->tables, j->only.slot);
    if (!record_is_of(t, &j->only.id, j->only.incarnation) || t->kv_slot != j->only.kv_slot)
        return ERR_BUSY;
    if (memcmp(t, &j->only, sizeof *t) == 0)
        return OK;
    j->only = *t;
    return finish_table(j, kv_copy_env(j->copy));
}

err_t store_copy_settle(struct store *s, struct copy_job *j, bool *has_more, struct fail *fail)
{
    ensure(j->done && j->store == s);
    *has_more = j->to.directory && !j->is_settled;
    if (!*has_more)
        return OK;
    err_t err = finish(s, j);
    if (err == OK)
        err = settle(j);
    if (err != OK)
        return fail_copy(s, err, fail);
    __atomic_store_n(&j->copied, kv_copy_bytes(j->copy), __ATOMIC_RELAXED);
    ensure(kv_copy_end(j->copy, true) == NULL);
    j->copy = NULL;
    j->has_level = true;
    j->done = false;
    return OK;
}

err_t store_copy_end(struct store *s, struct copy_job *j, bool wanted, struct copy_result *out,
                     struct fail *fail)
{
    ensure(s->is_copied && j->store == s);
    ensure(!wanted || !j->done || j->is_settled || j->to.directory == NULL);
    err_t err = wanted && j->done ? finish(s, j) : OK;
    bool stays = wanted && j->done && !j->swaps && err == OK;
    j->result.bytes_after = stays ? j->copied + saved_runs_bytes(j->runs) : kv_bytes(s->env);
    j->result.has_runs = j->runs != NULL;
    saved_runs_end(j->runs, true);
    if (j->link)
        end_link(j, false);
    if (j->copy)
        s->shed = kv_copy_end(j->copy, false);
    if (j->clone)
        kv_clone_end(j->clone, stays);
    if (out)
        *out = j->result;
    job_free(j);
    return err == OK ? OK : fail_copy(s, err, fail);
}

bool store_shed_step(struct store *s)
{
    if (s->shed && !kv_shed(s->shed))
        return false;
    kv_close(s->shed);
    s->shed = NULL;
    return true;
}
