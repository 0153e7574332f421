/* helenus-echo: the least that a server can do for helenus-stress. See README.md. */
#include "cql/wire/envelope.h"
#include "cql/wire/response.h"

#include <ev.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { READ_BYTES = 64 << 10, LOG_BYTES = 32 << 20, VALUE_BYTES_MAX = 1 << 20 };
enum { TYPE_OF_MARKERS = 0x0003 }; /* blob */

struct client {
    ev_io io;
    struct buf in, out;
    struct client *next; /* among those with answers */
};

static struct {
    size_t value_bytes;
    int log_fd; /* -1: requests are reads */
    off_t log_at;
    struct buf unsynced;
    struct client *answered;
} echo = {.log_fd = -1};

static long checked(long result, const char *what)
{
    if (result >= 0)
        return result;
    perror(what);
    exit(1);
}

static void put_prepared(struct bytes statement, struct buf *out)
{
    uint32_t markers = 0;
    for (size_t i = 0; i < statement.n; i++)
        markers += statement.p[i] == '?';
    buf_be32(out, RESULT_PREPARED);
    wire_put_short_bytes(out, bytes_str("sixteen bytes id"));
    buf_be32(out, 0);
    buf_be32(out, markers);
    buf_be32(out, 0); /* columns of the partition key */
    for (; markers; markers--) {
        for (int name = 0; name < 3; name++)
            wire_put_short_bytes(out, bytes_str("x"));
        buf_be16(out, TYPE_OF_MARKERS);
    }
    buf_be32(out, METADATA_NO_METADATA);
    buf_be32(out, 0);
}

static void put_row(struct buf *out)
{
    buf_be32(out, RESULT_ROWS);
    buf_be32(out, METADATA_NO_METADATA);
    buf_be32(out, 1); /* columns */
    buf_be32(out, 1); /* rows */
    buf_be32(out, (uint32_t)echo.value_bytes);
    memset(buf_extend(out, echo.value_bytes), 'v', echo.value_bytes);
}

static void answer(const struct envelope *e, struct bytes body, struct buf *out)
{
    uint8_t opcode = e->opcode == OPCODE_STARTUP   ? OPCODE_READY
                     : e->opcode == OPCODE_OPTIONS ? OPCODE_SUPPORTED
                                                   : OPCODE_RESULT;
    size_t at = envelope_begin(out, e->version, 0, e->stream, opcode, true);
    if (opcode == OPCODE_SUPPORTED) {
        buf_be16(out, 0);
    } else if (e->opcode == OPCODE_PREPARE) {
        put_prepared(bytes_skip(body, body.n < 4 ? body.n : 4), out);
    } else if (e->opcode == OPCODE_EXECUTE && echo.log_fd < 0) {
        put_row(out);
    } else if (opcode == OPCODE_RESULT) {
        buf_put_bytes(&echo.unsynced, body);
        buf_be32(out, RESULT_VOID);
    }
    envelope_end(out, at);
}

static void on_readable(struct ev_loop *loop, ev_io *io, int events)
{
    struct client *c = io->data;
    size_t used = 0, answers = c->out.n;
    (void)events;
    buf_reserve(&c->in, READ_BYTES);
    ssize_t n = read(io->fd, c->in.p + c->in.n, READ_BYTES);
    if (n <= 0) {
        ev_io_stop(loop, io);
        close(io->fd);
        buf_free(&c->in);
        buf_free(&c->out);
        free(c);
        return;
    }
    c->in.n += (size_t)n;
    while (c->in.n - used >= ENVELOPE_HEADER_BYTES) {
        struct envelope e = envelope_decode(c->in.p + used);
        if (c->in.n - used - ENVELOPE_HEADER_BYTES < e.length)
            break;
        answer(&e, bytes_of(c->in.p + used + ENVELOPE_HEADER_BYTES, e.length), &c->out);
        used += ENVELOPE_HEADER_BYTES + e.length;
    }
    memmove(c->in.p, c->in.p + used, c->in.n -= used);
    if (c->out.n > answers) {
        c->next = echo.answered;
        echo.answered = c;
    }
}

/* All requests of a turn share one sync. */
static void on_turn_end(struct ev_loop *loop, ev_prepare *w, int events)
{
    (void)loop, (void)w, (void)events;
    if (echo.unsynced.n && echo.log_fd >= 0) {
        if (echo.log_at + (off_t)echo.unsynced.n > LOG_BYTES)
            echo.log_at = 0;
        echo.log_at +=
            checked(pwrite(echo.log_fd, echo.unsynced.p, echo.unsynced.n, echo.log_at), "write");
        checked(fdatasync(echo.log_fd), "fdatasync");
    }
    echo.unsynced.n = 0;
    for (struct client *c; (c = echo.answered); c->out.n = 0) {
        echo.answered = c->next;
        (void)send(c->io.fd, c->out.p, c->out.n, MSG_NOSIGNAL); /* the next read sees an error */
    }
}

static void on_connection(struct ev_loop *loop, ev_io *listener, int events)
{
    struct client *c = xcalloc(1, sizeof *c);
    int fd = (int)checked(accept(listener->fd, NULL, NULL), "accept");
    (void)events;
    checked(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)), "setsockopt");
    ev_io_init(&c->io, on_readable, fd, EV_READ);
    c->io.data = c;
    ev_io_start(loop, &c->io);
}

/* The file's blocks are written in advance, so that a sync changes no metadata. */
static void open_log(const char *path)
{
    static const uint8_t zeros[4096];
    echo.log_fd = (int)checked(open(path, O_WRONLY | O_CREAT | O_EXCL, 0600), path);
    for (size_t at = 0; at < LOG_BYTES; at += sizeof zeros)
        checked(write(echo.log_fd, zeros, sizeof zeros), path);
    checked(fsync(echo.log_fd), path);
}

int main(int argc, char **argv)
{
    unsigned long port = argc > 2 ? strtoul(argv[1], NULL, 10) : 0;
    echo.value_bytes = argc > 2 ? strtoul(argv[2], NULL, 10) : 0;
    if (argc > 4 || port == 0 || port > UINT16_MAX || echo.value_bytes > VALUE_BYTES_MAX) {
        fputs("usage: helenus-echo PORT VALUE_BYTES [NEW_LOG_FILE]\n", stderr);
        return 2;
    }
    if (argc == 4)
        open_log(argv[3]);
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_port = htons((uint16_t)port),
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = (int)checked(socket(AF_INET, SOCK_STREAM, 0), "socket");
    checked(bind(fd, (struct sockaddr *)&address, sizeof address), "bind");
    checked(listen(fd, SOMAXCONN), "listen");
    struct ev_loop *loop = EV_DEFAULT;
    ev_io listener;
    ev_prepare turn_end;
    ev_io_init(&listener, on_connection, fd, EV_READ);
    ev_io_start(loop, &listener);
    ev_prepare_init(&turn_end, on_turn_end);
    ev_prepare_start(loop, &turn_end);
    ev_run(loop, 0);
    return 0;
}
