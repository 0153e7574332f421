/* See search.h. A search scans its lists in the segments, and then in the tails. It keeps a code if
 * its bound is within the *limit*: a distance within which enough rows are likely to be. The limit
 * falls as the search goes on. */
#include "storage/vectors/search.h"

#include "cql/base/hash.h"
#include "cql/base/heap.h"
#include "cql/base/order.h"

#include <float.h>

/* The limit is the distance that so many times the wanted rows are likely to be within. A row is
 * taken to be so many standard deviations farther than its estimate. */
enum { LIMIT_TIMES = 2 };
#define LIMIT_SIGMAS 0.5f
#define EXACT_SIGMAS 4
/* Lists are ranked in batches that grow so many times. An exact search ranks only the first one, so
 * that its limit is soon low. */
enum { FIRST_LISTS = 8, RANKING_GROWTH = 3 };
/* A search looks at its rows again after this part more lists at the earliest, and after that one
 * at the latest. */
enum { LOOK_PARTS_MAX = 8, LOOK_PARTS_MIN = 2 };
/* One that overshoots scans so many times the lists of its reach, and so many more. */
enum { OVERSHOOT_TIMES = 16, OVERSHOOT_LISTS = 64 };
/* A search for more rows than this is of the kind SEARCH_WIDE. */
enum { NARROW_ROWS_MAX = 3 * NEIGHBORS };
enum { PREFETCH_LISTS = 64, PREFETCH_US = 60, FOUND_MIN = 128 };
/* What a microsecond is enough for, in bytes of blocks. A code that is kept, or an entry of a tail,
 * costs as much as so many. */
enum { BYTES_PER_US = 8000, BYTES_OF_FOUND = 400, BYTES_OF_TAIL_ENTRY = 300 };
enum { BYTES_OF_RANKED_LIST = 1500, BYTES_OF_TOKEN = 100 };

struct found {
    float bound, likely; /* distances */
    uint32_t rank;       /* of its first list */
    struct bytes key;
};

struct ranked_list {
    uint32_t id;
    /* As codebook_rank() has it; -INFINITY if the list was not ranked. */
    float value;
    /* The query's distance from its centroid, or NAN until that is needed; and the reach that it
     * took, once it is scanned. */
    float distance, reach;
};

struct vector_search {
    struct arena arena, scratch;
    struct vector_set *set;
    const struct nearest *question;
    struct search_effort effort;
    struct codebook_query query;
    bool is_restricted;
    /* The lists that were chosen, and how many of them have been scanned in all segments. */
    struct ranked_list *lists;
    uint32_t lists_count, lists_done, lists_prefetched;
    /* For each list: 1 + its rank, or 0. */
    uint32_t *ranks;
    /* At the last look, after `looked` lists: the mean value of the lists of the rows within the
     * limit, and the distance of these rows. That is INFINITY while they are too few. */
    uint32_t looked;
    float mean_value, rows_distance;
    /* Of a search that overshoots: the lists after which it stops, or 0. */
    uint32_t lists_max;
    /* The next segment for the list in hand, and the next shard whose tail is to be scanned. */
    size_t segment;
    struct segment_cursor cursor;
    uint32_t shard;
    struct tail_place place;
    /* True if the cursor's list has no filter yet, and the tokens that it has had so far. */
    bool makes_filter;
    struct token_filter filter;

    float limit;
    struct found *found;
    size_t count, cap;
    uint64_t scanned;
    int64_t work_left;
};

struct search_effort search_effort(float recall, float reach, uint32_t lists)
{
    /* 1.5 for a recall of 0.95, and 2.9 for 0.999. */
    float sigmas = reach > 0 ? 1.5f : EXACT_SIGMAS;
    for (float missed = 0.04f; sigmas < EXACT_SIGMAS && missed > 1 - recall; missed /= 2)
        sigmas += 0.24f;
    return (struct search_effort){.reach = reach, .sigmas = sigmas, .lists = lists};
}

/* --- What was found --------------------------------------------------------------------------- */

/* A key is there twice if its vector is in two lists, or was written again. */
static void merge_duplicates(struct vector_search *s)
{
    size_t slots = 64, kept = 0;
    while (slots < 2 * s->count)
        slots *= 2;
    uint32_t *table = arena_array(&s->scratch, uint32_t, slots);
    for (size_t i = 0; i < s->count; i++) {
        struct found f = s->found[i];
        size_t at = hash_bytes(f.key, s->set->generation->id) & (slots - 1);
        while (table[at] && !bytes_equal(s->found[table[at] - 1].key, f.key))
            at = (at + 1) & (slots - 1);
        if (table[at] == 0) {
            s->found[kept++] = f;
            table[at] = (uint32_t)kept;
            continue;
        }
        struct found *first = &s->found[table[at] - 1];
        first->bound = f.bound < first->bound ? f.bound : first->bound;
        first->likely = f.likely < first->likely ? f.likely : first->likely;
        first->rank = f.rank < first->rank ? f.rank : first->rank;
    }
    s->count = kept;
}

static struct least best_by_bound(struct vector_search *s, uint32_t count)
{
    struct least best = least_in(&s->scratch, count);
    for (uint32_t i = 0; i < s->count; i++)
        least_add(&best, s->found[i].bound, i);
    least_sort(&best);
    return best;
}

static void keep_best(struct vector_search *s)
{
    struct least best = best_by_bound(s, NEAREST_CANDIDATES_MAX);
    struct found *kept = xmalloc(s->cap * sizeof *kept);
    for (uint32_t i = 0; i < best.count; i++)
        kept[i] = s->found[best.items[i].id];
    free(s->found);
    s->found = kept;
    s->count = best.count;
    s->limit = best.limit;
}

static uint32_t rows_within_limit(const struct vector_search *s)
{
    uint32_t least = s->effort.reach > 0 ? NEIGHBORS : 1;
    return LIMIT_TIMES * (s->question->wanted < least ? least : s->question->wanted);
}

/* Lowers the limit, and drops what is beyond it. */
static void tighten(struct vector_search *s)
{
    struct least likely = least_in(&s->scratch, rows_within_limit(s));
    size_t kept = 0;
    merge_duplicates(s);
    for (uint32_t i = 0; i < s->count; i++)
        least_add(&likely, s->found[i].likely, i);
    least_trim(&likely);
    s->limit = likely.limit < s->limit ? likely.limit : s->limit;
    for (size_t i = 0; i < s->count; i++)
        if (s->found[i].bound <= s->limit)
            s->found[kept++] = s->found[i];
    s->count = kept;
    if (s->count > NEAREST_CANDIDATES_MAX)
        keep_best(s);
    arena_reset(&s->scratch);
}

static bool counts(const struct nearest *q, struct bytes key)
{
    struct read_command slices = {.slices = q->slices, .slices_count = q->slices_count};
    struct bytes pk, ck;
    if (row_key_read(key, &pk, &ck) != OK)
        return false;
    int64_t token = token_of_key(pk).value;
    return token >= q->first.value && token <= q->last.value &&
           read_command_slices_have(&slices, ck);
}

static void add(struct vector_search *s, uint32_t rank, float bound, float margin, struct bytes key)
{
    s->work_left -= BYTES_OF_FOUND;
    if (s->is_restricted && !counts(s->question, key))
        return;
    if (s->count == s->cap) {
        tighten(s);
        s->cap = s->cap < 2 * s->count ? 2 * s->count : s->cap;
        s->found = xrealloc(s->found, s->cap * sizeof *s->found);
    }
    float likely = isinf(bound) ? INFINITY : bound + margin * (1 + LIMIT_SIGMAS / s->effort.sigmas);
    if (bound <= s->limit)
        s->found[s->count++] = (struct found){bound, likely, rank, key};
}

/* --- Scans ------------------------------------------------------------------------------------ */

static bool is_uncoded(const struct vector_search *s, uint32_t list)
{
    return list == codebook_uncoded_list(s->query.book);
}

/* Its bound is the best, and it is not likely to be within any limit. */
static void add_uncoded(struct vector_search *s, struct bytes key)
{
    add(s, 0, -INFINITY, 0, key);
}

static struct code_scan scan_of(struct vector_search *s, struct ranked_list *l)
{
    if (isnan(l->distance))
        l->distance = is_uncoded(s, l->id) ? 0 : codebook_distance(&s->query, l->id);
    return code_scan_of(&s->query.table, l->distance, s->effort.sigmas);
}

static void scan_block(struct vector_search *s, struct ranked_list *l,
                       const struct segment_block *b)
{
    uint32_t width = s->query.table.width;
    struct code_scan scan = scan_of(s, l);
    float bounds[CODE_LANES];
    s->scanned += b->end - b->first;
    s->work_left -= (int64_t)code_block_bytes(width);
    if (is_uncoded(s, l->id)) {
        for (uint32_t lane = b->first; lane < b->end; lane++)
            add_uncoded(s, segment_key(b, lane));
        return;
    }
    uint32_t lanes = code_scan_block(&scan, b->codes, s->limit, bounds);
    lanes &= UINT32_MAX << b->first & UINT32_MAX >> (CODE_LANES - b->end);
    for (; lanes; lanes &= lanes - 1) {
        uint32_t lane = (uint32_t)__builtin_ctz(lanes);
        add(s, s->lists_done, bounds[lane],
            code_margin(&scan, code_block_factors(b->codes, width, lane)), segment_key(b, lane));
    }
}

/* Adds a block's tokens to the filter, and gives that to the segment after the list's last one. */
static void make_filter(struct vector_search *s, uint32_t list, const struct segment_block *b)
{
    struct bytes pk, ck;
    for (uint32_t lane = b->first; lane < b->end; lane++)
        if (row_key_read(segment_key(b, lane), &pk, &ck) == OK)
            token_filter_add(&s->filter, token_of_key(pk));
    s->work_left -= (int64_t)(b->end - b->first) * BYTES_OF_TOKEN;
    if (s->cursor.code == s->cursor.end)
        segment_set_filter(s->set->segments[s->segment - 1], list, &s->filter);
}

/* The processor does not foresee where the next list begins. */
static void warm_next_list(const struct vector_search *s, const struct segment *segment)
{
    enum { BYTES = 2048, LINE_BYTES = 64 };
    if (s->lists_done + 2 >= s->lists_count)
        return;
    const struct list_start *next = &segment->starts[s->lists[s->lists_done + 1].id];
    __builtin_prefetch(&segment->starts[s->lists[s->lists_done + 2].id]);
    for (size_t at = 0; at < BYTES && next[0].code < next[1].code; at += LINE_BYTES)
        __builtin_prefetch((const void *)((uintptr_t)segment->file.content.p + next->offset + at));
}

/* Returns what the filter of a list says, if the search is within one partition. */
static enum token_presence presence_in(const struct vector_search *s, const struct segment *segment,
                                       uint32_t list)
{
    const struct nearest *q = s->question;
    return q->first.value == q->last.value ? segment_find_token(segment, list, q->first)
                                           : TOKEN_MAY_BE_PRESENT;
}

static void open_next_segment(struct vector_search *s, uint32_t list)
{
    const struct segment *segment = s->set->segments[s->segment++];
    enum token_presence presence = presence_in(s, segment, list);
    s->work_left -= BYTES_OF_TOKEN;
    if (presence == TOKEN_IS_ABSENT)
        return;
    s->cursor = segment_cursor(segment, list, list + 1);
    if ((s->makes_filter = presence == TOKEN_IS_UNKNOWN))
        s->filter = (struct token_filter){0};
    warm_next_list(s, segment);
}

/* Goes on with the list in hand, while there is work left. Sets *done at its end. */
static err_t scan_list(struct vector_search *s, bool may_wait, bool *done)
{
    struct ranked_list *l = &s->lists[s->lists_done];
    struct segment_block b;
    s->work_left -= s->query.table.width;
    while (s->work_left > 0) {
        if (s->cursor.code < s->cursor.end) {
            TRY(segment_next(&s->cursor, may_wait, &b));
            scan_block(s, l, &b);
            if (s->makes_filter)
                make_filter(s, l->id, &b);
        } else if (s->segment < s->set->segments_count) {
            open_next_segment(s, l->id);
        } else {
            s->segment = 0;
            *done = true;
            break;
        }
    }
    return OK;
}

static void scan_entry(struct vector_search *s, const struct tail_entry *e)
{
    s->work_left -= BYTES_OF_TAIL_ENTRY;
    for (uint32_t copy = 0; copy < e->count; copy++) {
        uint32_t list = e->lists[copy], rank = s->ranks[list] - 1;
        if (rank >= s->lists_done)
            continue;
        struct code_scan scan = scan_of(s, &s->lists[rank]);
        float bound = code_scan_one(&scan, tail_entry_bits(e, copy), e->factors[copy]);
        s->scanned++;
        s->work_left -= s->query.table.width;
        if (is_uncoded(s, list))
            add_uncoded(s, tail_entry_key(e));
        else if (bound <= s->limit)
            add(s, rank, bound, code_margin(&scan, e->factors[copy]), tail_entry_key(e));
    }
}

static void scan_tail(struct vector_search *s)
{
    if (s->place.chunk == NULL)
        s->place = s->set->tails[s->shard];
    while (s->work_left > 0) {
        const struct tail_entry *e = tail_next(&s->place);
        if (e == NULL) {
            s->place.chunk = NULL;
            s->shard++;
            return;
        }
        scan_entry(s, e);
    }
}

/* Asks the disk for the next lists, so that it reads them in parallel. That is work too, because
 * the system may have to free memory for them. */
static void prefetch(struct vector_search *s, int64_t budget_us)
{
    uint32_t end = (uint32_t)min_u64(s->lists_done + PREFETCH_LISTS, s->lists_count);
    if (s->lists_prefetched < s->lists_done)
        s->lists_prefetched = s->lists_done;
    for (; s->lists_prefetched < end && budget_us > 0; s->lists_prefetched++)
        for (size_t i = 0; i < s->set->segments_count; i++, budget_us -= PREFETCH_US) {
            uint32_t list = s->lists[s->lists_prefetched].id;
            if (presence_in(s, s->set->segments[i], list) != TOKEN_IS_ABSENT)
                segment_prefetch(s->set->segments[i], list);
        }
}

/* --- Which lists ------------------------------------------------------------------------------ */

static uint32_t all_lists(const struct vector_search *s)
{
    return codebook_uncoded_list(s->query.book) + 1;
}

static void choose(struct vector_search *s, uint32_t list, float value)
{
    if (s->ranks[list])
        return;
    s->lists[s->lists_count++] = (struct ranked_list){.id = list, .value = value, .distance = NAN};
    s->ranks[list] = s->lists_count;
}

/* Chooses the nearest lists up to so many, or all if that is 0 or gives no further one. */
static void choose_lists(struct vector_search *s, uint32_t goal)
{
    struct least nearest = {0};
    uint32_t centroids = all_lists(s) - 1;
    if (goal && centroids > FIRST_LISTS)
        nearest = codebook_rank(&s->query, goal < centroids ? goal : centroids, &s->scratch);
    s->work_left -= (int64_t)nearest.count * BYTES_OF_RANKED_LIST;
    s->lists = xrealloc(s->lists, (s->lists_count + nearest.count + 1) * sizeof *s->lists);
    choose(s, codebook_uncoded_list(s->query.book), -INFINITY);
    uint32_t before = s->lists_count;
    for (uint32_t i = 0; i < nearest.count; i++)
        choose(s, nearest.items[i].id, nearest.items[i].value);
    arena_reset(&s->scratch);
    if (s->lists_count > before)
        return;
    s->lists = xrealloc(s->lists, all_lists(s) * sizeof *s->lists);
    for (uint32_t list = 0; list < centroids; list++)
        choose(s, list, -INFINITY);
}

static void look_at_rows(struct vector_search *s)
{
    double values = 0, distances = 0, rows = 0;
    s->looked = s->lists_done;
    s->work_left -= (int64_t)s->count * BYTES_OF_FOUND;
    tighten(s);
    for (const struct found *f = s->found; f < s->found + s->count; f++)
        if (f->likely <= s->limit && isfinite(s->lists[f->rank].value)) {
            values += (double)s->lists[f->rank].value;
            distances += (double)s->lists[f->rank].distance;
            rows++;
        }
    if (s->limit == INFINITY || rows == 0)
        return;
    s->mean_value = (float)(values / rows);
    /* A dot product does not tell how far a row is, because the best rows are the longest. */
    bool is_dot = s->question->probe.similarity == SIMILARITY_DOT_PRODUCT;
    s->rows_distance = fmaxf(is_dot ? (float)(distances / rows) : s->limit, FLT_MIN);
}

/* Returns the reach that the next list takes, by the last look. With these powers, the reach that
 * suits one kind of search suits the others too, in sentence embeddings as in separate clusters. */
static float reach_of_next(const struct vector_search *s)
{
    double beyond = s->lists[s->lists_done].value - s->mean_value, rows = s->rows_distance;
    double reach = beyond / (rows * rows) * sqrt(sqrt(s->lists_done));
    return reach > 0 ? (float)fmin(reach, FLT_MAX) : 0;
}

/* A look costs as much as a few lists, so it stops only after a look, and looks only now and
 * then. */
static bool has_reached_its_end(struct vector_search *s)
{
    uint32_t since = s->lists_done - s->looked;
    bool is_due = since > s->looked / LOOK_PARTS_MIN || s->effort.overshoots ||
                  reach_of_next(s) > s->effort.reach;
    bool looks = is_due && since > s->looked / LOOK_PARTS_MAX && s->count >= rows_within_limit(s);
    if (looks)
        look_at_rows(s);
    struct ranked_list *next = &s->lists[s->lists_done];
    next->reach = looks ? fmaxf(next[-1].reach, reach_of_next(s)) : next[-1].reach;
    if (next->reach <= s->effort.reach)
        return false;
    if (s->effort.overshoots && s->lists_max == 0)
        s->lists_max = OVERSHOOT_TIMES * s->lists_done + OVERSHOOT_LISTS;
    return s->lists_done >= s->lists_max;
}

/* A list is scanned: chooses further ones, or leaves out those that remain. */
static void end_list(struct vector_search *s)
{
    bool is_exact = s->effort.reach == 0;
    s->lists_done++;
    if (s->lists_done == s->lists_count && s->lists_count < all_lists(s))
        choose_lists(s, is_exact ? 0 : RANKING_GROWTH * s->lists_count);
    if (is_exact && s->lists_done == 1 + FIRST_LISTS)
        tighten(s);
    else if (!is_exact && s->lists_done < s->lists_count && has_reached_its_end(s))
        s->lists_count = s->lists_done;
}

/* --- The search ------------------------------------------------------------------------------- */

static bool is_restricted(const struct nearest *q)
{
    return q->first.value > INT64_MIN || q->last.value < INT64_MAX || q->slices_count != 1 ||
           q->slices[0].lower.n || !bytes_equal(q->slices[0].upper, slice_all.upper);
}

enum search_kind search_kind_of(const struct nearest *q)
{
    return is_restricted(q)              ? SEARCH_RESTRICTED
           : q->wanted > NARROW_ROWS_MAX ? SEARCH_WIDE
                                         : SEARCH_PLAIN;
}

struct vector_search *vector_search_begin(struct vector_set *set, const struct nearest *question,
                                          struct search_effort effort)
{
    enum { ARENA_BYTES = 32 << 10 };
    const struct codebook *b = &set->generation->book;
    struct vector_search *s = xmalloc(sizeof *s);
    *s = (struct vector_search){.set = vector_set_ref(set),
                                .question = question,
                                .effort = effort,
                                .is_restricted = is_restricted(question),
                                .rows_distance = INFINITY,
                                .limit = INFINITY,
                                .found = xmalloc(FOUND_MIN * sizeof *s->found),
                                .cap = FOUND_MIN};
    arena_init(&s->arena, ARENA_BYTES);
    arena_init(&s->scratch, ARENA_BYTES);
    if (question->probe.dimension != b->space.dimension ||
        question->probe.similarity != b->space.similarity ||
        !codebook_query(b, &question->probe, &s->arena, &s->query)) {
        vector_search_free(s);
        return NULL;
    }
    s->ranks = arena_array(&s->arena, uint32_t, all_lists(s));
    choose_lists(s, FIRST_LISTS + effort.lists);
    return s;
}

err_t vector_search_step(struct vector_search *s, int64_t budget_us, bool may_wait, bool *done)
{
    err_t err = OK;
    *done = false;
    for (s->work_left = budget_us * BYTES_PER_US; err == OK && !*done && s->work_left > 0;) {
        bool is_list_done = false;
        if (s->lists_done < s->lists_count)
            err = scan_list(s, may_wait, &is_list_done);
        else if (s->shard < s->set->generation->shards_count)
            scan_tail(s);
        else
            *done = true;
        if (is_list_done)
            end_list(s);
    }
    if (*done)
        tighten(s);
    if (err == ERR_WOULD_BLOCK || may_wait)
        prefetch(s, budget_us);
    if (err == ERR_CORRUPT)
        s->set->generation->is_broken = true;
    return err;
}

uint64_t vector_search_scanned(const struct vector_search *s)
{
    return s->scanned;
}

uint32_t vector_search_lists(const struct vector_search *s)
{
    return s->lists_done;
}

struct candidates vector_search_result(struct vector_search *s)
{
    struct least best = best_by_bound(s, (uint32_t)s->count + 1);
    struct candidate *items = arena_alloc(&s->arena, best.count * sizeof *items);
    float *reaches = arena_alloc(&s->arena, best.count * sizeof *reaches);
    for (uint32_t i = 0; i < best.count; i++) {
        const struct found *f = &s->found[best.items[i].id];
        items[i] = (struct candidate){codebook_similarity(&s->query, best.items[i].value), f->key};
        reaches[i] = s->lists[f->rank].reach;
    }
    return (struct candidates){items, reaches, best.count, s->limit < INFINITY};
}

void vector_search_free(struct vector_search *s)
{
    if (s == NULL)
        return;
    vector_set_unref(s->set);
    arena_free(&s->arena);
    arena_free(&s->scratch);
    free(s->lists);
    free(s->found);
    free(s);
}
