/* See node_state.h. */
#include "server/run/node_state.h"

#include "server/node/boot.h"
#include "server/parts/counters.h"
#include "server/run/shard_fault.h"

#include <stdio.h>

enum { PATH_BYTES_MAX = 4096, MEMTABLE_BYTES = 1 << 20 };
#define MAP_BYTES ((size_t)1 << 30)

static err_t has_identity(struct store *s, bool *out)
{
    struct arena a;
    struct bytes id;
    arena_init(&a, 0);
    err_t err = store_state_get(s, bytes_str("host_id"), &a, &id);
    arena_free(&a);
    *out = err == OK;
    return err == ERR_NOT_FOUND ? OK : err;
}

static err_t lost(const char *path, const char *where, struct fail *fail)
{
    return fail_set(
        fail, ERR_CORRUPT,
        "%s/%s is damaged or missing: it holds this node's identity (host id, tokens, metadata "
        "log), without which its data cannot be served. Replace the node with a new one",
        path, where);
}

/* Before there is an identity in `state`: one that shard 0 has, or none in a directory that is
 * new. */
static err_t adopt(const char *path, struct store *const *stores, uint32_t count,
                   struct store *state, struct fail *fail)
{
    bool has = false;
    if (store_is_rebuilding(stores[0]))
        return lost(path, "shards/000", fail);
    err_t err = has_identity(stores[0], &has);
    if (err == OK && has)
        err = store_state_copy(stores[0], state);
    if (err != OK)
        return fail_set(fail, err, "%s/shards/000: the node's state cannot be copied: %s", path,
                        err_name(err));
    for (uint32_t i = 0; i < count && !has; i++)
        if (store_flushed_seq(stores[i]) > 0)
            return lost(path, "node", fail);
    return OK;
}

err_t node_state_open(const char *path, struct reserve *reserve, struct store *const *stores,
                      uint32_t count, struct store **out, struct fail *fail)
{
    char directory[PATH_BYTES_MAX];
    bool has;
    int n = snprintf(directory, sizeof directory, "%s/node", path);
    if (n < 0 || (size_t)n >= sizeof directory)
        return fail_set(fail, ERR_CONFIG, "the path %s is too long", path);
    struct store_options o = {.shard = SHARD_OF_STATE,
                              .directory = directory,
                              .map_bytes = MAP_BYTES,
                              .reserve = reserve,
                              .memtable_bytes_max = MEMTABLE_BYTES};
    TRY(shard_fault_open(&o, out, fail));
    err_t err = has_identity(*out, &has);
    if (err != OK)
        err = lost(path, "node", fail);
    else if (!has)
        err = adopt(path, stores, count, *out, fail);
    if (err != OK) {
        store_close(*out);
        *out = NULL;
    }
    return err;
}

/* --- Identity --------------------------------------------------------------------------------- */

static err_t draw_identity(struct store *state, const struct token *given, uint32_t tokens_count,
                           uint64_t (*random)(void), struct fail *fail)
{
    uint8_t id[16], directory[16];
    struct buf tokens = {0};
    for (size_t i = 0; i < 16; i += 8) {
        store_be64(id + i, random());
        store_be64(directory + i, random());
    }
    id[6] = (id[6] & 0x0f) | 0x40;
    id[8] = (id[8] & 0x3f) | 0x80;
    for (uint32_t i = 0; i < tokens_count; i++)
        buf_be64(&tokens, given ? (uint64_t)given[i].value : random());
    const struct store_state values[] = {
        {bytes_str("directory_id"), bytes_of(directory, 16)},
        {bytes_str("tokens"), buf_bytes(&tokens)},
        {bytes_str("host_id"), bytes_of(id, 16)},
        {bytes_str(CONTROL_TRUST_KEY), bytes_str("1")}, /* all nodes have had keys from now on */
    };
    err_t err = store_state_put_all(state, values, sizeof values / sizeof *values);
    if (err != OK)
        err = fail_set(fail, err, "cannot write the node's identity: %s", err_name(err));
    buf_free(&tokens);
    return err;
}

static struct token *sorted_tokens(struct bytes b, struct arena *a)
{
    size_t count = b.n / 8;
    struct token *sorted = arena_array(a, struct token, count);
    for (size_t i = 0; i < count; i++) {
        size_t k = i;
        int64_t token = (int64_t)load_be64(b.p + 8 * i);
        for (; k > 0 && sorted[k - 1].value > token; k--)
            sorted[k] = sorted[k - 1];
        sorted[k].value = token;
    }
    return sorted;
}

err_t node_state_identity(struct store *state, const struct token *given, uint32_t tokens_count,
                          uint64_t (*random)(void), struct arena *a, struct node_identity *out,
                          struct fail *fail)
{
    struct bytes id, tokens, directory;
    err_t err = boot_state_get(state, "host_id", a, &id, fail);
    if (err == ERR_NOT_FOUND) {
        TRY(draw_identity(state, given, tokens_count, random, fail));
        err = boot_state_get(state, "host_id", a, &id, fail);
    }
    TRY(err);
    TRY(boot_state_get(state, "tokens", a, &tokens, fail));
    err = boot_state_get(state, "directory_id", a, &directory, fail);
    /* Directories made before logs were told apart have segments with the id of all zeros. */
    if (err == ERR_NOT_FOUND)
        directory = bytes_of(arena_zalloc(a, 16, 1), 16);
    else
        TRY(err);
    if (id.n != 16 || tokens.n % 8 != 0 || directory.n != 16)
        return fail_set(fail, ERR_CORRUPT, "the node's host id or tokens are damaged");
    memcpy(out->host_id.b, id.p, 16);
    memcpy(out->directory_id.b, directory.p, 16);
    out->tokens = sorted_tokens(tokens, a);
    out->tokens_count = (uint32_t)(tokens.n / 8);
    return OK;
}

/* --- Clones ----------------------------------------------------------------------------------- */

/* A copy that was made later than this one may hold newer counts under this node's counter ids. */
err_t node_state_prepare_clone(struct store *state, struct bytes name, struct store *const *stores,
                               uint32_t count, struct fail *fail)
{
    struct bytes cloned_as;
    err_t err = boot_state_get(state, CONTROL_CLONE_KEY, fail->arena, &cloned_as, fail);
    if (err == OK && bytes_equal(cloned_as, name))
        return OK;
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    for (uint32_t i = 0; i < count; i++)
        if ((err = counters_forget(stores[i])) != OK)
            return fail_set(fail, err, "shard %u: its counter ids cannot be reset: %s", i,
                            err_name(err));
    return OK;
}
