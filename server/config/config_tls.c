/* client_encryption_options of helenus.yaml: what tls_files.h is to do. */
#include "server/config/config.h"
#include "server/config/config_values.h"

#include <strings.h>
#include <unistd.h>

enum { TLS_1_2 = 0x0303, TLS_1_3 = 0x0304 };

static const char group[] = "client_encryption_options.";

static const char *option(struct config_values *v, const char *name)
{
    return arena_cstr(v->a, arena_printf(v->a, "%s%s", group, name));
}

static const char *text_of(struct config_values *v, const char *name)
{
    const char *text = config_text(v, option(v, name));
    return text && *text ? text : NULL;
}

static bool flag_of(struct config_values *v, const char *name)
{
    return config_number(v, option(v, name)) != 0;
}

/* "TLS" stands for all versions. */
static err_t take_version(struct config_values *v, const char *name, struct bytes version,
                          struct tls_options *o)
{
    int number = bytes_equal_nocase(version, bytes_str("TLSv1.2"))   ? TLS_1_2
                 : bytes_equal_nocase(version, bytes_str("TLSv1.3")) ? TLS_1_3
                                                                     : 0;
    if (bytes_equal_nocase(version, bytes_str("TLS")))
        return OK;
    if (number == 0)
        return config_wrong(v, option(v, name), "only TLSv1.2 and TLSv1.3 are supported");
    if (o->version_least == 0 || number < o->version_least)
        o->version_least = number;
    if (number > o->version_most)
        o->version_most = number;
    return OK;
}

static err_t set_versions(struct config_values *v, struct tls_options *o)
{
    const char *protocol = text_of(v, "protocol");
    if (text_of(v, "accepted_protocols")) {
        size_t n;
        const struct bytes *list =
            config_yaml_list(config_value(v, option(v, "accepted_protocols")), v->a, &n);
        for (size_t i = 0; i < n; i++)
            TRY(take_version(v, "accepted_protocols", list[i], o));
    }
    if (protocol)
        TRY(take_version(v, "protocol", bytes_str(protocol), o));
    if (o->version_least == 0)
        o->version_least = TLS_1_2;
    if (o->version_most == 0)
        o->version_most = TLS_1_3;
    return OK;
}

/* Keys may stand in the parameters of Cassandra's class for PEM. */
static err_t set_parameters(struct config_values *v, struct tls_options *o)
{
    const char *name = "ssl_context_factory.class_name", *class = text_of(v, name);
    const char *last = class ? strrchr(class, '.') : NULL;
    const struct option_value *given = config_value(v, option(v, "ssl_context_factory.parameters"));
    last = last ? last + 1 : class;
    if (last == NULL || strcmp(last, "DefaultSslContextFactory") == 0)
        return OK;
    if (strcmp(last, "PEMBasedSslContextFactory") != 0)
        return config_wrong(
            v, option(v, name),
            "only DefaultSslContextFactory and PEMBasedSslContextFactory are supported");
    if (given->text == NULL)
        return OK;
    o->private_key = config_yaml_field(given, "private_key", NULL, v->a, NULL);
    o->trusted_certificates = config_yaml_field(given, "trusted_certificates", NULL, v->a, NULL);
    const char *password = config_yaml_field(given, "private_key_password", NULL, v->a, NULL);
    if (password)
        o->keystore_password = password;
    return OK;
}

err_t config_set_tls(struct config_values *v, struct config *c)
{
    struct tls_options *o = &c->tls;
    bool says_optional = config_text(v, option(v, "optional")) != NULL;
    *o = (struct tls_options){.keystore = text_of(v, "keystore"),
                              .keystore_password = text_of(v, "keystore_password"),
                              .truststore = text_of(v, "truststore"),
                              .truststore_password = text_of(v, "truststore_password"),
                              .require_client_auth = flag_of(v, "require_client_auth"),
                              .require_endpoint_verification =
                                  flag_of(v, "require_endpoint_verification")};
    bool required = flag_of(v, "enabled"), wanted = required || flag_of(v, "optional");
    /* As in Cassandra: who has a keystore may be on the way to TLS. */
    bool implied = !wanted && !says_optional && config_value(v, option(v, "keystore"))->where &&
                   o->keystore && access(o->keystore, R_OK) == 0;
    if (!wanted && !implied)
        return OK;
    o->enabled = true;
    o->implied = implied;
    o->optional = !required || flag_of(v, "optional");
    TRY(set_versions(v, o));
    TRY(set_parameters(v, o));
    if (text_of(v, "cipher_suites"))
        o->cipher_suites = config_yaml_list(config_value(v, option(v, "cipher_suites")), v->a,
                                            &o->cipher_suites_count);
    const struct option_value *port = config_value(v, "native_transport_port_ssl");
    if (port->where && port->number != c->native_transport_port)
        return config_wrong(
            v, "native_transport_port_ssl",
            "there is no separate port for TLS; native_transport_port accepts clients with and "
            "without TLS when client_encryption_options.optional is true");
    return OK;
}
