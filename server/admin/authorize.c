/* See authorize.h. */
#include "server/admin/authorize.h"

#include "server/execute/cidr_filter.h"

static bool admits_address(struct admin_request *r, const struct access *a,
                           const struct access_role *role)
{
    struct admin *admin = r->admin;
    const struct admin_driver *d = admin->options.driver;
    struct bytes ip = bytes_of(r->caller.address.ip, r->caller.address.ip_bytes);
    struct cidr_check x = {&admin->node->access, a, role, cidr_of_ip(ip)};
    if (!cidr_filter_is_violated(&x))
        return true;
    const char *line = cidr_filter_log_line(&x, admin->now.mono, &admin->cidr_log_due, &r->arena);
    if (line && d && d->say)
        d->say(admin->options.ctx, false, line);
    return x.rules->cidr_mode != CIDR_ENFORCE;
}

static err_t need_keys(struct admin_request *r, struct fail *fail)
{
    static const char why[] = "the answer tells which keys exist";
    const char *keyspace = admin_text(r, "keyspace"), *table = admin_text(r, r->command->tables);
    if (keyspace == NULL || table == NULL)
        return OK; /* the route refuses it */
    const struct table *t = schema_table(control_view(r->admin->control)->schema,
                                         bytes_str(keyspace), bytes_str(table));
    struct bytes resource = resource_data(&r->arena, bytes_str(keyspace), bytes_str(table));
    TRY(admin_need(r, PERMISSION_SELECT, resource, why, fail));
    return t && t->has_masked_keys ? admin_need(r, PERMISSION_UNMASK, resource, why, fail) : OK;
}

err_t admin_authorize(struct admin_request *r, struct fail *fail)
{
    if (r->caller.role == ROLE_NOBODY || r->caller.is_node)
        return OK;
    const struct execute_access *rules = &r->admin->node->access;
    const struct access *a = control_view(r->admin->control)->access;
    const struct access_role *role = access_role(a, r->caller.role);
    /* GRANT … ON MBEANS has this pattern, or ALL, which is its parent. */
    const struct bytes all_of_cassandra = bytes_str("mbean/org.apache.cassandra.*:*");
    enum permission needed =
        r->method == ADMIN_METHOD_POST ? PERMISSION_EXECUTE : PERMISSION_SELECT;
    if (role && !admits_address(r, a, role))
        return fail_set(fail, ERR_UNAUTHORIZED, "%.*s does not have access from this IP address",
                        BYTES_FMT(r->caller.name));
    if (!access_has_datacenter(a, r->caller.role, rules->datacenter))
        return fail_set(fail, ERR_UNAUTHORIZED, "%.*s does not have access to this datacenter",
                        BYTES_FMT(r->caller.name));
    if (rules->authorizes && !access_permits(a, r->caller.role, needed, all_of_cassandra))
        return fail_set(fail, ERR_UNAUTHORIZED,
                        "User %.*s has no %s permission on <all mbeans> or any of its parents",
                        BYTES_FMT(r->caller.name), permission_name(needed));
    return r->command && r->command->confirms_keys ? need_keys(r, fail) : OK;
}

err_t admin_need(struct admin_request *r, enum permission p, struct bytes resource, const char *why,
                 struct fail *fail)
{
    const struct admin *a = r->admin;
    struct buf text = buf_in(&r->arena);
    if (!a->node->access.authorizes || r->caller.role == ROLE_NOBODY ||
        access_permits(control_view(a->control)->access, r->caller.role, p, resource))
        return OK;
    buf_printf(&text, "%sUser %.*s has no %s permission on ",
               a->node->access.only_counts ? "authorizer (MONITOR) would refuse: " : "",
               BYTES_FMT(r->caller.name), permission_name(p));
    resource_print(resource, &text);
    buf_printf(&text, " or any of its parents%s%s", why ? ", which is needed because " : "",
               why ? why : "");
    if (!a->node->access.only_counts)
        return fail_set(fail, ERR_UNAUTHORIZED, "%.*s", BYTES_FMT(buf_bytes(&text)));
    if (a->options.driver->say)
        a->options.driver->say(a->options.ctx, false, arena_cstr(&r->arena, buf_bytes(&text)));
    return OK;
}
