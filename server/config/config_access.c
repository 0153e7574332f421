/* The configuration of logins and permissions: struct execute_access, and the first superuser. */
#include "server/config/config.h"
#include "server/config/config_values.h"

#include <string.h>

/* *second: the second of the two classes is asked for. */
static err_t choose(struct config_values *v, const char *option, const char *fallback,
                    const char *first, const char *other, bool *second)
{
    const char *class = config_class(v, option, fallback);
    *second = strcmp(class, other) == 0;
    if (*second || strcmp(class, first) == 0)
        return OK;
    return config_wrong(
        v, option,
        arena_cstr(v->a, arena_printf(v->a, "\"%s\" is not supported; allowed: %s, %s", class,
                                      first, other)));
}

static err_t set_mode(struct config_values *v, struct execute_access *a)
{
    const struct option_value *parameters = config_value(v, "authorizer.parameters");
    const char *mode =
        parameters->text ? config_yaml_field(parameters, "mode", NULL, v->a, NULL) : NULL;
    a->only_counts = mode && strcmp(mode, "MONITOR") == 0;
    if (mode == NULL || a->only_counts || strcmp(mode, "ENFORCE") == 0)
        return OK;
    return config_wrong(v, "authorizer.parameters", "mode must be ENFORCE or MONITOR");
}

/* Reads a parameter that has two values, and the first by default. A misspelled key is refused,
 * because it would turn checks off. */
static err_t choose_cidr_parameter(struct config_values *v, const char *key, const char *other_key,
                                   const char *const values[2], bool *second)
{
    const char *option = "cidr_authorizer.parameters", *stray = NULL, *text = NULL;
    const char *others[] = {other_key, "cidr_groups_cache_refresh_interval", "ip_cache_max_size",
                            NULL};
    if (config_text(v, option))
        text = config_yaml_field_among(config_value(v, option), key, others, v->a, &stray);
    struct bytes value = bytes_str(text ? text : values[0]);
    *second = bytes_equal_nocase(value, bytes_str(values[1]));
    if (stray == NULL && (*second || bytes_equal_nocase(value, bytes_str(values[0]))))
        return OK;
    struct bytes why = stray && strcmp(stray, key) != 0
                           ? arena_printf(v->a, "unknown parameter \"%s\"", stray)
                           : arena_printf(v->a, "%s must be %s or %s", key, values[0], values[1]);
    return config_wrong(v, option, arena_cstr(v->a, why));
}

static err_t set_cidr_authorizer(struct config_values *v, struct execute_access *a)
{
    static const char *const modes[] = {"ENFORCE", "MONITOR"}, *const flags[] = {"true", "false"};
    const char *mode = "cidr_authorizer_mode", *superusers = "cidr_checks_for_superusers";
    bool checks, monitors, exempts_superusers;
    TRY(choose(v, "cidr_authorizer.class_name",
               a->authenticates ? "CassandraCIDRAuthorizer" : "AllowAllCIDRAuthorizer",
               "AllowAllCIDRAuthorizer", "CassandraCIDRAuthorizer", &checks));
    if (!checks)
        return OK;
    if (!a->authenticates)
        return config_wrong(
            v, "cidr_authorizer.class_name",
            "CassandraCIDRAuthorizer needs PasswordAuthenticator: it restricts only "
            "clients that have logged in");
    TRY(choose_cidr_parameter(v, mode, superusers, modes, &monitors));
    TRY(choose_cidr_parameter(v, superusers, mode, flags, &exempts_superusers));
    a->cidr_mode = monitors ? CIDR_MONITOR : CIDR_ENFORCE;
    a->cidr_checks_superusers = !exempts_superusers;
    return OK;
}

err_t config_set_access(struct config_values *v, struct config *c)
{
    struct execute_access *a = &c->access;
    TRY(choose(v, "authenticator.class_name", "AllowAllAuthenticator", "AllowAllAuthenticator",
               "PasswordAuthenticator", &a->authenticates));
    a->is_open_by_default = config_class(v, "authenticator.class_name", NULL) == NULL &&
                            !config_number(v, "allow_open_access");
    /* In Cassandra every login may drop everything unless this is set, too. */
    TRY(choose(v, "authorizer.class_name",
               a->authenticates ? "CassandraAuthorizer" : "AllowAllAuthorizer",
               "AllowAllAuthorizer", "CassandraAuthorizer", &a->authorizes));
    TRY(choose(v, "network_authorizer.class_name", "AllowAllNetworkAuthorizer",
               "AllowAllNetworkAuthorizer", "CassandraNetworkAuthorizer",
               &a->has_network_authorizer));
    if (a->authorizes && !a->authenticates)
        return config_wrong(v, "authorizer.class_name",
                            "CassandraAuthorizer needs PasswordAuthenticator: permissions apply "
                            "only to clients that have logged in");
    TRY(set_mode(v, a));
    TRY(set_cidr_authorizer(v, a));
    a->passwords_count =
        (uint16_t)(a->authenticates ? config_number(v, "native_transport_max_auth_threads") : 1);
    if (a->passwords_count == 0 || a->passwords_count > ENDPOINTS_PASSWORDS_MAX)
        a->passwords_count = a->passwords_count ? ENDPOINTS_PASSWORDS_MAX : 1;
    if (config_number(v, "native_transport_rate_limiting_enabled"))
        a->requests_per_second_max =
            (uint32_t)config_number(v, "native_transport_max_requests_per_second");
    a->credentials_validity_us = config_number(v, "credentials_validity");
    c->superuser_name = config_text(v, "auth_superuser_name");
    c->superuser_hash = config_text(v, "auth_superuser_salted_password");
    c->superuser_password_file = config_text(v, "auth_superuser_password_file");
    if (c->superuser_hash && *c->superuser_hash &&
        !access_hash_is_sound(bytes_str(c->superuser_hash)))
        return config_wrong(v, "auth_superuser_salted_password",
                            "a bcrypt hash is expected, such as \"$2a$10$…\"");
    return OK;
}
