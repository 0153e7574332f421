/* See run_list.h. */
#include "storage/runs/run_list.h"

#include "storage/runs/corrections.h"

#include <stdlib.h>

enum { KEY_BYTES = 5 };

/* --- In memory -------------------------------------------------------------------------------- */

struct run_list *run_lists_get(struct run_lists *all, uint32_t kv_slot)
{
    struct run_list *l = run_lists_find(all, kv_slot);
    if (l)
        return l;
    all->items = xrealloc(all->items, (all->count + 1) * sizeof *all->items);
    all->items[all->count] = (struct run_list){.kv_slot = kv_slot};
    return &all->items[all->count++];
}

static void add_run(struct run **runs, size_t *count, const struct run *r)
{
    *runs = xrealloc(*runs, (*count + 1) * sizeof **runs);
    struct run *added = &(*runs)[(*count)++];
    *added = *r;
    added->summed = token_set_copy(&r->summed);
    added->void_tokens = token_set_copy(&r->void_tokens);
}

void run_list_add(struct run_list *l, const struct run *r)
{
    add_run(&l->runs, &l->count, r);
}

void run_list_add_hidden(struct run_list *l, const struct run *r)
{
    add_run(&l->hidden.runs, &l->hidden.count, r);
}

struct run_list run_list_copy(const struct run_list *l)
{
    const struct hidden_rows *h = &l->hidden;
    struct run_list copy = {.kv_slot = l->kv_slot,
                            .slot = l->slot,
                            .lost = token_set_copy(&l->lost),
                            .hidden = {.tokens = token_set_copy(&h->tokens),
                                       .in_level = token_set_copy(&h->in_level),
                                       .is_copied = h->is_copied}};
    for (size_t i = 0; i < l->count; i++)
        run_list_add(&copy, &l->runs[i]);
    for (size_t i = 0; i < h->count; i++)
        run_list_add_hidden(&copy, &h->runs[i]);
    return copy;
}

struct run_lists run_lists_copy(const struct run_lists *all)
{
    struct run_lists copy = {0};
    if (all->count)
        copy.items = xmalloc(all->count * sizeof *copy.items);
    for (; copy.count < all->count; copy.count++)
        copy.items[copy.count] = run_list_copy(&all->items[copy.count]);
    return copy;
}

static void run_free(struct run *r)
{
    token_set_free(&r->void_tokens);
    token_set_free(&r->summed);
}

void run_list_drop_hidden(struct run_list *l, size_t at)
{
    run_free(&l->hidden.runs[at]);
    l->hidden.runs[at] = l->hidden.runs[--l->hidden.count];
}

void run_list_close_holes(struct run_list *l)
{
    while (l->hidden.count)
        run_list_drop_hidden(l, 0);
    free(l->hidden.runs);
    token_set_free(&l->hidden.tokens);
    token_set_free(&l->hidden.in_level);
    l->hidden = (struct hidden_rows){0};
    token_set_free(&l->lost);
}

void run_list_free(struct run_list *l)
{
    for (size_t i = 0; i < l->count; i++)
        run_free(&l->runs[i]);
    free(l->runs);
    run_list_close_holes(l);
    *l = (struct run_list){.kv_slot = l->kv_slot};
}

void run_lists_free(struct run_lists *all)
{
    for (size_t i = 0; i < all->count; i++)
        run_list_free(&all->items[i]);
    free(all->items);
    *all = (struct run_lists){0};
}

static void remove_run(struct run_list *l, size_t at)
{
    run_free(&l->runs[at]);
    memmove(l->runs + at, l->runs + at + 1, (--l->count - at) * sizeof *l->runs);
}

/* What became void in all inputs while they were compacted is void in the output. What is void in
 * only some was so before, and was left out. The corrections of the inputs add up to its own. */
void run_list_replace(struct run_list *l, const struct run *output)
{
    size_t at = 0;
    while (at < l->count && l->runs[at].first < output->first)
        at++;
    if (at == l->count || l->runs[at].last > output->last)
        return;
    struct run *r = &l->runs[at];
    struct run merged = *output;
    merged.void_tokens = r->void_tokens;
    merged.summed = r->summed;
    merged.made_s = r->made_s;
    for (; at + 1 < l->count && r[1].last <= output->last; remove_run(l, at + 1)) {
        token_set_change(TOKENS_OF_BOTH, &merged.void_tokens, &r[1].void_tokens);
        token_set_change(TOKENS_OF_BOTH, &merged.summed, &r[1].summed);
    }
    *r = merged;
}

static bool includes(const struct token_set *all, const struct token_set *some)
{
    struct token_set others = token_set_combine(TOKENS_OF_FIRST_ALONE, some, all);
    bool has_others = others.count > 0;
    token_set_free(&others);
    return !has_others;
}

bool run_list_set_summed(struct run_list *l, size_t count, const struct token_set *tokens)
{
    bool changes = false;
    for (size_t i = 0; i < count; i++) {
        changes |= !includes(&l->runs[i].summed, tokens);
        token_set_change(TOKENS_OF_EITHER, &l->runs[i].summed, tokens);
    }
    return changes;
}

bool run_list_clear_summed(struct run_list *l)
{
    bool changes = false;
    for (size_t i = 0; i < l->count; i++) {
        changes |= l->runs[i].summed.count > 0;
        l->runs[i].summed.count = 0;
    }
    return changes;
}

bool run_list_is_live_in(const struct run_list *l, uint64_t last, const struct token_set *tokens)
{
    for (size_t i = 0; i < l->count && l->runs[i].last <= last; i++)
        if (!includes(&l->runs[i].void_tokens, tokens))
            return true;
    return false;
}

void run_list_void_one(struct run_list *l, size_t at, const struct token_set *tokens)
{
    token_set_change(TOKENS_OF_EITHER, &l->runs[at].void_tokens, tokens);
    for (size_t i = 0; i < l->count; i++)
        if (l->runs[i].summed.count)
            token_set_change(TOKENS_OF_FIRST_ALONE, &l->runs[i].summed, tokens);
}

bool run_list_void(struct run_list *l, uint64_t last, const struct token_set *tokens)
{
    if (!run_list_is_live_in(l, last, tokens))
        return false;
    for (size_t i = 0; i < l->count && l->runs[i].last <= last; i++)
        run_list_void_one(l, i, tokens);
    return true;
}

/* Returns the hidden run that has the same file. A new one is void everywhere. */
static struct run *hidden_twin(struct run_list *l, const struct run *r)
{
    for (struct run *h = l->hidden.runs; h < l->hidden.runs + l->hidden.count; h++)
        if (h->first == r->first && h->last == r->last)
            return h;
    run_list_add_hidden(l, r);
    struct run *h = &l->hidden.runs[l->hidden.count - 1];
    token_set_include(&h->void_tokens, TOKEN_MIN, TOKEN_MAX);
    return h;
}

bool run_list_hide_one(struct run_list *l, size_t at, const struct token_set *tokens)
{
    const struct run *r = &l->runs[at];
    struct token_set live = token_set_combine(TOKENS_OF_FIRST_ALONE, tokens, &r->void_tokens);
    bool is_live = live.count > 0;
    if (is_live) {
        token_set_change(TOKENS_OF_FIRST_ALONE, &hidden_twin(l, r)->void_tokens, &live);
        token_set_change(TOKENS_OF_EITHER, &l->hidden.tokens, tokens);
        run_list_void_one(l, at, tokens);
    }
    token_set_free(&live);
    return is_live;
}

void run_list_hide_level(struct run_list *l, const struct token_set *tokens)
{
    token_set_change(TOKENS_OF_EITHER, &l->hidden.tokens, tokens);
    token_set_change(TOKENS_OF_EITHER, &l->hidden.in_level, tokens);
    l->hidden.is_copied = false;
}

static uint64_t void_width(const struct run *r)
{
    uint64_t width = 0;
    for (size_t i = 0; i < r->void_tokens.count; i++) {
        const struct token_span *s = &r->void_tokens.spans[i];
        width += (uint64_t)s->to.value - (uint64_t)s->after.value;
    }
    return width;
}

uint64_t run_live_part(const struct run *r, uint64_t bytes)
{
    return bytes - (uint64_t)((unsigned __int128)bytes * void_width(r) >> 64);
}

/* --- In the meta slot ------------------------------------------------------------------------- */

static struct bytes key_of(uint8_t key[KEY_BYTES], uint8_t kind, uint32_t kv_slot)
{
    key[0] = kind;
    store_be32(key + 1, kv_slot);
    return bytes_of(key, KEY_BYTES);
}

enum { NUMBERS = 11 };
struct numbers {
    uint64_t *of[NUMBERS];
};
/* The fields that are stored as varints, in their order. */
static struct numbers numbers_of(struct run *r)
{
    struct level_table *t = &r->content;
    return (struct numbers){{&r->first, &r->last, &r->identity.bytes, &r->partitions, &t->rows,
                             &t->statics, &t->deletions, &t->ranges, &t->long_pks,
                             &t->blocks.block_bytes, &t->blocks.entry_bytes}};
}

static void put_run(struct buf *b, struct run *r)
{
    struct numbers numbers = numbers_of(r);
    for (size_t i = 0; i < NUMBERS; i++)
        buf_varint(b, *numbers.of[i]);
    buf_be32(b, r->identity.stamp);
    buf_zigzag(b, INT64_MIN); /* `since`, which is not read */
    buf_zigzag(b, r->made_s);
    buf_lstr(b, run_bound_bytes(&r->least_ck));
    buf_lstr(b, run_bound_bytes(&r->greatest_ck));
    token_set_put(b, &r->void_tokens);
}

static void take_bound(struct cur *c, struct run_bound *out)
{
    struct bytes b = cur_lstr(c);
    c->bad |= b.n > RUN_BOUND_BYTES;
    if (cur_ok(c) && b.n)
        memcpy(out->b, b.p, out->n = (uint8_t)b.n);
}

static void take_run(struct cur *c, struct run *r)
{
    struct numbers numbers = numbers_of(r);
    r->content.kv_slot = RUN_KV_SLOT;
    for (size_t i = 0; i < NUMBERS; i++)
        *numbers.of[i] = cur_varint(c);
    r->identity.stamp = cur_be32(c);
    cur_zigzag(c);
    r->made_s = cur_zigzag(c);
    take_bound(c, &r->least_ck);
    take_bound(c, &r->greatest_ck);
    token_set_read(c, &r->void_tokens);
}

err_t run_list_decode(struct run_list *l, struct bytes payload)
{
    struct cur c = cur_of(payload);
    token_set_read(&c, &l->lost);
    for (uint64_t before = 0; cur_ok(&c) && !cur_at_end(&c);) {
        struct run r = {0};
        take_run(&c, &r);
        c.bad |= r.first <= before || r.last < r.first || l->count == RUNS_MAX;
        before = r.last;
        if (cur_ok(&c))
            run_list_add(l, &r);
        token_set_free(&r.void_tokens);
    }
    return cur_ok(&c) ? OK : ERR_CORRUPT;
}

void run_list_encode(const struct run_list *l, struct buf *out)
{
    token_set_put(out, &l->lost);
    for (size_t i = 0; i < l->count; i++)
        put_run(out, &l->runs[i]);
}

static void take_hidden(struct cur *c, struct run_list *l)
{
    token_set_read(c, &l->hidden.tokens);
    token_set_read(c, &l->hidden.in_level);
    l->hidden.is_copied = cur_u8(c);
    while (cur_ok(c) && !cur_at_end(c)) {
        struct run r = {0};
        take_run(c, &r);
        if (cur_ok(c))
            run_list_add_hidden(l, &r);
        token_set_free(&r.void_tokens);
    }
}

err_t run_lists_decode(struct run_lists *all, struct bytes key, struct bytes value)
{
    struct bytes payload;
    if (key.n != KEY_BYTES)
        return ERR_CORRUPT;
    TRY(value_decode(key, value, &payload));
    if (key.p[0] == 'r')
        return run_list_decode(run_lists_get(all, load_be32(key.p + 1)), payload);
    struct run_list *l = run_lists_find(all, load_be32(key.p + 1));
    struct cur c = cur_of(payload);
    if (key.p[0] == 'h' && (l == NULL || l->lost.count == 0))
        return OK; /* release 0.2.4 has closed the holes, and left this record */
    if (l == NULL)
        return ERR_CORRUPT;
    if (key.p[0] == 'h')
        take_hidden(&c, l);
    for (size_t i = 0; key.p[0] == 'u' && i < l->count; i++)
        token_set_read(&c, &l->runs[i].summed);
    return cur_ok(&c) && cur_at_end(&c) ? OK : ERR_CORRUPT;
}

bool run_list_has_summed(const struct run_list *l, struct kv_txn *txn)
{
    uint8_t key[KEY_BYTES];
    struct bytes value;
    return kv_get(txn, LEVEL_META_SLOT, key_of(key, 'u', l->kv_slot), &value) == OK;
}

/* An empty payload deletes the record. */
static err_t store_record(struct kv_txn *txn, uint8_t kind, uint32_t kv_slot, struct buf *payload)
{
    uint8_t key[KEY_BYTES];
    err_t err = payload->n ? level_meta_put(txn, key_of(key, kind, kv_slot), buf_bytes(payload))
                           : kv_del(txn, LEVEL_META_SLOT, key_of(key, kind, kv_slot));
    buf_free(payload);
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t run_lists_drop(struct run_lists *all, struct kv_txn *txn, uint32_t kv_slot)
{
    struct run_list *l = run_lists_find(all, kv_slot);
    if (l == NULL)
        return OK;
    run_list_free(l);
    *l = all->items[--all->count];
    TRY(corrections_drop(txn, kv_slot));
    TRY(store_record(txn, 'u', kv_slot, &(struct buf){0}));
    TRY(store_record(txn, 'h', kv_slot, &(struct buf){0}));
    return store_record(txn, 'r', kv_slot, &(struct buf){0});
}

static err_t store_summed(struct kv_txn *txn, const struct run_list *l)
{
    struct buf b = {0};
    bool has_any = false;
    for (size_t i = 0; i < l->count; i++)
        has_any |= l->runs[i].summed.count > 0;
    for (size_t i = 0; has_any && i < l->count; i++)
        token_set_put(&b, &l->runs[i].summed);
    return store_record(txn, 'u', l->kv_slot, &b);
}

static err_t store_hidden(struct kv_txn *txn, const struct run_list *l)
{
    struct buf b = {0};
    if (l->hidden.tokens.count) {
        token_set_put(&b, &l->hidden.tokens);
        token_set_put(&b, &l->hidden.in_level);
        buf_u8(&b, l->hidden.is_copied);
    }
    for (size_t i = 0; i < l->hidden.count; i++)
        put_run(&b, &l->hidden.runs[i]);
    return store_record(txn, 'h', l->kv_slot, &b);
}

err_t run_lists_store(struct run_lists *all, struct kv_txn *txn, struct run_list *l)
{
    struct buf b = {0};
    for (size_t i = l->count; i-- > 0;)
        if (void_width(&l->runs[i]) == UINT64_MAX)
            remove_run(l, i);
    if (l->count == 0 && l->lost.count == 0)
        return run_lists_drop(all, txn, l->kv_slot);
    TRY(store_summed(txn, l));
    TRY(store_hidden(txn, l));
    run_list_encode(l, &b);
    return store_record(txn, 'r', l->kv_slot, &b);
}
