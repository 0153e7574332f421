/* What client/format makes of values, pages, errors and traces against what cqlsh 6.2.2 made of
 * them: recorded.txt, written by record.py beside it. Every recorded answer is decoded from the
 * protocol's bytes first. */
#include "client/format/format.h"
#include "cql/types/value.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define FIELDS_MAX     64
#define FAILURES_SHOWN 20

struct recorded {
    struct arena arena; /* of a line */
    struct arena kept;  /* of the type and options that hold for the lines after them */
    struct format_options options;
    struct bytes csv_null;
    bool has_double_precision;
    int zone_s;
    const struct type *type;
    char *type_name;
    const char *fields[FIELDS_MAX];
    size_t count;
    unsigned line, failures, checked;
};

static void check(struct recorded *r, const char *what, struct bytes want, struct bytes got)
{
    r->checked++;
    if (bytes_equal(want, got))
        return;
    if (r->failures++ < FAILURES_SHOWN)
        print_error("line %u, %s of %s:\nwant: %.*s\n got: %.*s\n", r->line, what,
                    r->type_name ? r->type_name : "-", BYTES_FMT(want), BYTES_FMT(got));
}

static void check_number(struct recorded *r, const char *what, long want, long got)
{
    char a[24], b[24];
    snprintf(a, sizeof a, "%ld", want);
    snprintf(b, sizeof b, "%ld", got);
    check(r, what, bytes_str(a), bytes_str(b));
}

static int nibble(char c)
{
    return c <= '9' ? c - '0' : c - 'a' + 10;
}

static struct bytes unhex(struct arena *a, const char *text)
{
    if (strcmp(text, "null") == 0)
        return BYTES_NULL;
    size_t n = strcmp(text, "empty") == 0 ? 0 : strlen(text) / 2;
    uint8_t *p = arena_alloc(a, n);
    for (size_t i = 0; i < n; i++)
        p[i] = (uint8_t)(nibble(text[2 * i]) << 4 | nibble(text[2 * i + 1]));
    return bytes_of(p, n);
}

static struct bytes unpercent(struct arena *a, const char *text)
{
    uint8_t *p = arena_alloc(a, strlen(text));
    size_t n = 0;
    if (strcmp(text, "%") == 0)
        return bytes_of(p, 0);
    for (; *text != 0; text++) {
        if (*text == '%') {
            p[n++] = (uint8_t)(nibble(text[1]) << 4 | nibble(text[2]));
            text += 2;
        } else {
            p[n++] = (uint8_t)*text;
        }
    }
    return bytes_of(p, n);
}

static int fixed_zone(const void *zone, int64_t time_ms)
{
    (void)time_ms;
    return *(const int *)zone;
}

static void read_options(struct recorded *r)
{
    r->options = format_options_default();
    r->csv_null = bytes_str("");
    r->has_double_precision = false;
    r->type = NULL;
    for (size_t i = 1; i < r->count; i++) {
        const char *equals = strchr(r->fields[i], '=');
        if (equals == NULL)
            continue;
        struct bytes key = bytes_of(r->fields[i], (size_t)(equals - r->fields[i]));
        struct bytes value = unpercent(&r->kept, equals + 1);
        int number = (int)strtol(equals + 1, NULL, 10);
        if (bytes_equal_str(key, "float_precision")) {
            r->options.float_precision = number;
        } else if (bytes_equal_str(key, "double_precision")) {
            r->options.double_precision = number;
            r->has_double_precision = true;
        } else if (bytes_equal_str(key, "thousands_sep")) {
            r->options.thousands_sep = value;
        } else if (bytes_equal_str(key, "decimal_sep")) {
            r->options.decimal_sep = value;
        } else if (bytes_equal_str(key, "timestamp_format")) {
            r->options.timestamp_format = value;
        } else if (bytes_equal_str(key, "null")) {
            r->csv_null = value;
        } else if (bytes_equal_str(key, "boolstyle")) {
            const uint8_t *comma = memchr(value.p, ',', value.n);
            r->options.bool_true = bytes_of(value.p, (size_t)(comma - value.p));
            r->options.bool_false = bytes_skip(value, r->options.bool_true.n + 1);
        } else if (bytes_equal_str(key, "zone")) {
            r->zone_s = number;
            r->options.zone_offset_s = fixed_zone;
            r->options.zone = &r->zone_s;
        } else {
            fail_msg("option %s", r->fields[i]);
        }
    }
}

static void read_type(struct recorded *r)
{
    struct bytes option = unhex(&r->kept, r->fields[1]);
    struct cur c = cur_of(option);
    struct fail fail = {.arena = &r->kept};
    assert_int_equal(OK, response_decode_type(&c, &r->kept, &r->type, &fail));
    r->type_name = arena_cstr(&r->kept, unpercent(&r->kept, r->fields[2]));
}

/* The separators and styles of booleans are COPY's only. */
static struct format_options shell_options(const struct recorded *r)
{
    struct format_options o = r->options, d = format_options_default();
    o.decimal_sep = d.decimal_sep;
    o.thousands_sep = d.thousands_sep;
    o.bool_true = d.bool_true;
    o.bool_false = d.bool_false;
    return o;
}

struct formatted {
    struct bytes text;
    uint32_t width;
};

static void format_value(const struct format_options *o, const struct type *t, struct bytes v,
                         struct arena *a, struct formatted *out)
{
    struct buf b = buf_in(a);
    out->width = format_append(o, t, v, &b);
    out->text = buf_bytes(&b);
}

/* Bytes that are no value of the type: cut, or changed. Only the sanitizers judge. */
static void check_damaged(struct recorded *r, struct bytes v)
{
    struct format_options o = shell_options(r);
    for (size_t i = 0; i < v.n && i < 64; i++) {
        struct formatted f;
        struct bytes damaged = arena_dup(&r->arena, (struct bytes){v.p, i});
        format_value(&o, r->type, damaged, &r->arena, &f);
        damaged = arena_dup(&r->arena, v);
        ((uint8_t *)damaged.p)[i] ^= (uint8_t)(1 << (r->line + i) % 8);
        o.color = i % 2 == 1;
        format_value(&o, r->type, damaged, &r->arena, &f);
        assert_true(f.text.n > 0 || r->type->id == TYPE_TEXT || i == 0);
    }
}

static void check_value(struct recorded *r)
{
    struct bytes v = unhex(&r->arena, r->fields[1]);
    struct format_options o = shell_options(r);
    struct formatted f;
    format_value(&o, r->type, v, &r->arena, &f);
    check(r, "value", unpercent(&r->arena, r->fields[2]), f.text);
    check_number(r, "width", strtol(r->fields[3], NULL, 10), f.width);
    o.color = true;
    format_value(&o, r->type, v, &r->arena, &f);
    check(r, "coloured", unpercent(&r->arena, r->fields[4]), f.text);
    check_number(r, "coloured width", strtol(r->fields[5], NULL, 10), f.width);
    check_damaged(r, v);
    o = r->options;
    o.csv = true;
    o.double_precision = r->has_double_precision ? o.double_precision : 12;
    o.color = true;
    o.null_text = r->csv_null;
    if (strcmp(r->fields[6], "!") != 0) {
        format_value(&o, r->type, v, &r->arena, &f);
        check(r, "csv", unpercent(&r->arena, r->fields[6]), f.text);
    }
}

/* The kinds of the columns, a letter each. */
struct kinds {
    const char *kinds;
    const struct result_column *columns;
};
static enum format_kind kind_of(const void *context, const struct result_column *c)
{
    const struct kinds *k = context;
    switch (k->kinds[c - k->columns]) {
    case 'p': return FORMAT_PARTITION_KEY;
    case 'c': return FORMAT_CLUSTERING;
    case 's': return FORMAT_STATIC;
    default: return FORMAT_REGULAR;
    }
}

static void decode(struct recorded *r, uint8_t opcode, uint8_t version, const char *hex,
                   struct response *out)
{
    struct envelope e = {.version = version, .opcode = opcode};
    struct fail fail = {.arena = &r->arena};
    struct bytes body = unhex(&r->arena, hex);
    e.length = (uint32_t)body.n;
    assert_int_equal(OK, response_decode(&e, body, &r->arena, out, &fail));
}

static void check_page(struct recorded *r)
{
    struct response answer;
    decode(r, 0x08, 5, r->fields[1], &answer);
    const char *flags = r->fields[2];
    struct format_options o = shell_options(r);
    o.color = strchr(flags, 'c') != NULL;
    struct kinds kinds = {r->fields[3], answer.metadata.columns};
    struct format_table t = {
        .options = &o,
        .columns = answer.metadata.columns,
        .columns_count = answer.metadata.columns_count,
        .kind = strcmp(r->fields[3], "-") != 0 ? kind_of : NULL,
        .kind_context = &kinds,
        .expand = strchr(flags, 'e') != NULL,
        .tty = strchr(flags, 't') != NULL,
        .with_heading = strchr(flags, 'h') != NULL,
        .rows_before = (uint32_t)strtoul(r->fields[4], NULL, 10),
    };
    struct buf out = {0};
    format_page(&t, answer.rows, answer.rows_count, &r->arena, &out);
    r->type_name = NULL;
    check(r, "page", unpercent(&r->arena, r->fields[5]), buf_bytes(&out));
    buf_free(&out);
}

static void check_error(struct recorded *r)
{
    struct response answer;
    decode(r, 0x00, (uint8_t)strtoul(r->fields[1], NULL, 10), r->fields[2], &answer);
    struct buf out = {0};
    format_error(&answer, &out);
    check(r, "error", unpercent(&r->arena, r->fields[3]), buf_bytes(&out));
    out.n = 0;
    format_error_at(&answer, "127.0.0.1:9042 dc1", &out);
    check(r, "error after retries", unpercent(&r->arena, r->fields[4]), buf_bytes(&out));
    buf_free(&out);
}

static void check_trace(struct recorded *r)
{
    static const uint8_t coordinator[4] = {127, 0, 0, 1}, client[16] = {[15] = 1},
                         source[4] = {10, 0, 0, 1};
    uint8_t id[16];
    assert_true(uuid_parse(bytes_str("5e3a43f0-e776-11f1-af3a-594a982edc0c"), id));
    struct format_options o = format_options_default();
    o.color = strchr(r->fields[3], 'c') != NULL;
    struct trace_session s = {
        .id = bytes_of(id, 16),
        .request = bytes_str("Execute CQL3 query"),
        .coordinator = bytes_of(coordinator, 4),
        .client = bytes_of(client, 16),
        .started_at_us = strtoll(r->fields[1], NULL, 10),
        .duration_us = (int32_t)strtol(r->fields[2], NULL, 10),
    };
    struct trace_event events[8];
    size_t count = (r->count - 5) / 4;
    for (size_t i = 0; i < count; i++) {
        const char **f = r->fields + 5 + 4 * i;
        uint8_t event_id[16];
        assert_true(uuid_parse(bytes_str(f[1]), event_id));
        events[i] = (struct trace_event){
            .activity = unpercent(&r->arena, f[0]),
            .source = bytes_of(source, 4),
            .event_us = format_trace_event_us(bytes_of(event_id, 16)),
            .source_elapsed_us = (int32_t)strtol(f[2], NULL, 10),
            .thread = unpercent(&r->arena, f[3]),
        };
    }
    struct buf out = {0};
    format_trace(&o, &s, events, count, strchr(r->fields[3], 't') != NULL, &r->arena, &out);
    check(r, "trace", unpercent(&r->arena, r->fields[4]), buf_bytes(&out));
    buf_free(&out);
}

static void check_line(struct recorded *r, char *line)
{
    r->count = 0;
    for (char *at = line; at != NULL && r->count < FIELDS_MAX;) {
        r->fields[r->count++] = strsep(&at, "\t");
    }
    const char *kind = r->fields[0];
    if (strcmp(kind, "options") == 0)
        read_options(r);
    else if (strcmp(kind, "type") == 0)
        read_type(r);
    else if (strcmp(kind, "value") == 0)
        check_value(r);
    else if (strcmp(kind, "page") == 0)
        check_page(r);
    else if (strcmp(kind, "error") == 0)
        check_error(r);
    else if (strcmp(kind, "trace") == 0)
        check_trace(r);
    else if (strcmp(kind, "width") == 0)
        check_number(r, r->fields[1], strtol(r->fields[2], NULL, 10),
                     format_width(unhex(&r->arena, r->fields[1])));
    else if (*kind != '#')
        fail_msg("line %u: %s", r->line, kind);
    arena_reset(&r->arena);
}

static void test_recorded(void **state)
{
    (void)state;
    FILE *f = fopen(TEST_FOLDER "/recorded.txt", "r");
    assert_non_null(f);
    struct recorded r = {0};
    arena_init(&r.arena, 0);
    arena_init(&r.kept, 0);
    char *line = NULL;
    size_t room = 0;
    ssize_t n;
    while ((n = getline(&line, &room, f)) > 0) {
        r.line++;
        line[n - 1] = 0;
        check_line(&r, line);
    }
    free(line);
    fclose(f);
    arena_free(&r.arena);
    arena_free(&r.kept);
    print_message("%u comparisons\n", r.checked);
    assert_int_equal(0, r.failures);
    assert_true(r.checked > 6000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_recorded)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
