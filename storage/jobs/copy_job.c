/* See copy_job.h; kv_copy.c does the copying. */
#include "storage/jobs/copy_job.h"

#include "storage/store_priv.h"

#include <stdlib.h>

struct copy_job {
    struct store *store;
    struct kv_copy *copy;
    struct room *room;
    bool swaps, done;
    struct level_table only; /* !swaps: the one table that is copied */
    size_t copied;           /* atomic: bytes so far */
    struct copy_result result;
};

static struct copy_job *copy_begin(struct store *s, const char *directory, struct fail *fail)
{
    struct kv_copy *copy;
    if (s->is_copied) {
        (void)fail_set(fail, ERR_BUSY, "shard %u is being copied", s->options.shard);
        return NULL;
    }
    kv_close(s->shed);
    s->shed = NULL;
    if (kv_copy_begin(s->env, directory, &copy, fail) != OK)
        return NULL;
    struct copy_job *j = xcalloc(1, sizeof *j);
    *j = (struct copy_job){.store = s,
                           .copy = copy,
                           .room = s->options.room,
                           .swaps = directory == NULL,
                           .result.bytes_before = kv_bytes(s->env)};
    s->is_copied = true;
    return j;
}

struct copy_job *store_compact_begin(struct store *s, struct fail *fail)
{
    return copy_begin(s, NULL, fail);
}

struct copy_job *store_table_copy_begin(struct store *s, const struct table *t,
                                        const char *directory, struct fail *fail)
{
    const struct level_table *stored = catalogue_record(&s->tables, t);
    if (!stored) {
        (void)fail_set(fail, ERR_NOT_FOUND, "shard %u stores no data of the table",
                       s->options.shard);
        return NULL;
    }
    struct copy_job *j = copy_begin(s, directory, fail);
    if (j == NULL)
        return NULL;
    j->only = *stored;
    kv_copy_only(j->copy, stored->kv_slot);
    return j;
}

/* What a store looks for when it is opened. */
static err_t finish_table(struct copy_job *j)
{
    struct kv_txn *txn;
    struct level_table record = j->only;
    record.tree_leaves = 0; /* the hash trees stay behind */
    TRY(kv_write_begin(kv_copy_env(j->copy), &txn));
    err_t err = store_format_put(txn, j->store->options.shard, j->store->hash_seed);
    if (err == OK)
        err = level_table_put(txn, &record);
    if (err == OK)
        return kv_write_commit(txn);
    kv_write_abort(txn);
    return err;
}

void copy_job_progress(const struct copy_job *j, size_t *bytes, size_t *total)
{
    *bytes = __atomic_load_n(&j->copied, __ATOMIC_RELAXED);
    *total = *bytes > j->result.bytes_before ? *bytes : j->result.bytes_before;
}

err_t copy_job_step(struct copy_job *j, size_t bytes_max, bool *done, struct fail *fail)
{
    bool copied = false;
    if (j->room && !j->done && room_spare_bytes(j->room) == 0)
        return fail_set(fail, ERR_DISK_FULL,
                        "copying shard %u: the remaining disk space is reserved for writes",
                        j->store->options.shard);
    err_t err = kv_copy_step(j->copy, bytes_max, &copied);
    if (err == OK && copied && !j->done && !j->swaps)
        err = finish_table(j);
    j->done = copied && err == OK;
    __atomic_store_n(&j->copied, kv_copy_bytes(j->copy), __ATOMIC_RELAXED);
    *done = j->done;
    if (err != OK)
        return fail_set(fail, err, "copying shard %u: %s: %s", j->store->options.shard,
                        err_name(err), err_text(err));
    return OK;
}

/* The copy becomes the store's environment. */
static err_t swap(struct store *s, struct copy_job *j)
{
    store_reader_close(s);
    err_t err = kv_copy_swap(j->copy, &s->env);
    store_reader_open(s);
    s->room.commit = 0; /* the new file counts its own */
    return err;
}

static err_t finish(struct store *s, struct copy_job *j)
{
    bool done;
    ensure(!store_is_busy(s));
    TRY(kv_copy_step(j->copy, 0, &done));
    if (j->swaps)
        return swap(s, j);
    const struct level_table *t = catalogue_find(&s->tables, j->only.slot);
    if (!record_is_of(t, &j->only.id, j->only.incarnation) || t->kv_slot != j->only.kv_slot)
        return ERR_BUSY;
    if (memcmp(t, &j->only, sizeof *t) == 0)
        return OK;
    j->only = *t;
    return finish_table(j);
}

err_t store_copy_end(struct store *s, struct copy_job *j, bool wanted, struct copy_result *out,
                     struct fail *fail)
{
    ensure(s->is_copied && j->store == s);
    err_t err = wanted && j->done ? finish(s, j) : OK;
    bool stays = wanted && j->done && !j->swaps && err == OK;
    j->result.bytes_after = stays ? kv_copy_bytes(j->copy) : kv_bytes(s->env);
    s->shed = kv_copy_end(j->copy, stays);
    s->is_copied = false;
    if (out)
        *out = j->result;
    if (err != OK)
        (void)fail_set(fail, err, "copying shard %u: %s: %s", s->options.shard, err_name(err),
                       err_text(err));
    free(j);
    return err;
}

bool store_shed_step(struct store *s)
{
    if (s->shed && !kv_shed(s->shed))
        return false;
    kv_close(s->shed);
    s->shed = NULL;
    return true;
}
