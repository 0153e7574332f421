/* The names of a generation's files, and what a start makes of those that it finds. A generation
 * goes on if its segments and the records of all shards together have every entry. See
 * storage/FORMAT.md for the bytes. */
#include "storage/vectors/upkeep_priv.h"

#include "cql/base/heap.h"
#include "cql/base/order.h"
#include "storage/index/indexes.h"

#include <inttypes.h>
#include <stdio.h>

#define CODEBOOK ".codebook"
#define SEGMENT  ".segment"
enum { ID_DIGITS = 16 };

static struct cache_name name_of(const struct generation *g, const char *suffix)
{
    struct cache_name name;
    snprintf(name.text, sizeof name.text, "%016" PRIx64 "%s", g->id, suffix);
    return name;
}

struct cache_name codebook_name(const struct generation *g)
{
    return name_of(g, CODEBOOK);
}

struct cache_name tuning_name(const struct generation *g)
{
    return name_of(g, ".tuning");
}

struct cache_name segment_name(const struct generation *g, uint64_t serial)
{
    char suffix[32];
    snprintf(suffix, sizeof suffix, "-%" PRIu64 SEGMENT, serial);
    return name_of(g, suffix);
}

err_t generation_save(struct cache_directory *d, const struct generation *g)
{
    struct cache_name name = codebook_name(g);
    struct buf b = {0};
    buf_put(&b, g->index_id.b, sizeof g->index_id.b);
    buf_be64(&b, g->incarnation);
    buf_be64(&b, g->id);
    buf_be64(&b, g->order);
    buf_be64(&b, g->trained);
    buf_be32(&b, g->shards_count);
    codebook_encode(&g->book, &b);
    err_t err = cache_file_save(d, &name, buf_bytes(&b));
    buf_free(&b);
    return err;
}

/* --- The files that a start finds ------------------------------------------------------------- */

struct listing {
    struct listed {
        struct cache_name name;
        bool is_used;
    } *files;
    size_t count;
};

/* Other files in the directory are left alone. */
static void list_file(void *ctx, const char *name)
{
    struct listing *l = ctx;
    if (strspn(name, "0123456789abcdef") != ID_DIGITS || strlen(name) >= sizeof l->files->name.text)
        return;
    l->files = xrealloc(l->files, (l->count + 1) * sizeof *l->files);
    l->files[l->count] = (struct listed){0};
    memcpy(l->files[l->count++].name.text, name, strlen(name));
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct listed *)a)->name.text, ((const struct listed *)b)->name.text);
}

/* The caller frees l->files, also after an error. */
static err_t list_files(const struct cache_directory *d, struct listing *l)
{
    *l = (struct listing){xcalloc(1, sizeof *l->files), 0};
    err_t err = d->disk->ops->list(d->disk, d->path, list_file, l);
    qsort(l->files, l->count, sizeof *l->files, by_name);
    return err == ERR_NOT_FOUND ? OK : err;
}

static void mark_used(struct listing *l, struct cache_name name)
{
    struct listed key = {name, false};
    struct listed *found = bsearch(&key, l->files, l->count, sizeof key, by_name);
    if (found)
        found->is_used = true;
}

/* Returns NULL unless it is the codebook of an index of the schema. */
static struct generation *decode_generation(struct vector_upkeep *u, struct bytes content)
{
    struct cur c = cur_of(content);
    struct generation of = {0};
    struct bytes index_id = cur_take(&c, sizeof of.index_id.b);
    if (!cur_ok(&c))
        return NULL;
    memcpy(of.index_id.b, index_id.p, index_id.n);
    of.incarnation = cur_be64(&c);
    const struct kept_index *x = upkeep_find_index(u, &of);
    if (x == NULL)
        return NULL;
    struct generation *g = generation_new(x->index, cur_be64(&c), u->shards);
    g->order = cur_be64(&c);
    g->trained = cur_be64(&c);
    space_init(&g->book.space, x->index->similarity, index_column(x->index)->type->dimension,
               g->id);
    if (cur_be32(&c) == u->shards && codebook_decode(&c, &g->book) == OK)
        return g;
    generation_unref(g);
    return NULL;
}

static struct generation *load_generation(struct vector_upkeep *u, const struct cache_name *name)
{
    struct cache_file f;
    struct generation *g = NULL;
    if (cache_file_load(&u->directory, name, &f) == OK)
        g = decode_generation(u, f.content);
    cache_file_close(&f);
    return g;
}

/* Returns how many entries a segment has, if it continues `before`; otherwise 0. */
static uint64_t continues(const struct segment *s, const struct segment *before, uint32_t shards)
{
    uint64_t entries = 0;
    for (uint32_t i = 0; i < shards; i++) {
        if (s->shards[i].from != (before ? before->shards[i].to : 0))
            return 0;
        entries += s->shards[i].to - s->shards[i].from;
    }
    return entries;
}

/* Moves a chain of segments to the front, and returns its length. A crash may have left the inputs
 * of a merge beside its output, which is the larger one. */
static size_t choose_chain(struct segment **all, size_t count, uint32_t shards)
{
    for (size_t length = 0;; length++) {
        uint64_t most = 0;
        for (size_t i = length; i < count; i++) {
            struct segment *s = all[i];
            uint64_t entries = continues(s, length ? all[length - 1] : NULL, shards);
            if (entries <= most)
                continue;
            most = entries;
            all[i] = all[length];
            all[length] = s;
        }
        if (most == 0)
            return length;
    }
}

static struct kept_generation *load_segments(struct vector_upkeep *u, struct generation *g,
                                             const struct listing *l)
{
    struct cache_name prefix = name_of(g, "-");
    struct segment **all = xcalloc(l->count + 1, sizeof(struct segment *));
    size_t count = 0;
    uint64_t last_serial = 0;
    for (const struct listed *f = l->files; f < l->files + l->count; f++) {
        char *rest;
        if (strncmp(f->name.text, prefix.text, ID_DIGITS + 1) != 0)
            continue;
        uint64_t serial = strtoull(f->name.text + ID_DIGITS + 1, &rest, 10);
        last_serial = serial > last_serial ? serial : last_serial;
        if (strcmp(rest, SEGMENT) == 0)
            count += segment_open(&u->directory, &f->name, &g->book, u->shards, &all[count]) == OK;
    }
    struct kept_generation *k =
        kept_generation_new(vector_set_of_segments(g, all, choose_chain(all, count, u->shards)));
    k->serial = last_serial + 1;
    for (size_t i = 0; i < count; i++)
        segment_unref(all[i]);
    free(all);
    return k;
}

static void load_tuning(struct vector_upkeep *u, struct kept_generation *k)
{
    struct cache_name name = tuning_name(kept_generation(k));
    struct cache_file f;
    if (cache_file_load(&u->directory, &name, &f) == OK && f.content.n == sizeof k->tuning)
        memcpy(&k->tuning, f.content.p, f.content.n);
    cache_file_close(&f);
    for (enum search_kind kind = 0; kind < SEARCH_KINDS; kind++)
        upkeep_tune(k, kind);
    k->saved = k->tuned;
}

/* Keeps the generation if it is the oldest complete one of its index so far. A successor beside it
 * had not taken over yet, and may not be tuned. */
static void consider(struct vector_upkeep *u, struct generation *g, const struct listing *l,
                     struct store *const *stores)
{
    struct kept_index *x = upkeep_find_index(u, g);
    u->last_order = g->order > u->last_order ? g->order : u->last_order;
    if (x->current && kept_generation(x->current)->order < g->order)
        return;
    struct kept_generation *k = load_segments(u, g, l);
    load_tuning(u, k);
    bool is_usable = true;
    for (uint32_t i = 0; i < u->shards && is_usable; i++)
        is_usable = store_can_resume_vectors(stores[i], x->index, k->set);
    kept_generation_free(is_usable ? x->current : k);
    x->current = is_usable ? k : x->current;
}

static void mark_kept(const struct vector_upkeep *u, struct listing *l)
{
    for (const struct kept_index *x = u->indexes; x < u->indexes + u->count; x++) {
        const struct vector_set *set = x->current ? x->current->set : NULL;
        if (set == NULL)
            continue;
        mark_used(l, codebook_name(set->generation));
        mark_used(l, tuning_name(set->generation));
        for (size_t i = 0; i < set->segments_count; i++)
            mark_used(l, set->segments[i]->file.name);
    }
}

static err_t remove_unused(struct cache_directory *d, const struct listing *l)
{
    bool any = false;
    for (const struct listed *f = l->files; f < l->files + l->count; f++) {
        any |= !f->is_used;
        if (!f->is_used)
            TRY(cache_directory_remove(d, &f->name));
    }
    return any ? cache_directory_sync(d) : OK;
}

/* A segment that stays unused might later seem to continue the chain, so no generation goes on
 * unless all such files are known to be gone. */
static void load_all(struct vector_upkeep *u, struct store *const *stores)
{
    struct listing l;
    err_t err = list_files(&u->directory, &l);
    for (const struct listed *f = l.files; err == OK && f < l.files + l.count; f++) {
        bool is_codebook = strcmp(f->name.text + ID_DIGITS, CODEBOOK) == 0;
        struct generation *g = is_codebook ? load_generation(u, &f->name) : NULL;
        if (g == NULL)
            continue;
        consider(u, g, &l, stores);
        generation_unref(g);
    }
    mark_kept(u, &l);
    u->has_strays = err != OK || remove_unused(&u->directory, &l) != OK;
    for (size_t i = 0; u->has_strays && i < u->count; i++)
        upkeep_retire(u, &u->indexes[i].current);
    free(l.files);
}

static err_t remove_strays_step(struct vector_task *t, int64_t budget_us, bool *done)
{
    struct cache_directory *d = &t->upkeep->directory;
    struct listing l;
    err_t err = list_files(d, &l);
    (void)budget_us;
    *done = true;
    if (err == OK)
        err = remove_unused(d, &l);
    free(l.files);
    return err;
}

static enum task_need remove_strays_next(struct vector_task *t, err_t err)
{
    if (!t->has_begun && err == OK)
        return TASK_WORKS;
    t->upkeep->has_strays = err != OK;
    task_report(t, err);
    return TASK_HAS_ENDED;
}

struct vector_task *task_remove_strays(struct vector_upkeep *u)
{
    static const struct task_calls calls = {remove_strays_next, remove_strays_step, NULL, NULL};
    return u->has_strays ? task_new(u, &calls, sizeof(struct vector_task), NULL, NULL) : NULL;
}

struct vector_upkeep *vector_upkeep_open(const struct vector_options *o, struct schema *schema,
                                         struct store *const *stores, uint32_t count)
{
    struct vector_upkeep *u = xcalloc(1, sizeof *u);
    u->policy = o->policy;
    u->room = o->room;
    u->shards = count;
    cache_directory_init(&u->directory, o->disk, o->directory);
    prng_init(&u->random, o->seed);
    upkeep_take_schema(u, schema);
    load_all(u, stores);
    upkeep_publish(u);
    for (uint32_t i = 0; i < count; i++)
        store_resume_vectors(stores[i], u->state);
    return u;
}

static bool covers_lost_records(const struct vector_set *set, struct store *const *stores)
{
    for (uint32_t i = 0; i < set->generation->shards_count; i++)
        if (vector_set_coverage(set, i).seq > store_last_seq(stores[i]))
            return true;
    return false;
}

/* New writes would get the numbers of the lost records, and a later replay would skip them. */
void vector_upkeep_replayed(struct vector_upkeep *u, struct store *const *stores)
{
    for (struct kept_index *x = u->indexes; x < u->indexes + u->count; x++) {
        if (x->current == NULL || !covers_lost_records(x->current->set, stores))
            continue;
        struct cache_name name = codebook_name(kept_generation(x->current));
        if (cache_directory_remove(&u->directory, &name) != OK ||
            cache_directory_sync(&u->directory) != OK)
            u->lanes[LANE_MERGE].failure = ERR_IO; /* the removal of its files tries again */
        upkeep_retire(u, &x->current);
        upkeep_publish(u);
    }
}
