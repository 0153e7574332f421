/* Every layout: commands answered from recorded JSON print what Cassandra 5.0.9 printed for the
 * same state (cases/: the command line; what the node is asked and answers, in that order; a line
 * of =; the output). Where Cassandra tells of what is not here (caches, indexes)
 * the case has our words. */
#include "tools/nodetool/commands.h"

#include <dirent.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { WORDS_MAX = 32, ASKS_MAX = 8 };
/* In a case, what follows this line is expected on standard error. Without it nothing is. */
#define NOTES "==== stderr\n"

struct recorded {
    char *asks[ASKS_MAX]; /* "GET ring {…}" */
    uint32_t count, used;
};

static err_t answer(struct nodetool *n, enum nodetool_method method, const char *command,
                    json_t *args, json_t **out, struct fail *fail)
{
    struct recorded *r = n->ctx;
    json_decref(args);
    if (r->used == r->count)
        return fail_set(fail, ERR_INVALID, "asked too much: %s", command);
    const char *line = r->asks[r->used++], *json = strchr(line, '{');
    char wanted[128];
    snprintf(wanted, sizeof wanted, "%s %s ", method == NODETOOL_POST ? "POST" : "GET", command);
    assert_int_equal(strncmp(line, wanted, strlen(wanted)), 0);
    if (json == NULL) /* the node refuses, in these words */
        return fail_set(fail, ERR_INVALID, "%s", line + strlen(wanted));
    *out = json_loads(json, 0, NULL);
    assert_non_null(*out);
    return OK;
}

static char *read_file(const char *path)
{
    FILE *f = fopen(path, "rb");
    assert_non_null(f);
    char *text = calloc(1, 1 << 20);
    assert_non_null(text);
    assert_true(fread(text, 1, (1 << 20) - 1, f) > 0);
    fclose(f);
    return text;
}

/* Cuts the first line off *text. */
static char *line_of(char **text)
{
    char *line = *text, *end = strchr(line, '\n');
    assert_non_null(end);
    *end = 0;
    *text = end + 1;
    return line;
}

static void run_case(const char *path)
{
    char *text = read_file(path), *rest = text, *words[WORDS_MAX], *save, *line;
    int count = 0;
    struct recorded r = {0};
    char *command = line_of(&rest);
    for (char *w = strtok_r(command, " ", &save); w; w = strtok_r(NULL, " ", &save)) {
        assert_true(count < WORDS_MAX);
        words[count++] = w;
    }
    while (strcmp(line = line_of(&rest), "====") != 0) {
        assert_true(r.count < ASKS_MAX);
        r.asks[r.count++] = line;
    }
    char *mark = strstr(rest, NOTES);
    const char *notes = mark ? mark + strlen(NOTES) : "";
    if (mark)
        *mark = 0;
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    struct nodetool_options o;
    struct buf out = {0}, errors = {0};
    assert_int_equal(nodetool_options_parse(count, words, &a, &o, &fail), OK);
    struct nodetool n = {
        .options = &o, .arena = &a, .out = &out, .err = &errors, .ask = answer, .ctx = &r};
    int status = nodetool_run(&n);
    buf_u8(&out, 0);
    buf_u8(&errors, 0);
    if (status != EXIT_FINE || strcmp((const char *)out.p, rest) != 0 ||
        strcmp((const char *)errors.p, notes) != 0)
        print_message("%s\n--- wanted:\n%s--- printed:\n%s---\n%s", path, rest, out.p, errors.p);
    assert_int_equal(status, EXIT_FINE);
    assert_string_equal((char *)errors.p, notes);
    assert_string_equal((char *)out.p, rest);
    assert_int_equal(r.used, r.count);
    buf_free(&out);
    buf_free(&errors);
    arena_free(&a);
    free(text);
}

static void test_layouts(void **state)
{
    (void)state;
    DIR *d = opendir(TEST_FOLDER "/cases");
    int cases = 0;
    assert_non_null(d);
    for (struct dirent *e; (e = readdir(d));) {
        char path[1024];
        if (strstr(e->d_name, ".case") == NULL)
            continue;
        snprintf(path, sizeof path, "%s/cases/%s", TEST_FOLDER, e->d_name);
        run_case(path);
        cases++;
    }
    closedir(d);
    assert_true(cases >= 30);
}

static int64_t a_day_for_each_request(struct nodetool *n)
{
    return ((struct recorded *)n->ctx)->used * 25ll * 3600 * 1000;
}

static void test_an_import_of_more_than_a_day_fails(void **state)
{
    (void)state;
    char command[] = "refresh", name[] = "t", *words[] = {command, name, name};
    char listed[] = "POST sstables {\"files\": [\"/f\"]}",
         imported[] = "POST import {\"outlasted\": \"deleted rows may have reappeared\"}";
    struct recorded r = {{listed, imported}, 2, 0};
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    struct nodetool_options o;
    struct buf out = buf_in(&a);
    assert_int_equal(nodetool_options_parse(3, words, &a, &o, &fail), OK);
    struct nodetool n = {.options = &o,
                         .arena = &a,
                         .out = &out,
                         .err = &out,
                         .ask = answer,
                         .now_ms = a_day_for_each_request,
                         .ctx = &r};
    assert_int_equal(nodetool_run(&n), EXIT_FAILED);
    assert_non_null(strstr(arena_cstr(&a, buf_bytes(&out)), "deleted rows may have reappeared"));
    arena_free(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_layouts),
                                       cmocka_unit_test(test_an_import_of_more_than_a_day_fails)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
