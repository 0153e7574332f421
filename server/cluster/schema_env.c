/* See schema_env.h. */
#include "server/cluster/schema_env.h"

void schema_env_from_view(const struct view *v, struct arena *a, struct schema_env *env)
{
    const struct ring *r = v->ring;
    struct bytes *names = arena_array(a, struct bytes, r->dcs_count);
    int *nodes = arena_array(a, int, r->dcs_count);
    for (uint32_t i = 0; i < r->dcs_count; i++) {
        names[i] = r->dcs[i].name;
        nodes[i] = (int)r->dcs[i].nodes_count;
    }
    const struct member *self = view_self(v);
    env->local_dc = self ? self->dc : BYTES_NULL;
    env->datacenters = names;
    env->datacenters_nodes = nodes;
    env->datacenters_count = r->dcs_count;
    env->time_is_unsure = v->changes.time_is_unsure;
    env->nodes_count = (int)v->members_count;
}
