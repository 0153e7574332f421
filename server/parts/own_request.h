/* A read or write that a part coordinates for itself, one at a time. */
#ifndef SERVER_PARTS_OWN_REQUEST_H
#define SERVER_PARTS_OWN_REQUEST_H

#include "server/shard/shard.h"

struct own_request;
/* Is called when all messages are back, which may be before the starting function returns. It may
 * start the next request. */
typedef void own_request_done(struct own_request *r, err_t err);

struct own_request {
    struct sender sender;
    struct shard *shard;
    struct arena arena;     /* for what the options point to */
    struct fail fail;       /* of the last request, in the arena */
    own_request_done *done; /* NULL: no request is under way */
    struct schema *schema;  /* a reference from the first request until the reset */
    struct coord_read *read;
    struct coord_write write;
};

void own_request_init(struct own_request *r, struct shard *s);
/* Empties the arena and releases the schema, between two series of requests. */
void own_request_reset(struct own_request *r);
void own_request_free(struct own_request *r);
static inline bool own_request_is_idle(const struct own_request *r)
{
    return r->done == NULL;
}

/* These fill in the shard, the arena, the sender and the deadline. The tables must be those of the
 * schema that the shard had at the first request of the series. A read has no time limit as long as
 * replicas answer. */
void own_request_read(struct own_request *r, struct coord_read_options o, own_request_done *done);
void own_request_write(struct own_request *r, struct coord_write_options o, own_request_done *done);

/* The owner passes on these calls of struct part_calls. */
struct mono_us own_request_deadline(const struct own_request *r);
void own_request_tick(struct own_request *r);
void own_request_drain(struct own_request *r);

#endif
