/* See scripts.h. */
#include "tools/pod/scripts.h"

#include "tools/pod/ask.h"

#include <dirent.h>
#include <errno.h>

enum {
    /* Each attempt repeats the statements that work, which must not overwrite rows for ever. */
    ATTEMPTS_MAX = 3,
    /* cqlsh exits with this status if it could not connect, and so has run no statement. */
    CQLSH_NOT_CONNECTED = 1,
};

static bool is_finished(const struct scripts *s, struct bytes name)
{
    for (struct bytes rest = buf_bytes(&s->finished); rest.n;) {
        size_t n = (size_t)((const uint8_t *)memchr(rest.p, '\n', rest.n) - rest.p);
        if (bytes_equal(bytes_of(rest.p, n), name))
            return true;
        rest = bytes_skip(rest, n + 1);
    }
    return false;
}

static void finish(struct scripts *s, struct bytes name)
{
    if (name.n && !is_finished(s, name))
        buf_printf(&s->finished, "%.*s\n", BYTES_FMT(name));
}

void scripts_add_finished(struct scripts *s, const char *names)
{
    while (*names) {
        size_t n = strcspn(names, "\n");
        finish(s, bytes_of(names, n));
        names += n + (names[n] != 0);
    }
}

static err_t first_unfinished(const struct scripts *s, const char **name, struct fail *fail)
{
    DIR *directory = opendir(s->directory);
    *name = NULL;
    if (directory == NULL)
        return fail_set(fail, ERR_IO, "cannot read %s: %s", s->directory, strerror(errno));
    for (const struct dirent *e; (e = readdir(directory)) != NULL;) {
        /* The kubelet's own entries begin with two dots. */
        if (strcmp(e->d_name, ".") == 0 || strncmp(e->d_name, "..", 2) == 0)
            continue;
        if (!is_finished(s, bytes_str(e->d_name)) && (!*name || strcmp(e->d_name, *name) < 0))
            *name = arena_cstr(fail->arena, bytes_str(e->d_name));
    }
    closedir(directory);
    return OK;
}

err_t scripts_next(struct scripts *s, const char **path, struct fail *fail)
{
    const char *name, *text;
    *path = NULL;
    TRY(first_unfinished(s, &name, fail));
    if (name == NULL)
        return OK;
    *path = arena_cstr(fail->arena, arena_printf(fail->arena, "%s/%s", s->directory, name));
    TRY(ask_file(*path, &text, fail));
    if (!bytes_equal_str(buf_bytes(&s->name), name) ||
        !bytes_equal_str(buf_bytes(&s->text), text)) {
        s->name.n = s->text.n = s->failures_count = 0;
        buf_put_str(&s->name, name);
        buf_put_str(&s->text, text);
    }
    if (s->failures_count >= ATTEMPTS_MAX)
        return fail_set(fail, ERR_INVALID,
                        "the script %s has failed %d times. It and the scripts after it wait "
                        "until it is changed or this pod restarts",
                        name, ATTEMPTS_MAX);
    return OK;
}

void scripts_note_exit(struct scripts *s, int status)
{
    if (status == 0)
        finish(s, buf_bytes(&s->name));
    else if (status != CQLSH_NOT_CONNECTED)
        s->failures_count++;
}
