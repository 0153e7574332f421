/* HTTP requests through libcurl. The library is loaded at the first request, because it and its
 * dependencies would multiply the time that a node takes to start. Connections are kept for later
 * requests. The functions block, and any thread may call them. */
#ifndef SERVER_OBJECTS_S3_HTTP_CLIENT_H
#define SERVER_OBJECTS_S3_HTTP_CLIENT_H

#include "cql/base/buf.h"

enum { HTTP_RETRY_MS = 60 * 1000 };

struct http_call {
    const char *method, *url;
    const char *const *headers; /* "Name: value", up to a NULL */
    struct bytes body;          /* null: there is none */
    const char *ca_file;        /* NULL: the system's certificates are trusted */
    /* A larger response is ERR_CORRUPT if its status is 200, and ERR_IO otherwise. */
    size_t response_bytes_max;
    /* If this is set, a response with status 200 may have any size: whenever `response` is full, it
     * is handed over as the bytes from `spilled_bytes` on, and emptied. False ends the call. */
    bool (*spill)(const struct http_call *c);
    void *ctx;
    /* Until this time of monotonic_ms(), attempts that the server throttles are not counted. */
    int64_t deadline_ms;
    uint32_t attempts_max; /* 0: eight */
    /* The server is a metadata service of this machine: no proxy is used, and it must answer within
     * seconds. */
    bool is_local;

    long status;
    struct buf *response;
    uint64_t spilled_bytes; /* that come before `response` */
    char bucket_region[64]; /* from the header x-amz-bucket-region */
};

/* Sends the request, and repeats it with growing pauses while it fails in a way that may pass: a
 * broken connection, a stalled transfer, a status or error code that asks for a retry, or an error
 * document with the status 200. All attempts begin within about HTTP_RETRY_MS. Returns OK with
 * any other response. ERR_TIMED_OUT: the last attempt failed too. ERR_CONFIG: libcurl is missing,
 * or the server's certificate is not trusted. */
err_t http_call(struct http_call *c, struct fail *fail) MUST_USE;
/* Closes the connections that no request is using. */
void http_close_idle(void);
/* Makes all present and future requests fail within a second, because the node is stopping. */
void http_give_up(void);
/* Returns the host and port of a URL that begins with http:// or https://. */
struct bytes http_authority(const char *url) PURE;
/* Appends text in the percent-encoding of AWS signatures. */
void http_put_escaped(struct buf *out, struct bytes text, bool keeps_slashes);
/* ERR_CONFIG, naming the setting, unless the text is an http or https URL without a user, a query
 * or a fragment. */
err_t http_check_endpoint(const char *setting, const char *url, struct fail *fail) MUST_USE;

#endif
