/* Authenticates a request by its signature (server/http/sigv4.h), and gives its caller the role of
 * the access key. A node without an authenticator accepts any key and any signature, if the
 * Authorization header has its three parameters. Time is the host's. */
#ifndef SERVER_DYNAMODB_AUTHENTICATE_H
#define SERVER_DYNAMODB_AUTHENTICATE_H

#include "cql/access/access.h"
#include "server/dynamodb/call.h"
#include "server/http/reader.h"
#include "server/http/sigv4.h"

enum { REGION_BYTES_MAX = 32 };
/* A body up to this size is read even if the head will be refused, which keeps the connection. */
enum { UNCHECKED_BODY_BYTES_MAX = HTTP_HEAD_BYTES_MAX };

/* The key that a connection has derived for its last signature. It is zeroed at first. */
struct credentials {
    char id[ACCESS_KEY_ID_BYTES]; /* the caller's access_key points here */
    char secret[ACCESS_KEY_SECRET_BYTES];
    char scope[REGION_BYTES_MAX + sizeof "20150830//dynamodb/aws4_request"];
    size_t scope_bytes;
    struct hmac_key key;
};

/* Checks all that can be checked without the body: the form of the headers, the time, and that the
 * key exists. The call only takes the error. */
err_t authenticate_head(const struct http_message *m, struct call *c) MUST_USE;
/* Checks the head and the signature of a request, whose body the call has, and sets c->region. */
err_t authenticate(struct credentials *known, const struct http_message *m,
                   struct call *c) MUST_USE;
void credentials_forget(struct credentials *known);
/* Appends the Date header, by which an SDK corrects its clock when a signature has expired. */
void put_date_header(struct buf *out, struct wall_us now);

#endif
