/* `nodetool viewbuildstatus`: each member is asked for the first entry of the view
 * (server/coord/listing.c), which it gives only when it has the entries of all its rows. */
#include "server/parts/view_teller.h"
#include "server/shard/shard.h"

#include "cql/schema/index.h"
#include "server/parts/directory_build.h"
#include "server/parts/directory_steps.h"

#include <stdlib.h>

enum { ANSWER_US = 5 * 1000 * 1000 };

struct view_status {
    struct sender sender;
    struct shard *shard;
    struct message_admin *asked;
    struct view *view; /* a reference */
    struct read_command command;
    json_t *directory; /* or NULL */
    struct find find;
    struct bytes key;
    struct slice all;
    uint32_t out;
    struct message_read reads[]; /* by member */
};

static const char *text_of(err_t err)
{
    return err == OK ? "SUCCESS" : err == ERR_UNINDEXED ? "STARTED" : "UNKNOWN";
}

static void add(json_t *to, const struct member *m, const char *status)
{
    char address[ADDRESS_TEXT_MAX];
    address_format(m->internode, address);
    json_array_append_new(to, json_pack("{s:s,s:s}", "address", address, "status", status));
}

static void answer(struct view_status *x)
{
    json_t *nodes = json_array();
    for (uint32_t i = 0; i < x->view->members_count; i++) {
        add(nodes, &x->view->members[i], text_of(x->reads[i].head.err));
        buf_free(&x->reads[i].result);
        arena_free(&x->reads[i].arena);
    }
    x->asked->result = json_pack("{s:o,s:o*}", "nodes", nodes, "directory", x->directory);
    message_reply(&x->shard->out, &x->asked->head, OK);
    view_unref(x->view);
    free(x);
}

static void reply(struct sender *sender, struct message *m)
{
    struct view_status *x = container_of(sender, struct view_status, sender);
    (void)m;
    if (--x->out == 0)
        answer(x);
}

static void ask_whether_built(struct view_status *x, uint32_t i)
{
    struct shard *s = x->shard;
    const struct member *member = &x->view->members[i];
    struct message_read *r = &x->reads[i];
    arena_init(&r->arena, 0);
    r->head.err = ERR_UNAVAILABLE;
    if (!member->up)
        return;
    r->head = (struct message){.sender = &x->sender,
                               .from = s->id,
                               .to = i == x->view->self ? s->id : ENDPOINT_TOKEN,
                               .node = i == x->view->self ? MEMBER_NONE : member->number,
                               .verb = VERB_SCAN,
                               .needs_reply = true,
                               .epoch = x->view->epoch,
                               .deadline = {s->host.now.mono.us + ANSWER_US}};
    r->command = &x->command;
    r->budget = (struct read_budget){.rows_max = 1, .bytes_max = 1 << 16, .scanned_max = 1000};
    r->horizon_s = INT64_MIN;
    x->out++;
    message_push(&s->out, &r->head);
}

/* Of a view without entries there is nothing to build. */
static void answer_at_once(struct shard *s, struct message_admin *m, const char *status)
{
    const struct view *v = s->host.coord.view;
    json_t *nodes = json_array();
    for (uint32_t i = 0; i < v->members_count; i++)
        add(nodes, &v->members[i], status);
    m->result = json_pack("{s:o}", "nodes", nodes);
    message_reply(&s->out, &m->head, OK);
}

/* Appends what is still to be done about the view's directories. */
static void put_work(struct shard *s, const struct table *base, const struct index *x,
                     struct buf *out)
{
    const struct view *v = s->host.coord.view;
    const struct view_directories *d = &x->directories;
    const struct view_directory *building = directories_find(d, DIRECTORY_BUILDING);
    struct directory_progress progress = {0};
    if (d->holders.n) {
        buf_put_str(out, "a build follows when restoresnapshot, acceptloss or scrub has ended");
    } else if (building) {
        progress = directory_build_progress(s, building);
        buf_printf(out, "a new directory is being built (%u%% of the ring)", progress.percent);
    } else if (directory_is_missing(v, base, x)) {
        buf_put_str(out, "a directory is to be built");
    } else if (d->count > directory_is_wanted(v, base, x)) {
        buf_put_str(out, "an old directory is to be dropped");
    }
    if (out->n && v->has_down)
        buf_put_str(out, "; this waits for the nodes that are down");
    else if (progress.problem.n)
        buf_printf(out, "; its last step on this node failed: %.*s", BYTES_FMT(progress.problem));
}

/* Returns NULL for a view that has no directory, and gets none. */
static json_t *directory_status(struct shard *s, const struct table *base, const struct index *x)
{
    const struct view *v = s->host.coord.view;
    struct buf work = {0};
    if (x->directories.count == 0 && !directory_is_wanted(v, base, x))
        return NULL;
    put_work(s, base, x, &work);
    json_t *status = json_pack("{s:b,s:b,s:o,s:b}", "in_use",
                               directories_find(&x->directories, DIRECTORY_READ) != NULL, "missing",
                               (int)directory_is_missing(v, base, x), "work",
                               work.n ? json_of_text(buf_bytes(&work)) : json_null(),
                               "waits_for_nodes", work.n && v->has_down);
    buf_free(&work);
    return status;
}

/* {"keyspace", "view"} → {"nodes": [{"address", "status": SUCCESS, STARTED or UNKNOWN}],
 * "directory": {"in_use", "missing", "work": a text or null, "waits_for_nodes"}} */
void admin_view_status(struct shard *s, struct message_admin *m)
{
    struct view *v = s->host.coord.view;
    struct bytes keyspace = bytes_str(json_string_value(json_object_get(m->args, "keyspace"))),
                 name = bytes_str(json_string_value(json_object_get(m->args, "view")));
    const struct mview *of = schema_view(v->schema, keyspace, name);
    const struct table *base = of ? schema_table(v->schema, keyspace, of->base) : NULL;
    const struct index *x = base ? table_view_entries(base, name) : NULL;
    if (x == NULL) {
        answer_at_once(s, m, of ? "SUCCESS" : "UNKNOWN");
        return;
    }
    struct view_status *all =
        xcalloc(1, sizeof *all + v->members_count * sizeof(struct message_read));
    all->sender.reply = reply;
    all->shard = s;
    all->asked = m;
    all->view = view_ref(v);
    all->directory = directory_status(s, base, x);
    all->key = bytes_str("");
    all->all = (struct slice){bytes_str(""), slice_all.upper};
    all->find = (struct find){.slot = x->slot, .term = bytes_str(""), .or_fail = true};
    all->command = (struct read_command){.table = x->entries,
                                         .find = &all->find,
                                         .now_s = wall_s(s->host.now.wall),
                                         .keys = &all->key,
                                         .keys_count = 1,
                                         .slices = &all->all,
                                         .slices_count = 1};
    all->out = 1; /* until all are asked */
    for (uint32_t i = 0; i < v->members_count; i++)
        ask_whether_built(all, i);
    if (--all->out == 0)
        answer(all);
}
