/* See automatic_replication.h. The note is the factor in one byte, and the datacenter's name. */
#include "cql/schema/automatic_replication.h"

#include "cql/schema/notes.h"
#include "cql/schema/options/options_priv.h"

static const struct replication_dc *only_datacenter(const struct keyspace *ks)
{
    const struct replication *r = keyspace_shown_replication(ks);
    bool fits = !ks->is_system && r->class == REPLICATION_NETWORK_TOPOLOGY && r->dcs_count == 1 &&
                r->dcs->factor >= 1 && r->dcs->factor <= AUTOMATIC_REPLICAS_MAX;
    return fits ? r->dcs : NULL;
}

static struct bytes note_of(const struct keyspace *ks)
{
    return note_get(&ks->notes, NOTE_AUTOMATIC_REPLICATION, NOTE_ITSELF);
}

const struct replication_dc *automatic_replication_of(const struct keyspace *ks)
{
    struct bytes note = note_of(ks);
    const struct replication_dc *d = note.n ? only_datacenter(ks) : NULL;
    return d && note.p[0] == d->factor && bytes_equal(bytes_skip(note, 1), d->dc) ? d : NULL;
}

int32_t automatic_replication_factor(uint32_t nodes_count)
{
    if (nodes_count > AUTOMATIC_REPLICAS_MAX)
        return AUTOMATIC_REPLICAS_MAX;
    return nodes_count ? (int32_t)nodes_count : 1;
}

void automatic_replication_put(struct bytes dc, int32_t factor, struct buf *out)
{
    buf_put_str(out, " WITH replication = {'class': 'NetworkTopologyStrategy', ");
    buf_put_quoted(out, '\'', dc);
    buf_printf(out, ": %d} AND " AUTOMATIC_REPLICATION_OPTION " = true", (int)factor);
}

bool replication_put_kept(const struct replication *r,
                          bool (*keeps)(const void *ctx, struct bytes dc), const void *ctx,
                          struct buf *out)
{
    bool any = false;
    buf_put_str(out, " WITH replication = {'class': 'NetworkTopologyStrategy'");
    for (const struct replication_dc *d = r->dcs; d < r->dcs + r->dcs_count; d++) {
        if (d->factor == 0 || !keeps(ctx, d->dc))
            continue;
        any = true;
        buf_put_str(out, ", ");
        buf_put_quoted(out, '\'', d->dc);
        buf_printf(out, ": %d", (int)d->factor);
    }
    buf_put_str(out, "}");
    return any;
}

bool automatic_replication_is_default(const struct schema_properties *with,
                                      const struct schema_env *env)
{
    const struct option_map *r;
    if (properties_map(with, "replication", &r, NULL) != OK || r == NULL || r->count != 1)
        return false;
    struct bytes class = option_map_get_str(r, "class");
    return env->default_rf <= 1 && env->datacenters_count == 1 && class.n &&
           memmem(class.p, class.n, "NetworkTopology", strlen("NetworkTopology"));
}

err_t automatic_replication_take(struct schema_properties *with, struct arena *a, bool *is_on_out,
                                 struct fail *fail)
{
    struct schema_property *others = arena_array(a, struct schema_property, with->count);
    size_t count = 0;
    TRY(properties_bool(with, AUTOMATIC_REPLICATION_OPTION, is_on_out, fail));
    for (size_t i = 0; i < with->count; i++)
        if (!bytes_equal_str(with->items[i].name, AUTOMATIC_REPLICATION_OPTION))
            others[count++] = with->items[i];
    *with = (struct schema_properties){others, count};
    return OK;
}

err_t automatic_replication_set(const struct schema *s, struct bytes keyspace, bool is_on,
                                struct schema_change *step, struct fail *fail)
{
    const struct keyspace *ks = schema_keyspace(s, keyspace);
    const struct replication_dc *d = only_datacenter(ks);
    struct buf text = {0};
    *step = (struct schema_change){0};
    if (is_on && d == NULL)
        return fail_set(fail, ERR_CONFIG,
                        "Option '" AUTOMATIC_REPLICATION_OPTION "' needs a user's keyspace with "
                        "NetworkTopologyStrategy and 1 to %d replicas in one datacenter",
                        AUTOMATIC_REPLICAS_MAX);
    if (is_on) {
        buf_u8(&text, (uint8_t)d->factor);
        buf_put_bytes(&text, d->dc);
    }
    if (is_on || note_of(ks).n)
        schema_note_keyspace(
            s, ks, (struct note){NOTE_AUTOMATIC_REPLICATION, NOTE_ITSELF, buf_bytes(&text)}, step);
    buf_free(&text);
    return OK;
}
