/* Keeps a store's open runs in step with its catalogue, and gives them to reads. */
#include "storage/index/entries.h"
#include "storage/store_priv.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct run_policy run_policy_default(size_t shard_bytes_min)
{
    return (struct run_policy){.shard_bytes_min = shard_bytes_min,
                               .table_bytes_min = 1 << 20,
                               .filter_bytes_min = 8 << 20,
                               .dense_permille = 250,
                               .dense_block_bytes = 16 << 10,
                               .fan_in = 8,
                               .slice_rows = 256,
                               .age_max_s = 30 * 24 * 3600,
                               .small_age_max_s = 10 * 60,
                               .sweeps_max = 1};
}

/* --- Files ------------------------------------------------------------------------------------ */

static void files_add(struct run_files *all, struct run_file *f)
{
    all->items = xrealloc(all->items, (all->count + 1) * sizeof *all->items);
    all->items[all->count++] = f;
}

static void files_close(struct run_files *all)
{
    for (size_t i = 0; i < all->count; i++)
        run_file_free(all->items[i], NULL);
    free(all->items);
}

/* The listed files are in the order of their numbers. Returns the place of the file with these, or
 * where it belongs. */
static size_t listed_place(const struct store *s, uint64_t first, uint64_t last)
{
    size_t low = 0, high = s->runs.listed.count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        const struct run_file *f = s->runs.listed.items[middle];
        if (f->first != first ? f->first < first : f->last < last)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct run_file *find_listed(const struct store *s, uint64_t first, uint64_t last)
{
    size_t at = listed_place(s, first, last);
    struct run_file *f = at < s->runs.listed.count ? s->runs.listed.items[at] : NULL;
    return f && f->first == first && f->last == last ? f : NULL;
}

static void add_listed(struct store *s, struct run_file *f)
{
    struct run_files *all = &s->runs.listed;
    size_t at = listed_place(s, f->first, f->last);
    files_add(all, f);
    memmove(all->items + at + 1, all->items + at, (all->count - 1 - at) * sizeof f);
    all->items[at] = f;
}

static void count_for_node(struct store *s, size_t before, size_t after)
{
    if (s->options.runs)
        __atomic_fetch_add(&s->options.runs->runs_count, (uint32_t)(after - before),
                           __ATOMIC_RELAXED);
}

void store_runs_open(struct store *s, const char *directory)
{
    struct buf path = {0};
    buf_printf(&path, "%s/" KV_RUNS_DIRECTORY, directory);
    buf_u8(&path, 0);
    s->runs.directory = (char *)path.p;
    s->runs.next_number = 1;
}

void store_runs_close(struct store *s)
{
    store_run_jobs_close(s);
    count_for_node(s, s->runs.listed.count, 0);
    files_close(&s->runs.listed);
    files_close(&s->runs.retired);
    buf_free(&s->runs.paused_ids);
    run_place_free(&s->runs.unhiding.place);
    free(s->runs.pins);
    free(s->runs.directory);
}

void store_runs_retire(struct store *s, struct run_file *f)
{
    if (find_listed(s, f->first, f->last))
        run_file_free(f, NULL);
    else
        files_add(&s->runs.retired, f);
}

void store_runs_note_flushed(struct store *s, const struct run *r)
{
    struct run_file *f = find_listed(s, r->first, r->last);
    if (f)
        __atomic_store_n(&f->is_unrepaired, true, __ATOMIC_RELAXED);
}

static void take_run(struct store *s, struct run *r)
{
    struct run_file *f = find_listed(s, r->first, r->last);
    if (f == NULL)
        add_listed(s, f = run_file_new(r->first, r->last));
    if (f->err == ERR_IO) { /* it is new, or the last attempt may not be final */
        f->err = kv_immutable_open(s->runs.directory, f->name, r->identity, &f->env, &f->filter);
        f->times = f->env ? run_times_get(f->env) : RUN_TIMES_UNKNOWN;
    }
    f->is_listed = true;
    r->file = f;
    if (r->last >= s->runs.next_number)
        s->runs.next_number = r->last + 1;
}

void store_runs_look(struct store *s)
{
    struct run_files *listed = &s->runs.listed;
    struct run_lists *lists = &s->tables.runs;
    size_t before = listed->count, kept = 0;
    for (size_t i = 0; i < listed->count; i++)
        listed->items[i]->is_listed = false;
    for (size_t i = 0; i < lists->count; i++) {
        lists->items[i].slot = UINT32_MAX;
        for (size_t k = 0; k < lists->items[i].count; k++)
            take_run(s, &lists->items[i].runs[k]);
        for (size_t k = 0; k < lists->items[i].hidden.count; k++)
            take_run(s, &lists->items[i].hidden.runs[k]);
    }
    for (uint32_t slot = 0; lists->count && slot < s->tables.cap; slot++) {
        const struct level_table *t = s->tables.by_slot[slot];
        struct run_list *l = t ? run_lists_find(lists, t->kv_slot) : NULL;
        if (l)
            l->slot = slot;
    }
    for (size_t i = 0; i < listed->count; i++) {
        struct run_file *f = listed->items[i];
        if (f->is_listed)
            listed->items[kept++] = f;
        else
            files_add(&s->runs.retired, f);
    }
    listed->count = kept;
    count_for_node(s, before, kept);
    s->runs.missed = NULL;
    s->runs.throttle.is_on &= listed->count > 0;
}

void store_runs_find_strays(struct store *s)
{
    struct buf names = {0};
    kv_immutable_list(s->runs.directory, &names);
    for (size_t at = 0; at < names.n; at += strlen((char *)names.p + at) + 1) {
        const char *name = (char *)names.p + at;
        char *rest;
        uint64_t first = strtoull(name, &rest, 10);
        uint64_t last = *rest == '-' ? strtoull(rest + 1, NULL, 10) : 0;
        struct run_file *f = run_file_new(first, last);
        if (strcmp(f->name, name) != 0 || first > last || last > INT64_MAX) { /* not ours */
            run_file_free(f, NULL);
            continue;
        }
        if (last >= s->runs.next_number)
            s->runs.next_number = last + 1;
        store_runs_retire(s, f);
    }
    buf_free(&names);
}

void store_runs_tell_time(struct store *s, struct now now)
{
    bool has_closed = false;
    for (size_t i = 0; i < s->runs.listed.count; i++) {
        struct run_file *f = s->runs.listed.items[i];
        has_closed |= f->err == ERR_IO;
        if (f->env)
            kv_tell_time(f->env, now.mono.us / 1000000);
        run_reader_renew(&f->reader);
    }
    if (has_closed && !store_is_busy(s)) /* a purge looks at the files */
        store_runs_look(s);
}

/* --- Tables ----------------------------------------------------------------------------------- */

struct run_list *catalogue_runs(const struct catalogue *c, const struct table *t)
{
    const struct level_table *record = c->runs.count ? catalogue_record(c, t) : NULL;
    return record ? run_lists_find(&c->runs, record->kv_slot) : NULL;
}

uint64_t catalogue_rows(const struct catalogue *c, const struct table *t)
{
    const struct level_table *record = catalogue_record(c, t);
    const struct run_list *l = catalogue_runs(c, t);
    uint64_t rows = record ? record->rows + record->statics : 0;
    for (size_t i = 0; l && i < l->count; i++)
        rows += run_live_part(&l->runs[i], l->runs[i].content.rows + l->runs[i].content.statics);
    return rows;
}

const struct table *store_table_of_runs(const struct store *s, const struct run_list *l)
{
    return record_table(s->schema, catalogue_find(&s->tables, l->slot));
}

bool store_has_runs(const struct store *s, const struct table *t)
{
    const struct run_list *l = catalogue_runs(&s->tables, t);
    return l && l->count;
}

/* --- Reads ------------------------------------------------------------------------------------ */

err_t store_runs_for_read(struct store *s, const struct run_list *l, const struct read_command *cmd,
                          const struct read_position *pos, bool leaves_cold,
                          const struct run_reader *readers[RUNS_MAX], size_t *count)
{
    bool has_one_key = !cmd->is_range && cmd->keys_count == 1;
    struct token token = has_one_key ? token_of_key(cmd->keys[0]) : TOKEN_MIN;
    if (cmd->table->base)
        token = token_of_key(entries_term_of_read(cmd));
    *count = 0;
    if (l->lost.count && read_meets_tokens(cmd, pos, &l->lost))
        return ERR_CORRUPT;
    for (const struct run *r = l->runs; r < l->runs + l->count; r++) {
        struct run_reader *reader = &r->file->reader;
        if ((has_one_key && run_excludes(r, token, leaves_cold)) || !run_concerns(r, cmd, pos))
            continue;
        TRY(run_reader_begin(reader, r, s->hash_seed));
        kv_reader_leave_cold(reader->view.map.txn, leaves_cold);
        readers[(*count)++] = reader;
    }
    return OK;
}

void store_runs_note_miss(struct store *s, const struct run_reader *const *readers, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (kv_reader_has_missed(readers[i]->view.map.txn))
            s->runs.missed = readers[i]->run->file;
}

/* Two files may get the same number. A read is then served too early or too late, not wrongly. */
static uint64_t fetch_number(const struct run_file *f)
{
    return f->first % ((1u << (64 - RUN_FETCH_SHIFT)) - 1) + 1;
}

uint64_t store_runs_fetch(struct store *s)
{
    struct run_file *f = s->runs.missed;
    s->runs.missed = NULL;
    return fetch_number(f) << RUN_FETCH_SHIFT | kv_reader_fetch(f->reader.view.map.txn);
}

bool store_runs_have_fetched(struct store *s, uint64_t fetch)
{
    for (size_t i = 0; i < s->runs.listed.count; i++) {
        const struct run_file *f = s->runs.listed.items[i];
        if (fetch_number(f) == fetch >> RUN_FETCH_SHIFT && f->reader.view.map.txn)
            return kv_reader_has_fetched(f->reader.view.map.txn,
                                         fetch & (((uint64_t)1 << RUN_FETCH_SHIFT) - 1));
    }
    return true;
}
