/* See file_check.h. */
#include "storage/jobs/file_check.h"

#include "storage/jobs/scrub.h"

static err_t begin(struct file_check *c, struct bytes *key, struct bytes *value)
{
    TRY(kv_reader_new(c->env, &c->reader));
    TRY(kv_reader_renew(c->reader));
    err_t err = kv_cursor_new(c->reader, c->slot, &c->cursor);
    TRY(err == ERR_NOT_FOUND ? ERR_CORRUPT : err);
    kv_cursor_set_scans(c->cursor, true);
    return kv_seek(c->cursor, bytes_of("", 1), key, value);
}

err_t file_check_step(struct file_check *c, size_t bytes_max, bool *done)
{
    struct bytes key, value;
    uint64_t end_bytes = c->bytes + bytes_max;
    err_t err = c->cursor ? kv_next(c->cursor, &key, &value) : begin(c, &key, &value);
    for (; err == OK; err = kv_next(c->cursor, &key, &value)) {
        if (!scrub_rows_are_sound(key, kv_cursor_checked(c->cursor, key, value)))
            return ERR_CORRUPT;
        if ((c->bytes += key.n + value.n) >= end_bytes)
            break;
    }
    *done = err == ERR_NOT_FOUND;
    return *done ? OK : err;
}

void file_check_end(struct file_check *c)
{
    kv_cursor_free(c->cursor);
    kv_reader_free(c->reader);
    kv_close(c->env);
    *c = (struct file_check){0};
}
