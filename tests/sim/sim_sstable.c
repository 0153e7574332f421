/* See sim_sstable.h. cql/sstable/layout.h describes the format. */
#include "tests/sim/sim_sstable.h"

#include "cql/sstable/layout.h"
#include "cql/sstable/piece.h"

#define MARSHAL            "org.apache.cassandra.db.marshal."
#define TIMESTAMP_EPOCH_US INT64_C(1442880000000000)

enum { VINT_OF_8_BYTES = 0xff, NO_DELETION = 0x80, CELL_HAS_ROW_TIMESTAMP = 0x08, END = 0x01 };

static struct sim_sstable_row stored;

void sim_sstable_set(struct sim_sstable_row row)
{
    stored = row;
}

static void put_text(struct buf *out, const char *text)
{
    buf_u8(out, (uint8_t)strlen(text));
    buf_put_str(out, text);
}

static void put_header(struct buf *out)
{
    buf_u8(out, VINT_OF_8_BYTES);
    buf_be64(out, (uint64_t)(stored.timestamp_us - TIMESTAMP_EPOCH_US));
    buf_be16(out, 0); /* the least deletion time and TTL */
    put_text(out, MARSHAL "Int32Type");
    buf_u8(out, 1); /* clustering columns */
    put_text(out, MARSHAL "Int32Type");
    buf_u8(out, 0); /* static columns */
    buf_u8(out, 1); /* regular columns */
    put_text(out, "v");
    put_text(out, MARSHAL "UTF8Type");
}

static void put_partition(struct buf *out)
{
    buf_be16(out, sizeof stored.p);
    buf_be32(out, stored.p);
    buf_u8(out, NO_DELETION);
    buf_u8(out, LAYOUT_HAS_TIMESTAMP | LAYOUT_HAS_ALL_COLUMNS);
    buf_u8(out, 0); /* no clustering value is null or empty */
    buf_be32(out, stored.c);
    buf_u8(out, (uint8_t)(4 + strlen(stored.v))); /* the size of the rest of the row */
    buf_be16(out, 0); /* the size of the previous row, and the delta of the timestamp */
    buf_u8(out, CELL_HAS_ROW_TIMESTAMP);
    put_text(out, stored.v);
    buf_u8(out, END);
}

static void work(void *arg)
{
    struct sstable_work *w = arg;
    struct buf header = {0};
    buf_free(&w->pieces[0]);
    if (w->task != SSTABLE_READ)
        return;
    put_header(&header);
    piece_put_head(&w->pieces[0],
                   &(struct piece_head){.has_unsigned_times = true, .header = buf_bytes(&header)});
    put_partition(&w->pieces[0]);
    buf_free(&header);
    w->least_timestamp = stored.timestamp_us;
    w->rows = w->pieces_count = 1;
    w->position = w->length = w->pieces[0].n;
}

const struct admin_sstables sim_sstables = {.work = work};
