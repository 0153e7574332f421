/* Snapshots of the schema: references, look-ups, and how the next one is made of it.
 *
 * A snapshot is a shared list (shared_list.h) and an index of its tables' ids. A change copies the
 * list, which costs next to nothing, takes copies of what it edits, and schema_finish() seals
 * these: each becomes a record with memory of its own, and what is derived (orders, counts, bytes,
 * digests) is filled in. */
#include "cql/schema/schema.h"

#include "cql/base/md5.h"
#include "cql/schema/compact.h"
#include "cql/schema/compression.h"
#include "cql/schema/expiry.h"
#include "cql/schema/index.h"
#include "cql/schema/items.h"
#include "cql/schema/kept_logs.h"
#include "cql/schema/own_options_priv.h"
#include "cql/schema/rounds.h"
#include "cql/schema/schema_priv.h"
#include "cql/types/custom.h"
#include "cql/types/key_form.h"

#include <stdlib.h>

enum edit_kind { EDIT_KEYSPACE, EDIT_TYPE, EDIT_FUNCTION, EDIT_TABLE, EDIT_VIEW };

/* What is to be sealed. */
struct schema_edit {
    struct schema_edit *next;
    enum edit_kind kind;
    void *item;
};

struct schema *schema_new_empty(void)
{
    struct schema *s = xcalloc(1, sizeof *s);
    arena_init(&s->arena, 0);
    s->refs = 1;
    s->next_slot = SCHEMA_SLOT_USER_FIRST;
    s->edits_end = &s->edits;
    return s;
}

struct schema *schema_clone(const struct schema *from)
{
    struct schema *s = schema_new_empty();
    s->next_slot = from->next_slot;
    s->epoch = from->epoch + 1;
    shared_list_copy(&s->items, &from->items);
    table_index_copy(&s->by_id, &from->by_id);
    return s;
}

struct schema *schema_ref(struct schema *s)
{
    __atomic_fetch_add(&s->refs, 1, __ATOMIC_RELAXED);
    return s;
}

void schema_unref(struct schema *s)
{
    if (!s || __atomic_sub_fetch(&s->refs, 1, __ATOMIC_ACQ_REL) != 0)
        return;
    table_index_free(&s->by_id);
    shared_list_free(&s->items);
    arena_free(&s->arena);
    free(s);
}

/* --- Look-ups --------------------------------------------------------------------------------- */

static void *find_item(const struct schema *s, struct bytes ks, enum record_kind kind,
                       struct bytes name)
{
    const struct schema_record *r = shared_list_get(&s->items, (struct record_key){ks, kind, name});
    return r ? r->item : NULL;
}

struct keyspace *schema_keyspace(const struct schema *s, struct bytes ks)
{
    return find_item(s, ks, RECORD_KEYSPACE, BYTES_NULL);
}

struct table *schema_table(const struct schema *s, struct bytes ks, struct bytes table)
{
    return find_item(s, ks, RECORD_TABLE, table);
}

struct user_type *schema_type(const struct schema *s, struct bytes ks, struct bytes type)
{
    return find_item(s, ks, RECORD_TYPE, type);
}

/* *i is a place in the list. */
struct keyspace *schema_next_keyspace(const struct schema *s, size_t *i)
{
    struct shared_range r = shared_list_all(&s->items);
    r.at = *i;
    const struct schema_record *next = shared_next(&r);
    if (next == NULL)
        return NULL;
    *i = schema_range(s, next->key.keyspace, RECORD_KEYSPACE, RECORD_END).end;
    return next->item;
}

static void *next_item(const struct schema *s, const struct keyspace *ks, enum record_kind kind,
                       size_t *i)
{
    struct shared_range r = shared_list_all(&s->items);
    const struct schema_record *next;
    r.at = ks && *i == 0 ? schema_range(s, ks->name, kind, RECORD_END).at : *i;
    while ((next = shared_next(&r)) && next->key.kind != kind && ks == NULL)
        ;
    *i = r.at;
    bool found =
        next && next->key.kind == kind && (ks == NULL || bytes_equal(next->key.keyspace, ks->name));
    return found ? next->item : NULL;
}

struct table *schema_next_table(const struct schema *s, const struct keyspace *ks, size_t *i)
{
    return next_item(s, ks, RECORD_TABLE, i);
}

struct user_type *schema_next_type(const struct schema *s, const struct keyspace *ks, size_t *i)
{
    return next_item(s, ks, RECORD_TYPE, i);
}

struct mview *schema_next_view(const struct schema *s, const struct keyspace *ks, size_t *i)
{
    return next_item(s, ks, RECORD_VIEW, i);
}

struct user_function *schema_next_function(const struct schema *s, const struct keyspace *ks,
                                           size_t *i)
{
    return next_item(s, ks, RECORD_FUNCTION, i);
}

struct shared_range schema_range(const struct schema *s, struct bytes keyspace,
                                 enum record_kind from, enum record_kind to)
{
    return shared_list_range(&s->items, (struct record_key){.keyspace = keyspace, .kind = from},
                             (struct record_key){.keyspace = keyspace, .kind = to});
}

struct schema_changes schema_changes(const struct schema *before, const struct schema *after)
{
    return (struct schema_changes){shared_list_all(&before->items), shared_list_all(&after->items),
                                   before, after, NULL};
}

/* Returns the change log t as another snapshot has it, if it has another name there. */
static const struct table *renamed_in(const struct schema *s, const struct table *t)
{
    const struct table *other =
        t && t->kind == TABLE_KIND_CHANGE_LOG ? schema_table_by_id(s, &t->id) : NULL;
    return other && other->slot == t->slot && !bytes_equal(other->name, t->name) ? other : NULL;
}

bool schema_next_change(struct schema_changes *c, const struct table **was, const struct table **is)
{
    struct schema_record *a, *b;
    if (c->namesake) {
        *was = NULL;
        *is = c->namesake;
        c->namesake = NULL;
        return true;
    }
    while (shared_next_change(&c->before, &c->after, &a, &b)) {
        if ((a ? a : b)->key.kind != RECORD_TABLE)
            continue;
        *was = a ? a->item : NULL;
        *is = b && !renamed_in(c->from, b->item) ? b->item : NULL;
        const struct table *renamed = renamed_in(c->to, *was);
        if (renamed) {
            c->namesake = *is;
            *is = renamed;
        }
        if (*was || *is)
            return true;
    }
    return false;
}

bool schema_same_types(const struct schema *a, const struct schema *b, struct bytes ks)
{
    struct shared_range x = schema_range(a, ks, RECORD_TYPE, RECORD_TABLE),
                        y = schema_range(b, ks, RECORD_TYPE, RECORD_TABLE);
    struct schema_record *was, *is;
    return !shared_next_change(&x, &y, &was, &is);
}

err_t schema_check_room(const struct schema *s, struct fail *fail)
{
    const struct keyspace *ks;
    const struct table *t;
    size_t count = 0;
    if (s->next_slot - SCHEMA_SLOT_USER_FIRST < SCHEMA_LISTS_MAX) /* there never were so many */
        return OK;
    for (size_t k = 0; (ks = schema_next_keyspace(s, &k));)
        for (size_t i = 0; (t = schema_next_table(s, ks, &i));)
            if (t->slot >= SCHEMA_SLOT_USER_FIRST)
                count += 1 + t->lists_count;
    if (count < SCHEMA_LISTS_MAX)
        return OK;
    return fail_set(fail, ERR_INVALID,
                    "No more tables, indexes and views can be created: there are %zu", count);
}

size_t schema_tables_count(const struct schema *s, const struct keyspace *ks)
{
    size_t count = 0;
    for (size_t i = 0; schema_next_table(s, ks, &i);)
        count++;
    return count;
}

/* --- Columns ---------------------------------------------------------------------------------- */

/* The order of names in SELECT *: by bytes, but a first byte of 0x80 and more comes before ASCII,
 * since Cassandra flips the top bit of the first bytes for a signed comparison
 * (ColumnIdentifier.prefixComparison) and then compares them shifted to be positive. */
static int column_name_order(struct bytes a, struct bytes b)
{
    bool a_high = a.n && a.p[0] >= 0x80, b_high = b.n && b.p[0] >= 0x80;
    return a_high != b_high ? (a_high ? -1 : 1) : bytes_compare(a, b);
}

static int column_order(const void *a, const void *b)
{
    const struct column *x = a, *y = b;
    if (x->kind != y->kind)
        return x->kind < y->kind ? -1 : 1;
    if (x->kind == COLUMN_PARTITION_KEY || x->kind == COLUMN_CLUSTERING)
        return (x->position > y->position) - (x->position < y->position);
    return column_name_order(x->name, y->name);
}

/* Columns between two places, which are in the order of names. */
static const struct column *find_column(const struct table *t, size_t first, size_t end,
                                        struct bytes name)
{
    while (first < end) {
        size_t middle = (first + end) / 2;
        int order = column_name_order(t->columns[middle].name, name);
        if (order == 0)
            return &t->columns[middle];
        if (order < 0)
            first = middle + 1;
        else
            end = middle;
    }
    return NULL;
}

const struct column *table_column(const struct table *t, struct bytes name)
{
    size_t keys = (size_t)t->pk_count + t->ck_count, regular = keys + t->static_count;
    for (size_t i = 0; i < keys; i++)
        if (bytes_equal(t->columns[i].name, name))
            return &t->columns[i];
    const struct column *c = find_column(t, keys, regular, name);
    if (c == NULL)
        c = find_column(t, regular, t->columns_count, name);
    return c && !column_is_hidden(t, c) ? c : NULL;
}

err_t table_fail_undefined(const struct table *t, struct bytes name, struct fail *fail)
{
    struct buf table = {0};
    identifier_print(t->keyspace, &table);
    buf_u8(&table, '.');
    identifier_print(t->name, &table);
    err_t err = fail_set(fail, ERR_INVALID, "Undefined column name %.*s in table %.*s",
                         BYTES_FMT(name), BYTES_FMT(buf_bytes(&table)));
    buf_free(&table);
    return err;
}

/* --- Copies ----------------------------------------------------------------------------------- */

static struct table *table_copy(struct arena *a, const struct table *from)
{
    struct table *t = arena_alloc(a, sizeof *t);
    *t = *from;
    t->keyspace = arena_dup(a, from->keyspace);
    t->name = arena_dup(a, from->name);
    t->columns = arena_array(a, struct column, from->columns_count);
    for (size_t i = 0; i < from->columns_count; i++) {
        t->columns[i] = from->columns[i];
        t->columns[i].name = arena_dup(a, from->columns[i].name);
        t->columns[i].type = type_copy(a, from->columns[i].type);
        t->columns[i].mask = column_mask_copy(a, from->columns[i].mask);
    }
    t->dropped = arena_array(a, struct dropped_column, from->dropped_count);
    for (size_t i = 0; i < from->dropped_count; i++) {
        t->dropped[i] = from->dropped[i];
        t->dropped[i].name = arena_dup(a, from->dropped[i].name);
        t->dropped[i].type = type_copy(a, from->dropped[i].type);
    }
    t->indexes = indexes_copy(a, from->indexes, from->lists_count);
    t->options = table_options_copy(a, &from->options);
    t->notes = option_map_copy(a, &from->notes);
    t->extra = arena_dup(a, from->extra);
    t->index_by_id = NULL;
    return t;
}

static struct user_type *type_copy_named(struct arena *a, const struct user_type *from)
{
    struct user_type *ut = arena_new(a, struct user_type);
    ut->keyspace = arena_dup(a, from->keyspace);
    ut->name = arena_dup(a, from->name);
    ut->type = type_copy(a, from->type);
    ut->notes = option_map_copy(a, &from->notes);
    return ut;
}

static struct replication replication_copy(struct arena *a, const struct replication *from)
{
    struct replication r = *from;
    r.options = option_map_copy(a, &from->options);
    r.votes = option_map_copy(a, &from->votes);
    r.dcs = arena_array(a, struct replication_dc, from->dcs_count);
    for (size_t i = 0; i < from->dcs_count; i++) {
        r.dcs[i] = from->dcs[i];
        r.dcs[i].dc = arena_dup(a, from->dcs[i].dc);
    }
    return r;
}

static struct keyspace *keyspace_copy(struct arena *a, const struct keyspace *from)
{
    struct keyspace *ks = arena_alloc(a, sizeof *ks);
    *ks = *from;
    ks->name = arena_dup(a, from->name);
    ks->notes = option_map_copy(a, &from->notes);
    ks->extra = arena_dup(a, from->extra);
    ks->replication = replication_copy(a, &from->replication);
    ks->asked = replication_copy(a, &from->asked);
    return ks;
}

/* --- Edits ------------------------------------------------------------------------------------ */

static void add_edit(struct schema *s, enum edit_kind kind, void *item)
{
    struct schema_edit *e = arena_new(&s->arena, struct schema_edit);
    *e = (struct schema_edit){.kind = kind, .item = item};
    *s->edits_end = e;
    s->edits_end = &e->next;
}

void schema_add_keyspace(struct schema *s, struct keyspace *ks)
{
    add_edit(s, EDIT_KEYSPACE, ks);
}

void schema_add_type(struct schema *s, struct user_type *ut)
{
    add_edit(s, EDIT_TYPE, ut);
}

void schema_add_table(struct schema *s, struct table *t)
{
    add_edit(s, EDIT_TABLE, t);
}

void schema_add_view(struct schema *s, struct mview *v)
{
    add_edit(s, EDIT_VIEW, v);
}

void schema_add_function(struct schema *s, struct user_function *f)
{
    add_edit(s, EDIT_FUNCTION, f);
}

struct keyspace *schema_edit_keyspace(struct schema *s, struct bytes name)
{
    const struct keyspace *ks = schema_keyspace(s, name);
    ensure(ks != NULL);
    struct keyspace *copy = keyspace_copy(&s->arena, ks);
    schema_add_keyspace(s, copy);
    return copy;
}

struct user_type *schema_edit_type(struct schema *s, const struct user_type *ut)
{
    struct user_type *copy = type_copy_named(&s->arena, ut);
    schema_add_type(s, copy);
    return copy;
}

struct table *schema_edit_table(struct schema *s, const struct table *t)
{
    struct table *copy = table_copy(&s->arena, t);
    schema_add_table(s, copy);
    return copy;
}

/* By ids are found tables, and what their indexes are kept in. */
static void forget_ids(struct schema *s, const struct table *t)
{
    table_index_remove(&s->by_id, &t->id);
    for (size_t i = 0; i < t->lists_count; i++)
        table_index_remove(&s->by_id, &t->indexes[i].entries->id);
}

static void put_ids(struct schema *s, struct table *t)
{
    table_index_put(&s->by_id, t);
    for (size_t i = 0; i < t->lists_count; i++)
        table_index_put(&s->by_id, t->indexes[i].entries);
}

static void remove_record(struct schema *s, const struct schema_record *r)
{
    if (r->key.kind == RECORD_TABLE)
        forget_ids(s, r->item);
    shared_list_remove(&s->items, r->key);
}

void schema_remove(struct schema *s, struct bytes keyspace, enum record_kind kind,
                   struct bytes name)
{
    const struct schema_record *r =
        shared_list_get(&s->items, (struct record_key){keyspace, kind, name});
    ensure(r != NULL);
    remove_record(s, r);
}

void schema_remove_keyspace(struct schema *s, struct bytes name)
{
    struct shared_range r;
    const struct schema_record *first;
    while ((r = schema_range(s, name, RECORD_KEYSPACE, RECORD_END), first = shared_next(&r)))
        remove_record(s, first);
}

/* t may have been copied before, or made of columns that were given in any order. */
void table_add_column(struct schema *s, struct table *t, struct column c)
{
    if (t->next_column_id == 0)
        t->next_column_id = 1;
    if (c.id == 0)
        c.id = t->next_column_id++;
    struct column *grown = arena_array(&s->arena, struct column, (size_t)t->columns_count + 1);
    if (t->columns_count)
        memcpy(grown, t->columns, t->columns_count * sizeof c);
    grown[t->columns_count++] = c;
    t->columns = grown;
}

/* --- Sealing ---------------------------------------------------------------------------------- */

/* text: what the version is of. */
static void set_bytes(struct schema_record *r, struct bytes field, struct bytes text)
{
    uint8_t digest[16];
    r->field = arena_dup(&r->arena, field);
    r->extent = extent_of(r->field);
    md5(text, digest);
    r->digest[0] = load_le64(digest);
    r->digest[1] = load_le64(digest + 8);
}

/* The record of a table whose keyspace was replaced: the same but for that, with the old one's
 * memory. */
static struct schema_record *moved(struct schema_record *r, struct keyspace *ks)
{
    struct schema_record *m = record_new();
    struct table *t = arena_alloc(&m->arena, sizeof *t);
    *t = *(const struct table *)r->item;
    t->ks = ks;
    t->indexes = arena_array(&m->arena, struct index, t->lists_count);
    for (size_t i = 0; i < t->lists_count; i++) {
        t->indexes[i] = ((const struct table *)r->item)->indexes[i];
        struct table *entries = arena_alloc(&m->arena, sizeof *entries);
        *entries = *t->indexes[i].entries;
        entries->ks = ks;
        entries->base = t;
        t->indexes[i].entries = entries;
    }
    m->key = r->key;
    m->item = t;
    m->field = r->field;
    m->extent = r->extent;
    memcpy(m->digest, r->digest, sizeof r->digest);
    m->marks = r->marks;
    m->under = record_ref(r->under ? r->under : r);
    return m;
}

void schema_put_table(struct schema *s, struct schema_record *r)
{
    const struct table *t = r->item;
    struct keyspace *ks = schema_keyspace(s, t->keyspace);
    const struct table *was = schema_table(s, t->keyspace, t->name);
    ensure(ks != NULL);
    r = t->ks == ks ? record_ref(r) : moved(r, ks);
    if (was)
        forget_ids(s, was);
    put_ids(s, r->item);
    shared_list_put(&s->items, r);
}

/* What a newer version said of the keyspace comes behind its tables. */
static void put_rest(struct schema *s, const struct keyspace *ks)
{
    struct record_key key = {ks->name, RECORD_REST, BYTES_NULL};
    if (ks->extra.n == 0) {
        shared_list_remove(&s->items, key);
        return;
    }
    struct schema_record *r = record_new();
    struct buf text = buf_in(&r->arena);
    key.keyspace = arena_dup(&r->arena, ks->name);
    r->key = key;
    buf_put_bytes(&text, ks->extra);
    buf_lstr(&text, ks->name);
    set_bytes(r, ks->extra, buf_bytes(&text));
    shared_list_put(&s->items, r);
}

void schema_seal_keyspace(struct schema *s, const struct keyspace *from)
{
    struct schema_record *r = record_new();
    struct keyspace *ks = keyspace_copy(&r->arena, from);
    r->key = (struct record_key){ks->name, RECORD_KEYSPACE, BYTES_NULL};
    r->item = ks;
    r->marks = (ks->asked.options.count ? SCHEMA_HAS_ASKED : 0) |
               (ks->spares_epoch ? SCHEMA_HAS_SPARES : 0);
    if (schema_keyspace_is_encoded(ks)) {
        /* The version is that of what users see. */
        struct keyspace shown = *ks;
        struct buf b = {0}, text = {0};
        shown.replication = *keyspace_shown_replication(ks);
        shown.asked = (struct replication){0};
        shown.spares_epoch = 0;
        schema_encode_keyspace(ks, &b);
        schema_encode_keyspace(&shown, &text);
        set_bytes(r, buf_bytes(&b), buf_bytes(&text));
        buf_free(&b);
        buf_free(&text);
    }
    shared_list_put(&s->items, r);
    put_rest(s, ks);
    /* What is put takes the place of the same. */
    struct shared_range tables = schema_range(s, ks->name, RECORD_TABLE, RECORD_VIEW);
    for (struct schema_record *t; (t = shared_next(&tables));)
        schema_put_table(s, t);
}

/* Puts the record of a part of a keyspace, whose bytes are in b; frees b. */
static void put_part(struct schema *s, struct schema_record *r, struct buf *b,
                     struct bytes keyspace)
{
    size_t n = b->n;
    buf_lstr(b, keyspace);
    set_bytes(r, bytes_of(b->p, n), buf_bytes(b));
    buf_free(b);
    shared_list_put(&s->items, r);
}

void schema_seal_type(struct schema *s, const struct user_type *from)
{
    struct schema_record *r = record_new();
    struct user_type *ut = type_copy_named(&r->arena, from);
    struct buf b = {0};
    r->key = (struct record_key){ut->keyspace, RECORD_TYPE, ut->name};
    r->item = ut;
    schema_encode_type(ut, &b);
    put_part(s, r, &b, ut->keyspace);
}

void schema_seal_function(struct schema *s, const struct user_function *from)
{
    struct schema_record *r = record_new();
    struct user_function *f = user_function_copy(&r->arena, from);
    struct buf b = {0};
    r->key = (struct record_key){f->keyspace, RECORD_FUNCTION, f->signature};
    r->item = f;
    r->marks = SCHEMA_HAS_FUNCTIONS;
    schema_encode_function(f, &b);
    put_part(s, r, &b, f->keyspace);
}

void schema_seal_view(struct schema *s, const struct mview *from)
{
    struct schema_record *r = record_new();
    struct mview *v = mview_copy(&r->arena, from);
    struct buf b = {0};
    r->key = (struct record_key){v->keyspace, RECORD_VIEW, v->name};
    r->item = v;
    r->marks = SCHEMA_HAS_VIEWS;
    schema_encode_view(v, &b);
    put_part(s, r, &b, v->keyspace);
}

void schema_derive_table(struct table *t, struct arena *a)
{
    if (t->columns_count > 1)
        qsort(t->columns, t->columns_count, sizeof *t->columns, column_order);
    t->index_by_id = arena_array(a, uint16_t, t->next_column_id);
    t->pk_count = t->ck_count = t->static_count = 0;
    t->has_collections = t->has_masks = t->has_masked_keys = t->has_user_masks = t->has_forms =
        false;
    for (uint16_t i = 0; i < t->columns_count; i++) {
        struct column *c = &t->columns[i];
        c->index = i;
        c->dropped_us = INT64_MIN;
        c->keeps_siblings = false;
        ensure(c->id > 0 && c->id < t->next_column_id && t->index_by_id[c->id] == 0);
        t->index_by_id[c->id] = (uint16_t)(i + 1);
        if (c->kind == COLUMN_PARTITION_KEY)
            t->pk_count++;
        if (c->kind == COLUMN_CLUSTERING) {
            t->ck_count++;
            c->type = custom_ordered(c->type, a);
        }
        if (c->kind == COLUMN_STATIC)
            t->static_count++;
        if (type_is_multicell(c->type))
            t->has_collections = true;
        t->has_forms |=
            c->is_by_value || (c->kind == COLUMN_CLUSTERING && !type_key_tells(c->type));
        t->has_masks |= c->mask != NULL;
        t->has_user_masks |= c->mask && c->mask->is_users;
        t->has_masked_keys |= c->mask && c->kind <= COLUMN_CLUSTERING;
    }
    for (size_t i = 0; i < t->dropped_count; i++) {
        const struct column *again = table_column_by_id(t, t->dropped[i].id);
        if (again)
            t->columns[again->index].dropped_us = t->dropped[i].dropped_us;
    }
    t->has_directories = false;
    for (size_t i = 0; i < t->lists_count; i++) {
        ensure(index_read(t, &t->indexes[i]));
        t->has_directories |= t->indexes[i].directories.count > 0;
    }
    t->is_system = t->ks->is_system;
    /* The entries of an index have the options of their table. */
    if (t->base || !option_map_get_str(&t->options.extensions, ITEMS_OPTION).p ||
        items_read(t, a, &t->items, NULL) != OK)
        t->items = NULL;
    t->kind = table_find_kind(t);
    t->dropped_items = kept_log_read(t, a);
    t->is_deleting = t->items && items_deleting_mark(t).n;
    t->is_hidden |= !table_traits(t)->is_visible;
    own_options_decode(&t->options);
    siblings_read(t);
    t->options.compressed = compression_of_map(&t->options.compression);
    t->logs_masked = cdc_logs_masked(t);
    purge_records_read(t);
    t->options.speculative = retry_policy_read(t->options.speculative_retry);
}

/* The table that an index is kept in: (key blob, entry blob, PRIMARY KEY (key, entry)), with one
 * partition. */
static struct table *make_entries(const struct table *t, const struct index *x, struct arena *a)
{
    uint8_t name[sizeof t->id.b + 4];
    struct table *e = arena_new(a, struct table);
    memcpy(name, t->id.b, sizeof t->id.b);
    store_be32(name + sizeof t->id.b, x->slot);
    *e = (struct table){.keyspace = t->keyspace,
                        .name = x->name,
                        .id = uuid_of_name(bytes_of(name, sizeof name)),
                        .incarnation = t->incarnation,
                        .slot = x->slot,
                        .columns = arena_array(a, struct column, 2),
                        .columns_count = 2,
                        .next_column_id = 3,
                        .kind = TABLE_KIND_ENTRIES,
                        .options = t->options,
                        .ks = t->ks,
                        .base = t};
    e->columns[0] =
        (struct column){.name = bytes_str("key"), .type = type_native(TYPE_BLOB), .id = 1};
    e->columns[1] = (struct column){.name = bytes_str("entry"),
                                    .type = type_native(TYPE_BLOB),
                                    .kind = COLUMN_CLUSTERING,
                                    .id = 2};
    schema_derive_table(e, a);
    return e;
}

void schema_seal_table(struct schema *s, const struct table *from)
{
    struct schema_record *r = record_new();
    struct table *t = table_copy(&r->arena, from);
    t->ks = schema_keyspace(s, from->keyspace);
    ensure(t->ks != NULL);
    schema_derive_table(t, &r->arena);
    for (size_t i = 0; i < t->lists_count; i++)
        t->indexes[i].entries = make_entries(t, &t->indexes[i], &r->arena);
    r->key = (struct record_key){t->keyspace, RECORD_TABLE, t->name};
    r->item = t;
    r->marks =

        (table_is_rounds(t) ? SCHEMA_HAS_ROUNDS : 0) | (t->lists_count ? SCHEMA_HAS_INDEXES : 0) |
        (t->lists_count > t->indexes_count ? SCHEMA_HAS_VIEW_ENTRIES : 0) |
        own_options_marks(&t->options) | (t->has_masks ? SCHEMA_HAS_MASKS : 0) |

        (t->kind == TABLE_KIND_CHANGE_LOG ? SCHEMA_HAS_CHANGES : 0) |
        (t->is_deleting ? SCHEMA_HAS_DELETING : 0) | (t->dropped_items ? SCHEMA_HAS_KEPT_LOGS : 0) |

        (t->has_directories ? SCHEMA_HAS_DIRECTORIES : 0) |
        (rounds_await_floors(t) ? SCHEMA_HAS_UNFLOORED : 0) |
        (table_lacks_credit(t) ? SCHEMA_LACKS_CREDIT : 0) |

        (table_ttl_stage(t) != TTL_SETTLED ? SCHEMA_HAS_TTL_STEPS : 0) |
        (table_forced_count(t) ? SCHEMA_HAS_FORCED_PURGES : 0);
    if (!t->is_system) {
        struct buf field = {0}, text = {0};
        schema_encode_table(t, &field);
        schema_put_text_of_table(buf_bytes(&field), &text);
        buf_lstr(&text, t->keyspace);
        set_bytes(r, buf_bytes(&field), buf_bytes(&text));
        buf_free(&field);
        buf_free(&text);
    } else if (t->incarnation) { /* it is no part of the version */
        struct buf field = buf_in(&r->arena);
        schema_encode_truncated(t, &field);
        r->field = buf_bytes(&field);
        r->extent = extent_of(r->field);
    }
    schema_put_table(s, r);
    record_unref(r);
}

static void seal(struct schema *s, enum edit_kind kind)
{
    for (const struct schema_edit *e = s->edits; e; e = e->next) {
        if (e->kind != kind)
            continue;
        switch (kind) {
        case EDIT_KEYSPACE: schema_seal_keyspace(s, e->item); break;
        case EDIT_TYPE: schema_seal_type(s, e->item); break;
        case EDIT_FUNCTION: schema_seal_function(s, e->item); break;
        case EDIT_TABLE: schema_seal_table(s, e->item); break;
        case EDIT_VIEW: schema_seal_view(s, e->item); break;
        }
    }
}

void schema_finish(struct schema *s)
{
    uint64_t digest[2];
    uint8_t content[sizeof digest];
    seal(s, EDIT_KEYSPACE); /* tables point to theirs */
    seal(s, EDIT_TYPE);
    seal(s, EDIT_FUNCTION);
    seal(s, EDIT_TABLE);
    seal(s, EDIT_VIEW);
    s->edits = NULL;
    s->edits_end = NULL;
    arena_free(&s->arena);
    s->marks = shared_list_sum(&s->items, digest);
    store_be64(content, digest[0]);
    store_be64(content + 8, digest[1]);
    s->version = uuid_of_name(bytes_of(content, sizeof content));
}

struct schema *schema_initial(void)
{
    /* Made by the first thread that asks, and kept: it takes a millisecond. */
    static struct schema *kept;
    struct schema *s = __atomic_load_n(&kept, __ATOMIC_ACQUIRE);
    if (s == NULL) {
        struct schema *made = schema_new_empty();
        schema_add_builtin(made);
        schema_finish(made);
        if (__atomic_compare_exchange_n(&kept, &s, made, false, __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE))
            s = made;
        else
            schema_unref(made);
    }
    return schema_ref(s);
}
