/* The task that draws a random row, and offers the search for its vector to be measured. It runs
 * while a complete generation has too few samples: after its build, or after a start without its
 * tuning. The row is read just before it is measured, so its vector is like those around it. */
#include "storage/vectors/upkeep_priv.h"

enum { KEYS_PER_US = 30 };

struct draw {
    struct vector_task task;
    /* A reference, and a cursor from a random list to the end. */
    struct segment *segment;
    struct segment_cursor cursor;
    bool has_read;
};

/* Looks for the first key that was held out of the training. */
static err_t step(struct vector_task *t, int64_t budget_us, bool *done)
{
    struct draw *d = (struct draw *)t;
    struct segment_block b;
    struct bytes pk, ck;
    for (int64_t work = 0; work < budget_us * KEYS_PER_US && !*done; work += CODE_LANES) {
        TRY(segment_next(&d->cursor, true, &b));
        for (uint32_t lane = b.first; lane < b.end && !*done; lane++)
            if (row_key_read(segment_key(&b, lane), &pk, &ck) == OK &&
                (*done = upkeep_is_held_out(t->generation, pk, ck)))
                task_add_row(t, segment_key(&b, lane));
    }
    return OK;
}

static void take(struct vector_task *t, struct bytes pk, struct bytes ck, struct bytes value)
{
    (void)pk;
    (void)ck;
    generation_offer(t->generation, offered_of_row(&t->generation->book.space, value));
}

static enum task_need next(struct vector_task *t, err_t err)
{
    struct draw *d = (struct draw *)t;
    if (err == ERR_CORRUPT && !d->has_read)
        t->generation->is_broken = true;
    if (err != OK || d->segment == NULL || d->has_read)
        return TASK_HAS_ENDED;
    d->has_read = t->has_begun;
    return d->has_read ? TASK_READS : TASK_WORKS;
}

static void draw_free(struct vector_task *t)
{
    segment_unref(((struct draw *)t)->segment);
}

/* Each list is as likely as it has codes. The tails are short, and are left out. */
static void choose_list(struct draw *d, const struct vector_set *set, struct prng *random)
{
    struct segment *const *s = set->segments;
    uint64_t codes = 0;
    for (size_t i = 0; i < set->segments_count; i++)
        codes += segment_codes(s[i]);
    if (codes == 0)
        return;
    uint64_t code = prng_below(random, codes);
    for (; code >= segment_codes(*s); s++)
        code -= segment_codes(*s);
    d->segment = segment_ref(*s);
    d->cursor = segment_cursor(*s, segment_list_of(*s, code), (*s)->lists);
}

struct vector_task *task_draw(struct vector_upkeep *u, struct kept_index *x,
                              struct kept_generation *k)
{
    static const struct task_calls calls = {next, step, take, draw_free};
    struct generation *g = kept_generation(k);
    if (!upkeep_needs_samples(u, k) || g->offered ||
        !(generation_totals(g).all & SHARD_IS_COMPLETE))
        return NULL;
    struct draw *d = task_new(u, &calls, sizeof *d, x, g);
    row_batch_clear(&d->task.batch, 1, &d->task.arena);
    choose_list(d, k->set, &u->random);
    k->draws++;
    return &d->task;
}
