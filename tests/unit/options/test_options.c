/* The three styles, the messages and the help, on small tables. */
#include "client/options/options.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

struct values {
    const char *name, *quiet;
    bool dry_run;
    int digit;
};
#define AT(field) .offset = offsetof(struct values, field)

static const struct option_row rows[] = {
    {.help = "All"},
    {"name", 'n', OPTION_TEXT, "TEXT", "what it is called", AT(name)},
    {"dry_run", 'd', OPTION_FLAG, NULL, "do nothing", AT(dry_run), .commands = "copy move"},
    {"digit", 0, OPTION_OWN, "A_LONG_WORD", "one digit", AT(digit), .fallback = "7"},
    {"quiet", 'q', OPTION_TEXT, AT(quiet)},
};

static err_t take_digit(struct options_parser *p, void *field)
{
    if (strlen(p->value) != 1 || !strchr("0123456789", p->value[0]))
        return fail_set(p->fail, ERR_INVALID, "no digit");
    *(int *)field = p->value[0] - '0';
    return OK;
}

static bool is_negative(const char *arg)
{
    return arg[1] >= '0' && arg[1] <= '9';
}

static const struct options_syntax plain = {rows,
                                            sizeof rows / sizeof *rows,
                                            .take = take_digit,
                                            .unknown = "$A?",
                                            .ambiguous = "$W: $T",
                                            .takes_none = "$W without $T",
                                            .missing = "$L$N needs $V",
                                            .wrong = "$N: $T"};

/* Each case is a command line, and its words and values or its message. */
static void check(const struct options_syntax *syntax, const char *const cases[][2], size_t count)
{
    struct arena a;
    arena_init(&a, 0);
    for (size_t i = 0; i < count; i++) {
        const char *args[16];
        char *save, *line = arena_cstr(&a, bytes_str(cases[i][0]));
        int n = 0;
        for (char *w = strtok_r(line, " ", &save); w; w = strtok_r(NULL, " ", &save))
            args[n++] = w;
        struct values v = {.name = "-"};
        struct fail fail = {.arena = &a};
        struct buf b = buf_in(&a);
        struct options_parser p = options_begin(syntax, n, args, &v, &fail);
        err_t err = OK;
        while (options_remain(&p) && (err = options_next(&p)) == OK)
            if (p.option == NULL)
                buf_printf(&b, "<%s> ", p.arg);
        buf_printf(&b, "%s %d%s%s", v.name, v.digit, v.dry_run ? " dry" : "",
                   v.quiet ? " quiet" : "");
        assert_true(err == OK || err == ERR_CONFIG);
        assert_string_equal(arena_cstr(&a, err == OK ? buf_bytes(&b) : fail.message), cases[i][1]);
    }
    arena_free(&a);
}

static void test_plain(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"", "- 7"},
        {"a --name x b --digit=3 --dry-run -q", "<a> <b> x 3 dry quiet"},
        {"-nx -n=y", "=y 7"},
        {"--name=a=b", "a=b 7"},
        {"--name=", " 7"},
        {"-n -d", "-d 7"},
        {"--dry_run", "--dry_run?"},
        {"--nam x", "--nam?"},
        {"--names=x", "--names=x?"},
        {"-", "-?"},
        {"--", "--?"},
        {"-dq", "-d without q"},
        {"--dry-run=1", "--dry-run without 1"},
        {"-n", "-n/--name needs TEXT"},
        {"--digit", "--digit needs A_LONG_WORD"},
        {"--digit 12", "--digit: no digit"},
    };
    check(&plain, cases, sizeof cases / sizeof *cases);
}

static void test_argparse(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"-dqnx", "x 7 dry quiet"},
        {"-dn=x --dig 1", "x 1 dry"},
        {"-n -5 -6", "<-6> -5 7"},
        {"-- -d --", "<-d> <--> - 7"},
        {"-d --", "- 7 dry"},
        {"-n -d", "-n/--name needs TEXT"},
        {"-dx", "-dx?"},
        {"-d-", "-d-?"},
        {"--d=1", "--d: --dry-run, --digit"},
    };
    struct options_syntax s = plain;
    s.style = OPTIONS_ARGPARSE;
    s.has_end = true;
    s.is_word = is_negative;
    check(&s, cases, sizeof cases / sizeof *cases);
}

static void test_airline(void **state)
{
    (void)state;
    static const struct option_row common[] = {{"-n -nm --a_name", 0, OPTION_TEXT, "TEXT",
                                                AT(name)}},
                                   own[] = {{"-nm", 0, OPTION_FLAG, AT(dry_run)}};
    static const char *const cases[][2] = {
        {"-nm x", "x 7"}, {"--a_name=x", "x 7"}, {"-nx", "-nx?"}, {"-nm=x", "-nm=x?"}};
    struct option_row both[] = {common[0], rows[3]};
    struct options_syntax s = plain;
    s.style = OPTIONS_AIRLINE;
    s.rows = both;
    s.rows_count = 2;
    check(&s, cases, sizeof cases / sizeof *cases);

    struct values v;
    struct options_parser p = options_begin(&s, 2, (const char *[]){"-n", "help"}, &v, NULL);
    p.command_rows = own;
    p.command_rows_count = 1;
    assert_ptr_equal(options_find(&p, "-nm"), own);
    assert_ptr_equal(options_find(&p, "-n"), both);
    assert_null(options_find(&p, ""));
    assert_true(options_mention(&p, "--help help"));
    assert_false(options_mention(&p, "--help -nm"));
}

static void test_help(void **state)
{
    (void)state;
    struct buf b = {0};
    options_put_help(&b, &plain, 20);
    buf_put_str(&b, "  ");
    options_put_text(&b, "one two three  four five", 4, 9);
    buf_u8(&b, 0);
    assert_string_equal((const char *)b.p, "\nAll:\n"
                                           "  -n, --name TEXT   what it is called\n"
                                           "  -d, --dry-run     copy move: do nothing\n"
                                           "      --digit A_LONG_WORD one digit [7]\n"
                                           "  one two\n    three\n    four\n    five");
    buf_free(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_plain),
                                       cmocka_unit_test(test_argparse),
                                       cmocka_unit_test(test_airline), cmocka_unit_test(test_help)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
