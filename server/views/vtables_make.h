/* For those who make the rows of tables that are not stored: see vtables.h. */
#ifndef SERVER_VIEWS_VTABLES_MAKE_H
#define SERVER_VIEWS_VTABLES_MAKE_H

#include "server/shard/admin_call.h"
#include "server/shard/node.h"
#include "server/views/vtables.h"
#include "storage/memory/memtable.h"

struct maker {
    struct memtable *rows;
    /* Is reset with each row. */
    struct arena arena;
    int64_t timestamp_us;
};

/* Puts a row into the struct maker ctx. values has the serialised value of each column, by its
 * index; also collections and user types are one value. */
void vtables_put_row(void *ctx, const struct table *t, const struct bytes *values);

struct made_row {
    const struct table *t;
    struct bytes *values;
    struct arena *a;
};

/* Sets the value of a column, if the table has it. */
static inline void set(struct made_row *r, const char *column, struct bytes value)
{
    const struct column *c = table_column(r->t, bytes_str(column));
    if (c)
        r->values[c->index] = value;
}

static inline void set_str(struct made_row *r, const char *column, const char *value)
{
    set(r, column, bytes_str(value));
}

static inline void set_int(struct made_row *r, const char *column, int32_t value)
{
    set(r, column, value_of_i32(r->a, value));
}

static inline struct made_row row_new(const struct table *t, struct arena *a)
{
    return (struct made_row){
        .t = t, .values = arena_array(a, struct bytes, t->columns_count), .a = a};
}

/* What others on the node said of a made table. */
struct asked_answers {
    /* Those that are wanted of the tables that the rows are about; null: all. */
    struct bytes keyspace, name;
    /* Of each that had some: message_admin.result in a JSON array, message_admin.data. */
    const json_t *results;
    const struct buf *data;
    size_t data_count;
    /* The replies themselves, and the data that was lent with the question. */
    const struct gather *replies;
    struct bytes lent;
};

/* A made table whose rows others on the node know: they are asked for with VERB_ADMIN for each
 * first page. */
struct asked_table {
    const char *name;
    enum admin_call_kind call;
    /* The endpoint that is asked, unless `all` shards are. */
    uint16_t to;
    bool all;
    /* True if each row is about a table, which the first columns of its key name: then only those
     * are asked for that a read wants, by the arguments "keyspace" and "table". */
    bool of_tables;
    /* Tells apart the tables that share a function. */
    int what;
    /* The question's number, and an optional function that writes its data. */
    uint64_t number;
    void (*lend)(const struct schema *s, struct bytes keyspace, struct bytes name, struct buf *out);
    /* NULL: system_views. */
    const char *keyspace;
    /* Puts the rows that the answers tell of: one of these two. The first gets the JSON array
     * only. */
    void (*make)(struct maker *mk, const struct table *t, const struct view *v,
                 const json_t *answers);
    void (*make_of)(struct maker *mk, const struct table *t, const struct view *v,
                    const struct asked_table *x, const struct asked_answers *answers);
};
/* Puts the rows of a table of system_auth; all may be NULL. */
struct access;
void vtables_make_access(struct maker *mk, const struct table *t, const struct access *all);
/* Puts the rows of a table that tells of streams; all may be NULL. time: the one partition of
 * streams that is wanted; null: all. */
void vtables_make_streams(struct maker *mk, const struct table *t, const struct streams *all,
                          struct bytes time);
/* Adds such tables to the shard's made tables. They must live as long as the shard. */
void vtables_add(struct shard *s, const struct asked_table *tables, size_t count);
/* Add what is told of tables (vtables_tables.c) and of the node itself (vtables_node.c). */
void vtables_add_tables(struct shard *s);
void vtables_add_node(struct shard *s);
/* What a shard answers to those who make them. */
admin_function admin_estimates, admin_built_indexes, admin_queries, admin_lost_writes;

#endif
