/* The statements of the profile `deletions`, and the model that checks their results. */
#include "tests/sim/deletions_priv.h"

#include <stdarg.h>
#include <stdio.h>

enum { TRIES_MAX = 30 };
/* Expiry is in whole seconds of a coordinator's clock. */
#define EXPIRY_SLACK_US (3 * SECOND_US)

void hunt_fail(struct hunt *h, const char *format, ...)
{
    char text[SIM_TEXT_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    sim_fail(h->sim, "%s and %s: %s", deletion_source_name(h->pair.source),
             deletion_cause_name(h->pair.cause), text);
}

static uint64_t insist(struct hunt *h, uint16_t level, const char *text)
{
    uint64_t rows;
    h->statement_began_us = sim_true_wall_us(h->sim);
    for (int i = 0; !operator_execute(hunt_draw_node(h, ALL_NODES), level, text, &rows); i++) {
        if (i == TRIES_MAX)
            hunt_fail(h, "%s keeps failing at %s", text, consistency_name(level));
        operator_wait(h->sim, SECOND_US);
    }
    return rows;
}

void hunt_change_schema(struct hunt *h, const char *format, ...)
{
    char text[SIM_TEXT_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    insist(h, CL_ONE, text);
    operator_await_agreement(h->sim);
}

/* --- Writes ----------------------------------------------------------------------------------- */

uint32_t rows_add(struct hunt *h, uint32_t partition)
{
    ensure(h->rows_count < ROWS_MAX);
    struct hunted_row *row = &h->rows[h->rows_count];
    row->partition = partition;
    snprintf(row->value, sizeof row->value, "<row %u>", h->rows_count);
    return h->rows_count++;
}

static uint64_t rows_of(const struct hunt *h, uint32_t partition)
{
    uint64_t rows = 0;
    for (uint32_t i = 0; i < h->rows_count; i++)
        rows |= h->rows[i].partition == partition ? ROW(i) : 0;
    return rows;
}

static uint64_t say_insert(const struct hunt *h, struct sim_op *op, uint32_t row, const char *end)
{
    sim_op_say(op, "INSERT INTO ks.t (p, c, v) VALUES (%u, %u, '%s')%s",
               h->first_key + h->rows[row].partition, row, h->rows[row].value, end);
    return ROW(row);
}

/* Returns the rows that the statement writes. The condition of an LWT always holds. */
static uint64_t say_write(struct hunt *h, struct sim_op *op, const struct row_write *w)
{
    uint32_t partition = h->rows[w->row].partition;
    char using[32] = "";
    if (w->ttl_s)
        snprintf(using, sizeof using, " USING TTL %lld", w->ttl_s == NO_TTL ? 0LL : w->ttl_s);
    if (w->form == FORM_PLAIN)
        return say_insert(h, op, w->row, using);
    sim_op_say(op, "BEGIN %s ", w->form == FORM_TRANSACTION ? "TRANSACTION" : "BATCH");
    uint64_t rows = say_insert(h, op, w->row, w->form == FORM_LWT ? " IF NOT EXISTS; " : "; ");
    rows |= say_insert(h, op, rows_add(h, partition), "; ");
    if (w->form != FORM_LWT)
        rows |= say_insert(h, op, rows_add(h, partition == 1 ? 2 : 1), "; ");
    sim_op_say(op, "%s", w->form == FORM_TRANSACTION ? "COMMIT TRANSACTION" : "APPLY BATCH");
    return rows;
}

/* A shard makes offers only if it knows the clocks of the deputies, which time skips outdate. An
 * update whose condition fails has it ask for them. */
static void learn_clocks(struct hunt *h, const struct row_write *w)
{
    char text[96];
    snprintf(text, sizeof text, "UPDATE ks.t SET v = '' WHERE p = %u AND c = %u IF v = ''",
             h->first_key + h->rows[w->row].partition, w->row);
    operator_execute(w->coordinator, CL_ONE, text, NULL);
    operator_wait(h->sim, SECOND_US / 10);
}

void rows_write(struct hunt *h, struct row_write w)
{
    struct sim_op op = {0};
    uint64_t rows = say_write(h, &op, &w);
    bool is_paxos = w.form == FORM_LWT || w.form == FORM_TRANSACTION;
    int64_t ttl_s = w.ttl_s ? w.ttl_s : h->first_grace.default_ttl_s;
    for (uint32_t i = 0; i < h->rows_count && ttl_s > 0; i++)
        if (rows & ~h->sets.written & ROW(i))
            h->sets.expires_us[i] = sim_true_wall_us(h->sim) + ttl_s * SECOND_US - EXPIRY_SLACK_US;
    h->sets.written |= rows;
    h->rows[w.row].group = is_paxos ? rows : 0;
    w.coordinator = w.coordinator ? w.coordinator : hunt_draw_node(h, ALL_NODES);
    if (is_paxos && h->sim->options.dcs_count > 1)
        learn_clocks(h, &w);
    if (w.loss.nodes) {
        sim_trace(h->sim, "messages for row %u to nodes %#x are lost%s", w.row, w.loss.nodes,
                  w.loss.start == LOSS_FROM_ACCEPT   ? ", from ACCEPT on"
                  : w.loss.start == LOSS_FROM_COMMIT ? ", from COMMIT on"
                                                     : "");
        w.loss.marker = bytes_str(h->rows[w.row].value);
        lost_messages_begin(w.loss);
        h->has_single_copies |= is_paxos;
    }
    if (operator_execute(w.coordinator, w.level, op.text, NULL))
        h->sets.present |= rows;
    /* The remaining messages arrive, and all clocks pass the timestamp. */
    operator_wait(h->sim, SECOND_US / 5 + 2 * h->sim->options.skew_us_max);
}

/* Runs a statement that hides these rows of the partition, on all replicas that are up. */
static void hide(struct hunt *h, uint32_t partition, uint64_t rows, const char *text)
{
    bool is_missed = (hunt_replicas(h, partition) & hunt_nodes_down(h)) != 0;
    insist(h, is_missed ? CL_QUORUM : CL_ALL, text);
    h->missed_deletions |= is_missed ? rows & ~h->sets.deleted : 0;
    h->sets.deleted |= rows;
    if (grace_follows_clock(h->grace))
        h->sets.may_return |= h->missed_deletions;
    operator_wait(h->sim, 1000 + 2 * h->sim->options.skew_us_max);
}

void rows_overwrite(struct hunt *h, uint32_t row, int64_t ttl_s)
{
    uint32_t partition = h->rows[row].partition;
    struct sim_op op = {0};
    sim_op_say(&op, "INSERT INTO ks.t (p, c, v) VALUES (%u, %u, '" OVERWRITTEN "') USING TTL %lld",
               h->first_key + partition, row, (long long)ttl_s);
    h->sets.written |= ROW(row);
    h->overwritten |= ROW(row);
    hide(h, partition, ROW(row), op.text);
    h->sets.overwritten_until_us[row] =
        sim_true_wall_us(h->sim) + ttl_s * SECOND_US + EXPIRY_SLACK_US;
}

void rows_delete(struct hunt *h, uint32_t row)
{
    uint32_t partition = h->rows[row].partition;
    uint64_t rows = ROW(row);
    struct sim_op op = {0};
    sim_op_say(&op, "DELETE FROM ks.t WHERE p = %u", h->first_key + partition);
    if (hunt_chance(h, 60))
        sim_op_say(&op, " AND c = %u", row);
    else if (hunt_chance(h, 50))
        sim_op_say(&op, " AND c >= %u AND c < %u", row, row + 1);
    else
        rows = rows_of(h, partition) & h->sets.written;
    hide(h, partition, rows, op.text);
}

/* --- Reads ------------------------------------------------------------------------------------ */

static void expect_none(struct hunt *h, uint64_t rows, const char *text, const char *problem)
{
    if (rows)
        hunt_fail(h, "row %d %s: %s", __builtin_ctzll(rows), problem, text);
}

static uint64_t rows_maybe_expired(const struct hunt *h, const struct row_sets *sets)
{
    uint64_t rows = 0;
    for (uint32_t i = 0; i < h->rows_count; i++)
        if (sets->expires_us[i] && sets->expires_us[i] <= sim_true_wall_us(h->sim))
            rows |= ROW(i);
    return rows;
}

/* `complete` has the rows that the read must return if they exist. */
static void check(struct hunt *h, const struct row_sets *sets, const char *text, uint64_t found,
                  uint64_t complete)
{
    uint64_t hidden = sets->deleted & ~sets->may_return;
    for (uint32_t i = 0; i < h->rows_count; i++)
        if (h->statement_began_us < sets->overwritten_until_us[i])
            hidden &= ~ROW(i);
    complete &= ~rows_maybe_expired(h, sets);
    expect_none(h, found & ~sets->written, text, "is read before it was written");
    expect_none(h, found & hidden, text, "was deleted, and is back");
    expect_none(h, ~found & complete & sets->present & ~sets->deleted, text,
                "was never deleted, and is lost");
    h->sim->counts.reads_checked++;
    h->sim->counts.rows_checked += (uint64_t)__builtin_popcountll(found);
}

static void say_read(const struct hunt *h, struct sim_op *op, uint32_t partition)
{
    sim_op_say(op, "SELECT c FROM ks.t WHERE p = %u", h->first_key + partition);
}

void rows_read(struct hunt *h, uint32_t partition, uint16_t level)
{
    struct sim_op op = {0};
    uint64_t found;
    say_read(h, &op, partition);
    h->statement_began_us = sim_true_wall_us(h->sim);
    if (!operator_execute(hunt_draw_node(h, ALL_NODES), level, op.text, &found))
        return;
    check(h, &h->sets, op.text, found, rows_of(h, partition));
    h->sets.present |= level == CL_ALL ? found & ~h->overwritten : 0;
}

uint64_t rows_check_table(struct hunt *h, const char *table, const struct row_sets *sets)
{
    struct sim_op op = {0};
    sim_op_say(&op, "SELECT c FROM %s", table);
    uint64_t found = insist(h, CL_ALL, op.text);
    check(h, sets, op.text, found, UINT64_MAX);
    return found;
}

static void check_atomic(struct hunt *h, uint64_t group, uint64_t found)
{
    if (group & (found | h->sets.present))
        expect_none(h, group & ~h->sets.deleted & ~rows_maybe_expired(h, &h->sets) & ~found,
                    "another row of its transaction was written", "is missing");
}

void rows_verify(struct hunt *h)
{
    for (uint32_t i = 0; h->has_paxos && i < PARTITIONS; i++) {
        struct sim_op op = {0};
        say_read(h, &op, i);
        check(h, &h->sets, op.text, insist(h, CL_SERIAL, op.text), rows_of(h, i));
    }
    uint64_t found = rows_check_table(h, "ks.t", &h->sets);
    for (uint32_t i = 0; i < h->rows_count; i++)
        check_atomic(h, h->rows[i].group, found & ~h->overwritten);
}
