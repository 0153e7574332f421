/* See claims.h. Reports are JSON that the server prints in one way, so that a search will do. */
#include "tests/sim/claims.h"

#include "cql/types/calendar.h"

#include <stdio.h>
#include <stdlib.h>

static const char *behind(const char *text, const char *name)
{
    const char *at = strstr(text, name);
    return at ? at + strlen(name) : NULL;
}

/* The nodes of a list of objects, whose last byte of an address says which they are. With `gave`
 * only those whose answer was that. */
static uint32_t nodes_of(struct sim *s, const char *text, const char *name, const char *gave)
{
    const char *at = behind(text, name), *end = at ? strchr(at, ']') : NULL;
    uint32_t set = 0;
    while (at && (at = behind(at, "{\"node\": \"")) && at < end) {
        const char *quote = strchr(at, '"'), *dot = quote;
        while (*dot != '.' && dot > at)
            dot--;
        uint32_t bit = 1u << (strtoul(dot + 1, NULL, 10) - 1);
        if (gave && strncmp(quote, gave, strlen(gave)) != 0)
            continue;
        if (set & bit)
            sim_fail(s, "a report names a node twice: %s", text);
        set |= bit;
    }
    return set;
}

/* "2023-11-14 22:13:20.000Z", to virtual time. */
static int64_t time_of(const struct sim *s, const char *text)
{
    int64_t ms, base_us = sim_true_wall_us(s) - s->now_us;
    ensure(timestamp_parse(bytes_of(text, strcspn(text, "\"")), NULL, &ms));
    return ms * 1000 - base_us - 2 * s->options.skew_us_max - 1000000;
}

bool claims_read(struct sim *s, const struct sim_answer *a, struct claims *out)
{
    char text[4096];
    struct bytes report = response_payload(a->response, "report");
    *out = (struct claims){.contains = -1, .levelled_us = INT64_MIN};
    if (report.p == NULL || report.n >= sizeof text)
        return false;
    memcpy(text, report.p, report.n);
    text[report.n] = 0;
    const char *level = behind(text, "\"contains\": \""), *to = behind(text, "\"levelled_to\": \"");
    enum consistency cl;
    out->is_strict = strstr(text, "\"rule\": \"strict\"") != NULL;
    if (level && consistency_parse(bytes_of(level, strcspn(level, "\"")), &cl))
        out->contains = cl;
    if (to)
        out->levelled_us = time_of(s, to);
    out->acked = nodes_of(s, text, "\"answers\": [", "\", \"gave\": \"ack\"");
    out->stand_ins = nodes_of(s, text, "\"stand_ins\": [", NULL);
    if (out->acked & out->stand_ins)
        sim_fail(s, "a replica stands in for another one: %s", text);
    return true;
}

bool claims_hold(const struct sim *s, const struct claims *c, const struct sim_op *op,
                 int64_t end_us, uint16_t level, uint32_t node)
{
    if (end_us > op->start_us || level == CL_ANY)
        return false;
    if (end_us < c->levelled_us || c->contains == CL_ONE)
        return true;
    bool is_near = s->options.node_dc[node] == s->options.node_dc[op->node];
    return c->contains >= 0 &&
           (level == CL_ALL || (level == c->contains && (level != CL_LOCAL_QUORUM || is_near)));
}
