/* The scan of a build (index_priv.h). It reads the table's level and runs side by side in key
 * order, so a sweep or a compaction between two steps moves no row past it. It does not merge the
 * versions of a row. An overwritten version therefore gets a stale entry, but damage in one source
 * hides no row of another. */
#include "storage/index/index_priv.h"
#include "storage/level/entry_scan.h"

#include <stdlib.h>

/* Reading so many bytes of rows costs about as much as making one entry. */
enum { ROW_WORK_BYTES = 2048 };

struct scanned {
    /* NULL for the level. */
    const struct run *run;
    struct run_reader reader;
    struct entry_scan scan;
    struct scan_entry head;
    bool has_head;
};

static void note_damage(struct index_scan *x, const struct scan_entry *e)
{
    x->build->met_damage = true;
    if (x->calls->scan_damaged && e->state == SCAN_DAMAGED && e->kind == LEVEL_ROW)
        x->calls->scan_damaged(x, e->pk, e->ck);
}

/* Only a sweep can pass the damage in a run, so the scan stops there. */
static err_t advance(struct index_scan *x, struct scanned *s)
{
    err_t err;
    while ((err = entry_scan_next(&s->scan, &s->head)) == OK && s->head.state != SCAN_GOOD &&
           s->run == NULL)
        note_damage(x, &s->head);
    s->has_head = err == OK && s->head.state == SCAN_GOOD;
    if (s->has_head || err == ERR_NOT_FOUND)
        return OK;
    x->needs_sweep |= s->run != NULL;
    return s->run ? OK : err;
}

static err_t begin(struct index_scan *x, struct scanned *s, const struct level_view *level)
{
    const struct index_build *b = x->build;
    const struct level_view *view = s->run ? &s->reader.view : level;
    if (s->run && run_reader_begin(&s->reader, s->run, level->hash_seed) != OK) {
        x->needs_sweep = true;
        return OK;
    }
    if (b->kind)
        entry_scan_resume(&s->scan, view, b->token, buf_bytes(&b->pk), b->kind, buf_bytes(&b->ck),
                          TOKEN_MAX);
    else
        entry_scan_begin(&s->scan, view, b->token, TOKEN_MAX);
    return advance(x, s);
}

static int compare(const struct scan_entry *a, const struct scan_entry *b)
{
    int order = partition_compare(a->token, a->pk, b->token, b->pk);
    if (order == 0)
        order = (int)a->kind - (int)b->kind;
    return order ? order : bytes_compare(a->ck, b->ck);
}

/* Moves the build's position to the least key of all sources. False at their end. */
static bool next_key(struct index_build *b, const struct scanned *sources, size_t count,
                     struct scan_entry *out)
{
    const struct scan_entry *least = NULL;
    for (const struct scanned *s = sources; s < sources + count; s++)
        if (s->has_head && (least == NULL || compare(&s->head, least) < 0))
            least = &s->head;
    if (least == NULL)
        return false;
    b->token = least->token;
    b->kind = least->kind;
    b->pk.n = b->ck.n = 0;
    buf_put_bytes(&b->pk, least->pk);
    buf_put_bytes(&b->ck, least->ck);
    *out = (struct scan_entry){
        .token = b->token, .pk = buf_bytes(&b->pk), .kind = b->kind, .ck = buf_bytes(&b->ck)};
    return true;
}

/* Returns the work that it took. */
static uint64_t take_head(struct index_scan *x, const struct scanned *s, struct arena *scratch)
{
    const struct scan_entry *e = &s->head;
    struct op row = {
        .kind = e->kind == LEVEL_ROW ? OP_ROW : OP_STATIC_ROW, .ck = e->ck, .body = e->payload};
    size_t before = x->ops.n, count = 0;
    if ((e->kind == LEVEL_ROW || e->kind == LEVEL_STATIC) &&
        !(s->run && token_set_has(&s->run->void_tokens, e->token))) {
        count = x->calls->scan_row(x, e->token, e->pk, &row, scratch);
        x->build->rows++;
        x->build->entries += count;
    }
    return (count ? count : 1) + (x->ops.n - before) / WORK_BYTES + e->payload.n / ROW_WORK_BYTES;
}

err_t index_scan_some(struct index_scan *x, const struct level_view *level,
                      const struct run_list *runs, uint64_t work_max, uint64_t *work, bool *done)
{
    size_t count = 1 + (runs ? runs->count : 0);
    struct scanned *sources = xcalloc(count, sizeof *sources);
    struct scan_entry key;
    struct arena scratch;
    err_t err = OK;
    arena_init(&scratch, INDEX_SCRATCH_BYTES);
    for (size_t i = 0; i < count && err == OK; i++) {
        sources[i].run = i ? &runs->runs[i - 1] : NULL;
        err = begin(x, &sources[i], level);
    }
    while (err == OK && !x->needs_sweep && *work < work_max &&
           !(*done = !next_key(x->build, sources, count, &key)))
        for (struct scanned *s = sources; s < sources + count && err == OK; s++)
            if (s->has_head && compare(&s->head, &key) == 0) {
                *work += take_head(x, s, &scratch);
                err = advance(x, s);
            }
    for (size_t i = 0; i < count; i++) {
        entry_scan_end(&sources[i].scan);
        run_reader_end(&sources[i].reader);
    }
    arena_free(&scratch);
    free(sources);
    return err;
}
