/* The server's own log: a message is one line on stderr, "time LEVEL component: text". All
 * functions may be called on any thread; a line is written with one system call. */
#ifndef SERVER_OS_LOG_H
#define SERVER_OS_LOG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum log_level { LOG_LEVEL_ERROR, LOG_LEVEL_WARN, LOG_LEVEL_INFO, LOG_LEVEL_DEBUG };

/* Messages of that level and of more important ones are written from now on. */
void log_set_level(enum log_level level);
/* Gives a component a level of its own, instead of that of all. LOG_OFF: none of its messages is
 * written; LOG_AS_ALL: it goes by the level of all again. False if there is no room for another
 * name, or the name is too long. */
enum { LOG_OFF = -1, LOG_AS_ALL = -2, LOG_COMPONENTS_MAX = 32, LOG_NAME_MAX = 31 };
bool log_set_component(const char *component, int level);
int log_get_level(void);
/* Returns the level of component i of those that have one of their own, and copies its name to
 * name, which has LOG_NAME_MAX + 1 bytes. LOG_AS_ALL: there are no more. */
int log_get_component(size_t i, char *name);
const char *log_level_name(int level);
/* Every line from now on shows the node's address, which is not copied. */
void log_set_node(const char *node);
enum log_format { LOG_FORMAT_HELENUS, LOG_FORMAT_CASSANDRA };
/* Chooses how lines begin. It is called before there are other threads. */
void log_set_format(enum log_format format);
/* Writes what begins a line in Cassandra's logs, "INFO  [thread] 2026-01-31 14:05:09,120
 * source.java:0 - ", in local time, into out, which has LOG_HEAD_BYTES. Returns its length.
 * Collectors expect a file of Java and a line there. */
enum { LOG_HEAD_BYTES = 160 };
int log_cassandra_head(enum log_level level, int64_t wall_us, const char *source, char *out);
void log_line(enum log_level level, const char *component, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

#define log_error(component, ...) log_line(LOG_LEVEL_ERROR, component, __VA_ARGS__)
#define log_warn(component, ...)  log_line(LOG_LEVEL_WARN, component, __VA_ARGS__)
#define log_info(component, ...)  log_line(LOG_LEVEL_INFO, component, __VA_ARGS__)
#define log_debug(component, ...) log_line(LOG_LEVEL_DEBUG, component, __VA_ARGS__)

#endif
