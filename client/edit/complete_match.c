/* The grammar of complete_grammar.def at work. Its rules are read into a graph of nodes, and the
 * statement's tokens are followed through all ways at once: a state is a node, the rules to come
 * back to, and what the slots were filled with. Where no token is left, what the states stand
 * before is offered.
 *
 * States are kept apart only by what they differ in, so their number depends on how ambiguous the
 * grammar is and not on how long the text; nesting and the number of states are bounded, and beyond
 * the bounds nothing is offered. */
#include "client/edit/complete_priv.h"
#include "cql/lang/parse.h"

enum { NODES_MAX = 4096, STATES_MAX = 1024, DEPTH_MAX = 48, STEPS_MAX = 16 * STATES_MAX };

enum node_kind {
    NODE_EMPTY,
    NODE_EITHER,
    NODE_CALL,
    NODE_RETURN,
    NODE_WORD,
    NODE_PUNCT,
    NODE_SLOT
};
struct node {
    enum node_kind kind;
    bool quiet; /* never offered, nor what is in it */
    uint16_t next, other;
    enum slot slot;
    size_t rule;
    const char *text;  /* of a word or an operator: in arena; as offered */
    size_t text_bytes; /* what of it the token has to be */
};
struct graph {
    struct arena *arena;
    struct node *nodes;
    size_t count;
    const uint16_t *starts; /* of each rule */
};

/* --- The rules as a graph --------------------------------------------------------------------- */

/* "| ANY | ONE …": but for its first bar the body of a rule. */
static const char level_choices[] =
#define X(name, number) "| " #name " "
#include "cql/data/consistency.def"
#undef X
    ;

static const struct rule {
    const char *name, *body;
} rules[] = {
#define RULE(name, body) {#name, body},
#include "client/edit/complete_grammar.def"
#undef RULE
};
enum { RULES_COUNT = sizeof rules / sizeof rules[0] };

static const struct slot_info {
    const char *name;
    enum slot_takes takes;
} slots[] = {
#define SLOT(name, takes, words) {#name, takes},
#include "client/edit/complete_grammar.def"
#undef SLOT
};

struct reader {
    struct graph *g;
    const char *p;
};
/* Part of the graph: enters at `first`; `last` is an empty node whose next is still to be set. */
struct part {
    uint16_t first, last;
};

static uint16_t node_add(struct graph *g, enum node_kind kind)
{
    ensure(g->count < NODES_MAX);
    g->nodes[g->count] = (struct node){.kind = kind};
    return (uint16_t)g->count++;
}

static struct bytes read_word(struct reader *r)
{
    while (*r->p == ' ')
        r->p++;
    const char *start = r->p;
    if (*start == '\'') /* an operator may be a blank's neighbour of any kind but a quote */
        r->p = strchr(start + 1, '\'') + 1;
    else if (*start == '~')
        r->p++;
    else
        while (*r->p && *r->p != ' ')
            r->p++;
    return bytes_of(start, (size_t)(r->p - start));
}

static bool peek(struct reader *r, char c)
{
    while (*r->p == ' ')
        r->p++;
    return *r->p == c && (r->p[1] == ' ' || r->p[1] == 0);
}

static size_t rule_index(struct bytes name)
{
    for (size_t i = 0; i < RULES_COUNT; i++)
        if (bytes_equal_str(name, rules[i].name))
            return i;
    ensure(!"a rule that is not there");
    return 0;
}

static enum slot slot_index(struct bytes name)
{
    for (size_t i = 0; i < SLOT_COUNT; i++)
        if (bytes_equal_str(name, slots[i].name))
            return (enum slot)i;
    ensure(!"a slot that is not there");
    return SLOT_new;
}

static bool is_upper(uint8_t c)
{
    return c >= 'A' && c <= 'Z';
}
static bool is_alpha(uint8_t c)
{
    return (uint8_t)((c | 0x20) - 'a') < 26;
}

/* A keyword or operator; a bracket at the end of a word is a token of its own that is offered with
 * it. */
static struct part read_terminal(struct reader *r, struct bytes text, bool keyword, bool quiet)
{
    bool word = is_alpha(text.p[0]);
    uint8_t end = text.p[text.n - 1];
    bool glued = word && (end == '(' || end == '<');
    uint16_t first = node_add(r->g, word ? NODE_WORD : NODE_PUNCT);
    uint16_t last = node_add(r->g, NODE_EMPTY);
    struct node *n = &r->g->nodes[first];
    n->quiet = quiet;
    n->text_bytes = text.n - glued;
    n->text = (const char *)arena_printf(r->g->arena, "%.*s%s", BYTES_FMT(text),
                                         keyword && !glued ? " " : "")
                  .p;
    n->next = last;
    if (glued) {
        uint16_t bracket = node_add(r->g, NODE_PUNCT);
        r->g->nodes[first].next = bracket;
        struct node *b = &r->g->nodes[bracket];
        b->quiet = false;
        b->text = end == '(' ? "(" : "<";
        b->text_bytes = 1;
        b->next = last;
    }
    return (struct part){first, last};
}

static struct part read_choice(struct reader *r);

static struct part read_item(struct reader *r)
{
    struct graph *g = r->g;
    struct bytes word = read_word(r);
    bool quiet = word.p[0] == '~';
    if (quiet)
        word = read_word(r);
    uint8_t c = word.p[0];
    if (c == '\'')
        return read_terminal(r, bytes_of(word.p + 1, word.n - 2), false, quiet);
    if (is_upper(c))
        return read_terminal(r, word, true, quiet);
    if (c == '(' || c == '[' || c == '{') {
        struct part inner = read_choice(r);
        read_word(r); /* the closing one */
        if (c == '(')
            return inner;
        uint16_t split = node_add(g, NODE_EITHER), last = node_add(g, NODE_EMPTY);
        g->nodes[split].next = inner.first;
        g->nodes[split].other = last;
        g->nodes[inner.last].next = c == '{' ? split : last;
        return (struct part){split, last};
    }
    uint16_t first = node_add(g, c == ':' ? NODE_SLOT : NODE_CALL), last = node_add(g, NODE_EMPTY);
    g->nodes[first].quiet = quiet;
    g->nodes[first].next = last;
    if (c == ':')
        g->nodes[first].slot = slot_index(bytes_skip(word, 1));
    else
        g->nodes[first].rule = rule_index(word);
    return (struct part){first, last};
}

static struct part read_series(struct reader *r)
{
    struct part whole = read_item(r);
    while (*r->p && !peek(r, '|') && !peek(r, ')') && !peek(r, ']') && !peek(r, '}') && *r->p) {
        struct part item = read_item(r);
        r->g->nodes[whole.last].next = item.first;
        whole.last = item.last;
    }
    return whole;
}

static struct part read_choice(struct reader *r)
{
    struct part whole = read_series(r);
    while (peek(r, '|')) {
        read_word(r);
        struct part way = read_series(r);
        uint16_t split = node_add(r->g, NODE_EITHER);
        r->g->nodes[split].next = whole.first;
        r->g->nodes[split].other = way.first;
        r->g->nodes[way.last].next = whole.last;
        whole.first = split;
    }
    return whole;
}

static const struct graph *graph_make(struct arena *arena)
{
    struct graph *g = arena_new(arena, struct graph);
    g->arena = arena;
    g->nodes = arena_array(arena, struct node, NODES_MAX);
    uint16_t *starts = arena_array(arena, uint16_t, RULES_COUNT);
    for (size_t i = 0; i < RULES_COUNT; i++) {
        struct reader r = {g, rules[i].body};
        struct part p = read_choice(&r);
        ensure(*r.p == 0);
        g->nodes[p.last].next = node_add(g, NODE_RETURN);
        starts[i] = p.first;
    }
    g->starts = starts;
    return g;
}

/* --- Following the tokens --------------------------------------------------------------------- */

struct frame { /* a rule to come back from */
    uint16_t next;
    bool quiet;
    int depth;
    const struct frame *below;
};
struct state {
    uint16_t node;
    const struct frame *frame;
    const struct bound *bound;
};
struct states {
    struct state *items;
    size_t count;
    const struct frame **frames; /* made in this step: equal ones are one */
    size_t frames_count;
    const struct bound **bounds;
    size_t bounds_count;
    struct state *work;
    size_t work_count;
    /* What was seen in this step, open addressing by content. */
    struct state *seen;
    uint8_t *seen_used;
};
enum { SEEN_SIZE = 4 * STEPS_MAX / 8 };

static size_t state_hash(struct state s)
{
    uint64_t h = s.node * UINT64_C(0x9e3779b97f4a7c15) ^
                 (uintptr_t)s.frame * UINT64_C(0xc2b2ae3d27d4eb4f) ^
                 (uintptr_t)s.bound * UINT64_C(0x165667b19e3779f9);
    return (size_t)(h >> 40) % SEEN_SIZE;
}

/* Puts a state to be looked at, once. */
static void work_add(struct states *st, struct state s)
{
    size_t i = state_hash(s), probes = 0;
    for (; st->seen_used[i]; i = (i + 1) % SEEN_SIZE) {
        const struct state *o = &st->seen[i];
        if ((o->node == s.node && o->frame == s.frame && o->bound == s.bound) || ++probes > 64)
            return;
    }
    if (st->work_count == STATES_MAX)
        return;
    st->seen_used[i] = 1;
    st->seen[i] = s;
    st->work[st->work_count++] = s;
}

static const struct frame *frame_push(struct request *r, struct states *st, struct state s,
                                      const struct node *call)
{
    bool quiet = call->quiet || (s.frame && s.frame->quiet);
    int depth = s.frame ? s.frame->depth + 1 : 1;
    for (size_t i = 0; i < st->frames_count; i++) {
        const struct frame *f = st->frames[i];
        if (f->next == call->next && f->below == s.frame && f->quiet == quiet)
            return f;
    }
    if (depth > DEPTH_MAX || st->frames_count == STATES_MAX)
        return NULL;
    struct frame *f = arena_new(r->arena, struct frame);
    *f = (struct frame){call->next, quiet, depth, s.frame};
    st->frames[st->frames_count++] = f;
    return f;
}

static void step_from(struct request *r, const struct graph *g, struct states *st, struct state s)
{
    const struct node *n = &g->nodes[s.node];
    const struct frame *f;
    switch (n->kind) {
    case NODE_EMPTY: work_add(st, (struct state){n->next, s.frame, s.bound}); break;
    case NODE_EITHER:
        work_add(st, (struct state){n->next, s.frame, s.bound});
        work_add(st, (struct state){n->other, s.frame, s.bound});
        break;
    case NODE_CALL:
        if ((f = frame_push(r, st, s, n)) != NULL)
            work_add(st, (struct state){g->starts[n->rule], f, s.bound});
        break;
    case NODE_RETURN:
        if (s.frame)
            work_add(st, (struct state){s.frame->next, s.frame->below, s.bound});
        break;
    default:
        if (st->count < STATES_MAX)
            st->items[st->count++] = s;
    }
}

/* Follows everything that takes no token, from the states in work: leaves those before a token in
 * items. */
static void close_over(struct request *r, const struct graph *g, struct states *st)
{
    st->count = 0;
    st->frames_count = 0;
    for (size_t steps = 0; st->work_count && steps < STEPS_MAX; steps++)
        step_from(r, g, st, st->work[--st->work_count]);
    memset(st->seen_used, 0, SEEN_SIZE);
}

/* Not reserved, but with a bracket behind it not the name of a function either. */
static bool is_special_function(struct bytes text, struct token t)
{
    return token_is(text, t, "COUNT") || token_is(text, t, "CAST") || token_is(text, t, "TTL") ||
           token_is(text, t, "WRITETIME") || token_is(text, t, "MAXWRITETIME");
}

static bool slot_takes(struct bytes text, struct token t, enum slot slot)
{
    bool word = t.kind == TOKEN_WORD, string = t.kind == TOKEN_STRING;
    switch (slots[slot].takes) {
    case TAKES_NAME:
        if ((slot == SLOT_called || slot == SLOT_computed) && is_special_function(text, t))
            return false;
        return t.kind == TOKEN_NAME || (word && !cql_is_reserved(token_bytes(text, t)));
    case TAKES_WORD: return word || t.kind == TOKEN_NAME;
    case TAKES_STRING: return string;
    case TAKES_NUMBER: return t.kind == TOKEN_NUMBER;
    case TAKES_VALUE: return word || string || t.kind == TOKEN_NUMBER;
    default: return false;
    }
}

static bool node_takes(struct bytes text, struct token t, const struct node *n)
{
    if (n->kind == NODE_SLOT)
        return slot_takes(text, t, n->slot);
    enum token_kind kind = n->kind == NODE_WORD ? TOKEN_WORD : TOKEN_PUNCT;
    return t.kind == kind &&
           bytes_equal_nocase(token_bytes(text, t), bytes_of(n->text, n->text_bytes));
}

static const struct bound *bind(struct request *r, struct states *st, const struct bound *before,
                                enum slot slot, size_t token)
{
    for (size_t i = 0; i < st->bounds_count; i++)
        if (st->bounds[i]->slot == slot && st->bounds[i]->before == before)
            return st->bounds[i];
    if (st->bounds_count == STATES_MAX)
        return before;
    struct bound *b = arena_new(r->arena, struct bound);
    *b = (struct bound){slot, token, before};
    st->bounds[st->bounds_count++] = b;
    return b;
}

/* Over one token. */
static void advance(struct request *r, const struct graph *g, struct states *st, size_t token)
{
    struct token t = r->tokens[token];
    st->bounds_count = 0;
    for (size_t i = 0; i < st->count; i++) {
        struct state s = st->items[i];
        const struct node *n = &g->nodes[s.node];
        if (!node_takes(r->text, t, n))
            continue;
        if (n->kind == NODE_SLOT)
            s.bound = bind(r, st, s.bound, n->slot, token);
        work_add(st, (struct state){n->next, s.frame, s.bound});
    }
    close_over(r, g, st);
}

static void offer(struct request *r, const struct graph *g, const struct states *st)
{
    for (size_t i = 0; i < st->count; i++) {
        struct state s = st->items[i];
        const struct node *n = &g->nodes[s.node];
        if (n->quiet || (s.frame && s.frame->quiet))
            r->open |= n->kind == NODE_SLOT;
        else if (n->kind == NODE_SLOT)
            offer_slot(r, n->slot, s.bound);
        else
            offer_text(r, n->text);
    }
}

void grammar_complete(struct request *r)
{
    if (!r->graph)
        r->graph = graph_make(r->arena);
    const struct graph *g = r->graph;
    struct states st = {0};
    st.items = arena_array(r->arena, struct state, STATES_MAX);
    st.work = arena_array(r->arena, struct state, STATES_MAX);
    st.frames = arena_array(r->arena, const struct frame *, STATES_MAX);
    st.bounds = arena_array(r->arena, const struct bound *, STATES_MAX);
    st.seen = arena_array(r->arena, struct state, SEEN_SIZE);
    st.seen_used = arena_array(r->arena, uint8_t, SEEN_SIZE);
    work_add(&st, (struct state){g->starts[0], NULL, NULL});
    close_over(r, g, &st);
    r->matched_count = 0;
    for (size_t i = 0; i < r->tokens_count && st.count; i++) {
        advance(r, g, &st, i);
        r->matched_count += st.count > 0;
    }
    offer(r, g, &st);
}
