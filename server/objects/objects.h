/* The objects of a location, which is a directory or a prefix in an S3 bucket. A key is a
 * path below the location. An object that exists is complete and durable. All functions block, and
 * any thread may call them.
 *
 * ERR_TIMED_OUT says that the store could not be reached, or kept failing. */
#ifndef SERVER_OBJECTS_OBJECTS_H
#define SERVER_OBJECTS_OBJECTS_H

#include "cql/base/buf.h"
#include "server/objects/s3_options.h"

enum { OBJECT_BYTES_MAX = 512 << 20, OBJECTS_REMOVED_MAX = 1000 };

struct objects;
/* Is called with each name of a listing. An error ends the listing. */
typedef err_t objects_visitor(void *ctx, const char *name);

struct objects_calls {
    /* Replaces the contents of *out. If out is NULL, it only checks that the object exists.
     * ERR_NOT_FOUND: it does not. */
    err_t (*get)(struct objects *o, const char *key, struct buf *out);
    /* With is_exclusive an existing object stays, and the result is ERR_ALREADY_EXISTS. */
    err_t (*put)(struct objects *o, const char *key, struct bytes b, bool is_exclusive);
    /* Removes up to OBJECTS_REMOVED_MAX objects. They need not exist. */
    err_t (*remove)(struct objects *o, const char *const *keys, size_t count);
    /* Visits the key of each object below a folder, in no particular order. */
    err_t (*list)(struct objects *o, const char *folder, objects_visitor *visit, void *ctx);
    /* Visits the key of each folder directly below a folder, which is empty for the location. */
    err_t (*list_folders)(struct objects *o, const char *folder, objects_visitor *visit, void *ctx);
    /* Opens an object of any size as a file, which the caller closes. One that is not a file is
     * downloaded into the directory `scratch`, under no name. ERR_NOT_FOUND: it does not exist. */
    err_t (*open)(struct objects *o, const char *key, const char *scratch, int *fd_out);
};

struct objects {
    const struct objects_calls *calls;
    const char *location; /* without a slash at its end */
    /* Describes each error. Its arena also holds the struct. */
    struct fail *fail;
    size_t bytes_max; /* get() refuses a larger object. It is OBJECT_BYTES_MAX at first. */
};

/* Returns the objects of a directory, which is made when the first object is written. */
err_t objects_in_directory(const char *path, const struct s3_options *options, struct objects **out,
                           struct fail *fail) MUST_USE;
/* Returns the objects of s3://bucket/prefix. ERR_INVALID or ERR_CONFIG: the location or the node's
 * options are wrong. */
err_t objects_in_s3(const char *location, const struct s3_options *options, struct objects **out,
                    struct fail *fail) MUST_USE;

#endif
