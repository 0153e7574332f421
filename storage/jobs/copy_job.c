/* See copy_job.h; kv_copy.c does the copying. */
#include "storage/jobs/copy_job.h"

#include "storage/store_priv.h"

#include <stdlib.h>

struct copy_job {
    struct store *store;
    struct kv_copy *copy;
    uint64_t heals; /* of the store, at the begin */
    bool swaps, done;
    struct level_table only; /* !swaps: the one table that is copied */
    size_t copied;           /* atomic: bytes so far */
    struct copy_result result;
};

static struct copy_job *copy_begin(struct store *s, const char *directory, struct fail *fail)
{
    struct kv_copy *copy;
    if (s->job || s->checking || store_purge_running(s)) {
        (void)fail_set(fail, ERR_BUSY, "shard %u is being written", s->options.shard);
        return NULL;
    }
    if (kv_copy_begin(s->env, directory, &copy, fail) != OK)
        return NULL;
    struct copy_job *j = calloc(1, sizeof *j);
    ensure(j != NULL);
    *j = (struct copy_job){.store = s,
                           .copy = copy,
                           .heals = __atomic_load_n(&s->heals, __ATOMIC_RELAXED),
                           .swaps = directory == NULL,
                           .result.bytes_before = kv_bytes(s->env)};
    s->checking = true;
    s->writers++;
    store_reader_reset(s);
    return j;
}

struct copy_job *store_compact_begin(struct store *s, struct fail *fail)
{
    return copy_begin(s, NULL, fail);
}

struct copy_job *store_table_copy_begin(struct store *s, const struct table *t,
                                        const char *directory, struct fail *fail)
{
    const struct level_table *stored = catalogue_find(&s->tables, t->slot);
    if (!stored || stored->incarnation != t->incarnation ||
        memcmp(&stored->id, &t->id, sizeof t->id) != 0) {
        (void)fail_set(fail, ERR_NOT_FOUND, "nothing of the table is stored in shard %u",
                       s->options.shard);
        return NULL;
    }
    struct copy_job *j = copy_begin(s, directory, fail);
    if (j == NULL)
        return NULL;
    j->only = *stored;
    j->only.tree_leaves = 0; /* the hash trees stay behind */
    kv_copy_only(j->copy, stored->kv_slot);
    return j;
}

/* What a store looks for when it is opened. */
static err_t finish_table(struct copy_job *j)
{
    struct kv_txn *txn;
    TRY(kv_write_begin(kv_copy_env(j->copy), &txn));
    err_t err = store_format_put(txn, j->store->options.shard, j->store->hash_seed);
    if (err == OK)
        err = level_table_put(txn, &j->only);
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
    bool copied = j->done;
    err_t err = copied ? OK : kv_copy_step(j->copy, bytes_max, &copied);
    if (err == OK && copied && !j->done && !j->swaps)
        err = finish_table(j);
    j->done = copied && err == OK;
    __atomic_store_n(&j->copied, kv_copy_bytes(j->copy), __ATOMIC_RELAXED);
    *done = j->done;
    if (err != OK)
        return fail_set(fail, err, "copying shard %u: %s: %s", j->store->options.shard,
                        err_name(err), kv_error_text(j->store->env));
    return OK;
}

/* The copy becomes the store's environment. */
static err_t swap(struct store *s, struct copy_job *j)
{
    if (__atomic_load_n(&s->heals, __ATOMIC_RELAXED) != j->heals)
        return ERR_BUSY;
    /* The node's state may have been put since. */
    TRY(kv_copy_slot_again(j->copy, LEVEL_META_SLOT));
    store_reader_close(s);
    err_t err = kv_copy_swap(j->copy, &s->env);
    err_t reader_err = kv_reader_new(s->env, &s->reader);
    ensure(reader_err == OK); /* one of 16 places, of which this one was just freed */
    return err;
}

err_t store_copy_end(struct store *s, struct copy_job *j, struct copy_result *out,
                     struct fail *fail)
{
    ensure(s->checking && j->store == s);
    err_t err = OK;
    store_reader_reset(s);
    if (j->done && j->swaps)
        err = swap(s, j);
    j->result.bytes_after = j->done && !j->swaps ? kv_copy_bytes(j->copy) : kv_bytes(s->env);
    kv_copy_end(j->copy);
    s->checking = false;
    s->writers--;
    if (out)
        *out = j->result;
    if (err != OK)
        (void)fail_set(fail, err, "compacting shard %u: %s: %s", s->options.shard, err_name(err),
                       kv_error_text(s->env));
    free(j);
    return err;
}
