/* Completion: the statement at the cursor is cut out of the text, its tokens are followed through
 * the grammar (complete_match.c), and what may come next is offered (complete_words.c). Where there
 * is but one way on, it is taken as far as it goes: INSERT becomes "INSERT INTO ". */
#include "client/edit/complete_priv.h"

enum { TOKENS_MAX = 20000, EXTENSIONS_MAX = 8 };

struct statement {
    struct token *tokens;
    size_t count, cap;
    bool broken; /* too long, or the cursor is in a comment */
};

static void statement_add(struct statement *s, struct arena *arena, struct token t)
{
    if (s->count == TOKENS_MAX) {
        s->broken = true;
        return;
    }
    if (s->count == s->cap) {
        s->cap = s->cap ? 2 * s->cap : 64;
        struct token *tokens = arena_array(arena, struct token, s->cap);
        if (s->count)
            memcpy(tokens, s->tokens, s->count * sizeof tokens[0]);
        s->tokens = tokens;
    }
    s->tokens[s->count++] = t;
}

/* Whether the `;` just added ends the statement: in a batch only the one after APPLY BATCH does,
 * in a transaction that after COMMIT TRANSACTION. */
static bool ends_statement(const struct statement *s, struct bytes text)
{
    if (s->count == 0 || !token_is(text, s->tokens[0], "BEGIN"))
        return true;
    if (s->count < 2)
        return false;
    struct token verb = s->tokens[s->count - 2], what = s->tokens[s->count - 1];
    return (token_is(text, verb, "APPLY") && token_is(text, what, "BATCH")) ||
           (token_is(text, verb, "COMMIT") && token_is(text, what, "TRANSACTION"));
}

/* Most commands of the shell end with their line. */
static bool ends_with_line(const struct statement *s, struct bytes text)
{
    return s->count > 0 && s->tokens[0].kind == TOKEN_WORD &&
           is_shell_command(token_bytes(text, s->tokens[0])) &&
           !token_is(text, s->tokens[0], "COPY");
}

static struct statement last_statement(struct bytes text, struct arena *arena)
{
    struct statement s = {0};
    struct token t;
    for (size_t at = 0; (t = token_next(text, at)).kind != TOKEN_END; at = t.at + t.n) {
        if (t.kind == TOKEN_COMMENT) {
            s.broken |= t.open;
            continue;
        }
        if (t.after_break && ends_with_line(&s, text))
            s.count = 0;
        if (token_is(text, t, ";") && ends_statement(&s, text)) {
            s.count = 0;
            s.broken = false;
        } else {
            statement_add(&s, arena, t);
        }
    }
    if (t.after_break && ends_with_line(&s, text))
        s.count = 0;
    return s;
}

/* Takes the word at the cursor off the tokens; returns where it starts. */
static size_t take_word(struct request *r, struct statement *s, struct bytes text)
{
    r->quoted = TOKEN_WORD;
    r->partial = bytes_of(text.p + text.n, 0);
    if (s->count == 0)
        return text.n;
    struct token t = s->tokens[s->count - 1];
    bool touches = t.at + t.n == text.n;
    bool word = t.kind == TOKEN_WORD || t.kind == TOKEN_NUMBER || t.kind == TOKEN_JUNK;
    if (!touches || (!word && !t.open))
        return text.n;
    s->count--;
    r->partial = token_bytes(text, t);
    if (t.open) {
        r->quoted = t.kind;
        r->partial = bytes_skip(r->partial, text.p[t.at] == '$' ? 2 : 1);
    }
    return t.at;
}

/* One look at the text up to the cursor. */
static size_t collect(struct request *r, struct bytes text)
{
    struct statement s = last_statement(text, r->arena);
    size_t word_at = take_word(r, &s, text);
    r->text = text;
    r->tokens = s.tokens;
    r->tokens_count = s.count;
    r->open = false;
    if (!s.broken)
        grammar_complete(r);
    edit_candidates_sort(r->out);
    return word_at;
}

static void put_joined(struct buf *b, struct bytes next)
{
    if (next.n && strchr(",):", next.p[0]))
        while (b->n && b->p[b->n - 1] == ' ')
            b->n--;
    buf_put_bytes(b, next);
}

/* The candidate with what can only follow it; before: the text in front of it. */
static struct bytes extend(const struct request *first, struct bytes before, struct bytes candidate)
{
    struct buf whole = buf_in(first->arena);
    buf_put_bytes(&whole, before);
    buf_put_bytes(&whole, candidate);
    for (int i = 0; i < EXTENSIONS_MAX; i++) {
        struct edit_candidates more = {.arena = first->arena};
        struct request r = {

            .graph = first->graph,
            .schema = first->schema,
            .arena = first->arena,
            .after = first->after,
            .out = &more};
        struct bytes text = arena_dup(first->arena, buf_bytes(&whole));
        size_t word_at = collect(&r, text);
        if (r.open || word_at != text.n || more.count != 1 || bytes_equal_str(more.items[0], ";"))
            break;
        put_joined(&whole, more.items[0]);
    }
    return bytes_skip(buf_bytes(&whole), before.n);
}

void complete_candidates(const struct complete_schema *schema, struct bytes text, size_t cursor,
                         size_t *word_at, struct edit_candidates *out)
{
    if (!text.p)
        text = bytes_str("");
    struct bytes before = bytes_of(text.p, cursor);
    struct arena arena;
    arena_init(&arena, 64 << 10);
    struct edit_candidates found = {.arena = &arena};
    struct request r = {
        .schema = schema, .arena = &arena, .after = bytes_skip(text, cursor), .out = &found};
    *word_at = collect(&r, before);
    if (found.count == 1 && !r.open) {
        struct bytes start = bytes_of(text.p, *word_at);
        edit_candidate(out, extend(&r, start, found.items[0]));
    } else {
        for (size_t i = 0; i < found.count; i++)
            edit_candidate(out, found.items[i]);
    }
    arena_free(&arena);
}
