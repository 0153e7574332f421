/* Options and lines of `nodetool repair`. See options.h. */
#include "repair/options.h"

#include "cql/base/ascii.h"
#include "cql/schema/cdc.h"
#include "cql/schema/rounds.h"
#include "cql/types/value.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

void repair_options_init(struct repair_options *o, struct arena *a)
{
    *o = (struct repair_options){
        .arena = a, .parallelism = REPAIR_PARALLEL, .repair_paxos = true, .job_threads = 1};
}

/* --- One option ------------------------------------------------------------------------------- */

/* The text up to the next sep; *rest is what is behind it, null at the end. */
static struct bytes next_item(struct bytes *rest, char sep)
{
    struct bytes item = *rest;
    const uint8_t *at = rest->n ? memchr(rest->p, sep, rest->n) : NULL;
    if (at == NULL) {
        *rest = BYTES_NULL;
    } else {
        item.n = (size_t)(at - rest->p);
        *rest = bytes_skip(*rest, item.n + 1);
    }
    return ascii_trim(item, " \t");
}

/* Like Java's Long.parseLong(), it takes either sign, and leading zeros. */
static bool parse_i64(struct bytes b, int64_t *out)
{
    char text[64], *end;
    if (b.n == 0 || b.n >= sizeof text ||
        (b.p[0] != '-' && b.p[0] != '+' && (b.p[0] < '0' || b.p[0] > '9')))
        return false;
    memcpy(text, b.p, b.n);
    text[b.n] = 0;
    errno = 0;
    *out = strtoll(text, &end, 10);
    return errno == 0 && *end == 0;
}

static err_t set_names(struct repair_options *o, struct repair_names *out, struct bytes value,
                       struct fail *fail)
{
    struct bytes *items = arena_array(o->arena, struct bytes, REPAIR_OPTION_LIST_MAX);
    size_t count = 0;
    value = ascii_trim(value, " \t");
    for (struct bytes rest = value; value.n && rest.p;) {
        struct bytes item = next_item(&rest, ',');
        if (item.n == 0)
            continue;
        if (count == REPAIR_OPTION_LIST_MAX)
            return fail_set(fail, ERR_INVALID, "More than %d names in one repair option",
                            REPAIR_OPTION_LIST_MAX);
        items[count++] = arena_dup(o->arena, item);
    }
    *out = (struct repair_names){items, count};
    return OK;
}

static void add_range(struct repair_range *ranges, size_t *count, int64_t after, int64_t to)
{
    if (after < to)
        ranges[(*count)++] = (struct repair_range){{after}, {to}};
}

/* "a:b,c:d", as -st and -et give it. The least token stands for both ends of the ring. */
static err_t set_ranges(struct repair_options *o, struct bytes value, struct fail *fail)
{
    struct repair_range *ranges =
        arena_array(o->arena, struct repair_range, REPAIR_OPTION_RANGES_MAX + 2);
    size_t count = 0;
    value = ascii_trim(value, " \t");
    for (struct bytes rest = value; value.n && rest.p;) {
        struct bytes item = next_item(&rest, ','), to_text = item;
        if (item.n == 0)
            continue;
        struct bytes from_text = next_item(&to_text, ':');
        int64_t from, to;
        if (!parse_i64(from_text, &from) || !to_text.p ||
            !parse_i64(ascii_trim(to_text, " \t"), &to))
            return fail_set(fail, ERR_INVALID, "Invalid token range %.*s", BYTES_FMT(item));
        if (from == to)
            return fail_set(fail, ERR_INVALID, "Start and end tokens must be different.");
        if (count >= REPAIR_OPTION_RANGES_MAX)
            return fail_set(fail, ERR_INVALID, "More than %d token ranges",
                            REPAIR_OPTION_RANGES_MAX);
        if (from < to) {
            add_range(ranges, &count, from, to);
        } else {
            add_range(ranges, &count, from, INT64_MAX);
            add_range(ranges, &count, INT64_MIN, to);
        }
    }
    o->ranges = ranges;
    o->ranges_count = count;
    return OK;
}

static err_t set_bool(bool *out, struct bytes name, struct bytes value, struct fail *fail)
{
    value = ascii_trim(value, " \t");
    if (!bytes_equal_nocase(value, bytes_str("true")) &&
        !bytes_equal_nocase(value, bytes_str("false")))
        return fail_set(fail, ERR_INVALID, "%.*s must be true or false, not %.*s", BYTES_FMT(name),
                        BYTES_FMT(value));
    *out = value.n == 4;
    return OK;
}

static const char *const parallelism_names[] = {[REPAIR_SEQUENTIAL] = "sequential",
                                                [REPAIR_PARALLEL] = "parallel",
                                                [REPAIR_DC_PARALLEL] = "dc_parallel"};
static const char *const preview_names[] = {[REPAIR_PREVIEW_NONE] = "NONE",
                                            [REPAIR_PREVIEW_ALL] = "ALL",
                                            [REPAIR_PREVIEW_UNREPAIRED] = "UNREPAIRED",
                                            [REPAIR_PREVIEW_REPAIRED] = "REPAIRED"};

/* The name's index, or count. */
static size_t name_index(const char *const *names, size_t count, struct bytes value)
{
    size_t i = 0;
    while (i < count && !bytes_equal_nocase(ascii_trim(value, " \t"), bytes_str(names[i])))
        i++;
    return i;
}

static err_t set_parallelism(struct repair_options *o, struct bytes value, struct fail *fail)
{
    size_t i = name_index(parallelism_names, 3, value);
    if (i == 3)
        return fail_set(fail, ERR_INVALID, "Unknown repair parallelism %.*s", BYTES_FMT(value));
    o->parallelism = (enum repair_parallelism)i;
    return OK;
}

static err_t set_preview(struct repair_options *o, struct bytes value, struct fail *fail)
{
    size_t i = name_index(preview_names, 4, value);
    if (i == 4)
        return fail_set(fail, ERR_INVALID, "Unknown kind of preview %.*s", BYTES_FMT(value));
    o->preview = (enum repair_preview)i;
    return OK;
}

static err_t set_job_threads(struct repair_options *o, struct bytes value, struct fail *fail)
{
    int64_t n;
    if (!parse_i64(ascii_trim(value, " \t"), &n) || n < 1)
        return fail_set(fail, ERR_INVALID, "Invalid number of job threads: %.*s", BYTES_FMT(value));
    if (n > REPAIR_JOB_THREADS_MAX)
        return fail_set(fail, ERR_INVALID, "Too many job threads. Max is %d",
                        REPAIR_JOB_THREADS_MAX);
    o->job_threads = (int)n;
    return OK;
}

err_t repair_options_set(struct repair_options *o, struct bytes name, struct bytes value,
                         struct fail *fail)
{
    bool ignored;
    struct {
        const char *name;
        bool *to;
    } const flags[] = {{"primaryRange", &o->primary_range},
                       {"incremental", &o->incremental},
                       {"trace", &o->trace},
                       {"pullRepair", &o->pull},
                       {"forceRepair", &o->force},
                       {"optimiseStreams", &o->optimise_streams},
                       {"ignoreUnreplicatedKeyspaces", &o->ignore_unreplicated_keyspaces},
                       {"repairPaxos", &o->repair_paxos},
                       {"paxosOnly", &o->paxos_only},
                       {"sub_range_repair", &ignored}};
    for (size_t i = 0; i < sizeof flags / sizeof *flags; i++)
        if (bytes_equal_str(name, flags[i].name))
            return set_bool(flags[i].to, name, value, fail);
    if (bytes_equal_str(name, "parallelism"))
        return set_parallelism(o, value, fail);
    if (bytes_equal_str(name, "previewKind"))
        return set_preview(o, value, fail);
    if (bytes_equal_str(name, "jobThreads"))
        return set_job_threads(o, value, fail);
    if (bytes_equal_str(name, "ranges"))
        return set_ranges(o, value, fail);
    if (bytes_equal_str(name, "columnFamilies"))
        return set_names(o, &o->tables, value, fail);
    if (bytes_equal_str(name, "dataCenters"))
        return set_names(o, &o->dcs, value, fail);
    if (bytes_equal_str(name, "hosts"))
        return set_names(o, &o->hosts, value, fail);
    return fail_set(fail, ERR_INVALID, "Unknown repair option: %.*s", BYTES_FMT(name));
}

/* --- All of them ------------------------------------------------------------------------------ */

err_t repair_options_check(const struct repair_options *o, struct bytes local_dc, struct fail *fail)
{
    bool only_local = o->dcs.count == 1 && bytes_equal(o->dcs.items[0], local_dc);
    if (o->dcs.count && o->hosts.count)
        return fail_set(fail, ERR_INVALID, "Cannot combine -dc and -hosts options.");
    if (o->primary_range && ((o->dcs.count && !only_local) || o->hosts.count))
        return fail_set(fail, ERR_INVALID,
                        "You need to run primary range repair on all nodes in the cluster.");
    if (o->paxos_only && (!o->repair_paxos || o->preview != REPAIR_PREVIEW_NONE))
        return fail_set(fail, ERR_INVALID,
                        "Cannot combine --paxos-only with --skip-paxos, --preview or --validate.");
    if (o->pull && o->hosts.count != 2)
        return fail_set(fail, ERR_INVALID,
                        "Pull repair can only be performed between two hosts. Please specify two "
                        "hosts, one of which must be this host.");
    if (o->pull && o->ranges_count == 0)
        return fail_set(fail, ERR_INVALID,
                        "Token ranges must be specified when performing pull repair. Please "
                        "specify at least one token range which both hosts have in common.");
    return OK;
}

static int table_compare(const void *a, const void *b)
{
    const struct table *x = *(const struct table *const *)a, *y = *(const struct table *const *)b;
    return bytes_compare(x->name, y->name);
}

static void add_table(const struct table **list, size_t *n, const struct table *t)
{
    if (t && table_traits(t)->is_repaired)
        list[(*n)++] = t;
}

/* A table is repaired with its log, or replicas would have changes that they do not tell of. */
err_t repair_options_tables(const struct repair_options *o, const struct schema *schema,
                            const struct keyspace *ks, const struct table ***out, size_t *count,
                            struct fail *fail)
{
    size_t n = 0, max = o->tables.count ? o->tables.count : schema_tables_count(schema, ks);
    const struct table **list = arena_array(o->arena, const struct table *, 2 * max + 1);
    for (size_t i = 0, next = 0; i < max; i++) {
        const struct table *t = o->tables.count ? schema_table(schema, ks->name, o->tables.items[i])
                                                : schema_next_table(schema, ks, &next);
        if (t == NULL)
            return fail_set(fail, ERR_INVALID, "Unknown keyspace/cf pair (%.*s.%.*s)",
                            BYTES_FMT(ks->name), BYTES_FMT(o->tables.items[i]));
        if (o->paxos_only || (o->tables.count == 0 && table_is_rounds(t)))
            continue;
        add_table(list, &n, t);
        add_table(list, &n, cdc_log_of(schema, t));
    }
    if (o->repair_paxos)
        add_table(list, &n, rounds_in_use(schema, ks->name));
    if (n)
        qsort(list, n, sizeof *list, table_compare);
    *out = list;
    *count = 0;
    for (size_t i = 0; i < n; i++) /* each once */
        if (i == 0 || list[i] != list[i - 1])
            list[(*count)++] = list[i];
    return OK;
}

err_t repair_options_ranges(const struct repair_options *o, const struct keyspace *ks,
                            const struct repair_range *mine, size_t mine_count,
                            struct repair_range **out, size_t *count, struct fail *fail)
{
    size_t n = o->ranges_count ? o->ranges_count : mine_count;
    const struct repair_range *from = o->ranges_count ? o->ranges : mine;
    struct repair_range *list = arena_array(o->arena, struct repair_range, n);
    if (n)
        memcpy(list, from, n * sizeof *list);
    *out = list;
    *count = o->ranges_count ? 0 : n;
    for (size_t i = 0; i < o->ranges_count; i++) {
        /* Ranges of ours that touch are as good as one. */
        int64_t at = list[i].after.value;
        const struct repair_range *meets = NULL;
        for (size_t k = 0; k < mine_count; k++) {
            if (mine[k].after.value < list[i].to.value && list[i].after.value < mine[k].to.value)
                meets = &mine[k];
            if (mine[k].after.value <= at && at < mine[k].to.value)
                at = mine[k].to.value;
        }
        if (at >= list[i].to.value) {
            list[(*count)++] = list[i];
            continue;
        }
        if (meets == NULL && o->ignore_unreplicated_keyspaces)
            continue;
        if (meets == NULL)
            return fail_set(fail, ERR_INVALID,
                            "Nothing to repair for (%" PRId64 ",%" PRId64 "] in %.*s - aborting",
                            list[i].after.value, list[i].to.value, BYTES_FMT(ks->name));
        return fail_set(fail, ERR_INVALID,
                        "Requested range (%" PRId64 ",%" PRId64
                        "] intersects a local range ((%" PRId64 ",%" PRId64
                        "]) but is not fully contained in one; this would lead to imprecise "
                        "repair. keyspace: %.*s",
                        list[i].after.value, list[i].to.value, meets->after.value, meets->to.value,
                        BYTES_FMT(ks->name));
    }
    return OK;
}

/* --- Lines ------------------------------------------------------------------------------------ */

/* The index of the part that begins at the ring's start while another ends at its end, or count. */
static size_t wrapped(const struct repair_range *ranges, size_t count, size_t *first)
{
    size_t begin = count, end = count;
    for (size_t i = 0; i < count; i++) {
        if (ranges[i].after.value == INT64_MIN)
            begin = i;
        if (ranges[i].to.value == INT64_MAX)
            end = i;
    }
    if (begin == end || begin == count || end == count)
        return count;
    *first = end;
    return begin;
}

size_t repair_ranges_shown(const struct repair_range *ranges, size_t count)
{
    size_t first;
    return wrapped(ranges, count, &first) < count ? count - 1 : count;
}

void repair_put_ranges(struct buf *out, const struct repair_range *ranges, size_t count)
{
    size_t first = count, second = wrapped(ranges, count, &first);
    const char *sep = "";
    buf_put_str(out, "[");
    for (size_t i = 0; i < count; i++) {
        /* Said with the part before it */
        if (i == second)
            continue;
        int64_t to = i == first && second < count ? ranges[second].to.value : ranges[i].to.value;
        /* A range to the end of the ring ends where the ring begins. */
        if (to == INT64_MAX)
            to = INT64_MIN;
        buf_printf(out, "%s(%" PRId64 ",%" PRId64 "]", sep, ranges[i].after.value, to);
        sep = ", ";
    }
    buf_put_str(out, "]");
}

static void put_names(struct buf *out, const char *before, const struct repair_names *names)
{
    buf_printf(out, ", %s: [", before);
    for (size_t i = 0; i < names->count; i++)
        buf_printf(out, "%s%.*s", i ? ", " : "", BYTES_FMT(names->items[i]));
    buf_put_str(out, "]");
}

static void put_flag(struct buf *out, const char *name, bool on)
{
    buf_printf(out, ", %s: %s", name, on ? "true" : "false");
}

void repair_put_starting(struct buf *out, uint32_t command, const struct uuid *parent,
                         struct bytes keyspace, const struct repair_options *o, size_t ranges_shown)
{
    buf_printf(out, "Starting repair command #%" PRIu32 " (", command);
    uuid_print(parent->b, out);
    buf_printf(out, "), repairing keyspace %.*s with repair options (parallelism: %s",
               BYTES_FMT(keyspace), parallelism_names[o->parallelism]);
    put_flag(out, "primary range", o->primary_range);
    put_flag(out, "incremental", o->incremental);
    buf_printf(out, ", job threads: %d", o->job_threads);
    put_names(out, "ColumnFamilies", &o->tables);
    put_names(out, "dataCenters", &o->dcs);
    put_names(out, "hosts", &o->hosts);
    buf_printf(out, ", previewKind: %s, # of ranges: %zu", preview_names[o->preview], ranges_shown);
    put_flag(out, "pull repair", o->pull);
    put_flag(out, "force repair", o->force);
    put_flag(out, "optimise streams", o->optimise_streams);
    put_flag(out, "ignore unreplicated keyspaces", o->ignore_unreplicated_keyspaces);
    put_flag(out, "repairPaxos", o->repair_paxos);
    put_flag(out, "paxosOnly", o->paxos_only);
    buf_put_str(out, ")");
}

void repair_put_session_ended(struct buf *out, const struct uuid *session,
                              const struct repair_range *ranges, size_t count, const char *why,
                              int percent)
{
    buf_put_str(out, "Repair session ");
    uuid_print(session->b, out);
    buf_put_str(out, " for range ");
    repair_put_ranges(out, ranges, count);
    if (why)
        buf_printf(out, " failed with error %s", why);
    else
        buf_put_str(out, " finished");
    if (percent >= 0)
        buf_printf(out, " (progress: %d%%)", percent);
}

void repair_put_result(struct buf *out, const struct repair_options *o, bool in_sync, size_t failed)
{
    if (failed) {
        buf_put_str(out, "Some repair failed");
    } else if (o->preview == REPAIR_PREVIEW_NONE) {
        buf_put_str(out, "Repair completed successfully");
    } else {
        buf_put_str(out, "Repair preview completed successfully; ");
        repair_put_preview(out, o, in_sync);
    }
}

void repair_put_preview(struct buf *out, const struct repair_options *o, bool in_sync)
{
    if (o->preview == REPAIR_PREVIEW_REPAIRED)
        buf_put_str(out, in_sync ? "Repaired data is in sync" : "Repaired data is inconsistent");
    else
        buf_put_str(out, in_sync ? "Previewed data was in sync" : "Previewed data was not in sync");
}

void repair_put_command_ended(struct buf *out, uint32_t command, int64_t took_s, bool failed)
{
    buf_printf(out, "Repair command #%" PRIu32 " finished ", command);
    if (failed)
        buf_put_str(out, "with error");
    else if (took_s < 60)
        buf_printf(out, "in %" PRId64 " second%s", took_s, took_s == 1 ? "" : "s");
    else if (took_s < 3600)
        buf_printf(out, "in %" PRId64 " minute%s %" PRId64 " second%s", took_s / 60,
                   took_s / 60 == 1 ? "" : "s", took_s % 60, took_s % 60 == 1 ? "" : "s");
    else
        buf_printf(out, "in %" PRId64 " hour%s %" PRId64 " minute%s %" PRId64 " second%s",
                   took_s / 3600, took_s / 3600 == 1 ? "" : "s", took_s / 60 % 60,
                   took_s / 60 % 60 == 1 ? "" : "s", took_s % 60, took_s % 60 == 1 ? "" : "s");
}

void repair_put_command_failed(struct buf *out, uint32_t command, struct bytes why)
{
    buf_printf(out, "Repair command #%" PRIu32 " failed with error %.*s", command, BYTES_FMT(why));
}

void repair_put_unreplicated(struct buf *out, struct bytes keyspace)
{
    buf_printf(out, "Replication factor is 1. No repair is needed for keyspace '%.*s'",
               BYTES_FMT(keyspace));
}

void repair_put_nothing(struct buf *out, const struct repair_range *ranges, size_t count,
                        struct bytes keyspace)
{
    buf_put_str(out, "Nothing to repair for ");
    repair_put_ranges(out, ranges, count);
    buf_printf(out, " in %.*s - aborting", BYTES_FMT(keyspace));
}

void repair_put_not_alive(struct buf *out, struct bytes address)
{
    buf_printf(out, "Endpoint not alive: /%.*s", BYTES_FMT(address));
}

void repair_put_no_neighbours(struct buf *out, struct bytes self, struct bytes neighbours,
                              struct bytes hosts)
{
    buf_printf(out,
               "Repair requires at least two endpoints that are neighbours before it can continue, "
               "the endpoint used for this repair is %.*s, other available neighbours are %.*s but "
               "these neighbours were not part of the supplied list of hosts to use during the "
               "repair (%.*s).",
               BYTES_FMT(self), BYTES_FMT(neighbours), BYTES_FMT(hosts));
}
