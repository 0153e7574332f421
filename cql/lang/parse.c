/* The parser's driver: feeds the lexer's tokens to the grammar, and looks further ahead where one
 * token does not decide.
 *
 * One pass, no token array: looking ahead lexes again from where the lexer stands. A look-ahead
 * reads either three tokens or the type between parentheses, which contains no parenthesis itself,
 * so the whole stays linear in the text. */
#include "cql/lang/grammar.h"
#include "cql/lang/parse_priv.h"
#include "cql/lang/redact.h"

/* --- Looking ahead ---------------------------------------------------------------------------- */

bool parse_is_ident(int token)
{
    enum keyword_class class = keyword_class_of_token(token);
    return token == CQL_TOKEN_IDENT || token == CQL_TOKEN_QUOTED_NAME ||
           (class != KEYWORD_NONE && class != KEYWORD_RESERVED);
}

/* Whether the token may be a type's own name. */
static bool is_type_name(int token)
{
    switch (token) {
    case CQL_TOKEN_CAST:
    case CQL_TOKEN_COUNT:
    case CQL_TOKEN_DISTINCT:
    case CQL_TOKEN_JSON:
    case CQL_TOKEN_MAXWRITETIME:
    case CQL_TOKEN_TTL:
    case CQL_TOKEN_WRITETIME: return false;
    default: return parse_is_ident(token);
    }
}

static int next(struct lexer *l)
{
    struct bytes text;
    return lexer_next(l, &text);
}

#define SLICE_TOKENS_MAX 64

/* After `[`: whether a slice [a..b] closes it. Gives up after some tokens, so that the whole stays
 * linear. */
static bool slice_follows(struct lexer l)
{
    int open = 1;
    for (int i = 0; i < SLICE_TOKENS_MAX && open > 0; i++) {
        int token = next(&l);
        if (token <= 0 || (token == CQL_TOKEN_RANGE && open == 1)) {
            return token == CQL_TOKEN_RANGE;
        }
        open += token == CQL_TOKEN_LBRACKET;
        open -= token == CQL_TOKEN_RBRACKET;
    }
    return false;
}

enum start { START_NONE, START_SELECTOR, START_TERM };

/* What may start at l after a keyword or a parenthesis that is something else when nothing starts
 * there. */
static enum start starts(struct lexer l)
{
    int token = next(&l);
    switch (token) {
    case CQL_TOKEN_STRING:
    case CQL_TOKEN_INTEGER:
    case CQL_TOKEN_FLOAT_LITERAL:
    case CQL_TOKEN_BOOLEAN_LITERAL:
    case CQL_TOKEN_DURATION_LITERAL:
    case CQL_TOKEN_UUID_LITERAL:
    case CQL_TOKEN_HEX:
    case CQL_TOKEN_NAN:
    case CQL_TOKEN_INFINITY:
    case CQL_TOKEN_NULL:
    case CQL_TOKEN_LPAREN:
    case CQL_TOKEN_LBRACE:
    case CQL_TOKEN_QMARK: return START_TERM;
    case CQL_TOKEN_LBRACKET: return slice_follows(l) ? START_NONE : START_TERM;
    case CQL_TOKEN_COLON: return parse_is_ident(next(&l)) ? START_TERM : START_NONE;
    case CQL_TOKEN_TOKEN: return next(&l) == CQL_TOKEN_LPAREN ? START_TERM : START_NONE;
    default: break;
    }
    if (!parse_is_ident(token)) {
        return START_NONE;
    }
    int second = next(&l);
    if (token == CQL_TOKEN_PER && second == CQL_TOKEN_PARTITION) {
        return START_NONE; /* the keyword, not a column of that name */
    }
    if (token == CQL_TOKEN_AS && parse_is_ident(second)) { /* the same, but in `as AS b` */
        return second == CQL_TOKEN_AS && parse_is_ident(next(&l)) ? START_SELECTOR : START_NONE;
    }
    return second == CQL_TOKEN_LPAREN || second == CQL_TOKEN_DOT ? START_TERM : START_SELECTOR;
}

/* JSON or DISTINCT after SELECT: the keyword if selectors follow it. */
static bool selectors_follow(const struct lexer *l)
{
    struct lexer ahead = *l;
    int token = next(&ahead);
    return token == CQL_TOKEN_STAR || token == CQL_TOKEN_MINUS || starts(*l) != START_NONE;
}

/* Skips a type; false if none stands at l. An open nesting of types is counted, not recursed into:
 * `(` cannot be inside. */
static bool skip_type(struct lexer *l)
{
    size_t open = 0;
    for (;;) {
        int token = next(l);
        struct lexer after = *l;
        int second = next(&after);
        bool generic =
            (token == CQL_TOKEN_LIST || token == CQL_TOKEN_SET || token == CQL_TOKEN_MAP ||
             token == CQL_TOKEN_TUPLE || token == CQL_TOKEN_VECTOR || token == CQL_TOKEN_FROZEN) &&
            second == CQL_TOKEN_LT;
        if (generic) {
            *l = after;
            open++;
            continue;
        }
        if (second == CQL_TOKEN_DOT && parse_is_ident(token)) {
            if (!is_type_name(next(&after))) {
                return false;
            }
            *l = after;
        } else if (token != CQL_TOKEN_STRING && !is_type_name(token) &&
                   (token != CQL_TOKEN_INTEGER || open == 0)) {
            return false;
        }
        for (;;) { /* what closes or continues the list around it */
            if (open == 0) {
                return true;
            }
            token = next(l);
            if (token == CQL_TOKEN_COMMA) {
                break;
            }
            if (token != CQL_TOKEN_GT) {
                return false;
            }
            open--;
        }
    }
}

/* After "(": whether `type ) operand` follows. The grammar takes the answer only where a type hint
 * may stand. */
static int parenthesis(const struct lexer *l)
{
    struct lexer ahead = *l;
    if (!skip_type(&ahead) || next(&ahead) != CQL_TOKEN_RPAREN) {
        return CQL_TOKEN_LPAREN;
    }
    switch (starts(ahead)) {
    case START_TERM: return CQL_TOKEN_LPAREN_CAST;
    case START_SELECTOR: return CQL_TOKEN_LPAREN_HINT;
    default: return CQL_TOKEN_LPAREN;
    }
}

/* After a name: whether `.column` follows, and is no call of a function. */
static bool column_follows(struct lexer l)
{
    return next(&l) == CQL_TOKEN_DOT && parse_is_ident(next(&l)) && next(&l) != CQL_TOKEN_LPAREN;
}

/* --- Driver ----------------------------------------------------------------------------------- */

void parse_feed_text(struct parse *p, struct grammar *parser, int first_token)
{
    struct lexer l = {.at = p->text.p, .limit = p->text.p + p->text.n};
    if (first_token) {
        grammar_feed(parser, first_token, bytes_of(p->text.p, 0));
    }
    int previous = 0, token, count = 0;
    bool in_transaction = false;
    do {
        token = lexer_next(&l, &p->token);
        if (token && ++count > CQL_TOKENS_MAX) {
            parse_error(p,
                        "The statement has more than %d names, values and symbols: use bind "
                        "variables, or split it",
                        CQL_TOKENS_MAX);
            return;
        }
        switch (token) {
        case LEXER_ERROR: parse_error_lexer(p, &l); return;
        case CQL_TOKEN_LPAREN: token = parenthesis(&l); break;
        case CQL_TOKEN_JSON:
            if (previous == CQL_TOKEN_SELECT && !selectors_follow(&l)) {
                token = CQL_TOKEN_SPECIAL;
            }
            break;
        case CQL_TOKEN_DISTINCT:
            if ((previous == CQL_TOKEN_SELECT || previous == CQL_TOKEN_JSON) &&
                !selectors_follow(&l)) {
                token = CQL_TOKEN_SPECIAL;
            }
            break;
        case CQL_TOKEN_TRANSACTION: in_transaction |= previous == CQL_TOKEN_BEGIN; break;
        default: break;
        }
        if (in_transaction && previous != CQL_TOKEN_DOT && parse_is_ident(token) &&
            column_follows(l)) {
            token = CQL_TOKEN_REFERENCE;
        }
        if (p->trial == NULL && (previous == CQL_TOKEN_JSON || previous == CQL_TOKEN_DISTINCT)) {
            p->trial = p->token.p;
        }
        grammar_feed(parser, token, p->token);
        if (token == CQL_TOKEN_FROM && p->err == OK) {
            p->trial = NULL;
        }
        p->end = p->token.p + p->token.n;
        previous = token;
    } while (token != 0 && p->err == OK);
}

static err_t run(struct parse *p, int first_token, struct bytes text)
{
    /* The copy outlives the caller's buffer, and re2c wants its sentinel. */
    uint8_t *copy = arena_alloc(p->arena, text.n + LEXER_PADDING);
    if (text.n) {
        memcpy(copy, text.p, text.n);
    }
    memset(copy + text.n, 0, LEXER_PADDING);
    p->text = bytes_of(copy, text.n);
    p->end = copy;
    return grammar_parse(p, first_token);
}

err_t cql_parse(struct bytes text, struct arena *arena, struct ast_statement **out,
                struct fail *fail)
{
    struct parse p = {.arena = arena, .fail = fail};
    err_t err = run(&p, 0, text);
    if (err != OK && cql_mentions_new_key(text))
        return fail_set(fail, err,
                        "Expected CREATE ACCESS KEY FOR <role>, or CREATE ACCESS KEY '<id>' FOR "
                        "<role> WITH PASSWORD = '<secret>'. The statement is not quoted, because "
                        "it may contain a secret");
    TRY(err);
    ensure(p.statement != NULL);
    p.statement->markers = p.markers.items;
    p.statement->markers_count = p.markers.count;
    *out = p.statement;
    return OK;
}

err_t cql_parse_type(struct bytes text, struct arena *arena, struct ast_type **out,
                     struct fail *fail)
{
    struct parse p = {.arena = arena, .fail = fail};
    TRY(run(&p, CQL_TOKEN_START_TYPE, text));
    ensure(p.type != NULL);
    *out = p.type;
    return OK;
}

err_t cql_parse_term(struct bytes text, struct arena *arena, struct ast_term **out,
                     struct fail *fail)
{
    struct parse p = {.arena = arena, .fail = fail};
    TRY(run(&p, CQL_TOKEN_START_TERM, text));
    ensure(p.term != NULL);
    *out = p.term;
    return OK;
}
