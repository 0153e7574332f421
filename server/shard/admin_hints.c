/* Hints that wait in a shard: counted for an operator, or dropped. */
#include "server/shard/admin_hints.h"

#include "cql/types/value.h"
#include "repair/local.h"
#include "server/coord/hint_limit.h"
#include "server/coord/hint_news.h"
#include "server/shard/admin_call.h"
#include "storage/cursor.h"

enum {
    CHUNK_ROWS = 2000,
    CHUNK_BYTES = 256 * 1024,
    /* Of one answer: the shard does nothing else meanwhile. */
    CHUNKS_MAX = 50,
    COUNTED_MAX = 200, /* of each node */
};

/* Hints are read without their mutations. */
static void aim(struct cursor *c, struct shard *s, struct read_command command, uint32_t rows_max)
{
    struct read_budget budget = {.rows_max = rows_max < CHUNK_ROWS ? rows_max : CHUNK_ROWS,
                                 .bytes_max = CHUNK_BYTES,
                                 .scanned_max = 4 * CHUNK_ROWS};
    command.table = local_hints_table(s->host.schema);
    command.now_s = wall_s(s->host.now.wall);
    command.bodies_unneeded = true;
    cursor_aim(c, s->store, command, budget, CHUNKS_MAX);
}

/* Aims the cursor at the first hint of each node. */
static void aim_at_targets(struct cursor *c, struct shard *s)
{
    struct read_command command = read_command_of_table(NULL, 0);
    command.partition_limit = 1;
    aim(c, s, command, CHUNK_ROWS);
}

static bool next_target(struct cursor *c)
{
    while (cursor_next(c))
        if (c->row.pk.n == sizeof(struct uuid))
            return true;
    return false;
}

static const char *host_text(struct bytes id, struct buf *text)
{
    text->n = 0;
    uuid_print(id.p, text);
    buf_u8(text, 0);
    return (const char *)text->p;
}

/* Returns 0 if the cursor's row is malformed. */
static struct wall_us time_of_hint(const struct cursor *c)
{
    uint8_t id[LOCAL_ID_BYTES];
    return hint_id_of_row(c->command.table, c->row.op.ck, id) == OK ? local_id_time(id)
                                                                    : (struct wall_us){0};
}

/* --- Counting --------------------------------------------------------------------------------- */

static err_t read_hints(struct shard *s, const struct uuid *id, uint32_t rows_max, bool reversed,
                        struct hints_count *out)
{
    struct bytes host_id = bytes_of(id->b, sizeof id->b);
    struct read_command command = read_command_of_partition(NULL, &host_id, 0);
    struct cursor c = {0};
    command.reversed = reversed;
    aim(&c, s, command, rows_max);
    *out = (struct hints_count){0};
    bool has_row;
    while ((has_row = cursor_next(&c)) && out->hints < rows_max)
        if (out->hints++ == 0)
            out->first = time_of_hint(&c);
    out->more = has_row || c.more;
    return cursor_close(&c);
}

err_t admin_count_hints(struct shard *s, const struct uuid *host_id, struct hints_count *out)
{
    const struct coord_env *e = &s->host.coord;
    const struct member *m = view_member_by_id(e->view, host_id);
    TRY(read_hints(s, host_id, COUNTED_MAX, false, out));
    if (out->more && out->hints && m) {
        uint64_t count = (uint64_t)hint_amount_of(e, m->number).count;
        out->hints = count > out->hints ? count : out->hints;
        out->more = !e->has_measured_hints;
    }
    return OK;
}

/* Adds {"hints", "oldest_us", "newest_us", "more"} of a node that has some. */
static err_t put_target(struct shard *s, const struct uuid *id, json_t *all)
{
    struct hints_count n, newest = {0};
    struct buf text = {0};
    TRY(admin_count_hints(s, id, &n));
    if (n.hints == 0)
        return OK;
    TRY(read_hints(s, id, 1, true, &newest));
    json_object_set_new(all, host_text(bytes_of(id->b, sizeof id->b), &text),
                        json_pack("{s:I,s:I,s:I,s:b}", "hints", (json_int_t)n.hints, "oldest_us",
                                  (json_int_t)n.first.us, "newest_us",
                                  (json_int_t)(newest.hints ? newest : n).first.us, "more",
                                  (int)n.more));
    buf_free(&text);
    return OK;
}

/* {"targets": {host id: {"hints", "oldest_us", "newest_us": wall clock, "more": true if there are
 * more hints than were counted}}, "partial": true if there may be other nodes} */
void admin_hints(struct shard *s, struct message_admin *m)
{
    struct cursor c = {0};
    struct buf ids = {0};
    json_t *all = json_object();
    for (aim_at_targets(&c, s); next_target(&c);)
        buf_put_bytes(&ids, c.row.pk);
    m->result = json_pack("{s:o,s:b}", "targets", all, "partial", (int)c.more);
    err_t err = cursor_close(&c);
    for (size_t at = 0; err == OK && at < ids.n; at += sizeof(struct uuid))
        err = put_target(s, (const struct uuid *)(ids.p + at), all);
    buf_free(&ids);
    message_reply(&s->out, &m->head, err);
}

/* --- Dropping --------------------------------------------------------------------------------- */

static bool is_wanted(const json_t *args, const char *host)
{
    const json_t *hosts = json_object_get(args, "hosts");
    for (size_t i = 0; i < json_array_size(hosts); i++)
        if (strcmp(host, json_string_value(json_array_get(hosts, i))) == 0)
            return true;
    return hosts == NULL;
}

/* args: {"hosts": [host ids]}, or without: of all nodes. Result {"targets": nodes whose hints were
 * dropped}. */
void admin_truncate_hints(struct shard *s, struct message_admin *m)
{
    struct cursor c = {0};
    struct buf b = {0};
    struct wall_us now = s->host.now.wall;
    json_int_t dropped = 0;
    for (aim_at_targets(&c, s); c.err == OK && next_target(&c);) {
        struct uuid id;
        uint64_t seq;
        if (!is_wanted(m->args, host_text(c.row.pk, &b)))
            continue;
        memcpy(id.b, c.row.pk.p, sizeof id.b);
        b.n = 0;
        hint_put_removal_all(&b, c.command.table, &id, now.us, now);
        c.err = store_write(s->store, buf_bytes(&b), true, &seq);
        const struct member *target = view_member_by_id(s->host.coord.view, &id);
        if (target && c.err == OK) {
            hint_amount_set(&s->host.coord, target->number, (struct hint_amount){0});
            hint_lost(&s->host.coord, target->number, NULL, time_of_hint(&c));
        }
        dropped++;
    }
    buf_free(&b);
    m->result = json_pack("{s:I}", "targets", dropped);
    message_reply(&s->out, &m->head, cursor_close(&c));
}
