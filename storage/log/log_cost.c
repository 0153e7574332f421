/* See log_cost.h. The constants are those of writes that are spread over a memtable of gigabytes.
 * Overwrites of a few rows replay about three times as fast, but their flush is cheap, so it does
 * no harm that it comes early. */
#include "storage/log/log_cost.h"

#include "cql/data/attached.h"
#include "storage/log/log_record.h"

enum { MUTATION_NS = 400, ROW_NS = 400, INDEX_ENTRY_NS = 1500, APPLY_BYTE_NS = 2 };
enum { SCAN_BYTES_PER_NS = 2 };
/* 500 MB/s. Direct writes leave nothing of the log in the page cache. */
enum { READ_BYTE_NS = 2 };
/* A shorter mutation counts as one row, which saves most writes from being decoded. */
enum { ONE_ROW_BYTES = 192 };

static uint64_t ns_of_rows(const struct schema *schema, const struct mutation *m)
{
    const struct table *t = schema ? schema_table_by_id(schema, &m->table_id) : NULL;
    uint64_t rows = 0;
    struct op op;
    for (struct cur c = cur_of(m->ops); op_next(&c, &op) == OK && op.kind != OP_END;)
        rows++;
    return rows * (ROW_NS + INDEX_ENTRY_NS * (t ? t->lists_count : 0));
}

void log_cost_add(struct log_cost *c, const struct schema *schema, struct bytes mutation)
{
    struct mutation m;
    struct bytes attached;
    c->scan_ns += (LOG_RECORD_HEADER_BYTES + mutation.n) / SCAN_BYTES_PER_NS;
    c->apply_ns += MUTATION_NS + APPLY_BYTE_NS * mutation.n;
    bool has_indexes = schema && schema->marks & SCHEMA_HAS_INDEXES;
    if ((mutation.n < ONE_ROW_BYTES && !has_indexes && !attached_any(mutation)) ||
        mutation_decode(mutation, &m) != OK) {
        c->apply_ns += ROW_NS;
        return;
    }
    c->apply_ns += ns_of_rows(schema, &m);
    for (struct cur list = cur_of(attached_list(mutation)); attached_next(&list, &attached, &m);)
        c->apply_ns += MUTATION_NS + ns_of_rows(schema, &m);
}

struct log_cost log_cost_of_batch(const struct schema *schema, struct bytes batch)
{
    struct log_cost c = {0};
    while (batch.n)
        log_cost_add(&c, schema, log_batch_next(&batch).content);
    return c;
}

uint64_t log_cost_read_ns(uint64_t bytes)
{
    return READ_BYTE_NS * bytes;
}
