/* Whether disks have room for what a change of members or replication would bring: looked at
 * before it is proposed. Each node tells by gossip how much it stores and how much is free; who
 * has not told yet is not judged. A change moves as much to each as it would with data spread
 * evenly, so what is refused would certainly not fit, and what is not may still be tight. */
#include "server/cluster/metadata/metadata_priv.h"

#include <stdlib.h>

enum {
    /* Less is not asked about: a small cluster takes nodes at once. */
    BYTES_LEAST = 64 << 20,
    /* So long a node that was heard of may take to tell what is free. */
    WAIT_US = 5 * 1000 * 1000,
};

void metadata_set_room(struct metadata *m, const struct uuid *host_id, uint64_t stored_bytes,
                       uint64_t free_bytes)
{
    const struct metadata_state *s = m->state;
    struct host *h = metadata_host_find(m, host_id);
    if (h == NULL && s && metadata_state_member_by_id(s, host_id)) /* this node itself */
        h = metadata_host_get(m, host_id);
    if (h == NULL)
        return;
    h->stored_bytes = stored_bytes;
    h->free_bytes = free_bytes;
}

static double gib(uint64_t bytes)
{
    return (double)bytes / (1 << 30);
}

/* What a node of that datacenter would get that comes: of all that its members store, its share; or
 * all that the one had whose place it takes. */
static uint64_t bytes_to_come(struct metadata *m, const struct metadata_request *r)
{
    uint64_t sum = 0, nodes = 1;
    for (uint32_t i = 0; i < m->state->members_count; i++) {
        const struct metadata_member *x = &m->state->members[i];
        const struct host *h = metadata_host_get(m, &x->host_id);
        if (host_is_replaced(h, &x->host_id, &r->replaces))
            return h->stored_bytes;
        if (!bytes_equal(x->dc, r->dc) || h->stored_bytes == 0)
            continue;
        sum += h->stored_bytes;
        nodes++;
    }
    return sum / nodes;
}

err_t metadata_check_room(struct metadata *m, const struct metadata_request *r, struct fail *fail)
{
    uint64_t bytes = bytes_to_come(m, r);
    const struct host *h = metadata_host_find(m, &r->host_id);
    if (bytes < BYTES_LEAST)
        return OK;
    /* What it told before it was started again counts no more. */
    if (h == NULL || !h->up || (h->free_bytes == 0 && m->now.mono.us - h->up_since.us < WAIT_US))
        return fail_set(fail, ERR_BUSY, "the free space on its disk is not known yet");
    if (h->free_bytes == 0 || h->free_bytes >= bytes)
        return OK;
    return fail_set(fail, ERR_INVALID,
                    "the disk of this node is too small: it would receive about %.1f GiB, and %.1f "
                    "GiB are free",
                    gib(bytes), gib(h->free_bytes));
}

/* True if so many nodes of a datacenter have all of some keyspace already: what of it goes with
 * another one comes to nobody, and how much that is nobody knows. The same goes for a keyspace
 * whose replication factor is being lowered there. */
static bool have_all(const struct metadata_state *s, struct bytes dc, uint64_t nodes)
{
    const struct keyspace *ks;
    for (size_t i = 0; (ks = schema_next_keyspace(s->schema, &i));)
        if (!ks->is_system && (replication_factor_of_dc(&ks->replication, dc) > (int64_t)nodes ||
                               replication_factor_of_dc(&ks->replication, dc) >
                                   replication_factor_of_dc(keyspace_shown_replication(ks), dc)))
            return true;
    return false;
}

err_t metadata_check_room_without(struct metadata *m, const struct metadata_member *gone,
                                  struct fail *fail)
{
    const struct metadata_state *s = m->state;
    uint64_t stored = metadata_host_get(m, &gone->host_id)->stored_bytes, nodes = 0;
    for (int told = 0; told < 2; told++) /* first they are counted */
        for (uint32_t i = 0; i < s->members_count; i++) {
            const struct metadata_member *x = &s->members[i];
            const struct host *h = metadata_host_get(m, &x->host_id);
            if (x->number == gone->number || !bytes_equal(x->dc, gone->dc) ||
                !change_keeps_member(&s->changes, x->number))
                continue;
            nodes += !told;
            char address[ADDRESS_TEXT_MAX];
            address_format(h->address, address);
            if (told && h->free_bytes && stored >= BYTES_LEAST && h->free_bytes < stored / nodes &&
                !have_all(s, gone->dc, nodes))
                return fail_set(fail, ERR_INVALID,
                                "The disk of %s is too small: it would receive about %.1f GiB, and "
                                "%.1f GiB are free.",
                                address, gib(stored / nodes), gib(h->free_bytes));
        }
    return OK;
}

static err_t check_gain(struct metadata *m, const struct metadata_member *member, double bytes,
                        struct fail *fail)
{
    const struct host *h = metadata_host_get(m, &member->host_id);
    if (h->free_bytes == 0 || bytes < BYTES_LEAST || (double)h->free_bytes >= bytes)
        return OK;
    char address[ADDRESS_TEXT_MAX] = "this node";
    if (!address_is_none(h->address))
        address_format(h->address, address);
    return fail_set(
        fail, ERR_INVALID,
        "The disk of %s is too small: it would receive about %.1f GiB, and %.1f GiB are free.",
        address, gib((uint64_t)bytes), gib(h->free_bytes));
}

err_t metadata_check_room_placed(struct metadata *m, const struct keyspace *ks,
                                 const struct replication *is, uint64_t bytes, struct fail *fail)
{
    const struct metadata_state *s = m->state;
    const struct metadata_member *self = metadata_state_member(s, metadata_self(m));
    err_t err = OK;
    if (bytes == 0 || self == NULL)
        return OK;
    double *had = xcalloc(2 * (size_t)s->members_count, sizeof *had),
           *gains = had + s->members_count;
    metadata_place_shares(s, ks, is, NULL, had, gains);
    double whole = had[self - s->members] > 0 ? (double)bytes / had[self - s->members] : 0;
    for (uint32_t i = 0; i < s->members_count && err == OK; i++)
        err = check_gain(m, &s->members[i], whole * gains[i], fail);
    free(had);
    return err;
}

/* The sizes of keyspaces are not known here. Each member is therefore judged as if all data were in
 * the keyspace of which it gains the least. */
err_t metadata_check_room_moved(struct metadata *m, const struct change *move, struct fail *fail)
{
    const struct metadata_state *s = m->state;
    const struct keyspace *ks, *last = NULL;
    size_t count = s->members_count;
    double *had = xcalloc(3 * count, sizeof *had), *gains = had + count, *least = gains + count;
    double stored = 0;
    for (size_t i = 0; i < count; i++)
        stored += (double)metadata_host_get(m, &s->members[i].host_id)->stored_bytes;
    for (size_t next = 0; (ks = schema_next_keyspace(s->schema, &next));) {
        int32_t factor = ks->is_system ? 0 : replication_factor_total(&ks->replication);
        if (factor == 0 || (last && replication_is_same(&last->replication, &ks->replication)))
            continue;
        memset(gains, 0, count * sizeof *gains);
        metadata_place_shares(s, ks, &ks->replication, move, had, gains);
        for (size_t i = 0; i < count; i++)
            if (last == NULL || gains[i] / factor < least[i])
                least[i] = gains[i] / factor;
        last = ks;
    }
    err_t err = OK;
    for (size_t i = 0; i < count && err == OK; i++)
        err = check_gain(m, &s->members[i], stored * least[i], fail);
    free(had);
    return err;
}
