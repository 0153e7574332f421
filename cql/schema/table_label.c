/* See table_label.h. */
#include "cql/schema/table_label.h"

struct bytes table_label(const struct table *t, struct arena *a)
{
    const struct table_traits *traits = table_traits(t);
    if (traits->is_visible)
        return t->name;
    if (!traits->is_derived)
        return bytes_str(traits->name);
    /* A derived table has the name of its view or index, to which a hyphen may attach a suffix. */
    const uint8_t *hyphen = memchr(t->name.p, '-', t->name.n);
    struct bytes owner = hyphen ? bytes_of(t->name.p, (size_t)(hyphen - t->name.p)) : t->name;
    return arena_printf(a, "%s of %.*s", traits->name, BYTES_FMT(owner));
}
