/* See audit.h. */
#include "server/execute/audit.h"

#include "cql/base/utf8.h"
#include "cql/schema/table_label.h"
#include "cql/types/type.h"
#include "server/execute/execute_priv.h"
#include "server/execute/logged_text.h"

struct entry {
    const char *type, *category;
    struct bytes keyspace, scope, operation;
    bool hides_error; /* see struct logged_text */
};

static bool is_among(const struct bytes *list, size_t count, struct bytes name)
{
    for (size_t i = 0; i < count; i++)
        if (bytes_equal(list[i], name))
            return true;
    return false;
}

static bool is_included(const struct audit_filter *f, struct bytes name)
{
    return f->included_count == 0 || is_among(f->included, f->included_count, name);
}

static bool is_filtered(const struct audit_filter *f, struct bytes name)
{
    return is_among(f->excluded, f->excluded_count, name) || !is_included(f, name);
}

static void put_escaped(struct buf *out, struct bytes text)
{
    size_t from = 0;
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] != '|' && text.p[i] != '\\')
            continue;
        utf8_put_line(out, bytes_of(text.p + from, i - from));
        buf_u8(out, '\\');
        from = i;
    }
    if (from < text.n)
        utf8_put_line(out, bytes_skip(text, from));
}

static void put_field(struct buf *out, const char *name, struct bytes text)
{
    if (text.n == 0)
        return;
    buf_printf(out, "|%s:", name);
    put_escaped(out, text);
}

struct source {
    struct bytes user;
    const char *address;
    uint16_t port;
    struct bytes api_operation, access_key;
};

static struct source source_of(const struct caller *c, bool is_known)
{
    is_known &= !bytes_is_null(c->role_name);
    return (struct source){is_known ? c->role_name : bytes_str("anonymous"), c->address, c->port,
                           c->api_operation, c->access_key};
}

static void put_entry(struct execute_host *h, const struct source *s, const struct entry *e,
                      struct bytes keyspace, struct bytes batch)
{
    const struct execute_audit *a = h->audit;
    if (is_filtered(&a->categories, bytes_str(e->category)) || is_filtered(&a->users, s->user))
        return;
    struct buf *out = &h->audited;
    if (out->n > a->waiting_bytes_max) {
        h->unaudited++;
        return;
    }
    if (a->put_head)
        a->put_head(out, h->now.wall);
    buf_put_str(out, "user:");
    put_escaped(out, s->user);
    buf_put_str(out, "|host:/");
    type_to_text(type_native(TYPE_INET), h->address, out);
    buf_printf(out, ":%u|source:/%s", h->port, s->address);
    if (s->port)
        buf_printf(out, "|port:%u", s->port);
    buf_printf(out, "|timestamp:%lld|type:%s|category:%s", (long long)(h->now.wall.us / 1000),
               e->type, e->category);
    put_field(out, "batch", batch);
    put_field(out, "ks", keyspace);
    put_field(out, "scope", e->scope);
    put_field(out, "api", s->api_operation);
    put_field(out, "access_key", s->access_key);
    put_field(out, "operation", e->operation);
    buf_u8(out, '\n');
}

static void put_line(const struct caller *s, const struct entry *e, struct bytes batch)
{
    const struct audit_filter *keyspaces = &s->host->audit->keyspaces;
    struct source source = source_of(s, true);
    /* The caller's keyspace excludes nothing: else `USE system` would hide what is done to
     * roles. */
    struct bytes keyspace = e->keyspace.n ? e->keyspace : s->keyspace;
    if (e->keyspace.n ? !is_filtered(keyspaces, keyspace) : is_included(keyspaces, keyspace))
        put_entry(s->host, &source, e, keyspace, batch);
}

void audit_command(struct execute_host *h, const struct audit_command *c)
{
    put_entry(h, &(struct source){c->user, c->address, .port = c->port},
              &(struct entry){c->type, c->category, .operation = c->operation}, BYTES_NULL,
              BYTES_NULL);
}

static struct entry login_entry(bool has_failed)
{
    return (struct entry){has_failed ? "LOGIN_ERROR" : "LOGIN_SUCCESS", "AUTH",
                          .operation =
                              bytes_str(has_failed ? "LOGIN FAILURE" : "LOGIN SUCCESSFUL")};
}

void audit_login(const struct caller *c, struct bytes failure)
{
    bool has_failed = !bytes_is_null(failure);
    struct source s = source_of(c, !has_failed);
    struct entry e = login_entry(has_failed);
    struct buf text = {0};
    buf_put_bytes(&text, e.operation);
    if (has_failed)
        buf_printf(&text, "; %.*s", BYTES_FMT(failure));
    e.operation = buf_bytes(&text);
    if (is_included(&c->host->audit->keyspaces, c->keyspace))
        put_entry(c->host, &s, &e, c->keyspace, BYTES_NULL);
    buf_free(&text);
}

/* --- What was done ---------------------------------------------------------------------------- */

static void set_kind(struct entry *e, enum ast_statement_kind kind)
{
    static const struct {
        const char *type, *category;
    } kinds[AST_STATEMENT_COUNT] = {
#define K(kind, type, category) [AST_##kind] = {type, category}
        K(SELECT, "SELECT", "QUERY"),
        K(INSERT, "UPDATE", "DML"),
        K(UPDATE, "UPDATE", "DML"),
        K(DELETE, "DELETE", "DML"),
        K(BATCH, "BATCH", "DML"),
        K(TRANSACTION, "TRANSACTION", "TRANSACTION"),
        K(USE, "USE_KEYSPACE", "OTHER"),
        K(TRUNCATE, "TRUNCATE", "DDL"),
        K(CREATE_KEYSPACE, "CREATE_KEYSPACE", "DDL"),
        K(ALTER_KEYSPACE, "ALTER_KEYSPACE", "DDL"),
        K(DROP_KEYSPACE, "DROP_KEYSPACE", "DDL"),
        K(CREATE_TABLE, "CREATE_TABLE", "DDL"),
        K(ALTER_TABLE, "ALTER_TABLE", "DDL"),
        K(DROP_TABLE, "DROP_TABLE", "DDL"),
        K(CREATE_TYPE, "CREATE_TYPE", "DDL"),
        K(ALTER_TYPE, "ALTER_TYPE", "DDL"),
        K(DROP_TYPE, "DROP_TYPE", "DDL"),
        K(CREATE_INDEX, "CREATE_INDEX", "DDL"),
        K(DROP_INDEX, "DROP_INDEX", "DDL"),
        K(CREATE_VIEW, "CREATE_VIEW", "DDL"),
        K(ALTER_VIEW, "ALTER_VIEW", "DDL"),
        K(DROP_VIEW, "DROP_VIEW", "DDL"),
        K(CREATE_FUNCTION, "CREATE_FUNCTION", "DDL"),
        K(DROP_FUNCTION, "DROP_FUNCTION", "DDL"),
        K(CREATE_AGGREGATE, "CREATE_AGGREGATE", "DDL"),
        K(DROP_AGGREGATE, "DROP_AGGREGATE", "DDL"),
        K(CREATE_TRIGGER, "CREATE_TRIGGER", "DDL"),
        K(DROP_TRIGGER, "DROP_TRIGGER", "DDL"),
        K(CREATE_ROLE, "CREATE_ROLE", "DCL"),
        K(ALTER_ROLE, "ALTER_ROLE", "DCL"),
        K(DROP_ROLE, "DROP_ROLE", "DCL"),
        K(CREATE_USER, "CREATE_ROLE", "DCL"),
        K(ALTER_USER, "ALTER_ROLE", "DCL"),
        K(DROP_USER, "DROP_ROLE", "DCL"),
        K(GRANT_PERMISSIONS, "GRANT", "DCL"),
        K(REVOKE_PERMISSIONS, "REVOKE", "DCL"),
        K(GRANT_ROLE, "GRANT", "DCL"),
        K(REVOKE_ROLE, "REVOKE", "DCL"),
        K(LIST_PERMISSIONS, "LIST_PERMISSIONS", "DCL"),
        K(LIST_ROLES, "LIST_ROLES", "DCL"),
        K(LIST_SUPERUSERS, "LIST_SUPERUSERS", "DCL"),
        K(COMMENT, "COMMENT", "DDL"),
        K(SECURITY_LABEL, "SECURITY_LABEL", "DDL"),
        K(LIST_USERS, "LIST_USERS", "DCL"),
        K(CREATE_ACCESS_KEY, "CREATE_ACCESS_KEY", "DCL"),
        K(DROP_ACCESS_KEY, "DROP_ACCESS_KEY", "DCL"),
        K(LIST_ACCESS_KEYS, "LIST_ACCESS_KEYS", "DCL"),
        K(DESCRIBE, "DESCRIBE", "OTHER"),
#undef K
    };
    e->type = kinds[kind].type ? kinds[kind].type : "REQUEST_FAILURE";
    e->category = kinds[kind].category ? kinds[kind].category : "ERROR";
}

/* What a statement on the schema names; nothing of any other. */
static struct ast_qualified_name subject_of(const struct ast_statement *s)
{
#define NAMED(of, what)              \
    (struct ast_qualified_name)      \
    {                                \
        .keyspace = of, .name = what \
    }
    static const struct ast_name none;
    switch (s->kind) {
    case AST_CREATE_KEYSPACE:
    case AST_ALTER_KEYSPACE:
    case AST_DROP_KEYSPACE: return NAMED(s->keyspace.name, none);
    case AST_CREATE_TABLE: return s->create_table.name;
    case AST_ALTER_TABLE: return s->alter_table.name;
    case AST_CREATE_TYPE: return s->create_type.name;
    case AST_ALTER_TYPE: return s->alter_type.name;
    case AST_CREATE_INDEX: return NAMED(s->create_index.table.keyspace, s->create_index.name);
    case AST_CREATE_VIEW: return s->create_view.name;
    case AST_ALTER_VIEW: return s->alter_view.name;
    case AST_CREATE_FUNCTION: return s->create_function.name;
    case AST_CREATE_AGGREGATE: return s->create_aggregate.name;
    case AST_DROP_TABLE:
    case AST_DROP_TYPE:
    case AST_DROP_INDEX:
    case AST_DROP_VIEW:
    case AST_DROP_FUNCTION:
    case AST_DROP_AGGREGATE: return s->drop.name;
    case AST_COMMENT:
    case AST_SECURITY_LABEL: return s->note.name;
    case AST_CREATE_TRIGGER:
    case AST_DROP_TRIGGER: return NAMED(s->trigger.table.keyspace, s->trigger.name);
    default: return NAMED(none, none);
    }
#undef NAMED
}

static void set_text(struct request *r, struct entry *e, const struct statement *s,
                     struct bytes text)
{
    struct logged_text logged = logged_text(s, text, &r->arena);
    e->operation = logged.text;
    e->hides_error = logged.hides_error;
}

static void set_statement(struct request *r, struct entry *e, const struct statement *s)
{
    set_kind(e, s->ast->kind);
    set_text(r, e, s, s->ast->text);
    if (s->table) {
        e->keyspace = s->table->keyspace;
        e->scope = s->table->name;
    } else if (s->kind == STATEMENT_USE) {
        e->keyspace = s->use_keyspace;
    } else if (s->kind == STATEMENT_DDL) {
        struct ast_qualified_name subject = subject_of(s->ast);
        e->keyspace = ast_name_present(subject.keyspace) ? subject.keyspace.text : s->keyspace;
        e->scope = subject.name.text;
    }
}

static void set_failure(struct entry *e, bool is_refused)
{
    e->type = is_refused ? "UNAUTHORIZED_ATTEMPT" : "REQUEST_FAILURE";
    e->category = is_refused ? "AUTH" : "ERROR";
}

static void set_error(struct request *r, struct entry *e)
{
    set_failure(e, r->fail.err == ERR_UNAUTHORIZED);
    if (r->kind == REQUEST_LOGIN)
        *e = login_entry(true);
    /* What is wrong with a text may quote the password in it. */
    struct bytes why = e->hides_error ? bytes_str("it cannot be read") : r->fail.message;
    e->operation = arena_printf(&r->arena, "%.*s%s%.*s", BYTES_FMT(e->operation),
                                e->operation.n ? "; " : "", BYTES_FMT(why));
}

/* A BATCH message: a line for all, and one for each statement. */
static void put_batch(struct request *r)
{
    struct buf id = buf_in(&r->arena);
    uint8_t bytes[16];
    uint32_t count = 0;
    store_be64(bytes, prng_u64(&r->host->random));
    store_be64(bytes + 8, prng_u64(&r->host->random));
    uuid_print(bytes, &id);
    for (struct kept_statement *k = r->kept; k; k = k->next)
        count++;
    put_line(r->caller,
             &(struct entry){.type = "BATCH",
                             .category = "DML",
                             .operation = arena_printf(&r->arena,
                                                       "BatchId:[%.*s] - BATCH of [%u] statements",
                                                       BYTES_FMT(buf_bytes(&id)), count)},
             buf_bytes(&id));
    struct statement **statements = arena_array(&r->arena, struct statement *, count);
    uint32_t i = count;
    for (struct kept_statement *k = r->kept; k; k = k->next) /* the last comes first */
        statements[--i] = k->statement;
    for (; i < count; i++) {
        struct entry e = {0};
        set_statement(r, &e, statements[i]);
        put_line(r->caller, &e, buf_bytes(&id));
    }
}

/* A transaction of several tables has one line, under the first keyspace that is audited. */
static void put_transaction(struct request *r, struct entry *e)
{
    for (size_t i = 0; i < statement_tables_count(r->statement); i++) {
        e->keyspace = statement_table(r->statement, i)->keyspace;
        if (!is_filtered(&r->host->audit->keyspaces, e->keyspace))
            break;
    }
    put_line(r->caller, e, BYTES_NULL);
}

/* The text is "IMPORT keyspace.table". */
static struct entry import_entry(struct bytes text)
{
    struct entry e = {"UPDATE", "DML", .operation = text};
    const uint8_t *dot = text.n ? memchr(text.p, '.', text.n) : NULL;
    if (dot) {
        e.keyspace = bytes_skip(bytes_of(text.p, (size_t)(dot - text.p)), strlen("IMPORT "));
        e.scope = bytes_skip(text, (size_t)(dot + 1 - text.p));
    }
    return e;
}

void audit_request(struct request *r, bool has_failed)
{
    struct entry e = {0};
    if (!has_failed && r->is_batch) {
        put_batch(r);
        return;
    }
    if (r->statement) {
        set_statement(r, &e, r->statement);
    } else if (r->kind == REQUEST_IMPORT) {
        e = import_entry(r->text);
    } else {
        set_text(r, &e, NULL, r->prepare ? r->prepare->form.text : r->text);
    }
    if (has_failed) {
        set_error(r, &e);
    } else if (r->kind == REQUEST_LOGIN) {
        e = login_entry(false);
    } else if (r->prepare) {
        e.type = "PREPARE_STATEMENT";
        e.category = "PREPARE";
    }
    if (r->statement && r->statement->kind == STATEMENT_TRANSACTION && r->statement->table == NULL)
        put_transaction(r, &e);
    else
        put_line(r->caller, &e, BYTES_NULL);
}

void audit_api_call(const struct caller *c, struct bytes table, struct bytes failure,
                    bool is_unauthorized)
{
    struct entry e = {.keyspace = bytes_str(DYNAMODB_KEYSPACE), .scope = table};
    struct buf text = {0};
    set_kind(&e, AST_DESCRIBE);
    buf_put_bytes(&text, c->api_operation);
    if (!bytes_is_null(failure)) {
        set_failure(&e, is_unauthorized);
        buf_printf(&text, "; %.*s", BYTES_FMT(failure));
    }
    e.operation = buf_bytes(&text);
    put_line(c, &e, BYTES_NULL);
    buf_free(&text);
}
