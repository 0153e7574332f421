/* See output.h. */
#include "client/io/output.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

int output_end(const char *program, int status, int error)
{
    struct pollfd reader = {.fd = STDOUT_FILENO, .events = POLLOUT};
    if (fflush(stdout) != 0)
        error = errno;
    if (error == 0 && !ferror(stdout))
        return status;
    if (error != EPIPE && (poll(&reader, 1, 0) != 1 || !(reader.revents & POLLERR)))
        fprintf(stderr, "%s: the output is incomplete%s%s\n", program, error ? ": " : "",
                error ? strerror(error) : "");
    return status ? status : 1;
}
