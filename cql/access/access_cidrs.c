/* The CIDR groups of a snapshot, and the addresses from which roles may connect. See access.h. */
#include "cql/access/access.h"

#include "cql/base/order.h"
#include "cql/base/utf8.h"

#include <stdlib.h>

/* --- Look-ups --------------------------------------------------------------------------------- */

/* Returns where the group is, or belongs. */
static uint32_t group_at(const struct access *a, struct bytes name)
{
    return (uint32_t)order_lower_bound(a->cidr_groups, a->cidr_groups_count, sizeof *a->cidr_groups,
                                       name);
}

const struct cidr_group *access_cidr_group(const struct access *a, struct bytes name)
{
    if (a == NULL)
        return NULL;
    uint32_t i = group_at(a, name);
    bool is_found = i < a->cidr_groups_count && bytes_equal(a->cidr_groups[i].name, name);
    return is_found ? &a->cidr_groups[i] : NULL;
}

const struct cidr *access_match_cidr(const struct access *a, struct cidr address)
{
    const struct cidr *found = NULL;
    for (int bits = address.prefix_bits; a && bits >= 0 && found == NULL; bits--) {
        address = cidr_widen(address, (unsigned)bits);
        found = map_get(&a->cidrs, bytes_of(&address, sizeof address));
    }
    return found;
}

bool cidr_group_has(const struct cidr_group *g, const struct cidr *range)
{
    return g && range && bsearch(range, g->cidrs, g->cidrs_count, sizeof *range, cidr_order);
}

bool cidr_group_equal(const struct cidr_group *g, const struct cidr_group *other)
{
    return g && other && g->cidrs_count == other->cidrs_count &&
           memcmp(g->cidrs, other->cidrs, g->cidrs_count * sizeof *g->cidrs) == 0;
}

bool access_admits(const struct access *a, const struct access_role *r, struct cidr address)
{
    const struct cidr *range = access_match_cidr(a, address);
    for (uint32_t i = 0; i < r->cidr_groups_count; i++)
        if (cidr_group_has(access_cidr_group(a, r->cidr_groups[i]), range))
            return true;
    return r->cidr_groups_count == 0;
}

static bool names_group(const struct access_role *r, struct bytes name)
{
    return r->cidr_groups_count &&
           bsearch(&name, r->cidr_groups, r->cidr_groups_count, sizeof name, order_bytes);
}

const struct access_role *access_cidr_group_user(const struct access *a, struct bytes name)
{
    for (uint32_t i = 0; a && i < a->roles_count; i++)
        if (names_group(&a->roles[i], name))
            return &a->roles[i];
    return NULL;
}

bool access_has_cidrs(const struct access *a)
{
    for (uint32_t i = 0; a && i < a->roles_count; i++)
        if (a->roles[i].cidr_groups_count)
            return true;
    return a && a->cidr_groups_count;
}

/* --- Changes ---------------------------------------------------------------------------------- */

static bool is_valid_name(struct bytes name)
{
    if (name.n == 0 || name.n > CIDR_GROUP_NAME_BYTES_MAX || !utf8_is_well_formed(name))
        return false;
    for (size_t i = 0; i < name.n; i++)
        if (name.p[i] < ' ' || name.p[i] == 0x7f)
            return false;
    return true;
}

static struct cidr_group copy_sorted(const struct cidr_group *g, struct arena *arena)
{
    struct cidr *all = arena_array(arena, struct cidr, g->cidrs_count);
    uint32_t count = 1;
    memcpy(all, g->cidrs, g->cidrs_count * sizeof *all);
    qsort(all, g->cidrs_count, sizeof *all, cidr_order);
    for (uint32_t i = 1; i < g->cidrs_count; i++)
        if (cidr_order(&all[i], &all[count - 1]) != 0)
            all[count++] = all[i];
    return (struct cidr_group){arena_dup(arena, g->name), all, count};
}

err_t access_set_cidr_group(struct access *a, const struct cidr_group *g, struct fail *fail)
{
    if (!is_valid_name(g->name))
        return fail_set(
            fail, ERR_INVALID,
            "The name of a CIDR group must have 1 to %d bytes, and no control characters",
            CIDR_GROUP_NAME_BYTES_MAX);
    uint32_t at = group_at(a, g->name), removed = access_cidr_group(a, g->name) != NULL,
             added = g->cidrs_count > 0, count = a->cidr_groups_count - removed + added;
    if (!removed && !added)
        return fail_set(fail, ERR_INVALID, "CIDR group '%.*s' does not exist", BYTES_FMT(g->name));
    if (count > CIDR_GROUPS_MAX)
        return fail_set(fail, ERR_INVALID, "A cluster can have at most %d CIDR groups",
                        CIDR_GROUPS_MAX);
    if (a->cidr_groups == NULL)
        a->cidr_groups = arena_array(&a->arena, struct cidr_group, CIDR_GROUPS_MAX);
    memmove(a->cidr_groups + at + added, a->cidr_groups + at + removed,
            (count - at - added) * sizeof *g);
    if (added)
        a->cidr_groups[at] = copy_sorted(g, &a->arena);
    a->cidr_groups_count = count;
    return OK;
}

static err_t check_heir(const struct access *next, const struct cidr_group *heir,
                        struct bytes dropped, struct fail *fail)
{
    for (uint32_t i = 0; i < next->roles_count; i++) {
        const struct access_role *r = &next->roles[i];
        if (names_group(r, heir->name) && !names_group(r, dropped))
            return fail_set(
                fail, ERR_INVALID,
                "Dropping CIDR group '%.*s' would let role %.*s connect from its "
                "addresses, because group '%.*s' has a wider CIDR that contains them. If "
                "that is intended, first add the narrower CIDRs to that group",
                BYTES_FMT(dropped), BYTES_FMT(r->name), BYTES_FMT(heir->name));
    }
    return OK;
}

/* The addresses of a dropped range pass to the groups that have the next wider range. */
static err_t check_drop(const struct access *next, const struct cidr_group *dropped,
                        struct fail *fail)
{
    struct map wider = {0};
    err_t err = OK;
    for (uint32_t i = 0; i < dropped->cidrs_count; i++) {
        const struct cidr *range = access_match_cidr(next, dropped->cidrs[i]);
        if (range && range->prefix_bits < dropped->cidrs[i].prefix_bits)
            map_put(&wider, bytes_of(range, sizeof *range), &wider);
    }
    for (uint32_t i = 0; err == OK && i < next->cidr_groups_count; i++) {
        const struct cidr_group *g = &next->cidr_groups[i];
        bool is_heir = false;
        for (uint32_t k = 0; !is_heir && k < g->cidrs_count; k++)
            is_heir = map_get(&wider, bytes_of(&g->cidrs[k], sizeof *g->cidrs)) != NULL;
        if (is_heir)
            err = check_heir(next, g, dropped->name, fail);
    }
    map_free(&wider);
    return err;
}

err_t access_change_cidr_group(const struct access *a, const struct cidr_group *g,
                               struct access **out, struct fail *fail)
{
    /* A snapshot without roles would keep the cluster from creating its first superuser. */
    if (a == NULL)
        return fail_set(fail, ERR_INVALID,
                        "CIDR groups restrict roles, and this cluster has none: enable "
                        "PasswordAuthenticator or create a role first");
    struct access *next = access_copy(a);
    err_t err = access_set_cidr_group(next, g, fail);
    if (err == OK)
        err = access_finish(next, fail);
    if (err == OK && g->cidrs_count == 0)
        err = check_drop(next, access_cidr_group(a, g->name), fail);
    if (err == OK)
        *out = next;
    else
        access_unref(next);
    return err;
}
