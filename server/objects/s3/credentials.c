/* See credentials.h. */
#include "server/objects/s3/credentials_priv.h"

#include "cql/base/ascii.h"
#include "server/objects/s3/xml.h"
#include "server/os/log.h"
#include "server/os/whole_file.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { FILE_BYTES_MAX = 64 * 1024, RENEW_BEFORE_S = 300, RENEW_AGAIN_S = 30 };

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

bool credential_set(char *to, size_t to_bytes, struct bytes value)
{
    value = ascii_trim(value, " \t\r\n\"'");
    for (size_t i = 0; i < value.n; i++)
        if (value.p[i] <= ' ' || value.p[i] > '~')
            return false;
    snprintf(to, to_bytes, "%.*s", BYTES_FMT(value));
    return value.n < to_bytes;
}

err_t credentials_check(const struct s3_credentials *c, bool is_well_formed, const char *source,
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

err_t secret_read_file(const char *path, struct buf *out, struct fail *fail)
{
    buf_reserve(out, 2 * FILE_BYTES_MAX); /* so that no copy is left behind as it grows */
    if (whole_file_read(path, FILE_BYTES_MAX + 1, out) != OK)
        return fail_set(fail, ERR_CONFIG, "cannot read %s: %s", path, strerror(errno));
    if (out->n > FILE_BYTES_MAX)
        return fail_set(fail, ERR_CONFIG, "%s has more than %d KiB", path, FILE_BYTES_MAX >> 10);
    struct bytes text = ascii_skip_bom(buf_bytes(out));
    if (text.n < out->n)
        memmove(out->p, text.p, text.n + 1);
    out->n = text.n;
    return memchr(out->p, 0, out->n)
               ? fail_set(fail, ERR_CONFIG, "%s is not UTF-8 text; it may be UTF-16", path)
               : OK;
}

void secret_erase(struct buf *b)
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
        return credential_set(c->key_id, sizeof c->key_id, value);
    if (bytes_equal_nocase(name, bytes_str("aws_secret_access_key")))
        return credential_set(c->secret, sizeof c->secret, value);
    if (bytes_equal_nocase(name, bytes_str("aws_session_token")))
        return credential_set(c->token, sizeof c->token, value);
    return true;
}

/* The file has the format of ~/.aws/credentials. Lines before the first section belong to every
 * profile, so a file of shell variables works too. */
static err_t from_file(const char *path, struct s3_credentials *c, struct fail *fail)
{
    const char *profile = s3_variable("AWS_PROFILE") ? s3_variable("AWS_PROFILE") : "default";
    struct buf file = {0};
    bool is_wanted = true, is_well_formed = true;
    err_t err = secret_read_file(path, &file, fail);
    char *rest = err == OK ? (char *)file.p : NULL;
    while (rest) {
        struct bytes line = ascii_trim(bytes_str(strsep(&rest, "\r\n")), " \t");
        if (line.n && *line.p == '[')
            is_wanted = bytes_equal_str(ascii_trim(line, "[] \t"), profile);
        else if (line.n && is_wanted)
            is_well_formed &= take_setting(line, c);
    }
    secret_erase(&file);
    TRY(err);
    return credentials_check(
        c, is_well_formed,
        (const char *)arena_printf(fail->arena, "the profile [%s] of %s", profile, path).p, fail);
}

static struct bytes variable_or_empty(const char *name)
{
    return bytes_str(s3_variable(name) ? s3_variable(name) : "");
}

static err_t from_variables(struct s3_credentials *c, struct fail *fail)
{
    bool is_well_formed =
        credential_set(c->key_id, sizeof c->key_id, variable_or_empty("AWS_ACCESS_KEY_ID")) &&
        credential_set(c->secret, sizeof c->secret, variable_or_empty("AWS_SECRET_ACCESS_KEY")) &&
        credential_set(c->token, sizeof c->token, variable_or_empty("AWS_SESSION_TOKEN"));
    return credentials_check(c, is_well_formed, "the environment", fail);
}

/* --- Temporary credentials -------------------------------------------------------------------- */

/* The credentials that a service has given. `lock` guards them. One thread at a time renews them,
 * without the lock, and the others wait for it only if they have no valid credentials. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t renewed = PTHREAD_COND_INITIALIZER;
static struct {
    struct s3_credentials credentials;
    int64_t expiry_s, renew_at_s;
    bool is_renewing;
} session;

/* Is called with the lock. A failure is no error while the present credentials are valid. */
static err_t renew(err_t (*ask)(struct renewal *r), const struct s3_identity *who,
                   struct fail *fail)
{
    struct renewal r = {.who = who, .is_early = time(NULL) < session.expiry_s, .fail = fail};
    session.is_renewing = true;
    pthread_mutex_unlock(&lock);
    err_t err = ask(&r);
    pthread_mutex_lock(&lock);
    session.is_renewing = false;
    pthread_cond_broadcast(&renewed);
    int64_t now_s = time(NULL);
    if (err == OK) {
        /* A service may return credentials that are about to expire. It is still not asked more
         * than once a second. */
        session.credentials = r.credentials;
        session.expiry_s = r.expiry_s > now_s ? r.expiry_s : now_s + 1;
        session.renew_at_s =
            r.expiry_s - RENEW_BEFORE_S > now_s ? r.expiry_s - RENEW_BEFORE_S : now_s + 1;
    } else if (now_s < session.expiry_s) {
        log_warn("admin", "cannot renew the credentials for S3, which expire in %lld s: %.*s",
                 (long long)(session.expiry_s - now_s), BYTES_FMT(fail->message));
        session.renew_at_s = now_s + RENEW_AGAIN_S;
        err = OK;
    }
    secret_erase(&r.token);
    secret_erase(&r.request);
    secret_erase(&r.response);
    explicit_bzero(&r, sizeof r);
    return err;
}

static err_t from_service(err_t (*ask)(struct renewal *r), const struct s3_identity *who,
                          struct s3_credentials *c, struct fail *fail)
{
    err_t err = OK;
    pthread_mutex_lock(&lock);
    if (who->is_expired)
        session.expiry_s = 0;
    while (session.is_renewing && time(NULL) >= session.expiry_s)
        pthread_cond_wait(&renewed, &lock);
    if (!session.is_renewing &&
        (time(NULL) >= session.renew_at_s || time(NULL) >= session.expiry_s))
        err = renew(ask, who, fail);
    *c = session.credentials;
    pthread_mutex_unlock(&lock);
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
        return from_service(credentials_ask_sts, who, out, fail);
    if (shared)
        return from_file(shared, out, fail);
    const char *own =
        home ? (const char *)arena_printf(fail->arena, "%s/.aws/credentials", home).p : "";
    if (access(own, F_OK) == 0)
        return from_file(own, out, fail);
    if (s3_variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") ||
        s3_variable("AWS_CONTAINER_CREDENTIALS_FULL_URI"))
        return from_service(credentials_ask_container, who, out, fail);
    if (who->uses_instance_profile)
        return from_service(credentials_ask_instance, who, out, fail);
    return fail_set(fail, ERR_CONFIG,
                    "there are no credentials for S3: set AWS_ACCESS_KEY_ID and "
                    "AWS_SECRET_ACCESS_KEY or, on a node, the option backup_s3_credentials_file or "
                    "backup_s3_use_instance_profile");
}
