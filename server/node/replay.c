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
    struct replay_list *lists; /* one a shard */
    uint32_t shards, shares_count;
    struct replay_share *shares;
    replay_apply_all *apply_all;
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
    struct replay_list *l = &r->lists[shard];
    if (l->count == l->cap) {
        l->cap = l->cap ? l->cap * 2 : 64;
        l->records = realloc(l->records, l->cap * sizeof *l->records);
        ensure(l->records != NULL);
    }
    l->records[l->count++] = (struct replay_record){seq, mutation};
    r->shares[shard % r->shares_count].count++;
    r->records++;
    return OK;
}

static err_t apply_collected(void *ctx)
{
    struct replay *r = ctx;
    r->progress.done++;
    if (r->apply_all)
        r->apply_all(r->shares, r->shares_count);
    err_t err = OK;
    for (uint32_t i = 0; i < r->shares_count; i++) {
        struct replay_share *s = &r->shares[i];
        if (r->apply_all == NULL)
            replay_apply(s);
        if (err == OK)
            err = s->err;
        s->count = 0;
    }
    return err;
}

err_t replay_log(struct commitlog *log, struct store **stores, uint32_t shards,
                 uint32_t shares_count, replay_apply_all *apply_all, uint64_t *records,
                 struct fail *fail)
{
    struct replay r = {.stores = stores,
                       .shards = shards,
                       .shares_count = shares_count,
                       .apply_all = apply_all,
                       .progress = {.all = commitlog_segments(log)}};
    r.shares = calloc(shares_count, sizeof *r.shares);
    r.lists = calloc(shards, sizeof *r.lists);
    ensure(r.shares && r.lists);
    for (uint32_t i = 0; i < shares_count; i++)
        r.shares[i] = (struct replay_share){.replay = &r, .first = i};
    err_t err = commitlog_replay(log, collect, apply_collected, &r, fail);
    for (uint32_t i = 0; i < shards; i++)
        free(r.lists[i].records);
    free(r.lists);
    free(r.shares);
    *records = r.records;
    return err;
}
