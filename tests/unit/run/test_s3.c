// The signature of S3 requests, and the addresses of the credential services. Nothing here sends a
// request.
#include "server/objects/s3/credentials.h"
#include "server/objects/s3/signature.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static struct arena arena;

static void test_the_signature_is_that_of_botocore(void **state)
{
    (void)state;
    struct s3_signed_headers all;
    struct http_call call = {
        .method = "PUT",
        .url = "https://bucket.s3.example.com:443/a%20b/c?x=%2F",
        .headers = (const char *[]){"x-amz-server-side-encryption-aws-kms-key-id:alias/a",
                                    "x-amz-server-side-encryption:aws:kms", NULL},
        .body = bytes_str("rows")};
    s3_sign(&call, &(struct s3_credentials){"id", "secret", "token"}, "eu-west-1", 1800000000,
            &all);
    assert_string_equal(
        all.authorization,
        "Authorization: AWS4-HMAC-SHA256 Credential=id/20270115/eu-west-1/s3/aws4_request, "
        "SignedHeaders=host;x-amz-content-sha256;x-amz-date;x-amz-security-token;x-amz-server-side-"
        "encryption;x-amz-server-side-encryption-aws-kms-key-id, "
        "Signature=af4fa280527ed3b83d02645c8dd0432e7afac09cd9b97ceea435fb78cfb05f47");
}

/* Sets a variable, and returns the URL that is then chosen. */
static const char *url_with(err_t (*choose)(const char **out, struct fail *fail), const char *name,
                            const char *value)
{
    const char *url;
    assert_int_equal(setenv(name, value, 1), 0);
    return choose(&url, &(struct fail){.arena = &arena}) == OK ? url : "refused";
}

static void test_the_container_endpoint_is_local_or_has_tls(void **state)
{
    (void)state;
    static const char *const allowed[] = {"http://169.254.170.23/v1/credentials",
                                          "http://[fd00:ec2::23]:80/v1",
                                          "http://169.254.170.2/a?b=c@d",
                                          "http://127.9.9.9:8080",
                                          "http://[::1]/",
                                          "http://localhost:1/",
                                          "https://example.com/a"};
    static const char *const refused[] = {"http://example.com/",
                                          "http://169.254.170.230/",
                                          "http://127.0.0.1.example.com/",
                                          "http://127.0.0.1:80@example.com/",
                                          "http://example.com#@127.0.0.1/",
                                          "http://[fd00:ec2::24]/",
                                          "https://a:b@example.com/",
                                          "http:///example.com",
                                          "file:///a",
                                          "127.0.0.1"};
    const char *full = "AWS_CONTAINER_CREDENTIALS_FULL_URI",
               *relative = "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI";
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++)
        assert_string_equal(url_with(credentials_container_url, full, refused[i]), "refused");
    for (size_t i = 0; i < sizeof allowed / sizeof *allowed; i++)
        assert_string_equal(url_with(credentials_container_url, full, allowed[i]), allowed[i]);
    assert_string_equal(url_with(credentials_container_url, relative, "/v2/a"),
                        "http://169.254.170.2/v2/a");
    assert_string_equal(url_with(credentials_container_url, relative, "3/a"), "refused");
}

static void test_variables_move_or_disable_the_instance_metadata_service(void **state)
{
    (void)state;
    static const struct {
        const char *name, *value, *url;
    } steps[] = {
        {"AWS_EC2_METADATA_DISABLED", "false", "http://169.254.169.254"},
        {"AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE", "IPv5", "refused"},
        {"AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE", "ipv6", "http://[fd00:ec2::254]"},
        {"AWS_EC2_METADATA_SERVICE_ENDPOINT", "127.0.0.1", "refused"},
        {"AWS_EC2_METADATA_SERVICE_ENDPOINT", "http://127.0.0.1:1/", "http://127.0.0.1:1"},
        {"AWS_EC2_METADATA_DISABLED", "True", "refused"},
    };
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++)
        assert_string_equal(url_with(credentials_instance_url, steps[i].name, steps[i].value),
                            steps[i].url);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_signature_is_that_of_botocore),
        cmocka_unit_test(test_the_container_endpoint_is_local_or_has_tls),
        cmocka_unit_test(test_variables_move_or_disable_the_instance_metadata_service),
    };
    clearenv();
    arena_init(&arena, 0);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_free(&arena);
    return failed;
}
