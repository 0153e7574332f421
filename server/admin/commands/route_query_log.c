/* The commands of the full query log. To enable it, the driver opens its file, and then the shards
 * begin to compose lines. To disable it, the order is reversed. One command runs at a time, and it
 * finishes even if its client has left. */
#include "server/admin/route_tools.h"

#include <strings.h>

static const char *const cycles[ROLL_CYCLES] = {"MINUTELY", "HOURLY", "DAILY"};

static bool is_enabled(const struct admin *a)
{
    return json_integer_value(json_object_get(a->settings, "query_log_bytes_max")) != 0;
}

static bool refuse_without_driver(struct admin_request *r)
{
    const struct admin_driver *d = r->admin->options.driver;
    if (d && d->change_query_log)
        return false;
    admin_refuse(r, 501, "this node cannot write a full query log");
    return true;
}

/* Answers with "enabled", "lost", and the options that were last used. */
void route_getfullquerylog(struct admin_request *r)
{
    const struct admin *a = r->admin;
    const struct log_files *f = &a->query_log;
    if (refuse_without_driver(r))
        return;
    admin_answer(r,
                 json_pack("{s:b,s:I,s:o,s:o,s:s,s:b,s:I,s:I,s:I}", "enabled", is_enabled(a),
                           "lost", (json_int_t)a->options.driver->queries_lost(), "log_dir",
                           json_of(bytes_str(f->directory)), "archive_command",
                           json_of(bytes_str(f->archive_command)), "roll_cycle", cycles[f->cycle],
                           "block", f->block, "max_log_size", (json_int_t)f->bytes_max,
                           "max_queue_weight", (json_int_t)f->waiting_bytes_max,
                           "max_archive_retries", (json_int_t)f->archive_retries_max));
}

/* --- The steps of a change -------------------------------------------------------------------- */

/* Returns false after a refusal. */
static bool begin(struct admin_request *r, enum query_log_change change, struct log_files files)
{
    struct admin *a = r->admin;
    if (a->is_changing_query_log) {
        admin_refuse(r, 409, "another command is changing the full query log: try again");
        return false;
    }
    struct admin_query_log_work *w = r->state = arena_new(&r->arena, struct admin_query_log_work);
    *w = (struct admin_query_log_work){.change = change, .files = files, .ctx = a->options.ctx};
    a->is_changing_query_log = r->goes_on = true;
    return true;
}

static void tell_shards(struct admin_request *r, int64_t bytes_max, admin_route *then)
{
    json_t *change = json_pack("{s:I,s:b}", "query_log_bytes_max", (json_int_t)bytes_max,
                               "query_log_blocks", r->admin->query_log.block);
    json_object_update(r->admin->settings, change);
    admin_ask_shards(r, ADMIN_SETTINGS, change, then);
}

static void finish(struct admin_request *r)
{
    static const char *const done[] = {"enabled", "disabled", "reset"};
    const struct admin_query_log_work *w = r->state;
    struct admin *a = r->admin;
    a->is_changing_query_log = false;
    if (admin_refuse_failed(r))
        return;
    if (w->error) {
        admin_refuse(r, 400, "the full query log in %s cannot be %s: %s", w->files.directory,
                     done[w->change], strerror(w->error));
        return;
    }
    route_getfullquerylog(r);
}

/* --- Enabling --------------------------------------------------------------------------------- */

static void opened(struct admin_request *r)
{
    const struct admin_query_log_work *w = r->state;
    struct admin *a = r->admin;
    if (w->error) {
        finish(r);
        return;
    }
    arena_reset(&a->query_log_in);
    a->query_log = w->files;
    a->query_log.directory = arena_cstr(&a->query_log_in, bytes_str(w->files.directory));
    a->query_log.archive_command =
        arena_cstr(&a->query_log_in, bytes_str(w->files.archive_command));
    tell_shards(r, w->files.waiting_bytes_max, finish);
}

/* Returns what is wrong with the arguments that are not numbers, or NULL. */
static const char *take_texts(struct admin_request *r, struct log_files *f)
{
    const char *path = admin_text(r, "path"), *command = admin_text(r, "archive-command"),
               *cycle = admin_text(r, "roll-cycle"), *block = admin_text(r, "blocking");
    if (path && *path != '/')
        return "--path must be an absolute path on the node's machine";
    if (command && !r->admin->options.nodetool_may_archive)
        return "--archive-command needs full_query_logging_options.allow_nodetool_archive_command";
    if (block && strcasecmp(block, "true") != 0 && strcasecmp(block, "false") != 0)
        return "--blocking must be true or false";
    if (cycle)
        for (f->cycle = 0; strcasecmp(cycle, cycles[f->cycle]) != 0;)
            if (++f->cycle == ROLL_CYCLES)
                return "--roll-cycle must be MINUTELY, HOURLY or DAILY";
    f->directory = path ? path : f->directory;
    f->archive_command = command ? command : f->archive_command;
    f->block = block ? strcasecmp(block, "true") == 0 : f->block;
    return *f->directory ? NULL : "give --path, or set full_query_logging_options.log_dir";
}

/* The arguments have the names of nodetool's options, and default to the configuration. */
void route_enablefullquerylog(struct admin_request *r)
{
    struct admin *a = r->admin;
    struct log_files f = a->options.query_log;
    if (refuse_without_driver(r) ||
        !admin_number(r, "max-log-size", f.bytes_max, 1, INT64_MAX, &f.bytes_max) ||
        !admin_number(r, "max-queue-weight", f.waiting_bytes_max, 1, INT32_MAX,
                      &f.waiting_bytes_max) ||
        !admin_number(r, "max-archive-retries", f.archive_retries_max, 0, INT32_MAX,
                      &f.archive_retries_max))
        return;
    const char *wrong = take_texts(r, &f);
    if (is_enabled(a))
        admin_refuse(r, 409, "the full query log is already enabled, in %s",
                     a->query_log.directory);
    else if (wrong)
        admin_refuse(r, 400, "%s", wrong);
    else if (f.bytes_max <= 0 || f.waiting_bytes_max <= 0)
        admin_refuse(r, 400, "max_log_size and max_queue_weight must be positive");
    else if (begin(r, QUERY_LOG_ENABLE, f))
        admin_do_aside(r, a->options.driver->change_query_log, r->state, opened);
}

/* --- Disabling and resetting ------------------------------------------------------------------ */

static void close_files(struct admin_request *r);

/* A reset covers the directory that was used last, and then the configured one. */
static void closed(struct admin_request *r)
{
    struct admin_query_log_work *w = r->state;
    const char *configured = r->admin->options.query_log.directory;
    if (w->change != QUERY_LOG_RESET || w->error || *configured == 0 ||
        strcmp(configured, w->files.directory) == 0) {
        finish(r);
        return;
    }
    w->files.directory = configured;
    close_files(r);
}

static void close_files(struct admin_request *r)
{
    if (admin_refuse_failed(r))
        r->admin->is_changing_query_log = false;
    else
        admin_do_aside(r, r->admin->options.driver->change_query_log, r->state, closed);
}

void route_disablefullquerylog(struct admin_request *r)
{
    if (!refuse_without_driver(r) && begin(r, QUERY_LOG_DISABLE, r->admin->query_log))
        tell_shards(r, 0, close_files);
}

void route_resetfullquerylog(struct admin_request *r)
{
    if (refuse_without_driver(r))
        return;
    if (*r->admin->query_log.directory == 0) {
        buf_put_str(&r->note, "nothing was deleted: no log_dir is configured, and the full query "
                              "log has not been enabled since the node started");
        route_getfullquerylog(r);
    } else if (begin(r, QUERY_LOG_RESET, r->admin->query_log)) {
        tell_shards(r, 0, close_files);
    }
}
