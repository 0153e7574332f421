/* What a run does for tables that log their changes: it has the rows read that images need, and
 * has the rows of the log attached to its mutations (change_log.h). */
#include "cql/plan/write/change_log.h"
#include "cql/plan/write/modify_priv.h"
#include "cql/schema/cdc.h"

#include <stdlib.h>

void modify_log_compile(struct modify *m)
{
    if (!cdc_has_images(m->table))
        return;
    bool names_rows =
        m->table->ck_count == 0 ||
        (m->where->ck_count && (m->kind != MODIFY_DELETE || restrict_names_rows(m->where)));
    m->regular.needs_read |= names_rows;
    m->statics.needs_read |= m->statics.count > 0;
}

/* A row as it was read. */
struct read_row {
    const struct table *table;
    struct bytes pk, ck, body;
};

static int compare_rows(const void *pa, const void *pb)
{
    const struct read_row *a = pa, *b = pb;
    int order = memcmp(&a->table->id, &b->table->id, sizeof a->table->id);
    order = order ? order : bytes_compare(a->pk, b->pk);
    order = order ? order : bytes_is_null(a->ck) - bytes_is_null(b->ck);
    return order ? order : bytes_compare(a->ck, b->ck);
}

static void add_row(struct buf *rows, struct read_row row)
{
    if (row.body.n)
        buf_put(rows, &row, sizeof row);
}

static void add_rows(struct buf *rows, const struct modify_run *r, const struct work *w)
{
    const struct modify *m = w->modify;
    if (!cdc_has_images(m->table) || !(m->regular.needs_read || m->statics.needs_read))
        return;
    for (size_t i = 0; i < w->keys_count; i++) {
        const struct existing_rows *found = &r->answers[w->reads_first + i];
        add_row(rows, (struct read_row){m->table, w->keys[i], BYTES_NULL, found->static_body});
        for (size_t k = 0; k < w->cks_count; k++) {
            struct bytes ck = w->cks[k].n ? w->cks[k] : bytes_str("");
            add_row(rows,
                    (struct read_row){m->table, w->keys[i], ck, modify_existing_row(found, ck)});
        }
    }
}

static struct bytes find_row(const void *ctx, const struct table *t, struct bytes pk,
                             struct bytes ck)
{
    const struct buf *rows = ctx;
    const struct read_row wanted = {t, pk, ck, BYTES_NULL};
    const struct read_row *row =
        rows->n ? bsearch(&wanted, rows->p, rows->n / sizeof wanted, sizeof wanted, compare_rows)
                : NULL;
    return row ? row->body : BYTES_NULL;
}

err_t modify_log(const struct modify_run *r, struct built_mutation *mutations, size_t count)
{
    struct buf rows = buf_in(r->env->arena);
    size_t room = MODIFY_BYTES_MAX;
    for (size_t i = 0; r->answers && i < r->works_count; i++)
        add_rows(&rows, r, &r->works[i]);
    if (rows.n)
        qsort(rows.p, rows.n / sizeof(struct read_row), sizeof(struct read_row), compare_rows);
    for (size_t i = 0; i < count; i++)
        if (mutations[i].table->options.changes.enabled)
            TRY(change_log_attach(&mutations[i], &(struct change_before){find_row, &rows}, &room,
                                  r->env));
    return OK;
}
