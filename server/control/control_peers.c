/* Where members were last: an operator wants to know, and gossip does not after a start while they
 * are out of reach. Kept in the node's state, written when a member has moved:
 *
 *     peers = version(1) { host_id(16) internode native }     addresses as gossip has them, with their lengths in front */
#include "server/control/control_priv.h"

#include <stdlib.h>

#define FORMAT_VERSION 1
#define KEY            "control/peers"

/* A large cluster's are written once in so long at most: they come by the hundred. */
enum { LARGE_SAVE_US = 5 * 1000 * 1000 };

/* Members are asked for in one order: mostly it is the next. */
static struct control_peer *find(struct control *c, const struct uuid *id)
{
    for (uint32_t i = 0; i < c->peers_count; i++) {
        uint32_t at = (c->peers_next + i) % c->peers_count;
        if (!uuid_equal(&c->peers[at].host_id, id))
            continue;
        c->peers_next = at + 1;
        return &c->peers[at];
    }
    return NULL;
}

static struct control_peer *add(struct control *c, const struct uuid *id)
{
    if ((c->peers_count & (c->peers_count - 1)) == 0) { /* room is doubled */
        c->peers = xrealloc(c->peers, (2 * (size_t)c->peers_count + 1) * sizeof *c->peers);
    }
    struct control_peer *p = &c->peers[c->peers_count++];
    *p = (struct control_peer){.host_id = *id};
    return p;
}

void peers_load(struct control *c)
{
    struct arena a;
    struct bytes value;
    arena_init(&a, 0);
    if (c->options.load(c->options.ctx, bytes_str(KEY), &a, &value) == OK && value.p) {
        struct cur in = cur_of(value);
        /* What cannot be read is learned again. */
        bool good = cur_u8(&in) == FORMAT_VERSION;
        while (good && !cur_at_end(&in) && c->peers_count < MEMBERS_MAX) {
            struct uuid id;
            struct address internode, native;
            struct bytes b = cur_take(&in, sizeof id.b);
            good = gossip_get_address(cur_lstr(&in), &internode) == OK &&
                   gossip_get_address(cur_lstr(&in), &native) == OK && cur_ok(&in);
            if (!good)
                break;
            memcpy(id.b, b.p, sizeof id.b);
            struct control_peer *p = add(c, &id);
            p->internode = internode;
            p->native = native;
            metadata_set_last_address(c->metadata, &id, internode);
        }
    }
    arena_free(&a);
}

err_t peers_erase(struct control *c)
{
    const uint8_t none = FORMAT_VERSION;
    return c->options.persist(c->options.ctx, bytes_str(KEY), bytes_of(&none, 1));
}

static void put_address(struct buf *out, struct address a)
{
    struct buf b = {0};
    gossip_put_address(&b, a);
    buf_lstr(out, buf_bytes(&b));
    buf_free(&b);
}

static bool is_member(const struct metadata_state *s, struct control_peer *p)
{
    const struct metadata_member *m = metadata_state_member(s, p->number);
    if (m == NULL || !uuid_equal(&m->host_id, &p->host_id))
        m = metadata_state_member_by_id(s, &p->host_id);
    p->number = m ? m->number : MEMBER_NONE;
    return m != NULL;
}

void peers_save(struct control *c)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    if (!c->peers_changed || c->now.mono.us < c->peers_due.us)
        return;
    c->peers_due.us = control_is_large(c) ? c->now.mono.us + LARGE_SAVE_US : 0;
    c->peers_changed = false;
    struct buf b = {0};
    buf_u8(&b, FORMAT_VERSION);
    for (uint32_t i = 0; i < c->peers_count; i++) {
        struct control_peer *p = &c->peers[i];
        if (!is_member(s, p))
            continue;
        buf_put(&b, p->host_id.b, sizeof p->host_id.b);
        put_address(&b, p->internode);
        put_address(&b, p->native);
    }
    /* Not written: the next start knows less. */
    err_t err = c->options.persist(c->options.ctx, bytes_str(KEY), buf_bytes(&b));
    (void)err;
    buf_free(&b);
}

void peers_forget(struct control *c)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    uint32_t left = 0;
    for (uint32_t i = 0; s && i < c->peers_count; i++) {
        const struct uuid *id = &c->peers[i].host_id;
        /* Who was removed for dead may be alive, and must hear that it is. */
        if (!is_member(s, &c->peers[i]) &&
            bytes_equal_str(gossip_value(c->gossip, id, GOSSIP_STATUS), "shutdown"))
            gossip_forget(c->gossip, id);
        else
            c->peers[left++] = c->peers[i];
    }
    c->peers_count = s ? left : c->peers_count;
}

void peers_note(struct control *c, struct member *m)
{
    struct control_peer *p = find(c, &m->host_id);
    if (address_is_none(m->internode)) {
        if (p) {
            m->internode = p->internode;
            m->native = p->native;
        }
        return;
    }
    /* One that is starting has not said yet where it takes clients. */
    if (address_is_none(m->native))
        return;
    if (p && address_equal(p->internode, m->internode) && address_equal(p->native, m->native))
        return;
    if (p == NULL)
        p = add(c, &m->host_id);
    p->number = m->number;
    p->internode = m->internode;
    p->native = m->native;
    c->peers_changed = true;
}
