/* See import.h. */
#include "tools/migrate/dynamodb/import.h"

#include "client/shell/files.h"
#include "cql/types/value.h"
#include "server/objects/s3/http_client.h"
#include "tools/migrate/dynamodb/loader.h"
#include "tools/migrate/dynamodb/order.h"
#include "tools/migrate/rows.h"
#include "tools/migrate/say.h"
#include "tools/migrate/state_file.h"

#include <errno.h>
#include <libgen.h>
#include <time.h>
#include <unistd.h>

struct import {
    struct run *run;
    struct schema *schema;
    const struct described *described; /* may be NULL */
    struct target target;
    struct position position;
    struct exports exports; /* those to import, in their order */
    /* The export at hand. */
    size_t place;
    struct loading loading;
    int64_t started_ns;
};

/* --- Before the first write ------------------------------------------------------------------- */

static struct bytes given_name(const struct import *x)
{
    return x->run->options->table ? bytes_str(x->run->options->table) : BYTES_NULL;
}

static err_t read_described(struct import *x, const char *path, struct fail *fail)
{
    struct described *d = arena_new(fail->arena, struct described);
    struct bytes text;
    if (!file_read(path, fail->arena, &text))
        return fail_set(fail, ERR_IO, "%s: %s", path, strerror(errno));
    if (described_read(text, given_name(x), x->run->started_us / 1000, fail->arena, d, fail) != OK)
        return fail_set(fail, ERR_INVALID, "%s: %.*s", path, BYTES_FMT(fail->message));
    x->described = d;
    return OK;
}

static err_t find_exports(struct import *x, struct exports *out, struct fail *fail)
{
    const struct described *d = x->described;
    TRY(exports_find(x->run->options->dynamodb_export, out, fail));
    TRY(order_choose_table(out, d ? d->name : given_name(x), fail));
    const struct table_export *e = out->at;
    if (d && !(d->id.n ? bytes_equal(d->id, e->table_id) : bytes_equal(d->name, e->table_name)))
        return fail_set(fail, ERR_INVALID,
                        "%s is of the table %.*s (%.*s), but %s describes another, %.*s (%.*s)",
                        e->folder, BYTES_FMT(e->table_name), BYTES_FMT(e->table_id),
                        x->run->options->describe_table, BYTES_FMT(d->name), BYTES_FMT(d->id));
    return OK;
}

/* The file is named after the table's id, so TO may name any nodes. */
static err_t open_state(struct import *x, struct fail *fail)
{
    struct run *r = x->run;
    struct arena *a = fail->arena;
    struct bytes text;
    const char *path = r->state_path = state_file_named(
        r->options,
        (const char *)arena_printf(a, "dynamodb-%s", uuid_text(x->target.identity.p, a)).p, a);
    TRY(state_file_lock(path, a, fail));
    if (!file_read(path, a, &text))
        return errno == ENOENT ? OK : fail_set(fail, ERR_IO, "%s cannot be read", path);
    return position_parse(text, x->target.identity, a, &x->position)
               ? OK
               : fail_set(fail, ERR_CORRUPT,
                          "%s is not a state file of helenus-migrate --dynamodb-export", path);
}

/* Another export of the same period has the same records in other files, so all are sent again. */
static err_t check_resumed(const struct import *x, struct bytes manifest, struct fail *fail)
{
    const struct position *p = &x->position;
    if (!p->begun_ms || bytes_equal(p->manifest, manifest) || x->run->options->overwrite)
        return OK;
    return fail_set(fail, ERR_INVALID,
                    "%s is not the export whose import is incomplete, so it would bring back the "
                    "items that clients have deleted since. Finish the other one, or give "
                    "--overwrite if no client has written to the table",
                    x->exports.at->folder);
}

static err_t check_manifests(const struct import *x, struct fail *fail)
{
    err_t err = OK;
    for (size_t i = 0; err == OK && i < x->exports.count; i++) {
        struct arena a;
        arena_init(&a, 0);
        struct fail why = {.arena = &a};
        struct listed_files files;
        uint8_t md5[MD5_BYTES];
        if ((err = exports_read_files(&x->exports.at[i], &files, md5, &why)) != OK)
            fail_set(fail, err, "%.*s", BYTES_FMT(why.message));
        else if (i == 0)
            err = check_resumed(x, position_digits(bytes_of(md5, sizeof md5), &a), fail);
        arena_free(&a);
    }
    return err;
}

static err_t prepare(struct import *x, struct fail *fail)
{
    const struct migrate_options *o = x->run->options;
    struct schema *s = x->schema;
    struct target *t = &x->target;
    struct exports all;
    if (o->describe_table)
        TRY(read_described(x, o->describe_table, fail));
    TRY(find_exports(x, &all, fail));
    TRY(schema_connect_for_import(s, "HELENUS_IMPORT_ITEM", "DynamoDB's exports", fail));
    TRY(target_find(s, o->table ? given_name(x) : all.at->table_name, t, fail));
    bool exists = t->identity.p != NULL;
    if (!exists && x->described == NULL)
        return fail_set(fail, ERR_NOT_FOUND,
                        "TO has no table %.*s: create it, or give the output of `aws dynamodb "
                        "describe-table` with --describe-table",
                        BYTES_FMT(t->name));
    if (exists && x->described)
        TRY(target_compare(t, x->described, fail));
    if (exists)
        TRY(open_state(x, fail));
    TRY(order_exports(all, &x->position, o->overwrite, &x->exports, fail));
    TRY(check_manifests(x, fail));
    if (exists)
        return x->position.source.n || o->schema_only ? OK : target_check_empty(s, t, fail);
    TRY(target_create(s, x->described, t, fail));
    return open_state(x, fail);
}

/* --- An export -------------------------------------------------------------------------------- */

static void save_state(struct import *x)
{
    struct run *r = x->run;
    struct arena a;
    arena_init(&a, 0);
    struct buf text = buf_in(&a);
    pthread_mutex_lock(&r->lock);
    position_print(&x->position, x->target.identity, &text);
    pthread_mutex_unlock(&r->lock);
    if (!file_write_private(r->state_path, buf_bytes(&text), &a))
        run_fail(r, arena_printf(&a, "%s cannot be written", r->state_path));
    arena_free(&a);
}

static void each_second(void *context, int64_t second)
{
    struct import *x = context;
    struct run *r = x->run;
    const struct loading *l = &x->loading;
    if (r->stop)
        http_give_up();
    if (second == 0)
        return;
    save_state(x);
    pthread_mutex_lock(&r->lock);
    unsigned long long done = l->records_count, all = l->export->items_count;
    size_t files = l->ended;
    double rate = (double)r->totals.rows * 1e9 / (double)(clock_mono_ns() - x->started_ns);
    pthread_mutex_unlock(&r->lock);
    run_say_progress(
        r, second,
        "%llu %% of export %zu of %zu; %llu of %llu items, %zu of %zu files; %.0f items/s",
        all ? 100 * done / all : 100, x->place + 1, x->exports.count, done, all, files,
        l->files.count, rate);
}

static void begin_position(struct import *x, struct bytes manifest, struct arena *a)
{
    struct loading *l = &x->loading;
    struct position *p = &x->position;
    bool resumes = bytes_equal(p->manifest, manifest) && p->files_count == l->files.count;
    if (!resumes) {
        p->manifest = manifest;
        position_begin_files(p, l->files.count, a);
    }
    p->source = l->export->table_id;
    p->begun_ms = l->export->to_ms;
    for (size_t i = 0; i < p->files_count; i++) {
        l->ended += p->done[i] == FILE_IS_DONE;
        l->records_count += p->done[i] == FILE_IS_DONE
                                ? l->files.at[i].items_count
                                : (uint64_t)p->done[i] - position_owed_count(p, i);
    }
    run_say(x->run, stderr, "%s the %s export %s, with %llu items",
            resumes ? "resuming" : "importing", l->export->is_incremental ? "incremental" : "full",
            l->export->folder, (unsigned long long)l->export->items_count);
}

/* An earlier run may have left records under way, and this one will. */
static void begin_limits(struct import *x)
{
    struct loading *l = &x->loading;
    struct position *p = &x->position;
    double timeout_ms = x->run->servers[TO]->timeout_s * 1000;
    l->limit_ms = timeout_ms < LIMIT_MS_MAX ? (int64_t)timeout_ms : LIMIT_MS_MAX;
    l->doubt_ns = clock_mono_ns() + p->limit_ms * 1000000;
    if (p->limit_ms < l->limit_ms)
        p->limit_ms = l->limit_ms;
}

/* Waits until no record can be written any more, unless the run is stopped. */
static void outwait_limits(struct import *x)
{
    int64_t doubt_ns = x->loading.doubt_ns;
    while (clock_mono_ns() < doubt_ns && !x->run->stop)
        nanosleep(&(struct timespec){.tv_nsec = 100000000}, NULL);
    if (clock_mono_ns() >= doubt_ns)
        x->position.limit_ms = 0;
}

/* Returns true if the export is complete. A refused record holds back the later exports, because it
 * could not be tried again after them. */
static bool import_export(struct import *x, struct arena *a)
{
    struct run *r = x->run;
    struct loading *l = &x->loading;
    struct position *p = &x->position;
    struct fail fail = {.arena = a};
    uint8_t md5[MD5_BYTES];
    *l = (struct loading){.run = r,
                          .target = &x->target,
                          .export = &x->exports.at[x->place],
                          .scratch = dirname(arena_cstr(a, bytes_str(r->state_path))),
                          .position = p};
    if (exports_read_files(l->export, &l->files, md5, &fail) != OK) {
        run_fail(r, fail.message);
        return false;
    }
    /* A full export begins with an empty table. If it meets an item there, the table's key may be
     * too short to tell the items apart, which the user must see before they replace each other. */
    bool overwrites = r->options->overwrite && (l->export->is_incremental || p->begun_ms);
    l->head = target_head(&x->target, overwrites, r->options->allow_expiry, a);
    begin_position(x, position_digits(bytes_of(md5, sizeof md5), a), a);
    begin_limits(x);
    save_state(x);
    run_threads(r, loader_work, l, each_second, x);
    save_state(x);
    outwait_limits(x);
    bool is_complete = l->ended == l->files.count && !r->failure[0] && p->limit_ms == 0 &&
                       (r->refusals.count == (uint64_t)p->left_out || r->options->leave_out);
    if (is_complete)
        *p = (struct position){.source = p->source,
                               .reached_ms = p->begun_ms,
                               .left_out = (int64_t)r->refusals.count,
                               .left_out_bytes = (int64_t)r->refusals.bytes};
    save_state(x);
    return is_complete;
}

/* --- The run ---------------------------------------------------------------------------------- */

/* The last records may have been answered just before the table was truncated. The run's first
 * connection may have been lost by now. */
static void check_identity(struct import *x)
{
    struct schema *s = x->schema;
    struct fail fail = {.arena = s->arena};
    struct target now;
    err_t err;
    uint32_t tries = 0;
    do {
        net_close(s->connections[TO]);
        err = server_connect(s->servers[TO], s->net, tries, (struct connection_owner){0},
                             &s->connections[TO], &fail);
        if (err == OK)
            err = target_find(s, x->target.name, &now, &fail);
    } while (err != OK && run_try_again(x->run, &tries, err, fail.message));
    if (err == OK && !bytes_equal(now.identity, x->target.identity))
        run_fail(x->run, bytes_str("the table was deleted or truncated during the import"));
}

static int finish(struct import *x)
{
    struct run *r = x->run;
    const struct loading *l = &x->loading;
    bool is_complete = x->place == x->exports.count && !r->stop;
    run_say(r, stderr, "%llu items written in %.1f s", (unsigned long long)r->totals.written,
            (double)(clock_mono_ns() - x->started_ns) / 1e9);
    if (r->failure[0])
        say("helenus-migrate: %s", r->failure);
    if (l->failed)
        say("helenus-migrate: %zu of the files could not be imported: each is listed above",
            l->failed);
    refusals_say(r, "items");
    if (is_complete)
        say("the table %.*s has been imported up to %s, where the next incremental export must "
            "begin",
            BYTES_FMT(x->target.name), order_time_text(x->position.reached_ms, x->schema->arena));
    else if (r->stop || l->failed)
        say("the import is incomplete: run the same command again to resume it");
    else
        say("the import is incomplete, and later exports wait. Run the same command again to retry "
            "the refused items, or add --leave-out to go on without them");
    return !is_complete || r->refusals.count;
}

err_t import_run(struct run *r, struct schema *s, int *status, struct fail *fail)
{
    struct import x = {.run = r, .schema = s};
    TRY(prepare(&x, fail));
    if (r->options->schema_only) {
        *status = 0;
        return OK;
    }
    TRY(refusals_begin(r,
                       (struct refusals){.count = (uint64_t)x.position.left_out,
                                         .bytes = (uint64_t)x.position.left_out_bytes},
                       s->arena, fail));
    if (x.exports.count && x.target.table.stream_view_type.n)
        say("the table has a stream, which gets a record for each imported item");
    x.started_ns = clock_mono_ns();
    struct arena *a = arena_child(s->arena);
    for (; x.place < x.exports.count && !r->stop && import_export(&x, a); x.place++)
        arena_reset(a);
    if (!r->stop)
        check_identity(&x);
    *status = finish(&x);
    return OK;
}
