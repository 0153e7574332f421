/* See setting.h. */
#include "server/backup/documents/setting.h"

void backup_setting_members(struct codec *c, void *value)
{
    struct backup_setting *s = value;
    codec_text(c, "id", &s->id, backup_is_run_id);
    codec_text(c, "cluster_id", &s->cluster_id, backup_is_archive_name);
    codec_time(c, "since_ms", &s->since_ms);
    codec_text(c, "directory", &s->location, backup_is_location);
    codec_optional_text(c, "key_file", &s->key_file, NULL);
    codec_text(c, "key_id", &s->key_id, backup_is_key_id);
    codec_consistency(c, "consistency", &s->cl);
    codec_int(c, "keep_s", &s->keep_s, 1, INT32_MAX);
    codec_int(c, "base_interval_s", &s->base_interval_s, 1, INT32_MAX);
    codec_flag(c, "by_volume", &s->by_volume);
}
