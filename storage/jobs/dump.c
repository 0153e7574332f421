/* See dump.h. */
#include "storage/jobs/dump.h"

#include "storage/jobs/scrub.h"
#include "storage/kv/kv_immutable.h"
#include "storage/kv/kv_sections.h"
#include "storage/store_priv.h"

#include <stdio.h>

/* The entries of a section go into this slot of a scratch environment of this size. */
enum { SCRATCH_SLOT = 1, SCRATCH_BYTES = 8 * KV_SECTION_BODY_BYTES_MAX };

static const char *path_of(const char *directory, struct fail *fail)
{
    return (const char *)arena_printf(fail->arena, "%s/" DUMP_FILE, directory).p;
}

/* --- Writing ---------------------------------------------------------------------------------- */

static err_t put_entries(struct kv_txn *reader, uint32_t slot, struct buf *out)
{
    static const uint8_t least[1];
    struct kv_cursor *cursor = NULL;
    struct bytes key, value;
    err_t err = kv_cursor_new(reader, slot, &cursor);
    if (err == OK)
        err = kv_seek(cursor, bytes_of(least, sizeof least), &key, &value);
    while (err == OK) {
        value = kv_cursor_checked(cursor, key, value);
        buf_lstr(out, key);
        buf_lstr(out, value);
        bool is_sound = out->n <= KV_SECTION_BODY_BYTES_MAX && scrub_rows_are_sound(key, value);
        err = is_sound ? kv_next(cursor, &key, &value) : ERR_CORRUPT;
    }
    kv_cursor_free(cursor);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* Leaves `out` empty if the table is not to be dumped. */
static err_t make_section(const struct store *s, struct kv_txn *reader,
                          const struct dump_item *item, struct buf *out)
{
    uint8_t space[LEVEL_TABLE_KEY_BYTES];
    struct bytes key = level_table_key(space, item->slot), value;
    struct level_table record;
    err_t err = kv_get(reader, LEVEL_META_SLOT, key, &value);
    TRY(err == ERR_NOT_FOUND ? ERR_CORRUPT : err);
    TRY(level_table_decode(key, value, &record));
    if (kv_slot_bytes(reader, record.kv_slot) > DUMP_TABLE_BYTES_MAX)
        return OK;
    buf_be64(out, s->hash_seed);
    buf_lstr(out, key);
    buf_lstr(out, value);
    return put_entries(reader, record.kv_slot, out);
}

err_t dump_append(const struct store *s, struct kv_txn *reader, struct dump_item *item,
                  struct fail *fail)
{
    struct buf section = {0};
    err_t err = make_section(s, reader, item, &section);
    if (err == OK && section.n)
        err = kv_section_append(path_of(item->directory, fail), s->options.shard,
                                buf_bytes(&section), fail);
    item->bytes = section.n ? KV_SECTION_HEAD_BYTES + section.n : 0;
    buf_free(&section);
    return err;
}

/* --- Reading ---------------------------------------------------------------------------------- */

static err_t append_entries(struct kv_txn *txn, struct cur entries)
{
    TRY(kv_slot_create(txn, SCRATCH_SLOT));
    for (struct bytes last = bytes_str(""); !cur_at_end(&entries);) {
        struct bytes key = cur_lstr(&entries), value = cur_lstr(&entries);
        if (!cur_ok(&entries) || key.n > KV_KEY_MAX || bytes_compare(last, key) >= 0)
            return ERR_CORRUPT;
        TRY(kv_append(txn, SCRATCH_SLOT, key, value));
        last = key;
    }
    return OK;
}

static err_t fill(struct kv_env *e, struct cur entries)
{
    struct kv_txn *txn;
    TRY(kv_write_begin(e, &txn));
    err_t err = append_entries(txn, entries);
    return kv_write_end(txn, err);
}

/* Rows are read only from an environment, so the entries get one, whose file has no name. */
static err_t open_section(const char *directory, uint32_t shard, const struct table *t,
                          struct bytes body, struct store **out)
{
    struct cur c = cur_of(body);
    uint64_t hash_seed = cur_be64(&c);
    struct bytes key = cur_lstr(&c), value = cur_lstr(&c);
    struct level_table record;
    struct kv_env *e;
    char name[32];
    TRY(cur_ok(&c) ? level_table_decode(key, value, &record) : ERR_CORRUPT);
    if (!uuid_equal(&record.id, &t->id) || record.slot != t->slot)
        return ERR_CORRUPT;
    record.kv_slot = SCRATCH_SLOT;
    snprintf(name, sizeof name, ".restoring-%03u", shard);
    TRY(kv_draft_open(directory, name, SCRATCH_BYTES, SCRATCH_SLOT + 1, &e));
    kv_immutable_remove(directory, name);
    err_t err = fill(e, c);
    if (err == OK)
        err = store_open_table(e, shard, hash_seed, &record, out);
    if (err == OK)
        (*out)->borrows = false;
    else
        kv_close(e);
    return err;
}

err_t dump_open(const char *directory, uint32_t shard, const struct table *t, struct store **out,
                struct fail *fail)
{
    const char *path = path_of(directory, fail);
    struct buf section = {0};
    err_t err = kv_section_read(path, shard, &section, fail);
    if (err == OK) {
        err = open_section(directory, shard, t, buf_bytes(&section), out);
        if (err != OK)
            fail_set(fail, err, "cannot write a temporary file in %s: %s", directory,
                     err_text(err));
    }
    buf_free(&section);
    return err == ERR_CORRUPT
               ? fail_set(fail, err, "%s is damaged: the rows of shard %u cannot be read", path,
                          shard)
               : err;
}
