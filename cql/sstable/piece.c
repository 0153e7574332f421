/* See piece.h. This file walks through a piece's partitions and makes a mutation of each; columns
 * are matched in piece_columns.c, and rows made in piece_row.c. */
#include "cql/sstable/piece_priv.h"

#include "cql/schema/expiry.h"
#include "cql/types/key_form.h"
#include "cql/types/value.h"

enum { VERSION = 1, BEHIND_ALL = 0xFF };
enum {
    FLAG_UNSIGNED_TIMES = 1,
    FLAG_LEAVES_OUT = 2,
    FLAG_MAY_OMIT_FROZEN = 4,
    FLAG_LISTS_REFUSALS = 8
};
enum { REFUSED_NAME_BYTES_MAX = 2048 };

struct walk {
    struct conversion x;
    struct piece_rows *out;
    size_t bytes; /* of the mutations that are done */
    bool has_bad_ranges, lists_refusals;
    /* The partition at hand: its mutation, whose operations begin at ops_at. */
    struct bytes *key_parts;
    struct token token;
    struct buf mutation;
    size_t ops_at;
    bool is_first; /* no row or marker has come yet */
    /* The key of the row or marker at hand, and its forms. */
    struct buf ck, forms;
    /* The range that is open, unless its deletion is none. */
    struct buf lower;
    struct deletion range;
};

void piece_put_head(struct buf *out, const struct piece_head *h)
{
    buf_u8(out, VERSION);
    buf_u8(out,
           (uint8_t)(h->has_unsigned_times * FLAG_UNSIGNED_TIMES | h->leaves_out * FLAG_LEAVES_OUT |
                     h->may_omit_frozen * FLAG_MAY_OMIT_FROZEN |
                     h->lists_refusals * FLAG_LISTS_REFUSALS));
    buf_lstr(out, h->header);
    buf_lstr(out, h->drops);
}

void piece_put_drop(struct buf *out, struct bytes column, int64_t dropped_us)
{
    buf_lstr(out, column);
    buf_zigzag(out, dropped_us);
}

static bool read_head(struct cur *c, struct piece_head *out)
{
    uint8_t version = cur_u8(c), flags = cur_u8(c);
    out->has_unsigned_times = flags & FLAG_UNSIGNED_TIMES;
    out->leaves_out = flags & FLAG_LEAVES_OUT;
    out->may_omit_frozen = flags & FLAG_MAY_OMIT_FROZEN;
    out->lists_refusals = flags & FLAG_LISTS_REFUSALS;
    out->header = cur_lstr(c);
    out->drops = cur_lstr(c);
    return cur_ok(c) && version == VERSION && flags < FLAG_LISTS_REFUSALS << 1 &&
           out->drops.n <= 2 * LAYOUT_HEADER_BYTES_MAX;
}

err_t conversion_check(struct conversion *x, const struct column *c, const struct type *type,
                       struct bytes v)
{
    if (type_validate(type, v, x->fail) == OK)
        return OK;
    return fail_set(x->fail, ERR_INVALID, "a value of its column %.*s is damaged: %.*s",
                    BYTES_FMT(c->name), BYTES_FMT(x->fail->message));
}

err_t conversion_check_size(struct conversion *x, size_t bytes)
{
    return bytes <= MUTATIONS_BYTES_MAX
               ? OK
               : fail_set(x->fail, ERR_INVALID, "a row of it would take more than %d MiB",
                          MUTATIONS_BYTES_MAX >> 20);
}

/* --- Rows and ranges -------------------------------------------------------------------------- */

/* Sets w->ck and the row's form. A row of a COMPACT STORAGE table may lack its last values. */
static err_t encode_key(struct walk *w, const struct layout_item *item)
{
    struct conversion *x = &w->x;
    const struct table *t = x->to->table;
    const struct bytes *values = x->layout.values;
    bool has_forms = item->kind == LAYOUT_ROW && t->has_forms;
    uint16_t count = item->values_count;
    while (count > 1 && bytes_is_null(values[count - 1]))
        count--;
    w->ck.n = w->forms.n = 0;
    for (uint16_t i = 0; i < count; i++) {
        const struct column *c = table_ck(t, i);
        if (bytes_is_null(values[i]) || values[i].n > MUTATION_PK_MAX)
            return ERR_CORRUPT;
        TRY(conversion_check(x, c, c->type, values[i]));
        type_key_encode(c->type, values[i], c->desc, &w->ck);
        if (has_forms)
            key_form_put(c->type, values[i], &w->forms);
    }
    x->form = w->forms.n ? key_forms_trimmed(buf_bytes(&w->forms)) : BYTES_NULL;
    return OK;
}

static void list_refusal(struct walk *w, const struct layout_item *item)
{
    struct conversion *x = &w->x;
    const struct table *t = x->to->table;
    struct buf name = {0};
    buf_printf(&name, "%.*s.%.*s ", BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
    for (uint16_t i = 0; i < t->pk_count + item->values_count; i++) {
        bool is_pk = i < t->pk_count;
        const struct column *c = is_pk ? table_pk(t, i) : table_ck(t, i - t->pk_count);
        buf_put_str(&name, i ? " AND " : "");
        identifier_print(c->name, &name);
        buf_put_str(&name, " = ");
        type_to_literal(c->type, is_pk ? w->key_parts[i] : x->layout.values[i - t->pk_count],
                        &name);
    }
    value_put(&w->out->refusals,
              bytes_of(name.p, name.n < REFUSED_NAME_BYTES_MAX ? name.n : REFUSED_NAME_BYTES_MAX));
    value_put(&w->out->refusals, x->fail->message);
    w->out->refusals_count++;
    x->is_refused = false;
    buf_free(&name);
}

static err_t take_row(struct walk *w, const struct layout_item *item)
{
    struct conversion *x = &w->x;
    if (item->is_shadowable)
        return fail_set(x->fail, ERR_INVALID,
                        "it is of a materialized view, whose rows come with those of its table");
    TRY(encode_key(w, item));
    err_t err = conversion_row(x, item);
    if (x->is_refused && w->lists_refusals) {
        list_refusal(w, item);
        return OK;
    }
    TRY(err);
    if (x->body.n && item->kind == LAYOUT_STATIC_ROW && !x->statics_are_row)
        op_put_static_row(&w->mutation, buf_bytes(&x->body));
    else if (x->body.n)
        op_put_row(&w->mutation, buf_bytes(&w->ck), buf_bytes(&x->body));
    return OK;
}

/* Ends the range that is open, if there is one, at w->ck. */
static void end_range(struct walk *w)
{
    struct bytes lower = buf_bytes(&w->lower), upper = buf_bytes(&w->ck);
    if (!deletion_is_none(w->range) && bytes_compare(lower, upper) < 0)
        op_put_range_tombstone(&w->mutation, lower, upper, w->range);
    w->range = DELETION_NONE;
}

/* Faults of old Cassandra versions have left markers that do not pair up. */
static err_t take_marker(struct walk *w, const struct layout_item *item)
{
    struct cur c = cur_of(item->body);
    struct deletion ending = item->ends ? conversion_read_deletion(&w->x, &c) : DELETION_NONE;
    struct deletion beginning = item->begins ? conversion_read_deletion(&w->x, &c) : DELETION_NONE;
    if (!cur_ok(&c) || !cur_at_end(&c))
        return ERR_CORRUPT;
    TRY(encode_key(w, item));
    /* Without values a range begins before all rows, and ends behind them. */
    if (item->values_count ? item->is_behind : !item->begins)
        buf_u8(&w->ck, BEHIND_ALL);
    bool may_be_repeated = w->is_first && item->begins;
    w->has_bad_ranges |= ending.timestamp != w->range.timestamp && !may_be_repeated;
    end_range(w);
    w->range = beginning;
    w->lower.n = 0;
    buf_put_bytes(&w->lower, buf_bytes(&w->ck));
    return OK;
}

/* --- Partitions ------------------------------------------------------------------------------- */

static err_t begin_partition(struct walk *w, const struct layout_item *item)
{
    struct conversion *x = &w->x;
    const struct table *t = x->to->table;
    struct deletion d = conversion_deletion(x, item->deletion);
    if (!pk_decode(item->key, t->pk_count, w->key_parts))
        return ERR_CORRUPT;
    for (uint16_t i = 0; i < t->pk_count; i++)
        TRY(conversion_check(x, table_pk(t, i), table_pk(t, i)->type, w->key_parts[i]));
    w->mutation.n = 0;
    w->token = mutation_begin(&w->mutation, t, x->to->now, item->key);
    w->ops_at = w->mutation.n;
    w->range = DELETION_NONE;
    if (!deletion_is_none(d))
        op_put_partition_deletion(&w->mutation, d);
    return OK;
}

static err_t keep_mutation(struct walk *w)
{
    if (w->mutation.n == w->ops_at)
        return OK;
    if (w->out->count == PIECE_PARTITIONS_MAX)
        return fail_set(w->x.fail, ERR_INVALID, "a piece has at most %d partitions",
                        PIECE_PARTITIONS_MAX);
    TRY(mutation_validate(buf_bytes(&w->mutation)));
    w->out->mutations[w->out->count++] =
        (struct piece_mutation){w->token, arena_dup(w->x.arena, buf_bytes(&w->mutation))};
    w->bytes += w->mutation.n;
    w->mutation.n = 0;
    return OK;
}

static err_t end_partition(struct walk *w)
{
    w->has_bad_ranges |= !deletion_is_none(w->range);
    w->ck.n = 0;
    buf_u8(&w->ck, BEHIND_ALL);
    end_range(w);
    return keep_mutation(w);
}

static err_t take_item(struct walk *w, const struct layout_item *item)
{
    if (w->x.statics_are_row && (item->kind == LAYOUT_ROW || item->kind == LAYOUT_MARKER))
        return fail_set(w->x.fail, ERR_INVALID,
                        "it has rows with a clustering column, and the table has none");
    switch (item->kind) {
    case LAYOUT_PARTITION: return begin_partition(w, item);
    case LAYOUT_STATIC_ROW: return w->is_first ? take_row(w, item) : ERR_CORRUPT;
    case LAYOUT_ROW: return take_row(w, item);
    case LAYOUT_MARKER: return take_marker(w, item);
    case LAYOUT_END: return end_partition(w);
    }
    return ERR_CORRUPT;
}

static err_t take_data(struct walk *w, struct cur *c)
{
    bool is_within = false;
    while (!cur_at_end(c)) {
        struct layout_item item;
        if (!layout_next(&w->x.layout, is_within, c, &item))
            return ERR_CORRUPT;
        TRY(take_item(w, &item));
        TRY(conversion_check_size(&w->x, w->bytes + w->mutation.n + w->out->refusals.n));
        is_within = item.kind != LAYOUT_END;
        w->is_first = item.kind == LAYOUT_PARTITION;
    }
    return is_within ? keep_mutation(w) : OK;
}

static err_t convert(struct walk *w, struct bytes piece)
{
    struct conversion *x = &w->x;
    const struct table *t = x->to->table;
    struct cur c = cur_of(piece);
    struct piece_head head;
    if (!table_traits(t)->takes_imports)
        return fail_set(x->fail, ERR_INVALID, "%.*s.%.*s is %s", BYTES_FMT(t->keyspace),
                        BYTES_FMT(t->name), table_traits(t)->phrase);
    if (!read_head(&c, &head))
        return fail_set(x->fail, ERR_INVALID,
                        "its data was sent in a format that this node does not support");
    TRY(layout_read(head.header, head.has_unsigned_times, x->arena, &x->layout, x->fail));
    TRY(conversion_match(x, &head));
    w->lists_refusals = head.lists_refusals;
    err_t err = take_data(w, &c);
    if (err == ERR_CORRUPT)
        return fail_set(x->fail, err,
                        "its data is damaged, in or after the partition of token %lld",
                        (long long)w->token.value);
    if (w->has_bad_ranges)
        return fail_set(x->fail, ERR_CORRUPT,
                        "its range tombstone markers do not pair up, in or before the partition of "
                        "token %lld, so it is unknown which rows are deleted",
                        (long long)w->token.value);
    w->out->warning = buf_bytes(&x->warning);
    return err;
}

/* For guesses_frozen and *has_guessed, see struct conversion. */
static err_t convert_guessing(struct bytes piece, const struct piece_target *to,
                              bool guesses_frozen, struct arena *a, struct piece_rows *out,
                              bool *has_guessed, struct fail *fail)
{
    struct walk w = {.x = {.to = to,
                           .arena = a,
                           .fail = fail,
                           .guesses_frozen = guesses_frozen,
                           .least_deletion_s = table_least_deletion_s(to->table, wall_s(to->now)),
                           .warning = buf_in(a)},
                     .out = out,
                     .token = TOKEN_MIN,
                     .key_parts = arena_array(a, struct bytes, to->table->pk_count)};
    *out = (struct piece_rows){.mutations =
                                   arena_alloc(a, PIECE_PARTITIONS_MAX * sizeof *out->mutations),
                               .refusals = buf_in(a)};
    err_t err = convert(&w, piece);
    struct buf *const room[] = {&w.mutation, &w.ck,      &w.forms,  &w.lower,       &w.x.body,
                                &w.x.cells,  &w.x.spans, &w.x.path, &w.x.cell_form, &w.x.counter};
    for (size_t i = 0; i < sizeof room / sizeof *room; i++)
        buf_free(room[i]);
    *has_guessed = w.x.has_guessed;
    return err == OK ? OK : (fail->err = ERR_INVALID);
}

static bool rows_equal(const struct piece_rows *a, const struct piece_rows *b)
{
    bool are_equal = a->count == b->count;
    for (size_t i = 0; are_equal && i < a->count; i++)
        are_equal = bytes_equal(a->mutations[i].bytes, b->mutations[i].bytes);
    return are_equal;
}

/* To skip a dropped column of a user type, one must know whether it was frozen, which the files of
 * Cassandra 3.x may not say. Then both are tried: each row must end exactly at its length. */
err_t piece_convert(struct bytes piece, const struct piece_target *to, struct arena *a,
                    struct piece_rows *out, struct fail *fail)
{
    bool has_guessed;
    err_t err = convert_guessing(piece, to, false, a, out, &has_guessed, fail);
    if (!has_guessed)
        return err;
    struct piece_rows frozen;
    if (convert_guessing(piece, to, true, a, &frozen, &has_guessed, &(struct fail){.arena = a}) !=
        OK)
        return err;
    if (err == OK && !rows_equal(out, &frozen))
        return fail_set(fail, ERR_INVALID,
                        "it has a column of a user type that the table does not have, and does not "
                        "record whether that type was frozen: add the column for the import");
    *out = frozen;
    return OK;
}
