/* nodetool compact. It leaves nothing of what may be purged in the shards' files or the commit log:
 *
 *   sweep     tombstones in memory and in runs remove the stored rows that they cover
 *   purge     tombstones and expired data go; dictionaries and blocks are made anew, as they hold
 *             bits of rows and keys
 *   rewrite   each shard's file is copied, without its free pages and the unused bytes in others
 *   rotate    the commit log goes on in a new file. This comes late, as it needs free disk
 *   flush     so that the log needs none of its old segments, and deletes them
 *
 * A step that fails ends the command with its error. */
#include "server/admin/admin_priv.h"
#include "server/admin/route_tools.h"

struct compacting {
    uint16_t shard; /* the one under way */
    json_int_t before, after;
    json_int_t segment; /* the first one that the log keeps */
};

static const uint16_t commit_log = ENDPOINT_LOG;

static void log_trimmed(struct admin_request *r)
{
    const struct compacting *c = r->state;
    if (!admin_refuse_failed(r))
        admin_answer(r, json_pack("{s:I,s:I,s:O}", "bytes_before", c->before, "bytes_after",
                                  c->after, "tombstones", r->kept));
}

static void flushed_again(struct admin_request *r)
{
    const struct compacting *c = r->state;
    if (!admin_refuse_failed(r))
        admin_ask(r, &commit_log, 1, ADMIN_LOG_TRIMMED, json_pack("{s:I}", "segment", c->segment),
                  log_trimmed);
}

static void log_rotated(struct admin_request *r)
{
    struct compacting *c = r->state;
    if (admin_refuse_failed(r))
        return;
    c->segment = admin_sum(r, "segment");
    admin_ask_shards(r, ADMIN_FLUSH, NULL, flushed_again);
}

/* One shard after another: each needs as much free disk as it has data. */
static void rewritten(struct admin_request *r)
{
    struct compacting *c = r->state;
    if (admin_refuse_failed(r))
        return;
    c->after += admin_sum(r, "bytes_after");
    if (++c->shard < r->admin->node->topology.shards)
        admin_ask_shard(r, c->shard, ADMIN_COMPACT, NULL, rewritten);
    else
        admin_ask(r, &commit_log, 1, ADMIN_LOG_ROTATE, NULL, log_rotated);
}

static void reported(struct admin_request *r)
{
    r->kept = purge_report_end(r);
    admin_ask_shard(r, 0, ADMIN_COMPACT, NULL, rewritten);
}

static void purged(struct admin_request *r)
{
    if (!admin_refuse_failed(r))
        admin_ask_shards(r, ADMIN_PURGED, NULL, reported);
}

/* The purge may make the files grow, which is not to count as space that was freed. */
static void measured(struct admin_request *r)
{
    struct compacting *c = r->state;
    if (admin_refuse_failed(r))
        return;
    c->before = admin_sum(r, "level_bytes");
    admin_ask_shards(r, ADMIN_PURGE, json_pack("{s:b}", "repack", 1), purged);
}

static void flushed(struct admin_request *r)
{
    if (!admin_refuse_failed(r))
        admin_ask_shards(r, ADMIN_STORE, NULL, measured);
}

static void counted(struct admin_request *r)
{
    purge_report_begin(r);
    admin_ask_shards(r, ADMIN_SWEEP, NULL, flushed);
}

/* {"bytes_before", "bytes_after": of all shards' files, "tombstones": as garbagecollect}. The
 * arguments keyspace and tables only select what is reported, as a shard's file has all tables. */
void route_compact(struct admin_request *r)
{
    if (!request_check_tables(r))
        return;
    r->state = arena_new(&r->arena, struct compacting);
    r->goes_on = true;
    admin_ask_shards(r, ADMIN_PURGED, NULL, counted);
}
