/* See authenticate.h. The checks have DynamoDB's order and messages. Some messages repeat parts of
 * the header, where a misconfigured client may have put its secret. So the audit log gets a reason
 * of its own. */
#include "server/dynamodb/authenticate.h"

#include "cql/base/ascii.h"
#include "cql/types/calendar.h"
#include "server/execute/login.h"

enum { SKEW_MINUTES = 15, DAY_S = 86400, SIGNED_HEADERS_MAX = 64 };
enum { TIME_BYTES = sizeof "20150830T123600Z" - 1, DAY_BYTES = sizeof "20150830" - 1 };

/* What the head of a request says. */
struct claim {
    struct bytes algorithm, credential, names, signature;
    struct bytes scope; /* the credential without the key's id */
    struct bytes time;  /* in ISO 8601's basic format */
    const struct access_key *key;
    const char *failure; /* for the audit log: what it means if the current check fails */
};

/* --- Times ------------------------------------------------------------------------------------ */

static const char months[] = "JanFebMarAprMayJunJulAugSepOctNovDec";

static struct bytes format_time(int64_t s, struct arena *a)
{
    struct civil date = civil_of_days(floor_div(s, DAY_S));
    int of_day = (int)floor_mod(s, DAY_S);
    return arena_printf(a, "%04d%02d%02dT%02d%02d%02dZ", (int)date.year, date.month, date.day,
                        of_day / 3600, of_day / 60 % 60, of_day % 60);
}

void put_date_header(struct buf *out, struct wall_us now)
{
    static const char weekdays[] = "MonTueWedThuFriSatSun";
    int64_t days = floor_div(wall_s(now), DAY_S);
    struct civil date = civil_of_days(days);
    int of_day = (int)floor_mod(wall_s(now), DAY_S);
    buf_printf(out, "Date: %.3s, %02d %.3s %04d %02d:%02d:%02d GMT\r\n",
               &weekdays[3 * (weekday_of_days(days) - 1)], date.day, &months[3 * (date.month - 1)],
               (int)date.year, of_day / 3600, of_day / 60 % 60, of_day % 60);
}

/* Returns -1 unless all characters are digits. */
static int number_at(const uint8_t *p, size_t digits)
{
    int n = 0;
    for (size_t i = 0; i < digits; i++) {
        if (p[i] < '0' || p[i] > '9')
            return -1;
        n = 10 * n + p[i] - '0';
    }
    return n;
}

static bool parse_time(struct bytes t, int64_t *s_out)
{
    if (t.n != TIME_BYTES || t.p[8] != 'T' || t.p[15] != 'Z')
        return false;
    int day = number_at(t.p, DAY_BYTES), time = number_at(t.p + 9, 6);
    struct civil date = {day / 10000, day / 100 % 100, day % 100};
    int hour = time / 10000, minute = time / 100 % 100, second = time % 100;
    if (time < 0 || hour > 23 || minute > 59 || second > 60 || date.month < 1 || date.month > 12 ||
        date.day < 1 || date.day > days_in_month(date.year, date.month))
        return false;
    *s_out = days_of_civil(date) * DAY_S + hour * 3600 + minute * 60 + second;
    return true;
}

/* Rewrites "Sun, 30 Aug 2015 12:36:00 GMT" in the basic format, and returns other text as it is. */
static struct bytes basic_format_of(struct bytes date, struct arena *a)
{
    const size_t zone_at = strlen("Sun, 30 Aug 2015 12:36:00 ");
    const char *p = (const char *)date.p;
    if (date.n <= zone_at || (strcmp(p + zone_at, "GMT") && strcmp(p + zone_at, "-0000") &&
                              strcmp(p + zone_at, "+0000")))
        return date;
    for (int month = 0; month < 12; month++)
        if (memcmp(p + 8, &months[3 * month], 3) == 0)
            return arena_printf(a, "%.4s%02d%.2sT%.2s%.2s%.2sZ", p + 12, month + 1, p + 5, p + 17,
                                p + 20, p + 23);
    return date;
}

static err_t check_time(const struct http_message *m, struct call *c, struct claim *x)
{
    const int64_t now_s = wall_s(c->host->now.wall), skew_s = SKEW_MINUTES * 60;
    int64_t signed_s;
    x->time = m->seen[HEADER_AMZ_DATE] ? http_header(m, HEADER_AMZ_DATE)
                                       : basic_format_of(http_header(m, HEADER_DATE), &c->arena);
    if (!parse_time(x->time, &signed_s))
        return call_fail(c, API_INCOMPLETE_SIGNATURE,
                         "Date must be in ISO-8601 'basic format'. Got '%.*s'. See "
                         "http://en.wikipedia.org/wiki/ISO_8601",
                         BYTES_FMT(x->time));
    bool is_old = signed_s < now_s - skew_s;
    if (!is_old && signed_s <= now_s + skew_s)
        return OK;
    struct bytes now = format_time(now_s, &c->arena),
                 limit = format_time(is_old ? now_s - skew_s : now_s + skew_s, &c->arena);
    x->failure = "The time of the signature is too far from this node's";
    return call_fail(c, API_INVALID_SIGNATURE,
                     "Signature %s: %.*s is %s than %.*s (%.*s %c %d min.)",
                     is_old ? "expired" : "not yet current", BYTES_FMT(x->time),
                     is_old ? "now earlier" : "still later", BYTES_FMT(limit), BYTES_FMT(now),
                     is_old ? '-' : '+', SKEW_MINUTES);
}

/* --- The Authorization header ----------------------------------------------------------------- */

static void read_parameters(struct bytes header, struct claim *x)
{
    x->algorithm = ascii_cut(&header, ' ');
    while (header.n) {
        struct bytes words = ascii_cut(&header, ',');
        while (words.n) {
            struct bytes value = ascii_cut(&words, ' '), name = ascii_cut(&value, '=');
            if (bytes_equal_str(name, "Credential"))
                x->credential = value;
            else if (bytes_equal_str(name, "SignedHeaders"))
                x->names = value;
            else if (bytes_equal_str(name, "Signature"))
                x->signature = value;
        }
    }
}

static err_t read_header(const struct http_message *m, struct call *c, struct claim *x)
{
#define REQUIRES(name) "Authorization header requires '" name "' parameter. "
    struct bytes header = http_header(m, HEADER_AUTHORIZATION);
    bool has_date = m->seen[HEADER_AMZ_DATE] || m->seen[HEADER_DATE];
    if (memmem(m->url.p, m->url.n, "X-Amz-Algorithm=", strlen("X-Amz-Algorithm=")))
        return call_fail(c, API_INVALID_SIGNATURE,
                         "Helenus does not support signatures in the query string");
    if (!bytes_starts_with(header, bytes_str("AWS4-"))) {
        x->failure = "The request is not signed";
        return call_fail(c, API_MISSING_AUTHENTICATION, "Request is missing Authentication Token");
    }
    read_parameters(header, x);
    if (x->credential.n && x->signature.n && x->names.n && has_date)
        return OK;
    return call_fail(c, API_INCOMPLETE_SIGNATURE, "%s%s%s%sAuthorization=%.*s",
                     x->credential.n ? "" : REQUIRES("Credential"),
                     x->signature.n ? "" : REQUIRES("Signature"),
                     x->names.n ? "" : REQUIRES("SignedHeaders"),
                     has_date ? ""
                              : "Authorization header requires existence of either a 'X-Amz-Date' "
                                "or a 'Date' header. ",
                     BYTES_FMT(header));
#undef REQUIRES
}

/* Names must ascend, so that no header counts twice in the canonical request. */
static err_t check_names(const struct http_message *m, struct call *c, const struct claim *x)
{
    bool has_amz_date = m->seen[HEADER_AMZ_DATE], has_host = false, has_date = false,
         has_target = false;
    struct bytes rest = x->names, last = bytes_str("");
    for (size_t count = 0; rest.n; count++) {
        struct bytes name = ascii_cut(&rest, ';');
        if (count == SIGNED_HEADERS_MAX || bytes_compare(last, name) >= 0)
            return call_fail(
                c, API_INCOMPLETE_SIGNATURE,
                "SignedHeaders must list at most %d different names in ascending order",
                SIGNED_HEADERS_MAX);
        has_host |= bytes_equal_str(name, "host");
        has_date |=
            has_amz_date ? bytes_equal_str(name, "x-amz-date") : bytes_equal_str(name, "date");
        has_target |= bytes_equal_str(name, "x-amz-target");
        last = name;
    }
    const char *missing = !has_host   ? "Host"
                          : !has_date ? has_amz_date ? "X-Amz-Date" : "Date"
                          : !has_target && m->seen[HEADER_AMZ_TARGET] ? "X-Amz-Target"
                                                                      : NULL;
    return missing ? call_fail(c, API_INVALID_SIGNATURE,
                               "'%s' must be a 'SignedHeader' in the AWS Authorization.", missing)
                   : OK;
}

enum { PART_ID, PART_DAY, PART_REGION, PART_SERVICE, PART_TERMINATOR, PARTS };

static bool split_credential(struct bytes credential, struct bytes parts[PARTS])
{
    for (size_t i = 0; i < PARTS - 1; i++)
        parts[i] = ascii_cut(&credential, '/');
    parts[PARTS - 1] = credential;
    return credential.n && memchr(credential.p, '/', credential.n) == NULL;
}

/* The region becomes part of ARNs. */
static err_t take_region(struct call *c, struct bytes region)
{
    bool is_valid = region.n && region.n <= REGION_BYTES_MAX;
    for (size_t i = 0; i < region.n && is_valid; i++) {
        uint8_t ch = region.p[i];
        is_valid = ((ch | 0x20) >= 'a' && (ch | 0x20) <= 'z') || (ch >= '0' && ch <= '9') ||
                   ch == '-' || ch == '_';
    }
    if (!is_valid)
        return call_fail(c, API_INVALID_SIGNATURE,
                         "Credential should be scoped to a valid region, not '%.*s'.",
                         BYTES_FMT(region));
    c->region = arena_dup(&c->arena, region);
    return OK;
}

static err_t check_credential(struct call *c, struct claim *x)
{
    struct bytes parts[PARTS];
    if (!split_credential(x->credential, parts))
        return call_fail(c, API_INCOMPLETE_SIGNATURE,
                         "Credential must have exactly 5 slash-delimited elements, e.g. "
                         "keyid/date/region/service/term, got '%.*s'",
                         BYTES_FMT(x->credential));
    x->failure = "The scope of the signature is wrong";
    TRY(take_region(c, parts[PART_REGION]));
    if (!bytes_equal_str(parts[PART_SERVICE], "dynamodb"))
        return call_fail(c, API_INVALID_SIGNATURE,
                         "Credential should be scoped to correct service: 'dynamodb'.");
    if (!bytes_equal_str(parts[PART_TERMINATOR], "aws4_request"))
        return call_fail(c, API_INVALID_SIGNATURE,
                         "Credential should be scoped with a valid terminator: 'aws4_request', not "
                         "'%.*s'.",
                         BYTES_FMT(parts[PART_TERMINATOR]));
    if (!bytes_equal(parts[PART_DAY], bytes_of(x->time.p, DAY_BYTES)))
        return call_fail(
            c, API_INVALID_SIGNATURE,
            "Date in Credential scope does not match YYYYMMDD from ISO-8601 version of "
            "date from HTTP: '%.*s' != '%.*s', from '%.*s'.",
            BYTES_FMT(parts[PART_DAY]), DAY_BYTES, x->time.p, BYTES_FMT(x->time));
    x->scope = bytes_skip(x->credential, parts[PART_ID].n + 1);
    x->key = access_find_key(c->host->coord.view->access, parts[PART_ID]);
    if (x->key && x->key->has_secret)
        return OK;
    x->failure = "The access key does not exist";
    if (access_is_key_id(parts[PART_ID]))
        x->failure = arena_cstr(&c->arena, arena_printf(&c->arena, "Access key %.*s does not exist",
                                                        BYTES_FMT(parts[PART_ID])));
    return call_fail(c, API_UNRECOGNIZED_CLIENT,
                     "The security token included in the request is invalid.");
}

static err_t check_head(const struct http_message *m, struct call *c, struct claim *x)
{
    struct bytes parts[PARTS];
    *x = (struct claim){.failure = "The signature is malformed"};
    TRY(read_header(m, c, x));
    if (!host_authenticates(c->host))
        return take_region(c, split_credential(x->credential, parts) ? parts[PART_REGION]
                                                                     : bytes_str("us-east-1"));
    TRY(check_time(m, c, x));
    TRY(check_names(m, c, x));
    if (!bytes_equal_str(x->algorithm, SIGV4_ALGORITHM))
        return call_fail(c, API_INCOMPLETE_SIGNATURE,
                         "Unsupported AWS 'algorithm': '%.*s' (only " SIGV4_ALGORITHM " for now).",
                         BYTES_FMT(x->algorithm));
    return check_credential(c, x);
}

/* --- The signature ---------------------------------------------------------------------------- */

/* Returns the lines of the signed headers. The values of a repeated header are joined by commas. */
static struct bytes canonical_headers(const struct http_message *m, struct bytes names,
                                      struct arena *a)
{
    struct buf fields = buf_in(a), out = buf_in(a);
    struct http_field f;
    buf_reserve(&out, m->fields.n);
    buf_reserve(&fields, 16 * sizeof f);
    for (size_t at = 0; http_next_field(m, &at, &f);)
        buf_put(&fields, &f, sizeof f);
    while (names.n) {
        struct bytes name = ascii_cut(&names, ';');
        size_t found = 0;
        buf_put_bytes(&out, name);
        buf_u8(&out, ':');
        for (size_t at = 0; at < fields.n; at += sizeof f) {
            memcpy(&f, fields.p + at, sizeof f);
            if (!bytes_equal(f.name, name))
                continue;
            if (found++)
                buf_u8(&out, ',');
            sigv4_put_value(&out, f.value);
        }
        buf_u8(&out, '\n');
    }
    return buf_bytes(&out);
}

/* The key is looked up for each request, so only a key that still exists meets this cache. */
static const struct hmac_key *derived_key(struct credentials *known, const struct claim *x)
{
    if (!bytes_equal(bytes_of(known->scope, known->scope_bytes), x->scope) ||
        !secrets_equal(bytes_of(known->secret, sizeof known->secret), access_key_secret(x->key))) {
        ensure(x->scope.n <= sizeof known->scope);
        memcpy(known->secret, x->key->secret, sizeof known->secret);
        memcpy(known->scope, x->scope.p, known->scope_bytes = x->scope.n);
        sigv4_derive_key(access_key_secret(x->key), x->scope, &known->key);
    }
    return &known->key;
}

static err_t check_signature(struct credentials *known, const struct http_message *m,
                             struct call *c, struct claim *x)
{
    char body_hash[SIGV4_DIGITS], expected[SIGV4_DIGITS];
    struct bytes query = buf_bytes(&m->url), path = ascii_cut(&query, '?');
    struct buf canonical_path = buf_in(&c->arena), canonical_query = buf_in(&c->arena);
    sigv4_put_path(&canonical_path, path);
    sigv4_put_query(&canonical_query, query);
    sigv4_hash(buf_bytes(&c->body), body_hash);
    sigv4_sign(&(struct sigv4_request){.method = bytes_str("POST"),
                                       .path = buf_bytes(&canonical_path),
                                       .query = buf_bytes(&canonical_query),
                                       .headers = canonical_headers(m, x->names, &c->arena),
                                       .names = x->names,
                                       .body_hash = bytes_of(body_hash, sizeof body_hash),
                                       .time = x->time,
                                       .scope = x->scope},
               derived_key(known, x), expected);
    if (secrets_equal(bytes_of(expected, sizeof expected), x->signature))
        return OK;
    x->failure =
        arena_cstr(&c->arena, arena_printf(&c->arena, "Wrong signature for access key %.*s",
                                           ACCESS_KEY_ID_BYTES, x->key->id));
    return call_fail(c, API_INVALID_SIGNATURE,
                     "The request signature we calculated does not match the signature you "
                     "provided. Check your AWS Secret Access Key and signing method. Consult the "
                     "service documentation for details.");
}

/* --- Requests --------------------------------------------------------------------------------- */

static err_t note_outcome(struct call *c, const struct claim *x, err_t err)
{
    if (err != OK && host_authenticates(c->host))
        login_note_failure(c->caller, bytes_str(x->failure));
    return err;
}

static err_t take_role(struct call *c, const struct access_key *key)
{
    struct fail fail = {.arena = &c->arena};
    err_t err = login_as(c->caller, access_role(c->host->coord.view->access, key->role), &fail);
    if (err == OK)
        err = login_check_datacenter(c->caller, &fail);
    return err == OK ? OK
                     : call_fail(c, err == ERR_OVERLOADED ? API_THROTTLING : API_ACCESS_DENIED,
                                 "%.*s", BYTES_FMT(fail.message));
}

err_t authenticate_head(const struct http_message *m, struct call *c)
{
    struct claim x;
    err_t err = check_head(m, c, &x);
    return note_outcome(c, &x, err);
}

err_t authenticate(struct credentials *known, const struct http_message *m, struct call *c)
{
    struct claim x;
    err_t err = check_head(m, c, &x);
    TRY(note_outcome(c, &x, err));
    if (!host_authenticates(c->host))
        return OK;
    TRY(note_outcome(c, &x, check_signature(known, m, c, &x)));
    memcpy(known->id, x.key->id, sizeof known->id);
    c->caller->access_key = bytes_of(known->id, sizeof known->id);
    return take_role(c, x.key);
}

void credentials_forget(struct credentials *known)
{
    explicit_bzero(known, sizeof *known);
}
