/* The cidr_authorizer, which checks the addresses of clients whose roles have ACCESS FROM CIDRS. A
 * connection is checked at its login and whenever the roles change, so requests cost nothing. */
#ifndef SERVER_EXECUTE_CIDR_FILTER_H
#define SERVER_EXECUTE_CIDR_FILTER_H

#include "server/execute/caller.h"

struct cidr_count {
    uint64_t accepted, rejected;
    char group[CIDR_GROUP_NAME_BYTES_MAX + 1]; /* empty for addresses that are in no group */
};

/* The logins that a shard has checked. */
struct cidr_stats {
    struct map counts; /* name of a group → struct cidr_count */
    struct histogram latency;
};

/* Returns NULL if the node enforces the role's restriction, and otherwise the reason. */
const char *cidr_filter_exemption(const struct execute_access *rules, const struct access *a,
                                  const struct access_role *role);

struct cidr_check {
    const struct execute_access *rules;
    const struct access *access;
    const struct access_role *role;
    struct cidr address;
};
/* True if the node checks the role, and the address is outside its groups. The client is to be
 * refused only in ENFORCE mode. */
bool cidr_filter_is_violated(const struct cidr_check *x);
/* Returns the log line for a violation, in a. It returns NULL before *next, which it moves on, so
 * that there is at most one line per second. */
const char *cidr_filter_log_line(const struct cidr_check *x, struct mono_us now,
                                 struct mono_us *next, struct arena *a);

/* True if the caller may use the role. Violations are logged, and logins are counted. */
bool cidr_filter_admits(struct caller *c, const struct access_role *role, bool is_login);
/* Forgets the counts of groups that have been dropped. */
void cidr_filter_prune(struct execute_host *h);
void cidr_filter_free(struct execute_host *h);

#endif
