/* See denylist.h. The texts are Cassandra's, where a key is shown with its token. */
#include "server/execute/denylist.h"

#include "cql/types/ops.h"
#include "server/execute/checks.h"
#include "server/execute/execute_priv.h"

#include <stdlib.h>

/* --- The list --------------------------------------------------------------------------------- */

struct denylist *denylist_new(void)
{
    struct denylist *d = xcalloc(1, sizeof *d);
    d->refs = 1;
    arena_init(&d->arena, 0);
    return d;
}

struct denylist *denylist_ref(struct denylist *d)
{
    __atomic_add_fetch(&d->refs, 1, __ATOMIC_RELAXED);
    return d;
}

void denylist_unref(struct denylist *d)
{
    if (d == NULL || __atomic_sub_fetch(&d->refs, 1, __ATOMIC_ACQ_REL) > 0)
        return;
    for (size_t i = 0; i < d->count; i++)
        free(d->tables[i].keys);
    free(d->tables);
    arena_free(&d->arena);
    free(d);
}

static int compare_names(const struct denied_table *t, struct bytes keyspace, struct bytes name)
{
    int c = bytes_compare(t->keyspace, keyspace);
    return c ? c : bytes_compare(t->name, name);
}

/* The next of an array that has room for a power of two. */
static void *grow(void *array, size_t count, size_t element)
{
    if (count & (count - 1))
        return array;
    array = xrealloc(array, (count ? 2 * count : 1) * element);
    return array;
}

void denylist_add(struct denylist *d, struct bytes keyspace, struct bytes table, struct bytes key)
{
    struct denied_table *t = d->count ? &d->tables[d->count - 1] : NULL;
    if (t == NULL || compare_names(t, keyspace, table) != 0) {
        d->tables = grow(d->tables, d->count, sizeof *d->tables);
        t = &d->tables[d->count++];
        *t = (struct denied_table){arena_dup(&d->arena, keyspace), arena_dup(&d->arena, table),
                                   NULL, 0};
    }
    t->keys = grow(t->keys, t->count, sizeof *t->keys);
    t->keys[t->count++] = (struct denied_key){token_of_key(key), arena_dup(&d->arena, key)};
}

static int by_name(const void *a, const void *b)
{
    const struct denied_table *y = b;
    return compare_names(a, y->keyspace, y->name);
}

static int by_token(const void *a, const void *b)
{
    const struct denied_key *x = a, *y = b;
    return partition_compare(x->token, x->key, y->token, y->key);
}

void denylist_settle(struct denylist *d)
{
    if (d->count)
        qsort(d->tables, d->count, sizeof *d->tables, by_name);
    for (size_t i = 0; i < d->count; i++)
        qsort(d->tables[i].keys, d->tables[i].count, sizeof *d->tables[i].keys, by_token);
}

/* --- What it refuses -------------------------------------------------------------------------- */

/* NULL: nothing of t is denied. */
static const struct denied_table *find(const struct denylist *d, const struct table *t)
{
    struct denied_table wanted = {.keyspace = t->keyspace, .name = t->name};
    if (t->is_system)
        return NULL;
    return d->count ? bsearch(&wanted, d->tables, d->count, sizeof wanted, by_name) : NULL;
}

static bool has(const struct denied_table *t, struct token token, struct bytes key)
{
    struct denied_key wanted = {token, key};
    return bsearch(&wanted, t->keys, t->count, sizeof wanted, by_token) != NULL;
}

static err_t refuse(struct request *r, const char *what, const struct table *t, struct token token,
                    struct bytes key)
{
    struct buf hex = buf_in(&r->arena);
    hex_print(key, &hex);
    return fail_set(&r->fail, ERR_INVALID,
                    "Unable to %s denylisted partition [0xDecoratedKey(%lld, %.*s)] in %.*s/%.*s",
                    what, (long long)token.value, BYTES_FMT(buf_bytes(&hex)),
                    BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
}

static err_t check_range(struct request *r, const struct read_command *c,
                         const struct denied_table *t)
{
    int n = 0;
    struct buf range = buf_in(&r->arena);
    for (size_t i = 0; i < t->count; i++)
        n += read_command_range_has(c, t->keys[i].token);
    if (n == 0)
        return OK;
    read_put_range(c, &range);
    return fail_set(&r->fail, ERR_INVALID,
                    "Attempted to read a range containing %d denylisted keys in %.*s/%.*s. Range "
                    "read: %.*s",
                    n, BYTES_FMT(t->keyspace), BYTES_FMT(t->name), BYTES_FMT(buf_bytes(&range)));
}

err_t denylist_read(struct request *r, const struct read_command *c)
{
    const struct denylist *d = r->host->denylist;
    const struct denied_table *t = find(d, c->table);
    if (t == NULL)
        return OK;
    if (c->is_range)
        return d->ranges ? check_range(r, c, t) : OK;
    for (size_t i = 0; d->reads && i < c->keys_count; i++) {
        struct token token = token_of_key(c->keys[i]);
        if (has(t, token, c->keys[i]))
            return refuse(r, "read", c->table, token, c->keys[i]);
    }
    return OK;
}

err_t denylist_write(struct request *r, const struct modify_target *x)
{
    const struct denylist *d = r->host->denylist;
    const struct denied_table *denied = d->writes ? find(d, x->table) : NULL;
    for (size_t i = 0; denied && i < x->keys_count; i++) {
        struct token token = token_of_key(x->keys[i]);
        if (has(denied, token, x->keys[i]))
            return refuse(r, r->kind == REQUEST_CAS ? "CAS write to" : "write to", x->table, token,
                          x->keys[i]);
    }
    return OK;
}

void execute_take_denylist(struct execute_host *h, struct message *m)
{
    denylist_unref(h->denylist);
    h->denylist = container_of(m, struct message_denylist, head)->list;
    message_reply(h->out, m, OK);
}
