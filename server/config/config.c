/* The configuration: defaults, below helenus.yaml, below the command line; then what the values
 * mean (struct config). Most options say in options.def which field they set; what others mean, and
 * what fits together, is said here and in the files beside. */
#include "server/config/config.h"

#include "server/config/config_address.h"
#include "server/config/config_values.h"
#include "server/config/machine.h"

#include <helenus_build.h>
#include <stdio.h>

/* --- Values ----------------------------------------------------------------------------------- */

void config_values_init(struct config_values *v, struct arena *a, struct fail *fail)
{
    *v = (struct config_values){.a = a, .fail = fail};
    for (int i = 0; i < OPTIONS_COUNT; i++)
        if (options[i].fallback)
            ensure(option_parse(&options[i], bytes_str(options[i].fallback), a, &v->of[i], NULL) ==
                   OK);
}

err_t config_set(struct config_values *v, int index, const struct option_alias *alias,
                 struct bytes text, const char *at, const char *name)
{
    struct option_value *value = &v->of[index];
    const char *given = NULL;
    bool same = !strcmp(at, name); /* the command line: the place is the name */
    err_t err = OK;
    if (alias)
        err = option_alias_text(alias, text, v->a, &given, v->fail);
    else
        given = arena_cstr(v->a, text);
    if (err == OK && given == NULL) { /* an older name's -1: none, or what there is without it */
        given = options[index].fallback;
        *value = (struct option_value){.where = at};
        if (given == NULL)
            return OK;
    }
    if (err == OK)
        err = option_parse(&options[index], bytes_str(given), v->a, value, v->fail);
    if (err != OK)
        return fail_set(v->fail, err, "%s%s%s: %.*s", at, same ? "" : ": ", same ? "" : name,
                        BYTES_FMT(v->fail->message));
    value->where = at;
    return OK;
}

/* --- Command line ----------------------------------------------------------------------------- */

struct command_line {
    const char *config;
    bool help, version, print;
    struct buf unknown; /* a line for each option that there is not */
};

/* "--name" as an option's name: dashes are underscores. */
static const char *undashed(struct arena *a, struct bytes name)
{
    char *s = arena_cstr(a, name);
    for (char *p = s; *p; p++)
        if (*p == '-')
            *p = '_';
    return s;
}

static void unknown_argument(struct config_values *v, struct command_line *line, const char *at,
                             const char *name)
{
    char *nearest = arena_cstr(v->a, bytes_str(option_nearest(bytes_str(name))));
    for (char *p = nearest; *p; p++)
        if (*p == '_')
            *p = '-';
    buf_printf(&line->unknown, "%s%s: unknown option; did you mean --%s?",
               line->unknown.n ? "\n" : "", at, nearest);
}

static bool is_bool_word(const char *s)
{
    static const char *const words[] = {"true", "false", "yes", "no", "on", "off"};
    for (size_t i = 0; s && i < sizeof words / sizeof *words; i++)
        if (bytes_equal_nocase(bytes_str(s), bytes_str(words[i])))
            return true;
    return false;
}

static err_t set_argument(struct config_values *v, int index, const struct option_alias *alias,
                          const char *value, const char *at)
{
    const struct option *o = &options[index];
    bool brackets = o->type == OPTION_MAP || (o->type == OPTION_LIST && *value == '[');
    if (brackets)
        return config_yaml_value(v, index, bytes_str(value), at, at);
    return config_set(v, index, alias, bytes_str(value), at, at);
}

/* One argument that begins with "--"; *i moves over its value when that is a word of its own. */
static err_t take_argument(struct config_values *v, int argc, char **argv, int *i,
                           struct command_line *line)
{
    const char *equals = strchr(argv[*i], '=');
    size_t n = equals ? (size_t)(equals - argv[*i]) : strlen(argv[*i]);
    const char *at = arena_cstr(v->a, bytes_of(argv[*i], n));
    const char *name = undashed(v->a, bytes_of(at + 2, n - 2));
    const struct option_alias *alias;
    int index = option_find(bytes_str(name), &alias);
    if (index < 0)
        index = option_find(arena_printf(v->a, "%s.class_name", name), &alias);
    bool is_config = !strcmp(name, "config");
    const char *value = equals ? equals + 1 : NULL;
    const char *next = *i + 1 < argc && strncmp(argv[*i + 1], "--", 2) ? argv[*i + 1] : NULL;
    if (index < 0 && !is_config) {
        unknown_argument(v, line, at, name);
        *i += value == NULL && next != NULL; /* its value, most likely */
        return OK;
    }
    bool is_bool = !is_config && options[index].type == OPTION_BOOL;
    if (value == NULL && is_bool && !is_bool_word(next)) {
        value = "true";
    } else if (value == NULL) {
        if (next == NULL)
            return fail_set(v->fail, ERR_CONFIG, "%s: a value is missing%s%s", at,
                            is_config ? "" : "; allowed: ",
                            is_config ? "" : option_allowed(&options[index], v->a));
        value = next;
        ++*i;
    }
    if (is_config) {
        line->config = value;
        return OK;
    }
    return set_argument(v, index, alias, value, at);
}

static err_t take_arguments(struct config_values *v, int argc, char **argv,
                            struct command_line *line)
{
    for (int i = 1; i < argc; i++) {
        if (!strcmp(argv[i], "--help") || !strcmp(argv[i], "-h"))
            line->help = true;
        else if (!strcmp(argv[i], "--version"))
            line->version = true;
        else if (!strcmp(argv[i], "--print-config"))
            line->print = true;
        else if (!strncmp(argv[i], "--", 2) && argv[i][2])
            TRY(take_argument(v, argc, argv, &i, line));
        else
            return fail_set(v->fail, ERR_CONFIG, "%s: an option (--name) is expected", argv[i]);
    }
    if (line->unknown.n)
        return fail_set(v->fail, ERR_CONFIG, "%.*s", BYTES_FMT(buf_bytes(&line->unknown)));
    return OK;
}

/* --- Meaning ---------------------------------------------------------------------------------- */

const struct option_value *config_value(const struct config_values *v, const char *name)
{
    return &v->of[option_index(name)];
}

const char *config_text(const struct config_values *v, const char *name)
{
    return config_value(v, name)->text;
}

int64_t config_number(const struct config_values *v, const char *name)
{
    return config_value(v, name)->number;
}

const char *config_class(const struct config_values *v, const char *option, const char *fallback)
{
    const char *text = config_text(v, option), *dot = text ? strrchr(text, '.') : NULL;
    return text == NULL || *text == 0 ? fallback : dot ? dot + 1 : text;
}

err_t config_wrong(struct config_values *v, const char *name, const char *what)
{
    const char *at = config_value(v, name)->where;
    if (at == NULL || !strncmp(at, "--", 2))
        return fail_set(v->fail, ERR_CONFIG, "%s: %s", at ? at : name, what);
    return fail_set(v->fail, ERR_CONFIG, "%s: %s: %s", at, name, what);
}

err_t config_unanswered(struct config_values *v, const char *name)
{
    return fail_set(v->fail, ERR_UNAVAILABLE, "%s: no name server has answered for %s", name,
                    config_value(v, name)->shown);
}

void config_show(struct config_values *v, const char *name, const char *text)
{
    v->of[option_index(name)].shown = text;
}

void config_force(struct config_values *v, const char *name, const char *text, const char *where)
{
    struct option_value *value = &v->of[option_index(name)];
    value->text = value->shown = text;
    value->where = where;
}

/* directory, or the only one of data_file_directories. */
static err_t set_directory(struct config_values *v, struct config *c)
{
    c->directory = config_text(v, "directory");
    struct option_value *list = &v->of[option_index("data_file_directories")];
    if (c->directory == NULL && list->where) {
        size_t n = strlen(list->shown);
        if (n <= 2 || strchr(list->shown, ','))
            return config_wrong(v, "data_file_directories",
                                "one directory is expected (Helenus keeps all data in one)");
        c->directory = arena_cstr(v->a, bytes_of(list->shown + 1, n - 2));
        config_show(v, "directory", c->directory);
    }
    if (c->directory == NULL || *c->directory == 0)
        return fail_set(v->fail, ERR_CONFIG, "--directory DIR is required: where the data is kept");
    config_show(v, "data_file_directories",
                arena_cstr(v->a, arena_printf(v->a, "[%s]", c->directory)));
    config_show(v, "commitlog_directory",
                arena_cstr(v->a, arena_printf(v->a, "%s/commitlog", c->directory)));
    return OK;
}

/* The address that an option, or the option of an interface, gives; NULL: neither is set. */
static err_t address_of(struct config_values *v, const char *option, const char *interface,
                        const char *prefer_ipv6, const char **out)
{
    const struct option_value *name = config_value(v, option);
    *out = NULL;
    err_t err = name->text ? address_resolve(name->text, v->a, out) : OK;
    if (err == ERR_UNAVAILABLE)
        return config_unanswered(v, option);
    if (err != OK)
        return config_wrong(
            v, option,
            (const char *)arena_printf(
                v->a, "\"%s\" is neither an IP address nor a known host name", name->text)
                .p);
    if (interface == NULL || config_text(v, interface) == NULL)
        return OK;
    if (name->text)
        return config_wrong(v, interface,
                            (const char *)arena_printf(
                                v->a, "%s is also set: only one of the two is allowed", option)
                                .p);
    if (address_of_interface(config_text(v, interface), config_number(v, prefer_ipv6) != 0, v->a,
                             out) != OK)
        return config_wrong(v, interface, "there is no interface of that name that has an address");
    return OK;
}

static err_t check_open(struct config_values *v, const char *name, const char *interface,
                        const char *address, const char *what)
{
    if (config_number(v, "allow_open_access") || address_is_loopback(address))
        return OK;
    const char *given = config_value(v, name)->text        ? name
                        : config_value(v, interface)->text ? interface
                                                           : name;
    return config_wrong(
        v, given,
        (const char *)arena_printf(v->a,
                                   "%s is not a loopback address, and there is no %s: add "
                                   "--allow-open-access to give access to anyone who can reach it",
                                   address, what)
            .p);
}

static err_t set_addresses(struct config_values *v, struct config *c)
{
    TRY(address_of(v, "listen_address", "listen_interface", "listen_interface_prefer_ipv6",
                   &c->listen_address));
    TRY(address_of(v, "rpc_address", "rpc_interface", "rpc_interface_prefer_ipv6",
                   &c->rpc_address));
    TRY(address_of(v, "broadcast_address", NULL, NULL, &c->broadcast_address));
    TRY(address_of(v, "broadcast_rpc_address", NULL, NULL, &c->broadcast_rpc_address));
    if (c->rpc_address == NULL)
        c->rpc_address = c->listen_address ? c->listen_address : "127.0.0.1";
    bool wild = address_is_wildcard(c->rpc_address);
    if (c->listen_address && address_is_wildcard(c->listen_address))
        return config_wrong(v, "listen_address",
                            "an address of this machine is expected, not a wildcard");
    if (c->broadcast_address && address_is_wildcard(c->broadcast_address))
        return config_wrong(v, "broadcast_address",
                            "an address of this machine is expected, not a wildcard");
    if (c->broadcast_rpc_address && address_is_wildcard(c->broadcast_rpc_address))
        return config_wrong(v, "broadcast_rpc_address",
                            "an address of this machine is expected, not a wildcard");
    if (!c->access.authenticates)
        TRY(check_open(v, "rpc_address", "rpc_interface", c->rpc_address,
                       "authenticator that asks clients for a password"));
    if (wild && c->broadcast_rpc_address == NULL && c->listen_address == NULL)
        return config_wrong(v, "rpc_address",
                            "with a wildcard address, broadcast_rpc_address must be set to the "
                            "address that clients should use");
    if (c->broadcast_rpc_address == NULL)
        c->broadcast_rpc_address = wild ? c->listen_address : c->rpc_address;
    if (c->listen_address == NULL)
        c->listen_address = c->broadcast_rpc_address;
    if (c->internode_optional)
        TRY(check_open(v, "listen_address", "listen_interface", c->listen_address,
                       "TLS requirement for other nodes (server_encryption_options.optional)"));
    if (c->broadcast_address == NULL)
        c->broadcast_address = c->listen_address;
    config_show(v, "listen_address", c->listen_address);
    config_show(v, "rpc_address", c->rpc_address);
    config_show(v, "broadcast_address", c->broadcast_address);
    config_show(v, "broadcast_rpc_address", c->broadcast_rpc_address);
    return OK;
}

static err_t set_ports(struct config_values *v, struct config *c)
{
    const char *aware = "native_shard_aware_transport_port";
    if (config_text(v, aware))
        c->native_shard_aware_transport_port = (uint16_t)config_number(v, aware);
    else
        c->native_shard_aware_transport_port = c->native_transport_port == 9042 ? 19042 : 0;
    config_show(v, aware,
                (const char *)arena_printf(v->a, "%u", c->native_shard_aware_transport_port).p);
    if (c->native_shard_aware_transport_port == c->native_transport_port)
        return config_wrong(v, aware, "it is the same as native_transport_port");
    return OK;
}

/* Those of admin_hosts, and the name that stands for the address. */
static void set_admin_hosts(struct config_values *v, struct config *c)
{
    size_t n;
    const struct bytes *given = config_yaml_list(config_value(v, "admin_hosts"), v->a, &n);
    struct bytes *hosts = arena_array(v->a, struct bytes, n + 1);
    if (n)
        memcpy(hosts, given, n * sizeof *hosts);
    if (config_text(v, "admin_address"))
        hosts[n++] = bytes_str(config_text(v, "admin_address"));
    c->admin_hosts = hosts;
    c->admin_hosts_count = n;
}

/* Whoever reaches it may read all that it shows, so it leaves this machine only when that is asked
 * for. */
static err_t set_admin(struct config_values *v, struct config *c)
{
    TRY(address_of(v, "admin_address", NULL, NULL, &c->admin_address));
    if (c->admin_address == NULL)
        c->admin_address = address_is_loopback(c->listen_address) ? c->listen_address : "127.0.0.1";
    set_admin_hosts(v, c);
    config_show(v, "admin_address", c->admin_address);
    const uint16_t others[] = {c->native_transport_port, c->native_shard_aware_transport_port,
                               c->storage_port, c->dynamodb_port};
    for (size_t i = 0; c->dynamodb_port && i + 1 < sizeof others / sizeof *others; i++)
        if (c->dynamodb_port == others[i])
            return config_wrong(v, "dynamodb_port", "it is the same as another port of this node");
    for (size_t i = 0; c->admin_port && i < sizeof others / sizeof *others; i++)
        if (c->admin_port == others[i])
            return config_wrong(v, "admin_port", "it is the same as another port of this node");
    for (size_t i = 0; c->probe_port && i < sizeof others / sizeof *others; i++)
        if (c->probe_port == others[i] || c->probe_port == c->admin_port)
            return config_wrong(v, "probe_port", "it is the same as another port of this node");
    return OK;
}

/* Cassandra's classes are accepted, with or without their package. */
/* Earlier releases ignored the option, so no class keeps a node from starting. */
static void set_log_compression(struct config_values *v, struct config *c)
{
    const char *class = config_class(v, "commitlog_compression.class_name", "LZ4Compressor");
    c->compresses_log = strcmp(class, "NoopCompressor") != 0;
    if (c->compresses_log && strcmp(class, "LZ4Compressor") != 0)
        log_warn("config", "commitlog_compression: LZ4 is used instead of %s", class);
}

static err_t set_storage(struct config_values *v, struct config *c)
{
    static const enum sync_mode modes[] = {SYNC_GROUP, SYNC_PERIODIC, SYNC_BATCH};
    int64_t heap = config_number(v, "memtable_heap_space"),
            offheap = config_number(v, "memtable_offheap_space"), sum;
    if (__builtin_add_overflow(heap, offheap, &sum) || sum < 1 << 20)
        return config_wrong(v, "memtable_heap_space",
                            "together with memtable_offheap_space at least 1MiB is needed");
    c->memtable_bytes = (size_t)sum;
    c->runs_from_bytes =
        config_text(v, "sorted_runs_from_size") ? config_number(v, "sorted_runs_from_size") : -1;
    c->reserve_bytes = config_text(v, "disk_reserve") ? config_number(v, "disk_reserve") : -1;
    if (c->log.total_bytes_max < 2 * c->log.segment_bytes)
        return config_wrong(
            v,
            config_value(v, "commitlog_total_space")->where ? "commitlog_total_space"
                                                            : "commitlog_segment_size",
            "commitlog_total_space must have room for two segments of commitlog_segment_size");
    c->commitlog_sync = modes[config_number(v, "commitlog_sync")];
    const char *access = config_text(v, "commitlog_disk_access_mode");
    c->log.syncs_seldom = c->commitlog_sync == SYNC_PERIODIC;
    c->log.is_direct =
        !c->log.syncs_seldom && (!strcasecmp(access, "auto") || !strcasecmp(access, "direct"));
    const char *lag = "periodic_commitlog_sync_lag_block";
    c->commitlog_lag_block_us =
        config_text(v, lag) ? config_number(v, lag) : c->commitlog_sync_period_us * 3 / 2;
    return OK;
}

/* -1, "no bound", is 0 in struct config; a bound of 0 would refuse everybody, and Cassandra takes
 * it as none too. */
static uint32_t bound_of(const struct config_values *v, const char *name)
{
    int64_t n = config_number(v, name);
    return n < 0 ? 0 : (uint32_t)n;
}

static void set_clients(const struct config_values *v, struct config *c)
{
    c->limits.refuses_transactions = config_number(v, "accord.enabled") == 0;
    c->connections_max = bound_of(v, "native_transport_max_concurrent_connections");
    c->connections_per_ip_max = bound_of(v, "native_transport_max_concurrent_connections_per_ip");
}

static err_t set_names(struct config_values *v, struct config *c)
{
    c->cluster_name = config_text(v, "cluster_name");
    c->control.index_class = config_text(v, "default_secondary_index");
    if (*c->cluster_name == 0)
        return config_wrong(v, "cluster_name", "it must not be empty");
    const char *clone = config_text(v, "clone_as");
    c->control.clones = clone && *clone;
    if (c->control.clones && strlen(clone) > METADATA_NAME_MAX)
        return config_wrong(v, "clone_as", "a name has at most 255 bytes");
    if (c->control.clones)
        c->cluster_name = clone;
    return OK;
}

/* What system_views.settings shows of an option: no keys, no passwords, no paths of such. A class
 * can be given anything as a parameter, so all are hidden but those that name the seeds. */
static struct bytes shown_of(const struct config_values *v, int option)
{
    const char *name = options[option].name;
    const char *shown = v->of[option].shown, *last = strrchr(name, '.');
    bool is_parameter = last && !strcmp(last, ".parameters") && shown && strcmp(shown, "{}") != 0 &&
                        strcmp(name, "seed_provider.parameters") != 0;
    if (strstr(name, "keystore") || strstr(name, "truststore") || strstr(name, "salted_password") ||
        is_parameter)
        shown = "<REDACTED>";
    return shown ? bytes_str(shown) : BYTES_NULL;
}

/* Every option under every name of it. */
static void set_settings(const struct config_values *v, struct config *c)
{
    size_t count = OPTIONS_COUNT + option_aliases_count + option_shown_count;
    struct setting *s = arena_array(v->a, struct setting, count);
    size_t n = 0;
    for (int i = 0; i < OPTIONS_COUNT; i++)
        s[n++] = (struct setting){bytes_str(options[i].name), shown_of(v, i)};
    for (size_t i = 0; i < option_aliases_count; i++) {
        const struct option_alias *x = &option_aliases[i];
        s[n++] = (struct setting){bytes_str(x->name),
                                  option_alias_shown(x, config_value(v, x->option), v->a)};
    }
    for (size_t i = 0; i < option_shown_count; i++)
        s[n++] = (struct setting){bytes_str(option_shown[i].name),
                                  shown_of(v, option_index(option_shown[i].option))};
    c->settings = s;
    c->settings_count = n;
}

/* True if an option that is refused says no more than what holds without it. */
static bool says_off(const struct option *o, const struct option_value *v)
{
    if (v->text == NULL || *v->text == 0 || (o->fallback && !strcmp(v->text, o->fallback)))
        return true;
    if (o->type == OPTION_BOOL)
        return o->fallback == NULL && v->number == 0;
    const char *name = strrchr(v->text, '.');
    return o->type == OPTION_STRING && !strcmp(name ? name + 1 : v->text, o->allowed);
}

/* A promise of safety that is not kept would leave a node open that its owner believes closed. All
 * of them are named, a line each. */
static err_t refuse_promises(struct config_values *v)
{
    struct buf lines = buf_in(v->a);
    for (int i = 0; i < OPTIONS_COUNT; i++) {
        if (!options[i].refused || says_off(&options[i], &v->of[i]))
            continue;
        err_t err = config_wrong(v, options[i].name, options[i].help);
        ensure(err == ERR_CONFIG);
        buf_printf(&lines, "%s%.*s", lines.n ? "\n" : "", BYTES_FMT(v->fail->message));
    }
    return lines.n ? fail_set(v->fail, ERR_CONFIG, "%.*s", BYTES_FMT(buf_bytes(&lines))) : OK;
}

enum { LOG_MIB_MIN = 1024, LOG_MIB_MAX = 8192, REPLAY_MS = 7000 };

static void set_default(struct config_values *v, const char *name, struct bytes text)
{
    int index = option_index(name);
    if (v->of[index].where == NULL)
        ensure(option_parse(&options[index], text, v->a, &v->of[index], NULL) == OK);
}

static void set_default_mib(struct config_values *v, const char *name, uint64_t mib)
{
    set_default(v, name, arena_printf(v->a, "%lluMiB", (unsigned long long)(mib ? mib : 1)));
}

static uint64_t mib_of(const struct config_values *v, const char *name)
{
    return (uint64_t)v->of[option_index(name)].number >> 20;
}

static void raise_default_mib(struct config_values *v, const char *name, uint64_t mib)
{
    if (mib > mib_of(v, name))
        set_default_mib(v, name, mib);
}

/* A small container without a CPU limit may see all cores of a large host. Their shards would take
 * much of its memory. */
static uint32_t usual_loops(struct machine m)
{
    enum { BYTES_PER_LOOP = 128 << 20, ALWAYS_ALLOWED = 16 };
    uint64_t most = m.memory_bytes / BYTES_PER_LOOP;
    most = most > ALWAYS_ALLOWED ? most : ALWAYS_ALLOWED;
    return m.cores < most ? m.cores : (uint32_t)most;
}

uint32_t config_fit_cores(struct config_values *v, struct machine m)
{
    uint32_t given = (uint32_t)config_number(v, "loops"), loops = given ? given : usual_loops(m);
    if (loops > config_number(v, "shards"))
        set_default(v, "shards", arena_printf(v->a, "%u", loops));
    return loops;
}

/* The more rows a flush brings, the fewer pages it writes for each. But they are replayed after a
 * crash, so there is an end to it. More loops replay faster, until the disk is the limit. */
static uint64_t memtables_mib_max(uint32_t loops)
{
    enum { PER_LOOP = 256, LEAST = 2048, MOST = 4096 };
    uint64_t mib = (uint64_t)loops * PER_LOOP;
    return mib < LEAST ? LEAST : mib > MOST ? MOST : mib;
}

static void grow_with_memory(struct config_values *v, uint64_t memory_mib, uint32_t loops)
{
    uint64_t eighth = memory_mib / 8, most = memtables_mib_max(loops);
    raise_default_mib(v, "memtable_heap_space", eighth < most ? eighth : most);
    raise_default_mib(v, "vector_index_memory", memory_mib / 16);
    raise_default_mib(v, "native_transport_max_request_data_in_flight", memory_mib / 64);
}

/* The log has room for what is in memtables: else they are flushed before they are full. */
static void fit_log(struct config_values *v)
{
    uint64_t mib = 2 * (mib_of(v, "memtable_heap_space") + mib_of(v, "memtable_offheap_space"));
    raise_default_mib(v, "commitlog_total_space", mib < LOG_MIB_MAX ? mib : LOG_MIB_MAX);
}

/* A start after a crash is to take at most 10 s. The rest of that time is for the error of the
 * estimate, and for what is written while a flush is under way. An operator who has set the size of
 * the log gets that size, and one who has asked for larger memtables can fill them. */
static int64_t replay_us_max(const struct config_values *v, uint32_t loops)
{
    uint64_t mib = mib_of(v, "memtable_heap_space") + mib_of(v, "memtable_offheap_space");
    if (config_value(v, "commitlog_total_space")->where)
        return 0;
    uint64_t usual = memtables_mib_max(loops);
    return (int64_t)(REPLAY_MS * (mib > usual ? mib : usual) / usual) * 1000;
}

/* A small disk would be full of log before that is trimmed. */
void config_fit_disk(struct config_values *v, uint64_t disk_bytes)
{
    uint64_t mib = disk_bytes / 4 >> 20, segments = 2 * mib_of(v, "commitlog_segment_size");
    mib = mib > LOG_MIB_MIN ? mib : LOG_MIB_MIN;
    mib = mib > segments ? mib : segments;
    if (mib_of(v, "commitlog_total_space") > mib)
        set_default_mib(v, "commitlog_total_space", mib);
}

/* The other defaults are for a machine with some GiB of memory. Where the process may use less,
 * each is at most a part of that. */
void config_fit_memory(struct config_values *v, uint64_t memory_bytes, uint32_t loops)
{
    static const struct {
        const char *name;
        unsigned part;
    } shares[] = {
        {"memtable_heap_space", 4},
        {"vector_index_memory", 8},
        {"prepared_statements_cache_size", 16},
        {"native_transport_max_request_data_in_flight", 8},
        {"internode_application_send_queue_reserve_global_capacity", 8},
        {"internode_application_receive_queue_reserve_global_capacity", 8},
    };
    grow_with_memory(v, memory_bytes >> 20, loops);
    for (size_t i = 0; i < sizeof shares / sizeof *shares; i++) {
        uint64_t most_mib = memory_bytes / shares[i].part >> 20;
        if (mib_of(v, shares[i].name) > most_mib)
            set_default_mib(v, shares[i].name, most_mib);
    }
    fit_log(v);
}

/* What a field gets of a value, by its type. */
#define NUMBER_FOR(field, value) _Generic(field, double: (value)->real, default: (value)->number)

/* Sets the fields that options.def names. */
static void set_fields(const struct config_values *v, struct config *c)
{
    const struct option_value *value = v->of;
#define WORKS
#define NO_EFFECT
#define REFUSED
#define SETS(field)                                   c->field = NUMBER_FOR(c->field, value);
#define SETS_S(field)                                 c->field = value->number / 1000000;
#define X(name, type, allowed, default, effect, help) effect value++;
#include "server/config/options.def"
    ensure(value == v->of + OPTIONS_COUNT);
}

static err_t set_config(struct config_values *v, struct config *c)
{
    TRY(refuse_promises(v));
    struct machine machine = machine_of_process();
    uint32_t loops = config_fit_cores(v, machine);
    config_fit_memory(v, machine.memory_bytes, loops);
    *c = (struct config){.loops = loops, .memory_bytes = machine.memory_bytes};
    set_fields(v, c);
    log_set_format(c->log_format); /* what follows may warn */
    TRY(config_set_s3(v, c));
    TRY(set_names(v, c));
    TRY(config_set_access(v, c));
    config_set_audit(v, c);
    TRY(config_set_guardrails(v, c));
    TRY(set_addresses(v, c));
    TRY(set_ports(v, c));
    TRY(config_set_place(v, c));
    TRY(config_set_tls(v, c));
    TRY(set_admin(v, c));
    TRY(config_set_cluster(v, c));
    TRY(config_set_auto_repair(v, c));
    TRY(set_storage(v, c));
    set_log_compression(v, c);
    set_clients(v, c);
    TRY(set_directory(v, c));
    config_fit_disk(v, machine_disk_bytes(c->directory));
    c->log.total_bytes_max = (size_t)config_number(v, "commitlog_total_space");
    c->log.replay_us_max = replay_us_max(v, loops);
    set_settings(v, c);
    return OK;
}

static void say(struct bytes text)
{
    fwrite(text.p, 1, text.n, stdout);
    fflush(stdout);
}

err_t config_load(int argc, char **argv, struct arena *a, struct config *out, bool *exit_now,
                  struct fail *fail)
{
    struct config_values *v = arena_new(a, struct config_values),
                         *file = arena_new(a, struct config_values);
    struct command_line line = {.unknown = buf_in(a)};
    config_values_init(v, a, fail);
    TRY(take_arguments(v, argc, argv, &line));
    *exit_now = line.help || line.version || line.print;
    if (line.help || line.version) {
        say(line.help ? config_help(a) : bytes_str("helenusd " HELENUS_BUILD "\n"));
        return OK;
    }
    if (line.config) {
        config_values_init(file, a, fail);
        TRY(config_file(file, line.config));
        for (int i = 0; i < OPTIONS_COUNT; i++)
            if (v->of[i].where == NULL)
                v->of[i] = file->of[i];
        memcpy(v->gone, file->gone, sizeof v->gone);
    }
    v->file = line.config;
    TRY(set_config(v, out));
    config_warn_of_names(out);
    if (line.print) {
        say(config_print(v, a));
        return OK;
    }
    log_set_level(out->log_level);
    log_set_node(out->listen_address);
    config_warn(v, out);
    return OK;
}
