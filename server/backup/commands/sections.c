/* See sections.h. */
#include "server/backup/commands/sections.h"

#include <xxhash.h>

enum { SECTION_BYTES_MIN = 4 << 20 };

static uint64_t hash_of_drop(uint32_t column_id, int64_t dropped_us)
{
    uint8_t bytes[12];
    store_be32(bytes, column_id);
    store_be64(bytes + 4, (uint64_t)dropped_us);
    return XXH3_64bits(bytes, sizeof bytes);
}

/* A drop hides cells that the replicas still have in their sums. */
static uint64_t drops_of(const struct table *t)
{
    uint64_t hash = 0;
    for (size_t i = 0; i < t->dropped_count; i++)
        hash += hash_of_drop(t->dropped[i].id, t->dropped[i].dropped_us);
    for (size_t i = 0; i < t->columns_count; i++)
        if (t->columns[i].dropped_us != INT64_MIN)
            hash += hash_of_drop(t->columns[i].id, t->columns[i].dropped_us);
    return hash;
}

bool section_claim(const struct backup_section *s, const struct table *t, struct token_set *left)
{
    struct token_set tokens = {0};
    for (size_t i = 0; i < s->ranges_count; i++)
        token_set_add(&tokens, s->ranges[i].after, s->ranges[i].to);
    struct token_set outside = token_set_combine(TOKENS_OF_FIRST_ALONE, &tokens, left);
    bool fits = outside.count == 0 && s->drops == drops_of(t);
    if (fits)
        token_set_change(TOKENS_OF_FIRST_ALONE, left, &tokens);
    token_set_free(&outside);
    token_set_free(&tokens);
    return fits;
}

void section_add(struct manifest_table *table, const struct backup_section *s, struct arena *a)
{
    if (table->sections_count >= table->sections_cap) {
        table->sections_cap = 2 * table->sections_count + 1;
        struct backup_section *all = arena_array(a, struct backup_section, table->sections_cap);
        for (size_t i = 0; i < table->sections_count; i++)
            all[i] = table->sections[i];
        table->sections = all;
    }
    table->sections[table->sections_count++] = *s;
}

/* --- Checking --------------------------------------------------------------------------------- */

void section_begin_check(struct job_task *t, const struct backup_section *earlier)
{
    t->share->earlier = earlier;
    t->work.backup.has_sum = true;
    t->work.backup.sum = earlier->sum;
    t->work.backup.list = earlier->list;
}

enum section_check section_take_check(struct job_task *t, const struct step_reply *reply)
{
    struct step_backup *w = &t->work.backup;
    if (reply->is_unchanged) {
        w->checked += reply->checked;
        return w->checked == t->share->earlier->pieces_count ? SECTION_REUSED : SECTION_UNDECIDED;
    }
    if (reply->error)
        return SECTION_UNDECIDED;
    t->share->earlier = NULL;
    w->has_sum = false;
    w->list = NULL;
    return SECTION_CHANGED;
}

/* --- Reading ---------------------------------------------------------------------------------- */

void section_begin_read(struct job_task *t, const struct table *table, int64_t now_s)
{
    t->work.backup.has_sum = true;
    t->work.backup.sum = backup_sum_begin(table, now_s);
    t->share->section.drops = drops_of(table);
}

void section_take_read(struct job_task *t, const struct step_reply *reply)
{
    t->work.backup.has_sum &= reply->has_sum;
    if (!t->work.backup.has_sum)
        return;
    t->work.backup.sum = reply->sum;
    names_add_all(&t->share->pieces, &reply->pieces);
    t->share->section.rows += reply->rows;
    t->share->section.bytes += reply->bytes;
}

struct backup_section section_of_task(const struct job_task *t, struct arena *a)
{
    const struct share *share = t->share;
    struct backup_section s = share->section;
    s.ranges_count = (size_t)(share->left.ranges - share->ranges);
    s.ranges = memcpy(arena_array(a, struct backup_range, s.ranges_count), share->ranges,
                      s.ranges_count * sizeof *s.ranges);
    s.sum = t->work.backup.sum;
    s.pieces_count = share->pieces.count;
    return s;
}

bool section_is_useful(const struct backup_section *s)
{
    return s->bytes >= SECTION_BYTES_MIN && s->sum.from_s < s->sum.until_s;
}
