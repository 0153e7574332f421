/* See seeds.h. */
#include "server/config/seeds.h"

#include <stdlib.h>

static int by_address(const void *a, const void *b)
{
    return address_compare(*(const struct address *)a, *(const struct address *)b);
}

/* A machine's own name may have further addresses, on which the node does not listen. */
static bool is_own_name(const struct seed_names *n, const char *seed)
{
    struct bytes host = bytes_of(seed, strcspn(seed, ":"));
    for (size_t i = 0; i < sizeof n->own_names / sizeof *n->own_names; i++)
        if (n->own_names[i] && bytes_equal_str(host, n->own_names[i]))
            return true;
    return false;
}

static err_t add(struct address *all, size_t *count, struct address a)
{
    for (size_t i = 0; i < *count; i++)
        if (address_equal(all[i], a))
            return OK;
    if (*count == SEEDS_MAX)
        return ERR_FULL;
    all[(*count)++] = a;
    return OK;
}

struct seeds seeds_resolve(const struct seed_names *n, struct arena *a)
{
    struct address *all = arena_array(a, struct address, SEEDS_MAX);
    err_t *errors = arena_array(a, err_t, n->count);
    struct seeds s = {.all = all, .errors = errors};
    for (size_t i = 0; i < n->count; i++) {
        struct addresses found;
        errors[i] = addresses_of_endpoint(n->names[i], n->broadcast.port,
                                          n->broadcast.ip_bytes == 16, a, &found);
        s.has_names |= found.is_name;
        s.is_incomplete |= errors[i] != OK;
        if (errors[i] != OK)
            continue;
        found.count = is_own_name(n, n->names[i]) ? 1 : found.count;
        qsort(found.all, found.count, sizeof *found.all, by_address);
        for (size_t k = 0; k < found.count && errors[i] == OK; k++)
            errors[i] = add(all, &s.count,
                            address_equal(found.all[k], n->listen) ? n->broadcast : found.all[k]);
    }
    return s;
}
