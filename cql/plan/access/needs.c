/* See needs.h. Sources: Cassandra's ClientState and the authorize() of its statements. Marked as
 * ours: what concerns a superuser's role only superusers may do, as its password is as good as the
 * role itself. */
#include "cql/plan/access/needs.h"

#include "cql/plan/type_resolve.h"
#include "cql/plan/write/condition.h"
#include "cql/plan/write/constraint.h"
#include "cql/plan/write/transaction_priv.h"
#include "cql/schema/cdc.h"
#include "cql/schema/index.h"
#include "cql/schema/table_label.h"

struct check {
    const struct requester *who;
    const struct schema *schema;
    struct arena *arena;
    struct fail *fail;
};

struct bytes requester_name(const struct requester *who)
{
    const struct access_role *r = access_role(who->access, who->role);
    return r ? r->name : bytes_str(who->role == ROLE_OWNER ? "owner" : "anonymous");
}

static bool is_super(const struct check *c)
{
    return access_is_superuser(c->who->access, c->who->role);
}

static err_t refuse(const struct check *c, const char *what)
{
    return fail_set(c->fail, ERR_UNAUTHORIZED, "%s", what);
}

static bool is_permitted(const struct check *c, enum permission p, struct bytes resource)
{
    return !c->who->checks_permissions || access_permits(c->who->access, c->who->role, p, resource);
}

static err_t need(const struct check *c, enum permission p, struct bytes resource)
{
    if (is_permitted(c, p, resource))
        return OK;
    struct buf text = buf_in(c->arena);
    needs_print_resource(resource, c->schema, &text);
    return fail_set(
        c->fail, ERR_UNAUTHORIZED, "User %.*s has no %s permission on %.*s or any of its parents",
        BYTES_FMT(requester_name(c->who)), permission_name(p), BYTES_FMT(buf_bytes(&text)));
}

/* --- Data ------------------------------------------------------------------------------------- */

bool needs_guard(const struct table *t)
{
    return bytes_equal_str(t->keyspace, "system_views") && bytes_equal_str(t->name, "lost_writes");
}

/* What drivers and tools rely on; and tables of which a reader gets the rows that he may read. */
static bool is_readable_by_all(const struct table *t)
{
    static const char *const system[] = {"local", "peers", "peers_v2", "size_estimates",
                                         "table_estimates"};
    if (bytes_equal_str(t->keyspace, "system_schema") ||
        bytes_equal_str(t->keyspace, "system_virtual_schema") ||
        bytes_equal_str(t->keyspace, "system_traces") || needs_guard(t) || table_tells_streams(t))
        return true;
    for (size_t i = 0; i < sizeof system / sizeof *system; i++)
        if (bytes_equal_str(t->keyspace, "system") && bytes_equal_str(t->name, system[i]))
            return true;
    return bytes_equal_str(t->keyspace, "system_views") &&
           bytes_equal_str(t->name, "continuous_backup");
}

/* A view, and a log, shows what its base table holds. */
static err_t need_table(const struct check *c, enum permission p, const struct table *t)
{
    const struct mview *v =
        t->kind == TABLE_KIND_VIEW ? schema_view(c->schema, t->keyspace, t->name) : NULL;
    if (p == PERMISSION_SELECT && is_readable_by_all(t))
        return OK;
    return need(c, p, resource_data(c->arena, t->keyspace, v ? v->base : cdc_base_name(t)));
}

/* Whoever calls an aggregate calls what it is made of. */
static err_t need_function(const struct check *c, enum permission p, const struct user_function *f)
{
    TRY(need(c, p, resource_function(c->arena, f->keyspace, f->signature)));
    if (!f->is_aggregate || p != PERMISSION_EXECUTE)
        return OK;
    const struct type **args = arena_array(c->arena, const struct type *, f->args_count + 1u);
    args[0] = f->state;
    for (uint16_t i = 0; i < f->args_count; i++)
        args[i + 1] = f->args[i];
    const struct user_function *parts[] = {
        schema_function(c->schema, f->keyspace, f->sfunc, args, f->args_count + 1u),
        f->finalfunc.p ? schema_function(c->schema, f->keyspace, f->finalfunc, args, 1) : NULL};
    for (int i = 0; i < 2; i++)
        if (parts[i])
            TRY(need(c, p, resource_function(c->arena, f->keyspace, parts[i]->signature)));
    return OK;
}

static err_t need_called(const struct check *c, const struct statement *s)
{
    for (const struct used_function *u = s->functions; u; u = u->next) {
        if (u->resource.n == 0)
            continue;
        const struct user_function *f = schema_function_signed(
            c->schema, resource_keyspace(u->resource), resource_signature(u->resource));
        if (f)
            TRY(need_function(c, PERMISSION_EXECUTE, f));
    }
    return OK;
}

static bool sees_values(const struct check *c, const struct table *t)
{
    return is_permitted(c, PERMISSION_UNMASK, resource_data(c->arena, t->keyspace, t->name));
}

/* Who could compare a value with others would find it out. queried has a place for each column. */
static err_t need_masked(const struct check *c, const struct table *t, const bool *queried)
{
    struct buf names = buf_in(c->arena);
    for (uint16_t i = 0; i < t->columns_count; i++)
        if (queried[i] && t->columns[i].mask)
            buf_printf(&names, "%s%.*s", names.n ? ", " : "", BYTES_FMT(t->columns[i].name));
    if (names.n == 0 || sees_values(c, t) ||
        is_permitted(c, PERMISSION_SELECT_MASKED, resource_data(c->arena, t->keyspace, t->name)))
        return OK;
    return fail_set(c->fail, ERR_UNAUTHORIZED,
                    "User %.*s has no UNMASK nor SELECT_MASKED permission on table %.*s.%.*s, "
                    "cannot query masked columns [%.*s]",
                    BYTES_FMT(requester_name(c->who)), BYTES_FMT(t->keyspace), BYTES_FMT(t->name),
                    BYTES_FMT(buf_bytes(&names)));
}

static bool selects_context(const struct selector *s)
{
    for (size_t i = 0; s && i < s->args_count; i++)
        if (selects_context(s->args[i]))
            return true;
    return s && s->kind == SELECTOR_CONTEXT;
}

/* Ours: a function in GROUP BY gets the real value, and context() has a hash of the real key, with
 * which guesses could be compared. */
static void note_computed(const struct select *q, bool *queried)
{
    const struct table *t = q->table;
    if (q->group_selector)
        queried[t->pk_count + q->group_ck - 1] = true;
    for (size_t i = 0; i < q->selectors_count; i++)
        if (selects_context(q->selectors[i]))
            memset(queried, true, (size_t)t->pk_count + t->ck_count);
}

/* Hints and logged batches are writes of any table, as they were sent. */
static bool holds_writes(const struct table *t)
{
    return t->kind == TABLE_KIND_LOCAL &&
           (bytes_equal_str(t->name, "hints") || bytes_equal_str(t->name, "batches"));
}

static err_t need_select(const struct check *c, const struct statement *s)
{
    const struct table *t = s->table;
    const struct restrictions *w = s->select->where;
    TRY(need_table(c, PERMISSION_SELECT, t));
    if (t->logs_masked) /* a log has no masks of its own */
        TRY(need_table(c, PERMISSION_UNMASK, t));
    if (c->who->has_masks && holds_writes(t))
        TRY(need(c, PERMISSION_UNMASK, bytes_str("data")));
    TRY(need_called(c, s));
    if (!s->has_masks)
        return OK;
    bool *queried = arena_array(c->arena, bool, t->columns_count);
    for (uint16_t i = 0; i < t->pk_count; i++)
        queried[i] = w->pk[i] || w->token;
    for (uint16_t i = 0; i < t->ck_count; i++)
        queried[t->pk_count + i] = w->ck[i] != NULL;
    for (size_t i = 0; i < w->others_count; i++)
        queried[w->others[i]->columns[0]->index] = true;
    note_computed(s->select, queried);
    return need_masked(c, t, queried);
}

static void note_constrained(const struct modify *m, const struct modify_ops *ops, bool *queried)
{
    for (size_t i = 0; i < ops->count; i++)
        if (modify_op_computes(&ops->items[i]) && constraints_compare(m, ops->items[i].column))
            queried[ops->items[i].column->index] = true;
}

/* Ours: Cassandra lets everybody compare in an IF. Whether there is a row may be asked, as there,
 * by who may read and write, though its key is masked. A constraint on `c = c - ?` compares the
 * stored value with the client's just as well. */
static err_t need_compared(const struct check *c, const struct modify *m)
{
    bool *queried = arena_array(c->arena, bool, m->table->columns_count);
    for (size_t i = 0; m->conditions && i < m->conditions->count; i++)
        queried[m->conditions->items[i].column->index] = true;
    note_constrained(m, &m->regular, queried);
    note_constrained(m, &m->statics, queried);
    return need_masked(c, m->table, queried);
}

/* A write goes into the views of its table, which show what was there. */
static err_t need_views(const struct check *c, const struct table *t)
{
    const struct mview *v = schema_view_of(c->schema, t);
    if (v == NULL || t->items) /* the indexes of items have no permissions of their own */
        return OK;
    TRY(need_table(c, PERMISSION_SELECT, t));
    for (size_t i = 0; (v = schema_next_view(c->schema, t->ks, &i));)
        if (uuid_equal(&v->base_id, &t->id))
            TRY(need(c, PERMISSION_MODIFY, resource_data(c->arena, v->keyspace, v->name)));
    return OK;
}

static err_t need_modify(const struct check *c, const struct statement *s)
{
    for (uint16_t i = 0; i < s->modifies_count; i++) {
        TRY(need_table(c, PERMISSION_MODIFY, s->modifies[i]->table));
        /* Conditions can be used to find out what is there. */
        if (s->is_conditional)
            TRY(need_table(c, PERMISSION_SELECT, s->modifies[i]->table));
        if (s->has_masks)
            TRY(need_compared(c, s->modifies[i]));
        TRY(need_views(c, s->modifies[i]->table));
    }
    return need_called(c, s);
}

/* Values that are compared, or copied into other rows, are the real ones. */
static err_t need_transaction(const struct check *c, const struct statement *s)
{
    for (uint16_t i = 0; i < s->selects_count; i++) {
        TRY(need_select(c, s->selects[i]));
        if (i < s->transaction->lets_count && s->transaction->unmasks[i])
            TRY(need_table(c, PERMISSION_UNMASK, s->selects[i]->table));
    }
    return need_modify(c, s);
}

/* --- Schema ----------------------------------------------------------------------------------- */

/* Where there is no keyspace, or it is the system's, the statement itself says what is wrong. */
static err_t need_in(const struct check *c, enum permission p, const struct ast_qualified_name *n,
                     struct bytes table)
{
    struct bytes ks = ast_name_present(n->keyspace) ? n->keyspace.text : c->who->keyspace;
    if (bytes_is_null(ks) || access_is_system_keyspace(ks))
        return OK;
    const struct table *t = schema_table(c->schema, ks, table);
    return need(c, p, resource_data(c->arena, ks, t ? cdc_base_name(t) : table));
}

/* Returns null if there is none; then the statement itself says so. */
static struct bytes keyspace_of(const struct check *c, const struct ast_qualified_name *n)
{
    return ast_name_present(n->keyspace) ? n->keyspace.text : c->who->keyspace;
}

/* Returns the function of these argument types, which are as written; NULL if there is none. */
static const struct user_function *find_function(const struct schema *s, struct bytes keyspace,
                                                 struct bytes name, const struct ast_types *types,
                                                 struct arena *a)
{
    const struct type **args = arena_array(a, const struct type *, types->items_count + 1);
    struct fail fail = {.arena = a};
    if (bytes_is_null(keyspace) || !(s->marks & SCHEMA_HAS_FUNCTIONS))
        return NULL;
    for (size_t i = 0; i < types->items_count; i++)
        if (plan_resolve_type(types->items[i], s, keyspace, a, &args[i], &fail) != OK)
            return NULL;
    return schema_function(s, keyspace, name, args, types->items_count);
}

/* CREATE: `types` are the arguments'. */
static err_t need_creation(const struct check *c, const struct ast_qualified_name *n,
                           const struct ast_types *types, bool replaces)
{
    struct bytes ks = keyspace_of(c, n);
    const struct user_function *f =
        replaces ? find_function(c->schema, ks, n->name.text, types, c->arena) : NULL;
    if (bytes_is_null(ks))
        return OK;
    return f ? need_function(c, PERMISSION_ALTER, f)
             : need(c, PERMISSION_CREATE, resource_functions(c->arena, ks));
}

static err_t need_for_function(const struct check *c, const struct ast_create_function *cf)
{
    struct ast_types types = {arena_array(c->arena, struct ast_type *, cf->args_count),
                              cf->args_count};
    for (size_t i = 0; i < cf->args_count; i++)
        types.items[i] = cf->args[i].type;
    return need_creation(c, &cf->name, &types, cf->or_replace);
}

static err_t need_for_aggregate(const struct check *c, const struct ast_create_aggregate *ca)
{
    struct bytes ks = keyspace_of(c, &ca->name);
    struct ast_types with_state = {
        arena_array(c->arena, struct ast_type *, ca->args.items_count + 1),
        ca->args.items_count + 1};
    struct ast_types state = {with_state.items, 1};
    with_state.items[0] = ca->stype;
    for (size_t i = 0; i < ca->args.items_count; i++)
        with_state.items[i + 1] = ca->args.items[i];
    TRY(need_creation(c, &ca->name, &ca->args, ca->or_replace));
    const struct user_function *parts[] = {
        find_function(c->schema, ks, ca->sfunc.text, &with_state, c->arena),
        ast_name_present(ca->finalfunc)
            ? find_function(c->schema, ks, ca->finalfunc.text, &state, c->arena)
            : NULL};
    for (int i = 0; i < 2; i++)
        if (parts[i])
            TRY(need_function(c, PERMISSION_EXECUTE, parts[i]));
    return OK;
}

/* DROP: all that are meant. */
static err_t need_drop(const struct check *c, const struct ast_drop *d)
{
    struct bytes ks = keyspace_of(c, &d->name);
    const struct user_function *f;
    if (d->args_given) {
        f = find_function(c->schema, ks, d->name.name.text, &d->args, c->arena);
        return f ? need_function(c, PERMISSION_DROP, f) : OK;
    }
    const struct keyspace *in = bytes_is_null(ks) ? NULL : schema_keyspace(c->schema, ks);
    for (size_t i = 0; in && (f = schema_next_function(c->schema, in, &i));)
        if (bytes_equal(f->name, d->name.name.text))
            TRY(need_function(c, PERMISSION_DROP, f));
    return OK;
}

static err_t need_view(const struct check *c, const struct ast_qualified_name *n)
{
    struct bytes ks = ast_name_present(n->keyspace) ? n->keyspace.text : c->who->keyspace;
    const struct mview *v = bytes_is_null(ks) ? NULL : schema_view(c->schema, ks, n->name.text);
    return v ? need(c, PERMISSION_ALTER, resource_data(c->arena, ks, v->base)) : OK;
}

/* Of the table that has the index. */
static err_t need_index(const struct check *c, const struct ast_qualified_name *n)
{
    struct bytes ks = ast_name_present(n->keyspace) ? n->keyspace.text : c->who->keyspace;
    const struct table *t;
    if (bytes_is_null(ks) || schema_index(c->schema, ks, n->name.text, &t) == NULL)
        return OK;
    return need(c, PERMISSION_ALTER, resource_data(c->arena, ks, t->name));
}

static err_t need_keyspace(const struct check *c, enum permission p, struct bytes name)
{
    if (access_is_system_keyspace(name) && p != PERMISSION_ALTER)
        return OK;
    return need(c, p, resource_data(c->arena, name, BYTES_NULL));
}

static err_t check_schema(const struct check *c, const struct ast_statement *s)
{
    const struct bytes all = bytes_str("*");
    switch (s->kind) {
    case AST_CREATE_KEYSPACE: return need(c, PERMISSION_CREATE, bytes_str("data"));
    case AST_ALTER_KEYSPACE: return need_keyspace(c, PERMISSION_ALTER, s->keyspace.name.text);
    case AST_DROP_KEYSPACE: return need_keyspace(c, PERMISSION_DROP, s->keyspace.name.text);
    case AST_CREATE_TABLE:
        if (ast_name_present(s->create_table.like.name))
            TRY(need_in(c, PERMISSION_SELECT, &s->create_table.like,
                        s->create_table.like.name.text));
        return need_in(c, PERMISSION_CREATE, &s->create_table.name, all);
    case AST_COMMENT:
    case AST_SECURITY_LABEL:
        return need_in(c, PERMISSION_ALTER, &s->note.name,
                       s->note.target >= AST_NOTE_TYPE ? all : s->note.name.name.text);
    case AST_ALTER_TABLE:
        return need_in(c, PERMISSION_ALTER, &s->alter_table.name, s->alter_table.name.name.text);
    case AST_DROP_TABLE: return need_in(c, PERMISSION_DROP, &s->drop.name, s->drop.name.name.text);
    case AST_CREATE_TYPE: return need_in(c, PERMISSION_CREATE, &s->create_type.name, all);
    case AST_ALTER_TYPE: return need_in(c, PERMISSION_ALTER, &s->alter_type.name, all);
    case AST_DROP_TYPE: return need_in(c, PERMISSION_DROP, &s->drop.name, all);
    case AST_CREATE_INDEX:
        return need_in(c, PERMISSION_ALTER, &s->create_index.table,
                       s->create_index.table.name.text);
    case AST_CREATE_VIEW:
        return need_in(c, PERMISSION_ALTER, &s->create_view.base, s->create_view.base.name.text);
    case AST_DROP_INDEX: return need_index(c, &s->drop.name);
    case AST_DROP_VIEW: return need_view(c, &s->drop.name);
    case AST_ALTER_VIEW: return need_view(c, &s->alter_view.name);
    case AST_CREATE_FUNCTION: return need_for_function(c, &s->create_function);
    case AST_CREATE_AGGREGATE: return need_for_aggregate(c, &s->create_aggregate);
    case AST_DROP_FUNCTION:
    case AST_DROP_AGGREGATE: return need_drop(c, &s->drop);
    case AST_CREATE_TRIGGER:
    case AST_DROP_TRIGGER:
        if (!c->who->checks_permissions || is_super(c))
            return OK;
        return refuse(c, s->kind == AST_CREATE_TRIGGER
                             ? "Only superusers are allowed to perform CREATE TRIGGER queries"
                             : "Only superusers are allowed to perform DROP TRIGGER queries");
    default: return OK;
    }
}

/* --- Roles ------------------------------------------------------------------------------------ */

static err_t need_role(const struct check *c, enum permission p, struct bytes name)
{
    if (is_permitted(c, p, resource_role(c->arena, name)))
        return OK;
    return fail_set(c->fail, ERR_UNAUTHORIZED,
                    "User %.*s does not have sufficient privileges to perform the requested "
                    "operation",
                    BYTES_FMT(requester_name(c->who)));
}

const struct ast_role_option *role_option_of(const struct ast_role *r,
                                             enum ast_role_option_kind kind)
{
    for (size_t i = 0; i < r->options_count; i++)
        if (r->options[i].kind == kind)
            return &r->options[i];
    return NULL;
}

/* Ours. */
static bool is_of_superuser(const struct check *c, struct bytes name)
{
    const struct access_role *r = access_role_named(c->who->access, name);
    return r && access_is_superuser(c->who->access, r->id);
}

static err_t check_create_role(const struct check *c, const struct ast_role *r)
{
    const struct ast_role_option *super = role_option_of(r, AST_ROLE_SUPERUSER);
    TRY(need_role(c, PERMISSION_CREATE, BYTES_NULL));
    if (super && super->flag && !is_super(c))
        return refuse(c, "Only superusers can create a role with superuser status");
    if (role_option_of(r, AST_ROLE_DATACENTERS) && !is_super(c)) /* ours */
        return refuse(c, "Only superusers are allowed to alter access to datacenters.");
    return OK;
}

static bool has_role(const struct check *c, struct bytes name)
{
    uint32_t count;
    const struct access_role **all = access_closure(c->who->access, c->who->role, c->arena, &count);
    for (uint32_t i = 0; i < count; i++)
        if (bytes_equal(all[i]->name, name))
            return true;
    return false;
}

static err_t check_own_options(const struct check *c, const struct ast_role *r)
{
    static const char *const names[] = {[AST_ROLE_SUPERUSER] = "SUPERUSER",
                                        [AST_ROLE_LOGIN] = "LOGIN",
                                        [AST_ROLE_OPTIONS] = "OPTIONS"};
    for (size_t i = 0; i < r->options_count; i++) {
        enum ast_role_option_kind kind = r->options[i].kind;
        if (kind != AST_ROLE_PASSWORD && kind != AST_ROLE_HASHED_PASSWORD &&
            kind < sizeof names / sizeof *names && names[kind])
            return fail_set(c->fail, ERR_UNAUTHORIZED, "You aren't allowed to alter %s",
                            names[kind]);
    }
    return OK;
}

/* What it takes to change a role's credentials. */
static err_t need_credentials(const struct check *c, struct bytes name)
{
    const struct access_role *own = access_role(c->who->access, c->who->role);
    if (is_super(c) || (own && bytes_equal(own->name, name)))
        return OK;
    TRY(need_role(c, PERMISSION_ALTER, name));
    return is_of_superuser(c, name)
               ? refuse(c, "Only superusers can alter a role with superuser status")
               : OK;
}

/* Anybody else could choose a weak secret, or take the id of a key that is still to be restored. */
static err_t check_create_key(const struct check *c, const struct ast_access_key *k)
{
    return bytes_is_null(k->id) || is_super(c)
               ? need_credentials(c, k->role.text)
               : refuse(c, "Only superusers can create an access key with a given id and secret");
}

static err_t check_drop_key(const struct check *c, struct bytes id)
{
    const struct access_key *key = access_find_key(c->who->access, id);
    return key ? need_credentials(c, access_role(c->who->access, key->role)->name) : OK;
}

static err_t check_alter_role(const struct check *c, const struct ast_role *r)
{
    const struct ast_role_option *super = role_option_of(r, AST_ROLE_SUPERUSER);
    if (super && has_role(c, r->name.text))
        return refuse(c, "You aren't allowed to alter your own superuser status or that of a role "
                         "granted to you");
    if (is_super(c))
        return OK;
    if (super)
        return refuse(c, "Only superusers are allowed to alter superuser status");
    if (role_option_of(r, AST_ROLE_DATACENTERS))
        return refuse(c, "Only superusers are allowed to alter access to datacenters.");
    if (role_option_of(r, AST_ROLE_CIDRS))
        return refuse(c, "Only superusers are allowed to alter access from CIDR groups.");
    if (bytes_equal(requester_name(c->who), r->name.text))
        return check_own_options(c, r);
    return need_credentials(c, r->name.text);
}

static err_t check_drop_role(const struct check *c, const struct ast_role *r)
{
    TRY(need_role(c, PERMISSION_DROP, r->name.text));
    return is_of_superuser(c, r->name.text) && !is_super(c)
               ? refuse(c, "Only superusers can drop a role with superuser status")
               : OK;
}

static err_t check_grant_role(const struct check *c, const struct ast_grant_role *g)
{
    TRY(need_role(c, PERMISSION_AUTHORIZE, g->role.text));
    if (is_super(c) || (!is_of_superuser(c, g->role.text) && !is_of_superuser(c, g->grantee.text)))
        return OK;
    return refuse(c, "Only superusers can grant or revoke roles of superusers");
}

/* One that is not there is named as it was written. */
static struct bytes function_resource(const struct ast_resource *r, const struct schema *s,
                                      struct bytes keyspace, struct arena *a)
{
    const struct user_function *f = find_function(s, keyspace, r->name.name.text, &r->args, a);
    if (f)
        return resource_function(a, keyspace, f->signature);
    struct buf signature = buf_in(a);
    buf_printf(&signature, "%.*s(", BYTES_FMT(r->name.name.text));
    for (size_t i = 0; i < r->args.items_count; i++) {
        if (i)
            buf_put_str(&signature, ", ");
        plan_print_raw_type(r->args.items[i], BYTES_NULL, &signature);
    }
    buf_u8(&signature, ')');
    return resource_function(a, keyspace, buf_bytes(&signature));
}

bool needs_resource_exists(struct bytes resource, const struct schema *s, const struct access *a)
{
    struct bytes ks = resource_keyspace(resource), table = resource_table(resource),
                 role = resource_role_name(resource), signature = resource_signature(resource);
    if (!bytes_is_null(role))
        return access_role_named(a, role) != NULL;
    if (bytes_is_null(ks)) /* all of something; or all MBeans of Cassandra, which ours stand for */
        return memchr(resource.p, '/', resource.n) == NULL ||
               bytes_equal_str(resource, "mbean/org.apache.cassandra.*:*");
    if (!bytes_is_null(signature))
        return schema_function_signed(s, ks, signature) != NULL;
    return schema_keyspace(s, ks) != NULL &&
           (bytes_is_null(table) || schema_table(s, ks, table) || schema_view(s, ks, table));
}

void needs_print_resource(struct bytes resource, const struct schema *s, struct buf *out)
{
    struct bytes ks = resource_keyspace(resource), table = resource_table(resource);
    struct arena a;
    arena_init(&a, 0);
    if (!bytes_is_null(table))
        resource = resource_data(&a, ks, table_shown_name(s, ks, table));
    resource_print(resource, out);
    arena_free(&a);
}

/* A table that does not exist keeps the name that was given, for the message. */
static struct bytes table_resource(const struct schema *s, struct bytes ks, struct bytes given,
                                   struct arena *a)
{
    struct bytes name = table_cql_name(s, ks, given, a);
    return resource_data(a, ks, schema_table(s, ks, name) ? name : given);
}

struct bytes needs_resource(const struct ast_resource *r, const struct schema *s,
                            struct bytes keyspace, struct arena *a)
{
    struct bytes ks = ast_name_present(r->name.keyspace) ? r->name.keyspace.text : keyspace;
    if (bytes_is_null(ks))
        ks = bytes_str("");
    switch (r->kind) {
    case AST_RESOURCE_NONE: return BYTES_NULL;
    case AST_RESOURCE_ALL_KEYSPACES: return bytes_str("data");
    case AST_RESOURCE_KEYSPACE: return resource_data(a, ks, BYTES_NULL);
    case AST_RESOURCE_TABLE: return table_resource(s, ks, r->name.name.text, a);
    case AST_RESOURCE_ALL_TABLES_IN: return resource_data(a, ks, bytes_str("*"));
    case AST_RESOURCE_ALL_ROLES: return bytes_str("roles");
    case AST_RESOURCE_ROLE: return resource_role(a, r->name.name.text);
    case AST_RESOURCE_ALL_FUNCTIONS: return bytes_str("functions");
    case AST_RESOURCE_ALL_FUNCTIONS_IN: return resource_functions(a, ks);
    case AST_RESOURCE_FUNCTION: return function_resource(r, s, ks, a);
    case AST_RESOURCE_ALL_MBEANS: return bytes_str("mbean");
    case AST_RESOURCE_MBEAN:
    case AST_RESOURCE_MBEANS: return arena_printf(a, "mbean/%.*s", BYTES_FMT(r->text));
    }
    return BYTES_NULL;
}

static err_t check_permissions(const struct check *c, const struct ast_permissions *g)
{
    struct bytes resource = needs_resource(&g->resource, c->schema, c->who->keyspace, c->arena);
    uint32_t wanted = g->permissions & resource_permissions(resource);
    TRY(need(c, PERMISSION_AUTHORIZE, resource));
    for (int p = 0; p < PERMISSION_COUNT; p++)
        if (wanted & 1u << p)
            TRY(need(c, (enum permission)p, resource));
    return OK;
}

/* --- All -------------------------------------------------------------------------------------- */

bool needs_is_access_change(enum ast_statement_kind kind)
{
    return (kind >= AST_CREATE_ROLE && kind <= AST_DROP_USER) || kind == AST_GRANT_PERMISSIONS ||
           kind == AST_REVOKE_PERMISSIONS || kind == AST_GRANT_ROLE || kind == AST_REVOKE_ROLE ||
           kind == AST_CREATE_ACCESS_KEY || kind == AST_DROP_ACCESS_KEY;
}

bool needs_is_access_list(enum ast_statement_kind kind)
{
    return kind == AST_LIST_PERMISSIONS || kind == AST_LIST_ROLES || kind == AST_LIST_USERS ||
           kind == AST_LIST_SUPERUSERS || kind == AST_LIST_ACCESS_KEYS;
}

static err_t check_access(const struct check *c, const struct ast_statement *s)
{
    switch (s->kind) {
    case AST_CREATE_ROLE:
    case AST_CREATE_USER: return check_create_role(c, &s->role);
    case AST_ALTER_ROLE:
    case AST_ALTER_USER: return check_alter_role(c, &s->role);
    case AST_DROP_ROLE:
    case AST_DROP_USER: return check_drop_role(c, &s->role);
    case AST_GRANT_ROLE:
    case AST_REVOKE_ROLE: return check_grant_role(c, &s->grant_role);
    case AST_GRANT_PERMISSIONS:
    case AST_REVOKE_PERMISSIONS: return check_permissions(c, &s->permissions);
    case AST_CREATE_ACCESS_KEY: return check_create_key(c, &s->access_key);
    case AST_DROP_ACCESS_KEY: return check_drop_key(c, s->access_key.id);
    default: return OK;
    }
}

static err_t check(const struct check *c, const struct statement *s)
{
    switch (s->kind) {
    case STATEMENT_SELECT: return need_select(c, s);
    case STATEMENT_MODIFY:
    case STATEMENT_BATCH: return need_modify(c, s);
    case STATEMENT_TRANSACTION: return need_transaction(c, s);
    case STATEMENT_TRUNCATE: return need_table(c, PERMISSION_MODIFY, s->table);
    case STATEMENT_DDL: return check_schema(c, s->ast);
    case STATEMENT_ACCESS: return check_access(c, s->ast);
    case STATEMENT_ACCESS_LIST:
    case STATEMENT_USE:
    case STATEMENT_DESCRIBE: return OK;
    }
    return refuse(c, "This statement is not permitted");
}

err_t needs_check(const struct statement *s, const struct requester *who, struct fail *fail)
{
    struct arena a;
    arena_init(&a, 512);
    struct check c = {.who = who, .schema = s->schema, .arena = &a, .fail = fail};
    err_t err = who->role == ROLE_OWNER ? OK : check(&c, s);
    arena_free(&a);
    return err;
}

err_t needs_check_keys(struct bytes role, const struct requester *who, struct fail *fail)
{
    struct arena a;
    arena_init(&a, 512);
    err_t err = need_credentials(&(struct check){.who = who, .arena = &a, .fail = fail}, role);
    arena_free(&a);
    return err;
}

bool needs_unmasks(const struct table *t, const struct requester *who)
{
    struct arena a;
    arena_init(&a, 512);
    bool sees = sees_values(&(struct check){.who = who, .arena = &a}, t);
    arena_free(&a);
    return sees;
}

bool needs_masks(const struct statement *s, const struct requester *who)
{
    if (s->table)
        return !needs_unmasks(s->table, who);
    for (size_t i = 0; i < statement_tables_count(s); i++)
        if (statement_table(s, i)->has_masks && !needs_unmasks(statement_table(s, i), who))
            return true;
    return false;
}
