/* The server's own log: see log.h. */
#include "server/os/log.h"

#include "cql/base/utf8.h"

#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static int log_level = LOG_LEVEL_INFO;
static const char *log_node = "-";
static enum log_format log_format;
/* Components with a level of their own. A name is written once and stays; count says how many are
 * whole. Set by one thread (control's), read by all. */
static struct {
    char name[LOG_NAME_MAX + 1];
    int level; /* atomic */
} components[LOG_COMPONENTS_MAX];
static size_t components_count; /* atomic */
static const char *const names[] = {"OFF", "ERROR", "WARN", "INFO", "DEBUG"};

void log_set_level(enum log_level level)
{
    __atomic_store_n(&log_level, (int)level, __ATOMIC_RELAXED);
}

int log_get_level(void)
{
    return __atomic_load_n(&log_level, __ATOMIC_RELAXED);
}

const char *log_level_name(int level)
{
    return level >= LOG_OFF && level <= LOG_LEVEL_DEBUG ? names[level + 1] : "";
}

/* Looks among the first n. Returns n if it is not there. */
static size_t find_component(const char *name, size_t n)
{
    size_t i = 0;
    while (i < n && strcmp(components[i].name, name) != 0)
        i++;
    return i;
}

bool log_set_component(const char *component, int level)
{
    size_t n = __atomic_load_n(&components_count, __ATOMIC_ACQUIRE);
    size_t i = find_component(component, n);
    if (i == n) {
        if (level == LOG_AS_ALL)
            return true;
        if (n == LOG_COMPONENTS_MAX || strlen(component) > LOG_NAME_MAX)
            return false;
        snprintf(components[i].name, sizeof components[i].name, "%s", component);
    }
    __atomic_store_n(&components[i].level, level, __ATOMIC_RELAXED);
    if (i == n)
        __atomic_store_n(&components_count, n + 1, __ATOMIC_RELEASE);
    return true;
}

int log_get_component(size_t i, char *name)
{
    size_t seen = 0, n = __atomic_load_n(&components_count, __ATOMIC_ACQUIRE);
    for (size_t k = 0; k < n; k++) {
        int level = __atomic_load_n(&components[k].level, __ATOMIC_RELAXED);
        if (level == LOG_AS_ALL || seen++ != i)
            continue;
        snprintf(name, LOG_NAME_MAX + 1, "%s", components[k].name);
        return level;
    }
    return LOG_AS_ALL;
}

static bool is_told(enum log_level level, const char *component)
{
    size_t n = __atomic_load_n(&components_count, __ATOMIC_ACQUIRE);
    size_t i = find_component(component, n);
    int own = i < n ? __atomic_load_n(&components[i].level, __ATOMIC_RELAXED) : LOG_AS_ALL;
    return (int)level <= (own == LOG_AS_ALL ? log_get_level() : own);
}

void log_set_node(const char *node)
{
    __atomic_store_n(&log_node, node, __ATOMIC_RELEASE);
}

void log_set_format(enum log_format format)
{
    log_format = format;
}

int log_cassandra_head(enum log_level level, int64_t wall_us, const char *source, char *out)
{
    static _Thread_local char thread[16];
    time_t s = (time_t)(wall_us / 1000000);
    struct tm tm;
    if (*thread == 0 &&
        (gettid() == getpid() || pthread_getname_np(pthread_self(), thread, sizeof thread) != 0))
        snprintf(thread, sizeof thread, "main");
    localtime_r(&s, &tm);
    return snprintf(out, LOG_HEAD_BYTES,
                    "%-5s [%s] %04d-%02d-%02d %02d:%02d:%02d,%03d %.*s.java:0 - ", names[level + 1],
                    thread, tm.tm_year + 1900, tm.tm_mon + 1, tm.tm_mday, tm.tm_hour, tm.tm_min,
                    tm.tm_sec, (int)(wall_us / 1000 % 1000), LOG_NAME_MAX, source);
}

static int put_head(enum log_level level, const char *component, char *line, size_t size)
{
    struct timespec t;
    struct tm tm;
    clock_gettime(CLOCK_REALTIME, &t);
    if (log_format == LOG_FORMAT_CASSANDRA)
        return log_cassandra_head(level, t.tv_sec * 1000000ll + t.tv_nsec / 1000, component, line);
    gmtime_r(&t.tv_sec, &tm);
    return snprintf(
        line, size, "%04d-%02d-%02dT%02d:%02d:%02d.%03ldZ %-5s %s %s: ", tm.tm_year + 1900,
        tm.tm_mon + 1, tm.tm_mday, tm.tm_hour, tm.tm_min, tm.tm_sec, t.tv_nsec / 1000000,
        names[level + 1], __atomic_load_n(&log_node, __ATOMIC_ACQUIRE), component);
}

/* A message may quote a client. It stays one line of UTF-8 without commands for a terminal. */
static void make_plain(uint8_t *line, size_t length)
{
    for (size_t at = 0, n; at < length; at += n ? n : 1) {
        uint32_t c;
        n = utf8_read(line + at, length - at, &c);
        if (n == 0)
            line[at] = '?';
        else if (utf8_is_control(c))
            memset(line + at, ' ', n);
    }
}

void log_line(enum log_level level, const char *component, const char *fmt, ...)
{
    if (!is_told(level, component))
        return;
    char line[2048];
    int n = put_head(level, component, line, sizeof line);
    va_list args;
    va_start(args, fmt);
    int m = vsnprintf(line + n, sizeof line - (size_t)n, fmt, args);
    va_end(args);
    n += m;
    if (n >= (int)sizeof line)
        n = (int)sizeof line - 1;
    make_plain((uint8_t *)line, (size_t)n);
    line[n++] = '\n';
    ssize_t written = write(STDERR_FILENO, line, (size_t)n);
    (void)written;
}
