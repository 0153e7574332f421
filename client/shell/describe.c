/* DESCRIBE: the server answers, the shell lays it out (as cqlsh 6.2 does since Cassandra 4.0). */
#include "client/shell/shell_priv.h"

#include "cql/base/utf8.h"
#include "cql/data/consistency.h"

#include <stdlib.h>

enum { COLUMNS_WIDTH = 80 };

/* The fewest rows whose columns fit; n: widths of the names, widths: those of the columns. */
static size_t rows_that_fit(const size_t *n, size_t count, size_t width, size_t *widths)
{
    for (size_t rows = 1; rows < count; rows++) {
        size_t columns = (count + rows - 1) / rows, total = 0;
        bool fits = true;
        for (size_t c = 0; c < columns && fits; c++) {
            size_t w = 0;
            for (size_t i = rows * c; i < rows * (c + 1) && i < count; i++)
                w = n[i] > w ? n[i] : w;
            widths[c] = w;
            total += w + (c > 0 ? 2 : 0);
            fits = total <= width;
        }
        if (fits)
            return rows;
    }
    widths[0] = 0;
    return count;
}

void columnize(const struct bytes *names, size_t count, size_t width, struct buf *out)
{
    if (count == 0) {
        buf_put_str(out, "<empty>\n");
        return;
    }
    size_t *n = xcalloc(count * 2, sizeof(*n)), *widths = n + count;
    for (size_t i = 0; i < count; i++)
        n[i] = format_width(names[i]);
    size_t rows = count == 1 ? 1 : rows_that_fit(n, count, width, widths);
    size_t columns = (count + rows - 1) / rows;
    for (size_t r = 0; r < rows; r++) {
        /* A row ends with its last name that is not empty; that one is padded too. */
        size_t used = columns;
        while (used > 0 && (r + rows * (used - 1) >= count || n[r + rows * (used - 1)] == 0))
            used--;
        for (size_t c = 0; c < used; c++) {
            size_t i = r + rows * c;
            buf_printf(out, "%s%.*s%*s", c > 0 ? "  " : "", BYTES_FMT(names[i]),
                       widths[c] > n[i] ? (int)(widths[c] - n[i]) : 0, "");
        }
        buf_u8(out, '\n');
    }
    free(n);
}

/* What DESCRIBE has answered so far, page by page. */
struct listing {
    struct shell *s;
    const struct command *c;
    struct bytes keyspace; /* whose names are gathered */
    struct bytes *names;
    size_t count, cap;
    bool any;
};

static void add_name(struct listing *l, struct bytes name)
{
    if (l->count == l->cap) {
        size_t cap = l->cap == 0 ? 64 : l->cap * 2;
        struct bytes *names = arena_array(&l->s->arena, struct bytes, cap);
        if (l->count > 0)
            memcpy(names, l->names, l->count * sizeof(*names));
        l->names = names;
        l->cap = cap;
    }
    struct buf shown = buf_in(&l->s->arena);
    utf8_put_line(&shown, name);
    l->names[l->count++] = buf_bytes(&shown);
}

static void print_names(struct listing *l)
{
    struct buf out = {0};
    buf_u8(&out, '\n');
    if (!bytes_equal_str(l->c->what, "keyspaces") && !l->s->session.has_keyspace) {
        buf_printf(&out, "Keyspace %.*s\n---------", BYTES_FMT(l->keyspace));
        for (uint32_t i = format_width(l->keyspace); i > 0; i--)
            buf_u8(&out, '-');
        buf_u8(&out, '\n');
    }
    columnize(l->names, l->count, COLUMNS_WIDTH, &out);
    shell_print_bytes(buf_bytes(&out));
    buf_free(&out);
    l->count = 0;
}

static void list_row(struct listing *l, const struct response *r, const struct bytes *values)
{
    struct bytes keyspace = query_value(r, values, "keyspace_name");
    struct bytes name = query_value(r, values, "name");
    if (l->any && !bytes_equal(keyspace, l->keyspace) && !bytes_equal_str(l->c->what, "keyspaces"))
        print_names(l);
    l->keyspace = keyspace;
    l->any = true;
    add_name(l, name);
}

static void element_row(struct listing *l, const struct response *r, const struct bytes *values)
{
    shell_print(l->s, "\n");
    shell_put_data(l->s, query_value(r, values, "create_statement"));
    shell_print(l->s, "\n");
}

/* A [list<text>] of addresses: "a, b". */
static void put_addresses(struct bytes list, struct buf *out)
{
    struct cur c = cur_of(list);
    uint32_t count = cur_be32(&c);
    for (uint32_t i = 0; i < count && cur_ok(&c) && !cur_at_end(&c); i++) {
        buf_put_str(out, i > 0 ? ", " : "");
        buf_put_bytes(out, wire_bytes(&c));
    }
}

static void cluster_row(const struct response *r, const struct bytes *values)
{
    struct buf out = {0};
    buf_printf(&out, "\nCluster: %.*s\nPartitioner: %.*s\nSnitch: %.*s\n\n",
               BYTES_FMT(query_value(r, values, "cluster")),
               BYTES_FMT(query_value(r, values, "partitioner")),
               BYTES_FMT(query_value(r, values, "snitch")));
    struct bytes ownership = query_value(r, values, "range_ownership");
    if (ownership.p != NULL) {
        buf_put_str(&out, "Range ownership:\n");
        struct cur c = cur_of(ownership);
        uint32_t count = cur_be32(&c);
        for (uint32_t i = 0; i < count && cur_ok(&c) && !cur_at_end(&c); i++) {
            struct bytes token = wire_bytes(&c);
            buf_printf(&out, " %39.*s  [", BYTES_FMT(token));
            put_addresses(wire_bytes(&c), &out);
            buf_put_str(&out, "]\n");
        }
        buf_u8(&out, '\n');
    }
    shell_print_bytes(buf_bytes(&out));
    buf_free(&out);
}

static bool is_list(struct bytes what)
{
    static const char *const lists[] = {"keyspaces", "columnfamilies", "tables",
                                        "types",     "functions",      "aggregates"};
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++)
        if (bytes_equal_str(what, lists[i]))
            return true;
    return false;
}

static void page_rows(struct listing *l, struct response *r)
{
    struct bytes *values = arena_array(&l->s->arena, struct bytes, r->metadata.columns_count + 1);
    for (uint32_t i = 0; i < r->rows_count; i++) {
        if (!row_next(&r->rows, r->metadata.columns_count, values))
            return;
        if (is_list(l->c->what))
            list_row(l, r, values);
        else if (bytes_equal_str(l->c->what, "cluster"))
            cluster_row(r, values);
        else
            element_row(l, r, values);
    }
}

static void end_list(struct listing *l)
{
    bool keyspaces = bytes_equal_str(l->c->what, "keyspaces");
    if (!is_list(l->c->what) || (!l->any && !keyspaces))
        return;
    print_names(l);
    shell_print(l->s, "\n");
}

void describe_run(struct shell *s, const struct command *c)
{
    if (s->release.n > 0 && s->release.p[0] < '4' && s->release.n > 1 && s->release.p[1] == '.') {
        shell_error(s, "DESCRIBE needs Cassandra 4.0 or later, and the server has version %.*s",
                    BYTES_FMT(buf_bytes(&s->release)));
        return;
    }
    if (!connect_ensure(s))
        return;
    terminal_cancelled = false;
    struct listing l = {.s = s, .c = c};
    struct query_params p = query_params_of(CL_LOCAL_ONE);
    if (s->session.paging && s->session.page_size > 0)
        p.page_size = (int32_t)s->session.page_size;
    struct response r = {0};
    do {
        struct fail fail = {.arena = &s->arena};
        err_t err = net_query(s->connection, c->text, &p, false, s->settings->request_timeout_s,
                              &terminal_cancelled, &s->arena, &r, &fail);
        if (err != OK) {
            query_print_failure(s, err, &fail);
            return;
        }
        if (r.opcode == OPCODE_ERROR) {
            shell_error(s, "%.*s", BYTES_FMT(r.error.message));
            shell_suggest(s, c->text, &r);
            return;
        }
        if (r.kind == RESULT_ROWS)
            page_rows(&l, &r);
        p.paging_state = r.metadata.paging_state;
    } while (r.kind == RESULT_ROWS && p.paging_state.p != NULL);
    end_list(&l);
    for (uint16_t i = 0; i < r.warnings_count; i++) {
        shell_put(s, bytes_str(i == 0 ? "\nWarnings :\n" : ""));
        shell_put_data(s, r.warnings[i]);
        shell_put(s, bytes_str("\n\n"));
    }
}
