/* How a node's machines start from what is on its disks, and end: in helenusd, in simulations and
 * in tests. Whoever boots a node (its driver) opens the stores, fills in the first members of
 * struct machines, and calls
 *
 *   boot_control()   gossip, the metadata log and the first view that they make
 *   boot_log()       the commit log, replayed into the stores
 *   boot_shards()    the shards with their parts, the log writer, the jobs
 *
 * in this order. Between two of them it may look at what there is, and give up. Afterwards the
 * machines take their turns: turn.h. */
#ifndef SERVER_NODE_BOOT_H
#define SERVER_NODE_BOOT_H

#include "repair/hints.h"
#include "server/control/control.h"
#include "server/execute/admission.h"
#include "server/internode/link.h"
#include "server/node/jobs.h"
#include "server/node/log_writer.h"
#include "server/node/passwords.h"
#include "server/node/replay.h"
#include "server/shard/shard.h"
#include "storage/vectors/upkeep.h"

struct machines {
    /* The driver fills these in, and keeps what they point to for as long as the machines live.
     * The boot sets node->gossip_generation, node->hints_pace and node->limits.admission. */
    struct node *node;
    /* Holds what the node keeps of itself: a store of its own, or a shard's. */
    struct store *state;
    /* The shards are spread over so many threads; see turn.h. */
    uint32_t loops_count;
    /* How many endpoints hash passwords; 0: nobody can log in, and no role gets a password. */
    uint32_t passwords_count;
    /* See gate_init(). Only tests set it. */
    uint32_t short_entries;
    /* For boot_log(), which fills in the disk, the room and the seed. Without a directory, the node
     * keeps no vector indexes. */
    struct vector_options vectors;
    /* Returns 64 random bits. */
    uint64_t (*random)(void *ctx);
    /* Notes outside of the state which features are in force: see struct metadata_options. May be
     * NULL. */
    err_t (*keep_features)(void *ctx, uint32_t features);
    void *ctx;
    /* Gets each VERB_BACKUP and VERB_RELAY, on control's thread. NULL: they are refused. */
    struct sender *admin;

    /* The boot makes these. */
    struct control *control; /* NULL before boot_control() */
    struct commitlog *log;
    struct shard *shards;
    struct gate *gates; /* one for each loop */
    struct log_writer log_writer;
    struct jobs *jobs; /* one for each job thread */
    struct job_pace job_pace;
    struct passwords *passwords;
    struct hints_pace hints_pace;
    struct node_admission admission;
    /* What peers are told of this node. */
    struct link_identity identity;
};

/* Makes the control machine, whose view is what all others begin with. Of o only those members
 * count that say where the cluster is and what the node brings to it: seeds, tokens, the failure
 * detector's threshold. Fails as control_init() does, and with the state's errors. */
err_t boot_control(struct machines *m, const struct control_options *o, struct now now,
                   struct fail *fail) MUST_USE;
/* Makes what the lanes and logins need, as boot_control() does. Only a node without control calls
 * it. */
void boot_services(struct machines *m);
/* Gives the schema to the stores (one a shard), opens the vector indexes and the commit log, and
 * replays that into them. For threads, which may be NULL, and for *out see replay_log(). */
err_t boot_log(struct machines *m, struct store **stores, struct schema *schema, struct disk *disk,
               const struct commitlog_options *o, const struct replay_threads *threads,
               struct replay_result *out, struct fail *fail) MUST_USE;
/* Flushes a store on the caller's thread, between boot_log() and boot_shards(). */
err_t boot_flush(struct store *s, struct now now, struct fail *fail) MUST_USE;
/* Adds the parts of server/parts and server/views to a new shard, as boot_shards() does. */
void boot_add_parts(struct shard *s);
/* Makes all other machines. The shards own the stores from now on. add_parts() adds to a new shard
 * the parts of the layers above. */
void boot_shards(struct machines *m, struct store **stores, struct view *view,
                 void (*add_parts)(struct shard *s));
/* Frees the machines and closes the shards' stores and the log. Nothing may be lent out any more.
 * A node whose cluster was given by a test has no control: that is left out then. */
void machines_free(struct machines *m);

/* --- What the node keeps of itself ------------------------------------------------------------ */

/* Reads a value into the arena. ERR_NOT_FOUND, without a message, says that there is none. */
err_t boot_state_get(struct store *state, const char *key, struct arena *a, struct bytes *out,
                     struct fail *fail) MUST_USE;

#endif
