/* See own_request.h. */
#include "server/parts/own_request.h"

static struct mono_us next_deadline(const struct own_request *r)
{
    const struct execute_host *h = &r->shard->host;
    return (struct mono_us){h->now.mono.us + h->limits->range_timeout_us};
}

static void begin(struct own_request *r, own_request_done *done)
{
    ensure(own_request_is_idle(r));
    r->done = done;
    r->fail = (struct fail){.arena = &r->arena};
    if (r->schema == NULL)
        r->schema = schema_ref(r->shard->host.schema);
}

static void end(struct own_request *r, err_t err)
{
    own_request_done *done = r->done;
    r->done = NULL;
    done(r, r->shard->is_drained ? ERR_CANCELLED : err);
}

static void read_moved(struct own_request *r, enum coord_progress progress)
{
    if (progress != COORD_ENDED)
        return;
    err_t err = coord_read_err(r->read, &r->fail);
    coord_read_end(r->read);
    r->read = NULL;
    end(r, err);
}

static void write_moved(struct own_request *r, enum coord_progress progress)
{
    if (progress != COORD_ENDED)
        return;
    err_t err = coord_write_err(&r->write, &r->fail);
    coord_write_end(&r->write);
    end(r, err);
}

static void reply(struct sender *sender, struct message *m)
{
    struct own_request *r = container_of(sender, struct own_request, sender);
    if (r->read == NULL) {
        write_moved(r, coord_write_reply(&r->write, m, &r->shard->out));
        return;
    }
    if (m->err == OK)
        coord_read_extend(r->read, next_deadline(r));
    read_moved(r, coord_read_reply(r->read, m, &r->shard->out));
}

void own_request_init(struct own_request *r, struct shard *s)
{
    *r = (struct own_request){.sender.reply = reply, .shard = s};
    arena_init(&r->arena, 0);
}

void own_request_reset(struct own_request *r)
{
    ensure(own_request_is_idle(r));
    schema_unref(r->schema);
    r->schema = NULL;
    arena_reset(&r->arena);
}

void own_request_free(struct own_request *r)
{
    schema_unref(r->schema);
    arena_free(&r->arena);
}

void own_request_read(struct own_request *r, struct coord_read_options o, own_request_done *done)
{
    static const struct read_position first;
    begin(r, done);
    o.env = &r->shard->host.coord;
    o.position = o.position ? o.position : &first;
    o.deadline = next_deadline(r);
    o.arena = &r->arena;
    o.sender = &r->sender;
    o.spares = &r->shard->host.spares;
    r->read = coord_read_start(&o, &r->shard->out);
    read_moved(r, coord_read_progress(r->read));
}

void own_request_write(struct own_request *r, struct coord_write_options o, own_request_done *done)
{
    const struct execute_host *h = &r->shard->host;
    begin(r, done);
    o.env = &r->shard->host.coord;
    o.type = "SIMPLE";
    o.deadline = o.pointers.are_all
                     ? next_deadline(r)
                     : (struct mono_us){h->now.mono.us + h->limits->write_timeout_us};
    o.arena = &r->arena;
    o.sender = &r->sender;
    err_t err = coord_write_start(&r->write, &o, &r->shard->out, &r->fail);
    if (err != OK)
        end(r, err);
    else
        write_moved(r, coord_write_progress(&r->write));
}

struct mono_us own_request_deadline(const struct own_request *r)
{
    return r->read ? coord_read_deadline(r->read) : MONO_NEVER;
}

void own_request_tick(struct own_request *r)
{
    if (own_request_deadline(r).us <= r->shard->host.now.mono.us)
        read_moved(r, coord_read_tick(r->read, &r->shard->out));
}

void own_request_drain(struct own_request *r)
{
    if (r->read == NULL)
        return;
    coord_read_cancel(r->read);
    read_moved(r, coord_read_progress(r->read));
}
