/* Copies of an environment. See kv.h.
 *
 * LMDB's own compacting copy writes all at once under one reader; this one goes key by key, in
 * transactions of the caller's size, so that other work has its turn. Keys come in order, so the
 * copy is appended to: its pages are full and nothing is left free. */
#include "storage/level/kv_priv.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define INSIDE "compact"

struct kv_copy {
    struct kv_env *from, *to;
    struct kv_txn *reader;   /* of `from` */
    uint32_t slot, end;      /* the one in hand, or the next; the copy is done at `end` */
    uint8_t key[KV_KEY_MAX]; /* the last one copied of it */
    size_t key_bytes;        /* 0: none yet */
    bool done, swapped, keep;
    char directory[KV_PATH_BYTES + 16];
};

static void remove_files(const char *directory)
{
    static const char *const names[] = {"data.mdb", "lock.mdb", "in-use"};
    char path[KV_PATH_BYTES + 64];
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        snprintf(path, sizeof path, "%s/%s", directory, names[i]);
        (void)unlink(path);
    }
    (void)rmdir(directory);
}

void kv_copy_remove_rests(const char *directory)
{
    char path[KV_PATH_BYTES + 16];
    snprintf(path, sizeof path, "%s/%s", directory, INSIDE);
    remove_files(path);
}

static err_t reader_begin(struct kv_env *e, struct kv_txn **out)
{
    TRY(kv_reader_new(e, out));
    return kv_reader_renew(*out);
}

err_t kv_copy_begin(struct kv_env *e, const char *to, struct kv_copy **out, struct fail *fail)
{
    struct kv_copy *c = calloc(1, sizeof *c);
    ensure(c != NULL);
    c->from = e;
    c->end = e->slots_max;
    c->keep = to != NULL;
    if (to)
        snprintf(c->directory, sizeof c->directory, "%s", to);
    else
        snprintf(c->directory, sizeof c->directory, "%s/%s", e->directory, INSIDE);
    char data[KV_PATH_BYTES + 64];
    snprintf(data, sizeof data, "%s/data.mdb", c->directory);
    struct stat st;
    if (strlen(c->directory) >= KV_PATH_BYTES || stat(data, &st) == 0) {
        err_t err = fail_set(fail, ERR_ALREADY_EXISTS, "%s is there already", data);
        free(c);
        return err;
    }
    struct kv_options o = {.directory = c->directory,
                           .map_bytes = e->map_bytes,
                           .slots_max = e->slots_max,
                           .open_max = e->open_max};
    err_t err = kv_open(&o, &c->to, fail);
    if (err == OK) {
        err = reader_begin(e, &c->reader);
        if (err != OK)
            fail_set(fail, err, "%s: %s", e->directory, kv_error_text(e));
    }
    if (err != OK) {
        kv_copy_end(c);
        return err;
    }
    *out = c;
    return OK;
}

size_t kv_copy_bytes(const struct kv_copy *c)
{
    return kv_bytes(c->to);
}

void kv_copy_only(struct kv_copy *c, uint32_t slot)
{
    ensure(c->slot == 0 && c->key_bytes == 0 && slot < c->end);
    c->slot = slot;
    c->end = slot + 1;
}

struct kv_env *kv_copy_env(const struct kv_copy *c)
{
    return c->to;
}

/* Copies keys of the slot in hand from the one after c->key on; *end: all. */
static err_t copy_slot(struct kv_copy *c, struct kv_txn *to, struct kv_txn *from, size_t bytes_max,
                       size_t *bytes, bool *end)
{
    static const uint8_t least[1];
    struct bytes last = bytes_of(c->key, c->key_bytes), key, value;
    struct kv_cursor *cursor;
    *end = true;
    err_t err = kv_cursor_new(from, c->slot, &cursor);
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    err = kv_slot_create(to, c->slot);
    if (err == OK)
        err = kv_seek(cursor, last.n ? last : bytes_of(least, sizeof least), &key, &value);
    if (err == OK && bytes_equal(key, last))
        err = kv_next(cursor, &key, &value);
    while (err == OK) {
        if (*bytes >= bytes_max) {
            *end = false;
            break;
        }
        err = kv_append(to, c->slot, key, value);
        *bytes += key.n + value.n;
        memcpy(c->key, key.p, key.n);
        c->key_bytes = key.n;
        if (err == OK)
            err = kv_next(cursor, &key, &value);
    }
    kv_cursor_free(cursor);
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t kv_copy_step(struct kv_copy *c, size_t bytes_max, bool *done)
{
    struct kv_txn *txn;
    size_t bytes = 0;
    err_t err = kv_write_begin(c->to, &txn);
    if (err != OK)
        return err;
    while (err == OK && c->slot < c->end && bytes < bytes_max) {
        bool end;
        err = copy_slot(c, txn, c->reader, bytes_max, &bytes, &end);
        if (err == OK && end) {
            c->slot++;
            c->key_bytes = 0;
        }
    }
    if (err != OK) {
        kv_write_abort(txn);
        return err;
    }
    TRY(kv_write_commit(txn));
    *done = c->done = c->slot == c->end;
    if (c->done) {
        /* The snapshot holds pages back. */
        kv_reader_free(c->reader);
        c->reader = NULL;
    }
    return OK;
}

err_t kv_copy_slot_again(struct kv_copy *c, uint32_t slot)
{
    struct kv_txn *txn, *from = NULL;
    size_t bytes = 0;
    bool end;
    ensure(c->done);
    err_t err = reader_begin(c->from, &from);
    if (err == OK)
        err = kv_write_begin(c->to, &txn);
    if (err == OK) {
        c->slot = slot;
        c->key_bytes = 0;
        err = kv_slot_empty(txn, slot);
        if (err == OK)
            err = copy_slot(c, txn, from, SIZE_MAX, &bytes, &end);
        if (err == OK)
            err = kv_write_commit(txn);
        else
            kv_write_abort(txn);
    }
    kv_reader_free(from);
    c->slot = c->end;
    return err;
}

static err_t sync_directory(struct kv_env *e, const char *directory)
{
    int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int rc = fd < 0 ? errno : fsync(fd) != 0 ? errno : 0;
    if (fd >= 0)
        close(fd);
    return kv_translate(e, rc);
}

err_t kv_copy_swap(struct kv_copy *c, struct kv_env **e)
{
    char from[KV_PATH_BYTES + 64], to[KV_PATH_BYTES + 64];
    struct kv_env *old = *e, *copy = c->to;
    ensure(c->done && !c->keep && old == c->from);
    snprintf(from, sizeof from, "%s/data.mdb", c->directory);
    snprintf(to, sizeof to, "%s/data.mdb", old->directory);
    if (rename(from, to) != 0)
        return kv_translate(old, errno);
    /* From here on the copy is the file, whatever else fails: its descriptor and map are of the
     * same inode. */
    err_t err = sync_directory(old, old->directory);
    int lock_fd = copy->lock_fd;
    copy->lock_fd = old->lock_fd;
    old->lock_fd = lock_fd;
    memcpy(copy->directory, old->directory, sizeof copy->directory);
    c->swapped = true;
    c->to = NULL;
    *e = copy;
    kv_close(old);
    return err;
}

void kv_copy_end(struct kv_copy *c)
{
    if (!c)
        return;
    kv_reader_free(c->reader);
    kv_close(c->to);
    if (!c->keep || !c->done)
        remove_files(c->directory);
    else {
        /* A finished copy is its data alone. */
        char path[KV_PATH_BYTES + 64];
        snprintf(path, sizeof path, "%s/in-use", c->directory);
        (void)unlink(path);
        snprintf(path, sizeof path, "%s/lock.mdb", c->directory);
        (void)unlink(path);
    }
    free(c);
}
