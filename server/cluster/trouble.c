/* See trouble.h. */
#include "server/cluster/trouble.h"

#include <stdarg.h>
#include <stdio.h>

void troubles_add(struct troubles *t, enum trouble which, const char *fmt, ...)
{
    va_list args;
    if (troubles_have(t, which))
        return;
    t->set |= (uint8_t)(1u << which);
    va_start(args, fmt);
    vsnprintf(t->of[which].cause, TROUBLE_CAUSE_MAX, fmt, args);
    va_end(args);
}

const char *trouble_name(enum trouble which)
{
    static const char *const names[TROUBLES_COUNT] = {[TROUBLE_SLOW] = "slow",
                                                      [TROUBLE_STUCK] = "stuck",
                                                      [TROUBLE_OVER] = "overloaded",
                                                      [TROUBLE_FULL] = "full",
                                                      [TROUBLE_CLOCK] = "mistimed"};
    return names[which];
}

void troubles_put(struct buf *out, const struct troubles *t)
{
    for (enum trouble i = 0; i < TROUBLES_COUNT; i++) {
        if (!troubles_have(t, i))
            continue;
        buf_u8(out, (uint8_t)i);
        buf_be64(out, (uint64_t)t->of[i].since_s);
        buf_lstr(out, bytes_str(t->of[i].cause));
    }
}

void troubles_get(struct bytes value, struct troubles *out)
{
    out->set = 0;
    if (value.n == 0)
        return;
    for (struct cur c = cur_of(value); !cur_at_end(&c);) {
        uint8_t which = cur_u8(&c);
        uint64_t since_s = cur_be64(&c);
        struct bytes cause = cur_lstr(&c);
        if (!cur_ok(&c))
            return;
        if (which >= TROUBLES_COUNT)
            continue;
        troubles_add(out, which, "%.*s", BYTES_FMT(cause));
        out->of[which].since_s = since_s > UINT32_MAX ? 0 : (int64_t)since_s;
    }
}
