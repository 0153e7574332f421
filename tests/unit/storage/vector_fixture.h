/* A generation of a vector index without a store, on a simulated disk. The key of a row is its
 * number. */
#ifndef TESTS_UNIT_STORAGE_VECTOR_FIXTURE_H
#define TESTS_UNIT_STORAGE_VECTOR_FIXTURE_H

#include "cql/base/heap.h"
#include "storage/vectors/search.h"
#include "storage/vectors/training.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define VECTORS_PATH "/vectors"
enum { WHOLE_STEP_US = 1000 * 1000 };

struct vector_fixture {
    struct arena arena;
    struct prng random;
    struct disk_sim *disk;
    struct cache_directory directory;
    /* vectors_index() sets these. */
    struct generation *generation;
    struct vector_set *set;
};

static inline void vectors_begin(struct vector_fixture *f, uint64_t seed)
{
    *f = (struct vector_fixture){.disk = disk_sim_new()};
    arena_init(&f->arena, 0);
    prng_init(&f->random, seed);
    cache_directory_init(&f->directory, disk_sim_disk(f->disk), VECTORS_PATH);
}

static inline void vectors_end(struct vector_fixture *f)
{
    vector_set_unref(f->set);
    if (f->generation)
        generation_unref(f->generation);
    cache_directory_free(&f->directory);
    disk_sim_free(f->disk);
    arena_free(&f->arena);
}

/* Returns a number from -1 to 1. */
static inline float vectors_number(struct vector_fixture *f)
{
    return (float)prng_below(&f->random, 1 << 21) / (1 << 20) - 1;
}

static inline struct bytes vectors_value(struct vector_fixture *f, const float *floats,
                                         uint32_t dimension)
{
    uint8_t *value = arena_alloc(&f->arena, dimension * sizeof(float));
    for (size_t i = 0; i < dimension; i++) {
        uint32_t bits;
        memcpy(&bits, &floats[i], sizeof bits);
        store_be32(value + i * sizeof bits, bits);
    }
    return bytes_of(value, dimension * sizeof(float));
}

static inline uint32_t vectors_row_of(struct bytes key)
{
    struct bytes pk, ck;
    assert_true(row_key_read(key, &pk, &ck) == OK && pk.n == sizeof(uint32_t));
    return load_be32(pk.p);
}

struct vector_rows {
    enum similarity similarity;
    const struct bytes *values;
    uint32_t count;
    /* Of the codebook. Without lists, it is not trained on any row. */
    uint32_t lists, copies;
    /* So many rows are in the segment, and the others in the tail. */
    uint32_t packed;
};

static inline void vectors_train(struct vector_fixture *f, const struct vector_rows *rows)
{
    static struct table entries;
    struct generation *g = f->generation =
        generation_new(&(struct index){.entries = &entries, .recall = 1}, prng_u64(&f->random), 1);
    struct training *t = training_new(
        rows->similarity, (uint32_t)(rows->values[0].n / sizeof(float)), g->id, rows->count);
    for (uint32_t i = 0; rows->lists && i < rows->count; i += 2)
        training_add(t, rows->values[i]);
    training_begin(t, rows->lists, rows->copies);
    while (!training_step(t, WHOLE_STEP_US, &g->book))
        continue;
    training_free(t);
}

static inline const struct tail_entry *vectors_entry(struct vector_fixture *f, uint32_t row,
                                                     struct bytes value)
{
    const struct codebook *book = &f->generation->book;
    struct coded coded = codebook_code(book, value, &f->arena);
    struct buf key = buf_in(&f->arena), entry = buf_in(&f->arena);
    uint8_t pk[sizeof row];
    store_be32(pk, row);
    row_key_put(&key, bytes_of(pk, sizeof pk), bytes_str(""));
    tail_entry_put(&entry, book, &coded, buf_bytes(&key), row);
    return (const void *)entry.p;
}

/* Trains a codebook, and writes the rows to the segment "segment" and to the tail. */
static inline void vectors_index(struct vector_fixture *f, const struct vector_rows *rows)
{
    vectors_train(f, rows);
    struct coverage covered = {.to = rows->packed};
    struct segment_inputs in = {.book = &f->generation->book,
                                .entries = xcalloc(rows->packed + 1, sizeof(struct tail_entry *)),
                                .entries_count = rows->packed,
                                .shards = &covered,
                                .shards_count = 1};
    for (uint32_t i = 0; i < rows->packed; i++)
        in.entries[i] = vectors_entry(f, i, rows->values[i]);
    struct segment_writer *w =
        segment_writer_new(&f->directory, &(struct cache_name){"segment"}, &in);
    struct segment *segment = NULL;
    while (segment == NULL)
        assert_int_equal(segment_writer_step(w, WHOLE_STEP_US, &segment), OK);
    segment_writer_free(w);
    f->set = vector_set_of_segments(f->generation, &segment, 1);
    segment_unref(segment);
    struct tail_place end = tail_ref(f->set->tails[0]);
    for (uint32_t i = rows->packed; i < rows->count; i++)
        tail_append(&end, vectors_entry(f, i, rows->values[i]));
    tail_unref(end);
}

static inline struct nearest vectors_question(enum similarity similarity, const float *floats,
                                              uint32_t dimension, uint32_t wanted)
{
    return (struct nearest){
        probe_of(similarity, floats, dimension), wanted, TOKEN_MIN, TOKEN_MAX, &slice_all, 1};
}

/* Runs a search in short steps, and returns its error. */
static inline err_t vectors_finish(struct vector_search *s)
{
    for (bool done = false; !done;) {
        err_t err = vector_search_step(s, 5, false, &done);
        if (err != OK && err != ERR_WOULD_BLOCK)
            return err;
    }
    return OK;
}

#endif
