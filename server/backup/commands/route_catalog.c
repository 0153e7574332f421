/* nodetool listbackups and clearbackup. */
#include "server/admin/route_tools.h"
#include "server/backup/commands/job.h"

struct listing {
    json_t *backups, *spans;
    json_t *oldest; /* a base for each archive */
    size_t surveyed_count;
};

/* A base serves from its end until the first gap since its beginning. */
static void add_span(struct job *j, const json_t *base, const json_t *gaps)
{
    const struct listing *x = j->state;
    json_t *last = json_array_get(x->spans, json_array_size(x->spans) - 1);
    json_int_t from_ms = wrapping_sum(number_at(base, "finished_ms"), BASE_MARGIN_MS),
               to_ms = j->io.archive.to_ms;
    for (size_t i = 0; i < json_array_size(gaps); i++) {
        const json_t *gap = json_array_get(gaps, i);
        if (number_at(gap, "to_ms") > number_at(base, "created_ms") &&
            number_at(gap, "from_ms") < to_ms)
            to_ms = number_at(gap, "from_ms");
    }
    to_ms = wrapping_sum(to_ms, -SETTLE_MS);
    if (from_ms > to_ms)
        return;
    if (last && from_ms >= number_at(last, "from_ms") && from_ms <= number_at(last, "to_ms"))
        json_object_set_new(last, "to_ms", json_integer(to_ms));
    else
        json_array_append_new(x->spans, json_pack("{s:I,s:I}", "from_ms", from_ms, "to_ms", to_ms));
}

static job_function survey_next;

static void surveyed(struct job *j)
{
    const struct listing *x = j->state;
    if (j->io.err != OK)
        job_warn(j, "the archive cannot be read: %.*s", BYTES_FMT(j->io.fail.message));
    for (size_t i = 0; j->io.err == OK && i < json_array_size(x->backups); i++) {
        const json_t *b = json_array_get(x->backups, i);
        if (backup_is_base(b) && strcmp(text_at(b, "cluster_id"), j->io.archive.cluster) == 0)
            add_span(j, b, json_object_get(j->io.result, "gaps"));
    }
    j->io.err = OK;
    survey_next(j);
}

static void survey_next(struct job *j)
{
    struct listing *x = j->state;
    const json_t *b = job_has_failed(j) ? NULL : json_array_get(x->oldest, x->surveyed_count++);
    if (b == NULL) {
        job_end(j, json_pack("{s:O*,s:O}", "backups", x->backups, "spans", x->spans));
        return;
    }
    j->io.archive = (struct backup_archive){.cluster = text_at(b, "cluster_id"),
                                            .from_ms = number_at(b, "created_ms"),
                                            .to_ms = j->admin->now.wall.us / 1000};
    job_do(j, IO_ARCHIVE_SURVEY, "reading the list of archived commit logs", surveyed);
}

static void listed(struct job *j)
{
    *(struct listing *)j->state = (struct listing){.backups = json_incref(j->io.result),
                                                   .spans = json_array(),
                                                   .oldest = backup_oldest_bases(j->io.result)};
    survey_next(j);
}

static void free_listing(struct job *j)
{
    const struct listing *x = j->state;
    json_decref(x->backups);
    json_decref(x->spans);
    json_decref(x->oldest);
}

/* POST {"directory", "key_file"} → {"directory", "backups": the summaries of IO_CATALOG, "spans":
 * [{"from_ms", "to_ms"}] that can be restored}. It is a POST because it reads any path, and uses
 * the node's credentials. */
void route_listbackups(struct admin_request *r)
{
    static const struct job_calls calls = {
        .command = "listbackups", .needs_no_pieces = true, .free = free_listing};
    struct job *j = job_new(r, &calls, sizeof(struct listing));
    if (j)
        job_do(j, IO_CATALOG, "reading the manifests", listed);
}

static void removed(struct job *j)
{
    job_end(j, job_has_failed(j) ? NULL : json_pack("{s:I}", "pieces", (json_int_t)j->io.count));
}

/* POST {"directory", "tag", "key_file"} → {"pieces": those removed, as no other backup uses
 * them} */
void route_clearbackup(struct admin_request *r)
{
    static const struct job_calls calls = {
        .command = "clearbackup", .outlives_client = true, .is_exclusive = true};
    if (admin_text(r, "tag") == NULL)
        admin_refuse(r, 400, "the tag of a backup is required");
    struct job *j = r->answered ? NULL : job_new(r, &calls, 0);
    if (j)
        job_do(j, IO_REMOVE, "removing files", removed);
}
