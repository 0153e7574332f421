/* Counts how often payloads were read from columns, so that a test can prove that its rows were
 * stored in them. The test must be linked with --wrap=columns_take_payloads. */
#ifndef TESTS_MODEL_COLUMN_READS_H
#define TESTS_MODEL_COLUMN_READS_H

#include "storage/blocks/columns.h"
#include "tests/wrap.h"

static size_t column_reads;

WRAPS(columns_take_payloads);
bool __wrap_columns_take_payloads(const struct column_payloads *p, size_t first, size_t end,
                                  struct block_entry *entries)
{
    column_reads++;
    return __real_columns_take_payloads(p, first, end, entries);
}

#endif
