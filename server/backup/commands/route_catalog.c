/* nodetool listbackups and clearbackup. */
#include "server/admin/route_tools.h"
#include "server/backup/commands/job.h"
#include "server/backup/documents/restorable.h"

struct listing {
    struct catalog catalog;
    struct backup_cluster *clusters;
    size_t clusters_count, surveyed_count;
    struct survey survey;
    json_t *spans, *keyspace_spans;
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
    codec_names(c, "left_out", &b->head.left_out, NULL);
    codec_flag(c, "is_base", &b->head.is_base);
}

static json_t *json_of_span(const struct restore_scope *s, struct time_span span)
{
    return json_pack("{s:s,s:s*,s:I,s:I}", "cluster_id", s->cluster.id, "keyspace",
                     names_next(&s->keyspaces, NULL), "from_ms", (json_int_t)span.from_ms, "to_ms",
                     (json_int_t)span.to_ms);
}

static bool is_within(struct time_span span, const struct time_span *others, size_t count,
                      int64_t slack_ms)
{
    for (size_t i = 0; i < count; i++)
        if (others[i].from_ms <= span.from_ms && span.to_ms <= others[i].to_ms + slack_ms)
            return true;
    return false;
}

/* A keyspace is listed by itself only where it reaches clearly further than all together. */
static void add_spans(struct job *j, const struct restore_scope *all)
{
    const struct listing *x = j->state;
    struct time_span *common, *own;
    size_t common_count = restorable_spans(all, &x->survey, j->arena, &common);
    for (size_t i = 0; i < common_count; i++)
        json_array_append_new(x->spans, json_of_span(all, common[i]));
    names_for_each (keyspace, &x->survey.keyspaces) {
        struct restore_scope one = restorable_narrow(all, keyspace, j->arena);
        size_t count = restorable_spans(&one, &x->survey, j->arena, &own);
        for (size_t i = 0; i < count; i++)
            if (!is_within(own[i], common, common_count, restorable_usual_lag_ms(&x->survey)))
                json_array_append_new(x->keyspace_spans, json_of_span(&one, own[i]));
    }
}

static job_function survey_next;

static void surveyed(struct job *j)
{
    const struct listing *x = j->state;
    if (j->io.err == OK)
        add_spans(j, &(struct restore_scope){.catalog = &x->catalog,
                                             .cluster = x->clusters[x->surveyed_count - 1]});
    else
        job_fall_short(j, "the archive cannot be read: %.*s", BYTES_FMT(j->io.fail.message));
    j->io.err = OK;
    survey_next(j);
}

static void answer_listing(struct job *j)
{
    const struct listing *x = j->state;
    const char *own_id = job_cluster_id(j);
    json_t *backups = json_array(), *clusters = json_array();
    catalog_for_each (b, &x->catalog)
        json_array_append_new(backups, codec_encode(summary_members, b));
    for (const struct backup_cluster *c = x->clusters; c < x->clusters + x->clusters_count; c++)
        json_array_append_new(clusters,
                              json_pack("{s:s,s:s*,s:b}", "cluster", c->name, "cluster_id", c->id,
                                        "is_own", c->id && strcmp(c->id, own_id) == 0));
    job_end(j, json_pack("{s:o,s:o,s:O,s:O}", "backups", backups, "clusters", clusters, "spans",
                         x->spans, "keyspace_spans", x->keyspace_spans));
}

static void survey_next(struct job *j)
{
    struct listing *x = j->state;
    while (!job_has_failed(j) && x->surveyed_count < x->clusters_count) {
        const char *id = x->clusters[x->surveyed_count++].id;
        const struct catalog_entry *base = catalog_oldest_base(&x->catalog, id);
        if (base == NULL)
            continue;
        x->survey.asked = (struct survey_question){
            .cluster_id = id, .span = {base->head.created_ms, CODEC_TIME_MS_MAX}};
        job_survey(j, &x->survey, surveyed);
        return;
    }
    answer_listing(j);
}

static void listed(struct job *j)
{
    struct listing *x = j->state;
    x->clusters_count = restorable_clusters(&x->catalog, j->arena, &x->clusters);
    survey_next(j);
}

static void free_listing(struct job *j)
{
    struct listing *x = j->state;
    arena_free(&x->catalog.arena);
    arena_free(&x->survey.arena);
    json_decref(x->spans);
    json_decref(x->keyspace_spans);
}

/* POST {"directory", "key_file"} → {"directory", "backups": see summary_members(), "clusters":
 * [{"cluster", "cluster_id", "is_own"}], "spans": [{"cluster_id", "from_ms", "to_ms"}] in which all
 * keyspaces can be restored, "keyspace_spans": further ones, each with its "keyspace"}. It is a
 * POST because it reads any path, and uses the node's credentials. */
void route_listbackups(struct admin_request *r)
{
    static const struct job_calls calls = {
        .command = "listbackups", .needs_no_pieces = true, .free = free_listing};
    struct job *j = job_new(r, &calls, sizeof(struct listing));
    if (j == NULL)
        return;
    struct listing *x = j->state;
    x->spans = json_array();
    x->keyspace_spans = json_array();
    j->io.catalog = &x->catalog;
    job_do(j, IO_CATALOG, "reading the manifests", listed);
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
