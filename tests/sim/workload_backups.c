/* An operator backs up the cluster, and restores one table of each backup under a new name, while
 * rows are added to it and deleted. Commands are interrupted, nodes die, and pieces are damaged
 * between backups. In the end each restored table must be what a scan at the time of its backup
 * could have returned. Once all is well, a backup and its restore must succeed.
 *
 * In some runs the backup is continuous, and the table is restored to a point in time, or to the
 * latest moment. It must then be what a scan within the clocks' skew of that time could have
 * returned. */
#include "cql/types/calendar.h"
#include "server/backup/commands/backup_io.h"
#include "server/backup/files/backups.h"
#include "tests/sim/saved_rows.h"
#include "tests/sim/tables.h"

#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { BACKUPS_MAX = 4, FAILURES_WHEN_WELL_MAX = 12, KEEP_S = 40 };
enum { MODEL = MODEL_BACKUPS };
enum { READ = SAVED_KINDS };
enum stage { TO_BACK_UP, TO_RESUME, TO_RESTORE };

struct backup {
    int64_t start_us, end_us;
    uint32_t tag;
    int64_t at_ms;   /* 0: it is not restored to a time */
    bool is_latest;  /* the restore chooses the time */
    bool is_partial; /* no promise covers all acknowledged writes */
};
struct model {
    struct saved_rows rows;
    struct backup backups[BACKUPS_MAX];
    uint32_t count; /* of those that are restored; the next one is under way */
    uint32_t tags, failures_when_well, restores_when_well;
    enum stage stage;
    bool is_operating, has_finished, is_continuous;
    struct sim_command command;
    uint32_t last_node;
    uint64_t commands;
};

static struct model *model(struct sim *s)
{
    return s->models[MODEL];
}

static void begin(struct sim *s)
{
    struct model *m = model(s);
    saved_rows_init(&m->rows, "saved");
    mix_set odd_times = MIX(ABSENCES) | MIX(WRONG_CLOCK) | MIX(CLOCK_LEAPS) | MIX(AGES);
    m->is_continuous = !(s->options.mix & odd_times) && sim_chance(&s->work, 50);
}

static bool setup(struct sim *s, uint32_t i, char *text, size_t text_bytes)
{
    return saved_rows_setup(s, &model(s)->rows, i, text, text_bytes);
}

static const struct sim_table_kind tables[] = {
    {.name = "saved",
     .columns = "k int, c int, v int",
     .key = "k, c",
     .value = "v",
     .may = MIX(TRANSACTIONAL) | TABLE_COMPRESSIONS | MIX(INDEXED) | MIX(VIEWED)},
    {0},
};

/* --- The operator ----------------------------------------------------------------------------- */

static sim_action operate;

/* A backup must find a missing piece by itself, but a damaged one only after a verification. */
static void note_damage(void)
{
    struct backup_io io = {
        .place.location = SIM_BACKUPS, .task = IO_NOTE_DAMAGE, .is_damaged = true};
    backup_io_reset(&io);
    backups_work(&io);
    ensure(io.err == OK);
    backup_io_free(&io);
}

static void damage_pieces(struct sim *s)
{
    glob_t found;
    bool truncates = sim_chance(&s->work, 50);
    if (truncates)
        note_damage();
    bool has_any = glob(SIM_BACKUPS "/pieces/*/*", 0, NULL, &found) == 0;
    for (size_t i = 0; has_any && i < found.gl_pathc; i++)
        if (sim_chance(&s->work, truncates ? 50 : 10))
            ensure((truncates ? truncate(found.gl_pathv[i], 3) : unlink(found.gl_pathv[i])) == 0);
    globfree(&found);
}

static void set_time(struct sim *s, struct backup *b, int64_t ms)
{
    int64_t margin_us = 2 * s->options.skew_us_max + 2000,
            then_us = s->now_us - sim_true_wall_us(s) + ms * 1000;
    b->at_ms = ms;
    b->start_us = then_us - margin_us;
    b->end_us = then_us + margin_us;
}

/* The latest moment is no older than the base that the operator has just taken. If the archive
 * does not reach beyond a base, that is restored alone. */
static void take_latest(struct sim *s, struct backup *b, const char *text)
{
    json_t *answer = json_loads(text, 0, NULL);
    int64_t at_ms = number_at(answer, "at_ms"), base_began_us = b->start_us;
    set_time(s, b, at_ms ? at_ms : number_at(answer, "created_ms"));
    json_decref(answer);
    if (b->end_us < base_began_us)
        sim_fail(s, "the latest moment is older than a complete base: %s", text);
    if (at_ms)
        coverage_reach(SITUATION_LATEST_RESTORED);
    else
        b->end_us = s->now_us;
}

static void take_success(struct sim *s, const char *answer)
{
    struct model *m = model(s);
    struct backup *b = &m->backups[m->count];
    if (m->stage == TO_RESTORE) {
        if (!strstr(answer, "\"skipped\":0,"))
            coverage_reach(SITUATION_RESTORE_RESUMED);
        if (b->is_latest)
            take_latest(s, b, answer);
        m->stage = TO_BACK_UP;
        /* The clients have stopped by then, so the second backup reuses the first one's pieces. */
        m->restores_when_well += s->phase != SIM_RUN;
        m->has_finished = ++m->count == BACKUPS_MAX || m->restores_when_well == 2;
        /* An archive is sure to have only the writes that a majority has. */
        b->is_partial =
            b->at_ms && (strstr(answer, "may be missing") ||
                         (s->options.write_level != CL_QUORUM && s->options.write_level != CL_ALL));
        if (!m->is_continuous)
            damage_pieces(s);
        return;
    }
    if (!strstr(answer, "\"nodes\":0") && !strstr(answer, "\"nodes\":1"))
        coverage_reach(SITUATION_BACKUP_SHARED);
    if (m->stage == TO_RESUME)
        coverage_reach(SITUATION_BACKUP_RESUMED);
    b->end_us = s->now_us;
    b->is_latest = m->is_continuous && b->tag % 2 == 0 && strstr(answer, "\"shortfalls\":0");
    m->stage = TO_RESTORE;
}

static void command_done(struct sim_command *c, uint32_t status, const char *answer)
{
    struct sim *s = c->node->sim;
    struct model *m = model(s);
    sim_trace(s, "operator: %u %s", status, answer);
    if (s->phase == SIM_END)
        return;
    bool is_old = m->is_continuous && m->stage == TO_RESTORE &&
                  s->now_us - m->backups[m->count].end_us > (KEEP_S - 10) * 1000000;
    if (status != 200 && !is_old && (strstr(answer, "is damaged") || strstr(answer, "missing")))
        sim_fail(s, "a backup lacks a file, or has a bad one: %s", answer);
    if (status == 200)
        take_success(s, answer);
    else if (s->phase != SIM_RUN && s->now_us > s->healed_us + SIM_CALM_US && !sim_is_changing(s) &&
             sim_cluster_is_whole(s) && ++m->failures_when_well > FAILURES_WHEN_WELL_MAX)
        sim_fail(s, "backup commands keep failing though all nodes are well: %s", answer);
    else if (m->is_continuous) /* after a gap, or a restore that another node has begun */
        m->stage = status / 100 == 4 ? TO_BACK_UP : m->stage;
    else if (m->stage != TO_RESTORE)
        m->stage = m->stage == TO_RESUME && status / 100 == 4 ? TO_BACK_UP : TO_RESUME;
    int64_t pause_us = sim_between(&s->work, 1000, 2000000);
    if (m->is_continuous && m->stage == TO_RESTORE)
        pause_us = 2 * pause_us + BASE_MARGIN_MS * 1000 + s->options.skew_us_max +
                   (m->backups[m->count].is_latest ? SETTLE_MS * 1000 : 0);
    sim_in(s, pause_us, operate, NULL, 0);
}

static void interrupt(struct sim *s, void *ctx, uint64_t command)
{
    struct model *m = model(s);
    (void)ctx;
    if (m->command.request && m->commands == command && s->phase == SIM_RUN)
        sim_admin_interrupt(&m->command);
}

/* A failed command is mostly repeated on its node, which knows how far a restore has come. */
static struct sim_node *choose_node(struct sim *s)
{
    struct model *m = model(s);
    if (m->stage == TO_BACK_UP || sim_chance(&s->work, 25))
        m->last_node = (uint32_t)prng_below(&s->work, s->options.nodes_count);
    return sim_admin_takes_commands(&s->nodes[m->last_node]) ? &s->nodes[m->last_node] : NULL;
}

/* A restore writes at ALL, so that any later read sees its rows. */
static json_t *arguments(struct sim *s)
{
    struct model *m = model(s);
    struct backup *b = &m->backups[m->count];
    const char *level =
        consistency_name(s->options.clients_in_one_dc ? CL_ALL : s->options.read_level);
    if (m->stage == TO_BACK_UP)
        *b = (struct backup){.start_us = s->now_us, .tag = ++m->tags};
    if (m->stage == TO_BACK_UP && m->is_continuous)
        return json_pack("{s:b,s:o,s:s,s:s}", "continuous", true, "keep",
                         json_sprintf("%ds", KEEP_S), "base_interval", "15s", "consistency", level);
    json_t *args = m->stage == TO_BACK_UP
                       ? json_pack("{s:[s],s:s}", "keyspaces", "ks", "consistency", level)
                   : m->stage == TO_RESUME
                       ? json_pack("{s:b}", "resume", true)
                       : json_pack("{s:[s],s:o,s:s}", "keyspaces", "ks.saved", "into",
                                   json_sprintf("ks.restored%u", b->tag), "consistency", "ALL");
    /* Another node may have begun the restore longer ago than a short grace period. */
    if (m->stage == TO_RESTORE)
        json_object_set_new(args, "allow_reappearing_rows", json_true());
    if (b->is_latest) {
        json_object_set_new(args, "time", json_string("latest"));
        return args;
    }
    if (m->is_continuous && b->at_ms == 0)
        set_time(s, b, sim_true_wall_us(s) / 1000);
    struct buf time = {0};
    timestamp_print(b->at_ms, &time);
    json_object_set_new(args, m->is_continuous ? "time" : "tag",
                        m->is_continuous ? json_stringn((const char *)time.p, time.n)
                                         : json_sprintf("b%u", b->tag));
    buf_free(&time);
    return args;
}

static void operate(struct sim *s, void *ctx, uint64_t n)
{
    struct model *m = model(s);
    (void)ctx;
    (void)n;
    if (m->has_finished)
        return;
    struct sim_node *node = choose_node(s);
    if (node == NULL) {
        sim_in(s, 500000, operate, NULL, 0);
        return;
    }
    json_t *args = arguments(s);
    char text[256] = "";
    json_dumpb(args, text, sizeof text - 1, 0);
    sim_trace(s, "operator: node %u: %s", node->index, text);
    json_object_set_new(args, "directory", json_string(SIM_BACKUPS));
    m->commands++;
    if (m->stage != TO_RESTORE && sim_chance(&s->work, 25))
        sim_in(s, sim_between(&s->work, 1000, 3000000), interrupt, NULL, m->commands);
    m->command = (struct sim_command){.node = node,
                                      .name = m->stage == TO_RESTORE ? "restorebackup" : "backup",
                                      .done = command_done};
    sim_admin_post(&m->command, args);
}

bool sim_backups_are_busy(struct sim *s)
{
    return model(s) && model(s)->is_operating && !model(s)->has_finished;
}

/* --- Clients ---------------------------------------------------------------------------------- */

static bool next(struct sim *s, struct sim_op *op)
{
    struct model *m = model(s);
    if (!m->is_operating)
        sim_in(s, sim_between(&s->work, 0, 3000000), operate, NULL, 0);
    m->is_operating = true;
    return saved_rows_next(s, &m->rows, op);
}

static bool verify(struct sim *s, uint32_t i, struct sim_op *op)
{
    struct model *m = model(s);
    uint32_t steps = 1 + saved_rows_searches(s), step = i % steps;
    char table[32];
    if (i >= steps * m->count)
        return false;
    op->a = i / steps;
    snprintf(table, sizeof table, "restored%u", m->backups[op->a].tag);
    if (step > 0) {
        saved_rows_search(s, &m->rows, table, step - 1, op);
        return true;
    }
    op->kind = READ;
    sim_op_say(op, "SELECT k, c FROM ks.%s", table);
    return true;
}

/* The rows are judged as those of a scan that took as long as the backup. */
static void check_restored(struct sim *s, const struct sim_op *op, struct response *answer)
{
    struct model *m = model(s);
    const struct backup *b = &m->backups[op->a];
    saved_rows_check(s, &m->rows, (struct saved_span){b->start_us, b->end_us, b->is_partial}, op,
                     answer);
    coverage_reach(b->at_ms && !b->is_partial ? SITUATION_TIME_CHECKED : SITUATION_BACKUP_CHECKED);
}

static bool done(struct sim *s, struct sim_op *op, const struct sim_answer *a)
{
    struct model *m = model(s);
    if (op->kind != READ)
        saved_rows_done(s, &m->rows, op, a);
    else if (sim_answer_is_ok(a))
        check_restored(s, op, a->response);
    return false;
}

const struct sim_workload workload_backups = {
    .feature = MIX(BACKUPS),
    .tables = tables,
    .model = MODEL,
    .model_bytes = sizeof(struct model),
    .begin = begin,
    .setup = setup,
    .next = next,
    .done = done,
    .verify = verify,
};
