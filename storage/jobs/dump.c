/* See dump.h. */
#include "storage/jobs/dump.h"

#include "cql/base/hash.h"
#include "storage/level/kv_immutable.h"
#include "storage/store_priv.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

enum {
    AT_SHARD = 4,
    AT_LENGTH = 8,
    HEAD_BYTES = 12,
    SECTION_BYTES_MAX = 2 * DUMP_TABLE_BYTES_MAX,
    /* The entries of a section go into this slot of a scratch environment of this size. */
    SCRATCH_SLOT = 1,
    SCRATCH_BYTES = 8 * SECTION_BYTES_MAX,
};

static const char *path_of(const char *directory, struct fail *fail)
{
    return (const char *)arena_printf(fail->arena, "%s/" DUMP_FILE, directory).p;
}

static err_t fail_file(struct fail *fail, const char *what, const char *path)
{
    return fail_set(fail, errno == ENOSPC || errno == EDQUOT ? ERR_DISK_FULL : ERR_IO,
                    "cannot %s %s: %s", what, path, strerror(errno));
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
        buf_lstr(out, key);
        buf_lstr(out, kv_cursor_checked(cursor, key, value));
        err = out->n > SECTION_BYTES_MAX ? ERR_CORRUPT : kv_next(cursor, &key, &value);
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
    buf_extend(out, HEAD_BYTES);
    buf_be64(out, s->hash_seed);
    buf_lstr(out, key);
    buf_lstr(out, value);
    TRY(put_entries(reader, record.kv_slot, out));
    store_be32(out->p + AT_SHARD, s->options.shard);
    store_be32(out->p + AT_LENGTH, (uint32_t)(out->n - HEAD_BYTES));
    store_be32(out->p, crc32c(0, out->p + AT_SHARD, out->n - AT_SHARD));
    return OK;
}

static err_t append(const char *path, struct bytes section, struct fail *fail)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (fd < 0)
        return fail_file(fail, "open", path);
    err_t err = OK;
    while (err == OK && section.n) {
        ssize_t n = write(fd, section.p, section.n);
        if (n >= 0)
            section = bytes_skip(section, (size_t)n);
        else if (errno != EINTR)
            err = fail_file(fail, "write", path);
    }
    return close(fd) != 0 && err == OK ? fail_file(fail, "write", path) : err;
}

err_t dump_append(const struct store *s, struct kv_txn *reader, struct dump_item *item,
                  struct fail *fail)
{
    struct buf section = {0};
    err_t err = make_section(s, reader, item, &section);
    if (err == OK && section.n)
        err = append(path_of(item->directory, fail), buf_bytes(&section), fail);
    item->bytes = section.n;
    buf_free(&section);
    return err;
}

/* --- Reading ---------------------------------------------------------------------------------- */

static err_t read_at(int fd, uint8_t *to, size_t bytes, off_t offset)
{
    ssize_t n = pread(fd, to, bytes, offset);
    return n == (ssize_t)bytes ? OK : n < 0 ? ERR_IO : ERR_CORRUPT;
}

/* The sections are in the order of their shards, so at most shard + 1 heads are read. */
static err_t read_section(int fd, uint32_t shard, struct buf *out)
{
    off_t offset = 0;
    buf_extend(out, HEAD_BYTES);
    for (uint32_t i = 0; i <= shard; i++) {
        TRY(read_at(fd, out->p, HEAD_BYTES, offset));
        uint32_t length = load_be32(out->p + AT_LENGTH);
        offset += HEAD_BYTES;
        if (length > SECTION_BYTES_MAX)
            break;
        if (load_be32(out->p + AT_SHARD) != shard) {
            offset += length;
            continue;
        }
        TRY(read_at(fd, buf_extend(out, length), length, offset));
        return load_be32(out->p) == crc32c(0, out->p + AT_SHARD, out->n - AT_SHARD) ? OK
                                                                                    : ERR_CORRUPT;
    }
    return ERR_CORRUPT;
}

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
    if (err == OK)
        return kv_write_commit(txn);
    kv_write_abort(txn);
    return err;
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
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return fail_file(fail, "open", path);
    err_t err = read_section(fd, shard, &section);
    if (err == ERR_IO)
        fail_file(fail, "read", path);
    close(fd);
    if (err == OK) {
        err = open_section(directory, shard, t, bytes_skip(buf_bytes(&section), HEAD_BYTES), out);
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
