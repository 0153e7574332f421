/* The services that give temporary credentials: STS, the container endpoint of ECS and EKS Pod
 * Identity, and the instance metadata service of EC2 (IMDSv2). The variables and the default
 * addresses are those of the AWS SDK for Python (botocore). See credentials_priv.h. */
#include "server/objects/s3/credentials_priv.h"

#include "cql/base/ascii.h"
#include "cql/types/calendar.h"
#include "server/objects/s3/http_client.h"
#include "server/objects/s3/xml.h"
#include "server/os/monotonic.h"

#include <arpa/inet.h>
#include <jansson.h>
#include <stdio.h>
#include <strings.h>
#include <time.h>

enum {
    RESPONSE_BYTES_MAX = 1 << 20,
    LOCAL_ATTEMPTS = 3,
    /* Is assumed if a response has no expiry. A session lasts for at least 15 minutes. */
    LIFETIME_S = 600,
};

/* --- Requests and responses ------------------------------------------------------------------- */

static err_t send_call(struct renewal *r, struct http_call *call)
{
    call->ca_file = r->who->ca_file;
    call->response = &r->response;
    call->response_bytes_max = RESPONSE_BYTES_MAX;
    call->attempts_max = r->is_early ? 1 : call->is_local ? LOCAL_ATTEMPTS : 0;
    call->deadline_ms = r->is_early ? 0 : monotonic_ms() + HTTP_RETRY_MS;
    err_t err = http_call(call, r->fail);
    return err == OK || err == ERR_TIMED_OUT ? err : ERR_CONFIG;
}

/* The message leaves out the response, which has no fixed format and may quote the token. */
static err_t send_local(struct renewal *r, struct http_call call, const char *wanted)
{
    call.is_local = true;
    err_t err = send_call(r, &call);
    if (err != OK)
        return fail_set(r->fail, err, "cannot get %s: %.*s", wanted, BYTES_FMT(r->fail->message));
    return call.status == 200
               ? OK
               : fail_set(r->fail, ERR_CONFIG, "cannot get %s: %.*s answered with status %ld",
                          wanted, BYTES_FMT(http_authority(call.url)), call.status);
}

/* Makes r->request a header that carries a token. */
static err_t make_header(struct renewal *r, const char *name, struct bytes token)
{
    token = ascii_trim(token, " \t\r\n");
    for (size_t i = 0; i < token.n; i++)
        if (token.p[i] < ' ' || token.p[i] > '~')
            return fail_set(r->fail, ERR_CONFIG,
                            "the token for the header %s is not one line of ASCII text", name);
    buf_printf(&r->request, "%s: %.*s%c", name, BYTES_FMT(token), 0);
    return OK;
}

/* The time is in UTC. The fraction of a second is left out. */
static int64_t expiry_of(const char *text)
{
    int64_t ms;
    return timestamp_parse(bytes_of(text, strcspn(text, ".")), NULL, &ms) ? ms / 1000
                                                                          : time(NULL) + LIFETIME_S;
}

static const char *member_or_empty(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text ? text : "";
}

/* The instance metadata service reports some failures with the status 200 and a code. */
static err_t take_json(struct renewal *r, const char *source)
{
    struct s3_credentials *c = &r->credentials;
    json_t *all = json_loadb((const char *)buf_bytes(&r->response).p, r->response.n, 0, NULL);
    char code[64];
    bool is_well_formed =
        credential_set(c->key_id, sizeof c->key_id,
                       bytes_str(member_or_empty(all, "AccessKeyId"))) &&
        credential_set(c->secret, sizeof c->secret,
                       bytes_str(member_or_empty(all, "SecretAccessKey"))) &&
        credential_set(c->token, sizeof c->token, bytes_str(member_or_empty(all, "Token")));
    if (credential_set(code, sizeof code, bytes_str(member_or_empty(all, "Code"))) && *code)
        source = (const char *)arena_printf(r->fail->arena, "%s (%s)", source, code).p;
    r->expiry_s = expiry_of(member_or_empty(all, "Expiration"));
    json_decref(all);
    return credentials_check(c, is_well_formed, source, r->fail);
}

/* --- STS -------------------------------------------------------------------------------------- */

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

static err_t take_xml(struct renewal *r)
{
    struct s3_credentials *c = &r->credentials;
    struct bytes response = buf_bytes(&r->response);
    char text[sizeof c->token];
    xml_first(response, "AccessKeyId", text, sizeof text);
    bool is_well_formed = credential_set(c->key_id, sizeof c->key_id, bytes_str(text));
    xml_first(response, "SecretAccessKey", text, sizeof text);
    is_well_formed &= credential_set(c->secret, sizeof c->secret, bytes_str(text));
    xml_first(response, "SessionToken", text, sizeof text);
    is_well_formed &= credential_set(c->token, sizeof c->token, bytes_str(text));
    explicit_bzero(text, sizeof text);
    xml_first(response, "Expiration", text, sizeof text);
    r->expiry_s = expiry_of(text);
    return credentials_check(c, is_well_formed, "the response of STS", r->fail);
}

err_t credentials_ask_sts(struct renewal *r)
{
    const char *role = s3_variable("AWS_ROLE_ARN"), *name = s3_variable("AWS_ROLE_SESSION_NAME");
    struct buf *form = &r->request, why = buf_in(r->fail->arena);
    struct http_call call = {
        .method = "POST",
        .headers = (const char *[]){"Content-Type: application/x-www-form-urlencoded", NULL}};
    if (role == NULL)
        return fail_set(r->fail, ERR_CONFIG, "AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN too");
    TRY(sts_endpoint(r->who->region, &call.url, r->fail));
    TRY(secret_read_file(s3_variable("AWS_WEB_IDENTITY_TOKEN_FILE"), &r->token, r->fail));
    char *token = (char *)r->token.p;
    token[strcspn(token, "\r\n")] = 0;
    buf_put_str(form, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=");
    http_put_escaped(form, bytes_str(role), false);
    buf_put_str(form, "&RoleSessionName=");
    http_put_escaped(form, bytes_str(name ? name : "helenus-backup"), false);
    buf_put_str(form, "&WebIdentityToken=");
    http_put_escaped(form, bytes_str(token), false);
    call.body = buf_bytes(form);
    TRY(send_call(r, &call));
    if (call.status == 200)
        return take_xml(r);
    s3_describe_error(call.status, buf_bytes(&r->response), (const char *[]){token, NULL}, &why);
    return fail_set(r->fail, ERR_CONFIG, "STS refused the web identity token: %.*s",
                    BYTES_FMT(buf_bytes(&why)));
}

/* --- ECS and EKS Pod Identity ----------------------------------------------------------------- */

#define ECS_HOST "169.254.170.2"

/* True for a loopback address, and for the agents of ECS and EKS, with or without a port. */
static bool is_on_this_machine(struct bytes authority, struct arena *a)
{
    static const char *const hosts[] = {"localhost", "[::1]", ECS_HOST, "169.254.170.23",
                                        "[fd00:ec2::23]"};
    char *host = arena_cstr(a, authority), *port = strrchr(host, ':');
    uint8_t ip[4];
    if (port && port[1 + strspn(port + 1, "0123456789")] == 0)
        *port = 0;
    for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++)
        if (strcasecmp(host, hosts[i]) == 0)
            return true;
    return inet_pton(AF_INET, host, ip) == 1 && ip[0] == 127;
}

/* Neither the token nor the credentials may cross a network without TLS. */
err_t credentials_container_url(const char **out, struct fail *fail)
{
    const char *path = s3_variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    const char *url = path
                          ? (const char *)arena_printf(fail->arena, "http://" ECS_HOST "%s", path).p
                          : s3_variable("AWS_CONTAINER_CREDENTIALS_FULL_URI");
    if (path && *path != '/')
        return fail_set(fail, ERR_CONFIG,
                        "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI must begin with a slash");
    *out = url;
    if (url && strncmp(url, "http://", 7) == 0 &&
        is_on_this_machine(http_authority(url), fail->arena))
        return OK;
    if (url && strncmp(url, "https://", 8) == 0 &&
        !strchr(arena_cstr(fail->arena, http_authority(url)), '@'))
        return OK;
    return fail_set(fail, ERR_CONFIG,
                    "AWS_CONTAINER_CREDENTIALS_FULL_URI must be an https URL, or an http URL of a "
                    "loopback address or of the agent of ECS or EKS, without a user name");
}

/* The token file is read each time, because Kubernetes replaces it. */
err_t credentials_ask_container(struct renewal *r)
{
    const char *file = s3_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"),
               *token = s3_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
    struct http_call call = {.method = "GET"};
    TRY(credentials_container_url(&call.url, r->fail));
    if (file)
        TRY(secret_read_file(file, &r->token, r->fail));
    if (file || token)
        TRY(make_header(r, "Authorization", file ? buf_bytes(&r->token) : bytes_str(token)));
    call.headers = (const char *[]){"Accept: application/json", (const char *)r->request.p, NULL};
    TRY(send_local(r, call, "the container's credentials"));
    return take_json(r, "the response of the container credentials endpoint");
}

/* --- EC2 instance profiles -------------------------------------------------------------------- */

err_t credentials_instance_url(const char **out, struct fail *fail)
{
    const char *disabled = s3_variable("AWS_EC2_METADATA_DISABLED"),
               *mode = s3_variable("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE"),
               *url = s3_variable("AWS_EC2_METADATA_SERVICE_ENDPOINT");
    bool is_ipv6 = mode && strcasecmp(mode, "IPv6") == 0;
    if (disabled && strcasecmp(disabled, "true") == 0)
        return fail_set(fail, ERR_CONFIG,
                        "the node has no credentials for S3: backup_s3_use_instance_profile is "
                        "set, but so is AWS_EC2_METADATA_DISABLED");
    if (mode && !is_ipv6 && strcasecmp(mode, "IPv4") != 0)
        return fail_set(fail, ERR_CONFIG,
                        "AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE must be IPv4 or IPv6");
    if (url == NULL)
        url = is_ipv6 ? "http://[fd00:ec2::254]" : "http://169.254.169.254";
    *out = arena_cstr(fail->arena, ascii_trim(bytes_str(url), "/"));
    return http_check_endpoint("AWS_EC2_METADATA_SERVICE_ENDPOINT", url, fail);
}

err_t credentials_ask_instance(struct renewal *r)
{
    struct arena *a = r->fail->arena;
    const char *base = NULL, *headers[] = {"x-aws-ec2-metadata-token-ttl-seconds: 300", NULL};
    char role[129];
    TRY(credentials_instance_url(&base, r->fail));
    struct http_call call = {.method = "PUT",
                             .url = (const char *)arena_printf(a, "%s/latest/api/token", base).p,
                             .headers = headers,
                             .body = bytes_str("")};
    TRY(send_local(r, call, "a token of the instance metadata service"));
    TRY(make_header(r, "x-aws-ec2-metadata-token", buf_bytes(&r->response)));
    headers[0] = (const char *)r->request.p;

    call = (struct http_call){.method = "GET", .headers = headers};
    call.url =
        (const char *)arena_printf(a, "%s/latest/meta-data/iam/security-credentials/", base).p;
    TRY(send_local(r, call, "the role of the instance profile"));
    if (!credential_set(role, sizeof role, buf_bytes(&r->response)) || *role == 0 ||
        strpbrk(role, "/?#%"))
        return fail_set(r->fail, ERR_CONFIG, "the instance profile has no valid role");

    call.url = (const char *)arena_printf(a, "%s%s", call.url, role).p;
    TRY(send_local(r, call, "the credentials of the instance profile"));
    return take_json(r, "the response of the instance metadata service");
}
