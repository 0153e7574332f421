/* What the writer and the reader of columns agree on. FORMAT.md explains each kind of field. */
#ifndef STORAGE_BLOCKS_COLUMNS_PRIV_H
#define STORAGE_BLOCKS_COLUMNS_PRIV_H

#include "storage/blocks/columns.h"

/* The low bits of a field's first byte. These numbers are stored. */
enum field_kind {
    /* Each of these three is followed by seven more kinds, for the widths of 2 to 8 bytes. */
    FIELD_INTEGER = 0,
    FIELD_VARINT = 8,
    FIELD_COPY = 16,
    /* Each of these two is followed by three more kinds, for 1 to 3 decimal places. */
    FIELD_DOUBLE = 24,
    FIELD_FLOAT = 28,
    /* To this one, TEXT_KEEPS_LENGTH and TEXT_HAS_PALETTE may be added. */
    FIELD_TEXT = 32,
    FIELD_CONSTANT = 36,
    FIELD_SOME_ENTRIES,
    FIELD_ALL_ENTRIES,
    FIELD_END,
};

enum {
    TEXT_KEEPS_LENGTH = 1,
    TEXT_HAS_PALETTE = 2,
    FIELD_KIND_MASK = 63,
    /* The field begins with a *lead*: bytes that are the same in all of its entries. */
    HAS_LEAD = 64,
    /* The lead is not stored. It is the last lead of several bytes, with 1 added to its first byte,
     * as the head of a cell is in the next column. */
    HAS_NEXT_LEAD = 128,
    LEAD_BYTES_MAX = 16,
    /* The limit for the count of entries times the widths of a key and a payload. It bounds the
     * reader's memory. */
    COLUMNS_AREA_MAX = 64 << 10,
};

#endif
