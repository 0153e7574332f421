/* Opens and reads segments. See segment.h, and storage/FORMAT.md for the bytes. */
#include "storage/vectors/segment.h"

#include "cql/base/heap.h"
#include "cql/base/order.h"

enum { KEY_ENDS_BYTES = CODE_LANES * sizeof(uint32_t), READ_AHEAD_BYTES = 512 << 10 };

static err_t read_footer(struct segment *s, uint32_t shards)
{
    size_t starts_bytes = (s->lists + 1) * sizeof *s->starts;
    size_t bytes = starts_bytes + shards * sizeof *s->shards;
    uint64_t at = s->file.content.n - bytes;
    cache_file_prefetch(&s->file, at, bytes);
    TRY(cache_file_need(&s->file, at, bytes, true));
    s->starts = memcpy(xmalloc(bytes), s->file.content.p + at, bytes);
    s->shards = (struct coverage *)(void *)(s->starts + s->lists + 1);
    bool is_valid = s->starts[0].code == 0 && s->starts[s->lists].offset <= at;
    for (const struct list_start *l = s->starts; l < s->starts + s->lists; l++)
        is_valid &= l[0].code <= l[1].code && l[0].offset <= l[1].offset;
    for (uint32_t i = 0; i < shards; i++)
        is_valid &= s->shards[i].from <= s->shards[i].to;
    return is_valid ? OK : ERR_CORRUPT;
}

err_t segment_open(struct cache_directory *d, const struct cache_name *name,
                   const struct codebook *b, uint32_t shards, struct segment **out)
{
    struct segment *s = xmalloc(sizeof *s);
    *s =
        (struct segment){.refs = 1, .width = b->space.width, .lists = codebook_uncoded_list(b) + 1};
    err_t err = cache_file_open(d, name, &s->file);
    if (err == OK)
        err = read_footer(s, shards);
    if (err != OK)
        segment_unref(s);
    *out = err == OK ? s : NULL;
    return err;
}

struct segment *segment_ref(struct segment *s)
{
    atomic_fetch_add_explicit(&s->refs, 1, memory_order_relaxed);
    return s;
}

void segment_unref(struct segment *s)
{
    if (s == NULL || atomic_fetch_sub_explicit(&s->refs, 1, memory_order_acq_rel) != 1)
        return;
    cache_file_close(&s->file);
    free(s->starts);
    free((void *)s->filters);
    free(s);
}

uint32_t segment_list_of(const struct segment *s, uint64_t code)
{
    uint32_t low = 0, high = s->lists;
    while (high - low > 1) {
        uint32_t middle = low + (high - low) / 2;
        *(s->starts[middle].code <= code ? &low : &high) = middle;
    }
    return low;
}

/* A token's lowest bits choose its word, and its two bits in that. */
static size_t word_of(struct token token)
{
    return (uint64_t)token.value % TOKEN_FILTER_WORDS;
}

static uint64_t bits_of(struct token token)
{
    uint64_t t = (uint64_t)token.value;
    return UINT64_C(1) << (t >> 8 & 63) | UINT64_C(1) << (t >> 16 & 63);
}

void token_filter_add(struct token_filter *f, struct token token)
{
    f->words[word_of(token)] |= bits_of(token);
}

enum token_presence segment_find_token(const struct segment *s, uint32_t list, struct token token)
{
    _Atomic uint64_t *words = atomic_load_explicit(&s->filters, memory_order_acquire);
    if (s->starts[list].code == s->starts[list + 1].code)
        return TOKEN_IS_ABSENT;
    size_t at = (size_t)list * TOKEN_FILTER_WORDS + word_of(token);
    uint64_t word = words ? atomic_load_explicit(&words[at], memory_order_relaxed) : 0;
    return word == 0                ? TOKEN_IS_UNKNOWN
           : ~word & bits_of(token) ? TOKEN_IS_ABSENT
                                    : TOKEN_MAY_BE_PRESENT;
}

void segment_set_filter(struct segment *s, uint32_t list, const struct token_filter *f)
{
    if (s->filters == NULL) {
        _Atomic uint64_t *none = NULL, *words = xcalloc(s->lists, sizeof *f);
        if (!atomic_compare_exchange_strong(&s->filters, &none, words))
            free((void *)words);
    }
    _Atomic uint64_t *words = s->filters + (size_t)list * TOKEN_FILTER_WORDS;
    for (size_t i = 0; i < TOKEN_FILTER_WORDS; i++)
        atomic_store_explicit(&words[i], f->words[i] | 1, memory_order_relaxed);
}

/* The list's last block begins at the next list's offset at the latest. */
void segment_prefetch(const struct segment *s, uint32_t list)
{
    const struct list_start *l = &s->starts[list];
    uint64_t bytes = l[1].offset - l[0].offset + 2 * code_block_bytes(s->width);
    if (l[0].code < l[1].code)
        cache_file_prefetch(&s->file, l->offset, min_u64(bytes, READ_AHEAD_BYTES));
}

static uint32_t key_end(const uint8_t *key_ends, uint32_t lane)
{
    uint32_t end;
    memcpy(&end, key_ends + lane * sizeof end, sizeof end);
    return end;
}

static err_t read_block(const struct segment_cursor *c, bool may_wait, struct segment_block *b)
{
    const struct cache_file *f = &c->segment->file;
    size_t codes_bytes = code_block_bytes(c->segment->width);
    TRY(cache_file_need(f, c->offset, codes_bytes + KEY_ENDS_BYTES, may_wait));
    b->codes = f->content.p + c->offset;
    b->key_ends = b->codes + codes_bytes;
    b->keys = bytes_of(b->key_ends + KEY_ENDS_BYTES, key_end(b->key_ends, CODE_LANES - 1));
    return cache_file_need(f, (uint64_t)(b->keys.p - f->content.p), b->keys.n, may_wait);
}

err_t segment_next(struct segment_cursor *c, bool may_wait, struct segment_block *b)
{
    const struct cache_file *f = &c->segment->file;
    if (c->code == c->end)
        return ERR_NOT_FOUND;
    TRY(read_block(c, may_wait, b));
    uint64_t first = c->code / CODE_LANES * CODE_LANES, before = c->offset;
    b->first = (uint32_t)(c->code - first);
    c->code = min_u64(c->end, first + CODE_LANES);
    b->end = (uint32_t)(c->code - first);
    c->offset = (uint64_t)(b->keys.p + b->keys.n - f->content.p);
    bool is_long = (c->end - c->code) * c->segment->width / 8 > READ_AHEAD_BYTES / 2;
    if (is_long && before / READ_AHEAD_BYTES != c->offset / READ_AHEAD_BYTES)
        cache_file_prefetch(f, c->offset, 2 * (uint64_t)READ_AHEAD_BYTES);
    return OK;
}

struct bytes segment_key(const struct segment_block *b, uint32_t lane)
{
    size_t end = min_u64(key_end(b->key_ends, lane), b->keys.n);
    size_t begin = lane ? min_u64(key_end(b->key_ends, lane - 1), end) : 0;
    return bytes_of(b->keys.p + begin, end - begin);
}
