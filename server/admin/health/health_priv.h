/* What the files with the health checks share. */
#ifndef SERVER_ADMIN_HEALTH_HEALTH_PRIV_H
#define SERVER_ADMIN_HEALTH_HEALTH_PRIV_H

#include "server/admin/health/health.h"

struct judge {
    const struct admin *a;
    const struct snapshot *s;
    json_t *errors, *warnings, *notes;
    enum health *worst; /* of each item, or NULL */
};

static const char *const item_names[HEALTH_ITEMS] = {
#define X(name, summary) #name,
#include "server/admin/health/health.def"
#undef X
};
static const char *const status_names[] = {"ok", "warn", "error"};

/* Adds an item to the answer, and takes over `text`. */
static inline void note(struct judge *j, enum health h, enum health_item item, json_t *text,
                        const char *action)
{
    if (j->worst && j->worst[item] < h)
        j->worst[item] = h;
    json_array_append_new(h == HEALTH_ERROR  ? j->errors
                          : h == HEALTH_WARN ? j->warnings
                                             : j->notes,
                          json_pack("{s:s,s:s,s:o,s:s}", "name", item_names[item], "status",
                                    status_names[h], "text", text ? text : json_string("?"),
                                    "action", action));
}

/* Writes a duration in its largest useful unit, and returns `text`. */
static inline const char *duration(int64_t us, char *text, size_t n)
{
    int64_t s = us / 1000000;
    if (s < 120)
        snprintf(text, n, "%lld s", (long long)s);
    else if (s < 2 * 3600)
        snprintf(text, n, "%lld min", (long long)s / 60);
    else if (s < 2 * 86400)
        snprintf(text, n, "%lld h", (long long)s / 3600);
    else
        snprintf(text, n, "%lld days", (long long)s / 86400);
    return text;
}

/* health_keyspaces.c: checks the replication and the quorums of all keyspaces, and the requests
 * that fail as Unavailable. */
void health_judge_keyspaces(struct judge *j);
/* health_expiry.c: says for what the TTL limits of tables wait. */
void health_judge_ttl_limits(struct judge *j);
/* health_vectors.c: checks the recall and the state of vector indexes. */
void health_judge_vectors(struct judge *j);

#endif
