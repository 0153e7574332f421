/* See event.h. */
#include "server/message/event.h"

#include <stdarg.h>
#include <stdio.h>

void send_event(struct message_queue *out, uint16_t from, enum event_kind kind,
                enum event_level level, const char *fmt, ...)
{
    struct message_event *m = xmalloc(sizeof *m);
    va_list args;
    *m = (struct message_event){.head = {.from = from, .to = ENDPOINT_CONTROL, .verb = VERB_EVENT},
                                .kind = kind,
                                .level = level};
    va_start(args, fmt);
    vsnprintf(m->text, sizeof m->text, fmt, args);
    va_end(args);
    message_push(out, &m->head);
}
