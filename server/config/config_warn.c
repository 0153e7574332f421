/* What the log tells about a configuration that was taken: options that do nothing, and doors that
 * stand open. */
#include "server/config/config.h"

#include "cql/base/utf8.h"
#include "server/config/config_address.h"
#include "server/config/config_values.h"

/* A line of the log has room for some more. */
enum { NAMES_BYTES_MAX = 1500 };

/* What was given and does nothing. */
struct idle {
    const char *name, *reason;
};

static size_t find_idle(const struct config_values *v, struct idle *out)
{
    size_t n = 0;
    for (int i = 0; i < OPTIONS_COUNT; i++) {
        const char *at = v->of[i].where;
        if (at && !options[i].works && !options[i].refused)
            out[n++] = (struct idle){strncmp(at, "--", 2) ? options[i].name : at, options[i].help};
    }
    for (int i = 0; i < OPTIONS_GONE_COUNT; i++)
        if (v->gone[i])
            out[n++] = (struct idle){options_gone[i].name, options_gone[i].help};
    return n;
}

/* One line for each reason: a file that was made for Cassandra gives a hundred such options. */
static void warn_idle(const struct config_values *v)
{
    struct idle idle[OPTIONS_COUNT + OPTIONS_GONE_COUNT];
    size_t count = find_idle(v, idle);
    for (size_t i = 0; i < count; i++) {
        const char *reason = idle[i].reason;
        struct buf names = buf_in(v->a);
        for (size_t k = i; reason && k < count; k++) {
            if (idle[k].reason == NULL || strcmp(idle[k].reason, reason) != 0)
                continue;
            idle[k].reason = NULL; /* told */
            buf_printf(&names, "%s%s", names.n ? ", " : "", idle[k].name);
            if (names.n > NAMES_BYTES_MAX) {
                log_warn("config", "accepted without effect (%s): %.*s", reason,
                         BYTES_FMT(buf_bytes(&names)));
                names.n = 0;
            }
        }
        if (names.n)
            log_warn("config", "accepted without effect (%s): %.*s", reason,
                     BYTES_FMT(buf_bytes(&names)));
    }
    const struct option_value *list = config_value(v, "data_file_directories");
    if (list->where && config_text(v, "directory"))
        log_warn("config", "accepted without effect (directory is given): data_file_directories");
}

/* Leave was given, but whoever runs the node should see what it means. */
static void warn_open(const struct config *c)
{
    if (c->internode_optional && !address_is_loopback(c->listen_address))
        log_warn("config",
                 "listen_address %s: internode connections without TLS are accepted "
                 "(server_encryption_options.optional); anyone who can reach port %u is trusted as "
                 "a node of the cluster",
                 c->listen_address, c->storage_port);
    if (!c->access.authenticates && !address_is_loopback(c->rpc_address))
        log_warn("config",
                 "rpc_address %s: clients are not asked for a password; anyone who can reach port "
                 "%u has full access",
                 c->rpc_address, c->native_transport_port);
    if (c->admin_port && !address_is_loopback(c->admin_address))
        log_warn("config",
                 "admin_address %s: anyone who can reach port %u can read the state of the "
                 "cluster; changes need the admin token",
                 c->admin_address, c->admin_port);
}

/* Existing nodes may have such a name, which is why it is not refused. */
static void warn_of_invisible(const char *option, const char *name)
{
    struct bytes rest = bytes_str(name);
    uint32_t c = ' ';
    for (size_t n; rest.n && !config_is_invisible(c) && (n = utf8_read(rest.p, rest.n, &c));)
        rest = bytes_skip(rest, n);
    if (config_is_invisible(c))
        log_warn("config",
                 "%s is [%s], with %s (U+%04X). The name cannot be changed after the node has "
                 "joined, so correct it before the first start",
                 option, name, c == 0xA0 ? "a no-break space" : "an invisible character", c);
}

void config_warn_of_names(const struct config *c)
{
    warn_of_invisible("cluster_name", c->cluster_name);
    warn_of_invisible("data_center", c->data_center);
    warn_of_invisible("rack", c->rack);
}

void config_warn(const struct config_values *v, const struct config *c)
{
    warn_idle(v);
    warn_open(c);
}
