/* See access_change.h. Sources: Cassandra's CreateRoleStatement and its kin, CassandraRoleManager,
 * CassandraAuthorizer. */
#include "cql/plan/access/access_change.h"

#include "cql/base/order.h"
#include "cql/data/read.h"

#include <stdlib.h>

struct change {
    const struct ast_statement *s;
    const struct schema *schema;
    const struct requester *who;
    const struct schema_env *env;
    const struct access_key *new_key;
    struct access *next;
    struct fail *fail;
};

static err_t invalid(struct change *c, const char *before, struct bytes name, const char *after)
{
    return fail_set(c->fail, ERR_INVALID, "%s%.*s%s", before, BYTES_FMT(name), after);
}

/* --- Roles ------------------------------------------------------------------------------------ */

static bool is_known(const struct change *c, struct bytes datacenter)
{
    for (size_t i = 0; i < c->env->datacenters_count; i++)
        if (bytes_equal(c->env->datacenters[i], datacenter))
            return true;
    return false;
}

static err_t check_datacenters(struct change *c, const struct ast_role_option *o)
{
    struct buf all = buf_in(c->fail->arena);
    bool known = true;
    for (size_t i = 0; i < o->texts_count; i++) {
        known = known && is_known(c, o->texts[i]);
        buf_printf(&all, "%s%.*s", i ? ", " : "", BYTES_FMT(o->texts[i]));
    }
    return known ? OK
                 : invalid(c, "Invalid value(s) for DATACENTERS '[", buf_bytes(&all),
                           "]',All values must be valid datacenters");
}

static void put_listed(struct buf *out, size_t index, struct bytes name)
{
    enum { LISTED_MAX = 50 };
    if (index < LISTED_MAX)
        buf_printf(out, "%s%.*s", index ? ", " : "", BYTES_FMT(name));
    else if (index == LISTED_MAX)
        buf_put_str(out, ", ...");
}

static err_t check_cidr_groups(struct change *c, const struct ast_role_option *o)
{
    const struct access *a = c->who->access;
    struct buf text = buf_in(c->fail->arena);
    bool known = true;
    for (size_t i = 0; i < o->texts_count; i++) {
        known = known && access_cidr_group(a, o->texts[i]);
        put_listed(&text, i, o->texts[i]);
    }
    if (known)
        return OK;
    buf_put_str(&text, "]. Available CIDR Groups are: [");
    for (uint32_t i = 0; a && i < a->cidr_groups_count; i++)
        put_listed(&text, i, a->cidr_groups[i].name);
    return invalid(c, "Invalid CIDR group(s): [", buf_bytes(&text), "]");
}

/* Ours: Cassandra's roles have no options. Returns where the option stands in a role; NULL: there
 * is none of that name. */
static uint32_t *limit_of(struct access_role *r, struct bytes name)
{
    return bytes_equal_str(name, "max_requests_per_second") ? &r->requests_per_second_max
           : bytes_equal_str(name, "max_connections")       ? &r->connections_max
           : bytes_equal_str(name, "shares")                ? &r->shares
                                                            : NULL;
}

static bool read_limit(struct bytes text, uint32_t *out)
{
    uint64_t n = 0;
    for (size_t i = 0; i < text.n && n <= INT32_MAX; i++) {
        if (text.p[i] < '0' || text.p[i] > '9')
            return false;
        n = 10 * n + (uint64_t)(text.p[i] - '0');
    }
    *out = (uint32_t)n;
    return text.n && n <= INT32_MAX;
}

static err_t check_limits(struct change *c, const struct ast_role_option *o)
{
    struct access_role scratch;
    bool known = o == NULL || o->entries_count > 0;
    uint32_t n;
    for (size_t i = 0; o && i < o->entries_count; i++)
        known = known && limit_of(&scratch, o->entries[i].key.text) != NULL;
    if (!known)
        return fail_set(c->fail, ERR_INVALID,
                        "org.apache.cassandra.auth.CassandraRoleManager doesn't support OPTIONS");
    for (size_t i = 0; o && i < o->entries_count; i++) {
        struct bytes name = o->entries[i].key.text, text = o->entries[i].value.text;
        bool is_number = read_limit(text, &n);
        if (limit_of(&scratch, name) == &scratch.shares &&
            (!is_number || n == 0 || n > ROLE_SHARES_MAX))
            return fail_set(c->fail, ERR_INVALID, "shares must be a number from 1 to %d: '%.*s'",
                            ROLE_SHARES_MAX, BYTES_FMT(text));
        if (!is_number)
            return fail_set(c->fail, ERR_INVALID, "%.*s must be a number, 0 for no limit: '%.*s'",
                            BYTES_FMT(name), BYTES_FMT(text));
    }
    return OK;
}

static void set_limits(struct access_role *r, const struct ast_role_option *o)
{
    r->requests_per_second_max = r->connections_max = r->shares = 0;
    for (size_t i = 0; i < o->entries_count; i++)
        (void)read_limit(o->entries[i].value.text, limit_of(r, o->entries[i].key.text));
}

static err_t check_options(struct change *c, const struct ast_role *r)
{
    const struct ast_role_option *hash = role_option_of(r, AST_ROLE_HASHED_PASSWORD),
                                 *cidrs = role_option_of(r, AST_ROLE_CIDRS),
                                 *datacenters = role_option_of(r, AST_ROLE_DATACENTERS);
    TRY(check_limits(c, role_option_of(r, AST_ROLE_OPTIONS)));
    if (hash && !access_hash_is_sound(hash->text))
        return fail_set(c->fail, ERR_INVALID, "Invalid hashed password value. Please use jBcrypt.");
    if (cidrs && !c->who->is_restore)
        TRY(check_cidr_groups(c, cidrs));
    ensure(role_option_of(r, AST_ROLE_PASSWORD) == NULL); /* hashed before */
    return datacenters ? check_datacenters(c, datacenters) : OK;
}

/* Returns the option's texts in ascending order, each once. */
static struct bytes *names_of(struct change *c, const struct ast_role_option *o,
                              uint32_t *count_out)
{
    struct bytes *names = arena_array(&c->next->arena, struct bytes, o->texts_count);
    uint32_t count = 0;
    for (size_t i = 0; i < o->texts_count; i++)
        names[i] = arena_dup(&c->next->arena, o->texts[i]);
    qsort(names, o->texts_count, sizeof *names, order_bytes);
    for (size_t i = 0; i < o->texts_count; i++)
        if (i == 0 || !bytes_equal(names[i], names[count - 1]))
            names[count++] = names[i];
    *count_out = count;
    return names;
}

static void set_options(struct change *c, struct access_role *r, const struct ast_role *from)
{
    for (size_t i = 0; i < from->options_count; i++) {
        const struct ast_role_option *o = &from->options[i];
        if (o->kind == AST_ROLE_SUPERUSER)
            r->superuser = o->flag;
        else if (o->kind == AST_ROLE_LOGIN)
            r->login = o->flag;
        else if (o->kind == AST_ROLE_DATACENTERS)
            r->datacenters = names_of(c, o, &r->datacenters_count);
        else if (o->kind == AST_ROLE_CIDRS)
            r->cidr_groups = names_of(c, o, &r->cidr_groups_count);
        else if (o->kind == AST_ROLE_OPTIONS)
            set_limits(r, o);
        if (o->kind != AST_ROLE_HASHED_PASSWORD)
            continue;
        r->hash = arena_dup(&c->next->arena, o->text);
        r->changed_s = wall_s(c->env->now);
    }
}

static err_t create_role(struct change *c)
{
    const struct ast_role *r = &c->s->role;
    struct bytes name = r->name.text;
    TRY(check_options(c, r));
    if (name.n == 0)
        return fail_set(c->fail, ERR_INVALID, "Role name can't be an empty string");
    if (name.n > ROLE_NAME_BYTES_MAX)
        return fail_set(c->fail, ERR_INVALID, "Role names have at most %d bytes",
                        ROLE_NAME_BYTES_MAX);
    if (access_role_named(c->who->access, name))
        return r->if_exists ? OK : invalid(c, "", name, " already exists");
    c->next = access_copy(c->who->access);
    struct access_role *role = access_add_role(c->next, name);
    role->login = c->s->kind == AST_CREATE_USER;
    set_options(c, role, r);
    if (c->who->access == NULL)
        role->changed_s = 0;
    struct access_role *author = access_edit_role(c->next, c->who->role);
    struct bytes resource = resource_role(&c->next->arena, name);
    if (author)
        access_grant(c->next, author, resource, resource_permissions(resource));
    return OK;
}

static err_t alter_role(struct change *c)
{
    const struct ast_role *r = &c->s->role;
    TRY(check_options(c, r));
    if (r->options_count == 0)
        return fail_set(c->fail, ERR_INVALID, "ALTER [ROLE|USER] can't be empty");
    const struct access_role *role = access_role_named(c->who->access, r->name.text);
    if (role == NULL)
        return r->if_exists ? OK : invalid(c, "Role ", r->name.text, " doesn't exist");
    c->next = access_copy(c->who->access);
    set_options(c, access_edit_role(c->next, role->id), r);
    return OK;
}

static err_t drop_role(struct change *c)
{
    const struct ast_role *r = &c->s->role;
    const struct access_role *role = access_role_named(c->who->access, r->name.text);
    if (role == NULL)
        return r->if_exists ? OK : invalid(c, "", r->name.text, " doesn't exist");
    if (role->id == c->who->role)
        return fail_set(c->fail, ERR_INVALID, "Cannot DROP primary role for current login");
    c->next = access_copy(c->who->access);
    access_drop_role(c->next, role->id);
    return OK;
}

/* True if the one role has the other, by way of others too. */
static bool has_role(const struct change *c, uint32_t id, uint32_t granted)
{
    struct arena a;
    uint32_t count;
    bool has = false;
    arena_init(&a, 256);
    const struct access_role **all = access_closure(c->who->access, id, &a, &count);
    for (uint32_t i = 0; i < count; i++)
        has |= all[i]->id == granted;
    arena_free(&a);
    return has;
}

static err_t grant_role(struct change *c)
{
    const struct ast_grant_role *g = &c->s->grant_role;
    const struct access_role *role = access_role_named(c->who->access, g->role.text),
                             *grantee = access_role_named(c->who->access, g->grantee.text);
    if (role == NULL)
        return invalid(c, "", g->role.text, " doesn't exist");
    if (grantee == NULL)
        return invalid(c, "", g->grantee.text, " doesn't exist");
    bool is_grant = c->s->kind == AST_GRANT_ROLE, direct = false;
    for (uint32_t i = 0; i < grantee->member_of_count; i++)
        direct |= grantee->member_of[i] == role->id;
    if (is_grant && has_role(c, grantee->id, role->id))
        return fail_set(c->fail, ERR_INVALID, "%.*s is a member of %.*s", BYTES_FMT(grantee->name),
                        BYTES_FMT(role->name));
    if (is_grant && has_role(c, role->id, grantee->id))
        return fail_set(c->fail, ERR_INVALID, "%.*s is a member of %.*s", BYTES_FMT(role->name),
                        BYTES_FMT(grantee->name));
    if (!is_grant && !direct && role != grantee)
        return fail_set(c->fail, ERR_INVALID, "%.*s is not a member of %.*s",
                        BYTES_FMT(grantee->name), BYTES_FMT(role->name));
    c->next = access_copy(c->who->access);
    struct access_role *edited = access_edit_role(c->next, grantee->id);
    if (is_grant)
        access_join_role(c->next, edited, role->id);
    else
        access_leave_role(edited, role->id);
    return OK;
}

/* --- Access keys ------------------------------------------------------------------------------ */

static err_t check_key_id(struct bytes id, struct fail *fail)
{
    return access_is_key_id(id)
               ? OK
               : fail_set(fail, ERR_INVALID,
                          "The id of an access key has %d capital letters or digits",
                          ACCESS_KEY_ID_BYTES);
}

err_t access_given_key(const struct ast_statement *s, struct access_key *out, struct fail *fail)
{
    static const char base64[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    struct bytes id = s->access_key.id, secret = s->access_key.secret;
    bool is_secret = secret.n == ACCESS_KEY_SECRET_BYTES;
    TRY(check_key_id(id, fail));
    for (size_t i = 0; is_secret && i < secret.n; i++)
        is_secret = memchr(base64, secret.p[i], strlen(base64)) != NULL;
    if (!is_secret)
        return fail_set(fail, ERR_INVALID,
                        "The secret of an access key has %d characters, which are letters, digits, "
                        "+ or /",
                        ACCESS_KEY_SECRET_BYTES);
    *out = (struct access_key){.has_secret = true};
    memcpy(out->id, id.p, id.n);
    memcpy(out->secret, secret.p, secret.n);
    return OK;
}

struct bytes access_text_without_secret(const struct ast_statement *s, struct arena *a)
{
    struct ast_statement copy = *s;
    struct buf text = buf_in(a);
    copy.access_key.secret = bytes_str("*******");
    if (!access_is_key_id(s->access_key.id))
        copy.access_key.id = copy.access_key.secret;
    ast_print(&text, &copy);
    return buf_bytes(&text);
}

static err_t create_key(struct change *c)
{
    struct bytes name = c->s->access_key.role.text;
    const struct access_role *role = access_role_named(c->who->access, name);
    const struct access_key *other = access_find_key(c->who->access, access_key_id(c->new_key));
    if (role == NULL)
        return invalid(c, "Role ", name, " doesn't exist");
    if (other)
        return invalid(c, "Access key ", access_key_id(other), " already exists");
    struct access_key key = *c->new_key;
    key.created_s = wall_s(c->env->now);
    c->next = access_copy(c->who->access);
    if (!role->login && c->env->warnings)
        value_put(c->env->warnings,
                  arena_printf(c->fail->arena,
                               "The key will not work until role %.*s has LOGIN = true",
                               BYTES_FMT(name)));
    return access_add_key(c->next, access_edit_role(c->next, role->id), &key, c->fail);
}

static err_t drop_key(struct change *c)
{
    struct bytes id = c->s->access_key.id;
    const struct access_key *key = access_find_key(c->who->access, id);
    TRY(check_key_id(id, c->fail));
    if (key == NULL)
        return c->s->access_key.if_exists ? OK : invalid(c, "Access key ", id, " doesn't exist");
    c->next = access_copy(c->who->access);
    access_drop_key(access_edit_role(c->next, key->role), id);
    return OK;
}

/* --- Permissions ------------------------------------------------------------------------------ */

/* Every node makes these up out of what it knows. */
static bool is_virtual(const struct schema *schema, struct bytes keyspace)
{
    const struct keyspace *ks = schema_keyspace(schema, keyspace);
    return ks && ks->is_virtual;
}

static void warn_of(struct change *c, const char *what, uint32_t permissions, struct bytes role,
                    struct bytes resource)
{
    struct buf text = buf_in(c->fail->arena);
    bool any = false;
    if (permissions == 0 || c->env->warnings == NULL)
        return;
    buf_printf(&text, "Role '%.*s' was %s ", BYTES_FMT(role), what);
    for (int p = 0; p < PERMISSION_COUNT; p++)
        if (permissions & 1u << p) {
            buf_printf(&text, "%s%s", any ? ", " : "", permission_name((enum permission)p));
            any = true;
        }
    buf_put_str(&text, " on ");
    needs_print_resource(resource, c->schema, &text);
    value_put(c->env->warnings, buf_bytes(&text));
}

/* A REVOKE would otherwise seem to have taken away a permission for which it finds no grant. */
static err_t check_gone(struct change *c, const struct access_role *role, struct bytes resource,
                        uint32_t permissions)
{
    struct access_source source;
    if (!access_revoke_misses(c->who->access, role->id, resource, permissions, &source))
        return OK;
    struct buf text = buf_in(c->fail->arena);
    buf_printf(&text, "Role '%.*s' was not granted %s on ", BYTES_FMT(role->name),
               permission_name(source.permission));
    needs_print_resource(resource, c->schema, &text);
    if (bytes_is_null(source.resource)) {
        buf_printf(&text, ", but has it because '%.*s' is a superuser",
                   BYTES_FMT(source.holder->name));
    } else {
        buf_put_str(&text, ", but has it through the grant on ");
        needs_print_resource(source.resource, c->schema, &text);
        buf_printf(&text, " to '%.*s'", BYTES_FMT(source.holder->name));
    }
    return invalid(c, "", buf_bytes(&text),
                   ". Nothing was revoked: remove that first, or name only the other permissions");
}

static err_t change_permissions(struct change *c)
{
    const struct ast_permissions *g = &c->s->permissions;
    const uint32_t for_systems =
        1u << PERMISSION_SELECT | 1u << PERMISSION_DESCRIBE | 1u << PERMISSION_ALTER;
    const struct access_role *role = access_role_named(c->who->access, g->role.text);
    if (role == NULL)
        return invalid(c, "Role ", g->role.text, " doesn't exist");
    struct bytes resource =
                     needs_resource(&g->resource, c->schema, c->who->keyspace, c->fail->arena),
                 ks = resource_keyspace(resource);
    if (resource.p[0] == 'f' && access_is_system_keyspace(ks))
        return fail_set(c->fail, ERR_INVALID,
                        "Altering permissions on builtin functions is not supported");
    if (!needs_resource_exists(resource, c->schema, c->who->access)) {
        struct buf text = buf_in(c->fail->arena);
        resource_print(resource, &text);
        return invalid(c, "Resource ", buf_bytes(&text), " doesn't exist");
    }
    uint32_t wanted = g->permissions & resource_permissions(resource);
    bool is_grant = c->s->kind == AST_GRANT_PERMISSIONS;
    if (is_grant && access_is_system_keyspace(ks) && resource.p[0] == 'd' &&
        !is_virtual(c->schema, ks) && (wanted & ~for_systems))
        return fail_set(c->fail, ERR_UNAUTHORIZED,
                        "Granting permissions on system keyspaces is strictly limited, this "
                        "operation is not permitted");
    if (!is_grant && !c->who->is_restore)
        TRY(check_gone(c, role, resource, wanted));
    struct access *next = access_copy(c->who->access);
    struct access_role *edited = access_edit_role(next, role->id);
    uint32_t done = is_grant ? access_grant(next, edited, resource, wanted)
                             : access_revoke(next, edited, resource, wanted);
    if (done)
        c->next = next;
    else
        access_unref(next);
    warn_of(c, is_grant ? "already granted" : "not granted", wanted & ~done, role->name, resource);
    return OK;
}

/* --- All -------------------------------------------------------------------------------------- */

static err_t change(struct change *c)
{
    switch (c->s->kind) {
    case AST_CREATE_ROLE:
    case AST_CREATE_USER: return create_role(c);
    case AST_ALTER_ROLE:
    case AST_ALTER_USER: return alter_role(c);
    case AST_DROP_ROLE:
    case AST_DROP_USER: return drop_role(c);
    case AST_GRANT_ROLE:
    case AST_REVOKE_ROLE: return grant_role(c);
    case AST_CREATE_ACCESS_KEY: return create_key(c);
    case AST_DROP_ACCESS_KEY: return drop_key(c);
    default: return change_permissions(c);
    }
}

err_t plan_access_change(const struct ast_statement *s, const struct schema *schema,
                         const struct requester *who, const struct schema_env *env,
                         const struct access_key *new_key, struct access **out, struct fail *fail)
{
    struct change c = {
        .s = s, .schema = schema, .who = who, .env = env, .new_key = new_key, .fail = fail};
    *out = NULL;
    err_t err = change(&c);
    if (err == OK && c.next)
        err = access_finish(c.next, fail);
    if (err == OK)
        *out = c.next;
    else
        access_unref(c.next);
    return err;
}

/* --- Passwords -------------------------------------------------------------------------------- */

static bool sets_password(const struct ast_statement *s)
{
    return s->kind == AST_CREATE_ROLE || s->kind == AST_CREATE_USER || s->kind == AST_ALTER_ROLE ||
           s->kind == AST_ALTER_USER;
}

struct bytes access_password(const struct ast_statement *s)
{
    const struct ast_role_option *o =
        sets_password(s) ? role_option_of(&s->role, AST_ROLE_PASSWORD) : NULL;
    return o ? o->text : BYTES_NULL;
}

err_t access_password_rests(const struct ast_statement *s, const struct access *access,
                            int64_t now_s, struct fail *fail)
{
    const struct access_role *r = access_role_named(access, s->role.name.text);
    bool is_alter = s->kind == AST_ALTER_ROLE || s->kind == AST_ALTER_USER;
    if (!is_alter || r == NULL || now_s < r->changed_s || now_s - r->changed_s >= PASSWORD_REST_S)
        return OK;
    return fail_set(fail, ERR_OVERLOADED, "Password for role %.*s can only be changed every %dms.",
                    BYTES_FMT(r->name), PASSWORD_REST_S * 1000);
}

bool access_generates_password(const struct ast_statement *s)
{
    return sets_password(s) && role_option_of(&s->role, AST_ROLE_GENERATED_PASSWORD);
}

bool access_generates_name(const struct ast_statement *s)
{
    return s->kind == AST_CREATE_ROLE && !ast_name_present(s->role.name);
}

/* The OPTIONS that are about a generated name. */
enum { NAME_PREFIX, NAME_SUFFIX, NAME_SIZE, NAME_OPTIONS };

static int name_option_of(const struct ast_property_entry *e)
{
    static const char *const names[] = {"name_prefix", "name_suffix", "name_size"};
    int i = 0;
    while (i < NAME_OPTIONS && !bytes_equal_str(e->key.text, names[i]))
        i++;
    return i;
}

err_t access_generate_name(const struct ast_statement *s, struct prng *random, struct bytes *out,
                           struct fail *fail)
{
    enum { SIZE_MIN = 10, SIZE_MOST = 32 };
    const struct ast_role_option *o = role_option_of(&s->role, AST_ROLE_OPTIONS);
    struct bytes given[NAME_OPTIONS + 1] = {bytes_str(""), bytes_str("")};
    uint32_t size = SIZE_MOST;
    for (size_t i = 0; o && i < o->entries_count; i++)
        given[name_option_of(&o->entries[i])] = o->entries[i].value.text;
    if (given[NAME_SIZE].p && !read_limit(given[NAME_SIZE], &size))
        return fail_set(fail, ERR_INVALID, "Value of name_size parameter has to be a number.");
    if (size < SIZE_MIN || size > SIZE_MOST)
        return fail_set(fail, ERR_INVALID, "Value of name_size parameter has to be at %s %d.",
                        size < SIZE_MIN ? "least" : "most", size < SIZE_MIN ? SIZE_MIN : SIZE_MOST);
    char digits[SIZE_MOST];
    for (uint32_t i = 0; i < size; i++)
        digits[i] = "0123456789abcdef"[prng_below(random, 16)];
    *out = arena_printf(fail->arena, "%.*s%.*s%.*s", BYTES_FMT(given[NAME_PREFIX]), (int)size,
                        digits, BYTES_FMT(given[NAME_SUFFIX]));
    return OK;
}

/* Returns false if no entry is left. */
static bool drop_name_options(struct ast_role_option *o, struct arena *a)
{
    const struct ast_role_option all = *o;
    o->entries = arena_array(a, struct ast_property_entry, all.entries_count + 1);
    o->entries_count = 0;
    for (size_t i = 0; i < all.entries_count; i++)
        if (name_option_of(&all.entries[i]) == NAME_OPTIONS)
            o->entries[o->entries_count++] = all.entries[i];
    return o->entries_count > 0;
}

struct bytes access_hashed_text(const struct ast_statement *s, struct bytes name, struct bytes hash,
                                struct arena *a)
{
    struct ast_statement copy = *s;
    struct ast_role_option *options = arena_array(a, struct ast_role_option, s->role.options_count);
    copy.role.options_count = 0;
    for (size_t i = 0; i < s->role.options_count; i++) {
        struct ast_role_option o = s->role.options[i];
        if (o.kind == AST_ROLE_PASSWORD || o.kind == AST_ROLE_GENERATED_PASSWORD)
            o = (struct ast_role_option){.kind = AST_ROLE_HASHED_PASSWORD, .text = hash};
        if (o.kind != AST_ROLE_OPTIONS || !access_generates_name(s) || drop_name_options(&o, a))
            options[copy.role.options_count++] = o;
    }
    if (access_generates_name(s))
        copy.role.name = (struct ast_name){name, true};
    copy.role.options = options;
    struct buf text = buf_in(a);
    ast_print(&text, &copy);
    return buf_bytes(&text);
}
