/* The part of a flush that writes runs: which tables get one, the files, and their listing. */
#include "storage/store_priv.h"

#include <stdlib.h>

/* A run needs room for itself, and later for its rows in the level. */
enum { ROOM_TIMES = 4 };

bool store_is_large(const struct store *s)
{
    return kv_bytes(s->env) > s->options.runs->shard_bytes_min;
}

bool table_may_have_runs(const struct store *s, const struct table *t)
{
    const struct run_policy *p = s->options.runs;
    const struct level_table *record = catalogue_record(&s->tables, t);
    return p && record && record->blocks.block_bytes > p->table_bytes_min && !table_is_local(t) &&
           (p->small_age_max_s || store_is_large(s));
}

/* Each partition changes a block at least. If the last merge has changed more, so will this one. */
bool rows_are_dense(const struct store *s, const struct table *t, uint64_t bytes,
                    uint64_t partitions)
{
    const struct run_policy *p = s->options.runs;
    uint64_t level_bytes = catalogue_record(&s->tables, t)->blocks.entry_bytes;
    uint64_t blocks = store_changed_blocks(s, t);
    blocks = blocks > partitions ? blocks : partitions;
    return bytes * 1000 >= level_bytes * p->dense_permille ||
           bytes >= blocks * p->dense_block_bytes;
}

/* True if the node's runs, with the planned ones, take less than so many quarters of its maps. */
static bool has_maps(const struct run_policy *p, size_t planned, uint32_t quarters)
{
    return p->maps_max == 0 ||
           __atomic_load_n(&p->runs_count, __ATOMIC_RELAXED) + planned < p->maps_max / 4 * quarters;
}

/* A repair flushes memtables long before they are full, and again for each session. In the level
 * their rows would rewrite a block each, and the search for recent entries would then read the
 * heads of all blocks. The runs must not become dense, because a sweep would disturb the repair. */
static bool helps_repair(const struct store *s, const struct table *t, const struct run_list *l,
                         uint64_t bytes, uint64_t partitions)
{
    for (size_t i = 0; l && i < l->count; i++)
        bytes += l->runs[i].content.blocks.entry_bytes;
    return s->runs.pins_count && !repair_must_sweep(s, t) &&
           partitions * BLOCK_BYTES > s->options.runs->table_bytes_min &&
           !rows_are_dense(s, t, bytes, partitions);
}

/* New rows must not mix with those of the level that are, or are about to be, hidden. */
static bool avoids_level(const struct run_list *l)
{
    for (size_t i = 0; l && i < l->count; i++)
        if (run_file_is_damaged(l->runs[i].file))
            return l->count < RUNS_MAX;
    return run_list_is_hiding(l) && l->count < RUNS_MAX;
}

/* A table that has runs goes on with them, since rows that overtake them would rewrite the
 * level before its sweep. */
static bool wants_run(const struct store *s, const struct table *t, uint64_t bytes,
                      uint64_t partitions, size_t planned)
{
    const struct run_list *l = catalogue_runs(&s->tables, t);
    if (partitions == 0 || !table_may_have_runs(s, t) ||
        !(store_is_large(s) || helps_repair(s, t, l, bytes, partitions)))
        return false;
    if (l && l->count)
        return l->count < RUNS_MAX && has_maps(s->options.runs, planned, 3);
    return has_maps(s->options.runs, planned, 2) && !rows_are_dense(s, t, bytes, partitions);
}

static bool has_room(struct store *s)
{
    uint64_t needed = ROOM_TIMES * memtable_bytes(s->frozen) + store_run_stats(s, NULL).bytes;
    return !store_has_pressure(s, DISK_FAILED_FLUSH) && !store_has_pressure(s, DISK_IS_SHORT) &&
           (s->options.room == NULL || room_spare_bytes(s->options.room) > needed);
}

/* The entries of an index are in one partition, but are spread like the partitions of a table. */
static uint64_t count_keys(const struct memtable *m, const struct table *t,
                           const struct memtable_table *content)
{
    struct memtable_partition p;
    return t->base && memtable_find(m, t->slot, TOKEN_MIN, bytes_str(""), &p)
               ? p.rows_count
               : content->partitions_count;
}

void run_flush_plan(struct run_flush *f, struct store *s, struct now now)
{
    struct memtable_table m;
    bool is_roomy = s->options.runs && has_room(s);
    for (size_t i = 0; memtable_table_next(s->frozen, &i, &m);) {
        const struct table *t = schema_table_by_id(s->schema, &m.table_id);
        uint64_t bytes = memtable_bytes(s->frozen);
        bytes = m.applied_bytes < bytes ? m.applied_bytes : bytes;
        if (t == NULL || t->slot != m.slot || t->incarnation != m.incarnation)
            continue;
        uint64_t keys = count_keys(s->frozen, t, &m);
        if (keys == 0 || !avoids_level(catalogue_runs(&s->tables, t))) {
            if (!wants_run(s, t, bytes, keys, f->count) || (s->runs.lacks_room = !is_roomy))
                continue;
        }
        uint64_t number = s->runs.next_number++;
        f->runs = xrealloc(f->runs, (f->count + 1) * sizeof *f->runs);
        f->runs[f->count++] = (struct planned_run){
            .slot = m.slot,
            .is_of_index = t->base != NULL,
            .bytes = memtable_bytes(s->frozen),
            .keys = keys,
            .run = {.first = number, .last = number, .made_s = wall_s(now.wall)}};
    }
}

static err_t write_some(struct run_flush *f, const struct store *s, const struct schema *schema,
                        const struct memtable *m, struct large_list *large, uint64_t work_max,
                        bool *done)
{
    const struct planned_run *p = &f->runs[f->at];
    struct run_writer *w = &f->writer;
    struct memtable_table content;
    ensure(memtable_table_find(m, p->slot, &content));
    if (w->draft == NULL) {
        *w = (struct run_writer){.run = p->run};
        memtable_walk_begin(&f->walk, m, p->slot);
        TRY(run_writer_open(w, s, p->bytes, p->keys));
    }
    err_t err = run_writer_begin(w, s, schema_table_by_id(schema, &content.table_id));
    if (err == OK)
        err = run_writer_add(w, &f->walk, large, work_max, done);
    TRY(run_writer_commit(w, err));
    return *done ? run_writer_finish(w) : OK;
}

void run_flush_step(struct run_flush *f, const struct store *s, const struct schema *schema,
                    const struct memtable *m, struct large_list *large, uint64_t work_max)
{
    bool done = false;
    struct planned_run *p = &f->runs[f->at];
    err_t err = write_some(f, s, schema, m, large, work_max, &done);
    if (err != OK)
        run_file_free(run_writer_abandon(&f->writer), s->runs.directory);
    p->is_written = err == OK && done;
    if (p->is_written)
        p->run = f->writer.run;
    f->at += err != OK || done;
}

bool run_flush_has(const struct run_flush *f, uint32_t slot)
{
    for (size_t i = 0; i < f->count; i++)
        if (f->runs[i].slot == slot)
            return f->runs[i].is_written;
    return false;
}

err_t run_flush_list(struct run_flush *f, bool of_indexes, struct kv_txn *txn,
                     struct catalogue *tables)
{
    for (const struct planned_run *p = f->runs; p < f->runs + f->count; p++) {
        if (!p->is_written || p->is_of_index != of_indexes)
            continue;
        struct run_list *l = run_lists_get(&tables->runs, catalogue_find(tables, p->slot)->kv_slot);
        f->was_listed = true;
        run_list_add(l, &p->run);
        TRY(run_lists_store(&tables->runs, txn, l));
    }
    return OK;
}

void run_flush_end(struct run_flush *f, struct store *s, err_t err)
{
    /* A commit that has failed otherwise may be on the disk all the same. The next start knows. */
    bool is_unsure = f->was_listed && err != OK && err != ERR_DISK_FULL;
    if (f->writer.draft)
        store_runs_retire(s, run_writer_abandon(&f->writer));
    for (const struct planned_run *p = f->runs; p < f->runs + f->count; p++) {
        s->runs.totals.flush_written_bytes += p->run.identity.bytes;
        /* Restored rows may be older than any tombstone. */
        if (p->is_written && s->runs.restored_seq <= s->flushed_seq)
            store_runs_note_flushed(s, &p->run);
        if (p->is_written && !is_unsure)
            store_runs_retire(s, run_file_new(p->run.first, p->run.last));
    }
    free(f->runs);
    buf_free(&f->suspects);
    buf_free(&f->walk.position.ck);
}
