/* What is offered where. complete_cases.def has the texts; most of its answers are the real cqlsh's
 * for the same schema (those marked OWN differ on purpose, and say why). A text goes up to the
 * cursor, which stands at `|` when something follows it. */
/* Tiers: quick, and long with sanitizers. */
#include "client/edit/complete.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

/* --- A schema --------------------------------------------------------------------------------- */

static const struct {
    enum complete_names what;
    const char *keyspace, *table; /* "" : any */
    const char *names;
} schema_rows[] = {
    {COMPLETE_KEYSPACES, "", "", "edit_probe shop system system_auth"},
    {COMPLETE_TABLES, "edit_probe", "", "Mixed counts pair users"},
    {COMPLETE_TABLES, "shop", "", "orders"},
    {COMPLETE_TABLES, "system", "", "local peers"},
    {COMPLETE_VIEWS, "edit_probe", "", "users_by_name"},
    {COMPLETE_TYPES, "edit_probe", "", "addr"},
    {COMPLETE_FUNCTIONS, "edit_probe", "", "twice"},
    {COMPLETE_AGGREGATES, "edit_probe", "", "total"},
    {COMPLETE_INDEXES, "edit_probe", "", "name_idx"},
    {COMPLETE_COLUMNS, "edit_probe", "users", "id ck ck2 l m name ok tags"},
    {COMPLETE_COLUMN_TYPES, "edit_probe", "users",
     "int int text list<int> map<text,int> text boolean set<text>"},
    {COMPLETE_PARTITION_KEY, "edit_probe", "users", "id"},
    {COMPLETE_CLUSTERING, "edit_probe", "users", "ck ck2"},
    {COMPLETE_INDEXED_COLUMNS, "edit_probe", "users", "name"},
    {COMPLETE_COLUMNS, "edit_probe", "pair", "a b c"},
    {COMPLETE_PARTITION_KEY, "edit_probe", "pair", "a b"},
    {COMPLETE_CLUSTERING, "edit_probe", "pair", "c"},
    {COMPLETE_COLUMNS, "edit_probe", "counts", "k n"},
    {COMPLETE_COLUMN_TYPES, "edit_probe", "counts", "int counter"},
    {COMPLETE_PARTITION_KEY, "edit_probe", "counts", "k"},
    {COMPLETE_COLUMNS, "edit_probe", "Mixed", "Key select"},
    {COMPLETE_PARTITION_KEY, "edit_probe", "Mixed", "Key"},
    {COMPLETE_COLUMNS, "shop", "orders", "number total"},
    {COMPLETE_PARTITION_KEY, "shop", "orders", "number"},
    {COMPLETE_FIELDS, "edit_probe", "addr", "street zip"},
    {COMPLETE_ROLES, "", "", "cassandra reader"},
    {COMPLETE_DATACENTERS, "", "", "dc1"},
};

static bool same_or_any(const char *want, struct bytes have)
{
    return want[0] == 0 || bytes_equal_str(have, want);
}

static void names(void *context, enum complete_names what, struct bytes keyspace,
                  struct bytes table, struct edit_candidates *out)
{
    assert_ptr_equal(context, schema_rows);
    if (what == COMPLETE_FILES) {
        const char *files[] = {"data/", "dump.csv", "it's.cql"};
        for (size_t i = 0; i < 3; i++)
            if (bytes_starts_with(bytes_str(files[i]), table))
                edit_candidate(out, bytes_str(files[i]));
        return;
    }
    if (!keyspace.p)
        keyspace = bytes_str("edit_probe");
    for (size_t i = 0; i < sizeof schema_rows / sizeof schema_rows[0]; i++) {
        if (schema_rows[i].what != what || !same_or_any(schema_rows[i].keyspace, keyspace) ||
            !same_or_any(schema_rows[i].table, table))
            continue;
        for (const char *p = schema_rows[i].names; *p;) {
            size_t n = strcspn(p, " ");
            edit_candidate(out, bytes_of(p, n));
            p += n + (p[n] == ' ');
        }
    }
}

/* --- Cases ------------------------------------------------------------------------------------ */

/* Candidates, parted by two blanks; one alone in brackets, to show its blanks. */
static void complete(const char *text, struct buf *out, size_t *word_at)
{
    const char *bar = strchr(text, '|');
    size_t cursor = bar ? (size_t)(bar - text) : strlen(text);
    struct buf whole = {0};
    buf_put(&whole, text, cursor);
    if (bar)
        buf_put_str(&whole, bar + 1);
    struct arena arena;
    arena_init(&arena, 0);
    struct edit_candidates c = {.arena = &arena};
    const struct complete_schema schema = {(void *)schema_rows, names};
    complete_candidates(&schema, buf_bytes(&whole), cursor, word_at, &c);
    edit_candidates_sort(&c);
    for (size_t i = 0; i < c.count; i++) {
        struct bytes item = c.items[i];
        while (c.count > 1 && item.n > 1 && item.p[item.n - 1] == ' ')
            item.n--;
        while (c.count > 1 && item.n > 1 && item.p[0] == ' ')
            item = bytes_skip(item, 1);
        buf_printf(out, c.count == 1 ? "[%.*s]" : i ? "  %.*s" : "%.*s", BYTES_FMT(item));
    }
    buf_u8(out, 0);
    arena_free(&arena);
    buf_free(&whole);
}

static void offers_what_cqlsh_offers(void **state)
{
    (void)state;
    static const struct {
        const char *text, *want;
    } cases[] = {
#define CASE(text, want) {text, want},
#define OWN(text, want)  {text, want},
#include "tests/unit/edit/complete_cases.def"
#undef CASE
#undef OWN
    };
    int wrong = 0;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct buf have = {0};
        size_t word_at;
        complete(cases[i].text, &have, &word_at);
        if (strcmp((char *)have.p, cases[i].want) != 0) {
            printf("after: %s\n   have: %s\n   want: %s\n", cases[i].text, (char *)have.p,
                   cases[i].want);
            wrong++;
        }
        buf_free(&have);
    }
    assert_int_equal(wrong, 0);
}

static void the_word_starts_where_it_is_replaced(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        size_t word_at;
    } cases[] = {
        {"SEL", 0},
        {"SELECT ", 7},
        {"SELECT * FROM edit_probe.us", 25},
        {"SELECT * FROM \"Mi", 14},
        {"SOURCE 'da", 7},
        {"SELECT 1;\n  USE sh", 16},
        {"CREATE KEYSPACE k WITH replication = {'class': 'Sim", 47},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct buf out = {0};
        size_t word_at;
        complete(cases[i].text, &out, &word_at);
        assert_int_equal(word_at, cases[i].word_at);
        assert_true(out.n > 1);
        buf_free(&out);
    }
}

/* Whatever the text, candidates fit the word and nothing breaks; also where it nests endlessly. */
static void any_text_is_safe(void **state)
{
    (void)state;
    static const char *const pieces[] = {
        "SELECT ", "* ",      "FROM ",   "users ", "WHERE ",
        "id ",     "= ",      "(",       "[",      "{",
        "'",       "\"",      "$$",      "/*",     "--",
        "\n",      ";",       "1 ",      ",",      ".",
        "INSERT ", "INTO ",   "VALUES ", "WITH ",  "replication ",
        "'class'", ":",       "BEGIN ",  "BATCH ", "APPLY ",
        "COPY ",   "CREATE ", "TABLE ",  "\xff",   "\xc3\xa9",
        "map<",    "now(",
    };
    uint64_t seed = 7;
    for (int round = 0; round < 3000; round++) {
        struct buf text = {0};
        for (int k = round % 40; k >= 0; k--) {
            seed = seed * UINT64_C(6364136223846793005) + 1442695040888963407u;
            buf_put_str(&text, pieces[(seed >> 33) % (sizeof pieces / sizeof pieces[0])]);
        }
        struct arena arena;
        arena_init(&arena, 0);
        struct edit_candidates c = {.arena = &arena};
        const struct complete_schema schema = {(void *)schema_rows, names};
        size_t word_at = SIZE_MAX;
        complete_candidates(&schema, buf_bytes(&text), text.n, &word_at, &c);
        assert_true(word_at <= text.n);
        arena_free(&arena);
        buf_free(&text);
    }
    const char *nests[] = {"SELECT * FROM t WHERE a = [", "CREATE TABLE t (a list<",
                           "SELECT * FROM t WHERE a IN (("};
    for (size_t i = 0; i < 3; i++) {
        struct buf text = {0}, out = {0};
        buf_put_str(&text, nests[i]);
        for (int k = 0; k < 5000; k++)
            buf_put_str(&text, i == 1 ? "list<" : i == 0 ? "[" : "(");
        buf_u8(&text, 0);
        size_t word_at;
        complete((char *)text.p, &out, &word_at);
        buf_free(&text);
        buf_free(&out);
    }
}

/* --- Colours ---------------------------------------------------------------------------------- */

/* Escape sequences as <n>, so that the expected text can be read. */
static void colours(const char *text, size_t cursor, struct buf *out)
{
    struct buf raw = {0};
    highlight_cql(bytes_str(text), cursor, &raw);
    for (size_t i = 0; i < raw.n; i++) {
        if (raw.p[i] == 0x1b) {
            buf_u8(out, '<');
            for (i += 2; raw.p[i] != 'm'; i++)
                buf_u8(out, raw.p[i]);
            buf_u8(out, '>');
        } else {
            buf_u8(out, raw.p[i]);
        }
    }
    buf_u8(out, 0);
    buf_free(&raw);
}

static void colours_follow_the_tokens(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        size_t cursor;
        const char *want;
    } cases[] = {
        {"select a from \"T\"", SIZE_MAX, "<1;34>select<0> a <1;34>from<0> <36>\"T\"<0>"},
        {"x = 'it''s' -- no", SIZE_MAX, "x = <33>'it''s'<0> <90>-- no<0>"},
        {"DESC t; desc", SIZE_MAX, "<1;35>DESC<0> t; <1;35>desc<0>"},
        {"a desc", SIZE_MAX, "a <1;34>desc<0>"},
        {"f(12, (1))", 10, "f<1;4>(<0><32>12<0>, (<32>1<0>)<1;4>)<0>"},
        {"f(12, (1))", 9, "f<1;4>(<0><32>12<0>, (<32>1<0>)<1;4>)<0>"},
        {"f(')')", 1, "f<1;4>(<0><33>')'<0><1;4>)<0>"},
        {"(]", 0, "(]"},
        {"'open", SIZE_MAX, "<33>'open<0>"},
        {"/* a\nb", SIZE_MAX, "<90>/* a\nb<0>"},
        {"$$a'b$$ 'c'", SIZE_MAX, "<33>$$a'b$$<0> <33>'c'<0>"},
        {"123e4567-e89b-12d3-a456-426614174000", SIZE_MAX,
         "<32>123e4567-e89b-12d3-a456-426614174000<0>"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct buf have = {0};
        colours(cases[i].text, cases[i].cursor, &have);
        assert_string_equal((char *)have.p, cases[i].want);
        buf_free(&have);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(offers_what_cqlsh_offers),
        cmocka_unit_test(the_word_starts_where_it_is_replaced),
        cmocka_unit_test(any_text_is_safe),
        cmocka_unit_test(colours_follow_the_tokens),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
