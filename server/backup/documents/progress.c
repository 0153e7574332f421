/* See progress.h. */
#include "server/backup/documents/progress.h"

void archive_progress_members(struct codec *c, void *value)
{
    struct archive_progress *p = value;
    codec_text(c, "id", &p->setting_id, NULL);
    codec_int(c, "lacks_state", &p->lacks_state, 0, 1);
    if (codec_has(c, "epoch", p->epoch != 0))
        codec_count(c, "epoch", &p->epoch);
    if (!codec_has(c, "from_ms", p->from_ms != 0) && !codec_has(c, "segment", false))
        return;
    codec_time(c, "from_ms", &p->from_ms);
    codec_count(c, "segment", &p->at.segment);
    codec_count(c, "offset", &p->at.offset);
    codec_u32(c, "part", &p->part);
    codec_time(c, "gap_ms", &p->gap_ms);
    if (codec_has(c, "base_ms", true)) {
        codec_time(c, "base_ms", &p->base_ms);
        codec_time(c, "gap_began_ms", &p->gap_began_ms);
    }
    if (codec_has(c, "earliest_ms", p->earliest_ms != 0))
        codec_time(c, "earliest_ms", &p->earliest_ms);
    if (codec_has(c, "log_bytes", p->log_bytes != 0))
        codec_count(c, "log_bytes", &p->log_bytes);
}

void archive_report_members(struct codec *c, void *value)
{
    struct archive_report *p = value;
    codec_text(c, "id", &p->setting_id, NULL);
    codec_time(c, "base_ms", &p->base_ms);
    codec_time(c, "covered_ms", &p->covered_ms);
    if (codec_has(c, "earliest_ms", p->earliest_ms != 0))
        codec_time(c, "earliest_ms", &p->earliest_ms);
    if (codec_has(c, "log_bytes", p->log_bytes != 0))
        codec_count(c, "log_bytes", &p->log_bytes);
    codec_optional_text(c, "problem", &p->problem, NULL);
}

void restore_progress_members(struct codec *c, void *value)
{
    struct restore_progress *p = value;
    codec_text(c, "command", &p->command, NULL);
    codec_text(c, "source", &p->source, NULL);
    if (codec_has(c, "created", p->created != NULL))
        codec_json(c, "created", &p->created);
    if (!codec_has(c, "targets", p->targets != NULL) && !codec_has(c, "done", false))
        return;
    codec_text(c, "targets", &p->targets, NULL);
    codec_time(c, "began_ms", &p->began_ms);
    codec_count(c, "done", &p->done);
    codec_u32(c, "generation", &p->generation);
    codec_consistency(c, "consistency", &p->cl);
    codec_text(c, "tag", &p->choice.tag, backup_is_tag);
    codec_time(c, "at_ms", &p->choice.at_ms);
    codec_names(c, "merged", &p->choice.merged, NULL);
    codec_optional_text(c, "shortfall", &p->choice.shortfall, NULL);
}
