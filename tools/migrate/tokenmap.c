/* See tokenmap.h. */
#include "tools/migrate/tokenmap.h"

#include "cql/base/map.h"
#include "tools/migrate/create.h"

#include <stdlib.h>

struct entry {
    int64_t token;
    uint32_t node;
};

static int compare_entries(const void *a, const void *b)
{
    int64_t x = ((const struct entry *)a)->token, y = ((const struct entry *)b)->token;
    return (x > y) - (x < y);
}

/* racks: the name of a rack to the place of its number. */
static bool read_node(struct tokenmap *m, const char *name, const json_t *node, struct map *racks,
                      struct buf *entries, struct arena *a)
{
    const char *dc = json_string_value(json_object_get(node, "dc")),
               *rack = json_string_value(json_object_get(node, "rack"));
    json_t *token;
    size_t i;
    if (dc == NULL || rack == NULL || (m->datacenter && strcmp(dc, m->datacenter) != 0))
        return false;
    m->datacenter = m->datacenter ? m->datacenter : arena_cstr(a, bytes_str(dc));
    uint32_t index = m->nodes_count++, *known = map_get(racks, bytes_str(rack));
    m->names[index] = arena_cstr(a, bytes_str(name));
    m->racks[index] = known ? *known : m->racks_count++;
    map_put(racks, bytes_str(rack), &m->racks[index]);
    json_array_foreach(json_object_get(node, "tokens"), i, token)
    {
        if (!json_is_integer(token))
            return false;
        buf_put(entries, &(struct entry){json_integer_value(token), index}, sizeof(struct entry));
    }
    return i > 0;
}

bool tokenmap_read(json_t *json, struct arena *a, struct tokenmap *out)
{
    struct map racks = {0};
    struct buf list = {0};
    const char *name;
    json_t *node;
    size_t nodes = json_object_size(json);
    bool ok = nodes > 0;
    *out = (struct tokenmap){.names = arena_array(a, const char *, nodes + 1),
                             .racks = arena_array(a, uint32_t, nodes + 1)};
    json_object_foreach(json, name, node) ok = ok && read_node(out, name, node, &racks, &list, a);
    if (ok) {
        struct entry *entries = (void *)list.p;
        out->tokens_count = list.n / sizeof *entries;
        qsort(entries, out->tokens_count, sizeof *entries, compare_entries);
        out->tokens = arena_array(a, int64_t, out->tokens_count);
        out->owners = arena_array(a, uint32_t, out->tokens_count);
        for (size_t i = 0; i < out->tokens_count; i++) {
            out->tokens[i] = entries[i].token;
            out->owners[i] = entries[i].node;
        }
    }
    map_free(&racks);
    buf_free(&list);
    return ok;
}

uint32_t tokenmap_find(const struct tokenmap *m, struct bytes name)
{
    uint32_t i = 0;
    while (i < m->nodes_count && !bytes_equal_str(name, m->names[i]))
        i++;
    return i;
}

bool placement_read(const char *replication, const char *datacenter, struct placement *out)
{
    bool is_simple = strstr(replication, "SimpleStrategy'") != NULL;
    struct bytes key, value;
    *out = (struct placement){.spreads_over_racks = !is_simple};
    if (!is_simple && strstr(replication, "NetworkTopologyStrategy'") == NULL)
        return false;
    while (create_take_word(&replication, &key) && create_take_word(&replication, &value))
        if (bytes_equal_str(key, "replication_factor") || bytes_equal_str(key, datacenter))
            out->replicas = strtol((const char *)value.p, NULL, 10);
    return true;
}

/* The replicas of a range are found by walking the ring forward from it. A node is taken while
 * replicas are missing, if its rack is new, or if racks must repeat because there are fewer of them
 * than replicas. Whether the node is taken thus depends only on the set of nodes before it, so this
 * walks backward from each of its tokens until that set has become too large. */
static void mark_owned(const struct tokenmap *m, uint32_t node, struct placement p, bool *is_owned)
{
    long racks_count = p.spreads_over_racks ? m->racks_count : 1;
    long repeats = p.replicas > racks_count ? p.replicas - racks_count : 0;
    /* For each node and rack, the number of the last walk that has met it. */
    size_t *node_met = xcalloc((size_t)m->nodes_count + m->racks_count, sizeof *node_met);
    size_t *rack_met = node_met + m->nodes_count;
    for (size_t from = 0; from < m->tokens_count; from++) {
        long new_racks = 0, repeated = 0;
        size_t walk = from + 1;
        is_owned[from] |= m->owners[from] == node;
        for (size_t i = from; m->owners[from] == node;) {
            i = (i ? i : m->tokens_count) - 1;
            uint32_t other = m->owners[i], rack = p.spreads_over_racks ? m->racks[other] : 0;
            if (other == node)
                break;
            if (node_met[other] != walk)
                ++*(rack_met[rack] == walk ? &repeated : &new_racks);
            node_met[other] = rack_met[rack] = walk;
            bool would_repeat = rack_met[p.spreads_over_racks ? m->racks[node] : 0] == walk;
            long taken = new_racks + (repeated < repeats ? repeated : repeats);
            if (taken >= p.replicas || (would_repeat && repeated >= repeats))
                break;
            is_owned[i] = true;
        }
    }
    free(node_met);
}

struct sstable_ranges tokenmap_ranges(const struct tokenmap *m, uint32_t node, struct placement p,
                                      struct arena *a)
{
    bool *is_owned = xcalloc(m->tokens_count, sizeof *is_owned);
    struct buf tokens = buf_in(a), owned = buf_in(a);
    if (p.replicas > 0)
        mark_owned(m, node, p, is_owned);
    /* Neighbours of the same kind are joined, so the result does not grow with the cluster. */
    for (size_t i = 0; i < m->tokens_count; i++) {
        if (i + 1 < m->tokens_count && is_owned[i] == is_owned[i + 1])
            continue;
        buf_put(&tokens, &m->tokens[i], sizeof *m->tokens);
        buf_put(&owned, &is_owned[i], sizeof *is_owned);
    }
    free(is_owned);
    return (struct sstable_ranges){(void *)tokens.p, (void *)owned.p, owned.n / sizeof(bool)};
}
