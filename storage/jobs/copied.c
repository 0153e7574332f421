/* See copied.h. The bytes of a waiting piece never leave the process:
 *
 *   piece = 128 u8, is adopted u8, struct piece_facts, first key lstr, times lstr, tokens lstr,
 *           struct leaf_sum* lstr, struct mortal_group* lstr, the streamed item
 *
 * The shard's thread reads the buffer while a flush runs, but never the byte `is adopted`. */
#include "storage/jobs/copied.h"

#include "storage/level/entry_times.h"
#include "storage/level/hash_tree.h"
#include "storage/level/whole_piece.h"
#include "storage/store_priv.h"

enum {
    ADOPTED_AT = 1,
    FACTS_AT = 2,
    /* So many rows that are packed again count as one entry of a step's work. */
    REPACKED_ROWS = 4,
};

struct piece_facts {
    struct uuid table_id;
    uint64_t incarnation;
    struct token first, last;
    /* The sums are valid while the table has these. */
    struct bucket_rule buckets;
    size_t dropped_count;
    uint32_t statics;
    /* For the head of the piece. */
    uint32_t newest;
};

/* The atoms of one bucket, in the leaf of a token. */
struct leaf_sum {
    struct token token;
    struct bucket_sum bucket;
};

/* --- Pieces that arrive ----------------------------------------------------------------------- */

void copied_scratch_free(struct copied_scratch *s)
{
    buf_free(&s->times);
    buf_free(&s->tokens);
    buf_free(&s->sums);
}

struct summary {
    const struct table *table;
    struct piece_facts facts;
    struct piece_times times;
    /* Its groups have the horizons at which their bytes can go, and not yet the times. */
    struct mortal mortal;
    /* The sums of the leaf of facts.last so far. */
    struct bucket_sums leaf;
    /* The end of the latest bucket. */
    int64_t last_end_s;
    bool has_dropped_cells;
    struct copied_scratch *scratch;
};

static bool note_cell(const void *summary, uint32_t column_id, int64_t timestamp)
{
    struct summary *s = (struct summary *)summary;
    s->has_dropped_cells |= !store_keep_cell(s->table, column_id, timestamp);
    return true;
}

static void end_leaf(struct summary *s)
{
    struct leaf_sum sum = {s->facts.last, {BUCKET_UNDYING, s->leaf.undying}};
    if (s->leaf.any_undying)
        buf_put(&s->scratch->sums, &sum, sizeof sum);
    for (size_t i = 0; i < s->leaf.count; i++) {
        sum.bucket = s->leaf.items[i];
        s->last_end_s = sum.bucket.end_s > s->last_end_s ? sum.bucket.end_s : s->last_end_s;
        buf_put(&s->scratch->sums, &sum, sizeof sum);
    }
    bucket_sums_clear(&s->leaf);
}

static void add_entries(struct summary *s, const struct block_entry *entries, size_t count)
{
    struct atom_partition partition = {0};
    struct bytes pk = BYTES_NULL;
    for (const struct block_entry *e = entries; e < entries + count; e++) {
        struct stream_key k;
        ensure(stream_key_parse(entry_key(e), &k));
        if (k.token.value != s->facts.last.value || !bytes_equal(k.pk, pk)) {
            if (tree_leaf(k.token) != tree_leaf(s->facts.last))
                end_leaf(s);
            s->facts.last = k.token;
            partition = atom_partition_of(&s->table->id, pk = k.pk);
            buf_put(&s->scratch->tokens, e->key, sizeof(struct token));
        }
        struct atom_entry atom = atom_entry_of(&partition, k.kind, k.ck);
        ensure(atom_sum_body(&s->leaf, &atom, entry_payload(e), false,
                             s->facts.dropped_count ? note_cell : NULL, s) == OK);
        entry_add_times(e, &s->times);
        s->facts.statics += k.kind == LEVEL_STATIC;
    }
    end_leaf(s);
}

/* A piece without undying atoms counts as a whole, which saves decoding its rows again. */
static void add_mortal(struct summary *s, const struct block_entry *entries, size_t count)
{
    size_t bytes = 0;
    int64_t gone_s;
    for (const struct block_entry *e = entries; s->times.has_mortal && e < entries + count; e++)
        if (!s->times.has_undying)
            bytes += e->key_n + e->payload_n;
        else if (merge_row_is_mortal(entry_payload(e), s->facts.buckets, &gone_s))
            mortal_add(&s->mortal, gone_s, e->key_n + e->payload_n);
    if (bytes)
        mortal_add(&s->mortal, s->last_end_s, bytes);
}

bool copied_put_piece(struct buf *copied, const struct table *t, struct bytes item,
                      const struct stream_reader *reader, struct copied_scratch *scratch)
{
    const struct unpacked *u = &reader->piece;
    struct token first = token_load(u->entries->key);
    struct summary s = {.table = t,
                        .facts = {.table_id = t->id,
                                  .incarnation = t->incarnation,
                                  .first = first,
                                  .last = first,
                                  .buckets = table_buckets(t),
                                  .dropped_count = t->dropped_count,
                                  .newest = entries_newest(u->entries, u->count)},
                        .leaf.rule = table_buckets(t),
                        .scratch = scratch};
    scratch->times.n = scratch->tokens.n = scratch->sums.n = 0;
    add_entries(&s, u->entries, u->count);
    bucket_sums_free(&s.leaf);
    if (s.has_dropped_cells || s.times.is_unknown)
        return false;
    add_mortal(&s, u->entries, u->count);
    times_put(&s.times, &scratch->times);
    size_t start = copied->n;
    buf_be32(copied, 0);
    buf_u8(copied, STREAM_PIECE_TAG);
    buf_u8(copied, false);
    buf_put(copied, &s.facts, sizeof s.facts);
    buf_lstr(copied, entry_key(u->entries));
    buf_lstr(copied, buf_bytes(&scratch->times));
    buf_lstr(copied, buf_bytes(&scratch->tokens));
    buf_lstr(copied, buf_bytes(&scratch->sums));
    buf_lstr(copied, bytes_of(s.mortal.groups, s.mortal.count * sizeof *s.mortal.groups));
    buf_put_bytes(copied, item);
    store_be32(copied->p + start, (uint32_t)(copied->n - start - 4));
    return true;
}

/* --- Items that wait -------------------------------------------------------------------------- */

bool copied_item_at(struct bytes copied, size_t at, struct copied_item *out)
{
    struct cur c = cur_of(bytes_skip(copied, at));
    if (cur_at_end(&c))
        return false;
    struct bytes bytes = cur_take(&c, cur_be32(&c));
    size_t end = copied.n - cur_left(&c);
    struct piece_facts f;
    struct mutation m;
    if (item_is_piece(bytes)) {
        memcpy(&f, bytes.p + FACTS_AT, sizeof f);
        *out = (struct copied_item){f.table_id, f.incarnation, f.first, f.last, bytes, end};
    } else {
        ensure(mutation_decode(bytes, &m) == OK); /* store_write_copied() has seen it */
        *out = (struct copied_item){m.table_id, m.incarnation, m.token, m.token, bytes, end};
    }
    return true;
}

bool copied_next(struct bytes copied, enum copied_pass pass, size_t *at, struct copied_item *out)
{
    for (; *at < copied.n; *at += 4 + (size_t)load_be32(copied.p + *at)) {
        struct bytes item = bytes_of(copied.p + *at + 4, load_be32(copied.p + *at));
        if (pass == COPIED_ADOPT ? item_is_piece(item)
                                 : !item_is_piece(item) || !item.p[ADOPTED_AT])
            return copied_item_at(copied, *at, out);
    }
    return false;
}

struct waiting_piece {
    struct piece_facts facts;
    struct stream_piece streamed;
    struct offered_piece offered;
    struct bytes sums, mortal;
};

static void piece_decode(struct bytes item, struct waiting_piece *out)
{
    struct cur c = cur_of(bytes_skip(item, FACTS_AT + sizeof out->facts));
    memcpy(&out->facts, item.p + FACTS_AT, sizeof out->facts);
    struct bytes first_key = cur_lstr(&c), times = cur_lstr(&c), tokens = cur_lstr(&c);
    out->sums = cur_lstr(&c);
    out->mortal = cur_lstr(&c);
    ensure(stream_piece_decode(cur_take(&c, cur_left(&c)), &out->streamed) == OK);
    out->offered = (struct offered_piece){.head = out->streamed.head,
                                          .packing = out->streamed.packing,
                                          .first_key = first_key,
                                          .tokens = tokens,
                                          .statics = out->facts.statics};
    out->offered.head.times = times;
    out->offered.head.newest = out->facts.newest;
}

/* --- Writing ---------------------------------------------------------------------------------- */

struct copied_writer {
    struct level_writer *level;
    const struct merge_rules *rules;
    uint64_t *work, *corrupt_count;
    struct stream_reader reader;
    struct buf mutations;
};

static err_t adopt_piece(struct copied_writer *w, struct bytes item, bool *is_adopted)
{
    struct waiting_piece p;
    struct leaf_sum sum;
    struct mortal_group group;
    piece_decode(item, &p);
    *is_adopted = false;
    ++*w->work;
    if (bucket_rule_equal(p.facts.buckets, w->rules->buckets) &&
        p.facts.dropped_count == w->rules->table->dropped_count)
        TRY(level_adopt(w->level, &p.offered, is_adopted));
    if (!*is_adopted)
        return OK;
    if (p.offered.packing.way == PACK_NONE)
        *w->work += p.offered.head.count / REPACKED_ROWS;
    for (size_t at = 0; at < p.sums.n; at += sizeof sum) {
        memcpy(&sum, p.sums.p + at, sizeof sum);
        TRY(hash_tree_add(w->level->tree, sum.token, sum.bucket, p.facts.newest));
    }
    for (size_t at = 0; at < p.mortal.n; at += sizeof group) {
        memcpy(&group, p.mortal.p + at, sizeof group);
        merge_note_mortal(w->rules, group.due_s, group.bytes);
    }
    return OK;
}

static err_t merge_mutation(struct copied_writer *w, struct bytes mutation)
{
    struct mutation m;
    ensure(mutation_decode(mutation, &m) == OK);
    return merge_copied(w->level, w->rules, &m, w->work, w->corrupt_count);
}

static err_t merge_piece(struct copied_writer *w, struct bytes item)
{
    struct waiting_piece p;
    piece_decode(item, &p);
    ensure(stream_reader_unpack(&w->reader, &p.streamed) == OK); /* as when it arrived */
    w->mutations.n = 0;
    stream_reader_mutations(&w->reader, w->rules->table, (struct wall_us){0}, &w->mutations);
    for (struct cur c = cur_of(buf_bytes(&w->mutations)); !cur_at_end(&c);)
        TRY(merge_mutation(w, cur_take(&c, cur_be32(&c))));
    return OK;
}

static err_t write_item(struct copied_writer *w, enum copied_pass pass, struct buf *copied,
                        struct bytes item)
{
    bool is_adopted;
    if (pass == COPIED_MERGE)
        return item_is_piece(item) ? merge_piece(w, item) : merge_mutation(w, item);
    TRY(adopt_piece(w, item, &is_adopted));
    copied->p[item.p - copied->p + ADOPTED_AT] = is_adopted;
    return OK;
}

err_t copied_write(struct buf *copied, enum copied_pass pass, size_t *at,
                   struct level_writer *level, const struct merge_rules *rules, uint64_t work_max,
                   uint64_t *work, uint64_t *corrupt_count)
{
    struct copied_writer w = {
        .level = level, .rules = rules, .work = work, .corrupt_count = corrupt_count};
    struct copied_item item;
    err_t err = OK;
    while (err == OK && merge_has_room(level, *work, work_max) &&
           copied_next(buf_bytes(copied), pass, at, &item) &&
           uuid_equal(&item.table_id, &rules->table->id) &&
           item.incarnation == rules->table->incarnation) {
        err = write_item(&w, pass, copied, item.bytes);
        *at = item.end;
    }
    stream_reader_free(&w.reader);
    buf_free(&w.mutations);
    return err;
}
