/* The roles of a cluster, as an immutable snapshot with a reference count. It is part of the
 * metadata log's state, so all nodes have the same at the same epoch.
 *
 * A change makes a copy (access_copy()), edits it and finishes it. */
#ifndef CQL_ACCESS_ACCESS_H
#define CQL_ACCESS_ACCESS_H

#include "cql/access/cidr.h"
#include "cql/access/resource.h"
#include "cql/base/err.h"
#include "cql/base/map.h"
#include "cql/schema/schema.h"

/* Who asks. Roles have ids in between. */
enum {
    ROLE_NOBODY = 0,          /* of a node that asks nobody for a password */
    ROLE_OWNER = 0xFFFFFFFFu, /* who has the data directory: may do all, and is no role */
};
/* Of a snapshot's bytes; some 12,000 roles. */
enum { ACCESS_BYTES_MAX = 4 * 1024 * 1024, ROLE_NAME_BYTES_MAX = 1024 };

/* CIDRS_MAX applies to all groups together. */
enum { CIDR_GROUPS_MAX = 1000, CIDRS_MAX = 10000, CIDR_GROUP_NAME_BYTES_MAX = 128 };

struct cidr_group {
    struct bytes name;
    const struct cidr *cidrs; /* ascending */
    uint32_t cidrs_count;     /* 0 only in a change, which then drops the group */
};

struct access_grant {
    struct bytes resource;
    uint32_t permissions; /* bits, never 0 */
};

enum { ACCESS_KEY_ID_BYTES = 20, ACCESS_KEY_SECRET_BYTES = 40, ROLE_ACCESS_KEYS_MAX = 10 };

/* A key with which clients of DynamoDB's API sign requests. A signature can be checked only with
 * the secret itself, so it is not hashed. Neither text ends with a NUL. */
struct access_key {
    char id[ACCESS_KEY_ID_BYTES];
    char secret[ACCESS_KEY_SECRET_BYTES];
    bool has_secret; /* false in a snapshot that comes from a backup */
    uint32_t role;   /* its id */
    int64_t created_s;
};

struct access_role {
    uint32_t id; /* never used again */
    struct bytes name;
    bool superuser, login;
    /* Of bcrypt ("$2a$10$…"); null: the role has no password. */
    struct bytes hash;
    /* When the password was changed last, in seconds of the wall clock. It is 0 while the first
     * role of a cluster has its initial password. */
    int64_t changed_s;
    /* The roles that it was granted, ascending. */
    uint32_t *member_of;
    uint32_t member_of_count;
    /* The datacenters whose nodes it may use, ascending; none: all. */
    struct bytes *datacenters;
    uint32_t datacenters_count;
    /* The CIDR groups from which it may connect, ascending; none: from everywhere. The name of a
     * dropped group stays here, and matches no address. */
    struct bytes *cidr_groups;
    uint32_t cidr_groups_count;
    struct access_grant *grants; /* ascending by resource */
    uint32_t grants_count;
    /* What a node takes of all its clients; 0: without a limit. */
    uint32_t requests_per_second_max, connections_max;
    /* Its weight on a busy node, up to ROLE_SHARES_MAX; 0: ROLE_SHARES_DEFAULT. */
    uint32_t shares;
    struct access_key *keys; /* the oldest first */
    uint32_t keys_count;
};
enum { ROLE_SHARES_DEFAULT = 1000, ROLE_SHARES_MAX = 10000 };

struct access {
    struct arena arena;
    int refs; /* atomic */
    uint32_t next_id;
    struct access_role *roles; /* ascending by id */
    uint32_t roles_count;
    struct map by_name;             /* name → struct access_role */
    struct cidr_group *cidr_groups; /* ascending by name */
    uint32_t cidr_groups_count;
    struct map cidrs; /* the ranges of all groups: bytes → struct cidr */
    struct map keys;  /* the access keys of all roles: id → struct access_key */
};

struct access *access_ref(struct access *a);
void access_unref(struct access *a);

/* --- Look-ups; a may be NULL: no role was ever made ------------------------------------------- */

const struct access_role *access_role(const struct access *a, uint32_t id);
const struct access_role *access_role_named(const struct access *a, struct bytes name);
/* Returns the role and all that it has, by way of others too, in arena; itself first. */
const struct access_role **access_closure(const struct access *a, uint32_t id, struct arena *arena,
                                          uint32_t *count);
/* True if the role is a superuser, or has one that is. */
bool access_is_superuser(const struct access *a, uint32_t id);
/* True if a role has that permission on the resource or on a larger one. Permissions on all
 * keyspaces do not hold for the system's. A superuser has all. */
bool access_permits(const struct access *a, uint32_t id, enum permission p, struct bytes resource);
/* How a role has a permission. It points into the snapshot. */
struct access_source {
    enum permission permission;
    const struct access_role *holder; /* the role itself, or one that it has */
    struct bytes resource;            /* of the holder's grant; null if the holder is a superuser */
};
/* Decides whether a REVOKE of these permissions, as bits, must fail. It is true if the role has no
 * grant of one of them on exactly this resource, but has that permission on the resource or on a
 * part of it in another way. *out then tells one such way. A grant that exists can always be
 * revoked, whatever else remains: otherwise two overlapping grants would block each other. Cost:
 * the grants of all the role's roles. */
bool access_revoke_misses(const struct access *a, uint32_t id, struct bytes resource,
                          uint32_t permissions, struct access_source *out);
/* True if the role may use nodes of that datacenter. */
bool access_has_datacenter(const struct access *a, uint32_t id, struct bytes datacenter);
/* True of the keyspaces that every node has. */
bool access_is_system_keyspace(struct bytes name);
/* True if the text is a whole hash of bcrypt, of a cost from 4 to 14. */
bool access_hash_is_sound(struct bytes hash);

/* --- Changes ---------------------------------------------------------------------------------- */

/* Returns a copy that can be edited, with one reference; a may be NULL. All that is put into it
 * must live in its arena. */
struct access *access_copy(const struct access *a);
/* Adds a role of that name, which must be new. */
struct access_role *access_add_role(struct access *a, struct bytes name);
/* Returns the role to be edited. */
struct access_role *access_edit_role(struct access *a, uint32_t id);
/* Drops it, and all that is about it. */
void access_drop_role(struct access *a, uint32_t id);
/* Give and take permissions on a resource; return those that were new, or were there. */
uint32_t access_grant(struct access *a, struct access_role *r, struct bytes resource,
                      uint32_t permissions);
uint32_t access_revoke(struct access *a, struct access_role *r, struct bytes resource,
                       uint32_t permissions);
void access_join_role(struct access *a, struct access_role *r, uint32_t granted);
void access_leave_role(struct access_role *r, uint32_t granted);
/* Makes the look-ups of an edited copy. ERR_INVALID if it is too large. */
err_t access_finish(struct access *a, struct fail *fail) MUST_USE;

/* Returns what becomes of a when the schema changes, with one reference: grants go with what they
 * are about, and the author (a role's id, or one of those above) gets all that applies to what is
 * new. a may be NULL, and then is the result. detailed: single functions and views count, too. */
struct access *access_follow(struct access *a, const struct schema *before,
                             const struct schema *after, uint32_t author, bool detailed);

/* --- CIDR groups: access_cidrs.c. In look-ups, a may be NULL ---------------------------------- */

const struct cidr_group *access_cidr_group(const struct access *a, struct bytes name);
/* Returns the range with the longest prefix, of any group, that contains the address, or NULL. The
 * address belongs only to the groups that have this range. */
const struct cidr *access_match_cidr(const struct access *a, struct cidr address);
/* Both are false if an argument is NULL. */
bool cidr_group_has(const struct cidr_group *g, const struct cidr *range);
bool cidr_group_equal(const struct cidr_group *g, const struct cidr_group *other);
/* True if the role is not restricted, or the address belongs to one of its groups. */
bool access_admits(const struct access *a, const struct access_role *r, struct cidr address);
/* Returns a role whose restriction names that group, or NULL. */
const struct access_role *access_cidr_group_user(const struct access *a, struct bytes name);
/* True if a has CIDR groups, or roles that are restricted to them. */
bool access_has_cidrs(const struct access *a);
/* Adds, replaces or drops a group in a snapshot that is being edited. It copies g, whose ranges may
 * be in any order and may repeat. ERR_INVALID for a bad name, or if there are too many groups. */
err_t access_set_cidr_group(struct access *a, const struct cidr_group *g,
                            struct fail *fail) MUST_USE;
/* Returns a new snapshot with that change. It refuses to drop a group if that would admit a role
 * from further addresses. */
err_t access_change_cidr_group(const struct access *a, const struct cidr_group *g,
                               struct access **out, struct fail *fail) MUST_USE;

/* --- Access keys: access_keys.c. In look-ups, a may be NULL ----------------------------------- */

static inline struct bytes access_key_id(const struct access_key *k)
{
    return bytes_of(k->id, sizeof k->id);
}
static inline struct bytes access_key_secret(const struct access_key *k)
{
    return bytes_of(k->secret, sizeof k->secret);
}
/* Returns the key with that id, or NULL. */
const struct access_key *access_find_key(const struct access *a, struct bytes id);
/* True if the text has the form of an id: 20 capital letters or digits. Other text that is given
 * as an id may be a secret, and must not be repeated. */
bool access_is_key_id(struct bytes text);
/* Gives a copy of the key to a role that is being edited. ERR_INVALID if the role has
 * ROLE_ACCESS_KEYS_MAX keys. */
err_t access_add_key(struct access *a, struct access_role *r, const struct access_key *key,
                     struct fail *fail) MUST_USE;
void access_drop_key(struct access_role *r, struct bytes id);

/* --- Bytes: access_codec.c -------------------------------------------------------------------- */

/* Equal snapshots have equal bytes. */
void access_encode(const struct access *a, struct buf *out);
/* The same without the secrets of access keys, for bytes that leave the cluster. */
void access_encode_without_secrets(const struct access *a, struct buf *out);
/* Bytes of any origin. ERR_CORRUPT with a message, or ERR_CONFIG when a newer version wrote them.
 * */
err_t access_decode(struct bytes b, struct access **out, struct fail *fail) MUST_USE;
/* What makes `to` of `from`, which may be NULL. */
void access_patch_encode(const struct access *from, const struct access *to, struct buf *out);
err_t access_patch_apply(const struct access *from, struct bytes patch, struct access **out,
                         struct fail *fail) MUST_USE;

#endif
