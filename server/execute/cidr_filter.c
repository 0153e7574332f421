/* See cidr_filter.h. */
#include "server/execute/cidr_filter.h"

#include "cql/base/utf8.h"

#include <stdlib.h>

enum { LOG_INTERVAL_US = 1000 * 1000 };

static bool is_checked(const struct execute_access *rules, const struct access *a,
                       const struct access_role *role)
{
    return role->cidr_groups_count && rules->cidr_mode != CIDR_ALLOW_ALL &&
           (rules->cidr_checks_superusers || !access_is_superuser(a, role->id));
}

const char *cidr_filter_exemption(const struct execute_access *rules, const struct access *a,
                                  const struct access_role *role)
{
    if (!rules->authenticates)
        return "its clients do not log in";
    if (rules->cidr_mode == CIDR_ALLOW_ALL)
        return "cidr_authorizer is AllowAllCIDRAuthorizer";
    if (!is_checked(rules, a, role))
        return "the role is a superuser, and cidr_checks_for_superusers is false";
    return rules->cidr_mode == CIDR_MONITOR ? "cidr_authorizer_mode is MONITOR" : NULL;
}

bool cidr_filter_is_violated(const struct cidr_check *x)
{
    return is_checked(x->rules, x->access, x->role) &&
           !access_admits(x->access, x->role, x->address);
}

const char *cidr_filter_log_line(const struct cidr_check *x, struct mono_us now,
                                 struct mono_us *next, struct arena *a)
{
    if (now.us < next->us)
        return NULL;
    next->us = now.us + LOG_INTERVAL_US;
    struct buf text = buf_in(a);
    buf_printf(&text, "cidr_authorizer %s role ",
               x->rules->cidr_mode == CIDR_ENFORCE ? "refused" : "(MONITOR) would refuse");
    utf8_put_line(&text, x->role->name);
    buf_put_str(&text, " from ");
    cidr_print_ip(x->address, &text);
    return arena_cstr(a, buf_bytes(&text));
}

/* --- Statistics ------------------------------------------------------------------------------- */

static void count_group(struct cidr_stats *stats, struct bytes name, bool is_rejected)
{
    struct cidr_count *count = map_get(&stats->counts, name);
    if (count == NULL) {
        count = xcalloc(1, sizeof *count);
        memcpy(count->group, name.p, name.n);
        map_put(&stats->counts, bytes_str(count->group), count);
    }
    count->accepted += !is_rejected;
    count->rejected += is_rejected;
}

static void count_login(struct execute_host *h, const struct cidr_check *x, bool is_rejected,
                        int64_t took_us)
{
    const struct cidr *range = access_match_cidr(x->access, x->address);
    if (h->cidr_stats == NULL)
        h->cidr_stats = xcalloc(1, sizeof *h->cidr_stats);
    histogram_record(&h->cidr_stats->latency, took_us, 1);
    if (range == NULL)
        count_group(h->cidr_stats, bytes_str(""), is_rejected);
    for (uint32_t i = 0; i < x->access->cidr_groups_count; i++)
        if (cidr_group_has(&x->access->cidr_groups[i], range))
            count_group(h->cidr_stats, x->access->cidr_groups[i].name, is_rejected);
}

void cidr_filter_prune(struct execute_host *h)
{
    const struct map_slot *slot;
    for (size_t i = 0; h->cidr_stats && (slot = map_next(&h->cidr_stats->counts, &i));)
        if (slot->key.n && !access_cidr_group(h->coord.view->access, slot->key))
            free(map_del(&h->cidr_stats->counts, slot->key));
}

void cidr_filter_free(struct execute_host *h)
{
    if (h->cidr_stats == NULL)
        return;
    const struct map_slot *slot;
    for (size_t i = 0; (slot = map_next(&h->cidr_stats->counts, &i));)
        free(slot->value);
    map_free(&h->cidr_stats->counts);
    free(h->cidr_stats);
}

/* --- Callers ---------------------------------------------------------------------------------- */

static int64_t clock_us(const struct execute_host *h)
{
    return execute_read_clock(h).mono.us;
}

static void log_violation(struct execute_host *h, const struct cidr_check *x)
{
    struct arena a;
    arena_init(&a, 256);
    const char *line = cidr_filter_log_line(x, h->now.mono, &h->say_again, &a);
    if (line && h->say)
        h->say(h, bytes_str(line));
    arena_free(&a);
}

bool cidr_filter_admits(struct caller *c, const struct access_role *role, bool is_login)
{
    struct execute_host *h = c->host;
    if (!is_checked(h->access, h->coord.view->access, role))
        return true;
    int64_t started_us = clock_us(h);
    struct cidr_check x = {h->access, h->coord.view->access, role, cidr_of_text(c->address)};
    bool is_violated = cidr_filter_is_violated(&x);
    if (is_login)
        count_login(h, &x, is_violated, clock_us(h) - started_us);
    if (is_violated)
        log_violation(h, &x);
    return !is_violated || h->access->cidr_mode != CIDR_ENFORCE;
}
