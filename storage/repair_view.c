/* Sums, entries and rows for repair, read from one snapshot a call. See repair_view.h.
 *
 * The table's record is read from that snapshot too, not taken from the store: while a flush runs
 * the two may be of different commits. */
#include "storage/repair_view.h"

#include "cql/base/order.h"
#include "cql/data/reconcile.h"
#include "storage/level/entry_times.h"
#include "storage/repair_view_priv.h"
#include "storage/runs/corrections.h"
#include "storage/store_priv.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

/* A call that finds nothing to tell still ends. */
enum { SCANNED_MAX = 65536 };
/* Each range counts as so much towards RECENT_SCANNED_MAX. */
enum { RANGE_WORK = 32 };

void tree_position_free(struct tree_position *p)
{
    buf_free(&p->pk);
    buf_free(&p->ck);
    *p = (struct tree_position){0};
}

/* --- The snapshot ----------------------------------------------------------------------------- */

err_t tree_view_begin(struct store *s, const struct table *t, struct tree_view *v, bool *has)
{
    struct level_view shared;
    *has = false;
    v->merged.table = t;
    v->merged.level = &v->level;
    v->merged.runs_count = 0;
    v->merged.level_is_older = false;
    TRY(store_level_view(s, t, &shared, has));
    if (!*has)
        return OK;
    struct bytes value;
    uint8_t key[5] = {'t'};
    store_be32(key + 1, t->slot);
    err_t err = kv_get(shared.map.txn, LEVEL_META_SLOT, bytes_of(key, sizeof key), &value);
    *has = err == OK;
    if (err == ERR_NOT_FOUND)
        return OK;
    TRY(err);
    TRY(level_table_decode(bytes_of(key, sizeof key), value, &v->table));
    *has = v->table.kv_slot == shared.table->kv_slot && v->table.incarnation == t->incarnation &&
           uuid_equal(&v->table.id, &t->id);
    v->level = shared;
    v->level.table = &v->table;
    v->level.map.passes_holes = true;
    v->records = NULL;
    v->leaves = 0;
    v->runs = *has ? catalogue_runs(&s->tables, t) : NULL;
    if (run_list_is_hiding(v->runs))
        return ERR_CORRUPT;
    TRY(runs_show(s, v->runs, &v->merged));
    /* The runs are not hidden at the tokens of a hole that the store's catalogue does not have
     * yet, and their rows may be deleted ones (run_losses.h). */
    if (v->merged.runs_count)
        v->level.map.first_barred_hole = shared.table->blocks.damages + 1;
    if (!*has || !bucket_rule_equal(v->table.tree_buckets, table_buckets(t)) ||
        v->table.tree_leaves == 0)
        return OK;
    if (!s->tree_cursor)
        err = kv_cursor_new(s->reader, LEVEL_TREE_SLOT, &s->tree_cursor);
    if (err == OK && !s->corrections_cursor)
        err = kv_cursor_new(s->reader, LEVEL_TREE_SLOT, &s->corrections_cursor);
    if (err == ERR_NOT_FOUND)
        return OK;
    TRY(err);
    v->records = s->tree_cursor;
    v->leaves = v->table.tree_leaves;
    return OK;
}

void tree_view_end(struct store *s, const struct tree_view *v, struct token after, struct token to,
                   err_t err)
{
    if (err == ERR_WOULD_BLOCK)
        store_runs_note_miss(s, v->merged.runs, v->merged.runs_count);
    if (err == ERR_CORRUPT)
        store_runs_sweep_soon(s, v->merged.table, after, to);
    /* As after a read: a job that writes must not wait for this snapshot's pages. */
    if (s->has_writer || err != OK)
        store_reader_reset(s);
}

/* --- Scans ----------------------------------------------------------------------------------- */

static bool is_wanted(struct recency recent, const struct scan_entry *e)
{
    int64_t since_us = recent.since_us;
    return since_us == 0 || (e->state == SCAN_GOOD && entry_stamp(e->kind, e->payload) >= since_us);
}

/* The hash of the partition that a scan is in. It is made when it is first needed. */
struct lazy_partition {
    bool is_made;
    struct atom_partition hash;
};

static const struct atom_partition *partition_of(struct lazy_partition *p, const struct table *t,
                                                 const struct scan_entry *e)
{
    if (!p->is_made)
        p->hash = atom_partition_of(&t->id, e->pk);
    p->is_made = true;
    return &p->hash;
}

/* --- Sums ------------------------------------------------------------------------------------- */

/* What cannot be read: nobody else has this. */
static struct tree_sum tree_salted(uint64_t salt, struct token token, uint64_t what)
{
    uint8_t w[24];
    store_be64(w, salt);
    store_be64(w + 8, (uint64_t)token.value);
    store_be64(w + 16, what);
    XXH128_hash_t h = XXH3_128bits(w, sizeof w);
    return (struct tree_sum){h.low64, h.high64};
}

/* The atoms of one entry behind the horizon; false: there are none. An entry that turns out
 * malformed counts as damaged. */
static bool entry_sum(struct scan_entry *e, const struct atom_partition *p, const struct table *t,
                      bool dropped_too, int64_t horizon_s, uint64_t salt,
                      struct bucket_sums *scratch, struct tree_sum *out)
{
    bool filter = !dropped_too && t->dropped_count > 0;
    if (e->state == SCAN_GONE)
        return false;
    bucket_sums_clear(scratch);
    if (e->state == SCAN_GOOD &&
        scan_entry_sum(e, p, filter ? store_keep_cell : NULL, t, scratch) == OK)
        return bucket_sums_total(scratch, horizon_s, out);
    if (e->state == SCAN_GOOD)
        e->state = SCAN_DAMAGED;
    *out = tree_salted(salt, e->token, 1);
    return true;
}

struct sum_task {
    const struct tree_view *view;
    const struct table *table;
    int64_t horizon_s;
    uint64_t salt, work, work_max;
    struct tree_position *pos;
    /* NULL unless the snapshot has the corrections that the list of runs claims. */
    struct kv_cursor *corrections;
};

static void behind_token(struct tree_position *pos, struct token t)
{
    pos->begun = true;
    pos->token = t;
    pos->kind = BEHIND_TOKEN;
}

/* Adds entries of (after, to] from the position on, which is moved, to its sum. */
static err_t sum_entries(struct sum_task *s, struct token after, struct token to)
{
    struct merged_scan scan = {0};
    struct bucket_sums scratch = {.rule = table_buckets(s->table)};
    struct lazy_partition partition = {0};
    struct scan_entry e;
    err_t err = OK;
    scan_from(&scan, s->view, s->pos, after, to, ALL_ENTRIES);
    while ((err = merged_scan_next(&scan, &e)) == OK) {
        struct tree_sum sum;
        partition.is_made &= !e.new_partition;
        if (entry_sum(&e, partition_of(&partition, s->table, &e), s->table, true, s->horizon_s,
                      s->salt, &scratch, &sum))
            tree_sum_add(&s->pos->sum, sum);
        if (++s->work >= s->work_max) {
            position_set(s->pos, &e);
            break;
        }
    }
    merged_scan_end(&scan);
    bucket_sums_free(&scratch);
    if (err == ERR_NOT_FOUND) {
        behind_token(s->pos, to);
        err = OK;
    }
    return err;
}

/* Adds whole leaves from the first on, and stops before `end` or before one that lacks a
 * correction. If that is the first, it returns ERR_NOT_FOUND, and may raise *scan_to. */
static err_t sum_leaves(struct sum_task *s, uint32_t first, uint32_t end, struct token *scan_to)
{
    const struct tree_view *v = s->view;
    struct leaf_stretch runs = leaf_stretch_at(v->runs, v->merged.runs_count, first, end);
    if (runs.unsummed || (runs.summed && s->corrections == NULL)) {
        *scan_to = tree_leaf_last(runs.end - 1);
        return ERR_NOT_FOUND;
    }
    struct leaf_walk w = {.table = s->table,
                          .kv_slot = v->table.kv_slot,
                          .tree = v->records,
                          .records = runs.summed ? s->corrections : NULL};
    err_t err = leaf_walk_seek(&w, first);
    for (; err == OK && w.leaf < runs.end && !w.is_outdated; err = leaf_walk_next(&w)) {
        struct tree_sum sum;
        corrections_add(w.corrections, v->runs, runs.summed, &w.sums);
        if (bucket_sums_total(&w.sums, s->horizon_s, &sum) || !tree_sum_is_zero(sum))
            tree_sum_add(&s->pos->sum, sum);
        if (!w.is_trusted)
            tree_sum_add(&s->pos->sum, tree_salted(s->salt, tree_leaf_last(w.leaf), 2));
    }
    leaf_walk_free(&w);
    TRY(err);
    end = w.leaf < runs.end ? w.leaf : runs.end;
    if (end <= first)
        return ERR_NOT_FOUND;
    behind_token(s->pos, tree_leaf_last(end - 1));
    return OK;
}

/* Goes on with (after, to] by whole leaves and by pieces of leaves; *done: at its end. */
static err_t sum_range(struct sum_task *s, struct token after, struct token to, bool *done)
{
    struct tree_position *pos = s->pos;
    uint32_t leaves = s->view->leaves;
    if (!pos->begun)
        behind_token(pos, after);
    while (pos->token.value < to.value || pos->kind != BEHIND_TOKEN) {
        *done = false;
        if (s->work >= s->work_max)
            return OK;
        bool between = pos->kind == BEHIND_TOKEN;
        uint32_t leaf = tree_leaf((struct token){pos->token.value + between});
        struct token last = tree_leaf_last(leaf);
        uint32_t end = tree_leaf(to) + (tree_leaf_last(tree_leaf(to)).value == to.value);
        if (end > leaves)
            end = leaves;
        struct tree_sum before = pos->sum;
        err_t err = between && leaf < end && tree_leaf_after(leaf).value == pos->token.value
                        ? sum_leaves(s, leaf, end, &last)
                        : ERR_NOT_FOUND;
        if (err == ERR_NOT_FOUND) {
            s->work += s->view->merged.runs_count;
            err = sum_entries(s, pos->token, leaves == 0 || last.value > to.value ? to : last);
        }
        if (err != OK) {
            pos->sum = before; /* the position has not moved */
            return err;
        }
    }
    *done = true;
    return OK;
}

err_t store_tree_sums(struct store *s, const struct table *t, const struct token *bounds,
                      size_t count, int64_t horizon_s, uint64_t salt, uint64_t work_max,
                      struct tree_position *pos, struct tree_sum *sums, bool *more)
{
    struct tree_view v;
    bool has, done = true;
    *more = false;
    err_t err = tree_view_begin(s, t, &v, &has);
    struct sum_task task = {.view = &v,
                            .table = t,
                            .horizon_s = horizon_s,
                            .salt = salt,
                            .work_max = work_max,
                            .pos = pos};
    if (err == OK && has && v.merged.runs_count && run_list_has_summed(v.runs, s->reader))
        task.corrections = s->corrections_cursor;
    while (err == OK && has && pos->range < count && done) {
        err = sum_range(&task, bounds[pos->range], bounds[pos->range + 1], &done);
        if (err == OK && done) {
            tree_sum_add(&sums[pos->range], pos->sum);
            pos->sum = (struct tree_sum){0};
            pos->begun = false;
            pos->range++;
        }
    }
    *more = !done;
    tree_view_end(s, &v, bounds[0], bounds[count], err);
    return err;
}

/* --- Entries ---------------------------------------------------------------------------------- */

struct entry_list {
    const struct table *table;
    int64_t horizon_s;
    struct recency recent;
    struct bucket_sums scratch;
    struct lazy_partition partition;
    struct buf last_pk; /* of the last entry in out; empty: there is none */
    struct buf *out;
};

/* Returns false if the entry is left out of the list. */
static bool list_hash(struct entry_list *l, struct scan_entry *e, uint64_t *hash)
{
    struct tree_sum sum;
    l->partition.is_made &= !e->new_partition;
    bool is_listed = e->state != SCAN_NAMELESS && is_wanted(l->recent, e) &&
                     entry_sum(e, partition_of(&l->partition, l->table, e), l->table, false,
                               l->horizon_s, 0, &l->scratch, &sum) &&
                     is_wanted(l->recent, e); /* it may have turned out to be damaged */
    *hash = is_listed && e->state == SCAN_GOOD ? tree_entry_hash(sum, l->recent) : 0;
    return is_listed;
}

static void list_put(struct entry_list *l, const struct scan_entry *e, uint64_t hash)
{
    struct tree_entry before = {.pk = buf_bytes(&l->last_pk)};
    tree_entry_put(l->out, before.pk.n ? &before : NULL,
                   &(struct tree_entry){.token = e->token,
                                        .pk = e->pk,
                                        .kind = (uint8_t)e->kind,
                                        .damaged = e->state == SCAN_DAMAGED,
                                        .ck = e->ck,
                                        .hash = hash});
    l->last_pk.n = 0;
    buf_put_bytes(&l->last_pk, e->pk);
}

/* Lists the entry that reports a change of the range tombstone at *pos. See the header. */
static err_t list_change(struct entry_list *l, const struct merged_view *v, uint64_t salt,
                         struct tree_position *pos)
{
    if (!pos->begun || pos->kind != LEVEL_RANGE || l->recent.since_us || pos->hash == salt)
        return OK;
    struct scan_entry e = {.state = SCAN_GOOD,
                           .token = pos->token,
                           .pk = buf_bytes(&pos->pk),
                           .kind = LEVEL_RANGE,
                           .ck = buf_bytes(&pos->ck)};
    struct merged_partition p = {0};
    uint64_t hash = 0;
    merged_begin(&p, v, e.token, e.pk);
    err_t err = merged_find(&p, 1 + v->runs_count);
    bool is_stored = err != OK || p.count;
    if (err == OK && (err = merged_get(&p, LEVEL_RANGE, e.ck, &e.payload)) == OK)
        (void)list_hash(l, &e, &hash);
    merged_partition_free(&p);
    if (!is_stored) /* it is another shard's partition */
        return OK;
    if (err != OK && err != ERR_NOT_FOUND) /* damage makes the sums differ until it is healed */
        return err == ERR_CORRUPT ? OK : err;
    if (hash == pos->hash)
        return OK;
    buf_u8(&pos->ck, 0);
    e.state = SCAN_GOOD;
    e.ck = buf_bytes(&pos->ck);
    list_put(l, &e, pos->hash = salt);
    return OK;
}

/* Returns ERR_NOT_FOUND at the end of the range. */
static err_t list_range(struct entry_list *l, struct merged_scan *scan, size_t end_bytes,
                        struct tree_position *pos)
{
    uint64_t work_max = l->recent.since_us ? RECENT_SCANNED_MAX : SCANNED_MAX;
    do {
        struct scan_entry e;
        TRY(merged_scan_next(scan, &e));
        if (list_hash(l, &e, &pos->hash))
            list_put(l, &e, pos->hash);
        position_set(pos, &e); /* e does not outlive a wait for the disk */
    } while (l->out->n < end_bytes && ++pos->work + merged_scan_skipped(scan) < work_max);
    return OK;
}

/* Saves reading the head of every block in (after, to]. */
static err_t judge_level(struct tree_view *v, struct token after, struct token to,
                         struct recency recent)
{
    if (recent.since_us == 0 || after.value >= to.value || tree_leaf(to) >= v->leaves)
        return OK;
    return hash_tree_is_older(v->records, v->table.slot, tree_leaf((struct token){after.value + 1}),
                              tree_leaf(to), recent.since_us, &v->merged.level_is_older);
}

err_t store_tree_entries(struct store *s, const struct table *t, struct token after,
                         struct token to, int64_t horizon_s, struct recency recent, uint64_t salt,
                         size_t bytes_max, struct tree_position *pos, struct buf *out, bool *more)
{
    struct entry_list list = {t, horizon_s, recent, {.rule = table_buckets(t)}, .out = out};
    size_t end_bytes = out->n + min_u64(bytes_max, SIZE_MAX - out->n);
    struct tree_view v;
    bool has;
    *more = false;
    err_t err = tree_view_begin(s, t, &v, &has);
    if (err == OK && has)
        err = judge_level(&v, after, to, recent);
    if (err == OK && has && (err = list_change(&list, &v.merged, salt, pos)) == OK) {
        struct merged_scan scan = {0};
        scan_from(&scan, &v, pos, after, to, recent);
        pos->work += RANGE_WORK;
        err = list_range(&list, &scan, end_bytes, pos);
        *more = err == OK;
        pos->work = *more ? 0 : pos->work + merged_scan_skipped(&scan);
        merged_scan_end(&scan);
    }
    bucket_sums_free(&list.scratch);
    buf_free(&list.last_pk);
    tree_view_end(s, &v, after, to, err);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* --- Rows ------------------------------------------------------------------------------------- */

err_t tree_put_op(const struct table *t, enum level_kind kind, struct bytes ck,
                  struct bytes payload, int64_t horizon_s, struct buf *scratch, struct buf *out)
{
    struct level_header h;
    struct range_tombstone r;
    bool empty = true;
    /* Everything that expires has expired at that clock: the horizon alone decides. */
    struct row_filter behind = {.now_s = INT64_MAX,
                                .horizon_s = horizon_s,
                                .buckets = table_buckets(t),
                                .keep = t->dropped_count ? store_keep_cell : NULL,
                                .ctx = t};
    switch (kind) {
    case LEVEL_HEADER:
        TRY(level_header_decode(payload, &h));
        if (deletion_is_none(h.deletion) ||
            bucket_is_purgeable(h.deletion.local_deletion_s, 0, table_buckets(t), horizon_s))
            return ERR_NOT_FOUND;
        op_put_partition_deletion(out, h.deletion);
        return OK;
    case LEVEL_RANGE:
        TRY(level_range_decode(ck, payload, &r));
        if (bucket_is_purgeable(r.deletion.local_deletion_s, 0, table_buckets(t), horizon_s))
            return ERR_NOT_FOUND;
        op_put_range_tombstone(out, r.lower, r.upper, r.deletion);
        return OK;
    case LEVEL_STATIC:
    case LEVEL_ROW:
        if (t->dropped_count || !row_is_plain(payload, LOCAL_DELETION_NEVER)) {
            scratch->n = 0;
            TRY(row_clean(payload, &behind, scratch, &empty));
            if (empty)
                return ERR_NOT_FOUND;
            payload = buf_bytes(scratch);
        }
        if (kind == LEVEL_STATIC)
            op_put_static_row(out, payload);
        else
            op_put_row(out, ck, payload);
        return OK;
    }
    return ERR_NOT_FOUND;
}

static err_t put_row(struct merged_partition *p, const struct tree_entry *key, int64_t horizon_s,
                     struct buf *scratch, struct buf *out)
{
    struct bytes payload;
    TRY(merged_get(p, (enum level_kind)key->kind, key->ck, &payload));
    return tree_put_op(p->view->table, (enum level_kind)key->kind, key->ck, payload, horizon_s,
                       scratch, out);
}

err_t store_tree_rows(struct store *s, const struct table *t, const struct tree_entry *keys,
                      size_t count, int64_t horizon_s, size_t bytes_max, struct buf *out,
                      size_t *done)
{
    struct tree_view v;
    bool has, found = false;
    struct merged_partition p = {0};
    struct buf scratch = {0};
    size_t start = out->n;
    *done = 0;
    err_t err = tree_view_begin(s, t, &v, &has);
    if (err == OK && has && count > 0) {
        merged_begin(&p, &v.merged, keys[0].token, keys[0].pk);
        err = merged_find(&p, 1 + v.merged.runs_count);
        found = err == OK;
        if (err == ERR_CORRUPT) /* its header is damaged: nothing of it can be sent */
            err = OK;
    }
    while (err == OK && *done < count && (*done == 0 || out->n - start < bytes_max)) {
        const struct tree_entry *key = &keys[*done];
        if (!bytes_equal(key->pk, keys[0].pk))
            break;
        ++*done;
        err = has && found ? put_row(&p, key, horizon_s, &scratch, out) : ERR_NOT_FOUND;
        if (err == ERR_NOT_FOUND || err == ERR_CORRUPT) {
            op_put_end(out);
            err = OK;
        }
    }
    buf_free(&scratch);
    merged_partition_free(&p);
    tree_view_end(s, &v, TOKEN_MIN, TOKEN_MAX, err);
    return err;
}

/* --- Entries as bytes ----------------------------------------------------------------------- */

/* The bytes of an entry:
 *
 *   entry = flags u8: kind (3 bits), damaged 8, same partition key as before 16,
 *           has a clustering key 32;
 *           [partition key lstr], [clustering key lstr], [hash be64 unless damaged]
 *
 * A damaged chunk's clustering key may be one byte longer than a real one. */
enum { KIND_MASK = 7, DAMAGED = 8, SAME_PK = 16, HAS_CK = 32 };

int tree_entry_compare(const struct tree_entry *a, const struct tree_entry *b)
{
    int c = partition_compare(a->token, a->pk, b->token, b->pk);
    if (c != 0)
        return c;
    if (a->kind != b->kind)
        return a->kind < b->kind ? -1 : 1;
    return bytes_compare(a->ck, b->ck);
}

void tree_entry_put(struct buf *out, const struct tree_entry *before, const struct tree_entry *e)
{
    bool same = before && bytes_equal(before->pk, e->pk);
    buf_u8(out, (uint8_t)(e->kind | (e->damaged ? DAMAGED : 0) | (same ? SAME_PK : 0) |
                          (e->ck.n ? HAS_CK : 0)));
    if (!same)
        buf_lstr(out, e->pk);
    if (e->ck.n)
        buf_lstr(out, e->ck);
    if (!e->damaged)
        buf_be64(out, e->hash);
}

bool tree_entry_next(struct tree_entry_iter *it, struct tree_entry *out)
{
    struct cur *c = &it->cur;
    if (cur_at_end(c))
        return false;
    uint8_t flags = cur_u8(c);
    *out = (struct tree_entry){
        .kind = flags & KIND_MASK, .damaged = flags & DAMAGED, .ck = bytes_of("", 0)};
    bool good = flags < 2 * HAS_CK && out->kind >= LEVEL_HEADER && out->kind <= LEVEL_ROW;
    if (flags & SAME_PK) {
        good &= it->begun;
        out->pk = it->last.pk;
        out->token = it->last.token;
    } else {
        out->pk = cur_lstr(c);
        good &= out->pk.n <= MUTATION_PK_MAX;
        if (good && cur_ok(c))
            out->token = token_of_key(out->pk);
    }
    if (flags & HAS_CK)
        out->ck = cur_lstr(c);
    good &= out->ck.n <= MUTATION_CK_MAX + 1 && (out->kind >= LEVEL_RANGE || out->ck.n == 0);
    if (!out->damaged)
        out->hash = cur_be64(c);
    if (!good || !cur_ok(c) || (it->begun && tree_entry_compare(&it->last, out) >= 0)) {
        c->bad = true;
        c->p = c->end;
        return false;
    }
    it->last = *out;
    it->begun = true;
    return true;
}
