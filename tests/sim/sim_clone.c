/* A machine starts at another address with a copy of a running node's disks: see faults.h. It must
 * stop before it serves, and the member that it is a copy of must not notice anything. */
#include "tests/sim/faults.h"
#include "tests/wrap.h"

#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

enum { CLONES_MAX = 2, STOPS_US = 5000000 };

static struct {
    size_t from_bytes;
    const char *to;
} copying;

/* Marks in a shard's directory keep a time as that of their last change. */
static int copy_one(const char *path, const struct stat *st, int type, struct FTW *f)
{
    char to[256];
    snprintf(to, sizeof to, "%s%s", copying.to, path + copying.from_bytes);
    if (type == FTW_D)
        return f->level ? mkdir(to, 0700) : 0;
    int in = open(path, O_RDONLY | O_CLOEXEC);
    int out = open(to, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    ensure(in >= 0 && out >= 0 && sendfile(out, in, NULL, (size_t)st->st_size) == st->st_size);
    ensure(futimens(out, (struct timespec[]){st->st_atim, st->st_mtim}) == 0);
    close(in);
    close(out);
    return 0;
}

static void look_at_clone(struct sim *s, void *ctx, uint64_t ignored)
{
    struct sim_node *n = ctx;
    (void)ignored;
    if (n->up)
        sim_fail(s, "node %u runs on a copy of a member's disks, and does not stop", n->index);
}

/* A copy of a node that does not answer takes its place, as a node does that has moved. */
static bool answers(const struct sim *s, const struct sim_node *n)
{
    return n->up && control_is_ready(n->machines.control) && n->paused_until <= s->now_us &&
           !n->wrecked && n->threads[n->machines.loops_count].stuck_until <= s->now_us &&
           n->features == SIM_FEATURES && !sim_is_changing(s) &&
           n->index < s->options.nodes_count - s->options.going &&
           control_view(n->machines.control)->members_count > 1;
}

int64_t strike_clone(struct sim *s)
{
    struct sim_options *o = &s->options;
    struct sim_node *from = sim_draw_node(s), *n = &s->nodes[s->nodes_made];
    if (!answers(s, from) || s->nodes_made >= SIM_NODES_FEW + CLONES_MAX)
        return 0;
    o->node_dc[s->nodes_made] = o->node_dc[from->index];
    o->node_rack[s->nodes_made] = o->node_rack[from->index];
    o->node_shards[s->nodes_made] = o->node_shards[from->index];
    o->node_loops[s->nodes_made] = o->node_loops[from->index];
    sim_node_init(s, s->nodes_made++);
    n->is_clone = n->is_gone = true;
    n->node.host_id = from->node.host_id;
    n->node.own_tokens = from->node.own_tokens;
    disk_sim_fail_at(from->disk, UINT64_MAX, OK, false);
    from->level_fails = false;
    disk_sim_free(n->disk);
    n->disk = disk_sim_power_loss(from->disk, &s->faults);
    copying.from_bytes = strlen(from->directory);
    copying.to = n->directory;
    ensure(nftw(from->directory, copy_one, 16, FTW_PHYS) == 0);
    sim_struck(s, MIX(CLONES));
    sim_trace(s, "node %u is a copy of node %u", n->index, from->index);
    /* The other nodes then take the original for down, and only its own answer stops the copy. */
    if (sim_has(s, MIX(PARTITIONS)) && sim_chance(&s->faults, 30))
        sim_cut_off(from, STOPS_US);
    s->clone = n;
    sim_node_boot(n);
    sim_in(s, STOPS_US, look_at_clone, n, 0);
    return 4 * o->every_us[MIX_CLONES];
}

void sim_clone_has_turned(struct sim_node *n, bool stops)
{
    struct sim *s = n->sim;
    if (control_is_ready(n->machines.control))
        sim_fail(s, "node %u runs on a copy of a member's disks, and serves", n->index);
    if (!stops)
        return;
    sim_node_kill(n, false);
    s->counts.kills--;
    s->clone = NULL;
}

/* --- Planted: a copy goes on though its original has answered --------------------------------- */

WRAPS(control_twin);
void __wrap_control_twin(struct control *c, struct now now, struct address peer)
{
    if (!plant_is(PLANT_TWIN_IGNORED))
        __real_control_twin(c, now, peer);
}
