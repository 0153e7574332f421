/* See sampler.h. */
#include "server/shard/sampler.h"

#include "cql/base/order.h"
#include "cql/data/mutation.h"
#include "cql/types/type.h"
#include "server/shard/admin_call.h"
#include "server/shard/shard.h"
#include "server/shard/shown_key.h"

#include <stdlib.h>

/* Of a longer key only the token is told. */
enum { KEY_BYTES_MAX = 200 };

enum sample_kind { READS, WRITES, WRITE_SIZE, READ_TOMBSTONE_COUNT, KINDS };

/* A partition is known by its table and its token. */
struct counted {
    struct token token;
    uint64_t value, error;
    struct uuid table_id;
    uint8_t key_bytes, key[KEY_BYTES_MAX];
};

struct sampler {
    struct part part;
    struct shard *shard;
    struct message_admin *asked; /* NULL: nobody waits */
    struct mono_us until;
    const char *keyspace, *table; /* in the question; NULL: all */
    uint32_t capacity, counts[KINDS];
    struct counted *counted[KINDS]; /* in the question's arena */
};

/* --- Counting --------------------------------------------------------------------------------- */

static bool is_wanted(const struct sampler *x, const struct table *t)
{
    return t && x->shard->host.now.mono.us < x->until.us && !t->is_hidden &&
           (x->keyspace ? bytes_equal_str(t->keyspace, x->keyspace) : !table_is_local(t)) &&
           (x->table == NULL || bytes_equal_str(t->name, x->table));
}

static void note(struct sampler *x, enum sample_kind kind, const struct table *t, struct bytes pk,
                 uint64_t value)
{
    struct token token = token_of_key(pk);
    struct counted *all = x->counted[kind], *least = all, *c = all, *end = all + x->counts[kind];
    bool adds = kind == READS || kind == WRITES;
    for (; c < end && (c->token.value != token.value || memcmp(&c->table_id, &t->id, sizeof t->id));
         c++)
        least = c->value < least->value ? c : least;
    if (c == end) {
        bool is_full = x->counts[kind] == x->capacity;
        if (is_full && !adds && value <= least->value)
            return;
        uint64_t inherited = is_full && adds ? least->value : 0;
        c = is_full ? least : &all[x->counts[kind]++];
        *c = (struct counted){
            .token = token, .value = inherited, .error = inherited, .table_id = t->id};
        c->key_bytes = pk.n <= KEY_BYTES_MAX ? (uint8_t)pk.n : 0;
        if (c->key_bytes)
            memcpy(c->key, pk.p, pk.n);
    }
    c->value = adds ? c->value + value : value > c->value ? value : c->value;
}

void sampler_note_write(struct sampler *x, const struct message_write *w)
{
    struct mutation m;
    if (w->kind == WRITE_KEEP || mutation_decode(w->mutation, &m) != OK)
        return;
    const struct table *t = schema_table_by_id(x->shard->host.schema, &m.table_id);
    if (!is_wanted(x, t))
        return;
    note(x, WRITES, t, m.pk, 1);
    note(x, WRITE_SIZE, t, m.pk, w->mutation.n);
}

void sampler_note_read(struct sampler *x, const struct message_read *r)
{
    const struct read_command *c = r->command;
    if (c->is_range || c->keys_count != 1 || !is_wanted(x, c->table))
        return;
    note(x, READS, c->table, c->keys[0], 1);
    if (r->tombstones)
        note(x, READ_TOMBSTONE_COUNT, c->table, c->keys[0], r->tombstones);
}

/* --- Telling ---------------------------------------------------------------------------------- */

static int largest_first(const void *a, const void *b)
{
    const struct counted *x = a, *y = b;
    return order_unsigned(y->value, x->value);
}

static json_t *top_of(struct sampler *x, enum sample_kind kind)
{
    json_int_t top = json_integer_value(json_object_get(x->asked->args, "top"));
    json_t *list = json_array();
    qsort(x->counted[kind], x->counts[kind], sizeof(struct counted), largest_first);
    for (uint32_t i = 0; i < x->counts[kind] && i < top; i++) {
        const struct counted *c = &x->counted[kind][i];
        const struct table *t = schema_table_by_id(x->shard->host.schema, &c->table_id);
        if (t)
            json_array_append_new(
                list,
                json_pack(
                    "{s:o,s:o,s:I,s:I}", "table",
                    json_sprintf("%.*s.%.*s", BYTES_FMT(t->keyspace), BYTES_FMT(t->name)), "key",
                    shown_key_json(x->shard, x->asked, t, bytes_of(c->key, c->key_bytes), c->token),
                    "value", (json_int_t)c->value, "error", (json_int_t)c->error));
    }
    return list;
}

static void answer(struct part *p)
{
    struct sampler *x = container_of(p, struct sampler, part);
    if (x->asked == NULL)
        return;
    x->asked->result = json_pack("{s:o,s:o,s:o,s:o}", "READS", top_of(x, READS), "WRITES",
                                 top_of(x, WRITES), "WRITE_SIZE", top_of(x, WRITE_SIZE),
                                 "READ_TOMBSTONE_COUNT", top_of(x, READ_TOMBSTONE_COUNT));
    message_reply(&x->shard->out, &x->asked->head, OK);
    x->asked = NULL;
    x->shard->sampler = NULL;
}

/* --- The part --------------------------------------------------------------------------------- */

static bool admin(struct part *p, struct message_admin *m)
{
    struct sampler *x = container_of(p, struct sampler, part);
    if (m->call != ADMIN_SAMPLE)
        return false;
    if (x->asked || x->shard->is_drained) {
        message_reply(&x->shard->out, &m->head,
                      fail_set(&m->fail, ERR_BUSY,
                               x->asked ? "partitions are already being sampled"
                                        : "the node is shutting down"));
        return true;
    }
    x->asked = m;
    x->until.us =
        x->shard->host.now.mono.us + json_integer_value(json_object_get(m->args, "ms")) * 1000;
    x->keyspace = json_string_value(json_object_get(m->args, "keyspace"));
    x->table = json_string_value(json_object_get(m->args, "table"));
    x->capacity = (uint32_t)json_integer_value(json_object_get(m->args, "capacity"));
    ensure(x->capacity > 0 && x->capacity <= SAMPLER_CAPACITY_MAX);
    for (int kind = 0; kind < KINDS; kind++) {
        x->counts[kind] = 0;
        x->counted[kind] = arena_array(&m->arena, struct counted, x->capacity);
    }
    x->shard->sampler = x;
    return true;
}

static void tick(struct part *p)
{
    const struct sampler *x = container_of(p, struct sampler, part);
    if (x->shard->host.now.mono.us >= x->until.us)
        answer(p);
}

static void free_part(struct part *p)
{
    free(container_of(p, struct sampler, part));
}

void sampler_new(struct shard *s)
{
    static const struct part_calls calls = {
        .admin = admin, .tick = tick, .drain = answer, .free = free_part};
    struct sampler *x = xmalloc(sizeof *x);
    *x = (struct sampler){.part = {&calls}, .shard = s};
    shard_add_part(s, &x->part);
}
