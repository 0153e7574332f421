/* How far nodes are with their part of a change of membership: each tells all others by gossip, for
 * those who look. Nothing is decided by it. */
#include "server/control/control_priv.h"

enum { VALUE_BYTES = 24 };

void progress_take(struct control *c, const struct message_progress *m)
{
    uint8_t value[VALUE_BYTES];
    store_be64(value, m->step_epoch);
    store_be32(value + 8, m->files);
    store_be32(value + 12, m->files_done);
    store_be64(value + 16, m->bytes);
    gossip_announce(c->gossip, GOSSIP_PROGRESS, bytes_of(value, sizeof value));
}

bool control_progress(const struct control *c, const struct uuid *host_id,
                      struct control_progress *out)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    struct bytes v = gossip_value(c->gossip, host_id, GOSSIP_PROGRESS);
    if (s == NULL || v.n != VALUE_BYTES || s->changes.step_epoch == 0 ||
        load_be64(v.p) != s->changes.step_epoch)
        return false;
    *out = (struct control_progress){.files = load_be32(v.p + 8),
                                     .files_done = load_be32(v.p + 12),
                                     .bytes = load_be64(v.p + 16)};
    return true;
}
