/* What a pod does for its node before it starts, while it runs, and after SIGTERM. See README.md.
 * All of it may fail, and is then tried again. */
#ifndef TOOLS_POD_POD_H
#define TOOLS_POD_POD_H

#include "tools/pod/plan.h"
#include "tools/pod/scripts.h"

struct pod {
    struct arena arena; /* of the texts here */
    const char *name, *address, *set, *config_map;
    /* The Kubernetes node whose zone is the rack; NULL if the chart names the rack. */
    const char *machine;
    const char *rack, *seeds;
    /* The cluster exists elsewhere, so no pod creates one. */
    bool joins;
    bool has_tls;
    /* The arguments of nodetool that turn the continuous backup on, as JSON; or "". */
    const char *backup;
    /* The record on the volume, or NULL. */
    const char *record;
    /* What has been learned about the node since this process started. */
    bool is_joining, has_joined;
    /* Of plan_forget_removed(). */
    json_t *missing;
    /* After SIGTERM: the last answers of the API server, or NULL. */
    json_t *last_set, *last_pod, *last_records;
    /* How often in a row the API server has refused to answer while plan_is_deserted() held. */
    unsigned deserted_count;
    /* scripts.directory is NULL unless this pod has to run CQL scripts. */
    struct scripts scripts;
};

/* Takes the settings from the environment. ERR_CONFIG if one is missing. */
err_t pod_init(struct pod *p, struct fail *fail) MUST_USE;
/* Prepares the volume, and appends the options that the pod gives helenusd to a list of strings. */
err_t pod_prepare(struct pod *p, json_t *arguments, struct fail *fail) MUST_USE;
/* Brings the keystore and the records up to date. *has_record: the ConfigMap names the member.
 * *backup: the arguments of nodetool that are due for the continuous backup, or NULL. */
err_t pod_tend(struct pod *p, bool *has_record, json_t **backup, struct fail *fail) MUST_USE;
/* Notes that nodetool has succeeded with these arguments. */
err_t pod_note_backup(struct pod *p, struct fail *fail) MUST_USE;
/* Brings the lists of finished scripts up to date. *arguments: those of cqlsh for the script that
 * is due, or NULL. The caller owns them, and gives the exit status to scripts_note_exit(). */
err_t pod_next_script(struct pod *p, json_t **arguments, struct fail *fail) MUST_USE;
/* Stores the list of finished scripts on the volume. */
err_t pod_note_scripts(struct pod *p, struct fail *fail) MUST_USE;
/* Notes on the volume that the node has left the cluster. */
err_t pod_note_left(struct pod *p, struct fail *fail) MUST_USE;
/* plan_stop() for the present state, or for the last known one if the API server refuses the
 * pod. It is called about once a second. */
err_t pod_plan_stop(struct pod *p, enum plan_stop *out, struct buf *why,
                    struct fail *fail) MUST_USE;

/* Writes a line to the log, unless it is the same as the previous one. */
void pod_say(const char *format, ...) __attribute__((format(printf, 1, 2)));

#endif
