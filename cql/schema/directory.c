/* See directory.h. The state is the option "directory" of a view's entries:
 *
 *   version u8 (1), mode u8, count u8, { id 16 bytes, slot be32, role u8, ready_s be64 },
 *   { holder be16 } to the end
 *
 * Earlier releases keep this option without reading it. */
#include "cql/schema/directory.h"

#include "cql/schema/index.h"
#include "cql/schema/schema_priv.h"

enum { VERSION = 1, HEAD_BYTES = 3, ITEM_BYTES = 29 };

const struct view_directory *directories_find(const struct view_directories *d,
                                              enum directory_role role)
{
    for (uint8_t i = 0; i < d->count; i++)
        if (d->items[i].role == role)
            return &d->items[i];
    return NULL;
}

bool directories_are_held_by(const struct view_directories *d, uint16_t member)
{
    for (size_t i = 0; directories_holder(d, i); i++)
        if (directories_holder(d, i) == member)
            return true;
    return false;
}

const struct table *directory_table(const struct schema *s, const struct view_directory *d)
{
    const struct table *t = schema_table_by_id(s, &d->id);
    return t && t->kind == TABLE_KIND_DIRECTORY ? t : NULL;
}

const struct table *table_next_directory(const struct schema *s, const struct table *base,
                                         size_t *i)
{
    const struct table *t = NULL;
    for (; t == NULL && *i < (base->lists_count - base->indexes_count) * DIRECTORIES_MAX; ++*i) {
        const struct view_directories *d =
            &base->indexes[base->indexes_count + *i / DIRECTORIES_MAX].directories;
        if (*i % DIRECTORIES_MAX < d->count)
            t = directory_table(s, &d->items[*i % DIRECTORIES_MAX]);
    }
    return t;
}

const char *directory_mode_name(enum directory_mode mode)
{
    static const char *const names[] = {NULL, "auto", "on", "off"};
    return names[mode];
}

const char *directory_obstacle(const struct table *base, const struct index *view)
{
    if (view->is_colocated)
        return "its partition key contains that of its table, so lookups need none";
    if (base->options.sloppy_quorum)
        return "its table has sloppy_quorum";
    return base->ks->durable_writes ? NULL : "its keyspace has durable_writes = false";
}

bool directories_decode(const struct option_map *options, struct view_directories *out)
{
    struct bytes b = option_map_get_str(options, "directory");
    *out = (struct view_directories){0};
    if (bytes_is_null(b))
        return true;
    if (b.n < HEAD_BYTES || b.p[0] != VERSION || b.p[1] > DIRECTORY_OFF ||
        b.p[2] > DIRECTORIES_MAX || b.n < HEAD_BYTES + (size_t)b.p[2] * ITEM_BYTES)
        return false;
    out->mode = b.p[1];
    out->count = b.p[2];
    b = bytes_skip(b, HEAD_BYTES);
    for (uint8_t i = 0; i < out->count; i++, b = bytes_skip(b, ITEM_BYTES)) {
        struct view_directory *d = &out->items[i];
        if (b.p[20] > DIRECTORY_RETIRED)
            return false;
        memcpy(d->id.b, b.p, sizeof d->id.b);
        d->slot = load_be32(b.p + 16);
        d->role = b.p[20];
        d->ready_s = (int64_t)load_be64(b.p + 21);
    }
    out->holders = b;
    return b.n % 2 == 0;
}

void directories_encode(struct arena *a, const struct view_directories *d,
                        struct option_map *options)
{
    struct buf b = buf_in(a);
    buf_u8(&b, VERSION);
    buf_u8(&b, (uint8_t)d->mode);
    buf_u8(&b, d->count);
    for (const struct view_directory *x = d->items; x < d->items + d->count; x++) {
        buf_put(&b, x->id.b, sizeof x->id.b);
        buf_be32(&b, x->slot);
        buf_u8(&b, (uint8_t)x->role);
        buf_be64(&b, (uint64_t)x->ready_s);
    }
    buf_put_bytes(&b, d->holders);
    option_map_put(a, options, bytes_str("directory"), buf_bytes(&b));
}

bool schema_next_view_entries(const struct schema *s, struct view_walk *w)
{
    if (!(s->marks & SCHEMA_HAS_VIEW_ENTRIES))
        return false;
    while (w->base == NULL || w->next_list == w->base->lists_count) {
        w->base = schema_next_table(s, NULL, &w->next_table);
        if (w->base == NULL)
            return false;
        w->next_list = w->base->indexes_count;
    }
    w->view = &w->base->indexes[w->next_list++];
    return true;
}
