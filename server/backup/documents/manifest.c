/* See manifest.h. */
#include "server/backup/documents/manifest.h"

/* --- Shares ----------------------------------------------------------------------------------- */

static void range_members(struct codec *c, void *value)
{
    struct backup_range *range = value;
    int64_t *ends = (int64_t[]){range->after.value, range->to.value};
    size_t count = 2;
    codec_array(c, NULL, codec_any_int, &ends, &count);
    if (codec_is_decoding(c) && codec_require(c, NULL, count == 2 && ends[0] < ends[1]))
        *range = (struct backup_range){{ends[0]}, {ends[1]}};
}

static void position_members(struct codec *c, void *value)
{
    struct backup_position *at = value;
    codec_hex(c, "pk", &at->pk, MUTATION_PK_MAX);
    codec_hex(c, "ck", &at->ck, MUTATION_CK_MAX);
    codec_bool(c, "partition_done", &at->partition_done);
    codec_bool(c, "rows_begun", &at->rows_begun);
    int64_t token = token_of_key(buf_bytes(&at->pk)).value;
    codec_int(c, "token", &token, token, token);
}

static void ranges_member(struct codec *c, const struct backup_range **ranges, size_t *count)
{
    codec_array(c, "ranges", range_members, ranges, count);
    for (size_t i = 1; i < *count; i++)
        codec_require(c, "ranges", (*ranges)[i].after.value >= (*ranges)[i - 1].to.value);
}

void backup_share_members(struct codec *c, void *value)
{
    struct backup_share *s = value;
    ranges_member(c, &s->ranges, &s->ranges_count);
    if (s->ranges_count == 0 || !codec_has_noted(c, "position", &s->at.begun)) {
        /* A node that finds no such member in a reply keeps the position of its request. */
        codec_null(c, "position");
        return;
    }
    codec_object(c, "position", position_members, &s->at);
    int64_t token = token_of_key(buf_bytes(&s->at.pk)).value;
    codec_require(c, "position",
                  s->at.pk.n && token > s->ranges->after.value && token <= s->ranges->to.value);
}

/* --- Sections --------------------------------------------------------------------------------- */

void backup_sum_members(struct codec *c, void *value)
{
    struct backup_sum *s = value;
    codec_bits(c, "low", &s->atoms.low);
    codec_bits(c, "high", &s->atoms.high);
    codec_int(c, "cutoff_s", &s->cutoff_s, INT64_MIN, INT64_MAX);
    codec_int(c, "from_s", &s->from_s, INT64_MIN, INT64_MAX);
    codec_int(c, "until_s", &s->until_s, INT64_MIN, INT64_MAX);
}

static void section_members(struct codec *c, void *value)
{
    struct backup_section *s = value;
    ranges_member(c, &s->ranges, &s->ranges_count);
    codec_require(c, "ranges", s->ranges_count > 0);
    codec_object(c, "sum", backup_sum_members, &s->sum);
    codec_bits(c, "drops", &s->drops);
    codec_text(c, "list", &s->list, backup_is_piece_name);
    codec_count(c, "files", &s->pieces_count);
    codec_count(c, "rows", &s->rows);
    codec_count(c, "bytes", &s->bytes);
}

/* --- Tables ----------------------------------------------------------------------------------- */

static bool is_table_name(const char *text)
{
    return strchr(text, '.') != NULL;
}

void backup_table_members(struct codec *c, void *value)
{
    struct backup_table *t = value;
    codec_text(c, "table", &t->name, is_table_name);
    codec_uuid(c, "id", &t->id);
}

void piece_list_members(struct codec *c, void *value)
{
    codec_names(c, NULL, value, backup_is_piece_name);
}

static void version_1_table_members(struct codec *c, void *value)
{
    struct manifest_table *t = value;
    backup_table_members(c, &t->table);
    codec_count(c, "rows", &t->rows);
    codec_count(c, "bytes", &t->bytes);
    codec_names(c, "pieces", &t->files.pieces, backup_is_piece_name);
    if (codec_is_decoding(c))
        t->files.count = t->files.pieces.count;
}

static void table_members(struct codec *c, void *value)
{
    struct manifest_table *t = value;
    version_1_table_members(c, t);
    codec_bits(c, "incarnation", &t->incarnation);
    codec_count(c, "files", &t->files.count);
    codec_names(c, "lists", &t->files.lists, backup_is_piece_name);
    if (codec_has(c, "sections", t->sections_count > 0))
        codec_array(c, "sections", section_members, &t->sections, &t->sections_count);
}

static void unfinished_table_members(struct codec *c, void *value)
{
    struct manifest_table *t = value;
    table_members(c, t);
    if (codec_has_noted(c, "left", &t->is_divided))
        codec_array(c, "left", backup_share_members, &t->shares, &t->shares_count);
}

/* --- Manifests and records -------------------------------------------------------------------- */

void codec_consistency(struct codec *c, const char *key, enum consistency *cl)
{
    const char *name = consistency_name(*cl);
    codec_text(c, key, &name, NULL);
    if (codec_is_decoding(c))
        codec_require(c, key, consistency_parse(bytes_str(name), cl));
}

void piece_check_members(struct codec *c, void *value)
{
    struct piece_check *p = value;
    if (codec_has(c, "check_period", p->period > 0)) {
        codec_u32(c, "check_period", &p->period);
        codec_u32(c, "check_turn", &p->turn);
    }
}

static void statement_members(struct codec *c, void *keyspace)
{
    codec_text(c, "keyspace", keyspace, NULL);
}

/* Version 1 is only ever decoded. It names its keyspaces with its CREATE statements. */
static void version_1_members(struct codec *c, struct manifest *m)
{
    const char **keyspaces = NULL;
    size_t count = 0;
    codec_array(c, "schema", statement_members, &keyspaces, &count);
    m->head.keyspaces = names_in(c->arena);
    for (size_t i = 0; i < count; i++)
        if (i == 0 || strcmp(keyspaces[i], keyspaces[i - 1]) != 0)
            names_add(&m->head.keyspaces, bytes_str(keyspaces[i]));
    codec_array(c, "tables", version_1_table_members, &m->tables, &m->tables_count);
}

static void common_members(struct codec *c, struct manifest *m, int64_t version_least)
{
    codec_int(c, "version", &m->version, version_least, MANIFEST_VERSION);
    codec_time(c, "created_ms", &m->head.created_ms);
    codec_text(c, "cluster", &m->head.cluster.name, NULL);
    codec_text(c, "product", &m->product, NULL);
    if (m->version == 1)
        return;
    codec_text(c, "cluster_id", &m->head.cluster.id, backup_is_archive_name);
    codec_consistency(c, "consistency", &m->cl);
    codec_names(c, "keyspaces", &m->head.keyspaces, NULL);
    /* To versions that do not know this member, an incomplete base is an ordinary backup. */
    if (!codec_has(c, "base_without", m->head.left_out.count > 0)) {
        codec_flag(c, "is_base", &m->head.is_base);
        return;
    }
    codec_names(c, "base_without", &m->head.left_out, NULL);
    if (codec_is_decoding(c))
        m->head.is_base = true;
}

void manifest_members(struct codec *c, void *value)
{
    struct manifest *m = value;
    common_members(c, m, 1);
    if (m->version == 1) {
        version_1_members(c, m);
        return;
    }
    codec_time(c, "finished_ms", &m->head.finished_ms);
    codec_array(c, "tables", table_members, &m->tables, &m->tables_count);
    codec_base64(c, "schema", &m->schema);
    codec_base64(c, "roles", &m->roles);
    codec_flag(c, "follows_purges", &m->follows_purges);
}

void record_members(struct codec *c, void *value)
{
    struct manifest *m = value;
    common_members(c, m, 2);
    codec_array(c, "tables", unfinished_table_members, &m->tables, &m->tables_count);
    codec_text(c, "tag", &m->run.tag, backup_is_tag);
    codec_text(c, "run", &m->run.id, backup_is_run_id);
    codec_text(c, "host", &m->run.host, NULL);
    codec_time(c, "recorded_ms", &m->run.recorded_ms);
    codec_flag(c, "stopped", &m->run.is_stopped);
    piece_check_members(c, &m->run.check);
    codec_names(c, "asked", &m->run.asked, NULL);
}

struct backup_cluster backup_cluster_copy(const struct backup_cluster *c, struct arena *a)
{
    return (struct backup_cluster){arena_cstr(a, bytes_str(c->name)),
                                   c->id ? arena_cstr(a, bytes_str(c->id)) : NULL};
}

struct manifest_totals manifest_totals(const struct manifest *m)
{
    struct manifest_totals sum = {.tables = m->tables_count};
    for (size_t i = 0; i < m->tables_count; i++) {
        sum.rows += m->tables[i].rows;
        sum.bytes += m->tables[i].bytes;
        sum.files += m->tables[i].files.count;
    }
    return sum;
}

void manifest_free(struct manifest *m)
{
    arena_free(&m->arena);
    *m = (struct manifest){0};
}

/* --- States ----------------------------------------------------------------------------------- */

bool cluster_state_logs(const struct cluster_state *s, struct bytes keyspace)
{
    for (size_t i = 0; i < s->replicas_count; i++)
        if (bytes_equal_str(keyspace, s->replicas[i].keyspace))
            return true;
    return false;
}

static void hosts_members(struct codec *c, void *hosts)
{
    codec_names(c, NULL, hosts, NULL);
}

static void sets_members(struct codec *c, void *value)
{
    struct keyspace_replicas *r = value;
    codec_array(c, NULL, hosts_members, &r->sets, &r->sets_count);
}

void cluster_replicas_members(struct codec *c, void *value)
{
    struct cluster_state *s = value;
    codec_map(c, NULL, sets_members, &s->replicas, &s->replicas_count);
}

void cluster_state_members(struct codec *c, void *value)
{
    struct cluster_state *s = value;
    codec_int(c, "version", &(int64_t){MANIFEST_VERSION}, 2, MANIFEST_VERSION);
    codec_names(c, "keyspaces", &s->keyspaces, NULL);
    codec_names(c, "tables", &(struct names){0}, NULL); /* always empty */
    codec_object(c, "replicas", cluster_replicas_members, s);
    codec_base64(c, "schema", &s->schema);
    codec_base64(c, "roles", &s->roles);
}
