/* See replay.h. */
#include "server/node/replay.h"

#include <stdlib.h>

enum { AHEAD_RECORDS = 8, LINE_BYTES = 64 };

/* Of one shard, in the log's order. */
struct replay_list {
    struct replay_record {
        uint64_t seq;
        struct bytes mutation; /* in the log's memory */
    } *records;
    size_t count, cap, bytes;
};

struct replay {
    struct store **stores;
    /* One a shard: those that are collected, and those that are applied meanwhile. */
    struct replay_list *collected, *lists;
    bool is_applying;
    bool ends_segment; /* what is being applied does */
    uint32_t shards, shares_count;
    struct replay_share *shares;
    const struct replay_threads *threads;
    uint64_t records;
    struct replay_loss *losses; /* one a shard */
    struct replay_progress progress;
};

/* The shard's records up to seq were written: those that it does not have by now are lost. Of a
 * file that was set aside the log need only have the end. */
static void skip_to(struct store *s, uint64_t seq, struct replay_loss *loss)
{
    uint64_t has = store_synced_seq(s);
    if (seq <= has)
        return;
    if (has != 0 || !store_is_rebuilding(s))
        loss->writes += seq - has;
    store_skip_to(s, seq);
}

/* A shard's records lie among those of all others, and another thread has read them: neither the
 * cache nor the processor's own prefetching has the next one. */
static void prefetch(struct bytes mutation)
{
    for (size_t at = 0; at < mutation.n && at < 3 * LINE_BYTES; at += LINE_BYTES)
        __builtin_prefetch(mutation.p + at);
}

static err_t apply_list(struct store *s, struct replay_list *l, struct replay_loss *loss)
{
    for (size_t i = 0; i < l->count; i++) {
        if (i + AHEAD_RECORDS < l->count)
            prefetch(l->records[i + AHEAD_RECORDS].mutation);
        skip_to(s, l->records[i].seq - 1, loss);
        err_t err = store_replay(s, l->records[i].seq, l->records[i].mutation);
        /* Of a table that was dropped or truncated since nothing is wanted. */
        if (err != OK && err != ERR_NOT_FOUND)
            return err;
    }
    l->count = l->bytes = 0;
    return OK;
}

void replay_apply(struct replay_share *share)
{
    struct replay *r = share->replay;
    for (uint32_t i = share->first; i < r->shards && share->err == OK; i += r->shares_count)
        share->err = apply_list(r->stores[i], &r->lists[i], &r->losses[i]);
}

struct replay_progress replay_progress(const struct replay_share *share)
{
    return share->replay->progress;
}

static err_t collect(void *ctx, uint32_t shard, uint64_t seq, struct bytes mutation)
{
    struct replay *r = ctx;
    if (shard >= r->shards)
        return ERR_CORRUPT;
    if (seq <= store_flushed_seq(r->stores[shard]))
        return OK;
    struct replay_list *l = &r->collected[shard];
    if (l->count == l->cap) {
        l->cap = l->cap ? l->cap * 2 : 64;
        l->records = xrealloc(l->records, l->cap * sizeof *l->records);
    }
    l->records[l->count++] = (struct replay_record){seq, mutation};
    l->bytes += mutation.n;
    r->records++;
    return OK;
}

static void begin_applying(struct replay *r)
{
    struct replay_list *applied = r->lists;
    r->lists = r->collected;
    r->collected = applied;
    for (uint32_t i = 0; i < r->shards; i++)
        r->shares[i % r->shares_count].bytes += r->lists[i].bytes;
    r->is_applying = true;
    if (r->threads)
        r->threads->begin(r->shares, r->shares_count);
}

/* An error stays. */
static err_t end_applying(struct replay *r)
{
    err_t err = OK;
    r->progress.done += r->is_applying && r->ends_segment;
    if (r->is_applying && r->threads)
        r->threads->end(r->shares, r->shares_count);
    for (uint32_t i = 0; i < r->shares_count; i++) {
        struct replay_share *s = &r->shares[i];
        if (r->is_applying && r->threads == NULL)
            replay_apply(s);
        if (err == OK)
            err = s->err;
        s->bytes = 0;
    }
    r->is_applying = false;
    return err;
}

static err_t apply_collected(void *ctx, enum commitlog_part part)
{
    struct replay *r = ctx;
    TRY(end_applying(r));
    r->ends_segment = part != COMMITLOG_PART_WITHIN;
    begin_applying(r);
    return part == COMMITLOG_PART_WAIT ? end_applying(r) : OK;
}

/* Adds what the shards lack behind their last records. True if any of them lacks something. */
static bool count_losses(struct replay *r, const struct commitlog *log)
{
    bool log_is_older = false, lacks = false;
    for (uint32_t i = 0; i < r->shards; i++) {
        struct commitlog_shard x = commitlog_shard(log, i);
        /* Only synced records are flushed, so the log has lost its end. */
        log_is_older |= x.has_checkpoint && store_flushed_seq(r->stores[i]) > x.seq;
    }
    for (uint32_t i = 0; i < r->shards; i++) {
        struct commitlog_shard x = commitlog_shard(log, i);
        struct replay_loss *loss = &r->losses[i];
        skip_to(r->stores[i], x.seq, loss);
        loss->is_open = x.may_have_more || (log_is_older && !commitlog_damage(log));
        uint64_t flushed = store_flushed_seq(r->stores[i]);
        bool was_set_aside = flushed == 0 && store_is_rebuilding(r->stores[i]);
        loss->file_is_older = loss->writes && flushed < x.flushed_seq && !was_set_aside;
        lacks |= loss->writes || loss->is_open;
    }
    return lacks;
}

static err_t begin_log(const struct replay *r, struct commitlog *log, struct fail *fail)
{
    uint64_t *flushed = xcalloc(r->shards, sizeof *flushed);
    for (uint32_t i = 0; i < r->shards; i++)
        flushed[i] = store_flushed_seq(r->stores[i]);
    err_t err = commitlog_begin(log, flushed, fail);
    free(flushed);
    return err;
}

/* *is_damaged: see replay_result.losses. */
static err_t replay_all(struct replay *r, struct commitlog *log, bool *is_damaged,
                        struct fail *fail)
{
    err_t err = commitlog_replay(log, collect, apply_collected, r, fail);
    if (err != OK && !commitlog_damage(log))
        return err;
    *is_damaged = count_losses(r, log) || err != OK;
    if (!*is_damaged)
        return begin_log(r, log, fail);
    return err != OK ? err
                     : fail_set(fail, ERR_CORRUPT,
                                "the commit log does not continue where the data files end: "
                                "segments are missing, or a file is an older copy");
}

err_t replay_log(struct commitlog *log, struct store **stores, uint32_t shards,
                 uint32_t shares_count, const struct replay_threads *threads,
                 struct replay_result *out, struct fail *fail)
{
    struct replay r = {.stores = stores,
                       .shards = shards,
                       .shares_count = shares_count,
                       .threads = threads,
                       .progress = {.all = commitlog_segments(log)}};
    r.shares = xcalloc(shares_count, sizeof *r.shares);
    r.lists = xcalloc(shards, sizeof *r.lists);
    r.collected = xcalloc(shards, sizeof *r.collected);
    r.losses = xcalloc(shards, sizeof *r.losses);
    for (uint32_t i = 0; i < shares_count; i++)
        r.shares[i] = (struct replay_share){.replay = &r, .first = i};
    bool is_damaged = false;
    err_t err = replay_all(&r, log, &is_damaged, fail);
    for (uint32_t i = 0; i < shards; i++) {
        free(r.lists[i].records);
        free(r.collected[i].records);
    }
    free(r.collected);
    free(r.lists);
    free(r.shares);
    *out = (struct replay_result){.records = r.records, .losses = is_damaged ? r.losses : NULL};
    if (!is_damaged)
        free(r.losses);
    return err;
}
