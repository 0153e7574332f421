/* See job_threads.h. */
#include "server/message/job_threads.h"

#include <stdio.h>

static const char *numbered(const char *name, uint32_t index, char text[THREAD_NAME_BYTES])
{
    if (index == 0)
        snprintf(text, THREAD_NAME_BYTES, "%s", name);
    else
        snprintf(text, THREAD_NAME_BYTES, "%s%hu", name, (uint16_t)(index + 1));
    return text;
}

const char *job_thread_name(struct job_threads t, uint32_t index, char text[THREAD_NAME_BYTES])
{
    if (index < t.flush)
        return numbered("jobs", index, text);
    if (index - t.flush < t.merge)
        return numbered("merges", index - t.flush, text);
    return numbered("logsync", 0, text);
}
