/* Counts what has become of each member's hints. Shards pass their counts to control, which adds
 * them up for the server log. */
#ifndef SERVER_MESSAGE_HINT_TALLY_H
#define SERVER_MESSAGE_HINT_TALLY_H

#include "server/cluster/view.h"

enum hint_fate {
#define X(name, ...) FATE_##name,
#include "server/message/hint_fates.def"
#undef X
    FATES_COUNT
};

struct hint_tally {
    member_number member;
    uint64_t counts[FATES_COUNT];
};

/* At most one tally for each member. A zeroed list is empty, and its owner frees `items`. */
struct hint_tallies {
    struct hint_tally *items;
    uint32_t count;
};

static inline void hint_tally_add(struct hint_tallies *l, member_number member, enum hint_fate fate)
{
    uint32_t i = 0;
    while (i < l->count && l->items[i].member != member)
        i++;
    if (i == l->count) {
        l->items = xrealloc(l->items, ++l->count * sizeof *l->items);
        l->items[i] = (struct hint_tally){.member = member};
    }
    l->items[i].counts[fate]++;
}

#endif
