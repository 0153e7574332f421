/* See tuning.h. */
#include "storage/vectors/tuning.h"

#include "cql/base/order.h"

#include <stdlib.h>

/* The lists may miss this part of what the recall allows. The rest is for the bounds of the codes,
 * and for the error of the sample. */
#define LISTS_MAY_MISS 0.5f

void tuning_add(struct tuning *t, const struct tuning_sample *s)
{
    t->samples[t->added++ % TUNING_SAMPLES] = *s;
}

uint32_t tuning_probes(const struct tuning *t, float recall)
{
    uint32_t depths[TUNING_SAMPLES * PROBES_ROWS];
    size_t count = 0;
    for (const struct tuning_sample *s = t->samples; s < t->samples + TUNING_SAMPLES; s++)
        for (uint32_t i = 0; i < s->count && i < PROBES_ROWS; i++)
            depths[count++] = s->depths[i];
    if (count == 0)
        return 0;
    qsort(depths, count, sizeof *depths, order_u32);
    return depths[count - 1 - (size_t)((float)count * LISTS_MAY_MISS * (1 - recall))];
}

float tuning_recall(const struct tuning *t)
{
    uint32_t tried = 0, found = 0;
    for (const struct tuning_sample *s = t->samples; s < t->samples + TUNING_SAMPLES; s++) {
        tried += s->tried;
        found += s->found;
    }
    return tried ? (float)found / (float)tried : 1;
}
