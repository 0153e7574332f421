/* See pod.h. */
#include "tools/pod/pod.h"

#include "tools/pod/ask.h"
#include "tools/pod/files.h"

#include <stdarg.h>

/* The chart mounts its volumes at these places. */
#define DIRECTORY  "/var/lib/helenus/data"
#define RECORD     "/var/lib/helenus/member"
#define TLS_SECRET "/etc/helenus-tls/"
#define KEYSTORE   "/tmp/server.pem"

#define BACKUP_KEY "backup"
#define ZONE_LABEL "topology.kubernetes.io/zone"

void pod_say(const char *format, ...)
{
    static char previous[1024];
    char line[sizeof previous];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    if (strcmp(line, previous) != 0)
        fprintf(stderr, "helenus-pod: %s\n", line);
    snprintf(previous, sizeof previous, "%s", line);
}

static const char *setting(const char *name)
{
    const char *value = getenv(name);
    return value && *value ? value : NULL;
}

err_t pod_init(struct pod *p, struct fail *fail)
{
    *p = (struct pod){.name = setting("POD_NAME"),
                      .address = setting("POD_IP"),
                      .machine = setting("NODE_NAME"),
                      .rack = setting("HELENUS_RACK"),
                      .seeds = setting("HELENUS_SEEDS"),
                      .joins = setting("HELENUS_JOINS") != NULL,
                      .has_tls = setting("HELENUS_TLS") != NULL,
                      .backup = setting("HELENUS_BACKUP") ? setting("HELENUS_BACKUP") : ""};
    if (!p->name || plan_ordinal(p->name) < 0 || !p->address || !p->seeds ||
        !(p->machine || p->rack))
        return fail_set(fail, ERR_CONFIG,
                        "this program runs in the pods of the Helm chart. It needs POD_NAME, "
                        "POD_IP, HELENUS_SEEDS, and NODE_NAME or HELENUS_RACK");
    arena_init(&p->arena, 0);
    p->set = arena_cstr(&p->arena, bytes_of(p->name, (size_t)(strrchr(p->name, '-') - p->name)));
    p->config_map = arena_cstr(&p->arena, arena_printf(&p->arena, "%s-members", p->set));
    p->missing = json_object();
    return OK;
}

/* --- The ConfigMap ---------------------------------------------------------------------------- */

/* Gets the ConfigMap. *records is its data, which an empty ConfigMap is given here. */
static err_t get_records(const struct pod *p, json_t **map, json_t **records, struct fail *fail)
{
    TRY(ask_kubernetes(KIND_CONFIG_MAP, p->config_map, map, fail));
    if (!json_is_object(json_object_get(*map, "data")))
        json_object_set_new(*map, "data", json_object());
    *records = json_object_get(*map, "data");
    return OK;
}

/* Sets one key of the ConfigMap. With a ring, it also forgets the members that are not in it.
 * *records_out, unless that is NULL, is the result, which the caller owns also after an error. */
static err_t store(struct pod *p, const char *key, const char *value, const json_t *ring,
                   json_t **records_out, struct fail *fail)
{
    json_t *map, *records;
    TRY(get_records(p, &map, &records, fail));
    json_t *before = json_copy(records);
    if (ring)
        plan_forget_removed(records, ring, p->missing);
    json_object_set_new(records, key, json_string(value));
    err_t err =
        json_equal(before, records) ? OK : ask_kubernetes_to_store(KIND_CONFIG_MAP, map, fail);
    if (records_out)
        *records_out = json_incref(records);
    json_decref(before);
    json_decref(map);
    return err;
}

/* --- Before the node starts ------------------------------------------------------------------- */

/* A Secret has the key and the certificates in two files, and the node wants them in one. */
static err_t write_keystore(const struct pod *p, struct fail *fail)
{
    const char *key, *chain;
    if (!p->has_tls)
        return OK;
    TRY(files_read(TLS_SECRET "tls.key", &key, fail));
    TRY(files_read(TLS_SECRET "tls.crt", &chain, fail));
    struct bytes both = arena_printf(fail->arena, "%s\n%s", key, chain);
    return files_keep(KEYSTORE, arena_cstr(fail->arena, both), fail);
}

/* The empty record goes last, so that this is completed after a crash. */
static err_t clear_volume(struct pod *p, struct fail *fail)
{
    pod_say("the node of this volume was decommissioned: deleting its data to join as a new node");
    TRY(files_delete_tree(DIRECTORY, fail));
    TRY(store(p, p->name, "", NULL, NULL, fail));
    return files_keep(RECORD, NULL, fail);
}

static err_t find_rack(const struct pod *p, const char **out, struct fail *fail)
{
    json_t *machine;
    TRY(ask_kubernetes(KIND_NODE, p->machine, &machine, fail));
    const char *zone = json_words(json_at(machine, "metadata", "labels", ZONE_LABEL, NULL));
    *out = *zone ? arena_cstr(fail->arena, bytes_str(zone)) : "rack1";
    json_decref(machine);
    return OK;
}

/* A volume with a record needs no API server, so a container can restart while that is down. */
static err_t plan(struct pod *p, struct plan_start *out, struct fail *fail)
{
    const char *record;
    json_t *map, *records;
    err_t err = files_read(RECORD, &record, fail);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    if (record && *record) {
        p->record = arena_cstr(&p->arena, bytes_str(record));
        return plan_start(p->name, record, NULL, fail->arena, out, fail);
    }
    if (record)
        TRY(clear_volume(p, fail));
    TRY(get_records(p, &map, &records, fail));
    record = json_string_value(json_object_get(records, p->name));
    err = plan_start(p->name, record, records, fail->arena, out, fail);
    json_decref(map);
    if (err == OK && out->replaces)
        pod_say("this pod has lost its volume: its node replaces %s", out->replaces);
    return err;
}

static void add_option(json_t *arguments, const char *name, const char *value)
{
    json_array_append_new(arguments, json_sprintf("--%s=%s", name, value));
}

err_t pod_prepare(struct pod *p, json_t *arguments, struct fail *fail)
{
    struct plan_start s;
    TRY(write_keystore(p, fail));
    TRY(plan(p, &s, fail));
    /* A rack that the chart names goes first, so that the node refuses if it was changed. */
    const char *rack = p->rack ? p->rack : s.rack, *seeds = p->seeds;
    if (rack == NULL)
        TRY(find_rack(p, &rack, fail));
    bool creates = s.creates_cluster && !p->joins;
    if (creates)
        seeds = arena_cstr(fail->arena, arena_printf(fail->arena, "%s,%s", p->address, seeds));
    add_option(arguments, "directory", DIRECTORY);
    add_option(arguments, "listen-address", p->address);
    add_option(arguments, "rpc-address", strchr(p->address, ':') ? "::" : "0.0.0.0");
    add_option(arguments, "broadcast-rpc-address", p->address);
    add_option(arguments, "rack", rack);
    add_option(arguments, "seeds", seeds);
    add_option(arguments, "create-cluster", creates ? "true" : "false");
    if (s.replaces)
        add_option(arguments, "replace-address-first-boot", s.replaces);
    return OK;
}

/* --- While it runs ---------------------------------------------------------------------------- */

/* What the node says of itself. Each is NULL if it does not answer. */
struct node {
    json_t *info, *moves, *ring;
};

static struct node look(struct arena *a)
{
    return (struct node){ask_node("info", a), ask_node("moves", a), ask_node("ring", a)};
}

static void node_free(struct node *n)
{
    json_decref(n->info);
    json_decref(n->moves);
    json_decref(n->ring);
}

/* Writes the record on the volume, if the node has joined or has left. */
static err_t keep_record(struct pod *p, const struct node *n, struct fail *fail)
{
    const char *record = "";
    if (!json_is_true(json_object_get(n->moves, "left"))) {
        if (n->moves == NULL || !json_is_true(json_object_get(n->info, "bootstrapped")))
            return OK;
        struct bytes text =
            arena_printf(fail->arena, "%s %s", json_words(json_object_get(n->info, "id")),
                         json_words(json_object_get(n->info, "rack")));
        record = arena_cstr(fail->arena, text);
    }
    if (p->record && strcmp(p->record, record) == 0)
        return OK;
    TRY(files_keep(RECORD, record, fail));
    p->record = arena_cstr(&p->arena, bytes_str(record));
    return OK;
}

/* The first pod applies the chart's backup settings whenever they differ from those that it applied
 * last. It thus leaves a backup alone that an operator has started with nodetool. */
static json_t *backup_due(const struct pod *p, const json_t *records)
{
    if (plan_ordinal(p->name) != 0 ||
        strcmp(json_words(json_object_get(records, BACKUP_KEY)), p->backup) == 0)
        return NULL;
    return *p->backup ? json_loads(p->backup, 0, NULL)
                      : json_pack("[s]", "disablecontinuousbackup");
}

err_t pod_tend(struct pod *p, bool *has_record, json_t **backup, struct fail *fail)
{
    struct node n = look(fail->arena);
    json_t *records = NULL;
    err_t err = keep_record(p, &n, fail);
    bool is_in = p->record && *p->record && json_is_true(json_object_get(n.info, "bootstrapped"));
    if (err == OK && p->record)
        err = store(p, p->name, p->record, is_in ? json_object_get(n.ring, "nodes") : NULL,
                    &records, fail);
    *has_record = err == OK && is_in;
    *backup = *has_record ? backup_due(p, records) : NULL;
    json_decref(records);
    node_free(&n);
    err_t keystore = write_keystore(p, fail);
    return err == OK ? keystore : err;
}

err_t pod_note_backup(struct pod *p, struct fail *fail)
{
    return store(p, BACKUP_KEY, p->backup, NULL, NULL, fail);
}

/* --- After SIGTERM ---------------------------------------------------------------------------- */

/* *out is NULL if there is no such object. */
static err_t get(enum kind kind, const char *name, json_t **out, struct fail *fail)
{
    err_t err = ask_kubernetes(kind, name, out, fail);
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t pod_plan_stop(struct pod *p, enum plan_stop *out, struct buf *why, struct fail *fail)
{
    json_t *set = NULL, *pod = NULL, *map = NULL;
    struct node n = look(fail->arena);
    err_t err = keep_record(p, &n, fail);
    if (err == OK)
        err = get(KIND_STATEFUL_SET, p->set, &set, fail);
    if (err == OK)
        err = get(KIND_POD, p->name, &pod, fail);
    if (err == OK)
        err = get(KIND_CONFIG_MAP, p->config_map, &map, fail);
    if (err == OK && map && p->record) /* a pod that returns must find its record up to date */
        err = store(p, p->name, p->record, NULL, NULL, fail);
    struct plan_sight s = {
        .set = set,
        .pod = pod,
        .records = json_object_get(map, "data"),
        .ring = json_object_get(n.ring, "nodes"),
        .host_id = json_words(json_object_get(n.info, "id")),
        .is_member = p->record ? *p->record != 0 : json_is_true(json_object_get(n.info, "joins")),
    };
    if (err == OK)
        *out = plan_stop(&s, why);
    json_decref(set);
    json_decref(pod);
    json_decref(map);
    node_free(&n);
    return err;
}
