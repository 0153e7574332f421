/* One datagram to the socket that NOTIFY_SOCKET names: see notify.h. */
#include "server/run/notify.h"

#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

static void notify(const char *state)
{
    const char *path = getenv("NOTIFY_SOCKET");
    struct sockaddr_un a = {.sun_family = AF_UNIX};
    if (path == NULL || (path[0] != '/' && path[0] != '@') || strlen(path) >= sizeof a.sun_path)
        return;
    size_t n = strlen(path);
    memcpy(a.sun_path, path, n);
    /* The abstract namespace */
    if (a.sun_path[0] == '@')
        a.sun_path[0] = 0;
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return;
    /* A failure is systemd's to notice: it waits for this and times out. */
    ssize_t sent = sendto(fd, state, strlen(state), MSG_NOSIGNAL, (struct sockaddr *)&a,
                          (socklen_t)(offsetof(struct sockaddr_un, sun_path) + n));
    (void)sent;
    close(fd);
}

void notify_status(const char *text)
{
    char state[256];
    snprintf(state, sizeof state, "STATUS=%.200s\nEXTEND_TIMEOUT_USEC=600000000", text);
    notify(state);
}

void notify_ready(void)
{
    notify("READY=1\nSTATUS="); /* what the start had to say is over */
}

void notify_joining(void)
{
    notify("READY=1\nSTATUS=joining the cluster, not accepting clients yet: see nodetool netstats");
}

void notify_stopping(void)
{
    notify("STOPPING=1");
}
