/* Notes that a seed has stored rows in columns and has read them again. */
#include "storage/blocks/columns.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

WRAPS(columns_take_payloads);
bool __wrap_columns_take_payloads(const struct column_payloads *p, size_t first, size_t end,
                                  struct block_entry *entries)
{
    coverage_reach(SITUATION_COLUMNS_READ);
    return __real_columns_take_payloads(p, first, end, entries);
}
