/* nodetool verify and scrub: a table is checked, and its damaged entries may be dropped. A
 * table that is dropped or truncated meanwhile has nothing left to check. That is not an error, as
 * the command must go on to the other tables. */
#include "cql/schema/rounds.h"
#include "server/parts/damage.h"
#include "server/parts/upkeep_priv.h"

void upkeep_begin_check(struct upkeep *u)
{
    struct message_admin *m = ask_of(u);
    const struct table *t = admin_find_table(u->shard->host.schema, text_at(m->args, "table"));
    if (t == NULL) {
        upkeep_answer(u, OK, 0);
        return;
    }
    u->check_range = (struct repair_range){TOKEN_MIN, TOKEN_MAX};
    u->check_ask = (struct repair_ask){.kind = ASK_CHECK,
                                       .table_id = t->id,
                                       .incarnation = t->incarnation,
                                       .ranges = &u->check_range,
                                       .ranges_count = 1};
    u->check =
        (struct message_repair){.head = {.sender = &u->sender,
                                         .from = u->shard->id,
                                         .to = u->shard->id,
                                         .verb = VERB_REPAIR_ASK,
                                         .needs_reply = true},
                                .ask = &u->check_ask,
                                .only_look = !json_is_true(json_object_get(m->args, "heal"))};
    u->check_out = true;
    message_push(&u->shard->out, &u->check.head);
}

/* Returns NULL if the table has been dropped or truncated. */
static const struct table *checked_table(const struct upkeep *u)
{
    return schema_live_table(u->shard->host.schema, &u->check_ask.table_id,
                             u->check_ask.incarnation);
}

static void answer_check(struct upkeep *u, err_t err)
{
    const struct check_result *r = &u->check.result;
    ask_of(u)->result =
        json_pack("{s:I,s:I,s:I,s:I,s:I,s:I,s:I}", "entries", (json_int_t)r->entries, "damaged",
                  (json_int_t)r->damaged, "leaves", (json_int_t)r->leaves, "leaves_wrong",
                  (json_int_t)r->leaves_wrong, "bytes", (json_int_t)r->bytes, "dropped",
                  (json_int_t)u->dropped, "heads_wrong", (json_int_t)r->heads_wrong);
    upkeep_answer(u, err == ERR_NOT_FOUND && !checked_table(u) ? OK : err, 0);
}

static bool drop_some(struct file_job *j)
{
    struct upkeep *u = container_of(j, struct upkeep, dropper);
    const struct table *t = checked_table(u);
    bool more = false;
    err_t err = t ? damage_drop_some(u->shard, t, &u->drop_at, &u->dropped, &more) : ERR_NOT_FOUND;
    if (err != OK || !more)
        answer_check(u, err);
    return false;
}

const struct file_job_calls upkeep_dropper_calls = {.class = JOB_CLASS_MAINTENANCE,
                                                    .begin = drop_some};

/* A replica that gave up votes would vote as if it had never had them: repair brings them back. */
static bool has_shared_votes(const struct upkeep *u)
{
    const struct table *t = checked_table(u);
    return t && table_is_rounds(t) && replication_factor_total(&t->ks->replication) > 1 &&
           !view_is_alone(u->shard->host.coord.view);
}

void upkeep_check_ended(struct upkeep *u, err_t err)
{
    u->check_out = false;
    u->dropped = 0;
    u->dropping = err == OK && u->check.result.damaged && !u->shard->is_drained &&
                  !has_shared_votes(u) &&
                  json_is_true(json_object_get(ask_of(u)->args, "drop_damaged"));
    if (!u->dropping)
        answer_check(u, err);
}
