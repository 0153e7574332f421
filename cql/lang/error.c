/* Syntax errors in Cassandra's words.
 *
 * Where: the first token that no statement can have after the ones before it; the end of the text
 * is "0:-1". ANTLR reports some errors earlier, where its parser tries an alternative, rejects it
 * as a whole and stumbles at its beginning; see reported().
 *
 * What: ANTLR's parser leaves lists and optional clauses as soon as a token does not go on with
 * them, and then wants what must stand there. So it is "mismatched input 'x' expecting y" where one
 * token is left when those that only go on with something are taken away, else "no viable
 * alternative at input 'x'". The latter also where the parser looks ahead to tell what a name or a
 * term is, and finds a token that may follow no such thing anywhere: see followers.
 *
 * The snippet in parentheses has the token at which the parser stood in brackets, ten of ANTLR's
 * tokens before it, and at most two after it, of those that were read. It is one line, and left out
 * when the end was read. */
#include "cql/lang/grammar.h"
#include "cql/lang/parse_priv.h"

void parse_error(struct parse *p, const char *fmt, ...)
{
    if (p->err != OK) {
        return;
    }
    va_list args;
    va_start(args, fmt);
    int n = vsnprintf(NULL, 0, fmt, args);
    va_end(args);
    ensure(n >= 0);
    char *text = arena_alloc(p->arena, (size_t)n + 1);
    va_start(args, fmt);
    vsnprintf(text, (size_t)n + 1, fmt, args);
    va_end(args);
    p->err = fail_set(p->fail, ERR_SYNTAX, "%s", text);
}

void parse_error_failed(struct parse *p, const char *class_name, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    char detail[256];
    vsnprintf(detail, sizeof detail, fmt, args);
    va_end(args);
    parse_error(p, "Failed parsing statement: [%.*s] reason: %s %s", BYTES_FMT(p->text), class_name,
                detail);
}

/* The UTF-16 units of the character that starts with this byte; none of one that goes on. */
static unsigned units_of(uint8_t byte)
{
    return (byte & 0xc0) == 0x80 ? 0 : byte >= 0xf0 ? 2 : 1;
}

struct ast_position ast_position(const struct ast_statement *s, const uint8_t *at)
{
    struct ast_position pos = {1, 0};
    for (const uint8_t *c = s->text.p; c < at; c++) {
        if (*c == '\n') {
            pos.line++;
            pos.column = 0;
        } else {
            pos.column += units_of(*c);
        }
    }
    return pos;
}

static struct ast_position position_of(const struct parse *p, const uint8_t *at)
{
    struct ast_statement s = {.text = p->text};
    return ast_position(&s, at);
}

void parse_error_depth(struct parse *p)
{
    if (p->err != OK) {
        return; /* before the position, which takes time */
    }
    struct ast_position at = position_of(p, p->token.p);
    parse_error(p, "line %u:%u nested too deeply: more than %d levels", at.line, at.column,
                CQL_DEPTH_MAX);
}

/* --- Lexer errors ----------------------------------------------------------------------------- */

static size_t character_bytes(const uint8_t *p, const uint8_t *limit)
{
    size_t n = *p < 0xc0 ? 1 : *p < 0xe0 ? 2 : *p < 0xf0 ? 3 : 4;
    size_t left = (size_t)(limit - p);
    return n < left ? n : left;
}

void parse_error_lexer(struct parse *p, const struct lexer *l)
{
    struct ast_position at = position_of(p, l->error_at);
    struct bytes c = bytes_str("<EOF>");
    if (l->error_at < l->limit) {
        c = bytes_of(l->error_at, character_bytes(l->error_at, l->limit));
        if (c.p[0] == '\n' || c.p[0] == '\r' || c.p[0] == '\t') { /* ANTLR shows these escaped */
            c = bytes_str(c.p[0] == '\n' ? "\\n" : c.p[0] == '\r' ? "\\r" : "\\t");
        }
    }
    if (l->error_expecting) {
        parse_error(p, "line %u:%u mismatched character '%.*s' expecting %s", at.line, at.column,
                    BYTES_FMT(c), l->error_expecting);
    } else {
        parse_error(p, "line %u:%u no viable alternative at character '%.*s'", at.line, at.column,
                    BYTES_FMT(c));
    }
}

/* --- Parser errors ---------------------------------------------------------------------------- */

static int lex_at(const struct parse *p, const uint8_t *at, struct bytes *text)
{
    struct lexer l = {.at = at, .limit = p->text.p + p->text.n};
    return lexer_next(&l, text);
}

enum { SNIPPET_TOKENS = 10, SNIPPET_TOKENS_AFTER = 2 };

/* Where the snippet starts: the blanks between tokens count as tokens. */
static const uint8_t *snippet_start(const struct parse *p, const uint8_t *marked)
{
    const uint8_t *ring[SNIPPET_TOKENS];
    size_t count = 0;
    struct lexer l = {.at = p->text.p, .limit = p->text.p + p->text.n};
    const uint8_t *end = l.at;
    struct bytes token;
    while (lexer_next(&l, &token) > 0 && token.p <= marked) {
        if (token.p > end) {
            ring[count++ % SNIPPET_TOKENS] = end;
        }
        if (token.p == marked) {
            break;
        }
        ring[count++ % SNIPPET_TOKENS] = token.p;
        end = l.at;
    }
    return count < SNIPPET_TOKENS ? p->text.p : ring[count % SNIPPET_TOKENS];
}

/* ANTLR measures a quoted token by its text without the quotes, in units of UTF-16. No character is
 * cut. */
static const uint8_t *snippet_token_end(struct parse *p, int token, struct bytes text)
{
    if (token != CQL_TOKEN_STRING && token != CQL_TOKEN_QUOTED_NAME) {
        return text.p + text.n;
    }
    struct bytes inner = build_string(p, text);
    size_t left = 0, n = 0;
    for (size_t i = 0; i < inner.n; i++) {
        left += units_of(inner.p[i]);
    }
    while (n < text.n && units_of(text.p[n]) <= left) {
        left -= units_of(text.p[n++]);
    }
    return text.p + n;
}

/* Where the snippet ends, behind the marked token, when nothing was read behind `read`. */
static const uint8_t *snippet_end(struct parse *p, struct bytes marked, const uint8_t *read)
{
    struct lexer l = {.at = marked.p, .limit = p->text.p + p->text.n};
    struct bytes text;
    int token = lexer_next(&l, &text);
    const uint8_t *end = snippet_token_end(p, token, text);
    for (int i = 0; i < SNIPPET_TOKENS_AFTER && l.at < read; i++) {
        const uint8_t *from = l.at;
        struct lexer before = l;
        token = lexer_next(&l, &text);
        if (text.p > from) { /* the blanks */
            l = before;
            l.at = end = text.p;
        } else {
            end = snippet_token_end(p, token, text);
        }
    }
    return end;
}

static void put_on_one_line(struct buf *out, const uint8_t *from, const uint8_t *to)
{
    for (; from < to; from++) {
        if (*from != '\n') {
            buf_u8(out, *from);
        }
    }
}

static void put_snippet(struct buf *out, struct parse *p, struct bytes marked, const uint8_t *read)
{
    const uint8_t *start = snippet_start(p, marked.p), *limit = p->text.p + p->text.n;
    struct bytes text;
    const uint8_t *marked_end = snippet_token_end(p, lex_at(p, marked.p, &text), text);
    const uint8_t *end = snippet_end(p, marked, read);
    while (limit > end && limit[-1] == '\n') {
        limit--;
    }
    buf_put_str(out, start == p->text.p ? " (" : " (...");
    put_on_one_line(out, start, marked.p);
    buf_u8(out, '[');
    put_on_one_line(out, marked.p, marked_end);
    buf_u8(out, ']');
    put_on_one_line(out, marked_end, end);
    buf_put_str(out, end == limit ? ")" : "...)");
}

/* Whether the token only goes on with what was read: with a list, an expression, a name. */
static bool goes_on(int token)
{
    switch (token) {
    case CQL_TOKEN_COMMA:
    case CQL_TOKEN_AND:
    case CQL_TOKEN_PLUS:
    case CQL_TOKEN_MINUS:
    case CQL_TOKEN_STAR:
    case CQL_TOKEN_SLASH:
    case CQL_TOKEN_PERCENT:
    case CQL_TOKEN_DOT:
    case CQL_TOKEN_LBRACKET: return true;
    default: return false;
    }
}

/* True of a token that Cassandra 5.0 would not take here, and so never says that it expects. */
static bool is_newer(struct grammar *parser, int token)
{
    if (token == CQL_TOKEN_CACHE) { /* it is expected after BYPASS, and is a name elsewhere */
        return grammar_accepts(parser, CQL_TOKEN_IDENT);
    }
    return token == CQL_TOKEN_LIKE || keyword_class_of_token(token) == KEYWORD_OWN;
}

/* True of a token that parse.c feeds in the place of a parenthesis or a name. */
static bool is_substitute(int token)
{
    return token == CQL_TOKEN_LPAREN_CAST || token == CQL_TOKEN_LPAREN_HINT ||
           token == CQL_TOKEN_REFERENCE;
}

/* The token that must stand here; 0 when the statement may end here, -1 when there are several.
 * Beside another those do not count that go on with something, or are keywords of ours alone. A
 * class of keywords is several by itself. */
static int expected_token(struct grammar *parser)
{
    if (grammar_accepts(parser, 0)) {
        return 0;
    }
    if (grammar_accepts(parser, CQL_TOKEN_APPLY)) { /* or a batch goes on */
        return CQL_TOKEN_APPLY;
    }
    int found = -1, more = -1;
    for (int token = 1; token < CQL_TOKEN_AFTER_LAST; token++) {
        if (token == CQL_TOKEN_SEMICOLON || is_substitute(token) || is_newer(parser, token) ||
            !grammar_accepts(parser, token)) {
            continue;
        }
        if (goes_on(token)) {
            more = more < 0 ? token : 0;
        } else if (found > 0 || token == CQL_TOKEN_NATIVE || token == CQL_TOKEN_BASIC) {
            return -1;
        } else {
            found = token;
        }
    }
    return found > 0 ? found : more > 0 ? more : -1;
}

/* What was wanted in place of the subscript or field at `at`: what a text that ends there lacks.
 * Null when it could be several. */
static struct bytes wanted_at(const struct parse *p, const uint8_t *at)
{
    static const char before[] = " expecting ";
    struct fail fail = {.arena = p->arena};
    struct ast_statement *s;
    if (cql_parse(bytes_of(p->text.p, (size_t)(at - p->text.p)), p->arena, &s, &fail) == OK) {
        return bytes_str("EOF");
    }
    const uint8_t *found = memmem(fail.message.p, fail.message.n, before, sizeof before - 1);
    return found ? bytes_skip(fail.message, (size_t)(found - fail.message.p) + sizeof before - 1)
                 : BYTES_NULL;
}

#define T(name) CQL_TOKEN_##name

/* What may follow such things in some statement of Cassandra's; 0 is the end. */
static const struct {
    uint8_t count, tokens[24];
} followers[] = {
#define FOLLOWERS(...)                    \
    {                                     \
        sizeof((uint8_t[]){__VA_ARGS__}), \
        {                                 \
            __VA_ARGS__                   \
        }                                 \
    }
    [ENDED_TABLE] =
        FOLLOWERS(0, T(SEMICOLON), T(LPAREN), T(ADD), T(ALLOW), T(ALTER), T(AS), T(DROP), T(FROM),
                  T(GROUP), T(JSON), T(LIMIT), T(NORECURSIVE), T(OF), T(ORDER), T(PER), T(PRIMARY),
                  T(RENAME), T(SET), T(TO), T(USING), T(WHERE), T(WITH)),
    [ENDED_INDEX] = FOLLOWERS(0, T(SEMICOLON)),
    [ENDED_FUNCTION] = FOLLOWERS(0, T(SEMICOLON), T(LPAREN), T(WITH)),
    [ENDED_DESCRIBED] = FOLLOWERS(0, T(SEMICOLON), T(WITH)),
    [ENDED_TYPE] = FOLLOWERS(0, T(SEMICOLON), T(COMMA), T(RPAREN), T(GT), T(FINALFUNC), T(INITCOND),
                             T(LANGUAGE), T(MASKED), T(PRIMARY), T(STATIC)),
    [ENDED_TERM] =
        FOLLOWERS(0, T(SEMICOLON), T(COMMA), T(COLON), T(RANGE), T(RPAREN), T(RBRACKET), T(RBRACE),
                  T(ALLOW), T(AND), T(APPLY), T(ASC), T(DELETE), T(DESC), T(GROUP), T(IF),
                  T(INSERT), T(LIMIT), T(ORDER), T(PER), T(PRIMARY), T(UPDATE), T(WHERE)),
    [ENDED_SELECTED] = FOLLOWERS(0, T(SEMICOLON), T(COMMA), T(COLON), T(LBRACKET), T(RPAREN),
                                 T(RBRACKET), T(RBRACE), T(PLUS), T(MINUS), T(STAR), T(SLASH),
                                 T(PERCENT), T(ALLOW), T(AS), T(FROM), T(LIMIT), T(ORDER), T(PER)),
    [ENDED_INDEXED] = FOLLOWERS(T(COMMA), T(RPAREN)),
    [ENDED_ELEMENT] = {0}, /* the last one: those without followers are zero */
#undef FOLLOWERS
};

/* Whether the parser looks ahead at all, by the first token of what was read. */
static bool looks_ahead(enum parse_ended what, int first)
{
    switch (first) {
    case T(NATIVE):
    case T(TIMESTAMP):
    case T(COUNTER):
    case T(LIST):
    case T(MAP):
    case T(TUPLE):
    case T(VECTOR):
    case T(FROZEN): return what != ENDED_INDEXED && what != ENDED_ROLE;
    case T(KEYS):
    case T(VALUES): return what != ENDED_TYPE && what != ENDED_ROLE;
    case T(ALL):
    case T(UNMASK):
    case T(SELECT_MASKED): return what != ENDED_TYPE && what != ENDED_INDEXED;
    default: return what != ENDED_TYPE && what != ENDED_INDEXED && what != ENDED_ROLE;
    }
}

static bool may_follow(enum parse_ended what, int token)
{
    if (token == T(LPAREN_CAST) || token == T(LPAREN_HINT)) {
        token = T(LPAREN);
    }
    for (size_t i = 0; i < followers[what].count; i++) {
        if (followers[what].tokens[i] == token) {
            return true;
        }
    }
    return what == ENDED_CONSTANT;
}

/* The parser has just looked at the token to tell what it read before. */
static bool has_looked(const struct parse *p)
{
    struct bytes text;
    return p->ended != ENDED_NOTHING && p->ended_at == p->end &&
           looks_ahead(p->ended, lex_at(p, p->ended_from, &text));
}

#undef T

static void put_token_name(struct buf *out, int token)
{
    const char *name = grammar_token_name(token);
    if (name) {
        buf_put_str(out, name);
        return;
    }
    static const struct {
        int token;
        const char *name;
    } keywords[] = {
#define X(spelling, token, class) {CQL_TOKEN_##token, "K_" #spelling},
#include "cql/lang/keywords.def"
#undef X
    };
    for (size_t i = 0; i < sizeof keywords / sizeof keywords[0]; i++) {
        if (keywords[i].token == token) {
            buf_put_str(out, keywords[i].name);
            return;
        }
    }
    buf_put_str(out, "IDENT");
}

/* The first subscript or field of a selector: the token after what they apply to. */
static int subscripts(const struct parse *p, const struct ast_term *t, struct bytes *text)
{
    while (t->kind == AST_TERM_FIELD || t->kind == AST_TERM_ELEMENT || t->kind == AST_TERM_SLICE) {
        t = t->access.of;
    }
    return lex_at(p, t->source.p + t->source.n, text);
}

/* Whether *token stands behind a USING or AND that only words of ours may follow; then it becomes
 * that one. */
static bool after_one_of_ours(const struct parse *p, struct grammar *parser, int *token,
                              struct bytes *text)
{
    struct lexer l = {.at = p->text.p, .limit = p->text.p + p->text.n};
    struct bytes t, before = {0};
    int one, last = 0;
    if (!grammar_accepts(parser, CQL_TOKEN_TIMEOUT) || grammar_accepts(parser, CQL_TOKEN_TTL)) {
        return false;
    }
    while ((one = lexer_next(&l, &t)) > 0 && t.p < text->p) {
        last = one;
        before = t;
    }
    bool is_ours = last == CQL_TOKEN_AND ||
                   (last == CQL_TOKEN_USING && !grammar_accepts(parser, CQL_TOKEN_TIMESTAMP));
    if (!is_ours) {
        return false;
    }
    *token = last;
    *text = before;
    return true;
}

/* The token that Cassandra reports instead of the given one, in both arguments; or false when it is
 * that one. *sure is cleared when it then names none that it expected.
 * - `SELECT JSON a b`: selectors after JSON or DISTINCT are read on trial. Unless a prefix of them
 * stands, the keyword is taken for a column and the token after it is wrong. A name stands only if
 * what follows it may.
 * - `DELETE FROM t USING TIMESTAMP 1 AND x`, `SELECT * FROM t USING x`: only words of ours may
 * stand there.
 * - `SELECT a[1 x]`, `SELECT a[1] x`: a selector is read with its subscripts on trial, and without
 * if that fails. */
static bool reported(const struct parse *p, struct grammar *parser, int *token, struct bytes *text,
                     bool *sure)
{
    if (after_one_of_ours(p, parser, token, text)) {
        *sure = false;
        return true;
    }
    if (p->subscripted && *token != 0) {
        *token = subscripts(p, p->subscripted, text);
        return true;
    }
    bool stands = grammar_accepts(parser, CQL_TOKEN_FROM);
    if (p->trial && p->trial < text->p) {
        struct bytes first;
        int start = lex_at(p, p->trial, &first);
        bool name_last = false; /* a column just before, not an alias */
        struct lexer l = {.at = p->trial, .limit = p->text.p + p->text.n};
        struct bytes t;
        for (int before = 0, one = lexer_next(&l, &t); one > 0 && t.p < text->p;
             one = lexer_next(&l, &t)) {
            name_last = parse_is_ident(one) && before != CQL_TOKEN_AS;
            before = one;
        }
        bool fails = stands ? name_last && !may_follow(ENDED_SELECTED, *token) : first.p < p->end;
        if (fails && (parse_is_ident(start) || start == CQL_TOKEN_LPAREN ||
                      (start == CQL_TOKEN_LBRACKET && !stands))) {
            *sure = false;
            *token = start;
            *text = first;
            return true;
        }
    }
    const struct ast_term *last = p->postfix;
    if (last && *token != 0 && last->source.p + last->source.n == p->end) {
        *token = subscripts(p, last, text);
        return true;
    }
    return false;
}

/* Statements that begin with one of these are told apart by their second word too. */
static bool is_first_word(const struct parse *p, struct bytes *first)
{
    struct lexer l = {.at = p->text.p, .limit = p->text.p + p->text.n};
    int token = lexer_next(&l, first);
    return l.at == p->end &&
           (token == CQL_TOKEN_CREATE || token == CQL_TOKEN_ALTER || token == CQL_TOKEN_DROP ||
            token == CQL_TOKEN_LIST || token == CQL_TOKEN_GRANT || token == CQL_TOKEN_REVOKE);
}

static void put_expected(struct buf *out, struct grammar *parser)
{
    int token = expected_token(parser);
    if (token >= 0) {
        put_token_name(out, token);
    }
}

/* What is reported: a token and its text, and what was wanted in its place (empty: one of several).
 * For the snippet, the token at which the parser stood, and how far it had read (NULL: to the
 * end). */
struct finding {
    int token;
    struct bytes text, marked;
    struct buf wanted;
    const uint8_t *read;
};

static void find_out(struct parse *p, struct grammar *parser, struct finding *f)
{
    bool sure = true, subscripted = p->subscripted && f->token != 0;
    struct bytes word;
    if (reported(p, parser, &f->token, &f->text, &sure)) {
        f->marked = f->text;
    } else if (has_looked(p)) {
        sure = may_follow(p->ended, f->token);
        if (!sure && p->ended != ENDED_TERM && p->ended != ENDED_ELEMENT) {
            lex_at(p, p->ended_from, &f->marked);
        }
    } else if (f->token != 0 && is_first_word(p, &word)) {
        f->marked = word;
    }
    f->read = f->text.p + f->text.n;
    /* Having looked, it has taken the token, and read the next one. */
    if (sure && bytes_equal(f->marked, p->token) && has_looked(p)) {
        f->read = lex_at(p, f->read, &word) <= 0 ? NULL : word.p + word.n;
    }
    if (subscripted) {
        buf_put_bytes(&f->wanted, wanted_at(p, f->text.p));
    } else if (sure) {
        put_expected(&f->wanted, parser);
    }
}

void parse_error_token(struct parse *p, int token, struct grammar *parser)
{
    struct finding f = {.token = token, .text = p->token, .marked = p->token};
    f.wanted = buf_in(p->arena);
    find_out(p, parser, &f);
    struct buf out = buf_in(p->arena);
    if (f.token == 0) {
        buf_put_str(&out, "line 0:-1 ");
    } else {
        struct ast_position at = position_of(p, f.text.p);
        buf_printf(&out, "line %u:%u ", at.line, at.column);
    }
    buf_put_str(&out, f.wanted.n ? "mismatched input '" : "no viable alternative at input '");
    if (f.token == CQL_TOKEN_STRING || f.token == CQL_TOKEN_QUOTED_NAME) {
        buf_put_bytes(&out, build_string(p, f.text));
    } else {
        buf_put_bytes(&out, f.token == 0 ? bytes_str("<EOF>") : f.text);
    }
    buf_u8(&out, '\'');
    if (f.wanted.n) {
        buf_put_str(&out, " expecting ");
        buf_put_bytes(&out, buf_bytes(&f.wanted));
    }
    if (f.token != 0 && f.read) {
        put_snippet(&out, p, f.marked, f.read);
    }
    p->err = ERR_SYNTAX;
    if (p->fail) {
        p->fail->err = ERR_SYNTAX;
        p->fail->message = buf_bytes(&out);
    }
}
