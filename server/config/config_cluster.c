/* The configuration of a node among others: whom it asks (seeds), its tokens, hints, and what goes
 * between nodes. */
#include "server/config/config.h"

#include "cql/types/value.h"
#include "server/config/config_values.h"

#include <math.h>
#include <stdlib.h>
#include <unistd.h>

static err_t wrong_printf(struct config_values *v, const char *name, struct bytes text)
{
    return config_wrong(v, name, arena_cstr(v->a, text));
}

static bool is_given(const struct config_values *v, const char *name)
{
    return config_value(v, name)->where != NULL;
}

/* --- Whom it asks ----------------------------------------------------------------------------- */

/* The next part of a text set apart by commas, without the spaces around it. False: there is
 * none. */
static bool next_part(struct bytes *text, struct bytes *part)
{
    if (text->p == NULL)
        return false;
    const uint8_t *comma = text->n ? memchr(text->p, ',', text->n) : NULL;
    *part = bytes_of(text->p, comma ? (size_t)(comma - text->p) : text->n);
    *text = comma ? bytes_skip(*text, part->n + 1) : BYTES_NULL;
    while (part->n && part->p[0] == ' ')
        *part = bytes_skip(*part, 1);
    while (part->n && part->p[part->n - 1] == ' ')
        part->n--;
    return true;
}

static struct seed_names seed_names_of(struct config_values *v, const struct config *c,
                                       const char *text)
{
    const char **names = arena_array(v->a, const char *, strlen(text) / 2 + 1);
    struct seed_names n = {
        .names = names,
        .listen = address_of_text(c->listen_address, c->storage_port),
        .broadcast = c->internode_address,
        .own_names = {config_text(v, "listen_address"), config_text(v, "broadcast_address")}};
    if (n.own_names[0] == NULL)
        n.own_names[0] = config_text(v, "rpc_address");
    for (struct bytes rest = bytes_str(text), part; next_part(&rest, &part);)
        if (part.n)
            names[n.count++] = arena_cstr(v->a, part);
    return n;
}

static bool has_key(struct config_values *v, const struct config *c)
{
    struct bytes own = arena_printf(v->a, "%s/internode.key", c->directory ? c->directory : "");
    return access(c->internode_key_file ? c->internode_key_file : (const char *)own.p, F_OK) == 0;
}

/* A name that is not known may come to be, and is resolved again later. But a node without a key
 * must know at once whether it is the first seed, which draws one. */
static err_t take_seeds(struct config_values *v, struct config *c, const char *option,
                        const char *text)
{
    c->seed_names = seed_names_of(v, c, text);
    struct seeds s = seeds_resolve(&c->seed_names, v->a);
    bool is_unanswered = false;
    for (size_t i = 0; i < c->seed_names.count; i++) {
        const char *seed = c->seed_names.names[i];
        if (s.errors[i] == ERR_INVALID)
            return wrong_printf(
                v, option,
                arena_printf(v->a, "\"%s\" is not of the form ADDRESS or ADDRESS:PORT", seed));
        if (s.errors[i] == ERR_FULL)
            return wrong_printf(v, option, arena_printf(v->a, "at most %d are allowed", SEEDS_MAX));
        is_unanswered |= s.errors[i] == ERR_UNAVAILABLE;
        if (s.errors[i] != OK)
            log_warn("config", "%s: \"%s\" %s: passed over for now", option, seed,
                     s.errors[i] == ERR_UNAVAILABLE
                         ? "gets no answer from a name server"
                         : "is neither an IP address nor a known host name");
    }
    if (s.count == 0 && !(s.has_names && has_key(v, c)))
        return is_unanswered
                   ? config_unanswered(v, option)
                   : wrong_printf(v, option,
                                  arena_printf(v->a,
                                               "\"%s\": the list contains no address of a node",
                                               text));
    c->has_named_seeds = s.has_names;
    c->control.seeds = s.all;
    c->control.seeds_count = s.count;
    c->control.lacks_seeds = s.is_incomplete;
    return OK;
}

static bool is_of_command_line(const struct option_value *v)
{
    return v->where && !strncmp(v->where, "--", 2);
}

/* SimpleSeedProvider is the only one. */
static err_t seeds_of_provider(struct config_values *v, const char **out)
{
    static const char parameters[] = "seed_provider.parameters";
    const char *class = config_text(v, "seed_provider.class_name"), *other;
    const char *name = class ? strrchr(class, '.') : NULL;
    *out = NULL;
    if (class && *class && strcmp(name ? name + 1 : class, "SimpleSeedProvider") != 0)
        return wrong_printf(
            v, "seed_provider.class_name",
            arena_printf(v->a, "\"%s\" is not supported; allowed: SimpleSeedProvider", class));
    const struct option_value *map = config_value(v, parameters);
    if (map->text == NULL)
        return OK;
    /* A name stands for all its addresses, whatever this says. */
    static const char each[] = "resolve_multiple_ip_addresses_per_dns_record";
    *out = config_yaml_field(map, "seeds", each, v->a, &other);
    if (other)
        return wrong_printf(v, parameters,
                            arena_printf(v->a, "\"%s\" is not known; allowed: seeds", other));
    return OK;
}

static err_t set_seeds(struct config_values *v, struct config *c)
{
    const char *option = "seeds", *text = config_text(v, option), *provided;
    TRY(seeds_of_provider(v, &provided));
    const struct option_value *own = config_value(v, option),
                              *map = config_value(v, "seed_provider.parameters");
    if (text && provided && is_of_command_line(own) == is_of_command_line(map))
        return config_wrong(v, option,
                            "seed_provider also sets seeds: only one of the two is allowed");
    if (provided && (text == NULL || is_of_command_line(map))) {
        option = "seed_provider.parameters";
        text = provided;
    }
    if (text)
        return take_seeds(v, c, option, text);
    c->control.seeds = &c->internode_address; /* it founds a cluster of its own */
    c->control.seeds_count = 1;
    return OK;
}

/* --- Tokens ----------------------------------------------------------------------------------- */

static int token_order(const void *a, const void *b)
{
    const struct token *x = a, *y = b;
    return (x->value > y->value) - (x->value < y->value);
}

static bool parse_token(struct bytes text, struct arena *a, struct token *out)
{
    char *s = arena_cstr(a, text), *end;
    size_t sign = *s == '-' || *s == '+';
    if (s[sign] < '0' || s[sign] > '9')
        return false;
    char again[24];
    out->value = strtoll(s, &end, 10);
    if (*end || end != s + text.n || text.n >= sizeof again)
        return false;
    /* What is out of range comes back as the end of the range, and so differs from what was
     * read. */
    const char *digits = s + sign;
    while (*digits == '0' && digits[1])
        digits++;
    struct bytes back = arena_printf(a, "%lld", (long long)out->value);
    if (back.p[0] == '-')
        back = bytes_skip(back, 1);
    return bytes_equal_str(back, digits);
}

static err_t set_initial_tokens(struct config_values *v, struct config *c, const char *text)
{
    static const char name[] = "initial_token";
    size_t count = 1, n = 0;
    for (const char *p = text; *p; p++)
        count += *p == ',';
    struct token *tokens = arena_array(v->a, struct token, count);
    struct bytes rest = bytes_str(text), part;
    while (next_part(&rest, &part))
        if (!parse_token(part, v->a, &tokens[n++]))
            return wrong_printf(v, name,
                                arena_printf(v->a,
                                             "\"%.*s\" is not a token; allowed: whole numbers from "
                                             "-2^63 to 2^63-1, separated by commas",
                                             BYTES_FMT(part)));
    if (!is_given(v, "num_tokens")) {
        if (count != 1)
            return config_wrong(v, name, "initial_token was set but num_tokens is not!");
        c->control.num_tokens = 1;
        config_force(v, "num_tokens", "1", config_value(v, name)->where);
    }
    if (count != c->control.num_tokens)
        return wrong_printf(v, name,
                            arena_printf(v->a,
                                         "The number of initial tokens (by initial_token) "
                                         "specified (%zu) is different from num_tokens value (%u)",
                                         count, c->control.num_tokens));
    qsort(tokens, count, sizeof *tokens, token_order);
    for (size_t i = 1; i < count; i++)
        if (tokens[i].value == tokens[i - 1].value)
            return wrong_printf(
                v, name,
                arena_printf(v->a, "token %lld is given twice", (long long)tokens[i].value));
    c->control.initial_tokens = tokens;
    c->control.initial_tokens_count = c->control.num_tokens;
    return OK;
}

static err_t set_tokens(struct config_values *v, struct config *c)
{
    const char *text = config_text(v, "initial_token");
    return text ? set_initial_tokens(v, c, text) : OK;
}

/* --- Hints, and replicas to read from --------------------------------------------------------- */

static void set_coordinator(struct config_values *v, struct coord_limits *l)
{
    l->hints_disabled_dcs = config_yaml_list(config_value(v, "hinted_handoff_disabled_datacenters"),
                                             v->a, &l->hints_disabled_dcs_count);
    if (!config_number(v, "dynamic_snitch"))
        l->dynamic_badness_threshold = HUGE_VAL;
    if (l->hint_bytes_max)
        l->hint_bytes = arena_array(v->a, _Atomic int64_t, UINT16_MAX + 1);
}

/* A level that no plain write can have stands for the one that needs the same replicas. */
static void set_ideal_level(struct config_values *v, struct request_limits *l)
{
    const char *name = config_text(v, "ideal_consistency_level");
    enum consistency cl = CL_ANY;
    l->has_ideal_cl = name && consistency_parse(bytes_str(name), &cl);
    l->ideal_cl = cl == CL_SERIAL         ? CL_QUORUM
                  : cl == CL_LOCAL_SERIAL ? CL_LOCAL_QUORUM
                  : cl == CL_NODE_LOCAL   ? CL_ONE
                                          : cl;
}

static err_t set_replaced(struct config_values *v, struct config *c)
{
    static const char name[] = "replace_address_first_boot";
    const char *text = config_text(v, name);
    struct replaced *r = &c->control.replaces;
    if (text == NULL || *text == 0)
        return OK;
    if (uuid_parse(bytes_str(text), r->host_id.b) && replaced_is_any(r))
        return OK;
    *r = (struct replaced){0};
    err_t err = address_of_endpoint(text, c->storage_port, v->a, &r->address);
    if (err == ERR_UNAVAILABLE)
        return config_unanswered(v, name);
    if (err != OK)
        return wrong_printf(
            v, name, arena_printf(v->a, "\"%s\" is not the address of a node, or a host id", text));
    return OK;
}

err_t config_set_cluster(struct config_values *v, struct config *c)
{
    c->internode_address = address_of_text(c->broadcast_address, c->storage_port);
    c->native_address = address_of_text(c->broadcast_rpc_address, c->native_transport_port);
    if (c->storage_port == c->native_transport_port && !strcmp(c->listen_address, c->rpc_address))
        return config_wrong(v, "storage_port", "it is the same as native_transport_port");
    const char *key = config_text(v, "internode_key_file");
    c->internode_key_file = key && *key ? key : NULL;
    TRY(set_seeds(v, c));
    TRY(set_tokens(v, c));
    TRY(set_replaced(v, c));
    c->control.never_founds = !config_number(v, "create_cluster");
    set_ideal_level(v, &c->limits);
    set_coordinator(v, &c->coord_limits);
    return OK;
}
