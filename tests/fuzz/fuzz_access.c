// Roles as they come from a disk or a peer: a snapshot, and a patch on top of it. What is taken
// must be sound: it is encoded and decoded again, and each role can be looked up and judged.
#include "cql/access/access.h"

#include <stdlib.h>

static void require(bool x)
{
    if (!x)
        abort();
}

static void use(const struct access *a)
{
    struct buf b = {0};
    struct access *again;
    access_encode(a, &b);
    require(access_decode(buf_bytes(&b), &again, NULL) == OK);
    require(again->roles_count == a->roles_count);
    require(again->cidr_groups_count == a->cidr_groups_count);
    for (uint32_t i = 0; i < a->cidr_groups_count; i++) {
        const struct cidr_group *g = &a->cidr_groups[i];
        require(cidr_group_equal(g, access_cidr_group(again, g->name)));
        require(cidr_group_has(g, access_match_cidr(a, g->cidrs[0])));
    }
    for (uint32_t i = 0; i < a->roles_count; i++) {
        const struct access_role *r = &a->roles[i];
        require(access_role_named(a, r->name) == r && access_role(a, r->id) == r);
        require(access_admits(a, r, (struct cidr){0}) == (r->cidr_groups_count == 0));
        (void)access_is_superuser(a, r->id);
        (void)access_permits(a, r->id, PERMISSION_SELECT, bytes_str("data/ks/t"));
        for (uint32_t k = 0; k < r->grants_count; k++) {
            struct buf text = {0};
            resource_print(r->grants[k].resource, &text);
            (void)access_permits(a, r->id, PERMISSION_ALTER, r->grants[k].resource);
            buf_free(&text);
        }
    }
    access_unref(again);
    buf_free(&b);
}

/* length (be16), a snapshot, a patch */
int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);
int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct cur c = cur_of(bytes_of(p, n));
    size_t length = cur_be16(&c);
    struct bytes state = cur_take(&c, length < cur_left(&c) ? length : cur_left(&c)),
                 patch = cur_take(&c, cur_left(&c));
    struct access *a = NULL, *next;
    if (access_decode(state, &a, NULL) == OK)
        use(a);
    else
        a = NULL;
    if (access_patch_apply(a, patch, &next, NULL) == OK) {
        use(next);
        access_unref(next);
    }
    access_unref(a);
    return 0;
}
