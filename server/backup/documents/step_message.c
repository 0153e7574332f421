/* See step_message.h. */
#include "server/backup/documents/step_message.h"

/* --- Requests --------------------------------------------------------------------------------- */

void restore_map_members(struct codec *c, void *value)
{
    struct restore_map *m = value;
    size_t count = m->columns_count, dropped_count = count;
    codec_array(c, "columns", codec_u32_element, &m->columns, &count);
    codec_array(c, "dropped_us", codec_any_int, &m->dropped_us, &dropped_count);
    codec_bool(c, "same_columns", &m->same_columns);
    codec_bool(c, "rows_to_static", &m->rows_to_static);
    if (codec_is_decoding(c) && codec_require(c, "columns", count && count == dropped_count))
        m->columns_count = (uint32_t)count;
}

static void token_limit_members(struct codec *c, void *value)
{
    struct token_limit *limit = value;
    codec_int(c, "token", &limit->token, INT64_MIN, INT64_MAX);
    codec_time(c, "before_ms", &limit->before_ms);
}

static void limits_members(struct codec *c, void *value)
{
    struct replay_limits *limits = value;
    codec_time(c, "before_ms", &limits->before_ms);
    codec_array(c, "tokens", token_limit_members, &limits->tokens, &limits->tokens_count);
    codec_time(c, "seen_ms", &limits->seen_ms);
    codec_time(c, "base_end_ms", &limits->base_end_ms);
}

static void target_members(struct codec *c, void *value)
{
    struct replay_target *t = value;
    struct uuid id;
    codec_require(c, NULL, uuid_parse(bytes_str(t->source_id), id.b));
    backup_table_members(c, &t->table);
    codec_object(c, "map", restore_map_members, &t->map);
    codec_bits(c, "incarnation", &t->incarnation);
    codec_bool(c, "is_transactional", &t->is_transactional);
    if (codec_has(c, "limits", t->limits.base_end_ms != 0))
        codec_object(c, "limits", limits_members, &t->limits);
}

static void kind_member(struct codec *c, enum step_kind *kind)
{
    static const char *const names[STEP_KINDS] = {"backup", "restore", "replay", "verify"};
    const char *name = names[*kind];
    codec_text(c, "kind", &name, NULL);
    for (enum step_kind k = 0; codec_is_decoding(c) && k < STEP_KINDS; k++)
        if (strcmp(name, names[k]) == 0)
            *kind = k;
    codec_require(c, "kind", strcmp(name, names[*kind]) == 0);
}

static void backup_members(struct codec *c, struct step_work *w)
{
    if (codec_is_decoding(c))
        w->backup.share = arena_new(c->arena, struct backup_share);
    backup_table_members(c, &w->table);
    backup_share_members(c, w->backup.share);
    codec_require(c, "ranges", w->backup.share->ranges_count > 0);
    codec_flag(c, "keeps_tombstones", &w->backup.keeps_tombstones);
    piece_check_members(c, &w->backup.check);
    if (!codec_has_noted(c, "sum", &w->backup.has_sum))
        return;
    codec_require(c, "sum", !w->backup.keeps_tombstones);
    codec_object(c, "sum", backup_sum_members, &w->backup.sum);
    codec_optional_text(c, "list", &w->backup.list, backup_is_piece_name);
    if (w->backup.list)
        codec_count(c, "checked", &w->backup.checked);
}

static void restore_members(struct codec *c, struct step_work *w)
{
    backup_table_members(c, &w->table);
    codec_object(c, "map", restore_map_members, &w->map);
    if (codec_has(c, "at_ms", w->at_ms != 0))
        codec_time(c, "at_ms", &w->at_ms);
}

static void replay_members(struct codec *c, struct step_work *w)
{
    codec_text(c, "cluster_id", &w->replay.cluster_id, backup_is_archive_name);
    if (!codec_has(c, "targets", w->replay.targets_count > 0) && !codec_has(c, "at_ms", false))
        return;
    codec_map(c, "targets", target_members, &w->replay.targets, &w->replay.targets_count);
    codec_time(c, "at_ms", &w->at_ms);
}

void step_request_members(struct codec *c, void *value)
{
    struct step_request *q = value;
    struct step_work *w = &q->work;
    kind_member(c, &w->kind);
    codec_text(c, "location", &q->location, backup_is_location);
    codec_optional_text(c, "key_file", &q->key_file, NULL);
    codec_text(c, "key_id", &q->key_id, backup_is_key_id);
    codec_require(c, "key_id", q->key_file == NULL || *q->key_id);
    codec_u32(c, "consistency", &q->cl);
    codec_require(c, "consistency", q->cl < CL_COUNT);
    codec_count(c, "bytes_max", &q->bytes_max);
    if (w->kind == STEP_BACKUP) {
        codec_text(c, "run", &q->run, backup_is_run_id);
        backup_members(c, w);
        return;
    }
    codec_text(c, "tag", &q->tag, backup_is_tag);
    codec_names(c, "pieces", &w->files,
                w->kind == STEP_REPLAY ? backup_is_archive_name : backup_is_piece_name);
    codec_require(c, "pieces", w->files.count > 0);
    if (w->kind == STEP_RESTORE)
        restore_members(c, w);
    else if (w->kind == STEP_REPLAY)
        replay_members(c, w);
}

/* --- Replies ---------------------------------------------------------------------------------- */

static void problem_members(struct codec *c, void *value)
{
    codec_text(c, NULL, &((struct step_problem *)value)->text, NULL);
}

static void progress_members(struct codec *c, struct step_reply *p)
{
    codec_count(c, "bytes", &p->bytes);
    codec_count(c, p->kind == STEP_REPLAY ? "replayed" : "rows", &p->rows);
    if (p->kind != STEP_BACKUP) {
        codec_count(c, "done", &p->done);
        codec_flag(c, "may_uncover", &p->may_uncover);
        codec_map(c, "problems", problem_members, &p->problems, &p->problems_count);
        return;
    }
    backup_share_members(c, &p->left);
    if (codec_has_noted(c, "sum", &p->has_sum))
        codec_object(c, "sum", backup_sum_members, &p->sum);
    codec_names(c, "pieces", &p->pieces, backup_is_piece_name);
    if (p->pieces.count) {
        codec_count(c, "written", &p->written);
        codec_count(c, "written_bytes", &p->written_bytes);
    }
}

void step_reply_members(struct codec *c, void *value)
{
    struct step_reply *p = value;
    codec_count(c, "epoch", &p->epoch);
    if (codec_has(c, "steps", p->steps > 0))
        codec_u32(c, "steps", &p->steps);
    if (codec_has(c, "error", p->error != NULL) || codec_has(c, "may_pass", false)) {
        codec_text(c, "error", &p->error, NULL);
        codec_bool(c, "may_pass", &p->may_pass);
        codec_bool(c, "is_unavailable", &p->is_unavailable);
        codec_flag(c, "is_unseen", &p->is_unseen);
    }
    if (codec_has_noted(c, "checked", &p->is_unchanged)) {
        codec_count(c, "checked", &p->checked);
        codec_count(c, "checked_bytes", &p->checked_bytes);
    }
    if (codec_has_noted(c, p->kind == STEP_BACKUP ? "ranges" : "done", &p->has_progress) ||
        codec_has(c, "bytes", false))
        progress_members(c, p);
}
