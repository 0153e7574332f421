/* See rows.h. */
#include "tools/migrate/rows.h"

#include "cql/types/value.h"

#include <time.h>

enum {
    PAGE_ROWS_FIRST = 100,
    PAGE_ROWS_MAX = 2000,
    PAGE_BYTES = 1 << 20, /* what a page should have */
};

int64_t clock_mono_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

static err_t put_request(struct rows *r, uint32_t page_rows, uint64_t tag, struct fail *fail)
{
    struct connection *c = net_machine(r->connection);
    struct buf *out = connection_begin(c, OPCODE_EXECUTE, 0, tag);
    if (!out)
        return fail_set(fail, ERR_LOST, "%s: the connection was lost", r->server->label);
    uint8_t tokens[2][8];
    store_be64(tokens[0], (uint64_t)r->after.value);
    store_be64(tokens[1], (uint64_t)r->last.value);
    struct bytes values[] = {bytes_of(tokens[0], 8), bytes_of(tokens[1], 8)};
    struct query_params p = query_params_of(r->server->consistency);
    p.values = values;
    p.values_count = 2;
    p.flags = QUERY_SKIP_METADATA;
    p.page_size = (int32_t)page_rows;
    if (r->paging_state.n)
        p.paging_state = buf_bytes(&r->paging_state);
    request_put_execute(out, r->id, r->result_metadata_id, &p, connection_version(c));
    connection_end(c);
    return OK;
}

static err_t read_page(struct rows *r, struct fail *fail)
{
    uint32_t wanted = r->page_rows ? r->page_rows : PAGE_ROWS_FIRST;
    if (r->before_page)
        wanted = r->before_page(r->context, wanted);
    r->read_ns = clock_mono_ns();
    uint64_t tag = net_tag(r->connection);
    struct fail why = {.arena = fail->arena};
    err_t err = put_request(r, wanted, tag, &why);
    arena_reset(&r->page);
    if (err == OK)
        err = net_wait(r->connection, tag, r->server->timeout_s, r->cancelled, &r->page, &r->answer,
                       &why);
    if (r->after_page)
        r->after_page(r->context, err == OK ? r->answer.rows_count : 0);
    if (err == OK && r->answer.opcode == OPCODE_ERROR) {
        err = r->answer.error.err;
        why.message = r->answer.error.message;
    } else if (err == OK && (r->answer.kind != RESULT_ROWS ||
                             r->answer.metadata.columns_count != r->table->selected[r->side])) {
        err = ERR_UNPREPARED; /* the table was altered meanwhile */
        why.message = bytes_str("the table has changed");
    }
    if (err != OK)
        return fail_set(fail, err, "%s: %.*s", r->server->label, BYTES_FMT(why.message));
    struct bytes state = r->answer.metadata.paging_state;
    r->last_page = bytes_is_null(state);
    r->paging_state.n = 0;
    buf_put_bytes(&r->paging_state, state);
    if (r->answer.rows_count) {
        uint64_t fit =
            (uint64_t)PAGE_BYTES * r->answer.rows_count / (cur_left(&r->answer.rows) + 1);
        r->page_rows = fit < 1 ? 1 : fit > PAGE_ROWS_MAX ? PAGE_ROWS_MAX : (uint32_t)fit;
    }
    r->row = arena_array(&r->page, struct bytes, r->table->selected[r->side]);
    return OK;
}

/* The partition key as the servers keep it: a value, or each value behind its length and before a
 * zero. */
static void read_key(struct rows *r)
{
    r->key.n = 0;
    for (uint16_t i = 0; i < r->table->partition_count; i++) {
        if (r->table->partition_count == 1) {
            buf_put_bytes(&r->key, r->row[0]);
            break;
        }
        buf_be16(&r->key, (uint16_t)r->row[i].n);
        buf_put_bytes(&r->key, r->row[i]);
        buf_u8(&r->key, 0);
    }
    r->token = token_of_key(buf_bytes(&r->key));
}

err_t rows_next(struct rows *r, struct fail *fail)
{
    while (r->answer.rows_count == 0) {
        if (r->last_page) {
            r->row = NULL;
            return OK;
        }
        TRY(read_page(r, fail));
    }
    r->answer.rows_count--;
    if (!row_next(&r->answer.rows, r->table->selected[r->side], r->row))
        return fail_set(fail, ERR_PROTOCOL, "%s: a result page is truncated", r->server->label);
    read_key(r);
    return OK;
}

err_t rows_begin(struct rows *r, struct token after, struct token last, struct fail *fail)
{
    r->after = after;
    r->last = last;
    r->last_page = false;
    r->answer.rows_count = 0;
    r->paging_state.n = 0;
    return rows_next(r, fail);
}

void rows_free(struct rows *r)
{
    arena_free(&r->page);
    buf_free(&r->paging_state);
    buf_free(&r->key);
}

int rows_compare_partition(const struct rows *a, const struct rows *b)
{
    if (!a->row || !b->row)
        return (a->row == NULL) - (b->row == NULL);
    if (a->token.value != b->token.value)
        return a->token.value < b->token.value ? -1 : 1;
    return bytes_compare(buf_bytes(&a->key), buf_bytes(&b->key));
}

bool rows_is_static_only(const struct table *t, const struct bytes *row)
{
    return t->keys_count > t->partition_count && bytes_is_null(row[t->partition_count]);
}

int rows_compare_clustering(const struct table *t, const struct bytes *a, const struct bytes *b)
{
    for (uint16_t i = t->partition_count; i < t->keys_count; i++) {
        const struct column *c = &t->columns[i];
        if (bytes_is_null(a[i]) || bytes_is_null(b[i]))
            return (b[i].p == NULL) - (a[i].p == NULL);
        int order = type_compare(c->type, a[i], b[i]);
        if (order != 0)
            return c->descending ? -order : order;
    }
    return 0;
}
