/* The access keys of a snapshot. See access.h. */
#include "cql/access/access.h"

const struct access_key *access_find_key(const struct access *a, struct bytes id)
{
    return a ? map_get(&a->keys, id) : NULL;
}

bool access_is_key_id(struct bytes text)
{
    for (size_t i = 0; i < text.n; i++)
        if ((text.p[i] < 'A' || text.p[i] > 'Z') && (text.p[i] < '0' || text.p[i] > '9'))
            return false;
    return text.n == ACCESS_KEY_ID_BYTES;
}

err_t access_add_key(struct access *a, struct access_role *r, const struct access_key *key,
                     struct fail *fail)
{
    if (r->keys_count == ROLE_ACCESS_KEYS_MAX)
        return fail_set(fail, ERR_INVALID,
                        "Role %.*s has reached the limit of %d access keys: drop one first",
                        BYTES_FMT(r->name), ROLE_ACCESS_KEYS_MAX);
    struct access_key *all = arena_array(&a->arena, struct access_key, (size_t)r->keys_count + 1);
    for (uint32_t i = 0; i < r->keys_count; i++)
        all[i] = r->keys[i];
    all[r->keys_count] = *key;
    all[r->keys_count++].role = r->id;
    r->keys = all;
    return OK;
}

void access_drop_key(struct access_role *r, struct bytes id)
{
    uint32_t left = 0;
    for (uint32_t i = 0; i < r->keys_count; i++)
        if (!bytes_equal(access_key_id(&r->keys[i]), id))
            r->keys[left++] = r->keys[i];
    r->keys_count = left;
}
