/* See access.h. */
#include "cql/access/access.h"
#include "cql/base/order.h"

#include <stdlib.h>

struct access *access_ref(struct access *a)
{
    __atomic_add_fetch(&a->refs, 1, __ATOMIC_RELAXED);
    return a;
}

void access_unref(struct access *a)
{
    if (a == NULL || __atomic_sub_fetch(&a->refs, 1, __ATOMIC_ACQ_REL) != 0)
        return;
    map_free(&a->by_name);
    map_free(&a->cidrs);
    map_free(&a->keys);
    arena_free(&a->arena);
    free(a);
}

/* --- Look-ups --------------------------------------------------------------------------------- */

static uint32_t index_of(const struct access *a, uint32_t id)
{
    uint32_t low = 0, high = a ? a->roles_count : 0;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (a->roles[middle].id < id)
            low = middle + 1;
        else
            high = middle;
    }
    return a && low < a->roles_count && a->roles[low].id == id ? low : UINT32_MAX;
}

const struct access_role *access_role(const struct access *a, uint32_t id)
{
    uint32_t i = index_of(a, id);
    return i == UINT32_MAX ? NULL : &a->roles[i];
}

const struct access_role *access_role_named(const struct access *a, struct bytes name)
{
    return a ? map_get(&a->by_name, name) : NULL;
}

/* Each once, so that a circle of roles ends. */
const struct access_role **access_closure(const struct access *a, uint32_t id, struct arena *arena,
                                          uint32_t *count)
{
    const struct access_role *first = access_role(a, id);
    *count = 0;
    if (first == NULL)
        return NULL;
    if (first->member_of_count == 0) {
        const struct access_role **one = arena_array(arena, const struct access_role *, 1);
        one[(*count)++] = first;
        return one;
    }
    const struct access_role **out = arena_array(arena, const struct access_role *, a->roles_count);
    bool *seen = arena_array(arena, bool, a->roles_count);
    memset(seen, 0, a->roles_count * sizeof *seen);
    out[(*count)++] = first;
    seen[first - a->roles] = true;
    for (uint32_t i = 0; i < *count; i++)
        for (uint32_t k = 0; k < out[i]->member_of_count; k++) {
            uint32_t at = index_of(a, out[i]->member_of[k]);
            if (at == UINT32_MAX || seen[at])
                continue;
            seen[at] = true;
            out[(*count)++] = &a->roles[at];
        }
    return out;
}

bool access_is_superuser(const struct access *a, uint32_t id)
{
    struct arena arena;
    uint32_t count;
    bool is = id == ROLE_OWNER;
    arena_init(&arena, 256);
    const struct access_role **roles = access_closure(a, id, &arena, &count);
    for (uint32_t i = 0; i < count && !is; i++)
        is = roles[i]->superuser;
    arena_free(&arena);
    return is;
}

/* Returns where the grant on a resource is, or belongs. */
static uint32_t grant_at(const struct access_role *r, struct bytes resource, bool *found)
{
    uint32_t low =
        (uint32_t)order_lower_bound(r->grants, r->grants_count, sizeof *r->grants, resource);
    *found = low < r->grants_count && bytes_equal(r->grants[low].resource, resource);
    return low;
}

static bool has(const struct access_role *r, enum permission p, struct bytes resource)
{
    bool found;
    uint32_t i = grant_at(r, resource, &found);
    return found && (r->grants[i].permissions & 1u << p);
}

bool access_is_system_keyspace(struct bytes name)
{
    static const char *const all[] = {
        "system",        "system_schema",         "system_auth",  "system_distributed",
        "system_traces", "system_virtual_schema", "system_views", "system_metrics"};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        if (bytes_equal_str(name, all[i]))
            return true;
    return false;
}

/* Moves to the next larger resource whose grants hold for this one; false if there is none. */
static bool move_to_covering(struct bytes *resource, struct buf *scratch)
{
    bool is_system = access_is_system_keyspace(resource_keyspace(*resource));
    return resource_parent(resource, scratch) && !(is_system && bytes_equal_str(*resource, "data"));
}

static bool permits(const struct access_role **roles, uint32_t count, enum permission p,
                    struct bytes resource, struct buf *scratch)
{
    for (uint32_t i = 0; i < count; i++)
        if (roles[i]->superuser)
            return true;
    do {
        for (uint32_t i = 0; i < count; i++)
            if (has(roles[i], p, resource))
                return true;
    } while (move_to_covering(&resource, scratch));
    return false;
}

bool access_permits(const struct access *a, uint32_t id, enum permission p, struct bytes resource)
{
    struct arena arena;
    uint32_t count;
    if (id == ROLE_OWNER)
        return true;
    arena_init(&arena, 512);
    struct buf scratch = buf_in(&arena);
    const struct access_role **roles = access_closure(a, id, &arena, &count);
    bool ok = permits(roles, count, p, resource, &scratch);
    arena_free(&arena);
    return ok;
}

/* True if a grant on outer holds for inner. */
static bool covers(struct bytes outer, struct bytes inner, struct buf *scratch)
{
    while (!bytes_equal(outer, inner))
        if (!move_to_covering(&inner, scratch))
            return false;
    return true;
}

/* True if r itself has the permission on the resource or on a part of it. */
static bool find_source(const struct access_role *r, enum permission p, struct bytes resource,
                        struct buf *scratch, struct access_source *out)
{
    *out = (struct access_source){.permission = p, .holder = r};
    for (uint32_t i = 0; i < r->grants_count && !r->superuser; i++) {
        struct bytes granted = r->grants[i].resource;
        if ((r->grants[i].permissions & 1u << p) &&
            (covers(granted, resource, scratch) || covers(resource, granted, scratch))) {
            out->resource = granted;
            return true;
        }
    }
    return r->superuser;
}

bool access_revoke_misses(const struct access *a, uint32_t id, struct bytes resource,
                          uint32_t permissions, struct access_source *out)
{
    struct arena arena;
    uint32_t count;
    bool misses = false;
    arena_init(&arena, 512);
    struct buf scratch = buf_in(&arena);
    const struct access_role **roles = access_closure(a, id, &arena, &count);
    for (enum permission p = 0; p < PERMISSION_COUNT; p++)
        for (uint32_t i = 0; i < count && !misses; i++)
            misses = (permissions & 1u << p) && !has(roles[0], p, resource) &&
                     find_source(roles[i], p, resource, &scratch, out);
    arena_free(&arena);
    return misses;
}

bool access_has_datacenter(const struct access *a, uint32_t id, struct bytes datacenter)
{
    const struct access_role *r = access_role(a, id);
    if (id == ROLE_OWNER || (r && r->datacenters_count == 0))
        return true;
    for (uint32_t i = 0; r && i < r->datacenters_count; i++)
        if (bytes_equal(r->datacenters[i], datacenter))
            return true;
    return false;
}

bool access_hash_is_sound(struct bytes h)
{
    static const char letters[] =
        "./ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
    if (h.n != 60 || memcmp(h.p, "$2", 2) != 0 || h.p[2] == 0 || strchr("aby", h.p[2]) == NULL ||
        h.p[3] != '$' || h.p[6] != '$')
        return false;
    int cost = (h.p[4] - '0') * 10 + h.p[5] - '0';
    for (size_t i = 7; i < h.n; i++)
        if (h.p[i] == 0 || strchr(letters, h.p[i]) == NULL)
            return false;
    return h.p[4] >= '0' && h.p[5] >= '0' && h.p[5] <= '9' && cost >= 4 && cost <= 14;
}

/* --- Changes ---------------------------------------------------------------------------------- */

static struct bytes *copy_names(struct arena *a, const struct bytes *from, uint32_t count)
{
    struct bytes *names = arena_array(a, struct bytes, count);
    for (uint32_t i = 0; i < count; i++)
        names[i] = arena_dup(a, from[i]);
    return names;
}

static void copy_role(struct arena *a, const struct access_role *from, struct access_role *to)
{
    *to = *from;
    to->name = arena_dup(a, from->name);
    to->hash = arena_dup(a, from->hash);
    to->member_of = arena_array(a, uint32_t, from->member_of_count);
    if (from->member_of_count)
        memcpy(to->member_of, from->member_of, from->member_of_count * sizeof *to->member_of);
    to->datacenters = copy_names(a, from->datacenters, from->datacenters_count);
    to->cidr_groups = copy_names(a, from->cidr_groups, from->cidr_groups_count);
    to->keys = arena_array(a, struct access_key, from->keys_count);
    for (uint32_t i = 0; i < from->keys_count; i++)
        to->keys[i] = from->keys[i];
    to->grants = arena_array(a, struct access_grant, from->grants_count);
    for (uint32_t i = 0; i < from->grants_count; i++)
        to->grants[i] = (struct access_grant){arena_dup(a, from->grants[i].resource),
                                              from->grants[i].permissions};
}

struct access *access_copy(const struct access *from)
{
    struct access *a = xcalloc(1, sizeof *a);
    a->refs = 1;
    arena_init(&a->arena, 0);
    a->next_id = from ? from->next_id : 1;
    a->roles_count = from ? from->roles_count : 0;
    /* One more: access_add_role() adds it. */
    a->roles = arena_array(&a->arena, struct access_role, (size_t)a->roles_count + 1);
    for (uint32_t i = 0; i < a->roles_count; i++)
        copy_role(&a->arena, &from->roles[i], &a->roles[i]);
    for (uint32_t i = 0; from && i < from->cidr_groups_count; i++) {
        err_t err = access_set_cidr_group(a, &from->cidr_groups[i], NULL);
        ensure(err == OK);
    }
    return a;
}

struct access_role *access_add_role(struct access *a, struct bytes name)
{
    struct access_role *r = &a->roles[a->roles_count++];
    *r = (struct access_role){.id = a->next_id++, .name = arena_dup(&a->arena, name)};
    return r;
}

struct access_role *access_edit_role(struct access *a, uint32_t id)
{
    uint32_t i = index_of(a, id);
    return i == UINT32_MAX ? NULL : &a->roles[i];
}

void access_leave_role(struct access_role *r, uint32_t granted)
{
    uint32_t left = 0;
    for (uint32_t i = 0; i < r->member_of_count; i++)
        if (r->member_of[i] != granted)
            r->member_of[left++] = r->member_of[i];
    r->member_of_count = left;
}

void access_join_role(struct access *a, struct access_role *r, uint32_t granted)
{
    uint32_t *all = arena_array(&a->arena, uint32_t, (size_t)r->member_of_count + 1), n = 0, i = 0;
    access_leave_role(r, granted);
    for (; i < r->member_of_count && r->member_of[i] < granted; i++)
        all[n++] = r->member_of[i];
    all[n++] = granted;
    for (; i < r->member_of_count; i++)
        all[n++] = r->member_of[i];
    r->member_of = all;
    r->member_of_count = n;
}

uint32_t access_grant(struct access *a, struct access_role *r, struct bytes resource,
                      uint32_t permissions)
{
    bool found;
    uint32_t at = grant_at(r, resource, &found);
    if (found) {
        uint32_t new = permissions & ~r->grants[at].permissions;
        r->grants[at].permissions |= permissions;
        return new;
    }
    if (permissions == 0)
        return 0;
    struct access_grant *all =
        arena_array(&a->arena, struct access_grant, (size_t)r->grants_count + 1);
    for (uint32_t i = 0; i < r->grants_count; i++)
        all[i + (i >= at)] = r->grants[i];
    all[at] = (struct access_grant){arena_dup(&a->arena, resource), permissions};
    r->grants = all;
    r->grants_count++;
    return permissions;
}

uint32_t access_revoke(struct access *a, struct access_role *r, struct bytes resource,
                       uint32_t permissions)
{
    (void)a;
    bool found;
    uint32_t at = grant_at(r, resource, &found);
    if (!found)
        return 0;
    uint32_t gone = permissions & r->grants[at].permissions;
    r->grants[at].permissions &= ~permissions;
    if (r->grants[at].permissions == 0) {
        memmove(r->grants + at, r->grants + at + 1, (r->grants_count - at - 1) * sizeof *r->grants);
        r->grants_count--;
    }
    return gone;
}

void access_drop_role(struct access *a, uint32_t id)
{
    uint32_t i = index_of(a, id);
    if (i == UINT32_MAX)
        return;
    struct bytes resource = resource_role(&a->arena, a->roles[i].name);
    memmove(a->roles + i, a->roles + i + 1, (a->roles_count - i - 1) * sizeof *a->roles);
    a->roles_count--;
    for (i = 0; i < a->roles_count; i++) {
        access_leave_role(&a->roles[i], id);
        access_revoke(a, &a->roles[i], resource, PERMISSIONS_ALL);
    }
}

static err_t index_cidrs(struct access *a, struct fail *fail)
{
    size_t count = 0;
    map_free(&a->cidrs);
    a->cidrs = (struct map){0};
    for (uint32_t i = 0; i < a->cidr_groups_count; i++) {
        const struct cidr_group *g = &a->cidr_groups[i];
        count += g->cidrs_count;
        if (count > CIDRS_MAX)
            return fail_set(fail, ERR_INVALID, "All CIDR groups together can have at most %d CIDRs",
                            CIDRS_MAX);
        for (const struct cidr *c = g->cidrs; c < g->cidrs + g->cidrs_count; c++)
            map_put(&a->cidrs, bytes_of(c, sizeof *c), (void *)(uintptr_t)c);
    }
    return OK;
}

static err_t index_keys(struct access *a, struct fail *fail)
{
    map_free(&a->keys);
    a->keys = (struct map){0};
    for (const struct access_role *r = a->roles; r < a->roles + a->roles_count; r++)
        for (uint32_t i = 0; i < r->keys_count; i++) {
            if (access_find_key(a, access_key_id(&r->keys[i])))
                return fail_set(fail, ERR_INVALID, "Two access keys have the same id");
            map_put(&a->keys, access_key_id(&r->keys[i]), &r->keys[i]);
        }
    return OK;
}

err_t access_finish(struct access *a, struct fail *fail)
{
    struct buf size = {0};
    access_encode(a, &size);
    bool fits = size.n <= ACCESS_BYTES_MAX;
    buf_free(&size);
    if (!fits)
        return fail_set(fail, ERR_INVALID, "Roles and their permissions exceed the limit of %d MiB",
                        ACCESS_BYTES_MAX >> 20);
    map_free(&a->by_name);
    a->by_name = (struct map){0};
    for (uint32_t i = 0; i < a->roles_count; i++)
        map_put(&a->by_name, a->roles[i].name, &a->roles[i]);
    TRY(index_keys(a, fail));
    return index_cidrs(a, fail);
}

/* --- With the schema -------------------------------------------------------------------------- */

/* The system's keyspaces are the program's and not the schema's: two versions may have others. */
static bool is_there(const struct schema *s, struct bytes resource, bool detailed)
{
    struct bytes keyspace = resource_keyspace(resource), table = resource_table(resource),
                 signature = resource_signature(resource);
    if (bytes_is_null(keyspace) || access_is_system_keyspace(keyspace))
        return true;
    if (detailed && !bytes_is_null(signature))
        return schema_function_signed(s, keyspace, signature) != NULL;
    return schema_keyspace(s, keyspace) != NULL &&
           (bytes_is_null(table) || schema_table(s, keyspace, table) != NULL ||
            (detailed && schema_view(s, keyspace, table) != NULL));
}

static bool forget_lost(struct access *a, const struct schema *after, bool detailed)
{
    bool any = false;
    for (uint32_t i = 0; i < a->roles_count; i++) {
        struct access_role *r = &a->roles[i];
        uint32_t left = 0;
        for (uint32_t k = 0; k < r->grants_count; k++)
            if (is_there(after, r->grants[k].resource, detailed))
                r->grants[left++] = r->grants[k];
        any |= left != r->grants_count;
        r->grants_count = left;
    }
    return any;
}

static uint32_t give_functions(struct access *a, struct access_role *author,
                               const struct schema *before, const struct schema *after)
{
    const struct user_function *f;
    uint32_t given = 0;
    for (size_t i = 0;
         after->marks & SCHEMA_HAS_FUNCTIONS && (f = schema_next_function(after, NULL, &i));) {
        if (schema_function_signed(before, f->keyspace, f->signature))
            continue;
        struct bytes r = resource_function(&a->arena, f->keyspace, f->signature);
        given |= access_grant(a, author, r, resource_permissions(r));
    }
    return given;
}

static bool give_new(struct access *a, struct access_role *author, const struct schema *before,
                     const struct schema *after, bool detailed)
{
    const struct keyspace *ks;
    const struct table *was, *is;
    uint32_t given = 0;
    struct bytes r;
    for (size_t i = 0; (ks = schema_next_keyspace(after, &i));) {
        if (schema_keyspace(before, ks->name))
            continue;
        r = resource_data(&a->arena, ks->name, BYTES_NULL);
        given |= access_grant(a, author, r, resource_permissions(r));
        r = resource_functions(&a->arena, ks->name);
        given |= access_grant(a, author, r, resource_permissions(r));
    }
    struct schema_changes c = schema_changes(before, after);
    while (schema_next_change(&c, &was, &is)) {
        if (was || is == NULL)
            continue;
        r = resource_data(&a->arena, is->keyspace, is->name);
        given |= access_grant(a, author, r, resource_permissions(r));
    }
    if (detailed)
        given |= give_functions(a, author, before, after);
    return given != 0;
}

struct access *access_follow(struct access *a, const struct schema *before,
                             const struct schema *after, uint32_t author, bool detailed)
{
    if (a == NULL || before == after)
        return a ? access_ref(a) : NULL;
    struct access *next = access_copy(a);
    struct access_role *r = access_edit_role(next, author);
    bool changed = forget_lost(next, after, detailed);
    if (r)
        changed |= give_new(next, r, before, after, detailed);
    /* All nodes come to the same: where the creator's permissions do not fit, nobody has them. */
    if (changed && access_finish(next, NULL) == OK)
        return next;
    if (changed) {
        access_unref(next);
        next = access_copy(a);
        if (forget_lost(next, after, detailed) && access_finish(next, NULL) == OK)
            return next;
    }
    access_unref(next);
    return access_ref(a);
}
