/* Tables: see report.h. */
#include "tools/cluster/report.h"

enum { COLUMNS = 8, CELL_BYTES = PLAN_NAME_BYTES_MAX + 8 };

struct table_row {
    char cells[COLUMNS][CELL_BYTES];
};

void report_put_size(uint64_t bytes, struct buf *out)
{
    if (bytes < 10 * 1000 * 1000)
        buf_printf(out, "%.1f MB", (double)bytes / 1e6);
    else
        buf_printf(out, "%.0f MB", (double)bytes / 1e6);
}

static void size_cell(uint64_t bytes, char *cell)
{
    struct buf b = {0};
    report_put_size(bytes, &b);
    snprintf(cell, CELL_BYTES, "%.*s", (int)b.n, (const char *)b.p);
    buf_free(&b);
}

static void put_rows(const struct table_row *rows, size_t count, struct buf *out)
{
    static const bool right[COLUMNS] = {[3] = true, [5] = true, [7] = true};
    int widths[COLUMNS] = {0};
    for (size_t i = 0; i < count; i++)
        for (int c = 0; c < COLUMNS; c++) {
            int n = (int)strlen(rows[i].cells[c]);
            widths[c] = n > widths[c] ? n : widths[c];
        }
    for (size_t i = 0; i < count; i++)
        for (int c = 0; c < COLUMNS; c++)
            buf_printf(out, "%*s%s",
                       right[c]           ? widths[c]
                       : c == COLUMNS - 1 ? 0
                                          : -widths[c],
                       rows[i].cells[c], c == COLUMNS - 1 ? "\n" : "  ");
}

void report_put_status(const struct plan *p, const struct report_node *nodes, struct buf *out)
{
    static const char *const titles[COLUMNS] = {"datacenter", "rack",   "address", "pid",
                                                "state",      "memory", "started", "tokens"};
    struct table_row *rows = xcalloc(p->nodes_count + 1, sizeof *rows);
    for (int c = 0; c < COLUMNS; c++)
        snprintf(rows[0].cells[c], CELL_BYTES, "%s", titles[c]);
    for (uint32_t i = 0; i < p->nodes_count; i++) {
        const struct report_node *n = &nodes[i];
        char (*cells)[CELL_BYTES] = rows[i + 1].cells;
        snprintf(cells[0], CELL_BYTES, "%s", p->nodes[i].dc);
        snprintf(cells[1], CELL_BYTES, "%s", p->nodes[i].rack);
        snprintf(cells[2], CELL_BYTES, "%s", p->nodes[i].address);
        snprintf(cells[4], CELL_BYTES, "%s", n->state);
        for (int c = 3; c < COLUMNS; c++)
            if (c != 4)
                snprintf(cells[c], CELL_BYTES, "-");
        if (n->pid) {
            snprintf(cells[3], CELL_BYTES, "%d", (int)n->pid);
            size_cell(n->resident_bytes, cells[5]);
        }
        if (n->started)
            snprintf(cells[6], CELL_BYTES, "%s", n->started);
        if (n->tokens)
            snprintf(cells[7], CELL_BYTES, "%u", n->tokens);
    }
    put_rows(rows, p->nodes_count + 1, out);
    free(rows);
}

void report_put_started(const struct plan *p, const struct report_start *nodes, int64_t all_us,
                        struct buf *out)
{
    int dc_width = 0, address_width = 0;
    uint32_t count = 0;
    uint64_t sum = 0;
    for (uint32_t i = 0; i < p->nodes_count; i++) {
        int n = (int)strlen(p->nodes[i].dc), m = (int)strlen(p->nodes[i].address);
        dc_width = n > dc_width ? n : dc_width;
        address_width = m > address_width ? m : address_width;
    }
    for (uint32_t i = 0; i < p->nodes_count; i++) {
        const struct report_start *n = &nodes[i];
        if (n->ready_us < 0)
            continue;
        count++;
        sum += n->resident_bytes;
        buf_printf(out, "%-*s  %-*s  pid %-7d  ", dc_width, p->nodes[i].dc, address_width,
                   p->nodes[i].address, (int)n->pid);
        report_put_size(n->resident_bytes, out);
        buf_printf(out, "  ready after %.2f s\n", (double)n->ready_us / 1e6);
    }
    buf_printf(out, "%u node%s ready in %.2f s, ", count, count == 1 ? "" : "s",
               (double)all_us / 1e6);
    report_put_size(sum, out);
    buf_printf(out, "%s\n", count == 1 ? "" : " in all");
}
