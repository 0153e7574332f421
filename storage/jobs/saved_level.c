/* See saved_level.h. */
#include "storage/jobs/saved_level.h"

#include "storage/kv/kv_links.h"
#include "storage/kv/kv_sections.h"
#include "storage/level/hash_tree.h"
#include "storage/store_priv.h"

#define FINGERPRINT_FILE "fingerprint"

/* --- Fingerprints ----------------------------------------------------------------------------- */

/* The sum is over all buckets, so it changes with each write and with each purge. */
static bool sum_tree(struct kv_txn *reader, const struct level_table *t, struct tree_sum *out)
{
    struct bucket_sums sums = {.rule = t->tree_buckets};
    struct kv_cursor *cursor = NULL;
    uint32_t leaf;
    bool is_trusted = true;
    *out = (struct tree_sum){0};
    err_t err = kv_cursor_new(reader, LEVEL_TREE_SLOT, &cursor);
    if (err == OK)
        err = hash_tree_seek(cursor, t->slot, 0, &leaf, &sums, &is_trusted);
    for (; err == OK && is_trusted;
         err = hash_tree_seek(cursor, t->slot, HASH_TREE_NEXT, &leaf, &sums, &is_trusted)) {
        tree_sum_add(out, sums.undying);
        for (size_t i = 0; i < sums.count; i++)
            tree_sum_add(out, sums.items[i].sum);
    }
    kv_cursor_free(cursor);
    bucket_sums_free(&sums);
    return err == ERR_NOT_FOUND && (out->low || out->high);
}

static err_t read_record(struct kv_txn *reader, uint32_t slot, struct bytes *value,
                         struct level_table *out)
{
    uint8_t space[LEVEL_TABLE_KEY_BYTES];
    struct bytes key = level_table_key(space, slot);
    TRY(kv_get(reader, LEVEL_META_SLOT, key, value));
    return level_table_decode(key, *value, out);
}

/* Runs are read with the hash seed and the version of the copy, so these count too. The record has
 * the dictionaries, so a copy with traces of purged rows is not linked once these are renewed. */
void saved_level_fingerprint(const struct store *s, struct kv_txn *reader, uint32_t slot,
                             struct buf *out)
{
    struct level_table record;
    struct bytes value;
    struct tree_sum sum;
    if (read_record(reader, slot, &value, &record) != OK || record.tree_leaves != TREE_LEAVES ||
        !sum_tree(reader, &record, &sum))
        return;
    buf_be64(out, sum.high);
    buf_be64(out, sum.low);
    buf_be64(out, s->hash_seed);
    buf_be32(out, __atomic_load_n(&s->file_version_max, __ATOMIC_RELAXED));
    buf_be32(out, slot);
    buf_put_bytes(out, value);
}

static const char *path_of(const char *directory, struct arena *a)
{
    return arena_cstr(a, arena_printf(a, "%s/" FINGERPRINT_FILE, directory));
}

err_t saved_level_note(const char *directory, struct bytes fingerprint)
{
    struct arena a = {0};
    err_t err = fingerprint.n == 0 ? OK
                                   : kv_section_append(path_of(directory, &a), 0, fingerprint,
                                                       &(struct fail){.arena = &a});
    arena_free(&a);
    return err;
}

static bool has_fingerprint(const char *directory, struct bytes fingerprint)
{
    struct arena a = {0};
    struct buf found = buf_in(&a);
    bool has =
        kv_section_read(path_of(directory, &a), 0, &found, &(struct fail){.arena = &a}) == OK &&
        bytes_equal(buf_bytes(&found), fingerprint);
    arena_free(&a);
    return has;
}

/* --- Links ------------------------------------------------------------------------------------ */

static bool open_copy(struct saved_level *l)
{
    struct arena a = {0};
    const struct kv_options o = {
        .directory = l->directory, .map_bytes = l->map_bytes, .slots_max = LEVEL_SLOTS_MAX};
    err_t err = kv_open(&o, &l->check.env, &(struct fail){.arena = &a});
    arena_free(&a);
    return err == OK;
}

/* Somebody may have put another file beside the fingerprint. */
static bool has_record(struct kv_env *e, const struct level_table *t)
{
    struct kv_txn *reader = NULL;
    struct level_table found;
    struct bytes value;
    bool has = kv_reader_new(e, &reader) == OK && kv_reader_renew(reader) == OK &&
               level_meta_get(reader, bytes_str(LEVEL_KEY_FORMAT), &value) == OK &&
               read_record(reader, t->slot, &value, &found) == OK &&
               record_is_of(&found, &t->id, t->incarnation) && found.kv_slot == t->kv_slot &&
               level_table_entries(&found) == level_table_entries(t) &&
               found.blocks.block_bytes == t->blocks.block_bytes;
    kv_reader_free(reader);
    return has;
}

/* The earlier snapshot may be cleared and its tag taken again meanwhile, hence the second look. */
bool saved_level_link(struct saved_level *l, struct bytes fingerprint,
                      const struct level_table *record)
{
    l->check.slot = record->kv_slot;
    if (fingerprint.n == 0 || !has_fingerprint(l->earlier, fingerprint) ||
        !kv_link_copy(l->earlier, l->directory) || !has_fingerprint(l->earlier, fingerprint) ||
        !open_copy(l))
        return false;
    l->file_bytes = kv_bytes(l->check.env);
    return has_record(l->check.env, record);
}

void saved_level_end(struct saved_level *l, bool stays)
{
    file_check_end(&l->check);
    kv_link_copy_end(l->directory, stays);
}
