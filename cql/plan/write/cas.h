/* Executes statements that need Paxos rounds, such as a lightweight transaction (LWT): an INSERT,
 * UPDATE, DELETE or BATCH with IF. It says what must be read, evaluates the conditions on the
 * result, and returns the mutation, or the rows that made the conditions fail. This header suffices
 * for one partition; transaction.h has the rest. The code is pure: the caller must ensure that no
 * other write comes between its read and its write. */
#ifndef CQL_PLAN_WRITE_CAS_H
#define CQL_PLAN_WRITE_CAS_H

#include "cql/plan/write/modify.h"

struct cas_run;

/* True if any of the parts needs rounds: then all of them are one cas_run. */
static inline bool cas_is_wanted(const struct modify_part *parts, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (parts[i].statement->needs_rounds)
            return true;
    return false;
}

/* Begins an execution: evaluates keys, and the values of conditions. env is copied; its arena and
 * what it points to, and the statements, must outlive the run. calls: empty, or another node's
 * record of calls (round_calls.h). Returns ERR_INVALID with Cassandra's texts. */
err_t cas_begin(const struct modify_part *parts, size_t count, enum modify_batch batch,
                const struct exec_env *env, struct bytes calls, struct cas_run **run) MUST_USE;

/* Returns the table of its first partition. */
const struct table *cas_table(const struct cas_run *r);

/* Returns what to read: the rows that the statements name and the static row, with tombstones. */
const struct read_command *cas_command(const struct cas_run *r);
/* Returns the cells of those rows that it needs, for read_command.shares_pick; NULL for all. */
const struct row_pick *cas_pick(const struct cas_run *r);
/* Returns the read of the partition's first rows, live ones only, which an answer may show; see
 * cas_verdict. */
const struct read_command *cas_first_command(const struct cas_run *r);

/* Where and when it is judged. What is made lives in the arena. */
struct cas_moment {
    struct now now;
    struct prng *random;
    struct timeuuid_gen *timeuuid;
    const struct change_logs *logs;
    struct arena *arena;
    /* The second by which it is judged what has expired, and from which TTLs count, unless the
     * client has given one. 0: that in which the request came. */
    int64_t time_s;
    /* The rows are whole; one replica's answer with a pick that includes cas_pick(); or such
     * answers that differ, merged or with other writes added. */
    enum { CAS_ROWS_WHOLE, CAS_ROWS_PICKED, CAS_ROWS_MERGED } rows;
    /* What is written gets this timestamp or a later one, as readers of a stream may have passed
     * the earlier ones. 0: any. */
    int64_t earliest_us;
};

struct cas_verdict {
    bool applied;
    /* Picked rows were not enough. The verdict is void, and whole rows must be judged. */
    bool wants_whole;
    /* Not applied, and the answer is to show the partition's first row: give what
     * cas_first_command() reads to cas_show_first(). */
    bool wants_first;
    /* Applied, by cas_judge(): what to write; its bytes are empty when that is nothing. */
    struct built_mutation mutation;
    /* Applied: those of its mutations to which rows of logs are attached. */
    struct built_mutation *logged;
    uint32_t logged_count;
    /* The answer. Only that of an IF has columns of its own, `[applied]` first; other rows have
     * those of their statement. Rows are as the protocol has them. */
    struct column_spec *columns;
    uint16_t columns_count;
    struct buf rows;
    uint32_t rows_count;
    struct buf warnings; /* for its client: value_put() each */
};

/* Judges the whole answer to cas_command(), which may have other rows of the partition besides. It
 * may be asked again, with another answer. Returns
 * ERR_CORRUPT if that is malformed, and what evaluating the statements does. */
err_t cas_judge(struct cas_run *r, const struct cas_moment *m, struct bytes rows,
                struct cas_verdict *out) MUST_USE;
/* Takes a chunk of the partition's first rows. *found: it has the one to be shown. */
err_t cas_show_first(struct cas_run *r, const struct cas_moment *m, struct bytes rows,
                     struct cas_verdict *v, bool *found) MUST_USE;

#endif
