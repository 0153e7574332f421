/* See credentials.h. */
#include "server/backup/files/s3/credentials.h"

#include "cql/base/ascii.h"
#include "cql/types/calendar.h"
#include "server/backup/files/s3/http_client.h"
#include "server/backup/files/s3/xml.h"
#include "server/os/whole_file.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { FILE_BYTES_MAX = 64 * 1024, STS_BYTES_MAX = 1 << 20, RENEW_BEFORE_S = 300 };

const char *s3_variable(const char *name)
{
    const char *value = getenv(name);
    return value && *value ? value : NULL;
}

void s3_describe_error(long status, struct bytes response, const char *const *secrets,
                       struct buf *out)
{
    char code[64], message[512];
    xml_first(response, "Code", code, sizeof code);
    xml_first(response, "Message", message, sizeof message);
    for (; *secrets; secrets++)
        if (**secrets && strstr(message, *secrets))
            *message = 0;
    if (*code)
        buf_printf(out, "%s%s%s", code, *message ? ": " : "", message);
    else
        buf_printf(out, "status %ld", status);
}

/* The values go into HTTP headers. */
static bool set(char *to, size_t to_bytes, struct bytes value)
{
    value = ascii_trim(value, " \t\r\n\"'");
    for (size_t i = 0; i < value.n; i++)
        if (value.p[i] <= ' ' || value.p[i] > '~')
            return false;
    snprintf(to, to_bytes, "%.*s", BYTES_FMT(value));
    return value.n < to_bytes;
}

static err_t check(const struct s3_credentials *c, bool is_well_formed, const char *source,
                   struct fail *fail)
{
    if (!is_well_formed)
        return fail_set(
            fail, ERR_CONFIG,
            "a credential from %s is too long, or has spaces or characters that are not "
            "ASCII",
            source);
    return *c->key_id && *c->secret
               ? OK
               : fail_set(fail, ERR_CONFIG, "the access key id or the secret key is missing in %s",
                          source);
}

static err_t read_secret_file(const char *path, struct buf *out, struct fail *fail)
{
    buf_reserve(out, 2 * FILE_BYTES_MAX); /* so that no copy is left behind as it grows */
    if (whole_file_read(path, FILE_BYTES_MAX + 1, out) != OK)
        return fail_set(fail, ERR_CONFIG, "cannot read %s: %s", path, strerror(errno));
    if (out->n > FILE_BYTES_MAX)
        return fail_set(fail, ERR_CONFIG, "%s has more than %d KiB", path, FILE_BYTES_MAX >> 10);
    return memchr(out->p, 0, out->n)
               ? fail_set(fail, ERR_CONFIG, "%s is not UTF-8 text; it may be UTF-16", path)
               : OK;
}

static void erase(struct buf *b)
{
    if (b->p)
        explicit_bzero(b->p, b->cap);
    buf_free(b);
}

/* --- Files and variables ---------------------------------------------------------------------- */

static bool take_setting(struct bytes line, struct s3_credentials *c)
{
    const uint8_t *equals = memchr(line.p, '=', line.n);
    if (equals == NULL)
        return true;
    struct bytes name = bytes_of(line.p, (size_t)(equals - line.p)),
                 value = bytes_skip(line, name.n + 1);
    name =
        ascii_trim(bytes_skip(name, bytes_starts_with(name, bytes_str("export ")) ? 7 : 0), " \t");
    if (bytes_equal_nocase(name, bytes_str("aws_access_key_id")))
        return set(c->key_id, sizeof c->key_id, value);
    if (bytes_equal_nocase(name, bytes_str("aws_secret_access_key")))
        return set(c->secret, sizeof c->secret, value);
    if (bytes_equal_nocase(name, bytes_str("aws_session_token")))
        return set(c->token, sizeof c->token, value);
    return true;
}

/* The file has the format of ~/.aws/credentials. Lines before the first section belong to every
 * profile, so a file of shell variables works too. */
static err_t from_file(const char *path, struct s3_credentials *c, struct fail *fail)
{
    const char *profile = s3_variable("AWS_PROFILE") ? s3_variable("AWS_PROFILE") : "default";
    struct buf file = {0};
    bool is_wanted = true, is_well_formed = true;
    err_t err = read_secret_file(path, &file, fail);
    char *rest = err == OK ? (char *)file.p : NULL;
    if (rest && strncmp(rest, "\xef\xbb\xbf", 3) == 0)
        rest += 3;
    while (rest) {
        struct bytes line = ascii_trim(bytes_str(strsep(&rest, "\r\n")), " \t");
        if (line.n && *line.p == '[')
            is_wanted = bytes_equal_str(ascii_trim(line, "[] \t"), profile);
        else if (line.n && is_wanted)
            is_well_formed &= take_setting(line, c);
    }
    erase(&file);
    TRY(err);
    return check(c, is_well_formed,
                 (const char *)arena_printf(fail->arena, "the profile [%s] of %s", profile, path).p,
                 fail);
}

static struct bytes variable_or_empty(const char *name)
{
    return bytes_str(s3_variable(name) ? s3_variable(name) : "");
}

static err_t from_variables(struct s3_credentials *c, struct fail *fail)
{
    bool is_well_formed =
        set(c->key_id, sizeof c->key_id, variable_or_empty("AWS_ACCESS_KEY_ID")) &&
        set(c->secret, sizeof c->secret, variable_or_empty("AWS_SECRET_ACCESS_KEY")) &&
        set(c->token, sizeof c->token, variable_or_empty("AWS_SESSION_TOKEN"));
    return check(c, is_well_formed, "the node's environment", fail);
}

/* --- Web identity ----------------------------------------------------------------------------- */

/* The temporary credentials that STS gave for the token. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct s3_credentials session;
static int64_t renew_at_s;

static err_t sts_endpoint(const char *region, const char **out, struct fail *fail)
{
    const char *name =
        s3_variable("AWS_ENDPOINT_URL_STS") ? "AWS_ENDPOINT_URL_STS" : "AWS_ENDPOINT_URL";
    *out = s3_variable(name);
    if (*out)
        return http_check_endpoint(name, *out, fail);
    *out = (const char *)arena_printf(fail->arena, "https://sts.%s.amazonaws.com%s/", region,
                                      strncmp(region, "cn-", 3) == 0 ? ".cn" : "")
               .p;
    return OK;
}

static err_t take_session(const struct http_call *call, const char *token, struct fail *fail)
{
    struct bytes response = buf_bytes(call->response);
    char text[sizeof session.token];
    int64_t expiry_ms, now_s = time(NULL);
    if (call->status != 200) {
        struct buf why = buf_in(fail->arena);
        s3_describe_error(call->status, response, (const char *[]){token, NULL}, &why);
        return fail_set(fail, ERR_CONFIG, "STS refused the web identity token: %.*s",
                        BYTES_FMT(buf_bytes(&why)));
    }
    xml_first(response, "AccessKeyId", text, sizeof text);
    bool is_well_formed = set(session.key_id, sizeof session.key_id, bytes_str(text));
    xml_first(response, "SecretAccessKey", text, sizeof text);
    is_well_formed &= set(session.secret, sizeof session.secret, bytes_str(text));
    xml_first(response, "SessionToken", text, sizeof text);
    is_well_formed &= set(session.token, sizeof session.token, bytes_str(text));
    explicit_bzero(text, sizeof text);
    TRY(check(&session, is_well_formed, "the response of STS", fail));
    xml_first(response, "Expiration", text, sizeof text);
    /* A session lasts for at least 15 minutes. The fraction of a second is left out. */
    renew_at_s = timestamp_parse(bytes_of(text, strcspn(text, ".")), NULL, &expiry_ms)
                     ? expiry_ms / 1000 - RENEW_BEFORE_S
                     : now_s + RENEW_BEFORE_S;
    return OK;
}

static err_t assume_role(const struct s3_identity *who, struct buf *token, struct fail *fail)
{
    const char *role = s3_variable("AWS_ROLE_ARN"), *name = s3_variable("AWS_ROLE_SESSION_NAME");
    struct buf form = {0}, response = {0};
    struct http_call call = {
        .method = "POST",
        .headers = (const char *[]){"Content-Type: application/x-www-form-urlencoded", NULL},
        .ca_file = who->ca_file,
        .response = &response,
        .response_bytes_max = STS_BYTES_MAX};
    if (role == NULL)
        return fail_set(fail, ERR_CONFIG, "AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN too");
    TRY(sts_endpoint(who->region, &call.url, fail));
    TRY(read_secret_file(s3_variable("AWS_WEB_IDENTITY_TOKEN_FILE"), token, fail));
    token->p[strcspn((char *)token->p, "\r\n")] = 0;
    buf_put_str(&form, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=");
    http_put_escaped(&form, bytes_str(role), false);
    buf_put_str(&form, "&RoleSessionName=");
    http_put_escaped(&form, bytes_str(name ? name : "helenus-backup"), false);
    buf_put_str(&form, "&WebIdentityToken=");
    http_put_escaped(&form, bytes_str((char *)token->p), false);
    call.body = buf_bytes(&form);
    err_t err = http_call(&call, fail);
    if (err == OK)
        err = take_session(&call, (char *)token->p, fail);
    erase(&form);
    erase(&response);
    return err;
}

static err_t from_web_identity(const struct s3_identity *who, struct s3_credentials *c,
                               struct fail *fail)
{
    struct buf token = {0};
    err_t err = OK;
    pthread_mutex_lock(&lock);
    if (who->is_expired || time(NULL) >= renew_at_s) {
        renew_at_s = 0;
        err = assume_role(who, &token, fail);
    }
    *c = session;
    pthread_mutex_unlock(&lock);
    erase(&token);
    return err;
}

err_t s3_credentials_find(const struct s3_identity *who, struct s3_credentials *out,
                          struct fail *fail)
{
    const char *home = s3_variable("HOME"), *shared = s3_variable("AWS_SHARED_CREDENTIALS_FILE");
    *out->key_id = *out->secret = *out->token = 0;
    if (who->file)
        return from_file(who->file, out, fail);
    if (s3_variable("AWS_ACCESS_KEY_ID"))
        return from_variables(out, fail);
    if (s3_variable("AWS_WEB_IDENTITY_TOKEN_FILE"))
        return from_web_identity(who, out, fail);
    if (shared)
        return from_file(shared, out, fail);
    const char *own =
        home ? (const char *)arena_printf(fail->arena, "%s/.aws/credentials", home).p : "";
    if (access(own, F_OK) == 0)
        return from_file(own, out, fail);
    return fail_set(
        fail, ERR_CONFIG,
        "the node has no credentials for S3: set its option backup_s3_credentials_file, "
        "or start it with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY or with "
        "AWS_WEB_IDENTITY_TOKEN_FILE (instance profiles are not supported)");
}
