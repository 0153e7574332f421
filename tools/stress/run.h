/* A whole run: schema, workers, progress lines, the report. */
#ifndef TOOLS_STRESS_RUN_H
#define TOOLS_STRESS_RUN_H

#include "tools/stress/options.h"

#include <stdio.h>

struct report;

/* Does what o says and returns the exit status (see --help). Ends early on SIGINT and SIGTERM. */
int stress_run(const struct stress_options *o);
/* Returns where progress lines and the summary go. */
FILE *stress_text_stream(const struct stress_options *o);
/* Prints the summary, writes the JSON file, and returns the exit status. */
int stress_print_report(const struct report *r);

#endif
