/* What credentials.c and credentials_services.c share. */
#ifndef SERVER_OBJECTS_S3_CREDENTIALS_PRIV_H
#define SERVER_OBJECTS_S3_CREDENTIALS_PRIV_H

#include "server/objects/s3/credentials.h"

/* Copies a value without the blanks and quotes around it. Returns false if it is too long, or has
 * a character that is not safe in an HTTP header. */
bool credential_set(char *to, size_t to_bytes, struct bytes value);
/* ERR_CONFIG, naming the source, unless the credentials are well formed and complete. */
err_t credentials_check(const struct s3_credentials *c, bool is_well_formed, const char *source,
                        struct fail *fail) MUST_USE;
/* Reads a text file without its byte order mark. A zero byte follows the text. */
err_t secret_read_file(const char *path, struct buf *out, struct fail *fail) MUST_USE;
/* Overwrites a buffer, and frees it. */
void secret_erase(struct buf *b);

/* A request for temporary credentials. */
struct renewal {
    const struct s3_identity *who;
    /* The present credentials are still valid, so a failed request is not repeated. */
    bool is_early;
    struct fail *fail;
    /* For the service's use. The caller erases them. */
    struct buf token, request, response;

    struct s3_credentials credentials;
    int64_t expiry_s;
};

/* These ask a service, and set the credentials and their expiry. ERR_TIMED_OUT: it cannot be
 * reached. ERR_CONFIG: any other failure. */
err_t credentials_ask_sts(struct renewal *r) MUST_USE;
err_t credentials_ask_container(struct renewal *r) MUST_USE;
err_t credentials_ask_instance(struct renewal *r) MUST_USE;

#endif
