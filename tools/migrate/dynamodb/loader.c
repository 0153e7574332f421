/* See loader.h. The records are sent in batches. After a failure that may pass, those of the batch
 * that have no answer are sent again, so a file is read only once.
 *
 * The first copy of such a record may still wait in a node that has stalled. So each record has a
 * time limit, and an export is not complete before the limits of those copies have passed. A limit
 * is in the node's own clock, so no clocks need to agree. */
#include "tools/migrate/dynamodb/loader.h"

#include "cql/item/export.h"
#include "cql/types/json_tree.h"
#include "tools/migrate/dynamodb/data_file.h"
#include "tools/migrate/dynamodb/exports.h"
#include "tools/migrate/rows.h"
#include "tools/migrate/writer.h"

enum { BATCH_RECORDS = 2048, KEY_SHOWN_BYTES_MAX = 32 << 10 };
/* If the first so many records of a file all lack the table's key, it is the wrong table. */
enum { KEYLESS_RECORDS_MAX = 20 };
/* A node may not have heard yet that the table was created or truncated. */
enum { OUTDATED_TRIES = 4 };

struct loader {
    struct loading *all;
    struct run *run;
    struct net *net;
    struct writer writer;
    uint32_t turn, tries;
    int64_t limit_ns; /* of the last record that was sent */
    /* The file at hand. */
    size_t place;
    const char *path;
    struct data_file file;
    int64_t records_count; /* before the batch */
    bool has_refusals;
    /* Of the records that earlier runs owe: the next one, and how many there are. */
    size_t owed_next, owed_count;
    /* The batch. */
    uint32_t count;
    struct bytes records[BATCH_RECORDS];
    struct outcome {
        bool is_known;
        struct bytes refusal;
    } outcomes[BATCH_RECORDS];
    struct arena arena;
};

/* --- Keys ------------------------------------------------------------------------------------- */

/* Returns the attributes of the table's key that a record has, or NULL if it is malformed. */
static const struct json *key_of(const struct loader *l, struct bytes text, struct arena *a)
{
    const struct item_key_schema *key = item_table_key(&l->all->target->table);
    const char *names[3] = {0};
    const struct json *record;
    struct json_error error;
    if (text.n == 0 || !json_parse_strict(text, ITEM_REQUEST_VALUES_MAX, a, &record, &error) ||
        item_record_key(record) == NULL)
        return NULL;
    for (size_t i = 0; i < key->count; i++)
        names[i] = arena_cstr(a, key->attributes[i].name);
    return json_pick(a, item_record_key(record), names);
}

static bool lacks_key(const struct loader *l, struct bytes text)
{
    struct arena a;
    arena_init(&a, 0);
    const struct json *j = key_of(l, text, &a);
    struct fail ignored = {.arena = &a};
    struct item_value key;
    struct bytes values[2];
    bool lacks = j && (item_read(j, &a, &key, &ignored) != OK ||
                       item_key_values(item_table_key(&l->all->target->table), &key, &a, values,
                                       &ignored) != OK);
    arena_free(&a);
    return lacks;
}

static void check_key(struct loader *l)
{
    uint32_t keyless = 0;
    while (keyless < l->count && keyless < KEYLESS_RECORDS_MAX && lacks_key(l, l->records[keyless]))
        keyless++;
    if (keyless == KEYLESS_RECORDS_MAX)
        run_fail(l->run, arena_printf(&l->arena,
                                      "the items do not have the key of the table %.*s, with its "
                                      "attributes and types: see %s",
                                      BYTES_FMT(l->all->target->name), l->path));
}

static void list_refusal(struct loader *l, uint32_t i)
{
    struct arena a;
    arena_init(&a, 0);
    const struct json *key = key_of(l, l->records[i], &a);
    struct buf name = buf_in(&a);
    buf_printf(&name, "%.*s ", BYTES_FMT(l->all->target->name));
    size_t before = name.n;
    if (key)
        json_put_canonical(&name, key);
    name.n = name.n - before > KEY_SHOWN_BYTES_MAX ? before : name.n;
    buf_printf(&name, "%s(record %lld of %s)", name.n > before ? " " : "",
               (long long)l->records_count + i + 1, l->path);
    refusals_add(l->run, buf_bytes(&name), l->outcomes[i].refusal);
    arena_free(&a);
}

/* --- A batch ---------------------------------------------------------------------------------- */

static void take_answer(void *context, uint32_t number, struct bytes refusal)
{
    struct loader *l = context;
    l->outcomes[number] = (struct outcome){true, arena_dup(&l->arena, refusal)};
    l->tries = 0;
}

static err_t send_unanswered(struct loader *l, struct fail *fail)
{
    struct buf head = buf_in(&l->arena);
    int64_t ahead_us;
    TRY(writer_open(&l->writer, l->run->servers[TO], l->net, l->turn, &l->run->stop, fail));
    TRY(target_ask_clock(l->all->target, l->run, l->writer.connection, &ahead_us, fail));
    buf_put_bytes(&head, l->all->head);
    for (uint32_t i = 0; i < l->count; i++) {
        if (l->outcomes[i].is_known)
            continue;
        TRY(writer_wait_for_room(&l->writer, fail));
        l->limit_ns = clock_mono_ns() + l->all->limit_ms * 1000000;
        head.n = l->all->head.n;
        buf_be64(&head, (uint64_t)(l->limit_ns / 1000) + (uint64_t)ahead_us);
        TRY(writer_import(&l->writer, buf_bytes(&head), l->records[i], i, fail));
    }
    return writer_drain(&l->writer, fail);
}

static void note_doubt(struct loader *l)
{
    pthread_mutex_lock(&l->run->lock);
    if (l->all->doubt_ns < l->limit_ns)
        l->all->doubt_ns = l->limit_ns;
    pthread_mutex_unlock(&l->run->lock);
}

/* Returns false if the run is over. */
static bool deliver(struct loader *l)
{
    for (uint32_t i = 0; i < l->count; i++)
        l->outcomes[i] =
            l->records[i].p
                ? (struct outcome){0}
                : (struct outcome){true, bytes_str("The record is far too large for an item")};
    for (;;) {
        struct fail fail = {.arena = &l->arena};
        l->limit_ns = 0;
        err_t err = send_unanswered(l, &fail);
        if (err == OK)
            return true;
        note_doubt(l);
        writer_close(&l->writer);
        l->turn++;
        if (err == ERR_CONFIG && l->tries < OUTDATED_TRIES)
            err = ERR_UNAVAILABLE;
        if (!run_try_again(l->run, &l->tries, err, fail.message))
            return false;
    }
}

/* A batch has either only owed records, or only new ones. */
static void note_position(struct loader *l)
{
    struct position *p = l->all->position;
    bool is_retry = l->owed_next < l->owed_count;
    for (uint32_t i = 0; i < l->count; i++) {
        int64_t number = l->records_count + i;
        bool is_owed = !l->outcomes[i].is_known || l->outcomes[i].refusal.n;
        if (is_retry)
            position_owed(p, l->place)[l->owed_next++] = is_owed ? number : -1;
        else if (is_owed)
            buf_put(&p->owed[l->place], &number, sizeof number);
    }
    if (!is_retry)
        p->done[l->place] = l->records_count + l->count;
}

static void note_batch(struct loader *l)
{
    uint32_t refused = 0, answered = 0;
    for (uint32_t i = 0; i < l->count; i++) {
        answered += l->outcomes[i].is_known;
        if (l->outcomes[i].refusal.n) {
            list_refusal(l, i);
            refused++;
        }
    }
    l->has_refusals |= refused > 0;
    pthread_mutex_lock(&l->run->lock);
    note_position(l);
    l->records_count += l->count;
    l->all->records_count += answered;
    l->run->totals.rows += answered;
    l->run->totals.written += answered - refused;
    pthread_mutex_unlock(&l->run->lock);
}

/* --- A file ----------------------------------------------------------------------------------- */

static err_t skip_records(struct loader *l, int64_t count, struct fail *fail)
{
    for (l->count = 1; l->records_count < count && l->count && !l->run->stop;
         l->records_count += l->count) {
        int64_t left = count - l->records_count;
        TRY(data_file_read(&l->file, l->records,
                           left < BATCH_RECORDS ? (uint32_t)left : BATCH_RECORDS, &l->count, fail));
    }
    return OK;
}

static err_t read_batch(struct loader *l, struct fail *fail)
{
    const struct position *p = l->all->position;
    size_t left = l->owed_count - l->owed_next;
    const int64_t *owed = left ? position_owed(p, l->place) + l->owed_next : NULL;
    uint32_t wanted = left ? 1 : BATCH_RECORDS;
    while (wanted < left && wanted < BATCH_RECORDS && owed[wanted] == owed[0] + wanted)
        wanted++;
    TRY(skip_records(l, left ? owed[0] : p->done[l->place], fail));
    if (l->run->stop)
        return ERR_CANCELLED;
    uint32_t allowed = pace_begin(&l->run->pace, wanted);
    arena_reset(&l->arena);
    err_t err = data_file_read(&l->file, l->records, allowed, &l->count, fail);
    pace_end(&l->run->pace, allowed - l->count);
    return err;
}

static err_t load_records(struct loader *l, const struct listed_file *f, int fd, struct fail *fail)
{
    TRY(data_file_open(&l->file, fd, f->md5, &l->run->stop, fail));
    for (;;) {
        TRY(read_batch(l, fail));
        if (l->count == 0)
            break;
        if (l->records_count == 0)
            check_key(l);
        if (l->run->stop)
            return ERR_CANCELLED;
        bool is_delivered = deliver(l);
        note_batch(l);
        if (!is_delivered)
            return ERR_CANCELLED;
    }
    return (uint64_t)l->records_count == f->items_count
               ? OK
               : fail_set(fail, ERR_CORRUPT, "it has %lld items, but the manifest says %llu",
                          (long long)l->records_count, (unsigned long long)f->items_count);
}

static void load_file(struct loader *l)
{
    struct loading *all = l->all;
    const struct listed_file *f = &all->files.at[l->place];
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    const char *folder = exports_data_folder(all->export, f, &a);
    int fd;
    l->path = (const char *)arena_printf(&a, "%s/%s", folder, f->name).p;
    l->records_count = 0;
    l->has_refusals = false;
    l->owed_next = 0;
    l->owed_count = position_owed_count(all->position, l->place);
    err_t err = exports_open(folder, f->name, all->scratch, &fd, &fail);
    /* Any other error is of the store or of this machine, and would meet all files. */
    if (err != OK && err != ERR_NOT_FOUND && err != ERR_CORRUPT && !l->run->stop)
        run_fail(l->run, fail.message);
    if (err == OK && (err = load_records(l, f, fd, &fail)) != OK)
        fail_set(&fail, err, "%s: %.*s", l->path, BYTES_FMT(fail.message));
    data_file_close(&l->file);
    bool has_failed = err != OK && !l->run->stop;
    if (has_failed)
        run_say(l->run, stderr, "%.*s", BYTES_FMT(fail.message));
    pthread_mutex_lock(&l->run->lock);
    all->ended += err == OK;
    all->failed += has_failed;
    if (err == OK && !l->has_refusals)
        all->position->done[l->place] = FILE_IS_DONE;
    pthread_mutex_unlock(&l->run->lock);
    arena_free(&a);
}

static bool take_file(struct loader *l)
{
    struct loading *all = l->all;
    pthread_mutex_lock(&l->run->lock);
    while (all->taken < all->files.count && all->position->done[all->taken] == FILE_IS_DONE)
        all->taken++;
    bool has_one = all->taken < all->files.count && !l->run->stop;
    l->place = all->taken;
    all->taken += has_one;
    if (has_one && l->writer.connection == NULL)
        l->turn = all->turn++;
    pthread_mutex_unlock(&l->run->lock);
    return has_one;
}

void *loader_work(void *loading)
{
    struct loader *l = xcalloc(1, sizeof *l);
    l->all = loading;
    l->run = l->all->run;
    l->net = net_new(NULL);
    l->writer.owner = (struct writer_owner){l, take_answer};
    arena_init(&l->arena, 0);
    while (take_file(l))
        load_file(l);
    net_free(l->net);
    arena_free(&l->arena);
    run_leave(l->run);
    free(l);
    return NULL;
}
