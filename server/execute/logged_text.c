/* See logged_text.h. Only a compiled statement shows whether "password" is the name of a column,
 * so every other text is cut at that word. */
#include "server/execute/logged_text.h"

#include "cql/access/access.h"
#include "cql/lang/redact.h"
#include "cql/plan/access/access_change.h"

static bool uses_system_auth(const struct statement *s)
{
    for (size_t i = 0; i < statement_tables_count(s); i++)
        if (statement_table(s, i)->ks->is_access)
            return true;
    return s->table && s->table->ks->is_access;
}

struct logged_text logged_text(const struct statement *s, struct bytes text, struct arena *a)
{
    if (s)
        text = cql_redact_comments(text, a);
    if (s == NULL || uses_system_auth(s))
        return (struct logged_text){cql_redact(text, a),
                                    .hides_error = cql_mentions_password(text)};
    if (s->ast->kind == AST_DROP_ACCESS_KEY && !access_is_key_id(s->ast->access_key.id))
        return (struct logged_text){.text = bytes_str("DROP ACCESS KEY *******")};
    if (s->ast->kind == AST_CREATE_ACCESS_KEY)
        return (struct logged_text){.text = bytes_is_null(s->ast->access_key.id)
                                                ? text
                                                : access_text_without_secret(s->ast, a)};
    if (s->kind == STATEMENT_ACCESS || s->kind == STATEMENT_ACCESS_LIST)
        return (struct logged_text){.text = cql_redact(text, a)};
    return (struct logged_text){text, .is_replayable = true};
}
