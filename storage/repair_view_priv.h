/* What the files that implement repair_view.h share. */
#ifndef STORAGE_REPAIR_VIEW_PRIV_H
#define STORAGE_REPAIR_VIEW_PRIV_H

#include "storage/repair_view.h"
#include "storage/runs/merged_scan.h"

struct tree_view {
    struct level_view level;
    struct level_table table;
    struct kv_cursor *records; /* of the hash tree; NULL: there is none */
    uint32_t leaves;           /* that the tree has */
    /* The level with the first runs of this list, which may be NULL. */
    struct merged_view merged;
    const struct run_list *runs;
};

/* *has: something of the table is stored. tree_view_end() follows in any case. */
err_t tree_view_begin(struct store *s, const struct table *t, struct tree_view *v,
                      bool *has) MUST_USE;
/* After ERR_CORRUPT it asks for a sweep of (after, to], which deals with the damage. */
void tree_view_end(struct store *s, const struct tree_view *v, struct token after, struct token to,
                   err_t err);

enum { BEHIND_TOKEN = 0 }; /* for a kind: all of the token's is done */

static inline void position_set(struct tree_position *pos, const struct scan_entry *e)
{
    pos->begun = true;
    pos->token = e->token;
    pos->kind = e->state == SCAN_NAMELESS ? BEHIND_TOKEN : (uint8_t)e->kind;
    pos->pk.n = pos->ck.n = 0;
    if (e->state == SCAN_NAMELESS)
        return;
    buf_put_bytes(&pos->pk, e->pk);
    buf_put_bytes(&pos->ck, e->ck);
}

/* *pos must not change before the first entry is taken. */
static inline void scan_from(struct merged_scan *scan, const struct tree_view *v,
                             const struct tree_position *pos, struct token after, struct token to,
                             struct recency recent)
{
    struct scan_entry behind = {.token = pos->begun ? pos->token : after, .pk = BYTES_NULL};
    if (pos->begun && pos->kind != BEHIND_TOKEN) {
        behind.pk = pos->pk.n ? buf_bytes(&pos->pk) : bytes_str("");
        behind.kind = (enum level_kind)pos->kind;
        behind.ck = buf_bytes(&pos->ck);
    }
    merged_scan_begin(scan, &v->merged, &behind, to, recent);
}

/* Appends what is left of an entry behind the horizon as an operation of a mutation. Returns
 * ERR_NOT_FOUND if nothing is. */
err_t tree_put_op(const struct table *t, enum level_kind kind, struct bytes ck,
                  struct bytes payload, int64_t horizon_s, struct buf *scratch,
                  struct buf *out) MUST_USE;

#endif
