/* The monotonic clock, for work that blocks and so is not told the time by an event loop. */
#ifndef SERVER_OS_MONOTONIC_H
#define SERVER_OS_MONOTONIC_H

#include <stdint.h>
#include <time.h>

static inline int64_t monotonic_us(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec * 1000000ll + t.tv_nsec / 1000;
}

static inline int64_t monotonic_ms(void)
{
    return monotonic_us() / 1000;
}

#endif
