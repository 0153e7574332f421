/* The options of COPY by their list (options.def). */
#include "client/copy/statement.h"
#include "cql/base/ascii.h"

enum direction { BOTH, FROM, TO };
enum kind { TEXT, CHAR, INT, REAL, BOOL };

static const struct row {
    const char *name;
    enum direction direction;
    enum kind kind;
    const char *text;
} rows[] = {
#define X(name, direction, kind, text) {#name, direction, kind, text},
#include "client/copy/options.def"
#undef X
};

const char *copy_option_name(enum copy_option option)
{
    return rows[option].name;
}

static int find_option(struct bytes name)
{
    for (int i = 0; i < COPY_OPTION_COUNT; i++)
        if (bytes_equal_nocase(name, bytes_str(rows[i].name)))
            return i;
    return -1;
}

/* int() of Python, without its underscores. */
static bool parse_integer(struct bytes text, int64_t *out)
{
    while (text.n && text.p[0] == ' ')
        text = bytes_skip(text, 1);
    while (text.n && text.p[text.n - 1] == ' ')
        text.n--;
    bool negative = text.n && text.p[0] == '-';
    if (text.n && (text.p[0] == '-' || text.p[0] == '+'))
        text = bytes_skip(text, 1);
    if (text.n == 0 || text.n > 19)
        return false;
    uint64_t x = 0;
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] < '0' || text.p[i] > '9')
            return false;
        x = x * 10 + (text.p[i] - '0');
    }
    if (x > (uint64_t)INT64_MAX + negative)
        return false;
    *out = (int64_t)(negative ? 0 - x : x);
    return true;
}

/* Digits with a point; exponents have no use for a frequency. */
static bool parse_real(struct bytes text, double *out)
{
    double x = 0, scale = 1;
    bool point = false, digits = false;
    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.p[i];
        if (c == '.' && !point) {
            point = true;
        } else if (c >= '0' && c <= '9') {
            digits = true;
            x = x * 10 + (c - '0');
            scale *= point ? 10 : 1;
        } else {
            return false;
        }
    }
    *out = x / scale;
    return digits;
}

static err_t parse_bool_style(struct copy_options *o, struct fail *fail)
{
    struct bytes style = o->text[COPY_BOOLSTYLE];
    const uint8_t *comma = style.n ? memchr(style.p, ',', style.n) : NULL;
    if (comma) {
        o->bool_true = ascii_trim(bytes_of(style.p, (size_t)(comma - style.p)), " ");
        o->bool_false = ascii_trim(bytes_skip(style, (size_t)(comma + 1 - style.p)), " ");
    }
    if (comma == NULL || o->bool_true.n == 0 || o->bool_false.n == 0 ||
        memchr(o->bool_false.p, ',', o->bool_false.n) || bytes_equal(o->bool_true, o->bool_false))
        return fail_set(fail, ERR_INVALID, "Invalid boolean styles '%.*s'", BYTES_FMT(style));
    return OK;
}

static err_t parse_dialect(struct copy_options *o, struct fail *fail)
{
    TRY(csv_char_of(o->text[COPY_DELIMITER], "delimiter", &o->dialect.delimiter, fail));
    TRY(csv_char_of(o->text[COPY_QUOTE], "quotechar", &o->dialect.quote, fail));
    bool doubles_quotes = bytes_equal(o->text[COPY_QUOTE], o->text[COPY_ESCAPE]);
    /* A spreadsheet knows no escape character: it would end a cell at an escaped quote, and could
     * take the rest of the text for a formula. */
    o->dialect.escapes_formulas = o->number[COPY_ESCAPEFORMULAS] != 0;
    if (o->dialect.escapes_formulas && o->given[COPY_ESCAPE] && !doubles_quotes)
        return fail_set(fail, ERR_INVALID,
                        "ESCAPEFORMULAS doubles quotes, as spreadsheets expect, and cannot be used "
                        "with ESCAPE");
    if (doubles_quotes || o->dialect.escapes_formulas)
        return OK;
    return csv_char_of(o->text[COPY_ESCAPE], "escapechar", &o->dialect.escape, fail);
}

static err_t parse_token(const struct copy_options *o, enum copy_option option, bool *has,
                         int64_t *token, struct fail *fail)
{
    struct bytes text = o->text[option];
    *has = text.n != 0;
    if (*has && !parse_integer(text, token))
        return fail_set(fail, ERR_INVALID, "%s must be a token, not '%.*s'", rows[option].name,
                        BYTES_FMT(text));
    return OK;
}

static err_t parse_value(struct copy_options *o, int i, struct fail *fail)
{
    switch (rows[i].kind) {
    case INT:
        if (!parse_integer(o->text[i], &o->number[i]))
            return fail_set(fail, ERR_INVALID, "%s must be a whole number, not '%.*s'",
                            rows[i].name, BYTES_FMT(o->text[i]));
        return OK;
    case REAL:
        if (!parse_real(o->text[i], &o->report_frequency_s))
            return fail_set(fail, ERR_INVALID, "%s must be a number of seconds, not '%.*s'",
                            rows[i].name, BYTES_FMT(o->text[i]));
        return OK;
    case BOOL: /* everything but true is false, as in cqlsh */
        o->number[i] = bytes_equal_nocase(o->text[i], bytes_str("true"));
        return OK;
    case TEXT:
    case CHAR: break;
    }
    return OK;
}

/* Least and greatest values; what is beyond them has no meaning, and cqlsh hangs or fails
 * obscurely. */
static err_t check_ranges(struct copy_options *o, struct fail *fail)
{
    static const struct {
        enum copy_option option;
        int64_t min, max;
    } ranges[] = {{COPY_NUMPROCESSES, 1, 64},      {COPY_MAXATTEMPTS, 1, 1000},
                  {COPY_CHUNKSIZE, 1, 1000000},    {COPY_MAXBATCHSIZE, 1, 65535},
                  {COPY_PAGESIZE, 1, INT32_MAX},   {COPY_MAXREQUESTS, 1, 1024},
                  {COPY_FLOATPRECISION, 0, 400},   {COPY_DOUBLEPRECISION, 0, 400},
                  {COPY_TTL, -1, 630720000},       {COPY_MAXINFLIGHTMESSAGES, 1, 32768},
                  {COPY_PAGETIMEOUT, 0, INT32_MAX}};
    for (size_t i = 0; i < sizeof ranges / sizeof *ranges; i++) {
        int64_t x = o->number[ranges[i].option];
        if (x < ranges[i].min || x > ranges[i].max)
            return fail_set(fail, ERR_INVALID, "%s must be between %lld and %lld",
                            rows[ranges[i].option].name, (long long)ranges[i].min,
                            (long long)ranges[i].max);
    }
    return OK;
}

static err_t parse_encoding(struct copy_options *o, bool from, struct fail *fail)
{
    struct bytes text = o->text[COPY_ENCODING];
    bool known = encoding_by_name(text, &o->encoding);
    if (known && (from || o->encoding == ENCODING_UTF8))
        return OK;
    return fail_set(fail, ERR_INVALID, "%s known as ENCODING, not '%.*s'",
                    from ? "utf8, utf16, utf32, latin1 and cp1252 are" : "Only utf8 is",
                    BYTES_FMT(text));
}

static err_t unknown_options(const struct copy_setting *settings, uint32_t count, bool from,
                             struct arena *a, struct fail *fail)
{
    struct buf names = buf_in(a);
    uint32_t unknown = 0;
    for (uint32_t i = 0; i < count; i++)
        if (find_option(settings[i].name) < 0) {
            buf_put_str(&names, unknown++ ? ", " : "");
            buf_put_bytes(&names, settings[i].name);
        }
    if (unknown == 0)
        return OK;
    return fail_set(fail, ERR_INVALID, "Unrecognized COPY %s options: %.*s", from ? "FROM" : "TO",
                    BYTES_FMT(buf_bytes(&names)));
}

err_t copy_options_parse(const struct copy_setting *settings, uint32_t count, bool from,
                         struct arena *a, struct copy_options *out, struct fail *fail)
{
    *out = (struct copy_options){0};
    TRY(unknown_options(settings, count, from, a, fail));
    for (int i = 0; i < COPY_OPTION_COUNT; i++)
        out->text[i] = bytes_str(rows[i].text);
    for (uint32_t i = 0; i < count; i++) {
        int option = find_option(settings[i].name);
        out->text[option] = settings[i].value;
        out->given[option] = true;
    }
    for (int i = 0; i < COPY_OPTION_COUNT; i++)
        TRY(parse_value(out, i, fail));
    TRY(check_ranges(out, fail));
    TRY(parse_encoding(out, from, fail));
    TRY(parse_bool_style(out, fail));
    TRY(parse_dialect(out, fail));
    TRY(parse_token(out, COPY_BEGINTOKEN, &out->has_begin_token, &out->begin_token, fail));
    TRY(parse_token(out, COPY_ENDTOKEN, &out->has_end_token, &out->end_token, fail));
    if (out->has_begin_token && out->has_end_token && out->begin_token > out->end_token)
        return fail_set(fail, ERR_INVALID, "Begin token %lld must be smaller than end token %lld",
                        (long long)out->begin_token, (long long)out->end_token);
    return OK;
}
