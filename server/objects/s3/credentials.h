/* The credentials for S3. They are looked for anew for each request, so a file may be replaced
 * while the node runs. No message contains them. The functions block, and any thread may call
 * them. */
#ifndef SERVER_OBJECTS_S3_CREDENTIALS_H
#define SERVER_OBJECTS_S3_CREDENTIALS_H

#include "cql/base/buf.h"

struct s3_credentials {
    char key_id[256], secret[256];
    char token[8192]; /* of a session; may be empty */
};

struct s3_identity {
    const char *file; /* backup_s3_credentials_file, or NULL */
    const char *region, *ca_file;
    bool uses_instance_profile;
    /* The store has said that the last credentials have expired. */
    bool is_expired;
};

/* Takes the first of these that is configured: the file, AWS_ACCESS_KEY_ID, a web identity token,
 * the shared credentials file of the AWS tools, a container credentials endpoint, and the instance
 * profile. The caller erases *out after use. ERR_CONFIG: there are none, or they are malformed.
 * ERR_TIMED_OUT: the service that gives them cannot be reached. */
err_t s3_credentials_find(const struct s3_identity *who, struct s3_credentials *out,
                          struct fail *fail) MUST_USE;
/* Appends "Code: message" of an error response of S3 or STS, or its status. The message is left out
 * if it quotes one of the secrets, a list that ends with NULL. */
void s3_describe_error(long status, struct bytes response, const char *const *secrets,
                       struct buf *out);
/* Returns the value of an environment variable, or NULL if it is unset or empty. */
const char *s3_variable(const char *name);

/* These choose a service's URL by the environment, and send no request. That of the instance
 * metadata service has no slash at its end. ERR_CONFIG: a variable is wrong, or disables it. */
err_t credentials_container_url(const char **out, struct fail *fail) MUST_USE;
err_t credentials_instance_url(const char **out, struct fail *fail) MUST_USE;

#endif
