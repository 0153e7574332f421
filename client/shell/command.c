/* The grammar of the shell's commands, after cqlshhandling of cqlsh 6.2. */
#include "client/shell/command.h"

/* Walks over the tokens of one statement, its end left out. */
struct walk {
    const struct splitter *s;
    struct arena *a;
    size_t at, end;
};

static bool at_end(const struct walk *w)
{
    return w->at == w->end;
}

static struct bytes text_at(const struct walk *w, size_t i)
{
    return i < w->end ? splitter_token(w->s, i) : bytes_of("", 0);
}

static enum token_kind kind_at(const struct walk *w)
{
    return at_end(w) ? TOKEN_END : w->s->tokens[w->at].kind;
}

static bool is_word(struct bytes b, const char *word)
{
    return bytes_equal_nocase(b, bytes_str(word));
}

static bool take_word(struct walk *w, const char *word)
{
    if (at_end(w) || !is_word(text_at(w, w->at), word))
        return false;
    w->at++;
    return true;
}

static bool take_one_of(struct walk *w, const char *const *words, struct bytes *out)
{
    for (; *words != NULL; words++)
        if (take_word(w, *words)) {
            *out = text_at(w, w->at - 1);
            return true;
        }
    return false;
}

static bool take_kind(struct walk *w, enum token_kind kind, struct bytes *out)
{
    if (at_end(w) || kind_at(w) != kind)
        return false;
    *out = text_at(w, w->at++);
    return true;
}

static bool take_string(struct walk *w, struct bytes *out)
{
    struct bytes token;
    if (!take_kind(w, TOKEN_STRING, &token) && !take_kind(w, TOKEN_PG_STRING, &token))
        return false;
    *out = split_unquote_string(token, w->a);
    return true;
}

/* [keyspace .] name; *first: the first part, or the only one. */
static bool take_name(struct walk *w, struct bytes *name)
{
    struct bytes token;
    if (!take_kind(w, TOKEN_IDENTIFIER, &token) && !take_kind(w, TOKEN_QUOTED_NAME, &token))
        return false;
    *name = split_unquote_name(token, w->a);
    return true;
}

static bool take_full_name(struct walk *w)
{
    struct bytes name;
    return take_name(w, &name) && (!take_word(w, ".") || take_name(w, &name));
}

static bool describe_object(struct walk *w)
{
    static const char *const named[] = {"function", "aggregate", "columnfamily", "table", "index",
                                        "type",     NULL};
    static const char *const lists[] = {"functions",      "aggregates", "keyspaces",
                                        "columnfamilies", "tables",     "schema",
                                        "cluster",        "types",      NULL};
    struct bytes word, name;
    size_t start = w->at;
    if (take_one_of(w, lists, &word))
        return true;
    if (take_one_of(w, named, &word) && take_full_name(w))
        return true;
    w->at = start;
    if (take_word(w, "materialized") && take_word(w, "view"))
        return take_full_name(w);
    w->at = start;
    if (take_word(w, "full"))
        return take_word(w, "schema");
    take_word(w, "only");
    if (take_word(w, "keyspace")) {
        if (!is_word(text_at(w, w->at), "with"))
            take_name(w, &name);
        return true;
    }
    w->at = start;
    return take_full_name(w);
}

static bool parse_describe(struct walk *w, struct command *out)
{
    out->kind = COMMAND_DESCRIBE;
    /* A quoted "tables" is the name of something. */
    struct bytes what = text_at(w, w->at);
    out->what = kind_at(w) == TOKEN_QUOTED_NAME ? what : split_unquote_name(what, w->a);
    if (!describe_object(w))
        return false;
    return !take_word(w, "with") || take_word(w, "internals");
}

static bool parse_levels(struct walk *w, struct command *out, bool serial)
{
    static const char *const levels[] = {
#define X(name, number) #name,
#include "cql/data/consistency.def"
#undef X
        NULL};
    static const char *const serial_levels[] = {"SERIAL", "LOCAL_SERIAL", NULL};
    out->kind = serial ? COMMAND_SERIAL : COMMAND_CONSISTENCY;
    if (serial && !take_word(w, "consistency"))
        return false;
    if (!at_end(w))
        return take_one_of(w, serial ? serial_levels : levels, &out->argument);
    return true;
}

static bool parse_show(struct walk *w, struct command *out)
{
    if (take_word(w, "version")) {
        out->kind = COMMAND_SHOW_VERSION;
        return true;
    }
    if (take_word(w, "host")) {
        out->kind = COMMAND_SHOW_HOST;
        return true;
    }
    if (take_word(w, "session")) {
        out->kind = COMMAND_SHOW_SESSION;
        return take_kind(w, TOKEN_UUID, &out->argument);
    }
    if (!take_word(w, "replicas"))
        return false;
    out->kind = COMMAND_SHOW_REPLICAS;
    bool negative = take_word(w, "-");
    struct bytes number;
    if (!take_kind(w, TOKEN_WHOLE_NUMBER, &number))
        return false;
    out->argument = arena_printf(w->a, "%s%.*s", negative ? "-" : "", BYTES_FMT(number));
    if (!at_end(w))
        return take_name(w, &out->argument2);
    return true;
}

static bool parse_switch(struct walk *w, struct command *out, enum command_kind kind)
{
    static const char *const states[] = {"ON", "OFF", NULL};
    out->kind = kind;
    if (at_end(w) || take_one_of(w, states, &out->argument))
        return true;
    return kind == COMMAND_PAGING && take_kind(w, TOKEN_WHOLE_NUMBER, &out->argument);
}

static bool parse_login(struct walk *w, struct command *out)
{
    out->kind = COMMAND_LOGIN;
    if (!take_kind(w, TOKEN_IDENTIFIER, &out->argument) && !take_string(w, &out->argument))
        return false;
    if (!at_end(w))
        return take_string(w, &out->argument2);
    return true;
}

static bool parse_help(struct walk *w, struct command *out)
{
    out->kind = COMMAND_HELP;
    out->topics = w->at;
    while (kind_at(w) == TOKEN_IDENTIFIER || kind_at(w) == TOKEN_RESERVED)
        w->at++;
    out->topics_end = w->at;
    return true;
}

static bool parse_capture(struct walk *w, struct command *out)
{
    out->kind = COMMAND_CAPTURE;
    out->off = take_word(w, "off");
    return out->off || at_end(w) || take_string(w, &out->argument);
}

static bool parse_follow(struct walk *w, struct command *out)
{
    out->kind = COMMAND_FOLLOW;
    if (!take_name(w, &out->argument))
        return false;
    if (take_word(w, ".")) {
        out->argument2 = out->argument;
        if (!take_name(w, &out->argument))
            return false;
    }
    return !take_word(w, "limit") || take_kind(w, TOKEN_WHOLE_NUMBER, &out->what);
}

static bool plain(struct command *out, enum command_kind kind)
{
    out->kind = kind;
    return true;
}

/* False: the arguments are not those of the command. */
static bool parse_arguments(struct walk *w, struct command *out)
{
    struct bytes word = out->word;
    if (is_word(word, "describe") || is_word(word, "desc"))
        return parse_describe(w, out);
    if (is_word(word, "consistency") || is_word(word, "serial"))
        return parse_levels(w, out, is_word(word, "serial"));
    if (is_word(word, "show"))
        return parse_show(w, out);
    if (is_word(word, "source"))
        return plain(out, COMMAND_SOURCE) && take_string(w, &out->argument);
    if (is_word(word, "capture"))
        return parse_capture(w, out);
    if (is_word(word, "copy")) {
        w->at = w->end;
        return plain(out, COMMAND_COPY);
    }
    if (is_word(word, "follow"))
        return parse_follow(w, out);
    if (is_word(word, "login"))
        return parse_login(w, out);
    if (is_word(word, "debug"))
        return plain(out, COMMAND_DEBUG) && (at_end(w) || take_word(w, "things"));
    if (is_word(word, "help"))
        return parse_help(w, out);
    if (is_word(word, "tracing"))
        return parse_switch(w, out, COMMAND_TRACING);
    if (is_word(word, "report"))
        return parse_switch(w, out, COMMAND_REPORT);
    if (is_word(word, "timing"))
        return parse_switch(w, out, COMMAND_TIMING);
    if (is_word(word, "pager"))
        return parse_switch(w, out, COMMAND_PAGER);
    if (is_word(word, "output"))
        return plain(out, COMMAND_OUTPUT) &&
               (at_end(w) || take_kind(w, TOKEN_IDENTIFIER, &out->argument) ||
                take_kind(w, TOKEN_RESERVED, &out->argument));
    if (is_word(word, "expand"))
        return parse_switch(w, out, COMMAND_EXPAND);
    if (is_word(word, "paging"))
        return parse_switch(w, out, COMMAND_PAGING);
    if (is_word(word, "exit") || is_word(word, "quit"))
        return plain(out, COMMAND_EXIT);
    if (is_word(word, "clear") || is_word(word, "cls"))
        return plain(out, COMMAND_CLEAR);
    if (is_word(word, "unicode"))
        return plain(out, COMMAND_UNICODE);
    if (is_word(word, "history"))
        return plain(out, COMMAND_HISTORY) &&
               (at_end(w) || take_kind(w, TOKEN_WHOLE_NUMBER, &out->argument));
    if (is_word(word, "use")) {
        struct bytes name;
        return take_name(w, &name);
    }
    w->at = w->end;
    return true;
}

void command_parse(const struct splitter *s, const struct statement *st, struct arena *a,
                   struct command *out)
{
    *out = (struct command){.text = splitter_statement(s, st, false),
                            .text_with_end = splitter_statement(s, st, true)};
    struct walk w = {s, a, st->first, st->end};
    if (w.end > w.at && s->tokens[w.end - 1].kind == TOKEN_END)
        w.end--;
    if (at_end(&w))
        return;
    out->word = text_at(&w, w.at++);
    if (is_word(out->word, "?"))
        out->word = bytes_str("help");
    if (!parse_arguments(&w, out) || !at_end(&w))
        out->kind = COMMAND_IMPROPER;
}

struct bytes command_select_keyspace(const struct splitter *s, const struct statement *st,
                                     struct arena *a)
{
    unsigned depth = 0;
    for (size_t i = st->first; i + 3 < st->end; i++) {
        struct bytes t = splitter_token(s, i);
        if (bytes_equal_str(t, "("))
            depth++;
        else if (bytes_equal_str(t, ")") && depth > 0)
            depth--;
        else if (depth == 0 && is_word(t, "from"))
            return bytes_equal_str(splitter_token(s, i + 2), ".")
                       ? split_unquote_name(splitter_token(s, i + 1), a)
                       : BYTES_NULL;
    }
    return BYTES_NULL;
}

bool command_is_secret(const struct splitter *s, const struct statement *st)
{
    enum { NEW_KEY_TOKENS = 6 }; /* CREATE ACCESS KEY FOR role ; */
    bool login = is_word(splitter_token(s, st->first), "login"), password = false;
    if (st->end - st->first > NEW_KEY_TOKENS && is_word(splitter_token(s, st->first), "create") &&
        is_word(splitter_token(s, st->first + 1), "access"))
        return true;
    for (size_t i = st->first; i < st->end; i++) {
        enum token_kind kind = s->tokens[i].kind;
        if (kind == TOKEN_IDENTIFIER && is_word(splitter_token(s, i), "password"))
            password = true;
        if ((kind == TOKEN_STRING || kind == TOKEN_PG_STRING) &&
            (password || (login && i > st->first + 1)))
            return true;
    }
    return false;
}
