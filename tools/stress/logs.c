/* See logs.h. */
#include "tools/stress/logs.h"

#include "cql/base/map.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

enum { DAMAGED_TOLD_MAX = 10 };

struct log_file {
    struct log_file *next;
    const char *path;
    int64_t bytes_left;
    uint64_t lines;
};

struct log_reader {
    struct log_file *file; /* NULL: all have been read */
    FILE *stream;
    struct buf buffer;
    struct bytes line; /* the next one; null: it has not been read yet */
    int64_t time_us;   /* of that line */
};

static err_t unreadable(struct logs *l, const char *path)
{
    return fail_set(l->fail, ERR_IO, "cannot read %s: %s", path, strerror(errno));
}

/* Puts a file before the reader's others. To replay one twice would repeat its counter updates. */
static err_t add_file(struct logs *l, struct log_reader *r, const char *path, struct map *seen)
{
    struct arena *a = l->fail->arena;
    struct stat s;
    if (stat(path, &s) != 0)
        return unreadable(l, path);
    uint64_t id[] = {s.st_dev, s.st_ino};
    struct log_file *f = arena_new(a, struct log_file);
    *f = (struct log_file){r->file, path, .bytes_left = S_ISREG(s.st_mode) ? s.st_size : INT64_MAX};
    if (map_put(seen, arena_dup(a, bytes_of(id, sizeof id)), f))
        return fail_set(l->fail, ERR_CONFIG, "%s is given twice", path);
    l->bytes += (uint64_t)s.st_size;
    r->file = f;
    return OK;
}

static int is_log_file(const struct dirent *e)
{
    return fnmatch(QUERY_LOG_FILES, e->d_name, 0) == 0;
}

static err_t add_path(struct logs *l, struct log_reader *r, const char *path, struct map *seen)
{
    struct dirent **names;
    int count = scandir(path, &names, is_log_file, alphasort);
    if (count < 0)
        return errno == ENOTDIR ? add_file(l, r, path, seen) : unreadable(l, path);
    err_t err =
        count ? OK
              : fail_set(l->fail, ERR_CONFIG, "%s has no files of a Helenus full query log", path);
    while (count-- > 0) {
        struct bytes file = arena_printf(l->fail->arena, "%s/%s", path, names[count]->d_name);
        if (err == OK)
            err = add_file(l, r, (const char *)file.p, seen);
        free(names[count]);
    }
    free(names);
    return err;
}

/* Reads a line into the buffer, without its LF or CR LF. Returns how many bytes it has consumed. */
static int64_t fill_buffer(struct log_reader *r, size_t bytes_max)
{
    struct buf *b = &r->buffer;
    int64_t n = 0;
    int c;
    for (b->n = 0; (c = getc_unlocked(r->stream)) != EOF && c != '\n'; n++)
        if (b->n < bytes_max)
            buf_u8(b, (uint8_t)c);
    if (b->n && b->p[b->n - 1] == '\r')
        b->n--;
    return n + (c == '\n');
}

static err_t read_line(struct logs *l, struct log_reader *r)
{
    while (r->file && bytes_is_null(r->line)) {
        struct log_file *f = r->file;
        if (r->stream == NULL && (r->stream = fopen(f->path, "re")) == NULL)
            return unreadable(l, f->path);
        int64_t n = f->bytes_left > 0 ? fill_buffer(r, l->line_bytes_max) : 0;
        if (ferror(r->stream))
            return unreadable(l, f->path);
        if (n == 0) {
            fclose(r->stream);
            r->stream = NULL;
            r->file = f->next;
            continue;
        }
        f->lines++;
        f->bytes_left -= n;
        l->bytes_read += (uint64_t)n;
        buf_u8(&r->buffer, 0);
        const char *text = (const char *)r->buffer.p;
        size_t length = r->buffer.n - 1;
        if (strspn(text, " \t") == length)
            continue;
        r->line = bytes_of(text, length);
        r->time_us = query_record_is_intact(r->line) ? strtoll(text, NULL, 10) : 0;
    }
    return OK;
}

err_t logs_open(const char *const *paths, uint32_t count, struct logs *out, struct fail *fail)
{
    struct map seen = {0};
    err_t err = OK;
    *out = (struct logs){arena_array(fail->arena, struct log_reader, count), count,
                         .line_bytes_max = QUERY_RECORD_LINE_BYTES_MAX, .fail = fail};
    for (uint32_t i = 0; i < count && err == OK; i++)
        err = add_path(out, &out->readers[i], paths[i], &seen);
    map_free(&seen);
    return err;
}

err_t logs_next(struct logs *l, struct arena *a, struct query_record *out)
{
    for (;;) {
        struct log_reader *first = NULL;
        for (struct log_reader *r = l->readers; r < l->readers + l->count; r++) {
            TRY(read_line(l, r));
            if (r->file && (first == NULL || r->time_us < first->time_us))
                first = r;
        }
        if (first == NULL)
            return ERR_NOT_FOUND;
        struct bytes line = first->line;
        first->line = BYTES_NULL;
        if (query_record_parse(line, a, out))
            return OK;
        if (l->damaged++ < DAMAGED_TOLD_MAX)
            fprintf(stderr, "helenus-stress: %s:%llu: the line is damaged, and is skipped\n",
                    first->file->path, (unsigned long long)first->file->lines);
    }
}

void logs_close(struct logs *l)
{
    for (uint32_t i = 0; i < l->count; i++) {
        if (l->readers[i].stream)
            fclose(l->readers[i].stream);
        buf_free(&l->readers[i].buffer);
    }
}
