/* Changes of the schema and of roles, and TRUNCATE: control carries them out. */
#include "server/execute/execute_priv.h"

/* Nodes that this one cannot reach may have given what the statement is to take away. */
static bool may_take_access_away(const struct statement *s)
{
    switch (s->ast->kind) {
    case AST_CREATE_ROLE:
    case AST_CREATE_USER:
    case AST_GRANT_PERMISSIONS:
    case AST_GRANT_ROLE: return false;
    case AST_ALTER_TABLE: return s->ast->alter_table.kind == AST_ALTER_TABLE_MASK;
    default: return s->kind == STATEMENT_ACCESS;
    }
}

void execute_change(struct request *r, struct bytes text, struct bytes keyspace)
{
    r->kind = REQUEST_CHANGE;
    r->deadline.us = r->started.us + r->host->limits->truncate_timeout_us;
    struct message_change *c = r->change = arena_new(&r->arena, struct message_change);
    c->head = (struct message){.sender = &r->sender,
                               .from = r->host->shard,
                               .to = ENDPOINT_CONTROL,
                               .verb = VERB_CHANGE,
                               .needs_reply = true};
    c->text = arena_dup(&r->arena, text);
    c->keyspace = arena_dup(&r->arena, keyspace);
    c->arena = c->fail.arena = &r->arena;
    c->warnings = buf_in(&r->arena);
    r->refs = 1;
    message_push(r->host->out, &c->head);
    c->truncate = r->statement->kind == STATEMENT_TRUNCATE;
    /* Version 3 of the protocol cannot carry the warning. */
    c->may_be_unconfirmed =
        !c->truncate && r->caller->version >= 4 && !may_take_access_away(r->statement);
    c->default_rf = r->host->limits->default_rf;
    c->basis = r->basis;
    c->author = r->caller->role;
    c->about_roles = r->statement->kind == STATEMENT_ACCESS;
    const struct ast_statement *ast = r->statement->ast;
    if (r->statement->kind == STATEMENT_DDL && ast->kind == AST_ALTER_KEYSPACE)
        c->places = arena_dup(&r->arena, ast->keyspace.name.text);
    c->needs_loss_check =
        c->truncate || ast->kind == AST_DROP_TABLE || ast->kind == AST_DROP_KEYSPACE;
    if (ast->kind == AST_CREATE_ACCESS_KEY)
        c->new_key = r->password->key;
    c->checks_permissions = r->caller->guarded && r->host->access->authorizes &&
                            (c->about_roles || !r->host->access->only_counts);
    if (r->is_watched)
        request_sent(r);
}

void execute_change_reply(struct request *r, struct message *m)
{
    struct message_change *c = r->change;
    r->refs--;
    buf_put_bytes(&r->warnings, buf_bytes(&c->warnings));
    if (m->err != OK) {
        r->fail = c->fail;
        r->fail.arena = &r->arena;
        request_fail(r, m->err);
    } else if (c->changed && c->about_roles) {
        access_respond_changed(r);
    } else if (!c->changed || r->statement->kind != STATEMENT_DDL) {
        execute_respond_void(r);
    } else {
        request_answer(r,
                       &(struct request_result){.kind = ANSWER_SCHEMA_CHANGE, .event = &c->event});
    }
    execute_finish(r);
}
