/* See replay.h. */
#include "server/node/replay.h"

#include <stdlib.h>

/* Of one shard, in the log's order. */
struct replay_list {
    struct replay_record {
        uint64_t seq;
        struct bytes mutation; /* in the segment */
    } * records;
    size_t count, cap;
};

struct replay {
    struct store **stores;
    /* One a shard: those that are collected, and those that are applied meanwhile. */
    struct replay_list *collected, *lists;
    bool is_applying;
    uint32_t shards, shares_count;
    struct replay_share *shares;
    const struct replay_threads *threads;
    uint64_t records;
    struct replay_progress progress;
};

static err_t apply_list(struct store *s, struct replay_list *l)
{
    for (size_t i = 0; i < l->count; i++) {
        err_t err = store_replay(s, l->records[i].seq, l->records[i].mutation);
        /* Of a table that was dropped or truncated since nothing is wanted. */
        if (err != OK && err != ERR_NOT_FOUND)
            return err;
    }
    l->count = 0;
    return OK;
}

void replay_apply(struct replay_share *share)
{
    struct replay *r = share->replay;
    for (uint32_t i = share->first; i < r->shards && share->err == OK; i += r->shares_count)
        share->err = apply_list(r->stores[i], &r->lists[i]);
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
        l->records = realloc(l->records, l->cap * sizeof *l->records);
        ensure(l->records != NULL);
    }
    l->records[l->count++] = (struct replay_record){seq, mutation};
    r->records++;
    return OK;
}

static void begin_applying(struct replay *r)
{
    struct replay_list *applied = r->lists;
    r->lists = r->collected;
    r->collected = applied;
    for (uint32_t i = 0; i < r->shards; i++)
        r->shares[i % r->shares_count].count += r->lists[i].count;
    r->is_applying = true;
    if (r->threads)
        r->threads->begin(r->shares, r->shares_count);
}

/* An error stays. */
static err_t end_applying(struct replay *r)
{
    err_t err = OK;
    r->progress.done += r->is_applying;
    if (r->is_applying && r->threads)
        r->threads->end(r->shares, r->shares_count);
    for (uint32_t i = 0; i < r->shares_count; i++) {
        struct replay_share *s = &r->shares[i];
        if (r->is_applying && r->threads == NULL)
            replay_apply(s);
        if (err == OK)
            err = s->err;
        s->count = 0;
    }
    r->is_applying = false;
    return err;
}

static err_t apply_collected(void *ctx, bool wait)
{
    TRY(end_applying(ctx));
    begin_applying(ctx);
    return wait ? end_applying(ctx) : OK;
}

err_t replay_log(struct commitlog *log, struct store **stores, uint32_t shards,
                 uint32_t shares_count, const struct replay_threads *threads, uint64_t *records,
                 struct fail *fail)
{
    struct replay r = {.stores = stores,
                       .shards = shards,
                       .shares_count = shares_count,
                       .threads = threads,
                       .progress = {.all = commitlog_segments(log)}};
    r.shares = calloc(shares_count, sizeof *r.shares);
    r.lists = calloc(shards, sizeof *r.lists);
    r.collected = calloc(shards, sizeof *r.collected);
    ensure(r.shares && r.lists && r.collected);
    for (uint32_t i = 0; i < shares_count; i++)
        r.shares[i] = (struct replay_share){.replay = &r, .first = i};
    err_t err = commitlog_replay(log, collect, apply_collected, &r, fail);
    for (uint32_t i = 0; i < shards; i++) {
        free(r.lists[i].records);
        free(r.collected[i].records);
    }
    free(r.collected);
    free(r.lists);
    free(r.shares);
    *records = r.records;
    return err;
}
