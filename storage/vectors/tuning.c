/* See tuning.h. */
#include "storage/vectors/tuning.h"

#include "cql/base/order.h"

#include <float.h>
#include <stdlib.h>

/* The lists may miss this part of what the recall allows. The rest is for the bounds of the codes,
 * and for the error of the sample. */
#define LISTS_MAY_MISS 0.5f
/* The median share of so many latest searches is compared with that of so many first ones. */
enum { LATEST_SAMPLES = 15, FIRST_SAMPLES = 33, COSTLY_TIMES = 3 };

/* Of the latest samples, which are at least one. Those that were not tried count as 0. */
static float median_share(const struct tuning_ring *r, uint64_t count)
{
    float shares[TUNING_SAMPLES];
    for (uint64_t i = 0; i < count; i++)
        shares[i] = r->samples[(r->added - 1 - i) % TUNING_SAMPLES].share;
    qsort(shares, count, sizeof *shares, order_float);
    return shares[count / 2];
}

void tuning_add(struct tuning *t, enum search_kind kind, const struct tuning_sample *s)
{
    struct tuning_ring *r = &t->kinds[kind];
    r->samples[r->added++ % TUNING_SAMPLES] = *s;
    r->tried += s->lists > 0;
    if (kind == SEARCH_OF_ROW && s->lists && r->tried <= FIRST_SAMPLES)
        t->first_share = (double)median_share(r, r->tried);
}

bool tuning_is_costly(const struct tuning *t, enum search_kind kind)
{
    const struct tuning_ring *r = &t->kinds[kind];
    return t->first_share > 0 && r->tried >= LATEST_SAMPLES &&
           (double)median_share(r, LATEST_SAMPLES) >= COSTLY_TIMES * t->first_share;
}

struct tuned tuning_result(const struct tuning *t, enum search_kind kind, float recall)
{
    const struct tuning_ring *r = &t->kinds[kind];
    const struct tuning_sample *end = r->samples + min_u64(r->added, TUNING_SAMPLES);
    struct tuned out = {0};
    uint64_t lists = 0;
    uint32_t count = 0, tried = 0;
    for (const struct tuning_sample *s = r->samples; s < end; s++) {
        count += s->count;
        tried += s->lists > 0;
        lists += s->lists;
        out.neighbors += s->lists ? s->count : 0;
        out.found += s->found;
    }
    if (count == 0)
        return out;
    struct arena a;
    arena_init(&a, 0);
    struct least furthest =
        least_in(&a, 1 + (uint32_t)((float)count * LISTS_MAY_MISS * (1 - recall)));
    for (const struct tuning_sample *s = r->samples; s < end; s++)
        for (uint32_t i = 0; i < s->count && i < NEIGHBORS; i++)
            least_add(&furthest, -s->reaches[i], i);
    least_sort(&furthest);
    out.reach = furthest.count ? fmaxf(-furthest.items[furthest.count - 1].value, FLT_MIN) : 0;
    out.lists = tried ? (uint32_t)(lists / tried) : 0;
    arena_free(&a);
    return out;
}

struct tuned tuning_choose(const struct tuning *t, const struct tuned_kinds *results,
                           enum search_kind kind, uint32_t enough)
{
    struct tuned own = results->of[kind], rows = results->of[SEARCH_OF_ROW];
    if (t->kinds[SEARCH_OF_ROW].added >= enough)
        own.reach = fmaxf(own.reach, rows.reach);
    else if (t->kinds[kind].added < enough)
        own.reach = 0;
    own.lists = own.lists ? own.lists : rows.lists;
    return own;
}
