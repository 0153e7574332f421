/* See pod.h. */
#include "tools/pod/pod.h"

#include "server/os/whole_file.h"
#include "tools/pod/ask.h"

#include <stdarg.h>

/* The chart mounts its volumes at these places. */
#define VOLUME     "/var/lib/helenus"
#define DIRECTORY  VOLUME "/data"
#define RECORD     VOLUME "/member"
#define SCRIPTS    VOLUME "/scripts"
#define TLS_SECRET "/etc/helenus-tls/"
#define KEYSTORE   "/tmp/server.pem"

#define BACKUP_KEY  "backup"
#define SCRIPTS_KEY "scripts"
#define ZONE_LABEL  "topology.kubernetes.io/zone"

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
    if (plan_ordinal(p->name) == 0)
        p->scripts.directory = setting("HELENUS_SCRIPTS");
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

/* Sets one key of the ConfigMap, unless the value is NULL. With a ring, it also forgets the members
 * that are not in it. *records_out, unless that is NULL, is the result, which the caller owns also
 * after an error. */
static err_t store(struct pod *p, const char *key, const char *value, const json_t *ring,
                   json_t **records_out, struct fail *fail)
{
    json_t *map, *records;
    TRY(get_records(p, &map, &records, fail));
    json_t *before = json_copy(records);
    if (ring)
        plan_forget_removed(records, ring, p->missing);
    if (value)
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
    const char *key, *chain, *present;
    if (!p->has_tls)
        return OK;
    TRY(ask_file(TLS_SECRET "tls.key", &key, fail));
    TRY(ask_file(TLS_SECRET "tls.crt", &chain, fail));
    struct bytes both = arena_printf(fail->arena, "%s\n%s", key, chain);
    if (ask_file(KEYSTORE, &present, fail) == OK && bytes_equal(both, bytes_str(present)))
        return OK;
    return whole_file_write(&(struct whole_file){.path = KEYSTORE, .mode = 0600}, both, fail);
}

/* The empty record goes last, so that this is completed after a crash. */
static err_t clear_volume(struct pod *p, struct fail *fail)
{
    pod_say("the node of this volume was decommissioned: deleting its data to join as a new node");
    TRY(whole_file_remove(DIRECTORY, fail));
    TRY(store(p, p->name, "", NULL, NULL, fail));
    TRY(whole_file_remove(RECORD, fail));
    return whole_file_sync_directory(VOLUME, fail);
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
    err_t err = ask_file(RECORD, &record, fail);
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

static err_t keep_record(struct pod *p, const char *record, struct fail *fail)
{
    if (p->record && strcmp(p->record, record) == 0)
        return OK;
    TRY(whole_file_write(&(struct whole_file){.path = RECORD, .mode = 0600}, bytes_str(record),
                         fail));
    p->record = arena_cstr(&p->arena, bytes_str(record));
    return OK;
}

err_t pod_note_left(struct pod *p, struct fail *fail)
{
    return keep_record(p, "", fail);
}

/* GET info gathers statistics from all shards, so it is asked for only until the node has joined:
 * the host id and the rack do not change. */
static err_t watch_joining(struct pod *p, struct fail *fail)
{
    json_t *info = ask_node("info", fail->arena);
    struct bytes record =
        arena_printf(fail->arena, "%s %s", json_text(info, "id"), json_text(info, "rack"));
    bool has_joined = json_flag(info, "bootstrapped");
    p->is_joining = json_flag(info, "joins");
    json_decref(info);
    if (has_joined)
        TRY(keep_record(p, arena_cstr(fail->arena, record), fail));
    p->has_joined = has_joined;
    return OK;
}

/* Writes the record on the volume, if the node has joined or has left. *ring is the answer to GET
 * ring, or NULL; the caller owns it also after an error. */
static err_t look(struct pod *p, json_t **ring, struct fail *fail)
{
    json_t *moves = ask_node("moves", fail->arena);
    bool answers = moves != NULL, has_left = json_flag(moves, "left");
    json_decref(moves);
    *ring = answers ? ask_node("ring", fail->arena) : NULL;
    if (has_left)
        return pod_note_left(p, fail);
    return answers && !p->has_joined ? watch_joining(p, fail) : OK;
}

/* The first pod applies the chart's backup settings whenever they differ from those that it applied
 * last. It thus leaves a backup alone that an operator has started with nodetool. */
static json_t *backup_due(const struct pod *p, const json_t *records)
{
    if (plan_ordinal(p->name) != 0 || strcmp(json_text(records, BACKUP_KEY), p->backup) == 0)
        return NULL;
    return *p->backup ? json_loads(p->backup, 0, NULL)
                      : json_pack("[s]", "disablecontinuousbackup");
}

err_t pod_tend(struct pod *p, bool *has_record, json_t **backup, struct fail *fail)
{
    json_t *ring, *records = NULL;
    err_t err = look(p, &ring, fail);
    const json_t *nodes = json_object_get(ring, "nodes");
    bool is_in = p->has_joined && plan_node_of(nodes, p->record);
    if (err == OK && p->record)
        err = store(p, p->name, p->record, is_in ? nodes : NULL, &records, fail);
    *has_record = err == OK && is_in;
    *backup = *has_record ? backup_due(p, records) : NULL;
    json_decref(records);
    json_decref(ring);
    err_t keystore = write_keystore(p, fail);
    return err == OK ? keystore : err;
}

err_t pod_note_backup(struct pod *p, struct fail *fail)
{
    return store(p, BACKUP_KEY, p->backup, NULL, NULL, fail);
}

/* --- CQL scripts ------------------------------------------------------------------------------ */

err_t pod_note_scripts(struct pod *p, struct fail *fail)
{
    const char *stored;
    err_t err = ask_file(SCRIPTS, &stored, fail);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    stored = stored ? stored : "";
    scripts_add_finished(&p->scripts, stored);
    if (p->scripts.finished.n == strlen(stored))
        return OK;
    return whole_file_write(&(struct whole_file){.path = SCRIPTS, .mode = 0600},
                            buf_bytes(&p->scripts.finished), fail);
}

/* A script may need any replica, so it waits for all nodes. */
static err_t check_complete(const struct pod *p, const json_t *records, struct fail *fail)
{
    json_t *set;
    TRY(ask_kubernetes(KIND_STATEFUL_SET, p->set, &set, fail));
    json_t *ring = ask_node("ring", fail->arena);
    bool is_complete = plan_is_complete(&(struct plan_sight){
        .set = set, .records = records, .ring = json_object_get(ring, "nodes")});
    json_decref(set);
    json_decref(ring);
    return is_complete ? OK
                       : fail_set(fail, ERR_UNAVAILABLE, "the scripts wait until all nodes are up");
}

static err_t find_script(struct pod *p, const json_t *records, const char **path, struct fail *fail)
{
    const char *recorded = json_text(records, SCRIPTS_KEY);
    scripts_add_finished(&p->scripts, recorded);
    TRY(pod_note_scripts(p, fail));
    if (p->scripts.finished.n > strlen(recorded))
        TRY(store(p, SCRIPTS_KEY, arena_cstr(fail->arena, buf_bytes(&p->scripts.finished)), NULL,
                  NULL, fail));
    TRY(scripts_next(&p->scripts, path, fail));
    return *path ? check_complete(p, records, fail) : OK;
}

err_t pod_next_script(struct pod *p, json_t **arguments, struct fail *fail)
{
    json_t *map, *records;
    const char *path = NULL;
    *arguments = NULL;
    if (p->scripts.directory == NULL)
        return OK;
    TRY(get_records(p, &map, &records, fail));
    err_t err = find_script(p, records, &path, fail);
    json_decref(map);
    if (err == OK && path) {
        pod_say("running the script %s", path);
        *arguments =
            json_pack("[s,s,s,s]", "--request-timeout=60", "--file", path, DIRECTORY "/cql.sock");
    }
    return err;
}

/* --- After SIGTERM ---------------------------------------------------------------------------- */

/* Replaces *object, with NULL if there is no such object. An error leaves it unchanged. */
static err_t refresh(enum kind kind, const char *name, json_t **object, struct fail *fail)
{
    json_t *present;
    err_t err = ask_kubernetes(kind, name, &present, fail);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    json_decref(*object);
    *object = present;
    return OK;
}

static err_t refresh_all(struct pod *p, struct fail *fail)
{
    json_t *records = NULL;
    TRY(refresh(KIND_STATEFUL_SET, p->set, &p->last_set, fail));
    TRY(refresh(KIND_POD, p->name, &p->last_pod, fail));
    /* A pod that returns must find its record up to date. After helm uninstall there is no map. */
    err_t err = store(p, p->name, p->record, NULL, &records, fail);
    if (records) {
        json_decref(p->last_records);
        p->last_records = records;
    }
    return err == ERR_NOT_FOUND ? OK : err;
}

/* The kubelet does not renew the token of a terminating pod, and the API server refuses an expired
 * token just as it refuses that of an uninstalled release. The other nodes show which it is. */
static enum plan_stop plan_while_refused(struct pod *p, const struct plan_sight *s, struct buf *why)
{
    enum { DESERTED_COUNT_MAX = 30 }; /* A node that has just restarted needs time to find peers. */
    p->deserted_count = plan_is_deserted(s) ? p->deserted_count + 1 : 0;
    if (p->deserted_count >= DESERTED_COUNT_MAX) {
        buf_put_str(why, "the API server refuses this pod, and the other nodes are down: stopping");
        return PLAN_STOP;
    }
    enum plan_stop next = plan_stop(s, why);
    if (next != PLAN_STOP)
        buf_put_str(why,
                    " (the API server refuses this pod, which no longer sees changes of replicas)");
    return next;
}

err_t pod_plan_stop(struct pod *p, enum plan_stop *out, struct buf *why, struct fail *fail)
{
    json_t *ring;
    err_t err = look(p, &ring, fail);
    if (err == OK)
        err = refresh_all(p, fail);
    struct plan_sight s = {
        .set = p->last_set,
        .pod = p->last_pod,
        .records = p->last_records,
        .ring = json_object_get(ring, "nodes"),
        .record = p->record ? p->record : "",
        .is_member = p->record ? *p->record != 0 : p->is_joining,
    };
    if (err == OK) {
        p->deserted_count = 0;
        *out = plan_stop(&s, why);
    } else if (err == ERR_UNAUTHORIZED) {
        *out = plan_while_refused(p, &s, why);
        err = OK;
    }
    json_decref(ring);
    return err;
}
