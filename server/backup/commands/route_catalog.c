/* nodetool listbackups and clearbackup. */
#include "server/admin/route_tools.h"
#include "server/backup/commands/job.h"

struct listing {
    struct catalog catalog;
    size_t next; /* entry, whose archive may need a survey */
    struct survey survey;
    json_t *spans;
};

static void summary_members(struct codec *c, void *value)
{
    static const char *states[] = {"complete", "running", "interrupted", "unreadable"};
    struct catalog_entry *b = value;
    codec_text(c, "tag", &b->tag, NULL);
    codec_text(c, "state", &states[b->state], NULL);
    codec_optional_text(c, "problem", &b->problem, NULL);
    codec_count(c, "tables", &b->totals.tables);
    codec_count(c, "rows", &b->totals.rows);
    codec_count(c, "bytes", &b->totals.bytes);
    if (b->state == BACKUP_UNREADABLE)
        return;
    codec_time(c, "created_ms", &b->head.created_ms);
    if (b->head.finished_ms)
        codec_time(c, "finished_ms", &b->head.finished_ms);
    codec_text(c, "cluster", &b->head.cluster.name, NULL);
    codec_optional_text(c, "cluster_id", &b->head.cluster.id, NULL);
    codec_names(c, "keyspaces", &b->head.keyspaces, NULL);
    codec_flag(c, "is_base", &b->head.is_base);
}

/* A base serves from its end until the first gap since its beginning. */
static void add_span(const struct listing *x, const struct manifest_head *base)
{
    json_t *last = json_array_get(x->spans, json_array_size(x->spans) - 1);
    json_int_t from_ms = base->finished_ms + BASE_MARGIN_MS, to_ms = x->survey.asked.span.to_ms;
    for (size_t i = 0; i < x->survey.gaps_count; i++) {
        const struct time_span *gap = &x->survey.gaps[i].span;
        if (gap->to_ms > base->created_ms && gap->from_ms < to_ms)
            to_ms = gap->from_ms;
    }
    to_ms -= SETTLE_MS;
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
    catalog_for_each (b, &x->catalog) {
        if (j->io.err == OK && catalog_is_base_of(b, x->survey.asked.cluster_id))
            add_span(x, &b->head);
    }
    j->io.err = OK;
    survey_next(j);
}

static void survey_next(struct job *j)
{
    struct listing *x = j->state;
    while (!job_has_failed(j) && x->next < x->catalog.count) {
        const struct catalog_entry *b = &x->catalog.entries[x->next++];
        if (b != catalog_oldest_base(&x->catalog, b->head.cluster.id))
            continue;
        x->survey.asked =
            (struct survey_question){.cluster_id = b->head.cluster.id,
                                     .span = {b->head.created_ms, j->admin->now.wall.us / 1000}};
        j->io.survey = &x->survey;
        job_do(j, IO_ARCHIVE_SURVEY, "reading the list of archived commit logs", surveyed);
        return;
    }
    json_t *backups = json_array();
    catalog_for_each (b, &x->catalog)
        json_array_append_new(backups, codec_encode(summary_members, b));
    job_end(j, json_pack("{s:o,s:O}", "backups", backups, "spans", x->spans));
}

static void free_listing(struct job *j)
{
    struct listing *x = j->state;
    arena_free(&x->catalog.arena);
    arena_free(&x->survey.arena);
    json_decref(x->spans);
}

/* POST {"directory", "key_file"} → {"directory", "backups": see summary_members(), "spans":
 * [{"from_ms", "to_ms"}] that can be restored}. It is a POST because it reads any path, and uses
 * the node's credentials. */
void route_listbackups(struct admin_request *r)
{
    static const struct job_calls calls = {
        .command = "listbackups", .needs_no_pieces = true, .free = free_listing};
    struct job *j = job_new(r, &calls, sizeof(struct listing));
    if (j == NULL)
        return;
    struct listing *x = j->state;
    x->spans = json_array();
    j->io.catalog = &x->catalog;
    job_do(j, IO_CATALOG, "reading the manifests", survey_next);
}

static void removed(struct job *j)
{
    job_end(j, job_has_failed(j) ? NULL
                                 : json_pack("{s:I}", "pieces", (json_int_t)j->io.removed_count));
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
