/* Pattern, Matcher and the methods of String that take a pattern. PCRE2 matches the translation of
 * regex_syntax.c against the text in UTF-8, in which an unpaired surrogate has three bytes. It
 * allocates in the heap of the call, and calls back at each item to pay its steps. */
#include "cql/base/utf8.h"
#include "cql/func/java/regex_priv.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

struct pattern {
    struct value source;
    unsigned flags;
    struct translation translation;
    pcre2_code *code;
    /* All matchers of the pattern share these. */
    pcre2_match_context *context;
    pcre2_match_data *data;
    uint32_t heap_kib;
};

/* Indexes count UTF-16 units, and offsets count bytes. */
struct matcher {
    struct machine *m;
    struct pattern *pattern;
    struct value input;
    uint8_t *text; /* with room for two more bytes, see match_within_pair() */
    size_t text_bytes;
    uint32_t index; /* a place at which both measures are known; conversions begin there */
    size_t offset;
    size_t paid_offset, last_offset; /* of the last callout, and of \G */
    bool has_match;
    uint32_t last, from; /* where the last match ended, and where find() goes on */
    uint32_t appended;
    int32_t *groups; /* the start and the end of each, or -1; the first is the whole match */
};

/* --- The text --------------------------------------------------------------------------------- */

static size_t length_at(const uint8_t *p)
{
    return *p < 0x80 ? 1 : *p < 0xE0 ? 2 : *p < 0xF0 ? 3 : 4;
}

static uint32_t code_point_at(const uint8_t *p)
{
    size_t n = length_at(p);
    uint32_t c = n == 1 ? *p : *p & (0x7Fu >> n);
    for (size_t i = 1; i < n; i++)
        c = c << 6 | (p[i] & 0x3F);
    return c;
}

static size_t previous(const struct matcher *x, size_t offset)
{
    while ((x->text[--offset] & 0xC0) == 0x80)
        continue;
    return offset;
}

/* It joins the halves that match_within_pair() has encoded apart. */
static uint32_t code_point_before(const struct matcher *x, size_t offset)
{
    offset = previous(x, offset);
    uint32_t c = code_point_at(x->text + offset);
    uint32_t high = c >> 10 == 0x37 && offset ? code_point_at(x->text + previous(x, offset)) : 0;
    return high >> 10 == 0x36 ? 0x10000 + ((high & 0x3FF) << 10 | (c & 0x3FF)) : c;
}

static bool is_within_pair(const struct object *s, uint32_t index)
{
    return index && index < s->count && s->chars[index - 1] >> 10 == 0x36 &&
           s->chars[index] >> 10 == 0x37;
}

/* Moves the known place to an index or to an offset; the other argument is SIZE_MAX. An index
 * within a surrogate pair leads behind the pair. */
static void seek(struct matcher *x, size_t index, size_t offset)
{
    uint64_t moved = 0;
    for (; x->index > index || x->offset > offset; moved++) {
        x->offset = previous(x, x->offset);
        x->index -= x->text[x->offset] >= 0xF0 ? 2 : 1;
    }
    for (; x->index < index && x->offset < offset; moved++) {
        x->index += x->text[x->offset] >= 0xF0 ? 2 : 1;
        x->offset += length_at(x->text + x->offset);
    }
    java_spend(x->m, moved / 8);
}

/* --- Callouts --------------------------------------------------------------------------------- */

static bool is_letter_or_digit(uint32_t c)
{
    return java_in_category(c, "Lu Ll Lt Lm Lo Nd");
}

/* For \b, Java 17 counts all letters, and the nonspacing marks behind them, as word characters. */
static bool is_word_at(const struct matcher *x, size_t offset, uint32_t c, bool unicode)
{
    if (unicode)
        return regex_is_alphabetic(c) || java_in_category(c, "Mn Me Mc Nd Pc") || (c | 1) == 0x200D;
    if (c == '_' || is_letter_or_digit(c))
        return true;
    while (offset && c <= 0xFFFF && java_in_category(c, "Mn")) {
        java_spend(x->m, 2);
        c = code_point_at(x->text + (offset = previous(x, offset)));
    }
    return c <= 0xFFFF && is_letter_or_digit(c);
}

static bool repeats_group(const struct matcher *x, const pcre2_callout_block *b, size_t group)
{
    if (group >= b->capture_top || b->offset_vector[2 * group] == PCRE2_UNSET)
        return false;
    size_t begin = b->offset_vector[2 * group], n = b->offset_vector[2 * group + 1] - begin;
    if (n > b->subject_length - b->current_position)
        return false;
    java_spend(x->m, n / 16);
    for (size_t i = 0; i < n; i++) {
        uint8_t c = x->text[begin + i], d = x->text[b->current_position + i];
        if (c != d && ((c ^ d) != 32 || (c | 32) < 'a' || (c | 32) > 'z'))
            return false;
    }
    return true;
}

static bool holds(const struct matcher *x, const pcre2_callout_block *b)
{
    size_t at = b->current_position;
    uint32_t condition = b->callout_number;
    if (condition >= CONDITION_ASCII_REFERENCE)
        return repeats_group(x, b, condition - CONDITION_ASCII_REFERENCE);
    if (condition == CONDITION_LAST_MATCH)
        return at == x->last_offset;
    bool unicode = condition >= CONDITION_UNICODE_BOUNDARY;
    java_spend(x->m, unicode ? 10 : 2);
    bool left = at > 0 && is_word_at(x, previous(x, at), code_point_before(x, at), unicode);
    bool right = at < b->subject_length && is_word_at(x, at, code_point_at(x->text + at), unicode);
    return (left != right) ==
           (condition == CONDITION_BOUNDARY || condition == CONDITION_UNICODE_BOUNDARY);
}

/* Returns how much of the text that is left an item can look at and then fail: a{9999} its count,
 * and a backreference all of it. Other items end where they have looked last. */
static size_t unseen_bytes(struct bytes item, size_t left)
{
    if (bytes_starts_with(item, bytes_str("\\g")))
        return left;
    const uint8_t *comma = item.n ? memrchr(item.p, ',', item.n) : NULL;
    size_t count = 0;
    for (size_t unit = 1; comma && *--comma != '{'; unit *= 10)
        count += unit * (size_t)(*comma - '0');
    return count > left ? left : count;
}

/* Pays for the text that the last item has moved over, and for what the next one may look at. A
 * result of 1 makes PCRE2 backtrack. */
static int call_back(pcre2_callout_block *b, void *matcher)
{
    enum { AUTOMATIC = 255 };
    struct matcher *x = matcher;
    struct bytes pattern = x->pattern->translation.text;
    struct bytes item = bytes_of(pattern.p + b->pattern_position, b->next_item_length);
    size_t at = b->current_position, was = x->paid_offset, moved = at > was ? at - was : was - at;
    x->paid_offset = at;
    /* A long class takes longer for each character, and many groups make each frame larger. */
    java_spend(x->m, 2 + item.n / 128 + x->pattern->translation.groups_count / 32 +
                         (moved + unseen_bytes(item, b->subject_length - at)) *
                             (1 + pattern.n / 256) / 32);
    return b->callout_number != AUTOMATIC && !holds(x, b);
}

/* --- Compiling and matching ------------------------------------------------------------------- */

static void *take(size_t bytes, void *machine)
{
    return java_alloc(machine, bytes, 1);
}

static void leave(void *p, void *machine)
{
    (void)p, (void)machine;
}

static _Noreturn void not_compiled(struct machine *m, int error, struct value source)
{
    PCRE2_UCHAR reason[128];
    struct bytes text = java_utf8(m, source);
    if (error == PCRE2_ERROR_UNKNOWN_UNICODE_PROPERTY)
        java_throw(m, "java.util.regex.PatternSyntaxException: Unknown character script name\n%.*s",
                   BYTES_FMT(text));
    if (error == PCRE2_ERROR_LOOKBEHIND_NOT_FIXED_LENGTH)
        java_throw(m, "a lookbehind of variable length in a pattern is not supported");
    pcre2_get_error_message(error, reason, sizeof reason);
    java_throw(m, "this pattern is not supported (%s)", (const char *)reason);
}

static struct pattern *compile(struct machine *m, struct value source, int64_t flags)
{
    if (flags < 0 || flags >= 2 * REGEX_UNICODE_CLASSES)
        java_throw(m, "java.lang.IllegalArgumentException: Unknown flag 0x%x", (unsigned)flags);
    struct pattern *p = java_alloc(m, 1, sizeof *p);
    p->source = source;
    p->flags = (unsigned)flags | (flags & REGEX_UNICODE_CLASSES ? REGEX_UNICODE_CASE : 0);
    p->translation = regex_translate(m, source, p->flags);
    struct bytes text = p->translation.text;
    java_spend(m, 200 + text.n * 2);
    pcre2_general_context *memory = pcre2_general_context_create(take, leave, m);
    pcre2_compile_context *how = pcre2_compile_context_create(memory);
    pcre2_set_newline(how, PCRE2_NEWLINE_LF);
    pcre2_set_compile_extra_options(how, PCRE2_EXTRA_ALLOW_SURROGATE_ESCAPES);
    /* PCRE2's optimizations assume that a callout never fails. */
    uint32_t options = PCRE2_UTF | PCRE2_DOTALL | PCRE2_AUTO_CALLOUT;
    if (p->translation.looks_around)
        options |= PCRE2_NO_AUTO_POSSESS | PCRE2_NO_DOTSTAR_ANCHOR | PCRE2_NO_START_OPTIMIZE;
    int error;
    PCRE2_SIZE at;
    if ((p->code = pcre2_compile(text.p, text.n, options, &error, &at, how)) == NULL)
        not_compiled(m, error, source);
    p->context = pcre2_match_context_create(memory);
    pcre2_set_match_limit(p->context, UINT32_MAX); /* the steps are the limit */
    p->data = pcre2_match_data_create_from_pattern(p->code, memory);
    p->heap_kib = 2;
    return p;
}

static struct matcher *reset(struct matcher *x)
{
    x->has_match = false;
    x->last = x->from = x->appended = 0;
    return x;
}

static struct matcher *set_input(struct matcher *x, struct value input)
{
    x->input = input.kind == K_STRING ? input : java_text(x->m, input);
    const struct object *s = x->input.o;
    size_t room = 2;
    java_spend(x->m, 1 + s->count / 8);
    for (uint32_t i = 0; i < s->count; i++)
        room += s->chars[i] < 0x80 ? 1 : 3;
    x->text = java_alloc(x->m, room, 1);
    x->text_bytes = x->offset = x->index = 0;
    for (uint32_t i = 0; i < s->count;)
        x->text_bytes += utf8_write(x->text + x->text_bytes, java_take_code_point(s, &i));
    return reset(x);
}

static struct matcher *matcher_of(struct machine *m, struct pattern *p, struct value input)
{
    struct matcher *x = java_alloc(m, 1, sizeof *x);
    x->m = m;
    x->pattern = p;
    x->groups = java_alloc(m, 2 * (p->translation.groups_count + 1), sizeof *x->groups);
    return set_input(x, input);
}

/* Runs PCRE2 from an index that is not within a pair. Only a match changes x->groups. */
static bool match_from(struct matcher *x, uint32_t from, uint32_t options)
{
    struct pattern *p = x->pattern;
    seek(x, x->last, SIZE_MAX);
    x->last_offset = x->index == x->last ? x->offset : SIZE_MAX;
    seek(x, from, SIZE_MAX);
    pcre2_set_callout(p->context, call_back, x);
    int found;
    /* Without a low limit, PCRE2 would take 20 KiB for each pattern, and a loop thousands. */
    do {
        /* A search for the first character may scan the rest, which is fast. */
        java_spend(x->m, 20 + (x->text_bytes - x->offset) / 1024);
        x->paid_offset = x->offset;
        pcre2_set_heap_limit(p->context, p->heap_kib);
        found = pcre2_match(p->code, x->text, x->text_bytes, x->offset,
                            options | PCRE2_NO_UTF_CHECK, p->data, p->context);
    } while (found == PCRE2_ERROR_HEAPLIMIT && (p->heap_kib *= 32) <= JAVA_MEMORY_BYTES_MAX);
    if (found == PCRE2_ERROR_NOMATCH)
        return false;
    if (found < 0)
        java_throw(x->m, "the pattern is too hard to match");
    const PCRE2_SIZE *offsets = pcre2_get_ovector_pointer(p->data);
    for (uint32_t i = 0; i < 2 * (p->translation.groups_count + 1); i++) {
        bool is_set = i < 2 * (uint32_t)found && offsets[i] != PCRE2_UNSET;
        if (is_set)
            seek(x, SIZE_MAX, offsets[i]);
        x->groups[i] = is_set ? (int32_t)x->index : -1;
    }
    return true;
}

/* Java can match between the halves of a surrogate pair. The attempt encodes them apart. */
static bool match_within_pair(struct matcher *x, uint32_t index)
{
    seek(x, index - 1, SIZE_MAX);
    size_t offset = x->offset, rest = x->text_bytes - offset - 4;
    uint8_t *pair = x->text + offset;
    uint32_t c = code_point_at(pair);
    java_spend(x->m, rest / 256);
    memmove(pair + 6, pair + 4, rest);
    utf8_write(pair, x->input.o->chars[index - 1]);
    utf8_write(pair + 3, x->input.o->chars[index]);
    x->text_bytes += 2;
    bool found = match_from(x, index, PCRE2_ANCHORED);
    memmove(pair + 4, pair + 6, rest);
    utf8_write(pair, c);
    x->text_bytes -= 2;
    x->index = index - 1;
    x->offset = offset;
    return found;
}

static bool search(struct matcher *x, uint32_t from)
{
    const struct translation *t = &x->pattern->translation;
    const struct object *s = x->input.o;
    if (is_within_pair(s, from) && match_within_pair(x, from++))
        return true;
    bool found = match_from(x, from, 0);
    /* Only an assertion can fail before a pair and then hold within it. */
    uint32_t end = t->is_wide || !t->looks_around ? 0 : found ? (uint32_t)x->groups[0] : s->count;
    for (; from < end; from++)
        if (is_within_pair(s, from) && match_within_pair(x, from))
            return true;
    return found;
}

static bool conclude(struct matcher *x, bool found)
{
    if (found) {
        x->last = (uint32_t)x->groups[1];
        x->from = x->last + (x->groups[0] == x->groups[1]);
    } else if (x->from <= x->input.o->count) {
        x->from = x->last;
    }
    return x->has_match = found;
}

static bool find(struct matcher *x)
{
    return conclude(x, x->from <= x->input.o->count && search(x, x->from));
}

static bool find_from(struct matcher *x, int64_t from)
{
    if (from < 0 || from > x->input.o->count)
        java_throw(x->m, "java.lang.IndexOutOfBoundsException: Illegal start index");
    reset(x)->last = (uint32_t)from;
    bool found = search(x, (uint32_t)from);
    x->last = 0;
    return conclude(x, found);
}

static bool looking_at(struct matcher *x, uint32_t options)
{
    x->from = x->last;
    return conclude(x, match_from(x, 0, PCRE2_ANCHORED | options));
}

static bool matches(struct matcher *x)
{
    return looking_at(x, PCRE2_ENDANCHORED);
}

/* --- Groups, splitting and replacing ---------------------------------------------------------- */

/* Returns the start and the end of a group, which is given by its number or its name. */
static const int32_t *bounds(const struct matcher *x, struct value group, const char *no_match)
{
    const struct translation *t = &x->pattern->translation;
    if (!x->has_match)
        java_throw(x->m, "java.lang.IllegalStateException: No match %s", no_match);
    if (group.kind == K_STRING) {
        struct bytes name = java_utf8(x->m, group);
        if ((group.i = regex_group_named(x->m, t, name)) == 0)
            java_throw(x->m, "java.lang.IllegalArgumentException: No group with name <%.*s>",
                       BYTES_FMT(name));
    }
    if (group.i < 0 || group.i > t->groups_count)
        java_throw(x->m, "java.lang.IndexOutOfBoundsException: No group %d", (int)group.i);
    return x->groups + 2 * group.i;
}

static struct value group_text(const struct matcher *x, struct value group)
{
    const int32_t *b = bounds(x, group, "found");
    return b[0] < 0 ? NIL : java_substring(x->m, x->input, b[0], b[1]);
}

static struct value split(struct matcher *x, int64_t most)
{
    struct machine *m = x->m;
    struct value all = java_new(m, K_ARRAY);
    int32_t begin = 0;
    while (all.o->count + 1 != most && find(x))
        if (x->groups[1] > 0) { /* An empty match at the beginning makes no piece. */
            java_insert(m, all.o, all.o->count, java_substring(m, x->input, begin, x->groups[0]));
            begin = x->groups[1];
        }
    java_insert(m, all.o, all.o->count, java_substring(m, x->input, begin, x->input.o->count));
    while (most == 0 && begin && all.o->count && all.o->items[all.o->count - 1].o->count == 0)
        all.o->count--;
    return all;
}

static bool is_digit_at(const struct object *s, uint32_t i)
{
    return i < s->count && s->chars[i] >= '0' && s->chars[i] <= '9';
}

static _Noreturn void bad_replacement(struct machine *m, const char *why)
{
    java_throw(m, "java.lang.IllegalArgumentException: %s", why);
}

/* Reads the number or the {name} behind a dollar sign. */
static struct value reference(const struct matcher *x, struct value with, uint32_t *at)
{
    const struct object *s = with.o;
    if (*at == s->count)
        bad_replacement(x->m, "Illegal group reference: group index is missing");
    if (s->chars[*at] == '{') {
        uint32_t begin = ++*at;
        while (*at < s->count && s->chars[*at] < 128 && java_digit(s->chars[*at], 36) >= 0)
            ++*at;
        if (*at == begin)
            bad_replacement(x->m, "named capturing group has 0 length name");
        if (*at == s->count || s->chars[*at] != '}')
            bad_replacement(x->m, "named capturing group is missing trailing '}'");
        return java_substring(x->m, with, begin, (*at)++);
    }
    if (!is_digit_at(s, *at))
        bad_replacement(x->m, "Illegal group reference");
    uint32_t group = s->chars[(*at)++] - '0';
    while (is_digit_at(s, *at) &&
           group * 10 + s->chars[*at] - '0' <= x->pattern->translation.groups_count)
        group = group * 10 + s->chars[(*at)++] - '0';
    return INT(group);
}

static void add_input(const struct matcher *x, struct object *to, int64_t begin, int64_t end)
{
    if (begin > end)
        java_throw(x->m, "java.lang.IndexOutOfBoundsException");
    if (begin < end)
        java_add_chars(x->m, to, x->input.o->chars + begin, (size_t)(end - begin));
}

/* Appends a replacement, in which $ names a group and a backslash quotes. With a `to` of NULL it
 * only checks it. */
static void expand(const struct matcher *x, struct value with, struct object *to)
{
    const struct object *s = with.o;
    java_spend(x->m, s->count);
    for (uint32_t i = 0; i < s->count;) {
        uint16_t c = s->chars[i++];
        if (c == '$') {
            const int32_t *b = bounds(x, reference(x, with, &i), "found");
            if (to)
                add_input(x, to, b[0], b[1]);
            continue;
        }
        if (c == '\\' && i++ == s->count)
            bad_replacement(x->m, "character to be escaped is missing");
        if (to)
            java_add_chars(x->m, to, &s->chars[i - 1], 1);
    }
}

static void append_replacement(struct matcher *x, struct object *to, struct value with)
{
    const int32_t *match = bounds(x, INT(0), "available");
    expand(x, java_present(x->m, with), NULL);
    add_input(x, to, x->appended, match[0]);
    expand(x, with, to);
    x->appended = (uint32_t)match[1];
}

static struct value append_tail(const struct matcher *x, struct value to)
{
    add_input(x, to.o, x->appended, x->input.o->count);
    return to;
}

static struct value replace(struct matcher *x, struct value with, bool all)
{
    struct value result = java_new(x->m, K_STRING);
    reset(x);
    for (bool more = true; more && find(x); more = all)
        append_replacement(x, result.o, with);
    return append_tail(x, result);
}

static struct value quote(struct machine *m, struct value text)
{
    const struct object *s = text.o;
    struct value result = STRING("\\Q");
    java_spend(m, s->count);
    for (uint32_t i = 0; i < s->count; i++) {
        java_add_chars(m, result.o, &s->chars[i], 1);
        if (i && s->chars[i - 1] == '\\' && s->chars[i] == 'E')
            java_add_utf8(m, result.o, bytes_str("\\\\E\\Q"));
    }
    java_add_utf8(m, result.o, bytes_str("\\E"));
    return result;
}

static struct value quote_replacement(struct machine *m, struct value text)
{
    struct value result = java_new(m, K_STRING);
    java_spend(m, text.o->count);
    for (uint32_t i = 0; i < text.o->count; i++) {
        if (text.o->chars[i] == '\\' || text.o->chars[i] == '$')
            java_add_code_point(m, result.o, '\\');
        java_add_chars(m, result.o, &text.o->chars[i], 1);
    }
    return result;
}

static struct pattern *pattern_of(struct value v)
{
    return v.kind == K_PATTERN ? v.p : ((struct matcher *)v.p)->pattern;
}

static void add_pattern(struct machine *m, struct object *to, struct value v)
{
    java_add_text(m, to, pattern_of(v)->source);
}

const struct traits java_pattern_traits = {.add_text = add_pattern};

/* A matcher of the string v[0] for the pattern v[1]. */
#define ONCE matcher_of(m, compile(m, v[1], 0), v[0])

#define SUBJECT "cql/func/java/lib_regex.def"
#define MEMBERS java_regex_members
#include "cql/func/java/rows.def"
