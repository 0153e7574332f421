/* AWS Signature Version 4 for S3. libcurl can sign too, but its version 7.88 sorts two headers
 * wrongly if the name of one is a prefix of the other, as those for SSE-KMS are. */
#ifndef SERVER_OBJECTS_S3_SIGNATURE_H
#define SERVER_OBJECTS_S3_SIGNATURE_H

#include "server/objects/s3/credentials.h"
#include "server/objects/s3/http_client.h"

#include <time.h>

enum { S3_HEADERS_MAX = 12 };

/* The caller erases it after use, because it contains the session token. */
struct s3_signed_headers {
    const char *lines[S3_HEADERS_MAX + 1]; /* up to a NULL */
    char host[300], date[32], hash[96], authorization[1024];
    char token[sizeof(struct s3_credentials)];
};

/* Makes all headers of a call: its own, which are at most seven, and those of the signature. Its
 * URL must have a path, and be in canonical form. So must its headers: "lower-case-name:value". */
void s3_sign(const struct http_call *call, const struct s3_credentials *c, const char *region,
             time_t now, struct s3_signed_headers *out);

#endif
