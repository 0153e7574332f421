/* See plan.h. */
#include "tools/pod/plan.h"

long plan_ordinal(const char *pod)
{
    const char *dash = strrchr(pod, '-');
    size_t digits = dash ? strspn(dash + 1, "0123456789") : 0;
    return digits && digits < 10 && dash[1 + digits] == 0 ? strtol(dash + 1, NULL, 10) : -1;
}

static bool is_record(const char *text)
{
    return strspn(text, "0123456789abcdef-") == HOST_ID_CHARS && text[HOST_ID_CHARS] == ' ' &&
           text[HOST_ID_CHARS + 1];
}

err_t plan_start(const char *pod, const char *record, const json_t *records, struct arena *a,
                 struct plan_start *out, struct fail *fail)
{
    /* Records are never deleted, so there is none only until the cluster has been created. */
    *out = (struct plan_start){.creates_cluster = plan_ordinal(pod) == 0 && record == NULL &&
                                                  json_object_size(records) == 0};
    if (record == NULL || *record == 0)
        return OK;
    if (!is_record(record))
        return fail_set(fail, ERR_CORRUPT, "the record of %s is not a host id and a rack: %.100s",
                        pod, record);
    out->replaces = arena_cstr(a, bytes_of(record, HOST_ID_CHARS));
    out->rack = arena_cstr(a, bytes_str(record + HOST_ID_CHARS + 1));
    return OK;
}

const json_t *plan_node_of(const json_t *ring, const char *record)
{
    for (size_t i = 0; *record && i < json_array_size(ring); i++) {
        const json_t *node = json_array_get(ring, i);
        if (strncmp(json_text(node, "host_id"), record, HOST_ID_CHARS) == 0)
            return node;
    }
    return NULL;
}

void plan_forget_removed(json_t *records, const json_t *ring, json_t *missing)
{
    const char *pod;
    json_t *record;
    json_object_foreach(records, pod, record)
    {
        if (!is_record(json_words(record)) || plan_node_of(ring, json_words(record)))
            json_object_del(missing, pod);
        else if (json_equal(json_object_get(missing, pod), record))
            json_object_set_new(records, pod, json_string(""));
        else
            json_object_set(missing, pod, record);
    }
}

/* Pods leave from the last one down. If the cluster refuses to shrink further, the pods that remain
 * are thus those that a higher number of replicas keeps. */
static enum plan_stop plan_leave(const struct plan_sight *s, long ordinal, struct buf *why)
{
    const char *pod;
    json_t *record;
    json_object_foreach((json_t *)s->records, pod, record)
    {
        if (plan_ordinal(pod) > ordinal &&
            json_flag(plan_node_of(s->ring, json_words(record)), "up")) {
            buf_printf(why, "waiting until %s has left the cluster", pod);
            return PLAN_WAIT;
        }
    }
    buf_put_str(why, "the StatefulSet was scaled down: decommissioning this node");
    return PLAN_DECOMMISSION;
}

/* The controller may delete a pod before it has written the new revision into the status. */
static bool is_outdated(const struct plan_sight *s)
{
    return !json_equal(json_at(s->set, "metadata", "generation", NULL),
                       json_at(s->set, "status", "observedGeneration", NULL)) ||
           !json_equal(json_at(s->pod, "metadata", "labels", "controller-revision-hash", NULL),
                       json_at(s->set, "status", "updateRevision", NULL));
}

/* Kubernetes goes on with a rolling update while a pod that it has not reached yet is down. A node
 * that finds no other node up is not ready, and nothing is gained if it waits. */
static enum plan_stop plan_restart(const struct plan_sight *s, struct buf *why)
{
    const json_t *self = plan_node_of(s->ring, s->record), *down = NULL;
    bool has_peer = false;
    for (size_t i = 0; self && i < json_array_size(s->ring); i++) {
        const json_t *node = json_array_get(s->ring, i);
        if (node == self || !json_equal(json_object_get(node, "dc"), json_object_get(self, "dc")))
            continue;
        if (json_flag(node, "up"))
            has_peer = true;
        else
            down = node;
    }
    if (down == NULL || !has_peer || strcmp(json_text(self, "state"), "NORMAL"))
        return PLAN_STOP;
    buf_printf(why, "the restart waits until the node %s at %s is up, or has been removed",
               json_text(down, "host_id"), json_text(down, "address"));
    return PLAN_WAIT;
}

static bool is_deleted(const json_t *object)
{
    return object == NULL || json_at(object, "metadata", "deletionTimestamp", NULL);
}

static json_int_t replicas_of(const struct plan_sight *s)
{
    return json_integer_value(json_at(s->set, "spec", "replicas", NULL));
}

static json_int_t count_kept_nodes_up(const struct plan_sight *s)
{
    const char *pod;
    json_t *record;
    json_int_t count = 0;
    json_object_foreach((json_t *)s->records, pod, record)
    {
        const json_t *node = plan_node_of(s->ring, json_words(record));
        count += plan_ordinal(pod) >= 0 && plan_ordinal(pod) < replicas_of(s) &&
                 json_flag(node, "up") && strcmp(json_text(node, "state"), "NORMAL") == 0;
    }
    return count;
}

bool plan_is_deserted(const struct plan_sight *s)
{
    return s->ring && count_kept_nodes_up(s) == 0;
}

bool plan_is_complete(const struct plan_sight *s)
{
    return replicas_of(s) > 0 && count_kept_nodes_up(s) == replicas_of(s);
}

enum plan_stop plan_stop(const struct plan_sight *s, struct buf *why)
{
    long ordinal = plan_ordinal(json_words(json_at(s->pod, "metadata", "name", NULL)));
    json_int_t replicas = replicas_of(s);
    /* Without a deletion of the pod, the liveness probe has failed or the machine shuts down. */
    if (!s->is_member || s->pod == NULL || !is_deleted(s->pod) || is_deleted(s->set) ||
        replicas == 0)
        return PLAN_STOP;
    if (ordinal >= replicas)
        return plan_leave(s, ordinal, why);
    return is_outdated(s) ? plan_restart(s, why) : PLAN_STOP;
}
