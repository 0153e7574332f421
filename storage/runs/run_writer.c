/* See run_writer.h. */
#include "storage/runs/run_writer.h"

#include "storage/index/entries.h"
#include "storage/level/bloom.h"
#include "storage/store_priv.h"

/* The map costs address space only. Long keys and half-empty blocks can take several times the
 * bytes of their rows. */
enum { MAP_TIMES = 8, MAP_BYTES_MIN = 16 << 20 };

err_t run_writer_open(struct run_writer *w, const struct store *s, uint64_t bytes,
                      uint64_t partitions)
{
    w->draft = run_file_new(w->run.first, w->run.last);
    w->run.content = (struct level_table){.kv_slot = RUN_KV_SLOT};
    w->times = RUN_TIMES_EMPTY;
    bloom_begin(&w->filter, partitions);
    return kv_draft_open(s->runs.directory, w->draft->name, MAP_TIMES * bytes + MAP_BYTES_MIN,
                         RUN_KV_SLOT + 1, &w->draft->env);
}

static void note_times(struct level_writer *level, enum level_kind kind, struct bytes payload)
{
    run_times_add(&container_of(level, struct run_writer, level)->times, kind, payload);
}

err_t run_writer_begin(struct run_writer *w, const struct store *s, const struct table *t)
{
    struct level_setup setup = store_setup(s, t);
    setup.makes_extents = false; /* its rows never change */
    /* A run is soon rewritten, so it is not worth slow compression. One packing serves for all of
     * it, though the table's options may change meanwhile. */
    if (w->run.content.blocks.packing.way != PACK_NONE)
        setup.packing = w->run.content.blocks.packing;
    else if (setup.packing.way != PACK_PLAIN)
        setup.packing = (struct packing){.way = PACK_LZ4};
    w->rules = (struct merge_rules){.table = t, .horizon_s = INT64_MIN, .purged = &w->purged};
    w->level = (struct level_writer){.sees_entry = t->base ? NULL : note_times};
    w->work = 0;
    w->txn = NULL;
    TRY(kv_write_begin(w->draft->env, &w->txn));
    TRY(kv_slot_create(w->txn, RUN_KV_SLOT));
    return level_writer_begin(&w->level, w->txn, &w->run.content, &setup);
}

static void note_row(struct run_writer *w, const struct memtable_partition *p, bool is_last)
{
    struct memtable_rows rows;
    struct memtable_row row;
    struct run_bound *bound = is_last ? &w->run.greatest_ck : &w->run.least_ck;
    memtable_rows_begin(p, slice_all.lower, slice_all.upper, is_last, &rows);
    if (!memtable_rows_next(&rows, &row))
        return;
    struct bytes ck = bytes_of(row.ck.p, row.ck.n < RUN_BOUND_BYTES ? row.ck.n : RUN_BOUND_BYTES);
    int order = bytes_compare(ck, run_bound_bytes(bound));
    if (!w->has_row || (is_last ? order > 0 : order < 0)) {
        bound->n = (uint8_t)ck.n;
        if (ck.n)
            memcpy(bound->b, ck.p, ck.n);
    }
    w->has_row |= is_last;
}

static void note_entry(void *writer, struct bytes entry)
{
    struct run_writer *w = writer;
    bloom_add(&w->filter, entries_filter_key(index_of_entries(w->rules.table), entry));
    w->run.partitions++;
}

static void note_partition(void *writer, const struct memtable_partition *p)
{
    struct run_writer *w = writer;
    w->run.partitions += w->run.partitions == 0 || p->token.value != w->last_token.value;
    w->last_token = p->token;
    bloom_add(&w->filter, p->token);
    if (w->rules.table->ck_count) {
        note_row(w, p, false);
        note_row(w, p, true);
    }
}

err_t run_writer_add(struct run_writer *w, struct memtable_walk *walk, struct large_list *large,
                     uint64_t work_max, bool *done)
{
    struct merge_watch watch = {.large = large,
                                .corrupt = &w->corrupt,
                                .begins = note_partition,
                                .adds_entry = note_entry,
                                .ctx = w};
    return merge_partitions(&w->level, &w->rules, walk, &watch, work_max, &w->work, done);
}

err_t run_writer_commit(struct run_writer *w, err_t err)
{
    err = level_writer_end(&w->level, err);
    if (err == OK && w->level.sees_entry)
        err = run_times_put(w->txn, &w->times);
    /* The disk has given back something else than was just written. */
    if (err == OK && (w->corrupt || w->run.content.blocks.damages))
        err = ERR_CORRUPT;
    if (err != OK) {
        if (w->txn)
            kv_write_abort(w->txn);
        return err;
    }
    TRY(kv_write_commit(w->txn));
    return kv_draft_write_out(w->draft->env);
}

err_t run_writer_finish(struct run_writer *w)
{
    bloom_finish(&w->filter, w->run.first);
    TRY(kv_draft_finish(w->draft->env, buf_bytes(&w->filter), &w->run.identity));
    run_file_free(run_writer_abandon(w), NULL);
    return OK;
}

struct run_file *run_writer_abandon(struct run_writer *w)
{
    struct run_file *f = w->draft ? w->draft : run_file_new(w->run.first, w->run.last);
    w->draft = NULL;
    buf_free(&w->filter);
    return f;
}
