/* A change log rebuilds its table: its rows are replayed by the rules of timestamps, as a consumer
 * would, and what is left must be what the table holds. Images show only what some change wrote. */
#include "cql/types/value.h"
#include "tests/sim/facts.h"

/* "cdc$operation" */
enum {
    PREIMAGE,
    UPDATE,
    INSERT,
    DELETE_ROW,
    DELETE_PARTITION,
    FROM_WITH,
    FROM_WITHOUT,
    TO_WITH,
    TO_WITHOUT,
    POSTIMAGE
};
/* What has a shorter TTL may have expired when the table is read. */
enum { LASTING_TTL_S = 100000 };

/* A row's marker, a cell or an element; or the deletion of such things. */
struct atom {
    struct bytes partition, key;
    int64_t clustering; /* where it is an int */
    struct bytes column, element, value;
    int64_t ticks;
    bool may_expire, is_of_list;
    enum { LIVE, OF_ELEMENT, OF_COLUMN, OF_ROW, OF_RANGE } deletes;
    int64_t least, most; /* of a range */
};

struct replay {
    struct sim *sim;
    const struct sim_table_kind *kind;
    const struct answer_rows *table, *log;
    struct arena *arena;
    struct buf atoms, images; /* struct atom */
    /* The bound that a range's first row gave. */
    int64_t from;
    bool from_is_within;
};

static struct bytes own_value(const struct replay *r, uint32_t row, const char *name)
{
    return answer_value(r->log, row, answer_column(r->log, "cdc$", bytes_str(name)));
}

/* A SELECT * has the columns of the primary key first. */
static struct bytes key_value(const struct replay *r, uint32_t row, uint32_t i)
{
    if (i >= r->table->columns_count || !facts_is_key(r->kind, r->table->columns[i].name))
        return BYTES_NULL;
    return answer_value(r->log, row, answer_column(r->log, "", r->table->columns[i].name));
}

/* --- From rows of the log to atoms ------------------------------------------------------------ */

static void add_elements(struct buf *to, struct atom a, struct bytes all, bool have_values)
{
    struct cur c = cur_of(all);
    for (uint32_t left = bytes_is_null(all) ? 0 : cur_be32(&c); left > 0; left--) {
        a.element = wire_bytes(&c);
        a.value = have_values ? wire_bytes(&c) : bytes_str("");
        buf_put(to, &a, sizeof a);
    }
}

static void add_column(const struct replay *r, uint32_t row, struct atom a,
                       const struct result_column *column, struct buf *to)
{
    struct bytes name = a.column = column->name;
    struct bytes value = answer_value(r->log, row, answer_column(r->log, "", name));
    struct bytes deleted = answer_value(r->log, row, answer_column(r->log, "cdc$deleted_", name));
    int removed = answer_column(r->log, "cdc$deleted_elements_", name);
    struct atom deletion = a;
    if (deleted.n == 1 && deleted.p[0] && to == &r->atoms) {
        /* A collection that is replaced keeps the elements of that same write. */
        deletion.deletes = OF_COLUMN;
        deletion.ticks -= removed >= 0;
        buf_put(to, &deletion, sizeof deletion);
    }
    deletion = a;
    deletion.deletes = OF_ELEMENT;
    add_elements(to, deletion, answer_value(r->log, row, removed), false);
    a.is_of_list = column->type->id == TYPE_LIST;
    a.value = value;
    if (removed >= 0)
        add_elements(to, a, value, column->type->id != TYPE_SET);
    else if (!bytes_is_null(value))
        buf_put(to, &a, sizeof a);
}

/* The workloads' ranges have both bounds, which come in the order of the clustering. */
static void add_range(struct replay *r, struct atom a, bool is_within)
{
    bool ascends = !(r->kind->has_order && r->sim->options.descending);
    a.deletes = OF_RANGE;
    a.least = ascends ? r->from + !r->from_is_within : a.clustering + !is_within;
    a.most = ascends ? a.clustering - !is_within : r->from - !r->from_is_within;
    buf_put(&r->atoms, &a, sizeof a);
    coverage_reach(SITUATION_RANGE_IN_LOG);
}

static void add_row(struct replay *r, uint32_t row)
{
    struct bytes ttl = own_value(r, row, "ttl"), clustering = key_value(r, row, 1);
    struct bytes none = bytes_str("");
    int operation = own_value(r, row, "operation").p[0];
    struct atom a = {.partition = key_value(r, row, 0),
                     .key = facts_key(r->kind, r->log, row, r->arena),
                     .clustering = clustering.n == 4 ? value_i32(clustering) : 0,
                     .column = none,
                     .element = none,
                     .value = none,
                     .ticks = uuid_ticks(own_value(r, row, "time")),
                     .may_expire = ttl.n == 8 && load_be64(ttl.p) < LASTING_TTL_S,
                     .least = INT64_MIN,
                     .most = INT64_MAX};
    if (operation == FROM_WITH || operation == FROM_WITHOUT) {
        r->from = a.clustering;
        r->from_is_within = operation == FROM_WITH;
    } else if (operation == TO_WITH || operation == TO_WITHOUT) {
        add_range(r, a, operation == TO_WITH);
    } else if (operation == DELETE_ROW || operation == DELETE_PARTITION) {
        a.deletes = operation == DELETE_ROW ? OF_ROW : OF_RANGE;
        buf_put(&r->atoms, &a, sizeof a);
    } else {
        struct buf *to = operation == UPDATE || operation == INSERT ? &r->atoms : &r->images;
        if (operation == INSERT)
            buf_put(to, &a, sizeof a);
        for (uint32_t i = 0; i < r->table->columns_count; i++)
            if (!facts_is_key(r->kind, r->table->columns[i].name))
                add_column(r, row, a, &r->table->columns[i], to);
    }
}

/* --- What is left ----------------------------------------------------------------------------- */

static bool is_at(const struct atom *x, const struct atom *a)
{
    if (x->deletes == OF_RANGE)
        return bytes_equal(x->partition, a->partition) && a->clustering >= x->least &&
               a->clustering <= x->most;
    if (!bytes_equal(x->key, a->key))
        return false;
    return x->deletes == OF_ROW ||
           (bytes_equal(x->column, a->column) &&
            (x->deletes == OF_COLUMN || bytes_equal(x->element, a->element)));
}

static void add_fact(const struct replay *r, struct map *facts, const struct atom *a)
{
    struct bytes none = bytes_str("");
    facts_add(facts, r->arena, a->key, none, none, none);
    facts_add(facts, r->arena, a->key, a->column, a->is_of_list ? a->value : a->element,
              a->is_of_list ? none : a->value);
}

/* Of values with the same timestamp any may be there: workload_registers.c knows which. */
static void find_survivors(const struct replay *r, struct map *may, struct map *must,
                           struct map *ever)
{
    const struct atom *all = (const struct atom *)(const void *)r->atoms.p;
    size_t count = r->atoms.n / sizeof *all;
    for (size_t i = 0; i < count; i++) {
        const struct atom *a = &all[i];
        bool is_gone = a->deletes != LIVE, has_rival = false;
        for (const struct atom *x = all; x < all + count && !is_gone; x++) {
            if (x->ticks < a->ticks || !is_at(x, a))
                continue;
            is_gone = x->deletes != LIVE || x->ticks > a->ticks;
            has_rival |= !bytes_equal(x->value, a->value);
        }
        if (a->deletes == LIVE)
            add_fact(r, ever, a);
        if (!is_gone)
            add_fact(r, may, a);
        if (!is_gone && !has_rival && !a->may_expire)
            add_fact(r, must, a);
    }
}

static void compare(const struct replay *r, const struct map *some, const struct map *all,
                    const char *what)
{
    struct bytes fact = facts_first_missing(some, all);
    if (!bytes_is_null(fact))
        sim_fail(r->sim, "ks.%s: %s: %.*s", r->kind->name, what, BYTES_FMT(fact));
}

void check_log_rebuilds(struct sim *s, const struct sim_table_kind *k,
                        const struct answer_rows *table, const struct answer_rows *log,
                        struct arena *a)
{
    struct replay r = {
        .sim = s, .kind = k, .table = table, .log = log, .arena = a, buf_in(a), buf_in(a)};
    struct map held = {0}, may = {0}, must = {0}, ever = {0}, shown = {0};
    for (uint32_t row = 0; row < log->count; row++)
        add_row(&r, row);
    for (uint32_t row = 0; row < table->count; row++)
        facts_of_row(&held, k, table, row, a);
    find_survivors(&r, &may, &must, &ever);
    for (size_t at = 0; at < r.images.n; at += sizeof(struct atom))
        add_fact(&r, &shown, (const struct atom *)(const void *)(r.images.p + at));
    compare(&r, &held, &may, "the table has what its log does not leave");
    compare(&r, &must, &held, "the log leaves what the table does not have");
    compare(&r, &shown, &ever, "an image shows what no change in the log wrote");
    if (must.count)
        coverage_reach(SITUATION_LOG_REBUILDS_TABLE);
    if (shown.count)
        coverage_reach(SITUATION_IMAGE_IN_LOG);
    map_free(&held);
    map_free(&may);
    map_free(&must);
    map_free(&ever);
    map_free(&shown);
}
