/* See suggest.h. */
#include "client/edit/suggest.h"

#include "client/edit/complete_priv.h"
#include "cql/base/ascii.h"
#include "cql/lang/parse.h"

enum { TOKENS_MAX = 2000, NAMES_TRIED_MAX = 32 };

static struct request request_for(struct bytes statement, struct arena *a)
{
    struct token *tokens = arena_array(a, struct token, TOKENS_MAX);
    size_t count = 0;
    for (struct token t = token_next(statement, 0); t.kind != TOKEN_END && count < TOKENS_MAX;
         t = token_next(statement, t.at + t.n))
        if (t.kind != TOKEN_COMMENT)
            tokens[count++] = t;
    struct edit_candidates *out = arena_new(a, struct edit_candidates);
    *out = (struct edit_candidates){.arena = a};
    return (struct request){.arena = a,
                            .text = statement,
                            .after = bytes_str(""),
                            .tokens = tokens,
                            .tokens_count = count,
                            .quoted = TOKEN_WORD,
                            .partial = bytes_str(""),
                            .out = out};
}

/* Returns what completion offers in place of token i. */
static struct edit_candidates offers_at(struct request r, size_t i)
{
    struct edit_candidates offers = {.arena = r.arena};
    r.after = bytes_skip(r.text, r.tokens[i].at + r.tokens[i].n);
    r.text.n = r.tokens[i].at;
    r.tokens_count = i;
    r.out = &offers;
    grammar_complete(&r);
    return offers;
}

/* Returns the most similar candidate, allowing one edit for every three bytes of the longer word,
 * and two at most. Returns null if there is none, or if the word is itself a candidate. */
static struct bytes nearest(struct bytes word, const struct edit_candidates *candidates)
{
    struct arena *a = candidates->arena;
    struct bytes best = BYTES_NULL, lower = ascii_lower_copy(a, word);
    uint32_t best_distance = 3;
    for (size_t i = 0; i < candidates->count; i++) {
        struct bytes c = candidates->items[i];
        if (bytes_equal(c, word))
            return BYTES_NULL;
        uint32_t distance = edit_distance(lower, ascii_lower_copy(a, c));
        if (distance < best_distance && distance <= (c.n > word.n ? c.n : word.n) / 3) {
            best = c;
            best_distance = distance;
        }
    }
    return best;
}

/* --- Keywords --------------------------------------------------------------------------------- */

static struct suggestion keyword_at(const struct request *r, size_t i)
{
    struct token t = r->tokens[i];
    if (t.kind != TOKEN_WORD)
        return (struct suggestion){0};
    struct edit_candidates words = offers_at(*r, i);
    for (size_t k = 0; k < words.count; k++)
        words.items[k] = token_bytes(words.items[k], token_next(words.items[k], 0));
    struct bytes written = token_bytes(r->text, t), meant = nearest(written, &words);
    if (meant.n == 0)
        return (struct suggestion){0};

    /* The keyword must take the statement past its error. */
    struct bytes rest = bytes_skip(r->text, t.at + t.n);
    struct request corrected =
        request_for(arena_printf(r->arena, "%.*s%.*s%.*s", (int)t.at, r->text.p, BYTES_FMT(meant),
                                 BYTES_FMT(rest)),
                    r->arena);
    grammar_complete(&corrected);
    return (struct suggestion){written,
                               corrected.matched_count > r->matched_count ? meant : BYTES_NULL};
}

struct suggestion suggest_keyword(struct bytes statement, struct arena *a)
{
    struct request r = request_for(statement, a);
    grammar_complete(&r);
    if (r.matched_count == r.tokens_count)
        return (struct suggestion){0};
    struct suggestion found = keyword_at(&r, r.matched_count);
    /* A misspelled keyword can pass as a name, so that the error is at the token after it. */
    return found.meant.n == 0 && r.matched_count > 0 ? keyword_at(&r, r.matched_count - 1) : found;
}

/* --- Names ------------------------------------------------------------------------------------ */

static bool contains(struct bytes text, const char *part)
{
    return text.n > 0 && memmem(text.p, text.n, part, strlen(part)) != NULL;
}

static bool says_unknown(struct bytes message)
{
    static const char *const phrases[] = {"not exist", "n't exist", "not found",
                                          "Undefined", "Unknown",   "unconfigured"};
    for (size_t i = 0; i < sizeof phrases / sizeof phrases[0]; i++)
        if (contains(message, phrases[i]))
            return true;
    return false;
}

static bool mentions(struct bytes message, struct bytes name)
{
    static const char separators[] = " .,'\"<>";
    for (size_t at = 0, end = name.n; name.n > 0 && end <= message.n; at++, end++)
        if (memcmp(message.p + at, name.p, name.n) == 0 &&
            (at == 0 || strchr(separators, message.p[at - 1])) &&
            (end == message.n || strchr(separators, message.p[end])))
            return true;
    return false;
}

/* Completion offers only the likely names, such as the key columns after WHERE. The candidates are
 * therefore all the names that it looks up. */
struct lookup {
    const struct complete_schema *schema;
    struct edit_candidates names;
    bool takes_keyspaces, takes_others;
};

static void look_up(void *context, enum complete_names what, struct bytes keyspace,
                    struct bytes table, struct edit_candidates *out)
{
    struct lookup *l = context;
    l->schema->names(l->schema->context, what, keyspace, table, out);
    if (what != COMPLETE_COLUMN_TYPES &&
        (what == COMPLETE_KEYSPACES ? l->takes_keyspaces : l->takes_others))
        l->schema->names(l->schema->context, what, keyspace, table, &l->names);
}

struct suggestion suggest_name(const struct complete_schema *schema, struct bytes statement,
                               struct bytes message, struct arena *a)
{
    if (!says_unknown(message))
        return (struct suggestion){0};
    struct lookup l;
    struct request r = request_for(statement, a);
    r.schema = &(struct complete_schema){&l, look_up};
    bool names_keyspace = contains(ascii_lower_copy(a, message), "keyspace");
    for (size_t i = 0, tried = 0; i < r.tokens_count && tried < NAMES_TRIED_MAX; i++) {
        struct bytes written = token_bytes(statement, r.tokens[i]), name = token_value(&r, i);
        bool is_name = r.tokens[i].kind == TOKEN_NAME ||
                       (r.tokens[i].kind == TOKEN_WORD && !cql_is_reserved(written));
        if (!is_name || !mentions(message, name))
            continue;
        tried++;
        bool has_dot = i + 1 < r.tokens_count && token_is(statement, r.tokens[i + 1], ".");
        l = (struct lookup){.schema = schema,
                            .names = {.arena = a},
                            .takes_keyspaces = has_dot || names_keyspace,
                            .takes_others = !has_dot || !names_keyspace};
        offers_at(r, i);
        struct bytes meant = nearest(name, &l.names);
        if (meant.n > 0) {
            struct buf quoted = buf_in(a);
            cql_quote_identifier(&quoted, meant);
            return (struct suggestion){written, buf_bytes(&quoted)};
        }
    }
    return (struct suggestion){0};
}
