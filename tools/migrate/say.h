/* Messages for the user. They quote rows, file names and servers' errors, so each is written as one
 * line with its control characters escaped. */
#ifndef TOOLS_MIGRATE_SAY_H
#define TOOLS_MIGRATE_SAY_H

#include <stdarg.h>
#include <stdio.h>

/* Writes a line to standard error. While the workers run, use run_say(). */
void say(const char *format, ...) __attribute__((format(printf, 1, 2)));
void say_to(FILE *f, const char *format, va_list args) __attribute__((format(printf, 2, 0)));

#endif
