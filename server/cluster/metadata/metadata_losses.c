/* See metadata_losses.h. The records have the keys "metadata/loss/0", "metadata/loss/1" and so on,
 * without a gap:
 *
 *     record = 1, at be64, flags u8, count varint, { id of a table }, state
 *     a free place = 0 */
#include "server/cluster/features.h"
#include "server/cluster/metadata/metadata_priv.h"

#include <stdio.h>
#include <stdlib.h>

enum { KEY_MAX = 32, PLACE_FREE = 0, RECORD_VERSION = 1 };
enum { IS_TRUNCATION = 1, HAS_GAP = 2, DROPS_KEYSPACE = 4 };
/* As the version of a state, it makes 0.2.4 say that a newer release has written the metadata. */
enum { ROLLBACK_BAR = 0xff };

static const char *key_of(uint32_t place, char out[KEY_MAX])
{
    snprintf(out, KEY_MAX, "metadata/loss/%u", place);
    return out;
}

/* --- The list --------------------------------------------------------------------------------- */

/* The last record may be that of a change that has not become durable. */
const struct metadata_loss *metadata_loss_at(const struct metadata *m, size_t i)
{
    const struct losses *l = &m->losses;
    return i < l->count && l->all[i].before->epoch < m->state->epoch ? &l->all[i] : NULL;
}

const struct metadata_loss *metadata_loss_of(const struct metadata *m, uint64_t epoch)
{
    for (size_t i = 0; i < m->losses.count; i++)
        if (m->losses.all[i].before->epoch == epoch)
            return &m->losses.all[i];
    return NULL;
}

static void insert(struct losses *l, struct metadata_loss x)
{
    l->all = xrealloc(l->all, (l->count + 1) * sizeof *l->all);
    size_t at = l->count++;
    for (; at > 0 && l->all[at - 1].before->epoch > x.before->epoch; at--)
        l->all[at] = l->all[at - 1];
    l->all[at] = x;
}

static void loss_free(struct metadata_loss *x)
{
    metadata_state_unref(x->before);
    free(x->tables);
}

void metadata_losses_free(struct metadata *m)
{
    for (size_t i = 0; i < m->losses.count; i++)
        loss_free(&m->losses.all[i]);
    free(m->losses.all);
    m->losses = (struct losses){0};
}

static uint32_t free_place(const struct losses *l)
{
    bool *is_taken = xcalloc(l->count + 1, sizeof *is_taken);
    uint32_t place = 0;
    for (size_t i = 0; i < l->count; i++)
        if (l->all[i].place < l->count)
            is_taken[l->all[i].place] = true;
    while (is_taken[place])
        place++;
    free(is_taken);
    return place;
}

/* --- Writing ---------------------------------------------------------------------------------- */

/* A loss without tables frees its place. */
static err_t write_loss(struct metadata *m, const struct metadata_loss *x)
{
    char key[KEY_MAX];
    struct buf b = {0};
    buf_u8(&b, x->tables_count ? RECORD_VERSION : PLACE_FREE);
    if (x->tables_count) {
        buf_be64(&b, (uint64_t)x->at.us);
        buf_u8(&b, (x->is_truncation ? IS_TRUNCATION : 0) | (x->has_gap ? HAS_GAP : 0) |
                       (x->drops_keyspace ? DROPS_KEYSPACE : 0));
        buf_varint(&b, x->tables_count);
        for (size_t i = 0; i < x->tables_count; i++)
            buf_put(&b, x->tables[i]->id.b, sizeof(struct uuid));
        metadata_state_encode(x->before, &b);
    }
    err_t err = metadata_persist(m, key_of(x->place, key), buf_bytes(&b));
    buf_free(&b);
    return err;
}

static err_t store_all(struct metadata *m)
{
    for (size_t i = 0; i < m->losses.count; i++) {
        if (!m->losses.all[i].is_stored)
            TRY(write_loss(m, &m->losses.all[i]));
        m->losses.all[i].is_stored = true;
    }
    return OK;
}

static err_t write_rollback(struct metadata *m, enum rollback_key value)
{
    struct losses *l = &m->losses;
    struct buf b = {0};
    if (value == ROLLBACK_HAS_STATE)
        metadata_state_encode(m->state, &b);
    if (value == ROLLBACK_IS_BARRED)
        buf_u8(&b, ROLLBACK_BAR);
    err_t err = metadata_persist(m, METADATA_BEFORE_LOSS_KEY, b.n ? buf_bytes(&b) : bytes_str(""));
    buf_free(&b);
    l->rollback = err == OK ? value : ROLLBACK_IS_UNKNOWN;
    l->rollback_epoch = m->state->epoch;
    return err;
}

static bool may_roll_back(const struct metadata *m)
{
    return m->state->features < FEATURE_HIDDEN_ROWS;
}

bool metadata_losses_allow_rollback(const struct metadata *m)
{
    return m->losses.rollback == ROLLBACK_HAS_STATE && may_roll_back(m);
}

err_t metadata_losses_prepare_view(struct metadata *m, uint64_t epoch)
{
    struct losses *l = &m->losses;
    if (l->rollback == ROLLBACK_IS_FREE ||
        (l->rollback == ROLLBACK_HAS_STATE && l->rollback_epoch >= epoch))
        return OK;
    TRY(store_all(m));
    enum rollback_key value = l->count && may_roll_back(m) ? ROLLBACK_IS_BARRED : ROLLBACK_IS_FREE;
    return value == l->rollback ? OK : write_rollback(m, value);
}

err_t metadata_loss_forget(struct metadata *m, uint64_t epoch,
                           bool (*is_done)(void *ctx, const struct table *t), void *ctx)
{
    struct losses *l = &m->losses;
    struct metadata_loss *x = (struct metadata_loss *)metadata_loss_of(m, epoch);
    if (x == NULL)
        return OK;
    struct metadata_loss rest = *x;
    rest.tables = xcalloc(x->tables_count, sizeof *rest.tables);
    rest.tables_count = 0;
    for (size_t i = 0; i < x->tables_count; i++)
        if (is_done && !is_done(ctx, x->tables[i]))
            rest.tables[rest.tables_count++] = x->tables[i];
    err_t err = rest.tables_count < x->tables_count ? write_loss(m, &rest) : OK;
    free(err == OK ? x->tables : rest.tables);
    TRY(err);
    *x = rest;
    if (x->tables_count == 0) {
        loss_free(x);
        memmove(x, x + 1, (size_t)(l->all + --l->count - x) * sizeof *x);
    }
    return OK;
}

/* --- New losses ------------------------------------------------------------------------------- */

/* A node that skips entries cannot know whether the table still declined a snapshot at its end. */
static bool next_lost(struct schema_changes *c, bool skips, const struct table **t)
{
    for (const struct table *next; schema_next_change(c, t, &next);)
        if (*t && table_is_lost(*t, next) && table_traits(*t)->is_in_backups &&
            ((*t)->options.allow_auto_snapshot || skips))
            return true;
    return false;
}

bool metadata_next_lost_table(struct schema_changes *c, const struct table **t)
{
    return next_lost(c, false, t);
}

static bool is_pending(const struct losses *l, const struct table *t)
{
    for (size_t i = 0; i < l->count; i++)
        for (size_t k = 0; k < l->all[i].tables_count; k++)
            if (!table_is_lost(t, l->all[i].tables[k]))
                return true;
    return false;
}

/* Returns false if the change loses no table that is not pending already. */
static bool add_loss(struct metadata *m, struct metadata_state *before,
                     const struct metadata_state *after, struct wall_us at)
{
    struct losses *l = &m->losses;
    bool has_gap = after->epoch != before->epoch + 1;
    struct schema_changes c = schema_changes(before->schema, after->schema);
    struct buf tables = {0};
    for (const struct table *t; next_lost(&c, has_gap, &t);)
        if (!is_pending(l, t))
            buf_put(&tables, &t, sizeof t);
    if (tables.n == 0)
        return false;
    /* The millisecond names the snapshot, and a node that was down hears of many losses at once. */
    at.us = at.us > l->next_at.us ? at.us : l->next_at.us;
    l->next_at.us = at.us - at.us % 1000 + 1000;
    struct metadata_loss x = {.before = metadata_state_ref(before),
                              .at = at,
                              .has_gap = has_gap,
                              .tables = xmalloc(tables.n),
                              .tables_count = tables.n / sizeof *x.tables,
                              .place = free_place(l)};
    memcpy(x.tables, tables.p, tables.n);
    buf_free(&tables);
    x.is_truncation = schema_table_by_id(after->schema, &x.tables[0]->id) != NULL;
    x.drops_keyspace = true;
    for (size_t i = 0; i < x.tables_count; i++)
        x.drops_keyspace &= schema_keyspace(after->schema, x.tables[i]->keyspace) == NULL;
    insert(l, x);
    return true;
}

err_t metadata_losses_note(struct metadata *m, const struct metadata_state *next)
{
    struct losses *l = &m->losses;
    if (m->state == NULL)
        return OK;
    TRY(metadata_loss_forget(m, m->state->epoch, NULL, NULL));
    if (!m->o.takes_snapshots || m->state->schema == next->schema ||
        !add_loss(m, m->state, next, m->now.wall))
        return OK;
    if (may_roll_back(m) && l->rollback == ROLLBACK_IS_UNKNOWN)
        TRY(write_rollback(m, ROLLBACK_IS_BARRED));
    if (may_roll_back(m) && l->rollback == ROLLBACK_IS_FREE)
        TRY(write_rollback(m, l->count == 1 ? ROLLBACK_HAS_STATE : ROLLBACK_IS_BARRED));
    return store_all(m);
}

/* --- Loading ---------------------------------------------------------------------------------- */

static err_t load_loss(struct metadata *m, uint32_t place, struct bytes value, struct fail *fail)
{
    struct cur c = cur_of(value);
    uint8_t version = cur_u8(&c);
    if (cur_ok(&c) && version == PLACE_FREE)
        return OK;
    struct metadata_loss x = {.at.us = (int64_t)cur_be64(&c), .place = place, .is_stored = true};
    uint8_t flags = cur_u8(&c);
    x.is_truncation = flags & IS_TRUNCATION;
    x.has_gap = flags & HAS_GAP;
    x.drops_keyspace = flags & DROPS_KEYSPACE;
    uint64_t count = cur_varint(&c);
    bool is_good = cur_ok(&c) && version == RECORD_VERSION && count && m->state &&
                   count <= (size_t)(c.end - c.p) / sizeof(struct uuid);
    if (is_good) {
        struct bytes rest = bytes_of(c.p, (size_t)(c.end - c.p));
        TRY(metadata_state_decode(bytes_skip(rest, count * sizeof(struct uuid)), &x.before, fail));
        x.tables = xcalloc(count, sizeof *x.tables);
        for (struct uuid id; is_good && x.tables_count < count; x.tables_count++) {
            memcpy(id.b, rest.p + x.tables_count * sizeof id, sizeof id);
            is_good = (x.tables[x.tables_count] = schema_table_by_id(x.before->schema, &id));
        }
        insert(&m->losses, x);
    }
    return is_good ? OK
                   : fail_set(fail, ERR_CORRUPT,
                              "The record of a pending automatic snapshot is damaged");
}

/* The state may be from release 0.2.4, which has stopped before it could take the snapshot. */
static err_t load_rollback(struct metadata *m, struct bytes value, struct fail *fail)
{
    struct losses *l = &m->losses;
    struct metadata_state *before;
    if (value.n == 0 || m->state == NULL)
        return OK;
    l->rollback = value.p[0] == ROLLBACK_BAR ? ROLLBACK_IS_BARRED : ROLLBACK_HAS_STATE;
    if (l->rollback == ROLLBACK_IS_BARRED)
        return OK;
    TRY(metadata_state_decode(value, &before, fail));
    l->rollback_epoch = before->epoch;
    if (metadata_loss_of(m, before->epoch) == NULL)
        add_loss(m, before, m->state, m->o.now.wall);
    metadata_state_unref(before);
    return OK;
}

err_t metadata_losses_load(struct metadata *m, metadata_load_fn *load, void *ctx, struct arena *a,
                           struct fail *fail)
{
    struct bytes value;
    for (uint32_t place = 0;; place++) {
        char key[KEY_MAX];
        TRY(load(ctx, bytes_str(key_of(place, key)), a, &value));
        if (value.p == NULL)
            break;
        TRY(load_loss(m, place, value, fail));
    }
    TRY(load(ctx, bytes_str(METADATA_BEFORE_LOSS_KEY), a, &value));
    return load_rollback(m, value, fail);
}
