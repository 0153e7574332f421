/* Copies of an environment. See kv.h.
 *
 * LMDB's own compacting copy writes all at once under one reader; this one goes key by key, in
 * transactions of the caller's size, so that other work has its turn. Keys come in order, so the
 * copy is appended to: its pages are full and nothing is left free.
 *
 * A reader that lasted for the whole copy would keep every page that is changed meanwhile from
 * being used again. So each step has its own, and writers note the keys that they change in what is
 * copied already. A step first makes these equal, then goes on. That is as much work as the writers
 * had, so a copy comes to its end however fast they are. What is noted is only where to look: a
 * transaction that is aborted does no harm. */
#include "storage/kv/kv_priv.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define INSIDE "compact"

/* Of one transaction that makes entries equal: LMDB keeps the memory of the largest. */
enum { CHANGES_MAX = 1024 };
/* A copy is behind from so many changes on. */
enum { BACKLOG_MAX = 64 };
enum { SLOT_BYTES = 4096, SHED_BYTES = 32 << 20 };

struct kv_copy {
    struct kv_env *from, *to;
    struct kv_txn *reader; /* of `from`; reset between steps */
    /* The slots are first … end - 1; `slot` is the one in hand, or the next. */
    uint32_t first, slot, end;
    bool (*is_sound)(struct bytes key, struct bytes value);
    uint8_t key[KV_KEY_MAX]; /* the last one copied of it */
    size_t key_bytes;        /* 0: none yet */
    /* { slot(be32) key(lstr) }, with an empty key for a whole slot: those that writers add to, and
     * those of the step in hand. */
    struct buf notes, taken;
    bool is_noted, done, is_inside, is_outdated;
    char directory[KV_PATH_BYTES + 16];
};

void kv_copy_remove_files(const char *directory, bool keeps_data)
{
    static const char *const names[] = {"data.mdb", KV_SUMS_FILE, KV_SUMS_LOG_FILE, "lock.mdb",
                                        "in-use"};
    enum { DATA_FILES = 3 };
    char path[KV_FILE_PATH_BYTES];
    for (size_t i = keeps_data ? DATA_FILES : 0; i < sizeof names / sizeof *names; i++) {
        kv_path_of(path, directory, names[i]);
        (void)unlink(path);
    }
    if (!keeps_data)
        (void)rmdir(directory);
}

void kv_copy_remove_rests(const char *directory)
{
    char path[KV_PATH_BYTES + sizeof INSIDE];
    snprintf(path, sizeof path, "%s/" INSIDE, directory);
    kv_copy_remove_files(path, false);
}

err_t kv_copy_begin(struct kv_env *e, const char *to, struct kv_copy **out, struct fail *fail)
{
    struct kv_copy *c = xcalloc(1, sizeof *c);
    c->from = e;
    c->end = e->slots_max;
    c->is_inside = to == NULL;
    if (to)
        snprintf(c->directory, sizeof c->directory, "%s", to);
    else
        snprintf(c->directory, sizeof c->directory, "%s/%s", e->directory, INSIDE);
    char data[KV_FILE_PATH_BYTES];
    kv_path_of(data, c->directory, "data.mdb");
    struct stat st;
    if (strlen(c->directory) >= KV_PATH_BYTES || stat(data, &st) == 0) {
        err_t err = fail_set(fail, ERR_ALREADY_EXISTS, "%s already exists", data);
        free(c);
        return err;
    }
    struct kv_options o = {.directory = c->directory,
                           .map_bytes = e->map_bytes,
                           .slots_max = e->slots_max,
                           .open_max = e->open_max};
    err_t err = kv_open(&o, &c->to, fail);
    if (err == OK) {
        err = kv_reader_new(e, &c->reader);
        if (err != OK)
            fail_set(fail, err, "%s: %s", e->directory, kv_error_text(e));
    }
    if (err != OK) {
        kv_close(kv_copy_end(c, false));
        return err;
    }
    *out = c;
    return OK;
}

size_t kv_copy_bytes(const struct kv_copy *c)
{
    return kv_bytes(c->to);
}

void kv_copy_only(struct kv_copy *c, uint32_t slot,
                  bool (*is_sound)(struct bytes key, struct bytes value))
{
    ensure(c->slot == 0 && c->key_bytes == 0 && slot < c->end);
    c->first = c->slot = slot;
    c->end = slot + 1;
    c->is_sound = is_sound;
}

struct kv_env *kv_copy_env(const struct kv_copy *c)
{
    return c->to;
}

void kv_copy_note(struct kv_copy *c, uint32_t slot, struct bytes key)
{
    if (slot < c->first || slot >= c->end)
        return;
    buf_be32(&c->notes, slot);
    buf_lstr(&c->notes, key);
    __atomic_fetch_add(&c->from->copy_backlog, 1, __ATOMIC_RELAXED);
}

void kv_copy_note_patch(struct kv_copy *c, uint32_t slot)
{
    c->is_outdated |= slot >= c->first && slot < c->end;
}

bool kv_copy_is_behind(const struct kv_env *e)
{
    return __atomic_load_n(&e->copy_backlog, __ATOMIC_RELAXED) >= BACKLOG_MAX;
}

/* While it has the write transaction nobody else writes: the notes are those of all that the reader
 * sees, and later ones will be noted anew. */
static err_t take_notes(struct kv_copy *c)
{
    struct kv_txn *alone;
    TRY(kv_write_begin(c->from, &alone));
    struct buf empty = c->taken;
    empty.n = 0;
    c->taken = c->notes;
    c->notes = empty;
    c->from->copy = c;
    c->is_noted = true;
    err_t err = c->is_outdated ? ERR_CORRUPT : kv_reader_renew(c->reader);
    kv_write_abort(alone);
    return err;
}

static void end_notes(struct kv_copy *c)
{
    struct kv_txn *alone;
    if (!c->is_noted)
        return;
    err_t err = kv_write_begin(c->from, &alone); /* if it fails nobody else can write either */
    c->from->copy = NULL;
    __atomic_store_n(&c->from->copy_backlog, 0, __ATOMIC_RELAXED);
    c->is_noted = false;
    if (err == OK)
        kv_write_abort(alone);
}

static bool is_copied(const struct kv_copy *c, uint32_t slot, struct bytes key)
{
    return slot < c->slot ||
           (slot == c->slot && bytes_compare(key, bytes_of(c->key, c->key_bytes)) <= 0);
}

/* Makes the slot, if the original has it, and a cursor on its first entry behind `after`. */
static err_t open_slot(struct kv_copy *c, struct kv_txn *to, uint32_t slot, struct bytes after,
                       struct kv_cursor **cursor, struct bytes *key, struct bytes *value)
{
    static const uint8_t least[1];
    TRY(kv_cursor_new(c->reader, slot, cursor));
    kv_cursor_set_scans(*cursor, true);
    TRY(kv_slot_create(to, slot));
    TRY(kv_seek(*cursor, after.n ? after : bytes_of(least, sizeof least), key, value));
    return bytes_equal(*key, after) ? kv_next(*cursor, key, value) : OK;
}

/* A slot that was emptied, or made, has little in it. */
static err_t copy_slot_again(struct kv_copy *c, struct kv_txn *to, uint32_t slot)
{
    struct kv_cursor *cursor = NULL;
    struct bytes key, value;
    TRY(kv_slot_empty(to, slot));
    err_t err = open_slot(c, to, slot, bytes_str(""), &cursor, &key, &value);
    while (err == OK && is_copied(c, slot, key)) {
        err = kv_append(to, slot, key, kv_cursor_checked(cursor, key, value));
        if (err == OK)
            err = kv_next(cursor, &key, &value);
    }
    kv_cursor_free(cursor);
    return err == ERR_NOT_FOUND ? OK : err;
}

static err_t copy_entry_again(struct kv_copy *c, struct kv_txn *to, uint32_t slot, struct bytes key)
{
    struct bytes value;
    err_t err = kv_get(c->reader, slot, key, &value);
    if (err == OK) {
        TRY(kv_slot_create(to, slot));
        return kv_put(to, slot, key, value);
    }
    if (err == ERR_NOT_FOUND)
        err = kv_del(to, slot, key);
    return err == ERR_NOT_FOUND ? OK : err;
}

static err_t catch_up(struct kv_copy *c, struct kv_txn *to, struct cur *notes)
{
    for (uint64_t count = 0;
         !cur_at_end(notes) && kv_write_pages(to) < CHANGES_MAX && count < 16 * CHANGES_MAX;) {
        uint32_t slot = cur_be32(notes);
        struct bytes key = cur_lstr(notes);
        __atomic_fetch_sub(&c->from->copy_backlog, 1, __ATOMIC_RELAXED);
        if (!is_copied(c, slot, key))
            continue;
        TRY(key.n ? copy_entry_again(c, to, slot, key) : copy_slot_again(c, to, slot));
        count++;
    }
    return OK;
}

/* Goes on with the slot in hand, and leaves it at its end. */
static err_t copy_slot(struct kv_copy *c, struct kv_txn *to, size_t bytes_max, size_t *bytes)
{
    struct kv_cursor *cursor = NULL;
    struct bytes key, value;
    err_t err = open_slot(c, to, c->slot, bytes_of(c->key, c->key_bytes), &cursor, &key, &value);
    while (err == OK && *bytes < bytes_max) {
        value = kv_cursor_checked(cursor, key, value);
        err = c->is_sound && !c->is_sound(key, value) ? ERR_CORRUPT
                                                      : kv_append(to, c->slot, key, value);
        *bytes += key.n + value.n;
        memcpy(c->key, key.p, key.n);
        c->key_bytes = key.n;
        if (err == OK)
            err = kv_next(cursor, &key, &value);
    }
    kv_cursor_free(cursor);
    if (err != ERR_NOT_FOUND)
        return err;
    if (c->key_bytes) /* however little the slot holds, it has a page of its own */
        *bytes += SLOT_BYTES;
    c->slot++;
    c->key_bytes = 0;
    return OK;
}

/* One transaction: of the notes, and when they are at their end, of what follows. */
static err_t copy_some(struct kv_copy *c, struct cur *notes, size_t bytes_max)
{
    struct kv_txn *to;
    size_t bytes = 0;
    TRY(kv_write_begin(c->to, &to));
    err_t err = catch_up(c, to, notes);
    while (err == OK && cur_at_end(notes) && c->slot < c->end && bytes < bytes_max)
        err = copy_slot(c, to, bytes_max, &bytes);
    return kv_write_end(to, err);
}

err_t kv_copy_step(struct kv_copy *c, size_t bytes_max, bool *done)
{
    kv_work_begin(c->from->directory);
    err_t err = take_notes(c);
    struct cur notes = cur_of(buf_bytes(&c->taken));
    for (bool more = err == OK; more; more = err == OK && !cur_at_end(&notes))
        err = copy_some(c, &notes, bytes_max);
    kv_reader_reset(c->reader);
    kv_work_end();
    *done = c->done = err == OK && c->slot == c->end;
    return err;
}

/* Moves a file of the copy into the original's directory. */
static err_t move_in(struct kv_copy *c, const char *name)
{
    char from[KV_FILE_PATH_BYTES], to[KV_FILE_PATH_BYTES];
    kv_path_of(from, c->directory, name);
    kv_path_of(to, c->from->directory, name);
    return rename(from, to) == 0 ? OK : kv_translate(c->from, errno);
}

/* Checksums count only with their log. So the original's log goes first and the copy's comes last,
 * and a crash in between leaves a file whose checksums are unknown. */
err_t kv_copy_swap(struct kv_copy *c, struct kv_env **e)
{
    char log[KV_FILE_PATH_BYTES];
    struct kv_env *old = *e, *copy = c->to;
    ensure(c->done && c->is_inside && old == c->from && c->notes.n == 0);
    kv_path_of(log, old->directory, KV_SUMS_LOG_FILE);
    if (unlink(log) != 0 && errno != ENOENT)
        return kv_translate(old, errno);
    TRY(kv_translate(old, kv_sync_directory(old->directory)));
    TRY(move_in(c, "data.mdb"));
    /* From here on the copy is the file, whatever else fails: its descriptor and map are of the
     * same inode. */
    bool has_sums = move_in(c, KV_SUMS_FILE) == OK;
    err_t err = kv_translate(old, kv_sync_directory(old->directory));
    if (err == OK && has_sums)
        (void)move_in(c, KV_SUMS_LOG_FILE);
    int lock_fd = copy->lock_fd;
    copy->lock_fd = old->lock_fd;
    old->lock_fd = lock_fd;
    memcpy(copy->directory, old->directory, sizeof copy->directory);
    kv_reader_free(c->reader);
    c->reader = NULL;
    c->is_noted = false;
    c->to = old;
    *e = copy;
    return err;
}

struct kv_env *kv_copy_end(struct kv_copy *c, bool stays)
{
    struct kv_env *rest = stays ? NULL : c->to;
    end_notes(c);
    kv_reader_free(c->reader);
    buf_free(&c->notes);
    buf_free(&c->taken);
    if (stays)
        kv_close(c->to);
    kv_copy_remove_files(c->directory, stays);
    free(c);
    return rest;
}

/* A file that somebody has linked elsewhere is his. */
bool kv_shed(struct kv_env *e)
{
    struct stat st;
    int fd;
    return mdb_env_get_fd(e->env, &fd) != 0 || fstat(fd, &st) != 0 || st.st_nlink > 0 ||
           st.st_size <= 2 * SHED_BYTES || ftruncate(fd, st.st_size - SHED_BYTES) != 0;
}
