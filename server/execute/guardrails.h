/* Guardrails: what nobody may do but superusers, whatever he was granted. Cassandra's options and
 * texts (guardrails.def); they hold on open nodes, too. A caller asks for each statement once
 * (authorize.c), and for what depends on values at each execution (checks.h): only where something
 * is set. */
#ifndef SERVER_EXECUTE_GUARDRAILS_H
#define SERVER_EXECUTE_GUARDRAILS_H

#include "cql/base/bytes.h"
#include "cql/base/err.h"
#include "cql/base/time.h"

enum guardrail_flag {
#define FLAG(name, ...) GUARD_##name,
#include "server/execute/guardrails.def"
    GUARD_FLAGS
};
enum guardrail_bound {
#define MOST(name, ...)  GUARD_##name,
#define LEAST(name, ...) GUARD_##name,
#include "server/execute/guardrails.def"
    GUARD_BOUNDS
};
enum guardrail_values {
#define VALUES(name, ...) GUARD_##name,
#include "server/execute/guardrails.def"
    GUARD_VALUES
};

struct guardrails {
    bool refused[GUARD_FLAGS];
    /* zero_ttl_on_twcs_warned, where it is asked for. */
    bool warns_of_zero_ttl;
    /* use_statements_enabled and drop_compact_storage_enabled are said to be false. */
    bool refuses_use, refuses_drop_compact;
    /* What lies beyond is warned of, or refused; -1: never. Times are microseconds from now. */
    struct guardrail_thresholds {
        int64_t warn, fail;
    } bounds[GUARD_BOUNDS];
    /* As written, by name. Ignored are table properties only. */
    struct guardrail_lists {
        struct guardrail_list {
            struct bytes *items;
            size_t count;
        } warned, disallowed, ignored;
    } values[GUARD_VALUES];
    /* Bytes of a page of rows, for all clients, with read_thresholds_enabled; 0: never. */
    int64_t rows_warn, rows_fail;
    /* These follow from the others. Something is set for which each statement is looked at; the
     * terms of indexes and full disks are not, as few writes have to do with them. */
    bool any;
    /* A bound of the values or collections that a write holds is set. */
    bool looks_into_writes;
    /* What counts as all of the disk (data_disk_usage_max_disk_size); 0: what there is. */
    int64_t disk_bytes_max;
};

struct request;
struct statement;
/* Returns ERR_INVALID if r's client, who is no superuser, may not have s executed. keyspace is for
 * names without one. */
err_t guardrails_check(struct request *r, const struct statement *s,
                       struct bytes keyspace) MUST_USE;
/* Returns text, a CREATE or ALTER of a table or view, without the properties that are ignored. */
struct bytes guardrails_rewrite(struct request *r, struct bytes text);

/* What fills the blanks of a guardrail's text. */
struct guardrail_blanks {
    struct bytes what;
    int64_t value, threshold;
    bool warns;
    bool is_masked; /* the value is not shown */
};
/* Returns the warning, or the error, about a value beyond a bound. */
struct bytes guardrails_text(enum guardrail_bound bound, const struct guardrail_blanks *b,
                             struct arena *a);
/* Returns what is to be said of a value beyond a bound; null: it is within. *fails is true where it
 * is beyond the failure threshold. */
struct bytes guardrails_excess(const struct guardrails *g, enum guardrail_bound bound,
                               struct bytes what, int64_t value, struct wall_us now,
                               struct arena *a, bool *fails);
/* Returns the unit of a bound's thresholds, "B" or "us"; NULL: they are plain numbers. */
const char *guardrails_unit(enum guardrail_bound bound);
/* Returns a copy whose texts are in a; of NULL: guardrails that let everything through. */
struct guardrails *guardrails_copy(const struct guardrails *g, struct arena *a);
/* Changes one by the name and the arguments of `nodetool setguardrailsconfig`. Texts are in a. What
 * is wrong is told in nodetool's words, as ERR_CONFIG. */
err_t guardrails_set(struct guardrails *g, struct bytes name, const struct bytes *given,
                     size_t count, struct arena *a, struct fail *fail) MUST_USE;
/* Sets what follows from the others. */
void guardrails_settle(struct guardrails *g);

/* For the files of guardrails and checks. */
/* True if guardrails hold for r's client. */
bool guardrails_hold(const struct request *r);
err_t guardrails_flag(struct request *r, enum guardrail_flag flag, struct bytes what) MUST_USE;
err_t guardrails_bound(struct request *r, enum guardrail_bound bound, struct bytes what,
                       int64_t value) MUST_USE;
/* names: of the values given, in their order. */
err_t guardrails_values(struct request *r, enum guardrail_values kind, const struct bytes *names,
                        size_t count) MUST_USE;

#endif
