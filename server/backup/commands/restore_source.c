/* See restore_source.h. The steps stand in the reverse of the order in which they run. */
#include "server/backup/commands/restore_source.h"

#include "server/backup/commands/continuous.h"
#include "server/backup/commands/restore_replay.h"

enum {
    /* A restore to a recent time waits for two rounds of sending the logs, and this much more. */
    RECENT_MS = SETTLE_MS + 10 * 1000,
    WAIT_US = 1000 * 1000,
};

void restore_source_free(struct restore_source *s)
{
    manifest_free(&s->manifest);
    manifest_free(&s->newer);
    if (s->base_schema)
        schema_unref(s->base_schema);
    arena_free(&s->survey.arena);
    arena_free(&s->catalog.arena);
    backup_read_free(&s->search.read);
}

static void open_manifest(struct job *j, const char *tag, job_function *then)
{
    struct restore_source *s = j->prelude;
    j->io.tag = s->choice.tag = tag;
    j->io.manifest = &s->manifest;
    job_do(j, IO_OPEN, NULL, then);
}

/* --- Target tables that have rows ------------------------------------------------------------- */

static job_function search_next;

static void table_read(struct admin_request *r)
{
    struct job *j = r->state;
    struct restore_source *s = j->prelude;
    const struct message_admin *m = &r->answers[0];
    if (m->head.err != OK)
        job_fail(j, ERR_UNAVAILABLE, "cannot check that %s is empty: %.*s", s->search.target,
                 BYTES_FMT(m->fail.message));
    else if (s->search.read.rows.n)
        names_add(&s->choice.merged, bytes_str(s->search.target));
    search_next(j);
}

static void search_next(struct job *j)
{
    static const struct backup_range all = {{INT64_MIN}, {INT64_MAX}};
    struct restore_source *s = j->prelude;
    struct row_search *x = &s->search;
    backup_read_free(&x->read);
    if (job_end_if_failed(j))
        return;
    while (x->next < s->manifest.tables_count) {
        x->target = restore_target_name(j, s->manifest.tables[x->next++].table.name);
        const struct table *t =
            admin_find_table(control_view(j->admin->control)->schema, x->target);
        if (t == NULL || !table_traits(t)->is_in_backups)
            continue;
        x->read = (struct backup_read){.table = t->id,
                                       .cl = j->cl == CL_ANY ? CL_ONE : (uint16_t)j->cl,
                                       .keeps_tombstones = true,
                                       .ranges = &all,
                                       .ranges_count = 1};
        admin_ask_shard(j->request, 0, ADMIN_BACKUP_READ, NULL, table_read);
        j->request->answers[0].data = bytes_of(&x->read, sizeof x->read);
        return;
    }
    x->then(j);
}

/* Sets choice.merged to the targets of the manifest's tables that have rows or tombstones. */
static void search_rows(struct job *j, job_function *then)
{
    struct restore_source *s = j->prelude;
    s->search = (struct row_search){.then = then};
    s->choice.merged = names_in(j->arena);
    j->phase = "checking which tables are empty";
    search_next(j);
}

/* --- The end ---------------------------------------------------------------------------------- */

static void finish(struct job *j)
{
    struct restore_source *s = j->prelude;
    const struct restore_choice *c = &s->choice;
    if (c->merged.count && s->when != RESTORE_DEFAULT)
        job_fail(
            j, ERR_ALREADY_EXISTS,
            "%s%s has rows or tombstones, which would win over the restored rows: restore it "
            "under another name with --into, or TRUNCATE it first%s",
            c->merged.count > 1 ? "each of " : "", names_text(&c->merged, j->arena),
            s->when == RESTORE_LATEST && s->scope.tag == NULL
                ? ". To merge with these rows, as after an interrupted restore, leave out --time"
                : "");
    restore_advice_add_to_failure(s, j);
    names_for_each (text, &s->advice)
        job_warn(j, "%s", text);
    if (c->shortfall)
        job_fall_short(j, "%s", c->shortfall);
    if (!job_end_if_failed(j))
        s->then(j);
}

static void newer_opened(struct job *j)
{
    struct restore_source *s = j->prelude;
    j->io.tag = s->choice.tag;
    restore_replay_prefer_newer(&s->manifest, &s->newer, &s->survey.state);
    finish(j);
}

static void open_newer(struct job *j)
{
    struct restore_source *s = j->prelude;
    struct restore_scope before = s->scope;
    before.until_ms = s->choice.at_ms;
    const struct catalog_entry *b = restorable_newest_backup(&before);
    if (s->when == RESTORE_AT || s->choice.at_ms == 0 || b == NULL ||
        b->head.created_ms <= s->manifest.head.created_ms) {
        finish(j);
        return;
    }
    j->io.tag = b->tag;
    j->io.manifest = &s->newer;
    job_do(j, IO_OPEN, NULL, newer_opened);
}

static job_function listed;

/* The rows of an earlier attempt are no obstacle. Once they are gone, its choice no longer
 * binds. */
static void targets_searched(struct job *j)
{
    struct restore_source *s = j->prelude;
    if (s->earlier && names_have_all(&s->earlier->merged, &s->choice.merged)) {
        s->earlier = NULL;
        listed(j);
        return;
    }
    if (s->earlier)
        s->choice = *s->earlier;
    open_newer(j);
}

static void check_targets(struct job *j)
{
    search_rows(j, targets_searched);
}

void restore_source_check_keyspaces(const struct restore_source *s, struct job *j,
                                    const struct schema *was)
{
    const struct manifest_head *head = &s->manifest.head;
    const struct keyspace *ks;
    if (j->asked.count)
        return;
    if (head->left_out.count)
        job_fall_short(j, "the backup %s lacks the keyspaces that were unavailable: %s", j->io.tag,
                       names_text(&head->left_out, j->arena));
    if (s->scope.tag)
        return;
    bool has_any = false;
    catalog_for_each (b, &s->catalog)
        has_any |= b->head.keyspaces.count > 0;
    if (head->keyspaces.count == 0 && has_any)
        job_fail(j, ERR_NOT_FOUND,
                 "the cluster had no keyspace at %s: nodetool listbackups shows other backups "
                 "and times",
                 backup_time_text(j->arena, s->choice.at_ms ? s->choice.at_ms : head->created_ms));
    for (size_t i = 0; (ks = schema_next_keyspace(was, &i));) {
        if (names_have(&head->keyspaces, ks->name))
            continue;
        const char *name = arena_cstr(j->arena, ks->name);
        struct restore_scope one = restorable_narrow(&s->scope, name, j->arena);
        const struct catalog_entry *other = restorable_newest_backup(&one);
        if (other && names_have(&other->head.keyspaces, ks->name))
            job_fall_short(j,
                           "the keyspace %s is not in the newest backup, but in %s: name the "
                           "keyspace to restore it",
                           name, other->tag);
    }
}

void restore_source_check_older(const struct restore_source *s, struct job *j)
{
    const struct catalog_entry *chosen = NULL, *fuller = NULL;
    catalog_for_each (b, &s->catalog)
        if (b->state == BACKUP_COMPLETE && strcmp(b->tag, s->choice.tag) == 0)
            chosen = b;
    for (const struct catalog_entry *b = s->catalog.entries; chosen && b < chosen; b++)
        if (b->state == BACKUP_COMPLETE && restorable_is_of(b, &s->scope.cluster) &&
            names_have_all(&chosen->head.keyspaces, &b->head.keyspaces) &&
            b->totals.rows > chosen->totals.rows)
            fuller = b;
    if (fuller && s->scope.tag == NULL && s->when != RESTORE_AT)
        job_fall_short(j,
                       "these tables were empty at that time. The older backup %s has more rows: "
                       "use -t or --time",
                       fuller->tag);
}

/* --- A given moment --------------------------------------------------------------------------- */

/* True if again() will be called, because the nodes may still be sending the log of that moment. */
static bool waits_for_log(struct job *j, int64_t at_ms, job_function *again)
{
    const struct restore_source *s = j->prelude;
    const struct survey *v = &s->survey;
    bool is_missing = false;
    for (size_t i = 0; i < v->gaps_count; i++) {
        const struct archive_gap *gap = &v->gaps[i];
        is_missing |= restorable_is_open(v, gap) && gap->span.from_ms < at_ms + SETTLE_MS &&
                      restorable_is_hit(&s->scope, gap);
    }
    if (!is_missing ||
        (j->admin->now.wall.us - 2 * j->admin->options.log_interval_us) / 1000 >= at_ms + RECENT_MS)
        return false;
    j->phase = "waiting until the commit log of that time is archived";
    job_pause(j, WAIT_US, again);
    return true;
}

static job_function survey_moment;

static void moment_surveyed(struct job *j)
{
    struct restore_source *s = j->prelude;
    if (job_end_if_failed(j) || waits_for_log(j, s->choice.at_ms, survey_moment))
        return;
    if (s->base_schema)
        schema_unref(s->base_schema);
    s->base_schema = NULL;
    j->io.err = schema_decode(s->manifest.schema, &s->base_schema, &j->io.fail);
    if (j->io.err == OK)
        j->io.err = restore_replay_make_manifest(&s->manifest, &s->survey.state, &j->io.fail);
    check_targets(j);
}

static void survey_moment(struct job *j)
{
    struct restore_source *s = j->prelude;
    if (job_end_if_failed(j))
        return;
    /* Only its own cluster asks whether the moment is that of a DROP (restore_plan.c). */
    bool is_own = s->scope.cluster.id && strcmp(s->scope.cluster.id, job_cluster_id(j)) == 0;
    s->survey.asked =
        (struct survey_question){.cluster_id = s->scope.cluster.id,
                                 .span = {s->manifest.head.created_ms, s->choice.at_ms + SETTLE_MS},
                                 .at_ms = s->choice.at_ms,
                                 .changes_since_ms = is_own ? s->choice.at_ms - 1 : 0};
    job_survey(j, &s->survey, moment_surveyed);
}

static void open_base(struct job *j)
{
    struct restore_source *s = j->prelude;
    const struct catalog_entry *base = restorable_base_for(&s->scope, s->choice.at_ms);
    const char *tag = s->scope.tag;
    if (base) {
        open_manifest(j, base->tag, survey_moment);
        return;
    }
    job_fail(j, ERR_NOT_FOUND,
             "%s has no base%s%s of a continuous backup that has all these keyspaces and ended "
             "before %s: nodetool listbackups shows the times that can be restored",
             j->io.place.location, tag ? " " : "", tag ? tag : "",
             backup_time_text(j->arena, s->choice.at_ms - BASE_MARGIN_MS));
    job_end(j, NULL);
}

/* --- One backup ------------------------------------------------------------------------------- */

static void tell_later_writes(struct job *j)
{
    struct restore_source *s = j->prelude;
    struct restore_scope any = s->scope;
    any.tag = NULL;
    const struct catalog_entry *newest = restorable_newest_backup(&any);
    int64_t began_ms = s->manifest.head.created_ms, end_ms = s->survey.end_ms;
    if (newest && newest->head.created_ms > end_ms)
        end_ms = newest->head.created_ms;
    if (j->io.err != OK)
        job_warn(j, "it is not known which later writes are left out: %.*s",
                 BYTES_FMT(j->io.fail.message));
    else if (end_ms > began_ms)
        job_warn(j,
                 "the later writes from %s to %s are in the location, but are left out, because -t "
                 "names one backup",
                 backup_time_text(j->arena, began_ms), backup_time_text(j->arena, end_ms));
    restore_advice_make(s, j);
    j->io.err = OK;
    finish(j);
}

/* --- The newest moment ------------------------------------------------------------------------ */

/* Surveys the archive from the base before the open backup to its end. That base serves if the
 * archive ends while the open backup was running. */
static void survey_to_end(struct job *j, int64_t changes_since_ms, job_function *then)
{
    struct restore_source *s = j->prelude;
    int64_t began_ms = s->manifest.head.created_ms;
    const struct catalog_entry *base = restorable_base_for(&s->scope, began_ms + BASE_MARGIN_MS);
    s->survey.asked = (struct survey_question){
        .cluster_id = s->scope.cluster.id,
        .span = {base ? base->head.created_ms : began_ms, CODEC_TIME_MS_MAX},
        .changes_since_ms = changes_since_ms};
    job_survey(j, &s->survey, then);
}

static job_function survey_newest;

static void newest_surveyed(struct job *j)
{
    struct restore_source *s = j->prelude;
    if (j->io.err != OK)
        job_fail(j, j->io.err,
                 "%.*s, so the newest moment is not known: -t %s restores only that backup",
                 BYTES_FMT(j->io.fail.message), j->io.tag);
    int64_t limit_ms = restore_moment_limit(s, j);
    restore_advice_make(s, j);
    restore_advice_add_to_failure(s, j);
    if (job_end_if_failed(j) ||
        (limit_ms != INT64_MAX && waits_for_log(j, limit_ms, survey_newest)))
        return;
    restore_moment_choose(s, j, limit_ms);
    if (j->err == OK && s->choice.at_ms)
        open_base(j);
    else
        finish(j);
}

/* A DROP that has just returned is not in the archive yet. */
static void survey_newest(struct job *j)
{
    struct restore_source *s = j->prelude;
    const char *cluster_id = s->scope.cluster.id;
    if (job_end_if_failed(j))
        return;
    if (strcmp(cluster_id, job_cluster_id(j)) == 0 && continuous_is_sending_state(j->admin))
        job_pause(j, WAIT_US / 10, survey_newest);
    else
        survey_to_end(j, catalog_oldest_base(&s->catalog, cluster_id)->head.created_ms,
                      newest_surveyed);
}

/* --- The newest backup ------------------------------------------------------------------------ */

static bool has_archive(const struct restore_source *s)
{
    return catalog_oldest_base(&s->catalog, s->scope.cluster.id) != NULL;
}

static void take_backup_alone(struct job *j)
{
    const struct restore_source *s = j->prelude;
    if (has_archive(s))
        survey_to_end(j, s->manifest.head.created_ms, tell_later_writes);
    else
        tell_later_writes(j);
}

static void backup_opened(struct job *j)
{
    struct restore_source *s = j->prelude;
    const char *asked = admin_text(j->request, "cluster");
    const struct backup_cluster *own = &s->manifest.head.cluster;
    if (job_end_if_failed(j))
        return;
    if (s->scope.cluster.name == NULL) /* the tag decides */
        s->scope.cluster = backup_cluster_copy(own, j->arena);
    if (asked && !restorable_names_cluster(asked, &s->scope.cluster)) {
        job_fail(j, ERR_INVALID, "the backup %s is not of the cluster %s", j->io.tag, asked);
        job_end(j, NULL);
    } else if (s->when == RESTORE_AT) {
        open_base(j);
    } else if (s->when == RESTORE_DEFAULT && (s->scope.tag || !has_archive(s))) {
        take_backup_alone(j);
    } else {
        search_rows(j, has_archive(s) ? survey_newest : finish);
    }
}

/* --- The cluster ------------------------------------------------------------------------------ */

static void describe_cluster(struct job *j, const struct backup_cluster *c, struct names *out)
{
    const struct restore_source *s = j->prelude;
    const struct catalog_entry *newest =
        restorable_newest_backup(&(struct restore_scope){.catalog = &s->catalog, .cluster = *c});
    bool is_own = c->id && strcmp(c->id, job_cluster_id(j)) == 0;
    names_add(out,
              arena_printf(j->arena, "%s (%s\"%s\", last backup: %s)", c->id ? c->id : c->name,
                           is_own ? "this cluster, " : "", c->name,
                           newest ? backup_time_text(j->arena, newest->head.created_ms) : "none"));
}

/* Not even this node's own cluster is preferred: it may be the empty successor of the lost one. */
static void choose_cluster(struct job *j)
{
    struct restore_source *s = j->prelude;
    const char *asked = admin_text(j->request, "cluster");
    struct names described = names_in(j->arena);
    struct backup_cluster *all;
    size_t count = restorable_clusters(&s->catalog, j->arena, &all), matches = 0;
    for (size_t i = 0; i < count; i++) {
        describe_cluster(j, &all[i], &described);
        if (asked == NULL || restorable_names_cluster(asked, &all[i])) {
            s->scope.cluster = all[i];
            matches++;
        }
    }
    if (count && matches != 1)
        job_fail(j, ERR_INVALID, "%s has %s. Give one of these with --cluster: %s",
                 j->io.place.location,
                 matches ? "backups of several clusters" : "no backup of that cluster",
                 names_text(&described, j->arena));
}

/* An older backup is never restored in the place of an unreadable one without being asked for. For
 * a given moment that does no harm, because the log makes up for an older base. */
static const char *choose_newest(struct job *j)
{
    struct restore_source *s = j->prelude;
    choose_cluster(j);
    catalog_for_each (b, &s->catalog)
        if (b->problem && (s->when == RESTORE_DEFAULT || !has_archive(s)))
            job_fail(j, b->err,
                     "%s, so it is not known which backup is the newest: name one with -t%s",
                     b->problem, has_archive(s) ? ", or give --time latest" : "");
    const struct catalog_entry *newest = j->err == OK ? restorable_newest_backup(&s->scope) : NULL;
    if (newest == NULL)
        job_fail(j, ERR_NOT_FOUND, "there is no backup in %s", j->io.place.location);
    return newest ? newest->tag : NULL;
}

/* True if the job goes on with the choice of an interrupted attempt. If its backup is gone, the
 * half-restored tables must not pass for tables that the user wants to merge into. */
static bool continues(struct job *j)
{
    struct restore_source *s = j->prelude;
    catalog_for_each (b, &s->catalog) {
        if (b->state != BACKUP_COMPLETE || strcmp(b->tag, s->earlier->tag) != 0 ||
            (s->earlier->at_ms && !b->head.is_base))
            continue;
        s->choice = *s->earlier;
        s->scope.cluster = b->head.cluster;
        open_manifest(j, b->tag, s->choice.at_ms ? survey_moment : check_targets);
        return true;
    }
    s->earlier = NULL;
    s->when = s->when == RESTORE_DEFAULT ? RESTORE_LATEST : s->when;
    return false;
}

/* A backup that is named can be restored whatever is wrong with the others. */
static void listed(struct job *j)
{
    struct restore_source *s = j->prelude;
    if (j->io.err != OK && s->scope.tag && s->when == RESTORE_DEFAULT) {
        job_warn(j, "the other backups cannot be listed: %.*s", BYTES_FMT(j->io.fail.message));
        j->io.err = OK;
    }
    if (job_end_if_failed(j) || (s->earlier && continues(j)))
        return;
    s->choice = (struct restore_choice){.at_ms = s->asked_ms};
    const char *tag = s->scope.tag ? s->scope.tag : choose_newest(j);
    if (job_end_if_failed(j))
        return;
    if (s->when == RESTORE_AT && s->scope.tag == NULL)
        open_base(j);
    else
        open_manifest(j, tag, backup_opened);
}

void restore_source_open(struct restore_source *s, struct job *j, job_function *then)
{
    s->then = then;
    s->scope = (struct restore_scope){
        .catalog = &s->catalog, .tag = j->io.tag, .keyspaces = names_in(j->arena)};
    names_for_each (name, &j->asked)
        names_add(&s->scope.keyspaces, bytes_of(name, strcspn(name, ".")));
    j->prelude = s;
    j->io.catalog = &s->catalog;
    job_do(j, IO_CATALOG, "starting", listed);
}
