/* See rolled_back.h. Each step may be done twice: the note goes last. */
#include "server/run/rolled_back.h"

#include "server/node/boot.h"
#include "server/os/checked_text.h"
#include "server/os/log.h"
#include "server/os/whole_file.h"
#include "server/parts/counters.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { PATH_BYTES_MAX = 4096, TEXT_BYTES_MAX = 64 };

static bool path_of(char out[PATH_BYTES_MAX], const char *directory, const char *name)
{
    int n = snprintf(out, PATH_BYTES_MAX, "%s/%s", directory, name);
    return n > 0 && n < PATH_BYTES_MAX;
}

static struct bytes text_of(uint64_t mark, struct arena *a)
{
    return arena_printf(a, "%llu\n", (unsigned long long)mark);
}

bool rolled_back_note(const char *directory, uint64_t mark)
{
    char path[PATH_BYTES_MAX];
    struct arena a;
    arena_init(&a, 0);
    bool ok =
        path_of(path, directory, "rolled-back") &&
        whole_file_write(&(struct whole_file){.path = path, .mode = 0640},
                         checked_text_of(text_of(mark, &a), &a), &(struct fail){.arena = &a}) == OK;
    arena_free(&a);
    return ok;
}

/* 0: no note. One that is damaged counts as the least. */
static uint64_t read_note(const char *directory, struct arena *a)
{
    char path[PATH_BYTES_MAX];
    struct buf text = buf_in(a);
    if (!path_of(path, directory, "rolled-back") ||
        whole_file_read(path, TEXT_BYTES_MAX, &text) == ERR_NOT_FOUND)
        return 0;
    uint64_t mark = strtoull((const char *)text.p, NULL, 10);
    return mark && checked_text_compare(buf_bytes(&text), text_of(mark, a), a) != TEXT_DAMAGED
               ? mark
               : 1;
}

static err_t refuse(struct fail *fail)
{
    return fail_set(
        fail, ERR_CONFIG,
        "the data directory was restored from an older copy: other nodes have seen a newer state "
        "of this node. It is missing acknowledged writes, and may hold data that has since been "
        "deleted. Set rolled_back_start: rebuild to drop its rows and rebuild them from the other "
        "replicas, or rolled_back_start: allow to start with the data as it is");
}

err_t rolled_back_check(const char *directory, enum rolled_back_start what, struct store *state,
                        struct now now, bool *noted, struct fail *fail)
{
    uint64_t mark = read_note(directory, fail->arena), now_s = (uint64_t)wall_s(now.wall);
    uint8_t value[8];
    *noted = mark != 0;
    if (mark == 0)
        return OK;
    if (what == ROLLED_BACK_REFUSE)
        return refuse(fail);
    store_be64(value, now_s > mark ? now_s : mark);
    err_t err = store_state_put(state, bytes_str("metadata/mark"), bytes_of(value, 8));
    return err == OK ? OK : fail_set(fail, err, "the state of the node cannot be written");
}

static err_t rebuild(struct store *const *stores, uint32_t count, struct now now, struct fail *fail)
{
    for (uint32_t i = 0; i < count; i++) {
        err_t err = store_discard(stores[i], wall_s(now.wall));
        if (err != OK)
            return fail_set(fail, err, "shard %u: its rows cannot be dropped: %s", i,
                            err_name(err));
        /* So that the log's records, which bring dropped rows back, are never replayed again. */
        TRY(boot_flush(stores[i], now, fail));
    }
    log_error("start",
              "this node was rolled back: its rows were dropped and are being rebuilt from the "
              "other replicas; until then it accepts writes but fails reads (rolled_back_start)");
    return OK;
}

err_t rolled_back_settle(const char *directory, enum rolled_back_start what,
                         struct store *const *stores, uint32_t count, struct now now,
                         struct fail *fail)
{
    char path[PATH_BYTES_MAX];
    for (uint32_t i = 0; i < count; i++) {
        err_t err = counters_forget(stores[i]);
        if (err != OK)
            return fail_set(fail, err, "shard %u: its counter ids cannot be reset: %s", i,
                            err_name(err));
    }
    if (what == ROLLED_BACK_REBUILD)
        TRY(rebuild(stores, count, now, fail));
    else
        log_error("start",
                  "this node was rolled back and continues with its old data: acknowledged writes "
                  "may be missing, and deleted rows may reappear (rolled_back_start)");
    if (!path_of(path, directory, "rolled-back") || (unlink(path) != 0 && errno != ENOENT))
        return fail_set(fail, ERR_IO, "%s/rolled-back cannot be removed", directory);
    return OK;
}
