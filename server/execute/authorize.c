/* What a client may have done. A caller remembers the statements that it was permitted under the
 * view's epoch, by their serials: every change of roles, grants and schema is a new epoch, so that
 * nothing else has to be forgotten. */
#include "cql/plan/access/access_change.h"
#include "server/execute/execute_priv.h"
#include "server/execute/guardrails.h"

enum { SAY_US = 1000 * 1000 };

/* True if some role may see masks: they are in force, and a table has one. */
static bool authorize_any_masks(const struct execute_host *h)
{
    const struct execute_access *a = h->access;
    return a && a->authorizes && !a->only_counts && h->schema->marks & SCHEMA_HAS_MASKS;
}

static struct requester asker_of(const struct caller *x, struct bytes keyspace)
{
    const struct execute_access *a = x->host->access;
    return (struct requester){.access = x->host->coord.view->access,
                              .role = x->role,
                              .checks_permissions = x->guarded && a && a->authorizes,
                              .has_network_authorizer = a && a->has_network_authorizer,
                              .has_masks = authorize_any_masks(x->host),
                              .keyspace = keyspace};
}

/* MONITOR: what would have been refused is told, a line a second. */
static void tell(struct request *r)
{
    struct execute_host *h = r->host;
    if (h->say == NULL || h->now.mono.us < h->say_again.us) {
        h->unsaid++;
    } else {
        struct buf text = buf_in(&r->arena);
        buf_printf(&text, "authorizer (MONITOR) would refuse: %.*s", BYTES_FMT(r->fail.message));
        if (h->unsaid)
            buf_printf(&text, " (and %llu statements before it)", (unsigned long long)h->unsaid);
        h->say(h, buf_bytes(&text));
        h->unsaid = 0;
        h->say_again.us = h->now.mono.us + SAY_US;
    }
    r->fail = (struct fail){.arena = &r->arena};
}

err_t authorize_import(struct request *r)
{
    const struct caller *x = r->caller;
    if (!x->guarded)
        return OK;
    TRY(login_check_datacenter(x, &r->fail));
    if (!r->host->access->authenticates ||
        access_is_superuser(r->host->coord.view->access, x->role))
        return OK;
    return fail_set(&r->fail, ERR_UNAUTHORIZED, "Only superusers are allowed to import SSTables");
}

err_t authorize_slow(struct request *r, const struct statement *s, struct bytes keyspace)
{
    struct caller *x = r->caller;
    const struct view *v = r->host->coord.view;
    const struct execute_access *a = r->host->access;
    struct requester who = asker_of(r->caller, keyspace);
    TRY(login_check_datacenter(x, &r->fail));
    err_t err = needs_check(s, &who, &r->fail);
    if (err != OK && a->only_counts && s->kind != STATEMENT_ACCESS) {
        tell(r);
        err = OK;
    }
    if (err != OK)
        return err;
    if (a->guardrails && a->guardrails->any && guardrails_hold(r))
        TRY(guardrails_check(r, s, keyspace));
    if (x->allowed_epoch != v->epoch)
        memset(x->allowed, 0, sizeof x->allowed);
    x->allowed_epoch = v->epoch;
    /* What others name depends on the caller's keyspace. */
    if (s->kind <= STATEMENT_TRANSACTION)
        x->allowed[s->serial % CALLER_ALLOWED] = s->serial;
    return OK;
}

bool execute_is_permitted(const struct caller *x, const struct statement *s, struct arena *a)
{
    struct requester who = asker_of(x, BYTES_NULL);
    return !x->guarded || needs_check(s, &who, &(struct fail){.arena = a}) == OK;
}

bool authorize_masks(const struct request *r, const struct statement *s)
{
    const struct execute_access *a = r->host->access;
    struct requester who = asker_of(r->caller, BYTES_NULL);
    return a && !a->only_counts && who.checks_permissions && needs_masks(s, &who);
}

bool authorize_masks_table(const struct request *r, const struct table *t)
{
    struct requester who = asker_of(r->caller, BYTES_NULL);
    return t->has_masks && who.has_masks && !needs_unmasks(t, &who);
}

/* --- Rows of tables that tell of others ------------------------------------------------------- */

struct reader {
    struct select_guard guard;
    const struct coord_env *env; /* whose view has the roles */
    uint32_t role;
    struct arena *arena;
    /* What was asked last, as rows of a table follow each other. */
    struct bytes resource;
    bool may_read;
};

/* The rows show values, also those of masked columns; of a table that is gone nobody knows whether
 * it had any. */
static bool may_read(const struct reader *x, struct bytes keyspace, struct bytes table,
                     struct bytes resource)
{
    const struct view *v = x->env->view;
    const struct table *t = schema_table(v->schema, keyspace, table);
    return access_permits(v->access, x->role, PERMISSION_SELECT, resource) &&
           ((t && !t->has_masks) ||
            access_permits(v->access, x->role, PERMISSION_UNMASK, resource));
}

/* The key begins with the names of keyspace and table. */
static bool shows(const struct select_guard *g, struct bytes pk, struct bytes ck)
{
    struct reader *x = container_of((struct select_guard *)(uintptr_t)g, struct reader, guard);
    struct cur c = cur_of(ck);
    struct bytes name;
    if (type_key_decode(type_native(TYPE_TEXT), false, &c, x->arena, &name) != OK)
        return false;
    struct bytes resource = resource_data(x->arena, pk, name);
    if (bytes_is_null(x->resource) || !bytes_equal(resource, x->resource))
        x->may_read = may_read(x, pk, name, resource);
    x->resource = resource;
    return x->may_read;
}

const struct select_guard *authorize_rows(struct request *r, const struct statement *s)
{
    const struct execute_access *a = r->host->access;
    if (!r->caller->guarded || a == NULL || !a->authorizes || a->only_counts ||
        !needs_guard(s->table))
        return NULL;
    struct reader *x = arena_new(&r->arena, struct reader);
    *x = (struct reader){
        .guard.shows = shows, .env = &r->host->coord, .role = r->caller->role, .arena = &r->arena};
    return &x->guard;
}

/* --- Statements about roles ------------------------------------------------------------------- */

static err_t check_login(struct request *r)
{
    return r->caller->role != ROLE_NOBODY
               ? OK
               : fail_set(&r->fail, ERR_UNAUTHORIZED,
                          "You have to be logged in and not anonymous to perform this request%s",
                          r->host->coord.view->access ? ". " LOST_PASSWORD : "");
}

/* The reply goes to access_hashed(). */
static err_t ask_to_make(struct request *r, struct message_password m)
{
    struct execute_host *h = r->host;
    if (h->access == NULL || h->access->passwords_count == 0)
        return fail_set(&r->fail, ERR_SERVER, "This node cannot hash passwords");
    r->kind = REQUEST_CHANGE;
    r->deadline.us = r->started.us + h->limits->truncate_timeout_us;
    r->password = arena_new(&r->arena, struct message_password);
    *r->password = m;
    r->password->makes = true;
    login_ask(r);
    return OK;
}

static err_t ask_for_hash(struct request *r, struct bytes name, struct bytes keyspace)
{
    struct execute_host *h = r->host;
    const struct ast_statement *s = r->statement->ast;
    TRY(access_password_rests(s, h->coord.view->access, wall_s(h->now.wall), &r->fail));
    struct bytes password = access_password(s);
    bool generates = access_generates_password(s);
    if (password.n == 0 && !generates)
        return fail_set(&r->fail, ERR_INVALID, "A password cannot be empty");
    if (!generates && memchr(password.p, 0, password.n))
        return fail_set(&r->fail, ERR_INVALID, "A password cannot contain NUL");
    /* The keyspace is copied, as a USE may replace the caller's while the hash is made. */
    return ask_to_make(r, (struct message_password){.generates = generates,
                                                    .role = name,
                                                    .password = password,
                                                    .keyspace = arena_dup(&r->arena, keyspace)});
}

/* A given secret reaches control as a generated one does, and not as a part of the text. */
static err_t ask_for_key(struct request *r)
{
    const struct ast_statement *s = r->statement->ast;
    struct message_password m = {.key = arena_new(&r->arena, struct access_key),
                                 .role = s->access_key.role.text};
    if (bytes_is_null(s->access_key.id))
        return ask_to_make(r, m);
    TRY(access_given_key(s, m.key, &r->fail));
    r->password = arena_new(&r->arena, struct message_password);
    *r->password = m;
    execute_change(r, access_text_without_secret(s, &r->arena), BYTES_NULL);
    return OK;
}

void access_execute(struct request *r, struct bytes text, struct bytes keyspace)
{
    const struct ast_statement *s = r->statement->ast;
    bool has_password = !bytes_is_null(access_password(s)) || access_generates_password(s);
    struct bytes name = has_password ? s->role.name.text : BYTES_NULL;
    err_t err = check_login(r);
    if (err == OK && access_generates_name(s))
        err = access_generate_name(s, &r->host->random, &name, &r->fail);
    if (err == OK && has_password)
        err = ask_for_hash(r, name, keyspace);
    if (err == OK && s->kind == AST_CREATE_ACCESS_KEY)
        err = ask_for_key(r);
    if (err != OK)
        execute_fail(r, err);
    if (err != OK || has_password || s->kind == AST_CREATE_ACCESS_KEY)
        return;
    if (access_generates_name(s)) {
        r->password = arena_new(&r->arena, struct message_password); /* keeps the name */
        r->password->role = name;
        text = access_hashed_text(s, name, BYTES_NULL, &r->arena);
    }
    execute_change(r, text, keyspace);
}

/* From here on nobody sees the password itself: neither control nor the log nor other nodes. */
void access_hashed(struct request *r, struct message *m)
{
    const struct message_password *p = r->password;
    r->refs = 0;
    if (m->err != OK)
        execute_fail(r, fail_set(&r->fail, m->err, "%s; retry later",
                                 p->key ? "The access key could not be generated"
                                        : "The password could not be hashed"));
    else if (r->caller == NULL || r->answered)
        execute_finish(r);
    else if (p->key)
        execute_change(r, r->statement->ast->text, BYTES_NULL);
    else
        execute_change(
            r, access_hashed_text(r->statement->ast, p->role, bytes_str(p->made), &r->arena),
            p->keyspace);
}

static void respond_with_key(struct request *r, const struct access_key *key)
{
    static const char *const names[] = {"access_key_id", "secret_access_key"};
    struct column_spec columns[2];
    struct bytes values[] = {access_key_id(key), access_key_secret(key)};
    struct describe_result d = {
        .columns = columns, .columns_count = 2, .values = values, .rows_count = 1};
    for (size_t i = 0; i < 2; i++)
        columns[i] = (struct column_spec){bytes_str("system_auth"), bytes_str("access_keys"),
                                          bytes_str(names[i]), type_native(TYPE_TEXT)};
    execute_respond_rows(r, &d, 0, 1, BYTES_NULL);
}

void access_respond_changed(struct request *r)
{
    const struct ast_statement *s = r->statement->ast;
    if (s->kind == AST_CREATE_ACCESS_KEY && bytes_is_null(s->access_key.id)) {
        respond_with_key(r, r->password->key);
        return;
    }
    struct column_spec columns[2];
    struct bytes values[2];
    struct describe_result d = {.columns = columns, .values = values, .rows_count = 1};
    for (int of_name = 0; of_name < 2; of_name++) {
        if (!(of_name ? access_generates_name(s) : access_generates_password(s)))
            continue;
        columns[d.columns_count] =
            (struct column_spec){bytes_str("system_auth"), bytes_str("roles"),
                                 bytes_str(of_name ? "generated_role_name" : "generated_password"),
                                 type_native(TYPE_TEXT)};
        values[d.columns_count++] = of_name ? r->password->role : r->password->password;
    }
    if (d.columns_count)
        execute_respond_rows(r, &d, 0, (uint32_t)d.rows_count, BYTES_NULL);
    else
        execute_respond_void(r);
}

void access_list(struct request *r, struct bytes keyspace)
{
    struct describe_result d;
    struct requester who = asker_of(r->caller, keyspace);
    err_t err = check_login(r);
    if (err == OK)
        err = plan_access_list(r->statement->ast, r->host->schema, &who, &r->arena, &d, &r->fail);
    if (err != OK)
        request_fail(r, err);
    else if (d.rows_count == 0)
        execute_respond_void(r);
    else
        execute_respond_rows(r, &d, 0, (uint32_t)d.rows_count, BYTES_NULL);
    execute_finish(r);
}
