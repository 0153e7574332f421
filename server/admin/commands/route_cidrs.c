/* CIDR groups, and the statistics of the cidr_authorizer. */
#include "server/admin/route_tools.h"
#include "server/backup/rows/backup.h"
#include "server/shard/admin_cidrs.h"

static const struct access *roles_of(const struct admin_request *r)
{
    return control_view(r->admin->control)->access;
}

/* --- Reading ---------------------------------------------------------------------------------- */

/* Answers with the groups that have the range, or with all groups if it is NULL. */
static void answer_groups(struct admin_request *r, const struct cidr *range)
{
    const struct access *a = roles_of(r);
    json_t *names = json_array();
    for (uint32_t i = 0; a && i < a->cidr_groups_count; i++)
        if (range == NULL || cidr_group_has(&a->cidr_groups[i], range))
            json_array_append_new(names, json_of(a->cidr_groups[i].name));
    admin_answer(r, json_pack("{s:o}", "groups", names));
}

static void answer_cidrs(struct admin_request *r, const struct cidr_group *g)
{
    json_t *cidrs = json_array();
    struct buf text = buf_in(&r->arena);
    for (uint32_t i = 0; i < g->cidrs_count; i++) {
        text.n = 0;
        cidr_print(g->cidrs[i], &text);
        json_array_append_new(cidrs, json_of(buf_bytes(&text)));
    }
    admin_answer(r, json_pack("{s:o}", "cidrs", cidrs));
}

/* → {"groups": [name]}, or with group= → {"cidrs": [text]} */
void route_listcidrgroups(struct admin_request *r)
{
    const char *name = admin_text(r, "group");
    const struct cidr_group *g = name ? access_cidr_group(roles_of(r), bytes_str(name)) : NULL;
    if (g)
        answer_cidrs(r, g);
    else if (name)
        admin_refuse(r, 400, "CIDR group '%s' does not exist", name);
    else
        answer_groups(r, NULL);
}

/* ip= → {"groups": [name]} */
void route_getcidrgroupsofip(struct admin_request *r)
{
    const char *ip = admin_text(r, "ip");
    struct cidr address = cidr_of_text(ip ? ip : "");
    const struct cidr *range = access_match_cidr(roles_of(r), address);
    if (range)
        answer_groups(r, range);
    else if (address.ip_bytes)
        admin_refuse(r, 400, "%s is in no CIDR group", ip);
    else
        admin_refuse(r, 400, "an IPv4 or IPv6 address is required");
}

static void answer_stats(struct admin_request *r)
{
    if (admin_refuse_failed(r))
        return;
    struct histogram latency = {0};
    json_t *counts = json_object();
    for (uint32_t i = 0; i < r->answers_count; i++) {
        admin_cidr_add_counts(counts, r->answers[i].result);
        admin_cidr_add_latency(&latency, r->answers[i].data);
    }
    admin_answer(r, json_pack("{s:o,s:{s:o}}", "counts", counts, "latencies", CIDR_LATENCY_NAME,
                              admin_cidr_quantiles(&latency)));
}

/* → {"counts": {name: number}, "latencies": {name: as admin_cidr_quantiles()}} */
void route_cidrfilteringstats(struct admin_request *r)
{
    admin_ask_shards(r, ADMIN_CIDR_STATS, NULL, answer_stats);
}

/* --- Changing --------------------------------------------------------------------------------- */

static void changed(struct admin_request *r)
{
    const struct cidr_group *g = r->state;
    const struct access_role *user = access_cidr_group_user(roles_of(r), g->name);
    if (g->cidrs_count == 0 && user)
        json_array_append_new(
            json_object_get(r->answers[0].result, "warnings"),
            json_of(arena_printf(&r->arena,
                                 "roles such as %.*s still name this group, which now matches no "
                                 "address: see system_auth.cidr_permissions",
                                 BYTES_FMT(user->name))));
    pass_on(r);
}

/* A change of a group changes the restrictions of roles, which only superusers may alter. A client
 * without a role has proved that it owns the node. */
static void change_group(struct admin_request *r, const struct cidr *cidrs, size_t count)
{
    const char *name = admin_text(r, "group");
    if (r->caller.role != ROLE_NOBODY && !access_is_superuser(roles_of(r), r->caller.role)) {
        admin_refuse(r, 403, "Only superusers are allowed to change CIDR groups");
        return;
    }
    struct cidr_group *g = r->state = arena_new(&r->arena, struct cidr_group);
    struct backup_schema *change = arena_new(&r->arena, struct backup_schema);
    *g = (struct cidr_group){bytes_str(name ? name : ""), cidrs, (uint32_t)count};
    *change = (struct backup_schema){.about_roles = true, .cidr_group = g};
    admin_ask_shard(r, 0, ADMIN_BACKUP_SCHEMA, NULL, changed);
    r->answers[0].data = bytes_of(change, sizeof *change);
}

/* {"group", "cidrs": [text]} → {"warnings": [text]} */
void route_updatecidrgroup(struct admin_request *r)
{
    const char *const *texts;
    size_t count = admin_list(r, "cidrs", &texts), valid = 0;
    struct cidr *cidrs = arena_array(&r->arena, struct cidr, count);
    while (valid < count && cidr_parse(texts[valid], &cidrs[valid]))
        valid++;
    if (valid < count)
        admin_refuse(r, 400, "'%s' is not a CIDR such as 10.1.0.0/16 or 2001:db8::/32",
                     texts[valid]);
    else if (count == 0 || count < json_array_size(json_object_get(r->args, "cidrs")))
        admin_refuse(r, 400, "cidrs must be a list of one or more strings");
    else
        change_group(r, cidrs, count);
}

/* {"group"} → {"warnings": [text]} */
void route_dropcidrgroup(struct admin_request *r)
{
    change_group(r, NULL, 0);
}
