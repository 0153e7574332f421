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

err_t config_set_access(struct config_values *v, struct config *c)
{
    struct execute_access *a = &c->access;
    TRY(choose(v, "authenticator.class_name", "AllowAllAuthenticator", "AllowAllAuthenticator",
               "PasswordAuthenticator", &a->authenticates));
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
    a->passwords_count =
        (uint16_t)(a->authenticates ? config_number(v, "native_transport_max_auth_threads") : 1);
    if (a->passwords_count == 0 || a->passwords_count > ENDPOINTS_PASSWORDS_MAX)
        a->passwords_count = a->passwords_count ? ENDPOINTS_PASSWORDS_MAX : 1;
    if (config_number(v, "native_transport_rate_limiting_enabled"))
        a->requests_per_second_max =
            (uint32_t)config_number(v, "native_transport_max_requests_per_second");
    a->masks = config_number(v, "dynamic_data_masking_enabled") != 0;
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
