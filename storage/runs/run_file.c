/* See run_file.h. */
#include "storage/runs/run_file.h"

#include "storage/level/bloom.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct run_file *run_file_new(uint64_t first, uint64_t last)
{
    struct run_file *f = xcalloc(1, sizeof *f);
    snprintf(f->name, sizeof f->name, "%" PRIu64 "-%" PRIu64 ".mdb", first, last);
    f->first = first;
    f->last = last;
    f->err = ERR_IO;
    f->times = RUN_TIMES_UNKNOWN;
    return f;
}

void run_file_free(struct run_file *f, const char *directory)
{
    run_reader_end(&f->reader);
    kv_close(f->env);
    if (directory)
        kv_immutable_remove(directory, f->name);
    free(f);
}

bool run_file_is_damaged(struct run_file *f)
{
    struct map_memory *memory = f->reader.view.map.memory;
    f->is_damaged |= f->err == ERR_CORRUPT || (f->env && kv_is_damaged(f->env)) ||
                     (memory && map_memory_damage(memory));
    return f->is_damaged;
}

/* --- Readers ---------------------------------------------------------------------------------- */

static err_t open_map(struct entry_map *m, struct kv_env *env)
{
    if (m->txn == NULL) {
        TRY(kv_reader_new(env, &m->txn));
        TRY(kv_reader_renew(m->txn));
    }
    err_t err = kv_cursor_new(m->txn, RUN_KV_SLOT, &m->kv);
    if (err != OK)
        return err == ERR_NOT_FOUND ? ERR_CORRUPT : err;
    m->slot = RUN_KV_SLOT;
    m->memory = map_memory_new();
    return OK;
}

err_t run_reader_begin(struct run_reader *r, const struct run *run, uint64_t hash_seed)
{
    const struct run_file *f = run->file;
    if (__builtin_expect(r->view.map.kv == NULL, 0))
        TRY(f->env ? open_map(&r->view.map, f->env) : f->err);
    r->run = run;
    r->filter = f->filter;
    r->view.table = &run->content;
    r->view.map.state = &run->content.blocks;
    r->view.hash_seed = hash_seed;
    return OK;
}

void run_reader_renew(struct run_reader *r)
{
    if (r->view.map.kv == NULL)
        return;
    map_memory_forget(r->view.map.memory);
    kv_reader_reset(r->view.map.txn);
    ensure(kv_reader_renew(r->view.map.txn) == OK); /* LMDB has no part in it */
}

void run_reader_end(struct run_reader *r)
{
    kv_cursor_free(r->view.map.kv);
    map_memory_free(r->view.map.memory);
    kv_reader_free(r->view.map.txn);
    *r = (struct run_reader){0};
}

err_t run_reader_may_have(const struct run_reader *r, struct token token, bool *out)
{
    *out = false;
    if (r->run->void_tokens.count && token_set_has(&r->run->void_tokens, token))
        return OK;
    TRY(kv_reader_may_touch(r->view.map.txn, bloom_line(r->filter, token)));
    *out = bloom_may_have(r->filter, r->run->first, token);
    return OK;
}

/* --- Which runs a read needs ------------------------------------------------------------------ */

bool run_excludes(const struct run *r, struct token token, bool leaves_cold)
{
    const struct run_file *f = r->file;
    const struct kv_txn *txn = f->reader.view.map.txn;
    return txn && (!leaves_cold || kv_reader_knows_warm(txn, bloom_line(f->filter, token).p)) &&
           !bloom_may_have(f->filter, r->first, token);
}

int64_t runs_least_us(const struct run_list *l, struct token token)
{
    int64_t least_us = INT64_MAX;
    if (l && l->hidden.tokens.count && token_set_has(&l->hidden.tokens, token))
        return INT64_MIN;
    for (size_t i = 0; l && i < l->count; i++) {
        const struct run *r = &l->runs[i];
        if (r->file->times.least_us < least_us && !token_set_has(&r->void_tokens, token) &&
            (r->file->env == NULL || bloom_may_have(r->file->filter, r->first, token)))
            least_us = r->file->times.least_us;
    }
    return least_us;
}

/* Returns the tokens that a range read has left. They may be none. */
static struct token_span span_left(const struct read_command *cmd, const struct read_position *pos)
{
    struct token_span s = {pos->set ? token_of_key(pos->pk) : cmd->start, cmd->end};
    s.after.value -= (pos->set || cmd->start_inclusive) && s.after.value > INT64_MIN;
    s.to.value -= cmd->end_exclusive && s.to.value > INT64_MIN;
    return s;
}

bool read_meets_tokens(const struct read_command *cmd, const struct read_position *pos,
                       const struct token_set *tokens)
{
    struct token_span found;
    if (cmd->is_range) {
        struct token_span left = span_left(cmd, pos);
        return token_set_next(tokens, left.after, &found) && found.after.value < left.to.value;
    }
    for (size_t i = 0; i < cmd->keys_count; i++)
        if (token_set_has(tokens, token_of_key(cmd->keys[i])))
            return true;
    return false;
}

static bool is_void_in(const struct run *r, const struct read_command *cmd,
                       const struct read_position *pos)
{
    struct token_span found;
    if (cmd->is_range) {
        struct token_span left = span_left(cmd, pos);
        return token_set_next(&r->void_tokens, left.after, &found) &&
               found.after.value == left.after.value && found.to.value >= left.to.value;
    }
    for (size_t i = 0; i < cmd->keys_count; i++)
        if (!token_set_has(&r->void_tokens, token_of_key(cmd->keys[i])))
            return false;
    return true;
}

/* Both bounds are cut short, so each says only that no key is less, or begins with more. */
static bool is_outside_slices(const struct run *r, const struct read_command *cmd)
{
    const struct level_table *t = &r->content;
    if (t->statics || t->deletions || t->ranges || cmd->table->statics_in_rows ||
        cmd->slices_count == 0)
        return false;
    struct bytes lower = cmd->slices[0].lower, upper = cmd->slices[cmd->slices_count - 1].upper;
    lower.n = lower.n < RUN_BOUND_BYTES ? lower.n : RUN_BOUND_BYTES;
    return bytes_compare(upper, run_bound_bytes(&r->least_ck)) <= 0 ||
           bytes_compare(lower, run_bound_bytes(&r->greatest_ck)) > 0;
}

bool run_concerns(const struct run *r, const struct read_command *cmd,
                  const struct read_position *pos)
{
    return !(r->void_tokens.count && is_void_in(r, cmd, pos)) &&
           !(cmd->table->ck_count && is_outside_slices(r, cmd));
}
