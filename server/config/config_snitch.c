/* Where a node stands: its datacenter and rack, by the options of these names or by its snitch.
 * A node learns only its own place so; those of the others come with the metadata log. */
#include "server/config/config.h"

#include "server/config/config_address.h"
#include "server/config/config_rackdc.h"
#include "server/config/config_values.h"
#include "server/os/log.h"

#define OPTION  "endpoint_snitch"
#define PACKAGE "org.apache.cassandra.locator."

static bool is_given(const struct config_values *v, const char *name)
{
    return config_value(v, name)->where != NULL;
}

static bool is_placed(const struct config_values *v)
{
    return is_given(v, "data_center") && is_given(v, "rack");
}

/* What is given stands above what the snitch says. */
static void take_place(struct config_values *v, const char *dc, const char *rack, const char *where)
{
    if (!is_given(v, "data_center"))
        config_force(v, "data_center", dc, where);
    if (!is_given(v, "rack"))
        config_force(v, "rack", rack, where);
}

static err_t wrong(struct config_values *v, struct bytes text)
{
    return config_wrong(v, OPTION, arena_cstr(v->a, text));
}

/* A .properties file has neither quotes nor comments at the end of a line, so Java takes both as
 * part of the name. Existing nodes may have such a name, which is why it is not refused. */
static void warn_of_name(const struct config_values *v, const char *option, const char *name,
                         const char *path)
{
    static const char *const quotes[] = {"\"", "'", "`", "\u201c", "\u2018"};
    static const char *const comments[] = {"#", " !", " ;", " //"};
    const char *what = NULL;
    for (size_t i = 0; i < sizeof quotes / sizeof *quotes; i++)
        what = bytes_starts_with(bytes_str(name), bytes_str(quotes[i])) ? "the quotes are" : what;
    for (size_t i = 0; i < sizeof comments / sizeof *comments; i++)
        what = strstr(name, comments[i]) ? "what looks like a comment is" : what;
    if (what && !is_given(v, option))
        log_warn("config",
                 "%s: %s is [%s]: %s part of the name, which cannot be changed after the node has "
                 "joined. Correct the file before the first start, or set %s to this name to keep "
                 "it",
                 path, option, name, what, option);
}

/* Reads the file of that name beside the configuration's. node: see rackdc_read(). */
static err_t place_of_file(struct config_values *v, struct config *c, const char *name,
                           const struct address *node)
{
    const char *slash = v->file ? strrchr(v->file, '/') : NULL;
    const char *path =
        arena_cstr(v->a, arena_printf(v->a, "%.*s%s", slash ? (int)(slash + 1 - v->file) : 0,
                                      slash ? v->file : "", name));
    struct rackdc place;
    err_t err = v->file ? rackdc_read(path, node, v->a, &place, v->fail) : ERR_NOT_FOUND;
    if (err == ERR_NOT_FOUND && is_placed(v))
        return OK;
    if (err == ERR_NOT_FOUND)
        return wrong(v, arena_printf(v->a,
                                     "%s reads %s from the directory of the --config file: provide "
                                     "that file, or set data_center and rack%s%.*s",
                                     c->snitch, name, v->file ? "; " : "",
                                     BYTES_FMT(v->file ? v->fail->message : bytes_str(""))));
    TRY(err);
    if (place.prefer_local && !c->prefer_local) {
        c->prefer_local = true;
        config_force(v, "prefer_local", "true", path);
    }
    warn_of_name(v, "data_center", place.dc, path);
    warn_of_name(v, "rack", place.rack, path);
    take_place(v, place.dc, place.rack, path);
    return OK;
}

static err_t by_rackdc(struct config_values *v, struct config *c)
{
    return place_of_file(v, c, RACKDC_FILE, NULL);
}

static err_t by_topology(struct config_values *v, struct config *c)
{
    struct address node = address_of_text(c->broadcast_address, c->storage_port);
    return is_placed(v) ? OK : place_of_file(v, c, TOPOLOGY_FILE, &node);
}

/* The second byte of the address is the datacenter, the third the rack. */
static err_t by_address(struct config_values *v, struct config *c)
{
    struct address a = address_of_text(c->broadcast_address, c->storage_port);
    take_place(v, arena_cstr(v->a, arena_printf(v->a, "%u", a.ip[1])),
               arena_cstr(v->a, arena_printf(v->a, "%u", a.ip[2])), config_value(v, OPTION)->where);
    return OK;
}

/* A wrong guess would be a datacenter that no keyspace has replicas in. */
static err_t by_options(struct config_values *v, struct config *c)
{
    if (is_placed(v))
        return OK;
    return wrong(
        v,
        arena_printf(v->a,
                     "%s does not query the cloud's metadata service in Helenus: set data_center "
                     "and rack to the names that the keyspaces use and that Cassandra's nodetool "
                     "status shows; across regions, also set broadcast_address",
                     c->snitch));
}

static const struct {
    const char *name;
    err_t (*place)(struct config_values *v, struct config *c); /* NULL: the defaults */
} snitches[] = {
    {"SimpleSnitch", NULL},
    {"GossipingPropertyFileSnitch", by_rackdc},
    {"PropertyFileSnitch", by_topology},
    {"RackInferringSnitch", by_address},
    {"AlibabaCloudSnitch", by_options},
    {"AzureSnitch", by_options},
    {"CloudstackSnitch", by_options},
    {"Ec2Snitch", by_options},
    {"Ec2MultiRegionSnitch", by_options},
    {"GoogleCloudSnitch", by_options},
};

static err_t ask_snitch(struct config_values *v, struct config *c)
{
    struct bytes given = bytes_str(config_text(v, OPTION)), name = given;
    struct buf all = buf_in(v->a);
    if (bytes_starts_with(name, bytes_str(PACKAGE)))
        name = bytes_skip(name, strlen(PACKAGE));
    for (size_t i = 0; i < sizeof snitches / sizeof *snitches; i++) {
        buf_printf(&all, "%s%s", i ? ", " : "", snitches[i].name);
        if (!bytes_equal_nocase(name, bytes_str(snitches[i].name)))
            continue;
        c->snitch = snitches[i].name;
        return snitches[i].place ? snitches[i].place(v, c) : OK;
    }
    return wrong(v, arena_printf(v->a, "\"%.*s\" is not allowed; allowed: one of %.*s",
                                 BYTES_FMT(given), BYTES_FMT(buf_bytes(&all))));
}

err_t config_set_place(struct config_values *v, struct config *c)
{
    TRY(ask_snitch(v, c));
    c->data_center = config_text(v, "data_center");
    c->rack = config_text(v, "rack");
    if (*c->data_center == 0)
        return config_wrong(v, "data_center", "it must not be empty");
    if (*c->rack == 0)
        return config_wrong(v, "rack", "it must not be empty");
    return OK;
}
