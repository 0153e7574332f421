/* Where statements end, and which command each is: after what cqlsh 6.2 does with the same
 * lines. */
#include "client/shell/command.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

/* Feeds lines one by one; returns the statements as "<a><b>", "…" behind them when more is needed,
 * "!line:char" for a bad token. */
static const char *split(struct arena *a, const char *text)
{
    struct splitter s = {0};
    struct buf out = buf_in(a);
    enum split_state state = SPLIT_EMPTY;
    while (*text != 0) {
        size_t n = strcspn(text, "\n");
        n += text[n] == '\n';
        state = splitter_feed(&s, bytes_of(text, n));
        text += n;
        if (state == SPLIT_INCOMPLETE)
            continue;
        if (state == SPLIT_BAD)
            buf_printf(&out, "!%zu:%zu", s.bad_line, s.bad_char);
        for (size_t i = 0; state == SPLIT_COMPLETE && i < s.statements_count; i++) {
            struct bytes st = splitter_statement(&s, &s.statements[i], false);
            buf_printf(&out, "<%.*s>", BYTES_FMT(st));
        }
        splitter_reset(&s);
    }
    if (state == SPLIT_INCOMPLETE)
        buf_put_str(&out, "…");
    splitter_free(&s);
    buf_u8(&out, 0);
    return (const char *)out.p;
}

static void test_statements(void **state)
{
    (void)state;
    struct arena a;
    arena_init(&a, 0);
    static const struct {
        const char *in, *out;
    } cases[] = {
        {"select 1;\n", "<select 1>"},
        {"select\n 1\n;\n", "<select\n 1>"},
        {"a; b;c;\n", "<a><b><c>"},
        {"a; b\n", "…"},
        {";\n", "<>"},
        {"\n  \t\n-- x;\n// y;\n/* z; \n z; */\n", ""},
        {"a 'x;''y;';\n", "<a 'x;''y;'>"},
        {"a 'x;\ny'; b;\n", "<a 'x;\ny'><b>"},
        {"a \"x;\"\"y\";\n", "<a \"x;\"\"y\">"},
        {"a $$x; ' \n $ y$$;\n", "<a $$x; ' \n $ y$$>"},
        {"a 'x\n''\n'';' ; b\n;\n", "<a 'x\n''\n'';'><b>"},
        {"a /*\n*\n/ * /\n**/ ; b /*/ */;\n", "<a><b>"},
        {"a $$\n$\n$ $$;\n", "<a $$\n$\n$ $$>"},
        {"a 'x\n", "…"},
        {"a $$x\n", "…"},
        {"a /* x\n", "…"},
        {"a /* ; */ -- ;\n b;\n", "<a /* ; */ -- ;\n b>"},
        {"begin batch insert a; insert b; apply batch; c;\n",
         "<begin batch insert a; insert b; apply batch><c>"},
        {"BEGIN UNLOGGED BATCH\n a;\n b;\nAPPLY BATCH;\n",
         "<BEGIN UNLOGGED BATCH\n a;\n b;\nAPPLY BATCH>"},
        {"begin batch a;\n", "…"},
        {"begin transaction a; commit transaction; c;\n",
         "<begin transaction a; commit transaction><c>"},
        {"help\nshow version\n? x\n", "<help><show version><? x>"},
        {"show version; a;\n", "<show version><a>"},
        {"show version -- x\n", "<show version>"},
        {"copy a\nto 'x';\n", "<copy a\nto 'x'>"},
        {"a; help\n", "<a><help>"},
        {"a @ b;\n", "!1:3"},
        {"a\nä;\n", "!2:1"},
        {"'ä' #\n", "!1:5"},
        {"_x;\n", "!1:1"},
        {"a $ b;\n", "!1:3"},
        {"a != -1.5 <= 0xcafe [1] {2:?};\n", "<a != -1.5 <= 0xcafe [1] {2:?}>"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        assert_string_equal(split(&a, cases[i].in), cases[i].out);
    arena_free(&a);
}

/* One byte more at a time makes no difference to where a long string starts and ends. */
static void test_many_lines(void **state)
{
    (void)state;
    struct splitter s = {0};
    assert_int_equal(splitter_feed(&s, bytes_str("begin batch\n")), SPLIT_INCOMPLETE);
    for (int i = 0; i < 20000; i++)
        assert_int_equal(splitter_feed(&s, bytes_str("insert into t (a) values ('x;');\n")),
                         SPLIT_INCOMPLETE);
    assert_int_equal(splitter_feed(&s, bytes_str("apply batch;\n")), SPLIT_COMPLETE);
    assert_int_equal(s.statements_count, 1);
    splitter_free(&s);
}

struct parsed {
    struct arena a;
    struct splitter s;
    struct command c;
};

static void parse(struct parsed *p, const char *line)
{
    splitter_reset(&p->s);
    arena_reset(&p->a);
    enum split_state state = splitter_feed(&p->s, bytes_str(line));
    if (state == SPLIT_INCOMPLETE)
        state = splitter_feed(&p->s, bytes_str(";"));
    assert_int_equal(state, SPLIT_COMPLETE);
    command_parse(&p->s, &p->s.statements[0], &p->a, &p->c);
}

static void assert_text(struct bytes got, const char *wanted)
{
    if (wanted == NULL) {
        assert_null(got.p);
        return;
    }
    assert_int_equal(got.n, strlen(wanted));
    assert_memory_equal(got.p, wanted, got.n);
}

static void test_commands(void **state)
{
    (void)state;
    static const struct {
        const char *in;
        enum command_kind kind;
        const char *argument, *argument2;
    } cases[] = {
        {"select 1", COMMAND_CQL, NULL, NULL},
        {"use x", COMMAND_CQL, NULL, NULL},
        {"use x y", COMMAND_IMPROPER, NULL, NULL},
        {"CONSISTENCY", COMMAND_CONSISTENCY, NULL, NULL},
        {"consistency quorum", COMMAND_CONSISTENCY, "quorum", NULL},
        {"consistency many", COMMAND_IMPROPER, NULL, NULL},
        {"serial consistency local_serial", COMMAND_SERIAL, "local_serial", NULL},
        {"serial", COMMAND_IMPROPER, NULL, NULL},
        {"show version", COMMAND_SHOW_VERSION, NULL, NULL},
        {"show", COMMAND_IMPROPER, NULL, NULL},
        {"show session 01234567-89ab-cdef-0123-456789abcdef", COMMAND_SHOW_SESSION,
         "01234567-89ab-cdef-0123-456789abcdef", NULL},
        {"show replicas -5 \"Ks\"", COMMAND_SHOW_REPLICAS, "-5", "Ks"},
        {"source 'it''s'", COMMAND_SOURCE, "it's", NULL},
        {"source x", COMMAND_IMPROPER, NULL, NULL},
        {"capture", COMMAND_CAPTURE, NULL, NULL},
        {"capture off", COMMAND_CAPTURE, NULL, NULL},
        {"capture 'f'", COMMAND_CAPTURE, "f", NULL},
        {"login bob", COMMAND_LOGIN, "bob", NULL},
        {"login 'bob x' 'p''w'", COMMAND_LOGIN, "bob x", "p'w"},
        {"login bob pw", COMMAND_IMPROPER, NULL, NULL},
        {"paging 50", COMMAND_PAGING, "50", NULL},
        {"paging off", COMMAND_PAGING, "off", NULL},
        {"expand 5", COMMAND_IMPROPER, NULL, NULL},
        {"tracing on", COMMAND_TRACING, "on", NULL},
        {"history 5", COMMAND_HISTORY, "5", NULL},
        {"quit", COMMAND_EXIT, NULL, NULL},
        {"exit now", COMMAND_IMPROPER, NULL, NULL},
        {"cls", COMMAND_CLEAR, NULL, NULL},
        {"copy a from 'b' with c = d", COMMAND_COPY, NULL, NULL},
        {"desc keyspaces", COMMAND_DESCRIBE, NULL, NULL},
        {"describe", COMMAND_IMPROPER, NULL, NULL},
        {"desc keyspace", COMMAND_DESCRIBE, NULL, NULL},
        {"desc keyspace with internals", COMMAND_DESCRIBE, NULL, NULL},
        {"desc only keyspace \"K\" with internals", COMMAND_DESCRIBE, NULL, NULL},
        {"desc table a.b", COMMAND_DESCRIBE, NULL, NULL},
        {"desc table a.b.c", COMMAND_IMPROPER, NULL, NULL},
        {"desc materialized view v", COMMAND_DESCRIBE, NULL, NULL},
        {"desc full schema", COMMAND_DESCRIBE, NULL, NULL},
        {"desc full x", COMMAND_IMPROPER, NULL, NULL},
        {"desc a.b with", COMMAND_IMPROPER, NULL, NULL},
        {"desc tables extra", COMMAND_IMPROPER, NULL, NULL},
    };
    struct parsed p = {0};
    arena_init(&p.a, 0);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        parse(&p, cases[i].in);
        assert_int_equal(p.c.kind, cases[i].kind);
        if (p.c.kind != COMMAND_IMPROPER) {
            assert_text(p.c.argument, cases[i].argument);
            assert_text(p.c.argument2, cases[i].argument2);
        }
    }
    parse(&p, "DESC TABLES");
    assert_text(p.c.what, "tables");
    parse(&p, "desc \"tables\"");
    assert_text(p.c.what, "\"tables\"");
    parse(&p, "capture off");
    assert_true(p.c.off);
    parse(&p, "help a select c");
    assert_int_equal(p.c.topics_end - p.c.topics, 3);
    splitter_free(&p.s);
    arena_free(&p.a);
}

static void test_secrets(void **state)
{
    (void)state;
    static const struct {
        const char *in;
        bool secret;
    } cases[] = {
        {"login bob 'x'", true},
        {"login 'bob'", false},
        {"create role x with Password = 'y'", true},
        {"alter user x with password 'y'", true},
        {"create role x with hashed password = '$2a$'", true},
        {"select password from t", false},
        {"select 'password' from t", false},
        {"select 'x' from t", false},
        {"create access key for app;", false},
        {"create access key 'id' for app with password = 'x';", true},
        {"CREATE ACCESS KEY id FOR app WITH SECRET x;", true},
    };
    struct parsed p = {0};
    arena_init(&p.a, 0);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        parse(&p, cases[i].in);
        assert_int_equal(command_is_secret(&p.s, &p.s.statements[0]), cases[i].secret);
    }
    splitter_free(&p.s);
    arena_free(&p.a);
}

static void test_select_keyspace(void **state)
{
    (void)state;
    static const struct {
        const char *in, *keyspace;
    } cases[] = {
        {"select * from system_traces.events", "system_traces"},
        {"select * from \"System_Traces\".events", "System_Traces"},
        {"select * from events", NULL},
        {"select f(a, b) from x.y where c = 1", "x"},
        {"select", NULL},
    };
    struct parsed p = {0};
    arena_init(&p.a, 0);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        parse(&p, cases[i].in);
        assert_text(command_select_keyspace(&p.s, &p.s.statements[0], &p.a), cases[i].keyspace);
    }
    splitter_free(&p.s);
    arena_free(&p.a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_statements),      cmocka_unit_test(test_many_lines),
        cmocka_unit_test(test_commands),        cmocka_unit_test(test_secrets),
        cmocka_unit_test(test_select_keyspace),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
