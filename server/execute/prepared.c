/* Prepared statements of a shard: found by id, compiled again when the schema has moved on,
 * forgotten least recently used first when they hold more than the cache's size in bytes.
 *
 * A schema change may give a statement other result columns or other bind variables, while clients
 * go on with those that they were told: they would misread rows and write bytes of the wrong type.
 * So a statement whose shape or whose table is another one is *stale*: every EXECUTE of it is
 * UNPREPARED until somebody prepares it again, as in Cassandra. That is noticed when it is next
 * used, by comparing it with what the current schema makes of its text; a statement that a change
 * does not concern goes on.
 *
 * Ids do not tell one shape from another, because drivers refuse an id that changes. After one
 * client has prepared the statement again, another one's EXECUTE with the old shape would pass, and
 * so would those that the first had on their way. Hence the second rule: a connection that used the
 * statement before must have heard of the new shape itself (heard.c), or send its metadata id
 * (v5). That is not asked of a request that takes its columns from the answer, unless the bind
 * variables have changed. */
#include "cql/base/hash.h"
#include "cql/base/md5.h"
#include "server/execute/execute_priv.h"

#include <stdlib.h>

void prepared_id(struct bytes keyspace, struct bytes text, uint8_t *out)
{
    struct buf both = {0};
    buf_put_bytes(&both, keyspace);
    buf_put_bytes(&both, text);
    md5(buf_bytes(&both), out);
    buf_free(&both);
}

static void put_binds(struct buf *b, const struct statement *s)
{
    buf_be16(b, s->binds_count);
    columns_put(b, s->binds, s->binds_count, PROTOCOL_VERSION_MAX);
    for (uint16_t i = 0; i < s->pk_bind_count; i++)
        buf_be16(b, s->pk_bind_indexes[i]);
}

static uint64_t binds_hash(const struct statement *s)
{
    struct buf b = {0};
    put_binds(&b, s);
    uint64_t hash = hash_bytes(buf_bytes(&b), 0);
    buf_free(&b);
    return hash;
}

void prepared_metadata_id(const struct statement *s, uint8_t *out)
{
    struct arena a;
    arena_init(&a, 0);
    struct buf b = buf_in(&a);
    buf_be16(&b, s->result_count);
    columns_put(&b, s->result, s->result_count, PROTOCOL_VERSION_MAX);
    put_binds(&b, s);
    md5(buf_bytes(&b), out);
    arena_free(&a);
}

struct prepared *prepared_find(struct execute_host *h, struct bytes id)
{
    struct prepared *p = map_get(&h->prepared, id);
    if (p && h->prepared_lru.prev != &p->lru) {
        list_remove(&p->lru);
        list_push_back(&h->prepared_lru, &p->lru);
    }
    return p;
}

/* --- Shapes ----------------------------------------------------------------------------------- */

size_t prepared_bytes(struct bytes text, struct bytes keyspace, const struct statement *s)
{
    return sizeof(struct prepared) + text.n + keyspace.n + statement_bytes(s);
}

/* Takes over the reference to the statement, which may be NULL. */
static void set_statement(struct execute_host *h, struct prepared *p, struct statement *s,
                          struct schema *schema)
{
    struct schema *before = p->schema;
    h->prepared_bytes -= p->bytes;
    p->bytes = prepared_bytes(p->text, p->keyspace, s);
    h->prepared_bytes += p->bytes;
    if (s != p->statement)
        statement_unref(p->statement);
    p->statement = s;
    p->schema = schema ? schema_ref(schema) : NULL;
    schema_unref(before);
}

static void make_stale(struct execute_host *h, struct prepared *p)
{
    set_statement(h, p, NULL, NULL);
    p->shape = ++h->shapes;
}

bool prepared_refresh(struct execute_host *h, struct prepared *p)
{
    if (p->statement == NULL || p->schema == h->schema)
        return p->statement != NULL;
    if (statement_fits(p->statement, h->schema)) {
        set_statement(h, p, p->statement, h->schema);
        return true;
    }
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    struct statement *fresh = NULL;
    uint8_t metadata_id[16];
    bool same = statement_compile(p->text, h->schema, p->keyspace, h->zones, &fresh, &fail) == OK;
    arena_free(&a);
    if (same) {
        prepared_metadata_id(fresh, metadata_id);
        same = memcmp(metadata_id, p->metadata_id, sizeof metadata_id) == 0 &&
               statement_same_tables(fresh, p->statement);
    }
    if (!same) {
        statement_unref(fresh);
        make_stale(h, p);
        return false;
    }
    set_statement(h, p, fresh, h->schema);
    return true;
}

/* Whoever has used p until now may go on with the shape that it had. */
static void take_shape(struct execute_host *h, struct prepared *p, const struct prepared_form *f)
{
    if (memcmp(f->metadata_id, p->metadata_id, sizeof p->metadata_id) == 0)
        return;
    if (p->statement)
        p->shape = ++h->shapes;
    p->suspects |= p->users;
    p->suspects_last = h->next_caller_id;
    p->users = 0;
    memcpy(p->metadata_id, f->metadata_id, sizeof p->metadata_id);
    uint64_t hash = binds_hash(f->statement);
    if (hash != p->binds_hash)
        p->binds_suspects_last = p->suspects_last;
    p->binds_hash = hash;
}

/* --- The shard's statements ------------------------------------------------------------------- */

static struct prepared *add(struct execute_host *h, const struct prepared_form *f)
{
    struct prepared *p = xcalloc(1, sizeof *p);
    memcpy(p->id, f->id, sizeof p->id);
    memcpy(p->metadata_id, f->metadata_id, sizeof p->metadata_id);
    p->binds_hash = binds_hash(f->statement);
    p->shape = ++h->shapes;
    p->text = bytes_malloc(f->text);
    p->keyspace = bytes_malloc(f->keyspace);
    list_push_back(&h->prepared_lru, &p->lru);
    map_put(&h->prepared, bytes_of(p->id, sizeof p->id), p);
    return p;
}

void prepared_put(struct execute_host *h, const struct prepared_form *f)
{
    struct prepared *p = prepared_find(h, bytes_of(f->id, sizeof f->id));
    if (p == NULL)
        p = add(h, f);
    /* Another shard has not seen the schema change yet, or saw it after its client asked. */
    else if (p->statement && p->schema == h->schema && f->statement->schema != h->schema)
        return;
    take_shape(h, p, f);
    set_statement(h, p, statement_ref(f->statement), f->statement->schema);
    while (h->prepared_bytes > h->limits->prepared_bytes_max && h->prepared_lru.next != &p->lru) {
        prepared_free(h, container_of(h->prepared_lru.next, struct prepared, lru));
        h->counters.prepared_evicted++;
    }
}

void prepared_free(struct execute_host *h, struct prepared *p)
{
    map_del(&h->prepared, bytes_of(p->id, sizeof p->id));
    list_remove(&p->lru);
    set_statement(h, p, NULL, NULL);
    h->prepared_bytes -= p->bytes;
    free((void *)p->text.p);
    free((void *)p->keyspace.p);
    free(p);
}

void execute_take_prepared(struct execute_host *h, struct message *m)
{
    prepared_put(h, &container_of(m, struct message_prepared, head)->form);
    message_reply(h->out, m, OK);
}
