/* See table_index.h. A look-up is a multiplication and a walk over a few numbers that lie side by
 * side, as every mutation from another node needs one. */
#include "cql/schema/table_index.h"

#include "cql/base/err.h"
#include "cql/schema/schema.h"

#include <stdlib.h>

/* Tables of a page, on the average, at which there are twice as many pages. */
enum { PAGE_FULL = 32 };

static uint64_t low_of(const struct uuid *id)
{
    return load_le64(id->b);
}

/* Ids may be anything, also numbers that users count up. */
static uint32_t page_of(const struct table_index *x, const struct uuid *id)
{
    uint64_t hash = (low_of(id) ^ load_le64(id->b + 8)) * 0x9e3779b97f4a7c15;
    return (uint32_t)(hash >> 32) & (x->pages_count - 1);
}

static struct index_page *page_new(const struct index_page *from, uint32_t count)
{
    struct index_page *p = xcalloc(1, sizeof *p + count * sizeof *p->entries);
    p->refs = 1;
    if (from) {
        p->count = from->count < count ? from->count : count;
        memcpy(p->entries, from->entries, p->count * sizeof *p->entries);
    }
    return p;
}

static void page_unref(struct index_page *p)
{
    if (p && __atomic_sub_fetch(&p->refs, 1, __ATOMIC_ACQ_REL) == 0)
        free(p);
}

void table_index_copy(struct table_index *x, const struct table_index *from)
{
    *x = *from;
    if (from->pages_count == 0)
        return;
    x->pages = xmalloc(from->pages_count * sizeof(struct index_page *));
    for (uint32_t i = 0; i < from->pages_count; i++) {
        x->pages[i] = from->pages[i];
        if (x->pages[i])
            __atomic_fetch_add(&x->pages[i]->refs, 1, __ATOMIC_RELAXED);
    }
}

void table_index_free(struct table_index *x)
{
    for (uint32_t i = 0; i < x->pages_count; i++)
        page_unref(x->pages[i]);
    free(x->pages);
    *x = (struct table_index){0};
}

static struct index_entry *find(const struct table_index *x, const struct uuid *id)
{
    struct index_page *p = x->pages_count ? x->pages[page_of(x, id)] : NULL;
    uint64_t low = low_of(id);
    for (uint32_t i = 0; p && i < p->count; i++)
        if (p->entries[i].low == low && uuid_equal(&p->entries[i].table->id, id))
            return &p->entries[i];
    return NULL;
}

struct table *table_index_get(const struct table_index *x, const struct uuid *id)
{
    const struct index_entry *e = find(x, id);
    return e ? e->table : NULL;
}

static void append(struct table_index *x, struct table *t)
{
    struct index_page **at = &x->pages[page_of(x, &t->id)], *was = *at;
    struct index_page *p = page_new(was, was ? was->count + 1 : 1);
    p->entries[p->count++] = (struct index_entry){low_of(&t->id), t};
    *at = p;
    page_unref(was);
}

static void grow(struct table_index *x)
{
    struct table_index old = *x;
    x->pages_count = old.pages_count ? 2 * old.pages_count : 8;
    x->pages = xcalloc(x->pages_count, sizeof(struct index_page *));
    for (uint32_t i = 0; i < old.pages_count; i++)
        for (uint32_t k = 0; old.pages[i] && k < old.pages[i]->count; k++)
            append(x, old.pages[i]->entries[k].table);
    table_index_free(&old);
}

void table_index_put(struct table_index *x, struct table *t)
{
    if (find(x, &t->id)) { /* its page may be shared */
        table_index_remove(x, &t->id);
    } else if (x->count >= x->pages_count * PAGE_FULL) {
        grow(x);
    }
    append(x, t);
    x->count++;
}

void table_index_remove(struct table_index *x, const struct uuid *id)
{
    const struct index_entry *e = find(x, id);
    if (e == NULL)
        return;
    struct index_page **at = &x->pages[page_of(x, id)], *was = *at;
    struct index_page *p = page_new(was, was->count);
    p->entries[e - was->entries] = p->entries[--p->count];
    *at = p;
    page_unref(was);
    x->count--;
}
